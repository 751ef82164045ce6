/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The questions that features ask for a health report or a page of metrics, all at once. */
#pragma once

#include "mgmt/glusterd.h"

struct inquiry {
    struct glusterd *glusterd;
    const struct config *config;
    const struct volume *only; /* NULL: all volumes */
    unsigned limit_ms;
    uint64_t until_ns; /* when that time is over */
    bool is_routine;   /* as in struct tolerance */
};

struct inquiry inquiry_of(struct glusterd *glusterd, const struct config *config,
                          const struct volume *only, unsigned limit_ms) nowait;
/* Gives a part of a page of metrics at most a second. */
struct inquiry inquiry_for_metrics(struct glusterd *glusterd, const struct config *config,
                                   uint64_t until_ns) nowait;

typedef json_t *inquiry_ask_fn(const struct inquiry *inquiry, const struct volume *volume);

/* Returns {VOLUME: its answer}. Each started volume for which is_asked holds gets a fiber. Without
 * is_asked, `ask` must not wait, and is called for every volume. */
json_t *inquiry_volumes(const struct inquiry *inquiry, bool (*is_asked)(const struct volume *),
                        inquiry_ask_fn *ask);

/* Starts every feature's ask_pool and ask_volume. With an age, it takes the leader's answers of
 * within that time instead (survey_cache.h). NULL: no memory. */
struct inquiries;
struct inquiries *inquiries_start(const struct inquiry *inquiry, unsigned age_max_ms);
/* Waits for them, adds their fields to the report, and frees them. Either may be NULL. */
void inquiries_finish(struct inquiries *inquiries, json_t *report);
