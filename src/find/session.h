/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A session's files, in /var/lib/glusterd/glusterfind/SESSION/VOLUME: `status` has its time, as in
 * GlusterFS, and `position` its cursors. Between `pre` and `post`, NAME.pre has the next values. */
#pragma once

#include <jansson.h>

#include "core/auto.h"

/* Returns a descriptor of its directory, locked. -ENOENT; -EAGAIN: another command is using it. */
must_check int session_open(const char *session, const char *volume, bool creates);
must_check int session_remove(int dir, const char *session, const char *volume);
bool session_has(int dir, const char *file);
/* suffix: "" or ".pre". */
must_check int session_store(int dir, const char *suffix, int64_t time_s, const json_t *position);
/* NULL: it has none that is usable. */
json_t *session_position(int dir, const char *suffix);
/* Replaces the position that `pre` has stored. */
must_check int session_amend(int dir, const json_t *position);
/* -ENOENT: there was no `pre`. */
must_check int session_advance(int dir);
/* Prints the table of sessions. The filters may be NULL. -ENOENT: there is no such session. */
must_check int sessions_print(const char *session, const char *volume);
