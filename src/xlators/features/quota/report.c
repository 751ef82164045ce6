/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a brick tells clients and glusterd about its counters. */
#include <endian.h>
#include <errno.h>
#include <jansson.h>
#include <stdlib.h>

#include "core/env.h"
#include "fop/fop_codec.h"
#include "fop/quarantine.h"
#include "xlators/features/quota/ledger.h"

#define REFUSED_NS (600 * NS_PER_S) /* a refusal of an old client is reported for so long */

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
    const bool is_estimate = counter->is_doubted;
    const struct usage floor = is_estimate && counter->is_in_recount ? counter->recounted
                                                                     : (struct usage){ 0 };

    return (struct quota_report){
        .hard = { counter->limit.hard[QUOTA_BYTES], counter->limit.hard[QUOTA_OBJECTS] },
        .bytes = (uint64_t)MAX(MAX(counter->used.bytes, floor.bytes), 0),
        .files = (uint64_t)MAX(MAX(counter->used.files, floor.files), 0),
        .dirs = (uint64_t)MAX(MAX(counter->used.dirs, floor.dirs), 0),
        .flags = flags_of(ledger, counter),
    };
}

/* --- clients ---------------------------------------------------------------------------------- */

static int bounds_get(struct ledger *ledger, struct inode *inode, struct dict *dict)
{
    __attribute__((cleanup(gfids_fini))) struct gfids limits = { 0 };
    AUTO(item) item = item_get(ledger, &inode->gfid, false);
    int ret = item ? item_limits(ledger, item, &limits) : -EIO;
    AUTO_FREE struct quota_bound *bounds = calloc(limits.count + 1, sizeof(*bounds));
    size_t count = 0;

    if (ret < 0 || !bounds)
        return ret < 0 ? ret : -ENOMEM;
    HOLD(&ledger->mutex);
    if (!item->record.type)
        return -ESTALE;
    for (size_t i = 0; i < limits.count; i++) {
        const struct counter *counter = counter_find_locked(ledger, &limits.list[i]);
        if (!counter)
            continue;
        bounds[count].gfid = counter->limit.gfid;
        memcpy(bounds[count++].amount, counter->limit.hard, sizeof(counter->limit.hard));
    }
    return quota_bounds_put(dict, QUOTA_BOUNDS_XATTR, bounds, count);
}

static int reserve(struct ledger *ledger, struct client *client, const struct dict *xdata,
                   struct dict *dict)
{
    AUTO_FREE struct reservation *reservation = malloc(sizeof(*reservation));
    struct quota_bound wanted;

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
    struct counter *counter = counter_find_locked(ledger, &wanted.gfid);
    if (!counter)
        return -ENODATA;
    struct quota_report report = report_of(ledger, counter);
    report.held = items_held_locked(ledger, &wanted.gfid);
    counter_promised_locked(counter, client, report.reserved);
    if (wanted.amount[QUOTA_BYTES] || wanted.amount[QUOTA_OBJECTS]) {
        LIST_INSERT_HEAD(&counter->reservations, reservation, link);
        reservation = NULL;
    }
    return quota_report_put(dict, &report);
}

int ledger_getxattr(struct ledger *ledger, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    const char *name = fop_subject_name(op, args);
    struct inode *inode = fop_subject(op, args);
    union fop_reply *out = reply;
    const bool is_bounds = name && strcmp(name, QUOTA_BOUNDS_XATTR) == 0;
    const bool is_reserve = name && strcmp(name, QUOTA_RESERVE_XATTR) == 0;

    if (!inode || (!is_bounds && !is_reserve))
        return fop_call(first_child(ledger->xl), call, op, args, reply);
    AUTO(dict) dict = dict_new();
    if (!dict || (call->client && !slot_add(&call->client->slots, ledger->xl, ledger)))
        return -ENOMEM;
    int ret = is_bounds ? bounds_get(ledger, inode, dict)
                        : reserve(ledger, call->client, *fop_args_xdata(op, args), dict);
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
    if (strcmp(what, "quota-import") == 0)
        return ask_import(ledger, request, answer);
    if (strcmp(what, "quota-recount") != 0)
        return -EOPNOTSUPP;
    ledger_doubt(ledger, true);
    return 0;
}
