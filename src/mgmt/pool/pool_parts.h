/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the files that implement pool.h share.
 *
 * Locks: `changing` while the files or the published configuration change, callback included;
 * inside it the log's lock; inside that the mutex. Readers take none. */
#pragma once

#include "core/sync.h"
#include "mgmt/pool/pool.h"

#define OWN_DIR "mortar"

/* The index of the log's last entry that the files came to hold, in decimal. If it is behind the
 * log, glusterd was killed while writing them. Otherwise any difference is another program's. */
#define WRITTEN OWN_DIR "/written"

struct pool {
    struct pool_settings settings;
    char *dir, *log_dir, *legacy_dir;
    int dir_fd;
    char key[MEMBER_KEY_SIZE];
    struct pool_log *log;
    struct fgroup applier;

    struct fmutex changing;
    bool are_files_known;    /* they hold what is in force */
    uint64_t written;        /* the content of WRITTEN; 0: nothing */
    struct config *replaced; /* by another program's files, at start */

    pthread_mutex_t mutex; /* protects this paragraph */
    struct fcond changed;
    struct config *logged; /* the state of the log, which may be ahead of `now` */
    struct config *before; /* one entry earlier */
    bool must_apply, is_closing;

    _Atomic(struct config *) now;
    _Atomic unsigned readers; /* between loading `now` and having a reference */
};

/* --- pool_machine.c: the state machine that the log drives ------------------------------------ */
must_check int machine_open(struct pool *pool, char error[POOL_LOG_ERROR_SIZE]);
struct config *machine_logged(struct pool *pool) nowait; /* referenced */
struct config *machine_before(struct pool *pool) nowait;
/* For a server whose log is its own: appends whatever leads to wanted. */
must_check int machine_put(struct pool *pool, const struct config *wanted);

struct machine_state {
    struct config *now, *before;
};
void machine_state_fini(struct machine_state *state) nowait;
#define MACHINE_STATE __attribute__((cleanup(machine_state_fini))) struct machine_state
/* snapshot NULL: the empty state. */
must_check int machine_state_parse(const char *snapshot, struct machine_state *ret_state) nowait;
/* Applies entries ([term, text]) up to the end of the epoch. */
void machine_state_replay(struct machine_state *state, const json_t *entries) nowait;
must_check int machine_state_format(const struct config *now, const struct config *before,
                                    char **ret_snapshot) nowait;

/* --- pool_files.c: the GlusterFS files of the working directory ------------------------------- */
/* index: of the log entry that holds `now`. */
must_check int files_write(struct pool *pool, const struct config *before, const struct config *now,
                           uint64_t index);
must_check int files_set_written(struct pool *pool, uint64_t index);
bool files_hold(struct pool *pool, const struct config *logged);
must_check int files_check_space(const struct pool *pool) nowait;
/* Adds to what was read from the files what only the log knows. */
must_check int files_complete(struct config *found, const struct config *known);

/* --- pool.c, pool_shared.c -------------------------------------------------------------------- */
/* With `changing` held: puts config in force and runs the callback. */
void pool_publish(struct pool *pool, const struct config *config);
/* Commits next, a private copy based on before, through the leader. */
must_check int pool_propose(struct pool *pool, const struct config *before, struct config *next);
void pool_applier_run(void *arg);
