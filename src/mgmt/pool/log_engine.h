/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Feeds events to libraft's raft_step and carries out its updates. Private to the log*.c, which
 * call it with log->lock held. */
#pragma once

#include "core/sync.h"
#include "mgmt/pool/log.h"
#include "mgmt/pool/log_message.h"

enum {
    LOG_ELECTION_MS = 1500,
    LOG_HEARTBEAT_MS = 250
};

struct pool_log {
    struct pool_machine machine;
    struct fmutex lock;
    struct log_file file;
    struct log_group group;
    uint64_t applied;
    int apply_result; /* of the latest entry */
    int error;        /* of the latest write */
    struct raft raft;
    bool is_running;    /* raft is initialised */
    uint64_t resume_ns; /* when to start it again after a failure */
    uint64_t skew_ms;   /* added to libraft's clock: forward for an election, back for a sync */
    unsigned election_ms;
    struct log_sync {
        uint64_t ms, until_ns;
    } own_sync, peer_sync;                  /* the slowest of late */
    uint64_t heartbeat_ns[MEMBERS_MAX + 1]; /* of the latest one beside a large message */

    struct fgroup ticker;
    pthread_mutex_t mutex; /* protects the rest */
    struct fcond changed;
    struct log_status status;
    uint64_t due_ns; /* of the next tick; 0: none */
    bool is_closing;
};

raft_time engine_now(const struct pool_log *log) nowait;
/* Applies what is committed and starts libraft from the durable state, unless it is running. */
must_check int engine_start(struct pool_log *log);
void engine_stop(struct pool_log *log) nowait;
/* A failure stops the engine, as a crash would. */
must_check int engine_submit(struct pool_log *log, const char *text);
void engine_timeout(struct pool_log *log);
void engine_receive(struct pool_log *log, unsigned sender, const json_t *json);

/* Takes the message. */
void engine_send(struct pool_log *log, unsigned server, json_t *message) nowait;
json_t *engine_snapshot_message(struct pool_log *log) nowait;
/* Stops the engine and replaces the file and the machine's state. */
must_check int engine_install(struct pool_log *log, const struct raft_install_snapshot *position,
                              uint64_t vote, const char *snapshot);
