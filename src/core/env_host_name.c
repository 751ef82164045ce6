/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_host_name.h"

#include <errno.h>

#include "core/fiber.h"

struct lookup {
    const struct env_address *address;
    char *name;
    int result;
};

static void lookup_run(void *arg)
{
    struct lookup *lookup = arg;
    const struct sockaddr_storage *sockaddr = &lookup->address->sockaddr;

    lookup->result = getnameinfo((const struct sockaddr *)sockaddr, sizeof(*sockaddr), lookup->name,
                                 NI_MAXHOST, NULL, 0, NI_NAMEREQD);
}

int env_host_name(const struct env_address *address, char name[NI_MAXHOST])
{
    struct lookup lookup = { address, name, EAI_NONAME };

    name[0] = '\0';
    if (env_kind() != ENV_SIM)
        hop(pool_names(), lookup_run, &lookup);
    return lookup.result == 0 ? 0 : lookup.result == EAI_NONAME ? -ENOENT : -EAGAIN;
}
