/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The background fiber of features/index. It does what a long index would make too slow for the
 * brick's start: it finds the remaining base files, and reads whom the pending entries blame. */
#include <errno.h>
#include <stdlib.h>

#include "brick/dir_reader.h"
#include "core/env.h"
#include "graph/gate.h"
#include "xlators/features/index/index.h"

#define SEARCH_DELAY_NS (2 * NS_PER_S) /* clients reconnect and reopen their files first */
#define OVERFLOW_POLL_NS (30 * NS_PER_S)

enum {
    BATCH_ENTRIES = 64
};

void keeper_wake(struct keeper *keeper)
{
    HOLD(&keeper->mutex);

    keeper->is_woken = true;
    fcond_wake_all(&keeper->changed);
}

/* until_ns 0: until it is woken. */
static void keeper_pause(struct keeper *keeper, uint64_t until_ns)
{
    HOLD(&keeper->mutex);

    while (!keeper->is_stopping && !until_ns && !keeper->is_woken)
        fcond_wait(&keeper->changed, &keeper->mutex, "work for the index");
    while (!keeper->is_stopping && until_ns &&
           fcond_wait_until(&keeper->changed, &keeper->mutex, "the next look", until_ns) == 0)
        continue;
    keeper->is_woken = false;
}

/* --- base files ------------------------------------------------------------------------------- */

struct kind_job {
    struct kind *kind;
    int64_t result;
};

static void search_work(void *arg)
{
    struct kind_job *job = arg;

    job->result = kind_search(job->kind);
}

static void count_work(void *arg)
{
    struct kind_job *job = arg;

    job->result = kind_count(job->kind);
}

static void bases_find(struct xlator *xl, struct kind *kind)
{
    struct index *index = xl->state;
    struct kind_job job = { .kind = kind };

    if (kind->is_searching)
        keeper_pause(&index->keeper, env_now_ns() + SEARCH_DELAY_NS);
    while (kind->is_searching && !index->keeper.is_stopping)
        hop(pool_default(), search_work, &job);
    if (job.result < 0)
        log_warn(xl, (int)job.result, "cannot list the index %s: its count may be too low",
                 kind->folder);
}

/* --- blame ------------------------------------------------------------------------------------ */

struct batch_of_entries {
    struct dir_reader reader;
    unsigned count;
    gfid_t gfids[BATCH_ENTRIES];
};

static void batch_read(void *arg)
{
    struct batch_of_entries *batch = arg;
    const struct dirent64 *entry;

    batch->count = 0;
    while (batch->count < BATCH_ENTRIES && (entry = dir_reader_next(&batch->reader)))
        batch->count += gfid_parse(entry->d_name, &batch->gfids[batch->count]) == 0;
}

static int entry_read(struct xlator *xl, const gfid_t *gfid, struct dict *request)
{
    AUTO(inode) inode = inode_get(xl->graph->inodes, gfid);
    struct index_inode *cached = inode ? index_inode_get(xl, inode) : NULL;
    struct stat_reply out = { 0 };

    if (!cached)
        return -ENOMEM;
    FLOCK(&cached->order);
    const int ret = fop_stat(first_child(xl), &(struct call){ .pid = PID_SELF_HEAL },
                             &(struct stat_args){ .inode = inode, .xdata = request }, &out);
    if (ret >= 0)
        blames_raise(xl->state, gfid, out.xdata);
    else if (ret != -ENOENT && ret != -ESTALE)
        blames_suspect(xl->state, gfid);
    stat_reply_fini(&out);
    return 0;
}

/* What is linked behind the listing gets into the record by its own XATTROP. The disk is left to
 * others half of the time. */
static int blames_read(struct xlator *xl)
{
    struct index *index = xl->state;
    AUTO_FD dir = env_openat(index->kinds[KIND_PENDING].dir, ".",
                             O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    struct batch_of_entries batch = { .reader.fd = dir };
    AUTO(dict) request = dict_new();
    int ret = request ? dict_set_uint(request, "list-xattr", 1) : -ENOMEM;

    blames_reset(&index->blames);
    while (ret == 0) {
        const uint64_t start_ns = env_now_ns();
        hop(pool_default(), batch_read, &batch);
        for (unsigned i = 0; i < batch.count && ret == 0; i++) {
            graph_enter(xl->graph);
            ret = index->keeper.is_stopping ? -ECANCELED : entry_read(xl, &batch.gfids[i], request);
            graph_leave(xl->graph);
        }
        if (batch.count < BATCH_ENTRIES)
            break;
        keeper_pause(&index->keeper, 2 * env_now_ns() - start_ns);
    }
    ret = ret ?: batch.reader.error;
    blames_end_reading(&index->blames, ret == 0);
    return ret;
}

static bool has_shrunk(struct index *index)
{
    struct kind_job job = { .kind = &index->kinds[KIND_PENDING] };

    hop(pool_default(), count_work, &job);
    return job.result >= 0 && job.result <= BLAMES_ENTRIES_MAX / 2;
}

/* --- life ------------------------------------------------------------------------------------- */

static void keeper_run(void *arg)
{
    struct xlator *xl = arg;
    struct index *index = xl->state;
    struct keeper *keeper = &index->keeper;
    bool is_due = index->kinds[KIND_PENDING].found > 0;

    for (unsigned i = 0; i < KINDS; i++)
        bases_find(xl, &index->kinds[i]);
    while (!keeper->is_stopping) {
        is_due = is_due && blames_read(xl) < 0;
        const bool polls = is_due || blames_have_overflowed(&index->blames);
        keeper_pause(keeper, polls ? env_now_ns() + OVERFLOW_POLL_NS : 0);
        is_due = is_due || (blames_have_overflowed(&index->blames) && has_shrunk(index));
    }
    HOLD(&keeper->mutex);
    keeper->is_running = false;
    fcond_wake_all(&keeper->changed);
}

int keeper_start(struct xlator *xl)
{
    struct index *index = xl->state;

    if (index->kinds[KIND_PENDING].found == 0)
        blames_end_reading(&index->blames, true);
    HOLD(&index->keeper.mutex);
    const int ret = fiber_start("index keeper", keeper_run, xl);
    index->keeper.is_running = ret == 0;
    return ret;
}

void keeper_stop(struct xlator *xl)
{
    struct keeper *keeper = &((struct index *)xl->state)->keeper;
    HOLD(&keeper->mutex);

    keeper->is_stopping = true;
    fcond_wake_all(&keeper->changed);
    while (keeper->is_running)
        fcond_wait(&keeper->changed, &keeper->mutex, "the index keeper");
}
