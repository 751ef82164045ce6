/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/gids.h"

#include <grp.h>
#include <pwd.h>
#include <stdlib.h>

#include "core/env.h"

enum {
    USER_BYTES = 16384,
    GIDS_AT_FIRST = 128
};

static_assert(sizeof(gid_t) == sizeof(uint32_t), "lists are handed over as they are");

/* --- the user database: on a worker, it may ask the network ----------------------------------- */
struct gids_question { /* on the stack of who asks */
    LIST_ENTRY(gids_question) link;
    uint32_t uid;
    bool is_answered;
    struct gids *gids;
};

/* Room for so many. false: there are more, and *count says how many. */
static bool list_get(const struct passwd *user, int *count, struct gids **ret_gids)
{
    struct gids *gids = malloc(sizeof(*gids) + (size_t)*count * sizeof(gids->list[0]));
    if (!gids)
        return true;

    bool is_whole = getgrouplist(user->pw_name, user->pw_gid, gids->list, count) >= 0;
    if (!is_whole) {
        free(gids);
        return false;
    }
    gids->refs = 1;
    gids->count = (uint32_t)*count;
    *ret_gids = gids;
    return true;
}

static void question_ask(void *arg)
{
    struct gids_question *question = arg;
    struct passwd user, *found = NULL;
    AUTO_FREE char *buffer = malloc(USER_BYTES);
    int count = GIDS_AT_FIRST;

    if (!buffer || getpwuid_r(question->uid, &user, buffer, USER_BYTES, &found) != 0 || !found)
        return;
    while (!list_get(&user, &count, &question->gids) && count <= GIDS_MAX) {
    }
}

/* --- memory ----------------------------------------------------------------------------------- */
static struct gids *gids_ref(struct gids *gids)
{
    if (gids)
        gids->refs++;
    return gids;
}

void gids_unref(struct gids *gids)
{
    if (gids && --gids->refs == 0)
        free(gids);
}

void gids_cache_init(struct gids_cache *cache)
{
    pthread_mutex_init(&cache->mutex, NULL);
    LIST_INIT(&cache->questions);
    fcond_init(&cache->answered);
}

void gids_cache_fini(struct gids_cache *cache)
{
    for (int i = 0; i < GIDS_CACHED; i++)
        gids_unref(TAKE(cache->entries[i].gids));
    pthread_mutex_destroy(&cache->mutex);
}

static bool find_locked(struct gids_cache *cache, uint32_t uid, uint64_t lifetime_ns,
                        struct gids **ret_gids)
{
    uint32_t place = uid % GIDS_CACHED;
    if (cache->entries[place].uid != uid || cache->entries[place].since_ns == 0 ||
        env_now_ns() - cache->entries[place].since_ns >= lifetime_ns)
        return false;
    *ret_gids = gids_ref(cache->entries[place].gids);
    return true;
}

bool gids_find(struct gids_cache *cache, uint32_t uid, uint64_t lifetime_ns, struct gids **ret_gids)
{
    HOLD(&cache->mutex);
    return find_locked(cache, uid, lifetime_ns, ret_gids);
}

uint64_t gids_time_left_ns(struct gids_cache *cache, uint32_t uid, const struct gids *gids,
                           uint64_t lifetime_ns)
{
    const uint32_t slot = uid % GIDS_CACHED;

    HOLD(&cache->mutex);
    const uint64_t since_ns = cache->entries[slot].since_ns;
    if (cache->entries[slot].uid != uid || cache->entries[slot].gids != gids || since_ns == 0)
        return 0;
    return lifetime_ns - MIN(env_now_ns() - since_ns, lifetime_ns);
}

static bool is_asked_locked(const struct gids_cache *cache, uint32_t uid)
{
    const struct gids_question *other;
    LIST_FOREACH(other, &cache->questions, link)
    if (other->uid == uid)
        return true;
    return false;
}

/* true: the answer is there, from memory or from somebody who asked the same. Else it is on the
 * caller to ask, for all who come meanwhile. */
static bool is_known(struct gids_cache *cache, uint64_t lifetime_ns, struct gids_question *question)
{
    HOLD(&cache->mutex);
    if (find_locked(cache, question->uid, lifetime_ns, &question->gids))
        return true;
    bool is_first = !is_asked_locked(cache, question->uid);
    LIST_INSERT_HEAD(&cache->questions, question, link);
    while (!is_first && !question->is_answered)
        fcond_wait(&cache->answered, &cache->mutex, "a user's groups");
    return !is_first;
}

static void store_locked(struct gids_cache *cache, uint32_t uid, struct gids *gids)
{
    uint32_t place = uid % GIDS_CACHED;
    gids_unref(cache->entries[place].gids);
    cache->entries[place].uid = uid;
    cache->entries[place].since_ns = env_now_ns();
    cache->entries[place].gids = gids_ref(gids);
}

static void answer_all(struct gids_cache *cache, uint32_t uid, struct gids *gids)
{
    struct gids_question *question, *next;
    HOLD(&cache->mutex);
    store_locked(cache, uid, gids);
    for (question = LIST_FIRST(&cache->questions); question; question = next) {
        next = LIST_NEXT(question, link);
        if (question->uid != uid)
            continue;
        LIST_REMOVE(question, link);
        question->gids = gids_ref(gids);
        question->is_answered = true;
    }
    fcond_wake_all(&cache->answered);
    gids_unref(gids);
}

struct gids *gids_of(struct gids_cache *cache, uint32_t uid, uint64_t lifetime_ns)
{
    struct gids_question question = { .uid = uid };

    if (is_known(cache, lifetime_ns, &question))
        return question.gids;
    hop(pool_names(), question_ask, &question);
    answer_all(cache, uid, question.gids);
    return question.gids;
}
