/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Optional features of a volume. Each is a row in plugins.c, and is on in a share of the seeds. */
#pragma once

#include "clients.h"

struct plugin {
    const char *name;
    unsigned one_in;        /* of so many seeds has it */
    const char *options[9]; /* for `volume set`: key, value, ... */
    /* Any of these may be NULL. */
    void (*begin)(void);              /* before the volume is created */
    void (*prepare)(struct app *app); /* before the faults, in the runs that have random ones */
    void (*operate)(struct app *app); /* one more kind of step for applications */
    bool (*administer)(void);         /* one more job for the administrator; false: not now */
    void (*verify)(struct app *app);  /* on the healed volume */
};

void plugins_choose(void);
void plugins_enable(const char *name);
void plugins_disable(const char *name);
/* Runs the begin hooks. Returns all volume options: key, value, ..., NULL. */
const char *const *plugins_begin(void);
void plugins_prepare(void);
/* Whether a plugin had something to do. */
bool plugins_operate(struct app *app);
bool plugins_administer(void);
void plugins_verify(struct app *app);
