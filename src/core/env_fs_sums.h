/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which file systems have checksums of their own. */
#pragma once

/* Whether new files in this directory fail a read of changed data: ZFS, and btrfs unless that is
 * turned off for the mount or the directory. It blocks. */
bool env_fs_checks_data(int dir);
