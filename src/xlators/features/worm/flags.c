/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Showing and setting the flags of chattr(1). */
#include <errno.h>
#include <fcntl.h>

#include "core/env.h"
#include "fop/keys.h"
#include "xlators/features/worm/worm.h"

enum {
    CLOSE_WAIT_MS = 2000, /* a close reaches the brick after close(2) has returned */
    CLOSE_POLL_MS = 20,
};

int flags_query(const struct worm_request *request)
{
    static const char *const letters[] = { "-", "a", "i", "ai" };
    struct getxattr_reply *out = request->reply;
    struct getxattr_args in = request->args->getxattr;
    struct protection protection;

    in.name = ""; /* for the errors and the xdata of a GETXATTR */
    int ret = worm_forward(request, &in);
    if (ret >= 0)
        ret = protection_read(request, in.inode, NULL, &protection);
    if (ret < 0)
        return ret;
    dict_unref(out->dict);
    out->dict = dict_new();
    return out->dict
               ? dict_set_str(out->dict, FILE_FLAGS_QUERY,
                              letters[2 * protection.is_immutable + protection.is_append_only])
               : -ENOMEM;
}

static void writer_note(struct fd *fd, void *has_writer)
{
    if ((fd->flags & O_ACCMODE) != O_RDONLY && (fd->pid >= 0 || fd->pid == PID_NO_ROOT_SQUASH))
        *(bool *)has_writer = true;
}

static int writers_await(struct inode *inode)
{
    for (unsigned waited_ms = 0; waited_ms < CLOSE_WAIT_MS; waited_ms += CLOSE_POLL_MS) {
        bool has_writer = false;
        inode_fds_each(inode, writer_note, &has_writer);
        if (!has_writer)
            return 0;
        env_sleep(CLOSE_POLL_MS * NS_PER_MS);
    }
    return -ETXTBSY;
}

/* A brick cannot tell an append from an overwrite in a fragment or in a later block. And only the
 * refusal to open a sharded file keeps writers from its blocks on other bricks. */
int flags_check(struct inode *inode, const struct protection *protection, const char *letters)
{
    if (!letters || letters[strspn(letters, "ai")])
        return -EINVAL;
    if (strchr(letters, 'a') && (protection->is_sharded || protection->is_fragment))
        return -EOPNOTSUPP;
    return *letters && protection->is_sharded ? writers_await(inode) : 0;
}
