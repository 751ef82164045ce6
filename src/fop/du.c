/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/du.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/escape.h"
#include "rpc/json_name.h"

enum {
    ENTRY_TEXT_SIZE = 96, /* without the name */
    ENTRY_NUMBERS = 6,    /* the last is optional */
    DIGIT_BITS = 6,
    DIGITS = 1 << DIGIT_BITS,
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

/* Its digits are '0' to 'p' without the backslash, the lowest first. */
static char *number_put(char *to, uint64_t number)
{
    for (*to++ = '/'; number; number >>= DIGIT_BITS) {
        const unsigned digit = '0' + number % DIGITS;
        *to++ = (char)(digit + (digit >= '\\'));
    }
    return to;
}

/* Returns what follows it. NULL: it is malformed. */
static const char *number_get(const char *text, uint64_t *ret_number)
{
    uint64_t number = 0;

    if (*text++ != '/')
        return NULL;
    for (unsigned shift = 0; *text != '/'; shift += DIGIT_BITS, text++) {
        const unsigned digit = (unsigned)(*text - '0' - (*text > '\\'));
        if (digit >= DIGITS || shift >= 64)
            return NULL;
        number |= (uint64_t)digit << shift;
    }
    *ret_number = number;
    return text;
}

/* JSON's cost is in the values and in their characters, so an entry is one short string. No name
 * has a slash. */
json_t *du_entry_to_json(const char *name, const struct du_entry *entry)
{
    json_auto_t *escaped = name_to_json(name);
    char text[4 * NAME_MAX + ENTRY_TEXT_SIZE], *end = text;
    uint64_t halves[2];

    if (!escaped)
        return NULL;
    assert(strlen(name) <= NAME_MAX);
    memcpy(halves, &entry->gfid, sizeof(halves));
    const uint64_t numbers[ENTRY_NUMBERS] = { be64toh(halves[0]), be64toh(halves[1]), entry->mode,
                                              entry->uid,         entry->version,     entry->data };
    for (size_t i = 0; i < ENTRY_NUMBERS - (size_t)!entry->data; i++)
        end = number_put(end, numbers[i]);
    end = stpcpy(stpcpy(end, "/"), json_string_value(escaped));
    return json_stringn_nocheck(text, (size_t)(end - text));
}

/* Returns the escaped name. NULL: the text is malformed. */
static const char *entry_parse(const char *text, struct du_entry *ret_entry)
{
    uint64_t numbers[ENTRY_NUMBERS] = { 0 };

    for (size_t i = 0; i < ENTRY_NUMBERS - 1 || (i < ENTRY_NUMBERS && strchr(text + 1, '/')); i++)
        if (!(text = number_get(text, &numbers[i])))
            return NULL;
    *ret_entry = (struct du_entry){ .mode = (uint32_t)numbers[2],
                                    .uid = (uint32_t)numbers[3],
                                    .version = numbers[4],
                                    .data = numbers[5] };
    const uint64_t halves[] = { htobe64(numbers[0]), htobe64(numbers[1]) };
    memcpy(&ret_entry->gfid, halves, sizeof(ret_entry->gfid));
    return text + 1;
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
