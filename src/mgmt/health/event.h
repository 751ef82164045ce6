/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* An event is a JSON object, the same in the history, in replies and in webhooks. Its fields are
 * in docs/schema/events.schema.json.
 *
 *     json_t *event = event_new("VOLUME_STARTED", name, name, "Volume %s was started.", name);
 */
#pragma once

#include <jansson.h>
#include <time.h>

#include "core/auto.h"

enum {
    EVENT_TEXT_BYTES_MAX = 1000, /* a longer text is cut */
    EVENT_TIME_SIZE = 48,
};

/* An event of type "change" and severity "info". The history adds its id, time and server. volume
 * may be NULL. Returns NULL if memory runs out. */
json_t *event_new(const char *code, const char *volume, const char *subject, const char *format,
                  ...) printf_like(4, 5) nowait;
/* Sets a text field, and returns event. */
json_t *event_with(json_t *event, const char *key, const char *value) nowait;
/* Reads one line of a history. -EBADMSG: it is not a complete event. */
must_check int event_decode(const char *line, size_t bytes, json_t **ret_event) nowait;

/* 0 to 3 for info, notice, warning and critical. -EINVAL for any other word. */
int event_severity_rank(const char *severity) nowait;
/* ISO 8601 in UTC with milliseconds, so that times compare as texts. */
const char *event_time_format(struct timespec when, char text[EVENT_TIME_SIZE]) nowait;
