/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/distribute/lockset.h"

#include <stdlib.h>

#include "fop/cluster_keys.h"
#include "fop/keys.h"

#define LAYOUT_DOMAIN "dht.layout.heal"

enum action {
    TRY,
    WAIT,
    UNLOCK
};

struct brick_lock {
    struct xlator *child;
    enum fop op; /* FOP_INODELK or FOP_ENTRYLK */
    struct inode *inode;
    const char *domain, *name;
    bool is_inner;    /* a lock of cluster/replicate, which is taken inside ours */
    bool is_metadata; /* replicate's metadata lock, which a lock of the whole file leaves free */
    bool is_guard;    /* needless where the directory is missing */
    bool is_held;
    char *own_name; /* a copy, once the set has outlived its operation */
    union {
        struct inodelk_args inodelk;
        struct entrylk_args entrylk;
    } args;
};

struct lockset lockset_init(struct dht *dht)
{
    struct lockset set = { .call = dht_admin() };
    uint64_t number = ++dht->lock_owners;

    memcpy(set.call.owner.data, "dht", 4);
    memcpy(set.call.owner.data + 4, &number, sizeof(number));
    set.call.owner.bytes = 4 + sizeof(number);
    return set;
}

static int compare(const void *left, const void *right)
{
    const struct brick_lock *a = left, *b = right;
    int order = a->is_inner - b->is_inner;

    if (order == 0)
        order = strcmp(a->child->name, b->child->name);
    if (order == 0)
        order = memcmp(&a->inode->gfid, &b->inode->gfid, sizeof(gfid_t));
    if (order == 0)
        order = (a->op == FOP_ENTRYLK) - (b->op == FOP_ENTRYLK);
    if (order == 0)
        order = a->is_metadata - b->is_metadata;
    return order ? order : strcmp(a->name ? a->name : "", b->name ? b->name : "");
}

static void add(struct lockset *set, const struct brick_lock *lock)
{
    if (set->count > 0 && compare(&set->locks[set->count - 1], lock) == 0)
        return; /* a rename to the same name */
    struct brick_lock *locks = reallocarray(set->locks, set->count + 1, sizeof(*locks));
    if (!locks) {
        set->error = -ENOMEM;
        return;
    }
    set->locks = locks;
    locks[set->count++] = *lock;
}

static void add_inner(struct lockset *set, struct subvol *subvol, enum fop op, struct inode *inode,
                      bool is_metadata)
{
    struct xlator *replicas = subvol_replicas(subvol);

    if (replicas)
        add(set, &(struct brick_lock){ .child = subvol->xl,
                                       .op = op,
                                       .inode = inode,
                                       .domain = replicas->name,
                                       .is_inner = true,
                                       .is_metadata = is_metadata });
}

void lockset_add_name(struct lockset *set, struct subvol *hashed, struct inode *parent,
                      const char *name)
{
    add(set, &(struct brick_lock){ .child = hashed->xl,
                                   .op = FOP_ENTRYLK,
                                   .inode = parent,
                                   .domain = NAME_DOMAIN,
                                   .name = name });
}

void lockset_add_guard(struct lockset *set, struct subvol *subvol, struct inode *parent,
                       const char *name)
{
    add(set, &(struct brick_lock){ .child = subvol->xl,
                                   .op = FOP_ENTRYLK,
                                   .inode = parent,
                                   .domain = GUARD_DOMAIN,
                                   .name = name,
                                   .is_guard = true });
}

void lockset_add_layout(struct lockset *set, struct subvol *subvol, struct inode *dir)
{
    add(set, &(struct brick_lock){
                 .child = subvol->xl, .op = FOP_INODELK, .inode = dir, .domain = LAYOUT_DOMAIN });
    lockset_add_name(set, subvol, dir, NULL);
    add_inner(set, subvol, FOP_ENTRYLK, dir, false);
}

void lockset_add_attributes(struct lockset *set, struct subvol *authority, struct inode *dir)
{
    add(set,
        &(struct brick_lock){
            .child = authority->xl, .op = FOP_INODELK, .inode = dir, .domain = ATTRIBUTE_DOMAIN });
}

void lockset_add_links(struct lockset *set, struct subvol *cached, struct inode *file)
{
    add(set, &(struct brick_lock){
                 .child = cached->xl, .op = FOP_INODELK, .inode = file, .domain = LINK_DOMAIN });
}

void lockset_add_replicas(struct lockset *set, struct subvol *subvol, struct inode *file)
{
    const struct xlator *replicas = subvol_replicas(subvol);

    add_inner(set, subvol, FOP_INODELK, file, false);
    if (replicas &&
        replicas->type->children_hold != CHILDREN_HOLD_FRAGMENTS) /* they have one lock */
        add_inner(set, subvol, FOP_INODELK, file, true);
}

static const void *args_for(struct brick_lock *lock, enum action action)
{
    static const uint32_t entrylk_commands[] = { [WAIT] = 0, [UNLOCK] = 1, [TRY] = 2 };
    static const uint32_t inodelk_commands[] = { [TRY] = 1, [UNLOCK] = 1, [WAIT] = 2 };
    uint32_t type = action == UNLOCK ? RANGE_UNLOCK : RANGE_WRITE;
    const struct lock range = { .type = type,
                                .start = lock->is_metadata ? METADATA_LOCK_START : 0 };

    if (lock->op == FOP_ENTRYLK)
        lock->args.entrylk = (struct entrylk_args){ .inode = lock->inode,
                                                    .cmd = entrylk_commands[action],
                                                    .type = RANGE_WRITE,
                                                    .name = lock->name,
                                                    .domain = lock->domain };
    else
        lock->args.inodelk = (struct inodelk_args){ .inode = lock->inode,
                                                    .cmd = inodelk_commands[action],
                                                    .type = type,
                                                    .lock = range,
                                                    .domain = lock->domain };
    return &lock->args;
}

/* A failed unlock needs no handling: the lock ended with its connection. */
static void unlock_all(struct lockset *set)
{
    AUTO(fanout) fan = set->count > 1 ? fanout_new(&set->call, set->count) : NULL;

    for (uint32_t i = 0; i < set->count; i++) {
        struct brick_lock *lock = &set->locks[i];
        if (lock->is_held && fan)
            fanout_start(fan, i, lock->child, lock->op, args_for(lock, UNLOCK));
        else if (lock->is_held)
            dht_run(lock->child, &set->call, lock->op, args_for(lock, UNLOCK));
        lock->is_held = false;
    }
    if (fan)
        fanout_wait(fan);
}

static bool try_all(struct lockset *set)
{
    AUTO(fanout) fan = fanout_new(&set->call, set->count);

    if (!fan)
        return false;
    for (uint32_t i = 0; i < set->count; i++)
        fanout_start(fan, i, set->locks[i].child, set->locks[i].op, args_for(&set->locks[i], TRY));
    fanout_wait(fan);
    for (uint32_t i = 0; i < set->count; i++)
        set->locks[i].is_held = fan->leg[i].ret >= 0;
    if (dht_first_error(fan) == 0)
        return true;
    unlock_all(set);
    return false;
}

int lockset_try(struct lockset *set)
{
    return set->error < 0 || try_all(set) ? set->error : -EAGAIN;
}

int lockset_take(struct lockset *set)
{
    if (set->error < 0 || set->count == 0 || (set->count > 1 && try_all(set)))
        return set->error;
    qsort(set->locks, set->count, sizeof(set->locks[0]), compare);
    for (uint32_t i = 0; i < set->count; i++) {
        struct brick_lock *lock = &set->locks[i];
        int ret = dht_run(lock->child, &set->call, lock->op, args_for(lock, WAIT));
        if (ret == -ENOTCONN) /* lock requests are not resent after a reconnect */
            ret = dht_run(lock->child, &set->call, lock->op, args_for(lock, WAIT));
        lock->is_held = ret == 0;
        if (lock->is_guard && dht_is_absent(ret)) {
            set->is_incomplete = true;
            continue;
        }
        if (ret < 0 && ret != -EOPNOTSUPP && ret != -ENOSYS) { /* those: no features/locks */
            unlock_all(set);
            return ret;
        }
    }
    return 0;
}

static void request_run(void *arg)
{
    struct lockset_request *request = arg;

    request->ret = request->take(request->set);
}

void lockset_request_begin(struct lockset_request *request, struct lockset *set,
                           int (*take)(struct lockset *set))
{
    *request = (struct lockset_request){ .set = set, .take = take };
    fgroup_init(&request->group, 0);
    if (fgroup_start(&request->group, "lock", request_run, request) < 0)
        request_run(request);
}

int lockset_request_end(struct lockset_request *request)
{
    fgroup_wait(&request->group, NULL, NULL);
    fgroup_fini(&request->group);
    return request->ret;
}

void lockset_release(struct lockset *set)
{
    unlock_all(set);
    free(TAKE(set->locks));
    set->count = 0;
    set->error = 0;
}

void lockset_adopt(struct lockset *set, struct lockset *from)
{
    assert(lkowner_equal(&set->call.owner, &from->call.owner));
    for (uint32_t i = 0; i < from->count; i++) {
        const uint32_t count = set->count;
        add(set, &from->locks[i]);
        from->locks[i].is_held &= set->count == count;
    }
    lockset_release(from);
}

struct lockset lockset_detach_name(struct lockset *set, struct inode *parent, const char *name)
{
    struct lockset own = { .call = set->call };

    for (uint32_t i = 0; i < set->count && own.count == 0; i++) {
        struct brick_lock *lock = &set->locks[i];
        if (!lock->is_held || lock->is_guard || lock->inode != parent || !lock->name ||
            strcmp(lock->name, name) != 0)
            continue;
        add(&own, lock);
        if (own.count > 0) {
            own.locks[0].name = name;
            lock->is_held = false;
        }
    }
    return own;
}

static void release_run(void *arg)
{
    AUTO_FREE struct lockset *set = arg;

    unlock_all(set);
    for (uint32_t i = 0; i < set->count; i++) {
        inode_unref(set->locks[i].inode);
        free(set->locks[i].own_name);
    }
    free(set->locks);
}

static bool names_copy(struct lockset *set)
{
    bool is_copied = true;

    for (uint32_t i = 0; i < set->count; i++) {
        struct brick_lock *lock = &set->locks[i];
        lock->own_name = lock->name ? strdup(lock->name) : NULL;
        is_copied &= lock->own_name || !lock->name;
    }
    for (uint32_t i = 0; i < set->count; i++) {
        if (is_copied)
            set->locks[i].name = set->locks[i].own_name;
        else
            free(TAKE(set->locks[i].own_name));
    }
    return is_copied;
}

/* Daemons go on to take other locks, so they wait. */
void lockset_release_later(struct dht *dht, struct lockset *set, const struct call *call)
{
    struct lockset *rest = set->count && call->pid >= 0 ? malloc(sizeof(*rest)) : NULL;

    if (!rest || !names_copy(set)) {
        free(rest);
        lockset_release(set);
        return;
    }
    for (uint32_t i = 0; i < set->count; i++)
        inode_ref(set->locks[i].inode);
    *rest = *set;
    *set = (struct lockset){ .call = rest->call };
    if (fgroup_start(&dht->unlocks, "unlock", release_run, rest) < 0)
        release_run(rest);
}
