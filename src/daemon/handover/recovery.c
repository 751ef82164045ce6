/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The process that a guard starts after a crash. Requests wait in the kernel until it serves. If it
 * ends before it has become the mount's owner, the guard ends the mount. */
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "core/env.h"
#include "core/env_proc.h"
#include "core/fiber.h"
#include "daemon/handover/contacts.h"
#include "daemon/handover/handover.h"
#include "xlators/mount/fuse/host/guard.h"
#include "xlators/mount/fuse/host/owner.h"
#include "xlators/mount/fuse/recovery/recovery.h"

#define SHORT_LIFE_NS (10 * NS_PER_S)
#define DEATH_LIMIT_NS (10 * NS_PER_S)
#define DEATH_POLL_NS (10 * NS_PER_MS)

enum {
    SHORT_LIVES_MAX = 5,
    START_LIMIT_S = 240, /* whatever hangs, for example a path that leads through the mount */
};

static uint64_t died_ns;
static _Atomic bool has_started;

static void *start_watch(void *unused)
{
    (void)unused;
    env_sleep(START_LIMIT_S * NS_PER_S);
    if (has_started)
        return NULL;
    owner_forbid_recovery();
    _exit(1);
}

void recovery_detach(void)
{
    pthread_t thread;

    for (int fd = GUARD_FD_OWNER; fcntl(fd, F_SETFD, FD_CLOEXEC) == 0; fd++)
        continue;
    close(GUARD_FD_PIPE);
    close(GUARD_FD_ABORT);
    setsid();
    if (lane_thread_create(&thread, "start", LANE_THREAD_STACK_BYTES, start_watch, NULL) == 0)
        pthread_detach(thread);
}

[[noreturn]] static void give_up(const struct service *service, const char *why)
{
    log_error("fuse", 0, "cannot recover %s, so the mount ends: %s", service->args->mount_point,
              why);
    log_flush(true);
    _exit(1);
}

/* A thread may be left in the kernel until we answer a request, but none of them runs again. */
static bool has_stopped(pid_t pid)
{
    AUTO_FREE char *status = NULL;
    const int ret = env_status_read(pid, &status);

    if (ret < 0)
        return ret == -ENOENT || ret == -ESRCH;
    return *(env_status_field(status, "State") ?: "") == 'Z' ||
           env_status_number(status, "CoreDumping", 10);
}

static void death_await(const struct service *service, pid_t pid)
{
    for (; !has_stopped(pid); env_sleep(DEATH_POLL_NS))
        if (env_now_ns() > service->began_ns + DEATH_LIMIT_NS)
            give_up(service, "its process has not ended");
    died_ns = env_now_ns();
}

static struct ledger head_read(const struct service *service)
{
    struct ledger head;

    if (env_preadv(GUARD_FD_LEDGER, &(struct iovec){ &head, sizeof(head) }, 1, 0) != sizeof(head))
        give_up(service, "its state is missing");
    return head;
}

/* A private mapping, because this process counts the crash in it. It covers only the records in
 * use: with strict overcommit, all of it is charged. The old process must have stopped. */
static struct ledger *ledger_map(const struct service *service, size_t *ret_bytes)
{
    struct ledger head = head_read(service);
    const uint32_t recorded = head.record_count;
    const size_t count = MIN(recorded, (uint32_t)LEDGER_RECORDS_MAX);
    AUTO_FD fd = GUARD_FD_LEDGER;

    *ret_bytes = sizeof(struct ledger) + count * sizeof(struct ledger_record);
    void *map = mmap(NULL, *ret_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_NORESERVE, fd, 0);
    if (map == MAP_FAILED)
        give_up(service, strerror(errno));
    return map;
}

static void crash_count(const struct service *service, struct ledger *ledger)
{
    log_warn("fuse", 0, "process %d has crashed or was killed: recovering %s", ledger->pid,
             service->args->mount_point);
    ledger->short_lives = service->began_ns < ledger->began_ns + SHORT_LIFE_NS
                              ? ledger->short_lives + 1
                              : 0;
    if (ledger->short_lives >= SHORT_LIVES_MAX)
        give_up(service, "five processes in a row have died within 10 seconds of their start");
}

void recovery_inherit(struct service *service)
{
    service->contacts = ledger_read_contacts(GUARD_FD_LEDGER);
}

void recovery_take_over(struct service *service, const struct fuse_mount_config *config)
{
    struct handover state = { .is_loading = true };
    struct fuse *fuse = service->graph->top->state;
    size_t bytes;

    death_await(service, head_read(service).pid);
    struct ledger *ledger = ledger_map(service, &bytes);
    crash_count(service, ledger);
    for (uint32_t i = 0; i < ledger->device_count; i++)
        handover_add_descriptor(&state, GUARD_FD_DEVICES + (int)i);
    handover_add_descriptor(&state, GUARD_FD_OWNER);
    fuse_recovery_enable(fuse, recovery_command);
    contacts_store(service);
    if (fuse_recovery_load(fuse, &state, ledger, bytes) < 0)
        give_up(service, state.why);
    handover_fini(&state);
    int ret = chdir("/") < 0 ? -errno : fuse_handover_guard(fuse);
    if (ret == 0)
        ret = fuse_handover_accept(fuse, config);
    if (ret == -EALREADY) /* a hand-over was faster */
        _exit(0);
    if (ret == 0 && getppid() == ledger->guard_pid)
        kill(ledger->guard_pid, SIGKILL);
    munmap(ledger, bytes);
    if (ret == 0)
        ret = graph_start(service->graph);
    if (ret < 0)
        give_up(service, strerror(-ret));
}

void recovery_serve(struct service *service)
{
    struct fuse *fuse = service->graph->top->state;

    fuse_recovery_reopen(fuse, died_ns);
    has_started = true;
    service->fuse = fuse;
    const int ret = fuse_recovery_serve(fuse);
    if (ret < 0) {
        owner_forbid_recovery();
        give_up(service, strerror(-ret));
    }
    successor_take_metrics(service);
}
