/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `volume recover`: rebuilds a volume from the definitions on its bricks. */
#pragma once

#include "rpc/command.h"

command_fn volume_recover;
