/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The messages of the vhost-user protocol, in the host's byte order, and their framing.
 *
 *     if (message_receive(socket, &message) == 0) {
 *         ...
 *         message_reset(&message); */
#pragma once

#include "core/env_events.h"

enum message_type {
    GET_FEATURES = 1,
    SET_FEATURES = 2,
    SET_OWNER = 3,
    RESET_OWNER = 4,
    SET_MEM_TABLE = 5,
    SET_LOG_BASE = 6,
    SET_LOG_FD = 7,
    SET_VRING_NUM = 8,
    SET_VRING_ADDR = 9,
    SET_VRING_BASE = 10,
    GET_VRING_BASE = 11,
    SET_VRING_KICK = 12,
    SET_VRING_CALL = 13,
    SET_VRING_ERR = 14,
    GET_PROTOCOL_FEATURES = 15,
    SET_PROTOCOL_FEATURES = 16,
    GET_QUEUE_NUM = 17,
    SET_VRING_ENABLE = 18,
    SET_BACKEND_REQ_FD = 21,
    GET_CONFIG = 24,
    SET_CONFIG = 25,
    GET_INFLIGHT_FD = 31,
    SET_INFLIGHT_FD = 32,
    GET_MAX_MEM_SLOTS = 36,
    ADD_MEM_REG = 37,
    REM_MEM_REG = 38,
};

enum {
    BACKEND_CONFIG_CHANGE = 2, /* a type on the back end's own channel */

    MESSAGE_VERSION = 1, /* flags */
    MESSAGE_VERSION_MASK = 3,
    MESSAGE_IS_REPLY = 4,
    MESSAGE_NEEDS_REPLY = 8,

    MESSAGE_CONFIG_BYTES_MAX = 256,
};

struct message_header {
    uint32_t type, flags, bytes;
};

struct message_region {
    uint64_t guest_address, bytes, user_address, offset;
};

struct message_rings {
    uint32_t index, flags;
    uint64_t descriptors, used, available, log;
};

union message_body {
    uint64_t number;
    struct {
        uint32_t index, number;
    } state;
    struct message_rings rings;
    struct {
        uint32_t count, padding; /* a message about a single region has no count */
        struct message_region regions[ENV_PASSED_FDS_MAX];
    } memory;
    struct {
        uint64_t bytes, offset;
        uint16_t queue_count, queue_size; /* not for the log */
    } area;
    struct {
        uint32_t offset, bytes, flags;
        uint8_t data[MESSAGE_CONFIG_BYTES_MAX];
    } config;
};

struct message { /* starts zeroed */
    struct message_header header;
    union message_body body;
    struct env_passed_fds passed; /* owned; whoever keeps one uses TAKE_FD */
    size_t received_bytes;
};

/* Never waits. -EAGAIN: call again when more has arrived. -ECONNRESET: the end. -EBADMSG. */
must_check int message_receive(int socket, struct message *message);
/* With fd, unless that is negative. Fails if the peer has stopped reading. */
must_check int message_send(int socket, const struct message *message, int fd);
void message_reset(struct message *message);
