/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/features/index/blames.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "fop/cluster_keys.h"
#include "fop/fragments.h"
#include "xlators/features/index/index.h"

/* No question can leave out an entry with this bit. */
#define ALWAYS (UINT64_C(1) << BLAMES_IDS_MAX)
/* A dispersed set's marks name no brick. One of these ids stands in until a client says which are
 * stale: the first while the entry is merely in use. */
#define BUSY_ID "?"
#define STALE_ID "!"

void blames_init(struct blames *blames)
{
    pthread_mutex_init(&blames->mutex, NULL);
    blames->entries = map_of(sizeof(uint64_t));
}

void blames_fini(struct blames *blames)
{
    map_clear(&blames->entries, NULL);
    for (unsigned i = 0; i < blames->id_count; i++)
        free(blames->ids[i]);
    pthread_mutex_destroy(&blames->mutex);
}

/* --- bricks as bits --------------------------------------------------------------------------- */

/* 0: nothing has blamed it yet. */
static uint64_t bit_find_locked(struct blames *blames, const char *id, size_t length)
{
    for (unsigned i = 0; i < blames->id_count; i++)
        if (strncmp(blames->ids[i], id, length) == 0 && blames->ids[i][length] == '\0')
            return UINT64_C(1) << i;
    return 0;
}

static uint64_t bit_make_locked(struct blames *blames, const char *id, size_t length)
{
    const uint64_t bit = bit_find_locked(blames, id, length);

    if (bit)
        return bit;
    if (blames->id_count == BLAMES_IDS_MAX)
        return ALWAYS;
    blames->ids[blames->id_count] = strndup(id, length);
    return blames->ids[blames->id_count] ? UINT64_C(1) << blames->id_count++ : ALWAYS;
}

static uint64_t bits_of_ids(struct blames *blames, const char *ids,
                            uint64_t (*bit_of)(struct blames *, const char *, size_t))
{
    uint64_t bits = 0;

    for (ids += strspn(ids, " "); *ids; ids += strspn(ids, " ")) {
        const size_t length = strcspn(ids, " ");
        bits |= bit_of(blames, ids, length);
        ids += length;
    }
    return bits;
}

/* --- what marks say --------------------------------------------------------------------------- */

/* The bits of all words of a dispersed set's dirty mark. */
static uint64_t fragment_mark_of(const struct index *index, const struct dict *marks)
{
    const struct dict_value *mark = index->watch64 ? dict_get(marks, FRAGMENT_DIRTY_XATTR) : NULL;
    uint64_t all = 0, word;

    for (size_t at = 0; mark && mark->data && at + sizeof(word) <= mark->bytes;
         at += sizeof(word)) {
        memcpy(&word, (const char *)mark->data + at, sizeof(word));
        all |= be64toh(word);
    }
    return all;
}

static bool fragment_mark_is_stale(uint64_t mark)
{
    return mark % DIRTY_RUNNING >= DIRTY_PENDING;
}

bool blames_show_stale(const struct index *index, const struct dict *marks)
{
    const struct dict_value *value;
    const char *key;

    for (uint32_t i = 0; (key = dict_at(marks, i, &value)); i++)
        if (value->data && watch_is_pending(index, key) && !watch_is_zero(value))
            return true;
    return fragment_mark_is_stale(fragment_mark_of(index, marks));
}

/* Adds the bricks that these marks blame to *raised, and the others that they name to *zero. */
static void marks_read_locked(struct index *index, const struct dict *marks, uint64_t *raised,
                              uint64_t *zero)
{
    const uint64_t fragment_mark = fragment_mark_of(index, marks);
    const struct dict_value *value;
    const char *key;

    if (fragment_mark)
        *raised |= bit_make_locked(&index->blames,
                                   fragment_mark_is_stale(fragment_mark) ? STALE_ID : BUSY_ID, 1);
    if (fragment_mark % DIRTY_RUNNING >= DIRTY_OUTDATED) /* it may be in split-brain */
        *raised |= ALWAYS;
    for (uint32_t i = 0; (key = dict_at(marks, i, &value)); i++) {
        if (!value->data || !watch_is_pending(index, key))
            continue;
        const bool has_prefix = strncmp(key, MARKS_PREFIX, strlen(MARKS_PREFIX)) == 0;
        const char *id = has_prefix ? key + strlen(MARKS_PREFIX) : key;
        if (watch_is_zero(value))
            *zero |= bit_find_locked(&index->blames, id, strlen(id));
        else
            *raised |= bit_make_locked(&index->blames, id, strlen(id));
    }
}

/* --- the entries ------------------------------------------------------------------------------ */

static void untrack_most_blamed_locked(struct blames *blames)
{
    unsigned counts[BLAMES_IDS_MAX + 1] = { 0 }, most = 0;
    uint64_t *bits;

    map_each(&blames->entries, bits) {
        for (uint64_t rest = *bits; rest; rest &= rest - 1)
            counts[__builtin_ctzll(rest)]++;
    }
    for (unsigned i = 0; i < ARRAY_SIZE(counts); i++)
        most = counts[i] > counts[most] ? i : most;
    blames->untracked |= UINT64_C(1) << most;
    for (uint64_t *next = map_next(&blames->entries, NULL); (bits = next);) {
        next = map_next(&blames->entries, bits);
        *bits &= ~blames->untracked;
        if (*bits == 0)
            map_remove(&blames->entries, bits);
    }
}

static void entry_change_locked(struct blames *blames, const gfid_t *gfid, uint64_t cleared,
                                uint64_t raised)
{
    raised &= ~blames->untracked;
    uint64_t *bits = raised ? map_put(&blames->entries, gfid, sizeof(*gfid))
                            : map_get(&blames->entries, gfid, sizeof(*gfid));
    if (!bits) {
        blames->untracked |= raised;
        return;
    }
    const uint64_t stale = ~bit_find_locked(blames, BUSY_ID, 1);
    blames->stale_count -= (*bits & stale) != 0;
    *bits = (*bits & ~cleared) | raised;
    blames->stale_count += (*bits & stale) != 0;
    if (*bits == 0)
        map_remove(&blames->entries, bits);
    while (blames->entries.count > BLAMES_ENTRIES_MAX)
        untrack_most_blamed_locked(blames);
}

static void note(struct index *index, const gfid_t *gfid, const struct dict *marks, bool are_sums,
                 const char *stale_ids)
{
    struct blames *blames = &index->blames;
    uint64_t raised = 0, zero = 0;
    HOLD(&blames->mutex);
    const uint64_t untracked = blames->untracked;

    if (stale_ids)
        raised = bits_of_ids(blames, stale_ids, bit_make_locked);
    else
        marks_read_locked(index, marks, &raised, &zero);
    entry_change_locked(blames, gfid, stale_ids ? UINT64_MAX : are_sums ? zero : 0, raised);
    if (blames->untracked != untracked)
        keeper_wake(&index->keeper);
}

void blames_raise(struct index *index, const gfid_t *gfid, const struct dict *marks)
{
    note(index, gfid, marks, false, NULL);
}

/* A client's word counts only if no other burst is open, and nothing is outdated. */
void blames_settle(struct index *index, const gfid_t *gfid, const struct dict *marks,
                   const struct dict *xdata)
{
    const uint64_t mark = fragment_mark_of(index, marks);

    note(index, gfid, marks, true,
         mark > 0 && mark < DIRTY_OUTDATED ? dict_get_str(xdata, STALE_BRICKS_KEY) : NULL);
}

void blames_forget(struct index *index, const gfid_t *gfid)
{
    HOLD(&index->blames.mutex);

    entry_change_locked(&index->blames, gfid, UINT64_MAX, 0);
}

void blames_suspect(struct index *index, const gfid_t *gfid)
{
    HOLD(&index->blames.mutex);

    entry_change_locked(&index->blames, gfid, 0, ALWAYS);
}

/* --- the whole -------------------------------------------------------------------------------- */

void blames_reset(struct blames *blames)
{
    HOLD(&blames->mutex);

    blames->is_complete = false;
    blames->untracked = blames->stale_count = 0;
    map_clear(&blames->entries, NULL);
}

void blames_end_reading(struct blames *blames, bool has_succeeded)
{
    HOLD(&blames->mutex);

    blames->is_complete = has_succeeded;
    blames->has_failed = !has_succeeded;
}

bool blames_may_know_stale(struct blames *blames)
{
    HOLD(&blames->mutex);

    return blames->stale_count > 0 || blames->untracked || !blames->is_complete;
}

bool blames_have_overflowed(struct blames *blames)
{
    HOLD(&blames->mutex);

    return blames->untracked != 0;
}

int blames_list(struct blames *blames, const char *ignored_ids, struct dict *reply)
{
    const uint64_t *bits;
    size_t count = 0;
    HOLD(&blames->mutex);
    const uint64_t wanted = ~bits_of_ids(blames, ignored_ids, bit_find_locked);

    if (blames->has_failed || (blames->untracked & wanted))
        return -EAGAIN;
    if (!blames->is_complete)
        return -EALREADY;
    AUTO_FREE gfid_t *gfids = malloc((blames->entries.count + 1) * sizeof(*gfids));
    if (!gfids)
        return -ENOMEM;
    map_each(&blames->entries, bits) {
        if (*bits & wanted)
            memcpy(&gfids[count++], map_key(&blames->entries, bits), sizeof(*gfids));
    }
    return dict_set_bytes(reply, PENDING_EXCEPT_KEY, gfids, count * sizeof(*gfids));
}
