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

#include "core/uuid.h"
#include "graph/own_files.h"

#define SUMS_XATTR "trusted.bit-rot.mortar"
#define SUMS_DIR_PREFIX "bitrot." /* and the generation, in .glusterfs/mortar */
#define SUMS_KEPT_SUFFIX ".sums"  /* a table in the quarantine; its anchor has the inode 0 */
#define SUMS_BAD_DIR "bad"
#define SUMS_SALT_FILE "salt"
#define SUMS_PROGRESS_FILE "progress" /* begins with the run */

enum {
    SUMS_PATH_SIZE = 64,
    SLOT_STATE_MASK = 3,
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
    uint64_t size; /* that the file must have; not stored if it is unknown */
};
struct sums_header {
    uint64_t token;
    uint64_t dirty_in; /* the run in which slots changed without a sync; or 0 */
};
#define SUMS_SHORT_ANCHOR_BYTES ((ssize_t)offsetof(struct sums_anchor, size))
static_assert(sizeof(struct sums_anchor) == 32 && sizeof(struct sums_header) == 16, "as on disk");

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
