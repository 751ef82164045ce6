/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Where features/index meets the records: operations that change names, its start and its end. */
#include <errno.h>
#include <string.h>

#include "core/env.h"
#include "fop/fop_codec.h"
#include "fop/keys.h"
#include "xlators/features/index/index.h"

int index_change_name(struct xlator *xl, struct call *call, enum fop op, const void *args,
                      void *reply)
{
    struct index *index = xl->state;
    const int ret = needed_check(xl, op, args, reply)
                        ?: covers_change_name(xl, call, op, args, reply);
    const bool is_unknown = op == FOP_RMDIR && dict_get(*fop_args_xdata(op, args), TOMBSTONE_KEY);

    records_note_change(&index->names, call, op, args, reply, is_unknown ? -EINPROGRESS : ret);
    return ret;
}

int index_mkdir(struct xlator *xl, struct call *call, const struct mkdir_args *in,
                struct mkdir_reply *out)
{
    return index_change_name(xl, call, FOP_MKDIR, in, out);
}

int index_mknod(struct xlator *xl, struct call *call, const struct mknod_args *in,
                struct mknod_reply *out)
{
    if (call->pid == PID_SELF_HEAL && dict_get(in->xdata, INDEXES_NEW_KEY))
        return index_mknod_dirty(xl, call, in, out);
    carried_mark_accept(xl, call);
    return index_change_name(xl, call, FOP_MKNOD, in, out);
}

int index_symlink(struct xlator *xl, struct call *call, const struct symlink_args *in,
                  struct symlink_reply *out)
{
    return index_change_name(xl, call, FOP_SYMLINK, in, out);
}

int index_link(struct xlator *xl, struct call *call, const struct link_args *in,
               struct link_reply *out)
{
    return index_change_name(xl, call, FOP_LINK, in, out);
}

int index_rename(struct xlator *xl, struct call *call, const struct rename_args *in,
                 struct rename_reply *out)
{
    return index_change_name(xl, call, FOP_RENAME, in, out);
}

/* -ENOENT if the indices lie elsewhere than glusterd puts them. */
static int brick_open(const struct index *index)
{
    if (index->base_dir < 0 || !strstr(index->base_path, "/.glusterfs/indices"))
        return -ENOENT;
    return env_openat(index->base_dir, "../..", O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
}

int index_load_names(struct xlator *xl)
{
    struct index *index = xl->state;
    AUTO_FD root = brick_open(index);
    const int ret = root == -ENOENT ? 0 : root < 0 ? root : records_load(&index->names, root);

    if (ret < 0)
        log_error(xl, ret, "cannot take over the changed names of the previous run");
    return ret;
}

static void save_work(void *arg)
{
    struct xlator *xl = arg;
    struct index *index = xl->state;
    AUTO_FD root = brick_open(index);
    const int ret = root < 0 ? root : records_save(&index->names, root);

    if (ret < 0 && ret != -ENOENT)
        log_warn(xl, ret,
                 "cannot save the changed names: self-heal will compare whole directories");
}

void index_save_names(struct xlator *xl)
{
    const struct index *index = xl->state;

    if (index->names.by_gfid.count > 0)
        hop(pool_default(), save_work, xl);
}
