/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Only the sink is locked, and the sources' marks are not changed. That is enough: no client can
 * write to the sink meanwhile, so any change to the sources leaves them dirty or blames the sink.
 * If they are clean after the data was read, the copy is current; later blame stays. */
#include "xlators/cluster/replicate/heal/heal_small_files.h"

#include <errno.h>
#include <stdlib.h>

#include "cluster/heal/heal_blocks.h"
#include "cluster/heal/heal_small.h"
#include "fop/cluster_keys.h"
#include "fop/standing.h"
#include "xlators/cluster/replicate/heal/heal_witnesses.h"

enum {
    SMALL_BYTES_MAX = 128 * 1024,
    XATTROP_ADD = 0,
};

/* --- choosing --------------------------------------------------------------------------------- */

void small_files_begin(struct heal *dir, struct small_files *files)
{
    const struct cluster *cluster = dir->cluster;
    const brick_set sink = cluster->unfilled &
                           marks_demoted(&replica_job(dir)->changelog, MARK_ENTRY);
    /* A size that a disk has changed would go unnoticed on a single source. */
    const bool has_witness = bricks_count(cluster->data_bricks & ~sink) > 1 ||
                             !heal_repairs_bitrot(dir->xl);

    files->sink = files->count = 0;
    if (bricks_count(sink) != 1 || sink != cluster->unfilled || dir->mortar != dir->settings.all ||
        replica_job(dir)->has_thin_arbiter || !has_witness ||
        heal_send(dir, sink, FOP_GETXATTR, getxattr, .inode = dir->healer->root,
                  .name = INDEXES_NEW_KEY) < 0)
        return;
    files->sink = sink;
    replica_job(dir)->small_files = files;
}

/* Whether the inspected inode has no marks but the demotion of these bricks. */
static bool is_only_demoted(const struct heal *heal, brick_set demoted)
{
    for (unsigned kind = 0; kind < MARK_KINDS; kind++) {
        struct heal_marks expected = { 0 };
        for_each_brick(i, kind == MARK_ENTRY ? 0 : demoted)
            expected.dirty[i] = DIRTY_DEMOTED;
        if (memcmp(&replica_job(heal)->marks[kind], &expected, sizeof(expected)) != 0)
            return false;
    }
    return true;
}

bool small_files_add(const struct heal *entry, brick_set sinks)
{
    struct small_files *files = replica_job(entry)->small_files;
    const brick_set sources = entry->cluster->data_bricks & ~sinks;

    if (!files || sinks != files->sink || files->count == SMALL_FILES_MAX || !sources ||
        entry->present != (entry->settings.all & ~sinks) || !is_only_demoted(entry, 0))
        return false;
    const unsigned source = bricks_first(sources & entry->local ?: sources);
    const struct iatt *stat = heal_stat(entry, source);
    if (!heal_is_plain_and_small(stat, SMALL_BYTES_MAX))
        return false;
    files->list[files->count++] = (struct small_file){ stat->gfid, source, (uint32_t)stat->size };
    return true;
}

/* --- one file --------------------------------------------------------------------------------- */

struct file_fill {
    const struct small_file *file;
    brick_set sink;
    struct heal *heal;
    struct heal_lock whole, attributes;
    bool syncs_itself;
    int ret; /* not 0: it is left to the ordinary heal */
};

/* Changes the sink's demotion, and takes or releases both locks, in one request. */
static int mark_with_locks(struct file_fill *fill, const char *key, int32_t demotion)
{
    struct heal *heal = fill->heal;
    const struct mark_delta delta = { .dirty = {
                                          [MARK_DATA] = demotion, [MARK_METADATA] = demotion } };
    AUTO(dict) dict = marks_encode(replicate_of(heal->cluster), &delta);
    AUTO(dict) xdata = dict_new();

    if (!dict || !xdata || dict_set_str(xdata, key, heal->xl->name) < 0 ||
        dict_set_int(xdata, COMPOUND_START_KEY, 0) < 0 ||
        dict_set_int(xdata, COMPOUND_SECOND_START_KEY, METADATA_LOCK_START) < 0 ||
        (demotion && fill->syncs_itself && dict_set_int(xdata, DURABLE_KEY, 1) < 0))
        return -ENOMEM;
    const int ret = heal_send(heal, fill->sink, FOP_XATTROP, xattrop, .inode = heal->inode,
                              .op = XATTROP_ADD, .dict = dict, .xdata = xdata);
    if (ret < 0)
        return ret;
    return dict_get(heal_reply(heal, bricks_first(fill->sink))->xattrop.xdata, COMPOUND_DONE_KEY)
               ? 0
               : -EOPNOTSUPP;
}

/* Whether the sink is still as it was born, and the sources are clean and alike. */
static bool is_undisturbed(const struct file_fill *fill)
{
    const struct heal *heal = fill->heal;
    const unsigned source = fill->file->source;

    if (!is_only_demoted(heal, fill->sink) ||
        !heal_is_plain_and_small(heal_stat(heal, source), SMALL_BYTES_MAX) ||
        heal_stat(heal, bricks_first(fill->sink))->size != 0)
        return false;
    for_each_brick(i, heal->present & ~fill->sink) {
        const bool has_data = heal->cluster->data_bricks & BRICK_BIT(i);
        if (!heal_metadata_matches(heal, source, i) ||
            dict_get(heal_xattrs(heal, i), BITROT_WRONG_SIZE_KEY) ||
            (has_data && heal_stat(heal, i)->size != fill->file->size))
            return false;
    }
    return true;
}

static int data_write(struct file_fill *fill)
{
    struct heal *heal = fill->heal;
    const struct payload *data = &heal_reply(heal, fill->file->source)->readv.payload;

    if (data->bytes != fill->file->size)
        return -EAGAIN;
    const int ret = heal_send(heal, fill->sink, FOP_WRITEV, writev, .fd = heal->fd,
                              .payload = *data);
    if (ret < 0 || heal->fan->leg[bricks_first(fill->sink)].ret != (int)data->bytes)
        return ret < 0 ? ret : -ENOSPC;
    count_add(&heal->healer->progress[heal->origin].bytes, data->bytes);
    return 0;
}

static int file_copy(struct file_fill *fill)
{
    struct heal *heal = fill->heal;
    const bool has_data = fill->file->size > 0 && (fill->sink & heal->cluster->data_bricks);
    const unsigned source = fill->file->source;
    const brick_set others = heal->cluster->data_bricks & ~fill->sink & ~BRICK_BIT(source);
    WITNESSES witnesses = { 0 };
    int ret = mark_with_locks(fill, COMPOUND_LOCK_KEY, 0);

    if (ret < 0)
        return ret;
    fill->whole.held = fill->attributes.held = fill->sink;
    if (has_data) /* before the inspection, which shows that nothing has changed meanwhile */
        ret = heal_witnesses_ask(heal, others, 0, fill->file->size, &witnesses)
                  ?: heal_send(heal, BRICK_BIT(source), FOP_READV, readv, .fd = heal->fd,
                               .size = fill->file->size)
                  ?: witnesses_wait(&witnesses);
    ret = ret ?: heal_inspect_all(heal);
    if (ret < 0 || !is_undisturbed(fill))
        return ret < 0 ? ret : -EAGAIN;
    if (has_data)
        ret = heal_witnesses_confirm(heal, &witnesses, &heal_reply(heal, source)->readv.payload)
                  ?: data_write(fill);
    return ret ?: heal_attributes(heal, source, fill->sink);
}

static void copy_run(void *arg)
{
    struct file_fill *fill = arg;

    fill->ret = fill->ret ?: file_copy(fill);
    if (fill->ret < 0)
        heal_unlock(&fill->whole);
}

/* A clean replica is on its disk. But a single source may have had no replica until now, and then
 * no mark has covered what it has not synced. */
static brick_set unsynced_of(const struct heal *heal, brick_set sink)
{
    return heal->settings.count == 2 ? heal->settings.all : sink;
}

static void commit_run(void *arg)
{
    struct file_fill *fill = arg;

    if (fill->ret == 0 && fill->syncs_itself)
        fill->ret = heal_send(fill->heal, unsynced_of(fill->heal, fill->sink), FOP_FSYNC, fsync,
                              .fd = fill->heal->fd);
    fill->ret = fill->ret ?: mark_with_locks(fill, COMPOUND_UNLOCK_KEY, -DIRTY_DEMOTED);
    if (fill->ret == 0) {
        fill->whole.held = fill->attributes.held = 0;
        heal_progress_count(fill->heal, 1);
    }
    heal_unlock(&fill->whole);
}

/* --- the batch -------------------------------------------------------------------------------- */

static int bricks_sync(struct heal *dir, brick_set bricks)
{
    return heal_send(dir, bricks, FOP_IPC, ipc, .op = SYNC_ALL);
}

static void fill_init(struct file_fill *fill, const struct heal *dir, brick_set sink,
                      const struct small_file *file)
{
    *fill = (struct file_fill){ .file = file, .sink = sink };
    fill->ret = heal_fork(dir, &file->gfid, &fill->heal);
    if (fill->ret < 0)
        return;
    fill->attributes = heal_lock_of(fill->heal, MARK_METADATA);
    fill->whole = (struct heal_lock){ .heal = fill->heal, .with = &fill->attributes };
}

/* The second sync is for the marks: a demotion must not come back without its index entry. */
int small_files_end(struct heal *dir, struct small_files *files)
{
    const unsigned count = files->count;

    replica_job(dir)->small_files = NULL;
    AUTO_FREE struct file_fill *fills = count ? calloc(count, sizeof(*fills)) : NULL;
    if (!fills)
        return 0;
    for (unsigned i = 0; i < count; i++)
        fill_init(&fills[i], dir, files->sink, &files->list[i]);
    heal_each_run(fills, count, sizeof(*fills), copy_run);
    const bool shares_sync = count >= SHARED_SYNC_FILES_MIN &&
                             bricks_sync(dir, unsynced_of(dir, files->sink)) == 0;
    for (unsigned i = 0; i < count; i++)
        fills[i].syncs_itself = !shares_sync;
    heal_each_run(fills, count, sizeof(*fills), commit_run);
    for (unsigned i = 0; i < count; i++)
        heal_free(fills[i].heal);
    return shares_sync ? bricks_sync(dir, files->sink) : 0;
}
