/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/connection/epoch.h"

#include "core/guards.h"
#include "fop/keys.h"

static int64_t epoch_parse(const char *text)
{
    int64_t epoch = 0;

    return text && option_parse_int(text, &epoch) == 0 ? epoch : 0;
}

void remote_epoch_announce_locked(struct remote *remote, uint32_t generation)
{
    const struct rpc_cred cred = { .flavor = RPC_AUTH_V3 };

    assert(remote_is_locked(remote));
    if (!generation || !remote->has_session || remote->announced_epoch == remote->epoch)
        return;
    struct rpc_call *call = rpc_call_new(remote->rpc, TOPOLOGY_PROGRAM, TOPOLOGY_VERSION,
                                         TOPOLOGY_ANNOUNCE, &cred);
    if (call) {
        call->generation = generation;
        writer_u64(rpc_call_writer(call), (uint64_t)remote->epoch);
    }
    if (call && rpc_call_send(call) == 0)
        remote->announced_epoch = remote->epoch;
    else
        rpc_client_disconnect(remote->rpc); /* the next handshake carries it */
}

static bool is_behind(struct remote *remote, int64_t epoch)
{
    HOLD(&remote->mutex);
    return remote->epoch < epoch;
}

static void fd_void(struct fd *fd, void *arg)
{
    (void)arg;
    if (!fd->anonymous)
        fd->is_void = true;
}

static void inode_fds_void(struct inode *inode, void *arg)
{
    inode_fds_each(inode, fd_void, arg);
}

void remote_epoch_note_restore(struct remote *remote, const struct option_set *set)
{
    if (!is_behind(remote, epoch_parse(option_set_get(set, "restored-epoch"))))
        return;
    guards_count(GUARD_DESCRIPTOR_LOST);
    log_warn(remote->xl, 0, "a snapshot was restored: open files fail until they are opened again");
    inode_table_each(remote->xl->graph->inodes, inode_fds_void, NULL);
}

void remote_epoch_take(struct remote *remote, const struct option_set *set)
{
    int64_t epoch = epoch_parse(option_set_get(set, TOPOLOGY_OPTION));
    HOLD(&remote->mutex);

    if (epoch == remote->epoch)
        return;
    remote->epoch = epoch;
    topology_switched(remote->xl->graph);
    remote_epoch_announce_locked(remote, remote->generation);
}

void remote_epoch_note(struct remote *remote, const struct dict *request)
{
    HOLD(&remote->mutex);

    remote->announced_epoch = epoch_parse(dict_get_str(request, TOPOLOGY_OPTION));
}

void remote_epoch_ends(struct remote *remote, struct reader *body)
{
    int64_t next;

    if (reader_i64(body, &next) == 0 && is_behind(remote, next))
        topology_hold(remote->xl->graph);
}
