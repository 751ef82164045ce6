/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One process of a brick: its command line and files (spec/volfile.md 9.2), how it is started, and
 * how one is found that another glusterd started.
 *
 *     ret = brick_files_make(&paths, volume, index, &files);
 *     ret = brick_process_find(&files, brick->path, &process);          // -ESRCH: none runs
 *     ret = brick_process_start(&paths, volume, index, &files, &start, error);
 */
#pragma once

#include "mgmt/glusterd.h"
#include "mgmt/process/bricks.h"

enum { BRICK_WORDS_MAX = 32, BRICK_COMMAND_BYTES_MAX = 16 * 1024 };

struct brick_files {
    char *pid_file, *socket, *log;
};
/* Makes the directories that they need, too. Waits (a little). */
must_check int brick_files_make(const struct paths *paths, const struct volume *volume,
                                unsigned index, struct brick_files *ret_files);
void brick_files_fini(struct brick_files *files) nowait;
/* Of a process that has ended: one that was killed leaves its pid file and its socket. */
void brick_files_remove(const struct brick_files *files) nowait;
/* Of a volume that is deleted: all that its bricks left in the run directory. */
void brick_files_forget(const struct paths *paths, const struct volume *volume) nowait;

struct words { /* of a command line; NULL ends the list */
    char *list[BRICK_WORDS_MAX + 1];
    unsigned count;
};
must_check int brick_words(const struct paths *paths, const struct volume *volume, unsigned index,
                           const struct brick_files *files, uint16_t port,
                           struct words *ret_words) nowait;
void words_fini(struct words *words) nowait;

struct brick_process {
    pid_t pid;
    int fd;       /* pidfd: readable when the process has ended */
    uint16_t port;
    char *socket; /* NULL: it has none */
};
/* What a command line (words that end with a NUL each, as in /proc) says of a brick's process:
 * port and socket. -ESRCH: it is none, or another brick's. */
must_check int brick_command_read(const char *command, size_t bytes, const char *brick_path,
                                  struct brick_process *ret_process) nowait;
/* By its pid file. Only a process of our own user counts. */
must_check int brick_process_find(const struct brick_files *files, const char *brick_path,
                                  struct brick_process *ret_process);
void brick_process_fini(struct brick_process *process) nowait;
/* Ends what was started as this brick's process and is not to be found any more: its pid file was
 * deleted, or is not written yet and who started it is dead. Returns when they are gone, as a rule;
 * another glusterd's are left alone. */
void brick_strays_end(const struct brick_files *files, const char *brick_path);
struct brick_start {
    uint16_t port;
    bool (*is_wanted)(void *arg); /* looked at while we wait */
    void *arg;
};
/* Returns when the brick serves; or with the reason, in the brick's own words. -ECANCELED: it is
 * not wanted any more. After a failure no process is left, however it hung. */
must_check int brick_process_start(const struct paths *paths, const struct volume *volume,
                                   unsigned index, const struct brick_files *files,
                                   const struct brick_start *start,
                                   char error[BRICKS_ERROR_SIZE]);
/* The signal reaches this process or nobody. */
void brick_process_signal(const struct brick_process *process, int number) nowait;
/* Whether a brick could listen there now. */
bool port_is_free(uint16_t port) nowait;
/* With those above it. Waits. */
must_check int directory_make(const char *path);
/* What a daemon that did not start said first, without the log line's beginning. Changes output. */
void brick_reason(char *output, char error[BRICKS_ERROR_SIZE]) nowait;
/* Bricks call options by their translators' names. Adds the key by which `volume set` knows the one
 * that error is about, if the volume has it set. */
void brick_option_name(const struct volume *volume, char error[BRICKS_ERROR_SIZE]) nowait;

/* Each feature's prepare_brick, until one fails. brick_process_start begins with it. */
must_check int brick_prepare_features(const struct paths *paths, const struct volume *volume,
                                      unsigned index, char error[BRICKS_ERROR_SIZE]);
