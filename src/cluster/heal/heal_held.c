/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Answers the reads that this server's bricks hold for GlusterFS's clients. It reads through the
 * set, which settles doubtful blocks with the copies that it can reach. */
#include "cluster/heal/heal_blocks.h"
#include "cluster/heal/heal_daemon.h"
#include "fop/bitrot_held.h"
#include "graph/gate.h"

enum {
    NEXT_WAIT_MS = 100 /* for the reader's next request */
};

/* The bricks of a dispersed set have fragments, which its reads do not return. */
static int answer_put(struct healer *healer, const struct held_read *read, struct dict *request)
{
    AUTO(inode) inode = inode_get(healer->xl->graph->inodes, &read->gfid);
    AUTO(fd) fd = inode ? fd_anonymous(inode) : NULL;
    const struct readv_args in = { .fd = fd,
                                   .offset = be64toh(read->offset),
                                   .size = (uint32_t)be64toh(read->bytes) };
    struct readv_reply out = { 0 };
    AUTO_FREE uint8_t *data = malloc(in.size + 1);
    const bool is_read = fd && data && healer->xl->type->children_hold == CHILDREN_HOLD_COPIES &&
                         fop_readv(healer->xl, &(struct call){ 0 }, &in, &out) >= 0;
    const uint32_t bytes = out.payload.bytes;

    if (is_read)
        payload_copy_out(&out.payload, data);
    readv_reply_fini(&out);
    return dict_set_bytes(request, BITROT_HELD_KEY, read, sizeof(*read))
               ?: is_read ? dict_set_bytes(request, BITROT_DATA_KEY, data, bytes)
                          : 0;
}

/* Answers `read` if there is one. Returns whether it has got the next. */
static bool exchange(struct healer *healer, unsigned brick, bool has_read, struct held_read *read)
{
    AUTO(dict) request = dict_new();
    struct ipc_reply out = { 0 };

    if (!request || dict_set_int(request, BITROT_HELD_WAIT_KEY, has_read ? NEXT_WAIT_MS : 0) < 0 ||
        (has_read && answer_put(healer, read, request) < 0))
        return false;
    const struct cluster_view view = view_reachable(healer->cluster);
    const struct ipc_args in = { .op = BITROT_LIST, .xdata = request };
    const bool has_next = (view.members & BRICK_BIT(brick)) && view.link[brick].is_mortar &&
                          view_send(&view, brick, FOP_IPC, &in, &out) >= 0 &&
                          held_read_get(out.xdata, read) == 0;
    ipc_reply_fini(&out);
    return has_next;
}

bool heal_held_reads(struct healer *healer, struct held_reads *held)
{
    graph_enter(healer->xl->graph);
    for_each_brick(i, held->taken | healer->rest.own) {
        const bool has_next = exchange(healer, i, held->taken & BRICK_BIT(i), &held->read[i]);
        held->taken = (held->taken & ~BRICK_BIT(i)) | (has_next ? BRICK_BIT(i) : 0);
    }
    graph_leave(healer->xl->graph);
    return held->taken;
}
