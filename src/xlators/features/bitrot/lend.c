/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Lends a file's table with a read lease, so that the client can check what it reads. */
#include <errno.h>
#include <fcntl.h>

#include "core/env_local.h"
#include "xlators/features/bitrot/bitrot.h"

struct table_loan {
    bool is_confined;
    int fd;
};

static int table_lend(struct file *file, void *arg)
{
    const struct watched *state = file->state;
    const int flags = O_RDONLY | O_NOATIME | O_CLOEXEC;
    struct table_loan *loan = arg;

    if (file->bitrot->home.fs_has_sums && !state->has_anchor && !state->has_foreign)
        return 0;
    if (state->anchor.covered != SUMS_COVER_ALL || state->anchor.is_inline || state->wrong_size)
        return -EPERM;
    loan->fd = loan->is_confined ? env_reopen_read_only(state->table, flags)
                                 : env_reopen(state->table, flags);
    return MIN(loan->fd, 0);
}

static int bitrot_lend_sums(struct xlator *xl, struct inode *inode, bool is_confined,
                            struct lent_sums *ret_sums)
{
    FILE_USE file = { .bitrot = xl->state, .inode = inode };
    struct table_loan loan = { is_confined, -1 };
    /* First, because the lock stores those of the file's sums that it does not show. */
    const int late = late_show(&file.bitrot->late);
    const int ret = late < 0 ? late
                             : file_enter(&file, NO_BLOCK) ?: file_run(&file, table_lend, &loan);

    *ret_sums = (struct lent_sums){ ret < 0 ? -1 : loan.fd,
                                    ret < 0 || loan.fd < 0 ? -1 : env_dup(late) };
    return ret ?: loan.fd < 0 ? 0 : MIN(ret_sums->late, 0);
}

const struct lease_ops bitrot_lease_ops = { .lend_sums = bitrot_lend_sums };

unsigned bitrot_bypass(struct xlator *xl, struct inode *inode, struct xlator **child)
{
    (void)child;
    if (!((const struct bitrot *)xl->state)->is_on)
        return BYPASS_ALL;
    const struct watched *state = slot_get(&inode->slots, xl);
    return state && state->wrong_size ? 0 : BYPASS_READ;
}
