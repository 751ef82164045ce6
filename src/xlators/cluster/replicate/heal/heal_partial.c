/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A heal among a majority, while other bricks are away. It leaves the marks that a synced change
 * by that majority would leave, except that its sinks are no longer blamed. The absent bricks may
 * still blame them, but are too few for that to count once no other source remains (marks.c).
 * Promises: no copy comes to blame an absent brick that it did not blame before, so whatever a
 *           quorum could read without this heal, it can read afterwards. */
#include <endian.h>
#include <errno.h>

#include "fop/standing.h"
#include "xlators/cluster/replicate/heal/heal_job.h"

#define JOIN_WAIT_NS (3 * NS_PER_S)

static brick_set absent_of(const struct heal *heal)
{
    return heal->settings.all & ~heal->up;
}

static bool has_sources(const struct heal *heal, enum mark_kind kind)
{
    const uint32_t mode = heal_first_stat(heal)->mode;
    const bool applies = kind == MARK_METADATA ||
                         (kind == MARK_DATA ? S_ISREG(mode) : S_ISDIR(mode));

    return applies && heal_sources(heal, kind);
}

static brick_set noted_on(const struct heal *heal, unsigned brick)
{
    const struct dict_value *stored = dict_get(heal_xattrs(heal, brick), HEALED_WITHOUT_XATTR);
    uint32_t value = 0;

    if (stored && stored->data && stored->bytes == sizeof(value))
        memcpy(&value, stored->data, sizeof(value));
    return be32toh(value);
}

/* The absent bricks that may differ from the healed copies: all of them after an unfinished burst,
 * otherwise those that are blamed. */
static brick_set differing_of(const struct heal *heal, const struct heal_marks *marks)
{
    return absent_of(heal) & (heal_dirty(marks) ? ~0u : heal_accused(marks, heal->present));
}

/* An absent brick still blames the sink. If the sink came to blame it too, those two would be a
 * quorum without a source. */
static bool needs_new_blame(const struct heal *heal, const struct heal_marks *marks)
{
    for_each_brick(absent, differing_of(heal, marks))
        for_each_brick(i, heal->present)
            if (!marks->pending[i][absent])
                return true;
    return false;
}

/* Whether that brick will have missed a heal of every other one, once the sinks are healed. */
static bool is_bypassed(const struct heal *heal, unsigned accuser, brick_set sinks)
{
    brick_set healed = sinks | BRICK_BIT(accuser);

    for_each_brick(i, heal->present)
        healed |= noted_on(heal, i) & BRICK_BIT(accuser) ? BRICK_BIT(i) : 0;
    return healed == heal->settings.all;
}

/* A brick that alone blames all others passes for the only holder of a directory, and clients
 * would merge its deleted names back. */
static bool leaves_lone_accuser(const struct heal *heal, brick_set sinks)
{
    for_each_brick(absent, absent_of(heal))
        if (is_bypassed(heal, absent, sinks))
            return true;
    return false;
}

bool heal_has_work(const struct heal *heal, enum mark_kind kind)
{
    const struct replica_heal *job = replica_job(heal);

    if (!heal->is_partial)
        return true;
    const brick_set sinks = heal->up & (heal_accused(&job->marks[kind], heal->present) |
                                        marks_demoted(&job->changelog, kind));
    return sinks && has_sources(heal, kind) && !needs_new_blame(heal, &job->marks[kind]) &&
           !(kind == MARK_ENTRY && leaves_lone_accuser(heal, sinks));
}

int heal_begin_partial(struct heal *heal)
{
    const struct replicate *rep = replicate_of(heal->cluster);

    if (!heal->settings.is_daemon || rep->quorum_type != QUORUM_AUTO || rep->thin_arbiter_brick ||
        2 * bricks_count(heal->up) <= heal->settings.count ||
        bricks_count(heal->up & heal->cluster->data_bricks) < 2 ||
        (heal->up & (heal->cluster->unfilled | ~heal->mortar)) || !heal->present)
        return -ENOTCONN;
    /* Bricks often return together. One that is blamed here would need a full heal. */
    if (env_now_ns() < heal->cluster->joined_ns + JOIN_WAIT_NS)
        return -ENOTCONN;
    heal->is_partial = true;
    for (unsigned kind = 0; kind < MARK_KINDS; kind++)
        if (heal_has_work(heal, kind))
            return 0;
    return -ENOTCONN;
}

/* --- marks ------------------------------------------------------------------------------------ */

static int absence_note(struct heal *heal, brick_set sinks)
{
    int ret = 0;

    for_each_brick(i, sinks) {
        const uint32_t value = htobe32(noted_on(heal, i) | absent_of(heal));
        if (ret < 0 || bricks_within(absent_of(heal), noted_on(heal, i)))
            continue;
        AUTO(dict) xattrs = dict_new();
        ret = xattrs ? dict_set_bytes(xattrs, HEALED_WITHOUT_XATTR, &value, sizeof(value))
                     : -ENOMEM;
        ret = ret
                  ?: heal_send(heal, BRICK_BIT(i), FOP_SETXATTR, setxattr, .inode = heal->inode,
                               .dict = xattrs);
    }
    return ret;
}

int heal_forget_absences(struct heal *dir)
{
    brick_set noted = 0;

    if (dir->is_partial || !heal_is_clean(&replica_job(dir)->marks[MARK_METADATA]))
        return 0;
    for_each_brick(i, dir->present)
        noted |= noted_on(dir, i) ? BRICK_BIT(i) : 0;
    return noted ? heal_send(dir, noted, FOP_REMOVEXATTR, removexattr, .inode = dir->inode,
                             .name = HEALED_WITHOUT_XATTR)
                 : 0;
}

bool heal_has_bypassed_accuser(const struct heal *heal)
{
    for_each_brick(accuser, heal->present)
        if (is_bypassed(heal, accuser, 0))
            return true;
    return false;
}

/* After an unfinished burst, all copies blame the absent bricks again. A directory's data count
 * goes with its entry count. */
static void blame_derive(const struct heal *heal, struct heal_marks *const seen[MARK_KINDS],
                         struct heal_marks blame[MARK_KINDS])
{
    const struct heal_marks *names = seen[MARK_ENTRY];

    for (unsigned kind = 0; kind < MARK_KINDS; kind++) {
        if (!seen[kind])
            continue;
        const struct heal_marks *deciding = names ?: seen[kind];
        for_each_brick(i, heal->present)
            for_each_brick(absent, differing_of(heal, deciding))
                blame[kind].pending[i][absent] = heal_dirty(deciding) ||
                                                 !seen[kind]->pending[i][absent];
    }
}

/* A writer that has lost its quorum takes a source's dirty mark as proof that its unsynced changes
 * are still there (unsynced.c). So that mark stays, unless a reboot may have lost them. The healed
 * copies get one too, or the next burst would demote them. */
static void dirty_keep(const struct heal *heal, struct heal_marks *seen, struct heal_marks *added)
{
    brick_set intact = 0;

    for_each_brick(i, heal->present & ~heal_accused(seen, heal->present)) {
        if (seen->dirty[i] >= DIRTY_DEMOTED || !seen->dirty[i])
            continue;
        if (seen->dirty[i] & DIRTY_INTERRUPTED)
            return;
        intact |= BRICK_BIT(i);
    }
    for_each_brick(i, intact)
        seen->dirty[i] = 0;
    for_each_brick(i, intact ? heal->present & ~intact : 0)
        added->dirty[i] = 1;
}

int heal_blame_absent(struct heal *heal, struct heal_marks *const seen[MARK_KINDS])
{
    struct heal_marks blame[MARK_KINDS] = { 0 };
    brick_set sinks = 0;

    if (!heal->is_partial)
        return 0;
    assert(heal->present == heal->up && 2 * bricks_count(heal->up) > heal->settings.count);
    for (unsigned kind = seen[MARK_ENTRY] ? MARK_ENTRY : 0; kind < MARK_KINDS; kind++)
        if (seen[kind] && needs_new_blame(heal, seen[kind]))
            return -ENOTCONN; /* the marks have changed since heal_has_work */
    blame_derive(heal, seen, blame);
    for (unsigned kind = 0; kind < MARK_KINDS; kind++) {
        if (!seen[kind])
            continue;
        sinks |= heal_accused(seen[kind], heal->present) & heal->up;
        dirty_keep(heal, seen[kind], &blame[kind]);
        for_each_brick(i, heal->present)
            for_each_brick(absent, absent_of(heal))
                seen[kind]->pending[i][absent] = 0;
    }
    /* The new blame ends the bricks' records of changed ranges and names, which do not cover it. */
    return absence_note(heal, sinks)
               ?: heal_mark(heal, (const struct heal_marks *[]){ &blame[0], &blame[1], &blame[2] });
}
