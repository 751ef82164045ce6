/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Callers that may not use a volume: what they are told, and the latest of them, for health.
 * Anybody can cause a refusal, so the table has a fixed size and limits the lines in the log.
 *
 *     const struct refusal refusal = refusal_from(REFUSAL_HOST, "data", peer);
 *     refusal_explain(&refusal, text, sizeof(text));
 *     if (refusals_note(&refusals, &refusal))
 *         log_warn(xl, 0, "%s", text);
 */
#pragma once

#include <jansson.h>
#include <pthread.h>

#include "core/address.h"

/* Its members on a server get the volumes' logins. */
#define LOGIN_GROUP "gluster"

enum {
    REFUSAL_ROWS = 16,
    REFUSAL_SHOWN_S = 600,
    REFUSAL_LINES_PER_MINUTE = 30,
    REFUSAL_VOLUME_SIZE = 257,
    REFUSAL_USER_SIZE = 64,
    REFUSAL_TEXT_SIZE = 1024,
};

enum refusal_reason {
    REFUSAL_HOST,
    REFUSAL_USER,
    REFUSAL_UNRESOLVED,  /* for now */
    REFUSAL_GLUSTERFS,   /* its client is unsafe on that volume */
    REFUSAL_SERVER_USER, /* on the server that refuses it */
    REFUSAL_KEY,
    REFUSAL_NFS_HOST,
    REFUSAL_NFS_PORT,
    REFUSAL_NFS_EXPORT,
    REFUSAL_REASONS
};

struct refusal {
    enum refusal_reason reason;
    char volume[REFUSAL_VOLUME_SIZE], address[INET6_ADDRSTRLEN];
    char user[REFUSAL_USER_SIZE]; /* for REFUSAL_SERVER_USER: a name that needs no quotes */
};

struct refusals {
    pthread_mutex_t mutex;
    struct refusal_row {
        struct refusal refusal;
        uint64_t shown_until_ns, quiet_until_ns;
    } rows[REFUSAL_ROWS];
    uint64_t minute_end_ns;
    unsigned lines;
};

/* volume may be NULL. */
struct refusal refusal_from(enum refusal_reason reason, const char *volume,
                            const struct env_address *peer) nowait;
/* A sentence that says who may not do what. */
void refusal_describe(const struct refusal *refusal, char *text, size_t size) nowait;
/* The command that lifts a refusal for one of the first five reasons. */
void refusal_command(const struct refusal *refusal, char *text, size_t size) nowait;
/* Both. The command ends the text, so that it can be copied. */
void refusal_explain(const struct refusal *refusal, char *text, size_t size) nowait;
/* From a row of refusals_report. */
must_check bool refusal_of_json(const json_t *row, struct refusal *ret_refusal) nowait;

void refusals_init(struct refusals *refusals) nowait;
/* Returns whether to log it. */
must_check bool refusals_note(struct refusals *refusals, const struct refusal *refusal) nowait;
bool refusals_include(struct refusals *refusals, enum refusal_reason reason) nowait;
/* After a change of the rules. volume NULL: all. */
void refusals_forget(struct refusals *refusals, const char *volume) nowait;
/* Adds "refusals": [{volume, address, reason, user}] to the object, if there are any. */
void refusals_report(struct refusals *refusals, json_t *object) nowait;
