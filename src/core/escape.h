/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Writes bytes that a text must not contain as \xHH, and reads them back.
 *
 *     AUTO_FREE char *shown = escape(name, escape_controls); */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "core/auto.h"

/* The length of the UTF-8 character at text, or 0 if there is none. */
size_t utf8_decode(const char *text, uint32_t *ret_code) nowait;
bool name_is_utf8(const char *name) nowait;

/* How many bytes at text stay as they are. 0: the first one is escaped. */
typedef size_t escape_rule(const char *text);
/* Escapes control characters, which a terminal would obey, and what is not UTF-8. */
size_t escape_controls(const char *text) nowait;
/* The result is the caller's. NULL: no memory. */
char *escape(const char *text, escape_rule *rule) nowait;

bool begins_with_escape(const char *text) nowait;
/* Reads `length` bytes of text into a string of `size` bytes. Any other backslash stays. -EINVAL:
 * \x00. -ENAMETOOLONG. */
must_check int unescape(const char *text, size_t length, char *ret_bytes, size_t size) nowait;
