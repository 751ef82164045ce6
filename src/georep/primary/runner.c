/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "georep/primary/runner.h"

#include <sys/mman.h>

#include "core/env.h"
#include "core/process.h"
#include "fop/lock_commands.h"
#include "journal/client.h"
#include "rpc/georep.h"
#include "rpc/json_name.h"

#define KEY_ADVICE "`create push-pem force` installs the keys of all servers"

enum {
    ROUND_MS = 1000,
    POLL_MS = 50,
    RETRY_MS = 3000,
    RETRY_MS_MAX = 30000,
    ENROLL_MS = 10000,
    PING_MS = 10000,
    SILENCE_S = 180,
    KEEP_LEAD_S = 600,
};

static void pause_for(const struct runner *runner, unsigned ms)
{
    for (unsigned i = 0; i < ms / POLL_MS && !runner->is_ending; i++)
        env_sleep(POLL_MS * NS_PER_MS);
}

static const char *setting(const struct runner *runner, const char *key)
{
    return field_text(json_object_get(runner->session, "config"), key);
}

static bool is_set(const struct runner *runner, const char *key)
{
    return strcmp(setting(runner, key), "true") == 0;
}

/* --- the position on disk --------------------------------------------------------------------- */

struct state_file {
    const char *path;
    json_t *value;
    int ret;
};

static void load_job(void *arg)
{
    struct state_file *file = arg;

    file->value = json_load_file(file->path, 0, NULL);
}

static void store_job(void *arg)
{
    struct state_file *file = arg;
    AUTO_FREE char *text = json_dumps(file->value, JSON_COMPACT);

    file->ret = text ? process_text_write(file->path, text, strlen(text)) : -ENOMEM;
}

/* An older position is as good, only slower. */
static void state_store(struct sync *sync)
{
    const struct runner *runner = container_of(sync, struct runner, sync);
    json_auto_t *value = sync_save(sync);
    struct state_file file = { field_text(runner->session, "state-file"), value, 0 };

    if (value && runner->checkpoint_s && runner->checkpoint_done_s) {
        field_put(value, "checkpoint", json_integer(runner->checkpoint_s));
        field_put(value, "checkpoint-done", json_integer(runner->checkpoint_done_s));
    }
    hop(pool_default(), store_job, &file);
    if (file.ret < 0)
        log_warn("gsyncd", file.ret, "cannot write %s", file.path);
}

/* --- ssh -------------------------------------------------------------------------------------- */

static const char *host_of(const struct runner *runner)
{
    return json_string_value(json_array_get(runner->hosts, 0)) ?: "";
}

static void host_skip(struct runner *runner)
{
    if (json_array_append(runner->hosts, json_array_get(runner->hosts, 0)) == 0)
        json_array_remove(runner->hosts, 0);
}

static int ssh_open(struct runner *runner, int errors)
{
    struct link *link = &runner->ssh.link;
    const int ret = ssh_link_open(&runner->ssh, runner->session, host_of(runner), GSYNCD_VERB,
                                  errors);

    link->bytes_per_s = strtoull(setting(runner, "bandwidth_limit"), NULL, 10) << 10;
    if (link->bytes_per_s) /* a chunk must pass before the link counts as silent */
        link->bytes_per_s = MAX(link->bytes_per_s, 16u << 10);
    return ret;
}

static void link_widen(void *arg)
{
    struct runner *runner = arg;

    ssh_link_widen(&runner->ssh, runner->session, host_of(runner));
}

static void ping_send(void *arg)
{
    (void)link_call(arg, GEO_PING, &(struct geo_message){ 0 }, NULL); /* the round notices */
}

static void link_watch(void *arg)
{
    struct runner *runner = arg;
    struct fgroup pings;

    fgroup_init(&pings, 0);
    for (unsigned ms = 1; !runner->ssh.link.is_broken; ms += POLL_MS) {
        env_sleep(POLL_MS * NS_PER_MS);
        if (runner->is_ending || env_now_ns() - runner->ssh.link.heard_ns > SILENCE_S * NS_PER_S ||
            (ms % ROUND_MS < POLL_MS && runner->sync.frozen.before &&
             points_lack_room(&runner->points)))
            ssh_link_kill(&runner->ssh);
        else if (ms > PING_MS && fgroup_start(&pings, "ping", ping_send, &runner->ssh.link) == 0)
            ms = 0;
    }
    fgroup_wait(&pings, NULL, NULL);
    fgroup_fini(&pings);
}

/* --- working ---------------------------------------------------------------------------------- */

/* The last line of ssh or the agent, or else what the error means. */
static void error_note(struct runner *runner, int errors, int ret)
{
    char text[RUNNER_ERROR_SIZE] = "";
    const off_t size = lseek(errors, 0, SEEK_END);
    ssize_t length = pread(errors, text, sizeof(text) - 1, MAX(size - (off_t)sizeof(text) + 1, 0));

    while (length > 0 && strchr("\r\n", text[length - 1]))
        text[--length] = '\0';
    const char *line = strrchr(text, '\n') ? strrchr(text, '\n') + 1 : text;
    snprintf(runner->error, sizeof(runner->error), "%s",
             ret == -ECONNRESET && *line ? line
             : ret == -ESHUTDOWN         ? "The secondary no longer accepts changes"
             : ret == -ENOTEMPTY         ? "The secondary is not empty: use `create force`"
             : ret == -EPROTONOSUPPORT   ? "The secondary runs a release before 0.8: upgrade it"
             : ret == -EHOSTDOWN         ? runner->sync.why
                                         : strerror(-ret));
    if (ret == -ECONNRESET && strstr(line, "Permission denied ("))
        snprintf(runner->error, sizeof(runner->error), "%.400s " KEY_ADVICE, line);
    for (char *at = runner->error; *at; at++)
        *at = *at < ' ' || *at > '~' ? '?' : *at;
}

/* Only a round that began after the checkpoint was seen completes it, whatever the clocks say. */
static int rounds_run(struct runner *runner)
{
    struct sync *sync = &runner->sync;

    *runner->error = '\0'; /* the first round can be a long crawl */
    if (!sync->position)   /* the secondary may have lost what it had */
        runner->checkpoint_done_s = 0;
    runner->status = "Active";
    int ret = points_connect(&runner->points);
    while (ret >= 0 && !runner->is_ending) {
        const uint64_t began_ns = env_now_ns();
        const int64_t clean_s = sync->clean_s;
        /* A clock that is set back must not put the checkpoint off. */
        runner->checkpoint_seen_s = MIN(runner->checkpoint_seen_s, env_wallclock().tv_sec);
        sync->must_commit = runner->checkpoint_s && !runner->checkpoint_done_s;
        runner->points.wanted_s = sync->must_commit
                                      ? MAX(runner->checkpoint_s, runner->checkpoint_seen_s)
                                      : 0;
        ret = runner->ssh.link.is_broken ? -ECONNRESET : points_step(&runner->points);
        if (sync->lacks_records)
            runner->checkpoint_done_s = 0;
        if (ret < 0)
            return ret;
        const bool completes = !runner->checkpoint_done_s && sync->clean_s != clean_s &&
                               sync->clean_s > MAX(runner->checkpoint_s, runner->checkpoint_seen_s);
        if (completes)
            runner->checkpoint_done_s = env_wallclock().tv_sec;
        if (ret > 0 || completes)
            state_store(sync);
        if (sync->phase == SYNC_CURRENT)
            pause_for(runner,
                      ROUND_MS - (unsigned)MIN((env_now_ns() - began_ns) / NS_PER_MS, ROUND_MS));
    }
    return MIN(ret, 0);
}

/* Since OpenSSH 9.8 each failed login costs its address up to 5 s, and at 15 s sshd drops all of
 * its connections, including the one that would install new keys. */
static unsigned retry_ms_after(const struct runner *runner)
{
    static const char *const refusals[] = { "Permission denied (", "Too many authentication",
                                            "Host key verification failed" };

    for (size_t i = 0; i < ARRAY_SIZE(refusals); i++)
        if (strstr(runner->error, refusals[i]))
            return MIN(2 * runner->retry_ms, (unsigned)RETRY_MS_MAX);
    return RETRY_MS;
}

/* An agent without this operation would also give a file its name before its data. */
static int agent_check(struct runner *runner)
{
    const int ret = link_call(&runner->ssh.link, GEO_POINT, &(struct geo_message){ 0 }, NULL);

    return ret == -EOPNOTSUPP ? -EPROTONOSUPPORT : 0;
}

static void work(struct runner *runner)
{
    AUTO_FD errors = memfd_create("ssh-errors", MFD_CLOEXEC);
    struct fgroup watcher;

    fgroup_init(&watcher, 0);
    int ret = ssh_open(runner, MAX(errors, 0))
                  ?: fgroup_start(&watcher, "watch", link_watch, runner)
                  ?: fgroup_start(&watcher, "widen", link_widen, runner)
                  ?: sync_connect(&runner->sync) ?: agent_check(runner) ?: rounds_run(runner);
    if (ret == -ECONNRESET)
        pause_for(runner, 4 * POLL_MS); /* for ssh to say why */
    if (!runner->is_ending) {
        error_note(runner, errors, ret);
        log_warn("gsyncd", 0, "session %s: %s", field_text(runner->session, "name"), runner->error);
    }
    runner->retry_ms = retry_ms_after(runner);
    runner->status = "Faulty";
    runner->ssh.link.is_broken = true;
    ssh_link_kill(&runner->ssh);
    fgroup_wait(&watcher, NULL, NULL);
    fgroup_fini(&watcher);
    ssh_link_close(&runner->ssh);
    if (points_make_room(&runner->points))
        snprintf(runner->error, sizeof(runner->error), "The primary needed its snapshot's space");
    else if (!runner->is_ending && strstr(runner->error, GEO_PROMOTED_SINCE))
        points_yield(&runner->points);
    if (ret != -EHOSTDOWN) /* that is the primary's trouble */
        host_skip(runner);
}

static int election_lock(struct runner *runner, uint32_t type)
{
    AUTO(inode) root = inode_get(runner->graph->inodes, &gfid_root);
    const struct inodelk_args in = { .inode = root,
                                     .cmd = LOCK_CMD_TRY,
                                     .type = type,
                                     .lock.type = type,
                                     .domain = field_text(runner->session, "lock") };

    return root ? MIN(tree_call(runner->graph, FOP_INODELK, &in, NULL), 0) : -ENOMEM;
}

static void absence_explain(struct runner *runner)
{
    AUTO(feed) feed = NULL;
    char why[FEED_WHY_SIZE];
    const bool knows_brick = feed_open(runner->graph, NULL, &feed) == 0 &&
                             feed_judge_presence(feed, why) == FEED_UNREACHABLE;

    snprintf(runner->error, sizeof(runner->error), "The primary's bricks are not reachable%s%.400s",
             knows_brick ? ": " : "", knows_brick ? why : "");
}

/* Another server has no bookmark and would begin again, so this one goes on trying for a while. */
static bool keeps_lead(const struct sync *sync)
{
    return sync->bookmark && env_now_ns() < sync->bookmarked_ns + KEEP_LEAD_S * NS_PER_S;
}

/* A server that has joined the volume after `create` has none yet. */
static void key_await(struct runner *runner)
{
    while (!runner->is_ending) {
        json_t *request = json_pack("{s:s, s:s, s:s, s:O}", "command", "geo-enroll", "volume",
                                    runner->volume, "name", field_text(runner->session, "name"),
                                    "session", runner->session);
        json_auto_t *reply = glusterd_ask(runner->socket, request);
        runner->lacks_key = field_number(reply, "errno") == ENOKEY;
        *runner->error = '\0';
        if (!runner->lacks_key)
            return;
        runner->status = "Faulty";
        snprintf(runner->error, sizeof(runner->error),
                 "A new server has no key: %.300s. " KEY_ADVICE, field_text(reply, "message"));
        pause_for(runner, ENROLL_MS);
    }
}

/* All passive workers together try the lock about twice in a round, however many they are. Random
 * pauses keep them apart, so that a free lock is still taken soon. */
static unsigned passive_ms(const struct runner *runner)
{
    const unsigned spread_ms = (MAX(runner->workers, 3u) - 3) * ROUND_MS;
    uint32_t random;

    env_random(&random, sizeof(random));
    return ROUND_MS + random % (spread_ms + 1);
}

static void runner_run(void *arg)
{
    struct runner *runner = arg;
    struct state_file file = { .path = field_text(runner->session, "state-file") };

    hop(pool_default(), load_job, &file);
    sync_load(&runner->sync, file.value);
    if (field_number(file.value, "checkpoint") == runner->checkpoint_s)
        runner->checkpoint_done_s = field_number(file.value, "checkpoint-done");
    json_decref(file.value);
    runner->sync.bookmarked_ns = env_now_ns();
    key_await(runner);
    while (!runner->is_ending) {
        int ret = election_lock(runner, RANGE_WRITE);
        if (ret == 0)
            work(runner);
        else if (ret == -EAGAIN)
            runner->error[0] = '\0';
        else
            absence_explain(runner);
        const bool stays = ret == 0 && keeps_lead(&runner->sync);
        if (stays)
            pause_for(runner, runner->retry_ms);
        if (ret == 0)
            (void)election_lock(runner, RANGE_UNLOCK); /* a lost connection has released it */
        runner->status = ret == -EAGAIN ? "Passive" : "Faulty";
        if (!stays)
            pause_for(runner, ret == -EAGAIN ? passive_ms(runner) : runner->retry_ms);
    }
    runner->is_over = true;
}

int runner_start(struct runner *runner)
{
    struct sync *sync = &runner->sync;

    runner->status = "Initializing...";
    runner->retry_ms = RETRY_MS;
    runner->hosts = geo_hosts(runner->session);
    sync->graph = runner->graph;
    sync->link = &runner->ssh.link;
    sync->name = field_text(runner->session, "name");
    sync->store = state_store;
    sync->settings = (struct sync_settings){
        .keeps = (is_set(runner, "sync_acls") ? 0 : GEO_KEEPS_ACLS) |
                 (is_set(runner, "sync_xattrs") ? 0 : GEO_KEEPS_XATTRS),
        .ignores_deletes = is_set(runner, "ignore_deletes"),
        .may_adopt = command_truth(runner->session, "force"),
        .was_promoted = command_truth(runner->session, "promoted"),
        .created_s = field_number(runner->session, "created"),
        .adopted_s = field_number(runner->session, "alike"),
        .allows_deletes_s = strtoll(setting(runner, "allow_deletes"), NULL, 10),
        .restored_epoch = field_number(runner->session, "epoch"),
    };
    sync_init(sync, NULL);
    runner->points = (struct points){ sync, runner->volume, runner->socket,
                                      .session = runner->session };
    fgroup_init(&runner->fibers, 0);
    return gfid_parse(field_text(runner->session, "primary"), &sync->volume)
               ?: fgroup_start(&runner->fibers, "session", runner_run, runner);
}

void runner_set_checkpoint(struct runner *runner, int64_t checkpoint_s)
{
    if (checkpoint_s == runner->checkpoint_s)
        return;
    runner->checkpoint_s = checkpoint_s;
    runner->checkpoint_seen_s = env_wallclock().tv_sec;
    runner->checkpoint_done_s = 0;
}

void runner_end(struct runner *runner)
{
    runner->is_ending = true;
    ssh_link_kill(&runner->ssh);
}

void runner_fini(struct runner *runner)
{
    fgroup_wait(&runner->fibers, NULL, NULL);
    fgroup_fini(&runner->fibers);
    points_fini(&runner->points);
    sync_fini(&runner->sync);
    json_decref(runner->session);
    json_decref(runner->hosts);
}

static json_t *failure_show(const struct tree_entry *entry, const struct failure *failure)
{
    const char *why = strerror(-failure->error);
    const char *slash = *entry->name && strcmp(failure->path, "/") != 0 ? "/" : "";
    char gfid[UUID_TEXT_SIZE];

    return *failure->path ? message_to_json("%s%s%s: %s", failure->path, slash, entry->name, why)
                          : message_to_json("<gfid:%s>%s%s: %s", gfid_format(&entry->parent, gfid),
                                            slash, entry->name, why);
}

static json_t *failures_show(const struct sync *sync)
{
    json_t *lines = json_array();
    const struct failure *failure;

    map_each(&sync->failures, failure) {
        if (json_array_size(lines) == FAILURES_SHOWN)
            break;
        json_array_append_new(lines, failure_show(map_key(&sync->failures, failure), failure));
    }
    return lines;
}

json_t *runner_state(struct runner *runner)
{
    static const char *const crawls[] = { [SYNC_CURRENT] = "Changelog Crawl",
                                          [SYNC_BACKLOG] = "History Crawl",
                                          [SYNC_COMPARING] = "Hybrid Crawl" };
    const struct sync *sync = &runner->sync;
    const bool is_active = strcmp(runner->status, "Active") == 0;

    json_t *state = json_pack(
        "{s:s, s:s, s:s, s:s, s:I, s:I, s:I, s:I, s:o, s:b, s:I, s:o*, s:o*}", "status",
        runner->status, "reaches", host_of(runner), "error",
        is_active && !*runner->error ? sync->why : runner->error, "crawl", crawls[sync->phase],
        "synced", (json_int_t)sync->synced_s, "entries",
        (json_int_t)sync->names.count + (json_int_t)sync->walk.count, "data",
        (json_int_t)sync->work.count + (json_int_t)sync->busy.count, "failures",
        (json_int_t)sync->failures.count, "failed", failures_show(sync), "holds-deletes",
        sync->holds_deletes, "checkpoint-done",
        (json_int_t)(runner->checkpoint_s && !sync->lacks_records ? runner->checkpoint_done_s : 0),
        "first-crawl", first_crawl_show(sync), "lacks-key", runner->lacks_key ? json_true() : NULL);
    field_put(state, "secondary-open", json_boolean(sync->is_secondary_open));
    if (runner->points.is_live)
        field_put(state, "point-problem", message_to_json("%s", runner->points.problem));
    return state;
}
