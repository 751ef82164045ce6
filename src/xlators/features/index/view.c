/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The virtual directories through which heal lists and cleans the indices: one for each index, and
 * one for each directory in entry-changes. */
#include <errno.h>
#include <limits.h>

#include "core/env.h"
#include "xlators/features/index/index.h"

enum {
    DENTS_BYTES = 8192,
    ENTRY_BYTES_MAX = 64 + NAME_MAX
};
enum {
    WIRE_TYPE_FILE = 1,
    WIRE_TYPE_DIRECTORY = 2
};

/* Maps a directory's gfid to that of its virtual directory of changed names, and back. */
static gfid_t changes_gfid(const struct kind *kind, const gfid_t *gfid)
{
    gfid_t mapped;

    for (size_t i = 0; i < sizeof(mapped.bytes); i++)
        mapped.bytes[i] = gfid->bytes[i] ^ kind->gfid.bytes[i];
    return mapped;
}

struct view view_of(struct xlator *xl, struct inode *inode)
{
    struct index *index = xl->state;
    const struct index_inode *cached = inode ? slot_get(&inode->slots, xl) : NULL;
    struct kind *changes = &index->kinds[KIND_CHANGES];

    for (enum kind_id id = KIND_PENDING; inode && id < KINDS; id++)
        if (gfid_equal(&inode->gfid, &index->kinds[id].gfid))
            return (struct view){ .kind = &index->kinds[id], .id = id };
    if (!cached || !cached->is_view)
        return (struct view){ 0 };
    inode_retain(inode);
    return (struct view){
        .kind = changes,
        .id = KIND_CHANGES,
        .has_names = true,
        .directory = changes_gfid(changes, &inode->gfid),
    };
}

static int view_open(const struct view *view)
{
    if (view->has_names)
        return changes_open(view->kind, &view->directory);
    return env_openat(view->kind->dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
}

static bool view_shows(const struct view *view, const char *name)
{
    gfid_t gfid;

    return view->has_names ? name_is_entry(name) : gfid_parse(name, &gfid) == 0;
}

static int view_register(struct xlator *xl, const gfid_t *gfid)
{
    AUTO(inode) inode = inode_get(xl->graph->inodes, gfid);
    struct index_inode *cached = inode ? index_inode_get(xl, inode) : NULL;

    if (!cached)
        return -ENOMEM;
    cached->is_view = true;
    inode_retain(inode);
    return 0;
}

static int lookup_entry(struct xlator *xl, const struct view *view, int dir, const char *name,
                        struct iatt *ret_stat)
{
    struct stat st;
    gfid_t gfid;
    int ret = view_shows(view, name) ? env_fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) : -ENOENT;

    if (ret < 0)
        return ret;
    if (view->has_names || gfid_parse(name, &gfid) < 0) {
        gfid_generate(&gfid);
    } else if (view->id == KIND_CHANGES) {
        gfid = changes_gfid(view->kind, &gfid);
        ret = view_register(xl, &gfid);
    }
    iatt_from_stat(ret_stat, &st, &gfid);
    return ret;
}

/* GlusterFS's heal asks whether it must clean this index with UNLINK or with RMDIR. */
static int reply_entry_type(const struct view *view, const struct dict *request,
                            struct dict **xdata)
{
    bool has_directories = view->id == KIND_CHANGES && !view->has_names;

    if (!dict_get(request, "glusterfs.index-ia-type-get-req"))
        return 0;
    *xdata = dict_new();
    if (!*xdata)
        return -ENOMEM;
    return dict_set_uint(*xdata, "glusterfs.index-ia-type-get-rsp",
                         has_directories ? WIRE_TYPE_DIRECTORY : WIRE_TYPE_FILE);
}

int view_lookup(struct xlator *xl, const struct view *view, const struct lookup_args *in,
                struct lookup_reply *out)
{
    struct stat st;
    AUTO_FD dir = view_open(view);
    int ret = dir < 0 ? dir : env_fstat(dir, &st);

    if (ret < 0)
        return ret;
    if (in->name && in->name[0]) {
        iatt_from_stat(&out->postparent, &st, &in->parent->gfid);
        return lookup_entry(xl, view, dir, in->name, &out->stat);
    }
    iatt_from_stat(&out->stat, &st, &in->inode->gfid);
    return reply_entry_type(view, in->xdata, &out->xdata);
}

int index_opendir(struct xlator *xl, struct call *call, const struct opendir_args *in,
                  struct opendir_reply *out)
{
    return view_of(xl, in->inode).kind ? 0 : fop_opendir(first_child(xl), call, in, out);
}

struct listing {
    struct view view;
    const struct readdir_args *in;
    struct readdir_reply *out;
    int ret;
};

/* Returns whether another entry may follow. */
static bool listing_add(struct listing *listing, const struct dirent64 *entry)
{
    struct dirents *entries = &listing->out->entries;

    if (!view_shows(&listing->view, entry->d_name))
        return true;
    listing->ret = dirents_add(entries, entry->d_name, entry->d_ino, (uint64_t)entry->d_off,
                               entry->d_type, NULL, NULL);
    return listing->ret == 0 &&
           entries->bytes + ENTRY_BYTES_MAX < MIN(listing->in->size, (uint32_t)BUF_BYTES_MAX);
}

static void listing_work(void *arg)
{
    struct listing *listing = arg;
    alignas(struct dirent64) char dents[DENTS_BYTES];
    AUTO_FD dir = view_open(&listing->view);
    int64_t bytes = dir < 0 ? dir : env_lseek(dir, (int64_t)listing->in->offset, SEEK_SET);

    while (bytes >= 0 && (bytes = env_getdents(dir, dents, sizeof(dents))) > 0) {
        for (int64_t at = 0; at < bytes;) {
            const struct dirent64 *entry = (struct dirent64 *)(void *)(dents + at);
            at += entry->d_reclen;
            if (!listing_add(listing, entry))
                return;
        }
    }
    listing->ret = (int)bytes;
    listing->out->eof = bytes == 0;
}

int index_readdir(struct xlator *xl, struct call *call, const struct readdir_args *in,
                  struct readdir_reply *out)
{
    struct listing listing = { .view = view_of(xl, in->fd->inode), .in = in, .out = out };

    if (!listing.view.kind)
        return fop_readdir(first_child(xl), call, in, out);
    hop(pool_default(), listing_work, &listing);
    return listing.ret < 0 ? listing.ret : (int)out->entries.count;
}

static int view_remove(struct xlator *xl, const struct view *view, const char *name)
{
    gfid_t gfid;

    if (view->has_names)
        return index_drop(xl, KIND_CHANGES, &view->directory, name);
    return gfid_parse(name, &gfid) < 0 ? -ENOENT : index_drop(xl, view->id, &gfid, NULL);
}

int index_unlink(struct xlator *xl, struct call *call, const struct unlink_args *in,
                 struct unlink_reply *out)
{
    const struct view view = view_of(xl, in->parent);

    return view.kind ? view_remove(xl, &view, in->name)
                     : index_change_name(xl, call, FOP_UNLINK, in, out);
}

int index_rmdir(struct xlator *xl, struct call *call, const struct rmdir_args *in,
                struct rmdir_reply *out)
{
    const struct view view = view_of(xl, in->parent);

    return view.kind ? view_remove(xl, &view, in->name)
                     : index_change_name(xl, call, FOP_RMDIR, in, out);
}
