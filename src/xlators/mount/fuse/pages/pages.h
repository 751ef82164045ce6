/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The owner of the kernel's page cache and of its idea of each file's size. Handlers tell it when
 * a request begins and ends, the latter before they reply. docs/spec/mortar-pages.md lists the
 * races that it closes.
 *
 *     pages_write_begin(req, &write);
 *     ret = write_do(req, handle);
 *     pages_write_end(req, &write, ret); */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"
#include "xlators/mount/fuse/pages/kept.h"
#include "xlators/mount/fuse/pages/refilled.h"

struct opened_file { /* what an open has learned of its file; 0 where it has not */
    uint64_t size;
    uint64_t version; /* see pages_version */
    const struct kept_look *look;
    bool is_for_root;
    bool is_contended; /* the kernel may not have accepted that size */
};

/* A hash of size, mtime and ctime. */
uint64_t attr_digest(const struct iatt *stat) nowait;
/* Identifies the file's content. 0: it could change without a change of its times. */
uint64_t pages_version(const struct stat_reply *reply) nowait;
/* As kept_look_begin. inode may be NULL. */
void pages_look_begin(const struct fuse *fuse, struct inode *inode, struct call *call,
                      struct kept_look *look) nowait;
/* Chooses passthrough, direct I/O or the page cache for a new handle. -ENOMEM. */
must_check int pages_open_begin(struct request *req, struct handle *handle,
                                const struct opened_file *file, struct fuse_open_out *ret_out);
/* For every handle, also one that has not begun. */
void pages_open_end(struct fuse *fuse, struct handle *handle);
/* Before that, at the end of the mount: a program may go on writing in passthrough. */
void pages_leave_open(const struct fuse *fuse, struct handle *handle);
/* Every few seconds, outside the gate. */
void pages_review_bars(struct fuse *fuse);

struct pages_read {
    struct fill fill;
    uint64_t given_before;
    unsigned tries;
};
void pages_read_begin(const struct request *req, struct pages_read *read) nowait;
/* After each successful try. Returns whether to read again. */
bool pages_read_is_outdated(const struct request *req, struct pages_read *read, uint64_t bytes);
/* ret is the count of bytes or an error. Returns the error for the kernel, or 0. */
must_check int pages_read_end(const struct request *req, struct pages_read *read, int ret);

/* A program's own write, past the kernel's cache: no page is locked meanwhile. */
bool pages_write_is_direct(const struct request *req) nowait;
/* Whether it is a mapping's, and needs write_back.h. */
bool pages_write_takes_turn(const struct request *req) nowait;
void pages_write_begin(const struct request *req, struct guarded_write *write) nowait;
void pages_write_end(struct request *req, const struct guarded_write *write, int ret);
/* After fallocate or a copy: the file has at least file_bytes, and the kernel kernel_bytes. */
void pages_note_change(const struct request *req, const struct handle *handle, uint64_t file_bytes,
                       uint64_t kernel_bytes) nowait;
/* It may have changed a part of the file, but the kernel keeps its pages. */
void pages_note_failed_change(struct fuse *fuse, const struct handle *handle);
/* After an fsync. */
void pages_sync_end(struct fuse *fuse, const struct handle *handle, int ret);

enum truncation_origin {
    BY_PROGRAM,
    BY_KERNEL,
    BY_EITHER
};
/* Of a SETATTR with a size. */
enum truncation_origin pages_truncation_origin(const struct request *req);
/* It is refused, because the file has more bytes than the kernel knows. */
void pages_truncation_refused(struct request *req, const struct handle *handle, uint64_t bytes);
/* Around the handler of a SETATTR with a size or an OPEN with O_TRUNC. The end follows the reply,
 * and takes what the begin has returned. */
struct pages *pages_truncate_begin(const struct request *req);
void pages_note_truncated(const struct request *req, uint64_t bytes) nowait; /* before the reply */
void pages_truncate_end(const struct request *req, struct pages *pages) nowait;

struct pages_stat {
    unsigned notices, truncations;
};
/* Around the request behind a GETATTR or STATX. `handle` is the request's, or NULL. */
struct pages_stat pages_stat_begin(const struct request *req) nowait;
/* Just before the reply, also after an error. */
void pages_stat_reply(const struct request *req) nowait;
void pages_stat_end(struct request *req, const struct handle *handle, struct pages_stat begun,
                    const struct kept_look *look, const struct iatt *stat);

/* Around a request that takes a lock. -EIO if the file's users may have seen lost changes. */
must_check int pages_lock_begin(struct fuse *fuse, const struct handle *handle);
void pages_lock_end(const struct request *req, const struct handle *handle);
/* After that, if others are changing the file. */
void pages_raise_at_lock(struct fuse *fuse, const struct call *caller, const struct handle *handle);

/* Another client has changed the file. */
void pages_recall(struct fuse *fuse, struct inode *inode) nowait;
/* In a new process, before it reads requests: the file may have changed without a recall. */
void pages_take_over(struct fuse *fuse, struct inode *inode) nowait;
/* Whether it has an open that reads through the cache. */
bool pages_have_readers(const struct fuse *fuse, struct inode *inode) nowait;
/* Its changes are too frequent to be recalled. */
void pages_note_withheld(struct fuse *fuse, struct inode *inode) nowait;
fuse_chore_fn pages_poll;
/* Whether this mount has the file open for writing. */
bool pages_have_writer(struct inode *inode) nowait;
/* Whether the kernel may be writing to the file without us. */
bool pages_have_passthrough_writer(const struct fuse *fuse, struct inode *inode);
/* Completes the INIT reply. */
void pages_init_reply(const struct fuse *fuse, struct wire_init_out *reply) nowait;
void pages_free(struct pages *pages) nowait;

void pages_mount_transfer(struct handover *state, struct pages_mount *own) nowait;
void pages_inode_transfer(struct handover *state, struct pages_inode *own) nowait;
void pages_handle_transfer(struct handover *state, struct fuse *fuse, struct handle *handle) nowait;
void pages_recover_handle(struct handover *state, struct handle *handle, struct inode_state *node,
                          const struct ledger_record *record) nowait;
/* After a recovered handle has been opened again. */
void pages_reopen(struct fuse *fuse, struct handle *handle, uint64_t size) nowait;
