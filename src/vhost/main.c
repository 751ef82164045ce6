/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* gluster-vhost-user-blk serves a raw image on a volume to a virtual machine.
 * docs/spec/mortar-vhost-user.md has the rules and a map of this folder. */
#include <errno.h>
#include <signal.h>
#include <stdlib.h>

#include "core/process.h"
#include "vhost/arguments.h"
#include "vhost/server.h"

enum {
    LOG_FOLD_S = 60,
    START_LIMIT_S = 5,
    RETRY_S = 2,
};

/* Going on with substitute pages would write them to the image. Exiting is safe at any point. */
static void on_bus_error(int number)
{
    static const char text[] = "gluster-vhost-user-blk: the guest's memory is gone: "
                               "its file was truncated, or its file system is full\n";

    (void)number;
    (void)!write(STDERR_FILENO, text, sizeof(text) - 1);
    _exit(EXIT_FAILURE);
}

/* The library's lane also touches that memory, and starts with all signals blocked. */
static void unblock_bus_error(void *arg)
{
    sigset_t set;

    (void)arg;
    sigemptyset(&set);
    sigaddset(&set, SIGBUS);
    pthread_sigmask(SIG_UNBLOCK, &set, NULL);
}

/* After glfs_new, which silences the log. A guest can repeat an error, so repeats are counted. */
static int open_log(enum log_level level)
{
    const struct log_config config = { .path = "/dev/stderr",
                                       .level = level,
                                       .fold_lines = LOG_FOLD_LINES_MAX,
                                       .fold_s = LOG_FOLD_S };

    log_fix_level(level);
    return log_open(&config);
}

static int connect_volume(const struct arguments *arguments, glfs_t **ret_fs)
{
    glfs_t *fs = *ret_fs = glfs_new(arguments->volume);
    const int error = fs ? 0 : -errno;
    int ret = open_log(arguments->log_level) ?: error;

    for (unsigned i = 0; i < arguments->host_count && ret == 0; i++)
        if (glfs_set_volfile_server(fs, "tcp", arguments->hosts[i].name, arguments->hosts[i].port) <
            0)
            ret = -errno;
    if (ret == 0)
        ret = glfs_init(fs) < 0 ? -errno : runtime_errand(unblock_bus_error, NULL);
    if (ret < 0)
        log_error("vhost", ret, "cannot connect to volume %s", arguments->volume);
    return ret;
}

static void *report_ready_later(void *arg)
{
    env_sleep(START_LIMIT_S * NS_PER_S);
    process_notify("READY=1");
    return arg;
}

/* The thread must leave all signals to the server's descriptor. */
static int limit_start_time(void)
{
    sigset_t all, before;
    pthread_t thread;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    const int error = pthread_create(&thread, NULL, report_ready_later, NULL);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return error ? -error : -pthread_detach(thread);
}

/* systemd holds libvirt back while any disk is starting, and of several disks that fail and restart
 * one always is. So a service counts as started after a few seconds, and keeps trying. It fails
 * only if it finds at once that the image is wrong. */
static int await_image(const struct arguments *arguments, struct session_config *config)
{
    const bool is_service = env_variable("NOTIFY_SOCKET");
    const uint64_t ready_ns = env_now_ns() + START_LIMIT_S * NS_PER_S;
    int ret = is_service ? limit_start_time() : 0;

    if (ret < 0)
        return ret;
    process_notify("STATUS=Waiting for the volume and the image");
    for (;; env_sleep(RETRY_S * NS_PER_S)) {
        const int connected = connect_volume(arguments, &config->image.fs);
        ret = connected ?: image_check(&config->image, &config->blk.bytes);
        const bool is_outage = connected < 0 || ret == -ENOTCONN;
        if (ret == 0 || !is_service || (!is_outage && env_now_ns() < ready_ns))
            return ret;
        if (config->image.fs)
            glfs_fini(TAKE(config->image.fs));
    }
}

static int serve(struct vhost_server *server, const struct arguments *arguments)
{
    const int ret = server_open(server, arguments->socket);

    if (ret < 0) {
        log_error("vhost", ret, "cannot listen on %s", arguments->socket);
        return ret;
    }
    log_info("vhost", 0, "serving %s on %s", arguments->path, arguments->socket);
    process_notify("READY=1\nSTATUS=Serving");
    server_run(server);
    unlink(arguments->socket);
    return 0;
}

int main(int argc, char **argv)
{
    struct arguments arguments;

    arguments_parse(argc, argv, &arguments);
    struct session_config config = {
        .image = { .path = arguments.path,
                   .is_read_only = arguments.is_read_only,
                   .is_raw = arguments.is_raw },
        .blk.is_read_only = arguments.is_read_only,
        .lock_wait_ns = arguments.lock_wait_s * NS_PER_S,
    };
    struct vhost_server server = { .config = &config, .io.wake_fd = -1 };

    memcpy(config.blk.serial, arguments.serial, strlen(arguments.serial));
    process_prepare(program_invocation_short_name);
    process_reserve_files();
    signal(SIGBUS, on_bus_error);
    const int ret = await_image(&arguments, &config) ?: serve(&server, &arguments);
    if (config.image.fs)
        glfs_fini(config.image.fs);
    io_queue_fini(&server.io);
    log_flush(true);
    free(arguments.url);
    return ret < 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}
