/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/index over a real brick: changed names, and the cache of what is listed. */
#include <errno.h>

#include "stack.h"

#define CREATE "glusterfs.xattrop-entry-create"
#define NAMES ".glusterfs/indices/entry-changes/*/*"
#define DIRTY ".glusterfs/indices/dirty/?[!i]*" /* not the base file, "dirty-..." */

static struct stack s;

static int blame_root(int32_t delta, const char *key, const char *name)
{
    return STACK_CALL(&s, xattrop, .inode = s.root, .xdata = stack_text(&s, key, name),
                      .dict = stack_counter(&s, "trusted.afr.v-client-1", delta));
}

static int mark_file(int32_t delta)
{
    return STACK_CALL(&s, xattrop, .inode = s.file,
                      .dict = stack_counter(&s, "trusted.afr.dirty", delta));
}

static struct inode *virtual_directory(const char *key)
{
    gfid_t gfid;

    check(STACK_CALL(&s, getxattr, .inode = s.root, .name = key) >= 0);
    check_equal(dict_get_gfid(s.reply.getxattr.dict, key, &gfid), 0);
    return inode_get(s.graph->inodes, &gfid);
}

static void heal_one_name(const char *name)
{
    AUTO(inode) changes = virtual_directory("glusterfs.xattrop_entry_changes_gfid");
    char root[UUID_TEXT_SIZE];

    check_equal(STACK_CALL(&s, lookup, .parent = changes, .name = gfid_format(&gfid_root, root)),
                0);
    AUTO(inode) names = inode_get(s.graph->inodes, &s.reply.lookup.stat.gfid);
    AUTO(fd) fd = fd_anonymous(names);
    check_equal(STACK_CALL(&s, readdir, .fd = fd, .size = 4096), stack_count(&s, NAMES));
    check_equal(STACK_CALL(&s, unlink, .parent = names, .name = name), 0);
}

static void changed_names_stay_until_they_are_healed(void)
{
    stack_open(&s, NULL);
    check_equal(blame_root(1, CREATE, "f"), 0);
    check_equal(blame_root(1, CREATE, "g"), 0);
    check_equal(blame_root(0, CREATE, "h"), 0);
    check_equal(blame_root(1, CREATE, "../outside"), -EINVAL);
    check_equal(blame_root(0, "glusterfs.xattrop-entry-delete", "h"), 0);
    check_equal(stack_count(&s, NAMES), 2);
    heal_one_name("f");
    check_equal(stack_count(&s, "f"), 1);
    check_equal(blame_root(-1, "glusterfs.xattrop-purge-index", "1"), 0);
    check_equal(stack_count(&s, NAMES), 1);
    check_equal(blame_root(-1, "glusterfs.xattrop-purge-index", "1"), 0);
    check_equal(stack_count(&s, NAMES), 0);
    stack_close(&s);
}

static void entry_dropped_by_heal_is_linked_again(void)
{
    char name[UUID_TEXT_SIZE];

    stack_open(&s, NULL);
    struct inode *dirty = virtual_directory("glusterfs.xattrop_dirty_gfid");
    check_equal(mark_file(1), 0);
    check_equal(STACK_CALL(&s, unlink, .parent = dirty, .name = gfid_format(&s.file->gfid, name)),
                0);
    check_equal(stack_count(&s, DIRTY), 0);
    check_equal(mark_file(1), 0);
    check_equal(stack_count(&s, DIRTY), 1);
    inode_unref(dirty);
    stack_close(&s);
}

static void removed_file_leaves_the_dirty_index(void)
{
    stack_open(&s, NULL);
    check_equal(mark_file(1), 0);
    fd_unref(TAKE(s.fd));
    check_equal(STACK_CALL(&s, unlink, .parent = s.root, .name = "f"), 0);
    check_equal(mark_file(-1), -ESTALE);
    check_equal(stack_count(&s, DIRTY), 0);
    stack_close(&s);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(changed_names_stay_until_they_are_healed, PLAIN_ONLY),
    FIBER_CASE(entry_dropped_by_heal_is_linked_again, PLAIN_ONLY),
    FIBER_CASE(removed_file_leaves_the_dirty_index, PLAIN_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
