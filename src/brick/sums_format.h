/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Where a brick has its block checksums (docs/spec/mortar-bitrot.md). features/bitrot-stub keeps
 * them, storage/posix copies them into snapshots and the quarantine, and gluster-restore checks
 * them. */
#pragma once

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <stddef.h>
#include <stdio.h>

#include "brick/own_files.h"
#include "core/uuid.h"
#include "fop/keys.h"

#define SUMS_KEPT_SUFFIX ".sums" /* a table in the quarantine; its anchor has the inode 0 */
#define SUMS_BAD_DIR "bad"
#define SUMS_SALT_FILE "salt"
#define SUMS_PROGRESS_FILE "progress" /* begins with the run */

enum {
    SUMS_PATH_SIZE = 64,
    SLOT_STATE_MASK = 3,
    STORED_UNSIGNED = 4, /* in a table, where 0 may stand for a hole */
};

enum slot_state {
    SLOT_UNSIGNED,
    SLOT_SETTLING, /* unsigned, and not written since the signer last came by */
    SLOT_SIGNED,
    SLOT_BAD, /* without a checksum: it has been written to since */
};

static inline enum slot_state slot_state(uint64_t slot)
{
    return slot & SLOT_STATE_MASK;
}
/* Trailing zeros do not count, so a file can grow without invalidating its last block. */
uint64_t slot_of_data(const void *data, size_t bytes) nowait;
static inline bool slot_matches(uint64_t slot, uint64_t of_data)
{
    return (slot | SLOT_STATE_MASK) == (of_data | SLOT_STATE_MASK);
}

enum sums_kind {
    SUMS_UNKNOWN,
    SUMS_NONE,
    SUMS_INLINE, /* one slot, in the xattr */
    SUMS_TABLE,  /* a file of its own */
};

/* Both are big-endian on disk. */
struct sums_anchor {
    uint32_t generation, kind;
    uint64_t inode; /* XOR the salt. A copy of the file has no checksums */
    uint64_t value;
    uint64_t size;      /* that the file must have; UINT64_MAX or not stored if it is unknown */
    uint64_t zeros_end; /* before this block, a stored 0 means signed zeros; not stored if 0 */
};
struct sums_header {
    uint64_t token;
    uint64_t pending; /* 0, a run, or the blocks of a removal that is in progress */
};
#define SUMS_SHORT_ANCHOR_BYTES ((ssize_t)offsetof(struct sums_anchor, size))
#define SUMS_SIZED_ANCHOR_BYTES ((ssize_t)offsetof(struct sums_anchor, zeros_end))
static_assert(sizeof(struct sums_anchor) == 40 && sizeof(struct sums_header) == 16, "as on disk");

static inline bool sums_anchor_has_size(const struct sums_anchor *anchor, ssize_t bytes)
{
    return bytes >= SUMS_SIZED_ANCHOR_BYTES && anchor->size != UINT64_MAX;
}

/* Earlier releases changed slots without a sync, and named the run in which they did. */
static inline bool sums_names_run(const struct sums_header *header)
{
    return be64toh(header->pending) & 1;
}

static inline uint64_t sums_offset_of(uint64_t block)
{
    return sizeof(struct sums_header) + block * sizeof(uint64_t);
}

/* The meaning of a slot as a table has it. */
uint64_t slot_of_stored(uint64_t stored, bool may_be_hole) nowait;
/* The first block from that one on in which a file has data, and the first whose slot is stored in
 * a table. UINT64_MAX: there is none. */
uint64_t sums_find_data(int fd, uint64_t block);
uint64_t sums_find_stored(int table, uint64_t block);

static inline const char *sums_table_path(const gfid_t *gfid, char path[SUMS_PATH_SIZE])
{
    char text[UUID_TEXT_SIZE];

    gfid_format(gfid, text);
    snprintf(path, SUMS_PATH_SIZE, "%.2s/%s", text, text);
    return path;
}

/* A new salt voids all anchors of the brick at once. Blocks. */
static inline must_check int sums_salt_read(int dir, uint64_t *ret_salt)
{
    AUTO_FD fd = env_openat(dir, SUMS_SALT_FILE, O_RDONLY | O_CLOEXEC, 0);
    uint64_t stored = 0;
    const ssize_t bytes = fd < 0 ? fd : file_read_at(fd, &stored, sizeof(stored), 0);

    *ret_salt = be64toh(stored);
    return bytes == -ENOENT ? 0 : (int)MIN(bytes, 0);
}
