/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* manage-gids: groups come from this host's user database, and are remembered for a while. */
#include "../core/backends.h"

#include <dlfcn.h>
#include <grp.h>
#include <pwd.h>
#include <unistd.h>

#include "core/gids.h"

enum { NOBODY_HAS_IT = 3999999999u, SLOW = 3000000000u, SLOW_MS = 300 };

static bool is_in(const struct gids *gids, gid_t gid)
{
    for (uint32_t i = 0; i < gids->count; i++)
        if (gids->list[i] == gid)
            return true;
    return false;
}

/* Every user of the host, as id(1) would tell. */
static void groups_are_those_of_the_host(void)
{
    struct gids_cache cache = { 0 };
    const struct passwd *user;

    gids_cache_init(&cache);
    setpwent();
    while ((user = getpwent())) {
        gid_t wanted[256];
        int count = 256;
        uid_t uid = user->pw_uid;
        check(getgrouplist(user->pw_name, user->pw_gid, wanted, &count) > 0);
        struct gids *gids = gids_of(&cache, uid, NS_PER_S);
        check(gids != NULL);
        check_equal(gids->count, count);
        for (int i = 0; i < count; i++)
            check(is_in(gids, wanted[i]));
        gids_unref(gids);
    }
    endpwent();
    gids_cache_fini(&cache);
}

static void an_answer_is_remembered_until_it_is_old(void)
{
    struct gids_cache cache = { 0 };

    gids_cache_init(&cache);
    struct gids *first = gids_of(&cache, 0, 3600 * NS_PER_S);
    struct gids *second = gids_of(&cache, 0, 3600 * NS_PER_S);
    check(first && first == second);
    struct gids *third = gids_of(&cache, 0, 0);
    check(third && third != first);
    check(gids_of(&cache, NOBODY_HAS_IT, NS_PER_S) == NULL);
    gids_unref(first);
    gids_unref(second);
    gids_unref(third);
    gids_cache_fini(&cache);
}

/* --- a name service that takes its time ------------------------------------------------------- */

static _Atomic int questions;

/* In the place of libc's. */
int getpwuid_r(uid_t uid, struct passwd *user, char *buffer, size_t bytes, struct passwd **found)
{
    typedef int getpwuid_fn(uid_t, struct passwd *, char *, size_t, struct passwd **);
    if (uid < SLOW || uid == NOBODY_HAS_IT)
        return ((getpwuid_fn *)dlsym(RTLD_NEXT, "getpwuid_r"))(uid, user, buffer, bytes, found);
    questions++;
    usleep(SLOW_MS * 1000);
    *found = NULL;
    return 0;
}

struct asking {
    struct gids_cache *cache;
    uint32_t uid;
};

static void ask(void *arg)
{
    const struct asking *asking = arg;
    check(gids_of(asking->cache, asking->uid, 0) == NULL);
}

static void nothing(void *arg)
{
    (void)arg;
}

static void only_those_who_ask_wait_for_the_name_service(void)
{
    enum { USERS = 16, TIMES = 4 };
    struct gids_cache cache = { 0 };
    struct asking asking[USERS];
    struct fgroup group;

    gids_cache_init(&cache);
    fgroup_init(&group, 0);
    for (unsigned i = 0; i < USERS * TIMES; i++) {
        asking[i % USERS] = (struct asking){ &cache, SLOW + i % USERS };
        check_equal(fgroup_start(&group, "asks", ask, &asking[i % USERS]), 0);
    }
    env_sleep(SLOW_MS / 3 * NS_PER_MS);
    check_timed(questions == USERS); /* all at once */
    uint64_t begin_ns = env_now_ns();
    hop(pool_default(), nothing, NULL);
    check_timed(env_now_ns() - begin_ns < SLOW_MS / 3 * NS_PER_MS);
    fgroup_wait(&group, NULL, NULL);
    check_equal(questions, USERS); /* one for each user */
    fgroup_fini(&group);
    gids_cache_fini(&cache);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(groups_are_those_of_the_host, PLAIN_ONLY),
    FIBER_CASE(an_answer_is_remembered_until_it_is_old, PLAIN_ONLY),
    FIBER_CASE(only_those_who_ask_wait_for_the_name_service, PLAIN_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
