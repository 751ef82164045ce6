/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/leases/held_lease.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>

#include "core/env_local.h"
#include "core/env_shared.h"
#include "core/sync.h"
#include "fop/late_sums.h"

#define GRANT_TIMEOUT_NS (2 * NS_PER_S)
/* A process that was stopped must notice a recall or the brick's end before it resumes I/O. */
#define RECHECK_NS NS_PER_MS

enum {
    DESCRIPTOR_SHARE = 4, /* leases use at most this fraction of the process's descriptors */
};

/* Lives until its reader has ended and its last lease is gone. */
struct lease_channel {
    int socket;
    const void *owner;
    uint32_t generation;
    bool is_connected, has_reader;
    uint64_t last_id;
    uint64_t checked_ns; /* when nothing was waiting on the socket */
    LIST_HEAD(, held_lease) leases;
    LIST_ENTRY(lease_channel) link;
};

/* Protects all channels, the private fields of their leases, and every cache pointer. */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct fcond changed = { TAILQ_HEAD_INITIALIZER(changed.waiters) };
static LIST_HEAD(, lease_channel) channels;
static unsigned lease_count; /* and their tables */

/* --- returning leases ------------------------------------------------------------------------- */

static void channel_free_if_unused_locked(struct lease_channel *channel)
{
    if (channel->has_reader || !LIST_EMPTY(&channel->leases))
        return;
    LIST_REMOVE(channel, link);
    env_close(channel->socket);
    free(channel);
}

static void channel_send(const struct lease_channel *channel, const struct lease_message *message)
{
    /* The end of the channel tells the brick what the lost message would have. */
    if (lease_message_send(channel->socket, message, -1) < 0)
        env_shutdown(channel->socket);
}

static void close_descriptor(void *arg)
{
    struct held_lease *lease = arg;
    int fd, table;
    {
        HOLD(&mutex);
        fd = TAKE_FD(lease->fd);
        table = TAKE_FD(lease->table);
        lease_count -= lease->has_table;
    }
    if (fd >= 0)
        env_close(fd);
    if (table >= 0)
        env_close(table);
    env_shared_unmap(lease->late_sums, sizeof(*lease->late_sums));
}

void held_lease_unref(struct held_lease *lease)
{
    if (!lease || --lease->refs > 0)
        return;
    if ((lease->rights & (BYPASS_WRITE | BYPASS_PINNED)) == BYPASS_WRITE)
        hop(pool_closing(), close_descriptor, lease); /* close may start write-back */
    else
        close_descriptor(lease);
    if (!lease->is_abandoned)
        channel_send(lease->channel,
                     &(struct lease_message){ .type = MESSAGE_RETURN, .id = lease->id });
    HOLD(&mutex);
    LIST_REMOVE(lease, link);
    lease_count--;
    channel_free_if_unused_locked(lease->channel);
    free(lease);
}

void held_lease_abandon(struct held_lease *lease)
{
    if (lease)
        lease->is_abandoned = true;
    held_lease_unref(lease);
}

/* Returns the cache's reference, or NULL. */
static struct held_lease *uncache_locked(struct held_lease *lease)
{
    if (!lease || !lease->cache)
        return NULL;
    *lease->cache = NULL;
    lease->cache = NULL;
    return lease;
}

/* --- the reader ------------------------------------------------------------------------------- */

static struct held_lease *lease_by_id_locked(const struct lease_channel *channel, uint64_t id)
{
    struct held_lease *lease;

    LIST_FOREACH(lease, &channel->leases, link)
    {
        if (lease->id == id)
            return lease;
    }
    return NULL;
}

/* Receives under the mutex: a fork must not copy a descriptor that is not listed yet, and a recall
 * must take effect at the moment it leaves the socket. */
static int receive_one(struct lease_channel *channel, struct held_lease **ret_recalled)
{
    struct lease_message message;

    HOLD(&mutex);
    AUTO_FD fd = -1;
    int ret = lease_message_receive(channel->socket, &message, &fd);
    struct held_lease *lease = ret < 0 ? NULL : lease_by_id_locked(channel, message.id);
    if (!lease)
        return ret;
    if (message.type == MESSAGE_RECALL) {
        lease->is_recalled = true;
        *ret_recalled = uncache_locked(lease);
    } else if (message.type == MESSAGE_TABLE && !lease->is_answered && !lease->has_table) {
        lease->table = TAKE_FD(fd);
        lease->has_table = true;
        lease_count++;
    } else if (message.type == MESSAGE_LATE_SUMS && !lease->is_answered && !lease->has_late_sums) {
        lease->late_sums = env_shared_view(fd, sizeof(*lease->late_sums));
        lease->has_late_sums = true;
    } else if (message.type == MESSAGE_GRANT && !lease->is_answered) {
        lease->fd = TAKE_FD(fd);
        lease->rights = message.rights;
        lease->times = message.times;
        lease->is_answered = true;
        fcond_wake_all(&changed);
    }
    return 0;
}

/* Marks the channel as disconnected and takes one of its leases out of its cache. */
static struct held_lease *disconnect_next(struct lease_channel *channel)
{
    struct held_lease *lease;

    HOLD(&mutex);
    channel->is_connected = false;
    LIST_FOREACH(lease, &channel->leases, link)
    {
        if (lease->cache)
            return uncache_locked(lease);
    }
    return NULL;
}

/* Takes one idle anonymous lease out of its cache. */
static struct held_lease *idle_next(struct lease_channel *channel)
{
    HOLD(&mutex);
    for (struct held_lease *at = LIST_FIRST(&channel->leases); at; at = LIST_NEXT(at, link))
        if (at->is_idle && at->cache)
            return uncache_locked(at);
    return NULL;
}

/* Returns when the next sweep is due, or 0 if there are no anonymous leases. */
static uint64_t idle_sweep(struct lease_channel *channel)
{
    bool has_any = false;

    for (struct held_lease *lease; (lease = idle_next(channel));)
        held_lease_unref(lease);
    HOLD(&mutex);
    for (struct held_lease *at = LIST_FIRST(&channel->leases); at; at = LIST_NEXT(at, link)) {
        at->is_idle = at->is_anonymous;
        has_any |= at->is_anonymous;
    }
    return has_any ? env_now_ns() + LEASE_IDLE_NS : 0;
}

static void channel_read(void *arg)
{
    struct lease_channel *channel = arg;
    struct held_lease *lease = NULL;
    uint64_t sweep_ns = 0;
    int ret = 0;

    while (ret == 0 || ret == -EAGAIN || ret == -ETIMEDOUT) {
        ret = env_poll(channel->socket, POLLIN, sweep_ns);
        if (ret >= 0)
            ret = receive_one(channel, &lease);
        held_lease_unref(TAKE(lease));
        if (!sweep_ns)
            sweep_ns = env_now_ns() + LEASE_IDLE_NS;
        else if (env_now_ns() >= sweep_ns)
            sweep_ns = idle_sweep(channel);
    }
    env_shutdown(channel->socket);
    while ((lease = disconnect_next(channel)))
        held_lease_unref(lease);
    HOLD(&mutex);
    channel->has_reader = false;
    channel_free_if_unused_locked(channel);
    fcond_wake_all(&changed);
}

int lease_channel_start(int socket, const void *owner, uint32_t generation)
{
    struct lease_channel *channel = calloc(1, sizeof(*channel));

    if (!channel || fiber_start("lease channel", channel_read, channel) < 0) {
        env_close(socket);
        free(channel);
        return -ENOMEM;
    }
    channel->socket = socket;
    channel->owner = owner;
    channel->generation = generation;
    channel->is_connected = channel->has_reader = true;
    HOLD(&mutex);
    LIST_INSERT_HEAD(&channels, channel, link);
    return 0;
}

/* generation 0 matches any. */
static struct lease_channel *channel_find_locked(const void *owner, uint32_t generation)
{
    struct lease_channel *channel;

    LIST_FOREACH(channel, &channels, link)
    {
        if (channel->has_reader && channel->owner == owner &&
            (!generation || channel->generation == generation))
            return channel;
    }
    return NULL;
}

void lease_channels_stop(const void *owner)
{
    struct lease_channel *channel;

    HOLD(&mutex);
    while ((channel = channel_find_locked(owner, 0))) {
        env_shutdown(channel->socket);
        fcond_wait(&changed, &mutex, "lease channel to end");
    }
}

/* --- requesting and using leases -------------------------------------------------------------- */

static struct held_lease *lease_new(const struct lease_request *request)
{
    const bool is_anonymous = request->fd_number >= LEASE_ANONYMOUS;
    /* Anonymous leases leave room for those of open files. */
    unsigned limit = env_files_max() / DESCRIPTOR_SHARE / (is_anonymous ? 2 : 1);

    HOLD(&mutex);
    struct lease_channel *channel = channel_find_locked(request->owner, request->generation);
    if (!channel || (lease_count >= limit && !(request->rights & RIGHT_MAPPED)))
        return NULL;
    struct held_lease *lease = malloc(sizeof(*lease));
    if (!lease)
        return NULL;
    *lease = (struct held_lease){
        .fd = -1,
        .table = -1,
        .flags = request->flags,
        .gfid = request->gfid,
        .refs = 1,
        .is_anonymous = is_anonymous,
        .id = ++channel->last_id,
        .channel = channel,
    };
    LIST_INSERT_HEAD(&channel->leases, lease, link);
    lease_count++;
    return lease;
}

static bool wait_granted(struct held_lease *lease)
{
    uint64_t until_ns = env_now_ns() + GRANT_TIMEOUT_NS;
    int ret = 0;

    HOLD(&mutex);
    while (ret == 0 && !lease->is_answered && lease->channel->is_connected)
        ret = fcond_wait_until(&changed, &mutex, "descriptor lease", until_ns);
    lease->is_answered = true; /* a late grant is discarded */
    return lease->fd >= 0 && (!lease->has_table || lease->table >= 0) &&
           (!lease->has_late_sums || lease->late_sums);
}

struct held_lease *held_lease_request(const struct lease_request *request)
{
    assert(request->generation != 0);
    AUTO(held_lease) lease = lease_new(request);
    if (!lease)
        return NULL;
    const struct lease_message message = {
        .type = MESSAGE_REQUEST,
        .rights = request->rights,
        .id = lease->id,
        .fd_number = request->fd_number,
        .uuid = request->gfid,
        .token = request->rights & BYPASS_PINNED ? request->token : LEASE_TOKEN_CHECKS,
        .reads_late_sums = true,
    };
    channel_send(lease->channel, &message);
    return wait_granted(lease) ? TAKE(lease) : NULL;
}

static int channel_dup(const void *owner)
{
    HOLD(&mutex);
    const struct lease_channel *channel = channel_find_locked(owner, 0);
    return channel && channel->is_connected ? env_dup(channel->socket) : -ENOTCONN;
}

int lease_channel_note_unlocked(const void *owner, const gfid_t *gfid, uint32_t token)
{
    const struct lease_message message = {
        .type = MESSAGE_RETURN, .id = LEASE_ID_UNLOCKED, .uuid = *gfid, .token = token
    };
    AUTO_FD socket = channel_dup(owner);

    return socket < 0 ? socket : lease_message_send(socket, &message, -1);
}

void held_lease_store(struct held_lease **cache, struct held_lease *lease)
{
    struct held_lease *previous;
    {
        HOLD(&mutex);
        previous = uncache_locked(*cache);
        if (lease && !lease->is_recalled && lease->channel->is_connected) {
            lease->cache = cache;
            *cache = TAKE(lease);
        }
    }
    held_lease_unref(previous);
    held_lease_unref(lease);
}

void held_lease_discard(struct held_lease *lease)
{
    AUTO(held_lease) cached = NULL;

    HOLD(&mutex);
    cached = uncache_locked(lease);
}

static bool channel_is_current_locked(struct lease_channel *channel)
{
    uint64_t now_ns = env_now_ns();

    if (now_ns - channel->checked_ns >= RECHECK_NS) {
        if (!env_local_is_quiet(channel->socket))
            return false;
        channel->checked_ns = now_ns;
    }
    return channel->is_connected;
}

struct held_lease *held_lease_load(struct held_lease **cache, unsigned right, uint32_t generation)
{
    HOLD(&mutex);
    struct held_lease *lease = *cache;
    if (!lease || !(lease->rights & right) || lease->channel->generation != generation ||
        !channel_is_current_locked(lease->channel))
        return NULL;
    lease->refs++;
    lease->is_idle = false;
    return lease;
}

struct held_lease *held_lease_find(struct xlator *top, struct fd *fd, struct lease_query *query)
{
    struct xlator *xl = bypass_end(top, fd->inode, query->right);
    const struct lease_ops *ops = xl->type->lease_ops;

    return ops && ops->find ? ops->find(xl, fd, query) : NULL;
}

/* --- fork(2) ---------------------------------------------------------------------------------- */

void held_leases_fork_before(void)
{
    pthread_mutex_lock(&mutex);
}

static void close_inherited(void)
{
    const struct lease_channel *channel;
    const struct held_lease *lease;

    LIST_FOREACH(channel, &channels, link)
    {
        close(channel->socket);
        LIST_FOREACH(lease, &channel->leases, link)
        {
            if (lease->fd >= 0)
                close(lease->fd);
            if (lease->table >= 0)
                close(lease->table);
        }
    }
    LIST_INIT(&channels);
    lease_count = 0;
    fcond_init(&changed);
}

void held_leases_fork_after(bool is_child)
{
    if (is_child)
        close_inherited();
    pthread_mutex_unlock(&mutex);
}
