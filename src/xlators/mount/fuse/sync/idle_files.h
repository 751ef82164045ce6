/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Syncs open files that have changed and then rested, as Linux writes back dirty pages. Otherwise a
 * crash fails a program for a write that it made long ago, such as QEMU's to UEFI variables. */
#pragma once

#include "xlators/mount/fuse/state/state.h"

/* A chore. */
uint64_t idle_files_sync(struct fuse *fuse);
