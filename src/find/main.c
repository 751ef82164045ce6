/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* glusterfind: lists the files of a volume that have changed, from the bricks' journals.
 * Promises: exit status 0 means that the list is complete. A session moves on only with `post`. */
#include "core/env.h"
#include "core/paths.h"
#include "find/output.h"
#include "find/session.h"
#include "journal/client.h"
#include "rpc/command.h"

enum {
    ENABLE_WAIT_S = 10,
    ENABLE_POLL_MS = 200,
};

struct run {
    struct arguments arguments;
    struct volume_client client;
    int dir; /* the session's */
    int status;
};

static int session_enter(struct run *run)
{
    const struct arguments *arguments = &run->arguments;
    const bool creates = arguments->command == FIND_CREATE;

    run->dir = session_open(arguments->session, arguments->volume, creates);
    if (run->dir == -ENOENT || (run->dir >= 0 && !creates && !session_has(run->dir, "status")))
        return fail_with("Invalid session %s", arguments->session);
    if (run->dir == -EAGAIN)
        return fail_with("Session %s is in use by another command", arguments->session);
    return run->dir < 0
               ? fail_with("Cannot open session %s: %s", arguments->session, strerror(-run->dir))
               : 0;
}

static int client_open(struct run *run, char error[CLIENT_ERROR_SIZE])
{
    const char *name = run->arguments.volume;
    json_auto_t *reply = glusterd_ask(GLUSTERD_SOCKET, json_pack("{s:s, s:s}", "command",
                                                                 "volume-info", "volume", name));

    if (command_number(reply, "ret", -1) < 0) {
        snprintf(error, CLIENT_ERROR_SIZE, "Unable to get volume details: %s",
                 command_text(reply, "message", ""));
        return -ENOENT;
    }
    if (command_number(json_array_get(json_object_get(reply, "volumes"), 0), "status", 0) != 1) {
        snprintf(error, CLIENT_ERROR_SIZE, "Volume %s is not online", name);
        return -ENOTCONN;
    }
    run->client = (struct volume_client){
        .volume = name, .kind = "glusterfind", .socket = GLUSTERD_SOCKET, .copies_volume = true
    };
    return volume_client_open(&run->client, error);
}

static int volume_enter(struct run *run)
{
    char error[CLIENT_ERROR_SIZE];

    return client_open(run, error) < 0 ? fail_with("%s", error) : 0;
}

/* Of all bricks now. One that was just told to start its journal needs a moment. */
static int position_take(struct run *run, const json_t *before, unsigned wait_s,
                         json_t **ret_position)
{
    const uint64_t until_ns = env_now_ns() + wait_s * NS_PER_S;
    char why[FEED_WHY_SIZE];

    for (;; env_sleep(ENABLE_POLL_MS * NS_PER_MS)) {
        AUTO(feed) feed = NULL;
        bool is_starting = false;
        if (feed_open(run->client.graph, before, &feed) < 0)
            return fail_with("Out of memory");
        feed_skip(feed);
        for (unsigned i = 0; i < feed->count; i++)
            is_starting |= feed->bricks[i].error == -EOPNOTSUPP;
        if (is_starting && env_now_ns() < until_ns)
            continue;
        if (feed_judge(feed, why) != FEED_COMPLETE)
            return fail_with("Cannot take the position of volume %s: %s", run->arguments.volume,
                             why);
        *ret_position = feed_position(feed);
        return 0;
    }
}

static int session_write(struct run *run, const char *suffix, int64_t time_s,
                         const json_t *position)
{
    int ret = session_store(run->dir, suffix, time_s, position);

    return ret < 0
               ? fail_with("Cannot store session %s: %s", run->arguments.session, strerror(-ret))
               : 0;
}

static int journal_enable(const char *volume)
{
    json_auto_t *reply = glusterd_ask(GLUSTERD_SOCKET,
                                      json_pack("{s:s, s:s, s:[[s, s]]}", "command", "volume-set",
                                                "volume", volume, "pairs", "changelog.changelog",
                                                "on"));

    return command_number(reply, "ret", -1) < 0
               ? fail_with("Failed to set volume option changelog on: %s",
                           command_text(reply, "message", ""))
               : 0;
}

static int run_create(struct run *run)
{
    const struct arguments *arguments = &run->arguments;
    json_auto_t *position = NULL;
    int status = volume_enter(run) ?: session_enter(run);

    if (status)
        return status;
    const bool exists = session_has(run->dir, "status");
    if (exists && !arguments->is_forced)
        return fail_with("Session %s already created", arguments->session);
    status = journal_enable(arguments->volume);
    if (status == 0 && (!exists || arguments->resets_time))
        status = position_take(run, NULL, ENABLE_WAIT_S, &position)
                     ?: session_write(run, "", env_wallclock().tv_sec, position);
    if (status == 0)
        printf("Session %s created with volume %s\n", arguments->session, arguments->volume);
    return status;
}

static int fail_incomplete(const char *why, bool is_lost)
{
    return fail_with("The list is incomplete and was not written: %s%s", why,
                     is_lost ? ". Use --full" : "");
}

static int list_write(struct run *run, struct feed *feed)
{
    char why[FEED_WHY_SIZE];
    int ret = output_write(&run->arguments, run->client.graph, feed, why);

    return ret < 0 ? fail_incomplete(why, ret == -ESTALE) : 0;
}

/* The message must not become part of the list. */
static int list_announce(const struct run *run)
{
    struct stat list, out;
    const bool is_stdout = env_fstatat(AT_FDCWD, run->arguments.outfile, &list, 0) == 0 &&
                           env_fstat(fileno(stdout), &out) == 0 && list.st_dev == out.st_dev &&
                           list.st_ino == out.st_ino;

    fprintf(is_stdout ? stderr : stdout, "Generated output file %s\n", run->arguments.outfile);
    return 0;
}

static int record_skip(void *arg, unsigned brick, const struct journal_record *record)
{
    (void)arg, (void)brick, (void)record;
    return 1;
}

/* The last list may have been applied, so the journals must still have the place where it ended. */
static int pending_check(struct run *run)
{
    json_auto_t *pending = session_position(run->dir, ".pre");
    AUTO(feed) feed = NULL;
    char why[FEED_WHY_SIZE];

    if (!pending)
        return 0;
    if (feed_open(run->client.graph, pending, &feed) < 0 || feed_read(feed, record_skip, NULL) < 0)
        return fail_with("Out of memory");
    const enum feed_verdict verdict = feed_judge(feed, why);
    return verdict == FEED_COMPLETE ? 0 : fail_incomplete(why, verdict == FEED_LOST);
}

static int run_pre(struct run *run)
{
    const int64_t time_s = env_wallclock().tv_sec;
    AUTO(feed) feed = NULL;
    int status = session_enter(run);

    if (status == 0 && session_has(run->dir, "status.pre") && !run->arguments.regenerates)
        return fail_with("Post command is not run after last pre, use --regenerate-outfile");
    status = status ?: volume_enter(run);
    if (status)
        return status;
    json_auto_t *before = session_position(run->dir, "");
    json_auto_t *after = NULL;
    if (before && session_has(run->dir, "status.pre") && position_note_copy(before, NULL) < 0)
        return fail_with("Out of memory"); /* the last list may have been applied */
    if (!before && session_has(run->dir, "position") && !run->arguments.is_full)
        return fail_with("The position of session %s is damaged. Use --full",
                         run->arguments.session);
    if (!before && !run->arguments.is_full)
        fail_with("Session %s was made by GlusterFS, so this list has all files",
                  run->arguments.session);
    if (run->arguments.is_full || !before) {
        status = position_take(run, before, 0, &after) ?: list_write(run, NULL);
    } else {
        status = session_has(run->dir, "status.pre") ? pending_check(run) : 0;
        if (status == 0 && feed_open(run->client.graph, before, &feed) < 0)
            return fail_with("Out of memory");
        status = status ?: list_write(run, feed);
        after = status ? NULL : feed_position(feed);
    }
    return status ?: session_write(run, ".pre", time_s, after) ?: list_announce(run);
}

/* A stale replica alone would give a list that lacks files. */
static int presence_check(struct run *run)
{
    AUTO(feed) feed = NULL;
    char why[FEED_WHY_SIZE];

    if (feed_open(run->client.graph, NULL, &feed) < 0)
        return fail_with("Out of memory");
    return feed_judge_presence(feed, why) == FEED_COMPLETE
               ? 0
               : fail_with("The list is incomplete and was not written: %s", why);
}

/* A batch has the time at which its interval of one second ended. */
static int run_query(struct run *run)
{
    const struct arguments *arguments = &run->arguments;
    AUTO(feed) feed = NULL;

    if (arguments->is_full == (arguments->since_s >= 0) ||
        (arguments->is_full && arguments->end_s >= 0))
        return fail_with(
            "Please specify either {--since-time and optionally --end-time} or --full");
    if (arguments->end_s >= 0 && arguments->end_s < arguments->since_s)
        return fail_with("--end-time is before --since-time");
    int status = volume_enter(run);
    if (status == 0 && !arguments->is_full &&
        feed_open_span(run->client.graph, (uint64_t)arguments->since_s * NS_PER_S,
                       arguments->end_s < 0 ? UINT64_MAX
                                            : (uint64_t)(arguments->end_s + 2) * NS_PER_S,
                       &feed) < 0)
        return fail_with("Out of memory");
    /* An earlier query had the paths of its own time, so a RENAME could move an old copy. */
    for (unsigned i = 0; feed && i < feed->count; i++)
        feed->bricks[i].is_copied = true;
    if (status == 0 && arguments->is_full)
        status = presence_check(run);
    return status ?: list_write(run, feed) ?: list_announce(run);
}

/* The backup has read the volume since `pre`, so it may show later changes in part. A RENAME among
 * those could move the wrong contents. Without the volume, all up to the next `pre` count. */
static int copy_note(struct run *run)
{
    json_auto_t *position = session_has(run->dir, "status.pre") ? session_position(run->dir, ".pre")
                                                                : NULL;
    char error[CLIENT_ERROR_SIZE];
    AUTO(feed) feed = NULL;

    if (!position)
        return 0;
    const int ret = client_open(run, error) < 0 ? 0 : feed_open(run->client.graph, NULL, &feed);
    return ret ?: position_note_copy(position, feed) ?: session_amend(run->dir, position);
}

static int run_end(struct run *run)
{
    const struct arguments *arguments = &run->arguments;
    const bool deletes = arguments->command == FIND_DELETE;

    if (session_enter(run))
        return 1;
    int ret = deletes ? session_remove(run->dir, arguments->session, arguments->volume)
                      : copy_note(run) ?: session_advance(run->dir);
    if (ret == -ENOENT && !deletes)
        return fail_with("Pre script is not run");
    if (ret < 0)
        return fail_with("Cannot change session %s: %s", arguments->session, strerror(-ret));
    printf("Session %s with volume %s %s\n", arguments->session, arguments->volume,
           deletes ? "deleted" : "updated");
    return 0;
}

static int run_list(struct run *run)
{
    int ret = sessions_print(run->arguments.session, run->arguments.volume);

    if (ret == -ENOENT)
        return fail_with("Invalid Session");
    return ret < 0 ? fail_with("Cannot list the sessions: %s", strerror(-ret)) : 0;
}

static void run_fiber(void *arg)
{
    static int (*const commands[])(struct run *) = {
        [FIND_CREATE] = run_create, [FIND_DELETE] = run_end, [FIND_LIST] = run_list,
        [FIND_POST] = run_end,      [FIND_PRE] = run_pre,    [FIND_QUERY] = run_query,
    };
    struct run *run = arg;

    run->status = commands[run->arguments.command](run);
    volume_client_close(&run->client);
    lanes_stop();
}

int main(int argc, char **argv)
{
    static struct run run;
    int status = arguments_parse(argc, argv, &run.arguments);

    if (status != ARGUMENTS_OK)
        return status;
    const struct log_config log = { .path = LOG_DIR "/glusterfind.log",
                                    .level = run.arguments.is_debugged ? LOG_DEBUG : LOG_WARNING };
    log_fix_level(log_open(&log) < 0 ? LOG_NONE : log.level);
    if (env_init(NULL, 0) < 0 || lanes_run(run_fiber, &run) < 0)
        return fail_with("glusterfind cannot start its event loop");
    return fflush(stdout) != 0 ? 1 : run.status;
}
