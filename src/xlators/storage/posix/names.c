/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/names.h"

#include "fop/journal.h"
#include "xlators/storage/posix/handle.h"
#include "xlators/storage/posix/xattr.h"

static int directory_name_put(struct posix *posix, const gfid_t *gfid, struct writer *w)
{
    char name[NAME_BYTES_MAX + 1];
    gfid_t parent;

    if (gfid_is_root(gfid))
        return 0;
    int ret = handle_place(posix, gfid, &parent, name);
    if (ret == -ENOENT && handle_dir_lives(posix, gfid)) /* it was being renamed */
        ret = handle_place(posix, gfid, &parent, name);
    if (ret < 0)
        return ret == -ENOENT ? 0 : ret;
    writer_gfid(w, &parent);
    writer_str(w, name);
    return 0;
}

static int file_names_put(const struct object *object, struct writer *w)
{
    AUTO_FREE char *list = NULL;
    char value[GFID2PATH_VALUE_SIZE];
    size_t bytes = 0;
    gfid_t parent;
    int ret = object_listxattr_all(object, &list, &bytes);

    for (size_t at = 0; ret == 0 && at < bytes; at += strlen(list + at) + 1) {
        if (strncmp(list + at, XATTR_GFID2PATH, strlen(XATTR_GFID2PATH)) != 0)
            continue;
        const ssize_t length = object_getxattr(object, list + at, value, sizeof(value) - 1);
        if (length <= UUID_TEXT_SIZE)
            continue;
        value[length] = value[UUID_TEXT_SIZE - 1] = '\0';
        if (gfid_parse(value, &parent) < 0)
            continue;
        writer_gfid(w, &parent);
        writer_str(w, value + UUID_TEXT_SIZE);
    }
    return ret == -E2BIG ? 0 : ret;
}

int recorded_names_get(struct posix *posix, const gfid_t *gfid, const struct object *object,
                       bool is_dir, struct dict *dict)
{
    uint8_t room[512];
    struct writer w = writer_into(room, sizeof(room));
    int ret = is_dir ? directory_name_put(posix, gfid, &w) : file_names_put(object, &w);

    if (ret == 0)
        ret = writer_ok(&w) ? dict_set_bytes(dict, NAMES_XATTR, w.data, (uint32_t)w.used) : -ENOMEM;
    ret = ret < 0 ? ret : (int)w.used;
    writer_fini(&w);
    return ret;
}
