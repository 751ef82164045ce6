/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A file that is about to get a name is kept open, so that it can be sent to its end if it is
 * deleted meanwhile. That keeps its space, so such pins are released when the primary needs it. */
#include "core/env.h"
#include "georep/files.h"
#include "georep/primary/sync.h"

enum {
    WATCH_MS = 200,
    WATCHED_BYTES_MIN = 1 << 20,
    ROOM_FACTOR = 2, /* the primary must have so many times the pinned bytes to spare */
};

int pin_take(struct sync *sync, struct pin *pin, const struct iatt *stat)
{
    const int ret = geo_file_open(sync->graph, &stat->gfid, &pin->fd);

    if (ret < 0)
        return ret;
    pin->bytes = geo_used_bytes(stat);
    sync->pins.bytes += pin->bytes;
    LIST_INSERT_HEAD(&sync->pins.list, pin, link);
    return 0;
}

void pin_release(struct sync *sync, struct pin *pin)
{
    if (!pin->fd)
        return;
    LIST_REMOVE(pin, link);
    sync->pins.bytes -= pin->bytes;
    fd_unref(TAKE(pin->fd));
}

static void pins_trim(struct sync *sync)
{
    const uint64_t allowed = geo_volume_room(sync->graph) / ROOM_FACTOR;

    while (sync->pins.bytes > allowed) {
        struct pin *largest = LIST_FIRST(&sync->pins.list);
        assert(largest);
        for (struct pin *pin = largest; pin; pin = LIST_NEXT(pin, link))
            largest = pin->bytes > largest->bytes ? pin : largest;
        pin_release(sync, largest);
    }
}

static bool tick_await(struct sync *sync)
{
    HOLD(&sync->busy_mutex);

    if (sync->pins.is_watched) /* a timeout is the usual result */
        (void)fcond_wait_until(&sync->pins.unwatched, &sync->busy_mutex, "the next space check",
                               env_now_ns() + WATCH_MS * NS_PER_MS);
    return sync->pins.is_watched;
}

static void watch_run(void *arg)
{
    struct sync *sync = arg;

    while (tick_await(sync))
        if (sync->pins.bytes >= WATCHED_BYTES_MIN)
            pins_trim(sync);
}

void pins_watch_begin(struct sync *sync)
{
    sync->pins.is_watched = true;
    fcond_init(&sync->pins.unwatched);
    fgroup_init(&sync->pins.watcher, 0);
    sync->error = sync->error ?: fgroup_start(&sync->pins.watcher, "pins", watch_run, sync);
}

static void watch_stop(struct sync *sync)
{
    HOLD(&sync->busy_mutex);

    sync->pins.is_watched = false;
    fcond_wake_all(&sync->pins.unwatched);
}

void pins_watch_end(struct sync *sync)
{
    assert(LIST_EMPTY(&sync->pins.list));
    watch_stop(sync);
    fgroup_wait(&sync->pins.watcher, NULL, NULL);
    fgroup_fini(&sync->pins.watcher);
}
