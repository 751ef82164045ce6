/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/lease_message.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "core/env_local.h"

#define SEND_TIMEOUT_NS (5 * NS_PER_S)

void lease_socket_name(const gfid_t *socket_id, char ret_name[LEASE_SOCKET_NAME_SIZE])
{
    char text[UUID_TEXT_SIZE];

    snprintf(ret_name, LEASE_SOCKET_NAME_SIZE, "mortar-brick-%s", gfid_format(socket_id, text));
}

int lease_message_decode(const void *data, size_t bytes, struct lease_message *ret_message)
{
    struct lease_message message;

    if (bytes != sizeof(message))
        return -EBADMSG;
    memcpy(&message, data, sizeof(message));
    if (message.type < MESSAGE_HELLO || message.type > MESSAGE_LATE_SUMS ||
        (message.rights > RIGHTS_KNOWN && message.rights != RIGHTS_INHERITED_LOCK_FILE) ||
        message.fd_number < 0)
        return -EBADMSG;
    *ret_message = message;
    return 0;
}

int lease_message_receive(int channel, struct lease_message *ret_message, int *ret_fd)
{
    uint8_t data[sizeof(*ret_message)];
    ssize_t bytes = env_local_receive(channel, data, sizeof(data), ret_fd);

    if (bytes < 0)
        return (int)bytes;
    int ret = bytes == 0 ? -ENOTCONN : lease_message_decode(data, (size_t)bytes, ret_message);
    if (ret < 0 && ret_fd && *ret_fd >= 0)
        env_close(TAKE_FD(*ret_fd));
    return ret;
}

int lease_message_send(int channel, const struct lease_message *message, int fd)
{
    return env_local_send(channel, message, sizeof(*message), fd, env_now_ns() + SEND_TIMEOUT_NS);
}
