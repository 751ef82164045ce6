/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Appends that are done once, however often they are asked for: a client that lost its connection
 * or its brick does not know whether its file grew, and sends the request again with the same id.
 *
 *     CHANGES_ALONE(node);                              // nobody else changes the file's size
 *     if (appends_find(posix, &id, gfid, &answer))
 *         return answer;                                // it was done before
 *     ret = appends_begin(posix, &id, gfid, size, bytes, &slot);
 *     ... write at the end ...
 *     appends_end(posix, slot, answer, has_grown);
 */
#pragma once

#include "fop/keys.h"
#include "xlators/storage/posix/posix.h"

/* The second name of the journal, in unlink/: see appends.c. */
#define APPENDS_SEAL "mortar-appends"

struct append_id { /* xdata mortar.append: the client's uuid, then two big-endian numbers */
    gfid_t client;
    uint64_t number; /* of this append: each has its own */
    uint64_t floor;  /* the client has the answers to all below this one */
};

/* 1: there is an id. 0: none. -EINVAL: malformed. */
must_check int append_id_get(const struct dict *xdata, struct append_id *ret_id) nowait;

/* At start, inside hop: settles what the former process was doing, and sets posix->is_sole. Without
 * a journal appends are remembered until this process ends. -ENOMEM only. */
must_check int appends_open(struct posix *posix);
void appends_close(struct posix *posix);
/* Now and then, inside hop. */
void appends_rest(struct posix *posix);

/* true: this append is done, and *ret_answer is what it was answered. */
must_check bool appends_find(struct posix *posix, const struct append_id *id, const gfid_t *gfid,
                             int *ret_answer) nowait;
must_check int appends_begin(struct posix *posix, const struct append_id *id, const gfid_t *gfid,
                             uint64_t offset, uint32_t bytes, uint32_t *ret_slot);
/* has_grown false: nothing was written, and the same append may be tried again. */
void appends_end(struct posix *posix, uint32_t slot, int answer, bool has_grown);

/* To be called before any change of a file's size or content. Else than 0: the journal says what is
 * not so and cannot be given up now, and that change could be taken for what an append left. */
must_check int appends_sound(struct posix *posix);
