/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/du.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/escape.h"
#include "rpc/json_name.h"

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

int du_event_parse(const json_t *json, struct du_event *ret_event)
{
    uint64_t *const fields[] = { &ret_event->usage.bytes, &ret_event->usage.unchanged_bytes,
                                 &ret_event->usage.files };
    char *name = ret_event->name;

    *name = '\0';
    if (json_is_string(json)) {
        const int ret = unescape(json_string_value(json), json_string_length(json), name,
                                 sizeof(ret_event->name));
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
