/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "vhost/message.h"

#include <errno.h>
#include <string.h>

#include "core/env_local.h"

static_assert(sizeof(struct message_header) == 12, "wire format");
static_assert(sizeof(struct message_rings) == 40, "wire format");

/* Fills `part`, which begins at byte `start` of the message. */
static int receive_part(int socket, struct message *message, void *part, size_t start, size_t bytes)
{
    while (message->received_bytes < start + bytes) {
        const size_t done = message->received_bytes - start;
        const ssize_t ret = env_recv_with_fds(socket, (char *)part + done, bytes - done,
                                              &message->passed);
        if (ret <= 0)
            return ret < 0 ? (int)ret : -ECONNRESET;
        message->received_bytes += (size_t)ret;
    }
    return 0;
}

int message_receive(int socket, struct message *message)
{
    struct message_header *header = &message->header;
    const int ret = receive_part(socket, message, header, 0, sizeof(*header));

    if (ret < 0)
        return ret;
    if ((header->flags & (MESSAGE_VERSION_MASK | MESSAGE_IS_REPLY)) != MESSAGE_VERSION ||
        header->bytes > sizeof(message->body))
        return -EBADMSG;
    return receive_part(socket, message, &message->body, sizeof(*header), header->bytes);
}

int message_send(int socket, const struct message *message, int fd)
{
    const struct message_header *header = &message->header;
    char wire[sizeof(*header) + sizeof(message->body)];

    assert(header->bytes <= sizeof(message->body));
    memcpy(wire, header, sizeof(*header));
    memcpy(wire + sizeof(*header), &message->body, header->bytes);
    return env_local_send(socket, wire, sizeof(*header) + header->bytes, fd, 0);
}

void message_reset(struct message *message)
{
    for (unsigned i = 0; i < message->passed.count; i++)
        close_auto(&message->passed.fds[i]);
    memset(message, 0, sizeof(*message));
}
