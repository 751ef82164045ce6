/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What each inode is charged, and to which limits. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#include "core/env.h"
#include "fop/shard_names.h"
#include "xlators/features/quota/ledger.h"

#define SETTLE_NS (600 * NS_PER_S) /* XFS trims its preallocations every five minutes */

enum {
    DEPTH_MAX = 4096, /* more ancestors than this are a cycle */
    SETTLING_MAX = 4096,
    SECTOR_BYTES = 512,
};

static bool is_open(struct inode *inode)
{
    HOLD(&inode->slots.mutex);
    return !LIST_EMPTY(&inode->fds);
}

/* Once a migration has unlinked its source, the target is charged for the file. */
static bool is_held(const struct item *item)
{
    return item->record.is_unlinked ? !item->record.is_linkto && is_open(item->inode)
                                    : item->record.is_sealed;
}

/* Its owners are not charged for it, but must not be able to fill it without limit. */
static bool is_written_in_trash(const struct item *item)
{
    if (!record_is_trashed(&item->record))
        return false;
    HOLD(&item->inode->slots.mutex);
    for (const struct fd *fd = LIST_FIRST(&item->inode->fds); fd; fd = LIST_NEXT(fd, of_inode))
        if ((fd->flags & O_ACCMODE) != O_RDONLY)
            return true;
    return false;
}

/* --- lists ------------------------------------------------------------------------------------ */

/* The caller has a reference to the inode, so the list's is never the last. */
static void list_set_locked(struct ledger *ledger, struct item *item, enum item_list list,
                            bool is_on)
{
    if (item->is_on[list] == is_on || (is_on && ledger->has_stopped))
        return;
    item->is_on[list] = is_on;
    if (is_on) {
        TAILQ_INSERT_TAIL(&ledger->lists[list], item, links[list]);
        ledger->lengths[list]++;
        inode_ref(item->inode);
    } else {
        TAILQ_REMOVE(&ledger->lists[list], item, links[list]);
        ledger->lengths[list]--;
        inode_unref(item->inode);
    }
}

/* The first item, referenced. It goes to the end of the list, or off it. */
static struct item *list_rotate(struct ledger *ledger, enum item_list list, bool stays)
{
    HOLD(&ledger->mutex);
    struct item *item = TAILQ_FIRST(&ledger->lists[list]);
    if (!item)
        return NULL;
    inode_ref(item->inode);
    list_set_locked(ledger, item, list, false);
    list_set_locked(ledger, item, list, stays);
    return item;
}

static size_t list_length(struct ledger *ledger, enum item_list list)
{
    HOLD(&ledger->mutex);
    return ledger->lengths[list];
}

void items_refresh(struct ledger *ledger, enum item_list list)
{
    for (size_t left = list_length(ledger, list); left > 0 && !ledger->is_stopping; left--) {
        AUTO(item) item = list_rotate(ledger, list, true);
        AUTO(item) loaded = item ? item_get(ledger, &item->inode->gfid, false) : NULL;
        item_refresh(ledger, loaded, NULL, NULL);
    }
}

void items_release(struct ledger *ledger, enum item_list list)
{
    for (struct item *item; (item = list_rotate(ledger, list, false)) != NULL;)
        item_put(item);
}

static bool is_charged_to(const struct item *item, const gfid_t *limit)
{
    struct quota_owner owner;

    if (!quota_owner_of(limit, &owner))
        return gfids_contain(&item->limits, limit);
    return owner.id == (owner.type == QUOTA_USER ? item->record.uid : item->record.gid);
}

uint64_t items_held_locked(const struct ledger *ledger, const gfid_t *limit)
{
    const bool is_owner = quota_owner_of(limit, NULL);
    const struct item *item;
    uint64_t bytes = 0;

    TAILQ_FOREACH(item, &ledger->lists[LIST_HELD], links[LIST_HELD])
    {
        if (is_charged_to(item, limit) &&
            (is_held(item) || (is_owner && is_written_in_trash(item))))
            bytes = quota_add(bytes, item->record.bytes);
    }
    return bytes;
}

/* --- loading ---------------------------------------------------------------------------------- */

void item_free(struct item *item)
{
    census_record_fini(&item->record);
    gfids_fini(&item->limits);
    fmutex_fini(&item->mutex);
    free(item);
}

void item_put(struct item *item)
{
    if (item)
        inode_unref(item->inode);
}

static struct item *item_of(struct ledger *ledger, const gfid_t *gfid)
{
    AUTO(inode) inode = inode_get(ledger->xl->graph->inodes, gfid);
    struct item *item = inode ? slot_get(&inode->slots, ledger->xl) : NULL;

    if (inode && !item) {
        struct item *fresh = calloc(1, sizeof(*fresh));
        if (!fresh)
            return NULL;
        fresh->inode = inode;
        fmutex_init(&fresh->mutex);
        item = slot_add(&inode->slots, ledger->xl, fresh);
        if (item != fresh)
            item_free(fresh);
    }
    if (item) {
        inode_retain(inode);
        inode_ref(inode);
    }
    return item;
}

int item_keep(struct ledger *ledger, const gfid_t *gfid, uint64_t bytes)
{
    AUTO(item) item = item_of(ledger, gfid);

    if (!item)
        return -ENOMEM;
    HOLD(&ledger->mutex);
    assert(!item->is_loaded);
    item->is_kept = true;
    item->record.bytes = bytes;
    list_set_locked(ledger, item, LIST_SETTLING, true);
    return 0;
}

static bool is_passed_locked(const struct ledger *ledger, const gfid_t *gfid)
{
    return ledger->is_recounting && memcmp(gfid, &ledger->cursor, sizeof(*gfid)) <= 0;
}

/* Returns whether only a walk of the tree can find all its names. */
static bool item_adopt(struct ledger *ledger, struct item *item, const struct census_record *record)
{
    HOLD(&ledger->mutex);
    const uint64_t charged = item->record.bytes;
    item->record = *record;
    if (item->is_kept && S_ISREG(record->type))
        item->record.bytes = charged;
    item->is_loaded = true;
    if (is_passed_locked(ledger, &item->inode->gfid))
        item->recount = ledger->recount;
    list_set_locked(ledger, item, LIST_UNRECORDED, record->lacks_names);
    return record->lacks_names && !ledger->is_completing;
}

static int item_load(struct ledger *ledger, struct item *item, bool is_new)
{
    struct census_record record = { .gfid = item->inode->gfid };

    FLOCK(&item->mutex);
    if (item->is_loaded)
        return 0;
    int ret = is_new ? 0 : census_read(ledger->census, &item->inode->gfid, &record);
    if (ret == 0 && item_adopt(ledger, item, &record))
        ledger_doubt(ledger, true);
    else if (ret == 0 && record.is_stray)
        ledger_doubt(ledger, false);
    return ret;
}

static bool item_is_loaded(struct ledger *ledger, const struct item *item)
{
    HOLD(&ledger->mutex);
    return item->is_loaded;
}

/* Takes no lock of a loaded item, so a cycle among directories cannot block it. */
struct item *item_get(struct ledger *ledger, const gfid_t *gfid, bool is_new)
{
    AUTO(item) item = item_of(ledger, gfid);

    if (item && (item_is_loaded(ledger, item) || item_load(ledger, item, is_new) == 0))
        return TAKE(item);
    ledger_doubt(ledger, false);
    return NULL;
}

/* --- the limits above an inode ---------------------------------------------------------------- */

static int gfids_add_all(struct gfids *to, const struct gfids *from)
{
    int ret = 0;

    for (size_t i = 0; ret == 0 && i < from->count; i++)
        ret = gfids_add(to, &from->list[i]);
    return ret;
}

static bool is_boundary_locked(const struct ledger *ledger, const gfid_t *dir)
{
    return counter_find_locked(ledger, dir) || transfers_have_root_locked(ledger, dir);
}

static int boundaries_add_locked(const struct ledger *ledger, const gfid_t *dir,
                                 struct gfids *limits)
{
    const int ret = is_boundary_locked(ledger, dir) ? gfids_add(limits, dir) : 0;

    return ret == 0 && gfid_is_root(dir) ? gfids_add(limits, &quota_whole_gfid) : ret;
}

/* Adds what a directory contributes. Returns 1 if its parent, then in *at, has more. */
static int ancestor_visit(struct ledger *ledger, const struct item *dir, struct gfids *limits,
                          gfid_t *at)
{
    HOLD(&ledger->mutex);
    if (!S_ISDIR(dir->record.type))
        return 0;
    if (dir->generation == ledger->generation)
        return gfids_add_all(limits, &dir->limits);
    int ret = boundaries_add_locked(ledger, at, limits);
    if (ret < 0 || dir->record.name_count == 0)
        return ret;
    *at = dir->record.names[0].parent;
    return 1;
}

static int ancestors_visit(struct ledger *ledger, gfid_t at, struct gfids *limits)
{
    int ret = 1;

    for (unsigned depth = 0; ret > 0 && depth < DEPTH_MAX; depth++) {
        AUTO(item) dir = item_get(ledger, &at, false);
        ret = dir ? ancestor_visit(ledger, dir, limits, &at) : -EIO;
    }
    return MIN(ret, 0);
}

static int own_limit_add(struct ledger *ledger, const struct census_record *record,
                         struct gfids *limits, uint64_t *ret_generation)
{
    HOLD(&ledger->mutex);
    *ret_generation = ledger->generation;
    return S_ISDIR(record->type) ? boundaries_add_locked(ledger, &record->gfid, limits) : 0;
}

/* The result is valid if ledger->generation is still *ret_generation. */
static int limits_resolve(struct ledger *ledger, const struct census_record *record,
                          struct gfids *limits, uint64_t *ret_generation)
{
    gfids_fini(limits);
    int ret = own_limit_add(ledger, record, limits, ret_generation);
    for (uint32_t i = 0; ret >= 0 && i < record->name_count; i++)
        if (i == 0 || !gfid_equal(&record->names[i].parent, &record->names[i - 1].parent))
            ret = ancestors_visit(ledger, record->names[i].parent, limits);
    return MIN(ret, 0);
}

static bool is_in_transfer(struct ledger *ledger, const struct gfids *limits)
{
    HOLD(&ledger->mutex);
    return transfers_cover_locked(ledger, limits);
}

/* Exchanges the item's limits for the given ones, unless those are outdated. */
static void limits_commit(struct ledger *ledger, struct item *item, struct gfids *limits,
                          const struct gfids *by_name, uint64_t generation)
{
    HOLD(&ledger->mutex);
    if (generation != ledger->generation)
        return;
    const struct gfids outdated = item->limits;
    item->limits = *limits;
    item->generation = generation;
    *limits = outdated;
    transfers_apply_locked(ledger, item, by_name);
}

static int item_resolve_once(struct ledger *ledger, struct item *item)
{
    __attribute__((cleanup(gfids_fini))) struct gfids limits = { 0 };
    const struct census_record *record = &item->record;
    AUTO_FREE struct gfids *by_name = NULL;
    uint64_t generation;

    int ret = limits_resolve(ledger, record, &limits, &generation);
    if (ret == 0 && record->name_count > 1 && is_in_transfer(ledger, &limits)) {
        by_name = calloc(record->name_count, sizeof(*by_name));
        ret = by_name ? 0 : -ENOMEM;
    }
    for (uint32_t i = 0; ret == 0 && by_name && i < record->name_count; i++)
        ret = ancestors_visit(ledger, record->names[i].parent, &by_name[i]);
    if (ret == 0)
        limits_commit(ledger, item, &limits, by_name, generation);
    for (uint32_t i = 0; by_name && i < record->name_count; i++)
        gfids_fini(&by_name[i]);
    return ret;
}

static bool item_is_resolved(struct ledger *ledger, const struct item *item)
{
    HOLD(&ledger->mutex);
    return item->generation == ledger->generation;
}

/* Makes item->limits current, as far as a caller without ledger->mutex can know. */
static int item_resolve(struct ledger *ledger, struct item *item)
{
    int ret = 0;

    while (ret == 0 && !item_is_resolved(ledger, item))
        ret = item_resolve_once(ledger, item);
    return ret;
}

int item_limits(struct ledger *ledger, struct item *item, struct gfids *ret_limits)
{
    FLOCK(&item->mutex);
    int ret = item_resolve(ledger, item);
    return ret < 0 ? ret : gfids_add_all(ret_limits, &item->limits);
}

/* --- changes ---------------------------------------------------------------------------------- */

static void limits_charge_locked(struct ledger *ledger, const struct gfids *limits,
                                 const struct census_record *record, int sign, int recount_sign)
{
    for (size_t i = 0; i < limits->count; i++) {
        struct counter *counter = counter_find_locked(ledger, &limits->list[i]);
        if (counter)
            counter_charge_locked(ledger, counter, record, sign, recount_sign);
    }
}

static void counters_move_locked(struct ledger *ledger, struct item *item,
                                 const struct census_record *next, const struct gfids *limits)
{
    const gfid_t *gfid = &item->inode->gfid;
    bool was_included = ledger->is_recounting && item->recount == ledger->recount;
    bool is_included = ledger->is_recounting && census_bucket_of(gfid) < ledger->horizon;

    is_included |= was_included;
    limits_charge_locked(ledger, &item->limits, &item->record, -1, -was_included);
    limits_charge_locked(ledger, limits, next, 1, is_included);
    if (is_included)
        item->recount = ledger->recount;
    if (is_included && !is_passed_locked(ledger, gfid))
        list_set_locked(ledger, item, LIST_AHEAD, true);
}

/* Bricks report no more blocks than the size needs, so only a sparse file's count can drift. */
static bool is_settling_locked(const struct ledger *ledger, const struct item *item)
{
    const struct census_record *record = &item->record;

    return S_ISREG(record->type) && !record->is_sharded && record->bytes < record->size &&
           !record->is_estimate && item->changed_ns &&
           env_now_ns() - item->changed_ns < SETTLE_NS &&
           (item->is_on[LIST_SETTLING] || ledger->lengths[LIST_SETTLING] < SETTLING_MAX);
}

static void lists_update_locked(struct ledger *ledger, struct item *item)
{
    list_set_locked(ledger, item, LIST_UNRECORDED, item->record.lacks_names);
    list_set_locked(ledger, item, LIST_HELD, is_held(item) || is_written_in_trash(item));
    list_set_locked(ledger, item, LIST_SETTLING, is_settling_locked(ledger, item));
    list_set_locked(ledger, item, LIST_ESTIMATED,
                    item->record.is_estimate && !item->record.is_sharded);
}

/* Exchanges the item's record and limits for the given ones. false: they are outdated. */
static bool item_commit(struct ledger *ledger, struct item *item, struct census_record *next,
                        struct gfids *limits, uint64_t generation)
{
    HOLD(&ledger->mutex);
    if (generation != ledger->generation || item->generation != generation)
        return false;
    counters_move_locked(ledger, item, next, limits);
    const struct census_record record = item->record;
    const struct gfids old_limits = item->limits;
    item->record = *next;
    item->frontier = 0;
    item->limits = *limits;
    *next = record;
    *limits = old_limits;
    transfers_skip_locked(ledger, item);
    if (S_ISDIR(record.type) && S_ISDIR(item->record.type))
        transfers_follow_locked(ledger, &item->inode->gfid, &old_limits, &item->limits);
    lists_update_locked(ledger, item);
    return true;
}

/* Takes the record. item->mutex is held. */
static void item_replace(struct ledger *ledger, struct item *item, struct census_record *next)
{
    struct gfids limits = { 0 };
    uint64_t generation = 0;
    int ret;

    do {
        ret = item_resolve(ledger, item);
        if (ret == 0)
            ret = limits_resolve(ledger, next, &limits, &generation);
    } while (ret == 0 && !item_commit(ledger, item, next, &limits, generation));
    if (ret < 0)
        ledger_doubt(ledger, false);
    gfids_fini(&limits);
    census_record_fini(next);
}

static bool name_equal(const struct census_name *a, const struct census_name *b)
{
    return b && a->hash == b->hash && gfid_equal(&a->parent, &b->parent);
}

static bool record_has_name(const struct census_record *record, const struct census_name *name)
{
    for (uint32_t i = 0; i < record->name_count; i++)
        if (name_equal(&record->names[i], name))
            return true;
    return false;
}

/* The item has the only record of the names that did not fit on the disk. */
static int names_merge(struct census_record *next, const struct census_record *known,
                       const struct census_name *gained, const struct census_name *lost)
{
    struct census_name *names = reallocarray(next->names, next->name_count + known->name_count + 1,
                                             sizeof(*names));

    if (!names)
        return -ENOMEM;
    next->names = names;
    const struct census_record recorded = *next;
    for (uint32_t i = 0; i < known->name_count; i++)
        if (!name_equal(&known->names[i], lost) && !record_has_name(&recorded, &known->names[i]))
            names[next->name_count++] = known->names[i];
    if (gained && !record_has_name(next, gained))
        names[next->name_count++] = *gained;
    return 0;
}

static void item_reread(struct ledger *ledger, struct item *item, const struct census_name *gained,
                        const struct census_name *lost)
{
    struct census_record next;
    int ret = census_read(ledger->census, &item->inode->gfid, &next);

    item->reads++;
    if (ret == 0 && (next.lacks_names || (next.is_unlinked && next.name_count == 0)))
        ret = names_merge(&next, &item->record, gained, next.is_unlinked ? NULL : lost);
    if (ret == 0)
        return item_replace(ledger, item, &next);
    census_record_fini(&next);
    ledger_doubt(ledger, false);
}

void item_refresh(struct ledger *ledger, struct item *item, const struct census_name *gained,
                  const struct census_name *lost)
{
    if (!item)
        return;
    FLOCK(&item->mutex);
    item_reread(ledger, item, gained, lost);
}

void item_created(struct ledger *ledger, struct item *item, const struct census_name *name,
                  const struct iatt *stat)
{
    struct census_record next = {
        .gfid = item->inode->gfid,
        .type = S_IFREG,
        .name_count = 1,
        .uid = stat->uid,
        .gid = stat->gid,
    };

    FLOCK(&item->mutex);
    bool is_plain = !item->record.type && stat->nlink == 1 && stat->size == 0 &&
                    stat->mode != (S_IFREG | S_ISVTX);
    next.names = is_plain ? malloc(sizeof(*next.names)) : NULL;
    if (!next.names)
        return item_reread(ledger, item, name, NULL);
    next.names[0] = *name;
    item_replace(ledger, item, &next);
}

bool item_reconsider(struct ledger *ledger, struct item *item)
{
    if (!item)
        return false;
    FLOCK(&item->mutex);
    const bool was_absent = !item->record.type;
    item_reread(ledger, item, NULL, NULL);
    return was_absent && item->record.type;
}

void item_unlinked(struct ledger *ledger, struct item *item, const struct census_name *name)
{
    if (!item)
        return;
    FLOCK(&item->mutex);
    const struct census_record *record = &item->record;
    if (record->name_count != 1 || record->lacks_names || !name_equal(record->names, name) ||
        is_open(item->inode))
        return item_reread(ledger, item, NULL, name);
    item->reads++;
    item_replace(ledger, item, &(struct census_record){ .gfid = record->gfid });
}

bool item_is_shard_locked(const struct item *item)
{
    gfid_t shards;

    return item->record.name_count > 0 && gfid_parse(SHARD_DIR_GFID, &shards) == 0 &&
           gfid_equal(&item->record.names[0].parent, &shards);
}

/* Only a file that looks fully allocated can have blocks that are not counted. */
static bool may_uncover(struct ledger *ledger, struct item *item, uint64_t offset, uint64_t end)
{
    const struct census_record *record = &item->record;

    HOLD(&ledger->mutex);
    const uint64_t frontier = item->frontier;
    item->frontier = MAX(frontier, end);
    return S_ISREG(record->type) && offset > frontier &&
           (record->is_sharded || (offset > record->size && record->bytes >= record->size));
}

/* XFS allocates ahead of a writer, and so does fallocate. A gap would turn those blocks into usage
 * that nobody has reserved. */
void item_extend(struct ledger *ledger, struct item *item, uint64_t offset, uint64_t end)
{
    __attribute__((cleanup(gfids_fini))) struct gfids limits = { 0 };

    if (!item || !may_uncover(ledger, item, offset, end) || item_limits(ledger, item, &limits) < 0)
        return;
    {
        HOLD(&ledger->mutex);
        const size_t directories = limits.count - gfids_contain(&limits, &quota_whole_gfid);
        if (directories == 0 && !ledger->owners.limits_bytes && !item_is_shard_locked(item))
            return;
    }
    offset /= quota_in_file(ledger->xl->state, 1);
    (void)census_trim(ledger->census, item->inode, offset); /* else they are counted */
}

/* Concurrent writes end in any order, and the largest figures are the latest. A fragment is charged
 * whole stripes until its commit. */
static bool item_grow(struct ledger *ledger, struct item *item, const struct iatt *stat)
{
    HOLD(&ledger->mutex);
    if (item->generation != ledger->generation)
        return false;
    struct census_record next = item->record;
    next.size = MAX(next.size, quota_in_file(ledger->xl->state, stat->size));
    next.bytes = MAX(next.bytes, quota_in_file(ledger->xl->state, stat->blocks * SECTOR_BYTES));
    next.is_estimate = quota_may_be_compressed(stat) || quota_in_file(ledger->xl->state, 1) > 1;
    counters_move_locked(ledger, item, &next, &item->limits);
    item->record = next;
    lists_update_locked(ledger, item);
    return true;
}

void item_written(struct ledger *ledger, struct item *item, uint64_t reads, const struct iatt *stat)
{
    if (!item)
        return;
    FLOCK(&item->mutex);
    {
        HOLD(&ledger->mutex);
        if (!stat)
            item->frontier = 0;
        if (item->record.is_sharded)
            return; /* it is charged when its size xattr changes */
        item->changed_ns = env_now_ns() + 1;
    }
    /* A read since the write began may have seen a later truncation. */
    if (!stat || !stat->mode || reads != item->reads || !item_grow(ledger, item, stat))
        item_reread(ledger, item, NULL, NULL);
}

/* --- recounts --------------------------------------------------------------------------------- */

enum inclusion {
    INCLUDED,
    NEEDS_ITEM,
    NEEDS_LIMITS,
};

/* An inode without an item has not changed since the record was read: LIST_AHEAD would hold it. */
static enum inclusion record_include(struct ledger *ledger, const struct census_record *record,
                                     const struct gfids *limits, uint64_t generation)
{
    HOLD(&ledger->mutex);
    AUTO(inode) inode = inode_find(ledger->xl->graph->inodes, &record->gfid);
    const struct item *item = inode ? slot_get(&inode->slots, ledger->xl) : NULL;

    if (record->lacks_names || record->is_estimate ||
        (item && (item->is_loaded || item->is_kept)) || transfers_cover_locked(ledger, limits))
        return NEEDS_ITEM;
    if (generation != ledger->generation)
        return NEEDS_LIMITS;
    limits_charge_locked(ledger, limits, record, 0, 1);
    ledger->cursor = record->gfid;
    return INCLUDED;
}

int record_recount(struct ledger *ledger, const struct census_record *record)
{
    __attribute__((cleanup(gfids_fini))) struct gfids limits = { 0 };
    enum inclusion inclusion = NEEDS_LIMITS;
    uint64_t generation;

    while (inclusion == NEEDS_LIMITS) {
        int ret = limits_resolve(ledger, record, &limits, &generation);
        if (ret < 0)
            return ret;
        inclusion = record_include(ledger, record, &limits, generation);
    }
    if (inclusion == INCLUDED)
        return 0;
    AUTO(item) item = item_get(ledger, &record->gfid, false);
    item_refresh(ledger, item, NULL, NULL);
    HOLD(&ledger->mutex);
    ledger->cursor = record->gfid;
    return item ? 0 : -EIO;
}
