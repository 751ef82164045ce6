/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/journal.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

enum {
    SUM_AT = 4,
    SUMMED_FROM = 8,
    FLAGS_SHIFT = 8,
};

struct reader reader_of_names(const struct dict *reply, void **ret_copy)
{
    const struct dict_value *value = dict_get(reply, NAMES_XATTR);

    *ret_copy = value && value->data ? malloc(value->bytes + 1) : NULL;
    if (!*ret_copy)
        return reader_of(NULL, 0);
    return reader_of(memcpy(*ret_copy, value->data, value->bytes), value->bytes);
}

int reader_name(struct reader *r, const char **ret_name)
{
    char *name;

    if (reader_str(r, NAME_MAX, &name) < 0 || !*name || strchr(name, '/') ||
        strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
        return -EBADMSG;
    *ret_name = name;
    return 0;
}

void writer_extents(struct writer *w, const struct extents *extents)
{
    static const struct extent all = { 0, UINT64_MAX };
    const struct extent *list = extents->is_all ? &all : extents->list;
    const uint32_t count = extents->is_all ? 1 : extents->count;

    writer_u32(w, count);
    for (uint32_t i = 0; i < count; i++) {
        writer_u64(w, list[i].start);
        writer_u64(w, list[i].end);
    }
}

int reader_extents(struct reader *r, struct extents *extents)
{
    uint64_t start, end;
    uint32_t count;

    if (reader_u32(r, &count) < 0 || count > EXTENTS_MAX)
        return -EBADMSG;
    for (uint32_t i = 0; i < count; i++) {
        if (reader_u64(r, &start) < 0 || reader_u64(r, &end) < 0 || start >= end)
            return -EBADMSG;
        extents_add(extents, start, end);
    }
    return 0;
}

void journal_record_encode(struct writer *w, const struct journal_record *record)
{
    writer_u32(w, record->kind | record->flags << FLAGS_SHIFT);
    writer_gfid(w, &record->gfid);
    if (record->kind == JOURNAL_DATA) {
        writer_extents(w, &record->extents);
    } else if (record->kind != JOURNAL_ATTRIBUTES) {
        writer_gfid(w, &record->parent);
        writer_str(w, record->name);
    }
}

int journal_record_decode(struct reader *r, struct journal_record *ret_record)
{
    struct journal_record record = { 0 };
    uint32_t word;
    int ret = 0;

    if (reader_u32(r, &word) < 0 || reader_gfid(r, &record.gfid) < 0)
        return -EBADMSG;
    record.kind = word & UINT8_MAX;
    record.flags = word >> FLAGS_SHIFT;
    if (record.kind == JOURNAL_DATA)
        ret = reader_extents(r, &record.extents);
    else if (record.kind == JOURNAL_ADDED || record.kind == JOURNAL_REMOVED)
        ret = reader_gfid(r, &record.parent) ?: reader_name(r, &record.name);
    else if (record.kind != JOURNAL_ATTRIBUTES)
        ret = -EBADMSG;
    if (ret < 0)
        extents_clear(&record.extents);
    else
        *ret_record = record;
    return ret;
}

size_t journal_batch_begin(struct writer *w, uint64_t time_ns)
{
    const size_t offset = w->used;

    writer_u64(w, 0);
    writer_u64(w, time_ns);
    return offset;
}

static void batch_seal(struct writer *w, size_t offset, size_t bytes)
{
    assert(bytes <= JOURNAL_BATCH_BYTES_MAX);
    writer_patch_u32(w, offset, (uint32_t)bytes);
    writer_patch_u32(w, offset + SUM_AT,
                     (uint32_t)XXH3_64bits(w->data + offset + SUMMED_FROM, bytes - SUMMED_FROM));
}

void journal_batch_end(struct writer *w, size_t offset)
{
    if (writer_ok(w))
        batch_seal(w, offset, w->used - offset);
}

void journal_batches_stamp(struct writer *w, uint64_t time_ns)
{
    uint32_t bytes = 0;

    for (size_t at = 0; writer_ok(w) && at < w->used; at += bytes) {
        struct reader r = reader_of(w->data + at, w->used - at);
        int ret = reader_u32(&r, &bytes);
        assert(ret == 0 && bytes >= JOURNAL_BATCH_HEADER_BYTES);
        writer_patch_u32(w, at + SUMMED_FROM, (uint32_t)(time_ns >> 32));
        writer_patch_u32(w, at + SUMMED_FROM + sizeof(uint32_t), (uint32_t)time_ns);
        batch_seal(w, at, bytes);
    }
}

int journal_batch_decode(struct reader *r, uint64_t *ret_time_ns, struct reader *ret_records)
{
    struct reader rest = *r;
    uint32_t bytes, sum;

    if (reader_u32(&rest, &bytes) < 0 || reader_u32(&rest, &sum) < 0 ||
        reader_u64(&rest, ret_time_ns) < 0 || bytes < JOURNAL_BATCH_HEADER_BYTES ||
        bytes > JOURNAL_BATCH_BYTES_MAX || bytes > reader_left(r) ||
        sum != (uint32_t)XXH3_64bits(r->pos + SUMMED_FROM, bytes - SUMMED_FROM))
        return -EBADMSG;
    *ret_records = reader_of(rest.pos, bytes - JOURNAL_BATCH_HEADER_BYTES);
    r->pos += bytes;
    return 0;
}

char *journal_cursor_format(const struct journal_cursor *cursor,
                            char text[JOURNAL_CURSOR_TEXT_SIZE])
{
    char id[UUID_TEXT_SIZE];

    snprintf(text, JOURNAL_CURSOR_TEXT_SIZE, "%s:%" PRIu64 ":%" PRIu64,
             gfid_format(&cursor->id, id), cursor->segment, cursor->offset);
    return text;
}

int journal_cursor_parse(const char *text, struct journal_cursor *ret_cursor)
{
    char id[UUID_TEXT_SIZE], again[JOURNAL_CURSOR_TEXT_SIZE], *rest;
    struct journal_cursor cursor;

    if (!text || strnlen(text, UUID_TEXT_SIZE) < UUID_TEXT_SIZE)
        return -EINVAL;
    snprintf(id, sizeof(id), "%.*s", UUID_TEXT_SIZE - 1, text);
    cursor.segment = strtoull(text + UUID_TEXT_SIZE, &rest, 10);
    cursor.offset = *rest ? strtoull(rest + 1, NULL, 10) : 0;
    if (gfid_parse(id, &cursor.id) < 0 || strcmp(journal_cursor_format(&cursor, again), text) != 0)
        return -EINVAL;
    *ret_cursor = cursor;
    return 0;
}

int journal_cursor_put(struct dict *dict, const char *key, const struct journal_cursor *cursor)
{
    char text[JOURNAL_CURSOR_TEXT_SIZE];

    return dict_set_str(dict, key, journal_cursor_format(cursor, text));
}

bool journal_cursor_precedes(const struct journal_cursor *a, const struct journal_cursor *b)
{
    return a->segment != b->segment ? a->segment < b->segment : a->offset < b->offset;
}

int journal_bequest_parse(const char **text, struct journal_bequest *ret_bequest)
{
    uint64_t *const numbers[] = { &ret_bequest->departed_s, &ret_bequest->from.segment,
                                  &ret_bequest->from.offset, &ret_bequest->started_ns };
    const char *at = *text;

    *ret_bequest = (struct journal_bequest){ 0 };
    if (*at++ != ',')
        return -EINVAL;
    for (size_t i = 0; i < ARRAY_SIZE(numbers); i++) {
        const size_t digits = strspn(at, "0123456789");
        if (digits == 0 || at[digits] != '/')
            return -EINVAL;
        *numbers[i] = strtoull(at, NULL, 10);
        at += digits + 1;
    }
    const size_t length = strcspn(at, ",");
    if (length == 0 || length >= sizeof(ret_bequest->brick))
        return -EINVAL;
    memcpy(ret_bequest->brick, at, length);
    *text = at + length;
    return 0;
}
