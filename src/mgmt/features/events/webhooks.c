/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/events/webhooks.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/log.h"
#include "mgmt/base/alarm.h"
#include "mgmt/base/local_file.h"
#include "mgmt/features/events/events.h"
#include "mgmt/health/event.h"
#include "rpc/json_fields.h"

#define WEBHOOKS_FILE "webhooks.json"

enum {
    BATCH_MAX = 100,
    RETRY_MAX_S = 60,
    IDLE_S = 3600,
    DRAIN_LIMIT_MS = 1000,
    DRAIN_POLL_MS = 10,
};

struct webhook {
    struct webhooks *all;
    json_t *stored; /* its entry in the file, which owns the strings of settings */
    struct webhook_settings settings;
    struct alarm alarm;
    char error[DELIVERY_ERROR_SIZE]; /* of the latest attempt */
};

struct webhooks {
    struct glusterd *glusterd;
    struct journal *journal;
    struct fmutex changing; /* held by a command; taken before `saving` */
    struct fmutex saving;
    struct webhook *list[WEBHOOKS_MAX];
    unsigned count;
    int load_error; /* the file is there but unusable, and is not overwritten */
};

/* --- the file --------------------------------------------------------------------------------- */

int webhook_settings_decode(const json_t *json, struct webhook_settings *ret_settings)
{
    const struct webhook_settings settings = {
        .receiver = { field_text(json, "url"), field_text(json, "secret"),
                      command_text(json, "ca", NULL), command_text(json, "token", NULL) },
        .severity = field_text(json, "severity"),
        .delivered = command_number(json, "delivered", -1),
    };

    if (!delivery_url_is_valid(settings.receiver.url) ||
        !delivery_secret_is_valid(settings.receiver.secret) ||
        (settings.receiver.token && !delivery_token_is_valid(settings.receiver.token)) ||
        event_severity_rank(settings.severity) < 0 || settings.delivered < 0 ||
        settings.delivered > INT64_C(1) << 53)
        return -EBADMSG;
    *ret_settings = settings;
    return 0;
}

/* Writes the list as it would be with `added` and without `removed`; both may be NULL. */
static int list_save_locked(struct webhooks *all, json_t *added, const struct webhook *removed)
{
    json_auto_t *entries = json_array();
    int failed = added ? json_array_append(entries, added) : 0;

    for (unsigned i = all->count; i-- > 0;) {
        const struct webhook *hook = all->list[i];
        failed |= json_object_set_new(hook->stored, "delivered",
                                      json_integer(hook->settings.delivered));
        if (hook != removed)
            failed |= json_array_insert(entries, 0, hook->stored);
    }
    return failed ? -ENOMEM
                  : local_file_write(all->glusterd->paths.work_dir, EVENTS_DIR, WEBHOOKS_FILE,
                                     entries);
}

/* --- delivering ------------------------------------------------------------------------------- */

/* Returns false if the webhook is stopped first. */
static bool event_deliver(struct webhook *hook, const json_t *event)
{
    json_auto_t *host = delivery_url_host(hook->settings.receiver.url);
    char error[DELIVERY_ERROR_SIZE];

    for (uint64_t pause_s = 1; !hook->alarm.is_stopped; pause_s = MIN(2 * pause_s, RETRY_MAX_S)) {
        int ret = delivery_post(&hook->all->glusterd->paths, &hook->settings.receiver, event,
                                &hook->alarm.is_stopped, error);
        if (ret < 0 && !hook->error[0] && !hook->alarm.is_stopped)
            log_warn("events", 0, "cannot post to the webhook at %s, will retry: %s",
                     json_string_value(host) ?: "", error);
        memcpy(hook->error, error, sizeof(error));
        if (ret == 0)
            return true;
        const uint64_t until_ns = env_now_ns() + pause_s * NS_PER_S;
        while (alarm_wait(&hook->alarm, until_ns) && env_now_ns() < until_ns) {
        }
    }
    return false;
}

/* Returns false if the history cannot be read. */
static bool batch_deliver(struct webhook *hook)
{
    struct webhook_settings *settings = &hook->settings;
    const int64_t last_id = journal_last_id(hook->all->journal);
    const struct journal_query query = { .after = settings->delivered,
                                         .severity = event_severity_rank(settings->severity),
                                         .count = BATCH_MAX,
                                         .is_from_start = true };
    json_auto_t *events = journal_read(hook->all->journal, &query);

    if (!events)
        return false;
    if (json_array_size(events) == 0)
        settings->delivered = last_id;
    for (size_t i = 0; i < json_array_size(events); i++)
        if (event_deliver(hook, json_array_get(events, i)))
            settings->delivered = field_number(json_array_get(events, i), "id");
    FLOCK(&hook->all->saving);
    (void)list_save_locked(hook->all, NULL, NULL); /* at worst, a restart repeats events */
    return true;
}

static void webhook_run(void *arg)
{
    struct webhook *hook = arg;
    uint64_t pause_s = 0;

    while (alarm_wait(&hook->alarm, env_now_ns() + pause_s * NS_PER_S)) {
        if (hook->settings.delivered >= journal_last_id(hook->all->journal))
            pause_s = IDLE_S;
        else
            pause_s = batch_deliver(hook) ? 0 : RETRY_MAX_S;
    }
}

static void webhook_free(struct webhook *hook)
{
    alarm_stop(&hook->alarm);
    json_decref(hook->stored);
    free(hook);
}

static int webhook_start(struct webhooks *all, json_t *stored)
{
    AUTO_FREE struct webhook *hook = calloc(1, sizeof(*hook));

    assert(all->count < WEBHOOKS_MAX);
    int ret = hook ? webhook_settings_decode(stored, &hook->settings) : -ENOMEM;
    if (ret < 0)
        return ret;
    hook->all = all;
    hook->stored = json_incref(stored);
    journal_skip_ids(all->journal, hook->settings.delivered);
    ret = alarm_start(&hook->alarm, "webhook", webhook_run, hook);
    if (ret < 0)
        webhook_free(TAKE(hook));
    else
        all->list[all->count++] = TAKE(hook);
    return ret;
}

void webhooks_wake(struct webhooks *webhooks)
{
    for (unsigned i = 0; webhooks && i < webhooks->count; i++)
        alarm_ring(&webhooks->list[i]->alarm);
}

/* --- commands --------------------------------------------------------------------------------- */

static json_t *webhooks_status(struct webhooks *webhooks)
{
    json_t *rows = json_array();

    for (unsigned i = 0; i < webhooks->count; i++) {
        const struct webhook *hook = webhooks->list[i];
        const struct webhook_settings *settings = &hook->settings;
        const json_int_t backlog = journal_last_id(webhooks->journal) - settings->delivered;
        json_array_append_new(rows,
                              json_pack("{s:s, s:s, s:s?, s:I, s:s?}", "url",
                                        settings->receiver.url, "severity", settings->severity,
                                        "caFile", settings->receiver.ca_file, "backlog", backlog,
                                        "error", hook->error[0] ? hook->error : NULL));
    }
    return rows;
}

unsigned webhooks_failing(const struct webhooks *webhooks)
{
    unsigned count = webhooks->load_error < 0;

    for (unsigned i = 0; i < webhooks->count; i++)
        count += webhooks->list[i]->error[0] != '\0';
    return count;
}

static json_t *webhook_event(const char *code, const char *url, const char *what)
{
    json_auto_t *host = delivery_url_host(url);
    const char *text = json_string_value(host) ?: "";

    return event_new(code, NULL, text, "The webhook at %s was %s.", text, what);
}

static json_t *add_run(struct webhooks *all, const json_t *request, const char *url)
{
    const char *severity = command_text(request, "severity", "info");
    const char *ca_file = command_text(request, "ca", NULL);
    const char *token = command_text(request, "token", NULL);
    char secret[DELIVERY_SECRET_SIZE];

    if (all->count == WEBHOOKS_MAX)
        return command_error(-1, E2BIG, "A server can have at most %d webhooks", WEBHOOKS_MAX);
    if (event_severity_rank(severity) < 0)
        return command_error(-1, EINVAL, "The severity must be info, notice, warning or critical");
    if (ca_file && (ca_file[0] != '/' || env_faccessat(AT_FDCWD, ca_file, R_OK, 0) < 0))
        return command_error(-1, ENOENT, "%s is not the absolute path of a readable file", ca_file);
    if (token && !delivery_token_is_valid(token))
        return command_error(-1, EINVAL,
                             "A token has up to %d ASCII characters, without spaces, quotes or "
                             "backslashes. Leave out the word 'Bearer'",
                             DELIVERY_TOKEN_BYTES_MAX);
    delivery_secret_make(secret);
    json_auto_t *stored = json_pack("{s:s, s:s, s:s*, s:s*, s:s, s:I}", "url", url, "secret",
                                    secret, "ca", ca_file, "token", token, "severity", severity,
                                    "delivered", (json_int_t)journal_last_id(all->journal));
    FLOCK(&all->saving);
    int ret = stored ? list_save_locked(all, stored, NULL) : -ENOMEM;
    if (ret == 0 && (ret = webhook_start(all, stored)) < 0)
        (void)list_save_locked(all, NULL, NULL);
    if (ret < 0)
        return command_error(-1, -ret, "Cannot save the webhook: %s", strerror(-ret));
    events_record(all->glusterd, json_pack("[o]", webhook_event("WEBHOOK_ADDED", url, "added")));
    return json_pack("{s:i, s:s}", "ret", 0, "secret", secret);
}

static int list_remove(struct webhooks *all, unsigned index)
{
    FLOCK(&all->saving);

    int ret = list_save_locked(all, NULL, all->list[index]);
    if (ret < 0)
        return ret;
    all->count--;
    memmove(&all->list[index], &all->list[index + 1], (all->count - index) * sizeof(all->list[0]));
    return 0;
}

static json_t *remove_run(struct webhooks *all, unsigned index, const char *url)
{
    struct webhook *hook = all->list[index];

    int ret = list_remove(all, index);
    if (ret < 0)
        return command_error(-1, -ret, "Cannot save the webhooks: %s", strerror(-ret));
    webhook_free(hook);
    events_record(all->glusterd,
                  json_pack("[o]", webhook_event("WEBHOOK_REMOVED", url, "removed")));
    return command_ok();
}

/* The test event has the id 0 and is not part of the history. */
static json_t *test_run(struct webhooks *all, const struct webhook *hook, const char *url)
{
    json_auto_t *event = webhook_event("WEBHOOK_TEST", url, "tested");
    char error[DELIVERY_ERROR_SIZE], now[EVENT_TIME_SIZE], server[MEMBER_NAME_SIZE];

    event_with(event, "time", event_time_format(env_wallclock(), now));
    event_with(event, "server", events_server_name(all->glusterd, server));
    int ret = delivery_post(&all->glusterd->paths, &hook->settings.receiver, event,
                            &hook->alarm.is_stopped, error);
    return ret < 0 ? command_error(-1, -ret, "%s", error) : command_ok();
}

json_t *webhooks_command(struct webhooks *webhooks, const json_t *request)
{
    const char *verb = field_text(request, "verb"), *url = field_text(request, "url");
    unsigned index = 0;
    FLOCK(&webhooks->changing);

    if (webhooks->load_error < 0)
        return command_error(-1, -webhooks->load_error,
                             "Cannot use %s/" EVENTS_DIR "/" WEBHOOKS_FILE ": %s. Repair or remove "
                             "it, and restart glusterd.",
                             webhooks->glusterd->paths.work_dir, strerror(-webhooks->load_error));
    if (strcmp(verb, "list") == 0)
        return json_pack("{s:i, s:o}", "ret", 0, "webhooks", webhooks_status(webhooks));
    if (!delivery_url_is_valid(url))
        return command_error(-1, EINVAL,
                             "The URL must begin with http:// or https://, name a host and a "
                             "valid port, and have at most %d ASCII characters without spaces",
                             DELIVERY_URL_BYTES_MAX);
    while (index < webhooks->count &&
           strcmp(webhooks->list[index]->settings.receiver.url, url) != 0)
        index++;
    if (strcmp(verb, "add") == 0)
        return index < webhooks->count
                   ? command_error(-1, EEXIST, "This server already has a webhook with that URL")
                   : add_run(webhooks, request, url);
    if (index == webhooks->count)
        return command_error(-1, ENOENT, "This server has no webhook with that URL");
    if (strcmp(verb, "remove") == 0)
        return remove_run(webhooks, index, url);
    if (strcmp(verb, "test") == 0)
        return test_run(webhooks, webhooks->list[index], url);
    return command_error(-1, EINVAL, "Unknown webhook command: %.100s", verb);
}

/* --- starting and stopping -------------------------------------------------------------------- */

static int list_load(struct webhooks *all, json_t **ret_entries)
{
    struct webhook_settings settings;

    int ret = local_file_read(all->glusterd->paths.work_dir, EVENTS_DIR, WEBHOOKS_FILE,
                              ret_entries);
    if (ret < 0)
        return ret == -ENOENT ? 0 : ret;
    if (!json_is_array(*ret_entries) || json_array_size(*ret_entries) > WEBHOOKS_MAX)
        return -EBADMSG;
    for (size_t i = 0; i < json_array_size(*ret_entries) && ret == 0; i++)
        ret = webhook_settings_decode(json_array_get(*ret_entries, i), &settings);
    return ret;
}

int webhooks_new(struct glusterd *glusterd, struct journal *journal, struct webhooks **ret_webhooks)
{
    struct webhooks *all = calloc(1, sizeof(*all));
    json_auto_t *entries = NULL;
    int ret = 0;

    if (!all)
        return -ENOMEM;
    all->glusterd = glusterd;
    all->journal = journal;
    fmutex_init(&all->changing);
    fmutex_init(&all->saving);
    all->load_error = list_load(all, &entries);
    if (all->load_error < 0)
        log_error("events", all->load_error,
                  "cannot use %s/" EVENTS_DIR "/" WEBHOOKS_FILE "; no events are posted",
                  glusterd->paths.work_dir);
    for (size_t i = 0; all->load_error == 0 && i < json_array_size(entries) && ret == 0; i++)
        ret = webhook_start(all, json_array_get(entries, i));
    *ret_webhooks = all;
    return ret;
}

/* Gives receivers that work a moment to hear that glusterd stops. */
static void webhooks_drain(const struct webhooks *all)
{
    const uint64_t until_ns = env_now_ns() + DRAIN_LIMIT_MS * NS_PER_MS;

    for (unsigned i = 0; i < all->count; i++)
        while (all->list[i]->settings.delivered < journal_last_id(all->journal) &&
               !all->list[i]->error[0] && env_now_ns() < until_ns)
            env_sleep(DRAIN_POLL_MS * NS_PER_MS);
}

void webhooks_free(struct webhooks *webhooks)
{
    if (!webhooks)
        return;
    webhooks_drain(webhooks);
    for (unsigned i = 0; i < webhooks->count; i++) /* each saves the whole list as it ends */
        alarm_stop(&webhooks->list[i]->alarm);
    for (unsigned i = 0; i < webhooks->count; i++) {
        json_decref(webhooks->list[i]->stored);
        free(webhooks->list[i]);
    }
    fmutex_fini(&webhooks->changing);
    fmutex_fini(&webhooks->saving);
    free(webhooks);
}
