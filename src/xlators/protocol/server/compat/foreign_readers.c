/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/compat/foreign_readers.h"

#include "fop/fop_codec.h"
#include "fop/keys.h"
#include "xlators/protocol/server/session.h"

int foreign_readers_stage(struct session *session, struct call *call, enum fop op, const void *args,
                          void *reply)
{
    const struct server *server = session->server->state;
    const int ret = stage_next(STAGE_FOREIGN_READERS, session, call, op, args, reply);

    if (server->glusterfs_sessions == 0 || !dict_get(*fop_args_xdata(op, args), UNDO_KEY))
        return ret;
    struct dict **xdata = fop_reply_xdata(op, reply);
    if (*xdata || (*xdata = dict_new())) /* without memory, a later reply tells the client */
        (void)dict_set_int(*xdata, FOREIGN_READERS_KEY, 1);
    return ret;
}
