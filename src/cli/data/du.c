/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/data/du.h"

#include <stdio.h>
#include <stdlib.h>

#include "cli/health/terminal.h"
#include "cli/names.h"
#include "cli/quota/quota.h"
#include "core/escape.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

enum order_next volume_du_parse(struct order *order)
{
    unsigned count = order->count;
    uint64_t rows;

    if (!volume_take(order))
        return ORDER_USAGE;
    for (; count >= 3; count -= 2) {
        const char *keyword = order->args[count - 2], *value = order->args[count - 1];
        if (strcmp(keyword, "owner") == 0 && !field_is_known(order->request, "uid")) {
            if (owner_take(order, value) != ORDER_SEND)
                return ORDER_FAILED;
            continue;
        }
        if (strcmp(keyword, "list-cnt") != 0 || field_is_known(order->request, "count"))
            break;
        if (number_parse(value, &rows) < 0)
            return WRONG("list-cnt must be a number");
        order_set(order, "count", json_integer((json_int_t)MIN(rows, (uint64_t)INT64_MAX)));
    }
    if (count > 2)
        return ORDER_USAGE;
    order_set(order, "path", json_string(count > 1 ? order->args[1] : "/"));
    return ORDER_SEND;
}

/* Control characters become \xHH too, so that a path can be read and given to the command again. */
static void row_show(struct grid *grid, const json_t *row)
{
    AUTO_FREE char *path = escape(field_text(row, "path"), escape_controls);
    const struct human size = human_bytes(field_number(row, "bytes"));
    const struct human unchanged = human_bytes(field_number(row, "unchanged-bytes"));
    char files[24];

    snprintf(files, sizeof(files), "%lld", field_number(row, "files"));
    grid_row(grid,
             (const char *[]){ size.text, unchanged.text, files, path ?: field_text(row, "path") });
}

static void warnings_show(const struct order *order)
{
    fflush(stdout);
    for_each_in(warning, order->reply, "warnings")
        complain("Warning: %s", json_string_value(warning) ?: "");
}

static void space_show(const json_t *space)
{
    static const char *const parts[][2] = {
        { "files", "files" },         { "trash", "trash" },
        { "snapshots", "snapshots" }, { "other-volumes", "other volumes on the same disks" },
        { "other", "other data" },    { "reserved", "reserved" },
        { "free", "free" },           { "size", "total, as in df" },
    };
    struct grid grid = grid_begin("SPACE>|TAKEN BY");

    for (size_t i = 0; json_is_object(space) && i < ARRAY_SIZE(parts); i++)
        grid_row(&grid, (const char *[]){ human_bytes(field_number(space, parts[i][0])).text,
                                          parts[i][1] });
    grid_end(&grid);
    if (field_number(space, "outside") > 0)
        say("\nZFS keeps another %s for snapshots, which df leaves out.",
            human_bytes(field_number(space, "outside")).text);
}

int du_show(const struct order *order)
{
    struct grid grid = grid_begin("SIZE>|UNCHANGED FOR A YEAR>|FILES>|DIRECTORY");

    row_show(&grid, order->reply);
    for_each_in(row, order->reply, "directories")
        row_show(&grid, row);
    grid_end(&grid);
    space_show(json_object_get(order->reply, "space"));
    warnings_show(order);
    return 0;
}

static const struct view_field directory_json[] = {
    FIELD(TEXT, "path", "path"),
    FIELD(COUNT, "bytes", "bytes"),
    FIELD(COUNT, "unchangedBytes", "unchanged-bytes"),
    FIELD(COUNT, "files", "files"),
    { 0 },
};

static const struct view_field space_json[] = {
    FIELD(COUNT, "files", "files"),
    FIELD(COUNT, "trash", "trash"),
    FIELD(COUNT, "snapshots", "snapshots"),
    FIELD(COUNT, "otherVolumes", "other-volumes"),
    FIELD(COUNT, "other", "other"),
    FIELD(COUNT, "reserved", "reserved"),
    FIELD(COUNT, "free", "free"),
    FIELD(COUNT, "size", "size"),
    FIELD(COUNT, "zfsSnapshots", "outside"),
    { 0 },
};

const struct view_field du_json[] = {
    FIELD(TEXT, "path", "path"),
    FIELD(COUNT, "bytes", "bytes"),
    FIELD(COUNT, "unchangedBytes", "unchanged-bytes"),
    FIELD(COUNT, "files", "files"),
    ITEMS("directories", "directory", "directories", directory_json),
    NESTED(OBJECT, "space", "space", space_json),
    FIELD(TEXTS, "warnings", "warnings"),
    { 0 },
};
