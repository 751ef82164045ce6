/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Decides whether the pool can take a change now, and tells the user why not. Raft alone keeps the
 * log safe; these checks make a refusal prompt and certain. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/pool/peer_parts.h"

enum {
    CATCH_UP_LIMIT_S = 5,
    FORM_POLL_MS = 100,
    NAMES_SIZE = 1024
};

bool peers_have_majority(struct peers *peers, const struct config *config)
{
    unsigned voters = 0, connected = 0;

    for (unsigned i = 0; i < config->members.count; i++) {
        const struct member *member = &config->members.list[i];
        if (member->is_suspended)
            continue;
        voters++;
        connected += gfid_equal(&member->node, &config->node) ||
                     peer_is_usable(peers_state(peers, &member->node, NULL));
    }
    return connected > voters / 2;
}

/* Lists the peers whose state is in a range. Returns whether there are any. */
static bool names_in(struct peers *peers, enum peer_state first, enum peer_state last,
                     char names[NAMES_SIZE])
{
    AUTO(config) config = pool_get(peers->glusterd->pool);

    names[0] = '\0';
    for (unsigned i = 0; i < config->members.count; i++) {
        const struct member *member = &config->members.list[i];
        const enum peer_state state = peers_state(peers, &member->node, NULL);
        const size_t used = strlen(names);
        if (!gfid_equal(&member->node, &config->node) && state >= first && state <= last)
            snprintf(names + used, NAMES_SIZE - used, "%s%s", used ? " " : "", member->names[0]);
    }
    return names[0];
}

int peers_may_commit(struct peers *peers)
{
    AUTO(config) config = pool_get(peers->glusterd->pool);
    char names[NAMES_SIZE];

    if (members_are_unformed(&config->members) || !peers_have_majority(peers, config) ||
        names_in(peers, PEER_GLUSTERFS, PEER_GLUSTERFS, names))
        return -ENOLINK;
    return 0;
}

static const struct member *peer_with_failing_log(struct peers *peers, const struct config *config,
                                                  struct peer_hello *ret_hello)
{
    for (unsigned i = 0; i < config->members.count; i++)
        if (peer_is_usable(peers_state(peers, &config->members.list[i].node, ret_hello)) &&
            ret_hello->log.error)
            return &config->members.list[i];
    return NULL;
}

json_t *peer_explain_rejection(const char *host)
{
    return json_sprintf("%s lists this server, but does not trust its new key. To rejoin the pool, "
                        "run 'gluster peer probe' with this server's name on %s",
                        host, host);
}

json_t *peers_explain(struct peers *peers)
{
    AUTO(config) config = pool_get(peers->glusterd->pool);
    const bool is_unformed = members_are_unformed(&config->members);
    struct peer_hello hello;
    const struct member *failing = peer_with_failing_log(peers, config, &hello);
    char names[NAMES_SIZE];

    if (names_in(peers, PEER_GLUSTERFS, PEER_GLUSTERFS, names))
        return json_sprintf("The pool takes no changes until all of its servers run Mortar. "
                            "GlusterFS runs on: %s",
                            names);
    if ((is_unformed || !peers_have_majority(peers, config)) &&
        names_in(peers, PEER_TOO_OLD, PEER_TOO_OLD, names))
        return json_sprintf("Quorum not met: Mortar 0.8 or earlier runs on %s. %s", names,
                            PEER_UPGRADE_ADVICE);
    if (is_unformed && names_in(peers, PEER_REJECTED, PEER_REJECTED, names))
        return json_sprintf("This server is not part of the pool's log. To give it the pool's "
                            "configuration, probe it from one of: %s. There, run 'gluster peer "
                            "probe' with this server's name",
                            names);
    if (is_unformed && peers->difference[0])
        return json_sprintf("%s. Run 'gluster pool adopt files' on the server whose configuration "
                            "is right",
                            peers->difference);
    if ((is_unformed || !peers_have_majority(peers, config)) &&
        names_in(peers, PEER_DOWN, PEER_DIVERGED, names))
        return json_sprintf("Quorum not met: %s. Not available: %s. To continue without them, make "
                            "sure that they are down and run 'gluster pool survive without %s'",
                            is_unformed ? "forming the pool needs all of its servers"
                                        : "a change needs a majority of the pool's servers",
                            names, names);
    if (failing)
        return json_sprintf("%s cannot write the pool's log: %s", failing->names[0],
                            strerror(-hello.log.error));
    return json_string("The pool's servers have not agreed on a leader yet. Try again");
}

/* Whether nothing keeps the pool from forming within a moment. */
static bool is_forming(struct peers *peers)
{
    AUTO(config) config = pool_get(peers->glusterd->pool);
    char names[NAMES_SIZE];

    return members_are_unformed(&config->members) && !peers->difference[0] &&
           !names_in(peers, PEER_DOWN, PEER_DIVERGED, names);
}

void peers_catch_up(struct peers *peers)
{
    struct pool *pool = peers->glusterd->pool;
    struct peer_hello hello;

    peers_refresh(peers);
    const uint64_t until_ns = env_now_ns() + CATCH_UP_LIMIT_S * NS_PER_S;
    while (is_forming(peers) && env_now_ns() < until_ns)
        env_sleep(FORM_POLL_MS * NS_PER_MS);
    AUTO(config) config = pool_get(pool);
    for (unsigned i = 0; i < config->members.count; i++)
        if (peer_is_usable(peers_state(peers, &config->members.list[i].node, &hello)) &&
            hello.epoch.number > 0 && !hello.is_joinable)
            (void)pool_await(pool, &hello.epoch, hello.index, until_ns); /* or it gets -ESTALE */
}

bool peers_is_leader(struct glusterd *glusterd, const struct config *config)
{
    if (config_is_alone(config))
        return true;
    const unsigned number = pool_status(glusterd->pool).leader;
    return number && number <= config->members.count &&
           gfid_equal(&config->members.list[number - 1].node, &config->node) &&
           peers_may_commit(glusterd->peers) == 0;
}
