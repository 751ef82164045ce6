/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The difference between two JSON values (docs/spec/mortar-pool.md).
 *
 *     json_auto_t *patch = patch_between(old, new);
 *     ret = patch_apply(old, patch, &same_as_new);
 *
 * Neither changes its arguments, and results share parts with them. */
#pragma once

#include <jansson.h>

#include "core/auto.h"

/* Owned. NULL: no memory. */
json_t *patch_between(json_t *from, json_t *to) nowait;
/* The patch is hostile input, nested no deeper than command_parse allows. -EBADMSG, -ENOMEM. */
must_check int patch_apply(json_t *from, const json_t *patch, json_t **ret_to) nowait;
