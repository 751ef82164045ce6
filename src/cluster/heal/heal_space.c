/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/heal/heal_space.h"

#include <errno.h>
#include <linux/falloc.h>
#include <stdlib.h>

#include "cluster/heal/heal_daemon.h"
#include "core/log.h"

enum {
    REPAIRS_PER_LOCK = 64,
};

/* What the sinks need up to `end`. */
struct repair {
    uint64_t end;
    brick_set punched, reserved;
};

/* --- maps ------------------------------------------------------------------------------------- */

struct map_request {
    struct heal *heal;
    unsigned brick;
};

static int seek_send(void *arg, const struct seek_args *in, struct seek_reply *out)
{
    const struct map_request *request = arg;
    const int ret = heal_call(request->heal, BRICK_BIT(request->brick), FOP_SEEK, in);
    struct seek_reply *reply = &heal_reply(request->heal, request->brick)->seek;

    if (ret == 0)
        *out = (struct seek_reply){ .offset = reply->offset, .xdata = TAKE(reply->xdata) };
    return ret;
}

void heal_space_forget(struct heal_space *space)
{
    for (unsigned i = 0; i < ARRAY_SIZE(space->maps); i++)
        free(TAKE(space->maps[i]));
    space->start = space->end = 0;
}

static bool knows_reservations(const struct heal_space *space, unsigned brick)
{
    return space->maps[brick] && space->maps[brick]->knows_reservations;
}

/* A brick may fail because a hole is damage. Comparing and reading the contents deals with that. */
static int map_fetch(struct heal_space *space, unsigned brick, uint64_t offset, uint64_t *end)
{
    struct map_request request = { space->heal, brick };
    const int ret = allocation_fetch(seek_send, &request, space->heal->fd, offset, *end,
                                     &space->maps[brick]);

    if (ret == 0)
        *end = space->maps[brick]->end;
    return ret == -ENOTCONN || ret == -ENOMEM ? ret : 0;
}

static int maps_load(struct heal_space *space, uint64_t offset)
{
    uint64_t end = INT64_MAX;

    if (space->start <= offset && offset < space->end)
        return 0;
    if (heal_must_yield(space->heal))
        return -ECANCELED;
    assert(!(space->sinks & BRICK_BIT(space->source)));
    heal_space_forget(space);
    int ret = map_fetch(space, space->source, offset, &end);
    for_each_brick(sink, space->sinks)
        ret = ret ?: map_fetch(space, sink, offset, &end);
    if (ret == 0) {
        space->start = offset;
        space->end = end;
    }
    return ret;
}

/* Lowers *end to where the kind changes. */
static enum allocation_kind kind_at(const struct heal_space *space, unsigned brick, uint64_t offset,
                                    uint64_t *end)
{
    uint64_t own_end = *end;
    const enum allocation_kind kind = space->maps[brick]
                                          ? allocation_at(space->maps[brick], offset, &own_end)
                                          : ALLOCATION_DATA;

    *end = MIN(*end, own_end);
    return kind;
}

uint64_t heal_space_known_data(const struct heal_space *space, uint64_t offset)
{
    while (space->start <= offset && offset < space->end) {
        uint64_t end = space->end;
        for_each_brick(i, space->sinks | BRICK_BIT(space->source))
            if (kind_at(space, i, offset, &end) == ALLOCATION_DATA)
                return offset;
        offset = end;
    }
    return offset;
}

uint64_t heal_space_next_data(struct heal_space *space, uint64_t offset)
{
    while (offset < space->size && maps_load(space, offset) == 0) {
        offset = heal_space_known_data(space, offset);
        if (offset < space->end)
            break;
    }
    return offset;
}

/* --- differences ------------------------------------------------------------------------------ */

/* Where reservations beyond the end of the file begin. */
static uint64_t tail_start(const struct heal_space *space)
{
    return MIN((space->size + RANGE_PAGE - 1) / RANGE_PAGE * RANGE_PAGE, (uint64_t)INT64_MAX);
}

/* The tail always counts, because setting a sink's size has freed it. */
static uint64_t next_change(const struct heal_space *space, uint64_t offset)
{
    const uint64_t found = space->changed ? range_map_next(space->changed, offset) : offset;

    return found < space->size ? found : MAX(offset, tail_start(space));
}

static struct repair repair_at(const struct heal_space *space, enum space_work work,
                               uint64_t offset)
{
    const bool is_inside = offset < space->size,
               is_known = knows_reservations(space, space->source);
    struct repair repair = { is_inside ? MIN(space->end, tail_start(space)) : space->end, 0, 0 };
    const enum allocation_kind wanted = kind_at(space, space->source, offset, &repair.end);
    const uint64_t source_end = repair.end;
    const bool is_allocated = is_known ? wanted != ALLOCATION_HOLE : space->is_dense && is_inside;
    const bool is_empty = is_known && is_inside && wanted != ALLOCATION_DATA;

    for_each_brick(sink, space->sinks) {
        const enum allocation_kind found = kind_at(space, sink, offset, &repair.end);
        const bool is_suspect = !knows_reservations(space, sink) && !is_allocated &&
                                (space->oversized & BRICK_BIT(sink));
        if (is_empty && (found == ALLOCATION_RESERVED
                             ? !is_allocated
                             : (work & SPACE_FREE) && (found == ALLOCATION_DATA || is_suspect)))
            repair.punched |= BRICK_BIT(sink);
        if ((work & SPACE_RESERVE) && is_allocated && found == ALLOCATION_HOLE)
            repair.reserved |= BRICK_BIT(sink);
    }
    if (is_inside && repair.end >= space->size) /* only a whole block can be freed */
        repair.end = source_end;
    /* What a sink holds already is given back to it at once. */
    repair.reserved |= is_allocated ? repair.punched : 0;
    repair.reserved &= ~space->unreserved;
    return repair;
}

/* Advances *offset within the maps. Returns whether it has found work. */
static bool repair_next(const struct heal_space *space, enum space_work work, uint64_t *offset,
                        struct repair *ret_repair)
{
    for (; (*offset = next_change(space, *offset)) < space->end; *offset = ret_repair->end) {
        *ret_repair = repair_at(space, work, *offset);
        if (ret_repair->punched | ret_repair->reserved)
            return true;
    }
    return false;
}

int heal_space_find(struct heal_space *space, enum space_work work, uint64_t *offset)
{
    const uint64_t limit = work & SPACE_RESERVE ? INT64_MAX : space->size;
    struct repair repair;

    while ((*offset = next_change(space, *offset)) < limit) {
        const int ret = maps_load(space, *offset);
        if (ret < 0 || repair_next(space, work, offset, &repair))
            return ret < 0 ? ret : 1;
        if (!knows_reservations(space, space->source) && !space->is_dense)
            break;
    }
    return 0;
}

/* --- repairs ---------------------------------------------------------------------------------- */

static int range_punch(struct heal_space *space, unsigned sink, uint64_t start, uint64_t end)
{
    assert(sink != space->source);
    const int ret = heal_send(space->heal, BRICK_BIT(sink), FOP_DISCARD, discard,
                              .fd = space->heal->fd, .offset = start, .size = end - start);

    return ret == -ENOTCONN ? ret : 0; /* the contents do not depend on it */
}

/* A reservation that fails may have filled the disk, so the sink's hole is restored. */
static int range_reserve(struct heal_space *space, unsigned sink, uint64_t start, uint64_t end)
{
    struct heal *heal = space->heal;
    char gfid[UUID_TEXT_SIZE];
    const int ret = heal_send(heal, BRICK_BIT(sink), FOP_FALLOCATE, fallocate, .fd = heal->fd,
                              .flags = FALLOC_FL_KEEP_SIZE, .offset = start, .size = end - start);

    if (ret == 0 || ret == -ENOTCONN)
        return ret;
    space->unreserved |= BRICK_BIT(sink);
    if (ret == -EOPNOTSUPP)
        return 0;
    log_warn(heal->xl, ret, "cannot reserve space for gfid %s on %s: that copy stays sparse",
             gfid_format(&heal->inode->gfid, gfid), heal->xl->children[sink]->name);
    uint64_t hole_end = end;
    const bool was_hole = kind_at(space, sink, start, &hole_end) == ALLOCATION_HOLE;
    return was_hole ? range_punch(space, sink, start, hole_end) : 0;
}

int heal_space_repair(struct heal_space *space, enum space_work work, uint64_t *offset)
{
    struct repair repair;

    heal_space_forget(space); /* clients may have written since */
    int ret = maps_load(space, *offset);
    for (unsigned count = 0;
         ret == 0 && count < REPAIRS_PER_LOCK && repair_next(space, work, offset, &repair);
         count++, *offset = repair.end) {
        for_each_brick(sink, repair.punched)
            ret = ret ?: range_punch(space, sink, *offset, repair.end);
        for_each_brick(sink, repair.reserved)
            ret = ret ?: range_reserve(space, sink, *offset, repair.end);
    }
    heal_space_forget(space);
    return ret;
}
