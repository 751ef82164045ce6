/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The records that a clean stop leaves for the next start (docs/spec/mortar-quota.md). */
#pragma once

#include "fop/codec_parts.h"
#include "xlators/features/quota/ledger.h"

#define SAVED_FIGURE_MAX ((int64_t)1 << 60)

enum saved_kind {
    SAVED_COUNTER = 1,
    SAVED_FILE = 2,  /* only usage.bytes */
    SAVED_WHOLE = 3, /* the counter above the root, after owners' that leave out the trash */
};

struct saved_record {
    uint32_t kind;
    gfid_t gfid;
    struct usage usage;
};

void saved_record_write(struct writer *w, const struct saved_record *record) nowait;
/* -EBADMSG: it is short, of an unknown kind, or has a figure out of range. */
must_check int saved_record_read(struct reader *r, struct saved_record *ret_record) nowait;
