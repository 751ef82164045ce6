/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Operations of FOP_IPC that translators of one graph send down to each other. protocol/server lets
 * none of them in.
 *
 * The journal of lock holders: sessions that may ask for their locks again after a restart of the
 * brick. Each is a key of xdata, its uuid as text; the values mean nothing. storage/posix keeps
 * them below .glusterfs/mortar/holders, and answers when that is on disk. IPC_PROXIED_* do the
 * same for the records of NFS clients' locks, below .glusterfs/mortar/proxied. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "fop/keys.h"

enum { IPC_HOLDERS_MAX = 4096 }; /* in the journal, and in one request */

static inline bool ipc_is_internal(int32_t op)
{
    return op >= IPC_HOLDER_ADD && op <= IPC_PROXIED_LIST;
}
