/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* docs/spec/mortar-space.md has the rules. Locks: none; only this fiber has the states. */
#include "mgmt/features/placement/space_watch.h"

#include <errno.h>

#include "mgmt/config/volume.h"
#include "mgmt/features/placement/work.h"
#include "mgmt/features/space/file_systems.h"
#include "mgmt/features/space/reservation.h"
#include "mgmt/pool/pool.h"
#include "rpc/json_fields.h"

enum {
    ROUND_MS = 1000,
    LOOK_MS = 1000,
    IDLE_S = 86400,
    SETTLE_LIMIT_S = 3,
    SETTLE_POLL_MS = 10,
};

/* Returns whether a brick there may still withhold something. */
static bool bricks_tell(struct glusterd *glusterd, const struct config *config, json_t *fs)
{
    bool withholds = file_system_has_reservation(config, fs);

    if (withholds)
        file_system_measure(glusterd, fs,
                            (struct measuring){ .until_ns = env_now_ns() + LOOK_MS * NS_PER_MS });
    for_each_in(brick, fs, "bricks") {
        const long long withheld = reservations_unused(config, fs, field_text(brick, "volume"));
        int error;
        json_auto_t *reply = file_system_brick_ask(glusterd, config, brick,
                                                   json_pack("{s:I}", "withheld", withheld),
                                                   &error);
        withholds |= error == -ETIMEDOUT;
    }
    return withholds;
}

static bool has_reservations(const struct config *config)
{
    for (unsigned i = 0; i < config->volume_count; i++)
        if (reservation_of(config->volumes[i]) > 0)
            return true;
    return false;
}

/* `states` has for each file system whether its bricks may withhold something. One that does not
 * reply stays there, because it has yet to learn that a reservation has ended. Returns the
 * milliseconds until the next round. */
static uint64_t round_run(struct glusterd *glusterd, json_t *states)
{
    AUTO(config) config = pool_get(glusterd->pool);
    bool is_watching = has_reservations(config);

    if (!is_watching && !glusterd->placement->is_watching)
        return IDLE_S * 1000ULL;
    json_auto_t *list = file_systems_list(config, env_now_ns() + LOOK_MS * NS_PER_MS);
    for_each_in(fs, list, "all") {
        const char *key = field_text(fs, "key");
        if (!json_is_false(json_object_get(states, key)) || file_system_has_reservation(config, fs))
            field_put(states, key, json_boolean(bricks_tell(glusterd, config, fs)));
    }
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
    json_auto_t *states = json_object();

    work->is_watching = true; /* bricks may withhold what the last glusterd told them to */
    for (uint64_t pause_ms = ROUND_MS;
         alarm_wait(&work->space_watch, env_now_ns() + pause_ms * NS_PER_MS);) {
        const uint64_t round = ++work->rounds_begun;
        pause_ms = round_run(glusterd, states);
        work->rounds_done = round;
    }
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
