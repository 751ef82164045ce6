/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which file a name meant when it was seen last, of the latest names only. */
#pragma once

#include "xlators/protocol/client/state/remote.h"

must_check int names_new(struct names **ret_names) nowait;
void names_free(struct names *names) nowait;
void names_note(struct names *names, const gfid_t *parent, const char *name, const gfid_t *gfid)
    nowait;
void names_drop(struct names *names, const gfid_t *parent, const char *name) nowait;
must_check bool names_find(struct names *names, const gfid_t *parent, const char *name,
                           gfid_t *ret_gfid) nowait;

/* What names mean after a success. */
void remote_note_names(struct remote *remote, enum fop op, const void *args, const void *reply);
