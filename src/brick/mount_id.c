/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "brick/mount_id.h"

#include <endian.h>

#include "core/env.h"
#include "core/env_superblock.h"
#include "fop/keys.h"

#ifndef STATX_MNT_ID_UNIQUE
#define STATX_MNT_ID_UNIQUE 0x4000U
#endif

/* Keeps our IDs apart from the kernel's, which earlier releases stored and sent. */
#define OWN_ID_BIT (UINT64_C(1) << 62)

/* The stored ID counts only while the directory's inode has stayed in memory. So it needs no sync,
 * and neither a copy nor a later mount of the disk inherits it. */
static uint64_t id_of_cached_inode(int dir)
{
    uint64_t id;

    if (env_cached_flag_is_set(dir) &&
        env_fgetxattr(dir, MOUNT_XATTR, &id, sizeof(id)) == sizeof(id))
        return be64toh(id);
    env_random(&id, sizeof(id));
    if (env_fsetxattr(dir, MOUNT_XATTR, &id, sizeof(id), 0) == 0)
        (void)env_cached_flag_set(dir); /* else the next call returns another ID, which is safe */
    return be64toh(id);
}

uint64_t brick_superblock_id(int dir)
{
    if (env_kind() == ENV_SIM) /* its disks are mounted once per boot */
        return OWN_ID_BIT;
    return OWN_ID_BIT | (env_superblock_serial(dir) ?: id_of_cached_inode(dir));
}

/* Before Linux 6.8, statx returns an ID that the next mount usually gets again. */
uint64_t brick_mount_id(int dir)
{
    struct statx statx;

    if (env_statx(dir, "", AT_EMPTY_PATH, STATX_MNT_ID_UNIQUE, &statx) == 0 &&
        (statx.stx_mask & STATX_MNT_ID_UNIQUE))
        return statx.stx_mnt_id;
    return brick_superblock_id(dir);
}
