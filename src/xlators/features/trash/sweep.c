/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/features/trash/sweep.h"

#include "core/env.h"
#include "xlators/features/trash/locks.h"

#define LATEST_S ((int64_t)1 << 40) /* so that a shift cannot overflow */

enum {
    LISTED_STORE_S = 600
};

struct known_batch {
    uint64_t bytes, free_bytes, entries;
    int64_t born_s;
    bool is_stored; /* born_s */
    bool is_final;  /* bytes */
    bool is_listed;
};

void trash_sweep_init(struct trash_sweep *sweep, const struct trash_io *io)
{
    *sweep = (struct trash_sweep){ io, .batches = map_of(sizeof(struct known_batch)) };
}

void trash_sweep_fini(struct trash_sweep *sweep)
{
    map_clear(&sweep->batches, NULL);
    free(sweep->folders);
}

/* --- when the batches began ------------------------------------------------------------------- */

/* Without a log, the last listing of an earlier release is the best clock, or else the names. */
static int64_t trusted_time(const struct trash_sweep *sweep)
{
    const int64_t named_s = sweep->count ? sweep->folders[sweep->count - 1].born_s : sweep->now_s;

    return sweep->notes.listed_s ?: MIN(named_s, sweep->now_s);
}

/* Each keeper goes on with the log of the previous one. A full disk must not end the sweep. */
static int ages_advance(struct trash_sweep *sweep)
{
    gfid_t boot;
    const int ret = boot_id_get(&boot);

    if (ret < 0)
        return ret;
    const struct age_reading now = age_read(&boot);
    if (!sweep->has_unsaved_ages)
        sweep->ages = sweep->notes.ages;
    if (sweep->ages.count == 0)
        age_log_begin(&sweep->ages, trusted_time(sweep), &now);
    age_log_advance(&sweep->ages, &now);
    sweep->now_s = now.wall_s;
    sweep->has_unsaved_ages = age_log_is_unsaved(&sweep->ages) &&
                              trash_ages_write(sweep->io, &sweep->ages) < 0;
    return 0;
}

/* A new batch counts from when the keeper finds it, whatever its name says. */
static int64_t born_guess(const struct trash_sweep *sweep, const struct trash_folder *folder)
{
    if (!sweep->io->is_background)
        return MAX(folder->batch.began_s, sweep->notes.listed_s);
    return sweep->notes.listed_s ? sweep->now_s : MIN(folder->batch.began_s, sweep->now_s);
}

static int batch_date(const struct trash_sweep *sweep, const struct trash_folder *folder,
                      struct known_batch *known)
{
    const struct trash_io *io = sweep->io;
    int64_t stored_s;
    const int ret = trash_note_read(io, &folder->gfid, TRASH_BORN_XATTR, &stored_s);

    if (ret < 0 && !trash_is_gone(ret) && ret != -EIO)
        return ret;
    known->born_s = stored_s ?: known->born_s ?: born_guess(sweep, folder);
    known->is_stored = stored_s != 0;
    if (!stored_s && io->is_background && !sweep->has_unsaved_ages)
        known->is_stored = trash_note_write(io, &folder->gfid, TRASH_BORN_XATTR, known->born_s) ==
                           0;
    return 0;
}

/* A snapshot from the future does not tell which entries it has. */
static int64_t held_time(const struct trash_sweep *sweep)
{
    const int64_t snapshot_s = sweep->notes.snapshot_s;
    const int64_t held_s = snapshot_s ? age_correct(&sweep->ages, snapshot_s) : 0;

    return held_s > sweep->now_s + AGE_SKEW_S ? 0 : held_s;
}

static int batches_update(struct trash_sweep *sweep, bool has_changed)
{
    for (size_t i = 0; i < sweep->count; i++) {
        struct trash_folder *folder = &sweep->folders[i];
        struct known_batch *known = map_put(&sweep->batches, &folder->gfid, sizeof(gfid_t));
        if (!known)
            return -ENOMEM;
        const int ret = known->is_stored ? 0 : batch_date(sweep, folder, known);
        if (ret < 0)
            return ret;
        folder->born_s = age_correct(&sweep->ages, known->born_s);
        known->is_final &= !has_changed;
        known->is_listed = true;
    }
    for (struct known_batch *known = map_next(&sweep->batches, NULL), *next; known; known = next) {
        next = map_next(&sweep->batches, known);
        if (known->is_listed)
            known->is_listed = false;
        else
            map_remove(&sweep->batches, known);
    }
    trash_folders_sort(sweep->folders, sweep->count);
    return 0;
}

int trash_sweep_begin(struct trash_sweep *sweep)
{
    const struct trash_io *io = sweep->io;
    const int64_t change = sweep->notes.change, snapshot_s = sweep->notes.snapshot_s;

    free(TAKE(sweep->folders));
    sweep->now_s = env_wallclock().tv_sec;
    int ret = trash_folders_list(io, &sweep->folders, &sweep->count);
    ret = ret ?: trash_notes_read(io, &sweep->notes);
    if (!io->is_background)
        sweep->ages = sweep->notes.ages;
    else if (ret == 0)
        ret = ages_advance(sweep);
    ret = ret
              ?: batches_update(sweep, sweep->notes.change != change ||
                                           sweep->notes.snapshot_s != snapshot_s);
    sweep->held_s = held_time(sweep);
    if (ret < 0 || !io->is_background)
        return ret;
    if (llabs(sweep->now_s - sweep->notes.listed_s) >= LISTED_STORE_S) /* or the next one does */
        (void)trash_note_write(io, &trash_top, TRASH_LISTED_XATTR, sweep->now_s);
    return 0;
}

/* --- entries ---------------------------------------------------------------------------------- */

static struct known_batch *known_at(const struct trash_sweep *sweep, size_t index)
{
    return map_get(&sweep->batches, &sweep->folders[index].gfid, sizeof(gfid_t));
}

static int time_compare(const void *left, const void *right)
{
    const struct trash_entry *a = left, *b = right;

    return iatt_time_compare(a->time, b->time) ?: iatt_time_compare(a->written, b->written);
}

int trash_sweep_read(struct trash_sweep *sweep, size_t *index, int64_t until_s,
                     struct trash_scan *scan)
{
    for (; *index < sweep->count && sweep->folders[*index].born_s < until_s; ++*index) {
        const struct trash_folder *folder = &sweep->folders[*index];
        if (folder->is_skipped)
            continue;
        const size_t first = scan->count;
        const int ret = trash_scan_folder(scan, folder);
        if (ret < 0)
            return ret;
        struct known_batch *known = known_at(sweep, *index);
        known->is_final = false;
        /* Less is no proof of a wrong clock: a batch's directory may be made late in its hour. */
        const bool is_misnamed = llabs(known->born_s - folder->batch.began_s) > TRASH_BATCH_S;
        const int64_t shift_s = folder->born_s -
                                (is_misnamed ? folder->batch.began_s : known->born_s);
        for (size_t i = first; i < scan->count; i++) {
            int64_t *time_s = &scan->entries[i].time.sec;
            *time_s = MIN(*time_s, LATEST_S) + shift_s;
            if (*time_s > sweep->now_s + TRASH_BATCH_S) /* a wrong clock has changed it since */
                *time_s = folder->born_s + TRASH_BATCH_S;
        }
    }
    if (scan->entries)
        qsort(scan->entries, scan->count, sizeof(*scan->entries), time_compare);
    return 0;
}

int trash_sweep_measure(struct trash_sweep *sweep, bool is_exact, uint64_t enough,
                        uint64_t *ret_bytes)
{
    uint64_t free_bytes = 0;

    *ret_bytes = 0;
    for (size_t i = 0; i < sweep->count && *ret_bytes < enough; i++) {
        struct known_batch *known = known_at(sweep, i);
        if (!known->is_final || is_exact) {
            TRASH_SCAN scan = { sweep->io, .path = "" };
            const int ret = trash_scan_folder(&scan, &sweep->folders[i]);
            if (ret < 0)
                return ret;
            known->bytes = known->free_bytes = 0;
            known->entries = scan.count;
            for (size_t j = 0; j < scan.count; j++) {
                known->bytes += scan.entries[j].used_bytes;
                known->free_bytes += trash_entry_free_bytes(&scan.entries[j],
                                                            sweep->notes.snapshot_s);
            }
            known->is_final = sweep->now_s > sweep->folders[i].born_s + TRASH_BATCH_S;
        }
        sweep->folders[i].bytes = known->bytes;
        sweep->folders[i].entries = known->entries;
        *ret_bytes += known->bytes;
        free_bytes += known->free_bytes;
    }
    if (*ret_bytes < enough)
        sweep->freeable_kib = trash_counter_add(sweep->notes.freed_kib,
                                                sweep->freed_bytes + free_bytes);
    return 0;
}

int trash_sweep_erase(struct trash_sweep *sweep, const struct trash_entry *entry)
{
    const uint64_t now_ns = env_now_ns();

    assert(entry->kind != TRASH_MIRROR);
    if (trash_is_stopping(sweep->io) || (sweep->is_read_only && *sweep->is_read_only))
        return -ECANCELED;
    if (now_ns >= sweep->permitted_until_ns) {
        const int ret = trash_restores_check(sweep->io);
        if (ret < 0)
            return ret;
        sweep->permitted_until_ns = now_ns + TRASH_RESTORE_CHECK_MS * NS_PER_MS;
    }
    const int ret = trash_erase(sweep->io, &entry->parent, entry->name, false);
    if (ret == -ENOTCONN || ret == -EROFS || ret == -FOP_OUTDATED)
        return ret;
    if (ret < 0 && !trash_is_gone(ret))
        log_warn(sweep->io->xl, ret, "cannot delete %s from the trash", entry->path);
    sweep->erased += ret == 0;
    if (ret == 0)
        sweep->freed_bytes += trash_entry_free_bytes(entry, sweep->notes.snapshot_s);
    return 0;
}

void trash_sweep_publish(struct trash_sweep *sweep)
{
    trash_note_freed(sweep->io, sweep->freed_bytes, &sweep->notes.freed_kib);
    sweep->freed_bytes = 0;
}

bool trash_sweep_report(struct trash_sweep *sweep, const char *reason)
{
    const unsigned long long count = sweep->erased;

    trash_sweep_publish(sweep);
    if (count > 0)
        log_info(sweep->io->xl, 0, "deleted %llu entries because of %s", count, reason);
    sweep->erased = 0;
    return count > 0;
}
