/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/compound.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "fop/call_mark.h"
#include "fop/cluster_keys.h"
#include "fop/compound.h"
#include "fop/fop_codec.h"
#include "fop/lock_commands.h"
#include "fop/range_record.h"
#include "xlators/protocol/server/session.h"

struct compound {
    stage_fn *step;
    struct session *session;
    struct call call;
    struct inode *inode;
    struct dict *xdata;
    const char *domain;
};

/* Never waits for another holder. */
static int set_one_lock(struct compound *compound, const char *start_key, uint32_t type)
{
    enum fop op = dict_get(compound->xdata, start_key) ? FOP_INODELK : FOP_ENTRYLK;
    union fop_args args;
    union fop_reply reply;
    int64_t start, length = 0;

    (void)dict_get_int(compound->xdata, COMPOUND_LENGTH_KEY, &length); /* else to the end */
    if (op == FOP_ENTRYLK)
        args.entrylk = (struct entrylk_args){
            .inode = compound->inode,
            .cmd = type == RANGE_UNLOCK ? ENTRY_CMD_UNLOCK : ENTRY_CMD_TRY,
            .type = RANGE_WRITE,
            .name = dict_get_str(compound->xdata, COMPOUND_NAME_KEY),
            .domain = compound->domain,
            .xdata = compound->xdata,
        };
    else if (dict_get_int(compound->xdata, start_key, &start) == 0 && start >= 0 && length >= 0)
        args.inodelk = (struct inodelk_args){
            .inode = compound->inode,
            .cmd = LOCK_CMD_TRY,
            .type = type,
            .lock = { .type = type, .start = (uint64_t)start, .len = (uint64_t)length },
            .domain = compound->domain,
            .xdata = compound->xdata,
        };
    else
        return -EINVAL;
    sessions_watch_internal(compound->session->server, compound->session);
    memset(&reply, 0, fop_info[op].reply_size);
    int ret = compound->step(compound->session, &compound->call, op, &args, &reply);
    fop_reply_fini(op, &reply);
    return ret;
}

/* Takes both locks or none. */
static int set_lock(struct compound *compound, uint32_t type)
{
    int ret = set_one_lock(compound, COMPOUND_START_KEY, type);

    if (!dict_get(compound->xdata, COMPOUND_SECOND_START_KEY) || (ret < 0 && type != RANGE_UNLOCK))
        return ret;
    int second = set_one_lock(compound, COMPOUND_SECOND_START_KEY, type);
    if (second < 0 && type != RANGE_UNLOCK)
        (void)set_one_lock(compound, COMPOUND_START_KEY, RANGE_UNLOCK); /* or with the connection */
    return ret < 0 ? ret : second;
}

static int acknowledge(struct dict **xdata)
{
    if (!*xdata)
        *xdata = dict_new();
    return *xdata ? dict_set_int(*xdata, COMPOUND_DONE_KEY, 1) : -ENOMEM;
}

/* The client does not expect to hold the lock unless it sees the acknowledgement. */
static int unlock_on_failure(struct compound *compound, int ret)
{
    if (ret < 0)
        (void)set_lock(compound, RANGE_UNLOCK); /* else it ends with the connection */
    return ret;
}

/* An XATTROP or STAT. */
static int lock_and_run(struct compound *compound, enum fop op, const void *args, void *reply)
{
    int ret = set_lock(compound, RANGE_WRITE);

    if (ret < 0)
        return ret;
    ret = compound->step(compound->session, &compound->call, op, args, reply);
    return unlock_on_failure(compound, ret < 0 ? ret : acknowledge(fop_reply_xdata(op, reply)));
}

static int mark_and_unlock(struct compound *compound, const struct xattrop_args *in,
                           struct xattrop_reply *out)
{
    int ret = compound->step(compound->session, &compound->call, FOP_XATTROP, in, out);

    if (ret >= 0 && set_lock(compound, RANGE_UNLOCK) >= 0)
        (void)acknowledge(&out->xdata); /* else the client unlocks again */
    return ret;
}

/* Copies the pairs whose key has the prefix, without it. */
static int copy_pairs(struct dict *to, const struct dict *from, const char *prefix)
{
    const struct dict_value *value;
    const char *key;
    int ret = 0;

    for (uint32_t i = 0; ret == 0 && (key = dict_at(from, i, &value)); i++)
        if (value->type == DICT_PTR && strncmp(key, prefix, strlen(prefix)) == 0)
            ret = dict_set_bytes(to, key + strlen(prefix), value->data, value->bytes);
    return ret;
}

static void mark_fini(struct call_mark *mark)
{
    dict_unref(mark->deltas);
    dict_unref(mark->sums);
}
#define MARK __attribute__((cleanup(mark_fini))) struct call_mark

/* Takes the lock that a request other than XATTROP carries in its xdata, and reads its marks. */
static int lock_embedded(struct compound *compound, struct call_mark *mark)
{
    const struct dict_value *owner = dict_get(compound->xdata, COMPOUND_OWNER_KEY);

    if (!owner || owner->type != DICT_PTR || owner->bytes > sizeof(compound->call.owner.data))
        return -EINVAL;
    mark->inode = compound->inode;
    mark->deltas = dict_new();
    if (!mark->deltas)
        return -ENOMEM;
    compound->call.times = 0;
    compound->call.pid = 0;
    compound->call.owner.bytes = owner->bytes;
    memcpy(compound->call.owner.data, owner->data, owner->bytes);
    compound->call.mark = mark; /* tells the tracker whether the file exists */
    int ret = copy_pairs(mark->deltas, compound->xdata, COMPOUND_MARK_PREFIX)
                  ?: set_lock(compound, RANGE_WRITE);
    compound->call.mark = NULL;
    return ret;
}

static void mark_separately(struct compound *compound, struct call_mark *mark)
{
    AUTO(dict) xdata = dict_new();
    const struct xattrop_args in = { .inode = mark->inode, .dict = mark->deltas, .xdata = xdata };
    struct xattrop_reply out = { 0 };
    int64_t ranges;

    assert(!mark->has_run);
    mark->has_run = true;
    mark->ret = xdata ? 0 : -ENOMEM;
    if (xdata && dict_get(compound->xdata, DURABLE_KEY))
        mark->ret = dict_set_int(xdata, DURABLE_KEY, 1);
    if (mark->ret == 0 && dict_get_int(compound->xdata, RANGES_KEY, &ranges) == 0)
        mark->ret = dict_set_int(xdata, RANGES_KEY, ranges);
    if (mark->ret == 0)
        mark->ret = compound->step(compound->session, &compound->call, FOP_XATTROP, &in, &out);
    mark->sums = TAKE(out.dict);
    xattrop_reply_fini(&out);
}

static bool may_carry_mark(const struct compound *compound, enum fop op)
{
    return (op == FOP_CREATE || op == FOP_MKNOD || op == FOP_SETATTR || op == FOP_FSETATTR) &&
           dict_get(compound->xdata, COMPOUND_MARK_PREFIX MARKS_DIRTY_XATTR) &&
           !dict_get(compound->xdata, DURABLE_KEY);
}

static int step_with_mark(struct compound *compound, struct call_mark *mark, struct call *call,
                          enum fop op, const void *args, void *reply)
{
    mark->carrier = call;
    call->mark = mark;
    int ret = compound->step(compound->session, call, op, args, reply);
    call->mark = NULL;
    return ret;
}

/* Puts the resulting marks and the acknowledgement into the reply, or else unlocks. */
static int report_marks(struct compound *compound, const struct call_mark *mark,
                        struct dict **xdata)
{
    assert(mark->has_run);
    if (mark->ret < 0)
        return unlock_on_failure(compound, mark->ret);
    if (!*xdata)
        *xdata = dict_new();
    int ret = *xdata ? copy_pairs(*xdata, mark->sums, "") : -ENOMEM;

    return unlock_on_failure(compound, ret < 0 ? ret : acknowledge(xdata));
}

/* The file exists either way; without the acknowledgement the client locks it itself. */
static void lock_and_mark_created(struct compound *compound, struct create_reply *out)
{
    MARK mark = { 0 };

    if (lock_embedded(compound, &mark) < 0)
        return;
    mark_separately(compound, &mark);
    (void)report_marks(compound, &mark, &out->xdata);
}

static struct inode *requested_inode(const struct inode *parent, const struct dict *xdata)
{
    gfid_t gfid;

    if (!parent || dict_get_gfid(xdata, "gfid-req", &gfid) < 0 || gfid_is_null(&gfid))
        return NULL;
    return inode_get(parent->table, &gfid);
}

/* The requested gfid is locked before the file exists, so nobody finds a mark without its lock. */
static int lock_create_and_mark(struct compound *compound, struct call *call,
                                const struct create_args *in, struct create_reply *out)
{
    AUTO(inode)
    requested = may_carry_mark(compound, FOP_CREATE) ? requested_inode(in->parent, in->xdata)
                                                     : NULL;
    MARK mark = { .is_for_new_file = true };

    compound->inode = requested;
    const bool is_locked = requested && lock_embedded(compound, &mark) >= 0;
    const int ret = is_locked ? step_with_mark(compound, &mark, call, FOP_CREATE, in, out)
                              : compound->step(compound->session, call, FOP_CREATE, in, out);
    if (ret >= 0 && mark.has_run) {
        (void)report_marks(compound, &mark, &out->xdata); /* else the client locks it itself */
        return ret;
    }
    if (is_locked)
        (void)set_lock(compound, RANGE_UNLOCK); /* else it ends with the connection */
    if (ret >= 0 && (compound->inode = in->fd->inode))
        lock_and_mark_created(compound, out);
    return ret;
}

/* After the mark, so that no crash leaves copies of different lengths without one. */
static void set_length(struct compound *compound, struct mknod_reply *out)
{
    int64_t length;

    if (dict_get_int(compound->xdata, NEW_LENGTH_KEY, &length) < 0 || length <= 0 ||
        out->stat.size != 0 || !gfid_equal(&out->stat.gfid, &compound->inode->gfid))
        return;
    AUTO(dict) xdata = dict_new();
    if (!xdata || (dict_get(compound->xdata, RANGES_KEY) &&
                   dict_set_int(xdata, RANGES_KEY, RANGES_BEGIN) < 0))
        return;
    const struct truncate_args in = { .inode = compound->inode,
                                      .offset = (uint64_t)length,
                                      .xdata = xdata };
    struct truncate_reply extended = { 0 };
    if (compound->step(compound->session, &compound->call, FOP_TRUNCATE, &in, &extended) >= 0) {
        out->stat.size = extended.poststat.size;
        (void)dict_set_int(out->xdata, NEW_LENGTH_KEY, length); /* else the marks stay */
    }
    truncate_reply_fini(&extended);
}

/* Without the acknowledgement, the client locks the new file itself. */
static int lock_mknod_and_mark(struct compound *compound, struct call *call,
                               const struct mknod_args *in, struct mknod_reply *out)
{
    AUTO(inode) requested = S_ISREG(in->mode) ? requested_inode(in->parent, in->xdata) : NULL;
    MARK mark = { .is_for_new_file = true };

    compound->inode = requested;
    const bool is_locked = requested && lock_embedded(compound, &mark) >= 0;
    const int ret = is_locked && may_carry_mark(compound, FOP_MKNOD)
                        ? step_with_mark(compound, &mark, call, FOP_MKNOD, in, out)
                        : compound->step(compound->session, call, FOP_MKNOD, in, out);
    if (!is_locked || unlock_on_failure(compound, ret) < 0)
        return ret;
    if (!mark.has_run)
        mark_separately(compound, &mark);
    if (report_marks(compound, &mark, &out->xdata) == 0 && call_mark_was_clear(&mark))
        set_length(compound, out);
    return ret;
}

/* A file with marks may be in split-brain, which only the client can tell, so skip the change. If
 * the change fails, lock and marks stay. */
static int lock_mark_and_change(struct compound *compound, struct call *call, enum fop op,
                                const void *args, void *reply)
{
    MARK mark = { 0 };
    int ret = lock_embedded(compound, &mark);

    if (ret < 0)
        return ret;
    ret = may_carry_mark(compound, op) ? step_with_mark(compound, &mark, call, op, args, reply)
                                       : -FOP_DECLINED;
    if (!mark.has_run)
        mark_separately(compound, &mark);
    if (ret < 0 && (mark.ret < 0 || !call_mark_was_clear(&mark)))
        ret = -EAGAIN;
    if (ret == -FOP_DECLINED)
        ret = compound->step(compound->session, call, op, args, reply);
    return report_marks(compound, &mark, fop_reply_xdata(op, reply)) ?: ret;
}

int compound_call(stage_fn *step, struct session *session, struct call *call, enum fop op,
                  const void *args, void *reply)
{
    if (op != FOP_XATTROP && op != FOP_CREATE && op != FOP_WRITEV && op != FOP_SETATTR &&
        op != FOP_FSETATTR && op != FOP_MKNOD && op != FOP_STAT)
        return step(session, call, op, args, reply);
    struct dict *xdata = *fop_args_xdata(op, args);
    const char *lock = dict_get_str(xdata, COMPOUND_LOCK_KEY);
    const char *unlock = op == FOP_XATTROP ? dict_get_str(xdata, COMPOUND_UNLOCK_KEY) : NULL;
    if (!lock && !unlock)
        return step(session, call, op, args, reply);

    struct compound compound = {
        .step = step,
        .session = session,
        .call = *call,
        .inode = op == FOP_CREATE ? NULL : fop_subject(op, args),
        .xdata = xdata,
        .domain = lock ? lock : unlock,
    };
    if (op == FOP_CREATE)
        return lock_create_and_mark(&compound, call, args, reply);
    if (op == FOP_MKNOD)
        return lock_mknod_and_mark(&compound, call, args, reply);
    if (op == FOP_XATTROP || op == FOP_STAT)
        return lock ? lock_and_run(&compound, op, args, reply)
                    : mark_and_unlock(&compound, args, reply);
    return lock_mark_and_change(&compound, call, op, args, reply);
}

static int pass_on(struct session *session, struct call *call, enum fop op, const void *args,
                   void *reply)
{
    return stage_next(STAGE_COMPOUND, session, call, op, args, reply);
}

int compound_stage(struct session *session, struct call *call, enum fop op, const void *args,
                   void *reply)
{
    struct server *server = session->server->state;
    const int ret = compound_call(pass_on, session, call, op, args, reply);
    const struct dict *xdata = *fop_reply_xdata(op, reply);

    if (xdata && dict_get(xdata, COMPOUND_DONE_KEY))
        count_add(&server->compounds[op], 1);
    return ret;
}

void compounds_dump(const struct server *server, struct dump *dump)
{
    char key[64];

    for (enum fop op = 0; op < FOP_COUNT; op++) {
        snprintf(key, sizeof(key), "compounds.%s", fop_info[op].title);
        if (server->compounds[op])
            dump_value(dump, key, "%lu", (unsigned long)server->compounds[op]);
    }
}
