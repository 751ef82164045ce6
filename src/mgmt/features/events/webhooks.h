/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* This server's webhooks. Each has a fiber that posts the history's events in order, retries one
 * until it is accepted, and remembers across restarts how far it has come. */
#pragma once

#include "mgmt/features/events/delivery.h"
#include "mgmt/features/events/journal.h"
#include "mgmt/glusterd.h"

enum {
    WEBHOOKS_MAX = 8
};

struct webhooks;

struct webhook_settings {
    struct receiver receiver;
    const char *severity; /* the lowest that is sent */
    int64_t delivered;    /* the id of the latest event that needs no delivery any more */
};

/* The strings belong to json. -EBADMSG. */
must_check int webhook_settings_decode(const json_t *json, struct webhook_settings *ret_settings)
    nowait;

must_check int webhooks_new(struct glusterd *glusterd, struct journal *journal,
                            struct webhooks **ret_webhooks);
void webhooks_free(struct webhooks *webhooks); /* NULL is fine */
/* There are new events. */
void webhooks_wake(struct webhooks *webhooks) nowait;
/* How many could not be delivered to at the latest attempt. A damaged file counts as one. */
unsigned webhooks_failing(const struct webhooks *webhooks) nowait;
/* The command "webhook" of docs/management.md. */
json_t *webhooks_command(struct webhooks *webhooks, const json_t *request);
