/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Closes the files that have been idle for a while: syncs their data and tables, and then records
 * their sizes. From then on, no crash can explain a mismatch. */
#include <errno.h>

#include "xlators/features/bitrot/bitrot.h"

enum {
    QUEUE_MAX = 200000,
    QUEUE_LONG = QUEUE_MAX / 4, /* files are then closed before their time */
    BATCH_FILES = 4096,
    SINGLE_SYNCS_MAX = 4, /* more files share a sync of the file system */
    IDLE_GATHER_S = 5,
    BUSY_PAUSE_S = 5,            /* or each short burst would pay for a sync */
    PASSED_BYTES_MAX = 64 << 20, /* larger files are left to a scan */
};

void closer_note(struct bitrot *bitrot, const gfid_t *gfid, bool is_idle)
{
    const uint64_t now_ns = env_now_ns();
    struct map *queue = is_idle ? &bitrot->idle : &bitrot->queue;
    HOLD(&bitrot->mutex);

    if (is_idle && map_get(&bitrot->queue, gfid, sizeof(*gfid)))
        return;
    struct queued *queued = queue->count < QUEUE_MAX ? map_put(queue, gfid, sizeof(*gfid))
                                                     : map_get(queue, gfid, sizeof(*gfid));
    if (queued)
        *queued = (struct queued){ queued->queued_ns ?: now_ns, is_idle ? 0 : now_ns };
    if (queued ? queue->count == 1 || queue->count == QUEUE_LONG : !bitrot->needs_scan)
        fcond_wake_all(&bitrot->changed);
    bitrot->needs_scan |= !queued;
}

void closer_note_busy(struct bitrot *bitrot, const gfid_t *gfid)
{
    HOLD(&bitrot->mutex);

    if (map_put(&bitrot->busy, gfid, sizeof(*gfid))) /* or the next change asks again */
        fcond_wake_all(&bitrot->changed);
}

struct closing {
    gfid_t gfid;
    struct inode *inode; /* NULL: it is not to be closed */
    uint64_t changes;    /* before the sync */
};

/* Returns how many idle files it has taken. The others go to the end. */
static size_t due_take_locked(struct bitrot *bitrot, struct map *queue, uint64_t wait_ns,
                              struct closing *batch)
{
    const uint64_t now_ns = env_now_ns();
    const bool is_urgent = queue->count >= QUEUE_LONG;
    size_t count = 0;

    for (size_t left = queue->count; left > 0 && count < BATCH_FILES; left--) {
        struct queued *queued = map_next(queue, NULL);
        const uint64_t written_ns = queued->written_ns;
        if (!is_urgent && written_ns && now_ns < queued->queued_ns + wait_ns / 2)
            break;
        batch[count] = (struct closing){ 0 };
        memcpy(&batch[count].gfid, map_key(queue, queued), sizeof(gfid_t));
        map_remove(queue, queued);
        if (is_urgent || !written_ns || now_ns >= written_ns + wait_ns / 2) {
            count += written_ns || !map_get(&bitrot->queue, &batch[count].gfid, sizeof(gfid_t));
            continue;
        }
        queued = map_put(queue, &batch[count].gfid, sizeof(gfid_t));
        if (queued)
            *queued = (struct queued){ now_ns, written_ns };
        bitrot->needs_scan |= !queued;
    }
    return count;
}

static uint64_t due_time_locked(const struct map *queue, uint64_t wait_ns)
{
    const struct queued *oldest = map_next(queue, NULL);

    return !oldest ? UINT64_MAX : queue->count >= QUEUE_LONG ? 0 : oldest->queued_ns + wait_ns;
}

/* 0: the brick stops, or a busy file waits. */
static size_t batch_take(struct bitrot *bitrot, struct closing *batch)
{
    size_t count = 0;
    HOLD(&bitrot->mutex);

    bitrot->is_closing = false;
    while (count == 0 && !bitrot->is_stopping && bitrot->busy.count == 0) {
        const uint64_t wait_ns = (uint64_t)bitrot->signing_s * NS_PER_S;
        const uint64_t idle_ns = due_time_locked(&bitrot->idle,
                                                 MIN(wait_ns, IDLE_GATHER_S * NS_PER_S));
        const uint64_t due_ns = MIN(due_time_locked(&bitrot->queue, wait_ns), idle_ns);
        if (due_ns == UINT64_MAX)
            fcond_wait(&bitrot->changed, &bitrot->mutex, "a file to close");
        else if (env_now_ns() < due_ns) /* either way, look again */
            (void)fcond_wait_until(&bitrot->changed, &bitrot->mutex, "signing time", due_ns);
        else
            count = due_take_locked(bitrot, due_ns == idle_ns ? &bitrot->idle : &bitrot->queue,
                                    wait_ns, batch);
    }
    bitrot->is_closing = count > 0;
    return count;
}

struct pruning {
    const struct sums_home *home;
    const gfid_t *gfid;
};

static void prune_hop(void *arg)
{
    const struct pruning *pruning = arg;

    table_prune_one(pruning->home, pruning->gfid);
}

static bool needs_pass(const struct file *file)
{
    return file->state->is_doubted || file_needs_sums(file);
}

/* The closer does not yield to applications, so it leaves much data to a sweep that does. */
static bool is_passed_here(const struct file *file)
{
    const uint64_t size = file->state->size;

    if (size > PAYLOAD_BYTES_MAX && !file->state->is_doubted && sweep_is_running(file->bitrot))
        return false;
    return size <= PASSED_BYTES_MAX;
}

/* Decides whether the file is to be closed, after it has got what it lacks. */
static void closing_begin(struct bitrot *bitrot, struct closing *closing)
{
    AUTO(inode) inode = inode_get(bitrot->xl->graph->inodes, &closing->gfid);
    FILE_USE file = { .bitrot = bitrot, .inode = inode };
    int ret = inode ? file_enter(&file, WHOLE_FILE) : -ENOMEM;

    if (ret == 0 && (!file.state->anchor.is_inline || file.state->is_doubted))
        ret = file_work(&file, NULL, NULL); /* it may be gone, and have left a table */
    if (ret == 0 && needs_pass(&file) && is_passed_here(&file)) {
        file_leave(&file);
        ret = file_pass(bitrot, &closing->gfid, 0) ?: file_enter(&file, WHOLE_FILE);
    } else if (ret == 0 && file.state->is_doubted) {
        scan_request(bitrot);
    }
    if (ret == -ENOENT && file.is_locked) { /* its inode may stay, and must not keep their space */
        tables_close(bitrot, file.state);
        file.state->is_loaded = false;
    }
    if (ret == -ENOENT)
        hop(pool_default(), prune_hop, &(struct pruning){ &bitrot->home, &closing->gfid });
    if (ret < 0 || !file.state->has_anchor || file.state->anchor.has_size || file.state->is_doubted)
        return;
    closing->changes = file.state->changes;
    closing->inode = inode_ref(inode);
}

static int table_sync(struct file *file, void *unused)
{
    const struct watched *state = file->state;
    const int ret = (state->table < 0 ? 0 : env_fsync(state->table, false))
                        ?: (state->old.fd < 0 ? 0 : env_fsync(state->old.fd, true));

    (void)unused;
    if (ret < 0)
        file_doubt(file);
    return ret;
}

/* storage/posix keeps a failure for the application's next sync. */
static int file_sync(struct bitrot *bitrot, struct inode *inode)
{
    FILE_USE file = { .bitrot = bitrot, .inode = inode };
    AUTO(fd) fd = fd_anonymous(inode);
    AUTO(dict) xdata = dict_new();
    struct fsync_reply out = { 0 };

    if (!fd || !xdata || dict_set_int(xdata, DURABLE_KEY, 1) < 0)
        return -ENOMEM;
    const int ret = bitrot_fsync(bitrot->xl, &(struct call){ 0 },
                                 &(struct fsync_args){ .fd = fd, .xdata = xdata }, &out);
    fsync_reply_fini(&out);
    return MIN(ret, 0) ?: file_enter(&file, NO_BLOCK) ?: file_run(&file, table_sync, NULL);
}

static int all_sync(struct bitrot *bitrot)
{
    struct ipc_reply out = { 0 };
    const int ret = fop_ipc(first_child(bitrot->xl), &(struct call){ 0 },
                            &(struct ipc_args){ .op = SYNC_ALL }, &out);

    ipc_reply_fini(&out);
    return MIN(ret, 0);
}

/* A change since the sync has put the file into the queue again, or does so now. */
static int file_close(struct file *file, void *arg)
{
    const struct closing *closing = arg;
    struct watched *state = file->state;
    struct sums_anchor closed = state->anchor;

    if (state->changes != closing->changes)
        closer_note(file->bitrot, &closing->gfid, false);
    if (state->changes != closing->changes || state->is_doubted || !state->has_anchor)
        return 0;
    closed.run = SUMS_RUN_CLOSED;
    closed.has_size = true;
    closed.size = state->size;
    state->noted_ns = state->unsynced_ns = 0;
    return anchor_store(file, closed);
}

static void batch_close(struct bitrot *bitrot, struct closing *batch, size_t count)
{
    char text[UUID_TEXT_SIZE];
    size_t open = 0;

    for (size_t i = 0; i < count && !bitrot->is_stopping; i++) {
        closing_begin(bitrot, &batch[i]);
        open += batch[i].inode != NULL;
    }
    const bool is_synced = open > SINGLE_SYNCS_MAX && !bitrot->is_stopping && all_sync(bitrot) == 0;
    for (size_t i = 0; i < count; i++) {
        AUTO(inode) inode = batch[i].inode;
        if (bitrot->is_stopping)
            closer_note(bitrot, &batch[i].gfid, true);
        if (!inode || bitrot->is_stopping)
            continue;
        const int ret = (is_synced ? 0 : file_sync(bitrot, inode))
                            ?: inode_work(bitrot, inode, file_close, &batch[i]);
        if (ret < 0 && ret != -ENOENT && ret != -ESTALE)
            log_warn(bitrot->xl, ret, "cannot sync the checksums of gfid %s: a scrub tries again",
                     gfid_format(&batch[i].gfid, text));
    }
}

static bool busy_take(struct bitrot *bitrot, gfid_t *ret_gfid)
{
    HOLD(&bitrot->mutex);
    struct queued *oldest = map_next(&bitrot->busy, NULL);

    if (!oldest)
        return false;
    memcpy(ret_gfid, map_key(&bitrot->busy, oldest), sizeof(*ret_gfid));
    map_remove(&bitrot->busy, oldest);
    return true;
}

/* Afterwards a crash leaves only the file's region map in doubt. That needs no sync at first if the
 * map is older than all unsynced checksums. */
static void busy_sync(struct bitrot *bitrot, const gfid_t *gfid)
{
    AUTO(inode) inode = inode_get(bitrot->xl->graph->inodes, gfid);
    FILE_USE file = { .bitrot = bitrot, .inode = inode };
    const uint64_t began_ns = env_now_ns(), run = bitrot->home.run;

    if (!inode || !census_regions_need_sync(bitrot->census, inode, run) ||
        file_enter(&file, NO_BLOCK) < 0 || !may_bound_doubt(file.state))
        return;
    const uint64_t doubts = file.state->doubts, unsynced_ns = file.state->unsynced_ns;
    file_leave(&file);
    census_regions_note_sync(bitrot->census, inode, run, unsynced_ns ?: began_ns);
    if (!census_regions_need_sync(bitrot->census, inode, run))
        return;
    file.state->busy_ns = began_ns + BUSY_PAUSE_S * NS_PER_S;
    if (file_sync(bitrot, inode) < 0 || file.state->doubts != doubts)
        return;
    file.state->unsynced_ns = began_ns;
    census_regions_note_sync(bitrot->census, inode, run, began_ns);
}

void closer_run(void *arg)
{
    struct bitrot *bitrot = arg;
    AUTO_FREE struct closing *batch = calloc(BATCH_FILES, sizeof(*batch));

    if (!batch)
        log_error(bitrot->xl, -ENOMEM, "cannot sync checksums: a crash leaves them in doubt");
    while (batch && !bitrot->is_stopping) {
        gfid_t busy;
        batch_close(bitrot, batch, batch_take(bitrot, batch));
        if (!bitrot->is_stopping && busy_take(bitrot, &busy))
            busy_sync(bitrot, &busy);
    }
}
