/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/kernel/request.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "xlators/mount/fuse/kernel/device.h"

enum {
    NAME_BYTES_MAX = 255,
    WATCH_INTERVAL_NS = 200 * NS_PER_MS,
    CALLER_KNOWN_NS = 5 * NS_PER_S,
    REST_AFTER_NS = 10 * NS_PER_MS, /* of a large read: the kernel sends 64 requests at a time */
};

/* --- in flight -------------------------------------------------------------------------------- */
static struct pending *pending_of(struct fuse *fuse, uint64_t unique)
{
    return &fuse->pending[(unique >> 1) %
                          FUSE_PENDING_BUCKETS]; /* its lowest bit marks INTERRUPTs */
}

void pending_add(struct request *req)
{
    struct pending *pending = pending_of(req->fuse, req->in.unique);

    HOLD(&pending->mutex);
    LIST_INSERT_HEAD(&pending->requests, req, link);
}

void pending_remove(struct request *req)
{
    struct pending *pending = pending_of(req->fuse, req->in.unique);

    HOLD(&pending->mutex);
    LIST_REMOVE(req, link);
}

static struct request *pending_find_locked(struct pending *pending, uint64_t unique)
{
    struct request *req;

    LIST_FOREACH(req, &pending->requests, link)
    if (req->in.unique == unique)
        return req;
    return NULL;
}

/* A signal that the caller will handle must not end what is no wait for a lock: programs do not
 * expect EINTR from files. All are watched from the first signal on: once the caller is being
 * killed, the kernel is answered at once, whatever the child still waits for, so that the process
 * can go. */
struct watch {
    struct fuse *fuse;
    uint64_t unique;
    int32_t pid;
};

static bool watched_is_pending(const struct watch *watch)
{
    struct pending *pending = pending_of(watch->fuse, watch->unique);

    HOLD(&pending->mutex);
    return pending_find_locked(pending, watch->unique) != NULL;
}

/* Where to answer: a descriptor, or an entry of the ring; neither: it is answered already or about
 * to be, or its data stands in the entry, which must stay as it is until the child is through with
 * it. */
struct answer_to {
    int fd;
    struct ring_entry *entry;
};

static struct answer_to watched_abandon(const struct watch *watch)
{
    struct pending *pending = pending_of(watch->fuse, watch->unique);

    HOLD(&pending->mutex);
    struct request *req = pending_find_locked(pending, watch->unique);
    if (!req)
        return (struct answer_to){ .fd = -1 };
    call_cancel_fire(&req->cancel);
    if (req->landed_data || (req->operation->flags & OP_EARLY) ||
        atomic_exchange(&req->replied, true))
        return (struct answer_to){ .fd = -1 };
    req->is_abandoned = true;
    return (struct answer_to){ .fd = req->device->fd, .entry = req->entry };
}

static void watched_kill(const struct watch *watch)
{
    struct fuse_out_header out = { .len = sizeof(out), .error = -EINTR, .unique = watch->unique };
    struct iovec iov = { .iov_base = &out, .iov_len = sizeof(out) };
    struct answer_to to = watched_abandon(watch);

    if (to.entry) {
        ring_reply(to.entry, &out, NULL, 0);
        ring_entry_take_over(to.entry);
    } else if (to.fd >= 0) {
        (void)device_write(watch->fuse, to.fd, &iov, 1);
    }
}

static void watch_run(void *arg)
{
    AUTO_FREE struct watch *watch = arg;

    while (watched_is_pending(watch)) {
        if (process_is_dying(watch->pid)) {
            watched_kill(watch);
            break;
        }
        env_sleep(WATCH_INTERVAL_NS);
    }
    fuse_fiber_leave(watch->fuse);
}

static void watch_start(struct fuse *fuse, uint64_t unique, int32_t pid)
{
    struct watch *watch = malloc(sizeof(*watch));
    if (!watch)
        return;
    *watch = (struct watch){ .fuse = fuse, .unique = unique, .pid = pid };
    fuse_fiber_enter(fuse);
    if (fiber_start("fuse watch", watch_run, watch) < 0) {
        free(watch); /* the caller waits for its answer, as without a signal */
        fuse_fiber_leave(fuse);
    }
}

static bool request_interrupt(struct fuse *fuse, uint64_t unique)
{
    struct pending *pending = pending_of(fuse, unique);
    int32_t pid = 0;

    {
        HOLD(&pending->mutex);
        struct request *req = pending_find_locked(pending, unique);
        if (!req)
            return false;
        if (req->operation->flags & OP_SIGNALS)
            call_cancel_fire(&req->cancel);
        if (!req->interrupted)
            pid = (int32_t)req->in.pid;
        req->interrupted = true;
    }
    if (pid)
        watch_start(fuse, unique, pid);
    return true;
}

/* The kernel shall say it again. Only the descriptor that brought the request may ask for it. */
static void interrupt_again(struct request *req)
{
    struct fuse_out_header out = { .len = sizeof(out),
                                   .error = -EAGAIN,
                                   .unique = req->in.unique };
    struct iovec iov = { .iov_base = &out, .iov_len = sizeof(out) };

    for (uint32_t i = 0; i < req->fuse->device_count; i++)
        if (device_write(req->fuse, req->fuse->devices[i].fd, &iov, 1) >= 0)
            return;
}

int interrupt_run(struct request *req)
{
    const struct fuse_interrupt_in *in = request_in(req);

    count_add(&req->fuse->interrupts, 1);
    if (!request_interrupt(req->fuse, in->unique) && req->fuse->device_count > 1)
        interrupt_again(req); /* another reader may hold it and not have come to register it */
    return 0;
}

bool request_reads_directly(const struct request *req)
{
    const struct fuse_read_in *in = request_in(req);
    return req->in.opcode == FUSE_READ && req->body_bytes >= sizeof(*in) && (in->flags & O_DIRECT);
}

/* The next one by its number, whose caller we can see. false: there is none. */
static bool pending_next_reader(struct pending *pending, struct watch *watch)
{
    const struct request *req, *next = NULL;

    HOLD(&pending->mutex);
    LIST_FOREACH(req, &pending->requests, link)
    if (req->in.unique > watch->unique && (!next || req->in.unique < next->in.unique) &&
        req->in.pid && !req->replied && request_reads_directly(req))
        next = req;
    if (next) {
        watch->unique = next->in.unique;
        watch->pid = (int32_t)next->in.pid;
    }
    return next != NULL;
}

/* Where that thread stands among those who wait, or a place for it. NULL: all are taken. */
static struct caller *caller_find(struct fuse *fuse, int32_t thread, uint64_t now_ns)
{
    struct caller *left = NULL;

    for (int i = 0; i < FUSE_CALLERS_KNOWN; i++) {
        struct caller *caller = &fuse->callers[i];
        if (caller->until_ns <= now_ns)
            left = caller;
        else if (caller->thread == thread)
            return caller;
    }
    if (left)
        *left = (struct caller){ .thread = thread };
    return left;
}

/* A thread may leave before its requests end, and then nobody can say whose it was: so its process
 * is known from an earlier look. */
static bool caller_is_killed(struct fuse *fuse, int32_t thread)
{
    uint64_t now_ns = env_now_ns();
    struct caller *caller = caller_find(fuse, thread, now_ns);
    int32_t process = caller ? caller->process : 0;

    if (process_is_killed(thread, &process))
        return true;
    if (caller && process)
        *caller = (struct caller){ thread, process, now_ns + CALLER_KNOWN_NS };
    return false;
}

uint64_t requests_of_killed_end(struct fuse *fuse)
{
    uint64_t pause_ns = NS_PER_S;
    int32_t alive = 0; /* whom we looked at last */

    for (int i = 0; i < FUSE_PENDING_BUCKETS; i++) {
        struct watch watch = { .fuse = fuse };
        while (pending_next_reader(&fuse->pending[i], &watch)) {
            if (watch.pid == alive || !caller_is_killed(fuse, watch.pid)) {
                alive = watch.pid;
                continue;
            }
            watched_kill(&watch);
            pause_ns = REST_AFTER_NS;
        }
    }
    return pause_ns;
}

void requests_cancel(struct fuse *fuse)
{
    for (int i = 0; i < FUSE_PENDING_BUCKETS; i++) {
        struct request *req;
        HOLD(&fuse->pending[i].mutex);
        LIST_FOREACH(req, &fuse->pending[i].requests, link)
        call_cancel_fire(&req->cancel);
    }
}

/* --- arrival ---------------------------------------------------------------------------------- */
static void call_fill_ids(struct request *req)
{
    const uint32_t root = (uint32_t)req->fuse->options.uid_map_root;

    req->call.uid = req->in.uid == root && root != UID_UNKNOWN ? 0 : req->in.uid;
    req->call.gid = req->in.gid;
}

static void call_fill(struct request *req)
{
    const struct fuse_options *options = &req->fuse->options;
    struct call *call = &req->call;

    call->pid = (int32_t)req->in.pid;
    if (options->no_root_squash)
        call->pid = PID_NO_ROOT_SQUASH;
    if (options->client_pid)
        call->pid = (int32_t)options->client_pid;
    call_fill_ids(req);
    call->unique = req->in.unique;
    call->cancel = &req->cancel;
}

/* The data of a WRITE: a small one moves to a buffer of its size, so that a megabyte of landing
 * room is not held for it. */
static void landing_take(struct device *device, struct request *req, uint32_t bytes)
{
    req->landed_bytes = bytes;
    if (bytes > FUSE_COPY_BELOW) {
        req->landed = device->landing;
        device->landing = buf_get(FUSE_REQUEST_BYTES_MAX);
        return;
    }
    req->landed = buf_get(bytes ? bytes : 1);
    memcpy(req->landed->data, device->landing->data, bytes);
}

static struct request *request_alloc(struct device *device, const struct fuse_in_header *in,
                                     uint32_t body_bytes)
{
    struct request *req = malloc(sizeof(*req) + body_bytes + 1);
    if (!req)
        return NULL;
    memset(req, 0, sizeof(*req));
    req->fuse = device->fuse;
    req->device = device;
    req->in = *in;
    req->body_bytes = body_bytes;
    req->body[body_bytes] = '\0';
    call_cancel_init(&req->cancel);
    call_fill(req);
    return req;
}

/* The body: what follows the header in device->head, then in device->landing. */
static void body_copy(struct request *req, const struct device *device, size_t bytes)
{
    size_t in_head = MIN(bytes, (size_t)WIRE_WRITE_HEADERS - WIRE_HEADER);

    memcpy(req->body, device->head + WIRE_HEADER, in_head);
    memcpy(req->body + in_head, device->landing->data, bytes - in_head);
}

struct request *request_new(struct device *device, size_t bytes, int *ret)
{
    struct fuse_in_header in;

    *ret = -EPROTO;
    if (bytes < sizeof(in))
        return NULL;
    memcpy(&in, device->head, sizeof(in));
    uint32_t extension = wire_extension_bytes(&in);
    if (in.len != bytes || extension > bytes - sizeof(in))
        return NULL;

    bool is_write = in.opcode == FUSE_WRITE && bytes >= WIRE_WRITE_HEADERS;
    size_t body = is_write ? sizeof(struct fuse_write_in) : bytes - sizeof(in) - extension;
    struct request *req = request_alloc(device, &in, (uint32_t)body);
    *ret = -ENOMEM;
    if (!req)
        return NULL;
    body_copy(req, device, body);
    if (is_write)
        landing_take(device, req, (uint32_t)(bytes - WIRE_WRITE_HEADERS));
    *ret = 0;
    return req;
}

struct request *request_of_ring(struct fuse *fuse, struct ring_entry *entry,
                                const struct fuse_in_header *in, const void *operation,
                                uint32_t operation_bytes, void *payload, uint32_t payload_bytes)
{
    bool is_write = in->opcode == FUSE_WRITE;
    uint32_t extension = MIN(wire_extension_bytes(in), payload_bytes);
    uint32_t text_bytes = is_write ? 0 : payload_bytes - extension;
    struct request *req = request_alloc(&fuse->devices[0], in, operation_bytes + text_bytes);

    if (!req)
        return NULL;
    req->entry = entry;
    memcpy(req->body, operation, operation_bytes);
    memcpy(req->body + operation_bytes, payload, text_bytes);
    if (is_write) {
        req->landed_data = payload;
        req->landed_bytes = payload_bytes;
    }
    return req;
}

void request_free(struct request *req)
{
    buf_unref(req->landed);
    group_list_unref(req->groups);
    call_cancel_fini(&req->cancel);
    free(req);
}

/* --- answers ---------------------------------------------------------------------------------- */
/* iov[0] is the room for the header. */
static int reply_write(struct request *req, int error, struct iovec *iov, int count)
{
    struct fuse_out_header out = { .len = sizeof(out), .error = error, .unique = req->in.unique };

    req->fuse->dispatcher->before_reply(req, error);
    for (int i = 1; i < count; i++)
        out.len += (uint32_t)iov[i].iov_len;
    iov[0] = (struct iovec){ .iov_base = &out, .iov_len = sizeof(out) };
    if (atomic_exchange(&req->replied, true))
        return -ENOENT; /* its caller was killed meanwhile */
    if (req->entry) {
        ring_reply(req->entry, &out, iov + 1, count - 1);
        return 0; /* the kernel never gives up a request that went this way */
    }
    ssize_t ret = device_write(req->fuse, req->device->fd, iov, count);
    return ret < 0 ? (int)ret : 0;
}

int request_reply_iov(struct request *req, const struct iovec *iov, int count)
{
    struct iovec all[1 + PAYLOAD_SEGS_MAX];

    assert(count <= PAYLOAD_SEGS_MAX);
    memcpy(all + 1, iov, (size_t)count * sizeof(*iov));
    return reply_write(req, 0, all, count + 1);
}

int request_reply(struct request *req, const void *data, size_t bytes)
{
    struct iovec iov = { .iov_base = (void *)data, .iov_len = bytes };
    return request_reply_iov(req, &iov, bytes ? 1 : 0);
}

/* An errno that the kernel takes as an answer about the file. ENOSYS is none: it would turn the
 * operation off for the whole mount. */
static int error_for_kernel(const struct request *req, int ret)
{
    if (ret == -ENOSYS && !(req->operation->flags & (OP_EARLY | OP_SPARE)))
        return -EOPNOTSUPP;
    if (ret <= -512) /* the kernel's own codes (ERESTARTSYS...): it refuses them */
        return -EIO;
    return ret;
}

void request_fail(struct request *req, int ret)
{
    struct iovec iov[1];
    (void)reply_write(req, error_for_kernel(req, ret), iov, 1); /* -ENOENT: nobody waits any more */
}

/* --- running ---------------------------------------------------------------------------------- */
void request_wake(void *arg)
{
    struct fuse *fuse = arg;

    HOLD(&fuse->mutex);
    fcond_wake_all(&fuse->changed);
}

void request_fill_groups(struct request *req, bool fresh)
{
    group_list_unref(req->groups);
    groups_get(&req->fuse->groups, (int32_t)req->in.pid, req->in.uid, req->in.gid, fresh,
               &req->groups, &req->groups_remembered);
    req->call.groups = req->groups ? req->groups->gids : NULL;
    req->call.group_count = req->groups ? req->groups->count : 0;
}

/* Where id-mapped mounts are allowed, Linux leaves the caller out: see thread_ids.h. */
void request_identify(struct request *req, bool is_opener_enough)
{
    const struct thread_ids ids = is_opener_enough
                                      ? req->subjects.handles[0]->opener
                                      : thread_ids_get(&req->fuse->threads, req->in.pid);

    req->has_openers_ids = is_opener_enough;
    req->in.uid = ids.uid;
    req->in.gid = ids.gid;
    call_fill_ids(req);
}

void request_groups(struct request *req)
{
    if (req->has_openers_ids && req->in.pid)
        request_identify(req, false);
    if (!req->groups && req->in.pid)
        request_fill_groups(req, false);
}

int request_resume(struct fuse *fuse, const struct lock_waiter *waiter)
{
    struct request *req = request_alloc(&fuse->devices[waiter->device], &waiter->header,
                                        sizeof(waiter->in));
    if (!req)
        return -ENOMEM;
    memcpy(req->body, &waiter->in, sizeof(waiter->in));
    fuse->dispatcher->start(req);
    return 0;
}

/* --- for handlers ----------------------------------------------------------------------------- */
struct inode *request_inode(const struct request *req)
{
    return nodeid_inode(req->fuse, req->in.nodeid);
}

bool request_is_change(const struct request *req)
{
    const struct fuse_ioctl_in *ioctl = request_in(req);
    const struct fuse_open_in *open = request_in(req);

    return request_is(req, OP_CHANGES | OP_NAMES) ||
           (req->in.opcode == FUSE_OPEN && (open->flags & O_TRUNC)) ||
           (req->in.opcode == FUSE_IOCTL && ioctl->in_size > 0);
}

const char *request_text(const struct request *req, size_t *offset)
{
    if (*offset >= req->body_bytes)
        return NULL;
    const char *text = (const char *)req->body + *offset;
    size_t bytes = strnlen(text, req->body_bytes - *offset);
    if (bytes == req->body_bytes - *offset)
        return NULL; /* its end is not in the message */
    *offset += bytes + 1;
    return text;
}

int request_name(const struct request *req, size_t *offset, const char **ret_name)
{
    return request_name_in(req, req->in.nodeid, offset, ret_name);
}

int request_name_in(const struct request *req, uint64_t parent, size_t *offset,
                    const char **ret_name)
{
    const char *name = request_text(req, offset);

    if (!name || !*name || strchr(name, '/'))
        return -EINVAL;
    if (strlen(name) > NAME_BYTES_MAX)
        return -ENAMETOOLONG;
    if (nodeid_is_tree(parent) != nodeid_is_tree(req->in.nodeid) || name_is_tree(parent, name) ||
        name_is_gfid_dir(req->fuse, parent, name))
        return -EPERM; /* no brick hears of it */
    *ret_name = name;
    return 0;
}

void call_owner(struct call *call, uint64_t owner)
{
    struct lkowner *lkowner = &call->owner;

    lkowner->bytes = sizeof(owner);
    for (unsigned i = 0; i < sizeof(owner); i++)
        lkowner->data[i] = (uint8_t)(owner >> (8 * i)); /* little-endian on every machine */
}

void request_owner(struct request *req, uint64_t owner)
{
    call_owner(&req->call, owner);
}
