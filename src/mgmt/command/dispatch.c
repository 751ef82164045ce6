/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/command/dispatch.h"

#include <string.h>

#include "mgmt/command/hints.h"
#include "mgmt/command/history.h"
#include "mgmt/feature.h"
#include "rpc/json_fields.h"

static struct command all_commands[COMMANDS_MAX];

static const struct command *row_named(const struct command *table, const char *name)
{
    for (const struct command *row = table; row && row->name; row++)
        if (strcmp(row->name, name) == 0)
            return row;
    return NULL;
}

static const struct command *command_of(const json_t *request)
{
    const struct command *row = NULL;

    for_each_feature(feature)
        row = row ?: row_named(feature->commands, field_text(request, "command"));
    return row;
}

const struct command *step_named(const char *name)
{
    const struct command *row = NULL;

    for_each_feature(feature)
        row = row ?: row_named(feature->steps, name);
    return row;
}

static json_t *run_unguarded(const json_t *request, void *glusterd)
{
    const struct command *command = command_of(request);
    json_t *reply = command->run(request, glusterd);

    if (!(command->flags & COMMAND_NOTED))
        return command->flags & COMMAND_HINTED ? hint_add(glusterd, request, reply) : reply;
    for_each_feature(feature)
        if (feature->command_done)
            feature->command_done(glusterd, request, reply);
    return history_note(glusterd, request, hint_add(glusterd, request, reply));
}

json_t *command_dispatch(const json_t *request, void *glusterd)
{
    const struct command *command = command_of(request);

    if (!command)
        return NULL;
    for_each_feature(feature)
        if (feature->guard && (command->flags & COMMAND_DROPS_DISK))
            return feature->guard(run_unguarded, request, glusterd);
    return run_unguarded(request, glusterd);
}

/* A second row of one name, or a second guard, would never run. */
static void commands_gather(void)
{
    unsigned count = 0, guards = 0;

    for_each_feature(feature) {
        guards += feature->guard != NULL;
        for (const struct command *step = feature->steps; step && step->name; step++)
            assert(step_named(step->name) == step);
        for (const struct command *row = feature->commands; row && row->name; row++) {
            assert(count + 1 < COMMANDS_MAX && !row_named(all_commands, row->name));
            all_commands[count++] = (struct command){ row->name, command_dispatch, row->flags };
        }
    }
    assert(guards <= 1);
}

const struct command *glusterd_commands(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, commands_gather);
    return all_commands;
}
