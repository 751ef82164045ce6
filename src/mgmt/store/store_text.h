/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The text of the store's files (spec/disk.md 7), without a disk: made from the configuration, and
 * back.
 *
 *     ret = store_format_volume(config, volume, put, arg);      // put("info", text, arg), ...
 *     ret = store_parse_volume("test", get, arg, &volume, error);
 */
#pragma once

#include <stdio.h>

#include "mgmt/store/store.h"

enum {
    STORE_NAME_MAX = 251,  /* of a file, while it has .tmp behind it */
};

/* volume->others has what only genuine programs understand, under these names: "quota-version", a
 * line of `info`; "test-client-0/fs-type", a line of the brick with that id; "ta-brick-0", the thin
 * arbiter's file, and "ta-brick-0/path" and so on, all its lines. */
#define STORE_THIN_ARBITER "ta-brick-0"
/* Lines of `info` that have their place, and what a new volume has there. */
enum {
    KEPT_STRIPE_COUNT,
    KEPT_QUOTA_VERSION,
    KEPT_TIER_ENABLED,
    KEPT_PARENT,
    KEPT_RESTORED_FROM,
    KEPT_SNAPSHOTS_MAX,
    KEPT_COUNT
};
extern const struct store_kept {
    const char *key, *usual;
    unsigned since; /* op-version of the pool from which on it is written */
} store_kept[KEPT_COUNT];
/* Lines of a brick that are seldom there, in their order. */
extern const char *const store_brick_extras[4];
/* Lines of a brick that say where it ran last, not what was configured. */
extern const char *const store_ports[2];

/* --- making ----------------------------------------------------------------------------------- */

/* A text in the making; the first error sticks. */
struct text {
    FILE *out;
    char *bytes;
    size_t count;
    int error;
};
void text_begin(struct text *text) nowait;
/* KEY=VALUE. A value that would be two lines, or none: -EINVAL at the end. */
void text_line(struct text *text, const char *key, const char *format, ...) printf_like(3, 4)
    nowait;
/* *ret_text is the caller's, to free. -ENOMEM, -EINVAL. */
must_check int text_end(struct text *text, char **ret_text) nowait;

/* put(name, text, arg) for `info` and each `bricks/NAME`, until one fails. -EINVAL: a value that no
 * line can hold; -ENAMETOOLONG, -EEXIST: the name of a brick's file, too long or another's too. */
typedef int store_put_fn(const char *name, const char *text, void *arg);
must_check int store_format_volume(const struct config *config, const struct volume *volume,
                                   store_put_fn *put, void *arg) nowait;
must_check int store_format_node(const struct config *config, char **ret_text) nowait;
must_check int store_format_options(const struct config *config, char **ret_text) nowait;
/* What stands in `cksum` for this text of `info`. -ENOMEM. */
must_check int store_checksum(const char *info, unsigned op_version, uint32_t *ret_sum) nowait;
/* What brick number index is called in bricks/, and in `info`. */
must_check int store_brick_name(const struct volume *volume, unsigned index,
                                char name[STORE_NAME_MAX + 1]) nowait;

/* --- reading: hostile texts ------------------------------------------------------------------- */

/* The text of a volume's file by its name, to be freed; or -errno. */
typedef int store_get_fn(const char *name, char **ret_text, void *arg);
/* get fails: error says on which file. -EBADMSG: error names file and line. */
must_check int store_parse_volume(const char *name, store_get_fn *get, void *arg,
                                  struct volume **ret_volume, char error[STORE_ERROR_SIZE]) nowait;
/* Texts are changed on the way. */
must_check int store_parse_node(char *text, struct config *config, char error[STORE_ERROR_SIZE])
    nowait;
must_check int store_parse_options(char *text, struct config *config, char error[STORE_ERROR_SIZE])
    nowait;

/* --- texts as sets of lines ------------------------------------------------------------------- */

/* The lines in the order of their bytes. */
must_check int store_text_sort(const char *text, char **ret_text) nowait;
/* Whether both have the same lines in any order, ports apart: a genuine glusterd turns the order of
 * options round when it starts. Without memory: false. */
bool store_text_equals(const char *one, const char *other) nowait;
/* A copy with another value in the line KEY=. -ENOENT: there is none. */
must_check int store_text_set(const char *text, const char *key, uint64_t value, char **ret_text)
    nowait;
uint64_t store_text_number(const char *text, const char *key) nowait; /* 0: no such line */
