/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/compat/append_flag.h"

#include <fcntl.h>

int append_flag_stage(struct session *session, struct call *call, enum fop op, const void *args,
                      void *reply)
{
    assert(op == FOP_WRITEV);
    struct writev_args write = *(const struct writev_args *)args;

    if (!(write.fd->flags & O_APPEND))
        write.flags &= ~(uint32_t)O_APPEND;
    return stage_next(STAGE_APPEND_FLAG, session, call, op, &write, reply);
}
