/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One fiber visits the bricks in rounds. It touches a disk only if the definition has changed or
 * the brick has started, and leaves a write that stalls to a fiber of its own.
 * Locks: `mutex` over the counters and `started`, never across a wait. The fibers share a lane. */
#include "mgmt/features/recovery/writer.h"

#include <errno.h>
#include <stdlib.h>

#include "brick/contents.h"
#include "core/log.h"
#include "mgmt/base/alarm.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/recovery/brick_record.h"
#include "mgmt/features/recovery/definition.h"
#include "mgmt/pool/change.h"
#include "mgmt/store/undo.h"

enum {
    STALL_S = 1,
    FLUSH_LIMIT_S = 2,
    RETRY_S = 20,
};

/* A brick of this server. */
struct target {
    TAILQ_ENTRY(target) link;
    struct definition_writer *writer;
    struct volume *volume; /* as of the latest visit */
    unsigned index;
    bool is_configured, is_busy, is_current;
    bool has_changed; /* the pool has changed the definition since it was last stored */
    bool keeps_newer; /* the brick's is newer, even if an older server's stop raises the version */
    int error;        /* of the latest attempt */
};

struct definition_writer {
    struct glusterd *glusterd;
    pthread_mutex_t mutex;
    struct fcond progress;
    struct alarm alarm;
    unsigned flushers;
    uint64_t requested, flushed;
    json_t *started; /* the paths of bricks that have started, as keys */
    TAILQ_HEAD(, target) targets;
};

static const char *target_path(const struct target *target)
{
    return target->volume->bricks[target->index].path;
}

static bool definitions_equal(const struct volume *one, const struct volume *other)
{
    AUTO(volume) a = definition_of(one);
    AUTO(volume) b = definition_of(other);

    if (!a || !b)
        return false;
    a->version = b->version;
    return volume_equal(a, b);
}

/* The way to GlusterFS and back drops, adds and reorders lines without counting a version. An old
 * backup can reach the same version too, so what decides where data lies must agree. */
static bool is_same_revision(const struct volume *stored, const struct volume *definition)
{
    for (unsigned i = 0; i < stored->brick_count; i++)
        if (brick_at(definition, &stored->bricks[i].node, stored->bricks[i].path) != (int)i)
            return false;
    return stored->version == definition->version &&
           stored->brick_count == definition->brick_count &&
           snapshot_count(stored) == snapshot_count(definition) &&
           volume_has(stored, "features.shard") == volume_has(definition, "features.shard");
}

/* --- one brick -------------------------------------------------------------------------------- */

/* -EAGAIN: the directory is not this brick at present. */
static int target_store(struct target *target)
{
    AUTO(volume) definition = definition_of(target->volume);
    AUTO(volume) stored = NULL;
    AUTO_FD root = brick_dir_open_labelled(target_path(target), target->volume->id);

    if (!definition)
        return -ENOMEM;
    if (root < 0 || brick_records_other_id(root, definition->bricks[target->index].id))
        return -EAGAIN;
    if (brick_is_unused(root) > 0)
        return 0;
    const int index = definition_load(root, &stored);
    const bool was_newer = target->keeps_newer;
    target->keeps_newer = false;
    if (index < 0 || !gfid_equal(&stored->id, &definition->id))
        return definition_store(root, definition, target->index);
    const bool is_equal = definitions_equal(stored, definition);
    if (is_equal && index == (int)target->index)
        return 0;
    if (is_equal || (!was_newer && is_same_revision(stored, definition)))
        return definition_store(root, definition, target->index);
    if ((was_newer || stored->version >= definition->version) && !target->has_changed) {
        target->keeps_newer = true;
        log_warn("management", 0,
                 "brick %s stores a newer definition of volume %s than the pool has. To use it, "
                 "stop and delete the volume, and run 'gluster volume recover'",
                 target_path(target), definition->name);
        return 0;
    }
    definition->version = MAX(definition->version, stored->version + 1);
    return definition_store(root, definition, target->index);
}

static void store_job(void *arg)
{
    struct target *target = arg;
    const int ret = target_store(target);

    if (ret < 0 && ret != -EAGAIN && ret != target->error)
        log_warn("management", ret, "cannot store the definition of volume %s on brick %s yet",
                 target->volume->name, target_path(target));
    target->error = ret;
}

static void store_run(void *arg)
{
    struct target *target = arg;
    struct definition_writer *writer = target->writer;

    hop(pool_default(), store_job, target);
    HOLD(&writer->mutex);
    target->is_current = target->error == 0;
    target->has_changed &= !target->is_current;
    target->is_busy = false;
    fcond_wake_all(&writer->progress);
}

/* Until a restore has exchanged it, the directory has files that the volume no longer has. */
static bool awaits_restore(const struct volume *volume, const struct brick *brick)
{
    AUTO(snapshot) records = snapshots_of(volume, SNAPSHOT_DELETING);

    for_each_snapshot(record, records)
        for_each_entry(entry, record)
            if (entry->work == WORK_RESTORE && gfid_equal(&entry->node, &brick->node))
                return true;
    return false;
}

static bool start_take(struct definition_writer *writer, const char *path)
{
    HOLD(&writer->mutex);

    return json_object_del(writer->started, path) == 0;
}

static void target_visit(struct target *target, const struct volume *volume, unsigned index)
{
    const struct brick *brick = &volume->bricks[index];
    struct definition_writer *writer = target->writer;

    if (target->volume != volume) {
        target->has_changed |= !definitions_equal(target->volume, volume);
        volume_unref(target->volume);
        target->volume = volume_ref(volume);
        target->index = index;
    }
    if (start_take(writer, brick->path) || target->has_changed)
        target->is_current = false;
    if (target->is_current || brick->is_out || awaits_restore(volume, brick))
        return;
    target->is_busy = true;
    if (fgroup_start(&writer->alarm.fiber, "store a definition", store_run, target) < 0)
        store_run(target);
    const uint64_t until_ns = env_now_ns() + STALL_S * NS_PER_S;
    HOLD(&writer->mutex);
    while (target->is_busy &&
           fcond_wait_until(&writer->progress, &writer->mutex, "a brick's disk", until_ns) == 0) {
    }
}

/* --- rounds ----------------------------------------------------------------------------------- */

/* Moves it to the end, so that the next round finds each one at the head. NULL: no memory. */
static struct target *target_get(struct definition_writer *writer, const struct volume *volume,
                                 unsigned index)
{
    struct target *target = TAILQ_FIRST(&writer->targets);

    while (target && strcmp(target_path(target), volume->bricks[index].path) != 0)
        target = TAILQ_NEXT(target, link);
    if (target) {
        TAILQ_REMOVE(&writer->targets, target, link);
    } else {
        target = malloc(sizeof(*target));
        if (!target)
            return NULL;
        *target = (struct target){ .writer = writer, .volume = volume_ref(volume), .index = index };
    }
    TAILQ_INSERT_TAIL(&writer->targets, target, link);
    return target;
}

/* Frees those that no round has met since the last call. Returns whether any has work left. */
static bool targets_sweep(struct definition_writer *writer)
{
    bool has_work = false;

    for (struct target *target = TAILQ_FIRST(&writer->targets), *next; target; target = next) {
        next = TAILQ_NEXT(target, link);
        if (target->is_configured || target->is_busy) {
            has_work |= !target->is_current;
            target->is_configured = false;
            continue;
        }
        TAILQ_REMOVE(&writer->targets, target, link);
        volume_unref(target->volume);
        free(target);
    }
    return has_work;
}

/* Returns whether work is left. */
static bool round_run(struct definition_writer *writer)
{
    AUTO(config) config = pool_get(writer->glusterd->pool);
    bool has_skipped = false;

    for (unsigned i = 0; i < config->volume_count && !writer->alarm.is_stopped; i++) {
        const struct volume *volume = config->volumes[i];
        for (unsigned j = 0; j < volume->brick_count; j++) {
            if (!gfid_equal(&volume->bricks[j].node, &config->node))
                continue;
            struct target *target = target_get(writer, volume, j);
            if (target)
                target->is_configured = true;
            if (target && !target->is_busy)
                target_visit(target, volume, j);
            else
                has_skipped = true;
        }
    }
    return targets_sweep(writer) || has_skipped;
}

static void writer_run(void *arg)
{
    struct definition_writer *writer = arg;
    uint64_t requested, until_ns;

    do {
        {
            HOLD(&writer->mutex);
            requested = writer->requested;
        }
        until_ns = round_run(writer) ? env_now_ns() + RETRY_S * NS_PER_S : UINT64_MAX;
        HOLD(&writer->mutex);
        writer->flushed = requested;
        fcond_wake_all(&writer->progress);
    } while (alarm_wait(&writer->alarm, until_ns));
}

int definitions_start(struct glusterd *glusterd)
{
    struct definition_writer *writer = calloc(1, sizeof(*writer));

    if (!writer)
        return -ENOMEM;
    writer->glusterd = glusterd;
    pthread_mutex_init(&writer->mutex, NULL);
    fcond_init(&writer->progress);
    TAILQ_INIT(&writer->targets);
    writer->started = json_object();
    glusterd->definition_writer = writer;
    const int ret = alarm_start(&writer->alarm, "definitions", writer_run, writer);
    return writer->started ? ret : -ENOMEM;
}

static void flushers_release(struct definition_writer *writer)
{
    HOLD(&writer->mutex);

    writer->flushed = writer->requested;
    fcond_wake_all(&writer->progress);
    while (writer->flushers > 0)
        fcond_wait(&writer->progress, &writer->mutex, "the last flush");
}

void definitions_stop(struct glusterd *glusterd)
{
    AUTO_FREE struct definition_writer *writer = TAKE(glusterd->definition_writer);

    if (!writer)
        return;
    alarm_stop(&writer->alarm);
    flushers_release(writer);
    targets_sweep(writer);
    assert(TAILQ_EMPTY(&writer->targets));
    json_decref(writer->started);
}

void definitions_wake(struct glusterd *glusterd)
{
    if (glusterd->definition_writer)
        alarm_ring(&glusterd->definition_writer->alarm);
}

void definitions_flush(struct glusterd *glusterd)
{
    struct definition_writer *writer = glusterd->definition_writer;

    if (!writer)
        return;
    const uint64_t until_ns = env_now_ns() + FLUSH_LIMIT_S * NS_PER_S;
    HOLD(&writer->mutex);
    const uint64_t request = ++writer->requested;

    alarm_ring(&writer->alarm);
    writer->flushers++;
    while (writer->flushed < request &&
           fcond_wait_until(&writer->progress, &writer->mutex, "the definitions", until_ns) == 0) {
    }
    writer->flushers--;
    fcond_wake_all(&writer->progress);
}

void definitions_renew(struct glusterd *glusterd, const char *path)
{
    struct definition_writer *writer = glusterd->definition_writer;

    if (writer) {
        HOLD(&writer->mutex);
        json_object_set_new(writer->started, path, json_true());
    }
    definitions_flush(glusterd);
}
