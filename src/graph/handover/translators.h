/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the translators of a client graph hand over. Both processes have the same volfile. The one
 * that saves has shut its gate, and the one that loads has not started its graph.
 *
 *     handover_graph(state, graph);
 *     handover_inode(state, graph, inode);     // for each that the frontend knows
 *     handover_fd(state, graph, fd);
 */
#pragma once

#include "graph/handover/codec.h"
#include "graph/xlator.h"

enum handover_step {
    HANDOVER_FREEZE, /* keep the state as it is from now on */
    HANDOVER_THAW,   /* the hand-over is given up; may come without a freeze */
    HANDOVER_LEAVE,  /* the successor has the mount */
};

/* Each hook may be NULL, and only `step` may wait. `inode` and `fd` are called where the saving
 * translator has a slot. Without a hook, an inode's slot counts as a cache, and a descriptor's slot
 * prevents the hand-over. */
struct handover_ops {
    void (*step)(struct handover *state, struct xlator *xl, enum handover_step step);
    void (*xlator)(struct handover *state, struct xlator *xl);
    void (*inode)(struct handover *state, struct xlator *xl, struct inode *inode);
    void (*fd)(struct handover *state, struct xlator *xl, struct fd *fd);
};

extern const struct handover_ops client_handover, disperse_handover, distribute_handover,
    replicate_handover, snapshots_handover, trash_handover, write_behind_handover;

/* Fails if this graph can never be handed over. */
void handover_check(struct handover *state, const struct graph *graph) nowait;
void handover_step(struct handover *state, const struct graph *graph, enum handover_step step);
void handover_graph(struct handover *state, struct graph *graph) nowait;
void handover_inode(struct handover *state, const struct graph *graph, struct inode *inode) nowait;
void handover_fd(struct handover *state, const struct graph *graph, struct fd *fd) nowait;

/* Whether a loss is still to be reported. The format has several places for each of these.
 * They may be repeated, and one that says so suffices. */
void handover_losses(struct handover *state, struct losses *losses) nowait;
void handover_fd_loss(struct handover *state, struct fd *fd) nowait;
/* An `fd` hook for a slot that is only a cache. */
void handover_drop_slot(struct handover *state, struct xlator *xl, struct fd *fd) nowait;
/* Before a failure that this file causes. The command then names it, and who has it open. */
void handover_note_obstacle(struct handover *state, const struct inode *inode) nowait;
/* Fails, because the file's next fsync may have to report an error. */
void handover_refuse_unsynced(struct handover *state, const struct inode *inode) nowait;
