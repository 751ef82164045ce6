/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "georep/points/verify.h"

#include "core/log.h"
#include "georep/files.h"
#include "georep/points/undo.h"
#include "rpc/json_fields.h"
#include "rpc/json_name.h"

enum {
    CHECKS_AT_ONCE = 64,
    LISTED_MAX = 4000, /* fewer than fit on the list of failures */
    LINES_MAX = 1000,
};

static const struct job_type verify_job = { .name = "geo-verify", .unit = "names" };

struct difference {
    gfid_t gfid; /* if both sites have that inode under the name */
    const char *what;
};

struct verification {
    struct sync *sync;
    struct job job;
    struct fgroup checks;
    struct map pending;     /* directories */
    struct map differences; /* by struct tree_entry */
    gfid_t dir;             /* that is being listed */
    uint64_t names;
    int error;
};

struct check {
    struct verification *verification;
    struct tree_entry entry;
    bool is_secondarys;
    struct difference found;
};

/* Replicas may differ in the nanoseconds of a time, and sets in a directory's. */
static const char *stat_compare(const struct iatt *own, const struct iatt *copy)
{
    if (own->mode != copy->mode || own->uid != copy->uid || own->gid != copy->gid)
        return "the owner or mode differs";
    if (S_ISDIR(own->mode))
        return NULL;
    if (own->size != copy->size)
        return "the size differs";
    return own->mtime.sec != copy->mtime.sec ? "the modification time differs" : NULL;
}

static int inode_compare(struct check *check, const struct iatt *stat,
                         const struct geo_message *copy)
{
    struct sync *sync = check->verification->sync;
    uint64_t sum;
    int ret = geo_file_xattrs_sum(sync->graph, &stat->gfid, sync->settings.keeps, &sum);

    check->found = (struct difference){ stat->gfid, stat_compare(stat, &copy->stat) };
    if (ret < 0 || check->found.what)
        return ret;
    ret = S_ISREG(stat->mode) ? file_differs(sync, stat) : 0;
    if (ret > 0)
        check->found.what = "the data differs";
    else if ((copy->flags & GEO_SUMS_XATTRS) && sum != copy->count)
        check->found.what = "the ACLs or xattrs differ";
    return MIN(ret, 0);
}

static int name_compare(struct check *check)
{
    struct verification *verification = check->verification;
    struct sync *sync = verification->sync;
    const struct geo_message request = { .flags = GEO_SUMS_XATTRS | sync->settings.keeps,
                                         .parent = check->entry.parent,
                                         .name = check->entry.name };
    GEO_MESSAGE copy = { 0 };
    struct iatt stat;
    int ret = tree_lookup(sync->graph, &request.parent, request.name, &stat);

    if (check->is_secondarys && ret == -ENOENT)
        check->found.what = "only the secondary has it";
    if (check->is_secondarys || ret < 0)
        return ret == -ENOENT ? 0 : ret;
    job_progress(&verification->job, ++verification->names, 0);
    ret = link_call(sync->link, GEO_STAT, &request, &copy);
    if (ret == -ENOENT || (ret == 0 && !gfid_equal(&stat.gfid, &copy.stat.gfid))) {
        check->found.what = ret < 0 ? "the secondary lacks it" : "the secondary has another file";
        return 0;
    }
    if (ret == 0 && S_ISDIR(stat.mode) &&
        !map_put(&verification->pending, &stat.gfid, sizeof(gfid_t)))
        return -ENOMEM;
    return ret ?: inode_compare(check, &stat, &copy);
}

/* A file that cannot be read is a difference. A brick or link that is down ends the run. */
static void check_run(void *arg)
{
    AUTO_FREE struct check *check = arg;
    struct verification *verification = check->verification;
    const int ret = name_compare(check);

    if (ret == -EIO || ret == -ENOENT || ret == -ESTALE || ret == -EAGAIN)
        check->found.what = "one of the sites cannot read it";
    else if (ret < 0)
        verification->error = ret;
    if (!check->found.what || verification->error)
        return;
    struct difference *stored = map_put(&verification->differences, &check->entry,
                                        tree_entry_bytes(&check->entry));
    if (stored)
        *stored = check->found;
    else
        verification->error = -ENOMEM;
}

static void check_start(struct verification *verification, const char *name, bool is_secondarys)
{
    if (verification->error ||
        (gfid_is_root(&verification->dir) && strcmp(name, GEO_STAGING_NAME) == 0))
        return;
    struct check *check = malloc(sizeof(*check));
    if (!check) {
        verification->error = -ENOMEM;
        return;
    }
    *check = (struct check){ verification, tree_entry_of(&verification->dir, name),
                             .is_secondarys = is_secondarys };
    if (fgroup_start(&verification->checks, "verify", check_run, check) < 0)
        check_run(check);
}

static int primary_name_check(void *arg, const char *name, const struct iatt *stat)
{
    struct verification *verification = arg;

    (void)stat;
    check_start(verification, name, false);
    return verification->error;
}

static void secondary_name_check(void *verification, const char *name)
{
    check_start(verification, name, true);
}

static bool has_pending(void *verification)
{
    return ((const struct verification *)verification)->pending.count > 0;
}

static int tree_compare(struct verification *verification)
{
    struct sync *sync = verification->sync;
    int ret = map_put(&verification->pending, &gfid_root, sizeof(gfid_t)) ? 0 : -ENOMEM;

    fgroup_init(&verification->checks, CHECKS_AT_ONCE);
    while (ret == 0 && has_pending(verification)) {
        void *latest = map_last(&verification->pending);
        verification->dir = *(const gfid_t *)map_key(&verification->pending, latest);
        map_remove(&verification->pending, latest);
        ret = tree_list(sync->graph, &verification->dir, primary_name_check, verification);
        if (ret == -ENOENT) /* it has just been removed */
            ret = 0;
        else if (ret == 0 && !sync->settings.ignores_deletes)
            ret = secondary_list(sync, &verification->dir, secondary_name_check, verification);
        fgroup_wait(&verification->checks, has_pending, verification);
    }
    fgroup_wait(&verification->checks, NULL, NULL);
    fgroup_fini(&verification->checks);
    return ret ?: verification->error;
}

static void difference_report(struct sync *sync, const struct tree_entry *entry,
                              const struct difference *difference, json_t *result)
{
    AUTO_FREE char *dir = tree_path(sync->graph, &entry->parent);
    AUTO_FREE char *path = path_join(dir ?: "...", entry->name);

    log_warn("gsyncd", 0, "verify: /%s: %s", path ?: entry->name, difference->what);
    field_add(result, "differences", 1);
    if (field_count(result, "lines") < LINES_MAX)
        field_append(result, "lines",
                     message_to_json("/%s: %s", path ?: entry->name, difference->what));
    if (field_number(result, "differences") > LISTED_MAX)
        sync->needs_comparison = sync->doubts_data = true;
    else if (gfid_is_null(&difference->gfid))
        sync_note(sync, &entry->parent, entry->name, -EUCLEAN);
    else
        sync_note(sync, &difference->gfid, "", -EUCLEAN);
}

static int differences_report(const struct verification *verification, json_t *result)
{
    struct sync *sync = verification->sync, *changes = NULL;
    const struct difference *difference;
    const bool may_be_unsent = !sync->frozen.before && verification->differences.count > 0;
    const int ret = may_be_unsent ? changes_collect(sync->live, sync->position, &changes) : 0;

    if (ret < 0)
        return ret;
    field_put(result, "names", json_integer((json_int_t)verification->names));
    field_put(result, "differences", json_integer(0));
    field_put(result, "lines", json_array());
    map_each(&verification->differences, difference) {
        const struct tree_entry *entry = map_key(&verification->differences, difference);
        if (!changes || (!map_get(&changes->names, entry, tree_entry_bytes(entry)) &&
                         !map_get(&changes->work, &difference->gfid, sizeof(gfid_t))))
            difference_report(sync, entry, difference, result);
    }
    changes_free(changes);
    return 0;
}

int verify_run(struct sync *sync, json_t *result)
{
    struct verification verification = { .sync = sync,
                                         .pending = map_of(0),
                                         .differences = map_of(sizeof(struct difference)) };

    job_begin(&verification.job, &verify_job, &(struct job_target){ .subject = sync->name });
    const int ret = tree_compare(&verification) ?: differences_report(&verification, result);
    job_end(&verification.job);
    map_clear(&verification.pending, NULL);
    map_clear(&verification.differences, NULL);
    return ret;
}
