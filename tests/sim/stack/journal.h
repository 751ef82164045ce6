/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The change journal: what differs between a look at the volume and its final state is in the
 * records since then, unless the feed says that some are lost. */
#pragma once

#include "clients.h"

void journal_operate(struct app *app);
void journal_check(struct app *app);
