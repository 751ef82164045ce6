/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/georep/georep.h"

#include <errno.h>
#include <limits.h>

#include "core/nearest.h"
#include "core/quantity.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/records/secure.h"
#include "mgmt/config/topology.h"
#include "mgmt/features/georep/points/points.h"
#include "rpc/georep.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

#define LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
#define HOST_LETTERS LETTERS "._:-"

enum {
    LINE_SIZE = 24,
    VALUE_LENGTH_MAX = 250,
    DURATION_S_MAX = 365 * 86400,
};

static const char *line_of(long long slot, char line[LINE_SIZE])
{
    snprintf(line, LINE_SIZE, "mortar-geo-%lld", slot);
    return line;
}

static bool is_plain(const char *text, const char *allowed)
{
    return *text && *text != '-' && !text[strspn(text, allowed)];
}

bool geo_session_is_plain(const json_t *session)
{
    return is_plain(field_text(session, "host"), HOST_LETTERS) &&
           is_plain(field_text(session, "secondary"), LETTERS "_-") &&
           is_plain(geo_user(session), LETTERS "._-") && strlen(geo_user(session)) < LOGIN_NAME_MAX;
}

void geo_note_add(json_t **note, json_t *line)
{
    json_auto_t *earlier = *note, *taken = line;

    *note = earlier && line
                ? json_sprintf("%s\n%s", json_string_value(earlier), json_string_value(line))
                : json_incref(earlier ?: line);
}

json_t *geo_session_name(const struct volume *volume, const json_t *session)
{
    return json_sprintf("%s_%s_%s", volume->name, field_text(session, "host"),
                        field_text(session, "secondary"));
}

static void imported_add(json_t *sessions, const struct volume *volume)
{
    char id[UUID_TEXT_SIZE];

    for (unsigned i = 0; i < volume->others.count; i++) {
        json_t *session = geo_import_line(volume->others.pairs[i].key,
                                          volume->others.pairs[i].value);
        if (!session)
            continue;
        field_put(session, "primary", json_string(gfid_format(&volume->id, id)));
        field_put(session, "name", geo_session_name(volume, session));
        json_array_append_new(sessions, session);
    }
}

/* A clone has its origin's lines. A restored snapshot must not reach the secondary unasked. */
json_t *geo_sessions(const struct volume *volume)
{
    json_t *sessions = json_array();
    char line[LINE_SIZE], id[UUID_TEXT_SIZE];

    for (unsigned slot = 0; volume && slot < GEO_SESSIONS_MAX; slot++) {
        const char *text = option_set_get(&volume->others, line_of(slot, line));
        json_auto_t *session = NULL;
        if (!text || command_parse(text, strlen(text), &session) < 0 ||
            !field_is(session, "primary", gfid_format(&volume->id, id)))
            continue;
        if (field_number(session, "epoch") != volume_restored_epoch(volume))
            field_put(session, "state", json_string("Stopped"));
        field_put(session, "slot", json_integer(slot));
        field_put(session, "name", geo_session_name(volume, session));
        json_array_append(sessions, session);
    }
    if (volume)
        imported_add(sessions, volume);
    return sessions;
}

json_t *geo_session_named(const struct volume *volume, const char *name)
{
    json_auto_t *sessions = geo_sessions(volume);

    for (size_t i = 0; i < json_array_size(sessions); i++)
        if (field_is(json_array_get(sessions, i), "name", name))
            return json_incref(json_array_get(sessions, i));
    return NULL;
}

bool geo_has_sessions(const struct volume *volume)
{
    json_auto_t *sessions = geo_sessions(volume);

    return json_array_size(sessions) > 0;
}

bool geo_has_started_session(const struct volume *volume)
{
    json_auto_t *sessions = geo_sessions(volume);

    for (size_t i = 0; i < json_array_size(sessions); i++)
        if (field_is(json_array_get(sessions, i), "state", "Started"))
            return true;
    return false;
}

int geo_session_store(struct volume *volume, const json_t *session)
{
    json_auto_t *stored = json_deep_copy(session);
    char line[LINE_SIZE];

    option_set_drop(&volume->others, field_text(session, "imported"));
    json_object_del(stored, "imported");
    json_object_del(stored, "slot");
    json_object_del(stored, "name");
    field_put(stored, "epoch", json_integer(volume_restored_epoch(volume)));
    AUTO_FREE char *text = json_dumps(stored, JSON_COMPACT | JSON_SORT_KEYS);
    return text
               ? option_set_put(&volume->others, line_of(field_number(session, "slot"), line), text)
               : -ENOMEM;
}

void geo_session_drop(struct volume *volume, const json_t *session)
{
    char line[LINE_SIZE];

    option_set_drop(&volume->others, command_text(session, "imported",
                                                  line_of(field_number(session, "slot"), line)));
}

char *geo_session_file(const struct paths *paths, const struct volume *volume,
                       const json_t *session, const char *prefix, const char *suffix)
{
    char *path, id[UUID_TEXT_SIZE];

    return asprintf(&path, "%s/" GEO_DIR "/%s/%s%s%s", paths->work_dir, field_text(session, "name"),
                    prefix, *prefix ? gfid_format(&volume->id, id) : "", suffix) < 0
               ? NULL
               : path;
}

/* --- settings --------------------------------------------------------------------------------- */

enum key_type {
    KEY_TEXT,
    KEY_BOOL,
    KEY_NUMBER,
    KEY_RATE, /* in KiB per second */
    KEY_TIME,
    KEY_DURATION, /* in seconds */
    KEY_INTERVAL, /* a duration, or GEO_AUTO_INTERVAL */
    KEY_HOSTS,
    KEY_IGNORED,
};

static const struct key {
    const char *name, *fallback;
    enum key_type type;
    int64_t min, max;
} keys[] = {
    { "allow_deletes", "0", KEY_TIME, 0, INT64_MAX },
    { "bandwidth_limit", "0", KEY_RATE, 0, INT32_MAX },
    { "checkpoint", "0", KEY_TIME, 0, INT64_MAX },
    { "gfid_conflict_resolution", "true", KEY_IGNORED, 0, 0 },
    { "ignore_deletes", "false", KEY_BOOL, 0, 0 },
    { "log_level", "INFO", KEY_IGNORED, 0, 0 },
    { "max_lag", "900", KEY_DURATION, 1, DURATION_S_MAX },
    { "other_hosts", "", KEY_HOSTS, 0, 0 },
    { "point_interval", "0", KEY_INTERVAL, 0, DURATION_S_MAX },
    { "remote_gsyncd", "", KEY_IGNORED, 0, 0 },
    { "rsync_options", "", KEY_IGNORED, 0, 0 },
    { "special_sync_mode", "", KEY_IGNORED, 0, 0 },
    { "ssh_command", "ssh", KEY_TEXT, 1, 0 },
    { "ssh_options", "", KEY_TEXT, 0, 0 },
    { "ssh_port", "22", KEY_NUMBER, 1, UINT16_MAX },
    { "sync_acls", "true", KEY_BOOL, 0, 0 },
    { "sync_jobs", "3", KEY_IGNORED, 0, 0 },
    { "sync_method", "rsync", KEY_IGNORED, 0, 0 },
    { "sync_xattrs", "true", KEY_BOOL, 0, 0 },
    { "use_meta_volume", "false", KEY_IGNORED, 0, 0 },
};

/* Further keys of GlusterFS. They have no effect, and are listed only once they are set. */
static const char *const foreign_keys[] = {
    "access_mount",
    "allow_network",
    "change_detector",
    "change_interval",
    "changelog_archive_format",
    "changelog_batch_size",
    "changelog_log_file",
    "changelog_log_level",
    "cli_log_file",
    "cli_log_level",
    "connection_timeout",
    "gluster_command_dir",
    "gluster_log_file",
    "gluster_log_level",
    "gluster_params",
    "isolated_secondaries",
    "isolated_slaves",
    "log_file",
    "log_rsync_performance",
    "max_rsync_retries",
    "meta_volume_mnt",
    "replica_failover_interval",
    "rsync_command",
    "rsync_opt_existing",
    "rsync_opt_ignore_missing_args",
    "rsync_ssh_options",
    "ssh_options_tar",
    "tar_command",
    "timeout",
    "use_rsync_xattrs",
    "use_tarssh",
    "volume_id",
    "working_dir",
};

static const char *without_prefix(const char *name, const char *prefix)
{
    return strncmp(name, prefix, strlen(prefix)) == 0 ? name + strlen(prefix) : name;
}

static const struct key *key_find(const char *name)
{
    static const struct key foreign = { .type = KEY_IGNORED };
    const char *base = without_prefix(without_prefix(name, "secondary_"), "slave_");

    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        if (strcmp(keys[i].name, name) == 0)
            return &keys[i];
    for (size_t i = 0; i < ARRAY_SIZE(foreign_keys); i++)
        if (strcmp(foreign_keys[i], base) == 0)
            return &foreign;
    return strcmp(base, "log_level") == 0 ? &foreign : NULL;
}

json_t *geo_config_shown(const struct paths *paths, const char *volume, const json_t *session,
                         const char *asked)
{
    static const char *const logs[] = { "log_file", "gluster_log_file", "changelog_log_file" };
    json_t *config = geo_config(session);

    json_object_update_missing(config, json_object_get(session, "config"));
    if (asked && key_find(asked) && !json_object_get(config, asked))
        field_put(config, asked, json_string(""));
    for (size_t i = 0; i < ARRAY_SIZE(logs); i++)
        field_put(config, logs[i], json_sprintf("%s/%s-gsyncd.log", paths->log_dir, volume));
    return config;
}

json_t *geo_config_hint(const char *name)
{
    struct nearest nearest = { .typed = name };

    if (key_find(name))
        return NULL;
    for (size_t i = 0; i < ARRAY_SIZE(foreign_keys); i++)
        nearest_offer(&nearest, foreign_keys[i], strlen(foreign_keys[i]));
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        nearest_offer(&nearest, keys[i].name, strlen(keys[i].name));
    return nearest.name[0] ? json_sprintf("did you mean %s?", nearest.name)
                           : json_string("'config' without a key lists the keys.");
}

json_t *geo_config(const json_t *session)
{
    json_t *config = json_object();

    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        field_put(config, keys[i].name,
                  json_string(command_text(json_object_get(session, "config"), keys[i].name,
                                           keys[i].fallback)));
    return config;
}

int64_t geo_config_number(const json_t *session, const char *key)
{
    json_auto_t *config = geo_config(session);

    return strtoll(field_text(config, key), NULL, 10);
}

/* A secondary that keeps deleted files equals no snapshot. */
int64_t geo_point_interval(const json_t *session)
{
    const json_t *config = json_object_get(session, "config");

    if (field_is(config, "ignore_deletes", "true"))
        return 0;
    return field_is(config, "point_interval", GEO_AUTO_INTERVAL)
               ? GEO_AUTO_INTERVAL_S
               : geo_config_number(session, "point_interval");
}

static bool is_host_list(const char *text)
{
    unsigned count = 2;

    for (const char *at = text; (at = strchr(at, ',')) != NULL; at++, count++)
        if (!is_plain(at + 1, HOST_LETTERS ",") || at == text || at[1] == ',')
            return false;
    return is_plain(text, HOST_LETTERS ",") && count <= GEO_HOSTS_MAX;
}

/* A size with a unit, which may end in "/s". It is rounded up, because 0 means no limit. */
static int rate_parse(const char *text, int64_t *ret_kib)
{
    const char *slash = strchrnul(text, '/');
    AUTO_FREE char *size = strndup(text, (size_t)(slash - text));
    uint64_t bytes;

    if (!size || (*slash && strcmp(slash, "/s") != 0) || !size[strspn(size, "0123456789.eE ")] ||
        quantity_size(size, &bytes) < 0)
        return -EINVAL;
    *ret_kib = (int64_t)((bytes + 1023) / 1024);
    return 0;
}

static int number_parse(const struct key *key, const char *text, int64_t *ret_number)
{
    *ret_number = env_wallclock().tv_sec;
    if (option_parse_int(text, ret_number) == 0)
        return 0;
    if (key->type == KEY_DURATION || key->type == KEY_INTERVAL)
        return quantity_duration_in(text, NS_PER_S, (uint64_t *)ret_number);
    if (key->type == KEY_TIME)
        return strcasecmp(text, "now") == 0 ? 0 : quantity_date(text, ZONE_LOCAL, ret_number);
    return key->type == KEY_RATE ? rate_parse(text, ret_number) : -EINVAL;
}

/* NULL: it is not valid. */
static json_t *value_of(const struct key *key, const char *text)
{
    int64_t number;
    bool is_on;

    if (key->type == KEY_HOSTS && !is_host_list(text))
        return NULL;
    if (key->type == KEY_INTERVAL && strcmp(text, GEO_AUTO_INTERVAL) == 0)
        return json_string(text);
    if (key->type == KEY_BOOL)
        return option_parse_bool(text, &is_on) < 0 ? NULL : json_string(is_on ? "true" : "false");
    if (key->type == KEY_NUMBER || key->type == KEY_RATE || key->type == KEY_TIME ||
        key->type == KEY_DURATION || key->type == KEY_INTERVAL)
        return number_parse(key, text, &number) == 0 && number >= key->min && number <= key->max
                   ? json_sprintf("%lld", (long long)number)
                   : NULL;
    for (const char *at = text; *at; at++)
        if (*at < ' ' || *at > '~' || at - text == VALUE_LENGTH_MAX)
            return NULL;
    return (int64_t)strlen(text) < key->min ? NULL : json_string(text);
}

json_t *geo_config_expected(const char *name)
{
    const struct key *key = key_find(name);

    switch (key ? key->type : KEY_TEXT) {
    case KEY_BOOL:
        return json_string("true or false");
    case KEY_NUMBER:
        return json_sprintf("a number from %lld to %lld", (long long)key->min, (long long)key->max);
    case KEY_TIME:
        return json_string("`now`, or seconds since 1970, or " DATE_FORMS);
    case KEY_DURATION:
        return json_string(DURATION_FORMS ", from 1s to 365d");
    case KEY_INTERVAL:
        return json_string(GEO_AUTO_INTERVAL ", 0 for no recovery points, or " DURATION_FORMS);
    case KEY_RATE:
        return json_string("a number of KiB per second, or a size such as 512K or 10MB/s");
    case KEY_HOSTS:
        return json_sprintf("up to %d host names, separated by commas", GEO_HOSTS_MAX - 1);
    default:
        return json_sprintf("%d to %d printable ASCII characters", key ? (int)key->min : 0,
                            VALUE_LENGTH_MAX);
    }
}

json_t *geo_config_quantity(const char *name, const char *text)
{
    const struct key *key = key_find(name);
    int64_t number;

    if (!key || number_parse(key, text, &number) < 0 || number < key->min || number > key->max)
        return NULL;
    if (key->type == KEY_RATE)
        return json_pack("{s:s+}", name, human_bytes(number * 1024).text, "/s");
    if (key->type == KEY_DURATION || key->type == KEY_INTERVAL)
        return json_pack("{s:s}", name, human_duration((uint64_t)number * NS_PER_S).text);
    return NULL;
}

int geo_config_set(json_t *session, const char *name, const char *text)
{
    json_t *config = json_object_get(session, "config");
    const struct key *key = key_find(name);

    if (!key)
        return -ENOENT;
    if (!text)
        json_object_del(config, name);
    else if (json_object_set_new(config, name, value_of(key, text)) < 0)
        return -EINVAL;
    return text && key->type == KEY_IGNORED;
}

/* --- for gsyncd ------------------------------------------------------------------------------- */

bool geo_service_is_wanted(const struct config *config, const struct volume *volume)
{
    return volume->status == VOLUME_STARTED && server_has_brick(&config->node, volume) &&
           geo_has_started_session(volume);
}

/* A change of these makes the worker connect again. */
json_t *geo_worker_settings(const struct paths *paths, const struct volume *volume,
                            const json_t *session)
{
    AUTO_FREE char *key = geo_session_file(paths, volume, session, GEO_KEY_PREFIX, "");
    AUTO_FREE char *state = geo_session_file(paths, volume, session, GEO_STATE_PREFIX, "");
    json_t *settings = json_deep_copy(session), *config = geo_config(session);

    json_object_del(config, "checkpoint");
    json_object_del(settings, "points");
    field_put(settings, "interval", json_integer(geo_point_interval(session)));
    field_put(settings, "max-lag", json_integer(geo_config_number(session, "max_lag")));
    json_object_set_new(settings, "base", geo_line_get(volume, GEO_BASE_LINE));
    field_put(settings, "config", config);
    field_put(settings, "key-file", json_string(key));
    field_put(settings, "state-file", json_string(state));
    field_put(settings, "lock", json_sprintf("gsyncd-%lld", field_number(session, "slot")));
    field_put(settings, "promoted", json_boolean(geo_promoted_s(volume)));
    field_put(settings, "alike",
              json_integer(geo_promoted_s(volume) ? 0 : field_number(session, "adopted")));
    return settings;
}

static json_t *worker_session(const struct paths *paths, const struct volume *volume,
                              const json_t *session)
{
    const char *checkpoint = field_text(json_object_get(session, "config"), "checkpoint");

    return json_pack("{s:o, s:I}", "settings", geo_worker_settings(paths, volume, session),
                     "checkpoint", (json_int_t)strtoll(checkpoint, NULL, 10));
}

/* Each server with a brick runs one. */
static unsigned workers_count(const struct config *config, const struct volume *volume)
{
    unsigned count = 0;

    for (unsigned i = 0; volume && i < config->members.count; i++)
        count += server_has_brick(&config->members.list[i].node, volume);
    return count;
}

json_t *geo_settings(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, field_text(request, "volume"));
    json_auto_t *sessions = geo_sessions(volume);
    json_t *answer = command_ok(), *started = json_object();

    for (size_t i = 0; i < json_array_size(sessions); i++) {
        const json_t *session = json_array_get(sessions, i);
        if (field_is(session, "state", "Started"))
            field_put(started, field_text(session, "name"),
                      worker_session(&glusterd->paths, volume, session));
    }
    field_put(answer, "sessions", started);
    field_put(answer, "workers", json_integer(workers_count(config, volume)));
    field_put(answer, "open", json_boolean(volume && volume_is_open(config, volume)));
    field_put(answer, "promotion", geo_promotion(volume));
    field_put(answer, "promotion-token", json_integer(geo_promotion_token(volume)));
    field_put(answer, "grant", json_integer(geo_grant(volume, field_text(request, "primary"))));
    return answer;
}
