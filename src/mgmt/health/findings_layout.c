/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Findings about layouts that work, but survive less than their owner may think. */
#include <stdlib.h>

#include "mgmt/config/records/placement.h"
#include "mgmt/config/safe_options.h"
#include "mgmt/health/findings.h"
#include "rpc/json_fields.h"

static void replica_2(struct finding *f)
{
    const struct volume *volume = f->configured;

    if (!volume_has_two_replicas(volume))
        return;
    const char *quorum = volume_option(volume, "cluster.quorum-type") ?: "none";
    finding_text(f, "Volume %s has two replicas and no arbiter: a failure can stop it%s.", f->name,
                 strcasecmp(quorum, "auto") == 0 ? "" : " or cause a split-brain");
    finding_fix(f, NULL, "gluster volume add-brick %s replica 3 arbiter 1 <%s>", f->name,
                volume->brick_count > 2 ? "NEW-BRICK-FOR-EACH-SET" : "NEW-BRICK");
}

/* Finds two bricks of the set that share a server, and a file system if wanted. A dispersed set may
 * have as many there as it can lose. */
static bool sharing_find(const struct finding *f, bool shares_disk, const char *names[2])
{
    const size_t size = field_count(f->set, "bricks");
    const struct brick *bricks = f->configured->bricks + f->set_index * size;

    for_each_in(second, f->set, "bricks") {
        unsigned earlier = 0;
        for_each_in(first, f->set, "bricks") {
            const struct brick *a = &bricks[first_index], *b = &bricks[second_index];
            if (a >= b || !gfid_equal(&a->node, &b->node) ||
                (shares_disk && (!a->fsid || a->fsid != b->fsid)) ||
                ++earlier < f->configured->redundancy)
                continue;
            names[0] = field_text(first, "name");
            names[1] = field_text(second, "name");
            return true;
        }
    }
    return false;
}

static void sharing_report(struct finding *f, const char *names[2], const char *what)
{
    AUTO_FREE char *brick = shell_word(names[1]);

    if (volume_is_managed(f->configured)) /* it has COPIES_TOO_CLOSE */
        return;
    if (f->configured->type == VOLUME_DISPERSE)
        finding_text(f,
                     "Set %u of volume %s has more bricks on the %s of %s than the %u it can lose.",
                     f->set_index + 1, f->name, what, names[1], f->configured->redundancy);
    else
        finding_text(f, "Replicas %s and %s of volume %s are on one %s.", names[0], names[1],
                     f->name, what);
    finding_fix(f, NULL, "gluster volume replace-brick %s %s <NEW-BRICK> commit force", f->name,
                brick);
}

static void replicas_share_disk(struct finding *f)
{
    const char *names[2];

    if (sharing_find(f, true, names))
        sharing_report(f, names, "file system");
}

static void replicas_share_server(struct finding *f)
{
    const char *names[2];

    if (!sharing_find(f, true, names) && sharing_find(f, false, names))
        sharing_report(f, names, "server");
}

const struct finding_kind layout_findings[] = {
    { "REPLICAS_SHARE_DISK", SEVERITY_NOTICE, SCOPE_SET, replicas_share_disk,
      "Put the new brick on a server that has no other brick of the set." },
    { "REPLICAS_SHARE_SERVER", SEVERITY_NOTICE, SCOPE_SET, replicas_share_server,
      "Put the new brick on a server that has no other brick of the set." },
    { "REPLICA_2", SEVERITY_NOTICE, SCOPE_VOLUME, replica_2,
      "An arbiter stores no file data, so it can be small. Put it on a third server." },
    { 0 },
};
