/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "lockers.h"

#include <fcntl.h>

#include "fop/lock_keys.h"

enum {
    LOCK_TEST = 0,
    RECONNECT_S = 20
};

/* Returns the type in the reply. */
static uint32_t request(struct mount mount, struct fd *fd, uint32_t cmd, uint32_t type,
                        unsigned index)
{
    bool is_flock = index == LOCKED_BYTES;
    AUTO(dict) xdata = dict_new();
    const struct lk_args args = {
        .fd = fd,
        .cmd = cmd,
        .type = type,
        .lock = { .type = type, .start = is_flock ? 0 : index, .len = !is_flock },
        .xdata = xdata,
    };
    DHT_REPLY(lk) reply = { 0 };

    must(is_flock ? dict_set_int(xdata, FLOCK_KEY, 1) : 0, "ask for a flock");
    must(fop_lk(mount.graph->top, &mount.call, &args, &reply), "lock");
    return reply.lock.type;
}

static void verify(const struct lock_model *model)
{
    for (unsigned i = 0; i <= LOCKED_BYTES; i++) {
        uint32_t type = request(mounts[1], model->rival, LOCK_TEST, RANGE_WRITE, i);
        /* A replica that the holder cannot reach keeps the lock until the holder reconnects or has
         * been silent for 8 s. Others must wait that long: the brick cannot know of the unlock, and
         * overruling it could give the lock two holders. A lock must never be missing. */
        for (unsigned waited_s = 0; replicas > 1 && model->type[i] == RANGE_UNLOCK &&
                                    type != RANGE_UNLOCK && waited_s < RECONNECT_S;
             waited_s++) {
            env_sleep(NS_PER_S);
            type = request(mounts[1], model->rival, LOCK_TEST, RANGE_WRITE, i);
        }
        if (type != model->type[i])
            wrong("lock %u has type %u, expected %u", i, type, model->type[i]);
    }
}

static void flush(struct lock_model *model, struct fd *fd)
{
    struct mount mount = mounts[0];

    must(dht_run(mount.graph->top, &mount.call, FOP_FLUSH, &(struct flush_args){ .fd = fd }),
         "flush");
    for (unsigned i = 0; i <= LOCKED_BYTES; i++)
        model->type[i] = RANGE_UNLOCK;
}

void lockers_open(struct lock_model *model, struct fd *fd, const char *name)
{
    struct mount mount = mounts[1];

    must(mount_open(&mount, name, O_RDWR, &model->rival), "open");
    flush(model, fd);
}

void lockers_step(struct lock_model *model, struct fd *fd)
{
    if (chance(8) == 0)
        flush(model, fd);
    for (unsigned changes = 0; changes < 3; changes++) {
        unsigned index = chance(LOCKED_BYTES + 1);
        model->type[index] = chance(RANGE_UNLOCK + 1);
        tell("lock %u: type %u", index, model->type[index]);
        request(mounts[0], fd, LOCK_TRY, model->type[index], index);
    }
    verify(model);
}

void lockers_close(struct lock_model *model, struct fd *fd)
{
    if (!fd)
        return;
    verify(model);
    flush(model, fd);
    verify(model);
    fd_unref(TAKE(model->rival));
}
