/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The process around a daemon's service: log, limits, into the background with an answer, pid file.
 *
 *     command_line = process_command_line(argc, argv);
 *     process_log_open(&log, "glusterd", command_line);
 *     process_prepare("glusterd");             // limits, name
 *     process_daemonize(DETACH_AT_ONCE);       // returns in the child; the parent waits, and exits
 *     ret = process_pid_file("/run/x.pid");    //   with 0 when the child is ready, or its status
 *     ...                                      //   when it ended before (and said why on stderr)
 *     process_ready();
 */
#pragma once

#include "core/auto.h"
#include "core/log.h"

/* The words with spaces between them; owned. NULL: no memory. */
char *process_command_line(int argc, char **argv);
/* The path such that it means the same in the background, too; owned. NULL: no memory. */
char *process_path(const char *path);
/* Opens the log, making the directories that its path needs, and begins it with the line that
 * monitoring looks for. Until log_to_stderr(LOG_NONE) errors are told on stderr too. -errno: the
 * reason is on stderr. */
must_check int process_log_open(const struct log_config *config, const char *name,
                                const char *command_line);
/* Starts a fiber that tells in time what repeats in the log. */
must_check int process_log_watch(void);
/* On SIGHUP: somebody has moved the log away, and wants a new one. */
void process_log_rotated(void);
void process_prepare(const char *name);
void process_set_oom_score(int score);
/* When the child leaves its parent's session and process group. While an automounter waits for a
 * mount, autofs blocks every process outside its group that touches the mount point. */
enum process_detach { DETACH_AT_ONCE, DETACH_WHEN_READY };
/* Returns in the child. The parent forwards INT and TERM to it while it waits. */
void process_daemonize(enum process_detach detach);
/* Enlarges the descriptor table. Call it after the last fork and before the first thread: with
 * threads, each doubling waits about 10 ms for an RCU grace period. */
void process_reserve_files(void);
/* Lets the waiting parent go, if there is one, and the terminal too. false: the parent is gone (who
 * started us has given up). */
must_check bool process_ready(void);
/* Keeps the file locked while the process lives. On failure (-EAGAIN: another process has it) the
 * reason was logged. */
must_check int process_pid_file(const char *path);
/* Tells systemd, where it started us, such as "READY=1". */
void process_notify(const char *state);
void process_pid_file_remove(void);
/* Before a unix socket is made at path: removes one that a killed process has left. -EADDRINUSE:
 * somebody may listen there; -EEXIST: it is no socket. On a fiber. */
must_check int process_socket_clear(const char *path);
/* A text about this process for its administrator alone (0600): the file at path is there when it
 * is whole, and takes the place of an older one. Makes the directories that it needs. Waits for the
 * disk. */
must_check int process_text_write(const char *path, const char *text, size_t bytes);
/* From now on this process ends by itself after so many seconds, whatever hangs. */
void process_end_within(unsigned seconds);

/* --- other programs --------------------------------------------------------------------------- */

struct process_program {
    char *const *words;       /* [0]: its path; NULL ends them */
    char *const *environment; /* NULL: ours */
    int output;               /* what it says, errors too, goes there; -1: nowhere */
    int input, errors;        /* 0: nothing, and with the output */
    bool leads_session;       /* what ends us by the terminal or the group does not end it */
};
/* Starts it, with every signal as a new program expects it. On a fiber. -errno. */
must_check int process_spawn(const struct process_program *program, pid_t *ret_pid);
