/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A simulated disk that forgets. The files are real; beside them stands how to undo each change
 * that a power loss may take back.
 *
 * Names and attributes are ordered, as in a file system's journal: each call is one transaction,
 * and a power loss leaves a prefix of them. Syncing a file or directory commits up to the last
 * transaction that touched it.
 *
 *     committed | MAKE a | LINK a b | XATTR a | UNLINK c |      undone from the right, up to a
 *                                                               random place
 *
 * Data is not: of a file that was written since its last sync each page may be as it was then, and
 * what was added may be there up to any page. Pages are saved before their first change. A page
 * that was a hole needs its allocation, so it survives only with all earlier transactions.
 * Reservations are those of tmpfs, and are lost or come back with their pages.
 *
 * What is unlinked keeps a name in the attic until its transaction is committed; link counts that
 * the host asks for leave that name out.
 *
 * Damage lies below the page cache, which keeps no clean page. So it shows at once in a clean
 * page, and in a dirty one only if a power loss brings the saved bytes back. */
#include <assert.h>
#include <linux/limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>

#include "core/env_extents.h"
#include "core/env_sim_parts.h"
#include "core/log.h"
#include "core/map.h"

enum {
    PAGE_BYTES = 4096,
    BUCKETS = 1024,
    STEPS_MAX = 16384, /* more: the oldest half is committed, as journals are by and by */
    LABELS_BYTES = 4096,
    LABEL_BYTES = 65536,
    FD_PATH_SIZE = 32,
    LONG_RANGE_BYTES = 1 << 30, /* no write is so long, so its holes stay holes */
};

struct page {
    SLIST_ENTRY(page) next;
    uint64_t index;
    size_t bytes;
    bool is_hole;         /* then without data */
    bool is_reserved;     /* of a hole */
    uint64_t transaction; /* the latest before its first change */
    char data[];
};

struct node { /* an inode that was changed; directories are known by their path instead */
    SLIST_ENTRY(node) next;
    TAILQ_ENTRY(node) in_order; /* in which they were touched: inode numbers are not by the seed */
    ino_t ino;
    int fd; /* O_PATH: keeps the number from being used again */
    unsigned attic_links;
    bool is_dirty;
    uint64_t size; /* when it was synced last */
    SLIST_HEAD(, page) pages;
    struct map indexes; /* of those pages */
};

enum undo {       /* what takes a step back */
    UNDO_REMOVE,  /* path */
    UNDO_RESTORE, /* the attic's name to path */
    UNDO_MKDIR,   /* path */
    UNDO_MOVE,    /* to_path to path */
    UNDO_ATTR,    /* mode, owner and times of path */
    UNDO_XATTR,   /* value of name; value_bytes < 0: there was none */
};

struct step {
    TAILQ_ENTRY(step) next;
    enum undo undo;
    uint64_t transaction;
    ino_t ino; /* that it touched */
    char *path, *to_path, *name;
    struct stat stat;
    void *value;
    ssize_t value_bytes;
    unsigned attic, flags;
};
TAILQ_HEAD(steps, step);

struct known { /* a directory's descriptor */
    char *path;
    unsigned moves;
};

struct defect { /* damage to a page that lasts, or is still to come */
    SLIST_ENTRY(defect) next;
    enum sim_damage damage;
    ino_t ino;
    int fd; /* keeps the number from being used again */
    uint64_t index;
};

struct sim_disk {
    char *root;
    size_t root_bytes;
    int attic_fd;
    dev_t dev;
    unsigned attic_next, count;
    uint64_t transaction;
    unsigned moves; /* of directories: what was known of paths is void */
    struct known known[SIM_FDS_MAX];
    struct steps steps, pending; /* pending: of the call that is being made */
    SLIST_HEAD(, node) nodes[BUCKETS];
    TAILQ_HEAD(, node) in_order;
    SLIST_HEAD(, defect) defects;
};

/* --- places ----------------------------------------------------------------------------------- */

static _Noreturn void disk_broken(const char *what, const char *path)
{
    log_critical("core", -errno, "the simulated disk cannot %s %s", what, path);
    abort();
}

static void fd_path(int fd, char text[FD_PATH_SIZE])
{
    snprintf(text, FD_PATH_SIZE, "/proc/self/fd/%d", fd);
}

static char *copy_text(const char *text)
{
    char *copy = text ? strdup(text) : NULL;
    if (text && !copy)
        disk_broken("note", text);
    return copy;
}

/* Where a directory's descriptor leads. Asking the kernel is dear, so it is remembered until a
 * directory moves. */
static const char *directory_of(struct sim_disk *disk, int fd)
{
    char link[FD_PATH_SIZE], path[PATH_MAX];
    if (fd < 0 || fd >= SIM_FDS_MAX)
        return NULL;
    struct known *known = &disk->known[fd];
    if (known->path && known->moves == disk->moves)
        return known->path;
    fd_path(fd, link);
    ssize_t bytes = readlink(link, path, sizeof(path) - 1);
    if (bytes < 0)
        return NULL;
    path[bytes] = '\0';
    free(known->path);
    known->path = copy_text(path);
    known->moves = disk->moves;
    return known->path;
}

/* What a call means by (fd, path), as a path from the root on. */
static bool path_of(struct sim_disk *disk, int fd, const char *path, char out[PATH_MAX])
{
    int named = 0, end = 0;
    if (path && path[0] == '/') {
        if (sscanf(path, "/proc/self/fd/%d%n", &named, &end) != 1 || path[end])
            return snprintf(out, PATH_MAX, "%s", path) < PATH_MAX;
        fd = named;
        path = NULL;
    }
    const char *directory = directory_of(disk, fd);
    if (!directory)
        return false;
    bool is_itself = !path || !path[0] || strcmp(path, ".") == 0;
    return snprintf(out, PATH_MAX, "%s%s%s", directory, is_itself ? "" : "/",
                    is_itself ? "" : path) < PATH_MAX;
}

static bool is_below(const struct sim_disk *disk, const char *path)
{
    return strncmp(path, disk->root, disk->root_bytes) == 0 &&
           (path[disk->root_bytes] == '/' || !path[disk->root_bytes]);
}

static bool stat_of(int fd, const char *path, int flags, struct stat *ret_stat)
{
    flags = (flags & AT_SYMLINK_NOFOLLOW) | AT_EMPTY_PATH;
    return fstatat(fd, path ? path : "", ret_stat, flags) == 0;
}

/* --- inodes ----------------------------------------------------------------------------------- */

static struct node *node_find(struct sim_disk *disk, ino_t ino)
{
    struct node *node;
    SLIST_FOREACH(node, &disk->nodes[ino % BUCKETS], next)
    if (node->ino == ino)
        return node;
    return NULL;
}

static struct node *node_at(struct sim_disk *disk, int fd, const char *path, int flags,
                            const struct stat *stat)
{
    struct node *node = node_find(disk, stat->st_ino);
    char link[FD_PATH_SIZE];
    if (node)
        return node;
    if (!path || !path[0]) {
        fd_path(fd, link);
        path = link;
        flags = 0;
    }
    node = calloc(1, sizeof(*node));
    int own = openat(fd, path, O_PATH | O_CLOEXEC | (flags & AT_SYMLINK_NOFOLLOW ? O_NOFOLLOW : 0));
    if (!node || own < 0)
        disk_broken("keep", path);
    sim_fd_closed(own); /* it is nobody's */
    node->ino = stat->st_ino;
    node->fd = own;
    SLIST_INIT(&node->pages);
    node->indexes = map_of(0);
    SLIST_INSERT_HEAD(&disk->nodes[node->ino % BUCKETS], node, next);
    TAILQ_INSERT_TAIL(&disk->in_order, node, in_order);
    return node;
}

/* --- data ------------------------------------------------------------------------------------- */

static int node_open(const struct node *node, int flags)
{
    char link[FD_PATH_SIZE];
    fd_path(node->fd, link);
    int fd = open(link, flags | O_CLOEXEC);
    if (fd < 0)
        disk_broken("open", link);
    return fd;
}

static bool page_is_saved(const struct node *node, uint64_t index)
{
    return map_get(&node->indexes, &index, sizeof(index));
}

/* Where the file has data from offset on; UINT64_MAX: nowhere. */
static uint64_t data_from(int fd, uint64_t offset)
{
    off_t at = lseek(fd, (off_t)offset, SEEK_DATA);
    return at >= 0 ? (uint64_t)at : errno == ENXIO ? UINT64_MAX : offset;
}

static bool page_is_allocated(int fd, uint64_t index)
{
    struct env_extent next;
    return env_extents(fd, index * PAGE_BYTES, &next, 1) > 0 && next.offset == index * PAGE_BYTES;
}

static void page_save(struct node *node, int fd, uint64_t index, bool is_hole, uint64_t transaction)
{
    struct page *page = calloc(1, sizeof(*page) + (is_hole ? 0 : PAGE_BYTES));
    if (!page || !map_put(&node->indexes, &index, sizeof(index)))
        disk_broken("save", "a page");
    page->index = index;
    page->is_hole = is_hole;
    page->is_reserved = is_hole && page_is_allocated(fd, index);
    page->transaction = transaction;
    page->bytes = MIN(node->size - index * PAGE_BYTES, (uint64_t)PAGE_BYTES);
    if (!is_hole && pread(fd, page->data, page->bytes, (off_t)(index * PAGE_BYTES)) < 0)
        disk_broken("read", "a page");
    SLIST_INSERT_HEAD(&node->pages, page, next);
}

/* Before bytes from offset on change: saves what a power loss may bring back of them. */
static void node_touch(struct node *node, uint64_t size, uint64_t offset, uint64_t bytes,
                       uint64_t transaction)
{
    uint64_t end, data_at = 0;
    int fd = -1;
    if (!node->is_dirty) {
        node->is_dirty = true;
        node->size = size;
    }
    if (!bytes || ckd_add(&end, offset, bytes) || end > node->size)
        end = node->size;
    for (uint64_t index = offset / PAGE_BYTES; index * PAGE_BYTES < end; index++) {
        if (page_is_saved(node, index))
            continue;
        if (fd < 0)
            fd = node_open(node, O_RDONLY);
        if (data_at < index * PAGE_BYTES)
            data_at = data_from(fd, index * PAGE_BYTES);
        const bool is_hole = data_at >= (index + 1) * PAGE_BYTES;
        if (is_hole && end - offset > LONG_RANGE_BYTES)
            index = data_at / PAGE_BYTES - 1;
        else
            page_save(node, fd, index, is_hole, transaction);
    }
    if (fd >= 0)
        close(fd);
}

static void node_synced(struct node *node)
{
    map_clear(&node->indexes, NULL);
    for (struct page *page; (page = SLIST_FIRST(&node->pages));) {
        SLIST_REMOVE_HEAD(&node->pages, next);
        free(page);
    }
    node->is_dirty = false;
}

/* What is left of a file's size: what was added may be there up to any page. */
static uint64_t size_left(const struct node *node, uint64_t now)
{
    if (now <= node->size)
        return sim_random(2) ? now : node->size;
    uint64_t pages = (now - node->size) / PAGE_BYTES + 1;
    uint64_t kept = sim_random((uint32_t)MIN(pages + 1, (uint64_t)UINT32_MAX));
    return MIN(now, kept ? (node->size / PAGE_BYTES + kept) * PAGE_BYTES : node->size);
}

/* size: that the file will have. */
static void page_restore(const struct page *page, int fd, uint64_t size)
{
    const off_t offset = (off_t)(page->index * PAGE_BYTES);
    const off_t bytes = (uint64_t)offset + page->bytes < size ? (off_t)page->bytes : PAGE_BYTES;
    if (page->is_hole ? fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, bytes) < 0
                      : pwrite(fd, page->data, page->bytes, offset) < 0)
        disk_broken("restore", "a page");
    if (page->is_reserved && fallocate(fd, FALLOC_FL_KEEP_SIZE, offset, bytes) < 0)
        disk_broken("reserve", "a page");
}

/* Returns the latest transaction that the surviving pages need. */
static uint64_t node_forget(struct node *node)
{
    struct stat stat;
    struct page *page;
    uint64_t needed = 0;
    uint32_t kept = sim_random(4); /* 0: nothing; 1: all; else page by page */
    if (fstat(node->fd, &stat) < 0)
        disk_broken("look at", "a file");
    uint64_t size = kept == 0   ? node->size
                    : kept == 1 ? (uint64_t)stat.st_size
                                : size_left(node, (uint64_t)stat.st_size);
    bool is_longer = size > (uint64_t)stat.st_size; /* then what was cut off has to come back */
    int fd = node_open(node, O_RDWR);
    SLIST_FOREACH(page, &node->pages, next)
    if (kept == 0 || is_longer || (kept > 1 && sim_random(2))) {
        page_restore(page, fd, size);
    } else if (page->is_hole) {
        needed = MAX(needed, page->transaction);
    }
    if (ftruncate(fd, (off_t)size) < 0)
        disk_broken("cut", "a file");
    close(fd);
    node_synced(node);
    return needed;
}

/* --- damage ----------------------------------------------------------------------------------- */

static struct page *page_saved(struct sim_disk *disk, ino_t ino, uint64_t index)
{
    const struct node *node = node_find(disk, ino);
    struct page *page;
    if (!node || !page_is_saved(node, index))
        return NULL;
    SLIST_FOREACH(page, &node->pages, next)
    if (page->index == index)
        break;
    return page;
}

/* Writes within the file's size, as the disk does: no attribute that a program can set changes. */
static void page_overwrite(int fd, uint64_t index, const char data[PAGE_BYTES])
{
    struct stat stat;
    if (fstat(fd, &stat) < 0)
        disk_broken("look at", "a damaged file");
    const off_t offset = (off_t)(index * PAGE_BYTES);
    const size_t bytes = (size_t)MIN(MAX(stat.st_size - offset, 0), PAGE_BYTES);
    if (pwrite(fd, data, bytes, offset) < 0 ||
        futimens(fd, (struct timespec[]){ stat.st_atim, stat.st_mtim }) < 0)
        disk_broken("damage", "a page");
}

static void defect_end(struct sim_disk *disk, struct defect *defect)
{
    SLIST_REMOVE(&disk->defects, defect, defect, next);
    close(defect->fd);
    free(defect);
}

/* Before the node's saved pages are dropped, because they count as written. */
static void defects_lose_writes(struct sim_disk *disk, const struct node *node)
{
    for (struct defect *defect = SLIST_FIRST(&disk->defects), *next; defect; defect = next) {
        const struct page *page = page_saved(disk, defect->ino, defect->index);
        char old[PAGE_BYTES] = { 0 }, written[PAGE_BYTES] = { 0 };
        next = SLIST_NEXT(defect, next);
        if (defect->ino != node->ino || defect->damage == SIM_READ_ERROR || !page)
            continue;
        if (pread(defect->fd, written, PAGE_BYTES, (off_t)(defect->index * PAGE_BYTES)) < 0)
            disk_broken("read", "a page");
        memcpy(old, page->data, page->is_hole ? 0 : page->bytes);
        page_overwrite(defect->fd, defect->index, old);
        if (defect->damage == SIM_MISDIRECTED_WRITE)
            page_overwrite(defect->fd, defect->index + 1, written);
        defect_end(disk, defect);
    }
}

static int defects_check(struct sim_disk *disk, const struct env_file_call *call)
{
    const bool is_change = call->deed == DEED_WRITE || call->deed == DEED_RESIZE;
    const uint64_t end = call->bytes ? call->offset + call->bytes : UINT64_MAX;
    struct stat stat;
    if (SLIST_EMPTY(&disk->defects) || !(is_change || (call->deed == DEED_LOOK && call->bytes)) ||
        !stat_of(call->fd, call->path, 0, &stat))
        return 0;
    for (struct defect *defect = SLIST_FIRST(&disk->defects), *next; defect; defect = next) {
        const uint64_t first = defect->index * PAGE_BYTES;
        const uint64_t last = MIN(first + PAGE_BYTES, (uint64_t)stat.st_size);
        next = SLIST_NEXT(defect, next);
        if (defect->damage != SIM_READ_ERROR || defect->ino != stat.st_ino || end <= first ||
            call->offset >= last)
            continue;
        if (!is_change || call->offset > first || end < last)
            return -EIO;
        defect_end(disk, defect);
    }
    return 0;
}

static void bytes_change(struct sim_disk *disk, int fd, ino_t ino, uint64_t index)
{
    struct page *saved = page_saved(disk, ino, index);
    char data[PAGE_BYTES] = { 0 };
    const ssize_t bytes = pread(fd, data, PAGE_BYTES, (off_t)(index * PAGE_BYTES));
    if (bytes <= 0)
        disk_broken("read", "the page to damage");
    const uint32_t at = sim_random((uint32_t)bytes);
    const char bits = (char)(1 + sim_random(UINT8_MAX));
    data[at] ^= bits;
    if (!saved)
        page_overwrite(fd, index, data);
    else if (!saved->is_hole)
        saved->data[at] ^= bits;
}

void sim_disk_spoil(struct sim_disk *disk, enum sim_damage damage, const char *path,
                    uint64_t offset)
{
    struct defect *defect = calloc(1, sizeof(*defect));
    const int fd = open(path, O_RDWR | O_CLOEXEC);
    struct stat stat;
    if (!defect || fd < 0 || fstat(fd, &stat) < 0)
        disk_broken("damage", path);
    sim_fd_closed(fd); /* it is nobody's */
    *defect = (struct defect){
        .damage = damage, .ino = stat.st_ino, .fd = fd, .index = offset / PAGE_BYTES
    };
    SLIST_INSERT_HEAD(&disk->defects, defect, next);
    if (damage != SIM_CHANGED_BYTES)
        return;
    bytes_change(disk, fd, defect->ino, defect->index);
    defect_end(disk, defect);
}

/* --- steps ------------------------------------------------------------------------------------ */

static struct step *step_add(struct sim_disk *disk, enum undo undo, const char *path, ino_t ino)
{
    struct step *step = calloc(1, sizeof(*step));
    if (!step)
        disk_broken("note", path);
    step->undo = undo;
    step->path = copy_text(path);
    step->ino = ino;
    TAILQ_INSERT_TAIL(&disk->pending, step, next);
    return step;
}

static void step_free(struct step *step)
{
    free(step->path);
    free(step->to_path);
    free(step->name);
    free(step->value);
    free(step);
}

static void attic_name(unsigned number, char name[FD_PATH_SIZE])
{
    snprintf(name, FD_PATH_SIZE, "%u", number);
}

/* The step is not to be undone any more. */
static void step_drop(struct sim_disk *disk, struct step *step)
{
    char name[FD_PATH_SIZE];
    if (step->undo == UNDO_RESTORE) {
        attic_name(step->attic, name);
        if (unlinkat(disk->attic_fd, name, 0) < 0)
            disk_broken("remove from the attic", step->path);
        node_find(disk, step->ino)->attic_links--;
    }
    step_free(step);
}

/* A file that is about to lose this name gets one in the attic. */
static void keep_file(struct sim_disk *disk, const char *path, const struct stat *stat)
{
    struct node *node = node_at(disk, AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, stat);
    struct step *step = step_add(disk, UNDO_RESTORE, path, stat->st_ino);
    char name[FD_PATH_SIZE];
    step->attic = disk->attic_next++;
    attic_name(step->attic, name);
    if (linkat(AT_FDCWD, path, disk->attic_fd, name, 0) < 0)
        disk_broken("keep", path);
    node->attic_links++;
}

static void keep_xattr(struct sim_disk *disk, const char *path, ino_t ino, const char *name)
{
    static char value[LABEL_BYTES];
    struct step *step = step_add(disk, UNDO_XATTR, path, ino);
    step->name = copy_text(name);
    step->value_bytes = getxattr(path, name, value, sizeof(value));
    if (step->value_bytes < 0)
        return;
    step->value = malloc((size_t)step->value_bytes + 1);
    if (!step->value)
        disk_broken("note", path);
    memcpy(step->value, value, (size_t)step->value_bytes);
}

/* An empty directory that is about to go is made anew, first of all, and then labelled again. */
static void keep_directory(struct sim_disk *disk, const char *path, const struct stat *stat)
{
    char names[LABELS_BYTES];
    ssize_t bytes = listxattr(path, names, sizeof(names));
    for (ssize_t at = 0; at < bytes; at += (ssize_t)strlen(names + at) + 1)
        keep_xattr(disk, path, stat->st_ino, names + at);
    step_add(disk, UNDO_ATTR, path, stat->st_ino)->stat = *stat;
    step_add(disk, UNDO_MKDIR, path, stat->st_ino);
}

static void keep_name(struct sim_disk *disk, const char *path)
{
    struct stat stat;
    if (lstat(path, &stat) < 0)
        return; /* there is none: the call may fail, or replaces nothing */
    if (S_ISDIR(stat.st_mode))
        keep_directory(disk, path, &stat);
    else
        keep_file(disk, path, &stat);
}

/* By which path an object's attributes are reached later: a file may have lost its names. */
static bool object_path(struct sim_disk *disk, const struct env_file_call *call, struct stat *stat,
                        char path[PATH_MAX])
{
    if (!stat_of(call->fd, call->path, call->flags, stat) || stat->st_dev != disk->dev)
        return false;
    if (S_ISDIR(stat->st_mode))
        return path_of(disk, call->fd, call->path, path) && is_below(disk, path);
    fd_path(node_at(disk, call->fd, call->path, call->flags, stat)->fd, path);
    return true;
}

/* --- before a call ---------------------------------------------------------------------------- */

static void before_data(struct sim_disk *disk, struct env_file_call *call)
{
    struct stat stat;
    if (!stat_of(call->fd, call->path, 0, &stat) || !S_ISREG(stat.st_mode) ||
        stat.st_dev != disk->dev)
        return;
    node_touch(node_at(disk, call->fd, call->path, 0, &stat), (uint64_t)stat.st_size, call->offset,
               call->bytes, disk->transaction);
}

static void before_open(struct sim_disk *disk, struct env_file_call *call)
{
    char path[PATH_MAX];
    struct stat stat;
    if (!(call->flags & (O_CREAT | O_TRUNC)) || !path_of(disk, call->fd, call->path, path) ||
        !is_below(disk, path))
        return;
    if (lstat(path, &stat) < 0)
        (void)step_add(disk, UNDO_REMOVE, path, 0); /* its inode is known afterwards */
    else if (call->flags & O_TRUNC)
        before_data(disk, call);
}

static void before_rename(struct sim_disk *disk, const struct env_file_call *call, const char *path)
{
    char to[PATH_MAX];
    struct stat from_stat, to_stat;
    if (!path_of(disk, call->to_fd, call->to_path, to) || lstat(path, &from_stat) < 0)
        return;
    bool exists = lstat(to, &to_stat) == 0;
    disk->moves += S_ISDIR(from_stat.st_mode) || (exists && S_ISDIR(to_stat.st_mode));
    if (exists && to_stat.st_ino == from_stat.st_ino)
        return; /* two names of one file: nothing happens */
    if (exists && !(call->flags & (RENAME_EXCHANGE | RENAME_NOREPLACE)))
        keep_name(disk, to);
    struct step *step = step_add(disk, UNDO_MOVE, path, from_stat.st_ino);
    step->to_path = copy_text(to);
    step->flags = (unsigned)call->flags & RENAME_EXCHANGE;
}

static void before_attributes(struct sim_disk *disk, const struct env_file_call *call)
{
    char path[PATH_MAX];
    struct stat stat;
    if (!object_path(disk, call, &stat, path))
        return;
    if (call->deed == DEED_XATTR)
        keep_xattr(disk, path, stat.st_ino, call->name);
    else
        step_add(disk, UNDO_ATTR, path, stat.st_ino)->stat = stat;
}

static void before_name(struct sim_disk *disk, const struct env_file_call *call)
{
    bool is_link = call->deed == DEED_LINK;
    char path[PATH_MAX];
    if (!path_of(disk, is_link ? call->to_fd : call->fd, is_link ? call->to_path : call->path,
                 path) ||
        !is_below(disk, path))
        return;
    if (call->deed == DEED_UNLINK)
        keep_name(disk, path);
    else if (call->deed == DEED_RENAME)
        before_rename(disk, call, path);
    else
        (void)step_add(disk, UNDO_REMOVE, path, 0);
}

int sim_disk_before(struct sim_disk *disk, struct env_file_call *call)
{
    const int ret = defects_check(disk, call);
    if (ret < 0)
        return ret;
    switch (call->deed) {
    case DEED_OPEN:
        before_open(disk, call);
        break;
    case DEED_MAKE:
    case DEED_LINK:
    case DEED_UNLINK:
    case DEED_RENAME:
        before_name(disk, call);
        break;
    case DEED_ATTR:
    case DEED_XATTR:
        before_attributes(disk, call);
        break;
    case DEED_WRITE:
    case DEED_RESIZE:
        before_data(disk, call);
        break;
    default:
        break;
    }
    return 0;
}

/* --- after it --------------------------------------------------------------------------------- */

static void commit_to(struct sim_disk *disk, uint64_t transaction)
{
    for (struct step *step; (step = TAILQ_FIRST(&disk->steps)) && step->transaction <= transaction;
         disk->count--) {
        TAILQ_REMOVE(&disk->steps, step, next);
        step_drop(disk, step);
    }
}

static bool is_parent(const char *directory, const char *path)
{
    size_t bytes = strlen(directory);
    return path && strncmp(path, directory, bytes) == 0 && path[bytes] == '/' &&
           !strchr(path + bytes + 1, '/');
}

static void after_sync(struct sim_disk *disk, int fd)
{
    char path[PATH_MAX];
    struct stat stat;
    struct step *step;
    if (fstat(fd, &stat) < 0 || stat.st_dev != disk->dev)
        return;
    bool is_dir = S_ISDIR(stat.st_mode) && path_of(disk, fd, NULL, path);
    struct node *node = node_find(disk, stat.st_ino);
    if (node) {
        defects_lose_writes(disk, node);
        node_synced(node);
    }
    TAILQ_FOREACH_REVERSE(step, &disk->steps, steps, next)
    if (step->ino == stat.st_ino ||
        (is_dir && (is_parent(path, step->path) || is_parent(path, step->to_path)))) {
        commit_to(disk, step->transaction);
        return;
    }
}

static void after_change(struct sim_disk *disk, long ret)
{
    struct stat stat;
    disk->transaction++;
    for (struct step *step; (step = TAILQ_FIRST(&disk->pending));) {
        TAILQ_REMOVE(&disk->pending, step, next);
        if (ret < 0) {
            step_drop(disk, step);
            continue;
        }
        if (step->undo == UNDO_REMOVE && lstat(step->path, &stat) == 0)
            step->ino = stat.st_ino;
        step->transaction = disk->transaction;
        TAILQ_INSERT_TAIL(&disk->steps, step, next);
        disk->count++;
    }
    if (disk->count > STEPS_MAX)
        commit_to(disk, disk->transaction - disk->count / 2);
}

/* The attic's names are not there for the host. */
static void after_stat(struct sim_disk *disk, const struct env_file_call *call)
{
    const struct statx *statx = call->statx;
    dev_t dev = statx ? makedev(statx->stx_dev_major, statx->stx_dev_minor) : call->stat->st_dev;
    struct node *node = node_find(disk, statx ? statx->stx_ino : call->stat->st_ino);
    if (!node || dev != disk->dev)
        return;
    if (statx)
        call->statx->stx_nlink -= node->attic_links;
    else
        call->stat->st_nlink -= node->attic_links;
}

long sim_disk_after(struct sim_disk *disk, struct env_file_call *call, long ret)
{
    if (!TAILQ_EMPTY(&disk->pending))
        after_change(disk, ret);
    if (ret < 0)
        return ret;
    if (call->deed == DEED_OPEN && ret < SIM_FDS_MAX)
        free(TAKE(disk->known[ret].path)); /* of an earlier descriptor with this number */
    else if (call->deed == DEED_STAT)
        after_stat(disk, call);
    else if (call->deed == DEED_SYNC ||
             (call->deed == DEED_WRITE && call->flags & (RWF_SYNC | RWF_DSYNC)) ||
             (call->deed == DEED_WRITE && fcntl(call->fd, F_GETFL) & O_DSYNC))
        after_sync(disk, call->fd);
    return ret;
}

/* --- power loss ------------------------------------------------------------------------------- */

static void undo_attributes(const struct step *step)
{
    const struct timespec times[2] = { step->stat.st_atim, step->stat.st_mtim };
    if (chown(step->path, step->stat.st_uid, step->stat.st_gid) < 0 ||
        (!S_ISLNK(step->stat.st_mode) && chmod(step->path, step->stat.st_mode & 07777) < 0) ||
        utimensat(AT_FDCWD, step->path, times, 0) < 0)
        disk_broken("restore the attributes of", step->path);
}

static int undo_restore(struct sim_disk *disk, const struct step *step)
{
    char name[FD_PATH_SIZE];
    attic_name(step->attic, name);
    node_find(disk, step->ino)->attic_links--;
    return renameat(disk->attic_fd, name, AT_FDCWD, step->path);
}

static void step_undo(struct sim_disk *disk, const struct step *step)
{
    int ret = 0;
    switch (step->undo) {
    case UNDO_REMOVE:
        ret = remove(step->path);
        break;
    case UNDO_RESTORE:
        ret = undo_restore(disk, step);
        break;
    case UNDO_MKDIR:
        ret = mkdir(step->path, 0700);
        break;
    case UNDO_MOVE:
        ret = (int)syscall(SYS_renameat2, AT_FDCWD, step->to_path, AT_FDCWD, step->path,
                           step->flags);
        break;
    case UNDO_ATTR:
        undo_attributes(step);
        break;
    case UNDO_XATTR:
        ret = step->value_bytes < 0
                  ? removexattr(step->path, step->name)
                  : setxattr(step->path, step->name, step->value, (size_t)step->value_bytes, 0);
        ret = ret < 0 && errno == ENODATA ? 0 : ret;
        break;
    }
    if (ret < 0)
        disk_broken("undo what was done to", step->path);
}

/* Up to which transaction all is there. */
static uint64_t transaction_left(struct sim_disk *disk)
{
    struct step *first = TAILQ_FIRST(&disk->steps);
    uint32_t kept = sim_random(4); /* 0: nothing; 1: all */
    if (!first || kept == 1)
        return disk->transaction;
    uint64_t count = disk->transaction - first->transaction + 1;
    return first->transaction - 1 + (kept ? sim_random((uint32_t)count + 1) : 0);
}

void sim_disk_forget(struct sim_disk *disk)
{
    struct node *node;
    uint64_t needed = 0;
    TAILQ_FOREACH(node, &disk->in_order, in_order)
    if (node->is_dirty) {
        const uint64_t own = node_forget(node);
        needed = MAX(needed, own);
    }
    const uint64_t chosen = transaction_left(disk), left = MAX(chosen, needed);
    for (struct step *step; (step = TAILQ_LAST(&disk->steps, steps)) && step->transaction > left;
         disk->count--) {
        TAILQ_REMOVE(&disk->steps, step, next);
        step_undo(disk, step);
        step_free(step);
    }
    sim_disk_commit(disk);
}

/* --- life ------------------------------------------------------------------------------------- */

void sim_disk_commit(struct sim_disk *disk)
{
    commit_to(disk, disk->transaction);
    for (struct node *node; (node = TAILQ_FIRST(&disk->in_order));) {
        defects_lose_writes(disk, node);
        TAILQ_REMOVE(&disk->in_order, node, in_order);
        SLIST_REMOVE(&disk->nodes[node->ino % BUCKETS], node, node, next);
        node_synced(node);
        close(node->fd);
        free(node);
    }
}

void sim_disk_free(struct sim_disk *disk)
{
    if (!disk)
        return;
    sim_disk_commit(disk);
    while (!SLIST_EMPTY(&disk->defects))
        defect_end(disk, SLIST_FIRST(&disk->defects));
    for (unsigned i = 0; i < SIM_FDS_MAX; i++)
        free(disk->known[i].path);
    close(disk->attic_fd);
    free(disk->root);
    free(disk);
}

int sim_disk_new(const char *directory, const char *attic, struct sim_disk **ret_disk)
{
    struct sim_disk *disk = calloc(1, sizeof(*disk));
    struct stat stat;
    if (!disk || !(disk->root = realpath(directory, NULL)) || lstat(disk->root, &stat) < 0 ||
        (disk->attic_fd = open(attic, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0) {
        int ret = -errno;
        if (disk)
            free(disk->root);
        free(disk);
        return ret;
    }
    sim_fd_closed(disk->attic_fd); /* it must outlive the host that had this number before */
    disk->root_bytes = strlen(disk->root);
    disk->dev = stat.st_dev;
    TAILQ_INIT(&disk->steps);
    TAILQ_INIT(&disk->pending);
    TAILQ_INIT(&disk->in_order);
    *ret_disk = disk;
    return 0;
}
