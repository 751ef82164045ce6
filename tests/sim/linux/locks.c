/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Locks. Linux keeps none for a FUSE mount: it passes each request on, and names its owner. */
#include "parts.h"

int linux_flock(struct linux_thread *thread, struct linux_file *file, uint32_t type)
{
    struct fuse_lk_in in = { .fh = file->fh,
                             .owner = file->lock_owner,
                             .lk = { .end = INT64_MAX, .type = type, .pid = thread->pid },
                             .lk_flags = FUSE_LK_FLOCK };

    thread->syscall = SYS_flock;
    return ask(thread, &(struct question){ FUSE_SETLKW, file->node->id, { PART(in) } }, NULL, 0);
}

uint64_t linux_lock_owner(const struct linux_thread *thread, const struct linux_file *file,
                          int command)
{
    const bool is_ofd = command == F_OFD_GETLK || command == F_OFD_SETLK || command == F_OFD_SETLKW;

    return is_ofd ? file->lock_owner : thread->pid;
}

static uint32_t opcode_of(int command)
{
    if (command == F_GETLK || command == F_OFD_GETLK)
        return FUSE_GETLK;
    return command == F_SETLK || command == F_OFD_SETLK ? FUSE_SETLK : FUSE_SETLKW;
}

int linux_fcntl(struct linux_thread *thread, struct linux_file *file, int command,
                struct flock *range)
{
    const uint32_t opcode = opcode_of(command);
    struct fuse_lk_in in = {
        .fh = file->fh,
        .owner = linux_lock_owner(thread, file, command),
        .lk = { .start = (uint64_t)range->l_start,
                .end = (uint64_t)(range->l_len ? range->l_start + range->l_len - 1 : INT64_MAX),
                .type = (uint32_t)range->l_type,
                .pid = opcode == FUSE_GETLK || range->l_type == F_UNLCK ? 0 : thread->pid },
    };
    struct fuse_lk_out out = { 0 };

    assert(range->l_whence == SEEK_SET && range->l_start >= 0 && range->l_len >= 0);
    thread->syscall = SYS_fcntl;
    const int ret = ask(thread, &(struct question){ opcode, file->node->id, { PART(in) } }, &out,
                        opcode == FUSE_GETLK ? sizeof(out) : 0);
    if (ret < 0 || opcode != FUSE_GETLK)
        return ret;
    range->l_type = (short)out.lk.type;
    if (out.lk.type != F_UNLCK) {
        range->l_start = (off_t)out.lk.start;
        range->l_len = out.lk.end == INT64_MAX ? 0 : (off_t)(out.lk.end - out.lk.start + 1);
    }
    return 0;
}

int linux_lockf(struct linux_thread *thread, struct linux_file *file, uint32_t type)
{
    return linux_fcntl(thread, file, F_SETLKW, &(struct flock){ .l_type = (short)type });
}
