/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The replicated log from which every server of a pool builds the same configuration. libraft
 * decides; this module does its I/O. It knows nothing of what an entry says.
 *
 *     ret = pool_log_open(dir, &machine, &log, error);   // applies what was committed
 *     pool_log_propose(log, &epoch, text);               // machine.apply follows, or not
 *     pool_log_receive(log, sender, message);            // what machine.send sent elsewhere
 */
#pragma once

#include "mgmt/config/members.h"

struct pool_log;

/* The servers of one epoch, numbered from 1. */
struct log_group {
    gfid_t epoch;
    unsigned count;
    unsigned self; /* 0: this server is no member */
    bool is_voter[MEMBERS_MAX + 1];
};

/* The state machine and the network. Called with the log's lock held; none of them may wait. */
struct pool_machine {
    /* An entry that it refuses with -errno changes nothing; the log continues. */
    int (*apply)(const char *text, void *arg);
    char *(*snapshot)(void *arg); /* owned; NULL: no memory */
    int (*restore)(const char *snapshot, void *arg);
    /* Another server's snapshot as this server stores it, owned. NULL: it is invalid. */
    char *(*import)(const char *snapshot, void *arg);
    /* An entry that changes the epoch ends the log: a new one starts from the present state. */
    void (*group)(struct log_group *ret_group, void *arg);
    /* May lose the message. */
    void (*send)(unsigned server, json_t *message, void *arg);
    bool (*is_connected)(unsigned server, void *arg);
    void *arg;
    size_t append_bytes_max; /* of the entries in one message, unless the first one is larger */
};

enum {
    POOL_LOG_ERROR_SIZE = 512,
    POOL_LOG_ENTRIES_MAX = 128, /* then a snapshot takes their place */
    POOL_LOG_BYTES_MAX = 32 << 20,      /* likewise */
    POOL_LOG_APPEND_BYTES = 1 << 20,    /* the usual append_bytes_max */
    POOL_LOG_SMALL_PART = 16,           /* a message above that part of it may be slow or lost */
    POOL_LOG_SMALL_BYTES = POOL_LOG_APPEND_BYTES / POOL_LOG_SMALL_PART,
};

/* Creates dir if needed. machine is copied. -EBUSY: another process has it. -EBADMSG: damaged. */
must_check int pool_log_open(const char *dir, const struct pool_machine *machine,
                             struct pool_log **ret_log, char error[POOL_LOG_ERROR_SIZE]);
void pool_log_close(struct pool_log *log); /* NULL is fine */

/* For the only voter: commits and applies text; *ret_applied is the machine's result. */
must_check int pool_log_append(struct pool_log *log, const char *text, int *ret_applied);
/* Passes text to the leader, unless the epoch is over. It may be lost, so the caller repeats it
 * and the machine refuses duplicates. Returns false if it was certainly not passed on. */
bool pool_log_propose(struct pool_log *log, const gfid_t *epoch, const char *text);
/* Ignores what is malformed or belongs to another epoch. */
void pool_log_receive(struct pool_log *log, unsigned sender, const json_t *message);

struct log_status {
    uint64_t last, last_term; /* of the last entry, committed or not */
    unsigned leader;          /* 0: none is known */
    int error;                /* of the latest write */
    unsigned slowness_ms; /* by which slow disks have lengthened the election timeout */
};
struct log_status pool_log_status(struct pool_log *log) nowait;

/* A snapshot message with the present state, for a server that is not in this epoch yet. */
json_t *pool_log_export(struct pool_log *log);
/* Runs under the log's lock and returns the new state (owned), which must be of another epoch.
 * pending: the entries that are stored but not known to be committed, each [term, text]. */
typedef int pool_log_replace_fn(const json_t *pending, char **ret_snapshot, void *arg);
/* Discards the log for that state, at the position of `exported` (NULL: the start of its epoch).
 * With keeps_copy the old file stays under another name. */
must_check int pool_log_replace(struct pool_log *log, const json_t *exported, bool keeps_copy,
                                pool_log_replace_fn *make, void *arg);
