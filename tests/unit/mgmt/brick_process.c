/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick's command line is the one that scripts know, and tells the next glusterd all it needs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "mgmt/process/brick_process.h"

static const char expected[] =
    "/usr/sbin/glusterfsd -s server1 --volfile-id test.server1.bricks-b1 "
    "-p /var/run/gluster/vols/test/server1-bricks-b1.pid "
    "-S /var/run/gluster/0123456789abcdef.socket "
    "--brick-name /bricks/b1 -l /var/log/glusterfs/bricks/bricks-b1.log "
    "--xlator-option *-posix.glusterd-uuid=11111111-2222-3333-4444-555555555555 "
    "--process-name brick --brick-port 49200 --xlator-option test-server.listen-port=49200";

static struct paths paths = {
    .run_dir = "/var/run/gluster", .log_dir = "/var/log/glusterfs", .sbin_dir = "/usr/sbin",
    .listen_port = 24007, .node = "11111111-2222-3333-4444-555555555555",
};
static const struct brick_files files = {
    .pid_file = "/var/run/gluster/vols/test/server1-bricks-b1.pid",
    .socket = "/var/run/gluster/0123456789abcdef.socket",
    .log = "/var/log/glusterfs/bricks/bricks-b1.log",
};

/* The words as /proc shows them. */
static char *command_of(const struct words *words, size_t *ret_bytes)
{
    char *command = NULL;
    FILE *out = open_memstream(&command, ret_bytes);

    for (unsigned i = 0; i < words->count; i++)
        fwrite(words->list[i], 1, strlen(words->list[i]) + 1, out);
    assert_int_equal(fclose(out), 0);
    return command;
}

static void make_words(struct words *ret_words)
{
    AUTO(volume) volume = volume_new("test");

    assert_non_null(volume_add_brick(volume, "server1", "/bricks/b1"));
    assert_int_equal(brick_words(&paths, volume, 0, &files, 49200, ret_words), 0);
}

static void the_line_is_what_scripts_look_for(void **state)
{
    struct words words;
    size_t bytes;

    (void)state;
    make_words(&words);
    AUTO_FREE char *line = command_of(&words, &bytes);
    for (size_t i = 0; i + 1 < bytes; i++)
        if (line[i] == '\0')
            line[i] = ' ';
    assert_string_equal(line, expected);
    words_fini(&words);
}

static void a_daemon_on_another_port_says_so(void **state)
{
    struct words words;

    (void)state;
    paths.listen_port = 24107;
    make_words(&words);
    assert_string_equal(words.list[words.count - 1], "--volfile-server-port=24107");
    words_fini(&words);
    paths.listen_port = 24007;
}

static void a_running_brick_is_known_by_its_line(void **state)
{
    struct brick_process process;
    struct words words;
    size_t bytes;

    (void)state;
    make_words(&words);
    AUTO_FREE char *command = command_of(&words, &bytes);
    assert_int_equal(brick_command_read(command, bytes, "/bricks/b1", &process), 0);
    assert_int_equal(process.port, 49200);
    assert_string_equal(process.socket, files.socket);
    brick_process_fini(&process);
    assert_int_equal(brick_command_read(command, bytes, "/bricks/b", &process), -ESRCH);
    assert_int_equal(brick_command_read(command, bytes - 1, "/bricks/b1", &process), -ESRCH);
    words_fini(&words);
}

static void others_are_no_bricks(void **state)
{
    const struct {
        const char *text;
        size_t bytes;
    } others[] = {
        { "vi\0--brick-name\0/b\0--brick-port\0001", 34 },
        { "glusterfsd\0--brick-name\0/b\0--brick-port", 40 },
        { "glusterfsd\0--brick-name\0/b\0--brick-port\00070000", 46 },
        { "glusterfsd\0--brick-name", 23 },
        { "", 0 },
    };
    struct brick_process process;

    (void)state;
    for (unsigned i = 0; i < ARRAY_SIZE(others); i++)
        assert_int_equal(brick_command_read(others[i].text, others[i].bytes, "/b", &process),
                         -ESRCH);
}

static void a_failure_is_told_in_the_bricks_words(void **state)
{
    char log[] = "\n[2026-12-17 09:00:00.000001 +0000] E [posix.c:12:init] 0-test-posix: no such "
                 "directory: /b\n[2026-12-17] E [x.c:1:f] 0-: failed\n";
    char plain[] = "glusterfsd: unknown option\nmore\n";
    char error[BRICKS_ERROR_SIZE];

    (void)state;
    brick_reason(log, error);
    assert_string_equal(error, "no such directory: /b");
    brick_reason(plain, error);
    assert_string_equal(error, "glusterfsd: unknown option");
}

static void an_option_is_called_as_it_was_set(void **state)
{
    struct volume *volume = volume_new("v");
    char error[BRICKS_ERROR_SIZE] = "ssl-cert-depth 500 is not a number from 0 to 100";
    char other[BRICKS_ERROR_SIZE] = "no such directory: /ssl-cert-depth/5000";

    (void)state;
    assert_int_equal(volume_set_option(volume, "ssl.certificate-depth", "500"), 0);
    brick_option_name(volume, error);
    assert_string_equal(error, "ssl-cert-depth 500 is not a number from 0 to 100 (the volume's "
                               "option ssl.certificate-depth)");
    brick_option_name(volume, other);
    assert_string_equal(other, "no such directory: /ssl-cert-depth/5000");
    volume_unref(volume);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_line_is_what_scripts_look_for),
        cmocka_unit_test(a_daemon_on_another_port_says_so),
        cmocka_unit_test(a_running_brick_is_known_by_its_line),
        cmocka_unit_test(others_are_no_bricks),
        cmocka_unit_test(a_failure_is_told_in_the_bricks_words),
        cmocka_unit_test(an_option_is_called_as_it_was_set),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
