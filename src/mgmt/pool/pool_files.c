/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps the GlusterFS files of the working directory in step with the log, and reads what another
 * program has made of them. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/env.h"
#include "core/log.h"
#include "mgmt/pool/pool_parts.h"
#include "mgmt/store/store.h"

enum { /* free in the working directory, or no change is tried */
    ROOM_BYTES = 1 << 20,
    ROOM_FILES = 64,
};

#define WRITTEN_FORMAT "%020" PRIu64 "\n" /* as long as ever: it is written in its place */

/* --- the files -------------------------------------------------------------------------------- */

struct written {
    int dir;
    uint64_t index;
    int ret;
};

static void written_set_hop(void *arg)
{
    struct written *written = arg;
    char text[32];
    struct iovec all = { text,
                         (size_t)snprintf(text, sizeof(text), WRITTEN_FORMAT, written->index) };
    AUTO_FD file = env_openat(written->dir, WRITTEN, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    ssize_t ret = file < 0 ? file : env_pwritev(file, &all, 1, 0, 0);

    written->ret = ret < 0 ? (int)ret : env_fsync(file, true);
}

int files_set_written(struct pool *pool, uint64_t index)
{
    struct written written = { .dir = pool->dir_fd, .index = index };

    if (pool->written == written.index)
        return 0;
    hop(pool_default(), written_set_hop, &written);
    if (written.ret == 0)
        pool->written = written.index;
    return written.ret;
}

int files_write(struct pool *pool, const struct config *before, const struct config *now,
                uint64_t index)
{
    int ret = store_write(pool->dir, before, now);

    if (ret == 0)
        ret = files_set_written(pool, index);
    pool->are_files_known = ret == 0;
    return ret;
}

/* Whether they say what the log says already. */
bool files_hold(struct pool *pool, const struct config *logged)
{
    bool holds = store_holds(pool->dir, NULL, logged) == 1;

    pool->are_files_known = holds && files_set_written(pool, logged->index) == 0;
    return holds;
}

/* ext4 counts up to 4096 blocks as free that it refuses even to root. */
static uint64_t blocks_for_root(const struct statvfs *fs)
{
    return MAX(fs->f_bavail, fs->f_bfree - MIN(fs->f_bfree, (fsblkcnt_t)4096));
}

/* A full disk is told before anything is written. Counters in memory: this does not wait. */
int files_check_space(const struct pool *pool)
{
    struct statvfs room;
    int ret = env_fstatvfs(pool->dir_fd, &room);

    if (ret == 0 && (blocks_for_root(&room) * room.f_frsize < ROOM_BYTES ||
                     (room.f_files > 0 && room.f_ffree < ROOM_FILES)))
        return -ENOSPC;
    return ret;
}

/* --- files that another program changed ------------------------------------------------------- */

bool pool_files_hold(struct pool *pool)
{
    FLOCK(&pool->changing);
    AUTO(config) now = pool_get(pool);

    return store_holds(pool->dir, NULL, now) == 1;
}

/* What no file has: which bricks are out for work on their disks. Only GlusterFS counts the version
 * up beyond ours when it changes a volume, and then it has started them. */
static void bricks_stay_out(struct volume *volume, const struct volume *known)
{
    for (unsigned i = 0; i < volume->brick_count && i < known->brick_count; i++)
        if (strcmp(volume->bricks[i].path, known->bricks[i].path) == 0)
            volume->bricks[i].is_out = known->bricks[i].is_out;
}

static bool has_brick_of(const struct config *config, const gfid_t *node)
{
    for (unsigned i = 0; i < config->volume_count; i++)
        for (unsigned j = 0; j < config->volumes[i]->brick_count; j++)
            if (gfid_equal(&config->volumes[i]->bricks[j].node, node))
                return true;
    return false;
}

/* By its file, though the bricks are of the one that is known. */
static bool is_another_server(const struct config *found, const struct config *known)
{
    return !gfid_is_null(&found->node) && !gfid_equal(&found->node, &known->node) &&
           has_brick_of(found, &known->node);
}

int files_complete(struct config *found, const struct config *known)
{
    for (unsigned i = 0; i < found->volume_count; i++) {
        struct volume *volume = found->volumes[i];
        const struct volume *old = config_volume(known, volume->name);
        if (old && old != volume && gfid_equal(&old->id, &volume->id) &&
            volume->version <= old->version)
            bricks_stay_out(volume, old);
    }
    bool is_another = is_another_server(found, known);
    if (is_another)
        log_error("mgmt", 0,
                  "ignoring glusterd.info: its UUID differs from that of this server's bricks");
    if (is_another || gfid_is_null(&found->node))
        found->node = known->node;
    if (members_are_unformed(&known->members) || !gfid_equal(&found->node, &known->node) ||
        !members_have_same_peers(&found->members, &known->members, &known->node))
        return 0;
    return members_copy(&found->members, &known->members);
}

struct remains {
    int dir;
    const struct config *found, *known;
    const char *volume; /* that has a directory, and nothing in it that says what it is; or NULL */
};

static void remains_hop(void *arg)
{
    struct remains *remains = arg;
    char path[VOLUME_NAME_MAX + 8];
    struct stat st;

    for (unsigned i = 0; i < remains->known->volume_count && !remains->volume; i++) {
        const char *name = remains->known->volumes[i]->name;
        snprintf(path, sizeof(path), "vols/%s", name);
        if (!config_volume(remains->found, name) && env_fstatat(remains->dir, path, &st, 0) == 0)
            remains->volume = name;
    }
}

/* What a start has to make the best of is refused while somebody is there who can mend it. */
static int found_check(const struct pool *pool, const struct config *found,
                       const struct config *known, char error[POOL_ERROR_SIZE])
{
    struct remains remains = { .dir = pool->dir_fd, .found = found, .known = known };

    if (is_another_server(found, known)) {
        snprintf(error, POOL_ERROR_SIZE,
                 "glusterd.info: the UUID differs from that of this server's bricks");
        return -EINVAL;
    }
    if (!members_have_same_peers(&found->members, &known->members, &known->node)) {
        snprintf(error, POOL_ERROR_SIZE, "peers: use peer probe and peer detach to change them");
        return -EINVAL;
    }
    hop(pool_default(), remains_hop, &remains);
    if (!remains.volume)
        return 0;
    snprintf(error, POOL_ERROR_SIZE, "vols/%s/info: %s", remains.volume, strerror(ENOENT));
    return -EINVAL;
}

int pool_files_read(struct pool *pool, struct config **ret_config, char error[POOL_ERROR_SIZE])
{
    FLOCK(&pool->changing);
    AUTO(config) now = pool_get(pool);
    AUTO(config) found = NULL;

    int ret = store_read(pool->dir, NULL, &found, error);
    if (ret == 0)
        ret = found_check(pool, found, now, error);
    if (ret == 0)
        ret = files_complete(found, now);
    if (ret < 0)
        return ret;
    *ret_config = TAKE(found);
    return 0;
}

int pool_files_write(struct pool *pool)
{
    FLOCK(&pool->changing);
    AUTO(config) now = pool_get(pool);
    AUTO(config) logged = machine_logged(pool);

    return files_write(pool, NULL, now, config_is_alone(now) ? logged->index : now->index);
}

struct config *pool_replaced(struct pool *pool)
{
    FLOCK(&pool->changing);
    return pool->replaced ? config_ref(pool->replaced) : NULL;
}
