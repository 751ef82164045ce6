/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/features/trash/notes.h"

#include <endian.h>

#include "core/env.h"

#define NOTE_MAX ((uint64_t)1 << 40) /* so that sums of times cannot overflow */

static int64_t note_of(const struct dict *xattrs, const char *key)
{
    const struct dict_value *value = dict_get(xattrs, key);
    uint64_t word = 0;

    if (value && value->data && value->bytes == sizeof(word))
        memcpy(&word, value->data, sizeof(word));
    return be64toh(word) < NOTE_MAX ? (int64_t)be64toh(word) : 0;
}

int trash_notes_read(const struct trash_io *io, struct trash_notes *ret_notes)
{
    AUTO(dict) xattrs = NULL;
    const int ret = trash_getxattr(io, &trash_top, "", &xattrs);

    *ret_notes = (struct trash_notes){
        .listed_s = note_of(xattrs, TRASH_LISTED_XATTR),
        .snapshot_s = note_of(xattrs, TRASH_SNAPSHOT_XATTR),
        .early_s = note_of(xattrs, TRASH_EARLY_XATTR),
        .bypassed_s = note_of(xattrs, TRASH_BYPASSED_XATTR),
        .change = note_of(xattrs, TRASH_CHANGE_XATTR),
    };
    return ret;
}

int trash_note_read(const struct trash_io *io, const gfid_t *dir, const char *key,
                    int64_t *ret_value)
{
    AUTO(dict) xattrs = NULL;
    const int ret = trash_getxattr(io, dir, key, &xattrs);

    *ret_value = note_of(xattrs, key);
    return ret == -ENODATA ? 0 : ret;
}

int trash_note_write(const struct trash_io *io, const gfid_t *dir, const char *key, int64_t value)
{
    assert(trash_owns(dir));
    AUTO(inode) inode = trash_inode(io, dir);
    AUTO(dict) xattrs = dict_new();
    const struct setxattr_args in = { .inode = inode, .dict = xattrs };
    const uint64_t word = htobe64((uint64_t)value);

    if (!inode || !xattrs)
        return -ENOMEM;
    return dict_set_bytes(xattrs, key, &word, sizeof(word))
               ?: trash_call(io, FOP_SETXATTR, &in, NULL);
}

void trash_note_event(const struct trash_io *io, const char *key)
{
    (void)!trash_note_write(io, &trash_top, key, env_wallclock().tv_sec);
}

void trash_note_change(const struct trash_io *io)
{
    uint32_t change;

    env_random(&change, sizeof(change));
    /* Remembered sizes never justify a deletion, so this may fail. */
    (void)!trash_note_write(io, &trash_top, TRASH_CHANGE_XATTR, change);
}
