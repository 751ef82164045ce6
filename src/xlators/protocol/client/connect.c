/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Getting a connection to the brick, step by step as spec/wire.md 5 has it:
 *
 *     connect to glusterd ---- DUMP lists Portmap ----> PORTBYBRICK, connect to the brick's port
 *         (or to the brick, when remote-port is set)          |
 *     DUMP lists fops 400 <-----------------------------------'
 *     SETVOLUME -- "resumed": the brick has our files and locks -------------> the parents hear
 *         `------- "new", or a genuine brick: files are opened anew,               CHILD_UP
 *                  then locks are asked for again -----------------------------^
 *
 * One fiber does this over and over, from start to stop, and is the only one that tells the parents
 * of ups and downs, so they come in order.
 *
 * A brick whose disk failed says so (CHILD_DOWN), and would serve on all the same. Then nobody uses
 * the connection; what is in flight has as long as calls wait for a lost brick. If no CHILD_UP came
 * by then, we connect again, which succeeds when the brick has a disk. */
#include "xlators/protocol/client/connect.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core/env.h"
#include "core/guards.h"
#include "core/version.h"
#include "fop/cache_lease.h"
#include "fop/keys.h"
#include "fop/pause_wire.h"
#include "fop/peer_release.h"
#include "fop/space_limits.h"
#include "fop/standing.h"
#include "graph/handover/recoveries.h"
#include "graph/subdir.h"
#include "rpc/dict_wire.h"
#include "xlators/protocol/client/cache/cache.h"
#include "xlators/protocol/client/calls/bulk.h"
#include "xlators/protocol/client/calls/expiry.h"
#include "xlators/protocol/client/connection/epoch.h"
#include "xlators/protocol/client/connection/lineage.h"
#include "xlators/protocol/client/connection/link.h"
#include "xlators/protocol/client/connection/pause.h"
#include "xlators/protocol/client/connection/rdma.h"
#include "xlators/protocol/client/connection/secure.h"
#include "xlators/protocol/client/connection/target.h"
#include "xlators/protocol/client/connection/upcall.h"
#include "xlators/protocol/client/files/unsynced.h"
#include "xlators/protocol/client/locks/left_lock.h"
#include "xlators/protocol/client/locks/locks.h"
#include "xlators/protocol/client/locks/wide_locks.h"

enum { SETVOLUME = 1, SETVOLUME_REPLY_MAX = 64 << 10, ERRNO_MAX = 1023 };
enum { ADDRESS_TEXT = 256 };
#define HANDSHAKE_NS (20 * NS_PER_S)  /* for one attempt, all steps together */
#define USUAL_PING_NS (42 * NS_PER_S) /* ping-timeout's default */
#define LASTING_NS (3 * NS_PER_S)     /* a connection that lived so long was a good one */
static const uint64_t back_off_ns[] = { /* a brick that is started anew is there within seconds */
    0, 100 * NS_PER_MS, 200 * NS_PER_MS, 300 * NS_PER_MS, 400 * NS_PER_MS, 400 * NS_PER_MS,
    400 * NS_PER_MS, 400 * NS_PER_MS, 400 * NS_PER_MS, NS_PER_S,
};

/* What we say to a brick that can keep our session; a genuine one passes over it. Ours answers
 * SESSION_KEY = "resumed" or "new". */
#define SESSION_KEY "mortar.session" /* our uuid */
#define TURN_KEY "mortar.turn"       /* our connections count up */
#define LIFE_KEY "mortar.life"       /* the turn in which the session that we want back was new */
#define FILES_KEY "mortar.files"     /* a bit for each file that we have open there */
#define BOOT_KEY "mortar.boot"       /* the answer's: the boot of the brick's host */

static void remote_unhold(struct remote *remote)
{
    pthread_mutex_t *mutex = &remote->mutex;
    hold_end(&mutex);
}

static const char *target_host(const struct remote_target *target)
{
    return target->path ? target->path : target->host;
}

/* --- SETVOLUME -------------------------------------------------------------------------------- */

static int set_identity(struct remote *remote, struct dict *dict)
{
    char *identity;
    if (asprintf(&identity, "%s-RECON_NO:-%u", remote->identity, remote->handshakes++) < 0)
        return -ENOMEM;
    int ret = dict_set_str(dict, "process-uuid", identity);
    free(identity);
    return ret;
}

/* Without LIFE_KEY the brick closes what it has of ours. */
static int set_session(struct remote *remote, uint32_t generation, struct dict *dict)
{
    AUTO_FREE uint8_t *bits = NULL;
    uint32_t bytes = 0;
    char uuid[UUID_TEXT_SIZE];
    int ret = dict_set_str(dict, SESSION_KEY, gfid_format(&remote->session, uuid));
    if (ret == 0)
        ret = dict_set_uint(dict, TURN_KEY, remote->handshakes);
    if (ret == 0 && !gfid_equal(&remote->resume_token, &gfid_null))
        ret = dict_set_str(dict, RESUME_TOKEN_KEY, gfid_format(&remote->resume_token, uuid));
    if (ret < 0 || !remote->life)
        return ret;
    ret = remote_fds_offer(remote, generation, &bits, &bytes);
    if (ret == -E2BIG)
        return 0;
    if (ret == 0)
        ret = dict_set_uint(dict, LIFE_KEY, remote->life);
    return ret < 0 ? ret : dict_set_bytes(dict, FILES_KEY, bits, bytes);
}

static int setvolume_dict(struct remote *remote, const struct remote_target *target,
                          uint32_t generation, struct dict **ret_dict)
{
    static const char *const fixed[][2] = {
        { "fops-version", "1298437" }, { "clnt-lk-version", "1" }, { "opversion", "100000" },
        { "client-version", "Mortar" }, { VERSION_KEY, MORTAR_VERSION }, { BULK_TICKET_KEY, "1" },
    };
    const char *kind = remote->xl->graph->client_kind;
    const gfid_t *subdir = subdir_bound(remote->xl->graph);
    char text[UUID_TEXT_SIZE];
    AUTO(dict) dict = dict_copy(target->options);
    if (!dict)
        return -ENOMEM;
    int ret = set_identity(remote, dict);
    if (ret == 0)
        ret = set_session(remote, generation, dict);
    for (size_t i = 0; i < ARRAY_SIZE(fixed) && ret == 0; i++)
        ret = dict_set_str(dict, fixed[i][0], fixed[i][1]);
    if (ret == 0)
        ret = dict_set_str(dict, "process-name", kind ? kind : "fuse");
    if (ret == 0)
        ret = dict_set_str(dict, "remote-subvolume", target->subvolume);
    if (ret == 0 && remote->volume_id)
        ret = dict_set_str(dict, "volume-id", remote->volume_id);
    if (ret == 0 && recoveries.count)
        ret = dict_set_uint(dict, RECOVERIES_KEY, recoveries.count)
                  ?: dict_set_uint(dict, RECOVERED_KEY, env_now_ns() - recoveries.latest_ns);
    if (ret == 0)
        ret = dict_set_uint(dict, USER_KEY, geteuid());
    if (ret == 0)
        ret = remote_lineage_describe(remote, dict);
    if (ret == 0 && subdir)
        ret = dict_set_str(dict, SUBDIR_GFID_KEY, gfid_format(subdir, text));
    if (ret == 0)
        *ret_dict = TAKE(dict);
    return ret;
}

static int read_setvolume(struct reader *r, int *ret_result, struct dict **ret_dict)
{
    int32_t op_ret = -1, op_errno = 0;
    uint8_t *bytes = NULL;
    uint32_t count = 0;
    int ret = reader_i32(r, &op_ret);
    if (ret == 0)
        ret = reader_i32(r, &op_errno);
    if (ret == 0)
        ret = reader_opaque(r, SETVOLUME_REPLY_MAX, &bytes, &count);
    if (ret < 0)
        return ret;
    *ret_result = op_ret >= 0 ? 0 : op_errno > 0 && op_errno <= ERRNO_MAX ? -op_errno : -EIO;
    return dict_decode_legacy(bytes, count, ret_dict);
}

static const char *volume_id_of(const struct remote *remote, const struct remote_target *target)
{
    return remote->volume_id ?: dict_get_str(target->options, "volume-id");
}

/* The volume was deleted, and another one has its name or its brick: what is open here was the
 * former one's, and nothing brings it back. Calls do not wait for that. */
static void refused_as_stranger(struct remote *remote, const struct remote_target *target)
{
    if (remote->last_failure != -EINVAL)
        log_error(remote->xl, 0,
                  "the brick %s at %s does not belong to the mounted volume, whose volume-id is "
                  "%s: if that was deleted and created again, unmount it and mount again",
                  target->subvolume, rpc_client_peer(remote->rpc), volume_id_of(remote, target));
    remote->last_failure = -EINVAL;
    HOLD(&remote->mutex);
    remote->patience_ns = 0;
    fcond_wake_all(&remote->changed);
}

/* The brick said no: who has to know, knows (spec/wire.md 5.2). */
static void refused_by_brick(struct remote *remote, const struct remote_target *target, int result,
                             const char *text)
{
    if (result == -EINVAL && volume_id_of(remote, target) && text &&
        strstr(text, "Volume-ID different")) {
        refused_as_stranger(remote, target);
        return;
    }
    bool is_auth = result == -EACCES ||
                   (result == -ENOENT && dict_get(target->options, "subdir-mount") &&
                    remote->told != TOLD_UP);
    if (remote->last_failure != result)
        log_error(remote->xl, result,
                  "the brick %s at %s refuses this client: %s%s", target->subvolume,
                  rpc_client_peer(remote->rpc), text ? text : "no reason given",
                  is_auth ? "" : "; trying again");
    remote->last_failure = result;
    if (is_auth)
        xlator_notify(remote->xl, EVENT_AUTH_FAILED, (void *)(uintptr_t)(text ? text : "refused"));
}

/* It would ignore some keys of a request, and so could run a change without its lock. */
static int refuse_old_brick(struct remote *remote, const struct remote_target *target)
{
    if (remote->last_failure != -EPROTONOSUPPORT)
        log_error(remote->xl, 0,
                  "the brick %s at %s runs Mortar before " PEER_RELEASE_MIN ", and is not used "
                  "until its server is upgraded. " PEER_UPGRADE_RULE,
                  target->subvolume, rpc_client_peer(remote->rpc));
    remote->last_failure = -EPROTONOSUPPORT;
    return -EPROTONOSUPPORT;
}

static int keep_volume_id(struct remote *remote, const struct dict *answer)
{
    const char *volume_id = dict_get_str(answer, "volume-id");
    if (!volume_id || remote->volume_id)
        return 0;
    remote->volume_id = strdup(volume_id);
    return remote->volume_id ? 0 : -ENOMEM;
}

/* What its host had in memory is gone when it has another boot. A brick that does not say it counts
 * as one more, once. */
static void note_boot(struct remote *remote, const struct dict *answer)
{
    const char *text = dict_get_str(answer, BOOT_KEY);
    gfid_t boot = gfid_null;
    if (text && gfid_parse(text, &boot) < 0)
        log_warn(remote->xl, 0, "%s sent a malformed boot ID", rpc_client_peer(remote->rpc));
    int64_t mount_id = 0;
    (void)dict_get_int(answer, STANDING_MOUNT_KEY, &mount_id);
    const bool is_remounted = mount_id && remote->mount_id && mount_id != remote->mount_id;
    remote->mount_id = mount_id;
    remote->boot_digest = gfid_is_null(&boot) ? 0 : gfid_key(&boot) + (uint64_t)mount_id;
    if (gfid_equal(&boot, &remote->boot_id) && !is_remounted)
        return;
    if (!gfid_is_null(&remote->boot_id))
        remote->xl->graph->brick_reboots++;
    remote->boot_id = boot;
    remote->boot_end_ns[remote->boot % BOOTS_KNOWN] = remote->left_ns;
    remote->boot++;
    unsynced_report(remote);
}

static enum vouching vouching_of(const struct dict *answer)
{
    const char *said = dict_get_str(answer, VOUCHING_KEY);

    if (!said)
        return VOUCHING_UNSUPPORTED;
    return strcmp(said, "honoured") == 0 ? VOUCHING_HONOURED : VOUCHING_IGNORED;
}

/* What the brick has of us. *ret_is_kept: files and locks are as we left them. */
static void note_session(struct remote *remote, const struct dict *answer, uint32_t generation,
                         bool *ret_is_kept)
{
    const char *session = dict_get_str(answer, SESSION_KEY);
    note_boot(remote, answer);
    remote_lineage_note(remote);
    cache_connect(remote->cache, answer, generation);
    remote_bulk_connected(remote, answer, generation);
    remote_expiry_connected(remote, answer);
    *ret_is_kept = remote->life && session && strcmp(session, "resumed") == 0;
    remote->has_session = session != NULL;
    remote->knows_marks = dict_get(answer, MAPPING_MARKS_KEY) != NULL;
    if (gfid_parse(dict_get_str(answer, RESUME_TOKEN_KEY) ?: "", &remote->resume_token) < 0)
        remote->resume_token = gfid_null;
    remote->vouching = vouching_of(answer);
    remote_set_heartbeat(remote);
    if (*ret_is_kept)
        return;
    remote->life = 0; /* until all of it is there again */
    remote->era++;
    if (remote->xl->graph)
        remote->xl->graph->brick_sessions++;
    remote_fds_forget(remote, generation);
    remote_doubts_forget(remote); /* later ones count: an unlock can cross its lock's reclaim */
}

/* Who raises ping-timeout would rather wait than fail, also for a server that restarts: QEMU closes
 * a disk for good when one flush fails. */
static uint64_t patience_of(struct remote *remote)
{
    uint64_t ping_ns = rpc_client_ping_timeout(remote->rpc);
    return ping_ns > USUAL_PING_NS ? ping_ns : PATIENCE_NS;
}

void remote_patience_set_locked(struct remote *remote)
{
    assert(remote_is_locked(remote));
    remote->patience_ns = remote->left_ns + patience_of(remote);
    if (remote->silent_ns) /* tried early, but given up no earlier than the option says */
        remote->patience_ns = MAX(remote->patience_ns, remote->silent_ns + PATIENCE_NS +
                                                           rpc_client_ping_timeout(remote->rpc));
}

/* Nobody uses the connection any more: from here on calls wait, for so long. */
static void stop_serving_locked(struct remote *remote)
{
    if (remote->generation) {
        remote->generation = 0;
        remote_doubt_locks(remote);
        remote_lineage_count_locked(remote, false);
        remote->left_ns = env_now_ns();
        remote->silent_ns = rpc_client_silent_since(remote->rpc);
        remote_patience_set_locked(remote);
    }
    fcond_wake_all(&remote->changed);
}

static void set_child_state(struct remote *remote, bool is_down)
{
    HOLD(&remote->mutex);
    remote->child_is_down = is_down;
    if (is_down)
        stop_serving_locked(remote);
    fcond_wake_all(&remote->changed);
}

/* Bricks of hand-written volfiles have no volume ID, and may each serve another directory. */
static bool has_other_subdir(struct remote *remote, const struct dict *answer)
{
    const char *text = dict_get_str(answer, SUBDIR_GFID_KEY);
    gfid_t gfid;

    return text && dict_get(answer, "volume-id") && gfid_parse(text, &gfid) == 0 &&
           !subdir_bind(remote->xl->graph, &gfid);
}

static int setvolume(struct remote *remote, const struct remote_target *target, uint64_t until_ns,
                     uint32_t generation, bool *ret_is_kept)
{
    const struct rpc_cred cred = { .flavor = RPC_AUTH_V3, .pid = (int32_t)env_pid() };
    AUTO(dict) request = NULL;
    AUTO(dict) answer = NULL;
    int result = -EIO;
    AUTO(rpc_call) call =
        rpc_call_new(remote->rpc, RPC_HANDSHAKE_PROGRAM, RPC_HANDSHAKE_VERSION, SETVOLUME, &cred);
    int ret = call ? setvolume_dict(remote, target, generation, &request) : -ENOMEM;
    if (ret < 0)
        return ret;
    call->until_ns = until_ns;
    call->generation = generation;
    dict_encode_legacy(rpc_call_writer(call), request);
    set_child_state(remote, false); /* before a callback can say otherwise */
    ret = rpc_call_run(call);
    if (ret == 0)
        ret = read_setvolume(&call->body, &result, &answer);
    if (ret < 0)
        return ret;
    if (result < 0) {
        refused_by_brick(remote, target, result, dict_get_str(answer, "ERROR"));
        return result;
    }
    if (peer_is_too_old(answer))
        return refuse_old_brick(remote, target);
    if (has_other_subdir(remote, answer))
        return -ESTALE; /* the next attempt names the right one */
    const char *child_up = dict_get_str(answer, "child_up");
    if (child_up && strcmp(child_up, "0") == 0)
        set_child_state(remote, true);
    remote_epoch_note(remote, request);
    note_session(remote, answer, generation, ret_is_kept);
    return keep_volume_id(remote, answer);
}

/* Tells a brick of ours that nothing else will be asked for again. Others wait for that. */
static int say_reclaimed(struct remote *remote, uint64_t until_ns, uint32_t generation)
{
    const struct call nobody = { .deadline_ns = until_ns };
    struct moments moments = { 0 };
    int ret;

    while ((ret = remote_set_lock_version(remote, 1, until_ns, generation)) == -EAGAIN)
        if (remote_wait_moment(&nobody, false, &moments) < 0)
            return -ENOTCONN;
    return ret == -EREMOTEIO ? 0 : ret; /* it does not care */
}

/* Files and locks as the brick should have them. */
static int restore(struct remote *remote, uint64_t until_ns, uint32_t generation, bool is_kept)
{
    const struct visit visit = { generation, remote->era, remote->boot, 0 };
    int ret = remote_fds_reopen(remote, generation);
    if (ret == 0 && !is_kept)
        ret = remote_locks_reclaim(remote, &visit, remote->has_session);
    if (ret < 0 || !remote->has_session)
        return ret;
    if (!remote->life) /* before we say so: the answer may be lost, and what it has is to be kept */
        remote->life = remote->handshakes;
    if (!is_kept)
        remote->owes_reclaimed = true;
    if (remote->owes_reclaimed)
        ret = say_reclaimed(remote, until_ns, generation);
    remote->owes_reclaimed = ret < 0;
    return ret;
}

/* --- the steps -------------------------------------------------------------------------------- */

static int connect_to(struct remote *remote, const struct remote_target *target, uint16_t port,
                      struct tls_config *tls, uint64_t until_ns,
                      struct rpc_peer_programs *ret_programs)
{
    rpc_client_disconnect_wait(remote->rpc);
    rpc_client_set_tls(remote->rpc, tls);
    /* Each brick's port is asked for on a connection of its own, and all go to one address. */
    const bool is_brief = !target->port && port == GLUSTERD_PORT && target->bind == RPC_BIND_LOW;
    int ret = rpc_connect_host(remote->rpc, target_host(target), port, target->family,
                               is_brief ? RPC_BIND_BRIEF : target->bind, until_ns);
    return ret < 0 ? ret : rpc_peer_programs(remote->rpc, until_ns, ret_programs);
}

/* To the brick, or to the one who knows its port. */
static int connect_first(struct remote *remote, const struct remote_target *target,
                         uint64_t until_ns, struct rpc_peer_programs *programs)
{
    AUTO(tls_config) management = NULL;
    if (target->port || target->path)
        return connect_to(remote, target, target->port, target->tls, until_ns, programs);
    if (remote->has_key)
        return connect_to(remote, target, GLUSTERD_PORT, target->tls, until_ns, programs);
    int ret = tls_management_config(&management);
    return ret < 0 ? ret : connect_to(remote, target, GLUSTERD_PORT, management, until_ns,
                                      programs);
}

/* A peer that has the port mapper is glusterd: asks it where the brick is, and goes there. */
static int go_to_brick(struct remote *remote, const struct remote_target *target,
                       uint64_t until_ns, struct rpc_peer_programs *programs)
{
    uint16_t port;
    if (!rpc_peer_has(programs, RPC_PORTMAP_PROGRAM, RPC_PORTMAP_VERSION))
        return 0;
    int ret = glusterd_port_of_brick(remote->rpc, target->subvolume, until_ns, &port);
    if (ret == -ENOENT && remote->last_failure != ret)
        log_error(remote->xl, 0,
                  "glusterd on %s reports that brick %s is not running: trying again",
                  target_host(target), target->subvolume);
    if (ret == -EACCES && remote->last_failure != ret)
        log_error(remote->xl, 0, "glusterd on %s refuses this client, which has not joined its "
                  "secured pool or has been removed: trying again", target_host(target));
    if (ret == -ENOENT || ret == -EACCES)
        remote->last_failure = ret;
    return ret < 0 ? ret : connect_to(remote, target, port, target->tls, until_ns, programs);
}

static int check_programs(struct remote *remote, const struct rpc_peer_programs *programs)
{
    if (rpc_peer_has(programs, FOP_PROGRAM, FOP_VERSION))
        return 0;
    if (remote->last_failure != -EPROTONOSUPPORT)
        log_error(remote->xl, 0,
                  "%s does not serve program %d version %d (GlusterFS 4.x v1): it is too old, or "
                  "not a brick",
                  rpc_client_peer(remote->rpc), FOP_PROGRAM, FOP_VERSION);
    remote->last_failure = -EPROTONOSUPPORT;
    return -EPROTONOSUPPORT;
}

/* From here on operations may use the connection, unless it ended or the brick is down. */
static int begin_serving(struct remote *remote, uint32_t generation)
{
    assert(generation != 0);
    HOLD(&remote->mutex);
    if (rpc_client_generation(remote->rpc) != generation || remote->has_moved)
        return -ENOTCONN;
    if (remote->child_is_down)
        return 0;
    remote_epoch_announce_locked(remote, generation);
    remote_fds_release_locked(remote, generation); /* from here on who closes one says it himself */
    remote_doubts_settle_locked(remote, generation);
    remote_lineage_count_locked(remote, true);
    remote_doubt_locks(remote);
    remote->generation = generation;
    fcond_wake_all(&remote->changed);
    return 0;
}

/* Around the part of a handshake that changes the session. -ECANCELED: it is being handed over. */
static int remote_session_change_begin(struct remote *remote)
{
    HOLD(&remote->mutex);
    assert(!remote->is_session_changing);
    remote->is_session_changing = !remote->is_frozen;
    return remote->is_frozen ? -ECANCELED : 0;
}

static void remote_session_change_end(struct remote *remote)
{
    HOLD(&remote->mutex);
    remote->is_session_changing = false;
}

static int handshake(struct remote *remote, const struct remote_target *target,
                     uint32_t *ret_generation)
{
    struct rpc_peer_programs programs = { .count = 0 };
    uint64_t until_ns = env_now_ns() + HANDSHAKE_NS;
    bool is_kept = false;
    remote->is_rdma = false;
    int ret = connect_first(remote, target, until_ns, &programs);
    if (ret == 0)
        ret = go_to_brick(remote, target, until_ns, &programs);
    if (ret == 0)
        ret = check_programs(remote, &programs);
    if (ret == 0)
        ret = remote_transport_choose(remote, target, &programs, until_ns);
    uint32_t generation = rpc_client_generation(remote->rpc);
    if (ret == 0)
        ret = remote_session_change_begin(remote);
    if (ret == 0)
        ret = generation ? setvolume(remote, target, until_ns, generation, &is_kept) : -ENOTCONN;
    if (ret == 0)
        ret = restore(remote, until_ns, generation, is_kept);
    if (ret == 0) {
        remote_locks_give_back(remote, generation, is_kept);
        ret = begin_serving(remote, generation);
    }
    remote_session_change_end(remote);
    if (ret == 0)
        remote_lineage_settle(remote);
    remote->skips_rdma = remote->is_rdma && (ret == -ETIMEDOUT || ret == -ENOTCONN);
    if (ret == 0)
        log_info(remote->xl, 0, "connected to %s, brick %s, over %s", rpc_client_peer(remote->rpc),
                 target->subvolume, remote_transport_name(remote));
    else
        rpc_client_disconnect_wait(remote->rpc);
    *ret_generation = generation;
    return ret;
}

/* --- the connector ---------------------------------------------------------------------------- */

static void tell(struct remote *remote, enum remote_told told)
{
    if (remote->told == told)
        return;
    remote->told = told;
    xlator_notify(remote->xl, told == TOLD_UP ? EVENT_CHILD_UP : EVENT_CHILD_DOWN, NULL);
}

/* The brick has a disk again, or lost it. */
static void follow_child(struct remote *remote, uint32_t generation, bool is_down)
{
    if (is_down)
        log_error(remote->xl, 0,
                  "the brick at %s is down (see its log): calls wait for %u s and then fail",
                  rpc_client_peer(remote->rpc),
                  (unsigned)(patience_of(remote) / NS_PER_S));
    else if (!remote->generation && begin_serving(remote, generation) < 0)
        return; /* the connection ended */
    tell(remote, is_down ? TOLD_DOWN : TOLD_UP);
}

/* Until the connection ends, or the brick was down for too long: passes on what the brick says of
 * its state. */
static void serve(struct remote *remote, uint32_t generation)
{
    uint64_t until_ns = 0;
    int ret = 0;
    hold_begin(&remote->mutex);
    while (ret == 0 && rpc_client_generation(remote->rpc) == generation && !remote->is_stopping) {
        bool is_down = remote->child_is_down;
        if (remote->told != (is_down ? TOLD_DOWN : TOLD_UP) || (!is_down && !remote->generation)) {
            remote_unhold(remote);
            until_ns = env_now_ns() + PATIENCE_NS;
            follow_child(remote, generation, is_down);
            hold_begin(&remote->mutex);
        } else if (is_down) {
            ret = fcond_wait_until(&remote->changed, &remote->mutex, "brick's disk", until_ns);
        } else if (remote_key_is_pending_locked(remote)) {
            remote_key_watch_locked(remote);
        } else {
            fcond_wait(&remote->changed, &remote->mutex, "brick");
        }
    }
    remote_unhold(remote);
    rpc_client_disconnect(remote->rpc); /* ends what is in flight to a dead disk */
}

/* Certificates and peers that speak something else do not mend themselves: who is about to mount
 * hears of it now. */
static void report_fault(struct remote *remote, const struct remote_target *target,
                               const char *why)
{
    /* With a key, one server that is ending or out of date does not fail the mount. */
    bool is_first = remote->handshakes == 0 && !remote->has_key;
    log_error(remote->xl, 0, "cannot use %s for brick %s: %s%s",
              rpc_client_peer(remote->rpc), target->subvolume, why,
              is_first ? "" : "; trying again");
    if (is_first)
        xlator_notify(remote->xl, EVENT_AUTH_FAILED, NULL);
}

/* What nobody has logged yet. */
static void report_failure(struct remote *remote, const struct remote_target *target, int ret)
{
    char why[TLS_WHY_SIZE];
    rpc_client_why(remote->rpc, why);
    if (ret == remote->last_failure || ret == -ECANCELED)
        return;
    remote->last_failure = ret;
    if (why[0])
        report_fault(remote, target, why);
    else if (ret == -ENOENT)
        log_error(remote->xl, 0, "cannot resolve host %s of brick %s: trying again",
                  target_host(target), target->subvolume);
    else
        log_error(remote->xl, ret, "cannot connect to brick %s of %s: trying again",
                  target->subvolume, target_host(target));
}

static int attempt(struct remote *remote, uint32_t *ret_generation)
{
    struct remote_target target;
    hold_begin(&remote->mutex);
    int ret = remote_target_copy(&target, &remote->target);
    remote->has_moved = false;
    remote_unhold(remote);
    if (ret < 0)
        return ret;
    remote_key_choose(remote, &target);
    ret = handshake(remote, &target, ret_generation);
    if (ret < 0)
        report_failure(remote, &target, ret);
    else
        remote->last_failure = 0;
    remote_target_fini(&target);
    return ret;
}

/* true: it is time to end. */
static bool wait_a_little(struct remote *remote, uint64_t ns)
{
    uint64_t until_ns = env_now_ns() + ns;
    HOLD(&remote->mutex);
    while (ns && !remote->is_stopping &&
           fcond_wait_until(&remote->changed, &remote->mutex, "reconnect", until_ns) == 0)
        ;
    return remote->is_stopping;
}

static bool is_stopping(struct remote *remote)
{
    HOLD(&remote->mutex);
    return remote->is_stopping;
}

/* One connection's life. Returns how long to wait before the next: the first loss, and that of a
 * connection that lasted, is mended at once; who keeps losing connections has to slow down. */
static uint64_t live(struct remote *remote, unsigned *failures)
{
    uint64_t begin_ns = env_now_ns();
    uint32_t generation = 0;
    int ret = attempt(remote, &generation);
    if (ret == 0) {
        serve(remote, generation);
        if (!is_stopping(remote)) {
            guards_count(GUARD_BRICK_DISCONNECTED);
            log_warn(remote->xl, 0, "disconnected from %s: reconnecting",
                     rpc_client_peer(remote->rpc));
        }
        if (env_now_ns() - begin_ns >= LASTING_NS)
            *failures = 0;
    } else if (*failures == 0) {
        *failures = 1;
    }
    tell(remote, TOLD_DOWN);
    uint64_t wait_ns = back_off_ns[*failures];
    *failures = MIN(*failures + 1, (unsigned)ARRAY_SIZE(back_off_ns) - 1);
    return ret == -ETIMEDOUT ? MIN(wait_ns, back_off_ns[1]) : wait_ns; /* that was long enough */
}

void remote_connector(void *arg)
{
    struct remote *remote = arg;
    unsigned failures = 0;
    while (!is_stopping(remote)) {
        remote->retry_ns = live(remote, &failures);
        if (wait_a_little(remote, remote->retry_ns))
            break;
    }
    rpc_client_disconnect_wait(remote->rpc);
    HOLD(&remote->mutex);
    assert(remote->connector_runs);
    remote->connector_runs = false;
    fcond_wake_all(&remote->changed);
}

/* --- the RPC layer's hooks -------------------------------------------------------------------- */

void remote_disconnected(struct rpc_client *rpc)
{
    struct remote *remote = rpc_client_arg(rpc);
    HOLD(&remote->mutex);
    stop_serving_locked(remote);
    bulk_channel_reset(&remote->bulk.channel);
}

uint32_t remote_connection(const struct xlator *xl)
{
    return ((const struct remote *)xl->state)->generation;
}

struct xlator_link remote_link(struct xlator *xl)
{
    const struct remote *remote = xl->state;
    struct visit visit = remote_visit(remote);
    return (struct xlator_link){ .connection = visit.generation, .boot = visit.boot,
                                 .boot_digest = remote->boot_digest,
                                 .is_mortar = remote->has_session,
                                 .runs_compounds = remote->has_session,
                                 .is_local = remote->is_same_host,
                                 .vouching = remote->vouching,
                                 .limits_reads = remote->bulk.reads.full_bytes > 0,
                                 .awaits_room = remote->awaits_room_until_ns &&
                                                env_now_ns() < remote->awaits_room_until_ns,
                                 .is_in_grace = cache_is_in_grace(remote->cache) };
}

static void tell_upcall(struct remote *remote, uint32_t procedure, struct reader *body)
{
    struct upcall upcall;
    int ret = upcall_read(body, procedure, &upcall);

    if (ret == 0 && upcall.contention && strcmp(upcall.domain, WIDE_KEY) == 0) {
        HOLD(&remote->mutex);
        wide_locks_end_locked(remote, &upcall.gfid, NULL);
    } else if (ret == 0 && upcall.contention && strcmp(upcall.domain, ROOM_WAIT_KEY) == 0) {
        remote->awaits_room_until_ns = env_now_ns() + ROOM_NOTICE_TERM_S * NS_PER_S;
    } else if (ret == 0 && upcall.contention && strcmp(upcall.domain, CHECK_LOCKS_KEY) == 0) {
        remote_doubt_locks(remote);
    } else if (ret == 0) {
        xlator_notify(remote->xl, EVENT_UPCALL, &upcall);
    } else if (ret == -EOPNOTSUPP) {
        log_debug(remote->xl, 0, "ignoring the brick's callback %u", procedure);
    } else {
        log_warn(remote->xl, ret, "the brick's callback %u is malformed", procedure);
    }
}

void remote_callback(struct rpc_client *rpc, const struct rpc_header *header, struct reader *body)
{
    struct remote *remote = rpc_client_arg(rpc);
    if (header->program == CACHE_PROGRAM)
        cache_callback(remote->cache, header->procedure, body);
    if (header->program == TOPOLOGY_PROGRAM && header->procedure == TOPOLOGY_NOTICE)
        remote_epoch_ends(remote, body);
    if (header->program == TOPOLOGY_PROGRAM && header->procedure == TOPOLOGY_PAUSE)
        remote_pause_request(remote, body);
    if (header->program != RPC_CALLBACK_PROGRAM)
        return;
    if (header->procedure == CALLBACK_CHILD_UP || header->procedure == CALLBACK_CHILD_DOWN)
        set_child_state(remote, header->procedure == CALLBACK_CHILD_DOWN);
    else
        tell_upcall(remote, header->procedure, body);
}
