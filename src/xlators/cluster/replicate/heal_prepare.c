/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Prepares a suspect brick for filling. No client uses such a brick, so its tree does not change
 * during a walk. Its contents stay, and self-heal copies only what differs. */
#include <errno.h>

#include "xlators/cluster/replicate/heal_fill.h"

struct preparation {
    struct crawl crawl;
    struct replica_view view;
    replica_set filled;
};

static void preparation_init(struct preparation *preparation, struct healer *healer,
                             const struct standings *standings, unsigned brick)
{
    assert(standings->of[brick].state == STANDING_SUSPECT);
    *preparation = (struct preparation){
        .crawl = { .healer = healer, .brick = brick, .only = &preparation->view },
        .view = standings->view,
    };
    preparation->view.members = REPLICA(brick);
}

static void entry_check(struct crawl *crawl, struct heal *heal, int inspected)
{
    const struct preparation *preparation = container_of(crawl, struct preparation, crawl);

    if (inspected < 0)
        crawl->error = inspected;
    for (unsigned kind = 0; kind < MARK_KINDS; kind++)
        if (marks_blamed(&heal->changelog, kind) & preparation->filled)
            crawl->error = -EBUSY;
}

int suspect_check_dispensable(struct healer *healer, const struct standings *standings,
                              unsigned brick, replica_set filled)
{
    struct preparation preparation;

    preparation_init(&preparation, healer, standings, brick);
    preparation.filled = filled;
    preparation.crawl.visit = entry_check;
    return crawl_index(&preparation.crawl);
}

/* Replaces the inode's marks, so a second walk changes nothing. */
static void entry_demote(struct crawl *crawl, struct heal *heal, int ret)
{
    const unsigned brick = crawl->brick;
    struct heal_marks delta[MARK_KINDS] = { 0 };

    assert(heal->up == REPLICA(brick));
    if (ret == 0 && heal->present) {
        const uint32_t mode = heal_stat(heal, brick)->mode;
        const bool applies[MARK_KINDS] = { S_ISREG(mode), true, S_ISDIR(mode) };
        for (unsigned kind = 0; kind < MARK_KINDS; kind++) {
            const struct heal_marks *seen = &heal->marks[kind];
            delta[kind].dirty[brick] = (applies[kind] ? DIRTY_DEMOTED : 0) - seen->dirty[brick];
            for_each_replica(i, heal->settings.all)
                delta[kind].pending[brick][i] = 0 - seen->pending[brick][i];
        }
        ret = heal_mark(heal, (const struct heal_marks *[]){ &delta[0], &delta[1], &delta[2] });
        if (ret == 0) /* a restored mark may lack its index entry */
            ret = heal_refresh_index(heal, REPLICA(brick), false);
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
