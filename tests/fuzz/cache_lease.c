/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A cache lease message is either refused, or within its limits and the same when written again. */
#include "fop/cache_lease.h"

static void check_stamps(const uint8_t *data, size_t size)
{
    struct content_stamps stamps = { 0 };
    uint8_t again[STAMP_WIRE_BYTES];

    for (; size >= STAMP_WIRE_BYTES; size -= STAMP_WIRE_BYTES, data += STAMP_WIRE_BYTES) {
        const struct content_stamp stamp = content_stamp_read(data);
        content_stamp_write(&stamp, again);
        assert(memcmp(again, data, sizeof(again)) == 0);
        content_stamps_add(&stamps, &stamp);
    }
    assert(content_stamps_compare(&stamps, &stamps) ==
           (stamps.count > 0 && !stamps.has_gap ? STAMPS_UNCHANGED : STAMPS_REWRITTEN));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_recall(struct reader r)
{
    struct writer w = writer_into(NULL, 0);
    struct cache_recall recall, again;

    if (cache_recall_read(&r, &recall) < 0)
        return;
    assert(recall.count <= CACHE_CHANGES_MAX);
    cache_recall_write(&w, &recall);
    r = reader_of(w.data, w.used);
    assert(cache_recall_read(&r, &again) == 0 && again.count == recall.count);
    for (uint32_t i = 0; i < recall.count; i++) {
        assert(cache_lease_of(&recall.change[i]) < CACHE_LEASES);
        assert(cache_lease_of(&recall.change[i]) == cache_lease_of(&again.change[i]));
        assert(!recall.change[i].name || strcmp(recall.change[i].name, again.change[i].name) == 0);
    }
    writer_fini(&w);
}

static void check_ack(struct reader r)
{
    struct cache_ack ack;

    if (cache_ack_read(&r, &ack) < 0)
        return;
    assert(ack.count <= CACHE_CHANGES_MAX);
    for (uint32_t i = 0; i < ack.count; i++)
        assert(ack.released[i] < 2 * CACHE_LEASES);
}

static void check_identity(struct reader r)
{
    struct writer w = writer_into(NULL, 0);
    struct cache_identity identity = { 0 }, again = { 0 };

    if (cache_identity_read(&r, &identity) < 0)
        return;
    assert(identity.group_count <= CACHE_GROUPS_MAX);
    cache_identity_write(&w, &identity);
    r = reader_of(w.data, w.used);
    assert(cache_identity_read(&r, &again) == 0 && again.group_count == identity.group_count);
    assert(memcmp(again.groups, identity.groups, sizeof(again.groups)) == 0);
    writer_fini(&w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO_FREE uint8_t *copy = malloc(size + 1);
    struct reader r = reader_of(memcpy(copy, data, size), size);
    struct cache_renewal renewal;

    assert((cache_renewal_read(&r, &renewal) == 0) == (size >= 16));
    check_ack(reader_of(copy, size));
    check_identity(reader_of(copy, size));
    check_recall(reader_of(copy, size));
    check_stamps(copy, size);
    return 0;
}
