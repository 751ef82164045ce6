/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* An operation on names, sent to a brick that did not live, or was not reached, to answer. Doing it
 * again would fail where it was done: so what is there now is compared with what was asked for.
 *
 *   create, mkdir, mknod, symlink   exists, with the gfid that we gave to the new file, perhaps
 *                                   under a name that somebody gave it since, or open and without
 *                                   one: done
 *   link                            exists, and is the inode: done
 *   unlink, rmdir                   gone, or another file's name now: done
 *   rename                          the new name is the file's, or the old one another's: done;
 *                                   an exchange of names needs to know whose they were
 *   setxattr that must create       there, with our value: done */
#include "xlators/protocol/client/calls/judge.h"

#include <errno.h>
#include <stdio.h>

#include "fop/rename_flags.h"
#include "xlators/protocol/client/calls/bulk.h"
#include "xlators/protocol/client/calls/names.h"
#include "xlators/protocol/client/files/unsynced.h"

#define GFID_KEY "gfid-req" /* the gfid that a new file is to have */

static struct dict *birth_xdata(enum fop op, const void *args)
{
    switch (op) {
    case FOP_CREATE:
        return ((const struct create_args *)args)->xdata;
    case FOP_MKDIR:
        return ((const struct mkdir_args *)args)->xdata;
    case FOP_MKNOD:
        return ((const struct mknod_args *)args)->xdata;
    case FOP_SYMLINK:
        return ((const struct symlink_args *)args)->xdata;
    default:
        return NULL;
    }
}

bool judge_can(enum fop op, const void *args)
{
    switch (op) {
    case FOP_CREATE: case FOP_MKDIR: case FOP_MKNOD: case FOP_SYMLINK:
        return dict_get(birth_xdata(op, args), GFID_KEY) != NULL;
    case FOP_LINK: case FOP_UNLINK: case FOP_RMDIR: case FOP_RENAME:
        return true;
    case FOP_SETXATTR:
        return ((const struct setxattr_args *)args)->flags != 0;
    default:
        return false;
    }
}

/* --- what is there ---------------------------------------------------------------------------- */

struct judge {
    struct remote *remote;
    struct call *call;
    const struct visit *visit;
    enum fate fate;
};

/* The gfid behind a name; gfid_null: there is none. -errno: nobody knows. */
static int look_up(struct judge *judge, struct inode *parent, const char *name,
                   struct lookup_reply *out)
{
    const struct lookup_args in = { .parent = parent, .name = name };
    int ret = remote_exchange(judge->remote, judge->call, FOP_LOOKUP, &in, NULL,
                              judge->visit->generation, out, &judge->fate);
    if (ret == -ENOENT)
        out->stat.gfid = gfid_null;
    return ret == -ENOENT ? 0 : MIN(ret, 0);
}

static int gfid_behind(struct judge *judge, struct inode *parent, const char *name,
                       gfid_t *ret_gfid)
{
    struct lookup_reply found = { 0 };
    int ret = look_up(judge, parent, name, &found);
    *ret_gfid = found.stat.gfid;
    lookup_reply_fini(&found);
    return ret;
}

/* The attributes of a directory as they are now stand for those before and after. */
static void see_parent(struct judge *judge, struct inode *parent, struct iatt *pre,
                       struct iatt *post)
{
    struct stat_reply out = { 0 };
    enum fate fate; /* without an answer they are unknown: all zero */
    const struct stat_args in = { .inode = parent };
    if (remote_exchange(judge->remote, judge->call, FOP_STAT, &in, NULL, judge->visit->generation,
                        &out, &fate) >= 0)
        *pre = *post = out.stat;
    stat_reply_fini(&out);
}

/* --- new names -------------------------------------------------------------------------------- */

/* The file that we made has no number yet on this connection. */
static int open_created(struct judge *judge, const struct create_args *in, const gfid_t *gfid)
{
    AUTO(inode) inode = inode_get(judge->remote->xl->graph->inodes, gfid);
    if (!inode)
        return -ENOMEM;
    fd_bind(in->fd, inode);
    int64_t number;
    int ret = remote_fd_number(judge->remote, judge->call, FOP_FSTAT, in->fd,
                               judge->visit->generation, &number);
    if (ret == -ENOTCONN)
        judge->fate = LOST;
    return ret;
}

static void fill_born(struct judge *judge, enum fop op, const void *args, void *reply,
                      const struct iatt *stat)
{
    struct inode *parent = fop_subject(op, args);
    struct create_reply *create = reply;
    struct mkdir_reply *mkdir = reply;
    struct mknod_reply *mknod = reply;
    struct symlink_reply *symlink = reply;
    struct link_reply *link = reply;
    switch (op) {
    case FOP_CREATE:
        create->stat = *stat;
        return see_parent(judge, parent, &create->preparent, &create->postparent);
    case FOP_MKDIR:
        mkdir->stat = *stat;
        return see_parent(judge, parent, &mkdir->preparent, &mkdir->postparent);
    case FOP_MKNOD:
        mknod->stat = *stat;
        return see_parent(judge, parent, &mknod->preparent, &mknod->postparent);
    case FOP_SYMLINK:
        symlink->stat = *stat;
        return see_parent(judge, parent, &symlink->preparent, &symlink->postparent);
    default:
        link->stat = *stat;
        return see_parent(judge, ((const struct link_args *)args)->newparent, &link->preparent,
                          &link->postparent);
    }
}

/* The new file under a name that somebody else has given it since, or without any. */
static int look_up_moved(struct judge *judge, const gfid_t *gfid, struct lookup_reply *out)
{
    AUTO(inode) inode = inode_get(judge->remote->xl->graph->inodes, gfid);
    if (!inode)
        return -ENOMEM;
    AUTO(dict) xdata = dict_new();
    if (!xdata || dict_set_int(xdata, "unlinked-lookup", 1) < 0)
        return -ENOMEM;
    const struct lookup_args in = { .inode = inode, .name = "", .xdata = xdata };
    lookup_reply_fini(out);
    *out = (struct lookup_reply){ 0 };
    return MIN(remote_exchange(judge->remote, judge->call, FOP_LOOKUP, &in, NULL,
                               judge->visit->generation, out, &judge->fate), 0);
}

/* What was made the first time; -EEXIST: nothing was. */
static int find_born(struct judge *judge, enum fop op, const void *args, struct lookup_reply *out)
{
    const struct link_args *link = args;
    gfid_t wanted;
    if (op == FOP_LINK)
        wanted = link->inode->gfid;
    else if (dict_get_gfid(birth_xdata(op, args), GFID_KEY, &wanted) < 0)
        return -EEXIST;
    int ret = look_up(judge, op == FOP_LINK ? link->newparent : fop_subject(op, args),
                      fop_subject_name(op, args), out);
    if (ret < 0 || gfid_equal(&out->stat.gfid, &wanted))
        return ret;
    if (op != FOP_LINK) /* no other file has that gfid */
        ret = look_up_moved(judge, &wanted, out);
    return ret == -ENOTCONN || (ret == 0 && gfid_equal(&out->stat.gfid, &wanted)) ? ret : -EEXIST;
}

/* `result` is why the second try failed. It stands unless the first one was heard. */
static int judge_born(struct judge *judge, enum fop op, const void *args, void *reply, int result)
{
    struct lookup_reply found = { 0 };
    int ret = find_born(judge, op, args, &found);
    if (ret == -EEXIST)
        ret = result;
    else if (ret == 0 && op == FOP_CREATE)
        ret = open_created(judge, args, &found.stat.gfid);
    if (ret == 0) {
        fill_born(judge, op, args, reply, &found.stat);
        remote_note_names(judge->remote, op, args, reply);
        unsynced_note(judge->remote, op, args, judge->visit->boot);
    }
    lookup_reply_fini(&found);
    return ret;
}

/* --- names that go ---------------------------------------------------------------------------- */

/* 1: it was done; 0: it was not, or nobody knows whose name it was. */
static int is_gone(struct judge *judge, struct inode *parent, const char *name)
{
    gfid_t was, is;
    int ret = gfid_behind(judge, parent, name, &is);
    if (ret < 0 || gfid_is_null(&is))
        return ret < 0 ? ret : 1;
    return names_find(judge->remote->names, &parent->gfid, name, &was) && !gfid_equal(&was, &is);
}

static int is_renamed(struct judge *judge, const struct rename_args *in)
{
    gfid_t was, is, at_new;
    int ret = gfid_behind(judge, in->oldparent, in->oldname, &is);
    if (ret == -ESTALE) /* the directory that it left has been removed since */
        is = gfid_null;
    else if (ret < 0)
        return ret;
    bool is_known = names_find(judge->remote->names, &in->oldparent->gfid, in->oldname, &was);
    if (!is_known && (rename_flags(in) & RENAME_EXCHANGE))
        return -EIO; /* a second time it would be undone */
    if (!gfid_is_null(&is))
        return is_known && !gfid_equal(&was, &is);
    ret = gfid_behind(judge, in->newparent, in->newname, &at_new);
    if (ret < 0)
        return ret;
    /* Who renames has seen the old name, or he would not ask. */
    return is_known ? gfid_equal(&was, &at_new) : !gfid_is_null(&at_new);
}

static int judge_gone(struct judge *judge, enum fop op, const void *args, void *reply)
{
    const struct rename_args *rename = args;
    struct rename_reply *renamed = reply;
    struct unlink_reply *unlinked = reply;
    struct rmdir_reply *removed = reply;
    struct lookup_reply found = { 0 };
    int ret = op == FOP_RENAME ? is_renamed(judge, rename)
                               : is_gone(judge, fop_subject(op, args), fop_subject_name(op, args));
    if (ret <= 0)
        return ret;
    if (op == FOP_RENAME) {
        (void)look_up(judge, rename->newparent, rename->newname, &found); /* else all zero */
        renamed->stat = found.stat;
        lookup_reply_fini(&found);
        remote_note_names(judge->remote, op, args, reply);
        unsynced_note(judge->remote, op, args, judge->visit->boot);
        see_parent(judge, rename->oldparent, &renamed->preoldparent, &renamed->postoldparent);
        see_parent(judge, rename->newparent, &renamed->prenewparent, &renamed->postnewparent);
        judge->fate = ANSWERED;
    } else if (op == FOP_UNLINK) {
        see_parent(judge, fop_subject(op, args), &unlinked->preparent, &unlinked->postparent);
    } else {
        see_parent(judge, fop_subject(op, args), &removed->preparent, &removed->postparent);
    }
    return 1;
}

/* --- xattrs ----------------------------------------------------------------------------------- */

static bool is_value(const struct dict_value *a, const struct dict_value *b)
{
    return a && b && a->data && b->data && a->bytes == b->bytes &&
           memcmp(a->data, b->data, a->bytes) == 0;
}

static int judge_xattr(struct judge *judge, const struct setxattr_args *in, int result)
{
    const struct dict_value *wanted;
    const char *name = dict_at(in->dict, 0, &wanted);
    struct getxattr_reply out = { 0 };
    if (!name)
        return result;
    const struct getxattr_args get = { .inode = in->inode, .name = name };
    int ret = remote_exchange(judge->remote, judge->call, FOP_GETXATTR, &get, NULL,
                              judge->visit->generation, &out, &judge->fate);
    if (ret >= 0)
        ret = is_value(dict_get(out.dict, name), wanted) ? 0 : result;
    getxattr_reply_fini(&out);
    return ret;
}

/* --- the second time -------------------------------------------------------------------------- */

int judge_again(struct remote *remote, struct call *call, enum fop op, const void *args,
                void *reply, struct visit *visit, enum fate *ret_fate)
{
    struct judge judge = { .remote = remote, .call = call, .visit = visit };
    int ret = 0;
    if (op == FOP_UNLINK || op == FOP_RMDIR || op == FOP_RENAME)
        ret = judge_gone(&judge, op, args, reply);
    *ret_fate = judge.fate;
    if (ret != 0)
        return MIN(ret, 0);
    ret = remote_attempt(remote, call, op, args, reply, visit, ret_fate);
    if (*ret_fate != ANSWERED || ret >= 0)
        return ret;
    if (op == FOP_SETXATTR && ret == -EEXIST)
        ret = judge_xattr(&judge, args, ret);
    else if (ret == -EEXIST || (op == FOP_CREATE && ret == -EACCES)) /* of a mode like 0400 */
        ret = judge_born(&judge, op, args, reply, ret);
    *ret_fate = judge.fate;
    return ret;
}
