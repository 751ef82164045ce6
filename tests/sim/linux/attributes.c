/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Inodes, and which replies reach their attributes. */
#include "parts.h"

uint64_t expiry_of(uint64_t sec, uint32_t nsec)
{
    return sec || nsec ? env_now_ns() + sec * NS_PER_S + nsec : 0;
}

struct node *node_by_id(const struct linux_mount *mount, uint64_t id)
{
    struct node *node = LIST_FIRST(&mount->nodes);

    while (node && node->id != id)
        node = LIST_NEXT(node, link);
    return node;
}

void node_note_change(struct linux_mount *mount, struct node *node, unsigned stale)
{
    node->changed_at = ++mount->clock;
    node->stale |= stale;
}

static void node_store(struct linux_mount *mount, struct node *node, const struct fuse_attr *attr,
                       uint64_t valid_until_ns)
{
    node_note_change(mount, node, 0);
    node->attr = *attr;
    node->valid_until_ns = valid_until_ns;
    node->stale = 0;
    node->has_no_capability = false;
}

static void drop_for_size(struct linux_thread *thread, struct node *node, uint64_t size)
{
    cache_truncate(thread, node, size);
    cache_drop(thread, node, 0, UINT64_MAX);
}

/* Another size or mtime costs the file all its pages. */
static void node_offer(struct linux_thread *thread, struct node *node, const struct fuse_attr *attr,
                       uint64_t valid_until_ns, uint64_t asked_at)
{
    const struct fuse_attr old = node->attr;

    if ((asked_at && node->changed_at > asked_at) || node->is_resizing)
        return;
    node_store(thread->mount, node, attr, valid_until_ns);
    if (old.size != attr->size)
        drop_for_size(thread, node, attr->size);
    else if (old.mtime != attr->mtime || old.mtimensec != attr->mtimensec)
        cache_drop(thread, node, 0, UINT64_MAX);
}

struct node *node_of_entry(struct linux_thread *thread, const struct fuse_entry_out *entry,
                           uint64_t asked_at)
{
    struct node *node = node_by_id(thread->mount, entry->nodeid);

    if (!node) {
        node = zeroed(sizeof(*node));
        node->id = entry->nodeid;
        LIST_INSERT_HEAD(&thread->mount->nodes, node, link);
    }
    node->refs++;
    node->lookups++;
    node_offer(thread, node, &entry->attr, expiry_of(entry->attr_valid, entry->attr_valid_nsec),
               asked_at);
    return node;
}

static void forget_end(struct linux_mount *mount, struct exchange *exchange)
{
    (void)mount;
    (void)exchange;
}

void node_put(struct linux_thread *thread, struct node *node)
{
    if (!node || --node->refs > 0)
        return;
    struct fuse_forget_in in = { node->lookups };
    struct exchange *exchange = zeroed(sizeof(*exchange));

    exchange->finish = forget_end;
    exchange_send(thread, exchange, &(struct question){ FUSE_FORGET, node->id, { PART(in) } });
    LIST_REMOVE(node, link);
    free(node);
}

/* The caller is shown a reply even if the inode ignores it. */
int node_refresh(struct linux_thread *thread, struct node *node, const struct linux_file *file,
                 unsigned wanted, struct fuse_attr *ret_attr)
{
    struct fuse_getattr_in in = { .getattr_flags = file ? FUSE_GETATTR_FH : 0,
                                  .fh = file ? file->fh : 0 };
    struct fuse_attr_out out = { .attr = node->attr };
    const uint64_t asked_at = thread->mount->clock;

    if ((node->stale & wanted) || env_now_ns() >= node->valid_until_ns) {
        const int ret = ask(thread, &(struct question){ FUSE_GETATTR, node->id, { PART(in) } },
                            &out, sizeof(out));
        if (ret < 0)
            return ret;
        node_offer(thread, node, &out.attr, expiry_of(out.attr_valid, out.attr_valid_nsec),
                   asked_at);
    }
    if (ret_attr)
        *ret_attr = out.attr;
    return 0;
}

int linux_fstat(struct linux_thread *thread, struct linux_file *file, struct fuse_attr *ret_attr)
{
    thread->syscall = SYS_statx;
    return node_refresh(thread, file->node, NULL, STALE_ALL, ret_attr);
}

int linux_stat_node(struct linux_thread *thread, uint64_t id)
{
    struct node *node = node_by_id(thread->mount, id);

    if (!node)
        return -ESTALE;
    thread->syscall = SYS_statx;
    node->refs++;
    node->stale |= STALE_MODE;
    const int ret = node_refresh(thread, node, NULL, STALE_MODE, NULL);
    node_put(thread, node);
    return ret;
}

/* The reply always counts, and a new mtime in it drops no page. */
static int attributes_set(struct linux_thread *thread, struct node *node, struct fuse_setattr_in in)
{
    struct fuse_attr_out out;

    lock_take(thread, &node->lock, true);
    const uint64_t asked_at = thread->mount->clock;
    node->is_resizing = in.valid & FATTR_SIZE;
    const int ret = ask(thread, &(struct question){ FUSE_SETATTR, node->id, { PART(in) } }, &out,
                        sizeof(out));
    const uint64_t old_size = node->attr.size;
    if (ret >= 0)
        node_store(thread->mount, node, &out.attr,
                   node->changed_at > asked_at ? 0
                                               : expiry_of(out.attr_valid, out.attr_valid_nsec));
    if (ret >= 0 && old_size != out.attr.size)
        drop_for_size(thread, node, out.attr.size);
    node->is_resizing = false;
    lock_drop(thread, &node->lock);
    return MIN(ret, 0);
}

int linux_ftruncate(struct linux_thread *thread, struct linux_file *file, uint64_t size)
{
    thread->syscall = SYS_ftruncate;
    return attributes_set(thread, file->node,
                          (struct fuse_setattr_in){
                              .valid = FATTR_SIZE | FATTR_FH, .fh = file->fh, .size = size });
}

int linux_fchmod(struct linux_thread *thread, struct linux_file *file, uint32_t mode)
{
    thread->syscall = SYS_fchmod;
    return attributes_set(thread, file->node,
                          (struct fuse_setattr_in){ .valid = FATTR_MODE, .mode = S_IFREG | mode });
}

int linux_set_mtime(struct linux_thread *thread, struct linux_file *file, uint64_t sec,
                    uint32_t nsec)
{
    thread->syscall = SYS_utimensat;
    return attributes_set(thread, file->node,
                          (struct fuse_setattr_in){
                              .valid = FATTR_MTIME, .mtime = sec, .mtimensec = nsec });
}
