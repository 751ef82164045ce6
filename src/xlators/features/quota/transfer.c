/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A transfer moves the charges of one subtree between counters, after a new limit or the rename of
 * a directory. Nothing else on the brick is read, and operations go on meanwhile.
 *
 * Each inode that was in the subtree at that moment is moved once, with the charge that it had
 * then. The transfer begins a generation, so every item resolves its limits again before it next
 * changes, and finds the transfer's root among them. That applies the transfer. A walk does the
 * same for the inodes that nobody changes.
 *
 * Whatever a transfer cannot get right, it leaves to a recount. Only the fiber frees one. */
#include <errno.h>
#include <stdlib.h>

#include "core/env.h"
#include "core/map.h"
#include "job/job.h"
#include "xlators/features/quota/ledger.h"

enum {
    TRANSFERS_MAX = 1024,
    TRANSFERRED_MAX = 500000, /* inodes, in all transfers */
};

struct transfer {
    TAILQ_ENTRY(transfer) link;
    gfid_t root;
    uint64_t generation;
    struct gfids gained, lost;
    bool is_new_limit, has_ended;
    struct map met;     /* by gfid; a bool: it is a directory that has to be listed */
    const bool *listed; /* the walk has passed the entries of `met` up to this one */
};

#define list_for_each(transfer, list)                                                              \
    for (struct transfer * (transfer) = TAILQ_FIRST(list); (transfer);                             \
         (transfer) = TAILQ_NEXT(transfer, link))

static void transfer_free(struct transfer *transfer)
{
    if (!transfer)
        return;
    gfids_fini(&transfer->gained);
    gfids_fini(&transfer->lost);
    map_clear(&transfer->met, NULL);
    free(transfer);
}

void transfers_free(struct ledger *ledger)
{
    for (struct transfer *one = TAILQ_FIRST(&ledger->transfers), *next; one; one = next) {
        next = TAILQ_NEXT(one, link);
        transfer_free(one);
    }
}

static size_t limit_count(const struct transfer *transfer)
{
    return transfer->gained.count + transfer->lost.count;
}

/* The gained ones come first. NULL: the limit has been removed, even if it was set again. */
static struct counter *counter_at_locked(const struct ledger *ledger,
                                         const struct transfer *transfer, size_t index)
{
    const size_t gained = transfer->gained.count;
    const gfid_t *gfid = index < gained ? &transfer->gained.list[index]
                                        : &transfer->lost.list[index - gained];
    struct counter *counter = counter_find_locked(ledger, gfid);

    return counter && counter->generation <= transfer->generation ? counter : NULL;
}

static void transfer_end_locked(struct ledger *ledger, struct transfer *transfer, bool is_complete)
{
    for (size_t i = 0; !transfer->has_ended && i < limit_count(transfer); i++) {
        struct counter *counter = counter_at_locked(ledger, transfer, i);
        if (!counter)
            continue;
        if (!is_complete)
            counter_invalidate_locked(ledger, counter);
        assert(counter->transfers > 0);
        counter->transfers--;
    }
    transfer->has_ended = true;
}

/* Returns whether the transfer meets the inode for the first time. */
static bool meet_locked(struct ledger *ledger, struct transfer *transfer, const gfid_t *gfid,
                        bool must_list)
{
    if (map_get(&transfer->met, gfid, sizeof(*gfid)))
        return false;
    bool *entry = ledger->transferred < TRANSFERRED_MAX
                      ? map_put(&transfer->met, gfid, sizeof(*gfid))
                      : NULL;
    if (!entry) {
        transfer_end_locked(ledger, transfer, false);
        return false;
    }
    *entry = must_list;
    ledger->transferred++;
    ledger->transferred_ever++;
    return true;
}

/* --- beginning -------------------------------------------------------------------------------- */

/* Gives the transfer the limits that only the first set has. Without `taken` they are recounted. */
static void limits_take_locked(struct ledger *ledger, const struct gfids *these,
                               const struct gfids *except, struct gfids *taken)
{
    for (size_t i = 0; i < these->count; i++) {
        struct counter *counter = counter_find_locked(ledger, &these->list[i]);
        if (!counter || gfids_contain(except, &these->list[i]))
            continue;
        if (counter_is_exact(counter))
            counter->provisional_ns = env_now_ns();
        if (taken && gfids_add(taken, &these->list[i]) == 0)
            counter->transfers++;
        else
            counter_invalidate_locked(ledger, counter);
    }
}

void transfer_begin_locked(struct ledger *ledger, const gfid_t *root, const struct gfids *from,
                           const struct gfids *to, bool is_new_limit)
{
    struct transfer *transfer = ledger->transfer_count < TRANSFERS_MAX
                                    ? calloc(1, sizeof(*transfer))
                                    : NULL;

    limits_take_locked(ledger, to, from, transfer ? &transfer->gained : NULL);
    limits_take_locked(ledger, from, to, transfer ? &transfer->lost : NULL);
    if (!transfer)
        return;
    transfer->root = *root;
    transfer->generation = ledger->generation;
    transfer->is_new_limit = is_new_limit;
    transfer->met = map_of(sizeof(bool));
    TAILQ_INSERT_TAIL(&ledger->transfers, transfer, link);
    ledger->transfer_count++;
    if (!is_new_limit)
        meet_locked(ledger, transfer, root, true);
    fcond_wake_all(&ledger->changed);
}

static bool has_other_limit_locked(const struct ledger *ledger, const struct gfids *these,
                                   const struct gfids *except)
{
    for (size_t i = 0; i < these->count; i++)
        if (!gfids_contain(except, &these->list[i]) && counter_find_locked(ledger, &these->list[i]))
            return true;
    return false;
}

static bool covers(const struct transfer *transfer, const struct gfids *limits)
{
    return !transfer->has_ended && gfids_contain(limits, &transfer->root);
}

/* Once a directory has entered or left its subtree, a transfer cannot tell what was there. */
void transfers_follow_locked(struct ledger *ledger, const gfid_t *dir, const struct gfids *from,
                             const struct gfids *to)
{
    list_for_each(transfer, &ledger->transfers) {
        if (covers(transfer, from) != covers(transfer, to))
            transfer_end_locked(ledger, transfer, false);
    }
    if (!has_other_limit_locked(ledger, from, to) && !has_other_limit_locked(ledger, to, from))
        return;
    ledger->generation++;
    transfer_begin_locked(ledger, dir, from, to, false);
}

/* --- moving charges --------------------------------------------------------------------------- */

bool transfers_have_root_locked(const struct ledger *ledger, const gfid_t *dir)
{
    gfid_t only = *dir;

    return transfers_cover_locked(ledger, &(struct gfids){ &only, 1 });
}

bool transfers_cover_locked(const struct ledger *ledger, const struct gfids *limits)
{
    list_for_each(transfer, &ledger->transfers) {
        if (covers(transfer, limits))
            return true;
    }
    return false;
}

/* Whether the inode has a name outside the subtree. With a limit, one that is under it. */
static bool has_outside_name(const struct transfer *transfer, const struct item *item,
                             const struct gfids *by_name, const gfid_t *limit)
{
    for (uint32_t i = 0; by_name && i < item->record.name_count; i++)
        if (!covers(transfer, &by_name[i]) && (!limit || gfids_contain(&by_name[i], limit)))
            return true;
    return false;
}

/* A recount includes an inode of the subtree only through its item, so after this. If it has done
 * so already, that was before the transfer, under the former limits. */
static void charge_move_locked(struct ledger *ledger, const struct transfer *transfer,
                               const struct item *item, const struct gfids *by_name)
{
    const bool is_recounted = ledger->is_recounting && item->recount == ledger->recount;
    /* The other names may have been under other limits when the transfer began. */
    const bool is_unsure = !transfer->is_new_limit && transfer->generation != ledger->generation &&
                           has_outside_name(transfer, item, by_name, NULL);

    for (size_t i = 0; i < limit_count(transfer); i++) {
        struct counter *counter = counter_at_locked(ledger, transfer, i);
        const int sign = i < transfer->gained.count ? 1 : -1;
        if (counter && is_unsure)
            counter_doubt_locked(ledger, counter);
        if (counter && !has_outside_name(transfer, item, by_name, &counter->limit.gfid))
            counter_charge_locked(ledger, counter, &item->record, sign, is_recounted ? sign : 0);
    }
}

void transfers_apply_locked(struct ledger *ledger, const struct item *item,
                            const struct gfids *by_name)
{
    assert(item->generation == ledger->generation);
    list_for_each(transfer, &ledger->transfers) {
        if (covers(transfer, &item->limits) &&
            meet_locked(ledger, transfer, &item->inode->gfid, S_ISDIR(item->record.type)))
            charge_move_locked(ledger, transfer, item, by_name);
    }
}

void transfers_skip_locked(struct ledger *ledger, const struct item *item)
{
    list_for_each(transfer, &ledger->transfers) {
        if (covers(transfer, &item->limits))
            meet_locked(ledger, transfer, &item->inode->gfid, false);
    }
}

/* --- the walk --------------------------------------------------------------------------------- */

struct walk {
    struct ledger *ledger;
    struct transfer *transfer;
};

static int inode_visit(void *arg, const gfid_t *gfid, bool was_repaired)
{
    __attribute__((cleanup(gfids_fini))) struct gfids limits = { 0 };
    const struct walk *walk = arg;
    struct ledger *ledger = walk->ledger;
    AUTO(item) item = item_get(ledger, gfid, false);

    const int ret = item ? item_limits(ledger, item, &limits) : -EIO;
    if (ret < 0)
        return ret;
    bool must_reread = was_repaired;
    {
        HOLD(&ledger->mutex);
        ledger->must_complete |= item->record.lacks_names;
        if (item->record.lacks_names || walk->transfer->has_ended)
            return -ECANCELED;
        must_reread |= item->record.is_estimate; /* that puts it on LIST_ESTIMATED */
    }
    if (must_reread)
        item_refresh(ledger, item, NULL, NULL);
    return 0;
}

/* A directory that cannot be opened may be in the middle of a rename or a removal. */
static int directory_visit(struct walk *walk, const gfid_t *dir)
{
    struct ledger *ledger = walk->ledger;
    const struct census_walker walker = { .is_cancelled = &ledger->is_stopping,
                                          .found = inode_visit,
                                          .arg = walk };

    int ret = census_list(ledger->census, dir, &walker);
    if (ret == -ENOENT)
        ret = name_changes_await(ledger) ?: census_list(ledger->census, dir, &walker);
    if (ret != -ENOENT)
        return ret;
    AUTO(item) item = item_get(ledger, dir, false);
    HOLD(&ledger->mutex);
    return item && !item->record.type ? 0 : ret;
}

/* false: there is none. With is_final, the transfer is then complete. */
static bool directory_next(const struct walk *walk, bool is_final, gfid_t *ret_dir)
{
    struct transfer *transfer = walk->transfer;

    HOLD(&walk->ledger->mutex);
    for (const bool *entry; (entry = map_next(&transfer->met, transfer->listed)) != NULL;) {
        transfer->listed = entry;
        if (*entry) {
            memcpy(ret_dir, map_key(&transfer->met, entry), sizeof(*ret_dir));
            return true;
        }
    }
    if (is_final)
        transfer_end_locked(walk->ledger, transfer, true);
    return false;
}

/* A name that a listing has missed was being changed, and that change applies the transfer. */
static int walk_step(struct walk *walk)
{
    gfid_t dir;

    int ret = inode_visit(walk, &walk->transfer->root, false);
    if (ret < 0)
        return ret;
    if (directory_next(walk, false, &dir))
        return directory_visit(walk, &dir);
    ret = name_changes_await(walk->ledger);
    return ret == 0 && directory_next(walk, true, &dir) ? directory_visit(walk, &dir) : ret;
}

/* NULL: the ledger stops. */
static struct transfer *transfer_await(struct ledger *ledger)
{
    HOLD(&ledger->mutex);
    while (!ledger->is_stopping && TAILQ_EMPTY(&ledger->transfers))
        fcond_wait(&ledger->changed, &ledger->mutex, "a subtree to count");
    return ledger->is_stopping ? NULL : TAILQ_FIRST(&ledger->transfers);
}

/* Transfers take turns, so that a small one does not wait for a large one. false: it has ended. */
static bool transfer_requeue(struct ledger *ledger, struct transfer *transfer, bool has_failed)
{
    HOLD(&ledger->mutex);
    if (has_failed)
        transfer_end_locked(ledger, transfer, false);
    TAILQ_REMOVE(&ledger->transfers, transfer, link);
    if (!transfer->has_ended) {
        TAILQ_INSERT_TAIL(&ledger->transfers, transfer, link);
        return true;
    }
    ledger->transfer_count--;
    ledger->transferred -= transfer->met.count;
    return false;
}

static void progress_show(struct ledger *ledger, struct job *job)
{
    static const struct job_type count_job = { "quota-count", .unit = "inodes" };
    HOLD(&ledger->mutex);

    if (!job_is_active(job))
        job_begin(job, &count_job, &(struct job_target){ 0 });
    job_progress(job, ledger->transferred, 0);
}

void transfers_run(struct ledger *ledger)
{
    JOB job = { 0 };

    for (struct walk walk = { .ledger = ledger }; (walk.transfer = transfer_await(ledger));) {
        progress_show(ledger, &job);
        if (transfer_requeue(ledger, walk.transfer, walk_step(&walk) < 0))
            continue;
        transfer_free(walk.transfer);
        job_end(&job);
    }
}
