/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The definition of its volume that each brick stores (docs/spec/mortar-recovery.md). */
#pragma once

#include "mgmt/config/config.h"

/* The volume without its secrets, its status and its unfinished snapshots. NULL: no memory. */
struct volume *definition_of(const struct volume *volume) nowait;
/* For input from a disk or a peer. -EBADMSG, -ENOMEM. */
must_check int definition_of_json(const json_t *json, struct volume **ret_definition) nowait;
/* The same for the text of the file. Returns the index of the brick that stores it. */
must_check int definition_parse(const char *text, size_t bytes, struct volume **ret_definition)
    nowait;

/* These two block. root: the brick's directory. */

/* Returns the brick's index. -ENOENT: it has no definition. -EBADMSG: that is damaged. */
must_check int definition_load(int root, struct volume **ret_definition);
/* Atomic and durable. After the first time it needs no free space, unless it has grown a lot. */
must_check int definition_store(int root, const struct volume *definition, unsigned index);
