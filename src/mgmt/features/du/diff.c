/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A name that means another object than before has lost one and gained one. At the end, a loss and
 * a gain of the same gfid are paired as a rename. */
#include "mgmt/features/du/diff.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "core/map.h"
#include "rpc/json_fields.h"
#include "rpc/json_name.h"

enum side {
    OLDER,
    NEWER,
    SIDES
};

enum {
    KEPT_BYTES_MAX = 256 << 20,
    REPORT_BYTES_MAX = 12 << 20, /* JSON may double it, and a reply has a limit */
    ROW_BYTES = 100,             /* beside its paths */
};

struct name {
    bool exists[SIDES];
    unsigned stream[SIDES], fragment[SIDES];
    struct du_entry entry[SIDES];
    /* once it is known to differ */
    const struct name *parent; /* NULL: that does not differ */
    struct name *pair[SIDES];  /* the name that this side's object has on the other side */
    struct name *next;         /* with the same key, while pairs are sought */
    bool is_implied;           /* the newer object has only moved with its directory */
    bool has_new_data, may_have_new_data; /* by du_diff_conclude */
};

struct du_diff {
    unsigned older_streams;
    const unsigned *fragments; /* of each stream, or NULL */
    bool has_path;
    size_t kept_bytes;
    char *directory;      /* "" for the root */
    struct map listed;    /* of struct name, by name */
    struct map differing; /* the same, by path */
};

struct du_diff *du_diff_new(const char *path, unsigned older_streams)
{
    AUTO(du_diff) diff = calloc(1, sizeof(*diff));

    if (!diff || !(diff->directory = strndup(path, (size_t)((strrchr(path, '/') ?: path) - path))))
        return NULL;
    diff->older_streams = older_streams;
    diff->listed = diff->differing = map_of(sizeof(struct name));
    return TAKE(diff);
}

void du_diff_free(struct du_diff *diff)
{
    if (!diff)
        return;
    map_clear(&diff->listed, NULL);
    map_clear(&diff->differing, NULL);
    free(diff->directory);
    free(diff);
}

void du_diff_set_fragments(struct du_diff *diff, const unsigned *fragments)
{
    diff->fragments = fragments;
}

/* --- one directory ---------------------------------------------------------------------------- */

/* Every set has the directories. The first one's count, whichever page arrives first. */
int du_diff_add(struct du_diff *diff, unsigned stream, const struct du_event *event)
{
    const enum side side = stream < diff->older_streams ? OLDER : NEWER;
    struct name *name = map_put(&diff->listed, event->name, strlen(event->name));

    if (!name)
        return -ENOMEM;
    diff->has_path = true;
    if (name->exists[side] && name->stream[side] < stream)
        return 0;
    name->exists[side] = true;
    name->stream[side] = stream;
    name->fragment[side] = diff->fragments ? diff->fragments[stream] : 0;
    name->entry[side] = event->entry;
    return 0;
}

static bool has_same_object(const struct name *name)
{
    return name->exists[OLDER] && name->exists[NEWER] &&
           gfid_equal(&name->entry[OLDER].gfid, &name->entry[NEWER].gfid);
}

static bool has_same_attributes(const struct name *name)
{
    return has_same_object(name) && name->entry[OLDER].version == name->entry[NEWER].version;
}

/* Of the older object of one name, and the newer of the other. */
static bool is_comparable(const struct name *older, const struct name *newer)
{
    return older->entry[OLDER].data && newer->entry[NEWER].data &&
           (older->fragment[OLDER] == newer->fragment[NEWER] || !S_ISREG(newer->entry[NEWER].mode));
}

static bool has_same_data(const struct name *name)
{
    const uint64_t data = name->entry[NEWER].data;

    return S_ISDIR(name->entry[NEWER].mode) ||
           (is_comparable(name, name) && data == name->entry[OLDER].data &&
            !(data & DU_DATA_SHARDED));
}

static char *path_join(const char *directory, const char *name)
{
    char *path;

    return asprintf(&path, "%s/%s", directory, strcmp(name, DU_ROOT_NAME) ? name : "") < 0 ? NULL
                                                                                           : path;
}

static int name_keep(struct du_diff *diff, const struct name *name)
{
    AUTO_FREE char *path = path_join(diff->directory, map_key(&diff->listed, name));
    const struct name *parent = map_get(&diff->differing, diff->directory, strlen(diff->directory));
    struct name *kept = path ? map_put(&diff->differing, path, strlen(path)) : NULL;

    if (!kept)
        return -ENOMEM;
    *kept = *name;
    kept->parent = parent;
    diff->kept_bytes += sizeof(*kept) + strlen(path);
    return diff->kept_bytes > KEPT_BYTES_MAX ? -E2BIG : 0;
}

int du_diff_move(struct du_diff *diff, const char *next)
{
    const struct name *name;
    int ret = 0;

    map_each(&diff->listed, name)
        if (ret == 0 && (!has_same_attributes(name) || !has_same_data(name)))
            ret = name_keep(diff, name);
    map_clear(&diff->listed, NULL);
    if (ret < 0 || !next) {
        *(strrchr(diff->directory, '/') ?: diff->directory) = '\0';
        return ret;
    }
    char *path = path_join(diff->directory, next);
    if (!path)
        return -ENOMEM;
    free(diff->directory);
    diff->directory = path;
    return 0;
}

bool du_diff_has_path(const struct du_diff *diff)
{
    return diff->has_path;
}

/* --- renames ---------------------------------------------------------------------------------- */

static const char *path_of(const struct du_diff *diff, const struct name *name)
{
    return map_key(&diff->differing, name);
}

static bool is_unpaired(const struct name *name, enum side side)
{
    return name->exists[side] && !name->pair[side] && !has_same_object(name);
}

struct pair_key {
    gfid_t gfid, parent;
    char name[NAME_MAX + 1];
};

/* Returns its length. 0: the name takes no part in this round. */
static size_t key_make(const struct du_diff *diff, const struct name *name, enum side side,
                       bool is_implied, struct pair_key *ret_key)
{
    if (!is_unpaired(name, side) || (is_implied && !name->parent))
        return 0;
    ret_key->gfid = name->entry[side].gfid;
    if (!is_implied)
        return sizeof(ret_key->gfid);
    ret_key->parent = name->parent->entry[side].gfid;
    snprintf(ret_key->name, sizeof(ret_key->name), "%s", strrchr(path_of(diff, name), '/') + 1);
    return offsetof(struct pair_key, name) + strlen(ret_key->name);
}

/* is_implied: only those that have the same name in the same directory, at another path. */
static int pairs_find(struct du_diff *diff, bool is_implied)
{
    struct map losses = map_of(sizeof(struct name *));
    struct pair_key key;
    struct name *name, **first;
    size_t bytes;

    map_each(&diff->differing, name) {
        if (!(bytes = key_make(diff, name, OLDER, is_implied, &key)))
            continue;
        if (!(first = map_put(&losses, &key, bytes))) {
            map_clear(&losses, NULL);
            return -ENOMEM;
        }
        name->next = *first;
        *first = name;
    }
    map_each(&diff->differing, name) {
        bytes = key_make(diff, name, NEWER, is_implied, &key);
        if (!bytes || !(first = map_get(&losses, &key, bytes)) || !*first)
            continue;
        name->pair[NEWER] = *first;
        name->is_implied = is_implied;
        (*first)->pair[OLDER] = name;
        *first = (*first)->next;
    }
    map_clear(&losses, NULL);
    return 0;
}

static int renames_find(struct du_diff *diff)
{
    return pairs_find(diff, true) ?: pairs_find(diff, false);
}

/* --- the data --------------------------------------------------------------------------------- */

static int gfid_note(json_t *set, const struct du_entry *entry)
{
    char text[UUID_TEXT_SIZE];

    return json_object_set_new(set, gfid_format(&entry->gfid, text), json_true()) < 0 ? -ENOMEM : 0;
}

static int data_judge(const struct name *older, const struct name *newer,
                      struct du_verdicts *verdicts)
{
    const struct du_entry *was = &older->entry[OLDER], *is = &newer->entry[NEWER];

    if (S_ISDIR(is->mode) || was->version != is->version)
        return 0;
    if (!is_comparable(older, newer))
        return gfid_note(verdicts->unknown, is);
    if (was->data != is->data && (was->data & is->data & DU_DATA_EXACT))
        return gfid_note(verdicts->changed, is);
    return (was->data != is->data ? gfid_note(verdicts->doubtful, is) : 0)
               ?: is->data & DU_DATA_SHARDED ? gfid_note(verdicts->sharded, is)
                                             : 0;
}

/* Only one side has it. Its digest may hide that it is all zeros, like a block that is missing. */
static int lone_block_judge(const struct name *name, struct du_verdicts *verdicts)
{
    const struct du_entry *entry = &name->entry[name->exists[NEWER] ? NEWER : OLDER];

    return gfid_note(entry->data & DU_DATA_EXACT ? verdicts->changed : verdicts->doubtful, entry);
}

int du_diff_judge(struct du_diff *diff, bool is_of_blocks, struct du_verdicts *verdicts)
{
    const struct name *name;
    int ret = is_of_blocks ? 0 : renames_find(diff);

    map_each(&diff->differing, name) {
        const struct name *older = has_same_object(name) ? name : name->pair[NEWER];
        if (ret == 0 && (older || is_of_blocks))
            ret = older ? data_judge(older, name, verdicts) : lone_block_judge(name, verdicts);
    }
    return ret;
}

void du_diff_conclude(struct du_diff *diff, const struct du_verdicts *verdicts)
{
    char text[UUID_TEXT_SIZE];
    struct name *name;

    map_each(&diff->differing, name) {
        gfid_format(&name->entry[NEWER].gfid, text);
        name->has_new_data = json_object_get(verdicts->changed, text);
        name->may_have_new_data = name->has_new_data || json_object_get(verdicts->unknown, text);
    }
}

/* --- the report ------------------------------------------------------------------------------- */

struct report {
    const struct du_diff *diff;
    json_t *rows;
    size_t count, bytes;
};

static const char *type_name(uint32_t mode)
{
    return S_ISREG(mode)   ? "file"
           : S_ISDIR(mode) ? "directory"
           : S_ISLNK(mode) ? "symlink"
                           : "other";
}

static int row_add(struct report *report, const char *change, const struct name *name,
                   enum side side)
{
    const struct name *from = side == NEWER && !name->is_implied ? name->pair[NEWER] : NULL;
    const char *path = path_of(report->diff, name);
    const char *former = from ? path_of(report->diff, from) : "";

    report->count++;
    if (report->bytes > REPORT_BYTES_MAX)
        return 0;
    json_t *row = json_pack("{s:s, s:s, s:o, s:o, s:I}", "change", change, "type",
                            type_name(name->entry[side].mode), "path", name_to_json(path), "from",
                            name_to_json(former), "uid", (json_int_t)name->entry[side].uid);
    report->bytes += ROW_BYTES + json_dumpb(row, NULL, 0, JSON_COMPACT | JSON_ENSURE_ASCII);
    return json_array_append_new(report->rows, row) < 0 ? -ENOMEM : 0;
}

static int name_report(struct report *report, const struct name *name)
{
    const struct name *from = name->pair[NEWER];
    const bool is_replaced = is_unpaired(name, OLDER) && is_unpaired(name, NEWER) &&
                             !((name->entry[OLDER].mode ^ name->entry[NEWER].mode) & S_IFMT);

    if (has_same_attributes(name) && !name->has_new_data)
        return 0;
    if (has_same_object(name) || is_replaced)
        return row_add(report, "changed", name, NEWER);
    if (is_unpaired(name, OLDER) && row_add(report, "removed", name, OLDER) < 0)
        return -ENOMEM;
    if (!name->is_implied)
        return name->exists[NEWER] ? row_add(report, from ? "renamed" : "created", name, NEWER) : 0;
    return from->entry[OLDER].version == name->entry[NEWER].version && !name->has_new_data
               ? 0
               : row_add(report, "changed", name, NEWER);
}

static int names_order(const void *one, const void *other, void *diff)
{
    return strcmp(path_of(diff, *(struct name *const *)one),
                  path_of(diff, *(struct name *const *)other));
}

/* Ends with NULL. Free it. */
static struct name **names_sort(struct du_diff *diff)
{
    struct name **sorted = calloc(diff->differing.count + 1, sizeof(struct name *)), *name;
    size_t count = 0;

    if (!sorted)
        return NULL;
    map_each(&diff->differing, name)
        sorted[count++] = name;
    qsort_r(sorted, count, sizeof(struct name *), names_order, diff);
    return sorted;
}

int du_diff_report(struct du_diff *diff, json_t *reply)
{
    AUTO_FREE struct name **sorted = names_sort(diff);
    json_auto_t *rows = json_array();
    struct report report = { .diff = diff, .rows = rows };
    int ret = sorted && rows ? renames_find(diff) : -ENOMEM;

    for (size_t i = 0; ret == 0 && sorted[i]; i++)
        ret = name_report(&report, sorted[i]);
    field_put(reply, "count", json_integer((json_int_t)report.count));
    field_put(reply, "changes", TAKE(rows));
    return ret;
}

int du_diff_each(struct du_diff *diff, du_path_fn *fn, void *arg)
{
    AUTO_FREE struct name **sorted = names_sort(diff);
    int ret = sorted ? 0 : -ENOMEM;

    for (size_t i = 0; ret == 0 && sorted[i]; i++)
        if (!has_same_attributes(sorted[i]) || sorted[i]->may_have_new_data)
            ret = fn(path_of(diff, sorted[i]), sorted[i]->exists[OLDER], arg);
    return ret;
}
