/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The rule for every time that is stored (docs/reference/clocks.md): things age only while their
 * owner runs and counts. The owner keeps a log of what its wall clock showed meanwhile.
 *
 *     age_log_advance(&log, &now);                 // before it stamps or expires anything
 *     if (age_log_is_unsaved(&log)) ...            // store age_log_format's text
 *     is_expired = now.wall_s - age_correct(&log, stamp_s) > limit_s;
 */
#pragma once

#include "core/uuid.h"

enum {
    AGE_SPANS_MAX = 24,
    AGE_TEXT_SIZE = 64 + AGE_SPANS_MAX * 42,
    AGE_SKEW_S = 60, /* clocks that differ by less count as the same */
};

/* The owner ran for counted_s, and its clock showed times from low_s to high_s. */
struct age_span {
    int64_t low_s, high_s, counted_s;
};

struct age_log {
    gfid_t boot;      /* of the last span */
    int64_t offset_s; /* likewise: the wall clock minus the monotonic one */
    int64_t saved_s;  /* its counted_s as stored; negative: it has not been stored */
    unsigned count;
    struct age_span spans[AGE_SPANS_MAX]; /* in the order in which they happened */
};

struct age_reading {
    gfid_t boot;
    int64_t wall_s, steady_s;
};

struct age_reading age_read(const gfid_t *boot) nowait;

/* A first log believes the times up to trusted_s, which should not come from the present clock. */
void age_log_begin(struct age_log *log, int64_t trusted_s, const struct age_reading *now) nowait;
/* Within one boot this counts all time since the last call, even if another process made it. */
void age_log_advance(struct age_log *log, const struct age_reading *now) nowait;
/* Whether to store it now. What is not stored is not counted after a reboot. */
bool age_log_is_unsaved(const struct age_log *log) nowait;
void age_log_note_saved(struct age_log *log) nowait;
void age_log_format(const struct age_log *log, char text[AGE_TEXT_SIZE]) nowait;
/* -EBADMSG, also for NULL: the log is then empty, and corrects nothing. */
must_check int age_log_parse(const char *text, struct age_log *ret_log) nowait;

/* Moves a stamp of the owner's clock to where only counted time lies between it and the log's end.
 * Without downtime and steps it stays as it is. */
int64_t age_correct(const struct age_log *log, int64_t stamp_s) nowait;

/* For schedules and warnings, which a time in the future must not put off: how far it is from now,
 * in either direction. */
int64_t age_distance(int64_t stamp_s, int64_t now_s) nowait;
