/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/placement.h"

#include <endian.h>
#include <errno.h>

#include "fop/hash_rules.h"
#include "fop/lock_commands.h"
#include "rpc/flood.h"
#include "xlators/protocol/server/session.h"

#define FIRST_CONNECTION "-RECON_NO:-0"

/* Whether the client may have read a layout before a rebalance changed one on this brick. */
static bool predates_rebalance(const struct session *session)
{
    const char *at = strstr(session->client->uid, FIRST_CONNECTION);
    const bool is_first = at && strcmp(at, FIRST_CONNECTION) == 0;

    return fences_of(session)->rebalanced_ns > (is_first ? session->began_ns : 0);
}

/* The name that the request places on its hashed subvolume, or NULL. */
static const char *placed_name(const struct session *session, enum fop op, const union fop_args *in)
{
    switch (op) {
    case FOP_ENTRYLK:
        return in->entrylk.cmd != ENTRY_CMD_UNLOCK && in->entrylk.domain &&
                       strcmp(in->entrylk.domain, NAME_DOMAIN) == 0
                   ? in->entrylk.name
                   : NULL;
    case FOP_SYMLINK:
        return in->symlink.name;
    case FOP_MKNOD:
        /* A rename puts a linkto file anywhere. Other files avoid a full subvolume without saying
         * so, which must stay possible for a client that has mounted since. */
        return !dict_get(in->mknod.xdata, LINKTO_XATTR) && predates_rebalance(session)
                   ? in->mknod.name
                   : NULL;
    default:
        return NULL;
    }
}

static uint32_t hash_of(const struct xlator *server, const char *name)
{
    struct hash_rules rules;
    HOLD(&server->graph->shown);

    hash_rules_init(&rules, option_set_get(&server->options, RSYNC_RULE_OPTION),
                    option_set_get(&server->options, EXTRA_RULE_OPTION));
    const uint32_t hash = hash_rules_apply(&rules, name);
    hash_rules_fini(&rules);
    return hash;
}

/* A rebalance settles no directory while a GlusterFS client is connected, but one may be away. */
static bool may_have_changed(const struct session *session, uint32_t commit)
{
    return commit == COMMIT_UNSETTLED || commit == COMMIT_DONE || fences_of(session)->rebalanced_ns;
}

/* The request itself reports a directory that cannot be read. */
static bool belongs_elsewhere(struct session *session, struct inode *dir, const char *name)
{
    struct stat_reply reply = { 0 };
    uint32_t words[LAYOUT_WORDS];

    const int ret = fence_storage_stat(session, dir, LAYOUT_XATTR, &reply);
    const struct dict_value *value = ret < 0 ? NULL : dict_get(reply.xdata, LAYOUT_XATTR);
    const bool has_layout = value && value->data && value->bytes == sizeof(words);
    if (has_layout)
        memcpy(words, value->data, sizeof(words));
    stat_reply_fini(&reply);
    if (!has_layout || !may_have_changed(session, be32toh(words[LAYOUT_WORD_COMMIT])))
        return false;
    const uint32_t hash = hash_of(session->server, name), stop = be32toh(words[LAYOUT_WORD_STOP]);
    return stop == 0 || hash < be32toh(words[LAYOUT_WORD_START]) || hash > stop;
}

int placement_check(struct session *session, enum fop op, const union fop_args *in)
{
    const char *name = session->client->session ? NULL : placed_name(session, op, in);
    struct inode *dir = name && name[0] ? fop_subject(op, in) : NULL;
    char gfid[UUID_TEXT_SIZE];

    if (!dir || !belongs_elsewhere(session, dir, name))
        return 0;
    if (flood_admits(session->client->address))
        log_warn(session->server, -ESTALE,
                 "GlusterFS client %s has an old layout of directory %s, so it cannot change some "
                 "names there. Open the directory again by its path, or mount the volume again",
                 session->client->address, gfid_format(&dir->gfid, gfid));
    return -ESTALE;
}
