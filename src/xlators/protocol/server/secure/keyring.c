/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* New rules are published before connections are closed, so a handshake that has read the old ones
 * is closed too. Only keyring_configure changes them, which therefore reads without the mutex. */
#include "xlators/protocol/server/secure/keyring.h"

#include <stdio.h>

#include "xlators/protocol/server/session.h"

void keyring_init(struct keyring *keyring)
{
    pthread_mutex_init(&keyring->mutex, NULL);
}

void keyring_fini(struct keyring *keyring)
{
    option_set_fini(&keyring->rules.keys);
    pthread_mutex_destroy(&keyring->mutex);
}

/* NULL: refused. POOL_KEY_SERVER: unrestricted. */
static const char *grants_of(const struct keyring_rules *rules, const char *key)
{
    if (rules->state < (key ? POOL_PERMISSIVE : POOL_ENFORCED))
        return POOL_KEY_SERVER;
    return key ? option_set_get(&rules->keys, key) : NULL;
}

static bool grant_of(const char *grants, const struct session *session, struct grant *ret_grant)
{
    return grant_choose(grants, session->subdir_path ?: "/", ret_grant);
}

/* A bulk connection has no rights of its own. Any other without a session may be in a handshake. */
static bool keeps_rights(struct rpc_conn *conn, const char *grants)
{
    const struct session *session = rpc_conn_user(conn);
    struct grant grant;

    if (!session)
        return rpc_conn_role(conn) != 0;
    return grant_of(grants, session, &grant) &&
           session->rights.is_read_only == grant.is_read_only &&
           session->rights.squashes_root == grant.squashes_root &&
           session->rights.is_confined == (strcmp(grant.directory, "/") != 0);
}

struct review {
    const struct keyring_rules *before, *now;
    bool is_on_lane; /* of the connection, where its session can be read */
};

static void connection_review(struct rpc_conn *conn, void *arg)
{
    const struct review *review = arg;
    const char *key = rpc_conn_key(conn);
    const char *before = grants_of(review->before, key), *now = grants_of(review->now, key);

    if (!before || (now && (strcmp(now, POOL_KEY_SERVER) == 0 || strcmp(before, now) == 0)))
        return;
    if (!now || strcmp(before, POOL_KEY_SERVER) == 0 || !review->is_on_lane ||
        !keeps_rights(conn, now))
        rpc_conn_close(conn);
}

static void connections_review(struct server *server, const struct keyring_rules *before)
{
    struct review review = { before, &server->keyring.rules, .is_on_lane = true };

    if (rpc_server_visit(server->rpc, connection_review, &review) == 0)
        return;
    review.is_on_lane = false;
    rpc_server_each(server->rpc, connection_review, &review);
}

static bool has_lost_access(const struct session *session)
{
    const struct server *server = session->server->state;
    const char *grants = grants_of(&server->keyring.rules, session->rights.key);
    struct grant grant;

    return session->rights.key[0] && strcmp(grants ?: "", POOL_KEY_SERVER) != 0 &&
           !grant_of(grants, session, &grant);
}

static void rules_exchange(struct keyring *keyring, struct keyring_rules *rules)
{
    HOLD(&keyring->mutex);
    const struct option_set keys = keyring->rules.keys;

    keyring->rules.keys = rules->keys;
    rules->keys = keys;
    rules->state = atomic_exchange(&keyring->rules.state, rules->state);
}

int keyring_configure(struct xlator *xl, const struct option_set *set)
{
    struct server *server = xl->state;
    struct keyring_rules rules = { .state = pool_state_parse(
                                       option_set_get(set, POOL_STATE_OPTION)) };
    const size_t prefix = strlen(POOL_KEY_PREFIX);
    int ret = 0;

    for (unsigned i = 0; i < set->count && ret == 0; i++)
        if (strncmp(set->pairs[i].key, POOL_KEY_PREFIX, prefix) == 0)
            ret = option_set_put(&rules.keys, set->pairs[i].key + prefix, set->pairs[i].value);
    if (ret == 0)
        rules_exchange(&server->keyring, &rules);
    if (ret == 0 && server->keyring.rules.state >= POOL_PERMISSIVE) {
        sessions_evict(xl, has_lost_access);
        connections_review(server, &rules);
    }
    option_set_fini(&rules.keys);
    return ret;
}

bool keyring_knows(const struct keyring *keyring, const struct rpc_conn *conn)
{
    return keyring->rules.state >= POOL_PERMISSIVE && rpc_conn_key(conn);
}

const char *keyring_admit(struct keyring *keyring, const struct rpc_conn *conn,
                          const char *directory, struct rights *ret_rights)
{
    const char *key = rpc_conn_key(conn);
    struct grant grant;

    HOLD(&keyring->mutex);
    const char *grants = grants_of(&keyring->rules, key);
    *ret_rights = (struct rights){ 0 };
    snprintf(ret_rights->key, sizeof(ret_rights->key), "%s", key ?: "");
    if (!grants)
        return key ? "this client's key has no access to the volume: see 'gluster client list'"
                   : REFUSAL_NO_KEY;
    if (strcmp(grants, POOL_KEY_SERVER) == 0)
        return NULL;
    if (!grant_choose(grants, directory, &grant))
        return "this client may mount only its own directories: see 'gluster client list'";
    ret_rights->is_client = true;
    ret_rights->is_read_only = grant.is_read_only;
    ret_rights->squashes_root = grant.squashes_root;
    ret_rights->is_confined = strcmp(grant.directory, "/") != 0;
    return NULL;
}
