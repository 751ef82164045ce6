/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The pool's configuration as one replicated log (DESIGN section 11). Reading takes no lock and
 * never waits; a change is one entry of the log, and is on disk and in force when it returns.
 *
 *     AUTO(config) next = config_copy(now);              // now: of pool_get
 *     ret = config_put_volume(next, volume);
 *     ret = pool_commit(pool, next);                     // -ESTALE: somebody was first, begin anew
 */
#pragma once

#include "mgmt/config/config.h"
#include "mgmt/pool/log.h"

struct pool;

struct pool_settings {
    const char *work_dir; /* /var/lib/glusterd */
    /* On every server, in order; one call may cover several changes. May wait. Other changes wait
     * for it, so it commits none itself. Not called for what pool_open finds. */
    void (*changed)(const struct config *before, const struct config *now, void *arg);
    /* The network, needed only with peers. None of these waits. */
    void (*send)(const gfid_t *node, json_t *message, void *arg); /* to its pool_receive */
    bool (*is_connected)(const gfid_t *node, void *arg);
    int (*may_commit)(void *arg); /* 0, or the error for pool_commit */
    void *arg;
};

enum { POOL_ERROR_SIZE = 512 };

/* Reads what is in the working directory: the log's state, or what another program made of the
 * files since (which is then logged). On a fiber. error: one line for the user. */
must_check int pool_open(const struct pool_settings *settings, struct pool **ret_pool,
                         char error[POOL_ERROR_SIZE]);
void pool_close(struct pool *pool); /* NULL is fine */
/* What is in force; a reference of the caller's. */
struct config *pool_get(struct pool *pool) nowait;
/* Makes next (a changed config_copy; borrowed) the configuration. Parks until it is committed, in
 * the files too, and `changed` has run. Counts up the version of each volume that differs. -ESTALE:
 * next was made from an older one; -ENOSPC, -EIO, ...: nothing has changed. -EINPROGRESS: the
 * majority was lost meanwhile, and the change may still be committed. */
must_check int pool_commit(struct pool *pool, struct config *next);

/* --- with peers ------------------------------------------------------------------------------- */
const char *pool_key(struct pool *pool) nowait; /* this server's fingerprint */
struct log_status pool_status(struct pool *pool) nowait;
/* A message of the log from the holder of key. */
void pool_receive(struct pool *pool, const char *key, const json_t *message);
/* Until that change, or a later one, is in force here. -ETIMEDOUT, or the log's write error. */
must_check int pool_await(struct pool *pool, const struct epoch *epoch, uint64_t index,
                          uint64_t until_ns);
/* Commits an empty change, after which no proposal that was made from base can succeed. */
must_check int pool_fence(struct pool *pool, const struct config *base);

/* The committed configuration and its position in the log, for another server. */
json_t *pool_export(struct pool *pool);
must_check int pool_export_read(const json_t *exported, struct config **ret_config) nowait;
/* Returns a configuration of another epoch, while the log stands still. latest: logged, plus the
 * entries that may or may not be committed. */
typedef int pool_replace_fn(const struct config *logged, const struct config *latest,
                            struct config **ret_next, void *arg);
/* Moves this server to another epoch without a commit; see pool_log_replace. */
must_check int pool_replace(struct pool *pool, const json_t *exported, bool keeps_copy,
                            pool_replace_fn *make, void *arg);

/* --- `gluster pool adopt`: files that another program changed --------------------------------- */
/* Whether they say what is in force. */
bool pool_files_hold(struct pool *pool);
/* What they say. The errors of store_read, of damaged ones too. -EINVAL: another UUID than the
 * bricks have, or the info of a volume is gone, and nothing else of it. */
must_check int pool_files_read(struct pool *pool, struct config **ret_config,
                               char error[POOL_ERROR_SIZE]);
/* Makes them say what is in force. */
must_check int pool_files_write(struct pool *pool);
/* What was in force before pool_open took changed files over, referenced. NULL: it did not, or
 * there was another change since. */
struct config *pool_replaced(struct pool *pool);
