/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The stored checksums are used if they are complete and synced, or else the addresses of shared
 * extents. Only when an exact digest is demanded is the data itself read. */
#include "xlators/storage/posix/du/contents.h"

#include <inttypes.h>
#include <stdlib.h>
#include <xxhash.h>

#include "brick/mount_id.h"
#include "core/env_clone.h"
#include "core/env_extents.h"

enum {
    EXTENTS_BATCH = 64
};

struct du_contents *du_contents_new(struct posix *posix, int64_t generation, bool must_be_exact)
{
    struct du_contents *contents = calloc(1, sizeof(*contents));

    if (!contents)
        return NULL;
    contents->posix = posix;
    contents->generation = generation;
    contents->must_be_exact = must_be_exact;
    contents->home = contents->fd = contents->table = -1;
    return contents;
}

static void fd_close(int *fd)
{
    if (*fd >= 0)
        env_close(TAKE_FD(*fd));
}

void du_contents_free(struct du_contents *contents)
{
    if (!contents)
        return;
    fd_close(&contents->home);
    fd_close(&contents->fd);
    fd_close(&contents->table);
    free(contents);
}

/* A sum of terms, so that holes can be skipped. */
static void term_add(struct du_contents *contents, uint64_t a, uint64_t b, uint64_t c)
{
    const uint64_t words[] = { htobe64(a), htobe64(b), htobe64(c) };

    contents->digest += XXH3_64bits(words, sizeof(words));
}

static void sum_add(struct du_contents *contents, uint64_t block, uint32_t sum)
{
    if (sum != 0)
        term_add(contents, block, sum, 0);
}

/* --- the three sources; each returns whether there is more ------------------------------------ */

/* -ENODATA: a block has no checksum. */
static int sums_add(struct du_contents *contents)
{
    const uint64_t end = blocks_up_to(contents->size);
    const uint64_t next = contents->offset / SUM_BLOCK_BYTES;
    const bool is_inline = contents->anchor.is_inline;
    const uint64_t first = is_inline ? 0 : sums_find_data(contents->table, sizeof(uint32_t), next);

    if (first >= end)
        return 0;
    const size_t count = MIN(end - first, is_inline ? (uint64_t)SPAN_BLOCKS
                                                    : (uint64_t)ARRAY_SIZE(contents->piece.sums));
    if (sums_read(&contents->anchor, contents->table, first, count, contents->piece.sums) < 0)
        return -ENODATA;
    for (size_t i = 0; i < count; i++) {
        if (contents->piece.sums[i] == SUM_NONE)
            return -ENODATA;
        sum_add(contents, first + i, contents->piece.sums[i]);
    }
    contents->read_bytes += count * sizeof(uint32_t);
    contents->offset = (first + count) * SUM_BLOCK_BYTES;
    return !is_inline && first + count < end;
}

/* It then equals no other file. */
static int digest_void(struct du_contents *contents)
{
    env_random(&contents->digest, sizeof(contents->digest));
    return 0;
}

/* Until a write has reached the disk, the map shows the block that it replaces. */
static bool disk_prepare(struct du_contents *contents)
{
    const int root = contents->posix->root_fd;
    gfid_t boot;

    if (!contents->has_synced && boot_id_get(&boot) == 0 && brick_mount_id(root) != 0 &&
        env_syncfs(root) == 0)
        contents->disk_id = XXH3_64bits_withSeed(&boot, sizeof(boot), brick_mount_id(root)) | 1;
    contents->has_synced = true;
    return contents->disk_id != 0;
}

static int extents_add(struct du_contents *contents)
{
    struct env_extent extents[EXTENTS_BATCH];
    const int count = disk_prepare(contents)
                          ? env_extents(contents->fd, contents->offset, extents, EXTENTS_BATCH)
                          : -EOPNOTSUPP;

    if (count < 0)
        return digest_void(contents);
    for (const struct env_extent *at = extents; at < extents + count; at++) {
        if (at->offset >= contents->size)
            return 0;
        if (at->is_delayed || (at->is_written && !at->is_shared))
            return digest_void(contents);
        contents->offset = at->offset + at->bytes;
        if (at->is_written)
            term_add(contents, at->offset, at->bytes, at->address ^ contents->disk_id);
    }
    contents->read_bytes += sizeof(extents);
    return count == EXTENTS_BATCH;
}

static int bytes_add(struct du_contents *contents)
{
    const uint64_t first = sums_find_data(contents->fd, SUM_BLOCK_BYTES,
                                          contents->offset / SUM_BLOCK_BYTES);

    if (first >= blocks_up_to(contents->size))
        return 0;
    const uint64_t offset = first * SUM_BLOCK_BYTES;
    const size_t wanted = MIN(contents->size - offset, (uint64_t)SPAN_BYTES);
    const ssize_t bytes = file_read_at(contents->fd, contents->piece.bytes, wanted, offset);
    if (bytes < 0) /* what cannot be read has changed */
        return digest_void(contents);
    for (size_t at = 0; at < (size_t)bytes; at += SUM_BLOCK_BYTES)
        sum_add(contents, first + at / SUM_BLOCK_BYTES,
                block_sum(contents->piece.bytes + at,
                          MIN((size_t)bytes - at, (size_t)SUM_BLOCK_BYTES)));
    contents->read_bytes += (uint64_t)bytes;
    contents->offset = offset + wanted;
    return contents->offset < contents->size;
}

/* --- one file --------------------------------------------------------------------------------- */

static bool home_open(struct du_contents *contents)
{
    char name[SUMS_PATH_SIZE];

    if (!contents->has_looked_for_sums && contents->generation >= 0) {
        snprintf(name, sizeof(name), SUMS_DIR_PREFIX "%" PRIu32, (uint32_t)contents->generation);
        contents->home = own_dir_find(contents->posix->root_fd, name);
        if (contents->home >= 0 && sums_salt_read(contents->home, &contents->salt) < 0)
            fd_close(&contents->home);
    }
    contents->has_looked_for_sums = true;
    return contents->home >= 0;
}

/* A crash can part the checksums of a file that is not closed from its data. */
static bool sums_open(struct du_contents *contents, const struct stat *st, const gfid_t *gfid)
{
    const struct sums_anchor *anchor = &contents->anchor;
    char path[SUMS_PATH_SIZE];

    if (!home_open(contents) || sums_anchor_read(contents->fd, &contents->anchor) < 0 ||
        anchor->generation != (uint32_t)contents->generation ||
        anchor->inode != (st->st_ino ^ contents->salt) || anchor->run != SUMS_RUN_CLOSED ||
        anchor->covered != SUMS_COVER_ALL || (anchor->has_size && anchor->size != contents->size))
        return false;
    if (anchor->is_inline)
        return true;
    contents->table = env_openat(contents->home, sums_table_path(gfid, SUMS_TABLE_SUFFIX, path),
                                 O_RDONLY | O_CLOEXEC, 0);
    return contents->table >= 0;
}

static void source_choose(struct du_contents *contents, bool has_sums)
{
    contents->source = has_sums ? FROM_SUMS : contents->must_be_exact ? FROM_BYTES : FROM_EXTENTS;
    contents->is_exact = contents->source != FROM_EXTENTS;
    contents->offset = contents->digest = 0;
}

int du_contents_begin(struct du_contents *contents, const struct object *object,
                      const struct stat *st, const gfid_t *gfid)
{
    assert(contents->fd < 0);
    contents->size = S_ISREG(st->st_mode) ? (uint64_t)st->st_size : 0;
    source_choose(contents, true);
    if (contents->size == 0)
        return 0;
    contents->fd = object_open(object, O_RDONLY | O_NOFOLLOW | O_NOATIME | O_NONBLOCK | O_CLOEXEC);
    if (contents->fd < 0)
        return contents->fd;
    source_choose(contents, sums_open(contents, st, gfid));
    return du_contents_advance(contents);
}

int du_contents_advance(struct du_contents *contents)
{
    const int ret = contents->source == FROM_SUMS      ? sums_add(contents)
                    : contents->source == FROM_EXTENTS ? extents_add(contents)
                                                       : bytes_add(contents);

    if (ret == -ENODATA)
        source_choose(contents, false);
    if (ret != 0)
        return 1;
    fd_close(&contents->fd);
    fd_close(&contents->table);
    return 0;
}
