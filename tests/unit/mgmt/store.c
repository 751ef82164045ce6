/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The store's files against what a genuine 10.3 wrote, hostile ones, and a server that dies between
 * any two of its calls. */
#include <errno.h>
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "core/env_sim.h"
#include "core/log.h"
#include "mgmt/base/store_dir.h"
#include "mgmt/store/store_text.h"
#include "store_samples.h"

static char dir[64];

/* --- texts ------------------------------------------------------------------------------------ */

static void checksum_is_that_of_a_genuine_one(void **state)
{
    uint32_t sum;

    (void)state;
    assert_int_equal(store_checksum("b=22\na=1\n", OP_VERSION_MAX, &sum), 0);
    assert_int_equal(sum, 3418151556u);
    assert_int_equal(store_checksum("volume-id=00000000-0000-0000-0000-000000000000\ntype=0\n"
                                    "status=1\ncount=1\n",
                                    OP_VERSION_MAX, &sum),
                     0);
    assert_int_equal(sum, 193245846u);
}

static void checksum_is_right_whatever_the_rest_of_a_block(void **state)
{
    char pad[SAMPLE_PAD + ARRAY_SIZE(sample_padded_sums)] = "", text[2048];
    uint32_t sum;

    (void)state;
    memset(pad, 'y', SAMPLE_PAD - 1);
    for (unsigned i = 0; i < ARRAY_SIZE(sample_padded_sums); i++) {
        pad[SAMPLE_PAD - 1 + i] = 'y';
        snprintf(text, sizeof(text), SAMPLE_PADDED, 3 + 2 * i, pad);
        assert_int_equal(store_checksum(text, OP_VERSION_MAX, &sum), 0);
        assert_int_equal(sum, sample_padded_sums[i]);
    }
}

static const char *text_of(const struct sample *files, const char *name)
{
    while (files->name && strcmp(files->name, name) != 0)
        files++;
    return files->text;
}

static int get_sample(const char *name, char **ret_text, void *arg)
{
    const char *text = text_of(arg, name);
    *ret_text = text ? strdup(text) : NULL;
    return text ? 0 : -ENOENT;
}

static int check_same(const char *name, const char *text, void *arg)
{
    assert_non_null(text_of(arg, name));
    assert_string_equal(text, text_of(arg, name));
    return 0;
}

static struct volume *volume_of(const char *name, const struct sample *files)
{
    char error[STORE_ERROR_SIZE] = "";
    struct volume *volume = NULL;

    int ret = store_parse_volume(name, get_sample, (void *)(uintptr_t)files, &volume, error);
    assert_string_equal(error, "");
    assert_int_equal(ret, 0);
    return volume;
}

static void genuine_texts_come_back_the_same(void **state)
{
    const struct {
        const char *name;
        const struct sample *files;
    } all[] = { { "one", sample_one }, { "ta", sample_ta } };
    AUTO(config) config = config_new();

    (void)state;
    for (unsigned i = 0; i < ARRAY_SIZE(all); i++) {
        AUTO(volume) volume = volume_of(all[i].name, all[i].files);
        assert_int_equal(store_format_volume(config, volume, check_same,
                                             (void *)(uintptr_t)all[i].files),
                         0);
    }
}

/* 11's is higher than what we offer; a number that no release has is damage. */
static void op_version_of_a_newer_release_comes_back(void **state)
{
    static const char text[] = "UUID=00000007-aaaa-4bbb-8ccc-000000000007\n"
                               "operating-version=110000\n";
    char error[STORE_ERROR_SIZE] = "";
    AUTO(config) config = config_new();
    AUTO_FREE char *read = strdup(text), *damaged = strdup(text), *written = NULL;

    (void)state;
    assert_int_equal(store_parse_node(read, config, error), 0);
    assert_string_equal(error, "");
    assert_int_equal(store_format_node(config, &written), 0);
    assert_string_equal(written, text);
    *strstr(damaged, "110000") = '2';
    assert_int_equal(store_parse_node(damaged, config, error), -EBADMSG);
    assert_string_equal(error, "glusterd.info:2: operating-version must be a number up to 110000");
}

/* The sample with lines that nobody here knows, in both files. */
static int get_strange(const char *name, char **ret_text, void *arg)
{
    bool is_info = strcmp(name, "info") == 0;
    AUTO_FREE char *text = NULL;
    int ret = get_sample(name, &text, arg);

    if (ret < 0)
        return ret;
    char *brick = is_info ? strstr(text, "brick-0=") : text + strlen(text);
    return asprintf(ret_text, "%.*s%s%s", (int)(brick - text), text,
                    is_info ? "user.a/b=1\nsecondary1=x:ssh://y::z\n" : "colour=red\n", brick) < 0;
}

static int check_strange(const char *name, const char *text, void *arg)
{
    AUTO_FREE char *expected = NULL;
    assert_int_equal(get_strange(name, &expected, arg), 0);
    assert_string_equal(text, expected);
    return 0;
}

static void unknown_lines_come_back_too(void **state)
{
    char error[STORE_ERROR_SIZE];
    AUTO(config) config = config_new();
    AUTO(volume) volume = NULL;
    void *files = (void *)(uintptr_t)sample_one;

    (void)state;
    assert_int_equal(store_parse_volume("one", get_strange, files, &volume, error), 0);
    assert_int_equal(store_format_volume(config, volume, check_strange, files), 0);
}

static void volume_has_what_its_files_say(void **state)
{
    AUTO(volume) one = volume_of("one", sample_one);
    AUTO(volume) ta = volume_of("ta", sample_ta);

    (void)state;
    assert_int_equal(one->status, VOLUME_STARTED);
    assert_int_equal(one->version, 7);
    assert_string_equal(volume_option(one, "user.note"), "hello = world");
    assert_int_equal(one->others.count, 0);
    assert_string_equal(one->bricks[0].id, "one-client-0");
    assert_int_equal(one->bricks[0].fsid, 2722781883523120773);
    assert_int_equal(ta->brick_count, 2);
    assert_int_equal(ta->replica, 2);
    assert_int_equal(ta->thin_arbiter, 1);
}

/* --- hostile texts ---------------------------------------------------------------------------- */

/* The sample with one part of one file replaced. */
struct damage {
    const char *file, *from, *to;
    const char *error;
};

static int get_damaged(const char *name, char **ret_text, void *arg)
{
    const struct damage *damage = arg;
    int ret = get_sample(name, ret_text, (void *)(uintptr_t)sample_one);

    if (ret < 0 || strcmp(name, damage->file) != 0)
        return ret;
    char *whole = *ret_text, *at = strstr(whole, damage->from);
    assert_non_null(at);
    *at = '\0';
    assert_true(asprintf(ret_text, "%s%s%s", whole, damage->to, at + strlen(damage->from)) > 0);
    free(whole);
    return 0;
}

static void damaged_file_is_named_with_its_line(void **state)
{
#define BRICK "bricks/server-1:-bricks-o1"
    static const struct damage all[] = {
        { "info", "type=0", "type=1", "vols/one/info:1: striped volumes are not supported" },
        { "info", "count=1", "count=-1", "vols/one/info:2: count must be a number up to 4096" },
        { "info", "count=1", "count=2", "vols/one/info: missing line brick-1=" },
        { "info", "count=1\n", "", "vols/one/info: missing line count=" },
        { "info", "status=1", "status=3", "vols/one/info:3: status must be a number up to 2" },
        { "info", "status=1", "status", "vols/one/info:3: expected key=value" },
        { "info", "status=1", "status=", "vols/one/info:3: expected key=value" },
        { "info", "status=1", "=1", "vols/one/info:3: expected key=value" },
        { "info", "status=1", "type=0", "vols/one/info:3: duplicate key type" },
        { "info", "volume-id=", "volume-id=x", "vols/one/info:10: volume-id is not a UUID" },
        { "info", "nfs.disable", "brick-1", "vols/one/info:26: too many bricks" },
        { "info", "nfs.disable", "nfs/disable",
          "vols/one/info:26: nfs/disable is not a valid option" },
        { "info", "=server-1:", "=../", "vols/one/info:27: brick-0 is not a valid file name" },
        { "info", "=server-1:", "=a/", "vols/one/info:27: brick-0 is not a valid file name" },
        { "info", "bricks-o1\n", "bricks-o1", "vols/one/info:27: the last line is incomplete" },
        { "info", "=server-1:", "=other:",
          "vols/one/info:27: cannot read vols/one/bricks/other:-bricks-o1: "
          "No such file or directory" },
        { BRICK, "path=/", "path=", "vols/one/" BRICK ":3: the path does not begin with a slash" },
        { BRICK, "one-client-0", "a/b", "vols/one/" BRICK ": a/b is not a valid brick id" },
        { BRICK, "uuid=", "x=", "vols/one/" BRICK ": missing line uuid=" },
        { BRICK, "listen-port=0", "listen-port=65536",
          "vols/one/" BRICK ":5: listen-port must be a number up to 65535" },
    };

    (void)state;
    for (unsigned i = 0; i < ARRAY_SIZE(all); i++) {
        char error[STORE_ERROR_SIZE] = "";
        struct volume *volume = NULL;
        int ret = store_parse_volume("one", get_damaged, (void *)(uintptr_t)&all[i], &volume,
                                     error);
        assert_string_equal(error, all[i].error);
        assert_int_equal(ret, -EBADMSG);
        assert_null(volume);
    }
}

/* What store_check says of the sample with another option and another brick. */
static const char *verdict(const char *value, const char *path)
{
    static char error[STORE_ERROR_SIZE];
    AUTO(config) config = config_new();
    AUTO(volume) volume = volume_of("one", sample_one);

    error[0] = '\0';
    assert_int_equal(volume_set_option(volume, "user.x", value), 0);
    assert_non_null(volume_add_brick(volume, "server-1", path));
    int ret = store_check(config, volume, error);
    assert_int_equal(ret < 0, error[0] != '\0');
    return error;
}

static void what_no_file_can_hold_is_refused(void **state)
{
    char path[300];

    (void)state;
    memset(path, 'a', sizeof(path));
    path[0] = '/';
    path[sizeof(path) - 1] = '\0';
    assert_string_equal(verdict("a", "/b"), "");
    assert_non_null(strstr(verdict("a\nstatus=2", "/b"), "more than one line"));
    assert_non_null(strstr(verdict("", "/b"), "empty"));
    assert_non_null(strstr(verdict("a", "/bricks-o1"), "dashes"));
    assert_non_null(strstr(verdict("a", path), "too long"));
}

/* --- a directory ------------------------------------------------------------------------------ */

static int make_dir(void **state)
{
    (void)state;
    snprintf(dir, sizeof(dir), "/dev/shm/mortar-store-XXXXXX");
    return mkdtemp(dir) ? 0 : -1;
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st;
    (void)type;
    (void)at;
    return remove(path);
}

static int remove_dir(void **state)
{
    (void)state;
    return nftw(dir, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

static struct config *config_of(const char *first, ...)
{
    struct config *config = config_new();
    va_list names;

    config->node.bytes[3] = 7;
    va_start(names, first);
    for (const char *name = first; name; name = va_arg(names, const char *)) {
        struct volume *volume = volume_of(name, sample_one);
        volume->id.bytes[0] = (uint8_t)name[0];
        assert_int_equal(config_put_volume(config, volume), 0);
    }
    va_end(names);
    return config;
}

static struct config *read_dir(void)
{
    char error[STORE_ERROR_SIZE];
    struct config *config = NULL;

    int ret = store_read(dir, NULL, &config, error);
    assert_string_equal(error, "");
    assert_int_equal(ret, 0);
    return config;
}

static char *dump(const struct config *config)
{
    json_t *json = config_to_json(config);
    char *text = json_dumps(json, 0);

    json_decref(json);
    return text;
}

static void assert_same(const struct config *one, const struct config *other)
{
    char *a = dump(one), *b = dump(other);

    assert_string_equal(a, b);
    assert_true(gfid_equal(&one->node, &other->node));
    free(a);
    free(b);
}

static void what_is_written_is_read(void **state)
{
    AUTO(config) config = config_of("a", "b", NULL);

    (void)state;
    assert_int_equal(option_set_put(&config->options, "cluster.daemon-log-level", "INFO"), 0);
    config->options_version = 3;
    assert_int_equal(store_write(dir, NULL, config), 0);
    AUTO(config) again = read_dir();
    assert_same(again, config);
    assert_int_equal(store_holds(dir, NULL, config), 1);
}

static void empty_directory_is_no_error_of_its_own(void **state)
{
    char error[STORE_ERROR_SIZE];
    struct config *config = NULL;

    (void)state;
    assert_int_equal(store_read(dir, NULL, &config, error), -ENOENT);
}

static void what_is_damaged_is_as_known(void **state)
{
    static const char *const texts[][2] = {
        { "vols/a/info", "type=0\nsta" }, { "vols/a/info", "" }, { "vols/b/info", "type=x\n" },
        { "options", "no line" }, { "glusterd.info", "UUID=no\n" },
    };
    AUTO(config) known = config_of("a", "b", NULL);
    char error[STORE_ERROR_SIZE];
    struct stat st;

    (void)state;
    assert_int_equal(option_set_put(&known->options, "cluster.daemon-log-level", "INFO"), 0);
    AUTO_FD root = dir_open(AT_FDCWD, dir, 0);
    for (unsigned i = 0; i < ARRAY_SIZE(texts); i++) {
        struct config *read = NULL;
        assert_int_equal(store_write(dir, NULL, known), 0);
        assert_int_equal(dir_replace(root, texts[i][0], texts[i][1]), 1);
        assert_int_equal(store_read(dir, NULL, &read, error), -EBADMSG);
        assert_non_null(strstr(error, texts[i][0]));
        assert_int_equal(store_read(dir, known, &read, error), 0);
        assert_string_equal(error, "");
        assert_same(read, known);
        config_unref(read);
    }
    assert_int_equal(fstatat(root, "b.info.damaged", &st, 0), 0);
    assert_int_equal(store_write(dir, NULL, known), 0);
    assert_int_equal(unlinkat(root, "vols/a/info", 0), 0);
    AUTO(config) all = NULL;
    assert_int_equal(store_read(dir, known, &all, error), 0);
    assert_non_null(config_volume(all, "a"));
    AUTO(config) some = NULL; /* an unknown volume without an info never was one */
    assert_int_equal(store_read(dir, NULL, &some, error), 0);
    assert_null(config_volume(some, "a"));
}

static void peer_is_not_lost_in_silence(void **state)
{
    AUTO(config) config = config_of("a", NULL);
    char error[STORE_ERROR_SIZE];

    (void)state;
    assert_int_equal(store_write(dir, NULL, config), 0);
    AUTO_FD root = dir_open(AT_FDCWD, dir, 0);
    assert_int_equal(dir_replace(root, "peers/x", "uuid=1\n"), 1);
    struct config *read = NULL;
    assert_int_equal(store_read(dir, NULL, &read, error), -EBADMSG);
    assert_non_null(strstr(error, "peers/x: "));
    assert_int_equal(dir_replace(root, "peers/x", "uuid=11111111-1111-4111-8111-111111111111\n"
                                                  "state=3\nhostname1=a\nhostname2=b\n"), 1);
    assert_int_equal(store_holds(dir, NULL, config), 0);
    assert_int_equal(store_read(dir, NULL, &read, error), 0);
    assert_true(members_are_unformed(&read->members) && members_find_name(&read->members, "b"));
    config_unref(read);
}

static void port_outlives_a_change(void **state)
{
    AUTO(config) config = config_of("a", NULL);

    (void)state;
    assert_int_equal(store_write(dir, NULL, config), 0);
    assert_int_equal(store_get_port(dir, config->volumes[0], 0), 0);
    assert_int_equal(store_set_port(dir, config->volumes[0], 0, 49160), 0);
    assert_int_equal(store_holds(dir, NULL, config), 1);
    AUTO(config) next = config_copy(config);
    struct volume *volume = volume_copy(config->volumes[0]);
    volume->bricks[0].is_decommissioned = true;
    assert_int_equal(config_put_volume(next, volume), 0);
    assert_int_equal(store_write(dir, config, next), 0);
    assert_int_equal(store_get_port(dir, volume, 0), 49160);
    AUTO(config) again = read_dir();
    assert_same(again, next);
}

/* Replaces the text of a volume's info by what change makes of it. */
static void edit_info(const char *volume, const char *from, const char *to)
{
    char path[64];
    char *text = NULL, *edited;
    AUTO_FD root = dir_open(AT_FDCWD, dir, 0);

    snprintf(path, sizeof(path), "vols/%s/info", volume);
    assert_int_equal(dir_read(root, path, &text), 0);
    char *at = strstr(text, from);
    assert_non_null(at);
    *at = '\0';
    assert_true(asprintf(&edited, "%s%s%s", text, to, at + strlen(from)) > 0);
    assert_int_equal(dir_replace(root, path, edited), 1);
    free(text);
    free(edited);
}

static void order_of_options_is_no_change_and_a_value_is(void **state)
{
    AUTO(config) config = config_of("a", NULL);

    (void)state;
    assert_int_equal(store_write(dir, NULL, config), 0);
    edit_info("a", "transport.address-family=inet\nnfs.disable=on\n",
              "nfs.disable=on\ntransport.address-family=inet\n");
    assert_int_equal(store_holds(dir, NULL, config), 1);
    edit_info("a", "nfs.disable=on", "nfs.disable=off");
    assert_int_equal(store_holds(dir, NULL, config), 0);
}

static void volume_of_another_program_is_seen(void **state)
{
    AUTO(config) config = config_of("a", NULL);
    AUTO(config) more = config_of("a", "b", NULL);

    (void)state;
    assert_int_equal(store_write(dir, NULL, more), 0);
    assert_int_equal(store_holds(dir, NULL, config), 0);
    assert_int_equal(store_holds(dir, more, config), 1); /* we were about to delete it */
    edit_info("b", "nfs.disable=on", "nfs.disable=off");
    assert_int_equal(store_holds(dir, more, config), 0); /* not this one */
    assert_int_equal(store_write(dir, more, config), 0);
    assert_int_equal(store_holds(dir, NULL, config), 1);
    assert_int_equal(store_holds(dir, NULL, more), 0); /* somebody deleted it */
}

/* --- a server that dies ----------------------------------------------------------------------- */

enum {
    SERVER = 1
};

struct crash {
    const struct config *before, *now;
    bool is_power_loss, is_done;
    int ret;
};

static void server_writes(void *arg)
{
    struct crash *crash = arg;
    crash->ret = store_write(dir, crash->before, crash->now);
    crash->is_done = true;
}

/* Whatever the server left, it is known for ours, and can be completed. */
static void check_what_is_left(const struct crash *crash, uint64_t nth)
{
    int holds = store_holds(dir, crash->before, crash->now);
    if (holds != 1)
        print_message("died at call %llu\n", (unsigned long long)nth);
    assert_int_equal(holds, 1);
    AUTO(config) left = read_dir(); /* no file is half */
    assert_int_equal(store_write(dir, crash->before, crash->now), 0);
    assert_int_equal(store_holds(dir, NULL, crash->now), 1);
    AUTO_FD root = dir_open(AT_FDCWD, dir, 0);
    assert_int_equal(dir_open(root, "trash", 0), -ENOENT);
    assert_int_equal(store_write(dir, crash->now, crash->before), 0);
    assert_int_equal(store_holds(dir, NULL, crash->before), 1);
}

static void dies_everywhere(void *arg)
{
    struct crash *crash = arg;
    char attic[80];

    snprintf(attic, sizeof(attic), "%s/attic", dir);
    assert_int_equal(mkdir(attic, 0700), 0);
    assert_int_equal(store_write(dir, NULL, crash->before), 0);
    for (uint64_t nth = 1; !crash->is_done; nth++) {
        sim_die_at(SERVER, nth, crash->is_power_loss);
        assert_int_equal(sim_start(SERVER, "server", server_writes, crash), 0);
        if (nth == 1 && crash->is_power_loss)
            assert_int_equal(sim_disk_open(SERVER, dir, attic), 0);
        while (!crash->is_done && sim_is_alive(SERVER))
            env_sleep(NS_PER_MS);
        if (crash->is_done && crash->is_power_loss)
            sim_power_loss(SERVER);
        if (crash->is_done)
            assert_int_equal(store_holds(dir, NULL, crash->now), 1);
        check_what_is_left(crash, nth);
    }
    sim_die_at(SERVER, 0, false);
    assert_int_equal(crash->ret, 0);
    lanes_stop();
}

/* The memory of a killed server is not given back; a build that looks for leaks is told so. */
extern void __lsan_disable(void) __attribute__((weak));
extern void __lsan_enable(void) __attribute__((weak));

static void sweep(bool is_power_loss)
{
    AUTO(config) before = config_of("changed", "gone", NULL);
    AUTO(config) now = config_of("changed", "new", NULL);
    struct crash crash = { .before = before, .now = now, .is_power_loss = is_power_loss };
    struct volume *changed = volume_copy(config_volume(now, "changed"));

    changed->version++;
    changed->status = VOLUME_STOPPED;
    assert_non_null(volume_add_brick(changed, "server-1", "/bricks/o2"));
    assert_int_equal(config_put_volume(now, changed), 0);
    assert_int_equal(env_init("sim", 1), 0);
    if (__lsan_disable)
        __lsan_disable();
    assert_int_equal(lanes_run(dies_everywhere, &crash), 0);
    if (__lsan_enable)
        __lsan_enable();
    assert_true(crash.is_done);
}

static void killed_between_any_two_calls_all_or_nothing_is_seen(void **state)
{
    (void)state;
    sweep(false);
}

static void power_lost_between_any_two_calls_likewise(void **state)
{
    (void)state;
    sweep(true);
}

static void info_is_emptied(void)
{
    AUTO_FD root = dir_open(AT_FDCWD, dir, 0);
    assert_int_equal(dir_replace(root, "vols/changed/info", ""), 1);
}

/* What is mended is never missing: the next start would take it for deleted. */
static void dies_mending(void *arg)
{
    struct crash *crash = arg;
    char attic[80], error[STORE_ERROR_SIZE];

    snprintf(attic, sizeof(attic), "%s/attic", dir);
    assert_int_equal(mkdir(attic, 0700), 0);
    for (uint64_t nth = 1; !crash->is_done; nth++) {
        struct config *left = NULL;
        assert_int_equal(store_write(dir, NULL, crash->now), 0);
        info_is_emptied();
        sim_die_at(SERVER, nth, crash->is_power_loss);
        assert_int_equal(sim_start(SERVER, "server", server_writes, crash), 0);
        if (nth == 1 && crash->is_power_loss)
            assert_int_equal(sim_disk_open(SERVER, dir, attic), 0);
        while (!crash->is_done && sim_is_alive(SERVER))
            env_sleep(NS_PER_MS);
        if (crash->is_done && crash->is_power_loss)
            sim_power_loss(SERVER);
        assert_int_equal(store_read(dir, crash->now, &left, error), 0);
        assert_same(left, crash->now);
        config_unref(left);
    }
    sim_die_at(SERVER, 0, false);
    assert_int_equal(crash->ret, 0);
    lanes_stop();
}

static void killed_while_it_mends_a_volume_it_has_it(void **state)
{
    (void)state;
    for (unsigned is_power_loss = 0; is_power_loss < 2; is_power_loss++) {
        AUTO(config) now = config_of("changed", "other", NULL);
        struct crash crash = { .now = now, .is_power_loss = is_power_loss };
        if (is_power_loss)
            assert_int_equal(remove_dir(state) | make_dir(state), 0);
        assert_int_equal(env_init("sim", 1), 0);
        if (__lsan_disable)
            __lsan_disable();
        assert_int_equal(lanes_run(dies_mending, &crash), 0);
        if (__lsan_enable)
            __lsan_enable();
        assert_true(crash.is_done);
    }
}

/* --- a disk that fails ------------------------------------------------------------------------ */

static void fails_everywhere(void *arg)
{
    struct crash *crash = arg;
    uint64_t faults = 1;

    assert_int_equal(store_write(dir, NULL, crash->before), 0);
    for (uint64_t nth = 1; faults > 0; nth++) {
        crash->is_done = false;
        assert_int_equal(sim_start(SERVER, "server", server_writes, crash), 0);
        sim_fail_at(SERVER, SIM_FAIL_FILES, nth, true);
        while (!crash->is_done)
            env_sleep(NS_PER_MS);
        faults = sim_faults();
        sim_fail_at(SERVER, 0, 0, false);
        assert_true(crash->ret < 0 || store_holds(dir, NULL, crash->now) == 1);
        check_what_is_left(crash, nth);
    }
    assert_int_equal(crash->ret, 0);
    lanes_stop();
}

static void full_disk_leaves_the_old_files_whole(void **state)
{
    AUTO(config) before = config_of("changed", "gone", NULL);
    AUTO(config) now = config_of("changed", "new", NULL);
    struct crash crash = { .before = before, .now = now };

    (void)state;
    assert_int_equal(env_init("sim", 1), 0);
    assert_int_equal(lanes_run(fails_everywhere, &crash), 0);
}

#define WITH_DIR(test) cmocka_unit_test_setup_teardown(test, make_dir, remove_dir)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(checksum_is_that_of_a_genuine_one),
        cmocka_unit_test(checksum_is_right_whatever_the_rest_of_a_block),
        cmocka_unit_test(genuine_texts_come_back_the_same),
        cmocka_unit_test(op_version_of_a_newer_release_comes_back),
        cmocka_unit_test(unknown_lines_come_back_too),
        cmocka_unit_test(volume_has_what_its_files_say),
        cmocka_unit_test(damaged_file_is_named_with_its_line),
        cmocka_unit_test(what_no_file_can_hold_is_refused),
        WITH_DIR(what_is_written_is_read),
        WITH_DIR(empty_directory_is_no_error_of_its_own),
        WITH_DIR(what_is_damaged_is_as_known),
        WITH_DIR(peer_is_not_lost_in_silence),
        WITH_DIR(port_outlives_a_change),
        WITH_DIR(order_of_options_is_no_change_and_a_value_is),
        WITH_DIR(volume_of_another_program_is_seen),
        WITH_DIR(killed_between_any_two_calls_all_or_nothing_is_seen),
        WITH_DIR(power_lost_between_any_two_calls_likewise),
        WITH_DIR(killed_while_it_mends_a_volume_it_has_it),
        WITH_DIR(full_disk_leaves_the_old_files_whole),
    };

    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
