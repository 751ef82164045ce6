/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/compat/placement.h"

#include <errno.h>
#include <stdlib.h>
#include <xxhash.h>

#include "core/guards.h"
#include "fop/layout_range.h"
#include "fop/lock_commands.h"
#include "fop/name_hash.h"
#include "rpc/flood.h"
#include "xlators/protocol/server/describe.h"
#include "xlators/protocol/server/session.h"

static struct server *server_of(const struct session *session)
{
    return session->server->state;
}

/* --- what the brick remembers --- */

void placement_configure(struct xlator *xl)
{
    struct hash_rules *rules = &((struct server *)xl->state)->placement.rules;
    HOLD(&xl->graph->shown);

    hash_rules_fini(rules);
    hash_rules_init(rules, option_set_get(&xl->options, RSYNC_RULE_OPTION),
                    option_set_get(&xl->options, EXTRA_RULE_OPTION));
}

void placement_fini(struct placement *placement)
{
    hash_rules_fini(&placement->rules);
}

int placement_join(struct session *session)
{
    const uint64_t id = client_graph_id(session->client);
    struct server *server = server_of(session);

    assert(client_is_glusterfs(session->client) && !session->placement);
    session->placement = calloc(1, sizeof(*session->placement));
    if (!session->placement)
        return -ENOMEM;
    server->glusterfs_sessions++;
    HOLD(&server->kept.mutex);
    auto known = &server->placement.clients[id % PLACEMENT_CLIENTS];
    if (known->id != id) {
        known->id = id;
        known->first_ns = client_is_first_connection(session->client) ? env_now_ns() : 0;
    }
    session->placement->first_ns = known->first_ns;
    return 0;
}

void placement_leave(struct session *session)
{
    if (!session->placement)
        return;
    assert(server_of(session)->glusterfs_sessions > 0);
    server_of(session)->glusterfs_sessions--;
    free(TAKE(session->placement));
}

void placement_note_layout_set(struct session *session)
{
    if (strcmp(session->client->kind, "rebalance") == 0)
        server_of(session)->placement.rebalanced_ns = env_now_ns();
}

/* A set of hashes that forgets: each replaces an earlier one with the same index. */
#define SLOT_OF(table, hash) (table)[(hash) % ARRAY_SIZE(table)]
#define REMEMBER(table, hash) (SLOT_OF(table, hash) = digest_of(hash))
#define REMEMBERS(table, hash) (SLOT_OF(table, hash) == digest_of(hash))

/* Never 0, which is an empty slot. */
static uint32_t digest_of(uint64_t hash)
{
    return (uint32_t)(hash >> 32) | 1;
}

static uint64_t hash_of_name(const struct unlink_args *in)
{
    return XXH3_64bits_withSeed(in->name, strlen(in->name),
                                XXH3_64bits(&in->parent->gfid, sizeof(gfid_t)));
}

static uint64_t hash_of_range(const gfid_t *dir, const struct range *range)
{
    assert(range->state == RANGE_SET);
    return XXH3_64bits_withSeed(dir, sizeof(*dir), (uint64_t)range->start << 32 | range->stop);
}

void placement_note_migrated(struct session *session, const struct unlink_args *in)
{
    const uint64_t hash = hash_of_name(in);

    REMEMBER(server_of(session)->placement.migrated, hash);
}

static bool was_migrated(struct session *session, const struct unlink_args *in)
{
    const uint64_t hash = hash_of_name(in);

    return REMEMBERS(server_of(session)->placement.migrated, hash);
}

/* The client keeps the layout from a lookup by name, but not from one that precedes a retry. */
static void note_lookup(struct session *session, const struct lookup_args *in,
                        const struct lookup_reply *out)
{
    const bool is_root = gfid_equal(&out->stat.gfid, &gfid_root) ||
                         (session->subdir && gfid_equal(&out->stat.gfid, &session->subdir->gfid));
    const struct range range = range_decode(dict_get(out->xdata, LAYOUT_XATTR));

    if (((in->name && in->name[0]) || is_root) && range.state == RANGE_SET) {
        const uint64_t hash = hash_of_range(&out->stat.gfid, &range);
        REMEMBER(session->placement->layouts, hash);
    }
}

static bool has_looked_up(struct session *session, const gfid_t *dir, const struct range *range)
{
    const uint64_t hash = hash_of_range(dir, range);

    return REMEMBERS(session->placement->layouts, hash);
}

/* --- checks --- */

static bool predates_rebalance(const struct session *session)
{
    return server_of(session)->placement.rebalanced_ns > session->placement->first_ns;
}

/* The name that the request may be placing on its hashed subvolume, or NULL. Only a name's lock
 * and a symlink always go there. Linkto files can be anywhere, a hard link is beside its file, and
 * other files avoid a full subvolume without saying so. */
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
        return !dict_get(in->mknod.xdata, LINKTO_XATTR) && predates_rebalance(session)
                   ? in->mknod.name
                   : NULL;
    case FOP_LINK: /* that of a rename is internal, and has the names' locks */
        return !dict_get(in->link.xdata, DHT_INTERNAL_KEY) && predates_rebalance(session)
                   ? in->link.newname
                   : NULL;
    default:
        return NULL;
    }
}

static bool range_has_name(const struct session *session, const struct range *range,
                           const char *name)
{
    const struct hash_rules *rules = &server_of(session)->placement.rules;
    HOLD(&session->server->graph->shown);

    return range_has(range, hash_rules_apply(rules, name)) ||
           (hash_rules_may_differ(rules, name) && range_has(range, name_hash(name)));
}

/* A rebalance settles no directory while a GlusterFS client is connected, but one may be away. */
static bool may_have_changed(const struct session *session, const struct range *range)
{
    return range->commit == COMMIT_UNSETTLED || range->commit == COMMIT_DONE ||
           range->commit == COMMIT_INTERRUPTED || server_of(session)->placement.rebalanced_ns;
}

/* The request itself reports a directory that cannot be read. */
static bool is_misplaced(struct session *session, enum fop op, struct inode *dir, const char *name)
{
    struct stat_reply reply = { 0 };
    const int ret = tracker_storage_stat(session, dir, LAYOUT_XATTR, &reply);
    const struct range range = range_decode(ret < 0 ? NULL : dict_get(reply.xdata, LAYOUT_XATTR));

    stat_reply_fini(&reply);
    if (range.state != RANGE_SET || !may_have_changed(session, &range) ||
        range_has_name(session, &range, name))
        return false;
    return (op != FOP_LINK && op != FOP_MKNOD) || !has_looked_up(session, &dir->gfid, &range);
}

static int check_name(struct session *session, const struct call *call, enum fop op,
                      const union fop_args *in)
{
    const char *name = tracker_is_upkeep(call) ? NULL : placed_name(session, op, in);
    char gfid[UUID_TEXT_SIZE];

    if (!name || !name[0])
        return 0;
    struct inode *dir = op == FOP_LINK ? in->link.newparent : fop_subject(op, in);
    if (!dir || !is_misplaced(session, op, dir, name))
        return 0;
    if (flood_admits(session->client->address))
        log_warn(session->server, -ESTALE,
                 "GlusterFS client %s has an old layout of directory %s, so it cannot change some "
                 "names there. Open the directory again by its path, or mount the volume again",
                 session->client->address, gfid_format(&dir->gfid, gfid));
    guards_count(GUARD_OLDER_CLIENT);
    return -ESTALE;
}

int placement_stage(struct session *session, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    assert(session->placement);
    const int ret = check_name(session, call, op, args)
                        ?: stage_next(STAGE_PLACEMENT, session, call, op, args, reply);

    if (op == FOP_LOOKUP && ret >= 0)
        note_lookup(session, args, reply);
    /* The client would report success, although the name now is on another subvolume. */
    if (op == FOP_UNLINK && ret == -ENOENT && was_migrated(session, args)) {
        guards_count(GUARD_OLDER_CLIENT);
        return -ESTALE;
    }
    return ret;
}
