/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The names of the root, and opens. A cached name is revalidated without the directory's lock; a
 * new one is looked up under it. The kernel checks permissions itself. */
#include "parts.h"

enum walk {          /* bits */
    WALK_LOCKED = 1, /* the caller has the directory's lock */
    WALK_FRESH = 2,  /* nothing cached counts */
};

static struct name *name_get(struct linux_mount *mount, const char *text)
{
    struct name *name = LIST_FIRST(&mount->names);

    while (name && strcmp(name->text, text) != 0)
        name = LIST_NEXT(name, link);
    if (name)
        return name;
    name = zeroed(sizeof(*name));
    assert(strlen(text) < sizeof(name->text));
    memcpy(name->text, text, strlen(text));
    LIST_INSERT_HEAD(&mount->names, name, link);
    return name;
}

static void name_set(struct linux_thread *thread, struct name *name, struct node *node,
                     uint64_t valid_until_ns)
{
    struct node *old = name->node;

    if (node)
        node->refs++;
    name->node = node;
    name->valid_until_ns = valid_until_ns;
    name->drops++;
    node_put(thread, old);
}

int name_invalidate(struct linux_thread *thread, const char *text)
{
    struct node *root = thread->mount->root;
    struct name *name = name_get(thread->mount, text);

    lock_take(thread, &root->lock, true);
    const bool is_cached = name->node || name->valid_until_ns;
    if (is_cached)
        root->stale = STALE_ALL;
    name_set(thread, name, NULL, 0);
    lock_drop(thread, &root->lock);
    return is_cached ? 0 : -ENOENT;
}

/* *ret_node has a reference, or is NULL for a missing name. */
static int look_up(struct linux_thread *thread, const char *text, struct node **ret_node,
                   uint64_t *ret_valid_until_ns)
{
    struct fuse_entry_out out = { 0 };
    const uint64_t asked_at = thread->mount->clock;
    const int ret = ask(thread, &(struct question){ FUSE_LOOKUP, FUSE_ROOT_ID, { TEXT(text) } },
                        &out, sizeof(out));

    *ret_node = out.nodeid ? node_of_entry(thread, &out, asked_at) : NULL;
    *ret_valid_until_ns = expiry_of(out.entry_valid, out.entry_valid_nsec);
    return ret == -ENOENT ? 0 : MIN(ret, 0);
}

/* The name's inode with a reference; NULL if the server no longer confirms it. */
static struct node *revalidate(struct linux_thread *thread, struct name *name)
{
    const unsigned drops = name->drops;
    struct node *old = name->node, *node;
    uint64_t valid_until_ns;

    old->refs++;
    const bool is_same = look_up(thread, name->text, &node, &valid_until_ns) == 0 && node == old;
    node_put(thread, node);
    if (is_same && name->drops == drops)
        name->valid_until_ns = valid_until_ns;
    if (is_same)
        return old;
    if (name->drops == drops)
        name_set(thread, name, NULL, 0);
    node_put(thread, old);
    return NULL;
}

static int walk_slowly(struct linux_thread *thread, struct name *name, unsigned how,
                       struct node **ret_node)
{
    struct shared_lock *lock = &thread->mount->root->lock;
    uint64_t valid_until_ns;

    if (!(how & WALK_LOCKED))
        lock_take(thread, lock, false);
    const int ret = look_up(thread, name->text, ret_node, &valid_until_ns);
    name_set(thread, name, *ret_node, valid_until_ns);
    if (!(how & WALK_LOCKED))
        lock_drop(thread, lock);
    return ret;
}

/* *ret_node has a reference, or is NULL after an error. */
static int walk(struct linux_thread *thread, const char *text, unsigned how, struct node **ret_node)
{
    struct name *name = name_get(thread->mount, text);
    int ret = node_refresh(thread, thread->mount->root, NULL, STALE_MODE, NULL);

    *ret_node = NULL;
    if (ret < 0)
        return ret;
    if (!(how & WALK_FRESH) && env_now_ns() < name->valid_until_ns) {
        if ((*ret_node = name->node))
            name->node->refs++;
    } else if (!name->node || !(*ret_node = revalidate(thread, name))) {
        ret = walk_slowly(thread, name, how, ret_node);
    }
    return ret == 0 && !*ret_node ? -ENOENT : ret;
}

/* --- opens ------------------------------------------------------------------------------------ */

static struct linux_file *file_new(struct linux_thread *thread, struct node *node, int flags,
                                   const struct fuse_open_out *out)
{
    struct linux_file *file = zeroed(sizeof(*file));

    *file = (struct linux_file){
        .node = node,
        .fh = out->fh,
        .lock_owner = thread->mount->unique << 32 | thread->pid,
        .flags = flags & ~(O_CREAT | O_EXCL | O_TRUNC),
        .is_direct = out->open_flags & FOPEN_DIRECT_IO,
        .has_parallel_writes = out->open_flags & FOPEN_PARALLEL_DIRECT_WRITES,
        .backing = passthrough_backing(out),
        .opener = thread,
    };
    LIST_INSERT_HEAD(&thread->mount->files, file, link);
    node->refs++;
    node->cached_opens += !file->is_direct && !file->backing;
    if (flags & O_TRUNC) {
        node_note_change(thread->mount, node, STALE_SIZE | STALE_TIMES);
        node->attr.size = 0;
    }
    if ((flags & O_TRUNC) || !(out->open_flags & FOPEN_KEEP_CACHE))
        cache_drop(thread, node, 0, UINT64_MAX);
    return file;
}

static int open_node(struct linux_thread *thread, struct node *node, int flags,
                     struct linux_file **ret_file)
{
    struct fuse_open_in in = { .flags = (uint32_t)(flags & ~(O_CREAT | O_EXCL)) };
    struct fuse_open_out out = { 0 };
    int ret = node_refresh(thread, node, NULL, STALE_MODE, NULL);

    if (ret == 0)
        ret = ask(thread, &(struct question){ FUSE_OPEN, node->id, { PART(in) } }, &out,
                  sizeof(out));
    if (ret < 0)
        return ret;
    *ret_file = file_new(thread, node, flags, &out);
    if (flags & O_TRUNC) { /* a second time, under the lock */
        lock_take(thread, &node->lock, true);
        node->attr.size = 0;
        cache_drop(thread, node, 0, UINT64_MAX);
        lock_drop(thread, &node->lock);
    }
    return 0;
}

/* Returns the inode with a reference. */
static struct node *name_add(struct linux_thread *thread, const char *text,
                             const struct fuse_entry_out *entry)
{
    struct node *node = node_of_entry(thread, entry, 0);

    name_set(thread, name_get(thread->mount, text), node,
             expiry_of(entry->entry_valid, entry->entry_valid_nsec));
    thread->mount->root->stale = STALE_ALL;
    return node;
}

static int create(struct linux_thread *thread, const char *text, int flags, struct node **ret_node,
                  struct linux_file **ret_file)
{
    struct fuse_create_in in = { .flags = (uint32_t)flags, .mode = S_IFREG | 0644 };
    struct {
        struct fuse_entry_out entry;
        struct fuse_open_out open;
    } out = { 0 };
    const int ret = ask(thread,
                        &(struct question){ FUSE_CREATE, FUSE_ROOT_ID, { PART(in), TEXT(text) } },
                        &out, sizeof(out));

    if (ret < 0)
        return ret;
    *ret_node = name_add(thread, text, &out.entry);
    *ret_file = file_new(thread, *ret_node, flags, &out.open);
    return 0;
}

static int open_once(struct linux_thread *thread, const char *text, int flags, unsigned how,
                     struct linux_file **ret_file)
{
    struct shared_lock *lock = &thread->mount->root->lock;
    struct node *node;

    *ret_file = NULL;
    if (flags & O_CREAT)
        lock_take(thread, lock, true);
    int ret = walk(thread, text, how | (flags & O_CREAT ? WALK_LOCKED : 0), &node);
    if (ret == -ENOENT && (flags & O_CREAT))
        ret = create(thread, text, flags, &node, ret_file);
    if (flags & O_CREAT)
        lock_drop(thread, lock);
    if (ret == 0 && !*ret_file)
        ret = open_node(thread, node, flags, ret_file);
    node_put(thread, node);
    return ret;
}

int linux_open(struct linux_thread *thread, const char *name, int flags,
               struct linux_file **ret_file)
{
    thread->syscall = SYS_openat;
    const int ret = open_once(thread, name, flags, 0, ret_file);
    return ret == -ESTALE ? open_once(thread, name, flags, WALK_FRESH, ret_file) : ret;
}

int linux_flush(struct linux_thread *thread, struct linux_file *file)
{
    struct fuse_flush_in in = { .fh = file->fh, .lock_owner = thread->pid };

    thread->syscall = SYS_close;
    return cache_write_back(thread, file->node)
               ?: ask(thread, &(struct question){ FUSE_FLUSH, file->node->id, { PART(in) } }, NULL,
                      0);
}

/* Linux does not wait for the RELEASE. The model does, but not for what the server does next. */
int linux_close(struct linux_thread *thread, struct linux_file *file)
{
    struct fuse_release_in in = { .fh = file->fh, .flags = (uint32_t)file->flags };

    LIST_REMOVE(file, link);
    const int ret = linux_flush(thread, file);
    for (unsigned i = 0; i < LINUX_FILE_PAGES; i++) /* its READs hold it open */
        thread_await_clear(thread, &file->node->pages[i].is_locked);
    file->node->cached_opens -= !file->is_direct && !file->backing;
    ask(thread, &(struct question){ FUSE_RELEASE, file->node->id, { PART(in) } }, NULL, 0);
    node_put(thread, file->node);
    free(file);
    return ret;
}

/* --- names ------------------------------------------------------------------------------------ */

static int stat_once(struct linux_thread *thread, const char *text, unsigned how,
                     struct fuse_attr *ret_attr)
{
    struct node *node;
    const int ret = walk(thread, text, how, &node)
                        ?: node_refresh(thread, node, NULL, STALE_ALL, ret_attr);

    node_put(thread, node);
    return ret;
}

int linux_stat(struct linux_thread *thread, const char *name, struct fuse_attr *ret_attr)
{
    thread->syscall = SYS_statx;
    const int ret = stat_once(thread, name, 0, ret_attr);
    return ret == -ESTALE ? stat_once(thread, name, WALK_FRESH, ret_attr) : ret;
}

static int link_locked(struct linux_thread *thread, struct node *node, const char *to)
{
    struct fuse_link_in in = { node->id };
    struct fuse_entry_out out = { 0 };
    struct node *existing;
    int ret = walk(thread, to, WALK_LOCKED | WALK_FRESH, &existing);

    node_put(thread, existing);
    if (ret != -ENOENT)
        return ret ?: -EEXIST;
    lock_take(thread, &node->lock, true);
    ret = ask(thread, &(struct question){ FUSE_LINK, FUSE_ROOT_ID, { PART(in), TEXT(to) } }, &out,
              sizeof(out));
    if (ret >= 0)
        node_put(thread, name_add(thread, to, &out));
    lock_drop(thread, &node->lock);
    return MIN(ret, 0);
}

int linux_link(struct linux_thread *thread, const char *from, const char *to)
{
    struct node *node;

    thread->syscall = SYS_linkat;
    int ret = walk(thread, from, 0, &node);
    if (ret < 0)
        return ret;
    lock_take(thread, &thread->mount->root->lock, true);
    ret = link_locked(thread, node, to);
    lock_drop(thread, &thread->mount->root->lock);
    node_put(thread, node);
    return ret;
}

static void name_remove(struct linux_thread *thread, struct name *name)
{
    if (name->node)
        node_note_change(thread->mount, name->node, STALE_TIMES);
    name_set(thread, name, NULL, 0);
    thread->mount->root->stale = STALE_ALL;
}

int linux_unlink(struct linux_thread *thread, const char *name)
{
    struct node *node;

    thread->syscall = SYS_unlinkat;
    lock_take(thread, &thread->mount->root->lock, true);
    const int ret = walk(thread, name, WALK_LOCKED, &node)
                        ?: ask(thread,
                               &(struct question){ FUSE_UNLINK, FUSE_ROOT_ID, { TEXT(name) } },
                               NULL, 0);
    if (ret == 0)
        name_remove(thread, name_get(thread->mount, name));
    lock_drop(thread, &thread->mount->root->lock);
    node_put(thread, node);
    return ret;
}

/* The entry moves with its timeout. */
static int rename_locked(struct linux_thread *thread, struct node *node, const char *from,
                         const char *to)
{
    struct name *old = name_get(thread->mount, from), *new = name_get(thread->mount, to);
    struct fuse_rename_in in = { FUSE_ROOT_ID };
    const struct question question = { FUSE_RENAME,
                                       FUSE_ROOT_ID,
                                       { PART(in), TEXT(from), TEXT(to) } };
    struct node *victim;
    int ret = walk(thread, to, WALK_LOCKED | WALK_FRESH, &victim);

    node_put(thread, victim);
    if (victim == node || (ret < 0 && ret != -ENOENT))
        return ret;
    ret = ask(thread, &question, NULL, 0);
    if (ret < 0)
        return ret;
    name_remove(thread, new);
    name_set(thread, new, node, old->valid_until_ns);
    name_set(thread, old, NULL, 0);
    node->stale |= STALE_TIMES;
    return 0;
}

int linux_rename(struct linux_thread *thread, const char *from, const char *to)
{
    struct node *node;

    thread->syscall = SYS_renameat2;
    lock_take(thread, &thread->mount->root->lock, true);
    const int ret = walk(thread, from, WALK_LOCKED, &node) ?: rename_locked(thread, node, from, to);
    lock_drop(thread, &thread->mount->root->lock);
    node_put(thread, node);
    return ret;
}
