/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A session's lines in the authorized_keys of the account that runs this program. */
#pragma once

#include <jansson.h>
#include <limits.h>
#include <stdio.h>

#include "core/auto.h"

#define LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

/* A new array of public keys, one from each line. NULL: bad input. */
json_t *keys_read(FILE *in);
/* Makes those keys run the agent of that volume for that primary. With NULL, removes all keys that
 * do. Every other line stays as it is. `path` is filled in for a message. */
must_check int keys_change(const char *volume, const char *primary, const json_t *keys,
                           char path[PATH_MAX]);
