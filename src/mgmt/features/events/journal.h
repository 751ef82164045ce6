/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The history of events on disk: one JSON object a line, in two files of bounded size. When the
 * current file is full it replaces the older one.
 *
 *     journal_add(journal, "s1", events);                        // returns when they are on disk
 *     json_t *latest = journal_read(journal, &(struct journal_query){ .count = 50 });
 *
 * While the disk is full, the latest events wait in memory and can be read like the rest. */
#pragma once

#include <jansson.h>

#include "core/auto.h"

#define EVENTS_DIR "mortar/events" /* in the working directory */

enum {
    JOURNAL_FILE_BYTES_MAX = 1 << 20,
    JOURNAL_UNSAVED_MAX = 500,
};

struct journal;

struct journal_query {
    int64_t after;      /* only events with a greater id */
    const char *since;  /* only events at this time or later; NULL: all */
    const char *volume; /* only events of this volume; NULL: all */
    int severity;       /* only events of at least this rank */
    size_t count;       /* at most so many: the newest, */
    bool is_from_start; /* or the oldest */
};

/* A history that cannot be read is logged and counts as empty. -ENOMEM. */
must_check int journal_open(const char *work_dir, struct journal **ret_journal);
void journal_close(struct journal *journal); /* NULL is fine */
/* Gives each event of the array its id, time and server, and stores it. */
void journal_add(struct journal *journal, const char *server, const json_t *events);
/* An array, oldest first. NULL: out of memory, or a file cannot be read. */
json_t *journal_read(struct journal *journal, const struct journal_query *query);
int64_t journal_last_id(const struct journal *journal) nowait;
/* Never gives out an id up to this one, even if the files were removed. */
void journal_skip_ids(struct journal *journal, int64_t used_id) nowait;
