/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Findings about quota. A full directory concerns its users, so it leaves the pool healthy. */
#include "mgmt/health/findings.h"

#include "rpc/command.h"
#include "rpc/human.h"

static bool directories_report(struct finding *f, const char *key, const char *state)
{
    const long long count = command_number(json_object_get(f->volume, "quota"), key, 0);

    if (count > 0)
        finding_text(f, "%s of volume %s %s %s.",
                     human_count(count, "directory", "directories").text, f->name,
                     count == 1 ? "is" : "are", state);
    return count > 0;
}

static void quota_full(struct finding *f)
{
    if (directories_report(f, "full", "at the quota limit"))
        finding_fix(f, NULL, "gluster volume quota %s limit-usage <PATH> <SIZE>", f->name);
}

static void quota_soft_limit(struct finding *f)
{
    if (directories_report(f, "above-soft-limit", "above the soft quota limit"))
        finding_fix(f, NULL, "gluster volume quota %s limit-usage <PATH> <SIZE>", f->name);
}

static void quota_recount(struct finding *f)
{
    directories_report(f, "recounting", "being recounted for quota");
}

static void quota_not_imported(struct finding *f)
{
    const json_t *quota = json_object_get(f->volume, "quota");

    if (!json_is_false(json_object_get(quota, "imported")))
        return;
    finding_text(f, "The quota limits that GlusterFS set on volume %s are not in force yet.",
                 f->name);
    finding_fix(f, NULL, "gluster volume quota %s list", f->name);
}

static void quota_old_client(struct finding *f)
{
    const char *client = command_text(json_object_get(f->volume, "quota"), "refused-client", NULL);

    if (client)
        finding_text(f, "Client %s is too old to add data under the quota limits of volume %s.",
                     client, f->name);
}

#define WHICH "`gluster volume quota VOLUME list` and `list-objects` show which."

const struct finding_kind quota_findings[] = {
    { "QUOTA_NOT_IMPORTED", SEVERITY_WARNING, SCOPE_VOLUME, quota_not_imported,
      "The command imports them, or says what prevents it." },
    { "QUOTA_OLD_CLIENT", SEVERITY_NOTICE, SCOPE_VOLUME, quota_old_client,
      "It gets EDQUOT. Mount the volume there with this release." },
    { "QUOTA_FULL", SEVERITY_NOTICE, SCOPE_VOLUME, quota_full, WHICH },
    { "QUOTA_SOFT_LIMIT", SEVERITY_NOTICE, SCOPE_VOLUME, quota_soft_limit, WHICH },
    { "QUOTA_RECOUNT", SEVERITY_NOTICE, SCOPE_VOLUME, quota_recount,
      "Until it ends, the limits there can be exceeded." },
    { 0 },
};
