/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Gives blocks their verdicts. Only this decides that a block has failed, with writers locked out
 * and past the page cache. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>

#include "core/env_fs.h"
#include "core/guards.h"
#include "xlators/features/bitrot/bitrot.h"

enum {
    PAGE_SPANS = TABLE_PAGE_SUMS / SPAN_BLOCKS,
};

struct examined *examined_new(void)
{
    void *memory = NULL;

    return posix_memalign(&memory, SUM_BLOCK_BYTES, sizeof(struct examined)) == 0 ? memory : NULL;
}

/* Whether it has read all that the file has of those blocks. One request, because O_DIRECT cannot
 * go on behind a short read. */
static bool blocks_read(int fd, uint8_t *data, uint64_t offset, size_t bytes)
{
    const struct iovec iov = { data, blocks_up_to(bytes) * SUM_BLOCK_BYTES };

    return env_preadv(fd, &iov, 1, offset) >= (ssize_t)bytes;
}

void span_fetch(struct file *file, uint64_t span, struct examined *ret_span)
{
    const uint64_t offset = span * SPAN_BYTES, size = file->state->size;
    const uint64_t end = MIN(size, (uint64_t)file->st.st_size);
    const size_t stored = MIN(end - MIN(end, offset), SPAN_BYTES);
    AUTO_FD direct = handle_open(&file->bitrot->home, &file->inode->gfid, O_RDONLY | O_DIRECT);
    const int fd = direct < 0 ? file->fd : direct;
    const bool is_read = stored == 0 || blocks_read(fd, ret_span->data, offset, stored);

    ret_span->bytes = (uint32_t)MIN(size - MIN(size, offset), SPAN_BYTES);
    ret_span->unreadable = 0;
    for (size_t at = 0; !is_read && at < stored; at += SUM_BLOCK_BYTES) {
        const size_t bytes = MIN(stored - at, SUM_BLOCK_BYTES);
        const struct iovec iov = { ret_span->data + at, SUM_BLOCK_BYTES };
        ssize_t got = env_preadv(fd, &iov, 1, offset + at);
        if (got == -EINVAL) /* the disk's sectors are larger */
            got = file_read_at(file->fd, iov.iov_base, bytes, offset + at);
        if (got >= (ssize_t)bytes)
            continue;
        memset(iov.iov_base, 0, SUM_BLOCK_BYTES);
        ret_span->unreadable |= UINT32_C(1) << (at / SUM_BLOCK_BYTES);
    }
    memset(ret_span->data + stored, 0, SPAN_BYTES - stored);
    for (size_t i = 0, at = 0; i < SPAN_BLOCKS; i++, at += SUM_BLOCK_BYTES)
        ret_span->found[i] = at < stored ? block_sum(ret_span->data + at, SUM_BLOCK_BYTES) : 0;
}

/* A page of the table that the disk cannot read is written again, and its blocks are left to the
 * other copies. */
static int page_replace(struct file *file, uint64_t span)
{
    const uint64_t first = span - span % PAGE_SPANS, blocks = blocks_up_to(file->state->size);
    uint32_t sums[TABLE_PAGE_SUMS];
    uint8_t marks[SPAN_BLOCKS];

    if (!file->bitrot->has_copies || !file_is_all_mine(file) || file->state->wrong_size)
        return -EIO;
    int ret = anchor_open(file, true);
    for (span = first; ret == 0 && span < first + PAGE_SPANS; span++) {
        ret = marks_get(file, span, marks);
        for (size_t i = 0; i < SPAN_BLOCKS; i++) {
            const bool is_used = span * SPAN_BLOCKS + i < MIN(blocks, file->state->anchor.covered);
            sums[(span - first) * SPAN_BLOCKS + i] = is_used ? SUM_NONE : 0;
            marks[i] = is_used && marks[i] != MARK_BAD ? MARK_DOUBTFUL : marks[i];
        }
        ret = ret ?: marks_put(file, span, marks, false);
    }
    return ret ?: marks_sync(file) ?: sums_put(file, first * SPAN_BLOCKS, TABLE_PAGE_SUMS, sums);
}

/* A block without a checksum gets that of its data. Returns the verdict of an earlier release. */
static int sums_expect(struct file *file, uint64_t span, const struct examined *examined,
                       uint32_t ret_sums[SPAN_BLOCKS])
{
    const struct watched *state = file->state;
    const uint64_t first = span * SPAN_BLOCKS;

    if (first < state->anchor.covered) {
        const int ret = sums_read(&state->anchor, state->table, first, SPAN_BLOCKS, ret_sums);
        if (ret != -EIO)
            return ret;
        return page_replace(file, span)
                   ?: sums_read(&state->anchor, state->table, first, SPAN_BLOCKS, ret_sums);
    }
    const int verdict = old_span_judge(&state->anchor.old, &state->old, span, examined->data,
                                       examined->bytes);
    for (size_t i = 0; i < SPAN_BLOCKS; i++)
        ret_sums[i] = verdict == BLOCK_GOOD && !(examined->unreadable >> i & 1) ? examined->found[i]
                                                                                : SUM_NONE;
    return verdict;
}

/* A passing read error must neither end a doubt nor pass for a mismatch. */
static enum block_mark mark_of(enum block_mark before, bool matches, bool is_unreadable,
                               bool is_doubted)
{
    if (matches && !is_unreadable)
        return MARK_NONE;
    if (before == MARK_DOUBTFUL || before == MARK_BAD)
        return before;
    return is_doubted ? MARK_DOUBTFUL : is_unreadable ? MARK_UNREADABLE : MARK_BAD;
}

static enum block_verdict verdict_of(enum block_mark mark, bool is_unreadable)
{
    if (mark == MARK_DOUBTFUL)
        return is_unreadable ? BLOCK_LOST_IN_DOUBT : BLOCK_DOUBTFUL;
    return mark == MARK_NONE ? BLOCK_GOOD : BLOCK_BAD;
}

/* Without another copy to ask, a doubtful block is what the disk has. If the checksums cannot be
 * stored, the marks stay for the next time. */
static void doubtful_accept(struct file *file, uint64_t span, struct examined *examined,
                            uint32_t sums[SPAN_BLOCKS])
{
    struct watched *state = file->state;
    uint32_t accepted = 0;

    for (size_t i = 0; i < SPAN_BLOCKS; i++)
        if (examined->report[i].verdict == BLOCK_DOUBTFUL) {
            sums[i] = examined->found[i];
            examined->report[i] = (struct block_report){ BLOCK_GOOD, sums[i] };
            accepted |= UINT32_C(1) << i;
        }
    examined->failed &= ~accepted;
    if (!accepted || state->wrong_size || anchor_open(file, true) < 0)
        return;
    const int ret = span * SPAN_BLOCKS < state->anchor.covered
                        ? sums_put(file, span * SPAN_BLOCKS, SPAN_BLOCKS, sums)
                    : state->anchor.old.kind == OLD_TABLE && !examined->failed
                        ? old_spans_release(&state->old, span, span + 1)
                        : -EAGAIN;
    for (size_t i = 0; ret == 0 && i < SPAN_BLOCKS; i++)
        examined->marks[i] = accepted >> i & 1 ? MARK_NONE : examined->marks[i];
}

static void detection_log(struct file *file, uint64_t block, enum block_mark mark)
{
    char gfid[UUID_TEXT_SIZE];

    guards_count(GUARD_CHECKSUM_MISMATCH);
    log_error(file->bitrot->xl, 0, "block %" PRIu64 " of gfid %s %s", block,
              gfid_format(&file->inode->gfid, gfid),
              mark == MARK_BAD ? "does not match its checksum" : "cannot be read");
}

/* A bad block must stay so after a crash, until what has replaced it is on disk. Those of a
 * doubted file are doubtful without a mark. */
static void marks_update(struct file *file, uint64_t span, const uint8_t before[SPAN_BLOCKS],
                         const uint8_t after[SPAN_BLOCKS])
{
    bool is_durable = false, acquits = false;
    unsigned detected = 0;

    if (memcmp(before, after, SPAN_BLOCKS) == 0)
        return;
    for (size_t i = 0; i < SPAN_BLOCKS; i++) {
        const bool is_new = before[i] == MARK_NONE && after[i] >= MARK_BAD;
        if (is_new && detected++ == 0)
            detection_log(file, span * SPAN_BLOCKS + i, after[i]);
        acquits |= before[i] == MARK_BAD && after[i] != MARK_BAD;
        is_durable |= before[i] != after[i] && after[i] >= MARK_BAD;
    }
    progress_note_bad(file->bitrot, detected);
    if (acquits && env_fsync(file->fd, false) < 0)
        return;
    (void)marks_put(file, span, after, is_durable || acquits); /* or they are in memory */
}

/* The checksum of a bad block lets a stale copy repair it. In a doubted file it may be too old. */
static void bad_sums_void(struct file *file, uint64_t span, const struct examined *examined,
                          uint32_t sums[SPAN_BLOCKS])
{
    bool changes = false;

    for (size_t i = 0; i < SPAN_BLOCKS; i++)
        if (examined->marks[i] == MARK_BAD && sums[i] != SUM_NONE) {
            sums[i] = SUM_NONE;
            changes = true;
        }
    if (changes && span * SPAN_BLOCKS < file->state->anchor.covered &&
        sums_put(file, span * SPAN_BLOCKS, SPAN_BLOCKS, sums) < 0) {
        file->state->doubts++;
        bounds_drop(file->bitrot, &file->inode->gfid);
    }
}

int span_examine(struct file *file, uint64_t span, struct examined *ret_span)
{
    const bool is_doubted = file->state->is_doubted;
    uint32_t sums[SPAN_BLOCKS];
    uint8_t before[SPAN_BLOCKS];

    assert(!file->lock.is_shared && file->lock.first <= span * SPAN_BLOCKS);
    assert(file->lock.end >= (span + 1) * SPAN_BLOCKS);
    span_fetch(file, span, ret_span);
    const int old_verdict = sums_expect(file, span, ret_span, sums);
    const int ret = MIN(old_verdict, 0) ?: marks_get(file, span, before);
    if (ret < 0)
        return ret;
    /* If a read error is all that speaks against an old checksum, no block is known to be bad. */
    const uint32_t unreadable = old_verdict == BLOCK_DOUBTFUL && ret_span->unreadable
                                    ? UINT32_MAX
                                    : ret_span->unreadable;
    ret_span->failed = 0;
    for (size_t i = 0; i < SPAN_BLOCKS; i++) {
        const bool is_used = i * SUM_BLOCK_BYTES < ret_span->bytes;
        const bool is_unreadable = is_used && (unreadable >> i & 1);
        const enum block_mark mark = mark_of(before[i], !is_used || sums[i] == ret_span->found[i],
                                             is_unreadable, is_doubted && old_verdict != BLOCK_BAD);
        const bool is_bad = is_unreadable || mark == MARK_BAD;
        const bool hides_sum = is_bad && (is_doubted || mark == MARK_DOUBTFUL);
        ret_span->marks[i] = (uint8_t)mark;
        ret_span->report[i] = (struct block_report){ verdict_of(mark, is_unreadable),
                                                     hides_sum ? SUM_NONE : sums[i] };
        ret_span->failed |= (uint32_t)(mark != MARK_NONE) << i;
    }
    if (!file->bitrot->has_copies)
        doubtful_accept(file, span, ret_span, sums);
    if (is_doubted)
        bad_sums_void(file, span, ret_span, sums);
    marks_update(file, span, before, ret_span->marks);
    return 0;
}

/* A recent write may not have reached the others yet, if its sender takes no lock. */
void span_outvote(struct file *file, uint64_t span, uint32_t blocks, struct examined *examined)
{
    char gfid[UUID_TEXT_SIZE];

    blocks &= ~examined->failed & (uint32_t)((UINT64_C(1) << blocks_up_to(examined->bytes)) - 1);
    if (!blocks || !file_is_at_rest(file->state))
        return;
    guards_count(GUARD_CHECKSUM_MISMATCH);
    progress_note_bad(file->bitrot, (unsigned)__builtin_popcount(blocks));
    log_error(file->bitrot->xl, 0, "block %" PRIu64 " of gfid %s differs from the other copies",
              span * SPAN_BLOCKS + (unsigned)__builtin_ctz(blocks),
              gfid_format(&file->inode->gfid, gfid));
    examined->failed |= blocks;
    for (size_t i = 0; i < SPAN_BLOCKS; i++)
        if (blocks >> i & 1)
            examined->report[i].verdict = BLOCK_BAD;
}

int marks_review(struct file *file, uint64_t first_span, uint64_t end_span)
{
    AUTO_FREE struct examined *examined = examined_new();
    int ret = examined ? 0 : -ENOMEM;

    for (uint64_t span = first_span; ret == 0 && (span = marks_find(file, span)) < end_span; span++)
        ret = span_examine(file, span, examined);
    return ret;
}
