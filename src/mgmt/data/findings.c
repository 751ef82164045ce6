/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Findings about the change journal, bitrot detection and geo-replication. */
#include "mgmt/health/findings.h"

#include "rpc/command.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

static void journal_failing(struct finding *f)
{
    const long long count = field_number(json_object_get(f->volume, "journal"), "failing");

    if (count > 0)
        finding_text(f, "%s of volume %s cannot write the change journal.",
                     human_count(count, "brick", "bricks").text, f->name);
}

static void bitrot_damage(struct finding *f)
{
    const long long count = field_number(json_object_get(f->volume, "bitrot"), "damaged");

    if (count <= 0)
        return;
    finding_text(f, "The bricks of volume %s have %s with bad blocks.", f->name,
                 human_count(count, "file", "files").text);
    finding_fix(f, NULL, "gluster volume bitrot %s scrub status", f->name);
}

const struct finding_kind data_findings[] = {
    { "BITROT_DAMAGE", SEVERITY_CRITICAL, SCOPE_VOLUME, bitrot_damage,
      "A good replica repairs them within seconds. Restore those that stay, and check the disk." },
    { "JOURNAL_FAILING", SEVERITY_WARNING, SCOPE_VOLUME, journal_failing,
      "The brick's log says why; usually its disk is full. The journal starts again by itself." },
    { 0 },
};
