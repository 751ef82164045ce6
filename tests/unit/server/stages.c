/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which stages a request passes, and in which order. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "fop/first_try.h"
#include "xlators/protocol/server/describe.h"
#include "xlators/protocol/server/stages.h"

static const struct client glusterfs, mortar = { .session = "session" };

static const char *route(const struct client *client, enum fop op)
{
    static char text[256];
    struct routes routes;
    size_t used = 0;

    routes_init(&routes, client);
    for (enum stage stage = 0; stage < STAGE_COUNT; stage++)
        if (routes.stages[op] >> stage & 1)
            used += snprintf(text + used, sizeof(text) - used, " %s", stage_name(stage));
    return used ? text + 1 : "";
}

static void mortar_passes_only_what_it_needs(void **state)
{
    (void)state;
    assert_string_equal(route(&mortar, FOP_READV), "epoch migration");
    assert_string_equal(route(&mortar, FOP_FSYNC), "epoch migration");
    assert_string_equal(route(&mortar, FOP_ENTRYLK), "epoch migration");
    assert_string_equal(route(&mortar, FOP_LOOKUP), "epoch cache-grant migration");
    assert_string_equal(route(&mortar, FOP_IPC), "epoch standing cache-grant migration");
    assert_string_equal(route(&mortar, FOP_OPEN),
                        "lease-recall reply-cache epoch cache-grant migration");
    assert_string_equal(route(&mortar, FOP_FSETATTR),
                        "lease-recall reply-cache epoch standing compound cache-grant migration");
    assert_string_equal(route(&mortar, FOP_WRITEV),
                        "reply-cache epoch standing compound follow-up cache-grant batch "
                        "foreign-readers migration");
    assert_string_equal(route(&mortar, FOP_XATTROP),
                        "reply-cache epoch standing compound cache-grant blame-notice migration");
    assert_string_equal(route(&mortar, FOP_MKNOD),
                        "reply-cache epoch standing compound cache-grant migration");
    assert_string_equal(route(&mortar, FOP_RENAME),
                        "reply-cache epoch standing cache-grant open-retries migration");
}

static void glusterfs_passes_its_workarounds(void **state)
{
    (void)state;
    assert_string_equal(route(&glusterfs, FOP_READV), "epoch block-cuts migration");
    assert_string_equal(route(&glusterfs, FOP_ENTRYLK), "epoch block-cuts migration placement");
    assert_string_equal(
        route(&glusterfs, FOP_LOOKUP),
        "epoch block-cuts cache-grant switch-wait open-retries migration placement");
    assert_string_equal(route(&glusterfs, FOP_OPEN),
                        "lease-recall epoch block-cuts cache-grant open-retries migration");
    assert_string_equal(route(&glusterfs, FOP_WRITEV),
                        "append-flag epoch standing compound block-cuts cache-grant migration");
    assert_string_equal(route(&glusterfs, FOP_UNLINK),
                        "epoch standing block-cuts cache-grant open-retries migration placement");
}

static void every_repeatable_change_passes_the_reply_cache(void **state)
{
    const union fop_args opening = { .open.flags = O_TRUNC };
    const union fop_args creation = { .create.flags = O_TRUNC };

    (void)state;
    for (enum fop op = 0; op < FOP_COUNT; op++)
        if (is_remembered(op, op == FOP_OPEN ? &opening : &creation))
            assert_non_null(strstr(route(&mortar, op), "reply-cache"));
}

static void graphs_of_one_glusterfs_process_are_recognized(void **state)
{
    struct client first = { .uid = "CTX_ID:a-GRAPH_ID:0-PC_NAME:c-RECON_NO:-0" };
    struct client later = { .uid = "CTX_ID:a-GRAPH_ID:1-PC_NAME:c-RECON_NO:-2" };

    (void)state;
    client_describe(&first);
    client_describe(&later);
    assert_true(client_is_glusterfs(&first) && first.glusterfs_process);
    assert_int_equal(first.glusterfs_process, later.glusterfs_process);
    assert_int_not_equal(client_graph_id(&first), client_graph_id(&later));
    assert_true(client_is_first_connection(&first) && !client_is_first_connection(&later));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(mortar_passes_only_what_it_needs),
        cmocka_unit_test(glusterfs_passes_its_workarounds),
        cmocka_unit_test(every_repeatable_change_passes_the_reply_cache),
        cmocka_unit_test(graphs_of_one_glusterfs_process_are_recognized),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
