/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The two programs that ssh starts on the secondary. */
#include "georep/gsyncd.h"

#include <fcntl.h>
#include <pwd.h>
#include <sys/stat.h>

#include "core/env.h"
#include "core/paths.h"
#include "core/process.h"
#include "georep/agent.h"
#include "journal/client.h"
#include "rpc/georep.h"
#include "rpc/json_fields.h"

#define KEY_TYPE "ssh-ed25519 "
#define LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

enum {
    KEY_LENGTH = 68, /* in base64 */
    SILENCE_S = 120,
    ENDING_S = 90,
};

struct secondary {
    struct volume_client client;
    const char *primary, *source;
    bool forces;
    json_t *keys;
    struct link link;
    struct agent agent;
};

static printf_like(1, 2) int fail(const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fputc('\n', stderr);
    return 1;
}

static json_t *verb_ask(const struct secondary *secondary, const char *command, const char *verb)
{
    return glusterd_ask(GLUSTERD_SOCKET,
                        json_pack("{s:s, s:s, s:s, s:s, s:s*}", "command", command, "verb", verb,
                                  "volume", secondary->client.volume, "primary", secondary->primary,
                                  "source", secondary->source));
}

static int64_t grant_ask(void *secondary)
{
    json_auto_t *reply = verb_ask(secondary, "geo-settings", "");

    return command_number(reply, "ret", -1) < 0 ? -ENOTCONN : field_number(reply, "grant");
}

/* --- the agent -------------------------------------------------------------------------------- */

/* sshd may not notice for hours that the primary has gone. */
static void silence_watch(void *arg)
{
    const struct link *link = arg;

    while (env_now_ns() - link->heard_ns < SILENCE_S * NS_PER_S)
        env_sleep(NS_PER_S);
    _exit(1);
}

static int agent_serve(struct secondary *secondary)
{
    char error[CLIENT_ERROR_SIZE];
    const int64_t grant = grant_ask(secondary);
    static struct fgroup watcher;

    if (grant <= 0)
        return fail(grant < 0 ? "The secondary's glusterd does not respond for volume %s"
                              : "Volume %s is not a secondary of this volume",
                    secondary->client.volume);
    if (volume_client_open(&secondary->client, error) < 0)
        return fail("%s", error);
    if (fcntl(STDIN_FILENO, F_SETFL, O_NONBLOCK) < 0 ||
        fcntl(STDOUT_FILENO, F_SETFL, O_NONBLOCK) < 0)
        return fail("Cannot use the standard streams: %s", strerror(errno));
    link_init(&secondary->link, STDIN_FILENO, STDOUT_FILENO);
    fgroup_init(&watcher, 0);
    if (fgroup_start(&watcher, "silence", silence_watch, &secondary->link) < 0)
        return fail("Out of memory");
    secondary->agent.graph = secondary->client.graph;
    secondary->agent.link = &secondary->link;
    secondary->agent.grant = grant_ask;
    secondary->agent.grant_arg = secondary;
    agent_run(&secondary->agent);
    return 0;
}

static void agent_fiber(void *arg)
{
    _exit(agent_serve(arg));
}

/* --- authorizing ------------------------------------------------------------------------------ */

/* Only the key itself is taken from a line, so that no line can bring options. NULL: bad input. */
static json_t *keys_read(FILE *in)
{
    json_auto_t *keys = json_array();
    const size_t type_length = strlen(KEY_TYPE);
    char line[512];

    while (fgets(line, sizeof(line), in))
        if (strncmp(line, KEY_TYPE, type_length) != 0 ||
            strspn(line + type_length, LETTERS "+/") != KEY_LENGTH ||
            json_array_append_new(keys, json_stringn(line, type_length + KEY_LENGTH)) < 0)
            return NULL;
    return json_array_size(keys) > 0 ? TAKE(keys) : NULL;
}

static int key_append(FILE *file, const char *wanted)
{
    AUTO_FREE char *line = NULL;
    bool has_ended = true;
    size_t size = 0;

    rewind(file);
    for (ssize_t length; (length = getline(&line, &size, file)) > 0;) {
        if (strcmp(line, wanted) == 0)
            return 0;
        has_ended = line[length - 1] == '\n';
    }
    return ferror(file) || fprintf(file, "%s%s", has_ended ? "" : "\n", wanted) < 0 ||
                   fflush(file) != 0 || fsync(fileno(file)) < 0
               ? -errno
               : 0;
}

static int keys_install(const struct secondary *secondary)
{
    const struct passwd *user = getpwuid(geteuid());
    AUTO_FREE char *program = realpath("/proc/self/exe", NULL);
    char path[PATH_MAX], line[2 * PATH_MAX];
    int ret = 0;

    if (!user || !program || program[strspn(program, LETTERS "/._+-")])
        return fail("Cannot find the home directory, or a plain path of this program");
    snprintf(path, sizeof(path), "%s/.ssh", user->pw_dir);
    (void)mkdir(path, 0700); /* opening the file reports a failure */
    snprintf(path, sizeof(path), "%s/.ssh/authorized_keys", user->pw_dir);
    FILE *file = fopen(path, "a+e");
    for (size_t i = 0; file && ret == 0 && i < json_array_size(secondary->keys); i++) {
        snprintf(line, sizeof(line), "restrict,command=\"%s " GSYNCD_VERB " agent %s %s\" %s\n",
                 program, secondary->client.volume, secondary->primary,
                 json_string_value(json_array_get(secondary->keys, i)));
        ret = key_append(file, line);
    }
    if (!file || fclose(file) != 0)
        ret = -errno;
    return ret < 0 ? fail("Cannot write %s: %s", path, strerror(-ret)) : 0;
}

static int emptiness_check(struct secondary *secondary)
{
    char error[CLIENT_ERROR_SIZE];
    const char *name = secondary->client.volume;

    if (volume_client_open(&secondary->client, error) < 0)
        return fail("%s", error);
    int ret = agent_volume_is_empty(secondary->client.graph);
    if (ret < 0)
        return fail("Cannot list volume %s: %s", name, strerror(-ret));
    return ret ? 0
               : fail("Volume %s is not empty. With force, for a session that is not "
                      "running, whatever differs from the primary is overwritten or deleted",
                      name);
}

static int authorize(struct secondary *secondary)
{
    json_auto_t *checked = verb_ask(secondary, "geo-replication", "check");

    if (command_number(checked, "ret", -1) < 0)
        return fail("%s", field_text(checked, "message"));
    if (!secondary->forces && grant_ask(secondary) <= 0) {
        if (command_truth(checked, "is-secondary"))
            return fail("Volume %s is the secondary of another volume. Use force to take it over",
                        secondary->client.volume);
        if (emptiness_check(secondary) != 0)
            return 1;
    }
    if (keys_install(secondary) != 0)
        return 1;
    json_auto_t *allowed = verb_ask(secondary, "geo-replication", "allow");
    if (command_number(allowed, "ret", -1) < 0)
        return fail("%s", field_text(allowed, "message"));
    printf(GEO_AUTHORIZED "%s\n", field_text(checked, "id"));
    return fflush(stdout) != 0;
}

static void authorize_fiber(void *arg)
{
    _exit(authorize(arg));
}

/* --- the command line ------------------------------------------------------------------------- */

static bool secondary_parse(struct secondary *secondary, int argc, char **argv)
{
    gfid_t source;

    if (argc < 4 || !*argv[2] || strlen(argv[2]) > NAME_MAX ||
        argv[2][strspn(argv[2], LETTERS "_-")] ||
        gfid_parse(argv[3], &secondary->agent.primary) < 0)
        return false;
    secondary->client = (struct volume_client){ .volume = argv[2],
                                                .kind = "gsyncd",
                                                .socket = GLUSTERD_SOCKET };
    secondary->primary = argv[3];
    for (int i = 4; i < argc; i++)
        if (strcmp(argv[i], "force") == 0)
            secondary->forces = true;
        else if (gfid_parse(argv[i], &source) == 0)
            secondary->source = argv[i];
        else
            return false;
    return true;
}

int gsyncd_main(int argc, char **argv)
{
    static struct secondary secondary;
    const bool authorizes = argc > 1 && strcmp(argv[1], "authorize") == 0;
    const struct log_config log = { .path = LOG_DIR "/gsyncd-agent.log", .level = LOG_WARNING };

    if (argc > 1 && argv[1][0] == '-')
        return worker_main(argc, argv);
    if (!secondary_parse(&secondary, argc, argv) || (!authorizes && strcmp(argv[1], "agent") != 0))
        return fail("Usage: glusterfs gsyncd authorize VOLUME PRIMARY-ID [force] <KEYS");
    if (authorizes && !(secondary.keys = keys_read(stdin)))
        return fail("The input must be ssh-ed25519 public keys, one on each line");
    if (authorizes)
        process_end_within(ENDING_S);
    process_prepare("gsyncd");
    umask(077);
    log_fix_level(log_open(&log) < 0 ? LOG_NONE : log.level);
    if (env_init(NULL, 0) < 0 ||
        lanes_run(authorizes ? authorize_fiber : agent_fiber, &secondary) < 0)
        return fail("gsyncd cannot start its event loop");
    return 1;
}
