/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/replicate/heal/heal_fill.h"

#include <errno.h>

#include "graph/gate.h"

/* For clients to copy their locks to a brick that has just got the files (relock.c). */
#define RELOCK_NS (2 * NS_PER_S)
/* For another daemon to finish accepting bricks that were moved together. It only saves work. */
#define ACCEPTANCE_NS NS_PER_S

struct fill {
    struct healer *healer;
    struct replicate *rep;
    struct standings standings;
    brick_set own;    /* this daemon's bricks among those without a vote */
    brick_set filled; /* connected and voting */
    bool has_quorum, is_reduced;
};

static void fill_survey(struct fill *fill)
{
    struct heal *root = NULL;

    graph_enter(fill->healer->xl->graph);
    standings_update(&fill->rep->cluster);
    standings_tend(fill->rep, &fill->standings);
    struct cluster_view unfilled = fill->standings.view;
    unfilled.members = fill->standings.filling | fill->standings.suspect;
    bool has_job = unfilled.members && heal_new_in_view(&unfilled, &gfid_root, &root) == 0;
    fill->own = has_job ? heal_own_bricks(root) : 0;
    heal_free(root);
    fill->filled = standings_filled(&fill->standings);
    fill->has_quorum = cluster_is_quorum(&fill->rep->cluster, fill->filled);
    fill->is_reduced = !cluster_is_enough(&fill->rep->cluster, fill->filled);
    graph_leave(fill->healer->xl->graph);
}

/* The work since the last survey counts only if the brick has not been exchanged meanwhile. */
static int fill_advance(struct fill *fill, unsigned brick, enum standing_state state)
{
    const uint32_t connection = fill->standings.view.link[brick].connection;
    const enum standing_state before = fill->standings.of[brick].state;

    fill_survey(fill);
    if (!(fill->standings.stored & BRICK_BIT(brick)) || fill->standings.of[brick].state != before ||
        fill->standings.view.link[brick].connection != connection ||
        (state == STANDING_FILLED && !(fill->standings.filling & BRICK_BIT(brick))))
        return -ESTALE;
    graph_enter(fill->healer->xl->graph);
    int ret = standings_advance(&fill->standings, brick, state);
    graph_leave(fill->healer->xl->graph);
    fill_survey(fill);
    return ret;
}

/* --- suspect to filling ----------------------------------------------------------------------- */

/* Unless an administrator has chosen the filled bricks, the marks must show that nothing on the
 * suspect is needed. An intact one also gets its vote back if no filled data brick is left. */
static int suspect_check(struct fill *fill, unsigned brick)
{
    const bool is_complete = fill->standings.view.members == fill->rep->cluster.all;

    if (fill->has_quorum && (fill->rep->cluster.dispensable & BRICK_BIT(brick)))
        return standings_outcasts_ahead(&fill->standings) & BRICK_BIT(brick) ? -EBUSY : 0;
    if (!fill->has_quorum && !is_complete)
        return -ENOTCONN;
    if (!(fill->filled & fill->rep->cluster.data_bricks))
        return is_complete && fill->standings.of[brick].stamp > 0 ? -EBUSY : -ENOTCONN;
    return suspect_check_dispensable(fill->healer, &fill->standings, brick);
}

/* -ESTALE: its standing has changed since the survey. */
static int suspect_give_up(struct fill *fill, unsigned brick)
{
    if (fill->standings.of[brick].state != STANDING_SUSPECT)
        return -ESTALE;
    if (!fill->has_quorum && fill->standings.of[brick].stamp > 0)
        env_sleep(ACCEPTANCE_NS);
    graph_enter(fill->healer->xl->graph);
    int ret = standings_give_up(&fill->standings, brick);
    graph_leave(fill->healer->xl->graph);
    return ret;
}

static void suspect_prepare(struct fill *fill, unsigned brick)
{
    struct healer *healer = fill->healer;
    const char *name = healer->xl->children[brick]->name;

    if (fill->standings.of[brick].state != STANDING_SUSPECT)
        return;
    int ret = suspect_check(fill, brick);
    if (ret == -EBUSY) {
        graph_enter(healer->xl->graph);
        (void)standings_note_needed(&fill->standings, brick); /* or at the next step */
        graph_leave(healer->xl->graph);
        fill_survey(fill);
        if (!(fill->standings.suspect & BRICK_BIT(brick)))
            return;
    }
    if (ret == 0)
        ret = suspect_give_up(fill, brick);
    if (ret == 0)
        ret = suspect_demote_all(healer, &fill->standings, brick);
    if (ret == 0)
        ret = fill_advance(fill, brick, STANDING_FILLING);
    if (ret == 0)
        healer_wake(healer);
    if (atomic_exchange(&healer->progress[brick].fill_error, ret) == ret || ret == -ESTALE)
        return;
    if (ret == -EBUSY)
        log_error(healer->xl, 0,
                  "%s has changes that the filled bricks lack: choose with 'volume heal VOLUME "
                  "accept-brick'",
                  name);
    else if (ret < 0)
        log_warn(healer->xl, ret, "cannot start to fill %s yet", name);
}

/* --- filling to filled ------------------------------------------------------------------------ */

struct audit {
    struct crawl crawl;
    unsigned learner;
    brick_set filled;
};

/* The brick may miss changes, as long as a quorum blames it. Blame between the filled bricks must
 * be gone, because the brick that this one replaces may have been half of its quorum. A brick that
 * is a quorum by itself would not see any blame. */
static bool is_obstacle(const struct audit *audit, const struct heal *heal, enum mark_kind kind)
{
    const bool is_enough_alone = replicate_of(heal->cluster)->quorum_type == QUORUM_AUTO &&
                                 !replicate_of(heal->cluster)->thin_arbiter_brick &&
                                 cluster_is_enough(heal->cluster, BRICK_BIT(audit->learner));
    const brick_set dirty = marks_dirty(&replica_job(heal)->changelog, kind);
    brick_set accusers = 0;

    /* A burst from under a reduced quorum must show in every later quorum. */
    if ((dirty & audit->filled) &&
        !cluster_is_enough(heal->cluster, dirty & (audit->filled | BRICK_BIT(audit->learner))))
        return true;
    for_each_brick(i, heal->present & audit->filled)
        accusers |= replica_job(heal)->marks[kind].pending[i][audit->learner] ? BRICK_BIT(i) : 0;
    return (marks_demoted(&replica_job(heal)->changelog, kind) &
            (audit->filled | BRICK_BIT(audit->learner))) ||
           (marks_blamed(&replica_job(heal)->changelog, kind) & audit->filled) ||
           (accusers && (is_enough_alone || !cluster_is_quorum(heal->cluster, accusers)));
}

static void entry_audit(struct crawl *crawl, struct heal *heal, int inspected)
{
    if (inspected < 0 || heal->up != heal->settings.all)
        crawl->error = -ENOTCONN;
    for (unsigned kind = 0; kind < MARK_KINDS; kind++)
        if (is_obstacle(container_of(crawl, struct audit, crawl), heal, kind))
            crawl->error = -EAGAIN;
}

static int audit_run(const struct fill *fill, unsigned learner)
{
    struct audit audit = {
        .crawl = { .healer = fill->healer, .brick = learner, .visit = entry_audit },
        .learner = learner,
        .filled = fill->filled,
    };
    int ret = crawl_index(&audit.crawl);

    for_each_brick(i, fill->filled) {
        audit.crawl.brick = i;
        ret = ret < 0 ? ret : crawl_index(&audit.crawl);
    }
    return ret;
}

/* Two audits, because the heal of a directory can add entries behind the first. */
static bool filling_promote(struct fill *fill, unsigned brick)
{
    if (fill->standings.view.members != fill->rep->cluster.all || !fill->has_quorum ||
        !standings_are_settled(&fill->standings) || audit_run(fill, brick) < 0)
        return false;
    if (fill->is_reduced)
        env_sleep(RELOCK_NS);
    return audit_run(fill, brick) == 0 && fill_advance(fill, brick, STANDING_FILLED) == 0;
}

unsigned heal_fill_step(struct healer *healer)
{
    struct fill fill = { .healer = healer, .rep = healer->xl->state };

    fill_survey(&fill);
    const unsigned count = bricks_count(fill.standings.filling | fill.standings.suspect);
    for_each_brick(i, fill.own & fill.standings.suspect)
        suspect_prepare(&fill, i);
    /* One at a time: each vote changes what a quorum is, and so what the next audit must find. */
    while (fill.standings.filling && (fill.own & BRICK_BIT(bricks_first(fill.standings.filling))))
        if (!filling_promote(&fill, bricks_first(fill.standings.filling)))
            break;
    return count;
}

json_t *heal_fill_report(struct heal *root, unsigned brick)
{
    static const char key[] = "glusterfs.xattrop_dirty_count";
    const struct replicate *rep = replicate_of(root->cluster);
    const bool is_suspect = cluster_reachable(&rep->cluster) & ~rep->cluster.usable &
                            rep->cluster.unfilled & BRICK_BIT(brick);
    int64_t missing = 0;

    if (!((rep->cluster.unfilled | (rep->cluster.dispensable & ~root->up)) & BRICK_BIT(brick)))
        return NULL;
    bool is_counted = (root->up & BRICK_BIT(brick)) &&
                      heal_send(root, BRICK_BIT(brick), FOP_GETXATTR, getxattr,
                                .inode = root->inode, .name = key) == 0 &&
                      dict_get_int(heal_reply(root, brick)->getxattr.dict, key, &missing) == 0;
    return json_pack("{s:s, s:I, s:b, s:b}", "state",
                     standing_state_name(is_suspect ? STANDING_SUSPECT : STANDING_FILLING),
                     "missing", (json_int_t)(is_counted ? missing : -1), "has-quorum",
                     (int)cluster_is_quorum(&rep->cluster, cluster_connected(&rep->cluster)),
                     "has-changes", (int)(is_suspect && (rep->needed & BRICK_BIT(brick))));
}
