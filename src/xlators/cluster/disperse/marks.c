/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The marks of GlusterFS's dispersed volumes (docs/spec/disk.md 5.1), and what they prove. */
#include <string.h>

#include "fop/cluster_keys.h"
#include "fop/fop_codec.h"
#include "fop/migration.h"
#include "graph/cache_policy.h"
#include "xlators/cluster/disperse/disperse.h"

/* The dirty mark is read first. It is cleared last, so a clean one vouches for the others. */
static const char *const keys[] = { FRAGMENT_DIRTY_XATTR, FRAGMENT_VERSION_XATTR,
                                    FRAGMENT_SIZE_XATTR, FRAGMENT_CONFIG_XATTR };

struct dict *survey_request(const struct dict *xdata)
{
    AUTO(dict) request = dict_copy(xdata);

    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        if (!request || dict_set_uint(request, keys[i], 0) < 0)
            return NULL;
    dict_remove(request, "glusterfs.content"); /* it would be a fragment */
    return TAKE(request);
}

int survey_accept_cached(struct dict *request, bool accepts)
{
    return dict_set_uint(request, FRAGMENT_DIRTY_XATTR, accepts ? CACHE_ACCEPTS_MARKS : 0);
}

void survey_read(const struct fanout *fan, brick_set bricks, struct survey *ret_survey)
{
    *ret_survey = (struct survey){ .known = bricks };
    for_each_brick(i, bricks) {
        const struct fanout_leg *leg = &fan->leg[i];
        const bool is_xattrop = leg->op == FOP_XATTROP || leg->op == FOP_FXATTROP;
        const struct dict *xdata = *fop_reply_xdata(leg->op, &leg->reply);
        const struct dict *values = is_xattrop ? leg->reply.xattrop.dict : xdata;
        const struct iatt *stat = is_xattrop ? &leg->reply.xattrop.poststat
                                             : fop_reply_stat(leg->op, &leg->reply);
        struct brick_marks *marks = &ret_survey->of[i];

        words_get(values, FRAGMENT_VERSION_XATTR, marks->version, sizeof(marks->version));
        words_get(values, FRAGMENT_DIRTY_XATTR, marks->dirty, sizeof(marks->dirty));
        words_get(values, FRAGMENT_SIZE_XATTR, &marks->size, sizeof(marks->size));
        words_get(values, FRAGMENT_CONFIG_XATTR, &marks->config, sizeof(marks->config));
        if (words_get(xdata, UNDO_KEY, &marks->log, sizeof(marks->log)) == 0)
            ret_survey->logging |= BRICK_BIT(i);
        if (marks->log.has_log) /* a commit may have been interrupted */
            marks->size = marks->log.base_size;
        ret_survey->linkto |= stat->mode == LINKTO_MODE ? BRICK_BIT(i) : 0;
        marks->length = stat->size;
        ret_survey->type = stat->mode & S_IFMT;
    }
}

brick_set survey_dirty(const struct survey *survey, uint64_t unit)
{
    brick_set dirty = 0;

    for_each_brick(i, survey->known)
        if (survey->of[i].dirty[PART_CONTENTS] >= unit ||
            survey->of[i].dirty[PART_METADATA] >= unit)
            dirty |= BRICK_BIT(i);
    return dirty;
}

bool survey_differs(const struct survey *survey)
{
    for_each_brick(i, survey->known) {
        const struct brick_marks *first = &survey->of[bricks_first(survey->known)];
        const struct brick_marks *other = &survey->of[i];
        if (memcmp(first->version, other->version, sizeof(first->version)) != 0 ||
            first->size != other->size)
            return true;
    }
    return false;
}

/* The k or more bricks that have one version, or none. */
static brick_set agreeing(const struct disperse *disperse, const struct survey *survey,
                          enum part part)
{
    for_each_brick(i, survey->known) {
        brick_set same = 0;
        for_each_brick(j, survey->of[i].version[part] ? survey->known : 0)
            same |= survey->of[j].version[part] == survey->of[i].version[part] ? BRICK_BIT(j) : 0;
        if (is_decodable(disperse, same))
            return same;
    }
    return 0;
}

/* A copy that self-heal has only created has version 0, and says nothing about the past. */
brick_set survey_newest(const struct disperse *disperse, const struct survey *survey,
                        enum part part)
{
    brick_set newest = 0, voters = 0;
    uint64_t highest = 0;

    for_each_brick(i, survey->known)
        highest = MAX(highest, survey->of[i].version[part]);
    for_each_brick(i, survey->known) {
        const uint64_t *version = survey->of[i].version;
        newest |= version[part] == highest ? BRICK_BIT(i) : 0;
        if (version[part] || highest < VERSION_FIRST ||
            (part == PART_METADATA && (version[PART_CONTENTS] & ~VERSION_HEALING)))
            voters |= BRICK_BIT(i);
    }
    /* A restored brick may be from a history that the others have abandoned. */
    if (newest && !(newest & ~disperse->restored) && survey->known == disperse->cluster.all)
        newest = agreeing(disperse, survey, part) ?: newest;
    return is_decodable(disperse, voters) || survey->known == disperse->cluster.all ? newest : 0;
}

/* --- the state of a file ---------------------------------------------------------------------- */

static uint64_t version_of(const struct brick_marks *marks)
{
    return marks->version[PART_CONTENTS] & ~VERSION_HEALING;
}

uint64_t marks_deep(const struct brick_marks *marks)
{
    return marks->dirty[PART_CONTENTS] % DIRTY_RUNNING / DIRTY_DEEP * DIRTY_DEEP;
}

brick_set survey_outdated(const struct survey *survey)
{
    brick_set outdated = 0;

    for_each_brick(i, survey->type == S_IFREG ? survey->known : 0)
        outdated |= marks_deep(&survey->of[i]) ? BRICK_BIT(i) : 0;
    return outdated;
}

/* The bricks that are in a committed state, or have prepared it. */
static struct verdict reach_of(const struct disperse *disperse, const struct survey *survey,
                               uint64_t version, uint64_t size)
{
    struct verdict verdict = { .version = version, .base_size = size };

    for_each_brick(i, size <= INT64_MAX ? survey->known : 0) {
        const struct brick_marks *marks = &survey->of[i];
        const bool is_next = version && marks->log.next_version == version &&
                             marks->log.next_size == size;
        if (!(is_next || (version_of(marks) == version && marks->size == size)) ||
            marks->config != disperse->config || marks_deep(marks) ||
            marks->length < fragment_length(size, disperse->data_count))
            continue;
        verdict.uncommitted |= is_next ? BRICK_BIT(i) : 0;
        *(marks->version[PART_CONTENTS] & VERSION_HEALING ? &verdict.healing
                                                          : &verdict.current) |= BRICK_BIT(i);
    }
    return verdict;
}

/* Any two states that k bricks can reach lie on one history. This follows it to its end. */
static bool find_latest(const struct disperse *disperse, const struct survey *survey,
                        struct verdict *ret_verdict)
{
    bool is_found = false;

    for_each_brick(i, survey->known) {
        const struct brick_marks *marks = &survey->of[i];
        const struct verdict next = reach_of(disperse, survey, marks->log.next_version,
                                             marks->log.next_size);
        if (!next.version || !is_decodable(disperse, next.current))
            continue;
        if (!is_found || version_of(marks) == ret_verdict->version)
            *ret_verdict = next;
        is_found = true;
    }
    for_each_brick(i, is_found ? 0 : survey->known) {
        *ret_verdict = reach_of(disperse, survey, version_of(&survey->of[i]), survey->of[i].size);
        if (is_decodable(disperse, ret_verdict->current))
            return true;
    }
    return is_found;
}

/* The bricks whose logs have every change up to that number. */
static brick_set intact_up_to(const struct survey *survey, const struct verdict *verdict,
                              uint64_t number)
{
    brick_set set = 0;

    for_each_brick(i, verdict->current | verdict->healing)
        if (number <= (verdict->uncommitted & BRICK_BIT(i) ? 0 : survey->of[i].log.intact))
            set |= BRICK_BIT(i);
    return set;
}

/* A brick that has not rebooted has every acknowledged change. With k of those, the shortest log
 * keeps the most bricks. Otherwise as many changes are kept as k bricks have. */
static uint64_t number_of(const struct disperse *disperse, const struct survey *survey,
                          const struct verdict *verdict)
{
    uint64_t shortest = UNDO_NUMBER_MAX, best = 0;
    brick_set live = 0;

    for_each_brick(i, verdict->current & ~verdict->uncommitted) {
        const struct undo_report *log = &survey->of[i].log;
        if (log->is_live) {
            live |= BRICK_BIT(i);
            shortest = MIN(shortest, log->intact);
        }
        if (is_decodable(disperse, verdict->current & intact_up_to(survey, verdict, log->intact)))
            best = MAX(best, log->intact);
    }
    return is_decodable(disperse, live) ? shortest : best;
}

bool survey_judge(const struct disperse *disperse, const struct survey *survey,
                  struct verdict *ret_verdict)
{
    struct verdict *verdict = ret_verdict;

    if (!find_latest(disperse, survey, verdict))
        return false;
    const uint64_t length = fragment_length(verdict->base_size, disperse->data_count);
    for_each_brick(i, verdict->current | verdict->healing)
        verdict->needs_recovery |= survey->of[i].log.has_log || (survey->of[i].length > length &&
                                                                 (survey->logging & BRICK_BIT(i)));
    verdict->number = number_of(disperse, survey, verdict);
    const brick_set intact = intact_up_to(survey, verdict, verdict->number);
    verdict->current &= intact;
    verdict->healing &= intact;
    verdict->uncommitted &= intact;
    assert(is_decodable(disperse, verdict->current));
    return true;
}

brick_set survey_current(const struct disperse *disperse, const struct survey *survey)
{
    struct verdict verdict;

    if (survey->type == S_IFREG)
        return survey_judge(disperse, survey, &verdict) ? verdict.current : 0;
    return survey_newest(disperse, survey, survey->type == S_IFDIR ? PART_CONTENTS : PART_METADATA);
}

/* A linkto file has no data that could be old. */
brick_set survey_ahead(const struct disperse *disperse, const struct survey *survey)
{
    struct verdict verdict;
    brick_set ahead = 0;

    if (survey->type != S_IFREG || !survey_differs(survey) ||
        !survey_judge(disperse, survey, &verdict) || (verdict.current & survey->linkto))
        return 0;
    for_each_brick(i, survey->known & ~verdict.current) {
        const uint64_t version = survey->of[i].version[PART_CONTENTS];
        ahead |= version > verdict.version && !(version & VERSION_HEALING) ? BRICK_BIT(i) : 0;
    }
    return ahead;
}

bool survey_is_split(const struct disperse *disperse, const struct survey *survey)
{
    return survey_outdated(survey) && !survey_current(disperse, survey);
}

/* --- changing them ---------------------------------------------------------------------------- */

bool marks_is_key(const char *key)
{
    return key && strncmp(key, FRAGMENT_PREFIX, strlen(FRAGMENT_PREFIX)) == 0;
}

void marks_hide(struct dict *dict)
{
    for (size_t i = 0; dict && i < ARRAY_SIZE(keys); i++)
        dict_remove(dict, keys[i]);
}

/* A blank file must never count as an empty one, however many bricks have it. */
int marks_of_new(const struct disperse *disperse, uint32_t mode, bool is_blank, struct dict *xdata)
{
    const uint64_t size = 0;
    const uint64_t version[PARTS] = { !is_blank       ? VERSION_FIRST
                                      : S_ISREG(mode) ? VERSION_HEALING
                                                      : 0,
                                      is_blank ? 0 : VERSION_FIRST };

    if (S_ISREG(mode) &&
        (words_put(&xdata, FRAGMENT_CONFIG_XATTR, &disperse->config, sizeof(uint64_t)) < 0 ||
         words_put(&xdata, FRAGMENT_SIZE_XATTR, &size, sizeof(size)) < 0))
        return -ENOMEM;
    if (!S_ISREG(mode) && !S_ISDIR(mode))
        return 0;
    return words_put(&xdata, FRAGMENT_VERSION_XATTR, version, sizeof(version));
}

struct fanout *marks_add_pair(const struct cluster_view *view, brick_set targets,
                              struct inode *inode, const char *key, const uint64_t pair[PARTS],
                              bool is_durable)
{
    static const uint64_t zeros[PARTS];
    AUTO(dict) dict = dict_new();
    AUTO(dict) xdata = dict_new();
    const struct xattrop_args in = { inode, XATTROP_ADD_64, dict, xdata };

    if (!dict || !xdata || words_put(&dict, key, pair ? pair : zeros, sizeof(zeros)) < 0 ||
        (is_durable && dict_set_int(xdata, DURABLE_KEY, 1) < 0))
        return NULL;
    return view_fanout(view, targets, FOP_XATTROP, &in);
}

int marks_request_heal(const struct cluster_view *view, brick_set targets, struct inode *inode,
                       uint32_t type)
{
    const uint64_t pair[PARTS] = { S_ISREG(type) || S_ISDIR(type) ? DIRTY_PENDING : 0,
                                   DIRTY_PENDING };
    AUTO(fanout) fan = marks_add_pair(view, targets, inode, FRAGMENT_DIRTY_XATTR, pair, false);

    return legs_succeeded(fan) == targets ? 0 : legs_error(fan, targets);
}

void marks_scale(const struct disperse *disperse, struct iatt *stat, uint64_t size)
{
    if (!S_ISREG(stat->mode))
        return;
    stat->size = size;
    stat->blocks = MIN(stat->blocks * disperse->data_count, size / 512 + (size % 512 != 0));
}
