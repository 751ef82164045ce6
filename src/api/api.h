/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the library's parts share: what handles stand for, and a host thread's way into a graph.
 *
 *     long set_mode(struct guest *guest, const struct spot *spot, void *arg);   // an action
 *
 *     int glfs_chmod(glfs_t *fs, const char *path, mode_t mode)
 *     {
 *         return (int)path_call(fs, path, FOLLOW, set_mode, &mode);
 *     }
 *
 * An action returns 0 or a count, or -errno; path_call and its like make of it what the program
 * gets: -1 and errno. It runs inside the gate of the graph, and perhaps again, when the file was
 * replaced between its look-up and the action. */
#pragma once

#include "api/glfs-handles.h"
#include "core/env.h"
#include "core/sync.h"
#include "graph/fop_call.h"
#include "graph/graph.h"
#include "volume/follow.h"
#include "volume/manager.h"

enum {
    GUEST_GROUPS_MAX = 128,      /* more than a request carries */
    CHUNK_BYTES_MAX = 4 << 20,   /* of one READ or WRITE */
    NAME_BYTES_MAX = 255,
    LEASE_LISTS = 256,
};

/* --- volumes ---------------------------------------------------------------------------------- */

struct server {
    char *host; /* or a socket's path */
    uint16_t port;
};

enum volume_stage { VOLUME_NEW, VOLUME_STARTING, VOLUME_READY, VOLUME_ENDING };

struct volume {                      /* what a glfs_t stands for */
    glfs_t *handle;
    char *name;
    uint32_t process;                /* runtime_process() of who made it */
    int32_t pid;                     /* in whose name requests go; 0: this process's */
    _Atomic enum volume_stage stage;

    /* before glfs_init */
    struct server *servers;
    unsigned server_count;
    struct graph_override *overrides; /* the latest first */
    unsigned override_count;
    char *volfile_path, *statedump_path;

    struct graph *graph;             /* its top is our own translator, and stays */
    struct xlator tree;              /* beside it: .meta (tree.c) */
    struct manager *manager;         /* NULL: a static volume file */
    struct follow follow;
    struct way *root;
    uint64_t dev;                    /* st_dev of its files */
    _Atomic unsigned locked_files;   /* open ones with has_locks */

    pthread_mutex_t mutex;           /* what follows */
    struct fcond changed, copy_ended;
    uint64_t copied_bytes;           /* of the arena, for the running writes */
    _Atomic bool is_up;              /* read without it, too */
    bool was_down;
    int refusal;                     /* by a brick: -EACCES, or -EPROTO when TLS fails */
    char *text;                      /* of the volume file */
    struct way *cwd;
    gfid_t id;
    bool has_id;
    LIST_HEAD(, file) files;
    uint32_t upcall_events;          /* that upcall_fn is called for */
    glfs_upcall_cbk upcall_fn;
    void *upcall_data;
    bool is_polled;                  /* the program has asked for upcalls: they wait */
    glfs_upcall_t *upcalls, **upcalls_last;
    unsigned upcall_count;
    LIST_HEAD(kept_list, kept) leases[LEASE_LISTS]; /* lease.c; by gfid */
};

/* --- files ------------------------------------------------------------------------------------ */

struct listing {                     /* a directory as it is read */
    struct fmutex mutex;             /* while entries are fetched, too */
    struct dirents entries;
    const struct dirent_entry *next; /* NULL: more have to be asked for */
    uint64_t offset;                 /* of the latest that was returned */
    unsigned cookie_depth;           /* see graph/cookie_depth.h */
    bool is_whole;                   /* nothing comes after entries */
    struct dirent entry;             /* for who has no buffer of his own */
};

struct file {                        /* what a glfs_fd_t stands for */
    glfs_fd_t *handle;
    struct volume *volume;           /* entered as long as this exists */
    struct xlator *top;              /* where its operations go: top_of */
    struct fd *fd;                   /* shared by duplicates */
    struct way *way;                 /* of a directory that was opened by a path; or NULL */
    uint32_t uid, gid;               /* who opened it */
    _Atomic uint64_t offset;
    pthread_mutex_t mutex;           /* owner */
    struct lkowner owner;
    _Atomic unsigned changes;        /* asynchronous ones that are under way */
    _Atomic bool is_settling;        /* somebody waits until there are none */
    struct fcond settled;            /* with mutex, as the next two */
    TAILQ_HEAD(, job) delayable;     /* see async.c */
    uint64_t async_count;
    _Atomic bool is_dirty, has_locks; /* since the latest flush */
    _Atomic bool has_large_sectors;  /* its disk refuses O_DIRECT of less than 4096 bytes */
    struct listing *listing;         /* of a directory */
    struct image_guard *guard;       /* or NULL; set under volume->mutex */
    LIST_ENTRY(file) link;           /* in volume->files; under volume->mutex, as what follows */
    glfs_recall_cbk recall_fn;       /* NULL: it is not told when a lease is asked back */
    void *recall_data;
    glfs_lease_t lease;              /* the latest that was taken by it */
};

struct glfs_object {                 /* a gfid will do: inodes are found by it */
    gfid_t gfid;
    uint32_t type;                   /* S_IFMT bits, or 0 */
};

/* --- calls ------------------------------------------------------------------------------------ */

struct guest {                       /* one call, from its entry to its answer */
    struct volume *volume;
    struct file *file;               /* NULL: it is not about an open one */
    struct xlator *top;              /* where operations go: as the walk has led, or the file's */
    struct call call;
    int cancel_state;
    uint32_t groups[GUEST_GROUPS_MAX];
};

/* Where a call goes to: a name, an inode, or an open file. Valid during the action. */
struct spot {
    struct way *way;                 /* the directory with the name; or the inode's own */
    struct inode *parent;            /* likewise; NULL: there is no name */
    char name[NAME_BYTES_MAX + 1];
    struct inode *inode;             /* NULL: nothing has that name */
    struct fd *fd;                   /* of an open file */
    struct iatt stat;                /* of inode, unless fd */
};

typedef long action_fn(struct guest *guest, const struct spot *spot, void *arg);

enum spot_wish {
    FOLLOW = 1,  /* a symbolic link stands for what it points to */
    MISSING = 2, /* the name need not exist */
};

/* api/guest.c. fs and files of a past life: -EINVAL and -EBADF. */
must_check int guest_enter(struct guest *guest, glfs_t *fs);
must_check int guest_enter_file(struct guest *guest, glfs_fd_t *fd);
/* Also after a failed enter. Returns what the program gets, and sets errno. */
long guest_answer(struct guest *guest, long ret);
/* What a pointer function returns: result, or NULL after a failure. */
void *guest_pointer(struct guest *guest, long ret, void *result);

long path_call(glfs_t *fs, const char *path, unsigned wishes, action_fn *action, void *arg);
long file_call(glfs_fd_t *fd, action_fn *action, void *arg);
/* Below an open directory. */
long at_call(glfs_fd_t *dir, const char *path, unsigned wishes, action_fn *action, void *arg);
long object_call(glfs_t *fs, struct glfs_object *object, action_fn *action, void *arg);
/* Below that directory; NULL: the root. */
long entry_call(glfs_t *fs, struct glfs_object *parent, const char *path, unsigned wishes,
                action_fn *action, void *arg);

static inline struct xlator *guest_top(const struct guest *guest)
{
    return guest->top;
}

/* --- who calls (caller.c): of the thread ------------------------------------------------------ */

/* Also groups: for what asks about permission. */
void caller_fill(struct guest *guest) nowait;
/* uid, gid and lease where this thread has set any. */
void caller_fill_file(const struct file *file, struct call *call) nowait;
/* An empty owner becomes the pid, as on the wire, so that bricks list locks as we know them. */
void caller_set_owner(struct call *call, struct lkowner owner) nowait;
/* set_id_clear after a change through a file, whose calls carry no groups. */
must_check int caller_clear_set_id(const struct file *file, const struct call *call,
                                   struct iatt *stat);

/* --- paths (walk.c) --------------------------------------------------------------------------- */

/* How a directory is reached from the root, without symbolic links. Shared, never changed. */
struct way {
    _Atomic unsigned refs;
    struct way *up;                  /* NULL: the root */
    struct inode *inode;
    char name[];
};
struct way *way_new(struct way *up, struct inode *inode, const char *name) nowait; /* or NULL */
struct way *way_ref(struct way *way) nowait;
void way_unref(struct way *way);
AUTO_DEFINE(way, way_unref)
/* Of an object that is a directory; NULL as an object: of the root. NULL: no memory. */
struct way *way_of(struct volume *volume, const struct glfs_object *object) nowait;
/* To the spot, which is a directory. One that was found by its handle has a way of its own, that
 * does not begin at the root. NULL: no memory. */
struct way *way_to(const struct spot *spot) nowait;
bool way_is_whole(const struct way *way) nowait;
/* "/a/b", with name behind it unless NULL; to free. NULL: no memory. */
char *way_format(const struct way *way, const char *name) nowait;
/* From there, or from the root. -ENOENT, unless the wishes allow that the last name is missing. */
must_check int walk(struct guest *guest, struct way *from, const char *path, unsigned wishes,
                    struct spot *ret_spot);
void spot_fini(struct spot *spot);
/* One name in a directory; "": the inode itself. A file without a gfid gets one. */
must_check int look_up(struct guest *guest, struct inode *inode, const char *name,
                       struct iatt *ret_stat);

/* --- .meta (tree.c) --------------------------------------------------------------------------- */

#define TREE_NAME ".meta"
/* Before graph_init. */
must_check int tree_begin(struct volume *volume);
void tree_end(struct volume *volume);
/* No brick has such gfids. */
static inline bool gfid_is_tree(const gfid_t *gfid)
{
    return memcmp(gfid, TREE_NAME "\0\0", 8) == 0;
}
/* Where the operations on a file go. */
static inline struct xlator *top_of(struct volume *volume, const gfid_t *gfid)
{
    return gfid_is_tree(gfid) ? &volume->tree : volume->graph->top;
}

/* --- attributes (attr.c) ---------------------------------------------------------------------- */

void stat_fill(const struct volume *volume, const struct iatt *iatt, struct stat *ret_stat) nowait;
void glfs_stat_fill(const struct volume *volume, const struct iatt *iatt,
                    struct glfs_stat *ret_stat) nowait;
/* Of the spot now. */
must_check int spot_stat(struct guest *guest, const struct spot *spot, struct iatt *ret_stat);

struct attributes { /* for attributes_set; valid: enum iatt_valid */
    int32_t valid;
    struct iatt stat;
};
action_fn stat_get, attributes_set;         /* struct stat or NULL, struct attributes */
action_fn access_check, size_set, space_get; /* int, uint64_t, struct statvfs */

/* --- names (name.c) --------------------------------------------------------------------------- */

struct birth { /* of a directory, node or link */
    enum fop op;                     /* FOP_MKDIR, FOP_MKNOD or FOP_SYMLINK */
    uint32_t mode;
    dev_t dev;
    const char *target;
    struct iatt stat;                /* afterwards */
};
action_fn name_create;               /* struct birth */
struct target {                      /* what readlink fills */
    char *buffer;
    size_t size;
};
action_fn link_read;                 /* struct target */
action_fn name_remove;               /* enum removal */
enum removal { REMOVE_FILE, REMOVE_DIRECTORY, REMOVE_EITHER };
struct pair {                        /* the second name of a rename or link */
    struct way *from;                /* where path begins; NULL: the working directory */
    const struct glfs_object *parent; /* or there */
    const char *path;
    unsigned wishes;                 /* about the first */
    bool is_link;
};
action_fn pair_join;                 /* at the first one; struct pair */

/* --- open files (file.c) ---------------------------------------------------------------------- */

struct opening {
    int flags;
    uint32_t mode;                   /* of a new one */
    bool may_create, must_be_dir;
    struct iatt stat;                /* of a new one */
    glfs_fd_t *handle;               /* the result */
};
action_fn file_open;                 /* struct opening */
/* The caller's, as guest->volume's. Takes fd over also when it fails. */
must_check int file_new(struct guest *guest, struct fd *fd, struct way *way,
                        glfs_fd_t **ret_handle);
/* An asynchronous change: who closes the file waits for it. */
void file_change_begin(struct file *file) nowait;
void file_change_end(struct file *file) nowait;
/* Ends all of the volume's; where no brick is there, until then. */
void files_close(struct volume *volume, uint64_t until_ns);

/* --- extended attributes (xattr.c) ------------------------------------------------------------ */

struct xattr {
    const char *name;                /* NULL: the names of all */
    void *value;
    size_t size;
    int flags;
};
action_fn xattr_get, xattr_set, xattr_remove; /* struct xattr */

/* --- what others do (upcall.c) ---------------------------------------------------------------- */

struct upcall;
/* On any thread; never waits. */
void upcall_deliver(struct volume *volume, const struct upcall *upcall) nowait;
void upcalls_drop(struct volume *volume) nowait;

/* --- leases (lease.c) ------------------------------------------------------------------------- */

/* A brick asks for one: whoever took it by an open file is told there. */
void leases_recall(struct volume *volume, const struct upcall *upcall) nowait;
/* No brick can ask any more: as if all were asked for. */
void leases_lose(struct volume *volume) nowait;
/* Gives back what the program did not. */
void leases_return(struct volume *volume);
void leases_drop(struct volume *volume) nowait;

/* --- memory that glfs_free frees (given.c) ---------------------------------------------------- */

/* Zeroed; end runs before it is freed, or NULL. */
void *given_new(size_t bytes, void (*end)(void *given)) nowait;

/* --- the process (runtime.c) ------------------------------------------------------------------ */

/* While anybody has begun it there are a lane and callback threads. */
must_check int runtime_begin(void);
void runtime_end(void);
/* Another number after a fork(2). */
uint32_t runtime_process(void) nowait;
/* Runs fn(arg) on a fiber of the lane, and waits for it. */
must_check int runtime_errand(void (*fn)(void *arg), void *arg);

/* fn(arg) on a callback thread, soon: where a program's functions are called. */
struct callback {
    struct callback *next;
    void (*run)(struct callback *callback);
};
void callback_push(struct callback *callback) nowait;
bool callback_is_here(void) nowait; /* whether this thread is one */
bool callback_is_pending(void) nowait; /* whether any waits for a thread */

/* An earlier version of a name, which code calls NAME_old. */
#define OLD_VERSION(name, node) __asm__(".symver " #name "_old, " #name "@" #node)
