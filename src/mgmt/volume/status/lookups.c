/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* getwd, getspec, portmap: what helpers ask for. They are served to strangers too. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/command/change.h"
#include "mgmt/volume/commands.h"
#include "mgmt/volgen/volgen.h"

json_t *getwd_get(const json_t *request, void *arg)
{
    const struct glusterd *glusterd = arg;

    (void)request;
    return json_pack("{s:i, s:s}", "ret", 0, "directory", glusterd->paths.work_dir);
}

json_t *getspec(const json_t *request, void *arg)
{
    const struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    AUTO_FREE char *text = NULL;

    /* Never the file with the pool's own credentials: nobody has said who asks. */
    int ret = volgen_by_id(config, command_text(request, "key", ""), false, &text);
    if (ret < 0)
        return command_error(-1, -ret, "%s", "");
    return json_pack("{s:i, s:s}", "ret", 0, "text", text);
}

json_t *portmap(const json_t *request, void *arg)
{
    const struct glusterd *glusterd = arg;
    uint16_t port;

    int ret = bricks_port(glusterd->bricks, command_text(request, "brick", ""), &port);
    if (ret < 0)
        return command_error(-1, -ret, "%s", "");
    return json_pack("{s:i, s:i}", "ret", 0, "port", port);
}
