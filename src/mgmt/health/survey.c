/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The step that surveys this server. Every question has a fiber of its own and the same deadline,
 * so a process or disk that hangs costs only its own figures. */
#include "mgmt/health/survey.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/log.h"
#include "core/version.h"
#include "mgmt/base/fs_detail.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/records/served.h"
#include "mgmt/config/records/sideline.h"
#include "mgmt/config/volume.h"
#include "mgmt/feature.h"
#include "mgmt/health/certificates.h"
#include "mgmt/health/file_system.h"
#include "mgmt/health/health.h"
#include "mgmt/health/survey_cache.h"
#include "mgmt/process/services/heal_service.h"
#include "mgmt/process/services/services.h"
#include "mgmt/volume/bricks/rebalance.h"
#include "rpc/brick_report.h"
#include "rpc/json_fields.h"
#include "rpc/json_name.h"

enum {
    QUESTIONS_AT_ONCE_MAX = 256,
    LIMIT_MAX_MS = 10000
};

static void question_run(void *arg)
{
    AUTO_FREE struct survey_question *question = arg;

    question->ask(question);
}

void survey_ask(const struct survey_question *like, void (*ask)(const struct survey_question *))
{
    struct survey_question *question = malloc(sizeof(*question));

    if (!question)
        return;
    *question = *like;
    question->ask = ask;
    if (fgroup_start(&like->survey->questions, "health", question_run, question) < 0)
        free(question);
}

long long survey_clock_ms(void)
{
    const struct timespec now = env_wallclock();

    return now.tv_sec * 1000LL + now.tv_nsec / (long)NS_PER_MS;
}

/* --- programs --------------------------------------------------------------------------------- */

static bool is_outdated(const struct survey *survey, long long pid)
{
    char path[64];
    struct stat running;

    snprintf(path, sizeof(path), "/proc/%lld/exe", pid);
    return pid > 0 && survey->program.st_ino && env_fstatat(AT_FDCWD, path, &running, 0) == 0 &&
           (running.st_ino != survey->program.st_ino || running.st_dev != survey->program.st_dev);
}

static long long outdated_snapshot_bricks(const struct survey *survey)
{
    AUTO(config) served = served_config(survey->config);
    struct brick_state state;
    long long count = 0;

    for (unsigned i = 0; i < served->volume_count; i++) {
        const struct volume *volume = served->volumes[i];
        for (unsigned j = 0; volume_is_snapshot(volume) && j < volume->brick_count; j++) {
            bricks_state(survey->glusterd->bricks, volume, j, &state);
            count += state.is_local && is_outdated(survey, state.pid);
        }
    }
    return count;
}

static bool is_own_program_replaced(void)
{
    static const char mark[] = " (deleted)";
    char path[PATH_MAX];
    const ssize_t length = env_readlinkat(AT_FDCWD, "/proc/self/exe", path, sizeof(path));

    return length > (ssize_t)strlen(mark) &&
           memcmp(path + length - strlen(mark), mark, strlen(mark)) == 0;
}

static void program_find(struct survey *survey)
{
    char path[PATH_MAX];

    snprintf(path, sizeof(path), "%s/glusterfsd", survey->glusterd->paths.sbin_dir);
    if (env_fstatat(AT_FDCWD, path, &survey->program, 0) < 0)
        survey->program.st_ino = 0;
}

/* Of a process's complaint, "PROGRAM: TRANSLATOR: TEXT [{errno=...}]", only the text. Takes it. */
static json_t *reason_of(json_t *complaint)
{
    json_auto_t *owned = complaint;
    const char *text = json_string_value(owned);

    if (!text || !*text)
        return NULL;
    for (size_t word; word = strcspn(text, " "), word > 0 && text[word] && text[word - 1] == ':';)
        text += word + 1;
    const char *details = strstr(text, " [{");
    return json_stringn(text, details ? (size_t)(details - text) : strlen(text));
}

static void ask_exports(const struct survey_question *question)
{
    const struct survey *survey = question->survey;
    json_auto_t *request = json_pack("{s:s, s:s}", "command", "ask", "what", "exports-file"),
                *reply = NULL;

    for (unsigned i = 0; !reply && i < survey->config->volume_count; i++) {
        const struct volume *volume = survey->config->volumes[i];
        if (volume_has(volume, "nfs.exports-auth-enable") &&
            services_ask(survey->glusterd->services, "nfs", volume, request, survey->until_ns,
                         &reply) == 0)
            field_put(question->result, "exports-error",
                      json_incref(json_object_get(reply, "error")));
    }
}

static void unreachable_add(json_t *daemon, const struct volume *volume, const json_t *ids)
{
    for (unsigned i = 0; json_object_size(ids) > 0 && i < volume->brick_count; i++) {
        json_auto_t *id = heal_brick_id(volume, i);
        if (id && command_truth(ids, json_string_value(id)))
            field_append(daemon, "unreachable-bricks",
                         message_to_json("%s:%s", volume->bricks[i].host, volume->bricks[i].path));
    }
}

static void ask_nfs(const struct survey_question *question)
{
    const struct survey *survey = question->survey;
    json_auto_t *request = json_pack("{s:s, s:s}", "command", "ask", "what", "nfs-state");
    json_auto_t *reply = NULL;

    ask_exports(question);
    if (!command_truth(question->result, "online") ||
        services_ask(survey->glusterd->services, "nfs", NULL, request, survey->until_ns, &reply) <
            0)
        return;
    field_put(question->result, "unregistered", json_boolean(command_truth(reply, "unregistered")));
    field_put(question->result, "refusals", json_incref(json_object_get(reply, "refusals")));
    field_put(question->result, "unreachable-bricks", json_array());
    for (unsigned i = 0; i < survey->config->volume_count; i++) {
        const struct volume *volume = survey->config->volumes[i];
        unreachable_add(question->result, volume,
                        json_object_get(json_object_get(reply, "unreachable"), volume->name));
    }
}

static void daemons_add(struct survey *survey, const char *only, json_t *reply)
{
    json_auto_t *all = json_pack("{s:o}", "rows", services_list(survey->glusterd->services));

    field_put(reply, "daemons", json_array());
    for_each_in(daemon, all, "rows") {
        if (only && field_is_known(daemon, "volume") && !field_is(daemon, "volume", only))
            continue;
        field_put(daemon, "outdated",
                  json_boolean(is_outdated(survey, field_number(daemon, "pid"))));
        field_put(daemon, "error", reason_of(json_incref(json_object_get(daemon, "error"))));
        field_append(reply, "daemons", json_incref(daemon));
        if (field_is(daemon, "kind", "nfs"))
            survey_ask(&(struct survey_question){ .survey = survey, .result = daemon }, ask_nfs);
    }
}

/* --- bricks ----------------------------------------------------------------------------------- */

void survey_add_client(json_t *table, const char *key, const json_t *client)
{
    static const char *const sums[] = { "bricks", "read", "written" };
    json_t *row = json_object_get(table, key);

    if (!row)
        json_object_set_new(table, key, json_deep_copy(client));
    for (unsigned i = 0; row && i < ARRAY_SIZE(sums); i++)
        field_add(row, sums[i], field_number(client, sums[i]));
    if (row && command_truth(client, "keyless"))
        field_put(row, "keyless", json_true());
    if (row && command_truth(client, "timed-sync"))
        field_put(row, "timed-sync", json_true());
}

/* The brick counts bytes from its own side: what it has read, the client has written. */
static void connection_add(json_t *table, const json_t *connection)
{
    const char *peer = field_text(connection, "hostname"), *port = strrchr(peer, ':');
    const long long pid = field_number(connection, "pid");
    json_auto_t *client = json_pack("{s:s%, s:s, s:o?, s:s?, s:i, s:I, s:I}", "address", peer,
                                    port ? (size_t)(port - peer) : strlen(peer), "kind",
                                    field_text(connection, "kind"), "pid",
                                    pid ? json_integer(pid) : NULL, "version",
                                    command_text(connection, "version", NULL), "bricks", 1, "read",
                                    field_number(connection, "written"), "written",
                                    field_number(connection, "read"));
    char key[256];

    snprintf(key, sizeof(key), "%s %s %lld", field_text(client, "address"),
             field_text(client, "kind"), pid);
    if (command_truth(connection, "keyless"))
        field_put(client, "keyless", json_true());
    if (command_truth(connection, "timed-sync"))
        field_put(client, "timed-sync", json_true());
    if (field_is_known(connection, "recoveries"))
        field_put(client, "recoveries", json_integer(field_number(connection, "recoveries")));
    if (field_is_known(connection, "key"))
        field_put(client, "key", json_string(field_text(connection, "key")));
    survey_add_client(table, key, client);
}

static const json_t *part_of(const json_t *report, enum report_part part)
{
    const json_t *value = json_object_get(report, report_part_name(part));

    return json_is_object(value) ? value : NULL;
}

static void clients_add(const struct survey_question *question, const json_t *status)
{
    field_put(question->brick, "clients", json_integer(0));
    for_each_in(connection, status, "clients") {
        if (report_omits_client(connection))
            continue;
        field_add(question->brick, "clients", 1);
        if (!field_is(connection, "kind", "nfs"))
            connection_add(json_object_get(question->result, "clients"), connection);
    }
}

/* Only a reply shows that a brick is not frozen now, so commands always ask for one. */
static json_t *report_get(const struct survey_question *question)
{
    const struct survey *survey = question->survey;
    struct bricks *bricks = survey->glusterd->bricks;
    const bool is_out = sideline_record_get(question->volume, question->index).state ==
                        SIDELINE_OUT;
    json_t *known = survey->is_routine && !is_out
                        ? bricks_calm_report(bricks, question->volume, question->index)
                        : NULL;

    return known
               ?: bricks_report(bricks, question->volume, question->index, is_out,
                                survey->until_ns);
}

static void ask_brick(const struct survey_question *question)
{
    json_auto_t *report = report_get(question);
    const json_t *watch = part_of(report, REPORT_WATCH), *index = part_of(report, REPORT_PENDING);
    const json_t *kept = part_of(report, REPORT_QUARANTINE);

    field_put(question->brick, "watch", json_deep_copy(watch));
    if (command_truth(watch, "failed"))
        field_put(question->brick, "error", json_string("its disk has failed a health check"));
    if (!part_of(report, REPORT_CLIENTS))
        return;
    clients_add(question, part_of(report, REPORT_CLIENTS));
    if (index && question->volume->type != VOLUME_DISTRIBUTE)
        field_put(question->brick, "pending", json_integer(field_number(index, "count")));
    if (kept)
        field_put(question->brick, "quarantine",
                  json_pack("{s:I, s:I}", "entries", field_number(kept, "count"), "bytes",
                            field_number(kept, "bytes")));
}

static void ask_disk(const struct survey_question *question)
{
    field_put(question->brick, "disk",
              fs_detail(question->volume->bricks[question->index].path,
                        question->survey->until_ns));
    field_put(question->brick, "settings",
              file_system_check(&question->survey->glusterd->paths,
                                json_object_get(question->brick, "disk"),
                                question->survey->until_ns));
}

static void brick_survey(struct survey_question *question)
{
    struct brick_state state;

    bricks_state(question->survey->glusterd->bricks, question->volume, question->index, &state);
    question->brick = json_pack("{s:b, s:i, s:i, s:o?, s:I, s:b}", "online", state.is_online, "pid",
                                (int)state.pid, "port", state.port, "error",
                                reason_of(name_to_json(state.error)), "uptime-ms",
                                (json_int_t)((env_now_ns() - state.since_ns) / NS_PER_MS),
                                "outdated", is_outdated(question->survey, state.pid));
    if (json_object_set_new(json_object_get(question->result, "bricks"),
                            question->volume->bricks[question->index].path, question->brick) < 0)
        return;
    if (state.pid > 0)
        survey_ask(question, ask_brick);
    survey_ask(question, ask_disk);
}

/* --- volumes ---------------------------------------------------------------------------------- */

static void healer_ask(const struct survey_question *question, const char *what, const char *key)
{
    json_t *reply = services_inquire(question->survey->glusterd->services, "shd", question->volume,
                                     what, question->survey->until_ns);

    if (reply)
        field_put(question->result, key, reply);
}

static bool has_stalled_heal(const struct survey_question *question)
{
    json_t *bricks = json_object_get(json_object_get(question->result, "progress"), "bricks");

    for (void *at = json_object_iter(bricks); at; at = json_object_iter_next(bricks, at))
        if (field_number(json_object_iter_value(at), "stalled"))
            return true;
    return false;
}

/* Whether a set has no server that could report on it. Its bricks may run all the same. */
static bool has_unreported_set(const struct survey *survey, const struct volume *volume)
{
    const unsigned size = MAX(volume_set_size(volume), 1u);
    unsigned silent = 0;

    for (unsigned i = 0; i < volume->brick_count && silent < size; i++)
        silent = (i % size ? silent : 0) +
                 !server_is_connected(survey->glusterd, &volume->bricks[i].node);
    return silent == size;
}

static void ask_all_sets(const struct survey_question *question)
{
    const struct survey *survey = question->survey;
    json_auto_t *reply = NULL;
    json_auto_t *request = json_pack("{s:s, s:s, s:b}", "command", "ask", "what", "heal-unfilled",
                                     "all-sets", true);

    if (services_ask(survey->glusterd->services, "shd", question->volume, request, survey->until_ns,
                     &reply) == 0 &&
        command_number(reply, "ret", -1) == 0)
        field_put(question->result, "standings", TAKE(reply));
}

static void ask_own_sets(const struct survey_question *question)
{
    healer_ask(question, "heal-unfilled", "standings");
    healer_ask(question, "heal-rates", "progress");
    if (has_stalled_heal(question))
        healer_ask(question, "heal-stalled", "stalled");
}

static void ask_healer(const struct survey_question *question)
{
    const struct survey *survey = question->survey;

    if (server_has_brick(&survey->config->node, question->volume))
        ask_own_sets(question);
    if (survey->is_origin && has_unreported_set(survey, question->volume))
        ask_all_sets(question);
}

static void ask_task(const struct survey_question *question)
{
    json_auto_t *request = json_pack("{s:s}", "volume", question->volume->name);

    field_put(question->result, "task", task_progress_here(request, question->survey->glusterd));
}

static void volume_survey(struct survey *survey, const struct volume *volume, json_t *volumes)
{
    struct survey_question question = { .survey = survey, .volume = volume };
    struct volume_task task;

    question.result = json_pack("{s:{}, s:{}}", "bricks", "clients");
    if (json_object_set_new(volumes, volume->name, question.result) < 0)
        return;
    if (task_get(volume, &task) && server_has_brick(&survey->config->node, volume))
        survey_ask(&question, ask_task);
    for (; question.index < volume->brick_count; question.index++)
        if (gfid_equal(&volume->bricks[question.index].node, &survey->config->node))
            brick_survey(&question);
    if (heal_service_is_wanted(survey->config, volume))
        survey_ask(&question, ask_healer);
}

struct state_space {
    const char *path;
    json_t *bytes;
};

static void state_space_job(void *arg)
{
    struct state_space *space = arg;
    AUTO_FD fd = env_openat(AT_FDCWD, space->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    struct statvfs fs;

    if (fd < 0 || env_fstatvfs(fd, &fs) < 0 || fs.f_blocks == 0)
        return;
    const bool is_closed = (fs.f_flag & ST_RDONLY) || (fs.f_files > 0 && fs.f_ffree == 0);
    space->bytes = json_integer(is_closed ? 0 : (json_int_t)(fs.f_bavail * fs.f_frsize));
}

/* The free bytes in glusterd's working directory, as df shows them. NULL: unknown. */
static json_t *state_free(const char *work_dir)
{
    struct state_space space = { work_dir, NULL };

    hop(pool_default(), state_space_job, &space);
    return space.bytes;
}

struct survey_order {
    struct glusterd *glusterd;
    const struct config *config;
    const json_t *request;
};

static json_t *survey_make(void *arg)
{
    const struct survey_order *order = arg;
    struct glusterd *glusterd = order->glusterd;
    const struct config *config = order->config;
    const json_t *request = order->request;
    const char *only = command_text(request, "volume", NULL);
    const gfid_t origin = uuid_field(request, "origin");
    const uint64_t limit_ms = MIN((uint64_t)field_number(request, "limit-ms"), LIMIT_MAX_MS);
    struct survey survey = { .glusterd = glusterd,
                             .config = config,
                             .only = only,
                             .is_origin = gfid_equal(&origin, &config->node),
                             .is_routine = command_truth(request, "routine"),
                             .until_ns = env_now_ns() + limit_ms * NS_PER_MS };
    json_t *reply = json_pack("{s:i, s:o, s:s, s:s, s:b, s:{}}", "ret", 0, "began-ms",
                              json_integer(survey_clock_ms()), "version", MORTAR_VERSION, "commit",
                              version_commit, "outdated", is_own_program_replaced(), "volumes");

    log_debug("health", 0, "surveying %s at %lld", only ?: "all volumes",
              field_number(reply, "began-ms"));
    program_find(&survey);
    fgroup_init(&survey.questions, QUESTIONS_AT_ONCE_MAX);
    for (unsigned i = 0; i < config->volume_count; i++) {
        const struct volume *volume = config->volumes[i];
        if (only && strcmp(only, volume->name) != 0)
            continue;
        if (survey.is_origin || server_has_brick(&config->node, volume))
            volume_survey(&survey, volume, json_object_get(reply, "volumes"));
    }
    daemons_add(&survey, only, reply);
    if (!only)
        field_put(reply, "outdated-snapshot-bricks",
                  json_integer(outdated_snapshot_bricks(&survey)));
    field_put(reply, "certificates", certificates_list(config, only));
    for_each_feature(feature)
        if (feature->survey)
            feature->survey(&survey, reply);
    field_put(reply, "state-free", state_free(glusterd->paths.work_dir));
    fgroup_wait(&survey.questions, NULL, NULL);
    fgroup_fini(&survey.questions);
    field_put(reply, "ended-ms", json_integer(survey_clock_ms()));
    return reply;
}

json_t *health_survey_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    struct survey_order order = { glusterd, config, request };
    const gfid_t origin = uuid_field(request, "origin");
    const long long began_ms = survey_clock_ms();

    if (field_is_known(request, "volume") || gfid_equal(&origin, &config->node) ||
        config->members.count < HEALTH_SHARING_SERVERS_MIN)
        return survey_make(&order);
    json_t *reply = survey_cache_get(&glusterd->survey_cache, survey_cache_state(glusterd, config),
                                     (uint64_t)MAX(field_number(request, "age-max-ms"), 0),
                                     survey_make, &order);
    field_put(reply, "began-ms", json_integer(began_ms)); /* these two compare the clocks */
    field_put(reply, "ended-ms", json_integer(survey_clock_ms()));
    return reply;
}
