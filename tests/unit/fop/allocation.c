/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Maps of real files, as a client gets them from each kind of brick. */
#include "fop/allocation.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "core/env_extents.h"
#include "fop/holes.h"
#include "fop/keys.h"

enum {
    UNIT = 64 * 1024,
};

enum peer {
    PEER_MAPS,
    PEER_CHECKS_HOLES, /* it leaves out the list of data */
    PEER_ONLY_SEEKS,
    PEER_CANNOT_SEEK,
    PEER_FAILS,
};

struct brick {
    int fd;
    enum peer peer;
    unsigned requests;
};

static int brick_seek(void *arg, const struct seek_args *in, struct seek_reply *out)
{
    struct brick *brick = arg;

    brick->requests++;
    if (brick->peer >= PEER_CANNOT_SEEK)
        return brick->peer == PEER_FAILS ? -EIO : -EOPNOTSUPP;
    if (brick->peer != PEER_ONLY_SEEKS && dict_get(in->xdata, ALLOCATED_KEY)) {
        const int ret = allocation_reply(brick->fd, in, out);
        if (brick->peer == PEER_CHECKS_HOLES)
            dict_remove(out->xdata, DATA_RANGES_KEY);
        return ret;
    }
    const off_t at = lseek(brick->fd, (off_t)in->offset,
                           in->what == SEEK_FOR_DATA ? SEEK_DATA : SEEK_HOLE);
    out->offset = (uint64_t)at;
    return at < 0 ? -errno : 0;
}

/* A letter for each unit: data, reserved, or a dot for a hole. The file ends with its last data. */
static int file_new(const char *directory, const char *layout)
{
    static const char data[UNIT] = { 1 };
    const int fd = open(directory, O_TMPFILE | O_RDWR, 0600);
    struct env_extent extent;

    if (fd < 0 || env_extents(fd, 0, &extent, 1) < 0)
        skip(); /* this file system cannot tell */
    assert_int_equal(ftruncate(fd, (strrchr(layout, 'd') - layout + 1) * UNIT), 0);
    for (off_t i = 0; layout[i]; i++) {
        if (layout[i] == 'r')
            assert_int_equal(fallocate(fd, FALLOC_FL_KEEP_SIZE, i * UNIT, UNIT), 0);
    }
    for (off_t i = 0; layout[i]; i++) {
        if (layout[i] == 'd')
            assert_int_equal(pwrite(fd, data, UNIT, i * UNIT), UNIT);
    }
    return fd;
}

static void assert_seen_as(struct brick *brick, const char *layout)
{
    const uint64_t size = strlen(layout) * UNIT;
    AUTO_FREE char *seen = calloc(1, strlen(layout) + 1);

    for (uint64_t at = 0; at < size;) {
        AUTO_FREE struct allocation *map = NULL;
        assert_int_equal(allocation_fetch(brick_seek, brick, NULL, at, size, &map), 0);
        assert_int_equal(map->knows_reservations, brick->peer <= PEER_CHECKS_HOLES);
        for (uint64_t end; at < map->end; at = end) {
            const char letter = ".rd"[allocation_at(map, at, &end)];
            assert_int_equal(end % UNIT, 0);
            memset(seen + at / UNIT, letter, (end - at) / UNIT);
        }
    }
    assert_string_equal(seen, layout);
}

static void one_request_tells_data_reservations_and_holes_apart(void **state)
{
    struct brick brick = { file_new(*state, "..rrd.ddr.d.rr."), PEER_MAPS, 0 };

    assert_seen_as(&brick, "..rrd.ddr.d.rr.");
    assert_int_equal(brick.requests, 1);
    close(brick.fd);
}

static void reading_a_reservation_does_not_make_it_data(void **state)
{
    struct brick brick = { file_new(*state, "d.rrrr..d"), PEER_MAPS, 0 };
    char byte;

    assert_int_equal(posix_fadvise(brick.fd, 0, 0, POSIX_FADV_RANDOM), 0);
    assert_int_equal(pread(brick.fd, &byte, 1, 3 * UNIT), 1);
    assert_seen_as(&brick, "d.rrrr..d");
    close(brick.fd);
}

static void no_data_is_missed_where_a_brick_tells_less(void **state)
{
    struct brick brick = { file_new(*state, ".rd.ddr.d"), PEER_CHECKS_HOLES, 0 };
    struct allocation *map = NULL;

    assert_seen_as(&brick, ".rd.ddr.d.");
    brick.peer = PEER_ONLY_SEEKS;
    assert_seen_as(&brick, "..d.dd..d.");
    brick.peer = PEER_CANNOT_SEEK;
    assert_seen_as(&brick, "ddddddddd");
    brick.peer = PEER_FAILS;
    assert_int_equal(allocation_fetch(brick_seek, &brick, NULL, 0, UNIT, &map), -EIO);
    close(brick.fd);
}

static void more_ranges_than_a_map_holds_come_in_several(void **state)
{
    char layout[2 * (ALLOCATION_RANGES_MAX + 1) + 1] = "";

    for (size_t i = 0; i < sizeof(layout) - 1; i++)
        layout[i] = i % 2 ? 'd' : '.';
    struct brick brick = { file_new(*state, layout), PEER_MAPS, 0 };
    assert_seen_as(&brick, layout);
    assert_int_equal(brick.requests, 2);
    brick.peer = PEER_ONLY_SEEKS;
    assert_seen_as(&brick, layout);
    close(brick.fd);
}

int main(void)
{
    static char disk[] = "/var/tmp", memory[] = "/dev/shm";
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_prestate(one_request_tells_data_reservations_and_holes_apart, disk),
        cmocka_unit_test_prestate(one_request_tells_data_reservations_and_holes_apart, memory),
        cmocka_unit_test_prestate(reading_a_reservation_does_not_make_it_data, disk),
        cmocka_unit_test_prestate(no_data_is_missed_where_a_brick_tells_less, disk),
        cmocka_unit_test_prestate(more_ranges_than_a_map_holds_come_in_several, memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
