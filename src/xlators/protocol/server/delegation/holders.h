/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The mounts to which this brick has delegated directories (docs/spec/mortar-delegation.md).
 * holders.c keeps their delegation leases, and stage.c holds back the requests of other clients.
 * Locks: `changing`, then `mutex`. */
#pragma once

#include "core/sync.h"
#include "fop/delegation.h"
#include "xlators/protocol/server/stages.h"

enum {
    ENDED_LEASES_MAX = 64
};

enum reservation { /* of disk space for a holder's queue */
    RESERVATION_UNKNOWN,
    RESERVATION_HELD,
    RESERVATION_RELEASED,
};

struct dir_holder {
    LIST_ENTRY(dir_holder) link;
    uint64_t lease, serial, heard_ns;
    char session[UUID_TEXT_SIZE]; /* "": not heard since the restart, so it may hold anything */
    const struct client *client;  /* to compare only */
    bool is_ending;
    enum reservation reservation;
    uint32_t queued_bytes, count;
    struct held_dir {
        struct delegated_dir id;
        uint64_t wanted_ns; /* when it was recalled, or 0 */
    } dirs[DELEGATION_DIRS_MAX];
};

/* A request in progress. */
struct dir_access {
    LIST_ENTRY(dir_access) link;
    const struct session *session;
    uint64_t lease; /* if it was deferred */
    enum fop op;
    const struct inode *inode[2];
    const char *name[2]; /* in that inode, or NULL */
};

struct dir_holders {
    _Atomic bool is_enabled; /* the option */
    _Atomic unsigned count;
    struct xlator *xl;
    struct fmutex changing; /* while the record of a lease changes */
    pthread_mutex_t mutex;
    struct fcond changed;
    LIST_HEAD(, dir_holder) list;
    LIST_HEAD(, dir_access) accesses;
    uint64_t ended[ENDED_LEASES_MAX]; /* a delayed renewal must not begin one of these again */
    unsigned ended_next;
    uint64_t suspended_until_ns;
    uint64_t grants, recalls, revocations, failures;
    struct deferred_failure { /* recent reports: their sum, and the text of the first */
        uint64_t lease, reported_ns;
        uint32_t count;
        char client[64], text[DELEGATION_TEXT_SIZE];
    } failure;
};

void dir_holders_init(struct dir_holders *holders, struct xlator *server) nowait;
/* Reads the leases of the brick's previous process. */
must_check int dir_holders_start(struct dir_holders *holders);
void dir_holders_fini(struct dir_holders *holders) nowait;
struct dir_holder *dir_holder_find_locked(struct dir_holders *holders, uint64_t lease) nowait;
/* Serves DELEGATION_RENEW. */
must_check int dir_holders_renew(struct dir_holders *holders, struct session *session,
                                 const struct ipc_args *in, struct ipc_reply *out);
/* Returns when no deferred change of the lease is running, and none ever will. */
void dir_holder_revoke(struct dir_holders *holders, uint64_t lease);
/* Both add to an answer for glusterd. */
void dir_holders_add_metrics(struct dir_holders *holders, struct json_t *answer) nowait;
void dir_holders_add_failure(struct dir_holders *holders, struct json_t *answer) nowait;

/* stage.c */
stage_fn delegation_stage;
bool dir_access_touches(const struct dir_access *access, const struct delegated_dir *dir) nowait;
/* "hold" waits until every directory has been returned, and none is granted until "release". */
void dir_holders_follow_snapshot(struct dir_holders *holders, const char *verb);
/* An option that turns delegation off, such as root-squash, could refuse what is still queued. */
void delegation_before_options(struct xlator *server, const struct option_set *set);
