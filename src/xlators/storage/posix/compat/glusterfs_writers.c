/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/compat/glusterfs_writers.h"

#include <endian.h>
#include <errno.h>

#include "core/guards.h"
#include "fop/glusterfs_writers.h"
#include "fop/keys.h"
#include "fop/shard_names.h"
#include "graph/brick_age.h"
#include "xlators/storage/posix/compat/size_guard.h"

#define REFRESH_NS (3600 * NS_PER_S)
#define MEMORY_NS (25 * REFRESH_NS) /* the stored time may be an hour behind */

enum {
    TRUNCATE_WAIT_MS = 5000,
    TRUNCATE_POLL_MS = 20,
};

static void time_store(void *arg)
{
    struct posix *posix = arg;
    const uint64_t seconds = htobe64((uint64_t)env_wallclock().tv_sec);
    const int ret = env_fsetxattr(posix->mortar_fd, GLUSTERFS_WRITER_XATTR, &seconds,
                                  sizeof(seconds), 0)
                        ?: env_fsync(posix->mortar_fd, false);

    if (ret < 0 && ret != -EROFS)
        log_warn(posix->xl, ret, "cannot record on %s that a client of GlusterFS writes to it",
                 posix->root_path);
    brick_age_keep(posix->xl);
    posix->glusterfs_writers.known_until_ns = env_now_ns() + MEMORY_NS;
}

void glusterfs_writers_load(struct posix *posix, const struct brick_evidence *evidence)
{
    const uint64_t now_s = (uint64_t)env_wallclock().tv_sec;
    uint64_t seconds;

    if (evidence->had_older_server) { /* that program has recorded nothing */
        time_store(posix);
        return;
    }
    if (env_fgetxattr(posix->mortar_fd, GLUSTERFS_WRITER_XATTR, &seconds, sizeof(seconds)) !=
        sizeof(seconds))
        return;
    const int64_t written_s = brick_age_correct(posix->xl, (int64_t)be64toh(seconds));
    const uint64_t age_s = now_s - MIN(now_s, (uint64_t)MAX(written_s, 0));
    if (age_s < MEMORY_NS / NS_PER_S)
        posix->glusterfs_writers.known_until_ns = env_now_ns() + MEMORY_NS - age_s * NS_PER_S;
}

static bool is_recorded(const struct glusterfs_writers *state)
{
    return state->known_until_ns > env_now_ns() + MEMORY_NS - REFRESH_NS;
}

void glusterfs_writers_note(struct posix *posix, const struct dict *xdata)
{
    struct glusterfs_writers *state = &posix->glusterfs_writers;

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

int glusterfs_writers_hold(struct posix *posix)
{
    struct glusterfs_writers *state = &posix->glusterfs_writers;

    FLOCK(&state->mutex);
    if (state->known_until_ns > env_now_ns())
        return -EBUSY;
    state->held_until_ns = env_now_ns() + SHARD_FENCE_EXPIRY_NS;
    return 0;
}

/* --- unfinished truncates --------------------------------------------------------------------- */

static bool is_truncating(const uint64_t words[SHARD_WORDS])
{
    return be64toh(words[SHARD_WORD_CUT]) & SHARD_TRUNCATING;
}

static int refuse(const struct posix *posix, const gfid_t *gfid)
{
    char text[UUID_TEXT_SIZE];

    guards_count(GUARD_OLDER_CLIENT);
    log_error(posix->xl, -EBUSY,
              "a client of GlusterFS cannot change gfid %s before its "
              "truncate is finished. If that was interrupted, run 'truncate -s +0 FILE' on a "
              "mount of Mortar",
              gfid_format(gfid, text));
    return -EBUSY;
}

int glusterfs_writers_check_size(const struct posix *posix, const gfid_t *gfid,
                                 const uint8_t *stored, uint8_t *wanted, bool is_set)
{
    uint64_t old[SHARD_WORDS], new[SHARD_WORDS];

    memcpy(old, stored, sizeof(old));
    memcpy(new, wanted, sizeof(new));
    if ((int64_t)be64toh(new[SHARD_WORD_SIZE]) < 0) /* GlusterFS subtracts an outdated size */
        new[SHARD_WORD_SIZE] = 0;
    if (is_truncating(old) && be64toh(new[SHARD_WORD_SIZE]) > be64toh(old[SHARD_WORD_SIZE]))
        return refuse(posix, gfid);
    if (is_set) /* a whole record from a client must not lower the reach */
        new[SHARD_WORD_REACH] = old[SHARD_WORD_REACH];
    if (is_truncating(old))
        new[SHARD_WORD_CUT] = old[SHARD_WORD_CUT];
    memcpy(wanted, new, sizeof(new));
    return 0;
}

int glusterfs_writers_await_truncate(struct posix *posix, const struct call *call,
                                     struct inode *inode)
{
    if (!client_is_glusterfs(call->client) || call->pid < 0)
        return 0;
    for (unsigned waited_ms = 0; waited_ms < TRUNCATE_WAIT_MS; waited_ms += TRUNCATE_POLL_MS) {
        if (!size_guard_probe(posix, inode).is_truncating)
            return 0;
        env_sleep(TRUNCATE_POLL_MS * NS_PER_MS);
    }
    return refuse(posix, &inode->gfid);
}
