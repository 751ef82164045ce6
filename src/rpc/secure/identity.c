/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "rpc/secure/identity.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <sys/file.h>

#include "core/small_file.h"
#include "rpc/json_fields.h"
#include "rpc/mgmt.h"
#include "rpc/secure/certificate.h"

enum {
    FILE_BYTES_MAX = 512 << 10, /* the names of the largest pool fit */
    LISTING_BYTES = 4096,
    RENEW_LIMIT_S = 5,
};

/* --- files ------------------------------------------------------------------------------------ */

const char *identities_directory(void)
{
    const char *directory = env_variable(IDENTITIES_VARIABLE);

    return directory && *directory ? directory : IDENTITIES_DEFAULT;
}

static char *path_join(const char *directory, const char *name)
{
    char *path;

    return asprintf(&path, "%s/%s", directory, name) < 0 ? NULL : path;
}

static int file_open(const char *directory, const char *name)
{
    AUTO_FREE char *path = path_join(directory, name);

    return path ? env_openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0) : -ENOMEM;
}

char *identity_file_read(const char *directory, const char *name)
{
    AUTO_FD fd = file_open(directory, name);
    struct stat st;

    if (fd < 0 || env_fstat(fd, &st) < 0 || st.st_size > FILE_BYTES_MAX)
        return NULL;
    AUTO_FREE char *text = calloc(1, (size_t)st.st_size + 1);
    const struct iovec iov = { text, (size_t)st.st_size };
    return text && env_preadv(fd, &iov, 1, 0) == st.st_size ? TAKE(text) : NULL;
}

struct writing {
    struct small_file file;
    int ret;
};

static void write_job(void *arg)
{
    struct writing *job = arg;

    job->ret = small_file_replace(&job->file)
                   ?: env_fchmodat(job->file.dir, job->file.path, job->file.mode, 0); /* umask */
}

int identity_file_write(const char *directory, const char *name, const char *text)
{
    AUTO_FD dir = file_open(directory, ".");
    struct writing job = { .file = { dir, name, text, strlen(text),
                                     .mode = strcmp(name, IDENTITY_KEY) == 0 ? 0600 : 0644 } };
    const int ret = dir < 0 ? dir : env_flock(dir, LOCK_EX | LOCK_NB); /* mounts renew at once */

    if (ret < 0)
        return ret;
    hop(pool_default(), write_job, &job);
    return job.ret;
}

int identity_remove(const char *directory)
{
    static const char *const names[] = { IDENTITY_KEY, IDENTITY_CERTIFICATE, IDENTITY_AUTHORITY };
    AUTO_FD dir = file_open(directory, ".");

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        const int ret = dir < 0 ? dir : env_unlinkat(dir, names[i], 0);
        if (ret < 0 && ret != -ENOENT)
            return ret;
    }
    if (dir >= 0) /* other files may keep it */
        (void)env_unlinkat(AT_FDCWD, directory, AT_REMOVEDIR);
    return 0;
}

/* --- the list --------------------------------------------------------------------------------- */

void identities_free(struct identity_dir *list)
{
    for (struct identity_dir *next; list; list = next) {
        next = list->next;
        free(list->path);
        free(list->heading);
        free(list);
    }
}

static void identity_load(struct identity_dir **list, const char *name)
{
    AUTO(identity_dir) identity = name[0] == '.' ? NULL : calloc(1, sizeof(*identity));

    if (!identity || !(identity->path = path_join(identities_directory(), name)))
        return;
    AUTO_FD key = file_open(identity->path, IDENTITY_KEY);
    identity->heading = key < 0 ? NULL : identity_file_read(identity->path, IDENTITY_AUTHORITY);
    if (!identity->heading || !authority_id_take(identity->heading, identity->authority))
        return;
    *strchrnul(identity->heading, '\n') = '\0';
    identity->is_server = strcmp(name, IDENTITY_SERVER) == 0;
    while (*list && !identity->is_server)
        list = &(*list)->next;
    identity->next = *list;
    *list = TAKE(identity);
}

struct identity_dir *identities_list(void)
{
    AUTO_FD dir = env_openat(AT_FDCWD, identities_directory(), O_RDONLY | O_DIRECTORY | O_CLOEXEC,
                             0);
    AUTO_FREE char *listing = dir < 0 ? NULL : malloc(LISTING_BYTES);
    struct identity_dir *list = NULL;

    for (ssize_t bytes; listing && (bytes = env_getdents(dir, listing, LISTING_BYTES)) > 0;) {
        for (ssize_t at = 0; at < bytes;) {
            const struct dirent64 *entry = (const void *)(listing + at);
            identity_load(&list, entry->d_name);
            at += entry->d_reclen;
        }
    }
    return list;
}

bool identity_names_server(const struct identity_dir *identity, const char *host)
{
    const size_t bytes = strlen(host);

    for (const char *at = identity->heading; (at = strchr(at, ' '));)
        if (strcspn(++at, " ") == bytes && strncasecmp(at, host, bytes) == 0)
            return true;
    return false;
}

static const struct identity_dir *identity_find(const struct identity_dir *list,
                                                const char *authority)
{
    while (list && strcmp(list->authority, authority) != 0)
        list = list->next;
    return list;
}

/* --- connections ------------------------------------------------------------------------------ */

struct tls_config *identity_tls_at(const char *directory)
{
    AUTO_FREE char *certificate = path_join(directory, IDENTITY_CERTIFICATE);
    AUTO_FREE char *key = path_join(directory, IDENTITY_KEY);
    AUTO_FREE char *authority = path_join(directory, IDENTITY_AUTHORITY);

    return certificate && key && authority ? tls_config_new_pool(certificate, key, authority)
                                           : NULL;
}

struct tls_config *identity_tls(const char *authority)
{
    AUTO(identity_dir) list = identities_list();
    const struct identity_dir *identity = identity_find(list, authority);

    return identity ? identity_tls_at(identity->path) : NULL;
}

struct tls_config *identity_tls_of_server(void)
{
    AUTO_FREE char *directory = path_join(identities_directory(), IDENTITY_SERVER);

    return directory ? identity_tls_at(directory) : NULL;
}

static int dial_with(struct rpc_client *client, const struct glusterd_dial *dial,
                     struct tls_config *tls)
{
    rpc_client_set_tls(client, tls);
    return rpc_connect_host(client, dial->host, dial->port, dial->family, dial->bind,
                            env_now_ns() + dial->limit_ns);
}

/* As opposed to a host that cannot be reached. */
static bool has_failed_handshake(struct rpc_client *client, int ret)
{
    char why[TLS_WHY_SIZE];

    rpc_client_why(client, why);
    return ret == -EPROTO || ret == -EKEYREJECTED || (ret == -ETIMEDOUT && why[0]);
}

int identity_connect(struct rpc_client *client, struct glusterd_dial *dial)
{
    AUTO(tls_config) other = NULL;
    int refusal = 0;

    dial->has_identity = dial->is_impostor = false;
    if (dial->host[0] == '/')
        return dial_with(client, dial, NULL);
    AUTO(identity_dir) list = identities_list();
    for (const struct identity_dir *identity = list; identity; identity = identity->next) {
        AUTO(tls_config) tls = identity_tls_at(identity->path);
        const int ret = tls ? dial_with(client, dial, tls) : -ENOMEM;
        dial->has_identity = ret == 0;
        if (ret == 0)
            memcpy(dial->authority, identity->authority, sizeof(dial->authority));
        if (!has_failed_handshake(client, ret))
            return ret;
        if (!dial->is_own_host && (strcmp(dial->authority, identity->authority) == 0 ||
                                   identity_names_server(identity, dial->host)))
            refusal = ret;
    }
    dial->is_impostor = refusal && refusal != -ETIMEDOUT;
    return refusal ?: tls_management_config(&other) ?: dial_with(client, dial, other);
}

void identity_renew(struct rpc_client *client, const char *authority)
{
    AUTO(identity_dir) list = identities_list();
    const struct identity_dir *identity = identity_find(list, authority);
    struct certificate_facts old, renewed;

    if (!identity || identity->is_server || env_faccessat(AT_FDCWD, identity->path, W_OK, 0) < 0)
        return;
    AUTO_FREE char *text = identity_file_read(identity->path, IDENTITY_CERTIFICATE);
    if (certificate_inspect(text, &old) < 0 || !old.is_due)
        return;
    json_auto_t *request = json_pack("{s:s, s:s}", "command", "client-join", "certificate", text);
    json_auto_t *reply = NULL;
    int ret = command_call(client, request, env_now_ns() + RENEW_LIMIT_S * NS_PER_S, &reply);
    const char *next = field_text(reply, "certificate");
    ret = ret ?: certificate_inspect(next, &renewed);
    if (ret == 0 && strcmp(old.key, renewed.key) == 0)
        ret = identity_file_write(identity->path, IDENTITY_CERTIFICATE, next);
    if (ret < 0)
        log_info("tls", ret, "cannot renew the certificate in %s, which stays valid",
                 identity->path);
}
