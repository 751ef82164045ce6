/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "servers.h"

#include <stdlib.h>

#include "core/version.h"
#include "disks.h"
#include "dns.h"
#include "fop/warm.h"
#include "hazards.h"
#include "life_cycle.h"
#include "mgmt/command/brick_pending.h"
#include "mgmt/command/dispatch.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/records/bitrot.h"
#include "mgmt/config/records/placement.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/config/task.h"
#include "mgmt/features/georep/georep.h"
#include "mgmt/features/trash/trash.h"
#include "mgmt/pool/peers.h"
#include "mgmt/pool/pool.h"
#include "mgmt/process/bricks.h"
#include "mgmt/process/bricks/brick_standing.h"
#include "mgmt/process/services/heal_service.h"
#include "mgmt/process/services/services.h"
#include "pool/processes.h"
#include "sites/sites.h"

struct server {
    struct glusterd glusterd;
    gfid_t node, former_node;
    struct config *config; /* what it has applied */
    /* Unless pool/processes.c supervises it: */
    struct program brick, healer;
    uint64_t linger_ns; /* until when a removed brick serves */
    uint64_t started_ns;
    unsigned starts;
};

struct config *pool_config;
bool volumes_get_checksums = true;
void (*pool_changed)(void);
void (*pool_changing)(const struct config *next);
void (*pool_stepping)(const json_t *request);
uint64_t longest_answer_ns;

static struct server servers[MANAGER + 1];
static struct program healer, rebalancer, keeper;
static bool is_ending_rebalancer;
static bool has_healers;

const struct volume *pool_volume(void)
{
    return config_volume(pool_config, VOLUME);
}

static unsigned host_of_node(const gfid_t *node)
{
    unsigned host = FIRST_SERVER;

    while (!gfid_equal(&servers[host].node, node) && !gfid_equal(&servers[host].former_node, node))
        assert(++host <= MANAGER);
    return host;
}

unsigned server_of_brick(const struct brick *brick)
{
    return host_of_node(&brick->node);
}

const gfid_t *server_node(unsigned host)
{
    return &servers[host].node;
}

struct glusterd *server_glusterd(unsigned host)
{
    return &servers[host].glusterd;
}

struct config *const *server_config(unsigned host)
{
    return &servers[host].config;
}

/* -1: the server has no brick of the volume. */
static int brick_index(const struct volume *volume, unsigned host)
{
    for (unsigned i = 0; volume && i < volume->brick_count; i++)
        if (server_of_brick(&volume->bricks[i]) == host)
            return (int)i;
    return -1;
}

const char *server_brick_path(unsigned host)
{
    const int index = brick_index(pool_volume(), host);

    return index < 0 ? disk_new_brick_path(host, VOLUME) : pool_volume()->bricks[index].path;
}

json_t *server_brick_name(unsigned host)
{
    return json_sprintf("%s:%s", dns_name(host), server_brick_path(host));
}

bool server_has_volume_brick(unsigned host)
{
    return brick_index(pool_volume(), host) >= 0;
}

bool server_runs_brick(unsigned host)
{
    return program_exists(server_brick(host));
}

bool server_serves(unsigned host)
{
    return program_await(server_brick(host));
}

bool server_is_current(unsigned host)
{
    return host_life(host) && servers[host].config->index == pool_config->index;
}

/* --- supervision ------------------------------------------------------------------------------ */

/* The index of the brick that this server must run, or -1. */
static int wanted_brick(unsigned host, const struct volume *volume)
{
    const int index = brick_index(volume, host);

    return index >= 0 && brick_is_wanted(volume, (unsigned)index) ? index : -1;
}

static const struct volume *applied_volume(unsigned host)
{
    return config_volume(servers[host].config, VOLUME);
}

/* Empty if no brick is wanted. */
static void wanted_id(const struct program *program, char id[sizeof(program->volfile_id)])
{
    const struct volume *volume = applied_volume(program->host);
    const int index = wanted_brick(program->host, volume);

    id[0] = '\0';
    if (index >= 0)
        program_brick_id(volume, (unsigned)index, id);
}

static bool is_unwanted(const struct program *brick)
{
    char id[sizeof(brick->volfile_id)];

    wanted_id(brick, id);
    return program_exists(brick) && strcmp(id, brick->volfile_id) != 0;
}

static int check_standing(const struct program *brick)
{
    AUTO(config) config = config_ref(servers[brick->host].config);
    const struct volume *volume = applied_volume(brick->host);
    int index = brick_index(volume, brick->host);

    char error[BRICKS_ERROR_SIZE];
    return index < 0 ? -ENOENT : brick_standing_check(volume, (unsigned)index, error);
}

static void processes_start(struct server *server)
{
    const struct volume *volume = applied_volume(server->brick.host);

    if (wanted_brick(server->brick.host, volume) < 0)
        return;
    if (program_exists(&server->brick)) {
        program_notify(&server->brick);
    } else {
        wanted_id(&server->brick, server->brick.volfile_id);
        server->brick.prepare = check_standing;
        server->started_ns = env_now_ns();
        server->starts++;
        program_start(&server->brick);
    }
    if (program_exists(&server->healer))
        program_notify(&server->healer);
    else if (has_healers && heal_service_is_wanted(server->config, volume))
        program_start(&server->healer);
}

static void glusterd_restart(unsigned host)
{
    host_boot(host);
    if (host > MANAGER)
        return;
    struct glusterd *glusterd = &servers[host].glusterd;
    *glusterd = (struct glusterd){ .paths = glusterd->paths };
    fmutex_init(&glusterd->changing);
    fmutex_init(&glusterd->hooking);
    fmutex_init(&glusterd->preparing);
    features_start(host, glusterd);
}

/* The simulator kills whole hosts, so the host's other processes restart too. */
static void processes_stop(unsigned host)
{
    tell("the processes of host %u are stopped", host);
    host_crash(host, false);
    glusterd_restart(host);
}

static void server_supervise(void *arg)
{
    struct server *server = arg;
    unsigned host = (unsigned)(server - servers);

    if (servers_run_features)
        return processes_follow(host);
    if (is_unwanted(&server->brick) && env_now_ns() < server->linger_ns)
        run_later(server->linger_ns - env_now_ns(), server_supervise, server);
    else if (is_unwanted(&server->brick) ||
             (program_exists(&server->brick) && server->brick.has_failed))
        processes_stop(host);
    if (host_life(host))
        processes_start(server);
}

static void service_supervise(struct program *service, bool is_wanted)
{
    if (!host_life(service->host))
        return;
    if (program_exists(service) && (!is_wanted || service->has_failed))
        processes_stop(service->host);
    if (program_exists(service))
        program_notify(service);
    else if (is_wanted)
        program_start(service);
}

/* As on glusterd's SIGTERM, it closes its transactions. Health does not wait for their heal. */
static void rebalancer_end(void)
{
    if (is_ending_rebalancer || !program_exists(&rebalancer))
        return;
    is_ending_rebalancer = true;
    program_stop(&rebalancer);
    is_ending_rebalancer = false;
}

static bool rebalancer_is_wanted(void)
{
    struct volume_task task;

    return task_get(pool_volume(), &task) && !task.is_stopped;
}

static void services_supervise(void *unused)
{
    const struct volume *volume = pool_volume();

    (void)unused;
    service_supervise(&healer,
                      !servers_run_features && heal_service_is_wanted(pool_config, volume));
    service_supervise(&keeper, trash_service_is_wanted(pool_config, volume));
    if (servers_run_features && !rebalancer_is_wanted())
        rebalancer_end();
    if (!is_ending_rebalancer)
        service_supervise(&rebalancer, rebalancer_is_wanted());
}

/* --- the log ---------------------------------------------------------------------------------- */

bool server_is_reachable(unsigned host)
{
    return host_life(host) && network_connects(MANAGER, host);
}

static void server_apply(void *arg)
{
    struct server *server = arg;
    unsigned host = (unsigned)(server - servers);

    if (!server_is_reachable(host) || server->config->index == pool_config->index)
        return;
    const struct config *before = server->config;
    const struct volume *volume = applied_volume(host);
    if (wanted_brick(host, volume) >= 0 && pool_volume()->brick_count < volume->brick_count)
        server->linger_ns = env_now_ns() + REPLICA_LINGER_S * NS_PER_S;
    server->config = config_copy(pool_config);
    server->config->node = server->node;
    run_later(0, server_supervise, server);
    features_follow(host, &server->glusterd, before, server->config);
}

void servers_catch_up(void)
{
    for (unsigned host = FIRST_SERVER; host < MANAGER; host++)
        run_later(chance(5 * NS_PER_MS), server_apply, &servers[host]);
}

void server_boot(unsigned host)
{
    if (host_life(host))
        return;
    world_note("host %u boots", host);
    glusterd_restart(host);
    if (host > MANAGER)
        return services_supervise(NULL);
    /* It starts its brick by the configuration that it had, and then hears of changes. */
    server_supervise(&servers[host]);
    run_later(chance(chance(2) ? NS_PER_MS : 2 * NS_PER_S), server_apply, &servers[host]);
}

static void brick_stop(void *graph)
{
    graph_ending(graph);
    (void)graph_ask(graph, WARM_RECALL_REQUEST, NULL, NULL);
    graph_stop(graph);
    graph_fini(graph);
}

void server_shut_down(unsigned host)
{
    world_note("host %u shuts down", host);
    host_call(host, brick_stop, program_await(server_brick(host)));
    host_crash(host, true);
}

struct program *server_brick(unsigned host)
{
    return servers_run_features ? process_of_volume(host, VOLUME) : &servers[host].brick;
}

void server_roll_back(unsigned host, const struct config *earlier)
{
    assert(!host_life(host));
    if (!members_find(&earlier->members, &servers[host].node))
        return;
    world_note("FAULT: host %u is rolled back to configuration %llu", host,
               (unsigned long long)earlier->index);
    servers[host].config = config_copy(earlier);
    servers[host].config->node = servers[host].node;
}

struct program *servers_healer(void)
{
    return &healer;
}

static struct server *server_self(void)
{
    assert(sim_self() >= FIRST_SERVER && sim_self() <= MANAGER);
    return &servers[sim_self()];
}

REPLACE(pool_get);
struct config *__wrap_pool_get(struct pool *pool)
{
    (void)pool;
    return config_ref(server_self()->config);
}

static void commit(const struct config *next)
{
    const struct config *before = pool_config;

    pool_config = config_copy(next);
    pool_config->index++;
    pool_config->node = servers[MANAGER].node;
    for (unsigned i = 0; i < next->volume_count; i++) {
        if (config_volume(before, next->volumes[i]->name) == next->volumes[i])
            continue;
        struct volume *volume = volume_copy(next->volumes[i]);
        volume->version++;
        must(config_put_volume(pool_config, volume), "commit");
        for (unsigned j = 0; j < volume->brick_count && !servers_run_features; j++)
            if (brick_index(volume, server_of_brick(&volume->bricks[j])) != (int)j)
                wrong("a simulated server cannot run two bricks of one volume");
    }
    servers[MANAGER].config = pool_config;
    tell("configuration %llu is committed", (unsigned long long)pool_config->index);
    features_follow(MANAGER, &servers[MANAGER].glusterd, before, pool_config);
    if (servers_run_features)
        run_later(0, server_supervise, &servers[MANAGER]);
    servers_catch_up();
    run_later(0, services_supervise, NULL);
    if (pool_changed)
        pool_changed();
}

static int brick_of_node(const struct volume *volume, const gfid_t *node)
{
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (gfid_equal(&volume->bricks[i].node, node))
            return (int)i;
    return -1;
}

static void entry_hand_over(struct snapshot_entry *entry, const void *arg)
{
    const struct server *server = arg;

    if (gfid_equal(&entry->node, &server->former_node))
        entry->node = server->node;
}

/* As `peer probe` does for a server with a known name. */
void server_lose_config(unsigned host)
{
    struct server *server = &servers[host];

    if (!gfid_is_null(&server->former_node) || !server_is_current(host) ||
        !server_is_reachable(host))
        return;
    world_note("FAULT: host %u loses its configuration, and is probed", host);
    server->former_node = server->node;
    gfid_generate(&server->node);
    gfid_format(&server->node, server->glusterd.paths.node);
    AUTO(config) next = config_copy(pool_config);
    for (unsigned i = 0; i < next->volume_count; i++)
        for (int index; (index = brick_of_node(next->volumes[i], &server->former_node)) >= 0;)
            config_edit_volume(next, next->volumes[i]->name)->bricks[index].node = server->node;
    must(snapshots_edit_entries(next, entry_hand_over, server), "hand over the copies");
    must(pool_disks_hand_over(next, &server->former_node, &server->node), "hand over the disks");
    for (unsigned i = 0; i < next->members.count; i++)
        if (gfid_equal(&next->members.list[i].node, &server->former_node))
            next->members.list[i].node = server->node;
    commit(next);
    server_apply(server);
}

REPLACE(pool_commit);
int __wrap_pool_commit(struct pool *pool, struct config *next)
{
    (void)pool;
    env_sleep(chance(10 * NS_PER_MS));
    if (!server_is_reachable(sim_self()))
        return -ENOLINK;
    server_apply(server_self());
    if (next->index != pool_config->index)
        return -ESTALE;
    if (pool_changing)
        pool_changing(next);
    commit(next);
    server_apply(server_self());
    return 0;
}

REPLACE(pool_await);
int __wrap_pool_await(struct pool *pool, const struct epoch *epoch, uint64_t index,
                      uint64_t until_ns)
{
    (void)pool, (void)epoch, (void)until_ns;
    server_apply(server_self());
    return server_self()->config->index >= index ? 0 : -ETIMEDOUT;
}

/* --- peers ------------------------------------------------------------------------------------ */

struct step {
    json_t *request, *reply;
};

static void step_serve(void *arg)
{
    struct step *step = arg;

    step->reply = server_serve(&server_self()->glusterd, step->request);
}

REPLACE(peers_call);
int __wrap_peers_call(struct peers *peers, const gfid_t *node, const json_t *request,
                      uint64_t until_ns, json_t **ret_reply)
{
    unsigned host = host_of_node(node);
    struct step *step = calloc(1, sizeof(*step)); /* outlives a caller that crashes */

    (void)peers, (void)until_ns;
    assert(step);
    step->request = json_deep_copy(request);
    if (pool_stepping)
        pool_stepping(json_object_get(request, "request"));
    if (!network_connects(sim_self(), host) || !host_call(host, step_serve, step) ||
        !network_connects(sim_self(), host))
        return -ENOTCONN;
    *ret_reply = step->reply;
    return 0;
}

REPLACE(peers_state);
enum peer_state __wrap_peers_state(struct peers *peers, const gfid_t *node,
                                   struct peer_hello *ret_hello)
{
    (void)peers;
    if (ret_hello)
        *ret_hello = (struct peer_hello){ .node = *node, .release = MORTAR_VERSION };
    const unsigned host = host_of_node(node);
    return host_life(host) && network_connects(sim_self(), host) ? PEER_UP : PEER_DOWN;
}

REPLACE(bitrot_is_due), __real_bitrot_is_due;
bool __wrap_bitrot_is_due(const struct volume *volume)
{
    return volumes_get_checksums && __real_bitrot_is_due(volume);
}

REPLACE(peers_catch_up);
void __wrap_peers_catch_up(struct peers *peers)
{
    (void)peers;
}

/* --- bricks and services ---------------------------------------------------------------------- */

REPLACE(bricks_wait);
int __wrap_bricks_wait(struct bricks *bricks, const struct volume *volume, uint64_t until_ns,
                       char error[BRICKS_ERROR_SIZE])
{
    const struct program *brick = &server_self()->brick;

    (void)bricks;
    snprintf(error, BRICKS_ERROR_SIZE, "the brick of host %u does not follow", sim_self());
    while (servers_run_features
               ? !processes_are_settled(volume)
               : is_unwanted(brick) || (wanted_brick(sim_self(), applied_volume(sim_self())) >= 0 &&
                                        !program_graph(brick))) {
        if (env_now_ns() > until_ns)
            return -ETIMEDOUT;
        sleep_ms(10);
    }
    return 0;
}

REPLACE(bricks_kick);
void __wrap_bricks_kick(struct bricks *bricks, const struct volume *volume)
{
    (void)bricks, (void)volume;
    run_later(0, server_supervise, server_self());
}

REPLACE(bricks_state);
void __wrap_bricks_state(struct bricks *bricks, const struct volume *volume, unsigned index,
                         struct brick_state *ret_state)
{
    bool is_local = server_of_brick(&volume->bricks[index]) == sim_self();
    const struct server *server = server_self();
    const bool is_online = is_local && program_graph(&server->brick);

    (void)bricks;
    if (servers_run_features && is_local)
        return process_state(volume, index, ret_state);
    *ret_state = (struct brick_state){
        .is_local = is_local,
        .is_online = is_online,
        .has_trouble = is_online && hazard_disk(sim_self()).slow_since_ns,
        .pid = is_online ? (pid_t)server->starts : -1,
        .since_ns = server->started_ns,
    };
}

REPLACE(bricks_ask);
int __wrap_bricks_ask(struct bricks *bricks, const struct volume *volume, unsigned index,
                      const json_t *request, uint64_t until_ns, json_t **ret_reply)
{
    (void)bricks, (void)until_ns;
    if (server_of_brick(&volume->bricks[index]) != sim_self())
        return -ENOTCONN;
    return program_ask(servers_run_features ? process_of_brick(volume, index)
                                            : &server_self()->brick,
                       request, ret_reply);
}

REPLACE(services_wait);
void __wrap_services_wait(struct services *services, const struct volume *volume, uint64_t until_ns)
{
    (void)services, (void)volume, (void)until_ns;
    sleep_ms(1);
    if (servers_run_features)
        heal_daemon_follow();
    program_await(&healer);
}

REPLACE(services_ask);
int __wrap_services_ask(struct services *services, const char *kind, const struct volume *volume,
                        const json_t *request, uint64_t until_ns, json_t **ret_reply)
{
    struct program *own = &server_self()->healer;

    (void)services, (void)until_ns;
    if (strcmp(kind, TRASH_SERVICE) == 0)
        return program_ask(&keeper, request, ret_reply);
    if (strcmp(kind, GEO_SERVICE) == 0)
        return worker_ask(volume, request, ret_reply);
    assert(strcmp(kind, "shd") == 0);
    if (servers_run_features)
        return heal_daemon_ask(volume, request, ret_reply);
    const uint64_t start_ns = env_now_ns();
    const int ret = program_ask(program_graph(own) ? own : &healer, request, ret_reply);
    longest_answer_ns = MAX(longest_answer_ns, env_now_ns() - start_ns);
    return ret;
}

/* --- commands --------------------------------------------------------------------------------- */

static void command_run(void *arg)
{
    struct step *step = arg;
    const struct command *command = glusterd_commands();

    while (strcmp(command->name, command_text(step->request, "command", "")) != 0)
        assert((++command)->name);
    step->reply = command->run(step->request, &server_self()->glusterd);
}

json_t *server_command(unsigned host, json_t *request)
{
    AUTO_FREE struct step *step = calloc(1, sizeof(*step)); /* outlives a caller that crashes */

    assert(step);
    step->request = request;
    host_call(host, command_run, step);
    json_decref(request);
    return step->reply;
}

json_t *pool_command(json_t *request)
{
    if (!json_object_get(request, "volume"))
        json_object_set_new(request, "volume", json_string(VOLUME));
    return server_command(MANAGER, request);
}

/* --- setting up ------------------------------------------------------------------------------- */

static void service_init(struct program *program, unsigned host, const char *kind, const char *id,
                         struct config *const *config)
{
    *program = (struct program){ .host = host, .kind = kind, .config = config };
    snprintf(program->volfile_id, sizeof(program->volfile_id), "%s", id);
    program_find_bricks(program);
}

static void processes_init(struct server *server, unsigned host)
{
    const char *node = server->glusterd.paths.node;

    server->brick = (struct program){ .host = host, .kind = "brick", .config = &server->config };
    program_override(&server->brick, "*-posix", "glusterd-uuid", node);
    program_override(&server->brick, "*-server", "listen-port", BRICK_PORT);
    program_override(&server->brick, "*-server", "relay-port", BRICK_PORT);
    service_init(&server->healer, host, "glustershd", "shd/" VOLUME, &server->config);
    program_override(&server->healer, "*-replicate-*", "node-uuid", node);
    program_override(&server->healer, "*-disperse-*", "node-uuid", node);
}

static void server_init(unsigned host)
{
    struct server *server = &servers[host];
    struct paths *paths = &server->glusterd.paths;

    gfid_generate(&server->node);
    gfid_format(&server->node, paths->node);
    paths->work_dir = paths->run_dir = paths->log_dir = strdup(disk_work_path(host));
    paths->sbin_dir = paths->work_dir;
    fmutex_init(&server->glusterd.changing);
    fmutex_init(&server->glusterd.hooking);
    fmutex_init(&server->glusterd.preparing);
    server->glusterd.is_settled = true;
    must(member_add_name(members_add(&pool_config->members, &server->node), dns_name(host)),
         "add a server");
    processes_init(server, host);
}

/* One trash daemon, beside the heal daemon, stands for that of whichever server leads. */
static void keeper_init(void)
{
    enum {
        BRICK_IDS = 64
    };
    static char bricks[BRICK_IDS * 16];

    for (int i = 0, at = 0; i < BRICK_IDS; i++)
        at += snprintf(bricks + at, sizeof(bricks) - (size_t)at, "," VOLUME "-client-%d,", i);
    service_init(&keeper, HEALER, TRASH_SERVICE, TRASH_VOLFILE_PREFIX VOLUME, &pool_config);
    program_override(&keeper, "*-trash-keeper", "own-bricks", bricks);
}

void servers_begin(bool per_server_healers)
{
    static char state_file[256];

    has_healers = per_server_healers;
    pool_config = config_new();
    pool_config->op_version = OP_VERSION_MAX;
    pool_config->members.epoch.number = 1;
    gfid_generate(&pool_config->members.epoch.pool);
    gfid_generate(&pool_config->members.epoch.id);
    for (unsigned host = FIRST_SERVER; host <= MANAGER; host++)
        server_init(host);
    pool_config->node = servers[MANAGER].node;
    if (servers_run_features)
        disks_join_pool(pool_config);
    for (unsigned host = FIRST_SERVER; host <= MANAGER; host++) {
        servers[host].config = config_copy(pool_config);
        servers[host].config->node = servers[host].node;
    }
    for (unsigned host = FIRST_SERVER; host < FIRST_CLIENT; host++)
        host_boot(host);
    service_init(&healer, HEALER, "glustershd", "shd/" VOLUME, &pool_config);
    for (unsigned host = FIRST_SERVER; host <= MANAGER; host++)
        features_start(host, &servers[host].glusterd);
    keeper_init();
    service_init(&rebalancer, REBALANCER, "rebalance", "rebalance/" VOLUME, &pool_config);
    snprintf(state_file, sizeof(state_file), "%s/vols/" VOLUME "/" TASK_STATE_FILE,
             disk_work_path(MANAGER));
    program_override(&rebalancer, "*-dht", "rebalance-state", state_file);
}
