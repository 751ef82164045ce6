/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Small random trees with all kinds of objects. They share so few names that changes collide. */
#pragma once

#include <jansson.h>

/* Makes the directory if it is missing, and tries so many changes below it. */
void tree_change(const char *top, unsigned count);
/* By path below `top`, which is "": an object with "data", and all else that a restore must bring
 * back. "first" is the first name of the same inode. */
json_t *tree_describe(const char *top);
/* Fails the seed at the first difference. */
void tree_check(const char *top, const json_t *expected, const char *what);
