/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/shard directly over a brick: the format on disk (spec/disk.md 4) and its guards. */
#include <endian.h>
#include <errno.h>
#include <sys/xattr.h>

#include "stack.h"

#define SIZE_KEY "trusted.glusterfs.shard.file-size"
#define BLOCK (UINT64_C(64) << 20)

static struct stack s;

static const char *base_path(const char *name)
{
    static char path[256];

    snprintf(path, sizeof(path), "%s/%s", s.path, name);
    return path;
}

static void sparse_write_creates_one_block(void)
{
    uint64_t words[4];

    stack_open(&s, "features/shard");
    check_equal(stack_write(&s, "x", 5 * BLOCK, 0, NULL), 1);
    check_equal(stack_count(&s, ".shard/*"), 1);
    check_equal(stack_count(&s, ".shard/*.5"), 1);
    check_equal(getxattr(base_path("f"), SIZE_KEY, words, sizeof(words)), sizeof(words));
    check_equal(be64toh(words[0]), 5 * BLOCK + 1);
    check_equal(be64toh(words[2]), 1);
    check_equal(STACK_CALL(&s, seek, .fd = s.fd, .offset = 1), 0);
    check_equal(s.reply.seek.offset, 5 * BLOCK);
    check_equal(STACK_CALL(&s, readv, .fd = s.fd, .offset = 5 * BLOCK - 2, .size = 9), 3);
    check(memcmp(s.reply.readv.payload.iov[0].iov_base, "\0\0x", 3) == 0);
    stack_close(&s);
}

static void damaged_size_is_an_error(void)
{
    stack_open(&s, "features/shard");
    check_equal(setxattr(base_path("f"), SIZE_KEY, "short", 5, 0), 0);
    check_equal(STACK_CALL(&s, lookup, .parent = s.root, .name = "f"), -EIO);
    check_equal(STACK_CALL(&s, readv, .fd = s.fd, .size = 1), -EIO);
    stack_close(&s);
}

static void layout_and_blocks_are_hidden(void)
{
    stack_open(&s, "features/shard");
    struct fd *root = fd_anonymous(s.root);
    unsigned names = 0;
    check_equal(stack_write(&s, "x", BLOCK, 0, NULL), 1);
    for (uint64_t at = 0; STACK_CALL(&s, readdir, .fd = root, .offset = at, .size = 1) > 0; names++)
        at = s.reply.readdir.entries.first->off;
    check_equal(names, 3);
    check_equal(STACK_CALL(&s, lookup, .parent = s.root, .name = ".shard"), -EPERM);
    check_equal(STACK_CALL(&s, rmdir, .parent = s.root, .name = ".shard", .flags = 1), -EPERM);
    check_equal(STACK_CALL(&s, fgetxattr, .fd = s.fd, .name = SIZE_KEY), -ENODATA);
    check_equal(STACK_CALL(&s, fremovexattr, .fd = s.fd, .name = SIZE_KEY), -EPERM);
    check_equal(STACK_CALL(&s, fsetxattr, .fd = s.fd, .dict = stack_text(&s, SIZE_KEY, "")),
                -EPERM);
    fd_unref(root);
    stack_close(&s);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(sparse_write_creates_one_block, PLAIN_ONLY),
    FIBER_CASE(damaged_size_is_an_error, PLAIN_ONLY),
    FIBER_CASE(layout_and_blocks_are_hidden, PLAIN_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
