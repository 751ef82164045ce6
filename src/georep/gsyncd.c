/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The programs that ssh starts on the secondary. */
#include "georep/gsyncd.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>

#include "core/env.h"
#include "core/paths.h"
#include "core/process.h"
#include "georep/points/tools.h"
#include "georep/secondary/agent.h"
#include "georep/secondary/keys.h"
#include "journal/client.h"
#include "rpc/georep.h"

enum {
    SILENCE_S = 120,
    ENDING_S = 90,
};

struct secondary {
    struct volume_client client;
    const char *primary, *source;
    const char *adopted; /* the id that the volume had in GlusterFS's session */
    bool forces, only_adds_keys;
    json_t *keys;
    struct link link;
    struct agent agent;
};

static json_t *verb_ask(const struct secondary *secondary, const char *command, const char *verb)
{
    return glusterd_ask(secondary->client.socket,
                        json_pack("{s:s, s:s, s:s, s:s, s:s*}", "command", command, "verb", verb,
                                  "volume", secondary->client.volume, "primary", secondary->primary,
                                  "source", secondary->source));
}

static int refusal_report(const json_t *reply)
{
    const bool lacks_broker = geteuid() != 0 && field_number(reply, "errno") == ENOENT;

    return fail_with("%s%s", field_text(reply, "message"),
                     lacks_broker ? ". Is mountbroker-geo-replication.USER in glusterd.vol there?"
                                  : "");
}

static int64_t grant_ask(void *arg)
{
    struct secondary *secondary = arg;
    json_auto_t *reply = verb_ask(secondary, "geo-settings", "");

    if (command_number(reply, "ret", -1) < 0)
        return -ENOTCONN;
    secondary->agent.is_open = command_truth(reply, "open");
    return field_number(reply, "grant");
}

static json_t *point_ask(void *arg, const char *verb, json_t *fields)
{
    const struct secondary *secondary = arg;

    return glusterd_await(secondary->client.socket,
                          json_pack("{s:s, s:s, s:s, s:s, s:O}", "command", GEO_POINT_COMMAND,
                                    "verb", verb, "volume", secondary->client.volume, "primary",
                                    secondary->primary, "point", fields));
}

static struct promotion promotion_of(const json_t *reply)
{
    const json_t *promotion = json_object_get(reply, "promotion");

    return (struct promotion){ .time_s = (uint64_t)field_number(promotion, "time"),
                               .grant = (uint64_t)field_number(promotion, "grant") };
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
    json_auto_t *reply = verb_ask(secondary, "geo-settings", "");
    static struct fgroup watcher;

    if (command_number(reply, "ret", -1) < 0)
        return refusal_report(reply);
    if (field_number(reply, "grant") == 0)
        return fail_with("Volume %s is not a secondary of this volume%s", secondary->client.volume,
                         field_is(json_object_get(reply, "promotion"), "from", secondary->primary)
                             ? GEO_PROMOTED_SINCE
                             : "");
    if (volume_client_open(&secondary->client, error) < 0)
        return fail_with("%s", error);
    if (fcntl(STDIN_FILENO, F_SETFL, O_NONBLOCK) < 0 ||
        fcntl(STDOUT_FILENO, F_SETFL, O_NONBLOCK) < 0)
        return fail_with("Cannot use the standard streams: %s", strerror(errno));
    link_init(&secondary->link, STDIN_FILENO, STDOUT_FILENO);
    fgroup_init(&watcher, 0);
    if (fgroup_start(&watcher, "silence", silence_watch, &secondary->link) < 0)
        return fail_with("Out of memory");
    secondary->agent.graph = secondary->client.graph;
    secondary->agent.link = &secondary->link;
    secondary->agent.may_join = true;
    secondary->agent.grant = grant_ask;
    secondary->agent.ask = point_ask;
    secondary->agent.promotion = promotion_of(reply);
    secondary->agent.grant_arg = secondary;
    agent_run(&secondary->agent);
    return 0;
}

/* process_prepare has blocked the signal in all threads. */
static void rotations_follow(void *unused)
{
    AUTO_FD signals = env_signal_open((const int[]){ SIGHUP }, 1);

    (void)unused;
    while (signals >= 0 && env_signal_wait(signals) == SIGHUP)
        process_log_rotated();
}

static void agent_fiber(void *arg)
{
    (void)fiber_start("log rotation", rotations_follow, NULL); /* else it keeps its log file */
    _exit(agent_serve(arg));
}

static void join_fiber(void *arg)
{
    const struct secondary *secondary = arg;
    gfid_t token;

    _exit(gfid_parse(env_variable("SSH_ORIGINAL_COMMAND") + strlen(GEO_JOIN_COMMAND), &token) < 0 ||
          joining_relay(&secondary->agent.primary, &token) < 0);
}

static void probe_fiber(void *arg)
{
    json_auto_t *reply = verb_ask(arg, GEO_POINT_COMMAND, "probe");

    _exit(geo_succeeded(reply) ? puts(GEO_PROBED) < 0 || fflush(stdout) != 0
                               : refusal_report(reply));
}

/* --- authorizing ------------------------------------------------------------------------------ */

/* keys NULL: removes them all. */
static int keys_write(const struct secondary *secondary, const json_t *keys)
{
    char path[PATH_MAX];
    int ret = keys_change(secondary->client.volume, secondary->primary, keys, path);

    if (ret == -EILSEQ)
        return fail_with("The path of this program has characters that a shell would interpret");
    return ret < 0 ? fail_with("Cannot write %s: %s", path, strerror(-ret)) : 0;
}

static int emptiness_check(struct secondary *secondary)
{
    char error[CLIENT_ERROR_SIZE];
    const char *name = secondary->client.volume;

    if (volume_client_open(&secondary->client, error) < 0)
        return fail_with("%s", error);
    int ret = agent_volume_is_empty(secondary->client.graph);
    if (ret < 0)
        return fail_with("Cannot list volume %s: %s", name, strerror(-ret));
    return ret ? 0
               : fail_with("Volume %s is not empty. With force, for a session that is not "
                           "running, whatever differs from the primary is overwritten or deleted",
                           name);
}

/* Whether a volume that is not yet this primary's secondary may become it. */
static int takeover_check(struct secondary *secondary, const json_t *checked)
{
    const char *name = secondary->client.volume;

    if (secondary->only_adds_keys)
        return fail_with("Volume %s of this host's pool is not the session's secondary", name);
    if (command_truth(checked, "is-secondary"))
        return fail_with("Volume %s is the secondary of another volume. Use force to take it over",
                         name);
    if (secondary->adopted && field_is(checked, "id", secondary->adopted) &&
        command_truth(checked, "is-read-only"))
        return 0;
    return emptiness_check(secondary);
}

/* Force is not enough to take a volume from the applications that have moved to it. */
static int promotion_check(struct secondary *secondary, const json_t *checked)
{
    const struct promotion promotion = promotion_of(checked);
    const char *name = secondary->client.volume;
    char error[CLIENT_ERROR_SIZE];

    if (!command_truth(json_object_get(checked, "promotion"), "awaits-failback") ||
        command_truth(checked, "is-read-only"))
        return 0;
    if (volume_client_open(&secondary->client, error) < 0)
        return fail_with("%s", error);
    if (agent_volume_is_unchanged(secondary->client.graph, &promotion) ||
        agent_volume_is_empty(secondary->client.graph) == 1)
        return 0;
    return fail_with("Volume %s was promoted, and may have changes that the primary lacks. To keep "
                     "them, replicate from it first. To give them up, run `gluster volume set %s "
                     "features.read-only on` in its pool, and repeat this command",
                     name, name);
}

static int authorize(struct secondary *secondary)
{
    json_auto_t *checked = verb_ask(secondary, "geo-replication", "check");

    if (command_number(checked, "ret", -1) < 0)
        return refusal_report(checked);
    if (!secondary->forces && grant_ask(secondary) <= 0 && takeover_check(secondary, checked) != 0)
        return 1;
    if (secondary->forces && promotion_check(secondary, checked) != 0)
        return 1;
    if (keys_write(secondary, secondary->keys) != 0)
        return 1;
    json_auto_t *allowed = verb_ask(secondary, "geo-replication", "allow");
    if (command_number(allowed, "ret", -1) < 0)
        return fail_with("%s", field_text(allowed, "message"));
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
                                                .copies_volume = true,
                                                .socket = geteuid() == 0
                                                              ? GLUSTERD_SOCKET
                                                              : GLUSTERD_SOCKET GEO_BROKER_SUFFIX };
    secondary->primary = argv[3];
    for (int i = 4; i < argc; i++)
        if (strcmp(argv[i], "force") == 0)
            secondary->forces = true;
        else if (strcmp(argv[i], "again") == 0)
            secondary->only_adds_keys = true;
        else if (strcmp(argv[i], "adopt") == 0 && i + 1 < argc)
            secondary->adopted = argv[++i];
        else if (gfid_parse(argv[i], &source) == 0)
            secondary->source = argv[i];
        else
            return false;
    return true;
}

static void program_prepare(void)
{
    const struct log_config log = { .path = LOG_DIR "/gsyncd-agent.log",
                                    .level = LOG_WARNING,
                                    .to_syslog = geteuid() != 0 };

    process_prepare("gsyncd");
    umask(077);
    log_fix_level(log_open(&log) < 0 ? LOG_NONE : log.level);
}

static int secondary_main(int argc, char **argv)
{
    static struct secondary secondary;
    const char *verb = argc > 1 ? argv[1] : "", *wish = env_variable("SSH_ORIGINAL_COMMAND") ?: "";
    const bool authorizes = strcmp(verb, "authorize") == 0, serves = strcmp(verb, "agent") == 0;
    const bool revokes = strcmp(verb, "revoke") == 0 || (serves && strcmp(wish, GEO_REVOKE) == 0);
    const bool adds_keys = strcmp(verb, "add-keys") == 0 ||
                           (serves && strcmp(wish, GEO_ADD_KEYS) == 0);
    const bool joins = strncmp(wish, GEO_JOIN_COMMAND, strlen(GEO_JOIN_COMMAND)) == 0;
    void (*const serve)(void *) = joins                          ? join_fiber
                                  : strcmp(wish, GEO_PROBE) == 0 ? probe_fiber
                                                                 : agent_fiber;

    if (!secondary_parse(&secondary, argc, argv) ||
        (!authorizes && !serves && !revokes && !adds_keys))
        return fail_with("Usage: glusterfs gsyncd authorize VOLUME PRIMARY-ID [force] <KEYS\n"
                         "       glusterfs gsyncd revoke VOLUME PRIMARY-ID");
    if (revokes)
        return keys_write(&secondary, NULL) ?: puts(GEO_REVOKED) < 0;
    if ((authorizes || adds_keys) && !(secondary.keys = keys_read(stdin)))
        return fail_with("The input must be ssh-ed25519 public keys, one on each line");
    if (adds_keys) /* they can do no more than the key that has asked */
        return keys_write(&secondary, secondary.keys) ?: puts(GEO_KEYS_ADDED) < 0;
    if (authorizes)
        process_end_within(ENDING_S);
    program_prepare();
    if (env_init(NULL, 0) < 0 || lanes_run(authorizes ? authorize_fiber : serve, &secondary) < 0)
        return fail_with("gsyncd cannot start its event loop");
    return 1;
}

int gsyncd_main(int argc, char **argv)
{
    command_fn *tool = argc == 2 ? tool_find(argv[1]) : NULL;

    if (!tool)
        return argc > 1 && *argv[1] == '-' ? worker_main(argc, argv) : secondary_main(argc, argv);
    program_prepare();
    return tool_main(tool);
}
