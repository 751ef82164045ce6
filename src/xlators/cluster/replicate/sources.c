/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which bricks may be read. The marks of a quorum decide. The result is cached for a second, and
 * dropped when a brick comes or goes, when this client blames one, on open and lock, and when a
 * cache lease is recalled. It is not cached if the lease was refused. */
#include "core/guards.h"
#include "fop/cache_lease.h"
#include "fop/fop_codec.h"
#include "fop/fragments.h"
#include "xlators/cluster/replicate/burst.h"
#include "xlators/cluster/replicate/operations.h"
#include "xlators/cluster/replicate/times.h"

#define CACHE_NS NS_PER_S

struct sources_stamp sources_stamp(const struct replicate *rep)
{
    return (struct sources_stamp){ .epoch = rep->cluster.epoch, .ns = env_now_ns() };
}

brick_set sources_of(const struct replicate *rep, const struct marks *marks, enum mark_kind kind)
{
    brick_set sources = marks_sources(rep, marks, kind);

    return !sources && kind == MARK_ENTRY && marks->known == rep->cluster.all ? rep->cluster.all
                                                                              : sources;
}

int sources_missing(const struct replicate *rep, const gfid_t *gfid, brick_set known)
{
    char text[UUID_TEXT_SIZE];

    gfid_format(gfid, text);
    guards_count(GUARD_NO_CURRENT_COPY);
    if (known == rep->cluster.all) {
        log_error(rep->cluster.xl, 0, "gfid %s is in split-brain: see 'volume heal VOLUME info'",
                  text);
        return -EIO;
    }
    log_error(rep->cluster.xl, 0, "no connected brick has an up-to-date copy of gfid %s", text);
    return -ENOTCONN;
}

static unsigned choose(const struct replicate *rep, const gfid_t *gfid, brick_set set,
                       bool prefers_local)
{
    brick_set preferred = rep->read_preference, local = 0;

    if (set & rep->cluster.data_bricks)
        set &= rep->cluster.data_bricks;
    if (set & preferred)
        return bricks_first(preferred);
    for_each_brick(i, prefers_local ? set : 0)
        if (xlator_link(rep->cluster.xl->children[i]).is_local)
            local |= BRICK_BIT(i);
    if (local)
        set = local;
    uint64_t skip = rep->read_hash_mode ? gfid_ino(gfid) % bricks_count(set) : 0;
    for (; skip > 0; skip--)
        set &= set - 1;
    return bricks_first(set);
}

unsigned sources_choose(const struct replicate *rep, const gfid_t *gfid, brick_set set)
{
    return choose(rep, gfid, set, rep->choose_local);
}

static const struct iatt *stat_of(const struct fanout *fan, unsigned child)
{
    return fop_reply_stat(fan->leg[child].op, &fan->leg[child].reply);
}

/* The copies that a burst or self-heal would keep. */
static brick_set readable_of(struct replicate *rep, const struct fanout *fan,
                             const struct marks *marks, enum mark_kind kind)
{
    brick_set set = marks_preferred(rep, marks, kind, sources_of(rep, marks, kind));
    uint64_t size[REPLICAS_MAX] = { 0 };

    for_each_brick(i, set)
        size[i] = stat_of(fan, i)->size;
    return marks_narrow(marks, kind, set, size);
}

/* A brick that has missed a rename or an unlink has a link too many until it is healed. */
static uint32_t agreed_links(const struct fanout *fan, brick_set holders)
{
    uint64_t fewness[REPLICAS_MAX] = { 0 };

    for_each_brick(i, holders)
        fewness[i] = UINT32_MAX - stat_of(fan, i)->nlink;
    return stat_of(fan, bricks_first(marks_agreeing_size(holders, fewness)))->nlink;
}

/* The bricks whose mtime is older than that of so many others. */
static brick_set lagging_of(const struct fanout *fan, brick_set sources, unsigned count)
{
    brick_set lagging = 0;

    for_each_brick(i, sources) {
        unsigned later = 0;
        for_each_brick(j, sources)
            later += iatt_time_compare(stat_of(fan, i)->mtime, stat_of(fan, j)->mtime) < 0;
        lagging |= later >= count ? BRICK_BIT(i) : 0;
    }
    return lagging;
}

/* While a copy is dirty, a change may have passed it by. GlusterFS's client even acknowledges such
 * a write before it blames the brick, but only once half of the copies have it. */
static brick_set find_lagging(const struct replicate *rep, const struct fanout *fan,
                              brick_set sources, unsigned dirty_kinds, uint32_t mode)
{
    sources &= rep->cluster.data_bricks;
    if (S_ISREG(mode) && (dirty_kinds & KIND(MARK_DATA)))
        return lagging_of(fan, sources, (bricks_count(sources) + 1) / 2);
    return dirty_kinds & KIND(MARK_ENTRY) ? lagging_of(fan, sources, 1) : 0;
}

static bool has_rivals(const struct replicate *rep, const struct marks *marks, brick_set readable)
{
    return (readable & marks_interrupted(marks, MARK_DATA)) && replicate_outvotes(rep) &&
           ((marks_sources(rep, marks, MARK_DATA) & ~readable) || marks->known != rep->cluster.all);
}

static void store(struct replicate *rep, struct replica_inode *state, const struct iatt *stat,
                  struct sources_stamp stamp, const brick_set readable[MARK_KINDS],
                  unsigned dirty_kinds, brick_set lagging, bool may_be_outvoted)
{
    HOLD(&rep->cluster.mutex);
    if (!state || !stamp.epoch || stamp.ns < state->checked_ns)
        return;
    state->may_be_outvoted = may_be_outvoted;
    memcpy(state->readable, readable, sizeof(state->readable));
    state->lagging = lagging;
    state->dirty_kinds = dirty_kinds;
    state->epoch = stamp.epoch;
    state->cache_lease_until_ns = stamp.cache_lease_until_ns;
    state->checked_ns = stamp.ns;
    state->is_large = stat->size > EARLY_WRITE_FILE_BYTES_MAX;
}

static unsigned dirty_kinds_of(const struct marks *marks)
{
    unsigned kinds = 0;

    for (unsigned kind = 0; kind < MARK_KINDS; kind++)
        kinds |= marks_dirty(marks, kind) ? KIND(kind) : 0;
    return kinds;
}

static void find_readable(struct replicate *rep, const struct fanout *fan,
                          const struct marks *marks, brick_set readable[MARK_KINDS])
{
    uint32_t mode = stat_of(fan, bricks_first(marks->known))->mode;

    readable[MARK_METADATA] = readable_of(rep, fan, marks, MARK_METADATA);
    readable[MARK_ENTRY] = S_ISDIR(mode) ? readable_of(rep, fan, marks, MARK_ENTRY) : marks->known;
    readable[MARK_DATA] = S_ISREG(mode) ? readable_of(rep, fan, marks, MARK_DATA)
                                        : readable[MARK_ENTRY];
}

/* While a file's mode is disputed, nobody can tell who may read it. A split-brain can end without a
 * change that bricks would recall, so the reply is not to be cached. */
static void apply_split_brain(struct replicate *rep, const struct fanout *fan,
                              const struct iatt *stat, brick_set readable[MARK_KINDS])
{
    const brick_set choice = choice_of(rep, &stat->gfid);
    struct cache_cover *cover = fan->leg[0].call.cover;

    if (cover)
        cache_cover_lower(&cover->attr_until_ns, 0);
    if (!readable[MARK_METADATA] && !choice && S_ISREG(stat->mode))
        readable[MARK_DATA] = 0;
    for (unsigned kind = 0; kind < MARK_KINDS; kind++)
        readable[kind] = readable[kind] ? readable[kind] : choice;
}

/* Of a disputed mode, only the permissions that every copy gives to the same people. */
static uint32_t common_mode(const struct fanout *fan, brick_set holders)
{
    const struct iatt *first = stat_of(fan, bricks_first(holders));
    uint32_t mode = first->mode;

    for_each_brick(i, holders) {
        mode &= stat_of(fan, i)->mode | S_IFMT;
        mode &= stat_of(fan, i)->uid == first->uid ? ~0u : ~(uint32_t)(S_ISUID | S_IRWXU);
        mode &= stat_of(fan, i)->gid == first->gid ? ~0u : ~(uint32_t)(S_ISGID | S_IRWXG);
    }
    return mode;
}

/* Blame may reach only a brick of GlusterFS, or only the thin arbiter, and neither recalls. */
static uint64_t cache_lease_end(const struct replicate *rep, const struct fanout *fan,
                                brick_set holders)
{
    const struct cache_cover *cover = fan->leg[bricks_first(holders)].call.cover;
    const uint64_t until_ns = cover ? cover->attr_until_ns : 0;
    bool do_all_recall = !rep->thin_arbiter_brick || holders == rep->cluster.all;

    for_each_brick(i, holders)
        do_all_recall &= xlator_link(rep->cluster.xl->children[i]).is_mortar;
    return do_all_recall || until_ns == 0 ? until_ns : CACHE_UNLEASED;
}

void sources_note_blame(struct replicate *rep, struct replica_inode *state, brick_set blamed)
{
    HOLD(&rep->cluster.mutex);

    state->missed |= blamed;
    state->missed_ns = env_now_ns();
}

/* No cache answers this key. An arbiter always counts as behind, but is never read. */
int sources_ask_healed(struct replicate *rep, struct inode *inode, struct dict *xdata)
{
    const struct replica_inode *state = inode ? slot_get(&inode->slots, rep->cluster.xl) : NULL;

    return state && (state->missed & rep->cluster.data_bricks)
               ? dict_set_uint(xdata, HEALED_CTIME_XATTR, 0)
               : 0;
}

static brick_set healed_since(const struct fanout *fan, brick_set holders, uint64_t ctime_ns)
{
    brick_set healed = 0;
    uint64_t stored_ns;

    for_each_brick(i, ctime_ns ? holders : 0)
        if (words_get(*fop_reply_xdata(fan->leg[i].op, &fan->leg[i].reply), HEALED_CTIME_XATTR,
                      &stored_ns, sizeof(stored_ns)) == 0 &&
            stored_ns >= ctime_ns)
            healed |= BRICK_BIT(i);
    return healed;
}

/* The copies that may lack a change. A clean copy is also left out while a burst ends on the other
 * bricks, but then it has no blame, and the same size and ctime. */
static brick_set behind_of(const struct replicate *rep, const struct fanout *fan,
                           const struct marks *marks, brick_set readable)
{
    brick_set behind = marks->known & ~readable;

    if (!behind || !readable)
        return behind;
    const struct iatt *current = stat_of(fan, bricks_first(readable));
    const brick_set clean = ~marks_unclean(marks, MARK_DATA) & ~rep->cluster.unfilled;
    for_each_brick(i, behind & clean & rep->cluster.data_bricks)
        if (stat_of(fan, i)->size == current->size &&
            iatt_time_compare(stat_of(fan, i)->ctime, current->ctime) == 0)
            behind &= ~BRICK_BIT(i);
    return behind;
}

/* A new brick gets no copy of a file without a name, so the blame on the brick that it replaces is
 * lost. The client remembers that blame until it sees that the copy has been healed. */
static brick_set without_missed(struct replicate *rep, struct replica_inode *state,
                                const struct fanout *fan, const struct marks *marks,
                                struct sources_stamp stamp, brick_set readable)
{
    const struct iatt *stat = stat_of(fan, bricks_first(marks->known));
    const bool may_lack_blame = stat->nlink == 0 && marks->known != rep->cluster.all;
    brick_set behind = behind_of(rep, fan, marks, readable);

    /* Copies also differ while a write is under way, and no heal would ever clear that. */
    if (may_lack_blame)
        behind &= ~marks_sources(rep, marks, MARK_DATA);
    HOLD(&rep->cluster.mutex);
    if (stamp.ns > state->missed_ns)
        state->missed &= ~(may_lack_blame ? healed_since(fan, readable, state->missed_ctime_ns)
                                          : readable);
    state->missed |= behind;
    if (readable && behind)
        state->missed_ctime_ns = MAX(state->missed_ctime_ns,
                                     ns_of(stat_of(fan, bricks_first(readable))->ctime));
    return may_lack_blame && legs_absent(fan) ? readable & ~state->missed : readable;
}

int sources_take_reply(struct replicate *rep, struct fanout *fan, brick_set holders,
                       struct sources_stamp stamp, void *reply)
{
    enum fop op = fan->leg[bricks_first(holders)].op;
    const struct iatt any = *stat_of(fan, bricks_first(holders));
    AUTO(inode) inode = inode_get(rep->cluster.xl->graph->inodes, &any.gfid);
    struct replica_inode *state = inode ? replica_inode_of(rep, inode) : NULL;
    brick_set readable[MARK_KINDS];
    struct marks marks;

    marks_from_replies(rep, fan, &marks);
    marks.known = holders;
    find_readable(rep, fan, &marks, readable);
    const unsigned dirty_kinds = dirty_kinds_of(&marks);
    if (state && S_ISREG(any.mode))
        readable[MARK_DATA] = without_missed(rep, state, fan, &marks, stamp, readable[MARK_DATA]);
    stamp.cache_lease_until_ns = cache_lease_end(rep, fan, holders);
    const brick_set contents = readable[MARK_DATA];
    if (holders == rep->cluster.all && (!contents || !readable[MARK_METADATA]))
        apply_split_brain(rep, fan, &any, readable);
    const brick_set lagging = find_lagging(rep, fan, readable[MARK_DATA] & holders, dirty_kinds,
                                           any.mode);
    const struct cache_cover *cover = fan->leg[bricks_first(holders)].call.cover;
    if (cover && cover->has_old_times)
        stamp.epoch = 0; /* not for listings: the dirty marks for names may be old too */
    store(rep, state, &any, stamp, readable, dirty_kinds, lagging,
          has_rivals(rep, &marks, readable[MARK_DATA]));
    brick_set content = contents ? contents : readable[MARK_DATA];
    brick_set metadata = readable[MARK_METADATA];
    /* Paths must resolve despite split-brain, so that it can be inspected and repaired. */
    if ((!content || !metadata) && holders != rep->cluster.all && !S_ISDIR(any.mode))
        return sources_missing(rep, &any.gfid, holders);
    const uint32_t mode_mask = metadata ? ~0u : common_mode(fan, holders);
    content = content ? content : holders;
    metadata = metadata ? metadata : holders;
    /* A brick that is filling may not have all the names yet. */
    const uint32_t links = agreed_links(fan, holders & ~rep->cluster.unfilled
                                                 ? holders & ~rep->cluster.unfilled
                                                 : holders);
    if (S_ISREG(any.mode) && (content & rep->cluster.data_bricks & ~lagging))
        content &= ~lagging;
    if (content & metadata)
        content = metadata = content & metadata;
    const struct iatt current = *stat_of(fan, sources_choose(rep, &any.gfid, content));
    int ret = fanout_take(fan, sources_choose(rep, &any.gfid, metadata), reply);
    struct iatt *stat = fop_reply_stat(op, reply);
    if (!contents && S_ISREG(any.mode) && rep->cluster.xl->graph->copies_volume)
        stat->flags |= IATT_DISPUTED;
    stat->mode &= mode_mask;
    stat->size = current.size;
    stat->blocks = current.blocks;
    stat->mtime = current.mtime;
    stat->nlink = S_ISDIR(any.mode) ? current.nlink : links;
    return ret;
}

enum freshness {
    RECENT,  /* at most CACHE_NS old */
    CURRENT, /* no write can have missed a source since */
};

/* A closing burst runs its post-op once its claims have left, and may have unlocked by now. */
static bool holds_lock_locked(const struct burst *burst)
{
    return burst->phase == BURST_OPEN ||
           (burst->phase == BURST_CLOSING && !TAILQ_EMPTY(&burst->claims));
}

/* Returns whether the result is fresh. */
static bool load(struct replicate *rep, const struct replica_inode *state, enum mark_kind kind,
                 enum freshness freshness, brick_set *ret_sources)
{
    HOLD(&rep->cluster.mutex);
    const struct burst *burst = state->base.burst[kind];
    const bool is_ours = burst && holds_lock_locked(burst) && burst->opened_ns < state->checked_ns;
    const uint64_t now_ns = env_now_ns();
    const bool is_watched = state->cache_lease_until_ns == CACHE_UNLEASED
                                ? freshness == RECENT
                                : now_ns < state->cache_lease_until_ns;

    *ret_sources = state->readable[kind];
    if (!is_watched && kind != MARK_METADATA && !is_ours)
        return false;
    return state->epoch == rep->cluster.epoch && state->checked_ns > state->invalidated_ns &&
           now_ns < state->checked_ns + CACHE_NS;
}

static int refresh(struct replicate *rep, struct inode *inode, struct fd *fd)
{
    struct call call = { 0 };
    struct stat_reply by_inode = { 0 };
    struct fstat_reply by_fd = { 0 };
    const bool is_open = fd && (!fd->anonymous || inode_is_open_by(inode, NULL));
    int ret = -ESTALE;

    if (!fd || fd->anonymous)
        ret = replicate_stat(rep, &call, FOP_STAT, &(struct stat_args){ .inode = inode },
                             &by_inode);
    /* An open file may have lost its last name. Any other would be a stale brick's leftover. */
    if (is_open && error_is_absent(ret))
        ret = replicate_stat(rep, &call, FOP_FSTAT, &(struct fstat_args){ .fd = fd }, &by_fd);
    stat_reply_fini(&by_inode);
    fstat_reply_fini(&by_fd);
    return ret;
}

static int find(struct replicate *rep, struct inode *inode, struct fd *fd, enum mark_kind kind,
                enum freshness freshness, brick_set *ret_sources)
{
    struct replica_inode *state = replica_inode_of(rep, inode);

    if (!state)
        return -ENOMEM;
    if (load(rep, state, kind, freshness, ret_sources) && *ret_sources)
        return 0;
    brick_set connected = cluster_connected(&rep->cluster);
    int ret = refresh(rep, inode, fd);
    if (ret < 0)
        return ret;
    (void)load(rep, state, kind, freshness, ret_sources); /* it is newer than this call */
    connected &= cluster_connected(&rep->cluster);
    return *ret_sources ? 0 : sources_missing(rep, &inode->gfid, connected);
}

int sources_get(struct replicate *rep, struct inode *inode, struct fd *fd, enum mark_kind kind,
                brick_set *ret_sources)
{
    return find(rep, inode, fd, kind, RECENT, ret_sources);
}

/* Without cache leases a read needs a check that began after it did. So it waits for the running
 * check, and shares the next one. Returns the sources, or 0 if the caller is to make that check. */
static brick_set check_share(struct replicate *rep, struct replica_inode *state)
{
    const uint64_t began_ns = env_now_ns();

    HOLD(&rep->cluster.mutex);
    for (unsigned waits = 0;
         waits < 2 && state->read_checks > 0 && state->cache_lease_until_ns == CACHE_UNLEASED;
         waits++) {
        fcond_wait(&state->base.changed, &rep->cluster.mutex, "check of the replicas");
        if (MAX(state->checked_ns, state->rechecked_ns) > MAX(began_ns, state->invalidated_ns) &&
            state->epoch == rep->cluster.epoch && state->readable[MARK_DATA])
            return state->readable[MARK_DATA];
    }
    state->read_checks++;
    return 0;
}

/* Whether a recent full check, without cache leases, found every copy clean. */
static bool was_clean(struct replicate *rep, const struct replica_inode *state)
{
    brick_set sources = 0;

    if (!load(rep, state, MARK_DATA, RECENT, &sources))
        return false;
    HOLD(&rep->cluster.mutex);
    return state->cache_lease_until_ns == CACHE_UNLEASED && !state->dirty_kinds &&
           sources == rep->cluster.data_bricks;
}

/* A check through a descriptor whose locks are in doubt asks the bricks, and brings no cache lease.
 * QEMU locks its images, so without one every read could need another check. */
static void lease_obtain(struct replicate *rep, struct replica_inode *state, struct inode *inode)
{
    {
        HOLD(&rep->cluster.mutex);
        if (state->cache_lease_until_ns != 0 || env_now_ns() < state->lease_retry_ns)
            return;
        state->lease_retry_ns = env_now_ns() + CACHE_NS / 10;
    }
    (void)refresh(rep, inode, NULL);
}

static int find_current(struct replicate *rep, struct replica_inode *state, struct inode *inode,
                        struct fd *fd, brick_set *ret_sources)
{
    const uint64_t began_ns = env_now_ns();

    if (!fd || !was_clean(rep, state) || !recheck_is_clean(rep, fd) || !was_clean(rep, state))
        return find(rep, inode, fd, MARK_DATA, CURRENT, ret_sources);
    *ret_sources = rep->cluster.data_bricks;
    HOLD(&rep->cluster.mutex);
    state->rechecked_ns = MAX(state->rechecked_ns, began_ns);
    return 0;
}

int sources_get_current(struct replicate *rep, struct inode *inode, struct fd *fd,
                        brick_set *ret_sources)
{
    struct replica_inode *state = replica_inode_of(rep, inode);

    if (!state)
        return -ENOMEM;
    *ret_sources = sources_cached(rep, inode) ?: check_share(rep, state);
    if (*ret_sources)
        return 0;
    const int ret = find_current(rep, state, inode, fd, ret_sources);
    if (ret == 0 && inode->was_locked && !sources_cached(rep, inode))
        lease_obtain(rep, state, inode);
    HOLD(&rep->cluster.mutex);
    state->read_checks--;
    fcond_wake_all(&state->base.changed);
    return ret;
}

brick_set sources_cached(struct replicate *rep, struct inode *inode)
{
    const struct replica_inode *state = slot_get(&inode->slots, rep->cluster.xl);
    brick_set sources = 0;

    return state && load(rep, state, MARK_DATA, CURRENT, &sources) ? sources : 0;
}

static bool burst_keeps_equal_locked(const struct replica_burst *burst, const struct readv_args *in,
                                     brick_set sources)
{
    const struct claim *claim;

    if (burst->base.phase != BURST_OPEN || burst->was_dirty || burst->may_differ ||
        burst->is_ahead || !bricks_within(sources, burst->sources & burst->active) ||
        !bricks_within(sources, view_alive(&burst->view)))
        return false;
    TAILQ_FOREACH(claim, &burst->base.claims, link)
    {
        if (claim->start < in->offset + in->size && in->offset < claim->end)
            return false;
    }
    return true;
}

/* Another client marks a large file before it writes, and that recalls the cache leases. */
bool sources_are_equal(struct replicate *rep, const struct readv_args *in, brick_set sources,
                       uint64_t since_ns)
{
    const struct replica_inode *state = slot_get(&in->fd->inode->slots, rep->cluster.xl);

    HOLD(&rep->cluster.mutex);
    if (!state || !state->is_large || state->epoch != rep->cluster.epoch ||
        !bricks_within(sources, state->readable[MARK_DATA]))
        return false;
    const struct burst *burst = state->base.burst[MARK_DATA];
    if (burst)
        return burst->opened_ns < since_ns &&
               burst_keeps_equal_locked((const struct replica_burst *)burst, in, sources);
    return !(state->dirty_kinds & KIND(MARK_DATA)) &&
           state->invalidated_ns < MIN(since_ns, state->checked_ns) &&
           state->cache_lease_until_ns != CACHE_UNLEASED &&
           env_now_ns() < state->cache_lease_until_ns;
}

static brick_set latest_of(struct replicate *rep, struct inode *inode, brick_set set)
{
    const struct replica_inode *state = slot_get(&inode->slots, rep->cluster.xl);

    return set & rep->cluster.data_bricks & ~(state ? state->lagging : 0) ?: set;
}

unsigned sources_choose_latest(struct replicate *rep, struct inode *inode, brick_set set)
{
    return sources_choose(rep, &inode->gfid, latest_of(rep, inode, set));
}

/* A reader of the journals may have passed the record of a change that is still on its way. */
unsigned sources_choose_listed(struct replicate *rep, const gfid_t *dir, brick_set set)
{
    AUTO(inode) inode = inode_get(rep->cluster.xl->graph->inodes, dir);

    return choose(rep, dir, inode ? latest_of(rep, inode, set) : set, false);
}

int sources_find_dirty(struct replicate *rep, struct fd *fd, unsigned *ret_kinds)
{
    const struct replica_inode *state = replica_inode_of(rep, fd->inode);
    int ret = state ? refresh(rep, fd->inode, fd) : -ENOMEM;

    HOLD(&rep->cluster.mutex);
    *ret_kinds = ret < 0 ? 0 : state->dirty_kinds;
    return MIN(ret, 0);
}

void sources_invalidate(struct replicate *rep, struct inode *inode)
{
    struct replica_inode *state = slot_get(&inode->slots, rep->cluster.xl);

    HOLD(&rep->cluster.mutex);
    if (state)
        state->invalidated_ns = env_now_ns();
}
