/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Reads the entries of a directory on a brick. It blocks, so use it inside hop.
 *
 *     struct dir_reader reader = { .fd = fd };
 *     for (const struct dirent64 *entry; (entry = dir_reader_next(&reader));)
 *         ...
 *     return reader.error;
 */
#pragma once

#include <dirent.h>
#include <stddef.h>

struct dir_reader {
    int fd; /* borrowed; or the error of its open, which becomes `error` */
    int error;
    size_t at, bytes;
    alignas(struct dirent64) char buffer[4096];
};

/* Skips "." and "..". NULL: the end, or an error. The entry is valid until the next call. */
const struct dirent64 *dir_reader_next(struct dir_reader *reader);
