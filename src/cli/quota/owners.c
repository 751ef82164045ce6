/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Users and groups in volume quota. Only this program knows names; glusterd and bricks have IDs. */
#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <string.h>

#include "cli/names.h"
#include "cli/quota/quota.h"
#include "cli/server.h"
#include "core/escape.h"
#include "rpc/json_fields.h"
#include "rpc/json_name.h"

#define DEFAULT_WORD "default"
#define DEFAULT_ID UINT32_MAX

enum {
    NAME_BYTES_SHOWN = 256,
    OWNERS_NAMED_MAX = 10,
    OWNERS_LIMIT_S = 5,
};

bool quota_is_owner_type(const char *word)
{
    return strcmp(word, "user") == 0 || strcmp(word, "group") == 0;
}

/* A directory service may return any bytes, and a terminal would obey some. */
static json_t *name_escape(const char *name)
{
    json_auto_t *valid = name_to_json(name);
    AUTO_FREE char *text = escape(json_string_value(valid) ?: "", escape_controls);

    return text && json_string_length(valid) <= NAME_BYTES_SHOWN ? json_string(text) : NULL;
}

/* DEFAULT_ID: there is no such name. */
static uint64_t id_of_name(const char *type, const char *name)
{
    const bool is_user = strcmp(type, "user") == 0;
    const struct passwd *user = is_user ? getpwnam(name) : NULL;
    const struct group *group = is_user ? NULL : getgrnam(name);

    return user ? user->pw_uid : group ? group->gr_gid : DEFAULT_ID;
}

static enum order_next unknown_owner(const char *type, const char *word)
{
    json_auto_t *shown = name_escape(word);

    return WRONG("This server knows no %s '%s'. Give a name, a numeric ID or '%s'", type,
                 json_string_value(shown) ?: "...", DEFAULT_WORD);
}

/* Accounts can be named by numbers. As for chown(1), "+N" is always an ID. */
static enum order_next id_take(const char *type, const char *word, uint64_t *ret_id)
{
    const bool is_id = *word == '+';
    uint64_t number;

    *ret_id = DEFAULT_ID;
    if (strcmp(word, DEFAULT_WORD) == 0)
        return ORDER_SEND;
    const uint64_t named = is_id ? DEFAULT_ID : id_of_name(type, word);
    if (number_parse(word + is_id, &number) < 0 || number >= DEFAULT_ID)
        number = named;
    if (named != DEFAULT_ID && named != number)
        return WRONG("'%s' is an ID, and also the name of the %s with ID %llu. Give +%llu for that "
                     "%s, or +%s for the ID",
                     word, type, (unsigned long long)named, (unsigned long long)named, type, word);
    *ret_id = number;
    return number == DEFAULT_ID ? unknown_owner(type, word) : ORDER_SEND;
}

static enum order_next user_take(const char *word, uint64_t *ret_uid)
{
    return strcmp(word, DEFAULT_WORD) == 0 ? WRONG("Give a user's name or ID")
                                           : id_take("user", word, ret_uid);
}

enum order_next owner_take(struct order *order, const char *word)
{
    uint64_t uid = 0;
    const enum order_next next = user_take(word, &uid);

    if (next == ORDER_SEND)
        order_set(order, "uid", json_integer((json_int_t)uid));
    return next;
}

enum order_next quota_owners_take(struct order *order, unsigned end)
{
    const char *type = order->args[2];
    json_t *ids = json_array();
    uint64_t id;

    order_set(order, "owner-type", json_string(type));
    order_set(order, "ids", ids);
    for (unsigned i = 3; i < end; i++) {
        const enum order_next next = id_take(type, order->args[i], &id);
        if (next != ORDER_SEND)
            return next;
        json_array_append_new(ids, json_integer((json_int_t)id));
    }
    return ORDER_SEND;
}

json_t *owner_name_find(bool is_user, uint32_t id)
{
    const struct passwd *user = is_user ? getpwuid(id) : NULL;
    const struct group *group = is_user ? NULL : getgrgid(id);

    return user || group ? name_escape(user ? user->pw_name : group->gr_name) : NULL;
}

json_t *owner_label(bool is_user, uint32_t id)
{
    json_auto_t *name = owner_name_find(is_user, id);

    return name ? json_sprintf("%s (%u)", json_string_value(name), id) : json_sprintf("%u", id);
}

void quota_owners_name(const struct order *order, json_t *rows)
{
    const bool is_user = strcmp(order_text(order, "owner-type"), "user") == 0;

    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        const long long id = number_of(row, "id");
        if (!json_object_get(row, "id")) {
            json_object_set_new(row, "label", json_string(DEFAULT_WORD));
            continue;
        }
        json_object_set_new(row, "label", owner_label(is_user, (uint32_t)id));
        json_object_set_new(row, "name", owner_name_find(is_user, (uint32_t)id));
    }
}

static json_t *owners_text(const json_t *reply, const char *state)
{
    json_t *text = json_string("");

    for_each_in(row, reply, state) {
        json_auto_t *before = text;
        json_auto_t *label = owner_label(field_is(row, "type", "user"),
                                         (uint32_t)field_number(row, "id"));
        if (row_index == OWNERS_NAMED_MAX)
            return json_sprintf("%s and %zu more", json_string_value(before) ?: "",
                                field_count(reply, state) - row_index);
        text = json_sprintf("%s%s %s %s", json_string_value(before) ?: "", row_index ? "," : "",
                            field_text(row, "type"), json_string_value(label) ?: "?");
    }
    return text;
}

void quota_findings_name(const struct cli *cli, const json_t *report)
{
    for_each_in(finding, report, "findings") {
        const bool is_full = field_is(finding, "code", "QUOTA_OWNER_FULL");
        if (!is_full && !field_is(finding, "code", "QUOTA_OWNER_SOFT_LIMIT"))
            continue;
        json_auto_t *request = json_pack("{s:s, s:s}", "command", "quota-owners-over", "volume",
                                         field_text(finding, "volume"));
        json_auto_t *reply = NULL;
        if (server_ask(cli, request, OWNERS_LIMIT_S, &reply) < 0)
            return;
        json_auto_t *owners = owners_text(reply, is_full ? "full" : "soft");
        const char *text = field_text(finding, "text");
        if (*text && json_string_length(owners) > 0)
            field_put(finding, "text",
                      json_sprintf("%.*s:%s.", (int)strlen(text) - 1, text,
                                   json_string_value(owners)));
    }
}
