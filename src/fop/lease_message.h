/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The packets for descriptor leases (docs/spec/mortar-leases.md). They stay on the host, so they
 * are in its byte order.
 *
 *     ret = lease_message_receive(channel, &message, &fd); */
#pragma once

#include "core/auto.h"
#include "core/uuid.h"
#include "fop/keys.h"

enum {
    SAME_HOST_PROGRAM = 1297044076,
    SAME_HOST_VERSION = 1,
    SAME_HOST_TICKET = 1, /* its procedure */
    LEASE_SOCKET_NAME_SIZE = 16 + UUID_TEXT_SIZE,
};

enum lease_message_type {
    MESSAGE_HELLO = 1, /* client: uuid is the ticket */
    MESSAGE_WELCOME,   /* brick: uuid is the proof; carries the RPC socket */
    MESSAGE_REQUEST,   /* client: id, rights, fd_number, token; uuid is the gfid */
    MESSAGE_GRANT,     /* brick: id, rights (0: refused), times; carries the descriptor */
    MESSAGE_RECALL,    /* brick: id */
    MESSAGE_RETURN,    /* client: id; or LEASE_ID_UNLOCKED, token, and the gfid as uuid */
    MESSAGE_TABLE,     /* brick, before a GRANT: id; carries the file's table of checksums */
    MESSAGE_LATE_SUMS, /* brick, after that: id; carries fop/late_sums.h */
};

enum {
    /* No program of that mount believes that it has a lock on the file. */
    LEASE_ID_UNLOCKED = 0,
    /* The token of a request that is not pinned: a brick of 0.9 demands it for a table. */
    LEASE_TOKEN_CHECKS = 1,
};

enum {
    /* Beside enum bypass: the kernel lets this open map a file that is already in passthrough. */
    RIGHT_MAPPED = 8,
    RIGHTS_LOCK_FILE = 4, /* pinned, and nothing else: the mount has a lock on the file */
    RIGHTS_KNOWN = 15,
    /* In a request: a lock file whose lease replaces all that earlier sessions have of it. */
    RIGHTS_INHERITED_LOCK_FILE = 16 | RIGHTS_LOCK_FILE,
};

struct lease_time {
    int64_t sec, nsec;
};

/* At the grant: the times that the volume shows, and those of the backing inode. */
struct lease_times {
    struct lease_time atime, mtime, ctime;
    struct lease_time backing_mtime, backing_ctime;
};

struct lease_message {
    uint32_t type;
    uint32_t rights;
    uint64_t id; /* chosen by the client, unique on its channel */
    int64_t fd_number;
    gfid_t uuid;
    union {
        struct lease_times times;
        struct {
            uint32_t token;           /* of a mount, see lease_token_offset; or 0 */
            uint32_t reads_late_sums; /* of a request; without it, no lease has a table */
        };
    };
};
static_assert(sizeof(struct lease_message) == 120, "wire size");

/* A mount puts an OFD read lock on this byte of each file that it registers for passthrough. The
 * kernel keeps that lock until it closes the file, whatever becomes of the mount's process. */
static inline int64_t lease_token_offset(uint32_t token)
{
    return (INT64_C(1) << 62) + token;
}

void lease_socket_name(const gfid_t *socket_id, char ret_name[LEASE_SOCKET_NAME_SIZE]) nowait;
/* -EBADMSG: not a packet of this protocol. */
must_check int lease_message_decode(const void *data, size_t bytes,
                                    struct lease_message *ret_message) nowait;
/* -EAGAIN: nothing is waiting. -ENOTCONN: the peer has closed. ret_fd as for env_local_receive. */
must_check int lease_message_receive(int channel, struct lease_message *ret_message, int *ret_fd)
    nowait;
/* Waits a few seconds at most for buffer space. fd may be -1. */
must_check int lease_message_send(int channel, const struct lease_message *message, int fd);
