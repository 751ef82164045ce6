/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The queue of changed files, each of which gets a pass after the signing time. */
#include <errno.h>

#include "xlators/features/bitrot/bitrot.h"

enum {
    QUEUE_MAX = 200000
};

void signer_note(struct bitrot *bitrot, const gfid_t *gfid)
{
    HOLD(&bitrot->mutex);
    struct queued *queued = bitrot->queue.count < QUEUE_MAX
                                ? map_put(&bitrot->queue, gfid, sizeof(*gfid))
                                : map_get(&bitrot->queue, gfid, sizeof(*gfid));

    if (queued) {
        queued->written_ns = env_now_ns();
        queued->queued_ns = queued->queued_ns ?: queued->written_ns;
    }
    if (queued ? bitrot->queue.count == 1 : !bitrot->needs_scan)
        fcond_wake_all(&bitrot->changed);
    bitrot->needs_scan |= !queued;
}

/* false: the brick stops. */
static bool queue_take(struct bitrot *bitrot, gfid_t *ret_gfid, bool *ret_is_idle)
{
    HOLD(&bitrot->mutex);

    bitrot->is_signing = false;
    while (!bitrot->is_stopping) {
        struct queued *queued = map_next(&bitrot->queue, NULL);
        const uint64_t wait_ns = (uint64_t)bitrot->signing_s * NS_PER_S;
        if (!queued) {
            fcond_wait(&bitrot->changed, &bitrot->mutex, "a file to sign");
        } else if (env_now_ns() < queued->queued_ns + wait_ns) {
            (void)!fcond_wait_until(&bitrot->changed, &bitrot->mutex, "signing time",
                                    queued->queued_ns + wait_ns); /* either way, look again */
        } else {
            *ret_gfid = *(const gfid_t *)map_key(&bitrot->queue, queued);
            *ret_is_idle = env_now_ns() - queued->written_ns >= wait_ns / 2;
            map_remove(&bitrot->queue, queued);
            bitrot->is_signing = true;
            return true;
        }
    }
    return false;
}

static void prune_hop(void *arg)
{
    const struct backing *gone = arg;

    table_prune_one(gone->home, &gone->gfid);
}

void signer_run(void *arg)
{
    struct bitrot *bitrot = arg;
    char text[UUID_TEXT_SIZE];
    bool is_idle;
    gfid_t gfid;

    while (queue_take(bitrot, &gfid, &is_idle)) {
        int ret = file_pass(bitrot, &gfid, is_idle ? PASS_SIGNS_ALL : 0);
        if (ret > 0 || ret == -ECANCELED)
            signer_note(bitrot, &gfid);
        else if (ret == -ENOENT)
            hop(pool_default(), prune_hop,
                &(struct backing){ .home = &bitrot->home, .gfid = gfid });
        else if (ret < 0)
            log_warn(bitrot->xl, ret, "cannot sign gfid %s: the next scrub tries again",
                     gfid_format(&gfid, text));
    }
}
