/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The new key waits in a subdirectory until the pool has listed it. A join that was interrupted
 * finds it there, and then needs no token. */
#include "join/join.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>

#include "rpc/json_fields.h"
#include "rpc/mgmt.h"
#include "rpc/secure/certificate.h"
#include "rpc/secure/identity.h"

#define DRAFT "/joining"

enum {
    CONNECT_LIMIT_S = 10,
    REPLY_LIMIT_S = 120,
    NAME_SIZE = 256,
};

struct join {
    const struct join_request *request;
    char server[NAME_SIZE]; /* the one that is being asked */
    char home[PATH_MAX], draft[PATH_MAX + sizeof(DRAFT)];
    json_t *authority, *welcome; /* the two replies */
    bool may_be_listed;          /* the draft's key */
};

/* Takes the first name off a list with commas or spaces. */
static bool name_next(const char **list, char ret_name[NAME_SIZE])
{
    *list += strspn(*list, ", ");
    const size_t length = strcspn(*list, ", ");
    snprintf(ret_name, NAME_SIZE, "%.*s", (int)length, *list);
    *list += length;
    return length > 0;
}

static int directories_make(char *path)
{
    for (char *end = strchrnul(path + 1, '/');; end = strchrnul(end + 1, '/')) {
        const char cut = *end;
        *end = '\0';
        const int ret = env_mkdirat(AT_FDCWD, path, 0755);
        *end = cut;
        if (!cut || (ret < 0 && ret != -EEXIST))
            return ret == -EEXIST ? 0 : ret;
    }
}

static int draft_make(struct join *join)
{
    AUTO_FREE char *key = identity_file_read(join->draft, IDENTITY_KEY);

    join->may_be_listed = key;
    key = key ?: private_key_generate();
    AUTO_FREE char *certificate = certificate_issue(
        &(struct certificate_order){ CERTIFICATE_CLIENT, "joining", .signing_key = key });
    int ret = certificate ? directories_make(join->draft) : -ENOKEY;
    ret = ret ?: identity_file_write(join->draft, IDENTITY_KEY, key);
    ret = ret ?: identity_file_write(join->draft, IDENTITY_CERTIFICATE, certificate);
    return ret < 0 ? join_fail("cannot store a key in %s: %s", join->home, strerror(-ret)) : 0;
}

/* Takes the command. */
static int server_ask(const struct join *join, struct tls_config *tls, json_t *command,
                      json_t **ret_reply)
{
    json_auto_t *owned = command;
    AUTO(rpc_client) client = NULL;
    char why[TLS_WHY_SIZE];

    if (!tls || !owned ||
        rpc_client_new(&(struct rpc_client_config){ .name = "join" }, &client) < 0)
        return join_fail("%s", strerror(ENOMEM));
    rpc_client_set_tls(client, tls);
    int ret = rpc_connect_host(client, join->server, join->request->port, AF_UNSPEC, RPC_BIND_LOW,
                               env_now_ns() + CONNECT_LIMIT_S * NS_PER_S);
    rpc_client_why(client, why);
    if (ret == -EPROTO)
        return join_fail("%s is not a server of a secured pool", join->server);
    if (ret == -ENOENT || ret == -ENONET)
        return join_fail("cannot resolve the name %s", join->server);
    if (ret < 0)
        return join_fail("cannot connect to glusterd on %s: %s", join->server,
                         why[0] ? why : strerror(-ret));
    ret = command_call(client, owned, env_now_ns() + REPLY_LIMIT_S * NS_PER_S, ret_reply);
    if (ret < 0)
        return join_fail("%s did not reply: %s. Try again with the same token", join->server,
                         strerror(-ret));
    if (command_number(*ret_reply, "ret", -1) != 0)
        return join_fail("%s refuses: %s", join->server, field_text(*ret_reply, "message"));
    return 0;
}

/* Nothing secret is sent yet, because the server is not verified. */
static int authority_fetch(struct join *join)
{
    const struct join_request *request = join->request;
    json_auto_t *own = json_sprintf("%s/" IDENTITY_CERTIFICATE, join->draft);
    json_auto_t *key = json_sprintf("%s/" IDENTITY_KEY, join->draft);
    AUTO(tls_config) tls = NULL;
    struct certificate_facts facts;

    json_decref(TAKE(join->authority));
    if (own && key)
        tls = tls_config_new_pool(json_string_value(own), json_string_value(key), NULL);
    if (server_ask(join, tls, json_pack("{s:s}", "command", "authority"), &join->authority))
        return 1;
    const char *certificate = field_text(join->authority, "certificate");
    if (certificate_inspect(certificate, &facts) < 0 ||
        strncmp(facts.key, request->authority, AUTHORITY_ID_SIZE - 1) != 0)
        return join_fail("the token is for another pool than that of %s", join->server);
    const int ret = identity_file_write(join->draft, IDENTITY_AUTHORITY, certificate);
    return ret < 0 ? join_fail("cannot write to %s: %s", join->home, strerror(-ret)) : 0;
}

static int server_choose(struct join *join)
{
    for (const char *list = join->request->servers; name_next(&list, join->server);)
        if (authority_fetch(join) == 0)
            return 0;
    return 1;
}

static int token_redeem(struct join *join)
{
    AUTO_FREE char *own = identity_file_read(join->draft, IDENTITY_CERTIFICATE);
    AUTO_FREE char *old = identity_file_read(join->home, IDENTITY_CERTIFICATE);
    AUTO(tls_config) tls = identity_tls_at(join->draft);
    struct certificate_facts former;

    join->may_be_listed = true;
    return server_ask(join, tls,
                      json_pack("{s:s, s:s, s:s, s:s}", "command", "client-join", "certificate",
                                own, "token", join->request->token, "former",
                                certificate_inspect(old, &former) == 0 ? former.key : ""),
                      &join->welcome);
}

/* Whoever could read the old key can read the new one. */
static int key_publish(const struct join *join)
{
    static const char draft[] = "." DRAFT "/" IDENTITY_KEY;
    AUTO_FD home = env_openat(AT_FDCWD, join->home, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    struct stat st;

    if (home < 0)
        return home;
    if (env_fstatat(home, IDENTITY_KEY, &st, 0) < 0)
        st = (struct stat){ .st_uid = (uid_t)-1, .st_gid = (gid_t)-1, .st_mode = 0600 };
    if (join->request->group != (gid_t)-1) {
        st.st_gid = join->request->group;
        st.st_mode = 0640;
    }
    int ret = env_fchownat(home, draft, st.st_uid, st.st_gid, 0);
    ret = ret ?: env_fchmodat(home, draft, st.st_mode & 0666, 0);
    return ret ?: env_renameat2(home, draft, home, IDENTITY_KEY, 0) ?: env_fsync(home, false);
}

/* A server's own daemons use these names, whatever becomes of the authority. */
static bool is_loopback(const char *host)
{
    return strcmp(host, "localhost") == 0 || strcmp(host, "127.0.0.1") == 0 ||
           strcmp(host, "::1") == 0;
}

static int files_publish(const struct join *join)
{
    const struct join_request *request = join->request;
    json_auto_t *headed = json_sprintf("%s %s%s\n%s", request->authority,
                                       is_loopback(join->server) ? "-" : join->server,
                                       field_text(join->welcome, "servers"),
                                       field_text(join->authority, "certificate"));
    int ret = headed ? 0 : -ENOMEM;

    ret = ret ?: identity_file_write(join->home, IDENTITY_AUTHORITY, json_string_value(headed));
    ret = ret
              ?: identity_file_write(join->home, IDENTITY_CERTIFICATE,
                                     field_text(join->welcome, "certificate"));
    ret = ret ?: key_publish(join);
    if (ret < 0)
        return join_fail("cannot write to %s: %s. Try again with the same token", join->home,
                         strerror(-ret));
    printf("Joined as client %s. Its key is in %s.\n", field_text(join->welcome, "name"),
           join->home);
    return 0;
}

/* Whether it is a client's, and the list has one of its servers or its authority's ID. */
static bool is_for(const struct identity_dir *identity, const char *list)
{
    for (char name[NAME_SIZE]; !identity->is_server && name_next(&list, name);)
        if (identity_names_server(identity, is_loopback(name) ? "-" : name) ||
            strcmp(identity->authority, name) == 0)
            return true;
    return false;
}

static int key_remove(const struct identity_dir *identity)
{
    const int ret = identity_remove(identity->path);

    if (ret < 0)
        return join_fail("cannot remove %s: %s", identity->path, strerror(-ret));
    printf("Removed the key in %s.\n", identity->path);
    return 0;
}

/* Neither sign suffices alone: a server can move to another pool, and a pool can claim any ID. */
static int predecessors_remove(const struct join *join)
{
    AUTO(identity_dir) list = join->request->directory ? NULL : identities_list();
    int status = 0;

    for (const struct identity_dir *old = list; old; old = old->next) {
        const bool is_replaced = is_for(old, field_text(join->welcome, "replaces"));
        const bool shares_server = is_for(old, join->server) ||
                                   is_for(old, field_text(join->welcome, "servers"));
        if (strcmp(old->authority, join->request->authority) == 0)
            continue;
        if (is_replaced && shares_server)
            status |= key_remove(old);
        else if (is_replaced || shares_server)
            fprintf(stderr,
                    "Warning: this host still trusts an earlier authority of these servers. "
                    "Unless another pool uses it, run 'gluster-join --leave %s'.\n",
                    old->authority);
    }
    return status;
}

/* A directory that the user has named may hold certificates of another origin. */
static int home_check(const struct join *join)
{
    AUTO_FREE char *key = identity_file_read(join->home, IDENTITY_KEY);
    AUTO_FREE char *authority = identity_file_read(join->home, IDENTITY_AUTHORITY);

    if (!join->request->directory || (!key && !authority) ||
        strncmp(authority ?: "", join->request->authority, AUTHORITY_ID_SIZE - 1) == 0)
        return 0;
    return join_fail("%s has a key or certificates that are not from this pool: move them first",
                     join->home);
}

int join_run(const struct join_request *request)
{
    struct join join = { .request = request };

    if (request->directory)
        snprintf(join.home, sizeof(join.home), "%s", request->directory);
    else
        snprintf(join.home, sizeof(join.home), "%s/%s", identities_directory(), request->authority);
    snprintf(join.draft, sizeof(join.draft), "%s" DRAFT, join.home);
    if (home_check(&join) || draft_make(&join))
        return 1;
    const int status = server_choose(&join) || token_redeem(&join) || files_publish(&join) ||
                       predecessors_remove(&join);
    /* What cannot be removed is reused by the next join. */
    if ((status == 0 || !join.may_be_listed) && identity_remove(join.draft) == 0 &&
        !request->directory)
        (void)env_unlinkat(AT_FDCWD, join.home, AT_REMOVEDIR); /* only an empty one */
    json_decref(join.authority);
    json_decref(join.welcome);
    return status;
}

/* --- keys that this host has already ---------------------------------------------------------- */

typedef int key_fn(const struct join_request *request, const struct identity_dir *identity);

static int keys_each(const struct join_request *request, key_fn *act)
{
    AUTO(identity_dir) list = identities_list();
    unsigned count = 0;

    for (const struct identity_dir *identity = list; identity; identity = identity->next) {
        if (!is_for(identity, request->servers))
            continue;
        if (act(request, identity))
            return 1;
        count++;
    }
    return count ? 0
                 : join_fail("no readable key in %s is for %s", identities_directory(),
                             request->servers);
}

static int key_leave(const struct join_request *request, const struct identity_dir *identity)
{
    (void)request;
    return key_remove(identity);
}

int leave_run(const struct join_request *request)
{
    return keys_each(request, key_leave);
}

/* Repeating the join makes glusterd reconnect this host's programs that have had no key. */
static int key_share(const struct join_request *request, const struct identity_dir *identity)
{
    AUTO_FD home = env_openat(AT_FDCWD, identity->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    AUTO_FREE char *own = identity_file_read(identity->path, IDENTITY_CERTIFICATE);
    AUTO(tls_config) tls = identity_tls_at(identity->path);
    struct join join = { .request = request };
    int ret = home < 0 ? home : env_fchownat(home, IDENTITY_KEY, (uid_t)-1, request->group, 0);

    ret = ret ?: env_fchmodat(home, IDENTITY_KEY, 0640, 0);
    if (ret < 0)
        return join_fail("cannot change the key in %s: %s", identity->path, strerror(-ret));
    printf("The group can now use the key in %s.\n", identity->path);
    for (const char *list = request->servers; name_next(&list, join.server);) {
        json_auto_t *reply = NULL;
        if (server_ask(&join, tls,
                       json_pack("{s:s, s:s, s:s}", "command", "client-join", "certificate", own,
                                 "token", ""),
                       &reply) == 0)
            return 0;
    }
    return 1;
}

int share_run(const struct join_request *request)
{
    return keys_each(request, key_share);
}
