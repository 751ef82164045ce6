/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* How long a GlusterFS client's repeated open delays the removal of its name, in virtual time. */
#include <errno.h>

#include "../core/backends.h"
#include "xlators/protocol/server/session.h"

static struct server server;
static struct xlator xl = { .state = &server };
static struct client opener = { .glusterfs_process = 1 }, other_opener = { .glusterfs_process = 2 };
static struct client remover = { .session = "session" };
static struct inode dir;

/* Stands in for the brick: the reply holds the result. */
typeof(stage_next) __wrap_stage_next;
int __wrap_stage_next(enum stage from, struct session *session, struct call *call, enum fop op,
                      const void *args, void *reply)
{
    (void)from, (void)session, (void)call, (void)op, (void)args;
    return *(int *)reply;
}

static void serve(struct client *client, enum fop op, const union fop_args *args, int result)
{
    struct session session = { .server = &xl, .client = client };

    check_equal(open_retries_stage(&session, &(struct call){ .pid = 7 }, op, args, &result),
                result);
}

/* The client's OPEN fails and it looks the name up again. Then another removes that name. */
static bool removal_waits_for(struct client *client, bool opens_again)
{
    serve(client, FOP_OPEN, &(union fop_args){ 0 }, -ESTALE);
    serve(client, FOP_LOOKUP, &(union fop_args){ .lookup = { .parent = &dir, .name = "f" } }, 0);
    if (opens_again)
        serve(client, FOP_OPEN, &(union fop_args){ 0 }, 0);
    const uint64_t start_ns = env_now_ns();
    serve(&remover, FOP_UNLINK, &(union fop_args){ .unlink = { .parent = &dir, .name = "f" } }, 0);
    check(env_now_ns() - start_ns < 2 * NS_PER_S);
    return env_now_ns() - start_ns > NS_PER_S / 2;
}

static void a_client_that_never_opens_is_unprotected_for_an_hour(void)
{
    open_retries_init(&server.open_retries);
    check(!removal_waits_for(&opener, true));
    check(removal_waits_for(&opener, false));
    check(!removal_waits_for(&opener, false));
    check(removal_waits_for(&other_opener, false));
    env_sleep(3590 * NS_PER_S);
    check(!removal_waits_for(&opener, false));
    env_sleep(20 * NS_PER_S);
    check(removal_waits_for(&opener, false));
}

int main(void)
{
    static const struct fiber_case cases[] = {
        FIBER_CASE(a_client_that_never_opens_is_unprotected_for_an_hour, SIM_ONLY),
    };

    return on_backends(cases, ARRAY_SIZE(cases));
}
