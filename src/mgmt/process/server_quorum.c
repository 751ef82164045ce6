/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/process/server_quorum.h"

#include <stdlib.h>
#include <string.h>

#include "core/log.h"
#include "mgmt/pool/peers.h"
#include "mgmt/process/bricks.h"

enum {
    GRACE_S = 10 /* outlasts a restart of glusterd, here or on a peer */
};

bool server_quorum_applies(const struct volume *volume)
{
    const char *type = volume_option(volume, "cluster.server-quorum-type");

    return type && strcmp(type, "server") == 0;
}

bool server_quorum_is_met(const struct config *config, unsigned reachable, unsigned total)
{
    const char *ratio = option_set_get(&config->options, "cluster.server-quorum-ratio");

    if (reachable == total)
        return true;
    return ratio ? 100.0 * reachable >= strtod(ratio, NULL) * total : 2 * reachable > total;
}

/* Servers that `pool survive` has suspended do not count; those that run GlusterFS do. */
static bool is_met(struct peers *peers, const struct config *config)
{
    unsigned total = 0, reachable = 0;

    for (unsigned i = 0; i < config->members.count; i++) {
        const struct member *member = &config->members.list[i];
        if (member->is_suspended)
            continue;
        total++;
        reachable += gfid_equal(&member->node, &config->node) ||
                     peers_state(peers, &member->node, NULL) != PEER_DOWN;
    }
    return server_quorum_is_met(config, reachable, total);
}

static void change_log(const struct config *config, enum server_quorum quorum)
{
    for (unsigned i = 0; i < config->volume_count; i++) {
        const struct volume *volume = config->volumes[i];
        if (volume->status != VOLUME_STARTED || !server_quorum_applies(volume))
            continue;
        if (quorum == SERVER_QUORUM_MET)
            log_info("management", 0, "server quorum is met for volume %s", volume->name);
        else if (quorum == SERVER_QUORUM_LOST)
            log_error("management", 0, "server quorum is lost for volume %s: stopping its bricks",
                      volume->name);
    }
}

enum server_quorum server_quorum_update(struct glusterd *glusterd, const struct config *config)
{
    enum server_quorum quorum = SERVER_QUORUM_MET;

    if (is_met(glusterd->peers, config)) {
        glusterd->quorum_grace_ns = 0;
    } else {
        if (!glusterd->quorum_grace_ns)
            glusterd->quorum_grace_ns = env_now_ns() + GRACE_S * NS_PER_S;
        quorum = env_now_ns() < glusterd->quorum_grace_ns ? SERVER_QUORUM_DOUBTFUL
                                                          : SERVER_QUORUM_LOST;
    }
    if (glusterd->bricks && bricks_set_quorum(glusterd->bricks, quorum))
        change_log(config, quorum);
    return quorum;
}
