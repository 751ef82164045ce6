/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The requests about .gfid, and about the aliases below it (names/alias.h). */
#include <errno.h>

#include "xlators/mount/fuse/names/alias.h"
#include "xlators/mount/fuse/names/replaced.h"
#include "xlators/mount/fuse/ops/attr.h"
#include "xlators/mount/fuse/ops/ops.h"

#define GFID_DIR_INO 13 /* as GlusterFS shows it */

static int gfid_dir_lookup_run(struct request *req)
{
    struct iatt stat = iatt_virtual(GFID_DIR_INO, S_IFDIR | 0555);
    struct fuse_entry_out out;

    entry_out_fill(req, NULL, ALIAS_NODE, &stat, &out);
    return request_reply(req, &out, sizeof(out));
}

static int gfid_dir_getattr_run(struct request *req)
{
    struct iatt stat = iatt_virtual(GFID_DIR_INO, S_IFDIR | 0555);
    return attr_reply(req, &stat);
}

static int file_lookup_run(struct request *req)
{
    gfid_t gfid;

    replaced_over(req);
    if (gfid_parse((const char *)req->body, &gfid) < 0 || gfid_is_null(&gfid))
        return -ENOENT;
    AUTO(inode) inode = inode_get(req->fuse->xl->graph->inodes, &gfid);
    if (!inode)
        return -ENOMEM;
    struct lookup_args args = { .inode = inode, .name = "" };
    struct lookup_reply out = {};
    int ret = fop_lookup(fuse_child(req->fuse), &req->call, &args, &out);
    struct iatt stat = out.stat;
    lookup_reply_fini(&out);
    if (ret == -ESTALE) /* of a name: the kernel would ask again */
        ret = -ENOENT;
    return ret < 0 ? ret : entry_reply(req, NULL, &stat);
}

static const struct operation refused = { "refused", .flags = OP_EARLY, .result = -EPERM };
/* By opcode; what is not here changes something, and is refused. Its gfids are the
 * bricks' to know, and too many to list. */
static const struct operation operations[] = {
    [FUSE_LOOKUP] = { "LOOKUP", file_lookup_run, 2, .flags = OP_GROUPS },
    [FUSE_GETATTR] = { "GETATTR", gfid_dir_getattr_run, IN(getattr_in), .flags = OP_EARLY },
    [WIRE_STATX] = { "STATX", gfid_dir_getattr_run, sizeof(struct wire_statx_in),
                     .flags = OP_EARLY },
    [FUSE_ACCESS] = { "ACCESS", .flags = OP_EARLY },
    [FUSE_STATFS] = { "STATFS", statfs_run, 0, .flags = OP_INODE }, /* the root's */
    [FUSE_OPENDIR] = { "OPENDIR", .flags = OP_EARLY, .result = -EOPNOTSUPP },
    [FUSE_GETXATTR] = { "GETXATTR", .flags = OP_EARLY, .result = -EOPNOTSUPP },
    [FUSE_LISTXATTR] = { "LISTXATTR", .flags = OP_EARLY, .result = -EOPNOTSUPP },
};

static const struct operation *gfid_dir_operation(const struct operation *common, uint32_t opcode)
{
    if (common->flags & OP_EARLY)
        return common; /* it is about no file */
    return opcode < ARRAY_SIZE(operations) && operations[opcode].name ? &operations[opcode]
                                                                      : &refused;
}

/* --- requests --------------------------------------------------------------------------------- */
/* Where a RENAME leads, which is the first word of its body. false: into .gfid. */
static bool target_resolve(struct request *req)
{
    uint64_t newdir;

    if (!request_is(req, OP_RENAMES) || req->body_bytes < sizeof(newdir))
        return true;
    memcpy(&newdir, req->body, sizeof(newdir));
    if (!nodeid_is_alias(newdir))
        return true;
    struct alias *alias = alias_of(newdir);
    if (!alias)
        return false;
    alias_note_entry(req->fuse, alias);
    req->target_way = alias->way;
    newdir = inode_nodeid(alias->inode);
    memcpy(req->body, &newdir, sizeof(newdir));
    return true;
}

const struct operation *alias_operation(struct request *req)
{
    static const struct operation found = { "LOOKUP", gfid_dir_lookup_run, 2, .flags = OP_EARLY };

    if (request_is(req, OP_INLINE) || req->in.opcode == FUSE_RELEASEDIR)
        return req->kind; /* about the number itself, or an open file whose number may be gone */
    if (req->in.opcode == FUSE_LOOKUP &&
        name_is_gfid_dir(req->fuse, req->in.nodeid, (const char *)req->body))
        return &found;
    if (!target_resolve(req))
        return &refused;
    if (!nodeid_is_alias(req->in.nodeid))
        return NULL;
    struct alias *alias = alias_of(req->in.nodeid);
    if (alias && req->in.opcode == FUSE_RENAME2) /* it may be an exchange */
        alias_note_entry(req->fuse, alias);
    req->way = alias ? alias->way : WAY_GFID_DIR;
    req->in.nodeid = alias ? inode_nodeid(alias->inode) : FUSE_ROOT_ID;
    return alias ? NULL : gfid_dir_operation(req->kind, req->in.opcode);
}
