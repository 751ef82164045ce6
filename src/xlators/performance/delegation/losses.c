/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A deferred change that has failed is reported by the next fsync of its inode and of each
 * directory above it. */
#include "core/guards.h"
#include "xlators/performance/delegation/state.h"

static void mark_locked(struct delegation *state, const gfid_t *gfid)
{
    AUTO(inode) inode = inode_get(state->xl->graph->inodes, gfid);

    if (!inode)
        return;
    inode_note_loss(inode, -EIO);
    for (unsigned i = 0; i < LOSSES_KEPT; i++)
        if (state->lost[i] == inode)
            return;
    struct inode **slot = &state->lost[state->lost_next++ % LOSSES_KEPT];
    inode_unref(*slot);
    *slot = TAKE(inode);
}

void losses_note(const struct job *job, int error)
{
    struct delegation *state = job->state;
    const gfid_t *gfid = &job->before.gfid;
    const char *reason = error == -EKEYREVOKED ? "the mount was cut off for too long"
                                               : strerror(-error);

    guards_count(GUARD_UNSYNCED_LOST);
    log_error(state->xl, 0, "deferred changes to %s are lost: %s", job->node->path, reason);
    HOLD(&state->mutex);
    for (const struct known *node; (node = map_get(&state->nodes, gfid, sizeof(*gfid)));
         gfid = &node->parent)
        mark_locked(state, gfid);
    mark_locked(state, gfid);
    mark_locked(state, &gfid_root);
    (void)map_put(&state->untraced, gfid, sizeof(*gfid)); /* else the root still reports it */
    state->failures++;
    if (state->lease_failures++ == 0)
        snprintf(state->first_failure, sizeof(state->first_failure), "%s: %s", job->node->path,
                 reason);
    grants_recall_all_locked(state);
}

static int mark_ancestors(struct delegation *state, gfid_t gfid)
{
    while (!gfid_is_root(&gfid)) {
        AUTO(inode) dir = inode_get(state->xl->graph->inodes, &gfid);
        struct lookup_reply out = { 0 };
        const int ret = dir ? fop_lookup(first_child(state->xl), &(struct call){ 0 },
                                         &(struct lookup_args){ .parent = dir, .name = ".." }, &out)
                            : -ENOMEM;
        gfid = out.stat.gfid;
        lookup_reply_fini(&out);
        if (ret < 0 || gfid_is_null(&gfid))
            return ret == -ENOENT || ret == -ESTALE ? 0 : MIN(ret, 0);
        HOLD(&state->mutex);
        mark_locked(state, &gfid);
    }
    return 0;
}

static void *first_untraced(struct delegation *state)
{
    HOLD(&state->mutex);
    return map_next(&state->untraced, NULL);
}

int losses_trace(struct delegation *state)
{
    FLOCK(&state->tracing);
    for (void *dir; (dir = first_untraced(state));) {
        const int ret = mark_ancestors(state, *(const gfid_t *)map_key(&state->untraced, dir));
        if (ret < 0)
            return ret;
        HOLD(&state->mutex);
        map_remove(&state->untraced, dir);
    }
    return 0;
}
