/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Changes of names by ordinary users, each with so many names that on a distributed volume they
 * meet every combination of subvolumes. */
#include "harness.h"

enum {
    ROUNDS = 12
};

struct names {
    char from[32], to[32], other[32];
};

static struct names names_of(int round)
{
    struct names names;

    snprintf(names.from, sizeof(names.from), "tmp/from%d", round);
    snprintf(names.to, sizeof(names.to), "tmp/to%d", round);
    snprintf(names.other, sizeof(names.other), "tmp/other%d", round);
    return names;
}

/* In every other round the file is not where its name would put it. */
static void write_moved(const char *path, const char *text, int round)
{
    char first[32];

    snprintf(first, sizeof(first), "tmp/first%c%d", text[0], round);
    write_file(round % 2 ? first : path, text);
    if (round % 2)
        OK(rename(first, path));
}

CASE(user_replaces_own_files_in_a_sticky_directory)
{
    OK(mkdir("tmp", 01777));
    AS_USER(ALICE, ALICE)
    {
        for (int round = 0; round < 2 * ROUNDS; round++) {
            struct names names = names_of(round);
            write_moved(names.to, "old", round);
            write_moved(names.from, "new", round / 2);
            OK(rename(names.from, names.to));
            file_reads(names.to, "new");
            absent(names.from);
            OK(link(names.to, names.other));
            EQ(links_of(names.to), 2);
            OK(unlink(names.to));
            OK(unlink(names.other));
        }
    }
    OK(rmdir("tmp"));
}

CASE(user_replaces_files_that_root_gave_away_in_a_sticky_directory)
{
    OK(mkdir("tmp", 01777));
    for (int round = 0; round < ROUNDS; round++) {
        struct names names = names_of(round);
        write_moved(names.to, "old", 2 * round + 1);
        write_moved(names.from, "new", round);
        OK(chown(names.to, ALICE, ALICE));
        OK(chown(names.from, ALICE, ALICE));
        AS_USER(ALICE, ALICE)
        {
            OK(rename(names.from, names.to));
            file_reads(names.to, "new");
            OK(unlink(names.to));
        }
    }
    OK(rmdir("tmp"));
}

CASE(refused_replacement_in_a_sticky_directory_changes_nothing)
{
    OK(mkdir("tmp", 01777));
    for (int round = 0; round < ROUNDS; round++) {
        struct names names = names_of(round);
        write_moved(names.to, "root's", round);
        struct stat before = stat_of(names.to);
        AS_USER(ALICE, ALICE)
        {
            write_moved(names.from, "alice's", round / 2);
            FAILS(EPERM, rename(names.from, names.to));
            FAILS(EPERM, rename(names.to, names.from));
            FAILS(EPERM, rename(names.to, names.other));
            FAILS(EPERM, unlink(names.to));
        }
        file_reads(names.to, "root's");
        file_reads(names.from, "alice's");
        CHECK(time_equals(stat_of(names.to).st_ctim, before.st_ctim));
    }
    EQ(entries_of("tmp"), 2 * ROUNDS);
}

CASE(replaced_file_keeps_its_other_name_and_gets_a_new_ctime)
{
    OK(mkdir("tmp", 0777));
    AS_USER(ALICE, ALICE)
    {
        for (int round = 0; round < ROUNDS; round++) {
            struct names names = names_of(round);
            write_file(names.other, "old");
            OK(link(names.other, names.to));
            OK(round % 3 ? symlink("x", names.from) : mkfifo(names.from, 0600));
            struct stat before = stat_of(names.other);
            nap();
            OK(rename(names.from, names.to));
            EQ(links_of(names.other), 1);
            CHECK(time_is_before(before.st_ctim, stat_of(names.other).st_ctim));
            OK(rename(names.other, names.to));
            file_reads(names.to, "old");
        }
    }
    EQ(entries_of("tmp"), ROUNDS);
}

CASE(user_replaces_own_directories_in_a_sticky_directory)
{
    OK(mkdir("tmp", 01777));
    AS_USER(ALICE, ALICE)
    {
        for (int round = 0; round < ROUNDS / 2; round++) {
            struct names names = names_of(round);
            OK(mkdir(names.from, 0700));
            OK(mkdir(names.to, 0700));
            intmax_t inode = inode_of(names.from);
            OK(rename(names.from, names.to));
            EQ(inode_of(names.to), inode);
            OK(rmdir(names.to));
        }
    }
    OK(rmdir("tmp"));
}
