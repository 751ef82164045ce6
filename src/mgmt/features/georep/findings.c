/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Findings about geo-replication. */
#include "mgmt/health/findings.h"

#include "core/age.h"
#include "core/env.h"
#include "mgmt/config/records/secure.h"
#include "mgmt/features/georep/points/points.h"
#include "rpc/command.h"
#include "rpc/georep.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

static void georep_faulty(struct finding *f)
{
    for_each_in(session, f->volume, "geo-replication")
        if (field_is(session, "state", "Faulty") || *field_text(session, "problem")) {
            finding_text(f, "Changes of volume %s %s not reach %s: %s.", f->name,
                         field_is(session, "state", "Active") ? "may" : "do",
                         field_text(session, "secondary"), field_text(session, "problem"));
            finding_fix(f, NULL, "gluster volume geo-replication %s status", f->name);
            return;
        }
}

static void georep_behind(struct finding *f)
{
    for_each_in(session, f->volume, "geo-replication") {
        const long long synced_s = field_number(session, "synced-at");
        const long long lag_s = age_distance(synced_s, env_wallclock().tv_sec);
        if (field_is(session, "state", "Active") && synced_s &&
            lag_s > field_number(session, "max-lag")) {
            finding_text(f, "%s is %s behind volume %s.", field_text(session, "secondary"),
                         human_seconds(lag_s).text, f->name);
            finding_fix(f, NULL, "gluster volume geo-replication %s status detail", f->name);
            return;
        }
    }
}

/* One that a recovery or a restore has stopped has no time, and is reported at once. */
static bool is_left_idle(const json_t *session)
{
    const bool is_new = field_is(session, "state", "Created");
    const long long since_s = field_number(session, is_new ? "created" : "halted");

    return !field_is(session, "state", "Started") && !field_is_known(session, "imported") &&
           age_distance(since_s, env_wallclock().tv_sec) > geo_config_number(session, "max_lag");
}

/* A secondary's own sessions cannot run, and `start` does not finish a switch. */
static void georep_stopped(struct finding *f)
{
    json_auto_t *switching = geo_switching_session(f->configured);
    json_auto_t *sessions = switching || geo_is_secondary(f->configured)
                                ? NULL
                                : geo_sessions(f->configured);

    for (size_t i = 0; i < json_array_size(sessions); i++) {
        const json_t *session = json_array_get(sessions, i);
        const bool is_paused = field_is(session, "state", "Paused");
        const char *verb = is_paused ? "resume" : "start";
        if (!is_left_idle(session) || geo_session_is_dormant(f->configured, session))
            continue;
        finding_text(f, "Changes of volume %s do not reach " GEO_URL ": the session is %s.",
                     f->name, GEO_URL_PARTS(session), is_paused ? "paused" : "stopped");
        finding_fix(f, NULL, "gluster volume geo-replication %s " GEO_URL " %s", f->name,
                    GEO_URL_PARTS(session),
                    command_truth(session, "lacks-keys") ? "create push-pem force" : verb);
        return;
    }
}

static void georep_failures(struct finding *f)
{
    long long count = 0;

    for_each_in(session, f->volume, "geo-replication")
        count += field_number(session, "failures");
    if (count <= 0)
        return;
    finding_text(f, "Geo-replication could not copy %s of volume %s.",
                 human_count(count, "file", "files").text, f->name);
    finding_fix(f, NULL, "gluster volume geo-replication %s status detail", f->name);
}

static void georep_deletes_held(struct finding *f)
{
    for_each_in(session, f->volume, "geo-replication")
        if (command_truth(session, "holds-deletes")) {
            finding_text(f, "Volume %s may have lost files, so %s keeps its copies.", f->name,
                         field_text(session, "secondary"));
            finding_fix(f, NULL, "gluster volume geo-replication %s %s config allow-deletes now",
                        f->name, field_text(session, "secondary"));
            return;
        }
}

static void georep_copy_open(struct finding *f)
{
    for_each_in(session, f->volume, "geo-replication")
        if (secure_state(f->config) == POOL_ENFORCED && command_truth(session, "open")) {
            finding_text(f, "Volume %s needs a key, but any host can read its copy %s.", f->name,
                         field_text(session, "secondary"));
            return;
        }
}

const struct finding_kind geo_findings[] = {
    { "GEOREP_FAULTY", SEVERITY_WARNING, SCOPE_VOLUME, georep_faulty,
      "A started session goes on by itself when the cause is gone." },
    { "GEOREP_BEHIND", SEVERITY_WARNING, SCOPE_VOLUME, georep_behind,
      "It is working through a backlog or a comparison. Check the link and bandwidth-limit." },
    { "GEOREP_STOPPED", SEVERITY_WARNING, SCOPE_VOLUME, georep_stopped,
      "Delete the session if you no longer need it. For planned pauses, raise its max-lag." },
    { "GEOREP_FAILURES", SEVERITY_WARNING, SCOPE_VOLUME, georep_failures,
      "They are tried again every minute. Check the secondary's free space and quota limits." },
    { "GEOREP_DELETES_HELD", SEVERITY_WARNING, SCOPE_VOLUME, georep_deletes_held,
      "First copy back what you need: the command deletes those files on the secondary." },
    { "GEOREP_COPY_OPEN", SEVERITY_WARNING, SCOPE_VOLUME, georep_copy_open,
      "Secure that pool and enforce its keys, or set auth.allow on the copy." },
    { 0 },
};
