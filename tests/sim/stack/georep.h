/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Geo-replication to a plain brick on MANAGER, over a link that is cut now and then. */
#pragma once

#include "clients.h"

/* Starts the session, or cuts its link. */
void georep_operate(struct app *app);
/* Waits until the secondary has every earlier change. */
void georep_await_checkpoint(void);
/* Waits until the secondary's staging directory has so many names. */
void georep_await_staged(unsigned count);
/* The secondary becomes equal, and has never lost a file that the volume has. */
void georep_check(struct app *app);
