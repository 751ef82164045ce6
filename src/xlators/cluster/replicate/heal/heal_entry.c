/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Heals the names of a directory: those that the bricks recorded as changed and, where the records
 * may be incomplete, all of them. GlusterFS's clients record names in the entry-changes index
 * instead. Names are healed in batches, each under one lock. */
#include <errno.h>
#include <stdlib.h>
#include <xxhash.h>

#include "cluster/heal/heal_names.h"
#include "core/env.h"
#include "xlators/cluster/replicate/heal/heal_small_files.h"

enum {
    BATCH_NAMES = 64,
    PARALLEL_NAMES = 16,
    SEEN_SLOTS = 1 << 17,
    XATTROP_ADD = 0,
};

struct merge {
    struct heal *dir;
    struct heal *records[REPLICAS_MAX]; /* each brick's entry-changes, or NULL */
    brick_set recorded;                 /* the bricks that have one */
    brick_set sources;
    struct name_filter *filter; /* of the names that may differ; NULL: any may */
    uint64_t *seen, seed;       /* a cache of the hashes of healed names, to visit most only once */
    bool is_sample, has_changed;
    int error; /* of a name; the others are healed regardless */
};

struct name_task {
    struct merge *merge;
    const char *name;
    int ret;
};

static int records_open(struct heal *dir, unsigned brick, struct heal **ret_records)
{
    AUTO(heal) index = NULL;
    char name[UUID_TEXT_SIZE];
    gfid_t gfid;
    int ret = heal_open_index(dir, brick, "glusterfs.xattrop_entry_changes_gfid", &index);

    if (ret == 0)
        ret = heal_find(dir, brick, &index->inode->gfid, gfid_format(&dir->inode->gfid, name),
                        &gfid);
    return ret < 0 ? ret : heal_fork(dir, &gfid, ret_records);
}

static void merge_fini(struct merge *merge)
{
    for_each_brick(i, merge->recorded)
        heal_free(merge->records[i]);
    free(merge->seen);
    free(merge->filter);
}

/* Returns whether the name is new. */
static bool seen_add(struct merge *merge, const char *name)
{
    uint64_t hash = XXH3_64bits_withSeed(name, strlen(name), merge->seed);
    bool is_new = merge->seen[hash % SEEN_SLOTS] != hash;

    merge->seen[hash % SEEN_SLOTS] = hash;
    return is_new;
}

static void task_heal(void *arg)
{
    struct name_task *task = arg;
    const struct heal *dir = task->merge->dir;

    if (!heal_name_is_private(dir, task->name))
        task->ret = heal_locked_name(dir, task->name, task->merge->sources);
}

static void task_forget(void *arg)
{
    const struct name_task *task = arg;
    const struct merge *merge = task->merge;
    AUTO(heal) job = NULL;

    if (task->ret < 0 || heal_fork(merge->dir, &gfid_root, &job) < 0)
        return;
    for_each_brick(i, merge->recorded) /* a record that stays costs one more lookup */
        (void)heal_send(job, BRICK_BIT(i), FOP_UNLINK, unlink, .parent = merge->records[i]->inode,
                        .name = task->name);
}

static void tasks_run(struct name_task *tasks, unsigned count, fiber_fn *run)
{
    struct fgroup group;

    fgroup_init(&group, PARALLEL_NAMES);
    for (unsigned i = 0; i < count; i++)
        if (fgroup_start(&group, "heal a name", run, &tasks[i]) < 0)
            run(&tasks[i]);
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
}

static int directory_lock(struct heal_lock *lock)
{
    const int ret = heal_lock(lock) ?: heal_inspect_all(lock->heal);

    /* Names are merged only when no absent brick can be their source. */
    return ret == 0 && !heal_has_work(lock->heal, MARK_ENTRY) ? -ENOTCONN : ret;
}

static int batch_heal(struct merge *merge, struct name_task *tasks, unsigned count,
                      bool is_recorded)
{
    struct heal *dir = merge->dir;
    HEAL_LOCK lock = { .heal = dir, .is_entry = true };
    int ret = directory_lock(&lock);
    if (ret < 0)
        return ret;

    struct small_files files;
    merge->sources = heal_name_sources(dir);
    if (!is_recorded)
        small_files_begin(dir, &files);
    tasks_run(tasks, count, task_heal);
    for (unsigned i = 0; i < count; i++) {
        merge->has_changed |= tasks[i].ret > 0;
        if (tasks[i].ret < 0 && merge->error != -EIO)
            merge->error = tasks[i].ret;
    }
    if (!is_recorded) {
        heal_unlock(&lock);
        return small_files_end(dir, &files);
    }
    assert(lock.held && dir->up == dir->settings.all);
    ret = heal_send(dir, dir->up, FOP_FSYNCDIR, fsyncdir, .fd = dir->fd);
    if (ret == 0)
        tasks_run(tasks, count, task_forget);
    return ret;
}

/* listed: the directory itself, or its records on that brick. */
static int listing_heal(struct merge *merge, struct heal *listed, unsigned brick)
{
    struct name_task tasks[BATCH_NAMES];
    DIRENTS page = { 0 };
    uint64_t offset = 0;
    unsigned count = 0;
    int ret;

    while ((ret = heal_list(listed, brick, &offset, &page)) > 0) {
        for (const struct dirent_entry *entry = page.first; entry; entry = entry->next) {
            if ((!merge->filter || name_filter_passes(merge->filter, entry->name)) &&
                seen_add(merge, entry->name))
                tasks[count++] = (struct name_task){ .merge = merge, .name = entry->name };
            if (count == 0 || (count < BATCH_NAMES && entry->next))
                continue;
            ret = batch_heal(merge, tasks, count, listed != merge->dir);
            if (ret < 0)
                return ret;
            if (!merge->is_sample)
                heal_pace_entries(merge->dir, count);
            count = 0;
        }
        if (merge->is_sample)
            return 0;
    }
    return ret;
}

/* A directory's data count asks for a full comparison. */
static bool records_suffice(const struct merge *merge)
{
    const struct heal *dir = merge->dir;
    const struct heal_marks *marks = &replica_job(dir)->marks[MARK_ENTRY];

    return replica_job(dir)->is_granular && !dir->is_full &&
           heal_is_clean(&replica_job(dir)->marks[MARK_DATA]) && !heal_dirty(marks) &&
           !marks_demoted(&replica_job(dir)->changelog, MARK_ENTRY) &&
           !heal_accused(marks, dir->present & ~merge->recorded);
}

static enum heal_scope reason_for_all(const struct heal *dir)
{
    if (dir->is_full && !dir->is_sample)
        return SCOPE_REQUESTED;
    if (dir->cluster->unfilled || marks_demoted(&replica_job(dir)->changelog, MARK_ENTRY))
        return SCOPE_NEW_COPY;
    return heal_dirty(&replica_job(dir)->marks[MARK_ENTRY]) ? SCOPE_UNFINISHED : SCOPE_NO_RECORD;
}

/* Listings with attributes show which names need no lookup. That saves nothing on a brick that is
 * being filled, and `heal full` looks up every name. */
static int directory_heal(struct merge *merge, enum heal_scope scope)
{
    struct heal *dir = merge->dir;
    int ret = 0;

    if (!merge->is_sample && scope != SCOPE_REQUESTED && !dir->cluster->unfilled &&
        bricks_within(dir->up, dir->mortar))
        ret = name_filter_new(dir, dir->up, &merge->filter);
    for_each_brick(i, dir->up)
        ret = ret < 0 ? ret : listing_heal(merge, dir, i);
    return ret;
}

static int names_heal(struct merge *merge)
{
    struct heal *dir = merge->dir;
    int ret = 0;

    env_random(&merge->seed, sizeof(merge->seed));
    merge->seen = calloc(SEEN_SLOTS, sizeof(*merge->seen));
    if (!merge->seen)
        return -ENOMEM;
    for_each_brick(i, dir->is_partial ? 0 : dir->up) /* the absent bricks still need them */
        merge->recorded |= records_open(dir, i, &merge->records[i]) == 0 ? BRICK_BIT(i) : 0;
    const enum heal_scope scope = records_suffice(merge) ? SCOPE_RECORDED : reason_for_all(dir);
    if (!merge->is_sample)
        heal_scope_count(dir, HEAL_OF_NAMES, scope);
    for_each_brick(i, merge->recorded)
        ret = ret < 0 ? ret : listing_heal(merge, merge->records[i], i);
    if (ret == 0 && scope != SCOPE_RECORDED)
        ret = directory_heal(merge, scope);
    return ret < 0 ? ret : merge->error;
}

static brick_set marked_bricks(const struct heal *dir)
{
    const struct heal_marks *marks = replica_job(dir)->marks;
    brick_set marked = 0;

    for_each_brick(i, dir->present)
        if (marks[MARK_ENTRY].dirty[i] || heal_accused(&marks[MARK_ENTRY], BRICK_BIT(i)) ||
            marks[MARK_DATA].dirty[i] || heal_accused(&marks[MARK_DATA], BRICK_BIT(i)))
            marked |= BRICK_BIT(i);
    return marked;
}

/* For a locked and inspected directory. Returns 1 if its copies differ in no other names: each
 * brick has no marks, or a record of all changes since it had none. */
static int changed_names_read(struct heal *dir, struct map *names)
{
    AUTO(dict) zeros = marks_encode(replicate_of(dir->cluster), &(struct mark_delta){ 0 });
    struct names_search search = { .since = NAMES_SINCE_CLEAN,
                                   .compared = dir->up,
                                   .asked = marked_bricks(dir),
                                   .type = XATTROP_ADD,
                                   .zeros = zeros };

    assert(dir->present == (dir->is_partial ? dir->up : dir->settings.all));
    if (!search.asked || reason_for_all(dir) == SCOPE_REQUESTED ||
        reason_for_all(dir) == SCOPE_NEW_COPY || !bricks_within(dir->up, dir->mortar))
        return 0;
    return zeros ? names_recorded(dir, &search, names) : -ENOMEM;
}

static int changed_names_heal(struct merge *merge, const struct map *names)
{
    struct name_task tasks[BATCH_NAMES];
    unsigned count = 0;
    const void *at;

    heal_scope_count(merge->dir, HEAL_OF_NAMES, SCOPE_RECORDED);
    map_each(names, at) {
        tasks[count++] = (struct name_task){ .merge = merge, .name = map_key(names, at) };
        if (count < BATCH_NAMES && map_next(names, at))
            continue;
        const int ret = heal_must_yield(merge->dir) ? -ECANCELED
                                                    : batch_heal(merge, tasks, count, false);
        if (ret < 0)
            return ret;
        heal_pace_entries(merge->dir, count);
        count = 0;
    }
    return merge->error;
}

int heal_end_records(struct heal *dir, brick_set bricks)
{
    AUTO(dict) zeros = marks_encode(replicate_of(dir->cluster), &(struct mark_delta){ 0 });
    AUTO(dict) xdata = dict_new();

    if (!zeros || !xdata || dict_set_int(xdata, NAMES_MARK_KEY, NAMES_MARK_UNRECORDED) < 0)
        return -ENOMEM;
    return heal_send(dir, bricks & dir->mortar, FOP_XATTROP, xattrop, .inode = dir->inode,
                     .op = XATTROP_ADD, .dict = zeros, .xdata = xdata);
}

static int entries_commit(struct heal *dir, struct heal_marks *data, struct heal_marks *entry)
{
    HEAL_LOCK lock = { .heal = dir, .is_entry = true };
    int ret = directory_lock(&lock);
    if (ret < 0)
        return ret;

    brick_set sources = heal_name_sources(dir);
    int newest = heal_favorite(dir, POLICY_MTIME, sources);
    unsigned source = newest < 0 ? bricks_first(sources) : (unsigned)newest;
    ret = heal_times(dir, source, dir->up & ~BRICK_BIT(source));
    if (ret == 0)
        ret = heal_send(dir, dir->up, FOP_FSYNCDIR, fsyncdir, .fd = dir->fd);
    if (ret == 0)
        ret = heal_blame_absent(dir, (struct heal_marks *[]){ data, NULL, entry });
    if (ret == 0)
        ret = heal_unmark(dir, (const struct heal_marks *[]){ data, NULL, entry });
    return ret < 0 ? ret : heal_forget_absences(dir);
}

int heal_schedule_merge(struct heal *dir)
{
    struct heal_marks dirty = { 0 };

    for_each_brick(i, dir->up)
        dirty.dirty[i] = 1;
    return heal_mark(dir, (const struct heal_marks *[]){ NULL, NULL, &dirty });
}

/* The first names of each brick show one that has been emptied. Returns 1 if they differ. */
static int sample_heal(struct heal *dir)
{
    __attribute__((cleanup(merge_fini))) struct merge merge = { .dir = dir, .is_sample = true };
    const int ret = names_heal(&merge);

    return merge.has_changed ? heal_schedule_merge(dir) ?: 1 : ret;
}

int heal_entries(struct heal *dir)
{
    __attribute__((cleanup(merge_fini))) struct merge merge = { .dir = dir };
    HEAL_LOCK healer = { .heal = dir, .domain = DOMAIN_HEALER, .is_entry = true };
    HEAL_LOCK whole = { .heal = dir, .is_entry = true };
    NAME_SET changed = name_set_empty();

    if ((!marked_bricks(dir) && !dir->is_full) || !heal_has_work(dir, MARK_ENTRY))
        return 0;
    int ret = heal_lock(&healer) ?: directory_lock(&whole) ?: changed_names_read(dir, &changed);
    heal_unlock(&whole);
    const bool is_recorded = ret > 0, was_marked = marked_bricks(dir);
    if (ret < 0 || (!was_marked && !dir->is_full))
        return ret;
    if (dir->is_sample && !was_marked)
        return sample_heal(dir);

    struct heal_marks data = replica_job(dir)->marks[MARK_DATA],
                      entry = replica_job(dir)->marks[MARK_ENTRY];
    ret = is_recorded ? changed_names_heal(&merge, &changed) : names_heal(&merge);
    if (ret == 0 && is_recorded && dir->is_full)
        ret = sample_heal(dir); /* a mark that it adds stays */
    if (ret < 0 || (!was_marked && !merge.has_changed))
        return ret;
    ret = entries_commit(dir, &data, &entry);
    return ret < 0 ? ret : 1;
}

int heal_check_names(struct heal *dir, unsigned brick, char *name, size_t size)
{
    DIRENTS page = { 0 };
    uint64_t offset = 0;

    if (dir->present != dir->settings.all || !S_ISDIR(heal_stat(dir, brick)->mode) ||
        heal_sources(dir, MARK_ENTRY))
        return 0;
    while (heal_list(dir, brick, &offset, &page) > 0) {
        for (const struct dirent_entry *entry = page.first; entry; entry = entry->next) {
            if (heal_check_name(dir, entry->name, dir->present) != -EIO)
                continue;
            snprintf(name, size, "%s", entry->name);
            return -EIO;
        }
    }
    return 0;
}
