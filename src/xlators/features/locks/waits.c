/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Lists who waits for whose lock, for `gluster top`, and who has one, for `volume locks`. */
#include <errno.h>
#include <jansson.h>

#include "core/env.h"
#include "fop/file_users.h"
#include "graph/client_label.h"
#include "graph/graph.h"
#include "xlators/features/locks/locks.h"

enum {
    SHOWN_AFTER_MS = 100 /* shorter waits are the normal taking of turns */
};

static json_t *party_json(const struct held *held)
{
    const struct client *client = held->client->identity;
    const struct client_label label = client ? client_label_of(client) : (struct client_label){ 0 };
    const int32_t pid = held_is_range(held) && held->pid ? (int32_t)held->pid : held->caller_pid;
    /* A set takes most of its own locks in nobody's name. */
    const bool has_user = held_is_range(held) || pid > 0;
    /* After a restart of the brick, a client reclaims locks in its own name. */
    const bool is_openers = held->fd && held->caller_uid == 0 && !owner_is_proxied(&held->owner);
    const uint32_t uid = is_openers ? held->fd->uid : held->caller_uid;

    return json_pack("{s:o, s:I, s:i}", "client", client_label_json(&label), "uid",
                     (json_int_t)(has_user ? uid : UID_UNKNOWN), "pid", MAX(pid, 0));
}

static json_t *wait_json(const struct held *want, uint64_t waited_ns)
{
    const struct held *holder = held_blocker_locked(want);
    char gfid[UUID_TEXT_SIZE];

    return json_pack("{s:s, s:b, s:I, s:o, s:o*}", "gfid",
                     gfid_format(&want->inode->inode->gfid, gfid), "internal", !held_is_range(want),
                     "ms", (json_int_t)(waited_ns / NS_PER_MS), "waiter", party_json(want),
                     "holder", holder ? party_json(holder) : NULL);
}

int waits_report(struct locks *locks, const json_t *request, json_t *answer)
{
    const size_t count = (size_t)json_integer_value(json_object_get(request, "count"));
    json_auto_t *list = json_array();
    const struct wait *wait;
    LOCKS_HOLD(locks);
    const uint64_t now_ns = env_now_ns();

    TAILQ_FOREACH(wait, &locks->queued, in_queued)
    {
        if (json_array_size(list) >= count || now_ns < wait->since_ns + SHOWN_AFTER_MS * NS_PER_MS)
            break;
        if (json_array_append_new(list, wait_json(wait->want, now_ns - wait->since_ns)) < 0)
            return -ENOMEM;
    }
    return json_object_set(answer, "locks", list) < 0 ? -ENOMEM : 0;
}

/* A program's ranges mostly follow each other, and then make one row. */
static int granted_add(struct locks *locks, const struct locks_inode *li, json_t *users,
                       size_t *count)
{
    const struct held *held, *last = NULL;
    LOCKS_HOLD(locks);

    TAILQ_FOREACH(held, &li->granted, in_inode)
    {
        if (!held_is_range(held) || held_is_mark(held) ||
            (last && last->fd == held->fd && last->pid == held->pid && last->type == held->type))
            continue;
        if (++*count > FILE_USERS_MAX)
            break;
        json_t *row = party_json(last = held);
        json_object_set_new(row, "uses",
                            json_integer(held->type == RANGE_WRITE ? USE_EXCLUSIVE_LOCK
                                                                   : USE_SHARED_LOCK));
        if (json_array_append_new(users, row) < 0)
            return -ENOMEM;
    }
    return 0;
}

int granted_report(struct locks *locks, json_t *answer)
{
    const char *text;
    size_t count = 0;
    json_t *file;
    gfid_t gfid;

    json_object_foreach(json_object_get(answer, "files"), text, file)
    {
        AUTO(inode)
        inode = gfid_parse(text, &gfid) == 0 ? inode_find(locks->xl->graph->inodes, &gfid) : NULL;
        const struct locks_inode *li = inode ? slot_get(&inode->slots, locks->xl) : NULL;
        if (li && granted_add(locks, li, json_object_get(file, "users"), &count) < 0)
            return -ENOMEM;
    }
    if (count > FILE_USERS_MAX)
        json_object_set_new(answer, "cut", json_true());
    return 0;
}
