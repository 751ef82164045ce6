/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The names and inodes that a round must copy, and those that have failed. */
#include <stdio.h>

#include "core/env.h"
#include "core/log.h"
#include "georep/primary/sync.h"

enum {
    FAILURES_MAX = 10000,
    RETRY_MAX_S = 60,
    TRIES_BEFORE_COMPARISON = 3,
    TRIES_BEFORE_SPACE_CHECK = 2,
    UNCHECKED_TRY_PERIOD = 10,
    COMPARISON_PAUSE_S = 600,
};

/* A comparison of all names stands for the failures that do not fit on the list. */
static const struct failure *overflow_of(const struct sync *sync)
{
    const struct tree_entry entry = tree_entry_of(&gfid_root, WALK_NAME);
    const struct failure *failure = map_get(&sync->failures, &entry, tree_entry_bytes(&entry));

    return failure && failure->error == -EOVERFLOW ? failure : NULL;
}

bool has_failed(const struct sync *sync, const gfid_t *gfid)
{
    const struct tree_entry entry = tree_entry_of(gfid, "");

    return overflow_of(sync) || map_get(&sync->failures, &entry, tree_entry_bytes(&entry));
}

bool awaits_retry(const struct sync *sync, const struct tree_entry *entry)
{
    const struct failure *failure = map_get(&sync->failures, entry, tree_entry_bytes(entry));

    return failure && !failure->is_retried;
}

/* Now and then it is sent anyway: a trash or compression may give more space than is reported. */
bool is_too_large(const struct sync *sync, const struct tree_entry *entry)
{
    const struct failure *failure = map_get(&sync->failures, entry, tree_entry_bytes(entry));

    return failure && (failure->error == -ENOSPC || failure->error == -EDQUOT) &&
           failure->tries >= TRIES_BEFORE_SPACE_CHECK && failure->tries % UNCHECKED_TRY_PERIOD != 0;
}

static void overflow_note(struct sync *sync)
{
    const struct tree_entry entry = tree_entry_of(&gfid_root, WALK_NAME);
    struct failure *failure = map_put(&sync->failures, &entry, tree_entry_bytes(&entry));

    if (!failure)
        sync->error = -ENOMEM;
    else if (failure->error != -EOVERFLOW || failure->is_retried)
        *failure = (struct failure){ .error = -EOVERFLOW,
                                     .due_ns = env_now_ns() + COMPARISON_PAUSE_S * NS_PER_S };
}

void sync_note(struct sync *sync, const gfid_t *parent, const char *name, int ret)
{
    const struct tree_entry entry = tree_entry_of(parent, name);
    struct failure *failure = map_get(&sync->failures, &entry, tree_entry_bytes(&entry));
    char text[UUID_TEXT_SIZE];

    if (ret == -ECONNRESET || ret == -ESHUTDOWN)
        sync->error = sync->error ?: ret;
    if (sync->error || (ret >= 0 && (!failure || !failure->is_retried)))
        return;
    sync->has_worked = true;
    if (ret >= 0) {
        sync->has_walked |= *name != '\0'; /* it may have succeeded because the inode has moved */
        map_remove(&sync->failures, failure);
        return;
    }
    if (!failure && sync->failures.count < FAILURES_MAX)
        failure = map_put(&sync->failures, &entry, tree_entry_bytes(&entry));
    if (!failure) {
        overflow_note(sync);
        return;
    }
    if (failure->tries == 1)
        log_warn("gsyncd", ret, "cannot copy gfid %s%s%s: it is tried again later",
                 gfid_format(parent, text), *name ? "/" : "", name);
    failure->error = ret;
    failure->is_retried = false;
    failure->due_ns = env_now_ns() +
                      MIN((1ull << MIN(failure->tries, 8u)) - 1, RETRY_MAX_S) * NS_PER_S;
    failure->tries++;
    /* Only a walk finds the names of a file that has no record of them. */
    sync->needs_comparison |= ret == -ENODATA && failure->tries >= TRIES_BEFORE_COMPARISON &&
                              (!sync->compared_ns ||
                               env_now_ns() - sync->compared_ns > COMPARISON_PAUSE_S * NS_PER_S);
}

void sync_failures_name(struct sync *sync)
{
    struct failure *failure;
    unsigned count = 0;

    map_each(&sync->failures, failure) {
        const struct tree_entry *entry = map_key(&sync->failures, failure);
        if (count++ == FAILURES_SHOWN)
            return;
        if (failure->named_tries == failure->tries)
            continue;
        AUTO_FREE char *path = tree_path(sync->graph, &entry->parent);
        const bool fits = path && strlen(path) + 1 < sizeof(failure->path);
        snprintf(failure->path, sizeof(failure->path), "%s%s", fits ? "/" : "", fits ? path : "");
        failure->named_tries = failure->tries;
    }
}

struct work *sync_touch(struct sync *sync, const gfid_t *gfid)
{
    struct work *work = gfid_equal(gfid, &geo_staging) ? NULL
                                                       : map_put(&sync->work, gfid, sizeof(*gfid));

    if (work)
        work->is_due = work->extents.is_large = true;
    else if (!gfid_equal(gfid, &geo_staging))
        sync->error = -ENOMEM;
    return work;
}

struct work work_take(struct sync *sync, const gfid_t *gfid)
{
    struct work *entry = map_get(&sync->work, gfid, sizeof(*gfid));
    const struct work work = entry ? *entry : (struct work){ 0 };

    if (entry)
        map_remove(&sync->work, entry);
    return work;
}

void name_add(struct sync *sync, const struct tree_entry *entry, unsigned flags)
{
    unsigned *stored = map_put(&sync->names, entry, tree_entry_bytes(entry));

    if (stored)
        *stored |= flags;
    else
        sync->error = -ENOMEM;
}

/* Only a retry clears a failure, because it does all that the failed job may have left undone. */
void failures_retry(struct sync *sync, bool takes_all)
{
    struct failure *failure;

    map_each(&sync->failures, failure) {
        const struct tree_entry *entry = map_key(&sync->failures, failure);
        failure->is_retried = takes_all || env_now_ns() >= failure->due_ns ||
                              (sync->failures.count == 1 && overflow_of(sync));
        if (!failure->is_retried)
            continue;
        /* The staging directory may become empty. */
        sync->has_staged |= sync->keeps_parked || gfid_equal(&entry->parent, &geo_staging);
        struct work *work = *entry->name ? NULL : sync_touch(sync, &entry->parent);
        if (work)
            work->is_doubtful = true;
        else if (strcmp(entry->name, WALK_NAME) == 0)
            walk_push(sync, &entry->parent);
        else if (*entry->name)
            name_add(sync, entry, NAME_IS_COMPARED);
    }
}

/* What is at or below such a name has not been looked at, and may be moved elsewhere. */
bool has_failed_names(const struct sync *sync)
{
    const struct failure *failure;

    map_each(&sync->failures, failure)
        if (*((const struct tree_entry *)map_key(&sync->failures, failure))->name)
            return true;
    return false;
}
