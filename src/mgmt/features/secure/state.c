/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `pool secure` and its verbs. */
#include <errno.h>

#include "mgmt/command/all_servers.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/records/served.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/secure/records.h"
#include "mgmt/volgen/nfs_service.h"
#include "rpc/json_fields.h"

/* --- checks ----------------------------------------------------------------------------------- */

json_t *secure_check_here(const json_t *request, void *arg)
{
    AUTO(tls_config) tls = NULL;

    (void)request, (void)arg;
    return json_pack("{s:i, s:b, s:i}", "ret", 0, "own-certificates",
                     tls_management_config(&tls) < 0 || tls, "identity-errno",
                     -secure_identity_error());
}

static int servers_check(struct change *change)
{
    const int ret = all_servers_check(change, "a secured pool");

    if (ret < 0)
        return ret;
    json_auto_t *replies = servers_call(change->glusterd, NULL,
                                        json_pack("{s:s}", "command", "secure-check"),
                                        env_now_ns() + ASK_LIMIT_S * NS_PER_S);
    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *reply = json_array_get(replies, i);
        const int error = (int)field_number(reply, "identity-errno");
        if (command_truth(reply, "own-certificates"))
            return refuse(change,
                          "Server %s uses your own certificates: it has "
                          "/var/lib/glusterd/secure-access",
                          field_text(reply, "host"));
        if (error)
            return refuse(change, "Server %s cannot store its certificate: %s",
                          field_text(reply, "host"), strerror(error));
    }
    return 0;
}

static int readiness_check(struct change *change)
{
    int ret = servers_check(change);

    for (unsigned i = 0; i < change->next->volume_count && ret == 0; i++)
        ret = secure_volume_check(change, change->next->volumes[i]);
    return ret;
}

/* --- the verbs -------------------------------------------------------------------------------- */

static int create_prepare(struct change *change)
{
    if (secure_state(change->next) != POOL_OPEN)
        return 0;
    const int ret = authority_create(change->next) ?: secure_state_put(change->next, POOL_OFF);
    return ret ?: readiness_check(change);
}

static int state_change(struct change *change, enum pool_state least, enum pool_state next)
{
    if (secure_state(change->next) < least)
        return refuse(change, "The pool is not secured. Run 'gluster pool secure' first");
    return secure_state_put(change->next, next);
}

static int start_prepare(struct change *change)
{
    const enum pool_state next = change->next->volume_count ? POOL_PERMISSIVE : POOL_ENFORCED;

    if (secure_state(change->next) > POOL_OFF)
        return 0;
    for (unsigned i = 0; i < change->next->volume_count; i++)
        if (change->next->volumes[i]->transport != TRANSPORT_TCP)
            change_note(change,
                        "Warning: RDMA has no TLS. Clients of volume %s that have a key use TCP.",
                        change->next->volumes[i]->name);
    return readiness_check(change) ?: state_change(change, POOL_OFF, next);
}

static bool is_keyless(const json_t *program, const void *arg)
{
    (void)arg;
    return command_truth(program, "keyless");
}

static int enforce_prepare(struct change *change)
{
    int ret = state_change(change, POOL_PERMISSIVE, POOL_ENFORCED);

    if (ret < 0 || command_truth(change->request, "force"))
        return ret;
    /* Or it would miss their clients. */
    ret = all_servers_check(change, "enforcing without force");
    json_auto_t *keyless = ret < 0 ? NULL : programs_await_none(change->glusterd, is_keyless, NULL);
    if (!keyless)
        return ret;
    return refuse(change,
                  "These clients use no key, and would be shut out:%s\nLet their hosts "
                  "join ('gluster client add'), or add 'force'",
                  json_string_value(keyless));
}

static int relax_prepare(struct change *change)
{
    return state_change(change, POOL_PERMISSIVE, POOL_PERMISSIVE);
}

static int off_prepare(struct change *change)
{
    return secure_state(change->next) == POOL_OPEN ? 0 : secure_state_put(change->next, POOL_OFF);
}

static int reset_prepare(struct change *change)
{
    if (secure_state(change->next) > POOL_OFF)
        return refuse(change, "The pool is secured. Run 'gluster pool secure off' first");
    return secure_records_drop(change->next, field_is(change->request, "verb", "reset-keys"));
}

/* Does nothing unless keys are enforced. */
static int open_prepare(struct change *change)
{
    return secure_state(change->next) == POOL_ENFORCED ? relax_prepare(change) : 0;
}

/* Where there are two steps, bricks accept the new kind of connection before clients use it. */
static const struct verb {
    const char *name;
    change_fn *steps[3];
} verbs[] = {
    { "", { create_prepare, start_prepare } },
    { "enforce", { enforce_prepare } },
    { "relax", { relax_prepare } },
    { "off", { open_prepare, off_prepare } },
    { "reset", { reset_prepare } },
    { "reset-keys", { reset_prepare } },
    { "status", { NULL } },
};

static int verb_run(struct change *change, const struct verb *verb)
{
    for (change_fn *const *step = verb->steps; *step; step++) {
        const int ret = change_run(change, *step);
        if (ret < 0)
            return ret;
        change_await_rules(change, NULL);
    }
    return 0;
}

json_t *pool_secure(const json_t *request, void *arg)
{
    CHANGE change = change_of(arg, request, NULL);
    bool serves_nfs = false;
    size_t verb = 0;

    while (verb < ARRAY_SIZE(verbs) && !field_is(request, "verb", verbs[verb].name))
        verb++;
    const int ret = verb < ARRAY_SIZE(verbs) ? verb_run(&change, &verbs[verb])
                                             : refuse(&change, "Unknown verb");
    json_t *reply = change_answer(&change, ret);
    if (ret < 0)
        return reply;
    AUTO(config) config = pool_get(change.glusterd->pool);
    for (unsigned i = 0; i < config->volume_count; i++)
        serves_nfs |= nfs_service_is_wanted(config, config->volumes[i]);
    change_note_unreached(&change, "Bricks that still run there keep the old rules", reply);
    field_put(reply, "state", json_string(pool_state_name(secure_state(config))));
    field_put(reply, "authority", json_string(authority_id(config)));
    field_put(reply, "nfs", json_boolean(serves_nfs));
    return reply;
}
