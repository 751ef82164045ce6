/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/space/figures.h"

#include <stdlib.h>

#include "fop/space_limits.h"
#include "mgmt/config/records/placement.h"
#include "mgmt/config/records/shares.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/space/file_systems.h"
#include "mgmt/features/space/parts.h"
#include "mgmt/features/space/reservation.h"
#include "mgmt/pool/pool.h"
#include "rpc/human.h"

enum {
    HEALTH_WAIT_MS = 200,
    HEALTH_AGE_S = 5,
    SNAPSHOTS_LEAST_PERCENT = 5, /* of a disk; less is not what fills it */
    NAMED_MAX = 5,
};

#define SNAPSHOTS_STAY "Snapshots stay when a disk is full, and writes fail."

/* volume NULL: of all. */
static long long space_sum(const json_t *fs, const char *volume, const char *kind)
{
    long long bytes = 0;

    for_each_in(row, json_object_get(fs, "space"), "volumes")
        bytes += !volume || field_is(row, "volume", volume) ? field_number(row, kind) : 0;
    return bytes;
}

static long long other_bytes(const json_t *fs)
{
    const json_t *space = json_object_get(fs, "space");

    return field_number(space, "other") + field_number(space, "former");
}

/* sizes: of each volume's trash, which is taken to be spread like the volume. */
static void trash_separate(const struct config *config, json_t *fs, const json_t *sizes)
{
    for_each_in(row, json_object_get(fs, "space"), "volumes") {
        const struct volume *volume = config_volume(config, field_text(row, "volume"));
        double part = 0;
        for_each_in(brick, fs, "bricks")
            if (volume && field_is(brick, "volume", volume->name))
                part += brick_part(volume, (unsigned)field_number(brick, "index"));
        account_move_to_trash(row,
                              (long long)(part *
                                          (double)field_number(sizes, field_text(row, "volume"))));
    }
}

/* --- pool disks ------------------------------------------------------------------------------- */

static void file_system_add(const struct config *config, const struct disk_list *disks,
                            const json_t *fs, json_t *reply)
{
    const struct brick *own = NULL;
    bool is_disk = false;

    for_each_in(brick, fs, "bricks") {
        const struct volume *volume = config_volume(config, field_text(brick, "volume"));
        const unsigned index = (unsigned)field_number(brick, "index");
        if (!volume || index >= volume->brick_count)
            continue;
        own = &volume->bricks[index];
        is_disk |= disk_list_locate(disks, &own->node, own->path) >= 0;
        if (reservation_of(volume) > 0 && brick_holds_data(volume, index))
            field_append(reply, "reservations",
                         json_pack("{s:s, s:s++, s:I, s:I}", "volume", volume->name, "brick",
                                   own->host, ":", own->path, "size",
                                   (json_int_t)((double)reservation_of(volume) *
                                                brick_part(volume, index)),
                                   "unused", reservation_unused(config, brick)));
    }
    if (own && !is_disk)
        field_append(reply, "file-systems",
                     json_pack("{s:s++, s:I, s:I, s:O?}", "name", own->host, ":",
                               field_text(fs, "name"), "size", field_number(fs, "size"), "used",
                               field_number(fs, "used"), "space", json_object_get(fs, "space")));
}

json_t *pool_space(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    AUTO_FREE struct disk_list *disks = disk_list_load(config);
    json_t *reply = json_pack("{s:i, s:[], s:[]}", "ret", 0, "file-systems", "reservations");
    bool is_needed = false;

    (void)request;
    for (unsigned i = 0; disks && i < config->volume_count; i++)
        is_needed |= !volume_is_managed(config->volumes[i]) || reservation_of(config->volumes[i]);
    json_auto_t *survey = is_needed
                              ? file_systems_survey(glusterd, json_pack("{s:b}", "trash", true))
                              : NULL;
    for_each_in(fs, survey, "all") {
        trash_separate(config, fs, json_object_get(survey, "trash"));
        file_system_add(config, disks, fs, reply);
    }
    return reply;
}

/* --- volume du -------------------------------------------------------------------------------- */

static long long reserve_of(const struct volume *volume, long long size)
{
    struct option_amount amount;

    if (option_parse_amount(volume_option(volume, "storage.reserve") ?: "1", &amount) < 0)
        return 0;
    return amount.is_percent ? (long long)((double)size * amount.percent / 100)
                             : (long long)MIN(amount.bytes, (uint64_t)size);
}

static long long usable_bytes(const struct config *config, const struct volume *volume,
                              const json_t *fs)
{
    const long long size = field_number(fs, "size");

    return MAX(MIN(size - field_number(fs, "used") - reserve_of(volume, size),
                   field_number(fs, "available")) -
                   reservations_unused(config, fs, volume->name),
               0);
}

/* From a brick's file system to its set's part of what df shows. */
static double factor_of(const struct volume *volume, unsigned index, const json_t *fs)
{
    unsigned sharers = 0;

    for_each_in(brick, fs, "bricks")
        sharers += field_is(brick, "volume", volume->name);
    return (volume->disperse - volume->redundancy ?: 1) *
           (brick_share_ppm(volume, index) ? brick_share_ppm(volume, index) / 1e6
                                           : 1.0 / MAX(sharers, 1U));
}

/* A set shows its fullest brick. Returns whether any has figures. */
static bool set_add(const struct config *config, const struct volume *volume, unsigned first,
                    const json_t *survey, json_t *sums)
{
    const json_t *fs = NULL;
    double factor = 0, least = 0;

    for (unsigned i = first; i < first + volume_set_size(volume); i++) {
        const json_t *own = file_systems_find(survey, &volume->bricks[i]);
        const double usable = (double)usable_bytes(config, volume, own) * factor_of(volume, i, own);
        if (!field_is_known(own, "space") || !brick_holds_data(volume, i) ||
            (fs && usable >= least))
            continue;
        fs = own;
        least = usable;
        factor = factor_of(volume, i, own);
    }
    const long long files = space_sum(fs, volume->name, "files");
    const long long snapshots = space_sum(fs, volume->name, "snapshots");
    const long long usable = usable_bytes(config, volume, fs), used = field_number(fs, "used");
    const struct {
        const char *key;
        long long bytes;
    } parts[] = {
        { "files", files },
        { "snapshots", snapshots },
        { "other-volumes", used - other_bytes(fs) - files - snapshots },
        { "other", other_bytes(fs) },
        { "reserved", field_number(fs, "size") - used - usable },
        { "free", usable },
    };
    for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
        field_add(sums, parts[i].key, (long long)(factor * (double)parts[i].bytes));
        field_add(sums, "size", (long long)(factor * (double)parts[i].bytes));
    }
    field_add(sums, "outside", (long long)(factor * (double)field_number(fs, "outside")));
    return fs;
}

json_t *space_of_volume(struct glusterd *glusterd, const struct config *config,
                        const struct volume *volume, long long trash_bytes)
{
    json_auto_t *survey = file_systems_survey(glusterd, json_pack("{s:s}", "volume", volume->name));
    json_auto_t *sums = json_object();

    for (unsigned i = 0; i < volume->brick_count; i += volume_set_size(volume))
        if (!set_add(config, volume, i, survey, sums))
            return NULL;
    account_move_to_trash(sums, trash_bytes);
    return TAKE(sums);
}

/* --- snapshot status -------------------------------------------------------------------------- */

static const json_t *copy_find(const json_t *survey, const struct snapshot_entry *entry)
{
    char node[UUID_TEXT_SIZE];

    gfid_format(&entry->node, node);
    for_each_in(fs, survey, "all")
        for_each_in(copy, field_is(fs, "node", node) ? fs : NULL, "copies")
            if (field_is(copy, "path", entry->copy) && field_is_known(copy, "frees"))
                return copy;
    return NULL;
}

/* The total is what df would gain: of each set, the mean of its copies. */
void space_of_snapshot(const json_t *survey, const struct snapshot *record, json_t *view)
{
    const size_t width = (size_t)MAX(record->set, 1);
    const long long fragments = record->redundancy > 0 ? record->set - record->redundancy : 1;
    long long total = 0, bytes = 0, count = 0;
    bool is_known = true, is_estimated = false;

    for_each_entry(entry, record) {
        const json_t *copy = copy_find(survey, entry);
        json_object_set(json_array_get(json_object_get(view, "bricks"), entry_index), "frees",
                        json_object_get(copy, "frees"));
        if (copy && !snapshot_is_arbiter(record, entry_index)) {
            is_estimated |= command_truth(copy, "estimated");
            bytes += field_number(copy, "frees");
            count++;
        }
        if ((entry_index + 1) % width != 0)
            continue;
        is_known &= count > 0;
        total += bytes / MAX(count, 1) * fragments;
        bytes = count = 0;
    }
    field_put(view, "frees", is_known ? json_integer(total) : NULL);
    field_put(view, "estimated", json_boolean(is_known && is_estimated));
}

/* --- health ----------------------------------------------------------------------------------- */

static void file_systems_ask(const struct survey_question *question)
{
    const struct survey *survey = question->survey;
    const uint64_t now_ns = env_now_ns(), halfway_ns = now_ns / 2 + survey->until_ns / 2;
    json_auto_t *list = file_systems_list(survey->config, halfway_ns);
    const struct measuring how = {
        survey->is_routine ? 0 : now_ns - MIN(now_ns, HEALTH_AGE_S * NS_PER_S),
        MIN(halfway_ns, env_now_ns() + HEALTH_WAIT_MS * NS_PER_MS), .waits = false
    };

    for_each_in(fs, list, "all") {
        const long long least = field_number(fs, "size") / 100 * (100 - SPACE_GROW_PERCENT);
        if (field_number(fs, "for-data") >= least &&
            !file_system_has_reservation(survey->config, fs))
            continue;
        file_system_measure(survey->glusterd, fs, how);
        field_append(question->result, "file-systems", json_incref(fs));
    }
}

void space_survey(struct survey *survey, json_t *reply)
{
    field_put(reply, "file-systems", json_array());
    survey_ask(&(struct survey_question){ .survey = survey, .result = reply }, file_systems_ask);
}

static json_t *brick_space(const struct config *config, const json_t *fs, const json_t *brick)
{
    const json_t *largest = NULL;

    for_each_in(copy, fs, "copies")
        if (!field_number(copy, "deleting") && !command_truth(copy, "held") &&
            field_number(copy, "frees") > field_number(largest, "frees"))
            largest = copy;
    return json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:s?, s:I}", "files",
                     space_sum(fs, NULL, "files"), "snapshots", space_sum(fs, NULL, "snapshots"),
                     "trash", space_sum(fs, NULL, "trash"), "other", other_bytes(fs), "withheld",
                     reservations_unused(config, fs, field_text(brick, "volume")),
                     "reservation-lacks",
                     MIN(MAX(-reservations_spare(config, fs), 0),
                         reservation_unused(config, brick)),
                     "largest-snapshot", command_text(largest, "name", NULL), "largest-frees",
                     field_number(largest, "frees"));
}

/* Those of virtual machines have shards. */
static json_t *unreserved_guest_volumes(const struct config *config, const json_t *fs)
{
    json_auto_t *seen = json_object();
    json_t *names = json_array();

    for_each_in(brick, fs, "bricks") {
        const struct volume *volume = config_volume(config, field_text(brick, "volume"));
        if (!volume || !volume_has(volume, "features.shard") || reservation_of(volume) > 0 ||
            json_object_get(seen, volume->name))
            continue;
        field_put(seen, volume->name, json_true());
        json_array_append_new(names, json_string(volume->name));
    }
    return names;
}

/* NULL unless snapshots are filling the disk, and the brick's volume has a part in that. */
static json_t *brick_pressure(const struct config *config, const json_t *fs, const json_t *brick)
{
    const char *volume = field_text(brick, "volume");
    const long long size = field_number(fs, "size"), own = space_sum(fs, volume, "snapshots");
    const long long left = field_number(fs, "for-data") + space_sum(fs, NULL, "trash") -
                           reservations_unused(config, fs, volume);
    json_auto_t *names = json_array();

    if (left >= size / 100 * (100 - SPACE_GROW_PERCENT) || own < size / 100 ||
        space_sum(fs, NULL, "snapshots") < size / 100 * SNAPSHOTS_LEAST_PERCENT)
        return NULL;
    for_each_in(copy, fs, "copies")
        if (field_is(copy, "volume", volume) && !field_number(copy, "deleting"))
            json_array_insert(names, 0, json_object_get(copy, "name"));
    if (json_array_size(names) == 0)
        return NULL;
    return json_pack("{s:I, s:I, s:o, s:o}", "bytes", own, "left", MAX(left, 0), "snapshots",
                     snapshot_names_join(names, NAMED_MAX), "guests",
                     unreserved_guest_volumes(config, fs));
}

static json_t *brick_row(json_t *report, const struct volume *volume, unsigned index)
{
    const unsigned width = volume_set_size(volume);

    for_each_in(row, report, "volumes")
        if (field_is(row, "name", volume->name))
            return json_array_get(json_object_get(json_array_get(json_object_get(row, "sets"),
                                                                 index / width),
                                                  "bricks"),
                                  index % width);
    return NULL;
}

/* What is reserved for others, or what btrfs keeps for metadata, is not free for this brick. */
static void bricks_report_space(const struct config *config, const json_t *fs, json_t *report)
{
    const long long margin = (long long)space_margin_bytes((uint64_t)field_number(fs, "size"));
    const long long metadata = field_number(fs, "size") - field_number(fs, "used") -
                               field_number(fs, "for-data");

    for_each_in(brick, fs, "bricks") {
        const struct volume *volume = config_volume(config, field_text(brick, "volume"));
        json_t *row = volume ? brick_row(report, volume, (unsigned)field_number(brick, "index"))
                             : NULL;
        json_t *space = brick_space(config, fs, brick);
        const long long withheld = field_number(space, "withheld");
        const long long set_margin = volume && volume_set_size(volume) > 1 ? ROOM_SET_MARGIN_BYTES
                                                                           : 0;
        if (field_is_known(row, "free"))
            field_add(row, "free",
                      -MIN(field_number(row, "free"),
                           metadata + (withheld ? withheld + 2 * margin + set_margin : 0)));
        json_t *pressure = brick_pressure(config, fs, brick);
        if (pressure)
            field_put(space, "pressure", pressure);
        field_put(row, "space", space);
    }
}

void space_report(const struct inquiry *inquiry, json_t *surveys, json_t *report)
{
    json_auto_t *sizes = json_object();

    for_each_in(row, report, "volumes")
        field_add(sizes, field_text(row, "name"),
                  field_number(json_object_get(row, "trash"), "bytes"));
    for (void *at = json_object_iter(surveys); at; at = json_object_iter_next(surveys, at))
        for_each_in(shared, json_object_iter_value(at), "file-systems") {
            json_auto_t *fs = json_deep_copy(shared);
            trash_separate(inquiry->config, fs, sizes);
            if (field_is_known(fs, "space"))
                bricks_report_space(inquiry->config, fs, report);
        }
}

/* Metadata and requests in parallel take a little. */
static void reservation_short(struct finding *f)
{
    const long long lacking = field_number(json_object_get(f->brick, "space"), "reservation-lacks");

    if (lacking <= field_number(f->brick, "size") / 100)
        return;
    finding_text(f, "The disk of brick %s lacks %s of the space that is reserved for volume %s.",
                 f->name, human_bytes(lacking).text, f->configured->name);
    finding_fix(f, NULL, "gluster volume set %s " RESERVATION_OPTION " <SIZE>",
                f->configured->name);
}

static const json_t *pressure_of(const json_t *brick)
{
    return json_object_get(json_object_get(brick, "space"), "pressure");
}

static void snapshots_fill_disk(struct finding *f)
{
    json_auto_t *guests = json_object(), *names = json_array();
    const json_t *fullest = NULL;

    for_each_in(set, f->volume, "sets")
        for_each_in(brick, set, "bricks") {
            if (json_is_object(pressure_of(brick)) &&
                (!fullest || field_number(pressure_of(brick), "left") <
                                 field_number(pressure_of(fullest), "left")))
                fullest = brick;
            for_each_in(name, pressure_of(brick), "guests")
                field_put(guests, json_string_value(name) ?: "", json_true());
        }
    if (!fullest)
        return;
    finding_text(f,
                 "Snapshots of volume %s take %s on the disk of brick %s, which has %s left: %s.",
                 f->name, human_bytes(field_number(pressure_of(fullest), "bytes")).text,
                 field_text(fullest, "name"),
                 human_bytes(field_number(pressure_of(fullest), "left")).text,
                 field_text(pressure_of(fullest), "snapshots"));
    finding_fix(f, NULL, "gluster snapshot delete <SNAPSHOT>");
    for (void *at = json_object_iter(guests); at; at = json_object_iter_next(guests, at))
        json_array_append_new(names, json_string(json_object_iter_key(at)));
    json_auto_t *list = snapshot_names_join(names, json_array_size(names));
    if (json_array_size(names) > 0)
        finding_advice(f,
                       SNAPSHOTS_STAY " Virtual machines on these volumes would stop: %s. Give "
                                      "each a " RESERVATION_OPTION ".",
                       json_string_value(list) ?: "");
}

const struct finding_kind space_findings[] = {
    { "SNAPSHOTS_FILL_DISK", SEVERITY_WARNING, SCOPE_VOLUME, snapshots_fill_disk, SNAPSHOTS_STAY },
    { "RESERVATION_SHORT", SEVERITY_WARNING, SCOPE_BRICK, reservation_short,
      "Or free space there. 'gluster pool disks' shows what takes it." },
    { 0 },
};
