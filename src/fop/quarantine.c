/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/quarantine.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/escape.h"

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

static size_t kept_bytes(const char *text)
{
    uint32_t code;

    utf8_decode(text, &code);
    return code == '\\' || code == 0xfffe || code == 0xffff ? 0 : escape_controls(text);
}

char *quarantine_path_escape(const char *path)
{
    return escape(path, kept_bytes);
}

static int name_unescape(const char *text, size_t bytes, char *name)
{
    for (size_t i = 0; i < bytes; i++)
        if (text[i] == '\\' && (text[i + 1] != 'x' || strspn(text + i + 2, digits) < 2))
            return -EINVAL;
    return unescape(text, bytes, name, bytes + 1) < 0 || strchr(name, '/') ? -EINVAL : 0;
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
