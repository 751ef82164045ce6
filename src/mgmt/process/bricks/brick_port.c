/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Chooses a brick's TCP port. */
#include <errno.h>

#include "mgmt/process/bricks/brick_keeper.h"

enum {
    PORT_GUESSES_MAX = 64, /* then all are looked at, one after the other */
    PORT_PATIENCE_MS = 400,
    PORT_LOOK_MS = 20,
};

static bool port_take(struct keeper *keeper, uint16_t port)
{
    struct keeper *other;

    if (port == 0 || !port_is_free(port))
        return false;
    HOLD(&keeper->bricks->mutex);
    TAILQ_FOREACH(other, &keeper->bricks->keepers, link)
    if (other != keeper && other->port == port)
        return false;
    keeper->port = port;
    return true;
}

/* The kernel closes the sockets of a process that used a ring a moment after its end. */
static bool port_take_again(struct keeper *keeper, uint16_t port)
{
    for (unsigned ms = 0; port && ms < PORT_PATIENCE_MS; ms += PORT_LOOK_MS) {
        if (port_take(keeper, port))
            return true;
        env_sleep(PORT_LOOK_MS * NS_PER_MS);
    }
    return false;
}

/* That of last time, else any; of the range as it is now: a firewall may know no other. */
int keeper_choose_port(struct keeper *keeper, uint16_t last)
{
    const struct paths *paths = keeper->bricks->paths;
    unsigned count = paths->max_port - paths->base_port + 1u, random;

    if (last >= paths->base_port && last <= paths->max_port && port_take_again(keeper, last))
        return 0;
    for (unsigned i = 0; i < PORT_GUESSES_MAX; i++) {
        env_random(&random, sizeof(random));
        if (port_take(keeper, (uint16_t)(paths->base_port + random % count)))
            return 0;
    }
    for (unsigned i = 0; i < count; i++)
        if (port_take(keeper, (uint16_t)(paths->base_port + i)))
            return 0;
    return -EADDRINUSE;
}
