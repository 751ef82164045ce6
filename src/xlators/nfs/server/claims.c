/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/nfs/server/claims.h"

#include <endian.h>
#include <inttypes.h>
#include <xxhash.h>

#include "fop/keys.h"
#include "xlators/nfs/server/transport.h"

enum {
    EXACT_RANGES_MAX = 4, /* of one owner; more are stored as their span */
    CLAIMS_MAX = 1024,    /* in one attribute */
    CHECK_EVERY_S = 1,
};

enum claim_flags {
    CLAIM_IS_LOST = 1, /* it must not be reclaimed */
    CLAIM_IS_SPAN = 2,
};

struct claim { /* as stored: big-endian */
    uint64_t owner, start, end;
    uint32_t token, client, state, flags;
};
static_assert(sizeof(struct claim) == 40, "the stored form");

struct claims { /* of one client host on one file */
    struct nfs_export *export;
    struct inode *inode;
    const char *address, *local_address;
    char name[sizeof(CLAIMS_XATTR) + 16];
    struct claim *list; /* with room for one more owner */
    unsigned count;
    bool is_changed, is_file_gone;
};

static void claims_fini(struct claims *claims)
{
    free(claims->list);
}
#define CLAIMS __attribute__((cleanup(claims_fini))) struct claims

/* --- the attribute ---------------------------------------------------------------------------- */

/* The name depends on the gfid, so that it means nothing on a copy of the file. */
static struct claims claims_of(struct nfs_export *export, struct inode *inode, const char *address,
                               const char *local_address)
{
    struct claims claims = {
        .export = export, .inode = inode, .address = address, .local_address = local_address
    };
    uint64_t hash = XXH64(&inode->gfid, sizeof(inode->gfid), 0);

    hash = XXH64(local_address, strlen(local_address), XXH64(address, strlen(address), hash));
    snprintf(claims.name, sizeof(claims.name), CLAIMS_XATTR "%016" PRIx64, hash);
    return claims;
}

/* It passes root squashing and features.read-only, and a time without flags leaves ctime alone. */
static struct call internal_call(void)
{
    return (struct call){ .pid = PID_NO_ROOT_SQUASH,
                          .ctime_sec = (uint64_t)env_wallclock().tv_sec };
}

static bool is_absent(int ret)
{
    return ret == -ENODATA || ret == -ESTALE || ret == -ENOENT;
}

static int claims_read(struct claims *claims)
{
    const struct getxattr_args in = { .inode = claims->inode, .name = claims->name };
    struct call call = internal_call();
    REPLY(getxattr) out = { 0 };
    int ret = fop_getxattr(claims->export->graph->top, &call, &in, &out);
    if (ret < 0 && !is_absent(ret) && ret != -EOPNOTSUPP)
        return ret;

    const struct dict_value *value = ret < 0 ? NULL : dict_get(out.dict, claims->name);
    claims->is_file_gone = ret == -ESTALE || ret == -ENOENT;
    free(claims->list);
    claims->count = value && value->data ? value->bytes / sizeof(struct claim) : 0;
    claims->list = calloc(claims->count + EXACT_RANGES_MAX, sizeof(struct claim));
    if (!claims->list)
        return -ENOMEM;
    if (claims->count > 0)
        memcpy(claims->list, value->data, claims->count * sizeof(struct claim));
    return 0;
}

static int claims_store(const struct claims *claims)
{
    AUTO(dict) dict = dict_new();
    const struct setxattr_args in = { .inode = claims->inode, .dict = dict };
    struct call call = internal_call();
    REPLY(setxattr) out = { 0 };

    if (!dict ||
        dict_set_bytes(dict, claims->name, claims->list, claims->count * sizeof(struct claim)) < 0)
        return -ENOMEM;
    return fop_setxattr(claims->export->graph->top, &call, &in, &out);
}

static int claims_erase(const struct claims *claims)
{
    const struct removexattr_args in = { .inode = claims->inode, .name = claims->name };
    struct call call = internal_call();
    REPLY(removexattr) out = { 0 };

    return fop_removexattr(claims->export->graph->top, &call, &in, &out);
}

static int claims_write(struct claims *claims)
{
    if (!claims->is_changed)
        return 0;
    if (claims->count > CLAIMS_MAX)
        return -ENOLCK;
    int ret = claims->count > 0 ? claims_store(claims) : claims_erase(claims);
    if (ret == -ENOSPC || ret == -E2BIG || ret == -EOPNOTSUPP || ret == -EDQUOT)
        return -ENOLCK;
    return is_absent(ret) ? 0 : MIN(ret, 0);
}

static void claims_remove(struct claims *claims, unsigned index)
{
    memmove(&claims->list[index], &claims->list[index + 1],
            (--claims->count - index) * sizeof(struct claim));
    claims->is_changed = true;
}

/* --- foreign claims --------------------------------------------------------------------------- */

static bool is_foreign(const struct claims *claims, const struct claim *claim)
{
    return !nfs_locks_have_token(claims->export->locks, claims->inode, be32toh(claim->token));
}

static bool is_lost(const struct claim *claim)
{
    return be32toh(claim->flags) & CLAIM_IS_LOST;
}

/* 0: the client does not believe in it any more. -EAGAIN. -EIO. */
static int claim_judge(const struct claims *claims, const struct claim *claim)
{
    struct nfs_monitor *monitor = claims->export->server->monitor;

    if (is_lost(claim) || nfs_monitor_has_refusal(monitor, claims->address, &claims->inode->gfid))
        return -EIO;
    return nfs_monitor_recall(monitor, claims->address, claims->local_address);
}

static int claims_judge(struct claims *claims)
{
    char gfid[UUID_TEXT_SIZE];
    int verdict = 0;
    FLOCK(nfs_locks_claim_mutex(claims->export->locks, claims->inode));

    int ret = claims_read(claims); /* again: an owner may have unlocked and ended meanwhile */
    if (ret < 0)
        return ret;
    for (unsigned i = claims->count; i-- > 0 && verdict == 0;) {
        if (!is_foreign(claims, &claims->list[i]))
            continue;
        verdict = claim_judge(claims, &claims->list[i]);
        if (verdict == 0)
            claims_remove(claims, i);
    }
    if (verdict == -EIO)
        log_warn(
            claims->export->server->xl, 0,
            "%s may believe in a lock on gfid %s of volume %s that it does not have: its reads "
            "and writes fail until it unlocks the file, or the file's attribute %s is removed",
            claims->address, gfid_format(&claims->inode->gfid, gfid), claims->export->name,
            claims->name);
    ret = claims_write(claims);
    return verdict < 0 ? verdict : ret;
}

int nfs_claims_check_io(struct nfs_request *req, struct nfs_file *file)
{
    const uint64_t now_ns = env_now_ns();
    const uint64_t check = XXH64(&req->peer->sockaddr, req->peer->bytes,
                                 now_ns / (CHECK_EVERY_S * NS_PER_S));
    _Atomic uint64_t *passed = &file->claim_checks[check % NFS_FILE_CLAIM_CHECKS];
    char address[INET6_ADDRSTRLEN];

    if (*passed == check)
        return 0;
    address_host(req->peer, address);
    nfs_transport_find_local_address(req);
    CLAIMS claims = claims_of(req->export, req->inode, address, req->local_address);
    int ret = claims_read(&claims);
    for (unsigned i = 0; ret == 0 && i < claims.count; i++)
        if (is_foreign(&claims, &claims.list[i])) {
            ret = claims_judge(&claims);
            break;
        }
    if (ret == 0)
        *passed = check;
    return ret;
}

/* --- an owner's claims ------------------------------------------------------------------------ */

static uint64_t owner_key(const struct nfs_owner *owner)
{
    return htobe64(XXH64(owner->id.data, owner->id.bytes, 0));
}

/* A lock request tells the client's state, which changes when it reboots. */
static bool is_from_earlier_boot(const struct nfs_owner *owner, const struct claim *claim)
{
    return owner->knows_boot && be32toh(claim->client) == owner->client &&
           be32toh(claim->state) != owner->state;
}

static int claim_inherit(struct nfs_owner *owner, const struct claim *claim, bool is_first)
{
    const uint64_t start = be64toh(claim->start), end = be64toh(claim->end);
    const struct lock_row row = { .range = { start, end - (end < UINT64_MAX) },
                                  .type = RANGE_READ };
    struct lock_spares spares = { 0 };

    if (start >= end)
        return 0;
    const bool has_memory = lock_spares_reserve(&spares, &row) == 0;
    if (has_memory && is_first) { /* another server has had the address since we took our locks */
        lock_rows_clear(&owner->held);
        lock_rows_clear(&owner->lost);
        owner->has_locks = owner->is_claimed = false;
    }
    if (has_memory)
        lock_rows_apply(&owner->lost, &row, &spares);
    lock_spares_fini(&spares);
    if (!has_memory)
        return -ENOMEM;
    owner->lost_is_span = be32toh(claim->flags) & CLAIM_IS_SPAN;
    owner->state = be32toh(claim->state);
    owner->knows_boot = false;
    owner->reclaim_until_ns = is_lost(claim) ? 0 : env_now_ns() + NFS_GRACE_S * NS_PER_S;
    owner->is_fenced = true;
    return 0;
}

static int inherit(struct nfs_owner *owner, enum nfs_claim_purpose purpose)
{
    CLAIMS claims = claims_of(owner->export, owner->inode, owner->address, owner->local_address);
    bool has_any = false;
    int ret = claims_read(&claims);

    for (unsigned i = 0; ret == 0 && i < claims.count; i++) {
        const struct claim *claim = &claims.list[i];
        if (claim->owner != owner_key(owner) || be32toh(claim->token) == owner->token ||
            (purpose == NFS_TO_LOCK && is_from_earlier_boot(owner, claim)))
            continue;
        int verdict = purpose == NFS_TO_RECLAIM ? -EAGAIN : claim_judge(&claims, claim);
        if (verdict == 0)
            continue;
        if (verdict == -EAGAIN && purpose == NFS_TO_LOCK)
            return -ENOTCONN;
        ret = claim_inherit(owner, claim, !has_any);
        if (verdict == -EIO)
            owner->reclaim_until_ns = 0;
        has_any = true;
    }
    return ret < 0 ? ret : has_any;
}

int nfs_claims_inherit_locked(struct nfs_owner *owner, enum nfs_claim_purpose purpose)
{
    graph_enter(owner->export->graph);
    int ret = inherit(owner, purpose);
    graph_leave(owner->export->graph);
    return ret;
}

int nfs_claims_review_locked(struct nfs_owner *owner)
{
    CLAIMS claims = claims_of(owner->export, owner->inode, owner->address, owner->local_address);

    graph_enter(owner->export->graph);
    int ret = claims_read(&claims);
    graph_leave(owner->export->graph);
    if (ret < 0 || claims.is_file_gone)
        return ret;
    for (unsigned i = 0; i < claims.count; i++)
        if (claims.list[i].owner == owner_key(owner))
            return be32toh(claims.list[i].token) == owner->token ? 0 : -ESTALE;
    return -ENODATA;
}

static unsigned owner_encode(const struct nfs_owner *owner, struct claim list[EXACT_RANGES_MAX])
{
    const unsigned held_count = lock_rows_count(&owner->held);
    const unsigned count = held_count + lock_rows_count(&owner->lost);
    const bool is_span = count > EXACT_RANGES_MAX;
    struct lock_range span = { UINT64_MAX, 0 };
    struct lock_walk walk;

    for (unsigned i = 0; i < count; i++) {
        if (i == 0 || i == held_count)
            walk = lock_walk_of((struct lock_filter){ 0 });
        struct lock_range range =
            lock_rows_next(i < held_count ? &owner->held : &owner->lost, &walk)->range;
        span = (struct lock_range){ MIN(span.start, range.start), MAX(span.end, range.end) };
        range = is_span ? span : range;
        list[is_span ? 0 : i] = (struct claim){
            .owner = owner_key(owner),
            .start = htobe64(range.start),
            .end = htobe64(range.end + (range.end < UINT64_MAX)),
            .token = htobe32(owner->token),
            .client = htobe32(owner->client),
            .state = htobe32(owner->state),
            .flags = htobe32((owner->is_fenced ? CLAIM_IS_LOST : 0) |
                             (is_span ? CLAIM_IS_SPAN : 0)),
        };
    }
    return is_span ? 1 : count;
}

static int owner_sync(struct nfs_owner *owner)
{
    struct call call = internal_call();
    REPLY(fsync) out = { 0 };

    if (!owner->fd || !owner->syncs)
        return 0;
    int ret = fop_fsync(owner->export->graph->top, &call, &(struct fsync_args){ .fd = owner->fd },
                        &out);
    if (ret < 0) /* it may be about earlier writes, and is reported only once */
        owner->export->verifier_base++;
    return MIN(ret, 0);
}

static int replace(struct nfs_owner *owner, struct claims *claims)
{
    struct claim own[EXACT_RANGES_MAX];
    const unsigned count = owner_encode(owner, own);
    FLOCK(nfs_locks_claim_mutex(owner->export->locks, owner->inode));

    int ret = claims_read(claims);
    if (ret < 0)
        return ret;
    for (unsigned i = claims->count; i-- > 0;)
        if (claims->list[i].owner == owner_key(owner) ||
            (is_from_earlier_boot(owner, &claims->list[i]) && is_foreign(claims, &claims->list[i])))
            claims_remove(claims, i);
    memcpy(claims->list + claims->count, own, count * sizeof(*own));
    claims->count += count;
    claims->is_changed |= count > 0;
    ret = claims_write(claims);
    if (ret == 0 && claims->is_changed && claims->count == 0)
        nfs_monitor_drop_refusal(owner->export->server->monitor, owner->address,
                                 &owner->inode->gfid);
    return ret;
}

/* A claim that a power failure brings back costs only a notice to its client. */
int nfs_claims_save_locked(struct nfs_owner *owner)
{
    CLAIMS claims = claims_of(owner->export, owner->inode, owner->address, owner->local_address);
    const bool has_any = lock_rows_count(&owner->held) + lock_rows_count(&owner->lost) > 0;

    graph_enter(owner->export->graph);
    int ret = replace(owner, &claims);
    if (ret == 0 && (owner->is_fenced || owner->was_fenced || (has_any && !owner->is_claimed)))
        ret = owner_sync(owner);
    graph_leave(owner->export->graph);
    if (ret == 0) {
        owner->is_claimed = has_any;
        owner->was_fenced = owner->is_fenced;
    }
    return ret;
}
