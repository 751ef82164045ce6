/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Each server has its own key for each session. Private keys never leave their server. */
#include "mgmt/features/georep/georep.h"

#include <errno.h>
#include <fcntl.h>

#include "mgmt/command/servers.h"
#include "rpc/georep.h"
#include "rpc/json_fields.h"

enum {
    KEYS_LIMIT_S = 20,
    PUSH_LIMIT_S = 80,
    AGENT_LIMIT_S = 10,
};

/* The words follow env(1), so they may begin with variables. `ssh -G` only reads its options. */
json_t *geo_ssh_warning(const json_t *session)
{
    static const char script[] =
        "set -f; set -- $1 $2; while [ \"${1#*=}\" != \"$1\" ]; do export \"$1\"; shift; done; "
        "program=$(command -v -- \"$1\"); [ -f \"$program\" ] && [ -x \"$program\" ] || "
        "{ echo \"there is no program $1\"; exit 1; }; shift; "
        "[ \"${program##*/}\" != ssh ] || errors=$(\"$program\" -GT \"$@\" localhost 2>&1) || "
        "{ echo \"$errors\" | head -n 1; exit 1; }";
    json_auto_t *config = geo_config(session);
    json_auto_t *words = json_pack("[ssssss]", "/bin/sh", "-c", script, "sh",
                                   field_text(config, "ssh_command"),
                                   field_text(config, "ssh_options"));
    char line[GEO_LINE_SIZE];

    if (geo_program_run(words, "", KEYS_LIMIT_S, line) <= 0)
        return NULL;
    return json_sprintf("Warning: this server cannot connect with these ssh settings: %s", line);
}

/* --- steps ------------------------------------------------------------------------------------ */

static char *file_of(struct glusterd *glusterd, const json_t *request, const char *prefix,
                     const char *suffix)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, field_text(request, "volume"));
    const char *name = field_text(request, "name");

    return volume && *name && *name != '.' && !strchr(name, '/')
               ? geo_session_file(&glusterd->paths, volume, request, prefix, suffix)
               : NULL;
}

/* Takes the reply, and adds what this server has of GlusterFS's session. */
static json_t *import_describe(struct glusterd *glusterd, const json_t *request, json_t *reply)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, field_text(request, "volume"));
    AUTO_FREE char *path = file_of(glusterd, request, "", "gsyncd.conf");
    json_auto_t *taken = reply;
    json_t *values = NULL;
    int ret = volume && path ? geo_import_read(path, &values) : -ENOMEM;

    if (ret != 0)
        return command_error(-1, -ret, "cannot read gsyncd.conf: %s", strerror(-ret));
    field_put(reply, "config", values);
    field_put(reply, "synced",
              json_integer(geo_import_synced_s(config, volume, field_text(request, "imports"))));
    return TAKE(taken);
}

/* Keeps a key that exists. The line gets its public half, or the error. */
static bool key_make(const char *path, char line[GEO_LINE_SIZE])
{
    static const char script[] =
        "umask 077; mkdir -p \"${1%/*}\" && { [ -s \"$1\" ] || { rm -f \"$1\" && "
        "ssh-keygen -q -t ed25519 -N '' -C '' -f \"$1\" && sync \"$1\" \"${1%/*}\"; }; } && "
        "ssh-keygen -y -f \"$1\"";
    json_auto_t *words = json_pack("[sssss]", "/bin/sh", "-c", script, "sh", path);

    snprintf(line, GEO_LINE_SIZE, "no such session");
    return words && geo_program_run(words, "", KEYS_LIMIT_S, line) == 0;
}

json_t *geo_key_here(const json_t *request, void *arg)
{
    AUTO_FREE char *path = file_of(arg, request, GEO_KEY_PREFIX, "");
    char line[GEO_LINE_SIZE];

    if (!key_make(path, line))
        return command_error(-1, EIO, "ssh-keygen failed: %s", line);
    json_t *reply = json_pack("{s:i, s:s}", "ret", 0, "key", line);
    return reply && json_object_get(request, "imports") ? import_describe(arg, request, reply)
                                                        : reply;
}

/* With the session's own key, so the administrator needs no access to the secondary. */
static json_t *agent_ask(struct glusterd *glusterd, const json_t *request, const char *command,
                         const char *success)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, field_text(request, "volume"));
    json_auto_t *settings = volume ? geo_worker_settings(&glusterd->paths, volume,
                                                         json_object_get(request, "session"))
                                   : NULL;
    json_auto_t *words = settings ? geo_ssh_words(settings, field_text(request, "at"), command)
                                  : NULL;
    char line[GEO_LINE_SIZE];

    const int status = geo_program_run(words, field_text(request, "key"), AGENT_LIMIT_S, line);
    if (status != 0 || strcmp(line, success) != 0)
        return command_error(-1, EIO, "%s", *line ? line : "ssh failed");
    return command_ok();
}

json_t *geo_revoke_here(const json_t *request, void *arg)
{
    return agent_ask(arg, request, GEO_REVOKE, GEO_REVOKED);
}

json_t *geo_probe_here(const json_t *request, void *arg)
{
    return agent_ask(arg, request, GEO_PROBE, GEO_PROBED);
}

static bool key_exists(const char *path)
{
    AUTO_FD fd = path ? env_openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0) : -ENOENT;

    return fd >= 0;
}

json_t *geo_vouch_here(const json_t *request, void *arg)
{
    AUTO_FREE char *path = file_of(arg, request, GEO_KEY_PREFIX, "");

    return key_exists(path) ? agent_ask(arg, request, GEO_ADD_KEYS, GEO_KEYS_ADDED)
                            : command_error(-1, ENOKEY, "this server has no key either");
}

json_t *geo_forget_here(const json_t *request, void *arg)
{
    AUTO_FREE char *key = file_of(arg, request, GEO_KEY_PREFIX, "");
    AUTO_FREE char *public = file_of(arg, request, GEO_KEY_PREFIX, ".pub");
    AUTO_FREE char *state = file_of(arg, request, GEO_STATE_PREFIX, "");
    const char *const paths[] = { key, public, command_truth(request, "reset") ? state : NULL };

    for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
        int ret = paths[i] ? env_unlinkat(AT_FDCWD, paths[i], 0) : 0;
        if (ret < 0 && ret != -ENOENT)
            log_warn("mgmt", ret, "cannot remove %s", paths[i]);
    }
    return command_ok();
}

/* --- create ----------------------------------------------------------------------------------- */

int geo_keys_gather(struct change *change, const struct volume *volume, json_t *session,
                    json_t **note, json_t **ret_keys)
{
    const char *imports = field_is_known(session, "imported") ? field_text(session, "id") : NULL;
    json_auto_t *replies = servers_call(change->glusterd, volume,
                                        json_pack("{s:s, s:s, s:s, s:s*}", "command", "geo-key",
                                                  "volume", volume->name, "name",
                                                  field_text(session, "name"), "imports", imports),
                                        env_now_ns() + KEYS_LIMIT_S * NS_PER_S);
    json_auto_t *imported = json_object();
    json_auto_t *keys = replies ? json_string("") : NULL;

    for (size_t i = 0; keys && i < json_array_size(replies); i++) {
        const json_t *reply = json_array_get(replies, i);
        if (command_number(reply, "ret", -1) < 0)
            return refuse(change, "Server %s cannot make its key: %s", field_text(reply, "host"),
                          field_text(reply, "message"));
        json_object_update_missing(imported, json_object_get(reply, "config"));
        if (imports &&
            field_number(reply, "synced") < command_number(session, "adopted", INT64_MAX))
            field_put(session, "adopted", json_integer(MAX(field_number(reply, "synced"), 1)));
        json_auto_t *earlier = keys;
        keys = json_sprintf("%s%s\n", json_string_value(earlier), field_text(reply, "key"));
    }
    *ret_keys = TAKE(keys);
    return *ret_keys && imported ? geo_import_apply(change, session, imported, note) : -ENOMEM;
}

/* With the administrator's own ssh access, which is needed only for this. */
static int keys_push(struct change *change, json_t *session, const char *host, const char *command,
                     const char *keys)
{
    json_auto_t *words = geo_login_words(session, geo_user(session), host, command);
    char line[GEO_LINE_SIZE];

    if (geo_program_run(words, keys, PUSH_LIMIT_S, line) != 0 ||
        strncmp(line, GEO_AUTHORIZED, strlen(GEO_AUTHORIZED)) != 0)
        return refuse(change, "Unable to set up the secondary %s::%s: %s", host,
                      field_text(session, "secondary"), *line ? line : "ssh failed");
    field_put(session, "id", json_string(line + strlen(GEO_AUTHORIZED)));
    return 0;
}

/* What a host may do to the volume. Only the first host makes it a secondary. */
static json_t *mandate_of(const struct change *change, const json_t *session, bool is_first)
{
    if (!is_first)
        return json_string(" again");
    /* A script that runs again after a failover must not overwrite the promoted volume at once. */
    if (command_truth(change->request, "force") && !field_is(session, "state", "Started"))
        return json_string(" force");
    return field_is_known(session, "imported") && *field_text(session, "id")
               ? json_sprintf(" adopt %s", field_text(session, "id"))
               : json_string("");
}

/* Recipes with no-verify, such as Ansible's, copy GlusterFS's common key by themselves, and know
 * nothing of a session's keys. The secondary need not be ready, so a failure is only noted. */
static bool keys_try_push(struct change *change, json_t *session, const char *host,
                          const json_t *command, const json_t *keys, json_t **note)
{
    if (keys_push(change, session, host, json_string_value(command), json_string_value(keys)) == 0)
        return true;
    geo_note_add(note, json_sprintf("Note: %s", change->message ?: "ssh failed"));
    free(TAKE(change->message));
    return false;
}

int geo_keys_set_up(struct change *change, const struct volume *volume, json_t *session,
                    json_t **note)
{
    const char *source = geo_primary_of(volume);
    json_auto_t *keys = NULL, *hosts = geo_hosts(session);
    int ret = hosts ? geo_keys_gather(change, volume, session, note, &keys) : -ENOMEM;

    for (size_t i = 0; ret == 0 && i < json_array_size(hosts); i++) {
        const char *host = json_string_value(json_array_get(hosts, i));
        json_auto_t *mandate = mandate_of(change, session, i == 0);
        json_auto_t *command = json_sprintf("glusterfs " GSYNCD_VERB " authorize %s %s%s%s%s",
                                            field_text(session, "secondary"),
                                            field_text(session, "primary"), source ? " " : "",
                                            source ?: "", json_string_value(mandate) ?: "");
        if (!mandate || !command)
            return -ENOMEM;
        if (command_truth(change->request, "push-pem"))
            ret = keys_push(change, session, host, json_string_value(command),
                            json_string_value(keys));
        else if (!command_truth(change->request, "no-verify") ||
                 !keys_try_push(change, session, host, command, keys, note))
            geo_note_add(note, json_sprintf("Note: run this as %s on %s before starting the "
                                            "session:\n%s <<EOF\n%sEOF",
                                            geo_user(session), host, json_string_value(command),
                                            json_string_value(keys)));
    }
    return ret;
}

/* --- new servers ------------------------------------------------------------------------------ */

/* All servers of the pool are asked: those that have a key may have given up their bricks. */
static bool key_announce(struct glusterd *glusterd, const json_t *request, const char *key)
{
    json_t *session = json_object_get(request, "session");
    json_auto_t *hosts = geo_hosts(session);
    bool is_accepted = false;

    for (size_t i = 0; i < json_array_size(hosts); i++) {
        json_t *step = json_pack("{s:s, s:s, s:s, s:O, s:O, s:s}", "command", "geo-vouch", "volume",
                                 field_text(request, "volume"), "name", field_text(request, "name"),
                                 "session", session, "at", json_array_get(hosts, i), "key", key);
        json_auto_t *replies = servers_call(glusterd, NULL, step,
                                            env_now_ns() + KEYS_LIMIT_S * NS_PER_S);
        for (size_t j = 0; j < json_array_size(replies); j++)
            is_accepted |= command_number(json_array_get(replies, j), "ret", -1) == 0;
    }
    return is_accepted;
}

/* The key gets its name only when the secondary has it, so an interrupted attempt is repeated. */
json_t *geo_enroll(const json_t *request, void *arg)
{
    AUTO_FREE char *path = file_of(arg, request, GEO_KEY_PREFIX, "");
    AUTO_FREE char *draft = file_of(arg, request, GEO_KEY_PREFIX, ".new");
    char line[GEO_LINE_SIZE] = "no such session";

    if (key_exists(path))
        return command_ok();
    if (!path || !key_make(draft, line))
        return command_error(-1, ENOKEY, "ssh-keygen failed: %s", line);
    if (!key_announce(arg, request, line))
        return command_error(-1, ENOKEY, "no other server could give one to the secondary");
    const int ret = key_exists(path) ? 0 : env_renameat2(AT_FDCWD, draft, AT_FDCWD, path, 0);
    return ret < 0 ? command_error(-1, ENOKEY, "%s", strerror(-ret)) : command_ok();
}

/* --- probe and delete ------------------------------------------------------------------------- */

/* The oldest brick's server is the likeliest to have a key. */
static const gfid_t *key_holder(struct glusterd *glusterd, const struct volume *volume)
{
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (server_is_connected(glusterd, &volume->bricks[i].node))
            return &volume->bricks[i].node;
    return &volume->bricks[0].node;
}

json_t *geo_keys_probe(struct glusterd *glusterd, const struct volume *volume,
                       const json_t *session)
{
    return server_call(glusterd, key_holder(glusterd, volume),
                       json_pack("{s:s, s:s, s:O, s:s}", "command", "geo-probe", "volume",
                                 volume->name, "session", session, "at",
                                 field_text(session, "host")),
                       env_now_ns() + KEYS_LIMIT_S * NS_PER_S);
}

void geo_keys_revoke(const struct change *change, const json_t *session, json_t **note)
{
    json_auto_t *hosts = geo_hosts(session);

    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const char *host = json_string_value(json_array_get(hosts, i));
        json_auto_t *reply = server_call(change->glusterd,
                                         key_holder(change->glusterd, change->volume),
                                         json_pack("{s:s, s:s, s:O, s:s}", "command", "geo-revoke",
                                                   "volume", change->name, "session", session, "at",
                                                   host),
                                         env_now_ns() + KEYS_LIMIT_S * NS_PER_S);
        if (command_number(reply, "ret", -1) < 0)
            geo_note_add(note, json_sprintf("Note: %s may still accept the session's keys (%s). "
                                            "Run this there as %s:\nglusterfs " GEO_REVOKE " %s %s",
                                            host, field_text(reply, "message"), geo_user(session),
                                            field_text(session, "secondary"),
                                            field_text(session, "primary")));
    }
}
