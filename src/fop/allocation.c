/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/allocation.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "core/env.h"
#include "core/env_extents.h"
#include "fop/holes.h"
#include "fop/keys.h"

enum {
    EXTENTS_AT_ONCE = ALLOCATION_RANGES_MAX,
    SOUGHT_RANGES_MAX = 16, /* each costs two requests */
};

/* --- maps ------------------------------------------------------------------------------------- */

static struct allocation *allocation_new(uint64_t start, uint64_t end)
{
    struct allocation *map = calloc(1, sizeof(*map));

    assert(start < end && start < INT64_MAX);
    if (map) {
        map->start = start;
        map->end = MIN(end, (uint64_t)INT64_MAX);
    }
    return map;
}

/* Ranges come in order. One that finds the list full ends the map. */
static void range_add(struct allocation *map, struct allocation_list *list, uint64_t start,
                      uint64_t end)
{
    end = MIN(end, map->end);
    if (start >= end)
        return;
    if (list->count > 0 && list->ranges[list->count - 1].end >= start)
        list->ranges[list->count - 1].end = end;
    else if (list->count < ALLOCATION_RANGES_MAX)
        list->ranges[list->count++] = (struct extent){ start, end };
    else
        map->end = start;
}

/* Whether the list has the offset. Lowers *end to where that changes. */
static bool list_has(const struct allocation_list *list, uint64_t offset, uint64_t *end)
{
    uint32_t low = 0, high = list->count;

    while (low < high) {
        const uint32_t middle = (low + high) / 2;
        if (list->ranges[middle].end <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == list->count)
        return false;
    const struct extent *range = &list->ranges[low];
    *end = MIN(*end, range->start <= offset ? range->end : range->start);
    return range->start <= offset;
}

enum allocation_kind allocation_at(const struct allocation *map, uint64_t offset, uint64_t *ret_end)
{
    assert(map->start <= offset && offset < map->end);
    *ret_end = map->end;
    if (list_has(&map->data, offset, ret_end))
        return ALLOCATION_DATA;
    return list_has(&map->allocated, offset, ret_end) ? ALLOCATION_RESERVED : ALLOCATION_HOLE;
}

/* --- a local file ----------------------------------------------------------------------------- */

/* Beyond the end of a file, XFS also allocates by itself, and takes that back later. */
static int extents_read(int fd, uint64_t size, struct allocation *map,
                        struct allocation_list *written)
{
    AUTO_FREE struct env_extent *extents = calloc(EXTENTS_AT_ONCE, sizeof(*extents));
    const int count = extents ? env_extents(fd, map->start, extents, EXTENTS_AT_ONCE) : -ENOMEM;

    if (count < 0)
        return count == -EOPNOTSUPP || count == -ENOTTY || count == -EFBIG ? 0 : count;
    if (count == EXTENTS_AT_ONCE)
        map->end = MIN(map->end, extents[count - 1].offset + extents[count - 1].bytes);
    const bool speculates = map->end > size && env_only_speculates(fd);
    for (int i = 0; i < count; i++) {
        const uint64_t start = extents[i].offset, end = start + extents[i].bytes;
        range_add(map, &map->allocated, start,
                  speculates || extents[i].is_delayed ? MIN(end, size) : end);
        if (extents[i].is_written)
            range_add(map, written, start, MIN(end, size));
    }
    map->knows_reservations = true;
    return 0;
}

/* Only lseek knows of data in the page cache. It is spared the written extents, because its search
 * for a hole does not stop where the map ends. */
static int data_read(int fd, const struct allocation_list *written, struct allocation *map)
{
    for (uint64_t at = map->start; at < map->end;) {
        const int64_t data = env_lseek(fd, (int64_t)at, SEEK_DATA);
        if (data < 0 || (uint64_t)data >= map->end)
            return data < 0 && data != -ENXIO ? (int)data : 0;
        at = map->end;
        if (!list_has(written, (uint64_t)data, &at)) {
            const int64_t hole = env_lseek(fd, data, SEEK_HOLE);
            if (hole < 0)
                return hole == -ENXIO ? 0 : (int)hole;
            at = (uint64_t)MAX(hole, data + 1);
        }
        range_add(map, &map->data, (uint64_t)data, at);
    }
    return 0;
}

int allocation_read(int fd, uint64_t start, uint64_t end, struct allocation **ret_map)
{
    AUTO_FREE struct allocation *map = allocation_new(start, end);
    AUTO_FREE struct allocation_list *written = calloc(1, sizeof(*written));
    struct stat st;
    int ret = map && written ? env_fstat(fd, &st) : -ENOMEM;

    if (ret < 0)
        return ret;
    env_drop_reserved_pages(fd, start);
    ret = extents_read(fd, (uint64_t)st.st_size, map, written) ?: data_read(fd, written, map);
    if (ret == 0)
        *ret_map = TAKE(map);
    return ret;
}

/* --- the wire --------------------------------------------------------------------------------- */

static int list_encode(const struct allocation *map, const struct allocation_list *list,
                       const char *key, struct dict *xdata)
{
    AUTO_FREE uint64_t *words = calloc(1 + 2 * (size_t)list->count, sizeof(*words));
    uint32_t count = 0;

    if (!words)
        return -ENOMEM;
    words[count++] = htobe64(map->end);
    for (uint32_t i = 0; i < list->count && list->ranges[i].start < map->end; i++) {
        words[count++] = htobe64(list->ranges[i].start);
        words[count++] = htobe64(MIN(list->ranges[i].end, map->end));
    }
    return dict_set_bytes(xdata, key, words, count * sizeof(*words));
}

static uint64_t word_at(const struct dict_value *value, size_t index)
{
    uint64_t word;

    memcpy(&word, (const char *)value->data + index * sizeof(word), sizeof(word));
    return be64toh(word);
}

static int list_decode(const struct dict_value *value, struct allocation *map,
                       struct allocation_list *list)
{
    const size_t count = value->bytes / sizeof(struct extent);

    if (!value->data || value->bytes % sizeof(struct extent) != sizeof(uint64_t) ||
        count > ALLOCATION_RANGES_MAX)
        return -EBADMSG;
    const uint64_t limit = word_at(value, 0);
    if (limit <= map->start || limit > map->end)
        return -EBADMSG;
    map->end = limit;
    for (uint64_t i = 0, at = map->start; i < count; i++) {
        const uint64_t start = word_at(value, 1 + 2 * i), end = word_at(value, 2 + 2 * i);
        if (start < at || end <= start || end > limit)
            return -EBADMSG;
        range_add(map, list, start, end);
        at = end;
    }
    return 0;
}

int allocation_reply(int fd, const struct seek_args *in, struct seek_reply *out)
{
    AUTO_FREE struct allocation *map = NULL;
    int64_t end;

    if (dict_get_int(in->xdata, ALLOCATED_KEY, &end) < 0 || end <= 0 ||
        (uint64_t)end <= in->offset || in->what != SEEK_FOR_DATA)
        return -EINVAL;
    int ret = allocation_read(fd, in->offset, (uint64_t)end, &map);
    if (ret < 0)
        return ret;
    if (!(out->xdata = dict_new()))
        return -ENOMEM;
    out->offset = in->offset;
    ret = list_encode(map, &map->data, DATA_RANGES_KEY, out->xdata);
    if (ret < 0 || !map->knows_reservations)
        return ret;
    return list_encode(map, &map->allocated, ALLOCATED_KEY, out->xdata);
}

/* --- a file on a brick ------------------------------------------------------------------------ */

static bool is_unsupported(int ret)
{
    return ret == -EOPNOTSUPP || ret == -ENOSYS || ret == -EINVAL;
}

/* Advances *offset. -ENXIO: there is no more data. */
static int seek_next(allocation_seek_fn *seek, void *arg, struct fd *fd, enum seek_what what,
                     uint64_t *offset)
{
    const struct seek_args in = { .fd = fd, .offset = *offset, .what = what };
    struct seek_reply out = { 0 };
    const int ret = seek(arg, &in, &out);

    if (ret >= 0)
        *offset = MAX(*offset, out.offset);
    seek_reply_fini(&out);
    return MIN(ret, 0);
}

/* For a peer that has sent no list of the data. None lies before `at`. */
static int data_seek(allocation_seek_fn *seek, void *arg, struct fd *fd, uint64_t at, bool is_data,
                     struct allocation *map)
{
    for (unsigned count = 0; at < map->end; count++, is_data = false) {
        if (count == SOUGHT_RANGES_MAX) {
            map->end = at;
            break;
        }
        int ret = is_data ? 0 : seek_next(seek, arg, fd, SEEK_FOR_DATA, &at);
        const uint64_t start = at;
        if (ret == 0 && at < map->end)
            ret = seek_next(seek, arg, fd, SEEK_FOR_HOLE, &at);
        if (ret < 0 && !is_unsupported(ret))
            return ret == -ENXIO ? 0 : ret;
        at = at > start ? at : map->end; /* to skip nothing is never wrong */
        range_add(map, &map->data, start, at);
    }
    return 0;
}

int allocation_fetch(allocation_seek_fn *seek, void *arg, struct fd *fd, uint64_t start,
                     uint64_t end, struct allocation **ret_map)
{
    AUTO_FREE struct allocation *map = allocation_new(start, end);
    AUTO(dict) xdata = dict_new();
    __attribute__((cleanup(seek_reply_fini))) struct seek_reply out = { 0 };

    if (!map || !xdata || dict_set_int(xdata, ALLOCATED_KEY, (int64_t)map->end) < 0)
        return -ENOMEM;
    const struct seek_args in = {
        .fd = fd, .offset = start, .what = SEEK_FOR_DATA, .xdata = xdata
    };
    int ret = seek(arg, &in, &out);
    if (ret >= 0) {
        const struct dict_value *allocated = dict_get(out.xdata, ALLOCATED_KEY);
        const struct dict_value *data = dict_get(out.xdata, DATA_RANGES_KEY);
        map->knows_reservations = allocated != NULL;
        ret = allocated ? list_decode(allocated, map, &map->allocated) : 0;
        if (ret == 0)
            ret = data ? list_decode(data, map, &map->data)
                       : data_seek(seek, arg, fd, MAX(start, out.offset), out.offset > start, map);
    } else if (is_unsupported(ret)) {
        range_add(map, &map->data, start, map->end);
    }
    if (ret < 0 && ret != -ENXIO && !is_unsupported(ret))
        return ret;
    *ret_map = TAKE(map);
    return 0;
}
