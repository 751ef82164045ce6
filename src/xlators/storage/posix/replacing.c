/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A slot has a name's hash, and a second in its low 16 bits. If another name takes it, only the
 * mark decides. */
#include "xlators/storage/posix/replacing.h"

#include <stdlib.h>

#include "fop/checksum.h"

enum {
    RECENT_S = 2,
    SECOND_BITS = 16,
};

static uint64_t entry_of(const struct call *call, const gfid_t *parent, const char *name)
{
    const uint64_t second = call->ctime_sec ?: (uint64_t)env_wallclock().tv_sec;

    return checksum_of(name, strlen(name), gfid_key(parent)) << SECOND_BITS | (uint16_t)second;
}

static _Atomic uint64_t *slot_of(struct posix *posix, uint64_t entry)
{
    return &posix->replacing[(entry >> SECOND_BITS) % ARRAY_SIZE(posix->replacing)];
}

void replacing_note(struct posix *posix, const struct call *call, const gfid_t *parent,
                    const char *name)
{
    const uint64_t entry = entry_of(call, parent, name);

    *slot_of(posix, entry) = entry;
}

bool replacing_is_recent(struct posix *posix, const struct call *call, const gfid_t *parent,
                         const char *name)
{
    const uint64_t entry = entry_of(call, parent, name), noted = *slot_of(posix, entry);

    return noted >> SECOND_BITS == entry >> SECOND_BITS &&
           abs((int16_t)(entry - noted)) <= RECENT_S;
}
