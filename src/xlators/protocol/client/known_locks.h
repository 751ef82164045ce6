/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Answers KNOWN_LOCKS_XATTR (fop/keys.def) from the client's own table, without the brick. */
#pragma once

#include "xlators/protocol/client/remote.h"

bool known_locks_is_request(const struct call *call, enum fop op, const void *args) nowait;
must_check int known_locks_list(struct remote *remote, const struct fgetxattr_args *in,
                                struct fgetxattr_reply *out) nowait;
/* Before the brick leaves the graph: voids descriptors whose locks no staying brick knows of. */
must_check int known_locks_leave(struct remote *remote);
/* A new dictionary with the owner's fcntl locks, in order. NULL: no memory. */
struct dict *known_locks_of_owner_locked(struct remote *remote, const gfid_t *gfid,
                                         const struct lkowner *owner) nowait;
