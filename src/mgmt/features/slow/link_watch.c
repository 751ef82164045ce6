/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Watches this server's link. Real traffic cannot tell a slow link here from a slow client, so it
 * only raises the suspicion. Short measurements with two other servers then decide.
 *
 * Locks: none. glusterd has one lane. */
#include <errno.h>
#include <stdlib.h>

#include "core/env_link.h"
#include "core/timeout.h"
#include "mgmt/base/alarm.h"
#include "mgmt/command/servers.h"
#include "mgmt/features/slow/slow.h"
#include "mgmt/health/health.h"
#include "rpc/json_fields.h"
#include "rpc/path/mtu.h"

enum {
    ROUND_S = 5,
    RETEST_S = 30,
    KEPT_S = 600,       /* a finding without real traffic, and the peers' speed */
    SEGMENTS_MIN = 200, /* in a round; an idle server asks no brick */
    WAIT_MIN_MS = 1000, /* in a round */
    GAPS_MIN = 3,
    ROUNDS_MIN = 2, /* of suspicion, and of equal results */
    FACTOR = 4,
    LOST_MIN = 3,
    PEERS = 2,
};

struct triangle {
    struct glusterd *glusterd;
    const char *volume;
    gfid_t self, peers[PEERS];
    unsigned count;
};

struct symptom {
    json_t *(*examine)(const struct triangle *triangle); /* NULL: the link is not at fault */
    unsigned suspect_rounds, contrary_results;
    uint64_t suspect_ns, rest_until_ns;
    json_t *figures; /* NULL: no finding */
};

struct link_watch {
    struct alarm alarm;
    struct env_tcp_totals totals;
    json_t *waits; /* the latest counter of each brick, by path */
    struct symptom speed, loss;
    long long good_bits_per_s; /* that the pool's links have reached */
    uint64_t good_until_ns;
    json_t *packets; /* NULL: no path drops large ones */
    uint64_t discoveries, packets_due_ns;
};

static uint64_t after_s(int seconds)
{
    return env_now_ns() + (uint64_t)timeout_seconds(seconds) * NS_PER_S;
}

static json_t *measure(const struct triangle *triangle, const gfid_t *from, const gfid_t *to,
                       const char *what)
{
    return triangle->glusterd->link_watch->alarm.is_stopped
               ? NULL
               : path_measure(triangle->glusterd, triangle->volume, from, to, what);
}

/* --- speed and loss --------------------------------------------------------------------------- */

/* What the interface carries now, in its busier direction. Negative: unknown. */
static long long traffic_bits_per_s(const struct triangle *triangle)
{
    struct link_watch *watch = triangle->glusterd->link_watch;
    struct env_address peer;
    uint64_t before[2], after[2];

    if (path_address(triangle->glusterd, triangle->volume, &triangle->peers[0], &peer) < 0 ||
        env_link_bytes(&peer, before) < 0 ||
        !alarm_wait(&watch->alarm, env_now_ns() + NS_PER_S / 2) || env_link_bytes(&peer, after) < 0)
        return -1;
    return (long long)(MAX(after[0] - before[0], after[1] - before[1]) * 2 * 8);
}

/* Returns the speed between the two peers if that is far above this link's traffic. Otherwise 0:
 * the link is only busy. */
static long long peers_bits_per_s(const struct triangle *triangle, long long traffic)
{
    struct link_watch *watch = triangle->glusterd->link_watch;

    if (traffic < 0 ||
        (traffic >= watch->good_bits_per_s / FACTOR && env_now_ns() < watch->good_until_ns))
        return 0;
    json_auto_t *path = measure(triangle, &triangle->peers[0], &triangle->peers[1], "speed");
    const long long speed = field_number(path, "bits-per-second");
    watch->good_bits_per_s = MAX(speed, traffic);
    watch->good_until_ns = after_s(speed >= traffic / FACTOR ? KEPT_S : RETEST_S);
    return traffic < speed / FACTOR ? speed : 0;
}

/* The better speed with either peer, if the link keeps both below the limit. Otherwise 0. */
static long long speed_below(const struct triangle *triangle, bool is_inbound, long long limit)
{
    long long best = 1;

    for (const gfid_t *peer = triangle->peers; peer < triangle->peers + PEERS; peer++) {
        json_auto_t *path = measure(triangle, is_inbound ? peer : &triangle->self,
                                    is_inbound ? &triangle->self : peer, "speed");
        best = MAX(best, field_number(path, "bits-per-second"));
        if (!command_truth(path, "link-full") || best >= limit)
            return 0;
    }
    return best;
}

static json_t *speed_examine(const struct triangle *triangle)
{
    const long long traffic = traffic_bits_per_s(triangle);
    const long long peers = peers_bits_per_s(triangle, traffic);
    const long long own = peers ? speed_below(triangle, true, peers / FACTOR)
                                      ?: speed_below(triangle, false, peers / FACTOR)
                                : 0;

    return own ? json_pack("{s:I, s:I}", "bits-per-second", MAX(own, traffic),
                           "peers-bits-per-second", peers)
               : NULL;
}

static double loss_of(const json_t *path)
{
    const double lost = (double)field_number(path, "lost");

    return lost / MAX(lost + (double)field_number(path, "round-trips"), 1.0);
}

static json_t *loss_examine(const struct triangle *triangle)
{
    double own = 1;

    for (unsigned i = 0; i < PEERS; i++) {
        json_auto_t *path = measure(triangle, &triangle->self, &triangle->peers[i], "loss");
        if (field_number(path, "lost") < LOST_MIN)
            return NULL;
        own = MIN(own, loss_of(path));
    }
    json_auto_t *peers = measure(triangle, &triangle->peers[0], &triangle->peers[1], "loss");
    if (!field_number(peers, "round-trips") || loss_of(peers) * FACTOR > own ||
        !peers_bits_per_s(triangle, traffic_bits_per_s(triangle) / 2)) /* a full link drops too */
        return NULL;
    return json_pack("{s:f, s:f}", "loss", own, "peers-loss", loss_of(peers));
}

/* A finding comes and goes only after two equal results. */
static void symptom_follow(struct symptom *symptom, const struct triangle *triangle,
                           bool is_suspect)
{
    symptom->suspect_rounds = is_suspect ? symptom->suspect_rounds + 1 : 0;
    if (is_suspect)
        symptom->suspect_ns = env_now_ns();
    if (env_now_ns() < symptom->rest_until_ns ||
        (symptom->suspect_rounds < ROUNDS_MIN && !symptom->figures && !symptom->contrary_results))
        return;
    const bool is_recent = env_now_ns() < symptom->suspect_ns + KEPT_S * NS_PER_S;
    json_auto_t *figures = is_recent && triangle->count == PEERS ? symptom->examine(triangle)
                                                                 : NULL;
    if (!figures != !symptom->figures && ++symptom->contrary_results < ROUNDS_MIN)
        return;
    json_decref(symptom->figures);
    symptom->figures = TAKE(figures);
    symptom->contrary_results = 0;
    symptom->rest_until_ns = after_s(RETEST_S);
}

/* --- packet sizes ----------------------------------------------------------------------------- */

/* Once any connection of glusterd has needed small packets, all paths are tested. */
static void packets_follow(struct triangle triangle, const struct config *config, bool is_suspect)
{
    struct link_watch *watch = triangle.glusterd->link_watch;

    if (watch->discoveries == mtu_discoveries() &&
        (!(watch->packets || is_suspect) || env_now_ns() < watch->packets_due_ns))
        return;
    json_auto_t *packets = json_pack("{s:[], s:i}", "small-packet-peers", "large-packet-peers", 0);
    for (unsigned i = 0; i < config->members.count; i++) {
        const gfid_t *node = &config->members.list[i].node;
        if (gfid_equal(node, &config->node) || !server_is_connected(triangle.glusterd, node))
            continue;
        json_auto_t *path = measure(&triangle, &config->node, node, "packets");
        if (command_truth(path, "drops-large"))
            field_append(packets, "small-packet-peers",
                         json_pack("{s:o, s:I}", "name", health_server_name(config, node),
                                   "largest-packet", field_number(path, "largest-packet")));
        else
            field_add(packets, "large-packet-peers", field_is_known(path, "largest-packet"));
    }
    json_decref(watch->packets);
    watch->packets = field_count(packets, "small-packet-peers") ? TAKE(packets) : NULL;
    watch->discoveries = mtu_discoveries();
    watch->packets_due_ns = after_s(RETEST_S);
}

/* --- rounds ----------------------------------------------------------------------------------- */

static void peer_add(struct triangle *triangle, const gfid_t *node)
{
    if (triangle->count < PEERS && !gfid_equal(node, &triangle->self) &&
        (triangle->count == 0 || !gfid_equal(node, &triangle->peers[0])) &&
        server_is_connected(triangle->glusterd, node))
        triangle->peers[triangle->count++] = *node;
}

/* Prefers the brick's own set. */
static void peers_choose(struct triangle *triangle, const struct config *config,
                         const struct volume *volume, unsigned brick)
{
    const unsigned first = brick - brick % MAX(volume_set_size(volume), 1u);

    triangle->volume = volume->name;
    triangle->count = 0;
    for (unsigned i = 0; i < volume->brick_count; i++)
        peer_add(triangle, &volume->bricks[(first + i) % volume->brick_count].node);
    for (unsigned i = 0; i < config->members.count; i++)
        peer_add(triangle, &config->members.list[i].node);
}

/* How long the brick's large transfers have taken since it was last asked. */
static long long brick_wait_ms(struct glusterd *glusterd, const struct volume *volume,
                               unsigned brick)
{
    struct link_watch *watch = glusterd->link_watch;
    const char *path = volume->bricks[brick].path;
    json_auto_t *request = json_pack("{s:s, s:s}", "command", "ask", "what", "link-wait-ms");
    json_auto_t *reply = NULL;

    if (watch->alarm.is_stopped ||
        bricks_ask(glusterd->bricks, volume, brick, request, env_now_ns() + NS_PER_S, &reply) < 0)
        return 0;
    const long long ms = field_number(reply, "link-wait-ms") - field_number(watch->waits, path);
    field_add(watch->waits, path, ms);
    return MAX(ms, 0);
}

static void round_run(struct glusterd *glusterd, const struct config *config)
{
    struct link_watch *watch = glusterd->link_watch;
    const struct env_tcp_totals before = watch->totals, now = env_tcp_totals();
    const bool has_gaps = before.segments && now.gaps - before.gaps >= GAPS_MIN;
    /* A large pool's heartbeats are no traffic. */
    const bool has_traffic = now.segments - before.segments >=
                             (uint64_t)SEGMENTS_MIN * config->members.count;
    struct triangle triangle = { glusterd, .self = config->node };
    long long total_ms = 0, most_ms = -1;

    watch->totals = now;
    for (unsigned i = 0; i < config->volume_count; i++) {
        const struct volume *volume = config->volumes[i];
        for (unsigned j = 0; j < volume->brick_count; j++) {
            if (!brick_is_wanted(volume, j) || !gfid_equal(&volume->bricks[j].node, &config->node))
                continue;
            const long long ms = has_traffic ? brick_wait_ms(glusterd, volume, j) : 0;
            if (ms > most_ms)
                peers_choose(&triangle, config, volume, j);
            most_ms = MAX(most_ms, ms);
            total_ms += ms;
        }
    }
    symptom_follow(&watch->speed, &triangle, total_ms >= WAIT_MIN_MS);
    symptom_follow(&watch->loss, &triangle, has_gaps);
    packets_follow(triangle, config, has_gaps);
}

static void watch_run(void *arg)
{
    struct glusterd *glusterd = arg;
    struct link_watch *watch = glusterd->link_watch;

    while (alarm_wait(&watch->alarm, after_s(ROUND_S))) {
        AUTO(config) config = pool_get(glusterd->pool);
        if (!config_is_alone(config) || watch->speed.figures || watch->loss.figures ||
            watch->packets)
            round_run(glusterd, config);
    }
}

json_t *link_watch_report(const struct link_watch *watch)
{
    json_t *link = json_object();

    if (!watch)
        return link;
    json_object_update(link, watch->speed.figures);
    json_object_update(link, watch->loss.figures);
    json_object_update(link, watch->packets);
    return link;
}

int link_watch_start(struct glusterd *glusterd)
{
    struct link_watch *watch = calloc(1, sizeof(*watch));

    if (!watch)
        return -ENOMEM;
    watch->speed.examine = speed_examine;
    watch->loss.examine = loss_examine;
    watch->waits = json_object();
    glusterd->link_watch = watch;
    return alarm_start(&watch->alarm, "link watch", watch_run, glusterd);
}

void link_watch_stop(struct glusterd *glusterd)
{
    if (!glusterd->link_watch)
        return;
    alarm_stop(&glusterd->link_watch->alarm);
    AUTO_FREE struct link_watch *watch = TAKE(glusterd->link_watch);
    json_decref(watch->waits);
    json_decref(watch->speed.figures);
    json_decref(watch->loss.figures);
    json_decref(watch->packets);
}
