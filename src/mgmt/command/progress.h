/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The progress of commands whose time depends on the size of a volume. While `gluster` waits, it
 * asks for it on the same connection, and waits on as long as it changes.
 *
 *     while (ret == 0 && is_unfinished)
 *         ret = progress_note("Checked %u entries", count) ?: next_part();
 */
#pragma once

#include <sys/queue.h>

#include "rpc/command.h"

enum {
    PROGRESS_TEXT_SIZE = 256
};

struct progress {
    LIST_ENTRY(progress) link;
    struct fiber *fiber;
    struct rpc_conn *conn;
    int64_t steps;
    bool is_waiting;
    char text[PROGRESS_TEXT_SIZE];
};

/* Around the command, on its fiber. */
void progress_begin(struct progress *progress, struct rpc_conn *conn) nowait;
void progress_end(struct progress *progress) nowait;

/* The calling fiber's command has made a step. -ECANCELED: its caller has gone. */
must_check int progress_note(const char *format, ...) printf_like(1, 2) nowait;
/* The same with a percentage and the time left, unless left_s is 0. */
must_check int progress_note_estimate(const char *doing, double share, uint64_t left_s) nowait;
/* Until the next note, it waits for work that cannot be divided. The callee's silence must end
 * that wait. */
void progress_wait(const char *text) nowait;

/* "command-progress" */
command_fn progress_command;
