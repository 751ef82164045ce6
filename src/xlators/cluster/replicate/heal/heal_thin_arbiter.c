/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Clears the thin arbiter's accusation of a brick once nothing is left to heal on it. */
#include <errno.h>

#include "graph/gate.h"
#include "xlators/cluster/replicate/heal/heal_job.h"

struct search {
    struct crawl crawl;
    bool has_found;
};

/* A transaction that is still dirty may have told the thin arbiter but not yet the good brick. The
 * lock waits for it to finish. */
static void entry_examine(struct crawl *crawl, struct heal *heal, int ret)
{
    struct search *search = container_of(crawl, struct search, crawl);

    for (unsigned type = 0; type < MARK_KINDS && ret == 0 && !search->has_found; type++) {
        HEAL_LOCK lock = heal_lock_of(heal, type);
        if (lock.is_entry && !S_ISDIR(heal_stat(heal, crawl->brick)->mode))
            break;
        ret = heal_lock(&lock);
        if (ret == 0)
            ret = heal_inspect_all(heal);
        search->has_found |= !heal_is_clean(&replica_job(heal)->marks[type]);
    }
    search->has_found |= ret < 0;
}

/* GlusterFS clients cache the thin arbiter's verdict for as long as they hold this lock. */
static int notify_lock(const struct thin_arbiter *seen, uint32_t type)
{
    struct replicate *rep = replicate_of(seen->view.cluster);
    const struct inodelk_args args = {
        .inode = seen->file,
        .cmd = type == RANGE_UNLOCK ? LOCK_CMD_TRY : LOCK_CMD_WAIT,
        .type = type,
        .lock = { .type = type, .owner = seen->view.call.owner },
        .domain = "afr.ta.dom-notify",
    };
    struct inodelk_reply reply = { 0 };
    int ret = view_send(&seen->view, rep->cluster.count, FOP_INODELK, &args, &reply);

    inodelk_reply_fini(&reply);
    return ret;
}

/* Unless a client has accused the brick again since `seen` was read. */
static int accusation_clear(const struct thin_arbiter *seen)
{
    struct mark_delta delta = { .is_durable = true };
    struct thin_arbiter now;
    int ret = notify_lock(seen, RANGE_WRITE);
    if (ret < 0)
        return ret;

    for (unsigned i = 0; i < ARRAY_SIZE(seen->pending); i++)
        for (unsigned type = 0; type < MARK_KINDS; type++)
            delta.pending[i][type] = (int32_t)(0 - seen->pending[i][type]);
    ret = thin_arbiter_begin(replicate_of(seen->view.cluster), &now);
    if (ret == 0 && memcmp(now.pending, seen->pending, sizeof(now.pending)) != 0)
        ret = -EAGAIN;
    if (ret == 0)
        ret = thin_arbiter_add(&now, &delta);
    thin_arbiter_end(&now);
    (void)notify_lock(seen, RANGE_UNLOCK); /* a lost connection releases it too */
    return ret;
}

int heal_thin_arbiter(struct healer *healer)
{
    static const struct thin_arbiter clean;
    struct graph *graph = healer->xl->graph;
    struct search search = { .crawl = {
                                 .healer = healer, .visit = entry_examine, .visits_busy = true } };
    struct thin_arbiter seen;

    graph_enter(graph);
    int ret = thin_arbiter_begin(healer->xl->state, &seen);
    AUTO(inode) file = ret == 0 ? inode_ref(seen.file) : NULL;
    thin_arbiter_end(&seen);
    graph_leave(graph);
    if (ret < 0 || memcmp(seen.pending, clean.pending, sizeof(clean.pending)) == 0)
        return ret;

    for (; search.crawl.brick < ARRAY_SIZE(seen.pending) && ret == 0; search.crawl.brick++)
        ret = crawl_index(&search.crawl);
    if (ret < 0 || search.has_found)
        return ret < 0 ? ret : -EAGAIN;
    seen.file = file;
    graph_enter(graph);
    ret = accusation_clear(&seen);
    graph_leave(graph);
    return ret;
}
