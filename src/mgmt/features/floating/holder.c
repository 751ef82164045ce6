/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Promises: the address is on an interface, and the NFS server runs requests for it, only within a
 *           lease. The kernel enforces both, so they hold if either process hangs. */
#include <errno.h>

#include "core/log.h"
#include "mgmt/features/floating/state.h"
#include "mgmt/process/services/services.h"
#include "rpc/json_fields.h"

enum {
    PROBE_MS = 50,
    DRAIN_POLL_MS = 10,
    ANNOUNCEMENTS = 4, /* one in each round, because packets get lost */
};

const char *holder_explain(int error)
{
    switch (error) {
    case -ENETUNREACH:
        return "it has no working Ethernet interface on that network";
    case -EADDRINUSE:
        return "the address is in use";
    case -ENOTCONN:
        return "its NFS server does not respond";
    case -EOPNOTSUPP:
        return "its NFS server is outdated, and needs 'gluster pool restart'";
    case -ENOLINK:
        return "it is waiting for the votes of a majority of the servers";
    default:
        return strerror(-error);
    }
}

/* Takes `more`, which has further fields or is NULL. ret_reply may be NULL. */
static int nfs_ask(struct glusterd *glusterd, const struct floating_record *record,
                   const char *verb, json_t *more, json_t **ret_reply)
{
    json_auto_t *request = json_pack("{s:s, s:s, s:s}", "command", "floating-address", "verb", verb,
                                     "address", record->name);
    json_auto_t *reply = NULL;

    json_object_update_new(request, more);
    if (services_ask(glusterd->services, "nfs", NULL, request, env_now_ns() + VOTE_MS * NS_PER_MS,
                     &reply) < 0)
        return -ENOTCONN;
    const int error = (int)command_number(reply, "errno", EIO);
    if (command_number(reply, "ret", -1) != 0)
        return error == EBUSY || error == EOPNOTSUPP ? -error : -ENOTCONN;
    if (ret_reply)
        *ret_reply = TAKE(reply);
    return 0;
}

int holder_check(struct glusterd *glusterd, const struct floating_record *record, unsigned probe_ms,
                 struct env_interface *ret_interface, json_t **ret_reply)
{
    const struct floating_address *address = floating_find(record->name);

    if (!(address && address->held_until_ns) && env_ip_is_local(&record->ip))
        return -EADDRINUSE;
    int ret = env_ip_locate(&record->ip, record->prefix, ret_interface);
    if (ret == 0 && probe_ms)
        ret = env_ip_probe(&record->ip, ret_interface, probe_ms * NS_PER_MS);
    return ret ?: nfs_ask(glusterd, record, "check", NULL, ret_reply);
}

/* --- clients ---------------------------------------------------------------------------------- */

static void clients_update(struct floating_address *address, json_t *reply)
{
    if (!field_is_known(reply, "lock-clients"))
        return;
    json_decref(address->clients);
    address->clients = json_incref(reply);
}

static void announce(struct floating_address *address)
{
    const struct floating_record *record = &address->record;
    const int ret = env_ip_announce(&record->ip, &address->interface);

    if (ret < 0)
        log_warn("floating", ret, "cannot announce %s: its clients will find it late",
                 record->name);
    for_each_in(connection, address->inherited, "connections") {
        struct env_ip peer;
        int port, peer_port;
        const char *host;
        if (json_unpack(connection, "[isi]", &port, &host, &peer_port) == 0 &&
            env_ip_parse(host, &peer) == 0) /* after a failure, the client's timeout remains */
            (void)env_ip_tickle(&record->ip, (uint16_t)port, &peer, (uint16_t)peer_port);
    }
    address->announcements--;
}

/* `reply` is the NFS server's to "hold". One that is new to the address takes over its clients. */
static void clients_follow(struct floating_address *address, json_t *reply, bool is_first)
{
    const bool is_new = is_first || command_truth(reply, "is-new");

    if (is_new) {
        json_decref(address->inherited);
        address->inherited = json_incref(address->clients);
        address->announcements = ANNOUNCEMENTS;
    }
    if (address->announcements > 0)
        announce(address);
    if (is_new) /* after a failure, each client is notified when it uses a locked file */
        (void)nfs_ask(address->glusterd, &address->record, "recall",
                      json_incref(address->inherited), NULL);
    else
        clients_update(address, reply);
}

/* --- the lease -------------------------------------------------------------------------------- */

/* The lifetime counts from the system call, which must therefore end by until_ns. */
static int address_add(struct floating_address *address, uint64_t until_ns)
{
    const uint64_t now_ns = env_now_ns();

    if (now_ns > until_ns)
        return -ETIMEDOUT;
    const int ret = env_ip_add(&address->record.ip, &address->interface, LIFETIME_S);
    if (ret < 0)
        return ret;
    if (env_now_ns() > until_ns) {
        address->held_until_ns = now_ns;
        return env_ip_remove(&address->record.ip, &address->interface) ?: -ETIMEDOUT;
    }
    address->held_until_ns = now_ns + LIFETIME_S * NS_PER_S;
    return 0;
}

static int lease_renew(struct floating_address *address)
{
    const struct floating_record *record = &address->record;
    const bool is_first = !address->held_until_ns;
    struct env_interface interface;
    json_auto_t *reply = NULL;

    int ret = holder_check(address->glusterd, record, 0, &interface, NULL);
    if (ret < 0 || (!is_first && interface.index != address->interface.index))
        return ret ?: -ENETUNREACH;
    address->interface = interface;
    const uint64_t asked_ns = env_now_ns(), until_ns = asked_ns + VOTE_MS * NS_PER_MS;
    if (!votes_collect(address, until_ns))
        return -ENOLINK;
    if (is_first) {
        ret = env_ip_probe(&record->ip, &interface, PROBE_MS * NS_PER_MS);
        if (ret < 0)
            return ret;
        env_ip_drop_connections(&record->ip); /* clients reuse the ports of an earlier tenure */
    }
    json_t *fence = json_pack("{s:I}", "until-ns", (json_int_t)(asked_ns + FENCE_MS * NS_PER_MS));
    ret = nfs_ask(address->glusterd, record, "hold", fence, &reply);
    ret = ret ?: address_add(address, until_ns);
    if (ret < 0)
        return ret;
    if (is_first)
        log_info("floating", 0, "this server now holds %s", record->name);
    if (is_first || field_number(reply, "impairment") == 0)
        address->served_ns = env_now_ns();
    clients_follow(address, reply, is_first);
    return 0;
}

void holder_round(struct floating_address *address)
{
    if (address->held_until_ns && !floating_is_held(address)) {
        log_warn("floating", 0, "this server could not renew %s: %s", address->record.name,
                 holder_explain(address->error ?: -ETIMEDOUT));
        holder_release(address);
    }
    address->error = lease_renew(address);
}

static int nfs_drain(struct floating_address *address)
{
    json_auto_t *reply = NULL;
    int ret;

    /* This ends with the NFS server's lease at the latest. */
    while ((ret = nfs_ask(address->glusterd, &address->record, "release", NULL, &reply)) == -EBUSY)
        env_sleep(DRAIN_POLL_MS * NS_PER_MS);
    if (address->held_until_ns)
        clients_update(address, reply);
    return ret;
}

/* The NFS server goes first, so that its last replies still reach the clients. */
void holder_release(struct floating_address *address)
{
    const struct floating_record *record = &address->record;

    if (!address->tenure)
        return;
    int ret = nfs_drain(address);
    if (address->held_until_ns) {
        ret = env_ip_remove(&record->ip, &address->interface) ?: ret;
        env_ip_drop_connections(&record->ip);
        address->held_until_ns = 0;
        log_info("floating", 0, "this server no longer holds %s", record->name);
    }
    if (ret == 0) /* otherwise the next holder waits for the end of the lease */
        votes_return(address);
    address->tenure = 0;
}
