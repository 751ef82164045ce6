/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Findings about slow disks and links. */
#include <stdlib.h>
#include <string.h>

#include "core/timeout.h"
#include "mgmt/config/records/placement.h"
#include "mgmt/config/records/sideline.h"
#include "mgmt/features/slow/sideline.h"
#include "mgmt/features/slow/slow.h"
#include "mgmt/health/redundancy.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

enum {
    CHECK_SLOW_MS = 200,
    CHECK_FACTOR = 10,
    SYNCS_SLOW_S = 20,
};

/* --- disks ------------------------------------------------------------------------------------ */

static bool checks_are_slow(const json_t *bricks, long long own_ms, long long *ret_best_ms)
{
    *ret_best_ms = own_ms;
    for (size_t i = 0; i < json_array_size(bricks); i++)
        if (field_is(json_array_get(bricks, i), "role", "data"))
            *ret_best_ms = MIN(*ret_best_ms, command_number(json_array_get(bricks, i),
                                                            "disk-latency-ms", own_ms));
    return own_ms >= CHECK_SLOW_MS && own_ms / CHECK_FACTOR >= *ret_best_ms;
}

/* The bricks to compare with. Those of a set have the same load, except for an arbiter. Other slow
 * ones are left out, so that two slow disks do not hide each other. */
static json_t *peers_list(const struct finding *f)
{
    json_t *bricks = f->configured->type == VOLUME_DISTRIBUTE
                         ? report_bricks(f->volume)
                         : json_copy(json_object_get(f->set, "bricks"));

    for (size_t i = json_array_size(bricks); i-- > 0;)
        if (field_number(json_array_get(bricks, i), "sync-slow-ms") > 0)
            json_array_remove(bricks, i);
    return bricks;
}

static void disk_slow(struct finding *f)
{
    const long long check_ms = field_number(f->brick, "disk-latency-ms");
    long long peers;

    if ((check_ms < CHECK_SLOW_MS && !field_number(f->brick, "sync-slow-ms")) ||
        (!field_is(f->brick, "state", "up") && !field_is(f->brick, "state", "sidelined")))
        return;
    json_auto_t *bricks = peers_list(f);
    if (syncs_are_slow(bricks, f->brick, timeout_seconds(SYNCS_SLOW_S) * 1000LL, &peers))
        finding_text(
            f, "The disk of brick %s is slow: a sync takes %lld ms, and %.1f ms on its peers.",
            f->name, field_number(f->brick, "sync-us") / 1000, (double)peers / 1000);
    else if (checks_are_slow(bricks, check_ms, &peers))
        finding_text(f,
                     "The disk of brick %s is slow: a check takes %lld ms, and %lld ms on a peer.",
                     f->name, check_ms, peers);
    else
        return;
    finding_fix(f, field_text(f->brick, "server"), "dmesg --level=err,warn");
    const bool is_used = field_is(f->brick, "state", "up");
    const bool is_held = is_used && sideline_is_allowed(f->configured) &&
                         sideline_has_glusterfs_clients(f->volume);
    finding_advice(f, "%s%sLook for errors and for other users of the disk, or replace it.",
                   is_used ? "Writes wait for it. " : "",
                   is_held ? "It is not sidelined while clients of GlusterFS are connected. " : "");
}

static void replacement_advise(struct finding *f)
{
    const int length = volume_is_managed(f->configured) ? pool_mount_point_length(f->name) : 0;
    AUTO_FREE char *name = strndup(f->name, length > 0 ? (size_t)length : strlen(f->name));
    AUTO_FREE char *word = name ? shell_word(name) : NULL;

    if (word && length > 0)
        finding_fix(f, NULL, "gluster pool drain %s", word);
    else if (word)
        finding_fix(f, NULL, "gluster volume replace-brick %s %s <NEW-BRICK> commit force",
                    f->configured->name, word);
    finding_advice(f, "Do so if the disk stays slow. Once it has stayed fast, the brick returns by "
                      "itself.");
}

static void brick_sidelined(struct finding *f)
{
    const int brick = volume_find_brick(f->configured, f->name);
    const bool is_forced = brick >= 0 && sideline_is_allowed(f->configured) &&
                           sideline_is_forced(f->configured, (unsigned)brick);

    if (field_is(f->brick, "state", "sidelined"))
        finding_text(f, "Brick %s is sidelined %s, so changes have one copy fewer.", f->name,
                     is_forced ? "by " SIDELINE_OPTION : "because its disk was slow");
    else if (is_forced && field_is(f->brick, "state", "up") &&
             sideline_has_glusterfs_clients(f->volume))
        finding_text(f,
                     "Brick %s is named by " SIDELINE_OPTION
                     ", but stays in use while clients of GlusterFS are connected.",
                     f->name);
    else
        return;
    if (is_forced)
        finding_fix(f, NULL, "gluster volume set %s " SIDELINE_OPTION " auto", f->configured->name);
    else
        replacement_advise(f);
}

/* --- links ------------------------------------------------------------------------------------ */

static void link_slow(struct finding *f)
{
    const json_t *link = json_object_get(f->server, "link");

    if (field_is_known(link, "loss"))
        finding_text(f,
                     "The link of server %s loses packets: %.1f%% of round trips fail, and %.1f%% "
                     "between its peers.",
                     f->name, 100 * json_number_value(json_object_get(link, "loss")),
                     100 * json_number_value(json_object_get(link, "peers-loss")));
    else if (field_is_known(link, "bits-per-second"))
        finding_text(f, "The link of server %s is slow: it carries %s, and its peers' links %s.",
                     f->name, human_bit_rate(field_number(link, "bits-per-second")).text,
                     human_bit_rate(field_number(link, "peers-bits-per-second")).text);
    else
        return;
    finding_fix(f, NULL, "gluster pool check-network");
}

/* A server that reaches none of several peers with large packets names itself, and any other
 * names those that it does not reach. */
static void link_mtu(struct finding *f)
{
    for_each_in(server, f->report, "servers") {
        const json_t *link = json_object_get(server, "link");
        const bool is_own = field_count(link, "small-packet-peers") > 1 &&
                            field_number(link, "large-packet-peers") == 0;
        for_each_in(peer, link, "small-packet-peers") {
            if (is_own ? server != f->server : !field_is(peer, "name", f->name))
                continue;
            finding_text(
                f,
                "The link of server %s drops large packets, so connections use small ones. "
                "Packets of %lld bytes pass between it and %s.",
                f->name, field_number(peer, "largest-packet"),
                field_text(is_own ? peer : server, "name"));
            finding_fix(f, NULL, "gluster pool check-network");
            return;
        }
    }
}

const struct finding_kind slow_findings[] = {
    { "LINK_MTU", SEVERITY_WARNING, SCOPE_SERVER, link_mtu,
      "Raise the MTU of its switch port, or lower that of all hosts." },
    { "LINK_SLOW", SEVERITY_WARNING, SCOPE_SERVER, link_slow,
      "Check its cable, its switch port and the speed that ethtool shows. " SIDELINE_OPTION
      " can leave its replicas out meanwhile." },
    { "DISK_SLOW", SEVERITY_WARNING, SCOPE_BRICK, disk_slow, NULL },
    { "BRICK_SIDELINED", SEVERITY_WARNING, SCOPE_BRICK, brick_sidelined, NULL },
    { 0 },
};
