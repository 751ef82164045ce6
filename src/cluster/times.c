/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/times.h"

#include <endian.h>
#include <string.h>

#include "fop/cluster_keys.h"
#include "fop/fop_codec.h"
#include "fop/keys.h"

struct sighting {
    const gfid_t *gfid;
    struct burst_times times;
};

/* The attributes after the change come last. Those before it may have a later ctime, which the
 * first stored times of an inode have replaced. */
static void note_stat(struct iatt *stat, void *arg)
{
    struct sighting *sighting = arg;

    if (gfid_equal(&stat->gfid, sighting->gfid))
        sighting->times = (struct burst_times){ ns_of(stat->mtime), ns_of(stat->ctime) };
}

void times_note_reply(struct burst_times *times, const gfid_t *gfid, struct fanout_leg *leg)
{
    struct sighting sighting = { .gfid = gfid };

    fop_reply_each_iatt(leg->op, &leg->reply, note_stat, &sighting);
    if (sighting.times.ctime_ns > times->ctime_ns)
        *times = sighting.times;
}

bool times_need_alignment(struct burst_times a, struct burst_times b)
{
    return MAX(a.ctime_ns, b.ctime_ns) - MIN(a.ctime_ns, b.ctime_ns) <= ALIGN_TIMES_MAX_NS &&
           memcmp(&a, &b, sizeof(a)) != 0;
}

int times_request_alignment(struct dict *xdata, struct burst_times own, struct burst_times wanted)
{
    const uint64_t words[] = { htobe64(own.mtime_ns), htobe64(wanted.mtime_ns),
                               htobe64(own.ctime_ns), htobe64(wanted.ctime_ns) };

    return dict_set_bytes(xdata, ALIGN_TIMES_KEY, words, sizeof(words));
}
