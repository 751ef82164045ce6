/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* How a process becomes the mount's owner. It completes its ledger and starts its guard first, so
 * that whoever is the owner can be recovered from. */
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "graph/handover/recoveries.h"
#include "xlators/mount/fuse/handover/parts.h"
#include "xlators/mount/fuse/host/guard.h"
#include "xlators/mount/fuse/host/owner.h"
#include "xlators/mount/fuse/recovery/recovery.h"
#include "xlators/mount/fuse/state/inode_state.h"

void fuse_recovery_enable(struct fuse *fuse, fuse_recovery_command_fn *fn)
{
    struct ledger *ledger = fuse->options.client_pid ? NULL : ledger_open();

    fuse->crash.command = fn;
    fuse->crash.ledger = ledger;
    if (!ledger)
        return;
    losses_shared_count = &ledger->losses;
    gfid_generate(&fuse->xl->graph->lineage.secret); /* a successor loads its predecessor's */
}

/* Only the kernel knows which requests a dead process had read. */
static const char *obstacle(const struct fuse *fuse)
{
    if (!(fuse->flags & WIRE_INIT_HAS_RESEND))
        return "recovery needs Linux 6.9";
    if (fuse->flags & WIRE_INIT_OVER_IO_URING)
        return "it uses FUSE over io_uring";
    return fuse->options.dump_fuse ? "it has the option dump-fuse" : NULL;
}

static void guard_launch(struct fuse *fuse)
{
    AUTO_FREE char *command = fuse->crash.ledger && owner_descriptor() >= 0
                                  ? fuse->crash.command(fuse->mountpoint)
                                  : NULL;
    int fds[GUARD_FD_DEVICES - GUARD_FD_OWNER + FUSE_DEVICES_MAX] = { owner_descriptor(),
                                                                      ledger_descriptor() };
    struct guard_config config = { fuse->mount_dev, command, fds, owner_descriptor() >= 0 };

    config.fd_count += command != NULL;
    for (uint32_t i = 0; command && i < fuse->device_count; i++)
        fds[config.fd_count++] = fuse->devices[i].fd;
    const int ret = guard_start(&config);
    if (ret < 0)
        log_info(fuse->xl, ret,
                 "cannot guard the connection: if this process is killed, users of "
                 "the mount may hang until `umount -f`");
    if (ret < 0 || !command)
        fuse->crash.ledger = NULL;
    else
        fuse->crash.ledger->guard_pid = ret;
}

static int connection_save(struct fuse *fuse, struct ledger *ledger)
{
    struct handover state = { 0 };

    mount_transfer(&state, fuse);
    const bool fits = handover_require(&state, state.offset <= sizeof(ledger->connection));
    if (fits)
        memcpy(ledger->connection, state.data, ledger->connection_bytes = (uint32_t)state.offset);
    handover_fini(&state);
    return fits ? 0 : -ENOMEM;
}

/* Returns whether a recovery could use it. */
static bool ledger_complete(struct fuse *fuse)
{
    struct ledger *ledger = fuse->crash.ledger;

    if (ledger && obstacle(fuse))
        log_info(fuse->xl, 0, "a crash will end this mount: %s", obstacle(fuse));
    if (!ledger || obstacle(fuse) || !inode_state_get(fuse, fuse->root) ||
        connection_save(fuse, ledger) < 0) {
        ledger_abandon();
        return false;
    }
    ledger->version = LEDGER_VERSION;
    ledger->pid = env_pid();
    ledger->device_count = fuse->device_count;
    ledger->short_lives = fuse->crash.short_lives;
    ledger->began_ns = env_now_ns();
    return true;
}

void recovery_guard_mount(struct fuse *fuse)
{
    if (fuse->crash.command)
        (void)owner_open(-1, env_pid()); /* without it there is no recovery */
    guard_launch(fuse);
}

void recovery_arm_mount(struct fuse *fuse)
{
    if (fuse->crash.command && ledger_complete(fuse))
        (void)owner_claim(env_pid(), true); /* there is no other process yet */
}

int fuse_handover_guard(struct fuse *fuse)
{
    const int ret = owner_open(TAKE_FD(fuse->crash.owner_fd), fuse->crash.former_pid);

    if (ret == 0)
        guard_launch(fuse);
    return ret;
}

int fuse_handover_accept(struct fuse *fuse, const struct fuse_mount_config *config)
{
    if (!owner_claim(fuse->crash.former_pid, ledger_complete(fuse)))
        return -EALREADY;
    fuse->ended = config->ended;
    fuse->ended_arg = config->arg;
    if (fuse->flags & WIRE_INIT_ALLOW_IDMAP)
        thread_cache_probe(&fuse->threads);
    return 0;
}
