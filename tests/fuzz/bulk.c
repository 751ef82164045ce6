/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The messages of bulk connections. The input is also a series of pushes, each after the length of
 * its slice: an accepted one encodes to the same bytes, and the store stays within its limit. */
#include "xlators/protocol/server/bulk/store.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void push_and_take(struct bulk_store *store, const struct bulk_push *push, uint32_t bytes)
{
    struct payload slice = { 0 }, whole = { 0 };

    assert(payload_alloc(&slice, bytes) == 0);
    (void)bulk_store_put_slice(store, push, &slice);
    payload_fini(&slice);
    assert(bulk_store_bytes(store) <= BULK_INBOX_BYTES_MAX);
    const int charge = bulk_store_take(store, &push->name.ticket, push->name.flow, &whole);
    if (charge < 0)
        return;
    assert(payload_room(&whole) <= (uint64_t)charge);
    payload_fini(&whole);
    bulk_store_release(store, charge);
}

static void decode_pushes(struct reader r)
{
    struct bulk_store store;
    struct bulk_push push;
    uint8_t room[256];

    bulk_store_init(&store);
    assert(bulk_inbox_open(&store, &gfid_null, NULL) == 0);
    for (uint32_t bytes; reader_u32(&r, &bytes) == 0;) {
        const uint8_t *start = r.pos;
        struct writer w = writer_into(room, sizeof(room));
        if (bulk_push_decode(&r, bytes, &push) < 0)
            break;
        bulk_push_encode(&w, &push);
        assert(w.used == (size_t)(r.pos - start) && memcmp(room, start, w.used) == 0);
        push_and_take(&store, &push, bytes);
    }
    bulk_inbox_close(&store, &gfid_null);
    bulk_store_fini(&store);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO_FREE uint8_t *copy = malloc(size + 1);
    struct reader reply = reader_of(memcpy(copy, data, size), size), request = reply;
    struct bulk_join join;

    decode_pushes(request);
    assert(bulk_reply_decode(&reply) <= BULK_SET_MAX);
    if (bulk_join_decode(&request, &join) == 0)
        assert(strlen(join.brick) + strlen(join.user) + strlen(join.password) < size);
    return 0;
}
