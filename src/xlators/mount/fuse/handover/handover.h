/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The mount's side of a hand-over (docs/spec/mortar-handover.md). daemon/handover/ has the
 * processes' side. Failures are left in `state`.
 *
 *     old process:  fuse_handover_prepare, fuse_handover_pause, then _resume or _leave
 *     new process:  fuse_handover_transfer, _guard, _accept, _serve
 */
#pragma once

#include <sys/ioctl.h>

#include "graph/handover/codec.h"

struct fuse;

/* The command and the mount are of different releases, so these never change. */
struct handover_result {
    int32_t pid; /* of the new process; 0: refused */
    uint32_t pause_ms;
    char why[HANDOVER_WHY_SIZE];
};
#define HANDOVER_IOCTL _IOR('M', 0xe0, struct handover_result)
/* A reader can only stop between requests, so the command keeps sending this one, which fails. */
#define HANDOVER_IOCTL_WAKE _IO('M', 0xe1)

/* Runs a hand-over that a user has asked for. Returns only if it has failed. */
typedef void fuse_handover_fn(void *arg, struct handover *state);
void fuse_handover_enable(struct fuse *fuse, fuse_handover_fn *fn, void *arg) nowait;

/* Does what takes long, while the mount still serves. */
must_check int fuse_handover_prepare(struct fuse *fuse, struct handover *state);
/* Stops serving and saves the state. After a failure the mount serves again. */
must_check int fuse_handover_pause(struct fuse *fuse, struct handover *state);
void fuse_handover_resume(struct fuse *fuse, struct handover *state);
void fuse_handover_leave(struct fuse *fuse, struct handover *state);

/* Saves, or loads into a graph that has not been started. Neither kernel nor bricks notice. */
must_check int fuse_handover_transfer(struct fuse *fuse, struct handover *state);
must_check int fuse_handover_serve(struct fuse *fuse);
