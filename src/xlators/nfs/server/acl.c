/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* NFSACL 3: POSIX ACLs, which bricks store in Linux's extended attributes. On the wire an ACL
 * always has a mask entry, and its owner and group entries carry their IDs. */
#include <endian.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>

#include "xlators/nfs/server/files.h"
#include "xlators/nfs/server/nfs3.h"

enum {
    MINIMAL_ENTRIES = 3,
    DEFAULT_TAG = 0x1000,
    ALL_MASK_BITS = 0xf
};

struct acl_kind {
    const char *xattr;
    uint32_t entries_bit, tag_bit;
};

static const struct acl_kind access_acl = { "system.posix_acl_access", 1, 0 };
static const struct acl_kind default_acl = { "system.posix_acl_default", 4, DEFAULT_TAG };

struct stored_acl {
    struct posix_acl_xattr_header header;
    struct posix_acl_xattr_entry entries[];
};

/* --- GETACL ----------------------------------------------------------------------------------- */

/* Returns the number of entries. */
static int acl_load(struct nfs_request *req, const struct acl_kind *kind, nfs_acl_entry *entries)
{
    const struct getxattr_args in = { .inode = req->inode, .name = kind->xattr };
    REPLY(getxattr) out = { 0 };
    struct posix_acl_xattr_entry entry;
    int count = 0;
    int ret = fop_getxattr(nfs_top(req), &req->call, &in, &out);
    if (ret < 0)
        return ret == -ENODATA || ret == -EOPNOTSUPP ? 0 : ret;

    const struct dict_value *value = dict_get(out.dict, kind->xattr);
    size_t bytes = value && value->data ? value->bytes : 0;
    for (size_t at = sizeof(struct stored_acl); at + sizeof(entry) <= bytes; at += sizeof(entry)) {
        if (count == NFS_ACL_MAX)
            return -E2BIG;
        memcpy(&entry, (const char *)value->data + at, sizeof(entry));
        entries[count++] = (nfs_acl_entry){ le16toh(entry.e_tag), le32toh(entry.e_id),
                                            le16toh(entry.e_perm) };
    }
    return count;
}

static uint32_t wire_id(const nfs_acl_entry *entry, const struct iatt *stat)
{
    if (entry->tag == ACL_USER_OBJ)
        return stat->uid;
    if (entry->tag == ACL_GROUP_OBJ)
        return stat->gid;
    return entry->tag == ACL_USER || entry->tag == ACL_GROUP ? entry->id : 0;
}

static int put_acl(struct nfs_request *req, const struct acl_kind *kind, const struct iatt *stat)
{
    AUTO_FREE nfs_acl_entry *entries = calloc(NFS_ACL_MAX, sizeof(*entries));
    if (!entries)
        return -ENOMEM;
    int count = kind == &access_acl || S_ISDIR(stat->mode) ? acl_load(req, kind, entries) : 0;
    if (count < 0)
        return count;

    if (count == 0 && kind == &access_acl) {
        entries[count++] = (nfs_acl_entry){ ACL_USER_OBJ, 0, stat->mode >> 6 & S_IRWXO };
        entries[count++] = (nfs_acl_entry){ ACL_GROUP_OBJ, 0, stat->mode >> 3 & S_IRWXO };
        entries[count++] = (nfs_acl_entry){ ACL_OTHER, 0, stat->mode & S_IRWXO };
    }
    if (count == MINIMAL_ENTRIES) {
        entries[count++] = entries[2];
        entries[2] = (nfs_acl_entry){ ACL_MASK, 0, entries[1].permissions };
    }
    for (int i = 0; i < count; i++) {
        entries[i].id = wire_id(&entries[i], stat);
        entries[i].tag |= kind->tag_bit;
    }
    u_int sent = req->args.mask.mask & kind->entries_bit ? (u_int)count : 0;
    ENCODE(req->reply, nfs_acl, (u_int)count, { sent, entries });
    return 0;
}

static int getacl(struct nfs_request *req)
{
    struct iatt stat;
    int ret = req->args.mask.mask > ALL_MASK_BITS ? -EINVAL : nfs_stat(req, &stat);
    if (ret < 0)
        return ret;

    nfs_put_attr(req, &stat);
    writer_u32(req->reply, req->args.mask.mask);
    ret = put_acl(req, &access_acl, &stat);
    return ret < 0 ? ret : put_acl(req, &default_acl, &stat);
}

/* --- SETACL ----------------------------------------------------------------------------------- */

static uint64_t rank_of(const nfs_acl_entry *entry)
{
    return (uint64_t)entry->tag << 32 | entry->id;
}

static int entry_compare(const void *a, const void *b)
{
    return (rank_of(a) > rank_of(b)) - (rank_of(a) < rank_of(b));
}

/* Returns the new count. */
static u_int acl_normalize(nfs_acl_entry *entries, u_int count)
{
    for (u_int i = 0; i < count; i++) {
        entries[i].tag &= ~(u_int)DEFAULT_TAG;
        if (entries[i].tag != ACL_USER && entries[i].tag != ACL_GROUP)
            entries[i].id = (u_int)ACL_UNDEFINED_ID;
    }
    qsort(entries, count, sizeof(*entries), entry_compare);
    if (count != MINIMAL_ENTRIES + 1 || entries[2].tag != ACL_MASK ||
        entries[2].permissions != entries[1].permissions)
        return count;
    entries[2] = entries[3];
    return MINIMAL_ENTRIES;
}

/* The brick's kernel validates it. */
static int acl_store(struct nfs_request *req, const struct acl_kind *kind,
                     const nfs_acl_entry *entries, u_int count)
{
    uint32_t bytes = sizeof(struct stored_acl) + count * sizeof(struct posix_acl_xattr_entry);
    AUTO_FREE struct stored_acl *stored = malloc(bytes);
    AUTO(dict) dict = dict_new();
    if (!stored || !dict)
        return -ENOMEM;

    stored->header.a_version = htole32(POSIX_ACL_XATTR_VERSION);
    for (u_int i = 0; i < count; i++)
        stored->entries[i] = (struct posix_acl_xattr_entry){
            .e_tag = htole16(MIN(entries[i].tag, UINT16_MAX)),
            .e_perm = htole16(entries[i].permissions & S_IRWXO),
            .e_id = htole32(entries[i].id),
        };
    const struct setxattr_args in = { .inode = req->inode, .dict = dict };
    REPLY(setxattr) out = { 0 };
    int ret = dict_set_bytes(dict, kind->xattr, stored, bytes);
    return ret < 0 ? ret : fop_setxattr(nfs_top(req), &req->call, &in, &out);
}

static int acl_set(struct nfs_request *req, const struct acl_kind *kind, nfs_acl *acl)
{
    nfs_acl_entry *entries = acl->entries.entries_val;

    if (!(req->args.setacl.mask & kind->entries_bit))
        return 0;
    if (acl->entries.entries_len > 0)
        return acl_store(req, kind, entries, acl_normalize(entries, acl->entries.entries_len));
    const struct removexattr_args in = { .inode = req->inode, .name = kind->xattr };
    REPLY(removexattr) out = { 0 };
    int ret = fop_removexattr(nfs_top(req), &req->call, &in, &out);
    return ret == -ENODATA ? 0 : ret;
}

static int setacl(struct nfs_request *req)
{
    nfs_setacl_args *args = &req->args.setacl;
    struct iatt stat;
    int ret = args->mask > ALL_MASK_BITS ? -EINVAL : acl_set(req, &access_acl, &args->own);

    nfs_files_recheck(req->export->files);
    if (ret >= 0)
        ret = acl_set(req, &default_acl, &args->inherited);
    if (ret >= 0)
        ret = nfs_stat(req, &stat);
    if (ret < 0)
        return ret;
    u_int mode = stat.mode;
    if ((mode & S_ISGID) && args->own.entries.entries_len > 0) /* chmod drops it where it must */
        ret = nfs_set_attributes(req, &(nfs_set_attr){ .mode = &mode }, &stat);
    else
        ret = nfs_sync_attributes(req, mode);
    nfs_put_attr(req, &stat);
    return ret;
}

static const struct nfs_procedure procedures[] = {
    { .name = "NULL" },
    { "GETACL", getacl, CODEC(nfs_mask_args), 0, 1 },
    { "SETACL", setacl, CODEC(nfs_setacl_args), NFS_MODIFIES, 1 },
};

const struct nfs_program nfsacl_program = {
    "NFSACL", NFSACL_PROGRAM, NFS_VERSION, procedures, ARRAY_SIZE(procedures), nfs3_run,
};
