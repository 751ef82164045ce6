/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A fragment does not show its place in the set, and decodes to wrong bytes in any other. So each
 * brick of a dispersed volume records its place (docs/spec/mortar-disperse.md). */
#pragma once

#include <limits.h>

#include "fop/keys.h"
#include "mgmt/config/config.h"

#define FRAGMENT_PLACE_PATH ".glusterfs/" FRAGMENT_FILE

enum {
    FRAGMENT_PLACE_SIZE = 64
};

/* Such as "3 of 4+2". */
const char *fragment_place_format(const struct volume *volume, unsigned index,
                                  char place[FRAGMENT_PLACE_SIZE]) nowait;

/* The id under which the brick last started in its present volume. -ENODATA. Blocks. */
must_check int fragment_place_read_id(int root, char id[NAME_MAX + 1]);

/* These two block. root: the brick's directory. One without files fits any place. -EXDEV: it has
 * the files of another place, which is put into `found`. -ENODATA: it has files, and no record. */

/* For a directory that is to become a brick. */
must_check int fragment_place_check(int root, const char *place, char found[FRAGMENT_PLACE_SIZE]);
/* For a brick that is to start. Records the place. One that GlusterFS has run needs no record. */
must_check int fragment_place_take(int root, const struct volume *volume, unsigned index,
                                   char found[FRAGMENT_PLACE_SIZE]);
