/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A reader may get a record while the change is still on its way to another replica, and then read
 * that one. If the change never arrives there, blame is the only sign, so it is recorded too. */
#include <endian.h>

#include "fop/cluster_keys.h"
#include "fop/range_record.h"
#include "graph/fanout.h"
#include "graph/fop_call.h"
#include "xlators/features/changelog/changelog.h"

enum counter {
    COUNTER_DATA,
    COUNTER_METADATA,
    COUNTERS = 3,
};

#define EXTENT_BYTES_MIN ((uint64_t)1 << 20)

/* The inode's slot holds no pointer, but the number of an interval. */
void blame_note_write(struct changelog *log, struct inode *inode, const struct interval *interval)
{
    assert(interval->number > 0);
    if (!slot_add(&inode->slots, log->xl, (void *)interval->number))
        log->has_lost_writes = true;
}

static int32_t counter_of(const struct dict *dict, const char *key, enum counter counter)
{
    const struct dict_value *value = dict_get(dict, key);
    uint32_t counters[COUNTERS];

    if (!value || !value->data || value->bytes != sizeof(counters))
        return 0;
    memcpy(counters, value->data, sizeof(counters));
    return (int32_t)be32toh(counters[counter]);
}

/* marks: the result, to count only a brick that had no blame before; or NULL. */
static bool adds_blame(const struct dict *added, const struct dict *marks, enum counter counter)
{
    const struct dict_value *value;
    const char *key;

    for (uint32_t i = 0; (key = dict_at(added, i, &value)); i++) {
        if (strncmp(key, MARKS_PREFIX, strlen(MARKS_PREFIX)) != 0 ||
            strcmp(key, MARKS_DIRTY_XATTR) == 0)
            continue;
        const int32_t count = counter_of(added, key, counter);
        if (count > 0 && (!marks || counter_of(marks, key, counter) == count))
            return true;
    }
    return false;
}

/* Changes of the blame's own interval reach no reader before it. */
static bool has_earlier_write(struct changelog *log, struct inode *inode,
                              const struct interval *interval)
{
    const uintptr_t first = (uintptr_t)slot_get(&inode->slots, log->xl);

    return log->has_lost_writes || (first && first < interval->number);
}

/* The brick's changed ranges have every change that a blamed brick can lack. Of a change that only
 * that brick has, a reader can have copied no more than it has announced. marks: those that the
 * request has named. */
static int ranges_fetch(struct changelog *log, const struct call *blamer, struct inode *inode,
                        const struct dict *marks, struct range_record *record)
{
    static const uint32_t zeros[COUNTERS];
    AUTO(dict) deltas = dict_new();
    AUTO(dict) xdata = dict_new();
    const struct xattrop_args in = { .inode = inode, .dict = deltas, .xdata = xdata };
    struct xattrop_reply out = { 0 };
    struct call call = call_clone(blamer);
    const struct dict_value *value;
    const char *key;
    int ret = deltas && xdata ? dict_set_int(xdata, RANGES_KEY, RANGES_GET_READ) : -ENOMEM;

    for (uint32_t i = 0; ret == 0 && (key = dict_at(marks, i, &value)); i++)
        ret = value->bytes == sizeof(zeros) ? dict_set_bytes(deltas, key, zeros, sizeof(zeros))
                                            : -EINVAL;
    if (ret == 0)
        ret = fop_xattrop(first_child(log->xl), &call, &in, &out);
    if (ret >= 0)
        ret = range_record_get(out.xdata, record);
    xattrop_reply_fini(&out);
    return ret;
}

static void extents_from(struct extents *extents, struct range_map *map)
{
    const uint64_t step = MAX((uint64_t)RANGE_PAGE << map->shift, EXTENT_BYTES_MIN);

    range_map_sort(map);
    for (uint64_t at = 0; (at = range_map_next(map, at)) <= INT64_MAX; at += step) {
        const bool is_tail = map->has_tail && at >= map->tail;
        at -= at % step;
        extents_add(extents, at, is_tail ? UINT64_MAX : at + step);
        if (is_tail)
            return;
    }
}

/* All of the file, unless it is large and the blame has kept its record. */
static struct extents blamed_extents(struct changelog *log, const struct call *call,
                                     struct inode *inode, const struct dict *added,
                                     const struct dict *xdata)
{
    struct extents extents = { .is_large = true };
    RANGE_RECORD record = { 0 };

    if (dict_get(xdata, RANGES_KEY) && ranges_fetch(log, call, inode, added, &record) == 0 &&
        record.floor > RANGES_REGION_BYTES)
        extents_from(&extents, &record.map);
    else
        extents.is_all = true;
    return extents;
}

int blame_record(struct changelog *log, struct call *call, enum fop op, const union fop_args *in,
                 union fop_reply *out)
{
    assert(op == FOP_XATTROP || op == FOP_FXATTROP);
    struct inode *inode = op == FOP_XATTROP ? in->xattrop.inode : in->fxattrop.fd->inode;
    const struct dict *added = op == FOP_XATTROP ? in->xattrop.dict : in->fxattrop.dict;
    const struct journal_record all[COUNTERS] = {
        [COUNTER_DATA] = { .kind = JOURNAL_DATA, .gfid = inode->gfid, .extents.is_all = true },
        [COUNTER_METADATA] = { .kind = JOURNAL_ATTRIBUTES, .gfid = inode->gfid },
    };
    struct journal_record records[COUNTERS];
    unsigned count = 0;

    for (enum counter counter = COUNTER_DATA; counter <= COUNTER_METADATA; counter++)
        if (adds_blame(added, NULL, counter))
            records[count++] = all[counter];
    struct interval *interval = count ? interval_enter(log, records, count) : NULL;
    const int ret = fop_call(first_child(log->xl), call, op, in, out);
    const struct dict *marks = ret < 0             ? NULL
                               : op == FOP_XATTROP ? out->xattrop.dict
                                                   : out->fxattrop.dict;
    if (interval) {
        __attribute__((cleanup(extents_clear))) struct extents extents = { .is_all = true };
        count = 0;
        if (adds_blame(added, marks, COUNTER_DATA) && has_earlier_write(log, inode, interval)) {
            if (op == FOP_XATTROP && out->xattrop.poststat.size > RANGES_REGION_BYTES)
                extents = blamed_extents(log, call, inode, added, in->xattrop.xdata);
            records[count] = all[COUNTER_DATA];
            records[count++].extents = extents;
        }
        if (adds_blame(added, marks, COUNTER_METADATA))
            records[count++] = all[COUNTER_METADATA];
        for (unsigned i = 0; i < count; i++)
            records[i].flags = JOURNAL_IS_REPLAY; /* the change has had a record of its own */
        interval_leave(log, interval, records, count);
    }
    if (marks && counter_of(added, MARKS_DIRTY_XATTR, COUNTER_DATA) < 0 &&
        counter_of(marks, MARKS_DIRTY_XATTR, COUNTER_DATA) == 0) /* every write has been settled */
        (void)slot_take(&inode->slots, log->xl);
    return ret;
}
