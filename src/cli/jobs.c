/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/jobs.h"

#include "cli/health/terminal.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

enum {
    CELL_SIZE = 96
};

enum order_next jobs_parse(struct order *order)
{
    if (order->count > 1)
        return ORDER_USAGE;
    if (order->count == 1)
        order_set(order, "volume", json_string(order->args[0]));
    return ORDER_SEND;
}

static const char *progress_text(const json_t *job, char text[CELL_SIZE])
{
    const char *unit = field_text(job, "unit");

    if (field_is_known(job, "percent"))
        snprintf(text, CELL_SIZE, "%lld%%", field_number(job, "percent"));
    else if (field_is_known(job, "pending"))
        snprintf(text, CELL_SIZE, "%s left: %lld", unit, field_number(job, "pending"));
    else if (field_is_known(job, "done"))
        snprintf(text, CELL_SIZE, "%s done: %lld", unit, field_number(job, "done"));
    else
        *text = '\0';
    return text;
}

/* Jobs of one kind and volume have the same commands, unless those name the subject. */
static void controls_show(const json_t *reply)
{
    json_auto_t *shown = json_object();

    for_each_in(job, reply, "jobs") {
        const char *volume = field_text(job, "volume");
        const char *pause = field_text(job, "pause"), *stop = field_text(job, "stop");
        json_auto_t *name = json_sprintf("%s%s%s", field_text(job, "kind"), *volume ? " of " : "",
                                         volume);
        json_auto_t *key = json_sprintf("%s %s %s", json_string_value(name) ?: "", pause, stop);
        if (!name || !key || json_object_get(shown, json_string_value(key)))
            continue;
        if (json_object_size(shown) == 0)
            putchar('\n');
        json_object_set_new(shown, json_string_value(key), json_true());
        if (*pause)
            say("To pause %s: %s", json_string_value(name), pause);
        if (*stop)
            say("To stop %s: %s", json_string_value(name), stop);
        if (!*pause && !*stop)
            say("No command pauses or stops %s.", json_string_value(name));
    }
}

int jobs_show(const struct order *order)
{
    const size_t count = field_count(order->reply, "jobs");
    struct grid grid = grid_begin("VOLUME|JOB|SERVER|SUBJECT|STATE*|PROGRESS|LEFT>|WAITS FOR");
    char progress[CELL_SIZE];

    say("%s%s.", count ? human_count((long long)count, "job", "jobs").text : "No jobs",
        field_count(order->reply, "incomplete") ? " found, but the list is incomplete" : "");
    for_each_in(job, order->reply, "jobs") {
        const long long left_s = field_number(job, "seconds-left");
        grid_row(&grid, (const char *[]){ field_text(job, "volume"), field_text(job, "kind"),
                                          field_text(job, "server"), field_text(job, "subject"),
                                          field_text(job, "state"), progress_text(job, progress),
                                          left_s ? human_seconds(left_s).text : "",
                                          field_text(job, "waits-for") });
    }
    grid_end(&grid);
    controls_show(order->reply);
    for_each_in(note, order->reply, "incomplete") {
        if (note_index == 0)
            putchar('\n');
        paragraph_print(0, STYLE_WARNING, json_string_value(note) ?: "");
    }
    return 0;
}

static const struct view_field job_json[] = {
    FIELD(TEXT, "kind", "kind"),
    FIELD(TEXT, "volume", "volume"),
    FIELD(TEXT, "server", "server"),
    FIELD(TEXT, "subject", "subject"),
    FIELD(TEXT, "state", "state"),
    FIELD(TEXT, "waitsFor", "waits-for"),
    FIELD(COUNT, "percent", "percent"),
    FIELD(TEXT, "unit", "unit"),
    FIELD(COUNT, "done", "done"),
    FIELD(COUNT, "pending", "pending"),
    FIELD(COUNT, "secondsLeft", "seconds-left"),
    FIELD(TEXT, "pause", "pause"),
    FIELD(TEXT, "stop", "stop"),
    { 0 },
};

const struct view_field jobs_json[] = {
    ITEMS("jobs", "job", "jobs", job_json),
    FIELD(TEXTS, "incomplete", "incomplete"),
    { 0 },
};
