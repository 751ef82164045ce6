/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The commands of the lock operations, as they are on the wire. */
#pragma once

/* Of LK and INODELK. */
enum {
    LOCK_CMD_GET,
    LOCK_CMD_TRY,
    LOCK_CMD_WAIT
};

/* Of ENTRYLK. */
enum {
    ENTRY_CMD_WAIT,
    ENTRY_CMD_UNLOCK,
    ENTRY_CMD_TRY
};
