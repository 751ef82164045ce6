/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_local.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/un.h>

#include "core/env_internal.h"

enum {
    BACKLOG = 128,
    STREAM_BUFFER_BYTES = 2 << 20,
};

union descriptor_space {
    struct cmsghdr header;
    char bytes[CMSG_SPACE(sizeof(int))];
};

bool env_local_is_enabled(void)
{
    if (env_kind() == ENV_SIM)
        return false;
    const char *setting = env_variable("MORTAR_SAME_HOST");
    return !setting || strcmp(setting, "off") != 0;
}

static int packet_socket(const char *name, bool is_listener)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    size_t length = strlen(name);

    if (length + 1 >= sizeof(address.sun_path))
        return -ENAMETOOLONG;
    memcpy(address.sun_path + 1, name, length + 1);
    socklen_t bytes = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + length);
    AUTO_FD fd = (int)env_call(socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (fd < 0)
        return fd;
    int ret = (int)env_call(is_listener ? bind(fd, (const void *)&address, bytes)
                                        : connect(fd, (const void *)&address, bytes));
    if (ret == 0 && is_listener)
        ret = (int)env_call(listen(fd, BACKLOG));
    return ret < 0 ? ret : TAKE_FD(fd);
}

int env_local_listen(const char *name)
{
    return packet_socket(name, true);
}

int env_local_connect(const char *name)
{
    return packet_socket(name, false);
}

int env_local_pair(int ret_fds[2])
{
    const int type = SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC;
    const int bytes = STREAM_BUFFER_BYTES;
    int ret = (int)env_call(socketpair(AF_UNIX, type, 0, ret_fds));

    for (int i = 0; i < 2 && ret == 0; i++) /* without the privilege the default size will do */
        (void)setsockopt(ret_fds[i], SOL_SOCKET, SO_SNDBUFFORCE, &bytes, sizeof(bytes));
    return ret;
}

int env_local_send(int channel, const void *data, size_t bytes, int fd, uint64_t until_ns)
{
    struct iovec iov = { (void *)(uintptr_t)data, bytes };
    struct msghdr message = { .msg_iov = &iov, .msg_iovlen = 1 };
    union descriptor_space space = { .bytes = { 0 } };

    if (fd >= 0) {
        space.header.cmsg_len = CMSG_LEN(sizeof(fd));
        space.header.cmsg_level = SOL_SOCKET;
        space.header.cmsg_type = SCM_RIGHTS;
        memcpy(space.bytes + CMSG_LEN(0), &fd, sizeof(fd));
        message.msg_control = &space;
        message.msg_controllen = sizeof(space);
    }
    for (;;) {
        int ret = (int)env_call(sendmsg(channel, &message, MSG_DONTWAIT | MSG_NOSIGNAL));
        if (ret != -EAGAIN || until_ns == 0)
            return MIN(ret, 0);
        ret = env_poll(channel, POLLOUT, until_ns);
        if (ret < 0)
            return ret;
    }
}

ssize_t env_local_receive(int channel, void *data, size_t bytes, int *ret_fd)
{
    struct iovec iov = { data, bytes };
    struct msghdr message = { .msg_iov = &iov, .msg_iovlen = 1 };
    union descriptor_space space = { .bytes = { 0 } };

    if (ret_fd) {
        *ret_fd = -1;
        message.msg_control = &space;
        message.msg_controllen = CMSG_LEN(sizeof(int)); /* the padding would admit a second one */
    }
    ssize_t ret = env_call(recvmsg(channel, &message, MSG_DONTWAIT | MSG_TRUNC | MSG_CMSG_CLOEXEC));
    if (ret >= 0 && ret_fd && space.header.cmsg_type == SCM_RIGHTS &&
        space.header.cmsg_len == CMSG_LEN(sizeof(int)))
        memcpy(ret_fd, space.bytes + CMSG_LEN(0), sizeof(int));
    return ret;
}

bool env_local_is_quiet(int channel)
{
    struct pollfd event = { .fd = channel, .events = POLLIN };

    return poll(&event, 1, 0) == 0;
}

bool env_is_hung_up(int fd)
{
    return poll(&(struct pollfd){ .fd = fd }, 1, 0) > 0;
}

ssize_t env_read_cached(int fd, const struct iovec *iov, uint64_t offset)
{
    return env_call(preadv2(fd, iov, 1, (off_t)offset, RWF_NOWAIT));
}

int env_reopen(int fd, int flags)
{
    char path[32];

    snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    return env_openat(AT_FDCWD, path, flags, 0);
}

int env_reopen_read_only(int fd, int flags)
{
    struct mount_attr attributes = { .attr_set = MOUNT_ATTR_RDONLY | MOUNT_ATTR_NOSUID };
    const unsigned how = AT_EMPTY_PATH | OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC;

    AUTO_FD tree = (int)env_call(open_tree(fd, "", how));
    if (tree < 0)
        return tree;
    long ret = env_call(mount_setattr(tree, "", AT_EMPTY_PATH, &attributes, sizeof(attributes)));
    return ret < 0 ? (int)ret : env_reopen(tree, flags);
}

bool env_file_has_writers(int fd)
{
    /* The kernel refuses a read lease while there are writers. It signals a lease break, and
     * SIGURG, unlike SIGIO, is ignored by default. */
    if (fcntl(fd, F_SETSIG, SIGURG) < 0)
        return false;
    if (fcntl(fd, F_SETLEASE, F_RDLCK) < 0)
        return errno == EAGAIN;
    (void)fcntl(fd, F_SETLEASE, F_UNLCK); /* closing fd ends it too */
    return false;
}

bool env_file_size_is_limited(void)
{
    struct rlimit limit;

    return getrlimit(RLIMIT_FSIZE, &limit) < 0 || limit.rlim_cur != RLIM_INFINITY;
}
