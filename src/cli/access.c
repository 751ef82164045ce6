/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/access.h"

#include "rpc/json_fields.h"

#define HOSTS(key, element, from)                                                                  \
    {                                                                                              \
        .name = (key), .item = (element), .source = (from), .type = VIEW_TEXTS                     \
    }

static const struct view_field user_json[] = {
    FIELD(TEXT, "address", "address"),
    FIELD(TEXT, "kind", "kind"),
    FIELD(COUNT, "uid", "uid"),
    FIELD(BOOL, "highPort", "high-port"),
    { 0 },
};
const struct view_field volume_access_json[] = {
    FIELD(TEXT, "volume", "volume"),
    HOSTS("hosts", "host", "hosts"),
    HOSTS("anyUser", "anyUser", "any-user"),
    HOSTS("rejected", "rejected", "rejected"),
    HOSTS("nfs", "nfs", "nfs"),
    FIELD(TEXT, "keys", "keys"),
    ITEMS("users", "user", "users", user_json),
    { 0 },
};
const struct view_field peer_accept_json[] = {
    HOSTS("hosts", "host", "hosts"),
    HOSTS("configured", "configured", "configured"),
    { 0 },
};

/* --- parsing ---------------------------------------------------------------------------------- */

/* Commas, blanks and line ends separate hosts too, as in auth.allow. */
static size_t hosts_take(struct order *order, char **words, bool takes_any_user)
{
    static const char separators[] = ", \t\r\n";

    order_set(order, "hosts", json_array());
    for (; *words; words++) {
        if (takes_any_user && strcmp(*words, "any-user") == 0) {
            order_set(order, "any-user", json_true());
            continue;
        }
        size_t length;
        for (const char *at = *words; *(at += strspn(at, separators)); at += length) {
            length = strcspn(at, separators);
            field_append(order->request, "hosts", json_stringn(at, length));
        }
    }
    return field_count(order->request, "hosts");
}

enum order_next volume_disallow_parse(struct order *order)
{
    if (order->count < 1 || hosts_take(order, order->args + 1, true) == 0)
        return ORDER_USAGE;
    order_set(order, "volume", json_string(order->args[0]));
    return ORDER_SEND;
}

enum order_next volume_allow_parse(struct order *order)
{
    if (order->count != 1)
        return volume_disallow_parse(order);
    order_set(order, "command", json_string("volume-access"));
    return volume_close_parse(order);
}

enum order_next volume_close_parse(struct order *order)
{
    if (order->count != 1)
        return ORDER_USAGE;
    order_set(order, "volume", json_string(order->args[0]));
    return ORDER_SEND;
}

enum order_next peer_accept_parse(struct order *order)
{
    return hosts_take(order, order->args, false) == 0 && order->count > 0 ? ORDER_USAGE
                                                                          : ORDER_SEND;
}

/* --- showing ---------------------------------------------------------------------------------- */

static void list_show(const json_t *reply, const char *key, const char *title, const char *first)
{
    bool is_empty = !first;

    if (is_empty && field_count(reply, key) == 0)
        return;
    printf("%s: %s", title, first ?: "");
    for_each_in(item, reply, key) {
        const char *host = json_string_value(item) ?: "";
        printf("%s%s", is_empty ? "" : ", ", strcmp(host, "*") == 0 ? "all" : host);
        is_empty = false;
    }
    say("%s", "");
}

static int notes_show(const struct order *order)
{
    if (*field_text(order->reply, "notes"))
        complain("%s", field_text(order->reply, "notes"));
    return 0;
}

int volume_access_show(const struct order *order)
{
    const json_t *reply = order->reply;
    AUTO_FREE char *done = order_line(order, order->kind->done);

    if (!field_is(order->request, "command", "volume-access"))
        say("%s", done);
    list_show(reply, "hosts", "Root may mount on", "the servers");
    list_show(reply, "any-user", "Any user may mount on", NULL);
    list_show(reply, "rejected", "Nobody may mount on", NULL);
    list_show(reply, "nfs", "NFS has its own list", NULL);
    if (field_is(reply, "keys", "needed"))
        say("Clients need a key: see 'gluster client list'");
    if (field_is(reply, "keys", "sufficient"))
        say("Clients with a key may mount too: see 'gluster client list'");
    return notes_show(order);
}

int peer_accept_show(const struct order *order)
{
    if (field_count(order->request, "hosts") > 0)
        say("peer accept: success");
    list_show(order->reply, "hosts", "This server joins the pool of", NULL);
    list_show(order->reply, "configured", "By glusterd.vol, it joins the pool of", NULL);
    if (field_count(order->reply, "hosts") + field_count(order->reply, "configured") == 0)
        say("This server accepts no probe");
    return notes_show(order);
}
