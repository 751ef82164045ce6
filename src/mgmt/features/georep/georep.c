/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `volume geo-replication`. */
#include "mgmt/features/georep/georep.h"

#include <errno.h>

#include "mgmt/command/all_servers.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/recall.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/records/journal.h"
#include "mgmt/features/georep/points/points.h"
#include "mgmt/volume/commands.h"
#include "rpc/georep.h"
#include "rpc/json_fields.h"

#define BETWEEN(change) (change)->name, GEO_URL_PARTS((change)->request)

enum {
    SESSION_NAME_MAX = 250,
    STATUS_BAD_STATE = -254,
    STATUS_BAD_VALUE = -3,
};

struct errand {
    struct change change;
    json_t *session, *note, *keys;
};

static bool is_verb(const struct change *change, const char *verb)
{
    return field_is(change->request, "verb", verb);
}

static bool is_meant(const json_t *request, const json_t *session)
{
    return field_is(session, "host", field_text(request, "host")) &&
           field_is(session, "secondary", field_text(request, "secondary"));
}

static bool is_imported(const json_t *session)
{
    return json_object_get(session, "imported");
}

static json_t *session_find(const struct volume *volume, const json_t *request)
{
    json_auto_t *sessions = geo_sessions(volume);

    for (size_t i = 0; i < json_array_size(sessions); i++)
        if (is_meant(request, json_array_get(sessions, i)))
            return json_incref(json_array_get(sessions, i));
    return NULL;
}

static int refuse_unknown_session(struct change *change)
{
    return refuse(change, "Geo-replication session between %s and " GEO_URL " does not exist.",
                  BETWEEN(change));
}

/* --- create ----------------------------------------------------------------------------------- */

static int slot_find(struct change *change, const struct volume *volume, json_t *session)
{
    json_auto_t *sessions = geo_sessions(volume);
    unsigned used = 0, slot = 0;

    for (size_t i = 0; i < json_array_size(sessions); i++) {
        const json_t *other = json_array_get(sessions, i);
        if (is_meant(session, other))
            continue;
        if (field_is(other, "name", field_text(session, "name")) ||
            (*field_text(other, "id") && field_is(other, "id", field_text(session, "id"))))
            return refuse(change, "Volume %s already has a session to that volume, as %s::%s",
                          change->name, field_text(other, "host"), field_text(other, "secondary"));
        if (json_object_get(other, "slot"))
            used |= 1u << field_number(other, "slot");
    }
    while (used & 1u << slot)
        slot++;
    if (slot == GEO_SESSIONS_MAX)
        return refuse(change, "A volume can have at most %d sessions", GEO_SESSIONS_MAX);
    if (!json_object_get(session, "slot") || used & 1u << field_number(session, "slot"))
        field_put(session, "slot", json_integer(slot));
    return 0;
}

/* The secondary may have been written to since the session last ran, which no release covers. */
static void session_renew(json_t *session)
{
    field_put(session, "created", json_integer(env_wallclock().tv_sec));
    field_put(session, "unstarted", json_true());
    json_object_del(json_object_get(session, "config"), "allow_deletes");
}

static int session_make(struct errand *errand, const struct volume *volume)
{
    struct change *change = &errand->change;
    const json_t *request = change->request;
    const char *host = field_text(request, "host"), *secondary = field_text(request, "secondary");
    const char *port = command_text(request, "port", NULL);
    char id[UUID_TEXT_SIZE];

    if (!geo_session_is_plain(request) ||
        strlen(volume->name) + strlen(host) + strlen(secondary) > SESSION_NAME_MAX)
        return refuse(change, "Invalid secondary " GEO_URL, GEO_URL_PARTS(request));
    gfid_t node;
    if (strcmp(secondary, volume->name) == 0 && !port && !command_truth(request, "push-pem") &&
        server_of_host(change->glusterd, host, &node) == 0)
        return refuse(change, "Volume %s cannot be its own secondary: %s is a server of this pool",
                      secondary, host);
    errand->session = session_find(volume, request);
    if (errand->session && strcmp(geo_user(errand->session), geo_user(request)) != 0)
        return refuse(change, "The session is " GEO_URL ". Delete it to change its user",
                      GEO_URL_PARTS(errand->session));
    if (errand->session && !is_imported(errand->session) && !command_truth(request, "force"))
        return refuse(change, "Session between %s and " GEO_URL " is already created.",
                      BETWEEN(change));
    errand->session = errand->session
                          ?: json_pack("{s:s, s:s, s:s, s:s, s:s, s:{}}", "user", geo_user(request),
                                       "primary", gfid_format(&volume->id, id), "host", host,
                                       "secondary", secondary, "state", "Created", "config");
    if (!errand->session)
        return -ENOMEM;
    if (!field_is(errand->session, "state", "Started"))
        session_renew(errand->session);
    json_object_del(errand->session, "lacks-keys");
    field_put(errand->session, "force",
              json_boolean(command_truth(request, "force") || is_imported(errand->session)));
    field_put(errand->session, "name", geo_session_name(volume, errand->session));
    if (port && geo_config_set(errand->session, "ssh_port", port) < 0)
        return refuse(change, "Invalid ssh port %s", port);
    return slot_find(change, volume, errand->session);
}

/* A promotion allows one failback. A later `create force` must not undo the other site's work. */
static void base_expire(struct volume *volume, const json_t *session)
{
    if (!geo_former_primary(volume) && !field_is(session, "state", "Started"))
        option_set_drop(&volume->others, GEO_BASE_LINE);
}

static int create_prepare(struct change *change)
{
    json_t *session = container_of(change, struct errand, change)->session;
    char id[UUID_TEXT_SIZE];

    if (!change->volume || !field_is(session, "primary", gfid_format(&change->volume->id, id)))
        return refuse_unknown_volume(change);
    base_expire(change->volume, session);
    return slot_find(change, change->volume, session) ?: geo_session_store(change->volume, session)
               ?: volume_set_option(change->volume, JOURNAL_OPTION, "on");
}

/* `switch` and `failback` install the keys themselves. */
static int reverse_set_up(struct errand *errand, const struct volume *volume, const json_t *reverse)
{
    field_put(errand->session, "id", json_string(field_text(reverse, "id")));
    return geo_keys_gather(&errand->change, volume, errand->session, &errand->note, &errand->keys);
}

static int session_set_up(struct errand *errand, const struct volume *volume)
{
    struct change *change = &errand->change;
    const json_t *reverse = json_object_get(change->request, "reverse");
    json_auto_t *existing = session_find(volume, change->request);
    const int ret = reverse ? reverse_set_up(errand, volume, reverse)
                            : geo_keys_set_up(change, volume, errand->session, &errand->note);

    if (ret < 0 || existing)
        return ret;
    json_object_update(json_object_get(errand->session, "config"),
                       json_object_get(reverse, "config"));
    geo_points_choose(change, volume, errand->session, &errand->note);
    return 0;
}

/* The secondary is set up first, outside the change, because ssh may take long. So what would
 * keep the journal from being turned on is checked before that, too. */
static int create(struct errand *errand)
{
    struct change *change = &errand->change;
    AUTO(config) config = pool_get(change->glusterd->pool);
    const struct volume *volume = config_volume(config, change->name);

    if (!volume)
        return refuse_unknown_volume(change);
    return session_make(errand, volume) ?: all_servers_check(change, "geo-replication")
               ?: (volume_has(volume, JOURNAL_OPTION) ? 0 : leases_recall(change, RECALL_WRITERS))
               ?: session_set_up(errand, volume)
               ?: change_run(change, create_prepare);
}

/* --- a session's changes ---------------------------------------------------------------------- */

static int state_check(struct change *change, const json_t *session)
{
    const bool is_started = field_is(session, "state", "Started");
    const bool is_paused = field_is(session, "state", "Paused");
    const bool forces = command_truth(change->request, "force");

    if (is_verb(change, "delete") && (is_started || is_paused))
        return refuse(change,
                      "geo-replication session between %s & " GEO_URL
                      " is still active. Please stop "
                      "the session and retry.",
                      BETWEEN(change));
    if (is_verb(change, "start") && (is_started || is_paused) && !forces)
        return refuse(change, "geo-replication session between %s & " GEO_URL " already started",
                      BETWEEN(change));
    if (is_verb(change, "start") && change->volume->status != VOLUME_STARTED)
        return refuse(change, "Volume %s needs to be started before geo-replication start",
                      change->name);
    if ((is_verb(change, "start") || is_verb(change, "resume")) &&
        geo_promotion_token(change->volume))
        return refuse(change, GEO_PROMOTING_ADVICE, change->name);
    /* A secondary's files may be incomplete, and would overwrite whole copies further on. */
    if ((is_verb(change, "start") || is_verb(change, "resume")) && geo_primary_of(change->volume))
        return refuse(change,
                      "Volume %s is a secondary, and sessions cannot be chained. Promote it, or "
                      "replicate from its primary",
                      change->name);
    if (is_verb(change, "start"))
        return geo_points_check_start(change, session);
    if (!(is_verb(change, "pause") && is_paused && !forces) &&
        !(is_verb(change, "resume") && !is_paused && !(forces && is_started)))
        return 0;
    int ret = refuse(change, "Geo-replication session between %s and " GEO_URL " %s Paused.",
                     BETWEEN(change), is_paused ? "already" : "is not");
    change->status = STATUS_BAD_STATE;
    return ret;
}

static int config_change(struct errand *errand)
{
    struct change *change = &errand->change;
    const char *key = field_text(change->request, "key");
    int ret = geo_config_set(errand->session, key, command_text(change->request, "value", NULL));

    if (ret == -ENOENT)
        return refuse(change, "Invalid option");
    if (ret < 0) {
        json_auto_t *expected = geo_config_expected(key);
        ret = refuse(change, "geo-replication config-set failed for %s " GEO_URL "\n%s must be %s",
                     BETWEEN(change), key, json_string_value(expected) ?: "valid");
        change->status = STATUS_BAD_VALUE;
        return ret;
    }
    if (ret > 0 && !errand->note)
        errand->note = json_sprintf("Note: %s has no effect in Mortar", key);
    if (strcmp(key, "other_hosts") == 0 && json_object_get(change->request, "value") &&
        !errand->note)
        errand->note = json_string("Note: `create push-pem force` gives them the session's keys");
    if ((strcmp(key, "ssh_command") == 0 || strcmp(key, "ssh_options") == 0) && !errand->note)
        errand->note = geo_ssh_warning(errand->session);
    return geo_points_configure(change, errand->session, key, &errand->note);
}

/* Applications can write to the secondary until it is authorized, which is later than `create`. */
static void session_start(struct volume *volume, json_t *session)
{
    if (command_truth(session, "unstarted")) {
        field_put(session, "created", json_integer(env_wallclock().tv_sec));
        geo_failback_note(volume, session);
    }
    json_object_del(session, "unstarted");
    json_object_del(session, "halted");
    field_put(session, "state", json_string("Started"));
}

static void session_halt(json_t *session, const char *state)
{
    if (field_is(session, "state", "Started") || field_is(session, "state", "Created"))
        field_put(session, "halted", json_integer(env_wallclock().tv_sec));
    field_put(session, "state", json_string(state));
}

static int session_prepare(struct change *change)
{
    struct errand *errand = container_of(change, struct errand, change);

    json_decref(errand->session);
    json_t *session = errand->session = session_find(change->volume, change->request);
    if (!session)
        return change->volume ? refuse_unknown_session(change) : refuse_unknown_volume(change);
    if (is_imported(session) && !is_verb(change, "delete"))
        return is_verb(change, "stop") ? 0 : refuse(change, GEO_ADOPT_ADVICE);
    int ret = is_verb(change, "config") ? config_change(errand) : state_check(change, session);
    if (ret < 0)
        return ret;
    if (is_verb(change, "start") || is_verb(change, "resume"))
        session_start(change->volume, session);
    else if (is_verb(change, "stop"))
        session_halt(session, "Stopped");
    else if (is_verb(change, "pause") && field_is(session, "state", "Started"))
        session_halt(session, "Paused");
    else if (!is_verb(change, "pause") && !is_verb(change, "config") && !is_verb(change, "delete"))
        return refuse(change, "Invalid geo-replication command");
    if (!is_verb(change, "delete"))
        return geo_session_store(change->volume, session);
    geo_session_drop(change->volume, session);
    return 0;
}

/* Returns when the workers have acted on the change. */
static void workers_tell(const struct errand *errand)
{
    const struct change *change = &errand->change;

    change_await_bricks(change);
    json_decref(
        servers_call(change->glusterd, change->volume,
                     json_pack("{s:s, s:s, s:s, s:b}", "command",
                               is_verb(change, "delete") ? "geo-forget" : "geo-status", "volume",
                               change->name, "name", field_text(errand->session, "name"), "reset",
                               command_truth(change->request, "reset-sync-time")),
                     env_now_ns() + ASK_LIMIT_S * NS_PER_S));
}

/* --- questions -------------------------------------------------------------------------------- */

static json_t *config_show(struct change *change)
{
    AUTO(config) config = pool_get(change->glusterd->pool);
    json_auto_t *session = session_find(config_volume(config, change->name), change->request);
    const char *key = command_text(change->request, "key", NULL);
    json_auto_t *values = geo_config_shown(&change->glusterd->paths, change->name, session, key);

    if (!session)
        return change_answer(change, refuse_unknown_session(change));
    if (is_imported(session))
        return change_answer(change, refuse(change, GEO_ADOPT_ADVICE));
    if (key && !json_object_get(values, key))
        return change_answer(change, refuse(change, "Invalid option"));
    return json_pack("{s:i, s:O}", "ret", 0, "config", values);
}

static json_t *status_show(struct change *change)
{
    AUTO(config) config = pool_get(change->glusterd->pool);
    const json_t *request = change->request;

    if (*change->name && !config_volume(config, change->name))
        return change_answer(change, refuse_unknown_volume(change));
    json_t *answer = json_pack("{s:i, s:[]}", "ret", 0, "sessions");
    for (unsigned i = 0; i < config->volume_count; i++) {
        if (*change->name && strcmp(config->volumes[i]->name, change->name) != 0)
            continue;
        if (*change->name && !*field_text(request, "host") && geo_primary_of(config->volumes[i]))
            field_put(answer, "report", geo_secondary_report(change->glusterd, config->volumes[i]));
        if (*change->name && geo_promotion_token(config->volumes[i]))
            field_put(answer, "report", json_sprintf(GEO_PROMOTING_ADVICE, change->name));
        json_auto_t *sessions = geo_status(change->glusterd, config->volumes[i],
                                           env_now_ns() + ASK_LIMIT_S * NS_PER_S);
        for (size_t at = 0; at < json_array_size(sessions); at++)
            if (!*field_text(request, "host") || is_meant(request, json_array_get(sessions, at)))
                field_append(answer, "sessions", json_incref(json_array_get(sessions, at)));
    }
    return answer;
}

static json_t *both_sites_command(struct change *change)
{
    AUTO(config) config = pool_get(change->glusterd->pool);
    json_auto_t *session = session_find(config_volume(config, change->name), change->request);

    if (!session)
        return change_answer(change, refuse_unknown_session(change));
    return is_verb(change, "verify") ? geo_verify(change, session) : geo_handover(change, session);
}

static json_t *session_command(struct errand *errand)
{
    struct change *change = &errand->change;
    int ret = is_verb(change, "create") ? create(errand) : change_run(change, session_prepare);
    if (ret == 0 && is_verb(change, "delete") && !is_imported(errand->session))
        geo_keys_revoke(change, errand->session, &errand->note);
    if (ret == 0)
        workers_tell(errand);
    if (ret == 0 && !field_is(errand->session, "state", "Started"))
        (void)geo_sources_delete(change, errand->session); /* the worker may have been first */
    json_t *answer = change_answer(change, ret);
    json_object_set(answer, "keys", errand->keys);
    json_object_set_new(answer, "quantities",
                        geo_config_quantity(field_text(change->request, "key"),
                                            field_text(change->request, "value")));
    if (ret == 0 && errand->note)
        field_put(answer, "notes", TAKE(errand->note));
    if (ret == 0 && !is_verb(change, "create") && !is_verb(change, "start") &&
        !is_verb(change, "resume"))
        change_note_unreached(change, "If it is only cut off, it may run the session as before",
                              answer);
    return answer;
}

static json_t *errand_run(struct errand *errand)
{
    struct change *change = &errand->change;
    const json_t *request = change->request;

    if (is_verb(change, "status"))
        return status_show(change);
    if (is_verb(change, "config") && !json_object_get(request, "value") &&
        !command_truth(request, "resets"))
        return config_show(change);
    if (is_verb(change, "check") || is_verb(change, "allow") || is_verb(change, "promote"))
        return geo_secondary_command(change);
    if (is_verb(change, "points"))
        return geo_points_command(change);
    if (is_verb(change, "verify") || is_verb(change, "switch") || is_verb(change, "failback"))
        return both_sites_command(change);
    return session_command(errand);
}

json_t *geo_replication(const json_t *request, void *arg)
{
    struct errand errand = { .change = change_of(arg, request, NULL) };
    json_t *answer = errand_run(&errand);

    change_fini(&errand.change);
    json_decref(errand.session);
    json_decref(errand.note);
    json_decref(errand.keys);
    return answer;
}
