/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* gsyncd's runners and agents. A pair of simulated sockets takes the place of ssh and its pipes. */
#include <stdlib.h>
#include <unistd.h>

#include "core/env_sim_parts.h"
#include "core/process.h"
#include "disks.h"
#include "georep/primary/runner.h"
#include "georep/secondary/agent.h"
#include "journal/client.h"
#include "rpc/georep.h"
#include "rpc/json_fields.h"
#include "sites.h"

#define WRAP(name) typeof(name) __wrap_##name, __real_##name

enum {
    FIRST_PORT = 2222,
    REFRESH_MS = 500,
};

static struct worker {
    const char *volume;
    unsigned life;
    struct volume_client client;
    struct fmutex refreshing;
    json_t *settings;      /* of the running session */
    struct runner *runner; /* NULL: none is running */
    bool is_connected;
    int agent_fd;
} workers[] = { { .volume = VOLUME }, { .volume = NEIGHBOUR } };

static struct worker *connecting; /* between link_init and process_spawn */

/* --- links ------------------------------------------------------------------------------------ */

/* Runners make descriptors without env.h. One that gets the number of a file that a host has closed
 * must not count as that host's, or its crash would close it. */
WRAP(close);
int __wrap_close(int fd)
{
    sim_fd_closed(fd);
    return __real_close(fd);
}

static void sockets_connect(int *ret_one, int *ret_other)
{
    static uint16_t port = FIRST_PORT;
    char host[SIM_ADDRESS_SIZE];
    struct env_address address;

    must(env_resolve(sim_address(sim_self(), host), port++, AF_INET, &address, 1), "find a host");
    const int listener = must(env_listen(&address, 1), "listen");
    *ret_one = must(env_connect(&address, NULL, 0), "connect");
    *ret_other = must(env_accept(listener, &address), "accept");
    env_close(listener);
}

static struct worker *worker_of(const struct link *link)
{
    for (size_t i = 0; i < ARRAY_SIZE(workers); i++)
        if (workers[i].runner && &workers[i].runner->ssh.link == link)
            return &workers[i];
    return NULL;
}

/* Real pipes would tie the seed to the real clock. A revert makes both ends of its link. */
WRAP(link_init);
void __wrap_link_init(struct link *link, int in, int out)
{
    static int second_fd = -1;
    struct worker *worker = worker_of(link);
    int fd = second_fd;

    if (in == out)
        return __real_link_init(link, in, out);
    close(in);
    close(out);
    second_fd = -1;
    if (worker) {
        sockets_connect(&fd, &worker->agent_fd);
        worker->is_connected = true;
        connecting = worker;
    } else if (fd < 0) {
        sockets_connect(&fd, &second_fd);
    }
    __real_link_init(link, fd, fd);
}

static void worker_disconnect(void *arg)
{
    const struct worker *worker = arg;

    if (worker->life == host_life(WORKER_HOST) && worker->is_connected)
        env_shutdown(worker->runner->ssh.link.in);
}

void workers_disconnect(void)
{
    for (size_t i = 0; i < ARRAY_SIZE(workers); i++)
        host_call(WORKER_HOST, worker_disconnect, &workers[i]);
}

/* A runner has killed its ssh by now, and closes two descriptors next. */
WRAP(link_fini);
void __wrap_link_fini(struct link *link)
{
    struct worker *worker = worker_of(link);

    if (worker)
        worker_disconnect(worker);
    __real_link_fini(link);
    if (!worker)
        return;
    worker->is_connected = false;
    link->out = -1;
}

/* --- agents, as in georep/gsyncd.c ------------------------------------------------------------ */

struct secondary {
    struct volume_client client;
    char primary[UUID_TEXT_SIZE];
    int fd;
    struct link link;
    struct agent agent;
};

static json_t *settings_ask(const struct secondary *secondary)
{
    return site_command(json_pack("{s:s, s:s, s:s}", "command", "geo-settings", "volume",
                                  secondary->client.volume, "primary", secondary->primary));
}

static int64_t grant_ask(void *secondary)
{
    json_auto_t *reply = settings_ask(secondary);

    return geo_succeeded(reply) ? field_number(reply, "grant") : -ENOTCONN;
}

static json_t *point_ask(void *arg, const char *verb, json_t *fields)
{
    const struct secondary *secondary = arg;

    return site_command(json_pack("{s:s, s:s, s:s, s:s, s:O}", "command", GEO_POINT_COMMAND, "verb",
                                  verb, "volume", secondary->client.volume, "primary",
                                  secondary->primary, "point", fields));
}

static void agent_main(void *arg)
{
    struct secondary *secondary = arg;
    char error[CLIENT_ERROR_SIZE];

    link_init(&secondary->link, secondary->fd, secondary->fd);
    if (volume_client_open(&secondary->client, error) == 0) {
        secondary->agent.graph = secondary->client.graph;
        agent_run(&secondary->agent);
    }
    env_shutdown(secondary->fd);
    volume_client_close(&secondary->client);
    env_close(secondary->fd);
}

/* It has no pid, so the runner neither kills nor awaits it. */
WRAP(process_spawn);
int __wrap_process_spawn(const struct process_program *program, pid_t *ret_pid)
{
    if (!has_sites || !connecting)
        return __real_process_spawn(program, ret_pid);
    const struct worker *worker = TAKE(connecting);
    struct secondary *secondary = calloc(1, sizeof(*secondary));
    assert(secondary);
    *ret_pid = 0;
    secondary->fd = worker->agent_fd;
    secondary->client = (struct volume_client){ .volume = workers[worker == workers].volume,
                                                .kind = "gsyncd",
                                                .copies_volume = true };
    secondary->agent.primary = config_volume(pool_config, worker->volume)->id;
    gfid_format(&secondary->agent.primary, secondary->primary);
    json_auto_t *reply = settings_ask(secondary);
    const json_t *promotion = json_object_get(reply, "promotion");
    if (field_number(reply, "grant") == 0) {
        dprintf(program->errors, "It is not a secondary%s\n",
                field_is(promotion, "from", secondary->primary) ? GEO_PROMOTED_SINCE : "");
        env_close(secondary->fd);
        return 0;
    }
    secondary->agent.link = &secondary->link;
    secondary->agent.grant = grant_ask;
    secondary->agent.ask = point_ask;
    secondary->agent.grant_arg = secondary;
    secondary->agent.promotion.time_s = (uint64_t)field_number(promotion, "time");
    secondary->agent.promotion.grant = (uint64_t)field_number(promotion, "grant");
    return sim_start(WORKER_HOST, "agent", agent_main, secondary);
}

/* --- workers, as in georep/primary/worker.c --------------------------------------------------- */

static void session_start(struct worker *worker, json_t *settings)
{
    struct runner *runner = worker->runner = calloc(1, sizeof(*runner));

    assert(runner);
    worker->settings = json_incref(settings);
    runner->graph = worker->client.graph;
    runner->volume = worker->volume;
    runner->session = json_deep_copy(settings);
    field_put(runner->session, "state-file", /* where the next seed does not find it */
              json_sprintf("%s/mortar/state-%s", disk_work_path(MANAGER), worker->volume));
    must(runner_start(runner), "start a session");
}

static void worker_refresh(struct worker *worker)
{
    FLOCK(&worker->refreshing);
    json_auto_t *reply = site_command(
        json_pack("{s:s, s:s}", "command", "geo-settings", "volume", worker->volume));
    void *first = json_object_iter(json_object_get(reply, "sessions"));
    json_t *settings = json_object_get(json_object_iter_value(first), "settings");
    char error[CLIENT_ERROR_SIZE];

    if (worker->runner && !json_equal(settings, worker->settings)) {
        runner_end(worker->runner);
        worker_disconnect(worker);
    }
    if (worker->runner && worker->runner->is_over)
        runner_fini(TAKE(worker->runner));
    if (!worker->runner && settings &&
        (worker->client.graph || volume_client_open(&worker->client, error) == 0))
        session_start(worker, settings);
}

static void worker_main(void *arg)
{
    for (;; sleep_ms(REFRESH_MS))
        worker_refresh(arg);
}

static void supervisor_main(void *arg)
{
    for (struct worker *worker = arg;; sleep_ms(REFRESH_MS)) {
        if (!host_life(WORKER_HOST) || worker->life == host_life(WORKER_HOST))
            continue;
        *worker = (struct worker){
            .volume = worker->volume,
            .life = host_life(WORKER_HOST),
            .client = { .volume = worker->volume, .kind = "gsyncd", .copies_volume = true },
        };
        fmutex_init(&worker->refreshing);
        must(sim_start(WORKER_HOST, "gsyncd", worker_main, worker), "start a worker");
    }
}

void workers_begin(void)
{
    for (size_t i = 0; i < ARRAY_SIZE(workers); i++)
        run_later(0, supervisor_main, &workers[i]);
}

struct question {
    struct worker *worker;
    json_t *request, *reply;
};

static void status_answer(void *arg)
{
    struct question *question = arg;

    worker_refresh(question->worker);
    struct runner *runner = question->worker->runner;
    question->reply = json_pack("{s:i, s:{}}", "ret", 0, "sessions");
    if (!runner || runner->is_ending)
        return;
    if (question->request && strcmp(runner->status, "Active") == 0)
        field_put(question->reply, "answer", points_ask(&runner->points, question->request));
    field_put(json_object_get(question->reply, "sessions"), field_text(runner->session, "name"),
              runner_state(runner));
}

int worker_ask(const struct volume *volume, const json_t *request, json_t **ret_reply)
{
    struct question *question = malloc(sizeof(*question)); /* outlives a caller that crashes */

    assert(question);
    *question = (struct question){ &workers[strcmp(volume->name, VOLUME) != 0],
                                   json_deep_copy(json_object_get(request, "request")), NULL };
    if (question->worker->life != host_life(WORKER_HOST) ||
        !host_call(WORKER_HOST, status_answer, question))
        return -ENOTCONN;
    *ret_reply = question->reply;
    return 0;
}
