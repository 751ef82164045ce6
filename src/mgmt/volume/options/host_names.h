/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Warns about the host names in a list of clients that have no address. */
#pragma once

#include <jansson.h>

/* Adds lines to the reply's notes. Waits briefly for the name service. */
void unknown_names_note(json_t *reply, const char *list);
