/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* File names and other arbitrary bytes as JSON strings, which must be UTF-8.
 *
 *     json_object_set_new(file, "path", name_to_json(path));
 *
 * A byte that is not part of a UTF-8 character becomes \xHH. So does a backslash that would look
 * like such an escape, and nothing else changes. Replacing every \xHH with its byte therefore
 * restores the name. Escape once, where the bytes first enter JSON. */
#pragma once

#include <jansson.h>

#include "core/auto.h"

/* The result is the caller's. NULL: out of memory. */
json_t *name_to_json(const char *name) nowait;
/* The same for a message that contains names. */
json_t *message_to_json(const char *format, ...) printf_like(1, 2) nowait;
