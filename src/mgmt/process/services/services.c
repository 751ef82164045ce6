/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps: a list of services. Each has one fiber, which alone touches its process and frees it.
 * Locks: services->mutex protects the list and each service's flags, state, pid and error.
 *        services->sharing is held to find, start or stop a process that volumes share. */
#include "mgmt/process/services/services.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/log.h"
#include "mgmt/glusterd.h"
#include "mgmt/process/services/service_process.h"
#include "rpc/command_watch.h"
#include "rpc/json_name.h"

enum {
    POLL_MS = 250,
    PING_LIMIT_S = 20,
    ATTACH_LIMIT_S = 60,
    DETACH_LIMIT_S = 10,
    BACKOFF_MIN_MS = 250,
    BACKOFF_MAX_MS = 16000,
    STABLE_S = 10, /* a process that ran this long resets the backoff */
};

enum service_state {
    SERVICE_CHANGING,
    SERVICE_RUNNING,
    SERVICE_FAILED
};

struct service {
    TAILQ_ENTRY(service) link;
    struct services *services;
    const struct service_kind *kind;
    char volume[VOLUME_NAME_MAX + 1];
    char label[VOLUME_NAME_MAX + 32]; /* in the log */
    struct service_process process;
    bool is_wanted, must_restart;
    bool has_ended;              /* its process, as a lookout has seen */
    struct fcond changed;        /* only its fiber waits here, while the process runs */
    int64_t sets, attached_sets; /* in a shared process */
    struct volume *wanted_by;    /* for is_finished */
    enum service_state state;
    pid_t pid;
    char error[BRICKS_ERROR_SIZE]; /* of the latest start, until one succeeds */
};

struct services {
    const struct paths *paths;
    struct fmutex sharing;
    pthread_mutex_t mutex;
    struct fcond changed;
    TAILQ_HEAD(, service) list;
    bool has_followed, may_start;
    _Atomic bool is_ending;
};

static bool service_covers(const struct service *service, const struct volume *volume)
{
    return !service->kind->is_per_volume || (volume && strcmp(service->volume, volume->name) == 0);
}

static struct service *service_find_locked(struct services *services, const char *kind,
                                           const struct volume *volume)
{
    struct service *service;

    TAILQ_FOREACH(service, &services->list, link)
    if (strcmp(service->kind->name, kind) == 0 && service_covers(service, volume))
        return service;
    return NULL;
}

static void service_free(struct service *service)
{
    if (!service)
        return;
    service_process_fini(&service->process);
    volume_unref(service->wanted_by);
    free(service);
}

static void service_set_state(struct service *service, enum service_state state)
{
    HOLD(&service->services->mutex);

    service->state = state;
    service->must_restart = false; /* the process that was meant is gone */
    service->has_ended = false;
    service->pid = service->process.pid;
    if (state == SERVICE_RUNNING)
        service->error[0] = '\0';
    fcond_wake_all(&service->services->changed);
}

static struct volume *service_wanted_by(struct service *service)
{
    HOLD(&service->services->mutex);

    return service->wanted_by ? volume_ref(service->wanted_by) : NULL;
}

static bool service_should_run(struct service *service)
{
    AUTO(volume) volume = service_wanted_by(service);
    bool is_finished = volume && service->kind->is_finished(service->services->paths, volume);
    HOLD(&service->services->mutex);

    if (is_finished && volume == service->wanted_by)
        service->is_wanted = false;
    if (!service->is_wanted)
        service->state = SERVICE_CHANGING;
    return service->is_wanted && !service->services->is_ending;
}

static bool service_answers(const struct service *service)
{
    json_auto_t *request = json_pack("{s:s}", "command", "ping");
    json_auto_t *reply = NULL;
    int ret = service_socket_ask(service->process.socket, request,
                                 env_now_ns() + PING_LIMIT_S * NS_PER_S, &reply);

    return ret == 0 && command_number(reply, "ret", -1) == 0;
}

static void start_await(struct service *service)
{
    struct services *services = service->services;
    HOLD(&services->mutex);

    while (!services->may_start && service->is_wanted && !services->is_ending)
        fcond_wait(&services->changed, &services->mutex, "the pool");
}

/* A process that does not answer is stopped. */
static bool service_adopt(struct service *service)
{
    if (service_process_find(&service->process) < 0)
        return false;
    if (service_answers(service))
        return true;
    service_process_stop(&service->process);
    return false;
}

/* Records why a start has failed, if it has, and returns ret. */
static int start_note(struct service *service, int ret, const char *error)
{
    if (ret == 0)
        return 0;
    const char *reason = error[0] ? error : strerror(-ret);
    log_error("management", 0, "service %s did not start: %s", service->label, reason);
    HOLD(&service->services->mutex);
    snprintf(service->error, sizeof(service->error), "%s", reason);
    return ret;
}

static int service_bring_up(struct service *service)
{
    char error[BRICKS_ERROR_SIZE] = "";

    if (service_adopt(service))
        return 0;
    start_await(service);
    if (!service_should_run(service))
        return -ECANCELED;
    return start_note(service, service_process_start(&service->process, error), error);
}

/* --- a process that volumes share ------------------------------------------------------------- */

static int shared_find(struct service *service, bool may_start, char error[BRICKS_ERROR_SIZE])
{
    FLOCK(&service->services->sharing);

    service_process_forget(&service->process);
    if (service_adopt(service))
        return 0;
    return may_start ? service_process_start(&service->process, error) : -ESRCH;
}

static json_t *attach_request(struct service *service, bool may_start)
{
    HOLD(&service->services->mutex);

    service->attached_sets = service->sets;
    return json_pack("{s:s, s:s, s:I, s:b}", "command", "attach", "volume", service->volume, "sets",
                     (json_int_t)service->sets, "may-start", may_start);
}

static int shared_attach(struct service *service, bool may_start, char error[BRICKS_ERROR_SIZE])
{
    int ret = shared_find(service, may_start, error);
    if (ret < 0)
        return ret;

    json_auto_t *request = attach_request(service, may_start), *reply = NULL;
    ret = service_socket_ask(service->process.socket, request,
                             env_now_ns() + ATTACH_LIMIT_S * NS_PER_S, &reply);
    snprintf(error, BRICKS_ERROR_SIZE, "%s", command_text(reply, "message", ""));
    return ret == 0 && command_number(reply, "ret", -1) != 0 ? -EIO : ret;
}

static int shared_bring_up(struct service *service)
{
    char error[BRICKS_ERROR_SIZE];

    const int ret = service_process_stop_former(service->services->paths, service->kind,
                                                service->volume);
    if (ret < 0 || shared_attach(service, false, error) == 0)
        return ret;
    start_await(service);
    if (!service_should_run(service))
        return -ECANCELED;
    error[0] = '\0';
    return start_note(service, shared_attach(service, true, error), error);
}

static bool kind_is_wanted(struct services *services, const struct service_kind *kind)
{
    HOLD(&services->mutex);

    for (struct service *at = TAILQ_FIRST(&services->list); at; at = TAILQ_NEXT(at, link))
        if (at->kind == kind && at->is_wanted)
            return true;
    return false;
}

/* Returns whether it has stopped the process. */
static bool shared_stop(struct service *service, bool even_if_wanted)
{
    FLOCK(&service->services->sharing);

    if (!even_if_wanted && kind_is_wanted(service->services, service->kind))
        return false;
    service_process_stop(&service->process);
    return true;
}

/* A volume that is slow to end does so in the background, and the others go on. */
static void shared_detach(struct service *service)
{
    json_auto_t *request = json_pack("{s:s, s:s}", "command", "detach", "volume", service->volume);
    json_auto_t *reply = NULL;

    if (service->process.pidfd < 0 || service->services->is_ending || shared_stop(service, false))
        return;
    if (service_socket_ask(service->process.socket, request,
                           env_now_ns() + DETACH_LIMIT_S * NS_PER_S, &reply) < 0 &&
        !service_answers(service))
        shared_stop(service, true);
    service_process_forget(&service->process);
}

static bool shared_takes_other_sets(struct service *service)
{
    HOLD(&service->services->mutex);

    if (service->sets == service->attached_sets)
        return false;
    service->state = SERVICE_CHANGING;
    return true;
}

/* --- the end of a process --------------------------------------------------------------------- */

/* A fiber that waits for one process, however many volumes share it. It may outlast `services`. */
struct lookout {
    LIST_ENTRY(lookout) link;
    struct services *services; /* NULL: they have been freed */
    pid_t pid;
    int pidfd;
};

static LIST_HEAD(, lookout) lookouts; /* glusterd has one lane */

static void lookout_run(void *arg)
{
    AUTO_FREE struct lookout *lookout = arg;
    AUTO_FD pidfd = lookout->pidfd;

    while (env_poll(pidfd, POLLIN, 0) < 0)
        env_sleep(NS_PER_S); /* no memory to wait with */
    LIST_REMOVE(lookout, link);
    if (!lookout->services)
        return;
    HOLD(&lookout->services->mutex);
    for (struct service *at = TAILQ_FIRST(&lookout->services->list); at; at = TAILQ_NEXT(at, link))
        if (at->pid == lookout->pid) {
            at->has_ended = true;
            fcond_wake_all(&at->changed);
        }
}

/* Returns whether its process has one. */
static bool lookout_post(const struct service *service)
{
    for (struct lookout *at = LIST_FIRST(&lookouts); at; at = LIST_NEXT(at, link))
        if (at->pid == service->process.pid && at->services == service->services)
            return true;
    AUTO_FREE struct lookout *lookout = malloc(sizeof(*lookout));
    AUTO_FD pidfd = fcntl(service->process.pidfd, F_DUPFD_CLOEXEC, 0);
    if (!lookout || pidfd < 0 || fiber_start("service's end", lookout_run, lookout) < 0)
        return false;
    *lookout = (struct lookout){ .services = service->services,
                                 .pid = service->process.pid,
                                 .pidfd = TAKE_FD(pidfd) };
    LIST_INSERT_HEAD(&lookouts, lookout, link);
    return TAKE(lookout);
}

/* --- supervision ------------------------------------------------------------------------------ */

static bool service_takes_restart(struct service *service)
{
    HOLD(&service->services->mutex);

    if (!service->must_restart)
        return false;
    service->must_restart = false;
    service->state = SERVICE_CHANGING;
    return true;
}

/* The same for all services, so that glusterd wakes only once. */
static uint64_t next_poll_ns(void)
{
    const uint64_t period_ns = POLL_MS * NS_PER_MS;

    return (env_now_ns() / period_ns + 1) * period_ns;
}

static bool service_is_steady_locked(const struct service *service)
{
    return service->is_wanted && !service->must_restart && !service->services->is_ending &&
           service->sets == service->attached_sets;
}

/* Waits until there may be something to do. Returns whether the process has ended. */
static bool service_rest(struct service *service)
{
    if (!service->kind->is_finished && lookout_post(service)) {
        HOLD(&service->services->mutex);
        while (!service->has_ended && service_is_steady_locked(service))
            fcond_wait(&service->changed, &service->services->mutex, "the service's end");
        if (!service->has_ended)
            return false;
    }
    return service_process_wait(&service->process, next_poll_ns());
}

/* Returns -ESRCH if the process dies while it is wanted. */
static int service_watch(struct service *service)
{
    struct service_process *process = &service->process;

    log_info("management", 0, "service %s is running: pid %d", service->label, (int)process->pid);
    service_set_state(service, SERVICE_RUNNING);
    while (service_should_run(service) && !shared_takes_other_sets(service)) {
        if (service_takes_restart(service)) {
            if (service->kind->sets)
                shared_stop(service, true);
            break;
        }
        if (!service_rest(service))
            continue;
        /* Another volume's fiber may have stopped a shared process. */
        if (service->kind->sets && (service_takes_restart(service) || !service_should_run(service)))
            return 0;
        log_error("management", 0, "service %s died: restarting it", service->label);
        return -ESRCH;
    }
    if (!service->kind->sets && !service->services->is_ending)
        service_process_stop(process);
    return 0;
}

/* Any change of the configuration cuts the pause short: it may have fixed the cause. */
static void service_back_off(struct service *service, uint64_t pause_ms)
{
    struct services *services = service->services;
    uint64_t until_ns = env_now_ns() + pause_ms * NS_PER_MS;
    int ret = 0;

    service_set_state(service, SERVICE_FAILED);
    HOLD(&services->mutex);
    while (ret == 0 && service->state == SERVICE_FAILED && service->is_wanted &&
           !services->is_ending)
        ret = fcond_wait_until(&services->changed, &services->mutex, "restart", until_ns);
    service->state = SERVICE_CHANGING;
}

/* Takes the service off the list, unless it is wanted. */
static bool service_retire(struct service *service)
{
    struct services *services = service->services;

    if (service->kind->sets && service_should_run(service))
        return false;
    if (service->kind->sets)
        shared_detach(service);
    HOLD(&services->mutex);
    if (service->is_wanted && !services->is_ending)
        return false;
    TAILQ_REMOVE(&services->list, service, link);
    fcond_wake_all(&services->changed);
    return true;
}

static void service_run(void *arg)
{
    struct service *service = arg;
    uint64_t pause_ms = BACKOFF_MIN_MS;

    do {
        uint64_t start_ns = env_now_ns();
        const int ret = service->kind->sets ? shared_bring_up(service) : service_bring_up(service);
        if (ret == 0 && service_watch(service) == 0)
            continue;
        if (env_now_ns() - start_ns > STABLE_S * NS_PER_S)
            pause_ms = BACKOFF_MIN_MS;
        service_back_off(service, pause_ms);
        pause_ms = MIN(2 * pause_ms, BACKOFF_MAX_MS);
    } while (!service_retire(service));
    service_free(service);
}

static struct service *service_add_locked(struct services *services,
                                          const struct service_kind *kind, const char *volume)
{
    struct service *service = calloc(1, sizeof(*service));

    if (service && service_process_init(&service->process, services->paths, kind, volume) == 0) {
        service->services = services;
        service->kind = kind;
        fcond_init(&service->changed);
        snprintf(service->volume, sizeof(service->volume), "%s", volume);
        if (kind->sets)
            snprintf(service->label, sizeof(service->label), "%s/%s", kind->name, volume);
        else
            snprintf(service->label, sizeof(service->label), "%s", service->process.id);
        if (fiber_start("service", service_run, service) == 0) {
            TAILQ_INSERT_TAIL(&services->list, service, link);
            return service;
        }
    }
    log_error("management", -ENOMEM, "cannot supervise %s of volume %s", kind->name, volume);
    service_free(service);
    return NULL;
}

/* The first time, unwanted services are looked for too: an earlier glusterd may have left them. */
static void service_follow_locked(struct services *services, const struct service_kind *kind,
                                  const struct config *config, const struct volume *volume)
{
    bool is_wanted = kind->is_wanted(config, volume);
    if (!is_wanted && services->has_followed)
        return;

    struct service *service = service_find_locked(services, kind->name, volume);
    if (!service)
        service = service_add_locked(services, kind, volume->name);
    if (!service)
        return;
    TAILQ_REMOVE(&services->list, service, link); /* so the next one is found at the head */
    TAILQ_INSERT_TAIL(&services->list, service, link);
    service->is_wanted |= is_wanted;
    if (kind->sets)
        service->sets = kind->sets(config, volume);
    if (is_wanted && kind->is_finished) {
        volume_unref(service->wanted_by);
        service->wanted_by = volume_ref(volume);
    }
}

static void services_wake_locked(struct services *services)
{
    for (struct service *at = TAILQ_FIRST(&services->list); at; at = TAILQ_NEXT(at, link))
        if (!service_is_steady_locked(at))
            fcond_wake_all(&at->changed);
    fcond_wake_all(&services->changed);
}

void services_follow(struct services *services, const struct config *config)
{
    struct service *service;
    HOLD(&services->mutex);

    TAILQ_FOREACH(service, &services->list, link)
    {
        service->is_wanted = false;
        if (service->state == SERVICE_FAILED)
            service->state = SERVICE_CHANGING;
    }
    for_each_service_kind(kind)
        for (unsigned i = 0; i < config->volume_count; i++)
            service_follow_locked(services, kind, config, config->volumes[i]);
    services->has_followed = true;
    services_wake_locked(services);
}

void services_allow_starts(struct services *services)
{
    HOLD(&services->mutex);

    services->may_start = true;
    fcond_wake_all(&services->changed);
}

int services_new(const struct paths *paths, struct services **ret_services)
{
    struct services *services = calloc(1, sizeof(*services));
    if (!services)
        return -ENOMEM;

    services->paths = paths;
    pthread_mutex_init(&services->mutex, NULL);
    fmutex_init(&services->sharing);
    fcond_init(&services->changed);
    TAILQ_INIT(&services->list);
    *ret_services = services;
    return 0;
}

static void services_drain(struct services *services)
{
    HOLD(&services->mutex);

    services->is_ending = true;
    services_wake_locked(services);
    while (!TAILQ_EMPTY(&services->list))
        fcond_wait(&services->changed, &services->mutex, "end of supervision");
}

void services_free(struct services *services)
{
    if (services)
        services_drain(services);
    for (struct lookout *at = LIST_FIRST(&lookouts); at; at = LIST_NEXT(at, link))
        if (at->services == services)
            at->services = NULL;
    free(services);
}

static bool is_changing_locked(struct services *services, const struct volume *volume)
{
    struct service *service;

    TAILQ_FOREACH(service, &services->list, link)
    if (service_covers(service, volume) &&
        (!service->is_wanted || service->must_restart || service->state == SERVICE_CHANGING ||
         (service->state == SERVICE_RUNNING && service->sets != service->attached_sets)))
        return true;
    return false;
}

void services_wait(struct services *services, const struct volume *volume, uint64_t until_ns)
{
    int ret = 0;

    if (!services)
        return;
    HOLD(&services->mutex);
    while (ret == 0 && is_changing_locked(services, volume))
        ret = fcond_wait_until(&services->changed, &services->mutex, "services", until_ns);
}

void services_kick(struct services *services)
{
    struct service *service;

    if (!services)
        return;
    HOLD(&services->mutex);
    TAILQ_FOREACH(service, &services->list, link)
    {
        if (service->state == SERVICE_FAILED)
            service->state = SERVICE_CHANGING;
    }
    fcond_wake_all(&services->changed);
}

void services_restart(struct services *services)
{
    struct service *service;

    if (!services)
        return;
    HOLD(&services->mutex);
    TAILQ_FOREACH(service, &services->list, link)
    {
        service->must_restart = service->state == SERVICE_RUNNING;
    }
    services_wake_locked(services);
}

json_t *services_list(struct services *services)
{
    json_t *rows = json_array();
    struct service *service;

    if (!services)
        return rows;
    HOLD(&services->mutex);
    TAILQ_FOREACH(service, &services->list, link)
    {
        const bool is_online = service->state == SERVICE_RUNNING;
        if (service->is_wanted)
            json_array_append_new(
                rows,
                json_pack("{s:s, s:s?, s:b, s:o?, s:o?}", "kind", service->kind->name, "volume",
                          service->kind->is_per_volume ? service->volume : NULL, "online",
                          is_online, "pid", is_online ? json_integer(service->pid) : NULL, "error",
                          service->error[0] ? name_to_json(service->error) : NULL));
    }
    return rows;
}

/* Returns the pid, or -1 if the service is not running. *ret_socket is the caller's to free. */
static pid_t service_locate(struct services *services, const char *kind,
                            const struct volume *volume, char **ret_socket)
{
    if (!services)
        return -1;
    HOLD(&services->mutex);
    const struct service *service = service_find_locked(services, kind, volume);

    if (!service || service->state != SERVICE_RUNNING)
        return -1;
    if (ret_socket)
        *ret_socket = strdup(service->process.socket);
    return service->pid;
}

int services_ask(struct services *services, const char *kind, const struct volume *volume,
                 const json_t *request, uint64_t until_ns, json_t **ret_reply)
{
    AUTO_FREE char *socket = NULL;

    services_wait(services, volume,
                  until_ns == COMMAND_NO_LIMIT ? env_now_ns() + PING_LIMIT_S * NS_PER_S : until_ns);
    if (service_locate(services, kind, volume, &socket) < 0)
        return -ENOTCONN;
    json_auto_t *named = json_pack("{s:s*}", "volume", volume ? volume->name : NULL);
    if (!socket || json_object_update(named, (json_t *)request) < 0)
        return -ENOMEM;
    return service_socket_ask(socket, named, until_ns, ret_reply);
}

json_t *services_inquire(struct services *services, const char *kind, const struct volume *volume,
                         const char *what, uint64_t until_ns)
{
    json_auto_t *request = json_pack("{s:s, s:s}", "command", "ask", "what", what), *reply = NULL;
    const int ret = services_ask(services, kind, volume, request, until_ns, &reply);

    return ret == 0 && command_number(reply, "ret", -1) == 0 ? TAKE(reply) : NULL;
}

json_t *services_status(struct services *services, const struct config *config,
                        const struct volume *volume, const char *kind)
{
    json_t *rows = json_array();
    char node[UUID_TEXT_SIZE];

    for_each_service_kind(row) {
        if ((*kind && strcmp(kind, row->name) != 0) || !row->is_listed ||
            !row->is_listed(config, volume))
            continue;
        pid_t pid = service_locate(services, row->name, volume, NULL);
        int port = pid > 0 && row->port ? row->port(config, volume) : 0;
        json_array_append_new(rows,
                              json_pack("{s:s, s:s, s:s, s:b, s:i, s:i}", "kind", row->name, "host",
                                        "localhost", "node", gfid_format(&config->node, node),
                                        "online", pid > 0, "port", port, "pid", (int)pid));
    }
    return rows;
}
