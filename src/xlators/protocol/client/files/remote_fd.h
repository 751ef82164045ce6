/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The brick's numbers for open files. */
#pragma once

#include "xlators/protocol/client/connection/exchange.h"

enum {
    OFFERED_MAX = 64 * 1024 * 8
}; /* numbers from here on do not fit into a handshake */

struct lease_demand {        /* leased_io.c */
    _Atomic unsigned uses;   /* reads and writes that found no lease */
    _Atomic uint64_t due_ns; /* no lease is requested before then */
};

/* An open file at the brick. Lives in the fd's slot and, while it has a number, in the remote's
 * list, so that it can be opened anew on the next connection. */
struct remote_fd {
    LIST_ENTRY(remote_fd) link;
    unsigned refs; /* remote's mutex, as all that follows */
    struct fd *fd; /* whose slot it is; NULL once that is released */
    gfid_t gfid;
    uint32_t flags; /* of OPEN: without O_CREAT, O_EXCL, O_TRUNC */
    bool is_dir, is_released, is_deferred;
    _Atomic bool is_bad;     /* a lock that may have protected it is lost */
    _Atomic bool was_listed; /* of a directory: it has been read from its start */
    int64_t number;
    uint32_t generation;              /* of the connection on which the number counts; 0: on none */
    uint32_t renewed;                 /* on which connection it got another number, once */
    struct unsynced *_Atomic written; /* its inode's, once it was written through this one */
    uint32_t losses_before;           /* of those, what was lost before that */
    struct held_lease *lease;         /* a cache pointer of graph/leases/held_lease.h */
    struct lease_demand demand;
    _Atomic uint64_t served_at; /* the cache's count of resets when the brick last served it */
    uint32_t uid, gid;          /* who opened it */
    int32_t pid;
    uint32_t group_count, groups[];
};

/* Remembers that fd is `number` at the brick, opened by call's user; -ENOMEM. */
must_check int remote_fd_add(struct remote *remote, const struct call *call, struct fd *fd,
                             bool is_dir, int64_t number, uint32_t generation);
/* Lists fd without opening it. It is opened when that is needed, or by remote_fds_open_deferred. */
must_check int remote_fd_defer(struct remote *remote, const struct call *call, struct fd *fd,
                               bool is_dir) nowait;
/* Its open is sent after all. */
void remote_fd_undefer(struct remote *remote, struct fd *fd) nowait;
/* Whether the brick has never heard of it, and no lock can be involved. */
bool remote_fd_is_deferred(struct remote *remote, struct fd *fd) nowait;
/* The number by which the brick knows fd on that connection; FD_ANONYMOUS where the operation may
 * do without. -EBADFD: the brick has no such open file, and op needs one. May open it. */
must_check int remote_fd_number(struct remote *remote, const struct call *call, enum fop op,
                                struct fd *fd, uint32_t generation, int64_t *ret_number);
/* Its fd is released. true: the next connection tells the brick, and has the slot's reference. */
must_check bool remote_fd_unlist_locked(struct remote *remote, struct remote_fd *rfd) nowait;
/* Before that: the brick is not to hear of it. */
void remote_fd_disown(struct remote *remote, struct remote_fd *rfd) nowait;
/* Opens those that have no number on a fresh connection. -ENOTCONN when it did not last. */
must_check int remote_fds_reopen(struct remote *remote, uint32_t generation);
/* The same for deferred opens only. The others have failed already, or are being sent. */
must_check int remote_fds_open_deferred(struct remote *remote, uint32_t generation, bool with_dirs);
/* The numbers that a brick is to keep for this new connection, as bits (server: fdtable_keep); to
 * free. -E2BIG: too many, it has to begin anew. */
must_check int remote_fds_offer(struct remote *remote, uint32_t generation, uint8_t **ret_bits,
                                uint32_t *ret_bytes) nowait;
/* The brick has none of them; it gives new numbers on this connection. */
void remote_fds_forget(struct remote *remote, uint32_t generation) nowait;
/* Tells the brick what was released while nobody could hear it. */
void remote_fds_release_locked(struct remote *remote, uint32_t generation) nowait;
void rfd_unref(struct remote *remote, struct remote_fd *rfd) nowait;
void remote_fd_unref_locked(struct remote_fd *rfd) nowait;
struct remote_fd *remote_fd_ref(struct remote *remote, struct fd *fd) nowait; /* or NULL */
/* The brick does not serve that number any more, since it gave a lock that may have protected it to
 * others. Where nobody here has such a lock (he never heard of it, or gave it back), another number
 * is as good: true, fd gets one. */
must_check bool remote_fd_renew(struct remote *remote, struct fd *fd, int64_t number,
                                uint32_t generation) nowait;
/* The brick refuses the open file through which a lost lock was taken, and for one of fcntl, which
 * is its process's, all that is open of the file. */
void remote_fd_fail_locked(struct remote *remote, struct remote_fd *rfd, bool is_flock, int why)
    nowait;
/* The number that an unlock can still use; FD_NONE: there is none on that connection. */
int64_t remote_fd_number_to_unlock(struct remote *remote, struct fd *fd, uint32_t generation)
    nowait;
bool remote_locks_use_locked(struct remote *remote, const struct remote_fd *rfd) nowait;
/* Whether there is a lock with whose loss it would fail. */
must_check bool remote_fd_has_locks_locked(struct remote *remote, const struct remote_fd *rfd)
    nowait;
/* Those through which the brick has granted locks, with references. */
struct locked_files {
    struct remote *remote;
    struct locked_file {
        struct remote_fd *rfd;
        struct inode *inode;
    } * list;
    unsigned count;
};
#define LOCKED_FILES __attribute__((cleanup(locked_files_fini))) struct locked_files
must_check int remote_fds_with_locks(struct locked_files *files) nowait;
void locked_files_fini(struct locked_files *files) nowait;
unsigned remote_fds_count(struct remote *remote) nowait;
