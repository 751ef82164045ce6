/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bitrot detection in health reports and metrics. */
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
    json_t *summary = json_pack("{s:i, s:i, s:b, s:n, s:n, s:[]}", "damaged", 0, "repaired", 0,
                                "scrubbing", false, "scrubbed-at", "protected-percent",
                                "failing-bricks");
    long long oldest_s = -1, percent = -1;

    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *state = data_state_part(replies, i, "bitrot");
        field_add(summary, "damaged",
                  field_number(state, "damaged") - field_number(state, "doubtful"));
        field_add(summary, "repaired", field_number(state, "repaired"));
        if (command_truth(state, "scrubbing"))
            field_put(summary, "scrubbing", json_true());
        if (state && (oldest_s < 0 || field_number(state, "ended") < oldest_s))
            oldest_s = field_number(state, "ended");
        const long long share = command_number(state, "protected-percent", -1);
        if (share >= 0 && (percent < 0 || share < percent))
            percent = share;
        failing_note(summary, &volume->bricks[i], field_number(state, "bad-blocks"));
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

json_t *bitrot_health_ask(const struct inquiry *inquiry, const struct volume *volume)
{
    json_auto_t *replies = data_state_ask(inquiry, volume);

    return json_pack("{s:o}", "bitrot", bitrot_summary(volume, replies));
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
    { "DISK_RETURNS_DAMAGE", SEVERITY_WARNING, SCOPE_BRICK, disk_returns_damage,
      "This ends after a scrub that finds no more. If it comes back, replace the disk." },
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
