/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* After a promotion the secondary may be the former primary. What changed there after its last
 * clean round never arrived here, or only in part, so it is kept until deletes are released. */
#include "core/env.h"
#include "core/log.h"
#include "georep/agent.h"
#include "georep/sync.h"

enum {
    SKEW_S = 2 /* for rounding, and between the servers of a site */
};

/* A release from before the session's start was for an earlier failback. After a clean round both
 * sites have the same data, except for what is held. */
static bool is_protected(const struct sync *sync)
{
    const struct sync_settings *settings = &sync->settings;
    const bool is_released = settings->allows_deletes_s &&
                             settings->allows_deletes_s >= settings->created_s;

    return settings->was_promoted && !is_released && (!sync->clean_s || sync->holds_deletes);
}

/* Waits, so that the session's own changes are in a later second than any unsent one. An earlier
 * release's agent tells no times, so this site's clock must do. */
int failback_begin(struct sync *sync, const struct geo_message *hello)
{
    struct agent_mark mark = { 0 };

    sync->taken_s = hello->stat.mtime.sec ?: sync->settings.created_s;
    sync->greeted_s = hello->stat.atime.sec ?: env_wallclock().tv_sec;
    sync->greeted_ns = env_now_ns();
    const int ret = sync->settings.was_promoted ? agent_mark_load(sync->graph, &mark) : 0;
    if (sync->settings.was_promoted && sync->greeted_s == sync->taken_s)
        env_sleep(NS_PER_S);
    sync->received_s = (int64_t)MIN(mark.clean_s, (uint64_t)INT64_MAX);
    return ret;
}

static bool is_unsent(const struct sync *sync, int64_t time_s)
{
    return time_s >= sync->received_s && time_s <= sync->taken_s;
}

/* Such a ctime is from a clock that was ahead, and not from this session. */
static bool is_in_future(const struct sync *sync, int64_t time_s)
{
    const int64_t elapsed_s = (int64_t)((env_now_ns() - sync->greeted_ns) / NS_PER_S);

    return time_s > sync->greeted_s &&
           (uint64_t)time_s - (uint64_t)sync->greeted_s > (uint64_t)elapsed_s + SKEW_S;
}

/* 1: the times of the secondary's file show a change that it may never have sent. */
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
    const int64_t ctime_s = (int64_t)MIN(remote.offset, (uint64_t)INT64_MAX);
    return S_ISREG(remote.stat.mode) && (is_unsent(sync, remote.stat.mtime.sec) ||
                                         is_unsent(sync, ctime_s) || is_in_future(sync, ctime_s));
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

/* A change that left the same data, size and mtime was one of attributes. */
static int data_check(struct sync *sync, const struct iatt *stat, const struct iatt *remote)
{
    if (remote->size == 0)
        return 0;
    const bool looks_same = stat->size == remote->size && stat->mtime.sec == remote->mtime.sec &&
                            stat->mtime.nsec == remote->mtime.nsec;
    const int ret = looks_same ? file_differs(sync, stat) : 1;

    return ret <= 0 ? ret : change_keep(sync, &stat->gfid) ?: -EPERM;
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

/* A name that is added or removed sets the ctime, which may be the only sign of the change. */
int failback_check_names(struct sync *sync, const struct iatt *stat)
{
    struct iatt remote = { 0 };
    const int ret = S_ISREG(stat->mode) ? change_find(sync, &stat->gfid, &remote) : 0;

    if (ret <= 0 || is_unsent(sync, remote.mtime.sec))
        return MIN(ret, 0);
    return data_check(sync, stat, &remote);
}

int failback_stat(struct sync *sync, const gfid_t *gfid, struct iatt *ret_stat)
{
    TREE_NAMES names = { 0 };
    const int ret = tree_stat(sync->graph, gfid, ret_stat);

    if (ret < 0 || !sync->settings.was_promoted || gfid_equal(gfid, &geo_staging) ||
        tree_names(sync->graph, ret_stat, &names) < 0 || !names.is_complete)
        return ret;
    for (uint32_t i = 0; i < names.count; i++)
        if (!gfid_equal(&names.list[i].parent, &geo_staging))
            return 0;
    return names.count > 0 ? -ENOENT : 0;
}
