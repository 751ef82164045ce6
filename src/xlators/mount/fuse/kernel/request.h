/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One request of the kernel, from its arrival to its answer.
 *
 *     static int statfs_run(struct request *req)
 *     {
 *         ...  return ret < 0 ? ret : request_reply(req, &out, sizeof(out));
 *     }
 *
 * A handler runs on a fiber of its own and either answers once or returns -errno, which is then the
 * answer. It may be run again after -EACCES/-EPERM (other groups, vouch.h), so it must fail
 * without a trace. */
#pragma once

#include "core/dict.h"
#include "fop/cache_lease.h"
#include "fop/call.h"
#include "graph/fop_call.h"
#include "xlators/mount/fuse/kernel/ring.h"
#include "xlators/mount/fuse/state/state.h"

enum operation_flags {
    OP_INLINE = 1,  /* by the reader itself: never waits */
    OP_EARLY = 2,   /* does not need the child, and waits for nobody */
    OP_GROUPS = 4,  /* what it does depends on the caller's groups */
    OP_SIGNALS = 8, /* any signal of the caller ends the wait; others only end when it dies */
    OP_NO_REPLY = 16,
    OP_INODE = 32, /* names no entry: "no such file" is about the inode that the kernel knew */
    OP_ANY_NODEID = 128, /* its nodeid need not name a live inode */
    OP_CACHED = 256,     /* the kernel caches its reply */
    OP_NAMES = 512,      /* it changes a directory */
    OP_SPARE = 64,       /* the kernel does well without it: after ENOSYS it does not ask again */

    /* These are asked of req->kind, whoever runs it. */
    OP_CHANGES = 1 << 10, /* a file's data or attributes */
    OP_DATA = 1 << 11,    /* any other request may drop pages, and then waits for it */
    OP_FRESH = 1 << 12,   /* the kernel has just refreshed the permissions, as for OP_NAMES */
    OP_ON_WAY = 1 << 13,  /* a system call with a path may send further requests after it */
    OP_OPENS = 1 << 14,
    OP_CLOSES = 1 << 15,
    OP_LISTS = 1 << 16,
    OP_LOCKS = 1 << 17, /* or unlocks */
    OP_RENAMES = 1 << 18,
};

struct operation {
    const char *name;
    int (*run)(struct request *req);
    uint32_t body_min; /* bytes that must be there */
    uint32_t flags;
    int result; /* of an OP_EARLY without a handler */
    /* Where a body has its numbers: the offset and 1; 0: nowhere. */
    uint8_t handle, other_handle, other_inode;
    uint32_t condition; /* bits of the first word, without which there is no handle */
};

#define IN(type) sizeof(struct fuse_##type)

struct subjects { /* see subjects.h; NULL: names none */
    struct handle *handles[2];
    struct inode *inodes[2];
};

struct request {
    struct fuse *fuse;
    struct device *device;
    const struct operation *kind;      /* the row of its opcode in dispatch.c */
    const struct operation *operation; /* what runs it: that, or one in its place */
    LIST_ENTRY(request) link;
    struct call call;
    struct call_cancel cancel;
    struct cache_cover cover; /* see coherence.h, as the next */
    uint64_t recalls_before, change_began_ns;
    struct subjects subjects;
    struct group_list *groups;
    struct ring_entry *entry; /* came over io_uring; NULL: over the device */
    struct buf *landed;       /* WRITE: its data */
    void *landed_data;        /* the same in the entry, where it stays */
    uint32_t landed_bytes;
    uint32_t body_bytes;
    uint32_t unsynced;     /* the changes of its handle that it makes or syncs: crash/notes.c */
    uint32_t change_count; /* see crash/unsynced.c */
    uint32_t stored_count; /* see crash/stored.c, as the next */
    uint64_t stamp;
    bool groups_remembered, interrupted;
    bool holds_mtime;        /* see pages/held_mtime.h */
    bool has_openers_ids;    /* in place of the caller's, until request_groups */
    uint64_t way;            /* 0: by names; see alias.h */
    uint64_t target_way;     /* the same for the directory into which a rename leads */
    bool is_abandoned;       /* its caller was killed, and answered by another fiber */
    _Atomic bool is_at_gate; /* a wait for a lock that is about to begin, or to begin again */
    _Atomic bool replied;    /* by its handler, or for a caller that is being killed */
    struct fuse_in_header in;
    uint8_t body[] __attribute__((aligned(8))); /* NUL after its end */
};

/* From what a read of the device brought (bytes of device->head and device->landing). NULL and
 * *ret: -EPROTO (malformed), -ENOMEM. */
struct request *request_new(struct device *device, size_t bytes, int *ret);
void request_free(struct request *req);
/* From an entry of the ring: the request's first structure, and what follows it. NULL: no
 * memory. */
struct request *request_of_ring(struct fuse *fuse, struct ring_entry *entry,
                                const struct fuse_in_header *in, const void *operation,
                                uint32_t operation_bytes, void *payload, uint32_t payload_bytes);
/* A chore: Linux tells nobody when a program is killed that waits for several requests at once, as
 * those do who read with O_DIRECT. */
uint64_t requests_of_killed_end(struct fuse *fuse);
/* Wakes who waits for fuse->changed: for call_cancel_arm. */
void request_wake(void *fuse) nowait;
/* What the kernel still waits for gets -EINTR where it can: the mount ends. */
void requests_cancel(struct fuse *fuse);

/* 0, or -ENOENT: the kernel gave up waiting (what the answer handed over was not taken). */
int request_reply(struct request *req, const void *data, size_t bytes);
int request_reply_iov(struct request *req, const struct iovec *iov, int count);

/* --- for dispatch ----------------------------------------------------------------------------- */

void pending_add(struct request *req); /* from then on INTERRUPT finds it */
void pending_remove(struct request *req);
int interrupt_run(struct request *req);
void request_identify(struct request *req, bool is_opener_enough);
void request_fill_groups(struct request *req, bool fresh);
bool request_reads_directly(const struct request *req) nowait;
void request_fail(struct request *req, int ret);
must_check int request_resume(struct fuse *fuse, const struct lock_waiter *waiter);

/* --- for handlers ----------------------------------------------------------------------------- */
struct inode *request_inode(const struct request *req) nowait;
/* The NUL-terminated text at *offset of the body; moves *offset behind it. NULL: malformed. */
const char *request_text(const struct request *req, size_t *offset) nowait;
/* The same for one component of a path: -EINVAL malformed or empty, -ENAMETOOLONG, -EPERM: it is
 * .meta or .gfid. */
must_check int request_name(const struct request *req, size_t *offset, const char **ret_name)
    nowait;
/* Likewise, of an entry of that directory; the other one's is that of the request. */
must_check int request_name_in(const struct request *req, uint64_t parent, size_t *offset,
                               const char **ret_name) nowait;
static inline const void *request_in(const struct request *req)
{
    return req->body;
}
/* Whether its opcode has any of these flags. */
static inline bool request_is(const struct request *req, uint32_t flags)
{
    return req->kind->flags & flags;
}

/* Of data, attributes or names. Its body must be complete. */
bool request_is_change(const struct request *req) nowait;

/* The caller's supplementary groups, for an operation that only sometimes depends on them. */
void request_groups(struct request *req);
void request_owner(struct request *req, uint64_t owner) nowait; /* lock owner of the call */
void call_owner(struct call *call, uint64_t owner) nowait;
