/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Where the kernel cannot avoid the copy, as on loopback and veth, it makes a more expensive one.
 * So a socket's first such send is a trial, and the others are copied until its report comes. */
#include "core/env_zero_copy.h"

#include <stdlib.h>
#include <string.h>

#include "core/env_internal.h"

enum {
    SHARED_BYTES_MIN = 64 << 10,
    COPIED_BYTES_MAX = 16 << 10,
    HELD_BYTES_MAX = 32 << 20, /* of the arena: peers that stall must not exhaust it */
};

struct env_zero_copy {
    _Atomic unsigned refs;
    _Atomic enum {
        SOCKET_UNTRIED,
        SOCKET_ON_TRIAL,
        SOCKET_AVOIDS_COPIES,
        SOCKET_COPIES,
    } verdict;
};

/* What the kernel may read. The buffers' pointers and the copied pieces follow the iovecs. */
struct held_send {
    struct uring_zero_copy op;
    LIST_ENTRY(held_send) link;
    struct env_zero_copy *socket;
    uint64_t held_bytes;
    int count;
    struct buf **bufs;
    struct iovec iov[];
};

/* A lane that ends gets no more reports. Its sends stay listed, and their buffers unused. */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, held_send) held_sends = LIST_HEAD_INITIALIZER(held_sends);
static struct env_zero_copy_stats stats;

void env_zero_copy_unref(struct env_zero_copy *state)
{
    if (state && --state->refs == 0)
        free(state);
}

struct env_zero_copy_stats env_zero_copy_stats(void)
{
    HOLD(&mutex);
    return stats;
}

/* --- holding ---------------------------------------------------------------------------------- */

static bool held_admit(struct held_send *held)
{
    HOLD(&mutex);
    if (stats.held_bytes + held->held_bytes > HELD_BYTES_MAX)
        return false;
    stats.held_bytes += held->held_bytes;
    LIST_INSERT_HEAD(&held_sends, held, link);
    return true;
}

static void verdict_update(struct env_zero_copy *socket, enum uring_report report)
{
    if (report == URING_COPIED)
        socket->verdict = SOCKET_COPIES;
    else if (socket->verdict == SOCKET_ON_TRIAL)
        socket->verdict = report == URING_NOT_COPIED ? SOCKET_AVOIDS_COPIES : SOCKET_UNTRIED;
}

static void held_release(struct uring_zero_copy *op, enum uring_report report)
{
    struct held_send *held = container_of(op, struct held_send, op);

    verdict_update(held->socket, report);
    env_zero_copy_unref(held->socket);
    for (int i = 0; i < held->count; i++)
        buf_unref(held->bufs[i]);
    {
        HOLD(&mutex);
        stats.held_bytes -= held->held_bytes;
        stats.sends += report != URING_NOT_SENT;
        stats.copied_sends += report == URING_COPIED;
        LIST_REMOVE(held, link);
    }
    free(held);
}

struct sizes {
    uint64_t shared, copied, held;
};

static struct sizes sizes_of(const struct iovec *iov, struct buf *const *bufs, int count)
{
    struct sizes sizes = { 0 };
    const struct buf *latest = NULL;

    for (int i = 0; i < count; i++) {
        *(bufs[i] ? &sizes.shared : &sizes.copied) += iov[i].iov_len;
        sizes.held += bufs[i] && bufs[i] != latest ? bufs[i]->capacity : 0;
        latest = bufs[i] ?: latest;
    }
    return sizes;
}

static struct held_send *held_new(struct env_zero_copy *socket, const struct iovec *iov,
                                  struct buf *const *bufs, int count, struct sizes sizes)
{
    const size_t list_bytes = (size_t)count * (sizeof(struct iovec) + sizeof(struct buf *));
    struct held_send *held = malloc(sizeof(*held) + list_bytes + sizes.copied);

    if (!held)
        return NULL;
    *held = (struct held_send){
        .op.release = held_release, .socket = socket, .held_bytes = sizes.held, .count = count
    };
    if (!held_admit(held)) {
        free(held);
        return NULL;
    }
    socket->refs++;
    held->bufs = (struct buf **)(held->iov + count);
    char *copy = (char *)(held->bufs + count);
    for (int i = 0; i < count; i++) {
        held->bufs[i] = bufs[i] ? buf_ref(bufs[i]) : NULL;
        held->iov[i] = iov[i];
        if (bufs[i] || iov[i].iov_len == 0)
            continue;
        /* copy: a header, which its owner frees when this call returns */
        held->iov[i].iov_base = memcpy(copy, iov[i].iov_base, iov[i].iov_len);
        copy += iov[i].iov_len;
    }
    return held;
}

/* --- sending ---------------------------------------------------------------------------------- */

static ssize_t send_rest(int fd, const struct iovec *iov, int count, uint64_t sent)
{
    const uint64_t bytes = env_iov_bytes(iov, count);
    struct iovec window[ENV_WINDOW];

    while (sent < bytes) {
        const ssize_t ret = env_send(fd, window, env_iov_window(iov, count, sent, window));
        if (ret < 0)
            return ret;
        sent += (uint64_t)ret;
    }
    return (ssize_t)sent;
}

static bool is_worth_trying(struct env_zero_copy **state, struct sizes sizes)
{
    if (sizes.shared < SHARED_BYTES_MIN || sizes.copied > COPIED_BYTES_MAX)
        return false;
    if (!*state && (*state = calloc(1, sizeof(**state))))
        (*state)->refs = 1;
    return *state && (*state)->verdict != SOCKET_ON_TRIAL;
}

ssize_t env_send_zero_copy(struct env_zero_copy **state, int fd, const struct iovec *iov,
                           struct buf *const *bufs, int count)
{
    if (env_kind() != ENV_URING || !fiber_self() || (*state && (*state)->verdict == SOCKET_COPIES))
        return 0;
    const struct sizes sizes = sizes_of(iov, bufs, count);
    struct held_send *held = is_worth_trying(state, sizes)
                                 ? held_new(*state, iov, bufs, count, sizes)
                                 : NULL;
    if (!held)
        return 0;
    if ((*state)->verdict == SOCKET_UNTRIED)
        (*state)->verdict = SOCKET_ON_TRIAL;
    const int ret = uring_send_zero_copy(&held->op, fd, held->iov, count);
    if (ret > 0)
        return send_rest(fd, iov, count, (uint64_t)ret);
    if (ret == -EINVAL || ret == -EOPNOTSUPP) /* before Linux 6.2, or not TCP */
        (*state)->verdict = SOCKET_COPIES;
    else if (ret != -ENOMEM && ret != -ENOBUFS && ret != -EAGAIN && ret != -EINTR)
        return ret;
    return 0;
}
