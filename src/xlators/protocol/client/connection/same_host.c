/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/connection/same_host.h"

#include <errno.h>
#include <poll.h>

#include "core/env_local.h"
#include "graph/leases/held_lease.h"

#define WELCOME_TIMEOUT_NS (3 * NS_PER_S)

struct ticket {
    gfid_t socket_id, secret, proof;
};

static bool ticket_fetch(struct remote *remote, uint64_t until_ns, struct ticket *ret_ticket)
{
    const struct rpc_cred cred = { .flavor = RPC_AUTH_V3 };
    uint32_t is_local = 0;

    AUTO(rpc_call) call = NULL;
    call = rpc_call_new(remote->rpc, SAME_HOST_PROGRAM, SAME_HOST_VERSION, SAME_HOST_TICKET, &cred);
    if (!call)
        return false;
    call->until_ns = until_ns;
    return rpc_call_run(call) == 0 && reader_u32(&call->body, &is_local) == 0 && is_local &&
           reader_gfid(&call->body, &ret_ticket->socket_id) == 0 &&
           reader_gfid(&call->body, &ret_ticket->secret) == 0 &&
           reader_gfid(&call->body, &ret_ticket->proof) == 0;
}

/* Returns the RPC socket. Anybody can bind an abstract name, so the brick has to prove itself. */
static int ticket_redeem(int channel, const struct ticket *ticket)
{
    struct lease_message message = { .type = MESSAGE_HELLO, .uuid = ticket->secret };
    AUTO_FD stream = -1;
    int ret = lease_message_send(channel, &message, -1);

    if (ret == 0)
        ret = env_poll(channel, POLLIN, env_now_ns() + WELCOME_TIMEOUT_NS);
    if (ret >= 0)
        ret = lease_message_receive(channel, &message, &stream);
    if (ret < 0)
        return ret;
    if (message.type != MESSAGE_WELCOME || !gfid_equal(&message.uuid, &ticket->proof) || stream < 0)
        return -EBADMSG;
    return TAKE_FD(stream);
}

int same_host_switch(struct remote *remote, const struct rpc_peer_programs *programs,
                     uint64_t until_ns)
{
    char name[LEASE_SOCKET_NAME_SIZE];
    struct ticket ticket;

    remote->is_same_host = false;
    if (!env_local_is_enabled() || !rpc_peer_has(programs, SAME_HOST_PROGRAM, SAME_HOST_VERSION) ||
        !ticket_fetch(remote, until_ns, &ticket))
        return 0;
    lease_socket_name(&ticket.socket_id, name);
    AUTO_FD channel = env_local_connect(name);
    int stream = channel < 0 ? channel : ticket_redeem(channel, &ticket);
    if (stream < 0) {
        log_info(remote->xl, stream, "cannot use the brick's unix socket: staying on TCP");
        return 0;
    }
    AUTO(tls_config) tls = rpc_client_tls(remote->rpc);
    if (remote->has_key) /* the ticket carries it */
        rpc_client_set_tls(remote->rpc, NULL);
    int ret = rpc_client_switch(remote->rpc, stream);
    rpc_client_set_tls(remote->rpc, tls);
    if (ret == 0)
        ret = lease_channel_start(TAKE_FD(channel), remote, rpc_client_generation(remote->rpc));
    remote->is_same_host = ret == 0;
    return ret;
}
