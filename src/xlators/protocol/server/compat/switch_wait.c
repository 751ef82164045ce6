/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/compat/switch_wait.h"

#include "xlators/protocol/server/session.h"

int switch_wait_stage(struct session *session, struct call *call, enum fop op, const void *args,
                      void *reply)
{
    assert(op == FOP_LOOKUP);
    const struct iatt *found = &((const struct lookup_reply *)reply)->stat;
    const int ret = stage_next(STAGE_SWITCH_WAIT, session, call, op, args, reply);

    if (ret < 0 || found->mode != LINKTO_MODE)
        return ret;
    AUTO(inode) inode = inode_get(session->server->graph->inodes, &found->gfid);
    if (inode)
        tracker_await(session, call, inode);
    return ret;
}
