/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Deletes the oldest entries: by age, above the size limit, and while space is short. A batch that
 * no client fills any more is read once for its size, and again when something is to be deleted. */
#include "core/env.h"
#include "graph/gate.h"
#include "xlators/features/trash/keeper/keeper.h"

enum {
    SPACE_CHECK_ENTRIES = 64,
    SPACE_CHECK_BYTES = 1 << 20,
    SETTLE_MS = 200,
    SETTLE_ROUNDS_MAX = 300,
};

struct usage { /* of a batch */
    uint64_t bytes;
    int64_t born_s; /* not before the keeper could have seen it, whatever the client's clock says */
    bool is_final, is_listed;
};

struct round {
    struct trash_keeper *keeper;
    struct trash_folder *folders;
    size_t count;
    int64_t now_s, age_s;
    uint64_t excess_bytes, free_blocks;
    bool lacks_space;
};

void trash_expiry_init(struct trash_keeper *keeper)
{
    keeper->usages = map_of(sizeof(struct usage));
}

static struct usage *usage_of(const struct round *round, size_t index)
{
    return map_get(&round->keeper->usages, &round->folders[index].gfid, sizeof(gfid_t));
}

static int usages_update(const struct round *round)
{
    struct trash_keeper *keeper = round->keeper;

    for (size_t i = 0; i < round->count; i++) {
        struct usage *usage = map_put(&keeper->usages, &round->folders[i].gfid, sizeof(gfid_t));
        if (!usage)
            return -ENOMEM;
        usage->born_s = usage->born_s ?: MAX(round->folders[i].batch.began_s, keeper->listed_s);
        usage->is_listed = true;
    }
    for (struct usage *usage = map_next(&keeper->usages, NULL), *next; usage; usage = next) {
        next = map_next(&keeper->usages, usage);
        if (usage->is_listed)
            usage->is_listed = false;
        else
            map_remove(&keeper->usages, usage);
    }
    keeper->listed_s = round->now_s;
    return 0;
}

/* --- how much has to go ----------------------------------------------------------------------- */

/* One full brick makes writes fail, however much space the others have. */
static void space_read(struct round *round)
{
    const struct trash_io *io = &round->keeper->io;
    struct graph *graph = io->xl->graph;
    AUTO(inode) root = trash_inode(io, &gfid_root);
    struct fsstat volume;

    round->lacks_space = trash_statfs(io, &volume) == 0 && trash_lacks_space(&volume);
    round->free_blocks = volume.bfree;
    graph_enter(graph);
    for (uint32_t i = 0; root && i < graph->count; i++) {
        const struct xlator *xl = graph->xlators[i];
        for (uint32_t j = 0; xl->type->spreads_files && j < xl->child_count; j++) {
            struct statfs_reply out = { 0 };
            struct call call = io->call;
            if (fop_statfs(xl->children[j], &call, &(struct statfs_args){ .inode = root }, &out) >=
                0)
                round->lacks_space |= trash_lacks_space(&out.statfs);
            statfs_reply_fini(&out);
        }
    }
    graph_leave(graph);
}

/* Large files are freed in the background. Not to wait for that would delete too much. */
static void space_settle(struct round *round)
{
    for (unsigned i = 0; i < SETTLE_ROUNDS_MAX && !round->keeper->is_stopping; i++) {
        const uint64_t before = round->free_blocks;
        env_sleep(SETTLE_MS * NS_PER_MS);
        space_read(round);
        if (!round->lacks_space || round->free_blocks <= before)
            return;
    }
}

static int total_measure(const struct round *round, bool trusts_final, uint64_t *ret_bytes)
{
    *ret_bytes = 0;
    for (size_t i = 0; i < round->count; i++) {
        struct usage *usage = usage_of(round, i);
        if (!usage->is_final || !trusts_final) {
            TRASH_SCAN scan = { round->keeper, .path = "" };
            const int ret = trash_scan_folder(&scan, &round->folders[i]);
            if (ret < 0)
                return ret;
            usage->bytes = 0;
            for (size_t j = 0; j < scan.count; j++)
                usage->bytes += scan.entries[j].used_bytes;
            usage->is_final = round->now_s > usage->born_s + TRASH_BATCH_S;
        }
        *ret_bytes += usage->bytes;
    }
    return 0;
}

static uint64_t limit_of(struct trash_keeper *keeper, uint64_t volume_bytes)
{
    HOLD(&keeper->mutex);
    const struct option_amount *max = &keeper->size_max;

    return max->is_percent ? (uint64_t)((double)volume_bytes * max->percent / 100) : max->bytes;
}

/* Files may have been restored, so remembered sizes never justify a deletion. Going a tenth below
 * the limit makes that recount rare. */
static int excess_find(struct round *round)
{
    struct fsstat volume;
    uint64_t total = 0;
    int ret = trash_statfs(&round->keeper->io, &volume);
    const uint64_t limit = limit_of(round->keeper, volume.blocks * volume.frsize);

    if (ret < 0 || limit == 0 || (volume.blocks - volume.bfree) * volume.frsize <= limit)
        return ret;
    ret = total_measure(round, true, &total);
    if (ret == 0 && total > limit)
        ret = total_measure(round, false, &total);
    if (ret == 0 && total > limit)
        round->excess_bytes = total - limit + limit / 10;
    return ret;
}

/* --- deleting --------------------------------------------------------------------------------- */

static int time_compare(const void *left, const void *right)
{
    const struct trash_entry *a = left, *b = right;

    return iatt_time_compare(a->time, b->time);
}

static bool needs_space(const struct round *round)
{
    return round->lacks_space || round->excess_bytes > 0;
}

/* Deletes what is older than until_s, for as long as there is a reason. */
static int entries_expire(struct round *round, struct trash_scan *scan, int64_t until_s,
                          bool is_old)
{
    const char *reason = is_old               ? "features.trash-max-age"
                         : round->lacks_space ? "lack of space"
                                              : "features.trash-max-size";
    struct trash_keeper *keeper = round->keeper;
    uint64_t count = 0, bytes = 0;
    int ret = 0;

    if (scan->entries)
        qsort(scan->entries, scan->count, sizeof(*scan->entries), time_compare);
    for (size_t i = 0; ret == 0 && i < scan->count && (is_old || needs_space(round)); i++) {
        const struct trash_entry *entry = &scan->entries[i];
        if (entry->kind == TRASH_MIRROR || entry->time.sec >= until_s)
            continue;
        if (keeper->restores > 0 || keeper->is_read_only || keeper->is_stopping)
            return -ECANCELED;
        ret = trash_erase(&keeper->io, &entry->parent, entry->name, false);
        if (ret < 0 && !trash_is_gone(ret))
            log_warn(keeper->io.xl, ret, "cannot delete %s from the trash", entry->path);
        count += ret == 0;
        ret = ret == -ENOTCONN ? ret : 0;
        round->excess_bytes -= MIN(round->excess_bytes, entry->used_bytes);
        bytes += entry->used_bytes;
        if (round->lacks_space &&
            (count % SPACE_CHECK_ENTRIES == 0 || bytes >= SPACE_CHECK_BYTES)) {
            space_settle(round);
            bytes = 0;
        }
    }
    trash_scan_prune(scan);
    if (count > 0)
        log_info(keeper->io.xl, 0, "deleted %llu entries because of %s", (unsigned long long)count,
                 reason);
    return ret;
}

static int old_expire(struct round *round, size_t index)
{
    const int64_t until_s = round->now_s - round->age_s;
    TRASH_SCAN scan = { round->keeper, .path = "" };
    struct usage *usage = usage_of(round, index);

    if (usage->born_s + MIN(round->age_s, (int64_t)TRASH_BATCH_S) >= until_s)
        return 0;
    usage->is_final = false;
    return trash_scan_folder(&scan, &round->folders[index])
               ?: entries_expire(round, &scan, until_s, true);
}

/* Batches overlap in time, so those of one hour are taken together. Advances *index. */
static int oldest_expire(struct round *round, size_t *index)
{
    const int64_t end_s = round->folders[*index].batch.began_s + TRASH_BATCH_S;
    TRASH_SCAN scan = { round->keeper, .path = "" };
    int ret = 0;

    for (; ret == 0 && *index < round->count && round->folders[*index].batch.began_s < end_s;
         ++*index) {
        usage_of(round, *index)->is_final = false;
        ret = trash_scan_folder(&scan, &round->folders[*index]);
    }
    return ret ?: entries_expire(round, &scan, INT64_MAX, false);
}

int trash_expire(struct trash_keeper *keeper)
{
    struct round round = { keeper, .now_s = env_wallclock().tv_sec,
                           .age_s = (int64_t)(keeper->age_max_ns / NS_PER_S) };
    int ret = trash_folders_list(keeper, &round.folders, &round.count) ?: usages_update(&round);

    for (size_t i = 0; ret == 0 && i < round.count; i++)
        ret = old_expire(&round, i);
    if (ret == 0 && round.count > 0)
        space_read(&round);
    if (ret == 0 && round.count > 0 && !round.lacks_space)
        ret = excess_find(&round);
    for (size_t i = 0; ret == 0 && i < round.count && needs_space(&round);)
        ret = oldest_expire(&round, &i);
    free(round.folders);
    return ret;
}

bool trash_expiry_is_urgent(struct trash_keeper *keeper)
{
    struct round round = { .keeper = keeper };

    space_read(&round);
    return round.lacks_space;
}
