/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `heal info summary` of a long backlog. The total comes from the length of the indexes. Entries in
 * split-brain are still found one by one: such an entry has no source, so it is among those that
 * blame or demote any one data brick, and the least blamed brick has few. */
#include <errno.h>

#include "cluster/heal/heal_daemon.h"
#include "core/env.h"
#include "core/map.h"

enum {
    EXACT_MAX = 1000, /* entries of an index */
    /* A long index may list only files that are in use, so it is read until so many are not. */
    SAMPLES = 100,
};

static int length_get(struct heal *root, unsigned brick, const char *key, int64_t *ret_length)
{
    const int ret = heal_send(root, BRICK_BIT(brick), FOP_GETXATTR, getxattr, .inode = root->inode,
                              .name = key);

    return ret < 0 ? ret : dict_get_int(heal_reply(root, brick)->getxattr.dict, key, ret_length);
}

/* After its start, a brick takes a while to learn the length of a long index. */
static bool is_still_counting(struct heal *root, unsigned brick)
{
    SHORTLIST list = { 0 };

    return shortlist_fetch(root, brick, root->settings.all, false, &list) == -EINPROGRESS;
}

/* --- split-brain ------------------------------------------------------------------------------ */

struct split_search {
    struct crawl crawl;
    unsigned brick; /* whose entries count */
    struct map found;
};

static int blaming_fetch(struct heal *root, unsigned witness, struct shortlist *list)
{
    int ret = 0;

    for_each_brick(i, root->up)
        ret = ret ?: shortlist_fetch(root, i, root->up & ~BRICK_BIT(witness), false, list);
    return ret;
}

/* Returns a data brick, and the entries that blame it. A brick that is being filled is demoted for
 * too many. */
static int witness_choose(struct heal *root, struct shortlist *ret_list)
{
    int witness = -EAGAIN;

    for_each_brick(i, root->cluster->data_bricks & ~root->cluster->unfilled) {
        SHORTLIST list = { 0 };
        if (blaming_fetch(root, i, &list) < 0 || (witness >= 0 && list.count >= ret_list->count))
            continue;
        shortlist_fini(ret_list);
        *ret_list = list;
        list = (struct shortlist){ 0 };
        witness = (int)i;
        if (ret_list->count <= SAMPLES)
            break;
    }
    return witness;
}

static void entry_check_split(struct crawl *crawl, struct heal *heal, int inspected)
{
    struct split_search *search = container_of(crawl, struct split_search, crawl);
    const struct heal_ops *ops = crawl->healer->ops;

    if (inspected == 0 &&
        (ops->accuses(heal, search->brick) || ops->is_dirty(heal, search->brick)) &&
        ops->is_split(heal, search->brick) &&
        !map_put(&search->found, &heal->inode->gfid, sizeof(gfid_t)))
        crawl->error = -ENOMEM;
}

/* Nothing counts as split-brain while a brick is away. */
static int split_count(struct heal *root, unsigned brick)
{
    SHORTLIST list = { 0 };

    if (root->up != root->settings.all)
        return 0;
    const int witness = witness_choose(root, &list);
    if (witness < 0)
        return witness;
    struct split_search search = {
        .crawl = { .healer = root->healer, .brick = brick, .visit = entry_check_split },
        .brick = brick,
        .found = map_of(sizeof(bool)),
    };
    int ret = crawl_stage(&search.crawl, CRAWL_ROOT)
                  ?: crawl_gfids(&search.crawl, list.gfids, list.count);
    search.crawl.brick = (unsigned)witness;
    search.crawl.visits_twice = true;
    ret = ret ?: crawl_stage(&search.crawl, CRAWL_DIRTY) ?: (int)search.found.count;
    map_clear(&search.found, NULL);
    return ret;
}

/* --- the total -------------------------------------------------------------------------------- */

struct tally {
    struct crawl crawl;
    int64_t total, enough;
    bool has_root; /* it may be among the entries that were only counted */
};

static void entry_count(struct crawl *crawl, struct heal *heal, int inspected)
{
    struct tally *tally = container_of(crawl, struct tally, crawl);

    (void)heal;
    (void)inspected;
    crawl->is_satisfied = ++tally->total >= tally->enough;
}

static int index_count(struct tally *tally, enum crawl_stage stage, int64_t length)
{
    struct crawl *crawl = &tally->crawl;

    tally->enough = length > EXACT_MAX ? tally->total + SAMPLES : INT64_MAX;
    crawl->passed = 0;
    crawl->is_satisfied = false;
    const int ret = crawl_stage(crawl, stage);
    if (crawl->is_satisfied)
        tally->total += MAX(length - (int64_t)crawl->passed, 0);
    tally->has_root |= crawl->is_satisfied;
    return ret;
}

int heal_summarize(struct heal *root, unsigned brick, json_t *answer)
{
    struct tally tally = {
        .crawl = { .healer = root->healer,
                   .brick = brick,
                   .visit = entry_count,
                   .is_listing = true },
    };
    int64_t pending, dirty;

    if (is_still_counting(root, brick)) { /* an empty cursor makes glusterd ask again */
        env_sleep(NS_PER_S);
        return json_object_set_new(answer, "cursor", json_object()) < 0 ? -ENOMEM : 0;
    }
    if (length_get(root, brick, "glusterfs.xattrop_index_count", &pending) < 0 ||
        length_get(root, brick, "glusterfs.xattrop_dirty_count", &dirty) < 0 ||
        MAX(pending, dirty) <= EXACT_MAX)
        return -EAGAIN;
    const int split = split_count(root, brick);
    if (split < 0 || index_count(&tally, CRAWL_PENDING, pending) < 0 ||
        index_count(&tally, CRAWL_DIRTY, dirty) < 0 ||
        (!tally.has_root && crawl_stage(&tally.crawl, CRAWL_ROOT) < 0))
        return -EAGAIN;
    if (tally.total == 0 && (root->cluster->unfilled & BRICK_BIT(brick)))
        tally.total = 1; /* its root, as in a listing */
    json_t *fields = json_pack("{s:I, s:i, s:b, s:[], s:i}", "pending",
                               (json_int_t)MAX(tally.total - split, 0), "split-brain", split,
                               "is-counted", true, "entries", "error", 0);
    return json_object_update_new(answer, fields) < 0 ? -ENOMEM : 0;
}
