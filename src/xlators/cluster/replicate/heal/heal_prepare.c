/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Prepares a suspect brick for filling. No client uses such a brick, so its tree does not change
 * during a walk. Its contents stay, and self-heal copies only what differs. */
#include <errno.h>

#include "xlators/cluster/replicate/heal/heal_fill.h"

struct preparation {
    struct crawl crawl;
    struct cluster_view view;
    struct cluster_view filled;
    bool has_majority;
};

static void preparation_init(struct preparation *preparation, struct healer *healer,
                             const struct standings *standings, unsigned brick)
{
    assert(standings->of[brick].state == STANDING_SUSPECT);
    *preparation = (struct preparation){
        .crawl = { .healer = healer, .brick = brick, .only = &preparation->view },
        .view = standings->view,
    };
    preparation->view.members = BRICK_BIT(brick);
}

/* Each of a majority may have missed a different change. */
static int filled_check_source(const struct preparation *preparation, const struct heal *suspect,
                               enum mark_kind kind)
{
    const struct replicate *rep = replicate_of(suspect->cluster);
    AUTO(heal) heal = NULL;
    int ret = heal_new_in_view(&preparation->filled, &suspect->inode->gfid, &heal);

    if (ret == 0)
        ret = heal_inspect(heal, NULL);
    if (ret < 0 || !heal->present) /* it has been deleted, or its directory will object */
        return ret;
    const brick_set sources = heal->present & marks_storing(rep, kind) &
                              ~marks_blamed(&replica_job(heal)->changelog, kind) &
                              ~marks_demoted(&replica_job(heal)->changelog, kind);
    return sources ? 0 : -EBUSY;
}

static void entry_check(struct crawl *crawl, struct heal *heal, int ret)
{
    const struct preparation *preparation = container_of(crawl, struct preparation, crawl);

    for (unsigned kind = 0; kind < MARK_KINDS && ret == 0; kind++) {
        if (marks_blamed(&replica_job(heal)->changelog, kind) & preparation->filled.members)
            ret = preparation->has_majority ? filled_check_source(preparation, heal, kind) : -EBUSY;
        else if (marks_dirty(&replica_job(heal)->changelog,
                             kind)) /* the others may be demoted in its favor */
            ret = filled_check_source(preparation, heal, kind);
    }
    if (ret < 0)
        crawl->error = ret;
}

/* Blame that reached only a filled brick leaves no trace on the suspect. */
static void filled_entry_check(struct crawl *crawl, struct heal *heal, int ret)
{
    const struct preparation *preparation = container_of(crawl, struct preparation, crawl);

    for (unsigned kind = 0; kind < MARK_KINDS && ret == 0; kind++)
        if ((marks_blamed(&replica_job(heal)->changelog, kind) |
             marks_demoted(&replica_job(heal)->changelog, kind)) &
            preparation->filled.members)
            ret = filled_check_source(preparation, heal, kind);
    if (ret < 0)
        crawl->error = ret;
}

int suspect_check_dispensable(struct healer *healer, const struct standings *standings,
                              unsigned brick)
{
    struct preparation preparation;

    preparation_init(&preparation, healer, standings, brick);
    preparation.filled = standings->view;
    preparation.filled.members = standings_filled(standings);
    preparation.has_majority = standings_have_majority(standings);
    preparation.crawl.visit = entry_check;
    int ret = crawl_index(&preparation.crawl);

    preparation.crawl.visit = filled_entry_check;
    preparation.crawl.only = &preparation.filled;
    for_each_brick(i, preparation.filled.members) {
        preparation.crawl.brick = i;
        ret = ret < 0 ? ret : crawl_index(&preparation.crawl);
    }
    return ret;
}

/* Replaces the inode's marks, so a second walk changes nothing. */
static void entry_demote(struct crawl *crawl, struct heal *heal, int ret)
{
    const unsigned brick = crawl->brick;
    struct heal_marks delta[MARK_KINDS] = { 0 };

    assert(heal->up == BRICK_BIT(brick));
    if (ret == 0 && heal->present) {
        const uint32_t mode = heal_stat(heal, brick)->mode;
        const bool applies[MARK_KINDS] = { S_ISREG(mode), true, S_ISDIR(mode) };
        for (unsigned kind = 0; kind < MARK_KINDS; kind++) {
            const struct heal_marks *seen = &replica_job(heal)->marks[kind];
            delta[kind].dirty[brick] = (applies[kind] ? DIRTY_DEMOTED : 0) - seen->dirty[brick];
            for_each_brick(i, heal->settings.all)
                delta[kind].pending[brick][i] = 0 - seen->pending[brick][i];
        }
        ret = heal_mark(heal, (const struct heal_marks *[]){ &delta[0], &delta[1], &delta[2] });
        if (ret == 0) /* a restored mark may lack its index entry */
            ret = heal_refresh_index(heal, BRICK_BIT(brick), false);
    }
    if (ret < 0)
        crawl->error = ret;
}

int suspect_demote_all(struct healer *healer, const struct standings *standings, unsigned brick)
{
    struct preparation preparation;

    preparation_init(&preparation, healer, standings, brick);
    preparation.crawl.visit = entry_demote;
    return crawl_tree(&preparation.crawl);
}
