/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/inode.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "core/dict.h"
#include "graph/client.h"
#include "graph/client_search.h"
#include "graph/inode_lru.h"
#include "graph/locks/table.h"
#include "graph/opener.h"
#include "graph/xlator.h"

/* --- slots ----------------------------------------------------------------------------------- */
/* A translator knows how many slots name it: it must not be freed before there is none. */
static void slot_begins(const struct xlator *xl)
{
    ((struct xlator *)(uintptr_t)xl)->slots++;
}

static void slot_is_over(const struct xlator *xl)
{
    ((struct xlator *)(uintptr_t)xl)->slots--;
}

static void slots_init(struct slots *slots)
{
    *slots = (struct slots){};
    pthread_mutex_init(&slots->mutex, NULL);
}

enum { GROUP_SLOTS = 4 };

struct slot_group {
    struct slot slot[GROUP_SLOTS];
    struct slot_group *next;
};

static void slots_fini(struct slots *slots)
{
    for (struct slot_group *group; (group = slots->first); free(group))
        slots->first = group->next;
    pthread_mutex_destroy(&slots->mutex);
}

static struct slot_group **group_of(struct slots *slots, uint32_t index)
{
    struct slot_group **group = &slots->first;

    for (; index >= GROUP_SLOTS; index -= GROUP_SLOTS)
        group = &(*group)->next;
    return group;
}

static struct slot *slot_at(struct slots *slots, uint32_t index)
{
    return &(*group_of(slots, index))->slot[index % GROUP_SLOTS];
}

static struct slot *slot_find(struct slots *slots, const struct xlator *xl)
{
    struct slot_group *group = NULL;

    for (uint32_t i = 0, count = slots->count; i < count; i++) {
        if (i % GROUP_SLOTS == 0)
            group = group ? group->next : slots->first;
        if (group->slot[i % GROUP_SLOTS].xl == xl)
            return &group->slot[i % GROUP_SLOTS];
    }
    return NULL;
}

void *slot_get(struct slots *slots, const struct xlator *xl)
{
    struct slot *slot = slot_find(slots, xl);
    return slot ? slot->state : NULL;
}

static struct slot *slot_append_locked(struct slots *slots, const struct xlator *xl)
{
    struct slot_group **group = group_of(slots, slots->count);

    if (!*group && !(*group = calloc(1, sizeof(**group))))
        return NULL;
    struct slot *slot = slot_at(slots, slots->count);
    slot->xl = xl;
    slots->count++;
    return slot;
}

void *slot_add(struct slots *slots, const struct xlator *xl, void *state)
{
    assert(state);
    HOLD(&slots->mutex);
    struct slot *slot = slot_find(slots, xl) ?: slot_append_locked(slots, xl);
    if (!slot || slot->state)
        return slot ? slot->state : NULL;
    slot_begins(xl);
    return slot->state = state;
}

/* Out of the list; it is over when its state has been ended. */
static void *slot_remove(struct slots *slots, const struct xlator *xl)
{
    HOLD(&slots->mutex);
    struct slot *slot = slot_find(slots, xl);
    return slot ? atomic_exchange(&slot->state, NULL) : NULL;
}

void *slot_take(struct slots *slots, const struct xlator *xl)
{
    void *state = slot_remove(slots, xl);

    if (state)
        slot_is_over(xl);
    return state;
}

/* --- inode table --------------------------------------------------------------------------------
 *
 *   table -> shard[gfid's last byte] -> bucket[hash] -> inode -> inode
 *
 * A shard's mutex covers its chains and the fall of a reference count to zero, so that inode_find
 * never revives an inode that is being freed. Chains grow with the shard (doubled at load 2). */
enum { SHARDS = 64, BUCKETS_FIRST = 16 };

struct shard {
    pthread_mutex_t mutex;
    struct inode **buckets;
    uint32_t bucket_count, inodes;
} __attribute__((aligned(64)));

struct inode_table {
    struct shard shards[SHARDS];
    struct inode_lru lru;
    struct losses losses;
};

struct losses *inode_table_losses(struct inode_table *table)
{
    return &table->losses;
}

struct inode_lru *inode_table_lru(struct inode_table *table)
{
    return &table->lru;
}

uint64_t gfid_key(const gfid_t *gfid)
{
    uint64_t half[2];
    memcpy(half, gfid, sizeof(half));
    return (half[0] ^ half[1]) * 0x9e3779b97f4a7c15ull >> 3; /* gfids are random already */
}

static uint64_t key_hash(uint64_t key)
{
    return key ^ (key >> 29);
}

static uint64_t gfid_hash(const gfid_t *gfid)
{
    return key_hash(gfid_key(gfid));
}

static struct shard *shard_of(struct inode_table *table, uint64_t hash)
{
    return &table->shards[hash % SHARDS];
}

static struct inode **bucket_of(struct shard *shard, uint64_t hash)
{
    return &shard->buckets[(hash / SHARDS) & (shard->bucket_count - 1)];
}

int inode_table_new(struct inode_table **ret_table)
{
    struct inode_table *table = aligned_alloc(64, sizeof(*table));
    if (!table)
        return -ENOMEM;
    memset(table, 0, sizeof(*table));
    for (int i = 0; i < SHARDS; i++)
        pthread_mutex_init(&table->shards[i].mutex, NULL);
    inode_lru_init(&table->lru);
    *ret_table = table;
    return 0;
}

void inode_table_free(struct inode_table *table)
{
    if (!table)
        return;
    for (int i = 0; i < SHARDS; i++) {
        assert(table->shards[i].inodes == 0);
        free(table->shards[i].buckets);
        pthread_mutex_destroy(&table->shards[i].mutex);
    }
    inode_lru_fini(&table->lru);
    free(table);
}

static int shard_grow_locked(struct shard *shard)
{
    uint32_t count = shard->bucket_count ? shard->bucket_count * 2 : BUCKETS_FIRST;
    struct inode **buckets = calloc(count, sizeof(*buckets));
    struct inode **old = shard->buckets;
    uint32_t old_count = shard->bucket_count;

    if (!buckets)
        return old ? 0 : -ENOMEM; /* longer chains still work */
    shard->buckets = buckets;
    shard->bucket_count = count;
    for (uint32_t i = 0; i < old_count; i++) {
        for (struct inode *inode = old[i], *next; inode; inode = next) {
            next = inode->next;
            struct inode **bucket = bucket_of(shard, gfid_hash(&inode->gfid));
            inode->next = *bucket;
            *bucket = inode;
        }
    }
    free(old);
    return 0;
}

static struct inode *find_locked(struct shard *shard, uint64_t hash, const gfid_t *gfid)
{
    if (!shard->buckets)
        return NULL;
    for (struct inode *inode = *bucket_of(shard, hash); inode; inode = inode->next)
        if (gfid_equal(&inode->gfid, gfid))
            return inode;
    return NULL;
}

static struct inode *key_owner_locked(struct shard *shard, uint64_t key)
{
    if (!shard->buckets)
        return NULL;
    for (struct inode *inode = *bucket_of(shard, key_hash(key)); inode; inode = inode->next)
        if (inode->owns_key && gfid_key(&inode->gfid) == key)
            return inode;
    return NULL;
}

struct inode *inode_by_key(struct inode_table *table, uint64_t key)
{
    struct shard *shard = shard_of(table, key_hash(key));

    HOLD(&shard->mutex);
    return key_owner_locked(shard, key);
}

bool gfid_by_key(struct inode_table *table, uint64_t key, gfid_t *ret_gfid)
{
    struct shard *shard = shard_of(table, key_hash(key));

    HOLD(&shard->mutex);
    const struct inode *inode = key_owner_locked(shard, key);
    if (inode)
        *ret_gfid = inode->gfid;
    return inode != NULL;
}

static struct inode *inode_new_locked(struct inode_table *table, struct shard *shard, uint64_t hash,
                                      const gfid_t *gfid)
{
    if (shard->inodes >= 2 * shard->bucket_count && shard_grow_locked(shard) < 0)
        return NULL;
    struct inode *inode = calloc(1, sizeof(*inode));
    if (!inode)
        return NULL;
    inode->gfid = *gfid;
    inode->owns_key = !key_owner_locked(shard, gfid_key(gfid));
    inode->table = table;
    inode->refs = 1;
    inode->type = gfid_is_root(gfid) ? S_IFDIR : 0;
    slots_init(&inode->slots);
    LIST_INIT(&inode->fds);
    struct inode **bucket = bucket_of(shard, hash);
    inode->next = *bucket;
    *bucket = inode;
    shard->inodes++;
    return inode;
}

struct inode *inode_get(struct inode_table *table, const gfid_t *gfid)
{
    uint64_t hash = gfid_hash(gfid);
    struct shard *shard = shard_of(table, hash);

    HOLD(&shard->mutex);
    struct inode *inode = find_locked(shard, hash, gfid);
    if (inode)
        inode->refs++;
    else
        inode = inode_new_locked(table, shard, hash, gfid);
    return inode;
}

struct inode *inode_find(struct inode_table *table, const gfid_t *gfid)
{
    uint64_t hash = gfid_hash(gfid);
    struct shard *shard = shard_of(table, hash);

    HOLD(&shard->mutex);
    struct inode *inode = find_locked(shard, hash, gfid);
    if (inode)
        inode->refs++;
    return inode;
}

struct inode *inode_ref(struct inode *inode)
{
    uint32_t before = inode->refs++;
    assert(before > 0);
    return inode;
}

static void unlink_locked(struct shard *shard, uint64_t hash, struct inode *inode)
{
    struct inode **at = bucket_of(shard, hash);
    while (*at != inode)
        at = &(*at)->next;
    *at = inode->next;
    shard->inodes--;
}

static void inode_free(struct inode *inode)
{
    for (uint32_t i = 0; i < inode->slots.count; i++) {
        struct slot *slot = slot_at(&inode->slots, i);
        if (!slot->state)
            continue;
        if (slot->xl->type->forget)
            slot->xl->type->forget((struct xlator *)slot->xl, inode, slot->state);
        slot_is_over(slot->xl);
    }
    slots_fini(&inode->slots);
    lock_table_free(inode->locks);
    free(inode);
}

void inode_unref(struct inode *inode)
{
    if (!inode)
        return;
    uint32_t refs = inode->refs;
    while (refs > 1) /* not the last: no lock needed */
        if (atomic_compare_exchange_weak(&inode->refs, &refs, refs - 1))
            return;

    uint64_t hash = gfid_hash(&inode->gfid);
    struct shard *shard = shard_of(inode->table, hash);
    bool last;
    {
        HOLD(&shard->mutex);
        last = --inode->refs == 0; /* somebody may have found it meanwhile */
        if (last)
            unlink_locked(shard, hash, inode);
    }
    if (last)
        inode_free(inode);
}

uint64_t inode_table_count(struct inode_table *table)
{
    uint64_t count = 0;
    for (int i = 0; i < SHARDS; i++) {
        HOLD(&table->shards[i].mutex);
        count += table->shards[i].inodes;
    }
    return count;
}

static struct inode **shard_snapshot(struct shard *shard, uint32_t *ret_count)
{
    HOLD(&shard->mutex);
    struct inode **list = calloc(shard->inodes ? shard->inodes : 1, sizeof(*list));
    uint32_t count = 0;
    for (uint32_t b = 0; list && b < shard->bucket_count; b++) {
        for (struct inode *inode = shard->buckets[b]; inode; inode = inode->next) {
            inode->refs++;
            list[count++] = inode;
        }
    }
    *ret_count = count;
    return list;
}

void inode_table_each(struct inode_table *table, void (*fn)(struct inode *inode, void *arg),
                      void *arg)
{
    for (int i = 0; i < SHARDS; i++) {
        uint32_t count;
        AUTO_FREE struct inode **list = shard_snapshot(&table->shards[i], &count);
        for (uint32_t n = 0; n < count; n++) {
            fn(list[n], arg);
            inode_unref(list[n]);
        }
        if (count > 0 && fiber_self())
            fiber_yield(); /* there may be millions */
    }
}

const gfid_t *inode_gfid(const struct inode *inode)
{
    return &inode->gfid;
}

static struct dict *gfid_request_of(const gfid_t *gfid)
{
    AUTO(dict) dict = dict_new();

    if (!dict || dict_set_gfid(dict, "gfid-req", gfid) < 0)
        return NULL;
    return TAKE(dict);
}

struct dict *gfid_request(void)
{
    gfid_t gfid;

    gfid_generate(&gfid);
    return gfid_request_of(&gfid);
}

struct dict *gfid_request_for_creation(void)
{
    enum { NEIGHBOURS = 64 };
    static _Atomic unsigned created;
    static _Atomic uint16_t prefix;
    uint16_t own;
    gfid_t gfid;

    gfid_generate(&gfid);
    memcpy(&own, &gfid, sizeof(own));
    if (created++ % NEIGHBOURS == 0)
        prefix = own;
    own = prefix;
    memcpy(&gfid, &own, sizeof(own));
    return gfid_request_of(&gfid);
}

/* --- open files ------------------------------------------------------------------------------ */
struct opener {
    uint32_t uid, gid, group_count;
    uint32_t groups[] counted_by(group_count);
};

struct whole_fd {
    struct fd pub;
    struct opener *_Atomic opener;
};

void fd_note_opener(struct fd *fd, const struct call *call)
{
    struct whole_fd *whole = container_of(fd, struct whole_fd, pub);
    const size_t group_bytes = call->group_count * sizeof(call->groups[0]);
    struct opener *none = NULL;
    struct opener *opener = call->uid && !whole->opener ? malloc(sizeof(*opener) + group_bytes)
                                                        : NULL;
    if (!opener)
        return;
    *opener = (struct opener){ call->uid, call->gid, call->group_count };
    if (group_bytes)
        memcpy(opener->groups, call->groups, group_bytes);
    if (!atomic_compare_exchange_strong(&whole->opener, &none, opener))
        free(opener);
}

struct call fd_opener(const struct fd *fd)
{
    const struct opener *opener = ((const struct whole_fd *)fd)->opener;
    if (!opener)
        return (struct call){ 0 };
    return (struct call){ .uid = opener->uid, .gid = opener->gid, .groups = opener->groups,
                          .group_count = opener->group_count };
}

static struct fd *fd_make(struct inode *inode, uint32_t flags, int32_t pid)
{
    struct whole_fd *whole = calloc(1, sizeof(*whole));
    if (!whole)
        return NULL;
    struct fd *fd = &whole->pub;
    fd->inode = inode ? inode_ref(inode) : NULL;
    fd->refs = 1;
    fd->flags = flags;
    fd->pid = pid;
    slots_init(&fd->slots);
    return fd;
}

static void fd_enlist(struct fd *fd, struct inode *inode)
{
    HOLD(&inode->slots.mutex);
    fd->losses_heard = inode->losses.heard;
    LIST_INSERT_HEAD(&inode->fds, fd, of_inode);
}

static void fd_delist(struct fd *fd)
{
    if (!fd->inode || fd->anonymous)
        return;
    HOLD(&fd->inode->slots.mutex);
    LIST_REMOVE(fd, of_inode);
}

struct fd *fd_new(struct inode *inode, uint32_t flags, int32_t pid)
{
    struct fd *fd = fd_make(inode, flags, pid);
    if (fd && inode)
        fd_enlist(fd, inode);
    return fd;
}

struct fd *fd_anonymous(struct inode *inode)
{
    struct fd *fd = fd_make(inode, 2 /* O_RDWR */, 0);
    if (fd)
        fd->anonymous = true;
    return fd;
}

void fd_bind(struct fd *fd, struct inode *inode)
{
    struct inode *none = NULL;
    struct inode *ref = inode_ref(inode);
    if (atomic_compare_exchange_strong(&fd->inode, &none, ref))
        fd_enlist(fd, inode);
    else
        inode_unref(ref);
}

bool inode_is_open_by(struct inode *inode, const struct client *client)
{
    const struct fd *fd;

    HOLD(&inode->slots.mutex);
    LIST_FOREACH(fd, &inode->fds, of_inode)
        if (fd->client == client)
            return true;
    return false;
}

struct fd *fd_ref(struct fd *fd)
{
    uint32_t before = fd->refs++;
    assert(before > 0);
    return fd;
}

void fd_unref(struct fd *fd)
{
    if (!fd || --fd->refs > 0)
        return;
    fd_delist(fd);
    lock_table_release(fd);
    for (uint32_t i = fd->slots.count; i-- > 0;) { /* locks go before the disk is waited for */
        struct slot *slot = slot_at(&fd->slots, i);
        if (!slot->state)
            continue;
        if (slot->xl->type->release)
            slot->xl->type->release((struct xlator *)slot->xl, fd, slot->state);
        slot_is_over(slot->xl);
    }
    slots_fini(&fd->slots);
    inode_unref(fd->inode);
    struct whole_fd *whole = container_of(fd, struct whole_fd, pub);
    free(whole->opener);
    free(whole);
}

const gfid_t *fd_gfid(const struct fd *fd)
{
    return fd->inode ? &fd->inode->gfid : &gfid_null;
}

/* --- clients --------------------------------------------------------------------------------- */
static pthread_mutex_t clients_mutex = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, client) clients; /* of the process */

struct client *client_new(const char *uid, const char *address)
{
    struct client *client = calloc(1, sizeof(*client));
    if (!client)
        return NULL;
    client->uid = strdup(uid);
    if (!client->uid) {
        free(client);
        return NULL;
    }
    client->refs = 1;
    strncpy(client->address, address, sizeof(client->address) - 1);
    slots_init(&client->slots);
    HOLD(&clients_mutex);
    LIST_INSERT_HEAD(&clients, client, link);
    return client;
}

bool client_exists(bool (*matches)(const struct client *client, const void *arg), const void *arg)
{
    const struct client *client;
    HOLD(&clients_mutex);

    LIST_FOREACH (client, &clients, link)
        if (matches(client, arg))
            return true;
    return false;
}

struct client *client_ref(struct client *client)
{
    client->refs++;
    return client;
}

void client_unref(struct client *client)
{
    if (!client || --client->refs > 0)
        return;
    {
        HOLD(&clients_mutex);
        LIST_REMOVE(client, link);
    }
    for (uint32_t i = 0; i < client->slots.count; i++) {
        struct slot *slot = slot_at(&client->slots, i);
        if (!slot->state)
            continue;
        if (slot->xl->type->client_free)
            slot->xl->type->client_free((struct xlator *)slot->xl, client, slot->state);
        slot_is_over(slot->xl);
    }
    slots_fini(&client->slots);
    free(client->uid);
    free(client);
}

/* --- a translator leaves --------------------------------------------------------------------- */
/* false: it is at its end already, and ends its slots itself. */
static bool refs_raise(_Atomic uint32_t *refs)
{
    uint32_t seen = *refs;
    while (seen > 0)
        if (atomic_compare_exchange_weak(refs, &seen, seen + 1))
            return true;
    return false;
}

bool fd_try_ref(struct fd *fd)
{
    return refs_raise(&fd->refs);
}

void inode_void_fds(struct inode *inode)
{
    struct fd *fd;

    HOLD(&inode->slots.mutex);
    LIST_FOREACH(fd, &inode->fds, of_inode)
        fd->is_void = true;
}

struct fds_walk {
    const struct xlator *xl;
    void (*fn)(struct fd *fd, void *arg);
    void *arg;
};

/* Those with state of xl, referenced; NULL at the end. NULL: none, or no memory. */
static struct fd **fds_of(struct inode *inode, const struct xlator *xl)
{
    struct fd *fd;
    size_t count = 0;

    HOLD(&inode->slots.mutex);
    LIST_FOREACH(fd, &inode->fds, of_inode)
        count++;
    struct fd **list = count ? calloc(count + 1, sizeof(struct fd *)) : NULL;
    count = 0;
    if (list)
        LIST_FOREACH(fd, &inode->fds, of_inode)
            if ((!xl || slot_get(&fd->slots, xl)) && refs_raise(&fd->refs))
                list[count++] = fd;
    return list;
}

static void fds_visit(struct inode *inode, void *arg)
{
    const struct fds_walk *walk = arg;
    AUTO_FREE struct fd **list = fds_of(inode, walk->xl);

    for (struct fd **at = list; at && *at; at++) {
        walk->fn(*at, walk->arg);
        fd_unref(*at);
    }
}

void inode_fds_each(struct inode *inode, void (*fn)(struct fd *fd, void *arg), void *arg)
{
    fds_visit(inode, &(struct fds_walk){ .fn = fn, .arg = arg });
}

void fds_each_with(struct inode_table *table, const struct xlator *xl,
                   void (*fn)(struct fd *fd, void *arg), void *arg)
{
    struct fds_walk walk = { .xl = xl, .fn = fn, .arg = arg };
    inode_table_each(table, fds_visit, &walk);
}

static void fd_detach(struct fd *fd, void *arg)
{
    struct xlator *xl = arg;
    void *state = slot_remove(&fd->slots, xl);

    if (!state)
        return;
    if (xl->type->release)
        xl->type->release(xl, fd, state);
    slot_is_over(xl);
}

void fds_detach(struct inode_table *table, struct xlator *xl)
{
    fds_each_with(table, xl, fd_detach, xl);
}

static void inode_detach(struct inode *inode, void *arg)
{
    struct xlator *xl = arg;
    void *state = slot_remove(&inode->slots, xl);

    if (!state)
        return;
    if (xl->type->forget)
        xl->type->forget(xl, inode, state);
    slot_is_over(xl);
}

void inodes_detach(struct inode_table *table, struct xlator *xl)
{
    inode_table_each(table, inode_detach, xl);
}

static struct client *client_with(const struct xlator *xl)
{
    struct client *client;

    HOLD(&clients_mutex);
    LIST_FOREACH(client, &clients, link)
        if (slot_get(&client->slots, xl) && refs_raise(&client->refs))
            return client;
    return NULL;
}

void clients_detach(struct xlator *xl)
{
    struct client *client;

    while ((client = client_with(xl)) != NULL) {
        void *state = slot_remove(&client->slots, xl);
        if (state && xl->type->client_free)
            xl->type->client_free(xl, client, state);
        if (state)
            slot_is_over(xl);
        client_unref(client);
    }
}
