/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Opens the pool: decides between the log and the files of the working directory, and converts the
 * log of earlier releases. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/env.h"
#include "core/log.h"
#include "mgmt/base/store_dir.h"
#include "mgmt/pool/change.h"
#include "mgmt/pool/log_legacy.h"
#include "mgmt/pool/peer_key.h"
#include "mgmt/pool/pool_parts.h"
#include "mgmt/store/store.h"
#include "mgmt/store/store_compare.h"
#include "rpc/command.h"

/* --- importing files -------------------------------------------------------------------------- */

/* Makes what was found in the files, or began with, an entry of the log. */
static int import(struct pool *pool, struct config *found, char error[POOL_ERROR_SIZE])
{
    if (gfid_is_null(&found->node))
        gfid_generate(&found->node);
    int ret = machine_put(pool, found);
    if (ret < 0) {
        snprintf(error, POOL_ERROR_SIZE, "%s: cannot write: %s", pool->log_dir, strerror(-ret));
        return ret;
    }
    AUTO(config) logged = machine_logged(pool);
    if (!files_hold(pool, logged))
        ret = files_write(pool, NULL, logged, logged->index);
    if (ret < 0)
        snprintf(error, POOL_ERROR_SIZE, "%s: cannot write: %s", pool->dir, strerror(-ret));
    return ret;
}

/* The log is empty: the first start here, or the first after a genuine glusterd. */
static int begin_from_files(struct pool *pool, char error[POOL_ERROR_SIZE])
{
    char what[CHANGE_TEXT_SIZE];
    AUTO(config) nothing = config_new();
    AUTO(config) found = NULL;

    if (!nothing)
        return -ENOMEM;
    int ret = store_read(pool->dir, NULL, &found, error);
    if (ret == -ENOENT) {
        log_info("mgmt", 0, "%s is empty: creating a pool of one server", pool->dir);
        return import(pool, nothing, error);
    }
    if (ret < 0)
        return ret;
    change_describe(nothing, found, what);
    log_info("mgmt", 0, "importing the configuration in %s: %s", pool->dir, what);
    return import(pool, found, error);
}

/* The files are neither what the log says, nor left half-way to it by a crash of ours. */
static int import_foreign(struct pool *pool, const struct config *logged,
                          char error[POOL_ERROR_SIZE])
{
    char what[CHANGE_TEXT_SIZE];
    AUTO(config) found = NULL;

    int ret = store_read(pool->dir, logged, &found, error);
    if (ret == -ENOENT) {
        log_warn("mgmt", 0, "the files of %s are missing: rewriting them from its log", pool->dir);
        return files_write(pool, NULL, logged, logged->index);
    }
    if (ret == 0)
        ret = files_complete(found, logged);
    if (ret < 0)
        return ret;
    change_describe(logged, found, what);
    log_warn("mgmt", 0, "another program has changed %s, which is now in force: %s%s", pool->dir,
             what[0] ? what : "only the formatting",
             what[0] ? " (until the next change, gluster pool adopt log undoes this)" : "");
    ret = import(pool, found, error);
    if (ret == 0 && what[0] && config_is_alone(found) && config_is_alone(logged))
        pool->replaced = config_ref(logged);
    return ret;
}

static int found_take(const struct config *logged, const struct config *latest,
                      struct config **ret_next, void *arg)
{
    struct config *found = arg;

    (void)latest;
    found->index = logged->index + 1;
    *ret_next = config_ref(found);
    return 0;
}

/* One member cannot put its files in force for the pool, and overwriting them would undo what
 * GlusterFS did. The server serves from them, outside the log, like one that is being migrated. */
static int import_as_member(struct pool *pool, const struct config *logged,
                            char error[POOL_ERROR_SIZE])
{
    AUTO(config) found = NULL;

    if (store_read(pool->dir, logged, &found, error) < 0 ||
        !gfid_equal(&found->node, &logged->node))
        return 0; /* the applier rewrites them */
    const char *what = members_have_same_peers(&found->members, &logged->members, &logged->node)
                           ? store_difference(found, logged)
                           : "the peers";
    if (!what)
        return 0;
    log_warn("mgmt", 0,
             "another program has changed %s in %s: this server uses those files and "
             "takes no changes until it has rejoined the pool",
             what, pool->dir);
    int ret = pool_replace(pool, NULL, true, found_take, found);
    if (ret == 0)
        return import(pool, found, error);
    snprintf(error, POOL_ERROR_SIZE, "%s: cannot write: %s", pool->log_dir, strerror(-ret));
    return ret;
}

static int files_reconcile(struct pool *pool, char error[POOL_ERROR_SIZE])
{
    AUTO(config) logged = machine_logged(pool);
    AUTO(config) before = machine_before(pool);
    const bool was_written = pool->written == logged->index;
    const bool was_replaced = pool->written == 0 && before->index == logged->index;

    if (logged->index == 0)
        return begin_from_files(pool, error);
    if (files_hold(pool, logged))
        return 0;
    if (!config_is_alone(logged) && !members_are_unformed(&logged->members))
        return was_written ? import_as_member(pool, logged, error) : 0;
    /* A former member's files may be several entries behind. */
    const bool was_member = was_replaced || !config_is_alone(before);
    if (was_written || (!was_member && store_holds(pool->dir, before, logged) != 1))
        return import_foreign(pool, logged, error);
    int ret = files_write(pool, was_member ? NULL : before, logged, logged->index);
    if (ret < 0) /* the next change tries again */
        log_warn("mgmt", ret, "cannot finish the files of %s", pool->dir);
    return 0;
}

/* --- opening the log -------------------------------------------------------------------------- */

/* Opens the working directory, with a place of our own in it that outlives a loss of power. */
static void directory_hop(void *arg)
{
    struct pool *pool = arg;
    AUTO_FD fd = env_openat(AT_FDCWD, pool->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);

    int ret = fd < 0 ? fd : env_mkdirat(fd, OWN_DIR, 0700);
    if (ret == 0)
        ret = env_fsync(fd, false);
    AUTO_FREE char *written = NULL;
    if (fd >= 0 && dir_read(fd, WRITTEN, &written) == 0)
        pool->written = strtoull(written, NULL, 10);
    pool->dir_fd = ret == 0 || ret == -EEXIST ? TAKE_FD(fd) : ret;
}

struct rename {
    const char *from, *to;
    int ret;
};

static void rename_hop(void *arg)
{
    struct rename *rename = arg;
    rename->ret = env_renameat2(AT_FDCWD, rename->from, AT_FDCWD, rename->to, 0);
}

/* The files take the place of a damaged log, if they can be read. */
static int damaged_set_aside(struct pool *pool, const char *dir)
{
    char ignored[STORE_ERROR_SIZE], *aside = NULL;
    AUTO(config) files = NULL;

    if (store_read(pool->dir, NULL, &files, ignored) < 0)
        return -EBADMSG;
    if (asprintf(&aside, "%s.damaged-%lld", dir, (long long)env_wallclock().tv_sec) < 0)
        return -ENOMEM;
    struct rename rename = { .from = dir, .to = aside };
    hop(pool_default(), rename_hop, &rename);
    if (rename.ret == 0)
        log_error("mgmt", 0, "%s is damaged: it is kept as %s, and the files of %s are in force",
                  dir, aside, pool->dir);
    free(aside);
    return rename.ret;
}

static int legacy_replay(const json_t *pending, char **ret_snapshot, void *arg)
{
    MACHINE_STATE state = { 0 };

    (void)pending;
    int ret = machine_state_parse(command_text(arg, "snapshot", NULL), &state);
    if (ret < 0)
        return ret;
    machine_state_replay(&state, json_object_get(arg, "entries"));
    if (state.now->index == 0)
        return -ENODATA;
    return machine_state_format(state.now, state.before, ret_snapshot);
}

/* If both logs exist, the conversion was interrupted or an earlier release has run since. */
static int legacy_convert(struct pool *pool, char error[POOL_ERROR_SIZE])
{
    json_auto_t *legacy = NULL;

    int ret = log_legacy_read(pool->legacy_dir, &legacy);
    if (ret == -ENOENT)
        return 0;
    if (ret == 0)
        ret = pool_log_replace(pool->log, NULL, false, legacy_replay, legacy);
    if (ret == 0 || ret == -ENODATA)
        ret = log_legacy_remove(pool->legacy_dir);
    if (ret == -EBADMSG)
        ret = damaged_set_aside(pool, pool->legacy_dir);
    if (ret < 0)
        snprintf(error, POOL_ERROR_SIZE, "%s: cannot convert: %s", pool->legacy_dir,
                 ret == -EBUSY ? "another process is using it" : strerror(-ret));
    return ret;
}

/* A new log gets a new key, so that peers do not count on votes that the old log held. */
static int key_load(struct pool *pool, char error[POOL_ERROR_SIZE])
{
    AUTO(config) logged = machine_logged(pool);

    int ret = peer_key_load(pool->dir_fd, logged->index == 0, pool->key);
    if (ret < 0)
        snprintf(error, POOL_ERROR_SIZE, "%s/" PEER_KEY_FILE ": %s", pool->dir, strerror(-ret));
    return ret;
}

static int begin(struct pool *pool, char error[POOL_ERROR_SIZE])
{
    hop(pool_default(), directory_hop, pool);
    if (pool->dir_fd < 0) {
        snprintf(error, POOL_ERROR_SIZE, "%s/" OWN_DIR ": %s", pool->dir, strerror(-pool->dir_fd));
        return pool->dir_fd;
    }
    int ret = machine_open(pool, error);
    if (ret == -EBADMSG && damaged_set_aside(pool, pool->log_dir) == 0)
        ret = machine_open(pool, error);
    if (ret == 0)
        ret = legacy_convert(pool, error);
    if (ret == 0)
        ret = key_load(pool, error);
    if (ret == 0)
        ret = files_reconcile(pool, error);
    if (ret < 0)
        return ret;
    pool->now = machine_logged(pool);
    return fgroup_start(&pool->applier, "pool applier", pool_applier_run, pool);
}

static struct pool *pool_alloc(const struct pool_settings *settings)
{
    struct pool *pool = calloc(1, sizeof(*pool));

    if (!pool)
        return NULL;
    pool->settings = *settings;
    pool->dir_fd = -1;
    fmutex_init(&pool->changing);
    fcond_init(&pool->changed);
    fgroup_init(&pool->applier, 0);
    pthread_mutex_init(&pool->mutex, NULL);
    pool->dir = strdup(settings->work_dir);
    if (pool->dir && asprintf(&pool->log_dir, "%s/" OWN_DIR "/raft", pool->dir) > 0 &&
        asprintf(&pool->legacy_dir, "%s/" OWN_DIR "/log", pool->dir) > 0)
        return pool;
    pool_close(pool);
    return NULL;
}

int pool_open(const struct pool_settings *settings, struct pool **ret_pool,
              char error[POOL_ERROR_SIZE])
{
    struct pool *pool = pool_alloc(settings);

    snprintf(error, POOL_ERROR_SIZE, "out of memory");
    int ret = pool ? begin(pool, error) : -ENOMEM;
    if (ret < 0) {
        pool_close(pool);
        return ret;
    }
    *ret_pool = pool;
    return 0;
}

void pool_close(struct pool *pool)
{
    if (!pool)
        return;
    {
        HOLD(&pool->mutex);
        pool->is_closing = true;
        fcond_wake_all(&pool->changed);
    }
    fgroup_wait(&pool->applier, NULL, NULL);
    fgroup_fini(&pool->applier);
    pool_log_close(pool->log);
    config_unref(pool->now);
    config_unref(pool->logged);
    config_unref(pool->before);
    config_unref(pool->replaced);
    if (pool->dir_fd >= 0)
        env_close(pool->dir_fd);
    fmutex_fini(&pool->changing);
    pthread_mutex_destroy(&pool->mutex);
    free(pool->dir);
    free(pool->legacy_dir);
    free(pool->log_dir);
    free(pool);
}
