/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/victim.h"

#include "fop/rename_flags.h"

void victim_note_change(const struct claim *claims, unsigned count, enum fop op, const void *args,
                        const void *reply)
{
    const struct rename_reply *moved = reply;

    if (op == FOP_MKDIR ||
        (op == FOP_RENAME && (S_ISDIR(moved->stat.mode) || (rename_flags(args) & RENAME_EXCHANGE))))
        for (unsigned i = 0; i < count; i++)
            claims[i].burst->named_directory_ns = env_now_ns();
}

bool victim_is_outdated(const struct victim_search *search, const struct burst *parent,
                        const struct cluster_view *view, unsigned brick)
{
    if (parent->opened_ns < search->began_ns && parent->named_directory_ns < search->began_ns)
        return false;
    const struct lookup_args in = { .parent = parent->inode, .name = search->name };
    AUTO(fanout) fan = view_fanout(view, BRICK_BIT(brick), FOP_LOOKUP, &in);
    if (!legs_succeeded(fan))
        return false;
    const struct iatt *stat = &fan->leg[brick].reply.lookup.stat;
    return S_ISDIR(stat->mode) && !(search->found && gfid_equal(&search->found->gfid, &stat->gfid));
}
