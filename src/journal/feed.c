/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "journal/feed.h"

#include "core/env.h"
#include "core/sync.h"
#include "graph/gate.h"
#include "graph/graph.h"
#include "rpc/command.h"

enum {
    CALL_LIMIT_S = 30,
    TELLS_AT_ONCE = 64,
};

void feed_free(struct feed *feed)
{
    for (unsigned i = 0; feed && i < feed->count; i++) {
        free(feed->bricks[i].name);
        free(feed->bricks[i].label);
    }
    if (feed) {
        free(feed->bricks);
        free(feed->bequests);
    }
    free(feed);
}

/* --- the bricks of a graph -------------------------------------------------------------------- */

static const char *option_of(const struct xlator *xl, const char *key)
{
    return option_set_get(&xl->options, key) ?: "";
}

static int64_t number_of(const struct xlator *xl, const char *key)
{
    return strtoll(option_of(xl, key), NULL, 10);
}

/* The translator that gives it the same files as other bricks, or NULL. */
static const struct xlator *set_of(const struct xlator *xl)
{
    while (xl->parent_count > 0 && xl->parents[0]->child_count == 1)
        xl = xl->parents[0];
    xl = xl->parent_count > 0 ? xl->parents[0] : NULL;
    return xl && strcmp(xl->type->name, "cluster/distribute") != 0 ? xl : NULL;
}

/* They must overlap with every group of bricks that can acknowledge a change. */
static unsigned needed_of(const struct xlator *set)
{
    const char *quorum = set ? option_of(set, "quorum-type") : "";

    if (!set)
        return 1;
    if (*option_of(set, "thin-arbiter"))
        return set->child_count - 1;
    return *quorum && strcmp(quorum, "auto") != 0 ? set->child_count : set->child_count / 2 + 1;
}

static unsigned data_bricks_of(const struct xlator *set)
{
    const unsigned long redundancy = set ? strtoul(option_of(set, "redundancy"), NULL, 10) : 0;

    return redundancy && redundancy < set->child_count ? set->child_count - (unsigned)redundancy
                                                       : 1;
}

static int bricks_find(struct graph *graph, struct feed *feed)
{
    const struct xlator *previous = NULL;
    HOLD(&graph->shown);

    feed->bricks = calloc(graph->count, sizeof(*feed->bricks));
    for (uint32_t i = 0; feed->bricks && i < graph->count; i++) {
        const struct xlator *xl = graph->xlators[i], *set = set_of(xl);
        if (xl->child_count > 0 ||
            (set && *option_of(set, "thin-arbiter") && xl == set->children[set->child_count - 1]))
            continue;
        struct feed_brick *brick = &feed->bricks[feed->count];
        brick->set = set && set == previous ? brick[-1].set : feed->count;
        brick->needed = needed_of(set);
        brick->data_bricks = data_bricks_of(set);
        brick->graph = graph;
        brick->name = strdup(xl->name);
        feed->count++;
        feed->epoch = feed->bricks_epoch = number_of(xl, TOPOLOGY_OPTION);
        if (feed->epoch > 0 && feed->epoch == number_of(xl, "same-bricks-epoch"))
            feed->bricks_epoch--;
        feed->departed_s = number_of(xl, "departed-time");
        if (!feed->bequests && *option_of(xl, "bequests"))
            feed->bequests = strdup(option_of(xl, "bequests"));
        brick->renewed_epoch = number_of(xl, "renewed-epoch");
        previous = set;
        if (asprintf(&brick->label, "%s:%s", option_of(xl, "remote-host"),
                     option_of(xl, "remote-subvolume")) < 0)
            brick->label = NULL;
        if (!brick->name || !brick->label)
            return -ENOMEM;
    }
    return feed->bricks ? 0 : -ENOMEM;
}

static int brick_call(const struct feed_brick *brick, enum journal_command command,
                      struct dict *request, struct dict **ret_reply)
{
    struct call call = { .pid = PID_GSYNCD,
                         .fail_fast = true,
                         .deadline_ns = env_now_ns() + CALL_LIMIT_S * NS_PER_S };
    struct ipc_reply out = { 0 };

    graph_enter(brick->graph);
    struct xlator *xl = graph_find(brick->graph, brick->name);
    int ret = xl ? fop_ipc(xl, &call, &(struct ipc_args){ .op = command, .xdata = request }, &out)
                 : -ENOTCONN;
    graph_leave(brick->graph);
    *ret_reply = TAKE(out.xdata);
    ipc_reply_fini(&out);
    return MIN(ret, 0);
}

static bool is_set(const struct dict *reply, const char *key)
{
    int64_t value = 0;

    return dict_get_int(reply, key, &value) == 0 && value;
}

static void brick_tell(void *arg)
{
    struct feed_brick *brick = arg;
    AUTO(dict) request = dict_new();
    AUTO(dict) reply = NULL;
    int64_t since_ns = 0, is_whole = 0;

    brick->error = request ? brick_call(brick, JOURNAL_TELL, request, &reply) : -ENOMEM;
    if (brick->error == 0 &&
        (journal_cursor_parse(dict_get_str(reply, JOURNAL_FIRST_KEY), &brick->first) < 0 ||
         journal_cursor_parse(dict_get_str(reply, JOURNAL_END_KEY), &brick->end) < 0 ||
         dict_get_int(reply, JOURNAL_SINCE_KEY, &since_ns) < 0 ||
         dict_get_int(reply, JOURNAL_IS_WHOLE_KEY, &is_whole) < 0))
        brick->error = -EOPNOTSUPP;
    brick->since_ns = (uint64_t)since_ns;
    if (dict_get_int(reply, JOURNAL_STARTED_KEY, &brick->started_ns) < 0)
        brick->started_ns = 0;
    brick->is_whole = is_whole;
    brick->is_original = is_set(reply, JOURNAL_IS_ORIGINAL_KEY);
    brick->was_accepted = is_set(reply, JOURNAL_IS_ACCEPTED_KEY);
    brick->was_unfilled = is_set(reply, JOURNAL_IS_UNFILLED_KEY);
}

static int feed_new(struct graph *graph, struct feed **ret_feed)
{
    AUTO(feed) feed = calloc(1, sizeof(*feed));
    struct fgroup legs;

    graph_enter(graph);
    int ret = feed ? bricks_find(graph, feed) : -ENOMEM;
    graph_leave(graph);
    if (ret != 0)
        return ret;
    feed->to_ns = UINT64_MAX;
    fgroup_init(&legs, TELLS_AT_ONCE);
    for (unsigned i = 0; i < feed->count; i++)
        if (fgroup_start(&legs, "journal-tell", brick_tell, &feed->bricks[i]) < 0)
            brick_tell(&feed->bricks[i]);
    fgroup_wait(&legs, NULL, NULL);
    fgroup_fini(&legs);
    *ret_feed = TAKE(feed);
    return 0;
}

/* --- positions -------------------------------------------------------------------------------- */

static void brick_lose(struct feed_brick *brick)
{
    brick->is_lost = true;
    brick->was_emptied = brick->is_whole && !gfid_is_null(&brick->cursor.id);
    brick->cursor = brick->end;
}

/* A new brick has all its changes in its first journal, or has not been reached yet. After a
 * renewal its disk may be the second one. */
static void brick_place(struct feed_brick *brick, const json_t *row, bool may_be_new,
                        bool has_renewal)
{
    const bool is_new = may_be_new && (!row || command_truth(row, "new"));

    brick->is_behind = command_truth(row, "behind");
    brick->known_start_ns = command_number(row, "started", 0);
    brick->was_unfilled |= command_truth(row, "unfilled");
    brick->is_copied = json_is_true(json_object_get(row, "copied"));
    if (journal_cursor_parse(command_text(row, "copied", NULL), &brick->copied) < 0)
        brick->copied = (struct journal_cursor){ 0 };
    brick->has_joined = is_new;
    brick->is_new = is_new && brick->error && !has_renewal;
    if (is_new && brick->is_original && !has_renewal)
        brick->cursor = brick->first;
    else if (!brick->is_new &&
             journal_cursor_parse(command_text(row, "cursor", NULL), &brick->cursor) < 0)
        brick_lose(brick);
    if (!brick->error && !brick->is_lost && journal_cursor_precedes(&brick->end, &brick->copied))
        brick_lose(brick); /* its disk was rolled back behind the reader's copy */
}

static bool bequest_covers(const struct journal_bequest *bequest, const json_t *row)
{
    struct journal_cursor cursor;

    if (!row || command_truth(row, "new"))
        return bequest->from.offset == 0;
    return journal_cursor_parse(command_text(row, "cursor", NULL), &cursor) == 0 &&
           !journal_cursor_precedes(&cursor, &bequest->from);
}

/* Whether other bricks have inherited all that the position lacks of the sets that have left since.
 * Takes their bricks out of rows. */
static bool bequests_apply(struct feed *feed, json_t *rows, uint64_t departed_s)
{
    struct journal_bequest bequest;
    bool reaches_back = false;

    for (const char *text = feed->bequests ?: ""; *text;) {
        if (journal_bequest_parse(&text, &bequest) < 0)
            return false;
        if (bequest.departed_s < departed_s)
            continue;
        const json_t *row = json_object_get(rows, bequest.brick);
        if (!bequest_covers(&bequest, row))
            return false;
        reaches_back |= bequest.departed_s == departed_s;
        feed->has_restarted_leaver |= row && (uint64_t)command_number(row, "started", 0) !=
                                                 bequest.started_ns;
        json_object_del(rows, bequest.brick);
    }
    return reaches_back;
}

/* With their records. A set that came and went shows only in the time of its departure. */
static bool bricks_have_left(struct feed *feed, const json_t *position)
{
    json_auto_t *rows = json_copy(json_object_get(position, "bricks"));
    const int64_t departed_s = command_number(position, "departed", 0);

    if (!rows ||
        (feed->departed_s > departed_s && !bequests_apply(feed, rows, (uint64_t)departed_s)))
        return true;
    for (unsigned i = 0; i < feed->count; i++)
        json_object_del(rows, feed->bricks[i].name);
    return json_object_size(rows) > 0;
}

static bool set_has_restarted(const struct feed *feed, unsigned set)
{
    bool has_restarted = false;

    for (const struct feed_brick *brick = &feed->bricks[set];
         brick < feed->bricks + feed->count && brick->set == set; brick++) {
        if (brick->error || !brick->known_start_ns)
            continue;
        if (brick->started_ns == brick->known_start_ns)
            return false;
        has_restarted = true;
    }
    return has_restarted;
}

static void restarts_find(struct feed *feed)
{
    bool has_restarted = false;

    for (unsigned i = 0; i < feed->count; i++) {
        struct feed_brick *brick = &feed->bricks[i];
        if (brick->set == i)
            has_restarted = set_has_restarted(feed, i);
        if (!has_restarted && !brick->error)
            brick->known_start_ns = brick->started_ns;
        feed->has_restarted_set |= has_restarted;
    }
}

int feed_open(struct graph *graph, const json_t *position, struct feed **ret_feed)
{
    const json_t *rows = json_object_get(position, "bricks");
    int ret = feed_new(graph, ret_feed);

    if (ret < 0)
        return ret;
    struct feed *feed = *ret_feed;
    for (unsigned i = 0; i < feed->count; i++) {
        const json_t *row = json_object_get(rows, feed->bricks[i].name);
        brick_place(&feed->bricks[i], row, rows,
                    feed->bricks[i].renewed_epoch > command_number(position, "epoch", 0));
        feed->bricks[i].is_copied |= !row && command_truth(position, "copied");
    }
    feed->has_restarted_leaver = command_truth(position, "restarted");
    feed->has_lost_bricks = rows && bricks_have_left(feed, position);
    feed->has_restarted_set = feed->has_restarted_leaver;
    restarts_find(feed);
    return 0;
}

int feed_open_span(struct graph *graph, uint64_t from_ns, uint64_t to_ns, struct feed **ret_feed)
{
    int ret = feed_new(graph, ret_feed);

    if (ret < 0)
        return ret;
    struct feed *feed = *ret_feed;
    feed->from_ns = from_ns;
    feed->to_ns = to_ns;
    feed->has_lost_bricks = feed->departed_s && (uint64_t)feed->departed_s >= from_ns / NS_PER_S;
    /* A brick that was empty later may have been emptied, or have taken the place of another. */
    for (struct feed_brick *brick = feed->bricks; brick < feed->bricks + feed->count; brick++) {
        brick->cursor = brick->first;
        brick->is_lost = !brick->error && brick->since_ns > from_ns;
    }
    return 0;
}

static bool brick_has_more(const struct feed_brick *brick)
{
    return !brick->error && memcmp(&brick->cursor, &brick->end, sizeof(brick->end)) != 0;
}

json_t *feed_position(const struct feed *feed)
{
    json_auto_t *rows = json_object();
    char text[JOURNAL_CURSOR_TEXT_SIZE], why[FEED_WHY_SIZE];
    const bool has_more = feed_has_more(feed);
    const bool is_final = !has_more && feed_judge(feed, why) == FEED_COMPLETE;

    for (const struct feed_brick *brick = feed->bricks; brick < feed->bricks + feed->count;
         brick++) {
        /* A cursor stays lost until the other journals have been read to their end. */
        const char *cursor = gfid_is_null(&brick->cursor.id) || (brick->is_lost && has_more)
                                 ? NULL
                                 : journal_cursor_format(&brick->cursor, text);
        json_t *row = json_pack("{s:s, s:s*, s:o*, s:o*, s:o*, s:o*}", "brick", brick->label,
                                "cursor", cursor, "behind", brick->error ? json_true() : NULL,
                                "new", brick->is_new ? json_true() : NULL, "unfilled",
                                brick->was_unfilled && !is_final ? json_true() : NULL, "started",
                                brick->known_start_ns ? json_integer(brick->known_start_ns) : NULL);
        if (json_object_set_new(rows, brick->name, row) < 0)
            return NULL;
    }
    return json_pack("{s:I, s:o*, s:o*, s:O}", "epoch", (json_int_t)feed->epoch, "departed",
                     feed->departed_s ? json_integer(feed->departed_s) : NULL, "restarted",
                     feed->has_restarted_leaver ? json_true() : NULL, "bricks", rows);
}

int position_note_copy(json_t *position, const struct feed *later)
{
    json_t *rows = json_object_get(position, "bricks"), *row;
    char text[JOURNAL_CURSOR_TEXT_SIZE];
    const char *name;
    int ret = 0;

    json_object_foreach(rows, name, row)
    {
        ret |= json_object_set_new(row, "copied", json_true());
    }
    bool has_joined = !later;
    for (unsigned i = 0; later && i < later->count; i++) {
        const struct feed_brick *brick = &later->bricks[i];
        row = json_object_get(rows, brick->name);
        has_joined |= !row;
        if (row && !brick->error)
            ret |= json_object_set_new(row, "copied",
                                       json_string(journal_cursor_format(&brick->end, text)));
    }
    ret |= json_object_set_new(position, "copied", json_boolean(has_joined));
    return ret < 0 ? -ENOMEM : 0;
}

void feed_skip(struct feed *feed)
{
    feed->has_lost_bricks = feed->has_restarted_set = feed->has_restarted_leaver = false;
    for (struct feed_brick *brick = feed->bricks; brick < feed->bricks + feed->count; brick++) {
        brick->is_lost = brick->has_joined = brick->was_unfilled = false;
        if (brick->error)
            continue;
        brick->cursor = brick->end;
        brick->known_start_ns = brick->started_ns;
    }
}

int feed_tell(struct graph *graph, char why[FEED_WHY_SIZE], json_t **ret_position)
{
    AUTO(feed) feed = NULL;
    const int ret = feed_open(graph, NULL, &feed);

    if (ret < 0)
        return ret;
    feed_skip(feed);
    if (feed_judge(feed, why) != FEED_COMPLETE)
        return -EHOSTDOWN;
    *ret_position = feed_position(feed);
    return *ret_position ? 0 : -ENOMEM;
}

/* A brick that was down then counts as down. */
void feed_limit(struct feed *feed, const json_t *end)
{
    for (struct feed_brick *brick = feed->bricks; brick < feed->bricks + feed->count; brick++) {
        const json_t *row = json_object_get(json_object_get(end, "bricks"), brick->name);
        if (journal_cursor_parse(command_text(row, "cursor", NULL), &brick->end) < 0) {
            brick->end = (struct journal_cursor){ 0 };
            brick->error = brick->error ?: -ENOTCONN;
        }
        if (brick->is_lost)
            brick->cursor = brick->end;
    }
}

/* --- reading ---------------------------------------------------------------------------------- */

struct reading {
    struct feed *feed;
    unsigned brick;
    feed_fn *fn;
    void *arg;
    int verdict; /* of fn */
};

/* A new brick of a dispersed set has no standing, so it records all that self-heal gives it. That
 * is no news while every other journal of the set is read. At most one brick of a set qualifies. */
static bool is_newest_fragment(const struct feed *feed, const struct feed_brick *brick)
{
    for (const struct feed_brick *other = &feed->bricks[brick->set];
         other < feed->bricks + feed->count && other->set == brick->set; other++)
        if (other != brick &&
            (other->error || other->is_lost || other->renewed_epoch >= brick->renewed_epoch))
            return false;
    return brick->data_bricks > 1;
}

static bool is_copy(const struct journal_record *record)
{
    return record->kind != JOURNAL_REMOVED &&
           (record->flags & (JOURNAL_IS_REPLAY | JOURNAL_IS_INHERITED)) == JOURNAL_IS_REPLAY;
}

static int batches_deliver(struct reading *reading, const struct dict_value *value)
{
    AUTO_FREE void *copy = malloc(value->bytes + 1);
    struct reader r = reader_of(copy, value->bytes), records;
    struct feed_brick *brick = &reading->feed->bricks[reading->brick];
    struct journal_record record;
    uint64_t time_ns;

    if (!copy)
        return -ENOMEM;
    memcpy(copy, value->data, value->bytes);
    while (reader_left(&r) > 0) {
        if (journal_batch_decode(&r, &time_ns, &records) < 0)
            return -ESTALE;
        while (time_ns >= reading->feed->from_ns && reader_left(&records) > 0 &&
               reading->verdict >= 0) {
            if (journal_record_decode(&records, &record) < 0)
                return -ESTALE;
            const bool is_known = is_copy(&record) && is_newest_fragment(reading->feed, brick);
            if (brick->is_behind || brick->is_copied)
                record.flags |= JOURNAL_IS_REPLAY;
            if (record.flags & JOURNAL_WAS_UNFILLED)
                brick->was_unfilled = true;
            else if (time_ns <= reading->feed->to_ns && !is_known)
                reading->verdict = reading->fn(reading->arg, reading->brick, &record)
                                       ?: reading->verdict;
            extents_clear(&record.extents);
        }
    }
    return 0;
}

static int brick_read(struct feed_brick *brick, const struct journal_cursor *end,
                      struct reading *reading)
{
    AUTO(dict) request = dict_new();
    AUTO(dict) reply = NULL;
    struct journal_cursor next;
    int ret = request ? journal_cursor_put(request, JOURNAL_CURSOR_KEY, &brick->cursor) : -ENOMEM;

    ret = ret ?: journal_cursor_put(request, JOURNAL_END_KEY, end)
              ?: brick_call(brick, JOURNAL_READ, request, &reply)
              ?: journal_cursor_parse(dict_get_str(reply, JOURNAL_CURSOR_KEY), &next);
    if (ret == 0 && memcmp(&next, &brick->cursor, sizeof(next)) == 0)
        ret = -EPROTO;
    const struct dict_value *batches = dict_get(reply, JOURNAL_BATCHES_KEY);
    if (ret == 0 && batches && batches->data)
        ret = batches_deliver(reading, batches);
    if (ret == 0)
        brick->cursor = next;
    return ret;
}

static bool is_between(const struct journal_cursor *start, const struct journal_cursor *cursor,
                       const struct journal_cursor *end)
{
    return journal_cursor_precedes(start, cursor) && !journal_cursor_precedes(end, cursor);
}

int feed_read(struct feed *feed, feed_fn *fn, void *arg)
{
    for (unsigned i = 0; i < feed->count; i++) {
        struct feed_brick *brick = &feed->bricks[i];
        struct reading reading = { .feed = feed, .brick = i, .fn = fn, .arg = arg };
        while (reading.verdict == 0 && brick_has_more(brick)) {
            const bool stops = !brick->is_copied &&
                               is_between(&brick->cursor, &brick->copied, &brick->end);
            brick->is_copied |= stops;
            int ret = brick_read(brick, stops ? &brick->copied : &brick->end, &reading);
            brick->is_copied &= !stops;
            if (ret == -ESTALE)
                brick_lose(brick);
            else
                brick->error = ret;
        }
        if (reading.verdict < 0)
            return reading.verdict;
    }
    return 0;
}

bool feed_has_more(const struct feed *feed)
{
    for (unsigned i = 0; i < feed->count; i++)
        if (brick_has_more(&feed->bricks[i]))
            return true;
    return false;
}

static enum feed_verdict loss_explain(const struct feed_brick *lost, char why[FEED_WHY_SIZE])
{
    snprintf(why, FEED_WHY_SIZE, "the journal of brick %s does not reach back far enough",
             lost ? lost->label : "");
    return FEED_LOST;
}

/* `is_before`: judges the set as it was before bricks joined it. While most bricks are unfilled,
 * the filled ones acknowledge changes by themselves, so one of those must have been read. */
static enum feed_verdict set_judge(const struct feed *feed, unsigned set, bool is_before,
                                   char why[FEED_WHY_SIZE])
{
    const struct feed_brick *lost = NULL, *down = NULL;
    unsigned members = 0, joined = 0, read = 0, unread = 0;
    bool has_voter = false;

    for (const struct feed_brick *brick = &feed->bricks[set];
         brick < feed->bricks + feed->count && brick->set == set; brick++) {
        if (brick->is_lost && brick->was_accepted)
            return loss_explain(brick, why);
        joined += brick->has_joined;
        if (is_before && brick->has_joined)
            continue;
        members++;
        lost = brick->is_lost ? brick : lost;
        down = !brick->is_lost && brick->error ? brick : down;
        read += !brick->is_lost && !brick->error;
        unread += !brick->is_lost && brick->error;
        has_voter |= !brick->is_lost && !brick->error && !brick->was_unfilled;
    }
    const unsigned needed = is_before && joined ? MIN(members, feed->bricks[set].needed)
                                                : feed->bricks[set].needed;
    if (read >= needed && (has_voter || read == members))
        return FEED_COMPLETE;
    if (down && read + unread >= needed) {
        snprintf(why, FEED_WHY_SIZE, "cannot read the journal of brick %s: %s", down->label,
                 down->error == -EOPNOTSUPP ? "changelog.changelog is off"
                                            : strerror(-down->error));
        return FEED_UNREACHABLE;
    }
    return loss_explain(lost, why);
}

enum feed_verdict feed_judge(const struct feed *feed, char why[FEED_WHY_SIZE])
{
    enum feed_verdict verdict = feed->has_lost_bricks ? FEED_LOST : FEED_COMPLETE;

    snprintf(why, FEED_WHY_SIZE, "%s", verdict ? "bricks have left the volume" : "");
    for (unsigned i = 0; i < feed->count && verdict != FEED_LOST; i++)
        if (feed->bricks[i].set == i)
            verdict = set_judge(feed, i, false, why) ?: set_judge(feed, i, true, why) ?: verdict;
    return verdict;
}

enum feed_verdict feed_judge_presence(struct feed *feed, char why[FEED_WHY_SIZE])
{
    for (unsigned i = 0; i < feed->count; i++)
        if (feed->bricks[i].error == -EOPNOTSUPP)
            feed->bricks[i].error = 0;
    feed_skip(feed);
    return feed_judge(feed, why);
}
