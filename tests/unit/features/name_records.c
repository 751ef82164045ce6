/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The limits of a brick's records of changed names, their pages, and the file that keeps them. */
#include <endian.h>
#include <stdio.h>
#include <sys/stat.h>

#include "brick/handover.h"
#include "brick/own_files.h"
#include "fixture.h"
#include "fop/fragments.h"
#include "xlators/features/index/names/records.h"

enum {
    CHANGE_BYTES = sizeof(gfid_t) + NAME_MAX + 1,
    CHANGES_MAX = NAMES_LOG_BYTES_MAX / CHANGE_BYTES,
};

static struct name_records records;

static gfid_t directory_gfid(unsigned directory)
{
    return (gfid_t){ .bytes = { [0] = 1, [15] = (uint8_t)directory } };
}

static void burst_begin(unsigned directory)
{
    const uint32_t dirty[] = { 0, 0, htobe32(1) };
    const gfid_t gfid = directory_gfid(directory);
    AUTO(dict) marks = dict_new();
    AUTO(dict) xdata = dict_new();

    check_equal(dict_set_bytes(marks, "trusted.afr.dirty", dirty, sizeof(dirty)), 0);
    check_equal(dict_set_int(xdata, NAMES_MARK_KEY, NAMES_MARK_BURST), 0);
    records_note_marks(&records, &(struct marks_change){ &gfid, 0, marks, xdata, marks });
}

static void names_remove(unsigned directory, unsigned count)
{
    static struct inode parent;
    char name[NAME_MAX + 1];

    parent.gfid = directory_gfid(directory);
    for (unsigned i = 0; i < count; i++) {
        snprintf(name, sizeof(name), "%0*u", NAME_MAX, i);
        records_note_change(&records, &(struct call){ 0 }, FOP_UNLINK,
                            &(struct unlink_args){ .parent = &parent, .name = name }, NULL, 0);
    }
}

/* Reads all pages. -1: the record is not complete. */
static int changes_count(unsigned directory)
{
    __attribute__((cleanup(writer_fini))) struct writer log = { 0 };
    struct names_query query = { .since = NAMES_SINCE_CLEAN };
    struct names_page page = { .has_more = true };
    const gfid_t gfid = directory_gfid(directory);
    struct name_change change;
    int count = 0;

    for (; page.has_more; query = (struct names_query){ NAMES_SINCE_POSITION, page.next }) {
        AUTO(dict) request = NULL;
        AUTO(dict) reply = NULL;
        check_equal(words_put(&request, NAMES_QUERY_KEY, &query, sizeof(query)), 0);
        records_answer(&records, &(struct marks_change){ .gfid = &gfid, .xdata = request }, &reply);
        const struct dict_value *value = dict_get(reply, NAMES_QUERY_KEY);
        struct reader r = reader_of((void *)(uintptr_t)value->data, value->bytes);
        check_equal(names_page_read(&r, &page), 0);
        if (!page.is_complete)
            return -1;
        writer_raw(&log, page.log.pos, reader_left(&page.log));
    }
    for (struct reader r = reader_of(log.data, log.used); name_change_read(&r, &change) > 0;
         count++)
        check_equal(strtol(change.name, NULL, 10), count);
    return count;
}

static void a_full_record_is_whole_and_one_more_change_ends_it(void)
{
    records_init(&records);
    burst_begin(1);
    names_remove(1, CHANGES_MAX);
    check_equal(changes_count(1), CHANGES_MAX);
    names_remove(1, 1);
    check_equal(changes_count(1), -1);
    check_equal(records.bytes, 0);
    records_fini(&records);
}

static void the_oldest_records_make_room(void)
{
    const unsigned count = 2 * RECORDS_BYTES_MAX / NAMES_LOG_BYTES_MAX;

    records_init(&records);
    for (unsigned directory = 0; directory < count; directory++) {
        burst_begin(directory);
        names_remove(directory, CHANGES_MAX / 2 + 1);
        check_equal(records.bytes <= RECORDS_BYTES_MAX, true);
    }
    check_equal(changes_count(0), -1);
    check_equal(changes_count(count - 1), CHANGES_MAX / 2 + 1);
    records_fini(&records);
}

#define KEPT ".glusterfs/unlink/" HANDOVER_PREFIX "names"

static void file_replace_by_copy(int root)
{
    AUTO_FD from = env_openat(root, KEPT, O_RDONLY, 0);
    AUTO_FREE uint8_t *data = NULL;
    size_t bytes;

    check_equal(file_read_all(from, &data, &bytes), 0);
    check_equal(env_unlinkat(root, KEPT, 0), 0);
    AUTO_FD to = env_openat(root, KEPT, O_WRONLY | O_CREAT, 0600);
    check_equal(file_write_at(to, data, bytes, 0), 0);
}

static void file_damage(int root)
{
    AUTO_FD fd = env_openat(root, KEPT, O_WRONLY, 0);

    check_equal(file_write_at(fd, "7", 1, 200), 0);
}

static int changes_after_restart(int root, void (*meanwhile)(int root))
{
    records_init(&records);
    burst_begin(1);
    names_remove(1, 3);
    check_equal(records_save(&records, root), 0);
    records_fini(&records);
    if (meanwhile)
        meanwhile(root);
    records_init(&records);
    check_equal(records_load(&records, root), 0);
    check_equal(env_faccessat(root, KEPT, F_OK, 0), -ENOENT);
    const int count = changes_count(1);
    records_fini(&records);
    return count;
}

static void only_the_file_that_was_saved_is_loaded(void)
{
    char path[PATH_MAX];

    snprintf(path, sizeof(path), "%s/name-records-XXXXXX", getenv("MORTAR_TEST_DIR") ?: "/var/tmp");
    AUTO_FD root = env_openat(AT_FDCWD, mkdtemp(path), O_RDONLY | O_DIRECTORY, 0);
    check_equal(env_mkdirat(root, ".glusterfs", 0700), 0);
    check_equal(env_mkdirat(root, ".glusterfs/unlink", 0700), 0);
    check_equal(changes_after_restart(root, NULL), 3);
    check_equal(changes_after_restart(root, file_replace_by_copy), -1);
    check_equal(changes_after_restart(root, file_damage), -1);
    check_equal(env_unlinkat(root, ".glusterfs/unlink", AT_REMOVEDIR), 0);
    check_equal(env_unlinkat(root, ".glusterfs", AT_REMOVEDIR), 0);
    check_equal(env_unlinkat(AT_FDCWD, path, AT_REMOVEDIR), 0);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(a_full_record_is_whole_and_one_more_change_ends_it, PLAIN_ONLY),
    FIBER_CASE(the_oldest_records_make_room, PLAIN_ONLY),
    FIBER_CASE(only_the_file_that_was_saved_is_loaded, PLAIN_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
