/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/leases/lease_table.h"

#include <errno.h>

#include "core/env.h"
#include "fop/lease_message.h"

#define POLL_NS (10 * NS_PER_MS)
#define PINNED_WAIT_NS NS_PER_S

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, lease_entry) entries; /* newest first */
static _Atomic uint64_t writers_ended;
static _Atomic unsigned bar_count;

static bool is_lock_file(const struct lease_entry *entry)
{
    return entry->rights == RIGHTS_LOCK_FILE;
}

bool lease_rights_can_bar(unsigned rights)
{
    return rights == RIGHTS_LOCK_FILE || ((rights & BYPASS_PINNED) && (rights & BYPASS_WRITE));
}

static bool can_bar(const struct lease_entry *entry)
{
    return lease_rights_can_bar(entry->rights) && !entry->is_unused;
}

/* The lease whose writes the bar waits for: its own, or for a lock file any of its mount. */
static const struct lease_entry *writer_of_locked(const struct lease_entry *entry)
{
    if (!is_lock_file(entry))
        return entry;
    for (const struct lease_entry *at = LIST_FIRST(&entries); at; at = LIST_NEXT(at, link))
        if (at->token == entry->token && !is_lock_file(at) && can_bar(at))
            return at;
    return NULL;
}

static bool is_barring(const struct lease_entry *entry)
{
    return (entry->bar == BAR_LOST || entry->has_refused) && writer_of_locked(entry);
}

static void bar_set_locked(struct lease_entry *entry, enum lease_bar bar)
{
    assert(bar == BAR_NONE || can_bar(entry));
    bar_count += (unsigned)(bar != BAR_NONE) - (entry->bar != BAR_NONE);
    entry->bar = bar;
    entry->has_refused &= bar != BAR_NONE;
}

static void unused_note_locked(struct lease_entry *entry)
{
    bar_set_locked(entry, BAR_NONE);
    entry->is_unused = true;
}

static bool matches(const struct lease_entry *entry, const struct lease_filter *filter)
{
    return (filter->with_lock_files || !is_lock_file(entry)) &&
           (!filter->inode || entry->inode == filter->inode) &&
           (!filter->gfid || gfid_equal(&entry->inode->gfid, filter->gfid)) &&
           (!filter->holder || entry->holder == filter->holder) &&
           (!filter->holder_pid || entry->holder_pid == *filter->holder_pid) &&
           (!filter->except_pid || entry->holder_pid != *filter->except_pid) &&
           (!filter->session || gfid_equal(&entry->session, filter->session)) &&
           (!filter->except_session || !gfid_equal(&entry->session, filter->except_session)) &&
           (!filter->is_barring || is_barring(entry)) &&
           (!filter->is_for_root || !entry->is_for_user) &&
           (!filter->is_pinned || (entry->rights & BYPASS_PINNED)) &&
           (!filter->rights || (entry->rights & filter->rights));
}

void lease_table_add(struct lease_entry *entry)
{
    assert((entry->rights & (BYPASS_READ | BYPASS_WRITE)) || is_lock_file(entry));
    assert(entry->bar == BAR_NONE || can_bar(entry));
    HOLD(&mutex);
    bar_count += entry->bar != BAR_NONE;
    LIST_INSERT_HEAD(&entries, entry, link);
}

void lease_table_remove(struct lease_entry *entry)
{
    HOLD(&mutex);
    writers_ended += (entry->rights & BYPASS_WRITE) != 0;
    bar_set_locked(entry, BAR_NONE);
    LIST_REMOVE(entry, link);
}

uint64_t lease_table_writers_ended(void)
{
    return writers_ended;
}

bool lease_table_has_holder(const struct lease_entry *entry)
{
    HOLD(&mutex);
    return entry->holder != NULL;
}

void lease_table_return(const void *holder, uint64_t id)
{
    struct lease_entry *entry;

    HOLD(&mutex);
    LIST_FOREACH(entry, &entries, link)
    {
        if (entry->holder == holder && entry->id == id) {
            entry->holder = NULL;
            unused_note_locked(entry);
            return;
        }
    }
}

void lease_table_abandon(const void *holder)
{
    struct lease_entry *entry;

    HOLD(&mutex);
    LIST_FOREACH(entry, &entries, link)
    {
        if (entry->holder == holder)
            entry->holder = NULL;
    }
}

void lease_table_note_process(const gfid_t *session, int32_t pid)
{
    HOLD(&mutex);
    for (struct lease_entry *at = LIST_FIRST(&entries); at; at = LIST_NEXT(at, link))
        if (gfid_equal(&at->session, session))
            at->holder_pid = pid;
}

void lease_table_note_unused(struct lease_entry *entry)
{
    HOLD(&mutex);
    unused_note_locked(entry);
}

bool lease_table_is_unused(const struct lease_entry *entry)
{
    HOLD(&mutex);
    return entry->is_unused;
}

bool lease_table_lock_file_matters(const struct lease_entry *entry)
{
    HOLD(&mutex);
    return !entry->is_unused && writer_of_locked(entry);
}

/* --- bars ------------------------------------------------------------------------------------- */

static bool session_parse(const char *text, gfid_t *ret_session)
{
    return text && gfid_parse(text, ret_session) == 0 && !gfid_is_null(ret_session);
}

void lease_table_bar(const char *session, const struct inode *inode)
{
    gfid_t id;
    const struct lease_filter filter = { .inode = inode, .session = &id, .with_lock_files = true };

    if (!session_parse(session, &id))
        return;
    HOLD(&mutex);
    for (struct lease_entry *at = LIST_FIRST(&entries); at; at = LIST_NEXT(at, link))
        if (matches(at, &filter) && can_bar(at) && at->bar == BAR_NONE)
            bar_set_locked(at, BAR_UNTIL_RECLAIM);
}

void lease_table_decide_bars(const char *session, enum lease_bar bar)
{
    gfid_t id;

    if (!bar_count || !session_parse(session, &id))
        return;
    HOLD(&mutex);
    for (struct lease_entry *at = LIST_FIRST(&entries); at; at = LIST_NEXT(at, link))
        if (at->bar == BAR_UNTIL_RECLAIM && gfid_equal(&at->session, &id))
            bar_set_locked(at, bar);
}

void lease_table_note_unlocked(const gfid_t *session, uint32_t token, const gfid_t *gfid)
{
    HOLD(&mutex);
    for (struct lease_entry *at = LIST_FIRST(&entries); at; at = LIST_NEXT(at, link)) {
        if (!token || at->token != token || !gfid_equal(&at->inode->gfid, gfid))
            continue;
        if (is_lock_file(at))
            at->holder = NULL;
        if (gfid_equal(&at->session, session) && !is_lock_file(at))
            bar_set_locked(at, BAR_NONE);
        else
            unused_note_locked(at);
    }
}

void lease_table_note_inherited(const gfid_t *session, uint32_t token, const gfid_t *gfid)
{
    const struct lease_filter earlier = { .gfid = gfid,
                                          .except_session = session,
                                          .with_lock_files = true };

    HOLD(&mutex);
    for (struct lease_entry *at = LIST_FIRST(&entries); at; at = LIST_NEXT(at, link))
        if (token && at->token == token && matches(at, &earlier))
            unused_note_locked(at);
}

bool lease_table_refuses_lock(const struct inode *inode, int32_t *ret_opener_pid,
                              bool *ret_is_first)
{
    if (!bar_count)
        return false;
    HOLD(&mutex);
    for (struct lease_entry *at = LIST_FIRST(&entries); at; at = LIST_NEXT(at, link)) {
        const struct lease_entry *writer = at->inode == inode && at->bar != BAR_NONE
                                               ? writer_of_locked(at)
                                               : NULL;
        if (!writer)
            continue;
        *ret_opener_pid = writer->opener_pid;
        *ret_is_first = !at->has_refused;
        at->has_refused = true;
        return true;
    }
    return false;
}

enum lease_bar lease_table_bar_of(const struct lease_entry *entry)
{
    HOLD(&mutex);
    return entry->bar;
}

void lease_table_note_stored(struct lease_entry *entry, enum lease_bar bar)
{
    HOLD(&mutex);
    entry->stored_bar = bar;
}

static bool bars_are_stored(void)
{
    HOLD(&mutex);
    for (const struct lease_entry *at = LIST_FIRST(&entries); at; at = LIST_NEXT(at, link))
        if (at->bar != BAR_NONE && at->stored_bar == BAR_NONE)
            return false;
    return true;
}

int lease_table_await_stored(uint64_t until_ns)
{
    for (; bar_count && !bars_are_stored(); env_sleep(POLL_NS))
        if (env_now_ns() >= until_ns)
            return -ETIMEDOUT;
    return 0;
}

/* --- recalls and reports ---------------------------------------------------------------------- */

/* Returns the union of the rights that are still out. */
static unsigned mark_recalled(const struct lease_filter *filter)
{
    struct lease_entry *entry;
    unsigned rights = 0;

    HOLD(&mutex);
    LIST_FOREACH(entry, &entries, link)
    {
        if (matches(entry, filter)) {
            entry->is_recalled = !(entry->rights & BYPASS_PINNED);
            rights |= entry->rights;
        }
    }
    return rights;
}

int lease_table_recall(const struct lease_filter *filter, uint64_t until_ns)
{
    uint64_t pinned_until_ns = env_now_ns() + PINNED_WAIT_NS;

    for (;;) {
        unsigned rights = mark_recalled(filter);
        if (!rights)
            return 0;
        uint64_t now_ns = env_now_ns();
        if (now_ns >= until_ns || ((rights & BYPASS_PINNED) && now_ns >= pinned_until_ns))
            return -EBUSY;
        env_sleep(POLL_NS);
    }
}

unsigned lease_table_review(void *holder, const struct lease_review *review)
{
    struct lease_entry *entry;
    unsigned count = 0;

    HOLD(&mutex);
    LIST_FOREACH(entry, &entries, link)
    {
        if (entry->holder != holder)
            continue;
        count++;
        if (entry->is_recall_sent || (entry->rights & BYPASS_PINNED))
            continue;
        if (entry->is_recalled || !review->is_allowed(holder, entry)) {
            entry->is_recalled = true;
            entry->is_recall_sent = review->send_recall(holder, entry->id);
        }
    }
    return count;
}

unsigned lease_table_list(const struct lease_filter *filter, struct lease_info *ret_list,
                          unsigned max)
{
    const struct lease_entry *entry;
    unsigned count = 0;

    HOLD(&mutex);
    LIST_FOREACH(entry, &entries, link)
    {
        if (!matches(entry, filter))
            continue;
        if (count < max)
            ret_list[count] = (struct lease_info){
                .gfid = entry->inode->gfid,
                .rights = entry->rights,
                .holder_pid = entry->holder_pid,
                .opener_pid = (writer_of_locked(entry) ?: entry)->opener_pid,
                .is_recalled = entry->is_recalled,
                .has_holder = entry->holder != NULL,
                .is_barring = is_barring(entry),
            };
        count++;
    }
    return count;
}
