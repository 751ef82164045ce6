/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One request of an operation and its reply, on a given connection. */
#pragma once

#include "xlators/protocol/client/connection/link.h"

enum {
    FOP_PROGRAM = 1298437,
    FOP_VERSION = 400,
    FD_ANONYMOUS = -2,
    FD_NONE = -1
};
enum {
    LK_GETLK = 0,
    LK_SETLK = 1,
    LK_SETLKW = 2,
    LK_RESLKW = 4
};

/* What became of a request. */
enum fate {
    ANSWERED,
    UNSENT, /* the brick has not seen it */
    LOST,   /* it may have been done, or not */
};

/* The inode that an answer brings along, where every success must bring one (spec/wire.md 9). */
static inline const struct iatt *answer_stat(enum fop op, const void *reply)
{
    switch (op) {
    case FOP_LOOKUP:
        return &((const struct lookup_reply *)reply)->stat;
    case FOP_CREATE:
        return &((const struct create_reply *)reply)->stat;
    case FOP_MKDIR:
        return &((const struct mkdir_reply *)reply)->stat;
    case FOP_MKNOD:
        return &((const struct mknod_reply *)reply)->stat;
    case FOP_SYMLINK:
        return &((const struct symlink_reply *)reply)->stat;
    default:
        return NULL;
    }
}

/* One exchange on that connection, no questions about fds: numbers are given (NULL: it has none).
 * Returns what the brick says, or -errno. Not for a request that may wait for a lock. */
must_check int remote_exchange(struct remote *remote, struct call *call, enum fop op,
                               const void *args, const int64_t numbers[2], uint32_t generation,
                               void *reply, enum fate *ret_fate);
/* Whether ret is of a brick that refuses to serve this one, and is still connected. */
must_check bool remote_was_refused(const struct remote *remote, uint32_t generation, int ret)
    nowait;
/* For what a connection has to begin with, and may be done twice: asks until the brick has memory
 * for it. -ENOMEM: it has none for too long. */
must_check int remote_insist(struct remote *remote, struct call *call, enum fop op,
                             const void *args, const int64_t numbers[2], uint32_t generation,
                             void *reply);
/* Sends RELEASE or RELEASEDIR; never waits. */
void remote_send_release(struct remote *remote, const gfid_t *gfid, int64_t number, bool is_dir,
                         uint32_t generation) nowait;

/* remote_exchange in two halves, for a caller that runs rpc_call itself. */
struct exchange {
    struct rpc_call *rpc_call;
    const void *args; /* as they are sent */
    struct rpc_cred cred;
    union fop_args copy;
    struct dict *xdata;
};
/* After a failure there is nothing to end. */
must_check int exchange_begin(struct remote *remote, const struct call *call, enum fop op,
                              const void *args, const int64_t numbers[2], uint32_t generation,
                              struct exchange *exchange);
/* ret: of running the call. Sets visit->xid, and *ret_fate unless the request was answered. */
must_check int exchange_end(struct remote *remote, const struct call *call, enum fop op,
                            struct exchange *exchange, int ret, struct visit *visit, void *reply,
                            enum fate *ret_fate);
