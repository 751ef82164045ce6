/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bricks on a command line, and what is done with those that a volume has. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/names.h"
#include "cli/parse.h"

/* --- bricks ----------------------------------------------------------------------------------- */

/* NULL: what is wrong was said. */
static json_t *brick_read(const char *word, bool is_new)
{
    char why[NAME_WHY_BYTES];
    AUTO_FREE char *brick = NULL;

    int ret = brick_parse(word, is_new, &brick, why);
    if (ret < 0) {
        complain("%s", ret == -EINVAL ? why : strerror(-ret));
        return NULL;
    }
    size_t host = (size_t)(strstr(brick, ":/") - brick);
    if (is_new && !host_is_standard(brick, host)) /* glusterd refuses it, with its own words */
        complain("internet address '%.*s' does not conform to standards", (int)host, brick);
    return json_string(brick);
}

static bool list_has(const json_t *list, const json_t *value)
{
    for (size_t i = 0; i < json_array_size(list); i++)
        if (json_equal(json_array_get(list, i), value))
            return true;
    return false;
}

enum order_next bricks_take(struct order *order, unsigned from, unsigned to, bool is_new,
                            const char *duplicate)
{
    json_t *list = json_array();

    order_set(order, "bricks", list);
    for (unsigned i = from; i < to; i++) {
        const char *comma = strrchr(order->args[i], ',');
        if (is_new && comma && !comma[1])
            return WRONG("Separate bricks by blanks, without a comma: %s", order->args[i]);
        json_t *brick = brick_read(order->args[i], is_new);
        if (!brick)
            return ORDER_USAGE;
        if (list_has(list, brick)) {
            complain("%s %s", duplicate, json_string_value(brick));
            json_decref(brick);
            return ORDER_USAGE;
        }
        if (json_array_append_new(list, brick) < 0)
            return ORDER_FAILED;
    }
    return ORDER_SEND;
}

enum order_next brick_take(struct order *order, const char *word, bool is_new, const char *key)
{
    json_t *brick = brick_read(word, is_new);

    if (!brick)
        return ORDER_USAGE;
    order_set(order, key, brick);
    return ORDER_SEND;
}

enum order_next volume_recover_parse(struct order *order)
{
    const bool is_forced = order->count > 0 && strcmp(order->args[order->count - 1], "force") == 0;
    const unsigned count = order->count - is_forced;

    order_set(order, "force", json_boolean(is_forced));
    return count > 0 ? bricks_take(order, 0, count, true, "Found duplicate exports") : ORDER_USAGE;
}

/* --- remove-brick ----------------------------------------------------------------------------- */

enum removal {
    REMOVE_START,
    REMOVE_STOP,
    REMOVE_STATUS,
    REMOVE_COMMIT,
    REMOVE_FORCE
};
static const char *const removals[] = { "start", "stop", "status", "commit", "force", NULL };

static bool removal_ask(const struct order *order, enum removal verb)
{
    if (verb == REMOVE_START)
        return ask(
            order->cli,
            "It is recommended that remove-brick be run with cluster.force-migration option "
            "disabled to prevent possible data corruption. Doing so will ensure that files "
            "that receive writes during migration will not be migrated and will need to be "
            "manually copied after the remove-brick commit operation. Please check the value "
            "of the option and update accordingly. \nDo you want to continue with your "
            "current cluster.force-migration settings?");
    if (verb == REMOVE_FORCE)
        return ask(order->cli, "Remove-brick force will not migrate files from the removed bricks, "
                               "so they will no longer be available on the volume.\nDo you want to "
                               "continue?");
    return true;
}

enum order_next volume_remove_brick_parse(struct order *order)
{
    unsigned at = 1;
    uint64_t replica = 0;

    if (order->count < 3 || !volume_take(order))
        return ORDER_USAGE;
    int verb = word_choose(order->args[order->count - 1], removals);
    if (verb < 0)
        return ORDER_USAGE;
    if (strcmp(order->args[at], "replica") == 0) {
        if (number_parse(order->args[at + 1], &replica) < 0 || replica < 1)
            return WRONG("replica count should be greater than 0 in case of remove-brick");
        at += 2;
        order_set(order, "replica", json_integer((json_int_t)replica));
        if (replica == 2 && verb != REMOVE_FORCE && !replica_two_ask(order))
            return ORDER_USAGE;
    }
    if (at + 1 >= order->count)
        return WRONG("No bricks specified");
    order->doing = verb == REMOVE_FORCE ? "commit force" : removals[verb];
    order_set(order, "verb", json_string(removals[verb]));
    enum order_next next = bricks_take(order, at, order->count - 1, false,
                                       "Duplicate bricks found");
    if (next != ORDER_SEND)
        return next;
    return shared_storage_ask(order, "Removing brick from the") &&
                   removal_ask(order, (enum removal)verb)
               ? ORDER_SEND
               : ORDER_OVER;
}

/* --- replace-brick and reset-brick ------------------------------------------------------------ */

enum order_next volume_replace_brick_parse(struct order *order)
{
    if (order->count != 5 || strcmp(order->args[3], "commit") != 0 ||
        strcmp(order->args[4], "force") != 0 || !volume_take(order))
        return ORDER_USAGE;
    enum order_next next = brick_take(order, order->args[1], false, "brick");
    order_set(order, "force", json_true());
    return next == ORDER_SEND ? brick_take(order, order->args[2], false, "new-brick") : next;
}

enum order_next volume_reset_brick_parse(struct order *order)
{
    char **args = order->args;

    if (order->count < 3 || !volume_take(order))
        return ORDER_USAGE;
    enum order_next next = brick_take(order, args[1], false, "brick");
    if (next != ORDER_SEND)
        return next;
    bool is_start = order->count == 3 && strcmp(args[2], "start") == 0;
    bool is_forced = order->count == 5 && strcmp(args[4], "force") == 0;
    if (!is_start &&
        (order->count < 4 || strcmp(args[3], "commit") != 0 || (order->count > 4 && !is_forced)))
        return WRONG("Invalid option '%s' for reset-brick. Please enter valid reset-brick command",
                     args[order->count - 1]);
    order->doing = is_start ? "start" : is_forced ? "commit force" : "commit";
    order_set(order, "verb", json_string(is_start ? "start" : "commit"));
    order_set(order, "force", json_boolean(is_forced));
    return is_start ? ORDER_SEND : brick_take(order, args[2], true, "new-brick");
}

/* --- log rotate ------------------------------------------------------------------------------- */

enum order_next volume_log_parse(struct order *order)
{
    if (order->count < 2 || order->count > 3 || strcmp(order->args[1], "rotate") != 0 ||
        !volume_take(order))
        return ORDER_USAGE;
    if (order->count == 2)
        return ORDER_SEND;
    enum order_next next = brick_take(order, order->args[2], false, "brick");
    if (next != ORDER_SEND)
        say("Volume log rotate failed");
    return next == ORDER_SEND ? next : ORDER_FAILED;
}
