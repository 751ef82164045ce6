/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume trash: its arguments and its replies. */
#include <string.h>

#include "cli/data/data.h"
#include "cli/keywords.h"
#include "cli/names.h"
#include "cli/quota/quota.h"
#include "core/env.h"
#include "core/quantity.h"
#include "rpc/command.h"

enum verb {
    LIST,
    RESTORE,
    PURGE
};

static const char *const verbs[] = { "list", "restore", "purge", NULL };

enum order_next volume_trash_parse(struct order *order)
{
    unsigned count = order->count;
    uint64_t within_s = 0;
    bool has_owner = false;

    if (count < 2 || !volume_take(order))
        return ORDER_USAGE;
    const int verb = word_choose(order->args[1], verbs);
    if (verb < 0) {
        word_hint(order->args[1], verbs);
        return ORDER_USAGE;
    }
    for (; count >= 4; count -= 2) {
        if (strcmp(order->args[count - 2], "owner") == 0 && !has_owner) {
            if (verb == RESTORE)
                return WRONG("Only list and purge select by owner. Give the path to restore");
            if (owner_take(order, order->args[count - 1]) != ORDER_SEND)
                return ORDER_FAILED;
            has_owner = true;
            continue;
        }
        if (strcmp(order->args[count - 2], "within") != 0 || within_s)
            break;
        if (quantity_duration_in(order->args[count - 1], NS_PER_S, &within_s) < 0 || !within_s)
            return WRONG("'%s' is not " DURATION_FORMS, order->args[count - 1]);
        order_repeat_seconds(order, "within", within_s);
    }
    if (count > (verb == RESTORE ? 4u : 3u))
        return ORDER_USAGE;
    if (verb == PURGE &&
        !ask(order->cli, "Purged files cannot be restored. Do you want to continue?"))
        return ORDER_OVER;
    words_take(order);
    order_set(order, "verb", json_string(verbs[verb]));
    /* Release 0.9 reads the path from there. */
    order_set(order, has_owner ? "owner-path" : "path",
              json_string(count > 2 ? order->args[2] : "/"));
    order_set(order, "within", json_integer((json_int_t)within_s));
    if (count > 3)
        order_set(order, "destination", json_string(order->args[3]));
    return ORDER_SEND;
}

static const json_t *entry_at(const struct order *order, size_t index)
{
    return json_array_get(json_object_get(order->reply, "entries"), index);
}

static void list_show(const struct order *order)
{
    const long long count = number_of(order->reply, "count");
    char when[TIME_TEXT_SIZE];
    size_t shown = 0;

    if (count > 0)
        say("%-19s %10s  %-9s %14s  %s", "Deleted", "By UID", "Type", "Bytes", "Path");
    for (const json_t *entry; (entry = entry_at(order, shown)); shown++)
        say("%-19s %10lld  %-9s %14lld  %s", time_text(number_of(entry, "time"), "-", when),
            number_of(entry, "uid"), command_text(entry, "type", ""), number_of(entry, "size"),
            command_text(entry, "path", ""));
    if ((long long)shown < count)
        say("Only the first %zu are shown. Give a longer path to see others.", shown);
    say("Entries: %lld (%lld bytes)", count, number_of(order->reply, "bytes"));
}

int trash_show(const struct order *order)
{
    const char *verb = order_text(order, "verb");
    const json_t *reply = order->reply, *entry;

    if (strcmp(verb, verbs[LIST]) == 0) {
        list_show(order);
        return 0;
    }
    for (size_t i = 0; (entry = entry_at(order, i)); i++)
        complain("%s: %s", command_text(entry, "path", ""), command_text(entry, "failure", ""));
    say("Entries %sd: %lld (%lld bytes)", verb, number_of(reply, "count"),
        number_of(reply, "bytes"));
    if (number_of(reply, "earlier") > 0)
        say("Entries left in the trash, because they had been deleted earlier: %lld",
            number_of(reply, "earlier"));
    if (number_of(reply, "bare") > 0)
        say("Directories created for root only, because the trash has no record of them: %lld",
            number_of(reply, "bare"));
    if (number_of(reply, "failures") > 0)
        complain("Entries not %sd: %lld", verb, number_of(reply, "failures"));
    return number_of(reply, "failures") > 0;
}

int trash_xml(const struct order *order)
{
    return derived_xml(order) ?: number_of(order->reply, "failures") > 0;
}

static const struct view_field entry_json[] = {
    FIELD(TEXT, "path", "path"),       FIELD(TEXT, "type", "type"),
    FIELD(TIME, "time", "time"),       FIELD(COUNT, "uid", "uid"),
    FIELD(COUNT, "ownerUid", "owner"), FIELD(COUNT, "bytes", "size"),
    FIELD(TEXT, "failure", "failure"), { 0 },
};

const struct view_field trash_json[] = {
    FIELD(TALLY, "count", "count"),
    FIELD(TALLY, "bytes", "bytes"),
    FIELD(TALLY, "failures", "failures"),
    FIELD(TALLY, "earlier", "earlier"),
    ITEMS("entries", "entry", "entries", entry_json),
    { 0 },
};
