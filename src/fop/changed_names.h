/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The protocol of a brick's record of changed names (docs/spec/mortar-changed-names.md). A record
 * is a log of the changes of one directory, and self-heal reads it in pages with XATTROP.
 *
 *     while ((ret = name_change_read(&log, &change)) > 0)
 *         ... change.name is now change.gfid ... */
#pragma once

#include <limits.h>

#include "core/dict.h"
#include "fop/keys.h"
#include "rpc/xdr.h"

enum {
    NAMES_LOG_BYTES_MAX = 4 << 20,
    NAMES_PAGE_BYTES_MAX = 64 << 10,
};

/* The values of NAMES_MARK_KEY: what an XATTROP on a replicated directory stands for. */
enum names_mark {
    NAMES_MARK_NONE,
    NAMES_MARK_BURST,      /* the dirty mark of a burst that syncs before it clears the mark */
    NAMES_MARK_BLAME,      /* blame for changes of such a burst */
    NAMES_MARK_UNRECORDED, /* the copies may differ in names that no record lists */
};

enum names_since {
    NAMES_SINCE_CLEAN = 1, /* the directory last had no marks */
    NAMES_SINCE_BURST,     /* of a dispersed set: it last had no open or interrupted burst */
    NAMES_SINCE_POSITION,
    NAMES_SINCE_NOW, /* never complete: only tells the position */
};

struct names_position {
    uint64_t record; /* its id, or 0 if there is none */
    uint64_t offset;
};

/* The value of NAMES_QUERY_KEY in a request, as words (fop/fragments.h). */
struct names_query {
    uint64_t since;
    struct names_position position;
};

/* Its value in a reply. */
struct names_page {
    bool is_complete;           /* the record has every change since then */
    bool has_more;              /* than this page */
    uint64_t version;           /* of a dispersed directory, at that time */
    struct names_position next; /* without is_complete: the end of the record */
    struct reader log;          /* a change may continue on the next page */
};

void names_page_write(struct writer *w, const struct names_page *page) nowait;
/* ret_page->log points into the input. -EBADMSG. */
must_check int names_page_read(struct reader *r, struct names_page *ret_page) nowait;

struct name_change {
    gfid_t gfid; /* what the name stands for afterwards; null: unknown */
    char name[NAME_MAX + 1];
};

/* The gfid of a name that has been removed. */
extern const gfid_t gfid_removed;

void name_change_write(struct writer *log, const char *name, const gfid_t *gfid) nowait;
/* 1, 0 at the end, or -EBADMSG. */
must_check int name_change_read(struct reader *log, struct name_change *ret_change) nowait;
/* Whether a directory can have such an entry. */
bool name_is_entry(const char *name) nowait;
