/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A client of a brick, as its translators see it: the identity that owns fds and locks. */
#pragma once

#include <stdint.h>
#include <sys/queue.h>

#include "core/auto.h"
#include "graph/inode.h"

struct client {
    char *uid; /* the handshake's process-uuid */
    _Atomic uint32_t refs;
    _Atomic bool gone;       /* its connection ended: new locks are refused */
    _Atomic bool is_away;    /* it is between two connections: nobody hears an answer */
    bool trusted;            /* authenticated with the volume's own user name */
    _Atomic bool has_subdir; /* it has mounted only a part of the volume */
    uint64_t glusterfs_process; /* the same in all graphs of a GlusterFS client; else 0 */
    _Atomic uint64_t listed_ns; /* when it last opened a directory (posix/compat/size_readers.h) */
    struct slots slots;         /* ended by xlator_type.client_free */
    LIST_ENTRY(client) link;    /* among the process's */
    char address[64];           /* peer, for dumps */
    int32_t op_version;
    _Atomic int64_t epoch; /* of its graph (docs/spec/mortar-topology.md) */
    char kind[24];         /* what it says it is: fuse, gfapi, glustershd, ...; or "" */
    const char *session;   /* uuid text by which it comes back, or NULL: it cannot */
    char session_text[UUID_TEXT_SIZE];
    gfid_t lineage; /* see graph/lineage.h, as the next two; or null */
    uint32_t generation;
    _Atomic bool has_successor;
    _Atomic uint32_t file_locks; /* of fcntl and flock, granted or awaited */
};

struct client *client_new(const char *uid, const char *address) nowait;
struct client *client_ref(struct client *client) nowait;
void client_unref(struct client *client) nowait;
AUTO_DEFINE(client, client_unref)

/* client may be NULL, for the brick's own requests. */
static inline bool client_is_glusterfs(const struct client *client)
{
    return client && !client->session;
}

/* Whether `former` is a crashed process of heir's mount. Either may be NULL. */
static inline bool client_precedes(const struct client *former, const struct client *heir)
{
    return former && heir && former->has_successor && former->generation < heir->generation &&
           gfid_equal(&former->lineage, &heir->lineage);
}
