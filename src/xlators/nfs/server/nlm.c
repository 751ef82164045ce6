/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The procedures of NLM 4. Each handler writes its whole result. */
#include <xxhash.h>

#include "xlators/nfs/server/callout.h"
#include "xlators/nfs/server/reclaims.h"
#include "xlators/nfs/server/waiters.h"

enum {
    NLM_TEST_MSG = 6,
    NLM_UNLOCK_MSG = 9,
    NLM_MSG_TO_RES = 5, /* from a _MSG procedure to the _RES procedure that carries its result */
    NLM_UNMONITORED_LOCK = 22,
};

/* Clients retry after NLM_GRACE_PERIOD, which suits a volume that is unreachable too. They do not
 * retry a reclaim. */
#define RETRY_LATER (-ENOTCONN)

static nlm_status status_of(int ret)
{
    switch (ret) {
    case 0:
        return NLM_GRANTED;
    case -EAGAIN:
        return NLM_DENIED;
    case -EINPROGRESS:
        return NLM_BLOCKED;
    case RETRY_LATER:
        return NLM_GRACE_PERIOD;
    case -EDEADLK:
        return NLM_DEADLOCK;
    case -EROFS:
        return NLM_READ_ONLY;
    case -EFBIG:
        return NLM_TOO_BIG;
    case -ESTALE:
    case -EBADMSG:
        return NLM_STALE;
    case -ENOLCK:
    case -ENOMEM:
    case -EMFILE:
        return NLM_NO_LOCKS;
    default:
        return NLM_FAILED;
    }
}

/* All arguments that have a cookie begin with it. */
static int put_result(struct nfs_request *req, int ret)
{
    ENCODE(req->reply, nlm_result, req->args.test.cookie, status_of(ret));
    return ret;
}

static int lock_resolve(struct nfs_request *req, const nlm_lock *args, bool is_exclusive,
                        struct lock *ret_lock, struct nfs_owner **ret_owner)
{
    if (args->offset > INT64_MAX)
        return -EFBIG;
    *ret_lock = (struct lock){
        .type = is_exclusive ? RANGE_WRITE : RANGE_READ,
        .start = args->offset,
        .len = args->bytes > INT64_MAX - args->offset ? 0 : args->bytes,
    };
    return nfs_owner_get(req, &args->caller, args->pid, ret_owner);
}

static bool is_in_grace(const struct nfs_owner *owner)
{
    return nfs_monitor_in_grace(owner->export->server->monitor) ||
           nfs_owner_file_is_reclaimed(owner);
}

static int conflict_find(struct nfs_request *req, struct lock *ret_lock)
{
    AUTO(nfs_owner) owner = NULL;
    int ret = lock_resolve(req, &req->args.test.lock, req->args.test.exclusive, ret_lock, &owner);
    if (ret < 0)
        return ret;
    if (is_in_grace(owner))
        return RETRY_LATER;

    FLOCK(&owner->mutex);
    ret = nfs_owner_open_locked(owner, req);
    if (ret == 0)
        ret = nfs_owner_call(owner, NFS_LOCK_TEST, ret_lock, NULL);
    return ret == 0 && ret_lock->type != RANGE_UNLOCK ? -EAGAIN : ret;
}

static int serve_test(struct nfs_request *req)
{
    struct lock lock = { 0 };
    int ret = put_result(req, conflict_find(req, &lock));

    if (ret == -EAGAIN)
        ENCODE(req->reply, nlm_holder, .exclusive = lock.type == RANGE_WRITE, .pid = lock.pid,
               .offset = lock.start, .bytes = lock.len);
    return ret;
}

static int lock_try_locked(struct nfs_request *req, struct nfs_owner *owner,
                           const struct lock *lock)
{
    int ret = nfs_owner_open_locked(owner, req);
    if (ret < 0)
        return ret;
    if (!owner->host && req->procedure != NLM_UNMONITORED_LOCK) {
        owner->host = nfs_monitor_watch(req->server->monitor, owner->address, req->local_address);
        if (!owner->host)
            return -ENOLCK;
    }
    owner->state = req->args.lock.state;
    owner->knows_boot = true;
    return nfs_owner_set_locked(owner, *lock);
}

static int lock_take(struct nfs_request *req)
{
    nlm_cancel_args *args = &req->args.lock.request;
    AUTO(nfs_owner) owner = NULL;
    struct lock lock;

    req->needs_no_bricks = req->args.lock.reclaim;
    int ret = lock_resolve(req, &args->lock, args->exclusive, &lock, &owner);
    if (ret < 0 && req->args.lock.reclaim)
        nfs_reclaim_note_refusal(req);
    if (ret < 0)
        return ret;
    if (req->args.lock.reclaim)
        return nfs_reclaim(req, owner, &lock);
    if (is_in_grace(owner))
        return RETRY_LATER;

    FLOCK(&owner->mutex);
    if (nfs_waiters_note_request_locked(owner, &lock) && args->block)
        return -EINPROGRESS;
    ret = lock_try_locked(req, owner, &lock);
    if (ret != -EAGAIN || !args->block || !owner->fd)
        return ret;
    ret = nfs_waiter_start_locked(owner, &lock, &args->lock, req->local_address);
    return ret < 0 ? ret : -EINPROGRESS;
}

static int serve_lock(struct nfs_request *req)
{
    return put_result(req, lock_take(req));
}

static int serve_cancel(struct nfs_request *req)
{
    AUTO(nfs_owner) owner = NULL;
    struct lock lock;
    int ret = lock_resolve(req, &req->args.cancel.lock, req->args.cancel.exclusive, &lock, &owner);

    if (ret == 0) {
        FLOCK(&owner->mutex);
        nfs_waiters_cancel_locked(owner, &lock);
    }
    return put_result(req, ret);
}

static int serve_unlock(struct nfs_request *req)
{
    AUTO(nfs_owner) owner = NULL;
    struct lock lock;
    int ret = lock_resolve(req, &req->args.unlock.lock, false, &lock, &owner);

    if (ret == 0 && owner->reclaims > 0) /* it must not overtake them */
        ret = RETRY_LATER;
    if (ret == 0) {
        FLOCK(&owner->mutex);
        (void)nfs_owner_open_locked(owner, req); /* an earlier server's session may hold it */
        ret = nfs_owner_release_locked(owner, lock);
    }
    return put_result(req, ret);
}

/* --- shares ----------------------------------------------------------------------------------- */

static int share_set(struct nfs_request *req, uint32_t access, uint32_t deny)
{
    const nlm_caller *caller = &req->args.share.caller;
    uint32_t pid = XXH32(caller->owner.data.data_val, caller->owner.data.data_len, 0);
    AUTO(nfs_owner) owner = NULL;
    int ret = nfs_owner_get(req, caller, pid, &owner);

    if (ret == 0 && (access || deny)) {
        FLOCK(&owner->mutex);
        bool is_early = !req->args.share.reclaim && is_in_grace(owner);
        ret = is_early ? RETRY_LATER : nfs_owner_open_locked(owner, req);
    }
    ret = put_result(req, ret < 0 ? ret : nfs_owner_share(owner, access, deny));
    writer_u32(req->reply, 0); /* an unused sequence number */
    return ret;
}

static int serve_share(struct nfs_request *req)
{
    return share_set(req, req->args.share.access, req->args.share.deny);
}

static int serve_unshare(struct nfs_request *req)
{
    return share_set(req, 0, 0);
}

/* --- clients that rebooted -------------------------------------------------------------------- */

static int client_release(struct nfs_request *req, const char *token, const uint32_t *state)
{
    struct nfs_export *export;

    if (address_is_unprivileged(req->peer))
        return -EACCES;
    for (unsigned i = 0; (export = nfs_export_at(req->server, i)); i++) {
        nfs_locks_release_client(export->locks, token, state);
        nfs_export_unref(export);
    }
    return 0;
}

/* A client can free only its own locks, whatever name it gives. */
static int serve_free_all(struct nfs_request *req)
{
    char address[INET6_ADDRSTRLEN], token[NSM_TOKEN_BYTES];

    address_host(req->peer, address);
    nfs_monitor_token(address, token);
    return client_release(req, token, NULL);
}

static int serve_reboot(struct nfs_request *req)
{
    char address[INET6_ADDRSTRLEN];

    address_host(req->peer, address);
    if (strcmp(address, LOCAL_HOST) != 0)
        return -EACCES;
    return client_release(req, req->args.reboot.token, &req->args.reboot.change.state);
}

/* --- the program ------------------------------------------------------------------------------ */

/* A _MSG procedure's reply is empty, and its result goes to the client in a call. */
static void run_message(struct nfs_request *req, const struct nfs_procedure *procedure)
{
    char address[INET6_ADDRSTRLEN];
    uint8_t room[128];
    struct writer result = writer_into(room, sizeof(room)), *reply = req->reply;
    const struct nfs_callout call = {
        .host = address,
        .source = req->local_address,
        .program = NLM_PROGRAM,
        .version = NLM_VERSION,
        .procedure = req->procedure + NLM_MSG_TO_RES,
        .args = &result,
        .is_one_way = true,
    };

    address_host(req->peer, address);
    req->reply = &result;
    int ret = procedure->handler(req);
    req->reply = reply;
    if (ret != -EBADMSG && writer_ok(&result))
        (void)nfs_callout(&call); /* the client repeats its request */
    writer_fini(&result);
}

static bool nlm_run(struct nfs_request *req, const struct nfs_procedure *procedure)
{
    if (req->procedure >= NLM_TEST_MSG && req->procedure <= NLM_UNLOCK_MSG)
        run_message(req, procedure);
    else
        procedure->handler(req);
    return true;
}

/* The missing procedures are those that a client serves. */
static const struct nfs_procedure procedures[] = {
    [0] = { .name = "NULL" },
    [1] = { "TEST", serve_test, .codec = CODEC(nlm_test_args) },
    [2] = { "LOCK", serve_lock, .codec = CODEC(nlm_lock_args) },
    [3] = { "CANCEL", serve_cancel, .codec = CODEC(nlm_cancel_args) },
    [4] = { "UNLOCK", serve_unlock, .codec = CODEC(nlm_unlock_args) },
    [NLM_TEST_MSG] = { "TEST_MSG", serve_test, .codec = CODEC(nlm_test_args) },
    [7] = { "LOCK_MSG", serve_lock, .codec = CODEC(nlm_lock_args) },
    [8] = { "CANCEL_MSG", serve_cancel, .codec = CODEC(nlm_cancel_args) },
    [NLM_UNLOCK_MSG] = { "UNLOCK_MSG", serve_unlock, .codec = CODEC(nlm_unlock_args) },
    [NLM_REBOOT_CALLBACK] = { "SM_NOTIFY", serve_reboot, .codec = CODEC(nsm_callback_args) },
    [20] = { "SHARE", serve_share, .codec = CODEC(nlm_share_args) },
    [21] = { "UNSHARE", serve_unshare, .codec = CODEC(nlm_share_args) },
    [NLM_UNMONITORED_LOCK] = { "NM_LOCK", serve_lock, .codec = CODEC(nlm_lock_args) },
    [23] = { "FREE_ALL", serve_free_all, .codec = CODEC(nsm_change) },
};

const struct nfs_program nlm_program = {
    "NLM", NLM_PROGRAM, NLM_VERSION, procedures, ARRAY_SIZE(procedures), nlm_run,
};
