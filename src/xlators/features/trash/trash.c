/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/trash-client: moves what applications delete to the volume's trash.
 * Promises: a removal that cannot be kept fails, unless it is excluded or space is short. A deleted
 *           file has no links on this client. The trash is not listed, takes only deletions, and
 *           is closed to subdirectory mounts. The pool's daemons delete for good. An operation
 *           that lacks space gets it from the oldest entries, so STATFS counts them as free.
 * Keeps:    the current batch, and a trash_node for directories and deleted files.
 * Locks:    trash.mutex, never held over a wait; trash.reclaiming, and then those of locks.h. */
#include "xlators/features/trash/trash.h"

#include "core/env.h"
#include "fop/cache_lease.h"
#include "fop/fop_codec.h"
#include "graph/bypass.h"
#include "graph/subdir.h"

/* In passthrough, ENOSPC goes straight to the program. Other leased writes that fail are repeated
 * through the graph. */
static unsigned trash_bypass(struct xlator *xl, struct inode *inode, struct xlator **child)
{
    const struct fd *fd;

    (void)xl, (void)child;
    HOLD(&inode->slots.mutex);
    LIST_FOREACH(fd, &inode->fds, of_inode)
    {
        if (bypass_of_open(fd->flags) & BYPASS_WRITE)
            return BYPASS_READ | BYPASS_WRITE;
    }
    return BYPASS_ALL;
}

/* --- link counts ------------------------------------------------------------------------------ */

static void links_hide(struct iatt *stat, void *gfid)
{
    if (gfid_equal(&stat->gfid, gfid))
        stat->nlink = 0;
}

/* It has been restored, or is being read in the trash. */
static void name_seen(struct xlator *xl, const struct iatt *stat)
{
    AUTO(inode) inode = inode_find(xl->graph->inodes, &stat->gfid);
    struct trash_node *node = inode ? slot_get(&inode->slots, xl) : NULL;

    if (node)
        node->is_deleted = false;
}

/* --- listings --------------------------------------------------------------------------------- */

static bool is_top(struct xlator *xl, const struct dirent_entry *entry)
{
    struct trash *trash = xl->state;
    struct iatt stat;

    if (entry->stat && !gfid_is_null(&entry->stat->gfid))
        return gfid_equal(&entry->stat->gfid, &trash_top);
    {
        HOLD(&trash->mutex);
        if (strncmp(entry->name, trash->dir_name, strlen(trash->dir_name)) != 0)
            return false;
    }
    return trash_lookup(&trash->root, &gfid_root, entry->name, &stat) == 0 &&
           gfid_equal(&stat.gfid, &trash_top);
}

/* `rm -r` and `rsync --delete` must not find the trash. Returns true if no entry is left, which
 * would end the listing; it continues at *offset. */
static bool top_hide(struct xlator *xl, struct dirents *entries, uint64_t *offset)
{
    for (struct dirent_entry **at = &entries->first; *at; at = &(*at)->next) {
        struct dirent_entry *entry = *at;
        if (!is_top(xl, entry))
            continue;
        *offset = entry->off;
        *at = entry->next;
        if (!entry->next)
            entries->last = at;
        dict_unref(entry->dict);
        return --entries->count == 0;
    }
    return false;
}

static int directory_read(struct xlator *xl, struct call *call, enum fop op, const void *args,
                          union fop_reply *out)
{
    struct dirents *entries = op == FOP_READDIR ? &out->readdir.entries : &out->readdirp.entries;
    union fop_args in;

    memcpy(&in, args, fop_info[op].args_size);
    int ret = fop_call(first_child(xl), call, op, &in, out);
    if (ret >= 0 && gfid_is_root(fd_gfid(fop_subject_fd(op, args))) &&
        top_hide(xl, entries, op == FOP_READDIR ? &in.readdir.offset : &in.readdirp.offset)) {
        fop_reply_fini(op, out);
        ret = fop_call(first_child(xl), call, op, &in, out);
    }
    for (const struct dirent_entry *at = entries->first; at && at->stat; at = at->next)
        name_seen(xl, at->stat);
    return ret < 0 ? ret : (int)entries->count;
}

/* --- operations ------------------------------------------------------------------------------- */

static struct inode *subject_of(enum fop op, const union fop_args *in)
{
    const struct fd *fd = op == FOP_CREATE ? NULL : fop_subject_fd(op, in);

    if (op == FOP_LOOKUP)
        return in->lookup.parent ?: in->lookup.inode;
    return fd ? fd->inode : fop_subject(op, in);
}

/* For an operation on a directory of the trash. */
static int inside_check(struct xlator *xl, struct call *call, enum fop op)
{
    if (call->cover) /* this client changes it without its kernel's knowledge */
        call->cover->name_until_ns = call->cover->attr_until_ns = 0;
    if (subdir_is_mounted(xl))
        return -ENOENT;
    if (op == FOP_UNLINK || op == FOP_RMDIR || op == FOP_RENAME)
        return 0;
    return fop_info[op].modifies == MODIFIES_NOTHING ? 0 : -EPERM;
}

static int trash_any(struct xlator *xl, struct call *call, enum fop op, const void *args,
                     void *reply)
{
    const union fop_args *in = args;
    struct inode *inode = subject_of(op, in);

    if (!inode || (call->pid < 0 && call->pid != PID_NO_ROOT_SQUASH))
        return trash_forward(xl, call, op, args, reply);
    int ret = trash_owns(&inode->gfid) ? inside_check(xl, call, op) : 0;
    if (ret < 0)
        return ret;
    if ((op == FOP_RENAME && trash_owns(&in->rename.newparent->gfid)) ||
        (op == FOP_LINK && trash_owns(&in->link.newparent->gfid)))
        return -EPERM;
    if (op == FOP_UNLINK || op == FOP_RMDIR || op == FOP_RENAME)
        return trash_remove(xl, call, op, args, reply);
    if (op == FOP_READDIR || op == FOP_READDIRP)
        return directory_read(xl, call, op, args, reply);
    ret = trash_forward(xl, call, op, args, reply);
    if (ret < 0)
        return ret;
    if (op == FOP_STATFS)
        trash_space_show(xl->state, &((struct statfs_reply *)reply)->statfs);
    if (op == FOP_LINK || (op == FOP_LOOKUP && in->lookup.parent))
        name_seen(xl, fop_reply_stat(op, reply));
    const struct trash_node *node = slot_get(&inode->slots, xl);
    if (node && node->is_deleted)
        fop_reply_each_iatt(op, reply, links_hide, &inode->gfid);
    return ret;
}

/* --- life ------------------------------------------------------------------------------------- */

static int trash_reconfigure(struct xlator *xl, const struct option_set *set)
{
    struct trash *trash = xl->state;
    char *excluded = strdup(option_set_get(set, "trash-eliminate-path") ?: "");

    if (!excluded)
        return -ENOMEM;
    HOLD(&trash->mutex);
    free(trash->excluded);
    trash->excluded = excluded;
    snprintf(trash->dir_name, sizeof(trash->dir_name), "%s",
             option_set_get(set, "trash-dir") ?: TRASH_DIR_DEFAULT);
    return 0;
}

static int trash_init(struct xlator *xl)
{
    struct trash *trash = xl->state;

    trash->root = (struct trash_io){ xl, .call.pid = PID_NO_ROOT_SQUASH };
    pthread_mutex_init(&trash->mutex, NULL);
    fmutex_init(&trash->reclaiming);
    trash_reclaimer_init(&trash->reclaimer, &trash->root);
    return trash_reconfigure(xl, &xl->options);
}

static void trash_fini(struct xlator *xl)
{
    struct trash *trash = xl->state;

    trash_reclaimer_fini(&trash->reclaimer);
    free(trash->excluded);
}

static void trash_forget(struct xlator *xl, struct inode *inode, void *node)
{
    (void)xl, (void)inode;
    free(node);
}

static const struct option trash_options[] = {
    OPTION_GLOB(OPT_STR, "trash-dir", .help = "The name of the top directory."),
    OPTION_GLOB(OPT_ANY, "trash-eliminate-path", .help = "Paths that are not kept, with commas."),
    OPTION_SIZE(struct trash, file_bytes_max, "trash-max-filesize", .fallback = "5MB",
                .flags = OPTION_LIVE, .help = "Larger files are not kept."),
    OPTION_TIME(struct trash, age_max_ns, "trash-max-age", .fallback = "604800", .min = NS_PER_S,
                .flags = OPTION_LIVE, .help = "No batch is filled for longer."),
    OPTION_BOOL(struct trash, squashes_root, "root-squash", .fallback = "off", .flags = OPTION_LIVE,
                .help = "Bricks map root to the anonymous user."),
    OPTION_BOOL(struct trash, squashes_all, "all-squash", .fallback = "off", .flags = OPTION_LIVE,
                .help = "Bricks map everybody to the anonymous user."),
    OPTION_INT(struct trash, anonymous_uid, "anonuid", .fallback = "65534", .flags = OPTION_LIVE,
               .help = "The anonymous user."),
    OPTION_BOOL(struct trash, is_trusted, "trusted", .fallback = "off", .flags = OPTION_LIVE,
                .help = "Bricks honour this client's no-root-squash."),
    OPTION_END,
};

const struct xlator_type xlator_features_trash_client = {
    .name = "features/trash-client",
    .state_size = sizeof(struct trash),
    .options = trash_options,
    .children_min = 1,
    .children_max = 1,
    .init = trash_init,
    .fini = trash_fini,
    .reconfigure = trash_reconfigure,
    .forget = trash_forget,
    .bypass = trash_bypass,
    .any = trash_any,
};
