/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/volume/lifecycle/logins.h"

#include <errno.h>

#include "core/log.h"
#include "mgmt/command/change.h"
#include "mgmt/config/volume_login.h"

enum {
    AWAIT_LIMIT_S = 60,
    SWITCH_S = 3, /* for clients to fetch their volfiles and connect again */
    POLL_MS = 100
};

static int volumes_edit(struct config *next, int (*edit)(struct volume *), bool only_renewing)
{
    int ret = 0;

    for (unsigned i = 0; i < next->volume_count && ret == 0; i++) {
        if (only_renewing && !volume_login_is_renewing(next->volumes[i]))
            continue;
        struct volume *volume = volume_copy(next->volumes[i]);
        ret = volume ? config_put_volume(next, volume) : -ENOMEM;
        if (ret == 0)
            ret = edit(volume);
    }
    return ret;
}

int logins_revoke(struct config *next)
{
    return volumes_edit(next, volume_login_revoke, false);
}

static bool is_renewing(struct glusterd *glusterd)
{
    AUTO(config) now = pool_get(glusterd->pool);

    for (unsigned i = 0; i < now->volume_count; i++)
        if (volume_login_is_renewing(now->volumes[i]))
            return true;
    return false;
}

static void bricks_refresh(struct glusterd *glusterd, struct config *config)
{
    for (unsigned i = 0; i < config->volume_count; i++)
        change_await_bricks(&(struct change){ .glusterd = glusterd,
                                              .name = config->volumes[i]->name,
                                              .next = config,
                                              .volume = config->volumes[i] });
}

static int advance_prepare(struct change *change)
{
    bricks_refresh(change->glusterd, change->next); /* they have the stage that ends now */
    return volumes_edit(change->next, volume_login_advance, true);
}

static bool is_leader(struct glusterd *glusterd)
{
    AUTO(config) now = pool_get(glusterd->pool);
    const unsigned leader = pool_status(glusterd->pool).leader;

    return config_is_alone(now) || (leader && leader <= now->members.count &&
                                    gfid_equal(&now->members.list[leader - 1].node, &now->node));
}

static bool are_clients_switching(struct glusterd *glusterd)
{
    AUTO(config) now = pool_get(glusterd->pool);

    for (unsigned i = 0; i < now->volume_count; i++)
        if (now->volumes[i]->status == VOLUME_STARTED && volume_login_is_switching(now->volumes[i]))
            return true;
    return false;
}

bool logins_upkeep(struct glusterd *glusterd)
{
    if (is_renewing(glusterd) && is_leader(glusterd)) {
        if (are_clients_switching(glusterd))
            env_sleep(SWITCH_S * NS_PER_S);
        CHANGE change = change_of(glusterd, NULL, NULL);
        int ret = change_run(&change, advance_prepare);
        if (ret < 0)
            log_warn("management", ret, "cannot renew the volumes' passwords: will try again");
    }
    return is_renewing(glusterd);
}

int logins_await(struct glusterd *glusterd)
{
    const uint64_t until_ns = env_now_ns() + AWAIT_LIMIT_S * NS_PER_S;

    while (is_renewing(glusterd)) {
        if (env_now_ns() >= until_ns)
            return -ETIMEDOUT;
        env_sleep(POLL_MS * NS_PER_MS);
    }
    AUTO(config) now = pool_get(glusterd->pool);
    bricks_refresh(glusterd, now);
    return 0;
}
