/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Findings about the trash. */
#include "mgmt/health/findings.h"

#include "core/age.h"
#include "fop/space_limits.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

enum {
    REPORTED_S = 3600
};

static const json_t *trash_of(const struct finding *f)
{
    return json_object_get(f->volume, "trash");
}

static bool is_recent(const struct finding *f, const char *event)
{
    return age_distance(field_number(trash_of(f), event), field_number(f->report, "time")) <
           REPORTED_S;
}

static void trash_bypassed(struct finding *f)
{
    if (!command_truth(trash_of(f), "full"))
        return;
    finding_text(f,
                 "The trash of volume %s cannot keep deleted files: "
                 "a brick or the volume's quota is more than %d%% full.",
                 f->name, SPACE_TRASH_NONE_PERCENT);
    finding_fix(f, NULL, "gluster volume status %s detail", f->name);
}

/* Nothing can cure the past, so this is no warning. */
static void trash_was_bypassed(struct finding *f)
{
    if (command_truth(trash_of(f), "full") || !is_recent(f, "bypassed"))
        return;
    finding_text(f,
                 "In the last hour, files of volume %s were deleted for good "
                 "because its trash could not take them.",
                 f->name);
    finding_fix(f, NULL, "gluster volume status %s detail", f->name);
}

static void trash_expires_early(struct finding *f)
{
    if (!is_recent(f, "early"))
        return;
    finding_text(
        f,
        "In the last hour, the trash of volume %s deleted entries before features.trash-max-age.",
        f->name);
    finding_fix(f, NULL, "gluster volume trash %s list", f->name);
}

static void trash_large(struct finding *f)
{
    const long long bytes = field_number(trash_of(f), "bytes"),
                    size = field_number(f->volume, "size");
    const long long left = MAX(size - field_number(f->volume, "used"), 0);

    if (size <= 0 || bytes <= left)
        return;
    finding_text(f, "The trash of volume %s holds %s, and %s are free.", f->name,
                 human_bytes(bytes).text, human_bytes(left).text);
    finding_fix(f, NULL, "gluster volume set %s features.trash-max-size <SIZE>", f->name);
}

const struct finding_kind trash_findings[] = {
    { "TRASH_BYPASSED", SEVERITY_WARNING, SCOPE_VOLUME, trash_bypassed,
      "Delete files or snapshots, or add space." },
    { "TRASH_WAS_BYPASSED", SEVERITY_NOTICE, SCOPE_VOLUME, trash_was_bypassed,
      "The clients' logs give the reason." },
    { "TRASH_EXPIRES_EARLY", SEVERITY_NOTICE, SCOPE_VOLUME, trash_expires_early,
      "To keep them longer, add space or raise features.trash-max-size." },
    { "TRASH_LARGE", SEVERITY_NOTICE, SCOPE_VOLUME, trash_large,
      "It shrinks as the disks fill. One large allocation by another volume can still fail." },
    { 0 },
};
