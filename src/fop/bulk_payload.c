/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/bulk_payload.h"

#include <strings.h>

#include "core/offload.h"
#include "fop/checksum.h"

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
    int ret;
};

static void hash_job(void *arg)
{
    struct hash_job *job = arg;

    job->ret = checksum_of_payload(job->payload, &job->checksum);
}

/* Without memory the label matches nothing, so the payload takes the main connection. */
struct payload_label payload_label_of(const struct payload *payload, uint64_t number)
{
    struct hash_job job = { .payload = payload };

    offload(OFFLOAD_HASH, payload->bytes, hash_job, &job);
    return (struct payload_label){ number, payload->bytes, job.checksum };
}

bool payload_matches(const struct payload *payload, const struct payload_label *label)
{
    struct hash_job job = { .payload = payload };

    if (payload->bytes != label->bytes)
        return false;
    offload(OFFLOAD_HASH, payload->bytes, hash_job, &job);
    return job.ret == 0 && job.checksum == label->checksum;
}
