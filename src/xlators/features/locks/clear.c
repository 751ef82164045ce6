/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `volume clear-locks`: an administrator takes locks away whose holders do not give them back. */
#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fop/file_users.h"
#include "fop/lock_waits.h"
#include "graph/leases/lease_table.h"
#include "xlators/features/locks/locks.h"

struct clear {
    bool ranges, names, files; /* inodelk, entrylk; fcntl and flock */
    bool waiting, granted;
    uint64_t start, end;
    const char *name; /* of an entry; NULL: all */
};

static const char *text_of(const json_t *request, const char *key)
{
    const char *text = json_string_value(json_object_get(request, key));
    return text ? text : "";
}

/* "<whence>,<start>-<length>", as the command line has it; length 0: to the end. */
static int range_parse(const char *text, struct clear *clear)
{
    unsigned whence;
    uint64_t start, bytes;
    int length = 0;

    if (sscanf(text, "%u,%lu-%lu%n", &whence, &start, &bytes, &length) != 3 ||
        text[length] != '\0' || whence != SEEK_SET || start > INT64_MAX || bytes > INT64_MAX)
        return -EINVAL;
    clear->start = start;
    clear->end = bytes ? start + bytes - 1 : UINT64_MAX;
    return 0;
}

static int clear_parse(const json_t *request, struct clear *clear)
{
    const char *kind = text_of(request, "kind"), *type = text_of(request, "type");
    const char *range = text_of(request, "range");

    *clear = (struct clear){
        .ranges = strcmp(type, "inode") == 0,
        .names = strcmp(type, "entry") == 0,
        .files = strcmp(type, "posix") == 0,
        .waiting = strcmp(kind, "granted") != 0,
        .granted = strcmp(kind, "blocked") != 0,
        .end = UINT64_MAX,
    };
    if (!(clear->ranges || clear->names || clear->files) ||
        (clear->waiting && clear->granted && strcmp(kind, "all") != 0))
        return -EINVAL;
    if (range[0] == '\0')
        return 0;
    if (!clear->names)
        return range_parse(range, clear);
    clear->name = range;
    return 0;
}

static bool is_meant(const struct clear *clear, const struct held *held)
{
    if (held->kind == HELD_ENTRYLK)
        return clear->names &&
               (!clear->name || (held->name && strcmp(held->name, clear->name) == 0));
    return (held->kind == HELD_INODELK ? clear->ranges : clear->files) &&
           held->start <= clear->end && clear->start <= held->end;
}

static unsigned waiting_clear_locked(struct locks *locks, struct locks_inode *li,
                                     const struct clear *clear)
{
    unsigned count = 0;

    for (struct held *held = TAILQ_FIRST(&li->waiting), *next; held; held = next) {
        next = TAILQ_NEXT(held, in_inode);
        if (!is_meant(clear, held))
            continue;
        held_decide_locked(locks, held, -EAGAIN);
        count++;
    }
    return count;
}

/* All are taken first: whoever gets one of them then has asked in time. */
static unsigned granted_clear_locked(struct locks *locks, struct locks_inode *li,
                                     const struct clear *clear)
{
    struct held_list taken = TAILQ_HEAD_INITIALIZER(taken);
    struct held *held, *next;
    unsigned count = 0;

    locks->losses++;
    for (held = TAILQ_FIRST(&li->granted); held; held = next) {
        next = TAILQ_NEXT(held, in_inode);
        if (!is_meant(clear, held))
            continue;
        if (held_is_range(held)) {
            lease_table_bar(held->client->session, li->inode);
            lease_table_decide_bars(held->client->session, BAR_LOST);
        }
        if (held_lose_locked(held, locks->losses))
            (void)journal_is_off_locked(locks, held->client); /* no restart brings it back */
        held_leave_locked(held);
        TAILQ_INSERT_TAIL(&taken, held, in_inode);
        count++;
    }
    while ((held = TAILQ_FIRST(&taken)) != NULL) {
        TAILQ_REMOVE(&taken, held, in_inode);
        locks_grant_locked(locks, li, (struct room){ .kind = held->kind, .domain = held->domain,
                                                     .name = held->name, .start = held->start,
                                                     .end = held->end });
        held_free(held);
    }
    return count;
}

/* The file is told by its gfid. */
int locks_ask(struct xlator *xl, const char *what, const json_t *request, json_t *answer)
{
    struct locks *locks = xl->state;
    unsigned granted = 0, blocked = 0;
    struct clear clear;
    gfid_t gfid;

    warm_observe(locks, what, request);
    if (strcmp(what, LOCK_WAITS_REQUEST) == 0)
        return waits_report(locks, request, answer);
    if (strcmp(what, GRANTED_LOCKS_REQUEST) == 0)
        return granted_report(locks, answer);
    if (strcmp(what, "clear-locks") != 0)
        return -EOPNOTSUPP;
    int ret = clear_parse(request, &clear);
    if (ret == 0)
        ret = gfid_parse(text_of(request, "gfid"), &gfid);
    if (ret < 0)
        return ret;
    AUTO(inode) inode = inode_find(xl->graph->inodes, &gfid);
    struct locks_inode *li = inode ? slot_get(&inode->slots, xl) : NULL;
    if (li && clear.files && clear.granted)
        wide_recall_all(locks, &(struct call){ 0 }, li, 0);
    if (li) {
        LOCKS_HOLD(locks);
        if (clear.waiting)
            blocked = waiting_clear_locked(locks, li, &clear);
        if (clear.granted)
            granted = granted_clear_locked(locks, li, &clear);
    }
    if (granted > 0 && clear.files) /* a holder's cache would not show it the loss */
        xl->graph->cache_epoch++;
    if (granted + blocked > 0)
        log_warn(xl, 0, "locks of gfid %s were cleared: %u granted, %u blocked",
                 text_of(request, "gfid"), granted, blocked);
    return json_object_set_new(answer, "granted", json_integer(granted)) < 0 ||
           json_object_set_new(answer, "blocked", json_integer(blocked)) < 0 ? -ENOMEM : 0;
}
