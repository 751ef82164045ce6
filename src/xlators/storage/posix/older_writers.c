/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/older_writers.h"

#include <endian.h>
#include <errno.h>

#include "fop/older_writers.h"
#include "xlators/storage/posix/foreign_stay.h"

#define TIME_XATTR "trusted.mortar.older-writer" /* of .glusterfs/mortar */
#define REFRESH_NS (3600 * NS_PER_S)
#define MEMORY_NS (25 * REFRESH_NS) /* the stored time may be an hour behind */

static void time_store(void *arg)
{
    struct posix *posix = arg;
    const uint64_t seconds = htobe64((uint64_t)env_wallclock().tv_sec);
    const int ret = env_fsetxattr(posix->mortar_fd, TIME_XATTR, &seconds, sizeof(seconds), 0)
                        ?: env_fsync(posix->mortar_fd, false);

    if (ret < 0 && ret != -EROFS)
        log_warn(posix->xl, ret, "cannot record on %s that an older client writes to it",
                 posix->root_path);
    posix->older_writers.known_until_ns = env_now_ns() + MEMORY_NS;
}

void older_writers_load(struct posix *posix)
{
    const uint64_t now_s = (uint64_t)env_wallclock().tv_sec;
    uint64_t seconds;

    if (foreign_stay_may_have_ended(posix)) { /* that program has recorded nothing */
        time_store(posix);
        return;
    }
    if (env_fgetxattr(posix->mortar_fd, TIME_XATTR, &seconds, sizeof(seconds)) != sizeof(seconds))
        return;
    const uint64_t age_s = now_s - MIN(now_s, be64toh(seconds));
    if (age_s < MEMORY_NS / NS_PER_S)
        posix->older_writers.known_until_ns = env_now_ns() + MEMORY_NS - age_s * NS_PER_S;
}

static bool is_recorded(const struct older_writers *state)
{
    return state->known_until_ns > env_now_ns() + MEMORY_NS - REFRESH_NS;
}

void older_writers_note(struct posix *posix, const struct dict *xdata)
{
    struct older_writers *state = &posix->older_writers;

    if (!dict_get(xdata, SHARD_WRITE_KEY) || dict_get(xdata, SHARD_REPEATS_KEY))
        return;
    if (!is_recorded(state)) {
        FLOCK(&state->mutex);
        if (!is_recorded(state))
            hop(pool_default(), time_store, posix);
    }
    const uint64_t now_ns = env_now_ns();
    assert(state->known_until_ns > now_ns); /* so the hold is not renewed */
    if (state->held_until_ns > now_ns)
        env_sleep(state->held_until_ns - now_ns);
}

int older_writers_hold(struct posix *posix)
{
    struct older_writers *state = &posix->older_writers;

    FLOCK(&state->mutex);
    if (state->known_until_ns > env_now_ns())
        return -EBUSY;
    state->held_until_ns = env_now_ns() + SHARD_FENCE_EXPIRY_NS;
    return 0;
}
