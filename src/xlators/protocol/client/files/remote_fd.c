/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Open files: which number the brick gave each, on which connection, and opening them anew. */
#include "xlators/protocol/client/files/remote_fd.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "core/guards.h"
#include "fop/cluster_keys.h"
#include "fop/file_users.h"
#include "graph/locks/verdict.h"
#include "graph/opener.h"

enum {
    REOPENS_AT_ONCE = 32,
};

/* --- references ------------------------------------------------------------------------------- */

void remote_fd_unref_locked(struct remote_fd *rfd)
{
    assert(rfd->refs > 0);
    if (--rfd->refs > 0)
        return;
    assert(rfd->is_released);
    free(rfd);
}

void rfd_unref(struct remote *remote, struct remote_fd *rfd)
{
    HOLD(&remote->mutex);
    remote_fd_unref_locked(rfd);
}

struct remote_fd *remote_fd_ref(struct remote *remote, struct fd *fd)
{
    struct remote_fd *rfd = slot_get(&fd->slots, remote->xl);
    HOLD(&remote->mutex);
    if (rfd)
        rfd->refs++;
    return rfd;
}

static struct remote_fd *rfd_new(const struct call *call, struct fd *fd, bool is_dir)
{
    size_t group_bytes = call->group_count * sizeof(call->groups[0]);
    struct remote_fd *rfd = calloc(1, sizeof(*rfd) + group_bytes);
    if (!rfd)
        return NULL;
    rfd->uid = call->uid;
    rfd->pid = call->pid;
    rfd->gid = call->gid;
    rfd->group_count = call->group_count;
    if (group_bytes)
        memcpy(rfd->groups, call->groups, group_bytes);
    rfd->refs = 1;
    rfd->fd = fd;
    rfd->gfid = *fd_gfid(fd);
    rfd->flags = fd->flags & ~(uint32_t)(O_CREAT | O_EXCL | O_TRUNC | O_NONBLOCK);
    rfd->is_dir = is_dir;
    rfd->number = FD_NONE;
    return rfd;
}

/* The fd's slot, made when there is none; NULL: no memory. */
static struct remote_fd *rfd_of(struct remote *remote, const struct call *call, struct fd *fd,
                                bool is_dir)
{
    struct remote_fd *rfd = slot_get(&fd->slots, remote->xl);
    if (rfd)
        return rfd;
    fd_note_opener(fd, call);
    const struct call opener = fd_opener(fd); /* on a new brick, the first call may be our own */
    struct remote_fd *mine = rfd_new(call->uid ? call : &opener, fd, is_dir);
    if (!mine)
        return NULL;
    hold_begin(&remote->mutex);
    rfd = slot_add(&fd->slots, remote->xl, mine);
    if (rfd == mine)
        LIST_INSERT_HEAD(&remote->fds, mine, link);
    pthread_mutex_t *mutex = &remote->mutex;
    hold_end(&mutex);
    if (rfd != mine)
        free(mine);
    return rfd;
}

/* --- numbers ---------------------------------------------------------------------------------- */

/* Generations count up, and over the end of numbers. */
static bool is_newer(uint32_t generation, uint32_t than)
{
    return than == 0 || (int32_t)(generation - than) > 0;
}

/* Takes over a number that the brick gave. One that is not wanted is released. */
static void rfd_set_number(struct remote *remote, struct remote_fd *rfd, int64_t number,
                           uint32_t generation)
{
    assert(generation != 0);
    int64_t surplus = number;
    hold_begin(&remote->mutex);
    if (!rfd->is_released && is_newer(generation, rfd->generation)) {
        rfd->number = number;
        rfd->generation = generation;
        rfd->is_deferred = false;
        surplus = FD_NONE;
    }
    pthread_mutex_t *mutex = &remote->mutex;
    hold_end(&mutex);
    if (surplus != FD_NONE)
        remote_send_release(remote, &rfd->gfid, surplus, rfd->is_dir, generation);
}

int remote_fd_add(struct remote *remote, const struct call *call, struct fd *fd, bool is_dir,
                  int64_t number, uint32_t generation)
{
    struct remote_fd *rfd = rfd_of(remote, call, fd, is_dir);
    if (!rfd)
        return -ENOMEM;
    rfd_set_number(remote, rfd, number, generation);
    return 0;
}

int remote_fd_defer(struct remote *remote, const struct call *call, struct fd *fd, bool is_dir)
{
    struct remote_fd *rfd = rfd_of(remote, call, fd, is_dir);
    if (!rfd)
        return -ENOMEM;
    HOLD(&remote->mutex);
    rfd->is_deferred = rfd->number == FD_NONE;
    return 0;
}

void remote_fd_undefer(struct remote *remote, struct fd *fd)
{
    struct remote_fd *rfd = slot_get(&fd->slots, remote->xl);
    HOLD(&remote->mutex);
    rfd->is_deferred = false;
}

bool remote_fd_is_deferred(struct remote *remote, struct fd *fd)
{
    const struct remote_fd *rfd = slot_get(&fd->slots, remote->xl);
    if (!rfd)
        return false;
    HOLD(&remote->mutex);
    return rfd->is_deferred && !rfd->is_bad &&
           !(remote->uses_locks && remote_fd_has_locks_locked(remote, rfd));
}

static int rfd_open_as(struct remote *remote, struct remote_fd *rfd, struct call call,
                       uint32_t generation)
{
    AUTO(inode) inode = inode_get(remote->xl->graph->inodes, &rfd->gfid);
    int ret = -ENOMEM;
    if (inode && rfd->is_dir) {
        const struct opendir_args in = { .inode = inode };
        struct opendir_reply out = { 0 };
        ret = remote_insist(remote, &call, FOP_OPENDIR, &in, NULL, generation, &out);
        if (ret >= 0)
            rfd_set_number(remote, rfd, out.fd, generation);
        opendir_reply_fini(&out);
    } else if (inode) {
        AUTO(dict) xdata = dict_new();
        const struct open_args in = { .inode = inode, .flags = rfd->flags, .xdata = xdata };
        if (!xdata || dict_set_int(xdata, OPEN_AGAIN_KEY, opener_pack(rfd->uid, rfd->pid)) < 0)
            return -ENOMEM;
        struct open_reply out = { 0 };
        ret = remote_insist(remote, &call, FOP_OPEN, &in, NULL, generation, &out);
        if (ret >= 0)
            rfd_set_number(remote, rfd, out.fd, generation);
        open_reply_fini(&out);
    }
    return MIN(ret, 0);
}

/* As the process itself, whatever became of the file's mode since it was opened; where that is
 * nobody to the brick (root-squash), as who opened it. */
static int rfd_open(struct remote *remote, struct remote_fd *rfd, uint32_t generation)
{
    const struct call opener = { .uid = rfd->uid, .gid = rfd->gid, .groups = rfd->groups,
                                 .group_count = rfd->group_count };
    int ret = rfd_open_as(remote, rfd, (struct call){ 0 }, generation);
    if ((ret == -EACCES || ret == -EPERM) && opener.uid)
        ret = rfd_open_as(remote, rfd, opener, generation);
    return ret;
}

/* Operations that the brick also serves on "any descriptor of this inode" (spec/wire.md 4.1). */
static bool may_be_anonymous(enum fop op)
{
    return op == FOP_READV || op == FOP_WRITEV || op == FOP_FSYNC || op == FOP_FXATTROP ||
           op == FOP_FINODELK || op == FOP_COPY_FILE_RANGE;
}

/* false: it has none on that connection. *ret_bad: nor may it get one. */
static bool rfd_number(struct remote *remote, const struct remote_fd *rfd, uint32_t generation,
                       int64_t *ret_number, bool *ret_bad)
{
    HOLD(&remote->mutex);
    *ret_bad = rfd->is_bad;
    *ret_number = rfd->number;
    return !rfd->is_bad && rfd->generation == generation;
}

/* Not opened here, or not on this connection: opens it now, or does without. */
static int number_anew(struct remote *remote, const struct call *call, enum fop op,
                       struct remote_fd *rfd, uint32_t generation, int64_t *ret_number)
{
    bool is_bad;
    int ret = rfd_open(remote, rfd, generation);
    if (rfd_number(remote, rfd, generation, ret_number, &is_bad))
        return 0;
    if (ret == -ENOTCONN || ret == -ETIMEDOUT)
        return ret;
    if (call->fail_fast && (ret == -ENOENT || ret == -ESTALE))
        return ret; /* a replica that lacks the file, as opposed to one that lost a lock */
    *ret_number = FD_ANONYMOUS;
    return may_be_anonymous(op) ? 0 : -EBADFD;
}

int remote_fd_number(struct remote *remote, const struct call *call, enum fop op, struct fd *fd,
                     uint32_t generation, int64_t *ret_number)
{
    bool is_bad;
    if (fd->anonymous) {
        *ret_number = FD_ANONYMOUS;
        return 0;
    }
    if (fd->is_void)
        return -EBADFD;
    struct remote_fd *rfd = rfd_of(remote, call, fd, fd->is_dir);
    if (!rfd)
        return -ENOMEM;
    if (rfd_number(remote, rfd, generation, ret_number, &is_bad))
        return 0;
    if (op == FOP_FSYNCDIR && remote_fd_is_deferred(remote, fd)) {
        *ret_number = FD_ANONYMOUS;
        return 0;
    }
    return is_bad ? -EBADFD : number_anew(remote, call, op, rfd, generation, ret_number);
}

int64_t remote_fd_number_to_unlock(struct remote *remote, struct fd *fd, uint32_t generation)
{
    const struct remote_fd *rfd = slot_get(&fd->slots, remote->xl);
    HOLD(&remote->mutex);
    return rfd && rfd->generation == generation ? rfd->number : FD_NONE;
}

/* Between connections nobody can be told: a brick that keeps our files hears of it from the next
 * one, whether it was asked to keep this one or not. */
static bool release_later_locked(struct remote *remote, struct remote_fd *rfd)
{
    if (remote->generation || rfd->generation != remote->numbers_generation)
        return false;
    LIST_INSERT_HEAD(&remote->released, rfd, link);
    return true;
}

bool remote_fd_unlist_locked(struct remote *remote, struct remote_fd *rfd)
{
    assert(remote_is_locked(remote));
    assert(!rfd->is_released);
    LIST_REMOVE(rfd, link);
    rfd->is_released = true;
    rfd->fd = NULL;
    return release_later_locked(remote, rfd);
}

void remote_fds_release_locked(struct remote *remote, uint32_t generation)
{
    struct remote_fd *rfd;
    assert(remote_is_locked(remote));
    assert(generation != 0);
    while ((rfd = LIST_FIRST(&remote->released))) {
        LIST_REMOVE(rfd, link);
        assert(rfd->is_released);
        if (rfd->generation == generation)
            remote_send_release(remote, &rfd->gfid, rfd->number, rfd->is_dir, generation);
        remote_fd_unref_locked(rfd);
    }
}

void remote_fd_disown(struct remote *remote, struct remote_fd *rfd)
{
    HOLD(&remote->mutex);
    rfd->generation = 0;
}

static bool fail_all(struct remote *remote, struct inode *inode)
{
    struct fd *fd;
    bool is_news = false;
    HOLD(&inode->slots.mutex);
    LIST_FOREACH(fd, &inode->fds, of_inode) {
        struct remote_fd *rfd = slot_get(&fd->slots, remote->xl);
        is_news |= rfd && !atomic_exchange(&rfd->is_bad, true);
    }
    return is_news;
}

/* Says it once for each file. */
void remote_fd_fail_locked(struct remote *remote, struct remote_fd *rfd, bool is_flock, int why)
{
    char gfid[UUID_TEXT_SIZE];
    bool is_news = !atomic_exchange(&rfd->is_bad, true);
    assert(remote_is_locked(remote));
    assert(rfd->fd);
    if (!is_flock)
        is_news |= fail_all(remote, rfd->fd->inode);
    if (is_news) {
        guards_count(GUARD_LOCK_LOST);
        log_error(remote->xl, why, "a lock of the file with gfid %s is lost: descriptors that it "
                  "may have protected fail until they are opened again",
                  gfid_format(&rfd->gfid, gfid));
    }
}

bool remote_locks_use_locked(struct remote *remote, const struct remote_fd *rfd)
{
    return rfd->fd && rfd->fd->inode &&
           lock_grants_have(rfd->fd->inode, remote->xl, (struct lock_filter){ .fd = rfd->fd });
}

bool remote_fd_has_locks_locked(struct remote *remote, const struct remote_fd *rfd)
{
    return rfd->fd->inode &&
           lock_grants_have(rfd->fd->inode, remote->xl, locks_protecting(rfd->fd));
}

int remote_fds_with_locks(struct locked_files *files)
{
    struct remote *remote = files->remote;
    struct remote_fd *rfd;
    HOLD(&remote->mutex);
    const uint32_t most = remote->brick.grant_count;
    if (most == 0)
        return 0;
    files->list = calloc(most, sizeof(*files->list));
    if (!files->list)
        return -ENOMEM;
    LIST_FOREACH(rfd, &remote->fds, link)
        if (remote_locks_use_locked(remote, rfd)) {
            assert(files->count < most);
            rfd->refs++;
            files->list[files->count++] = (struct locked_file){ rfd, inode_ref(rfd->fd->inode) };
        }
    return 0;
}

void locked_files_fini(struct locked_files *files)
{
    for (unsigned i = 0; i < files->count; i++) {
        rfd_unref(files->remote, files->list[i].rfd);
        inode_unref(files->list[i].inode);
    }
    free(files->list);
}

bool remote_fd_renew(struct remote *remote, struct fd *fd, int64_t number, uint32_t generation)
{
    struct remote_fd *rfd = slot_get(&fd->slots, remote->xl);
    HOLD(&remote->mutex);
    if (!rfd || rfd->is_bad || remote_fd_has_locks_locked(remote, rfd))
        return false;
    if (rfd->generation != generation || rfd->number != number)
        return true; /* somebody else was faster */
    if (rfd->renewed == generation)
        return false;
    rfd->renewed = generation;
    rfd->generation = 0;
    remote_send_release(remote, &rfd->gfid, number, rfd->is_dir, generation);
    return true;
}

unsigned remote_fds_count(struct remote *remote)
{
    struct remote_fd *rfd;
    unsigned count = 0;
    HOLD(&remote->mutex);
    LIST_FOREACH(rfd, &remote->fds, link)
        count++;
    return count;
}

/* --- what the brick keeps --------------------------------------------------------------------- */

static uint32_t numbers_end_locked(const struct remote *remote)
{
    const struct remote_fd *rfd;
    int64_t end = 0;
    LIST_FOREACH(rfd, &remote->fds, link)
        if (rfd->generation && rfd->generation == remote->numbers_generation)
            end = MAX(end, MIN(rfd->number, (int64_t)OFFERED_MAX) + 1);
    return end > OFFERED_MAX ? UINT32_MAX : (uint32_t)end;
}

/* From here on the numbers count on the new connection, and only those that are offered: what an
 * answer of the former one brings yet is not among them. */
int remote_fds_offer(struct remote *remote, uint32_t generation, uint8_t **ret_bits,
                     uint32_t *ret_bytes)
{
    struct remote_fd *rfd;
    assert(generation != 0);
    HOLD(&remote->mutex);
    uint32_t end = numbers_end_locked(remote), bytes = end / 8 + 1;
    if (end == UINT32_MAX)
        return -E2BIG;
    uint8_t *bits = calloc(1, bytes);
    if (!bits)
        return -ENOMEM;
    LIST_FOREACH(rfd, &remote->fds, link) {
        if (!rfd->generation || rfd->generation != remote->numbers_generation)
            continue;
        bits[rfd->number / 8] |= (uint8_t)(1 << rfd->number % 8);
        rfd->generation = generation;
    }
    remote->numbers_generation = generation;
    *ret_bits = bits;
    *ret_bytes = bytes;
    return 0;
}

void remote_fds_forget(struct remote *remote, uint32_t generation)
{
    struct remote_fd *rfd;
    HOLD(&remote->mutex);
    remote->numbers_generation = generation;
    LIST_FOREACH(rfd, &remote->fds, link)
        rfd->generation = 0;
    while ((rfd = LIST_FIRST(&remote->released))) {
        LIST_REMOVE(rfd, link);
        remote_fd_unref_locked(rfd);
    }
}

/* --- after a reconnect ------------------------------------------------------------------------ */

struct reopen {
    struct remote *remote;
    struct remote_fd *rfd;
    uint32_t generation;
};

static void reopen_leg(void *arg)
{
    struct reopen *reopen = arg;
    int ret = rfd_open(reopen->remote, reopen->rfd, reopen->generation);
    if (ret < 0 && ret != -ENOTCONN) {
        char gfid[UUID_TEXT_SIZE];
        guards_count(GUARD_DESCRIPTOR_LOST);
        log_warn(reopen->remote->xl, ret,
                 "cannot reopen gfid %s: operations on its descriptor fail",
                 gfid_format(&reopen->rfd->gfid, gfid));
    }
    rfd_unref(reopen->remote, reopen->rfd);
    free(reopen);
}

enum wanted {
    ALL_FDS,
    DEFERRED_FDS,
    DEFERRED_FILES
};

static bool is_wanted(const struct remote_fd *rfd, enum wanted wanted)
{
    return wanted == ALL_FDS || (rfd->is_deferred && (wanted == DEFERRED_FDS || !rfd->is_dir));
}

/* References to all that are to be opened; *ret_list to free. */
static int collect(struct remote *remote, uint32_t generation, enum wanted wanted,
                   struct remote_fd ***ret_list, unsigned *ret_count)
{
    struct remote_fd *rfd;
    unsigned count = 0;
    HOLD(&remote->mutex);
    LIST_FOREACH(rfd, &remote->fds, link)
        count++;
    struct remote_fd **list = calloc(count + 1, sizeof(struct remote_fd *));
    if (!list)
        return -ENOMEM;
    count = 0;
    LIST_FOREACH(rfd, &remote->fds, link)
        if (!rfd->is_bad && rfd->generation != generation && is_wanted(rfd, wanted)) {
            rfd->refs++;
            assert(!rfd->is_released);
            list[count++] = rfd;
        }
    *ret_list = list;
    *ret_count = count;
    return 0;
}

static void reopen_start(struct remote *remote, struct fgroup *group, struct remote_fd *rfd,
                         uint32_t generation)
{
    struct reopen *reopen = malloc(sizeof(*reopen));
    if (reopen)
        *reopen = (struct reopen){ remote, rfd, generation };
    if (!reopen || fgroup_start(group, "reopen", reopen_leg, reopen) < 0) {
        free(reopen);
        rfd_unref(remote, rfd); /* it is opened when it is used next */
    }
}

static int open_unnumbered(struct remote *remote, uint32_t generation, enum wanted wanted)
{
    assert(generation != 0);
    AUTO_FREE struct remote_fd **list = NULL;
    struct fgroup group;
    unsigned count = 0;
    int ret = collect(remote, generation, wanted, &list, &count);
    if (ret < 0)
        return ret;
    fgroup_init(&group, REOPENS_AT_ONCE);
    for (unsigned i = 0; i < count; i++)
        reopen_start(remote, &group, list[i], generation);
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    return rpc_client_generation(remote->rpc) == generation ? 0 : -ENOTCONN;
}

int remote_fds_reopen(struct remote *remote, uint32_t generation)
{
    return open_unnumbered(remote, generation, ALL_FDS);
}

int remote_fds_open_deferred(struct remote *remote, uint32_t generation, bool with_dirs)
{
    return open_unnumbered(remote, generation, with_dirs ? DEFERRED_FDS : DEFERRED_FILES);
}
