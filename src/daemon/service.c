/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "daemon/service.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "core/env.h"
#include "core/metrics.h"
#include "core/process.h"
#include "core/timeout.h"
#include "daemon/control.h"
#include "daemon/handover/contacts.h"
#include "daemon/handover/handover.h"
#include "daemon/metrics.h"
#include "daemon/source.h"
#include "fop/warm.h"
#include "graph/gate.h"
#include "graph/registry.h"
#include "graph/statedump.h"
#include "rpc/mgmt.h"
#include "xlators/mount/fuse/fuse.h"
#include "xlators/mount/fuse/host/owner.h"
#include "xlators/mount/fuse/recovery/recovery.h"
#include "xlators/mount/fuse/sync/bell.h"
#include "xlators/nfs/server/server.h"

enum {
    KERNEL_LIMIT_S = 30, /* for the kernel's first request after the mount */
    STOP_LIMIT_S = 60,
    GRAPH_UUID_SIZE = 160,
};
#define BRICK_LIMIT_S timeout_seconds(20) /* for a first answer from the brick */
/* For both: less than systemd gives a mount, so the reason is told. */
#define MANAGER_WAIT_S timeout_seconds(80)

const int service_signals[SERVICE_SIGNALS_MAX] = { SIGTERM, SIGINT, SIGHUP, SIGUSR1, SIGUSR2 };
const int service_signal_count = 5;

/* --- the graph -------------------------------------------------------------------------------- */

static void graph_event(struct graph *graph, enum xlator_event event, void *data)
{
    struct service *service = graph->on_event_arg;
    HOLD(&service->mutex);

    if (event == EVENT_CHILD_UP)
        service->child_is_up = true;
    else if (event == EVENT_CHILD_DOWN)
        service->child_is_up = false;
    else if (event == EVENT_AUTH_FAILED)
        *(data ? &service->is_refused : &service->is_useless) = true;
    else
        return;
    fcond_wake_all(&service->changed);
}

static const char *graph_uuid(char uuid[GRAPH_UUID_SIZE])
{
    char host[64] = "localhost";
    struct timespec now = env_wallclock();
    struct tm tm;
    char date[32];

    gethostname(host, sizeof(host) - 1);
    gmtime_r(&now.tv_sec, &tm);
    strftime(date, sizeof(date), "%Y-%m-%d-%H:%M:%S", &tm);
    snprintf(uuid, GRAPH_UUID_SIZE, "%s-%d-%s.%06ld +0000", host, (int)getpid(), date,
             now.tv_nsec / 1000);
    return uuid;
}

/* What flags of the command line say about volumes, behind what --xlator-option says. */
static unsigned overrides_make(const struct args *args, struct graph_override *overrides)
{
    unsigned count = args->override_count;

    memcpy(overrides, args->overrides, count * sizeof(*overrides));
    if (args->acl || (args->mount_point && !args->no_acl))
        overrides[count++] = (struct graph_override){ "*-md-cache", "cache-posix-acl", "true" };
    if (option_set_get(&args->fuse, "selinux"))
        overrides[count++] = (struct graph_override){ "*-md-cache", "cache-selinux", "true" };
    return count;
}

static int volfile_load(const struct args *args, const char *text, size_t bytes,
                        struct volfile **ret_volfile)
{
    char error[VOLFILE_ERROR_SIZE];
    int ret = volfile_parse(text, bytes, error, ret_volfile);

    if (ret < 0)
        log_error("parser", 0, "%s: %s", args->volfile ? args->volfile : args->volfile_id, error);
    return ret;
}

/* The bricks take the directory for the root; a volume file knows nothing of it. */
static int subdir_put(const struct args *args, struct volfile *volfile)
{
    int ret = 0;

    for (unsigned i = 0; args->subdir_mount && i < volfile->count && ret == 0; i++)
        if (strcmp(volfile->volumes[i].type, "protocol/client") == 0)
            ret = option_set_put(&volfile->volumes[i].options, "subdir-mount", args->subdir_mount);
    return ret;
}

/* A thin client's volume file does not say where the proxy is: beside the management daemon. */
static int proxy_put(const struct service *service, struct volfile *volfile)
{
    const char *server = service->args->thin_client ? manager_server(service->manager) : NULL;
    int ret = 0;

    if (server && server[0] == '/') /* the socket of the one on this host */
        server = "localhost";
    for (unsigned i = 0; server && i < volfile->count && ret == 0; i++)
        if (strcmp(volfile->volumes[i].type, "protocol/client") == 0 &&
            !option_set_get(&volfile->volumes[i].options, "remote-host"))
            ret = option_set_put(&volfile->volumes[i].options, "remote-host", server);
    return ret;
}

/* --brick-port, unless --xlator-option says where to listen. */
static int brick_port_put(const struct args *args, struct volfile *volfile)
{
    char port[8];
    int ret = 0;

    for (unsigned i = 0; i < args->override_count; i++)
        if (strstr(args->overrides[i].key, "listen-port"))
            return 0;
    snprintf(port, sizeof(port), "%u", args->brick_port);
    for (unsigned i = 0; i < volfile->count && ret == 0; i++)
        if (args->brick_port && strcmp(volfile->volumes[i].type, "protocol/server") == 0)
            ret = option_set_put(&volfile->volumes[i].options, "transport.socket.listen-port",
                                 port);
    return ret;
}

static int command_line_put(const struct service *service, struct volfile *volfile)
{
    int ret = brick_port_put(service->args, volfile);

    if (ret == 0)
        ret = subdir_put(service->args, volfile);
    return ret < 0 ? ret : proxy_put(service, volfile);
}

static int layer_push(struct service *service, const char *type_name, const char *name,
                      const char *option)
{
    struct option_set options = { 0 };
    const struct xlator_type *type;
    const char *reason;
    int ret = registry_find(type_name, &type, &reason);

    if (ret == 0 && option)
        ret = option_set_put(&options, option, "on");
    if (ret == 0)
        ret = graph_push(service->graph, type, name, &options);
    option_set_fini(&options);
    return ret;
}

/* What is stacked over the volume file's top: layers that the command line asks for, the mount. */
static int layers_push(struct service *service)
{
    const struct args *args = service->args;
    struct option_set options = { 0 };
    int ret = 0;

    if (args->worm)
        ret = layer_push(service, "features/worm", "worm-autoload", "worm");
    if (ret == 0 && args->acl)
        ret = layer_push(service, "system/posix-acl", "posix-acl-autoload", NULL);
    if (ret < 0 || !args->mount_point)
        return ret;
    ret = option_set_add(&options, &args->fuse);
    if (ret == 0)
        ret = option_set_put(&options, "acl", args->no_acl ? "off" : "on");
    if (ret == 0)
        ret = option_set_put(&options, "mountpoint", args->mount_point);
    if (ret == 0)
        ret = graph_push(service->graph, &xlator_mount_fuse, "fuse", &options);
    option_set_fini(&options);
    return ret;
}

static void graph_outdated(void *arg)
{
    struct service *service = arg;
    HOLD(&service->mutex);

    manager_doubt(service->manager);
    follow_changed(&service->follow);
}

static int graph_make(struct service *service, struct volfile *volfile)
{
    AUTO_FREE struct graph_override *overrides =
        calloc(service->args->override_count + 2, sizeof(*overrides));
    char uuid[GRAPH_UUID_SIZE];

    if (!overrides)
        return -ENOMEM;
    struct graph_config config = {
        .uuid = graph_uuid(uuid),
        .volume_name = service->args->volume_name,
        .overrides = overrides,
        .override_count = overrides_make(service->args, overrides),
    };
    AUTO(volfile) nfs_top = NULL;
    int ret = command_line_put(service, volfile);
    if (ret == 0 && !service->args->mount_point && nfs_volfile_is_server(volfile)) {
        registry_add(&xlator_nfs_server);
        ret = nfs_volfile_top(volfile, &nfs_top);
    }
    if (ret == 0)
        ret = graph_new(nfs_top ? nfs_top : volfile, &config, &service->graph);
    if (ret < 0)
        return ret;

    service->graph->on_event = graph_event;
    service->graph->on_event_arg = service;
    service->graph->topology.refresh = graph_outdated;
    service->graph->topology.refresh_arg = service;
    gate_set_starting(service->graph->gate, true);
    service->graph->command_line = service->args->command_line;
    if (!service->args->mount_point)
        service->graph->client_kind = service->args->process_name;
    ret = layers_push(service);
    if (ret == 0)
        ret = graph_init(service->graph);
    if (ret == 0)
        volfile_log(service->graph->volfile);
    if (ret == 0 && nfs_top)
        ret = nfs_server_export(service->graph->xlators[0], volfile, &config);
    return ret;
}

int service_graph_replace(struct service *service)
{
    AUTO(volfile) volfile = NULL;

    graph_ending(service->graph);
    graph_stop(service->graph);
    graph_free(TAKE(service->graph));
    service->child_is_up = false;
    int ret = volfile_load(service->args, service->text, strlen(service->text), &volfile);
    return ret < 0 ? ret : graph_make(service, volfile);
}

/* On the management daemon's word. */
static void volfile_changed(void *arg)
{
    struct service *service = arg;

    follow_changed(&service->follow);
}

bool service_hurry(struct service *service)
{
    HOLD(&service->mutex);

    return manager_hurry(service->manager);
}

int service_refresh(struct service *service, uint64_t until_ns)
{
    while (service_hurry(service)) {
        if (env_now_ns() >= until_ns)
            return -ENOTCONN;
        env_sleep(20 * NS_PER_MS);
    }
    return follow_refresh(&service->follow, until_ns);
}

/* What the server is asked for. */
static const char *volfile_key(const struct args *args)
{
    static char key[512];
    const char *id = args->volfile_id;

    if (!args->thin_client)
        return id;
    snprintf(key, sizeof(key), "gfproxy-client/%s", id + (id[0] == '/'));
    return key;
}

static int manager_make(struct service *service)
{
    const struct args *args = service->args;
    const struct manager_config config = {
        .name = args->name,
        .volfile_id = service->volfile_id ?: volfile_key(args),
        .is_client = args->program == PROGRAM_CLIENT,
        .patience_s = args->mount_point ? MANAGER_WAIT_S : 0,
        .is_urgent = service->origin != ORIGIN_COMMAND,
        .brick_name = args->brick_name,
        .brick_port = args->brick_port,
        .secure_mgmt = args->secure_mgmt,
        .changed = volfile_changed,
        .arg = service,
    };
    const char *here = args->brick_name ? env_variable(MANAGER_VARIABLE) : NULL;
    bool is_unix = args->transport && strcmp(args->transport, "unix") == 0;
    int ret = manager_new(&config, &service->manager);

    if (ret == 0)
        contacts_adopt(service->contacts, service->manager);
    if (ret == 0 && here)
        manager_add_server(service->manager, here, args->server_port);
    for (unsigned i = 0; i < args->server_count && ret == 0; i++)
        manager_add_server(service->manager, args->servers[i], is_unix ? 0 : args->server_port);
    return ret;
}

/* The state that is handed over fits only the predecessor's graph. Changes follow as edits. */
static size_t text_inherit(struct service *service)
{
    if (service->manager && strcmp(service->text, service->inherited_text) != 0)
        follow_changed(&service->follow);
    free(service->text);
    service->text = TAKE(service->inherited_text);
    return strlen(service->text);
}

static int graph_load(struct service *service)
{
    char error[SOURCE_ERROR_SIZE];
    AUTO(volfile) volfile = NULL;
    size_t bytes;
    int ret = 0;

    if (service->args->server_count > 0)
        ret = manager_make(service);
    else
        contacts_adopt(service->contacts, NULL);
    free(TAKE(service->contacts));
    if (ret == 0)
        ret = source_read(service->args, service->manager, &service->text, &bytes, error);
    if (ret < 0) {
        log_error("glusterfsd", 0, "%s", error);
        service->status = service->args->no_daemon ? STATUS_NO_VOLFILE : 1;
        return ret;
    }
    service->status = 1;
    if (service->inherited_text)
        bytes = text_inherit(service);
    ret = volfile_load(service->args, service->text, bytes, &volfile);
    if (ret == 0)
        ret = graph_make(service, volfile);
    if (ret == 0 && service->origin == ORIGIN_COMMAND && service->args->mount_point &&
        may_change_process(service->args))
        fuse_recovery_enable(service->graph->top->state, recovery_command);
    if (ret == 0 && service->origin == ORIGIN_COMMAND)
        ret = graph_start(service->graph);
    if (ret == 0 && service->manager)
        ret = manager_serving(service->manager);
    if (ret < 0) {
        log_to_stderr(LOG_NONE); /* the reason has been told */
        LOG_(LOG_ERROR, "glusterfsd", 100026, 0, "failed to construct the graph []");
    }
    return ret;
}

/* --- the mount -------------------------------------------------------------------------------- */

static void stop_ask(struct service *service)
{
    HOLD(&service->mutex);

    owner_forbid_recovery();
    follow_end(&service->follow);
    manager_end(service->manager); /* somebody may be waiting for it */
    service->must_stop = true;
    fcond_wake_all(&service->changed);
}

void service_end(struct service *service)
{
    process_end_within(STOP_LIMIT_S);
    stop_ask(service);
}

static void mount_ended(void *arg)
{
    struct service *service = arg;

    log_info("fuse", 0, "%s was unmounted", service->args->mount_point);
    stop_ask(service);
}

static const char *mount_source(const struct args *args)
{
    static char source[1024];
    const char *typed = env_variable("MORTAR_MOUNT_SOURCE"); /* set by mount.glusterfs */

    if (args->source)
        return args->source;
    if (typed && *typed)
        return typed;
    if (args->server_count > 0)
        snprintf(source, sizeof(source), "%.300s:%s%.300s%.300s", args->servers[0],
                 args->volfile_id[0] == '/' ? "" : "/", args->volfile_id,
                 args->subdir_mount ? args->subdir_mount : "");
    else
        snprintf(source, sizeof(source), "%.1000s", args->volfile);
    return source;
}

static int brick_wait(struct service *service, uint64_t until_ns)
{
    HOLD(&service->mutex);
    int ret = 0;

    while (ret == 0 && !service->child_is_up && !service->is_refused && !service->is_useless &&
           !service->must_stop)
        ret = fcond_wait_until(&service->changed, &service->mutex, "first brick", until_ns);
    if (service->child_is_up)
        return 0;
    if (service->must_stop)
        return -EINTR;
    if (service->is_useless)
        return -EPROTO; /* its name, and what is wrong, were logged */
    return service->is_refused ? -EACCES : -ETIMEDOUT;
}

/* Hosts start in any order, and disks may be late: the reason is told, and the mount waits on. */
static int brick_await(struct service *service)
{
    uint64_t limit_ns = env_now_ns() + BRICK_LIMIT_S * NS_PER_S;
    uint64_t last_ns = service->began_ns + MANAGER_WAIT_S * NS_PER_S;
    int ret = brick_wait(service, limit_ns);

    if (ret != -ETIMEDOUT || service->args->volfile)
        return ret;
    if (service->args->thin_client)
        log_error("glusterfs", 0,
                  "no proxy could be reached within %d s: is the volume's gfproxyd running on %s "
                  "(config.gfproxyd)? A mount without --thin-client needs none",
                  BRICK_LIMIT_S, manager_server(service->manager));
    else
        log_error("glusterfs", 0,
                  "no brick could be reached within %d s, or too few for quorum: is the volume "
                  "started (gluster volume status), and does the firewall allow this host to reach "
                  "its ports? Run gluster health on a server",
                  BRICK_LIMIT_S);
    if (last_ns <= limit_ns) /* the daemon was late, too */
        return ret;
    log_error("glusterfs", 0, "waiting up to %d s for a brick", MANAGER_WAIT_S);
    return brick_wait(service, last_ns);
}

static int mount_make(struct service *service)
{
    struct fuse_mount_config config = {
        .mountpoint = service->args->mount_point,
        .source = mount_source(service->args),
        .ended = mount_ended,
        .arg = service,
    };
    bell_enable(service->graph->top->state);
    if (service->origin == ORIGIN_CRASH) {
        recovery_take_over(service, &config);
        (void)brick_await(service); /* without bricks it serves as in any outage */
        recovery_serve(service);
        return 0;
    }
    if (service->origin == ORIGIN_HAND_OVER) {
        successor_run(service, &config);
        return 0;
    }
    int ret = brick_await(service);

    if (ret == -ETIMEDOUT && service->args->volfile)
        log_error("glusterfs", 0,
                  "no brick could be reached within %d s: start it, or check remote-host and "
                  "remote-port in the volume file, then mount again", BRICK_LIMIT_S);
    else if (ret == -EACCES && service->args->subdir_mount)
        log_error("glusterfs", 0,
                  "the brick refuses this client: does the directory %s exist in the volume, and "
                  "do the auth options allow this host to mount it?",
                  service->args->subdir_mount);
    else if (ret == -EACCES)
        log_error("glusterfs", 0, "the brick refuses this client: check its auth options");
    if (ret < 0)
        return ret;

    contacts_store(service);
    ret = fuse_mount(&config, service->graph, &service->fuse);
    if (ret < 0) {
        log_error("fuse", 0, "%s", config.error);
        return ret;
    }
    ret = fuse_ready_wait(service->fuse, env_now_ns() + KERNEL_LIMIT_S * NS_PER_S);
    if (ret < 0)
        log_error("fuse", ret, "the kernel did not initialize the mount on %s",
                  config.mountpoint);
    else
        log_info("fuse", 0, "mounted on %s, requests come over %s", config.mountpoint,
                 fuse_transport(service->fuse));
    if (ret == 0)
        bell_await_test(service->fuse);
    return ret;
}

/* --- signals ---------------------------------------------------------------------------------- */

/* The new volume file's text, and what it is parsed to; -EALREADY: it is as before. */
static int volfile_renew(struct service *service, char **ret_text, struct volfile **ret_volfile)
{
    char error[SOURCE_ERROR_SIZE];
    size_t bytes;
    int ret = source_read(service->args, service->manager, ret_text, &bytes, error);

    if (ret < 0) {
        log_error("glusterfsd", 0, "%s: keeping the current configuration", error);
        return ret;
    }
    contacts_store(service);
    if (strcmp(*ret_text, service->text) == 0) {
        log_info("glusterfsd", 0, "No change in volfile,continuing");
        return -EALREADY;
    }
    ret = volfile_load(service->args, *ret_text, bytes, ret_volfile);
    return ret < 0 ? ret : command_line_put(service, *ret_volfile);
}

/* *ret_edit: what the edit of the graph said. */
static void volfile_take(struct service *service, int *ret_edit)
{
    AUTO_FREE struct graph_override *overrides =
        calloc(ARGS_OVERRIDES_MAX + 2, sizeof(*overrides));
    AUTO(volfile) volfile = NULL;
    AUTO_FREE char *text = NULL;

    *ret_edit = 0;
    if (!overrides || volfile_renew(service, &text, &volfile) < 0)
        return;
    const struct graph_config config = {
        .volume_name = service->args->volume_name,
        .overrides = overrides,
        .override_count = overrides_make(service->args, overrides),
    };
    if (service->graph->xlators[0]->type == &xlator_nfs_server)
        *ret_edit = nfs_server_edit(service->graph->xlators[0], volfile, &config);
    else
        *ret_edit = graph_edit(service->graph, volfile, &config);
    if (*ret_edit < 0)
        return;
    free(service->text);
    service->text = TAKE(text);
    volfile_log(service->graph->volfile);
    heap_trim();
}

static int renew(void *arg)
{
    struct service *service = arg;
    int ret = 0;
    FLOCK(&service->work);

    if (service->is_running)
        volfile_take(service, &ret);
    return ret;
}

/* A mount or a brick serves requests a moment before its start has ended. */
static void start_wait(struct service *service)
{
    HOLD(&service->mutex);

    while (!service->has_tried_start)
        fcond_wait(&service->changed, &service->mutex, "end of the start");
}

static void start_announce(struct service *service)
{
    HOLD(&service->mutex);

    service->has_tried_start = true;
    fcond_wake_all(&service->changed);
}

static void metrics_dump(void *service)
{
    start_wait(service);
    page_save(service_page, service);
}

static void dump(void *arg)
{
    struct service *service = arg;

    start_wait(service);
    FLOCK(&service->work);

    if (service->is_running)
        statedump_write(service->graph, NULL, service->args->brick_name, STATEDUMP_ALL, NULL);
}

static void signals_run(void *arg)
{
    struct service *service = arg;
    unsigned ends = 0;

    for (;;) {
        int number = env_signal_wait(service->signal_fd);
        switch (number) {
        case SIGHUP:
            process_log_rotated();
            follow_changed(&service->follow);
            break;
        case SIGUSR1:
            if (fiber_start("dump", dump, service) < 0) /* it may have to wait for an edit */
                log_error("glusterfsd", -ENOMEM, "cannot write a statedump");
            break;
        case SIGUSR2:
            if (fiber_start("metrics", metrics_dump, service) < 0)
                log_error("glusterfsd", -ENOMEM, "cannot write metrics");
            break;
        case SIGTERM:
        case SIGINT:
            log_info(service->args->name, 0, "received signum (%d), shutting down", number);
            if (ends++ > 0)
                _exit(1);
            service_end(service);
            break;
        default: /* the descriptor is gone: the process is ending */
            return;
        }
    }
}

/* --- life ------------------------------------------------------------------------------------- */

static int service_start(struct service *service)
{
    int ret = fiber_start("signals", signals_run, service);

    if (ret == 0)
        ret = process_log_watch();
    if (ret == 0 && service->args->socket_file)
        ret = control_new(service, service->args->socket_file, &service->control);
    if (service->origin == ORIGIN_HAND_OVER)
        successor_inherit(service);
    else if (service->origin == ORIGIN_CRASH)
        recovery_inherit(service);
    if (ret == 0)
        ret = graph_load(service);
    if (ret == 0 && service->args->mount_point)
        ret = mount_make(service);
    if (ret == 0 && service->args->metrics_port && service->origin == ORIGIN_COMMAND)
        ret = metrics_new(service->args->metrics_port, service_page, service, &service->metrics);
    return ret;
}

static void stop_wait(struct service *service)
{
    HOLD(&service->mutex);

    while (!service->must_stop)
        fcond_wait(&service->changed, &service->mutex, "signal to stop");
}

static struct manager *manager_take(struct service *service)
{
    HOLD(&service->mutex);

    return TAKE(service->manager);
}

static void service_stop(struct service *service)
{
    metrics_free(service->metrics);
    stop_ask(service);
    if (service->graph)
        graph_ending(service->graph);
    FLOCK(&service->work);

    if (service->is_running) /* it has no answer */
        (void)graph_ask(service->graph, WARM_RECALL_REQUEST, NULL, NULL);
    service->is_running = false;
    manager_free(manager_take(service));
    if (service->fuse)
        fuse_unmount(service->fuse);
    if (service->graph) {
        graph_stop(service->graph);
        graph_free(service->graph);
    }
    free(service->text);
    free(service->inherited_text);
}

static void service_init(struct service *service)
{
    service->status = 1;
    service->began_ns = env_now_ns();
    pthread_mutex_init(&service->mutex, NULL);
    fcond_init(&service->changed);
    fmutex_init(&service->work);
    follow_init(&service->follow, "glusterfsd", renew, service);
}

int service_open(struct service *service)
{
    service_init(service);
    int ret = graph_load(service);
    if (ret < 0)
        return ret;
    service->is_running = true;
    gate_set_starting(service->graph->gate, false);
    follow_begin(&service->follow);
    return 0;
}

void service_close(struct service *service)
{
    service_stop(service);
    follow_wait(&service->follow);
}

void service_main(void *arg)
{
    struct service *service = arg;

    service_init(service);
    int ret = service_start(service);
    log_to_stderr(LOG_NONE);
    service->is_running = ret == 0;
    start_announce(service);
    if (ret == 0) {
        service->status = 0;
        gate_set_starting(service->graph->gate, false);
        follow_begin(&service->follow);
        if (service->fuse)
            fuse_handover_enable(service->fuse, predecessor_run, service);
        if (process_ready())
            stop_wait(service);
        else
            log_error(service->args->name, 0, "parent process exited: shutting down");
    } else {
        process_end_within(STOP_LIMIT_S);
    }
    service_stop(service);
    control_free(service->control);
    log_info(service->args->name, 0, "ended with status %d", service->status);
    lanes_stop();
}
