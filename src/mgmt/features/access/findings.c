/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What `gluster health` says about access: volumes that are open, and callers that were refused. */
#include "mgmt/health/findings.h"

#include <stdio.h>
#include <stdlib.h>

#include "mgmt/config/records/secure.h"
#include "mgmt/features/access/access.h"
#include "mgmt/health/inquiry.h"
#include "rpc/json_fields.h"

enum {
    REFUSED_MAX = 8 /* of one volume */
};

/* --- the report ------------------------------------------------------------------------------- */

/* NULL: it takes more than a command. */
static json_t *fix_of(const struct config *config, const struct volume *volume,
                      const struct refusal *refusal)
{
    char command[REFUSAL_TEXT_SIZE];

    if (refusal->reason == REFUSAL_KEY)
        return json_sprintf("gluster client add <NAME> %s", volume->name);
    if (refusal->reason == REFUSAL_NFS_PORT)
        return json_sprintf("gluster volume set %s nfs.ports-insecure on", volume->name);
    if (refusal->reason == REFUSAL_NFS_EXPORT)
        return NULL;
    if (refusal->reason == REFUSAL_NFS_HOST && access_nfs_follows(config, volume))
        return json_sprintf("gluster volume allow %s %s", volume->name, refusal->address);
    if (refusal->reason == REFUSAL_NFS_HOST) {
        AUTO_FREE char *list = access_nfs_clients(config, volume);
        AUTO_FREE char *word = list && host_list_add(&list, refusal->address) == 0
                                   ? shell_word(list)
                                   : NULL;
        return word ? json_sprintf("gluster volume set %s " NFS_ALLOW_OPTION " %s", volume->name,
                                   word)
                    : NULL;
    }
    refusal_command(refusal, command, sizeof(command));
    return json_string(command);
}

struct join {
    const struct config *config;
    json_t *rows; /* of the report's volumes, by name */
    const char *server;
};

static void refusal_add(const struct join *join, const struct refusal *refusal)
{
    const struct volume *volume = config_volume(join->config, refusal->volume);
    json_t *row = json_object_get(join->rows, refusal->volume);
    char text[REFUSAL_TEXT_SIZE];

    if (!volume || !row || field_count(row, "refused") == REFUSED_MAX)
        return;
    refusal_describe(refusal, text, sizeof(text));
    json_auto_t *item = json_pack("{s:s, s:s, s:o?, s:s?}", "address", refusal->address, "text",
                                  text, "fix", fix_of(join->config, volume, refusal), "fix-on",
                                  refusal->reason == REFUSAL_SERVER_USER ? join->server : NULL);
    for_each_in(known, row, "refused")
        if (json_equal(known, item))
            return;
    field_append(row, "refused", TAKE(item));
}

static void refusals_add(const struct join *join, const json_t *holder)
{
    struct refusal refusal;

    for_each_in(row, holder, "refusals")
        if (refusal_of_json(row, &refusal))
            refusal_add(join, &refusal);
}

static void survey_join(const struct join *join, const json_t *survey)
{
    json_t *volumes = json_object_get(survey, "volumes");

    refusals_add(join, survey);
    for_each_in(daemon, survey, "daemons")
        refusals_add(join, daemon);
    for (void *at = json_object_iter(volumes); at; at = json_object_iter_next(volumes, at)) {
        json_t *bricks = json_object_get(json_object_iter_value(at), "bricks");
        for (void *on = json_object_iter(bricks); on; on = json_object_iter_next(bricks, on))
            refusals_add(join, json_object_get(json_object_iter_value(on), "watch"));
    }
}

void refusals_join(const struct inquiry *inquiry, json_t *surveys, json_t *report)
{
    json_auto_t *rows = json_object();

    for_each_in(volume, report, "volumes") {
        field_put(volume, "refused", json_array());
        json_object_set(rows, field_text(volume, "name"), volume);
    }
    for (void *at = json_object_iter(surveys); at; at = json_object_iter_next(surveys, at)) {
        const json_t *survey = json_object_iter_value(at);
        survey_join(&(struct join){ inquiry->config, rows, field_text(survey, "name") }, survey);
    }
    for_each_in(server, report, "servers")
        for_each_in(daemon, server, "daemons")
            json_object_del(daemon, "refusals");
}

/* --- findings --------------------------------------------------------------------------------- */

static void volume_open(struct finding *f)
{
    if (!volume_is_open_by_default(f->config, f->configured))
        return;
    if (volume_is_open(f->config, f->configured))
        finding_text(f, "Any host can mount volume %s, and read and change all its files.",
                     f->name);
    else if (nfs_is_open(f->config, f->configured))
        finding_text(f, "Any host can mount volume %s over NFS, and read and change all its files.",
                     f->name);
    else
        finding_text(f, "Every user of the hosts that may mount volume %s can act as root on it.",
                     f->name);
    if (finding_pool_is_mixed(f))
        return finding_advice(f, "Close it when the last server runs Mortar.");
    finding_fix(f, NULL, "gluster volume close %s", f->name);
    finding_advice(f,
                   "That shows who uses it, and keeps them. If it is meant to be open, run: "
                   "gluster volume allow %s all",
                   f->name);
}

static void client_refused(struct finding *f)
{
    const json_t *first = json_array_get(json_object_get(f->volume, "refused"), 0);
    AUTO_FREE char *advice = NULL;
    size_t bytes;
    FILE *out = first ? open_memstream(&advice, &bytes) : NULL;

    if (!out)
        return;
    fputs("Admit only clients that you know.", out);
    for_each_in(refused, f->volume, "refused") {
        if (refused != first)
            fprintf(out, " %s", field_text(refused, "text"));
        if (!field_is_known(refused, "fix"))
            fputs(" See the exports file and the nfs.export options.", out);
        else if (refused != first)
            fprintf(out, " For that, run%s%s '%s'.",
                    field_is_known(refused, "fix-on") ? " on " : "", field_text(refused, "fix-on"),
                    field_text(refused, "fix"));
    }
    if (fclose(out) != 0)
        return;
    finding_text(f, "A client was refused: %s", field_text(first, "text"));
    if (field_is_known(first, "fix"))
        finding_fix(f, command_text(first, "fix-on", NULL), "%s", field_text(first, "fix"));
    finding_advice(f, "%s", advice);
}

const struct finding_kind access_findings[] = {
    { "VOLUME_OPEN", SEVERITY_WARNING, SCOPE_VOLUME, volume_open, NULL },
    { "CLIENT_REFUSED", SEVERITY_NOTICE, SCOPE_VOLUME, client_refused, NULL },
    { 0 },
};
