/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Many files, for scenarios that count. The checker of histories does not know these files, so such
 * a scenario ends with bulk_verify. */
#pragma once

#include "../trace.h"
#include "steps.h"

/* The size, or in even seeds ten times that. */
unsigned scaled(unsigned size);
void set_option(const char *key, const char *value);
void switch_heal(bool is_on);
/* With one client, and one heal daemon that is disabled. */
void begin_unhealed(struct shape shape);
/* The rows of `volume heal VOLUME VERB VIEW`. */
json_t *heal_rows(const char *verb, const char *view);

extern unsigned bulk_directory; /* an object; at first the root */
/* Creates "bulkN" there, from N = `from` on, and writes so many bytes to each. */
void bulk_create(unsigned from, unsigned count, uint64_t bytes);
/* Puts such files in a stopped brick's root as another program would, in its index and blaming a
 * brick. Those that exist get the blame in addition. With -1, they are clean. */
void bulk_plant(unsigned brick, unsigned from, unsigned count, int blamed);
/* Heals, and compares the bricks. */
void bulk_verify(void);

void counting_begin(void);
/* Fails the seed if a count is above its limit. */
void at_most(uint64_t count, uint64_t limit, const char *what);
