/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The command line of glusterd (spec/cli.md 18). */
#include "mgmt/main/settings.h"

/* getopt has a struct option too */
#define option getopt_option
#include <argp.h>
#undef option
#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/log_flag.h"
#include "core/paths.h"
#include "core/version.h"
#include "core/process.h"

enum { STATUS_BAD_ARGUMENT = 255 };

static void version_hook(FILE *out, struct argp_state *state)
{
    (void)state;
    version_print(out);
}

void (*argp_program_version_hook)(FILE *, struct argp_state *) = version_hook;

enum key {
    KEY_LOGGER = 256, KEY_LOG_FORMAT, KEY_LOG_BUF_SIZE, KEY_LOG_FLUSH, KEY_LOCALTIME, KEY_DEBUG,
    KEY_XLATOR_OPTION, KEY_IO_ENGINE, KEY_XLATORDIR, KEY_STATEDUMPDIR, KEY_LOGDIR, KEY_LIBEXECDIR,
    KEY_METRICS_PORT, KEY_WITNESS,
};

static const struct argp_option argp_options[] = {
    { "no-daemon", 'N', 0, 0, "Stay in the foreground", 0 },
    { "debug", KEY_DEBUG, 0, 0, "Same as --no-daemon --log-level=DEBUG --log-file=/dev/stderr", 0 },
    { "pid-file", 'p', "PIDFILE", 0,
      "Write the process ID to PIDFILE and lock it [default: /var/run/glusterd.pid]", 0 },
    { "volfile", 'f', "VOLFILE", 0,
      "Read the daemon's options from VOLFILE [default: " CONFIG_DIR "/glusterd.vol]", 0 },
    { "xlator-option", KEY_XLATOR_OPTION, "management.OPTION=VALUE", 0,
      "Override an option of that file", 0 },
    { "metrics-port", KEY_METRICS_PORT, "[ADDRESS:]PORT", 0,
      "Serve http://ADDRESS:PORT/metrics for Prometheus [default: no; ADDRESS: 127.0.0.1]", 0 },
    { "witness", KEY_WITNESS, 0, 0, "Vote in the pool, but refuse to hold bricks", 0 },
    { "io-engine", KEY_IO_ENGINE, "ENGINE", 0,
      "io_uring or legacy [default: io_uring if available]", 0 },
    { "log-file", 'l', "LOGFILE", 0, "Write the log to LOGFILE [default: " LOG_DIR "/glusterd.log]",
      0 },
    { "log-level", 'L', "LOGLEVEL", 0,
      "TRACE, DEBUG, INFO, WARNING, ERROR, CRITICAL or NONE [default: INFO]", 0 },
    { "logger", KEY_LOGGER, "LOGGER", 0, "gluster-log (a file) or syslog [default: gluster-log]",
      0 },
    { "log-format", KEY_LOG_FORMAT, "FORMAT", 0,
      "with-msg-id or no-msg-id [default: with-msg-id]", 0 },
    { "log-buf-size", KEY_LOG_BUF_SIZE, "LINES", 0,
      "Number of recent log lines checked for repeats, 0 to 20 [default: 5]", 0 },
    { "log-flush-timeout", KEY_LOG_FLUSH, "SECONDS", 0,
      "Seconds until repeated log lines are summarized, 30 to 300 [default: 120]", 0 },
    { "localtime-logging", KEY_LOCALTIME, 0, 0, "Log local times instead of UTC", 0 },
    { "print-xlatordir", KEY_XLATORDIR, 0, 0, "Print the translators' directory", 0 },
    { "print-statedumpdir", KEY_STATEDUMPDIR, 0, 0, "Print the directory of statedumps", 0 },
    { "print-logdir", KEY_LOGDIR, 0, 0, "Print the directory of logs", 0 },
    { "print-libexecdir", KEY_LIBEXECDIR, 0, 0, "Print the directory of helper programs", 0 },
    { 0 },
};

#define FAIL(state, ...) argp_failure(state, STATUS_BAD_ARGUMENT, 0, __VA_ARGS__)

static void path_put(struct argp_state *state, char **to, const char *path)
{
    free(*to); /* of a flag given twice the last one counts */
    *to = process_path(path);
    if (!*to)
        FAIL(state, "out of memory");
}

static void log_flag_parse(struct argp_state *state, int key, const char *value)
{
    struct settings *settings = state->input;
    const struct argp_option *option = argp_options;
    char error[LOG_FLAG_ERROR_SIZE];

    while (option->key != key)
        option++;
    if (log_flag_set(&settings->log, option->name, value, error) < 0)
        FAIL(state, "%s", error);
}

static void override_put(struct argp_state *state, const char *glob, const char *key,
                         const char *value)
{
    struct settings *settings = state->input;

    if (settings->override_count == SETTINGS_OVERRIDES_MAX)
        FAIL(state, "more than %d xlator options", SETTINGS_OVERRIDES_MAX);
    settings->overrides[settings->override_count++] =
        (struct settings_override){ .glob = glob, .key = key, .value = value };
}

/* GLOB.KEY=VALUE: the first dot and the first equals sign count. */
static void override_add(struct argp_state *state, char *text)
{
    char *dot = strchr(text, '.');
    char *equals = strchr(text, '=');

    if (!dot || !equals || equals < dot || equals[1] == '\0' || dot == text || equals == dot + 1)
        FAIL(state, "invalid xlator option  %s", text);
    char *glob = strndup(text, (size_t)(dot - text));
    char *key = strndup(dot + 1, (size_t)(equals - dot - 1));
    if (!glob || !key)
        FAIL(state, "out of memory");
    override_put(state, glob, key, equals + 1);
}

static void engine_set(struct argp_state *state, const char *value)
{
    struct settings *settings = state->input;

    if (strcmp(value, "io_uring") != 0 && strcmp(value, "legacy") != 0)
        FAIL(state, "unknown I/O engine %s", value);
    settings->env = strcmp(value, "io_uring") == 0 ? "uring" : "plain";
}

static void print(const char *path)
{
    puts(path);
    exit(0);
}

static error_t parse(int key, char *value, struct argp_state *state)
{
    struct settings *settings = state->input;

    switch (key) {
    case 'N':
        settings->no_daemon = true;
        break;
    case KEY_DEBUG:
        settings->debug = settings->no_daemon = true;
        break;
    case 'p':
        path_put(state, &settings->pid_file, value);
        break;
    case 'f':
        path_put(state, &settings->volfile, value);
        break;
    case 'l':
        path_put(state, &settings->log_path, strcmp(value, "-") == 0 ? "/dev/stderr" : value);
        break;
    case 'L':
    case KEY_LOGGER:
    case KEY_LOG_FORMAT:
    case KEY_LOG_BUF_SIZE:
    case KEY_LOG_FLUSH:
        log_flag_parse(state, key, value);
        break;
    case KEY_LOCALTIME:
        settings->log.local_time = true;
        break;
    case KEY_XLATOR_OPTION:
        override_add(state, value);
        break;
    case KEY_METRICS_PORT:
        override_put(state, "*", "metrics-port", value);
        break;
    case KEY_WITNESS:
        override_put(state, "*", "witness", "on");
        break;
    case KEY_IO_ENGINE:
        engine_set(state, value);
        break;
    case KEY_XLATORDIR:
        print(XLATOR_DIR);
        break;
    case KEY_STATEDUMPDIR:
        print(STATEDUMP_DIR);
        break;
    case KEY_LOGDIR:
        print(LOG_DIR);
        break;
    case KEY_LIBEXECDIR:
        print(LIBEXEC_DIR);
        break;
    case ARGP_KEY_ARG:
        argp_usage(state);
        break;
    default:
        return ARGP_ERR_UNKNOWN;
    }
    return 0;
}

static const struct argp argp = {
    .options = argp_options,
    .parser = parse,
    .doc = "Manages this server's volumes: stores their configuration, runs their bricks, and "
           "tells clients where the bricks are.",
};

void settings_parse(struct settings *ret_settings, int argc, char **argv)
{
    struct settings *settings = ret_settings;

    *settings = (struct settings){
        .name = basename(argv[0]),
        .command_line = process_command_line(argc, argv),
        .log = { .level = LOG_INFO, .msg_id = true, .fold_lines = 5, .fold_s = 120 },
    };
    if (!settings->command_line || argp_parse(&argp, argc, argv, 0, NULL, settings) != 0)
        exit(STATUS_BAD_ARGUMENT);
    if (settings->debug)
        settings->log.level = LOG_DEBUG;
}
