/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the brick has answered and nobody has synced, and whose fsync fails when that is lost. */
#pragma once

#include "graph/handover/translators.h"
#include "xlators/protocol/client/files/remote_fd.h"

/* The brick answered it, at that boot of its host. */
void unsynced_note(struct remote *remote, enum fop op, const void *args, uint32_t boot) nowait;
/* Whether it was written through fd, something went with the host's memory, and no fsync of fd has
 * said so. */
must_check bool unsynced_is_lost(struct remote *remote, struct fd *fd) nowait;
/* Around an fsync. They note what the brick's host has forgotten. */
void unsynced_begin(struct remote *remote, struct fd *fd) nowait;
void unsynced_end(struct remote *remote, struct fd *fd, bool is_synced) nowait;
/* Whether changes may not have been on the disk when the connection ended. */
bool unsynced_is_pending(struct remote *remote, struct inode *inode) nowait;
/* The host has just begun anew: names the files that this matters to. */
void unsynced_report(struct remote *remote) nowait;

/* For a hand-over. */
void unsynced_transfer(struct handover *state, struct xlator *xl, struct inode *inode) nowait;
void unsynced_transfer_fd(struct handover *state, struct fd *fd, struct remote_fd *rfd) nowait;
