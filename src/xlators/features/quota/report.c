/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a brick tells clients and glusterd about its counters. */
#include <endian.h>
#include <errno.h>
#include <jansson.h>
#include <stdlib.h>

#include "core/env.h"
#include "fop/acl.h"
#include "fop/fop_codec.h"
#include "fop/quarantine.h"
#include "xlators/features/quota/ledger.h"

#define REFUSED_NS (600 * NS_PER_S) /* a refusal of GlusterFS's client is reported for so long */

char *limit_xattr(enum quota_kind kind, const char *version, char name[LIMIT_XATTR_SIZE])
{
    bool has_suffix = strcmp(version, "0") != 0;

    snprintf(name, LIMIT_XATTR_SIZE, "trusted.glusterfs.quota.%s%s%.20s",
             kind == QUOTA_BYTES ? "limit-set" : "limit-objects", has_suffix ? "." : "",
             has_suffix ? version : "");
    return name;
}

static uint64_t flags_of(const struct ledger *ledger, const struct counter *counter)
{
    const struct quota *quota = ledger->xl->state;
    uint64_t flags = (counter_is_settling(counter) ? QUOTA_SETTLING : 0) |
                     (counter_is_estimate(counter) ? QUOTA_ESTIMATED : 0) |
                     (quota->is_arbiter ? QUOTA_ARBITER : 0) |
                     (ledger->census && !census_is_filled(ledger->census) ? QUOTA_UNFILLED : 0);

    if (quota->record_bytes && !quota->is_arbiter)
        flags |= (uint64_t)__builtin_ctz(quota->record_bytes) << QUOTA_RECORD_SHIFT;
    for (unsigned bit = 0; bit < QUOTA_BLAME_BITS; bit++)
        flags |= (uint64_t)(counter->used.blames[bit] > 0) << (QUOTA_BLAMES_SHIFT + bit);
    return flags;
}

/* What a running recount has found so far is a lower bound. */
static struct quota_report report_of(const struct ledger *ledger, const struct counter *counter)
{
    const struct counter *witness = counter_witness_locked(ledger, counter);
    const struct usage floor = witness->is_doubted && witness->is_in_recount ? counter->recounted
                                                                             : (struct usage){ 0 };

    return (struct quota_report){
        .hard = { counter->limit.hard[QUOTA_BYTES], counter->limit.hard[QUOTA_OBJECTS] },
        .bytes = (uint64_t)MAX(MAX(counter->used.bytes, floor.bytes), 0),
        .files = (uint64_t)MAX(MAX(counter->used.files, floor.files), 0),
        .dirs = (uint64_t)MAX(MAX(counter->used.dirs, floor.dirs), 0),
        .flags = flags_of(ledger, witness),
    };
}

/* --- clients ---------------------------------------------------------------------------------- */

static int owners_add_locked(const struct ledger *ledger, const struct call *call,
                             const struct census_record *record, const struct dict *xdata,
                             struct gfids *limits)
{
    uint32_t ids[QUOTA_OWNER_TYPES] = { QUOTA_ANY_ID, QUOTA_ANY_ID };
    struct quota_bound named;
    struct quota_owner owner;
    int64_t query;

    if (dict_get_int(xdata, QUOTA_OWNERS_KEY, &query) < 0)
        return 0;
    if (query == QUOTA_OF_TRASHED && record_is_trashed(record))
        query = QUOTA_OF_FILE;
    if (query == QUOTA_OF_FILE && !S_ISDIR(record->type)) {
        ids[QUOTA_USER] = record->uid;
        ids[QUOTA_GROUP] = record->gid;
    } else if (query == QUOTA_OF_CHILD) {
        owners_of_child(record, call, ids);
    } else if (query == QUOTA_OF_NAMED) {
        gfids_fini(limits);
        for (size_t i = 0; i < QUOTA_OWNER_TYPES; i++)
            if (quota_bound_get(xdata, QUOTA_BOUNDS_XATTR, i, &named) &&
                quota_owner_of(&named.gfid, &owner))
                ids[owner.type] = owner.id;
    }
    return owners_add_limited_locked(ledger, ids, limits);
}

/* false: it has none. */
static bool limit_get_locked(const struct ledger *ledger, const gfid_t *gfid,
                             struct quota_limit *ret_limit)
{
    if (quota_owner_of(gfid, NULL)) {
        *ret_limit = owner_limit_locked(ledger, gfid);
        return quota_is_limited(ret_limit);
    }
    const struct counter *counter = counter_find_locked(ledger, gfid);
    if (counter)
        *ret_limit = counter->limit;
    return counter && counter != ledger->owners.whole;
}

static int bounds_get(struct ledger *ledger, const struct call *call, struct inode *inode,
                      const struct dict *xdata, struct dict *dict)
{
    __attribute__((cleanup(gfids_fini))) struct gfids limits = { 0 };
    AUTO(item) item = item_get(ledger, &inode->gfid, false);
    int ret = item ? item_limits(ledger, item, &limits) : -EIO;
    AUTO_FREE struct quota_bound *bounds = calloc(limits.count + QUOTA_OWNER_TYPES,
                                                  sizeof(*bounds));
    struct quota_limit limit;
    size_t count = 0;

    if (ret < 0 || !bounds)
        return ret < 0 ? ret : -ENOMEM;
    HOLD(&ledger->mutex);
    if (!item->record.type)
        return -ESTALE;
    if (owners_add_locked(ledger, call, &item->record, xdata, &limits) < 0)
        return -ENOMEM;
    for (size_t i = 0; i < limits.count; i++) {
        if (!limit_get_locked(ledger, &limits.list[i], &limit))
            continue;
        bounds[count].gfid = limit.gfid;
        memcpy(bounds[count++].amount, limit.hard, sizeof(limit.hard));
    }
    return quota_bounds_put(dict, QUOTA_BOUNDS_XATTR, bounds, count);
}

/* An owner whose usage is unknown gets no space. */
static int uncounted_report_locked(const struct ledger *ledger, const struct quota_limit *limit,
                                   struct dict *dict)
{
    const struct counter full = { .limit = *limit,
                                  .used = { .bytes = (int64_t)limit->hard[QUOTA_BYTES],
                                            .files = (int64_t)limit->hard[QUOTA_OBJECTS] } };
    const struct quota_report report = report_of(ledger, &full);

    return quota_report_put(dict, &report);
}

static int reserve(struct ledger *ledger, struct client *client, const struct dict *xdata,
                   struct dict *dict)
{
    AUTO_FREE struct reservation *reservation = malloc(sizeof(*reservation));
    struct quota_bound wanted;
    struct quota_limit limit;

    if (!quota_bound_get(xdata, QUOTA_RESERVE_XATTR, 0, &wanted))
        return -EINVAL;
    if (!reservation)
        return -ENOMEM;
    *reservation = (struct reservation){
        .client = client,
        .amount = { wanted.amount[QUOTA_BYTES], wanted.amount[QUOTA_OBJECTS] },
        .until_ns = env_now_ns() + QUOTA_RESERVATION_S * NS_PER_S,
    };
    HOLD(&ledger->mutex);
    if (!limit_get_locked(ledger, &wanted.gfid, &limit))
        return -ENODATA;
    struct counter *counter = quota_owner_of(&wanted.gfid, NULL)
                                  ? owner_get_locked(ledger, &wanted.gfid)
                                  : counter_find_locked(ledger, &wanted.gfid);
    if (!counter)
        return uncounted_report_locked(ledger, &limit, dict);
    struct quota_report report = report_of(ledger, counter);
    report.held = items_held_locked(ledger, &wanted.gfid);
    counter_promised_locked(counter, client, report.reserved);
    if (wanted.amount[QUOTA_BYTES] || wanted.amount[QUOTA_OBJECTS]) {
        LIST_INSERT_HEAD(&counter->reservations, reservation, link);
        reservation = NULL;
    }
    return quota_report_put(dict, &report);
}

/* The root of a client that has only a subdirectory is no administrator of the volume. */
static bool may_see(const struct call *call, const struct quota_owner *owner)
{
    if (call->uid == 0 && !(call->client && call->client->has_subdir))
        return true;
    return owner->type == QUOTA_USER ? owner->id == call->uid : call_in_group(call, owner->id);
}

static int usage_get(struct ledger *ledger, const struct call *call, const struct dict *xdata,
                     struct dict *dict)
{
    struct quota_bound wanted;
    struct quota_owner owner;

    if (!quota_bound_get(xdata, QUOTA_USAGE_XATTR, 0, &wanted) ||
        !quota_owner_of(&wanted.gfid, &owner))
        return -EINVAL;
    if (owner.id == QUOTA_ANY_ID)
        owner.id = owner.type == QUOTA_USER ? call->uid : call->gid;
    if (!may_see(call, &owner))
        return -EACCES;
    const gfid_t gfid = quota_owner_gfid(owner.type, owner.id);
    HOLD(&ledger->mutex);
    const struct counter *counter = owner_find_locked(ledger, &gfid);
    const struct counter empty = { .limit = owner_limit_locked(ledger, &gfid) };
    if (!counter && ledger->owners.is_overflown)
        return -EOVERFLOW;
    const struct quota_report report = report_of(ledger, counter ?: &empty);
    return quota_report_put(dict, &report);
}

int ledger_getxattr(struct ledger *ledger, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    const char *name = fop_subject_name(op, args);
    const struct dict *xdata = *fop_args_xdata(op, args);
    struct inode *inode = fop_subject(op, args);
    union fop_reply *out = reply;
    const bool is_bounds = name && strcmp(name, QUOTA_BOUNDS_XATTR) == 0;
    const bool is_reserve = name && strcmp(name, QUOTA_RESERVE_XATTR) == 0;
    const bool is_usage = name && strcmp(name, QUOTA_USAGE_XATTR) == 0;

    if (!inode || (!is_bounds && !is_reserve && !is_usage))
        return fop_call(first_child(ledger->xl), call, op, args, reply);
    AUTO(dict) dict = dict_new();
    if (!dict || (!is_usage && call->client && !slot_add(&call->client->slots, ledger->xl, ledger)))
        return -ENOMEM;
    int ret = is_bounds    ? bounds_get(ledger, call, inode, xdata, dict)
              : is_reserve ? reserve(ledger, call->client, xdata, dict)
                           : usage_get(ledger, call, xdata, dict);
    if (ret == 0)
        *(op == FOP_GETXATTR ? &out->getxattr.dict : &out->fgetxattr.dict) = TAKE(dict);
    return ret;
}

/* --- glusterd --------------------------------------------------------------------------------- */

static bool gfid_at(const json_t *request, const char *key, size_t index, gfid_t *ret_gfid)
{
    const char *text = json_string_value(json_array_get(json_object_get(request, key), index));

    return text && gfid_parse(text, ret_gfid) == 0;
}

/* ".." is taken literally, since no symlink is followed. */
static void path_shorten(char *path)
{
    char *end = path, *rest = path;

    for (const char *name; (name = strsep(&rest, "/")) != NULL;) {
        if (strcmp(name, "..") == 0) {
            while (end > path && *--end != '/')
                continue;
        } else if (*name && strcmp(name, ".") != 0 && name > path) {
            const size_t bytes = strlen(name);
            *end++ = '/';
            end = (char *)memmove(end, name, bytes) + bytes;
        }
    }
    *end = '\0';
}

static int path_resolve(struct ledger *ledger, char *path, gfid_t *ret_gfid)
{
    struct iatt stat = { .gfid = gfid_root, .mode = S_IFDIR };
    int ret = *path == '/' ? 0 : -EINVAL;

    path_shorten(path);
    for (const char *name; ret == 0 && (name = strsep(&path, "/")) != NULL;) {
        AUTO(inode) parent = inode_get(ledger->xl->graph->inodes, &stat.gfid);
        if (*name)
            ret = parent ? census_lookup(ledger->census, parent, name, &stat) : -ENOMEM;
        if (ret == 0 && !S_ISDIR(stat.mode))
            ret = -ENOTDIR;
    }
    *ret_gfid = stat.gfid;
    return ret;
}

static int ask_resolve(struct ledger *ledger, const json_t *request, json_t *answer)
{
    AUTO_FREE char *path = strdup(json_string_value(json_object_get(request, "path")) ?: "");
    char text[UUID_TEXT_SIZE];
    gfid_t gfid;
    int ret = path ? path_resolve(ledger, path, &gfid) : -ENOMEM;

    ret = ret < 0 ? json_object_set_new(answer, "failure", json_integer(-ret))
                  : json_object_set_new(answer, "gfid", json_string(gfid_format(&gfid, text)));
    return ret < 0 ? -ENOMEM : 0;
}

static json_t *usage_of(struct ledger *ledger, const gfid_t *gfid)
{
    HOLD(&ledger->mutex);
    const struct counter *counter = counter_find_locked(ledger, gfid);
    if (!counter)
        return json_object();
    const struct quota_report report = report_of(ledger, counter);
    return json_pack("{s:I, s:I, s:I, s:I, s:I, s:b, s:b, s:I}", "bytes-corrected",
                     (json_int_t)counter->correction[QUOTA_BYTES], "objects-corrected",
                     (json_int_t)counter->correction[QUOTA_OBJECTS], "bytes",
                     (json_int_t)report.bytes, "files", (json_int_t)report.files, "dirs",
                     (json_int_t)report.dirs, "exact", counter_is_exact(counter), "settling",
                     counter_is_settling(counter), "flags", (json_int_t)report.flags);
}

static int path_add(struct ledger *ledger, const gfid_t *gfid, json_t *row)
{
    AUTO_FREE char *path = NULL;
    int ret = census_path(ledger->census, gfid, &path);

    if (ret == -ENOENT)
        return json_object_set_new(row, "missing", json_true());
    AUTO_FREE char *escaped = ret < 0 ? NULL : quarantine_path_escape(path);
    return escaped ? json_object_set_new(row, "path", json_string(escaped)) : 0;
}

static int refused_add(struct ledger *ledger, json_t *answer)
{
    HOLD(&ledger->mutex);
    if (!ledger->refused[0] || env_now_ns() - ledger->refused_ns > REFUSED_NS)
        return 0;
    return json_object_set_new(answer, "refused", json_string(ledger->refused));
}

static int ask_usage(struct ledger *ledger, const json_t *request, json_t *answer)
{
    const bool is_detailed = json_is_true(json_object_get(request, "paths"));
    json_t *rows = json_array();
    int failures = json_object_set_new(answer, "usage", rows) ?: refused_add(ledger, answer);
    gfid_t gfid;

    if (is_detailed)
        items_refresh(ledger, LIST_SETTLING);
    for (size_t i = 0; !failures && gfid_at(request, "gfids", i, &gfid); i++) {
        json_t *row = usage_of(ledger, &gfid);
        failures = json_array_append_new(rows, row);
        if (!failures && is_detailed)
            failures = path_add(ledger, &gfid, row);
    }
    return failures ? -ENOMEM : 0;
}

/* The result is the caller's. NULL: no memory. */
static struct quota_owner_row *rows_copy(struct ledger *ledger, enum quota_owner_type type,
                                         size_t *ret_count)
{
    struct quota_owner owner;

    HOLD(&ledger->mutex);
    struct quota_owner_row *rows = calloc(ledger->owners.counts[type] + 1, sizeof(*rows));
    *ret_count = 0;
    for (const struct counter *at = NULL; rows && (at = owner_next_locked(ledger, at)) != NULL;) {
        if (!quota_owner_of(&at->limit.gfid, &owner) || owner.type != type)
            continue;
        const struct quota_report report = report_of(ledger, at);
        rows[(*ret_count)++] = (struct quota_owner_row){ owner.id, report.bytes, report.files,
                                                         report.dirs };
    }
    return rows;
}

static json_t *rows_of(struct ledger *ledger, enum quota_owner_type type)
{
    size_t count, bytes = 0;
    AUTO_FREE struct quota_owner_row *rows = rows_copy(ledger, type, &count);
    AUTO_FREE char *text = rows ? malloc((count + 1) * QUOTA_OWNER_ROW_SIZE) : NULL;

    for (size_t i = 0; text && i < count; i++)
        bytes += strlen(quota_owner_row_format(&rows[i], text + bytes));
    return text ? json_stringn(text, bytes) : NULL;
}

static json_t *owners_state(struct ledger *ledger)
{
    HOLD(&ledger->mutex);
    const struct counter *whole = ledger->owners.whole;
    return json_pack("{s:b, s:b, s:I, s:b, s:I}", "exact", counter_is_exact(whole), "settling",
                     counter_is_settling(whole), "flags", (json_int_t)flags_of(ledger, whole),
                     "overflown", ledger->owners.is_overflown, "corrected",
                     (json_int_t)ledger->owners.corrected);
}

/* The state comes first, so figures that it calls exact are not from before a recount's end. */
static int ask_owners(struct ledger *ledger, const json_t *request, json_t *answer)
{
    if (json_is_true(json_object_get(request, "fresh")))
        items_refresh(ledger, LIST_SETTLING);
    int failures = json_object_update_new(answer, owners_state(ledger))
                       ?: refused_add(ledger, answer);

    for (int type = 0; !failures && type < QUOTA_OWNER_TYPES; type++)
        if (json_is_true(json_object_get(request, quota_owner_names[type])))
            failures = json_object_set_new(answer, quota_owner_names[type], rows_of(ledger, type));
    return failures ? -ENOMEM : 0;
}

/* The limit that GlusterFS has left on a directory, in the form of quota_limit_format. */
static int limit_import(struct ledger *ledger, const gfid_t *gfid, json_t *limits)
{
    const struct quota *quota = ledger->xl->state;
    char name[LIMIT_XATTR_SIZE], text[QUOTA_LIMIT_TEXT_SIZE];
    struct quota_limit limit;

    for (int kind = 0; kind < QUOTA_KINDS; kind++) {
        uint64_t value[2];
        int ret = census_get_xattr(ledger->census, gfid, limit_xattr(kind, quota->version, name),
                                   value, sizeof(value));
        if (ret < 0 && ret != -ENODATA && ret != -ENOENT)
            return ret;
        bool is_valid = ret == 0 && be64toh(value[0]) <= INT64_MAX;
        limit.hard[kind] = is_valid ? be64toh(value[0]) : 0;
        limit.soft[kind] = is_valid && be64toh(value[1]) <= 100 ? (int)be64toh(value[1])
                                                                : QUOTA_SOFT_DEFAULT;
    }
    json_t *row = json_string(quota_limit_format(&limit, text));
    return json_array_append_new(limits, row) < 0 ? -ENOMEM : 0;
}

static int ask_import(struct ledger *ledger, const json_t *request, json_t *answer)
{
    json_t *limits = json_array();
    int ret = json_object_set_new(answer, "limits", limits) < 0 ? -ENOMEM : 0;
    gfid_t gfid;

    for (size_t i = 0; ret == 0 && gfid_at(request, "gfids", i, &gfid); i++)
        ret = limit_import(ledger, &gfid, limits);
    return ret;
}

int ledger_ask(struct ledger *ledger, const char *what, const json_t *request, json_t *answer)
{
    if (strcmp(what, "quota-resolve") == 0)
        return ask_resolve(ledger, request, answer);
    if (strcmp(what, "quota-usage") == 0)
        return ask_usage(ledger, request, answer);
    if (strcmp(what, "quota-owners") == 0)
        return ask_owners(ledger, request, answer);
    if (strcmp(what, "quota-import") == 0)
        return ask_import(ledger, request, answer);
    if (strcmp(what, "quota-recount") != 0)
        return -EOPNOTSUPP;
    ledger_doubt(ledger, true);
    return 0;
}
