/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of the trash. */
#include "mgmt/feature.h"

#include "mgmt/command/support.h"
#include "mgmt/features/trash/trash.h"
#include "mgmt/process/services/services.h"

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
    { "trash-supported", supported_here, COMMAND_READS },
    { 0 },
};

const struct feature trash_feature = {
    .commands = commands,
    .steps = steps,
    .service = &service,
    .client_layers = trash_volgen_client,
    .volfile = trash_volfile,
    .survey = trash_survey,
    .report = trash_report,
    .findings = { trash_findings },
};
