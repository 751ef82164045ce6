/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "brick/dir_reader.h"

#include <string.h>

#include "core/env.h"

static bool refill(struct dir_reader *reader)
{
    const ssize_t bytes = reader->fd < 0
                              ? reader->fd
                              : env_getdents(reader->fd, reader->buffer, sizeof(reader->buffer));

    reader->at = 0;
    reader->bytes = bytes < 0 ? 0 : (size_t)bytes;
    reader->error = bytes < 0 ? (int)bytes : 0;
    return bytes > 0;
}

const struct dirent64 *dir_reader_next(struct dir_reader *reader)
{
    while (reader->at < reader->bytes || refill(reader)) {
        const struct dirent64 *entry = (const void *)(reader->buffer + reader->at);

        reader->at += entry->d_reclen;
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            return entry;
    }
    return NULL;
}
