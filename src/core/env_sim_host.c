/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The simulator's hosts: who lives, which descriptors are whose, and what happens before and after
 * each of their calls on files: death, a fault, or a note in the disk's journal. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "core/env_sim_parts.h"

#define BOOT_ID_PATH "/proc/sys/kernel/random/boot_id"

struct sim_host {
    bool is_alive;
    uint64_t calls, die_at; /* calls on files; 0: not */
    bool dies_by_power;
    unsigned boots;
    struct sim_disk *disk;
};

static struct sim_host hosts[SIM_HOSTS_MAX];
static unsigned char fd_host[SIM_FDS_MAX];
static struct {
    unsigned host, kinds;
    uint64_t left; /* calls until it fails; 0: none */
    bool ever_after;
    uint64_t met;
} fault;

unsigned sim_self(void)
{
    return lane_current ? lane_current->host : SIM_WORLD;
}

bool sim_is_alive(unsigned host)
{
    return hosts[host].is_alive;
}

/* --- life and death --------------------------------------------------------------------------- */

int sim_start(unsigned host, const char *name, fiber_fn *fn, void *arg)
{
    struct lane *lane = lane_current;
    unsigned char self = lane->host;
    assert(host < SIM_HOSTS_MAX);
    if (!hosts[host].is_alive)
        sim_net_boot(host);
    hosts[host].is_alive = true;
    lane->host = (unsigned char)host;
    uint64_t left = fault.left;
    fault.left = 0; /* this is the test's call, not the host's */
    int ret = fiber_start(name, fn, arg);
    fault.left = left;
    lane->host = self;
    return ret;
}

/* All that the host has open. A brick has hundreds side by side: they are closed at once. */
static void fds_close(unsigned host)
{
    for (unsigned fd = 0, end; fd < SIM_FDS_MAX; fd = end) {
        for (end = fd + 1; end < SIM_FDS_MAX && fd_host[end] == fd_host[fd];)
            end++;
        if (fd_host[fd] != host)
            continue;
        (void)close_range(fd, end - 1, 0); /* some were closed without us: no harm */
        memset(&fd_host[fd], SIM_WORLD, end - fd);
    }
}

static void host_end(unsigned host, bool is_power_loss)
{
    bool is_self = sim_self() == host;
    assert(host != SIM_WORLD);
    hosts[host].is_alive = false;
    hosts[host].die_at = 0;
    hosts[host].boots += is_power_loss;
    sim_jobs_forget(host);
    sim_net_forget(host, is_power_loss);
    lane_forget(lane_current, (unsigned char)host);
    fds_close(host);
    if (is_power_loss && hosts[host].disk)
        sim_disk_forget(hosts[host].disk);
    if (is_self)
        sim_end_self();
}

void sim_kill(unsigned host)
{
    host_end(host, false);
}

void sim_power_loss(unsigned host)
{
    host_end(host, true);
}

void sim_die_at(unsigned host, uint64_t nth, bool is_power_loss)
{
    hosts[host].die_at = nth ? hosts[host].calls + nth : 0;
    hosts[host].dies_by_power = is_power_loss;
}

/* --- disks and faults ------------------------------------------------------------------------- */

int sim_disk_open(unsigned host, const char *directory, const char *attic)
{
    assert(!hosts[host].disk);
    return sim_disk_new(directory, attic, &hosts[host].disk);
}

void sim_disk_sync(unsigned host)
{
    sim_disk_commit(hosts[host].disk);
}

void sim_disk_damage(unsigned host, enum sim_damage damage, const char *path, uint64_t offset)
{
    sim_disk_spoil(hosts[host].disk, damage, path, offset);
}

void sim_fail_at(unsigned host, unsigned kinds, uint64_t nth, bool ever_after)
{
    fault.host = host;
    fault.kinds = kinds;
    fault.left = nth;
    fault.ever_after = ever_after;
    fault.met = 0;
}

uint64_t sim_faults(void)
{
    return fault.met;
}

bool sim_meets_fault(enum sim_fault kind)
{
    if (!fault.left || !(fault.kinds & kind) || sim_self() != fault.host || --fault.left > 0)
        return false;
    fault.left = fault.ever_after ? 1 : 0;
    fault.met++;
    return true;
}

/* --- calls on files --------------------------------------------------------------------------- */

void sim_fd_closed(int fd)
{
    if (fd >= 0 && fd < SIM_FDS_MAX)
        fd_host[fd] = SIM_WORLD;
}

static int fault_of(const struct env_file_call *call)
{
    bool wants_room = call->deed == DEED_MAKE || call->deed == DEED_LINK ||
                      call->deed == DEED_WRITE || call->deed == DEED_XATTR;
    return wants_room && sim_random(2) ? -ENOSPC : -EIO;
}

static int before_call(struct env_file_call *call)
{
    struct sim_host *host = &hosts[sim_self()];
    if (++host->calls == host->die_at)
        host_end(sim_self(), host->dies_by_power);
    if (sim_meets_fault(SIM_FAIL_FILES))
        return fault_of(call);
    return host->disk ? sim_disk_before(host->disk, call) : 0;
}

/* Each boot of a host has an id of its own, which programs read here. */
static int open_boot_id(void)
{
    char text[64];
    int bytes = snprintf(text, sizeof(text), "00000000-0000-4000-8000-%04x%08x\n", sim_self(),
                         hosts[sim_self()].boots);
    int fd = memfd_create("boot_id", MFD_CLOEXEC);
    if (fd < 0 || pwrite(fd, text, (size_t)bytes, 0) != bytes)
        abort(); /* a few bytes of memory, in a test */
    return fd;
}

static long after_call(struct env_file_call *call, long ret)
{
    struct sim_host *host = &hosts[sim_self()];
    if (call->deed == DEED_OPEN && ret >= 0 && call->path &&
        strcmp(call->path, BOOT_ID_PATH) == 0) {
        close((int)ret);
        ret = open_boot_id();
    }
    if (call->deed == DEED_OPEN && ret >= 0) {
        assert(ret < SIM_FDS_MAX);
        fd_host[ret] = (unsigned char)sim_self();
    }
    return host->disk ? sim_disk_after(host->disk, call, ret) : ret;
}

static bool denies(void)
{
    return sim_meets_fault(SIM_FAIL_MEMORY);
}

static const struct env_watch watch = { before_call, after_call, denies };

void sim_hosts_reset(void)
{
    for (unsigned i = 0; i < SIM_HOSTS_MAX; i++)
        sim_disk_free(hosts[i].disk);
    memset(hosts, 0, sizeof(hosts));
    memset(fd_host, 0, sizeof(fd_host));
    memset(&fault, 0, sizeof(fault));
    hosts[SIM_WORLD].is_alive = true;
    env_watch = &watch;
}
