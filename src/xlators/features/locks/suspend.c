/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Suspended locks (docs/spec/mortar-replication.md). The holder of one has unsynced changes and a
 * dirty mark. Other bursts may have the lock meanwhile, but healers and GlusterFS may not. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "fop/fop_codec.h"
#include "xlators/features/locks/locks.h"

#define for_each_granted(held, li)                                                                 \
    for (struct held *held = TAILQ_FIRST(&(li)->granted); (held);                                  \
         (held) = TAILQ_NEXT(held, in_inode))

enum suspend_mode suspend_mode_of(const struct dict *xdata)
{
    int64_t mode = 0;

    if (dict_get_int(xdata, SUSPEND_KEY, &mode) < 0 || mode < 0 || mode > SUSPEND_PART)
        return SUSPEND_NONE;
    return (enum suspend_mode)mode;
}

struct held *suspended_find_locked(const struct held *want)
{
    for_each_granted(held, want->inode)
    {
        if (held->is_suspended && held->kind == want->kind && held->client == want->client &&
            held->domain == want->domain && held->start == want->start && held->end == want->end &&
            !held->name && !want->name && lkowner_equal(&held->owner, &want->owner))
            return held;
    }
    return NULL;
}

bool part_has_burst_locked(const struct held *want)
{
    for_each_granted(held, want->inode)
    {
        if (held->is_suspended && held->kind == want->kind && held->client == want->client &&
            held->domain == want->domain && lkowner_equal(&held->owner, &want->owner))
            return true;
    }
    return false;
}

/* Part locks overlap in time, so a client that wants the turn might never find it free. A healer
 * is not waited for: it needs the bursts to end, which wait for their part locks. */
struct held *part_yields_to_locked(const struct held *want)
{
    for (struct held *earlier = TAILQ_FIRST(&want->inode->waiting); earlier && earlier != want;
         earlier = TAILQ_NEXT(earlier, in_inode))
        if (earlier->suspend && earlier->suspend != SUSPEND_PART && held_conflicts(earlier, want))
            return earlier;
    return NULL;
}

int64_t suspended_count(struct xlator *xl, struct inode *inode, const char *domain)
{
    struct locks *locks = xl->state;
    const struct locks_inode *li = inode ? slot_get(&inode->slots, xl) : NULL;
    int64_t count = 0;

    if (!li || !domain)
        return 0;
    HOLD(&locks->mutex);
    for_each_granted(held, li)
    {
        count += held->is_suspended && strcmp(held->domain->name, domain) == 0;
    }
    return count;
}

static bool is_failed_writeback(enum fop op, const void *args, int ret)
{
    const struct writev_args *write = args;

    if (op == FOP_WRITEV)
        return ret == -EIO && ((write->flags | write->fd->flags) & O_DSYNC);
    return op == FOP_FSYNC && (ret == -EIO || ret == -ENOSPC || ret == -EDQUOT);
}

/* The kernel reports a failed write to one sync only, but the pages may be any holder's. An FSYNC
 * for the metadata takes no part: storage/posix keeps its error for the next one. */
int suspended_share_error(struct xlator *xl, const struct call *call, enum fop op, const void *args,
                          int ret)
{
    const bool has_failed = is_failed_writeback(op, args, ret);
    struct locks *locks = xl->state;

    if (op == FOP_FSYNC ? dict_get(*fop_args_xdata(op, args), DURABLE_KEY) != NULL : !has_failed)
        return ret;
    struct inode *inode = fop_subject(op, args);
    const struct locks_inode *li = inode ? slot_get(&inode->slots, xl) : NULL;
    if (!li)
        return ret;
    HOLD(&locks->mutex);
    for_each_granted(held, li)
    {
        if (held->is_suspended && has_failed && held->start == 0) {
            held->sync_error = ret;
        } else if (!held->is_suspended && held->sync_error &&
                   held->client->identity == call->client) {
            ret = held->sync_error;
            held->sync_error = 0;
        }
    }
    return ret;
}
