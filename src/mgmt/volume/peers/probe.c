/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* peer-probe and peer-detach: changes of the pool's list of members. */
#include <errno.h>
#include <stdio.h>

#include "mgmt/command/change.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/records/placement.h"
#include "mgmt/config/records/secure.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/feature.h"
#include "mgmt/pool/peers.h"
#include "mgmt/volume/commands.h"
#include "mgmt/volume/lifecycle/logins.h"

enum {
    JOIN_LIMIT_S = 20,
    LEAVE_LIMIT_S = 10,
    POLL_MS = 100,
    NOTE_LOCAL = 1, /* what --xml shows beside each of these results */
    NOTE_KNOWN = 2,
    STATUS_HAS_BRICKS = -255,
};

/* --- probe ------------------------------------------------------------------------------------ */

struct probing {
    struct change change;
    const char *host;
    struct peer_hello hello;
    bool was_known;
};

static int self_add(struct probing *probing)
{
    struct change *change = &probing->change;
    const char *bound = change->glusterd->paths.bind;
    const bool is_bound = bound && strcmp(bound, "0.0.0.0") != 0 && strcmp(bound, "::") != 0;
    struct members *members = &change->next->members;
    struct member *self = members_find(members, &change->next->node);

    if (!self && !(self = members_add(members, &change->next->node)))
        return -ENOMEM;
    snprintf(self->key, sizeof(self->key), "%s", pool_key(change->glusterd->pool));
    if (self->name_count == 0 && member_add_name(self, is_bound ? bound : probing->hello.our_name))
        return refuse(change, "%s has no name for this server", probing->host);
    return 0;
}

struct succession {
    gfid_t from, to;
};

static void entry_hand_over(struct snapshot_entry *entry, const void *arg)
{
    const struct succession *succession = arg;

    if (gfid_equal(&entry->node, &succession->from))
        entry->node = succession->to;
}

/* A new installation under a member's name takes over its bricks, disks and snapshots. */
static int member_replace(struct config *next, struct member *member, const gfid_t *node)
{
    for (unsigned i = 0; i < next->volume_count; i++) {
        struct volume *volume = volume_copy(next->volumes[i]);
        if (!volume || config_put_volume(next, volume) < 0)
            return -ENOMEM;
        for (unsigned j = 0; j < volume->brick_count; j++)
            if (gfid_equal(&volume->bricks[j].node, &member->node))
                volume->bricks[j].node = *node;
    }
    const struct succession succession = { member->node, *node };
    const int ret = pool_disks_hand_over(next, &succession.from, node);
    member->node = *node;
    return ret ?: snapshots_edit_entries(next, entry_hand_over, &succession);
}

/* member: the one with the server's UUID, else the one with its name, else NULL. The server gets
 * its vote once it has the configuration, so a failed probe cannot cost the pool its majority. */
static int member_admit(struct probing *probing, struct member *member)
{
    struct change *change = &probing->change;
    const struct peer_hello *hello = &probing->hello;
    const bool is_returning = member && gfid_equal(&member->node, &hello->node);
    const bool is_in_other_pool = hello->epoch.number > 0 &&
                                  !gfid_equal(&hello->epoch.pool,
                                              &change->next->members.epoch.pool);

    if (peer_hello_is_too_old(hello))
        return refuse(change, "%s " PEER_TOO_OLD_TEXT ": install this release there first",
                      probing->host);
    if (*hello->unaccepted_address)
        return refuse(change, "%s does not accept this pool. On %s, run: gluster peer accept %s",
                      probing->host, probing->host, hello->unaccepted_address);
    if (hello->is_unused && !hello->is_joinable)
        return refuse(change,
                      "%s accepts a probe only from a port below 1024 and, with "
                      "secure-access, from a server whose certificate it trusts",
                      probing->host);
    if (!hello->is_joinable && !(is_returning && !is_in_other_pool && hello->lists_us))
        return refuse(change,
                      "%s is either already part of another cluster or having volumes configured%s",
                      probing->host,
                      hello->epoch.number > 0 && change->next->volume_count == 0 &&
                              config_is_alone(change->next)
                          ? ". To join its pool, run 'gluster peer probe' there"
                          : "");
    if (member && peer_is_usable(peers_state(change->glusterd->peers, &member->node, NULL)))
        return refuse(change, "%s has the name or the UUID of the connected peer %s", probing->host,
                      member->names[0]);
    if (members_find_key(&change->next->members, hello->key))
        return refuse(change, "%s is a clone of a member: empty its /var/lib/glusterd first",
                      probing->host);
    if (member && !is_returning && member_replace(change->next, member, &hello->node) < 0)
        return -ENOMEM;
    if (!member && !(member = members_add(&change->next->members, &hello->node)))
        return refuse(change, "A pool can have at most %d servers", MEMBERS_MAX);
    memcpy(member->key, hello->key, sizeof(member->key));
    member->is_suspended = true;
    return self_add(probing);
}

static int probe_prepare(struct change *change)
{
    struct probing *probing = container_of(change, struct probing, change);
    const struct peer_hello *hello = &probing->hello;
    struct members *members = &change->next->members;
    struct member *member = members_find(members, &hello->node);
    struct member *named = members_find_name(members, probing->host);
    const bool is_member = member && strcmp(member->key, hello->key) == 0;

    if (gfid_equal(&hello->node, &change->next->node))
        return refuse(change, "Peer uuid (host %s) is same as local uuid", probing->host);
    if (hello->epoch.number > 0 && hello->lists_us && !hello->accepts_us) {
        json_auto_t *advice = peer_explain_rejection(probing->host);
        return advice ? refuse(change, "%s", json_string_value(advice)) : -ENOMEM;
    }
    if (members_are_unformed(members)) {
        probing->was_known = member && member == named;
        return probing->was_known ? 0 : -ENOLINK;
    }
    if (named && named != member && (member || gfid_equal(&named->node, &change->next->node)))
        return refuse(change, "%s is the name of another server of this pool", probing->host);
    probing->was_known = is_member && named;
    int ret = is_member ? 0 : member_admit(probing, member ? member : named);
    if (ret == 0 && member_add_name(members_find(members, &hello->node), probing->host) < 0)
        return refuse(change, "A server can have at most %d valid names", MEMBER_NAMES_MAX);
    return ret;
}

json_t *peers_refresh_here(const json_t *request, void *arg)
{
    (void)request;
    peers_refresh(((struct glusterd *)arg)->peers);
    return command_ok();
}

static bool has_vote(struct glusterd *glusterd, const gfid_t *node)
{
    AUTO(config) now = pool_get(glusterd->pool);
    const struct member *member = members_find(&now->members, node);

    return member && !member->is_suspended;
}

/* Until the new member votes, and every server has connected to it. */
static int join_await(struct probing *probing)
{
    struct glusterd *glusterd = probing->change.glusterd;
    const uint64_t until_ns = env_now_ns() + JOIN_LIMIT_S * NS_PER_S;

    while (!has_vote(glusterd, &probing->hello.node)) {
        if (env_now_ns() >= until_ns)
            return refuse(&probing->change,
                          "%s has not joined yet: its glusterd.log says why. It joins as soon as "
                          "it can, unless it is detached",
                          probing->host);
        peers_refresh(glusterd->peers);
        if (peers_restore_votes(glusterd->peers) < 0 || !has_vote(glusterd, &probing->hello.node))
            env_sleep(POLL_MS * NS_PER_MS);
    }
    json_decref(
        servers_call(glusterd, NULL, json_pack("{s:s}", "command", "peers-refresh"), until_ns));
    return 0;
}

static json_t *already_known(const struct glusterd *glusterd, const char *host)
{
    return json_pack("{s:i, s:i, s:o}", "ret", 0, "errno", NOTE_KNOWN, "note",
                     json_sprintf("Host %s port %u already in peer list", host,
                                  glusterd->paths.listen_port));
}

static json_t *not_reached(struct glusterd *glusterd, const char *host, int error)
{
    AUTO(config) now = pool_get(glusterd->pool);

    if (members_find_name(&now->members, host))
        return already_known(glusterd, host);
    if (error == -EPROTONOSUPPORT)
        return command_error(-1, -error, "%s runs GlusterFS: install Mortar there first", host);
    return command_error(-1, ENOTCONN, "Probe returned with %s", strerror(ENOTCONN));
}

json_t *peer_probe(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    const char *host = command_text(request, "host", "");
    struct probing probing = { .change = change_of(glusterd, request, NULL), .host = host };

    if (host_is_floating(glusterd, host))
        return command_error(-1, EINVAL, FLOATING_HOST_REFUSAL, host);
    if (host[0] && host_is_local(&glusterd->paths, host))
        return json_pack("{s:i, s:i, s:s}", "ret", 0, "errno", NOTE_LOCAL, "note",
                         "Probe on localhost not needed");
    int ret = host[0] ? peers_visit(glusterd->peers, host, &probing.hello) : -ENOENT;
    if (ret < 0)
        return not_reached(glusterd, host, ret);
    ret = change_run(&probing.change, probe_prepare);
    if (ret == 0 && !probing.was_known)
        ret = join_await(&probing);
    if (ret == 0 && secure_state(probing.change.next) != POOL_OPEN)
        change_await_rules(&probing.change, NULL);
    json_t *reply = ret == 0 && probing.was_known ? already_known(glusterd, host)
                                                  : change_answer(&probing.change, ret);
    change_fini(&probing.change);
    return reply;
}

/* --- detach ----------------------------------------------------------------------------------- */

struct detaching {
    struct change change;
    const char *host;
    gfid_t node;
    bool was_connected;
};

static int detach_prepare(struct change *change)
{
    struct detaching *detaching = container_of(change, struct detaching, change);
    struct config *next = change->next;
    struct member *self = members_find(&next->members, &next->node);

    if (!self || !members_find(&next->members, &detaching->node))
        return refuse(change, "%s is not part of cluster", detaching->host);
    for (unsigned i = 0; i < next->volume_count; i++) {
        if (!server_has_brick(&detaching->node, next->volumes[i]))
            continue;
        change->status = STATUS_HAS_BRICKS;
        return refuse(change,
                      "Peer %s hosts one or more bricks. If the peer is in not recoverable state "
                      "then use either replace-brick or remove-brick command with force to remove "
                      "all bricks from the peer and attempt the peer detach again.",
                      detaching->host);
    }
    for_each_feature(feature) {
        const int ret = feature->detach ? feature->detach(change, &detaching->node, detaching->host)
                                        : 0;
        if (ret < 0)
            return ret;
    }
    detaching->was_connected = server_is_connected(change->glusterd, &detaching->node);
    self->is_suspended = false; /* the pool keeps a voter */
    members_remove(&next->members, &detaching->node);
    return logins_revoke(next);
}

/* So that it can be probed again at once. A visit fails while it renews its key. */
static void leave_await(struct peers *peers, const char *host)
{
    const uint64_t until_ns = env_now_ns() + LEAVE_LIMIT_S * NS_PER_S;
    struct peer_hello hello;

    while ((peers_visit(peers, host, &hello) < 0 || hello.lists_us) && env_now_ns() < until_ns)
        env_sleep(POLL_MS * NS_PER_MS);
}

json_t *peer_detach(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    const char *host = command_text(request, "host", "");
    struct detaching detaching = { .change = change_of(glusterd, request, NULL), .host = host };
    AUTO(config) now = pool_get(glusterd->pool);

    if (!host[0] || server_identify(glusterd, host, &detaching.node) < 0)
        return command_error(-1, ENOTCONN, "%s is not part of cluster", host);
    if (gfid_equal(&detaching.node, &now->node))
        return command_error(-1, NOTE_LOCAL, "%s is localhost", host);
    int ret = change_run(&detaching.change, detach_prepare);
    if (ret == 0 && detaching.was_connected)
        leave_await(glusterd->peers, host);
    if (ret == 0 && logins_await(glusterd) < 0)
        ret = refuse(&detaching.change,
                     "%s is detached, but still has access to the volumes. Their passwords change "
                     "as soon as the pool takes changes",
                     host);
    json_t *reply = change_answer(&detaching.change, ret);
    if (ret == 0)
        change_note_unreached(&detaching.change, SERVICES_KEEP "accepting the detached server",
                              reply);
    change_fini(&detaching.change);
    return reply;
}
