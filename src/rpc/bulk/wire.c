/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "rpc/bulk/wire.h"

enum {
    SLICE_BYTES = 128 << 10,
    HOP_BYTES = 4 + sizeof(gfid_t),
    TEXT_BYTES_MAX = 4096,
    ERRNO_MAX = 1023,
};

static_assert((int)BULK_SLICES_MAX <= (int)PAYLOAD_SEGS_MAX, "each slice becomes a segment");
static_assert(PAYLOAD_BYTES_MAX <= BULK_SLICES_MAX * BUF_BYTES_MAX, "each slice is one buffer");

uint32_t bulk_slice_bytes(uint32_t payload_bytes)
{
    return payload_bytes <= BULK_SLICES_MAX * SLICE_BYTES ? SLICE_BYTES : BUF_BYTES_MAX;
}

uint32_t bulk_push_step(const struct bulk_push *push, uint32_t data_bytes)
{
    return data_bytes == push->name.bytes ? BUF_BYTES_MAX : bulk_slice_bytes(push->name.bytes);
}

void bulk_join_encode(struct writer *w, const struct bulk_join *join)
{
    writer_gfid(w, &join->ticket);
    writer_str(w, join->brick);
    writer_str(w, join->user);
    writer_str(w, join->password);
}

int bulk_join_decode(struct reader *r, struct bulk_join *ret_join)
{
    char **const texts[] = { &ret_join->brick, &ret_join->user, &ret_join->password };
    int ret = reader_gfid(r, &ret_join->ticket);

    for (size_t i = 0; i < ARRAY_SIZE(texts) && ret == 0; i++)
        ret = reader_str(r, TEXT_BYTES_MAX, texts[i]);
    return ret;
}

void bulk_name_encode(struct writer *w, const struct bulk_name *name)
{
    writer_gfid(w, &name->ticket);
    writer_u64(w, name->number);
    writer_u64(w, name->flow);
    writer_u32(w, name->bytes);
}

int bulk_name_decode(struct reader *r, struct bulk_name *ret_name)
{
    if (reader_gfid(r, &ret_name->ticket) < 0 || reader_u64(r, &ret_name->number) < 0 ||
        reader_u64(r, &ret_name->flow) < 0 || reader_u32(r, &ret_name->bytes) < 0)
        return -EBADMSG;
    return ret_name->bytes > PAYLOAD_BYTES_MAX ? -E2BIG : 0;
}

void bulk_push_encode(struct writer *w, const struct bulk_push *push)
{
    assert(push->hops <= BULK_ROUTE_MAX);
    bulk_name_encode(w, &push->name);
    writer_u32(w, push->offset);
    writer_u32(w, push->hops * HOP_BYTES);
    for (unsigned i = 0; i < push->hops; i++) {
        writer_u32(w, push->route[i].index);
        writer_gfid(w, &push->route[i].ticket);
    }
}

int bulk_push_decode(struct reader *r, uint32_t slice_bytes, struct bulk_push *ret_push)
{
    uint32_t route_bytes, seen = 0;
    const int ret = bulk_name_decode(r, &ret_push->name);

    if (ret < 0)
        return ret;
    if (reader_u32(r, &ret_push->offset) < 0 || reader_u32(r, &route_bytes) < 0 ||
        route_bytes % HOP_BYTES != 0 || route_bytes > BULK_ROUTE_MAX * HOP_BYTES)
        return -EBADMSG;
    const uint32_t bytes = ret_push->name.bytes, step = bulk_push_step(ret_push, slice_bytes);
    if (ret_push->offset >= bytes || ret_push->offset % step != 0 ||
        slice_bytes != MIN(step, bytes - ret_push->offset))
        return -EBADMSG;
    ret_push->hops = route_bytes / HOP_BYTES;
    for (struct bulk_hop *next = ret_push->route; next < ret_push->route + ret_push->hops; next++) {
        if (reader_u32(r, &next->index) < 0 || reader_gfid(r, &next->ticket) < 0 ||
            next->index >= BULK_SET_MAX || (seen >> next->index & 1))
            return -EBADMSG;
        seen |= 1u << next->index;
    }
    return 0;
}

void bulk_reply_encode(struct writer *w, int result)
{
    writer_u32(w, (uint32_t)-MIN(result, 0));
    writer_u32(w, (uint32_t)MAX(result, 0));
    writer_opaque(w, NULL, 0);
}

int bulk_reply_decode(struct reader *r)
{
    uint32_t error, result;

    if (reader_u32(r, &error) < 0 || reader_u32(r, &result) < 0 || error > ERRNO_MAX ||
        result > BULK_SET_MAX)
        return -EBADMSG;
    return error ? -(int)error : (int)result;
}
