/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bitrot detection: no fault or write makes a block bad, and rot on one replica is repaired. */
#pragma once

#include "clients.h"

/* In half of the seeds, the volume gets its checksums only later. */
void bitrot_begin(void);
void bitrot_operate(struct app *app);
void bitrot_check(struct app *app);
/* Signs all files, and then damages the first block of each on that brick. */
void bitrot_damage(unsigned brick);
/* Changes with the contents of any table of that brick. */
uint64_t bitrot_tables_digest(unsigned brick);
/* Waits until no file is in doubt. Returns the blocks that have been found bad so far. */
long long bitrot_await_passes(void);
/* Scrubs, and waits until no block is bad. */
void bitrot_await_repair(void);
