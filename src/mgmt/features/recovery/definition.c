/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/recovery/definition.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "brick/contents.h"
#include "brick/layout.h"
#include "brick/own_files.h"
#include "fop/keys.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/config/volume.h"
#include "mgmt/config/volume_login.h"
#include "mgmt/process/services/heal_service.h"

enum {
    FORMAT = 1,
    RESERVE_BYTES = 8 << 10, /* for growth on a full disk */
    FILE_BYTES_MAX = 64 << 20,
};

/* --- contents --------------------------------------------------------------------------------- */

static bool is_secret(const char *key)
{
    return strcasestr(key, "password") || strcasestr(key, "secret") || strstr(key, "s3plugin-");
}

struct volume *definition_of(const struct volume *volume)
{
    AUTO(volume) definition = volume_copy(volume);

    if (!definition)
        return NULL;
    definition->status = VOLUME_STOPPED;
    volume_login_clear(definition);
    snapshots_drop_unfinished(definition);
    for (unsigned i = 0; i < volume->options.count; i++)
        if (is_secret(volume->options.pairs[i].key))
            volume_drop_option(definition, volume->options.pairs[i].key);
    for (unsigned i = 0; i < volume->brick_count; i++) {
        struct brick *brick = &definition->bricks[i];
        json_auto_t *id = brick->id ? NULL : heal_brick_id(volume, i);
        if (id)
            brick->id = strdup(json_string_value(id));
        if (!brick->id)
            return NULL;
    }
    return TAKE(definition);
}

static bool has_valid_layout(const struct volume *volume)
{
    const unsigned set = volume_set_size(volume);

    for (unsigned i = 0; i < volume->brick_count; i++)
        if (!volume->bricks[i].id)
            return false;
    if (set == 0 || volume->brick_count == 0 || volume->brick_count % set != 0)
        return false;
    if (volume->type == VOLUME_REPLICATE)
        return volume->replica > 1 && volume->disperse == 0;
    if (volume->replica != 1 || volume->arbiter)
        return false;
    if (volume->type == VOLUME_DISPERSE)
        return volume->redundancy > 0 && 2 * volume->redundancy < volume->disperse;
    return volume->type == VOLUME_DISTRIBUTE && volume->disperse == 0;
}

int definition_of_json(const json_t *json, struct volume **ret_definition)
{
    AUTO(volume) definition = NULL;
    const int ret = volume_of_json(json, &definition);

    if (ret < 0)
        return ret;
    if (!has_valid_layout(definition) || gfid_is_null(&definition->id) ||
        definition->version > INT64_MAX / 2)
        return -EBADMSG;
    *ret_definition = TAKE(definition);
    return 0;
}

int definition_parse(const char *text, size_t bytes, struct volume **ret_definition)
{
    json_auto_t *json = NULL;

    if (command_parse(text, bytes, &json) < 0 || field_number(json, "format") != FORMAT)
        return -EBADMSG;
    const json_t *volume = json_object_get(json, "volume");
    const int64_t index = command_number(json, "brick", -1);
    if (index < 0 || index >= (int64_t)field_count(volume, "bricks"))
        return -EBADMSG;
    return definition_of_json(volume, ret_definition) ?: (int)index;
}

/* --- the file --------------------------------------------------------------------------------- */

int definition_load(int root, struct volume **ret_definition)
{
    AUTO_FD fd = env_openat(root, BRICK_OWN_DIR "/" DEFINITION_FILE,
                            O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0);
    AUTO_FREE uint8_t *text = NULL;
    struct stat st;
    size_t bytes = 0;
    const int ret = fd < 0 ? fd : env_fstat(fd, &st);

    if (ret < 0)
        return ret == -ENOTDIR ? -ENOENT : ret;
    /* A user who owns the brick's root could have put another .glusterfs there. */
    if (!S_ISREG(st.st_mode) || st.st_size > FILE_BYTES_MAX || st.st_uid != geteuid())
        return -EBADMSG;
    return file_read_all(fd, &text, &bytes)
               ?: definition_parse((const char *)text, bytes, ret_definition);
}

/* Overwrites the file in place and pads it with blanks, so that it never gives up a block. */
static int spare_write(int dir, const char *text)
{
    AUTO_FD fd = env_openat(dir, DEFINITION_SPARE_FILE,
                            O_WRONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);
    const size_t bytes = strlen(text);
    struct stat st;
    int ret = fd < 0 ? fd : env_fstat(fd, &st);

    if (ret < 0)
        return ret;
    const size_t needed = MAX(bytes, (size_t)st.st_size);
    const size_t wanted = MAX(needed, bytes + RESERVE_BYTES);
    if (wanted > FILE_BYTES_MAX)
        return -EFBIG;
    AUTO_FREE char *padded = malloc(wanted);
    if (!padded)
        return -ENOMEM;
    memset(mempcpy(padded, text, bytes), ' ', wanted - bytes);
    ret = file_write_at(fd, padded, needed, 0);
    if (ret == 0) /* a full disk does without the reserve */
        (void)file_write_at(fd, padded + needed, wanted - needed, needed);
    return ret ?: env_fsync(fd, false);
}

int definition_store(int root, const struct volume *definition, unsigned index)
{
    assert(index < definition->brick_count);
    assert(!definition->username && !definition->password);
    json_auto_t *json = json_pack("{s:i, s:i, s:o}", "format", FORMAT, "brick", index, "volume",
                                  volume_to_json(definition));
    AUTO_FREE char *text = json_dumps(json, JSON_COMPACT);

    if (!text)
        return -ENOMEM;
    int ret = env_mkdirat(root, BRICK_OWN_DIR, 0700);
    AUTO_FD dir = brick_folder_open(root, BRICK_OWN_DIR);
    if (dir < 0)
        return ret ?: dir;
    ret = spare_write(dir, text);
    if (ret < 0)
        return ret;
    ret = env_renameat2(dir, DEFINITION_SPARE_FILE, dir, DEFINITION_FILE, RENAME_EXCHANGE);
    if (ret == -ENOENT || ret == -EINVAL) { /* the first time, or the file system cannot exchange */
        ret = env_renameat2(dir, DEFINITION_SPARE_FILE, dir, DEFINITION_FILE, 0);
        (void)spare_write(dir, text); /* it only reserves space */
    }
    return ret ?: env_fsync(dir, false);
}
