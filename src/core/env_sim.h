/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The simulator as tests drive it: hosts that die, a network that is cut, disks that forget, and
 * faults at every call. For programs that chose env_init("sim", seed).
 *
 *     sim_start(BRICK, "brick", brick_main, world);      // a fiber of that host, and all it starts
 *     sim_cut(CLIENT, BRICK);                             // what the client says is not heard
 *     sim_power_loss(BRICK);                              // it forgets what it had not synced
 *     sim_start(BRICK, "brick", brick_main, world);      // its next life
 *
 * Every fiber, timer, socket and file descriptor belongs to the host whose fiber made it. Host 0 is
 * the test itself, which outlives the others. A killed host's memory is not freed: a test that
 * kills often runs each seed in a process of its own. What src/ keeps in statics (free lists of
 * buffers, stacks and slabs) holds no references into a host's memory, so the next life may use it;
 * except that who waits for a buffer, with all 256 MiB in use, must not be killed. */
#pragma once

#include "core/env.h"

enum {
    SIM_WORLD, /* the test */
    SIM_HOSTS_MAX = 16,
    SIM_ADDRESS_SIZE = 16,
};

/* --- hosts ------------------------------------------------------------------------------------ */
/* Starts a fiber on the host, and the host with it if it is dead. */
must_check int sim_start(unsigned host, const char *name, fiber_fn *fn, void *arg);
unsigned sim_self(void) nowait; /* whose code runs */
bool sim_is_alive(unsigned host) nowait;
/* As by SIGKILL: nothing of it runs any more, the kernel ends its connections, its files stay as
 * they are. Does not return to a caller on that host. */
void sim_kill(unsigned host);
/* The host's kernel dies too: peers hear nothing until it is started again, and its disk keeps what
 * was synced and a part of the rest. */
void sim_power_loss(unsigned host);
/* The same before the nth call on files that the host makes from now on; 0: not any more. */
void sim_die_at(unsigned host, uint64_t nth, bool is_power_loss) nowait;
/* Its wall clock is ahead by so much from now on, also after a restart. */
void sim_set_clock(unsigned host, int64_t offset_s) nowait;

/* --- network ---------------------------------------------------------------------------------- */
/* The host's first address, for volfiles: others answer it only while they listen there. */
const char *sim_address(unsigned host, char text[SIM_ADDRESS_SIZE]) nowait;
/* Each gets the address that the other has now. Neither may be running. */
void sim_exchange_addresses(unsigned a, unsigned b) nowait;
/* One direction. What is on its way is lost, and sent again after sim_mend as TCP does. */
void sim_cut(unsigned from, unsigned to);
void sim_mend(unsigned from, unsigned to);
/* Added to each packet's time; in `loss_percent` of all cases a packet comes only when it is sent
 * again. */
void sim_slow(unsigned from, unsigned to, uint64_t extra_ns, unsigned loss_percent) nowait;
/* The speed of the host's link in each direction, which its connections share. 0: unlimited. */
void sim_set_rate(unsigned host, unsigned kbit_per_s) nowait;
uint64_t sim_sent_bytes(unsigned from, unsigned to) nowait;

/* Faults of single connections: those on which either end limits its unsent bytes, as bulk
 * connections do. The filter sees each packet and may change it. NULL: none. */
enum sim_verdict {
    SIM_DELIVER,
    SIM_STALL, /* nothing more arrives in this direction */
    SIM_RESET,
};
typedef enum sim_verdict sim_filter_fn(unsigned from, unsigned to, char *data, size_t bytes);
void sim_set_filter(sim_filter_fn *filter) nowait;

/* --- disks ------------------------------------------------------------------------------------ */
/* What the host changes below `directory` can be undone from now on. `attic` is an empty directory
 * on the same file system, for what may have to come back. Needs the rights of root. */
must_check int sim_disk_open(unsigned host, const char *directory, const char *attic);
void sim_disk_sync(unsigned host); /* sync(1) */
void sim_slow_disk(unsigned host, uint64_t extra_ns) nowait; /* added to each fsync */

/* What a bad disk does to one 4 KiB page of a file. The file's mtime and size stay. */
enum sim_damage {
    SIM_CHANGED_BYTES,     /* some bytes on the disk change now */
    SIM_READ_ERROR,        /* reads and partial writes fail, until the whole page is written */
    SIM_LOST_WRITE,        /* the next sync of a change to it succeeds, but the old bytes stay */
    SIM_MISDIRECTED_WRITE, /* the same, and the new bytes land on the following page */
};
void sim_disk_damage(unsigned host, enum sim_damage damage, const char *path, uint64_t offset);

/* --- faults ----------------------------------------------------------------------------------- */
/* The host's nth call of these kinds from now on fails, with ever_after all that follow too; 0:
 * none. Calls on files fail with EIO or ENOSPC, connections end, fibers and timers find no
 * memory. */
enum sim_fault {
    SIM_FAIL_FILES = 1,
    SIM_FAIL_NETWORK = 2,
    SIM_FAIL_MEMORY = 4,
    SIM_FAIL_ALL = 7
};
void sim_fail_at(unsigned host, unsigned kinds, uint64_t nth, bool ever_after) nowait;
uint64_t sim_faults(void) nowait; /* met since sim_fail_at */
