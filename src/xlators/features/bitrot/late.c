/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/features/bitrot/late.h"

#include <stdlib.h>

#include "core/env_shared.h"
#include "fop/late_sums.h"
#include "xlators/features/bitrot/bitrot.h"

constexpr uint64_t WAIT_NS = 200 * NS_PER_MS;
constexpr uint64_t BEHIND_NS =
    NS_PER_S; /* a slow disk must not collect what it takes long to store */

enum {
    COUNT_DUE = 2048, /* the wait ends early */
    COUNT_MAX = 2 * COUNT_DUE,
    STEP_SUMS = 256, /* a reader waits for so many at most */
    WORD_BITS = 64,
    PAGES_MAX = 1 << 20, /* 4 TiB of data */
};

struct late_sum {
    uint32_t sum;
    uint64_t number;         /* late_home.added before it */
    _Atomic uint64_t *shown; /* its entry, or NULL */
};

void late_home_init(struct late_home *home)
{
    *home = (struct late_home){ .mutex = PTHREAD_MUTEX_INITIALIZER, .shown_fd = -1 };
    fcond_init(&home->changed);
    TAILQ_INIT(&home->queue);
}

void late_home_fini(struct late_home *home)
{
    assert(home->count == 0 && TAILQ_EMPTY(&home->queue));
    env_shared_unmap(home->shown, sizeof(*home->shown));
    close_auto(&home->shown_fd);
    pthread_mutex_destroy(&home->mutex);
}

void late_log_init(struct late_log *log)
{
    *log = (struct late_log){ .sums = map_of(sizeof(struct late_sum)) };
    fmutex_init(&log->storing);
}

void late_log_fini(struct late_log *log)
{
    assert(log->count == 0 && !log->inode);
    map_clear(&log->sums, NULL);
    free(log->pages);
    fmutex_fini(&log->storing);
}

int late_show(struct late_home *home)
{
    HOLD(&home->mutex);

    if (home->shown_fd < 0)
        home->shown_fd = env_shared_new("late-sums", sizeof(*home->shown), (void **)&home->shown);
    return home->shown_fd;
}

/* --- the table's pages ------------------------------------------------------------------------ */

static void pages_grow_locked(struct late_log *log, uint64_t page)
{
    const size_t had = log->page_count / WORD_BITS, words = 2 * (page / WORD_BITS) + 1;
    uint64_t *pages = page < PAGES_MAX ? realloc(log->pages, words * sizeof(*pages)) : NULL;

    if (!pages)
        return;
    memset(pages + had, 0, (words - had) * sizeof(*pages));
    log->pages = pages;
    log->page_count = words * WORD_BITS;
}

void late_pages_note(struct file *file, uint64_t first, uint64_t end)
{
    struct late_log *log = &file->state->late;
    const uint64_t last = (end - 1) / TABLE_PAGE_SUMS;
    HOLD(&file->bitrot->late.mutex);

    if (last >= log->page_count)
        pages_grow_locked(log, last);
    for (uint64_t page = first / TABLE_PAGE_SUMS; page <= last && page < log->page_count; page++)
        log->pages[page / WORD_BITS] |= UINT64_C(1) << page % WORD_BITS;
}

void late_pages_forget(struct late_home *home, struct late_log *log)
{
    HOLD(&home->mutex);

    free(TAKE(log->pages));
    log->page_count = 0;
}

static bool has_page_locked(const struct late_log *log, uint64_t block)
{
    const uint64_t page = block / TABLE_PAGE_SUMS;

    return page < log->page_count && (log->pages[page / WORD_BITS] >> page % WORD_BITS & 1);
}

/* --- adding ----------------------------------------------------------------------------------- */

bool late_admits(const struct file *file, uint64_t first, uint64_t end)
{
    struct late_home *home = &file->bitrot->late;
    const struct late_log *log = &file->state->late;

    assert(first < end && end - first <= LATE_WRITE_BLOCKS_MAX);
    if (census_awaits_snapshot(file->bitrot->census))
        return false;
    HOLD(&home->mutex);
    const struct late_log *oldest = TAILQ_FIRST(&home->queue);
    return home->is_open && home->count < COUNT_MAX && has_page_locked(log, first) &&
           has_page_locked(log, end - 1) &&
           (!oldest || env_now_ns() < oldest->queued_ns + BEHIND_NS);
}

static void sum_remove_locked(struct late_home *home, struct late_log *log, struct late_sum *late)
{
    if (late->shown) {
        *late->shown = 0;
        home->shown->count--;
    }
    map_remove(&log->sums, late);
    home->count--;
    log->count--;
}

static _Atomic uint64_t *entry_take_locked(struct late_sums *shown, size_t bucket)
{
    for (size_t way = 0; way < LATE_WAYS; way++)
        if (shown->entries[bucket][way] == 0) {
            shown->count++;
            return &shown->entries[bucket][way];
        }
    return NULL;
}

static bool sum_add_locked(struct late_home *home, struct late_log *log, uint64_t block,
                           uint32_t sum)
{
    const struct late_file file = late_file_of(&log->inode->gfid);
    struct late_sum *late = map_put(&log->sums, &block, sizeof(block));

    if (!late)
        return false;
    home->count += log->sums.count - log->count;
    log->count = log->sums.count;
    late->sum = sum;
    late->number = home->added++;
    if (home->shown && !late->shown)
        late->shown = entry_take_locked(home->shown, late_bucket_of(&file, block));
    if (late->shown)
        *late->shown = late_entry_of(&file, block, sum);
    return late->shown || !home->shown;
}

static void queue_add_locked(struct late_home *home, struct late_log *log)
{
    log->queued_ns = env_now_ns();
    TAILQ_INSERT_TAIL(&home->queue, log, link);
}

bool late_add(struct file *file, uint64_t first, uint64_t end, const uint32_t *sums)
{
    struct late_home *home = &file->bitrot->late;
    struct late_log *log = &file->state->late;
    HOLD(&home->mutex);
    const bool was_idle = TAILQ_EMPTY(&home->queue), was_due = home->count >= COUNT_DUE;
    bool has_room = true;

    assert(!file->lock.is_shared && file->lock.first <= first && end <= file->lock.end);
    assert(file_is_open(file->state) && sums_has_table(&file->state->anchor));
    if (!home->is_open)
        return false;
    if (!log->inode) {
        log->inode = inode_ref(file->inode);
        census_change_prolong(file->bitrot->census);
        queue_add_locked(home, log);
    }
    for (uint64_t block = first; has_room && block < end; block++)
        has_room = sum_add_locked(home, log, block, sums[block - first]);
    if (was_idle || (!was_due && home->count >= COUNT_DUE))
        fcond_wake_all(&home->changed);
    return has_room;
}

/* --- storing ---------------------------------------------------------------------------------- */

struct step {
    uint64_t first, end; /* blocks */
    uint64_t before;     /* later sums are left */
    int table, ret;
    size_t count;
    struct taken {
        uint64_t block;
        uint32_t sum;
    } taken[STEP_SUMS];
};

static void step_take(struct step *step, const struct late_sum *late, uint64_t block)
{
    if (late && late->number < step->before && block >= step->first && block < step->end)
        step->taken[step->count++] = (struct taken){ block, late->sum };
}

/* Returns whether it has any. */
static bool step_fill(struct late_home *home, const struct late_log *log, struct step *step)
{
    HOLD(&home->mutex);

    step->count = 0;
    step->before = step->before ?: home->added;
    if (step->end - step->first <= MIN(log->sums.count, (size_t)STEP_SUMS)) {
        for (uint64_t block = step->first; block < step->end; block++)
            step_take(step, map_get(&log->sums, &block, sizeof(block)), block);
        return step->count > 0;
    }
    for (const struct late_sum *late = NULL;
         step->count < STEP_SUMS && (late = map_next(&log->sums, late));) {
        uint64_t block;
        memcpy(&block, map_key(&log->sums, late), sizeof(block));
        step_take(step, late, block);
    }
    return step->count > 0;
}

static void step_write(void *arg)
{
    struct step *step = arg;
    uint32_t run[STEP_SUMS];

    step->ret = 0;
    for (size_t i = 0, count; i < step->count; i += count) {
        const uint64_t first = step->taken[i].block;
        for (count = 0; i + count < step->count && step->taken[i + count].block == first + count;
             count++)
            run[count] = htobe32(step->taken[i + count].sum);
        const int ret = file_write_at(step->table, run, count * sizeof(*run), first * sizeof(*run));
        step->ret = step->ret ?: ret;
    }
}

/* One that a write has replaced meanwhile stays. */
static void step_finish(struct bitrot *bitrot, struct watched *state, const struct step *step)
{
    struct late_log *log = &state->late;
    const gfid_t *gfid = &log->inode->gfid; /* it is queued while it has sums */

    census_note_change(bitrot->census, gfid, false);
    if (step->ret < 0) {
        state_doubt(bitrot, state, gfid);
        late_pages_forget(&bitrot->late, log);
    }
    HOLD(&bitrot->late.mutex);
    log->has_failed |= step->ret < 0;
    for (const struct taken *taken = step->taken; taken < step->taken + step->count; taken++) {
        struct late_sum *late = map_get(&log->sums, &taken->block, sizeof(taken->block));
        assert(late);
        if (late->sum == taken->sum)
            sum_remove_locked(&bitrot->late, log, late);
    }
}

/* Not inlined, because of its stack. */
[[gnu::noinline]] void late_store(struct bitrot *bitrot, struct watched *state, uint64_t first,
                                  uint64_t end)
{
    struct step step;

    step.first = first;
    step.end = end;
    step.before = 0;
    while (step_fill(&bitrot->late, &state->late, &step)) {
        FLOCK(&state->late.storing);
        if (!step_fill(&bitrot->late, &state->late, &step)) /* another has stored them */
            return;
        step.table = state->table;
        assert(step.table >= 0);
        hop(pool_default(), step_write, &step);
        step_finish(bitrot, state, &step);
    }
}

/* Returns a reference to the first queued file whose oldest sum was added before that number. */
static struct inode *inode_before(struct late_home *home, uint64_t number)
{
    const struct late_log *log;
    const struct late_sum *late;
    HOLD(&home->mutex);

    TAILQ_FOREACH(log, &home->queue, link)
    {
        map_each(&log->sums, late)
            if (late->number < number)
                return inode_ref(log->inode);
    }
    return NULL;
}

uint64_t late_added(struct late_home *home)
{
    HOLD(&home->mutex);

    return home->added;
}

void late_store_all(struct bitrot *bitrot)
{
    const uint64_t added = late_added(&bitrot->late);

    for (struct inode *inode; (inode = inode_before(&bitrot->late, added)); inode_unref(inode))
        late_store(bitrot, slot_get(&inode->slots, bitrot->xl), 0, UINT64_MAX);
}

/* --- the fiber -------------------------------------------------------------------------------- */

void late_wake(struct late_home *home)
{
    HOLD(&home->mutex);

    fcond_wake_all(&home->changed);
}

/* It stays in the queue. NULL: the translator stops, and none is left. */
static struct late_log *due_await(struct bitrot *bitrot)
{
    struct late_home *home = &bitrot->late;
    HOLD(&home->mutex);

    for (;;) {
        struct late_log *log = TAILQ_FIRST(&home->queue);
        home->is_open = !bitrot->is_stopping;
        if (!home->is_open ||
            (log && (home->count >= COUNT_DUE || env_now_ns() >= log->queued_ns + WAIT_NS)))
            return log;
        if (log) /* either way, look again */
            (void)fcond_wait_until(&home->changed, &home->mutex, "more checksums",
                                   log->queued_ns + WAIT_NS);
        else
            fcond_wait(&home->changed, &home->mutex, "checksums to store");
    }
}

static bool failure_take(struct late_home *home, struct late_log *log)
{
    HOLD(&home->mutex);
    const bool has_failed = log->has_failed;

    log->has_failed = false;
    return has_failed;
}

/* Returns the reference that the queue has given up, or NULL if the file goes to its end. */
static struct inode *queue_leave(struct late_home *home, struct late_log *log)
{
    HOLD(&home->mutex);

    TAILQ_REMOVE(&home->queue, log, link);
    if (log->count == 0 && !log->has_failed)
        return TAKE(log->inode);
    queue_add_locked(home, log);
    return NULL;
}

void late_run(void *arg)
{
    struct bitrot *bitrot = arg;

    for (struct late_log *log; (log = due_await(bitrot));) {
        late_store(bitrot, container_of(log, struct watched, late), 0, UINT64_MAX);
        if (failure_take(&bitrot->late, log))
            inode_doubt(bitrot, log->inode);
        AUTO(inode) inode = queue_leave(&bitrot->late, log);
        if (inode)
            census_change_end(bitrot->census);
    }
}
