/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/snapshots: gives every directory a hidden entry `.snaps`, in which the activated
 * snapshots show that directory as it was.
 * Promises: nothing below that entry can be changed. Other operations pass unchanged.
 * Keeps:    a view of each snapshot (view.h); for an inode in one, the snapshot's ID; for an open
 *           file in one, its open file in the view's graph.
 * Locks:    views.mutex for a few lines; a view's `opening` while its graph starts. */
#include "xlators/features/snapshots/snapshots.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>

#include "fop/fop_codec.h"
#include "graph/bypass.h"
#include "graph/fop_call.h"

#define LAST_OFFSET INT64_MAX /* of the entry that show-snapshot-directory adds */

struct inner_file {
    struct view *view;
    struct fd *fd;
};

static bool is_directory_name(struct snapshots *snapshots, const char *name)
{
    if (!name || name[0] != '.')
        return false;
    HOLD(&snapshots->views.mutex);
    return strcmp(name, snapshots->directory) == 0;
}

/* --- inside a snapshot ------------------------------------------------------------------------ */

static bool is_change(enum fop op, const void *args)
{
    const union fop_args *in = args;

    if (op == FOP_OPEN)
        return (in->open.flags & O_ACCMODE) != O_RDONLY || (in->open.flags & O_TRUNC);
    if (op == FOP_ACCESS)
        return in->access.mask & W_OK;
    return fop_info[op].modifies != MODIFIES_NOTHING;
}

static void stat_assign(struct iatt *stat, void *arg)
{
    const struct identity *subject = arg;

    identity_assign(subject->view, &subject->salt, stat);
}

/* An NFS client must not climb out of an exported directory by way of a snapshot. */
static bool hides_parents(const struct xlator *xl)
{
    return xl->graph->client_kind && strcmp(xl->graph->client_kind, "nfs") == 0;
}

static void entries_assign(struct xlator *xl, const struct identity *dir, struct dirents *entries)
{
    for (struct dirent_entry *entry = entries->first; entry; entry = entry->next) {
        entry->ino ^= gfid_ino(&dir->view->id) ^ (entry->type == DT_DIR ? gfid_ino(&dir->salt) : 0);
        if (entry->stat && strcmp(entry->name, "..") == 0 && hides_parents(xl))
            *entry->stat = (struct iatt){ 0 };
    }
}

static int file_keep(struct xlator *xl, struct fd *outer, struct view *view, struct fd *inner)
{
    struct inner_file *file = malloc(sizeof(*file));

    if (!file || slot_add(&outer->slots, xl, file) != file) {
        free(file);
        return -ENOMEM;
    }
    *file = (struct inner_file){ view_ref(view), fd_ref(inner) };
    return 0;
}

/* NULL: no memory, or the file was opened before the snapshot was last activated. */
static struct fd *inner_fd(struct xlator *xl, const struct view *view, struct inode *inode,
                           struct fd *outer, bool is_new)
{
    const struct inner_file *file = slot_get(&outer->slots, xl);
    struct fd *fd = is_new             ? fd_new(inode, outer->flags, outer->pid)
                    : outer->anonymous ? fd_anonymous(inode)
                                       : NULL;

    if (fd)
        fd->is_dir = outer->is_dir;
    return fd ?: file && file->view == view ? fd_ref(file->fd) : NULL;
}

static int snapshot_call(struct xlator *xl, struct call *call, struct identity *identity,
                         struct inode *outer, enum fop op, const void *args, void *reply)
{
    struct view *view = identity->view;
    AUTO(inode) inode = inode_get(view->graph->inodes, &identity->real);
    union fop_args copy;

    if (!inode)
        return -ENOMEM;
    if (outer->type)
        inode->type = outer->type;
    memcpy(&copy, args, fop_info[op].args_size);
    struct fd **opened = fop_new_fd(op, &copy);
    struct fd *outer_fd = opened ? *opened : fop_subject_fd(op, args);
    AUTO(fd) fd = outer_fd ? inner_fd(xl, view, inode, outer_fd, opened) : NULL;
    if (outer_fd && !fd)
        return -ESTALE;
    if (op != FOP_LOOKUP) {
        fop_bind(op, &copy, (struct inode *[3]){ inode }, (struct fd *[2]){ fd });
    } else if (!copy.lookup.name || !copy.lookup.name[0]) {
        copy.lookup.inode = inode;
        copy.lookup.parent = NULL;
    } else if (strcmp(copy.lookup.name, "..") == 0 && hides_parents(xl)) {
        return -EACCES;
    } else {
        copy.lookup.parent = inode;
        copy.lookup.inode = NULL;
    }
    if (opened)
        *opened = fd;
    int ret = view_call(view, call, op, &copy, reply);
    fop_reply_each_iatt(op, reply, stat_assign, identity);
    if (op == FOP_READDIR || op == FOP_READDIRP)
        entries_assign(xl, identity,
                       op == FOP_READDIR ? &((struct readdir_reply *)reply)->entries
                                         : &((struct readdirp_reply *)reply)->entries);
    return ret >= 0 && opened ? file_keep(xl, outer_fd, view, fd) ?: ret : ret;
}

/* --- in the volume ---------------------------------------------------------------------------- */

/* A real entry of that name comes first. It is from before the option, or from another client. */
static bool is_hidden_entry(struct xlator *xl, struct inode *parent, const char *name)
{
    struct lookup_reply real = { 0 };

    if (!parent || !is_directory_name(xl->state, name))
        return false;
    int ret = fop_lookup(first_child(xl), &(struct call){ .pid = PID_NO_ROOT_SQUASH },
                         &(struct lookup_args){ .parent = parent, .name = name }, &real);
    lookup_reply_fini(&real);
    return ret < 0;
}

static int directory_find(struct xlator *xl, struct call *call, const struct lookup_args *in,
                          struct lookup_reply *out)
{
    struct stat_reply parent = { 0 };
    int ret = fop_stat(first_child(xl), call, &(struct stat_args){ .inode = in->parent }, &parent);

    out->postparent = parent.stat;
    stat_reply_fini(&parent);
    if (ret < 0 || !S_ISDIR(out->postparent.mode))
        return ret < 0 ? ret : -ENOTDIR;
    directory_stat(xl, &in->parent->gfid, &out->stat);
    return 0;
}

static gfid_t share_find(struct xlator *xl)
{
    AUTO_FREE char *path = strdup(((struct snapshots *)xl->state)->share_path);
    gfid_t found = path ? gfid_root : gfid_null;

    for (char *rest = path, *name; !gfid_is_null(&found) && (name = strsep(&rest, "/"));) {
        if (!*name || strcmp(name, ".") == 0)
            continue;
        AUTO(inode) parent = inode_get(xl->graph->inodes, &found);
        struct lookup_reply reply = { 0 };
        const bool exists = parent &&
                            fop_lookup(first_child(xl), &(struct call){ .pid = PID_NO_ROOT_SQUASH },
                                       &(struct lookup_args){ .parent = parent, .name = name },
                                       &reply) >= 0;
        found = exists ? reply.stat.gfid : gfid_null;
        lookup_reply_fini(&reply);
    }
    return found;
}

/* Only Samba names a share. Other programs, such as rsync, would descend into every snapshot. */
static bool is_share(struct xlator *xl, const gfid_t *dir)
{
    struct snapshots *snapshots = xl->state;

    if (!snapshots->share_path || !*snapshots->share_path)
        return false;
    {
        HOLD(&snapshots->views.mutex);
        if (!gfid_is_null(&snapshots->share))
            return gfid_equal(&snapshots->share, dir);
    }
    const gfid_t share = share_find(xl);
    HOLD(&snapshots->views.mutex);
    snapshots->share = share;
    return gfid_equal(&share, dir);
}

/* Once the share's own entries have run out. */
static int share_list(struct xlator *xl, struct call *call, enum fop op, const void *args,
                      void *reply)
{
    const union fop_args *in = args;
    union fop_reply *out = reply;
    struct snapshots *snapshots = xl->state;
    bool *eof = op == FOP_READDIR ? &out->readdir.eof : &out->readdirp.eof;
    char name[sizeof(snapshots->directory)];
    struct dirent_entry *entry;
    struct iatt stat;

    if ((op == FOP_READDIR ? in->readdir.offset : in->readdirp.offset) == LAST_OFFSET) {
        *eof = true;
        return 0;
    }
    int ret = fop_call(first_child(xl), call, op, args, reply);
    *eof = ret == 0;
    if (ret != 0)
        return ret;
    directory_stat(xl, &fop_subject(op, args)->gfid, &stat);
    {
        HOLD(&snapshots->views.mutex);
        strcpy(name, snapshots->directory);
    }
    if (!is_hidden_entry(xl, fop_subject(op, args), name))
        return 0;
    return dirents_add(op == FOP_READDIR ? &out->readdir.entries : &out->readdirp.entries, name,
                       stat.ino, LAST_OFFSET, DT_DIR, op == FOP_READDIRP ? &stat : NULL, &entry)
               ?: 1;
}

static int volume_call(struct xlator *xl, struct call *call, struct inode *subject, enum fop op,
                       const void *args, void *reply)
{
    struct snapshots *snapshots = xl->state;
    const union fop_args *in = args;

    if (op == FOP_LOOKUP && is_hidden_entry(xl, in->lookup.parent, in->lookup.name))
        return directory_find(xl, call, args, reply);
    if (op == FOP_RENAME && (is_hidden_entry(xl, in->rename.oldparent, in->rename.oldname) ||
                             is_directory_name(snapshots, in->rename.newname)))
        return -EROFS;
    if (op == FOP_LINK && is_directory_name(snapshots, in->link.newname))
        return -EEXIST;
    if (fop_info[op].class_ == CLASS_ENTRY && op != FOP_LOOKUP && op != FOP_RENAME &&
        op != FOP_LINK && is_hidden_entry(xl, subject, fop_subject_name(op, args)))
        return op == FOP_UNLINK || op == FOP_RMDIR ? -EROFS : -EEXIST;
    if ((op == FOP_READDIR || op == FOP_READDIRP) && snapshots->shows_directory &&
        is_share(xl, &subject->gfid))
        return share_list(xl, call, op, args, reply);
    return fop_call(first_child(xl), call, op, args, reply);
}

/* --- routing ---------------------------------------------------------------------------------- */

static void inodes_of(enum fop op, const void *args, struct inode *inodes[2])
{
    const union fop_args *in = args;

    if (op == FOP_LOOKUP) {
        inodes[0] = in->lookup.name && in->lookup.name[0] ? in->lookup.parent : in->lookup.inode;
    } else if (op == FOP_RENAME) {
        inodes[0] = in->rename.newparent;
        inodes[1] = in->rename.oldparent;
    } else if (op == FOP_LINK) {
        inodes[0] = in->link.newparent;
        inodes[1] = in->link.inode;
    } else if (op == FOP_COPY_FILE_RANGE) {
        inodes[0] = in->copy_file_range.out->inode;
        inodes[1] = in->copy_file_range.in->inode;
    } else {
        inodes[0] = fop_subject(op, args);
    }
}

static int snapshots_any(struct xlator *xl, struct call *call, enum fop op, const void *args,
                         void *reply)
{
    struct inode *inodes[2] = { 0 };
    IDENTITY target = { 0 };
    IDENTITY source = { 0 };

    inodes_of(op, args, inodes);
    int ret = identity_of(xl, inodes[0], &target) ?: identity_of(xl, inodes[1], &source);
    if (ret < 0)
        return op == FOP_FLUSH ? 0 : ret;
    if (target.kind == IN_VOLUME)
        return source.kind == IN_VOLUME ? volume_call(xl, call, inodes[0], op, args, reply)
                                        : -EXDEV;
    if (is_change(op, args))
        return -EROFS;
    if (op == FOP_STATFS) {
        AUTO(inode) root = inode_get(xl->graph->inodes, &gfid_root);
        const struct statfs_args of_root = { .inode = root };
        return root ? fop_statfs(first_child(xl), call, &of_root, reply) : -ENOMEM;
    }
    if (target.kind == SNAPSHOT_DIRECTORY)
        return directory_call(xl, call, &target.real, op, args, reply);
    return snapshot_call(xl, call, &target, inodes[0], op, args, reply);
}

static unsigned snapshots_bypass(struct xlator *xl, struct inode *inode, struct xlator **child)
{
    (void)xl;
    if (inode_is_plain(inode))
        return BYPASS_ALL;
    *child = NULL;
    return 0;
}

/* --- life ------------------------------------------------------------------------------------- */

static int snapshots_reconfigure(struct xlator *xl, const struct option_set *set)
{
    struct snapshots *snapshots = xl->state;
    const char *name = option_set_get(set, "snapshot-directory") ?: ".snaps";

    if (name[0] != '.' || strspn(name, ".") == strlen(name) || strchr(name, '/') ||
        strlen(name) >= sizeof(snapshots->directory)) {
        log_error(xl, 0, "option snapshot-directory must be a name that begins with a dot");
        return -EINVAL;
    }
    {
        HOLD(&snapshots->views.mutex);
        strcpy(snapshots->directory, name);
    }
    return views_update(&snapshots->views, xl, set);
}

static int snapshots_init(struct xlator *xl)
{
    views_init(&((struct snapshots *)xl->state)->views);
    return snapshots_reconfigure(xl, &xl->options);
}

static void snapshots_stop(struct xlator *xl)
{
    struct views *views = &((struct snapshots *)xl->state)->views;
    int ret = views_update(views, xl, NULL);

    assert(ret == 0);
    free(TAKE(views->list));
}

static void snapshots_forget(struct xlator *xl, struct inode *inode, void *origin)
{
    (void)xl, (void)inode;
    free(origin);
}

static void snapshots_release(struct xlator *xl, struct fd *fd, void *state)
{
    struct inner_file *file = state;

    (void)xl, (void)fd;
    fd_unref(file->fd);
    view_unref(file->view);
    free(file);
}

static const struct option snapshots_options[] = {
    OPTION_STR(struct snapshots, directory_option, "snapshot-directory", .fallback = ".snaps",
               .flags = OPTION_BY_HOOK, .help = "The name of the hidden directory."),
    OPTION_BOOL(struct snapshots, shows_directory, "show-snapshot-directory", .fallback = "off",
                .flags = OPTION_LIVE, .help = "List it in snapdir-entry-path."),
    OPTION_STR(struct snapshots, share_path, "snapdir-entry-path",
               .fixed_because = "the program sets it",
               .help = "The top directory of a Samba share."),
    { .name = VIEW_OPTION_PREFIX "*",
      .type = OPT_ANY,
      .flags = OPTION_PATTERN | OPTION_BY_HOOK,
      .help = "An activated snapshot: its ID, a colon, and its volfile in base64." },
    { .name = "version",
      .type = OPT_ANY,
      .flags = OPTION_BY_HOOK,
      .help = "Differs after every change of the volume, such as a new password." },
    OPTION_END,
};

const struct xlator_type xlator_features_snapshots = {
    .name = "features/snapshots",
    .state_size = sizeof(struct snapshots),
    .options = snapshots_options,
    .children_min = 1,
    .children_max = 1,
    .init = snapshots_init,
    .stop = snapshots_stop,
    .fini = snapshots_stop,
    .reconfigure = snapshots_reconfigure,
    .forget = snapshots_forget,
    .release = snapshots_release,
    .bypass = snapshots_bypass,
    .any = snapshots_any,
};
