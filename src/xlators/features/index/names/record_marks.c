/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Begins and ends a directory's record as its marks change, and shows it to self-heal. */
#include <endian.h>
#include <xxhash.h>

#include "fop/fragments.h"
#include "fop/standing.h"
#include "xlators/features/index/names/records.h"

enum {
    XATTROP_ADD_32 = 0,
    COUNTER_DATA = 0, /* of a directory: all its names must be compared */
    COUNTER_ENTRY = 2,
    COUNTERS = 3,
};

/* --- replicas --------------------------------------------------------------------------------- */

/* The marks that concern names. Their hashes are 0 if there are none. */
struct replica_marks {
    uint64_t before, after;
    bool has_risen;
};

static bool counters_get(const struct dict_value *value, uint32_t counters[COUNTERS])
{
    if (!value || !value->data || value->bytes != COUNTERS * sizeof(*counters))
        return false;
    memcpy(counters, value->data, value->bytes);
    for (unsigned i = 0; i < COUNTERS; i++)
        counters[i] = be32toh(counters[i]);
    return true;
}

/* It leaves out the flag that a reboot adds: a record survives only one that has lost nothing. */
static uint64_t mark_hash(const char *key, uint32_t data, uint32_t entry)
{
    const uint64_t counts = (uint64_t)data << 32 | (entry & ~(uint32_t)DIRTY_INTERRUPTED);

    return data || entry ? XXH3_64bits_withSeed(key, strlen(key), counts) : 0;
}

static bool replica_marks_read(const struct marks_change *change, struct replica_marks *marks)
{
    const struct dict_value *value;
    uint32_t delta[COUNTERS], sum[COUNTERS];
    const char *key;

    for (uint32_t i = 0; (key = dict_at(change->deltas, i, &value)); i++) {
        if (!counters_get(value, delta) || !counters_get(dict_get(change->sums, key), sum))
            return false;
        marks->before += mark_hash(key, sum[COUNTER_DATA] - delta[COUNTER_DATA],
                                   sum[COUNTER_ENTRY] - delta[COUNTER_ENTRY]);
        marks->after += mark_hash(key, sum[COUNTER_DATA], sum[COUNTER_ENTRY]);
        marks->has_risen |= (int32_t)delta[COUNTER_DATA] > 0 || (int32_t)delta[COUNTER_ENTRY] > 0;
    }
    return true;
}

/* Returns whether the directory keeps its record. Any mark but a burst's may stand for differences
 * that no brick has seen arise, such as those of a new copy. */
static bool replica_follow(struct name_records *records, const struct marks_change *change)
{
    struct name_record *record = record_find(records, change->gfid);
    struct replica_marks marks = { 0 };
    int64_t meaning = NAMES_MARK_NONE;

    (void)dict_get_int(change->xdata, NAMES_MARK_KEY, &meaning); /* most requests have none */
    if (!replica_marks_read(change, &marks) || !marks.after)
        return false;
    if (!marks.before) {
        record = meaning == NAMES_MARK_BURST ? record_begin(records, change->gfid) : NULL;
        if (record)
            record->clean.is_known = true;
    }
    if (!record || record->marks != marks.before)
        return false;
    record->marks = marks.after;
    return meaning == NAMES_MARK_BURST || meaning == NAMES_MARK_BLAME ||
           (meaning == NAMES_MARK_NONE && !marks.has_risen);
}

/* --- dispersed sets --------------------------------------------------------------------------- */

/* A burst's first request reads the version. Version 0 is that of any copy that is new. */
static struct record_start start_of(const struct name_record *record,
                                    const struct marks_change *change)
{
    uint64_t version[2], step[2];
    const bool is_read = words_get(change->sums, FRAGMENT_VERSION_XATTR, version,
                                   sizeof(version)) == 0 &&
                         words_get(change->deltas, FRAGMENT_VERSION_XATTR, step, sizeof(step)) == 0;

    return (struct record_start){ .is_known = is_read && version[0] != 0 && step[0] == 0,
                                  .version = version[0],
                                  .offset = record->log.used };
}

/* A directory with marks always has a record, because self-heal also asks what has changed while
 * it was comparing everything. */
static bool fragment_follow(struct name_records *records, const struct marks_change *change)
{
    struct name_record *record = record_find(records, change->gfid);
    uint64_t delta[2], sum[2];

    if (words_get(change->deltas, FRAGMENT_DIRTY_XATTR, delta, sizeof(delta)) < 0 ||
        words_get(change->sums, FRAGMENT_DIRTY_XATTR, sum, sizeof(sum)) < 0 || !(sum[0] | sum[1]))
        return false;
    const uint64_t before = (sum[0] - delta[0]) | (sum[1] - delta[1]);
    if (!record || !before)
        record = record_begin(records, change->gfid);
    if (!record)
        return false;
    const bool opens_burst = delta[0] == DIRTY_RUNNING;
    if (opens_burst && before < DIRTY_RUNNING)
        record->burst = start_of(record, change);
    if (opens_burst && !before)
        record->clean = record->burst;
    if (!opens_burst && (int64_t)delta[0] > 0) /* somebody asks for a heal, and gives no reason */
        record->clean.is_known = false;
    return true;
}

void records_note_marks(struct name_records *records, const struct marks_change *change)
{
    HOLD(&records->mutex);
    bool keeps = false;

    if (change->sums && change->type == XATTROP_ADD_32)
        keeps = replica_follow(records, change);
    else if (change->sums && change->type == XATTROP_ADD_64)
        keeps = fragment_follow(records, change);
    if (!keeps)
        record_drop(records, record_find(records, change->gfid));
}

/* --- queries ---------------------------------------------------------------------------------- */

static struct record_start start_asked(const struct name_records *records,
                                       const struct name_record *record, const gfid_t *directory,
                                       const struct names_query *query)
{
    if (query->since == NAMES_SINCE_CLEAN && !record_is_foreign(records, directory))
        return record->clean;
    if (query->since == NAMES_SINCE_BURST)
        return record->burst;
    return (struct record_start){
        .is_known = query->since == NAMES_SINCE_POSITION && query->position.record == record->id &&
                    query->position.offset <= record->log.used,
        .offset = query->position.offset,
    };
}

static void page_write(struct name_records *records, const gfid_t *directory,
                       const struct names_query *query, struct writer *w)
{
    HOLD(&records->mutex);
    const struct name_record *record = record_find(records, directory);
    struct names_page page = { 0 };

    if (record) {
        const struct record_start start = start_asked(records, record, directory, query);
        const size_t from = start.is_known ? start.offset : record->log.used;
        const size_t bytes = MIN(record->log.used - from, (size_t)NAMES_PAGE_BYTES_MAX);
        page = (struct names_page){ .is_complete = start.is_known,
                                    .has_more = from + bytes < record->log.used,
                                    .version = start.version,
                                    .next = { record->id, from + bytes } };
        if (bytes)
            page.log = reader_of(record->log.data + from, bytes);
    }
    names_page_write(w, &page);
}

void records_answer(struct name_records *records, const struct marks_change *change,
                    struct dict **reply_xdata)
{
    __attribute__((cleanup(writer_fini))) struct writer w = { 0 };
    struct names_query query;

    if (words_get(change->xdata, NAMES_QUERY_KEY, &query, sizeof(query)) < 0)
        return;
    page_write(records, change->gfid, &query, &w);
    if (writer_ok(&w) && (*reply_xdata || (*reply_xdata = dict_new()))) /* else a full heal */
        (void)dict_set_bytes(*reply_xdata, NAMES_QUERY_KEY, w.data, (uint32_t)w.used);
}
