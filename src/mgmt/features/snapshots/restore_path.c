/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* snapshot restore of a path. It takes an undo snapshot, compares the two, and has gluster-restore
 * change the paths that differ. It keeps no state, so repeating it completes it. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "core/escape.h"
#include "fop/path_restore.h"
#include "job/job.h"
#include "mgmt/command/progress.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/du/du.h"
#include "mgmt/features/snapshots/commands.h"
#include "mgmt/features/snapshots/diff.h"
#include "mgmt/features/snapshots/hold.h"
#include "mgmt/features/top/file_users.h"
#include "mgmt/health/findings.h"
#include "mgmt/process/restore_program.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"
#include "rpc/json_name.h"

enum {
    POLL_MS = 50,
    PROBLEMS_SHOWN = 100,
};

struct restoring {
    struct glusterd *glusterd;
    const json_t *request;
    struct job job;
    gfid_t volume_id;
    struct running claim;
    struct reading saved, undo;
    json_t *undo_name, *warnings;
    json_t *writers; /* of files_being_written, or NULL */
    bool has_held;
    char path[PATH_MAX], destination[PATH_MAX]; /* the second is "" for a restore in place */

    char *list; /* the program's input */
    size_t list_bytes, list_capacity, count;
    bool lacks_top;
    json_t *words;
    int input, output, status;
    bool has_ended;
};

static json_t *verb_run(const struct restoring *restoring, command_fn *verb, const char *name)
{
    json_auto_t *request = json_pack("{s:s, s:b}", "name", name, "force", true);

    return verb(request, restoring->glusterd);
}

static json_t *failure_of(int ret)
{
    return ret < 0 ? command_error(-1, -ret, "%s", strerror(-ret)) : NULL;
}

/* --- before; these return the command's failure, or NULL -------------------------------------- */

/* Retention would commit a file under its temporary name, and a squashed root cannot set owners. */
static json_t *volume_check(const struct volume *volume)
{
    static const char *const obstacles[] = { "features.read-only", "features.worm",
                                             "features.worm-file-level", "server.root-squash",
                                             "server.all-squash" };

    if (volume->status != VOLUME_STARTED)
        return command_error(-1, ERROR_NOT_STARTED, "Volume %s is not started", volume->name);
    for (size_t i = 0; i < ARRAY_SIZE(obstacles); i++)
        if (volume_has(volume, obstacles[i]))
            return command_error(-1, EPERM,
                                 "A path cannot be restored while %s is on. Mount the snapshot, "
                                 "and copy the files",
                                 obstacles[i]);
    return NULL;
}

static int path_append(const char *path, bool is_saved, void *arg)
{
    struct restoring *restoring = arg;
    const size_t bytes = restoring->list_bytes + strlen(path) + 2;

    if (bytes > restoring->list_capacity) {
        char *list = realloc(restoring->list, 2 * bytes);
        if (!list)
            return -ENOMEM;
        restoring->list = list;
        restoring->list_capacity = 2 * bytes;
    }
    snprintf(restoring->list + restoring->list_bytes, bytes - restoring->list_bytes, "%c%s",
             is_saved ? PATH_IS_SAVED : PATH_IS_NEW, path);
    restoring->list_bytes = bytes;
    restoring->count++;
    restoring->lacks_top |= !is_saved && strcmp(path, restoring->path) == 0;
    return 0;
}

static json_t *list_make(struct restoring *restoring, const struct volume *newer)
{
    AUTO(du_diff) diff = NULL;
    json_auto_t *reply = reading_compare(&restoring->saved, newer,
                                         field(restoring->request, "path"), &diff);

    if (!step_succeeded(reply))
        return TAKE(reply) ?: failure_of(-ENOMEM);
    json_decref(restoring->warnings);
    restoring->warnings = json_incref(json_object_get(reply, "warnings"));
    restoring->list_bytes = restoring->count = 0;
    const int ret = du_diff_each(diff, path_append, restoring);
    return restoring->lacks_top ? command_error(-1, ENOENT, "The snapshot has no such path")
                                : failure_of(ret);
}

/* A schedule, or the limit that the undo snapshot reaches, must not take the source away. The hold
 * stays, because a restore may have to be repeated, and somebody else may rely on it. */
static json_t *source_hold(struct restoring *restoring, const struct config *config)
{
    const struct snapshot *record = restoring->saved.record;

    if (record->is_held || (!record->schedule && !limit_is_enabled(config, AUTO_DELETE)))
        return NULL;
    json_auto_t *reply = verb_run(restoring, snapshot_hold, record->name);
    restoring->has_held = step_succeeded(reply);
    return restoring->has_held ? NULL : TAKE(reply) ?: failure_of(-ENOMEM);
}

static json_t *undo_refusal(const struct restoring *restoring, const char *reason)
{
    const char *owner = command_text(restoring->request, "owner", NULL);
    AUTO_FREE char *path = shell_word(field(restoring->request, "path"));
    AUTO_FREE char *user = shell_word(owner ?: "");

    return command_error(-1, EIO,
                         "Nothing was changed, because the present state cannot be kept in a "
                         "snapshot: %s\nTo restore without a way back, run "
                         "`gluster snapshot restore %s %s%s%s no-undo`.",
                         reason, restoring->saved.record->name, path ?: "PATH",
                         owner ? " owner " : "", owner ? user ?: "USER" : "");
}

/* The random part tells apart two restores in one second. */
static json_t *undo_take(struct restoring *restoring)
{
    uint16_t random;

    env_random(&random, sizeof(random));
    json_auto_t *request = json_pack("{s:o, s:s, s:s, s:b}", "name",
                                     json_sprintf("before-restore-%04x", random), "volume",
                                     restoring->saved.record->volume, "description",
                                     "What the restore of a path has replaced", "force",
                                     command_truth(restoring->request, "force"));
    json_auto_t *reply = snapshot_create(request, restoring->glusterd);

    if (!step_succeeded(reply))
        return undo_refusal(restoring, field(reply, "message"));
    restoring->undo_name = json_incref(json_object_get(reply, "name"));
    return reading_begin(&restoring->undo, restoring->glusterd, field(reply, "name"));
}

/* --- the program ------------------------------------------------------------------------------ */

static json_t *volfile_id(const struct snapshot *record)
{
    return record ? json_sprintf("/snaps/%s/%s", record->name, record->volume) : json_string("");
}

static int input_append(const struct restoring *restoring, void *data, size_t bytes, uint64_t *at)
{
    const ssize_t ret = env_pwritev(restoring->input, &(struct iovec){ data, bytes }, 1, *at, 0);

    *at += bytes;
    return ret < 0 ? (int)ret : (size_t)ret == bytes ? 0 : -ENOMEM;
}

static int input_write(const struct restoring *restoring)
{
    char row[1 + UUID_TEXT_SIZE];
    const char *gfid;
    uint64_t at = 0;
    json_t *unused;

    json_object_foreach(restoring->writers, gfid, unused)
    {
        snprintf(row, sizeof(row), "%c%s", PATH_IS_WRITER, gfid);
        const int ret = input_append(restoring, row, strlen(row) + 1, &at);
        if (ret < 0)
            return ret;
    }
    return input_append(restoring, restoring->list, restoring->list_bytes, &at);
}

static int program_prepare(struct restoring *restoring)
{
    const json_t *request = restoring->request;
    const gfid_t id = snapshot_volume_id(restoring->saved.record);
    json_auto_t *rest = json_pack("[o, o, o, o, o, o]", volfile_id(restoring->saved.record),
                                  volfile_id(restoring->undo.record),
                                  json_string_nocheck(restoring->path),
                                  json_string_nocheck(restoring->destination),
                                  field_is_known(request, "uid")
                                      ? json_sprintf("%lld", field_number(request, "uid"))
                                      : json_string(""),
                                  uuid_to_json(&id));

    restoring->words = json_pack("[s]", PATH_RESTORE_WORD);
    if (restore_words_add(&restoring->glusterd->paths, restoring->saved.record->volume,
                          restoring->words) < 0 ||
        json_array_extend(restoring->words, rest) < 0)
        return -ENOMEM;
    if ((restoring->input = memfd_create("paths", MFD_CLOEXEC)) < 0 ||
        (restoring->output = memfd_create("results", MFD_CLOEXEC)) < 0)
        return -errno;
    return input_write(restoring);
}

static void program_await(void *arg)
{
    struct restoring *restoring = arg;

    restoring->status = restore_program_run(&restoring->glusterd->paths, restoring->words,
                                            restoring->input, restoring->output);
    restoring->has_ended = true;
}

/* It goes on if the command's caller has gone. */
static int program_follow(struct restoring *restoring)
{
    struct fgroup group;
    struct stat st;

    fgroup_init(&group, 0);
    const int ret = fgroup_start(&group, "gluster-restore", program_await, restoring);
    while (ret == 0 && !restoring->has_ended) {
        const size_t done = env_fstat(restoring->output, &st) < 0
                                ? 0
                                : MIN((size_t)st.st_size / sizeof(struct path_result),
                                      restoring->count);
        job_progress(&restoring->job, done, restoring->count);
        (void)progress_note("Restored %zu of %zu names", done, restoring->count);
        env_sleep(POLL_MS * NS_PER_MS);
    }
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    return ret ?: MIN(restoring->status, 0);
}

/* --- afterwards ------------------------------------------------------------------------------- */

struct outcome {
    long long restored, problems;
    json_t *text; /* a line for each of the first problems */
};

static const char *reason_of(int result)
{
    switch (result) {
    case PATH_LOCKED:
        return "it is locked. Stop the program or guest that uses it";
    case PATH_OPEN:
        return "it is open for writing. 'gluster volume locks' names the program";
    case PATH_OUTDATED:
        return "it has changed during the restore";
    case PATH_SHARED:
        return "it has a hard link outside the path. Restore a directory that has all its names";
    case PATH_NEEDED:
        return "it stays until its former name is restored";
    case ENOENT:
        return "its directory is missing";
    case EEXIST:
        return "the name is taken";
    default:
        return strerror(result);
    }
}

static void problem_add(struct outcome *outcome, const char *path, int result)
{
    if (outcome->problems++ >= PROBLEMS_SHOWN)
        return;
    json_auto_t *name = name_to_json(path);
    AUTO_FREE char *shown = escape(json_string_value(name) ?: "", escape_controls);
    json_auto_t *before = outcome->text;
    outcome->text = json_sprintf("%s\n  %.1000s: %s", json_string_value(before) ?: "", shown ?: "",
                                 reason_of(result));
}

/* The name in the volume, which is not the snapshot's in a restore under another name. */
static void problem_add_at(struct outcome *outcome, const struct restoring *restoring,
                           const char *path, int result)
{
    const size_t top_bytes = strcmp(path, restoring->path) == 0  ? strlen(path)
                             : strcmp(restoring->path, "/") == 0 ? 0
                                                                 : strlen(restoring->path);
    AUTO_FREE char *moved = NULL;

    if (*restoring->destination && top_bytes <= strlen(path) &&
        asprintf(&moved, "%s%s", restoring->destination, path + top_bytes) < 0)
        moved = NULL;
    problem_add(outcome, moved ?: path, result);
}

static struct outcome outcome_read(const struct restoring *restoring)
{
    struct outcome outcome = { 0 };
    struct path_result one;

    for (uint64_t at = 0;
         env_preadv(restoring->output, &(struct iovec){ &one, sizeof(one) }, 1, at) == sizeof(one);
         at += sizeof(one)) {
        outcome.restored += one.result == PATH_RESTORED;
        if (one.result > 0 && (size_t)one.offset + 1 < restoring->list_bytes)
            problem_add_at(&outcome, restoring, restoring->list + one.offset + 1, one.result);
        if (at % (4096 * sizeof(one)) == 0)
            fiber_yield();
    }
    return outcome;
}

static json_t *success_of(const struct restoring *restoring, long long restored)
{
    const struct snapshot *record = restoring->saved.record;

    return json_pack("{s:i, s:s, s:s, s:I, s:O*, s:O*}", "ret", 0, "name", record->name, "uuid",
                     record->uuid, "restored", (json_int_t)restored, "undo", restoring->undo_name,
                     "warnings", restoring->warnings);
}

/* An undo snapshot of nothing would only take space. */
static void undo_drop(struct restoring *restoring)
{
    json_auto_t *name = TAKE(restoring->undo_name);

    if (name)
        json_decref(verb_run(restoring, snapshot_delete, json_string_value(name)));
}

static json_t *advice_of(const struct restoring *restoring, const struct outcome *outcome)
{
    if (restoring->undo_name)
        return json_sprintf("\nRepeat the command to go on. Snapshot %s has the state from before.",
                            json_string_value(restoring->undo_name));
    if (!*restoring->destination)
        return json_string("\nRepeat the command to go on.");
    return json_string(
        outcome->restored > 0 ? "\nRemove the incomplete copy before you repeat the command." : "");
}

static json_t *incomplete_of(const struct restoring *restoring, const struct outcome *outcome)
{
    json_auto_t *advice = advice_of(restoring, outcome);
    json_auto_t *left_out = json_sprintf(", and left out %lld:%s", outcome->problems,
                                         json_string_value(outcome->text) ?: "");

    return json_pack("{s:i, s:i, s:o}", "ret", -1, "errno", EIO, "message",
                     json_sprintf("%s %s%s%s",
                                  restoring->status == 0 ? "Restored" : "Stopped after",
                                  human_count(outcome->restored, "name", "names").text,
                                  outcome->problems ? json_string_value(left_out) ?: "" : ".",
                                  json_string_value(advice) ?: ""));
}

static json_t *program_run(struct restoring *restoring)
{
    const int ret = program_prepare(restoring) ?: program_follow(restoring);

    if (ret < 0) {
        undo_drop(restoring);
        return command_error(-1, -ret, "gluster-restore cannot be run: %s", strerror(-ret));
    }
    const struct outcome outcome = outcome_read(restoring);
    json_auto_t *problems = outcome.text;
    if (restoring->status == 0 && outcome.restored + outcome.problems == 0)
        undo_drop(restoring);
    if (restoring->status == 0 && outcome.problems == 0)
        return success_of(restoring, outcome.restored);
    return incomplete_of(restoring, &outcome);
}

/* --- the command ------------------------------------------------------------------------------ */

static json_t *paths_parse(struct restoring *restoring)
{
    const char *destination = command_text(restoring->request, "to", NULL);
    json_t *failure = du_path_refusal(field(restoring->request, "path"), restoring->path)
                          ?: destination ? du_path_refusal(destination, restoring->destination)
                                         : NULL;

    if (!*restoring->path)
        strcpy(restoring->path, "/");
    if (destination && !*restoring->destination)
        strcpy(restoring->destination, "/");
    return failure;
}

/* Each announces itself before it asks, so two that begin together may both be refused. */
static int claim_lock(struct job *job)
{
    struct restoring *restoring = container_of(job, struct restoring, job);

    running_begin(restoring->glusterd, &restoring->claim, &restoring->volume_id);
    if (!running_is_in_pool(restoring->glusterd, restoring->claim.id, false))
        return 0;
    running_end(&restoring->claim);
    return -EBUSY;
}

static void claim_unlock(struct job *job)
{
    running_end(&container_of(job, struct restoring, job)->claim);
}

static const struct job_type restore_job = { "snapshot-restore", "names", .lock = claim_lock,
                                             .unlock = claim_unlock };

/* Two would take each other's changes for an application's. An unknown name is reported later. */
static json_t *volume_claim(struct restoring *restoring)
{
    AUTO(config) config = pool_get(restoring->glusterd->pool);
    AUTO(snapshot) record = snapshot_named(config, field(restoring->request, "name"));

    if (!record)
        return NULL;
    restoring->volume_id = config_volume(config, record->volume)->id;
    const int ret = job_claim(&restoring->job, &restore_job,
                              &(struct job_target){ .scope = restoring->glusterd,
                                                    .volume = record->volume });
    return ret == -EBUSY ? command_error(-1, EBUSY,
                                         "Another restore of volume %s is running. 'gluster jobs' "
                                         "shows its progress",
                                         record->volume)
                         : failure_of(ret);
}

static json_t *restoring_run(struct restoring *restoring)
{
    json_t *failure = paths_parse(restoring) ?: volume_claim(restoring)
                          ?: reading_begin(&restoring->saved, restoring->glusterd,
                                           field(restoring->request, "name"));

    if (failure)
        return failure;
    AUTO(config) config = pool_get(restoring->glusterd->pool);
    const struct volume *volume = config_volume(config, restoring->saved.record->volume);
    const bool is_in_place = !*restoring->destination;
    failure = volume ? volume_check(volume) : failure_of(-ENOENT);
    if (failure)
        return failure;
    failure = list_make(restoring, is_in_place ? volume : NULL);
    if (!failure && restoring->count > 0)
        failure = source_hold(restoring, config);
    if (!failure && is_in_place && restoring->count > 0 &&
        !command_truth(restoring->request, "no-undo"))
        failure = undo_take(restoring) ?: list_make(restoring, restoring->undo.volume);
    if (!failure && is_in_place && restoring->count > 0 &&
        !(restoring->writers = files_being_written(restoring->glusterd, volume,
                                                   restoring->warnings)))
        failure = failure_of(-ENOMEM);
    if (!failure && restoring->count > 0)
        return program_run(restoring);
    undo_drop(restoring);
    return failure ?: success_of(restoring, 0);
}

static void hold_tell(json_t *reply, const char *name)
{
    json_auto_t *note = json_sprintf(
        "Snapshot %s is now held. When you have finished, run 'gluster snapshot release %s'.", name,
        name);

    if (step_succeeded(reply))
        json_array_append(json_object_get(reply, "warnings"), note);
    else
        field_put(reply, "message",
                  json_sprintf("%s\n%s", field(reply, "message"), json_string_value(note) ?: ""));
}

json_t *snapshot_restore_path(const json_t *request, void *arg)
{
    AUTO_FREE struct restoring *restoring = calloc(1, sizeof(*restoring));

    if (!restoring)
        return NULL;
    restoring->glusterd = arg;
    restoring->request = request;
    restoring->input = restoring->output = -1;
    json_t *reply = restoring_run(restoring);
    if (restoring->has_held)
        hold_tell(reply, restoring->saved.record->name);
    reading_end(&restoring->undo);
    reading_end(&restoring->saved);
    job_end(&restoring->job);
    if (restoring->input >= 0)
        env_close(restoring->input);
    if (restoring->output >= 0)
        env_close(restoring->output);
    json_decref(restoring->words);
    json_decref(restoring->writers);
    json_decref(restoring->warnings);
    json_decref(restoring->undo_name);
    free(restoring->list);
    return reply;
}
