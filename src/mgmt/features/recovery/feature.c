/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of recovery from the bricks. */
#include "mgmt/feature.h"

#include "mgmt/config/records/served.h"
#include "mgmt/features/recovery/brick_record.h"
#include "mgmt/features/recovery/recover.h"
#include "mgmt/features/recovery/writer.h"

static void brick_started(struct glusterd *glusterd, const struct volume *volume, const char *path)
{
    if (!volume_is_snapshot(volume))
        definitions_renew(glusterd, path);
}

static void wake(struct glusterd *glusterd, const struct config *now)
{
    (void)now;
    definitions_wake(glusterd);
}

static const struct command commands[] = {
    { "volume-recover", volume_recover, COMMAND_NOTED },
    { 0 },
};

static const struct command steps[] = {
    { "brick-record", brick_record_here, COMMAND_READS },
    { 0 },
};

const struct feature recovery_feature = {
    .commands = commands,
    .steps = steps,
    .settle = definitions_flush,
    .brick_started = brick_started,
    .start = definitions_start,
    .wake = wake,
    .stop = definitions_stop,
};
