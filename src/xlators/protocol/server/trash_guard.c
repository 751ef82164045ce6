/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/trash_guard.h"

#include <errno.h>
#include <stdlib.h>

#include "fop/fop_codec.h"
#include "fop/keys.h"
#include "fop/migration.h"
#include "fop/trash.h"

static bool is_own_bin(const struct call *call, const char *name)
{
    char *end;

    return strtoull(name, &end, 10) == call->uid && end > name &&
           (!*end || strcmp(end, TRASH_SPARE_SUFFIX) == 0);
}

int trash_guard_check(struct call *call, enum fop op, const union fop_args *args)
{
    if (fop_info[op].modifies != MODIFIES_ENTRY || op == FOP_UNLINK || op == FOP_RMDIR)
        return 0;
    const struct inode *dir = op == FOP_RENAME ? args->rename.newparent
                              : op == FOP_LINK ? args->link.newparent
                                               : fop_subject(op, args);
    if (!dir || !trash_owns(&dir->gfid) || call->uid == 0 ||
        (call->pid < 0 && call->pid != PID_NO_ROOT_SQUASH))
        return 0;

    const struct dict *xdata = *fop_args_xdata(op, args);
    gfid_t gfid;
    if (op == FOP_MKDIR && dict_get_gfid(xdata, "gfid-req", &gfid) == 0 && trash_is_inner(&gfid)) {
        if (gfid_equal(&dir->gfid, &trash_top) && is_own_bin(call, args->mkdir.name))
            call->vouched = VOUCHED_ALL;
        return 0;
    }
    const bool is_linkto = op == FOP_MKNOD && dict_get(xdata, LINKTO_XATTR);
    return is_linkto || dict_get(xdata, TRASH_KEY) || !trash_is_inner(&dir->gfid) ? 0 : -EPERM;
}
