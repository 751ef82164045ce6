/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/georep/monitoring.h"

#include <stdlib.h>

#include "core/metrics.h"
#include "mgmt/config/records/bitrot.h"
#include "mgmt/features/georep/points/points.h"
#include "mgmt/features/journal/journal.h"
#include "rpc/json_fields.h"

struct question {
    const struct data_inquiry *inquiry;
    const struct volume *volume;
    json_t *bricks, *sessions;
};

struct data_inquiry {
    struct glusterd *glusterd;
    uint64_t until_ns;
    struct fgroup legs;
    size_t count;
    struct question questions[];
};

static void question_run(void *arg)
{
    struct question *question = arg;

    question->bricks = data_bricks_ask(question->inquiry->glusterd, question->volume, "data-state",
                                       question->inquiry->until_ns);
}

static void sessions_ask(void *arg)
{
    struct question *question = arg;

    question->sessions = geo_status(question->inquiry->glusterd, question->volume,
                                    question->inquiry->until_ns);
}

struct data_inquiry *data_inquiry_start(struct glusterd *glusterd, const struct config *config,
                                        const struct volume *only, unsigned limit_ms)
{
    struct data_inquiry *inquiry = calloc(1, sizeof(*inquiry) +
                                                 config->volume_count * sizeof(struct question));

    if (!inquiry)
        return NULL;
    inquiry->glusterd = glusterd;
    inquiry->until_ns = env_now_ns() + limit_ms * NS_PER_MS;
    fgroup_init(&inquiry->legs, 0);
    for (unsigned i = 0; i < config->volume_count; i++) {
        const struct volume *volume = config->volumes[i];
        if ((only && only != volume) || volume->status != VOLUME_STARTED ||
            (!volume_has(volume, JOURNAL_OPTION) && !volume_has(volume, BITROT_OPTION)))
            continue;
        struct question *question = &inquiry->questions[inquiry->count++];
        *question = (struct question){ .inquiry = inquiry, .volume = volume };
        if (fgroup_start(&inquiry->legs, "data-state", question_run, question) < 0)
            question_run(question);
        if (geo_has_sessions(volume) &&
            fgroup_start(&inquiry->legs, "geo-status", sessions_ask, question) < 0)
            sessions_ask(question);
    }
    return inquiry;
}

static void inquiry_free(struct data_inquiry *inquiry)
{
    fgroup_fini(&inquiry->legs);
    for (size_t i = 0; i < inquiry->count; i++) {
        json_decref(inquiry->questions[i].bricks);
        json_decref(inquiry->questions[i].sessions);
    }
    free(inquiry);
}

static const json_t *part_of(const struct question *question, size_t brick, const char *part)
{
    return json_object_get(json_array_get(question->bricks, brick), part);
}

/* --- health ----------------------------------------------------------------------------------- */

static json_t *journal_summary(const struct question *question)
{
    json_t *summary = json_pack("{s:i, s:i}", "bytes", 0, "failing", 0);

    for (size_t i = 0; i < json_array_size(question->bricks); i++) {
        const json_t *journal = part_of(question, i, "journal");
        field_add(summary, "bytes", field_number(journal, "bytes"));
        field_add(summary, "failing", journal && !command_truth(journal, "sound"));
    }
    return summary;
}

static json_t *bitrot_summary(const struct question *question)
{
    json_t *summary = json_pack("{s:i, s:i, s:b, s:n}", "damaged", 0, "repaired", 0, "scrubbing",
                                false, "scrubbed-at");
    long long oldest_s = -1;

    for (size_t i = 0; i < json_array_size(question->bricks); i++) {
        const json_t *state = part_of(question, i, "bitrot");
        field_add(summary, "damaged", field_number(state, "damaged"));
        field_add(summary, "repaired", field_number(state, "repaired"));
        if (command_truth(state, "scrubbing"))
            field_put(summary, "scrubbing", json_true());
        if (state && (oldest_s < 0 || field_number(state, "ended") < oldest_s))
            oldest_s = field_number(state, "ended");
    }
    if (oldest_s > 0)
        field_put(summary, "scrubbed-at", json_integer(oldest_s));
    return summary;
}

/* A server without a key could not take over. */
static const char *problem_of(const json_t *session)
{
    const char *problem = field_text(json_object_get(session, "worker"), "error");

    for_each_in(pair, session, "pairs")
        if (!*problem && command_truth(pair, "lacks-key"))
            problem = field_text(pair, "error");
    return problem;
}

static json_t *sessions_summary(const struct question *question)
{
    json_t *summary = json_array();

    for (size_t i = 0; i < json_array_size(question->sessions); i++) {
        const json_t *session = json_array_get(question->sessions, i);
        const json_t *worker = json_object_get(session, "worker");
        const json_int_t synced_s = field_number(worker, "synced");
        json_array_append_new(summary,
                              json_pack("{s:o, s:s, s:s, s:o, s:I, s:b, s:I}", "secondary",
                                        json_sprintf("%s::%s", field_text(session, "host"),
                                                     field_text(session, "secondary")),
                                        "state", field_text(worker, "status"), "problem",
                                        problem_of(session), "synced-at",
                                        synced_s ? json_integer(synced_s) : json_null(), "failures",
                                        field_number(worker, "failures"), "holds-deletes",
                                        command_truth(worker, "holds-deletes"), "max-lag",
                                        field_number(session, "max-lag")));
    }
    return summary;
}

static void summaries_put(const struct question *question, json_t *row)
{
    if (question->sessions)
        field_put(row, "geo-replication", sessions_summary(question));
    if (volume_has(question->volume, BITROT_OPTION))
        field_put(row, "bitrot", bitrot_summary(question));
    if (volume_has(question->volume, JOURNAL_OPTION))
        field_put(row, "journal", journal_summary(question));
}

static void points_put(struct glusterd *glusterd, json_t *report)
{
    AUTO(config) config = pool_get(glusterd->pool);

    for_each_in(row, report, "volumes") {
        const struct volume *volume = config_volume(config, field_text(row, "name"));
        json_auto_t *points = volume ? geo_points_summary(volume) : NULL;
        if (json_array_size(points) > 0)
            field_put(row, "recovery-points", TAKE(points));
    }
}

void data_inquiry_finish(struct data_inquiry *inquiry, json_t *report)
{
    const json_t *rows = json_object_get(report, "volumes");

    if (!inquiry)
        return;
    fgroup_wait(&inquiry->legs, NULL, NULL);
    for (size_t i = 0; i < inquiry->count; i++)
        for (size_t at = 0; at < json_array_size(rows); at++)
            if (field_is(json_array_get(rows, at), "name", inquiry->questions[i].volume->name))
                summaries_put(&inquiry->questions[i], json_array_get(rows, at));
    points_put(inquiry->glusterd, report);
    inquiry_free(inquiry);
}

/* --- metrics ---------------------------------------------------------------------------------- */

static const struct metric {
    const char *part, *key, *name, *type, *help;
} brick_metrics[] = {
    { "journal", "bytes", "journal_bytes", "gauge", "Size of a brick's change journal." },
    { "journal", "restarts", "journal_restarts_total", "counter",
      "Times that a brick's change journal has lost its records." },
    { "bitrot", "damaged", "bitrot_damaged_files", "gauge", "Files with bad blocks on a brick." },
    { "bitrot", "detected", "bitrot_detected_blocks_total", "counter", "Blocks found bad." },
    { "bitrot", "repaired", "bitrot_repaired_blocks_total", "counter", "Blocks repaired." },
    { "bitrot", "ended", "bitrot_scrub_end_seconds", "gauge",
      "Unix time at which the last scrub ended, or 0." },
};

static const struct metric session_metrics[] = {
    { "worker", "synced", "georep_synced_seconds", "gauge",
      "Unix time up to which changes have reached the secondary, or 0." },
    { "worker", "failures", "georep_failures", "gauge", "Files that could not be copied." },
};

/* Each server reports its own bricks. */
static void brick_metric_print(FILE *out, const struct data_inquiry *inquiry, const gfid_t *node,
                               const struct metric *metric)
{
    bool has_family = false;

    for (const struct question *question = inquiry->questions;
         question < inquiry->questions + inquiry->count; question++)
        for (unsigned i = 0; i < question->volume->brick_count; i++) {
            const struct brick *brick = &question->volume->bricks[i];
            const json_t *part = part_of(question, i, metric->part);
            if (!part || !gfid_equal(&brick->node, node))
                continue;
            if (!has_family)
                metrics_family(out, metric->name, metric->type, metric->help);
            has_family = true;
            fprintf(out, "mortar_%s{volume=\"%s\",brick=\"%s:", metric->name,
                    question->volume->name, brick->host);
            metrics_label(out, brick->path);
            fprintf(out, "\"} %lld\n", field_number(part, metric->key));
        }
}

static void session_metric_print(FILE *out, const struct data_inquiry *inquiry,
                                 const struct metric *metric)
{
    bool has_family = false;

    for (const struct question *question = inquiry->questions;
         question < inquiry->questions + inquiry->count; question++)
        for (size_t i = 0; i < json_array_size(question->sessions); i++) {
            const json_t *session = json_array_get(question->sessions, i);
            const json_t *worker = json_object_get(session, metric->part);
            if (!field_is(session, "state", "Started"))
                continue;
            if (!has_family)
                metrics_family(out, metric->name, metric->type, metric->help);
            has_family = true;
            fprintf(out, "mortar_%s{volume=\"%s\",secondary=\"%s::%s\"} %lld\n", metric->name,
                    question->volume->name, field_text(session, "host"),
                    field_text(session, "secondary"), field_number(worker, metric->key));
        }
}

void data_metrics_page(FILE *out, struct glusterd *glusterd, uint64_t until_ns)
{
    const uint64_t left_ms = (until_ns - MIN(until_ns, env_now_ns())) / NS_PER_MS;
    AUTO(config) config = pool_get(glusterd->pool);
    struct data_inquiry *inquiry = data_inquiry_start(glusterd, config, NULL,
                                                      (unsigned)MIN(left_ms, 1000u));

    if (!inquiry)
        return;
    fgroup_wait(&inquiry->legs, NULL, NULL);
    for (size_t i = 0; i < ARRAY_SIZE(brick_metrics); i++)
        brick_metric_print(out, inquiry, &config->node, &brick_metrics[i]);
    for (size_t i = 0; i < ARRAY_SIZE(session_metrics); i++)
        session_metric_print(out, inquiry, &session_metrics[i]);
    geo_points_metrics(out, config);
    inquiry_free(inquiry);
}
