/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Only the sinks are locked, and the sources' marks are not changed. If the sources are clean and
 * have the same versions before and after they are read, the data is that of those versions. A
 * client that changes the file without the sinks leaves them behind, like any absent bricks. */
#include "xlators/cluster/disperse/heal_small_fragments.h"

#include <stdlib.h>

#include "cluster/heal/heal_small.h"
#include "fop/cluster_keys.h"
#include "xlators/cluster/disperse/heal_data.h"
#include "xlators/cluster/disperse/heal_witnesses.h"

enum {
    FRAGMENT_BYTES_MAX = 64 * 1024,
};

struct fragment_fill {
    const struct small_fragments *batch;
    struct heal *heal;
    struct heal_lock lock;
    struct brick_marks marks; /* of every source */
    int (*step)(struct fragment_fill *fill);
    int ret; /* not 0: it is left to the ordinary heal */
};

static brick_set sources_of(const struct small_fragments *batch)
{
    return batch->dir->settings.all & ~batch->sinks;
}

static bool all_have_marks(const struct heal *heal, brick_set bricks,
                           const struct brick_marks *marks)
{
    struct survey survey;

    survey_read(heal->lookups, bricks, &survey);
    for_each_brick(i, bricks)
        if (memcmp(&survey.of[i], marks, sizeof(*marks)) != 0)
            return false;
    return true;
}

/* --- under the directory's lock --------------------------------------------------------------- */

void small_fragments_begin(struct heal *dir, brick_set sinks, struct map *equal,
                           struct small_fragments *ret_batch)
{
    const struct disperse *disperse = disperse_of(dir->cluster);
    const brick_set all = dir->settings.all;

    *ret_batch = (struct small_fragments){ .dir = dir, .equal = equal };
    if (!sinks || (dir->up & dir->mortar) != all || disperse->restored ||
        !is_decodable(disperse, all & ~sinks) ||
        heal_send(dir, sinks, FOP_GETXATTR, getxattr, .inode = dir->healer->root,
                  .name = INDEXES_NEW_KEY) < 0)
        return;
    ret_batch->files = calloc(SMALL_FRAGMENTS_MAX, sizeof(*ret_batch->files));
    ret_batch->sinks = ret_batch->files ? sinks : 0;
}

static bool is_candidate(const struct small_fragments *batch, const struct heal *entry,
                         struct brick_marks *ret_marks)
{
    const struct disperse *disperse = disperse_of(entry->cluster);
    const brick_set sources = sources_of(batch);
    const struct iatt *stat = heal_stat(entry, bricks_first(sources));
    struct survey survey;

    if (entry->present != sources || heal_holders(entry, &stat->gfid) != sources ||
        !heal_is_plain_and_small(stat, FRAGMENT_BYTES_MAX) || stat->nlink != 1)
        return false;
    survey_read(entry->lookups, sources, &survey);
    *ret_marks = survey.of[bricks_first(sources)];
    return !survey_dirty(&survey, 1) && survey_current(disperse, &survey) == sources &&
           ret_marks->length == fragment_length(ret_marks->size, disperse->data_count) &&
           all_have_marks(entry, sources, ret_marks);
}

static bool is_absent_from(struct heal *heal, brick_set bricks)
{
    (void)heal_send(heal, bricks, FOP_LOOKUP, lookup, .inode = heal->inode, .name = "");
    return bricks_within(bricks, legs_absent(heal->fan));
}

static struct brick_marks marks_of_blank(const struct heal *heal)
{
    return (struct brick_marks){ .version = { VERSION_HEALING },
                                 .dirty = { DIRTY_PENDING, DIRTY_PENDING },
                                 .config = disperse_of(heal->cluster)->config };
}

static int blank_create(struct fragment_fill *fill, const struct heal *entry, const char *name)
{
    const struct brick_marks blank = marks_of_blank(fill->heal);
    AUTO(dict) xdata = NULL;

    if (words_put(&xdata, FRAGMENT_DIRTY_XATTR, blank.dirty, sizeof(blank.dirty)) < 0 ||
        marks_of_new(disperse_of(entry->cluster), S_IFREG, true, xdata) < 0 ||
        dict_set_int(xdata, INDEXES_NEW_KEY, 1) < 0)
        return -ENOMEM;
    const int ret = heal_make(fill->heal, entry, name, bricks_first(sources_of(fill->batch)),
                              fill->batch->sinks, xdata);
    fill->heal->call.times = 0;
    return ret;
}

/* The lock is taken at once, so that the sinks' own daemons leave the new index entry alone. */
int small_fragments_create(struct small_fragments *batch, const struct heal *entry,
                           const char *name)
{
    AUTO(heal) heal = NULL;
    struct brick_marks marks;

    if (!batch || !batch->sinks || !is_candidate(batch, entry, &marks))
        return 0;
    int ret = heal_fork(batch->dir, &heal_stat(entry, bricks_first(entry->present))->gfid, &heal);
    if (ret < 0 || !is_absent_from(heal, batch->sinks) || batch->count == SMALL_FRAGMENTS_MAX)
        return ret;
    struct fragment_fill *fill = &batch->files[batch->count++];
    *fill = (struct fragment_fill){ .batch = batch, .lock.heal = heal, .marks = marks };
    fill->heal = TAKE(heal);
    ret = blank_create(fill, entry, name);
    if (ret == 0)
        names_note_equal(batch->equal, name, &fill->heal->inode->gfid, entry->settings.all);
    fill->ret = ret ?: heal_try_lock(&fill->lock, batch->sinks);
    return ret ?: 1;
}

/* --- the steps of one file -------------------------------------------------------------------- */

/* Without UNDO_KEY, a brick refuses a fragment that has a log. Any xdata keeps caches and
 * descriptor leases away. */
static int data_read(const struct fragment_fill *fill, uint8_t *data)
{
    struct heal *heal = fill->heal;
    const struct disperse *disperse = disperse_of(heal->cluster);
    AUTO(dict) xdata = dict_new();
    AUTO(fanout) fan = fanout_new(&heal->call, disperse->cluster.count);
    const struct readv_args in = { .fd = heal->fd,
                                   .size = (uint32_t)fill->marks.length,
                                   .xdata = xdata };
    const uint8_t *fragments[CLUSTER_BRICKS_MAX];
    brick_set bricks = sources_of(fill->batch);
    struct code_inverse inverse;
    WITNESSES spare = { 0 };

    if (!fan || !xdata || dict_set_int(xdata, "glusterfs-internal-fop", 1) < 0)
        return -ENOMEM;
    while (bricks_count(bricks) > disperse->data_count)
        bricks &= bricks - 1;
    const int ret = heal_spare_ask(heal, sources_of(fill->batch) & ~bricks, 0, in.size, &spare);
    if (ret < 0)
        return ret;
    for_each_brick(i, bricks)
        heal_start(heal, fan, i, FOP_READV, &in);
    fanout_wait(fan);
    for_each_brick(i, bricks) {
        const struct payload *payload = &fan->leg[i].reply.readv.payload;
        if (fan->leg[i].ret != (int)in.size || payload->segs != 1)
            return -EAGAIN;
        fragments[i] = payload->iov[0].iov_base;
    }
    code_invert(disperse->data_count, bricks, &inverse);
    code_decode(disperse->kernel, &inverse, fragments, in.size / CHUNK_BYTES, data);
    return heal_spare_confirm(heal, &spare, data);
}

static bool is_undisturbed(const struct fragment_fill *fill)
{
    const struct heal *heal = fill->heal;
    const struct brick_marks blank = marks_of_blank(heal);
    const brick_set sources = sources_of(fill->batch);

    for_each_brick(i, sources)
        if (!heal_is_plain_and_small(heal_stat(heal, i), FRAGMENT_BYTES_MAX) ||
            !heal_metadata_matches(heal, bricks_first(sources), i))
            return false;
    return all_have_marks(heal, sources, &fill->marks) &&
           all_have_marks(heal, fill->batch->sinks, &blank);
}

static int file_copy(struct fragment_fill *fill)
{
    struct heal *heal = fill->heal;
    const size_t bytes = fill->marks.length * disperse_of(heal->cluster)->data_count;
    AUTO_FREE uint8_t *data = bytes ? malloc(bytes) : NULL;

    int ret = !bytes ? 0 : data ? data_read(fill, data) : -ENOMEM;
    ret = ret ?: heal_inspect_all(heal);
    if (ret < 0 || !is_undisturbed(fill))
        return ret ?: -EAGAIN;
    assert(fill->lock.held == fill->batch->sinks);
    ret = bytes ? heal_write_stripes(heal, fill->batch->sinks, 0, data, bytes) : 0;
    return ret ?: heal_attributes(heal, bricks_first(sources_of(fill->batch)), fill->batch->sinks);
}

static int file_sync(const struct fragment_fill *fill)
{
    if (fill->batch->is_synced)
        return 0;
    return heal_send(fill->heal, fill->batch->sinks, FOP_FSYNC, fsync, .fd = fill->heal->fd);
}

/* The data is on disk before the version says so. */
static int file_promote(struct fragment_fill *fill)
{
    const uint64_t *version = fill->marks.version;
    const uint64_t steps[PARTS] = { version[PART_CONTENTS] - VERSION_HEALING,
                                    version[PART_METADATA] };
    AUTO(dict) deltas = NULL;

    assert(fill->lock.held == fill->batch->sinks);
    if (words_put(&deltas, FRAGMENT_SIZE_XATTR, &fill->marks.size, sizeof(uint64_t)) < 0 ||
        words_put(&deltas, FRAGMENT_VERSION_XATTR, steps, sizeof(steps)) < 0)
        return -ENOMEM;
    return file_sync(fill)
               ?: heal_send(fill->heal, fill->batch->sinks, FOP_XATTROP, xattrop,
                            .inode = fill->heal->inode, .op = XATTROP_ADD_64, .dict = deltas);
}

/* The version is on disk before the index entry is removed. */
static int file_release(struct fragment_fill *fill)
{
    const uint64_t steps[PARTS] = { 0 - DIRTY_PENDING, 0 - DIRTY_PENDING };
    struct heal *heal = fill->heal;
    AUTO(dict) deltas = NULL;
    AUTO(dict) xdata = dict_new();

    if (!xdata || words_put(&deltas, FRAGMENT_DIRTY_XATTR, steps, sizeof(steps)) < 0 ||
        dict_set_str(xdata, COMPOUND_UNLOCK_KEY, heal->xl->name) < 0 ||
        dict_set_int(xdata, COMPOUND_START_KEY, 0) < 0)
        return -ENOMEM;
    const int ret = file_sync(fill)
                        ?: heal_send(heal, fill->batch->sinks, FOP_XATTROP, xattrop,
                                     .inode = heal->inode, .op = XATTROP_ADD_64, .dict = deltas,
                                     .xdata = xdata);
    if (ret < 0)
        return ret;
    for_each_brick(i, fill->batch->sinks)
        if (dict_get(heal_reply(heal, i)->xattrop.xdata, COMPOUND_DONE_KEY))
            fill->lock.held &= ~BRICK_BIT(i);
    heal_progress_count(heal, 1);
    return 0;
}

/* --- the batch -------------------------------------------------------------------------------- */

static void step_run(void *arg)
{
    struct fragment_fill *fill = arg;

    fill->ret = fill->ret ?: fill->step(fill);
    if (fill->ret < 0 || fill->step == file_release)
        heal_unlock(&fill->lock);
}

static void each_run(struct small_fragments *batch, int (*step)(struct fragment_fill *fill))
{
    for (unsigned i = 0; i < batch->count; i++)
        batch->files[i].step = step;
    heal_each_run(batch->files, batch->count, sizeof(*batch->files), step_run);
}

static void sinks_sync(struct small_fragments *batch)
{
    batch->is_synced = batch->count >= SHARED_SYNC_FILES_MIN &&
                       heal_send(batch->dir, batch->sinks, FOP_IPC, ipc, .op = SYNC_ALL) == 0;
}

void small_fragments_end(struct small_fragments *batch)
{
    if (batch->count > 0) {
        each_run(batch, file_copy);
        sinks_sync(batch);
        each_run(batch, file_promote);
        sinks_sync(batch);
        each_run(batch, file_release);
        heal_pace_entries(batch->dir, batch->count);
    }
    for (unsigned i = 0; i < batch->count; i++)
        heal_free(batch->files[i].heal);
    free(TAKE(batch->files));
}
