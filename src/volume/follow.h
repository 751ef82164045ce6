/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A volume file that may change while its graph runs: one fiber looks, for all who say so, and
 * tries an edit again that has to wait.
 *
 *     follow_init(&follow, "glusterfsd", renew, service);
 *     follow_changed(&follow);          // a signal came, or the management daemon's word
 *     follow_begin(&follow);            // the graph runs: what has changed since is looked at
 *     follow_end(&follow);              // before the graph ends
 */
#pragma once

#include "core/sync.h"

struct follow {
    const char *log_name;
    int (*renew)(void *arg); /* on a fiber: fetches the file, and what graph_edit said, or 0 */
    void *arg;
    pthread_mutex_t mutex;   /* what follows */
    struct fcond changed;
    bool has_begun, is_wanted, runs, is_over;
    uint64_t renewals_begun, renewals_ended;
};

void follow_init(struct follow *follow, const char *log_name, int (*renew)(void *arg), void *arg)
    nowait;
void follow_begin(struct follow *follow) nowait;
void follow_changed(struct follow *follow) nowait;
/* follow_changed, then waits until the file has been fetched and an edit tried. -ETIMEDOUT. */
must_check int follow_refresh(struct follow *follow, uint64_t until_ns);
void follow_end(struct follow *follow) nowait; /* nothing begins any more */
void follow_wait(struct follow *follow);       /* afterwards: what was under way is through */
