/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/utime: stamps every operation with the client's clock, so that all bricks store the same
 * times (spec/wire.md 1.5 flags, spec/disk.md 1.7).
 * Promises: an operation carries ctime_sec/nsec and the flags of the times that it changes; nothing
 *           else about it changes. Internal callers' own stamps (flags already set) are left alone.
 *           With noatime, relatime.h raises only outdated access times.
 * Keeps:    what relatime.h does.
 * Locks:    likewise. */
#include <fcntl.h>

#include "core/env.h"
#include "graph/bypass.h"
#include "graph/fop_call.h"
#include "xlators/features/utime/relatime.h"

struct utime {
    _Atomic bool noatime; /* live */
    struct relatime relatime;
};

enum {
    WRITTEN = TIMES_CTIME | TIMES_MTIME,
    ATTRIBUTES = VALID_MODE | VALID_UID | VALID_GID,
};

/* utimes alone sets the times it names and leaves ctime to the brick: flags 0, stamp given. */
static uint32_t setattr_times(int32_t valid)
{
    bool only_times = (valid & (VALID_ATIME | VALID_MTIME)) && !(valid & ATTRIBUTES);
    return only_times ? 0 : TIMES_CTIME;
}

/* flags: of the open file. */
static uint32_t times_of_use(const struct utime *utime, uint32_t flags)
{
    return utime->noatime || (flags & O_NOATIME) ? 0 : TIMES_ATIME;
}

static uint32_t times_of_open(const struct utime *utime, uint32_t flags)
{
    return flags & O_TRUNC ? WRITTEN : times_of_use(utime, flags);
}

static uint32_t times_of(const struct utime *utime, enum fop op, const void *args)
{
    switch (op) {
    case FOP_CREATE: case FOP_MKDIR: case FOP_MKNOD: case FOP_SYMLINK:
        return TIMES_OF_NEW;
    case FOP_UNLINK: case FOP_RMDIR: case FOP_RENAME: case FOP_LINK:
        return TIMES_OF_NAME;
    case FOP_WRITEV: case FOP_TRUNCATE: case FOP_FTRUNCATE: case FOP_COPY_FILE_RANGE: case FOP_PUT:
    case FOP_FALLOCATE: case FOP_ZEROFILL: case FOP_DISCARD:
        return WRITTEN;
    case FOP_SETXATTR: case FOP_FSETXATTR: case FOP_REMOVEXATTR: case FOP_FREMOVEXATTR:
        return TIMES_CTIME;
    case FOP_SETATTR:
        return setattr_times(((const struct setattr_args *)args)->valid);
    case FOP_FSETATTR:
        return setattr_times(((const struct fsetattr_args *)args)->valid);
    case FOP_OPEN:
        return times_of_open(utime, ((const struct open_args *)args)->flags);
    case FOP_READV:
        return times_of_use(utime, ((const struct readv_args *)args)->fd->flags);
    case FOP_OPENDIR:
        return times_of_use(utime, 0);
    default:
        return 0;
    }
}

static bool is_stamped(enum fop op)
{
    switch (op) {
    case FOP_LOOKUP: case FOP_STAT: case FOP_FSTAT: case FOP_STATFS: case FOP_LK: case FOP_FLUSH:
    case FOP_INODELK: case FOP_FINODELK: case FOP_ENTRYLK: case FOP_FENTRYLK: case FOP_ACCESS:
        return false; /* these change no time: no clock is read */
    default:
        return true;
    }
}

static int call_stamped(struct xlator *xl, struct call *call, enum fop op, const void *args,
                        void *reply)
{
    if (!is_stamped(op) || call->times || call->ctime_sec)
        return fop_call(first_child(xl), call, op, args, reply);

    struct timespec now = env_wallclock();
    call->ctime_sec = (uint64_t)now.tv_sec;
    call->ctime_nsec = (uint32_t)now.tv_nsec;
    call->times = times_of(xl->state, op, args);
    int ret = fop_call(first_child(xl), call, op, args, reply);
    call->ctime_sec = call->ctime_nsec = call->times = 0; /* the call may carry another operation */
    return ret;
}

static int utime_any(struct xlator *xl, struct call *call, enum fop op, const void *args,
                     void *reply)
{
    struct utime *utime = xl->state;
    const int ret = call_stamped(xl, call, op, args, reply);

    if (ret >= 0 && utime->noatime)
        relatime_follow(&utime->relatime, call, op, args, reply);
    return ret;
}

static int utime_init(struct xlator *xl)
{
    relatime_init(&((struct utime *)xl->state)->relatime, xl);
    return 0;
}

static void utime_quiesce(struct xlator *xl)
{
    relatime_drain(&((struct utime *)xl->state)->relatime);
}

static void utime_fini(struct xlator *xl)
{
    relatime_fini(&((struct utime *)xl->state)->relatime);
}

/* The brick derives mtime from leased writes, but not atime from leased reads. */
static unsigned utime_bypass(struct xlator *xl, struct inode *inode, struct xlator **child)
{
    const struct utime *utime = xl->state;

    (void)inode, (void)child;
    return utime->noatime ? BYPASS_ALL : BYPASS_ALL & ~BYPASS_READ;
}

static const struct option utime_options[] = {
    OPTION_BOOL(struct utime, noatime, "noatime", .fallback = "on", .flags = OPTION_LIVE,
                .help = "Reads change the access time only once a day."),
    OPTION_END,
};

const struct xlator_type xlator_features_utime = {
    .name = "features/utime",
    .state_size = sizeof(struct utime),
    .options = utime_options,
    .children_min = 1,
    .children_max = 1,
    .init = utime_init,
    .quiesce = utime_quiesce,
    .stop = utime_quiesce,
    .fini = utime_fini,
    .bypass = utime_bypass,
    .any = utime_any,
};
