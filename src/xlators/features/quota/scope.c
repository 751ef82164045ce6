/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which limits apply to an inode. The bricks know, and the client remembers it briefly. */
#include <errno.h>
#include <stdlib.h>

#include "core/env.h"
#include "fop/fop_codec.h"
#include "graph/fanout.h"
#include "xlators/features/quota/enforcer.h"

enum {
    SWEEP_COUNT_MIN = 1024,
};

void account_unref(struct account *account)
{
    if (--account->refs > 0)
        return;
    fmutex_fini(&account->renewing);
    free(account);
}

static void scope_add(struct scope *scope, struct account *account)
{
    account->refs++;
    scope->accounts[scope->count++] = account;
}

static struct scope *scope_new(size_t capacity)
{
    struct scope *scope = calloc(1, sizeof(*scope) + capacity * sizeof(struct account *));

    if (scope)
        scope->refs = 1;
    return scope;
}

static struct scope *scope_ref(struct scope *scope)
{
    scope->refs++;
    return scope;
}

void scope_unref(struct scope *scope)
{
    if (!scope || --scope->refs > 0)
        return;
    for (size_t i = 0; i < scope->count; i++)
        account_unref(scope->accounts[i]);
    free(scope);
}

static bool scope_has(const struct scope *scope, const struct account *account)
{
    for (size_t i = 0; i < scope->count; i++)
        if (scope->accounts[i] == account)
            return true;
    return false;
}

struct scope *scope_without(const struct scope *scope, const struct scope *except)
{
    struct scope *rest = scope_new(scope->count);

    for (size_t i = 0; rest && i < scope->count; i++)
        if (!scope_has(except, scope->accounts[i]))
            scope_add(rest, scope->accounts[i]);
    return rest;
}

struct scope *scope_without_owners(const struct scope *scope, const uint32_t ids[QUOTA_OWNER_TYPES])
{
    struct scope *rest = scope_new(scope->count);
    struct quota_owner owner;

    for (size_t i = 0; rest && i < scope->count; i++)
        if (!quota_owner_of(&scope->accounts[i]->gfid, &owner) || ids[owner.type] != owner.id)
            scope_add(rest, scope->accounts[i]);
    return rest;
}

void subject_free(struct subject *subject)
{
    assert(subject->advance_count == 0);
    scope_unref(subject->scope);
    fmutex_fini(&subject->advancing);
    free(subject);
}

/* NULL: no memory. */
static struct subject *subject_of(struct enforcer *enforcer, struct inode *inode)
{
    struct subject *subject = slot_get(&inode->slots, enforcer->xl);

    if (subject)
        return subject;
    struct subject *fresh = calloc(1, sizeof(*fresh));
    if (!fresh)
        return NULL;
    fresh->inode = inode;
    fmutex_init(&fresh->advancing);
    subject = slot_add(&inode->slots, enforcer->xl, fresh);
    if (subject != fresh)
        subject_free(fresh);
    return subject;
}

struct subject *subject_advance_begin(struct enforcer *enforcer, const struct quota_extent *extent)
{
    struct subject *subject = subject_of(enforcer, extent->fd->inode);

    if (!subject || extent->appends)
        return NULL;
    {
        HOLD(&enforcer->mutex);
        if (subject->advance_count > 0 && extent->offset < subject->advance_end)
            return NULL;
        subject->advance_count++;
        subject->advance_end = quota_add(extent->offset, extent->bytes);
    }
    fmutex_lock(&subject->advancing);
    return subject;
}

void subject_advance_end(struct enforcer *enforcer, struct subject *subject)
{
    if (!subject)
        return;
    fmutex_unlock(&subject->advancing);
    HOLD(&enforcer->mutex);
    assert(subject->advance_count > 0);
    subject->advance_count--;
}

/* Under a default limit, every owner that the client meets gets an account. */
static void accounts_sweep_locked(struct enforcer *enforcer)
{
    if (enforcer->account_count < MAX(enforcer->sweep_count, (size_t)SWEEP_COUNT_MIN))
        return;
    for (size_t i = 0; i < ACCOUNT_BUCKETS; i++)
        for (struct account **at = &enforcer->accounts[i], *account; (account = *at) != NULL;) {
            if (account->refs > 1 || account->is_reserved) {
                at = &account->next;
                continue;
            }
            *at = account->next;
            enforcer->account_count--;
            account_unref(account);
        }
    enforcer->sweep_count = 2 * enforcer->account_count;
}

/* A grant ends when its limit changes. */
static struct account *account_of_locked(struct enforcer *enforcer, const struct quota_bound *bound)
{
    struct account **bucket = &enforcer->accounts[bound->gfid.bytes[15] % ACCOUNT_BUCKETS];
    struct account *account = *bucket;

    while (account && !gfid_equal(&account->gfid, &bound->gfid))
        account = account->next;
    if (!account) {
        account = calloc(1, sizeof(*account));
        if (!account)
            return NULL;
        account->refs = 1;
        account->gfid = bound->gfid;
        fmutex_init(&account->renewing);
        account->next = *bucket;
        *bucket = account;
        enforcer->account_count++;
    }
    if (memcmp(account->hard, bound->amount, sizeof(account->hard)) != 0)
        account->until_ns = 0;
    memcpy(account->hard, bound->amount, sizeof(account->hard));
    return account;
}

static struct scope *scope_decode(struct enforcer *enforcer, const struct dict *dict)
{
    struct quota_bound bound;
    size_t count = 0;

    while (count < QUOTA_LIMITS_MAX && quota_bound_get(dict, QUOTA_BOUNDS_XATTR, count, &bound))
        count++;
    AUTO(scope) scope = scope_new(count);
    HOLD(&enforcer->mutex);
    accounts_sweep_locked(enforcer);
    while (scope && scope->count < count &&
           quota_bound_get(dict, QUOTA_BOUNDS_XATTR, scope->count, &bound)) {
        struct account *account = account_of_locked(enforcer, &bound);
        if (!account)
            return NULL;
        scope_add(scope, account);
    }
    return TAKE(scope);
}

static bool limits_owners(const struct enforcer *enforcer)
{
    return ((const struct quota *)enforcer->xl->state)->limits_owners;
}

/* ids: only for QUOTA_OF_NAMED. */
static int query_put(struct dict *xdata, enum quota_query query, const uint32_t *ids)
{
    struct quota_bound named[QUOTA_OWNER_TYPES] = { 0 };

    if (!xdata || dict_set_int(xdata, QUOTA_OWNERS_KEY, query) < 0)
        return -ENOMEM;
    if (query != QUOTA_OF_NAMED)
        return 0;
    for (int type = 0; type < QUOTA_OWNER_TYPES; type++)
        named[type].gfid = quota_owner_gfid(type, ids[type]);
    return quota_bounds_put(xdata, QUOTA_BOUNDS_XATTR, named, QUOTA_OWNER_TYPES);
}

static int scope_fetch(struct enforcer *enforcer, const struct call *call, struct inode *inode,
                       struct fd *fd, enum quota_query query, const uint32_t *ids,
                       struct scope **ret_scope)
{
    const enum fop op = fd ? FOP_FGETXATTR : FOP_GETXATTR;
    AUTO(dict) xdata = query == QUOTA_OF_DIRECTORIES ? NULL : dict_new();
    struct call own = call_clone(call);
    union fop_reply out;
    union fop_args in;

    if (query != QUOTA_OF_DIRECTORIES && query_put(xdata, query, ids) < 0)
        return -ENOMEM;
    if (fd)
        in.fgetxattr = (struct fgetxattr_args){ .fd = fd, .name = QUOTA_BOUNDS_XATTR };
    else
        in.getxattr = (struct getxattr_args){ .inode = inode, .name = QUOTA_BOUNDS_XATTR };
    *fop_args_xdata(op, &in) = xdata;
    memset(&out, 0, sizeof(out));
    int ret = fop_call(first_child(enforcer->xl), &own, op, &in, &out);
    if (ret >= 0 || ret == -ENODATA || ret == -EOPNOTSUPP || ret == -EACCES) {
        /* Those errors come from a brick on which quota is not enabled yet, or no longer. */
        *ret_scope = scope_decode(enforcer, fd ? out.fgetxattr.dict : out.getxattr.dict);
        ret = *ret_scope ? 0 : -ENOMEM;
    }
    fop_reply_fini(op, &out);
    return ret;
}

static void subject_store_locked(struct subject *subject, const struct subject *from)
{
    scope_ref(from->scope);
    scope_unref(subject->scope);
    subject->scope = from->scope;
    subject->until_ns = from->until_ns;
    subject->epoch = from->epoch;
}

int scope_get(struct enforcer *enforcer, struct call *call, struct inode *inode, struct fd *fd,
              struct scope **ret_scope)
{
    struct subject *subject = subject_of(enforcer, inode);
    const uint64_t now_ns = env_now_ns();
    struct subject fetched = { .until_ns = now_ns + QUOTA_BOUNDS_CACHE_MS * NS_PER_MS };

    if (!subject)
        return -ENOMEM;
    {
        HOLD(&enforcer->mutex);
        fetched.epoch = enforcer->epoch;
        if (now_ns < subject->until_ns && subject->epoch == enforcer->epoch) {
            *ret_scope = scope_ref(subject->scope);
            return 0;
        }
    }
    int ret = scope_fetch(enforcer, call, inode, fd,
                          limits_owners(enforcer) ? QUOTA_OF_FILE : QUOTA_OF_DIRECTORIES, NULL,
                          &fetched.scope);
    if (ret < 0)
        return ret;
    inode_retain(inode);
    HOLD(&enforcer->mutex);
    subject_store_locked(subject, &fetched);
    *ret_scope = fetched.scope;
    return 0;
}

bool scope_is_known(struct enforcer *enforcer, struct inode *inode, const struct scope *scope)
{
    const struct subject *subject = slot_get(&inode->slots, enforcer->xl);

    HOLD(&enforcer->mutex);
    bool is_known = subject && env_now_ns() < subject->until_ns &&
                    subject->epoch == enforcer->epoch;
    for (size_t i = 0; is_known && i < scope->count; i++)
        is_known = scope_has(subject->scope, scope->accounts[i]);
    return is_known;
}

void scope_forget(struct enforcer *enforcer, struct inode *inode)
{
    struct subject *subject = slot_get(&inode->slots, enforcer->xl);

    HOLD(&enforcer->mutex);
    if (subject)
        subject->until_ns = 0;
}

/* --- inodes and owners to be ------------------------------------------------------------------ */

static struct prospect *slot_of(struct enforcer *enforcer, const struct prospect *key)
{
    const uint64_t hash = gfid_key(&key->dir) + key->ids[QUOTA_USER] +
                          (uint64_t)key->ids[QUOTA_GROUP] * 30;

    return &enforcer->prospects[hash % PROSPECT_SLOTS];
}

/* It may have expired. */
static const struct prospect *prospect_find_locked(struct enforcer *enforcer,
                                                   const struct prospect *key)
{
    const struct prospect *slot = slot_of(enforcer, key);

    return slot->scope && gfid_equal(&slot->dir, &key->dir) &&
                   memcmp(slot->ids, key->ids, sizeof(key->ids)) == 0
               ? slot
               : NULL;
}

static int prospect_get(struct enforcer *enforcer, const struct call *call, struct inode *inode,
                        struct fd *fd, struct prospect key, struct scope **ret_scope)
{
    const enum quota_query query = gfid_is_null(&key.dir) ? QUOTA_OF_NAMED : QUOTA_OF_CHILD;
    const uint64_t now_ns = env_now_ns();

    {
        HOLD(&enforcer->mutex);
        const struct prospect *known = prospect_find_locked(enforcer, &key);
        if (known && now_ns < known->until_ns && known->epoch == enforcer->epoch) {
            *ret_scope = scope_ref(known->scope);
            return 0;
        }
        key.epoch = enforcer->epoch;
    }
    key.until_ns = now_ns + QUOTA_BOUNDS_CACHE_MS * NS_PER_MS;
    const int ret = scope_fetch(enforcer, call, inode, fd, query, key.ids, &key.scope);
    if (ret < 0)
        return ret;
    HOLD(&enforcer->mutex);
    struct prospect *slot = slot_of(enforcer, &key);
    scope_unref(slot->scope);
    *slot = key;
    *ret_scope = scope_ref(key.scope);
    return 0;
}

static struct prospect child_key(const struct call *call, const struct inode *dir)
{
    return (struct prospect){ .dir = dir->gfid, .ids = { call->uid, call->gid } };
}

int scope_of_child(struct enforcer *enforcer, struct call *call, struct inode *dir,
                   struct scope **ret_scope)
{
    if (!limits_owners(enforcer))
        return scope_get(enforcer, call, dir, NULL, ret_scope);
    return prospect_get(enforcer, call, dir, NULL, child_key(call, dir), ret_scope);
}

int scope_of_owners(struct enforcer *enforcer, struct call *call, struct inode *inode,
                    struct fd *fd, const uint32_t ids[QUOTA_OWNER_TYPES], struct scope **ret_scope)
{
    const struct prospect key = { .ids = { ids[QUOTA_USER], ids[QUOTA_GROUP] } };

    return prospect_get(enforcer, call, inode, fd, key, ret_scope);
}

int scope_of_return(struct enforcer *enforcer, const struct call *call, struct inode *file,
                    struct scope **ret_scope)
{
    AUTO(scope) all = NULL;
    const int ret = scope_fetch(enforcer, call, file, NULL, QUOTA_OF_TRASHED, NULL, &all);

    if (ret < 0)
        return ret;
    *ret_scope = scope_new(all->count);
    for (size_t i = 0; *ret_scope && i < all->count; i++)
        if (quota_owner_of(&all->accounts[i]->gfid, NULL))
            scope_add(*ret_scope, all->accounts[i]);
    return *ret_scope ? 0 : -ENOMEM;
}

void scope_inherit(struct enforcer *enforcer, const struct call *call, struct inode *file,
                   struct inode *dir)
{
    const struct subject *parent = slot_get(&dir->slots, enforcer->xl);
    const struct prospect key = child_key(call, dir);
    struct subject *subject = subject_of(enforcer, file);

    HOLD(&enforcer->mutex);
    const struct prospect *known = prospect_find_locked(enforcer, &key);
    if (subject && !limits_owners(enforcer) && parent && parent->scope)
        subject_store_locked(subject, parent);
    else if (subject && limits_owners(enforcer) && known)
        subject_store_locked(subject, &(struct subject){ .scope = known->scope,
                                                         .until_ns = known->until_ns,
                                                         .epoch = known->epoch });
}

/* --- sharded files ---------------------------------------------------------------------------- */

/* The caller has a reference to the inode. */
static void unflushed_set_locked(struct enforcer *enforcer, struct subject *subject,
                                 bool is_unflushed)
{
    if (subject->is_unflushed == is_unflushed)
        return;
    subject->is_unflushed = is_unflushed;
    if (is_unflushed) {
        TAILQ_INSERT_TAIL(&enforcer->unflushed, subject, link);
        enforcer->unflushed_count++;
        inode_ref(subject->inode);
    } else {
        TAILQ_REMOVE(&enforcer->unflushed, subject, link);
        enforcer->unflushed_count--;
        inode_unref(subject->inode);
    }
}

void subject_written(struct enforcer *enforcer, struct inode *inode)
{
    struct subject *subject = slot_get(&inode->slots, enforcer->xl);

    HOLD(&enforcer->mutex);
    if (subject)
        unflushed_set_locked(enforcer, subject, true);
}

static struct inode *unflushed_take(struct enforcer *enforcer)
{
    HOLD(&enforcer->mutex);
    struct subject *subject = TAILQ_FIRST(&enforcer->unflushed);
    if (!subject)
        return NULL;
    struct inode *inode = inode_ref(subject->inode);
    unflushed_set_locked(enforcer, subject, false);
    return inode;
}

static size_t unflushed_count(struct enforcer *enforcer)
{
    HOLD(&enforcer->mutex);
    return enforcer->unflushed_count;
}

void subjects_flush(struct enforcer *enforcer)
{
    FLOCK(&enforcer->flushing);
    for (size_t left = unflushed_count(enforcer); left > 0; left--) {
        AUTO(inode) inode = unflushed_take(enforcer);
        AUTO(fd) fd = inode && !enforcer->is_stopping ? fd_anonymous(inode) : NULL;
        struct flush_reply out = { 0 };
        if (fd) /* after a failure, shard stores the usage a second later */
            (void)fop_flush(first_child(enforcer->xl), &(struct call){ 0 },
                            &(struct flush_args){ .fd = fd }, &out);
        flush_reply_fini(&out);
    }
}
