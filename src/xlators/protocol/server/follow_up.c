/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Promises: the later stages and the translators see ordinary operations. The reply has the step's
 *           key only if the step has succeeded; otherwise the client sends it as a request. */
#include "xlators/protocol/server/follow_up.h"

#include <errno.h>
#include <sys/stat.h>

#include "fop/compound.h"
#include "fop/content.h"
#include "fop/fop_codec.h"
#include "xlators/protocol/server/session.h"

static void acknowledge(struct dict **xdata, const char *key)
{
    if (!*xdata)
        *xdata = dict_new();
    if (*xdata)
        (void)dict_set_int(*xdata, key, 1);
}

/* A set-ID bit would need the recall of an earlier stage. */
static void set_attributes(struct session *session, struct call call, const struct writev_args *in,
                           struct writev_reply *out)
{
    struct fsetattr_reply set = { 0 };
    struct content content;

    if (content_get(in->xdata, &content) < 0 || (content.stat.mode & (S_ISUID | S_ISGID)))
        return;
    const struct fsetattr_args args = { .fd = in->fd,
                                        .stat = content.stat,
                                        .valid = content.valid };
    call.times &= TIMES_CTIME;
    if (stage_next(STAGE_FOLLOW_UP, session, &call, FOP_FSETATTR, &args, &set) >= 0) {
        out->poststat = set.poststat;
        acknowledge(&out->xdata, CONTENT_KEY);
    }
    fsetattr_reply_fini(&set);
}

/* The kernel reports a failed write-back only once, so the failure must be the request's result.
 * ENOSPC would pass for a write that can be repeated. */
static int sync_file(struct session *session, struct call call, const struct writev_args *in,
                     int64_t mode, struct writev_reply *out)
{
    const struct fsync_args args = { .fd = in->fd, .datasync = mode == SYNC_DATA };
    struct fsync_reply synced = { 0 };

    call.times = 0;
    const int ret = stage_next(STAGE_FOLLOW_UP, session, &call, FOP_FSYNC, &args, &synced);
    fsync_reply_fini(&synced);
    if (ret >= 0)
        acknowledge(&out->xdata, SYNC_KEY);
    const bool has_not_run = ret == -ESTALE || ret == -ENOENT || ret == -EBADFD ||
                             ret == -FOP_OUTDATED;
    return ret >= 0 || has_not_run ? 0 : -EIO;
}

/* Only cluster/replicate names a lock owner, and only when it accounts for the step. */
static int follow_write(struct session *session, struct call *call, const struct writev_args *in,
                        struct writev_reply *out)
{
    int64_t mode;

    if (!dict_get(in->xdata, COMPOUND_OWNER_KEY) || dict_get(in->xdata, COMPOUND_LOCK_KEY))
        return 0;
    if (dict_get_int(in->xdata, SYNC_KEY, &mode) == 0)
        return sync_file(session, *call, in, mode, out);
    set_attributes(session, *call, in, out);
    return 0;
}

static void sync_parent(struct session *session, struct call call, enum fop op, const void *in,
                        void *out)
{
    const bool is_wanted = dict_get(*fop_args_xdata(op, in), SYNC_KEY) &&
                           !dict_get(*fop_reply_xdata(op, out), COVER_KEY);
    AUTO(fd) fd = is_wanted ? fd_anonymous(fop_subject(op, in)) : NULL;
    const struct fsyncdir_args args = { .fd = fd };
    struct fsyncdir_reply synced = { 0 };

    if (!fd)
        return;
    fd->is_dir = true;
    call.times = 0;
    if (stage_next(STAGE_FOLLOW_UP, session, &call, FOP_FSYNCDIR, &args, &synced) >= 0)
        acknowledge(fop_reply_xdata(op, out), SYNC_KEY);
    fsyncdir_reply_fini(&synced);
}

int follow_up_stage(struct session *session, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    const struct writev_args *write = args;
    const int ret = stage_next(STAGE_FOLLOW_UP, session, call, op, args, reply);

    assert(op == FOP_WRITEV || op == FOP_MKDIR || op == FOP_RMDIR);
    if (op != FOP_WRITEV && ret >= 0)
        sync_parent(session, *call, op, args, reply);
    if (op == FOP_WRITEV && write->xdata && ret > 0 && ret == (int)write->payload.bytes)
        return follow_write(session, call, write, reply) ?: ret;
    return ret;
}
