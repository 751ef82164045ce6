/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* After a promotion the secondary may be the former primary. What changed there after its last
 * clean round never arrived here, or only in part, so it is kept until deletes are released. The
 * agent says which files have no such changes (agent_unsent.c).
 * The same holds for what was written to a secondary while it was promoted. */
#include "core/log.h"
#include "georep/primary/sync.h"

/* A release from before the session's start was for an earlier failback. After a clean round both
 * sites have the same data, except for what is held. A release that counts has ended the hold. */
static bool is_protected(const struct sync *sync)
{
    const struct sync_settings *settings = &sync->settings;
    const bool is_released = settings->allows_deletes_s &&
                             settings->allows_deletes_s >= settings->created_s;

    return !sync->overwrites && (settings->was_promoted || sync->was_secondary_promoted) &&
           (sync->holds_deletes || (!is_released && !sync->clean_s));
}

/* 1: the secondary's file may have a change that it never sent. */
static int change_find(struct sync *sync, const gfid_t *gfid, struct iatt *ret_stat)
{
    GEO_MESSAGE remote = { 0 };

    if (!is_protected(sync))
        return 0;
    const int ret = link_call(sync->link, GEO_STAT, &(struct geo_message){ .stat.gfid = *gfid },
                              &remote);
    if (ret < 0)
        return ret == -ENOENT ? 0 : ret;
    *ret_stat = remote.stat;
    return S_ISREG(remote.stat.mode) && !(remote.flags & GEO_IS_SENT);
}

static int change_keep(struct sync *sync, const gfid_t *gfid)
{
    FLOCK(&sync->removals.reading);
    char text[UUID_TEXT_SIZE];

    if (sync->holds_deletes)
        return 0;
    log_error("gsyncd", 0, "the secondary has changes to gfid %s that it never sent",
              gfid_format(gfid, text));
    sync->error = sync_hold(sync) ?: sync->error;
    return sync->error;
}

/* With the same data, size and mtime, the change has arrived after all. */
static int data_check(struct sync *sync, const struct iatt *stat, const struct iatt *remote)
{
    if (remote->size == 0)
        return 0;
    const bool looks_same = stat->size == remote->size && stat->mtime.sec == remote->mtime.sec &&
                            stat->mtime.nsec == remote->mtime.nsec;
    const int ret = looks_same ? file_differs(sync, stat) : 1;

    if (ret <= 0)
        return ret ?: 1;
    return change_keep(sync, &stat->gfid) ?: -EPERM;
}

int failback_check_delete(struct sync *sync, const gfid_t *gfid)
{
    struct iatt remote = { 0 };
    const int ret = change_find(sync, gfid, &remote);

    return ret <= 0 ? ret : change_keep(sync, gfid);
}

int failback_check_write(struct sync *sync, const struct iatt *stat)
{
    struct iatt remote = { 0 };
    const int ret = change_find(sync, &stat->gfid, &remote);

    return ret <= 0 ? ret : data_check(sync, stat, &remote);
}

int failback_stat(struct sync *sync, const gfid_t *gfid, struct iatt *ret_stat)
{
    TREE_NAMES names = { 0 };
    const int ret = tree_stat(sync->graph, gfid, ret_stat);

    if (ret == 0 &&
        (tree_is_trashed(sync->graph, ret_stat) > 0 || inode_is_displaced(sync, ret_stat)))
        return -ENOENT;
    if (ret < 0 || !sync->settings.was_promoted || gfid_equal(gfid, &geo_staging) ||
        tree_names(sync->graph, ret_stat, &names) < 0 || !names.is_complete)
        return ret;
    for (uint32_t i = 0; i < names.count; i++)
        if (!gfid_equal(&names.list[i].parent, &geo_staging))
            return 0;
    return names.count > 0 ? -ENOENT : 0;
}
