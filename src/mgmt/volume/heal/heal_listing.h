/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Requests for which the heal daemon reads a brick's indexes. It answers in parts of a few seconds,
 * so that the time is limited for each part, and other requests get their turn. */
#pragma once

#include "mgmt/glusterd.h"

struct listing_request {
    const char *what;
    json_t *fields;    /* taken over */
    unsigned limit_s;  /* of one part, as for heal_service_ask */
    const char *doing; /* for the progress */
    /* Optional: runs between two parts. */
    void (*between)(void *arg);
    void *arg;
};

/* Returns the parts as one reply, or an error reply. */
json_t *heal_listing_ask(struct glusterd *glusterd, const struct volume *volume,
                         const struct listing_request *request);
