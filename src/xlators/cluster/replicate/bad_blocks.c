/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Rescues blocks that only a stale brick can read. If that fails, the heal daemon tries too.
 *
 * Two changes at once can each hit a bad block on another replica. Only one replica stays a source,
 * and its block no longer matches the other's. No change to that block can have succeeded since, so
 * the other's copy is right, but only this client knows that. */
#include <fcntl.h>

#include "fop/bitrot.h"
#include "xlators/cluster/replicate/txn.h"

/* Gives the sources that block from a brick that is ahead, if they cannot read it. 0: the file ends
 * before it. */
static int copy_block(struct txn *txn, struct fd *fd, uint64_t offset)
{
    const struct readv_args from = { .fd = fd, .offset = offset, .size = BITROT_BLOCK_BYTES };
    const brick_set sources = txn->view.members & txn->view.essential;
    AUTO(fanout) fan = view_fanout(&txn->view, sources, FOP_READV, &from);
    AUTO(dict) xdata = dict_new();
    struct writev_reply out = { 0 };

    if (legs_failed_with(fan, -EIO) != sources)
        return legs_succeeded(fan) ? fan->leg[bricks_first(legs_succeeded(fan))].ret : -ENOTCONN;
    view_fanout_more(&txn->view, fan, txn->view.members & txn->ahead & ~sources, FOP_READV, &from);
    if (!legs_succeeded(fan))
        return 1; /* later blocks may still come back */
    const struct writev_args to = {
        .fd = fd,
        .offset = offset,
        .flags = O_WRONLY,
        .xdata = xdata,
        .payload = fan->leg[bricks_first(legs_succeeded(fan))].reply.readv.payload
    };
    if (!xdata ||
        (to.payload.bytes < from.size && dict_set_int(xdata, BITROT_ENDS_FILE_KEY, 1) < 0))
        return -ENOMEM;
    const int ret = to.payload.bytes > 0 ? txn_write(txn, FOP_WRITEV, &to, &out) : 0;
    writev_reply_fini(&out);
    return ret;
}

void bad_blocks_rescue(const struct txn *failed, const struct call *call)
{
    const struct claim *range = &failed->claim[0];
    struct txn txn = { .rep = failed->rep, .ahead = failed->ahead };
    AUTO(fd) fd = fd_anonymous(range->inode);

    txn_claim(&txn, range->inode, MARK_DATA, 0, UINT64_MAX);
    if (!fd || txn_begin(&txn, call) < 0)
        return;
    int ret = (txn.ahead & ~txn.view.essential) != 0;
    for (uint64_t at = range->start - range->start % BITROT_BLOCK_BYTES; ret > 0 && at < range->end;
         at += BITROT_BLOCK_BYTES)
        ret = copy_block(&txn, fd, at);
    txn_end(&txn);
}
