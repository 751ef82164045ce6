/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* In whose name a thread calls: what it has set itself, else what the process is. And under whose
 * lease. */
#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "api/api.h"
#include "graph/set_id.h"

static _Thread_local struct {
    bool has_uid, has_gid, has_groups;
    uint32_t uid, gid, group_count;
    uint32_t groups[GUEST_GROUPS_MAX];
    uint8_t lease_id[LEASE_ID_BYTES]; /* all zero: none */
} caller;

/* getgroups(2) gives all or none: of more than there is room for it gives none. */
static uint32_t groups_of_many(uint32_t *ret_groups)
{
    int count = getgroups(0, NULL);
    AUTO_FREE gid_t *all = count > 0 ? calloc((size_t)count, sizeof(*all)) : NULL;

    count = all ? getgroups(count, all) : 0; /* -1: there are still more by now */
    uint32_t kept = (uint32_t)MIN(MAX(count, 0), (int)GUEST_GROUPS_MAX);
    if (kept > 0)
        memcpy(ret_groups, all, kept * sizeof(*ret_groups));
    return kept;
}

void caller_fill(struct guest *guest)
{
    struct call *call = &guest->call;

    call->uid = caller.has_uid ? caller.uid : geteuid();
    call->gid = caller.has_gid ? caller.gid : getegid();
    call->groups = guest->groups;
    memcpy(call->lease_id, caller.lease_id, sizeof(call->lease_id));
    if (caller.has_groups) {
        call->group_count = caller.group_count;
        memcpy(guest->groups, caller.groups, caller.group_count * sizeof(caller.groups[0]));
        return;
    }
    int count = getgroups(GUEST_GROUPS_MAX, guest->groups);
    call->group_count = count < 0 ? groups_of_many(guest->groups) : (uint32_t)count;
}

void caller_fill_file(const struct file *file, struct call *call)
{
    call->uid = caller.has_uid ? caller.uid : file->uid;
    call->gid = caller.has_gid ? caller.gid : file->gid;
    memcpy(call->lease_id, caller.lease_id, sizeof(call->lease_id));
}

void caller_set_owner(struct call *call, struct lkowner owner)
{
    const uint32_t pid = htole32((uint32_t)call->pid);

    if (owner.bytes == 0) {
        owner.bytes = sizeof(pid);
        memcpy(owner.data, &pid, sizeof(pid));
    }
    call->owner = owner;
}

int caller_clear_set_id(const struct file *file, const struct call *call, struct iatt *stat)
{
    if (!(stat->mode & (S_ISUID | S_ISGID)))
        return 0;
    struct guest guest = { 0 };
    caller_fill(&guest);
    guest.call.pid = call->pid;
    guest.call.uid = call->uid;
    guest.call.gid = call->gid;
    memcpy(guest.call.lease_id, call->lease_id, sizeof(call->lease_id));
    return set_id_clear(file->top, &guest.call, file->fd->inode, file->fd, stat);
}

int glfs_setfsuid(uid_t fsuid)
{
    caller.has_uid = true;
    caller.uid = fsuid;
    return 0;
}

int glfs_setfsgid(gid_t fsgid)
{
    caller.has_gid = true;
    caller.gid = fsgid;
    return 0;
}

int glfs_setfsgroups(size_t size, const gid_t *list)
{
    caller.has_groups = true;
    caller.group_count = list ? (uint32_t)MIN(size, (size_t)GUEST_GROUPS_MAX) : 0;
    for (uint32_t i = 0; i < caller.group_count; i++)
        caller.groups[i] = list[i];
    return 0;
}

int glfs_setfsleaseid(glfs_leaseid_t leaseid)
{
    static const uint8_t none[LEASE_ID_BYTES];

    memcpy(caller.lease_id, leaseid ? (const void *)leaseid : none, sizeof(caller.lease_id));
    return 0;
}
