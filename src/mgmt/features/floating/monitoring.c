/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Floating addresses in the health report and in the events. */
#include "mgmt/config/records/floating.h"
#include "mgmt/features/floating/floating.h"
#include "mgmt/health/event.h"
#include "mgmt/health/findings.h"
#include "mgmt/health/health.h"
#include "mgmt/health/survey.h"
#include "mgmt/volgen/nfs_service.h"
#include "rpc/json_fields.h"

static bool serves_nfs(const struct config *config)
{
    for (unsigned i = 0; i < config->volume_count; i++)
        if (nfs_service_is_wanted(config, config->volumes[i]))
            return true;
    return false;
}

static const json_t *part_of(const json_t *survey, const struct floating_record *record)
{
    return json_object_get(json_object_get(survey, "addresses"), record->name);
}

static json_t *row_of(const struct config *config, json_t *surveys,
                      const struct floating_record *record)
{
    const json_t *assigned = survey_of(surveys, &record->node);
    json_t *row = json_pack("{s:o, s:s, s:n, s:n}", "address", floating_record_format(record),
                            "state", "down", "server", "problem");

    for (void *at = json_object_iter(surveys); at; at = json_object_iter_next(surveys, at)) {
        const json_t *survey = json_object_iter_value(at);
        if (command_truth(part_of(survey, record), "holds"))
            field_put(row, "server", json_string(field_text(survey, "name")));
        if (command_truth(part_of(survey, record), "conflicts"))
            field_put(row, "problem",
                      json_sprintf("%s has it as an address of its own",
                                   field_text(survey, "name")));
    }
    if (field_is_known(row, "server"))
        field_put(row, "state", json_string("up"));
    else if (!serves_nfs(config))
        field_put(row, "state", json_string("stopped"));
    else if (field_is(assigned, "state", "slow"))
        field_put(row, "state", json_string("unknown"));
    else if (!assigned)
        field_put(row, "problem", json_string("No server on its network has a working NFS server"));
    else
        field_put(row, "problem",
                  json_sprintf("It is assigned to %s, but %s", field_text(assigned, "name"),
                               command_text(part_of(assigned, record), "problem",
                                            "that server is not available")));
    return row;
}

void floating_report_add(json_t *report, const struct config *config, json_t *surveys)
{
    const struct floating_list list = floating_list_load(config);

    if (list.count > 0)
        field_put(report, "addresses", json_array());
    for_each_floating(record, list)
        field_append(report, "addresses", row_of(config, surveys, record));
}

static void address_down(struct finding *f)
{
    if (field_is(f->address, "state", "down"))
        finding_text(f, "No %sserver holds the floating address %s. %s.",
                     command_truth(f->report, "quorum") ? "" : "reachable ", f->name,
                     field_text(f->address, "problem"));
}

static void address_conflict(struct finding *f)
{
    if (field_is(f->address, "state", "up") && field_is_known(f->address, "problem"))
        finding_text(f, "%s holds the floating address %s, but %s.",
                     field_text(f->address, "server"), f->name, field_text(f->address, "problem"));
}

const struct finding_kind floating_findings[] = {
    { "ADDRESS_CONFLICT", SEVERITY_CRITICAL, SCOPE_ADDRESS, address_conflict,
      "Remove it there, or from the pool with 'gluster pool remove-address'." },
    { "ADDRESS_DOWN", SEVERITY_CRITICAL, SCOPE_ADDRESS, address_down,
      "Its NFS clients wait. A move takes a few seconds, and needs a majority of the servers." },
    { 0 },
};

void floating_events_add(json_t *events, const struct config *before, const struct config *now)
{
    const struct floating_list list = floating_list_load(now);
    struct floating_record old;

    for_each_floating(record, list) {
        if (!floating_record_get(before, record->name, &old) ||
            gfid_equal(&old.node, &record->node))
            continue;
        json_auto_t *server = health_server_name(now, &record->node);
        json_array_append_new(events, event_new("ADDRESS_MOVED", NULL, record->name,
                                                "The floating address %s was moved to %s.",
                                                record->name, json_string_value(server) ?: ""));
    }
}
