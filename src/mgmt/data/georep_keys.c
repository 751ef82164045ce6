/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Each server has its own key for each session. Private keys never leave their server. */
#include "mgmt/data/georep.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "core/pidfd.h"
#include "core/process.h"
#include "mgmt/commands/servers.h"
#include "rpc/georep.h"
#include "rpc/json_fields.h"

enum {
    KEYS_LIMIT_S = 20,
    PROGRAM_LIMIT_S = 80,
    OUTPUT_SIZE = 1024,
};

/* Returns the exit status, and the last line of the output. */
static int program_run(const char *const *words, const char *input, char line[OUTPUT_SIZE])
{
    AUTO_FD in = memfd_create("input", MFD_CLOEXEC);
    AUTO_FD out = memfd_create("output", MFD_CLOEXEC);
    struct process_program program = { .input = in, .output = out, .leads_session = true };
    int status = 0;
    pid_t pid;

    *line = '\0';
    memcpy(&program.words, &words, sizeof(words));
    if (in < 0 || out < 0 || pwrite(in, input, strlen(input), 0) != (ssize_t)strlen(input))
        return -ENOMEM;
    int ret = process_spawn(&program, &pid);
    if (ret < 0)
        return ret;
    AUTO_FD pidfd = pidfd_open(pid, 0);
    if (pidfd < 0 || env_poll(pidfd, POLLIN, env_now_ns() + PROGRAM_LIMIT_S * NS_PER_S) < 0)
        kill(-pid, SIGKILL);
    ret = waitpid(pid, &status, 0) == pid ? status : -ECHILD;
    ssize_t length = pread(out, line, OUTPUT_SIZE - 1,
                           MAX(lseek(out, 0, SEEK_END) - OUTPUT_SIZE + 1, 0));
    for (line[MAX(length, 0)] = '\0'; length > 0 && strchr("\r\n", line[length - 1]);)
        line[--length] = '\0';
    const char *last = strrchr(line, '\n');
    if (last)
        memmove(line, last + 1, strlen(last));
    for (char *at = line; *at; at++)
        *at = *at < ' ' || *at > '~' ? '?' : *at;
    return ret;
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

json_t *geo_key_here(const json_t *request, void *arg)
{
    static const char script[] =
        "umask 077; mkdir -p \"${1%/*}\" && { [ -s \"$1\" ] || { rm -f \"$1\" && "
        "ssh-keygen -q -t ed25519 -N '' -C '' -f \"$1\" && sync \"$1\" \"${1%/*}\"; }; } && "
        "ssh-keygen -y -f \"$1\"";
    AUTO_FREE char *path = file_of(arg, request, GEO_KEY_PREFIX, "");
    const char *const words[] = { "/bin/sh", "-c", script, "sh", path, NULL };
    char line[OUTPUT_SIZE] = "no such session";

    if (!path || program_run(words, "", line) != 0)
        return command_error(-1, EIO, "ssh-keygen failed: %s", line);
    return json_pack("{s:i, s:s}", "ret", 0, "key", line);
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

static int keys_gather(struct change *change, const struct volume *volume, const json_t *session,
                       json_t **ret_keys)
{
    json_auto_t *replies = servers_call(change->glusterd, volume,
                                        json_pack("{s:s, s:s, s:s}", "command", "geo-key", "volume",
                                                  volume->name, "name",
                                                  field_text(session, "name")),
                                        env_now_ns() + KEYS_LIMIT_S * NS_PER_S);
    json_auto_t *keys = replies ? json_string("") : NULL;

    for (size_t i = 0; keys && i < json_array_size(replies); i++) {
        const json_t *reply = json_array_get(replies, i);
        if (command_number(reply, "ret", -1) < 0)
            return refuse(change, "Server %s cannot make its key: %s", field_text(reply, "host"),
                          field_text(reply, "message"));
        json_auto_t *earlier = keys;
        keys = json_sprintf("%s%s\n", json_string_value(earlier), field_text(reply, "key"));
    }
    *ret_keys = TAKE(keys);
    return *ret_keys ? 0 : -ENOMEM;
}

/* With the administrator's own ssh access, which is needed only for this. */
static int keys_push(struct change *change, json_t *session, const char *command, const char *keys)
{
    json_auto_t *config = geo_config(session);
    json_auto_t *remote = json_sprintf("env PATH=\"$PATH\":/usr/sbin:/usr/local/sbin %s", command);
    const char *const words[] = { "/usr/bin/env",
                                  "ssh",
                                  "-T",
                                  "-oBatchMode=yes",
                                  "-oStrictHostKeyChecking=accept-new",
                                  "-oConnectTimeout=20",
                                  "-p",
                                  field_text(config, "ssh_port"),
                                  "-l",
                                  "root",
                                  "--",
                                  field_text(session, "host"),
                                  json_string_value(remote),
                                  NULL };
    char line[OUTPUT_SIZE] = "";

    if (!remote || program_run(words, keys, line) != 0 ||
        strncmp(line, GEO_AUTHORIZED, strlen(GEO_AUTHORIZED)) != 0)
        return refuse(change, "Unable to set up the secondary %s::%s: %s",
                      field_text(session, "host"), field_text(session, "secondary"),
                      *line ? line : "ssh failed");
    field_put(session, "id", json_string(line + strlen(GEO_AUTHORIZED)));
    return 0;
}

int geo_keys_set_up(struct change *change, const struct volume *volume, json_t *session,
                    json_t **ret_note)
{
    const char *source = geo_primary_of(volume);
    /* A script that runs again after a failover must not overwrite the promoted volume at once. */
    const bool may_overwrite = command_truth(change->request, "force") &&
                               !field_is(session, "state", "Started");
    json_auto_t *keys = NULL;
    json_auto_t *command = json_sprintf("glusterfs " GSYNCD_VERB " authorize %s %s%s%s%s",
                                        field_text(session, "secondary"),
                                        field_text(session, "primary"), source ? " " : "",
                                        source ?: "", may_overwrite ? " force" : "");
    int ret = command ? keys_gather(change, volume, session, &keys) : -ENOMEM;

    if (ret != 0)
        return ret;
    if (command_truth(change->request, "push-pem"))
        return keys_push(change, session, json_string_value(command), json_string_value(keys));
    *ret_note = json_sprintf(
        "Note: run this as root on %s before starting the session:\n%s <<EOF\n%sEOF",
        field_text(session, "host"), json_string_value(command), json_string_value(keys));
    return 0;
}
