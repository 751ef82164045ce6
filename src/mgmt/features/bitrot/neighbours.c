/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A disk that has damaged one brick may have damaged the others on it. Each of those is *unchecked*
 * until it has finished a scrub that began later. The leader starts those scrubs. */
#include "mgmt/command/ask.h"
#include "mgmt/command/brick_steps.h"
#include "mgmt/features/bitrot/bitrot.h"
#include "mgmt/pool/peers.h"
#include "mgmt/pool/pool.h"
#include "rpc/json_fields.h"

static json_t *disk_key(const struct brick *brick)
{
    char node[UUID_TEXT_SIZE];

    return json_sprintf("%s/%llu", gfid_format(&brick->node, node),
                        (unsigned long long)brick->fsid);
}

void bitrot_brick_note(json_t *summary, const struct brick *brick, const json_t *state)
{
    if (brick->fsid && field_is_known(state, "scrub-began"))
        field_append(summary, "bricks",
                     json_pack("{s:s++, s:o, s:I, s:I, s:b, s:b}", "name", brick->host, ":",
                               brick->path, "disk", disk_key(brick), "damaged-at",
                               field_number(state, "damaged-at"), "scrub-began",
                               field_number(state, "scrub-began"), "scrubbing",
                               command_truth(state, "scrubbing"), "failing",
                               field_number(state, "bad-blocks") > 0));
}

/* One that is failing itself has its own finding, which no scrub should end unseen. */
static void unchecked_note(json_t *summary, const json_t *brick, const json_t *damages)
{
    if (command_truth(brick, "failing"))
        return;
    for_each_in(other, damages, field_text(brick, "disk")) {
        if (other == brick ||
            field_number(other, "damaged-at") < field_number(brick, "scrub-began"))
            continue;
        field_append(summary, "unchecked-bricks",
                     json_pack("{s:s, s:s, s:b}", "name", field_text(brick, "name"), "neighbour",
                               field_text(other, "name"), "scrubbing",
                               command_truth(brick, "scrubbing")));
        return;
    }
}

void bitrot_conclude(json_t *report)
{
    json_auto_t *damages = json_object();

    for_each_in(row, report, "volumes")
        for_each_in(brick, json_object_get(row, "bitrot"), "bricks") {
            const char *disk = field_text(brick, "disk");
            if (field_number(brick, "damaged-at") == 0)
                continue;
            if (!json_object_get(damages, disk))
                field_put(damages, disk, json_array());
            field_append(damages, disk, json_incref(brick));
        }
    for_each_in(row, report, "volumes") {
        json_t *summary = json_copy(json_object_get(row, "bitrot"));
        if (!summary)
            continue;
        field_put(summary, "unchecked-bricks", json_array());
        for_each_in(brick, summary, "bricks")
            unchecked_note(summary, brick, damages);
        json_object_del(summary, "bricks");
        field_put(row, "bitrot", summary);
    }
}

static void scrub_start(struct glusterd *glusterd, const struct volume *volume, const json_t *row)
{
    json_auto_t *request = json_pack("{s:s, s:s}", "command", "ask", "what", "bitrot-scrub");
    const int index = volume_find_brick(volume, field_text(row, "name"));

    if (index < 0)
        return;
    log_info("bitrot", 0, "scrubbing brick %s, because its disk has damaged brick %s",
             field_text(row, "name"), field_text(row, "neighbour"));
    json_decref(server_ask_brick(glusterd, volume, (unsigned)index, request,
                                 env_now_ns() + ASK_LIMIT_S * NS_PER_S));
}

void bitrot_neighbours_scrub(struct glusterd *glusterd, const json_t *report)
{
    AUTO(config) config = pool_get(glusterd->pool);

    for_each_in(row, peers_is_leader(glusterd, config) ? report : NULL, "volumes")
        for_each_in(brick, json_object_get(row, "bitrot"), "unchecked-bricks") {
            const struct volume *volume = config_volume(config, field_text(row, "name"));
            if (volume && !scrub_is_paused(volume) && !command_truth(brick, "scrubbing"))
                scrub_start(glusterd, volume, brick);
        }
}
