/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/replicate/heal/heal_witnesses.h"

#include <errno.h>

#include "cluster/heal/heal_disputes.h"

enum {
    SEARCH_BYTES = 4 << 20,
};

/* A dirty mark on any source means that a change may have reached only some of them. */
brick_set heal_witnesses_of(const struct heal *heal, unsigned source)
{
    const struct marks *marks = &replica_job(heal)->changelog;
    const brick_set sources = heal_sources(heal, MARK_DATA) & heal->mortar;
    brick_set witnesses = 0;

    if (!(sources & BRICK_BIT(source)) || (marks_unclean(marks, MARK_DATA) & sources))
        return 0;
    for_each_brick(i, sources & heal->cluster->data_bricks & ~BRICK_BIT(source))
        witnesses |= heal_stat(heal, i)->size == heal_stat(heal, source)->size ? BRICK_BIT(i) : 0;
    return witnesses;
}

int heal_witnesses_ask(struct heal *heal, brick_set bricks, uint64_t offset, uint32_t bytes,
                       struct witnesses *ret_witnesses)
{
    const int ret = bricks ? witnesses_init(ret_witnesses, &heal->call, heal->settings.count,
                                            heal->fd, offset, bytes)
                           : 0;

    for_each_brick(i, ret == 0 ? bricks : 0)
        witnesses_ask(ret_witnesses, i, heal->xl->children[i], heal->connection[i]);
    return ret;
}

int heal_witnesses_confirm(struct heal *heal, struct witnesses *witnesses,
                           const struct payload *data)
{
    const int ret = witnesses_wait(witnesses);

    if (ret < 0)
        return ret;
    const int page = witnesses_find_dispute(witnesses, 0, data,
                                            (bricks_count(witnesses->answered) + 1) / 2);
    if (page < 0)
        return 0;
    heal_dispute_note(heal, witnesses->args.offset + (uint64_t)page * WITNESS_PAGE);
    return -ENOTUNIQ;
}

int heal_witnesses_recall(struct heal *heal, unsigned source)
{
    const brick_set others = heal_witnesses_of(heal, source);
    WITNESSES witnesses = { 0 };
    uint64_t offset;

    if (!others || !heal_dispute_take(heal, &offset))
        return 0;
    const int ret = heal_witnesses_ask(heal, others | BRICK_BIT(source), offset, WITNESS_PAGE,
                                       &witnesses)
                        ?: witnesses_wait(&witnesses);
    if (ret < 0 || !witnesses_holding(&witnesses, 0) || witnesses_majority(&witnesses, 0))
        return ret;
    heal_dispute_note(heal, offset);
    return -ENOTUNIQ;
}

/* 1: the brick's copy and the others are not all equal there. */
static int range_differs(struct heal *heal, unsigned brick, brick_set others, uint64_t offset)
{
    WITNESSES witnesses = { 0 };
    const int ret = heal_witnesses_ask(heal, others | BRICK_BIT(brick), offset, SEARCH_BYTES,
                                       &witnesses)
                        ?: witnesses_wait(&witnesses);

    if (ret < 0 || !(witnesses.answered & BRICK_BIT(brick)))
        return ret ?: -EREMOTEIO;
    for (uint32_t page = 0; witnesses_holding(&witnesses, page); page++)
        if (witnesses_majority(&witnesses, page) != witnesses.answered)
            return 1;
    return 0;
}

/* Only a difference that is still there under the lock counts. */
static int range_is_disputed(struct heal *heal, unsigned brick, uint64_t offset,
                             struct heal_lock *whole)
{
    int ret = range_differs(heal, brick, heal_witnesses_of(heal, brick), offset);

    if (ret <= 0)
        return ret;
    ret = heal_lock(whole) ?: heal_inspect_all(heal);
    if (ret == 0)
        ret = range_differs(heal, brick, heal_witnesses_of(heal, brick), offset);
    if (ret <= 0)
        heal_unlock(whole);
    return ret;
}

int heal_witnesses_contradict(struct heal *heal, unsigned brick, struct heal_lock *whole)
{
    const uint64_t size = heal_stat(heal, brick)->size;
    uint64_t known;
    int ret = heal_lock(whole) ?: heal_inspect_all(heal); /* the lock ends a writer's burst */

    heal_unlock(whole);
    if (ret == 0 && heal_witnesses_of(heal, brick) && heal_dispute_take(heal, &known))
        ret = range_is_disputed(heal, brick, known, whole);
    for (uint64_t offset = 0; ret == 0 && offset < size && heal_witnesses_of(heal, brick);
         offset += SEARCH_BYTES)
        ret = heal_must_yield(heal) ? -ECANCELED : range_is_disputed(heal, brick, offset, whole);
    return ret;
}
