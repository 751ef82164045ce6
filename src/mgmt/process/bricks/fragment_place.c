/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/process/bricks/fragment_place.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "brick/contents.h"
#include "brick/own_files.h"
#include "brick/undo_dir.h"
#include "core/small_file.h"
#include "mgmt/store/undo.h"

/* Three lines: the place, the volume's id and the brick's id. */
enum {
    RECORD_SIZE = FRAGMENT_PLACE_SIZE + UUID_TEXT_SIZE + 2 * VOLUME_NAME_MAX
};

const char *fragment_place_format(const struct volume *volume, unsigned index,
                                  char place[FRAGMENT_PLACE_SIZE])
{
    snprintf(place, FRAGMENT_PLACE_SIZE, "%u of %u+%u", index % volume->disperse + 1,
             volume->disperse - volume->redundancy, volume->redundancy);
    return place;
}

/* Without a record both texts are empty. */
static int record_read(int root, char record[RECORD_SIZE], char place[FRAGMENT_PLACE_SIZE])
{
    AUTO_FD fd = env_openat(root, FRAGMENT_PLACE_PATH, O_RDONLY | O_NOFOLLOW | O_CLOEXEC, 0);
    const ssize_t bytes = fd < 0 ? fd : file_read_at(fd, record, RECORD_SIZE - 1, 0);

    record[MAX(bytes, 0)] = '\0';
    snprintf(place, FRAGMENT_PLACE_SIZE, "%.*s", (int)strcspn(record, "\n"), record);
    return bytes == -ENOENT ? 0 : (int)MIN(bytes, 0);
}

int fragment_place_read_id(int root, char id[NAME_MAX + 1])
{
    char record[RECORD_SIZE], place[FRAGMENT_PLACE_SIZE], volume[UUID_TEXT_SIZE];
    gfid_t recorded, label;

    if (record_read(root, record, place) < 0 ||
        sscanf(record, "%*[^\n] %36s %255s", volume, id) != 2 || gfid_parse(volume, &recorded) < 0)
        return -ENODATA;
    return brick_dir_label(root, &label) < 0 || gfid_equal(&label, &recorded) ? 0 : -ENODATA;
}

static int record_write(int root, const char *record)
{
    const int ret = env_mkdirat(root, ".glusterfs", 0600);
    AUTO_FD store = ret < 0 && ret != -EEXIST ? ret : brick_folder_open(root, ".glusterfs");
    const struct small_file file = { store, basename(FRAGMENT_PLACE_PATH), record,
                                     .bytes = strlen(record) };

    return store < 0 ? store : small_file_replace(&file);
}

static int refuse_contents(int root, int error)
{
    const int ret = brick_has_contents(root);

    return ret > 0 ? error : ret;
}

int fragment_place_check(int root, const char *place, char found[FRAGMENT_PLACE_SIZE])
{
    char record[RECORD_SIZE];
    const int ret = record_read(root, record, found);

    if (ret < 0 || strcmp(found, place) == 0)
        return ret;
    return refuse_contents(root, found[0] ? -EXDEV : -ENODATA);
}

/* A backup without .glusterfs may be of any brick, and of any age. Once it has been given a record,
 * an undo directory without a home makes self-heal check all its files. */
static int bare_copy_check(int root, bool has_record)
{
    AUTO_FD handles = brick_folder_open(root, ".glusterfs/00");
    int ret = handles == -ENOENT ? brick_has_names(root) : 0;

    if (ret <= 0 || !has_record)
        return ret > 0 ? -ENODATA : ret;
    ret = env_mkdirat(root, UNDO_DIR, 0700);
    return ret == -EEXIST ? 0 : ret;
}

/* The brick's id counts only within its volume: a snapshot, or a volume that is created over old
 * bricks, is another one. */
int fragment_place_take(int root, const struct volume *volume, unsigned index,
                        char found[FRAGMENT_PLACE_SIZE])
{
    char record[RECORD_SIZE], wanted[RECORD_SIZE], place[FRAGMENT_PLACE_SIZE], id[UUID_TEXT_SIZE];
    const int head = snprintf(wanted, sizeof(wanted), "%s\n%s\n",
                              fragment_place_format(volume, index, place),
                              gfid_format(&volume->id, id));

    snprintf(wanted + head, sizeof(wanted) - (size_t)head, "%s\n", volume->bricks[index].id ?: "");
    int ret = record_read(root, record, found);
    if (ret == 0)
        ret = bare_copy_check(root, found[0] != '\0');
    if (ret < 0 || strcmp(record, wanted) == 0)
        return ret;
    const bool is_foreign = found[0] && (strcmp(found, place) != 0 ||
                                         strncmp(record, wanted, (size_t)head) == 0);
    ret = is_foreign ? refuse_contents(root, -EXDEV) : 0;
    if (ret == 0)
        ret = record_write(root, wanted);
    /* A full or read-only disk must still start, but not with a wrong record. */
    return !is_foreign && (ret == -ENOSPC || ret == -EDQUOT || ret == -EROFS) ? 0 : ret;
}
