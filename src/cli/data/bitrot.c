/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume bitrot: its arguments and its replies (spec/cli.md 13). */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "cli/data/data.h"
#include "cli/keywords.h"
#include "cli/names.h"
#include "core/env.h"
#include "core/quantity.h"
#include "rpc/command.h"
#include "rpc/human.h"

#define RULE "========================================================="

/* The word for a duration that equals one of the frequencies; otherwise the text itself. */
static const char *frequency_word(const char *text)
{
    static const struct {
        const char *word;
        uint64_t minutes;
    } rows[] = { { "minute", 1 },     { "hourly", 60 },      { "daily", 1440 },
                 { "weekly", 10080 }, { "biweekly", 20160 }, { "monthly", 43200 } };
    uint64_t ns;

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
        if (quantity_duration(text, 0, &ns) == 0 && ns == rows[i].minutes * 60 * NS_PER_S)
            return rows[i].word;
    return text;
}

static enum order_next value_take(struct order *order, const char *verb)
{
    static const struct {
        const char *verb, *choices[8], *why;
    } rows[] = {
        { "scrub-throttle",
          { "lazy", "normal", "aggressive" },
          "Invalid scrub-throttle option for bitrot" },
        { "scrub-frequency",
          { "hourly", "daily", "weekly", "biweekly", "monthly", "minute" },
          "Invalid frequency option for bitrot" },
        { "scrub", { "pause", "resume", "status", "ondemand" }, "Invalid scrub option for bitrot" },
    };
    uint64_t number = 0;

    for (unsigned i = 0; i < ARRAY_SIZE(rows); i++)
        if (strcmp(rows[i].verb, verb) == 0) {
            char word[QUANTITY_TEXT_SIZE];
            snprintf(word, sizeof(word), "%s", frequency_word(order->args[2]));
            for (char *at = word; *at; at++)
                *at = (char)tolower((unsigned char)*at);
            const int choice = word_choose(word, rows[i].choices);
            if (choice < 0) {
                complain("%s", rows[i].why);
                word_hint(word, rows[i].choices);
                return ORDER_USAGE;
            }
            order_set(order, "value", json_string(rows[i].choices[choice]));
            return ORDER_SEND;
        }
    const bool is_time = strcmp(verb, "signing-time") == 0;
    if (number_parse(order->args[2], &number) < 0 && is_time &&
        quantity_duration_in(order->args[2], NS_PER_S, &number) < 0)
        return WRONG("'%s' is not " DURATION_FORMS, order->args[2]);
    if (is_time)
        order_repeat_seconds(order, verb, number);
    if (number > 0) {
        order_set(order, "value", json_sprintf("%llu", (unsigned long long)number));
        return ORDER_SEND;
    }
    return WRONG("%s", is_time ? "Expiry time  value should not be less than 1"
                               : "signer-thread count should not be less than 1");
}

enum order_next volume_bitrot_parse(struct order *order)
{
    static const char *const verbs[] = { "enable",          "disable", "scrub-throttle",
                                         "scrub-frequency", "scrub",   "signing-time",
                                         "signer-threads",  NULL };
    enum order_next next = ORDER_SEND;

    if (order->count < 2 || order->count > 3 || !volume_take(order))
        return ORDER_USAGE;
    int verb = word_choose(order->args[1], verbs);
    if (verb < 0) {
        say("Invalid bit rot option : %s", order->args[1]);
        word_hint(order->args[1], verbs);
        return ORDER_USAGE;
    }
    if ((verb < 2) != (order->count == 2))
        return ORDER_USAGE;
    if (verb >= 2)
        next = value_take(order, verbs[verb]);
    words_take(order);
    order_set(order, "verb", json_string(verbs[verb]));
    return next;
}

static void node_show(const json_t *node)
{
    const json_t *files = json_object_get(node, "files");
    const long long seconds = number_of(node, "duration");
    char when[TIME_TEXT_SIZE];

    say("\n" RULE "\n\nNode: %s\n", command_text(node, "name", ""));
    say("Number of Scrubbed files: %lld\n", number_of(node, "scrubbed"));
    say("Number of Skipped files: %lld\n", number_of(node, "skipped"));
    say("Last completed scrub time: %s\n",
        time_text(number_of(node, "ended"), "Scrubber pending to complete.", when));
    say("Duration of last scrub (D:M:H:M:S): %lld:%lld:%lld:%lld\n", seconds / 86400,
        seconds / 3600 % 24, seconds / 60 % 60, seconds % 60);
    say("Error count: %lld\n", number_of(node, "damaged"));
    if (json_array_size(files) > 0)
        say("Corrupted object's [GFID]:\n");
    for (size_t i = 0; i < json_array_size(files); i++) {
        const json_t *file = json_array_get(files, i);
        say("%s ==> BRICK: %s\n path: %s\n", command_text(file, "gfid", ""),
            command_text(file, "brick", ""), command_text(file, "path", "N/A"));
    }
    if (command_truth(node, "scrubbing"))
        say("Progress: %lld%%\n", number_of(node, "percent"));
    if (command_truth(node, "signing"))
        say("Signing: in progress\n");
    if (number_of(node, "scan-percent") > 0)
        say("Searched for unsigned files: %lld%%\n", number_of(node, "scan-percent"));
    if (number_of(node, "left-s") > 0)
        say("Estimated time left: %s\n", human_seconds(number_of(node, "left-s")).text);
    if (number_of(node, "repaired") > 0)
        say("Repaired blocks: %lld\n", number_of(node, "repaired"));
}

int bitrot_show(const struct order *order)
{
    const json_t *nodes = json_object_get(order->reply, "nodes");
    const char *notes = command_text(order->reply, "notes", "");

    if (*notes)
        complain("%s", notes);
    if (!nodes) {
        say("volume bitrot: %s", command_text(order->reply, "message", "success"));
        return 0;
    }
    say("\nVolume name : %s\n", order_text(order, "volume"));
    say("State of scrub: %s\n", command_text(order->reply, "state", ""));
    say("Scrub impact: %s\n", command_text(order->reply, "impact", ""));
    say("Scrub frequency: %s\n", command_text(order->reply, "frequency", ""));
    say("Bitrot error log location: %s\n", command_text(order->reply, "logs", ""));
    say("Scrubber error log location: %s\n", command_text(order->reply, "logs", ""));
    for (size_t i = 0; i < json_array_size(nodes); i++)
        node_show(json_array_get(nodes, i));
    say(RULE "\n");
    return 0;
}
