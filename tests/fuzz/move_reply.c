/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whatever the source of a move replies, the copy stays within its directory. Each line of the
 * input is a reply. The input also serves as a brick's list of changed paths. */
#include <stdlib.h>
#include <unistd.h>

#include "brick/changed_paths.h"
#include "mgmt/features/placement/move/tree.h"
#include "mgmt/features/snapshots/tree.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void list_read(const uint8_t *data, size_t size)
{
    AUTO_FREE uint8_t *bytes = malloc(size + 1);
    struct reader r = reader_of(memcpy(bytes, data, size), size);
    struct changed_path record;

    while (changed_path_read(&r, &record) == 0)
        assert(strlen(record.path) <= CHANGED_PATH_BYTES_MAX);
}

/* It would fill the memory that holds the copy. */
static void reservations_drop(json_t *json)
{
    if (field_number(json, "bytes") > PIECE_BYTES_MAX)
        json_object_del(json, "allocated");
    for (size_t i = 0; i < json_array_size(json); i++)
        reservations_drop(json_array_get(json, i));
    for (void *at = json_object_iter(json); at; at = json_object_iter_next(json, at))
        reservations_drop(json_object_iter_value(at));
}

static void replies_apply(struct tree_copy *copy, char *lines)
{
    int ret = -1;

    for (const char *line; (line = strsep(&lines, "\n")) && !copy->is_spoiled;) {
        json_auto_t *reply = json_loads(line, JSON_ALLOW_NUL, NULL);
        reservations_drop(reply);
        if (ret < 0 || !tree_copy_request(copy))
            ret = tree_copy_begin(copy, command_truth(reply, "last"), field_number(reply, "token"));
        ret = ret ?: tree_copy_apply(copy, reply);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char path[] = "/dev/shm/move-reply-XXXXXX";
    AUTO_FREE char *lines = strndup((const char *)data, size);
    const char *made = mkdtemp(path);
    struct stat before, after;

    assert(made);
    AUTO_FD top = open(path, O_DIRECTORY | O_CLOEXEC);
    struct tree_copy copy = { tree_open(top, "work", O_DIRECTORY | O_CREAT), .blocks = -1,
                              .similar = -1 };
    assert(fstat(copy.work, &before) == 0);
    list_read(data, size);
    replies_apply(&copy, lines);
    assert(fstat(copy.work, &after) == 0 && after.st_mode == before.st_mode &&
           after.st_uid == before.st_uid);
    tree_copy_fini(&copy);
    assert(tree_remove(top, "work", UINT64_MAX) == 0 && rmdir(path) == 0);
    return 0;
}
