/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Looks at a working directory: what it says, and whether it still says what we wrote. Changes no
 * file. */
#include "mgmt/store/store.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "core/log.h"
#include "mgmt/base/store_dir.h"
#include "mgmt/store/store_peers.h"
#include "mgmt/store/store_text.h"

/* --- reading ---------------------------------------------------------------------------------- */

struct read_job {
    const char *dir;
    const struct config *known; /* or NULL */
    struct config *config;
    char *error;
    int root, vols;
    const char *volume; /* that is read just now */
    int ret;
};

static int read_refuse(struct read_job *job, int ret, const char *name, const char *why)
{
    snprintf(job->error, STORE_ERROR_SIZE, "%s: %s", name, why ? why : strerror(-ret));
    return ret;
}

static int get_file(const char *name, char **ret_text, void *arg)
{
    const struct read_job *job = arg;
    char path[VOLUME_NAME_MAX + STORE_NAME_MAX + 16];

    snprintf(path, sizeof(path), "%s/%s", job->volume, name);
    return dir_read(job->vols, path, ret_text);
}

static bool is_damage(int ret)
{
    return ret == -EBADMSG || ret == -EFBIG || ret == -EIO || ret == -ENOENT;
}

/* Whoever edited the file by hand may want it back; the volume's directory is made anew. */
static void keep_aside(const struct read_job *job, const char *name)
{
    char path[STORE_NAME_MAX + 16], aside[STORE_NAME_MAX + 32];

    snprintf(path, sizeof(path), "%s/info", name);
    snprintf(aside, sizeof(aside), "%s.info.damaged", name);
    (void)env_unlinkat(job->root, aside, 0); /* an older one */
    int ret = env_linkat(job->vols, path, job->root, aside, 0);
    if (ret < 0 && ret != -ENOENT)
        log_warn("store", ret, "cannot keep a copy of vols/%s as %s", path, aside);
}

/* *ret_volume: what is known of it, or NULL where nothing is. */
static void take_known(const struct read_job *job, const char *name, struct volume **ret_volume)
{
    const struct volume *known = job->known ? config_volume(job->known, name) : NULL;

    if (!known)
        return;
    log_error("store", 0, "%s: using volume %s from the log", job->error, name);
    job->error[0] = '\0';
    *ret_volume = volume_ref(known);
}

static int read_volume(int dir, const char *name, bool is_directory, void *arg)
{
    struct read_job *job = arg;
    struct volume *volume = NULL;
    char path[STORE_NAME_MAX + 16];
    struct stat st;
    int ret;

    (void)dir;
    if (!is_directory)
        return 0;
    if (job->config->volume_count >= VOLUMES_MAX)
        return read_refuse(job, -E2BIG, "vols", "too many volumes");
    snprintf(path, sizeof(path), "vols/%s/info", name);
    if (env_fstatat(job->root, path, &st, 0) == -ENOENT) {
        ret = read_refuse(job, -ENOENT, path, NULL);
        take_known(job, name, &volume);
        if (volume)
            return config_put_volume(job->config, volume);
        job->error[0] = '\0';
        log_warn("store", 0, "vols/%s has no info file: ignoring this incomplete volume", name);
        return 0;
    }
    job->volume = name;
    ret = store_parse_volume(name, get_file, job, &volume, job->error);
    if (is_damage(ret))
        take_known(job, name, &volume);
    if (ret < 0 && volume)
        keep_aside(job, name);
    return volume ? config_put_volume(job->config, volume) : ret;
}

/* *ret_text stays NULL when there is no such file. */
static int read_own(struct read_job *job, const char *name, char **ret_text)
{
    int ret = dir_read(job->root, name, ret_text);
    return ret == 0 || ret == -ENOENT ? 0 : read_refuse(job, ret, name, NULL);
}

static int parse_node(struct read_job *job)
{
    AUTO_FREE char *text = NULL;
    int ret = read_own(job, "glusterd.info", &text);

    if (ret == 0 && text)
        return store_parse_node(text, job->config, job->error);
    if (ret == 0 && job->config->volume_count > 0)
        return read_refuse(job, -EBADMSG, "glusterd.info", "missing, although volumes exist");
    return ret < 0 ? ret : read_refuse(job, -ENOENT, "glusterd.info", NULL);
}

static int read_node(struct read_job *job)
{
    int ret = parse_node(job);

    if (!job->known || ret == -ENOENT || !is_damage(ret))
        return ret;
    log_error("store", 0, "%s: using the UUID from the log", job->error);
    job->error[0] = '\0';
    job->config->node = job->known->node;
    job->config->op_version = job->known->op_version;
    return 0;
}

static int read_options(struct read_job *job)
{
    AUTO_FREE char *text = NULL;
    int ret = read_own(job, "options", &text);

    if (ret == 0 && text)
        ret = store_parse_options(text, job->config, job->error);
    if (!job->known || !is_damage(ret))
        return ret;
    log_error("store", 0, "%s: using the pool's options from the log", job->error);
    job->error[0] = '\0';
    option_set_fini(&job->config->options); /* what came before the damage */
    job->config->options = (struct option_set){ 0 };
    job->config->options_version = job->known->options_version;
    return option_set_add(&job->config->options, &job->known->options);
}

static int read_volumes(struct read_job *job)
{
    AUTO_FD vols = dir_open(job->root, "vols", 0);

    job->vols = vols;
    if (vols == -ENOENT)
        return 0;
    return vols < 0 ? read_refuse(job, vols, "vols", NULL) : dir_each(vols, read_volume, job);
}

static void read_all(void *arg)
{
    struct read_job *job = arg;
    AUTO_FD root = dir_open(AT_FDCWD, job->dir, 0);

    job->root = root;
    job->ret = root < 0 ? read_refuse(job, root, job->dir, NULL) : read_volumes(job);
    if (job->ret == 0)
        job->ret = read_node(job);
    if (job->ret == 0)
        job->ret = read_options(job);
    if (job->ret == 0)
        job->ret = store_peers_read(root, &job->config->node, &job->config->members, job->error);
}

int store_read(const char *dir, const struct config *known, struct config **ret_config,
               char error[STORE_ERROR_SIZE])
{
    AUTO(config) config = config_new();
    struct read_job job = { .dir = dir, .known = known, .config = config, .error = error };

    error[0] = '\0';
    if (!config)
        return -ENOMEM;
    hop(pool_default(), read_all, &job);
    if (job.ret < 0 && !error[0])
        (void)read_refuse(&job, job.ret, dir, NULL); /* the text is what counts */
    if (job.ret == 0)
        *ret_config = TAKE(config);
    return job.ret;
}

/* --- whose the files are ---------------------------------------------------------------------- */

struct holds_job {
    const char *dir;
    const struct config *before, *now;
    int root;
    const char *volume; /* whose files are compared; its texts as they were: */
    struct option_set old;
    int ret;
};

static int keep_text(const char *name, const char *text, void *arg)
{
    return option_set_put(arg, name, text);
}

/* -EBADMSG: the file is neither as it is to be nor as it was. */
static int compare_file(const char *name, const char *text, void *arg)
{
    const struct holds_job *job = arg;
    const char *old = option_set_get(&job->old, name);
    char path[VOLUME_NAME_MAX + STORE_NAME_MAX + 16];
    AUTO_FREE char *found = NULL;

    snprintf(path, sizeof(path), "vols/%s/%s", job->volume, name);
    int ret = dir_read(job->root, path, &found);
    if (ret == -ENOENT) /* a new brick's, whose turn had not come */
        return job->old.count > 0 && !old ? 0 : -EBADMSG;
    if (ret < 0)
        return ret;
    return store_text_equals(found, text) || (old && store_text_equals(found, old)) ? 0 : -EBADMSG;
}

static bool is_missing(const struct holds_job *job, const char *volume)
{
    char path[VOLUME_NAME_MAX + 16];
    struct stat st;

    snprintf(path, sizeof(path), "vols/%s/info", volume);
    return env_fstatat(job->root, path, &st, 0) == -ENOENT;
}

static int compare_volume(struct holds_job *job, const struct volume *volume)
{
    const struct volume *old = job->before ? config_volume(job->before, volume->name) : NULL;
    int ret = 0;

    if (is_missing(job, volume->name))
        return job->before && (!old || !gfid_equal(&old->id, &volume->id)) ? 0 : -EBADMSG;
    job->volume = volume->name;
    if (old)
        ret = store_format_volume(job->before, old, keep_text, &job->old);
    if (ret == 0)
        ret = store_format_volume(job->now, volume, compare_file, job);
    option_set_fini(&job->old);
    job->old = (struct option_set){ 0 };
    return ret;
}

/* A volume that nobody knows is another program's; so is one of the name of a volume that we were
 * about to remove, which leaves as it was. */
static int check_known(int dir, const char *name, bool is_directory, void *arg)
{
    const struct holds_job *job = arg;
    const struct volume *old = job->before ? config_volume(job->before, name) : NULL;
    struct holds_job gone = { .dir = job->dir, .now = job->before, .root = job->root };

    (void)dir;
    if (!is_directory || config_volume(job->now, name) || is_missing(job, name))
        return 0;
    return old ? compare_volume(&gone, old) : -EBADMSG;
}

typedef int format_fn(const struct config *config, char **ret_text);

static int compare_own(const struct holds_job *job, const char *name, format_fn *format)
{
    AUTO_FREE char *found = NULL, *text = NULL, *old = NULL;
    int ret = dir_read(job->root, name, &found);

    if (ret == 0)
        ret = format(job->now, &text);
    if (ret == 0 && job->before)
        ret = format(job->before, &old);
    if (ret < 0)
        return ret == -ENOENT ? -EBADMSG : ret;
    return store_text_equals(found, text) || (old && store_text_equals(found, old)) ? 0 : -EBADMSG;
}

static void compare_all(void *arg)
{
    struct holds_job *job = arg;
    AUTO_FD root = dir_open(AT_FDCWD, job->dir, 0);
    AUTO_FD vols = root < 0 ? root : dir_open(root, "vols", 0);

    job->root = root;
    job->ret = vols < 0 ? vols : dir_each(vols, check_known, job);
    if (job->ret == 0)
        job->ret = compare_own(job, "glusterd.info", store_format_node);
    if (job->ret == 0)
        job->ret = compare_own(job, "options", store_format_options);
    if (job->ret == 0)
        job->ret = store_peers_compare(root, job->now);
    for (unsigned i = 0; i < job->now->volume_count && job->ret == 0; i++)
        job->ret = compare_volume(job, job->now->volumes[i]);
}

int store_holds(const char *dir, const struct config *before, const struct config *config)
{
    struct holds_job job = { .dir = dir, .before = before, .now = config };

    hop(pool_default(), compare_all, &job);
    if (job.ret == -EBADMSG || job.ret == -ENOENT || job.ret == -EFBIG)
        return 0;
    return job.ret < 0 ? job.ret : 1;
}
