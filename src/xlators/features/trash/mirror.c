/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Makes the directories of the trash that take a directory's entries. */
#include <xxhash.h>

#include "core/env.h"
#include "xlators/features/trash/trash.h"

enum {
    PRIVATE_MODE = S_IFDIR | 0700
};

struct trash_node *trash_node_get(struct xlator *xl, struct inode *inode)
{
    struct trash_node *node = slot_get(&inode->slots, xl);

    if (node)
        return node;
    struct trash_node *fresh = calloc(1, sizeof(*fresh));
    node = fresh ? slot_add(&inode->slots, xl, fresh) : NULL;
    if (node != fresh)
        free(fresh);
    return node;
}

static struct trash_batch batch_get(struct trash *trash)
{
    const int64_t now_s = env_wallclock().tv_sec;
    const int64_t span_s = MIN((int64_t)(trash->age_max_ns / NS_PER_S), (int64_t)TRASH_BATCH_S);
    struct trash_batch *batch = &trash->batch;
    HOLD(&trash->mutex);

    if (now_s < batch->began_s || now_s >= batch->began_s + span_s ||
        env_now_ns() - trash->batch_began_ns >= (uint64_t)span_s * NS_PER_S)
        batch->id = 0;
    while (batch->id == 0) {
        batch->began_s = now_s;
        trash->batch_began_ns = env_now_ns();
        env_random(&batch->id, sizeof(batch->id));
    }
    return *batch;
}

void trash_batch_end(struct trash *trash, uint32_t batch_id)
{
    HOLD(&trash->mutex);

    if (trash->batch.id == batch_id)
        trash->batch.id = 0;
}

/* The caller, as the bricks see it. */
static uint32_t user_of(const struct trash *trash, const struct call *call)
{
    const bool is_squashed = trash->squashes_all || (trash->squashes_root && call->uid == 0);
    const bool is_exempt = trash->is_trusted && call->pid == PID_NO_ROOT_SQUASH;

    return is_squashed && !is_exempt ? (uint32_t)trash->anonymous_uid : call->uid;
}

/* Moves *at to its subdirectory. -EEXIST: something else has the name. */
static int descend(const struct trash_io *io, gfid_t *at, const char *name)
{
    struct iatt stat;
    int ret = trash_lookup(io, at, name, &stat);

    if (ret == -ENOENT) {
        stat.mode = PRIVATE_MODE;
        trash_gfid_generate(&stat.gfid);
        ret = trash_mkdir(io, at, name, &stat);
        if (ret == -EEXIST)
            ret = trash_lookup(io, at, name, &stat);
    }
    if (ret == -ENODATA) /* a directory without a gfid, as GlusterFS's trash makes them */
        return -EEXIST;
    if (ret < 0)
        return ret;
    if (!S_ISDIR(stat.mode) || !trash_is_inner(&stat.gfid) ||
        stat.uid != user_of(io->xl->state, &io->call))
        return -EEXIST;
    *at = stat.gfid;
    if (stat.mode == PRIVATE_MODE)
        return 0;
    stat.mode = PRIVATE_MODE; /* in spite of storage.force-directory-mode */
    return trash_setattr(io, &stat, VALID_MODE);
}

static int bin_enter(const struct trash_io *io, gfid_t *ret_bin)
{
    const uint32_t uid = user_of(io->xl->state, &io->call);
    char name[32];

    *ret_bin = trash_top;
    snprintf(name, sizeof(name), "%u", uid);
    const int ret = descend(io, ret_bin, name);
    if (ret != -EEXIST && ret != -ENOENT)
        return ret;
    snprintf(name, sizeof(name), "%u" TRASH_SPARE_SUFFIX, uid);
    return descend(io, ret_bin, name);
}

/* The keeper creates it too, but a removal may come first. */
static int top_await(const struct trash_io *io)
{
    const struct trash_io root = { io->xl, .call.pid = PID_NO_ROOT_SQUASH };
    struct trash *trash = io->xl->state;
    char name[NAME_MAX + 1];
    struct iatt stat;
    const int ret = trash_lookup(io, &trash_top, "", &stat);

    if (!trash_is_gone(ret))
        return ret;
    {
        HOLD(&trash->mutex);
        memcpy(name, trash->dir_name, sizeof(name));
    }
    return trash_top_ensure(&root, name);
}

static int mirror_make(const struct trash_io *io, const struct trash_batch *batch, const char *path,
                       gfid_t *ret_mirror)
{
    AUTO_FREE char *copy = strdup(path);
    char batch_name[NAME_MAX + 1], *rest = copy;

    if (!copy)
        return -ENOMEM;
    trash_batch_format(batch, batch_name);
    int ret = top_await(io) ?: bin_enter(io, ret_mirror) ?: descend(io, ret_mirror, batch_name);
    for (const char *name; ret == 0 && (name = strsep(&rest, "/"));)
        ret = *name ? descend(io, ret_mirror, name) : 0;
    return ret;
}

int trash_place_find(const struct trash_io *io, struct inode *dir, const char *path,
                     struct trash_place *ret_place)
{
    struct trash *trash = io->xl->state;
    struct trash_node *node = trash_node_get(io->xl, dir);
    const struct trash_batch batch = batch_get(trash);
    const uint64_t key = XXH64(path, strlen(path),
                               (uint64_t)batch.id << 32 | user_of(trash, &io->call)) |
                         1;

    if (!node)
        return -ENOMEM;
    inode_retain(dir);
    {
        HOLD(&trash->mutex);
        *ret_place = (struct trash_place){ node->mirror, batch.id };
        if (node->mirror_key == key)
            return 0;
    }
    const int ret = mirror_make(io, &batch, path, &ret_place->mirror);
    HOLD(&trash->mutex);
    node->mirror = ret_place->mirror;
    node->mirror_key = ret == 0 ? key : 0;
    return ret;
}

void trash_place_forget(struct xlator *xl, struct inode *dir)
{
    struct trash_node *node = slot_get(&dir->slots, xl);
    HOLD(&((struct trash *)xl->state)->mutex);

    if (node)
        node->mirror_key = 0;
}
