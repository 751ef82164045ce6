/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/console/routes.h"

#include <string.h>

#include "mgmt/features/console/assets.h"
#include "mgmt/features/console/heal_files.h"
#include "mgmt/features/events/events.h"
#include "mgmt/features/events/journal.h"
#include "mgmt/features/events/monitor.h"
#include "mgmt/features/jobs/jobs.h"
#include "mgmt/features/quota/monitoring.h"
#include "mgmt/features/top/top.h"
#include "mgmt/pool/pool.h"
#include "mgmt/volume/view.h"
#include "rpc/json_fields.h"

enum {
    /* However many browsers are open, the pool is asked no more often than this. */
    REPORT_AGE_MAX_MS = 2500,
    QUIET_REPORT_AGE_MAX_MS = 8500, /* every third refresh of a page */
    FILES_AGE_MAX_S = 5,
    TOP_AGE_MAX_MS = 800,
    EVENTS_MAX = 500,
};

/* Trusted Types make the browser refuse every way of turning a string into markup. */
const char *const site_headers[] = {
    "Content-Security-Policy",
    ("default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
     "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
     "require-trusted-types-for 'script'"),
    "X-Content-Type-Options",
    "nosniff",
    "Cross-Origin-Resource-Policy",
    "same-origin",
    "Referrer-Policy",
    "no-referrer",
    "Cache-Control",
    "no-store",
    NULL,
};

struct api_call {
    struct site *site;
    const struct http_request *request;
    const struct config *config;
    const struct volume *volume; /* that ?volume= names, or NULL */
};

static json_t *report_get(const struct site *site)
{
    struct monitor *monitor = site->glusterd->events->monitor;
    const uint64_t age_ms = monitor_is_quiet(monitor) ? QUIET_REPORT_AGE_MAX_MS : REPORT_AGE_MAX_MS;

    return monitor_report(monitor, age_ms * NS_PER_MS);
}

static json_t *pool_serve(const struct api_call *call)
{
    json_t *report = report_get(call->site);

    return json_pack("{s:o, s:I}", "report", report, "lastEvent",
                     (json_int_t)journal_last_id(call->site->glusterd->events->journal));
}

static json_t *events_serve(const struct api_call *call)
{
    return journal_read(call->site->glusterd->events->journal,
                        &(struct journal_query){ .count = EVENTS_MAX });
}

static json_t *charts_serve(const struct api_call *call)
{
    return charts_json(call->site->charts, call->volume, http_query(call->request, "range") ?: "");
}

static json_t *volume_serve(const struct api_call *call)
{
    return volume_view(call->config, call->volume);
}

static json_t *files_serve(const struct api_call *call)
{
    struct site *site = call->site;
    FLOCK(&site->listing);

    if (!field_is(site->files, "volume", call->volume->name) ||
        env_now_ns() - site->files_ns > FILES_AGE_MAX_S * NS_PER_S) {
        json_auto_t *report = report_get(site);
        json_decref(TAKE(site->files));
        site->files = heal_files(site->glusterd, call->volume, report);
        site->files_ns = env_now_ns();
    }
    return json_incref(site->files);
}

static json_t *quota_serve(const struct api_call *call)
{
    return quota_console_view(call->site->glusterd, call->volume);
}

static json_t *job_list_serve(const struct api_call *call)
{
    struct site *site = call->site;
    FLOCK(&site->surveying);

    if (!site->jobs || env_now_ns() - site->jobs_ns > REPORT_AGE_MAX_MS * NS_PER_MS) {
        json_decref(TAKE(site->jobs));
        site->jobs = jobs_report(site->glusterd, call->config, NULL);
        site->jobs_ns = env_now_ns();
    }
    return json_incref(site->jobs);
}

static json_t *top_serve(const struct api_call *call)
{
    struct site *site = call->site;
    const char *name = call->volume ? call->volume->name : "";
    FLOCK(&site->measuring);

    if (!site->top || !field_is(site->top, "volume", name) ||
        env_now_ns() - site->top_ns > TOP_AGE_MAX_MS * NS_PER_MS) {
        json_decref(TAKE(site->top));
        site->top = top_report(site->glusterd, call->config, call->volume);
        field_put(site->top, "volume", json_string(name));
        site->top_ns = env_now_ns();
    }
    return json_incref(site->top);
}

static const struct route {
    const char *path;
    json_t *(*serve)(const struct api_call *call);
    bool needs_volume;
} routes[] = {
    { "/api/pool", pool_serve, false },     { "/api/events", events_serve, false },
    { "/api/charts", charts_serve, false }, { "/api/jobs", job_list_serve, false },
    { "/api/volume", volume_serve, true },  { "/api/files", files_serve, true },
    { "/api/quota", quota_serve, true },    { "/api/top", top_serve, false },
};

static struct http_reply route_serve(struct site *site, const struct route *route,
                                     const struct http_request *request)
{
    AUTO(config) config = pool_get(site->glusterd->pool);
    const char *name = http_query(request, "volume");
    const struct api_call call = {
        .site = site,
        .request = request,
        .config = config,
        .volume = name ? config_volume(config, name) : NULL,
    };

    if (!access_has_token(site->token, http_header(request, "Authorization")))
        return http_text(403, "this needs the token that `gluster console status` shows\n");
    if (!call.volume && (name || route->needs_volume))
        return http_text(404, "no such volume\n");
    json_auto_t *value = route->serve(&call);
    char *text = json_dumps(value, JSON_COMPACT | JSON_REAL_PRECISION(12));
    return (struct http_reply){ 200, "application/json", text, text ? strlen(text) : 0, true };
}

struct http_reply site_serve(const struct http_request *request, void *arg)
{
    const char *path = http_path(request);

    for (unsigned i = 0; i < ARRAY_SIZE(routes); i++)
        if (strcmp(routes[i].path, path) == 0)
            return route_serve(arg, &routes[i], request);
    const struct asset *asset = asset_find(path);
    if (asset)
        return (struct http_reply){ 200, asset->type, (const char *)asset->body, asset->bytes,
                                    false };
    return http_text(404, "not found\n");
}

void site_init(struct site *site, struct glusterd *glusterd, struct charts *charts)
{
    *site = (struct site){ .glusterd = glusterd, .charts = charts };
    fmutex_init(&site->listing);
    fmutex_init(&site->surveying);
    fmutex_init(&site->measuring);
}

void site_fini(struct site *site)
{
    fmutex_fini(&site->listing);
    fmutex_fini(&site->surveying);
    fmutex_fini(&site->measuring);
    json_decref(site->files);
    json_decref(site->jobs);
    json_decref(site->top);
}
