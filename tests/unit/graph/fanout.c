/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Fan-out: legs run in parallel, keep their own results and can be waited for with a deadline. */
#include "graph/fanout.h"

#include <errno.h>

#include "../features/fixture.h"

static const struct xlator_type pass = { .name = "debug/pass" };

/* Sleeps for as many seconds as the offset says, and fails for odd ones. */
static int slow_seek(struct fixture *fx, struct call *call, enum fop op, const void *args,
                     void *reply)
{
    const struct seek_args *in = args;
    struct seek_reply *out = reply;

    (void)fx;
    check_equal(op, FOP_SEEK);
    check(call->uid == 7 && !call->cancel);
    env_sleep(in->offset * NS_PER_S);
    out->offset = in->offset;
    out->xdata = dict_new();
    return in->offset % 2 ? -ENXIO : 0;
}

static void legs_run_in_parallel_and_keep_their_results(void)
{
    struct fixture *fx = fixture_new(&pass, NULL);
    struct inode *inode = fixture_inode(fx, 1);
    struct fd *fd = fd_anonymous(inode);
    const struct seek_args in[] = { { .fd = fd, .offset = 4 }, { .fd = fd, .offset = 3 } };
    struct call_cancel cancel;
    struct fanout *fan = fanout_new(&(struct call){ .uid = 7, .cancel = &cancel }, 3);
    struct seek_reply out = { 0 };
    uint64_t start_ns = env_now_ns();

    fx->answer = slow_seek;
    for (unsigned i = 0; i < ARRAY_SIZE(in); i++)
        fop_seek_start(fan, i, fx->top, &in[i]);
    check_equal(fanout_wait_until(fan, start_ns + 3500 * NS_PER_MS), -ETIMEDOUT);
    check(!fan->leg[0].done_ns && fan->leg[1].done_ns);
    fanout_wait(fan);
    check_equal((env_now_ns() - start_ns) / NS_PER_S, 4);
    check_equal(fan->leg[1].ret, -ENXIO);
    check_equal(fan->leg[2].ret, -ENOTCONN);
    check_equal(fanout_take(fan, 0, &out), 0);
    fanout_free(fan);
    check(out.offset == 4 && out.xdata);
    seek_reply_fini(&out);
    fd_unref(fd);
    inode_unref(inode);
    fixture_free(fx);
}

static void a_type_that_omits_operations_is_incomplete(void)
{
    check(!xlator_type_is_complete(&pass));
}

static const struct fiber_case cases[] = {
    FIBER_CASE(legs_run_in_parallel_and_keep_their_results, SIM_ONLY),
    FIBER_CASE(a_type_that_omits_operations_is_incomplete, SIM_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
