/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The decisions that the heal daemon leaves to cluster/replicate. */
#include <limits.h>
#include <stdio.h>

#include "fop/cluster_keys.h"
#include "xlators/cluster/replicate/heal/heal_fill.h"

static struct dict *request_marks(const struct heal *heal, const struct dict *xdata)
{
    AUTO(dict) request = marks_request(replicate_of(heal->cluster), xdata);
    char metadata[DICT_KEY_BYTES_MAX]; /* a truncated domain counts no locks */

    snprintf(metadata, sizeof(metadata), "%s" METADATA_DOMAIN_SUFFIX, heal->xl->name);
    if (!request || dict_set_str(request, SUSPENDED_COUNT_KEY, heal->xl->name) < 0 ||
        dict_set_str(request, SUSPENDED_METADATA_COUNT_KEY, metadata) < 0)
        return NULL;
    return TAKE(request);
}

static bool is_mark(const struct heal *heal, const char *key)
{
    return strcmp(key, replicate_of(heal->cluster)->dirty_key) == 0;
}

static bool accuses(const struct heal *heal, unsigned brick)
{
    for (unsigned type = 0; type < MARK_KINDS; type++)
        if (heal_accused(&replica_job(heal)->marks[type], BRICK_BIT(brick)))
            return true;
    return false;
}

static bool is_dirty(const struct heal *heal, unsigned brick)
{
    for (unsigned type = 0; type < MARK_KINDS; type++)
        if (replica_job(heal)->marks[type].dirty[brick])
            return true;
    return false;
}

static int64_t suspended_locks(const struct heal *heal, unsigned brick, enum mark_kind kind)
{
    const char *key = kind == MARK_METADATA ? SUSPENDED_METADATA_COUNT_KEY : SUSPENDED_COUNT_KEY;
    int64_t count;

    return dict_get_int(heal_xattrs(heal, brick), key, &count) == 0 ? MAX(count, 0) : 0;
}

/* Each open burst has one dirty mark and a lock. Of each kind, at most one is not suspended. */
static bool has_surplus_marks(const struct heal *heal, unsigned brick)
{
    int64_t total = 0;
    bool is_shared = false;

    for (unsigned kind = 0; kind < MARK_KINDS; kind++) {
        const int64_t marks = replica_job(heal)->marks[kind].dirty[brick];
        if (marks - 1 > suspended_locks(heal, brick, kind))
            return true;
        total += marks;
        is_shared |= marks > 1;
    }
    return is_shared && total > heal_lock_count(heal, brick);
}

static bool may_be_running(const struct heal *heal)
{
    for_each_brick(i, heal->present)
        if (accuses(heal, i) || has_surplus_marks(heal, i))
            return false;
    return true;
}

/* Whether clients cannot read the inspected inode until a disconnected brick returns. */
static bool lacks_source(const struct heal *heal)
{
    if (!heal->present || heal->up == heal->settings.all)
        return false;
    const uint32_t mode = heal_stat(heal, bricks_first(heal->present))->mode;
    return !heal_sources(heal, MARK_METADATA) ||
           (S_ISREG(mode) && !heal_sources(heal, MARK_DATA)) ||
           (S_ISDIR(mode) && !heal_sources(heal, MARK_ENTRY));
}

/* A directory stands for the files in it. */
static bool lacks_redundancy(const struct heal *heal)
{
    const uint32_t mode = heal_stat(heal, bricks_first(heal->present))->mode;
    const enum mark_kind kind = S_ISREG(mode)   ? MARK_DATA
                                : S_ISDIR(mode) ? MARK_ENTRY
                                                : MARK_METADATA;

    return bricks_count(heal_sources(heal, kind) & heal->cluster->data_bricks &
                        ~heal->cluster->unfilled) <= 1;
}

static bool is_split(struct heal *heal, unsigned brick)
{
    return heal_is_split(heal) || heal_check_names(heal, brick, NULL, 0) < 0;
}

static int refresh_index(struct heal *heal, brick_set set)
{
    return heal_refresh_index(heal, set, false);
}

/* A thin arbiter has no index. It blames a whole brick, which then serves nothing alone. */
static void thin_arbiter_consult(struct heal *root, unsigned brick)
{
    brick_set blamed;

    if (replica_job(root)->has_thin_arbiter && root->up != root->settings.all &&
        thin_arbiter_query(replicate_of(root->cluster), &blamed) == 0 &&
        (blamed & BRICK_BIT(brick)))
        heal_progress_lack_source(root->healer, brick);
}

static void crawl_prepare(struct heal *root, unsigned brick)
{
    thin_arbiter_consult(root, brick);
    heal_bitrot(root, brick);
}

static bool thin_arbiter_clear(struct healer *healer)
{
    return replicate_of(healer->cluster)->thin_arbiter_brick && heal_thin_arbiter(healer) != 0;
}

/* Of a directory that is stuck, the administrator needs the name that is in conflict. */
static void conflict_add(struct heal *heal, unsigned brick, json_t *file)
{
    char name[NAME_MAX + 1];

    if (heal_inspect_all(heal) == 0 && heal_check_names(heal, brick, name, sizeof(name)) < 0)
        json_object_set_new(file, "reason",
                            json_sprintf("split-brain: the bricks have different files named '%s'",
                                         name));
}

/* It leaves the index, so the bricks that blame a stale copy can be replaced without a warning. */
static int abandon_nameless(struct heal *heal)
{
    const brick_set sources = heal_sources(heal, MARK_DATA);
    const brick_set losers[MARK_KINDS] = { [MARK_DATA] = heal->present & ~sources };

    return sources && losers[MARK_DATA] ? heal_demote(heal, losers) : 0;
}

const struct heal_ops replicate_heal_ops = {
    .job_bytes = sizeof(struct replica_heal),
    .heals_nameless = true,
    .heals_partially = true,
    .abandon_nameless = abandon_nameless,
    .job_init = heal_settings_init,
    .request_marks = request_marks,
    .read_marks = heal_marks_read,
    .is_mark = is_mark,
    .is_needed = heal_is_needed,
    .accuses = accuses,
    .is_dirty = is_dirty,
    .may_be_running = may_be_running,
    .lacks_source = lacks_source,
    .lacks_redundancy = lacks_redundancy,
    .is_split = is_split,
    .run = heal_run,
    .run_name = heal_one_name,
    .refresh_index = refresh_index,
    .requests = replicate_heal_requests,
    .before_crawl = crawl_prepare,
    .after_sweep = thin_arbiter_clear,
    .fill = heal_fill_step,
    .report_fill = heal_fill_report,
    .explain = conflict_add,
    .rescue = heal_rescue,
};
