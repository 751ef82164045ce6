/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Self-heal of one inode. It works in bursts like any client, so opening one has already decided
 * what was interrupted. What remains is to bring the stale bricks up to date. */
#include "cluster/heal/heal_blocks.h"
#include "fop/cluster_keys.h"
#include "fop/migration.h"
#include "graph/gate.h"
#include "xlators/cluster/disperse/heal_data.h"
#include "xlators/cluster/disperse/operations.h"
#include "xlators/cluster/disperse/repair.h"
#include "xlators/cluster/disperse/restored.h"

enum {
    DOMAIN_SIZE = 384,
};

struct disperse_heal {
    struct heal base;
    struct survey survey; /* of the latest inspection */
};

static const struct survey *survey_of(const struct heal *heal)
{
    return &((const struct disperse_heal *)heal)->survey;
}

/* --- what an inspection shows ----------------------------------------------------------------- */

static struct dict *request_marks(const struct heal *heal, const struct dict *xdata)
{
    (void)heal;
    return survey_request(xdata);
}

static void read_marks(struct heal *heal)
{
    survey_read(heal->lookups, heal->present, &((struct disperse_heal *)heal)->survey);
}

static bool is_mark(const struct heal *heal, const char *key)
{
    (void)heal;
    return marks_is_key(key);
}

static brick_set current_of(const struct heal *heal)
{
    return heal->present ? survey_current(disperse_of(heal->cluster), survey_of(heal)) : 0;
}

static bool has_stale_brick(const struct heal *heal)
{
    for_each_brick(i, heal->present)
        if (!heal_metadata_matches(heal, bricks_first(heal->present), i))
            return true;
    return survey_differs(survey_of(heal)) || current_of(heal) != heal->up;
}

static bool is_needed(const struct heal *heal)
{
    return heal->present && (survey_dirty(survey_of(heal), 1) || has_stale_brick(heal));
}

static bool is_dirty(const struct heal *heal, unsigned brick)
{
    return survey_dirty(survey_of(heal), 1) & BRICK_BIT(brick);
}

/* A new brick has a root without marks, and is in nobody's index. */
static bool accuses(const struct heal *heal, unsigned brick)
{
    return (current_of(heal) & BRICK_BIT(brick)) && survey_differs(survey_of(heal)) &&
           !survey_dirty(survey_of(heal), DIRTY_RUNNING);
}

/* heal_small_fragments.c marks and locks only the new bricks. */
static bool is_being_filled(const struct heal *heal)
{
    const brick_set marked = survey_dirty(survey_of(heal), 1);

    return heal->present == heal->settings.all && marked && marked == heal_locked_bricks(heal) &&
           !survey_dirty(survey_of(heal), DIRTY_DEEP) &&
           is_decodable(disperse_of(heal->cluster), heal->present & ~marked);
}

static bool may_be_running(const struct heal *heal)
{
    if (is_being_filled(heal))
        return true;
    for_each_brick(i, heal->present)
        for (unsigned part = 0; part < PARTS; part++) {
            const uint64_t dirty = survey_of(heal)->of[i].dirty[part];
            if (dirty > 1 && dirty != DIRTY_RUNNING)
                return false;
        }
    return heal->present == heal->up && !survey_differs(survey_of(heal));
}

static bool lacks_source(const struct heal *heal)
{
    return heal->present && heal->up != heal->settings.all && !current_of(heal) &&
           !survey_dirty(survey_of(heal), DIRTY_RUNNING);
}

static bool lacks_redundancy(const struct heal *heal)
{
    return bricks_count(current_of(heal)) <= disperse_of(heal->cluster)->data_count;
}

/* Otherwise versions decide. A file with too few fragments stays pending, with its reason. */
static bool is_split(struct heal *heal, unsigned brick)
{
    (void)brick;
    return heal->up == heal->settings.all &&
           survey_is_split(disperse_of(heal->cluster), survey_of(heal));
}

/* A mark on the other bricks would explain why one is ahead (outdated.c). */
static brick_set to_be_marked(const struct heal *heal, brick_set bricks)
{
    return survey_ahead(disperse_of(heal->cluster), survey_of(heal)) ?: bricks;
}

static int refresh_index(struct heal *heal, brick_set set)
{
    static const uint64_t zeros[PARTS];
    AUTO(dict) dict = NULL;

    if (words_put(&dict, FRAGMENT_DIRTY_XATTR, zeros, sizeof(zeros)) < 0)
        return -ENOMEM;
    return heal_send(heal, set, FOP_XATTROP, xattrop, .inode = heal->inode, .op = XATTROP_ADD_64,
                     .dict = dict);
}

/* --- healing ---------------------------------------------------------------------------------- */

/* Copies of one version are taken for equal, unless one of them may be from another history. */
static bool must_compare_names(const struct heal *heal)
{
    for_each_brick(i, heal->present)
        if (marks_deep(&survey_of(heal)->of[i]))
            return true;
    return heal->is_full && !heal->is_sample;
}

static bool has_blank_directory(const struct heal *heal, brick_set bricks)
{
    for_each_brick(i, bricks)
        if (survey_of(heal)->of[i].version[PART_CONTENTS] == 0)
            return true;
    return false;
}

static bool was_requested(const struct survey *survey)
{
    for_each_brick(i, survey->known)
        for (unsigned part = 0; part < PARTS; part++)
            if (survey->of[i].dirty[part] % DIRTY_RUNNING)
                return true;
    return false;
}

/* The inspection had no lock, so it may only have seen a client's burst begin or end. */
static int heal_claimed(struct heal *heal, struct claim *claim)
{
    struct disperse_burst *burst = claim_burst(claim);
    const brick_set sinks = sinks_of(heal, burst);
    const bool was_needed = burst->has_recovered || was_requested(survey_of(heal));
    int ret = 0;

    if (burst->type == S_IFDIR)
        ret = heal_directory(heal, claim, must_compare_names(heal),
                             has_blank_directory(heal, sinks));
    else if (burst->type == S_IFREG && sinks)
        ret = heal_fragments(heal, claim, sinks) ?: 1;
    if (ret < 0)
        return ret;
    burst = claim_burst(claim);
    burst->is_verified = true;
    if (burst->current == heal->settings.all)
        return ret || was_needed;
    if (burst->full)
        return -ENOSPC;
    return ret ? ret : heal->up == heal->settings.all ? -ENOENT : -ENOTCONN;
}

/* A power loss can leave a new file on too few bricks. If every brick shows it as it was created or
 * blank, then it is empty: a later version would have needed k other bricks. */
static int complete_creation(struct heal *heal, const struct cluster_view *view)
{
    const uint64_t steps[PARTS] = { VERSION_FIRST - VERSION_HEALING };
    const struct survey *survey = survey_of(heal);
    brick_set born = 0, blank = 0;

    for_each_brick(i, survey->type == S_IFREG ? survey->known : 0) {
        const struct brick_marks *marks = &survey->of[i];
        if (marks->size == 0 && marks->version[PART_CONTENTS] == VERSION_FIRST)
            born |= BRICK_BIT(i);
        if (marks->length == 0 && marks->version[PART_CONTENTS] == VERSION_HEALING)
            blank |= BRICK_BIT(i);
    }
    if (!born || current_of(heal) || (born | blank) != heal->settings.all)
        return 0;
    AUTO(fanout)
    fan = marks_add_pair(view, blank, heal->inode, FRAGMENT_VERSION_XATTR, steps, true);
    return legs_succeeded(fan) == blank ? 0 : legs_error(fan, blank);
}

/* A linkto file has no contents, unless a migration has sealed it. */
static bool needs_common_version(const struct heal *heal)
{
    for_each_brick(i, heal->present)
        if (heal_stat(heal, i)->mode != LINKTO_MODE ||
            !dict_get(heal_xattrs(heal, i), LINKTO_XATTR) ||
            (dict_get(heal_xattrs(heal, i), MIGRATION_XATTR) && survey_of(heal)->of[i].size))
            return false;
    return heal->present == heal->settings.all && !current_of(heal);
}

/* Bricks can have linkto files of different origins, and no version on k of them. */
static int unite_linkto_files(struct heal *heal)
{
    const uint64_t version = version_jump(), size = 0;
    HEAL_LOCK lock = { .heal = heal };
    AUTO(dict) xdata = dict_new();

    int ret = xdata ? dict_set_int(xdata, DURABLE_KEY, 1) : -ENOMEM;
    if (ret == 0)
        ret = heal_lock(&lock);
    if (ret == 0)
        ret = heal_inspect(heal, NULL);
    for_each_brick(i, ret == 0 && needs_common_version(heal) ? heal->present : 0) {
        const uint64_t pair[PARTS] = { version, survey_of(heal)->of[i].version[PART_METADATA] };
        AUTO(dict) dict = NULL;
        if (words_put(&dict, FRAGMENT_SIZE_XATTR, &size, sizeof(size)) < 0 ||
            words_put(&dict, FRAGMENT_VERSION_XATTR, pair, sizeof(pair)) < 0)
            return -ENOMEM;
        ret = heal_send(heal, BRICK_BIT(i), FOP_XATTROP, xattrop, .inode = heal->inode,
                        .op = XATTROP_GET_AND_SET, .dict = dict, .xdata = xdata);
        if (ret < 0)
            break;
    }
    return ret;
}

/* The mark makes the burst compare the metadata, and outlasts an interruption. */
static int heal_locked(struct heal *heal, const struct cluster_view *view)
{
    struct claim claim = { .inode = heal->inode, .end = UINT64_MAX };
    int ret = 0;

    if (!survey_dirty(survey_of(heal), 1) && has_stale_brick(heal))
        ret = marks_request_heal(view, to_be_marked(heal, heal->present) & view->members,
                                 heal->inode, survey_of(heal)->type);
    if (ret == 0)
        ret = needs_common_version(heal) ? unite_linkto_files(heal) : complete_creation(heal, view);
    if (ret == 0)
        ret = claim_join(disperse_of(heal->cluster), &claim, ACCESS_WRITE);
    if (ret == 0)
        ret = heal_claimed(heal, &claim);
    claim_finish(&claim);
    if (ret != -EIO)
        return ret;
    return heal_inspect(heal, NULL) == 0 && is_split(heal, 0) ? -EIO : -ENOTRECOVERABLE;
}

static int add_deep(struct heal *heal, unsigned brick, uint64_t count)
{
    const uint64_t deep[PARTS] = { count * DIRTY_DEEP };
    AUTO(dict) dict = NULL;

    if (words_put(&dict, FRAGMENT_DIRTY_XATTR, deep, sizeof(deep)) < 0)
        return -ENOMEM;
    return heal_send(heal, BRICK_BIT(brick), FOP_XATTROP, xattrop, .inode = heal->inode,
                     .op = XATTROP_ADD_64, .dict = dict);
}

static int mark_child(struct heal *dir, const struct cluster_view *view, unsigned brick,
                      const char *name)
{
    AUTO(heal) child = NULL;
    gfid_t gfid;

    int ret = heal_find(dir, brick, &dir->inode->gfid, name, &gfid);
    if (ret == 0)
        ret = heal_fork(dir, &gfid, &child);
    if (ret == 0)
        ret = heal_inspect(child, NULL);
    if (ret < 0 || !(child->present & BRICK_BIT(brick)))
        return error_is_absent(ret) ? 0 : ret;
    if (survey_of(child)->type == S_IFDIR)
        return add_deep(child, brick, 1);
    if (!has_stale_brick(child))
        return 0;
    return marks_request_heal(view, to_be_marked(child, BRICK_BIT(brick)), child->inode,
                              survey_of(child)->type);
}

/* A brick that was restored from a copy has stale files that no index lists. Its DIRTY_DEEP moves
 * down its own tree, so the search survives a restart and shows in `heal info`. */
static int pass_deep_mark(struct heal *dir, const struct cluster_view *view, unsigned brick)
{
    const uint64_t count = marks_deep(&survey_of(dir)->of[brick]) / DIRTY_DEEP;
    DIRENTS page = { 0 };
    uint64_t offset = 0;
    int ret = count > 0;

    while (ret > 0 && (ret = heal_list(dir, brick, &offset, &page)) > 0)
        for (const struct dirent_entry *entry = page.first; entry && ret > 0; entry = entry->next)
            ret = mark_child(dir, view, brick, entry->name) ?: 1;
    return ret < 0 || count == 0 ? ret : add_deep(dir, brick, 0 - count);
}

/* Ends the crawl at an inode that the comparison of a restored brick has yet to deal with. */
static void find_uncompared(struct crawl *crawl, struct heal *heal, int inspected)
{
    const struct survey *survey = survey_of(heal);

    if (inspected < 0 || survey_ahead(disperse_of(heal->cluster), survey))
        crawl->error = -EAGAIN;
    for_each_brick(i, survey->type == S_IFDIR ? survey->known : 0)
        if (marks_deep(&survey->of[i]) || survey_differs(survey))
            crawl->error = -EAGAIN;
}

static int run(struct heal *heal)
{
    const struct survey *survey = survey_of(heal);
    const bool compares_names = survey->type == S_IFDIR && heal->is_full && !heal->is_sample;
    struct cluster_view view = view_internal(heal->cluster, PID_SELF_HEAL);
    char domain[DOMAIN_SIZE];
    struct cluster_lock lock = { .inode = heal->inode, .domain = domain };

    if (!is_needed(heal) && !compares_names)
        return 0;
    if (!is_decodable(disperse_of(heal->cluster), heal->present))
        return heal->up == heal->settings.all ? -ENOENT : -ENOTCONN;
    if (!survey_dirty(survey, DIRTY_RUNNING) && heal->present != heal->up)
        return -ENOENT;
    if (!survey_dirty(survey, DIRTY_RUNNING) && heal->up != heal->settings.all &&
        !has_stale_brick(heal))
        return -ENOTCONN;
    /* One healer for an inode, on the connections on which it writes. */
    snprintf(domain, sizeof(domain), "%s:self-heal", heal->xl->name);
    int ret = view_trylock(&view, &lock);
    for_each_brick(i, heal->up)
        if (!(lock.held & BRICK_BIT(i)) || view.link[i].connection != heal->connection[i])
            heal->connection[i] = 0, heal->up &= ~BRICK_BIT(i);
    if (ret == 0 && (survey->type == S_IFDIR || !current_of(heal) || !survey_dirty(survey, 1)) &&
        heal->up == heal->settings.all)
        ret = heal_inspect(heal, NULL); /* a healer or a client may have changed the marks */
    for_each_brick(i, survey->type == S_IFDIR && heal->up == heal->settings.all ? heal->present : 0)
        ret = ret < 0 ? ret : pass_deep_mark(heal, &view, i);
    if (ret == 0)
        ret = heal_locked(heal, &view);
    view_unlock(&view, &lock);
    return ret;
}

static int run_name(struct heal *dir, const char *name)
{
    struct claim claim = { .inode = dir->inode, .end = UINT64_MAX };
    const char *const names[] = { name };

    if (heal_name_is_private(dir, name))
        return -ENOENT;
    if (dir->up != dir->settings.all && heal_inspect(dir, NULL) == 0 && lacks_source(dir))
        return -ENOTCONN; /* the lock would wait for the absent brick */
    int ret = claim_join(disperse_of(dir->cluster), &claim, ACCESS_WRITE);
    if (ret == 0)
        ret = names_repair(claim_burst(&claim), sinks_of(dir, claim_burst(&claim)), names, 1, NULL);
    claim_finish(&claim);
    return ret;
}

/* --- bricks that leave ------------------------------------------------------------------------ */

#define LOOK_PAUSE_NS (50 * NS_PER_MS)

enum {
    LOOKS_MAX = 5
};

/* The versions of a file that is being written do not show a checkpoint that is under way. */
static brick_set current_under_lock(struct heal *heal)
{
    struct claim claim = { .inode = heal->inode, .end = UINT64_MAX };
    const int ret = claim_join(disperse_of(heal->cluster), &claim, ACCESS_READ);
    const brick_set current = ret == 0 ? claim_burst(&claim)->current : 0;

    claim_finish(&claim);
    return error_is_absent(ret) ? heal->settings.all : current;
}

/* Whether the bricks that stay have too few of its fragments. */
static bool needs_leaving_bricks(struct heal_listing *listing, struct heal *heal, int inspected)
{
    const struct disperse *disperse = disperse_of(heal->cluster);
    brick_set current = current_of(heal);

    if (is_decodable(disperse, heal->up & ~heal->present) && inspected == 0)
        return false; /* it has been deleted */
    if (!current && heal->up == heal->settings.all &&
        !survey_dirty(survey_of(heal), DIRTY_RUNNING) && !is_split(heal, 0))
        return false; /* it is lost already */
    if (is_decodable(disperse, current & ~listing->leaving) && survey_of(heal)->type == S_IFREG &&
        survey_dirty(survey_of(heal), DIRTY_RUNNING))
        current = current_under_lock(heal);
    /* An outdated fragment can repair a block too. A directory stands for the files below it. */
    const bool has_blocks = survey_of(heal)->type == S_IFREG || survey_of(heal)->type == S_IFDIR;
    return !is_decodable(disperse, current & ~listing->leaving) ||
           (has_blocks && (heal->present & listing->leaving) &&
            heal_rot_judge(listing->answer, current & ~listing->leaving, disperse->data_count));
}

/* Without a lock, a creation, removal or checkpoint can be seen on some bricks only. So the entry
 * that would cause a refusal is inspected again. */
static void entry_check_fragments(struct crawl *crawl, struct heal *heal, int inspected)
{
    struct heal_listing *listing = container_of(crawl, struct heal_listing, crawl);
    const struct disperse *disperse = disperse_of(heal->cluster);

    for (unsigned look = 1; needs_leaving_bricks(listing, heal, inspected); look++) {
        if (look == LOOKS_MAX || json_object_get(listing->answer, "last-copy") ||
            is_decodable(disperse, current_of(heal) & ~listing->leaving)) {
            heal_listing_add(listing, heal, "last-copy");
            return;
        }
        env_sleep(look * LOOK_PAUSE_NS);
        inspected = heal_inspect(heal, NULL);
    }
}

static int serve_last_copies(struct heal *root, const json_t *request, json_t *answer)
{
    const brick_set leaving = heal_leaving(root, request);

    if (!heal_brick_by_id(root, heal_request_text(request, "brick")))
        return 0;
    json_object_set_new(answer, "is-connected", json_boolean(root->up & leaving));
    if (!is_decodable(disperse_of(root->cluster), root->up & ~leaving))
        return json_object_set_new(answer, "obstacle", json_string("too-few")) < 0 ? -ENOMEM : 0;
    const brick_set staying = root->up & ~leaving;
    restored_tend(disperse_of(root->cluster));
    if ((root->up & leaving) &&
        !is_decodable(disperse_of(root->cluster), staying & ~disperse_of(root->cluster)->restored))
        return json_object_set_new(answer, "obstacle", json_string("restored")) < 0 ? -ENOMEM : 0;
    if (heal_inspect(root, NULL) == 0 && !current_of(root)) /* a new disk is in no index yet */
        return json_object_set_new(answer, "obstacle", json_string("unhealed")) < 0 ? -ENOMEM : 0;
    if (json_is_false(json_object_get(request, "search")))
        return 0;
    const char *rot = (root->up & leaving)
                          ? heal_rot_obstacle(root, staying, disperse_of(root->cluster)->data_count,
                                              answer)
                          : NULL;
    if (rot)
        return json_object_set_new(answer, "obstacle", json_string(rot)) < 0 ? -ENOMEM : 0;
    json_auto_t *each = json_deep_copy(request);
    if (json_object_set_new(each, "visits-busy", json_true()) < 0)
        return -ENOMEM;
    /* If a file is current on all connected bricks, it is on enough of them. That says nothing of
     * the blocks that a connected brick could repair, or of a brick that was restored since. */
    const bool may_skip = !(root->up & leaving) && !disperse_of(root->cluster)->restored;
    return heal_listing_search(root, each, answer, root->up,
                               may_skip ? root->settings.all & ~root->up : 0,
                               entry_check_fragments);
}

static const struct heal_request requests[] = {
    { "heal-last-copies", serve_last_copies },
    { "heal-resolve", outdated_serve_resolve },
    { "heal-resolve-all", outdated_serve_resolve_all },
    { 0 },
};

static void crawl_prepare(struct heal *root, unsigned brick)
{
    restored_tend(disperse_of(root->cluster)); /* a healed root would not show a new disk */
    heal_remove_parking(root, brick);
    heal_bad_blocks(root, brick, heal_fragment_block);
}

static bool after_sweep(struct healer *healer)
{
    return restored_settle(healer, find_uncompared);
}

static unsigned tend(struct healer *healer)
{
    graph_enter(healer->xl->graph);
    restored_tend(disperse_of(healer->cluster));
    graph_leave(healer->xl->graph);
    return 0;
}

const struct heal_ops disperse_heal_ops = {
    .job_bytes = sizeof(struct disperse_heal),
    .request_marks = request_marks,
    .read_marks = read_marks,
    .is_mark = is_mark,
    .is_needed = is_needed,
    .accuses = accuses,
    .is_dirty = is_dirty,
    .may_be_running = may_be_running,
    .lists_lost_locks = true,
    .lacks_source = lacks_source,
    .lacks_redundancy = lacks_redundancy,
    .is_split = is_split,
    .run = run,
    .run_name = run_name,
    .refresh_index = refresh_index,
    .requests = requests,
    .before_crawl = crawl_prepare,
    .after_sweep = after_sweep,
    .fill = tend,
    .find_blank = blank_bricks,
};
