/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The session's part in a mount's hand-over. To the brick, the successor is the same client on a
 * new connection, so files stay open and locks are never released. */
#pragma once

#include "graph/handover/translators.h"
#include "xlators/protocol/client/state/remote.h"

/* Around the part of a handshake that changes the session. -ECANCELED: it is being handed over. */
must_check int remote_session_change_begin(struct remote *remote) nowait;
void remote_session_change_end(struct remote *remote) nowait;

/* Saves that the brick may have other locks of this owner than we know. */
void remote_doubt_save(struct handover *state, struct lkowner *owner, gfid_t *gfid) nowait;

/* Of the files that own these structures. */
void remote_doubts_save_locked(struct handover *state, struct remote *remote) nowait;
void remote_doubt_add_locked(struct remote *remote, const struct lkowner *owner, const gfid_t *gfid)
    nowait;
void left_locks_save_locked(struct handover *state, struct remote *remote) nowait;
void unsynced_transfer(struct handover *state, struct xlator *xl, struct inode *inode) nowait;
void unsynced_transfer_fd(struct handover *state, struct fd *fd, struct remote_fd *rfd) nowait;
