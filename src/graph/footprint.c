/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/footprint.h"

#include <fcntl.h>

#include "fop/migration.h"

static bool migration_footprint(const struct ipc_args *in, struct footprint *footprint)
{
    return (in->op == MIGRATION_SEAL || in->op == MIGRATION_UNSEAL || in->op == MIGRATION_CANCEL) &&
           dict_get_gfid(in->xdata, MIGRATION_GFID_KEY, &footprint->gfid) == 0;
}

static void add_name(struct footprint *footprint, struct inode *parent, const char *name)
{
    footprint->parent[footprint->name_count] = parent;
    footprint->name[footprint->name_count++] = name;
}

bool footprint_of(enum fop op, const void *args, struct footprint *ret_footprint)
{
    const union fop_args *in = args;
    bool truncates = op == FOP_OPEN && (((const struct open_args *)args)->flags & O_TRUNC);

    if (fop_info[op].modifies == MODIFIES_NOTHING && op != FOP_IPC && !truncates)
        return false;
    *ret_footprint = (struct footprint){
        .removes = op == FOP_UNLINK || op == FOP_RMDIR || op == FOP_RENAME,
    };
    if (op == FOP_IPC)
        return migration_footprint(args, ret_footprint);
    if (op == FOP_RENAME) {
        add_name(ret_footprint, in->rename.oldparent, in->rename.oldname);
        add_name(ret_footprint, in->rename.newparent, in->rename.newname);
    } else if (op == FOP_LINK) {
        add_name(ret_footprint, in->link.newparent, in->link.newname);
    } else if (fop_info[op].class_ == CLASS_ENTRY) {
        add_name(ret_footprint, fop_subject(op, args), fop_subject_name(op, args));
    } else {
        const struct inode *inode = op == FOP_COPY_FILE_RANGE ? in->copy_file_range.out->inode
                                                              : fop_subject(op, args);
        if (!inode)
            return false;
        ret_footprint->gfid = inode->gfid;
    }
    return true;
}

void cache_change_tick(struct change_clock *clock, const struct cache_change *change)
{
    if (change->name) {
        change_clock_tick(clock, cache_name_hash(&change->gfid, change->name));
        change_clock_tick(clock, cache_name_hash(&change->gfid, ""));
    } else {
        change_clock_tick(clock, cache_inode_lease(&change->gfid));
    }
}
