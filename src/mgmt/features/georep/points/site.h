/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One volume of a session, for a command that works on both. The other pool is reached with the
 * administrator's ssh access as root: a session's key must not be able to change roles. */
#pragma once

#include "mgmt/features/georep/points/points.h"

struct site {
    struct change *change; /* of the command; it gets the refusals */
    const char *volume;
    const char *host;      /* as the other site reaches it */
    json_t *login;         /* the words of ssh; NULL: this pool */
    json_t *reply;         /* the latest of site_role */
    struct site_role role; /* what that says */
};

/* Runs a command of glusterd about the volume. Takes the request. ret_reply may be NULL. */
must_check int site_call(struct site *site, const char *command, const char *verb, json_t *request,
                         json_t **ret_reply);
must_check int site_refresh(struct site *site);
/* Has the session make a point now, and gives the worker's answer. */
must_check int site_await_point(struct site *site, const char *session, bool verifies,
                                json_t **ret_answer);
