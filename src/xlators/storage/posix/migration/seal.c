/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/migration/seal.h"

#include <errno.h>

#include "xlators/storage/posix/handle.h"
#include "xlators/storage/posix/migration/migration.h"
#include "xlators/storage/posix/xattr.h"

#define CANCELLED '!' /* in place of the record's first character, so that it needs no space */

struct copy {
    struct object object;
    struct stat st;
    const char *record;                 /* of the request */
    char stored[MIGRATION_RECORD_SIZE]; /* "" if there is none */
};

int migrator_setxattr(const struct object *object, const char *name, const void *value, size_t size,
                      int flags)
{
    enum {
        NAMES_KEPT = 4
    };
    AUTO_FREE char *keys = NULL;
    unsigned names = 0;
    size_t bytes = 0;

    int ret = object_setxattr(object, name, value, size, flags);
    if (ret != -ENOSPC || object_listxattr_all(object, &keys, &bytes) < 0)
        return ret;
    for (size_t at = 0; at < bytes && ret == -ENOSPC; at += strlen(keys + at) + 1)
        if (strncmp(keys + at, XATTR_GFID2PATH, strlen(XATTR_GFID2PATH)) == 0 &&
            ++names > NAMES_KEPT && object_removexattr(object, keys + at) == 0)
            ret = object_setxattr(object, name, value, size, flags);
    return ret;
}

static int set_text(const struct copy *copy, const char *name, const char *text)
{
    return migrator_setxattr(&copy->object, name, text, strlen(text) + 1, 0);
}

static void remove_marks(const struct copy *copy)
{
    /* Neither means anything on a file of another mode. */
    best_effort(object_removexattr(&copy->object, LINKTO_XATTR));
    best_effort(object_removexattr(&copy->object, MIGRATION_XATTR));
}

/* -EAGAIN: the file has other names than the migrator knows. */
static int seal(const struct copy *copy, const struct dict *request)
{
    const char *linkto = dict_get_str(request, MIGRATION_LINKTO_KEY);
    bool is_source = dict_get(request, MIGRATION_SOURCE_KEY);
    int64_t names;

    if (!linkto || dict_get_int(request, MIGRATION_NAMES_KEY, &names) < 0)
        return -EINVAL;
    if (is_source == object_is_linkto(&copy->object, &copy->st))
        return -ESTALE;
    if ((int64_t)copy->st.st_nlink - 1 != names) /* one link is the handle */
        return -EAGAIN;
    int ret = set_text(copy, MIGRATION_XATTR, copy->record);
    if (ret == 0)
        ret = set_text(copy, LINKTO_XATTR, linkto);
    if (ret == 0 && is_source)
        ret = object_chmod(&copy->object, S_ISVTX);
    if (ret < 0 && is_source)
        remove_marks(copy);
    return ret;
}

static int unseal(const struct copy *copy, uint32_t mode)
{
    if (!object_is_linkto(&copy->object, &copy->st))
        return 0;
    if (strcmp(copy->stored, copy->record) != 0)
        return -ESTALE;
    int ret = mode == S_ISVTX ? object_removexattr(&copy->object, LINKTO_XATTR)
                              : object_chmod(&copy->object, mode);
    if (ret == 0)
        remove_marks(copy);
    return ret;
}

/* -EALREADY: it has been unsealed. The source, which points to the target, is never cancelled. */
static int cancel(struct copy *copy, const struct migration_record *record)
{
    char linkto[MIGRATION_NAME_SIZE + 1] = "";

    if (!object_is_linkto(&copy->object, &copy->st))
        return -EALREADY;
    if (strcmp(copy->stored + 1, copy->record + 1) != 0)
        return -ESTALE;
    if (object_getxattr(&copy->object, LINKTO_XATTR, linkto, MIGRATION_NAME_SIZE) > 0 &&
        strcmp(linkto, record->target) == 0)
        return -EINVAL;
    copy->stored[0] = CANCELLED;
    return set_text(copy, MIGRATION_XATTR, copy->stored);
}

static int change(struct posix *posix, const gfid_t *gfid, int fd, const struct ipc_args *in)
{
    struct copy copy = { .object = object_fd(fd),
                         .record = dict_get_str(in->xdata, MIGRATION_RECORD_KEY) };
    struct migration_record record;
    STRIPES_HELD held = inodes_lock(posix, gfid, NULL);

    int ret = migration_record_parse(copy.record, &record);
    if (ret == 0)
        ret = object_stat(&copy.object, &copy.st);
    if (ret < 0)
        return ret;
    if (in->op == MIGRATION_SEAL)
        return seal(&copy, in->xdata);
    ssize_t bytes = object_getxattr(&copy.object, MIGRATION_XATTR, copy.stored,
                                    sizeof(copy.stored) - 1);
    if (bytes < 0 && bytes != -ENODATA)
        return (int)bytes;
    return in->op == MIGRATION_UNSEAL ? unseal(&copy, record.mode) : cancel(&copy, &record);
}

int seal_command(struct posix *posix, const struct ipc_args *in)
{
    gfid_t gfid;

    if (dict_get_gfid(in->xdata, MIGRATION_GFID_KEY, &gfid) < 0)
        return -EINVAL;
    AUTO(inode) inode = inode_get(posix->xl->graph->inodes, &gfid);
    LOCATED located = { 0 };
    int ret = inode ? locate(posix, inode, &located) : -ENOMEM;
    if (ret < 0 || !S_ISREG(located.st.st_mode))
        return ret < 0 ? ret : -EINVAL;
    AUTO_FD fd = env_openat(located.object.at, located.object.path,
                            O_RDONLY | O_NOFOLLOW | O_CLOEXEC, 0);
    if (fd < 0)
        return fd == -ENOENT ? -ESTALE : fd;
    int result = change(posix, &gfid, fd, in);
    node_changed(located.node);
    ret = result == 0 || result == -EALREADY ? env_fsync(fd, false) : 0;
    return ret < 0 ? ret : result;
}

int parent_layout_check(int dir, const struct dict *xdata)
{
    const struct dict_value *expected = dict_get(xdata, PARENT_LAYOUT_KEY);
    char stored[64];

    if (!expected || !expected->data)
        return 0;
    ssize_t bytes = env_fgetxattr(dir, LAYOUT_XATTR, stored, sizeof(stored));
    return bytes == (ssize_t)expected->bytes && memcmp(stored, expected->data, expected->bytes) == 0
               ? 0
               : -EREMCHG;
}
