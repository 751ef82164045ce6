/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The xattrs that reach a secondary. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "georep/message.h"

#define NFS_LOCKS "trusted.nlm-claims.0123456789abcdef"

/* How many the secondary takes of this xattr and a user's, or an error. */
static int receive(const char *name)
{
    uint8_t data[256];
    struct writer w = writer_into(data, sizeof(data));
    AUTO(dict) xattrs = dict_new();

    writer_str(&w, name);
    writer_opaque(&w, "1", 1);
    writer_str(&w, "user.kept");
    writer_opaque(&w, "2", 1);
    const struct geo_message message = { .data = data, .bytes = w.used };
    return geo_xattrs_decode(&message, xattrs) ?: (int)dict_count(xattrs);
}

static void nfs_locks_are_not_sent(void **state)
{
    (void)state;
    assert_true(geo_xattr_is_copied("trusted.other", 0));
    assert_false(geo_xattr_is_copied(NFS_LOCKS, 0));
}

static void xattrs_that_are_not_copied_are_refused(void **state)
{
    (void)state;
    assert_int_equal(receive("trusted.other"), 2);
    assert_int_equal(receive(NFS_LOCKS), -EBADMSG);
    assert_int_equal(receive("trusted.afr.dirty"), -EBADMSG);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nfs_locks_are_not_sent),
        cmocka_unit_test(xattrs_that_are_not_copied_are_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
