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
};

struct join {
    const struct join_request *request;
    char home[PATH_MAX], draft[PATH_MAX + sizeof(DRAFT)];
    json_t *authority, *welcome; /* the two replies */
    bool may_be_listed;          /* the draft's key */
};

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
static int server_ask(const struct join_request *request, struct tls_config *tls, json_t *command,
                      json_t **ret_reply)
{
    json_auto_t *owned = command;
    AUTO(rpc_client) client = NULL;
    char why[TLS_WHY_SIZE];

    if (!tls || !owned ||
        rpc_client_new(&(struct rpc_client_config){ .name = "join" }, &client) < 0)
        return join_fail("%s", strerror(ENOMEM));
    rpc_client_set_tls(client, tls);
    int ret = rpc_connect_host(client, request->server, request->port, AF_UNSPEC, RPC_BIND_LOW,
                               env_now_ns() + CONNECT_LIMIT_S * NS_PER_S);
    rpc_client_why(client, why);
    if (ret == -EPROTO)
        return join_fail("%s is not a server of a secured pool", request->server);
    if (ret == -ENOENT || ret == -ENONET)
        return join_fail("cannot resolve the name %s", request->server);
    if (ret < 0)
        return join_fail("cannot connect to glusterd on %s: %s", request->server,
                         why[0] ? why : strerror(-ret));
    ret = command_call(client, owned, env_now_ns() + REPLY_LIMIT_S * NS_PER_S, ret_reply);
    if (ret < 0)
        return join_fail("%s did not reply: %s. Try again with the same token", request->server,
                         strerror(-ret));
    if (command_number(*ret_reply, "ret", -1) != 0)
        return join_fail("%s refuses: %s", request->server, field_text(*ret_reply, "message"));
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

    if (own && key)
        tls = tls_config_new_pool(json_string_value(own), json_string_value(key), NULL);
    if (server_ask(request, tls, json_pack("{s:s}", "command", "authority"), &join->authority))
        return 1;
    const char *certificate = field_text(join->authority, "certificate");
    if (certificate_inspect(certificate, &facts) < 0 ||
        strncmp(facts.key, request->authority, AUTHORITY_ID_SIZE - 1) != 0)
        return join_fail("the token is for another pool than that of %s", request->server);
    const int ret = identity_file_write(join->draft, IDENTITY_AUTHORITY, certificate);
    return ret < 0 ? join_fail("cannot write to %s: %s", join->home, strerror(-ret)) : 0;
}

static int token_redeem(struct join *join)
{
    AUTO_FREE char *own = identity_file_read(join->draft, IDENTITY_CERTIFICATE);
    AUTO_FREE char *old = identity_file_read(join->home, IDENTITY_CERTIFICATE);
    AUTO(tls_config) tls = identity_tls_at(join->draft);
    struct certificate_facts former;

    join->may_be_listed = true;
    return server_ask(join->request, tls,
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
                                       is_loopback(request->server) ? "-" : request->server,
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
    const int status = authority_fetch(&join) || token_redeem(&join) || files_publish(&join);
    /* What cannot be removed is reused by the next join. */
    if ((status == 0 || !join.may_be_listed) && identity_remove(join.draft) == 0 &&
        !request->directory)
        (void)!env_unlinkat(AT_FDCWD, join.home, AT_REMOVEDIR); /* only an empty one */
    json_decref(join.authority);
    json_decref(join.welcome);
    return status;
}

int leave_run(const char *server)
{
    AUTO(identity_dir) list = identities_list();
    unsigned count = 0;

    for (const struct identity_dir *identity = list; identity; identity = identity->next) {
        if (identity->is_server ||
            (!identity_names_server(identity, is_loopback(server) ? "-" : server) &&
             strcmp(identity->authority, server) != 0))
            continue;
        const int ret = identity_remove(identity->path);
        if (ret < 0)
            return join_fail("cannot remove %s: %s", identity->path, strerror(-ret));
        printf("Removed the key in %s.\n", identity->path);
        count++;
    }
    return count ? 0 : join_fail("no readable key in %s is for %s", identities_directory(), server);
}
