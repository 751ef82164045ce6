/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Files on which a brick grants no lock (docs/spec/mortar-leases.md#locks). */
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/health/findings.h"
#include "rpc/json_fields.h"

static void locks_barred(struct finding *f)
{
    const json_t *files = json_object_get(f->brick, "barred-files");
    AUTO_FREE char *list = NULL;
    size_t bytes;
    FILE *out = json_array_size(files) ? open_memstream(&list, &bytes) : NULL;

    if (!out)
        return;
    for (size_t i = 0; i < json_array_size(files); i++)
        fprintf(out, "%sprocess %lld blocks gfid %s", i ? ", " : "",
                (long long)field_number(json_array_get(files, i), "opener"),
                field_text(json_array_get(files, i), "gfid"));
    if (fclose(out) == 0)
        finding_text(f,
                     "Brick %s grants no locks on some files, because programs on its host can "
                     "still write after their mount has lost its locks: %s.",
                     f->name, list);
}

const struct finding_kind lease_findings[] = {
    { "LOCKS_BARRED", SEVERITY_WARNING, SCOPE_BRICK, locks_barred,
      "End these processes, and any that have inherited their files." },
    { 0 },
};
