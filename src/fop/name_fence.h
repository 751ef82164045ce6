/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A request that must run under an entry lock of its sender. Bricks release such a lock when its
 * connection ends, while requests may wait for the next connection. */
#pragma once

/* xdata of any request: a directory's gfid, followed by a lock owner. The brick replies ENOTCONN
 * and changes nothing unless that owner of this client holds an entry lock on the directory. */
#define NAME_FENCE_KEY "mortar.name-fence"
