/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume geo-replication: its arguments and its replies (spec/cli.md 15). */
#include <string.h>

#include "cli/data/data.h"
#include "cli/names.h"
#include "rpc/georep.h"
#include "rpc/human.h"

enum {
    BRIEF_COLUMNS = 9,
    COLUMNS = 16,
    COLUMN_GAP = 4,
};

static const struct verb {
    const char *name, *doing, *flags[4];
    const char *option, *field; /* a word that takes a value, and its field of the request */
    bool is_of_volume;          /* it names no session */
} verbs[] = {
    { "create", "Creating", { "push-pem", "no-verify", "force" }, "ssh-port", .field = "port" },
    { "start", "Starting", .flags = { "force" } },
    { "stop", "Stopping", .flags = { "force" } },
    { "pause", "Pausing", .flags = { "force" } },
    { "resume", "Resuming", .flags = { "force" } },
    { "delete", "Deleting", .flags = { "reset-sync-time" } },
    { "status", NULL, .flags = { "detail" } },
    { "config", NULL, .flags = { 0 } },
    { "verify", NULL, .flags = { 0 } },
    { "switch", NULL, { "force" }, .option = "from", .field = "from" },
    { "failback", NULL, { "force" }, .option = "from", .field = "from" },
    { "points", NULL, { "force" }, .option = "keep", .field = "keep", .is_of_volume = true },
    { "promote", NULL, { "force" }, .field = "point", .is_of_volume = true },
};

/* --- arguments -------------------------------------------------------------------------------- */

static const struct verb *verb_find(const char *word)
{
    for (size_t i = 0; word && i < ARRAY_SIZE(verbs); i++)
        if (strcmp(verbs[i].name, word) == 0)
            return &verbs[i];
    return NULL;
}

/* [ssh://][USER@]HOST::VOLUME. The host may be an IPv6 address. */
static bool secondary_take(struct order *order, const char *url)
{
    url += strncmp(url, "ssh://", strlen("ssh://")) == 0 ? strlen("ssh://") : 0;
    const char *at = strchr(url, '@'), *host = at ? at + 1 : url, *colon = strrchr(host, ':');

    if (!colon || colon < host + 2 || colon[-1] != ':' || !colon[1])
        return false;
    if (at)
        order_set(order, "user", json_stringn(url, (size_t)(at - url)));
    order_set(order, "host", json_stringn(host, (size_t)(colon - 1 - host)));
    order_set(order, "secondary", json_string(colon + 1));
    return true;
}

static bool config_take(struct order *order, char **words)
{
    if (!*words)
        return true;
    const bool resets = **words == '!';
    for (char *at = *words; *at; at++)
        *at = *at == '-' ? '_' : *at;
    order_set(order, "key", json_string(*words + resets));
    order_set(order, "resets", json_boolean(resets));
    json_t *value = NULL;
    while (*++words) {
        json_auto_t *earlier = value;
        value = json_sprintf("%s%s%s", json_string_value(earlier) ?: "", earlier ? " " : "",
                             *words);
        if (!value)
            return false;
    }
    if (value)
        order_set(order, "value", value);
    return !resets || !value;
}

static bool flags_take(struct order *order, const struct verb *verb, char **words)
{
    for (; *words; words++) {
        const char *const *flag = verb->flags;
        while (*flag && strcmp(*flag, *words) != 0)
            flag++;
        if (*flag)
            order_set(order, *flag, json_true());
        else if (verb->option && strcmp(*words, verb->option) == 0 && words[1])
            order_set(order, verb->field, json_string(*++words));
        else if (verb->field && !verb->option && **words && !*order_text(order, verb->field))
            order_set(order, verb->field, json_string(*words));
        else
            return false;
    }
    return true;
}

enum order_next geo_replication_parse(struct order *order)
{
    char **words = order->args;
    const bool has_secondary = order->count > 1 && strstr(words[1], "::");
    const bool has_volume = has_secondary || (order->count > 1 && verb_find(words[1]));
    const struct verb *verb = verb_find(words[has_volume + has_secondary]);

    if (!verb || (has_volume && !volume_take(order)) ||
        (has_secondary && !secondary_take(order, words[1])))
        return ORDER_USAGE;
    if (verb->is_of_volume && (!has_volume || has_secondary))
        return WRONG("Run `volume geo-replication VOLNAME %s` at the secondary's site", verb->name);
    if (!verb->is_of_volume && !has_secondary && strcmp(verb->name, "status") != 0)
        return verb->doing || strcmp(verb->name, "config") == 0
                   ? ORDER_USAGE
                   : WRONG("Name the session: `volume geo-replication VOLNAME HOST::SECONDARY %s`",
                           verb->name);
    words_take(order);
    order_set(order, "verb", json_string(verb->name));
    words += has_volume + has_secondary + 1;
    return (strcmp(verb->name, "config") == 0 ? config_take(order, words)
                                              : flags_take(order, verb, words))
               ? ORDER_SEND
               : ORDER_USAGE;
}

enum order_next execute_parse(struct order *order)
{
    if (order->count != 1 || strcmp(order->args[0], "gsec_create") != 0 || order->cli->is_xml)
        return absent_parse(order);
    say("Nothing to do: `volume geo-replication ... create` makes each session's keys");
    return ORDER_OVER;
}

/* --- status ----------------------------------------------------------------------------------- */

static json_t *count_cell(const json_t *pair, const char *key)
{
    return field_is(pair, "status", "Active") ? json_sprintf("%lld", field_number(pair, key))
                                              : json_string("N/A");
}

/* In the order of the columns. */
static json_t *cells_of(const json_t *session, const json_t *pair)
{
    const bool is_active = field_is(pair, "status", "Active");
    const long long checkpoint_s = is_active ? field_number(session, "checkpoint") : 0;
    const long long done_s = checkpoint_s ? field_number(pair, "checkpoint-done") : 0;
    char synced[TIME_TEXT_SIZE], checkpoint[TIME_TEXT_SIZE], done[TIME_TEXT_SIZE];

    return json_pack("[ssssosssso oo osss]", field_text(pair, "host"),
                     field_text(session, "volume"), field_text(pair, "brick"), geo_user(session),
                     json_sprintf(GEO_URL, GEO_URL_PARTS(session)),
                     is_active ? command_text(pair, "reaches", field_text(session, "host")) : "N/A",
                     field_text(pair, "status"), is_active ? field_text(pair, "crawl") : "N/A",
                     time_text(is_active ? field_number(pair, "synced") : 0, "N/A", synced),
                     count_cell(pair, "entries"), count_cell(pair, "data"),
                     count_cell(pair, "meta"), count_cell(pair, "failures"),
                     time_text(checkpoint_s, "N/A", checkpoint),
                     !checkpoint_s ? "N/A"
                     : done_s      ? "Yes"
                                   : "No",
                     time_text(done_s, "N/A", done));
}

static const char *cell(const json_t *cells, size_t column)
{
    return json_string_value(json_array_get(cells, column)) ?: "";
}

static void table_print(const json_t *rows, size_t columns)
{
    int widths[COLUMNS] = { 0 }, total = 0;

    for (size_t column = 0; column < columns; column++) {
        for (size_t i = 0; i < json_array_size(rows); i++)
            widths[column] = MAX(widths[column],
                                 (int)strlen(cell(json_array_get(rows, i), column)));
        total += widths[column] + COLUMN_GAP;
    }
    say(" ");
    for (size_t i = 0; i < json_array_size(rows); i++) {
        for (size_t column = 0; column < columns; column++)
            printf("%-*s", widths[column] + COLUMN_GAP, cell(json_array_get(rows, i), column));
        putchar('\n');
        if (i == 0)
            ruler_print((unsigned)(total - COLUMN_GAP));
    }
}

static void points_print(const json_t *session)
{
    const json_t *points = json_object_get(session, "points");
    const char *problem = field_text(json_object_get(session, "worker"), "point-problem");
    char text[TIME_TEXT_SIZE];

    complain("Newest complete recovery point of %s: %s", field_text(session, "name"),
             time_text(field_number(points, "complete"), "none yet", text));
    if (*problem)
        complain("Note: it copies live files until it can make another: %s", problem);
}

static void notes_print(const json_t *session, bool is_detailed)
{
    const json_t *worker = json_object_get(session, "worker");
    const json_t *crawl = json_object_get(worker, "first-crawl");
    const long long left_s = field_number(crawl, "left-s");
    const char *name = field_text(session, "name");

    if (command_truth(session, "has-points"))
        points_print(session);
    if (crawl && is_detailed)
        complain("First crawl of %s: %s so far; estimated time left: %s", name,
                 human_count(field_number(crawl, "names"), "name", "names").text,
                 left_s > 0 ? human_seconds(left_s).text : "unknown");
    if (*field_text(worker, "error"))
        complain("Note: %s on %s: %s", name, field_text(worker, "host"),
                 field_text(worker, "error"));
    if (command_truth(worker, "holds-deletes"))
        complain("Note: %s keeps files that the primary has lost; see `gluster health`", name);
    for_each_in(line, worker, "failed")
        if (is_detailed)
            complain("Not copied: %s", json_string_value(line) ?: "");
}

static int status_show(const struct order *order)
{
    const bool is_detailed = command_truth(order->request, "detail");
    const bool is_secondary = field_is_known(order->reply, "report");
    const char *volume = order_text(order, "volume"), *host = order_text(order, "host");
    json_auto_t *rows = json_pack("[[ssssssss ssssssss]]", "PRIMARY NODE", "PRIMARY VOL",
                                  "PRIMARY BRICK", "SECONDARY USER", "SECONDARY", "SECONDARY NODE",
                                  "STATUS", "CRAWL STATUS", "LAST_SYNCED", "ENTRY", "DATA", "META",
                                  "FAILURES", "CHECKPOINT TIME", "CHECKPOINT COMPLETED",
                                  "CHECKPOINT COMPLETION TIME");

    for_each_in(session, order->reply, "sessions")
        for_each_in(pair, session, "pairs")
            json_array_append_new(rows, cells_of(session, pair));
    if (json_array_size(rows) > 1)
        table_print(rows, is_detailed ? COLUMNS : BRIEF_COLUMNS);
    else if (*host)
        say("No active geo-replication sessions between %s and " GEO_URL, volume,
            GEO_URL_PARTS(order->request));
    else if (!is_secondary)
        say("No active geo-replication sessions%s%s", *volume ? " for " : "", volume);
    for_each_in(session, order->reply, "sessions")
        notes_print(session, is_detailed);
    if (json_array_size(rows) > 1 || is_secondary)
        return 0;
    say("geo-replication command failed");
    return 1;
}

static void session_xml(struct xml *xml, const json_t *session)
{
    static const struct {
        const char *name;
        unsigned column; /* COLUMNS: the server's id */
    } elements[] = {
        { "primary_node", 0 },
        { "primary_brick", 2 },
        { "secondary_user", 3 },
        { "secondary", 4 },
        { "secondary_node", 5 },
        { "status", 6 },
        { "crawl_status", 7 },
        { "entry", 9 },
        { "data", 10 },
        { "meta", 11 },
        { "failures", 12 },
        { "checkpoint_completed", 14 },
        { "primary_node_uuid", COLUMNS },
        { "last_synced", 8 },
        { "checkpoint_time", 13 },
        { "checkpoint_completion_time", 15 },
    };

    xml_open(xml, "session");
    xml_text(xml, "session_secondary", "%s:ssh://" GEO_URL ":%s",
             field_text(json_array_get(json_object_get(session, "pairs"), 0), "node"),
             GEO_URL_PARTS(session), field_text(session, "id"));
    for_each_in(pair, session, "pairs") {
        json_auto_t *cells = cells_of(session, pair);
        xml_open(xml, "pair");
        for (size_t i = 0; i < ARRAY_SIZE(elements); i++)
            xml_text(xml, elements[i].name, "%s",
                     elements[i].column == COLUMNS ? field_text(pair, "node")
                                                   : cell(cells, elements[i].column));
        xml_close(xml);
    }
    xml_close(xml);
}

static void sessions_xml(struct xml *xml, const json_t *reply)
{
    const char *volume = NULL;

    for_each_in(session, reply, "sessions") {
        if (volume && field_is(session, "volume", volume)) {
            session_xml(xml, session);
            continue;
        }
        for (unsigned i = 0; volume && i < 2; i++)
            xml_close(xml);
        volume = field_text(session, "volume");
        xml_open(xml, "volume");
        xml_text(xml, "name", "%s", volume);
        xml_open(xml, "sessions");
        session_xml(xml, session);
    }
}

/* --- replies ---------------------------------------------------------------------------------- */

int geo_replication_show(const struct order *order)
{
    const struct verb *verb = verb_find(order_text(order, "verb"));
    json_t *config = json_object_get(order->reply, "config");
    const char *key = order_text(order, "key"), *volume = order_text(order, "volume");

    if (field_is_known(order->reply, "report"))
        say("%s", field_text(order->reply, "report"));
    if (json_object_get(order->reply, "sessions"))
        return status_show(order);
    if (verb->doing)
        say("%s geo-replication session between %s & " GEO_URL " has been successful", verb->doing,
            volume, GEO_URL_PARTS(order->request));
    else if (strcmp(verb->name, "promote") == 0)
        say("Volume %s is writable, and no longer accepts geo-replication", volume);
    else if (!config && strcmp(verb->name, "config") == 0)
        say("geo-replication config updated successfully");
    else if (*key)
        say("%s", field_text(config, key));
    for (void *at = *key ? NULL : json_object_iter(config); at;
         at = json_object_iter_next(config, at))
        say("%s:%s", json_object_iter_key(at), field_text(config, json_object_iter_key(at)));
    if (*field_text(order->reply, "notes"))
        complain("%s", field_text(order->reply, "notes"));
    return 0;
}

int geo_replication_xml(const struct order *order)
{
    struct xml *xml = xml_new(order->reply, NULL);
    json_t *config = json_object_get(order->reply, "config");
    const char *key = order_text(order, "key");

    if (has_failed(order))
        return xml_print(xml);
    xml_open(xml, "geoRep");
    sessions_xml(xml, order->reply);
    if (config)
        xml_open(xml, "config");
    for (void *at = json_object_iter(config); at; at = json_object_iter_next(config, at))
        if (!*key || strcmp(key, json_object_iter_key(at)) == 0)
            xml_text(xml, json_object_iter_key(at), "%s",
                     field_text(config, json_object_iter_key(at)));
    if (verb_find(order_text(order, "verb"))->doing) {
        xml_text(xml, "primary", "%s", order_text(order, "volume"));
        xml_text(xml, "secondary", GEO_URL, GEO_URL_PARTS(order->request));
    }
    return xml_print(xml);
}
