/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/heal/heal_scope.h"

#include "cluster/heal/heal_daemon.h"

static const char *const reasons[HEAL_SCOPES] = {
    [SCOPE_NO_RECORD] = "no-record", [SCOPE_UNFINISHED] = "unfinished",
    [SCOPE_NEW_COPY] = "new-copy",   [SCOPE_DAMAGED] = "damaged",
    [SCOPE_NO_QUORUM] = "no-quorum", [SCOPE_SMALL] = "small",
    [SCOPE_REQUESTED] = "requested",
};

void heal_scope_count(const struct heal *heal, enum heal_subject subject, enum heal_scope scope)
{
    heal->healer->progress[heal->origin].scopes.count[subject][scope]++;
}

static json_t *subject_report(const _Atomic uint64_t count[HEAL_SCOPES])
{
    json_t *full = json_object();

    for (unsigned scope = SCOPE_RECORDED + 1; scope < HEAL_SCOPES; scope++)
        json_object_set_new(full, reasons[scope], json_integer((json_int_t)count[scope]));
    return json_pack("{s:I, s:o}", "partial", (json_int_t)count[SCOPE_RECORDED], "full", full);
}

json_t *heal_scopes_report(const struct heal_scopes *scopes)
{
    return json_pack("{s:o, s:o}", "data", subject_report(scopes->count[HEAL_OF_DATA]), "names",
                     subject_report(scopes->count[HEAL_OF_NAMES]));
}
