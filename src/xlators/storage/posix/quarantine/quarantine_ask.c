/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Serves glusterd's requests to list and purge the quarantine (docs/management.md). "which" is an
 * id, or an escaped path that selects everything at and below it. */
#include <endian.h>
#include <errno.h>
#include <jansson.h>
#include <stdlib.h>

#include "xlators/storage/posix/object.h"
#include "xlators/storage/posix/quarantine/quarantine.h"

enum {
    ROW_OVERHEAD_BYTES = 200
};

struct query {
    struct posix *posix;
    bool purges;
    char *path; /* NULL: by id */
    uint64_t id;
    json_int_t bytes_left; /* entries beyond this are only counted */
    json_t *rows;
    uint64_t count, bytes;
    int ret;
};

/* Whether features/shard kept more of this file in other files. */
static bool is_first_block(const struct object *object, const struct stat *st)
{
    uint64_t words[4];

    return object_getxattr(object, "trusted.glusterfs.shard.file-size", words, sizeof(words)) ==
               sizeof(words) &&
           be64toh(words[0]) != (uint64_t)st->st_size;
}

static int row_add(struct query *query, const struct quarantine_entry *entry,
                   const struct object *object, const char *path)
{
    AUTO_FREE char *shown = quarantine_path_escape(path);
    char text[UUID_TEXT_SIZE];
    gfid_t gfid = gfid_null;
    struct stat st;

    if (object_stat(object, &st) < 0) { /* somebody has deleted it by hand */
        query->count--;
        query->bytes -= entry->bytes;
        return 0;
    }
    best_effort(object_gfid(object, &gfid));
    json_t *row = json_pack("{s:s#, s:s, s:s, s:s, s:I, s:I, s:b}", "id", object->path,
                            (int)QUARANTINE_ID_DIGITS, "reason",
                            quarantine_reason_text(entry->name.reason), "path", shown, "gfid",
                            gfid_format(&gfid, text), "time",
                            (json_int_t)(entry->name.id / NS_PER_S), "size", (json_int_t)st.st_size,
                            "partial",
                            is_first_block(object, &st) || quarantine_path_below(path, "/.shard"));
    if (json_array_append_new(query->rows, row) < 0)
        return -ENOMEM;
    query->bytes_left -= (json_int_t)strlen(shown) + ROW_OVERHEAD_BYTES;
    return 0;
}

static int entry_visit(struct query *query, struct quarantine_entry *entry)
{
    struct quarantine *quarantine = query->posix->quarantine;
    char name[QUARANTINE_NAME_SIZE];
    const struct object object = object_at(quarantine->dir, name);
    AUTO_FREE char *path = NULL;
    bool is_listed = !query->purges && query->bytes_left > 0;
    size_t bytes;

    if (!query->path && entry->name.id != query->id)
        return 0;
    quarantine_name_format(&entry->name, name);
    if ((is_listed || (query->path && *query->path)) &&
        object_getxattr_all(&object, XATTR_ORIGIN, &path, &bytes) == -ENOMEM)
        return -ENOMEM;
    if (query->path && !quarantine_path_below(path ? path : "", query->path))
        return 0;
    query->count++;
    query->bytes += entry->bytes;
    if (query->purges)
        quarantine_drop_locked(quarantine, entry);
    return is_listed ? row_add(query, entry, &object, path ? path : "") : 0;
}

/* Newest first. */
static void query_hop(void *arg)
{
    struct query *query = arg;
    QUARANTINE_HELD quarantine = quarantine_lock(query->posix);
    struct quarantine_entry *entry = TAILQ_LAST(&quarantine->entries, quarantine_entries), *older;

    query->ret = quarantine->is_loaded ? 0 : -EIO;
    if (query->path && !*query->path && !query->purges && query->bytes_left <= 0) {
        query->count = quarantine->count; /* the totals, which monitoring polls */
        query->bytes = quarantine->bytes;
        return;
    }
    for (; entry && query->ret == 0; entry = older) {
        older = TAILQ_PREV(entry, quarantine_entries, link);
        query->ret = entry_visit(query, entry);
    }
}

int quarantine_ask(struct xlator *xl, const char *what, const json_t *request, json_t *answer)
{
    bool purges = strcmp(what, "quarantine-purge") == 0;
    if (!purges && strcmp(what, "quarantine-list") != 0)
        return -EOPNOTSUPP;

    const char *which = json_string_value(json_object_get(request, "which"));
    json_auto_t *rows = json_array();
    AUTO_FREE char *path = NULL;
    struct query query = {
        .posix = xl->state,
        .purges = purges,
        .bytes_left = json_integer_value(json_object_get(request, "bytes-max")),
        .rows = rows,
    };
    int ret = !which          ? -EINVAL
              : *which == '/' ? quarantine_path_parse(which, &path)
                              : quarantine_id_parse(which, &query.id);
    if (ret < 0)
        return ret;
    query.path = path;
    hop(pool_default(), query_hop, &query);
    if (query.ret < 0)
        return query.ret;
    json_t *fields = json_pack("{s:O, s:I, s:I}", "entries", rows, "count", (json_int_t)query.count,
                               "bytes", (json_int_t)query.bytes);
    return json_object_update_new(answer, fields) < 0 ? -ENOMEM : 0;
}
