/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/main/settings.h"

#include <errno.h>
#include <fnmatch.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/paths.h"
#include "graph/volfile.h"

#define MANAGEMENT_TYPE "mgmt/glusterd"
#define DEFAULT_RUN_DIR "/var/run/gluster"
#define NOT_HERE "Not supported in this version; has no effect."
#define NO_NEED "Accepted for compatibility; has no effect."

static const struct option rows[] = {
    OPTION_PATH(struct settings_options, work_dir, "working-directory",
                .fallback = "/var/lib/glusterd", .help = "Directory that holds the configuration."),
    OPTION_PATH(struct settings_options, run_dir, "run-directory", .fallback = DEFAULT_RUN_DIR,
                .help = "Directory for the bricks' pid files and sockets."),
    OPTION_PATH(struct settings_options, log_dir, "log-directory", .fallback = LOG_DIR,
                .help = "Directory for the logs of glusterd and the bricks."),
    OPTION_PATH(struct settings_options, socket, "glusterd-sockfile",
                .help = "Socket for the gluster command; only root can use it."),
    OPTION_ADDRESS(struct settings_options, bind, "transport.socket.bind-address",
                   .aliases = { "bind-address" },
                   .help = "Listen only on this address, and treat no other address as this "
                           "server's."),
    OPTION_STR(struct settings_options, family, "transport.address-family",
               .aliases = { "address-family" },
               .values = (const char *const[]){ "inet", "inet6", "unspec", NULL },
               .fallback = "unspec", .help = "IPv4, IPv6, or both."),
    OPTION_INT(struct settings_options, listen_port, "transport.socket.listen-port",
               .aliases = { "listen-port" }, .fallback = "24007", .min = 1, .max = UINT16_MAX,
               .help = "Port on which clients request volume files and brick ports."),
    OPTION_INT(struct settings_options, base_port, "base-port", .fallback = "49152", .min = 1024,
               .max = UINT16_MAX, .help = "Lowest port for bricks."),
    OPTION_INT(struct settings_options, max_port, "max-port", .fallback = "60999", .min = 1024,
               .max = UINT16_MAX, .help = "Highest port for bricks."),
    OPTION_INT(struct settings_options, keepalive_s, "transport.socket.keepalive-time",
               .fallback = "10", .min = 0, .max = 32767,
               .help = "Idle seconds before the first TCP keepalive probe."),
    OPTION_INT(struct settings_options, keepalive_interval_s,
               "transport.socket.keepalive-interval", .fallback = "2", .min = 0, .max = 32767,
               .help = "Seconds between keepalive probes."),
    OPTION_INT(struct settings_options, keepalive_count, "transport.socket.keepalive-count",
               .fallback = "9", .min = 0, .max = 127,
               .help = "Unanswered probes after which a connection is closed."),
    OPTION_BOOL(struct settings_options, allow_insecure, "rpc-auth-allow-insecure",
                .fallback = "on", .help = "Accept clients from unprivileged ports."),
    OPTION_(struct settings_options, accepted_hosts, OPT_ADDRESS_LIST, "accept-peers",
            .help = "Hosts and networks whose probe may make this server join their pool."),
    OPTION_BOOL(struct settings_options, is_witness, "witness", .fallback = "off",
                .help = "Vote in the pool, but refuse to hold bricks."),
    OPTION_ANY(struct settings_options, metrics_port, "metrics-port",
               .help = "[ADDRESS:]PORT on which to serve Prometheus metrics; off by default."),
    OPTION_NONE(OPT_ANY, "transport-type", .help = "Always TCP, and a unix socket for gluster."),
    OPTION_NONE(OPT_INT, "event-threads", .help = NO_NEED),
    OPTION_NONE(OPT_TIME, "ping-timeout", .help = NO_NEED),
    OPTION_NONE(OPT_TIME, "lock-timer", .help = NO_NEED),
    OPTION_NONE(OPT_TIME, "mgmt-v3-lock-timeout", .help = NO_NEED),
    OPTION_NONE(OPT_BOOL, "run-with-valgrind", .help = NOT_HERE),
    OPTION_NONE(OPT_BOOL, "upgrade", .help = NO_NEED),
    OPTION_NONE(OPT_BOOL, "downgrade", .help = NO_NEED),
    OPTION_NONE(OPT_BOOL, "bind-insecure", .help = NO_NEED),
    OPTION_NONE(OPT_ANY, "server-quorum-type", .help = NOT_HERE),
    OPTION_NONE(OPT_ANY, "server-quorum-ratio", .help = NOT_HERE),
    OPTION_NONE(OPT_ANY, "snap-brick-path", .help = NOT_HERE),
    OPTION_NONE(OPT_ANY, "geo-replication-log-group", .help = NO_NEED),
    OPTION_GLOB(OPT_ANY, BROKER_OPTION_PREFIX "*",
                .help = "The volumes that this account may use as secondaries."),
    OPTION_GLOB(OPT_ANY, "mountbroker*", .help = NO_NEED),
    OPTION_NONE(OPT_BOOL, "transport.socket.keepalive", .help = NO_NEED),
    OPTION_NONE(OPT_BOOL, "transport.socket.nodelay", .help = NO_NEED),
    OPTION_NONE(OPT_BOOL, "transport.socket.lowlat", .help = NO_NEED),
    OPTION_NONE(OPT_BOOL, "transport.socket.own-thread", .help = NO_NEED),
    OPTION_NONE(OPT_BOOL, "transport.socket.read-fail-log", .help = NO_NEED),
    OPTION_NONE(OPT_INT, "transport.tcp-user-timeout", .help = NO_NEED),
    OPTION_NONE(OPT_INT, "transport.listen-backlog",
                .aliases = { "transport.socket.listen-backlog" }, .help = NO_NEED),
    OPTION_GLOB(OPT_ANY, "transport.socket.ssl-*", .help = "The secure-access file controls TLS."),
    OPTION_GLOB(OPT_ANY, "transport.rdma.*", .help = NOT_HERE),
    OPTION_GLOB(OPT_ANY, "rpc-auth.*", .help = "Accepted for compatibility; has no effect."),
    OPTION_END,
};

/* --- options to paths ------------------------------------------------------------------------- */

static char *joined(const char *directory, const char *name)
{
    char *path = NULL;

    return asprintf(&path, "%s/%s", directory, name) < 0 ? NULL : path;
}

/* Of the program that runs: glusterfsd is beside it. */
static char *own_directory(void)
{
    char path[PATH_MAX];
    ssize_t length = env_readlinkat(AT_FDCWD, "/proc/self/exe", path, sizeof(path) - 1);

    if (length < 0)
        return strdup("/usr/sbin");
    path[length] = '\0';
    return strdup(dirname(path));
}

/* Daemons that share a host differ in their run directory: what else must be theirs alone is there,
 * unless it was named. */
static char *own_path(const struct settings *settings, const char *name)
{
    bool is_usual = strcmp(settings->options.run_dir, DEFAULT_RUN_DIR) == 0;

    return joined(is_usual ? "/var/run" : settings->options.run_dir, name);
}

static int paths_make(struct settings *settings, char error[SETTINGS_ERROR_SIZE])
{
    struct settings_options *options = &settings->options;

    if (options->base_port > options->max_port) {
        snprintf(error, SETTINGS_ERROR_SIZE, "base-port %d is above max-port %d",
                 (int)options->base_port, (int)options->max_port);
        return -EINVAL;
    }
    if (!options->socket)
        options->socket = own_path(settings, "glusterd.socket");
    settings->paths = (struct paths){
        .work_dir = options->work_dir,
        .run_dir = options->run_dir,
        .log_dir = options->log_dir,
        .socket = options->socket,
        .sbin_dir = own_directory(),
        .bind = options->bind,
        .is_inet6 = strcmp(options->family, "inet6") == 0,
        .listen_port = (uint16_t)options->listen_port,
        .base_port = (uint16_t)options->base_port,
        .max_port = (uint16_t)options->max_port,
    };
    if (!settings->pid_file)
        settings->pid_file = own_path(settings, "glusterd.pid");
    if (!settings->log_path)
        settings->log_path = settings->debug ? strdup("/dev/stderr")
                                             : joined(options->log_dir, "glusterd.log");
    settings->log.path = settings->log_path;
    if (settings->paths.socket && settings->paths.sbin_dir && settings->pid_file &&
        settings->log_path)
        return 0;
    snprintf(error, SETTINGS_ERROR_SIZE, "out of memory");
    return -ENOMEM;
}

/* --- glusterd.vol ----------------------------------------------------------------------------- */

/* The options of the file's management volume, with what the command line says over them. */
static int options_gather(const struct settings *settings, const struct volfile *volfile,
                          struct option_set *set)
{
    const char *name = "management";
    int ret = 0;

    for (unsigned i = 0; volfile && i < volfile->count && ret == 0; i++) {
        if (strcmp(volfile->volumes[i].type, MANAGEMENT_TYPE) != 0)
            continue;
        name = volfile->volumes[i].name;
        ret = option_set_add(set, &volfile->volumes[i].options);
    }
    for (unsigned i = 0; i < settings->override_count && ret == 0; i++)
        if (fnmatch(settings->overrides[i].glob, name, 0) == 0)
            ret = option_set_put(set, settings->overrides[i].key, settings->overrides[i].value);
    return ret;
}

static bool has_management(const struct volfile *volfile)
{
    for (unsigned i = 0; i < volfile->count; i++)
        if (strcmp(volfile->volumes[i].type, MANAGEMENT_TYPE) == 0)
            return true;
    return false;
}

int settings_apply(struct settings *settings, const char *text, size_t bytes,
                   char error[SETTINGS_ERROR_SIZE])
{
    AUTO(volfile) volfile = NULL;
    struct option_set set = { 0 };
    int ret = 0;

    if (text)
        ret = volfile_parse(text, bytes, error, &volfile);
    if (ret < 0)
        return ret;
    if (volfile && !has_management(volfile)) {
        snprintf(error, SETTINGS_ERROR_SIZE, "there is no volume of type " MANAGEMENT_TYPE);
        return -EINVAL;
    }
    ret = options_gather(settings, volfile, &set);
    if (ret < 0)
        snprintf(error, SETTINGS_ERROR_SIZE, "out of memory");
    else
        ret = options_validate(rows, "management", &set, error);
    if (ret == 0)
        ret = options_apply(rows, &set, &settings->options, false);
    for (unsigned i = 0; i < set.count && ret == 0; i++)
        if (strncmp(set.pairs[i].key, BROKER_OPTION_PREFIX, strlen(BROKER_OPTION_PREFIX)) == 0)
            ret = option_set_put(&settings->accounts, set.pairs[i].key, set.pairs[i].value);
    option_set_fini(&set);
    return ret < 0 ? ret : paths_make(settings, error);
}

/* NULL: there is none. */
static int file_read(const char *path, char **ret_text, size_t *ret_bytes)
{
    AUTO_FREE char *text = malloc(VOLFILE_BYTES_MAX + 1);
    FILE *file = fopen(path, "re");

    if (!file || !text) {
        int ret = file ? -ENOMEM : -errno;
        if (file)
            fclose(file);
        return ret;
    }
    *ret_bytes = fread(text, 1, VOLFILE_BYTES_MAX, file);
    int ret = ferror(file) ? -EIO : 0;
    fclose(file);
    text[*ret_bytes] = '\0';
    if (ret == 0)
        *ret_text = TAKE(text);
    return ret;
}

int settings_load(struct settings *settings, char error[SETTINGS_ERROR_SIZE])
{
    const char *path = settings->volfile ? settings->volfile : CONFIG_DIR "/glusterd.vol";
    char why[SETTINGS_ERROR_SIZE];
    AUTO_FREE char *text = NULL;
    size_t bytes = 0;
    int ret = file_read(path, &text, &bytes);

    if (ret == -ENOENT && !settings->volfile)
        ret = 0; /* the defaults are as good */
    if (ret < 0) {
        snprintf(error, SETTINGS_ERROR_SIZE, "%s cannot be read: %s", path, strerror(-ret));
        return ret;
    }
    ret = settings_apply(settings, text, bytes, why);
    if (ret < 0)
        snprintf(error, SETTINGS_ERROR_SIZE, "%.300s: %.700s", path, why);
    return ret;
}

void settings_fini(struct settings *settings)
{
    options_fini(rows, &settings->options); /* paths shows the same texts */
    option_set_fini(&settings->accounts);
    free(settings->paths.sbin_dir);
    free(settings->pid_file);
    free(settings->log_path);
    free(settings->volfile);
    free(settings->command_line);
    *settings = (struct settings){ 0 };
}
