/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `gluster snapshot diff`. */
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>

#include "cli/snapshot/snapshot.h"
#include "core/escape.h"
#include "rpc/json_fields.h"
#include "rpc/json_name.h"

enum order_next snapshot_diff_parse(struct order *order)
{
    const bool has_path = order->count > 1 && order->args[order->count - 1][0] == '/';
    const unsigned names = order->count - has_path;

    if (names < 1 || names > 2)
        return ORDER_USAGE;
    order_set(order, "verb", json_string("diff"));
    order_set(order, "name", json_string(order->args[0]));
    if (names == 2)
        order_set(order, "other", json_string(order->args[1]));
    order_set(order, "path", json_string(has_path ? order->args[names] : "/"));
    return ORDER_SEND;
}

/* Null if the ID has no name. Neighboring rows mostly have the same owner. */
static json_t *owner_of(const json_t *row)
{
    static long long known_uid = -1;
    static char known[LOGIN_NAME_MAX];

    if (field_number(row, "uid") != known_uid) {
        known_uid = field_number(row, "uid");
        const struct passwd *user = getpwuid((uid_t)known_uid);
        snprintf(known, sizeof(known), "%s", user ? user->pw_name : "");
    }
    return *known ? name_to_json(known) : json_null();
}

/* Control characters become \xHH too, so that a path can be given to a command again. */
void snapshot_change_show(const json_t *row)
{
    json_auto_t *name = owner_of(row);
    json_auto_t *uid = json_sprintf("%lld", field_number(row, "uid"));
    AUTO_FREE char *owner = escape(json_string_value(json_is_string(name) ? name : uid) ?: "",
                                   escape_controls);
    AUTO_FREE char *path = escape(field_text(row, "path"), escape_controls);
    AUTO_FREE char *from = escape(field_text(row, "from"), escape_controls);
    const bool has_slash = field_is(row, "type", "directory") && !field_is(row, "path", "/");

    say("%-8s %-10s %s%s%s%s", field_text(row, "change"), owner ?: "?", from ?: "?",
        *field_text(row, "from") ? " -> " : "", path ?: "?", has_slash ? "/" : "");
}

int snapshot_diff_show(const struct order *order)
{
    for_each_in(row, order->reply, "changes")
        snapshot_change_show(row);
    if (field_number(order->reply, "count") == 0)
        say("No changes");
    fflush(stdout);
    for_each_in(warning, order->cli->is_json ? NULL : order->reply, "warnings")
        complain("Warning: %s", json_string_value(warning) ?: "");
    return 0;
}

static const struct view_field change_json[] = {
    FIELD(TEXT, "change", "change"),
    FIELD(TEXT, "type", "type"),
    FIELD(TEXT, "path", "path"),
    FIELD(TEXT, "from", "from"),
    FIELD(COUNT, "uid", "uid"),
    COMPUTED("owner", owner_of),
    { 0 },
};

const struct view_field snapshot_diff_json[] = {
    FIELD(COUNT, "count", "count"),
    NESTED(LIST, "changes", "changes", change_json),
    FIELD(TEXTS, "warnings", "warnings"),
    { 0 },
};
