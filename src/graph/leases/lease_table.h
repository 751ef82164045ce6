/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The descriptor leases that this process's bricks have granted. One never times out: it stays in
 * the table until its grantor has verified that it is no longer in use.
 *
 *     granted --> recall wanted --> recall sent --> without a holder --> removed
 *      add           recall           review         return, abandon
 *
 * The grantor owns each entry. Holders and everybody else refer to entries only by value.
 *
 * Nobody can stop a program that writes in passthrough. So if its session loses a lock on the file,
 * the lease *bars* the file: features/locks grants no lock on it until the lease is out of use.
 * The lease of a *lock file* gives no access, and bars it while its mount has such writers. */
#pragma once

#include "graph/bypass.h"

enum lease_bar { /* stored in the journal */
    BAR_NONE,
    BAR_UNTIL_RECLAIM, /* the session may still get its locks back */
    BAR_LOST,
};

struct lease_entry {
    struct inode *inode; /* referenced by the grantor */
    unsigned rights;     /* enum bypass */
    int32_t holder_pid;  /* the mount or libgfapi process; changes under the mutex */
    int32_t opener_pid;  /* the application, as its client reported it */
    bool is_for_user;    /* its opener is known not to be root */
    bool is_checked;     /* a translator has checked reads when it was granted */
    uint64_t id;         /* unique for its holder */
    gfid_t session;      /* null: the client has none */
    uint32_t token;      /* see lease_token_offset; 0: none */

    /* Under the table's mutex once the entry is added. */
    const void *holder; /* only compared; NULL: returned, or its holder has disconnected */
    bool is_recalled, is_recall_sent;
    bool is_unused; /* returned, or found to be closed: it bars nothing */
    enum lease_bar bar, stored_bar;
    bool has_refused; /* a lock, with its bar */
    LIST_ENTRY(lease_entry) link;
};

/* Selects leases. A field that is zero matches all. */
struct lease_filter {
    const struct inode *inode;
    const gfid_t *gfid;
    const void *holder;
    const int32_t *holder_pid, *except_pid;
    const gfid_t *session, *except_session;
    unsigned rights; /* any of these */
    bool is_pinned, is_for_root;
    bool with_lock_files; /* unlike the others, it adds matches */
    bool is_barring;      /* for good, or it has refused a lock */
};

/* A copy of an entry, for reports. */
struct lease_info {
    gfid_t gfid;
    unsigned rights;
    int32_t holder_pid, opener_pid;
    bool is_recalled, has_holder, is_barring;
};

void lease_table_add(struct lease_entry *entry) nowait;
void lease_table_remove(struct lease_entry *entry) nowait;
/* How many write leases have been removed so far. */
uint64_t lease_table_writers_ended(void) nowait;
bool lease_table_has_holder(const struct lease_entry *entry) nowait;

/* The holder gives one lease back, which also acknowledges a recall. */
void lease_table_return(const void *holder, uint64_t id) nowait;
/* The holder has disconnected. */
void lease_table_abandon(const void *holder) nowait;

/* After a hand-over, the session and its leases belong to another process. */
void lease_table_note_process(const gfid_t *session, int32_t pid) nowait;
/* The grantor has found that no descriptor of the lease is left. */
void lease_table_note_unused(struct lease_entry *entry) nowait;
bool lease_table_is_unused(const struct lease_entry *entry) nowait;

/* Whether its mount may still have a lock on the file, and can write any file in passthrough. */
bool lease_table_lock_file_matters(const struct lease_entry *entry) nowait;

bool lease_rights_can_bar(unsigned rights) nowait;
/* The session's locks on the inode, or on any if that is NULL, are no longer in force. */
void lease_table_bar(const char *session, const struct inode *inode) nowait;
/* Turns the session's BAR_UNTIL_RECLAIM into BAR_NONE or BAR_LOST. */
void lease_table_decide_bars(const char *session, enum lease_bar bar) nowait;
/* LEASE_ID_UNLOCKED. The leases of the mount's earlier sessions are out of use too. */
void lease_table_note_unlocked(const gfid_t *session, uint32_t token, const gfid_t *gfid) nowait;
/* The session has the mount's locks on the file, and leases of its own. */
void lease_table_note_inherited(const gfid_t *session, uint32_t token, const gfid_t *gfid) nowait;
/* Whether a lock on the inode must be refused. *ret_is_first: that bar has refused none yet. */
bool lease_table_refuses_lock(const struct inode *inode, int32_t *ret_opener_pid,
                              bool *ret_is_first) nowait;
/* For the grantor, who stores each bar and then notes that. */
enum lease_bar lease_table_bar_of(const struct lease_entry *entry) nowait;
void lease_table_note_stored(struct lease_entry *entry, enum lease_bar bar) nowait;
/* Waits until every bar would survive a restart of the brick. -ETIMEDOUT. */
must_check int lease_table_await_stored(uint64_t until_ns);

/* Marks the leases for recall and waits until none is left. -EBUSY at until_ns. Pinned leases
 * cannot be recalled, so for them it waits only long enough for a recent close to arrive. */
must_check int lease_table_recall(const struct lease_filter *filter, uint64_t until_ns);

struct lease_review {
    /* Both run under the table's mutex and never wait. */
    bool (*is_allowed)(void *holder, const struct lease_entry *entry);
    bool (*send_recall)(void *holder, uint64_t id); /* false: try again at the next review */
};
/* Sends recalls for the holder's leases that are marked or no longer allowed. Returns how many
 * leases it has. */
unsigned lease_table_review(void *holder, const struct lease_review *review) nowait;

/* Copies up to max matching leases and returns the number of all that match. */
unsigned lease_table_list(const struct lease_filter *filter, struct lease_info *ret_list,
                          unsigned max) nowait;
static inline unsigned lease_table_count(const struct lease_filter *filter)
{
    return lease_table_list(filter, NULL, 0);
}
