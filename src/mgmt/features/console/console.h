/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The read-only web console (docs/guide/console.md). It is a setting of this server alone, so it
 * can be turned on without a majority.
 *
 *     console.c      the command, the stored settings, the listener
 *     routes.c       the pages in web/ and the JSON that they fetch; access.c says who gets what
 *     charts.c       the history behind the charts, from the counters that traffic.c collects
 */
#pragma once

#include "mgmt/glusterd.h"

#define CONSOLE_DEFAULT_ADDRESS "127.0.0.1:24080"

/* Sets glusterd->console, and starts it if it was on. A console that cannot listen is logged, and
 * is no error. Needs glusterd->events. */
must_check int console_open(struct glusterd *glusterd);
/* Stops serving, and refuses further commands. */
void console_stop(struct glusterd *glusterd);
/* Once no command can run. */
void console_close(struct glusterd *glusterd) nowait;

/* The command "console" of docs/management.md. */
command_fn console_command;
