/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The fiber on each server that deletes what was discarded in the directories of its disks. The
 * names there are its whole state, so it continues after a restart. */
#pragma once

#include "mgmt/glusterd.h"

#define DISCARD_PREFIX ".discard-"

must_check int disk_worker_start(struct glusterd *glusterd);
