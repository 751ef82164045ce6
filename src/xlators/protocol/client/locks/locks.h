/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The locks that the brick has granted, and the requests for them that are under way. */
#pragma once

#include "graph/handover/translators.h"
#include "xlators/protocol/client/files/remote_fd.h"

/* What asks for locks or gives them up, and is under way; on its fiber's stack. */
struct lock_request {
    LIST_ENTRY(lock_request) link;
    const void *args;
    struct lkowner owner;
    gfid_t gfid;
    bool is_undone; /* a late lock of its owner was given back, and its own with that */
};

/* Around each request. ret is its result on that connection, and returned. Where that leaves open
 * what the brick did, the owner's locks there are made what we know of them, now or on the next
 * connection. */
void remote_lock_begin(struct remote *remote, struct lock_request *request, const struct call *call,
                       const struct fd *fd, const void *args) nowait;
int remote_lock_end(struct remote *remote, struct lock_request *request, enum fop op,
                    uint32_t generation, int ret) nowait;
/* The same without a request. */
void remote_owner_settle_locked(struct remote *remote, const struct lkowner *owner,
                                const gfid_t *gfid) nowait;
/* An owner's late lock is about to be given back. */
void remote_lock_undo_locked(struct remote *remote, const struct lkowner *owner, const gfid_t *gfid)
    nowait;
/* On a connection that is about to serve. */
void remote_doubts_settle_locked(struct remote *remote, uint32_t generation) nowait;
void remote_doubts_forget(struct remote *remote) nowait;
/* The brick granted it. -EAGAIN: it has not got it any more, the lock has to be asked for again.
 * -ENOLCK: there is no memory to record it, so it has been given back. */
must_check int remote_lock_granted(struct remote *remote, const struct call *call,
                                   const struct lk_args *in, const struct visit *visit) nowait;
/* Before an unlock or a flush is sent: what the caller gives up is not asked for again. */
must_check int remote_lock_dropped(struct remote *remote, const struct call *call,
                                   const struct lk_args *in) nowait;
bool remote_locks_flushed(struct remote *remote, const struct call *call, const struct fd *fd)
    nowait; /* whether the caller had any */
/* Ends an open file, and the locks that were taken through it. */
void remote_fd_release(struct remote *remote, struct remote_fd *rfd);
/* Asks for those that the brick has forgotten. is_safe: it knows whether others had them
 * meanwhile. What cannot be had makes its file fail. -ENOTCONN. */
must_check int remote_locks_reclaim(struct remote *remote, const struct visit *visit, bool is_safe);
/* Before the brick leaves the graph: the locks that no staying brick has are lost. */
must_check int remote_locks_leave(struct remote *remote);
/* The brick has, or may have, granted what its caller did not wait for. Brings it back to what the
 * caller has in that range, as he knows. late->fd: one of the file; rfd: through which it was asked
 * for. false: he has nothing there, and an unlock will do. */
must_check bool remote_lock_restore_locked(struct remote *remote, const struct lock_row *late,
                                           const struct remote_fd *rfd, uint32_t generation) nowait;
/* The translator's refuses and renew hooks. */
bool remote_refuses(struct xlator *xl, struct fd *fd) nowait;
void remote_renew(struct xlator *xl, struct fd *fd) nowait;

/* Saves that the brick may have other locks of this owner than we know. */
void remote_doubt_save(struct handover *state, struct lkowner *owner, gfid_t *gfid) nowait;
void remote_doubts_save_locked(struct handover *state, struct remote *remote) nowait;
void remote_doubt_add_locked(struct remote *remote, const struct lkowner *owner, const gfid_t *gfid)
    nowait;
