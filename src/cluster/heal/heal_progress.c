/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Counts what self-heal does, and reports progress, time left and why entries are stuck. */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>

#include "cluster/heal/heal_daemon.h"
#include "core/env.h"
#include "job/report.h"

const char *heal_reason(int error)
{
    switch (-error) {
    case EIO:
        return "split-brain: choose a source with 'volume heal VOLUME split-brain'";
    case ENOTCONN:
        return "a brick of the replica set is not connected";
    case ENOENT:
    case ESTALE:
        return "missing on a brick until its parent directory is healed";
    case ENOTRECOVERABLE:
        return "too few bricks have fragments of one version: restore the file from a backup";
    case ENOTUNIQ:
        return "a disk has changed one of its copies: choose the right one with 'volume heal "
               "VOLUME split-brain source-brick'";
    case EBADE:
        return "a disk has changed one of its fragments: restore the file from a backup";
    case EAGAIN:
        return "another heal is in progress";
    case ENOSPC:
    case EDQUOT:
        return "a brick has no space left";
    case EROFS:
        return "a brick is read-only";
    case ETIME:
        return "a brick's disk does not respond";
    case EREMOTEIO:
        return "a brick reports an I/O error";
    default:
        return strerror(-error);
    }
}

void heal_progress_begin(const struct crawl *crawl, bool is_full)
{
    struct heal_progress *progress = &crawl->healer->progress[crawl->brick];
    HOLD(&crawl->healer->mutex);

    progress->running = (struct crawl_record){ .start_s = env_wallclock().tv_sec,
                                               .is_full = is_full,
                                               .heals_ancestry = crawl->heals_ancestry };
    progress->failing.count = 0;
    if (progress->latest.healed == 0) {
        progress->streak_start_ns = env_now_ns();
        progress->streak_healed = 0;
        progress->streak_start_bytes = progress->bytes;
    }
}

static void failure_add_locked(const struct heal *heal, struct heal_progress *progress, int error)
{
    const struct heal_failure failure = { heal->inode->gfid, error };
    bool is_news = error != -ENOTCONN && !error_is_absent(error);
    unsigned slot = progress->failing.count;
    char gfid[UUID_TEXT_SIZE];

    /* In a full list, a cause takes the place of one of its consequences. */
    for (unsigned i = 0; slot == FAILURES_KEPT && is_news && i < FAILURES_KEPT; i++)
        if (error_is_absent(progress->failing.list[i].error))
            slot = i;
    if (slot == FAILURES_KEPT)
        return;
    progress->failing.list[slot] = failure;
    progress->failing.count = MAX(progress->failing.count, slot + 1);
    for (unsigned i = 0; i < progress->failed.count; i++)
        is_news &= memcmp(&progress->failed.list[i], &failure, sizeof(failure)) != 0;
    if (is_news)
        log_warn(heal->xl, 0, "cannot heal gfid %s: %s", gfid_format(&failure.gfid, gfid),
                 heal_reason(error));
}

void heal_progress_count(const struct heal *heal, int result)
{
    struct heal_progress *progress = &heal->healer->progress[heal->origin];
    struct crawl_record *record = &progress->running;
    HOLD(&heal->healer->mutex);

    record->found++;
    if (result > 0) {
        record->healed++;
        progress->streak_healed++;
        progress->healed++;
    } else if (result == -EAGAIN || result == -ECANCELED) {
        record->busy++;
    } else if (result < 0) {
        record->split += result == -EIO;
        record->failed += result != -EIO;
        record->missing += error_is_absent(result);
        failure_add_locked(heal, progress, result);
    }
}

void heal_progress_lack_source(struct healer *healer, unsigned brick)
{
    HOLD(&healer->mutex);

    healer->progress[brick].running.lacks_source = true;
}

struct crawl_record heal_progress_end(struct healer *healer, unsigned brick, bool is_routine)
{
    struct heal_progress *progress = &healer->progress[brick];
    HOLD(&healer->mutex);

    progress->running.end_s = env_wallclock().tv_sec;
    progress->latest = progress->running;
    progress->failed = progress->failing;
    if (!is_routine || progress->latest.healed)
        progress->history[progress->history_count++ % CRAWLS_KEPT] = progress->latest;
    if (progress->latest.healed)
        log_info(healer->xl, 0, "healed %llu entries found on brick %u",
                 (unsigned long long)progress->latest.healed, brick);
    return progress->latest;
}

/* The end of the applications' load wakes nobody. */
static void await_transfers_locked(struct healer *healer)
{
    (void)fcond_wait_until(&healer->changed, &healer->mutex, "other copies",
                           env_now_ns() + 100 * NS_PER_MS);
}

static bool follows_other_transfer_locked(const struct heal *heal)
{
    const struct heal_transfer *transfer = LIST_FIRST(&heal->healer->transfers);

    while (transfer && transfer->heal != heal)
        transfer = LIST_NEXT(transfer, link);
    return transfer && LIST_NEXT(transfer, link);
}

void heal_transfer_await_turn(const struct heal *heal)
{
    HOLD(&heal->healer->mutex);

    while (follows_other_transfer_locked(heal) && !heal_may_hurry(heal))
        await_transfers_locked(heal->healer);
}

void heal_transfer_begin(struct heal_transfer *transfer)
{
    struct healer *healer = transfer->heal->healer;
    HOLD(&healer->mutex);

    while (healer->transfer_count >=
           (heal_may_hurry(transfer->heal) ? transfer->heal->settings.large_files_max : 1))
        await_transfers_locked(healer);
    healer->transfer_count++;
    transfer->start_ns = env_now_ns();
    LIST_INSERT_HEAD(&healer->transfers, transfer, link);
}

void heal_transfer_end(struct heal_transfer *transfer)
{
    struct healer *healer = transfer->heal->healer;
    HOLD(&healer->mutex);

    healer->transfer_count--;
    LIST_REMOVE(transfer, link);
    fcond_wake_all(&healer->changed);
}

/* --- reports ---------------------------------------------------------------------------------- */

json_t *heal_describe(struct heal *heal, unsigned brick)
{
    AUTO_FREE char *path = heal_path(heal, brick);
    json_t *shown = path ? json_string(path) : NULL; /* also NULL unless it is UTF-8 */
    char gfid[UUID_TEXT_SIZE];

    gfid_format(&heal->inode->gfid, gfid);
    return json_pack("{s:s, s:o}", "gfid", gfid, "path",
                     shown ? shown : json_sprintf("<gfid:%s>", gfid));
}

static void paths_add(const struct heal *root, unsigned brick, json_t *files, bool explains)
{
    for (size_t i = 0; i < json_array_size(files); i++) {
        json_t *file = json_array_get(files, i);
        AUTO(heal) heal = NULL;
        gfid_t gfid;
        if (gfid_parse(json_string_value(json_object_get(file, "gfid")), &gfid) == 0 &&
            heal_fork(root, &gfid, &heal) == 0) {
            json_object_update_new(file, heal_describe(heal, brick));
            if (explains && root->healer->ops->explain)
                root->healer->ops->explain(heal, brick, file);
        }
    }
}

/* At the rate so far. -1: unknown. */
static json_int_t seconds_left(uint64_t start_ns, uint64_t done, uint64_t left)
{
    return (json_int_t)job_estimate(start_ns, done, left) ?: -1;
}

static json_t *record_report(const struct crawl_record *record)
{
    return json_pack("{s:I, s:I, s:b, s:I, s:I, s:I}", "start", (json_int_t)record->start_s, "end",
                     (json_int_t)record->end_s, "full", record->is_full, "healed",
                     (json_int_t)record->healed, "split-brain", (json_int_t)record->split, "failed",
                     (json_int_t)record->failed);
}

static json_t *crawls_report_locked(const struct heal_progress *progress)
{
    json_t *crawls = json_array();
    unsigned count = progress->history_count;

    for (unsigned i = count - MIN(count, CRAWLS_KEPT); i < count; i++)
        json_array_append_new(crawls, record_report(&progress->history[i % CRAWLS_KEPT]));
    if (progress->running.start_s && !progress->running.end_s)
        json_array_append_new(crawls, record_report(&progress->running));
    return crawls;
}

static json_t *failures_report_locked(const struct heal_progress *progress)
{
    /* Once healing has resumed, the reasons of the previous crawl are out of date. */
    const struct heal_failures *failures = progress->running.healed ? &progress->failing
                                                                    : &progress->failed;
    json_t *stuck = json_array();
    char gfid[UUID_TEXT_SIZE];

    for (unsigned i = 0; i < failures->count; i++)
        json_array_append_new(stuck, json_pack("{s:s, s:s}", "gfid",
                                               gfid_format(&failures->list[i].gfid, gfid), "reason",
                                               heal_reason(failures->list[i].error)));
    return stuck;
}

/* Raises *left_s to the time that the slowest transfer needs. */
static json_t *transfers_report_locked(const struct healer *healer, unsigned brick,
                                       json_int_t *left_s)
{
    json_t *active = json_array();
    const struct heal_transfer *transfer;
    char gfid[UUID_TEXT_SIZE];

    LIST_FOREACH(transfer, &healer->transfers, link)
    {
        if (transfer->heal->origin != brick)
            continue;
        uint64_t done = transfer->done;
        json_int_t own_s = seconds_left(transfer->start_ns, done, transfer->size - done);
        *left_s = MAX(*left_s, own_s);
        json_array_append_new(active, json_pack("{s:s, s:I, s:I, s:I}", "gfid",
                                                gfid_format(&transfer->heal->inode->gfid, gfid),
                                                "size", (json_int_t)transfer->size, "done",
                                                (json_int_t)done, "seconds-left", own_s));
    }
    return active;
}

/* The rest of the large files, and for each other entry what one has needed so far. -1: unknown. */
static json_int_t bytes_left_locked(const struct healer *healer, unsigned brick, int64_t pending)
{
    const struct heal_progress *progress = &healer->progress[brick];
    uint64_t copied = progress->bytes - progress->streak_start_bytes, left = 0;
    const struct heal_transfer *transfer;

    LIST_FOREACH(transfer, &healer->transfers, link)
    {
        if (transfer->heal->origin != brick)
            continue;
        left += transfer->size - transfer->done;
        copied -= MIN(copied, transfer->done);
        pending--;
    }
    if (pending <= 0)
        return (json_int_t)left;
    if (progress->streak_healed == 0)
        return left ? (json_int_t)left : -1;
    left += copied / progress->streak_healed * (uint64_t)pending;
    return (json_int_t)left;
}

static uint64_t used_bytes(const struct heal *root, unsigned brick)
{
    const struct fsstat *space = &heal_reply(root, brick)->statfs.statfs;

    return (space->blocks - MIN(space->bfree, space->blocks)) * space->frsize;
}

/* The indexes of a filling show only the directories that have been reached, so this compares the
 * disks instead. 0: unknown. */
static uint64_t fill_bytes_left(struct heal *root, unsigned brick)
{
    const brick_set holders = root->up & root->cluster->data_bricks;
    const brick_set filled = holders & ~root->cluster->unfilled;
    uint64_t least = UINT64_MAX;

    if (!(holders & ~filled & BRICK_BIT(brick)) || !filled ||
        heal_send(root, filled | BRICK_BIT(brick), FOP_STATFS, statfs, .inode = root->inode) < 0)
        return 0;
    for_each_brick(i, filled)
        least = MIN(least, used_bytes(root, i));
    return least - MIN(least, used_bytes(root, brick));
}

void heal_progress_note_filling(struct heal *root)
{
    for_each_brick(i, root->up) {
        struct heal_progress *progress = &root->healer->progress[i];
        const bool is_unfilled = root->cluster->unfilled & BRICK_BIT(i);
        if (is_unfilled && progress->fill_start_ns) /* only this fiber changes it */
            continue;
        const uint64_t bytes = fill_bytes_left(root, i);
        HOLD(&root->healer->mutex);
        progress->fill_start_ns = is_unfilled ? env_now_ns() : 0;
        progress->fill_start_bytes = bytes;
    }
}

static void left_add(struct heal *root, unsigned brick, int64_t pending, json_t *report)
{
    const struct heal_progress *progress = &root->healer->progress[brick];
    const uint64_t to_fill = fill_bytes_left(root, brick);

    json_object_set_new(report, "is-yielding",
                        json_boolean(pacer_is_yielding(&root->healer->pacer)));
    HOLD(&root->healer->mutex);
    const json_int_t left = bytes_left_locked(root->healer, brick, pending);
    const bool is_filling = to_fill > 0 && (json_int_t)to_fill > left;
    const uint64_t filled = progress->fill_start_bytes - MIN(progress->fill_start_bytes, to_fill);
    json_object_set_new(report, "bytes-left",
                        json_integer(is_filling ? (json_int_t)to_fill : left));
    if (is_filling)
        json_object_set_new(report, "seconds-left",
                            json_integer(seconds_left(progress->fill_start_ns, filled, to_fill)));
}

static json_t *figures_report(struct healer *healer, unsigned brick, int64_t pending)
{
    const struct heal_progress *progress = &healer->progress[brick];
    HOLD(&healer->mutex);
    json_int_t left_s = pending == 0 ? 0
                                     : seconds_left(progress->streak_start_ns,
                                                    progress->streak_healed, (uint64_t)pending);
    json_t *active = transfers_report_locked(healer, brick, &left_s);

    return json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:o, s:o}", "pending",
                     (json_int_t)pending, "healed", (json_int_t)progress->healed, "bytes",
                     (json_int_t)progress->bytes, "split-brain", (json_int_t)progress->latest.split,
                     "failed", (json_int_t)progress->latest.failed, "seconds-left", left_s,
                     "active", active, "stuck", failures_report_locked(progress), "crawls",
                     crawls_report_locked(progress));
}

json_t *heal_progress_report(struct heal *root, unsigned brick, bool with_paths)
{
    static const char key[] = "glusterfs.xattrop_index_count";
    int64_t pending;

    if (heal_send(root, BRICK_BIT(brick), FOP_GETXATTR, getxattr, .inode = root->inode,
                  .name = key) < 0 ||
        dict_get_int(heal_reply(root, brick)->getxattr.dict, key, &pending) < 0)
        return NULL;
    json_t *report = figures_report(root->healer, brick, pending);
    json_object_set_new(report, "scopes",
                        heal_scopes_report(&root->healer->progress[brick].scopes));
    if (with_paths) {
        left_add(root, brick, pending, report);
        paths_add(root, brick, json_object_get(report, "active"), true);
        paths_add(root, brick, json_object_get(report, "stuck"), true);
    }
    return report;
}

/* The failure that the latest crawl was left with, if it healed nothing. A brick that is down and a
 * split-brain have findings of their own. A missing file may only follow from another failure, and
 * until a crawl has tried to create it by its path, it only waits for its directory. */
static int stall_error_locked(const struct heal_progress *progress)
{
    int error = 0;

    if (progress->latest.healed || progress->running.healed)
        return 0;
    for (unsigned i = 0; i < progress->failed.count; i++) {
        const int own = progress->failed.list[i].error;
        if (own != -ENOTCONN && own != -EIO && (error == 0 || error_is_absent(error)))
            error = own;
    }
    if (error_is_absent(error) && (progress->latest.split || !progress->latest.heals_ancestry))
        return 0;
    return error;
}

static json_t *stall_report(struct healer *healer, unsigned brick)
{
    enum {
        NAMED_MAX = 3
    };
    const struct heal_progress *progress = &healer->progress[brick];
    char gfid[UUID_TEXT_SIZE];
    HOLD(&healer->mutex);
    const int error = stall_error_locked(progress);

    if (error == 0)
        return NULL;
    json_t *files = json_array();
    for (unsigned i = 0; i < progress->failed.count && json_array_size(files) < NAMED_MAX; i++)
        if (progress->failed.list[i].error == error)
            json_array_append_new(files,
                                  json_pack("{s:s}", "gfid",
                                            gfid_format(&progress->failed.list[i].gfid, gfid)));
    return json_pack("{s:i, s:s, s:o}", "errno", -error, "reason", heal_reason(error), "files",
                     files);
}

int heal_serve_stalled(struct heal *root, const json_t *request, json_t *answer)
{
    (void)request;
    for_each_brick(i, root->up) {
        json_t *report = stall_report(root->healer, i);
        paths_add(root, i, json_object_get(report, "files"), false);
        if (report && json_object_set_new(answer, root->xl->children[i]->name, report) < 0)
            return -ENOMEM;
    }
    return 0;
}

static json_t *rates_report(struct healer *healer, unsigned brick)
{
    const struct heal_progress *progress = &healer->progress[brick];
    HOLD(&healer->mutex);
    const uint64_t streak_ns = MAX(env_now_ns() - progress->streak_start_ns, 1);
    json_auto_t *stuck = failures_report_locked(progress);
    json_int_t left_s = -1;

    json_decref(transfers_report_locked(healer, brick, &left_s));
    return json_pack("{s:i, s:i, s:f, s:I, s:b, s:I, s:[O*]}", "healing", (int)progress->healing,
                     "stalled", -stall_error_locked(progress), "rate",
                     (double)progress->streak_healed * NS_PER_S / (double)streak_ns, "split-brain",
                     (json_int_t)progress->latest.split, "lacks-source",
                     progress->latest.lacks_source || progress->running.lacks_source,
                     "seconds-left", left_s, "stuck", json_array_get(stuck, 0));
}

int healer_report_rates(struct healer *healer, json_t *answer)
{
    const struct cluster *cluster = healer->cluster;
    const brick_set bricks = cluster_standings_are_current(cluster) ? cluster_connected(cluster)
                                                                    : 0;

    if (!json_object_get(answer, "bricks"))
        json_object_set_new(answer, "bricks", json_object());
    for_each_brick(i, bricks)
        if (json_object_set_new(json_object_get(answer, "bricks"), healer->xl->children[i]->name,
                                rates_report(healer, i)) < 0)
            return -ENOMEM;
    return 0;
}
