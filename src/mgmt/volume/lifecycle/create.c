/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume-create: the checks of spec/cli.md 5.2, in their order. */
#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "core/env_rdma.h"
#include "mgmt/config/volume_defaults.h"
#include "mgmt/volume/lifecycle/brick_list.h"
#include "mgmt/command/change.h"
#include "mgmt/volume/commands.h"
#include "mgmt/volume/bricks/replica_standing.h"
#include "mgmt/volume/view.h"
#include "mgmt/features/placement/placement.h"
#include "mgmt/features/recovery/reuse.h"
#include "mgmt/config/records/access.h"
#include "mgmt/config/volume_login.h"
#include "rpc/rdma.h"

enum {
    DISPERSE_DATA_MAX = 16
};

/* --- what is asked for ------------------------------------------------------------------------ */

static int name_check(struct change *change)
{
    const char *name = change->name;
    size_t bytes = strlen(name);

    if (bytes == 0 || name[0] == '-' || strcmp(name, "all") == 0)
        return refuse(change, "\"%s\" cannot be the name of a volume.", name);
    if (bytes > VOLUME_NAME_MAX)
        return refuse(change, "Volume name exceeds %d characters.", VOLUME_NAME_MAX);
    for (const char *at = name; *at; at++)
        if (!isalnum((unsigned char)*at) && *at != '-' && *at != '_')
            return refuse(change, "Volume name should not contain \"%c\" character.", *at);
    if (change->volume) {
        change->error = 0;
        return refuse(change, "Volume %s already exists", name);
    }
    return 0;
}

/* -EINVAL: no such transport. */
static int transport_of(const struct change *change)
{
    const char *name = command_text(change->request, "transport", "tcp");

    for (enum volume_transport transport = 0; transport <= TRANSPORT_TCP_RDMA; transport++)
        if (strcmp(name, transport_name(transport)) == 0)
            return (int)transport;
    return -EINVAL;
}

static int transport_check(struct change *change)
{
    const char *name = command_text(change->request, "transport", "tcp");
    char why[RPC_RDMA_WHY_SIZE];
    int transport = transport_of(change);

    if (transport < 0)
        return refuse(change, "transport %s is not known: use tcp, rdma or tcp,rdma", name);
    int ret = transport == TRANSPORT_TCP ? 0 : env_rdma_check();
    if (ret == 0)
        return 0;
    rpc_rdma_explain(ret, why);
    return refuse(change, "cannot use transport %s: %s", name, why);
}

static int fragments_take(struct change *change, struct volume *volume, size_t count)
{
    int64_t disperse = command_number(change->request, "disperse", 0);
    int64_t redundancy = command_number(change->request, "redundancy", 0);

    if (redundancy < 1 || redundancy > DISPERSE_DATA_MAX || disperse <= 2 * redundancy)
        return refuse(change, "redundancy must be at least 1 and below half of the disperse count");
    if (disperse - redundancy > DISPERSE_DATA_MAX)
        return refuse(change, "disperse-data cannot be greater than %d", DISPERSE_DATA_MAX);
    if (count % (size_t)disperse != 0)
        return refuse(change, "number of bricks is not a multiple of disperse count");
    volume->type = VOLUME_DISPERSE;
    volume->disperse = (unsigned)disperse;
    volume->redundancy = (unsigned)redundancy;
    return 0;
}

/* Sets the volume's type. count: the bricks named, including a thin arbiter. */
static int layout_take(struct change *change, struct volume *volume, size_t count)
{
    int64_t replica = command_number(change->request, "replica", 1);
    int64_t arbiter = command_number(change->request, "arbiter", 0);
    int64_t thin = command_number(change->request, "thin-arbiter", 0);

    if (command_number(change->request, "disperse", 0) != 0 ||
        command_number(change->request, "redundancy", 0) != 0)
        return replica != 1 || arbiter != 0 || thin != 0
                   ? refuse(change, "replicated-dispersed volume is not supported")
                   : fragments_take(change, volume, count);
    if (replica < 1 || replica > REPLICA_COUNT_MAX)
        return refuse(change, "The replica count must be between 1 and %d", REPLICA_COUNT_MAX);
    if (arbiter != 0 && (arbiter != 1 || replica != 3))
        return refuse(change, "An arbiter volume has two data bricks and one arbiter in each set");
    if (thin != 0 && (thin != 1 || replica != 2))
        return refuse(change, "A thin arbiter needs replica 2");
    if (count <= (size_t)thin || (count - (size_t)thin) % (size_t)replica != 0)
        return refuse(change, "number of bricks is not a multiple of replica count");
    if (replica == 1)
        return 0;
    volume->type = VOLUME_REPLICATE;
    volume->replica = (unsigned)replica;
    volume->arbiter = (unsigned)arbiter;
    volume->thin_arbiter = (unsigned)thin;
    return 0;
}

/* --- what it becomes -------------------------------------------------------------------------- */

static struct volume *volume_make(const struct change *change)
{
    AUTO(volume) volume = volume_new(change->name);

    if (!volume)
        return NULL;
    volume->id = change->id;
    volume->transport = (enum volume_transport)transport_of(change);
    return access_close(volume) < 0 || volume_login_create(volume) < 0 ? NULL : TAKE(volume);
}

/* Bricks listen to one family, and clients look for them in it: IPv4, unless the host has none
 * or glusterd, which they ask for the port, does not listen there. */
static int family_choose(const struct paths *paths, struct volume *volume, const char *host)
{
    struct env_address found;

    if ((!paths->is_inet6 && env_resolve(host, 0, AF_INET, &found, 1) > 0) ||
        env_resolve(host, 0, AF_INET6, &found, 1) <= 0)
        return 0;
    return volume_set_option(volume, "transport.address-family", "inet6");
}

static int volume_fill(struct change *change, struct volume *volume, const json_t *names)
{
    int ret = layout_take(change, volume, json_array_size(names));
    size_t count = json_array_size(names) - volume->thin_arbiter;

    if (ret == 0)
        ret = volume_defaults_set(volume);
    for (size_t i = 0; i < count && ret == 0; i++)
        ret = brick_list_append(change, volume, json_string_value(json_array_get(names, i)));
    if (ret == 0 && volume->thin_arbiter)
        ret = brick_list_set_thin_arbiter(change, volume,
                                          json_string_value(json_array_get(names, count)));
    if (ret == 0)
        ret = family_choose(&change->glusterd->paths, volume, volume->bricks[0].host);
    if (ret == 0)
        ret = brick_list_check_spread(change, volume, 0);
    if (ret == 0)
        ret = reuse_prepare(change, volume, 0);
    return ret < 0 ? ret : standings_found_sets(change, volume, 0);
}

/* `auto`: the planner chooses the bricks, and keeps them apart by its own rule. */
static int volume_place(struct change *change, struct volume *volume)
{
    const size_t width = (size_t)(command_number(change->request, "disperse", 0)
                                      ?: command_number(change->request, "replica", 1));
    const size_t thin = (size_t)command_number(change->request, "thin-arbiter", 0);

    int ret = layout_take(change, volume, width + thin) ?: volume_defaults_set(volume);
    ret = ret ?: placement_fill(change, volume);
    ret = ret ?: family_choose(&change->glusterd->paths, volume, volume->bricks[0].host);
    return ret ?: brick_list_prepare(change, volume, 0) ?: standings_found_sets(change, volume, 0);
}

static int create_prepare(struct change *change)
{
    const json_t *names = json_object_get(change->request, "bricks");
    const char *name = json_string_value(json_array_get(names, 0));

    int ret = name_check(change);
    if (ret == 0)
        ret = transport_check(change);
    if (ret < 0)
        return ret;
    if (!name && !command_truth(change->request, "auto"))
        return refuse(change, "No bricks specified");
    if (change->next->volume_count >= VOLUMES_MAX)
        return refuse(change, "The pool already has the maximum of %d volumes", VOLUMES_MAX);
    brick_dirs_recover(change->glusterd->paths.work_dir, change->next);
    gfid_generate(&change->id);
    AUTO(volume) volume = volume_make(change);
    if (!volume)
        return -ENOMEM;
    ret = config_put_volume(change->next, volume_ref(volume));
    return ret < 0 ? ret : name ? volume_fill(change, volume, names) : volume_place(change, volume);
}

json_t *volume_create(const json_t *request, void *arg)
{
    CHANGE change = change_of(arg, request, "create");
    return change_answer(&change, change_run(&change, create_prepare));
}
