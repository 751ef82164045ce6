/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "upkeep.h"

#include "admin.h"
#include "disks.h"
#include "faults.h"
#include "life_cycle.h"
#include "plugins.h"
#include "pool/pool.h"

enum {
    SETS_MAX = 3
};

static unsigned jobs_left;

static unsigned any_brick(void)
{
    return chance(pool_volume()->brick_count);
}

static void pause_briefly(void)
{
    sleep_ms(chance(2) ? chance(50) : chance(3000));
}

/* --- replica sets ----------------------------------------------------------------------------- */

static bool rebalance(void)
{
    if (admin_set_count() == 1)
        return false;
    if (admin_rebalance(chance(6) ? "start" : "fix-layout") && !admin_await_task(chance(30)))
        admin_rebalance("stop");
    return true;
}

static bool add_set(void)
{
    if (admin_set_count() == SETS_MAX)
        return false;
    if (admin_add_set() && chance(6)) {
        pause_briefly();
        rebalance();
    }
    return true;
}

static bool remove_set(void)
{
    unsigned set = chance(admin_set_count());

    if (admin_set_count() == 1)
        return false;
    if (!admin_remove_set(set, "start"))
        return true;
    admin_await_task(chance(4) ? 30 : 0);
    if (!admin_remove_set(set, "commit"))
        admin_remove_set(set, "stop");
    return true;
}

/* --- replicas --------------------------------------------------------------------------------- */

static bool raise_replica(void)
{
    unsigned replica = pool_volume()->replica == 1 && chance(4) == 0 ? 2 : 3;

    if (pool_volume()->replica == 3 || pool_volume()->disperse)
        return false;
    admin_raise_replica(replica, replica == 3 && chance(4) == 0);
    return true;
}

static bool lower_replica(void)
{
    const struct volume *volume = pool_volume();
    unsigned all = (1u << volume->replica) - 1;

    if (volume->replica == 1)
        return false;
    admin_lower_replica(volume->arbiter ? 4 | chance(3) : 1 + chance(all - 1));
    return true;
}

static bool replace_brick(void)
{
    if (volume_set_size(pool_volume()) == 1)
        return false;
    admin_replace_brick(any_brick());
    return true;
}

/* No command can make up for a disk that is destroyed with the last copy of something. So this
 * suspends the faults and waits for heal. The caller resumes them once the brick has stopped. */
static bool may_destroy_disk(void)
{
    if (volume_set_size(pool_volume()) - pool_volume()->arbiter < 2)
        return false;
    if (servers_run_features && admin_set_count() > 1) /* a server may have a brick of each */
        return false;
    faults_are_suspended = true;
    while (!faults_are_over())
        sleep_ms(250);
    sleep_ms(1500); /* for bursts that have lost a brick */
    faults_are_suspended = admin_await_heal(20);
    return faults_are_suspended;
}

static bool reset_brick(void)
{
    unsigned brick = any_brick(), host = admin_server(brick);
    enum {
        KEEP,
        EMPTY,
        RESTORE
    } plan = chance(3);

    if (plan == RESTORE)
        disk_back_up(host);
    if (plan != KEEP && !may_destroy_disk())
        plan = KEEP;
    if (admin_server(brick) != host) { /* a repair has replaced it */
        faults_are_suspended = false;
        return true;
    }
    admin_reset_brick(brick, "start");
    faults_are_suspended = false;
    if (!pool_volume()->bricks[brick].is_out)
        return true;
    pause_briefly();
    if (plan != KEEP || !servers_run_features)
        admin_await_stop(host);
    if (plan != KEEP)
        (plan == EMPTY ? disk_replace : disk_restore)(host);
    admin_commit_reset(brick);
    return true;
}

void upkeep_reinstall(void)
{
    if (!may_destroy_disk())
        return;
    const unsigned brick = any_brick(), host = admin_server(brick);
    server_lose_config(host);
    admin_reset_brick(brick, "start");
    faults_are_suspended = false;
    if (!pool_volume()->bricks[brick].is_out)
        return;
    admin_await_stop(host);
    disk_replace(host);
    admin_commit_reset(brick);
}

/* A disk dies, and the server comes back with a new one. */
static bool change_disk(void)
{
    if (!may_destroy_disk())
        return false;
    unsigned host = admin_server(any_brick());
    host_crash(host, false);
    faults_are_suspended = false;
    disk_replace(host);
    pause_briefly();
    server_boot(host);
    for (uint64_t since_ns = env_now_ns();
         !admin_start_force() || (server_has_volume_brick(host) && !server_serves(host));)
        admin_wait_to_retry(since_ns, "start force");
    return true;
}

/* glusterd refuses it for layouts without a spare copy. */
static bool sideline(void)
{
    if (!admin_sideline(any_brick()))
        return false;
    sleep_ms(chance(20000));
    admin_end_sideline();
    return true;
}

/* --- the administrator ------------------------------------------------------------------------ */

static void upkeep_main(void *unused)
{
    /* Each returns false if it does not apply to the volume. */
    static bool (*const jobs[])(void) = {
        add_set,       add_set,       remove_set,    remove_set,         raise_replica,
        raise_replica, raise_replica, lower_replica, replace_brick,      reset_brick,
        reset_brick,   change_disk,   rebalance,     plugins_administer, sideline,
        sideline,
    };

    /* Placement decides on the sets. */
    static bool (*const pool_jobs[])(void) = {
        replace_brick,   reset_brick,     change_disk,     sideline,
        pool_administer, pool_administer, pool_administer, pool_administer,
    };

    (void)unused;
    for (; jobs_left > 0; jobs_left--) {
        pause_briefly();
        while (!(servers_run_features ? pool_jobs[chance(ARRAY_SIZE(pool_jobs))]
                                      : jobs[chance(ARRAY_SIZE(jobs))])())
            continue;
    }
}

void upkeep_start(unsigned jobs)
{
    jobs_left = jobs;
    run_later(0, upkeep_main, NULL);
}

bool upkeep_is_over(void)
{
    return jobs_left == 0;
}

void upkeep_lose_directory(void)
{
    if (volume_set_size(pool_volume()) == 1)
        return;
    disk_remove(admin_server(any_brick()), chance(2) ? "p" : "p/p");
    if (!admin_heal_full())
        wrong("unavailable: heal full is refused");
    sleep_ms(3000);
}
