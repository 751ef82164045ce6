/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a brick says of an inode without being asked: that others changed it, or want its lease. */
#include "xlators/protocol/client/connection/upcall.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#include "fop/codec_parts.h"

enum { OLD_IATT_BYTES = 100, TEXT_MAX = 64, LOCK_TEXT_MAX = 4096 };

static uint32_t u32_at(const uint8_t *bytes)
{
    uint32_t value;

    memcpy(&value, bytes, sizeof(value));
    return be32toh(value);
}

static uint64_t u64_at(const uint8_t *bytes)
{
    uint64_t value;

    memcpy(&value, bytes, sizeof(value));
    return be64toh(value);
}

static struct iatt_time time_at(const uint8_t *bytes)
{
    return (struct iatt_time){ .sec = u32_at(bytes), .nsec = u32_at(bytes + 4) };
}

/* Attributes as they were before version 4 of the protocol. */
static int old_iatt_read(struct reader *body, struct iatt *ret_stat)
{
    uint8_t *bytes;
    int ret = reader_raw(body, OLD_IATT_BYTES, &bytes);

    if (ret < 0)
        return ret;
    *ret_stat = (struct iatt){
        .flags = IATT_BRICK, .ino = u64_at(bytes + 16), .dev = u64_at(bytes + 24),
        .mode = u32_at(bytes + 32), .nlink = u32_at(bytes + 36), .uid = u32_at(bytes + 40),
        .gid = u32_at(bytes + 44), .rdev = u64_at(bytes + 48), .size = u64_at(bytes + 56),
        .blksize = u32_at(bytes + 64), .blocks = u64_at(bytes + 68), .atime = time_at(bytes + 76),
        .mtime = time_at(bytes + 84), .ctime = time_at(bytes + 92),
    };
    memcpy(&ret_stat->gfid, bytes, sizeof(ret_stat->gfid));
    return 0;
}

static int change_read(struct reader *body, struct upcall *upcall)
{
    struct iatt *const stats[] = { &upcall->stat, &upcall->parent, &upcall->old_parent };
    uint32_t kind;
    char *text;
    int ret = reader_str(body, TEXT_MAX, &text);

    if (ret == 0)
        ret = gfid_parse(text, &upcall->gfid);
    if (ret == 0)
        ret = reader_u32(body, &kind);
    if (ret == 0)
        ret = reader_u32(body, &upcall->flags);
    if (ret == 0)
        ret = reader_u32(body, &upcall->expire_s);
    for (unsigned i = 0; i < 3 && ret == 0; i++)
        ret = old_iatt_read(body, stats[i]);
    return ret;
}

static int recall_read(struct reader *body, struct upcall *upcall)
{
    uint8_t *id;
    int ret = reader_gfid(body, &upcall->gfid);

    upcall->is_recall = true;
    if (ret == 0)
        ret = reader_u32(body, &upcall->lease_type);
    if (ret == 0)
        ret = reader_raw(body, LEASE_ID_BYTES, &id);
    if (ret == 0)
        memcpy(upcall->lease_id, id, LEASE_ID_BYTES);
    return ret;
}

/* The texts point into body. */
static int contention_read(struct reader *body, uint32_t procedure, struct upcall *upcall)
{
    bool is_entry = procedure == CONTENTION_ENTRYLK;
    char *name = NULL, *domain = NULL;
    struct lock lock = { 0 };
    int ret = reader_gfid(body, &upcall->gfid);

    if (ret == 0)
        ret = is_entry ? reader_u32(body, &lock.type) : decode_lock(body, &lock);
    if (ret == 0)
        ret = reader_i32(body, &upcall->lock_pid);
    if (ret == 0 && is_entry)
        ret = reader_str(body, LOCK_TEXT_MAX, &name);
    if (ret == 0)
        ret = reader_str(body, LOCK_TEXT_MAX, &domain);
    upcall->contention = procedure;
    upcall->lock_type = lock.type;
    upcall->name = name ? name : "";
    upcall->domain = domain;
    return ret;
}

int upcall_read(struct reader *body, uint32_t procedure, struct upcall *ret_upcall)
{
    *ret_upcall = (struct upcall){ 0 };
    if (procedure == CALLBACK_INVALIDATION)
        return change_read(body, ret_upcall);
    if (procedure == CONTENTION_INODELK || procedure == CONTENTION_ENTRYLK)
        return contention_read(body, procedure, ret_upcall);
    return procedure == CALLBACK_RECALL ? recall_read(body, ret_upcall) : -EOPNOTSUPP;
}
