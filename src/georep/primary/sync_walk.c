/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Jobs, and the comparison of directories: every name of either side becomes a job. */
#include "georep/primary/sync.h"

enum {
    WALKERS = 32
};

/* --- jobs ------------------------------------------------------------------------------------- */

struct sync_job {
    struct sync *sync;
    struct tree_entry entry;
    unsigned flags;
};

static void name_run(struct sync *sync, const struct tree_entry *entry, unsigned flags)
{
    const int ret = name_sync(sync, entry, flags);

    if (ret <= 0)
        sync_note(sync, &entry->parent, entry->name, ret);
}

static void job_run(void *arg)
{
    AUTO_FREE struct sync_job *job = arg;
    struct sync *sync = job->sync;
    const struct tree_entry *entry = &job->entry;
    struct work work = *entry->name ? (struct work){ 0 } : work_take(sync, &entry->parent);

    if (*entry->name)
        name_run(sync, entry, job->flags);
    else if (work.is_due)
        sync_note(sync, &entry->parent, "", inode_sync(sync, &entry->parent, &work, NULL));
    extents_clear(&work.extents);
    budget_give(&sync->jobs, 1);
}

void jobs_init(struct jobs *jobs, struct sync *sync)
{
    jobs->sync = sync;
    fgroup_init(&jobs->group, 0);
}

void jobs_add(struct jobs *jobs, const gfid_t *parent, const char *name, unsigned flags)
{
    struct sync *sync = jobs->sync;
    struct sync_job *job = sync->error ? NULL : malloc(sizeof(*job));

    if (!job) {
        sync->error = sync->error ?: -ENOMEM;
        return;
    }
    *job = (struct sync_job){ sync, tree_entry_of(parent, name), flags };
    budget_take(&sync->jobs, 1);
    if (fgroup_start(&jobs->group, "job", job_run, job) < 0)
        job_run(job);
}

void jobs_finish(struct jobs *jobs)
{
    fgroup_wait(&jobs->group, NULL, NULL);
    fgroup_fini(&jobs->group);
}

/* --- directories ------------------------------------------------------------------------------ */

void walk_push(struct sync *sync, const gfid_t *dir)
{
    if (!map_put(&sync->walk, dir, sizeof(*dir)))
        sync->error = -ENOMEM;
}

void walk_doom(struct sync *sync, const struct tree_entry *entry, const gfid_t *dir)
{
    if (!map_put(&sync->doomed, entry, tree_entry_bytes(entry)))
        sync->error = -ENOMEM;
    else if (dir)
        walk_push(sync, dir);
}

struct comparison {
    struct jobs jobs;
    gfid_t dir;
};

static int primary_name_add(void *arg, const char *name, const struct iatt *stat)
{
    struct comparison *comparison = arg;

    (void)stat;
    crawl_count_name(comparison->jobs.sync);
    crawl_pace(comparison->jobs.sync, PACER_ENTRY_BYTES);
    jobs_add(&comparison->jobs, &comparison->dir, name, NAME_IS_COMPARED);
    return comparison->jobs.sync->error;
}

static void secondary_name_add(void *arg, const char *name)
{
    struct comparison *comparison = arg;

    jobs_add(&comparison->jobs, &comparison->dir, name, NAME_ONLY_REMOVES);
}

/* One that the primary lacks is only emptied. */
static int directory_compare(struct sync *sync, const gfid_t *dir)
{
    struct comparison comparison = { .dir = *dir };

    jobs_init(&comparison.jobs, sync);
    int ret = secondary_list(sync, dir, secondary_name_add, &comparison);
    ret = ret == -ENOENT ? 0 : ret;
    ret = ret ?: tree_list(sync->graph, dir, primary_name_add, &comparison);
    jobs_finish(&comparison.jobs);
    if (ret == 0) {
        sync->has_walked = true;
        struct work work = work_take(sync, dir);
        ret = inode_sync(sync, dir, &work, NULL);
        extents_clear(&work.extents);
    }
    return ret == -ENOENT ? 0 : ret;
}

struct walker {
    struct sync *sync;
    gfid_t dir;
};

static void walker_run(void *arg)
{
    AUTO_FREE struct walker *walker = arg;

    sync_note(walker->sync, &walker->dir, WALK_NAME, directory_compare(walker->sync, &walker->dir));
}

static bool has_directory(void *sync)
{
    return ((const struct sync *)sync)->walk.count > 0;
}

/* The latest first, so that few wait. */
static void directories_compare(struct sync *sync)
{
    struct fgroup walkers;

    fgroup_init(&walkers, WALKERS);
    while (!sync->error && has_directory(sync)) {
        void *latest = map_last(&sync->walk);
        struct walker *walker = malloc(sizeof(*walker));
        if (walker)
            *walker = (struct walker){ sync, *(const gfid_t *)map_key(&sync->walk, latest) };
        map_remove(&sync->walk, latest);
        if (!walker || fgroup_start(&walkers, "walker", walker_run, walker) < 0) {
            free(walker);
            sync->error = -ENOMEM;
        }
        crawl_count_directory(sync);
        fgroup_wait(&walkers, has_directory, sync);
        if (bookmark_is_due(sync)) {
            fgroup_wait(&walkers, NULL, NULL);
            job_save(&sync->crawl);
        }
    }
    fgroup_wait(&walkers, NULL, NULL);
    fgroup_fini(&walkers);
}

/* The latest first: they are below the earlier ones. */
static void doomed_remove(struct sync *sync)
{
    for (void *latest; !sync->error && (latest = map_last(&sync->doomed)) != NULL;) {
        const struct tree_entry *key = map_key(&sync->doomed, latest);
        const struct tree_entry entry = tree_entry_of(&key->parent, key->name);
        map_remove(&sync->doomed, latest);
        name_run(sync, &entry, NAME_IS_DOOMED);
    }
}

void walk_run(struct sync *sync)
{
    directories_compare(sync);
    doomed_remove(sync);
}
