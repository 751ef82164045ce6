/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Decides which replica is good, from the changelog and the attributes. Sends no requests. */
#include <errno.h>

#include "xlators/cluster/replicate/heal_job.h"

#define COMPARE(a, b) (((a) > (b)) - ((a) < (b)))

static int time_compare(struct iatt_time a, struct iatt_time b)
{
    return a.sec != b.sec ? COMPARE(a.sec, b.sec) : COMPARE(a.nsec, b.nsec);
}

/* Old GlusterFS clients accuse every brick before a write, so a brick that accuses itself is
 * merely dirty. */
static replica_set credible(const struct heal *heal, const struct heal_marks *marks)
{
    replica_set set = 0;

    for_each_replica(i, heal->present)
        set |= marks->pending[i][i] == 0 ? REPLICA(i) : 0;
    return set;
}

static bool is_same_everywhere(const struct heal *heal, enum mark_kind type)
{
    for_each_replica(i, heal->present)
        if (type == MARK_DATA ? heal_stat(heal, i)->size != 0
                              : !heal_metadata_matches(heal, replica_first(heal->present), i))
            return false;
    return true;
}

/* The arbiter knows of contents that only the disk before a new one had. */
static bool is_lost_with_a_disk(const struct heal *heal)
{
    const replica_set data = heal->rep->data_bricks, unfilled = heal->rep->unfilled;
    const replica_set accused = heal_accused(&heal->marks[MARK_DATA],
                                             heal->settings.arbiter & ~unfilled);

    return accused && (data & unfilled) && !(data & ~unfilled & ~accused);
}

replica_set heal_sources(const struct heal *heal, enum mark_kind type)
{
    replica_set sources = marks_sources(heal->rep, &heal->changelog, type);

    if (sources || type == MARK_ENTRY || heal->present != heal->settings.all ||
        !is_same_everywhere(heal, type) || (type == MARK_DATA && is_lost_with_a_disk(heal)))
        return sources;
    return type == MARK_DATA ? heal->rep->data_bricks : heal->present;
}

bool heal_is_split(const struct heal *heal)
{
    if (heal->present != heal->settings.all)
        return false;
    return !heal_sources(heal, MARK_METADATA) ||
           (S_ISREG(heal_stat(heal, 0)->mode) && !heal_sources(heal, MARK_DATA));
}

replica_set heal_name_sources(const struct heal *heal)
{
    const struct heal_marks *marks = &heal->marks[MARK_ENTRY];
    replica_set sources = heal_sources(heal, MARK_ENTRY);
    /* Only a source's own accusation allows deletions: an emptied brick accuses nobody. */
    replica_set sinks = heal_accused(marks, sources & credible(heal, marks)) & ~sources;

    if (sources)
        sinks |= marks_demoted(&heal->changelog, MARK_ENTRY);
    return heal->present & ~sinks;
}

/* --- split-brain policies --------------------------------------------------------------------- */

static int policy_compare(enum heal_policy policy, const struct iatt *a, const struct iatt *b)
{
    if (policy == POLICY_SIZE)
        return S_ISREG(a->mode) && S_ISREG(b->mode) ? COMPARE(a->size, b->size) : 0;
    return policy == POLICY_CTIME ? time_compare(a->ctime, b->ctime)
                                  : time_compare(a->mtime, b->mtime);
}

static bool is_same_version(const struct iatt *a, const struct iatt *b)
{
    return gfid_equal(&a->gfid, &b->gfid) && policy_compare(POLICY_SIZE, a, b) == 0 &&
           policy_compare(POLICY_MTIME, a, b) == 0;
}

static bool is_favorite(const struct heal *heal, enum heal_policy policy, unsigned brick,
                        replica_set candidates)
{
    replica_set same = 0, beaten = 0;

    for_each_replica(i, candidates) {
        if (is_same_version(heal_stat(heal, brick), heal_stat(heal, i)))
            same |= REPLICA(i);
        if (policy_compare(policy, heal_stat(heal, brick), heal_stat(heal, i)) > 0)
            beaten |= REPLICA(i);
    }
    if (policy == POLICY_MAJORITY)
        return 2 * replica_count(same) > heal->settings.count;
    return beaten && (same | beaten) == candidates;
}

int heal_favorite(const struct heal *heal, enum heal_policy policy, replica_set candidates)
{
    candidates &= ~heal->settings.arbiter;
    if (policy == POLICY_BRICK)
        return candidates & REPLICA(heal->settings.favorite) ? (int)heal->settings.favorite : -EIO;
    for_each_replica(i, candidates)
        if (policy != POLICY_NONE && is_favorite(heal, policy, i, candidates))
            return (int)i;
    return -EIO;
}

/* --- one source among several ----------------------------------------------------------------- */

static replica_set agreeing_with(const struct heal *heal, enum mark_kind type, unsigned brick,
                                 replica_set sources)
{
    replica_set set = 0;

    for_each_replica(i, sources)
        if (type == MARK_DATA ? heal_stat(heal, i)->size == heal_stat(heal, brick)->size
                              : heal_metadata_matches(heal, i, brick))
            set |= REPLICA(i);
    return set;
}

/* The sources that readers use. They differ at most in changes that nobody was told of. */
static replica_set preferred_of(const struct heal *heal, enum mark_kind type, replica_set sources)
{
    replica_set set = marks_preferred(heal->rep, &heal->changelog, type, sources);
    uint64_t size[REPLICAS_MAX] = { 0 };

    for_each_replica(i, set)
        size[i] = heal_stat(heal, i)->size;
    return marks_narrow(&heal->changelog, type, set, size);
}

/* Among the preferred sources. Only a tie is left to the time of the last change. */
static bool is_better(const struct heal *heal, enum mark_kind type, unsigned a, unsigned b,
                      replica_set sources)
{
    const struct iatt *of_a = heal_stat(heal, a), *of_b = heal_stat(heal, b);
    replica_set dirty = heal_dirty(&heal->marks[type]), arbiter = heal->settings.arbiter;
    replica_set like_a = agreeing_with(heal, type, a, sources);
    replica_set like_b = agreeing_with(heal, type, b, sources);
    bool may_differ = like_a != like_b || (dirty & sources);
    const int criteria[] = {
        COMPARE(replica_count(like_a), replica_count(like_b)),
        COMPARE(arbiter >> b & 1, arbiter >> a & 1),
        /* The root of an emptied brick is the newest, but bare. */
        gfid_is_root(&of_a->gfid)
            ? COMPARE(dict_count(heal_xattrs(heal, a)), dict_count(heal_xattrs(heal, b)))
            : 0,
        may_differ ? time_compare(of_a->ctime, of_b->ctime) : 0,
        COMPARE(heal->local >> a & 1, heal->local >> b & 1),
    };

    for (unsigned i = 0; i < ARRAY_SIZE(criteria); i++)
        if (criteria[i] != 0)
            return criteria[i] > 0;
    return false;
}

int heal_decide(const struct heal *heal, enum mark_kind type, struct heal_verdict *verdict)
{
    const struct heal_marks *marks = &heal->marks[type];
    replica_set sources = heal_sources(heal, type);

    assert(heal->present == heal->settings.all);
    if (!sources)
        return -EIO;
    const replica_set preferred = preferred_of(heal, type, sources);
    unsigned source = replica_first(preferred);
    for_each_replica(i, preferred & ~REPLICA(source))
        if (is_better(heal, type, i, source, preferred))
            source = i;

    replica_set accused = heal_accused(marks, heal->present);
    replica_set good = agreeing_with(heal, type, source, sources) & ~accused;
    if (type == MARK_DATA && heal_dirty(marks) & (sources | ~accused))
        good = 0; /* an interrupted write may have reached any of them */
    if (type == MARK_DATA)
        good |= heal->settings.arbiter & ~accused;
    verdict->source = source;
    verdict->sinks = heal->present & ~good & ~REPLICA(source);
    verdict->equals = type == MARK_DATA ? preferred & verdict->sinks & heal->mortar : 0;
    verdict->outranked = verdict->sinks & sources & ~preferred;
    verdict->marks = *marks;
    assert(sources & REPLICA(verdict->source));
    return 0;
}
