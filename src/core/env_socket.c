/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Kernel sockets, non-blocking: each call tries at once (MSG_DONTWAIT) and waits for readiness when
 * there is nothing to be had. All of plain's network, and uring's where an SQE has no advantage. */
#include <arpa/inet.h>
#include <limits.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "core/env_fence.h"
#include "core/env_internal.h"
#include "core/env_link.h"
#include "core/offload.h"

#define LOOK_NS (50 * NS_PER_MS) /* whether somebody still wants the connection */
#define STOP_CHECK_NS (250 * NS_PER_MS)

/* The end of the lanes waits for their workers, so a silent peer must not keep one for ever. */
static int stream_thread_wait_fd(int fd, short events)
{
    int ret = -ETIMEDOUT;

    while (ret == -ETIMEDOUT && !lanes_are_stopping())
        ret = env_direct_wait_fd(fd, events, env_now_ns() + STOP_CHECK_NS);
    return lanes_are_stopping() ? -ECANCELED : ret;
}

static int wait_fd(int fd, short events, uint64_t until_ns)
{
    if (!until_ns && offload_is_stream_thread())
        return stream_thread_wait_fd(fd, events);
    return fiber_self() ? env_ops->wait_fd(fd, events, until_ns)
                        : env_direct_wait_fd(fd, events, until_ns);
}

/* --- addresses -------------------------------------------------------------------------------- */

int env_address_unix(const char *path, struct env_address *ret_address)
{
    struct sockaddr_un un = { .sun_family = AF_UNIX };
    size_t length = strlen(path);
    if (length == 0)
        return -EINVAL;
    if (length >= sizeof(un.sun_path))
        return -ENAMETOOLONG;
    memcpy(un.sun_path, path, length + 1);
    *ret_address = (struct env_address){
        .bytes = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + length + 1)
    };
    memcpy(&ret_address->sockaddr, &un, ret_address->bytes);
    return 0;
}

void env_address_format(const struct env_address *address, char *text, size_t size)
{
    char ip[INET6_ADDRSTRLEN];
    if (address->sockaddr.ss_family == AF_INET) {
        const struct sockaddr_in *in = (const void *)&address->sockaddr;
        snprintf(text, size, "%s:%u", inet_ntop(AF_INET, &in->sin_addr, ip, sizeof(ip)),
                 ntohs(in->sin_port));
    } else if (address->sockaddr.ss_family == AF_INET6) {
        const struct sockaddr_in6 *in = (const void *)&address->sockaddr;
        snprintf(text, size, "[%s]:%u", inet_ntop(AF_INET6, &in->sin6_addr, ip, sizeof(ip)),
                 ntohs(in->sin6_port));
    } else if (address->sockaddr.ss_family == AF_UNIX &&
               address->bytes > offsetof(struct sockaddr_un, sun_path)) {
        const struct sockaddr_un *un = (const void *)&address->sockaddr;
        snprintf(text, size, "%.*s", (int)sizeof(un->sun_path), un->sun_path);
    } else
        snprintf(text, size, "-");
}

/* --- listening and connecting ----------------------------------------------------------------- */

static int socket_new(int family)
{
    return (int)env_call(socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
}

static int option_set(int fd, int level, int option, int value)
{
    return (int)env_call(setsockopt(fd, level, option, &value, sizeof(value)));
}

static int socket_bind(int fd, const struct env_address *address)
{
    return (int)env_call(bind(fd, (const void *)&address->sockaddr, address->bytes));
}

int env_socket_listen(const struct env_address *address, int backlog)
{
    AUTO_FD fd = socket_new(address->sockaddr.ss_family);
    if (fd < 0)
        return fd;
    int ret = 0;
    if (address->sockaddr.ss_family == AF_UNIX)
        ret = (int)env_call(fchmod(fd, 0600)); /* so bind(2) makes it, whatever the umask */
    else
        ret = option_set(fd, SOL_SOCKET, SO_REUSEADDR, 1);
    if (ret == 0 && address->sockaddr.ss_family == AF_INET6)
        ret = option_set(fd, IPPROTO_IPV6, IPV6_V6ONLY, 1);
    if (ret == 0)
        ret = socket_bind(fd, address);
    if (ret == 0)
        ret = (int)env_call(listen(fd, backlog));
    return ret < 0 ? ret : TAKE_FD(fd);
}

int env_socket_local_address(int fd, struct env_address *ret_address)
{
    *ret_address = (struct env_address){ .bytes = sizeof(ret_address->sockaddr) };
    return (int)env_call(getsockname(fd, (void *)&ret_address->sockaddr, &ret_address->bytes));
}

/* Errors of a connection that died in the queue; the next one may be good. */
static bool is_accept_transient(int ret)
{
    return ret == -ECONNABORTED || ret == -EPROTO || ret == -ENETDOWN || ret == -EHOSTUNREACH ||
           ret == -ENETUNREACH || ret == -EHOSTDOWN || ret == -ENONET || ret == -ENOPROTOOPT;
}

int env_socket_accept(int listener, struct env_address *ret_peer)
{
    struct env_address ignored, *peer = ret_peer ? ret_peer : &ignored;
    for (;;) {
        *peer = (struct env_address){ .bytes = sizeof(peer->sockaddr) };
        int fd = (int)env_call(
            accept4(listener, (void *)&peer->sockaddr, &peer->bytes, SOCK_NONBLOCK | SOCK_CLOEXEC));
        if (is_accept_transient(fd))
            continue;
        if (fd != -EAGAIN)
            return fd;
        int ret = wait_fd(listener, POLLIN, 0);
        if (ret < 0 || ret & POLLHUP) /* shut down: a unix listener would say EAGAIN for ever */
            return ret < 0 ? ret : -EINVAL;
    }
}

/* A unix listener whose backlog is full refuses without a way to wait: try again in a moment. */
static int connect_unix(int fd, const struct env_address *address, uint64_t until_ns,
                        const _Atomic bool *is_given_up)
{
    for (uint64_t wait_ns = NS_PER_MS;; wait_ns = MIN(2 * wait_ns, 100 * NS_PER_MS)) {
        int ret = (int)env_call(connect(fd, (const void *)&address->sockaddr, address->bytes));
        if (ret != -EAGAIN)
            return ret;
        if (until_ns && env_now_ns() + wait_ns > until_ns)
            return -ETIMEDOUT;
        if (is_given_up && *is_given_up)
            return -ECANCELED;
        env_sleep(wait_ns);
    }
}

static int wait_connected(int fd, uint64_t until_ns, const _Atomic bool *is_given_up)
{
    for (;;) {
        uint64_t look_ns = env_now_ns() + LOOK_NS;
        bool is_last = !is_given_up || (until_ns && until_ns <= look_ns);
        int ret = wait_fd(fd, POLLOUT, is_last ? until_ns : look_ns);
        if (ret != -ETIMEDOUT || is_last)
            return ret;
        if (*is_given_up)
            return -ECANCELED;
    }
}

static _Atomic bool discards_unsent;

void env_fence_connections(void)
{
    discards_unsent = true;
}

static int connect_inet(int fd, const struct env_address *address, uint64_t until_ns,
                        const _Atomic bool *is_given_up)
{
    static const struct linger discard = { .l_onoff = 1 };

    if (discards_unsent && setsockopt(fd, SOL_SOCKET, SO_LINGER, &discard, sizeof(discard)) < 0)
        return -errno;
    int error, ret = (int)env_call(connect(fd, (const void *)&address->sockaddr, address->bytes));
    if (ret != -EINPROGRESS)
        return ret;
    ret = wait_connected(fd, until_ns, is_given_up);
    if (ret < 0)
        return ret;
    socklen_t bytes = sizeof(error);
    ret = (int)env_call(getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &bytes));
    return ret < 0 ? ret : -error;
}

int env_socket_connect(const struct env_address *address, const struct env_address *bind_to,
                       uint64_t until_ns, const _Atomic bool *is_given_up)
{
    return env_link_connect(address, bind_to, until_ns, is_given_up, 0);
}

int env_link_connect(const struct env_address *address, const struct env_address *bind_to,
                     uint64_t until_ns, const _Atomic bool *is_given_up, uint32_t segment_bytes)
{
    AUTO_FD fd = socket_new(address->sockaddr.ss_family);
    if (fd < 0)
        return fd;
    int ret = segment_bytes ? option_set(fd, IPPROTO_TCP, TCP_MAXSEG, (int)segment_bytes) : 0;
    if (ret == 0 && bind_to && bind_to->sockaddr.ss_family != AF_UNIX)
        ret = option_set(fd, SOL_SOCKET, SO_REUSEADDR, 1);
    if (ret == 0 && bind_to)
        ret = socket_bind(fd, bind_to);
    if (ret == 0 && address->sockaddr.ss_family == AF_UNIX)
        ret = connect_unix(fd, address, until_ns, is_given_up);
    else if (ret == 0)
        ret = connect_inet(fd, address, until_ns, is_given_up);
    return ret < 0 ? ret : TAKE_FD(fd);
}

/* --- data ------------------------------------------------------------------------------------- */

/* A thread may wait in the call itself, where env_let_block was called. */
static int wait_flag(void)
{
    return fiber_self() || offload_is_stream_thread() ? MSG_DONTWAIT : 0;
}

void env_let_block(int fd)
{
    int flags = fcntl(fd, F_GETFL);
    if (flags >= 0)
        (void)fcntl(fd, F_SETFL, flags & ~O_NONBLOCK); /* else threads wait in two calls */
}

ssize_t env_recv_ready(int fd, void *buffer, size_t bytes)
{
    return env_call(recv(fd, buffer, bytes, MSG_DONTWAIT));
}

ssize_t env_socket_send(int fd, const struct iovec *iov, int count)
{
    uint64_t sent = 0, bytes = env_iov_bytes(iov, count);
    struct iovec window[ENV_WINDOW];
    struct msghdr message = { .msg_iov = (struct iovec *)(uintptr_t)iov,
                              .msg_iovlen = (size_t)MIN(count, IOV_MAX) };
    while (sent < bytes) {
        ssize_t ret = env_call(sendmsg(fd, &message, wait_flag() | MSG_NOSIGNAL));
        if (ret == -EAGAIN && (ret = wait_fd(fd, POLLOUT, 0)) >= 0)
            continue;
        if (ret < 0)
            return ret;
        sent += (uint64_t)ret;
        if (sent < bytes) {
            message.msg_iovlen = (size_t)env_iov_window(iov, count, sent, window);
            message.msg_iov = window;
        }
    }
    return (ssize_t)sent;
}

ssize_t env_socket_recv(int fd, void *buffer, size_t bytes)
{
    for (;;) {
        ssize_t ret = env_call(recv(fd, buffer, bytes, wait_flag()));
        if (ret != -EAGAIN)
            return ret;
        ret = wait_fd(fd, POLLIN, 0);
        if (ret < 0)
            return ret;
    }
}

ssize_t env_socket_recv_all(int fd, const struct iovec *iov, int count)
{
    uint64_t got = 0, bytes = env_iov_bytes(iov, count);
    struct iovec window[ENV_WINDOW];
    while (got < bytes) {
        struct msghdr message = { .msg_iov = window };
        message.msg_iovlen = (size_t)env_iov_window(iov, count, got, window);
        ssize_t ret = env_call(recvmsg(fd, &message, wait_flag()));
        if (ret == 0)
            break;
        if (ret == -EAGAIN && (ret = wait_fd(fd, POLLIN, 0)) >= 0)
            continue;
        if (ret < 0)
            return ret;
        got += (uint64_t)ret;
    }
    return (ssize_t)got;
}

int env_socket_shutdown(int fd)
{
    return (int)env_call(shutdown(fd, SHUT_RDWR));
}

int env_socket_close(int fd)
{
    return close(fd) < 0 && errno != EINTR ? -errno : 0; /* EINTR: it is closed (Linux) */
}

/* --- options ---------------------------------------------------------------------------------- */

int env_socket_tcp_options(int fd, const struct env_tcp *options)
{
    int ret = option_set(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    if (ret == 0)
        ret = option_set(fd, SOL_SOCKET, SO_KEEPALIVE, options->keepalive_s > 0);
    if (ret == 0 && options->keepalive_s)
        ret = option_set(fd, IPPROTO_TCP, TCP_KEEPIDLE, options->keepalive_s);
    if (ret == 0 && options->interval_s)
        ret = option_set(fd, IPPROTO_TCP, TCP_KEEPINTVL, options->interval_s);
    if (ret == 0 && options->count)
        ret = option_set(fd, IPPROTO_TCP, TCP_KEEPCNT, options->count);
    if (ret == 0)
        ret = option_set(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, options->user_timeout_s * 1000);
    return ret;
}

int env_socket_peer_creds(int fd, struct env_creds *ret_creds)
{
    struct ucred ucred;
    socklen_t bytes = sizeof(ucred);
    int ret = (int)env_call(getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &ucred, &bytes));
    if (ret == 0)
        *ret_creds = (struct env_creds){ .pid = ucred.pid, .uid = ucred.uid, .gid = ucred.gid };
    return ret;
}

/* --- pipes, devices, signals ------------------------------------------------------------------ */

int env_poll(int fd, short events, uint64_t until_ns)
{
    return wait_fd(fd, events, until_ns);
}

ssize_t env_readv(int fd, const struct iovec *iov, int count)
{
    for (;;) {
        ssize_t ret = env_call(readv(fd, iov, count));
        if (ret != -EAGAIN)
            return ret;
        ret = wait_fd(fd, POLLIN, 0);
        if (ret < 0)
            return ret;
    }
}

ssize_t env_read(int fd, void *buffer, size_t bytes)
{
    struct iovec iov = { .iov_base = buffer, .iov_len = bytes };
    return env_readv(fd, &iov, 1);
}

ssize_t env_writev(int fd, const struct iovec *iov, int count)
{
    for (;;) {
        ssize_t ret = env_call(writev(fd, iov, count));
        if (ret != -EAGAIN)
            return ret;
        ret = wait_fd(fd, POLLOUT, 0);
        if (ret < 0)
            return ret;
    }
}

int env_signal_open(const int *signals, int count)
{
    sigset_t set;
    sigemptyset(&set);
    for (int i = 0; i < count; i++)
        sigaddset(&set, signals[i]);
    int ret = -pthread_sigmask(SIG_BLOCK, &set, NULL);
    return ret < 0 ? ret : (int)env_call(signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC));
}

int env_signal_wait(int fd)
{
    struct signalfd_siginfo info;
    ssize_t ret = env_read(fd, &info, sizeof(info));
    if (ret < 0)
        return (int)ret;
    return ret == sizeof(info) ? (int)info.ssi_signo : -EIO;
}
