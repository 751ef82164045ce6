/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* LOOKUP and STAT go to every brick with a request for the marks. One parallel round trip is enough
 * unless a file is being written: its size is then known only under its lock. The connections'
 * caches may answer the first round, but no repetition. */
#include "cluster/lock_fence.h"
#include "fop/cache_lease.h"
#include "fop/cluster_keys.h"
#include "fop/fop_codec.h"
#include "fop/lock_keys.h"
#include "xlators/cluster/disperse/operations.h"

#define REORDERED_NS_MAX 10000 /* each overtaken change adds one */

#define REMOVAL_NS (2 * NS_PER_S) /* from its first brick to its last */

enum {
    STATS_BEFORE_END = 8 /* they cost about twice as much as ending a burst and opening another */
};

unsigned disperse_choose_listed(const struct cluster *cluster, const gfid_t *gfid, brick_set set)
{
    (void)cluster;
    for (uint64_t skip = gfid_ino(gfid) % bricks_count(set); skip > 0; skip--)
        set &= set - 1;
    return bricks_first(set);
}

unsigned disperse_choose(const struct cluster *cluster, const gfid_t *gfid, brick_set set)
{
    brick_set local = 0;

    for_each_brick(i, set)
        local |= xlator_link(cluster->xl->children[i]).is_local ? BRICK_BIT(i) : 0;
    return disperse_choose_listed(cluster, gfid, local ?: set);
}

static const struct iatt *stat_of(const struct fanout *fan, unsigned brick)
{
    return fop_reply_stat(fan->leg[brick].op, &fan->leg[brick].reply);
}

static bool is_same_file(const struct iatt *a, const struct iatt *b)
{
    return gfid_equal(&a->gfid, &b->gfid) && (a->mode & S_IFMT) == (b->mode & S_IFMT);
}

static bool has_same_attributes(const struct iatt *a, const struct iatt *b)
{
    return a->mode == b->mode && a->uid == b->uid && a->gid == b->gid && a->nlink == b->nlink;
}

static brick_set largest_group(const struct fanout *fan, brick_set among,
                               bool (*are_alike)(const struct iatt *a, const struct iatt *b))
{
    brick_set best = 0;

    for_each_brick(i, among) {
        brick_set same = 0;
        if (2 * bricks_count(best) >= bricks_count(among))
            break;
        for_each_brick(j, among)
            same |= are_alike(stat_of(fan, i), stat_of(fan, j)) ? BRICK_BIT(j) : 0;
        best = bricks_count(same) > bricks_count(best) ? same : best;
    }
    return best;
}

/* The bricks with the newest metadata, and if possible with the times of the current contents. */
static brick_set attribute_sources(const struct disperse *disperse, const struct fanout *fan,
                                   const struct survey *survey, brick_set current)
{
    const brick_set newest = survey_newest(disperse, survey, PART_METADATA);

    return largest_group(fan, newest & current ? newest & current : newest, has_same_attributes);
}

static struct burst_times times_of(const struct fanout *fan, unsigned brick)
{
    return (struct burst_times){ ns_of(stat_of(fan, brick)->mtime),
                                 ns_of(stat_of(fan, brick)->ctime) };
}

static bool is_near(uint64_t a_ns, uint64_t b_ns)
{
    return MAX(a_ns, b_ns) - MIN(a_ns, b_ns) <= REORDERED_NS_MAX;
}

/* Until a burst has ended, and in a snapshot of it, fragments may be nanoseconds apart
 * (cluster/times.h). The latest then counts. Times that each brick's own clock has given are
 * further apart, and those of the chosen brick stay the file's. */
static unsigned latest_near(const struct fanout *fan, brick_set sources, unsigned chosen)
{
    const struct burst_times own = times_of(fan, chosen);

    for_each_brick(i, sources) {
        const struct burst_times times = times_of(fan, i);
        if (is_near(times.mtime_ns, own.mtime_ns) && is_near(times.ctime_ns, own.ctime_ns) &&
            times_are_later(times, times_of(fan, chosen)))
            chosen = i;
    }
    return chosen;
}

static void take(const struct disperse *disperse, struct fanout *fan, brick_set sources,
                 uint64_t size, void *reply)
{
    const enum fop op = fan->leg[bricks_first(sources)].op;
    const gfid_t gfid = stat_of(fan, bricks_first(sources))->gfid;

    fop_reply_fini(op, reply);
    fanout_take(fan, latest_near(fan, sources, disperse_choose(&disperse->cluster, &gfid, sources)),
                reply);
    marks_scale(disperse, fop_reply_stat(op, reply), size);
    marks_hide(*fop_reply_xdata(op, reply));
}

/* Whether a burst may be open, of Mortar or of GlusterFS. */
static bool is_in_use(const struct survey *survey)
{
    for_each_brick(i, survey->known)
        if (survey->of[i].dirty[PART_CONTENTS] % DIRTY_PENDING)
            return true;
    return survey_dirty(survey, DIRTY_RUNNING) != 0;
}

/* One request and its replies. */
struct inquiry {
    struct disperse *disperse;
    struct call *call;
    enum fop op;
    union fop_args in;
    struct cluster_view view;
    struct fanout *fan;
    uint64_t sent_ns;
};

static void inquiry_fini(struct inquiry *inquiry)
{
    fanout_free(inquiry->fan);
    dict_unref(*fop_args_xdata(inquiry->op, &inquiry->in));
}

#define INQUIRY __attribute__((cleanup(inquiry_fini))) struct inquiry

static int inquiry_send(struct inquiry *inquiry, const void *args)
{
    struct dict **xdata = fop_args_xdata(inquiry->op, &inquiry->in);

    memcpy(&inquiry->in, args, fop_info[inquiry->op].args_size);
    *xdata = survey_request(*xdata);
    inquiry->view = view_connected(&inquiry->disperse->cluster, inquiry->call);
    inquiry->sent_ns = env_now_ns();
    if (*xdata && survey_accept_cached(*xdata, true) == 0)
        inquiry->fan = view_fanout(&inquiry->view, inquiry->view.members, inquiry->op,
                                   &inquiry->in);
    return inquiry->fan ? survey_accept_cached(*xdata, false) : -ENOMEM;
}

static void inquiry_repeat(struct inquiry *inquiry, const struct disperse_burst *burst)
{
    fanout_free(inquiry->fan);
    inquiry->view = burst_view(burst, inquiry->call);
    inquiry->fan = view_fanout(&inquiry->view, burst->view.members, inquiry->op, &inquiry->in);
}

/* No cache keeps a file that has a burst's mark, so the kernel asks before each read, and the reads
 * keep the burst open. One that has nothing to sync is cheap to end. */
static void end_if_only_read(struct disperse_burst *burst)
{
    bool is_due;

    {
        HOLD(&burst->base.cluster->mutex);
        if (burst->lock.is_shared || burst->sent || burst->stats_generation != burst->generation)
            burst->stats = 0;
        burst->stats_generation = burst->generation;
        is_due = ++burst->stats == STATS_BEFORE_END;
    }
    if (is_due)
        burst_retire(&burst->base);
}

static int answer_locked(struct inquiry *inquiry, struct claim *claim, void *reply)
{
    const struct disperse *disperse = inquiry->disperse;
    const struct disperse_burst *burst = claim_burst(claim);
    struct survey survey;
    brick_set holders = 0;

    if (burst->base.opened_ns >= inquiry->sent_ns)
        inquiry_repeat(inquiry, burst);
    for_each_brick(i, legs_succeeded(inquiry->fan))
        if (gfid_equal(&stat_of(inquiry->fan, i)->gfid, &claim->inode->gfid))
            holders |= BRICK_BIT(i);
    survey_read(inquiry->fan, holders, &survey);
    const brick_set sources = attribute_sources(disperse, inquiry->fan, &survey, burst->current);
    if (!sources || !is_decodable(disperse, view_alive(&burst->view)))
        return legs_failed_with(inquiry->fan, -FOP_OUTDATED) ? -FOP_OUTDATED : -ESTALE;
    take(disperse, inquiry->fan, sources, burst->size, reply);
    return 0;
}

/* Bricks that were restored from a backup, or have lost a mark, are in no index. */
static void note_difference(const struct inquiry *inquiry, const struct survey *survey,
                            struct inode *inode)
{
    struct cluster *cluster = &inquiry->disperse->cluster;

    if (!survey_differs(survey) || survey_dirty(survey, 1))
        return;
    const struct cluster_view view = view_internal(cluster, PID_SELF_HEAL);
    (void)marks_request_heal(&view, survey->known & view.members, inode, survey->type); /* later */
}

int disperse_damage_error(struct disperse *disperse, struct inode *inode, brick_set lacking)
{
    const struct call call = { .pid = PID_SELF_HEAL, .fail_fast = true };
    const struct cluster_view view = view_connected(&disperse->cluster, &call);
    AUTO(dict) xdata = survey_request(NULL); /* no cache answers it */
    const struct stat_args in = { .inode = inode, .xdata = xdata };

    if (!xdata || !inode || is_decodable(disperse, disperse->cluster.all & ~lacking))
        return -EIO;
    for (uint64_t pause_ns = NS_PER_MS; pause_ns < REMOVAL_NS; pause_ns *= 2) {
        env_sleep(pause_ns);
        AUTO(fanout) fan = view_fanout(&view, view.members, FOP_STAT, &in);
        brick_set gone = legs_absent(fan);
        for_each_brick(i, legs_succeeded(fan))
            gone |= stat_of(fan, i)->nlink == 0 ? BRICK_BIT(i) : 0;
        if (is_decodable(disperse, gone))
            return -ESTALE;
    }
    return -EIO;
}

/* With every brick at hand, a file that cannot be read must still be found, to be deleted. */
static int answer_damaged(struct inquiry *inquiry, struct inode *inode, const struct survey *survey,
                          void *reply)
{
    const struct fanout *fan = inquiry->fan;
    const brick_set all = inquiry->disperse->cluster.all;
    unsigned newest = bricks_first(survey->known);

    if ((legs_succeeded(fan) | legs_absent(fan)) != all)
        return legs_error(fan, all & ~legs_absent(fan));
    if (survey->type == S_IFDIR)
        return disperse_damage_error(inquiry->disperse, inode, legs_absent(fan));
    for_each_brick(i, survey->known)
        if (survey->of[i].version[PART_CONTENTS] % VERSION_HEALING >
            survey->of[newest].version[PART_CONTENTS] % VERSION_HEALING)
            newest = i;
    /* Blank fragments have no size. With 0, the kernel would read the file as an empty one. */
    const bool is_blank = survey->of[newest].version[PART_CONTENTS] == VERSION_HEALING;
    take(inquiry->disperse, inquiry->fan, BRICK_BIT(newest),
         MAX(survey->of[newest].size, (uint64_t)is_blank), reply);
    return 0;
}

/* A rollback changes a file's size without a recall. It only undoes the changes of a burst, so a
 * lease holds if it begins while no fragment has a trace of one. */
static void limit_cover(const struct inquiry *inquiry, const struct survey *survey)
{
    const struct disperse *disperse = inquiry->disperse;
    struct cache_cover *cover = inquiry->call->cover;

    if (cover && cover->attr_until_ns != CACHE_UNLEASED && survey->type == S_IFREG &&
        (survey_dirty(survey, 1) || survey_differs(survey) ||
         survey_current(disperse, survey) != disperse->cluster.all))
        cache_cover_lower(&cover->attr_until_ns, 0);
}

/* holders have replied about one inode. -ESTALE: it has changed its name meanwhile. */
static int answer(struct inquiry *inquiry, brick_set holders, void *reply)
{
    struct disperse *disperse = inquiry->disperse;
    AUTO(inode)
    inode = inode_get(disperse->cluster.xl->graph->inodes,
                      &stat_of(inquiry->fan, bricks_first(holders))->gfid);
    struct claim claim = { .inode = inode, .is_shared = true };
    struct survey survey;

    if (!inode)
        return -ENOMEM;
    survey_read(inquiry->fan, holders, &survey);
    limit_cover(inquiry, &survey);
    if (survey.type == S_IFREG && (is_in_use(&survey) || survey_ahead(disperse, &survey)) &&
        is_decodable(disperse, holders)) {
        int ret = claim_join(disperse, &claim, ACCESS_READ);
        if (ret == 0)
            ret = answer_locked(inquiry, &claim, reply);
        if (ret == 0 && inquiry->call->pid >= 0)
            end_if_only_read(claim_burst(&claim));
        burst_leave(&claim);
        return ret == -EIO ? answer_damaged(inquiry, inode, &survey, reply) : ret;
    }
    const brick_set current = survey_current(disperse, &survey);
    const brick_set sources = attribute_sources(disperse, inquiry->fan, &survey, current);
    if (is_decodable(disperse, holders))
        note_difference(inquiry, &survey, inode);
    if (!current || !sources)
        return answer_damaged(inquiry, inode, &survey, reply);
    take(disperse, inquiry->fan, sources, survey.of[bricks_first(current)].size, reply);
    return 0;
}

static int absence_error(const struct fanout *fan, brick_set among)
{
    return legs_failed_with(fan, -ENOENT) & among ? -ENOENT : -ESTALE;
}

static int stat_once(struct disperse *disperse, struct call *call, enum fop op, const void *args,
                     void *reply, bool *ret_has_raced)
{
    INQUIRY inquiry = { .disperse = disperse, .call = call, .op = op };
    const struct dict *xdata = *fop_args_xdata(op, args);
    const brick_set all = disperse->cluster.all;

    int ret = inquiry_send(&inquiry, args);
    if (ret < 0)
        return ret;
    const brick_set holders = legs_succeeded(inquiry.fan), lacking = legs_absent(inquiry.fan);
    /* features/shard deletes a file's blocks if it is missing, so every brick must agree. */
    const bool is_strict = dict_get(xdata, UNLINKED_KEY) && !dict_get(xdata, QUORUM_SUFFICES_KEY);
    const bool is_discarded = !holders && dict_get(xdata, DISCARDED_KEY) &&
                              is_decodable(disperse, lacking);
    if (is_strict && lacking != all && !is_discarded && !is_decodable(disperse, holders))
        return -EAGAIN;
    if (is_decodable(disperse, lacking))
        return absence_error(inquiry.fan, all);
    if (!holders)
        return legs_error(inquiry.fan, all & ~lacking);
    if (op == FOP_FSTAT && dict_get(xdata, CHECK_LOCKS_KEY))
        ret = fence_check(&disperse->cluster, fop_subject_fd(op, args));
    if (ret == 0)
        ret = answer(&inquiry, largest_group(inquiry.fan, holders, is_same_file), reply);
    *ret_has_raced = ret == -ESTALE;
    /* Bricks let only those who have a deleted file open take its lock. */
    return is_strict && error_is_absent(ret) ? -EAGAIN : ret;
}

/* Also serves a LOOKUP by gfid. */
int disperse_stat(struct disperse *disperse, struct call *call, enum fop op, const void *args,
                  void *reply)
{
    bool has_raced = false;
    const int ret = stat_once(disperse, call, op, args, reply, &has_raced);

    return has_raced ? stat_once(disperse, call, op, args, reply, &has_raced) : ret;
}

int disperse_restat(struct disperse *disperse, struct iatt *stat)
{
    AUTO(inode) inode = inode_get(disperse->cluster.xl->graph->inodes, &stat->gfid);
    struct stat_reply out = { 0 };
    const int ret = inode ? disperse_stat(disperse, &(struct call){ .pid = PID_SELF_HEAL },
                                          FOP_STAT, &(struct stat_args){ .inode = inode }, &out)
                          : -ENOMEM;

    if (ret >= 0)
        *stat = out.stat;
    stat_reply_fini(&out);
    return ret;
}

/* --- names ------------------------------------------------------------------------------------ */

/* The directory's lock waits out an operation that has reached only some bricks, and its opening
 * decides one that was interrupted. */
static int resolve_disputed(struct inquiry *inquiry, gfid_t *ret_gfid, struct iatt *ret_parent)
{
    struct claim claim = { .inode = inquiry->in.lookup.parent,
                           .end = UINT64_MAX,
                           .is_shared = true };

    int ret = claim_join(inquiry->disperse, &claim, ACCESS_READ);
    if (ret < 0)
        return ret;
    const brick_set current = claim_burst(&claim)->current;
    inquiry_repeat(inquiry, claim_burst(&claim));
    burst_leave(&claim);
    const struct fanout *fan = inquiry->fan;
    const brick_set holders = largest_group(fan, legs_succeeded(fan) & current, is_same_file);
    const brick_set lacking = legs_absent(fan) & current;
    if (!is_decodable(inquiry->disperse, legs_succeeded(fan) | legs_absent(fan)) ||
        !(holders | lacking))
        return legs_error(fan, inquiry->disperse->cluster.all & ~legs_absent(fan));
    if (bricks_count(lacking) > bricks_count(holders))
        return absence_error(fan, current);
    *ret_gfid = stat_of(fan, bricks_first(holders))->gfid;
    *ret_parent = fan->leg[bricks_first(holders)].reply.lookup.postparent;
    return 0;
}

/* Bricks that are stale for the directory may have the current file under an old name. */
static int lookup_disputed(struct inquiry *inquiry, const struct lookup_args *in,
                           struct lookup_reply *out)
{
    struct iatt parent;
    gfid_t gfid;

    int ret = resolve_disputed(inquiry, &gfid, &parent);
    if (ret < 0)
        return ret;
    AUTO(inode) inode = inode_get(in->parent->table, &gfid);
    const struct lookup_args by_gfid = { .inode = inode, .name = "", .xdata = in->xdata };
    INQUIRY second = { .disperse = inquiry->disperse, .call = inquiry->call, .op = FOP_LOOKUP };
    ret = inode ? inquiry_send(&second, &by_gfid) : -ENOMEM;
    if (ret < 0)
        return ret;
    const brick_set holders = legs_succeeded(second.fan);
    ret = holders ? answer(&second, holders, out) : legs_error(second.fan, second.view.members);
    out->postparent = parent;
    return ret == -ENOENT ? -ESTALE : ret;
}

/* Whether k bricks deny the name that have a vote in its directory. One with a new disk has none,
 * and may have got it since the first reply. Nor has a restored one. */
static bool is_denied(const struct inquiry *inquiry, brick_set lacking)
{
    const struct disperse *disperse = inquiry->disperse;
    const struct cluster_view view = view_as_healer(&inquiry->view);
    struct survey survey;

    if (lacking == disperse->cluster.all)
        return true;
    if (lacking & disperse->restored)
        return false;
    AUTO(dict) xdata = survey_request(NULL);
    const struct stat_args in = { .inode = inquiry->in.lookup.parent, .xdata = xdata };
    AUTO(fanout) parents = xdata ? view_fanout(&view, lacking, FOP_STAT, &in) : NULL;
    survey_read(parents, legs_succeeded(parents), &survey);
    if (!survey_newest(disperse, &survey, PART_CONTENTS))
        return false;
    AUTO(fanout) again = view_fanout(&inquiry->view, survey.known, FOP_LOOKUP, &inquiry->in);
    return legs_absent(again) == survey.known;
}

/* Any k bricks with a vote include one that has the latest acknowledged change of the name. */
static int lookup_once(struct disperse *disperse, struct call *call, const struct lookup_args *in,
                       struct lookup_reply *out)
{
    INQUIRY inquiry = { .disperse = disperse, .call = call, .op = FOP_LOOKUP };

    int ret = inquiry_send(&inquiry, in);
    if (ret < 0)
        return ret;
    struct fanout *fan = inquiry.fan;
    const brick_set lacking = legs_absent(fan), answered = legs_succeeded(fan) | lacking;
    const brick_set holders = largest_group(fan, legs_succeeded(fan), is_same_file);
    if (!is_decodable(disperse, answered))
        return legs_error(fan, disperse->cluster.all & ~answered);
    if (is_decodable(disperse, lacking) && is_denied(&inquiry, lacking)) {
        const brick_set unnamed = legs_failed_with(fan, -ENOENT);
        return is_decodable(disperse, unnamed) ? fanout_take(fan, bricks_first(unnamed), out)
                                               : absence_error(fan, lacking);
    }
    if (is_decodable(disperse, holders)) {
        ret = answer(&inquiry, holders, out);
        if (holders == answered ? ret != -ESTALE : ret >= 0)
            return ret;
    }
    return lookup_disputed(&inquiry, in, out);
}

int disperse_lookup(struct disperse *disperse, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    const struct lookup_args *in = args;

    if (!in->parent || !in->name || !in->name[0])
        return disperse_stat(disperse, call, op, args, reply);
    if (names_is_private(call, in->parent, in->name))
        return -ENOENT;
    const int ret = lookup_once(disperse, call, in, reply);
    return ret == -ESTALE ? lookup_once(disperse, call, in, reply) : ret;
}

/* --- bricks to read from ---------------------------------------------------------------------- */

/* Caches answer only applications, to which bricks refuse a linkto file. */
int disperse_sources(struct disperse *disperse, int32_t pid, struct inode *inode, enum part part,
                     brick_set *ret_sources)
{
    const bool is_dir = S_ISDIR(inode->type);
    const bool uses_cache = pid >= 0 && (is_dir || part == PART_METADATA);
    const struct stat_args in = { .inode = inode };
    INQUIRY inquiry = { .disperse = disperse,
                        .call = &(struct call){ .pid = uses_cache ? 0 : PID_SELF_HEAL },
                        .op = FOP_STAT };
    struct claim claim = { .inode = inode, .is_shared = true };
    const brick_set all = disperse->cluster.all;
    struct survey survey;

    int ret = inquiry_send(&inquiry, &in);
    if (ret == 0 && uses_cache && !is_dir && legs_succeeded(inquiry.fan) != inquiry.view.members) {
        inquiry_fini(&inquiry);
        inquiry.fan = NULL;
        inquiry.call->pid = PID_SELF_HEAL;
        ret = inquiry_send(&inquiry, &in);
    }
    if (ret < 0)
        return ret;
    const struct fanout *fan = inquiry.fan;
    if (is_decodable(disperse, legs_absent(fan)))
        return absence_error(fan, all);
    survey_read(fan, legs_succeeded(fan), &survey);
    *ret_sources = part == PART_METADATA ? attribute_sources(disperse, fan, &survey,
                                                             survey_current(disperse, &survey))
                                         : survey_newest(disperse, &survey, part);
    if (!*ret_sources)
        return (survey.known | legs_absent(fan)) == all
                   ? disperse_damage_error(disperse, inode, legs_absent(fan))
                   : legs_error(fan, all & ~legs_absent(fan));
    /* After an interrupted burst one brick's listing may lack names that the others have. */
    if (part == PART_METADATA || !(survey_dirty(&survey, DIRTY_RUNNING) & *ret_sources))
        return 0;
    ret = claim_join(disperse, &claim, ACCESS_READ);
    if (ret == 0)
        *ret_sources = claim_burst(&claim)->current;
    burst_leave(&claim);
    return ret;
}
