/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Heal repeats the rename of a directory by removing the old tree as a whole and building it again
 * with the same gfids. Purging the old tree must leave the new one intact. */
#include <sys/stat.h>

#include "core/env.h"
#include "stack.h"

static struct stack s;

static struct inode *make_directory(struct inode *parent, const char *name, struct dict *gfid)
{
    check_equal(STACK_CALL(&s, mkdir, .parent = parent, .name = name, .mode = 0755, .xdata = gfid),
                0);
    return inode_get(s.graph->inodes, &s.reply.mkdir.stat.gfid);
}

static void check_path(struct inode *inode, const char *expected)
{
    static const char key[] = "glusterfs.gfidtopath";

    check(STACK_CALL(&s, getxattr, .inode = inode, .name = key) >= 0);
    const struct dict_value *path = dict_get(s.reply.getxattr.dict, key);
    check(path && path->bytes >= strlen(expected) &&
          strncmp(path->data, expected, path->bytes) == 0);
}

static void rebuilt_tree_survives_the_purge(void)
{
    stack_open(&s, NULL);
    {
        struct dict *top_gfid = stack_new_gfid(&s), *sub_gfid = stack_new_gfid(&s);
        struct dict *file_gfid = stack_new_gfid(&s);
        AUTO(inode) file = NULL;
        AUTO(inode) sub = NULL;

        check_equal(dict_set_str(file_gfid, "glusterfs-internal-fop", "yes"), 0);
        for (int round = 0; round < 2; round++) {
            AUTO(inode) top = make_directory(s.root, round ? "new" : "old", top_gfid);
            inode_unref(sub);
            sub = make_directory(top, "sub", sub_gfid);
            check_equal(STACK_CALL(&s, mknod, .parent = sub, .name = "file", .mode = S_IFREG | 0644,
                                   .xdata = file_gfid),
                        0);
            inode_unref(file);
            file = inode_get(s.graph->inodes, &s.reply.mknod.stat.gfid);
            if (round == 0)
                check_equal(STACK_CALL(&s, rmdir, .parent = s.root, .name = "old", .flags = 1), 0);
        }
        while (stack_count(&s, ".glusterfs/landfill/*") > 0)
            env_sleep(100 * NS_PER_MS);
        check_path(sub, "/new/sub");
        check_path(file, "/new/sub/file");
    }
    stack_close(&s);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(rebuilt_tree_survives_the_purge, PLAIN_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
