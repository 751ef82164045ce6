/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Attributes: their wire form, GETATTR, SETATTR, ACCESS and READLINK. */
#include "fop/keys.h"
#include "fop/write_flags.h"
#include "xlators/nfs/server/files.h"
#include "xlators/nfs/server/nfs3.h"

enum {
    ACCESS_READ = 1,
    ACCESS_LOOKUP = 2,
    ACCESS_MODIFY = 4,
    ACCESS_EXTEND = 8,
    ACCESS_DELETE = 16,
    ACCESS_EXECUTE = 32
};

#define STAMP_NS_MAX (250 * NS_PER_US)

static const uint32_t type_modes[] = {
    [NFS_REGULAR] = S_IFREG,   [NFS_DIRECTORY] = S_IFDIR, [NFS_BLOCK] = S_IFBLK,
    [NFS_CHARACTER] = S_IFCHR, [NFS_SYMLINK] = S_IFLNK,   [NFS_SOCKET] = S_IFSOCK,
    [NFS_FIFO] = S_IFIFO,
};

uint32_t nfs_type_mode(nfs_type type)
{
    return type < ARRAY_SIZE(type_modes) ? type_modes[type] : 0;
}

static nfs_type type_of(uint32_t mode)
{
    for (nfs_type type = NFS_REGULAR; type <= NFS_FIFO; type++)
        if (type_modes[type] == (mode & S_IFMT))
            return type;
    return NFS_REGULAR;
}

static nfs_time time_of(struct iatt_time value)
{
    return (nfs_time){ (u_int)MIN(MAX(value.sec, 0), UINT32_MAX), value.nsec };
}

uint64_t nfs_fileid(const struct nfs_request *req, const gfid_t *gfid)
{
    uint64_t ino = gfid_ino(gfid);
    return req->server->has_ino32 ? (uint32_t)(ino ^ ino >> 32) : ino;
}

static void put_plain_attr(struct nfs_request *req, const struct iatt *stat)
{
    const nfs_attr attr = {
        .type = type_of(stat->mode),
        .mode = stat->mode & ALLPERMS,
        .nlink = stat->nlink,
        .uid = stat->uid,
        .gid = stat->gid,
        .size = stat->size,
        .used = stat->blocks * S_BLKSIZE,
        .major = (u_int)(stat->rdev >> 32),
        .minor = (u_int)stat->rdev,
        .fsid = gfid_ino(&req->export->id),
        .fileid = nfs_fileid(req, &stat->gfid),
        .atime = time_of(stat->atime),
        .mtime = time_of(stat->mtime),
        .ctime = time_of(stat->ctime),
    };
    nfs_encode(req->reply, CODEC(nfs_attr), &attr);
}

static bool is_known(const struct iatt *stat)
{
    return stat->mode != 0 && !gfid_is_null(&stat->gfid);
}

void nfs_put_attr(struct nfs_request *req, const struct iatt *stat)
{
    writer_u32(req->reply, is_known(stat));
    if (is_known(stat))
        put_plain_attr(req, stat);
}

void nfs_put_change(struct nfs_request *req, const struct iatt *before, const struct iatt *after)
{
    writer_u32(req->reply, is_known(before));
    if (is_known(before))
        ENCODE(req->reply, nfs_pre_attr, before->size, time_of(before->mtime),
               time_of(before->ctime));
    nfs_put_attr(req, after);
}

void nfs_put_after(struct nfs_request *req, const struct iatt *after)
{
    writer_u32(req->reply, false);
    nfs_put_attr(req, after);
}

/* The ctime is the latest of the bricks'. If clocks differ, a change elsewhere leaves it as it is,
 * and an NFS 3 client has nothing else to notice the change by. */
void nfs_stamp_directory(struct iatt *stat, const struct dict *xdata)
{
    int64_t digest;

    if (dict_get_int(xdata, CTIME_DIGEST_KEY, &digest) < 0)
        return;
    uint64_t nsec = stat->ctime.nsec + 1 + (uint64_t)digest % STAMP_NS_MAX;
    stat->ctime.sec += (int64_t)(nsec / NS_PER_S);
    stat->ctime.nsec = (uint32_t)(nsec % NS_PER_S);
}

int nfs_stat(struct nfs_request *req, struct iatt *ret_stat)
{
    REPLY(stat) out = { 0 };
    int ret = fop_stat(nfs_top(req), &req->call, &(struct stat_args){ .inode = req->inode }, &out);

    *ret_stat = out.stat;
    if (ret < 0)
        return ret == -ENOENT ? -ESTALE : ret;
    nfs_stamp_directory(ret_stat, out.xdata);
    req->inode->type = out.stat.mode & S_IFMT;
    return out.stat.nlink > 0 ? 0 : -ESTALE; /* a removed file that is still open */
}

int nfs3_getattr(struct nfs_request *req)
{
    struct iatt stat;
    int ret = nfs_stat(req, &stat);

    if (ret == 0)
        put_plain_attr(req, &stat);
    return ret;
}

/* --- SETATTR ---------------------------------------------------------------------------------- */

static bool is_valid_time(const nfs_set_time *set)
{
    return set->how != NFS_CLIENT_TIME || set->nfs_set_time_u.value.nsec < NS_PER_S;
}

/* Others than the owner may only touch or truncate. Bricks cannot tell "now" from a given time. */
static int times_check(const struct call *call, const nfs_set_attr *attr, const struct iatt *stat)
{
    if (!is_valid_time(&attr->atime) || !is_valid_time(&attr->mtime))
        return -EINVAL;
    if (call->uid == 0 || call->uid == stat->uid)
        return 0;
    if (attr->atime.how == NFS_CLIENT_TIME || attr->mtime.how == NFS_CLIENT_TIME)
        return -EPERM;
    /* Linux sends a truncation that keeps the size as "mtime is now" alone. */
    return attr->atime.how && !attr->mtime.how ? -EPERM : 0;
}

static struct iatt_time time_to_set(const nfs_set_time *set, struct timespec now)
{
    const nfs_time *given = &set->nfs_set_time_u.value;

    if (set->how == NFS_CLIENT_TIME)
        return (struct iatt_time){ given->sec, given->nsec };
    return (struct iatt_time){ now.tv_sec, (uint32_t)now.tv_nsec };
}

static int set_all_but_size(struct nfs_request *req, const nfs_set_attr *attr, struct iatt *stat)
{
    struct timespec now = env_wallclock();
    struct setattr_args in = { .inode = req->inode };
    AUTO(dict) xdata = NULL;
    REPLY(setattr) out = { 0 };

    in.stat = (struct iatt){
        .mode = (stat->mode & S_IFMT) | (attr->mode ? *attr->mode & ALLPERMS : 0),
        .uid = attr->uid ? *attr->uid : 0,
        .gid = attr->gid ? *attr->gid : 0,
        .atime = time_to_set(&attr->atime, now),
        .mtime = time_to_set(&attr->mtime, now),
    };
    in.valid = (attr->mode && !S_ISLNK(stat->mode) ? VALID_MODE : 0) | (attr->uid ? VALID_UID : 0) |
               (attr->gid ? VALID_GID : 0) | (attr->atime.how ? VALID_ATIME : 0) |
               (attr->mtime.how ? VALID_MTIME : 0);
    if (in.valid == 0)
        return 0;
    if (req->rules->syncs_metadata && !S_ISREG(stat->mode) && !S_ISDIR(stat->mode)) {
        in.xdata = xdata = dict_new();
        if (!xdata || dict_set_int(xdata, SYNC_KEY, 1) < 0)
            return -ENOMEM;
    }
    int ret = fop_setattr(nfs_top(req), &req->call, &in, &out);
    if (ret < 0)
        return ret;
    if (in.valid & (VALID_MODE | VALID_UID | VALID_GID))
        nfs_files_recheck(req->export->files);
    *stat = out.poststat;
    return 0;
}

int nfs_set_attributes(struct nfs_request *req, const nfs_set_attr *attr, struct iatt *stat)
{
    int ret = times_check(&req->call, attr, stat);

    if (ret == 0 && attr->size)
        ret = nfs_truncate(req, *attr->size, stat);
    if (ret == 0)
        ret = set_all_but_size(req, attr, stat);
    bool has_changed = attr->size || attr->mode || attr->uid || attr->gid || attr->atime.how ||
                       attr->mtime.how;
    return ret == 0 && has_changed ? nfs_sync_attributes(req, stat->mode) : ret;
}

int nfs3_setattr(struct nfs_request *req)
{
    const nfs_setattr_args *args = &req->args.setattr;
    struct iatt before;
    int ret = nfs_stat(req, &before);
    if (ret < 0)
        return ret;

    nfs_time changed = time_of(before.ctime);
    if (args->guard && (args->guard->sec != changed.sec || args->guard->nsec != changed.nsec))
        return -NFS3_NOT_SYNC;
    struct iatt after = before;
    ret = nfs_set_attributes(req, &args->attr, &after);
    if (ret == 0 && S_ISDIR(after.mode) && nfs_stat(req, &after) < 0) /* for its stamp */
        after = (struct iatt){ 0 };
    nfs_put_after(req, &after);
    return ret;
}

/* --- ACCESS, READLINK ------------------------------------------------------------------------- */

int nfs_check_access(struct nfs_request *req, uint32_t mask)
{
    const struct access_args in = { .inode = req->inode, .mask = mask };
    REPLY(access) out = { 0 };
    int ret = fop_access(nfs_top(req), &req->call, &in, &out);

    return MIN(ret, 0);
}

/* No ACL applies to root or to the owner, which saves asking the brick. */
static int permission(struct nfs_request *req, const struct iatt *stat, uint32_t mask)
{
    if (req->call.uid == 0)
        return mask != X_OK || S_ISDIR(stat->mode) || (stat->mode & 0111) ? 0 : -EACCES;
    if (req->call.uid == stat->uid)
        return (stat->mode >> 6 & mask) == mask ? 0 : -EACCES;
    return nfs_check_access(req, mask);
}

int nfs3_access(struct nfs_request *req)
{
    static const struct {
        uint32_t mask, of_file, of_directory;
    } rights[] = {
        { R_OK, ACCESS_READ, ACCESS_READ },
        { W_OK, ACCESS_MODIFY | ACCESS_EXTEND, ACCESS_MODIFY | ACCESS_EXTEND | ACCESS_DELETE },
        { X_OK, ACCESS_EXECUTE, ACCESS_LOOKUP },
    };
    uint32_t granted = 0;
    struct iatt stat;
    int ret = nfs_stat(req, &stat);
    if (ret < 0)
        return ret;

    for (unsigned i = 0; i < ARRAY_SIZE(rights); i++) {
        uint32_t asked = req->args.mask.mask &
                         (S_ISDIR(stat.mode) ? rights[i].of_directory : rights[i].of_file);
        if (!asked || (rights[i].mask == W_OK && nfs_request_is_read_only(req)))
            continue;
        ret = permission(req, &stat, rights[i].mask);
        if (ret == 0)
            granted |= asked;
        else if (ret != -EACCES && ret != -EROFS)
            return ret;
    }
    nfs_put_attr(req, &stat);
    writer_u32(req->reply, granted);
    return 0;
}

int nfs3_readlink(struct nfs_request *req)
{
    const struct readlink_args in = { .inode = req->inode, .size = NFS_TEXT_MAX };
    REPLY(readlink) out = { 0 };
    int ret = fop_readlink(nfs_top(req), &req->call, &in, &out);

    nfs_put_attr(req, &out.stat);
    writer_str(req->reply, out.path);
    return ret;
}
