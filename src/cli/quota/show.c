/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The replies of volume quota, as text, XML and JSON. */
#include <string.h>

#include "cli/json.h"
#include "cli/quota/quota.h"
#include "rpc/command.h"

#define UNKNOWN "N/A"

enum {
    BYTES_RULER = 127,
    OBJECTS_RULER = 143,
};

/* A row's columns as text. */
struct cells {
    char hard[SIZE_TEXT_BYTES], percent[SIZE_TEXT_BYTES], soft[SIZE_TEXT_BYTES];
    char used[SIZE_TEXT_BYTES], available[SIZE_TEXT_BYTES];
    char files[SIZE_TEXT_BYTES], dirs[SIZE_TEXT_BYTES];
    const char *soft_exceeded, *hard_exceeded;
};

static bool is_objects(const struct order *order)
{
    return strcmp(order_text(order, "verb"), "list-objects") == 0;
}

static void cell_fill(char cell[SIZE_TEXT_BYTES], const json_t *row, const char *key, bool is_size)
{
    if (!json_object_get(row, key))
        snprintf(cell, SIZE_TEXT_BYTES, UNKNOWN);
    else if (is_size)
        size_text(number_of(row, key), cell);
    else
        snprintf(cell, SIZE_TEXT_BYTES, "%lld", number_of(row, key));
}

static const char *verdict_of(const json_t *row, const char *key)
{
    return !json_object_get(row, key) ? UNKNOWN : command_truth(row, key) ? "Yes" : "No";
}

static struct cells cells_of(const json_t *row, bool has_sizes)
{
    const json_t *percent = json_object_get(row, "soft-percent");
    struct cells cells = {
        .percent = UNKNOWN,
        .soft_exceeded = verdict_of(row, "soft-exceeded"),
        .hard_exceeded = verdict_of(row, "hard-exceeded"),
    };

    if (percent)
        snprintf(cells.percent, sizeof(cells.percent), "%g%%", json_number_value(percent));
    cell_fill(cells.hard, row, "hard", has_sizes);
    cell_fill(cells.soft, row, "soft", has_sizes);
    cell_fill(cells.used, row, "used", has_sizes);
    cell_fill(cells.available, row, "available", has_sizes);
    cell_fill(cells.files, row, "files", false);
    cell_fill(cells.dirs, row, "dirs", false);
    return cells;
}

/* On stderr, so that scripts find GlusterFS's rows. Returns whether the row has figures to show. */
static bool remarks_print(const json_t *row)
{
    const char *path = command_text(row, "path", ""), *failure = command_text(row, "failure", NULL);

    if (failure)
        complain("%-40s %s", path, failure);
    else if (command_truth(row, "provisional"))
        complain("%s: %s", path,
                 json_object_get(row, "used")
                     ? "the usage is provisional while the bricks recount"
                     : "the usage is unknown, because bricks do not respond");
    return !failure;
}

static void header_print(const char *title, bool has_objects)
{
    say("                  %-22s Hard-limit  %s  Available  Soft-limit exceeded? "
        "Hard-limit exceeded?",
        title, has_objects ? " Soft-limit      Files       Dirs   " : "Soft-limit      Used");
    ruler_print(has_objects ? OBJECTS_RULER : BYTES_RULER);
}

static void row_print(const json_t *row, bool has_objects)
{
    const struct cells cells = cells_of(row, !has_objects);
    const char *path = command_text(row, "label", command_text(row, "path", ""));
    const bool has_limit = json_object_get(row, "hard") != NULL;

    if (has_objects && has_limit)
        say("%-40s %9s %9s(%s) %10s%10s %11s %15s %20s", path, cells.hard, cells.percent,
            cells.soft, cells.files, cells.dirs, cells.available, cells.soft_exceeded,
            cells.hard_exceeded);
    else if (has_objects)
        say("%-40s %9s %9s %10s %10s %11s %15s %20s", path, UNKNOWN, UNKNOWN, cells.files,
            cells.dirs, UNKNOWN, UNKNOWN, UNKNOWN);
    else if (has_limit)
        say("%-40s %7s %7s(%s) %8s %7s %15s %20s", path, cells.hard, cells.percent, cells.soft,
            cells.used, cells.available, cells.soft_exceeded, cells.hard_exceeded);
    else
        say("%-40s %7s %9s %10s %7s %15s %20s", path, UNKNOWN, UNKNOWN, cells.used, UNKNOWN,
            UNKNOWN, UNKNOWN);
}

static const char *none_text(const struct order *order, char *text, size_t size)
{
    snprintf(text, size, "No %squota configured on volume %s", is_objects(order) ? "inode " : "",
             order_text(order, "volume"));
    return text;
}

static void limits_print(const struct order *order, const json_t *rows)
{
    bool has_header = false;
    char text[512];

    if (json_array_size(rows) == 0)
        say("quota: %s", none_text(order, text, sizeof(text)));
    for (size_t i = 0; i < json_array_size(rows); i++) {
        if (!remarks_print(json_array_get(rows, i)))
            continue;
        if (!has_header)
            header_print("Path", is_objects(order));
        has_header = true;
        row_print(json_array_get(rows, i), is_objects(order));
    }
}

static void verified_print(const json_t *rows, long long files, long long owners)
{
    size_t corrected = 0;

    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        if (!number_of(row, "bytes-corrected") && !number_of(row, "objects-corrected"))
            continue;
        say("%s: a brick's usage was corrected by %+lld bytes and %+lld objects",
            command_text(row, "path", ""), number_of(row, "bytes-corrected"),
            number_of(row, "objects-corrected"));
        corrected++;
    }
    if (files > 0)
        say("The usage of %lld sharded file%s was corrected", files, files == 1 ? "" : "s");
    if (owners > 0)
        say("A brick's usage was corrected for %lld %s", owners,
            owners == 1 ? "user or group" : "users and groups");
    say("volume quota : success: %zu recounted, %zu corrected", json_array_size(rows), corrected);
}

static const struct view_field limit_json[] = {
    FIELD(TEXT, "path", "path"),
    FIELD(COUNT, "hardLimit", "hard"),
    FIELD(COUNT, "softLimit", "soft"),
    FIELD(REAL, "softLimitPercent", "soft-percent"),
    FIELD(COUNT, "used", "used"),
    FIELD(COUNT, "available", "available"),
    FIELD(COUNT, "files", "files"),
    FIELD(COUNT, "directories", "dirs"),
    FIELD(BOOL, "softLimitExceeded", "soft-exceeded"),
    FIELD(BOOL, "hardLimitExceeded", "hard-exceeded"),
    FIELD(BOOL, "provisional", "provisional"),
    FIELD(TEXT, "error", "failure"),
    { 0 },
};

static const struct view_field owner_json[] = {
    FIELD(COUNT, "id", "id"),
    FIELD(TEXT, "name", "name"),
    FIELD(COUNT, "hardLimit", "hard"),
    FIELD(COUNT, "softLimit", "soft"),
    FIELD(REAL, "softLimitPercent", "soft-percent"),
    FIELD(COUNT, "used", "used"),
    FIELD(COUNT, "available", "available"),
    FIELD(COUNT, "files", "files"),
    FIELD(COUNT, "directories", "dirs"),
    FIELD(BOOL, "softLimitExceeded", "soft-exceeded"),
    FIELD(BOOL, "hardLimitExceeded", "hard-exceeded"),
    FIELD(BOOL, "provisional", "provisional"),
    { 0 },
};

static const struct view_field verified_json[] = {
    FIELD(TEXT, "path", "path"),
    FIELD(COUNT, "bytes", "bytes"),
    FIELD(COUNT, "objects", "objects"),
    FIELD(INTEGER, "bytesCorrected", "bytes-corrected"),
    FIELD(INTEGER, "objectsCorrected", "objects-corrected"),
    { 0 },
};

/* The named rows of a listing of users or groups, or NULL. Remarks go to stderr once for all. */
static const json_t *owners_of(const struct order *order)
{
    json_t *rows = json_object_get(order->reply, "owners");
    bool is_provisional = command_truth(order->reply, "provisional"), is_unknown = false;

    if (!rows)
        return NULL;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        is_provisional |= command_truth(row, "provisional");
        is_unknown |= json_object_get(row, "id") && !json_object_get(row, "used");
    }
    if (command_truth(order->reply, "partial"))
        complain("There are too many users or groups: some are missing");
    else if (is_unknown)
        complain("The usage is unknown, because bricks do not respond");
    else if (is_provisional)
        complain("The usage is provisional while the bricks recount or await heal");
    quota_owners_name(order, rows);
    return rows;
}

static int owners_show(const struct order *order, const json_t *rows)
{
    const char *type = order_text(order, "owner-type");

    if (order->cli->is_json)
        return cli_json_print(json_pack("{s:b, s:s, s:b, s:o}", "success", true, "type", type,
                                        "partial", command_truth(order->reply, "partial"), "owners",
                                        view_list(owner_json, rows)));
    header_print(strcmp(type, "user") == 0 ? "User" : "Group", is_objects(order));
    for (size_t i = 0; i < json_array_size(rows); i++)
        row_print(json_array_get(rows, i), is_objects(order));
    return 0;
}

int quota_show(const struct order *order)
{
    const json_t *owners = owners_of(order);
    const json_t *limits = json_object_get(order->reply, "limits");
    const json_t *verified = json_object_get(order->reply, "verified");
    const long long files = number_of(order->reply, "files-corrected");
    const long long corrected = number_of(order->reply, "owners-corrected");

    if (owners)
        return owners_show(order, owners);
    if (order->cli->is_json && limits)
        return cli_json_print(
            json_pack("{s:b, s:o}", "success", true, "limits", view_list(limit_json, limits)));
    if (order->cli->is_json && verified)
        return cli_json_print(json_pack("{s:b, s:o, s:I, s:I}", "success", true, "verified",
                                        view_list(verified_json, verified), "shardedFilesCorrected",
                                        files, "ownersCorrected", corrected));
    if (limits)
        limits_print(order, limits);
    else if (verified)
        verified_print(verified, files, corrected);
    else
        say("volume quota : success");
    return 0;
}

/* type: of an owner, or NULL. */
static void row_xml(struct xml *xml, const json_t *row, const char *type, bool has_objects)
{
    const struct cells cells = cells_of(row, false);

    xml_open(xml, "limit");
    if (!type)
        xml_text(xml, "path", "%s", command_text(row, "path", ""));
    else if (json_object_get(row, "id"))
        xml_text(xml, type, "%lld", number_of(row, "id"));
    else
        xml_text(xml, type, "default");
    if (type)
        xml_text(xml, "name", "%s", command_text(row, "name", ""));
    xml_text(xml, "hard_limit", "%s", cells.hard);
    xml_text(xml, "soft_limit_percent", "%s", cells.percent);
    xml_text(xml, "soft_limit_value", "%s", cells.soft);
    if (has_objects) {
        xml_text(xml, "file_count", "%s", cells.files);
        xml_text(xml, "dir_count", "%s", cells.dirs);
    } else {
        xml_text(xml, "used_space", "%s", cells.used);
    }
    xml_text(xml, has_objects ? "available" : "avail_space", "%s", cells.available);
    xml_text(xml, "sl_exceeded", "%s", cells.soft_exceeded);
    xml_text(xml, "hl_exceeded", "%s", cells.hard_exceeded);
    xml_close(xml);
}

static int limits_xml(const struct order *order, const json_t *rows, const char *type)
{
    struct xml *xml = xml_new(order->reply, NULL);

    xml_open(xml, "volQuota");
    for (size_t i = 0; i < json_array_size(rows); i++)
        if (type || remarks_print(json_array_get(rows, i)))
            row_xml(xml, json_array_get(rows, i), type, is_objects(order));
    return xml_print(xml);
}

/* A failure to list all limits (-2) shows in the exit status too, and opRet is -1 as ever. */
int quota_xml(const struct order *order)
{
    const json_t *rows = json_object_get(order->reply, "limits");
    const long long ret = number_of(order->reply, "ret");
    const json_t *owners = owners_of(order);
    char text[512];

    if (owners)
        return limits_xml(order, owners, order_text(order, "owner-type"));
    if (json_array_size(rows) > 0)
        return limits_xml(order, rows, NULL);
    json_auto_t *reply = json_pack("{s:i, s:I, s:s}", "ret", ret < 0 || rows ? -1 : 0, "errno",
                                   (json_int_t)number_of(order->reply, "errno"), "message",
                                   rows ? none_text(order, text, sizeof(text))
                                        : command_text(order->reply, "message", ""));
    struct xml *xml = xml_new(reply, NULL);
    xml_text(xml, "cliOp", "volQuota");
    int status = xml_print(xml);
    return status || ret != -2 ? status : 2;
}
