/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A split virtqueue (virtio 1.2, section 2.7). The guest may change its rings at any time, so each
 * value is copied once and then checked. A malformed ring halts the queue.
 *
 *     while (virtqueue_take(queue, &chain))
 *         virtqueue_complete(queue, chain.head, written_bytes);
 *     virtqueue_notify(queue); */
#pragma once

#include "vhost/inflight.h"

enum {
    CHAIN_PIECES_MAX = 1024, /* also limits its descriptors */
};

struct chain {
    uint16_t head;
    unsigned readable, count; /* pieces; none is empty, and the writable ones come last */
    struct iovec pieces[CHAIN_PIECES_MAX];
};

struct virtqueue {
    /* Set by the front end. */
    const struct memory *memory;
    struct queue_record *record; /* may be NULL */
    struct message_rings rings;
    uint32_t size;
    uint16_t next_available;
    int kick_fd, call_fd, error_fd; /* owned, or -1 */
    bool is_enabled, has_event_index;

    bool is_started;
    const char *fault;     /* why it is halted, or NULL */
    unsigned replay_count; /* requests of the previous process that are still to be taken */

    /* Private. */
    const struct vring_desc *descriptors;
    struct vring_avail *available;
    struct vring_used *used;
    uint16_t next_used, notified;
    bool has_position, wants_kicks;
    uint64_t order;
    uint16_t replay[QUEUE_SIZE_MAX]; /* the oldest last */
};

void virtqueue_start(struct virtqueue *queue);
/* After the memory or the addresses have changed, with no request in flight. Clears a fault. */
void virtqueue_remap(struct virtqueue *queue);
void virtqueue_stop(struct virtqueue *queue);
/* Whether the queue is started, enabled and not halted. */
bool virtqueue_is_running(const struct virtqueue *queue);
must_check bool virtqueue_take(struct virtqueue *queue, struct chain *ret_chain);
void virtqueue_complete(struct virtqueue *queue, uint16_t head, uint32_t written_bytes);
/* Interrupts the guest for the completions since the last call, if it wants that. */
void virtqueue_notify(struct virtqueue *queue);
/* Asks for a kick; taking a request turns kicks off again. false: a request is waiting. */
must_check bool virtqueue_prepare_wait(struct virtqueue *queue);
