/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The newest definition on the bricks says what each of them was. Bricks of GlusterFS and of
 * earlier releases have none, and are judged by their ids, hash ranges and pending heals. */
#include "mgmt/features/recovery/reuse.h"

#include <errno.h>
#include <stdlib.h>

#include "mgmt/config/lost_blocks.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/recovery/brick_record.h"
#include "mgmt/volume/lifecycle/brick_list.h"
#include "rpc/json_fields.h"

enum {
    FILLED_SHARE_MIN = 16, /* with fewer than one file in so many, a sample may miss them all */
};

struct old_brick {
    const json_t *record;
    bool has_data;
    int index; /* in the former volume, or an error of record_index */
};

struct reuse {
    struct change *change;
    struct volume *volume;
    struct volume *former; /* NULL: no brick has a definition */
    unsigned source;       /* a brick that has data, and a definition if any has */
    bool is_growing;       /* add-brick */
    struct old_brick *bricks;
};

enum kinship {
    KIN_UNKNOWN,
    KIN_SAME_SET,
    KIN_OTHER_SET,
};

static json_t *advice_of(const struct reuse *reuse)
{
    const struct brick *source = &reuse->volume->bricks[reuse->source];

    if (reuse->is_growing)
        return json_string("Add the bricks in their former sets and order");
    if (!reuse->former)
        return json_string("To get the volume back, give its former name, type and brick order");
    return json_sprintf("To get volume %s back, run 'gluster volume recover %s:%s'",
                        reuse->former->name, source->host, source->path);
}

/* `other`, if it is not NULL, is named after the fault. */
static int reuse_refuse(const struct reuse *reuse, unsigned index, const char *fault,
                        const struct brick *other)
{
    const struct brick *brick = &reuse->volume->bricks[index];
    json_auto_t *name = other ? json_sprintf(" %s:%s", other->host, other->path) : NULL;
    json_auto_t *advice = advice_of(reuse);

    return refuse(reuse->change,
                  "Brick %s:%s %s%s. %s. To do without a brick's files, name an empty directory "
                  "in its place",
                  brick->host, brick->path, fault, json_string_value(name) ?: "",
                  json_string_value(advice) ?: "");
}

/* --- what the bricks were --------------------------------------------------------------------- */

static int bricks_identify(struct reuse *reuse, const json_t *records)
{
    const struct volume *volume = reuse->volume;
    const char *id = NULL;

    for (unsigned i = 0; i < volume->brick_count; i++) {
        const json_t *record = json_array_get(records, i);
        reuse->bricks[i] = (struct old_brick){ record, command_truth(record, "has-data"),
                                               -ENODATA };
        if (!reuse->bricks[i].has_data || !field_is_known(record, "volume-id"))
            continue;
        if (id && !field_is(record, "volume-id", id))
            return reuse_refuse(reuse, i, "has files of another volume than",
                                &volume->bricks[reuse->source]);
        if (!id || (!reuse->former && field_is_known(record, "version")))
            reuse->source = i;
        id = field_text(record, "volume-id");
        const int ret = record_take_newer(reuse->change, record, &reuse->former);
        if (ret < 0)
            return ret;
    }
    for (unsigned i = 0; id && reuse->former && i < volume->brick_count; i++)
        if (field_is(reuse->bricks[i].record, "volume-id", id))
            reuse->bricks[i].index = record_index(reuse->bricks[i].record, reuse->former);
    return 0;
}

static bool is_arbiter(const struct volume *volume, unsigned index)
{
    return volume->arbiter && (index + 1) % volume->replica == 0;
}

static bool both_record(const struct old_brick *a, const struct old_brick *b, const char *key)
{
    return field_is_known(a->record, key) && field_is_known(b->record, key);
}

static enum kinship kinship_of(const struct reuse *reuse, const struct old_brick *a,
                               const struct old_brick *b)
{
    if (a->index >= 0 && b->index >= 0) {
        const int set = (int)volume_set_size(reuse->former);
        return a->index / set == b->index / set ? KIN_SAME_SET : KIN_OTHER_SET;
    }
    if (both_record(a, b, "hash-last"))
        return field_number(a->record, "hash-last") == field_number(b->record, "hash-last")
                   ? KIN_SAME_SET
                   : KIN_OTHER_SET;
    if (field_is_known(a->record, "hash-last") || field_is_known(b->record, "hash-last"))
        return KIN_UNKNOWN;
    return both_record(a, b, "brick-id") ? KIN_SAME_SET : KIN_UNKNOWN; /* there was only one set */
}

static unsigned long id_number(const struct old_brick *brick)
{
    const char *dash = strrchr(field_text(brick->record, "brick-id"), '-');

    return dash ? strtoul(dash + 1, NULL, 10) : 0;
}

static bool is_out_of_order(const struct old_brick *earlier, const struct old_brick *later)
{
    if (earlier->index >= 0 && later->index >= 0)
        return earlier->index >= later->index;
    return both_record(earlier, later, "brick-id") && id_number(earlier) >= id_number(later);
}

static bool blames(const struct old_brick *brick, const char *id)
{
    return json_object_get(json_object_get(brick->record, "blamed"), id);
}

/* Without a definition, only its empty files show it. */
static bool seems_arbiter(const struct old_brick *brick, const struct old_brick *replica)
{
    const long long filled = field_number(replica->record, "filled-files");

    return brick->index < 0 && field_number(brick->record, "files") > 0 &&
           field_number(brick->record, "filled-files") == 0 && filled > 0 &&
           filled * FILLED_SHARE_MIN >= field_number(replica->record, "files");
}

/* --- the rules, for a brick that has data ----------------------------------------------------- */

static const char *role_fault(const struct reuse *reuse, unsigned index)
{
    const struct old_brick *brick = &reuse->bricks[index];
    const bool has_fragments = brick->index >= 0 ? reuse->former->type == VOLUME_DISPERSE
                                                 : command_truth(brick->record, "has-fragments");

    if (brick->index == -ESTALE && !reuse->is_growing)
        return "had left its volume, and its files are out of date";
    if (reuse->is_growing && command_truth(brick->record, "has-blocks") &&
        !volume_has(reuse->volume, "features.shard"))
        return "holds sharded files: turn features.shard on first";
    if (has_fragments && reuse->volume->type != VOLUME_DISPERSE)
        return "holds fragments of a dispersed volume";
    if (brick->index < 0 ||
        is_arbiter(reuse->former, (unsigned)brick->index) == is_arbiter(reuse->volume, index))
        return NULL;
    return is_arbiter(reuse->volume, index) ? "holds data, and cannot become an arbiter"
                                            : "was an arbiter, whose files have no data";
}

/* Pending heals name bricks by their ids, which the new volume derives from its name and order. */
static bool would_misdirect_heal(const struct reuse *reuse, unsigned index, unsigned other)
{
    const struct volume *volume = reuse->volume;
    const struct old_brick *accuser = &reuse->bricks[other];
    const char *old_id = command_text(reuse->bricks[index].record, "brick-id", NULL);
    const char *new_id = volume->bricks[index].id;
    const unsigned first = index - index % volume->replica;
    size_t understood = 0;

    if (old_id)
        return blames(accuser, old_id) != blames(accuser, new_id);
    if (other != index)
        return false;
    for (unsigned i = first; i < first + volume->replica; i++)
        understood += i != index && blames(accuser, volume->bricks[i].id);
    return understood < json_object_size(json_object_get(accuser->record, "blamed"));
}

/* `other` is any brick of the new replica set, also this one. */
static const char *replica_fault(const struct reuse *reuse, unsigned index, unsigned other)
{
    const struct old_brick *brick = &reuse->bricks[index], *replica = &reuse->bricks[other];

    if (!replica->has_data) /* it would be filled from this one */
        return blames(replica, field_text(brick->record, "brick-id"))
                   ? "has missed changes that were made on"
                   : NULL;
    if (other > index && is_out_of_order(brick, replica))
        return "is in the wrong order: it did not come before";
    if (would_misdirect_heal(reuse, index, other))
        return other == index ? "has pending heals for another order of bricks or volume name"
                              : "has another place or volume name in the pending heals of";
    if (command_truth(brick->record, "incomplete") && !command_truth(replica->record, "incomplete"))
        return "had yet to be filled from";
    if (!is_arbiter(reuse->volume, index) && seems_arbiter(brick, replica))
        return "has only empty files, and seems to be the arbiter of";
    return NULL;
}

static const char *pair_fault(const struct reuse *reuse, unsigned index, unsigned other)
{
    const unsigned set = volume_set_size(reuse->volume);
    const enum kinship kinship = reuse->bricks[other].has_data
                                     ? kinship_of(reuse, &reuse->bricks[index],
                                                  &reuse->bricks[other])
                                     : KIN_UNKNOWN;

    if (index / set != other / set)
        return kinship == KIN_SAME_SET ? "belongs in one set with" : NULL;
    if (kinship == KIN_OTHER_SET)
        return "was not in one set with";
    return reuse->volume->type == VOLUME_REPLICATE ? replica_fault(reuse, index, other) : NULL;
}

static int layout_check(const struct reuse *reuse)
{
    const struct volume *volume = reuse->volume;

    for (unsigned i = 0; i < volume->brick_count; i++) {
        const char *fault = reuse->bricks[i].has_data ? role_fault(reuse, i) : NULL;
        if (fault)
            return reuse_refuse(reuse, i, fault, NULL);
    }
    for (unsigned i = 0; i < volume->brick_count; i++)
        for (unsigned j = 0; reuse->bricks[i].has_data && j < volume->brick_count; j++) {
            const char *fault = pair_fault(reuse, i, j);
            if (fault)
                return reuse_refuse(reuse, i, fault, j == i ? NULL : &volume->bricks[j]);
        }
    return 0;
}

/* --- the volume as a whole -------------------------------------------------------------------- */

static bool has_former_set(const struct reuse *reuse, unsigned set)
{
    for (unsigned i = 0; i < reuse->volume->brick_count; i++) {
        const int index = reuse->bricks[i].index;
        if (index >= 0 && (unsigned)index / volume_set_size(reuse->former) == set &&
            !is_arbiter(reuse->former, (unsigned)index))
            return true;
    }
    return false;
}

static bool has_hash(const struct reuse *reuse, uint32_t hash)
{
    for (unsigned i = 0; i < reuse->volume->brick_count; i++)
        if (field_number(reuse->bricks[i].record, "hash-first") <= hash &&
            command_number(reuse->bricks[i].record, "hash-last", -1) >= hash)
            return true;
    return false;
}

static bool lacks_set(const struct reuse *reuse)
{
    const struct volume *former = reuse->former;

    for (unsigned set = 0; former && set < former->brick_count / volume_set_size(former); set++)
        if (!has_former_set(reuse, set))
            return true;
    for (unsigned i = 0; !former && i < reuse->volume->brick_count; i++) {
        const uint32_t last = (uint32_t)field_number(reuse->bricks[i].record, "hash-last");
        if (reuse->bricks[i].has_data && last != 0 && !has_hash(reuse, last + 1))
            return true;
    }
    return false;
}

static bool is_sharded(const struct reuse *reuse)
{
    for (unsigned i = 0; i < reuse->volume->brick_count; i++)
        if (command_truth(reuse->bricks[i].record, "has-blocks"))
            return true;
    return reuse->former && volume_has(reuse->former, "features.shard");
}

/* `volume create` has no word for it, and without it each file would end at its first block. */
static int sharding_keep(const struct reuse *reuse)
{
    static const char *const keys[] = { "features.shard-block-size", LOST_BLOCKS_OPTION };
    int ret = volume_set_option(reuse->volume, "features.shard", "on");

    for (size_t i = 0; reuse->former && i < ARRAY_SIZE(keys) && ret == 0; i++)
        if (volume_option(reuse->former, keys[i]))
            ret = volume_set_option(reuse->volume, keys[i], volume_option(reuse->former, keys[i]));
    change_note(reuse->change, "The bricks hold sharded files, so features.shard is on.");
    return ret;
}

static int whole_check(const struct reuse *reuse)
{
    if (!lacks_set(reuse))
        return is_sharded(reuse) ? sharding_keep(reuse) : 0;
    if (is_sharded(reuse) && reuse->former)
        return reuse_refuse(reuse, reuse->source,
                            "holds sharded files, whose other blocks are on bricks that are not "
                            "named",
                            NULL);
    change_note(reuse->change,
                "Warning: the bricks were part of a larger volume, whose other files are missing.");
    if (!is_sharded(reuse))
        return 0;
    /* Without a definition this is the only way to the files that are left. */
    change_note(reuse->change, LOST_BLOCKS_OPTION " is on: reading a missing block fails.");
    return sharding_keep(reuse) ?: volume_set_option(reuse->volume, LOST_BLOCKS_OPTION, "on");
}

static int reuse_check(struct change *change, struct volume *volume, const json_t *records,
                       bool is_growing)
{
    AUTO_FREE struct old_brick *bricks = calloc(volume->brick_count, sizeof(*bricks));
    struct reuse reuse = { change, volume, .is_growing = is_growing, .bricks = bricks };

    if (!bricks)
        return -ENOMEM;
    int ret = bricks_identify(&reuse, records) ?: layout_check(&reuse);
    if (ret == 0 && !is_growing)
        ret = whole_check(&reuse);
    volume_unref(reuse.former);
    return ret;
}

static void record_append(struct change *change, const struct brick *brick, void *records)
{
    json_array_append_new(records, record_fetch(change->glusterd, &brick->node, brick->path,
                                                RECORD_CONTENTS));
}

/* The records are read before the directories get the volume's id. They are judged afterwards, so
 * that the refusals which scripts know come first. */
int reuse_prepare(struct change *change, struct volume *volume, unsigned first)
{
    json_auto_t *records = json_array();
    bool has_file_data = false;

    for (unsigned i = 0; i < first; i++)
        json_array_append_new(records, json_null());
    const int ret = brick_list_prepare_with(change, volume, first, record_append, records);
    if (ret < 0 || json_array_size(records) != volume->brick_count)
        return ret ?: -ENOMEM;
    for (unsigned i = first; i < volume->brick_count; i++) {
        const json_t *record = json_array_get(records, i);
        if (field_number(record, "ret") < 0)
            return refuse(change, "%s", field_text(record, "message"));
        has_file_data |= field_number(record, "filled-files") > 0;
    }
    /* Bricks that remove-brick has drained keep their directories, and fit anywhere. */
    return first == 0 || has_file_data ? reuse_check(change, volume, records, first > 0) : 0;
}
