/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The trash's format (docs/spec/mortar-trash.md):
 *
 *     /.trashcan/UID/2027-01-01T06.47.22Z-5f3a09c1/home/ann/notes.txt
 *       top      bin  batch                        mirrors  entry
 */
#pragma once

#include <limits.h>

#include "fop/iatt.h"

#define TRASH_DIR_DEFAULT ".trashcan"
#define TRASH_SPARE_SUFFIX ".mortar" /* of the top or a bin whose usual name is taken */

enum {
    TRASH_BATCH_S = 3600, /* a client fills a batch for at most so long */
    TRASH_RECORD_STEM_MAX = 200,
};

extern const gfid_t trash_top;

/* Bins, batches and mirrors are known by their gfids. */
void trash_gfid_generate(gfid_t *ret_gfid) nowait;
bool trash_is_inner(const gfid_t *dir) nowait;
/* Those, and the top. */
bool trash_owns(const gfid_t *dir) nowait;

struct trash_batch {
    int64_t began_s;
    uint32_t id;
};
void trash_batch_format(const struct trash_batch *batch, char text[NAME_MAX + 1]) nowait;
must_check int trash_batch_parse(const char *text, struct trash_batch *ret_batch) nowait;

struct trash_name {
    char stem[NAME_MAX + 1]; /* the former name; a record has only its beginning */
    uint64_t serial;         /* 0: the batch's first entry of that name */
    bool is_record;
};
/* -EEXIST: the name does not fit into this batch. In a new one it does, with serial 0. */
must_check int trash_name_format(const struct trash_name *name, uint32_t batch_id,
                                 char text[NAME_MAX + 1]) nowait;
struct trash_name trash_name_parse(const char *text, uint32_t batch_id) nowait;

struct trash_record { /* of a directory, or of one of a file's several names */
    struct iatt stat;
    char name[NAME_MAX + 1];
};
must_check int trash_record_put(struct dict *xattrs, const struct iatt *stat, const char *name)
    nowait;
/* -EBADMSG: there is no valid one. */
must_check int trash_record_get(const struct dict *xattrs, struct trash_record *ret_record) nowait;
