/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/connection/target.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

void remote_target_fini(struct remote_target *target)
{
    free(target->host);
    free(target->path);
    free(target->subvolume);
    dict_unref(target->options);
    tls_config_unref(target->tls);
    *target = (struct remote_target){ 0 };
}

static char *copy_text(const char *text)
{
    return text ? strdup(text) : NULL;
}

int remote_target_copy(struct remote_target *to, const struct remote_target *from)
{
    *to = *from;
    to->host = copy_text(from->host);
    to->path = copy_text(from->path);
    to->subvolume = copy_text(from->subvolume);
    to->options = from->options ? dict_ref(from->options) : NULL;
    to->tls = tls_config_ref(from->tls);
    if (!to->subvolume || (from->host && !to->host) || (from->path && !to->path)) {
        remote_target_fini(to);
        return -ENOMEM;
    }
    return 0;
}
