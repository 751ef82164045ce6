/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Structures that programs share with libgfapi: where GlusterFS's have their members. */
#define _FILE_OFFSET_BITS 64
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "api/glfs-handles.h"

#define AT(structure, member, offset) assert_int_equal(offsetof(struct structure, member), offset)

static void stat_members(void **state)
{
    (void)state;
    assert_int_equal(sizeof(struct glfs_stat), 160);
    AT(glfs_stat, glfs_st_mask, 0);
    AT(glfs_stat, glfs_st_attributes_mask, 16);
    AT(glfs_stat, glfs_st_atime, 24);
    AT(glfs_stat, glfs_st_btime, 40);
    AT(glfs_stat, glfs_st_ctime, 56);
    AT(glfs_stat, glfs_st_mtime, 72);
    AT(glfs_stat, glfs_st_ino, 88);
    AT(glfs_stat, glfs_st_size, 96);
    AT(glfs_stat, glfs_st_blocks, 104);
    AT(glfs_stat, glfs_st_rdev_major, 112);
    AT(glfs_stat, glfs_st_dev_minor, 124);
    AT(glfs_stat, glfs_st_blksize, 128);
    AT(glfs_stat, glfs_st_nlink, 136);
    AT(glfs_stat, glfs_st_uid, 144);
    AT(glfs_stat, glfs_st_mode, 152);
}

static void lease_members(void **state)
{
    (void)state;
    assert_int_equal(sizeof(struct glfs_lease), 28);
    AT(glfs_lease, lease_type, 4);
    AT(glfs_lease, lease_id, 8);
    AT(glfs_lease, lease_flags, 24);
}

static void names_that_programs_use_are_declared(void **state)
{
    const enum glfs_upcall_reason reason = GLFS_UPCALL_RECALL_LEASE;
    const enum glfs_lease_cmds command = GLFS_UNLK_LEASE;
    const enum glfs_lease_types type = GLFS_RW_LEASE;
    const enum glfs_lock_mode mode = GLFS_LK_MANDATORY;

    (void)state;
    assert_true(reason == 2 && command == 3 && type == 2 && mode == 1);
    assert_int_equal(GLFS_LEASE_ID_SIZE, 16);
    assert_int_equal(GLFS_SYSRQ_HELP, 'h');
    assert_int_equal(GLFS_SYSRQ_STATEDUMP, 's');
    assert_int_equal(GFAPI_MAX_LOCK_OWNER_LEN, 255);
    assert_int_equal(GFAPI_INODE_UPDATE_FLAGS, 0x3f);
    assert_true(GLFS_STAT_SIZE_VALID(GLFS_STAT_BASIC_STATS));
    assert_false(GLFS_STAT_BTIME_VALID(GLFS_STAT_BASIC_STATS));
    assert_false(GLFS_STAT_GFID_VALID(GLFS_STAT_ALL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(stat_members),
        cmocka_unit_test(lease_members),
        cmocka_unit_test(names_that_programs_use_are_declared),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
