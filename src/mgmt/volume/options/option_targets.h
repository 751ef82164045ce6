/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Options that name a file, directory or cipher. Scripts may set one before that exists, so a value
 * that does not work gets a warning. */
#pragma once

#include "mgmt/command/change.h"

/* For the value that change->volume has for this key: a string, or NULL. May wait. */
json_t *option_target_warning(struct change *change, const char *key);
command_fn is_directory_here;
