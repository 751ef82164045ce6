/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The answers to volume heal VOLUME quarantine (docs/guide/quarantine.md). */
#include <string.h>
#include <time.h>

#include "cli/show.h"
#include "rpc/command.h"

enum {
    TIME_TEXT_BYTES = 32
};

/* NULL after the last. */
static const json_t *item_of(const json_t *object, const char *list, size_t index)
{
    return json_array_get(json_object_get(object, list), index);
}

static const char *status_text(const json_t *brick)
{
    return number_of(brick, "error") ? strerror((int)number_of(brick, "error")) : "Connected";
}

static const char *time_text(const json_t *entry, char text[TIME_TEXT_BYTES])
{
    time_t when = number_of(entry, "time");
    struct tm utc;

    if (!gmtime_r(&when, &utc) || !strftime(text, TIME_TEXT_BYTES, "%Y-%m-%dT%H:%M:%SZ", &utc))
        return "-";
    return text;
}

static const char *path_text(const json_t *entry)
{
    const char *path = command_text(entry, "path", "");

    return *path ? path : "<unknown>";
}

/* Whether every brick has answered and every file was restored. */
static int status_of(const struct order *order)
{
    const json_t *item;

    for (size_t i = 0; (item = item_of(order->reply, "bricks", i)); i++)
        if (number_of(item, "error"))
            return STATUS_FAILED;
    for (size_t i = 0; (item = item_of(order->reply, "files", i)); i++)
        if (json_object_get(item, "failure"))
            return STATUS_FAILED;
    return 0;
}

static void entries_print(const json_t *brick)
{
    char time[TIME_TEXT_BYTES], size[SIZE_TEXT_BYTES];
    const json_t *entry;
    size_t count = 0;

    for (; (entry = item_of(brick, "entries", count)); count++)
        say("%s  %s  %-11s %9s  %s", command_text(entry, "id", ""), time_text(entry, time),
            command_text(entry, "reason", ""), size_text(number_of(entry, "size"), size),
            path_text(entry));
    if (number_of(brick, "count") > (long long)count)
        say("... and %lld more", number_of(brick, "count") - (long long)count);
}

static int bricks_print(const struct order *order, bool is_list)
{
    char size[SIZE_TEXT_BYTES];
    const json_t *brick;

    for (size_t i = 0; (brick = item_of(order->reply, "bricks", i)); i++) {
        say("Brick %s", command_text(brick, "name", ""));
        if (is_list)
            entries_print(brick);
        say("Status: %s", status_text(brick));
        if (!number_of(brick, "error"))
            say("Number of %sentries: %lld (%s)", is_list ? "" : "purged ",
                number_of(brick, "count"), size_text(number_of(brick, "bytes"), size));
        say("%s", "");
    }
    return status_of(order);
}

int quarantine_list_show(const struct order *order)
{
    return bricks_print(order, true);
}

int quarantine_purge_show(const struct order *order)
{
    return bricks_print(order, false);
}

int quarantine_restore_show(const struct order *order)
{
    const json_t *item;

    for (size_t i = 0; (item = item_of(order->reply, "files", i)); i++) {
        const char *id = command_text(item, "id", "");
        const char *destination = command_text(item, "destination", path_text(item));
        if (json_object_get(item, "failure"))
            say("Cannot restore %s as %s: %s", id, destination, command_text(item, "failure", ""));
        else
            say("Restored %s as %s", id, destination);
    }
    for (size_t i = 0; (item = item_of(order->reply, "bricks", i)); i++)
        if (number_of(item, "error"))
            say("Brick %s was not searched: %s", command_text(item, "name", ""), status_text(item));
    return status_of(order);
}

static void entry_xml(struct xml *xml, const json_t *entry, bool is_restore)
{
    char time[TIME_TEXT_BYTES];

    xml_open(xml, "entry");
    xml_text(xml, "id", "%s", command_text(entry, "id", ""));
    xml_text(xml, "time", "%s", time_text(entry, time));
    xml_text(xml, "reason", "%s", command_text(entry, "reason", ""));
    xml_number(xml, "size", number_of(entry, "size"));
    xml_text(xml, "gfid", "%s", command_text(entry, "gfid", ""));
    xml_text(xml, "path", "%s", command_text(entry, "path", ""));
    if (is_restore) {
        xml_text(xml, "destination", "%s", command_text(entry, "destination", ""));
        xml_text(xml, "result", "%s", command_text(entry, "failure", "restored"));
    }
    xml_close(xml);
}

int quarantine_xml(const struct order *order)
{
    struct xml *xml = xml_new(order->reply, NULL);
    const json_t *brick, *entry;

    xml_open(xml, "healQuarantine");
    for (size_t i = 0; (brick = item_of(order->reply, "bricks", i)); i++) {
        xml_open(xml, "brick");
        xml_text(xml, "name", "%s", command_text(brick, "name", ""));
        xml_text(xml, "status", "%s", status_text(brick));
        xml_number(xml, "numberOfEntries", number_of(brick, "count"));
        xml_number(xml, "bytes", number_of(brick, "bytes"));
        for (size_t j = 0; (entry = item_of(brick, "entries", j)); j++)
            entry_xml(xml, entry, false);
        xml_close(xml);
    }
    for (size_t i = 0; (entry = item_of(order->reply, "files", i)); i++)
        entry_xml(xml, entry, true);
    int status = xml_print(xml);
    return status ? status : status_of(order);
}
