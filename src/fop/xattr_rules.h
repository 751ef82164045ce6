/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which xattrs belong to one brick, subvolume or volume and must stay there (keys.def). */
#pragma once

#include "core/auto.h"

enum xattr_copier {
    COPIER_HEAL = 1,
    COPIER_MIGRATE = 2,
    COPIER_JOURNAL = 4,
    COPIER_GEOREP = 8,
};

/* The caller decides which namespaces it copies at all. */
bool xattr_is_excluded(const char *name, enum xattr_copier copier) nowait;
/* An ACL, or an xattr that a program has set: not the volume's own, nor a file's protection. */
bool xattr_is_of_program(const char *name) nowait;
