/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Self-heal of one inode: lock, choose a source, copy, sync, clear the changelog.
 * Promises: marks are cleared only with the copy on disk, only those that were there at the start,
 *           and none against a brick that is away. A heal may be interrupted at any point.
 *           A split-brain is left untouched unless a policy or an administrator picks a side.
 * Keeps:    nothing between heals. heal_daemon.c has the state of the crawls.
 * Locks:    see heal_job.h. */
#include "xlators/cluster/replicate/heal/heal.h"

#include <errno.h>
#include <stdlib.h>

#include "cluster/sideline.h"
#include "fop/bitrot.h"
#include "fop/fragments.h"
#include "fop/standing.h"
#include "graph/gate.h"
#include "xlators/cluster/replicate/heal/heal_job.h"
#include "xlators/cluster/replicate/times.h"

bool heal_is_needed(const struct heal *heal)
{
    if (!heal->present)
        return false;
    for (unsigned type = 0; type < MARK_KINDS; type++)
        if (!heal_is_clean(&replica_job(heal)->marks[type]))
            return true;
    unsigned first = bricks_first(heal->present);
    const struct iatt *stat = heal_stat(heal, first);
    for_each_brick(i, heal->present) {
        bool has_data = S_ISREG(stat->mode) && !(replica_job(heal)->arbiter & BRICK_BIT(i));
        if (!heal_metadata_matches(heal, first, i) ||
            (has_data && heal_stat(heal, i)->size != stat->size))
            return true;
    }
    return heal->present != heal->up;
}

/* Rewrites the changelog so that the winner is the only source. The choice then survives an
 * interruption, though the copy changes the sizes and times on which it was based. */
int heal_prefer(struct heal *heal, enum mark_kind type, unsigned winner)
{
    struct heal_marks losers = { 0 }, against_winner = { 0 };
    const struct heal_marks *delta[MARK_KINDS] = { 0 };
    char gfid[UUID_TEXT_SIZE];

    for_each_brick(i, heal->present) {
        losers.pending[winner][i] = i != winner;
        against_winner.pending[i][winner] = replica_job(heal)->marks[type].pending[i][winner];
    }
    if (marks_demoted(&replica_job(heal)->changelog, type) & BRICK_BIT(winner))
        against_winner.dirty[winner] = replica_job(heal)->marks[type].dirty[winner] /
                                       DIRTY_DEMOTED * DIRTY_DEMOTED;
    log_warn(heal->xl, 0, "resolving the split-brain of gfid %s in favor of %s",
             gfid_format(&heal->inode->gfid, gfid), heal->xl->children[winner]->name);
    delta[type] = &losers;
    int ret = heal_mark(heal, delta);
    delta[type] = &against_winner;
    if (ret == 0)
        ret = heal_unmark(heal, delta);
    return ret < 0 ? ret : heal_inspect_all(heal);
}

static int policy_apply(struct heal *heal)
{
    int winner = heal_favorite(heal, replica_job(heal)->policy, heal->present);
    int ret = winner >= 0 ? heal_keep_losers(heal, (unsigned)winner) : 0;

    if (winner >= 0 && ret == 0 && S_ISREG(heal_first_stat(heal)->mode) &&
        !heal_sources(heal, MARK_DATA))
        ret = heal_prefer(heal, MARK_DATA, (unsigned)winner);
    if (winner >= 0 && ret == 0 && !heal_sources(heal, MARK_METADATA))
        ret = heal_prefer(heal, MARK_METADATA, (unsigned)winner);
    return ret;
}

/* A thin arbiter that did not know would let the sink serve alone and blame the source. */
static int thin_arbiter_accuse(const struct heal *heal, const struct heal_marks *shorter,
                               const struct heal_marks *stripped, struct thin_arbiter *arbiter)
{
    struct mark_delta delta = { .is_durable = true };

    for_each_brick(i, heal_accused(shorter, heal->present) | heal_accused(stripped, heal->present))
        delta.pending[i][MARK_DATA] = 1;
    if (thin_arbiter_begin(replicate_of(heal->cluster), arbiter) < 0)
        return -ENOTCONN;
    int ret = thin_arbiter_add(arbiter, &delta);
    return ret == -EINVAL ? 0 : ret; /* it blames the source; the demotion is enough */
}

/* Marks the sinks that a copy would leave looking like sources if it were interrupted: one that is
 * about to get the right size with the wrong contents, or to lose its capabilities to a write. */
static int sinks_accuse(struct heal *heal, struct heal_verdict *data)
{
    struct heal_marks shorter = { 0 }, stripped = { 0 };
    unsigned source = data->source;
    bool has_capability = dict_get(heal_xattrs(heal, source), "security.capability") &&
                          heal_sources(heal, MARK_METADATA) & BRICK_BIT(source);

    for_each_brick(sink, data->sinks & ~replica_job(heal)->arbiter) {
        shorter.pending[source][sink] = heal_sources(heal, MARK_DATA) & BRICK_BIT(sink) &&
                                        heal_stat(heal, sink)->size < heal_stat(heal, source)->size;
        stripped.pending[source][sink] = has_capability;
    }
    if (heal_is_clean(&shorter) && heal_is_clean(&stripped) && !data->outranked)
        return 0;
    const brick_set losers[MARK_KINDS] = { heal_accused(&shorter, heal->present) | data->outranked,
                                           heal_accused(&stripped, heal->present) };
    struct thin_arbiter arbiter = { 0 };
    /* They have lost after an interrupted burst, whose changes the region maps have. */
    const bool keeps_records = heal_stat(heal, source)->size > RANGES_REGION_BYTES &&
                               heal_dirty(&data->marks);
    int ret = heal_demote_with(heal, losers, keeps_records);
    if (ret == 0 && replicate_of(heal->cluster)->thin_arbiter_brick &&
        !(heal_is_clean(&shorter) && heal_is_clean(&stripped)))
        ret = thin_arbiter_accuse(heal, &shorter, &stripped, &arbiter);
    if (ret == 0)
        ret = heal_mark_with(heal, (const struct heal_marks *[]){ &shorter, &stripped, NULL },
                             keeps_records);
    thin_arbiter_end(&arbiter);
    if (ret == 0)
        ret = heal_inspect_all(heal);
    data->marks = replica_job(heal)->marks[MARK_DATA];
    return ret;
}

/* A brick shows the recorded size, and its copy has that only after the repair. */
static bool has_damaged_size(const struct heal *heal)
{
    for_each_brick(i, heal->present)
        if (dict_get(heal_xattrs(heal, i), BITROT_WRONG_SIZE_KEY))
            return true;
    return false;
}

static int data_step(struct heal *heal, struct heal_verdict *data, struct heal_lock *whole)
{
    if (has_damaged_size(heal))
        return -EREMOTEIO;
    int ret = heal_decide(heal, MARK_DATA, data) ?: heal_omit_full(heal, data);

    if (ret == 0) {
        heal_find_rivals(heal, data);
        ret = sinks_accuse(heal, data);
    }
    if (ret == 0)
        ret = heal_data(heal, data, whole);
    if (ret == 0 && dict_get(heal_xattrs(heal, data->source), "security.capability"))
        ret = heal_inspect_all(heal);
    return ret;
}

static int inode_sync(struct heal *heal, brick_set set)
{
    uint32_t mode = heal_first_stat(heal)->mode;

    if (S_ISREG(mode))
        return heal_send(heal, set, FOP_FSYNC, fsync, .fd = heal->fd);
    if (S_ISDIR(mode))
        return heal_send(heal, set, FOP_FSYNCDIR, fsyncdir, .fd = heal->fd);
    return heal_refresh_index(heal, set, true);
}

/* For clients that have seen the blame (sources.c). Without it they only refuse these copies. */
static void nameless_note_healed(struct heal *heal, const struct heal_verdict *data)
{
    const struct iatt *stat = heal_stat(heal, data->source);
    const uint64_t ctime_ns = ns_of(stat->ctime);
    AUTO(dict) xattrs = NULL;

    if (stat->nlink == 0 &&
        words_put(&xattrs, HEALED_CTIME_XATTR, &ctime_ns, sizeof(ctime_ns)) == 0)
        (void)heal_send(heal, data->sinks, FOP_FSETXATTR, fsetxattr, .fd = heal->fd,
                        .dict = xattrs);
}

/* An interrupted burst can leave equal copies with different times. The latest change wins. */
static int times_converge(struct heal *heal)
{
    const brick_set copies = heal->present & heal->cluster->data_bricks;
    unsigned latest = bricks_first(copies);
    brick_set others = 0;

    for_each_brick(i, copies)
        if (iatt_time_compare(heal_stat(heal, i)->ctime, heal_stat(heal, latest)->ctime) > 0)
            latest = i;
    for_each_brick(i, copies)
        if (iatt_time_compare(heal_stat(heal, i)->mtime, heal_stat(heal, latest)->mtime) != 0)
            others |= BRICK_BIT(i);
    return heal_times(heal, latest, others);
}

static int contents_commit(struct heal *heal, struct heal_verdict *data,
                           struct heal_verdict *metadata)
{
    brick_set sinks = data->sinks | metadata->sinks;
    unsigned source = data->sinks ? data->source : metadata->source;
    bool is_dirty = heal_dirty(&data->marks) || heal_dirty(&metadata->marks);

    if (!sinks && heal_is_clean(&data->marks) && heal_is_clean(&metadata->marks))
        return 0;
    int ret = heal_times(heal, source, sinks & ~BRICK_BIT(source));
    if (ret == 0 && is_dirty && !sinks && S_ISREG(heal_first_stat(heal)->mode) &&
        !heal_is_split(heal))
        ret = times_converge(heal);
    if (ret == 0)
        ret = inode_sync(heal, is_dirty ? heal->present : sinks);
    if (ret == 0 && data->sinks)
        nameless_note_healed(heal, data);
    if (ret == 0)
        ret = heal_blame_omitted(heal, data);
    if (ret == 0)
        ret = heal_blame_absent(heal,
                                (struct heal_marks *[]){ &data->marks, &metadata->marks, NULL });
    if (ret == 0)
        ret = heal_unmark(heal,
                          (const struct heal_marks *[]){ &data->marks, &metadata->marks, NULL });
    return ret < 0 ? ret : 1;
}

/* Data and metadata, with one sync and one update of the changelog for both. */
static int contents_heal_once(struct heal *heal)
{
    HEAL_LOCK healer = { .heal = heal, .domain = DOMAIN_HEALER };
    struct heal_lock attributes = heal_lock_of(heal, MARK_METADATA);
    HEAL_LOCK whole = { .heal = heal, .with = &attributes };
    struct heal_verdict data = { 0 }, metadata = { 0 };
    int ret = heal_lock(&healer);

    if (ret == 0)
        ret = heal_lock(&whole);
    if (ret == 0)
        ret = heal_inspect_all(heal);
    if (ret == 0 && heal_is_split(heal))
        ret = policy_apply(heal);
    if (ret < 0)
        return ret;
    if (S_ISREG(heal_first_stat(heal)->mode))
        ret = heal_has_work(heal, MARK_DATA) ? data_step(heal, &data, &whole) : 0;
    else if (!S_ISDIR(heal_first_stat(heal)->mode) && !heal->is_partial)
        data.marks = replica_job(heal)->marks[MARK_DATA]; /* there is nothing to copy */
    if (ret < 0)
        return ret;
    int decided = heal_has_work(heal, MARK_METADATA) ? heal_decide(heal, MARK_METADATA, &metadata)
                                                     : 0;
    ret = heal_metadata(heal, metadata.source, metadata.sinks);
    if (ret == 0)
        ret = contents_commit(heal, &data, &metadata);
    return decided < 0 ? decided : ret;
}

static int contents_heal(struct heal *heal)
{
    const int ret = contents_heal_once(heal);

    if (ret == -ENOSPC && replica_job(heal)->full)
        (void)contents_heal_once(heal); /* for the other sinks; the file stays pending */
    replica_job(heal)->full = 0;
    return ret;
}

/* A client marks the parking directory when it moves a directory out of it, or when distribute
 * repairs its attributes. Each brick has its own, so there is nothing to copy. */
static int parking_unmark(struct heal *heal)
{
    HEAL_LOCK whole = { .heal = heal, .is_entry = true };
    HEAL_LOCK attributes = heal_lock_of(heal, MARK_METADATA);
    const struct heal_marks *marks = replica_job(heal)->marks;
    int ret = heal_lock(&whole) ?: heal_lock(&attributes) ?: heal_inspect(heal, NULL);

    if (ret < 0 || (heal_is_clean(&marks[MARK_DATA]) && heal_is_clean(&marks[MARK_METADATA]) &&
                    heal_is_clean(&marks[MARK_ENTRY])))
        return ret;
    ret = heal_unmark(heal, (const struct heal_marks *[]){ &marks[MARK_DATA], &marks[MARK_METADATA],
                                                           &marks[MARK_ENTRY] });
    return ret < 0 ? ret : 1;
}

static bool blames_connected_brick(const struct heal *heal)
{
    for (unsigned kind = 0; kind < MARK_KINDS; kind++)
        if (heal_accused(&replica_job(heal)->marks[kind], heal->present) & heal->up)
            return true;
    return false;
}

int heal_run(struct heal *heal)
{
    /* A second brick must not stay behind for a sidelined one, which may be its only source. */
    if (heal->settings.is_daemon && heal->cluster->sideline.omitted &&
        blames_connected_brick(heal) && sideline_lift(heal->cluster))
        return -ENOTCONN;
    if (!cluster_is_quorum(heal->cluster, heal->up) ||
        (heal->up != heal->settings.all && (heal_is_parking(heal) || heal_begin_partial(heal) < 0)))
        return -ENOTCONN;
    if (heal->present && heal->present != heal->up && heal_is_parking(heal))
        return parking_unmark(heal);
    if (heal->present != heal->up)
        return -ENOENT;
    uint32_t type = heal_first_stat(heal)->mode & S_IFMT;
    for_each_brick(i, heal->present)
        if ((heal_stat(heal, i)->mode & S_IFMT) != type)
            return -EIO;

    int ret = heal_is_needed(heal) ? contents_heal(heal) : 0;
    if (type != S_IFDIR || replica_job(heal)->skips_names || (ret < 0 && ret != -EIO))
        return ret;
    int entries = heal_entries(heal);
    return ret < 0 || entries == 0 ? ret : entries;
}

int heal_inode(struct healer *healer, struct inode *inode)
{
    AUTO(heal) heal = NULL;
    int ret = heal_new(healer, &inode->gfid, &heal);

    if (ret == 0)
        ret = heal_inspect(heal, NULL);
    return ret < 0 ? ret : heal_run_with_ancestry(heal);
}
