/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* /proc shows which files a process has open, but not through which open. So a descriptor of such a
 * file counts as the one that had the lock, unless the process or an ancestor has made another. */
#include "xlators/mount/fuse/crash/former_holders.h"

#include <fcntl.h>
#include <stdlib.h>

#include "core/env.h"
#include "core/env_fs.h"
#include "core/env_proc.h"
#include "graph/handover/translators.h"
#include "xlators/mount/fuse/callers/caller_maps.h"
#include "xlators/mount/fuse/crash/fence.h"
#include "xlators/mount/fuse/crash/notes.h"

/* A process cannot come by such a descriptor later, but its ID may go to another. */
#define BYSTANDER_NS (2 * NS_PER_S)

enum {
    ANCESTORS_MAX = 64
};

#define for_each_handle(at, fuse)                                                                  \
    for (struct handle *at = TAILQ_FIRST(&(fuse)->handles); (at); (at) = TAILQ_NEXT(at, link))

/* The ID of a process that has ended, as flock(1) does at once, may go to another. */
void former_holder_add(struct fuse *fuse, struct handle *handle)
{
    if (handle->crash.locker && !env_process_has_thread(handle->crash.locker, handle->crash.locker))
        handle->crash.locker = 0;
    fuse->crash.has_failed_handles = true;
    fuse->crash.former_holder_count++; /* first, so that it is never too low */
    if (atomic_exchange(&handle->crash.bars_locker, true))
        fuse->crash.former_holder_count--;
}

void former_holder_remove(struct fuse *fuse, struct handle *handle)
{
    if (!handle->crash.bars_locker || !atomic_exchange(&handle->crash.bars_locker, false))
        return;
    const uint32_t before = fuse->crash.former_holder_count--;
    assert(before > 0);
}

static bool unlocks_all(const struct request *req)
{
    const struct fuse_lk_in *in = request_in(req);

    return request_is(req, OP_LOCKS) && in->lk.type == F_UNLCK && in->lk.start == 0 &&
           in->lk.end >= INT64_MAX;
}

/* After the locker's close, its children may still have the descriptor. */
void former_holder_note_request(const struct request *req, struct handle *handle)
{
    const bool is_unlock = unlocks_all(req);

    if (!handle->crash.bars_locker || (!is_unlock && req->in.opcode != FUSE_FLUSH))
        return;
    const pid_t locker = handle->crash.locker;
    const bool is_locker = locker && env_process_has_thread(locker, (pid_t)req->in.pid);
    if (is_unlock && (is_locker || !locker))
        former_holder_remove(req->fuse, handle);
    else if (is_locker)
        handle->crash.locker = 0;
    ledger_note_handle(handle);
}

/* A mapping's mark is no lock of a program. */
bool holder_is_in_doubt(const struct fuse *fuse, const struct handle *handle)
{
    return handle->crash.range_count > handle->pages.is_marked && !handle->crash.bars_locker &&
           handle->crash.settled_doubts != fuse->crash.watch.doubts;
}

static bool is_lost_or_in_doubt(const struct fuse *fuse, const struct handle *handle)
{
    return handle->crash.bars_locker || holder_is_in_doubt(fuse, handle);
}

/* --- who is calling --------------------------------------------------------------------------- */

struct member {
    pid_t process;
    uint64_t *files; /* the inode numbers of its descriptors, sorted */
    size_t file_count, room;
    bool is_examined, is_concerned;
};

struct inquiry {
    struct fuse *fuse;
    pid_t thread;
    uint32_t doubts;
    struct member line[ANCESTORS_MAX]; /* its process, then that one's parent, and so on */
    unsigned count;
};

static int number_compare(const void *a, const void *b)
{
    const uint64_t *one = a, *other = b;

    return (*one > *other) - (*one < *other);
}

/* Without memory, the other files stay unknown. */
static bool file_add(int, uint64_t inode_number, void *arg)
{
    struct member *member = arg;

    if (member->file_count == member->room) {
        uint64_t *more = reallocarray(member->files, 2 * member->room + 16, sizeof(*more));
        if (!more)
            return true;
        member->files = more;
        member->room = 2 * member->room + 16;
    }
    member->files[member->file_count++] = inode_number;
    return false;
}

static struct bystander *bystander_of(struct fuse *fuse, pid_t process)
{
    return &fuse->crash.bystanders[(uint32_t)process % FUSE_BYSTANDERS_KNOWN];
}

static bool is_known_bystander(const struct inquiry *inquiry, pid_t process)
{
    HOLD(&inquiry->fuse->handles_mutex);
    const struct bystander *known = bystander_of(inquiry->fuse, process);
    return known->process == process && known->doubts == inquiry->doubts &&
           env_now_ns() < known->until_ns;
}

static void member_examine(const struct inquiry *inquiry, struct member *member)
{
    if (is_known_bystander(inquiry, member->process))
        return;
    member->is_examined = env_open_files_each(member->process, file_add, member) < 0;
    if (member->files)
        qsort(member->files, member->file_count, sizeof(*member->files), number_compare);
}

static void inquiry_hop(void *arg)
{
    struct inquiry *inquiry = arg;
    struct env_lineage lineage = { .parent = inquiry->thread };

    while (lineage.parent && inquiry->count < ANCESTORS_MAX &&
           env_thread_lineage(lineage.parent, &lineage) == 0)
        inquiry->line[inquiry->count++].process = lineage.process;
    for (unsigned i = 0; i < inquiry->count; i++)
        member_examine(inquiry, &inquiry->line[i]);
    if (inquiry->count == 0) /* it has ended, and left changes behind */
        inquiry->line[inquiry->count++].process = inquiry->thread;
}

static bool has_other_open_locked(const struct inquiry *inquiry, unsigned first,
                                  const struct inode *inode)
{
    for_each_handle(at, inquiry->fuse)
    {
        if (at->fd->inode != inode || is_lost_or_in_doubt(inquiry->fuse, at) || at->refs == 0 ||
            at->fd->pid <= 0)
            continue;
        for (unsigned i = first; i < inquiry->count; i++)
            if (env_process_has_thread(inquiry->line[i].process, at->fd->pid))
                return true;
    }
    return false;
}

static uint64_t number_of(const struct fuse *fuse, const struct handle *handle)
{
    return attr_ino(fuse, &(struct iatt){ .gfid = handle->fd->inode->gfid });
}

static bool works_under_locked(struct inquiry *inquiry, const struct handle *handle)
{
    struct inode *inode = handle->fd->inode;
    const uint64_t number = number_of(inquiry->fuse, handle);
    bool works = inquiry->thread == 0 && handle->fd->pid == 0 && !handle->crash.locker;

    for (unsigned i = 0; i < inquiry->count; i++) {
        struct member *member = &inquiry->line[i];
        const bool has_file = member->files && bsearch(&number, member->files, member->file_count,
                                                       sizeof(number), number_compare);
        member->is_concerned |= has_file;
        works = works || handle->crash.locker == member->process ||
                (has_file && !has_other_open_locked(inquiry, i, inode));
    }
    return works;
}

void holder_locks_each(struct fuse *fuse, pid_t thread, holder_lock_fn *fn, void *arg)
{
    struct inquiry inquiry = { fuse, thread, .doubts = fuse->crash.watch.doubts };

    if (thread > 0)
        hop(pool_default(), inquiry_hop, &inquiry);
    HOLD(&fuse->handles_mutex);
    for_each_handle(at, fuse)
    {
        if (is_lost_or_in_doubt(fuse, at) && works_under_locked(&inquiry, at))
            fn(at, arg);
    }
    for (struct member *member = inquiry.line; member < inquiry.line + inquiry.count; member++) {
        if (member->is_examined && !member->is_concerned)
            *bystander_of(fuse,
                          member->process) = (struct bystander){ member->process, inquiry.doubts,
                                                                 env_now_ns() + BYSTANDER_NS };
        free(member->files);
    }
}

static void loss_note(struct handle *handle, void *is_lost)
{
    *(bool *)is_lost |= handle->crash.bars_locker || handle->fd->is_void;
}

static bool has_lost_lock(struct fuse *fuse, pid_t thread)
{
    bool is_lost = false;

    holder_locks_each(fuse, thread, loss_note, &is_lost);
    return is_lost;
}

/* --- their open files ------------------------------------------------------------------------- */

static bool void_if_locked_file_locked(const struct fuse *fuse, struct handle *handle)
{
    for_each_handle(at, fuse)
    {
        if (at->fd->inode == handle->fd->inode && at->fd->is_void && !at->crash.is_lost &&
            is_lost_or_in_doubt(fuse, at))
            return handle->fd->is_void = true;
    }
    return false;
}

bool former_holder_void(struct fuse *fuse, struct handle *handle)
{
    HOLD(&fuse->handles_mutex);
    return handle->fd->is_void || void_if_locked_file_locked(fuse, handle);
}

struct opening { /* a process, and a file that it has opened */
    pid_t process;
    uint64_t number;
};

static bool is_before(struct opening one, struct opening other)
{
    return one.process != other.process ? one.process < other.process : one.number < other.number;
}

static bool may_write_unasked(const struct handle *handle, bool is_mapped)
{
    return handle->inode_state && !handle->crash.is_lost && !handle->fd->is_void &&
           handle->refs > 0 &&
           (handle->pages.writes_unseen || handle->changes != handle->flushed ||
            (is_mapped && (handle->fd->flags & O_ACCMODE) == O_RDWR));
}

/* The list may change between two calls. false: there is none. */
static bool opening_next(struct fuse *fuse, struct opening *opening)
{
    const struct opening after = *opening;
    bool is_found = false;

    HOLD(&fuse->handles_mutex);
    for_each_handle(at, fuse)
    {
        if (!may_write_unasked(at, true))
            continue;
        const struct opening own = { at->fd->pid, number_of(fuse, at) };
        if (is_before(after, own) && (!is_found || is_before(own, *opening))) {
            *opening = own;
            is_found = true;
        }
    }
    return is_found;
}

static void opening_fail(struct fuse *fuse, struct opening opening)
{
    const bool is_mapped = caller_maps_file((uint32_t)opening.process, opening.number) != 0;

    fuse->crash.has_failed_handles = true;
    HOLD(&fuse->handles_mutex);
    for_each_handle(at, fuse)
    {
        if (at->fd->pid != opening.process || !may_write_unasked(at, is_mapped) ||
            number_of(fuse, at) != opening.number || void_if_locked_file_locked(fuse, at))
            continue;
        if (at->changes != at->flushed) /* that stops those that are queued */
            at->fd->is_void = true;
        handle_lose(at);
    }
}

void former_holders_fail_writers(struct fuse *fuse)
{
    struct opening opening = { .process = -1, .number = UINT64_MAX };
    pid_t holder = -1;

    while (opening_next(fuse, &opening)) {
        if (opening.process == holder || has_lost_lock(fuse, opening.process)) {
            holder = opening.process;
            opening_fail(fuse, opening);
        } else {
            opening.number = UINT64_MAX;
        }
    }
}

void crash_inode_transfer(struct handover *state, struct crash_inode *own)
{
    HANDOVER(state, own->has_lost_locks);
}

void crash_handle_transfer(struct handover *state, struct fuse *fuse, struct handle *handle)
{
    struct crash_handle *own = &handle->crash;

    HANDOVER(state, own->is_lost);
    fuse->crash.has_failed_handles |= own->is_lost;
    handover_fd_loss(state, handle->fd);
    HANDOVER(state, own->must_rewind);
    HANDOVER(state, own->locker);
    if (handover_number(state, own->bars_locker) && state->is_loading)
        former_holder_add(fuse, handle);
}
