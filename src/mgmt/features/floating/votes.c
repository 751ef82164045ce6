/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Promises: a server votes for one holder of an address at a time, also across its own restart. Any
 *           two majorities share a server, so no two servers have a lease at once. */
#include <errno.h>
#include <stdlib.h>

#include "mgmt/features/floating/state.h"
#include "mgmt/pool/peers.h"
#include "rpc/json_fields.h"

/* --- voting ----------------------------------------------------------------------------------- */

static bool may_promise(const struct floating_address *address, const gfid_t *node, bool holds)
{
    if (gfid_equal(node, &address->promised_node) || env_now_ns() >= address->promised_until_ns)
        return true;
    /* A running lease shows that a forgotten promise has given nobody else a majority. */
    return gfid_is_null(&address->promised_node) && holds;
}

static void clients_note(struct floating_address *address, const json_t *request)
{
    json_t *clients = json_incref(json_object_get(request, "clients"));

    if (!clients)
        return;
    json_decref(address->clients);
    address->clients = clients;
}

static bool vote(struct floating_address *address, const json_t *request)
{
    AUTO(config) config = pool_get(address->glusterd->pool);
    const gfid_t node = uuid_field(request, "node");

    if (!gfid_equal(&node, &address->record.node) ||
        (uint64_t)field_number(request, "epoch") < config->members.epoch.number)
        return false;
    address->heard_ns = env_now_ns();
    if (!may_promise(address, &node, command_truth(request, "holds")))
        return false;
    address->promised_node = node;
    address->promised_tenure = field_number(request, "tenure");
    address->promised_until_ns = env_now_ns() + PROMISE_MS * NS_PER_MS;
    clients_note(address, request);
    return true;
}

json_t *address_vote_here(const json_t *request, void *arg)
{
    struct floating_address *address = floating_find(field_text(request, "address"));

    (void)arg;
    if (!command_truth(request, "returns"))
        return json_pack("{s:i, s:b}", "ret", 0, "granted", address && vote(address, request));
    if (address && address->promised_tenure == field_number(request, "tenure")) {
        address->promised_until_ns = 0;
        clients_note(address, request);
        alarm_ring(&address->alarm);
    }
    return command_ok();
}

/* --- asking ----------------------------------------------------------------------------------- */

/* It outlives its caller, who does not wait for the servers beyond a majority. */
struct ballot {
    struct glusterd *glusterd;
    struct config *config;
    struct fgroup legs;
    json_t *request;
    uint64_t until_ns;
    unsigned next_member, voters, votes;
};

static unsigned open_ballots;

static void ballot_free(void *arg)
{
    struct ballot *ballot = arg;

    config_unref(ballot->config);
    json_decref(ballot->request);
    free(ballot);
    open_ballots--;
}

static bool is_won(void *arg)
{
    const struct ballot *ballot = arg;

    return ballot->votes > ballot->voters / 2;
}

/* Not with server_call, whose steps wait until the peer's disk has the latest change. */
static void member_ask(void *arg)
{
    struct ballot *ballot = arg;
    const struct member *member = &ballot->config->members.list[ballot->next_member++];
    json_auto_t *step = json_pack("{s:s, s:O}", "command", "step", "request", ballot->request);
    json_auto_t *outer = NULL;

    if (gfid_equal(&member->node, &ballot->config->node))
        outer = json_pack("{s:o}", "reply", address_vote_here(ballot->request, NULL));
    else if (peers_call(ballot->glusterd->peers, &member->node, step, ballot->until_ns, &outer) < 0)
        return;
    if (!member->is_suspended && command_truth(json_object_get(outer, "reply"), "granted"))
        ballot->votes++;
}

static bool ballot_run(struct floating_address *address, bool returns, uint64_t until_ns)
{
    AUTO(config) config = pool_get(address->glusterd->pool);

    if (config_is_alone(config))
        return true;
    struct ballot *ballot = malloc(sizeof(*ballot));
    if (!ballot)
        return false;
    *ballot = (struct ballot){ address->glusterd, config_ref(config), .until_ns = until_ns };
    ballot->request = json_pack("{s:s, s:s, s:o, s:I, s:I, s:b, s:b, s:O*}", "command",
                                "address-vote", "address", address->record.name, "node",
                                uuid_to_json(&config->node), "epoch",
                                (json_int_t)config->members.epoch.number, "tenure", address->tenure,
                                "holds", floating_is_held(address), "returns", returns, "clients",
                                address->clients);
    open_ballots++;
    fgroup_init_owned(&ballot->legs, 0, ballot_free, ballot);
    for (unsigned i = 0; i < config->members.count; i++) {
        ballot->voters += !config->members.list[i].is_suspended;
        (void)fgroup_start(&ballot->legs, "address vote", member_ask, ballot); /* one vote less */
    }
    fgroup_wait(&ballot->legs, is_won, ballot);
    const bool has_majority = is_won(ballot);
    fgroup_fini(&ballot->legs);
    return has_majority;
}

bool votes_collect(struct floating_address *address, uint64_t until_ns)
{
    while (!address->tenure)
        env_random(&address->tenure, sizeof(address->tenure));
    return ballot_run(address, false, until_ns);
}

void votes_return(struct floating_address *address)
{
    ballot_run(address, true, env_now_ns() + VOTE_MS * NS_PER_MS);
}

void votes_drain(void)
{
    while (open_ballots > 0)
        env_sleep(RETRY_MS * NS_PER_MS);
}
