/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* While links are full, a large read is cut into pieces, each for the brick that can deliver it
 * first.
 *
 * Several copies can be readable and yet differ in an unfinished write. A reader that changes
 * bricks could then see new data, and afterwards old. So the copies must be known to be equal, both
 * before and after the read. Otherwise it goes to the file's usual brick. */
#include "xlators/cluster/replicate/burst.h"
#include "xlators/cluster/replicate/operations.h"

enum {
    SPREAD_BYTES_MIN = 64 << 10,
    PIECE_BYTES = 256 << 10,
    PIECES_MAX = 16,
    PIECE_ALIGNMENT = 4096,
};

struct spread_read {
    struct replicate *rep;
    const struct readv_args *in;
    struct call call;
    struct payload data;
    unsigned count;
    struct piece {
        struct spread_read *read;
        unsigned brick;
        uint32_t skip, bytes;
        int ret;
        struct readv_reply reply;
    } pieces[PIECES_MAX];
};

static bool is_wanted(const struct replicate *rep, const struct readv_args *in, brick_set sources)
{
    const enum bulk_mode mode = rep->spread.mode;
    bool is_limited = mode == BULK_ALWAYS;

    if (mode == BULK_OFF || in->size < (mode == BULK_ALWAYS ? 1 : SPREAD_BYTES_MIN) ||
        in->size > PAYLOAD_BYTES_MAX || bricks_count(sources) < 2 ||
        (sources & rep->read_preference) || !rep->read_hash_mode)
        return false;
    for_each_brick(i, sources) {
        const struct xlator_link link = xlator_link(rep->cluster.xl->children[i]);
        if (link.is_local && rep->choose_local)
            return false;
        is_limited |= link.limits_reads;
    }
    return is_limited;
}

/* Equal bricks get equal shares, so that none of them idles at the end of a read. */
static uint32_t piece_bytes(uint32_t size, unsigned bricks)
{
    const uint32_t count = MIN(size / PIECE_BYTES, (uint32_t)PIECES_MAX) / bricks * bricks;

    return count ? ((size - 1) / count / PIECE_ALIGNMENT + 1) * PIECE_ALIGNMENT : PIECE_BYTES;
}

/* Neighbours for the preferred brick become one piece. */
static void pieces_plan(struct spread_read *read, brick_set sources, brick_set preferred)
{
    const uint32_t size = read->in->size;
    const uint32_t step = piece_bytes(size, bricks_count(sources));

    for (uint32_t skip = 0; skip < size; skip += step) {
        const uint32_t bytes = MIN(step, size - skip);
        const unsigned brick = read_speeds_begin(&read->rep->spread.speeds, sources, preferred,
                                                 read->call.flow, bytes);
        if (!preferred || read->count == 0 || read->pieces[read->count - 1].brick != brick) {
            assert(read->count < PIECES_MAX);
            read->pieces[read->count++] = (struct piece){ read, brick, .skip = skip };
        }
        read->pieces[read->count - 1].bytes += bytes;
    }
}

/* copy: a cache or a local brick has answered from its own memory */
static void piece_land(const struct payload *landing, const struct payload *from)
{
    size_t skip = 0;

    if (from->bytes == 0 || from->iov[0].iov_base == landing->iov[0].iov_base)
        return;
    for (uint32_t i = 0; i < from->segs; skip += from->iov[i++].iov_len) {
        struct payload part = { 0 };
        payload_slice(&part, landing, skip, from->iov[i].iov_len);
        payload_copy_in(&part, from->iov[i].iov_base);
    }
}

static void piece_read(void *arg)
{
    struct piece *piece = arg;
    const struct spread_read *read = piece->read;
    struct readv_args in = *read->in;
    struct payload landing = { 0 };
    struct call call = read->call;

    payload_slice(&landing, &read->data, piece->skip, piece->bytes);
    call.landing = &landing;
    in.offset += piece->skip;
    in.size = piece->bytes;
    piece->ret = fop_readv(read->rep->cluster.xl->children[piece->brick], &call, &in,
                           &piece->reply);
    read_speeds_end(&read->rep->spread.speeds, piece->brick, call.flow, piece->bytes,
                    (uint32_t)MAX(piece->ret, 0));
    piece_land(&landing, &piece->reply.payload);
    payload_fini(&piece->reply.payload);
}

/* Returns the number of bytes, or -EAGAIN unless every piece is whole or ends with the file. */
static int pieces_read(struct spread_read *read)
{
    struct fgroup group;
    int total = 0;

    fgroup_init(&group, 0);
    for (unsigned i = 0; i < read->count; i++)
        if (read->count == 1 || fgroup_start(&group, "read", piece_read, &read->pieces[i]) < 0)
            piece_read(&read->pieces[i]);
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    for (const struct piece *piece = read->pieces; piece < read->pieces + read->count; piece++) {
        if (piece->ret < 0 || (piece->ret > 0 && (uint32_t)total != piece->skip))
            return -EAGAIN;
        total += piece->ret;
        if ((uint32_t)piece->ret < piece->bytes &&
            read->in->offset + (uint64_t)total < piece->reply.stat.size)
            return -EAGAIN;
    }
    return total;
}

int spread_read(struct replicate *rep, const struct call *call, const struct readv_args *in,
                brick_set sources, struct readv_reply *out)
{
    struct inode *inode = in->fd->inode;
    const uint64_t began_ns = is_wanted(rep, in, sources) ? env_now_ns() : 0;

    if (!began_ns || !sources_are_equal(rep, in, sources, began_ns))
        return -EAGAIN;
    AUTO_FREE struct spread_read *read = malloc(sizeof(*read));
    if (!read)
        return -EAGAIN;
    *read = (struct spread_read){ .rep = rep, .in = in, .call = call_clone(call) };
    const uint64_t flow = read->call.flow = call->flow ?: gfid_key(&inode->gfid);
    const bool uses_all = trial_begin(&rep->spread.trial, flow, in->size) ||
                          rep->spread.mode == BULK_ALWAYS;
    int ret = 0;
    if (call->landing && call->landing->bytes >= in->size)
        payload_ref(&read->data, call->landing);
    else
        ret = payload_alloc(&read->data, in->size);
    assert(ret == 0);
    pieces_plan(read, sources,
                uses_all ? 0 : BRICK_BIT(sources_choose(rep, &inode->gfid, sources)));
    ret = pieces_read(read);
    trial_end(&rep->spread.trial, flow, in->size, ret >= 0);
    if (ret >= 0 && !sources_are_equal(rep, in, sources, began_ns))
        ret = -EAGAIN;
    if (ret >= 0) {
        *out = read->pieces[--read->count].reply;
        payload_ref(&out->payload, &read->data);
        payload_truncate(&out->payload, (uint32_t)ret);
        count_add(&rep->spread.bytes, (uint64_t)ret);
    }
    for (unsigned i = 0; i < read->count; i++)
        readv_reply_fini(&read->pieces[i].reply);
    payload_fini(&read->data);
    return ret;
}
