/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What applications were told, and which values a read may therefore return.
 *
 * A variable is one name in one directory, one cell of a file's data, or a file's owner. Its values
 * are numbers below 64; 0 is "no such name" or "zeros". A read may return the value of any update
 * that began before the read ended, unless the update was refused or a stable update has replaced
 * it. An update is stable if it was acknowledged and then synced, or no server has lost power since
 * it began. */
#pragma once

#include <stdint.h>

typedef uint64_t value_set;
#define VALUE(n) ((value_set)1 << (n))
#define NEVER UINT64_MAX
/* Until a silent peer is noticed. A mount may serve from its cache meanwhile. */
#define DETECTION_NS (6 * NS_PER_S)

enum {
    VALUES_MAX = 64
};

enum outcome {
    OUTCOME_OPEN, /* in flight, or failed in a way that allows either result */
    OUTCOME_APPLIED,
    OUTCOME_REFUSED
};

struct variable {
    struct update *updates; /* the latest first; the initial 0 is implied */
    bool is_visited;
};

/* Times are ticks of history_now(). */
struct update {
    struct update *next;
    struct variable *variable;
    value_set values;
    struct variable *source; /* of a rename in flight: where its value comes from */
    enum outcome outcome;
    uint64_t begun;
    uint64_t returned; /* to the application; orders it before that mount's later updates */
    uint64_t ended;    /* by when it had taken effect, if ever; for a write, when it was flushed */
    uint64_t synced;
    unsigned mount;        /* which made it; differs after a client's restart */
    unsigned power_losses; /* before it began */
    const void *writer;    /* the open file, or NULL */
    const void *owner;     /* whose fsync vouches for it even across a power loss, or NULL */
    unsigned seen_by, seen_power_losses; /* the mount that read it last, and when */
    uint64_t seen, seen_ns;
};

/* Strictly increasing. */
uint64_t history_now(void);
void history_note_power_loss(void);
bool history_has_power_loss(void);
void history_note_reservation(void);
/* Whether power was lost so near an fallocate that some disks may have it and others not. */
bool history_may_lack_reservation(void);
/* Brackets a time in which a server may lose power at any moment. */
void history_expect_power_loss(bool is_expected);

struct update *update_begin(struct variable *variable, value_set values, unsigned mount);
/* A power loss that the mount may not have noticed yet counts as later than this new update. */
void update_allow_undetected_loss(struct update *update);
void update_end(struct update *update, enum outcome outcome);
bool update_is_stable(const struct update *update, uint64_t at);

/* What a read that began at that time and ends now may return. */
value_set variable_allowed(struct variable *variable, uint64_t begun);
/* Notes that a mount has read the value, so that its next fsync must make it durable. */
void variable_note_read(struct variable *variable, unsigned value, unsigned mount);
/* Notes a successful fsync that began at that time. */
void variable_note_sync(struct variable *variable, uint64_t begun, unsigned mount,
                        const void *owner);
/* After an error or a close: the owner's later fsyncs promise nothing about its earlier updates. */
void variable_disown(struct variable *variable, const void *owner);
/* Prints the updates when the world is loud. */
void variable_tell(const struct variable *variable);
