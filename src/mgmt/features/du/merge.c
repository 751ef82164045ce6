/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/du/merge.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "rpc/json_fields.h"
#include "rpc/json_name.h"

enum {
    DIRECTORY_BYTES = 4096 /* as cluster/distribute shows each */
};

struct stream {
    json_t *pages[2];
    size_t at;
    unsigned depth; /* less than the merge's: this set lacks the directory */
    bool has_head;
    struct du_event head;
};

struct level {
    size_t path_bytes; /* from PATH_MAX on, the directory counts but is not listed */
    uint64_t directories;
};

struct du_merge {
    unsigned depth, rows_max, stream_count;
    json_t *rows, *top; /* the largest first */
    struct du_diff *diff;
    bool counts_only_files;
    char path[PATH_MAX];
    struct level levels[DU_DEPTH_MAX];
    struct stream streams[] counted_by(stream_count);
};

#define for_each_stream(stream, merge)                                                             \
    for (struct stream *stream = (merge)->streams;                                                 \
         stream < (merge)->streams + (merge)->stream_count; stream++)

struct du_merge *du_merge_new(unsigned streams, const char *top, unsigned rows_max)
{
    struct du_merge *merge = calloc(1, sizeof(*merge) + streams * sizeof(struct stream));

    assert(rows_max > 0 && strlen(top) < PATH_MAX);
    if (!merge || !(merge->rows = json_array())) {
        free(merge);
        return NULL;
    }
    merge->depth = 1;
    merge->rows_max = rows_max;
    merge->stream_count = streams;
    merge->levels[0] = (struct level){ strlen(top), 1 };
    snprintf(merge->path, sizeof(merge->path), "%s", top);
    for_each_stream(stream, merge) stream->depth = 1;
    return merge;
}

void du_merge_free(struct du_merge *merge)
{
    if (!merge)
        return;
    for_each_stream(stream, merge)
    {
        json_decref(stream->pages[0]);
        json_decref(stream->pages[1]);
    }
    json_decref(merge->rows);
    json_decref(merge->top);
    free(merge);
}

void du_merge_compare(struct du_merge *merge, struct du_diff *diff)
{
    merge->diff = diff;
}

void du_merge_count_only_files(struct du_merge *merge)
{
    merge->counts_only_files = true;
}

/* --- streams ---------------------------------------------------------------------------------- */

bool du_merge_has_room(const struct du_merge *merge, unsigned stream)
{
    return !merge->streams[stream].pages[1];
}

bool du_merge_awaits(const struct du_merge *merge, unsigned index)
{
    const struct stream *stream = &merge->streams[index];

    return stream->depth == merge->depth && !stream->has_head && !stream->pages[0];
}

void du_merge_add(struct du_merge *merge, unsigned stream, json_t *page)
{
    json_t **pages = merge->streams[stream].pages;

    assert(du_merge_has_room(merge, stream));
    if (json_array_size(page) > 0)
        pages[pages[0] != NULL] = json_incref(page);
}

/* -EAGAIN: it needs a page. */
static int head_load(struct stream *stream)
{
    if (stream->has_head)
        return 0;
    if (!stream->pages[0])
        return -EAGAIN;
    const int ret = du_event_parse(json_array_get(stream->pages[0], stream->at), &stream->head);
    if (++stream->at == json_array_size(stream->pages[0])) {
        json_decref(stream->pages[0]);
        stream->pages[0] = TAKE(stream->pages[1]);
        stream->at = 0;
    }
    stream->has_head = ret == 0;
    return ret;
}

/* Likewise, but it goes past entries. */
static int head_find(struct du_merge *merge, struct stream *stream)
{
    int ret;

    while ((ret = head_load(stream)) == 0 && stream->head.is_entry) {
        stream->has_head = false;
        ret = merge->diff
                  ? du_diff_add(merge->diff, (unsigned)(stream - merge->streams), &stream->head)
                  : -EBADMSG;
        if (ret < 0)
            break;
    }
    return ret;
}

/* --- directories ------------------------------------------------------------------------------ */

static uint64_t saturating_add(uint64_t a, uint64_t b)
{
    return MIN(a + b, (uint64_t)INT64_MAX); /* both are within that */
}

static json_t *row_new(const char *path, const struct du_usage *usage)
{
    return json_pack("{s:o, s:I, s:I, s:I}", "path", name_to_json(*path ? path : "/"), "bytes",
                     (json_int_t)usage->bytes, "unchanged-bytes",
                     (json_int_t)usage->unchanged_bytes, "files", (json_int_t)usage->files);
}

static int row_offer(struct du_merge *merge, const struct du_usage *usage)
{
    size_t place = 0, end = json_array_size(merge->rows);

    while (place < end) {
        const size_t middle = (place + end) / 2;
        if ((uint64_t)field_number(json_array_get(merge->rows, middle), "bytes") < usage->bytes)
            end = middle;
        else
            place = middle + 1;
    }
    if (place == merge->rows_max || (merge->counts_only_files && usage->files == 0))
        return 0;
    if (json_array_insert_new(merge->rows, place, row_new(merge->path, usage)) < 0)
        return -ENOMEM;
    if (json_array_size(merge->rows) > merge->rows_max)
        json_array_remove(merge->rows, merge->rows_max);
    return 0;
}

static int level_enter(struct du_merge *merge, const char *name)
{
    const size_t start = merge->levels[merge->depth - 1].path_bytes;
    const size_t end = start + 1 + strlen(name);

    if (merge->depth == DU_DEPTH_MAX)
        return -EBADMSG;
    if (end < PATH_MAX)
        snprintf(merge->path + start, PATH_MAX - start, "/%s", name);
    for_each_stream(stream, merge) if (stream->depth == merge->depth &&
                                       strcmp(stream->head.name, name) == 0)
    {
        stream->depth++;
        stream->has_head = false;
    }
    merge->levels[merge->depth++] = (struct level){ end, 1 };
    return 0;
}

static int level_leave(struct du_merge *merge)
{
    const struct level *level = &merge->levels[merge->depth - 1];
    struct du_usage sum = { .bytes = merge->counts_only_files
                                         ? 0
                                         : level->directories * DIRECTORY_BYTES };

    for_each_stream(stream, merge)
    {
        const struct du_usage *part = &stream->head.usage;
        if (stream->depth != merge->depth)
            continue;
        sum = (struct du_usage){ saturating_add(sum.bytes, part->bytes),
                                 saturating_add(sum.unchanged_bytes, part->unchanged_bytes),
                                 saturating_add(sum.files, part->files) };
        stream->depth--;
        stream->has_head = false;
    }
    if (level->path_bytes < PATH_MAX)
        merge->path[level->path_bytes] = '\0';
    if (--merge->depth == 0)
        return (merge->top = row_new(merge->path, &sum)) ? 0 : -ENOMEM;
    merge->levels[merge->depth - 1].directories += level->directories;
    return level->path_bytes < PATH_MAX ? row_offer(merge, &sum) : 0;
}

/* The first name that any set has next is entered. When none has one, the directory is complete. */
static int merge_advance(struct du_merge *merge)
{
    const char *first = NULL;

    for_each_stream(stream, merge)
    {
        if (stream->depth != merge->depth)
            continue;
        const int ret = head_find(merge, stream);
        if (ret < 0)
            return ret;
        if (*stream->head.name && (!first || strcmp(stream->head.name, first) < 0))
            first = stream->head.name;
    }
    const int ret = merge->diff ? du_diff_move(merge->diff, first) : 0;
    return ret ?: first ? level_enter(merge, first) : level_leave(merge);
}

int du_merge_run(struct du_merge *merge)
{
    int ret = 0;

    while (ret == 0 && merge->depth > 0)
        ret = merge_advance(merge);
    return ret == -EAGAIN ? 1 : ret;
}

json_t *du_merge_result(const struct du_merge *merge)
{
    assert(merge->top);
    json_auto_t *result = json_copy(merge->top);

    return json_object_set(result, "directories", merge->rows) < 0 ? NULL : TAKE(result);
}
