/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Commands whose feature is not in this version. What asks about it hears that there is none, as
 * ever: monitoring does so each minute. What is wrong with a command itself is said as ever, too
 * (spec/cli.md 8.4, 10, 12, 14), and then what it needs. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/commands/change.h"
#include "mgmt/commands/commands.h"

/* Marked, so that who wants XML gets some even where the command has no XML of its own. */
static json_t *absent(json_t *error)
{
    if (json_object_set_new(error, "absent", json_true()) < 0)
        log_debug("mgmt", 0, "out of memory: the reply will be text instead of XML");
    return error;
}

#define NEEDS(what)                                                                                \
    absent(command_error(-1, ERROR_MANAGEMENT, what ", which this version does not have"))

json_t *geo_replication(const json_t *request, void *arg)
{
    (void)request, (void)arg;
    return NEEDS("Geo-replication needs a changelog on the bricks");
}
