/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "program.h"

#include <stdlib.h>

#include "disks.h"
#include "fop/warm.h"
#include "life_cycle.h"
#include "mgmt/volgen/volgen.h"
#include "rpc/command.h"

bool bricks_share_path;

void program_override(struct program *program, const char *glob, const char *key, const char *value)
{
    assert(program->override_count < PROGRAM_OVERRIDES_MAX);
    program->overrides[program->override_count++] = (struct graph_override){ glob, key, value };
}

void program_find_bricks(struct program *program)
{
    if (!servers_run_features)
        program_override(program, "*-client-*", "remote-port", BRICK_PORT);
}

void program_brick_id(const struct volume *volume, unsigned index, char id[PROGRAM_ID_SIZE])
{
    char dashes[180];

    brick_dashes(&volume->bricks[index], dashes, sizeof(dashes));
    snprintf(id, PROGRAM_ID_SIZE, "%.32s.%.32s.%s", volume->name, volume->bricks[index].host,
             dashes);
}

static struct graph_config config_of(const struct program *program)
{
    return (struct graph_config){ .id = (int)program->host,
                                  .overrides = program->overrides,
                                  .override_count = program->override_count };
}

/* The bricks' paths differ only in their last digit. It stays where a path is not a name. */
static void paths_unify(char *text)
{
    static const char *const keys[] = { "volume", "auth", "relay" };
    const char *path = disk_path(FIRST_SERVER);
    const size_t stem = strlen(path) - 1;

    for (char *at = text; (at = memmem(at, strlen(at), path, stem)); at += stem) {
        const char *line = memrchr(text, '\n', (size_t)(at - text)) ?: text;
        for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
            if (memmem(line, (size_t)(at - line), keys[i], strlen(keys[i])))
                at[stem] = '_';
    }
}

/* NULL: glusterd has no such volfile. */
static char *fetch(const struct program *program)
{
    char *text = NULL;

    env_sleep(chance(NS_PER_MS));
    int ret = volgen_by_id(*program->config, program->volfile_id, program->kind != NULL, &text);
    if (ret >= 0 && bricks_share_path)
        paths_unify(text);
    return ret < 0 ? NULL : text;
}

static struct volfile *parse(const char *text)
{
    char error[VOLFILE_ERROR_SIZE];
    struct volfile *volfile = NULL;

    if (volfile_parse(text, strlen(text), error, &volfile) < 0)
        wrong("volfile: %s", error);
    return volfile;
}

static int renew(void *arg)
{
    struct program *program = arg;
    AUTO_FREE char *text = program->outages ? NULL : fetch(program);
    if (!text || strcmp(text, program->text) == 0)
        return 0;

    const struct graph_config config = config_of(program);
    AUTO(volfile) volfile = parse(text);
    FLOCK(&program->work);
    int ret = graph_edit(program->graph, volfile, &config);
    tell("a new volfile: %s", strerror(-ret));
    if (ret < 0)
        return ret;
    free(program->text);
    program->text = TAKE(text);
    return 0;
}

static void refresh(void *arg)
{
    struct program *program = arg;

    follow_changed(&program->follow);
}

static void program_main(void *arg)
{
    struct program *program = arg;
    const struct graph_config config = config_of(program);
    struct graph *graph = NULL;

    program->text = fetch(program);
    program->has_failed = !program->text || (program->prepare && program->prepare(program) < 0);
    if (program->has_failed)
        return;
    AUTO(volfile) volfile = parse(program->text);
    must(graph_new(volfile, &config, &graph), "build a graph");
    graph->client_kind = program->kind;
    if (program->lineage)
        graph->lineage = *program->lineage;
    graph->copies_volume = program->copies_volume;
    graph->topology.refresh = refresh;
    graph->topology.refresh_arg = program;
    program->has_failed = graph_init(graph) < 0 || graph_start(graph) < 0;
    tell("%s %s", program->volfile_id, program->has_failed ? "does not start" : "runs");
    if (program->has_failed)
        return;
    program->graph = graph;
    follow_begin(&program->follow);
    if (program->started)
        program->started(program);
}

void program_start(struct program *program)
{
    program->life = host_life(program->host);
    assert(program->life);
    program->graph = NULL;
    program->has_failed = false;
    fmutex_init(&program->work);
    follow_init(&program->follow, "follow", renew, program);
    must(sim_start(program->host, "program", program_main, program), "start a program");
}

static void stop(void *arg)
{
    struct program *program = arg;

    follow_end(&program->follow);
    graph_ending(program->graph);
    follow_wait(&program->follow);
    FLOCK(&program->work);
    struct graph *graph = TAKE(program->graph);
    (void)graph_ask(graph, WARM_RECALL_REQUEST, NULL, NULL);
    graph_stop(graph);
    graph_fini(graph);
}

void program_stop(struct program *program)
{
    const unsigned life = program->life;

    if (program_await(program) && host_call(program->host, stop, program))
        sleep_ms(10); /* for the questions that have waited for it */
    if (program->life == life)
        program->life = 0;
}

bool program_exists(const struct program *program)
{
    return program->life && program->life == host_life(program->host);
}

struct graph *program_graph(const struct program *program)
{
    return program_exists(program) ? program->graph : NULL;
}

struct graph *program_await(const struct program *program)
{
    while (program_exists(program) && !program->graph && !program->has_failed)
        sleep_ms(2);
    return program_graph(program);
}

void program_notify(void *arg)
{
    struct program *program = arg;

    if (program_exists(program))
        must(sim_start(program->host, "notify", refresh, program), "start a fiber");
}

/* --- the control socket ----------------------------------------------------------------------- */

struct question {
    struct program *program;
    json_t *request, *reply;
};

static void answer(void *arg)
{
    struct question *question = arg;
    struct program *program = question->program;
    const char *command = command_text(question->request, "command", "");
    json_t *reply = command_ok();
    int ret = 0;

    if (strcmp(command, "ask") == 0)
        command = command_text(question->request, "what", "");
    else if (strcmp(command, "status") == 0)
        command = command_text(question->request, "view", "ping");
    if (strcmp(command, "refresh") == 0) {
        ret = follow_refresh(&program->follow, env_now_ns() + COMMAND_REFRESH_LIMIT_S * NS_PER_S);
    } else if (strcmp(command, "ping") != 0) {
        FLOCK(&program->work);
        ret = program->graph ? graph_ask(program->graph, command, question->request, reply)
                             : -ENOTCONN;
    }
    question->reply = ret < 0 ? command_error(-1, -ret, "%s: %s", command, strerror(-ret)) : reply;
}

int program_ask(struct program *program, const json_t *request, json_t **ret_reply)
{
    if (!program_await(program))
        return -ENOTCONN;
    struct question *question = malloc(sizeof(*question)); /* outlives a caller that crashes */
    assert(question);
    *question = (struct question){ program, json_deep_copy(request), NULL };
    if (!host_call(program->host, answer, question))
        return -ENOTCONN;
    *ret_reply = question->reply;
    return 0;
}
