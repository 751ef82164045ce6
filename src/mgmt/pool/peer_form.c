/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Ends a migration from GlusterFS: once every server runs Mortar, their separate copies of the
 * configuration become the first epoch of a pool. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/pool/peer_parts.h"
#include "mgmt/store/store_compare.h"

/* GlusterFS records a brick's file system only on the brick's own server. */
static int brick_merge(struct volume *volume, struct brick *brick, const struct volume *theirs,
                       const struct brick *own)
{
    const size_t id_bytes = own->id ? strlen(own->id) : 0;
    int ret = 0;

    brick->node = own->node;
    brick->fsid = own->fsid;
    free(TAKE(brick->mount_dir));
    if (own->mount_dir && !(brick->mount_dir = strdup(own->mount_dir)))
        return -ENOMEM;
    for (unsigned i = 0; own->id && i < theirs->others.count && ret == 0; i++) {
        const struct option_pair *line = &theirs->others.pairs[i];
        if (strncmp(line->key, own->id, id_bytes) == 0 && line->key[id_bytes] == '/')
            ret = option_set_put(&volume->others, line->key, line->value);
    }
    return ret;
}

static int volume_merge(struct config *next, const struct volume *theirs, const gfid_t *node)
{
    const struct volume *ours = config_volume(next, theirs->name);

    if (!ours || !gfid_equal(&ours->id, &theirs->id))
        return 0;
    AUTO(volume) volume = volume_copy(ours);
    int ret = volume ? 0 : -ENOMEM;
    for (unsigned i = 0; i < MIN(ours->brick_count, theirs->brick_count) && ret == 0; i++) {
        const struct brick *own = &theirs->bricks[i];
        if (gfid_equal(&own->node, node) && strcmp(own->host, ours->bricks[i].host) == 0 &&
            strcmp(own->path, ours->bricks[i].path) == 0)
            ret = brick_merge(volume, &volume->bricks[i], theirs, own);
    }
    return ret < 0 ? ret : config_put_volume(next, TAKE(volume));
}

static int config_merge(struct config *next, const struct config *theirs)
{
    const struct member *us = members_find(&theirs->members, &next->node);
    int ret = 0;

    for (unsigned i = 0; us && i < us->name_count; i++) /* names beyond the limit are left out */
        (void)member_add_name(members_find(&next->members, &next->node), us->names[i]);
    for (unsigned i = 0; i < theirs->volume_count && ret == 0; i++)
        ret = volume_merge(next, theirs->volumes[i], &theirs->node);
    return ret;
}

static int peer_merge(struct peers *peers, struct config *next, const struct member *member,
                      bool must_agree)
{
    json_auto_t *request = json_pack("{s:s}", "command", "export");
    json_auto_t *reply = NULL;
    AUTO(config) theirs = NULL;

    if (peers_call(peers, &member->node, request, env_now_ns() + PEER_CALL_LIMIT_S * NS_PER_S,
                   &reply) < 0 ||
        pool_export_read(reply, &theirs) < 0 || !members_are_unformed(&theirs->members))
        return -ENOLINK;
    const char *what = members_have_same_peers(&next->members, &theirs->members, &gfid_null)
                           ? store_difference(next, theirs)
                           : "the list of peers";
    if (!what || !must_agree)
        return config_merge(next, theirs);
    snprintf(peers->difference, sizeof(peers->difference), "%s and this server disagree about %s",
             member->names[0], what);
    return -ENOTUNIQ;
}

static bool is_needed(const struct config *config, const struct member *member)
{
    return !member->is_suspended && !gfid_equal(&member->node, &config->node);
}

/* Fills in the members' keys and what only they know. */
static int peers_merge(struct peers *peers, struct config *next, bool must_agree)
{
    struct member *list = next->members.list;
    struct peer_hello hello;
    int ret = 0;

    for (unsigned i = 0; i < next->members.count; i++) {
        if (!is_needed(next, &list[i]))
            continue;
        if (peers_state(peers, &list[i].node, &hello) != PEER_JOINING || hello.epoch.number > 0)
            return -ENOLINK;
        memcpy(list[i].key, hello.key, sizeof(hello.key));
    }
    for (unsigned i = 0; i < next->members.count && ret == 0; i++)
        if (is_needed(next, &list[i]))
            ret = peer_merge(peers, next, &list[i], must_agree);
    return ret;
}

static int first_epoch_make(const struct config *logged, const struct config *latest,
                            struct config **ret_next, void *arg)
{
    struct config *next = arg;

    (void)latest;
    if (!members_are_unformed(&logged->members))
        return -ESTALE;
    next->index = logged->index + 1;
    epoch_advance(&next->members.epoch);
    *ret_next = config_ref(next);
    return 0;
}

int peers_form(struct peers *peers, const struct config *wanted, bool must_agree)
{
    struct pool *pool = peers->glusterd->pool;
    AUTO(config) next = config_copy(wanted);
    struct member *self = next ? members_find(&next->members, &next->node) : NULL;

    int ret = self ? peers_merge(peers, next, must_agree) : -ENOMEM;
    if (ret < 0)
        return ret;
    snprintf(self->key, sizeof(self->key), "%s", pool_key(pool));
    ret = pool_replace(pool, NULL, false, first_epoch_make, next);
    if (ret == 0)
        log_info("pool", 0, "formed a pool of %u servers", next->members.count);
    return ret;
}

/* The server with the lowest UUID forms the pool. The others compare only to report differences. */
void peer_form_try(struct peers *peers, const struct config *now)
{
    AUTO(config) scratch = config_copy(now);
    bool is_lowest = true;

    if (!scratch)
        return;
    for (unsigned i = 0; i < now->members.count; i++)
        is_lowest &= memcmp(&now->node, &now->members.list[i].node, sizeof(gfid_t)) <= 0;
    int ret = is_lowest ? peers_form(peers, now, true) : peers_merge(peers, scratch, true);
    if (ret != -ENOTUNIQ)
        peers->difference[0] = '\0';
}
