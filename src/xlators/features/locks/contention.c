/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Contention notices (spec/wire.md 7). Cluster translators keep an inodelk across operations and
 * release it when they learn that somebody else wants it. A notice is only a hint: if it is lost,
 * the holder still sees the waiter in the lock counts of its next reply (counts.c). */
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "graph/upcall.h"
#include "xlators/features/locks/locks.h"

struct notice {
    struct notice *next;
    const struct client *holder; /* compared, never dereferenced */
    struct upcall upcall;
    char text[]; /* the domain, then the entry's name */
};

/* The type RANGE_UNLOCK says that suspending the lock is enough. A suspended lock's holder sends
 * nothing that could ask for the counts, so it is told even if notices are off. */
void contention_note_locked(struct locks *locks, struct held *held, const struct held *want)
{
    const bool wants_turn = held->suspend && want->suspend;
    uint64_t *next_ns = wants_turn ? &held->next_turn_notice_ns : &held->next_notice_ns;
    uint64_t now_ns = env_now_ns();

    if (held->suspend == SUSPEND_PART) /* it ends with its one change */
        return;
    if (held->kind == HELD_INODELK && held->start == 0)
        held->is_contended = held->client->has_contended = true;
    if (!(locks->notifies_contention || held->is_suspended) || held_is_range(held) ||
        now_ns < *next_ns)
        return;
    const char *name = held->name ? held->name : "";
    size_t domain_bytes = strlen(held->domain->name) + 1, name_bytes = strlen(name) + 1;
    struct notice *notice = malloc(sizeof(*notice) + domain_bytes + name_bytes);
    if (!notice)
        return;
    notice->holder = held->client->identity;
    notice->upcall = (struct upcall){
        .gfid = held->inode->inode->gfid,
        .contention = held->kind == HELD_INODELK ? CONTENTION_INODELK : CONTENTION_ENTRYLK,
        .domain = memcpy(notice->text, held->domain->name, domain_bytes),
        .name = memcpy(notice->text + domain_bytes, name, name_bytes),
        .lock_type = wants_turn ? RANGE_UNLOCK : held->type,
        .lock_pid = held->caller_pid,
        .clients = &notice->holder,
        .client_count = 1,
    };
    notice->next = locks->notices;
    locks->notices = notice;
    *next_ns = now_ns + (uint64_t)locks->contention_delay_s * NS_PER_S;
}

/* Without memory, the client learns of it at its next renewal or from the next notice. */
void contention_notify_locked(struct locks_client *lc, const gfid_t *gfid, const char *domain)
{
    struct notice *notice = malloc(sizeof(*notice));

    if (!notice)
        return;
    notice->holder = lc->identity;
    notice->upcall = (struct upcall){
        .gfid = *gfid,
        .contention = CONTENTION_INODELK,
        .domain = domain,
        .name = "",
        .clients = &notice->holder,
        .client_count = 1,
    };
    notice->next = lc->locks->notices;
    lc->locks->notices = notice;
}

void contention_send(struct xlator *xl, struct notice *notices)
{
    for (struct notice *notice = notices, *next; notice; notice = next) {
        next = notice->next;
        xlator_notify(xl, EVENT_UPCALL, &notice->upcall);
        free(notice);
    }
}
