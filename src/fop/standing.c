/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/standing.h"

#include <errno.h>
#include <string.h>

enum {
    STANDING_FORMAT = 1,
    STATE_MASK = 0xff,
    FLAG_INTACT = 0x100,
    FLAG_NEEDED = 0x200,
    FLAG_RESTORED = 0x400,
};

void standing_write(struct writer *w, const struct standing *standing)
{
    assert(standing->state <= STANDING_SUSPECT);
    assert(standing->peer_count <= STANDING_PEERS_MAX);
    writer_u32(w, STANDING_FORMAT);
    writer_u32(w, standing->state | (standing->is_intact ? FLAG_INTACT : 0) |
                      (standing->is_needed ? FLAG_NEEDED : 0) |
                      (standing->is_restored ? FLAG_RESTORED : 0));
    writer_u64(w, standing->serial);
    writer_u64(w, standing->stamp);
    writer_u32(w, standing->peer_count);
    for (uint32_t i = 0; i < standing->peer_count; i++) {
        writer_u64(w, standing->peer[i].id);
        writer_u64(w, standing->peer[i].floor);
        writer_u32(w, standing->peer[i].is_excluded);
    }
    for (unsigned i = 0; i < STANDING_GAPS; i++) {
        writer_u64(w, standing->gap[i].from);
        writer_u64(w, standing->gap[i].to);
    }
}

static int peer_read(struct reader *r, struct standing_peer *ret_peer)
{
    uint32_t is_excluded;

    if (reader_u64(r, &ret_peer->id) < 0 || reader_u64(r, &ret_peer->floor) < 0 ||
        reader_u32(r, &is_excluded) < 0 || is_excluded > 1)
        return -EBADMSG;
    ret_peer->is_excluded = is_excluded;
    return 0;
}

int standing_read(struct reader *r, struct standing *ret_standing)
{
    struct standing standing = { 0 };
    uint32_t format, state;

    if (reader_u32(r, &format) < 0 || format != STANDING_FORMAT || reader_u32(r, &state) < 0 ||
        (state & ~(uint32_t)(FLAG_INTACT | FLAG_NEEDED | FLAG_RESTORED)) > STANDING_SUSPECT ||
        reader_u64(r, &standing.serial) < 0 || reader_u64(r, &standing.stamp) < 0 ||
        reader_u32(r, &standing.peer_count) < 0 || standing.peer_count > STANDING_PEERS_MAX)
        return -EBADMSG;
    standing.state = (enum standing_state)(state & STATE_MASK);
    standing.is_intact = state & FLAG_INTACT;
    standing.is_needed = state & FLAG_NEEDED;
    standing.is_restored = state & FLAG_RESTORED;
    for (uint32_t i = 0; i < standing.peer_count; i++)
        if (peer_read(r, &standing.peer[i]) < 0)
            return -EBADMSG;
    for (unsigned i = 0; i < STANDING_GAPS; i++)
        if (reader_u64(r, &standing.gap[i].from) < 0 || reader_u64(r, &standing.gap[i].to) < 0)
            return -EBADMSG;
    *ret_standing = standing;
    return 0;
}

int standing_to_dict(const struct standing *standing, struct dict **dict)
{
    uint8_t bytes[STANDING_BYTES_MAX];
    struct writer w = writer_into(bytes, sizeof(bytes));

    standing_write(&w, standing);
    assert(!w.on_heap);
    if (!*dict && !(*dict = dict_new()))
        return -ENOMEM;
    return dict_set_bytes(*dict, STANDING_KEY, bytes, (uint32_t)w.used);
}

int standing_from_dict(const struct dict *dict, struct standing *ret_standing)
{
    const struct dict_value *value = dict_get(dict, STANDING_KEY);
    uint8_t bytes[STANDING_BYTES_MAX];

    if (!value)
        return -ENODATA;
    if (value->type != DICT_PTR || !value->data || value->bytes > sizeof(bytes))
        return -EBADMSG;
    struct reader r = reader_of(memcpy(bytes, value->data, value->bytes), value->bytes);
    return standing_read(&r, ret_standing);
}

bool standing_lacks(const struct standing *standing, uint64_t stamp)
{
    for (unsigned i = 0; i < STANDING_GAPS; i++)
        if (standing->gap[i].from < stamp && stamp < standing->gap[i].to)
            return true;
    return stamp > standing->stamp;
}

const char *standing_state_name(enum standing_state state)
{
    static const char *const names[] = { "filled", "filling", "suspect" };

    assert(state < ARRAY_SIZE(names));
    return names[state];
}
