/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The heal daemon's repair of a directory, during which applications go on changing it. A stale
 * brick takes none of those changes, so it catches up in rounds: each repairs, in batches, what the
 * bricks have recorded since the one before. Only the last round holds the lock throughout, and it
 * has one batch. A listing, where the records are not enough, holds no lock. */
#include "cluster/heal/heal_daemon.h"
#include "xlators/cluster/disperse/heal_small_fragments.h"
#include "xlators/cluster/disperse/repair.h"

enum {
    BATCH_NAMES = 16, /* it doubles after each round that does not halve the work */
    LISTINGS_MAX = 3, /* without the lock */
};

struct catch_up {
    struct heal *heal;
    struct claim *claim;
    struct names_search search;
    /* These bricks differ only in `names`, and in what they have recorded after search.at. */
    brick_set known;
    brick_set current; /* when the latest listing began */
    struct map *names;
    unsigned listings;
    bool has_repaired;
};

static brick_set still_connected(const struct heal *heal, const struct disperse_burst *burst)
{
    brick_set bricks = 0;

    for_each_brick(i, burst->view.members)
        bricks |= burst->view.link[i].connection == heal->connection[i] ? BRICK_BIT(i) : 0;
    return bricks;
}

brick_set sinks_of(const struct heal *heal, const struct disperse_burst *burst)
{
    return still_connected(heal, burst) & ~burst->current;
}

static brick_set targets_of(const struct catch_up *state)
{
    const struct disperse_burst *burst = claim_burst(state->claim);

    return burst->current | sinks_of(state->heal, burst);
}

/* Returns 1 if the targets now differ only in state->names. */
static int records_read(struct catch_up *state, enum names_since since)
{
    struct disperse_burst *burst = claim_burst(state->claim);
    const brick_set targets = targets_of(state);
    const bool continues = since == NAMES_SINCE_POSITION;

    state->search.since = continues && !bricks_within(targets, state->known) ? NAMES_SINCE_NOW
                                                                             : since;
    state->search.compared = targets;
    const int ret = repair_read_records(burst, &state->search, state->names);
    /* Without a sink the marks come and go, and the records with them. But every change has then
     * gone to all targets. */
    const bool is_current = continues && targets == burst->current &&
                            bricks_within(targets, state->known & state->current &
                                                       still_connected(state->heal, burst));
    if (ret > 0 || (ret == 0 && is_current)) {
        state->known = targets;
        return 1;
    }
    return ret;
}

static int list_unlocked(struct catch_up *state)
{
    struct heal *heal = state->heal;

    state->known = targets_of(state) & still_connected(heal, claim_burst(state->claim));
    state->current = claim_burst(state->claim)->current;
    state->listings++;
    burst_leave(state->claim);
    return names_compare(heal, state->known, state->names);
}

/* A large batch saves syncs, but it ends early if a client waits for the directory. */
static void batch_fill(struct catch_up *state, void **next, struct small_fragments *small)
{
    struct disperse_burst *burst = claim_burst(state->claim);

    for (unsigned done = 0; *next && done < SMALL_FRAGMENTS_MAX; done += BATCH_NAMES)
        if (repair_names(burst, small->sinks, state->names, next, BATCH_NAMES, small) < 0 ||
            burst_is_closing(&burst->base))
            return;
}

/* Leaves the claim. */
static void batch_repair(struct catch_up *state, void **next, size_t count, bool fills)
{
    struct disperse_burst *burst = claim_burst(state->claim);
    const brick_set sinks = sinks_of(state->heal, burst);
    struct small_fragments small;

    state->known &= targets_of(state);
    state->has_repaired = true;
    small_fragments_begin(state->heal, fills ? sinks : 0, state->search.equal, &small);
    if (small.sinks)
        batch_fill(state, next, &small);
    else
        (void)repair_names(burst, sinks, state->names, next, count, NULL);
    burst_leave(state->claim);
    small_fragments_end(&small);
}

/* Leaves the claim. A name that fails stays for the next round. */
static int batches_repair(struct catch_up *state, size_t batch, bool fills)
{
    struct heal *heal = state->heal;
    int ret = 0;

    burst_leave(state->claim);
    for (void *next = map_next(state->names, NULL); next && ret == 0;) {
        ret = heal_must_yield(heal)
                  ? -ECANCELED
                  : claim_join(disperse_of(heal->cluster), state->claim, ACCESS_WRITE);
        if (ret == 0)
            batch_repair(state, &next, batch, fills);
    }
    return ret;
}

static enum heal_scope reason_for_all(const struct catch_up *state, bool compares_all)
{
    const struct heal *heal = state->heal;

    if (heal->is_full && !heal->is_sample)
        return SCOPE_REQUESTED;
    if (compares_all || state->search.versions_differ || disperse_of(heal->cluster)->restored)
        return SCOPE_NEW_COPY;
    return SCOPE_NO_RECORD;
}

/* A brick of GlusterFS cannot tell what changes during a listing. */
static bool listing_can_help(const struct catch_up *state)
{
    for_each_brick(i, state->listings > 0 ? targets_of(state) : 0)
        if (!state->search.at[i].record)
            return false;
    return state->listings < LISTINGS_MAX;
}

int heal_directory(struct heal *heal, struct claim *claim, bool compares_all, bool is_blank)
{
    NAME_SET names = name_set_empty();
    NAME_SET equal = names_equal_empty();
    struct catch_up state = {
        .heal = heal, .claim = claim, .search.equal = &equal, .names = &names
    };
    size_t batch = BATCH_NAMES;

    int ret = records_read(&state, compares_all ? NAMES_SINCE_NOW : NAMES_SINCE_CLEAN);
    if (ret >= 0)
        heal_scope_count(heal, HEAL_OF_NAMES,
                         ret > 0 ? SCOPE_RECORDED : reason_for_all(&state, compares_all));
    while (ret > 0 ? names.count > batch : ret == 0 && listing_can_help(&state)) {
        const bool fills = ret == 0 && state.listings == 0 && is_blank;
        ret = ret > 0 ? 0 : list_unlocked(&state);
        const size_t before = names.count;
        if (ret == 0 && (fills || names.count > batch))
            ret = batches_repair(&state, batch, fills);
        if (ret == 0)
            ret = claim_join(disperse_of(heal->cluster), claim, ACCESS_WRITE);
        if (ret == 0)
            ret = records_read(&state, NAMES_SINCE_POSITION);
        batch *= 2 * names.count > before ? 2 : 1;
    }
    if (ret == 0)
        ret = repair_compare_all(claim_burst(claim), targets_of(&state), &names);
    if (ret >= 0)
        ret = repair_finish(claim_burst(claim), sinks_of(heal, claim_burst(claim)), &names);
    return ret == 0 ? state.has_repaired : ret;
}
