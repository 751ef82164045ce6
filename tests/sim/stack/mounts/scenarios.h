/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The FUSE bridge under the model of Linux. */
#pragma once

#include "../scenarios/scenarios.h"

extern const struct scenario mount_scenarios[], mount_crash_scenarios[], range_scenarios[];

/* kept.c, lost_locks.c, mappings.c, names.c */
void mount_kept_pages_run(void);
void mount_lost_lock_run(void);
void mount_mapped_rows_run(void);
void mount_shared_memory_run(void);
void mount_names_run(void);
void crash_names_run(void);
/* crashes/ */
void crash_appends_run(void);
void crash_files_run(void);
void crash_held_image_run(void);
void crash_image_run(void);
void crash_locks_run(void);
