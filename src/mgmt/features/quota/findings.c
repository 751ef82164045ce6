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

static const json_t *owners_of(const struct finding *f)
{
    return json_object_get(json_object_get(f->volume, "quota"), "owners");
}

static void owners_report(struct finding *f, const char *users_key, const char *groups_key,
                          const char *state)
{
    const long long users = command_number(owners_of(f), users_key, 0);
    const long long groups = command_number(owners_of(f), groups_key, 0);

    if (users <= 0 && groups <= 0)
        return;
    finding_text(f, "%s%s%s of volume %s %s %s.",
                 users > 0 ? human_count(users, "user", "users").text : "",
                 users > 0 && groups > 0 ? " and " : "",
                 groups > 0 ? human_count(groups, "group", "groups").text : "", f->name,
                 users + groups == 1 ? "is" : "are", state);
    finding_fix(f, NULL, "gluster volume quota %s limit-usage %s <NAME> <SIZE>", f->name,
                users > 0 ? "user" : "group");
}

static void quota_owner_full(struct finding *f)
{
    owners_report(f, "users-full", "groups-full", "at the quota limit");
}

static void quota_owner_soft_limit(struct finding *f)
{
    owners_report(f, "users-above-soft-limit", "groups-above-soft-limit",
                  "above the soft quota limit");
}

static void quota_too_many_owners(struct finding *f)
{
    if (!command_truth(owners_of(f), "too-many"))
        return;
    finding_text(f, "A brick of volume %s has more users or groups than quota can count.", f->name);
    finding_fix(f, NULL, "gluster volume quota %s verify", f->name);
}

static void quota_recount(struct finding *f)
{
    if (!directories_report(f, "recounting", "being recounted for quota") &&
        command_truth(owners_of(f), "recounting"))
        finding_text(f, "The users and groups of volume %s are being recounted for quota.",
                     f->name);
}

static void quota_not_imported(struct finding *f)
{
    const json_t *quota = json_object_get(f->volume, "quota");

    if (!json_is_false(json_object_get(quota, "imported")))
        return;
    finding_text(f, "The quota limits that GlusterFS set on volume %s are not in force yet.",
                 f->name);
    if (finding_pool_is_mixed(f))
        finding_advice(f, "They are imported when the last server runs Mortar.");
    else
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
#define WHO "`gluster volume quota VOLUME list user` shows who; likewise `list-objects`, `group`."

const struct finding_kind quota_findings[] = {
    { "QUOTA_NOT_IMPORTED", SEVERITY_WARNING, SCOPE_VOLUME, quota_not_imported,
      "The command imports them, or says what prevents it." },
    { "QUOTA_TOO_MANY_OWNERS", SEVERITY_WARNING, SCOPE_VOLUME, quota_too_many_owners,
      "Under a default limit, the others get no space. First give files to fewer owners." },
    { "QUOTA_OLD_CLIENT", SEVERITY_NOTICE, SCOPE_VOLUME, quota_old_client,
      "It gets EDQUOT. Mount the volume there with this release." },
    { "QUOTA_FULL", SEVERITY_NOTICE, SCOPE_VOLUME, quota_full, WHICH },
    { "QUOTA_SOFT_LIMIT", SEVERITY_NOTICE, SCOPE_VOLUME, quota_soft_limit, WHICH },
    { "QUOTA_OWNER_FULL", SEVERITY_NOTICE, SCOPE_VOLUME, quota_owner_full, WHO },
    { "QUOTA_OWNER_SOFT_LIMIT", SEVERITY_NOTICE, SCOPE_VOLUME, quota_owner_soft_limit, WHO },
    { "QUOTA_RECOUNT", SEVERITY_NOTICE, SCOPE_VOLUME, quota_recount,
      "Until it ends, the limits there can be exceeded." },
    { 0 },
};
