/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A size that the disk has changed. Clients see the recorded one, and the file gets it back before
 * its next change or repair. Lost blocks then fail their checksums. */
#include <errno.h>
#include <inttypes.h>

#include "fop/fop_codec.h"
#include "xlators/features/bitrot/bitrot.h"

static int resize(int fd, const void *size)
{
    return env_ftruncate(fd, *(const uint64_t *)size);
}

/* One mark in each span that has lost data is enough to have it examined. */
int size_restore(struct file *file, void *unused)
{
    struct watched *state = file->state;
    const uint64_t size = state->size;
    char gfid[UUID_TEXT_SIZE];

    (void)unused;
    if (state->wrong_size == SIZE_IS_RIGHT)
        return 0;
    assert(file_is_all_mine(file) && state->has_anchor);
    int ret = 0;
    uint8_t marks[SPAN_BLOCKS];
    for (uint64_t block = (uint64_t)file->st.st_size / SUM_BLOCK_BYTES, end = blocks_up_to(size);
         ret == 0 && block < end && (block = sums_find(state, block, end)) < end;
         block += SPAN_BLOCKS - block % SPAN_BLOCKS) {
        ret = marks_get(file, block / SPAN_BLOCKS, marks);
        marks[block % SPAN_BLOCKS] = marks[block % SPAN_BLOCKS] ?: MARK_UNREADABLE;
        if (ret == 0)
            (void)marks_put(file, block / SPAN_BLOCKS, marks, false); /* or a scrub does */
    }
    ret = ret ?: file_mend(file, resize, &size);
    if (ret < 0)
        return ret;
    file->st.st_size = (off_t)size;
    state->wrong_size = SIZE_IS_RIGHT;
    log_info(file->bitrot->xl, 0, "gfid %s has its %" PRIu64 " bytes again",
             gfid_format(&file->inode->gfid, gfid), size);
    return 0;
}

static int data_search(struct file *file, void *ret_has_data)
{
    const uint64_t end = blocks_up_to(file->state->size);

    *(bool *)ret_has_data = sums_find(file->state, 0, end) < end;
    return 0;
}

/* Attributes may be older or newer than a running change, so only the lock settles a difference. */
enum wrong_size size_correct(struct bitrot *bitrot, struct inode *inode, struct iatt *stat)
{
    FILE_USE file = { .bitrot = bitrot, .inode = inode };
    const struct watched *state = slot_get(&inode->slots, bitrot->xl);
    const bool is_known = state && state->is_loaded && !state->wrong_size &&
                          (state->size == stat->size || state->changing > 0);
    bool has_data = false;

    if (!fiber_self()) { /* a worker must not wait for the lock */
        const enum wrong_size known = state ? state->wrong_size : SIZE_IS_RIGHT;
        stat->size = known ? state->size : stat->size;
        return known;
    }
    if (!is_known && file_work(&file, NULL, NULL) < 0)
        return SIZE_IS_RIGHT;
    const enum wrong_size wrong = is_known ? SIZE_IS_RIGHT : file.state->wrong_size;
    if (wrong)
        stat->size = file.state->size;
    if (stat->blocks == 0 && stat->size > 0 && file_enter(&file, NO_BLOCK) == 0 &&
        file_run(&file, data_search, &has_data) == 0 && has_data)
        stat->blocks = 1; /* or tar takes it for one hole, and reads nothing */
    return wrong;
}

static enum wrong_size stat_correct(struct bitrot *bitrot, struct iatt *stat, bool loads)
{
    if (!stat || !S_ISREG(stat->mode) || gfid_is_null(&stat->gfid))
        return SIZE_IS_RIGHT;
    AUTO(inode) inode = (loads ? inode_get : inode_find)(bitrot->xl->graph->inodes, &stat->gfid);
    if (!inode || (!loads && !slot_get(&inode->slots, bitrot->xl)))
        return SIZE_IS_RIGHT;
    return size_correct(bitrot, inode, stat);
}

/* Clients cache the size in any reply. */
enum wrong_size reply_correct(struct bitrot *bitrot, enum fop op, void *reply, bool loads)
{
    struct iatt *before = fop_reply_prestat(op, reply);
    struct iatt *stat = fop_reply_poststat(op, reply) ?: fop_reply_stat(op, reply);
    const uint64_t stored = stat ? stat->size : 0;
    const bool is_new = op == FOP_CREATE || op == FOP_MKNOD || op == FOP_PUT;
    /* A cut inside a block makes the read of that block fail. */
    const enum wrong_size wrong = stat_correct(bitrot, stat,
                                               loads || (!is_new && stored % SUM_BLOCK_BYTES == 0));

    if (wrong && before && before->size == stored)
        before->size = stat->size;
    return wrong;
}

/* The anchor comes with the entry, which saves opening each file. */
static void entry_correct(struct bitrot *bitrot, struct dirent_entry *entry)
{
    const struct dict_value *value = dict_get(entry->dict, SUMS_XATTR);
    struct sums_anchor anchor;

    if (!value)
        return;
    if (entry->stat && value->data && sums_anchor_decode(value->data, value->bytes, &anchor) == 0)
        stat_correct(bitrot, entry->stat,
                     entry->stat->blocks == 0
                         ? entry->stat->size > 0 || anchor.size > 0
                         : anchor.has_size && anchor.size != entry->stat->size);
    dict_remove(entry->dict, SUMS_XATTR);
}

int bitrot_readdirp(struct xlator *xl, struct call *call, const struct readdirp_args *in,
                    struct readdirp_reply *out)
{
    struct readdirp_args asking = *in;
    AUTO(dict) xdata = asking.xdata = dict_copy(in->xdata);

    if (!xdata || dict_set_int(xdata, SUMS_XATTR, 0) < 0)
        return -ENOMEM;
    const int ret = fop_readdirp(first_child(xl), call, &asking, out);
    for (struct dirent_entry *entry = ret < 0 ? NULL : out->entries.first; entry;
         entry = entry->next)
        entry_correct(xl->state, entry);
    return ret;
}
