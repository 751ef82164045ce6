/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Decides which replica is good, from the changelog and the attributes. Sends no requests. */
#include <errno.h>

#include "xlators/cluster/replicate/heal/heal_job.h"

#define COMPARE(a, b) (((a) > (b)) - ((a) < (b)))

/* Old GlusterFS clients accuse every brick before a write, so a brick that accuses itself is
 * merely dirty. */
static brick_set credible(const struct heal *heal, const struct heal_marks *marks)
{
    brick_set set = 0;

    for_each_brick(i, heal->present)
        set |= marks->pending[i][i] == 0 ? BRICK_BIT(i) : 0;
    return set;
}

static bool is_same_everywhere(const struct heal *heal, enum mark_kind type)
{
    for_each_brick(i, heal->present)
        if (type == MARK_DATA ? heal_stat(heal, i)->size != 0
                              : !heal_metadata_matches(heal, bricks_first(heal->present), i))
            return false;
    return true;
}

/* The arbiter knows of contents that only the disk before a new one had. */
static bool is_lost_with_a_disk(const struct heal *heal)
{
    const brick_set data = heal->cluster->data_bricks, unfilled = heal->cluster->unfilled;
    const brick_set accused = heal_accused(&replica_job(heal)->marks[MARK_DATA],
                                           replica_job(heal)->arbiter & ~unfilled);

    return accused && (data & unfilled) && !(data & ~unfilled & ~accused);
}

brick_set heal_sources(const struct heal *heal, enum mark_kind type)
{
    brick_set sources = marks_sources(replicate_of(heal->cluster), &replica_job(heal)->changelog,
                                      type);

    if (!sources && heal_has_bypassed_accuser(heal))
        sources = marks_unrefuted(replicate_of(heal->cluster), &replica_job(heal)->changelog, type);
    if (sources || type == MARK_ENTRY || heal->present != heal->settings.all ||
        !is_same_everywhere(heal, type) || (type == MARK_DATA && is_lost_with_a_disk(heal)))
        return sources;
    return type == MARK_DATA ? heal->cluster->data_bricks : heal->present;
}

bool heal_is_split(const struct heal *heal)
{
    if (heal->present != heal->settings.all)
        return false;
    return !heal_sources(heal, MARK_METADATA) ||
           (S_ISREG(heal_stat(heal, 0)->mode) && !heal_sources(heal, MARK_DATA));
}

brick_set heal_name_sources(const struct heal *heal)
{
    const struct heal_marks *marks = &replica_job(heal)->marks[MARK_ENTRY];
    brick_set sources = heal_sources(heal, MARK_ENTRY);
    /* Only a source's own accusation allows deletions: an emptied brick accuses nobody. */
    brick_set sinks = heal_accused(marks, sources & credible(heal, marks)) & ~sources;

    if (sources)
        sinks |= marks_demoted(&replica_job(heal)->changelog, MARK_ENTRY);
    return heal->present & ~sinks;
}

/* --- split-brain policies --------------------------------------------------------------------- */

static int policy_compare(enum heal_policy policy, const struct iatt *a, const struct iatt *b)
{
    if (policy == POLICY_SIZE)
        return S_ISREG(a->mode) && S_ISREG(b->mode) ? COMPARE(a->size, b->size) : 0;
    return policy == POLICY_CTIME ? iatt_time_compare(a->ctime, b->ctime)
                                  : iatt_time_compare(a->mtime, b->mtime);
}

static bool is_same_version(const struct iatt *a, const struct iatt *b)
{
    return gfid_equal(&a->gfid, &b->gfid) && policy_compare(POLICY_SIZE, a, b) == 0 &&
           policy_compare(POLICY_MTIME, a, b) == 0;
}

static bool is_favorite(const struct heal *heal, enum heal_policy policy, unsigned brick,
                        brick_set candidates)
{
    brick_set same = 0, beaten = 0;

    for_each_brick(i, candidates) {
        if (is_same_version(heal_stat(heal, brick), heal_stat(heal, i)))
            same |= BRICK_BIT(i);
        if (policy_compare(policy, heal_stat(heal, brick), heal_stat(heal, i)) > 0)
            beaten |= BRICK_BIT(i);
    }
    if (policy == POLICY_MAJORITY)
        return 2 * bricks_count(same) > heal->settings.count;
    return beaten && (same | beaten) == candidates;
}

int heal_favorite(const struct heal *heal, enum heal_policy policy, brick_set candidates)
{
    candidates &= ~replica_job(heal)->arbiter;
    if (policy == POLICY_BRICK)
        return candidates & BRICK_BIT(replica_job(heal)->favorite)
                   ? (int)replica_job(heal)->favorite
                   : -EIO;
    for_each_brick(i, candidates)
        if (policy != POLICY_NONE && is_favorite(heal, policy, i, candidates))
            return (int)i;
    return -EIO;
}

/* --- one source among several ----------------------------------------------------------------- */

static brick_set agreeing_with(const struct heal *heal, enum mark_kind type, unsigned brick,
                               brick_set sources)
{
    brick_set set = 0;

    for_each_brick(i, sources)
        if (type == MARK_DATA ? heal_stat(heal, i)->size == heal_stat(heal, brick)->size
                              : heal_metadata_matches(heal, i, brick))
            set |= BRICK_BIT(i);
    return set;
}

/* The sources that readers use. They differ at most in changes that nobody was told of. */
static brick_set preferred_of(const struct heal *heal, enum mark_kind type, brick_set sources)
{
    brick_set set = marks_preferred(replicate_of(heal->cluster), &replica_job(heal)->changelog,
                                    type, sources);
    uint64_t size[REPLICAS_MAX] = { 0 };

    for_each_brick(i, set)
        size[i] = heal_stat(heal, i)->size;
    return marks_narrow(&replica_job(heal)->changelog, type, set, size);
}

/* Without the keys that only some releases' bricks add to their reply. */
static uint32_t xattr_count(const struct heal *heal, unsigned brick)
{
    const struct dict *xattrs = heal_xattrs(heal, brick);

    return dict_count(xattrs) - (dict_get(xattrs, SUSPENDED_COUNT_KEY) != NULL) -
           (dict_get(xattrs, SUSPENDED_METADATA_COUNT_KEY) != NULL);
}

/* Among the preferred sources. Only a tie is left to the time of the last change. */
static bool is_better(const struct heal *heal, enum mark_kind type, unsigned a, unsigned b,
                      brick_set sources)
{
    const struct iatt *of_a = heal_stat(heal, a), *of_b = heal_stat(heal, b);
    brick_set dirty = heal_dirty(&replica_job(heal)->marks[type]),
              arbiter = replica_job(heal)->arbiter;
    brick_set like_a = agreeing_with(heal, type, a, sources);
    brick_set like_b = agreeing_with(heal, type, b, sources);
    bool may_differ = like_a != like_b || (dirty & sources);
    const int criteria[] = {
        COMPARE(bricks_count(like_a), bricks_count(like_b)),
        COMPARE(arbiter >> b & 1, arbiter >> a & 1),
        /* The root of an emptied brick is the newest, but bare. */
        gfid_is_root(&of_a->gfid) ? COMPARE(xattr_count(heal, a), xattr_count(heal, b)) : 0,
        may_differ ? iatt_time_compare(of_a->ctime, of_b->ctime) : 0,
        COMPARE(heal->local >> a & 1, heal->local >> b & 1),
    };

    for (unsigned i = 0; i < ARRAY_SIZE(criteria); i++)
        if (criteria[i] != 0)
            return criteria[i] > 0;
    return false;
}

int heal_decide(const struct heal *heal, enum mark_kind type, struct heal_verdict *verdict)
{
    const struct heal_marks *marks = &replica_job(heal)->marks[type];
    brick_set sources = heal_sources(heal, type);

    assert(heal->present == (heal->is_partial ? heal->up : heal->settings.all));
    if (!sources)
        return -EIO;
    const brick_set preferred = preferred_of(heal, type, sources);
    unsigned source = bricks_first(preferred);
    for_each_brick(i, preferred & ~BRICK_BIT(source))
        if (is_better(heal, type, i, source, preferred))
            source = i;

    brick_set accused = heal_accused(marks, heal->present);
    brick_set good = agreeing_with(heal, type, source, sources) & ~accused;
    if (type == MARK_DATA && heal_dirty(marks) & (sources | ~accused))
        good = 0; /* an interrupted write may have reached any of them */
    if (type == MARK_DATA)
        good |= replica_job(heal)->arbiter & ~accused;
    verdict->source = source;
    verdict->sinks = heal->present & ~good & ~BRICK_BIT(source);
    verdict->equals = type == MARK_DATA ? preferred & verdict->sinks & heal->mortar : 0;
    verdict->outranked = verdict->sinks & sources & ~preferred;
    verdict->marks = *marks;
    assert(sources & BRICK_BIT(verdict->source));
    return 0;
}
