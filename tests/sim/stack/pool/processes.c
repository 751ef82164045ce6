/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "processes.h"

#include <stdlib.h>

#include "hazards.h"
#include "mgmt/config/records/served.h"
#include "mgmt/feature.h"
#include "mgmt/process/brick_process.h"
#include "mgmt/process/bricks/brick_standing.h"
#include "mgmt/process/handshake.h"
#include "rpc/mgmt.h"

enum {
    FIRST_PORT = 49152,
    RETRY_S = 3,
};

/* One for each brick that a server has ever run. */
struct process {
    struct program program;
    struct volume *volume; /* as of the latest start */
    unsigned index;
    char node[UUID_TEXT_SIZE]; /* likewise */
    char port[8];
    uint64_t started_ns;
    unsigned starts;
    bool is_stopping;
    struct process *next;
};

static struct process *processes[MANAGER + 1];
static struct program no_program;
bool processes_linger;

#define for_each_process(process, host)                                                            \
    for (struct process *process = processes[host]; process; process = process->next)

static const char *path_of(const struct process *process)
{
    return process->volume->bricks[process->index].path;
}

static struct process *process_find(const struct volume *volume, unsigned index)
{
    for_each_process(process, server_of_brick(&volume->bricks[index]))
        if (strcmp(path_of(process), volume->bricks[index].path) == 0 &&
            strcmp(process->volume->name, volume->name) == 0)
            return process;
    return NULL;
}

struct program *process_of_brick(const struct volume *volume, unsigned index)
{
    struct process *process = process_find(volume, index);

    return process ? &process->program : &no_program;
}

struct program *process_of_volume(unsigned host, const char *volume)
{
    for_each_process(process, host)
        if (strcmp(process->volume->name, volume) == 0 && program_exists(&process->program))
            return &process->program;
    return &no_program;
}

/* --- supervision ------------------------------------------------------------------------------ */

static bool is_wanted_on(unsigned host, const struct volume *volume, unsigned index)
{
    return server_of_brick(&volume->bricks[index]) == host && brick_is_wanted(volume, index);
}

static bool is_wanted(const struct process *process, const struct volume *now)
{
    for (unsigned i = 0; now && i < now->brick_count; i++)
        if (is_wanted_on(process->program.host, now, i) && process_find(now, i) == process)
            return true;
    return false;
}

static int start_prepare(const struct program *program)
{
    const struct process *process = container_of(program, struct process, program);
    char error[BRICKS_ERROR_SIZE];

    return brick_prepare_features(&server_glusterd(program->host)->paths, process->volume,
                                  process->index, error)
               ?: brick_standing_check(process->volume, process->index, error);
}

static void brick_started(const struct program *program)
{
    const struct process *process = container_of(program, struct process, program);

    for_each_feature(feature)
        if (feature->brick_started)
            feature->brick_started(server_glusterd(program->host), process->volume,
                                   path_of(process));
}

/* No two bricks of the pool have the same port. */
static struct process *process_new(unsigned host)
{
    static uint16_t port = FIRST_PORT;
    struct process *process = malloc(sizeof(*process));

    assert(process);
    *process = (struct process){
        .program = { .host = host, .kind = "brick", .config = server_config(host) },
        .next = processes[host],
    };
    process->program.prepare = start_prepare;
    process->program.started = brick_started;
    snprintf(process->port, sizeof(process->port), "%u", port++);
    program_override(&process->program, "*-posix", "glusterd-uuid", process->node);
    program_override(&process->program, "*-server", "listen-port", process->port);
    return processes[host] = process;
}

static void process_end(void *arg)
{
    struct process *process = arg;

    program_stop(&process->program);
    process->is_stopping = false;
    processes_follow(process->program.host);
}

static void process_end_after(struct process *process, unsigned seconds)
{
    if (!process->is_stopping && program_exists(&process->program)) {
        process->is_stopping = true;
        run_later(seconds * NS_PER_S, process_end, process);
    }
}

static void start_watch(void *arg)
{
    struct process *process = arg;

    if (!program_await(&process->program) && process->program.has_failed)
        process_end_after(process, RETRY_S);
}

static void brick_follow(unsigned host, const struct volume *volume, unsigned index)
{
    struct process *process = process_find(volume, index) ?: process_new(host);

    if (process->is_stopping)
        return;
    if (program_exists(&process->program))
        return program_notify(&process->program);
    process->volume = volume_ref(volume);
    process->index = index;
    process->started_ns = env_now_ns();
    process->starts++;
    gfid_format(server_node(host), process->node);
    program_brick_id(volume, index, process->program.volfile_id);
    program_start(&process->program);
    run_later(0, start_watch, process);
}

static void heal_daemon_main(void *unused)
{
    (void)unused;
    heal_daemon_follow();
}

void processes_follow(unsigned host)
{
    AUTO(config) served = served_config(*server_config(host));

    if (!host_life(host))
        return;
    for_each_process(process, host) {
        const struct volume *now = config_volume(served, process->volume->name);
        if (!is_wanted(process, now) && !processes_linger)
            process_end_after(process, 0);
    }
    for (unsigned i = 0; i < served->volume_count; i++)
        for (unsigned j = 0; j < served->volumes[i]->brick_count; j++)
            if (is_wanted_on(host, served->volumes[i], j))
                brick_follow(host, served->volumes[i], j);
    must(sim_start(host, "services", heal_daemon_main, NULL), "start a fiber");
}

void process_restart(unsigned host, const char *volume)
{
    struct program *program = process_of_volume(host, volume);

    world_note("the brick of host %u is restarted", host);
    if (program != &no_program)
        process_end_after(container_of(program, struct process, program), 0);
}

/* --- what glusterd asks ----------------------------------------------------------------------- */

bool processes_are_settled(const struct volume *volume)
{
    AUTO(volume) now = served_volume(*server_config(sim_self()), volume->name);

    for_each_process(process, sim_self())
        if (strcmp(process->volume->name, volume->name) == 0 && program_exists(&process->program) &&
            !is_wanted(process, now))
            return false;
    for (unsigned i = 0; now && i < now->brick_count; i++)
        if (is_wanted_on(sim_self(), now, i) &&
            (!program_graph(process_of_brick(now, i)) || process_find(now, i)->is_stopping))
            return false;
    return true;
}

void process_state(const struct volume *volume, unsigned index, struct brick_state *ret_state)
{
    const struct process *process = process_find(volume, index);

    *ret_state = (struct brick_state){ .is_local = true, .pid = -1 };
    if (!process || !program_graph(&process->program))
        return;
    ret_state->is_online = true;
    ret_state->has_trouble = hazard_disk(sim_self()).slow_since_ns;
    ret_state->port = (uint16_t)strtoul(process->port, NULL, 10);
    ret_state->pid = (pid_t)process->starts;
    ret_state->since_ns = process->started_ns;
}

REPLACE(bricks_port_wait);
int __wrap_bricks_port_wait(struct bricks *bricks, const char *path, uint64_t until_ns,
                            uint16_t *ret_port)
{
    (void)bricks, (void)until_ns;
    for_each_process(process, sim_self())
        if (strcmp(path_of(process), path) == 0 && program_await(&process->program)) {
            *ret_port = (uint16_t)strtoul(process->port, NULL, 10);
            return 0;
        }
    return -ENOENT;
}

void port_mapper_start(struct glusterd *glusterd)
{
    const struct rpc_server_config config = { .name = "management", .arg = glusterd };
    struct rpc_server *server = NULL; /* serves until its host crashes */
    struct env_address address;

    must(env_resolve(NULL, GLUSTERD_PORT, AF_INET, &address, 1), "find the address");
    must(rpc_server_new(&config, &server), "make the port mapper");
    must(rpc_server_register(server, &portmap_program) ?: rpc_server_listen(server, &address),
         "start the port mapper");
}
