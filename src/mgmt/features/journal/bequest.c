/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Before emptied sets leave a volume, a set that stays inherits the records that a reader still
 * needs (docs/spec/mortar-journal.md). If that fails, readers find that records are lost. */
#include "mgmt/features/journal/journal.h"

#include <errno.h>
#include <inttypes.h>

#include "fop/journal.h"
#include "mgmt/command/brick_steps.h"
#include "mgmt/config/topology.h"
#include "rpc/json_fields.h"

enum {
    LIMIT_S = 60
};

struct handover {
    struct glusterd *glusterd;
    const struct volume *volume;
    const json_t *positions;
    unsigned heir; /* the first brick of that set */
    uint64_t until_ns;
    json_t *bequests; /* their text so far */
};

/* Takes the request. NULL: it has failed. */
static json_t *brick_ask(const struct handover *handover, unsigned index, const char *what,
                         json_t *request)
{
    json_auto_t *taken = request;

    if (!taken || env_now_ns() >= handover->until_ns)
        return NULL;
    field_put(taken, "command", json_string("ask"));
    field_put(taken, "what", json_string(what));
    json_auto_t *reply = server_ask_brick(handover->glusterd, handover->volume, index, taken,
                                          handover->until_ns);
    return command_number(reply, "ret", -1) == 0 ? TAKE(reply) : NULL;
}

/* A reader that has never seen the brick needs all of its records, from its first disk. */
static json_t *unread_locate(const struct handover *handover, unsigned index)
{
    json_t *request = json_pack("{s:[]}", "cursors");

    for (size_t i = 0; i < json_array_size(handover->positions); i++) {
        const json_t *rows = json_object_get(json_array_get(handover->positions, i), "bricks");
        json_t *cursor = json_object_get(json_object_get(rows, handover->volume->bricks[index].id),
                                         "cursor");
        if (cursor)
            field_append(request, "cursors", json_incref(cursor));
        else if (!brick_renewed_epoch(handover->volume, index))
            field_put(request, "whole", json_true());
    }
    return brick_ask(handover, index, JOURNAL_LOCATE_REQUEST, request);
}

/* Advances the span's "cursor" to its "end". */
static int records_move(const struct handover *handover, unsigned index, json_t *span)
{
    while (!field_is(span, "cursor", field_text(span, "end"))) {
        json_auto_t *part = brick_ask(handover, index, JOURNAL_EXPORT_REQUEST, json_copy(span));
        if (!part)
            return -EIO;
        for (unsigned i = 0; *field_text(part, "batches") && i < volume_set_size(handover->volume);
             i++) {
            json_auto_t *reply = brick_ask(handover, handover->heir + i, JOURNAL_IMPORT_REQUEST,
                                           json_copy(part));
            if (!reply)
                return -EIO;
        }
        field_put(span, "cursor", json_string(field_text(part, "cursor")));
    }
    return 0;
}

static int brick_bequeath(struct handover *handover, unsigned index)
{
    const char *name = handover->volume->bricks[index].id;
    json_auto_t *span = name ? unread_locate(handover, index) : NULL;
    struct journal_cursor from = { 0 };

    if (!command_truth(span, "whole") &&
        journal_cursor_parse(field_text(span, "cursor"), &from) < 0)
        return -EIO;
    json_auto_t *earlier = handover->bequests;
    handover->bequests = json_sprintf("%s,%" PRId64 "/%" PRIu64 "/%" PRIu64 "/%lld/%s",
                                      json_string_value(earlier) ?: "",
                                      volume_departed_s(handover->volume), from.segment,
                                      from.offset, field_number(span, "started"), name);
    return handover->bequests ? records_move(handover, index, span) : -ENOMEM;
}

int journals_bequeath(struct change *change, const bool *is_leaving)
{
    struct volume *volume = change->volume;

    if (!journal_generation(volume))
        return 0;
    json_auto_t *positions = journal_positions(change->glusterd, volume);
    struct handover handover = { .glusterd = change->glusterd,
                                 .volume = volume,
                                 .positions = positions,
                                 .until_ns = env_now_ns() + LIMIT_S * NS_PER_S };
    while (is_leaving[handover.heir])
        handover.heir++;
    assert(handover.heir + volume_set_size(volume) <= volume->brick_count);
    int ret = positions ? 0 : -ENOTCONN;
    for (unsigned i = 0; ret == 0 && i < volume->brick_count; i++)
        ret = is_leaving[i] ? brick_bequeath(&handover, i) : 0;
    json_auto_t *bequests = handover.bequests;
    if (ret == 0)
        return volume_note_bequests(volume, json_string_value(bequests));
    log_warn("mgmt", ret,
             "cannot keep the journals of the bricks that leave volume %s: their readers "
             "will look at all files",
             volume->name);
    return 0;
}
