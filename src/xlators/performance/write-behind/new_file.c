/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/performance/write-behind/new_file.h"

#include <sys/stat.h>

#include "fop/cache_lease.h"
#include "fop/fop_codec.h"
#include "graph/bypass.h"
#include "graph/leases/held_lease.h"

enum {
    SET_ID = S_ISUID | S_ISGID,
    HOLDABLE = VALID_MODE | VALID_UID | VALID_GID | VALID_ATIME | VALID_MTIME,
};

/* A brick that squashes the caller has given the file another owner. */
void new_file_begin(struct write_behind *wb, const struct call *call, const struct create_args *in,
                    const struct create_reply *out)
{
    if (!dict_get(out->xdata, EXPECTS_WRITE_KEY) || wb->pass_through || call->client ||
        call->pid < 0 || (in->fd->flags & (O_DIRECT | O_DSYNC)) || out->stat.uid != call->uid ||
        (out->stat.mode & SET_ID))
        return;
    struct queue *queue = queue_of(wb, in->fd->inode);
    if (queue)
        queue_note_creation(wb, queue, call, in, &out->stat);
}

struct creator_search {
    struct write_behind *wb;
    struct fd *fd;
};

static void look_for_creator(struct fd *fd, void *arg)
{
    struct creator_search *search = arg;
    const struct deferred_errors *errors = slot_get(&fd->slots, search->wb->xl);

    if (errors && errors->has_created && !search->fd)
        search->fd = fd_ref(fd);
}

/* Writes on a leased descriptor would overtake held times. */
static struct fd *creator_of(struct write_behind *wb, struct inode *inode)
{
    struct creator_search search = { .wb = wb };
    struct lease_query query = { .right = BYPASS_WRITE };

    inode_fds_each(inode, look_for_creator, &search);
    AUTO(fd) fd = search.fd;
    AUTO(held_lease) lease = fd ? held_lease_find(first_child(wb->xl), fd, &query) : NULL;
    return lease ? NULL : TAKE(fd);
}

static struct attributes attributes_of(enum fop op, const union fop_args *in)
{
    return op == FOP_SETATTR ? (struct attributes){ in->setattr.valid, in->setattr.stat }
                             : (struct attributes){ in->fsetattr.valid, in->fsetattr.stat };
}

/* The chunk runs with the writer's supplementary groups, which need not be this caller's. */
static bool may_ride(const struct call *call, const struct iatt *before, const struct iatt *after)
{
    return before->uid == call->uid && !((before->mode | after->mode) & SET_ID) &&
           (call->uid == 0 ||
            (after->uid == before->uid && (after->gid == before->gid || after->gid == call->gid)));
}

static int send_as_rider(struct write_behind *wb, struct queue *queue, const struct call *call,
                         const struct attributes *set, struct iatt *ret_stat)
{
    AUTO(riders) riders = queue_add_rider(wb, queue, call, set, SYNC_NONE);
    const int ret = riders ? queue_drain(wb, queue, call, DRAIN_DROP) : 0;

    if (ret < 0 || !riders || !riders->is_delivered)
        return ret;
    *ret_stat = riders->result;
    queue_end_stream(wb, queue);
    return 1;
}

static int set_attributes(struct write_behind *wb, struct queue *queue, struct call *call,
                          enum fop op, const void *args, void *reply)
{
    const struct attributes set = attributes_of(op, args);
    struct iatt before, after;

    if (!set.valid || (set.valid & ~HOLDABLE) || *fop_args_xdata(op, args) || wb->pass_through ||
        !queue_is_new_for(wb, queue, call, &before))
        return 0;
    after = before;
    attributes_apply(&after, &set);
    if (!may_ride(call, &before, &after))
        return 0;
    int ret = 0;
    if (after.mode != before.mode || after.uid != before.uid || after.gid != before.gid) {
        ret = send_as_rider(wb, queue, call, &set, &after);
    } else {
        AUTO(fd) fd = creator_of(wb, fop_subject(op, args));
        ret = fd && queue_attributes(wb, queue, call, fd, &set);
        count_add(&wb->attributes_held, (uint64_t)ret);
    }
    if (ret <= 0)
        return ret;
    if (call->cover) /* no lease covers this reply, and the bricks will choose the ctime */
        cache_cover_lower(&call->cover->attr_until_ns, 0);
    *fop_reply_prestat(op, reply) = before;
    *fop_reply_poststat(op, reply) = after;
    return 1;
}

/* A mount with ACLs checks each SETATTR of a user first. The bricks check it again. */
int new_file_answer(struct write_behind *wb, struct queue *queue, struct call *call, enum fop op,
                    const void *args, void *reply)
{
    if (op == FOP_STAT && call->checks_access)
        return queue_is_new_for(wb, queue, call, fop_reply_stat(op, reply));
    return op == FOP_SETATTR || op == FOP_FSETATTR
               ? set_attributes(wb, queue, call, op, args, reply)
               : 0;
}
