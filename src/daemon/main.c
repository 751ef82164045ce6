/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* glusterfsd and glusterfs: one program, acting by the name it is called by (spec/volfile.md 9).
 *
 *     command line -> log -> background -> pid file -> env -> lanes: the service -> status */
#include <malloc.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "core/process.h"
#include "daemon/args.h"
#include "daemon/handover/handover.h"
#include "daemon/heal_host.h"
#include "daemon/look_up.h"
#include "daemon/recount_shards.h"
#include "daemon/service.h"
#include "daemon/sync.h"
#include "georep/gsyncd.h"
#include "rpc/georep.h"
#include "xlators/mount/fuse/host/death.h"
#include "xlators/mount/fuse/host/holder.h"

/* glibc gives every thread a heap of its own. What is small and lives long keeps a page in each: a
 * brick whose graph is edited again and again grows. The data path allocates nothing for which
 * threads would wait. */
enum { HEAPS_MAX = 2 };

static void log_begin(const struct args *args)
{
    if (process_log_open(&args->log, args->name, args->command_line) < 0)
        exit(1);
    if (args->has_log_level)
        log_fix_level(args->log.level);
    if (args->obsolete_fetch_attempts)
        log_warn(args->name, 0, "--volfile-max-fetch-attempts is obsolete: all servers are tried");
    if (args->global_threading)
        log_info(args->name, 0,
                 "--global-threading has no effect: all translators always share one thread pool");
}

int main(int argc, char **argv)
{
    static struct args args;

    mallopt(M_ARENA_MAX, HEAPS_MAX);
    if (argc > 1 && strcmp(argv[1], GSYNCD_VERB) == 0)
        return gsyncd_main(argc - 1, argv + 1);
    if (argc > 1 && strcmp(argv[1], LOOK_UP_VERB) == 0)
        return look_up_main(argc - 1, argv + 1);
    if (argc > 1 && strcmp(argv[1], RECOUNT_SHARDS_VERB) == 0)
        return recount_shards_main(argc - 1, argv + 1);
    if (argc == 3 && strcmp(argv[1], DEAD_MOUNT_VERB) == 0)
        return !mount_is_dead(argv[2]);
    if (argc > 1 && strcmp(argv[1], HAND_OVER_VERB) == 0)
        return hand_over_main(argc - 1, argv + 1);
    if (argc > 1 && strcmp(argv[1], SYNC_VERB) == 0)
        return sync_main(argc - 1, argv + 1);
    if (argc == 2 && strcmp(argv[1], HOLDER_VERB) == 0)
        return holder_main();
    const enum service_origin origin = successor_detect(&argc, &argv);
    predecessor_remember(argc, argv);
    args_parse(&args, argc, argv);
    look_up_enable(&args);
    log_begin(&args);
    process_prepare(args.name);
    if (args.has_oom_score)
        process_set_oom_score(args.oom_score);
    else if (args.mount_point)
        oom_score_lower();
    if (!args.no_daemon && origin == ORIGIN_COMMAND)
        process_daemonize(args.mount_point ? DETACH_WHEN_READY : DETACH_AT_ONCE);
    process_reserve_files();
    static struct service service = { .args = &args };
    service.origin = origin;
    int ret = service.signal_fd = env_signal_open(service_signals, service_signal_count);
    /* from here on others may know our pid */
    log_info(args.name, 0, "Pid of current running process is %d", (int)getpid());
    if (args.pid_file && process_pid_file(args.pid_file) < 0)
        exit(args.no_daemon ? STATUS_BAD_ARGUMENT : 1);

    if (ret >= 0)
        ret = env_init(args.env, 0);
    if (ret == 0)
        ret = lanes_run(heal_host_is_named(&args) ? heal_host_main : service_main, &service);
    if (ret < 0) {
        log_error(args.name, ret, "cannot start the I/O engine (MORTAR_ENV, --io-engine: %s)",
                  args.env ? args.env : "");
        service.status = 1;
    }
    process_pid_file_remove();
    log_close();
    return service.status;
}
