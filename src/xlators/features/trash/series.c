/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* When each process began to delete. That tells the entries of an `rm -r` from those that were
 * deleted from the same directories earlier, such as lock files. */
#include "core/env.h"
#include "xlators/features/trash/trash.h"

#define GAP_NS (60 * NS_PER_S) /* longer than a brick's failover */

/* The process's slot, or the one that has rested longest. */
static struct trash_series *slot_of_locked(struct trash *trash, int32_t pid)
{
    struct trash_series *oldest = trash->series;

    for (struct trash_series *one = oldest; one < trash->series + TRASH_SERIES_MAX; one++) {
        if (one->used_ns && one->pid == pid)
            return one;
        oldest = one->used_ns < oldest->used_ns ? one : oldest;
    }
    *oldest = (struct trash_series){ 0 };
    return oldest;
}

struct iatt_time trash_series_extend(struct trash *trash, int32_t pid, struct iatt_time now,
                                     bool is_file)
{
    HOLD(&trash->mutex);
    struct trash_series *series = slot_of_locked(trash, pid);

    if (!series->used_ns || env_now_ns() > series->used_ns + GAP_NS)
        *series = (struct trash_series){ .pid = pid, .began = now };
    series->used_ns = env_now_ns();
    series->has_files |= is_file;
    return series->has_files ? series->began : (struct iatt_time){ 0 };
}
