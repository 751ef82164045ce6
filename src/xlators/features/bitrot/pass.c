/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Takes one file through what a scan or a scrub does. */
#include <errno.h>

#include "xlators/features/bitrot/bitrot.h"

enum {
    CONVERTED_BYTES = 1 << 20 /* by one step, for the pacer */
};

struct pass {
    struct bitrot *bitrot;
    struct inode *inode;
    unsigned flags;
    int matches; /* GlusterFS's signature */
    bool has_foreign, needs_sums, is_doubted, is_unclosed;
    uint64_t doubts, size;
};

static int pass_pace(const struct pass *pass, uint64_t bytes)
{
    const bool goes_on = pass->flags & PASS_IS_THROTTLED
                             ? sweep_pace(pass->bitrot, bytes, pass->flags & PASS_VERIFIES)
                             : !pass->bitrot->is_stopping;

    return goes_on ? 0 : -ECANCELED;
}

static int pass_look(struct file *file, void *arg)
{
    const struct watched *state = file->state;
    struct pass *pass = arg;

    pass->has_foreign = state->has_foreign;
    pass->needs_sums = file_needs_sums(file) && !state->wrong_size;
    pass->is_doubted = state->is_doubted;
    pass->is_unclosed = state->has_anchor && !state->anchor.has_size;
    pass->size = state->size;
    return 0;
}

static void foreign_hop(void *arg)
{
    struct pass *pass = arg;

    pass->matches = foreign_verify(pass->bitrot, &pass->inode->gfid);
}

static int foreign_end(struct file *file, void *arg)
{
    const struct pass *pass = arg;

    return (file->state->has_foreign ? foreign_remove(file, pass->matches == 0) : 0)
               ?: pass_look(file, arg);
}

static int convert_step(struct file *file, void *pass)
{
    return file_convert(file, NULL) ?: pass_look(file, pass);
}

/* A crash may have left checksums of bytes beyond the end. */
static int doubt_begin(struct file *file, void *arg)
{
    struct pass *pass = arg;

    pass->doubts = file->state->doubts;
    return pass_look(file, pass)
               ?: !pass->is_doubted ? 0
                                    : sums_zero(file, blocks_up_to(pass->size), UINT64_MAX);
}

/* Each block that does not match has its mark now. */
static int doubt_end(struct file *file, void *arg)
{
    const struct pass *pass = arg;
    struct watched *state = file->state;
    struct sums_anchor anchor = state->anchor;

    if (!state->is_doubted || state->doubts != pass->doubts)
        return state->is_doubted ? -EAGAIN : 0;
    int ret = marks_sync(file);
    if (ret < 0)
        return ret;
    anchor.run = file->bitrot->home.run;
    state->is_doubted = false;
    state->changes++;
    ret = anchor_store(file, anchor);
    state->is_doubted = ret < 0;
    bounds_drop(file->bitrot, &file->inode->gfid);
    return ret;
}

static int pass_verify(struct pass *pass)
{
    struct verifier verifier = { pass->bitrot, pass->inode, .is_direct = true };
    const int begun = pass->is_doubted ? inode_work(pass->bitrot, pass->inode, doubt_begin, pass)
                                       : 0;
    int ret = 0;

    const uint64_t end = spans_up_to(pass->size);
    while (ret == 0 && verifier.next < end) {
        verifier.end = end;
        if (!(pass->flags & PASS_VERIFIES))
            bounds_next(&verifier, end);
        while (ret == 0 && verifier.next < verifier.end)
            ret = verifier_step(&verifier) ?: pass_pace(pass, verifier.bytes);
        free(TAKE(verifier.buffer)); /* the first step has chosen its size */
    }
    if (ret < 0 || begun < 0 || !pass->is_doubted)
        return ret ?: begun;
    return inode_work(pass->bitrot, pass->inode, doubt_end, pass);
}

/* A scrub checks a file also if it cannot convert it. */
int file_pass(struct bitrot *bitrot, const gfid_t *gfid, unsigned flags)
{
    AUTO(inode) inode = inode_get(bitrot->xl->graph->inodes, gfid);
    struct pass pass = { .bitrot = bitrot, .inode = inode, .flags = flags };
    int ret = inode_work(bitrot, inode, pass_look, &pass) ?: pass_pace(&pass, PACER_ENTRY_BYTES);

    if (ret < 0)
        return ret;
    if (pass.has_foreign) {
        hop(pool_data(), foreign_hop, &pass);
        ret = MIN(pass.matches, 0) ?: inode_work(bitrot, inode, foreign_end, &pass);
    }
    while (ret == 0 && pass.needs_sums)
        ret = inode_work(bitrot, inode, convert_step, &pass)
                  ?: pass_pace(&pass, MIN(pass.size, CONVERTED_BYTES));
    if (ret != -ECANCELED && ((flags & PASS_VERIFIES) || pass.is_doubted))
        ret = pass_verify(&pass) ?: ret;
    if (ret == 0 && pass.is_unclosed && (flags & PASS_IS_THROTTLED))
        closer_note(bitrot, gfid, true);
    return ret;
}
