/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Deletes the oldest entries: by age, and above the size limit. */
#include "core/env.h"
#include "xlators/features/trash/keeper/keeper.h"
#include "xlators/features/trash/rounds.h"

/* It saves no position: what it has done has left the trash. */
static const struct job_type expiry_job = { "trash-expiry", "entries", .lock = trash_claim_lock,
                                            .unlock = trash_claim_unlock };

static int age_enforce(struct trash_keeper *keeper, int64_t age_s)
{
    struct trash_sweep *sweep = &keeper->reclaimer.sweep;
    const int64_t until_s = sweep->now_s - age_s;
    const int64_t born_until_s = until_s - MIN(age_s, (int64_t)TRASH_BATCH_S);
    struct trash_pacing pacing = { .job = &keeper->expiry.job };
    int ret = 0;

    for (size_t i = 0; ret == 0 && i < sweep->count && sweep->folders[i].born_s < born_until_s;) {
        TRASH_SCAN scan = { sweep->io, .path = "" };
        ret = trash_sweep_read(sweep, &i, sweep->folders[i].born_s + 1, &scan);
        for (size_t j = 0; ret == 0 && j < scan.count; j++) {
            if (scan.entries[j].kind == TRASH_MIRROR || scan.entries[j].time.sec >= until_s)
                continue;
            job_progress(&keeper->expiry.job, sweep->erased, 0);
            ret = trash_pace(keeper, &pacing) ?: trash_sweep_erase(sweep, &scan.entries[j]);
        }
        if (ret == 0)
            trash_scan_prune(&scan);
    }
    trash_sweep_report(sweep, "features.trash-max-age");
    return ret;
}

static uint64_t limit_of(struct trash_keeper *keeper, uint64_t volume_bytes)
{
    HOLD(&keeper->mutex);
    const struct option_amount *max = &keeper->size_max;

    return max->is_percent ? (uint64_t)((double)volume_bytes * max->percent / 100) : max->bytes;
}

/* Batches overlap, so those of one hour are taken together. */
static int round_shrink(struct trash_keeper *keeper, struct trash_rounds *rounds, uint64_t goal,
                        uint64_t *bytes)
{
    struct trash_sweep *sweep = &keeper->reclaimer.sweep;
    int ret = 0;

    for (size_t i = 0; ret == 0 && *bytes > goal && i < sweep->count;) {
        TRASH_SCAN scan = { sweep->io, .path = "" };
        ret = trash_sweep_read(sweep, &i, sweep->folders[i].born_s + TRASH_BATCH_S, &scan);
        for (size_t j = 0; ret == 0 && *bytes > goal && j < scan.count; j++) {
            if (scan.entries[j].kind == TRASH_MIRROR ||
                !trash_rounds_allow(rounds, &scan.entries[j]))
                continue;
            ret = trash_sweep_erase(sweep, &scan.entries[j]);
            trash_rounds_take(rounds, &scan.entries[j]);
            *bytes -= MIN(*bytes, scan.entries[j].used_bytes);
            job_progress(&keeper->expiry.job, sweep->erased, 0);
        }
        if (ret == 0)
            trash_scan_prune(&scan);
    }
    return ret;
}

/* Files may have been restored, so remembered sizes never justify a deletion. Going a tenth below
 * the limit makes that recount rare. */
static int size_enforce(struct trash_keeper *keeper, uint64_t limit, uint64_t *bytes)
{
    struct trash_sweep *sweep = &keeper->reclaimer.sweep;
    const uint64_t goal = limit - limit / 10;
    TRASH_ROUNDS rounds = { .sweep = sweep };
    int ret = trash_sweep_measure(sweep, true, UINT64_MAX, bytes);

    if (*bytes <= limit)
        return ret;
    ret = ret ?: trash_rounds_begin(&rounds);
    while (ret == 0 && *bytes > goal && trash_rounds_next(&rounds))
        ret = round_shrink(keeper, &rounds, goal, bytes);
    if (trash_sweep_report(sweep, "features.trash-max-size"))
        trash_note_event(sweep->io, TRASH_EARLY_XATTR);
    return ret;
}

static int limits_enforce(struct trash_keeper *keeper)
{
    struct trash_sweep *sweep = &keeper->reclaimer.sweep;
    struct fsstat volume;
    uint64_t bytes = 0;
    int ret = trash_statfs(&keeper->io, &volume) ?: trash_sweep_begin(sweep);
    const uint64_t limit = limit_of(keeper, volume.blocks * volume.frsize);

    ret = ret ?: age_enforce(keeper, (int64_t)(keeper->age_max_ns / NS_PER_S));
    ret = ret ?: trash_sweep_measure(sweep, false, UINT64_MAX, &bytes);
    if (ret == 0 && limit > 0 && bytes > limit)
        ret = size_enforce(keeper, limit, &bytes);
    HOLD(&keeper->mutex);
    if (ret == 0)
        keeper->state.bytes = bytes;
    return ret;
}

/* Two keepers can both take themselves for the first while they see different bricks. */
int trash_expire(struct trash_keeper *keeper)
{
    struct job *job = &keeper->expiry.job;
    int ret = job_claim(job, &expiry_job, &(struct job_target){ .scope = keeper });

    if (ret < 0)
        return ret;
    pacer_restart(&keeper->pacer);
    ret = limits_enforce(keeper);
    if (ret == -EBUSY)
        job_wait(job, "a restore to end");
    else
        job_end(job);
    return ret;
}
