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

int64_t trash_counter_add(int64_t kib, uint64_t bytes)
{
    return (int64_t)(((uint64_t)kib + bytes / 1024) % NOTE_MAX);
}

uint64_t trash_counter_lead(int64_t kib, int64_t other_kib)
{
    const uint64_t lead = (uint64_t)(kib - other_kib) % NOTE_MAX;

    return lead < NOTE_MAX / 2 ? lead * 1024 : 0;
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
        .freed_kib = note_of(xattrs, TRASH_FREED_XATTR),
        .freeable_kib = note_of(xattrs, TRASH_FREEABLE_XATTR),
        .rest_s = note_of(xattrs, TRASH_REST_XATTR),
    };
    (void)age_log_parse(dict_get_str(xattrs, TRASH_AGE_LOG_XATTR), &ret_notes->ages);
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

static int xattr_write(const struct trash_io *io, const gfid_t *dir, const char *key,
                       const void *value, size_t bytes)
{
    assert(trash_owns(dir));
    AUTO(inode) inode = trash_inode(io, dir);
    AUTO(dict) xattrs = dict_new();
    const struct setxattr_args in = { .inode = inode, .dict = xattrs };

    if (!inode || !xattrs)
        return -ENOMEM;
    return dict_set_bytes(xattrs, key, value, bytes) ?: trash_call(io, FOP_SETXATTR, &in, NULL);
}

int trash_note_write(const struct trash_io *io, const gfid_t *dir, const char *key, int64_t value)
{
    const uint64_t word = htobe64((uint64_t)value);

    return xattr_write(io, dir, key, &word, sizeof(word));
}

int trash_ages_write(const struct trash_io *io, const struct age_log *ages)
{
    char text[AGE_TEXT_SIZE];

    age_log_format(ages, text);
    return xattr_write(io, &trash_top, TRASH_AGE_LOG_XATTR, text, strlen(text) + 1);
}

void trash_note_event(const struct trash_io *io, const char *key)
{
    (void)trash_note_write(io, &trash_top, key, env_wallclock().tv_sec);
}

void trash_note_change(const struct trash_io *io)
{
    uint32_t change;

    env_random(&change, sizeof(change));
    /* Remembered sizes never justify a deletion, so this may fail. */
    (void)trash_note_write(io, &trash_top, TRASH_CHANGE_XATTR, change);
}

/* What a failure or a race leaves out, the next measurement corrects. */
void trash_note_freed(const struct trash_io *io, uint64_t bytes, int64_t *ret_kib)
{
    int64_t kib;

    if (bytes == 0 || trash_note_read(io, &trash_top, TRASH_FREED_XATTR, &kib) < 0)
        return;
    kib = trash_counter_add(kib, bytes);
    if (trash_note_write(io, &trash_top, TRASH_FREED_XATTR, kib) == 0)
        *ret_kib = kib;
}
