/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Every path of glusterd can be moved, by glusterd.vol and over it by the command line. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "mgmt/main/settings.h"

/* As packages of 10.3 ship it: its keys are known, or accepted. */
static const char genuine[] = "volume management\n"
                              "    type mgmt/glusterd\n"
                              "    option working-directory /var/lib/glusterd\n"
                              "    option transport-type socket\n"
                              "    option transport.socket.keepalive-time 10\n"
                              "    option transport.socket.keepalive-interval 2\n"
                              "    option transport.socket.read-fail-log off\n"
                              "    option transport.socket.listen-port 24007\n"
                              "    option ping-timeout 0\n"
                              "    option event-threads 1\n"
                              "#   option lock-timer 180\n"
                              "    option max-port  60999\n"
                              "end-volume\n";

static char error[SETTINGS_ERROR_SIZE];

static void nothing_given_is_the_usual_place(void **state)
{
    struct settings settings = { 0 };

    (void)state;
    assert_int_equal(settings_apply(&settings, NULL, 0, error), 0);
    assert_string_equal(settings.paths.work_dir, "/var/lib/glusterd");
    assert_string_equal(settings.paths.run_dir, "/var/run/gluster");
    assert_string_equal(settings.paths.socket, "/var/run/glusterd.socket");
    assert_string_equal(settings.pid_file, "/var/run/glusterd.pid");
    assert_string_equal(settings.log.path, "/var/log/glusterfs/glusterd.log");
    assert_null(settings.paths.bind);
    assert_int_equal(settings.paths.listen_port, 24007);
    settings_fini(&settings);
}

static void a_genuine_file_is_taken(void **state)
{
    struct settings settings = { 0 };

    (void)state;
    assert_int_equal(settings_apply(&settings, genuine, strlen(genuine), error), 0);
    assert_string_equal(settings.paths.work_dir, "/var/lib/glusterd");
    assert_int_equal(settings.paths.max_port, 60999);
    settings_fini(&settings);
}

static void a_daemon_that_is_moved_shares_nothing(void **state)
{
    struct settings settings = {
        .overrides = { { "management", "run-directory", "/srv/b/run" },
                       { "man*", "log-directory", "/srv/b/log" },
                       { "management", "transport.socket.bind-address", "10.0.0.2" },
                       { "other", "working-directory", "/nowhere" } },
        .override_count = 4,
    };

    (void)state;
    assert_int_equal(settings_apply(&settings, genuine, strlen(genuine), error), 0);
    assert_string_equal(settings.paths.run_dir, "/srv/b/run");
    assert_string_equal(settings.paths.socket, "/srv/b/run/glusterd.socket");
    assert_string_equal(settings.pid_file, "/srv/b/run/glusterd.pid");
    assert_string_equal(settings.log.path, "/srv/b/log/glusterd.log");
    assert_string_equal(settings.paths.bind, "10.0.0.2");
    assert_string_equal(settings.paths.work_dir, "/var/lib/glusterd");
    settings_fini(&settings);
}

static void a_wrong_value_is_named(void **state)
{
    const struct settings_override wrong[] = {
        { "management", "base-port", "many" },
        { "management", "transport.socket.listen-port", "70000" },
        { "management", "base-port", "61000" }, /* above max-port */
    };

    (void)state;
    for (unsigned i = 0; i < ARRAY_SIZE(wrong); i++) {
        struct settings settings = { .overrides = { wrong[i] }, .override_count = 1 };
        assert_int_equal(settings_apply(&settings, genuine, strlen(genuine), error), -EINVAL);
        assert_non_null(strstr(error, "port"));
        settings_fini(&settings);
    }
}

static void a_volume_file_of_something_else_is_refused(void **state)
{
    const char text[] = "volume a\n type debug/sink\n option x y\nend-volume\n";
    struct settings settings = { 0 };

    (void)state;
    assert_int_equal(settings_apply(&settings, text, strlen(text), error), -EINVAL);
    assert_string_equal(error, "there is no volume of type mgmt/glusterd");
    settings_fini(&settings);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_given_is_the_usual_place),
        cmocka_unit_test(a_genuine_file_is_taken),
        cmocka_unit_test(a_daemon_that_is_moved_shares_nothing),
        cmocka_unit_test(a_wrong_value_is_named),
        cmocka_unit_test(a_volume_file_of_something_else_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
