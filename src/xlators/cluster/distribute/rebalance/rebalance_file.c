/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What rebalance does with one directory entry. */
#include <search.h>
#include <stdlib.h>

#include "xlators/cluster/distribute/rebalance/rebalance.h"
#include "xlators/cluster/distribute/replace.h"

enum {
    FILE_WORK = 256 * 1024, /* a file takes about as long as so many bytes */
    LIST_WORK = FILE_WORK / 64,
    LINK_WORK = FILE_WORK / 16,
    PACE_BYTES = 4 << 20,    /* of a large file between two pauses */
    LINK_NAMES_MAX = 100000, /* collected at once; the rest waits for the next pass */
};

struct file_job {
    LIST_ENTRY(file_job) link;
    struct rebalance *rebalance;
    struct migration migration;
    struct dht_entry entry;
    bool is_linkto;
    uint64_t work_left;
    uint64_t unpaced_bytes;
    char name[];
};

struct link_set {
    gfid_t gfid;
    struct file_names names;
};

/* --- hard links whose names the brick has not recorded --- */

static int compare_gfids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(gfid_t));
}

static void link_set_free(void *set)
{
    file_names_fini(&((struct link_set *)set)->names);
    free(set);
}

void rebalance_links_clear(struct rebalance *rebalance)
{
    tdestroy(TAKE(rebalance->link_sets), link_set_free);
    rebalance->link_names = 0;
}

static struct link_set *link_set_of(struct rebalance *rebalance, const gfid_t *gfid)
{
    struct link_set **found = tfind(gfid, &rebalance->link_sets, compare_gfids);
    struct link_set *set = found || rebalance->link_names >= LINK_NAMES_MAX
                               ? NULL
                               : calloc(1, sizeof(*set));

    if (!set)
        return found ? *found : NULL;
    set->gfid = *gfid;
    if (tsearch(set, &rebalance->link_sets, compare_gfids))
        return set;
    free(set);
    return NULL;
}

/* Adds the job's name. Once all are known, they become the migration's. */
static bool collect_name(struct file_job *job)
{
    struct rebalance *rebalance = job->rebalance;
    struct migration *migration = &job->migration;
    struct link_set *set = link_set_of(rebalance, &migration->stat.gfid);

    if (!set || file_names_add(&set->names, &job->entry.parent->gfid, job->name) < 0)
        return false;
    rebalance->link_names++;
    if (set->names.count < migration->stat.nlink)
        return false;
    rebalance->link_names -= set->names.count;
    tdelete(set, &rebalance->link_sets, compare_gfids);
    file_names_fini(&migration->names);
    migration->names = set->names;
    free(set);
    return true;
}

/* --- jobs --- */

/* Needs no lock: at worst it leaves a stale linkto file. Those must not outlast remove-brick,
 * because a volume of one subvolume would show them. */
static int create_linkto(struct file_job *job)
{
    struct migration *migration = &job->migration;
    struct call admin = dht_admin();

    int ret = dht_linkto_create(&admin, job->entry.hashed, &job->entry, &migration->stat,
                                migration->source);
    if (ret == 0 && job->rebalance->kind == REBALANCE_REMOVE)
        ret = dht_entry_resolve(migration->dht, &admin, &job->entry);
    return ret == -EEXIST ? 0 : ret;
}

/* Locking the name recovers a sealed file and repairs the linkto file that is in use. */
static int tidy_linkto(struct file_job *job)
{
    struct migration *migration = &job->migration;
    LOCKSET locks = lockset_init(migration->dht);
    struct call admin = dht_admin();

    int ret = dht_entries_lock(migration->dht, &admin, &locks, &job->entry, 1);
    if (ret < 0 || job->entry.hashed == migration->source)
        return ret;
    ret = dht_recover(migration->dht, migration->source, &migration->stat.gfid);
    if (ret >= 0)
        ret = dht_linkto_remove(&admin, migration->source, &job->entry);
    if (ret != -EBUSY)
        return ret;
    return job->rebalance->pass == PASS_LINK ? -EAGAIN : 0; /* it has the data again */
}

/* Under the new layout, lookups might not lead to the file that has the mark. */
static int finish_rename(struct file_job *job)
{
    LOCKSET locks = lockset_init(job->migration.dht);
    struct call admin = dht_admin();

    return dht_entries_lock(job->migration.dht, &admin, &locks, &job->entry, 1);
}

static bool note_progress(struct migration *migration, uint64_t bytes)
{
    struct file_job *job = container_of(migration, struct file_job, migration);
    uint64_t work = MIN(bytes, job->work_left);

    job->work_left -= work;
    job->rebalance->work_done += work;
    return rebalance_goes_on(job->rebalance);
}

/* --- yielding to applications --- */

static bool pause_must_end(void *rebalance)
{
    return !rebalance_goes_on(rebalance);
}

static void yield_to_applications(struct file_job *job)
{
    const struct pace pace = { .owner = job->rebalance->dht->xl,
                               .sets = { job->migration.source->xl, job->migration.target->xl },
                               .bytes = job->unpaced_bytes,
                               .must_end = pause_must_end,
                               .arg = job->rebalance,
                               .job = &job->rebalance->job };

    pacer_pause(&job->rebalance->pacer, &pace);
    job->unpaced_bytes = 0;
}

/* Without the sync, applications' syncs on the target wait behind the whole file. */
static int pace_copy(struct migration *migration, uint64_t bytes)
{
    struct file_job *job = container_of(migration, struct file_job, migration);
    const struct fsync_args sync = { .fd = migration->target_fd, .datasync = 1 };

    job->unpaced_bytes += bytes;
    if (job->unpaced_bytes < PACE_BYTES)
        return 0;
    const int ret = pacer_is_yielding(&job->rebalance->pacer)
                        ? subvol_bricks_run(migration->target, &migration->call, FOP_FSYNC, &sync)
                        : 0;
    if (ret == 0)
        yield_to_applications(job);
    return ret;
}

/* --- moving --- */

static double free_share(struct dht *dht, struct subvol *subvol, uint64_t less_bytes)
{
    struct fsstat space = dht_space(dht, subvol);

    return ((double)(space.bavail * space.frsize) - (double)less_bytes) /
           (double)MAX(space.blocks * space.frsize, 1u);
}

static int migrate_to(struct file_job *job, struct subvol *target, double free_share_kept)
{
    struct migration *migration = &job->migration;

    if (target->is_leaving || target == migration->source)
        return -EAGAIN;
    migration->target = target;
    migration->free_share = free_share_kept;
    const int ret = dht_migrate(migration);
    return ret == -EMLINK && collect_name(job) ? dht_migrate(migration) : ret;
}

static bool is_refused(const struct file_job *job, int ret)
{
    return ret == -ENOSPC && !job->migration.is_decisive;
}

/* Offers the file to each subvolume, until the bricks of one have room for it. */
static int migrate_anywhere(struct file_job *job, bool keeps_min_free)
{
    struct dht *dht = job->migration.dht;
    const uint64_t bytes = job->migration.stat.blocks * 512;
    bool is_tried[SUBVOLS_MAX] = { false };
    int ret = -ENOSPC;

    for (struct subvol *target = dht_place(dht, job->entry.layout, job->entry.hashed, bytes);
         target; target = dht_roomiest(dht, job->entry.layout, is_tried, bytes)) {
        is_tried[target->index] = true;
        if (keeps_min_free && !dht_has_space(dht, target, bytes))
            continue;
        ret = migrate_to(job, target, keeps_min_free ? dht_min_free_share(dht, target) : 0);
        if (!is_refused(job, ret))
            break;
    }
    return ret;
}

/* A subvolume can be emptied even if all others are below min-free-disk. */
static int evacuate(struct file_job *job)
{
    const int ret = migrate_anywhere(job, true);

    return is_refused(job, ret) ? migrate_anywhere(job, false) : ret;
}

/* -EDQUOT: the file would make a nearly full subvolume fuller than the one that it is on. */
static int migrate_to_hashed(struct file_job *job)
{
    struct dht *dht = job->migration.dht;
    struct subvol *source = job->migration.source, *hashed = job->entry.hashed;
    const uint64_t bytes = job->migration.stat.blocks * 512;
    double kept = 0;

    if (job->rebalance->kind != REBALANCE_FORCE) {
        dht_spaces_refresh(dht, NS_PER_S);
        const double fair_share = 0.9 * free_share(dht, source, 0);
        if (!dht_has_space(dht, hashed, bytes) && free_share(dht, hashed, bytes) < fair_share)
            return -EDQUOT;
        kept = MIN(dht_min_free_share(dht, hashed), fair_share);
    }
    const int ret = migrate_to(job, hashed, kept);
    return is_refused(job, ret) ? -EDQUOT : ret;
}

static int move(struct file_job *job)
{
    struct migration *migration = &job->migration;
    struct rebalance *rebalance = job->rebalance;

    int ret = file_names_add(&migration->names, &job->entry.parent->gfid, job->name);
    if (ret == 0)
        ret = migration->source->is_leaving ? evacuate(job) : migrate_to_hashed(job);
    if (ret == 0) {
        rebalance->moved++;
        rebalance->state.files++;
        rebalance->state.bytes += migration->stat.size;
        job->unpaced_bytes += PACER_ENTRY_BYTES;
        yield_to_applications(job);
    }
    if (ret == -EMLINK)
        rebalance_note_links(rebalance, job->entry.parent, job->name);
    return ret == -EMLINK ? 0 : ret;
}

static void job_run(void *arg)
{
    struct file_job *job = arg;
    struct rebalance *rebalance = job->rebalance;

    int ret = job->entry.searches_all        ? finish_rename(job)
              : job->is_linkto               ? tidy_linkto(job)
              : rebalance->pass == PASS_LINK ? create_linkto(job)
                                             : move(job);
    if (ret < 0)
        rebalance_report(rebalance, job->entry.parent, job->name, ret);
    rebalance->work_done += job->work_left;
    rebalance->worker_count--;
    LIST_REMOVE(job, link);
    file_names_fini(&job->migration.names);
    dht_entry_fini(&job->entry);
    inode_unref(job->entry.parent);
    free(job);
}

int rebalance_jobs_push(const struct rebalance *rebalance, struct pending_dirs *dirs)
{
    const struct inode *previous = NULL; /* the jobs of one directory are neighbours */
    int ret = 0;

    for (const struct file_job *job = LIST_FIRST(&rebalance->jobs); job && ret == 0;
         job = LIST_NEXT(job, link)) {
        if (job->entry.parent != previous)
            ret = pending_dirs_push(dirs, &job->entry.parent->gfid, true);
        previous = job->entry.parent;
    }
    return ret;
}

/* Two names of one file are never handled at once. */
static bool may_start(void *arg)
{
    const struct file_job *job = arg;
    const struct rebalance *rebalance = job->rebalance;

    for (const struct file_job *other = LIST_FIRST(&rebalance->jobs); other;
         other = LIST_NEXT(other, link))
        if (gfid_equal(&other->migration.stat.gfid, &job->migration.stat.gfid))
            return false;
    return rebalance->worker_count < rebalance->dht->workers;
}

/* Only emptying a subvolume is worth moving what takes no space or has several hashed places. */
static bool should_move(const struct rebalance *rebalance, const struct subvol *subvol,
                        const struct iatt *stat)
{
    if (rebalance->kind == REBALANCE_REMOVE)
        return subvol->is_leaving;
    return rebalance->kind != REBALANCE_LAYOUT && S_ISREG(stat->mode) && stat->nlink == 1;
}

int rebalance_file(struct rebalance *rebalance, const struct dir_view *dir, struct subvol *subvol,
                   const struct dirent_entry *entry)
{
    struct dht *dht = rebalance->dht;
    int hashed = layout_search(dir->layout, dht_hash(dht, entry->name));
    bool is_linkto = dht_is_linkto(entry->stat, entry->dict),
         is_placed = hashed == (int)subvol->index;
    bool moves = !is_linkto && (!is_placed || subvol->is_leaving) &&
                 should_move(rebalance, subvol, entry->stat);
    bool is_linking = rebalance->pass == PASS_LINK;
    bool is_marked = is_linking && dht_replace_is_marked(entry->dict, dir->inode, entry->name);
    bool is_leftover = !is_linking && rebalance->is_resumed && is_linkto && !is_placed;
    uint64_t work = moves ? entry->stat->blocks * 512 + FILE_WORK : 0;

    if (hashed < 0)
        return -EAGAIN;
    if (is_linking) {
        rebalance->scanned += !is_linkto;
        rebalance->state.scanned = MAX(rebalance->state.scanned, rebalance->scanned);
        rebalance->misplaced += moves;
        const uint64_t own_work = is_placed ? LIST_WORK : LINK_WORK;
        rebalance->work_total += own_work + work;
        rebalance->work_done += own_work;
    }
    if (is_linking ? is_placed && !is_marked && !(is_linkto && rebalance->kind == REBALANCE_REMOVE)
                   : !moves && !is_leftover)
        return 0;
    rebalance->has_tidied |= is_leftover;
    size_t name_size = strlen(entry->name) + 1;
    struct file_job *job = malloc(sizeof(*job) + name_size);
    if (!job)
        return -ENOMEM;
    *job = (struct file_job){
        .rebalance = rebalance,
        .migration = { .dht = dht,
                       .source = subvol,
                       .stat = *entry->stat,
                       .goes_on = note_progress,
                       .pace = pace_copy },
        .entry = { .parent = inode_ref(dir->inode),
                   .name = job->name,
                   .searches_all = is_marked,
                   .layout = layout_ref(dir->layout),
                   .hashed = dht->subvol[hashed] },
        .is_linkto = is_linkto,
        .work_left = is_linking ? 0 : work,
    };
    memcpy(job->name, entry->name, name_size);
    fgroup_wait(&rebalance->workers, may_start, job);
    LIST_INSERT_HEAD(&rebalance->jobs, job, link);
    rebalance->worker_count++;
    if (fgroup_start(&rebalance->workers, "rebalance-file", job_run, job) < 0)
        job_run(job);
    return 0;
}
