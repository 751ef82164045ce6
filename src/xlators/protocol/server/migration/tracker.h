/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The brick's part in migrating a file (docs/spec/mortar-migration.md). Every request passes here.
 *
 * A tracker on a file records what other clients change, and holds them back while it is frozen.
 * It ends with its owner's connection. Requests on a linkto file fail with -ESTALE, so no client
 * can change a copy that is not the authoritative one. Without a tracker a request costs two atomic
 * additions on inode->tracking. */
#pragma once

#include "core/sync.h"
#include "xlators/protocol/server/migration/passes.h"
#include "xlators/protocol/server/stages.h"

enum tracker_word { /* inode->tracking */
    TRACKER_REQUESTS = (1 << 28) - 1,
    TRACKER_EXISTS = 1 << 28,
    TRACKER_IS_DATA = 1 << 29, /* known not to be a linkto file */
};

struct tracker {
    LIST_ENTRY(tracker) link;
    struct inode *inode;
    struct client *owner;
    bool is_frozen, is_sealed;
    bool is_pinned;    /* a command is using it, so it does not end */
    uint64_t until_ns; /* when a freeze ends the tracker */
    struct passes passes;
    char target[MIGRATION_NAME_SIZE]; /* where clients are to copy their locks; "": nowhere */
};

struct trackers {
    pthread_mutex_t mutex;
    struct fcond changed;
    LIST_HEAD(, tracker) list;
    _Atomic bool knows_kind, is_distributed; /* else there are no linkto files to look for */
    _Atomic uint32_t leaving;                /* migrated files that are being unlinked */
    _Atomic uint64_t migrated_ns;            /* when a file last left; 0: never */
};

void trackers_init(struct trackers *trackers) nowait;
void trackers_clear(struct trackers *trackers) nowait;
stage_fn migration_stage;

/* --- for commands.c and compat/ --- */
struct trackers *trackers_of(const struct session *session) nowait;
/* Rebalance and heal work on copies and names wherever they are. */
bool tracker_is_upkeep(const struct call *call) nowait;
/* Asks the storage directly, so that statistics and fault injection do not see it. */
must_check int tracker_storage_stat(struct session *session, struct inode *inode, const char *xattr,
                                    struct stat_reply *out);
/* Returns when the inode is not frozen. */
void tracker_await(struct session *session, const struct call *call, struct inode *inode);
/* Replaces any other tracker of the inode. -EBUSY: that one is pinned. */
must_check int tracker_add(struct trackers *trackers, struct inode *inode, struct client *owner)
    nowait;
/* NULL: the client has no tracker there, or it has ended. */
struct tracker *tracker_pin(struct trackers *trackers, struct inode *inode,
                            const struct client *owner) nowait;
void tracker_unpin(struct trackers *trackers, struct tracker *tracker, bool remove) nowait;
/* Waits for the requests in flight. -EBUSY: they take too long. */
must_check int tracker_freeze(struct trackers *trackers, struct tracker *tracker);
/* -ESTALE for a linkto file; with only_sealed, for one that is a sealed copy. */
must_check int tracker_check_data(struct session *session, struct inode *inode, bool only_sealed);
must_check int tracker_command(struct session *session, struct call *call,
                               const struct ipc_args *in, struct ipc_reply *out);
