/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Runs the tables of findings over every object of a report. */
#include "mgmt/health/findings.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/feature.h"
#include "rpc/json_fields.h"

static const struct {
    const char *name, *status;
} severities[] = {
    [SEVERITY_NOTICE] = { "notice", "healthy" },
    [SEVERITY_WARNING] = { "warning", "degraded" },
    [SEVERITY_CRITICAL] = { "critical", "critical" },
};

/* --- for the functions of the tables ---------------------------------------------------------- */

void finding_text(struct finding *finding, const char *format, ...)
{
    va_list args;

    assert(!finding->row);
    va_start(args, format);
    finding->row = json_pack("{s:o?, s:n, s:n}", "text", json_vsprintf(format, args), "fix",
                             "fix-on");
    va_end(args);
}

void finding_fix(struct finding *finding, const char *server, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    field_put(finding->row, "fix", json_vsprintf(format, args));
    va_end(args);
    field_put(finding->row, "fix-on", server ? json_string(server) : NULL);
}

void finding_advice(struct finding *finding, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    field_put(finding->row, "advice", json_vsprintf(format, args));
    va_end(args);
}

char *shell_word(const char *text)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                                "%+,-./:=@_";

    if (*text && !text[strspn(text, plain)])
        return strdup(text);
    char *word = malloc(4 * strlen(text) + 3), *end = word;
    if (!word)
        return NULL;
    *end++ = '\'';
    for (; *text; text++)
        end = *text == '\'' ? stpcpy(end, "'\\''") : mempcpy(end, text, 1);
    stpcpy(end, "'");
    return word;
}

/* --- running them ----------------------------------------------------------------------------- */

static json_t *subject_of(const struct finding *at)
{
    if (at->daemon)
        return json_sprintf("%s/%s", at->name, field_text(at->daemon, "kind"));
    if (at->certificate)
        return json_sprintf("%s:%s", at->name, field_text(at->certificate, "path"));
    if (at->set && !at->brick)
        return json_sprintf("%s/%u", at->name, at->set_index + 1);
    return json_string(at->name);
}

static void check(const struct finding_kind *kind, enum scope scope, struct finding at)
{
    if (kind->scope != scope)
        return;
    kind->check(&at);
    if (!at.row)
        return;
    json_t *row = json_pack("{s:s, s:s, s:s?, s:o}", "code", kind->code, "severity",
                            severities[kind->severity].name, "volume",
                            at.volume ? field_text(at.volume, "name")
                                      : command_text(at.daemon, "volume", NULL),
                            "subject", subject_of(&at));
    json_object_update_new(row, at.row);
    if (!json_object_get(row, "advice"))
        field_put(row, "advice", kind->advice ? json_string(kind->advice) : NULL);
    json_array_append_new(json_object_get(at.report, "findings"), row);
}

static void server_check(const struct finding_kind *kind, struct finding at)
{
    at.name = field_text(at.server, "name");
    check(kind, SCOPE_SERVER, at);
    for_each_in(daemon, at.server, "daemons") {
        at.daemon = daemon;
        check(kind, SCOPE_DAEMON, at);
    }
    at.daemon = NULL;
    for_each_in(certificate, at.server, "certificates") {
        at.certificate = certificate;
        check(kind, SCOPE_CERTIFICATE, at);
    }
}

static void set_check(const struct finding_kind *kind, struct finding at)
{
    check(kind, SCOPE_SET, at);
    for_each_in(brick, at.set, "bricks") {
        at.brick = brick;
        at.name = field_text(brick, "name");
        check(kind, SCOPE_BRICK, at);
    }
}

static void volume_check(const struct finding_kind *kind, struct finding at)
{
    at.name = field_text(at.volume, "name");
    at.configured = config_volume(at.config, at.name);
    assert(at.configured);
    check(kind, SCOPE_VOLUME, at);
    for_each_in(set, at.volume, "sets") {
        at.set = set;
        at.set_index = set_index;
        set_check(kind, at);
    }
}

static void kind_check(const struct finding_kind *kind, struct finding at)
{
    check(kind, SCOPE_POOL, at);
    for_each_in(server, at.report, "servers") {
        at.server = server;
        server_check(kind, at);
    }
    at.server = NULL;
    for_each_in(volume, at.report, "volumes") {
        at.volume = volume;
        volume_check(kind, at);
    }
    at.volume = NULL;
    for_each_in(address, at.report, "addresses") {
        at.address = address;
        at.name = field_text(address, "address");
        check(kind, SCOPE_ADDRESS, at);
    }
    at.address = NULL;
    for_each_in(disk, json_object_get(at.report, "placement"), "disks") {
        at.disk = disk;
        at.name = field_text(disk, "name");
        check(kind, SCOPE_DISK, at);
    }
}

/* The findings are in order, so the first that applies is the worst. volume NULL: the pool. */
static const char *status_of(const json_t *report, const char *volume)
{
    for_each_in(finding, report, "findings")
        for (unsigned i = 0; i < ARRAY_SIZE(severities); i++)
            if (field_is(finding, "severity", severities[i].name) &&
                (!volume || field_is(finding, "volume", volume)))
                return severities[i].status;
    return "healthy";
}

/* A brick that is missing with its server has no finding of its own. */
static bool lacks_bricks(const json_t *volume)
{
    for_each_in(set, volume, "sets")
        for_each_in(brick, set, "bricks")
            if (field_is(brick, "state", "unknown") && field_is_known(set, "available"))
                return true;
    return false;
}

void findings_add(json_t *report, const struct config *config)
{
    const struct finding pool = { .config = config, .report = report, .name = "pool" };

    for (int severity = SEVERITY_CRITICAL; severity >= SEVERITY_NOTICE; severity--)
        for_each_feature(feature)
            for (unsigned i = 0; i < FINDING_TABLES_MAX && feature->findings[i]; i++)
                for (const struct finding_kind *kind = feature->findings[i]; kind->code; kind++)
                    if ((int)kind->severity == severity)
                        kind_check(kind, pool);
    for_each_in(volume, report, "volumes") {
        field_put(volume, "status", json_string(status_of(report, field_text(volume, "name"))));
        if (field_is(volume, "status", "healthy") && lacks_bricks(volume))
            field_put(volume, "status", json_string("degraded"));
    }
    field_put(report, "status", json_string(status_of(report, NULL)));
    if (field_is(report, "status", "healthy") && field_count(report, "incomplete") > 0)
        field_put(report, "status", json_string("unknown"));
}

char *finding_failed_disk(const struct finding *f)
{
    for_each_in(disk, json_object_get(f->report, "placement"), "disks") {
        const char *name = field_text(disk, "name");
        if (field_is(disk, "state", "failed") && strncmp(f->name, name, strlen(name)) == 0 &&
            f->name[strlen(name)] == '/')
            return shell_word(name);
    }
    return NULL;
}
