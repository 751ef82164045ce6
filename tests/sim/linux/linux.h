/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A model of Linux's side of a FUSE mount with one directory: names, attributes, sizes, pages and
 * locks. It follows the protocol's documentation and what conformance.c observes of the real
 * kernel. Its threads are fibers of the simulator.
 *
 *     struct linux_mount *mount = linux_mount_new(&config);
 *     struct linux_thread *thread = linux_thread_new(mount);
 *     ret = linux_open(thread, "f", O_RDONLY, &file);      // a server must be reading the device
 *
 * Not modelled: the write-back cache, asynchronous I/O, xattrs,
 * listings, signals, and a reader that is preempted between finding a page and copying it. */
#pragma once

#include <fcntl.h>
#include <stdint.h>
#include <sys/types.h>
#include <sys/uio.h>

#include "xlators/mount/fuse/host/fuse_wire.h"

enum {
    LINUX_PAGE = 4096,
    LINUX_FILE_PAGES = 48, /* only direct I/O goes beyond */
    LINUX_FILE_BYTES = LINUX_FILE_PAGES * LINUX_PAGE,
    LINUX_BACKING_ID_OFFSET = 12, /* in fuse_open_out; older headers call it padding */
};

struct linux_config {
    unsigned ahead_pages;   /* read beyond what a program asks for */
    unsigned request_pages; /* at most, in one READ */
    bool drops_refilled;    /* a write drops the pages that were replaced during it, as in 7.3 */
    bool has_passthrough;
    uint64_t (*lag_ns)(void); /* for which a thread waits for a processor; NULL: never */
};

struct linux_mount;
struct linux_file;

struct linux_thread {
    struct linux_mount *mount;
    uint32_t pid;     /* above those of the real host */
    long syscall;     /* the number of its current or latest one */
    bool is_runnable; /* it waits for a processor */
};

/* --- the device and /proc --------------------------------------------------------------------- */

struct linux_mount *linux_mount_new(const struct linux_config *config);
/* Negotiates with the server. */
int linux_init(struct linux_thread *thread);
void linux_device_await(struct linux_mount *mount);
/* -EAGAIN: there is no request. */
ssize_t linux_device_read(struct linux_mount *mount, const struct iovec *iov, int count);
/* A reply or a notification. Those that need a page or the directory wait for it, as `thread`. */
ssize_t linux_device_write(struct linux_thread *thread, const struct iovec *iov, int count);
/* Before the fibers of a host are killed. */
void linux_forget_host(struct linux_mount *mount, unsigned host);
/* When the oldest request without a reply was made, waits for locks aside. 0: there is none. */
uint64_t linux_oldest_request_ns(const struct linux_mount *mount);
/* The bytes that READs have asked for, and the count of requests with an opcode. */
uint64_t linux_fetched_bytes(const struct linux_mount *mount);
uint64_t linux_request_count(const struct linux_mount *mount, uint32_t opcode);

/* The ioctl that registers a backing file. Returns its ID, which stays valid. */
int linux_backing_open(struct linux_mount *mount, int fd);
/* Whether a file is open for writing in passthrough, and how many writes have gone that way. */
bool linux_has_passthrough_writer(const struct linux_mount *mount);
uint64_t linux_passthrough_writes(const struct linux_mount *mount);

struct linux_thread *linux_thread_new(struct linux_mount *mount);
/* NULL: it is none of the model's. */
struct linux_thread *linux_thread_find(uint32_t pid);
/* Each thread is a process, and has the files that it has opened. 0: it has no nth one. */
uint64_t linux_open_inode_number(const struct linux_thread *thread, unsigned nth);
/* The same for the one that it has mapped. */
uint64_t linux_mapped_inode_number(const struct linux_thread *thread);

/* --- system calls: they return a count, 0 or -errno ------------------------------------------- */

int linux_open(struct linux_thread *thread, const char *name, int flags,
               struct linux_file **ret_file);
/* close(dup(fd)). */
int linux_flush(struct linux_thread *thread, struct linux_file *file);
int linux_close(struct linux_thread *thread, struct linux_file *file);
int linux_pread(struct linux_thread *thread, struct linux_file *file, void *bytes, size_t count,
                uint64_t offset);
/* Reads as splice(2) and mappings do, without refreshing the attributes. */
int linux_splice(struct linux_thread *thread, struct linux_file *file, void *bytes, size_t count,
                 uint64_t offset);
int linux_pwrite(struct linux_thread *thread, struct linux_file *file, const void *bytes,
                 size_t count, uint64_t offset);
/* A shared, writable mapping of the whole file, until its close. One open file of a mount may have
 * one at a time. linux_splice loads from it, and linux_fsync is its msync. */
void linux_mmap(struct linux_file *file);
int linux_store(struct linux_thread *thread, struct linux_file *file, const void *bytes,
                size_t count, uint64_t offset);
/* Of whole pages. */
int linux_punch(struct linux_thread *thread, struct linux_file *file, uint64_t offset,
                uint64_t bytes);
int linux_fsync(struct linux_thread *thread, struct linux_file *file);
int linux_ftruncate(struct linux_thread *thread, struct linux_file *file, uint64_t size);
int linux_fchmod(struct linux_thread *thread, struct linux_file *file, uint32_t mode);
int linux_set_mtime(struct linux_thread *thread, struct linux_file *file, uint64_t sec,
                    uint32_t nsec);
int linux_fstat(struct linux_thread *thread, struct linux_file *file, struct fuse_attr *ret_attr);
/* type: F_RDLCK, F_WRLCK or F_UNLCK. Waits for it. */
int linux_flock(struct linux_thread *thread, struct linux_file *file, uint32_t type);
/* The same with fcntl, for the whole file. The thread's close releases it. */
int linux_lockf(struct linux_thread *thread, struct linux_file *file, uint32_t type);
/* fcntl with F_GETLK, F_SETLK, F_SETLKW or their F_OFD_ forms. l_whence is SEEK_SET. */
int linux_fcntl(struct linux_thread *thread, struct linux_file *file, int command,
                struct flock *range);
/* How requests name the owner of the locks that this command takes. */
uint64_t linux_lock_owner(const struct linux_thread *thread, const struct linux_file *file,
                          int command);
int linux_stat(struct linux_thread *thread, const char *name, struct fuse_attr *ret_attr);
/* statx with AT_STATX_FORCE_SYNC, by a file handle. */
int linux_stat_node(struct linux_thread *thread, uint64_t id);
int linux_link(struct linux_thread *thread, const char *from, const char *to);
int linux_unlink(struct linux_thread *thread, const char *name);
int linux_rename(struct linux_thread *thread, const char *from, const char *to);
/* Of the root, with a result of up to `bytes`. */
int linux_ioctl(struct linux_thread *thread, uint32_t command, void *result, uint32_t bytes);
/* Drops a page of the file unless it is in use, as memory pressure does. */
void linux_evict(struct linux_file *file, unsigned index);
