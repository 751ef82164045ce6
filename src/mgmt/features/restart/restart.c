/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* pool-restart: replaces the bricks and daemons of one server after the other.
 *
 * gluster drives it with "step" requests, each of which restarts at most one server, so it pauses
 * when gluster ends. All steps run on the coordinator, one at a time. A server is recorded as done
 * only when its processes are back, and until then no other is touched. */
#include <errno.h>
#include <stdlib.h>

#include "core/log.h"
#include "job/job.h"
#include "mgmt/command/change.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/records/served.h"
#include "mgmt/features/floating/floating.h"
#include "mgmt/features/restart/maintenance.h"
#include "mgmt/features/restart/restart_state.h"
#include "mgmt/health/health.h"
#include "mgmt/process/services/services.h"
#include "rpc/json_fields.h"

enum {
    SETTLE_S = 2, /* for clients that have just reconnected to take their locks again */
    PROCESSES_LIMIT_S = 180,
    STEP_LIMIT_S = PROCESSES_LIMIT_S + 60,
};

/* --- on the server that is restarted ---------------------------------------------------------- */

static json_t *daemons_check(struct glusterd *glusterd)
{
    json_auto_t *all = json_pack("{s:o}", "rows", services_list(glusterd->services));

    for_each_in(daemon, all, "rows")
        if (field_is_known(daemon, "error"))
            return command_error(-1, EIO, "its %s daemon cannot start: %s",
                                 field_text(daemon, "kind"), field_text(daemon, "error"));
    return command_ok();
}

/* Includes those of activated snapshots. One whose copy is unavailable already must not hold up an
 * upgrade, so a snapshot's bricks are awaited only if they ran. */
static int all_bricks_restart(struct glusterd *glusterd, const struct config *config,
                              uint64_t until_ns, char error[BRICKS_ERROR_SIZE])
{
    AUTO(config) served = served_config(config);
    AUTO_FREE bool *is_awaited = calloc(served->volume_count + 1, sizeof(*is_awaited));
    int ret = 0;

    if (!is_awaited)
        return -ENOMEM;
    for (unsigned i = 0; i < served->volume_count; i++) {
        const struct volume *volume = served->volumes[i];
        is_awaited[i] = !volume_is_snapshot(volume) ||
                        bricks_wait(glusterd->bricks, volume, env_now_ns(), error) == 0;
        bricks_restart(glusterd->bricks, volume);
        bricks_kick(glusterd->bricks, volume);
    }
    error[0] = '\0';
    for (unsigned i = 0; ret == 0 && i < served->volume_count; i++)
        if (is_awaited[i])
            ret = bricks_wait(glusterd->bricks, served->volumes[i], until_ns, error);
    return ret;
}

/* The bricks first, so that the new daemons find them. */
static json_t *processes_restart(struct glusterd *glusterd)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const uint64_t until_ns = env_now_ns() + PROCESSES_LIMIT_S * NS_PER_S;
    char error[BRICKS_ERROR_SIZE] = "";

    log_info("management", 0, "restarting this server's bricks and daemons");
    const int ret = all_bricks_restart(glusterd, config, until_ns, error);
    if (ret < 0)
        return command_error(-1, -ret, "%s", error[0] ? error : strerror(-ret));
    services_restart(glusterd->services);
    services_kick(glusterd->services);
    for (unsigned i = 0; i < config->volume_count; i++)
        services_wait(glusterd->services, config->volumes[i], until_ns);
    return daemons_check(glusterd);
}

json_t *restart_processes_here(const json_t *request, void *arg)
{
    (void)request;
    floating_hand_over();
    json_t *reply = processes_restart(arg);
    floating_resume();
    return reply;
}

/* --- on the coordinator ----------------------------------------------------------------------- */

struct restart {
    struct glusterd *glusterd;
    struct config *config;
    json_t *report;
    json_t *done; /* NULL: none is under way */
};

static struct fmutex restart_lock;

static void restart_lock_init(void)
{
    fmutex_init(&restart_lock);
}

static void restart_fini(struct restart *restart)
{
    config_unref(restart->config);
    json_decref(restart->report);
    json_decref(restart->done);
}

static void restart_survey(struct restart *restart)
{
    config_unref(restart->config);
    json_decref(restart->report);
    restart->config = pool_get(restart->glusterd->pool);
    restart->report = health_gather(restart->glusterd, restart->config, NULL,
                                    MAINTENANCE_SURVEY_MS);
}

static const json_t *next_server(const struct restart *restart)
{
    for_each_in(server, restart->report, "servers")
        if (!json_object_get(restart->done, field_text(server, "uuid")))
            return server;
    return NULL;
}

/* server NULL: all are done, and only the last heal is left. */
static json_t *verdict_on(const struct restart *restart, const json_t *server)
{
    json_auto_t *stopped = json_pack("{s:b}", field_text(server, "name"), true);
    json_t *verdict = stopped ? obstacles_find(restart->config, restart->report,
                                               server ? stopped : NULL)
                              : NULL;

    if (server && !field_is(server, "state", "up"))
        field_append(verdict, "obstacles",
                     json_sprintf("Server %s is not available.", field_text(server, "name")));
    return verdict;
}

/* Adds the servers, and how far the restart has come, to a reply. */
static json_t *progress_add(const struct restart *restart, json_t *reply)
{
    json_object_update_new(reply, json_pack("{s:i, s:b, s:[]}", "ret", 0, "active",
                                            restart->done != NULL, "servers"));
    for_each_in(server, restart->report, "servers")
        field_append(reply, "servers",
                     json_pack("{s:s, s:b}", "name", field_text(server, "name"), "done",
                               json_object_get(restart->done, field_text(server, "uuid")) != NULL));
    return reply;
}

static json_t *state_failure(int ret)
{
    return command_error(-1, -ret, "The progress cannot be recorded: %s", strerror(-ret));
}

/* Also says what clients will notice, each sentence once. */
static json_t *status_run(struct restart *restart)
{
    json_auto_t *effects = json_object();
    json_t *reply = json_pack("{s:[]}", "effects");

    for_each_in(server, restart->report, "servers") {
        json_auto_t *verdict = verdict_on(restart, server);
        for_each_in(outage, verdict, "outages")
            field_put(effects, json_string_value(outage),
                      json_sprintf("%s Its clients will pause.", json_string_value(outage)));
    }
    for_each_in(volume, restart->report, "volumes")
        for_each_in(client, volume, "clients")
            if (field_is(client, "version", "glusterfs"))
                field_put(
                    effects, field_text(volume, "name"),
                    json_sprintf("Volume %s has GlusterFS clients. They will lose their locks.",
                                 field_text(volume, "name")));
    for (void *at = json_object_iter(effects); at; at = json_object_iter_next(effects, at))
        field_append(reply, "effects", json_incref(json_object_iter_value(at)));
    return progress_add(restart, reply);
}

/* A server that was upgraded again since its restart gets another. */
static json_t *begin_run(struct restart *restart)
{
    if (!restart->done && !(restart->done = json_object()))
        return NULL;
    for_each_in(server, restart->report, "servers") {
        if (field_is(server, "state", "glusterfs") || field_is(server, "state", "too-old"))
            return command_error(-1, ERROR_MANAGEMENT,
                                 "glusterd on %s is too old for this command. See 'gluster health'",
                                 field_text(server, "name"));
        if (field_number(server, "outdated-processes") > 0)
            json_object_del(restart->done, field_text(server, "uuid"));
    }
    int ret = restart_state_write(restart->glusterd, restart->done);
    return ret < 0 ? state_failure(ret) : progress_add(restart, json_object());
}

static json_t *cancel_run(struct restart *restart)
{
    int ret = restart_state_write(restart->glusterd, NULL);

    json_decref(TAKE(restart->done));
    return ret < 0 ? state_failure(ret) : progress_add(restart, json_object());
}

static json_t *server_restart(struct restart *restart, const json_t *server)
{
    const gfid_t node = uuid_field(server, "uuid");
    json_auto_t *reply = server_call(restart->glusterd, &node,
                                     json_pack("{s:s}", "command", "restart-processes"),
                                     env_now_ns() + (PROCESSES_LIMIT_S + 10) * NS_PER_S);

    if (command_number(reply, "ret", -1) != 0)
        return command_error(-1, EIO, "%s: %s. Remove the cause, and run the command again",
                             field_text(server, "name"), field_text(reply, "message"));
    field_put(restart->done, field_text(server, "uuid"), json_true());
    int ret = restart_state_write(restart->glusterd, restart->done);
    if (ret < 0)
        return state_failure(ret);
    return progress_add(restart, json_pack("{s:s}", "restarted", field_text(server, "name")));
}

/* The reply for a step that has to wait, or an error. NULL: nothing is in the way. */
static json_t *wait_reply(const struct restart *restart)
{
    const json_t *server = next_server(restart);
    json_auto_t *verdict = verdict_on(restart, server);

    if (!verdict)
        return command_error(-1, ENOMEM, "%s", strerror(ENOMEM));
    if (field_count(verdict, "obstacles") == 0)
        return NULL;
    return progress_add(restart, TAKE(verdict));
}

static json_t *step_run(struct restart *restart)
{
    static const struct job_type type = { RESTART_JOB, .unit = "servers" };
    JOB job = { 0 };

    if (!restart->done)
        return command_error(-1, ECANCELED, "Another command has cancelled or finished it");
    job_begin(&job, &type, &(struct job_target){ 0 });
    job_progress(&job, json_object_size(restart->done), field_count(restart->report, "servers"));
    json_t *reply = wait_reply(restart);
    if (reply)
        return reply;
    env_sleep(SETTLE_S * NS_PER_S);
    restart_survey(restart);
    if ((reply = wait_reply(restart)))
        return reply;
    assert(restart->report);
    const json_t *server = next_server(restart);
    return server ? server_restart(restart, server) : cancel_run(restart);
}

json_t *restart_coordinate_here(const json_t *request, void *arg)
{
    static const struct {
        const char *verb;
        json_t *(*run)(struct restart *restart);
    } verbs[] = {
        { "status", status_run },
        { "begin", begin_run },
        { "step", step_run },
        { "cancel", cancel_run },
    };
    __attribute__((cleanup(restart_fini))) struct restart restart = { .glusterd = arg };
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, restart_lock_init);
    FLOCK(&restart_lock);
    restart_survey(&restart);
    if (!restart.report)
        return NULL;
    if (!gfid_equal(restart_coordinator(restart.config), &restart.config->node))
        return command_error(-1, ESTALE, "The pool's members have changed. Run the command again");
    restart.done = restart_state_read(restart.glusterd, restart.config);
    for (unsigned i = 0; i < ARRAY_SIZE(verbs); i++)
        if (field_is(request, "verb", verbs[i].verb))
            return verbs[i].run(&restart);
    return command_error(-1, EINVAL, "Unknown restart command: %s", field_text(request, "verb"));
}

/* --- on the server that was asked ------------------------------------------------------------- */

json_t *pool_restart(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    json_auto_t *reply = server_call(glusterd, restart_coordinator(config),
                                     json_pack("{s:s, s:s}", "command", "restart-coordinate",
                                               "verb", field_text(request, "verb")),
                                     env_now_ns() + 2 * STEP_LIMIT_S * NS_PER_S);

    json_object_del(reply, "node");
    json_object_del(reply, "host");
    return TAKE(reply);
}
