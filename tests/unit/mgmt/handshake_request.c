/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What strangers ask glusterd is read as it is meant, or not at all. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "mgmt/process/handshake_request.h"
#include "rpc/dict_wire.h"

static uint8_t room[128 * 1024];

static struct reader written(struct writer *w)
{
    assert_true(writer_ok(w));
    return reader_of(w->data, w->used);
}

static void a_mount_says_which_versions_it_can_do(void **state)
{
    struct writer w = writer_into(room, sizeof(room));
    AUTO(dict) dict = dict_new();
    struct getspec_request in;

    (void)state;
    assert_int_equal(dict_set_int(dict, "min-op-version", 3), 0);
    assert_int_equal(dict_set_int(dict, "max-op-version", 100000), 0);
    writer_u32(&w, 1);
    writer_str(&w, "/test");
    dict_encode_legacy(&w, dict);
    struct reader body = written(&w);
    assert_int_equal(getspec_request_read(&body, &in), 0);
    assert_string_equal(in.key, "/test");
    assert_int_equal(in.flags, 1);
    assert_int_equal(in.min_op_version, 3);
    assert_int_equal(in.max_op_version, 100000);
}

static void who_says_nothing_can_do_version_1(void **state)
{
    struct writer w = writer_into(room, sizeof(room));
    struct getspec_request in;

    (void)state;
    writer_u32(&w, 0);
    writer_str(&w, "test");
    writer_opaque(&w, NULL, 0);
    struct reader body = written(&w);
    assert_int_equal(getspec_request_read(&body, &in), 0);
    assert_int_equal(in.min_op_version, 1);
    assert_int_equal(in.max_op_version, 1);
}

static void long_keys_and_inner_ends_are_refused(void **state)
{
    static char key[GETSPEC_KEY_MAX + 2];
    struct getspec_request in;

    (void)state;
    memset(key, 'k', GETSPEC_KEY_MAX + 1);
    struct writer w = writer_into(room, sizeof(room));
    writer_u32(&w, 0);
    writer_str(&w, key);
    writer_opaque(&w, NULL, 0);
    struct reader body = written(&w);
    assert_true(getspec_request_read(&body, &in) < 0);

    w = writer_into(room, sizeof(room));
    writer_u32(&w, 0);
    writer_opaque(&w, "te\0st", 5);
    writer_opaque(&w, NULL, 0);
    body = written(&w);
    assert_true(getspec_request_read(&body, &in) < 0);
}

static void a_port_above_65535_is_none(void **state)
{
    struct sign_request in;

    (void)state;
    for (uint32_t port = UINT16_MAX; port <= UINT16_MAX + 1u; port++) {
        struct writer w = writer_into(room, sizeof(room));
        writer_str(&w, "/bricks/b1");
        writer_u32(&w, port);
        writer_u32(&w, 4711);
        struct reader body = written(&w);
        int ret = sign_request_read(&body, &in);
        assert_int_equal(ret, port > UINT16_MAX ? -EBADMSG : 0);
    }
    assert_string_equal(in.brick, "/bricks/b1");
    assert_int_equal(in.port, UINT16_MAX);
    assert_int_equal(in.last, 4711);
}

/* Cut off anywhere, a request is an error and nothing else. */
static void what_is_cut_off_is_refused(void **state)
{
    struct writer w = writer_into(room, sizeof(room));
    AUTO(dict) dict = dict_new();

    (void)state;
    assert_int_equal(dict_set_str(dict, "volname", "test"), 0);
    dict_encode_legacy(&w, dict);
    for (size_t bytes = 0; bytes <= w.used; bytes += 4) {
        AUTO_FREE uint8_t *part = malloc(bytes + 1);
        char *volume = NULL;
        memcpy(part, room, bytes);
        struct reader body = reader_of(part, bytes);
        int ret = volume_request_read(&body, &volume);
        assert_int_equal(ret == 0, bytes == w.used);
        if (ret == 0)
            assert_string_equal(volume, "test");
        free(volume);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_mount_says_which_versions_it_can_do),
        cmocka_unit_test(who_says_nothing_can_do_version_1),
        cmocka_unit_test(long_keys_and_inner_ends_are_refused),
        cmocka_unit_test(a_port_above_65535_is_none),
        cmocka_unit_test(what_is_cut_off_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
