/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the parts of the model share. Between two waits, a thread is not interrupted. */
#pragma once

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/syscall.h>

#include "core/env_sim.h"
#include "linux.h"

enum {
    OPCODES = 64,
    WAITERS_MAX = 256,
    NAME_BYTES = 16,
    STALE_MODE = 1, /* bits of node.stale */
    STALE_SIZE = 2,
    STALE_TIMES = 4,
    STALE_ALL = 7,
};

struct page {
    bool is_present, is_filled, is_locked, is_dirty;
    uint64_t dropped_at; /* on the mount's clock */
    uint8_t data[LINUX_PAGE];
};

struct shared_lock {
    unsigned readers;
    bool has_writer;
};

struct node { /* an inode */
    LIST_ENTRY(node) link;
    uint64_t id, lookups;
    unsigned refs, cached_opens;
    struct fuse_attr attr;
    uint64_t changed_at; /* on the mount's clock: replies to earlier requests are ignored */
    uint64_t valid_until_ns;
    unsigned stale;
    bool is_resizing;                /* all replies with a size are ignored */
    bool has_no_capability;          /* known until attributes are stored again */
    const struct linux_file *mapped; /* through which dirty pages are written */
    struct shared_lock lock;
    struct page pages[LINUX_FILE_PAGES];
};

struct name {
    LIST_ENTRY(name) link;
    char text[NAME_BYTES];
    struct node *node; /* NULL: it is missing */
    uint64_t valid_until_ns;
    unsigned drops;
};

struct linux_file {
    struct node *node;
    uint64_t fh, lock_owner;
    int flags;
    bool is_direct, has_parallel_writes, is_mapped;
    int backing; /* a real descriptor, if its data goes by passthrough; else 0 */
    const struct linux_thread *opener;
    LIST_ENTRY(linux_file) link;
};

struct exchange { /* a request and its reply */
    TAILQ_ENTRY(exchange) link;
    struct fuse_in_header header;
    uint8_t *body;
    void *reply;
    size_t room;
    uint64_t sent_ns;
    int ret; /* the reply's bytes, or its error */
    bool is_read, is_done;
    /* Of one that nobody waits for: runs as the reply is written. */
    void (*finish)(struct linux_mount *mount, struct exchange *exchange);
};

struct linux_mount {
    struct linux_config config;
    uint64_t unique, clock;
    uint64_t fetched_bytes, requests[OPCODES], passthrough_writes;
    struct node *root;
    LIST_HEAD(, node) nodes;
    LIST_HEAD(, name) names;
    LIST_HEAD(, linux_file) files;
    TAILQ_HEAD(, exchange) exchanges;
    struct waiter {
        struct fiber *fiber;
        unsigned host;
    } waiters[WAITERS_MAX];
    unsigned waiter_count;
};

/* device.c */
void *zeroed(size_t bytes);
/* Until anything changes in the mount. */
void mount_wait(struct linux_mount *mount);
void mount_wake(struct linux_mount *mount);
/* It has been woken or preempted, and waits for a processor. */
void thread_lag(struct linux_thread *thread);
/* Returns at a moment when the flag is false. */
void thread_await_clear(struct linux_thread *thread, const bool *flag);
void lock_take(struct linux_thread *thread, struct shared_lock *lock, bool is_exclusive);
void lock_drop(struct linux_thread *thread, struct shared_lock *lock);

struct question {
    uint32_t opcode;
    uint64_t nodeid;
    struct iovec in[3];
};
#define PART(object)                                                                               \
    {                                                                                              \
        &(object), sizeof(object)                                                                  \
    }
#define TEXT(text)                                                                                 \
    {                                                                                              \
        (void *)(uintptr_t)(text), strlen(text) + 1                                                \
    }
/* Queues the request. The exchange is freed after its `finish`, or a FORGET's once it is read. */
void exchange_send(struct linux_thread *thread, struct exchange *exchange,
                   const struct question *question);
int ask(struct linux_thread *thread, const struct question *question, void *reply, size_t room);

/* attributes.c */
uint64_t expiry_of(uint64_t sec, uint32_t nsec);
/* NULL: the kernel does not have it. */
struct node *node_by_id(const struct linux_mount *mount, uint64_t id);
/* The inode of a reply, with a reference. asked_at: the clock before the request; 0: it counts. */
struct node *node_of_entry(struct linux_thread *thread, const struct fuse_entry_out *entry,
                           uint64_t asked_at);
void node_put(struct linux_thread *thread, struct node *node);
/* Voids the replies that are under way, and makes these attributes stale. */
void node_note_change(struct linux_mount *mount, struct node *node, unsigned stale);
/* Asks the server unless the wanted attributes are cached. file and ret_attr may be NULL. */
int node_refresh(struct linux_thread *thread, struct node *node, const struct linux_file *file,
                 unsigned wanted, struct fuse_attr *ret_attr);

/* pages.c */
void cache_drop(struct linux_thread *thread, struct node *node, uint64_t start, uint64_t end);
void cache_truncate(struct linux_thread *thread, struct node *node, uint64_t size);
/* Of a store whose data cannot be read. */
void cache_store_nothing(struct linux_thread *thread, struct node *node, uint64_t offset,
                         uint32_t bytes);
void note_written(struct linux_mount *mount, struct node *node, uint64_t end);

/* Waits until the page is filled. */
int page_fill(struct linux_thread *thread, const struct linux_file *file, uint64_t index,
              uint64_t wanted_end);

/* mappings.c: these return once the page is clean and unlocked, or once each has been. */
int page_write_back(struct linux_thread *thread, struct node *node, uint64_t index);
int cache_write_back(struct linux_thread *thread, struct node *node);

/* passthrough.c */
int passthrough_backing(const struct fuse_open_out *reply);
int passthrough_read(const struct linux_file *file, void *bytes, size_t count, uint64_t offset);
int passthrough_write(struct linux_thread *thread, const struct linux_file *file, const void *bytes,
                      size_t count, uint64_t offset);

/* names.c */
int name_invalidate(struct linux_thread *thread, const char *text);
