/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The mount's side of a recovery from a crash (docs/spec/mortar-handover.md). daemon/handover/ has
 * the process's side.
 *
 *     any process:  fuse_recovery_enable, before it starts its graph
 *     the new one:  fuse_recovery_load, fuse_handover_guard, fuse_handover_accept, then with the
 *                   graph running fuse_recovery_reopen and fuse_recovery_serve
 */
#pragma once

#include "graph/handover/codec.h"
#include "xlators/mount/fuse/host/ledger.h"
#include "xlators/mount/fuse/host/mount.h"

struct fuse;
struct operation;
struct request;

/* The command line that recovers, given the mount point. Owned; NULL: no memory. */
typedef char *fuse_recovery_command_fn(const char *mountpoint);
void fuse_recovery_enable(struct fuse *fuse, fuse_recovery_command_fn *fn);

/* Starts a guard, which does nothing until this process is the owner (host/owner.h). */
must_check int fuse_handover_guard(struct fuse *fuse);
/* Makes it the owner. -EALREADY: another process was faster. */
must_check int fuse_handover_accept(struct fuse *fuse, const struct fuse_mount_config *config);

/* Into a graph that has not been started. `state` has the descriptors, and gets the failure. */
must_check int fuse_recovery_load(struct fuse *fuse, struct handover *state,
                                  const struct ledger *ledger, size_t bytes);
void fuse_recovery_reopen(struct fuse *fuse, uint64_t died_ns);
/* The process that has crashed must have stopped for good. */
must_check int fuse_recovery_serve(struct fuse *fuse);

/* --- for the rest of the mount ---------------------------------------------------------------- */

/* guarding.c. Of a new mount: before its first request, and before the reply to INIT. */
void recovery_guard_mount(struct fuse *fuse);
void recovery_arm_mount(struct fuse *fuse);

/* requests.c. NULL: the request runs as usual. */
const struct operation *recovery_operation(const struct request *req) nowait;
/* On its fiber: replaces the operation of a change whose caller has lost a lock (former_holders.h).
 * Fails if the bricks cannot tell. */
must_check int recovery_refuse_former_holder(struct request *req);
/* Closes the file that a request had opened when the crash came, if it is such a one. */
void recovery_undo_open(const struct request *req);
