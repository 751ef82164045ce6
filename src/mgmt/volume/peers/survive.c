/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* pool-survive: continues a pool that has lost its majority. The missing servers stay members but
 * have no vote until they are back. This is the one change that no majority has agreed to. */
#include <errno.h>

#include "mgmt/command/change.h"
#include "mgmt/command/servers.h"
#include "mgmt/pool/peers.h"
#include "mgmt/volume/commands.h"

struct surviving {
    struct change change; /* its `next` has the missing servers suspended */
    bool overrules;       /* a peer that has diverged; then, the highest of theirs: */
    uint64_t recoveries, index;
};

static int host_suspend(struct surviving *surviving, const char *host)
{
    struct change *change = &surviving->change;
    struct member *member = NULL;
    struct peer_hello hello;
    gfid_t node;

    if (host[0] && server_of_host(change->glusterd, host, &node) == 0)
        member = members_find(&change->next->members, &node);
    if (!member || gfid_equal(&node, &change->next->node))
        return refuse(change, "%s is not a peer of this server", host);
    const enum peer_state state = peers_state(change->glusterd->peers, &node, &hello);
    if (peer_is_usable(state) || state == PEER_GLUSTERFS || state == PEER_TOO_OLD ||
        (state == PEER_REJECTED && hello.epoch.number > 0 && hello.lists_us))
        return refuse(change, "%s is running", host);
    if (state == PEER_DIVERGED) {
        if (!command_truth(change->request, "force"))
            return refuse(change,
                          "%s has changed the configuration on its own. To discard its "
                          "changes, add 'force'",
                          host);
        surviving->overrules = true;
        surviving->recoveries = MAX(surviving->recoveries, hello.epoch.recoveries);
        surviving->index = MAX(surviving->index, hello.index);
    }
    member->is_suspended = true;
    return 0;
}

/* Raft's rule for votes: only the survivor with the latest log has all that the others have. */
static int latest_check(struct change *change)
{
    const struct members *members = &change->next->members;
    const struct log_status ours = pool_status(change->glusterd->pool);
    struct peer_hello hello;

    for (unsigned i = 0; i < members->count; i++)
        if (peers_state(change->glusterd->peers, &members->list[i].node, &hello) == PEER_UP &&
            (hello.log.last_term > ours.last_term ||
             (hello.log.last_term == ours.last_term && hello.log.last > ours.last)))
            return refuse(change, "%s has a later configuration: run the command there",
                          members->list[i].names[0]);
    return 0;
}

/* Starts from `latest`: a missing server may have acknowledged an entry that is pending here. */
static int lineage_make(const struct config *logged, const struct config *latest,
                        struct config **ret_next, void *arg)
{
    struct surviving *surviving = arg;
    const struct members *wanted = &surviving->change.next->members;

    if (!gfid_equal(&logged->members.epoch.id, &wanted->epoch.id) ||
        !members_find(&latest->members, &latest->node))
        return refuse(&surviving->change, "The pool's members are changing");
    struct config *next = *ret_next = config_copy(latest);
    if (!next)
        return -ENOMEM;
    for (unsigned i = 0; i < next->members.count; i++) {
        const struct member *member = members_find(wanted, &next->members.list[i].node);
        next->members.list[i].is_suspended = !member || member->is_suspended;
    }
    struct epoch *epoch = &next->members.epoch;
    epoch_advance(epoch);
    gfid_generate(&epoch->lineage);
    epoch->recoveries = MAX(epoch->recoveries, surviving->recoveries) + 1;
    epoch->fork_index = MAX(latest->index, surviving->index);
    next->index = epoch->fork_index + 1;
    return 0;
}

static int survive(struct surviving *surviving)
{
    struct change *change = &surviving->change;
    struct glusterd *glusterd = change->glusterd;
    const json_t *hosts = json_object_get(change->request, "hosts");
    FLOCK(&glusterd->changing);

    int ret = change_begin(change);
    if (ret < 0)
        return ret;
    struct member *self = members_find(&change->next->members, &change->next->node);
    if (!self || config_is_alone(change->next))
        return refuse(change, "This server has no peers");
    const bool had_majority = peers_have_majority(glusterd->peers, change->next);
    self->is_suspended = false;
    for (size_t i = 0; i < json_array_size(hosts) && ret == 0; i++)
        ret = host_suspend(surviving, json_string_value(json_array_get(hosts, i)) ?: "");
    if (ret < 0)
        return ret;
    if (members_are_unformed(&change->next->members))
        return peers_form(glusterd->peers, change->next, false);
    if (had_majority && !surviving->overrules)
        return refuse(change, "The pool has a majority and takes changes as it is");
    if (!peers_have_majority(glusterd->peers, change->next))
        return -ENOLINK;
    ret = latest_check(change);
    return ret < 0 ? ret : pool_replace(glusterd->pool, NULL, true, lineage_make, surviving);
}

json_t *pool_survive(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    struct surviving surviving = { .change = change_of(glusterd, request, NULL) };

    int ret = survive(&surviving);
    if (ret == 0)
        peers_refresh(glusterd->peers);
    json_t *reply = change_answer(&surviving.change, ret);
    change_fini(&surviving.change);
    return reply;
}
