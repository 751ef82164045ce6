/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/secure.h"

#include <time.h>

#include "cli/keywords.h"
#include "rpc/json_fields.h"
#include "rpc/secure/terms.h"

const struct view_field pool_secure_json[] = {
    FIELD(TEXT, "state", "state"),
    FIELD(TEXT, "authority", "authority"),
    { 0 },
};
static const struct view_field grant_json[] = {
    FIELD(TEXT, "volume", "volume"),
    FIELD(TEXT, "directory", "directory"),
    FIELD(BOOL, "readOnly", "read-only"),
    FIELD(BOOL, "rootSquash", "root-squash"),
    { 0 },
};
const struct view_field client_token_json[] = {
    FIELD(TEXT, "token", "token"),
    FIELD(TIME, "tokenExpires", "expires"),
    ITEMS("grants", "grant", "grants", grant_json),
    { 0 },
};
static const struct view_field client_json[] = {
    FIELD(TEXT, "name", "name"),
    FIELD(TEXT, "state", "state"),
    FIELD(TEXT, "key", "key"),
    FIELD(TIME, "tokenExpires", "expires"),
    ITEMS("grants", "grant", "grants", grant_json),
    FIELD(TEXT, "joinedFrom", "joined-from"),
    { .name = "hosts", .item = "host", .source = "hosts", .type = VIEW_TEXTS },
    { 0 },
};
const struct view_field client_list_json[] = {
    ITEMS("clients", "client", "clients", client_json),
    { 0 },
};

/* --- parsing ---------------------------------------------------------------------------------- */

enum order_next pool_secure_parse(struct order *order)
{
    static const char *const verbs[] = { "status", "enforce",    "relax", "off",
                                         "reset",  "reset-keys", NULL };
    const char *const *verb = verbs;

    if (order->count == 0)
        return ORDER_SEND;
    while (*verb && strcmp(*verb, order->args[0]) != 0)
        verb++;
    if (!*verb) {
        word_hint(order->args[0], verbs);
        return ORDER_USAGE;
    }
    const bool is_forced = order->count == 2 && strcmp(*verb, "enforce") == 0 &&
                           strcmp(order->args[1], "force") == 0;
    if (order->count > 1 && !is_forced)
        return ORDER_USAGE;
    order_set(order, "verb", json_string(*verb));
    order_set(order, "force", json_boolean(is_forced));
    if (strcmp(*verb, "reset") == 0 &&
        !ask(order->cli,
             "This deletes the pool's authority and all clients. Hosts that have joined "
             "cannot mount until they leave or join again. Do you want to continue?"))
        return ORDER_OVER;
    if (strcmp(*verb, "reset-keys") == 0 &&
        !ask(order->cli, "This deletes the pool's authority. Clients keep their rights, but "
                         "cannot mount until they leave or join again. Do you want to continue?"))
        return ORDER_OVER;
    return ORDER_SEND;
}

/* VOLUME, VOLUME:/DIRECTORY or, as in a mount, VOLUME/DIRECTORY. */
static void access_take(struct order *order, const char *word)
{
    const char *end = word + strcspn(word, ":/");

    order_set(order, "volume", json_stringn(word, (size_t)(end - word)));
    if (*end)
        order_set(order, "directory", json_string(end + (*end == ':')));
}

enum order_next client_add_parse(struct order *order)
{
    if (order->count < 2)
        return ORDER_USAGE;
    order_set(order, "name", json_string(order->args[0]));
    access_take(order, order->args[1]);
    for (char **word = order->args + 2; *word; word++) {
        if (strcmp(*word, "read-only") == 0 || strcmp(*word, "root-squash") == 0)
            order_set(order, *word, json_true());
        else if (strcmp(*word, "valid") == 0 && word[1])
            order_set(order, "valid", json_string(*++word));
        else
            return WRONG("Unexpected word: %s", *word);
    }
    return ORDER_SEND;
}

enum order_next client_token_parse(struct order *order)
{
    static const char *const keywords[] = { "valid", NULL };

    if (order->count < 1 || !keywords_take(order, 1, keywords))
        return ORDER_USAGE;
    order_set(order, "name", json_string(order->args[0]));
    return ORDER_SEND;
}

enum order_next client_remove_parse(struct order *order)
{
    if (order->count < 1 || order->count > 2)
        return ORDER_USAGE;
    order_set(order, "name", json_string(order->args[0]));
    if (order->count == 2)
        access_take(order, order->args[1]);
    return ORDER_SEND;
}

/* --- showing ---------------------------------------------------------------------------------- */

static const char *const state_texts[] = {
    [POOL_OPEN] = "The pool is not secured.",
    [POOL_OFF] =
        "The pool is not secured. It keeps its clients for the next 'gluster pool secure'.",
    [POOL_PERMISSIVE] = "Keys are not enforced: clients connect with or without one. Admit each "
                        "with 'gluster client add', then run 'gluster pool secure enforce'.",
    [POOL_ENFORCED] = "Keys are enforced: only the servers and the clients of 'gluster client "
                      "list' can connect.",
};

static int notes_show(const struct order *order)
{
    if (*field_text(order->reply, "notes"))
        complain("%s", field_text(order->reply, "notes"));
    return 0;
}

int pool_secure_show(const struct order *order)
{
    const enum pool_state state = pool_state_parse(field_text(order->reply, "state"));

    if (!field_is(order->request, "verb", "status"))
        say("pool secure: success");
    say("%s", state_texts[state]);
    if (state >= POOL_PERMISSIVE && !field_is(order->request, "verb", "status"))
        say("With enforced keys, 'gluster --remote-host' works only for root on a server. "
            "Monitor the pool through its metrics.");
    if (state >= POOL_PERMISSIVE && command_truth(order->reply, "nfs"))
        say("NFS is not covered: its clients need no key.");
    return notes_show(order);
}

static json_t *grant_text(const json_t *grant)
{
    const bool is_whole = field_is(grant, "directory", "/");

    return json_sprintf("%s%s%s%s%s", field_text(grant, "volume"), is_whole ? "" : ":",
                        is_whole ? "" : field_text(grant, "directory"),
                        command_truth(grant, "read-only") ? " read-only" : "",
                        command_truth(grant, "root-squash") ? " root-squash" : "");
}

static void rights_show(const struct order *order)
{
    if (field_count(order->reply, "grants") > 0)
        complain("Client %s has access to:", order_text(order, "name"));
    for_each_in(grant, order->reply, "grants") {
        json_auto_t *text = grant_text(grant);
        complain("  %s%s", json_string_value(text) ?: "",
                 command_truth(grant, "read-only") ? "" : " (read and write)");
    }
}

/* Standard output has only the token, for a pipe to gluster-join. */
int client_token_show(const struct order *order)
{
    const time_t end = field_number(order->reply, "expires");
    const char *name = order_text(order, "name");
    char date[64] = "";
    struct tm parts;

    if (order->cli->is_json)
        return notes_show(order);
    rights_show(order);
    notes_show(order);
    if (field_is_known(order->reply, "token")) {
        if (localtime_r(&end, &parts))
            strftime(date, sizeof(date), "%F %R %Z", &parts);
        complain("On the client, run 'gluster-join SERVER TOKEN'. The token works once, until %s.",
                 date);
        say("%s", field_text(order->reply, "token"));
    } else {
        complain("client add: success. %s %s; 'gluster client token %s' makes a new token.", name,
                 command_truth(order->reply, "joined") ? "has already joined"
                                                       : "can join with its earlier token",
                 name);
    }
    return 0;
}

static void hosts_show(const json_t *reply, int width)
{
    bool has_heading = false;

    for_each_in(client, reply, "clients") {
        const char *name = field_text(client, "name"), *first = field_text(client, "joined-from");
        const bool is_connected = field_count(client, "hosts") > 0;
        if (!is_connected && !*first)
            continue;
        if (!has_heading)
            say("\n%-*s  HOST", width, "CLIENT");
        has_heading = true;
        if (!is_connected)
            say("%-*s  %s (at its join; no connection seen)", width, name, first);
        for_each_in(host, client, "hosts")
            say("%-*s  %s", width, name, json_string_value(host) ?: "");
    }
}

int client_list_show(const struct order *order)
{
    const enum pool_state state = pool_state_parse(field_text(order->reply, "state"));
    int width = (int)strlen("CLIENT");

    for_each_in(client, order->reply, "clients")
        width = MAX(width, (int)strlen(field_text(client, "name")));
    if (field_count(order->reply, "clients") == 0)
        say("No clients have been added");
    else
        say("%-*s  %-7s  %s", width, "CLIENT", "STATE", "ACCESS");
    for_each_in(client, order->reply, "clients") {
        if (field_count(client, "grants") == 0)
            say("%-*s  %-7s  -", width, field_text(client, "name"), field_text(client, "state"));
        for_each_in(grant, client, "grants") {
            json_auto_t *text = grant_text(grant);
            say("%-*s  %-7s  %s", width, field_text(client, "name"), field_text(client, "state"),
                json_string_value(text) ?: "");
        }
    }
    hosts_show(order->reply, width);
    if (state != POOL_ENFORCED)
        complain("%s", state_texts[state]);
    return 0;
}
