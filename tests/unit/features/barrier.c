/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/barrier: what is done is not acknowledged while it is up. */
#include "fixture.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>

#include "graph/client.h"

extern const struct xlator_type xlator_features_barrier;

static const enum fop held[] = { FOP_UNLINK, FOP_RMDIR, FOP_RENAME, FOP_TRUNCATE, FOP_FTRUNCATE,
                                 FOP_FSYNC, FOP_FSYNCDIR };

static bool is_held(enum fop op)
{
    for (size_t i = 0; i < ARRAY_SIZE(held); i++)
        if (held[i] == op)
            return true;
    return false;
}

static int order(struct fixture *fx, bool up)
{
    json_t *request = json_pack("{s:b}", "enable", up), *answer = json_object();
    int ret = fx->top->type->ask(fx->top, "barrier", request, answer);

    json_decref(request);
    json_decref(answer);
    return ret;
}

struct caller {
    struct fixture *fx;
    enum fop op;
    uint32_t flags; /* of a write, an open, a create */
    unsigned *answered;
    struct client *client;
};

static void call_fiber(void *arg)
{
    struct caller *caller = arg;
    struct call call = call_of(NULL, "");
    struct some_args some;
    union fop_reply reply = { 0 };

    call.client = caller->client;
    some_args_init(&some, caller->fx, caller->op);
    if (caller->op == FOP_WRITEV)
        some.args.writev.flags = caller->flags;
    if (caller->op == FOP_OPEN)
        some.args.open.flags = caller->flags;
    if (caller->op == FOP_CREATE)
        some.args.create.flags = caller->flags;
    if (some.fd)
        some.fd->flags = O_RDWR;
    check_equal(fop_call(caller->fx->top, &call, caller->op, &some.args, &reply), 0);
    fop_reply_fini(caller->op, &reply);
    some_args_fini(&some, caller->op);
    ++*caller->answered;
}

static void settle(void)
{
    for (int i = 0; i < 20; i++)
        fiber_yield();
}

/* Whether it is answered while the barrier is up; and in any case, once it is down. */
static bool passes(struct fixture *fx, enum fop op, uint32_t flags)
{
    unsigned answered = 0;
    struct caller caller = { fx, op, flags, &answered, NULL };

    fixture_forget(fx);
    check_equal(order(fx, true), 0);
    check_equal(fiber_start("caller", call_fiber, &caller), 0);
    settle();
    bool passed = answered == 1;
    check_equal(fixture_count(fx, op), 1); /* it is done, though */
    check_equal(order(fx, false), 0);
    await_count(&answered, 1);
    return passed;
}

static void only_promises_of_safety_are_held_back(void)
{
    struct fixture *fx = fixture_new(&xlator_features_barrier, NULL);

    for (enum fop op = 0; op < FOP_COUNT; op++)
        check_equal(passes(fx, op, 0), !is_held(op));
    check(!passes(fx, FOP_WRITEV, O_SYNC));
    check(!passes(fx, FOP_WRITEV, O_DSYNC));
    check(!passes(fx, FOP_OPEN, O_WRONLY | O_TRUNC)); /* what truncate does */
    check(!passes(fx, FOP_CREATE, O_WRONLY | O_TRUNC));
    fixture_free(fx);
}

static void it_says_when_nothing_changes(void)
{
    struct fixture *fx = fixture_new(&xlator_features_barrier, NULL);

    check_equal(order(fx, false), -EALREADY);
    check_equal(order(fx, true), 0);
    check_equal(order(fx, true), -EALREADY);
    check_equal(order(fx, false), 0);
    check_equal(fixture_reconfigure(fx, (const char *[]){ "barrier", "on", NULL }), 0);
    check_equal(order(fx, true), -EALREADY);
    check_equal(fixture_reconfigure(fx, (const char *[]){ "barrier", "off", NULL }), 0);
    check_equal(order(fx, false), -EALREADY);
    fixture_free(fx);
}

static void it_comes_down_by_itself(void)
{
    struct fixture *fx = fixture_new(&xlator_features_barrier,
                                     (const char *[]){ "barrier-timeout", "30", NULL });
    unsigned answered = 0;
    struct caller caller = { fx, FOP_FSYNC, 0, &answered, NULL };

    check_equal(order(fx, true), 0);
    check_equal(fiber_start("caller", call_fiber, &caller), 0);
    env_sleep(29 * NS_PER_S);
    check_equal(answered, 0);
    env_sleep(2 * NS_PER_S);
    check_equal(answered, 1);
    check_equal(order(fx, true), 0); /* it was down */
    check_equal(fiber_start("caller", call_fiber, &caller), 0);
    env_sleep(NS_PER_S);
    fx->graph.is_ending = true; /* a brick that ends keeps nobody */
    env_sleep(NS_PER_S);
    check_equal(answered, 2);
    fixture_free(fx);
}

static void a_crashed_process_is_not_held(void)
{
    struct fixture *fx = fixture_new(&xlator_features_barrier, NULL);
    AUTO(client) client = client_new("crashed", "host");
    unsigned answered = 0;
    struct caller crashed = { fx, FOP_FSYNC, 0, &answered, client };
    struct caller other = { fx, FOP_FSYNC, 0, &answered, NULL };

    check_equal(order(fx, true), 0);
    check_equal(fiber_start("caller", call_fiber, &crashed), 0);
    check_equal(fiber_start("caller", call_fiber, &other), 0);
    env_sleep(NS_PER_S);
    check_equal(answered, 0);
    client->has_successor = true;
    env_sleep(NS_PER_S);
    check_equal(answered, 1);
    check_equal(order(fx, false), 0); /* it was still up */
    await_count(&answered, 2);
    fixture_free(fx);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(only_promises_of_safety_are_held_back, PLAIN_ONLY | SIM_ONLY),
    FIBER_CASE(it_says_when_nothing_changes, PLAIN_ONLY),
    FIBER_CASE(it_comes_down_by_itself, SIM_ONLY),
    FIBER_CASE(a_crashed_process_is_not_held, SIM_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
