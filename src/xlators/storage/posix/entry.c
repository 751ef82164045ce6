/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* LINK, UNLINK, RMDIR, RENAME: names come and go; handles and gfid2path follow in the order of
 * spec/disk.md 1.3, so that a genuine brick can take over after a crash between any two steps. */
#include "xlators/storage/posix/entry.h"

#include <errno.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>

#include "fop/call_victim.h"
#include "fop/fragments.h"
#include "fop/rename_flags.h"
#include "fop/shard_names.h"
#include "fop/trash.h"
#include "xlators/storage/posix/claim.h"
#include "xlators/storage/posix/compat/hooks.h"
#include "xlators/storage/posix/evict.h"
#include "xlators/storage/posix/handle.h"
#include "xlators/storage/posix/mdata.h"
#include "xlators/storage/posix/migration/migration.h"
#include "xlators/storage/posix/migration/seal.h"
#include "xlators/storage/posix/quarantine/quarantine.h"
#include "xlators/storage/posix/replacing.h"
#include "xlators/storage/posix/unlinked.h"
#include "xlators/storage/posix/xattr.h"

enum { SLOW_UNLINK_BYTES = 1 << 20 };
static const double LEFT_OVER_S = 3, CLOCK_STEP_S = 0.01; /* file systems' clocks are a step late */

/* --- parents ---------------------------------------------------------------------------------- */
void parent_fini(struct parent *parent)
{
    desc_unref(TAKE(parent->dir));
}

int parent_begin(struct posix *posix, struct inode *inode, const char *name,
                 struct parent *ret_parent, struct iatt *ret_pre)
{
    struct stat st;

    int ret = posix_check_name(inode, name);
    if (ret < 0)
        return ret;
    ret = dir_get(posix, inode, &ret_parent->dir);
    if (ret < 0)
        return ret;
    ret_parent->inode = inode;
    ret_parent->node = node_find(posix, inode);
    ret = env_fstat(ret_parent->dir->fd, &st);
    if (ret < 0)
        return ret;
    iatt_fill(posix, ret_parent->node, &st, ret_pre);
    return 0;
}

void parent_touch(struct posix *posix, struct parent *parent, const struct call *call,
                  const struct dict *xdata, struct iatt *ret_post)
{
    struct stat st;

    mdata_touch_parent(posix, parent->node, call, xdata);
    if (env_fstat(parent->dir->fd, &st) == 0)
        iatt_fill(posix, parent->node, &st, ret_post);
}

/* --- left-overs of a crash -------------------------------------------------------------------- */
static bool directory_is_empty(int dir, const char *name)
{
    union {
        struct dirent64 alignment;
        char bytes[1024];
    } buffer;

    AUTO_FD fd = env_openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
    if (fd < 0)
        return false;
    ssize_t ret = env_getdents(fd, buffer.bytes, sizeof(buffer.bytes));
    for (ssize_t at = 0; at < ret;) {
        struct dirent64 *entry = (struct dirent64 *)(void *)(buffer.bytes + at);
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            return false;
        at += entry->d_reclen;
    }
    return ret >= 0;
}

/* Files have their gfid before they have a name (create.c). */
static bool may_be_left_over(const struct posix *posix, int dir, const char *name,
                             const struct stat *st)
{
    return posix->is_grace && S_ISDIR(st->st_mode) && directory_is_empty(dir, name);
}

static double seconds_between(struct timespec from, struct timespec to)
{
    return difftime(to.tv_sec, from.tv_sec) + (double)(to.tv_nsec - from.tv_nsec) / NS_PER_S;
}

bool entry_is_left_over(const struct posix *posix, int dir, const char *name,
                        const struct stat *st)
{
    double age = seconds_between(st->st_ctim, posix->started);

    return age > CLOCK_STEP_S && age < LEFT_OVER_S &&
           seconds_between(posix->started, env_wallclock()) < LEFT_OVER_S &&
           may_be_left_over(posix, dir, name, st);
}

int entry_clear(struct posix *posix, int dir, const char *name, bool for_mkdir)
{
    struct object object = object_at(dir, name);
    struct stat st;
    gfid_t gfid;

    int ret = object_gfid(&object, &gfid);
    if (ret == 0)
        return -EEXIST;
    if (ret == -ENODATA)
        ret = object_stat(&object, &st);
    if (ret < 0)
        return ret == -ENOENT ? 0 : ret;
    if ((st.st_ino == posix->handle_ino && st.st_dev == posix->root_dev) ||
        !(for_mkdir ? may_be_left_over(posix, dir, name, &st)
                    : entry_is_left_over(posix, dir, name, &st)))
        return -EEXIST;
    ret = env_unlinkat(dir, name, S_ISDIR(st.st_mode) ? AT_REMOVEDIR : 0);
    return ret == -ENOTEMPTY ? -EEXIST : ret;
}

/* Clears a directory that holds nothing but left-overs, so that it can be removed. */
static void clear_directory(struct posix *posix, int dir, const char *name)
{
    union {
        struct dirent64 alignment;
        char bytes[4096];
    } buffer;
    ssize_t ret;

    AUTO_FD fd = env_openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
    if (fd < 0)
        return;
    while ((ret = env_getdents(fd, buffer.bytes, sizeof(buffer.bytes))) > 0)
        for (ssize_t at = 0; at < ret;) {
            struct dirent64 *entry = (struct dirent64 *)(void *)(buffer.bytes + at);
            if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
                entry_clear(posix, fd, entry->d_name, false) < 0)
                return; /* something real: it stays */
            at += entry->d_reclen;
        }
}

/* --- an entry that is about to lose its name -------------------------------------------------- */
struct victim {
    struct posix *posix;
    int dir;
    const gfid_t *parent_gfid;
    const char *name;
    struct object object;     /* by its name */
    struct stat st;
    bool exists, is_labelled, is_last;
    gfid_t gfid;
    struct inode *inode;
    struct node *node;
    bool is_moved;            /* the source of a rename: it is not freed */
    int keeper;               /* O_PATH of the file: its blocks are freed outside the locks */
};

static struct quarantine_place victim_place(const struct victim *victim)
{
    return (struct quarantine_place){ victim->dir, victim->parent_gfid, victim->name };
}

static void victim_fini(struct victim *victim)
{
    inode_unref(victim->inode);
    if (victim->keeper >= 0 && evict_is_deferred(victim->posix, &victim->st))
        evict_later(victim->posix, victim->keeper);
    else if (victim->keeper >= 0)
        env_close(victim->keeper);
}
#define VICTIM __attribute__((cleanup(victim_fini))) struct victim

/* Removing must work on a full disk too, and across project quotas (EXDEV): then the file is lost
 * to those who would open it by gfid, not to those who have it open. */
static bool is_no_room(int ret)
{
    return ret == -ENOSPC || ret == -EDQUOT || ret == -EMLINK || ret == -EXDEV;
}

/* What happens to a copy that was made by hand must not happen to its original. */
static int victim_claim(struct victim *victim)
{
    struct claim claim = {
        .object = &victim->object, .st = &victim->st, .parent = victim->parent_gfid,
        .name = victim->name,
    };

    int ret = claim_settle(victim->posix, &claim, &victim->gfid);
    if (!is_no_room(ret))
        return ret < 0 ? ret : 0;
    ret = claim_is_false(victim->posix, &victim->gfid, &claim);
    victim->is_labelled = ret == 0; /* else it has a name, and nothing more to lose */
    return ret < 0 ? ret : 0;
}

/* The name's lock is held: what is found here stays. */
static int victim_find(struct victim *victim)
{
    victim->object = object_at(victim->dir, victim->name);
    int ret = object_stat(&victim->object, &victim->st);
    if (ret < 0)
        return ret;
    if (victim->st.st_ino == victim->posix->handle_ino &&
        victim->st.st_dev == victim->posix->root_dev)
        return -EPERM;
    victim->exists = true;
    ret = object_gfid(&victim->object, &victim->gfid);
    victim->is_labelled = ret == 0;
    if (ret == -ENODATA)
        return 0;
    if (ret == 0)
        ret = victim_claim(victim);
    if (ret < 0 || !victim->is_labelled)
        return ret;
    victim->inode = inode_get(victim->posix->xl->graph->inodes, &victim->gfid);
    victim->node = victim->inode ? node_get(victim->posix, victim->inode) : NULL;
    if (!victim->node)
        return -ENOMEM;
    node_becomes(victim->posix, victim->node, &victim->st);
    return 0;
}

static int victim_announce(const struct victim *victim, const struct call *call)
{
    struct call_victim *hook = call->victim;

    if (!victim->is_labelled || !call_victim_is_at(hook, victim->parent_gfid, victim->name))
        return 0;
    return hook->may_remove(hook, &victim->gfid, (uint64_t)victim->st.st_size) ? 0 : -FOP_DECLINED;
}

/* The inode's lock is held too: link counts stay. */
static int victim_settle(struct victim *victim)
{
    int ret = victim->is_moved ? 0 : object_stat(&victim->object, &victim->st);
    if (ret < 0)
        return ret;
    victim->is_last = victim->st.st_nlink <= 2;
    if (victim->node)
        mdata_load(victim->posix, victim->node, &victim->object, &victim->st);
    bool is_open = victim->node && victim->node->opens > 0;
    if (victim->is_last && !victim->is_moved && !is_open &&
        (victim->st.st_size >= SLOW_UNLINK_BYTES || evict_is_deferred(victim->posix, &victim->st)))
        victim->keeper = env_openat(victim->object.at, victim->name,
                                    O_PATH | O_NOFOLLOW | O_CLOEXEC, 0);
    return 0;
}

/* features/shard deletes the blocks of a file that is not found by its gfid. */
static bool has_shards(const struct victim *victim)
{
    return S_ISREG(victim->st.st_mode) &&
           object_getxattr(&victim->object, SHARD_BLOCK_SIZE_KEY, NULL, 0) > 0;
}

/* While it is wanted without a name: a link in unlink/ beside the handle, which goes after the
 * name. A crash between must not leave a name without its handle; a handle without a name is found
 * out. */
static int keep_unlinked(struct victim *victim)
{
    char path[HANDLE_PATH_SIZE], unlinked[UUID_TEXT_SIZE];
    struct posix *posix = victim->posix;

    const bool is_wanted = unlinked_is_wanted(posix, victim->node);
    if (!is_wanted && !has_shards(victim))
        return 0;
    handle_path(&victim->gfid, path);
    gfid_format(&victim->gfid, unlinked);
    int ret = env_linkat(posix->handle_fd, path, posix->unlink_fd, unlinked, 0);
    if (ret == -ENOENT) /* it had no handle */
        ret = env_linkat(victim->object.at, victim->name, posix->unlink_fd, unlinked, 0);
    if (ret == 0 && is_wanted)
        unlinked_enter(posix, victim->node, (uint64_t)victim->st.st_blocks * 512);
    else if (ret == 0)
        victim->node->is_unlinked = true; /* until victim_gone() */
    return is_no_room(ret) ? 0 : ret;
}

/* Before the last name goes. A crash in between must not leave a file that nobody finds and whose
 * blocks are never free again: so what is not to live on loses its handle first, which the next
 * look-up of the name would make anew. */
static int leave_handle(struct victim *victim)
{
    int ret = keep_unlinked(victim);
    return ret < 0 || victim->node->is_unlinked ? ret
                                                : handle_unlink(victim->posix, &victim->gfid);
}

/* A name stayed that should have gone. */
static void keep_no_more(struct victim *victim)
{
    char unlinked[UUID_TEXT_SIZE];

    if (!victim->node)
        return;
    if (!victim->node->is_unlinked) {
        if (handle_link_file(victim->posix, &victim->gfid, &victim->object) < 0)
            victim->node->ino = 0; /* so that the next look-up makes it */
        return;
    }
    gfid_format(&victim->gfid, unlinked);
    best_effort(env_unlinkat(victim->posix->unlink_fd, unlinked, 0)); /* else at start */
    unlinked_leave(victim->node);
}

/* After the last name went; the inode is locked. */
static void victim_gone(struct victim *victim)
{
    struct node *node = victim->node;

    if (victim->is_last && node->is_unlinked)
        best_effort(handle_unlink(victim->posix, &victim->gfid)); /* or at the next start */
    else if (victim->is_last)
        node_reset(victim->posix, node);
    if (node->is_unlinked && node->opens == 0) /* closed while we moved it */
        unlinked_forget_locked(victim->posix, node);
}

/* --- UNLINK ----------------------------------------------------------------------------------- */
static int is_kept_by_request(const struct victim *victim, const struct call *call,
                              const struct dict *xdata)
{
    bool is_linkto = object_is_linkto(&victim->object, &victim->st);

    if (dict_get(xdata, "unlink-only-if-dht-linkto-file") && !is_linkto)
        return -EBUSY;
    if (dict_get(xdata, PARENT_LAYOUT_KEY) &&
        (is_linkto || !victim->is_last ||
         replacing_is_recent(victim->posix, call, victim->parent_gfid, victim->name) ||
         object_getxattr(&victim->object, REPLACE_XATTR, NULL, 0) > 0))
        return -EBUSY;
    /* A GlusterFS client takes a sealed copy for a stale linkto file. */
    if (dict_get(xdata, "dont-unlink-for-open-fd") &&
        (victim->node->opens > 0 || object_getxattr(&victim->object, MIGRATION_XATTR, NULL, 0) > 0))
        return -EBUSY;
    if (!victim->is_last && dict_get(xdata, UNLESS_LINKED_KEY) &&
        env_now_ns() < victim->posix->linked_until_ns)
        return -EMLINK;
    return is_linkto ? compat_check_linkto_unlink(call, &victim->object) : 0;
}

static int unlink_labelled(struct victim *victim, const struct call *call, struct dict *xdata)
{
    struct posix *posix = victim->posix;
    const gfid_t *parent = victim->parent_gfid;
    STRIPES_HELD held = inodes_lock(posix, &victim->gfid, NULL);

    int ret = victim_settle(victim);
    if (ret == 0)
        ret = is_kept_by_request(victim, call, xdata);
    if (ret < 0)
        return ret;
    const struct quarantine_place place = victim_place(victim);
    bool is_kept = victim->is_last && quarantine_wants(posix, call, &place, &victim->st);
    bool is_open = victim->node->opens > 0;
    if (!victim->is_last) {
        gfid2path_remove(posix, &victim->object, parent, victim->name);
        pgfid_add(posix, &victim->object, parent, -1);
    } else if (is_kept && !is_open) { /* a link in unlink/ could bring it back to life */
        ret = handle_unlink(posix, &victim->gfid);
    } else {
        ret = leave_handle(victim);
    }
    if (ret == 0) {
        REMOVAL(posix);
        if (!is_kept || !quarantine_take(posix, call, &place, &victim->st, is_open))
            ret = env_unlinkat(victim->object.at, victim->name, 0);
    }
    if (ret < 0) {
        if (victim->is_last)
            keep_no_more(victim);
        else
            gfid2path_add(posix, &victim->object, parent, victim->name);
        return ret;
    }
    node_changed(victim->node);
    victim_gone(victim);
    if (!victim->is_last || victim->node->is_unlinked)
        mdata_touch(posix, victim->node, call, xdata, TIMES_CTIME);
    return 0;
}

/* The stats of what a request about a name was about, for caches upstream. */
static void answer_iatt(struct victim *victim, const struct dict *asked, struct dict **ret_xdata)
{
    uint8_t wire[IATT_WIRE_BYTES];
    struct iatt iatt;

    if (!asked || (!*ret_xdata && !(*ret_xdata = dict_new())))
        return;
    iatt_fill(victim->posix, victim->node, &victim->st, &iatt);
    if (dict_get(asked, "gf_get_file_block_count")) /* the name is gone in any case */
        best_effort(dict_set_uint(*ret_xdata, "gf_get_file_block_count",
                                  block_estimates_report(victim->posix->estimates, BLOCK_SUM_KEEP,
                                                         iatt.blocks, &iatt)));
    if (dict_get(asked, "get-link-count"))
        best_effort(dict_set_uint(*ret_xdata, "get-link-count", iatt.nlink));
    if (!dict_get(asked, "dht-get-iatt-in-xattr"))
        return;
    if (iatt.nlink > 0)
        iatt.nlink--;
    iatt_to_wire(&iatt, wire);
    /* a hint */
    best_effort(dict_set(*ret_xdata, "dht-get-iatt-in-xattr", DICT_IATT, wire, sizeof(wire)));
}

static int unlink_work(struct posix *posix, struct call *call, const struct unlink_args *in,
                       struct unlink_reply *out)
{
    PARENT parent = {};
    int ret = parent_begin(posix, in->parent, in->name, &parent, &out->preparent);
    if (ret < 0)
        return ret;
    VICTIM victim = {
        .posix = posix, .dir = parent.dir->fd, .parent_gfid = &in->parent->gfid,
        .name = in->name, .keeper = -1,
    };
    STRIPES_HELD held = names_lock(posix, &in->parent->gfid, in->name);
    ret = parent_layout_check(parent.dir->fd, in->xdata);
    if (ret == 0)
        ret = victim_find(&victim) ?: victim_announce(&victim, call);
    if (ret < 0)
        return ret;
    if (S_ISDIR(victim.st.st_mode))
        return -EISDIR;
    if (victim.is_labelled)
        ret = unlink_labelled(&victim, call, in->xdata);
    else if (dict_get(in->xdata, "unlink-only-if-dht-linkto-file") &&
             !object_is_linkto(&victim.object, &victim.st))
        ret = -EBUSY;
    else
        ret = env_unlinkat(parent.dir->fd, in->name, 0);
    if (ret < 0)
        return ret;
    if (victim.is_labelled)
        answer_iatt(&victim, in->xdata, &out->xdata);
    if (victim.is_labelled && victim.st.st_nlink <= 2 && !victim.node->is_unlinked)
        block_estimates_forget(posix->estimates, &victim.node->inode->gfid);
    parent_touch(posix, &parent, call, in->xdata, &out->postparent);
    return 0;
}
POSIX_HOP(unlink)

int entry_remove_file(struct posix *posix, int dir, const gfid_t *parent, const char *name)
{
    static const struct call nobody = { .pid = PID_TRASH };
    VICTIM victim = {
        .posix = posix, .dir = dir, .parent_gfid = parent, .name = name, .keeper = -1,
    };

    int ret = victim_find(&victim);
    if (ret < 0)
        return ret;
    return victim.is_labelled ? unlink_labelled(&victim, &nobody, NULL)
                              : env_unlinkat(dir, name, 0);
}

/* --- RMDIR ------------------------------------------------------------------------------------ */
static int remove_tree(struct victim *victim)
{
    struct posix *posix = victim->posix;
    char name[UUID_TEXT_SIZE];
    gfid_t fresh = victim->gfid;

    int ret = env_rename_noreplace(victim->object.at, victim->name, posix->landfill_fd,
                                   gfid_format(&fresh, name));
    if (ret != -EEXIST)
        return ret;
    gfid_generate(&fresh); /* an older one of that gfid still waits for the janitor */
    return env_rename_noreplace(victim->object.at, victim->name, posix->landfill_fd,
                                gfid_format(&fresh, name));
}

static int remove_empty(struct victim *victim)
{
    int ret = env_unlinkat(victim->object.at, victim->name, AT_REMOVEDIR);
    if (ret != -ENOTEMPTY && ret != -EEXIST)
        return ret;
    clear_directory(victim->posix, victim->object.at, victim->name);
    return env_unlinkat(victim->object.at, victim->name, AT_REMOVEDIR);
}

static int rmdir_work(struct posix *posix, struct call *call, const struct rmdir_args *in,
                      struct rmdir_reply *out)
{
    PARENT parent = {};
    int ret = parent_begin(posix, in->parent, in->name, &parent, &out->preparent);
    if (ret < 0)
        return ret;
    VICTIM victim = {
        .posix = posix, .dir = parent.dir->fd, .parent_gfid = &in->parent->gfid,
        .name = in->name, .keeper = -1,
    };
    STRIPES_HELD held = names_lock(posix, &in->parent->gfid, in->name);
    ret = victim_find(&victim) ?: victim_announce(&victim, call);
    if (ret < 0)
        return ret;
    if (!S_ISDIR(victim.st.st_mode))
        return -ENOTDIR;
    const struct quarantine_place place = victim_place(&victim);
    if (in->flags)
        quarantine_note_origin(posix, call, &place, NULL);
    {
        REMOVAL(posix);
        ret = in->flags && victim.is_labelled ? remove_tree(&victim) : remove_empty(&victim);
    }
    if (ret < 0)
        return ret == -EEXIST ? -ENOTEMPTY : ret;
    if (victim.is_labelled) {
        STRIPES_HELD inode_held = inodes_lock(posix, &victim.gfid, NULL);
        handle_unlink_dir(posix, &victim.gfid, &in->parent->gfid, in->name);
        node_reset(posix, victim.node);
    }
    parent_touch(posix, &parent, call, in->xdata, &out->postparent);
    return 0;
}
POSIX_HOP(rmdir)

/* --- LINK ------------------------------------------------------------------------------------- */
static int add_name(struct posix *posix, struct located *located, const struct parent *parent,
                    const struct link_args *in)
{
    int64_t links_max = posix->max_hardlinks;

    located->object.moved = NULL; /* a file that has lost its last name gets no new one */
    int ret = object_stat(&located->object, &located->st);
    if (ret < 0)
        return ret == -ENOENT ? -ESTALE : ret;
    if (links_max > 0 && (int64_t)located->st.st_nlink > links_max)
        return -EMLINK;
    ret = object_link(&located->object, parent->dir->fd, in->newname);
    if (ret < 0)
        return ret;
    gfid2path_add(posix, &located->object, &in->newparent->gfid, in->newname);
    pgfid_add(posix, &located->object, &in->newparent->gfid, 1);
    return object_stat(&located->object, &located->st);
}

static int link_work(struct posix *posix, struct call *call, const struct link_args *in,
                     struct link_reply *out)
{
    LOCATED located = {};
    PARENT parent = {};

    int ret = posix_room(posix, call, in->xdata);
    if (ret == 0)
        ret = parent_begin(posix, in->newparent, in->newname, &parent, &out->preparent);
    if (ret == 0)
        ret = locate(posix, in->inode, &located);
    if (ret < 0)
        return ret;
    if (S_ISDIR(located.st.st_mode))
        return -EPERM;
    if (located.is_unlinked) /* link(2) says ENOENT of a file without a name; who took it from a
                              * name that means another by now looks again */
        return call->client && !inode_is_open_by(in->inode, call->client) ? -ESTALE : -ENOENT;
    STRIPES_HELD held = names_lock(posix, &in->newparent->gfid, in->newname);
    linkto_replace(posix, parent.dir->fd, &in->newparent->gfid, in->newname, in->xdata);
    ret = entry_clear(posix, parent.dir->fd, in->newname, false);
    if (ret < 0)
        return ret;
    STRIPES_HELD inode_held = inodes_lock(posix, &in->inode->gfid, NULL);
    posix->linked_until_ns = env_now_ns() + LINK_UNSYNCED_NS;
    ret = add_name(posix, &located, &parent, in);
    if (ret < 0)
        return ret;
    mdata_touch(posix, located.node, call, in->xdata, TIMES_CTIME);
    node_changed(located.node);
    located_iatt(posix, &located, &out->stat);
    parent_touch(posix, &parent, call, in->xdata, &out->postparent);
    return 0;
}
POSIX_HOP(link)

/* --- RENAME ----------------------------------------------------------------------------------- */
struct move {
    struct posix *posix;
    struct call *call;
    const struct rename_args *in;
    uint32_t flags;           /* of renameat2(2) */
    struct parent from, to;
    struct victim old, new;
};

static void move_fini(struct move *move)
{
    victim_fini(&move->old);
    victim_fini(&move->new);
    parent_fini(&move->from);
    parent_fini(&move->to);
}
#define MOVE __attribute__((cleanup(move_fini))) struct move

static bool is_same_object(const struct move *move)
{
    return move->new.exists && move->old.st.st_ino == move->new.st.st_ino &&
           move->old.st.st_dev == move->new.st.st_dev;
}

/* Backups skip the trash's directories by their gfids, so these never leave it, and no other
 * directory enters it. After EXDEV, mv copies. */
static bool moves_trash_directory(const struct move *move)
{
    const struct victim *moved = &move->old;
    const gfid_t *to = move->new.parent_gfid;

    if (!S_ISDIR(moved->st.st_mode) || move->call->pid == PID_SELF_HEAL)
        return false;
    return trash_is_inner(to) || trash_is_inner(&moved->gfid) ||
           (trash_owns(&moved->gfid) && !gfid_is_root(to));
}

/* What rename(2) would refuse is refused before anything is taken apart. */
static int move_check(struct move *move)
{
    int ret = victim_find(&move->old);
    if (ret < 0)
        return ret;
    ret = victim_find(&move->new) ?: victim_announce(&move->new, move->call);
    if (moves_trash_directory(move) ||
        ((move->flags & RENAME_EXCHANGE) && trash_owns(move->old.parent_gfid)))
        return -EXDEV;
    if (ret == 0 && !move->new.is_labelled) {
        ret = entry_clear(move->posix, move->to.dir->fd, move->in->newname, false);
        move->new.exists = ret != 0;
        ret = ret == 0 ? -ENOENT : ret == -EEXIST ? 0 : ret;
    }
    if (ret == -ENOENT)
        return move->flags & RENAME_EXCHANGE ? ret : 0;
    if (ret < 0)
        return ret;
    if (move->flags & RENAME_NOREPLACE)
        return -EEXIST;
    if (move->flags & RENAME_EXCHANGE) /* what was put here by hand has to be looked up first */
        return move->old.is_labelled && move->new.is_labelled ? 0 : -EBUSY;
    if (!move->new.is_labelled || is_same_object(move))
        return 0;
    bool from_dir = S_ISDIR(move->old.st.st_mode), to_dir = S_ISDIR(move->new.st.st_mode);
    if (from_dir != to_dir)
        return from_dir ? -ENOTDIR : -EISDIR;
    if (to_dir && !directory_is_empty(move->to.dir->fd, move->in->newname)) {
        clear_directory(move->posix, move->to.dir->fd, move->in->newname);
        if (!directory_is_empty(move->to.dir->fd, move->in->newname))
            return -ENOTEMPTY;
    }
    return 0;
}

static int move_names(struct move *move)
{
    REMOVAL(move->posix);
    return env_renameat2(move->from.dir->fd, move->in->oldname, move->to.dir->fd,
                         move->in->newname, 0);
}

/* What the overwritten name leaves: one name less, or nothing. */
static int bury_target(struct move *move)
{
    struct victim *target = &move->new;

    if (!target->exists || !target->is_labelled || S_ISDIR(target->st.st_mode))
        return 0;
    if (target->is_last)
        return leave_handle(target);
    gfid2path_remove(move->posix, &target->object, &move->in->newparent->gfid, move->in->newname);
    pgfid_add(move->posix, &target->object, &move->in->newparent->gfid, -1);
    return 0;
}

static void target_gone(struct move *move)
{
    struct victim *target = &move->new;

    if (!target->exists || !target->is_labelled)
        return;
    if (S_ISDIR(target->st.st_mode)) {
        handle_unlink_dir(move->posix, &target->gfid, &move->in->newparent->gfid,
                          move->in->newname);
        node_reset(move->posix, target->node);
        return;
    }
    victim_gone(target);
    if (!target->is_last || target->node->is_unlinked)
        mdata_touch(move->posix, target->node, move->call, move->in->xdata, TIMES_CTIME);
}

/* What a file knows of its names. */
static void names_follow(struct posix *posix, const struct object *moved, const struct victim *from,
                         const struct victim *to)
{
    gfid2path_remove(posix, moved, from->parent_gfid, from->name);
    gfid2path_add(posix, moved, to->parent_gfid, to->name);
    pgfid_add(posix, moved, from->parent_gfid, -1);
    pgfid_add(posix, moved, to->parent_gfid, 1);
}

static int move_file(struct move *move)
{
    struct object moved = object_at(move->to.dir->fd, move->in->newname);

    int ret = bury_target(move);
    if (ret == 0)
        ret = move_names(move);
    if (ret < 0) {
        if (move->new.exists && move->new.is_last)
            keep_no_more(&move->new);
        return ret;
    }
    if (move->old.is_labelled)
        names_follow(move->posix, &moved, &move->old, &move->new);
    return 0;
}

/* Without a handle a directory is found again by its name; with a wrong one by nobody. So the
 * handle goes first and comes back last; who misses it meanwhile waits for dir_rename. */
static int move_directory(struct move *move)
{
    const struct rename_args *in = move->in;
    struct posix *posix = move->posix;

    if (!move->old.is_labelled)
        return move_names(move);
    pthread_mutex_lock(&posix->dir_rename);
    int ret = handle_move_begin(posix, &move->old.gfid, &in->newparent->gfid, in->newname);
    if (ret == 0) {
        ret = move_names(move);
        handle_move_end(posix, &move->old.gfid, &in->newparent->gfid, in->newname, ret == 0);
    }
    pthread_mutex_unlock(&posix->dir_rename);
    return ret;
}

/* RENAME_EXCHANGE: two moves at once. Without a handle, for a moment, a directory is found by its
 * name. */
static int exchange(struct move *move)
{
    struct posix *posix = move->posix;
    struct victim *each[2] = { &move->old, &move->new };
    unsigned begun = 0;
    int ret = 0;

    pthread_mutex_lock(&posix->dir_rename);
    for (; begun < 2 && ret == 0; begun += ret == 0)
        if (S_ISDIR(each[begun]->st.st_mode))
            ret = handle_move_begin(posix, &each[begun]->gfid, each[!begun]->parent_gfid,
                                    each[!begun]->name);
    if (ret == 0) {
        REMOVAL(posix);
        ret = env_renameat2(move->old.dir, move->old.name, move->new.dir, move->new.name,
                            RENAME_EXCHANGE);
    }
    for (unsigned i = 0; i < begun; i++)
        if (S_ISDIR(each[i]->st.st_mode))
            handle_move_end(posix, &each[i]->gfid, each[!i]->parent_gfid, each[!i]->name, ret == 0);
    pthread_mutex_unlock(&posix->dir_rename);
    for (unsigned i = 0; i < 2 && ret == 0; i++) {
        struct object moved = object_at(each[!i]->dir, each[!i]->name);
        if (!S_ISDIR(each[i]->st.st_mode))
            names_follow(posix, &moved, each[i], each[!i]);
    }
    if (ret == 0) {
        mdata_touch(posix, move->new.node, move->call, move->in->xdata, TIMES_CTIME);
        node_changed(move->new.node);
    }
    return ret;
}

static int move_stats(struct move *move, struct rename_reply *out)
{
    struct object moved = object_at(move->to.dir->fd, move->in->newname);

    parent_touch(move->posix, &move->from, move->call, move->in->xdata, &out->postoldparent);
    if (move->to.node == move->from.node) /* a second stamp would move the times on again */
        out->postnewparent = out->postoldparent;
    else
        parent_touch(move->posix, &move->to, move->call, move->in->xdata, &out->postnewparent);
    if (!move->old.node)
        return 0;
    mdata_touch(move->posix, move->old.node, move->call, move->in->xdata, TIMES_CTIME);
    /* This ctime orders the trash: after a crash, its newest entries would pass for the oldest. */
    if (trash_is_inner(move->new.parent_gfid))
        mdata_store(move->posix, move->old.node);
    node_changed(move->old.node);
    return stat_iatt(move->posix, move->old.node, &moved, &out->stat);
}

static int move_locked(struct move *move, struct rename_reply *out)
{
    bool has_target = move->new.exists && move->new.is_labelled;
    STRIPES_HELD held =
        inodes_lock(move->posix, &move->old.gfid, has_target ? &move->new.gfid : NULL);

    move->old.is_moved = true;
    int ret = victim_settle(&move->old);
    if (ret == 0 && has_target)
        ret = victim_settle(&move->new);
    if (ret < 0)
        return ret;
    if (is_same_object(move)) /* two names of one file: rename(2) does nothing, and is content */
        return move->old.node ? stat_iatt(move->posix, move->old.node, &move->old.object,
                                          &out->stat)
                              : 0;
    if (move->flags & RENAME_EXCHANGE) {
        ret = exchange(move);
        return ret < 0 ? ret : move_stats(move, out);
    }
    const struct quarantine_place place = victim_place(&move->old);
    quarantine_note_origin(move->posix, move->call, &place, move->new.parent_gfid);
    ret = S_ISDIR(move->old.st.st_mode) ? move_directory(move) : move_file(move);
    if (ret < 0)
        return ret;
    target_gone(move);
    return move_stats(move, out);
}

static int rename_work(struct posix *posix, struct call *call, const struct rename_args *in,
                       struct rename_reply *out)
{
    MOVE move = {
        .posix = posix, .call = call, .in = in, .flags = rename_flags(in),
        .old = { .posix = posix, .parent_gfid = &in->oldparent->gfid, .name = in->oldname,
                 .keeper = -1 },
        .new = { .posix = posix, .parent_gfid = &in->newparent->gfid, .name = in->newname,
                 .keeper = -1 },
    };

    int ret = parent_begin(posix, in->oldparent, in->oldname, &move.from, &out->preoldparent);
    if (ret == 0 && in->newparent == in->oldparent) {
        ret = posix_check_name(in->newparent, in->newname);
        move.to = move.from;
        desc_ref(move.to.dir);
        out->prenewparent = out->preoldparent;
    } else if (ret == 0) {
        ret = parent_begin(posix, in->newparent, in->newname, &move.to, &out->prenewparent);
    }
    if (ret < 0)
        return ret;
    move.old.dir = move.from.dir->fd;
    move.new.dir = move.to.dir->fd;
    out->postoldparent = out->preoldparent;
    out->postnewparent = out->prenewparent;
    STRIPES_HELD held = names_lock2(posix, &in->oldparent->gfid, in->oldname,
                                    &in->newparent->gfid, in->newname);
    ret = move_check(&move);
    /* The first step of distribute's replacement, and the one that puts the winner in place. */
    if (ret == 0 && move.new.exists &&
        (is_same_object(&move) || move.new.st.st_mode == LINKTO_MODE))
        replacing_note(posix, call, &in->newparent->gfid, in->newname);
    return ret < 0 ? ret : move_locked(&move, out);
}
POSIX_HOP(rename)
