/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Gives checksums to each volume with redundancy whose owner has not decided. A volume gets them
 * in the change that creates it or gives it redundancy. The leader converts all others. */
#include "core/log.h"
#include "core/version.h"
#include "mgmt/command/oldest_release.h"
#include "mgmt/command/recall.h"
#include "mgmt/features/bitrot/bitrot.h"
#include "mgmt/pool/peers.h"
#include "rpc/json_fields.h"

static bool has_brick_on(const struct volume *volume, const gfid_t *node)
{
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (gfid_equal(&volume->bricks[i].node, node))
            return true;
    return false;
}

/* A server that is down matters only for its own bricks, which may still run. */
static bool servers_are_ready(struct glusterd *glusterd, const struct config *config,
                              const struct volume *volume)
{
    for (unsigned i = 0; i < config->members.count; i++) {
        const gfid_t *node = &config->members.list[i].node;
        if (gfid_equal(node, &config->node))
            continue;
        const enum peer_state state = peers_state(glusterd->peers, node, NULL);
        if (state == PEER_DOWN ? has_brick_on(volume, node) : !peer_is_usable(state))
            return false;
    }
    return true;
}

/* --- in a change ------------------------------------------------------------------------------ */

/* Only a new volume has no files, and only a new replica has made clients return their leases. */
static bool may_begin_at_once(const struct change *change, const struct volume *before)
{
    return before ? volume_set_size(before) == 1
                  : field_is(change->request, "command", "volume-create");
}

static int volume_follow(struct change *change, const struct volume *before, struct volume *after)
{
    bitrot_default_end_if_unwanted(after);
    if (!bitrot_is_due(after))
        return 0;
    if (before && bitrot_is_on(before)) /* the option has been reset */
        return bitrot_default_keep(after);
    if (!before && option_set_get(&after->others, BITROT_KEPT_LINE)) /* a clone has them already */
        return generation_renew(after, BITROT_LINE) ?: bitrot_default_keep(after);
    if (!may_begin_at_once(change, before) ||
        !servers_are_ready(change->glusterd, change->next, after))
        return 0;
    return bitrot_generation_renew(after) ?: bitrot_default_keep(after);
}

int bitrot_default_check(struct change *change)
{
    int ret = 0;

    /* A changed volume is the change's own copy. */
    for_each_changed_volume(pair, change)
        if (ret == 0 && pair.after)
            ret = volume_follow(change, pair.before, (struct volume *)pair.after);
    return ret;
}

/* --- older volumes ---------------------------------------------------------------------------- */

static int conversion_prepare(struct change *change)
{
    if (!change->volume || !bitrot_is_due(change->volume))
        return refuse(change, "Volume %s has changed", change->name);
    return leases_recall(change, RECALL_ALL)
               ?: bitrot_generation_renew(change->volume) ?: bitrot_default_keep(change->volume);
}

static void volume_convert(struct glusterd *glusterd, const char *name)
{
    json_auto_t *request = json_pack("{s:s}", "volume", name);
    CHANGE change = change_of(glusterd, request, NULL);

    if (change_run(&change, conversion_prepare) == 0)
        log_info("bitrot", 0, "volume %s gets checksums in the background", name);
    else
        log_warn("bitrot", 0, "volume %s gets no checksums yet: %s", name,
                 change.message ?: "the configuration cannot be changed");
}

/* The bricks read all their files, which would slow down the heals of an upgrade. */
static bool upgrade_is_over(struct glusterd *glusterd, const char *name)
{
    struct release oldest;

    if (pool_oldest_release(glusterd, &oldest) < 0)
        return false;
    if (!release_is_before(oldest.name, MORTAR_VERSION))
        return true;
    log_info("bitrot", 0, "volume %s gets no checksums while the pool runs Mortar %s", name,
             oldest.name);
    return false;
}

bool bitrot_default_review(struct glusterd *glusterd, const json_t *report)
{
    AUTO(config) config = pool_get(glusterd->pool);

    if (!report || !peers_is_leader(glusterd, config) || field_is_known(report, "restart"))
        return false;
    for (unsigned i = 0; i < config->volume_count; i++)
        if (bitrot_is_due(config->volumes[i]) &&
            servers_are_ready(glusterd, config, config->volumes[i]) &&
            upgrade_is_over(glusterd, config->volumes[i]->name))
            volume_convert(glusterd, config->volumes[i]->name);
    return false;
}
