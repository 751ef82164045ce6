/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The state that a mount's process gives to its successor (docs/spec/mortar-handover.md).
 * One function describes a record for both directions, so saving and loading cannot drift apart:
 *
 *     HANDOVER(state, lock->start);        // writes the field, or reads it
 *
 * The first failure is kept. After it nothing is written and every read yields zero, which ends all
 * lists. Nothing here waits. */
#pragma once

#include <errno.h>
#include <stdint.h>

#include "core/auto.h"
#include "core/uuid.h"

enum {
    HANDOVER_VERSION = 5,     /* raise it once per release, and test `version` for new fields */
    HANDOVER_VERSION_MIN = 5, /* at most the previous release's */
    HANDOVER_WHY_SIZE = 256,
};

struct handover {
    bool is_loading;
    uint32_t version;
    int error; /* -EAGAIN: another moment may suit */
    char why[HANDOVER_WHY_SIZE];
    gfid_t obstacle;       /* the file that `why` is about; or null */
    bool has_loaded_error; /* a translator says so of an open file: its next fsync fails */
    uint8_t *data;         /* owned */
    size_t size, offset;
    int *fds; /* borrowed when saving; when loading, owned until a record takes them */
    size_t fd_count, fds_taken;
};

/* The version, which comes first. */
void handover_begin(struct handover *state) nowait;
void handover_fini(struct handover *state);
/* Returns the first failure. `format` gives the reason for the user. */
int handover_fail(struct handover *state, int error, const char *format, ...) printf_like(3, 4);
/* Fails unless what was loaded is valid. Returns whether all is well so far. */
bool handover_require(struct handover *state, bool is_valid) nowait;
/* Likewise for the result of an allocation. */
bool handover_has(struct handover *state, const void *memory) nowait;

/* These return the value that was saved or loaded. */
uint64_t handover_number(struct handover *state, uint64_t value) nowait;
/* Of elements that follow, so it is safe to allocate for them. */
size_t handover_count(struct handover *state, size_t count) nowait;
int handover_descriptor(struct handover *state, int fd) nowait;

void handover_bytes(struct handover *state, void *bytes, size_t count) nowait;
void handover_gfid(struct handover *state, gfid_t *gfid) nowait;
/* *text is owned, and may be NULL. */
void handover_text(struct handover *state, char **text) nowait;
/* For the channel: a descriptor has arrived. */
void handover_add_descriptor(struct handover *state, int fd) nowait;

/* An integer or a boolean, which may be atomic. Saving does not write to it. */
#define HANDOVER(state, field)                                                                     \
    ((state)->is_loading ? (void)((field) = (typeof((void)0, (field)))handover_number(state, 0))   \
                         : (void)handover_number(state, (uint64_t)(field)))
