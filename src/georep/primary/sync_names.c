/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Makes one name on the secondary what it is on the primary. */
#include "fop/shard_names.h"
#include "georep/files.h"
#include "georep/primary/sync.h"

enum {
    VERSIONS_MAX = 3 /* of a name that are tried, if each is gone before it is opened */
};

/* --- placing ---------------------------------------------------------------------------------- */

static int target_read(struct sync *sync, const gfid_t *gfid, struct readlink_reply *out)
{
    AUTO(inode) inode = inode_get(sync->graph->inodes, gfid);
    int ret = inode ? tree_call(sync->graph, FOP_READLINK,
                                &(struct readlink_args){ .inode = inode, .size = PATH_MAX }, out)
                    : -ENOMEM;

    return ret >= 0 && !out->path ? -EIO : MIN(ret, 0);
}

/* If the secondary has another inode under that name, and the primary has lost it, it is the only
 * copy. It gets the name NAME.held-GFID, which the comparison after the release removes. */
static int occupant_keep(struct sync *sync, const struct tree_entry *entry, const gfid_t *newcomer)
{
    char name[NAME_MAX + 1], text[UUID_TEXT_SIZE];
    struct geo_message request = { .parent = entry->parent, .name = entry->name };
    GEO_MESSAGE occupant = { 0 };
    struct iatt stat;
    int ret = link_call(sync->link, GEO_STAT, &request, &occupant);

    if (ret < 0 || gfid_equal(&occupant.stat.gfid, newcomer))
        return ret == -ENOENT ? 0 : ret;
    ret = failback_stat(sync, &occupant.stat.gfid, &stat);
    if (ret != -ENOENT)
        return ret;
    ret = deletion_check(sync, &occupant.stat.gfid, true);
    if (ret < 0 || !sync->holds_deletes)
        return ret;
    gfid_format(&occupant.stat.gfid, text);
    if (snprintf(name, sizeof(name), "%s.held-%s", entry->name, text) > NAME_MAX)
        snprintf(name, sizeof(name), "held-%s", text);
    request.name = name;
    request.stat = occupant.stat;
    request.data = (const uint8_t *)name; /* a symlink needs a target, but keeps its own */
    request.bytes = 1;
    sync->has_worked = true;
    return link_call(sync->link, GEO_PLACE, &request, NULL);
}

/* how: GEO_MAY_REPLACE or GEO_ONLY_STAGES. */
static int place_send(struct sync *sync, const struct tree_entry *entry, const struct iatt *stat,
                      uint32_t how, struct geo_message *reply)
{
    struct readlink_reply link = { 0 };
    int ret = S_ISLNK(stat->mode) ? target_read(sync, &stat->gfid, &link) : 0;
    struct geo_message request = { .flags = how & GEO_ONLY_STAGES,
                                   .parent = entry->parent,
                                   .name = entry->name,
                                   .stat = *stat,
                                   .data = (const uint8_t *)link.path,
                                   .bytes = link.path ? (uint32_t)strlen(link.path) : 0 };

    ret = ret ?: link_call(sync->link, GEO_PLACE, &request, reply);
    request.flags = GEO_MAY_REPLACE;
    if (ret == -EEXIST && how == GEO_MAY_REPLACE)
        ret = occupant_keep(sync, entry, &stat->gfid)
                  ?: link_call(sync->link, GEO_PLACE, &request, reply);
    readlink_reply_fini(&link);
    sync->has_worked |= (reply->flags & GEO_HAS_CHANGED) != 0;
    sync->has_staged |= (reply->flags & GEO_HAS_PARKED) || gfid_equal(&entry->parent, &geo_staging);
    if (ret == 0 && (reply->flags & GEO_HAS_CHANGED)) /* a failure must not requeue it */
        sync_touch(sync, &entry->parent);
    return ret;
}

/* From the root down, so that no directory is moved below itself. */
static int ancestors_place(struct sync *sync, const gfid_t *dir)
{
    struct step {
        struct tree_entry entry;
        gfid_t gfid;
    };
    AUTO_FREE struct step *steps = NULL;
    size_t count = 0;
    int ret = 0;

    for (gfid_t at = *dir; ret == 0 && !gfid_is_root(&at); at = steps[count++].entry.parent) {
        struct step *more = count < TREE_DEPTH_MAX ? reallocarray(steps, count + 1, sizeof(*steps))
                                                   : NULL;
        if (!more)
            return count < TREE_DEPTH_MAX ? -ENOMEM : -ELOOP;
        steps = more;
        steps[count] = (struct step){ .gfid = at };
        ret = tree_place(sync->graph, &at, &steps[count].entry);
    }
    while (ret == 0 && count-- > 0) {
        GEO_MESSAGE reply = { 0 };
        const struct iatt stat = { .gfid = steps[count].gfid, .mode = S_IFDIR };
        ret = place_send(sync, &steps[count].entry, &stat, GEO_MAY_REPLACE, &reply);
        if (ret == 0 && (reply.flags & GEO_HAS_CHANGED))
            sync_touch(sync, &stat.gfid);
    }
    return ret;
}

static int entry_place(struct sync *sync, const struct tree_entry *entry, const struct iatt *stat,
                       uint32_t how, struct geo_message *reply)
{
    int ret = place_send(sync, entry, stat, how, reply);

    if (ret != -ENOENT && ret != -ELOOP)
        return ret;
    return ancestors_place(sync, &entry->parent) ?: place_send(sync, entry, stat, how, reply);
}

static int inode_stage(struct sync *sync, const struct iatt *stat)
{
    char text[UUID_TEXT_SIZE];
    const struct tree_entry staged = tree_entry_of(&geo_staging, gfid_format(&stat->gfid, text));
    GEO_MESSAGE reply = { 0 };

    return place_send(sync, &staged, stat, GEO_MAY_REPLACE, &reply);
}

static int name_remove(struct sync *sync, const struct tree_entry *entry, unsigned flags);
static int remove_send(struct sync *sync, const struct tree_entry *entry, const gfid_t *gfid,
                       bool may_destroy);

static bool is_incomplete(struct sync *sync, const struct tree_entry *entry)
{
    GEO_MESSAGE named = { 0 };
    GEO_MESSAGE remote = { 0 };

    return link_call(sync->link, GEO_STAT,
                     &(struct geo_message){ .parent = entry->parent, .name = entry->name },
                     &named) == 0 &&
           link_call(sync->link, GEO_STAT, &(struct geo_message){ .stat.gfid = named.stat.gfid },
                     &remote) == 0 &&
           (remote.flags & GEO_IS_PARTIAL);
}

/* Sends all that the file lacks. staged: the reply to GEO_ONLY_STAGES, with a name if it is new. */
static int file_complete(struct sync *sync, const struct tree_entry *entry, const struct iatt *stat,
                         const struct geo_message *staged, bool is_doubtful)
{
    struct work work = work_take(sync, &stat->gfid);

    work.is_doubtful |= is_doubtful;
    work.gets_name = true;
    work.must_fit = is_too_large(sync, entry);
    const int ret = inode_sync(sync, &stat->gfid, &work,
                               staged->name && stat->nlink == 1 ? staged : NULL);
    /* The name's retry covers a new file, but not the work that was due under an older name. */
    if (has_failed(sync, &stat->gfid) || (!staged->name && (work.is_due || ret == -EPERM)))
        sync_note(sync, &stat->gfid, "", ret == -ESTALE ? 0 : ret);
    extents_clear(&work.extents);
    return ret;
}

/* The file gets the name when it is complete. One that has the name stays until then, unless it is
 * incomplete itself and the next attempt needs its room. */
static int file_deliver(struct sync *sync, const struct tree_entry *entry, const struct iatt *stat,
                        unsigned flags, struct geo_message *reply)
{
    GEO_MESSAGE placed = { 0 };
    int ret = entry_place(sync, entry, stat, GEO_ONLY_STAGES, reply);
    const bool replaces = ret == -EEXIST;

    if (replaces || ret == -EINPROGRESS) {
        const bool is_doubtful = replaces ||
                                 (flags & (NAME_IS_COMPARED | NAME_IS_DOUBTFUL | NAME_IS_HEALED));
        ret = file_complete(sync, entry, stat, reply, is_doubtful);
        if (ret == -EPERM && sync->holds_deletes && !replaces && !reply->name)
            ret = 0; /* the secondary keeps its own version, whose names follow the primary's */
        ret = ret ?: entry_place(sync, entry, stat, GEO_MAY_REPLACE, &placed) ?: 1;
    }
    if (ret > 0 && reply->name) {
        const struct tree_entry staged = tree_entry_of(&geo_staging, reply->name);
        (void)remove_send(sync, &staged, &stat->gfid, false); /* or else staging_clear does */
    }
    if ((ret == -ENOSPC || ret == -EDQUOT) && is_incomplete(sync, entry))
        return name_remove(sync, entry, NAME_IS_IN_THE_WAY) ?: ret;
    return ret;
}

/* 0: the inode has the name, and the reply describes it. 1: its data and attributes have been
 * copied too. -ESTALE: it has vanished. */
static int inode_place(struct sync *sync, const struct tree_entry *entry, const struct iatt *stat,
                       unsigned flags, struct geo_message *reply)
{
    if (!S_ISREG(stat->mode))
        return entry_place(sync, entry, stat, GEO_MAY_REPLACE, reply);
    sync_claim(sync, entry, tree_entry_bytes(entry));
    const int ret = file_deliver(sync, entry, stat, flags, reply);
    sync_release(sync, entry, tree_entry_bytes(entry));
    return ret;
}

int names_place(struct sync *sync, const struct iatt *stat)
{
    TREE_NAMES names = { 0 };
    int ret = S_ISDIR(stat->mode) ? ancestors_place(sync, &stat->gfid)
                                  : tree_names(sync->graph, stat, &names);
    bool is_placed = S_ISDIR(stat->mode), waits = false;

    for (uint32_t i = 0; ret >= 0 && i < names.count; i++) {
        GEO_MESSAGE reply = { 0 };
        if (inode_is_gone(sync, &names.list[i].parent))
            continue;
        if (S_ISREG(stat->mode) && awaits_retry(sync, &names.list[i])) {
            waits = true;
            continue;
        }
        ret = inode_place(sync, &names.list[i], stat, 0, &reply);
        is_placed = true;
    }
    if (ret < 0 || is_placed)
        return MIN(ret, 0);
    return waits ? -EALREADY : names.count || inode_is_displaced(sync, stat) ? -ENOENT : -ENODATA;
}

/* Whether a file that no record names needs a job, and how thorough. */
static bool work_judge(const struct sync *sync, const struct iatt *stat,
                       const struct geo_message *remote, struct work *work)
{
    const bool is_recent = is_recently_changed(sync, stat);
    const struct iatt *copy = &remote->stat;

    work->is_doubtful |= sync->may_be_ahead && copy->ctime.sec >= sync->synced_s - CLOCK_MARGIN_S;
    work->is_doubtful |= sync->doubts_data || is_recent || stat->size != copy->size ||
                         iatt_time_compare(stat->mtime, copy->mtime) != 0;
    return work->is_doubtful || is_recent || (remote->flags & GEO_IS_PARTIAL) ||
           (sync->lacks_records && may_have_blocks(sync, stat, copy->size)) ||
           stat->mode != copy->mode || stat->uid != copy->uid || stat->gid != copy->gid;
}

static int name_copy(struct sync *sync, const struct tree_entry *entry, const struct iatt *stat,
                     unsigned flags)
{
    GEO_MESSAGE reply = { 0 };
    const int ret = inode_place(sync, entry, stat, flags, &reply);

    if (ret > 0)
        return 0;
    if (ret < 0)
        return ret == -ENOENT && inode_is_gone(sync, &entry->parent) ? 0 : ret;
    if ((flags & NAME_IS_HEALED) && (reply.flags & GEO_HAS_CHANGED))
        flags |= NAME_IS_COMPARED;
    if (S_ISDIR(stat->mode) && (flags & NAME_IS_COMPARED))
        walk_push(sync, &stat->gfid);
    else if (S_ISDIR(stat->mode))
        sync_touch(sync, &stat->gfid);
    if (S_ISDIR(stat->mode))
        return 0;
    struct work work = work_take(sync, &stat->gfid);
    work.is_doubtful |= (flags & NAME_IS_DOUBTFUL) != 0;
    if (!(flags & NAME_IS_COMPARED) || work_judge(sync, stat, &reply, &work) || work.is_due)
        sync_note(sync, &stat->gfid, "",
                  inode_sync(sync, &stat->gfid, &work, stat->nlink > 1 ? NULL : &reply));
    extents_clear(&work.extents);
    return 0;
}

/* --- removing --------------------------------------------------------------------------------- */

int secondary_list(struct sync *sync, const gfid_t *dir, secondary_name_fn *fn, void *arg)
{
    struct geo_message request = { .stat.gfid = *dir };
    const char *name;

    do {
        GEO_MESSAGE reply = { 0 };
        int ret = link_call(sync->link, GEO_LIST, &request, &reply);
        struct reader r = reader_of((void *)(uintptr_t)reply.data, reply.bytes);
        while (ret == 0 && reader_left(&r) > 0 && (ret = reader_name(&r, &name)) == 0)
            fn(arg, name);
        if (ret < 0)
            return ret;
        request.count = reply.count;
    } while (request.count);
    return 0;
}

static int remove_send(struct sync *sync, const struct tree_entry *entry, const gfid_t *gfid,
                       bool may_destroy)
{
    const struct geo_message request = { .flags = may_destroy ? GEO_MAY_DESTROY : 0,
                                         .parent = entry->parent,
                                         .name = entry->name,
                                         .stat.gfid = *gfid };

    if (may_destroy && !gfid_equal(gfid, &geo_staging)) {
        assert(!sync->holds_deletes);
        assert(!sync->settings.ignores_deletes || gfid_equal(&entry->parent, &geo_staging));
    }
    sync->has_worked = true;
    sync_touch(sync, &entry->parent);
    return link_call(sync->link, GEO_REMOVE, &request, NULL);
}

/* Self-heal has set the inode aside, perhaps for good. It waits in the staging directory, unless
 * another job of this round finds its name. */
static int name_park(struct sync *sync, const struct tree_entry *entry, const struct iatt *stat,
                     unsigned flags)
{
    if (gfid_equal(&entry->parent, &geo_staging)) {
        sync->keeps_parked = true;
        return 0;
    }
    if (flags & NAME_IS_DOOMED)
        return inode_stage(sync, stat) ?: remove_send(sync, entry, &stat->gfid, false);
    walk_doom(sync, entry, NULL);
    return 0;
}

/* A partial file whose only name is in the staging directory must not keep the secondary full.
 * It stays marked as partial, so the next attempt compares all of it. */
static int staged_empty(struct sync *sync, const struct tree_entry *entry, const struct iatt *stat)
{
    const struct geo_message hole = { .stat.gfid = stat->gfid, .count = stat->size };

    assert(gfid_equal(&entry->parent, &geo_staging));
    if (!sync->lacks_space || sync->holds_deletes || stat->size == 0 || !is_incomplete(sync, entry))
        return 0;
    return link_call(sync->link, GEO_WRITE, &hole, NULL);
}

/* The primary has the inode under other names, which the secondary gets first. */
static int name_withdraw(struct sync *sync, const struct tree_entry *entry, const struct iatt *stat,
                         unsigned flags)
{
    struct iatt again;
    int ret = S_ISDIR(stat->mode) ? -EBUSY : remove_send(sync, entry, &stat->gfid, false);

    if (ret != -EBUSY)
        return ret;
    ret = names_place(sync, stat);
    if (ret == -EALREADY && gfid_equal(&entry->parent, &geo_staging))
        return staged_empty(sync, entry, stat) ?: name_park(sync, entry, stat, flags);
    if (ret == -ENOENT && inode_is_gone(sync, &stat->gfid) &&
        tree_stat(sync->graph, &stat->gfid, &again) == 0)
        return name_park(sync, entry, stat, flags);
    return ret ?: remove_send(sync, entry, &stat->gfid, false);
}

/* The primary lacks the name. A directory that is not empty is walked, and comes up again. */
static int name_remove(struct sync *sync, const struct tree_entry *entry, unsigned flags)
{
    const bool is_staged = gfid_equal(&entry->parent, &geo_staging);
    GEO_MESSAGE remote = { 0 };
    struct iatt stat;
    int ret = link_call(sync->link, GEO_STAT,
                        &(struct geo_message){ .parent = entry->parent, .name = entry->name },
                        &remote);

    if (ret < 0)
        return ret == -ENOENT ? 0 : ret;
    ret = failback_stat(sync, &remote.stat.gfid, &stat);
    if (ret != -ENOENT)
        return ret ?: name_withdraw(sync, entry, &stat, flags);
    ret = deletion_check(sync, &remote.stat.gfid, false);
    if (ret < 0 || (!is_staged && (sync->settings.ignores_deletes || sync->holds_deletes)))
        return ret;
    if (geo_volume_epoch(sync->live) != sync->epoch) /* the next round sees what has been lost */
        return -EAGAIN;
    if (!(flags & NAME_IS_IN_THE_WAY) && removal_defer(sync, entry, &remote.stat.gfid))
        return 1;
    ret = remove_send(sync, entry, &remote.stat.gfid, !sync->holds_deletes);
    if (ret == -EBUSY && sync->holds_deletes)
        return 0;
    if (!S_ISDIR(remote.stat.mode) || (ret != -ENOTEMPTY && ret != -EEXIST))
        return ret;
    if (flags & NAME_IS_DOOMED)
        return sync->settings.ignores_deletes ? 0 : -ENOTEMPTY;
    walk_doom(sync, entry, &remote.stat.gfid);
    return 0;
}

static void staged_add(void *jobs, const char *name)
{
    jobs_add(jobs, &geo_staging, name, 0);
}

int staging_clear(struct sync *sync)
{
    struct jobs jobs;

    sync->has_staged = sync->keeps_parked = false;
    jobs_init(&jobs, sync);
    int ret = secondary_list(sync, &geo_staging, staged_add, &jobs);
    jobs_finish(&jobs);
    if (ret < 0)
        return ret == -ENOENT ? 0 : ret;
    walk_run(sync);
    const struct tree_entry entry = tree_entry_of(&gfid_root, GEO_STAGING_NAME);
    ret = remove_send(sync, &entry, &geo_staging, true);
    return ret == -ENOTEMPTY || ret == -EEXIST ? 0 : ret;
}

/* No secondary takes these two, so they stay on the list of failures while the primary has them.
 * A promoted volume may still have a staging directory of its own. */
static int reserved_check(struct sync *sync, const struct tree_entry *entry)
{
    struct iatt stat;
    int ret = tree_lookup(sync->graph, &entry->parent, entry->name, &stat);

    return ret == -ENOENT || (ret == 0 && gfid_equal(&stat.gfid, &geo_staging)) ? 0 : ret ?: -EPERM;
}

static int name_try(struct sync *sync, const struct tree_entry *entry, unsigned flags)
{
    struct iatt stat;

    if (gfid_is_root(&entry->parent) &&
        (strcmp(entry->name, GEO_STAGING_NAME) == 0 || strcmp(entry->name, SHARD_DIR_NAME) == 0))
        return flags & NAME_ONLY_REMOVES ? 0 : reserved_check(sync, entry);
    int ret = gfid_equal(&entry->parent, &geo_staging)
                  ? -ENOENT
                  : tree_lookup(sync->graph, &entry->parent, entry->name, &stat);
    if (ret == -ENOENT)
        return name_remove(sync, entry, flags);
    return ret < 0 || (flags & NAME_ONLY_REMOVES) ? ret : name_copy(sync, entry, &stat, flags);
}

int name_sync(struct sync *sync, const struct tree_entry *entry, unsigned flags)
{
    int ret = -ESTALE;

    for (unsigned i = 0; ret == -ESTALE && i < VERSIONS_MAX; i++)
        ret = name_try(sync, entry, flags);
    return ret;
}
