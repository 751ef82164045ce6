/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "servers.h"

#include <stdlib.h>

#include "disks.h"
#include "fop/warm.h"
#include "mgmt/command/brick_pending.h"
#include "mgmt/command/dispatch.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/task.h"
#include "mgmt/features/trash/trash.h"
#include "mgmt/pool/peers.h"
#include "mgmt/pool/pool.h"
#include "mgmt/process/bricks.h"
#include "mgmt/process/bricks/brick_standing.h"
#include "mgmt/process/services/heal_service.h"
#include "mgmt/process/services/services.h"

#define BRICK_PORT "49152"

struct server {
    struct glusterd glusterd;
    gfid_t node;
    struct config *config; /* what it has applied */
    struct program brick, healer;
    uint64_t linger_ns; /* until when a removed brick serves */
};

struct config *pool_config;
void (*pool_changed)(void);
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

    while (!gfid_equal(&servers[host].node, node))
        assert(++host <= MANAGER);
    return host;
}

unsigned server_of_brick(const struct brick *brick)
{
    return host_of_node(&brick->node);
}

json_t *server_brick_name(unsigned host)
{
    char address[SIM_ADDRESS_SIZE];

    return json_sprintf("%s:%s", sim_address(host, address), disk_path(host));
}

/* -1: the server has no brick of the volume. */
static int brick_index(const struct volume *volume, unsigned host)
{
    for (unsigned i = 0; volume && i < volume->brick_count; i++)
        if (server_of_brick(&volume->bricks[i]) == host)
            return (int)i;
    return -1;
}

bool server_has_volume_brick(unsigned host)
{
    return brick_index(pool_volume(), host) >= 0;
}

bool server_runs_brick(unsigned host)
{
    return program_exists(&servers[host].brick);
}

bool server_serves(unsigned host)
{
    return program_await(&servers[host].brick);
}

bool server_is_current(unsigned host)
{
    return host_life(host) && servers[host].config->index == pool_config->index;
}

/* --- supervision ------------------------------------------------------------------------------ */

static bool wants_brick(unsigned host)
{
    const struct volume *volume = config_volume(servers[host].config, VOLUME);
    int index = brick_index(volume, host);

    return index >= 0 && brick_is_wanted(volume, (unsigned)index);
}

static int check_standing(void)
{
    AUTO(config) config = config_ref(servers[sim_self()].config);
    const struct volume *volume = config_volume(config, VOLUME);
    int index = brick_index(volume, sim_self());

    char error[BRICKS_ERROR_SIZE];
    return index < 0 ? -ENOENT : brick_standing_check(volume, (unsigned)index, error);
}

static void brick_launch(unsigned host)
{
    struct server *server = &servers[host];
    const struct volume *volume = config_volume(server->config, VOLUME);
    const struct brick *brick = &volume->bricks[brick_index(volume, host)];
    char dashes[128];

    brick_dashes(brick, dashes, sizeof(dashes));
    snprintf(server->brick.volfile_id, sizeof(server->brick.volfile_id), VOLUME ".%s.%s",
             brick->host, dashes);
    server->brick.prepare = check_standing;
    program_start(&server->brick);
}

static void glusterd_restart(unsigned host)
{
    host_boot(host);
    if (host > MANAGER)
        return;
    fmutex_init(&servers[host].glusterd.preparing);
    servers[host].glusterd.is_settled = false;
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

    if (!host_life(host))
        return;
    if (program_exists(&server->brick) && !wants_brick(host) && env_now_ns() < server->linger_ns)
        return run_later(server->linger_ns - env_now_ns(), server_supervise, server);
    if (program_exists(&server->brick) && (!wants_brick(host) || server->brick.has_failed))
        processes_stop(host);
    if (!wants_brick(host))
        return;
    if (program_exists(&server->brick))
        program_notify(&server->brick);
    else
        brick_launch(host);
    if (program_exists(&server->healer))
        program_notify(&server->healer);
    else if (has_healers && heal_service_is_wanted(server->config, pool_volume()))
        program_start(&server->healer);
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

static bool is_reachable(unsigned host)
{
    return host_life(host) && network_connects(MANAGER, host);
}

static void server_apply(void *arg)
{
    struct server *server = arg;
    unsigned host = (unsigned)(server - servers);

    if (!is_reachable(host) || server->config->index == pool_config->index)
        return;
    const struct volume *before = config_volume(server->config, VOLUME);
    if (wants_brick(host) && pool_volume()->brick_count < before->brick_count)
        server->linger_ns = env_now_ns() + REPLICA_LINGER_S * NS_PER_S;
    server->config = config_copy(pool_config);
    server->config->node = server->node;
    run_later(0, server_supervise, server);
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
    host_call(host, brick_stop, program_await(&servers[host].brick));
    host_crash(host, true);
}

struct program *server_brick(unsigned host)
{
    return &servers[host].brick;
}

struct program *servers_healer(void)
{
    return &healer;
}

/* The replacements that the linker puts in the place of glusterd's lower layers. */
#define REPLACE(name) __typeof__(name) __wrap_##name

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

REPLACE(pool_commit);
int __wrap_pool_commit(struct pool *pool, struct config *next)
{
    (void)pool;
    env_sleep(chance(10 * NS_PER_MS));
    if (next->index != pool_config->index)
        return -ESTALE;
    struct volume *volume = volume_copy(config_volume(next, VOLUME));
    volume->version++;
    pool_config = config_copy(next);
    pool_config->index++;
    must(config_put_volume(pool_config, volume), "commit");
    servers[MANAGER].config = pool_config;
    tell("configuration %llu is committed", (unsigned long long)pool_config->index);
    servers_catch_up();
    run_later(0, services_supervise, NULL);
    if (pool_changed)
        pool_changed();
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
    return is_reachable(host_of_node(node)) ? PEER_UP : PEER_DOWN;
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

    (void)bricks, (void)volume;
    snprintf(error, BRICKS_ERROR_SIZE, "the brick of host %u does not follow", sim_self());
    while (wants_brick(sim_self()) ? !program_graph(brick) : program_exists(brick)) {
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

    (void)bricks;
    *ret_state = (struct brick_state){
        .is_local = is_local,
        .is_online = is_local && program_graph(&server_self()->brick),
    };
}

REPLACE(bricks_ask);
int __wrap_bricks_ask(struct bricks *bricks, const struct volume *volume, unsigned index,
                      const json_t *request, uint64_t until_ns, json_t **ret_reply)
{
    (void)bricks, (void)until_ns;
    if (server_of_brick(&volume->bricks[index]) != sim_self())
        return -ENOTCONN;
    return program_ask(&server_self()->brick, request, ret_reply);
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
    struct program *own = &server_self()->healer;

    (void)services, (void)volume, (void)until_ns;
    if (strcmp(kind, TRASH_SERVICE) == 0)
        return program_ask(&keeper, request, ret_reply);
    assert(strcmp(kind, "shd") == 0);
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
    step->reply = command->run(step->request, &servers[MANAGER].glusterd);
}

json_t *pool_command(json_t *request)
{
    struct step step = { .request = request };

    json_object_set_new(request, "volume", json_string(VOLUME));
    host_call(MANAGER, command_run, &step);
    json_decref(request);
    return step.reply;
}

/* --- setting up ------------------------------------------------------------------------------- */

static void service_init(struct program *program, unsigned host, const char *kind, const char *id,
                         struct config *const *config)
{
    *program = (struct program){ .host = host, .kind = kind, .config = config };
    snprintf(program->volfile_id, sizeof(program->volfile_id), "%s", id);
    program_override(program, "*-client-*", "remote-port", BRICK_PORT);
}

static void server_init(unsigned host)
{
    struct server *server = &servers[host];
    struct paths *paths = &server->glusterd.paths;
    char address[SIM_ADDRESS_SIZE];

    gfid_generate(&server->node);
    gfid_format(&server->node, paths->node);
    paths->work_dir = paths->run_dir = paths->log_dir = strdup(disk_work_path(host));
    fmutex_init(&server->glusterd.changing);
    fmutex_init(&server->glusterd.hooking);
    fmutex_init(&server->glusterd.preparing);
    server->glusterd.is_settled = true;
    must(member_add_name(members_add(&pool_config->members, &server->node),
                         sim_address(host, address)),
         "add a server");
    server->brick = (struct program){ .host = host, .kind = "brick", .config = &server->config };
    program_override(&server->brick, "*-posix", "glusterd-uuid", paths->node);
    program_override(&server->brick, "*-server", "listen-port", BRICK_PORT);
    program_override(&server->brick, "*-server", "relay-port", BRICK_PORT);
    service_init(&server->healer, host, "glustershd", "shd/" VOLUME, &server->config);
    program_override(&server->healer, "*-replicate-*", "node-uuid", paths->node);
    program_override(&server->healer, "*-disperse-*", "node-uuid", paths->node);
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
    for (unsigned host = FIRST_SERVER; host <= MANAGER; host++) {
        servers[host].config = config_copy(pool_config);
        servers[host].config->node = servers[host].node;
    }
    for (unsigned host = FIRST_SERVER; host < FIRST_CLIENT; host++)
        host_boot(host);
    service_init(&healer, HEALER, "glustershd", "shd/" VOLUME, &pool_config);
    keeper_init();
    service_init(&rebalancer, REBALANCER, "rebalance", "rebalance/" VOLUME, &pool_config);
    snprintf(state_file, sizeof(state_file), "%s/vols/" VOLUME "/" TASK_STATE_FILE,
             disk_work_path(MANAGER));
    program_override(&rebalancer, "*-dht", "rebalance-state", state_file);
}
