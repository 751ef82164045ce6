/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/store/store_peers.h"

#include <errno.h>
#include <stdlib.h>

#include "core/env.h"
#include "core/small_file.h"
#include "mgmt/base/store_dir.h"
#include "mgmt/store/store_text.h"

enum {
    STATE_IN_CLUSTER = 3
};

static int peer_write(int root, int dir, const struct member *member)
{
    char uuid[UUID_TEXT_SIZE], key[32], path[sizeof("peers/") + UUID_TEXT_SIZE];
    AUTO_FREE char *bytes = NULL, *old = NULL;
    struct text text;

    text_begin(&text);
    text_line(&text, "uuid", "%s", gfid_format(&member->node, uuid));
    text_line(&text, "state", "%d", STATE_IN_CLUSTER);
    for (unsigned i = 0; i < member->name_count; i++) {
        snprintf(key, sizeof(key), "hostname%u", i + 1);
        text_line(&text, key, "%s", member->names[i]);
    }
    int ret = text_end(&text, &bytes);
    if (ret < 0 || (dir_read(dir, uuid, &old) == 0 && strcmp(old, bytes) == 0))
        return ret;
    snprintf(path, sizeof(path), "peers/%s", uuid);
    /* The draft is outside, because every file in peers/ counts as a peer. */
    return small_file_replace(
        &(struct small_file){ root, path, bytes, strlen(bytes), .draft = "peer.tmp" });
}

static int former_peer_remove(int dir, const char *name, bool is_directory, void *arg)
{
    gfid_t node;

    if (is_directory || (gfid_parse(name, &node) == 0 && members_find(arg, &node)))
        return 0;
    return env_unlinkat(dir, name, 0);
}

int store_peers_write(int root, const struct config *config)
{
    const struct members *members = &config->members;
    AUTO_FD dir = dir_open(root, "peers", 0755);
    int ret = MIN(dir, 0);

    for (unsigned i = 0; i < members->count && ret == 0; i++)
        if (!gfid_equal(&members->list[i].node, &config->node))
            ret = peer_write(root, dir, &members->list[i]);
    if (ret == 0)
        ret = dir_each(dir, former_peer_remove, (void *)(uintptr_t)members);
    return ret < 0 ? ret : dir_sync(dir);
}

int store_peer_parse(char *text, struct member *ret_member)
{
    bool has_uuid = false;

    *ret_member = (struct member){ 0 };
    for (char *value; (value = strsep(&text, "\n"));) {
        const char *key = strsep(&value, "=");
        if (value && strcmp(key, "uuid") == 0)
            has_uuid = gfid_parse(value, &ret_member->node) == 0;
        if (value && strncmp(key, "hostname", 8) == 0 && member_add_name(ret_member, value) < 0)
            return -EBADMSG;
    }
    return has_uuid && ret_member->name_count > 0 ? 0 : -EBADMSG;
}

struct reading {
    struct members *members;
    char *error;
};

static int peer_read(int dir, const char *name, bool is_directory, void *arg)
{
    struct reading *reading = arg;
    AUTO_FREE char *text = NULL;
    struct member found;

    if (is_directory || strstr(name, ".tmp"))
        return 0;
    int ret = dir_read(dir, name, &text);
    if (ret == 0)
        ret = store_peer_parse(text, &found);
    if (ret < 0) {
        snprintf(reading->error, STORE_ERROR_SIZE, "peers/%s: %s", name,
                 ret == -EBADMSG ? "needs a uuid and one to eight host names" : strerror(-ret));
        return ret;
    }
    if (gfid_is_null(&found.node) || members_find(reading->members, &found.node))
        return 0;
    struct member *member = members_add(reading->members, &found.node);
    if (!member) {
        snprintf(reading->error, STORE_ERROR_SIZE, "peers: more than %d servers", MEMBERS_MAX);
        return -E2BIG;
    }
    *member = found;
    return 0;
}

int store_peers_read(int root, const gfid_t *self, struct members *members,
                     char error[STORE_ERROR_SIZE])
{
    AUTO_FD dir = dir_open(root, "peers", 0);

    if (dir < 0)
        return dir == -ENOENT ? 0 : dir;
    if (!members_add(members, self))
        return -ENOMEM;
    int ret = dir_each(dir, peer_read, &(struct reading){ members, error });
    if (members->count == 1)
        members_fini(members);
    return ret;
}

int store_peers_compare(int root, const struct config *config)
{
    char error[STORE_ERROR_SIZE];
    struct members found = { 0 };

    int ret = store_peers_read(root, &config->node, &found, error);
    if (ret == 0 && !members_have_same_peers(&found, &config->members, &config->node))
        ret = -EBADMSG;
    members_fini(&found);
    return ret;
}
