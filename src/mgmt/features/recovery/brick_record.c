/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/recovery/brick_record.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

#include "brick/contents.h"
#include "brick/standing_file.h"
#include "fop/fragments.h"
#include "mgmt/command/brick_dir.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/topology.h"
#include "mgmt/features/recovery/definition.h"
#include "mgmt/process/bricks/fragment_place.h"
#include "rpc/json_fields.h"

enum {
    FETCH_LIMIT_S = 60,
    BLAMED_MAX = 64,
};

/* --- on the brick's server -------------------------------------------------------------------- */

/* Earlier releases record it too, except in a volume without redundancy. */
static bool id_read(int root, char id[NAME_MAX + 1])
{
    return standing_read_place(root, id) == 0 || fragment_place_read_id(root, id) == 0;
}

bool brick_records_other_id(int root, const char *brick_id)
{
    char found[NAME_MAX + 1];

    return id_read(root, found) && strncmp(found, brick_id, NAME_MAX) != 0;
}

static int identity_add(int root, json_t *record, enum record_detail detail)
{
    AUTO(volume) definition = NULL;
    char id[NAME_MAX + 1];
    gfid_t label;
    const bool has_label = brick_dir_label(root, &label) == 0;
    const int index = definition_load(root, &definition);

    if (has_label)
        field_put(record, "volume-id", uuid_to_json(&label));
    if (id_read(root, id))
        field_put(record, "brick-id", json_string(id));
    field_put(record, "has-blocks", json_boolean(brick_has_blocks(root) > 0));
    if (index < 0)
        return index == -ENOENT || index == -EBADMSG ? 0 : index;
    if (detail == RECORD_DEFINITION) /* `volume create` asks after it has changed the volume id */
        field_put(record, "definition", volume_to_json(definition));
    if (has_label && !gfid_equal(&label, &definition->id))
        return 0; /* it has joined another volume since */
    const struct brick *brick = &definition->bricks[index];
    field_put(record, "volume-id", uuid_to_json(&definition->id));
    field_put(record, "brick-id", json_string(brick->id));
    field_put(record, "version", json_integer((json_int_t)definition->version));
    field_put(record, "restored", json_integer(volume_restored_epoch(definition)));
    field_put(record, "former-node", uuid_to_json(&brick->node));
    field_put(record, "former-path", json_string(brick->path));
    return 0;
}

static int disk_add(int root, json_t *record)
{
    AUTO_FREE char *path = strdup(field_text(record, "path"));
    struct brick brick = { .path = path };
    const int ret = path ? brick_dir_describe(root, &brick) : -ENOMEM;

    field_put(record, "mount-dir", json_string(brick.mount_dir));
    field_put(record, "fsid", json_integer((json_int_t)brick.fsid));
    free(brick.mount_dir);
    return ret;
}

static int blame_add(const char *brick_id, void *blamed)
{
    if (json_object_size(blamed) < BLAMED_MAX)
        json_object_set_new(blamed, brick_id, json_true());
    return 0;
}

static int contents_add(int root, json_t *record)
{
    struct standing standing;
    uint32_t layout[4];
    const int has_data = brick_has_data(root);

    if (has_data < 0)
        return has_data;
    field_put(record, "has-data", json_boolean(has_data));
    field_put(record, "has-fragments",
              json_boolean(env_fgetxattr(root, FRAGMENT_VERSION_XATTR, NULL, 0) > 0));
    field_put(record, "incomplete",
              json_boolean(standing_load(root, &standing) == 0 &&
                           standing.state != STANDING_FILLED));
    if (env_fgetxattr(root, "trusted.glusterfs.dht", layout, sizeof(layout)) == sizeof(layout) &&
        layout[3] != 0) {
        field_put(record, "hash-first", json_integer(be32toh(layout[2])));
        field_put(record, "hash-last", json_integer(be32toh(layout[3])));
    }
    if (has_data) {
        const struct size_sample sample = brick_sample_sizes(root);
        field_put(record, "files", json_integer(sample.files));
        field_put(record, "filled-files", json_integer(sample.filled));
    }
    field_put(record, "blamed", json_object());
    return standing_each_blame(root, blame_add, json_object_get(record, "blamed"));
}

struct reading {
    enum record_detail detail;
    json_t *record;
    int ret;
};

static void read_job(void *arg)
{
    struct reading *reading = arg;
    AUTO_FD root = brick_dir_open(field_text(reading->record, "path"));

    if (root < 0)
        return;
    reading->ret = identity_add(root, reading->record, reading->detail);
    if (reading->ret == 0)
        reading->ret = reading->detail == RECORD_CONTENTS ? contents_add(root, reading->record)
                                                          : disk_add(root, reading->record);
}

json_t *brick_record_here(const json_t *request, void *arg)
{
    const struct glusterd *glusterd = arg;
    const char *path = field_text(request, "path");
    json_auto_t *record = json_pack("{s:i, s:s}", "ret", 0, "path", path);
    struct reading reading = { (enum record_detail)field_number(request, "detail"), record, 0 };

    if (record && !glusterd->is_witness)
        hop(pool_default(), read_job, &reading);
    if (reading.ret < 0)
        return command_error(-1, EIO, "Cannot read %s: %s", path, strerror(-reading.ret));
    return TAKE(record);
}

/* --- on the server that runs the command ------------------------------------------------------ */

static json_t *request_new(const char *path, enum record_detail detail)
{
    return json_pack("{s:s, s:s, s:i}", "command", "brick-record", "path", path, "detail", detail);
}

json_t *record_fetch(struct glusterd *glusterd, const gfid_t *node, const char *path,
                     enum record_detail detail)
{
    return server_call(glusterd, node, request_new(path, detail),
                       env_now_ns() + FETCH_LIMIT_S * NS_PER_S);
}

json_t *records_search(struct glusterd *glusterd, const char *path)
{
    return servers_call(glusterd, NULL, request_new(path, RECORD_IDENTITY),
                        env_now_ns() + FETCH_LIMIT_S * NS_PER_S);
}

int record_take_newer(struct change *change, const json_t *record, struct volume **definition)
{
    const gfid_t node = uuid_field(record, "node"), id = uuid_field(record, "volume-id");
    const char *path = field_text(record, "path");
    AUTO(volume) newer = NULL;

    if (!field_is_known(record, "version") ||
        (*definition && (uint64_t)field_number(record, "version") <= (*definition)->version))
        return 0;
    json_auto_t *reply = record_fetch(change->glusterd, &node, path, RECORD_DEFINITION);
    if (definition_of_json(json_object_get(reply, "definition"), &newer) < 0 ||
        !gfid_equal(&newer->id, &id))
        return refuse(change, "Cannot read the definition in %s on %s. %s", path,
                      field_text(record, "host"), field_text(reply, "message"));
    volume_unref(*definition);
    *definition = TAKE(newer);
    return 0;
}

/* A replacement inherits the brick's id, so the server and the path must match too. */
int record_index(const json_t *record, const struct volume *definition)
{
    const gfid_t node = uuid_field(record, "former-node");

    if (!field_is_known(record, "brick-id"))
        return -ENODATA;
    for (unsigned i = 0; i < definition->brick_count; i++) {
        const struct brick *brick = &definition->bricks[i];
        if (!field_is(record, "brick-id", brick->id))
            continue;
        if (!field_is_known(record, "version"))
            return field_is(record, "path", brick->path) ? (int)i : -ESTALE;
        if (gfid_equal(&node, &brick->node) && field_is(record, "former-path", brick->path) &&
            field_number(record, "restored") == volume_restored_epoch(definition))
            return (int)i;
    }
    return -ESTALE;
}
