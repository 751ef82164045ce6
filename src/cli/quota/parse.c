/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include <errno.h>
#include <string.h>

#include "cli/keywords.h"
#include "cli/names.h"
#include "cli/quota/quota.h"
#include "core/env.h"
#include "core/option.h"
#include "core/quantity.h"

static enum order_next percent_take(struct order *order, const char *word)
{
    uint64_t percent;

    if (quantity_whole_percent(word, &percent) < 0)
        return WRONG("'%s' is not %s, without a fraction", word, PERCENT_FORMS);
    if (percent > 100)
        return WRONG("Please enter a correct value in the range of 0 to 100");
    order_set(order, "percent", json_integer((json_int_t)percent));
    return ORDER_SEND;
}

/* The arguments from the third up to `end`. */
static enum order_next paths_take(struct order *order, unsigned end)
{
    json_t *paths = json_array();

    order_set(order, "paths", paths);
    for (unsigned i = 2; i < end; i++) {
        if (order->args[i][0] != '/')
            return WRONG("Please enter absolute path");
        if (json_array_append_new(paths, json_string(order->args[i])) < 0)
            return WRONG("The path must be UTF-8");
    }
    return ORDER_SEND;
}

static bool names_owners(const struct order *order)
{
    return order->count > 2 && quota_is_owner_type(order->args[2]);
}

static enum order_next subjects_take(struct order *order, unsigned end)
{
    return names_owners(order) ? quota_owners_take(order, end) : paths_take(order, end);
}

/* The usage shows only GlusterFS's forms. */
static enum order_next miscounted(const struct order *order, const char *rest)
{
    return names_owners(order) ? WRONG("Please enter %s {<name>|default}%s", order->args[2], rest)
                               : ORDER_USAGE;
}

static enum order_next limit_take(struct order *order, bool is_usage)
{
    const unsigned at = 3 + names_owners(order);
    uint64_t limit;

    if (order->count < at + 1 || order->count > at + 2)
        return miscounted(order, " <limit> [<percent>]");
    if (subjects_take(order, at) != ORDER_SEND)
        return ORDER_USAGE;
    int ret = is_usage ? quantity_size(order->args[at], &limit)
                       : number_parse(order->args[at], &limit);
    if (ret == -EINVAL && is_usage)
        return WRONG("'%s' is not " SIZE_FORMS, order->args[at]);
    if (ret < 0 || limit == 0 || limit > INT64_MAX)
        return WRONG(is_usage ? "Please enter an integer value in the range of (1 - "
                                "9223372036854775807)"
                              : "Please enter an integer value in the range 1 - "
                                "9223372036854775807");
    if (is_usage)
        order_repeat_size(order, "limit-usage", limit);
    order_set(order, "limit", json_integer((json_int_t)limit));
    return order->count == at + 2 ? percent_take(order, order->args[at + 1]) : ORDER_SEND;
}

/* "user" for "Users", say. NULL: the word is right, or is no such mistake. */
static const char *owner_type_meant(const char *word)
{
    const char *type = strncasecmp(word, "user", strlen("user")) == 0     ? "user"
                       : strncasecmp(word, "group", strlen("group")) == 0 ? "group"
                                                                          : NULL;

    return quota_is_owner_type(word) ? NULL : type;
}

static enum order_next arguments_take(struct order *order, const char *verb)
{
    const char *meant = order->count > 2 ? owner_type_meant(order->args[2]) : NULL;

    if (meant)
        return WRONG("Please enter absolute path, or the word '%s'", meant);
    if (strcmp(verb, "enable") == 0 || strcmp(verb, "disable") == 0 || strcmp(verb, "verify") == 0)
        return order->count == 2 ? ORDER_SEND : ORDER_USAGE;
    if (strncmp(verb, "limit-", 6) == 0)
        return limit_take(order, strcmp(verb, "limit-usage") == 0);
    if (strncmp(verb, "list", 4) == 0)
        return subjects_take(order, order->count);
    if (strncmp(verb, "remove", 6) == 0)
        return order->count == 3u + names_owners(order) ? subjects_take(order, order->count)
                                                        : miscounted(order, "");
    if (order->count != 3)
        return ORDER_USAGE;
    const char *value = order->args[2];
    order_set(order, "value", json_string(value));
    if (strcmp(verb, "default-soft-limit") == 0)
        return percent_take(order, value);
    uint64_t seconds;
    if (option_parse_time(value, &seconds) < 0 &&
        quantity_duration_in(value, NS_PER_S, &seconds) < 0)
        return WRONG("Invalid argument %s. Please enter " DURATION_FORMS, value);
    order_repeat_seconds(order, verb, seconds);
    return ORDER_SEND;
}

enum order_next volume_quota_parse(struct order *order)
{
    static const char *const verbs[] = {
        "enable",
        "disable",
        "list",
        "list-objects",
        "limit-usage",
        "limit-objects",
        "remove",
        "remove-objects",
        "default-soft-limit",
        "alert-time",
        "soft-timeout",
        "hard-timeout",
        "verify",
        NULL,
    };

    if (order->count < 2 || !volume_take(order))
        return ORDER_USAGE;
    int verb = word_choose(order->args[1], verbs);
    if (verb < 0) {
        say("Invalid quota option : %s", order->args[1]);
        word_hint(order->args[1], verbs);
        return ORDER_USAGE;
    }
    enum order_next next = arguments_take(order, verbs[verb]);
    if (next == ORDER_SEND && strcmp(verbs[verb], "disable") == 0 &&
        !ask(order->cli, "Disabling quota will delete all the quota configuration. Do you want to "
                         "continue?"))
        return ORDER_OVER;
    order_set(order, "verb", json_string(verbs[verb]));
    words_take(order);
    return next;
}

enum order_next volume_inode_quota_parse(struct order *order)
{
    if (order->count != 2 || strcmp(order->args[1], "enable") != 0 || !volume_take(order))
        return ORDER_USAGE;
    order_set(order, "verb", json_string("enable-objects"));
    words_take(order);
    return ORDER_SEND;
}
