/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/du.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/escape.h"
#include "rpc/json_name.h"

enum {
    ENTRY_TEXT_SIZE = 80 /* without the name */
};

json_t *du_enter_to_json(const char *name)
{
    return name_to_json(name);
}

static json_int_t clamped(uint64_t number)
{
    return (json_int_t)MIN(number, (uint64_t)INT64_MAX);
}

json_t *du_leave_to_json(const struct du_usage *usage)
{
    return json_pack("[I, I, I]", clamped(usage->bytes), clamped(usage->unchanged_bytes),
                     clamped(usage->files));
}

/* One string is much cheaper to pass on than five numbers. No name has a slash. */
json_t *du_entry_to_json(const char *name, const struct du_entry *entry)
{
    json_auto_t *escaped = name_to_json(name);
    char gfid[UUID_TEXT_SIZE], text[4 * NAME_MAX + ENTRY_TEXT_SIZE];

    if (!escaped)
        return NULL;
    snprintf(text, sizeof(text), "/%s/%" PRIx32 "/%" PRIx32 "/%" PRIx64 "/%s",
             gfid_format(&entry->gfid, gfid), entry->mode, entry->uid, entry->version,
             json_string_value(escaped));
    return json_string_nocheck(text);
}

/* Returns the escaped name. NULL: the text is malformed. */
static const char *entry_parse(const char *text, struct du_entry *ret_entry)
{
    char gfid[UUID_TEXT_SIZE] = "", *end;
    uint64_t numbers[3];

    if (strcspn(++text, "/") != sizeof(gfid) - 1)
        return NULL;
    memcpy(gfid, text, sizeof(gfid) - 1);
    text += sizeof(gfid) - 1;
    for (size_t i = 0; i < ARRAY_SIZE(numbers); i++, text = end) {
        if (*text != '/')
            return NULL;
        numbers[i] = strtoull(text + 1, &end, 16);
    }
    *ret_entry = (struct du_entry){ .mode = (uint32_t)numbers[0],
                                    .uid = (uint32_t)numbers[1],
                                    .version = numbers[2] };
    return *text == '/' && gfid_parse(gfid, &ret_entry->gfid) == 0 ? text + 1 : NULL;
}

int du_event_parse(const json_t *json, struct du_event *ret_event)
{
    uint64_t *const fields[] = { &ret_event->usage.bytes, &ret_event->usage.unchanged_bytes,
                                 &ret_event->usage.files };
    const char *text = json_string_value(json);
    char *name = ret_event->name;

    *name = '\0';
    ret_event->is_entry = text && *text == '/';
    if (text) {
        const char *end = text + json_string_length(json);
        if (ret_event->is_entry && !(text = entry_parse(text, &ret_event->entry)))
            return -EBADMSG;
        const int ret = unescape(text, (size_t)(end - text), name, sizeof(ret_event->name));
        return ret < 0 || !*name || strchr(name, '/') ? -EBADMSG : 0;
    }
    for (size_t i = 0; i < ARRAY_SIZE(fields); i++) {
        const json_t *number = json_array_get(json, i);
        if (!json_is_integer(number) || json_integer_value(number) < 0)
            return -EBADMSG;
        *fields[i] = (uint64_t)json_integer_value(number);
    }
    return 0;
}

int du_path_parse(const char *text, char path[PATH_MAX])
{
    const int ret = *text == '/' ? unescape(text, strlen(text), path, PATH_MAX) : -EINVAL;
    size_t used = 0;

    if (ret < 0)
        return ret;
    for (const char *at = path; *at;) {
        const size_t bytes = strcspn(++at, "/");
        const bool is_dots = bytes <= 2 && strspn(at, ".") == bytes;
        if (is_dots && bytes == 2)
            return -EINVAL;
        if (bytes > NAME_MAX)
            return -ENAMETOOLONG;
        if (!is_dots) {
            memmove(path + used, at - 1, bytes + 1);
            used += bytes + 1;
        }
        at += bytes;
    }
    path[used] = '\0';
    return 0;
}
