/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Serves glusterd's requests for the `volume heal` commands (docs/management.md). Every set
 * of the volume sees each request, and answers for its own bricks, which it knows by their ids. */
#include <errno.h>
#include <stdlib.h>

#include "cluster/heal/heal_daemon.h"
#include "core/env.h"

enum {
    CONNECT_WAIT_MS = 3000,
    POLL_MS = 50,
    PART_MS = 2000, /* of a listing with a cursor */
    ENTRY_OVERHEAD_BYTES = 200
};

const char *heal_request_text(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));

    return text ? text : "";
}

brick_set heal_brick_by_id(const struct heal *root, const char *id)
{
    for_each_brick(i, root->settings.all)
        if (id && strcmp(root->xl->children[i]->name, id) == 0)
            return BRICK_BIT(i);
    return 0;
}

static void counter_raise(json_t *answer, const char *key)
{
    json_object_set_new(answer, key,
                        json_integer(json_integer_value(json_object_get(answer, key)) + 1));
}

/* --- lists of entries ------------------------------------------------------------------------- */

void heal_listing_add(struct heal_listing *listing, struct heal *heal, const char *state)
{
    const char *only = heal_request_text(listing->request, "only");

    counter_raise(listing->answer, state);
    listing->has_root |= gfid_is_root(&heal->inode->gfid);
    if (listing->bytes_left <= 0 || (*only && strcmp(only, state) != 0))
        return;
    json_t *entry = heal_describe(heal, listing->crawl.brick);
    json_object_set_new(entry, "state", json_string(state));
    listing->bytes_left -= (json_int_t)strlen(heal_request_text(entry, "path")) +
                           ENTRY_OVERHEAD_BYTES;
    json_array_append_new(json_object_get(listing->answer, "entries"), entry);
}

brick_set heal_leaving(const struct heal *root, const json_t *request)
{
    const json_t *ids = json_object_get(request, "leaving");
    brick_set leaving = 0;

    for (size_t i = 0; i < json_array_size(ids); i++)
        leaving |= heal_brick_by_id(root, json_string_value(json_array_get(ids, i)));
    return leaving;
}

static void entry_classify(struct crawl *crawl, struct heal *heal, int inspected);

static json_t *fill_report(struct heal *root, unsigned brick)
{
    return root->healer->ops->report_fill ? root->healer->ops->report_fill(root, brick) : NULL;
}

/* A brick without a vote always has its root listed, so that an empty list means what it says. */
static int listing_add_standing(struct heal_listing *listing, struct heal *root, int ret)
{
    const unsigned brick = listing->crawl.brick;

    if (root->cluster->unfilled) /* this daemon may not be the one that changes them */
        cluster_refresh_standings(root->cluster);
    json_t *report = fill_report(root, brick);
    if (!report)
        return ret;
    json_object_set_new(listing->answer, "unfilled", report);
    if (!(cluster_reachable(root->cluster) & BRICK_BIT(brick)))
        return ret;
    if (!listing->has_root)
        heal_listing_add(listing, root, "pending");
    return root->up & BRICK_BIT(brick) ? ret : 0;
}

static json_int_t number_of(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

static struct crawl_position position_parse(const json_t *cursor)
{
    const json_int_t stage = number_of(cursor, "stage");
    struct crawl_position position = {
        .stage = stage > 0 && stage < CRAWL_END ? (enum crawl_stage)stage : CRAWL_ROOT,
        .offset = (uint64_t)number_of(cursor, "offset"),
        .has_all_pending = json_is_true(json_object_get(cursor, "has-all-pending")),
    };

    if (gfid_parse(heal_request_text(cursor, "gfid"), &position.gfid) < 0)
        return (struct crawl_position){ 0 };
    return position;
}

/* left: the bricks that are not finished. up: those on which the listing so far relies. */
static json_t *cursor_format(const struct heal_listing *listing, brick_set left, brick_set up)
{
    const struct crawl_position *position = listing->crawl.position;
    char gfid[UUID_TEXT_SIZE];

    return json_pack("{s:i, s:I, s:s, s:b, s:I, s:I, s:I, s:I}", "stage", position->stage, "offset",
                     (json_int_t)position->offset, "gfid", gfid_format(&position->gfid, gfid),
                     "has-all-pending", position->has_all_pending, "left", (json_int_t)left, "up",
                     (json_int_t)up, "bytes-left", listing->bytes_left, "passed",
                     (json_int_t)listing->crawl.passed);
}

/* needed: bricks that must stay connected from the first part to the last. */
static int listing_run(struct heal *root, struct heal_listing *listing, brick_set left,
                       brick_set needed)
{
    const json_t *cursor = json_object_get(listing->request, "cursor");
    const bool is_first = json_object_size(cursor) == 0;
    struct crawl_position position = position_parse(cursor);
    struct crawl *crawl = &listing->crawl;
    json_t *answer = listing->answer;

    listing->bytes_left = is_first ? number_of(listing->request, "bytes-max")
                                   : number_of(cursor, "bytes-left");
    left = is_first ? left : (brick_set)number_of(cursor, "left");
    needed = is_first ? needed : (brick_set)number_of(cursor, "up");
    crawl->position = &position;
    crawl->passed = (uint64_t)number_of(cursor, "passed");
    crawl->until_ns = cursor ? env_now_ns() + PART_MS * NS_PER_MS : 0;
    json_object_set_new(answer, "entries", json_array());
    int ret = (left | needed) & ~root->up ? -ENOTCONN : 0;
    while (ret == 0 && left && !json_object_get(answer, "last-copy")) {
        crawl->brick = bricks_first(left);
        ret = crawl_index(crawl);
        if (position.stage < CRAWL_END)
            break;
        left &= ~BRICK_BIT(crawl->brick);
        position = (struct crawl_position){ 0 };
    }
    if (ret == 0 && left && !json_object_get(answer, "last-copy") &&
        json_object_set_new(answer, "cursor", cursor_format(listing, left, needed)) < 0)
        return -ENOMEM;
    if (is_first && crawl->visit == entry_classify)
        ret = listing_add_standing(listing, root, ret);
    return json_object_set_new(answer, "error", json_integer(-ret)) < 0 ? -ENOMEM : 0;
}

static struct heal_listing listing_of(struct heal *root, const json_t *request, json_t *answer,
                                      heal_visit_fn *visit)
{
    return (struct heal_listing){
        .crawl = { .healer = root->healer,
                   .visit = visit,
                   .is_listing = true,
                   .visits_busy = json_is_true(json_object_get(request, "visits-busy")) },
        .request = request,
        .answer = answer,
        .leaving = heal_leaving(root, request),
    };
}

int heal_listing_run(struct heal *root, const json_t *request, json_t *answer, heal_visit_fn *visit)
{
    const brick_set brick = heal_brick_by_id(root, heal_request_text(request, "brick"));
    struct heal_listing listing = listing_of(root, request, answer, visit);

    if (!brick)
        return 0;
    listing.crawl.brick = bricks_first(brick);
    return listing_run(root, &listing, brick, brick);
}

int heal_listing_search(struct heal *root, const json_t *request, json_t *answer, brick_set bricks,
                        brick_set ignored, heal_visit_fn *visit)
{
    struct heal_listing listing = listing_of(root, request, answer, visit);

    listing.crawl.ignored = ignored;
    return listing_run(root, &listing, bricks, bricks & ~listing.leaving);
}

static bool is_being_healed(struct heal *heal, bool is_directory)
{
    HEAL_LOCK lock = { .heal = heal, .domain = DOMAIN_HEALER, .is_entry = is_directory };

    return heal_locked_bricks(heal) && heal_lock(&lock) == -EAGAIN;
}

static void entry_classify(struct crawl *crawl, struct heal *heal, int inspected)
{
    bool is_directory = S_ISDIR(heal_stat(heal, crawl->brick)->mode);
    const char *state = "pending";

    if (inspected == 0 && crawl->healer->ops->is_split(heal, crawl->brick))
        state = "split-brain";
    else if (is_being_healed(heal, is_directory))
        state = "healing";
    heal_listing_add(container_of(crawl, struct heal_listing, crawl), heal, state);
}

static int serve_info(struct heal *root, const json_t *request, json_t *answer)
{
    const brick_set brick = heal_brick_by_id(root, heal_request_text(request, "brick")) & root->up;

    if (brick && json_is_true(json_object_get(request, "summary")) &&
        json_object_size(json_object_get(request, "cursor")) == 0) {
        if (root->cluster->unfilled)
            cluster_refresh_standings(root->cluster);
        const int ret = heal_summarize(root, bricks_first(brick), answer);
        if (ret == 0)
            json_object_set_new(answer, "unfilled", fill_report(root, bricks_first(brick)));
        if (ret != -EAGAIN)
            return ret;
    }
    return heal_listing_run(root, request, answer, entry_classify);
}

/* --- standings -------------------------------------------------------------------------------- */

/* Includes the thin arbiter. */
static void connections_report(const struct xlator *xl, json_t *answer)
{
    if (!json_object_get(answer, "connected"))
        json_object_set_new(answer, "connected", json_object());
    for (unsigned i = 0; i < xl->child_count; i++) {
        const struct xlator_link link = xlator_link(xl->children[i]);
        json_object_set_new(json_object_get(answer, "connected"), xl->children[i]->name,
                            json_boolean(link.connection));
    }
}

static void losses_report(const struct cluster *cluster, json_t *answer)
{
    if (!json_object_get(answer, "lost-ms"))
        json_object_set_new(answer, "lost-ms", json_object());
    for_each_brick(i, cluster->all) {
        const uint64_t lost_ns = cluster->lost_ns[i];
        if (lost_ns)
            json_object_set_new(json_object_get(answer, "lost-ms"), cluster->xl->children[i]->name,
                                json_integer((json_int_t)((env_now_ns() - lost_ns) / NS_PER_MS)));
    }
}

static int serve_unfilled(struct heal *root, const json_t *request, json_t *answer)
{
    const struct heal_ops *ops = root->healer->ops;
    const brick_set blank = ops->find_blank ? ops->find_blank(root->cluster) : 0;

    (void)request;
    connections_report(root->xl, answer);
    losses_report(root->cluster, answer);
    if (!json_object_get(answer, "unfilled"))
        json_object_set_new(answer, "unfilled", json_object());
    for_each_brick(i, root->settings.all)
        json_object_set_new(json_object_get(answer, "unfilled"), root->xl->children[i]->name,
                            blank & BRICK_BIT(i)
                                ? json_pack("{s:s, s:i}", "state", "filling", "missing", -1)
                                : fill_report(root, i));
    return 0;
}

/* --- the daemon ------------------------------------------------------------------------------- */

static int serve_start(struct heal *root, const json_t *request, json_t *answer)
{
    (void)answer;
    if (json_is_true(json_object_get(request, "full")))
        healer_request_full(root->healer);
    else
        healer_wake(root->healer);
    return 0;
}

static int serve_progress(struct heal *root, const json_t *request, json_t *answer)
{
    bool with_paths = json_is_true(json_object_get(request, "paths"));

    if (!json_object_get(answer, "bricks"))
        json_object_set_new(answer, "bricks", json_object());
    for_each_brick(i, heal_own_bricks(root))
        json_object_set_new(json_object_get(answer, "bricks"), root->xl->children[i]->name,
                            heal_progress_report(root, i, with_paths));
    return 0;
}

/* A daemon that has just started should not report its bricks as down. */
static void connections_await(const struct healer *healer)
{
    for (unsigned i = 0; i < healer->xl->child_count; i++)
        while (!cluster_child_is_up(healer->cluster, i) &&
               env_now_ns() < healer->created_ns + CONNECT_WAIT_MS * NS_PER_MS)
            env_sleep(POLL_MS * NS_PER_MS);
}

static const struct heal_request *request_find(const struct heal_request *row, const char *what)
{
    while (row->what && strcmp(row->what, what) != 0)
        row++;
    return row->what ? row : NULL;
}

int healer_ask(struct healer *healer, const char *what, const json_t *request, json_t *answer)
{
    static const struct heal_request common[] = {
        { "heal-start", serve_start },          { "heal-info", serve_info },
        { "heal-stalled", heal_serve_stalled }, { "heal-progress", serve_progress },
        { "heal-unfilled", serve_unfilled },    { 0 },
    };
    const struct heal_request *row = request_find(common, what);
    AUTO(heal) root = NULL;

    if (strcmp(what, "heal-rates") == 0)
        return healer_report_rates(healer, answer);
    if (!row)
        row = request_find(healer->ops->requests, what);
    if (!row)
        return -EOPNOTSUPP;
    if (row->serve != serve_unfilled && row->serve != heal_serve_stalled) /* status does not wait */
        connections_await(healer);
    int ret = heal_new(healer, &gfid_root, &root);
    return ret < 0 ? ret : row->serve(root, request, answer);
}
