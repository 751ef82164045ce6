/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "history.h"

#include <stdlib.h>

#include "../world.h"

/* What a power loss has left on some bricks only may still be rolled back after a read. An fsync
 * vouches for the value only if it follows at once. */
#define AT_ONCE_NS (100 * NS_PER_MS)

#define BURST_END_NS (2 * NS_PER_S) /* by then an idle burst has synced */

static uint64_t ticks;
static unsigned power_losses;
static int losses_expected;
static uint64_t power_loss_ns, reservation_ns;
static bool may_lack_reservation;

uint64_t history_now(void)
{
    return ++ticks;
}

void history_note_power_loss(void)
{
    power_losses++;
    power_loss_ns = env_now_ns();
    may_lack_reservation |= reservation_ns && power_loss_ns < reservation_ns + BURST_END_NS;
}

void history_note_reservation(void)
{
    reservation_ns = env_now_ns();
}

bool history_may_lack_reservation(void)
{
    return may_lack_reservation;
}

bool history_has_power_loss(void)
{
    return power_losses > 0;
}

void history_expect_power_loss(bool is_expected)
{
    losses_expected += is_expected ? 1 : -1;
    history_note_power_loss();
}

static bool had_power_since(unsigned losses_then)
{
    return losses_then == power_losses && losses_expected == 0;
}

struct update *update_begin(struct variable *variable, value_set values, unsigned mount)
{
    struct update *update = malloc(sizeof(*update));

    assert(update);
    *update = (struct update){
        .next = variable->updates,
        .variable = variable,
        .values = values,
        .begun = history_now(),
        .returned = NEVER,
        .ended = NEVER,
        .synced = NEVER,
        .mount = mount,
        .power_losses = power_losses,
    };
    return variable->updates = update;
}

void update_allow_undetected_loss(struct update *update)
{
    if (power_losses && env_now_ns() < power_loss_ns + DETECTION_NS)
        update->power_losses = power_losses - 1;
}

static value_set update_values(const struct update *update)
{
    if (!update->source)
        return update->values;
    return variable_allowed(update->source, update->begun) & ~VALUE(0);
}

void update_end(struct update *update, enum outcome outcome)
{
    update->values = update_values(update);
    update->source = NULL;
    if (update->outcome != OUTCOME_REFUSED)
        update->outcome = outcome;
    update->returned = MIN(update->returned, history_now());
    update->ended = MIN(update->ended, history_now());
}

bool update_is_stable(const struct update *update, uint64_t at)
{
    return update->outcome == OUTCOME_APPLIED && update->ended < at &&
           (update->synced < at || had_power_since(update->power_losses));
}

/* NULL: the initial value. */
static bool is_replaced(const struct variable *variable, const struct update *old, uint64_t at)
{
    for (const struct update *next = variable->updates; next != old; next = next->next)
        if (update_is_stable(next, at) &&
            (!old || old->ended < next->begun ||
             (old->mount == next->mount && old->returned < next->begun)))
            return true;
    return false;
}

value_set variable_allowed(struct variable *variable, uint64_t begun)
{
    if (variable->is_visited) /* renames in flight form a cycle */
        return 0;
    value_set allowed = is_replaced(variable, NULL, begun) ? 0 : VALUE(0);

    variable->is_visited = true;
    for (const struct update *update = variable->updates; update; update = update->next)
        if (update->outcome != OUTCOME_REFUSED && !is_replaced(variable, update, begun))
            allowed |= update_values(update);
    variable->is_visited = false;
    return allowed;
}

void variable_note_read(struct variable *variable, unsigned value, unsigned mount)
{
    if (value == 0 || (power_losses && env_now_ns() < power_loss_ns + DETECTION_NS))
        return;
    for (struct update *update = variable->updates; update; update = update->next) {
        if (update->values == VALUE(value)) {
            update->seen = history_now();
            update->seen_ns = env_now_ns();
            update->seen_by = mount;
            update->seen_power_losses = power_losses;
        }
    }
}

void variable_note_sync(struct variable *variable, uint64_t begun, unsigned mount,
                        const void *owner)
{
    for (struct update *update = variable->updates; update; update = update->next) {
        bool is_own = update->owner == owner && update->returned < begun;
        bool is_seen = update->seen_by == mount && update->seen < begun &&
                       env_now_ns() < update->seen_ns + AT_ONCE_NS &&
                       had_power_since(update->seen_power_losses);
        bool is_intact = update->ended < begun && had_power_since(update->power_losses);
        if (update->outcome == OUTCOME_APPLIED && (is_own || is_seen || is_intact))
            update->synced = MIN(update->synced, history_now());
    }
}

void variable_disown(struct variable *variable, const void *owner)
{
    for (struct update *update = variable->updates; update; update = update->next)
        if (update->owner == owner)
            update->owner = NULL;
}

void variable_tell(const struct variable *variable)
{
    static const char *const outcomes[] = { "open", "applied", "refused" };

    tell("now is tick %llu, after %u power losses", (unsigned long long)ticks, power_losses);
    for (const struct update *update = variable->updates; update; update = update->next)
        tell("  values %#llx by mount %u: %s, ticks %lld to %lld, synced %lld, after %u losses",
             (unsigned long long)update->values, update->mount, outcomes[update->outcome],
             (long long)update->begun, (long long)update->ended, (long long)update->synced,
             update->power_losses);
}
