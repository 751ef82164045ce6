/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The brick's part in taking a snapshot: it holds all changes back for a moment, and then copies
 * the state of that moment while changes go on (docs/spec/mortar-snapshots.md).
 *
 *     ret = capture_enter(posix, call, FOP_WRITEV, in) ?: brick_writev(xl, call, in, out);
 *     capture_leave(posix);
 */
#pragma once

#include "xlators/storage/posix/posix.h"

void capture_init(struct posix *posix) nowait;
/* Inside hop, before any change: takes over the copy that the previous process was making. */
must_check int capture_load(struct posix *posix);
must_check int capture_start(struct posix *posix);
void capture_stop(struct posix *posix);
void capture_fini(struct posix *posix);

/* May wait. If the old state cannot be saved, the snapshot fails and the change goes on. A worker
 * must not wait, because running changes need it: it gets -EINPROGRESS, and the caller repeats the
 * change on its fiber. */
must_check int capture_enter(struct posix *posix, struct call *call, enum fop op, const void *args);
/* Between the two, with the operation's result. */
void capture_note(struct posix *posix, const struct call *call, enum fop op, const void *args,
                  int ret) nowait;
void capture_leave(struct posix *posix) nowait;
/* Whether writes must pass through the brick. */
bool capture_needs_writes(const struct posix *posix) nowait;
/* glusterd's request "snapshot". */
must_check int capture_ask(struct posix *posix, const struct json_t *request,
                           struct json_t *answer);
