/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Any xdata on a request that may be a compound: the brick holds the lock afterwards exactly if it
 * says so, and writes only under lock and mark.
 *
 * Input: one byte for the request, one whose bits fail the steps in turn, then the dictionary. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "fop/batch.h"
#include "fop/call_mark.h"
#include "fop/compound.h"
#include "fop/fop_codec.h"
#include "rpc/dict_wire.h"
#include "small_stack.h"
#include "xlators/protocol/server/compound.h"
#include "xlators/protocol/server/session.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum {
    ENTRYLK_UNLOCK = 1
};

static struct {
    unsigned failures;
    bool is_locked, is_marked;
} brick;

static int step(struct session *session, struct call *call, enum fop op, const void *args,
                void *reply)
{
    const union fop_args *in = args;
    bool is_unlock = (op == FOP_INODELK && in->inodelk.type == RANGE_UNLOCK) ||
                     (op == FOP_ENTRYLK && in->entrylk.cmd == ENTRYLK_UNLOCK);
    bool fails = !is_unlock && (brick.failures & 1);

    (void)session;
    assert(call->owner.bytes <= sizeof(call->owner.data));
    brick.failures >>= 1;
    if (fails)
        return -EIO;
    if (op == FOP_INODELK || op == FOP_ENTRYLK)
        brick.is_locked = !is_unlock;
    if (op == FOP_XATTROP) {
        ((struct xattrop_reply *)reply)->dict = dict_copy(in->xattrop.dict);
        brick.is_marked = true;
    }
    if (op == FOP_CREATE && call->mark) {
        assert(brick.is_locked);
        call->mark->sums = dict_copy(call->mark->deltas);
        call->mark->has_run = brick.is_marked = true;
    }
    if (op == FOP_SETATTR && call->mark)
        return -FOP_DECLINED; /* as storage/posix does if no index has accepted the mark */
    if ((op == FOP_WRITEV || op == FOP_SETATTR) &&
        dict_get_str(*fop_args_xdata(op, args), COMPOUND_LOCK_KEY))
        assert(brick.is_locked && brick.is_marked);
    return 0;
}

static void run(enum fop op, struct dict *xdata)
{
    static struct session session = { .has_internal_locks = true };
    static struct inode inode;
    static struct fd fd = { .inode = &inode };
    union fop_args args;
    union fop_reply reply;

    if (!inode.table && inode_table_new(&inode.table) < 0)
        abort();
    if (op == FOP_XATTROP)
        args.xattrop = (struct xattrop_args){ .inode = &inode, .dict = xdata, .xdata = xdata };
    else if (op == FOP_WRITEV)
        args.writev = (struct writev_args){ .fd = &fd, .xdata = xdata };
    else if (op == FOP_SETATTR)
        args.setattr = (struct setattr_args){ .inode = &inode, .xdata = xdata };
    else if (op == FOP_STAT)
        args.stat = (struct stat_args){ .inode = &inode, .xdata = xdata };
    else if (op == FOP_MKNOD)
        args.mknod = (struct mknod_args){ .parent = &inode, .mode = S_IFREG, .xdata = xdata };
    else
        args.create = (struct create_args){ .parent = &inode, .fd = &fd, .xdata = xdata };
    memset(&reply, 0, sizeof(reply));
    int ret = compound_call(step, &session, &(struct call){ 0 }, op, &args, &reply);
    bool is_acknowledged = dict_get(*fop_reply_xdata(op, &reply), COMPOUND_DONE_KEY);
    assert(brick.is_locked == (is_acknowledged && dict_get_str(xdata, COMPOUND_LOCK_KEY)));
    assert(!is_acknowledged || ((brick.is_marked || op == FOP_STAT) &&
                                (ret >= 0 || op == FOP_WRITEV || op == FOP_SETATTR)));
    fop_reply_fini(op, &reply);
}

static void as_batch(const struct dict *xdata)
{
    static const struct batch_write sent[2] = { { 0, 512 }, { 4096, 512 } };
    struct batch_write writes[BATCH_WRITES_MAX];
    struct batch_result results[2];
    const int count = batch_writes_get(xdata, writes);

    for (int i = 0; i < count; i++)
        assert(writes[i].bytes > 0 && writes[i].offset + writes[i].bytes <= INT64_MAX);
    if (batch_results_get(xdata, sent, 2, results) == 0)
        assert(results[0].ret <= 512 && results[1].ret <= 512);
}

static int one_input(const uint8_t *data, size_t size)
{
    static const enum fop requests[] = { FOP_XATTROP, FOP_WRITEV, FOP_CREATE, FOP_SETATTR };
    AUTO(dict) xdata = NULL;

    if (size < 2)
        return 0;
    AUTO_FREE uint8_t *copy = malloc(size);
    assert(copy);
    memcpy(copy, data, size);
    struct reader reader = reader_of(copy + 2, size - 2);
    memset(&brick, 0, sizeof(brick));
    brick.failures = data[1];
    if (dict_decode(&reader, &xdata) != 0)
        return 0;
    as_batch(xdata);
    run(requests[data[0] % ARRAY_SIZE(requests)], xdata);
    memset(&brick, 0, sizeof(brick));
    brick.failures = data[1];
    run(FOP_MKNOD, xdata);
    memset(&brick, 0, sizeof(brick));
    brick.failures = data[1];
    run(FOP_STAT, xdata);
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    return on_small_stack(one_input, data, size);
}
