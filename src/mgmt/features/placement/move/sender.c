/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Reads the directory that a move names, and no other. */
#include <errno.h>
#include <stdlib.h>
#include <sys/file.h>

#include "mgmt/command/ask.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/records/move.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/features/placement/move/move.h"
#include "mgmt/features/placement/move/tree.h"
#include "mgmt/features/placement/placement.h"

enum {
    READ_LIMIT_S = 60
};

struct reading {
    struct move move;
    gfid_t volume_id;
    const json_t *request;
    json_t *reply;
    int ret;
};

/* The label shows that the disk is mounted. A brick process holds the lock until it has ended. */
static void read_job(void *arg)
{
    struct reading *reading = arg;
    AUTO_FD root = brick_dir_open(reading->move.from);
    char id[SNAPSHOT_ID_SIZE];
    gfid_t label;
    int ret = root < 0 ? root : brick_dir_label(root, &label);

    if (ret == 0 &&
        (*reading->move.entry ? strcmp(snapshot_id_format(&label, id), reading->move.owner) != 0
                              : !gfid_equal(&label, &reading->volume_id)))
        ret = -ENODEV;
    if (ret == 0 && reading->move.stage == MOVE_CLOSING)
        ret = env_flock(root, LOCK_SH | LOCK_NB) ?: env_flock(root, LOCK_UN);
    reading->reply = ret == 0 ? tree_read(root, reading->request) : NULL;
    reading->ret = ret;
}

static int local_read(struct glusterd *glusterd, const char *id, const char *outage,
                      const json_t *request, json_t **ret_reply)
{
    AUTO(config) config = pool_get(glusterd->pool);
    struct reading reading = { .request = request };
    const struct volume *volume = move_find(config, &reading.move);

    if (!volume || strcmp(reading.move.id, id) != 0 || strcmp(reading.move.outage, outage) != 0)
        return -EAGAIN;
    reading.volume_id = volume->id;
    hop(pool_default(), read_job, &reading);
    *ret_reply = reading.reply;
    return reading.ret;
}

json_t *move_read_here(const json_t *request, void *arg)
{
    json_auto_t *message = tree_message_decode(json_object_get(request, "message")), *reply = NULL;
    const int ret = message ? local_read(arg, field_text(request, "id"),
                                         field_text(request, "outage"), message, &reply)
                            : -EBADMSG;

    return json_pack("{s:i, s:i, s:o*}", "ret", 0, "error", -ret, "reply",
                     tree_message_encode(reply));
}

int move_read(struct glusterd *glusterd, const gfid_t *node, const struct move *move,
              json_t *request, json_t **ret_reply)
{
    AUTO(config) config = pool_get(glusterd->pool);

    if (gfid_equal(node, &config->node))
        return local_read(glusterd, move->id, move->outage, request, ret_reply);
    json_t *step = json_pack("{s:s, s:s, s:s, s:o}", "command", "move-read", "id", move->id,
                             "outage", move->outage, "message", tree_message_encode(request));
    json_auto_t *reply = server_call(glusterd, node, step, env_now_ns() + READ_LIMIT_S * NS_PER_S);
    *ret_reply = tree_message_decode(json_object_get(reply, "reply"));
    return -(uint8_t)command_number(reply, "error", ENOTCONN);
}

json_t *move_ask_brick(struct glusterd *glusterd, const struct move *move, const char *what,
                       json_t *fields)
{
    AUTO(config) config = pool_get(glusterd->pool);
    json_auto_t *request = fields;

    field_put(request, "command", json_string("ask"));
    field_put(request, "what", json_string(what));
    for (unsigned i = 0; i < config->volume_count; i++) {
        const int brick = move_brick(config->volumes[i], move);
        if (brick < 0)
            continue;
        json_auto_t *replies = bricks_ask_all(glusterd, config->volumes[i], brick, TAKE(request),
                                              env_now_ns() + ASK_LIMIT_S * NS_PER_S);
        return json_incref(json_array_get(replies, (size_t)brick));
    }
    return NULL;
}
