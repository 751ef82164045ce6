/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Present sets keep as much of their shares as costs no capacity. The rest of the disks is laid end
 * to end, zone by zone, and wrapped into one row for each data brick. Each column is a new set:
 *
 *     A A B       Three equal disks and a new one, D. The set ABC has kept a third.
 *     B C C       No disk is longer than a row, and no zone longer than zone_max rows,
 *     D D D       so every column obeys the zone rule.
 */
#include "mgmt/features/placement/planner.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/config/records/spread.h"

enum {
    RESOLUTION = 1 << 20, /* units in the largest disk */
    ROUNDING = 2,         /* units that keeping a set may cost */
    SMALL_PART = 8,       /* less than this part of a disk is not worth a set */
};

/* Amounts are in units. */
struct planner {
    const struct plan_input *input;
    struct placement_plan *plan;
    unsigned rows;
    uint64_t unit, goal, placed;
    uint64_t left[DISKS_MAX];
};

struct strip {
    unsigned count;
    struct segment {
        unsigned disk, zone;
        uint64_t size, zone_size, end;
    } segments[DISKS_MAX];
};

/* --- capacity --------------------------------------------------------------------------------- */

static bool total_fits(const struct planner *planner, uint64_t total)
{
    const struct plan_input *input = planner->input;
    uint64_t zones[DISKS_MAX] = { 0 }, sum = 0;

    for (unsigned i = 0; i < input->disk_count; i++) {
        uint64_t *zone = &zones[input->disks[i].zone];
        const uint64_t own = MIN(planner->left[i], total);
        const uint64_t part = MIN(own, input->zone_max * total - *zone);
        *zone += part;
        sum += part;
    }
    return sum >= planner->rows * total;
}

/* The largest sum of shares, up to `high`, that the remaining space allows. */
static uint64_t total_possible(const struct planner *planner, uint64_t high)
{
    uint64_t low = 0;

    while (low < high) {
        const uint64_t middle = high - (high - low) / 2;
        if (total_fits(planner, middle))
            low = middle;
        else
            high = middle - 1;
    }
    return low;
}

static bool has_enough_zones(const struct plan_input *input)
{
    unsigned zones[DISKS_MAX] = { 0 }, bricks = 0;

    for (unsigned i = 0; i < input->disk_count; i++)
        bricks += input->disks[i].is_usable && zones[input->disks[i].zone]++ < input->zone_max;
    return bricks >= input->width;
}

/* Turns weights into bytes as `df` does: each disk is divided among its sets, and a set is as large
 * as its smallest part. Returns their sum, after scaling it down to what is wanted. */
static uint64_t shares_scale(const struct planner *planner)
{
    const struct plan_input *input = planner->input;
    struct placement_plan *plan = planner->plan;
    double loads[DISKS_MAX] = { 0 };
    uint64_t sum = 0;

    for (unsigned i = 0; i < plan->set_count; i++)
        for (unsigned row = 0; row < planner->rows; row++)
            loads[plan->sets[i].disks[row]] += (double)plan->sets[i].share;
    for (struct plan_set *set = plan->sets; set < plan->sets + plan->set_count; set++) {
        uint64_t least = set->share ? UINT64_MAX : 0;
        for (unsigned row = 0; set->share && row < planner->rows; row++) {
            const double part = (double)set->share / loads[set->disks[row]];
            least = MIN(least, (uint64_t)(part * (double)input->disks[set->disks[row]].bytes) ?: 1);
        }
        set->share = least;
        sum += least;
    }
    if (!input->wanted || sum <= input->wanted)
        return sum;
    for (struct plan_set *set = plan->sets; set < plan->sets + plan->set_count; set++)
        if (set->share)
            set->share = (uint64_t)((double)set->share / (double)sum * (double)input->wanted) ?: 1;
    return input->wanted;
}

/* --- present sets ----------------------------------------------------------------------------- */

static bool set_is_valid(const struct plan_input *input, const struct plan_set *set)
{
    struct spread spread = { .zone_max = input->zone_max };

    for (unsigned i = 0; i < input->width; i++) {
        const struct plan_disk *disk = &input->disks[set->disks[i]];
        const struct location location = {
            { [DOMAIN_DISK] = set->disks[i], [DOMAIN_ZONE] = disk->zone }
        };
        if (!disk->is_usable || !spread_allows(&spread, location))
            return false;
        spread_add(&spread, location);
    }
    return true;
}

static void space_take(struct planner *planner, const struct plan_set *set, uint64_t amount)
{
    for (unsigned row = 0; row < planner->rows; row++) {
        assert(planner->left[set->disks[row]] >= amount);
        planner->left[set->disks[row]] -= amount;
    }
    planner->placed += amount;
}

/* How much, up to `high`, the set can take without putting the goal out of reach. */
static uint64_t set_headroom(const struct planner *planner, const struct plan_set *set,
                             uint64_t high)
{
    const uint64_t rest = total_possible(planner, planner->goal - planner->placed);
    uint64_t low = 0;

    high = MIN(high, rest);
    for (unsigned row = 0; row < planner->rows; row++)
        high = MIN(high, planner->left[set->disks[row]]);
    while (low < high) {
        const uint64_t middle = high - (high - low) / 2;
        struct planner trial = *planner;
        space_take(&trial, set, middle);
        if (rest <= middle + ROUNDING || total_fits(&trial, rest - middle - ROUNDING))
            low = middle;
        else
            high = middle - 1;
    }
    return low;
}

/* No set grows before each has had the chance to keep its data. */
static void present_sets_keep(struct planner *planner)
{
    struct plan_set *sets = planner->plan->sets, *end = sets + planner->input->set_count;

    for (struct plan_set *set = sets; set < end; set++) {
        const uint64_t had = set->share / planner->unit;
        set->share = set_is_valid(planner->input, set) ? set_headroom(planner, set, had) : 0;
        if (set->share < had / SMALL_PART)
            set->share = 0;
        space_take(planner, set, set->share);
    }
    for (struct plan_set *set = sets; set < end; set++) {
        const uint64_t more = set->share ? set_headroom(planner, set, UINT64_MAX) : 0;
        space_take(planner, set, more);
        set->share += more;
    }
}

/* --- new sets --------------------------------------------------------------------------------- */

static int descending(uint64_t a, uint64_t b)
{
    return (a < b) - (a > b);
}

static int segment_compare(const void *one, const void *other)
{
    const struct segment *a = one, *b = other;

    if (a->zone != b->zone)
        return descending(a->zone_size, b->zone_size) ?: descending(b->zone, a->zone);
    return descending(a->size, b->size) ?: descending(b->disk, a->disk);
}

static void strip_lay(const struct planner *planner, uint64_t length, struct strip *strip)
{
    const struct plan_input *input = planner->input;
    uint64_t zones[DISKS_MAX] = { 0 }, end = 0;

    strip->count = input->disk_count;
    for (unsigned i = 0; i < strip->count; i++)
        zones[input->disks[i].zone] += planner->left[i];
    for (unsigned i = 0; i < strip->count; i++)
        strip->segments[i] = (struct segment){ i, input->disks[i].zone, planner->left[i],
                                               zones[input->disks[i].zone], 0 };
    qsort(strip->segments, strip->count, sizeof(struct segment), segment_compare);
    memset(zones, 0, sizeof(zones));
    for (struct segment *at = strip->segments; at < strip->segments + strip->count; at++) {
        const uint64_t own = MIN(at->size, length);
        const uint64_t part = MIN(own, input->zone_max * length - zones[at->zone]);
        zones[at->zone] += part;
        end += part;
        at->end = end;
    }
    assert(end >= planner->rows * length);
}

static void columns_append(const struct planner *planner)
{
    const uint64_t length = total_possible(planner, planner->goal - planner->placed);
    struct placement_plan *plan = planner->plan;
    struct strip strip;

    strip_lay(planner, length, &strip);
    for (uint64_t column = 0; column < length;) {
        struct plan_set set = { .share = length - column };
        const struct segment *at = strip.segments;
        for (unsigned row = 0; row < planner->rows; row++) {
            const uint64_t position = row * length + column;
            while (at->end <= position)
                at++;
            set.disks[row] = (uint16_t)at->disk;
            set.share = MIN(set.share, at->end - position);
        }
        assert(plan->set_count < PLAN_SETS_MAX);
        plan->sets[plan->set_count++] = set;
        column += set.share;
    }
}

static int set_compare(const void *one, const void *other)
{
    const struct plan_set *a = one, *b = other;

    return descending(a->share, b->share) ?: memcmp(a->disks, b->disks, sizeof(a->disks));
}

/* How often the disk is at the positions from `first` to before `end` in sets that stay. */
static unsigned disk_uses(const struct plan_set *sets, unsigned count, unsigned disk,
                          unsigned first, unsigned end)
{
    unsigned uses = 0;

    for (unsigned i = 0; i < count; i++)
        for (unsigned position = first; position < end; position++)
            uses += sets[i].share && sets[i].disks[position] == disk;
    return uses;
}

/* One more disk in a large pool adds less than the target's margin, but is meant to be used. */
static bool uses_idle_disk(const struct planner *planner, const struct plan_set *set)
{
    const struct plan_input *input = planner->input;

    for (unsigned row = 0; row < planner->rows && set->share >= RESOLUTION / SMALL_PART; row++)
        if (disk_uses(input->sets, input->set_count, set->disks[row], 0, planner->rows) == 0)
            return true;
    return false;
}

/* The first brick's server migrates the set's files, so that role rotates. */
static void first_brick_choose(const struct planner *planner, struct plan_set *set)
{
    const struct placement_plan *plan = planner->plan;

    for (unsigned row = 1; row < planner->rows; row++) {
        const uint16_t first = set->disks[0], other = set->disks[row];
        if (disk_uses(plan->sets, plan->set_count, other, 0, 1) >=
            disk_uses(plan->sets, plan->set_count, first, 0, 1))
            continue;
        set->disks[0] = other;
        set->disks[row] = first;
    }
}

static void arbiter_choose(const struct planner *planner, struct plan_set *set)
{
    const unsigned last = planner->rows;
    struct plan_set trial = *set;
    unsigned fewest = UINT32_MAX;

    for (unsigned disk = 0; disk < planner->input->disk_count; disk++) {
        const unsigned uses = disk_uses(planner->plan->sets, planner->plan->set_count, disk, last,
                                        last + 1);
        trial.disks[last] = (uint16_t)disk;
        if (uses < fewest && set_is_valid(planner->input, &trial)) {
            fewest = uses;
            *set = trial;
        }
    }
}

static bool reaches_target(const struct planner *planner, uint64_t total)
{
    return total * 1000 >=
           planner->goal * (planner->input->wanted ? 999 : PLAN_TARGET_PERCENT * 10);
}

/* Drops the small columns that the target does not need. Returns whether an idle disk is used. */
static bool columns_select(struct planner *planner)
{
    const struct plan_input *input = planner->input;
    struct placement_plan *plan = planner->plan;
    const unsigned first = input->set_count, end = plan->set_count;
    bool adds_disk = false;

    qsort(plan->sets + first, end - first, sizeof(struct plan_set), set_compare);
    plan->set_count = first;
    for (unsigned i = first; i < end; i++) {
        struct plan_set set = plan->sets[i];
        if (reaches_target(planner, planner->placed) && set.share < RESOLUTION / SMALL_PART)
            continue;
        adds_disk |= uses_idle_disk(planner, &set);
        first_brick_choose(planner, &set);
        if (input->arbiters)
            arbiter_choose(planner, &set);
        assert(set_is_valid(input, &set));
        space_take(planner, &set, set.share);
        plan->sets[plan->set_count++] = set;
    }
    return adds_disk;
}

/* --- the plan --------------------------------------------------------------------------------- */

static void plan_reset(const struct planner *planner)
{
    struct placement_plan *plan = planner->plan;

    plan->has_changes = false;
    plan->set_count = planner->input->set_count;
    memcpy(plan->sets, planner->input->sets, plan->set_count * sizeof(struct plan_set));
    plan->before = plan->after = shares_scale(planner);
}

static int goal_set(struct planner *planner)
{
    const struct plan_input *input = planner->input;

    for (unsigned i = 0; i < input->disk_count; i++)
        if (input->disks[i].is_usable)
            planner->unit = MAX(planner->unit, input->disks[i].bytes / RESOLUTION);
    for (unsigned i = 0; i < input->disk_count; i++)
        planner->left[i] = input->disks[i].is_usable ? input->disks[i].bytes / planner->unit : 0;
    planner->goal = total_possible(planner, UINT32_MAX);
    if (!has_enough_zones(input))
        return -EDOM;
    if (planner->goal == 0 || planner->goal < input->wanted / planner->unit) {
        planner->plan->after = planner->goal * planner->unit;
        return -ENOSPC;
    }
    if (input->wanted)
        planner->goal = input->wanted / planner->unit ?: 1;
    return 0;
}

int planner_run(const struct plan_input *input, struct placement_plan *plan)
{
    struct planner planner = { input, plan, input->width - input->arbiters, .unit = 1 };

    assert(input->width > input->arbiters && input->width <= PLAN_WIDTH_MAX);
    assert(input->disk_count <= DISKS_MAX && input->set_count <= PLAN_PRESENT_MAX);
    plan_reset(&planner);
    const int ret = goal_set(&planner);
    if (ret < 0)
        return ret;
    bool suffices = input->set_count && reaches_target(&planner, plan->before / planner.unit + 1);
    for (unsigned i = 0; i < input->set_count; i++)
        suffices &= set_is_valid(input, &input->sets[i]);
    if (suffices && input->wanted)
        return 0;
    present_sets_keep(&planner);
    columns_append(&planner);
    const bool adds_disk = columns_select(&planner);
    plan->after = shares_scale(&planner);
    plan->has_changes = true;
    if (suffices && !(adds_disk && plan->after > plan->before + plan->before / 200))
        plan_reset(&planner);
    return 0;
}

void planner_keep(const struct plan_input *input, struct placement_plan *plan)
{
    plan_reset(&(struct planner){ input, plan, input->width - input->arbiters, .unit = 1 });
}
