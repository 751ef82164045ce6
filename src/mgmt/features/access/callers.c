/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a caller on glusterd's TCP port may read: the configuration of volumes that it may mount.
 * The bricks decide for themselves, so a mistake here gives away no file. */
#include <errno.h>

#include "core/log.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/access/access.h"
#include "mgmt/features/secure/records.h"
#include "mgmt/process/local_user.h"
#include "rpc/json_fields.h"

#define NOT_ADMITTED                                                                               \
    "This host or user may not mount every volume that the command shows. Run it as root on a "    \
    "server, or admit the host there with 'gluster volume allow'"

static bool has_key_for(struct glusterd *glusterd, const struct config *config,
                        struct rpc_conn *conn, const struct volume *volume)
{
    const char *key = rpc_conn_key(conn);
    struct client_record client;

    if (!key || secure_state(config) < POOL_PERMISSIVE)
        return false;
    return secure_key_is_servers(glusterd, config, key) ||
           (client_by_key(config, key, &client) && client_grants(config, client.name, volume));
}

/* --- volfiles --------------------------------------------------------------------------------- */

/* GlusterFS's clients ask from a high port whoever runs them. Only a brick sees a certificate. */
static enum admission admission_of(struct glusterd *glusterd, const struct config *config,
                                   const struct volume *volume, const struct volfile_caller *caller)
{
    AUTO_FREE char *servers = access_servers(config, volume);
    const struct admission_rules rules = access_rules(volume, servers);
    const bool has_key = has_key_for(glusterd, config, caller->conn, volume);
    const bool has_certificate = caller->id && volume_has(volume, "server.ssl") &&
                                 volume_option(volume, "auth.ssl-allow");

    return admission_decide(&rules, &(struct admission_caller){
                                        .peer = rpc_conn_address(caller->conn),
                                        .is_host_known = has_certificate ||
                                                         (has_key && access_keys_suffice(volume)),
                                        .is_user_known = has_key || caller->is_glusterfs,
                                    });
}

static struct refusal refusal_for(struct glusterd *glusterd, const struct config *config,
                                  const struct volume *volume, struct rpc_conn *conn,
                                  enum admission admission)
{
    struct refusal refusal = refusal_from(admission == REFUSED_USER ? REFUSAL_USER : REFUSAL_HOST,
                                          volume->name, rpc_conn_address(conn));

    if (admission == ADMISSION_UNRESOLVED)
        refusal.reason = REFUSAL_UNRESOLVED;
    if ((admission == REFUSED_USER || !*refusal.address) && secure_state(config) != POOL_ENFORCED &&
        local_user_name(glusterd, conn, refusal.user, sizeof(refusal.user)) == 0)
        refusal.reason = REFUSAL_SERVER_USER;
    return refusal;
}

/* Returns 0, or an error with the caller's `why`. */
static int volfile_permit(struct glusterd *glusterd, struct volfile_caller *caller,
                          struct refusal *ret_refusal)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = secure_volume_of(config, caller->id);
    const enum admission admission = !volume || caller->has_login
                                         ? ADMITTED
                                         : admission_of(glusterd, config, volume, caller);

    if (admission == ADMITTED)
        return 0;
    *ret_refusal = refusal_for(glusterd, config, volume, caller->conn, admission);
    refusal_explain(ret_refusal, caller->why, sizeof(caller->why));
    return admission == ADMISSION_UNRESOLVED ? -EAGAIN : -EACCES;
}

int access_admit(struct glusterd *glusterd, struct volfile_caller *caller)
{
    struct refusal refusal;
    const int ret = volfile_permit(glusterd, caller, &refusal);

    if (ret < 0 && refusals_note(&glusterd->refusals, &refusal))
        log_warn("management", 0, "%s", caller->why);
    return ret;
}

/* --- commands --------------------------------------------------------------------------------- */

static bool may_mount(struct glusterd *glusterd, const struct config *config,
                      const struct volume *volume, struct rpc_conn *conn)
{
    return admission_of(glusterd, config, volume, &(struct volfile_caller){ .conn = conn }) ==
           ADMITTED;
}

static bool is_root_of_peer(const struct config *config, struct rpc_conn *conn)
{
    AUTO_FREE char *servers = access_servers(config, &(struct volume){ 0 });

    return admission_decide(&(struct admission_rules){ .servers = servers },
                            &(struct admission_caller){ .peer = rpc_conn_address(conn) }) ==
           ADMITTED;
}

static bool may_read_all(struct glusterd *glusterd, const struct config *config,
                         struct rpc_conn *conn)
{
    unsigned admitted = 0;

    while (admitted < config->volume_count &&
           may_mount(glusterd, config, config->volumes[admitted], conn))
        admitted++;
    return (admitted > 0 && admitted == config->volume_count) ||
           secure_key_is_servers(glusterd, config, rpc_conn_key(conn)) ||
           local_user_has_login(glusterd, conn) || is_root_of_peer(config, conn);
}

/* The one volume about which the reply tells, or NULL. */
static const struct volume *subject_of(const struct config *config, const json_t *request)
{
    if (field_is(request, "command", "getspec"))
        return secure_volume_of(config, field_text(request, "key"));
    if (option_list_has("volume-info,volume-status,volume-get", field_text(request, "command")))
        return config_volume(config, field_text(request, "volume"));
    return NULL;
}

/* A mount asks with `getspec` why it has got no volfile. */
static json_t *refusal_reply(struct glusterd *glusterd, struct rpc_conn *conn,
                             const json_t *request)
{
    json_t *reply = command_error(-1, EACCES, NOT_ADMITTED);
    struct volfile_caller caller = { .conn = conn, .id = field_text(request, "key") };
    struct refusal refusal;

    if (field_is(request, "command", "getspec") && volfile_permit(glusterd, &caller, &refusal) < 0)
        field_put(reply, "hint", json_string(caller.why));
    return reply;
}

bool access_screen(struct glusterd *glusterd, struct rpc_conn *conn, const json_t *request,
                   json_t **ret_reply)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = subject_of(config, request);

    if (field_is(request, "command", "volume-options") ||
        (volume && may_mount(glusterd, config, volume, conn)) ||
        may_read_all(glusterd, config, conn))
        return false;
    *ret_reply = refusal_reply(glusterd, conn, request);
    return true;
}
