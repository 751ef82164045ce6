/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/heal/heal_compare.h"

#include <endian.h>
#include <inttypes.h>

#include "cluster/heal/heal_daemon.h"
#include "core/guards.h"
#include "fop/bitrot_compare.h"
#include "graph/gate.h"

enum {
    SEEN_ENTRY_BYTES = 4096, /* what a look at an unchanged file counts for the pacer */
};

struct comparer {
    struct bitrot_span disputed; /* a file of the last batch, which the brick is yet to hear of */
    struct healer *healer;
    unsigned brick;
    block_repair_fn *repair;
    bool has_fragments;
    int64_t position; /* negative at first */
    struct span_digests own, other;
    bool is_suspect[DIGESTED_SPANS];
};

static int digests_get(const struct heal *heal, unsigned brick, struct span_digests *ret_digests)
{
    const struct dict_value *value = dict_get(heal_reply(heal, brick)->ipc.xdata, BITROT_DATA_KEY);

    if (!value || !value->data || value->bytes > sizeof(*ret_digests))
        return -EBADMSG;
    memset(ret_digests, 0, sizeof(*ret_digests));
    memcpy(ret_digests, value->data, value->bytes);
    return 0;
}

/* The sums of fragments say nothing about each other, so all their data is suspect. A brick without
 * sums for the file asks for a comparison itself once it has them. -ERANGE: the sizes differ. */
static int suspects_find(struct comparer *comparer, struct heal *heal, uint64_t first,
                         uint64_t *ret_next)
{
    const struct bitrot_span which = { heal->inode->gfid, htobe64(first) };
    const brick_set bricks = heal->cluster->data_bricks & heal->mortar;
    const struct span_digests *own = &comparer->own, *other = &comparer->other;
    AUTO(dict) xdata = dict_new();

    if (!xdata || dict_set_bytes(xdata, BITROT_BLOCKS_KEY, &which, sizeof(which)) < 0)
        return -ENOMEM;
    int ret = heal_send(heal, bricks, FOP_IPC, ipc, .op = BITROT_DIGESTS, .xdata = xdata);
    const brick_set known = legs_succeeded(heal->fan) & bricks;
    const brick_set without = legs_failed_with(heal->fan, -ENODATA) |
                              legs_failed_with(heal->fan, -EOPNOTSUPP);
    if (!(known & BRICK_BIT(comparer->brick)) || (bricks & ~known & ~without))
        return legs_failed_with(heal->fan, -ENOTCONN) ? -ENOTCONN : ret ?: -ENODATA;
    ret = digests_get(heal, comparer->brick, &comparer->own);
    memset(comparer->is_suspect, 0, sizeof(comparer->is_suspect));
    *ret_next = UINT64_MAX;
    for_each_brick(i, known) {
        ret = ret ?: digests_get(heal, i, &comparer->other);
        if (ret < 0 || (other->size != own->size && !comparer->has_fragments))
            return ret ?: -ERANGE;
        for (size_t j = 0; j < DIGESTED_SPANS; j++)
            comparer->is_suspect[j] |= other->digest[j] !=
                                       (comparer->has_fragments ? 0 : own->digest[j]);
        *ret_next = MIN(*ret_next, MAX(be64toh(other->next), first + DIGESTED_SPANS));
    }
    return 0;
}

/* A heal changes the file, so the next comparison has it again. A copied brick has all fragments
 * marked, although they are current. */
static int file_check_clean(const struct comparer *comparer, struct heal *heal)
{
    if (heal->present)
        return 0;
    const int ret = heal_inspect_all(heal);
    for_each_brick(i, ret == 0 ? heal->present : 0)
        if (heal->healer->ops->accuses(heal, i))
            return -EBUSY;
    return ret ?: !comparer->has_fragments && heal->healer->ops->is_needed(heal) ? -EBUSY : 0;
}

static void dispute_note(struct comparer *comparer, const struct heal *heal, const char *what)
{
    char gfid[UUID_TEXT_SIZE];

    comparer->disputed.gfid = heal->inode->gfid;
    guards_count(GUARD_CHECKSUM_MISMATCH);
    log_error(heal->xl, 0, "the copies of gfid %s match their checksums, but %s",
              gfid_format(&heal->inode->gfid, gfid), what);
}

static int file_compare(struct comparer *comparer, struct heal *heal)
{
    bool is_disputed = false;
    int ret = 0;

    for (uint64_t first = 0, next = 0; ret == 0 && first <= INT64_MAX / SPAN_BYTES; first = next) {
        ret = heal_must_yield(heal) ? -ECANCELED : suspects_find(comparer, heal, first, &next);
        heal_pace_entries(heal, 1);
        for (size_t i = 0; ret == 0 && i < DIGESTED_SPANS; i++) {
            if (!comparer->is_suspect[i])
                continue;
            ret = (heal_must_yield(heal) ? -ECANCELED : file_check_clean(comparer, heal))
                      ?: comparer->repair(heal, (first + i) * SPAN_BYTES, comparer->brick);
            is_disputed |= ret == -ENOTUNIQ;
            if (ret == -ENOTUNIQ || ret == -EIO || ret == -EBADMSG) /* bricks list the others */
                ret = 0;
            heal_pace_count(heal, SPAN_BYTES);
            heal_pace_entries(heal, 0);
        }
    }
    if (is_disputed)
        dispute_note(comparer, heal, "they differ, and too few agree to tell which is right");
    if (ret == -ERANGE && file_check_clean(comparer, heal) == 0)
        dispute_note(comparer, heal, "their sizes differ");
    return ret == -ENOTCONN || ret == -ECANCELED || ret == -ENOMEM ? ret : 0;
}

/* As a rule all bricks list a changed file. Fragments must be read, so one of them takes it. */
static bool is_ours(const struct comparer *comparer, const gfid_t *gfid)
{
    return !comparer->has_fragments ||
           gfid->bytes[sizeof(gfid->bytes) - 1] % comparer->healer->cluster->count ==
               comparer->brick;
}

/* Returns 1 if there are more. */
static int batch_compare(struct comparer *comparer, struct heal *root)
{
    AUTO(dict) xdata = dict_new();
    struct bitrot_span file;
    int64_t position, seen = 0;

    if (root->up != root->settings.all || !root->settings.is_enabled || heal_must_yield(root))
        return -ECANCELED;
    if (!xdata || (comparer->position >= 0 &&
                   dict_set_int(xdata, BITROT_POSITION_KEY, comparer->position) < 0))
        return -ENOMEM;
    if (!gfid_is_null(&comparer->disputed.gfid) &&
        dict_set_bytes(xdata, BITROT_BLOCKS_KEY, &comparer->disputed, sizeof(file)) < 0)
        return -ENOMEM;
    comparer->disputed.gfid = gfid_null;
    int ret = heal_send(root, BRICK_BIT(comparer->brick), FOP_IPC, ipc, .op = BITROT_CHANGED,
                        .xdata = xdata);
    const struct dict *reply = heal_reply(root, comparer->brick)->ipc.xdata;
    const struct dict_value *list = dict_get(reply, BITROT_BLOCKS_KEY);
    if (ret < 0 || dict_get_int(reply, BITROT_POSITION_KEY, &position) < 0)
        return ret;
    for (size_t at = 0; ret == 0 && list && list->data && at + sizeof(file) <= list->bytes;
         at += sizeof(file)) {
        AUTO(heal) heal = NULL;
        memcpy(&file, (const char *)list->data + at, sizeof(file));
        if (dict_get(reply, BITROT_IS_ALONE_KEY) || is_ours(comparer, &file.gfid))
            ret = heal_fork(root, &file.gfid, &heal) ?: file_compare(comparer, heal);
    }
    (void)dict_get_int(reply, BITROT_SEEN_KEY, &seen); /* it is only for the pace */
    heal_pace_count(root, (uint64_t)(uint32_t)seen * SEEN_ENTRY_BYTES);
    heal_pace_entries(root, 0);
    comparer->position = position;
    return ret ?: 1;
}

/* After a failure the brick asks again, and goes on with the same files. */
static void comparer_run(void *arg)
{
    AUTO_FREE struct comparer *comparer = arg;
    struct healer *healer = comparer->healer;

    for (int ret = 1; ret > 0;) {
        struct heal *root = NULL;
        graph_enter(healer->xl->graph);
        ret = heal_new(healer, &gfid_root, &root) ?: batch_compare(comparer, root);
        heal_free(root);
        graph_leave(healer->xl->graph);
    }
    HOLD(&healer->mutex);
    healer->is_comparing = false;
    healer->fibers--;
    fcond_wake_all(&healer->changed);
}

void heal_compare_start(const struct heal *root, unsigned brick, block_repair_fn *repair)
{
    struct healer *healer = root->healer;
    HOLD(&healer->mutex);

    if (healer->is_comparing || healer->is_stopping || !root->settings.is_daemon ||
        root->up != root->settings.all)
        return;
    struct comparer *comparer = malloc(sizeof(*comparer));
    if (!comparer)
        return;
    *comparer = (struct comparer){
        .healer = healer,
        .brick = brick,
        .repair = repair,
        .has_fragments = root->xl->type->children_hold == CHILDREN_HOLD_FRAGMENTS,
        .position = -1,
    };
    healer->is_comparing = fiber_start("comparer", comparer_run, comparer) == 0;
    healer->fibers += healer->is_comparing;
    if (!healer->is_comparing)
        free(comparer);
}
