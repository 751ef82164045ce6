/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "glusterfs_client.h"

#include <fcntl.h>

#include "../trace.h"
#include "xlators/cluster/replicate/replicate.h"

enum {
    GLUSTERFS_PID = 77,
};

struct transaction {
    struct replicate *rep;
    struct cluster_view view;
    struct inode *inode;
    struct writev_args write;
    struct readv_args read;
    struct readv_reply *reply;
    int ret;
};

static int without_session(struct xlator *xl, struct call *call, enum fop op, const void *args,
                           void *reply)
{
    if (call->pid != GLUSTERFS_PID)
        return request_serve(xl, call, op, args, reply);
    struct client *client = call->client;
    const char *session = TAKE(client->session);
    const int ret = request_serve(xl, call, op, args, reply);
    client->session = session;
    return ret;
}

/* Adds to the dirty counter, and blames the bricks that are not among these. */
static struct fanout *marks_change(struct transaction *txn, brick_set bricks, int32_t dirty)
{
    struct mark_delta delta = { .dirty[MARK_DATA] = dirty };

    for_each_brick(i, dirty < 0 ? txn->rep->cluster.all & ~bricks : 0)
        delta.pending[i][MARK_DATA] = 1;
    AUTO(dict) marks = marks_encode(txn->rep, &delta);
    return view_fanout(&txn->view, bricks, FOP_XATTROP,
                       &(struct xattrop_args){ .inode = txn->inode, .dict = marks });
}

static brick_set sources_in(const struct transaction *txn, const struct fanout *pre_op)
{
    struct marks marks = { 0 };

    for_each_brick(i, legs_succeeded(pre_op))
        marks_parse(txn->rep, &marks, i, pre_op->leg[i].reply.xattrop.dict);
    return marks.known & txn->rep->cluster.data_bricks & ~marks_blamed(&marks, MARK_DATA);
}

static int locked_write(struct transaction *txn)
{
    const struct cluster *cluster = &txn->rep->cluster;
    AUTO(fanout) pre_op = marks_change(txn, txn->view.members, 1);
    const brick_set sources = sources_in(txn, pre_op), marked = legs_succeeded(pre_op);

    if (!cluster_is_quorum(cluster, marked) || !sources)
        return -ENOTCONN;
    AUTO(fanout) written = view_fanout(&txn->view, marked, FOP_WRITEV, &txn->write);
    brick_set good = 0;
    for_each_brick(i, legs_succeeded(written))
        good |= written->leg[i].ret == (int)txn->write.payload.bytes ? BRICK_BIT(i) : 0;
    if (!cluster_is_quorum(cluster, good) || !(good & sources))
        return -ENOTCONN; /* the copies stay dirty */
    AUTO(fanout)
    synced = view_fanout(&txn->view, good, FOP_FSYNC, &(struct fsync_args){ .fd = txn->write.fd });
    good = legs_succeeded(synced);
    if (!cluster_is_quorum(cluster, good) || !(good & sources))
        return -ENOTCONN;
    AUTO(fanout) post_op = marks_change(txn, good, -1);
    return cluster_is_quorum(cluster, legs_succeeded(post_op)) ? 0 : -ENOTCONN;
}

static void transact(void *arg)
{
    struct transaction *txn = arg;
    AUTO(fd) fd = txn->write.fd = fd_anonymous(txn->inode);
    struct cluster_lock lock = replica_lock_of(txn->rep, txn->inode, MARK_DATA);

    txn->write.flags = O_WRONLY;
    txn->view = view_internal(&txn->rep->cluster, GLUSTERFS_PID);
    txn->ret = view_lock(&txn->view, &lock);
    if (txn->ret < 0)
        return;
    txn->ret = locked_write(txn);
    view_unlock(&txn->view, &lock);
}

static void read_in_turn(void *arg)
{
    struct transaction *txn = arg;
    AUTO(fd) fd = txn->read.fd = fd_anonymous(txn->inode);
    const unsigned count = bricks_count(txn->rep->cluster.data_bricks), start = chance(count);

    txn->view = view_internal(&txn->rep->cluster, GLUSTERFS_PID);
    txn->ret = -ENOTCONN;
    for (unsigned i = 0; i < count && txn->ret < 0; i++) {
        readv_reply_fini(txn->reply);
        if (txn->view.members & BRICK_BIT((start + i) % count))
            txn->ret = view_send(&txn->view, (start + i) % count, FOP_READV, &txn->read,
                                 txn->reply);
    }
}

static int client_run(unsigned object, void (*fn)(void *), struct transaction txn)
{
    const struct program *program = &second.client->program;

    txn.rep = graph_find(program_graph(program), VOLUME "-replicate-0")->state;
    txn.inode = app_inode(&second, object);
    request_hook = without_session;
    demand(host_call(program->host, fn, &txn), "GlusterFS's client");
    return txn.ret;
}

int glusterfs_client_write(unsigned object, const struct writev_args *args)
{
    return client_run(object, transact, (struct transaction){ .write = *args });
}

int glusterfs_client_read(unsigned object, const struct readv_args *args, struct readv_reply *reply)
{
    return client_run(object, read_in_turn, (struct transaction){ .read = *args, .reply = reply });
}
