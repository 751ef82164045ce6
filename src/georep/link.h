/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Numbered requests and replies over a byte stream, which is normally ssh. Everything runs on one
 * lane. After the first failure every call returns -ECONNRESET. */
#pragma once

#include "core/map.h"
#include "core/sync.h"
#include "georep/message.h"

/* A counting semaphore. */
struct budget {
    pthread_mutex_t mutex;
    struct fcond freed;
    uint64_t left;
};
void budget_init(struct budget *budget, uint64_t amount) nowait;
void budget_take(struct budget *budget, uint64_t amount);
void budget_give(struct budget *budget, uint64_t amount) nowait;

/* What a further ssh session asks for, before the agent's token. */
#define GEO_JOIN_COMMAND "gsyncd join "

enum {
    LINK_SIDES_MAX = 3
};

struct link {
    int in, out;             /* nonblocking; the same one is a socket */
    uint64_t bytes_per_s;    /* of what is sent; 0: no limit */
    uint64_t sent, heard_ns; /* bytes; when something last arrived */
    bool is_broken;
    struct fmutex sending;
    uint64_t paid_ns; /* until when the limit has been used */
    uint8_t *buffer;
    size_t buffered, taken;

    /* Of the side that calls. */
    struct map calls;
    uint32_t last_id;
    struct budget places;
    struct fgroup reader;
    uint64_t callers, calling_bytes;    /* its running calls, and their data */
    uint64_t round_trip_ns;             /* of its fastest call; 0: there was none */
    struct link *sides[LINK_SIDES_MAX]; /* to the same agent, for WRITEs; each may be NULL */
};

void link_init(struct link *link, int in, int out) nowait;
/* The stream must have ended, and no call may be running. It does not close the descriptors. */
void link_fini(struct link *link);
/* word: an enum geo_op, or a reply's errno. */
must_check int link_send(struct link *link, uint32_t id, uint32_t word,
                         const struct geo_message *message);
must_check int link_receive(struct link *link, uint32_t *ret_id, uint32_t *ret_word,
                            struct geo_message *ret_message);

/* Starts the fiber that takes replies. */
must_check int link_start(struct link *link);
/* Returns the agent's result. The reply, which may be NULL, is filled in after its errors too. */
must_check int link_call(struct link *link, enum geo_op op, const struct geo_message *request,
                         struct geo_message *reply);
