/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Geo-replication to a plain brick on MANAGER, over a link that is cut now and then. */
#pragma once

#include "clients.h"

/* Starts the session, or cuts its link. */
void georep_operate(struct app *app);
/* The secondary becomes equal, and has never lost a file that the volume has. */
void georep_check(struct app *app);
