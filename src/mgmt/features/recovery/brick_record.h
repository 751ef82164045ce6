/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a directory records about the volume whose brick it was. A record is the reply of the step
 * "brick-record"; docs/spec/mortar-recovery.md lists its fields. */
#pragma once

#include "mgmt/command/change.h"

enum record_detail {
    RECORD_IDENTITY,
    RECORD_CONTENTS,   /* also what its files show */
    RECORD_DEFINITION, /* also the whole definition */
};

command_fn brick_record_here;
/* Whether it has been started as another replica or fragment of its volume. Blocks. */
bool brick_records_other_id(int root, const char *brick_id);

/* As server_call. */
json_t *record_fetch(struct glusterd *glusterd, const gfid_t *node, const char *path,
                     enum record_detail detail);
/* The identity of that path on each server, as servers_call. */
json_t *records_search(struct glusterd *glusterd, const char *path);
/* Replaces *definition, which may be NULL, if the brick stores a newer one. Refuses on failure. */
must_check int record_take_newer(struct change *change, const json_t *record,
                                 struct volume **definition);
/* The brick's index in the definition. -ESTALE: it has been removed or replaced, or has missed the
 * restore of a snapshot. -ENODATA: it does not say which brick it is. */
int record_index(const json_t *record, const struct volume *definition) nowait;
