/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps a session inside the directory that it has mounted, whatever gfids it sends. Only the
 * requests of its connection use it, and they share a lane, so there is no lock. */
#pragma once

#include "graph/fop_call.h"

struct session;
struct confinement;

/* To be freed with free. NULL: no memory. */
struct confinement *confinement_new(void) nowait;
/* For each inode that a request names. -EACCES: it is outside; -ESTALE: it does not exist. */
must_check int confinement_check_inode(struct session *session, struct inode *inode, enum fop op,
                                       const union fop_args *args);
/* For the gfids in its dictionaries. */
must_check int confinement_check_request(struct session *session, enum fop op,
                                         const union fop_args *args);
/* After its success. */
void confinement_note_reply(struct session *session, enum fop op, const union fop_args *args,
                            const union fop_reply *reply) nowait;
