/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/bulk_payload.h"

#include <strings.h>
#define XXH_INLINE_ALL /* the state is on the stack, so its layout must be this header's */
#include <xxhash.h>

#include "core/offload.h"

const char *const bulk_modes[] = { "off", "auto", "always", NULL };

enum bulk_mode bulk_mode_of(const char *text)
{
    for (enum bulk_mode mode = 0; text && bulk_modes[mode]; mode++)
        if (strcasecmp(text, bulk_modes[mode]) == 0)
            return mode;
    return BULK_AUTO;
}

uint64_t payload_number_next(void)
{
    static _Atomic uint64_t latest;

    return ++latest;
}

struct hash_job {
    const struct payload *payload;
    uint64_t checksum;
};

static void hash_job(void *arg)
{
    struct hash_job *job = arg;
    const struct payload *payload = job->payload;
    XXH3_state_t state;

    XXH3_64bits_reset(&state);
    for (uint32_t i = 0; i < payload->segs; i++)
        XXH3_64bits_update(&state, payload->iov[i].iov_base, payload->iov[i].iov_len);
    job->checksum = XXH3_64bits_digest(&state);
}

struct payload_label payload_label_of(const struct payload *payload, uint64_t number)
{
    struct hash_job job = { payload, 0 };

    offload(OFFLOAD_HASH, payload->bytes, hash_job, &job);
    return (struct payload_label){ number, payload->bytes, job.checksum };
}

bool payload_matches(const struct payload *payload, const struct payload_label *label)
{
    return payload->bytes == label->bytes &&
           payload_label_of(payload, label->number).checksum == label->checksum;
}
