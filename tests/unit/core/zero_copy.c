/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The kernel sends from our buffers for as long as the peer does not read. On loopback it copies
 * them at last, and says so. */
#include "backends.h"

#include <arpa/inet.h>

#include "core/env_zero_copy.h"

enum {
    BYTES = 128 << 10,
    HEAD_BYTES = 100,
    SCRIBBLED_BUFS = 16,
};

struct pair {
    int sender, receiver;
    struct env_zero_copy *state;
};

/* The sender's buffer takes a whole message, and the receiver's very little of it. */
static struct pair pair_open(void)
{
    const struct sockaddr_in in = { .sin_family = AF_INET,
                                    .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    const int little = 4096, much = 2 * BYTES;
    struct env_address address = { .bytes = sizeof(in) };
    struct pair pair = { 0 };

    memcpy(&address.sockaddr, &in, sizeof(in));
    const int listener = env_listen(&address, 1);
    check_equal(setsockopt(listener, SOL_SOCKET, SO_RCVBUF, &little, sizeof(little)), 0);
    check_equal(env_local_address(listener, &address), 0);
    pair.sender = env_connect(&address, NULL, 0);
    pair.receiver = env_accept(listener, NULL);
    check_equal(setsockopt(pair.sender, SOL_SOCKET, SO_SNDBUF, &much, sizeof(much)), 0);
    env_close(listener);
    return pair;
}

/* Afterwards it overwrites all memory that it is allowed to. */
static ssize_t send_and_scribble(struct pair *pair, size_t bytes)
{
    char head[HEAD_BYTES];
    struct buf *bufs[SCRIBBLED_BUFS] = { NULL, buf_get(BYTES) };
    const struct iovec iov[] = { { memset(head, 'h', HEAD_BYTES), HEAD_BYTES },
                                 { memset(bufs[1]->data, 'p', bytes), bytes } };
    const ssize_t ret = env_send_zero_copy(&pair->state, pair->sender, iov, bufs, 2);

    buf_unref(bufs[1]);
    explicit_bzero(head, sizeof(head));
    for (int i = 0; i < SCRIBBLED_BUFS; i++)
        explicit_bzero((bufs[i] = buf_get(BYTES))->data, BYTES);
    for (int i = 0; i < SCRIBBLED_BUFS; i++)
        buf_unref(bufs[i]);
    return ret;
}

static void await_release(void)
{
    struct buf_stats buffers;

    while (env_zero_copy_stats().held_bytes > 0)
        env_sleep(NS_PER_MS);
    buf_get_stats(&buffers);
    check_equal(buffers.used_bytes, 0);
}

static void receive_and_check(const struct pair *pair)
{
    static char got[HEAD_BYTES + BYTES];

    check_equal(env_zero_copy_stats().held_bytes, BYTES);
    check_equal(env_recv_all(pair->receiver, &(struct iovec){ got, sizeof(got) }, 1), sizeof(got));
    for (size_t i = 0; i < sizeof(got); i++)
        check_equal(got[i], i < HEAD_BYTES ? 'h' : 'p');
    await_release();
}

static void pair_close(struct pair *pair)
{
    close_auto(&pair->sender);
    close_auto(&pair->receiver);
    env_zero_copy_unref(TAKE(pair->state));
}

static bool trial_begins(struct pair *pair)
{
    const ssize_t ret = send_and_scribble(pair, BYTES);

    if (ret == 0) {
        fprintf(stderr, "# skipped: this kernel has no zero-copy sends\n");
        pair_close(pair);
    }
    check(ret == 0 || ret == HEAD_BYTES + BYTES);
    return ret > 0;
}

static void socket_that_copies_is_tried_once(void)
{
    struct pair pair = pair_open();
    const uint64_t copied_sends = env_zero_copy_stats().copied_sends;

    check_equal(send_and_scribble(&pair, 4096), 0);
    if (!trial_begins(&pair))
        return;
    check_equal(send_and_scribble(&pair, BYTES), 0);
    receive_and_check(&pair);
    check_equal(env_zero_copy_stats().copied_sends, copied_sends + 1);
    check_equal(send_and_scribble(&pair, BYTES), 0);
    pair_close(&pair);
}

static void buffers_outlive_their_socket(void)
{
    struct pair pair = pair_open();

    if (!trial_begins(&pair))
        return;
    env_close(TAKE_FD(pair.sender));
    env_zero_copy_unref(TAKE(pair.state));
    env_sleep(10 * NS_PER_MS);
    receive_and_check(&pair);
    pair_close(&pair);
}

static void reset_releases_the_buffers(void)
{
    struct pair pair = pair_open();

    if (!trial_begins(&pair))
        return;
    env_close(TAKE_FD(pair.receiver));
    await_release();
    pair_close(&pair);
}

static void unix_sockets_copy(void)
{
    int fds[2];

    check_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    struct pair pair = { fds[0], fds[1], NULL };
    check_equal(send_and_scribble(&pair, BYTES), 0);
    await_release();
    pair_close(&pair);
}

int main(void)
{
    static const struct fiber_case cases[] = {
        FIBER_CASE(socket_that_copies_is_tried_once, URING_ONLY),
        FIBER_CASE(buffers_outlive_their_socket, URING_ONLY),
        FIBER_CASE(reset_releases_the_buffers, URING_ONLY),
        FIBER_CASE(unix_sockets_copy, REAL),
    };

    return on_backends(cases, ARRAY_SIZE(cases));
}
