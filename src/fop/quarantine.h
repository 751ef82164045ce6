/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What bricks, self-heal and glusterd share about the quarantine (docs/guide/quarantine.md).
 *
 *     quarantine_name_format(&(struct quarantine_name){ .id = id, .reason = reason }, text);
 *     AUTO_FREE char *shown = quarantine_path_escape(path);
 */
#pragma once

#include <stdint.h>

#include "core/auto.h"
#include "fop/keys.h"

/* Below the brick's root. */
#define QUARANTINE_DIR ".glusterfs/mortar/" QUARANTINE_DIR_NAME

enum {
    QUARANTINE_ID_DIGITS = 16,
    QUARANTINE_NAME_SIZE = 32
};

enum quarantine_reason {
    QUARANTINE_REMOVED,
    QUARANTINE_SPLIT_BRAIN,
    QUARANTINE_REASONS
};

/* An entry's file is named "ID.REASON". */
struct quarantine_name {
    uint64_t id; /* when it was kept, in nanoseconds since 1970; unique on its brick */
    enum quarantine_reason reason;
};

const char *quarantine_reason_text(enum quarantine_reason reason) nowait;
void quarantine_name_format(const struct quarantine_name *name, char text[QUARANTINE_NAME_SIZE])
    nowait;
/* Both fail with -EINVAL. */
must_check int quarantine_name_parse(const char *text, struct quarantine_name *ret_name) nowait;
must_check int quarantine_id_parse(const char *text, uint64_t *ret_id) nowait;

/* Paths travel and are shown as one line of UTF-8: control characters, backslashes and bytes that
 * are no UTF-8 become \xHH. Free the result. NULL: no memory. */
char *quarantine_path_escape(const char *path) nowait;
/* -EINVAL: a malformed escape, or no absolute path without "." and "..". Repeated and trailing
 * slashes are dropped, so the root is "". */
must_check int quarantine_path_parse(const char *text, char **ret_path) nowait;
/* What follows `directory` (as parsed) in a path that equals it or lies below it; else NULL. */
const char *quarantine_path_below(const char *path, const char *directory) nowait;
