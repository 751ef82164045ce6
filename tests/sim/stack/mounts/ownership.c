/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "ownership.h"

#include "../hosts.h"
#include "graph/handover/recoveries.h"
#include "graph/losses.h"
#include "xlators/mount/fuse/host/guard.h"
#include "xlators/mount/fuse/recovery/recovery.h"

/* Its statics must end with each process. */
#include "xlators/mount/fuse/host/ledger.c" /* NOLINT(bugprone-suspicious-include) */

typeof(guard_start) __wrap_guard_start;
typeof(ledger_add) __wrap_ledger_add;
typeof(owner_claim) __wrap_owner_claim;
typeof(owner_descriptor) __wrap_owner_descriptor;
typeof(owner_open) __wrap_owner_open;

enum {
    OWNER_FD = INT_MAX /* it is only passed on */
};

static const struct ledger *owned; /* NULL: a crash would end the mount */

int __wrap_guard_start(const struct guard_config *config)
{
    assert(config->command);
    return 1;
}

struct ledger_record *__wrap_ledger_add(const gfid_t *gfid)
{
    return sim_self() == FIRST_CLIENT ? ledger_add(gfid) : NULL;
}

int __wrap_owner_open(int fd, pid_t pid)
{
    (void)pid;
    assert(fd < 0 || fd == OWNER_FD);
    return 0;
}

int __wrap_owner_descriptor(void)
{
    return OWNER_FD;
}

bool __wrap_owner_claim(pid_t from, bool may_recover)
{
    (void)from;
    owned = may_recover ? ledger : NULL;
    return true;
}

void ownership_enable(struct fuse *fuse)
{
    fuse_recovery_enable(fuse, strdup);
    close(TAKE_FD(descriptor)); /* the simulator may close its number with any host */
}

void ownership_note_death(void)
{
    ledger = NULL;
    first_free = NULL;
    recoveries = (struct recoveries){ 0 };
    losses_shared_count = NULL;
}

int ownership_load_ledger(struct fuse *fuse, struct handover *state)
{
    if (!owned)
        wrong("the mount has no ledger");
    handover_add_descriptor(state, OWNER_FD);
    return fuse_recovery_load(fuse, state, owned, LEDGER_BYTES);
}
