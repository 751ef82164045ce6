/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A copy can be wrong and still match: its disk has lost a write with its sum, or damaged it before
 * it had one. So after a scrub or a conversion, the heal daemon compares the files that have
 * changed with their other copies. This keeps its position, and gives it digests. */
#include <errno.h>
#include <fcntl.h>

#include "core/age.h"
#include "fop/bitrot_compare.h"
#include "fop/holes.h"
#include "xlators/features/bitrot/bitrot.h"

enum {
    SAVED_BUCKETS = 1024,
    POSITION_BITS = 20, /* of the bucket. The others tell the rounds apart */
    READ_SPANS = 32,
};

/* --- the files -------------------------------------------------------------------------------- */

void comparing_begin_locked(struct bitrot *bitrot)
{
    if (!bitrot->has_copies || bitrot->home.fs_has_sums)
        return;
    bitrot->progress.comparing = 1;
    bitrot->comparisons++;
}

bool copies_need_comparing(struct bitrot *bitrot)
{
    HOLD(&bitrot->mutex);

    return bitrot->progress.comparing && !bitrot->is_paused && bitrot->has_copies;
}

struct position {
    uint32_t round, bucket;
    uint64_t since_s;
    bool is_alone;
};

/* After a dispute the next comparison has the same files again, so it lasts until they agree. */
static void comparing_end_locked(struct bitrot *bitrot)
{
    struct progress *progress = &bitrot->progress;

    if (!progress->has_new_dispute) {
        progress->disputed = gfid_null;
        progress->compared_s = progress->scrubbed_s;
        progress->is_alone &= bitrot->needs_scan || bitrot->is_scanning;
    }
    progress->comparing = progress->has_new_dispute = 0;
}

/* Returns whether it is time to save the progress. */
static bool position_advance(struct bitrot *bitrot, const struct dict *request,
                             struct position *ret_position)
{
    struct progress *progress = &bitrot->progress;
    struct bitrot_span disputed;
    int64_t done = 0;
    HOLD(&bitrot->mutex);
    const uint64_t before = progress->comparing, had_dispute = progress->has_new_dispute;

    if (before && bitrot_span_get(request, &disputed) == 0) {
        progress->disputed = disputed.gfid;
        progress->has_new_dispute = 1;
    }
    if (before && dict_get_int(request, BITROT_POSITION_KEY, &done) == 0 &&
        done >> POSITION_BITS == bitrot->comparisons)
        progress->comparing = (uint64_t)(done & ((1 << POSITION_BITS) - 1)) + 1;
    if (progress->comparing > CENSUS_BUCKETS)
        comparing_end_locked(bitrot);
    *ret_position = (struct position){
        .round = bitrot->comparisons,
        .bucket = progress->comparing ? (uint32_t)progress->comparing - 1 : CENSUS_BUCKETS,
        .since_s = progress->compared_s * NS_PER_S > wallclock_ns() ? 0 : progress->compared_s,
        .is_alone = progress->is_alone,
    };
    return before / SAVED_BUCKETS != progress->comparing / SAVED_BUCKETS ||
           (before && !progress->comparing) || had_dispute != progress->has_new_dispute;
}

struct selection {
    const struct sums_home *home;
    struct census_batch batch;
    uint64_t since_s;
    struct writer files;
};

/* The ctime is that of the backing file, which the closing of its anchor sets. */
static void select_hop(void *arg)
{
    struct selection *selection = arg;
    struct stat st;

    for (size_t i = 0; i < selection->batch.count; i++) {
        const struct census_record *record = &selection->batch.records[i];
        AUTO_FD fd = S_ISREG(record->type) && !record->is_linkto
                         ? handle_open(selection->home, &record->gfid, O_PATH)
                         : -1;
        if (fd < 0 || env_fstat(fd, &st) < 0 || st.st_size == 0 ||
            st.st_ctim.tv_sec + 1 < (int64_t)selection->since_s)
            continue;
        writer_gfid(&selection->files, &record->gfid);
        writer_u64(&selection->files, 0);
    }
}

int changed_serve(struct bitrot *bitrot, const struct ipc_args *in, struct ipc_reply *out)
{
    struct selection selection = { .home = &bitrot->home };
    const struct writer *files = &selection.files;
    struct position at;

    if (position_advance(bitrot, in->xdata, &at))
        progress_save(bitrot);
    if (at.bucket == CENSUS_BUCKETS || !copies_need_comparing(bitrot))
        return 0;
    selection.since_s = at.since_s;
    int ret = census_scan(bitrot->census, &at.bucket, CENSUS_BUCKETS, &selection.batch);
    if (ret == 0)
        hop(pool_default(), select_hop, &selection);
    out->xdata = dict_new();
    if (ret == 0 && (!out->xdata || !writer_ok(files)))
        ret = -ENOMEM;
    if (ret == 0 && files->used > 0)
        ret = dict_set_bytes(out->xdata, BITROT_BLOCKS_KEY, files->data, (uint32_t)files->used);
    ret = ret ?: dict_set_int(out->xdata, BITROT_SEEN_KEY, (int64_t)selection.batch.count);
    if (ret == 0 && at.is_alone)
        ret = dict_set_int(out->xdata, BITROT_IS_ALONE_KEY, 1);
    census_batch_fini(&selection.batch);
    writer_fini(&selection.files);
    return ret
               ?: dict_set_int(out->xdata, BITROT_POSITION_KEY,
                               (int64_t)at.round << POSITION_BITS | at.bucket);
}

/* --- their digests ---------------------------------------------------------------------------- */

struct digesting {
    uint64_t first; /* span */
    struct span_digests out;
};

static uint64_t digest_of(uint32_t sums[SPAN_BLOCKS])
{
    const size_t bytes = SPAN_BLOCKS * sizeof(*sums);

    for (size_t i = 0; i < SPAN_BLOCKS; i++)
        sums[i] = htobe32(sums[i]);
    return is_zeros(sums, bytes) ? 0 : checksum_of(sums, bytes, 0) | 1;
}

static int spans_digest(struct file *file, void *arg)
{
    const struct watched *state = file->state;
    struct digesting *digesting = arg;
    const uint64_t spans = spans_up_to(state->size), first = MIN(digesting->first, spans);
    const uint64_t end = MIN(first + DIGESTED_SPANS, spans);
    uint32_t sums[READ_SPANS * SPAN_BLOCKS];

    if (state->anchor.covered != SUMS_COVER_ALL)
        return -ENODATA;
    for (uint64_t span = first, count; span < end; span += count) {
        count = MIN(end - span, READ_SPANS);
        const int ret = sums_read(&state->anchor, state->table, span * SPAN_BLOCKS,
                                  count * SPAN_BLOCKS, sums);
        if (ret < 0)
            return ret;
        for (size_t i = 0; i < count; i++)
            digesting->out.digest[span - first + i] = htobe64(digest_of(sums + i * SPAN_BLOCKS));
    }
    const uint64_t next = sums_find(state, end * SPAN_BLOCKS, spans * SPAN_BLOCKS) / SPAN_BLOCKS;
    digesting->out.size = htobe64(state->size);
    digesting->out.next = htobe64(next < spans ? next : UINT64_MAX);
    return file_is_at_rest(state) ? 0 : -EBUSY;
}

int digests_serve(struct bitrot *bitrot, const struct ipc_args *in, struct ipc_reply *out)
{
    AUTO_FREE struct digesting *digesting = calloc(1, sizeof(*digesting));
    struct bitrot_span span;

    if (bitrot_span_get(in->xdata, &span) < 0)
        return -EINVAL;
    AUTO(inode) inode = inode_get(bitrot->xl->graph->inodes, &span.gfid);
    FILE_USE file = { .bitrot = bitrot, .inode = inode };
    out->xdata = dict_new();
    if (!inode || !digesting || !out->xdata)
        return -ENOMEM;
    digesting->first = be64toh(span.number);
    return file_enter(&file, NO_BLOCK)
               ?: file_run(&file, spans_digest, digesting)
               ?: dict_set_bytes(out->xdata, BITROT_DATA_KEY, &digesting->out,
                                 (uint32_t)without_trailing_zeros(&digesting->out,
                                                                  sizeof(digesting->out)));
}
