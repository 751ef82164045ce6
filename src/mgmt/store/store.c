/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The working directory. Promises: whoever looks, after a crash too, finds each file whole, and
 * each volume there or not; a full disk leaves the old files.
 *
 * A volume's files are staged beside the old ones, then take their places: bricks before `info`,
 * which names them, and bricks that are gone go last. A new volume is made in trash/ and moved
 * to vols/ when it is complete, in exchange for what has its name there; one that is deleted moves
 * there before it is taken apart. (A genuine glusterd does not start with anything in vols/ that is
 * no volume; it has a trash/ too.)
 * Locks: flock(2) on vols/ over everything that changes files; it ends with the process. */
#include "mgmt/store/store.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>

#include "core/env.h"
#include "mgmt/config/records/served.h"
#include "mgmt/base/store_dir.h"
#include "mgmt/store/store_peers.h"
#include "mgmt/store/store_setup.h"
#include "mgmt/store/store_text.h"
#include "mgmt/volgen/volgen.h"

enum {
    DIRECTORY_MODE = 0755
};

/* The directory of volumes, ours until it is closed. */
static int lock_volumes(int root)
{
    AUTO_FD vols = dir_open(root, "vols", DIRECTORY_MODE);
    int ret = vols < 0 ? vols : env_flock(vols, LOCK_EX);

    return ret < 0 ? ret : TAKE_FD(vols);
}

/* --- the files of one volume ------------------------------------------------------------------ */

/* What is staged and waits for its turn. */
struct change {
    int dir; /* of the volume */
    const struct config *config;
    char **names;
    unsigned count;
};

static void change_fini(struct change *change)
{
    for (unsigned i = 0; i < change->count; i++) {
        dir_unstage(change->dir, change->names[i]);
        free(change->names[i]);
    }
    free(change->names);
}

static int change_stage(struct change *change, const char *name, const char *text)
{
    AUTO_FREE char *old = NULL;

    if (dir_read(change->dir, name, &old) == 0 && strcmp(old, text) == 0)
        return 0;
    char **names = realloc(change->names, (change->count + 1) * sizeof(*names));
    if (!names)
        return -ENOMEM;
    change->names = names;
    char *copy = strdup(name);
    int ret = copy ? dir_stage(change->dir, name, text) : -ENOMEM;
    if (ret < 0)
        free(copy);
    else
        names[change->count++] = copy;
    return ret;
}

static int change_publish(struct change *change)
{
    int ret = 0;

    for (unsigned i = 0; i < change->count && ret == 0; i++)
        ret = dir_publish(change->dir, change->names[i]);
    if (ret == 0 && change->count > 0) {
        AUTO_FD bricks = dir_open(change->dir, "bricks", 0);
        ret = bricks < 0 ? bricks : dir_sync(bricks);
    }
    return ret == 0 && change->count > 0 ? dir_sync(change->dir) : ret;
}

/* Where the brick ran last is known to its file alone. */
static int stage_brick(struct change *change, const char *name, const char *text)
{
    AUTO_FREE char *old = NULL, *now = strdup(text);
    int ret = now ? 0 : -ENOMEM;

    if (dir_read(change->dir, name, &old) < 0)
        return change_stage(change, name, text);
    for (unsigned i = 0; i < ARRAY_SIZE(store_ports) && ret == 0; i++) {
        char *next = NULL;
        ret = store_text_set(now, store_ports[i], store_text_number(old, store_ports[i]), &next);
        free(now);
        now = next;
    }
    return ret == 0 ? change_stage(change, name, now) : ret;
}

static int stage_checksum(struct change *change, const char *info)
{
    char text[32];
    uint32_t sum;
    int ret = store_checksum(info, change->config->op_version, &sum);

    if (ret < 0)
        return ret;
    snprintf(text, sizeof(text), "info=%" PRIu32 "\n", sum);
    return change_stage(change, "cksum", text);
}

static int stage_file(const char *name, const char *text, void *arg)
{
    struct change *change = arg;

    if (strncmp(name, "bricks/", 7) == 0)
        return stage_brick(change, name, text);
    int ret = strcmp(name, "info") == 0 ? stage_checksum(change, text) : 0;
    return ret == 0 ? change_stage(change, name, text) : ret;
}

static bool is_brick_of(const struct volume *volume, const char *name)
{
    const char *thin_arbiter = option_set_get(&volume->others, STORE_THIN_ARBITER);
    char brick[STORE_NAME_MAX + 1];

    for (unsigned i = 0; i < volume->brick_count; i++)
        if (store_brick_name(volume, i, brick) == 0 && strcmp(brick, name) == 0)
            return true;
    return thin_arbiter && strcmp(thin_arbiter, name) == 0;
}

static int count_entry(int dir, const char *name, bool is_directory, void *arg)
{
    (void)dir;
    (void)name;
    (void)is_directory;
    ++*(unsigned *)arg;
    return 0;
}

static int drop_stale_brick(int dir, const char *name, bool is_directory, void *arg)
{
    return is_directory || is_brick_of(arg, name) ? 0 : env_unlinkat(dir, name, 0);
}

/* Files of bricks that left; looking for them takes the square of the bricks, so they are counted
 * first. */
static int drop_stale_bricks(int volume_dir, const struct volume *volume)
{
    unsigned count = 0;
    AUTO_FD dir = dir_open(volume_dir, "bricks", 0);
    int ret = dir < 0 ? dir : dir_each(dir, count_entry, &count);

    if (ret < 0 || count == volume->brick_count)
        return ret;
    return dir_each(dir, drop_stale_brick, (void *)(uintptr_t)volume);
}

/* dir: the volume's, with bricks/ in it. */
static int write_files(int dir, const struct config *config, const struct volume *volume)
{
    struct change change = { .dir = dir, .config = config };
    int ret = volgen_files(config, volume, stage_file, &change);

    if (ret == 0)
        ret = store_format_volume(config, volume, stage_file, &change);
    if (ret == 0)
        ret = change_publish(&change);
    change_fini(&change);
    return ret < 0 ? ret : drop_stale_bricks(dir, volume);
}

/* --- volumes come and go ---------------------------------------------------------------------- */

struct place {
    int root, vols;
    const struct config *config;
    unsigned removed; /* volumes so far: names in trash/ */
};

/* Volumes on their way out, ours or a genuine one's, and new ones that a crash left there. */
static int drop_trash(int dir, const char *name, bool is_directory, void *arg)
{
    const char *dot = strrchr(name, '.');
    gfid_t id;

    (void)arg;
    if (is_directory && ((dot && strcmp(dot, ".deleted") == 0) || gfid_parse(name, &id) == 0))
        return dir_remove(dir, name);
    return 0;
}

/* What fails here is tried again with the next change. */
static void empty_trash(int root)
{
    AUTO_FD trash = dir_open(root, "trash", 0);

    if (trash >= 0 && dir_each(trash, drop_trash, NULL) == 0)
        (void)env_unlinkat(root, "trash", AT_REMOVEDIR); /* others may have something there */
}

static int remove_volume(struct place *place, const char *name)
{
    char gone[32];
    AUTO_FD trash = dir_open(place->root, "trash", DIRECTORY_MODE);

    snprintf(gone, sizeof(gone), "%u.deleted", place->removed++);
    int ret = trash < 0 ? trash : env_renameat2(place->vols, name, trash, gone, 0);
    if (ret == -ENOENT)
        return 0;
    return ret < 0 ? ret : dir_sync(place->vols);
}

/* What a genuine one has in each volume from the first day, and this version leaves alone. */
static int write_node_files(int dir)
{
    static const char state[] = "rebalance_status=0\nstatus=0\nrebalance_op=0\n"
                                "rebalance-id=00000000-0000-0000-0000-000000000000\n"
                                "rebalanced-files=0\nsize=0\nscanned=0\nfailures=0\nskipped=0\n"
                                "run-time=0.000000\n";
    int ret = dir_replace(dir, "node_state.info", state);
    return ret < 0 ? ret : dir_replace(dir, "snapd.info", "snapd-port=0\n");
}

static int fill_volume(int dir, const struct config *config, const struct volume *volume)
{
    int ret = env_mkdirat(dir, "bricks", DIRECTORY_MODE);

    if (ret == 0)
        ret = write_node_files(dir);
    return ret < 0 ? ret : write_files(dir, config, volume);
}

/* In one step with the end of what is there by that name: after a crash between two, the next start
 * would take the missing one for deleted. */
static int place_volume(struct place *place, int trash, const char *id, const char *name)
{
    int ret = env_renameat2(trash, id, place->vols, name, RENAME_EXCHANGE);

    if (ret == -EINVAL) { /* not on this file system */
        ret = remove_volume(place, name);
        ret = ret < 0 ? ret : -ENOENT;
    }
    return ret == -ENOENT ? env_renameat2(trash, id, place->vols, name, 0) : ret;
}

static int make_volume(struct place *place, const struct volume *volume)
{
    char id[UUID_TEXT_SIZE];
    AUTO_FD trash = dir_open(place->root, "trash", DIRECTORY_MODE);
    AUTO_FD dir = trash < 0 ? trash : dir_open(trash, gfid_format(&volume->id, id), DIRECTORY_MODE);
    int ret = dir < 0 ? dir : fill_volume(dir, place->config, volume);

    if (ret == 0)
        ret = place_volume(place, trash, id, volume->name);
    return ret < 0 ? ret : dir_sync(place->vols);
}

/* Whether vols/NAME is this volume, not what a crash or another volume of its name left. */
static bool is_there(const struct place *place, const struct volume *volume)
{
    char name[VOLUME_NAME_MAX + 8], line[UUID_TEXT_SIZE + 16], id[UUID_TEXT_SIZE];
    AUTO_FREE char *text = NULL;

    snprintf(name, sizeof(name), "%s/info", volume->name);
    snprintf(line, sizeof(line), "\nvolume-id=%s\n", gfid_format(&volume->id, id));
    return dir_read(place->vols, name, &text) == 0 && strstr(text, line);
}

static int write_volume(struct place *place, const struct volume *volume)
{
    if (!is_there(place, volume))
        return make_volume(place, volume);
    AUTO_FD dir = dir_open(place->vols, volume->name, 0);
    return dir < 0 ? dir : write_files(dir, place->config, volume);
}

static int drop_stale_volume(int dir, const char *name, bool is_directory, void *arg)
{
    struct place *place = arg;

    (void)dir;
    return is_directory && !config_volume(place->config, name) ? remove_volume(place, name) : 0;
}

static int remove_volumes(struct place *place, const struct config *before)
{
    int ret = 0;

    if (!before)
        return dir_each(place->vols, drop_stale_volume, place);
    for (unsigned i = 0; i < before->volume_count && ret == 0; i++)
        if (!config_volume(place->config, before->volumes[i]->name))
            ret = remove_volume(place, before->volumes[i]->name);
    return ret;
}

static bool same_options(const struct config *one, const struct config *other)
{
    return one->options_version == other->options_version && one->op_version == other->op_version;
}

static int write_volumes(struct place *place, const struct config *before)
{
    const struct config *now = place->config;
    int ret = remove_volumes(place, before);

    for (unsigned i = 0; i < now->volume_count && ret == 0; i++) {
        const struct volume *volume = now->volumes[i];
        bool is_same = before && same_options(before, now) &&
                       config_volume(before, volume->name) == volume;
        ret = is_same ? 0 : write_volume(place, volume);
    }
    return ret;
}

/* --- the server's own files ------------------------------------------------------------------- */

typedef int format_fn(const struct config *config, char **ret_text);

static int write_own(int root, const char *name, format_fn *format, const struct config *config)
{
    AUTO_FREE char *text = NULL, *old = NULL;
    int ret = format(config, &text);

    if (ret < 0 || (dir_read(root, name, &old) == 0 && store_text_equals(old, text)))
        return ret;
    return dir_replace(root, name, text);
}

struct write_job {
    const char *dir;
    const struct config *before, *now;
    int ret;
};

static void write_all(void *arg)
{
    struct write_job *job = arg;
    AUTO_FD root = dir_open(AT_FDCWD, job->dir, DIRECTORY_MODE);
    AUTO_FD vols = root < 0 ? root : lock_volumes(root);

    job->ret = MIN(vols, 0);
    if (vols < 0)
        return;
    empty_trash(root); /* of a crash */
    if (!job->before)
        job->ret = store_setup(root);
    if (job->ret == 0)
        job->ret = write_own(root, "glusterd.info", store_format_node, job->now);
    if (job->ret >= 0)
        job->ret = write_own(root, "options", store_format_options, job->now);
    if (job->ret >= 0 &&
        (!job->before || !members_equal(&job->before->members, &job->now->members)))
        job->ret = store_peers_write(root, job->now);
    if (job->ret >= 0)
        job->ret = write_volumes(&(struct place){ root, vols, job->now, 0 }, job->before);
    empty_trash(root);
}

int store_write(const char *dir, const struct config *before, const struct config *now)
{
    struct write_job job = { .dir = dir, .before = before, .now = now };

    hop(pool_default(), write_all, &job);
    return job.ret;
}

/* --- ports ------------------------------------------------------------------------------------ */

struct port_job {
    const char *dir;
    char path[VOLUME_NAME_MAX + STORE_NAME_MAX + 32]; /* of the brick's file */
    uint16_t port;
    int ret;
};

static int port_job_init(struct port_job *job, const char *dir, const struct volume *volume,
                         unsigned brick)
{
    char name[STORE_NAME_MAX + 1];
    int ret = store_brick_name(volume, brick, name);

    job->dir = dir;
    snprintf(job->path, sizeof(job->path), "vols/%s/bricks/%s", volume->name, name);
    return ret;
}

static void set_port(void *arg)
{
    struct port_job *job = arg;
    AUTO_FREE char *old = NULL, *text = NULL;
    AUTO_FD root = dir_open(AT_FDCWD, job->dir, 0);
    AUTO_FD vols = root < 0 ? root : lock_volumes(root);

    job->ret = vols < 0 ? vols : dir_read(root, job->path, &old);
    if (job->ret == 0)
        job->ret = store_text_set(old, store_ports[0], job->port, &text);
    if (job->ret == 0)
        job->ret = MIN(dir_replace(root, job->path, text), 0);
}

int store_set_port(const char *dir, const struct volume *volume, unsigned brick, uint16_t port)
{
    struct port_job job = { .port = port };
    int ret = port_job_init(&job, dir, volume, brick);

    if (ret < 0 || volume_is_snapshot(volume)) /* which has no files */
        return ret;
    hop(pool_default(), set_port, &job);
    return job.ret;
}

static void get_port(void *arg)
{
    struct port_job *job = arg;
    AUTO_FREE char *text = NULL;
    AUTO_FD root = dir_open(AT_FDCWD, job->dir, 0);

    if (root >= 0 && dir_read(root, job->path, &text) == 0)
        job->port = (uint16_t)store_text_number(text, store_ports[0]);
}

uint16_t store_get_port(const char *dir, const struct volume *volume, unsigned brick)
{
    struct port_job job = { 0 };

    if (port_job_init(&job, dir, volume, brick) < 0)
        return 0;
    hop(pool_default(), get_port, &job);
    return job.port;
}
