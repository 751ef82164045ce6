/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the passes of a move cost, and what they do with changes and with bad replies. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/features/placement/move/tree.h"
#include "mgmt/features/snapshots/tree.h"

struct scene {
    char path[sizeof("/dev/shm/tree-copy-XXXXXX")];
    int source;
    struct tree_copy copy;
};

static int scene_begin(void **state)
{
    static struct scene scene;

    scene = (struct scene){ "/dev/shm/tree-copy-XXXXXX", .copy = { .blocks = -1, .similar = -1 } };
    assert_non_null(mkdtemp(scene.path));
    scene.copy.work = open(scene.path, O_DIRECTORY | O_CLOEXEC);
    scene.source = tree_open(scene.copy.work, "source", O_DIRECTORY | O_CREAT);
    *state = &scene;
    return scene.source < 0;
}

static int scene_end(void **state)
{
    struct scene *scene = *state;
    AUTO_FD parent = openat(scene->copy.work, "..", O_DIRECTORY | O_CLOEXEC);

    close(scene->source);
    tree_copy_fini(&scene->copy);
    return tree_remove(parent, strrchr(scene->path, '/') + 1, UINT64_MAX);
}

static void file_put(const struct scene *scene, unsigned number, const char *text)
{
    char name[16];

    snprintf(name, sizeof(name), "%u", number);
    AUTO_FD fd = openat(scene->source, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
}

static int exchange(struct scene *scene)
{
    json_auto_t *reply = tree_read(scene->source, tree_copy_request(&scene->copy));

    return tree_copy_apply(&scene->copy, reply);
}

/* Returns its requests. */
static unsigned pass_run(struct scene *scene)
{
    unsigned requests = 0;

    scene->copy.written_bytes = 0;
    assert_int_equal(tree_copy_begin(&scene->copy, true, 0), 0);
    for (; tree_copy_request(&scene->copy); requests++)
        assert_int_equal(exchange(scene), 0);
    return requests;
}

static void later_passes_write_only_what_changed(void **state)
{
    struct scene *scene = *state;

    for (unsigned count = 100; count <= 1000; count *= 10) {
        for (unsigned i = 0; i < count; i++)
            file_put(scene, i, "old");
        assert_in_range(pass_run(scene), count, 2 * count + count / 100);
        file_put(scene, 7, "new");
        assert_int_equal(unlinkat(scene->source, "8", 0), 0);
        assert_in_range(pass_run(scene), count, count + count / 20);
        assert_int_equal(scene->copy.written_bytes, strlen("new"));
        assert_int_equal(faccessat(scene->copy.work, TREE_NAME "/8", F_OK, 0), -1);
    }
}

static void a_file_may_vanish_except_in_the_last_pass(void **state)
{
    struct scene *scene = *state;

    for (int is_last = 0; is_last <= 1; is_last++) {
        file_put(scene, 1, "text");
        assert_int_equal(tree_copy_begin(&scene->copy, is_last, 0) ?: exchange(scene), 0);
        assert_int_equal(unlinkat(scene->source, "1", 0), 0);
        assert_int_equal(exchange(scene), is_last ? -ENOENT : 0);
    }
}

static void malformed_replies_are_refused(void **state)
{
    static const char *const replies[] = {
        "{}",
        "{\"error\": 0, \"items\": []}",
        "{\"error\": 0, \"next\": 1, \"items\": [{\"name\": \"../a\"}]}",
        "{\"error\": 0, \"next\": 1, \"items\": [{\"name\": \"a\", \"links\": 2, "
        "\"handle\": \"b\"}]}",
    };
    struct scene *scene = *state;

    for (size_t i = 0; i < ARRAY_SIZE(replies); i++) {
        json_auto_t *reply = json_loads(replies[i], 0, NULL);
        assert_int_equal(tree_copy_begin(&scene->copy, false, 0), 0);
        assert_int_equal(tree_copy_apply(&scene->copy, reply), -EBADMSG);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(later_passes_write_only_what_changed, scene_begin,
                                        scene_end),
        cmocka_unit_test_setup_teardown(a_file_may_vanish_except_in_the_last_pass, scene_begin,
                                        scene_end),
        cmocka_unit_test_setup_teardown(malformed_replies_are_refused, scene_begin, scene_end),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
