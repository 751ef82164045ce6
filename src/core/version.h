/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The release, and the commit that the program was built from. */
#pragma once

#include <stdio.h>

#define MORTAR_VERSION "0.10"

/* Abbreviated; "unknown" without a git checkout. Only the programs that print it link commit.c,
 * so a new commit recompiles one line and leaves the libraries and tests alone. */
extern const char version_commit[];

/* The text of --version. */
void version_print(FILE *out);
