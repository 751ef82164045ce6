/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/compound.h"

#include <errno.h>
#include <string.h>

#include "fop/cluster_keys.h"
#include "fop/compound.h"
#include "fop/fop_codec.h"
#include "fop/lock_commands.h"
#include "xlators/protocol/server/session.h"

struct compound {
    stage_fn *step;
    struct session *session;
    struct call call;
    struct inode *inode;
    const struct dict *xdata;
    const char *domain;
};

/* Never waits for another holder. */
static int set_one_lock(struct compound *compound, const char *start_key, uint32_t type)
{
    enum fop op = dict_get(compound->xdata, start_key) ? FOP_INODELK : FOP_ENTRYLK;
    union fop_args args;
    union fop_reply reply;
    int64_t start;

    if (op == FOP_ENTRYLK)
        args.entrylk = (struct entrylk_args){
            .inode = compound->inode,
            .cmd = type == RANGE_UNLOCK ? ENTRY_CMD_UNLOCK : ENTRY_CMD_TRY,
            .type = RANGE_WRITE,
            .domain = compound->domain,
        };
    else if (dict_get_int(compound->xdata, start_key, &start) == 0 && start >= 0)
        args.inodelk = (struct inodelk_args){
            .inode = compound->inode,
            .cmd = LOCK_CMD_TRY,
            .type = type,
            .lock = { .type = type, .start = (uint64_t)start },
            .domain = compound->domain,
        };
    else
        return -EINVAL;
    if (!compound->session->has_internal_locks)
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
    return *xdata ? dict_set_int(*xdata, COMPOUND_DONE_KEY, COMPOUND_LEVEL_TWO_LOCKS) : -ENOMEM;
}

/* The client does not expect to hold the lock unless it sees the acknowledgement. */
static int unlock_on_failure(struct compound *compound, int ret)
{
    if (ret < 0)
        (void)set_lock(compound, RANGE_UNLOCK); /* else it ends with the connection */
    return ret;
}

static int lock_and_mark(struct compound *compound, const struct xattrop_args *in,
                         struct xattrop_reply *out)
{
    int ret = set_lock(compound, RANGE_WRITE);

    if (ret < 0)
        return ret;
    ret = compound->step(compound->session, &compound->call, FOP_XATTROP, in, out);
    return unlock_on_failure(compound, ret < 0 ? ret : acknowledge(&out->xdata));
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

/* Takes the lock and sets the marks that a CREATE or WRITE carries in its xdata. */
static int lock_and_mark_embedded(struct compound *compound, struct xattrop_reply *out)
{
    const struct dict_value *owner = dict_get(compound->xdata, COMPOUND_OWNER_KEY);
    AUTO(dict) deltas = dict_new();
    AUTO(dict) xdata = dict_new();
    const struct xattrop_args in = { .inode = compound->inode, .dict = deltas, .xdata = xdata };

    if (!deltas || !xdata)
        return -ENOMEM;
    if (!owner || owner->type != DICT_PTR || owner->bytes > sizeof(compound->call.owner.data))
        return -EINVAL;
    compound->call.times = 0;
    compound->call.pid = 0;
    compound->call.owner.bytes = owner->bytes;
    memcpy(compound->call.owner.data, owner->data, owner->bytes);
    int ret = copy_pairs(deltas, compound->xdata, COMPOUND_MARK_PREFIX);
    if (ret == 0 && dict_get(compound->xdata, DURABLE_KEY))
        ret = dict_set_int(xdata, DURABLE_KEY, 1);
    return ret < 0 ? ret : lock_and_mark(compound, &in, out);
}

/* Puts the resulting marks and the acknowledgement into the reply, or else unlocks. */
static int report_marks(struct compound *compound, const struct dict *marks, struct dict **xdata)
{
    if (!*xdata)
        *xdata = dict_new();
    int ret = *xdata ? copy_pairs(*xdata, marks, "") : -ENOMEM;

    return unlock_on_failure(compound, ret < 0 ? ret : acknowledge(xdata));
}

/* The file exists either way; without the acknowledgement the client locks it itself. */
static void lock_and_mark_created(struct compound *compound, struct create_reply *out)
{
    struct xattrop_reply marked = { 0 };

    if (lock_and_mark_embedded(compound, &marked) >= 0)
        (void)report_marks(compound, marked.dict, &out->xdata);
    xattrop_reply_fini(&marked);
}

/* Whether each mark now has the value that was added to it, so that all were zero before. */
static bool were_marks_clear(const struct dict *request, const struct dict *marks)
{
    const size_t prefix_bytes = strlen(COMPOUND_MARK_PREFIX);
    const struct dict_value *added;
    const char *key;

    for (uint32_t i = 0; (key = dict_at(request, i, &added)); i++) {
        if (added->type != DICT_PTR || strncmp(key, COMPOUND_MARK_PREFIX, prefix_bytes) != 0)
            continue;
        const struct dict_value *sum = dict_get(marks, key + prefix_bytes);
        if (!sum || sum->type != DICT_PTR || sum->bytes != added->bytes ||
            (sum->bytes && memcmp(sum->data, added->data, sum->bytes) != 0))
            return false;
    }
    return true;
}

/* A file with marks may be in split-brain, which only the client can tell, so skip the write. */
static int lock_mark_and_write(struct compound *compound, struct call *call,
                               const struct writev_args *in, struct writev_reply *out)
{
    struct xattrop_reply marked = { 0 };
    int ret = lock_and_mark_embedded(compound, &marked);

    if (ret >= 0) {
        ret = were_marks_clear(compound->xdata, marked.dict)
                  ? compound->step(compound->session, call, FOP_WRITEV, in, out)
                  : -EAGAIN;
        if (report_marks(compound, marked.dict, &out->xdata) < 0)
            ret = -ENOMEM;
    }
    xattrop_reply_fini(&marked);
    return ret;
}

int compound_call(stage_fn *step, struct session *session, struct call *call, enum fop op,
                  const void *args, void *reply)
{
    if (op != FOP_XATTROP && op != FOP_CREATE && op != FOP_WRITEV)
        return step(session, call, op, args, reply);
    const struct dict *xdata = *fop_args_xdata(op, args);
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
    if (op == FOP_WRITEV)
        return lock_mark_and_write(&compound, call, args, reply);
    if (op == FOP_XATTROP)
        return lock ? lock_and_mark(&compound, args, reply)
                    : mark_and_unlock(&compound, args, reply);
    int ret = step(session, call, op, args, reply);
    if (ret >= 0 && (compound.inode = ((const struct create_args *)args)->fd->inode))
        lock_and_mark_created(&compound, reply);
    return ret;
}

static int pass_on(struct session *session, struct call *call, enum fop op, const void *args,
                   void *reply)
{
    return stage_next(STAGE_COMPOUND, session, call, op, args, reply);
}

int compound_stage(struct session *session, struct call *call, enum fop op, const void *args,
                   void *reply)
{
    return compound_call(pass_on, session, call, op, args, reply);
}
