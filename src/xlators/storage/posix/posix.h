/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The state of one brick, shared by the files of storage/posix. See posix.c for the whole
 * picture. */
#pragma once

#include <pthread.h>
#include <sys/queue.h>

#include "brick/block_estimates.h"
#include "brick/fs_traits.h"
#include "brick/path_records.h"
#include "core/buf.h"
#include "core/env.h"
#include "core/env_fs.h"
#include "core/sync.h"
#include "fop/standing.h"
#include "graph/xlator.h"
#include "xlators/storage/posix/ageing.h"
#include "xlators/storage/posix/changed_paths.h"
#include "xlators/storage/posix/compat/glusterfs_writers.h"
#include "xlators/storage/posix/disk_watch.h"
#include "xlators/storage/posix/sync_watch.h"
#include "xlators/storage/posix/sync_all.h"
#include "xlators/storage/posix/room.h"

#define HANDLE_DIR ".glusterfs"
#define XATTR_GFID "trusted.gfid"
#define XATTR_VOLUME_ID "trusted.glusterfs.volume-id"
#define XATTR_MDATA "trusted.glusterfs.mdata"

enum {
    STRIPES = 256,          /* of name locks and of inode locks */
    NODES_KEPT_MAX = 4096,  /* inodes that keep a descriptor and what is known of them */
    NAME_BYTES_MAX = 255,
    DIR_DEPTH_MAX = 4096,   /* handles followed to the root before we call it a circle */
    XATTR_LIST_BYTES_MAX = 65536, /* the kernel's XATTR_LIST_MAX */
    XATTR_VALUE_BYTES_MAX = 65536,
};

struct node;
struct appends;
TAILQ_HEAD(nodes, node);

enum { CAPTURE_RENAMES = 64 };

enum capture_phase { CAPTURE_IDLE, CAPTURE_PREPARED, CAPTURE_HELD, CAPTURE_COPYING };

struct capture { /* capture.c */
    struct { uint64_t hash, at_ns; } renames[CAPTURE_RENAMES]; /* a ring of the latest */
    uint64_t rename_count;
    _Atomic unsigned changing;        /* operations that run and may change something */
    _Atomic enum capture_phase phase; /* written under the mutex, like the rest */
    _Atomic uint64_t until_ns;        /* of a phase that ends by itself */
    pthread_mutex_t mutex;
    struct fcond changed;
    gfid_t id;
    uint64_t held_ns;
    struct copy *copy;
};

struct posix {
    /* options */
    char *directory, *hostname, *volume_id, *glusterd_uuid, *batch_fsync_mode, *separator_option;
    char *share_with;
    _Atomic bool export_statfs, gfid2path, update_link_count_parent, disable_landfill_purge;
    _Atomic bool node_uuid_pathinfo, fips_rchecksum, ctime, skip_permissions;
    bool mandate_attribute, o_direct;
    _Atomic int64_t janitor_s, brick_uid, brick_gid, health_interval_s, health_timeout_s;
    _Atomic int64_t share_ppm;
    _Atomic int64_t shared_brick_count, force_create_mode, force_directory_mode, create_mask;
    _Atomic int64_t create_directory_mask, max_hardlinks;
    _Atomic bool keeps_quarantine;
    _Atomic int64_t quarantine_s;
    struct option_amount quarantine_size; /* under mutex once started */
    struct option_amount reserve;        /* under mutex once started */

    /* the brick */
    struct xlator *xl;
    char *root_path;                     /* directory without trailing slashes */
    int root_fd, handle_fd, unlink_fd, landfill_fd;
    int mortar_fd;                       /* .glusterfs/mortar: what only Mortar keeps */
    _Atomic uint8_t second_dirs[65536 / 8]; /* bit aa*256+bb: .glusterfs/aa/bb was seen */
    int shared_fd;                       /* owner.c: -1: root_fd has the lock */
    bool is_owner;
    TAILQ_ENTRY(posix) owner_link;
    struct timespec started;
    enum env_fs_kind fs_kind;
    struct fs_traits traits;
    _Atomic uint64_t refused_bytes, refused_ns; /* of the latest allocation that did not fit */
    struct block_estimates *estimates;   /* NULL: st_blocks is always current */
    dev_t root_dev;
    ino_t root_ino, handle_ino;
    struct appends *appends;             /* appends.c */
    struct capture capture;
    struct changed_paths changed_paths;
    _Atomic uint64_t searches_begun, searches_voided; /* migration/arrivals.c */
    struct quarantine *quarantine;       /* quarantine.c */
    struct ranges *ranges;               /* ranges/ */
    uint8_t *totals;                     /* census/census_totals.c, as the next */
    size_t totals_bytes;
    struct loans *loans;                 /* lend.c; NULL: it lends no descriptors */
    _Atomic bool has_peers;              /* replicate or disperse has sent it an xattrop */
    _Atomic uint64_t linked_until_ns;    /* its latest link may be unsynced until then */
    _Atomic uint64_t replacing[1024];    /* replacing.c */
    _Atomic bool is_sole;                /* nobody else serves this directory */
    _Atomic bool is_leaving;             /* what is closed now will be opened again elsewhere */
    _Atomic bool is_grace;               /* clients may open their files again (unlinked.c) */
    _Atomic bool has_awaited;            /* some lost their last name since it began */
    _Atomic uint64_t awaited_bytes;      /* of those, which unlinked_make_room would free */
    struct timespec settled;             /* when it began */
    uid_t own_uid;                       /* whose files the daemon makes; -1: not known */
    gid_t own_gid;
    char host[256];
    char separator[16];                  /* of glusterfs.gfidtopath; under mutex */
    _Atomic uint64_t removals;           /* grows when a name changed what it means */
    _Atomic uint32_t removing;           /* such changes that are under way */

    /* locks of workers, in this order: make_room, names, inodes, dir_rename */
    pthread_mutex_t make_room, name_lock[STRIPES], inode_lock[STRIPES], dir_rename;

    pthread_mutex_t space_mutex;          /* over the list; taken before mutex */
    LIST_HEAD(, open_file) space_holders; /* migration/space.c */

    pthread_mutex_t mutex;               /* the rest; never held across a wait */
    struct nodes kept;                   /* oldest first */
    uint32_t kept_count, kept_max;
    struct nodes dirty;                  /* nodes whose times are not on disk yet */
    bool flusher_runs;
    struct standing standing;            /* standing.c */
    gfid_t sample;                       /* geo_void.c */
    uint64_t mount_id;
    bool is_storing_standing, has_raised_stamp;
    uint64_t standing_replace_ns;        /* until then its file is overwritten */
    struct sync_all sync_all;
    struct ageing ageing;
    struct glusterfs_writers glusterfs_writers;
    LIST_HEAD(, du_job) du_jobs;         /* du/du.c */

    /* fibers of its own (health.c, mdata.c) */
    bool stopping;
    unsigned fibers;
    uint32_t closing;                    /* files, behind their clients (fdstate.c) */
    int evicting[128];                   /* descriptors that wait to be closed (evict.c) */
    unsigned evicting_count, evictors;
    struct fcond wake;                   /* stopping changed, or all fibers are gone */
    _Atomic bool is_full, is_down;
    _Atomic bool is_short;               /* of room: writes may hear so, after a wait (data.c) */
    _Atomic uint64_t ample_until_ns;     /* until then, small writes are expected to fit */
    struct room room;
    struct disk_watch disk_watch;
    struct sync_watch sync_watch;
    bool is_read_only;                   /* as the latest health check found */
    _Atomic uint64_t fds_open, heals, purges, shared_write_stats, carried_marks,
        carried_write_steps;
    _Atomic uint64_t parallel_sparse_writes, region_syncs, joined_writes;
    _Atomic uint64_t owner_changes; /* of the root, by brick-uid and brick-gid */
    _Atomic uint32_t worker_syncs;       /* FSYNCs that occupy a worker (data.c) */
    _Atomic uint32_t stream_steps;       /* that are running (writeback.c) */
    _Atomic uint32_t running_prefetches; /* read_streams.c, as the next */
    _Atomic uint64_t prefetched_bytes;
    _Atomic uint32_t listing_buffers;    /* of open directories (dir.c) */
};

/* What fails here may fail: the comment beside the call says why. */
static inline void best_effort(int ret)
{
    (void)ret;
}

/* An operation that runs as one function on a worker: makes <op>_hopped from <op>_work. */
#define POSIX_HOPPED(op) POSIX_HOPPED_TO(op, pool_default)
#define POSIX_HOPPED_TO(op, pool)                                                                  \
    struct op##_frame {                                                                            \
        struct posix *posix;                                                                       \
        struct call *call;                                                                         \
        const struct op##_args *in;                                                                \
        struct op##_reply *out;                                                                    \
        int ret;                                                                                   \
    };                                                                                             \
    static void op##_hop(void *arg)                                                                \
    {                                                                                              \
        struct op##_frame *frame = arg;                                                            \
        frame->ret = op##_work(frame->posix, frame->call, frame->in, frame->out);                  \
    }                                                                                              \
    static int op##_hopped(struct posix *posix, struct call *call, const struct op##_args *in,     \
                           struct op##_reply *out)                                                 \
    {                                                                                              \
        struct op##_frame frame = { .posix = posix, .call = call, .in = in, .out = out };          \
        hop(pool(), op##_hop, &frame);                                                             \
        return frame.ret;                                                                          \
    }

/* ... and brick_<op>, where there is no more to it. */
#define POSIX_HOP(op)                                                                              \
    POSIX_HOPPED(op)                                                                               \
    int brick_##op(struct xlator *xl, struct call *call, const struct op##_args *in,               \
                   struct op##_reply *out)                                                         \
    {                                                                                              \
        return op##_hopped(xl->state, call, in, out);                                              \
    }

#define POSIX_READING_FOPS(X)                                                                      \
    X(lookup) X(stat) X(fstat) X(readlink) X(readv) X(statfs) X(flush) X(fsync) X(getxattr)        \
    X(fgetxattr) X(opendir) X(fsyncdir) X(access) X(readdir) X(readdirp) X(rchecksum) X(seek)
#define POSIX_CHANGING_FOPS(X)                                                                     \
    X(mknod, MKNOD) X(mkdir, MKDIR) X(unlink, UNLINK) X(rmdir, RMDIR) X(symlink, SYMLINK)          \
    X(rename, RENAME) X(link, LINK) X(truncate, TRUNCATE) X(ftruncate, FTRUNCATE) X(open, OPEN)    \
    X(writev, WRITEV) X(setxattr, SETXATTR) X(fsetxattr, FSETXATTR) X(removexattr, REMOVEXATTR)    \
    X(fremovexattr, FREMOVEXATTR) X(create, CREATE) X(xattrop, XATTROP) X(fxattrop, FXATTROP)      \
    X(setattr, SETATTR) X(fsetattr, FSETATTR) X(fallocate, FALLOCATE) X(discard, DISCARD)          \
    X(zerofill, ZEROFILL) X(ipc, IPC) X(put, PUT) X(icreate, ICREATE) X(namelink, NAMELINK)        \
    X(copy_file_range, COPY_FILE_RANGE)
#define POSIX_DECLARE(op, ...) fop_##op##_fn brick_##op;
POSIX_READING_FOPS(POSIX_DECLARE)
POSIX_CHANGING_FOPS(POSIX_DECLARE)

/* -ENOSPC when the reserve is reached and this call must respect it (spec/disk.md 1.9). No lock of
 * workers is held. */
must_check int posix_room(struct posix *posix, const struct call *call, const struct dict *xdata);
/* An operation of the system's own machinery (xdata glusterfs-internal-fop). */
bool posix_is_internal(const struct dict *xdata) nowait;
/* Name of an entry to look at or to make: -EPERM with a slash, -ENAMETOOLONG, -EINVAL when
 * empty. */
must_check int posix_check_name(const struct inode *parent, const char *name) nowait;

/* Fibers of the brick's own. posix_pause waits; false: the brick stops, and so must the fiber. Its
 * last call is posix_fiber_ends. */
must_check int posix_fiber_start(struct posix *posix, const char *name, fiber_fn *fn, void *arg);
must_check bool posix_pause(struct posix *posix, uint64_t ns, const char *why);
void posix_fiber_ends(struct posix *posix);

/* Locks over names and inodes, taken in stripes; only inside hop, where waiting is allowed. */
struct stripes {
    pthread_mutex_t *mutex[2];
};
struct stripes names_lock(struct posix *posix, const gfid_t *parent, const char *name);
/* Also excludes those that give the same gfid another name in this way. */
struct stripes names_lock_for(struct posix *posix, const gfid_t *parent, const char *name,
                              const gfid_t *gfid);
struct stripes names_lock2(struct posix *posix, const gfid_t *parent1, const char *name1,
                           const gfid_t *parent2, const char *name2);
struct stripes inodes_lock(struct posix *posix, const gfid_t *one, const gfid_t *two /* or NULL */);
/* For a caller that changes nothing on the disk. */
struct stripes inode_lock_to_read(struct posix *posix, const gfid_t *gfid);
void stripes_unlock(struct stripes *stripes);
#define STRIPES_HELD __attribute__((cleanup(stripes_unlock), unused)) struct stripes

/* Marks, to the end of the block, that a name is changing what it means: who reads a name's
 * stats and gfid in two steps (readdirp) sees by these counts that they may not belong together. */
static inline struct posix *removal_begin(struct posix *posix)
{
    posix->removing++;
    return posix;
}
static inline void removal_end(struct posix **posix)
{
    (*posix)->removals++;
    (*posix)->removing--;
}
#define REMOVAL(posix_)                                                                            \
    __attribute__((cleanup(removal_end), unused)) struct posix *HOLD_CAT(removal_, __LINE__) =     \
        removal_begin(posix_)
