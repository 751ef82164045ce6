/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Makes one brick directory equal to another, in passes. It keeps hard links, xattrs, holes,
 * reserved space and shared blocks, and writes only what differs. The copying side asks, and the
 * caller carries the messages (docs/spec/mortar-placement.md). It blocks, so use it inside hop.
 *
 *     ret = tree_copy_begin(&copy, is_last, token);
 *     while (ret == 0 && (request = tree_copy_request(&copy)))
 *         ret = tree_copy_apply(&copy, tree_read(source, request));
 *
 * The strings of a message are arbitrary bytes. */
#pragma once

#include "core/env.h"
#include "rpc/json_fields.h"

enum {
    PIECE_BYTES_MAX = 512 << 10,
    PIECE_ALIGNMENT = 4096,
    FD_PATH_SIZE = 32,
};

struct tree_copy {
    int work;    /* a directory of its own; the copy is TREE_NAME in it */
    int blocks;  /* a sparse file with shared blocks at their addresses on the old disk; or -1 */
    int similar; /* a brick on the new disk whose files may be equal; or -1 */
    uint64_t visited_bytes, written_bytes;
    uint64_t visited_names; /* in this pass */
    bool is_spoiled;        /* the disk has lost a write, which no further pass would notice */

    bool is_last;  /* the source stands still, so nothing may vanish */
    bool is_full;  /* the pass visits everything */
    json_t *tasks; /* a stack */
    struct pass_time {
        int64_t source_s; /* by the source's clock; 0: there is none */
        uint64_t own_ns;
    } began, complete; /* of this pass, and of the latest that has ended */
};

#define TREE_NAME "tree"

/* --- tree_copy.c: names --- */

/* token: of a period that began before the previous pass, which has ended without an error; or 0.
 * If the source has the list of that period (brick/changed_paths.h), only that is visited. */
must_check int tree_copy_begin(struct tree_copy *copy, bool is_last, int64_t token);
/* Borrowed. NULL: the pass has ended, and the copy is on the disk. */
json_t *tree_copy_request(const struct tree_copy *copy) nowait;
/* After an error, begin another pass. */
must_check int tree_copy_apply(struct tree_copy *copy, const json_t *reply);
/* Closes the descriptors. */
void tree_copy_fini(struct tree_copy *copy);

/* --- tree_read.c: the source --- */

/* Owned. A failure is {"error": errno}. */
json_t *tree_read(int root, const json_t *request);

/* --- tree_write.c: contents --- */

must_check int attributes_write(int dir, const char *name, const json_t *entry);
/* Returns 1 if the piece's data must be fetched. is_blank: the file has no data there. It is then
 * not searched, for which ZFS would commit its whole pool. */
must_check int piece_reuse(const struct tree_copy *copy, int fd, const json_t *piece,
                           bool is_blank);
must_check int piece_write(struct tree_copy *copy, int fd, const json_t *piece, const json_t *data);

/* --- tree_access.c: what both sides use --- */

bool tree_name_is_valid(const char *name) nowait;
/* Of the brick's own directories, those that grow with the volume. */
bool tree_name_is_bulky(const char *name) nowait;
/* Follows no symlink, at any depth. With O_CREAT it makes directories. "" is the root. */
must_check int tree_open(int root, const char *path, int flags);
/* The directory of the path's last name, which *ret_name points to. */
must_check int tree_open_parent(int root, const char *path, int flags, const char **ret_name);
/* Whether the error says that nothing has that path. */
bool tree_is_absent(int error) nowait;
/* -ESTALE: it is no regular file, and was not opened. */
must_check int tree_open_file(int root, const char *path, int flags, struct stat *ret_stat);
const char *tree_fd_path(int fd, char path[FD_PATH_SIZE]) nowait;
/* Appends [name, value] for each. fd may have O_PATH. Returns their bytes. */
must_check int tree_xattrs_read(int fd, json_t *list);
/* The piece's bytes, or their checksum. What lies beyond the end reads as zeros. */
must_check int piece_read(int fd, uint64_t offset, uint64_t bytes, bool as_sum, json_t **ret_text);
/* The message with its strings in base64, or back. Owned. NULL: it is malformed, or no memory. */
json_t *tree_message_encode(json_t *message) nowait;
json_t *tree_message_decode(json_t *message) nowait;
