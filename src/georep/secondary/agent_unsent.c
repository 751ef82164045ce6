/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* In a failback this volume is the former primary. Its journals tell which files have changed since
 * the position up to which the other site has everything. Those get an xattr before the session
 * changes anything, so the verdict outlasts the journals and no time is ever compared.
 * Promises: a file counts as sent only on evidence. Without the journals, that is its having been
 *           found equal to the other site's file, or created by this session. */
#include "georep/secondary/agent.h"

#include "core/env.h"
#include "fop/keys.h"
#include "georep/files.h"
#include "journal/feed.h"

enum {
    SEEN_MAX = 100000 /* beyond it, a file may be marked twice */
};

static int verdict_store(struct agent *agent, const gfid_t *gfid, const char *name)
{
    const uint64_t grant = htobe64(agent->mark.grant);

    return agent_set_xattr(agent, gfid, name, &grant, sizeof(grant));
}

static bool has_verdict(const struct agent *agent, const struct dict *xattrs, const char *name)
{
    const struct dict_value *value = dict_get(xattrs, name);
    const uint64_t grant = htobe64(agent->mark.grant);

    return value && value->data && value->bytes == sizeof(grant) &&
           memcmp(value->data, &grant, sizeof(grant)) == 0;
}

int agent_file_is_sent(struct agent *agent, const gfid_t *gfid)
{
    AUTO(dict) xattrs = NULL;

    if (agent->mark.flags & GEO_HAS_NO_UNSENT)
        return 1;
    const int ret = geo_file_xattrs(agent->graph, gfid, NULL, &xattrs);
    if (ret < 0)
        return ret;
    return has_verdict(agent, xattrs, RECEIVED_XATTR) ||
           ((agent->mark.flags & GEO_KNOWS_UNSENT) && !has_verdict(agent, xattrs, UNSENT_XATTR));
}

int agent_file_receive(struct agent *agent, const gfid_t *gfid)
{
    const int ret = agent->may_fail_back ? agent_file_is_sent(agent, gfid) : 1;

    return ret == 0 ? verdict_store(agent, gfid, RECEIVED_XATTR) : MIN(ret, 0);
}

/* --- reading the journals --------------------------------------------------------------------- */

struct search {
    struct agent *agent;
    bool is_sharded;
    struct map seen; /* gfids */
};

/* A block stands for its file, and has a record of its removal if it is gone. */
static int inode_mark(struct search *search, const gfid_t *gfid)
{
    struct graph *graph = search->agent->graph;
    struct iatt stat;
    uint64_t number;
    gfid_t owner;

    if (gfid_is_null(gfid) || gfid_is_root(gfid) || tree_is_private(gfid, "") ||
        map_get(&search->seen, gfid, sizeof(*gfid)))
        return 0;
    if (search->seen.count >= SEEN_MAX)
        map_clear(&search->seen, NULL);
    if (!map_put(&search->seen, gfid, sizeof(*gfid)))
        return -ENOMEM;
    int ret = search->is_sharded ? tree_is_block(graph, gfid, &owner, &number) : 0;
    const gfid_t *file = ret > 0 ? &owner : gfid;
    ret = ret < 0 ? ret : tree_stat(graph, file, &stat);
    if (ret < 0)
        return ret == -ENOENT ? 0 : ret;
    return S_ISREG(stat.mode) ? verdict_store(search->agent, file, UNSENT_XATTR) : 0;
}

/* A new name counts too: the other site may have deleted the file under its old one. */
static int record_mark(void *search, unsigned brick, const struct journal_record *record)
{
    uint64_t number;
    gfid_t file;

    (void)brick;
    if (record->name && tree_entry_is_block(&record->parent, record->name, &file, &number))
        return inode_mark(search, &file);
    if (record->kind == JOURNAL_DATA || record->kind == JOURNAL_ADDED)
        return inode_mark(search, &record->gfid);
    return 0;
}

int agent_unsent_mark(struct agent *agent, const json_t *position, char why[FEED_WHY_SIZE])
{
    struct search search = { agent, tree_is_sharded(agent->graph), map_of(0) };
    AUTO(feed) feed = NULL;
    int ret = position ? feed_open(agent->graph, position, &feed)
                       : feed_open_span(agent->graph, agent->promotion.time_s * NS_PER_S,
                                        UINT64_MAX, &feed);

    ret = ret ?: feed_read(feed, record_mark, &search);
    map_clear(&search.seen, NULL);
    if (ret < 0)
        return ret;
    assert(!feed_has_more(feed));
    return feed_judge(feed, why) == FEED_COMPLETE ? 0 : -ENODATA;
}

static int record_refuse(void *arg, unsigned brick, const struct journal_record *record)
{
    (void)arg, (void)brick, (void)record;
    return -ENOTEMPTY;
}

bool agent_volume_is_unchanged(struct graph *graph, const struct promotion *promotion)
{
    AUTO(feed) feed = NULL;
    char why[FEED_WHY_SIZE];

    return feed_open_span(graph, promotion->time_s * NS_PER_S, UINT64_MAX, &feed) == 0 &&
           feed_read(feed, record_refuse, NULL) == 0 && feed_judge(feed, why) == FEED_COMPLETE;
}
