/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* docs/spec/mortar-space.md has the rules. Locks: none; only this fiber has the states. */
#include "mgmt/features/placement/space_watch.h"

#include <errno.h>
#include <stdlib.h>

#include "fop/space_limits.h"
#include "mgmt/command/brick_steps.h"
#include "mgmt/config/records/shares.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/placement/work.h"
#include "mgmt/features/space/file_systems.h"
#include "mgmt/features/space/reservation.h"
#include "mgmt/pool/pool.h"
#include "rpc/json_fields.h"

enum {
    ROUND_MS = 1000,
    LOOK_MS = 1000,
    NOTICES_MAX = 64, /* at once */
    IDLE_S = 86400,
    SETTLE_LIMIT_S = 3,
    SETTLE_POLL_MS = 10,
};

struct watch {
    struct glusterd *glusterd;
    /* For each file system, whether its bricks may withhold something. One that does not reply
     * stays here, because it has yet to learn that a reservation has ended. */
    json_t *file_systems;
    json_t *tight; /* the paths of the bricks whose peers have been told of them */
    struct fgroup notices;
};

struct notice {
    struct glusterd *glusterd;
    const struct volume *volume; /* of the round's configuration */
    unsigned index;
    json_t *request;
};

static void notice_send(void *arg)
{
    AUTO_FREE struct notice *notice = arg;

    json_decref(server_ask_brick(notice->glusterd, notice->volume, notice->index, notice->request,
                                 env_now_ns() + LOOK_MS * NS_PER_MS));
    json_decref(notice->request);
}

/* spare negative: this brick no longer holds them back. What is lost, the next round repeats. */
static void peers_tell(struct watch *watch, const struct volume *volume, unsigned own,
                       long long spare)
{
    const unsigned size = volume_set_size(volume), first = own - own % size;

    for (unsigned i = first; i < first + size && brick_holds_data(volume, own); i++) {
        struct notice *notice = i != own && brick_holds_data(volume, i) ? malloc(sizeof(*notice))
                                                                        : NULL;
        if (!notice)
            continue;
        *notice = (struct notice){ watch->glusterd, volume, i,
                                   json_pack("{s:s, s:s, s:i, s:o*}", "command", "ask", "what",
                                             ROOM_REQUEST, "peer", (int)(own % size), "peer-spare",
                                             spare < 0 ? NULL : json_integer(spare)) };
        if (fgroup_start(&watch->notices, "room of a peer", notice_send, notice) < 0)
            notice_send(notice);
    }
}

/* Returns whether it has replied in time. */
static bool brick_tell(struct watch *watch, const struct config *config, const json_t *fs,
                       const json_t *brick)
{
    const char *volume = field_text(brick, "volume"), *path = field_text(brick, "path");
    const long long withheld = reservations_unused(config, fs, volume);
    int error;
    json_auto_t *reply = file_system_brick_ask(watch->glusterd, config, brick,
                                               json_pack("{s:I}", "withheld", withheld), &error);
    const long long spare = MAX(field_number(reply, "spare"), 0);
    const bool is_tight = reply && withheld > 0 && spare < ROOM_NEAR_BYTES;

    if (is_tight || json_object_del(watch->tight, path) == 0)
        peers_tell(watch, config_volume(config, volume), (unsigned)field_number(brick, "index"),
                   is_tight ? spare : -1);
    if (is_tight)
        field_put(watch->tight, path, json_true());
    return error != -ETIMEDOUT;
}

/* Returns whether a brick there may still withhold something. */
static bool bricks_tell(struct watch *watch, const struct config *config, json_t *fs)
{
    bool withholds = file_system_has_reservation(config, fs);

    if (withholds)
        file_system_measure(watch->glusterd, fs,
                            (struct measuring){ .until_ns = env_now_ns() + LOOK_MS * NS_PER_MS });
    for_each_in(brick, fs, "bricks")
        withholds |= !brick_tell(watch, config, fs, brick);
    return withholds;
}

static bool has_reservations(const struct config *config)
{
    for (unsigned i = 0; i < config->volume_count; i++)
        if (reservation_of(config->volumes[i]) > 0)
            return true;
    return false;
}

/* Returns the milliseconds until the next one. */
static uint64_t round_run(struct watch *watch)
{
    struct glusterd *glusterd = watch->glusterd;
    json_t *states = watch->file_systems;
    AUTO(config) config = pool_get(glusterd->pool);
    bool is_watching = has_reservations(config);

    if (!is_watching && !glusterd->placement->is_watching)
        return IDLE_S * 1000ULL;
    json_auto_t *list = file_systems_list(config, env_now_ns() + LOOK_MS * NS_PER_MS);
    for_each_in(fs, list, "all") {
        const char *key = field_text(fs, "key");
        if (!json_is_false(json_object_get(states, key)) || file_system_has_reservation(config, fs))
            field_put(states, key, json_boolean(bricks_tell(watch, config, fs)));
    }
    fgroup_wait(&watch->notices, NULL, NULL);
    for (void *at = json_object_iter(states); at; at = json_object_iter_next(states, at))
        is_watching |= json_is_true(json_object_iter_value(at));
    glusterd->placement->is_watching = is_watching;
    glusterd->placement->is_reserving = has_reservations(config);
    return ROUND_MS;
}

static void watch_run(void *arg)
{
    struct glusterd *glusterd = arg;
    struct placement_work *work = glusterd->placement;
    json_auto_t *file_systems = json_object(), *tight = json_object();
    struct watch watch = { glusterd, file_systems, .tight = tight };

    fgroup_init(&watch.notices, NOTICES_MAX);
    work->is_watching = true; /* bricks may withhold what the last glusterd told them to */
    for (uint64_t pause_ms = ROUND_MS;
         alarm_wait(&work->space_watch, env_now_ns() + pause_ms * NS_PER_MS);) {
        const uint64_t round = ++work->rounds_begun;
        pause_ms = round_run(&watch);
        work->rounds_done = round;
    }
    fgroup_fini(&watch.notices);
}

int space_watch_start(struct glusterd *glusterd)
{
    return alarm_start(&glusterd->placement->space_watch, "space watch", watch_run, glusterd);
}

void space_watch_settle(struct glusterd *glusterd)
{
    const uint64_t until_ns = env_now_ns() + SETTLE_LIMIT_S * NS_PER_S;
    AUTO(config) config = pool_get(glusterd->pool);

    if (!glusterd->placement || !(glusterd->placement->is_reserving || has_reservations(config)))
        return;
    const uint64_t round = glusterd->placement->rounds_begun;
    alarm_ring(&glusterd->placement->space_watch);
    while (glusterd->placement && glusterd->placement->rounds_done <= round &&
           env_now_ns() < until_ns)
        env_sleep(SETTLE_POLL_MS * NS_PER_MS);
}

void space_watch_note_brick(struct glusterd *glusterd, const struct volume *volume,
                            const char *path)
{
    (void)volume;
    (void)path;
    if (glusterd->placement && glusterd->placement->is_watching)
        alarm_ring(&glusterd->placement->space_watch);
}
