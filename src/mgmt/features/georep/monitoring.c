/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Sessions in health reports and metrics. */
#include "core/metrics.h"
#include "mgmt/config/records/journal.h"
#include "mgmt/features/georep/georep.h"
#include "mgmt/health/data_state.h"
#include "rpc/json_fields.h"

bool geo_is_asked(const struct volume *volume)
{
    return volume_has(volume, JOURNAL_OPTION) && geo_has_sessions(volume);
}

static json_t *sessions_ask(const struct inquiry *inquiry, const struct volume *volume)
{
    return geo_status(inquiry->glusterd, volume, inquiry->until_ns);
}

/* --- health ----------------------------------------------------------------------------------- */

/* A server without a key could not take over. */
static const char *problem_of(const json_t *session)
{
    const char *problem = field_text(json_object_get(session, "worker"), "error");

    for_each_in(pair, session, "pairs")
        if (!*problem && command_truth(pair, "lacks-key"))
            problem = field_text(pair, "error");
    return problem;
}

static json_t *sessions_summary(const json_t *sessions)
{
    json_t *summary = json_array();

    for (size_t i = 0; i < json_array_size(sessions); i++) {
        const json_t *session = json_array_get(sessions, i);
        const json_t *worker = json_object_get(session, "worker");
        const json_int_t synced_s = field_number(worker, "synced");
        json_array_append_new(summary,
                              json_pack("{s:o, s:s, s:s, s:o, s:I, s:b, s:I, s:b}", "secondary",
                                        json_sprintf("%s::%s", field_text(session, "host"),
                                                     field_text(session, "secondary")),
                                        "state", field_text(worker, "status"), "problem",
                                        problem_of(session), "synced-at",
                                        synced_s ? json_integer(synced_s) : json_null(), "failures",
                                        field_number(worker, "failures"), "holds-deletes",
                                        command_truth(worker, "holds-deletes"), "max-lag",
                                        field_number(session, "max-lag"), "open",
                                        command_truth(worker, "secondary-open")));
    }
    return summary;
}

json_t *geo_health_ask(const struct inquiry *inquiry, const struct volume *volume)
{
    json_auto_t *sessions = sessions_ask(inquiry, volume);

    return sessions ? json_pack("{s:o}", "geo-replication", sessions_summary(sessions)) : NULL;
}

/* --- metrics ---------------------------------------------------------------------------------- */

static const struct part_metric worker_metrics[] = {
    { "synced", "georep_synced_seconds", "gauge",
      "Unix time up to which changes have reached the secondary, or 0." },
    { "failures", "georep_failures", "gauge", "Files that could not be copied." },
    { 0 },
};

static void metric_print(FILE *out, const struct config *config, const json_t *answers,
                         const struct part_metric *metric)
{
    bool has_family = false;

    for (unsigned i = 0; i < config->volume_count; i++) {
        const char *volume = config->volumes[i]->name;
        for_each_in(session, answers, volume) {
            if (!field_is(session, "state", "Started"))
                continue;
            if (!has_family)
                metrics_family(out, metric->name, metric->type, metric->help);
            has_family = true;
            fprintf(out, "mortar_%s{volume=\"%s\",secondary=\"%s::%s\"} %lld\n", metric->name,
                    volume, field_text(session, "host"), field_text(session, "secondary"),
                    field_number(json_object_get(session, "worker"), metric->key));
        }
    }
}

void geo_metrics_print(FILE *out, struct glusterd *glusterd, uint64_t until_ns)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct inquiry inquiry = inquiry_for_metrics(glusterd, config, until_ns);
    json_auto_t *answers = inquiry_volumes(&inquiry, geo_is_asked, sessions_ask);

    for (const struct part_metric *metric = worker_metrics; metric->key; metric++)
        metric_print(out, config, answers, metric);
}
