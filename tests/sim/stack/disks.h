/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The servers' disks, and what an administrator or an accident does to them directly. */
#pragma once

#include "hosts.h"

struct config;

/* Once for each process, instead of world_open. */
void disks_open(void);
/* First in each seed. */
void disks_begin(void);
const char *disk_path(unsigned host);
/* The working directory of the server's glusterd. */
const char *disk_work_path(unsigned host);

/* Makes every server's disk one of the pool's. Bricks then lie in directories on them, and the
 * functions below concern only the directory of VOLUME's brick. */
void disks_join_pool(struct config *config);
/* Valid until the next call. */
const char *disk_new_brick_path(unsigned host, const char *volume);

/* Puts in an empty disk. The brick must not be running. */
void disk_replace(unsigned host);
/* Takes a consistent copy with all xattrs and hard links, as from a snapshot. */
void disk_back_up(unsigned host);
/* Replaces the contents by the last backup. The brick must not be running. */
void disk_restore(unsigned host);
bool disk_is_restored(unsigned host);
/* Deletes a tree below the brick's root, as rm -r does. */
void disk_remove(unsigned host, const char *path);
