/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a brick does with the xdata of cluster translators (spec/wire.md 4.3). */
#include <errno.h>
#include <fcntl.h>

#include "fop/cluster_keys.h"
#include "stack.h"

static struct stack s;

static bool has_value(int ret)
{
    const char *value = dict_get_str(stack_reply_xdata(&s), "trusted.x");

    return ret >= 0 && value && strcmp(value, "42") == 0;
}

static void requested_xattrs_are_returned(void)
{
    stack_open(&s, NULL);
    struct dict *x = stack_number(&s, "trusted.x", 42);
    check_equal(STACK_CALL(&s, setxattr, .inode = s.file, .dict = x), 0);
    check(has_value(STACK_CALL(&s, stat, .inode = s.file, .xdata = x)));
    check_equal(dict_get(stack_reply_xdata(&s), "trusted.x")->bytes, sizeof("42"));
    check(has_value(STACK_CALL(&s, setattr, .inode = s.file, .xdata = x)));
    check(has_value(STACK_CALL(&s, fsetattr, .fd = s.fd, .xdata = x)));
    check(has_value(STACK_CALL(&s, truncate, .inode = s.file, .xdata = x)));
    check(has_value(STACK_CALL(&s, fallocate, .fd = s.fd, .size = 1, .xdata = x)));
    check(has_value(STACK_CALL(&s, fxattrop, .fd = s.fd, .xdata = x)));
    check(has_value(STACK_CALL(&s, getxattr, .inode = s.file, .xdata = x)));
    check(has_value(stack_write(&s, "a", 0, 0, x)));
    check_equal(STACK_CALL(&s, lookup, .inode = s.file), 0);
    check(stack_reply_xdata(&s) != NULL);
    stack_close(&s);
}

static void sizes_and_counts_are_reported(void)
{
    static const char append[] = "glusterfs.write-is-append", blocks[] = "gf_get_file_block_count";

    stack_open(&s, NULL);
    for (int is_append = 1; is_append >= 0; is_append--) {
        check_equal(stack_write(&s, "one", 0, 0, stack_number(&s, append, 4)), 3);
        check_equal(stack_reply_number(&s, append), is_append);
    }
    check_equal(STACK_CALL(&s, fstat, .fd = s.fd, .xdata = stack_number(&s, "get-size", 0)), 0);
    check_equal(stack_reply_number(&s, "get-size"), 3);
    check_equal(STACK_CALL(&s, ftruncate, .fd = s.fd, .offset = 9), 0);
    for (uint64_t offset = 2; offset <= 3; offset++) {
        struct dict *ask = stack_number(&s, "check-zero-filled", 1);
        check_equal(STACK_CALL(&s, rchecksum, .fd = s.fd, .offset = offset, .size = 4,
                               .xdata = ask),
                    0);
        check_equal(stack_reply_number(&s, "buf-has-zeroes"), offset == 3);
    }
    struct dict *ask = stack_number(&s, blocks, 8);
    check_equal(STACK_CALL(&s, unlink, .parent = s.root, .name = "f", .xdata = ask), 0);
    check_equal(stack_reply_number(&s, blocks), 1);
    stack_close(&s);
}

static void anonymous_directory_can_be_listed(void)
{
    stack_open(&s, NULL);
    struct fd *fd = fd_anonymous(s.root);
    check_equal(STACK_CALL(&s, fstat, .fd = fd), 0);
    check_equal(STACK_CALL(&s, readdirp, .fd = fd, .size = 1), 1);
    uint64_t next = s.reply.readdirp.entries.first->off;
    check_equal(STACK_CALL(&s, readdirp, .fd = fd, .offset = next, .size = 4096), 2);
    check_equal(STACK_CALL(&s, readv, .fd = fd, .size = 1), -EISDIR);
    fd_unref(fd);
    stack_close(&s);
}

static void migrator_cannot_overwrite_a_clients_write(void)
{
    stack_open(&s, NULL);
    struct dict *migrator = stack_number(&s, "glusterfs.avoid.overwrite", 1);
    struct dict *client = stack_number(&s, "trusted.glusterfs.protect.writes", 1);
    struct dict *clean = stack_number(&s, "glusterfs.clean.writexattr", 1);
    check_equal(stack_write(&s, "old", 0, 0, migrator), 3);
    check_equal(stack_write(&s, "new", 0, 0, client), 3);
    check_equal(stack_write(&s, "old", 0, 0, migrator), -EBUSY);
    check_equal(STACK_CALL(&s, lookup, .inode = s.file, .xdata = clean), 0);
    check_equal(stack_write(&s, "new", 0, 0, migrator), 3);
    stack_close(&s);
}

static void force_replace_removes_only_linkto_files(void)
{
    stack_open(&s, NULL);
    struct dict *force = stack_new_gfid(&s);
    struct dict *linkto = stack_text(&s, "trusted.glusterfs.dht.linkto", "v-client-1");
    check_equal(dict_set_int(force, "force-replace", 1), 0);
    check_equal(STACK_CALL(&s, setxattr, .inode = s.file, .dict = linkto), 0);
    check_equal(STACK_CALL(&s, mknod, .parent = s.root, .name = "f", .xdata = force), -EEXIST);
    check_equal(STACK_CALL(&s, fsetattr, .fd = s.fd, .stat.mode = S_ISVTX, .valid = VALID_MODE), 0);
    check_equal(STACK_CALL(&s, mknod, .parent = s.root, .name = "f", .xdata = force), 0);
    stack_close(&s);
}

static void directory_repair_replaces_user_xattrs(void)
{
    stack_open(&s, NULL);
    struct dict *old = stack_text(&s, "user.old", "1"), *fresh = stack_text(&s, "user.new", "1");
    struct dict *sync = stack_number(&s, "sync_backend_xattrs", 1);
    check_equal(STACK_CALL(&s, setxattr, .inode = s.root, .dict = old), 0);
    check_equal(STACK_CALL(&s, setxattr, .inode = s.root, .dict = fresh, .xdata = sync), 0);
    check_equal(STACK_CALL(&s, getxattr, .inode = s.root, .name = "user.old"), -ENODATA);
    check_equal(STACK_CALL(&s, getxattr, .inode = s.root, .name = "user.new"), 2);
    stack_close(&s);
}

static void raise_keeps_the_largest_value(void)
{
    static const uint8_t given[] = { 5, 9, 7 }, stored[] = { 5, 9, 9 };

    stack_open(&s, NULL);
    for (size_t i = 0; i < sizeof(given); i++) {
        struct dict *dict = stack_counter(&s, "trusted.x", given[i]);
        check_equal(STACK_CALL(&s, fxattrop, .fd = s.fd, .op = XATTROP_RAISE_AND_ADD, .dict = dict),
                    0);
        const uint8_t *value = dict_get(s.reply.fxattrop.dict, "trusted.x")->data;
        check_equal(value[3], stored[i]);
    }
    stack_close(&s);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(requested_xattrs_are_returned, PLAIN_ONLY),
    FIBER_CASE(sizes_and_counts_are_reported, PLAIN_ONLY),
    FIBER_CASE(anonymous_directory_can_be_listed, PLAIN_ONLY),
    FIBER_CASE(migrator_cannot_overwrite_a_clients_write, PLAIN_ONLY),
    FIBER_CASE(force_replace_removes_only_linkto_files, PLAIN_ONLY),
    FIBER_CASE(directory_repair_replaces_user_xattrs, PLAIN_ONLY),
    FIBER_CASE(raise_keeps_the_largest_value, PLAIN_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
