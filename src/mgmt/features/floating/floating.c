/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps: a fiber for each floating address. A pool without any has no timer. */
#include "mgmt/features/floating/floating.h"

#include <errno.h>

#include "core/log.h"
#include "mgmt/features/floating/state.h"
#include "rpc/json_fields.h"

enum {
    SLOTS = 2 * FLOATING_ADDRESSES_MAX, /* a removed address needs a moment to end */
    RECLAIM_MS = 1000,                  /* for the clients of an address that was handed over */
};

static struct {
    struct floating_address all[SLOTS];
    unsigned departures; /* hand-overs that have not been resumed */
    bool is_stopped;
} floating;

#define for_each_running(address)                                                                  \
    for (struct floating_address *address = floating.all; address < floating.all + SLOTS;          \
         address++)                                                                                \
        if (address->is_running && !address->alarm.is_stopped)

struct floating_address *floating_find(const char *name)
{
    for_each_running(address)
        if (strcmp(address->record.name, name) == 0)
            return address;
    return NULL;
}

bool floating_is_leaving(void)
{
    return floating.departures > 0;
}

static bool is_assigned_here(const struct floating_address *address)
{
    AUTO(config) config = pool_get(address->glusterd->pool);

    return gfid_equal(&address->record.node, &config->node);
}

/* Returns the milliseconds until the next one. */
static unsigned round_run(struct floating_address *address)
{
    if (is_assigned_here(address))
        holder_round(address);
    else
        holder_release(address);
    AUTO(config) config = pool_get(address->glusterd->pool);
    if (assign_is_due(address, config))
        assign_run(address->glusterd, &address->record);
    return is_assigned_here(address) && address->error == -ENOLINK ? RETRY_MS : ROUND_MS;
}

static void address_run(void *arg)
{
    struct floating_address *address = arg;

    for (unsigned pause_ms = 0; alarm_wait(&address->alarm, env_now_ns() + pause_ms * NS_PER_MS);)
        pause_ms = round_run(address);
    holder_release(address);
    json_decref(address->clients);
    json_decref(address->inherited);
    address->is_running = false;
}

static int address_start(struct glusterd *glusterd, const struct floating_record *record)
{
    struct floating_address *address = floating.all;

    while (address->is_running)
        if (++address == floating.all + SLOTS)
            return -EBUSY;
    if (address->glusterd)
        alarm_stop(&address->alarm);
    *address = (struct floating_address){
        .glusterd = glusterd,
        .record = *record,
        .promised_until_ns = env_now_ns() + PROMISE_MS * NS_PER_MS,
        .heard_ns = env_now_ns(),
    };
    const int ret = alarm_start(&address->alarm, "floating address", address_run, address);
    address->is_running = ret == 0;
    return ret;
}

void floating_follow(struct glusterd *glusterd, const struct config *config)
{
    const struct floating_list list = floating_list_load(config);

    if (floating.is_stopped)
        return;
    for_each_running(address) {
        if (!floating_record_get(config, address->record.name, &address->record))
            address->alarm.is_stopped = true;
        alarm_ring(&address->alarm);
    }
    for_each_floating(record, list) {
        const int ret = floating_find(record->name) ? 0 : address_start(glusterd, record);
        if (ret < 0)
            log_error("floating", ret, "cannot hold or vote for %s", record->name);
    }
}

void floating_hand_over(void)
{
    bool has_moved = false;

    floating.departures++;
    for_each_running(address) {
        if (!is_assigned_here(address))
            continue;
        assign_run(address->glusterd, &address->record);
        while (address->tenure && !is_assigned_here(address))
            env_sleep(RETRY_MS * NS_PER_MS);
        has_moved |= !is_assigned_here(address);
    }
    if (has_moved)
        env_sleep(RECLAIM_MS * NS_PER_MS);
}

void floating_resume(void)
{
    assert(floating.departures > 0);
    floating.departures--;
}

void floating_stop(void)
{
    floating_hand_over();
    floating.is_stopped = true;
    for (unsigned i = 0; i < SLOTS; i++)
        if (floating.all[i].glusterd)
            alarm_stop(&floating.all[i].alarm);
    votes_drain();
}

json_t *floating_survey(void)
{
    json_t *survey = json_object();

    for_each_running(address)
        field_put(survey, address->record.name,
                  json_pack("{s:b, s:b, s:s}", "holds", floating_is_held(address), "conflicts",
                            !address->held_until_ns && env_ip_is_local(&address->record.ip),
                            "problem", holder_explain(address->error ?: -ENOLINK)));
    return survey;
}
