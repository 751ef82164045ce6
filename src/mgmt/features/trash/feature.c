/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of the trash. */
#include "mgmt/feature.h"

#include "mgmt/features/trash/trash.h"
#include "mgmt/process/services/services.h"

#define TRASH_OPTION "features.trash"
#define FILE_SIZE_OPTION "features.trash-max-filesize"

/* Only a volume whose trash GlusterFS has turned on keeps its default of 5 MB. */
static int check(struct change *change)
{
    const struct volume *before = change_original(change);
    struct volume *volume = change->volume;

    if (!before || !trash_is_on(volume) || volume_option(volume, FILE_SIZE_OPTION) ||
        (trash_is_on(before) && !volume_option(before, FILE_SIZE_OPTION)))
        return 0;
    return volume_set_option(volume, FILE_SIZE_OPTION, "1PB");
}

static const struct service_kind service = {
    .name = TRASH_SERVICE,
    .is_per_volume = true,
    .volfile_id = TRASH_VOLFILE_PREFIX "%v",
    .pid_file = "trash/%v.pid",
    .log_file = "%v-trash.log",
    .arguments = { "--process-name", TRASH_SERVICE },
    .is_wanted = trash_service_is_wanted,
};

static const struct command commands[] = {
    { "volume-trash", volume_trash, COMMAND_NOTED },
    { 0 },
};

static const struct command steps[] = {
    { 0 },
};

const struct feature trash_feature = {
    .commands = commands,
    .steps = steps,
    .check = check,
    .service = &service,
    .client_layers = trash_volgen_client,
    .volfile = trash_volfile,
    .survey = trash_survey,
    .report = trash_report,
    .findings = { trash_findings },
};
