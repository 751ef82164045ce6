/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Promises: an entry that any server has applied is on the disks of a majority of the voters.
 * Keeps:    a fiber that delivers timeouts; it sleeps while the server is alone.
 * Locks:    log->lock across each call, disk writes included; inside it, log->mutex. */
#include "mgmt/pool/log.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/env.h"
#include "mgmt/pool/log_engine.h"
#include "rpc/command.h"

enum {
    TICK_MIN_MS = 10
};

static unsigned leader_of(struct pool_log *log)
{
    raft_id leader = 0;
    const char *address;

    if (log->is_running)
        raft_leader(&log->raft, &leader, &address);
    return (unsigned)leader;
}

static bool is_majority_connected(const struct pool_log *log)
{
    unsigned voters = 0, connected = 0;

    for (unsigned server = 1; server <= log->group.count; server++) {
        if (!log->group.is_voter[server])
            continue;
        voters++;
        connected += server == log->group.self ||
                     log->machine.is_connected(server, log->machine.arg);
    }
    return connected > voters / 2;
}

/* --- time ------------------------------------------------------------------------------------- */

static uint64_t next_tick_ns(const struct pool_log *log)
{
    const uint64_t soonest_ns = env_now_ns() + TICK_MIN_MS * NS_PER_MS;

    if (log->group.count <= 1 || log->group.self == 0)
        return 0;
    if (!log->is_running)
        return MAX(log->resume_ns, soonest_ns);
    raft_time due = raft_timeout(&log->raft), now = engine_now(log);
    return soonest_ns + (due > now ? due - now : 0) * NS_PER_MS;
}

/* Ends every call that may have changed the engine. */
static void status_publish(struct pool_log *log)
{
    const uint64_t last = log_last(&log->file.state), due_ns = next_tick_ns(log);
    const unsigned slowness_ms = MAX(log->election_ms, (unsigned)LOG_ELECTION_MS) - LOG_ELECTION_MS;
    HOLD(&log->mutex);

    log->status = (struct log_status){ last, log_term_at(&log->file.state, last), leader_of(log),
                                       log->error, slowness_ms };
    if (due_ns && (!log->due_ns || due_ns < log->due_ns)) {
        log->due_ns = due_ns;
        fcond_wake_all(&log->changed);
    }
}

struct log_status pool_log_status(struct pool_log *log)
{
    HOLD(&log->mutex);
    return log->status;
}

/* A server that cannot win restarts as a follower without a leader. It writes no new terms, and
 * does not depose the leader when it reconnects. */
static void tick(struct pool_log *log)
{
    FLOCK(&log->lock);

    if (log->is_running && engine_now(log) >= raft_timeout(&log->raft)) {
        if (raft_state(&log->raft) == RAFT_LEADER || is_majority_connected(log))
            engine_timeout(log);
        else
            engine_stop(log);
    }
    if (env_now_ns() >= log->resume_ns)
        (void)engine_start(log); /* the next tick tries again */
    status_publish(log);
}

static bool tick_wait(struct pool_log *log)
{
    HOLD(&log->mutex);

    while (!log->is_closing && (!log->due_ns || env_now_ns() < log->due_ns)) {
        if (log->due_ns)
            (void)fcond_wait_until(&log->changed, &log->mutex, "raft timeout", log->due_ns);
        else
            fcond_wait(&log->changed, &log->mutex, "peers");
    }
    log->due_ns = 0;
    return !log->is_closing;
}

static void ticker_run(void *arg)
{
    while (tick_wait(arg))
        tick(arg);
}

/* --- entries ---------------------------------------------------------------------------------- */

int pool_log_append(struct pool_log *log, const char *text, int *ret_applied)
{
    FLOCK(&log->lock);

    int ret = log->group.count == 1 ? engine_start(log) : -ENOTCONN;
    if (ret == 0)
        ret = engine_submit(log, text);
    *ret_applied = log->apply_result;
    status_publish(log);
    return ret;
}

/* One entry at a time: proposals made meanwhile are based on a state that is about to change. */
static bool leader_accept(struct pool_log *log, const char *text)
{
    if (raft_state(&log->raft) != RAFT_LEADER || log->applied < log_last(&log->file.state))
        return false;
    return engine_submit(log, text) == 0 || log->file.is_stale;
}

bool pool_log_propose(struct pool_log *log, const gfid_t *epoch, const char *text)
{
    FLOCK(&log->lock);
    const unsigned leader = leader_of(log);
    bool is_passed = leader != 0;

    if (!log->is_running || !gfid_equal(epoch, &log->group.epoch))
        return false;
    if (leader == log->group.self) {
        is_passed = leader_accept(log, text);
    } else if (leader) {
        engine_send(log, leader, json_pack("{s:s, s:s}", "type", "propose", "text", text));
    } else if (log->file.state.term == 1) { /* a new epoch has no leader to wait for */
        log->skew_ms += 2 * (uint64_t)log->election_ms;
        engine_timeout(log);
    }
    status_publish(log);
    return is_passed;
}

void pool_log_receive(struct pool_log *log, unsigned sender, const json_t *message)
{
    FLOCK(&log->lock);
    const gfid_t epoch = uuid_field(message, "epoch");

    if (!log->is_running || !gfid_equal(&epoch, &log->group.epoch) || sender == 0 ||
        sender > log->group.count || sender == log->group.self)
        return;
    if (strcmp(command_text(message, "type", ""), "propose") == 0)
        leader_accept(log, command_text(message, "text", ""));
    else
        engine_receive(log, sender, message);
    status_publish(log);
}

/* --- moving to another epoch ------------------------------------------------------------------ */

json_t *pool_log_export(struct pool_log *log)
{
    FLOCK(&log->lock);
    return engine_snapshot_message(log);
}

int pool_log_replace(struct pool_log *log, const json_t *exported, bool keeps_copy,
                     pool_log_replace_fn *make, void *arg)
{
    FLOCK(&log->lock);
    const struct log_state *state = &log->file.state;
    struct raft_message at = { .install_snapshot = { .term = 1, .last_index = 1, .last_term = 1 } };
    json_auto_t *pending = log_entries_slice(state->entries, log->applied - state->base,
                                             UINT64_MAX);
    AUTO_FREE char *snapshot = NULL;

    if (exported && (log_message_decode(exported, &at) < 0 || at.type != RAFT_INSTALL_SNAPSHOT))
        return -EBADMSG;
    int ret = pending ? make(pending, &snapshot, arg) : -ENOMEM;
    if (ret == 0 && keeps_copy)
        ret = log_file_keep_copy(&log->file);
    if (ret == 0)
        ret = engine_install(log, &at.install_snapshot, 0, snapshot);
    if (ret == 0)
        (void)engine_start(log); /* the ticker tries again */
    status_publish(log);
    return ret;
}

/* --- opening and closing ---------------------------------------------------------------------- */

static int log_begin(struct pool_log *log, const char *dir)
{
    AUTO_FREE char *snapshot = NULL;

    fmutex_init(&log->lock);
    fgroup_init(&log->ticker, 0);
    pthread_mutex_init(&log->mutex, NULL);
    fcond_init(&log->changed);
    int ret = log_file_open(&log->file, dir, &snapshot);
    if (ret == 0 && snapshot)
        ret = log->machine.restore(snapshot, log->machine.arg);
    if (ret < 0)
        return ret;
    log->applied = log->file.state.base;
    log->machine.group(&log->group, log->machine.arg);
    (void)engine_start(log); /* on a full disk the state can still be read */
    status_publish(log);
    return fgroup_start(&log->ticker, "raft ticker", ticker_run, log);
}

static const char *reason_of(int error)
{
    if (error == -EBUSY)
        return "another process is using it";
    if (error == -EOPNOTSUPP)
        return "a later version of Mortar wrote it";
    return error == -EBADMSG ? "the log is damaged" : strerror(-error);
}

int pool_log_open(const char *dir, const struct pool_machine *machine, struct pool_log **ret_log,
                  char error[POOL_LOG_ERROR_SIZE])
{
    struct pool_log *log = calloc(1, sizeof(*log));

    assert(machine->append_bytes_max > 0);
    error[0] = '\0';
    if (log)
        log->machine = *machine;
    int ret = log ? log_begin(log, dir) : -ENOMEM;
    if (ret < 0) {
        snprintf(error, POOL_LOG_ERROR_SIZE, "%s: %s", dir, reason_of(ret));
        pool_log_close(log);
        return ret;
    }
    *ret_log = log;
    return 0;
}

void pool_log_close(struct pool_log *log)
{
    if (!log)
        return;
    {
        HOLD(&log->mutex);
        log->is_closing = true;
        fcond_wake_all(&log->changed);
    }
    fgroup_wait(&log->ticker, NULL, NULL);
    fgroup_fini(&log->ticker);
    engine_stop(log);
    log_file_close(&log->file);
    fmutex_fini(&log->lock);
    pthread_mutex_destroy(&log->mutex);
    free(log);
}
