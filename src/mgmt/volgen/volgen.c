/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which file is meant, and all that belong to a volume. What texts hold is in volgen_brick.c and
 * volgen_client.c. */
#include "mgmt/volgen/volgen.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/feature.h"
#include "mgmt/volgen/nfs_service.h"
#include "mgmt/volgen/browse.h"
#include "mgmt/config/records/served.h"
#include "mgmt/volgen/volgen_graph.h"
#include "rpc/heal_host.h"
#include "rpc/mgmt.h"

enum {
    ID_BYTES_MAX = 4096
};

/* --- the files of a volume -------------------------------------------------------------------- */

static int mount_text(const struct config *config, const struct volume *volume, char **ret_text)
{
    return volgen_client(config, volume, false, ret_text);
}

static int trusted_text(const struct config *config, const struct volume *volume, char **ret_text)
{
    return volgen_client(config, volume, true, ret_text);
}

static bool is_healed(const struct volume *volume)
{
    return volume->type != VOLUME_DISTRIBUTE;
}

static bool is_distributed(const struct volume *volume)
{
    return volume->brick_count > volume_set_size(volume);
}

/* All but those of bricks: "<before><volume><after>". By id they are "<id><volume>". */
static const struct file {
    const char *id, *before, *after;
    int (*make)(const struct config *config, const struct volume *volume, char **ret_text);
    bool (*is_wanted)(const struct volume *volume);
    /* By id, if that differs. */
    int (*serve)(const struct config *config, const struct volume *volume, char **ret_text);
} files[] = {
    { NULL, "", ".tcp-fuse.vol", mount_text, NULL, NULL },
    { NULL, "trusted-", ".tcp-fuse.vol", trusted_text, NULL, NULL },
    { "shd/", "", "-shd.vol", volgen_healer, is_healed, volgen_healer_served },
    { "rebalance/", "", "-rebalance.vol", volgen_rebalancer, is_distributed,
      volgen_rebalancer_served },
    { "gfproxyd/", "", ".gfproxyd.vol", volgen_proxy, NULL, NULL },
    { "gfproxy-client/", "trusted-", ".tcp-gfproxy-fuse.vol", volgen_thin_client, NULL, NULL },
};

typedef int put_fn(const char *name, const char *text, void *arg);

static int put_brick(const struct config *config, const struct volume *volume, unsigned index,
                     put_fn *put, void *arg)
{
    const struct brick *brick = &volume->bricks[index];
    AUTO_FREE char *text = NULL, *name = NULL;
    char dashes[ID_BYTES_MAX];
    int ret = volgen_brick(config, volume, index, &text);

    brick_dashes(brick, dashes, sizeof(dashes));
    if (ret == 0 && asprintf(&name, "%s.%s.%s.vol", volume->name, brick->host, dashes) < 0)
        name = NULL;
    if (ret == 0)
        ret = name ? put(name, text, arg) : -ENOMEM;
    return ret;
}

static int put_file(const struct config *config, const struct volume *volume,
                    const struct file *file, put_fn *put, void *arg)
{
    AUTO_FREE char *text = NULL, *name = NULL;
    int ret = file->make(config, volume, &text);

    if (ret == 0 && asprintf(&name, "%s%s%s", file->before, volume->name, file->after) < 0)
        name = NULL;
    if (ret == 0)
        ret = name ? put(name, text, arg) : -ENOMEM;
    return ret;
}

int volgen_files(const struct config *config, const struct volume *volume, put_fn *put, void *arg)
{
    int ret = 0;

    for (unsigned i = 0; i < volume->brick_count && ret == 0; i++)
        ret = put_brick(config, volume, i, put, arg);
    for (unsigned i = 0; i < ARRAY_SIZE(files) && ret == 0; i++)
        if (!files[i].is_wanted || files[i].is_wanted(volume))
            ret = put_file(config, volume, &files[i], put, arg);
    return ret;
}

/* --- by the id of GETSPEC --------------------------------------------------------------------- */

static bool is_possible(const char *id)
{
    size_t bytes = strnlen(id, ID_BYTES_MAX + 1);

    if (bytes == 0 || bytes > ID_BYTES_MAX || strstr(id, ".."))
        return false;
    for (size_t i = 0; i < bytes; i++)
        if (iscntrl((unsigned char)id[i]))
            return false;
    return true;
}

/* The volume whose name id begins with, up to its first dot; *ret_rest: what follows it, or "". */
static const struct volume *volume_of(const struct config *config, const char *id,
                                      const char **ret_rest)
{
    size_t bytes = strcspn(id, ".");
    char name[VOLUME_NAME_MAX + 1];

    if (bytes > VOLUME_NAME_MAX)
        return NULL;
    memcpy(name, id, bytes);
    name[bytes] = '\0';
    *ret_rest = id + bytes + (id[bytes] == '.');
    return config_volume(config, name);
}

/* HOST.PATH with dashes, as in the names of files. */
static int find_brick(const struct volume *volume, const char *text)
{
    for (unsigned i = 0; i < volume->brick_count; i++) {
        const struct brick *brick = &volume->bricks[i];
        char dashes[ID_BYTES_MAX];
        size_t host = strlen(brick->host);

        brick_dashes(brick, dashes, sizeof(dashes));
        if (strncmp(text, brick->host, host) == 0 && text[host] == '.' &&
            strcmp(text + host + 1, dashes) == 0)
            return (int)i;
    }
    return -ENOENT;
}

/* A brick process that was started before `pool rename` still asks under the old host name. One
 * path may end like another, so the longest counts. */
static int find_renamed_brick(const struct config *config, const struct volume *volume,
                              const char *text)
{
    size_t longest = 0;
    int found = -ENOENT;

    for (unsigned i = 0; i < volume->brick_count; i++) {
        char dashes[ID_BYTES_MAX];
        brick_dashes(&volume->bricks[i], dashes, sizeof(dashes));
        const size_t bytes = strlen(dashes), start = strlen(text) - MIN(bytes, strlen(text));
        if (gfid_equal(&volume->bricks[i].node, &config->node) && bytes > longest && start > 1 &&
            text[start - 1] == '.' && strcmp(text + start, dashes) == 0) {
            longest = bytes;
            found = (int)i;
        }
    }
    return found;
}

/* "shd/NAME" and its like: -ENOENT when id is none of them. */
static int by_prefix(const struct config *config, const char *id, bool trusted, char **ret_text)
{
    for (unsigned i = 0; i < ARRAY_SIZE(files); i++) {
        size_t bytes = files[i].id ? strlen(files[i].id) : 0;
        if (bytes == 0 || strncmp(id, files[i].id, bytes) != 0)
            continue;
        const char *rest;
        const struct volume *volume = volume_of(config, id + bytes, &rest);
        if (volume && files[i].make == volgen_healer && is_healed(volume) &&
            strcmp(rest, &HEAL_OWN_SUFFIX[1]) == 0)
            return trusted ? volgen_own_healer(config, volume, ret_text) : -EPERM;
        volume = config_volume(config, id + bytes);
        if (!volume || (files[i].is_wanted && !files[i].is_wanted(volume)))
            return -ENOENT;
        return trusted ? (files[i].serve ?: files[i].make)(config, volume, ret_text) : -EPERM;
    }
    return -ENOENT;
}

static int by_id(const struct config *config, const char *id, bool trusted,
                 enum volgen_reader reader, char **ret_text)
{
    const char *rest;

    if (!is_possible(id))
        return -EINVAL;
    id += id[0] == '/';
    if (strcmp(id, NFS_VOLFILE_ID) == 0)
        return trusted ? nfs_service_volfile(config, ret_text) : -EPERM;
    for_each_feature(feature) {
        const int ret = feature->volfile ? feature->volfile(config, id, trusted, ret_text)
                                         : -ENOENT;
        if (ret != -ENOENT)
            return ret;
    }
    const struct volume *volume = volume_of(config, id, &rest);
    AUTO_FREE char *served_id = NULL;
    AUTO(config) served = volume ? NULL : served_config_for(config, id, &served_id);
    if (served) {
        config = served;
        id = served_id;
        volume = volume_of(config, id, &rest);
    }
    if (!volume)
        return by_prefix(config, id, trusted, ret_text);
    if (*rest == '\0')
        return volgen_client_over(config, volume, trusted, VOLGEN_DEFAULT, reader, ret_text);
    if (strcmp(rest, "tcp") == 0 || strcmp(rest, "rdma") == 0)
        return volgen_client_over(config, volume, trusted, *rest == 't' ? VOLGEN_TCP : VOLGEN_RDMA,
                                  reader, ret_text);
    int brick = find_brick(volume, rest);
    if (brick < 0 || !gfid_equal(&volume->bricks[brick].node, &config->node)) {
        const int own = find_renamed_brick(config, volume, rest); /* names can be exchanged */
        brick = own < 0 ? brick : own;
    }
    if (brick < 0)
        return brick;
    return trusted ? volgen_brick_served(config, volume, (unsigned)brick, ret_text) : -EPERM;
}

int volgen_by_id(const struct config *config, const char *id, bool trusted, char **ret_text)
{
    const char *suffix = strrchr(id, MORTAR_SUFFIX[0]);

    if (strncmp(id, OWN_CLIENT_PREFIX, strlen(OWN_CLIENT_PREFIX)) == 0)
        id += strlen(OWN_CLIENT_PREFIX);
    if (!suffix || strcmp(suffix, MORTAR_SUFFIX) != 0)
        return by_id(config, id, trusted, VOLGEN_GLUSTERFS, ret_text);
    AUTO_FREE char *plain = strndup(id, (size_t)(suffix - id));
    return plain ? by_id(config, plain, trusted, VOLGEN_OWN_CLIENT, ret_text) : -ENOMEM;
}
