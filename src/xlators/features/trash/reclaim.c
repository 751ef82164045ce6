/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* For each set that is short of bytes or inodes, and for a quota on the root:
 *
 *     delete the oldest entries of the largest bins, at first only a probe; wait for the free space
 *     to change; if it does, delete the whole shortfall and wait once more; if not, pause
 *
 * The fuller the set, the fewer entries are spared: see `stages`. */
#include "xlators/features/trash/reclaim.h"
#include <jansson.h>

#include "core/env.h"
#include "fop/space_limits.h"
#include "xlators/features/trash/locks.h"
#include "xlators/features/trash/rounds.h"
#include "xlators/features/trash/sets.h"

#define QUOTA (TRASH_ALL_SETS - 1) /* in place of a set's number */

enum {
    /* Of a set's size: */
    PROBE_PERCENT = 1,
    RESERVES_PERCENT = 7, /* more than storage.reserve and ext4's blocks for root, by default */
    MARGIN_PERCENT = 2,   /* freed beyond a threshold, so that the trash is read less often */
    TURNOVER_PERCENT = 2, /* written and deleted since, it makes a deletion an old one */

    NOISE_DIVISOR = 32, /* a brick that shares its disk reports only a part of what is freed */
    POLL_MS = 50,
    SETTLE_MS = 200,
    QUIET_MS = 300,
    FIRST_CHANGE_MS = 3000,
    REST_FACTOR = 50,
    PAUSE_S_MAX = 3600,
    LATE_SPACE_S = 120, /* a restarted brick keeps deleted files for clients that may return */
    PINNED_BYTES_MIN = 1 << 20, /* smaller files are not worth a lookup */
    CLOSING_S = 3,              /* a file that was open at its deletion may be about to close */
    DAY_S = 86400,
    OVER = 1, /* a result: there is enough space, or deleting does not help */
};

static const struct stage {
    int percent, margin_percent;
    int64_t spared_s; /* counted back from the newest batch */
    bool counts_turnover;
    bool tries_shared; /* files whose mtime is before a snapshot, which probably holds them */
} stages[] = {
    { SPACE_TRASH_OLD_PERCENT, MARGIN_PERCENT, .spared_s = DAY_S },
    { SPACE_TRASH_RECENT_PERCENT, MARGIN_PERCENT, TRASH_BATCH_S, .counts_turnover = true },
    { .percent = SPACE_TRASH_NONE_PERCENT },
    { SPACE_TRASH_NONE_PERCENT, .tries_shared = true },
};

struct pause {
    uint64_t until_ns;
    int64_t free;      /* a change by a probe's size ends it too */
    bool is_fruitless; /* deleting freed nothing; otherwise there was nothing left to delete */
};

struct shortage {
    struct trash_reclaimer *reclaimer;
    struct trash_sweep *sweep;
    uint32_t set;
    bool of_inodes, spares_newest;
    bool takes_all; /* also entries that free no bytes; otherwise other sets' files need them */
    const struct stage *stage;
    struct trash_rounds *rounds;
    int64_t size, free, needed;
    int64_t due, deleted; /* in this step */
    int64_t in_vain;      /* deleted since the free space last changed */
    unsigned vain_steps;  /* that have deleted it */
    bool is_probed;
};

void trash_reclaimer_init(struct trash_reclaimer *reclaimer, const struct trash_io *io)
{
    *reclaimer = (struct trash_reclaimer){ .pauses = map_of(sizeof(struct pause)) };
    trash_sweep_init(&reclaimer->sweep, io);
}

void trash_reclaimer_fini(struct trash_reclaimer *reclaimer)
{
    map_clear(&reclaimer->pauses, NULL);
    trash_sweep_fini(&reclaimer->sweep);
}

void trash_reclaimer_resume(struct trash_reclaimer *reclaimer)
{
    struct pause *pause;

    map_each(&reclaimer->pauses, pause)
        pause->until_ns = pause->is_fruitless ? pause->until_ns : 0;
}

/* --- how much has to go ----------------------------------------------------------------------- */

static int64_t part_of(const struct shortage *shortage, int percent)
{
    return (int64_t)((double)shortage->size * percent / 100);
}

static void space_take(struct shortage *shortage, const struct fsstat *stat)
{
    const uint64_t blocks = shortage->set == QUOTA ? stat->bfree : stat->bavail;

    shortage->size = (int64_t)(shortage->of_inodes ? stat->files : stat->blocks * stat->frsize);
    shortage->free = (int64_t)(shortage->of_inodes ? stat->ffree : blocks * stat->frsize);
}

static int space_read(struct shortage *shortage)
{
    const struct trash_io *io = shortage->sweep->io;
    struct fsstat stat;
    const int ret = shortage->set == QUOTA ? trash_statfs(io, &stat)
                                           : trash_set_statfs(io, shortage->set, &stat);

    if (ret == 0)
        space_take(shortage, &stat);
    return ret;
}

/* An application waits for a client, which therefore does only what is urgent. */
static int64_t shortfall_of(const struct shortage *shortage)
{
    const int percent = shortage->sweep->io->is_background ? shortage->stage->percent
                                                           : SPACE_TRASH_NONE_PERCENT;

    return part_of(shortage, 100 - percent) + shortage->needed - shortage->free;
}

/* Whether so much may have gone into the reserves, which a brick does not report as free. */
static bool may_be_hidden(const struct shortage *shortage, int64_t deleted)
{
    return shortage->free == 0 && deleted < part_of(shortage, RESERVES_PERCENT);
}

static bool seems_fruitless(const struct shortage *shortage)
{
    return shortage->in_vain >= MAX(part_of(shortage, PROBE_PERCENT), 1) &&
           !may_be_hidden(shortage, shortage->in_vain);
}

/* One step proves nothing: a writer may have taken just what was freed, before the first look. */
static bool is_fruitless(const struct shortage *shortage)
{
    return seems_fruitless(shortage) && shortage->vain_steps > 1;
}

static int step_begin(struct shortage *shortage)
{
    const int64_t probe = MAX(part_of(shortage, PROBE_PERCENT), 1);
    const int64_t margin = part_of(shortage, shortage->stage->margin_percent);
    const int64_t all = shortfall_of(shortage) + margin;

    if (all <= (shortage->is_probed ? margin / 2 : margin) || is_fruitless(shortage))
        return OVER;
    shortage->due = shortage->in_vain ? probe : shortage->is_probed ? all : MIN(all, probe);
    if (seems_fruitless(shortage))
        shortage->due = 1; /* a single entry */
    return 0;
}

/* Large files are freed in the background. Not to wait for that would delete too much. Fast writers
 * hide the gain, so a loss counts as a change too, and so does a gain that they take again. */
static int step_settle(struct shortage *shortage)
{
    const int64_t before = shortage->free, deleted = shortage->deleted;
    uint64_t rose_ns = env_now_ns(), settle_ns = 0, late_ms = 0;
    bool has_changed = false;

    if (deleted == 0)
        return 0;
    trash_sweep_publish(shortage->sweep);
    for (int64_t most = before;; env_sleep(POLL_MS * NS_PER_MS)) {
        if (shortage->set != QUOTA && env_now_ns() >= settle_ns) {
            late_ms = trash_set_settle(shortage->sweep->io, shortage->set);
            settle_ns = env_now_ns() + SETTLE_MS * NS_PER_MS;
        }
        const int ret = trash_is_stopping(shortage->sweep->io) ? -ECANCELED : space_read(shortage);
        if (ret < 0)
            return ret;
        rose_ns = shortage->free > most ? env_now_ns() : rose_ns;
        most = MAX(most, shortage->free);
        has_changed |= llabs(shortage->free - before) > deleted / NOISE_DIVISOR;
        const bool is_plausible = has_changed ||
                                  may_be_hidden(shortage, shortage->in_vain + deleted);
        const uint64_t wait_ms = (is_plausible ? QUIET_MS : FIRST_CHANGE_MS) +
                                 (has_changed && most > before ? 0 : late_ms);
        if (shortage->free - before >= deleted - deleted / 8 ||
            env_now_ns() - rose_ns > wait_ms * NS_PER_MS)
            break;
    }
    shortage->in_vain = has_changed ? 0 : shortage->in_vain + deleted;
    shortage->vain_steps = has_changed ? 0 : shortage->vain_steps + 1;
    shortage->reclaimer->has_room |= has_changed;
    shortage->is_probed = true;
    shortage->deleted = 0;
    return 0;
}

/* --- which entries ---------------------------------------------------------------------------- */

static int64_t spared_since_s(const struct shortage *shortage)
{
    const struct trash_sweep *sweep = shortage->sweep;
    const int64_t spared_s = shortage->stage->spared_s;

    return spared_s ? sweep->folders[sweep->count - 1].born_s - spared_s : INT64_MAX;
}

/* What one user keeps writing and deleting goes before the old entries of others. */
static bool counts_turnover(const struct shortage *shortage)
{
    return shortage->stage->counts_turnover ||
           (shortage->stage->spared_s && shortage->rounds->floor > 0);
}

/* A time after which TURNOVER_PERCENT of the set were both written and deleted; or 0. One `rm -r`
 * has no such time within it, however large and slow it is. */
static struct iatt_time turnover_find(const struct shortage *shortage,
                                      const struct trash_scan *scan)
{
    struct iatt_time since = { .sec = INT64_MAX };
    int64_t left = part_of(shortage, TURNOVER_PERCENT);

    for (size_t i = scan->count; i-- > 0;) {
        const struct trash_entry *entry = &scan->entries[i];
        if (entry->kind != TRASH_FILE || entry->written.sec < spared_since_s(shortage) ||
            iatt_time_compare(entry->written, entry->time) > 0)
            continue;
        since = iatt_time_compare(entry->written, since) < 0 ? entry->written : since;
        left -= shortage->of_inodes ? 1 : (int64_t)entry->used_bytes;
        if (left <= 0)
            return since;
    }
    return (struct iatt_time){ 0 };
}

static bool is_pinned(const struct shortage *shortage, const struct trash_entry *entry)
{
    const struct trash_sweep *sweep = shortage->sweep;

    if (entry->used_bytes < PINNED_BYTES_MIN ||
        !trash_file_is_pinned(sweep->io, &entry->gfid, entry->size,
                              sweep->now_s > entry->time.sec + CLOSING_S))
        return false;
    shortage->reclaimer->expects_until_ns = env_now_ns() + LATE_SPACE_S * NS_PER_S;
    return true;
}

/* What its deletion would free. -ENOENT: it is to stay. */
static int64_t gain_of(const struct shortage *shortage, const struct trash_entry *entry)
{
    const int64_t snapshot_s = shortage->sweep->notes.snapshot_s;
    int64_t bytes = (int64_t)entry->used_bytes;

    if (shortage->set != QUOTA) {
        if (snapshot_s && (entry->time.sec < shortage->sweep->held_s ||
                           (entry->written.sec < snapshot_s && !shortage->stage->tries_shared)))
            return -ENOENT;
        if (bytes == 0 && !shortage->of_inodes && (!shortage->takes_all || snapshot_s))
            return -ENOENT;
        bytes = trash_set_share(shortage->sweep->io, shortage->set, &entry->gfid, entry->used_bytes,
                                entry->size);
        if (bytes > 0 && is_pinned(shortage, entry))
            return -ENOENT;
    }
    return bytes >= 0 && shortage->of_inodes ? 1 : bytes;
}

static int entries_reclaim(struct shortage *shortage, const struct trash_scan *scan)
{
    const struct iatt_time turnover = counts_turnover(shortage) ? turnover_find(shortage, scan)
                                                                : (struct iatt_time){ 0 };
    int ret = space_read(shortage) ?: step_begin(shortage);

    for (size_t i = 0; ret == 0 && i < scan->count; i++) {
        const struct trash_entry *entry = &scan->entries[i];
        if (entry->kind == TRASH_MIRROR || !trash_rounds_allow(shortage->rounds, entry) ||
            (entry->time.sec >= spared_since_s(shortage) &&
             iatt_time_compare(entry->time, turnover) >= 0))
            continue;
        const int64_t gain = gain_of(shortage, entry);
        if (gain == -ENOENT)
            continue;
        ret = gain < 0 ? (int)gain : trash_sweep_erase(shortage->sweep, entry);
        trash_rounds_take(shortage->rounds, entry);
        if (ret == 0 && (shortage->deleted += gain) >= shortage->due)
            ret = step_settle(shortage) ?: step_begin(shortage);
    }
    return ret ?: step_settle(shortage) ?: step_begin(shortage);
}

/* Of the batches that a snapshot has whole. */
static size_t held_count(const struct shortage *shortage)
{
    const struct trash_sweep *sweep = shortage->sweep;
    size_t count = 0;

    while (shortage->set != QUOTA && count < sweep->count &&
           sweep->folders[count].born_s + TRASH_BATCH_S < sweep->held_s)
        count++;
    return count;
}

/* Batches overlap in time, so those of one hour are taken together. */
static int batches_reclaim(struct shortage *shortage)
{
    struct trash_sweep *sweep = shortage->sweep;
    int ret = 0;

    for (size_t i = held_count(shortage); ret == 0 && i < sweep->count;) {
        TRASH_SCAN scan = { sweep->io, .path = "" };
        const int64_t until_s = sweep->folders[i].born_s + TRASH_BATCH_S;
        const bool is_spared = until_s > spared_since_s(shortage);
        const uint64_t erased = sweep->erased;
        if (is_spared && !counts_turnover(shortage))
            break;
        ret = trash_sweep_read(sweep, &i, is_spared ? INT64_MAX : until_s, &scan)
                  ?: entries_reclaim(shortage, &scan);
        if (ret == 0 && sweep->erased > erased)
            trash_scan_prune(&scan);
    }
    return ret;
}

static int bins_reclaim(struct shortage *shortage)
{
    TRASH_ROUNDS rounds = { shortage->sweep, .of_inodes = shortage->of_inodes };
    int ret = trash_sweep_begin(shortage->sweep);

    if (ret < 0 || (shortage->stage->tries_shared && !shortage->sweep->notes.snapshot_s))
        return ret;
    shortage->rounds = &rounds;
    ret = trash_rounds_begin(&rounds);
    while (ret == 0 && trash_rounds_next(&rounds))
        ret = batches_reclaim(shortage);
    shortage->rounds = NULL;
    return ret;
}

/* --- when ------------------------------------------------------------------------------------- */

static int stage_run(struct shortage *shortage, struct pause *pause)
{
    const struct trash_io *io = shortage->sweep->io;
    TRASH_LOCK lock = { 0 };
    int ret = trash_restores_check(io) ?: trash_lock_reclaim(io, &lock);

    if (ret < 0 && ret != -EAGAIN) /* a holder that hangs must not let the disk fill */
        return ret;
    const uint64_t began_ns = env_now_ns(), erased = shortage->sweep->erased;
    ret = space_read(shortage) ?: step_begin(shortage) ?: bins_reclaim(shortage);
    shortage->reclaimer->has_room |= shortfall_of(shortage) <= 0; /* perhaps thanks to another */
    if (ret < 0)
        return ret;
    uint64_t pause_ns = PAUSE_S_MAX * NS_PER_S;
    if (is_fruitless(shortage))
        log_warn(io->xl, 0, "deleting from the trash frees no space, so the rest stays for now");
    else if (ret == OVER || shortage->sweep->erased > erased)
        pause_ns = 0;
    else
        pause_ns = MIN(pause_ns, (env_now_ns() - began_ns) * REST_FACTOR);
    if (is_fruitless(shortage))
        shortage->reclaimer->expects_until_ns = env_now_ns() + LATE_SPACE_S * NS_PER_S;
    *pause = (struct pause){ env_now_ns() + pause_ns, shortage->free, is_fruitless(shortage) };
    return 0;
}

static int shortage_relieve(struct shortage *shortage)
{
    struct trash_reclaimer *reclaimer = shortage->reclaimer;

    for (uint32_t i = 0; shortage->size > 0 && i < ARRAY_SIZE(stages); i++) {
        shortage->stage = &stages[i];
        if (shortfall_of(shortage) <= 0 || (!stages[i].spared_s && shortage->spares_newest))
            continue;
        const uint32_t key[] = { shortage->set, shortage->of_inodes, i };
        struct pause *pause = map_put(&reclaimer->pauses, key, sizeof(key));
        if (!pause)
            return -ENOMEM;
        const bool is_paused = (pause->is_fruitless || !shortage->needed) &&
                               env_now_ns() < pause->until_ns &&
                               llabs(shortage->free - pause->free) <=
                                   part_of(shortage, PROBE_PERCENT);
        const int ret = is_paused ? 0 : stage_run(shortage, pause);
        if (ret < 0 || pause->is_fruitless)
            return ret ?: OVER;
    }
    return 0;
}

static int space_relieve(struct shortage like, const struct fsstat *stat)
{
    int ret = 0;

    for (int of_inodes = 0; ret == 0 && of_inodes <= 1; of_inodes++) {
        struct shortage shortage = like;
        shortage.of_inodes = of_inodes;
        shortage.needed = of_inodes ? 0 : like.needed;
        space_take(&shortage, stat);
        ret = shortage_relieve(&shortage);
        const double fill = 100.0 * (double)(shortage.size - shortage.free) /
                            (double)MAX(shortage.size, 1);
        like.reclaimer->fill_percent = MAX(like.reclaimer->fill_percent, fill);
    }
    return MIN(ret, 0);
}

/* glusterd has checked that it would fit. */
static int demand_assess(struct shortage *shortage, const json_t *demand, const struct fsstat *stat)
{
    const json_t *sets = json_object_get(demand, "sets");

    space_take(shortage, stat);
    for (size_t i = 0; i < json_array_size(sets); i++)
        if (json_integer_value(json_array_get(sets, i)) == shortage->set)
            shortage->needed = (int64_t)((double)shortage->size *
                                         MIN(json_number_value(json_object_get(demand, "ppm")) /
                                                 1e6,
                                             1.0));
    return 0;
}

/* Nothing is deleted for an allocation that would not fit into an empty trash's place either. */
static int need_assess(struct shortage *shortage, const struct trash_need *need,
                       const struct fsstat *stat)
{
    struct trash_sweep *sweep = shortage->sweep;
    uint64_t held = 0;

    if (!need || need->bytes > INT64_MAX)
        return 0;
    if (need->demand)
        return demand_assess(shortage, need->demand, stat);
    const int64_t bytes = shortage->set == QUOTA ? (int64_t)need->bytes
                                                 : trash_set_share(sweep->io, shortage->set,
                                                                   &need->file, need->bytes, 0);
    space_take(shortage, stat);
    if (shortage->size == 0 || bytes <= part_of(shortage, PROBE_PERCENT))
        return 0;
    if (bytes > shortage->size)
        return -EFBIG;
    const uint64_t lacking = (uint64_t)MAX(bytes - shortage->free, 0);
    const int ret = trash_sweep_begin(sweep) ?: trash_sweep_measure(sweep, true, lacking, &held);
    shortage->needed = bytes;
    return ret ?: held < lacking ? -EFBIG : 0;
}

static int spaces_relieve(struct trash_reclaimer *reclaimer, bool spares_newest,
                          const struct trash_need *need)
{
    const struct trash_io *io = reclaimer->sweep.io;
    const uint32_t count = trash_sets_count(io);
    struct fsstat stat;
    uint64_t bytes = 0, inodes = 0;

    reclaimer->fill_percent = 0;
    for (uint32_t set = 0; set < count; set++) {
        struct shortage like = { reclaimer, &reclaimer->sweep, set, .spares_newest = spares_newest,
                                 .takes_all = count == 1 };
        int ret = trash_set_statfs(io, set, &stat) ?: need_assess(&like, need, &stat);
        ret = ret ?: space_relieve(like, &stat);
        if (ret < 0)
            return ret;
        bytes += stat.blocks * stat.frsize;
        inodes += stat.files;
    }
    const int ret = trash_statfs(io, &stat);
    /* Only a quota makes the volume smaller than its sets. The total of inodes varies on XFS. */
    stat.blocks = stat.blocks * stat.frsize < bytes - bytes / 100 ? stat.blocks : 0;
    stat.files = stat.files < inodes / 2 ? stat.files : 0;
    struct shortage like = { reclaimer, &reclaimer->sweep, QUOTA, .spares_newest = spares_newest };
    return ret ?: need_assess(&like, need, &stat) ?: space_relieve(like, &stat);
}

int trash_reclaim(struct trash_reclaimer *reclaimer, const struct trash_need *need)
{
    const struct trash_io *io = reclaimer->sweep.io;

    reclaimer->has_room = false;
    /* Sets may share a disk, so all give up their older entries before any loses its newest. */
    int ret = trash_sets_check_up(io) ?: spaces_relieve(reclaimer, true, need);
    if (ret == 0 && (need || reclaimer->fill_percent > SPACE_TRASH_NONE_PERCENT))
        ret = spaces_relieve(reclaimer, false, need);
    /* Another client may have made the room, so a volume that is full again can get more. */
    if (ret == 0 && reclaimer->fill_percent <= SPACE_TRASH_NONE_PERCENT)
        reclaimer->expects_until_ns = MAX(reclaimer->expects_until_ns, env_now_ns() + NS_PER_S);
    if (trash_sweep_report(&reclaimer->sweep, "lack of space")) {
        trash_note_event(io, TRASH_EARLY_XATTR);
        if (!io->is_background)
            trash_note_change(io);
    }
    return ret;
}
