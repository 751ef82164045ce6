/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Promises: nothing is sent or applied before the update that caused it is on disk. If that write
 *           fails, libraft is closed and later started again from the durable state.
 * Keeps:    a libraft instance with a fixed list of servers. Its own membership changes and its
 *           pre-vote are not used (docs/spec/mortar-pool.md says why). */
#include "mgmt/pool/log_engine.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/env.h"
#include "core/log.h"
#include "rpc/command.h"

enum {
    /* Longer than an election, so that a server with a working disk wins it. */
    PAUSE_MS = 2 * LOG_ELECTION_MS,
    SNAPSHOT_RETRY_MS = 5000,
    ELECTION_SYNCS = 3, /* a peer may sync twice between two messages */
    ELECTION_MAX_MS = 12000,
    SYNC_MEMORY_S = 30,
    PEER_SYNC_MEMORY_S = 15,
};

raft_time engine_now(const struct pool_log *log)
{
    return env_now_ns() / NS_PER_MS + log->skew_ms;
}

void engine_stop(struct pool_log *log)
{
    if (log->is_running)
        raft_close(&log->raft, NULL);
    log->is_running = false;
}

static int engine_fail(struct pool_log *log, int error)
{
    if (log->error != error)
        log_error("pool", error, "cannot update the pool's log: this server takes no changes");
    engine_stop(log);
    log->error = error;
    log->resume_ns = env_now_ns() + PAUSE_MS * NS_PER_MS;
    return error;
}

static bool is_only_voter(const struct log_group *group)
{
    for (unsigned server = 1; server <= group->count; server++)
        if (group->is_voter[server] != (server == group->self))
            return false;
    return group->self != 0;
}

/* --- slow disks ------------------------------------------------------------------------------- */

static uint64_t sync_ms(const struct log_sync *sync)
{
    return env_now_ns() < sync->until_ns ? sync->ms : 0;
}

static void sync_note(struct log_sync *sync, uint64_t ms, unsigned memory_s)
{
    if (ms >= sync_ms(sync))
        *sync = (struct log_sync){ ms, env_now_ns() + memory_s * NS_PER_S };
}

/* A server hears nothing while it writes, so that time does not count toward its timeouts. */
static void write_ended(struct pool_log *log, uint64_t began_ns)
{
    const uint64_t ms = env_now_ns() / NS_PER_MS - began_ns / NS_PER_MS;

    log->skew_ms -= ms;
    sync_note(&log->own_sync, ms, SYNC_MEMORY_S);
}

static void election_timeout_update(struct pool_log *log)
{
    const uint64_t slowest_ms = MAX(sync_ms(&log->own_sync), sync_ms(&log->peer_sync));
    const unsigned ms = (unsigned)MIN(MAX(ELECTION_SYNCS * slowest_ms, (uint64_t)LOG_ELECTION_MS),
                                      (uint64_t)ELECTION_MAX_MS);

    if (ms != log->election_ms)
        raft_set_election_timeout(&log->raft, ms);
    log->election_ms = ms;
}

/* --- sending ---------------------------------------------------------------------------------- */

void engine_send(struct pool_log *log, unsigned server, json_t *message)
{
    const uint64_t own_ms = sync_ms(&log->own_sync);

    if (ELECTION_SYNCS * own_ms > LOG_ELECTION_MS)
        json_object_set_new(message, "sync-ms", json_integer((json_int_t)own_ms));
    if (json_object_set_new(message, "epoch", uuid_to_json(&log->group.epoch)) == 0)
        log->machine.send(server, message, log->machine.arg);
    json_decref(message);
}

json_t *engine_snapshot_message(struct pool_log *log)
{
    const struct log_state *state = &log->file.state;
    const struct raft_message message = {
        .type = RAFT_INSTALL_SNAPSHOT,
        .install_snapshot = { .term = state->term,
                              .last_index = log->applied,
                              .last_term = log_term_at(state, log->applied) },
    };
    AUTO_FREE char *snapshot = log->machine.snapshot(log->machine.arg);
    json_t *json = log_message_encode(&message, state);

    json_object_set_new(json, "snapshot", json_string(snapshot));
    return json;
}

static size_t entry_bytes(const struct log_state *state, uint64_t index)
{
    const json_t *entry = json_array_get(state->entries, index - state->base - 1);

    return json_string_length(json_array_get(entry, 1));
}

/* Sends the first `count` entries. libraft sends the others when the follower turns out to lack
 * them. The follower may have stale entries after these, which must not count as committed. */
static void append_send_first(struct pool_log *log, struct raft_message message, unsigned count)
{
    struct raft_append_entries *append = &message.append_entries;

    if (count < append->n_entries)
        append->leader_commit = MIN(append->leader_commit, append->prev_log_index + count);
    append->n_entries = count;
    engine_send(log, (unsigned)message.server_id, log_message_encode(&message, &log->file.state));
}

static void heartbeat_send_paced(struct pool_log *log, const struct raft_message *message)
{
    uint64_t *heartbeat_ns = &log->heartbeat_ns[message->server_id];

    if (env_now_ns() < *heartbeat_ns + LOG_HEARTBEAT_MS * NS_PER_MS)
        return;
    *heartbeat_ns = env_now_ns();
    append_send_first(log, *message, 0);
}

/* A large message can take longer than the election timeout, so a heartbeat goes with it. The
 * reply to that makes libraft send again, so heartbeats keep their pace. */
static void append_send(struct pool_log *log, const struct raft_message *message)
{
    const struct raft_append_entries *append = &message->append_entries;
    const size_t bytes_max = log->machine.append_bytes_max;
    unsigned count = 0;
    size_t bytes = 0;

    for (; count < append->n_entries; count++) {
        const size_t next = entry_bytes(&log->file.state, append->prev_log_index + count + 1);
        if (count > 0 && bytes + next > bytes_max)
            break;
        bytes += next;
    }
    if (2 * bytes > bytes_max / POOL_LOG_SMALL_PART)
        heartbeat_send_paced(log, message);
    append_send_first(log, *message, count);
}

static void message_send(struct pool_log *log, const struct raft_message *message)
{
    if (message->type == RAFT_APPEND_ENTRIES)
        append_send(log, message);
    else
        engine_send(log, (unsigned)message->server_id,
                    message->type == RAFT_INSTALL_SNAPSHOT
                        ? engine_snapshot_message(log)
                        : log_message_encode(message, &log->file.state));
}

/* An extra heartbeat, so that followers need not wait for the next one to apply a change. */
static void commit_announce(struct pool_log *log)
{
    const struct log_state *state = &log->file.state;
    struct raft_message message = {
        .type = RAFT_APPEND_ENTRIES,
        .append_entries = { .term = state->term,
                            .prev_log_index = state->commit,
                            .prev_log_term = log_term_at(state, state->commit),
                            .leader_commit = state->commit },
    };

    for (message.server_id = 1; message.server_id <= log->group.count; message.server_id++)
        if (message.server_id != log->group.self)
            message_send(log, &message);
}

/* --- one step --------------------------------------------------------------------------------- */

/* offered: the entries that came with the event. libraft keeps a suffix of them, or adds a no-op
 * of its own when it becomes leader. */
static json_t *entries_accepted(const struct raft_update *update, const json_t *offered)
{
    raft_free(update->entries.batch[0].batch);
    if (!offered)
        return json_pack("[[I, s]]", (json_int_t)update->entries.batch[0].term, "");
    return log_entries_slice(offered, json_array_size(offered) - update->entries.n, UINT64_MAX);
}

static int update_persist(struct pool_log *log, const struct raft_update *update,
                          const json_t *offered)
{
    const struct log_state *state = &log->file.state;
    const uint64_t term = raft_current_term(&log->raft), vote = raft_voted_for(&log->raft);
    uint64_t commit = MAX(state->commit, raft_commit_index(&log->raft));
    json_t *record;

    if (update->flags & RAFT_UPDATE_ENTRIES) {
        if (is_only_voter(&log->group)) /* stored is committed: saves a second sync */
            commit = update->entries.index + update->entries.n - 1;
        record = json_pack("{s:I, s:I, s:I, s:I, s:o}", "term", (json_int_t)term, "vote",
                           (json_int_t)vote, "commit", (json_int_t)commit, "first",
                           (json_int_t)update->entries.index, "entries",
                           entries_accepted(update, offered));
    } else if (term != state->term || vote != state->vote || commit != state->commit) {
        record = json_pack("{s:I, s:I, s:I}", "term", (json_int_t)term, "vote", (json_int_t)vote,
                           "commit", (json_int_t)commit);
    } else {
        return 0;
    }
    const uint64_t began_ns = env_now_ns();
    int ret = log_file_append(&log->file, record);
    write_ended(log, began_ns);
    if (ret == 0)
        log->error = 0;
    return ret;
}

static int step(struct pool_log *log, struct raft_event event, const json_t *offered)
{
    struct raft_update update;

    do {
        election_timeout_update(log);
        event.time = engine_now(log);
        int status = raft_step(&log->raft, &event, &update);
        if (status != 0)
            return engine_fail(log, status == RAFT_NOMEM ? -ENOMEM : -EPROTO);
        int ret = update_persist(log, &update, offered);
        if (ret < 0)
            return engine_fail(log, ret);
        election_timeout_update(log);
        for (unsigned i = 0; i < update.messages.n; i++)
            message_send(log, &update.messages.batch[i]);
        event = (struct raft_event){ .type = RAFT_PERSISTED_ENTRIES,
                                     .persisted_entries.index = log_last(&log->file.state) };
    } while (update.flags & RAFT_UPDATE_ENTRIES);
    return 0;
}

/* --- applying --------------------------------------------------------------------------------- */

static void entries_apply(struct pool_log *log)
{
    const struct log_state *state = &log->file.state;
    const gfid_t epoch = log->group.epoch;

    while (log->applied < state->commit) {
        const json_t *entry = json_array_get(state->entries, log->applied++ - state->base);
        if (!log_entry_text(entry)[0])
            continue;
        log->apply_result = log->machine.apply(log_entry_text(entry), log->machine.arg);
        log->machine.group(&log->group, log->machine.arg);
        if (!gfid_equal(&epoch, &log->group.epoch)) {
            engine_stop(log);
            log_file_reset(&log->file);
            log->applied = state->base;
        }
    }
}

/* Replaces the applied entries by a snapshot. */
static int file_compact(struct pool_log *log)
{
    AUTO_FREE char *snapshot = log->machine.snapshot(log->machine.arg);
    struct log_state next = log->file.state;

    next.base_term = log_term_at(&next, log->applied);
    next.entries = log_entries_slice(next.entries, log->applied - next.base, UINT64_MAX);
    next.base = log->applied;
    const uint64_t began_ns = env_now_ns();
    int ret = log_file_rewrite(&log->file, &next, snapshot);
    write_ended(log, began_ns);
    if (ret == 0)
        log->error = 0;
    return ret;
}

static void compact_if_due(struct pool_log *log)
{
    const struct log_state *state = &log->file.state;
    size_t bytes = 0;

    for (uint64_t index = state->base + 1; index <= log->applied; index++)
        bytes += entry_bytes(state, index);
    if ((log->applied - state->base < POOL_LOG_ENTRIES_MAX && bytes < POOL_LOG_BYTES_MAX) ||
        log->applied > raft_commit_index(&log->raft))
        return;
    int ret = file_compact(log);
    if (ret < 0 && log->file.is_stale)
        engine_fail(log, ret);
    if (ret < 0)
        return; /* the next entry tries again */
    const struct raft_event event = {
        .type = RAFT_SNAPSHOT,
        .snapshot.metadata = { state->base, state->base_term, .configuration_index = 1 },
    };
    step(log, event, NULL);
}

static int step_and_apply(struct pool_log *log, struct raft_event event, const json_t *offered)
{
    int ret = step(log, event, offered);

    if (ret < 0 || log->applied == log->file.state.commit)
        return ret;
    if (raft_state(&log->raft) == RAFT_LEADER)
        commit_announce(log);
    entries_apply(log);
    if (log->is_running)
        compact_if_due(log);
    else
        (void)engine_start(log); /* the new epoch; the ticker tries again */
    return 0;
}

/* --- starting --------------------------------------------------------------------------------- */

static void entries_describe(const json_t *entries, void *batch, struct raft_entry *ret_entries)
{
    for (size_t i = 0; i < json_array_size(entries); i++)
        ret_entries[i] = (struct raft_entry){ .term = log_entry_term(json_array_get(entries, i)),
                                              .type = RAFT_COMMAND,
                                              .batch = batch };
}

static int servers_describe(const struct log_group *group, struct raft_configuration *ret_servers)
{
    raft_configuration_init(ret_servers);
    for (unsigned server = 1; server <= group->count; server++) {
        char address[16];
        snprintf(address, sizeof(address), "%u", server);
        if (raft_configuration_add(ret_servers, server, address,
                                   group->is_voter[server] ? RAFT_VOTER : RAFT_STANDBY) != 0) {
            raft_configuration_close(ret_servers);
            return -ENOMEM;
        }
    }
    return 0;
}

static int instance_init(struct pool_log *log)
{
    unsigned seed;

    memset(&log->raft, 0, sizeof(log->raft));
    if (raft_init(&log->raft, NULL, NULL, log->group.self, "self") != 0)
        return -ENOMEM;
    log->is_running = true;
    env_random(&seed, sizeof(seed));
    raft_seed(&log->raft, seed);
    log->election_ms = 0;
    election_timeout_update(log);
    raft_set_heartbeat_timeout(&log->raft, LOG_HEARTBEAT_MS);
    raft_set_install_snapshot_timeout(&log->raft, SNAPSHOT_RETRY_MS);
    raft_set_max_inflight_entries(&log->raft, LOG_MESSAGE_ENTRIES_MAX);
    return 0;
}

static int instance_start(struct pool_log *log)
{
    const struct log_state *state = &log->file.state;
    const unsigned count = (unsigned)json_array_size(state->entries);
    struct raft_snapshot_metadata base = { state->base, state->base_term,
                                           .configuration_index = 1 };
    AUTO_FREE struct raft_entry *entries = calloc(count + 1, sizeof(*entries));

    if (!entries || instance_init(log) < 0 ||
        servers_describe(&log->group, &base.configuration) < 0)
        return engine_fail(log, -ENOMEM);
    entries_describe(state->entries, NULL, entries);
    const struct raft_event event = {
        .type = RAFT_START,
        .start = { state->term, state->vote, &base, state->base + 1, entries, count },
    };
    return step(log, event, NULL);
}

int engine_start(struct pool_log *log)
{
    if (log->is_running)
        return 0;
    entries_apply(log);
    int ret = log->file.is_stale ? file_compact(log) : 0;
    if (ret < 0)
        return engine_fail(log, ret);
    return log->group.self ? instance_start(log) : -ENOTCONN;
}

int engine_install(struct pool_log *log, const struct raft_install_snapshot *position,
                   uint64_t vote, const char *snapshot)
{
    const struct log_state next = {
        .term = position->term,
        .vote = vote,
        .base = position->last_index,
        .base_term = position->last_term,
        .commit = position->last_index,
        .entries = json_array(),
    };

    engine_stop(log);
    int ret = log_file_rewrite(&log->file, &next, snapshot);
    if (ret < 0)
        return engine_fail(log, ret);
    ret = log->machine.restore(snapshot, log->machine.arg);
    assert(ret == 0); /* the machine wrote it */
    log->machine.group(&log->group, log->machine.arg);
    log->applied = next.base;
    log->error = 0;
    return 0;
}

/* --- events ----------------------------------------------------------------------------------- */

int engine_submit(struct pool_log *log, const char *text)
{
    json_auto_t *offered = json_pack("[o]", log_entry_new(log->file.state.term, text));
    void *batch = offered ? raft_malloc(1) : NULL;
    struct raft_entry entry;

    if (!batch)
        return -ENOMEM;
    entries_describe(offered, batch, &entry);
    return step_and_apply(log, (struct raft_event){ .type = RAFT_SUBMIT, .submit = { &entry, 1 } },
                          offered);
}

void engine_timeout(struct pool_log *log)
{
    step_and_apply(log, (struct raft_event){ .type = RAFT_TIMEOUT }, NULL);
}

static void deliver(struct pool_log *log, struct raft_message *message, const json_t *offered)
{
    message->server_address = "peer";
    step_and_apply(log, (struct raft_event){ .type = RAFT_RECEIVE, .receive = { message } },
                   offered);
}

static void append_receive(struct pool_log *log, struct raft_message message, const json_t *all)
{
    const struct log_state *state = &log->file.state;
    struct raft_append_entries *append = &message.append_entries;
    struct raft_entry entries[LOG_MESSAGE_ENTRIES_MAX];
    uint64_t covered = 0;

    if (append->term == state->term && raft_state(&log->raft) == RAFT_LEADER)
        return;                                 /* a term has one leader */
    if (append->prev_log_index < state->base) { /* committed entries match the leader's */
        covered = state->base - append->prev_log_index;
        append->prev_log_index = state->base;
        append->prev_log_term = state->base_term;
    }
    json_auto_t *offered = log_entries_slice(all, covered, UINT64_MAX);
    if (!log_entries_are_valid(offered, append->prev_log_term, append->term))
        return;
    append->entries = entries;
    append->n_entries = (unsigned)json_array_size(offered);
    void *batch = append->n_entries ? raft_malloc(1) : NULL; /* libraft frees what it rejects */
    if (append->n_entries && !batch)
        return;
    entries_describe(offered, batch, entries);
    deliver(log, &message, offered);
}

/* Restarts libraft from the snapshot, unless the log has its last entry. The message then counts
 * as a heartbeat at that position, which libraft acknowledges. */
static void snapshot_receive(struct pool_log *log, const struct raft_message *message,
                             const char *text)
{
    const struct log_state *state = &log->file.state;
    const struct raft_install_snapshot *in = &message->install_snapshot;
    const struct raft_message heartbeat = {
        .type = RAFT_APPEND_ENTRIES,
        .server_id = message->server_id,
        .append_entries = { 0, in->term, in->last_index, in->last_term, in->last_index, NULL, 0 },
    };

    if (in->term >= state->term && in->last_index > state->commit &&
        (in->last_index > log_last(state) || log_term_at(state, in->last_index) != in->last_term)) {
        AUTO_FREE char *snapshot = log->machine.import(text, log->machine.arg);
        uint64_t vote = in->term == state->term ? state->vote : 0;
        if (!snapshot || engine_install(log, in, vote, snapshot) < 0 || engine_start(log) < 0)
            return;
    }
    append_receive(log, heartbeat, NULL);
}

/* libraft aborts when a follower lacks entries that it has acknowledged, as one does that was
 * restored from a backup. */
static bool has_follower_regressed(struct pool_log *log, const struct raft_message *message)
{
    const struct raft_append_entries_result *result = &message->append_entries_result;
    raft_index match;

    return result->rejected > 0 && result->term == log->file.state.term &&
           raft_match_index(&log->raft, message->server_id, &match) == 0 &&
           MIN(result->last_log_index, result->rejected - 1) < match;
}

void engine_receive(struct pool_log *log, unsigned sender, const json_t *json)
{
    struct raft_message message;

    if (log_message_decode(json, &message) < 0)
        return;
    const json_int_t peer_ms = json_integer_value(json_object_get(json, "sync-ms"));
    if (peer_ms > 0)
        sync_note(&log->peer_sync, (uint64_t)MIN(peer_ms, ELECTION_MAX_MS), PEER_SYNC_MEMORY_S);
    message.server_id = sender;
    if (message.type == RAFT_REQUEST_VOTE)
        message.request_vote.candidate_id = sender;
    if (message.type == RAFT_APPEND_ENTRIES)
        append_receive(log, message, json_object_get(json, "entries"));
    else if (message.type == RAFT_INSTALL_SNAPSHOT)
        snapshot_receive(log, &message, command_text(json, "snapshot", ""));
    else if (message.type == RAFT_APPEND_ENTRIES_RESULT && has_follower_regressed(log, &message))
        engine_stop(log); /* the next leader starts without assumptions */
    else
        deliver(log, &message, NULL);
}
