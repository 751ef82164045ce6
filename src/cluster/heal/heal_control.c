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

int heal_listing_run(struct heal *root, const json_t *request, json_t *answer,
                     void (*visit)(struct crawl *crawl, struct heal *heal, int inspected))
{
    brick_set brick = heal_brick_by_id(root, heal_request_text(request, "brick"));
    if (!brick)
        return 0;

    struct heal_listing listing = {
        .crawl = { .healer = root->healer,
                   .brick = bricks_first(brick),
                   .visit = visit,
                   .is_listing = true,
                   .visits_busy = json_is_true(json_object_get(request, "visits-busy")) },
        .request = request,
        .answer = answer,
        .bytes_left = json_integer_value(json_object_get(request, "bytes-max")),
        .leaving = heal_leaving(root, request),
    };
    json_object_set_new(answer, "entries", json_array());
    int ret = root->up & brick ? crawl_index(&listing.crawl) : -ENOTCONN;
    if (visit == entry_classify)
        ret = listing_add_standing(&listing, root, ret);
    return json_object_set_new(answer, "error", json_integer(-ret)) < 0 ? -ENOMEM : 0;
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
                            json_boolean(link.connection || link.is_idle));
    }
}

static int serve_unfilled(struct heal *root, const json_t *request, json_t *answer)
{
    (void)request;
    connections_report(root->xl, answer);
    if (!json_object_get(answer, "unfilled"))
        json_object_set_new(answer, "unfilled", json_object());
    for_each_brick(i, root->settings.all)
        json_object_set_new(json_object_get(answer, "unfilled"), root->xl->children[i]->name,
                            fill_report(root, i));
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
        while (!xlator_link(healer->xl->children[i]).connection &&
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
