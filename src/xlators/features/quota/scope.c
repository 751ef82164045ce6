/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which limits apply to an inode. The bricks know, and the client remembers it briefly. */
#include <errno.h>
#include <stdlib.h>

#include "core/env.h"
#include "graph/fanout.h"
#include "xlators/features/quota/enforcer.h"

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
    if (scope && --scope->refs == 0)
        free(scope);
}

struct scope *scope_without(const struct scope *scope, const struct scope *except)
{
    struct scope *rest = scope_new(scope->count);

    for (size_t i = 0; rest && i < scope->count; i++) {
        size_t at = 0;
        while (at < except->count && except->accounts[at] != scope->accounts[i])
            at++;
        if (at == except->count)
            rest->accounts[rest->count++] = scope->accounts[i];
    }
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
        account->gfid = bound->gfid;
        fmutex_init(&account->renewing);
        account->next = *bucket;
        *bucket = account;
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
    while (scope && scope->count < count &&
           quota_bound_get(dict, QUOTA_BOUNDS_XATTR, scope->count, &bound))
        if (!(scope->accounts[scope->count++] = account_of_locked(enforcer, &bound)))
            return NULL;
    return TAKE(scope);
}

static int scope_fetch(struct enforcer *enforcer, const struct call *call, struct inode *inode,
                       struct fd *fd, struct scope **ret_scope)
{
    const enum fop op = fd ? FOP_FGETXATTR : FOP_GETXATTR;
    struct call own = call_clone(call);
    union fop_reply out;
    union fop_args in;

    if (fd)
        in.fgetxattr = (struct fgetxattr_args){ .fd = fd, .name = QUOTA_BOUNDS_XATTR };
    else
        in.getxattr = (struct getxattr_args){ .inode = inode, .name = QUOTA_BOUNDS_XATTR };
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
    int ret = scope_fetch(enforcer, call, inode, fd, &fetched.scope);
    if (ret < 0)
        return ret;
    inode_retain(inode);
    HOLD(&enforcer->mutex);
    subject_store_locked(subject, &fetched);
    *ret_scope = fetched.scope;
    return 0;
}

void scope_inherit(struct enforcer *enforcer, struct inode *file, struct inode *dir)
{
    const struct subject *parent = slot_get(&dir->slots, enforcer->xl);
    struct subject *subject = subject_of(enforcer, file);

    HOLD(&enforcer->mutex);
    if (subject && parent && parent->scope)
        subject_store_locked(subject, parent);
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
            (void)!fop_flush(first_child(enforcer->xl), &(struct call){ 0 },
                             &(struct flush_args){ .fd = fd }, &out);
        flush_reply_fini(&out);
    }
}
