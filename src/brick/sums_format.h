/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Where a brick has its block checksums (docs/spec/mortar-bitrot.md). features/bitrot-stub keeps
 * them, storage/posix copies them into snapshots and the quarantine, and gluster-restore checks
 * them. Functions that take a descriptor block. */
#pragma once

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <stddef.h>
#include <stdio.h>

#include "brick/own_files.h"
#include "core/uuid.h"
#include "fop/bitrot.h"

#define SUMS_TABLE_SUFFIX ".4k"  /* without it, the table of an earlier release */
#define SUMS_KEPT_SUFFIX ".sums" /* a table in the quarantine; its anchor has the inode 0 */
#define SUMS_BAD_DIR "bad"
#define SUMS_SALT_FILE "salt"
#define SUMS_PROGRESS_FILE "progress" /* begins with the run */
#define SUMS_COVER_ALL UINT64_MAX

enum {
    SUMS_PATH_SIZE = 64,
    SUMS_ANCHOR_BYTES_MIN = 24,
    SUMS_ANCHOR_BYTES_MAX = 32 + SPAN_BLOCKS * sizeof(uint32_t),
    SUMS_ANCHOR_INODE_OFFSET = 8,
    SUMS_RUN_CLOSED = 0,
    SUMS_RUN_DOUBTED = 2, /* a brick's runs are odd */
};

/* Releases up to 0.8 had one slot for each span. */
struct old_sums {
    enum {
        OLD_NONE,
        OLD_INLINE = 2,
        OLD_TABLE
    } kind;
    uint64_t value;     /* the first slot, or the token of the table */
    uint64_t zeros_end; /* before this span, a stored 0 stands for zeros */
};

/* What SUMS_XATTR says. */
struct sums_anchor {
    uint32_t generation;
    uint64_t inode; /* XOR the salt. A copy of the file has no checksums */
    uint64_t run;   /* in which it was opened for changes */
    bool has_size;  /* only a closed file has one */
    uint64_t size;
    uint64_t covered; /* blocks that have checksums: whole spans, or all */
    bool is_inline;   /* then all are covered, and those after `sums` are zeros */
    uint32_t sums[SPAN_BLOCKS];
    struct old_sums old; /* for the blocks that are not covered */
};

/* -EBADMSG: no release has written that. */
must_check int sums_anchor_decode(const void *data, size_t bytes, struct sums_anchor *ret_anchor)
    nowait;
size_t sums_anchor_encode(const struct sums_anchor *anchor, uint8_t data[SUMS_ANCHOR_BYTES_MAX])
    nowait;
/* -ENODATA: the file has none that can be decoded. */
must_check int sums_anchor_read(int fd, struct sums_anchor *ret_anchor);
must_check int sums_anchor_write(int fd, const struct sums_anchor *anchor);

static inline bool sums_has_table(const struct sums_anchor *anchor)
{
    return !anchor->is_inline && anchor->covered > 0;
}

/* For covered blocks. It may run on a fiber. */
must_check int sums_read(const struct sums_anchor *anchor, int table, uint64_t first, size_t count,
                         uint32_t *ret_sums);
/* The first unit from that one on in which a file may have data. UINT64_MAX: there is none. */
uint64_t sums_find_data(int fd, uint64_t unit_bytes, uint64_t unit);

static inline const char *sums_table_path(const gfid_t *gfid, const char *suffix,
                                          char path[SUMS_PATH_SIZE])
{
    char text[UUID_TEXT_SIZE];

    gfid_format(gfid, text);
    snprintf(path, SUMS_PATH_SIZE, "%.2s/%s%s", text, text, suffix);
    return path;
}

/* A new salt voids all anchors of the brick at once. */
must_check static inline int sums_salt_read(int dir, uint64_t *ret_salt)
{
    AUTO_FD fd = env_openat(dir, SUMS_SALT_FILE, O_RDONLY | O_CLOEXEC, 0);
    uint64_t stored = 0;
    const ssize_t bytes = fd < 0 ? fd : file_read_at(fd, &stored, sizeof(stored), 0);

    *ret_salt = be64toh(stored);
    return bytes == -ENOENT ? 0 : (int)MIN(bytes, 0);
}

/* --- old_sums.c ------------------------------------------------------------------------------- */

struct old_table {
    int fd;
    uint64_t removed_first, removed_end; /* spans that an operation was emptying at a crash */
    bool is_void;                        /* after a crash, only its verdicts count */
};

/* Reads the header of table->fd. -ENODATA: it is not the anchor's table. run: the present one. */
must_check int old_table_load(const struct old_sums *old, uint64_t run, struct old_table *table);
/* Compares a span's bytes with its slot, if that has a checksum. Returns an enum block_verdict:
 * BLOCK_BAD if the earlier release has found that too. It may run on a fiber. */
must_check int old_span_judge(const struct old_sums *old, const struct old_table *table,
                              uint64_t span, const void *data, size_t bytes);
/* The first span in that range that is to have data, or its end. */
uint64_t old_span_find(const struct old_sums *old, const struct old_table *table, uint64_t first,
                       uint64_t end);
/* Takes the checksums of these spans out of the table. */
must_check int old_spans_release(const struct old_table *table, uint64_t first, uint64_t end);
/* Drops all stored slots from that span on. */
must_check int old_table_cut(const struct old_table *table, uint64_t first);
