/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/migration/arrivals.h"

#include <errno.h>

#include "fop/fop_codec.h"
#include "fop/migration.h"
#include "xlators/storage/posix/foreign_stay.h"
#include "xlators/storage/posix/unlinked.h"

void arrivals_watch(struct posix *posix)
{
    posix->searches_begun++;
}

int arrivals_load(struct posix *posix)
{
    if (env_faccessat(posix->unlink_fd, SEARCH_POSITION_FILE, F_OK, 0) == -ENOENT)
        return 0;
    arrivals_watch(posix);
    return brick_may_have_changed(posix) ? unlinked_remove_own(posix, SEARCH_POSITION_FILE) : 0;
}

static bool may_add_file(enum fop op, const union fop_args *in)
{
    if (op == FOP_MKNOD)
        return !dict_get(in->mknod.xdata, LINKTO_XATTR);
    if (op == FOP_IPC)
        return in->ipc.op == MIGRATION_SEAL || in->ipc.op == MIGRATION_UNSEAL;
    return op == FOP_CREATE || op == FOP_SYMLINK || op == FOP_LINK || op == FOP_PUT ||
           op == FOP_ICREATE || op == FOP_NAMELINK;
}

struct removal {
    struct posix *posix;
    int ret;
};

static void removal_run(void *arg)
{
    struct removal *removal = arg;
    const uint64_t begun = removal->posix->searches_begun;

    removal->ret = unlinked_remove_own(removal->posix, SEARCH_POSITION_FILE);
    if (removal->ret == 0)
        removal->posix->searches_voided = begun;
}

int arrivals_note(struct posix *posix, enum fop op, const void *args)
{
    struct removal removal = { .posix = posix };

    if (posix->searches_begun != posix->searches_voided && may_add_file(op, args))
        hop(pool_default(), removal_run, &removal);
    return removal.ret;
}
