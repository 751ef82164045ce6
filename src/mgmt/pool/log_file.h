/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The durable state of the pool's log: one file that holds a snapshot, followed by a record for
 * each update (docs/spec/mortar-pool.md). An update that fails changes nothing.
 *
 *     ret = log_file_open(&file, dir, &snapshot);
 *     ret = log_file_append(&file, json_pack("{s:i, s:i}", "term", 2, "vote", 1));
 */
#pragma once

#include <jansson.h>

#include "core/auto.h"

#define LOG_NUMBER_MAX (1ull << 48) /* of terms and indices */

struct log_state {
    uint64_t term, vote;
    uint64_t base, base_term; /* the last entry that the snapshot covers */
    uint64_t commit;
    json_t *entries; /* those after base, each [term, text]; an empty text is a no-op */
};

struct log_file {
    struct log_state state;
    int dir, fd;
    uint64_t bytes;
    bool is_stale; /* the file does not match state: it must be rewritten before the next append */
};

static inline uint64_t log_last(const struct log_state *state)
{
    return state->base + json_array_size(state->entries);
}
static inline uint64_t log_entry_term(const json_t *entry)
{
    return (uint64_t)json_integer_value(json_array_get(entry, 0));
}
static inline const char *log_entry_text(const json_t *entry)
{
    return json_string_value(json_array_get(entry, 1));
}
/* A patch has a third item, so that a release which cannot apply it rejects the file. */
static inline bool log_entry_is_patch(const json_t *entry)
{
    return json_is_true(json_array_get(entry, 2));
}
json_t *log_entry_new(uint64_t term, const char *text) nowait;              /* NULL: no memory */
uint64_t log_term_at(const struct log_state *state, uint64_t index) nowait; /* base to last */
/* A new array of at most count of the entries, from position `from`. NULL: no memory. */
json_t *log_entries_slice(const json_t *entries, uint64_t from, uint64_t count) nowait;
/* Whether they are well formed, with terms that do not decrease, from term_min to term_max. */
bool log_entries_are_valid(const json_t *entries, uint64_t term_min, uint64_t term_max) nowait;

/* Creates and locks dir. *ret_snapshot is owned, and NULL for a new log. -EBUSY: another process
 * has it; -EBADMSG: damaged; -EOPNOTSUPP: a later format. Needs log_file_close in any case. */
must_check int log_file_open(struct log_file *file, const char *dir, char **ret_snapshot);
void log_file_close(struct log_file *file);
/* Takes the record (NULL: -ENOMEM), syncs it and updates file->state. */
must_check int log_file_append(struct log_file *file, json_t *record);
/* Replaces the file atomically. Takes state->entries. */
must_check int log_file_rewrite(struct log_file *file, const struct log_state *state,
                                const char *snapshot);
/* Starts an empty log in memory, and marks the file stale. */
void log_file_reset(struct log_file *file) nowait;
/* Keeps the present file under another name, for an administrator. */
must_check int log_file_keep_copy(struct log_file *file);

/* Updates state by one untrusted record. -EBADMSG. */
must_check int log_state_update(struct log_state *state, const json_t *record) nowait;
