/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* RQUOTA 1 and 2, for quota(1): a user's or group's limits and usage. It cannot set them. */
#include <inttypes.h>
#include <stdio.h>

#include "core/address.h"
#include "fop/keys.h"
#include "xlators/nfs/server/request.h"

enum {
    STATUS_OK = 1,
    STATUS_NO_QUOTA = 2,
    STATUS_DENIED = 3,
    TYPE_USER = 0,
    TYPE_GROUP = 1,
    BLOCK_BYTES_MIN = 1024,
    BLOCK_BYTES_MAX = 1 << 30,
};

struct usage {
    uint64_t bytes, bytes_limit, objects, objects_limit;
};

/* The bricks decide whether the caller may see it. */
static int usage_read(struct nfs_request *req, u_int type, u_int id, struct usage *ret_usage)
{
    char name[sizeof(QUOTA_GROUP_XATTR ".4294967295")];
    REPLY(getxattr) out = { 0 };

    snprintf(name, sizeof(name), "%s.%u", type == TYPE_USER ? QUOTA_USER_XATTR : QUOTA_GROUP_XATTR,
             id);
    nfs_export_await(req->export);
    if (!(req->inode = nfs_inode(req, &gfid_root)))
        return -ENOMEM;
    graph_enter(req->export->graph);
    const int ret = fop_getxattr(nfs_top(req), &req->call,
                                 &(struct getxattr_args){ .inode = req->inode, .name = name },
                                 &out);
    graph_leave(req->export->graph);
    if (ret < 0)
        return ret;
    return sscanf(dict_get_str(out.dict, name) ?: "",
                  "bytes=%" SCNu64 " bytes-limit=%" SCNu64 " objects=%" SCNu64
                  " objects-limit=%" SCNu64,
                  &ret_usage->bytes, &ret_usage->bytes_limit, &ret_usage->objects,
                  &ret_usage->objects_limit) == 4
               ? 0
               : -ENODATA;
}

static u_int units_of(uint64_t amount, uint64_t unit)
{
    return (u_int)MIN(amount / unit + (amount % unit != 0), (uint64_t)UINT32_MAX);
}

/* quota(1) runs without privileges, so only the host is checked, and not its port. */
static int caller_admit(struct nfs_request *req, const nfs_text *path)
{
    const struct env_address *peer = req->peer;
    struct env_address host = *peer;

    address_set_port(&host, 1);
    req->peer = &host;
    const int ret = nfs_mount_admit(req, path) ?: nfs_request_map_user(req);
    req->peer = peer;
    return ret;
}

/* A soft limit refuses nothing and has no grace period, so none is shown. */
static int quota_put(struct nfs_request *req, const nfs_text *path, u_int type, u_int id)
{
    struct usage usage;
    u_int unit = BLOCK_BYTES_MIN;
    const int ret = caller_admit(req, path)
                        ?: type > TYPE_GROUP ? -ENODATA
                                             : usage_read(req, type, id, &usage);

    if (ret != 0 || (!usage.bytes_limit && !usage.objects_limit))
        return ret ?: -ENODATA;
    while (unit < BLOCK_BYTES_MAX && MAX(usage.bytes, usage.bytes_limit) / unit >= INT32_MAX)
        unit *= 2;
    writer_u32(req->reply, STATUS_OK);
    ENCODE(req->reply, rquota_result, .block_bytes = unit, .is_active = true,
           .blocks_hard = units_of(usage.bytes_limit, unit), .blocks = units_of(usage.bytes, unit),
           .files_hard = units_of(usage.objects_limit, 1), .files = units_of(usage.objects, 1));
    return 0;
}

static int user_quota_get(struct nfs_request *req)
{
    return quota_put(req, &req->args.user_quota.path, TYPE_USER, req->args.user_quota.id);
}

static int quota_get(struct nfs_request *req)
{
    return quota_put(req, &req->args.quota.path, req->args.quota.type, req->args.quota.id);
}

static bool rquota_run(struct nfs_request *req, const struct nfs_procedure *procedure)
{
    const int ret = procedure->handler(req);

    if (ret < 0)
        writer_u32(req->reply, ret == -EACCES ? STATUS_DENIED : STATUS_NO_QUOTA);
    return true;
}

static const struct nfs_procedure procedures1[] = {
    { .name = "NULL" },
    { "GETQUOTA", user_quota_get, .codec = CODEC(rquota_user_args) },
    { "GETACTIVEQUOTA", user_quota_get, .codec = CODEC(rquota_user_args) },
};

static const struct nfs_procedure procedures2[] = {
    { .name = "NULL" },
    { "GETQUOTA", quota_get, .codec = CODEC(rquota_args) },
    { "GETACTIVEQUOTA", quota_get, .codec = CODEC(rquota_args) },
};

const struct nfs_program rquota1_program = {
    "RQUOTA", RQUOTA_PROGRAM, 1, procedures1, ARRAY_SIZE(procedures1), rquota_run,
};

const struct nfs_program rquota2_program = {
    "RQUOTA", RQUOTA_PROGRAM, 2, procedures2, ARRAY_SIZE(procedures2), rquota_run,
};
