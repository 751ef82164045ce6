/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "vhost/device.h"

#include <errno.h>
#include <linux/vhost_types.h>
#include <stdlib.h>
#include <string.h>

#include "core/log.h"

enum {
    F_PROTOCOL_FEATURES = 30,

    PROTOCOL_MQ = 1 << 0,
    PROTOCOL_LOG_SHMFD = 1 << 1,
    PROTOCOL_REPLY_ACK = 1 << 3,
    PROTOCOL_BACKEND_REQ = 1 << 5,
    PROTOCOL_CONFIG = 1 << 9,
    PROTOCOL_INFLIGHT_SHMFD = 1 << 12,
    PROTOCOL_MEM_SLOTS = 1 << 15,
    PROTOCOL_OFFERED = PROTOCOL_MQ | PROTOCOL_LOG_SHMFD | PROTOCOL_REPLY_ACK |
                       PROTOCOL_BACKEND_REQ | PROTOCOL_CONFIG | PROTOCOL_INFLIGHT_SHMFD |
                       PROTOCOL_MEM_SLOTS,
};

static void replace_fd(int *kept, int fd)
{
    close_auto(kept);
    *kept = fd;
}

static int take_fd(struct message *message)
{
    return message->passed.count ? TAKE_FD(message->passed.fds[0]) : -1;
}

static int reply_number(struct message *message, uint64_t number)
{
    message->body.number = number;
    message->header.bytes = sizeof(number);
    return 0;
}

static bool has_started_queue(const struct device *device)
{
    for (unsigned i = 0; i < device->queue_count; i++)
        if (device->queues[i].is_started)
            return true;
    return false;
}

/* --- features and configuration --------------------------------------------------------------- */

static int get_number(struct device *device, struct message *message)
{
    switch (message->header.type) {
    case GET_PROTOCOL_FEATURES:
        return reply_number(message, PROTOCOL_OFFERED);
    case GET_QUEUE_NUM:
        return reply_number(message, QUEUES_MAX);
    case GET_MAX_MEM_SLOTS:
        return reply_number(message, MEMORY_REGIONS_MAX);
    default:
        return reply_number(message, blk_features(device->blk) | FEATURE(VIRTIO_F_VERSION_1) |
                                         FEATURE(VIRTIO_RING_F_INDIRECT_DESC) |
                                         FEATURE(VIRTIO_RING_F_EVENT_IDX) |
                                         FEATURE(VHOST_F_LOG_ALL) | FEATURE(F_PROTOCOL_FEATURES));
    }
}

/* QEMU passes on features that it implements itself, so only those that change the rings count. */
static int set_features(struct device *device, struct message *message)
{
    if (message->body.number & FEATURE(VIRTIO_F_RING_PACKED))
        return -EINVAL;
    device->features = message->body.number;
    device->memory.is_logging = device->features & FEATURE(VHOST_F_LOG_ALL);
    return 0;
}

static int set_protocol_features(struct device *device, struct message *message)
{
    (void)device;
    return message->body.number & ~(uint64_t)PROTOCOL_OFFERED ? -EINVAL : 0;
}

static int ignore(struct device *device, struct message *message)
{
    (void)device;
    (void)message;
    return 0;
}

static int set_channel(struct device *device, struct message *message)
{
    replace_fd(&device->channel, take_fd(message));
    return 0;
}

static int get_config(struct device *device, struct message *message)
{
    const struct virtio_blk_config config = blk_config(device->blk);
    const uint64_t offset = message->body.config.offset, bytes = message->body.config.bytes;
    uint8_t space[MESSAGE_CONFIG_BYTES_MAX] = { 0 };

    if (offset + bytes > sizeof(space))
        return -EINVAL;
    memcpy(space, &config, sizeof(config));
    memcpy(message->body.config.data, space + offset, bytes);
    message->header.bytes = (uint32_t)(offsetof(union message_body, config.data) + bytes);
    return 0;
}

/* --- shared memory ---------------------------------------------------------------------------- */

static int remap_queues(struct device *device)
{
    for (unsigned i = 0; i < device->queue_count; i++)
        virtqueue_remap(&device->queues[i]);
    return 0;
}

static int set_regions(struct device *device, struct message *message)
{
    const uint32_t count = message->body.memory.count;
    int ret = 0;

    if (count != message->passed.count ||
        message->header.bytes < sizeof(uint64_t) + count * sizeof(struct message_region))
        return -EBADMSG;
    memory_remove_all(&device->memory);
    for (uint32_t i = 0; i < count && ret == 0; i++)
        ret = memory_add(&device->memory, &message->body.memory.regions[i], message->passed.fds[i]);
    return ret ?: remap_queues(device);
}

static int add_region(struct device *device, struct message *message)
{
    AUTO_FD fd = take_fd(message);

    return memory_add(&device->memory, message->body.memory.regions, fd) ?: remap_queues(device);
}

static int remove_region(struct device *device, struct message *message)
{
    return memory_remove(&device->memory, message->body.memory.regions) ?: remap_queues(device);
}

static int set_log(struct device *device, struct message *message)
{
    AUTO_FD fd = take_fd(message);
    const uint64_t bytes = message->body.area.bytes;

    mapping_close(&device->memory.log);
    return bytes ? mapping_open(fd, message->body.area.offset, bytes, &device->memory.log) : 0;
}

static int get_inflight(struct device *device, struct message *message)
{
    message->body.area.offset = 0;
    device->reply_fd = inflight_create(message->body.area.queue_count, &message->body.area.bytes);
    return MIN(device->reply_fd, 0);
}

static int set_inflight(struct device *device, struct message *message)
{
    AUTO_FD fd = take_fd(message);

    if (has_started_queue(device))
        return -EBUSY;
    return inflight_attach(&device->inflight, fd, message->body.area.offset,
                           message->body.area.bytes);
}

/* --- queues ----------------------------------------------------------------------------------- */

static struct virtqueue *queue_at(struct device *device, uint32_t index)
{
    assert(index < QUEUES_MAX);
    while (device->queue_count <= index)
        device->queues[device->queue_count++] = (struct virtqueue){
            .memory = &device->memory, .kick_fd = -1, .call_fd = -1, .error_fd = -1
        };
    return &device->queues[index];
}

static void close_kick(const struct device *device, struct virtqueue *queue)
{
    if (queue->kick_fd >= 0)
        env_events_remove(device->events, queue->kick_fd);
    replace_fd(&queue->kick_fd, -1);
}

static int set_size_or_base(struct device *device, struct message *message)
{
    struct virtqueue *queue = queue_at(device, message->body.state.index);

    if (queue->is_started)
        return -EBUSY;
    if (message->header.type == SET_VRING_NUM)
        queue->size = message->body.state.number;
    else
        queue->next_available = (uint16_t)message->body.state.number;
    return 0;
}

static int set_rings(struct device *device, struct message *message)
{
    struct virtqueue *queue = queue_at(device, message->body.rings.index);

    queue->rings = message->body.rings;
    virtqueue_remap(queue);
    return 0;
}

static int set_enabled(struct device *device, struct message *message)
{
    queue_at(device, message->body.state.index)->is_enabled = message->body.state.number;
    return 0;
}

/* The queue starts without a first kick, which the previous back end may have suppressed. */
static int set_kick(struct device *device, struct message *message)
{
    const uint8_t index = (uint8_t)message->body.number;
    struct virtqueue *queue = queue_at(device, index);

    close_kick(device, queue);
    queue->kick_fd = take_fd(message);
    const int ret = env_events_add(device->events, queue->kick_fd, 0);
    if (ret < 0 || queue->is_started)
        return ret;
    queue->record = inflight_queue(&device->inflight, index);
    queue->has_event_index = device->features & FEATURE(VIRTIO_RING_F_EVENT_IDX);
    queue->is_enabled |= !(device->features & FEATURE(F_PROTOCOL_FEATURES));
    virtqueue_start(queue);
    return 0;
}

static int set_call(struct device *device, struct message *message)
{
    struct virtqueue *queue = queue_at(device, (uint8_t)message->body.number);

    replace_fd(&queue->call_fd, take_fd(message));
    if (queue->is_started) /* nobody may have been listening to the old one any more */
        env_eventfd_signal(queue->call_fd);
    return 0;
}

static int set_error(struct device *device, struct message *message)
{
    replace_fd(&queue_at(device, (uint8_t)message->body.number)->error_fd, take_fd(message));
    return 0;
}

static int stop_queue(struct device *device, struct message *message)
{
    struct virtqueue *queue = queue_at(device, message->body.state.index);

    if (queue->is_started) {
        device->hooks.drain(device->hooks.arg, queue);
        virtqueue_stop(queue);
        close_kick(device, queue);
        if (!has_started_queue(device))
            device->hooks.suspend(device->hooks.arg);
    }
    message->body.state.number = queue->next_available;
    return 0;
}

/* --- dispatch --------------------------------------------------------------------------------- */

enum {
    REPLIES = 1,   /* with the message, as the handler leaves it */
    DRAINS = 2,    /* it changes what requests in flight refer to */
    HAS_INDEX = 4, /* the body begins with a queue's 32-bit index */
};

static const struct handler {
    int (*run)(struct device *device, struct message *message);
    uint32_t bytes_min;
    unsigned flags;
} handlers[] = {
    [GET_FEATURES] = { get_number, 0, REPLIES },
    [SET_FEATURES] = { set_features, 8, 0 },
    [SET_OWNER] = { ignore, 0, 0 },
    [RESET_OWNER] = { ignore, 0, 0 },
    [SET_MEM_TABLE] = { set_regions, 8, DRAINS },
    [SET_LOG_BASE] = { set_log, 16, REPLIES },
    [SET_LOG_FD] = { ignore, 0, 0 },
    [SET_VRING_NUM] = { set_size_or_base, 8, HAS_INDEX },
    [SET_VRING_ADDR] = { set_rings, 40, HAS_INDEX | DRAINS },
    [SET_VRING_BASE] = { set_size_or_base, 8, HAS_INDEX },
    [GET_VRING_BASE] = { stop_queue, 8, HAS_INDEX | REPLIES },
    [SET_VRING_KICK] = { set_kick, 8, 0 },
    [SET_VRING_CALL] = { set_call, 8, 0 },
    [SET_VRING_ERR] = { set_error, 8, 0 },
    [GET_PROTOCOL_FEATURES] = { get_number, 0, REPLIES },
    [SET_PROTOCOL_FEATURES] = { set_protocol_features, 8, 0 },
    [GET_QUEUE_NUM] = { get_number, 0, REPLIES },
    [SET_VRING_ENABLE] = { set_enabled, 8, HAS_INDEX },
    [SET_BACKEND_REQ_FD] = { set_channel, 0, 0 },
    [GET_CONFIG] = { get_config, 12, REPLIES },
    [SET_CONFIG] = { ignore, 12, 0 }, /* no field is writable, but a guest can try */
    [GET_INFLIGHT_FD] = { get_inflight, 20, REPLIES },
    [SET_INFLIGHT_FD] = { set_inflight, 20, DRAINS },
    [GET_MAX_MEM_SLOTS] = { get_number, 0, REPLIES },
    [ADD_MEM_REG] = { add_region, 40, DRAINS },
    [REM_MEM_REG] = { remove_region, 40, DRAINS },
};

static int handle(struct device *device, struct message *message)
{
    struct message_header *header = &message->header;

    if (header->type >= ARRAY_SIZE(handlers) || !handlers[header->type].run)
        return -EOPNOTSUPP;
    const struct handler *handler = &handlers[header->type];
    if (header->bytes < handler->bytes_min ||
        ((handler->flags & HAS_INDEX) && message->body.state.index >= QUEUES_MAX))
        return -EBADMSG;
    if (handler->flags & DRAINS)
        device->hooks.drain(device->hooks.arg, NULL);
    const int ret = handler->run(device, message);
    AUTO_FD fd = TAKE_FD(device->reply_fd);
    if (ret < 0 || !((handler->flags & REPLIES) || (header->flags & MESSAGE_NEEDS_REPLY)))
        return ret;
    if (!(handler->flags & REPLIES))
        reply_number(message, 0);
    header->flags = MESSAGE_VERSION | MESSAGE_IS_REPLY;
    return message_send(device->socket, message, fd) < 0 ? -ECONNRESET : 0;
}

int device_receive(struct device *device)
{
    struct message *message = &device->message;
    int ret = message_receive(device->socket, message);

    if (ret == -EAGAIN)
        return ret;
    if (ret == 0) {
        log_debug("vhost", 0, "message %u", message->header.type);
        ret = handle(device, message);
    }
    if (ret < 0 && ret != -ECONNRESET)
        log_error("vhost", ret, "disconnecting the front end: cannot handle its message %u",
                  message->header.type);
    message_reset(message);
    return ret < 0 ? -ECONNRESET : 0;
}

struct device *device_new(int socket, int events, const struct blk *blk,
                          const struct device_hooks *hooks)
{
    struct device *device = calloc(1, sizeof(*device));

    if (!device)
        return NULL;
    device->socket = socket;
    device->events = events;
    device->blk = blk;
    device->hooks = *hooks;
    device->channel = device->reply_fd = -1;
    return device;
}

void device_free(struct device *device)
{
    for (unsigned i = 0; i < device->queue_count; i++) {
        close_kick(device, &device->queues[i]);
        close_auto(&device->queues[i].call_fd);
        close_auto(&device->queues[i].error_fd);
    }
    memory_remove_all(&device->memory);
    mapping_close(&device->memory.log);
    mapping_close(&device->inflight.mapping);
    message_reset(&device->message);
    close_auto(&device->socket);
    close_auto(&device->channel);
    free(device);
}

bool device_is_running(const struct device *device)
{
    for (unsigned i = 0; i < device->queue_count; i++)
        if (virtqueue_is_running(&device->queues[i]))
            return true;
    return false;
}

bool device_was_used(const struct device *device)
{
    for (unsigned i = 0; i < device->queue_count; i++)
        if (device->queues[i].next_available != 0)
            return true;
    return false;
}

void device_announce_config(const struct device *device)
{
    const struct message message = { .header = { BACKEND_CONFIG_CHANGE, MESSAGE_VERSION, 0 } };

    if (message_send(device->channel, &message, -1) < 0)
        log_warn("vhost", 0, "cannot tell the front end the size: restart the guest to apply it");
}
