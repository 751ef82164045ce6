/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/handover/translators.h"

#include <stdlib.h>
#include <string.h>

#include "graph/handover/recoveries.h"
#include "graph/locks/transfer.h"
#include "graph/opener.h"

struct recoveries recoveries;

void handover_drop_slot(struct handover *state, struct xlator *xl, struct fd *fd)
{
    (void)state, (void)xl, (void)fd;
}

void handover_note_obstacle(struct handover *state, const struct inode *inode)
{
    if (!state->error)
        state->obstacle = inode->gfid;
}

void handover_refuse_unsynced(struct handover *state, const struct inode *inode)
{
    handover_note_obstacle(state, inode);
    handover_fail(state, -EBUSY, "changes to a file are in doubt until its writer syncs it");
}

static const struct handover_ops *ops_of(const struct xlator *xl)
{
    static const struct handover_ops none, cache = { .fd = handover_drop_slot };
    static const struct {
        const char *type;
        const struct handover_ops *ops;
    } table[] = {
        { "protocol/client", &client_handover },
        { "mount/fuse", &none }, /* it is the caller */
        { "cluster/disperse", &disperse_handover },
        { "cluster/distribute", &distribute_handover },
        { "cluster/replicate", &replicate_handover },
        { "debug/io-stats", &cache },
        { "features/shard", &cache },
        { "features/snapshots", &snapshots_handover },
        { "features/trash-client", &trash_handover },
        { "performance/read-ahead", &cache },
        { "performance/write-behind", &write_behind_handover },
    };

    for (size_t i = 0; i < ARRAY_SIZE(table); i++)
        if (strcmp(xl->type->name, table[i].type) == 0)
            return table[i].ops;
    return &none;
}

void handover_check(struct handover *state, const struct graph *graph)
{
    for (uint32_t i = 0; i < graph->count; i++) {
        const struct xlator *xl = graph->xlators[i];
        if ((xl->child_count == 0 && ops_of(xl) != &client_handover) ||
            strcmp(xl->type->name, "features/locks") == 0 ||
            strcmp(xl->type->name, "features/leases") == 0)
            handover_fail(state, -EOPNOTSUPP, "its volfile has %s, which is part of a brick",
                          xl->type->name);
    }
}

void handover_step(struct handover *state, const struct graph *graph, enum handover_step step)
{
    for (uint32_t i = 0; i < graph->count; i++)
        if (ops_of(graph->xlators[i])->step)
            ops_of(graph->xlators[i])->step(state, graph->xlators[i], step);
}

void handover_graph(struct handover *state, struct graph *graph)
{
    handover_require(state, handover_number(state, graph->count) == graph->count);
    HANDOVER(state, graph->brick_sessions);
    HANDOVER(state, graph->brick_reboots);
    HANDOVER(state, graph->subdir.is_decided);
    handover_gfid(state, &graph->subdir.gfid);
    for (uint32_t i = 0; i < graph->count; i++)
        if (ops_of(graph->xlators[i])->xlator)
            ops_of(graph->xlators[i])->xlator(state, graph->xlators[i]);
}

/* The next translator that has a slot, or NULL. *position begins at 0. */
static struct xlator *next_owner(struct handover *state, const struct graph *graph,
                                 struct slots *slots, uint64_t *position)
{
    uint64_t index = *position;

    while (!state->is_loading && index < graph->count && !slot_get(slots, graph->xlators[index]))
        index++;
    index = handover_number(state, index);
    if (!handover_require(state, index >= *position) || index >= graph->count)
        return NULL;
    *position = index + 1;
    return graph->xlators[index];
}

void handover_losses(struct handover *state, struct losses *losses)
{
    const bool are_unheard = losses_are_unheard(losses);

    if (handover_number(state, are_unheard) && !are_unheard)
        losses_add(losses, -EIO);
}

void handover_fd_loss(struct handover *state, struct fd *fd)
{
    if (handover_number(state, fd_has_loss(fd)) && state->is_loading)
        fd_owe_loss(fd);
}

void handover_inode(struct handover *state, const struct graph *graph, struct inode *inode)
{
    uint64_t position = 0;

    HANDOVER(state, inode->type);
    HANDOVER(state, inode->was_locked);
    handover_losses(state, &inode->losses);
    for (struct xlator *xl; (xl = next_owner(state, graph, &inode->slots, &position));) {
        const struct handover_ops *ops = ops_of(xl);
        if (ops->inode)
            ops->inode(state, xl, inode);
    }
}

static void opener_transfer(struct handover *state, struct fd *fd)
{
    struct call opener = fd_opener(fd);
    const size_t count = handover_count(state, opener.group_count);
    AUTO_FREE uint32_t *groups = calloc(count + 1, sizeof(*groups));

    HANDOVER(state, opener.uid);
    HANDOVER(state, opener.gid);
    for (size_t i = 0; i < count && handover_has(state, groups); i++)
        groups[i] = (uint32_t)handover_number(state, state->is_loading ? 0 : opener.groups[i]);
    opener.groups = groups;
    opener.group_count = (uint32_t)count;
    if (state->is_loading && !state->error)
        fd_note_opener(fd, &opener);
}

void handover_fd(struct handover *state, const struct graph *graph, struct fd *fd)
{
    uint64_t position = 0;

    HANDOVER(state, fd->flags);
    HANDOVER(state, fd->pid);
    HANDOVER(state, fd->is_dir);
    HANDOVER(state, fd->lost_locks);
    HANDOVER(state, fd->is_void);
    handover_fd_loss(state, fd);
    HANDOVER(state, fd->listed_brick);
    opener_transfer(state, fd);
    lock_rows_transfer(state, fd);
    for (struct xlator *xl; (xl = next_owner(state, graph, &fd->slots, &position));) {
        const struct handover_ops *ops = ops_of(xl);
        if (ops->fd) {
            ops->fd(state, xl, fd);
        } else {
            handover_note_obstacle(state, fd->inode);
            handover_fail(state, -EBUSY, "a file is open in %s", xl->type->name);
        }
    }
}
