/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps the definitions on this server's bricks current, whether or not the bricks run. */
#pragma once

#include "mgmt/glusterd.h"

/* definitions_stop must follow even if this fails. Outside that span, the others do nothing. */
must_check int definitions_start(struct glusterd *glusterd);
void definitions_stop(struct glusterd *glusterd);
/* After a change of the configuration. */
void definitions_wake(struct glusterd *glusterd) nowait;
/* The same, and waits until the bricks have it, but only briefly for a disk that hangs. */
void definitions_flush(struct glusterd *glusterd);
/* The same after the start of a brick, which may have got another disk. */
void definitions_renew(struct glusterd *glusterd, const char *path);
