/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/volume/lifecycle/brick_tls.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "graph/volfile.h"
#include "mgmt/command/change.h"
#include "mgmt/volgen/volgen.h"
#include "rpc/tls.h"

/* As the server translator of a brick will read them; bricks differ in their paths alone. */
static int server_check(const struct option_set *options, bool even_if_off, char *why)
{
    const char *text = option_set_get(options, "transport.socket.ssl-enabled");
    AUTO(tls_config) config = NULL;
    bool is_on = false;

    if (!even_if_off && (!text || option_parse_bool(text, &is_on) < 0 || !is_on))
        return 0;
    return tls_config_new(options, &config) ?: tls_server_check(config, why);
}

static int volume_check(const struct change *change, bool even_if_off, char *why)
{
    AUTO_FREE char *text = NULL, *error = calloc(1, VOLFILE_ERROR_SIZE);
    AUTO(volfile) volfile = NULL;

    if (change->volume->brick_count == 0)
        return 0;
    int ret = error && why ? volgen_brick(change->next, change->volume, 0, &text) : -ENOMEM;
    if (ret == 0)
        ret = volfile_parse(text, strlen(text), error, &volfile);
    return ret ?: server_check(&volfile->volumes[volfile->count - 1].options, even_if_off, why);
}

int brick_tls_check(struct change *change)
{
    AUTO_FREE char *why = calloc(1, TLS_WHY_SIZE);
    const int ret = volume_check(change, false, why);

    return ret < 0 && why && why[0] ? refuse(change, "server.ssl is on, but %s", why) : ret;
}

char *brick_tls_obstacle(struct change *change)
{
    AUTO_FREE char *why = calloc(1, TLS_WHY_SIZE);

    return volume_check(change, true, why) < 0 && why && why[0] ? TAKE(why) : NULL;
}
