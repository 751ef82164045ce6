/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/health/event.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "rpc/json_fields.h"
#include "rpc/json_name.h"

/* Names that come from a health report are escaped already, and must not be escaped twice. */
static json_t *text_to_json(const char *text)
{
    return json_string(text) ?: name_to_json(text);
}

static void text_shorten(char *text)
{
    size_t end = EVENT_TEXT_BYTES_MAX - strlen("...");

    if (strlen(text) <= EVENT_TEXT_BYTES_MAX)
        return;
    while (end > 0 && (text[end] & 0xc0) == 0x80) /* inside a UTF-8 character */
        end--;
    memcpy(text + end, "...", sizeof("..."));
}

json_t *event_new(const char *code, const char *volume, const char *subject, const char *format,
                  ...)
{
    va_list args;
    char *text;

    va_start(args, format);
    int bytes = vasprintf(&text, format, args);
    va_end(args);
    if (bytes < 0)
        return NULL;
    text_shorten(text);
    json_t *event = json_pack("{s:i, s:s, s:s, s:s, s:s, s:s, s:s?, s:o, s:o}", "id", 0, "time", "",
                              "server", "", "type", "change", "code", code, "severity", "info",
                              "volume", volume, "subject", text_to_json(subject), "text",
                              text_to_json(text));
    free(text);
    return event;
}

json_t *event_with(json_t *event, const char *key, const char *value)
{
    json_object_set_new(event, key, text_to_json(value));
    return event;
}

int event_decode(const char *line, size_t bytes, json_t **ret_event)
{
    static const char *const texts[] = { "time", "server", "type", "code", "subject", "text" };
    json_auto_t *event = NULL;

    if (command_parse(line, bytes, &event) < 0)
        return -EBADMSG;
    const int64_t id = field_number(event, "id");
    const json_t *volume = json_object_get(event, "volume");
    if (id < 1 || id > INT64_C(1) << 53 || (!json_is_string(volume) && !json_is_null(volume)) ||
        event_severity_rank(field_text(event, "severity")) < 0)
        return -EBADMSG;
    for (unsigned i = 0; i < ARRAY_SIZE(texts); i++)
        if (!command_text(event, texts[i], NULL))
            return -EBADMSG;
    *ret_event = TAKE(event);
    return 0;
}

int event_severity_rank(const char *severity)
{
    static const char *const names[] = { "info", "notice", "warning", "critical" };

    for (unsigned i = 0; i < ARRAY_SIZE(names); i++)
        if (strcmp(names[i], severity) == 0)
            return (int)i;
    return -EINVAL;
}

const char *event_time_format(struct timespec when, char text[EVENT_TIME_SIZE])
{
    struct tm tm = { 0 };

    gmtime_r(&when.tv_sec, &tm);
    size_t bytes = strftime(text, EVENT_TIME_SIZE, "%Y-%m-%dT%H:%M:%S", &tm);
    snprintf(text + bytes, EVENT_TIME_SIZE - bytes, ".%03dZ", (int)(when.tv_nsec / 1000000));
    return text;
}
