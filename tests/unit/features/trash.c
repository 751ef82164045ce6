/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/trash-client: when a full volume makes a deletion bypass the trash. */
#include "fixture.h"

#include <errno.h>

#include "xlators/features/trash/trash.h"

extern const struct xlator_type xlator_features_trash_client;

enum {
    BLOCKS = 100000,
    STATFS_PER_LOOK = 2, /* the disks, and the quota */
};

/* The trash is empty. The volume is full, except at the look that fx->arg names. */
static int full_volume(struct fixture *fx, struct call *call, enum fop op, const void *args,
                       void *reply)
{
    (void)call, (void)args;
    if (op != FOP_STATFS)
        return op == FOP_LOOKUP || op == FOP_OPENDIR ? -ENOENT : 0;
    const unsigned look = (fixture_count(fx, FOP_STATFS) - 1) / STATFS_PER_LOOK + 1;
    const uint64_t left = look == *(const unsigned *)fx->arg ? BLOCKS / 2 : 0;
    ((struct statfs_reply *)reply)->statfs = (struct fsstat){
        .bsize = 4096,
        .frsize = 4096,
        .blocks = BLOCKS,
        .bfree = left,
        .bavail = left,
        .files = BLOCKS,
        .ffree = BLOCKS,
    };
    return 0;
}

static int room_check_with(unsigned roomy_look)
{
    struct fixture *fx = fixture_new(&xlator_features_trash_client, NULL);

    fx->answer = full_volume;
    fx->arg = &roomy_look;
    const int ret = trash_room_check(fx->top->state);
    check(fixture_count(fx, FOP_STATFS) >= 2 * STATFS_PER_LOOK); /* it has tried to make room */
    fixture_free(fx);
    return ret;
}

static void a_trash_with_nothing_to_give_is_bypassed(void)
{
    check_equal(room_check_with(0), -ENOSPC);
}

/* Another client makes room just before this one would, and writers take it at once. */
static void a_file_is_kept_when_another_client_has_made_room(void)
{
    check_equal(room_check_with(2), 0);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(a_trash_with_nothing_to_give_is_bypassed, SIM_ONLY),
    FIBER_CASE(a_file_is_kept_when_another_client_has_made_room, SIM_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
