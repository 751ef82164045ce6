/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of `volume du`. */
#include "mgmt/feature.h"

#include "mgmt/features/du/du.h"

/* Without COMMAND_READS: names and sizes are not for anybody who can reach port 24007. */
static const struct command commands[] = {
    { "volume-du", volume_du, COMMAND_HINTED },
    { 0 },
};

const struct feature du_feature = {
    .commands = commands,
};
