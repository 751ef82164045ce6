/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The connection of one front end: its messages, and the device that they set up. It knows nothing
 * of the image.
 *
 *     struct device *device = device_new(socket, events, &blk, &hooks);
 *     ret = device_receive(device);     // whenever the socket is readable */
#pragma once

#include "vhost/blk.h"

struct device_hooks {
    void *arg;
    /* Completes and notifies all requests that were taken. `stopping` is NULL, or a queue whose
     * replay must be completed too. */
    void (*drain)(void *arg, struct virtqueue *stopping);
    /* The last queue has stopped. The front end is told when this returns. */
    void (*suspend)(void *arg);
};

struct device {
    int socket;
    uint64_t features;
    struct memory memory;
    struct inflight inflight;
    unsigned queue_count; /* up to the highest that the front end has named */
    struct virtqueue queues[QUEUES_MAX];

    /* Private. */
    const struct blk *blk;
    struct device_hooks hooks;
    int events, channel, reply_fd;
    struct message message;
};

/* Takes the socket over, unless it returns NULL. Kicks end a wait on `events`. */
struct device *device_new(int socket, int events, const struct blk *blk,
                          const struct device_hooks *hooks);
void device_free(struct device *device);
/* Handles one message. -EAGAIN: none is complete. After other errors, free the device. */
must_check int device_receive(struct device *device);
bool device_is_running(const struct device *device);
/* Whether the guest has made requests since it reset the device, here or elsewhere. */
bool device_was_used(const struct device *device);
/* Tells the front end to read the configuration again. */
void device_announce_config(const struct device *device);
