/* SPDX-License-Identifier: LGPL-2.1-or-later */
#pragma once

/* IPC: everything that the brick has acknowledged is on disk before a successful reply. An error
 * says nothing about any one file, so the sender then syncs its files one by one. */
enum {
    SYNC_ALL = 0x4d6f0901
};
