/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Collects the surveys of a pool's servers. A survey is what one server knows of itself:
 *
 *     version, commit, outdated, outdated-snapshot-bricks, daemons [..], certificates [..],
 *     what features add,
 *     volumes {NAME: {bricks {PATH: {online, pid, port, error, uptime-ms, outdated, disk, clients,
 *                                    pending, quarantine}},
 *                     clients {KEY: {..}}, standings, progress, task}}
 *
 * standings and progress are the heal daemon's replies. What did not arrive in time is missing. */
#pragma once

#include <sys/stat.h>

#include "mgmt/health/health.h"

/* An object with a survey for each server by its UUID, or only for this one and those with a brick
 * of `only`. Each also has "name", "state" and, if it is known, "clock-offset-ms". */
json_t *surveys_collect(struct glusterd *glusterd, const struct config *config,
                        const struct volume *only, unsigned limit_ms, struct tolerance tolerance);
const json_t *survey_of(const json_t *surveys, const gfid_t *node) nowait;
long long survey_clock_ms(void) nowait; /* since the epoch */
/* Adds a client's connections to a table of clients; the key tells programs apart. */
void survey_add_client(json_t *table, const char *key, const json_t *client) nowait;

/* --- this server's survey (survey.c) ---------------------------------------------------------- */

struct survey {
    struct glusterd *glusterd;
    const struct config *config;
    const char *only; /* a volume; NULL: all */
    bool is_origin;   /* this server makes the report */
    bool is_routine;  /* see struct tolerance */
    uint64_t until_ns;
    struct stat program; /* that a brick or daemon would run if it started now */
    struct fgroup questions;
};

struct survey_question {
    struct survey *survey;
    void (*ask)(const struct survey_question *question);
    const struct volume *volume;
    unsigned index;         /* of the brick */
    json_t *result, *brick; /* the volume's part of the survey, and the brick's */
};

/* Calls `ask` with a copy of the question, on a fiber. It must end at the survey's until_ns. */
void survey_ask(const struct survey_question *like, void (*ask)(const struct survey_question *));
