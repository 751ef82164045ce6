/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bitrot detection in health reports and metrics. */
#include "mgmt/features/bitrot/bitrot.h"
#include "mgmt/health/data_state.h"
#include "mgmt/process/services/heal_service.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

bool bitrot_is_on(const struct volume *volume)
{
    return volume_has(volume, BITROT_OPTION);
}

static json_t *bitrot_summary(const json_t *replies)
{
    json_t *summary = json_pack("{s:i, s:i, s:b, s:n}", "damaged", 0, "repaired", 0, "scrubbing",
                                false, "scrubbed-at");
    long long oldest_s = -1;

    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *state = data_state_part(replies, i, "bitrot");
        field_add(summary, "damaged", field_number(state, "damaged"));
        field_add(summary, "repaired", field_number(state, "repaired"));
        if (command_truth(state, "scrubbing"))
            field_put(summary, "scrubbing", json_true());
        if (state && (oldest_s < 0 || field_number(state, "ended") < oldest_s))
            oldest_s = field_number(state, "ended");
    }
    if (oldest_s > 0)
        field_put(summary, "scrubbed-at", json_integer(oldest_s));
    return summary;
}

json_t *bitrot_health_ask(const struct inquiry *inquiry, const struct volume *volume)
{
    json_auto_t *replies = data_state_ask(inquiry, volume);

    return json_pack("{s:o}", "bitrot", bitrot_summary(replies));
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

const struct finding_kind bitrot_findings[] = {
    { "BITROT_DAMAGE", SEVERITY_CRITICAL, SCOPE_VOLUME, bitrot_damage,
      "The other bricks repair them within seconds. Restore those that stay, and check the disk." },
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
