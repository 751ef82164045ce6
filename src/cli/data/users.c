/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/data/users.h"

#include <stdio.h>
#include <stdlib.h>

#include "cli/health/terminal.h"
#include "cli/names.h"
#include "cli/quota/quota.h"
#include "core/escape.h"
#include "rpc/json_fields.h"

/* --- volume locks ----------------------------------------------------------------------------- */

enum order_next volume_locks_parse(struct order *order)
{
    if (order->count > 2 || !volume_take(order))
        return ORDER_USAGE;
    order_set(order, "path", json_string(order->count > 1 ? order->args[1] : "/"));
    return ORDER_SEND;
}

static const char *cell_of(const json_t *row, const char *key)
{
    return command_text(row, key, "-");
}

int volume_locks_show(const struct order *order)
{
    struct grid grid = grid_begin("HOST|USER|PROCESS|OPEN|LOCK|FILE");

    for_each_in(row, order->reply, "files") {
        AUTO_FREE char *path = escape(field_text(row, "path"), escape_controls);
        grid_row(&grid, (const char *[]){ cell_of(row, "client"), cell_of(row, "user"),
                                          cell_of(row, "process"), cell_of(row, "open"),
                                          cell_of(row, "lock"), path ?: "?" });
    }
    grid_end(&grid);
    if (field_count(order->reply, "files") == 0)
        say("No files are open");
    fflush(stdout);
    for_each_in(warning, order->cli->is_json ? NULL : order->reply, "warnings")
        complain("Warning: %s", json_string_value(warning) ?: "");
    return 0;
}

static const struct view_field file_json[] = {
    FIELD(TEXT, "path", "path"),       FIELD(TEXT, "client", "client"),
    FIELD(TEXT, "address", "address"), FIELD(TEXT, "user", "user"),
    FIELD(COUNT, "uid", "uid"),        FIELD(TEXT, "process", "process"),
    FIELD(COUNT, "pid", "pid"),        FIELD(TEXT, "open", "open"),
    FIELD(TEXT, "lock", "lock"),       { 0 },
};

const struct view_field volume_locks_json[] = {
    ITEMS("files", "file", "files", file_json),
    FIELD(TEXTS, "warnings", "warnings"),
    { 0 },
};

/* --- volume read-only ------------------------------------------------------------------------- */

enum order_next volume_read_only_parse(struct order *order)
{
    const bool is_forced = order->count == 5 && strcmp(order->args[4], "force") == 0;

    if ((order->count != 1 && order->count - is_forced != 4) || !volume_take(order))
        return ORDER_USAGE;
    if (order->count == 1) {
        order_set(order, "command", json_string("volume-read-only-users"));
        return ORDER_SEND;
    }
    const bool is_on = strcmp(order->args[3], "on") == 0;
    if (strcmp(order->args[1], "user") != 0 || (!is_on && strcmp(order->args[3], "off") != 0))
        return ORDER_USAGE;
    order_set(order, "on", json_boolean(is_on));
    order_set(order, "force", json_boolean(is_forced));
    return owner_take(order, order->args[2]);
}

static json_t *name_of(const json_t *row)
{
    return owner_name_find(true, (uint32_t)field_number(row, "uid")) ?: json_null();
}

int volume_read_only_show(const struct order *order)
{
    if (field_is_known(order->request, "uid"))
        say("volume read-only: %s: success", order_text(order, "volume"));
    printf("Read-only for: %s", field_count(order->reply, "users") ? "" : "no single user");
    for_each_in(row, order->reply, "users") {
        json_auto_t *label = owner_label(true, (uint32_t)field_number(row, "uid"));
        printf("%s%s", row_index ? ", " : "", json_string_value(label) ?: "?");
    }
    say("%s", "");
    fflush(stdout);
    if (!order->cli->is_json && *field_text(order->reply, "notes"))
        complain("%s", field_text(order->reply, "notes"));
    return 0;
}

static const struct view_field user_json[] = {
    FIELD(COUNT, "uid", "uid"),
    COMPUTED("name", name_of),
    { 0 },
};

const struct view_field volume_read_only_json[] = {
    ITEMS("users", "user", "users", user_json),
    FIELD(TEXT, "notes", "notes"),
    { 0 },
};
