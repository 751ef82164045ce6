/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The session's part in a mount's hand-over. To the brick, the successor is the same client on a
 * new connection, so files stay open and locks are never released. */
#include <stdlib.h>

#include "graph/handover/translators.h"
#include "graph/locks/transfer.h"
#include "graph/opener.h"
#include "xlators/protocol/client/cache/cache.h"
#include "xlators/protocol/client/connect.h"
#include "xlators/protocol/client/files/unsynced.h"
#include "xlators/protocol/client/locks/left_lock.h"
#include "xlators/protocol/client/locks/locks.h"
#include "xlators/protocol/client/locks/wide_locks.h"

#define INHERITED_GENERATION UINT32_MAX /* precedes the first connection's */

enum {
    XID_GAP = 1 << 20, /* for the pings and renewals that the old process still sends */
};

/* --- the session ------------------------------------------------------------------------------ */

/* A deferred open relies on a cache lease, which ends with the connection. */
static void session_step(struct handover *state, struct xlator *xl, enum handover_step step)
{
    struct remote *remote = xl->state;
    const uint32_t generation = remote->generation;
    int ret = 0;

    if (step == HANDOVER_LEAVE)
        cache_return(remote->cache);
    if (step == HANDOVER_FREEZE && generation)
        ret = remote_fds_open_deferred(remote, generation, true);
    HOLD(&remote->mutex);
    remote->is_frozen = step != HANDOVER_THAW;
    if (step != HANDOVER_FREEZE)
        return;
    if (ret < 0 || remote->is_session_changing || remote->pause.is_running)
        handover_fail(state, -EAGAIN, "%s is reconnecting", xl->name);
    else if (remote->era && !remote->has_session)
        handover_fail(state, -EOPNOTSUPP,
                      "the brick of %s runs GlusterFS, which would drop its locks", xl->name);
}

/* A waiting request may be granted until its connection ends. The successor undoes that first. */
static void doubts_transfer_locked(struct handover *state, struct remote *remote)
{
    struct lkowner owner = { 0 };
    gfid_t gfid = gfid_null;

    if (!state->is_loading) {
        remote_doubts_save_locked(state, remote);
        left_locks_save_locked(state, remote);
        wide_locks_save_locked(state, remote);
    }
    while (handover_number(state, false)) {
        lock_owner_transfer(state, &owner);
        handover_gfid(state, &gfid);
        remote_doubt_add_locked(remote, &owner, &gfid);
    }
}

static void boots_transfer(struct handover *state, struct remote *remote)
{
    handover_gfid(state, &remote->boot_id);
    HANDOVER(state, remote->boot);
    HANDOVER(state, remote->boot_digest);
    HANDOVER(state, remote->mount_id);
    for (unsigned i = 0; i < BOOTS_KNOWN; i++)
        HANDOVER(state, remote->boot_end_ns[i]);
}

/* The brick recognizes repeated requests by xid and by the append's number, so both count on. */
static void session_transfer(struct handover *state, struct xlator *xl)
{
    struct remote *remote = xl->state;
    const uint64_t xid = handover_number(state, rpc_client_next_xid(remote->rpc));

    HOLD(&remote->mutex);
    const uint64_t left_ns = handover_number(state,
                                             remote->generation ? env_now_ns() : remote->left_ns);
    const bool has_login = dict_get(remote->target.options, "username");
    if (handover_number(state, has_login) && !has_login)
        handover_fail(state, -EACCES, "this server's glusterd must run, to supply the login");
    handover_gfid(state, &remote->session);
    handover_gfid(state, &remote->resume_token);
    handover_text(state, &remote->volume_id);
    HANDOVER(state, remote->handshakes);
    HANDOVER(state, remote->life);
    HANDOVER(state, remote->era);
    HANDOVER(state, remote->has_session);
    HANDOVER(state, remote->owes_reclaimed);
    HANDOVER(state, remote->uses_locks);
    HANDOVER(state, remote->vouching);
    HANDOVER(state, remote->append_count);
    boots_transfer(state, remote);
    doubts_transfer_locked(state, remote);
    if (!state->is_loading)
        return;
    remote->numbers_generation = INHERITED_GENERATION;
    remote->left_ns = left_ns;
    remote_patience_set_locked(remote);
    rpc_client_set_next_xid(remote->rpc, (uint32_t)xid + XID_GAP);
    if (remote->uses_locks)
        rpc_client_stay_heard(remote->rpc);
}

/* --- open files and their locks --------------------------------------------------------------- */

static void fd_transfer(struct handover *state, struct xlator *xl, struct fd *fd)
{
    struct remote *remote = xl->state;
    const struct call opener = fd_opener(fd);

    if (state->is_loading)
        (void)remote_fd_defer(remote, &opener, fd, fd->is_dir); /* makes the slot */
    struct remote_fd *rfd = slot_get(&fd->slots, xl);
    struct unsynced *unsynced = slot_get(&fd->inode->slots, xl);
    if (!handover_has(state, rfd))
        return;
    HOLD(&remote->mutex);
    const bool is_open = handover_number(state, rfd->generation &&
                                                    rfd->generation == remote->numbers_generation);
    HANDOVER(state, rfd->number);
    if (is_open && (rfd->number < 0 || rfd->number >= OFFERED_MAX))
        handover_fail(state, -EBUSY, "too many files are open on %s", xl->name);
    else if (is_open && state->is_loading)
        rfd->generation = INHERITED_GENERATION;
    if (handover_number(state, rfd->written != NULL) && state->is_loading)
        rfd->written = unsynced;
    HANDOVER(state, rfd->flags);
    HANDOVER(state, rfd->is_deferred);
    HANDOVER(state, rfd->is_bad);
    HANDOVER(state, rfd->was_listed);
    unsynced_transfer_fd(state, fd, rfd);
    lock_grants_transfer(state, fd, &remote->brick);
}

const struct handover_ops client_handover = {
    .step = session_step,
    .xlator = session_transfer,
    .inode = unsynced_transfer,
    .fd = fd_transfer,
};
