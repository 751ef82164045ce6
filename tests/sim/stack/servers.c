/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "servers.h"

#include <stdlib.h>

#include "disks.h"
#include "fop/warm.h"
#include "hazards.h"
#include "life_cycle.h"
#include "mgmt/command/brick_pending.h"
#include "mgmt/command/dispatch.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/records/placement.h"
#include "mgmt/config/task.h"
#include "mgmt/features/trash/trash.h"
#include "mgmt/pool/peers.h"
#include "mgmt/pool/pool.h"
#include "mgmt/process/bricks.h"
#include "mgmt/process/bricks/brick_standing.h"
#include "mgmt/process/services/heal_service.h"
#include "mgmt/process/services/services.h"

#define BRICK_PORT "49152"

enum {
    VOLUMES = 2
};

static const char *const volume_names[VOLUMES] = { VOLUME, NEIGHBOUR };
static const char *const brick_ports[VOLUMES] = { BRICK_PORT, "49154" };

/* What a server runs for one volume. */
struct tenant {
    struct program brick, healer;
    char brick_node[UUID_TEXT_SIZE], healer_node[UUID_TEXT_SIZE]; /* when each was started */
    uint64_t linger_ns; /* until when a removed brick serves */
    uint64_t started_ns;
    unsigned starts;
    bool is_stopping;
};

struct server {
    struct glusterd glusterd;
    gfid_t node, former_node;
    struct config *config; /* what it has applied */
    struct tenant tenants[VOLUMES];
};

struct config *pool_config;
void (*pool_changed)(void);
void (*pool_changing)(const struct config *next);
uint64_t longest_answer_ns;

static struct server servers[MANAGER + 1];
static struct program healer, rebalancer, keeper;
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

static struct tenant *tenant_of(unsigned host, const struct volume *volume)
{
    return &servers[host].tenants[volume && strcmp(volume->name, NEIGHBOUR) == 0];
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
    char address[SIM_ADDRESS_SIZE];

    return json_sprintf("%s:%s", sim_address(host, address), server_brick_path(host));
}

bool server_has_volume_brick(unsigned host)
{
    return brick_index(pool_volume(), host) >= 0;
}

bool server_runs_brick(unsigned host)
{
    return program_exists(&servers[host].tenants[0].brick);
}

bool server_serves(unsigned host)
{
    return program_await(&servers[host].tenants[0].brick);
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

static const struct volume *tenant_volume(const struct program *program)
{
    const struct server *server = &servers[program->host];

    return config_volume(server->config, volume_names[program >= &server->tenants[1].brick]);
}

/* Empty if no brick is wanted. */
static void wanted_id(const struct program *program, char id[sizeof(program->volfile_id)])
{
    const struct volume *volume = tenant_volume(program);
    const int index = wanted_brick(program->host, volume);
    char dashes[128];

    id[0] = '\0';
    if (index < 0)
        return;
    brick_dashes(&volume->bricks[index], dashes, sizeof(dashes));
    snprintf(id, sizeof(program->volfile_id), "%.32s.%.32s.%s", volume->name,
             volume->bricks[index].host, dashes);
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
    const struct volume *volume = tenant_volume(brick);
    int index = brick_index(volume, brick->host);

    char error[BRICKS_ERROR_SIZE];
    return index < 0 ? -ENOENT : brick_standing_check(volume, (unsigned)index, error);
}

static void tenant_start(struct server *server, struct tenant *tenant)
{
    const struct volume *volume = tenant_volume(&tenant->brick);

    if (tenant->is_stopping || wanted_brick(tenant->brick.host, volume) < 0)
        return;
    if (program_exists(&tenant->brick)) {
        program_notify(&tenant->brick);
    } else {
        wanted_id(&tenant->brick, tenant->brick.volfile_id);
        gfid_format(&server->node, tenant->brick_node);
        tenant->brick.prepare = check_standing;
        tenant->started_ns = env_now_ns();
        tenant->starts++;
        program_start(&tenant->brick);
    }
    if (program_exists(&tenant->healer)) {
        program_notify(&tenant->healer);
    } else if (has_healers && heal_service_is_wanted(server->config, volume)) {
        gfid_format(&server->node, tenant->healer_node);
        program_start(&tenant->healer);
    }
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

static void brick_end(struct tenant *tenant)
{
    if (tenant->is_stopping)
        return;
    tenant->is_stopping = true;
    program_stop(&tenant->brick);
    tenant->is_stopping = false;
}

/* A glusterd that runs features must outlive its bricks. */
static void server_supervise(void *arg)
{
    struct server *server = arg;
    unsigned host = (unsigned)(server - servers);

    for (struct tenant *tenant = server->tenants; tenant < server->tenants + VOLUMES; tenant++) {
        if (is_unwanted(&tenant->brick) && env_now_ns() < tenant->linger_ns)
            run_later(tenant->linger_ns - env_now_ns(), server_supervise, server);
        else if (servers_run_features && is_unwanted(&tenant->brick))
            brick_end(tenant);
        else if (is_unwanted(&tenant->brick))
            processes_stop(host);
        else if (program_exists(&tenant->brick) && tenant->brick.has_failed)
            servers_run_features ? brick_end(tenant) : processes_stop(host);
    }
    for (unsigned i = 0; i < VOLUMES && host_life(host); i++)
        tenant_start(server, &server->tenants[i]);
}

void server_restart_brick(unsigned host)
{
    world_note("the brick of host %u is restarted", host);
    brick_end(&servers[host].tenants[0]);
    server_supervise(&servers[host]);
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

static void services_supervise(void *unused)
{
    const struct volume *volume = pool_volume();
    struct volume_task task;

    (void)unused;
    service_supervise(&healer, heal_service_is_wanted(pool_config, volume));
    service_supervise(&keeper, trash_service_is_wanted(pool_config, volume));
    service_supervise(&rebalancer, task_get(volume, &task) && !task.is_stopped);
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
    for (unsigned i = 0; i < VOLUMES; i++) {
        const struct volume *volume = config_volume(before, volume_names[i]);
        if (wanted_brick(host, volume) >= 0 &&
            config_volume(pool_config, volume_names[i])->brick_count < volume->brick_count)
            server->tenants[i].linger_ns = env_now_ns() + REPLICA_LINGER_S * NS_PER_S;
    }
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
    (void)!graph_ask(graph, WARM_RECALL_REQUEST, NULL, NULL);
    graph_stop(graph);
    graph_fini(graph);
}

void server_shut_down(unsigned host)
{
    world_note("host %u shuts down", host);
    host_call(host, brick_stop, program_await(&servers[host].tenants[0].brick));
    host_crash(host, true);
}

struct program *server_brick(unsigned host)
{
    return &servers[host].tenants[0].brick;
}

struct program *server_brick_of(unsigned host, const struct volume *volume)
{
    return &tenant_of(host, volume)->brick;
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
        for (unsigned j = 0; j < volume->brick_count; j++)
            if (brick_index(volume, server_of_brick(&volume->bricks[j])) != (int)j)
                wrong("a simulated server cannot run two bricks of one volume");
    }
    servers[MANAGER].config = pool_config;
    tell("configuration %llu is committed", (unsigned long long)pool_config->index);
    features_follow(MANAGER, &servers[MANAGER].glusterd, before, pool_config);
    servers_catch_up();
    run_later(0, services_supervise, NULL);
    if (pool_changed)
        pool_changed();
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
    for (unsigned i = 0; i < next->volume_count; i++) {
        const int index = brick_index(next->volumes[i], host);
        if (index >= 0)
            config_edit_volume(next, next->volumes[i]->name)->bricks[index].node = server->node;
    }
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
        *ret_hello = (struct peer_hello){ .node = *node };
    const unsigned host = host_of_node(node);
    return host_life(host) && network_connects(sim_self(), host) ? PEER_UP : PEER_DOWN;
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
    const struct program *brick = server_brick_of(sim_self(), volume);

    (void)bricks;
    snprintf(error, BRICKS_ERROR_SIZE, "the brick of host %u does not follow", sim_self());
    while (is_unwanted(brick) ||
           (wanted_brick(sim_self(), tenant_volume(brick)) >= 0 && !program_graph(brick))) {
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
    const struct tenant *tenant = tenant_of(sim_self(), volume);
    const bool is_online = is_local && program_graph(&tenant->brick);

    (void)bricks;
    *ret_state = (struct brick_state){
        .is_local = is_local,
        .is_online = is_online,
        .has_trouble = is_online && hazard_disk(sim_self()).slow_since_ns,
        .pid = is_online ? (pid_t)tenant->starts : -1,
        .since_ns = tenant->started_ns,
    };
}

REPLACE(bricks_ask);
int __wrap_bricks_ask(struct bricks *bricks, const struct volume *volume, unsigned index,
                      const json_t *request, uint64_t until_ns, json_t **ret_reply)
{
    (void)bricks, (void)until_ns;
    if (server_of_brick(&volume->bricks[index]) != sim_self())
        return -ENOTCONN;
    return program_ask(server_brick_of(sim_self(), volume), request, ret_reply);
}

REPLACE(services_wait);
void __wrap_services_wait(struct services *services, const struct volume *volume, uint64_t until_ns)
{
    (void)services, (void)volume, (void)until_ns;
    sleep_ms(1);
    program_await(&healer);
}

REPLACE(services_ask);
int __wrap_services_ask(struct services *services, const char *kind, const struct volume *volume,
                        const json_t *request, uint64_t until_ns, json_t **ret_reply)
{
    struct program *own = &tenant_of(sim_self(), volume)->healer;

    (void)services, (void)until_ns;
    if (strcmp(kind, TRASH_SERVICE) == 0)
        return program_ask(&keeper, request, ret_reply);
    assert(strcmp(kind, "shd") == 0);
    if (servers_run_features && (sim_self() != MANAGER || strcmp(volume->name, VOLUME) != 0))
        return program_ask(own, request, ret_reply);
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
    struct step step = { .request = request };

    host_call(host, command_run, &step);
    json_decref(request);
    return step.reply;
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
    program_override(program, "*-client-*", "remote-port",
                     brick_ports[strcmp(id, "shd/" NEIGHBOUR) == 0]);
}

static void tenant_init(unsigned host, unsigned index)
{
    struct config *const *config = &servers[host].config;
    struct tenant *tenant = &servers[host].tenants[index];
    char id[16];

    tenant->brick = (struct program){ .host = host, .kind = "brick", .config = config };
    program_override(&tenant->brick, "*-posix", "glusterd-uuid", tenant->brick_node);
    program_override(&tenant->brick, "*-server", "listen-port", brick_ports[index]);
    program_override(&tenant->brick, "*-server", "relay-port", brick_ports[index]);
    snprintf(id, sizeof(id), "shd/%s", volume_names[index]);
    service_init(&tenant->healer, host, "glustershd", id, config);
    program_override(&tenant->healer, "*-replicate-*", "node-uuid", tenant->healer_node);
    program_override(&tenant->healer, "*-disperse-*", "node-uuid", tenant->healer_node);
}

static void server_init(unsigned host)
{
    struct server *server = &servers[host];
    struct paths *paths = &server->glusterd.paths;
    char address[SIM_ADDRESS_SIZE];

    gfid_generate(&server->node);
    gfid_format(&server->node, paths->node);
    paths->work_dir = paths->run_dir = paths->log_dir = strdup(disk_work_path(host));
    paths->sbin_dir = paths->work_dir;
    fmutex_init(&server->glusterd.changing);
    fmutex_init(&server->glusterd.hooking);
    fmutex_init(&server->glusterd.preparing);
    server->glusterd.is_settled = true;
    must(member_add_name(members_add(&pool_config->members, &server->node),
                         sim_address(host, address)),
         "add a server");
    for (unsigned i = 0; i < VOLUMES; i++)
        tenant_init(host, i);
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
    if (servers_run_features) { /* it is MANAGER's, which has no bricks to heal */
        const char *node = servers[MANAGER].glusterd.paths.node;
        program_override(&healer, "*-replicate-*", "node-uuid", node);
        program_override(&healer, "*-disperse-*", "node-uuid", node);
    }
    for (unsigned host = FIRST_SERVER; host <= MANAGER; host++)
        features_start(host, &servers[host].glusterd);
    keeper_init();
    service_init(&rebalancer, REBALANCER, "rebalance", "rebalance/" VOLUME, &pool_config);
    snprintf(state_file, sizeof(state_file), "%s/vols/" VOLUME "/" TASK_STATE_FILE,
             disk_work_path(MANAGER));
    program_override(&rebalancer, "*-dht", "rebalance-state", state_file);
}
