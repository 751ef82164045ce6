/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/checksum.h"

#include <errno.h>
#include <xxhash.h>
#if defined(__x86_64__) && __has_include(<xxh_x86dispatch.h>)
#include <xxh_x86dispatch.h> /* redefines the names below */

/* The library chooses at its first call, without a lock. */
__attribute__((constructor)) static void instructions_choose(void)
{
    static const char long_enough[1024];
    volatile const uint64_t unused = XXH3_64bits(long_enough, sizeof(long_enough));

    (void)unused;
}
#endif

uint64_t checksum_of(const void *data, size_t bytes, uint64_t seed)
{
    return seed ? XXH3_64bits_withSeed(data, bytes, seed) : XXH3_64bits(data, bytes);
}

int checksum_of_payload(const struct payload *payload, uint64_t *ret_checksum)
{
    if (payload->segs == 1) {
        *ret_checksum = checksum_of(payload->iov[0].iov_base, payload->iov[0].iov_len, 0);
        return 0;
    }
    XXH3_state_t *state = XXH3_createState();
    if (!state)
        return -ENOMEM;
    XXH3_64bits_reset(state);
    for (uint32_t i = 0; i < payload->segs; i++)
        XXH3_64bits_update(state, payload->iov[i].iov_base, payload->iov[i].iov_len);
    *ret_checksum = XXH3_64bits_digest(state);
    XXH3_freeState(state);
    return 0;
}
