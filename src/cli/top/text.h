/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Names from clients as text that a terminal shows and does not obey. It depends on LC_CTYPE. */
#pragma once

#include <stddef.h>

/* Each byte that is not part of a visible character becomes \xHH. The result is the caller's.
 * NULL: no memory. */
char *text_printable(const char *text);

/* These take printable text, and count the terminal's columns. */
size_t text_width(const char *text);
/* The bytes of its longest start that fits. */
size_t text_head_bytes(const char *text, size_t width);
/* Its longest end that fits. */
const char *text_tail(const char *text, size_t width);
