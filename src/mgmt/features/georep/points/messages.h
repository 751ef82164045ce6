/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The messages on which points are kept or deleted, and on which sites change their roles. A
 * required key that is missing, or of another type, gives -EBADMSG. The texts and objects are
 * borrowed from the message. */
#pragma once

#include <jansson.h>

#include "core/auto.h"

/* A point as a worker, an agent or the other site describes it. */
struct point_message {
    const char *name;
    json_int_t time_s, failures;
    int holds_deletes;
    json_t *primary_position, *secondary_position, *options; /* optional */
};

/* The reply to "role". */
struct site_role {
    const char *id;
    const char *primary, *former_primary; /* optional: the IDs of volumes */
    const char *unsent;                   /* optional: a snapshot */
    int is_read_only, is_promoting;
    json_t *sessions; /* an array; each has a "name" and a "state" */
    int is_switching;
    json_t *promotion; /* optional */
};

must_check int point_message_parse(json_t *message, struct point_message *ret_point) nowait;
bool point_message_is_complete(const struct point_message *point) nowait;
must_check int site_role_parse(json_t *reply, struct site_role *ret_role) nowait;
