/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Files whose last name went while somebody had them open: they live on as unlink/<gfid>, until the
 * last close, and beyond the end of this process for those who open them again from the next.
 *
 *     opens_add(posix, node);       // from here on an unlink keeps the file
 *     opens_drop(posix, node);      // the last one removes it, if it has no name
 */
#pragma once

#include "xlators/storage/posix/node.h"

enum { UNLINKED_GRACE_S = 30 };

/* At start, inside hop: ends what a crash cut off, and decides whether there is a grace. */
void unlinked_settle(struct posix *posix);
/* Ends the grace in time. */
must_check int unlinked_start(struct posix *posix);
/* At a clean stop, inside hop: what is closed from now on will be opened again elsewhere. */
void unlinked_stop(struct posix *posix);
/* From here on a crash is followed by a grace. Inside hop. */
void unlinked_note_use(struct posix *posix);
/* It was not the end: somebody opens a file. Inside hop. */
void unlinked_stay(struct posix *posix);

/* Inside hop: they wait for whoever is changing the inode's names. */
void opens_add(struct posix *posix, struct node *node);
void opens_drop(struct posix *posix, struct node *node);
/* The same in two steps, the first anywhere; true: the second is needed, inside hop. */
must_check bool opens_end(struct node *node) nowait;
void unlinked_forget(struct posix *posix, struct node *node);
/* Inside hop, the inode's lock held: must the file outlive its last name? */
bool unlinked_is_wanted(struct posix *posix, const struct node *node) nowait;
/* Room is short: what was deleted since the start, and nobody has opened again, waits no longer.
 * false: nothing waits. No lock of workers is held. */
must_check bool unlinked_make_room(struct posix *posix);
/* The file has no name now, only the one in unlink/. */
void unlinked_enter(struct posix *posix, struct node *node, uint64_t bytes) nowait;
/* It has one again, or nothing any more. */
void unlinked_leave(struct node *node) nowait;
/* It was found in unlink/. */
void unlinked_found(struct node *node) nowait;
/* The inode's lock held: removes the file unless somebody has it open, or may have. */
void unlinked_forget_locked(struct posix *posix, struct node *node);
/* Durably removes one of Mortar's own files from unlink/, if it is there. Inside hop. */
must_check int unlinked_remove_own(struct posix *posix, const char *name);
