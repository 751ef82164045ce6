/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The requests of glusterd that only replica sets serve (docs/management.md). */
#include "cluster/heal/heal_blocks.h"
#include "xlators/cluster/replicate/heal/heal_fill.h"

/* A smaller set has smaller quorums, and one of them might consist of outdated bricks alone. */
static bool needs_all_current(const struct replicate *rep, const json_t *request, brick_set leaving)
{
    return json_is_true(json_object_get(request, "shrinks")) &&
           bricks_count(rep->cluster.all & ~leaving) > 1;
}

/* Lists an entry if the filled data bricks that stay have all missed changes to it. */
static void entry_check_copies(struct crawl *crawl, struct heal *heal, int inspected)
{
    struct heal_listing *listing = container_of(crawl, struct heal_listing, crawl);
    brick_set staying = heal->cluster->data_bricks & heal->up & ~listing->leaving &
                        ~heal->cluster->unfilled;
    bool is_last_copy = false;

    (void)inspected;
    for (unsigned type = 0; type < MARK_KINDS; type++) {
        const brick_set current = heal->settings.all &
                                  ~heal_accused(&replica_job(heal)->marks[type], heal->present) &
                                  ~marks_demoted(&replica_job(heal)->changelog, type);
        const brick_set sources = current & heal->present & heal->cluster->data_bricks;
        /* Whether a brick should have an inode that it lacks is for its directory to say. */
        is_last_copy |= !(staying &
                          ((current & ~heal->present) |
                           marks_preferred(replicate_of(heal->cluster),
                                           &replica_job(heal)->changelog, type, sources)));
        /* An outdated copy can repair a block too. A directory stands for the files below it. */
        is_last_copy |= type != MARK_METADATA && (heal->present & listing->leaving) &&
                        (staying & ~current) &&
                        heal_rot_judge(listing->answer, staying & current, 1);
        is_last_copy |= (staying & ~current) &&
                        needs_all_current(replicate_of(heal->cluster), listing->request,
                                          listing->leaving);
    }
    if (is_last_copy)
        heal_listing_add(listing, heal, "last-copy");
}

/* "obstacle" says why the bricks cannot leave, whatever the entries. Otherwise every connected
 * brick is searched, until one lists an entry. */
static int serve_last_copies(struct heal *root, const json_t *request, json_t *answer)
{
    struct replicate *rep = replicate_of(root->cluster);
    const brick_set leaving = heal_leaving(root, request);

    if (!heal_brick_by_id(root, heal_request_text(request, "brick")))
        return 0;
    standings_refresh(&rep->cluster);
    const brick_set voters = rep->cluster.all & ~rep->cluster.unfilled &
                             ~(rep->cluster.dispensable & ~root->up);
    const brick_set staying = voters & ~leaving;
    const brick_set suspects = cluster_reachable(&rep->cluster) & rep->cluster.unfilled &
                               ~rep->cluster.usable;
    const bool has_majority = 2 * bricks_count(staying & root->up) > rep->cluster.count;
    const char *obstacle = NULL;
    json_object_set_new(answer, "is-connected", json_boolean(root->up & leaving));
    json_object_set_new(answer, "fills-others",
                        json_boolean(rep->cluster.unfilled && (voters & leaving)));
    json_object_set_new(answer, "holds-quorum",
                        json_boolean((staying & ~root->up) &&
                                     cluster_is_quorum(&rep->cluster, root->up) &&
                                     !cluster_is_enough(&rep->cluster, staying & root->up) &&
                                     (voters & leaving & root->up)));
    if (!(staying & rep->cluster.data_bricks))
        obstacle = "incomplete";
    else if ((staying & ~root->up) && json_is_true(json_object_get(request, "shrinks")))
        obstacle = "absent";
    else if (leaving & suspects & (has_majority ? rep->needed : ~rep->cluster.dispensable))
        obstacle = "undecided";
    else if (!(voters & leaving) && !(has_majority && (leaving & suspects)))
        return 0; /* a suspect may be the source of a heal that was interrupted */
    else if (!(staying & rep->cluster.data_bricks &
               root->up)) /* one that is down may have been emptied */
        obstacle = "unverified";
    else if (!rep->thin_arbiter_brick && !cluster_is_enough(&rep->cluster, staying & root->up) &&
             !cluster_is_quorum(&rep->cluster, root->up))
        obstacle = "unverified";
    if (obstacle)
        return json_object_set_new(answer, "obstacle", json_string(obstacle)) < 0 ? -ENOMEM : 0;

    const brick_set holders = voters & root->up & rep->cluster.data_bricks;
    const char *rot = (holders & leaving) && (holders & staying)
                          ? heal_rot_obstacle(root, holders & staying, 1, answer)
                          : NULL;
    if (rot)
        return json_object_set_new(answer, "obstacle", json_string(rot)) < 0 ? -ENOMEM : 0;
    if (json_is_false(json_object_get(request, "search")))
        return 0;
    /* Blame on a brick that leaves or is away makes no entry a last copy. Whatever else can is in
     * the shortlist or dirty index of the brick that has the mark, if that brick is searched. */
    const brick_set ignored = leaving | (rep->cluster.all & ~root->up);
    return heal_listing_search(root, request, answer, root->up & voters,
                               root->up & ~voters ? 0 : ignored, entry_check_copies);
}

static int serve_accept(struct heal *root, const json_t *request, json_t *answer)
{
    brick_set brick = heal_brick_by_id(root, heal_request_text(request, "brick"));

    if (!brick)
        return 0;
    const int ret = standings_accept(replicate_of(root->cluster), bricks_first(brick),
                                     json_is_true(json_object_get(request, "needs-data")));
    healer_wake(root->healer);
    return json_object_set_new(answer, "error", json_integer(-ret)) < 0 ? -ENOMEM : 0;
}

static void entry_resolve(struct crawl *crawl, struct heal *heal, int inspected)
{
    if (inspected < 0 ||
        !(heal_is_split(heal) || heal_check_names(heal, crawl->brick, NULL, 0) < 0))
        return;
    replica_job(heal)->policy = POLICY_BRICK;
    replica_job(heal)->favorite = crawl->brick;
    int ret = heal_run_patiently(heal);
    heal_listing_add(container_of(crawl, struct heal_listing, crawl), heal,
                     ret < 0 ? "failed" : "healed");
}

static int serve_resolve_all(struct heal *root, const json_t *request, json_t *answer)
{
    return heal_listing_run(root, request, answer, entry_resolve);
}

/* Each replica set appends its result, an errno: a directory is on all of them. */
static int serve_resolve(struct heal *root, const json_t *request, json_t *answer)
{
    brick_set brick = heal_brick_by_id(root, heal_request_text(request, "brick"));

    replica_job(root)->policy = heal_policy_parse(heal_request_text(request, "policy"));
    if (replica_job(root)->policy == POLICY_BRICK && !brick)
        return 0;
    replica_job(root)->favorite = brick ? bricks_first(brick) : 0;
    int ret = heal_resolve_file(root, heal_request_text(request, "file"));
    if (!json_object_get(answer, "results"))
        json_object_set_new(answer, "results", json_array());
    json_array_append_new(json_object_get(answer, "results"), json_integer(-ret));
    return 0;
}

const struct heal_request replicate_heal_requests[] = {
    { "heal-resolve", serve_resolve },
    { "heal-resolve-all", serve_resolve_all },
    { "heal-last-copies", serve_last_copies },
    { "heal-accept", serve_accept },
    { 0 },
};
