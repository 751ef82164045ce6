/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps: this server's identity, which its bricks, daemons and mounts use. Files that are current
 *        are not written, so a start needs no free space. A pool without authority has no timer. */
#include <errno.h>
#include <stdio.h>

#include "mgmt/base/alarm.h"
#include "mgmt/features/secure/records.h"
#include "mgmt/pool/peer_key.h"
#include "mgmt/process/brick_process.h"
#include "rpc/secure/certificate.h"
#include "rpc/secure/identity.h"

enum {
    LOOK_S = 3600,
    RETRY_S = 10,
};

static struct {
    struct glusterd *glusterd;
    struct rpc_server *listener; /* NULL: stopped */
    struct fmutex mutex;
    struct alarm alarm;
    bool has_files, uses_files;
    int error;
} own;

static bool file_is(const char *directory, const char *name, const char *text)
{
    AUTO_FREE char *stored = identity_file_read(directory, name);

    return stored && strcmp(stored, text) == 0;
}

static bool certificate_is_current(const char *directory)
{
    AUTO_FREE char *text = identity_file_read(directory, IDENTITY_CERTIFICATE);
    struct certificate_facts facts;

    return certificate_inspect(text, &facts) == 0 && !facts.is_due &&
           strcmp(facts.key, pool_key(own.glusterd->pool)) == 0;
}

/* The authority comes last, so that an interrupted change of it is repeated. */
static int files_write(const struct config *config, const char *directory)
{
    AUTO_FREE char *member = identity_file_read(own.glusterd->paths.work_dir, PEER_KEY_FILE);
    AUTO_FREE char *names = secure_server_names(config, false);
    AUTO_FREE char *authority = authority_certificate(config);

    if (!member || !names || !authority)
        return -ENOKEY;
    json_auto_t *headed = json_sprintf("%s%s\n%s", authority_id(config), names, authority);
    if (!headed)
        return -ENOMEM;
    if (file_is(directory, IDENTITY_AUTHORITY, json_string_value(headed)) &&
        file_is(directory, IDENTITY_KEY, member) && certificate_is_current(directory))
        return 0;
    AUTO_FREE char *certificate = authority_sign(config, NULL, member);
    int ret = certificate ? directory_make(directory) : -ENOKEY;
    ret = ret ?: identity_file_write(directory, IDENTITY_KEY, member);
    ret = ret ?: identity_file_write(directory, IDENTITY_CERTIFICATE, certificate);
    return ret ?: identity_file_write(directory, IDENTITY_AUTHORITY, json_string_value(headed));
}

/* While the pool is not secured, secure-access comes first. */
static int listener_configure(enum pool_state state)
{
    AUTO(tls_config) tls = NULL;

    if (state == POOL_OPEN && !own.uses_files)
        return 0;
    const int ret = state < POOL_PERMISSIVE ? tls_management_config(&tls) : 0;
    if (ret < 0 || (!tls && state != POOL_OPEN && !(tls = identity_tls_of_server())))
        return ret ?: -ENOMEM;
    own.uses_files = state != POOL_OPEN;
    rpc_server_set_tls(own.listener, tls);
    return 0;
}

static void update_locked(const struct config *config)
{
    const bool is_wanted = authority_id(config);
    char directory[PATH_MAX];

    if (!own.listener || (!is_wanted && !own.has_files))
        return;
    snprintf(directory, sizeof(directory), "%s/" IDENTITY_SERVER, identities_directory());
    int ret = is_wanted ? files_write(config, directory) : identity_remove(directory);
    ret = listener_configure(secure_state(config)) ?: ret;
    if (ret < 0 && ret != own.error)
        log_error("management", ret, "cannot update this server's certificate in %s", directory);
    own.error = ret;
    own.has_files = is_wanted;
}

static void update(void)
{
    FLOCK(&own.mutex);
    AUTO(config) config = pool_get(own.glusterd->pool);

    update_locked(config);
}

static uint64_t next_look_ns(void)
{
    return own.has_files ? env_now_ns() + (own.error ? RETRY_S : LOOK_S) * NS_PER_S : UINT64_MAX;
}

static void renewal_run(void *arg)
{
    (void)arg;
    for (uint64_t due_ns; alarm_wait(&own.alarm, due_ns = next_look_ns());)
        if (env_now_ns() >= due_ns)
            update();
}

int secure_start(struct glusterd *glusterd, struct rpc_server *listener)
{
    fmutex_init(&own.mutex);
    suspensions_load(glusterd);
    own.glusterd = glusterd;
    own.listener = listener;
    own.has_files = true; /* perhaps, from a pool that it has left */
    const int ret = alarm_start(&own.alarm, "certificate", renewal_run, NULL);
    update();
    alarm_ring(&own.alarm);
    return ret;
}

void secure_follow(const struct config *now)
{
    if (!own.listener)
        return;
    FLOCK(&own.mutex);
    update_locked(now);
    if (own.listener)
        alarm_ring(&own.alarm);
}

void secure_stop(void)
{
    if (!own.listener)
        return;
    {
        FLOCK(&own.mutex);
        own.listener = NULL;
    }
    alarm_stop(&own.alarm);
}

int secure_identity_error(void)
{
    return own.has_files ? own.error : 0;
}
