/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/placement.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <xxhash.h>

#include "fop/cache_lease.h"
#include "fop/hash_rules.h"
#include "fop/lock_commands.h"
#include "fop/name_hash.h"
#include "rpc/flood.h"
#include "xlators/protocol/server/session.h"

#define CONNECTION_COUNT "-RECON_NO:-" /* ends the client's id */

static struct server *server_of(const struct session *session)
{
    return session->server->state;
}

/* --- what the brick remembers --- */

int placement_join(struct session *session)
{
    const char *uid = session->client->uid, *count = strstr(uid, CONNECTION_COUNT);
    const uint64_t id = XXH3_64bits(uid, count ? (size_t)(count - uid) : strlen(uid));
    struct server *server = server_of(session);

    assert(!session->client->session && !session->placement);
    session->placement = calloc(1, sizeof(*session->placement));
    if (!session->placement)
        return -ENOMEM;
    HOLD(&server->kept.mutex);
    __auto_type known = &server->placement.clients[id % PLACEMENT_CLIENTS];
    if (known->id != id) {
        known->id = id;
        known->first_ns = count && strcmp(count, CONNECTION_COUNT "0") == 0 ? env_now_ns() : 0;
    }
    session->placement->first_ns = known->first_ns;
    return 0;
}

void placement_note_layout_set(struct session *session)
{
    if (strcmp(session->client->kind, "rebalance") == 0)
        server_of(session)->placement.rebalanced_ns = env_now_ns();
}

static _Atomic uint32_t *departure_of(struct session *session, const struct unlink_args *in,
                                      uint32_t *ret_digest)
{
    const uint32_t hash = cache_name_hash(&in->parent->gfid, in->name);

    *ret_digest = hash | 1;
    return &server_of(session)->placement.departed[hash % PLACEMENT_DEPARTED];
}

void placement_note_departure(struct session *session, const struct unlink_args *in)
{
    uint32_t digest;
    _Atomic uint32_t *slot = departure_of(session, in, &digest);

    *slot = digest;
}

static bool has_departed(struct session *session, const struct unlink_args *in)
{
    uint32_t digest;
    const _Atomic uint32_t *slot = departure_of(session, in, &digest);

    return *slot == digest;
}

struct dir_range {
    gfid_t dir;
    uint32_t commit, start, stop;
};

static bool range_read(const struct dict *xattrs, const gfid_t *dir, struct dir_range *ret_range)
{
    const struct dict_value *value = dict_get(xattrs, LAYOUT_XATTR);
    uint32_t words[LAYOUT_WORDS];

    if (!value || !value->data || value->bytes != sizeof(words))
        return false;
    memcpy(words, value->data, sizeof(words));
    *ret_range = (struct dir_range){ *dir, be32toh(words[LAYOUT_WORD_COMMIT]),
                                     be32toh(words[LAYOUT_WORD_START]),
                                     be32toh(words[LAYOUT_WORD_STOP]) };
    return true;
}

static _Atomic uint32_t *sighting_of(struct session *session, const struct dir_range *range,
                                     uint32_t *ret_digest)
{
    const uint64_t hash = XXH3_64bits_withSeed(&range->dir, sizeof(range->dir),
                                               (uint64_t)range->start << 32 | range->stop);

    *ret_digest = (uint32_t)(hash >> 32) | 1;
    return &session->placement->layouts[hash % PLACEMENT_LAYOUTS];
}

/* The client keeps the layout from a lookup by name, but not from one that precedes a retry. */
static void note_lookup(struct session *session, const struct lookup_args *in,
                        const struct lookup_reply *out)
{
    const bool is_root = gfid_equal(&out->stat.gfid, &gfid_root) ||
                         (session->subdir && gfid_equal(&out->stat.gfid, &session->subdir->gfid));
    struct dir_range range;
    uint32_t digest;

    if (((in->name && in->name[0]) || is_root) && range_read(out->xdata, &out->stat.gfid, &range)) {
        _Atomic uint32_t *slot = sighting_of(session, &range, &digest);
        *slot = digest;
    }
}

static bool has_looked_up(struct session *session, const struct dir_range *range)
{
    uint32_t digest;
    const _Atomic uint32_t *slot = sighting_of(session, range, &digest);

    return *slot == digest;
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

static bool range_has(const struct dir_range *range, uint32_t hash)
{
    return range->stop != 0 && range->start <= hash && hash <= range->stop;
}

static bool range_has_name(const struct xlator *server, const struct dir_range *range,
                           const char *name)
{
    struct hash_rules rules;
    HOLD(&server->graph->shown);

    hash_rules_init(&rules, option_set_get(&server->options, RSYNC_RULE_OPTION),
                    option_set_get(&server->options, EXTRA_RULE_OPTION));
    const bool has_name = range_has(range, hash_rules_apply(&rules, name)) ||
                          (hash_rules_may_differ(&rules, name) &&
                           range_has(range, name_hash(name)));
    hash_rules_fini(&rules);
    return has_name;
}

/* A rebalance settles no directory while a GlusterFS client is connected, but one may be away. */
static bool may_have_changed(const struct session *session, const struct dir_range *range)
{
    return range->commit == COMMIT_UNSETTLED || range->commit == COMMIT_DONE ||
           server_of(session)->placement.rebalanced_ns;
}

/* The request itself reports a directory that cannot be read. */
static bool is_misplaced(struct session *session, enum fop op, struct inode *dir, const char *name)
{
    struct stat_reply reply = { 0 };
    struct dir_range range;
    const bool has_layout = fence_storage_stat(session, dir, LAYOUT_XATTR, &reply) >= 0 &&
                            range_read(reply.xdata, &dir->gfid, &range);

    stat_reply_fini(&reply);
    if (!has_layout || !may_have_changed(session, &range) ||
        range_has_name(session->server, &range, name))
        return false;
    return (op != FOP_LINK && op != FOP_MKNOD) || !has_looked_up(session, &range);
}

int placement_check(struct session *session, const struct call *call, enum fop op,
                    const union fop_args *in)
{
    const char *name = session->placement && !fence_is_upkeep(call) ? placed_name(session, op, in)
                                                                    : NULL;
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
    return -ESTALE;
}

int placement_finish(struct session *session, enum fop op, const union fop_args *in,
                     const union fop_reply *out, int ret)
{
    if (!session->placement)
        return ret;
    if (op == FOP_LOOKUP && ret >= 0)
        note_lookup(session, &in->lookup, &out->lookup);
    /* The client would report success, although the name now is on another subvolume. */
    if (op == FOP_UNLINK && ret == -ENOENT && has_departed(session, &in->unlink))
        return -ESTALE;
    return ret;
}
