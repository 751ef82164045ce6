/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Restored bricks can agree on an old state of a file while too few have the new one. The file then
 * fails, until the right disks are back or an administrator chooses the old state. */
#include <string.h>

#include "core/guards.h"
#include "fop/cluster_keys.h"
#include "xlators/cluster/disperse/restored.h"

/* A higher version alone proves nothing: its checkpoint may have been interrupted. But then the
 * bricks that went on without it have a mark, and were never restored. */
bool outdated_is_verdict(struct disperse *disperse, const struct survey *survey,
                         const struct verdict *verdict)
{
    const brick_set ahead = survey_ahead(disperse, survey);

    if (!ahead)
        return false;
    const brick_set restored = restored_bricks(disperse);
    return is_decodable(disperse, restored | (disperse->cluster.all & ~verdict->current)) ||
           ((ahead & ~restored) && !(survey_dirty(survey, 1) & verdict->current));
}

void outdated_mark(const struct cluster_view *view, brick_set bricks, struct inode *inode)
{
    const uint64_t mark[PARTS] = { DIRTY_OUTDATED };
    char gfid[UUID_TEXT_SIZE];

    guards_count(GUARD_NO_CURRENT_COPY);
    log_error(view->cluster->xl, -EIO,
              "bricks were restored to an old state of gfid %s, and too few have the new one",
              gfid_format(&inode->gfid, gfid));
    /* If it fails, the next burst finds the same. */
    fanout_free(marks_add_pair(view, bricks, inode, FRAGMENT_DIRTY_XATTR, mark, true));
}

/* --- choosing the old state ------------------------------------------------------------------- */

static int add_durably(struct heal *heal, unsigned brick, const char *key, uint64_t delta)
{
    const uint64_t pair[PARTS] = { delta };
    AUTO(dict) dict = NULL;
    AUTO(dict) xdata = dict_new();

    if (!xdata || words_put(&dict, key, pair, sizeof(pair)) < 0 ||
        dict_set_int(xdata, DURABLE_KEY, 1) < 0)
        return -ENOMEM;
    return heal_send(heal, BRICK_BIT(brick), FOP_XATTROP, xattrop, .inode = heal->inode,
                     .op = XATTROP_ADD_64, .dict = dict, .xdata = xdata);
}

/* The newer fragments become blank first, so that it can be interrupted and repeated. */
static int resolve(struct heal *heal, unsigned source)
{
    const struct disperse *disperse = disperse_of(heal->cluster);
    HEAL_LOCK lock = { .heal = heal };
    struct survey survey;

    int ret = heal->up == heal->settings.all ? heal_lock(&lock) : -ENOTCONN;
    if (ret == 0)
        ret = heal_inspect_all(heal);
    if (ret < 0)
        return ret;
    survey_read(heal->lookups, heal->present, &survey);
    if (!survey_is_split(disperse, &survey))
        return -EALREADY;
    struct survey unmarked = survey;
    for_each_brick(i, survey.known)
        unmarked.of[i].dirty[PART_CONTENTS] -= marks_deep(&survey.of[i]);
    const brick_set old = survey_current(disperse, &unmarked);
    if (!(old & BRICK_BIT(source)))
        return -ENODATA;
    assert(is_decodable(disperse, old) && !(old & survey_ahead(disperse, &unmarked)));
    for_each_brick(i, survey_ahead(disperse, &unmarked))
        ret = ret
                  ?: add_durably(heal, i, FRAGMENT_VERSION_XATTR,
                                 VERSION_HEALING - survey.of[i].version[PART_CONTENTS]);
    for_each_brick(i, survey_outdated(&survey))
        ret = ret
                  ?: add_durably(heal, i, FRAGMENT_DIRTY_XATTR,
                                 DIRTY_PENDING - marks_deep(&survey.of[i]));
    healer_wake(heal->healer);
    return ret;
}

static int resolve_named(struct heal *root, unsigned source, const char *file)
{
    static const char prefix[] = "gfid:";
    AUTO(heal) heal = NULL;
    gfid_t gfid;

    int ret = strncmp(file, prefix, strlen(prefix)) != 0
                  ? heal_walk(root, source, file, strlen(file), &gfid)
              : gfid_parse(file + strlen(prefix), &gfid) < 0 ? -ENOENT
                                                             : 0;
    if (ret == 0)
        ret = heal_fork(root, &gfid, &heal);
    return ret < 0 ? ret : resolve(heal, source);
}

int outdated_serve_resolve(struct heal *root, const json_t *request, json_t *answer)
{
    const brick_set source = heal_brick_by_id(root, heal_request_text(request, "brick"));

    if (!source)
        return 0;
    const int ret = resolve_named(root, bricks_first(source), heal_request_text(request, "file"));
    return json_object_set_new(answer, "results", json_pack("[i]", -ret)) < 0 ? -ENOMEM : 0;
}

static void entry_resolve(struct crawl *crawl, struct heal *heal, int inspected)
{
    if (inspected == 0 && crawl->healer->ops->is_split(heal, crawl->brick))
        heal_listing_add(container_of(crawl, struct heal_listing, crawl), heal,
                         resolve(heal, crawl->brick) < 0 ? "failed" : "healed");
}

int outdated_serve_resolve_all(struct heal *root, const json_t *request, json_t *answer)
{
    return heal_listing_run(root, request, answer, entry_resolve);
}
