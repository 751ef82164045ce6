/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The answers to volume heal. */
#include <string.h>
#include <time.h>

#include "cli/show.h"
#include "rpc/command.h"

enum {
    STATISTICS_RULER = 48,
    TIME_TEXT_BYTES = 64
};

static const struct state {
    const char *key, *suffix, *label, *element;
} states[] = {
    { "pending", " ", "Number of entries in heal pending", "numberOfEntriesInHealPending" },
    { "split-brain", " - Is in split-brain", "Number of entries in split-brain",
      "numberOfEntriesInSplitBrain" },
    { "healing", " - Possibly undergoing heal", "Number of entries possibly healing",
      "numberOfEntriesPossiblyHealing" },
};

/* NULL after the last. */
static const json_t *item_of(const json_t *object, const char *list, size_t index)
{
    return json_array_get(json_object_get(object, list), index);
}

static bool is_view(const struct order *order, const char *view)
{
    const char *word = json_string_value(item_of(order->request, "words", 2));

    return word && strcmp(word, view) == 0;
}

static const char *status_text(const json_t *brick)
{
    return number_of(brick, "error") ? strerror((int)number_of(brick, "error")) : "Connected";
}

static long long total_of(const struct order *order, const json_t *brick)
{
    long long total = 0;

    for (unsigned i = 0; i < ARRAY_SIZE(states); i++)
        total += number_of(brick, states[i].key);
    return is_view(order, "split-brain") ? number_of(brick, "split-brain") : total;
}

static const char *count_text(const json_t *brick, long long count, char text[SIZE_TEXT_BYTES])
{
    snprintf(text, SIZE_TEXT_BYTES, "%lld", count);
    return number_of(brick, "error") ? "-" : text;
}

void unfilled_print(const char *prefix, const json_t *report)
{
    const char *advice = command_truth(report, "has-quorum")
                             ? ""
                             : "; its set has no quorum: start the other bricks, or see "
                               "'volume heal VOLUME accept-brick'";

    if (command_truth(report, "has-changes"))
        say("%sNot filled: it may have changes that the others lack; choose a brick with 'volume "
            "heal VOLUME accept-brick'",
            prefix);
    else if (strcmp(command_text(report, "state", ""), "suspect") == 0)
        say("%sNot filled: its contents are of unknown age, and are checked first%s", prefix,
            advice);
    else if (number_of(report, "missing") < 0)
        say("%sNot filled: it is not connected%s", prefix, advice);
    else
        say("%sNot filled: it has no vote yet; %lld %s known to be left%s", prefix,
            number_of(report, "missing"), number_of(report, "missing") == 1 ? "entry" : "entries",
            advice);
}

/* --- info ------------------------------------------------------------------------------------- */

static void entries_print(const struct order *order, const json_t *brick)
{
    const json_t *entry;
    size_t count = 0;

    for (; (entry = item_of(brick, "entries", count)); count++)
        for (unsigned i = 0; i < ARRAY_SIZE(states); i++)
            if (strcmp(command_text(entry, "state", ""), states[i].key) == 0)
                say("%s%s", command_text(entry, "path", ""),
                    is_view(order, "split-brain") ? "" : states[i].suffix);
    if (total_of(order, brick) > (long long)count)
        say("... and %lld more", total_of(order, brick) - (long long)count);
}

int heal_info_show(const struct order *order)
{
    bool is_summary = is_view(order, "summary");
    char text[SIZE_TEXT_BYTES];
    const json_t *brick;

    for (size_t i = 0; (brick = item_of(order->reply, "bricks", i)); i++) {
        say("Brick %s", command_text(brick, "name", ""));
        if (!is_summary)
            entries_print(order, brick);
        say("Status: %s", status_text(brick));
        if (json_object_get(brick, "unfilled"))
            unfilled_print("", json_object_get(brick, "unfilled"));
        say("%sNumber of entries%s: %s", is_summary ? "Total " : "",
            is_view(order, "split-brain") ? " in split-brain" : "",
            count_text(brick, total_of(order, brick), text));
        for (unsigned j = 0; is_summary && j < ARRAY_SIZE(states); j++)
            say("%s: %s", states[j].label,
                count_text(brick, number_of(brick, states[j].key), text));
        say("%s", "");
    }
    return 0;
}

static void brick_xml(const struct order *order, const json_t *brick, struct xml *xml)
{
    bool is_summary = is_view(order, "summary");
    char text[SIZE_TEXT_BYTES];
    const json_t *entry;

    xml_open(xml, "brick");
    xml_attribute(xml, "hostUuid",
                  number_of(brick, "error") ? "-" : command_text(brick, "node", ""));
    xml_text(xml, "name", "%s", command_text(brick, "name", ""));
    for (size_t i = 0; (entry = item_of(brick, "entries", i)); i++) {
        xml_open(xml, "file");
        xml_attribute(xml, "gfid", command_text(entry, "gfid", ""));
        xml_mixed(xml, command_text(entry, "path", ""));
        xml_mixed_end(xml);
    }
    xml_text(xml, "status", "%s", status_text(brick));
    xml_text(xml, is_summary ? "totalNumberOfEntries" : "numberOfEntries", "%s",
             count_text(brick, total_of(order, brick), text));
    for (unsigned i = 0; is_summary && i < ARRAY_SIZE(states); i++)
        xml_text(xml, states[i].element, "%s",
                 count_text(brick, number_of(brick, states[i].key), text));
    if (json_object_get(brick, "unfilled"))
        xml_text(xml, "standing", "%s",
                 command_text(json_object_get(brick, "unfilled"), "state", ""));
    xml_close(xml);
}

int heal_info_xml(const struct order *order)
{
    struct xml *xml = xml_new_bare("cliOutput", true);
    const json_t *brick;

    xml_open(xml, "healInfo");
    xml_open(xml, "bricks");
    for (size_t i = 0; (brick = item_of(order->reply, "bricks", i)); i++)
        brick_xml(order, brick, xml);
    xml_close(xml);
    xml_close(xml);
    xml_envelope(xml, order->reply, NULL);
    return xml_print(xml);
}

int heal_resolved_show(const struct order *order)
{
    const json_t *brick = item_of(order->reply, "bricks", 0), *entry;
    char text[SIZE_TEXT_BYTES];

    if (!brick) {
        say("Healed %s.", command_text(order->reply, "file", ""));
        return 0;
    }
    for (size_t i = 0; (entry = item_of(brick, "entries", i)); i++) {
        bool is_healed = strcmp(command_text(entry, "state", ""), "healed") == 0;
        say(is_healed ? "Healed gfid:%s." : "Healing gfid:%s failed.",
            command_text(entry, "gfid", ""));
    }
    say("Status: %s\nNumber of healed entries: %s\n", status_text(brick),
        count_text(brick, number_of(brick, "healed"), text));
    return number_of(brick, "error") || number_of(brick, "failed") ? STATUS_FAILED : 0;
}

/* --- statistics and progress ------------------------------------------------------------------ */

static void headline_print(const struct order *order)
{
    AUTO_FREE char *line = order_line(order, order->kind->done);

    say("%s", line);
}

int heal_count_show(const struct order *order)
{
    const json_t *brick;

    headline_print(order);
    for (size_t i = 0; (brick = item_of(order->reply, "bricks", i)); i++) {
        say("\nBrick %s", command_text(brick, "name", ""));
        if (number_of(brick, "error"))
            say("No gathered input for this brick");
        else
            say("Number of entries: %lld", number_of(brick, "pending"));
    }
    return 0;
}

static void crawl_print(const json_t *crawl)
{
    time_t start = number_of(crawl, "start"), end = number_of(crawl, "end");
    char text[TIME_TEXT_BYTES];

    say("\nStarting time of crawl: %s", ctime_r(&start, text) ? text : "");
    if (end)
        say("Ending time of crawl: %s", ctime_r(&end, text) ? text : "");
    else
        say("Crawl is in progress");
    say("Type of crawl: %s", command_truth(crawl, "full") ? "FULL" : "INDEX");
    say("No. of entries healed: %lld", number_of(crawl, "healed"));
    say("No. of entries in split-brain: %lld", number_of(crawl, "split-brain"));
    say("No. of heal failed entries: %lld", number_of(crawl, "failed"));
}

int heal_statistics_show(const struct order *order)
{
    const json_t *brick, *crawl;

    headline_print(order);
    for (size_t i = 0; (brick = item_of(order->reply, "bricks", i)); i++) {
        ruler_print(STATISTICS_RULER);
        say("\nCrawl statistics for brick no %lld", number_of(brick, "number"));
        say("Hostname of brick %s", command_text(brick, "host", ""));
        for (size_t j = 0; (crawl = item_of(brick, "crawls", j)); j++)
            crawl_print(crawl);
    }
    return 0;
}

static const char *time_left_text(const json_t *object, char text[TIME_TEXT_BYTES])
{
    long long seconds = number_of(object, "seconds-left");

    snprintf(text, TIME_TEXT_BYTES, "%lld:%02lld:%02lld", seconds / 3600, seconds / 60 % 60,
             seconds % 60);
    return seconds < 0 ? "unknown" : text;
}

static void progress_print(const json_t *brick)
{
    char size[SIZE_TEXT_BYTES], left[TIME_TEXT_BYTES];
    const json_t *file;

    say("Entries pending: %lld", number_of(brick, "pending"));
    say("Entries healed: %lld", number_of(brick, "healed"));
    say("Data copied: %s", size_text(number_of(brick, "bytes"), size));
    if (json_object_get(brick, "bytes-left"))
        say("Estimated data left: %s", number_of(brick, "bytes-left") < 0
                                           ? "unknown"
                                           : size_text(number_of(brick, "bytes-left"), size));
    if (command_truth(brick, "is-yielding"))
        say("Yielding to applications");
    say("Estimated time left: %s", time_left_text(brick, left));
    for (size_t i = 0; (file = item_of(brick, "active", i)); i++)
        say("Healing: %s - %.0f%% of %s, time left %s", command_text(file, "path", ""),
            100.0 * (double)number_of(file, "done") / (double)number_of(file, "size"),
            size_text(number_of(file, "size"), size), time_left_text(file, left));
    for (size_t i = 0; (file = item_of(brick, "stuck", i)); i++)
        say("Stuck: %s - %s", command_text(file, "path", ""), command_text(file, "reason", ""));
}

int heal_progress_show(const struct order *order)
{
    const json_t *brick;

    for (size_t i = 0; (brick = item_of(order->reply, "bricks", i)); i++) {
        say("Brick %s\nStatus: %s", command_text(brick, "name", ""),
            command_text(brick, "note", status_text(brick)));
        if (!number_of(brick, "error"))
            progress_print(brick);
        say("%s", "");
    }
    return 0;
}
