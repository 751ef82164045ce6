/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bitrot detection: no fault or write makes a block bad, and rot on one replica is repaired. */
#pragma once

#include "clients.h"

void bitrot_operate(struct app *app);
void bitrot_check(struct app *app);
