/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The list of subvolumes, and ways to call them. */
#include <stdlib.h>

#include "xlators/cluster/distribute/distribute.h"

static bool is_child(const struct xlator *xl, const struct xlator *child)
{
    for (uint32_t i = 0; i < xl->child_count; i++)
        if (xl->children[i] == child)
            return true;
    return false;
}

static struct subvol *table_find(struct dht *dht, const struct xlator *child)
{
    for (uint32_t id = 0; id < SUBVOLS_MAX; id++)
        if (dht->table[id].xl == child)
            return &dht->table[id];
    return NULL;
}

static int compare_names(const void *a, const void *b, void *arg)
{
    struct xlator **children = arg;

    return strcmp(children[*(const uint32_t *)a]->name, children[*(const uint32_t *)b]->name);
}

void dht_subvols_update(struct dht *dht)
{
    struct xlator *xl = dht->xl;

    dht->is_active |= xl->child_count > 1;
    if (!dht->is_active)
        return;
    for (uint32_t i = 0; i < dht->count; i++)
        if (!is_child(xl, dht->subvol[i]->xl))
            memset(dht->subvol[i], 0, sizeof(struct subvol));
    dht->count = xl->child_count;
    for (uint32_t i = 0; i < dht->count; i++) {
        struct subvol *subvol = table_find(dht, xl->children[i]);
        if (!subvol)
            subvol = table_find(dht, NULL);
        assert(subvol);
        subvol->xl = xl->children[i];
        subvol->index = dht->by_name[i] = i;
        dht->subvol[i] = subvol;
    }
    qsort_r(dht->by_name, dht->count, sizeof(dht->by_name[0]), compare_names, xl->children);
    dht->generation++;
}

/* With parallel-readdir a linkto file may name the translator below the child. */
struct subvol *dht_subvol_named(struct dht *dht, const char *name)
{
    for (uint32_t i = 0; name && i < dht->count; i++) {
        const struct xlator *xl = dht->subvol[i]->xl;
        if (strcmp(xl->name, name) == 0 ||
            (xl->child_count == 1 && strcmp(first_child(xl)->name, name) == 0))
            return dht->subvol[i];
    }
    return NULL;
}

struct subvol *dht_first_up(struct dht *dht)
{
    for (uint32_t i = 0; i < dht->count; i++)
        if (subvol_is_up(dht->subvol[i]))
            return dht->subvol[i];
    return dht->subvol[0];
}

bool dht_all_up(const struct dht *dht)
{
    for (uint32_t i = 0; i < dht->count; i++)
        if (!subvol_is_up(dht->subvol[i]))
            return false;
    return true;
}

struct xlator *subvol_replicas(const struct subvol *subvol)
{
    struct xlator *xl = subvol->xl;

    while (xl->child_count == 1)
        xl = first_child(xl);
    return xl->child_count ? xl : NULL;
}

/* A thin arbiter stores no files. */
uint32_t subvol_brick_count(const struct subvol *subvol)
{
    const struct xlator *replicas = subvol_replicas(subvol);

    if (!replicas)
        return 1;
    return option_set_get(&replicas->options, "thin-arbiter") ? MIN(replicas->child_count, 2u)
                                                              : replicas->child_count;
}

struct xlator *subvol_first_brick(const struct subvol *subvol)
{
    struct xlator *replicas = subvol_replicas(subvol);

    return replicas ? first_child(replicas) : subvol->xl;
}

bool subvol_is_all_mortar(const struct subvol *subvol)
{
    struct xlator *replicas = subvol_replicas(subvol);

    for (uint32_t i = 0; i < (replicas ? replicas->child_count : 1); i++)
        if (!xlator_link(replicas ? replicas->children[i] : subvol->xl).is_mortar)
            return false;
    return true;
}

/* With none up it calls all, so that the caller waits for a reconnect as on a single brick. */
struct fanout *dht_broadcast(struct dht *dht, const struct call *call, enum fop op,
                             const void *args)
{
    struct fanout *fan = fanout_new(call, dht->count);
    bool none_up = !subvol_is_up(dht_first_up(dht));

    if (!fan)
        return NULL;
    for (uint32_t i = 0; i < dht->count; i++)
        if (none_up || subvol_is_up(dht->subvol[i]))
            fanout_start(fan, i, dht->subvol[i]->xl, op, args);
    fanout_wait(fan);
    return fan;
}

struct fanout *subvol_bricks_call(const struct subvol *subvol, const struct call *call, enum fop op,
                                  const void *args)
{
    struct xlator *replicas = subvol_replicas(subvol);
    uint32_t count = subvol_brick_count(subvol);
    struct fanout *fan = fanout_new(call, count);

    if (!fan)
        return NULL;
    for (uint32_t i = 0; i < count; i++) {
        struct xlator *brick = replicas ? replicas->children[i] : subvol->xl;
        fan->leg[i].call.fail_fast = true;
        fanout_start(fan, i, brick, op, args);
    }
    fanout_wait(fan);
    return fan;
}

int dht_first_error(const struct fanout *fan)
{
    if (!fan)
        return -ENOMEM;
    for (uint32_t i = 0; i < fan->count; i++)
        if (fan->leg[i].child && fan->leg[i].ret < 0)
            return fan->leg[i].ret;
    return 0;
}

int subvol_bricks_run(const struct subvol *subvol, const struct call *call, enum fop op,
                      const void *args)
{
    AUTO(fanout) fan = subvol_bricks_call(subvol, call, op, args);

    return dht_first_error(fan);
}

int dht_run(struct xlator *xl, struct call *call, enum fop op, const void *args)
{
    union fop_reply reply;

    memset(&reply, 0, fop_info[op].reply_size);
    int ret = fop_call(xl, call, op, args, &reply);
    fop_reply_fini(op, &reply);
    return MIN(ret, 0);
}

struct call dht_admin(void)
{
    return (struct call){ .pid = PID_REBALANCE };
}

static int run_privileged(struct xlator *xl, struct call *admin, struct call *call, enum fop op,
                          const void *args)
{
    int ret = dht_run(xl, admin, op, args);

    return (ret == -EACCES || ret == -EPERM) && call->uid != 0 ? dht_run(xl, call, op, args) : ret;
}

int dht_run_admin(struct xlator *xl, struct call *call, enum fop op, const void *args)
{
    struct call admin = dht_admin();

    return run_privileged(xl, &admin, call, op, args);
}

int dht_run_stamped(struct xlator *xl, struct call *call, enum fop op, const void *args)
{
    struct call admin = dht_admin();

    admin.times = call->times;
    admin.ctime_sec = call->ctime_sec;
    admin.ctime_nsec = call->ctime_nsec;
    return run_privileged(xl, &admin, call, op, args);
}
