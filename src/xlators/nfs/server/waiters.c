/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/nfs/server/waiters.h"

#include "xlators/nfs/server/callout.h"

enum {
    WAITERS_MAX = 1024,
    POLL_WAIT_S = 45, /* Linux repeats a blocked request after 30 s */
    NLM_GRANTED_CALLBACK = 5
};

struct nfs_waiter {
    LIST_ENTRY(nfs_waiter) link;
    struct nfs_owner *owner;
    struct lock lock;
    nlm_lock args;
    char local_address[INET6_ADDRSTRLEN]; /* Linux accepts a grant from no other */
    struct call_cancel cancel;
    bool is_cancelled, is_granted;
    bool may_be_in_use; /* the client may rely on a lock in this range: never give it back */
};

static bool is_same(const struct lock *a, const struct lock *b)
{
    return a->type == b->type && a->start == b->start && a->len == b->len;
}

/* Locks once more under the mutex, because the owner's unlock may have crossed the grant. */
static int lock_await(struct nfs_waiter *waiter)
{
    struct nfs_owner *owner = waiter->owner;

    for (;;) {
        int ret = nfs_owner_call(owner, NFS_LOCK_WAIT, &waiter->lock, &waiter->cancel);
        if (ret < 0)
            return ret;
        FLOCK(&owner->mutex);
        waiter->may_be_in_use = nfs_rows_overlap(&owner->held, &waiter->lock);
        if (waiter->is_cancelled) {
            waiter->is_granted = true;
            return -EINTR;
        }
        ret = nfs_owner_set_locked(owner, waiter->lock);
        waiter->is_granted = ret == 0;
        if (ret != -EAGAIN)
            return ret;
    }
}

/* A client that neither replies nor repeats its request may have moved to another server. */
static void poll_await(struct nfs_waiter *waiter)
{
    struct nfs_owner *owner = waiter->owner;

    for (unsigned second = 1; nfs_server_pause(owner->export->server, NS_PER_S); second++) {
        FLOCK(&owner->mutex);
        if (waiter->may_be_in_use || waiter->is_cancelled ||
            !nfs_rows_overlap(&owner->held, &waiter->lock))
            return;
        if (second == POLL_WAIT_S)
            nfs_owner_abandon_locked(owner);
    }
}

/* Without a reply the client may have the lock, and it finds out by repeating its request. */
static bool client_declines(struct nfs_waiter *waiter)
{
    const nlm_test_args args = {
        .exclusive = waiter->lock.type == RANGE_WRITE,
        .lock = waiter->args,
    };
    nlm_result result = { 0 };
    const struct nfs_callout call = {
        .host = waiter->owner->address,
        .source = waiter->local_address,
        .program = NLM_PROGRAM,
        .version = NLM_VERSION,
        .procedure = NLM_GRANTED_CALLBACK,
        .args_codec = CODEC(nlm_test_args),
        .args = &args,
        .result_codec = CODEC(nlm_result),
        .result = &result,
    };
    int ret = nfs_callout(&call);

    if (ret < 0)
        log_info(waiter->owner->export->server->xl, ret,
                 "cannot tell %s that its lock is granted: it has to poll", call.host);
    xdr_free(CODEC(nlm_result), &result);
    if (ret < 0)
        poll_await(waiter);
    return ret == 0 && result.status == NLM_DENIED;
}

static void waiter_run(void *arg)
{
    struct nfs_waiter *waiter = arg;
    struct nfs_owner *owner = waiter->owner;
    struct nfs_export *export = owner->export;
    bool is_unwanted = lock_await(waiter) < 0 || client_declines(waiter);
    {
        FLOCK(&owner->mutex);
        LIST_REMOVE(waiter, link);
        waiter->lock.type = RANGE_UNLOCK;
        if (is_unwanted && waiter->is_granted && !waiter->may_be_in_use)
            (void)nfs_owner_set_locked(owner, waiter->lock); /* or when the file is closed */
    }
    xdr_free(CODEC(nlm_lock), &waiter->args);
    call_cancel_fini(&waiter->cancel);
    free(waiter);
    nfs_owner_unref(owner);
    export->server->lock_waiters--;
    nfs_export_unref(export);
}

int nfs_waiter_start_locked(struct nfs_owner *owner, const struct lock *lock, nlm_lock *args,
                            const char *local_address)
{
    struct nfs_export *export = owner->export;

    if (export->server->lock_waiters >= WAITERS_MAX || nfs_locks_are_shut_down(export->locks))
        return -ENOLCK;
    struct nfs_waiter *waiter = malloc(sizeof(*waiter));
    if (!waiter || fiber_start("nlm-wait", waiter_run, waiter) < 0) { /* runs once we wait */
        free(waiter);
        return -ENOLCK;
    }
    *waiter = (struct nfs_waiter){ .owner = nfs_owner_ref(owner), .lock = *lock, .args = *args };
    *args = (nlm_lock){ 0 };
    snprintf(waiter->local_address, sizeof(waiter->local_address), "%s", local_address);
    call_cancel_init(&waiter->cancel);
    LIST_INSERT_HEAD(&owner->waiters, waiter, link);
    nfs_export_ref(export);
    export->server->lock_waiters++;
    return 0;
}

bool nfs_waiters_note_request_locked(struct nfs_owner *owner, const struct lock *lock)
{
    struct nfs_waiter *waiter;
    bool is_waiting = false;

    LIST_FOREACH(waiter, &owner->waiters, link)
    {
        if (waiter->is_granted)
            waiter->may_be_in_use = true;
        else if (!waiter->is_cancelled && is_same(&waiter->lock, lock))
            is_waiting = true;
    }
    return is_waiting;
}

void nfs_waiters_cancel_locked(struct nfs_owner *owner, const struct lock *lock)
{
    struct nfs_waiter *waiter;

    LIST_FOREACH(waiter, &owner->waiters, link)
    {
        if (waiter->is_cancelled || (lock && !is_same(&waiter->lock, lock)))
            continue;
        waiter->is_cancelled = true;
        call_cancel_fire(&waiter->cancel);
    }
}
