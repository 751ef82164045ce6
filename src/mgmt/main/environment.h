/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What glusterd's children inherit. They must act alike whether systemd or a login shell has
 * started glusterd. Variables that an administrator sets for hooks or curl stay. */
#pragma once

#include "core/auto.h"

/* Call it before the first thread starts. */
must_check int environment_clean(void);
