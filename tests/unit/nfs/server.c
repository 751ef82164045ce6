/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The parts of nfs/server that need no volume. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <openssl/evp.h>

#include "xlators/nfs/server/handle.h"
#include "xlators/nfs/server/reply_cache.h"
#include "xlators/nfs/server/rules.h"

/* Mounted clients keep their handles across an upgrade. The signature is from `openssl mac`. */
static void handles_keep_their_format(void **state)
{
    EVP_MAC_CTX *key = nfs_handle_key("secret"), *other = nfs_handle_key("other");
    struct nfs_handle handle = { .gfid = gfid_root, .root = gfid_root };

    (void)state;
    assert_int_equal(nfs_handle_sign(&handle, key), 0);
    assert_memory_equal(handle.signature, "\xff\x7f\x45\x19\xc7\x33\x5c\x9b",
                        sizeof(handle.signature));
    assert_int_equal(nfs_handle_verify(&handle, key), 0);
    assert_int_equal(nfs_handle_verify(&handle, other), -EBADMSG);
    EVP_MAC_CTX_free(key);
    EVP_MAC_CTX_free(other);
}

static void innermost_directory_decides(void **state)
{
    struct option_pair pair = { "nfs3.v.export-dir", "/a//b/(inner),/a(outer)" };
    AUTO(nfs_rules) rules = NULL;

    (void)state;
    assert_int_equal(nfs_rules_new(&(struct option_set){ &pair, 1 }, "v", &rules), 0);
    assert_string_equal(nfs_rules_directory(rules, "/a/b/c")->hosts, "inner");
    assert_string_equal(nfs_rules_directory(rules, "/a/bc")->hosts, "outer");
    assert_null(nfs_rules_directory(rules, "/ab"));
}

static bool is_replayed(struct nfs_reply_cache *cache, uint32_t xid, size_t reply_bytes)
{
    static uint8_t reply[1024];
    struct writer w = writer_into(reply, sizeof(reply));
    struct nfs_cached_reply *entry;

    if (nfs_reply_cache_begin(cache, &(struct nfs_reply_key){ .xid = xid }, reader_of(reply, 0), &w,
                              &entry))
        return true;
    nfs_reply_cache_end(cache, entry, reply, reply_bytes, UINT64_MAX);
    return false;
}

static void reply_cache_is_bounded_in_bytes(void **state)
{
    struct nfs_reply_cache *cache = nfs_reply_cache_new();

    (void)state;
    for (uint32_t xid = 0; xid < 9000; xid++)
        assert_false(is_replayed(cache, xid, 1024));
    assert_true(is_replayed(cache, 5000, 0));
    assert_false(is_replayed(cache, 0, 0));
    assert_false(is_replayed(cache, 0, 0)); /* a request without a final reply runs again */
    nfs_reply_cache_free(cache);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(handles_keep_their_format),
        cmocka_unit_test(innermost_directory_decides),
        cmocka_unit_test(reply_cache_is_bounded_in_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
