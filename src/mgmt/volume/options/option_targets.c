/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/volume/options/option_targets.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/command/servers.h"
#include "mgmt/volume/lifecycle/brick_tls.h"
#include "rpc/json_fields.h"

enum {
    LIMIT_S = 3
};

struct probe {
    const char *path;
    bool is_missing;
};

static void probe_run(void *arg)
{
    struct probe *probe = arg;
    struct stat st;
    const int ret = env_fstatat(AT_FDCWD, probe->path, &st, 0);

    probe->is_missing = ret < 0 ? ret == -ENOENT || ret == -ENOTDIR : !S_ISDIR(st.st_mode);
}

static bool is_missing(const char *path)
{
    struct probe probe = { .path = path };

    hop(pool_default(), probe_run, &probe);
    return probe.is_missing;
}

json_t *is_directory_here(const json_t *request, void *arg)
{
    (void)arg;
    return json_pack("{s:i, s:b}", "ret", 0, "missing", is_missing(field_text(request, "path")));
}

/* A new or stale brick may lack it, so all must say so. */
static bool volume_lacks(struct change *change, const char *directory, uint64_t until_ns)
{
    for (unsigned i = 0; i < change->volume->brick_count; i++) {
        const struct brick *brick = &change->volume->bricks[i];
        json_t *request = json_pack("{s:s, s:o}", "command", "is-directory", "path",
                                    json_sprintf("%s%s", brick->path, directory));
        json_auto_t *reply = server_call(change->glusterd, &brick->node, request, until_ns);
        if (!command_truth(reply, "missing"))
            return false;
    }
    return true;
}

/* value: "/a(host|host),/b" */
static json_t *exports_warning(struct change *change, const char *value)
{
    const uint64_t until_ns = env_now_ns() + LIMIT_S * NS_PER_S;
    AUTO_FREE char *copy = strdup(value);

    for (char *rest = copy, *entry; (entry = strsep(&rest, ","));) {
        const char *directory = strsep(&entry, "(");
        if (volume_lacks(change, directory, until_ns))
            return json_sprintf("volume %s has no directory %s. Create it before clients mount it",
                                change->name, directory);
    }
    return NULL;
}

json_t *option_target_warning(struct change *change, const char *key)
{
    const char *value = change->volume ? volume_option(change->volume, key) : NULL;

    if (!value || strcmp(value, "NULL") == 0)
        return NULL;
    if (strcmp(key, "nfs.export-dir") == 0)
        return exports_warning(change, value);
    if (strcmp(key, "ssl.crl-path") == 0 && is_missing(value))
        return json_sprintf("TLS cannot work yet: this server has no directory %s", value);
    if (strncmp(key, "ssl.", strlen("ssl.")) != 0 || strcmp(key, "ssl.certificate-depth") == 0)
        return NULL;
    AUTO_FREE char *why = brick_tls_obstacle(change);
    return why ? json_sprintf("TLS cannot work yet: %s", why) : NULL;
}
