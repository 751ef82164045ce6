/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of directory delegation, which has only findings. */
#include "mgmt/feature.h"
#include "mgmt/config/records/delegation.h"
#include "mgmt/health/findings.h"
#include "rpc/json_fields.h"

/* A mount reports to every brick, so the first report is enough. */
static void deferred_changes_lost(struct finding *f)
{
    for_each_in(set, f->volume, "sets") {
        for_each_in(brick, set, "bricks") {
            const json_t *failure = json_object_get(brick, "deferred-failure");
            if (!json_is_object(failure))
                continue;
            finding_text(f,
                         "Mounts of volume %s could not store %lld of their new files and "
                         "directories. The first, from %s, was %s.",
                         f->name, field_number(failure, "count"), field_text(failure, "client"),
                         field_text(failure, "first"));
            finding_fix(f, NULL, "grep 'deferred changes' <LOG-OF-THE-MOUNT>");
            return;
        }
    }
}

static void delegation_unused(struct finding *f)
{
    const char *obstacle = delegation_obstacle(f->configured);

    if (!obstacle)
        return;
    finding_text(f, "Volume %s delegates no directories, because of its option %s.", f->name,
                 obstacle);
    finding_fix(f, NULL, "gluster volume reset %s " DELEGATION_OPTION, f->name);
}

static const struct finding_kind findings[] = {
    { "DEFERRED_CHANGES_LOST", SEVERITY_WARNING, SCOPE_VOLUME, deferred_changes_lost,
      "Copy the files that this lists again. The finding ends after an hour." },
    { "DELEGATION_UNUSED", SEVERITY_NOTICE, SCOPE_VOLUME, delegation_unused, NULL },
    { 0 },
};

const struct feature delegation_feature = {
    .findings = { findings },
};
