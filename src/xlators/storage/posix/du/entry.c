/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A file's version rests on the ctime that clients see. No user can set that, and snapshots, heal
 * and rebalance keep it. A directory's times differ between sets, and change with its entries, so
 * its xattrs count instead. A crash can lose a time, so the rest have their data beside it. */
#include "xlators/storage/posix/du/entry.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

#include "fop/shard_names.h"
#include "fop/xattr_rules.h"
#include "xlators/storage/posix/mdata.h"

#define FNV_BASIS 0xcbf29ce484222325u
#define FNV_PRIME 0x100000001b3u

static uint64_t digest_add(uint64_t digest, const void *bytes, size_t count)
{
    for (size_t i = 0; i < count; i++)
        digest = (digest ^ ((const uint8_t *)bytes)[i]) * FNV_PRIME;
    return digest;
}

static void number_add(uint64_t *digest, uint64_t number)
{
    *digest = digest_add(*digest, &(uint64_t){ htobe64(number) }, sizeof(number));
}

/* A sum, because file systems list them in any order. SELinux labels belong to the server. */
static int xattrs_add(uint64_t *digest, const struct object *object)
{
    AUTO_FREE char *names = NULL;
    size_t names_bytes = 0;
    uint64_t sum = 0;
    int ret = object_listxattr_all(object, &names, &names_bytes);

    for (size_t at = 0; ret == 0 && at < names_bytes; at += strlen(names + at) + 1) {
        AUTO_FREE char *value = NULL;
        size_t bytes;
        if (!xattr_is_of_program(names + at) || strcmp(names + at, "security.selinux") == 0)
            continue;
        ret = object_getxattr_all(object, names + at, &value, &bytes);
        if (ret == 0)
            sum += digest_add(digest_add(FNV_BASIS, names + at, strlen(names + at) + 1), value,
                              bytes);
        ret = ret == -ENODATA ? 0 : ret;
    }
    number_add(digest, sum);
    return ret;
}

/* The times of a recent change are still in memory. A file without stored times has not been
 * changed by a client that sends them, and its inode's ctime says only when it was copied. */
static int times_read(struct posix *posix, const struct object *object, const struct stat *st,
                      const gfid_t *gfid, struct mdata *ret_mdata)
{
    AUTO(inode) inode = inode_find(posix->xl->graph->inodes, gfid);
    struct node *node = inode ? node_find(posix, inode) : NULL;
    uint8_t bytes[MDATA_BYTES];
    struct iatt own;

    iatt_from_stat(&own, st, gfid);
    if (node && mdata_get(posix, node, ret_mdata)) {
        if (node->write_leases) /* writes on a lent descriptor show only in the inode */
            mdata_show(posix, node, &own);
        return mdata_get(posix, node, ret_mdata) ? 0 : -ENOENT;
    }
    const ssize_t ret = object_getxattr(object, XATTR_MDATA, bytes, sizeof(bytes));
    *ret_mdata = (struct mdata){ .mtime = own.mtime };
    return ret == -ENODATA ? 0 : ret < 0 ? (int)ret : mdata_decode(bytes, (size_t)ret, ret_mdata);
}

int du_entry_read(struct posix *posix, const struct object *object, const struct stat *st,
                  struct du_entry *ret_entry)
{
    uint64_t *version = &ret_entry->version;
    struct mdata times;

    *ret_entry = (struct du_entry){ .mode = st->st_mode, .uid = st->st_uid, .version = FNV_BASIS };
    int ret = object_gfid(object, &ret_entry->gfid);
    if (ret < 0)
        return ret == -ENODATA ? -ENOENT : ret;
    number_add(version, st->st_mode);
    number_add(version, (uint64_t)st->st_uid << 32 | st->st_gid);
    if (S_ISDIR(st->st_mode))
        return xattrs_add(version, object);
    ret = times_read(posix, object, st, &ret_entry->gfid, &times);
    if (ret < 0)
        return ret;
    number_add(version, (uint64_t)st->st_size);
    number_add(version, (uint64_t)times.mtime.sec * NS_PER_S + times.mtime.nsec);
    number_add(version, (uint64_t)times.ctime.sec * NS_PER_S + times.ctime.nsec);
    return 0;
}

/* 0: it has no further blocks. */
static uint64_t sharded_size(const struct object *object)
{
    uint64_t words[SHARD_WORDS], block_bytes;

    if (object_getxattr(object, SHARD_FILE_SIZE_KEY, words, sizeof(words)) != sizeof(words) ||
        object_getxattr(object, SHARD_BLOCK_SIZE_KEY, &block_bytes, sizeof(block_bytes)) < 0)
        return 0;
    return be64toh(words[SHARD_WORD_SIZE]) > be64toh(block_bytes) ? be64toh(words[SHARD_WORD_SIZE])
                                                                  : 0;
}

int du_entry_add_data(const struct object *object, uint64_t digest, bool is_exact,
                      struct du_entry *entry)
{
    const uint64_t size = S_ISREG(entry->mode) ? sharded_size(object) : 0;
    uint64_t data = FNV_BASIS;

    number_add(&data, digest);
    number_add(&data, size);
    const int ret = xattrs_add(&data, object);
    entry->data = (data & ~(uint64_t)DU_DATA_FLAGS) | DU_DATA_KNOWN |
                  (is_exact ? DU_DATA_EXACT : 0) | (size ? DU_DATA_SHARDED : 0);
    return ret;
}
