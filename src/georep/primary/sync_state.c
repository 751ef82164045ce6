/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A session's progress as JSON (docs/spec/mortar-geo-replication.md). */
#include "georep/primary/sync.h"

#include "rpc/json_fields.h"

enum {
    KEY_TEXT_SIZE = 2 * sizeof(struct tree_entry) + 1,
    ERRNO_MAX = 4000,
};

/* The key of each is its struct tree_entry in hex. */
json_t *sync_failures_save(const struct sync *sync)
{
    json_auto_t *saved = json_object();
    const struct failure *failure;
    char text[KEY_TEXT_SIZE];

    map_each(&sync->failures, failure) {
        const uint8_t *key = map_key(&sync->failures, failure);
        const size_t bytes = tree_entry_bytes((const struct tree_entry *)key);
        for (size_t i = 0; i < bytes; i++) {
            text[2 * i] = "0123456789abcdef"[key[i] >> 4];
            text[2 * i + 1] = "0123456789abcdef"[key[i] & 15];
        }
        text[2 * bytes] = '\0';
        if (json_object_set_new(saved, text, json_integer(-failure->error)) < 0)
            return NULL;
    }
    return TAKE(saved);
}

static bool key_parse(const char *text, struct tree_entry *ret_entry)
{
    const size_t length = strlen(text);
    uint8_t *key = (uint8_t *)ret_entry;

    *ret_entry = (struct tree_entry){ 0 };
    if (length % 2 || length / 2 < sizeof(gfid_t) || length / 2 >= sizeof(*ret_entry) ||
        strspn(text, "0123456789abcdef") != length)
        return false;
    for (size_t i = 0; i < length / 2; i++)
        key[i] = (uint8_t)strtoul((char[]){ text[2 * i], text[2 * i + 1], '\0' }, NULL, 16);
    return tree_entry_bytes(ret_entry) == length / 2 && !strchr(ret_entry->name, '/') &&
           strcmp(ret_entry->name, "..") != 0;
}

/* One that cannot be read is found by comparing everything. */
void sync_failures_load(struct sync *sync, const json_t *saved)
{
    for (void *at = json_object_iter((json_t *)saved); at;
         at = json_object_iter_next((json_t *)saved, at)) {
        const json_int_t error = json_integer_value(json_object_iter_value(at));
        struct tree_entry entry;
        struct failure *failure = key_parse(json_object_iter_key(at), &entry)
                                      ? map_put(&sync->failures, &entry, tree_entry_bytes(&entry))
                                      : NULL;
        if (failure) {
            failure->error = error > 0 && error < ERRNO_MAX ? (int)-error : -EIO;
        } else {
            json_decref(TAKE(sync->position));
            json_decref(TAKE(sync->bookmark));
        }
    }
}

json_t *sync_save(const struct sync *sync)
{
    char lineage[UUID_TEXT_SIZE];

    return json_pack("{s:O*, s:s, s:I, s:b, s:I, s:o, s:O*, s:O*}", "position", sync->position,
                     "lineage", gfid_format(&sync->lineage, lineage), "sequence",
                     (json_int_t)sync->sequence, "catching-up", sync->is_catching_up, "synced",
                     (json_int_t)sync->synced_s, "failures", sync_failures_save(sync), "bookmark",
                     sync->bookmark, "snapshot", sync->snapshot);
}

void sync_load(struct sync *sync, const json_t *saved)
{
    json_t *position = json_object_get(saved, "position");

    if (json_is_object(position) && gfid_parse(field_text(saved, "lineage"), &sync->lineage) == 0)
        sync->position = json_incref(position);
    sync->sequence = sync->position_sequence = (uint64_t)field_number(saved, "sequence");
    sync->is_catching_up = command_truth(saved, "catching-up");
    sync->synced_s = field_number(saved, "synced");
    sync->bookmark = json_incref(json_object_get(saved, "bookmark"));
    sync->snapshot = json_incref(json_object_get(saved, "snapshot"));
    sync_failures_load(sync, json_object_get(saved, "failures"));
}
