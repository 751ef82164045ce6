/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Threads, and the messages of /dev/fuse. */
#include "parts.h"

enum {
    FIRST_PID = 5000000, /* Linux's own end at 4194304 */
    THREADS_MAX = 1 << 16,
    OFFERED_FLAGS = 0x73fffffb, /* Linux 6.18's */
};

static struct linux_thread *threads[THREADS_MAX];
static unsigned thread_count;

void *zeroed(size_t bytes)
{
    void *memory = calloc(1, bytes);

    assert(memory);
    return memory;
}

/* --- threads ---------------------------------------------------------------------------------- */

struct linux_thread *linux_thread_new(struct linux_mount *mount)
{
    struct linux_thread *thread = zeroed(sizeof(*thread));

    assert(thread_count < THREADS_MAX);
    *thread = (struct linux_thread){ .mount = mount, .pid = FIRST_PID + thread_count };
    return threads[thread_count++] = thread;
}

struct linux_thread *linux_thread_find(uint32_t pid)
{
    return pid - FIRST_PID < thread_count ? threads[pid - FIRST_PID] : NULL;
}

uint64_t linux_open_inode_number(const struct linux_thread *thread, unsigned nth)
{
    for (const struct linux_file *at = LIST_FIRST(&thread->mount->files); at;
         at = LIST_NEXT(at, link))
        if (at->opener == thread && nth-- == 0)
            return at->node->attr.ino;
    return 0;
}

void mount_wait(struct linux_mount *mount)
{
    assert(mount->waiter_count < WAITERS_MAX);
    mount->waiters[mount->waiter_count++] = (struct waiter){ fiber_self(), sim_self() };
    fiber_park("the kernel");
}

void mount_wake(struct linux_mount *mount)
{
    for (unsigned i = 0; i < mount->waiter_count; i++)
        if (mount->waiters[i].fiber)
            fiber_wake(mount->waiters[i].fiber);
    mount->waiter_count = 0;
}

void linux_forget_host(struct linux_mount *mount, unsigned host)
{
    for (unsigned i = 0; i < mount->waiter_count; i++)
        if (mount->waiters[i].host == host)
            mount->waiters[i].fiber = NULL;
}

void thread_lag(struct linux_thread *thread)
{
    if (!thread->mount->config.lag_ns)
        return;
    thread->is_runnable = true;
    env_sleep(thread->mount->config.lag_ns());
    thread->is_runnable = false;
}

void thread_await_clear(struct linux_thread *thread, const bool *flag)
{
    while (*flag) {
        mount_wait(thread->mount);
        if (!*flag)
            thread_lag(thread);
    }
}

void lock_take(struct linux_thread *thread, struct shared_lock *lock, bool is_exclusive)
{
    thread_await_clear(thread, &lock->has_writer);
    lock->has_writer = is_exclusive;
    lock->readers += !is_exclusive;
    while (is_exclusive && lock->readers > 0)
        mount_wait(thread->mount);
}

void lock_drop(struct linux_thread *thread, struct shared_lock *lock)
{
    if (lock->readers > 0)
        lock->readers--;
    else
        lock->has_writer = false;
    mount_wake(thread->mount);
}

/* --- requests --------------------------------------------------------------------------------- */

/* Copies up to `room` bytes, from `skip` on. Returns their count. */
static size_t gather(const struct iovec *iov, int count, size_t skip, void *to, size_t room)
{
    size_t done = 0;

    for (int i = 0; i < count; i++) {
        const size_t skipped = MIN(skip, iov[i].iov_len);
        const size_t bytes = MIN(iov[i].iov_len - skipped, room - done);
        if (bytes > 0)
            memcpy((char *)to + done, (const char *)iov[i].iov_base + skipped, bytes);
        skip -= skipped;
        done += bytes;
    }
    return done;
}

void exchange_send(struct linux_thread *thread, struct exchange *exchange,
                   const struct question *question)
{
    struct linux_mount *mount = thread->mount;
    const struct iovec *in = question->in;
    const size_t bytes = sizeof(exchange->header) + in[0].iov_len + in[1].iov_len + in[2].iov_len;

    exchange->header = (struct fuse_in_header){ .len = (uint32_t)bytes,
                                                .opcode = question->opcode,
                                                .unique = mount->unique += 2,
                                                .nodeid = question->nodeid,
                                                .pid = thread->pid };
    exchange->body = zeroed(bytes);
    gather((struct iovec[]){ PART(exchange->header), in[0], in[1], in[2] }, 4, 0, exchange->body,
           bytes);
    exchange->sent_ns = env_now_ns();
    mount->requests[question->opcode]++;
    TAILQ_INSERT_TAIL(&mount->exchanges, exchange, link);
    mount_wake(mount);
}

int ask(struct linux_thread *thread, const struct question *question, void *reply, size_t room)
{
    struct exchange exchange = { .reply = reply, .room = room };

    exchange_send(thread, &exchange, question);
    while (!exchange.is_done)
        mount_wait(thread->mount);
    thread_lag(thread);
    return exchange.ret;
}

static void exchange_end(struct linux_mount *mount, struct exchange *exchange)
{
    TAILQ_REMOVE(&mount->exchanges, exchange, link);
    free(exchange->body);
    exchange->is_done = true;
    mount_wake(mount);
    if (!exchange->finish)
        return;
    exchange->finish(mount, exchange);
    free(exchange);
}

static struct exchange *first_unread(const struct linux_mount *mount)
{
    struct exchange *exchange = TAILQ_FIRST(&mount->exchanges);

    while (exchange && exchange->is_read)
        exchange = TAILQ_NEXT(exchange, link);
    return exchange;
}

void linux_device_await(struct linux_mount *mount)
{
    while (!first_unread(mount))
        mount_wait(mount);
}

ssize_t linux_device_read(struct linux_mount *mount, const struct iovec *iov, int count)
{
    struct exchange *exchange = first_unread(mount);
    size_t done = 0;

    if (!exchange)
        return -EAGAIN;
    const struct iovec whole = { exchange->body, exchange->header.len };
    for (int i = 0; i < count; i++)
        done += gather(&whole, 1, done, iov[i].iov_base, iov[i].iov_len);
    exchange->is_read = true;
    if (exchange->header.opcode == FUSE_FORGET)
        exchange_end(mount, exchange);
    return (ssize_t)done;
}

uint64_t linux_oldest_request_ns(const struct linux_mount *mount)
{
    uint64_t oldest_ns = 0;

    for (const struct exchange *at = TAILQ_FIRST(&mount->exchanges); at; at = TAILQ_NEXT(at, link))
        if (at->header.opcode != FUSE_SETLKW)
            oldest_ns = MIN(oldest_ns ?: UINT64_MAX, at->sent_ns);
    return oldest_ns;
}

uint64_t linux_fetched_bytes(const struct linux_mount *mount)
{
    return mount->fetched_bytes;
}

uint64_t linux_request_count(const struct linux_mount *mount, uint32_t opcode)
{
    return mount->requests[opcode];
}

/* --- replies and notifications ---------------------------------------------------------------- */

union notification {
    struct fuse_notify_inval_inode_out inode;
    struct fuse_notify_store_out store;
    struct {
        struct fuse_notify_inval_entry_out head;
        char text[NAME_BYTES];
    } entry;
};

static int notify_node(struct linux_thread *thread, int code, const union notification *body)
{
    const struct fuse_notify_inval_inode_out *range = &body->inode;
    struct node *node = node_by_id(thread->mount, range->ino);

    if (!node)
        return -ENOENT;
    node->refs++;
    if (code == FUSE_NOTIFY_STORE)
        cache_store_nothing(thread, node, body->store.offset, body->store.size);
    else
        node_note_change(thread->mount, node, STALE_ALL);
    if (code == FUSE_NOTIFY_INVAL_INODE && range->off >= 0)
        cache_drop(thread, node, (uint64_t)range->off,
                   range->len > 0 ? (uint64_t)(range->off + range->len) : UINT64_MAX);
    node_put(thread, node);
    return code == FUSE_NOTIFY_STORE ? -EFAULT : 0;
}

/* They come before the unread ones, in any order, and a reply to the old number finds nothing. */
static void resend(struct linux_mount *mount)
{
    struct exchange *next;

    for (struct exchange *at = TAILQ_FIRST(&mount->exchanges); at; at = next) {
        uint8_t coin;
        next = TAILQ_NEXT(at, link);
        if (!at->is_read)
            continue;
        at->is_read = false;
        at->header.unique |= WIRE_UNIQUE_RESENT;
        memcpy(at->body, &at->header, sizeof(at->header));
        env_random(&coin, sizeof(coin));
        if (coin % 2)
            continue;
        TAILQ_REMOVE(&mount->exchanges, at, link);
        TAILQ_INSERT_HEAD(&mount->exchanges, at, link);
    }
    mount_wake(mount);
}

static int notify(struct linux_thread *thread, int code, const struct iovec *iov, int count)
{
    union notification body = { 0 };

    assert(code != FUSE_NOTIFY_STORE || !iov[count - 1].iov_base);
    gather(iov, count, sizeof(struct fuse_out_header), &body,
           code == FUSE_NOTIFY_STORE ? sizeof(body.store) : sizeof(body));
    if (code == FUSE_NOTIFY_INVAL_ENTRY)
        return name_invalidate(thread, body.entry.text);
    if (code == FUSE_NOTIFY_INVAL_INODE || code == FUSE_NOTIFY_STORE)
        return notify_node(thread, code, &body);
    if (code != WIRE_NOTIFY_RESEND)
        return -EINVAL;
    resend(thread->mount);
    return 0;
}

ssize_t linux_device_write(struct linux_thread *thread, const struct iovec *iov, int count)
{
    struct fuse_out_header out = { 0 };
    struct exchange *exchange = TAILQ_FIRST(&thread->mount->exchanges);

    gather(iov, count, 0, &out, sizeof(out));
    if (out.unique == 0)
        return notify(thread, out.error, iov, count) ?: (ssize_t)out.len;
    while (exchange && exchange->header.unique != out.unique)
        exchange = TAILQ_NEXT(exchange, link);
    if (!exchange)
        return -ENOENT;
    assert(exchange->is_read && out.len - sizeof(out) <= exchange->room);
    exchange->ret = out.error
                        ?: (int)gather(iov, count, sizeof(out), exchange->reply, exchange->room);
    exchange_end(thread->mount, exchange);
    return out.len;
}

/* --- the mount -------------------------------------------------------------------------------- */

struct linux_mount *linux_mount_new(const struct linux_config *config)
{
    struct linux_mount *mount = zeroed(sizeof(*mount));

    *mount = (struct linux_mount){ .config = *config, .clock = 1 };
    TAILQ_INIT(&mount->exchanges);
    mount->root = zeroed(sizeof(*mount->root));
    mount->root->id = FUSE_ROOT_ID;
    mount->root->refs = 1;
    LIST_INSERT_HEAD(&mount->nodes, mount->root, link);
    return mount;
}

int linux_init(struct linux_thread *thread)
{
    const uint64_t extended = WIRE_INIT_DIRECT_IO_ALLOW_MMAP | WIRE_INIT_HAS_RESEND |
                              (thread->mount->config.has_passthrough ? WIRE_INIT_PASSTHROUGH : 0);
    struct wire_init_in in = {
        .major = 7, .minor = 45, .flags = OFFERED_FLAGS, .flags2 = (uint32_t)(extended >> 32)
    };
    struct wire_init_out out = { 0 };
    const uint32_t modelled = FUSE_ASYNC_READ | FUSE_AUTO_INVAL_DATA | FUSE_ATOMIC_O_TRUNC;
    const int ret = ask(thread, &(struct question){ FUSE_INIT, 0, { PART(in) } }, &out,
                        sizeof(out));

    if (ret < 0)
        return ret;
    return (out.flags & (modelled | FUSE_WRITEBACK_CACHE)) == modelled ? 0 : -EPROTO;
}

int linux_ioctl(struct linux_thread *thread, uint32_t command, void *result, uint32_t bytes)
{
    struct fuse_ioctl_in in = { .cmd = command, .out_size = bytes };
    const size_t head = sizeof(struct fuse_ioctl_out);
    AUTO_FREE char *out = zeroed(head + bytes);
    const int ret = ask(thread, &(struct question){ FUSE_IOCTL, FUSE_ROOT_ID, { PART(in) } }, out,
                        head + bytes);

    if (ret >= 0 && bytes > 0)
        memcpy(result, out + head, bytes);
    return MIN(ret, 0);
}
