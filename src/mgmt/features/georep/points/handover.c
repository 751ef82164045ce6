/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `switch` makes the other site the primary, and `failback` this one.
 * Promises: neither makes a second volume writable, nor replaces without `force` what a site has
 *           written beside the promoted one. Each step follows from the volumes' present roles, so
 *           an interrupted command can be run again. */
#include "mgmt/features/georep/points/site.h"

#include <errno.h>

#include "job/job.h"
#include "mgmt/command/progress.h"

static const struct job_type handover_job = { .name = "geo-switch" };

struct handover {
    struct change *change;
    const json_t *session; /* from here to there */
    struct site here, there;
    json_t *login, *report;
};

static const char *id_of(const struct site *site)
{
    return site->role.id ?: "";
}

static bool is_id_of(const char *id, const struct site *site)
{
    return id && strcmp(id, id_of(site)) == 0;
}

static bool is_secondary_of(const struct site *site, const struct site *other)
{
    return is_id_of(site->role.primary, other);
}

/* And has sent nothing back yet. */
static bool is_promoted_from(const struct site *site, const struct site *other)
{
    return !site->role.primary && is_id_of(site->role.former_primary, other);
}

/* --- sessions --------------------------------------------------------------------------------- */

/* A session whose keys were installed by hand does not know its secondary's id. */
static json_t *session_between(const struct site *from, const struct site *to)
{
    for_each_in(session, from->reply, "sessions")
        if (field_is(session, "id", id_of(to)) ||
            (field_is(session, "host", to->host) && field_is(session, "secondary", to->volume)))
            return session;
    return NULL;
}

static json_t *session_request(const struct site *from, const struct site *to)
{
    const json_t *session = session_between(from, to);

    return json_pack("{s:s, s:s, s:s, s:b}", "user", geo_user(session), "host",
                     command_text(session, "host", to->host), "secondary", to->volume, "force",
                     true);
}

static int session_command(struct site *from, const struct site *to, const char *verb)
{
    if (!session_between(from, to))
        return 0;
    return site_call(from, "geo-replication", verb, session_request(from, to), NULL);
}

/* A new one gets the settings that do not depend on the direction. */
static int session_create(struct handover *handover, struct site *from, const struct site *to,
                          json_t **ret_reply)
{
    static const char *const shared[] = { "point_interval", "max_lag",   "bandwidth_limit",
                                          "ssh_port",       "sync_acls", "sync_xattrs" };
    json_t *request = session_request(from, to), *config = json_object();

    for (size_t i = 0; i < ARRAY_SIZE(shared); i++)
        json_object_set(config, shared[i],
                        json_object_get(json_object_get(handover->session, "config"), shared[i]));
    field_put(request, "reverse", json_pack("{s:s, s:o}", "id", id_of(to), "config", config));
    return site_call(from, "geo-replication", "create", request, ret_reply) ?: site_refresh(from);
}

static int session_reach(struct site *from, const struct site *to)
{
    return site_call(from, GEO_POINT_COMMAND, "reach",
                     json_pack("{s:s}", "name", field_text(session_between(from, to), "name")),
                     NULL);
}

/* Makes sure that a session in this direction would work, and changes no role. */
static int session_prepare(struct handover *handover, struct site *from, struct site *to)
{
    const bool exists = session_between(from, to);
    json_auto_t *created = NULL;

    for_each_in(session, to->reply, "sessions")
        if (field_is(session, "state", "Started") && session != session_between(to, from))
            return refuse(handover->change,
                          "Volume %s also replicates to " GEO_URL ". Stop that session first",
                          to->volume, GEO_URL_PARTS(session));
    if (exists && !geo_point_interval(session_between(from, to)))
        return refuse(handover->change, "The session from %s to %s has no recovery points",
                      from->volume, to->volume);
    if (exists && session_reach(from, to) == 0)
        return 0;
    free(TAKE(handover->change->message)); /* new keys may fix that */
    const int ret = session_create(handover, from, to, &created)
                        ?: site_call(to, GEO_POINT_COMMAND, "trust",
                                     json_pack("{s:s, s:s}", "primary", id_of(from), "keys",
                                               field_text(created, "keys")),
                                     NULL);
    if (ret < 0 || session_reach(from, to) == 0)
        return ret;
    AUTO_FREE char *reason = TAKE(handover->change->message);
    if (!exists)
        (void)session_command(from, to, "delete"); /* it has never run */
    return refuse(handover->change, "Volume %s cannot replicate to %s. %s%s", from->volume,
                  to->volume, reason ?: "",
                  exists ? "" : "\nIf this server has another name there, add `from HOST`");
}

/* Waits for a complete point that has every earlier change. */
static int session_flush(struct handover *handover, struct site *from, const struct site *to)
{
    json_auto_t *answer = NULL;
    const int ret = site_await_point(from, field_text(session_between(from, to), "name"), false,
                                     &answer);
    json_t *point = json_object_get(answer, "point");
    struct point_message made;

    if (ret < 0)
        return ret;
    if (point_message_parse(point, &made) < 0)
        return refuse(handover->change, "Volume %s cannot make a recovery point: %s", from->volume,
                      point ? GEO_INVALID_POINT : field_text(answer, "problem"));
    if (point_message_is_complete(&made))
        return 0;
    return refuse(handover->change,
                  "The recovery point of volume %s is %s. See `gluster health` in its pool",
                  from->volume, geo_point_state(point).text);
}

/* --- roles ------------------------------------------------------------------------------------ */

static int read_only_set(struct site *site, const char *value)
{
    return site_call(site, "volume-set", "",
                     json_pack("{s:[[ss]]}", "pairs", "features.read-only", value), NULL);
}

static int switching_note(struct site *old, const struct site *new)
{
    return site_call(old, GEO_POINT_COMMAND, "switching",
                     json_pack("{s:s}", "name", field_text(session_between(old, new), "name")),
                     NULL);
}

/* The first point is sent while the primary is writable, so that the last one is short. */
static int primary_close(struct handover *handover, struct site *old, struct site *new)
{
    const bool was_writable = !old->role.is_read_only;

    assert(is_secondary_of(new, old));
    int ret = session_prepare(handover, new, old) ?: session_command(old, new, "start");

    ret = ret ?: session_flush(handover, old, new) ?: switching_note(old, new);
    ret = ret ?: read_only_set(old, "on");
    if (ret < 0)
        return ret;
    ret = session_flush(handover, old, new) ?: session_command(old, new, "stop");
    if (ret < 0 && was_writable)
        return read_only_set(old, "off") ?: ret;
    return ret;
}

static int secondary_promote(struct handover *handover, struct site *site)
{
    json_auto_t *reply = NULL;

    progress_wait("Promoting the secondary");
    const int ret = site_call(site, "geo-replication", "promote", json_object(), &reply);
    geo_note_add(&handover->report, json_incref(json_object_get(reply, "report")));
    return ret ?: site_refresh(site);
}

/* After a disaster, the changes from before the promotion are those that it has cut off. A site
 * that has stopped its session was alive, so there all changes count that it has not sent. */
static json_t *newer_work_query(const struct site *old, const struct site *new)
{
    const json_t *session = session_between(old, new);
    const json_t *promotion = new->role.promotion;
    const bool was_alive = !field_is(session, "state", "Started") && !old->role.is_read_only &&
                           !old->role.is_switching;

    if (!was_alive && command_number(promotion, "age", -1) >= 0)
        return json_pack("{s:I}", "within", field_number(promotion, "age"));
    return json_pack("{s:O*, s:I}", "position", json_object_get(promotion, "position"), "since",
                     field_number(json_object_get(session, "points"), "complete") + 1);
}

/* A power cut costs the journals, so a disaster's site may lack records. */
static int newer_work_check(struct handover *handover, struct site *old, const struct site *new)
{
    json_auto_t *reply = NULL;

    if (command_truth(handover->change->request, "force") ||
        (old->role.is_switching && old->role.is_read_only))
        return 0;
    json_auto_t *query = newer_work_query(old, new);
    const bool needs_records = !field_is_known(query, "within");
    const int ret = site_call(old, GEO_POINT_COMMAND, "unsent", TAKE(query), &reply);
    const bool has_changed = command_truth(reply, "has-changed");
    if (ret < 0 || (!has_changed && !(needs_records && command_truth(reply, "lacks-records"))))
        return ret;
    return refuse(handover->change,
                  "Volume %s %s newer changes, which the files of the promoted volume %s would "
                  "replace. To do that, and keep the changes only in a snapshot, add `force`. To "
                  "keep them and give up those of %s, as after a test, turn its features.read-only "
                  "on and create the session again with `force`",
                  old->volume, has_changed ? "has" : "may have", new->volume, new->volume);
}

static int primary_demote(struct handover *handover, struct site *old, struct site *new)
{
    if (!is_promoted_from(new, old) || old->role.primary)
        return refuse(handover->change,
                      "Volume %s is neither the secondary of volume %s, nor newly promoted from it",
                      new->volume, old->volume);
    int ret = newer_work_check(handover, old, new) ?: session_prepare(handover, new, old);
    ret = ret ?: switching_note(old, new);
    ret = ret ?: session_command(old, new, "stop");
    ret = ret ?: session_command(new, old, "stop") ?: session_create(handover, new, old, NULL);
    return ret
               ?: site_call(old, "geo-replication", "allow",
                            json_pack("{s:s}", "primary", id_of(new)), NULL);
}

static int primary_move(struct handover *handover, struct site *old, struct site *new)
{
    const bool is_planned = is_secondary_of(new, old);
    int ret = is_planned ? primary_close(handover, old, new) : 0;

    if (ret == 0 &&
        (is_secondary_of(new, old) || (is_promoted_from(new, old) && new->role.is_promoting)))
        ret = secondary_promote(handover, new);
    if (ret == 0 && !is_secondary_of(old, new))
        ret = site_refresh(old) ?: primary_demote(handover, old, new);
    ret = ret ?: session_command(new, old, "start") ?: session_flush(handover, new, old);
    ret = ret ?: site_refresh(old) ?: site_refresh(new);
    if (ret == 0 && old->role.unsent)
        geo_note_add(
            &handover->report,
            json_sprintf(is_planned ? "Volume %s as it was before the switch is in its snapshot %s."
                                    : "What volume %s had not sent is in its snapshot %s.",
                         old->volume, old->role.unsent));
    return ret;
}

/* Logs in to the first of the session's hosts that answers. */
static int remote_site_open(struct handover *handover)
{
    json_auto_t *hosts = geo_hosts(handover->session);
    int ret = -ENOMEM;

    for (size_t i = 0; ret < 0 && i < json_array_size(hosts); i++) {
        free(TAKE(handover->change->message));
        json_decref(handover->login);
        handover->login = geo_login_words(handover->session, "root",
                                          json_string_value(json_array_get(hosts, i)),
                                          "glusterfs " GSYNCD_VERB " relay");
        handover->there.login = handover->login;
        ret = handover->login ? site_refresh(&handover->there) : -ENOMEM;
    }
    return ret;
}

static int handover_run(struct handover *handover)
{
    struct site *here = &handover->here, *there = &handover->there;
    const bool returns = field_is(handover->change->request, "verb", "failback");
    int ret = site_refresh(here) ?: remote_site_open(handover);

    if (ret == 0 && (!returns || is_promoted_from(there, here) || is_secondary_of(here, there)))
        ret = primary_move(handover, here, there);
    if (ret == 0 && returns)
        ret = primary_move(handover, there, here);
    here->host = command_text(session_between(there, here), "host", here->host);
    if (ret == 0)
        geo_note_add(&handover->report,
                     json_sprintf("Volume %s on %s is the primary, and %s on %s its secondary.",
                                  (returns ? here : there)->volume, (returns ? here : there)->host,
                                  (returns ? there : here)->volume,
                                  (returns ? there : here)->host));
    return ret;
}

static const char *own_host(const struct config *config, const struct volume *volume)
{
    const struct member *member = members_find(&config->members, &config->node);

    for (unsigned i = 0; volume && i < volume->brick_count; i++)
        if (gfid_equal(&volume->bricks[i].node, &config->node))
            return volume->bricks[i].host;
    return member ? member->names[0] : "";
}

json_t *geo_handover(struct change *change, const json_t *session)
{
    AUTO(config) config = pool_get(change->glusterd->pool);
    const char *host = field_text(session, "host");
    struct handover handover = {
        .change = change,
        .session = session,
        .here = { change, change->name,
                  .host = command_text(change->request, "from",
                                       own_host(config, config_volume(config, change->name))) },
        .there = { change, field_text(session, "secondary"), host },
    };
    JOB job = { 0 };

    if (!geo_point_interval(session))
        return change_answer(change,
                             refuse(change,
                                    "This needs recovery points: set `config point-interval auto`, "
                                    "or fail over by hand"));
    if (job_claim(&job, &handover_job,
                  &(struct job_target){ change->glusterd, .volume = change->name }) < 0)
        return change_answer(change, refuse(change, "A switch or failback of volume %s is running",
                                            change->name));
    const int ret = handover_run(&handover);
    json_auto_t *report = handover.report;
    json_decref(handover.login);
    json_decref(handover.here.reply);
    json_decref(handover.there.reply);
    if (ret == 0)
        return json_pack("{s:i, s:O}", "ret", 0, "report", report);
    geo_note_add(
        &report,
        json_sprintf("%s\nWhen that is fixed, run the command again: it goes on where it stopped",
                     change->message ?: strerror(-ret)));
    return change_answer(change, refuse(change, "%s", json_string_value(report) ?: ""));
}
