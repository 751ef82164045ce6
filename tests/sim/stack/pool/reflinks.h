/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Disks that can clone files, as schedules and recovery points demand. The clones are copies. */
#pragma once

/* Set before run_begin. */
extern bool disks_can_clone;
