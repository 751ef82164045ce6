/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Lock recovery. This host's rpc.statd reports when a client with locks has rebooted. After its own
 * restart the server notifies the rpc.statd of each such client, and grants only reclaims for a
 * grace period. It does not run sm-notify, which would announce a reboot of the whole host. */
#pragma once

#include <netinet/in.h>

#include "core/address.h"
#include "xlators/nfs/server/state.h"

enum {
    NLM_REBOOT_CALLBACK = 16, /* the procedure that rpc.statd allows */
    NSM_TOKEN_BYTES = 16,
    NFS_GRACE_S = 20
};

struct nfs_host;

/* Reads the list of clients that held locks; if there are any, the grace period begins. */
struct nfs_monitor *nfs_monitor_new(struct nfs_server *server);
void nfs_monitor_free(struct nfs_monitor *monitor) nowait;
/* Notifies those clients in the background. */
void nfs_monitor_announce(struct nfs_monitor *monitor);
bool nfs_monitor_in_grace(const struct nfs_monitor *monitor) nowait;
/* A client sends its next reclaim after the reply to this one, so the grace period goes on. */
void nfs_monitor_reclaim_begin(struct nfs_monitor *monitor, const char *address) nowait;
void nfs_monitor_reclaim_end(struct nfs_monitor *monitor, const char *address) nowait;
/* Asks a client to reclaim its locks, unless it was asked lately. -EAGAIN: it still may. 0: it has
 * reclaimed all that it believes in. -EIO: it cannot be asked. */
must_check int nfs_monitor_recall(struct nfs_monitor *monitor, const char *address,
                                  const char *local_address);
/* This server has got a floating address: asks a client of it to reclaim, in the background. */
must_check int nfs_monitor_take_over(struct nfs_monitor *monitor, const char *address,
                                     const char *local_address);
/* Files whose reclaim was refused while their claims could not be changed. The list is on disk. */
void nfs_monitor_add_refusal(struct nfs_monitor *monitor, const char *address,
                             const char *local_address, const gfid_t *gfid);
bool nfs_monitor_has_refusal(struct nfs_monitor *monitor, const char *address, const gfid_t *gfid);
void nfs_monitor_drop_refusal(struct nfs_monitor *monitor, const char *address, const gfid_t *gfid);
/* The client is still sending reclaims. */
void nfs_monitor_note_reclaim(struct nfs_host *host) nowait;
/* Locks have ended, and their clients have to be asked again. */
void nfs_monitor_forget_notices(struct nfs_monitor *monitor);
/* Finds the clients whose mounted address this host no longer has. */
void nfs_monitor_find_moved(struct nfs_monitor *monitor);
bool nfs_monitor_has_moved(const struct nfs_host *host) nowait;
/* Whether the client had locks before the restart, and may not have named them all yet. */
bool nfs_monitor_expects_reclaims(const struct nfs_monitor *monitor, const struct env_address *peer)
    nowait;
/* Forgets clients that have had no lock for a while. */
void nfs_monitor_expire(struct nfs_monitor *monitor);

/* Records and monitors a client until it is released. A client accepts the notice of a restart only
 * from the address that it has mounted, so that is recorded too. NULL: too many. */
struct nfs_host *nfs_monitor_watch(struct nfs_monitor *monitor, const char *address,
                                   const char *local_address);
void nfs_monitor_release(struct nfs_host *host) nowait;
/* What rpc.statd's callback carries for the client. */
void nfs_monitor_token(const char *address, char token[NSM_TOKEN_BYTES]) nowait;
