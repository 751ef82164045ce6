/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/volume/lifecycle/brick_list.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/command/brick_dir.h"
#include "mgmt/command/brick_name.h"
#include "mgmt/command/servers.h"
#include "mgmt/store/store.h"
#include "mgmt/store/store_text.h"
#include "mgmt/volume/bricks/dispersed_member.h"

/* One more than the highest number in use. A thin arbiter takes every third number. */
static unsigned long next_id_number(const struct volume *volume)
{
    unsigned long next = 0;

    for (unsigned i = 0; i < volume->brick_count; i++) {
        const char *dash = volume->bricks[i].id ? strrchr(volume->bricks[i].id, '-') : NULL;
        unsigned long number = dash ? strtoul(dash + 1, NULL, 10) : i;
        next = MAX(next, number + 1);
    }
    return next + (volume->thin_arbiter && next % 3 == 2);
}

int brick_list_append(struct change *change, struct volume *volume, const char *name)
{
    AUTO_FREE char *host = NULL;
    AUTO_FREE char *path = NULL;
    unsigned long number = next_id_number(volume);

    if (!name)
        return refuse(change, "No bricks specified");
    if (volume->brick_count >= BRICKS_MAX)
        return refuse(change, "A volume can have at most %d bricks", BRICKS_MAX);
    int ret = brick_name_parse(change, name, &host, &path);
    if (ret == 0)
        ret = brick_name_check(change, host, path);
    if (ret < 0)
        return ret;
    struct brick *brick = volume_add_brick(volume, host, path);
    if (!brick || asprintf(&brick->id, "%s-client-%lu", volume->name, number) < 0)
        return -ENOMEM;
    return server_of_host(change->glusterd, host, &brick->node);
}

int brick_list_check_spread(struct change *change, const struct volume *volume, unsigned first)
{
    if (command_truth(change->request, "force"))
        return 0;
    for (unsigned i = first; i < volume->brick_count; i++)
        for (unsigned j = i - i % volume_set_size(volume); j < i; j++)
            if (gfid_equal(&volume->bricks[i].node, &volume->bricks[j].node))
                return refuse(change,
                              "Multiple bricks of a %s volume are present on the same "
                              "server. This setup is not optimal. Bricks should be on different "
                              "nodes to have best fault tolerant configuration. Use 'force' at the "
                              "end of the command if you want to override this behavior. ",
                              volume->type == VOLUME_DISPERSE ? "disperse" : "replicate");
    return 0;
}

int brick_list_prepare(struct change *change, struct volume *volume, unsigned first)
{
    return brick_list_prepare_with(change, volume, first, NULL, NULL);
}

int brick_list_prepare_with(struct change *change, struct volume *volume, unsigned first,
                            brick_inspect_fn *inspect, void *arg)
{
    bool is_forced = command_truth(change->request, "force");
    unsigned count = volume->brick_count, sets = count / volume_set_size(volume);
    char error[STORE_ERROR_SIZE];
    int ret = 0;

    if (first > 0 && command_number(change->request, "replica", 0) > volume->replica)
        sets = first / volume_set_size(volume); /* the new bricks join the existing sets */
    if (sets > SUBVOLUMES_MAX)
        return refuse(change, "A volume can have at most %d subvolumes", SUBVOLUMES_MAX);
    for (unsigned i = first; i < count && ret == 0; i++) {
        if (inspect)
            inspect(change, &volume->bricks[i], arg);
        volume->brick_count = i; /* a brick must not collide with itself */
        ret = brick_dir_make(change, &volume->bricks[i], is_forced);
        /* A brick beyond the last whole set replaces another, and must be empty. */
        if (ret == 0 && volume->type == VOLUME_DISPERSE && i < sets * volume->disperse)
            ret = dispersed_check_joining(change, volume, i);
    }
    volume->brick_count = count;
    if (ret == 0 && store_check(change->next, volume, error) < 0)
        return refuse(change, "%s", error);
    return ret;
}

int brick_list_set_thin_arbiter(struct change *change, struct volume *volume, const char *name)
{
    AUTO_FREE char *host = NULL;
    AUTO_FREE char *path = NULL;
    char file[STORE_NAME_MAX + 1], id[VOLUME_NAME_MAX + sizeof("-ta-2")];
    int ret = brick_name_parse(change, name ? name : "", &host, &path);
    if (ret < 0)
        return ret;

    if (snprintf(file, sizeof(file), "%s:%s", host, path) >= (int)sizeof(file))
        return refuse(change, "brick path %s:%s is too long.", host, path);
    for (char *slash = strchr(file, '/'); slash; slash = strchr(slash, '/'))
        *slash = '-';
    snprintf(id, sizeof(id), "%s-ta-2", volume->name);
    const char *const lines[][2] = {
        { STORE_THIN_ARBITER, file },
        { STORE_THIN_ARBITER "/uuid", "00000000-0000-0000-0000-000000000000" },
        { STORE_THIN_ARBITER "/hostname", host },
        { STORE_THIN_ARBITER "/path", path },
        { STORE_THIN_ARBITER "/real_path", path },
        { STORE_THIN_ARBITER "/listen-port", "0" },
        { STORE_THIN_ARBITER "/rdma.listen-port", "0" },
        { STORE_THIN_ARBITER "/decommissioned", "0" },
        { STORE_THIN_ARBITER "/brick-id", id },
        { STORE_THIN_ARBITER "/snap-status", "0" },
        { STORE_THIN_ARBITER "/brick-fsid", "0" },
    };
    for (unsigned i = 0; i < ARRAY_SIZE(lines) && ret == 0; i++)
        ret = option_set_put(&volume->others, lines[i][0], lines[i][1]);
    return ret;
}
