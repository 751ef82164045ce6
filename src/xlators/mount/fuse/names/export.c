/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/names/export.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "xlators/mount/fuse/crash/notes.h"
#include "xlators/mount/fuse/ops/attr.h"

static void forgotten_add(struct fuse *fuse, const gfid_t *gfid)
{
    size_t limit = (size_t)fuse->options.file_handle_limit;

    HOLD(&fuse->mutex);
    if (!fuse->forgotten)
        fuse->forgotten = calloc(limit, sizeof(*gfid)); /* pages are used as it fills */
    if (fuse->forgotten)
        fuse->forgotten[fuse->forgotten_count++ % limit] = *gfid;
}

/* A linear search: it is rare, and the list stays at 16 bytes per file. */
static bool forgotten_find(struct fuse *fuse, uint64_t nodeid, gfid_t *ret_gfid)
{
    HOLD(&fuse->mutex);
    uint64_t count = MIN(fuse->forgotten_count, (uint64_t)fuse->options.file_handle_limit);

    for (uint64_t i = 0; i < count; i++)
        if (gfid_key(&fuse->forgotten[i]) == nodeid) {
            *ret_gfid = fuse->forgotten[i];
            return true;
        }
    return false;
}

void export_forget(struct fuse *fuse, struct inode *inode, uint64_t count)
{
    if (count >= inode->lookups && fuse->options.file_handle_limit > 0)
        forgotten_add(fuse, &inode->gfid);
    ledger_note_lookups(slot_get(&inode->slots, fuse->xl), -(int64_t)count);
    inode_lookups_drop(inode, count);
}

/* The nodeid comes from a program's handle and can be any number. */
static int handle_lookup_run(struct request *req)
{
    struct inode_table *table = req->fuse->root->table;
    uint64_t nodeid = req->in.nodeid;
    gfid_t gfid = gfid_root;

    if (nodeid != FUSE_ROOT_ID && !gfid_by_key(table, nodeid, &gfid) &&
        !forgotten_find(req->fuse, nodeid, &gfid))
        return -ESTALE;
    AUTO(inode) inode = inode_get(table, &gfid);
    if (!inode)
        return -ENOMEM;
    if (inode_nodeid(inode) != nodeid)
        return -ESTALE;
    struct lookup_args args = { .inode = inode };
    struct lookup_reply out = {};
    int ret = fop_lookup(fuse_child(req->fuse), &req->call, &args, &out);
    struct iatt stat = out.stat;
    lookup_reply_fini(&out);
    return ret < 0 ? ret : entry_reply(req, NULL, &stat);
}

const struct operation *export_operation(const struct request *req)
{
    static const struct operation by_handle = { "LOOKUP", handle_lookup_run, 2,
                                                OP_GROUPS | OP_INODE | OP_ANY_NODEID | OP_CACHED };

    bool is_dot = req->in.opcode == FUSE_LOOKUP && strcmp((const char *)req->body, ".") == 0;
    return is_dot ? &by_handle : NULL;
}
