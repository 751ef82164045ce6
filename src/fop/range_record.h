/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick's record of what has changed in a file since its marks were last clean, and the requests
 * that concern it (docs/spec/mortar-ranges.md). */
#pragma once

#include "core/dict.h"
#include "fop/keys.h"
#include "fop/range_map.h"

/* 64 MiB. A longer replica also has a record on disk. */
#define RANGES_REGION_BYTES ((uint64_t)RANGE_PAGE << RANGES_REGION_SHIFT)

enum {
    RANGES_SMALL_FILE = 128 * 1024, /* up to this size a file or fragment has no record */
    RANGES_VERSION_RUNS_MAX = 8,
    RANGES_REGION_SHIFT = 14, /* of a range_map whose bits are regions */
};

/* RANGES_KEY in an XATTROP. Without it, any change of a replica's data marks ends the record. */
enum ranges_request {
    RANGES_BEGIN = 1, /* a pre-op: no change of its burst has been sent yet */
    RANGES_KEEP,      /* the record explains this change of the marks */
    RANGES_GET,
    RANGES_FORGET,
    RANGES_FORGET_ALL, /* of all files */
    RANGES_BLOCK,      /* forget it, and begin none until RANGES_FORGET */
    RANGES_GET_READ,   /* RANGES_GET with what geo-replication has read, and never a region map */
};

/* RANGES_READ_KEY in an FSTAT, as big-endian words. */
struct ranges_read {
    uint64_t start, end;
};

/* RANGES_CUT_KEY in an FSYNC, as big-endian words. */
struct ranges_cut {
    uint64_t id;      /* names everything that the brick has recorded so far */
    uint64_t settled; /* an earlier id whose changes are on the disks of all bricks, or 0 */
};

struct version_run {
    uint64_t first, last;
};

struct range_record {
    struct range_map map;
    uint64_t floor;  /* the file has not been shorter than this */
    int64_t mtime_s; /* when the record began */
    /* The earliest versions that a fragment has had since then. */
    struct version_run runs[RANGES_VERSION_RUNS_MAX];
    uint32_t run_count;
};

void range_record_fini(struct range_record *record) nowait;
#define RANGE_RECORD __attribute__((cleanup(range_record_fini))) struct range_record

bool range_record_has_version(const struct range_record *record, uint64_t version) nowait;

void range_record_write(struct writer *w, const struct range_record *record) nowait;
/* Into a zeroed record, which needs range_record_fini in any case. -EBADMSG. */
must_check int range_record_read(struct reader *r, struct range_record *record) nowait;
/* The same from the reply to RANGES_GET. -ENODATA: the brick has none. -EIO: its disk has failed to
 * write the file. */
must_check int range_record_get(const struct dict *xdata, struct range_record *record) nowait;
