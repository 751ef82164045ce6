/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* SETXATTR, GETXATTR, LISTXATTR, REMOVEXATTR.
 *
 * Answered here: glusterfs.gfid and glusterfs.gfid.string; what identifies a file on a brick may
 * not be written (spec/disk.md 1.4). SELinux labels exist with the option selinux, ACLs unless
 * it has noacl. */
#include <endian.h>
#include <errno.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "fop/keys.h"
#include "graph/fanout.h"
#include "graph/xattr.h"
#include "xlators/mount/fuse/callers/capabilities.h"
#include "xlators/mount/fuse/names/replaced.h"
#include "xlators/mount/fuse/ops/ops.h"
#include "xlators/mount/fuse/permissions/vouch.h"
#include "xlators/mount/fuse/state/inode_state.h"
#include "xlators/mount/fuse/sync/syncfs.h"

enum { XATTR_BYTES_MAX = 65536 };

/* --- names ------------------------------------------------------------------------------------ */
static bool has_prefix(const char *name, const char *prefix)
{
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

static bool is_acl(const char *name)
{
    return strcmp(name, "system.posix_acl_access") == 0 ||
           strcmp(name, "system.posix_acl_default") == 0;
}

/* 0, or what a name gets that this mount does not have: no round trip for it. */
static int name_check(const struct request *req, const char *name, int absent)
{
    const struct fuse *fuse = req->fuse;

    int ret = xattr_name_check(name);
    if (ret < 0)
        return ret;
    if (strcmp(name, "security.selinux") == 0 && !fuse->options.selinux)
        return absent;
    if (is_acl(name) && !(fuse->flags & FUSE_DONT_MASK)) /* agreed, if the mount began with ACLs */
        return -EOPNOTSUPP;
    return 0;
}

/* Old kernels, which cannot leave the removal of privileges to us, ask this before every write. */
static bool is_asked_by_every_write(const struct request *req, const char *name)
{
    return strcmp(name, "security.capability") == 0 && !req->fuse->options.capability &&
           !(req->fuse->flags & FUSE_HANDLE_KILLPRIV_V2);
}

/* Newer ones ask before a file's first write and before chown. */
static bool is_known_absent(const struct request *req, const char *name)
{
    const struct inode_state *state = slot_get(&request_inode(req)->slots, req->fuse->xl);

    return state && strcmp(name, "security.capability") == 0 &&
           env_now_ns() < state->no_capability_until_ns;
}

/* --- GETXATTR --------------------------------------------------------------------------------- */
static int value_reply(struct request *req, uint32_t room, const void *data, size_t bytes)
{
    if (room == 0) {
        struct fuse_getxattr_out out = { .size = (uint32_t)bytes };
        return request_reply(req, &out, sizeof(out));
    }
    return bytes > room ? -ERANGE : request_reply(req, data, bytes);
}

static int gfid_value_reply(struct request *req, uint32_t room, bool text)
{
    char formatted[UUID_TEXT_SIZE];
    const gfid_t *gfid = &request_inode(req)->gfid;

    if (!text)
        return value_reply(req, room, gfid, sizeof(*gfid));
    gfid_format(gfid, formatted);
    return value_reply(req, room, formatted, strlen(formatted));
}

/* The kernel names no handle for these. What was removed while it is open is found through one. */
static struct fd *fd_if_gone(struct request *req, int ret)
{
    return ret == -ESTALE || ret == -ENOENT ? replaced_fd_of(req, request_inode(req)) : NULL;
}

/* name NULL: all. *ret_dict is owned. */
static int brick_get(struct request *req, const char *name, struct dict **ret_dict)
{
    struct getxattr_args args = { .inode = request_inode(req), .name = name };
    struct getxattr_reply out = {};
    int ret = fop_getxattr(fuse_child(req->fuse), &req->call, &args, &out);

    if (ret >= 0)
        *ret_dict = TAKE(out.dict);
    getxattr_reply_fini(&out);
    AUTO(fd) fd = fd_if_gone(req, ret);
    if (!fd)
        return ret;
    struct fgetxattr_args fd_args = { .fd = fd, .name = name };
    struct fgetxattr_reply fd_out = {};
    ret = fop_fgetxattr(fuse_child(req->fuse), &req->call, &fd_args, &fd_out);
    if (ret >= 0)
        *ret_dict = TAKE(fd_out.dict);
    fgetxattr_reply_fini(&fd_out);
    return ret;
}

/* Linux fetches one page for its check of permissions, and then fails with E2BIG. */
static void long_acl_report(const struct request *req, size_t bytes)
{
    char gfid[UUID_TEXT_SIZE];

    log_warn(req->fuse->xl, 0,
             "the ACL of gfid %s has %zu bytes, but Linux takes only a page: use that file through "
             "a mount with noacl, or give it a shorter ACL with setfattr",
             gfid_format(&request_inode(req)->gfid, gfid), bytes);
}

static int brick_value_reply(struct request *req, uint32_t room, const char *name)
{
    AUTO(dict) dict = NULL;
    int ret = brick_get(req, name, &dict);
    if (ret == -EOPNOTSUPP && is_acl(name)) /* or Linux would fail each check of permissions */
        ret = -ENODATA;
    if ((ret >= 0 || ret == -ENODATA) && strcmp(name, "system.posix_acl_access") == 0 && !req->way)
        vouch_note_acl(request_inode(req), dict);
    if (ret < 0)
        return ret;
    struct xattr_value value;
    if (!xattr_value_get(dict, name, &value))
        return -ENODATA;
    if (room > 0 && value.bytes > room && is_acl(name))
        long_acl_report(req, value.bytes);
    if (!has_prefix(name, "glusterfs.get_real_filename:"))
        return value_reply(req, room, value.data, value.bytes);
    AUTO_FREE char *text = strndup(value.data, value.bytes); /* Samba needs the NUL */
    return text ? value_reply(req, room, text, strlen(text) + 1) : -ENOMEM;
}

int getxattr_run(struct request *req)
{
    const struct fuse_getxattr_in *in = request_in(req);
    size_t offset = sizeof(*in);
    const char *name = request_text(req, &offset);

    if (!name || !*name)
        return -EINVAL;
    int ret = name_check(req, name, -ENODATA);
    if (ret < 0)
        return ret;
    if (is_asked_by_every_write(req, name) || is_known_absent(req, name))
        return -ENODATA;
    if (strcmp(name, "glusterfs.gfid") == 0)
        return gfid_value_reply(req, in->size, false);
    if (strcmp(name, "glusterfs.gfid.string") == 0)
        return gfid_value_reply(req, in->size, true);
    if (strcmp(name, SYNC_MOUNT_XATTR) == 0) /* its value is empty */
        return in->size ? syncfs_run(req) : -EINVAL;
    return brick_value_reply(req, in->size, name);
}

/* --- LISTXATTR -------------------------------------------------------------------------------- */
/* As on a local file system, they need CAP_SYS_ADMIN. Most files have none, and cost no check. */
static bool lists_trusted(const struct request *req, const struct dict *dict)
{
    const struct dict_value *value;
    const char *name;

    for (uint32_t i = 0; req->in.uid == 0 && (name = dict_at(dict, i, &value)); i++)
        if (has_prefix(name, "trusted."))
            return !caller_is_root_without(req, CAP_SYS_ADMIN);
    return false;
}

static bool is_listed(const struct request *req, const char *name, bool with_trusted)
{
    if (has_prefix(name, "trusted.") && !with_trusted)
        return false;
    return name_check(req, name, -ENODATA) == 0;
}

static int names_reply(struct request *req, uint32_t room, const struct dict *dict)
{
    const struct dict_value *value;
    const char *name;
    size_t bytes = 0, at = 0;
    const bool with_trusted = lists_trusted(req, dict);

    for (uint32_t i = 0; (name = dict_at(dict, i, &value)); i++)
        bytes += is_listed(req, name, with_trusted) ? strlen(name) + 1 : 0;
    if (room == 0 || bytes > room)
        return value_reply(req, room, NULL, bytes);

    AUTO_FREE char *names = malloc(bytes + 1);
    if (!names)
        return -ENOMEM;
    for (uint32_t i = 0; (name = dict_at(dict, i, &value)); i++)
        if (is_listed(req, name, with_trusted))
            at = (size_t)(stpcpy(names + at, name) - names) + 1;
    return request_reply(req, names, bytes);
}

int listxattr_run(struct request *req)
{
    const struct fuse_getxattr_in *in = request_in(req);
    AUTO(dict) dict = NULL;
    int ret = brick_get(req, NULL, &dict);

    return ret < 0 ? ret : names_reply(req, in->size, dict);
}

/* --- SETXATTR, REMOVEXATTR -------------------------------------------------------------------- */
static int xattr_set(struct request *req, const char *name, const void *value, uint32_t bytes,
                     uint32_t flags)
{
    struct inode_state *state = slot_get(&request_inode(req)->slots, req->fuse->xl);
    if (state)
        state->no_capability_until_ns = state->no_acl_until_ns = 0;
    AUTO(dict) dict = dict_new();
    if (!dict)
        return -ENOMEM;
    int ret = xattr_control_check(name) ?: dict_set_bytes(dict, name, value, bytes);
    if (ret < 0)
        return ret;

    struct setxattr_args args = { .inode = request_inode(req), .flags = flags, .dict = dict };
    struct setxattr_reply out = {};
    ret = fop_setxattr(fuse_child(req->fuse), &req->call, &args, &out);
    setxattr_reply_fini(&out);
    AUTO(fd) fd = fd_if_gone(req, ret);
    if (!fd)
        return ret;
    struct fsetxattr_args fd_args = { .fd = fd, .flags = flags, .dict = dict };
    struct fsetxattr_reply fd_out = {};
    ret = fop_fsetxattr(fuse_child(req->fuse), &req->call, &fd_args, &fd_out);
    fsetxattr_reply_fini(&fd_out);
    return ret;
}

static int xattr_remove(struct request *req, const char *name)
{
    struct removexattr_args args = { .inode = request_inode(req), .name = name };
    struct removexattr_reply out = {};
    int ret = fop_removexattr(fuse_child(req->fuse), &req->call, &args, &out);

    removexattr_reply_fini(&out);
    AUTO(fd) fd = fd_if_gone(req, ret);
    if (!fd)
        return ret;
    struct fremovexattr_args fd_args = { .fd = fd, .name = name };
    struct fremovexattr_reply fd_out = {};
    ret = fop_fremovexattr(fuse_child(req->fuse), &req->call, &fd_args, &fd_out);
    fremovexattr_reply_fini(&fd_out);
    return ret;
}

/* The kernel: with this ACL the file loses its set-group-id bit. */
static int setgid_drop(struct request *req)
{
    struct iatt stat;
    int ret = child_stat(req->fuse, &req->call, request_inode(req), NULL, &stat);
    struct setattr_args set = { .inode = request_inode(req),
                                .valid = VALID_MODE,
                                .stat.mode = stat.mode & 07777 & ~(uint32_t)S_ISGID };

    if (ret < 0 || !(stat.mode & S_ISGID))
        return ret;
    struct setattr_reply done = {};
    ret = fop_setattr(fuse_child(req->fuse), &req->call, &set, &done);
    setattr_reply_fini(&done);
    return ret;
}

/* The kernel checks no capability for these names, and the translators see only the user. */
static bool lacks_capability(const struct request *req, const char *name)
{
    if (req->in.uid != 0)
        return false;
    if (has_prefix(name, "replica."))
        return !caller_is_root_with(req, CAP_SYS_ADMIN);
    return has_prefix(name, "glusterfs.posix.") &&
           request_inode(req)->kernel_view.owner >> 32 != 0 &&
           !caller_is_root_with(req, CAP_FOWNER);
}

static int set_check(const struct request *req, const char *name)
{
    if (xattr_is_identity(name) || lacks_capability(req, name))
        return -EPERM;
    if (strcmp(name, "glusterfs.gfid") == 0 || strcmp(name, "glusterfs.gfid.string") == 0)
        return -EOPNOTSUPP;
    return name_check(req, name, -EOPNOTSUPP);
}

/* The permission bits of an ACL that has no other entries, or -EINVAL. */
static int acl_mode(const void *value, uint32_t bytes)
{
    static const uint16_t tags[] = { ACL_USER_OBJ, ACL_GROUP_OBJ, ACL_OTHER };
    struct {
        struct posix_acl_xattr_header header;
        struct posix_acl_xattr_entry entries[ARRAY_SIZE(tags)];
    } acl;
    int mode = 0;

    if (bytes != sizeof(acl))
        return -EINVAL;
    memcpy(&acl, value, sizeof(acl));
    for (size_t i = 0; i < ARRAY_SIZE(tags); i++) {
        if (le16toh(acl.entries[i].e_tag) != tags[i])
            return -EINVAL;
        mode = mode << 3 | (le16toh(acl.entries[i].e_perm) & S_IRWXO);
    }
    return mode;
}

/* `cp -a` gives each file its mode as an ACL. As a SETATTR, that needs no request of its own.
 * Returns whether it has set it, which needs a new file without an ACL or special bits. */
static bool acl_set_as_mode(struct request *req, const char *name, const void *value,
                            uint32_t bytes)
{
    const int mode = strcmp(name, "system.posix_acl_access") == 0 ? acl_mode(value, bytes) : -1;
    const struct inode_state *state = slot_get(&request_inode(req)->slots, req->fuse->xl);
    struct call check = call_clone(&req->call);
    struct iatt stat;

    check.checks_access = true; /* or it would send the file's held writes */
    if (mode < 0 || !state || env_now_ns() >= state->no_acl_until_ns ||
        child_stat(req->fuse, &check, request_inode(req), NULL, &stat) < 0 ||
        (stat.mode & (S_ISUID | S_ISGID | S_ISVTX)))
        return false;
    const struct setattr_args set = { .inode = request_inode(req),
                                      .valid = VALID_MODE,
                                      .stat.mode = (uint32_t)mode };
    struct setattr_reply done = {};
    const int ret = fop_setattr(fuse_child(req->fuse), &req->call, &set, &done);
    setattr_reply_fini(&done);
    return ret >= 0;
}

int setxattr_run(struct request *req)
{
    const struct fuse_setxattr_in *in = request_in(req);
    bool extended = req->fuse->flags & FUSE_SETXATTR_EXT;
    size_t offset = extended ? sizeof(*in) : WIRE_SETXATTR_IN_COMPAT;
    const char *name = request_text(req, &offset);

    if (!name || !*name || in->size > XATTR_BYTES_MAX || in->size != req->body_bytes - offset)
        return -EINVAL;
    int ret = set_check(req, name);
    if (ret == 0 && !acl_set_as_mode(req, name, req->body + offset, in->size))
        ret = xattr_set(req, name, req->body + offset, in->size, in->flags);
    if (ret == 0 && is_acl(name))
        vouch_forget_acl(request_inode(req));
    if (ret == 0 && extended && (in->setxattr_flags & FUSE_SETXATTR_ACL_KILL_SGID) &&
        strcmp(name, "system.posix_acl_access") == 0) /* Linux says so of a default ACL too */
        ret = setgid_drop(req);
    return ret < 0 ? ret : request_reply(req, NULL, 0);
}

int removexattr_run(struct request *req)
{
    size_t offset = 0;
    const char *name = request_text(req, &offset);

    if (!name || !*name) /* "" would be "all of a list" to a brick */
        return -EINVAL;
    int ret = set_check(req, name);
    if (ret == 0)
        ret = xattr_remove(req, name);
    if (ret == 0 && is_acl(name))
        vouch_forget_acl(request_inode(req));
    return ret < 0 ? ret : request_reply(req, NULL, 0);
}
