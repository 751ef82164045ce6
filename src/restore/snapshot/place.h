/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A name in a volume, and what it means at present. No symbolic link is followed.
 *
 *     PLACE place = { 0 };
 *     ret = place_find(&place, fs, "/a/b");       // place.object is NULL if only "b" is missing */
#pragma once

#include "core/auto.h"
#include "core/uuid.h"
#include "restore/client.h"

struct place {
    glfs_t *fs;
    glfs_object_t *parent, *object; /* the root has no parent */
    char name[NAME_MAX + 1];
    struct stat st;
    gfid_t gfid;
};

void place_fini(struct place *place);
#define PLACE __attribute__((cleanup(place_fini))) struct place

/* These replace what the place had. -ENOENT, -ENOTDIR: there is no such parent. */
must_check int place_find(struct place *place, glfs_t *fs, const char *path);
/* Another name in the same directory. */
must_check int place_beside(struct place *place, const struct place *other, const char *name);
/* An object without its name. -ENOENT: there is none. */
must_check int place_of_gfid(struct place *place, glfs_t *fs, const gfid_t *gfid);
/* Looks the name up again. */
must_check int place_refresh(struct place *place);
/* Whether the file has a name outside the trash, as far as its bricks can tell. */
bool place_is_visible(const struct place *place);

static inline bool place_is_directory(const struct place *place)
{
    return place->object && S_ISDIR(place->st.st_mode);
}

static inline bool is_absence(int ret)
{
    return ret == -ENOENT || ret == -ENOTDIR;
}
