/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Measurements between members. Requests name members, never addresses. */
#include <errno.h>

#include "mgmt/command/change.h"
#include "mgmt/command/servers.h"
#include "mgmt/features/slow/slow.h"
#include "mgmt/health/health.h"
#include "rpc/json_fields.h"
#include "rpc/path/measure.h"

#define CONNECT_NS (4 * NS_PER_S)
#define STEP_NS (30 * NS_PER_S)
#define BRIEF_NS (200 * NS_PER_MS)

enum {
    BRIEF_BYTES = 16 << 20,
    ADDRESSES_MAX = 4,
};

static const char *host_in(const struct volume *volume, const gfid_t *node)
{
    for (unsigned i = 0; volume && i < volume->brick_count; i++)
        if (gfid_equal(&volume->bricks[i].node, node))
            return volume->bricks[i].host;
    return NULL;
}

int path_address(struct glusterd *glusterd, const char *volume, const gfid_t *node,
                 struct env_address *ret_address)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct member *member = members_find(&config->members, node);
    const char *host = host_in(volume ? config_volume(config, volume) : NULL, node);
    const int family = glusterd->paths.is_inet6 ? AF_INET6 : AF_INET;
    struct env_address all[ADDRESSES_MAX];

    if (!member || member->name_count == 0)
        return -ENOENT;
    for (unsigned i = 0; !host && i < config->volume_count; i++)
        host = host_in(config->volumes[i], node);
    int index = env_resolve(host ?: member->names[0], glusterd->paths.listen_port, AF_UNSPEC, all,
                            ADDRESSES_MAX);
    if (index <= 0)
        return index ?: -ENOENT;
    *ret_address = all[0];
    while (index-- > 0)
        if (all[index].sockaddr.ss_family == family)
            *ret_address = all[index];
    return 0;
}

json_t *path_measure_here(const json_t *request, void *arg)
{
    const gfid_t to = uuid_field(request, "to");
    const bool is_all = field_is(request, "what", "all");
    struct echo_target target = { .connect_ns = CONNECT_NS };
    struct path_figures figures = { 0 };
    AUTO(tls_config) tls = NULL;
    int ret = tls_management_config(&tls)
                  ?: path_address(arg, command_text(request, "volume", NULL), &to, &target.address);

    target.tls = tls;
    if (ret == 0 && (is_all || field_is(request, "what", "packets")))
        ret = path_measure_packets(&target, &figures);
    if (ret == 0 && (is_all || field_is(request, "what", "loss")))
        ret = path_measure_loss(&target, &figures);
    if (ret == 0 && (is_all || field_is(request, "what", "speed")))
        ret = path_measure_speed(&target, is_all ? NS_PER_S : BRIEF_NS,
                                 is_all ? UINT64_MAX : BRIEF_BYTES, &figures);
    if (ret < 0)
        return command_error(-1, ERROR_MANAGEMENT, "%s",
                             ret == -ENOENT ? "The name cannot be resolved" : strerror(-ret));
    return json_pack("{s:i, s:I, s:I, s:i, s:i, s:i, s:b, s:b}", "ret", 0, "latency-us",
                     (json_int_t)(figures.latency_ns / NS_PER_US), "bits-per-second",
                     (json_int_t)figures.bits_per_s, "round-trips", figures.round_trips, "lost",
                     figures.retransmissions, "largest-packet", figures.packet_bytes, "drops-large",
                     figures.drops_large, "link-full", figures.is_full);
}

json_t *path_measure(struct glusterd *glusterd, const char *volume, const gfid_t *from,
                     const gfid_t *to, const char *what)
{
    return server_call(glusterd, from,
                       json_pack("{s:s, s:s*, s:o, s:s}", "command", "path-measure", "volume",
                                 volume, "to", uuid_to_json(to), "what", what),
                       env_now_ns() + STEP_NS);
}

/* --- pool check-network ----------------------------------------------------------------------- */

/* Each member and the next two: that tells which end of a bad path is at fault. */
static json_t *paths_list(const struct config *config, const struct volume *volume)
{
    const gfid_t *nodes[MEMBERS_MAX];
    json_t *reply = json_pack("{s:i, s:[]}", "ret", 0, "paths");
    unsigned count = 0;

    for (unsigned i = 0; i < config->members.count; i++)
        if (!volume || server_has_brick(&config->members.list[i].node, volume))
            nodes[count++] = &config->members.list[i].node;
    for (unsigned from = 0; from < count; from++)
        for (unsigned to = 0; to < count; to++) {
            if (from == to || MIN((to + count - from) % count, (from + count - to) % count) > 2)
                continue;
            field_append(reply, "paths",
                         json_pack("{s:o, s:o, s:o, s:o}", "from",
                                   health_server_name(config, nodes[from]), "to",
                                   health_server_name(config, nodes[to]), "from-uuid",
                                   uuid_to_json(nodes[from]), "to-uuid", uuid_to_json(nodes[to])));
        }
    return reply;
}

/* Lists the paths, or measures the one that the request has. */
json_t *pool_check_network(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const char *name = command_text(request, "volume", NULL);
    const struct volume *volume = name ? config_volume(config, name) : NULL;
    const json_t *path = json_object_get(request, "path");
    const gfid_t from = uuid_field(path, "from-uuid"), to = uuid_field(path, "to-uuid");

    if (name && !volume)
        return command_error(-1, ERROR_MANAGEMENT, "Volume %s does not exist", name);
    if (!path)
        return paths_list(config, volume);
    if (!members_find(&config->members, &from) || !members_find(&config->members, &to))
        return command_error(-1, ERROR_MANAGEMENT, "The server is not in the pool");
    return path_measure(glusterd, name, &from, &to, "all");
}
