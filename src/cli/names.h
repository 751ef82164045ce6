/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Names, bricks, numbers and whole lines as people type them, checked before glusterd sees them.
 *
 *     char why[NAME_WHY_BYTES];
 *     ret = brick_parse("server1:/bricks//one/", true, &brick, why);   // "server1:/bricks/one"
 *
 * Whatever the text: 0, or -EINVAL with the line to be shown (spec/cli.md 2), which may be empty:
 * then the usage says enough. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "core/auto.h"

enum {
    VOLUME_NAME_BYTES_MAX = 256,
    NAME_WHY_BYTES = 8192, /* the longest word that a line shows is cut */
};

must_check int volume_name_check(const char *name, char why[NAME_WHY_BYTES]) nowait;
/* *ret_brick is the caller's: without double slashes, and none at the end. is_new: other servers
 * must find its host too. */
must_check int brick_parse(const char *word, bool is_new, char **ret_brick,
                           char why[NAME_WHY_BYTES]) nowait;
/* The host of a brick means every server its own. */
bool host_is_loopback(const char *host, size_t bytes) nowait;
/* A name as RFC 1123 has it, or an address. */
bool host_is_standard(const char *host, size_t bytes) nowait;
/* Digits and nothing else; -ERANGE. */
must_check int number_parse(const char *text, uint64_t *ret_number) nowait;

/* The index of what word means in a NULL-ended list: an exact match, or the only one that begins
 * so; -ENOENT. */
must_check int word_choose(const char *word, const char *const *choices) nowait;
/* Cuts line at blanks outside of quotes, in place. *ret_words is the caller's, its words point into
 * line; NULL is behind the last. Their count, or -ENOMEM. */
must_check int line_split(char *line, char ***ret_words) nowait;
