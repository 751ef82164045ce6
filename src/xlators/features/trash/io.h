/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The operations that the trash and its keeper send, by gfid. They return 0 or -errno. */
#pragma once

#include <errno.h>
#include <stdlib.h>

#include "fop/keys.h"
#include "fop/trash.h"
#include "graph/fop_call.h"

#define TRASH_ACCESS_ACL "system.posix_acl_access"
#define TRASH_DEFAULT_ACL "system.posix_acl_default"

struct trash_io {
    struct xlator *xl;
    struct call call;
    bool is_background;              /* it runs outside the graph's gate */
    const _Atomic bool *is_stopping; /* or NULL */
};

static inline bool trash_is_stopping(const struct trash_io *io)
{
    return io->is_stopping && *io->is_stopping;
}

static inline bool trash_is_gone(int ret)
{
    return ret == -ENOENT || ret == -ESTALE;
}

/* reply may be NULL. */
must_check int trash_call(const struct trash_io *io, enum fop op, const void *args, void *reply);
struct inode *trash_inode(const struct trash_io *io, const gfid_t *gfid) nowait;
/* name "": the inode `dir` itself. */
must_check int trash_lookup(const struct trash_io *io, const gfid_t *dir, const char *name,
                            struct iatt *ret_stat);
/* Makes a directory with the gfid and mode of *stat, and fills in the rest. */
must_check int trash_mkdir(const struct trash_io *io, const gfid_t *dir, const char *name,
                           struct iatt *stat);
must_check int trash_setattr(const struct trash_io *io, const struct iatt *stat, int32_t valid);
/* name "": all of them. *ret_xattrs is the caller's. */
must_check int trash_getxattr(const struct trash_io *io, const gfid_t *gfid, const char *name,
                              struct dict **ret_xattrs);
must_check int trash_drop_acls(const struct trash_io *io, const gfid_t *dir);
/* Never replaces anything. out may be NULL. */
must_check int trash_move(const struct trash_io *io, const gfid_t *from, const char *old_name,
                          const gfid_t *to, const char *new_name, struct rename_reply *out);
must_check int trash_link(const struct trash_io *io, const gfid_t *file, const gfid_t *dir,
                          const char *name);
/* Deletes a name in the trash for good. */
must_check int trash_erase(const struct trash_io *io, const gfid_t *dir, const char *name,
                           bool is_dir);
/* Of the volume, or of its quota. bavail may be that of the disks even then. */
must_check int trash_statfs(const struct trash_io *io, struct fsstat *ret_stat);

/* top.c. Finds the top directory, or creates it under that name. */
must_check int trash_top_ensure(const struct trash_io *io, const char *name);
