/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps: the leases, for the whole process like the timer that enforces them.
 * Locks: floating.mutex, which nothing holds while it waits: a late renewal ends the process. */
#include "xlators/nfs/server/floating.h"

#include "core/env_fence.h"
#include "rpc/json_fields.h"
#include "xlators/nfs/server/exports.h"
#include "xlators/nfs/server/monitor.h"
#include "xlators/nfs/server/rpcbind.h"
#include "xlators/nfs/server/server.h"
#include "xlators/nfs/server/transport.h"

enum {
    LEASES_MAX = 64,
    POLL_MS = 5,
};

enum lease_state {
    LEASE_RELEASED, /* requests that were on their way are dropped until until_ns */
    LEASE_DRAINING,
    LEASE_HELD,
};

struct nfs_address_lease {
    char address[INET6_ADDRSTRLEN];
    enum lease_state state;
    uint64_t until_ns;
    _Atomic unsigned requests;
    json_t *lock_clients; /* their addresses, as keys */
};

static struct {
    struct nfs_server *_Atomic server;
    _Atomic unsigned commands; /* that use the server */
    pthread_mutex_t mutex;
    _Atomic unsigned count;
    struct nfs_address_lease leases[LEASES_MAX];
} floating = { .mutex = PTHREAD_MUTEX_INITIALIZER };

static bool is_unused(const struct nfs_address_lease *lease)
{
    return lease->state == LEASE_RELEASED && env_now_ns() >= lease->until_ns;
}

static struct nfs_address_lease *lease_find_locked(const char *address)
{
    for (unsigned i = 0; i < floating.count; i++)
        if (strcmp(floating.leases[i].address, address) == 0 && !is_unused(&floating.leases[i]))
            return &floating.leases[i];
    return NULL;
}

static struct nfs_address_lease *lease_add_locked(const char *address)
{
    for (unsigned i = 0; i < LEASES_MAX; i++) {
        struct nfs_address_lease *lease = &floating.leases[i];
        if (!is_unused(lease))
            continue;
        snprintf(lease->address, sizeof(lease->address), "%s", address);
        floating.count += i == floating.count;
        return lease;
    }
    return NULL;
}

static int fence_update_locked(void)
{
    uint64_t first_ns = UINT64_MAX;

    for (unsigned i = 0; i < floating.count; i++)
        if (floating.leases[i].state != LEASE_RELEASED)
            first_ns = MIN(first_ns, floating.leases[i].until_ns);
    return env_fence_at(first_ns == UINT64_MAX ? 0 : first_ns);
}

/* --- requests --------------------------------------------------------------------------------- */

bool nfs_floating_enter(struct nfs_request *req)
{
    if (floating.count == 0)
        return true;
    nfs_transport_find_local_address(req);
    HOLD(&floating.mutex);
    req->floating = lease_find_locked(req->local_address);
    if (req->floating && req->floating->state != LEASE_HELD)
        return false;
    if (req->floating)
        req->floating->requests++;
    return true;
}

void nfs_floating_leave(struct nfs_request *req)
{
    if (req->floating)
        req->floating->requests--;
}

bool nfs_floating_note_client(const char *local_address, const char *client, bool uses_locks)
{
    HOLD(&floating.mutex);
    const struct nfs_address_lease *lease = lease_find_locked(local_address);

    if (lease && uses_locks)
        field_put(lease->lock_clients, client, json_true());
    else if (lease)
        json_object_del(lease->lock_clients, client);
    return lease;
}

/* --- glusterd's commands ---------------------------------------------------------------------- */

static int lease_hold(const char *address, uint64_t until_ns, json_t *reply)
{
    HOLD(&floating.mutex);
    struct nfs_address_lease *lease = lease_find_locked(address) ?: lease_add_locked(address);

    if (!lease || until_ns <= env_now_ns())
        return lease ? -ETIMEDOUT : -ENOSPC;
    field_put(reply, "is-new", json_boolean(lease->state != LEASE_HELD));
    lease->lock_clients = lease->lock_clients ?: json_object();
    lease->state = LEASE_HELD;
    lease->until_ns = MAX(lease->until_ns, until_ns);
    field_put(reply, "lock-clients", json_copy(lease->lock_clients));
    return fence_update_locked();
}

/* -EBUSY: its requests are still running. */
static int lease_release(const char *address, json_t *reply)
{
    HOLD(&floating.mutex);
    struct nfs_address_lease *lease = lease_find_locked(address);

    if (!lease || lease->state == LEASE_RELEASED)
        return 0;
    lease->state = lease->requests > 0 ? LEASE_DRAINING : LEASE_RELEASED;
    if (lease->state == LEASE_DRAINING)
        return -EBUSY;
    field_put(reply, "lock-clients", TAKE(lease->lock_clients));
    return fence_update_locked();
}

static int clients_recall(struct nfs_server *server, const char *address, json_t *clients)
{
    int ret = 0;

    for (void *at = json_object_iter(clients); at && ret == 0;
         at = json_object_iter_next(clients, at))
        if (nfs_floating_note_client(address, json_object_iter_key(at), true))
            ret = nfs_monitor_take_over(server->monitor, json_object_iter_key(at), address);
    return ret;
}

/* An export that is down stops its clients, and so outweighs rpcbind, which new mounts need. */
static unsigned impairment_of(struct nfs_server *server)
{
    struct nfs_export *export;
    unsigned count = 0;

    for (unsigned i = 0; (export = nfs_export_at(server, i)); i++) {
        count += !export->is_up;
        nfs_export_unref(export);
    }
    return 2 * count + nfs_rpcbind_has_failed(server);
}

static int command_run(struct nfs_server *server, const json_t *request, json_t *reply)
{
    const char *address = field_text(request, "address");
    int ret = nfs_transport_serve_family(server->transport, strchr(address, ':'));

    field_put(reply, "impairment", json_integer(impairment_of(server)));
    if (ret < 0 || field_is(request, "verb", "check"))
        return ret;
    if (field_is(request, "verb", "recall"))
        return clients_recall(server, address, json_object_get(request, "lock-clients"));
    if (field_is(request, "verb", "hold"))
        ret = lease_hold(address, (uint64_t)field_number(request, "until-ns"), reply);
    else
        ret = field_is(request, "verb", "release") ? lease_release(address, reply) : -EINVAL;
    if (ret == 0)
        field_put(reply, "connections", nfs_transport_connections(server->transport, address));
    return ret;
}

json_t *nfs_floating_command(const json_t *request, void *arg)
{
    json_auto_t *reply = command_ok();

    (void)arg;
    floating.commands++;
    struct nfs_server *server = floating.server;
    const int ret = server ? command_run(server, request, reply) : -EAGAIN;
    floating.commands--;
    return ret < 0 ? command_error(-1, -ret, "%s", strerror(-ret)) : TAKE(reply);
}

void nfs_floating_attach(struct nfs_server *server)
{
    floating.server = server;
    while (!server && floating.commands > 0)
        env_sleep(POLL_MS * NS_PER_MS);
}
