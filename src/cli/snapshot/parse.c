/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* From the words of `gluster snapshot` to its request. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "cli/keywords.h"
#include "cli/names.h"
#include "cli/server.h"
#include "cli/snapshot/snapshot.h"
#include "core/env.h"
#include "core/quantity.h"
#include "rpc/command.h"

#define INVALID "Invalid Syntax."

static bool word_is(const struct order *order, unsigned index, const char *word)
{
    return index < order->count && strcmp(order->args[index], word) == 0;
}

static void word_take(struct order *order, const char *key, unsigned index)
{
    order_set(order, key, json_string(order->args[index]));
}

static bool is_name(const char *word)
{
    for (const char *at = word; *at; at++)
        if (!isalnum((unsigned char)*at) && *at != '-' && *at != '_')
            return false;
    return word[0];
}

static enum order_next confirmed(const struct order *order, const char *question)
{
    return ask(order->cli, "%s", question) ? ORDER_SEND : ORDER_OVER;
}

/* --- making and using ------------------------------------------------------------------------- */

static enum order_next create_parse(struct order *order)
{
    unsigned at = 2;

    if (!is_name(order->args[0]))
        return WRONG("Snapname can contain only alphanumeric, \"-\" and \"_\" characters");
    word_take(order, "name", 0);
    word_take(order, "volume", 1);
    order_set(order, "no-timestamp", json_boolean(word_is(order, at, "no-timestamp")));
    at += word_is(order, at, "no-timestamp");
    if (word_is(order, at, "description")) {
        if (++at == order->count)
            return WRONG("Please provide a description");
        word_take(order, "description", at++);
    }
    order_set(order, "force", json_boolean(word_is(order, at, "force")));
    at += word_is(order, at, "force");
    if (at == 2 && at < order->count)
        return WRONG("Creating multiple volume snapshot is not supported as of now");
    return at == order->count ? ORDER_SEND : WRONG(INVALID);
}

static enum order_next clone_parse(struct order *order)
{
    char why[NAME_WHY_BYTES];

    if (!is_name(order->args[0]))
        return WRONG("Clonename can contain only alphanumeric, \"-\" and \"_\" characters");
    if (volume_name_check(order->args[0], why) < 0)
        return why[0] ? WRONG("%s", why) : ORDER_USAGE;
    word_take(order, "name", 0);
    word_take(order, "snapshot", 1);
    return ORDER_SEND;
}

static enum order_next activate_parse(struct order *order)
{
    if (order->count == 2 && !word_is(order, 1, "force"))
        return WRONG(INVALID);
    word_take(order, "name", 0);
    order_set(order, "force", json_boolean(order->count == 2));
    return ORDER_SEND;
}

static enum order_next deactivate_parse(struct order *order)
{
    word_take(order, "name", 0);
    return confirmed(order, "Deactivating snap will make its data inaccessible. Do you want to "
                            "continue?");
}

static enum order_next restore_parse(struct order *order)
{
    word_take(order, "name", 0);
    if (order->count > 1)
        return order->args[1][0] == '/' ? snapshot_restore_path_parse(order)
                                        : WRONG("Give a path from the volume's root, such as /dir");
    return confirmed(order, "Restore operation will replace the original volume with the "
                            "snapshotted volume. Do you still want to continue?");
}

static enum order_next list_parse(struct order *order)
{
    if (order->count == 1)
        word_take(order, "volume", 0);
    return ORDER_SEND;
}

/* Nothing, a snapshot, or `volume NAME`. */
static enum order_next subject_parse(struct order *order)
{
    if (order->count == 2 && !word_is(order, 0, "volume"))
        return WRONG(INVALID);
    if (order->count > 0)
        word_take(order, order->count == 2 ? "volume" : "name", order->count - 1);
    return ORDER_SEND;
}

/* GlusterFS's XML has no place for what a deletion frees. */
static enum order_next status_parse(struct order *order)
{
    if (!order->cli->is_xml)
        order_set(order, "space", json_true());
    return subject_parse(order);
}

/* -1: glusterd did not say. */
static long long snapshots_count(const struct order *order)
{
    json_auto_t *request = json_pack("{s:s, s:s, s:O*}", "command", "snapshot", "verb", "list",
                                     "volume", json_object_get(order->request, "volume"));
    json_auto_t *reply = NULL;

    if (server_ask(order->cli, request, TIMEOUT_S, &reply) < 0)
        return -1;
    return (long long)json_array_size(json_object_get(reply, "snapshots"));
}

static enum order_next delete_parse(struct order *order)
{
    const bool is_all = order->count == 1 && word_is(order, 0, "all");
    enum order_next next = is_all ? ORDER_SEND : subject_parse(order);

    order_set(order, "all", json_boolean(is_all));
    if (next != ORDER_SEND || order->cli->is_script)
        return next;
    if (!is_all && order->count == 1)
        return confirmed(order, "Deleting snap will erase all the information about the snap. Do "
                                "you still want to continue?");
    const long long count = snapshots_count(order);
    if (count < 0) {
        complain("gluster: cannot count the snapshots");
        return ORDER_FAILED;
    }
    return count == 0 || ask(order->cli,
                             "%s%s%s contains %lld snapshot(s).\nDo you still want to continue and "
                             "delete them? ",
                             is_all ? "System" : "Volume (", order_text(order, "volume"),
                             is_all ? "" : ")", count)
               ? ORDER_SEND
               : ORDER_OVER;
}

/* --- settings --------------------------------------------------------------------------------- */

static const char *const config_keys[] = { "snap-max-hard-limit", "snap-max-soft-limit",
                                           "auto-delete", "activate-on-create" };
enum {
    KEY_HARD,
    KEY_SOFT,
    KEY_NONE = ARRAY_SIZE(config_keys)
};

static unsigned config_key(const struct order *order, unsigned index)
{
    unsigned key = 0;

    while (key < KEY_NONE && !word_is(order, index, config_keys[key]))
        key++;
    return key;
}

static enum order_next setting_parse(struct order *order, unsigned at, bool has_volume)
{
    const unsigned key = config_key(order, at);
    uint64_t number;

    if (key == KEY_NONE || at + 1 == order->count ||
        json_object_get(order->request, config_keys[key]))
        return WRONG(INVALID);
    if (has_volume && key == KEY_SOFT)
        return WRONG("Soft limit cannot be set to individual volumes.");
    if (has_volume && key != KEY_HARD)
        return WRONG("As of now, %s option cannot be set to volumes", config_keys[key]);
    if (key > KEY_SOFT) {
        word_take(order, config_keys[key], at + 1);
        return order->count == 2 ? ORDER_SEND : WRONG(INVALID);
    }
    if ((key == KEY_SOFT ? quantity_whole_percent : number_parse)(order->args[at + 1], &number) <
            0 ||
        number == 0 || number > INT32_MAX)
        return WRONG("Please enter an integer value greater than zero for %s%s", config_keys[key],
                     key == KEY_SOFT ? ": " PERCENT_FORMS : "");
    order_set(order, config_keys[key], json_integer((json_int_t)number));
    return ORDER_SEND;
}

static enum order_next config_parse(struct order *order)
{
    const bool has_volume = order->count > 0 && config_key(order, 0) == KEY_NONE;
    enum order_next next = ORDER_SEND;

    if (has_volume)
        word_take(order, "volume", 0);
    order_set(order, "set", json_boolean(order->count > has_volume));
    for (unsigned at = has_volume; at < order->count && next == ORDER_SEND; at += 2)
        next = setting_parse(order, at, has_volume);
    if (next == ORDER_SEND && json_object_get(order->request, config_keys[KEY_HARD]))
        next = confirmed(order, "Changing snapshot-max-hard-limit will limit the creation of new "
                                "snapshots if they exceed the new limit.\nDo you want to "
                                "continue?");
    if (next == ORDER_SEND && json_object_get(order->request, config_keys[KEY_SOFT]))
        next = confirmed(order, "If Auto-delete is enabled, snap-max-soft-limit will trigger "
                                "deletion of oldest snapshot, on the creation of new snapshot, "
                                "when the snap-max-soft-limit is reached.\nDo you want to change "
                                "the snap-max-soft-limit?");
    return next;
}

static enum order_next schedule_parse(struct order *order)
{
    static const char *const keywords[] = { "every", "at", "keep", NULL };
    uint64_t keep, every_ns;
    int64_t at_s;

    if (order->count > 0)
        word_take(order, "volume", 0);
    if (order->count <= 1)
        return ORDER_SEND;
    if (!is_name(order->args[1]))
        return WRONG("A schedule's name can contain only alphanumeric, \"-\" and \"_\" characters");
    word_take(order, "name", 1);
    if (order->count == 3 && word_is(order, 2, "off")) {
        order_set(order, "off", json_true());
        return ORDER_SEND;
    }
    if (!keywords_take(order, 2, keywords) || !*order_text(order, "every") ||
        !*order_text(order, "keep"))
        return WRONG(INVALID);
    if (quantity_duration(order_text(order, "every"), 0, &every_ns) < 0 || every_ns == 0 ||
        every_ns % NS_PER_S != 0)
        return WRONG("The interval is " DURATION_FORMS);
    if (number_parse(order_text(order, "keep"), &keep) < 0 || keep == 0 || keep > INT32_MAX)
        return WRONG("Please enter an integer value greater than zero for keep");
    if (json_object_get(order->request, "at")) {
        if (quantity_time_of_day(order_text(order, "at"), &at_s) < 0)
            return WRONG("'at' needs a time of day such as 02:30, which is UTC, or 02:30+01:00");
        order_set(order, "at-s", json_integer(at_s));
    }
    order_repeat_seconds(order, "interval", every_ns / NS_PER_S);
    order_set(order, "every-s", json_integer((json_int_t)(every_ns / NS_PER_S)));
    order_set(order, "keep", json_integer((json_int_t)keep));
    return ORDER_SEND;
}

enum order_next snapshot_parse(struct order *order)
{
    static const struct {
        const char *verb;
        unsigned words_min, words_max;
        parse_fn *parse;
    } rows[] = {
        { "activate", 1, 2, activate_parse },     { "clone", 2, 2, clone_parse },
        { "config", 0, 5, config_parse },         { "create", 2, 64, create_parse },
        { "deactivate", 1, 1, deactivate_parse }, { "delete", 1, 2, delete_parse },
        { "info", 0, 2, subject_parse },          { "list", 0, 1, list_parse },
        { "restore", 1, 7, restore_parse },       { "schedule", 0, 8, schedule_parse },
        { "status", 0, 2, status_parse },         { "hold", 1, 2, activate_parse },
        { "release", 1, 1, subject_parse },
    };
    const char *verb = order->kind->pattern + strlen("snapshot ");
    size_t i = 0;

    while (strncmp(rows[i].verb, verb, strcspn(verb, " ")) != 0)
        assert(++i < ARRAY_SIZE(rows));
    if (order->count < rows[i].words_min || order->count > rows[i].words_max)
        return WRONG(INVALID);
    order_set(order, "verb", json_string(rows[i].verb));
    return rows[i].parse(order);
}
