/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* UNLESS_NEEDED_KEY: keeps a file's last name while other bricks wait for a heal from this copy.
 * The brick may have missed another name, which only the client can find out (cluster/links.h). */
#include <errno.h>

#include "fop/fop_codec.h"
#include "fop/keys.h"
#include "xlators/features/index/index.h"

int needed_check(struct xlator *xl, enum fop op, const void *args, void *reply)
{
    struct index *index = xl->state;

    if ((op != FOP_UNLINK && op != FOP_RENAME) ||
        !dict_get(*fop_args_xdata(op, args), UNLESS_NEEDED_KEY) ||
        !blames_may_know_stale(&index->blames))
        return 0;
    const struct rename_args *move = args;
    AUTO(dict) request = dict_new();
    if (!request || dict_set_int(request, "list-xattr", 1) < 0)
        return -ENOMEM;
    const struct lookup_args in = {
        .parent = op == FOP_RENAME ? move->newparent : fop_subject(op, args),
        .name = op == FOP_RENAME ? move->newname : fop_subject_name(op, args),
        .xdata = request,
    };
    struct lookup_reply out = {};
    struct call call = { .pid = PID_SELF_HEAL };
    const int ret = in.parent && in.name ? fop_lookup(first_child(xl), &call, &in, &out) : -ENOENT;
    const bool is_needed = ret >= 0 && S_ISREG(out.stat.mode) && out.stat.nlink == 1 &&
                           blames_show_stale(index, out.xdata);
    const gfid_t gfid = out.stat.gfid;

    lookup_reply_fini(&out);
    if (ret < 0 && ret != -ENOENT && ret != -ESTALE)
        return -ETOOMANYREFS; /* it may be needed: the client decides */
    if (!is_needed)
        return 0;
    struct dict **xdata = fop_reply_xdata(op, reply);
    *xdata = *xdata ?: dict_new();
    return *xdata && dict_set_gfid(*xdata, UNLESS_NEEDED_KEY, &gfid) == 0 ? -ETOOMANYREFS : -ENOMEM;
}
