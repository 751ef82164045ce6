/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/console/console.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/address.h"
#include "core/log.h"
#include "mgmt/base/local_file.h"
#include "mgmt/features/console/routes.h"
#include "mgmt/features/events/events.h"
#include "mgmt/health/event.h"
#include "rpc/json_fields.h"

#define SETTINGS_DIR "mortar"
#define SETTINGS_FILE "console.json"

enum {
    PEM_BYTES_MAX = 64 << 10,
    ERROR_SIZE = 1024,
};

struct listener {
    json_t *settings; /* listen, token, and for TLS cert and key */
    char *certificate, *key;
    struct http_config config;
    struct site site;
    struct http_server *server;
};

struct console {
    struct glusterd *glusterd;
    struct fmutex mutex; /* held by a command */
    struct listener *listener;
    struct charts *charts;
    bool is_stopping;
    char error[ERROR_SIZE]; /* why it did not start with glusterd */
};

#define FAIL(error, ret, ...) (snprintf(error, ERROR_SIZE, __VA_ARGS__), ret)

/* --- the listener ----------------------------------------------------------------------------- */

struct pem_reading {
    const char *path;
    char *text;
    ssize_t ret;
};

static void pem_read_job(void *arg)
{
    struct pem_reading *job = arg;
    AUTO_FD fd = env_openat(AT_FDCWD, job->path, O_RDONLY | O_NONBLOCK, 0);

    job->ret = fd < 0 ? fd : env_preadv(fd, &(struct iovec){ job->text, PEM_BYTES_MAX }, 1, 0);
}

static int pem_read(const char *path, char **ret_text, char error[ERROR_SIZE])
{
    struct pem_reading job = { path, *ret_text = calloc(1, PEM_BYTES_MAX + 1), -ENOMEM };

    if (path[0] != '/')
        return FAIL(error, -EINVAL, "%s is not an absolute path", path);
    if (job.text)
        hop(pool_default(), pem_read_job, &job);
    if (job.ret < 0)
        return FAIL(error, (int)job.ret, "Cannot read %s: %s", path, strerror((int)-job.ret));
    return 0;
}

static void listener_free(struct listener *listener)
{
    if (!listener)
        return;
    http_server_free(listener->server);
    site_fini(&listener->site);
    json_decref(listener->settings);
    free(listener->certificate);
    free(listener->key);
    free(listener);
}
AUTO_DEFINE(listener, listener_free)

static int listener_configure(struct listener *listener, char error[ERROR_SIZE])
{
    const char *where = field_text(listener->settings, "listen");
    const char *certificate = command_text(listener->settings, "cert", NULL);
    const char *key = command_text(listener->settings, "key", NULL);

    listener->site.token = field_text(listener->settings, "token");
    if (!access_token_is_valid(listener->site.token))
        return FAIL(error, -EBADMSG, "The token in " SETTINGS_FILE " is damaged");
    int ret = http_address_parse(where, &listener->config.address);
    if (ret == -EINVAL)
        return FAIL(error, ret, "%s is not PORT or ADDRESS:PORT", where);
    if (ret < 0)
        return FAIL(error, ret, "Cannot resolve the address in %s", where);
    if (!certificate != !key)
        return FAIL(error, -EINVAL, "TLS needs both cert <FILE> and key <FILE>");
    if (!key && !access_address_is_loopback(&listener->config.address))
        return FAIL(error, -EINVAL,
                    "%s is not a loopback address, so it needs TLS: add cert <FILE> key <FILE>",
                    where);
    if (key && ((ret = pem_read(certificate, &listener->certificate, error)) < 0 ||
                (ret = pem_read(key, &listener->key, error)) < 0))
        return ret;
    listener->config.certificate = listener->certificate;
    listener->config.key = listener->key;
    return 0;
}

/* Checks the settings and reads their files, but does not listen yet. */
static int listener_new(struct console *console, json_t *settings, struct listener **ret_listener,
                        char error[ERROR_SIZE])
{
    AUTO(listener) listener = calloc(1, sizeof(*listener));

    if (!listener)
        return FAIL(error, -ENOMEM, "Out of memory");
    listener->settings = json_incref(settings);
    listener->config = (struct http_config){
        .headers = site_headers, .is_parallel = true, .handle = site_serve, .arg = &listener->site
    };
    site_init(&listener->site, console->glusterd, console->charts);
    int ret = listener_configure(listener, error);
    if (ret == 0)
        *ret_listener = TAKE(listener);
    return ret;
}

static int listener_start(struct listener *listener, char error[ERROR_SIZE])
{
    const char *where = field_text(listener->settings, "listen");

    int ret = http_server_new(&listener->config, &listener->server);
    if (ret == 0)
        return 0;
    if (listener->key && ret != -EADDRINUSE && ret != -EADDRNOTAVAIL && ret != -EACCES)
        return FAIL(error, -EINVAL,
                    "Cannot start TLS on %s: the files must be a PEM certificate and its "
                    "unencrypted key",
                    where);
    return FAIL(error, ret, "Cannot listen on %s: %s", where, strerror(-ret));
}

static json_t *listener_url(struct console *console)
{
    const struct listener *listener = console->listener;
    char host[MEMBER_NAME_SIZE];

    address_host(&listener->config.address, host);
    if (strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0)
        events_server_name(console->glusterd, host);
    const bool is_ipv6 = strchr(host, ':');
    return json_sprintf("%s://%s%s%s:%u/", listener->key ? "https" : "http", is_ipv6 ? "[" : "",
                        host, is_ipv6 ? "]" : "", address_port(&listener->config.address));
}

/* --- turning it on and off -------------------------------------------------------------------- */

static void console_turn_off(struct console *console)
{
    listener_free(TAKE(console->listener));
    charts_free(TAKE(console->charts));
}

static int settings_save(struct console *console, const json_t *settings, char error[ERROR_SIZE])
{
    int ret = local_file_write(console->glusterd->paths.work_dir, SETTINGS_DIR, SETTINGS_FILE,
                               settings);

    return ret < 0 ? FAIL(error, ret, "Cannot save the setting: %s", strerror(-ret)) : 0;
}

/* If the new settings fail, a console that was running goes on with its old ones. */
static int console_turn_on(struct console *console, json_t *settings, char error[ERROR_SIZE])
{
    struct listener *old = console->listener, *next = NULL;

    int ret = console->charts ? 0 : charts_new(console->glusterd, &console->charts);
    if (ret < 0)
        return FAIL(error, ret, "Out of memory");
    ret = listener_new(console, settings, &next, error);
    if (ret == 0 && old) /* it may have the same port */
        http_server_free(TAKE(old->server));
    if (ret == 0)
        ret = listener_start(next, error);
    if (ret == 0)
        ret = settings_save(console, settings, error);
    if (ret == 0) {
        listener_free(old);
        console->listener = next;
        console->error[0] = '\0';
        return 0;
    }
    listener_free(next);
    if (!old || (!old->server && listener_start(old, console->error) < 0))
        console_turn_off(console);
    return ret;
}

/* --- the command ------------------------------------------------------------------------------ */

static json_t *status_run(struct console *console)
{
    const struct listener *listener = console->listener;

    return json_pack("{s:i, s:b, s:o?, s:s?, s:b, s:s?}", "ret", 0, "running", listener != NULL,
                     "url", listener ? listener_url(console) : NULL, "token",
                     listener ? listener->site.token : NULL, "tokenRequired", listener != NULL,
                     "error", console->error[0] ? console->error : NULL);
}

static void change_record(struct console *console, const char *code, const char *what)
{
    json_auto_t *url = listener_url(console);
    const char *text = json_string_value(url) ?: "";

    events_record(console->glusterd,
                  json_pack("[o]", event_new(code, NULL, text, "The web console at %s was %s.",
                                             text, what)));
}

static json_t *start_run(struct console *console, const json_t *request)
{
    char token[ACCESS_TOKEN_SIZE], error[ERROR_SIZE];
    json_auto_t *stored = NULL;

    /* A console that could not start with glusterd keeps its token too. */
    (void)local_file_read(console->glusterd->paths.work_dir, SETTINGS_DIR, SETTINGS_FILE, &stored);
    const char *old = console->listener ? console->listener->site.token
                                        : field_text(stored, "token");
    access_token_make(token);
    json_auto_t *settings = json_pack("{s:s, s:s, s:s*, s:s*}", "listen",
                                      command_text(request, "listen", CONSOLE_DEFAULT_ADDRESS),
                                      "token", access_token_is_valid(old) ? old : token, "cert",
                                      command_text(request, "cert", NULL), "key",
                                      command_text(request, "key", NULL));
    if (!settings)
        return NULL;
    int ret = console_turn_on(console, settings, error);
    if (ret < 0)
        return command_error(-1, -ret, "%s", error);
    change_record(console, "CONSOLE_STARTED", "turned on");
    return status_run(console);
}

static json_t *stop_run(struct console *console)
{
    int ret = local_file_remove(console->glusterd->paths.work_dir, SETTINGS_DIR, SETTINGS_FILE);

    if (ret < 0)
        return command_error(-1, -ret, "Cannot save the setting: %s", strerror(-ret));
    if (console->listener)
        change_record(console, "CONSOLE_STOPPED", "turned off");
    console_turn_off(console);
    console->error[0] = '\0';
    return status_run(console);
}

json_t *console_command(const json_t *request, void *arg)
{
    struct console *console = ((struct glusterd *)arg)->console;
    const char *verb = field_text(request, "verb");

    if (!console)
        return command_error(-1, EAGAIN, "glusterd has not finished starting");
    FLOCK(&console->mutex);
    if (console->is_stopping)
        return command_error(-1, EAGAIN, "glusterd is stopping");
    if (strcmp(verb, "start") == 0)
        return start_run(console, request);
    if (strcmp(verb, "stop") == 0)
        return stop_run(console);
    if (strcmp(verb, "status") == 0)
        return status_run(console);
    return command_error(-1, EINVAL, "Unknown console command: %.100s", verb);
}

/* --- with glusterd ---------------------------------------------------------------------------- */

int console_open(struct glusterd *glusterd)
{
    struct console *console = calloc(1, sizeof(*console));
    json_auto_t *settings = NULL;

    if (!console)
        return -ENOMEM;
    console->glusterd = glusterd;
    fmutex_init(&console->mutex);
    int ret = local_file_read(glusterd->paths.work_dir, SETTINGS_DIR, SETTINGS_FILE, &settings);
    if (ret < 0 && ret != -ENOENT)
        snprintf(console->error, ERROR_SIZE, "Cannot read " SETTINGS_FILE ": %s", strerror(-ret));
    if (json_object_size(settings) > 0)
        (void)console_turn_on(console, settings, console->error); /* logged below */
    if (console->error[0])
        log_error("console", 0, "the web console is not running: %s", console->error);
    glusterd->console = console;
    return 0;
}

void console_stop(struct glusterd *glusterd)
{
    struct console *console = glusterd->console;

    if (!console)
        return;
    FLOCK(&console->mutex);
    console->is_stopping = true;
    console_turn_off(console);
}

void console_close(struct glusterd *glusterd)
{
    if (glusterd->console)
        fmutex_fini(&glusterd->console->mutex);
    free(TAKE(glusterd->console));
}
