/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A bounded cache of users' names. The name service may hang, so one fiber asks it, and nobody
 * waits for that for long. */
#include <errno.h>
#include <pwd.h>
#include <stdlib.h>

#include "core/map.h"
#include "mgmt/features/top/top.h"
#include "rpc/json_fields.h"
#include "rpc/json_name.h"

enum {
    USERS_MAX = 4096, /* more than a report has; the oldest goes */
    LIFETIME_S = 60,
    WAIT_MS = 200,
    NAME_SIZE = 64,
    ENTRY_BYTES = 16384,
};

struct user {
    uint32_t uid;
    bool is_wanted;
    uint64_t expires_ns;
    char name[NAME_SIZE]; /* "": it has none */
};

struct user_names {
    pthread_mutex_t mutex; /* over the rest */
    struct fcond finished;
    struct map users;
    bool is_asking, is_closing;
};

static void user_look_up(void *arg)
{
    struct user *user = arg;
    struct passwd entry, *found = NULL;
    AUTO_FREE char *buffer = malloc(ENTRY_BYTES);

    if (buffer && getpwuid_r(user->uid, &entry, buffer, ENTRY_BYTES, &found) == 0)
        snprintf(user->name, sizeof(user->name), "%s", found ? found->pw_name : "");
}

/* Stores *user if it is wanted, and replaces it by the next. false: there is none. */
static bool user_exchange(struct user_names *names, struct user *user)
{
    HOLD(&names->mutex);
    struct user *kept = user->is_wanted ? map_get(&names->users, &user->uid, sizeof(user->uid))
                                        : NULL;

    if (kept) {
        *kept = *user;
        kept->is_wanted = false;
        kept->expires_ns = env_now_ns() + LIFETIME_S * NS_PER_S;
    }
    map_each(&names->users, kept) {
        if (kept->is_wanted && !names->is_closing) {
            *user = *kept;
            return true;
        }
    }
    names->is_asking = false;
    fcond_wake_all(&names->finished);
    return false;
}

static void users_ask(void *arg)
{
    struct user user = { 0 };

    while (user_exchange(arg, &user))
        hop(pool_default(), user_look_up, &user);
}

static struct user *user_of_locked(struct user_names *names, const json_t *object)
{
    const uint32_t uid = (uint32_t)field_number(object, "uid");

    if (!field_is_known(object, "uid"))
        return NULL;
    if (names->users.count >= USERS_MAX && !map_get(&names->users, &uid, sizeof(uid)))
        map_remove(&names->users, map_next(&names->users, NULL));
    struct user *user = map_put(&names->users, &uid, sizeof(uid));
    if (user)
        user->uid = uid;
    return user;
}

void user_names_fill(struct glusterd *glusterd, const json_t *objects)
{
    struct user_names *names = glusterd->user_names;
    const uint64_t now_ns = env_now_ns();
    bool lacks_any = false;

    if (!names)
        return;
    HOLD(&names->mutex);
    for (size_t i = 0; i < json_array_size(objects); i++) {
        struct user *user = user_of_locked(names, json_array_get(objects, i));
        if (user && user->expires_ns <= now_ns)
            lacks_any = user->is_wanted = true;
    }
    if (lacks_any && !names->is_asking)
        names->is_asking = fiber_start("user names", users_ask, names) == 0;
    while (lacks_any && names->is_asking &&
           fcond_wait_until(&names->finished, &names->mutex, "users' names",
                            now_ns + WAIT_MS * NS_PER_MS) == 0) {
    }
    for (size_t i = 0; i < json_array_size(objects); i++) {
        const struct user *user = user_of_locked(names, json_array_get(objects, i));
        if (user && user->name[0])
            field_put(json_array_get(objects, i), "user", name_to_json(user->name));
    }
}

int user_names_open(struct glusterd *glusterd)
{
    struct user_names *names = calloc(1, sizeof(*names));

    if (!names)
        return -ENOMEM;
    pthread_mutex_init(&names->mutex, NULL);
    fcond_init(&names->finished);
    names->users = map_of(sizeof(struct user));
    glusterd->user_names = names;
    return 0;
}

void user_names_close(struct glusterd *glusterd)
{
    AUTO_FREE struct user_names *names = TAKE(glusterd->user_names);

    if (!names)
        return;
    HOLD(&names->mutex);
    names->is_closing = true;
    while (names->is_asking)
        fcond_wait(&names->finished, &names->mutex, "the name service");
    map_clear(&names->users, NULL);
}
