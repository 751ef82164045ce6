/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The one heal daemon of a server: a process without a volfile of its own, to which glusterd
 * attaches volumes (docs/spec/mortar-heal.md). */
#pragma once

#include "daemon/args.h"

bool heal_host_is_named(const struct args *args) nowait;
/* Takes the place of service_main, with the same argument. */
void heal_host_main(void *arg);
