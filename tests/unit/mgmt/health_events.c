/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which health reports become events. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "mgmt/features/events/health_events.h"
#include "rpc/json_fields.h"

struct scene {
    struct health_state state;
    int64_t now_s;
    const char *brick_state, *severity; /* severity NULL: no finding */
    const char *task_id, *task_state;
    int pid, pending;
    char events[256];
};

static int scene_begin(void **state)
{
    struct scene *scene = *state = malloc(sizeof(*scene));

    *scene = (struct scene){ .state.known = json_object(), .brick_state = "up", .pid = 10 };
    return 0;
}

static int scene_end(void **state)
{
    struct scene *scene = *state;

    json_decref(scene->state.known);
    json_decref(scene->state.unsettled);
    free(scene);
    return 0;
}

/* The events of a report that is made so much later, as "TYPE CODE SEVERITY;" each. */
static const char *after(struct scene *scene, int seconds)
{
    scene->now_s += seconds;
    json_t *finding = scene->severity
                          ? json_pack("{s:s, s:s, s:s, s:s}", "code", "SPACE_LOW", "severity",
                                      scene->severity, "volume", "v", "subject", "s1:/b")
                          : NULL;
    json_auto_t *report = json_pack(
        "{s:I, s:[{s:s, s:{s:i}, s:{s:s*, s:s*}, s:[{s:[{s:s, s:s, s:i, s:i, s:i, s:b}]}]}], "
        "s:[o*]}",
        "time", (json_int_t)scene->now_s, "volumes", "name", "v", "heal", "pending", scene->pending,
        "rebalance", "id", scene->task_id, "state", scene->task_state, "sets", "bricks", "name",
        "s1:/b", "state", scene->brick_state, "pid", scene->pid, "pending", scene->pending,
        "split-brain", 0, "filled", true, "findings", finding);
    json_auto_t *events = health_events(&scene->state, report, scene->now_s * 1000);
    char *end = scene->events;

    assert_non_null(report);
    *end = '\0';
    for (size_t i = 0; i < json_array_size(events); i++) {
        const json_t *event = json_array_get(events, i);
        end += sprintf(end, "%s %s %s;", field_text(event, "type"), field_text(event, "code"),
                       field_text(event, "severity"));
    }
    return scene->events;
}

static void finding_raise(struct scene *scene)
{
    scene->severity = "warning";
    assert_string_equal(after(scene, 1), "");
    assert_string_equal(after(scene, 2), "raised SPACE_LOW warning;");
    assert_string_equal(after(scene, 2), "");
}

static void a_passing_change_is_no_event(void **state)
{
    struct scene *scene = *state;

    for (int i = 0; i < 6; i++) {
        scene->severity = i % 2 ? NULL : "warning";
        assert_string_equal(after(scene, 10), "");
    }
    finding_raise(scene);
    for (int i = 0; i < 6; i++) {
        scene->severity = i % 2 ? "warning" : NULL;
        assert_string_equal(after(scene, 10), "");
    }
}

static void a_finding_that_cannot_be_seen_is_not_cleared(void **state)
{
    struct scene *scene = *state;

    finding_raise(scene);
    scene->severity = NULL;
    scene->brick_state = "unknown";
    assert_string_equal(after(scene, 10), "");
    assert_string_equal(after(scene, 10), "");
    scene->brick_state = "up";
    assert_string_equal(after(scene, 10), "");
    assert_string_equal(after(scene, 2), "cleared SPACE_LOW warning;");
}

static void a_new_severity_is_raised_again(void **state)
{
    struct scene *scene = *state;

    finding_raise(scene);
    scene->severity = "critical";
    assert_string_equal(after(scene, 1), "");
    assert_string_equal(after(scene, 2), "raised SPACE_LOW critical;");
}

static void only_a_new_process_of_a_running_volume_is_a_restart(void **state)
{
    struct scene *scene = *state;
    static const struct {
        const char *state;
        int pid;
        const char *events;
    } steps[] = {
        { "up", 10, "" },
        { "unknown", 0, "" },
        { "up", 10, "" },
        { "stopped", 0, "" },
        { "up", 11, "" },
        { "down", 0, "" },
        { "up", 12, "change BRICK_RESTARTED notice;" },
    };

    for (unsigned i = 0; i < ARRAY_SIZE(steps); i++) {
        scene->brick_state = steps[i].state;
        scene->pid = steps[i].pid;
        assert_string_equal(after(scene, 1), steps[i].events);
    }
}

static void each_task_ends_once(void **state)
{
    struct scene *scene = *state;

    scene->task_id = "first";
    scene->task_state = "completed";
    assert_string_equal(after(scene, 1), "change TASK_COMPLETED info;");
    scene->task_state = "running"; /* as it looks while a server is unreachable */
    assert_string_equal(after(scene, 1), "");
    scene->task_state = "completed";
    assert_string_equal(after(scene, 1), "");
    scene->task_id = "second";
    scene->task_state = "failed";
    assert_string_equal(after(scene, 1), "change TASK_FAILED warning;");
}

static void only_what_a_brick_has_missed_is_a_heal(void **state)
{
    struct scene *scene = *state;
    static const struct {
        const char *state;
        int pending;
        const char *events;
    } steps[] = {
        { "up", 3, "" },      { "up", 0, "" },      { "unknown", 0, "" },
        { "up", 0, "" },      { "unknown", 5, "" }, { "up", 5, "change HEAL_STARTED info;" },
        { "unknown", 0, "" }, { "up", 2, "" },      { "up", 0, "change HEAL_COMPLETED info;" },
        { "up", 0, "" },
    };

    for (unsigned i = 0; i < ARRAY_SIZE(steps); i++) {
        scene->brick_state = steps[i].state;
        scene->pending = steps[i].pending;
        assert_string_equal(after(scene, 1), steps[i].events);
    }
}

#define SCENE_TEST(name) cmocka_unit_test_setup_teardown(name, scene_begin, scene_end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        SCENE_TEST(a_passing_change_is_no_event),
        SCENE_TEST(a_finding_that_cannot_be_seen_is_not_cleared),
        SCENE_TEST(a_new_severity_is_raised_again),
        SCENE_TEST(only_a_new_process_of_a_running_volume_is_a_restart),
        SCENE_TEST(each_task_ends_once),
        SCENE_TEST(only_what_a_brick_has_missed_is_a_heal),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
