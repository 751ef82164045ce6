/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A snapshot's gfids are XORed with its ID, and that of a snapshot directory is its parent's XORed
 * with a constant. So they are the same on every client, and NFS handles survive restarts. The
 * version digit of the result tells them from the volume's own, which have version 4:
 *
 *     4 -> b  in a snapshot        4 -> a  a snapshot directory        the root: 0 -> f, e
 *
 * Which snapshot it is stays in the inode's slot, or is found out again by asking each.
 *
 * The kernel gives a directory one name, but DIR/.snaps/S is also .snaps/S/DIR. So on a FUSE mount,
 * whose inodes stay while they are in use, directories are also XORed with a hash of DIR. */
#include <errno.h>
#include <stdlib.h>
#include <xxhash.h>

#include "graph/fop_call.h"
#include "graph/handover/translators.h"
#include "xlators/features/snapshots/snapshots.h"

enum {
    VERSION_BYTE = 6,
    VERSION_PLAIN = 4,
    FLIP_SNAPSHOT = 0xf,
    FLIP_DIRECTORY = 0xe,
};

/* The slot of an inode in a snapshot. */
struct origin {
    gfid_t id, salt;
};

static const gfid_t directory_key = { "snapshot folder" };

static unsigned version_of(const gfid_t *gfid)
{
    return gfid->bytes[VERSION_BYTE] >> 4;
}

/* Its own inverse. */
static gfid_t flipped(const gfid_t *gfid, const gfid_t *key, unsigned flip)
{
    gfid_t result;

    for (size_t i = 0; i < sizeof(result.bytes); i++)
        result.bytes[i] = gfid->bytes[i] ^ (i == VERSION_BYTE ? flip << 4 : key->bytes[i]);
    return result;
}

bool inode_is_plain(const struct inode *inode)
{
    return !inode || version_of(&inode->gfid) == VERSION_PLAIN || gfid_is_root(&inode->gfid);
}

gfid_t identity_of_directory(const gfid_t *real)
{
    return flipped(real, &directory_key, FLIP_DIRECTORY);
}

gfid_t identity_salt(const struct xlator *xl, const gfid_t *real)
{
    const XXH128_hash_t hash = XXH3_128bits(real, sizeof(*real));
    const char *kind = xl->graph->client_kind;
    gfid_t salt = gfid_null;

    static_assert(sizeof(hash) == sizeof(salt), "a hash fills a gfid");
    if ((!kind || strncmp(kind, "fuse", strlen("fuse")) == 0) && !gfid_is_root(real))
        memcpy(&salt, &hash, sizeof(salt));
    return salt;
}

static gfid_t translated(const gfid_t *gfid, const struct origin *origin)
{
    const gfid_t salted = flipped(gfid, &origin->salt, 0);

    return flipped(&salted, &origin->id, FLIP_SNAPSHOT);
}

static void remember(struct xlator *xl, struct inode *inode, const struct origin *origin)
{
    inode_retain(inode);
    if (slot_get(&inode->slots, xl))
        return;
    struct origin *kept = malloc(sizeof(*kept));
    if (!kept)
        return; /* it is found out again, or looked up again after ESTALE */
    *kept = *origin;
    if (slot_add(&inode->slots, xl, kept) != kept)
        free(kept);
}

static void origin_transfer(struct handover *state, struct xlator *xl, struct inode *inode)
{
    const struct origin *known = slot_get(&inode->slots, xl);
    struct origin origin = known ? *known : (struct origin){ 0 };

    handover_gfid(state, &origin.id);
    handover_gfid(state, &origin.salt);
    if (state->is_loading)
        remember(xl, inode, &origin);
}

const struct handover_ops snapshots_handover = { .inode = origin_transfer };

void identity_assign(struct view *view, const gfid_t *salt, struct iatt *stat)
{
    const struct origin origin = { view->id, S_ISDIR(stat->mode) ? *salt : gfid_null };

    if (gfid_is_null(&stat->gfid))
        return;
    stat->gfid = translated(&stat->gfid, &origin);
    stat->ino = gfid_ino(&stat->gfid);
    AUTO(inode) inode = inode_get(view->xl->graph->inodes, &stat->gfid);
    if (inode)
        remember(view->xl, inode, &origin);
}

static int view_search(struct snapshots *snapshots, struct view *view, const gfid_t *real)
{
    int ret = view_open(&snapshots->views, view);
    AUTO(inode) inode = ret < 0 ? NULL : inode_get(view->graph->inodes, real);
    struct lookup_reply reply = { 0 };

    if (!inode)
        return ret ?: -ENOMEM;
    ret = view_call(view, &(struct call){ 0 }, FOP_LOOKUP,
                    &(struct lookup_args){ .inode = inode, .name = "" }, &reply);
    lookup_reply_fini(&reply);
    return MIN(ret, 0);
}

/* -ENOENT: no snapshot has it. */
static int views_search(struct xlator *xl, struct inode *inode)
{
    struct snapshots *snapshots = xl->state;
    int error = -ENOENT;

    for (unsigned i = 0;; i++) {
        AUTO(view) view = view_at(&snapshots->views, i);
        if (!view)
            return error;
        const gfid_t real = flipped(&inode->gfid, &view->id, FLIP_SNAPSHOT);
        if (version_of(&real) == 0 && !gfid_is_root(&real))
            continue;
        int ret = view_search(snapshots, view, &real);
        if (ret == 0) {
            remember(xl, inode, &(struct origin){ .id = view->id });
            return 0;
        }
        if (ret != -ENOENT && ret != -ESTALE)
            error = ret;
    }
}

int identity_of(struct xlator *xl, struct inode *inode, struct identity *ret_identity)
{
    struct snapshots *snapshots = xl->state;

    *ret_identity = (struct identity){ .kind = IN_VOLUME };
    if (inode_is_plain(inode))
        return 0;
    const gfid_t parent = identity_of_directory(&inode->gfid);
    const struct origin *origin = slot_get(&inode->slots, xl);
    if (!origin && (version_of(&parent) == VERSION_PLAIN || gfid_is_root(&parent))) {
        *ret_identity = (struct identity){ .kind = SNAPSHOT_DIRECTORY, .real = parent };
        return 0;
    }
    int ret = origin ? 0 : version_of(&inode->gfid) < 0xb ? -ENOENT : views_search(xl, inode);
    if (ret < 0)
        return ret == -ENOENT ? 0 : ret; /* the volume may have a gfid that is no UUID */
    origin = slot_get(&inode->slots, xl);
    ret_identity->view = origin ? view_with_id(&snapshots->views, &origin->id) : NULL;
    if (!ret_identity->view)
        return -ESTALE;
    ret_identity->kind = IN_SNAPSHOT;
    ret_identity->real = translated(&inode->gfid, origin);
    ret_identity->salt = origin->salt;
    return view_open(&snapshots->views, ret_identity->view);
}

void identity_fini(struct identity *identity)
{
    view_unref(identity->view);
}
