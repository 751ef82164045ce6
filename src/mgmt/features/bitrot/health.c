/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bitrot detection in health reports and metrics. */
#include "mgmt/config/records/served.h"
#include "mgmt/features/bitrot/bitrot.h"
#include "mgmt/health/data_state.h"
#include "mgmt/process/services/heal_service.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

static void failing_note(json_t *summary, const struct brick *brick, long long blocks)
{
    if (blocks > 0)
        field_append(summary, "failing-bricks",
                     json_pack("{s:o, s:I}", "name",
                               json_sprintf("%s:%s", brick->host, brick->path), "bad-blocks",
                               (json_int_t)blocks));
}

static json_t *bitrot_summary(const struct volume *volume, const json_t *replies)
{
    json_t *summary = json_pack("{s:i, s:i, s:b, s:n, s:n, s:[], s:[], s:[]}", "damaged", 0,
                                "repaired", 0, "scrubbing", false, "scrubbed-at",
                                "protected-percent", "failing-bricks", "damaged-snapshots",
                                "bricks");
    long long oldest_s = -1, percent = -1;

    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *state = data_state_part(replies, i, "bitrot");
        field_add(summary, "damaged",
                  field_number(state, "damaged") - field_number(state, "doubtful"));
        if (field_number(state, "doubtful") > 0)
            field_add(summary, "doubtful", field_number(state, "doubtful"));
        field_add(summary, "repaired", field_number(state, "repaired"));
        if (command_truth(state, "scrubbing"))
            field_put(summary, "scrubbing", json_true());
        if (state && (oldest_s < 0 || field_number(state, "ended") < oldest_s))
            oldest_s = field_number(state, "ended");
        const long long share = command_number(state, "protected-percent", -1);
        if (share >= 0 && (percent < 0 || share < percent))
            percent = share;
        failing_note(summary, &volume->bricks[i], field_number(state, "bad-blocks"));
        bitrot_brick_note(summary, &volume->bricks[i], state);
        const json_t *disputed = json_object_get(state, "disputed");
        if (disputed)
            field_put(summary, "disputed",
                      json_string(json_string_value(json_object_get(disputed, "path"))
                                      ?: field_text(disputed, "gfid")));
    }
    if (percent >= 0)
        field_put(summary, "protected-percent", json_integer(percent));
    if (oldest_s > 0)
        field_put(summary, "scrubbed-at", json_integer(oldest_s));
    return summary;
}

/* Snapshots are not scrubbed, so only the running bricks know what their readers have met. */
static void snapshot_damage_note(json_t *summary, const struct inquiry *inquiry,
                                 const struct snapshot *record)
{
    AUTO(volume) volume = snapshot_volume(inquiry->config, record);
    json_auto_t *replies = volume ? data_state_ask(inquiry, volume) : NULL;

    for (size_t i = 0; i < json_array_size(replies); i++) {
        const long long blocks = field_number(data_state_part(replies, i, "bitrot"), "detected");
        if (blocks > 0)
            field_append(summary, "damaged-snapshots",
                         json_pack("{s:s, s:o, s:I}", "name", record->name, "brick",
                                   json_sprintf("%s:%s", volume->bricks[i].host,
                                                volume->bricks[i].path),
                                   "bad-blocks", (json_int_t)blocks));
    }
}

json_t *bitrot_health_ask(const struct inquiry *inquiry, const struct volume *volume)
{
    json_auto_t *replies = data_state_ask(inquiry, volume);
    json_t *summary = bitrot_summary(volume, replies);
    AUTO(snapshot) records = snapshots_mentioning(volume, "active");

    for_each_snapshot(record, records)
        if (record->bitrot && snapshot_is_served(record) && env_now_ns() < inquiry->until_ns)
            snapshot_damage_note(summary, inquiry, record);
    return json_pack("{s:o}", "bitrot", summary);
}

static void bitrot_damage(struct finding *f)
{
    const long long count = field_number(json_object_get(f->volume, "bitrot"), "damaged");

    if (count <= 0)
        return;
    finding_text(f, "The bricks of volume %s have %s with bad blocks.", f->name,
                 human_count(count, "file", "files").text);
    finding_fix(f, NULL, "gluster volume bitrot %s scrub status", f->name);
    if (f->configured->type == VOLUME_DISTRIBUTE)
        finding_advice(f, "The volume has no other copy. Restore the files that this lists from a "
                          "backup, and check the disk.");
    else if (!heal_service_is_enabled(f->config, f->configured))
        finding_advice(f,
                       "They are repaired after 'gluster volume heal %s enable'. Check the disk.",
                       f->name);
}

static void blocks_in_doubt(struct finding *f)
{
    const long long count = field_number(json_object_get(f->volume, "bitrot"), "doubtful");

    if (count <= 0)
        return;
    finding_text(f, "After a crash, the bricks of volume %s have %s to compare with other copies.",
                 f->name, human_count(count, "file", "files").text);
    finding_fix(f, NULL, "gluster volume bitrot %s scrub status", f->name);
}

static void disk_returns_damage(struct finding *f)
{
    for_each_in(brick, json_object_get(f->volume, "bitrot"), "failing-bricks") {
        if (!field_is(brick, "name", f->name))
            continue;
        finding_text(
            f, "The disk of brick %s has returned %s.", f->name,
            human_count(field_number(brick, "bad-blocks"), "bad block", "bad blocks").text);
        finding_fix(f, NULL, "gluster volume bitrot %s scrub %s", f->configured->name,
                    scrub_is_paused(f->configured) ? "resume" : "ondemand");
    }
    for_each_in(brick, json_object_get(f->volume, "bitrot"), "unchecked-bricks") {
        if (!field_is(brick, "name", f->name))
            continue;
        finding_text(f, "Brick %s has not been checked since its disk damaged brick %s.", f->name,
                     field_text(brick, "neighbour"));
        if (scrub_is_paused(f->configured) || !command_truth(brick, "scrubbing"))
            finding_fix(f, NULL, "gluster volume bitrot %s scrub %s", f->configured->name,
                        scrub_is_paused(f->configured) ? "resume" : "ondemand");
        finding_advice(f, "Unless scrubs are paused, the pool checks it by itself.");
    }
}

static void snapshot_damage(struct finding *f)
{
    const json_t *first = json_array_get(json_object_get(json_object_get(f->volume, "bitrot"),
                                                         "damaged-snapshots"),
                                         0);

    if (!first)
        return;
    finding_text(f, "The disk of %s has returned %s of snapshot %s.", field_text(first, "brick"),
                 human_count(field_number(first, "bad-blocks"), "bad block", "bad blocks").text,
                 field_text(first, "name"));
    finding_fix(f, NULL, "gluster snapshot deactivate %s", field_text(first, "name"));
}

static void copies_differ(struct finding *f)
{
    const char *file = field_text(json_object_get(f->volume, "bitrot"), "disputed");

    if (!*file)
        return;
    finding_text(f,
                 "The copies of %s in volume %s differ, and too few agree to tell which is right.",
                 file, f->name);
    finding_fix(f, NULL, "gluster volume bitrot %s scrub %s", f->name,
                scrub_is_paused(f->configured) ? "resume" : "ondemand");
}

static void checksums_pending(struct finding *f)
{
    const long long percent = command_number(json_object_get(f->volume, "bitrot"),
                                             "protected-percent", 100);

    if (percent < 100) {
        finding_text(f, "Checksums protect %lld%% of the files of volume %s so far.", percent,
                     f->name);
    } else if (bitrot_is_due(f->configured) && !finding_pool_is_mixed(f)) {
        finding_text(f, "Volume %s has no checksums yet.", f->name);
        finding_advice(f, "It gets them when its servers are up, and all run this release.");
    }
}

const struct finding_kind bitrot_findings[] = {
    { "BITROT_DAMAGE", SEVERITY_CRITICAL, SCOPE_VOLUME, bitrot_damage,
      "The other bricks repair them within seconds. Restore those that stay, and check the disk." },
    { "BLOCKS_IN_DOUBT", SEVERITY_WARNING, SCOPE_VOLUME, blocks_in_doubt,
      "Self-heal does that when all bricks of a set are up." },
    { "DISK_RETURNS_DAMAGE", SEVERITY_WARNING, SCOPE_BRICK, disk_returns_damage,
      "This ends after a scrub that finds no more. If it comes back, replace the disk." },
    { "SNAPSHOT_DAMAGE", SEVERITY_WARNING, SCOPE_VOLUME, snapshot_damage,
      "Reads use its other copies, but a snapshot is not scrubbed. First check the disk, and take "
      "a new snapshot." },
    { "COPIES_DIFFER", SEVERITY_WARNING, SCOPE_VOLUME, copies_differ,
      "First restore the file from a backup, or delete it. glustershd.log names all such files." },
    { "CHECKSUMS_PENDING", SEVERITY_NOTICE, SCOPE_VOLUME, checksums_pending,
      "The others get them in the background." },
    { 0 },
};

void bitrot_metrics_print(FILE *out, struct glusterd *glusterd, uint64_t until_ns)
{
    static const struct part_metric metrics[] = {
        { "damaged", "bitrot_damaged_files", "gauge", "Files with bad blocks on a brick." },
        { "detected", "bitrot_detected_blocks_total", "counter", "Blocks found bad." },
        { "repaired", "bitrot_repaired_blocks_total", "counter", "Blocks repaired." },
        { "ended", "bitrot_scrub_end_seconds", "gauge",
          "Unix time at which the last scrub ended, or 0." },
        { 0 },
    };

    data_state_print(out, glusterd, until_ns, bitrot_is_on, "bitrot", metrics);
}
