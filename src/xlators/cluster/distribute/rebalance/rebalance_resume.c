/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Saves a round's cursor between two directories, and resumes from it. An older cursor, or none,
 * only repeats work. */
#include <fcntl.h>
#include <stdlib.h>

#include "brick/own_files.h"
#include "core/small_file.h"
#include "fop/topology_wire.h"
#include "xlators/cluster/distribute/rebalance/rebalance.h"

enum {
    SAVE_MS = 100
};

static uint64_t *counter_at(struct rebalance *rebalance, size_t index)
{
    uint64_t *const counters[CURSOR_COUNTERS] = {
        &rebalance->scanned,        &rebalance->misplaced,     &rebalance->moved,
        &rebalance->retries,        &rebalance->work_total,    &rebalance->work_done,
        &rebalance->state.failures, &rebalance->state.skipped,
    };

    return counters[index];
}

static uint64_t epoch_of(const struct dht *dht)
{
    const struct xlator *xl = dht->xl;

    while (xl->child_count > 0)
        xl = xl->children[0];
    HOLD(&xl->graph->shown);
    return strtoull(option_set_get(&xl->options, TOPOLOGY_OPTION) ?: "0", NULL, 10);
}

/* --- the file --------------------------------------------------------------------------------- */

struct cursor_file {
    const char *path;
    uint8_t *data;
    size_t bytes;
    int ret;
};

static void read_hop(void *arg)
{
    struct cursor_file *file = arg;
    AUTO_FD fd = env_openat(AT_FDCWD, file->path, O_RDONLY | O_CLOEXEC, 0);

    file->ret = fd < 0 ? fd : file_read_all(fd, &file->data, &file->bytes);
}

static void write_hop(void *arg)
{
    struct cursor_file *file = arg;

    file->ret = small_file_replace(
        &(struct small_file){ AT_FDCWD, file->path, file->data, .bytes = file->bytes });
}

void rebalance_cursor_drop(struct rebalance *rebalance)
{
    rebalance->may_resume = false;
    (void)env_unlinkat(AT_FDCWD, rebalance->cursor_file, 0); /* else a restart repeats work */
}

/* --- saving ----------------------------------------------------------------------------------- */

/* A power cut must not undo layouts or removals that the cursor has passed. */
static int bricks_commit(struct dht *dht)
{
    AUTO(inode) root = inode_get(dht->xl->graph->inodes, &gfid_root);
    AUTO(dict) xdata = dict_new();
    const struct setattr_args args = { .inode = root, .xdata = xdata };
    const struct call admin = dht_admin();

    int ret = root && xdata ? dict_set_int(xdata, SYNC_KEY, 1) : -ENOMEM;
    for (uint32_t i = 0; ret == 0 && i < dht->count; i++)
        ret = subvol_bricks_run(dht->subvol[i], &admin, FOP_SETATTR, &args);
    return ret;
}

/* It does not wait, so no job ends in between. */
static int cursor_encode(struct rebalance *rebalance, struct writer *w)
{
    const size_t count = rebalance->pending.count;
    const int ret = rebalance_jobs_push(rebalance, &rebalance->pending);
    struct rebalance_cursor cursor = { .task = rebalance->state.task,
                                       .epoch = epoch_of(rebalance->dht),
                                       .pass = rebalance->pass,
                                       .pending = rebalance->pending };

    for (size_t i = 0; i < CURSOR_COUNTERS; i++)
        cursor.counters[i] = *counter_at(rebalance, i);
    rebalance_cursor_encode(&cursor, w);
    rebalance->pending.count = count;
    return writer_ok(w) ? ret : -ENOMEM;
}

static void cursor_store(struct job *job)
{
    struct rebalance *rebalance = container_of(job, struct rebalance, job);
    __attribute__((cleanup(writer_fini))) struct writer w = { 0 };

    if (cursor_encode(rebalance, &w) < 0 || bricks_commit(rebalance->dht) != 0)
        return;
    struct cursor_file file = { rebalance->cursor_file, w.data, w.used, 0 };
    hop(pool_default(), write_hop, &file);
    rebalance->may_resume |= file.ret == 0;
}

const struct job_type *rebalance_job_type(enum rebalance_kind kind)
{
    static const struct job_type rebalance = { "rebalance", .save = cursor_store,
                                               .save_ms = SAVE_MS };
    static const struct job_type layout = { "fix-layout", .save = cursor_store,
                                            .save_ms = SAVE_MS };
    static const struct job_type removal = { "remove-brick", .save = cursor_store,
                                             .save_ms = SAVE_MS };

    return kind == REBALANCE_REMOVE ? &removal : kind == REBALANCE_LAYOUT ? &layout : &rebalance;
}

/* A round that finds nothing proves that a subvolume is empty, so it is never pieced together. */
void rebalance_cursor_save(struct rebalance *rebalance)
{
    if (!rebalance->is_interrupted &&
        (rebalance->kind != REBALANCE_REMOVE || rebalance->misplaced > 0))
        job_step(&rebalance->job);
}

/* --- resuming --------------------------------------------------------------------------------- */

static bool cursor_load(const struct rebalance *rebalance, struct rebalance_cursor *ret_cursor)
{
    struct cursor_file file = { .path = rebalance->cursor_file };

    hop(pool_default(), read_hop, &file);
    AUTO_FREE uint8_t *data = file.data;
    if (file.ret < 0)
        return false;
    struct reader r = reader_of(data, file.bytes);
    if (rebalance_cursor_decode(&r, ret_cursor) < 0)
        return false;
    if (gfid_equal(&ret_cursor->task, &rebalance->state.task) &&
        ret_cursor->epoch == epoch_of(rebalance->dht))
        return true;
    pending_dirs_fini(&ret_cursor->pending);
    return false;
}

void rebalance_round_begin(struct rebalance *rebalance)
{
    struct rebalance_cursor cursor;

    rebalance->is_resumed = rebalance->may_resume && cursor_load(rebalance, &cursor);
    if (!rebalance->is_resumed)
        cursor = (struct rebalance_cursor){ .pass = PASS_LINK };
    pending_dirs_fini(&rebalance->pending);
    rebalance->pending = cursor.pending;
    rebalance->pass = cursor.pass;
    for (size_t i = 0; i < CURSOR_COUNTERS; i++)
        *counter_at(rebalance, i) = cursor.counters[i];
}
