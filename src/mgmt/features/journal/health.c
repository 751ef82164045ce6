/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The change journal in health reports and metrics. */
#include "mgmt/features/journal/journal.h"
#include "mgmt/health/data_state.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

bool journal_is_on(const struct volume *volume)
{
    return volume_has(volume, JOURNAL_OPTION);
}

static json_t *journal_summary(const json_t *replies)
{
    json_t *summary = json_pack("{s:i, s:i}", "bytes", 0, "failing", 0);

    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *journal = data_state_part(replies, i, "journal");
        field_add(summary, "bytes", field_number(journal, "bytes"));
        field_add(summary, "failing", journal && !command_truth(journal, "sound"));
    }
    return summary;
}

json_t *journal_health_ask(const struct inquiry *inquiry, const struct volume *volume)
{
    json_auto_t *replies = data_state_ask(inquiry, volume);

    return json_pack("{s:o}", "journal", journal_summary(replies));
}

static void journal_failing(struct finding *f)
{
    const long long count = field_number(json_object_get(f->volume, "journal"), "failing");

    if (count > 0)
        finding_text(f, "%s of volume %s cannot write the change journal.",
                     human_count(count, "brick", "bricks").text, f->name);
}

const struct finding_kind journal_findings[] = {
    { "JOURNAL_FAILING", SEVERITY_WARNING, SCOPE_VOLUME, journal_failing,
      "The brick's log says why; usually its disk is full. The journal starts again by itself." },
    { 0 },
};

void journal_metrics_print(FILE *out, struct glusterd *glusterd, uint64_t until_ns)
{
    static const struct part_metric metrics[] = {
        { "bytes", "journal_bytes", "gauge", "Size of a brick's change journal." },
        { "restarts", "journal_restarts_total", "counter",
          "Times that a brick's change journal has lost its records." },
        { 0 },
    };

    data_state_print(out, glusterd, until_ns, journal_is_on, "journal", metrics);
}
