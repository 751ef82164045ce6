/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/records/move.h"

#include <errno.h>
#include <stdlib.h>

#include "mgmt/config/records/formers.h"
#include "rpc/json_fields.h"

#define MOVE_KEY "mortar-move"

static const struct text_field {
    const char *key;
    size_t offset, size;
} texts[] = {
    { "id", offsetof(struct move, id), DISK_ID_SIZE },
    { "outage", offsetof(struct move, outage), DISK_ID_SIZE },
    { "source", offsetof(struct move, source), DISK_ID_SIZE },
    { "target", offsetof(struct move, target), DISK_ID_SIZE },
    { "from", offsetof(struct move, from), MOVE_TEXT_SIZE },
    { "to", offsetof(struct move, to), MOVE_TEXT_SIZE },
    { "owner", offsetof(struct move, owner), MOVE_TEXT_SIZE },
    { "entry", offsetof(struct move, entry), MOVE_TEXT_SIZE },
    { "home", offsetof(struct move, home), MOVE_TEXT_SIZE },
};

enum move_stage move_get(const struct volume *volume, struct move *ret_move)
{
    const char *line = option_set_get(&volume->others, MOVE_KEY);
    json_auto_t *json = line && plan_stage_get(volume) == PLAN_QUEUED ? json_loads(line, 0, NULL)
                                                                      : NULL;
    const long long stage = field_number(json, "stage");

    ret_move->stage = stage > MOVE_NONE && stage <= MOVE_CLOSING ? (enum move_stage)stage
                                                                 : MOVE_NONE;
    ret_move->bytes = (uint64_t)field_number(json, "bytes");
    for (const struct text_field *at = texts; at < texts + ARRAY_SIZE(texts); at++)
        snprintf((char *)ret_move + at->offset, at->size, "%s", field_text(json, at->key));
    return ret_move->stage;
}

enum move_stage move_stage_get(const struct volume *volume)
{
    struct move move;

    return move_get(volume, &move);
}

bool move_was_stopped(const struct volume *volume)
{
    return plan_stage_get(volume) == PLAN_STOPPED && option_set_get(&volume->others, MOVE_KEY);
}

int move_put(struct volume *volume, const struct move *move)
{
    json_auto_t *json = json_pack("{s:i, s:I}", "stage", move->stage, "bytes",
                                  (json_int_t)move->bytes);

    option_set_drop(&volume->others, MOVE_KEY);
    if (move->stage == MOVE_NONE)
        return 0;
    for (size_t i = 0; move->stage >= MOVE_COPYING && i < ARRAY_SIZE(texts); i++)
        if (json_object_set_new(json, texts[i].key,
                                json_string((const char *)move + texts[i].offset)) < 0)
            return -EINVAL;
    AUTO_FREE char *line = json_dumps(json, JSON_COMPACT);
    return line ? option_set_put(&volume->others, MOVE_KEY, line) : -ENOMEM;
}

const struct volume *move_find(const struct config *config, struct move *ret_move)
{
    for (unsigned i = 0; i < config->volume_count; i++)
        if (move_get(config->volumes[i], ret_move) >= MOVE_COPYING)
            return config->volumes[i];
    return NULL;
}

int move_brick(const struct volume *volume, const struct move *move)
{
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (strcmp(volume->bricks[i].id ?: "", move->owner) == 0 &&
            strcmp(volume->bricks[i].path, move->from) == 0)
            return (int)i;
    return -ENOENT;
}

bool move_is_closing(const struct volume *volume, const char *owner, const char *path)
{
    struct move move;

    return move_get(volume, &move) == MOVE_CLOSING && strcmp(move.owner, owner ?: "") == 0 &&
           strcmp(move.from, path) == 0;
}

int move_follow(struct volume *volume)
{
    struct move move;
    const int brick = move_get(volume, &move) == MOVE_CLOSING ? move_brick(volume, &move) : -ENOENT;

    if (brick < 0 || volume->bricks[brick].is_out)
        return 0;
    move.stage = MOVE_COPYING;
    move.outage[0] = '\0';
    return move_put(volume, &move);
}

int move_reset(const struct config *config, struct volume *volume, enum move_stage stage)
{
    AUTO_FREE struct disk_list *disks = disk_list_load(config);
    struct move move;

    assert(stage < MOVE_COPYING);
    if (!disks)
        return -ENOMEM;
    if (move_get(volume, &move) == MOVE_CLOSING && move_brick(volume, &move) >= 0)
        volume->bricks[move_brick(volume, &move)].is_out = false;
    const struct pool_disk *target = disk_list_find(disks, move.target);
    move.stage = stage;
    /* The copy may have its final name already. */
    return move_put(volume, &move) ?: target ? former_put(volume, target, move.to) : 0;
}
