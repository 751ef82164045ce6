/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/quarantine.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char digits[] = "0123456789abcdef";

const char *quarantine_reason_text(enum quarantine_reason reason)
{
    assert(reason < QUARANTINE_REASONS);
    return reason == QUARANTINE_REMOVED ? "removed" : "split-brain";
}

void quarantine_name_format(const struct quarantine_name *name, char text[QUARANTINE_NAME_SIZE])
{
    snprintf(text, QUARANTINE_NAME_SIZE, "%016llx.%s", (unsigned long long)name->id,
             quarantine_reason_text(name->reason));
}

int quarantine_name_parse(const char *text, struct quarantine_name *ret_name)
{
    if (strspn(text, digits) != QUARANTINE_ID_DIGITS || text[QUARANTINE_ID_DIGITS] != '.')
        return -EINVAL;
    for (enum quarantine_reason reason = 0; reason < QUARANTINE_REASONS; reason++) {
        if (strcmp(text + QUARANTINE_ID_DIGITS + 1, quarantine_reason_text(reason)) != 0)
            continue;
        *ret_name = (struct quarantine_name){ .id = strtoull(text, NULL, 16), .reason = reason };
        return 0;
    }
    return -EINVAL;
}

int quarantine_id_parse(const char *text, uint64_t *ret_id)
{
    if (strspn(text, digits) != QUARANTINE_ID_DIGITS || text[QUARANTINE_ID_DIGITS] != '\0')
        return -EINVAL;
    *ret_id = strtoull(text, NULL, 16);
    return 0;
}

/* The length of the printable UTF-8 character at `text`, or 0. */
static size_t printable_bytes(const unsigned char *text)
{
    static const uint32_t smallest[] = { 0, 0x20, 0xa0, 0x800, 0x10000 };
    size_t bytes = *text < 0x80 ? 1 : *text < 0xc0 ? 0 : *text < 0xe0 ? 2 : *text < 0xf0 ? 3 : 4;
    uint32_t code = bytes == 1 ? *text : *text & (0xffu >> bytes);

    for (size_t i = 1; i < bytes; i++) {
        if ((text[i] & 0xc0) != 0x80)
            return 0;
        code = code << 6 | (text[i] & 0x3f);
    }
    if (code < smallest[bytes] || code > 0x10ffff || code == '\\' || code == 0x7f ||
        (code >= 0xd800 && code <= 0xdfff) || code == 0xfffe || code == 0xffff)
        return 0;
    return bytes;
}

char *quarantine_path_escape(const char *path)
{
    char *text = malloc(4 * strlen(path) + 1), *end = text;

    if (!text)
        return NULL;
    for (const unsigned char *at = (const unsigned char *)path; *at;) {
        size_t bytes = printable_bytes(at);
        if (bytes == 0)
            end += sprintf(end, "\\x%02x", *at++);
        for (; bytes > 0; bytes--)
            *end++ = (char)*at++;
    }
    *end = '\0';
    return text;
}

static int name_unescape(const char *text, size_t bytes, char *name)
{
    for (const char *end = text + bytes; text < end; name++) {
        if (*text != '\\') {
            *name = *text++;
            continue;
        }
        if (text[1] != 'x' || strspn(text + 2, digits) < 2)
            return -EINVAL;
        *name = (char)strtoul((char[]){ text[2], text[3], '\0' }, NULL, 16);
        if (*name == '\0' || *name == '/')
            return -EINVAL;
        text += 4;
    }
    *name = '\0';
    return 0;
}

int quarantine_path_parse(const char *text, char **ret_path)
{
    if (*text != '/')
        return -EINVAL;
    AUTO_FREE char *path = calloc(1, strlen(text) + 1);
    if (!path)
        return -ENOMEM;
    for (char *end = path; *(text += strspn(text, "/")); end += strlen(end)) {
        size_t bytes = strcspn(text, "/");
        *end++ = '/';
        if (name_unescape(text, bytes, end) < 0 || strcmp(end, ".") == 0 || strcmp(end, "..") == 0)
            return -EINVAL;
        text += bytes;
    }
    *ret_path = TAKE(path);
    return 0;
}

const char *quarantine_path_below(const char *path, const char *directory)
{
    size_t bytes = strlen(directory);

    if (strncmp(path, directory, bytes) != 0 || (path[bytes] != '\0' && path[bytes] != '/'))
        return NULL;
    return path + bytes;
}
