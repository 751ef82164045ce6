/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "restore/snapshot/place.h"

#include <stdio.h>
#include <string.h>

#include "fop/trash.h"

static_assert(sizeof(gfid_t) == GFAPI_HANDLE_LENGTH, "a handle is a gfid");

static void object_close(glfs_object_t **object)
{
    if (*object)
        glfs_h_close(*object);
    *object = NULL;
}

void place_fini(struct place *place)
{
    object_close(&place->parent);
    object_close(&place->object);
}

int place_refresh(struct place *place)
{
    object_close(&place->object);
    place->object = glfs_h_lookupat(place->fs, place->parent, place->name, &place->st, 0);
    if (!place->object)
        return errno == ENOENT ? 0 : -errno;
    return result_of(glfs_h_extract_handle(place->object, place->gfid.bytes, sizeof(gfid_t)));
}

int place_find(struct place *place, glfs_t *fs, const char *path)
{
    place_fini(place);
    *place = (struct place){ .fs = fs, .name = "/" };
    int ret = place_refresh(place);

    for (path += strspn(path, "/"); ret == 0 && *path; path += strspn(path, "/")) {
        const size_t bytes = strcspn(path, "/");
        if (!place_is_directory(place))
            return place->object ? -ENOTDIR : -ENOENT;
        if (bytes > NAME_MAX || (bytes <= 2 && strspn(path, ".") == bytes))
            return -EINVAL;
        object_close(&place->parent);
        place->parent = TAKE(place->object);
        snprintf(place->name, sizeof(place->name), "%.*s", (int)bytes, path);
        path += bytes;
        ret = place_refresh(place);
    }
    return ret;
}

int place_beside(struct place *place, const struct place *other, const char *name)
{
    place_fini(place);
    *place = (struct place){ .fs = other->fs, .parent = glfs_object_copy(other->parent) };
    snprintf(place->name, sizeof(place->name), "%s", name);
    return place->parent ? place_refresh(place) : -ENOMEM;
}

int place_of_gfid(struct place *place, glfs_t *fs, const gfid_t *gfid)
{
    place_fini(place);
    *place = (struct place){ .fs = fs, .gfid = *gfid };
    place->object = glfs_h_create_from_handle(fs, place->gfid.bytes, sizeof(gfid_t), &place->st);
    return place->object ? 0 : errno == ESTALE ? -ENOENT : -errno;
}

/* The trash has only last links, so one path tells. */
bool place_is_visible(const struct place *place)
{
    char path[PATH_MAX] = "";
    PLACE top = { 0 };

    if (place->st.st_nlink != 1)
        return place->st.st_nlink > 1;
    if (glfs_h_getxattrs(place->fs, place->object, "glusterfs.gfidtopath", path,
                         sizeof(path) - 1) <= 0 ||
        *path != '/')
        return false;
    path[1 + strcspn(path + 1, "/")] = '\0';
    return place_find(&top, place->fs, path) == 0 && top.object && !trash_owns(&top.gfid);
}
