/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/arbiter and features/thin-arbiter. */
#include <errno.h>

#include "stack.h"

static struct stack s;

static void arbiter_accepts_writes_and_stores_nothing(void)
{
    stack_open(&s, "features/arbiter");
    check_equal(stack_write(&s, "data", 100, 0, NULL), 4);
    check(gfid_equal(&s.reply.writev.poststat.gfid, &s.file->gfid));
    check_equal(STACK_CALL(&s, truncate, .inode = s.file, .offset = 9), 0);
    check_equal(STACK_CALL(&s, fallocate, .fd = s.fd, .size = 9), 0);
    check_equal(STACK_CALL(&s, zerofill, .fd = s.fd, .size = 9), 0);
    check_equal(STACK_CALL(&s, readv, .fd = s.fd, .size = 1), -ENOSYS);
    check_equal(STACK_CALL(&s, fstat, .fd = s.fd), 0);
    check_equal(s.reply.fstat.stat.size, 0);
    stack_close(&s);
}

static int blame(const char *key, int32_t delta)
{
    return STACK_CALL(&s, fxattrop, .fd = s.fd, .dict = stack_counter(&s, key, delta));
}

static void thin_arbiter_blames_one_brick_at_most(void)
{
    stack_open(&s, "features/thin-arbiter");
    check_equal(blame("trusted.afr.v-client-0", 1), 0);
    check_equal(blame("trusted.afr.v-client-0", 1), 0);
    check_equal(blame("trusted.afr.v-client-1", 1), -EINVAL);
    check_equal(blame("trusted.afr.v-client-1", 0), 0);
    check_equal(blame("trusted.afr.v-client-0", -2), 0);
    check_equal(blame("trusted.afr.v-client-1", 1), 0);
    check_equal(stack_write(&s, "data", 0, 0, NULL), -EINVAL);
    stack_close(&s);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(arbiter_accepts_writes_and_stores_nothing, PLAIN_ONLY),
    FIBER_CASE(thin_arbiter_blames_one_brick_at_most, PLAIN_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
