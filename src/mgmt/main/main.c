/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* glusterd: manages the volumes of this server (spec/cli.md 18).
 *
 *     command line, glusterd.vol -> log -> background -> pid file -> lanes: the daemon -> status */
#include <limits.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "core/env.h"
#include "core/process.h"
#include "mgmt/main/daemon.h"
#include "mgmt/main/environment.h"
#include "rpc/secure/identity.h"

enum {
    HEAP_KEPT = 64 << 10,
    HOOKS_UMASK = 022 /* what scripts make as root is for root to change; bricks set their own */
};

/* Small for ever: each thread would have a heap of its own, and keep in it what one text of the
 * configuration took once. No thread here allocates so much that it would wait for another. */
static void heap_prepare(void)
{
    mallopt(M_ARENA_MAX, 1);
    mallopt(M_MMAP_THRESHOLD, HEAP_KEPT);
    mallopt(M_TRIM_THRESHOLD, HEAP_KEPT);
}

/* So that the processes of a glusterd with another working directory find its identity. */
static int identities_announce(const char *work_dir)
{
    char directory[PATH_MAX];

    snprintf(directory, sizeof(directory), "%s/identities", work_dir);
    return strcmp(directory, IDENTITIES_DEFAULT) == 0 ? unsetenv(IDENTITIES_VARIABLE)
                                                      : setenv(IDENTITIES_VARIABLE, directory, 1);
}

int main(int argc, char **argv)
{
    static struct settings settings;
    static struct daemon daemon = { .settings = &settings };
    char error[SETTINGS_ERROR_SIZE];

    heap_prepare();
    settings_parse(&settings, argc, argv);
    if (settings_load(&settings, error) < 0) {
        fprintf(stderr, "%s: %s\n", settings.name, error);
        return 1;
    }
    if (environment_clean() < 0 || identities_announce(settings.paths.work_dir) < 0)
        return 1;
    if (process_log_open(&settings.log, settings.name, settings.command_line) < 0)
        return 1;
    process_prepare(settings.name);
    umask(HOOKS_UMASK);
    if (!settings.no_daemon)
        process_daemonize(DETACH_AT_ONCE);
    int ret = daemon.signal_fd = env_signal_open(daemon_signals, DAEMON_SIGNALS);
    if (process_pid_file(settings.pid_file) < 0) /* from here on others know our pid */
        return 1;

    if (ret >= 0)
        ret = env_init(settings.env, 0);
    if (ret == 0)
        ret = lanes_run(daemon_main, &daemon);
    if (ret < 0) {
        log_error(settings.name, ret, "cannot start the I/O engine (MORTAR_ENV, --io-engine: %s)",
                  settings.env ? settings.env : "");
        daemon.status = 1;
    }
    process_pid_file_remove();
    log_close();
    return daemon.status;
}
