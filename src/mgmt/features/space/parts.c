/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/space/parts.h"

#include "mgmt/config/records/served.h"
#include "rpc/json_fields.h"

/* Only a clone parks entries under the ID of another volume. */
bool volume_is_clone(const struct volume *volume)
{
    return volume_parking_id(volume, NULL);
}

static json_t *volume_row(json_t *space, const char *name)
{
    for_each_in(row, space, "volumes")
        if (field_is(row, "volume", name))
            return row;
    json_t *row = json_pack("{s:s, s:i, s:i, s:i}", "volume", name, "files", 0, "snapshots", 0,
                            "trash", 0);
    return json_array_append_new(json_object_get(space, "volumes"), row) < 0 ? NULL : row;
}

void account_move_to_trash(json_t *row, long long bytes)
{
    bytes = MIN(bytes, field_number(row, "files"));
    field_add(row, "trash", bytes);
    field_add(row, "files", -bytes);
}

json_t *account_divide(json_t *trees, const json_t *owners, long long used)
{
    long long rest = used;

    if (!trees)
        return NULL;
    json_t *space = json_pack("{s:[], s:i}", "volumes", "former", 0);
    for (void *at = json_object_iter(trees); at; at = json_object_iter_next(trees, at)) {
        const json_t *owner = json_object_get(owners, json_object_iter_key(at));
        const long long bytes = MIN(field_number(json_object_iter_value(at), "own"), rest);
        if (owner)
            field_add(volume_row(space, field_text(owner, "volume")), field_text(owner, "kind"),
                      bytes);
        else
            field_add(space, "former", bytes);
        rest -= bytes;
    }
    field_put(space, "other", json_integer(rest));
    return space;
}
