/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "strikes.h"

#include <stdlib.h>

#include "faults.h"
#include "files.h"
#include "fop/fop_codec.h"
#include "plugins.h"
#include "trace.h"
#include "verify.h"
#include "workload.h"

enum {
    ROUNDS = 3,
    STEPS_MAX = 6,
    HOLD_MS = 50, /* in which the request's other legs arrive */
    RECONNECT_MS = 7000,
    HEAL_MS = 8000,
};

enum aim {
    AIM_NAMES,
    AIM_DATA,
    AIM_MARKING,
    AIM_UNMARKING,
    AIM_OTHER,
};

static struct strike {
    enum strike_kind kind;
    enum aim aim;
    unsigned odds, victim;
    enum fop op; /* once there is a victim */
    bool has_crashed;
} strike;

/* The counters are big-endian. */
static enum aim aim_of_marks(const struct dict *deltas)
{
    const struct dict_value *value;

    for (uint32_t i = 0; deltas && dict_at(deltas, i, &value); i++)
        for (size_t at = 0; value->data && at < value->bytes; at += sizeof(int32_t))
            if (((const int8_t *)value->data)[at] < 0)
                return AIM_UNMARKING;
    return AIM_MARKING;
}

static enum aim aim_of(enum fop op, const union fop_args *args)
{
    if (op == FOP_XATTROP || op == FOP_FXATTROP)
        return aim_of_marks(op == FOP_XATTROP ? args->xattrop.dict : args->fxattrop.dict);
    if (fop_info[op].modifies == MODIFIES_ENTRY)
        return AIM_NAMES;
    return op == FOP_WRITEV || op == FOP_FTRUNCATE || op == FOP_FSYNC || op == FOP_FSETATTR
               ? AIM_DATA
               : AIM_OTHER;
}

static bool is_for_heal(void)
{
    return strike.kind == STRIKE_HEAL_SERVER || strike.kind == STRIKE_HEALER;
}

static unsigned sender_of(const struct call *call)
{
    return (unsigned)strtoul(strrchr(call->client->address, '.') + 1, NULL, 10);
}

static bool is_target(const struct call *call, enum fop op, const void *args)
{
    return aim_of(op, args) == strike.aim &&
           (is_for_heal() ? sender_of(call) == HEALER : sender_of(call) >= FIRST_CLIENT);
}

static void victim_crash(void *unused)
{
    (void)unused;
    fault_crash(strike.victim, false);
    strike.has_crashed = true;
}

static int request_strike(struct xlator *xl, struct call *call, enum fop op, const void *args,
                          void *reply)
{
    const bool hits_sender = strike.kind == STRIKE_CLIENT || strike.kind == STRIKE_HEALER;

    if (!strike.victim && is_target(call, op, args) && chance(strike.odds) == 0) {
        strike.victim = hits_sender ? sender_of(call) : sim_self();
        strike.op = op;
        world_note("FAULT: a %s of host %u on host %u is struck", fop_info[op].title,
                   sender_of(call), sim_self());
        run_later(HOLD_MS * NS_PER_MS, victim_crash, NULL);
        if (!hits_sender && chance(3) == 0)
            (void)request_serve(xl, call, op, args, reply); /* the reply is never sent */
    } else if (strike.has_crashed || strike.victim != sender_of(call) || op != strike.op ||
               chance(2)) {
        return request_serve(xl, call, op, args, reply);
    }
    sleep_ms(2 * HOLD_MS);
    return -ENOTCONN;
}

void strike_arm(enum strike_kind kind)
{
    strike = (struct strike){ .kind = kind, .odds = 2 + chance(4) };
    strike.aim = chance(2) ? chance(AIM_OTHER) : is_for_heal() ? AIM_UNMARKING : AIM_NAMES;
    request_hook = request_strike;
}

bool strike_has_hit(void)
{
    return strike.victim;
}

unsigned strike_disarm(void)
{
    while (strike.victim && !strike.has_crashed)
        sleep_ms(HOLD_MS);
    request_hook = NULL;
    return strike.victim;
}

/* --- a run ------------------------------------------------------------------------------------ */

static void applications_work(void)
{
    struct client_host *client = &clients[chance(client_count)];

    if (focus == FOCUS_DATA && chance(4))
        workload_rewrite(client);
    else
        workload_run(client, 1 + chance(STEPS_MAX));
}

static void victim_boot(unsigned host)
{
    if (host >= FIRST_CLIENT)
        client_mount(&clients[host - FIRST_CLIENT]);
    else if (host)
        server_boot(host);
    sleep_ms(RECONNECT_MS);
}

/* Leaves one or two sinks, or copies that are all dirty. */
static void replicas_diverge(void)
{
    const unsigned count = pool_volume()->brick_count;
    const unsigned first = chance(count), last = chance(3) ? first + count - 1 : first;

    if (first == last)
        fault_crash(admin_server(first), false);
    applications_work();
    for (unsigned i = first; i <= last && first != last; i++)
        fault_crash(admin_server(i % count), true);
    for (unsigned i = first; i <= last; i++)
        server_boot(admin_server(i % count));
    sleep_ms(RECONNECT_MS);
    if (chance(4))
        applications_work();
    sleep_ms(chance(3000));
}

static void heal_strike(void)
{
    fault_crash(HEALER, false);
    replicas_diverge();
    strike_arm(chance(4) ? STRIKE_HEAL_SERVER : STRIKE_HEALER);
    server_boot(HEALER);
    for (unsigned ms = 0; ms < HEAL_MS && !strike_has_hit(); ms += 500)
        sleep_ms(500);
}

static void change_strike(void)
{
    strike_arm(chance(2) ? STRIKE_CLIENT : STRIKE_SERVER);
    for (unsigned left = STEPS_MAX; left > 0 && !strike_has_hit(); left--)
        applications_work();
}

void strikes_run(void)
{
    static const struct shape shapes[] = {
        { 1, 3, 0, 0 }, { 1, 3, 0, 0 }, { 1, 3, 0, 0 },
        { 1, 3, 1, 0 }, { 2, 3, 0, 0 }, { 1, 3, 0, 1 },
    };

    focus = chance(2) ? FOCUS_DATA : FOCUS_NONE;
    run_begin(shapes[chance(ARRAY_SIZE(shapes))], false);
    workload_prepare();
    disturbance_begin();
    for (unsigned round = 0; round < ROUNDS; round++) {
        (chance(2) ? heal_strike : change_strike)();
        const unsigned victim = strike_disarm();
        sleep_ms(chance(2000));
        for (unsigned left = chance(4); left > 0; left--)
            applications_work();
        victim_boot(victim);
    }
    run_verify();
}
