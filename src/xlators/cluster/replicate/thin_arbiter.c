/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The client of a thin arbiter, which records which of two bricks is out of date. Nothing is cached
 * here, so GlusterFS's notification lock is not needed. */
#include <fcntl.h>

#include "xlators/cluster/replicate/replicate.h"

#define MODIFY_DOMAIN "afr.ta.dom-modify"

enum {
    ARBITER = 2
}; /* its index among the children */

static int look_up(struct thin_arbiter *arbiter, struct inode *root)
{
    const struct lookup_args in = {
        .parent = root,
        .name = replicate_of(arbiter->view.cluster)->pending_key[ARBITER],
    };
    struct lookup_reply out = { 0 };
    int ret = view_send(&arbiter->view, ARBITER, FOP_LOOKUP, &in, &out);

    if (ret >= 0) {
        arbiter->file = inode_get(root->table, &out.stat.gfid);
        ret = arbiter->file ? 0 : -ENOMEM;
    }
    lookup_reply_fini(&out);
    return ret;
}

static int create(struct thin_arbiter *arbiter, struct inode *root)
{
    AUTO(dict) xdata = gfid_request();
    AUTO(fd) fd = fd_new(NULL, O_RDWR, 0);
    const struct create_args in = {
        .parent = root,
        .fd = fd,
        .flags = O_RDWR | O_CREAT | O_EXCL,
        .mode = S_IFREG | 0664,
        .name = replicate_of(arbiter->view.cluster)->pending_key[ARBITER],
        .xdata = xdata,
    };
    struct create_reply out = { 0 };
    int ret = xdata && fd ? view_send(&arbiter->view, ARBITER, FOP_CREATE, &in, &out) : -ENOMEM;

    create_reply_fini(&out);
    return ret == -EEXIST ? 0 : ret;
}

static int find_file(struct replicate *rep, struct thin_arbiter *arbiter)
{
    AUTO(inode) root = inode_get(rep->cluster.xl->graph->inodes, &gfid_root);

    assert(rep->cluster.count == ARBITER);
    *arbiter = (struct thin_arbiter){ .view = view_internal(&rep->cluster, PID_NO_ROOT_SQUASH) };
    arbiter->view.link[ARBITER] = xlator_link(rep->cluster.xl->children[ARBITER]);
    if (!arbiter->view.link[ARBITER].connection)
        return -ENOTCONN;
    int ret = root ? look_up(arbiter, root) : -ENOMEM;
    if (ret != -ENOENT)
        return ret;
    ret = create(arbiter, root);
    return ret < 0 ? ret : look_up(arbiter, root);
}

static int set_lock(struct thin_arbiter *arbiter, uint32_t cmd, uint32_t type)
{
    const struct inodelk_args in = {
        .inode = arbiter->file,
        .cmd = cmd,
        .type = type,
        .lock.type = type,
        .domain = MODIFY_DOMAIN,
    };
    struct inodelk_reply out = { 0 };
    int ret = view_send(&arbiter->view, ARBITER, FOP_INODELK, &in, &out);

    inodelk_reply_fini(&out);
    return ret;
}

int thin_arbiter_add(struct thin_arbiter *arbiter, const struct mark_delta *delta)
{
    struct replicate *rep = replicate_of(arbiter->view.cluster);
    AUTO(dict) dict = marks_encode(rep, delta);
    const struct xattrop_args in = { .inode = arbiter->file, .dict = dict };
    struct xattrop_reply out = { 0 };
    struct marks marks = { 0 };

    if (!dict)
        return -ENOMEM;
    dict_remove(dict, rep->dirty_key);
    int ret = view_send(&arbiter->view, ARBITER, FOP_XATTROP, &in, &out);
    if (ret >= 0) {
        marks_parse(rep, &marks, ARBITER, out.dict);
        memcpy(arbiter->pending, marks.pending[ARBITER], sizeof(arbiter->pending));
    }
    xattrop_reply_fini(&out);
    return MIN(ret, 0);
}

int thin_arbiter_begin(struct replicate *rep, struct thin_arbiter *arbiter)
{
    int ret = find_file(rep, arbiter);

    if (ret == 0)
        ret = set_lock(arbiter, LOCK_CMD_WAIT, RANGE_WRITE);
    if (ret < 0)
        return ret;
    arbiter->is_locked = true;
    return thin_arbiter_add(arbiter, &(struct mark_delta){ 0 });
}

void thin_arbiter_end(struct thin_arbiter *arbiter)
{
    const struct cluster_view *view = &arbiter->view;

    if (arbiter->is_locked && set_lock(arbiter, LOCK_CMD_TRY, RANGE_UNLOCK) < 0)
        xlator_disconnect(view->cluster->xl->children[ARBITER], view->link[ARBITER].connection);
    arbiter->is_locked = false;
    inode_unref(TAKE(arbiter->file));
}

int thin_arbiter_query(struct replicate *rep, brick_set *ret_blamed)
{
    struct thin_arbiter arbiter;
    int ret = find_file(rep, &arbiter);

    if (ret == 0)
        ret = thin_arbiter_add(&arbiter, &(struct mark_delta){ 0 });
    *ret_blamed = 0;
    for (unsigned i = 0; i < ARBITER; i++)
        for (unsigned kind = 0; kind < MARK_KINDS; kind++)
            if (arbiter.pending[i][kind])
                *ret_blamed |= BRICK_BIT(i);
    thin_arbiter_end(&arbiter);
    return ret;
}
