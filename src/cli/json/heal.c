/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Views of `volume heal`. */
#include <string.h>

#include "cli/json/view.h"
#include "rpc/command.h"

static json_t *error_of(const json_t *brick)
{
    int error = (int)command_number(brick, "error", 0);

    return error ? json_string(command_text(brick, "note", strerror(error))) : json_null();
}

static json_t *total_of(const json_t *brick)
{
    if (command_number(brick, "error", 0))
        return json_null();
    return json_integer(command_number(brick, "pending", 0) +
                        command_number(brick, "split-brain", 0) +
                        command_number(brick, "healing", 0));
}

const struct view_field unfilled_json[] = {
    FIELD(TEXT, "brick", "name"),
    FIELD(TEXT, "state", "state"),
    FIELD(COUNT, "entriesLeft", "missing"),
    FIELD(BOOL, "hasQuorum", "has-quorum"),
    FIELD(BOOL, "hasChanges", "has-changes"),
    { 0 },
};

static const struct view_field heal_entry[] = {
    FIELD(TEXT, "path", "path"),
    FIELD(TEXT, "gfid", "gfid"),
    FIELD(TEXT, "state", "state"),
    { 0 },
};

static const struct view_field info_brick[] = {
    FIELD(TEXT, "name", "name"),
    FIELD(TEXT, "hostUuid", "node"),
    COMPUTED("error", error_of),
    COMPUTED("total", total_of),
    FIELD(TALLY, "pending", "pending"),
    FIELD(TALLY, "splitBrain", "split-brain"),
    FIELD(TALLY, "healing", "healing"),
    NESTED(OBJECT, "unfilled", "unfilled", unfilled_json),
    NESTED(LIST, "entries", "entries", heal_entry),
    { 0 },
};

const struct view_field heal_info_json[] = {
    NESTED(LIST, "bricks", "bricks", info_brick),
    { 0 },
};

static const struct view_field summary_brick[] = {
    FIELD(TEXT, "name", "name"),
    FIELD(TEXT, "hostUuid", "node"),
    COMPUTED("error", error_of),
    COMPUTED("total", total_of),
    FIELD(TALLY, "pending", "pending"),
    FIELD(TALLY, "splitBrain", "split-brain"),
    FIELD(TALLY, "healing", "healing"),
    NESTED(OBJECT, "unfilled", "unfilled", unfilled_json),
    { 0 },
};

const struct view_field heal_summary_json[] = {
    NESTED(LIST, "bricks", "bricks", summary_brick),
    { 0 },
};

static const struct view_field split_brain_brick[] = {
    FIELD(TEXT, "name", "name"),
    FIELD(TEXT, "hostUuid", "node"),
    COMPUTED("error", error_of),
    FIELD(TALLY, "splitBrain", "split-brain"),
    NESTED(OBJECT, "unfilled", "unfilled", unfilled_json),
    NESTED(LIST, "entries", "entries", heal_entry),
    { 0 },
};

const struct view_field heal_split_brain_json[] = {
    NESTED(LIST, "bricks", "bricks", split_brain_brick),
    { 0 },
};

static const struct view_field count_brick[] = {
    FIELD(TEXT, "name", "name"),
    FIELD(TEXT, "hostUuid", "node"),
    COMPUTED("error", error_of),
    FIELD(TALLY, "pending", "pending"),
    { 0 },
};

const struct view_field heal_count_json[] = {
    NESTED(LIST, "bricks", "bricks", count_brick),
    { 0 },
};

static const struct view_field crawl[] = {
    FIELD(TIME, "start", "start"),
    FIELD(TIME, "end", "end"),
    FIELD(BOOL, "isFull", "full"),
    FIELD(COUNT, "healed", "healed"),
    FIELD(COUNT, "splitBrain", "split-brain"),
    FIELD(COUNT, "failed", "failed"),
    { 0 },
};

static const struct view_field statistics_brick[] = {
    FIELD(TEXT, "name", "name"),
    FIELD(TEXT, "hostUuid", "node"),
    COMPUTED("error", error_of),
    NESTED(LIST, "crawls", "crawls", crawl),
    { 0 },
};

const struct view_field heal_statistics_json[] = {
    NESTED(LIST, "bricks", "bricks", statistics_brick),
    { 0 },
};

static const struct view_field active_heal[] = {
    FIELD(TEXT, "path", "path"),
    FIELD(TEXT, "gfid", "gfid"),
    FIELD(COUNT, "bytes", "size"),
    FIELD(COUNT, "bytesDone", "done"),
    FIELD(COUNT, "secondsLeft", "seconds-left"),
    { 0 },
};

static const struct view_field stuck_heal[] = {
    FIELD(TEXT, "path", "path"),
    FIELD(TEXT, "gfid", "gfid"),
    FIELD(TEXT, "reason", "reason"),
    { 0 },
};

static const struct view_field progress_brick[] = {
    FIELD(TEXT, "name", "name"),
    FIELD(TEXT, "hostUuid", "node"),
    COMPUTED("error", error_of),
    FIELD(TALLY, "pending", "pending"),
    FIELD(TALLY, "healed", "healed"),
    FIELD(TALLY, "bytesCopied", "bytes"),
    FIELD(COUNT, "bytesLeft", "bytes-left"),
    FIELD(BOOL, "yielding", "is-yielding"),
    FIELD(COUNT, "secondsLeft", "seconds-left"),
    NESTED(LIST, "active", "active", active_heal),
    NESTED(LIST, "stuck", "stuck", stuck_heal),
    { 0 },
};

const struct view_field heal_progress_json[] = {
    NESTED(LIST, "bricks", "bricks", progress_brick),
    { 0 },
};

static const struct view_field quarantine_entry[] = {
    FIELD(TEXT, "id", "id"),
    FIELD(TIME, "time", "time"),
    FIELD(TEXT, "reason", "reason"),
    FIELD(COUNT, "bytes", "size"),
    FIELD(TEXT, "gfid", "gfid"),
    FIELD(TEXT, "path", "path"),
    FIELD(TEXT, "destination", "destination"),
    FIELD(TEXT, "failure", "failure"),
    { 0 },
};

static const struct view_field quarantine_brick[] = {
    FIELD(TEXT, "name", "name"),
    COMPUTED("error", error_of),
    FIELD(TALLY, "count", "count"),
    FIELD(TALLY, "bytes", "bytes"),
    NESTED(LIST, "entries", "entries", quarantine_entry),
    { 0 },
};

const struct view_field quarantine_json[] = {
    NESTED(LIST, "bricks", "bricks", quarantine_brick),
    NESTED(LIST, "restored", "files", quarantine_entry),
    { 0 },
};
