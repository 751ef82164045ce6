/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which bricks may be read. The marks of a quorum decide. The result is cached for a second, and
 * dropped when a brick comes or goes, when this client blames one, and on open and lock. */
#include "fop/fop_codec.h"
#include "xlators/cluster/replicate/burst.h"
#include "xlators/cluster/replicate/operations.h"

#define CACHE_NS NS_PER_S

struct sources_stamp sources_stamp(const struct replicate *rep)
{
    return (struct sources_stamp){ .epoch = rep->epoch, .ns = env_now_ns() };
}

replica_set sources_of(const struct replicate *rep, const struct marks *marks, enum mark_kind kind)
{
    replica_set sources = marks_sources(rep, marks, kind);

    return !sources && kind == MARK_ENTRY && marks->known == rep->all ? rep->all : sources;
}

int sources_missing(const struct replicate *rep, const gfid_t *gfid, replica_set known)
{
    char text[UUID_TEXT_SIZE];

    gfid_format(gfid, text);
    if (known == rep->all) {
        log_error(rep->xl, 0, "gfid %s is in split-brain: see 'volume heal VOLUME info'", text);
        return -EIO;
    }
    log_error(rep->xl, 0, "no connected brick has an up-to-date copy of gfid %s", text);
    return -ENOTCONN;
}

unsigned sources_choose(const struct replicate *rep, const gfid_t *gfid, replica_set set)
{
    replica_set preferred = rep->read_preference, local = 0;

    if (set & rep->data_bricks)
        set &= rep->data_bricks;
    if (set & preferred)
        return replica_first(preferred);
    for_each_replica(i, rep->choose_local ? set : 0)
        if (xlator_link(rep->xl->children[i]).is_local)
            local |= REPLICA(i);
    if (local)
        set = local;
    uint64_t skip = rep->read_hash_mode ? gfid_ino(gfid) % replica_count(set) : 0;
    for (; skip > 0; skip--)
        set &= set - 1;
    return replica_first(set);
}

static const struct iatt *stat_of(const struct fanout *fan, unsigned child)
{
    return fop_reply_stat(fan->leg[child].op, &fan->leg[child].reply);
}

/* Self-heal keeps the largest of the copies that nobody blames, so readers see that one too. */
static replica_set largest(const struct fanout *fan, replica_set set)
{
    uint64_t size = 0;

    for_each_replica(i, set)
        size = MAX(size, stat_of(fan, i)->size);
    for_each_replica(i, set)
        if (stat_of(fan, i)->size < size)
            set &= ~REPLICA(i);
    return set;
}

static void store(struct replicate *rep, const struct iatt *stat, struct sources_stamp stamp,
                  const replica_set readable[MARK_KINDS])
{
    AUTO(inode) inode = inode_get(rep->xl->graph->inodes, &stat->gfid);
    struct replica_inode *state = inode ? replica_inode_of(rep, inode) : NULL;

    HOLD(&rep->mutex);
    if (!state || !stamp.epoch || stamp.ns < state->checked_ns)
        return;
    memcpy(state->readable, readable, sizeof(state->readable));
    state->epoch = stamp.epoch;
    state->checked_ns = stamp.ns;
    state->is_large = stat->size > EARLY_WRITE_FILE_BYTES_MAX;
}

static void find_readable(const struct replicate *rep, const struct fanout *fan,
                          replica_set holders, replica_set readable[MARK_KINDS])
{
    uint32_t mode = stat_of(fan, replica_first(holders))->mode;
    struct marks marks;

    marks_from_replies(rep, fan, &marks);
    marks.known = holders;
    readable[MARK_METADATA] = sources_of(rep, &marks, MARK_METADATA);
    readable[MARK_ENTRY] = S_ISDIR(mode) ? sources_of(rep, &marks, MARK_ENTRY) : holders;
    readable[MARK_DATA] = readable[MARK_ENTRY];
    if (S_ISREG(mode))
        readable[MARK_DATA] = largest(fan, sources_of(rep, &marks, MARK_DATA));
}

int sources_take_reply(struct replicate *rep, struct fanout *fan, replica_set holders,
                       struct sources_stamp stamp, void *reply)
{
    enum fop op = fan->leg[replica_first(holders)].op;
    const struct iatt any = *stat_of(fan, replica_first(holders));
    replica_set readable[MARK_KINDS];

    find_readable(rep, fan, holders, readable);
    store(rep, &any, stamp, readable);
    replica_set content = readable[MARK_DATA], metadata = readable[MARK_METADATA];
    /* Paths must resolve despite split-brain, so that it can be inspected and repaired. */
    if ((!content || !metadata) && holders != rep->all && !S_ISDIR(any.mode))
        return sources_missing(rep, &any.gfid, holders);
    content = content ? content : holders;
    metadata = metadata ? metadata : holders;
    if (content & metadata)
        return fanout_take(fan, sources_choose(rep, &any.gfid, content & metadata), reply);

    const struct iatt *current = stat_of(fan, sources_choose(rep, &any.gfid, content));
    int ret = fanout_take(fan, sources_choose(rep, &any.gfid, metadata), reply);
    struct iatt *stat = fop_reply_stat(op, reply);
    stat->size = current->size;
    stat->blocks = current->blocks;
    stat->mtime = current->mtime;
    return ret;
}

/* Returns whether the result is fresh. */
static bool load(struct replicate *rep, const struct replica_inode *state, enum mark_kind kind,
                 replica_set *ret_sources)
{
    HOLD(&rep->mutex);
    *ret_sources = state->readable[kind];
    return state->epoch == rep->epoch && state->checked_ns > state->invalidated_ns &&
           env_now_ns() < state->checked_ns + CACHE_NS;
}

static int refresh(struct replicate *rep, struct inode *inode, struct fd *fd)
{
    struct call call = { 0 };
    struct stat_reply by_inode = { 0 };
    struct fstat_reply by_fd = { 0 };
    int ret;

    if (fd && !fd->anonymous) /* it may have lost its last name */
        ret = replicate_stat(rep, &call, FOP_FSTAT, &(struct fstat_args){ .fd = fd }, &by_fd);
    else
        ret = replicate_stat(rep, &call, FOP_STAT, &(struct stat_args){ .inode = inode },
                             &by_inode);
    stat_reply_fini(&by_inode);
    fstat_reply_fini(&by_fd);
    return ret;
}

int sources_get(struct replicate *rep, struct inode *inode, struct fd *fd, enum mark_kind kind,
                replica_set *ret_sources)
{
    struct replica_inode *state = replica_inode_of(rep, inode);

    if (!state)
        return -ENOMEM;
    if (load(rep, state, kind, ret_sources) && *ret_sources)
        return 0;
    replica_set connected = replica_connected(rep);
    int ret = refresh(rep, inode, fd);
    if (ret < 0)
        return ret;
    (void)load(rep, state, kind, ret_sources); /* it is newer than this call, which is enough */
    connected &= replica_connected(rep);
    return *ret_sources ? 0 : sources_missing(rep, &inode->gfid, connected);
}

void sources_invalidate(struct replicate *rep, struct inode *inode)
{
    struct replica_inode *state = slot_get(&inode->slots, rep->xl);

    HOLD(&rep->mutex);
    if (state)
        state->invalidated_ns = env_now_ns();
}
