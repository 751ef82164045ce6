/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "vhost/virtqueue.h"

#include <endian.h>
#include <linux/vhost_types.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "core/log.h"

enum {
    RING_FIELDS_BYTES = 6 /* flags, index and event */
};

static uint16_t load(const uint16_t *field)
{
    return le16toh(__atomic_load_n(field, __ATOMIC_SEQ_CST));
}

static uint64_t used_bytes(const struct virtqueue *queue)
{
    return RING_FIELDS_BYTES + queue->size * sizeof(struct vring_used_elem);
}

/* The used ring has three pages at most, so all of it is logged. */
static void store_used(const struct virtqueue *queue, void *field, uint16_t value)
{
    __atomic_store_n((uint16_t *)field, htole16(value), __ATOMIC_SEQ_CST);
    if (queue->rings.flags & (1 << VHOST_VRING_F_LOG))
        memory_log(queue->memory, queue->rings.log, used_bytes(queue));
}

static void halt(struct virtqueue *queue, const char *fault)
{
    queue->fault = fault;
    log_warn("vhost", 0, "queue %u is halted until the guest resets the device: %s",
             queue->rings.index, fault);
    env_eventfd_signal(queue->error_fd);
}

/* --- starting and stopping -------------------------------------------------------------------- */

static int newest_first(const void *a, const void *b, void *arg)
{
    const struct queue_record *record = arg;
    const uint64_t left = record->order[*(const uint16_t *)a];
    const uint64_t right = record->order[*(const uint16_t *)b];

    return (left < right) - (left > right);
}

/* Each request that was ever taken is either in the used ring or in the record. */
static void recover(struct virtqueue *queue)
{
    struct queue_record *record = queue->record;
    const unsigned retiring = record->retiring;

    if (retiring > 0 && retiring <= QUEUE_SIZE_MAX && record->retired_index == queue->next_used)
        record->order[retiring - 1] = 0;
    record->retiring = 0;
    for (unsigned head = 0; head < queue->size; head++) {
        const uint64_t order = record->order[head];
        if (order)
            queue->replay[queue->replay_count++] = (uint16_t)head;
        queue->order = MAX(queue->order, order);
    }
    qsort_r(queue->replay, queue->replay_count, sizeof(queue->replay[0]), newest_first, record);
    queue->next_available = (uint16_t)(queue->next_used + queue->replay_count);
}

static void *find_ring(const struct virtqueue *queue, uint64_t address, uint64_t bytes,
                       unsigned alignment)
{
    void *ring = memory_find_user(queue->memory, address, bytes);

    return (uintptr_t)ring % alignment == 0 ? ring : NULL;
}

static const char *map_rings(struct virtqueue *queue)
{
    const uint64_t size = queue->size;

    if (size == 0 || size > QUEUE_SIZE_MAX || (size & (size - 1)))
        return "its size is not a power of two up to 1024";
    queue->descriptors = find_ring(queue, queue->rings.descriptors,
                                   size * sizeof(struct vring_desc), VRING_DESC_ALIGN_SIZE);
    queue->available = find_ring(queue, queue->rings.available,
                                 RING_FIELDS_BYTES + size * sizeof(uint16_t),
                                 VRING_AVAIL_ALIGN_SIZE);
    queue->used = find_ring(queue, queue->rings.used, used_bytes(queue), VRING_USED_ALIGN_SIZE);
    if (!queue->descriptors || !queue->available || !queue->used)
        return "a ring is misaligned or outside the shared memory";
    return NULL;
}

void virtqueue_remap(struct virtqueue *queue)
{
    if (!queue->is_started)
        return;
    assert(queue->notified == queue->next_used);
    queue->fault = map_rings(queue);
    if (queue->fault || queue->has_position)
        return;
    queue->has_position = true;
    queue->notified = queue->next_used = load(&queue->used->idx);
    if (queue->record && atomic_exchange(&queue->record->was_started, 1))
        recover(queue);
    store_used(queue, &queue->used->flags, 0);
    env_eventfd_signal(queue->call_fd); /* the previous process may have died before it could */
}

void virtqueue_start(struct virtqueue *queue)
{
    assert(!queue->is_started);
    queue->is_started = true;
    virtqueue_remap(queue);
    if (queue->fault)
        halt(queue, queue->fault);
}

void virtqueue_stop(struct virtqueue *queue)
{
    if (queue->is_started && !queue->fault)
        (void)virtqueue_prepare_wait(queue); /* the next back end may rely on kicks */
    queue->is_started = queue->has_position = queue->wants_kicks = false;
    queue->replay_count = 0;
}

bool virtqueue_is_running(const struct virtqueue *queue)
{
    return queue->is_started && queue->is_enabled && !queue->fault;
}

/* --- descriptor chains: these functions return a fault, or NULL ------------------------------- */

struct table {
    bool is_indirect;
    uint64_t address;
    uint32_t size;
};

static const char *fetch(const struct virtqueue *queue, const struct table *table, uint16_t index,
                         struct vring_desc *ret_desc)
{
    struct vring_desc raw;
    uint64_t end;

    if (index >= table->size)
        return "a descriptor's index is outside its table";
    if (!table->is_indirect)
        raw = ((const volatile struct vring_desc *)queue->descriptors)[index];
    else if (!memory_read(queue->memory, table->address + index * sizeof(raw), &raw, sizeof(raw)))
        return "an indirect table is outside the shared memory";
    atomic_signal_fence(memory_order_seq_cst); /* the compiler must not read the original again */
    *ret_desc = (struct vring_desc){ le64toh(raw.addr), le32toh(raw.len), le16toh(raw.flags),
                                     le16toh(raw.next) };
    return ckd_add(&end, ret_desc->addr, ret_desc->len) ? "an address overflows" : NULL;
}

static const char *append(const struct memory *memory, struct vring_desc desc, struct chain *chain)
{
    const bool is_readable = !(desc.flags & VRING_DESC_F_WRITE);

    if (is_readable && chain->readable != chain->count)
        return "a readable buffer follows a writable one";
    for (uint64_t done = 0; done < desc.len;) {
        const struct iovec piece = memory_find(memory, desc.addr + done, desc.len - done);
        if (piece.iov_len == 0)
            return "a buffer is outside the shared memory";
        if (chain->count == CHAIN_PIECES_MAX)
            return "a chain has too many buffers";
        chain->pieces[chain->count++] = piece;
        chain->readable += is_readable;
        done += piece.iov_len;
    }
    return NULL;
}

static const char *walk_chain(const struct virtqueue *queue, struct chain *chain)
{
    struct table table = { .size = queue->size };
    uint16_t index = chain->head;

    chain->count = chain->readable = 0;
    for (unsigned steps = 0; steps <= CHAIN_PIECES_MAX; steps++) {
        struct vring_desc desc;
        const char *fault = fetch(queue, &table, index, &desc);
        if (fault)
            return fault;
        if (desc.flags & VRING_DESC_F_INDIRECT) {
            if (table.is_indirect || (desc.flags & VRING_DESC_F_NEXT) || desc.len % sizeof(desc))
                return "an indirect descriptor is malformed";
            table = (struct table){ true, desc.addr, desc.len / sizeof(desc) };
            index = 0;
            continue;
        }
        fault = append(queue->memory, desc, chain);
        if (fault || !(desc.flags & VRING_DESC_F_NEXT))
            return fault;
        index = desc.next;
    }
    return "a chain loops or is too long";
}

/* --- requests --------------------------------------------------------------------------------- */

static const char *take_replayed(struct virtqueue *queue, struct chain *chain)
{
    chain->head = queue->replay[queue->replay_count - 1];
    const char *fault = walk_chain(queue, chain);
    queue->replay_count -= !fault;
    return fault;
}

static const char *take_new(struct virtqueue *queue, uint16_t waiting, struct chain *chain)
{
    if (waiting > queue->size)
        return "more requests are available than the ring holds";
    chain->head = load(&queue->available->ring[queue->next_available & (queue->size - 1)]);
    const char *fault = walk_chain(queue, chain);
    if (fault)
        return fault;
    if (queue->record)
        queue->record->order[chain->head] = ++queue->order;
    queue->next_available++;
    if (queue->wants_kicks && !queue->has_event_index)
        store_used(queue, &queue->used->flags, VRING_USED_F_NO_NOTIFY);
    queue->wants_kicks = false;
    return NULL;
}

static uint16_t count_waiting(const struct virtqueue *queue)
{
    return (uint16_t)(load(&queue->available->idx) - queue->next_available);
}

bool virtqueue_take(struct virtqueue *queue, struct chain *ret_chain)
{
    assert(queue->is_started && !queue->fault);
    const uint16_t waiting = count_waiting(queue);
    if (waiting == 0 && queue->replay_count == 0)
        return false;
    const char *fault = queue->replay_count ? take_replayed(queue, ret_chain)
                                            : take_new(queue, waiting, ret_chain);
    if (fault)
        halt(queue, fault);
    return !fault;
}

/* The process may be killed between any two of these stores. */
void virtqueue_complete(struct virtqueue *queue, uint16_t head, uint32_t written_bytes)
{
    struct queue_record *record = queue->record;

    assert(queue->is_started && head < queue->size);
    queue->used->ring[queue->next_used++ & (queue->size - 1)] = (struct vring_used_elem){
        htole32(head), htole32(written_bytes)
    };
    if (record) {
        atomic_store_explicit(&record->retired_index, queue->next_used, memory_order_release);
        atomic_store_explicit(&record->retiring, head + 1, memory_order_release);
    }
    store_used(queue, &queue->used->idx, queue->next_used);
    if (record) {
        atomic_store_explicit(&record->order[head], 0, memory_order_release);
        atomic_store_explicit(&record->retiring, 0, memory_order_release);
    }
}

void virtqueue_notify(struct virtqueue *queue)
{
    if (queue->notified == queue->next_used)
        return;
    const bool is_wanted = queue->has_event_index
                               ? vring_need_event(load(&queue->available->ring[queue->size]),
                                                  queue->next_used, queue->notified)
                               : !(load(&queue->available->flags) & VRING_AVAIL_F_NO_INTERRUPT);
    queue->notified = queue->next_used;
    if (is_wanted)
        env_eventfd_signal(queue->call_fd);
}

bool virtqueue_prepare_wait(struct virtqueue *queue)
{
    if (!queue->wants_kicks && queue->has_event_index)
        store_used(queue, &queue->used->ring[queue->size], queue->next_available);
    else if (!queue->wants_kicks)
        store_used(queue, &queue->used->flags, 0);
    queue->wants_kicks = true;
    return count_waiting(queue) == 0 && queue->replay_count == 0;
}
