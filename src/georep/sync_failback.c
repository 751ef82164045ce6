/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* After a promotion the secondary may be the former primary. What changed there after its last
 * clean round never arrived here, or only in part, so it is kept until deletes are released. */
#include "core/log.h"
#include "georep/agent.h"
#include "georep/sync.h"

static bool is_protected(const struct sync *sync)
{
    return sync->settings.was_promoted && !sync->settings.allows_deletes_s;
}

int failback_begin(struct sync *sync)
{
    struct agent_mark mark = { 0 };
    const int ret = is_protected(sync) ? agent_mark_load(sync->graph, &mark) : 0;

    sync->received_s = (int64_t)MIN(mark.clean_s, (uint64_t)INT64_MAX);
    return ret;
}

/* Later times are of this session's own changes. */
static bool is_unsent(const struct sync *sync, int64_t time_s)
{
    return time_s >= sync->received_s && time_s < sync->settings.created_s;
}

int failback_check(struct sync *sync, const gfid_t *gfid)
{
    GEO_MESSAGE remote = { 0 };
    char text[UUID_TEXT_SIZE];

    if (!is_protected(sync))
        return 0;
    const int ret = link_call(sync->link, GEO_STAT, &(struct geo_message){ .stat.gfid = *gfid },
                              &remote);
    if (ret < 0 || !S_ISREG(remote.stat.mode) ||
        !(is_unsent(sync, remote.stat.mtime.sec) || is_unsent(sync, (int64_t)remote.offset)))
        return ret == -ENOENT ? 0 : ret;
    FLOCK(&sync->removals.reading);
    if (sync->holds_deletes)
        return 1;
    log_error("gsyncd", 0, "the secondary has changes to gfid %s that it never sent",
              gfid_format(gfid, text));
    sync->error = sync_hold(sync) ?: sync->error;
    return sync->error ?: 1;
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
