/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/georep/points/site.h"

#include <errno.h>

#include "mgmt/command/dispatch.h"
#include "mgmt/command/progress.h"
#include "mgmt/features/snapshots/commands.h"

enum {
    POLL_MS = 700,
    FAULTY_LIMIT_S = 45,
    KEYS_LIMIT_S = 20,
    UNSENT_LIMIT_S = 90,
};

/* --- what a site answers ---------------------------------------------------------------------- */

/* The sites' clocks may differ, so they exchange ages, not times. */
static json_t *promotion_describe(const struct volume *volume)
{
    json_auto_t *base = geo_line_get(volume, GEO_BASE_LINE);

    return json_pack("{s:I, s:O*}", "age",
                     (json_int_t)(env_wallclock().tv_sec - geo_promoted_s(volume)), "position",
                     json_object_get(base, "primary-position"));
}

json_t *site_role(struct change *change, const struct volume *volume)
{
    AUTO(config) config = pool_get(change->glusterd->pool);
    AUTO(snapshot) unsent = geo_unsent_snapshot(config, volume);

    return json_pack("{s:i, s:o, s:s*, s:s*, s:b, s:b, s:b, s:s*, s:o*, s:o}", "ret", 0, "id",
                     uuid_to_json(&volume->id), "primary", geo_primary_of(volume), "former-primary",
                     geo_former_primary(volume), "is-read-only",
                     volume_has(volume, "features.read-only"), "is-promoting",
                     geo_promotion_token(volume) != 0, "is-switching",
                     option_set_get(&volume->others, GEO_SWITCHING_LINE) != NULL, "unsent",
                     unsent ? unsent->name : NULL, "promotion",
                     geo_former_primary(volume) ? promotion_describe(volume) : NULL, "sessions",
                     geo_sessions(volume));
}

json_t *site_unsent(struct change *change, const struct volume *volume)
{
    if (volume->status != VOLUME_STARTED)
        return command_error(-1, EINVAL, "Volume %s is not started", volume->name);
    return geo_tool_ask(change->glusterd, "unsent", json_deep_copy(change->request),
                        UNSENT_LIMIT_S);
}

/* The keys give no access until the volume is a secondary. */
json_t *site_trust(struct change *change, const struct volume *volume)
{
    json_auto_t *words = geo_tool_words(&change->glusterd->paths, "add-keys");
    char line[GEO_LINE_SIZE];

    json_array_append_new(words, json_string(volume->name));
    json_array_append_new(words, json_string(field_text(change->request, "primary")));
    if (geo_program_run(words, field_text(change->request, "keys"), KEYS_LIMIT_S, line) != 0)
        return command_error(-1, EIO, "Cannot install the keys: %s", line);
    return command_ok();
}

json_t *site_reach(struct change *change, const struct volume *volume)
{
    json_auto_t *session = geo_session_named(volume, field_text(change->request, "name"));

    return session ? geo_keys_probe(change->glusterd, volume, session)
                   : command_error(-1, ENOENT, "There is no such session");
}

static int switching_prepare(struct change *change)
{
    if (!change->volume)
        return refuse_unknown_volume(change);
    return geo_line_put(change->volume, GEO_SWITCHING_LINE,
                        json_pack("{s:s}", "session", field_text(change->request, "name")));
}

/* Only health uses the line. It goes when the new primary connects, or the volume is writable. */
json_t *site_switching(struct change *change, const struct volume *volume)
{
    (void)volume;
    return change_answer(change, change_run(change, switching_prepare));
}

/* --- asking it -------------------------------------------------------------------------------- */

int site_call(struct site *site, const char *command, const char *verb, json_t *request,
              json_t **ret_reply)
{
    json_auto_t *taken = request;

    field_put(taken, "command", json_string(command));
    field_put(taken, "verb", json_string(verb));
    field_put(taken, "volume", json_string(site->volume));
    json_auto_t *reply = site->login ? geo_program_ask(site->login, taken, 0)
                                     : command_dispatch(taken, site->change->glusterd);
    if (!geo_succeeded(reply) && site->login)
        return refuse(site->change, "On %s: %s", site->host, field_text(reply, "message"));
    if (!geo_succeeded(reply))
        return geo_reply_check(site->change, TAKE(reply));
    if (ret_reply)
        *ret_reply = TAKE(reply);
    return 0;
}

int site_refresh(struct site *site)
{
    site->role = (struct site_role){ .id = "" };
    json_decref(TAKE(site->reply));
    const int ret = site_call(site, GEO_POINT_COMMAND, "role", json_object(), &site->reply);
    if (ret < 0 || site_role_parse(site->reply, &site->role) == 0)
        return ret;
    json_decref(TAKE(site->reply));
    return refuse(site->change, "%s has sent an invalid description of volume %s", site->host,
                  site->volume);
}

/* A session that keeps failing is Active now and then, so its faulty time is added up. */
int site_await_point(struct site *site, const char *session, bool verifies, json_t **ret_answer)
{
    uint32_t id;

    env_random(&id, sizeof(id));
    for (unsigned faulty_ms = 0;; env_sleep(POLL_MS * NS_PER_MS)) {
        json_auto_t *reply = NULL;
        int ret = snapshots_are_ending()
                      ? -ECANCELED
                      : progress_note("%s volume %s", verifies ? "Verifying" : "Sending",
                                      site->volume);
        ret = ret
                  ?: site_call(site, GEO_POINT_COMMAND, "ask",
                               json_pack("{s:s, s:I, s:b}", "name", session, "id",
                                         (json_int_t)id + 1, "verifies", verifies),
                               &reply);
        *ret_answer = json_incref(json_object_get(reply, "answer"));
        if (ret < 0 || *ret_answer)
            return ret;
        const json_t *worker = json_object_get(reply, "worker");
        faulty_ms += field_is(worker, "status", "Active") ? 0 : POLL_MS;
        if (faulty_ms > FAULTY_LIMIT_S * 1000)
            return refuse(site->change, "The session of volume %s is faulty: %s", site->volume,
                          field_text(worker, "error"));
    }
}
