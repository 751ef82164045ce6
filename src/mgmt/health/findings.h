/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Findings: what is wrong in a health report, and the command that fixes it.
 *
 * A finding is a row in a table of `struct feature`, and a function that looks at one object:
 *
 *     static void heal_disabled(struct finding *f)
 *     {
 *         if (heal_service_is_enabled(f->config, f->configured))
 *             return;
 *         finding_text(f, "Self-heal is disabled for volume %s.", f->configured->name);
 *         finding_fix(f, NULL, "gluster volume heal %s enable", f->configured->name);
 *     }
 *     { "HEAL_DISABLED", SEVERITY_WARNING, SCOPE_VOLUME, heal_disabled, NULL },
 *
 * Add its code to docs/reference/findings.md and a case to tests/health/, which checks them. */
#pragma once

#include "mgmt/config/config.h"

enum severity {
    SEVERITY_NOTICE,   /* the status stays "healthy" */
    SEVERITY_WARNING,  /* "degraded" */
    SEVERITY_CRITICAL, /* data is unavailable or at risk */
};

/* What the function is called for. */
enum scope {
    SCOPE_POOL,
    SCOPE_SERVER,
    SCOPE_DAEMON,
    SCOPE_CERTIFICATE,
    SCOPE_VOLUME,
    SCOPE_SET,
    SCOPE_BRICK,
    SCOPE_DISK,
    SCOPE_ADDRESS,
};

struct finding {
    const struct config *config;
    const json_t *report;
    /* The object and those that contain it; the others are NULL. */
    const json_t *server, *daemon, *certificate, *volume, *set, *brick, *disk, *address;
    const struct volume *configured;
    unsigned set_index;
    const char *name; /* of the server, volume or brick */
    json_t *row;      /* NULL until finding_text */
};

struct finding_kind {
    const char *code; /* never changes; NULL ends a table */
    enum severity severity;
    enum scope scope;
    void (*check)(struct finding *finding);
    const char *advice; /* may be NULL */
};

extern const struct finding_kind server_findings[], volume_findings[], layout_findings[];
extern const struct finding_kind progress_findings[], lease_findings[];

/* Runs all tables, and sets the status of the report and of its volumes. */
void findings_add(json_t *report, const struct config *config) nowait;

/* Reports the finding. The other two follow it. */
void finding_text(struct finding *finding, const char *format, ...) printf_like(2, 3) nowait;
/* A shell command, with <PLACEHOLDERS> for what the user must choose. server NULL: run anywhere. */
void finding_fix(struct finding *finding, const char *server, const char *format, ...)
    printf_like(3, 4) nowait;
/* In place of the table's. */
void finding_advice(struct finding *finding, const char *format, ...) printf_like(2, 3) nowait;

/* The text as one word of a shell command; owned. NULL: no memory. */
char *shell_word(const char *text) nowait;
/* The pool's disk below the finding's brick as such a word, if it has failed. Otherwise NULL. */
char *finding_failed_disk(const struct finding *f) nowait;
/* Whether a server of the pool runs GlusterFS. */
bool finding_pool_is_mixed(const struct finding *f) nowait;
