/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/block_search.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>

#include "brick/dir_reader.h"
#include "core/env.h"
#include "fop/shard_block_name.h"

enum {
    ENTRIES_PER_PROBE = 2, /* cost about the same */
};

/* -EFBIG: the directory has more entries than that. */
static int search_by_listing(int dir, const gfid_t *file, uint64_t first, uint64_t entries_max,
                             struct block_numbers *found)
{
    AUTO_FD listed = env_openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    struct dir_reader reader = { .fd = listed };
    const struct dirent64 *entry;
    int ret = 0;

    for (uint64_t count = 0; ret == 0 && (entry = dir_reader_next(&reader)); count++)
        ret = count < entries_max ? block_numbers_add(found, file, first, entry->d_name) : -EFBIG;
    return ret ?: reader.error;
}

static int search_by_probing(int dir, const gfid_t *file, uint64_t first, uint64_t last,
                             struct block_numbers *found)
{
    char gfid[UUID_TEXT_SIZE], name[UUID_TEXT_SIZE + 21];
    struct stat st;

    gfid_format(file, gfid);
    for (uint64_t number = first;; number++) {
        snprintf(name, sizeof(name), "%s.%" PRIu64, gfid, number);
        const int ret = env_fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW)
                            ?: block_numbers_add(found, file, first, name);
        if (ret < 0 && (ret != -ENOENT || number > last))
            return ret == -ENOENT ? 0 : ret;
    }
}

/* The work is bounded both by the range and by the directory. */
int block_search(int dir, const char *range, struct block_numbers *found)
{
    uint64_t first;
    gfid_t file;

    if (!shard_block_name_parse(range, &file, &first))
        return -EINVAL;
    const char *dash = strchr(range + UUID_TEXT_SIZE, '-');
    const uint64_t last = dash ? strtoull(dash + 1, NULL, 10) : 0;
    if (first == 0 || first > last || last > INT32_MAX)
        return -EINVAL;
    const int ret = search_by_listing(dir, &file, first, (last - first) * ENTRIES_PER_PROBE, found);
    if (ret != -EFBIG)
        return ret;
    block_numbers_fini(found);
    return search_by_probing(dir, &file, first, last, found);
}
