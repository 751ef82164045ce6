/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What each feature concludes when a stopped brick has been copied, emptied, restored or served by
 * GlusterFS. */
#include <fcntl.h>
#include <unistd.h>

#include "brick/continuity.h"
#include "brick/journal_dir.h"
#include "brick/own_files.h"
#include "brick/standing_file.h"
#include "brick/undo_dir.h"
#include "fop/geo_mark.h"
#include "fop/journal.h"
#include "stack.h"

#define VOLFILE                                                                                    \
    "volume posix\n type storage/posix\n option directory %s\nend-volume\n"                        \
    "volume journal\n type features/changelog\n option changelog on\n"                             \
    " option changelog-brick %s\n subvolumes posix\nend-volume\n"

enum verdict {
    LOSES_VOTE = 1,    /* as a replica */
    UNDO_IS_COPY = 2,  /* a brick of a dispersed set does not start */
    NO_CONTINUITY = 4, /* what bitrot detection asks */
    JOURNAL_RESTARTS = 8,
    GEO_COMPARES = 16,      /* on a secondary */
    GLUSTERFS_WRITERS = 32, /* it assumes that one has written */
    FOREIGN_STAY = 64,      /* GlusterFS has served it */
};

/* The commands run beside the brick "b" and its backup "copy". */
static const struct event {
    const char *name, *command;
    unsigned verdicts;
} events[] = {
    { "restarted", "true", 0 },
    { "replaced by a copy", "mv b old && mv copy b",
      LOSES_VOTE | UNDO_IS_COPY | NO_CONTINUITY | JOURNAL_RESTARTS | GEO_COMPARES },
    { "moved", "mv b old && mv copy b", LOSES_VOTE | UNDO_IS_COPY | NO_CONTINUITY | GEO_COMPARES },
    { "moved after a crash",
      "mv b old && mv copy b && "
      "dd if=/dev/zero of=$(echo b/.glusterfs/mortar/journal.*/state) bs=4 seek=1 count=1 "
      "conv=notrunc status=none",
      LOSES_VOTE | UNDO_IS_COPY | NO_CONTINUITY | JOURNAL_RESTARTS | GEO_COMPARES },
    { "overwritten in place", "cp -a --no-preserve=links copy/. b",
      JOURNAL_RESTARTS | GEO_COMPARES },
    { "files restored without .glusterfs", "rm b/f && cp -a copy/f b",
      LOSES_VOTE | JOURNAL_RESTARTS | GEO_COMPARES },
    { "files deleted", "rm b/*", LOSES_VOTE | JOURNAL_RESTARTS | GEO_COMPARES },
    { "everything deleted", "rm -r b/* b/.glusterfs",
      LOSES_VOTE | NO_CONTINUITY | JOURNAL_RESTARTS | GEO_COMPARES },
    { "served by GlusterFS", "rm b/.glusterfs/unlink/*",
      NO_CONTINUITY | JOURNAL_RESTARTS | GEO_COMPARES | GLUSTERFS_WRITERS | FOREIGN_STAY },
    { "served by a release without the seal", "rm b/.glusterfs/unlink/mortar-served",
      GEO_COMPARES | GLUSTERFS_WRITERS },
};

static void run_in(const char *dir, const char *command)
{
    char line[512];

    snprintf(line, sizeof(line), "cd '%s' && %s", dir, command);
    check_equal(system(line), 0);
}

static int dir_open(int parent, const char *path)
{
    return env_openat(parent, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
}

static void start(struct stack *stack)
{
    char text[1024], error[VOLFILE_ERROR_SIZE];
    AUTO(volfile) volfile = NULL;

    snprintf(text, sizeof(text), VOLFILE, stack->path, stack->path);
    check_equal(volfile_parse(text, strlen(text), error, &volfile), 0);
    check_equal(graph_new(volfile, &(struct graph_config){ .uuid = "test" }, &stack->graph), 0);
    check_equal(graph_init(stack->graph), 0);
    check_equal(graph_start(stack->graph), 0);
    stack->root = inode_get(stack->graph->inodes, &gfid_root);
}

static void stop(struct stack *stack)
{
    fop_reply_fini(stack->op, &stack->reply);
    while (stack->dict_count > 0)
        dict_unref(stack->dicts[--stack->dict_count]);
    inode_unref(stack->root);
    graph_stop(stack->graph);
    graph_free(stack->graph);
}

static int64_t journal_since(struct stack *stack)
{
    check_equal(STACK_CALL(stack, ipc, .op = JOURNAL_TELL), 0);
    return stack_reply_number(stack, JOURNAL_SINCE_KEY);
}

/* Leaves one file and the state of every feature. Returns when the journal began. */
static int64_t first_run(struct stack *stack)
{
    const uint8_t mark[GEO_MARK_BYTES] = { 0 };
    AUTO_FD root = dir_open(AT_FDCWD, stack->path);

    check_equal(standing_found(root), 0);
    start(stack);
    check_equal(STACK_CALL(stack, mknod, .parent = stack->root, .name = "f", .mode = S_IFREG | 0644,
                           .xdata = stack_new_gfid(stack)),
                0);
    const int64_t since = journal_since(stack);
    stop(stack);
    check_equal(env_fsetxattr(root, GEO_MARK_XATTR, mark, sizeof(mark), 0), 0);
    check_equal(env_mkdirat(root, UNDO_DIR, 0700), 0);
    AUTO_FD undo = dir_open(root, UNDO_DIR);
    AUTO_FD own = own_dir_open(root, "feature");
    check_equal(undo_home_store(undo), 0);
    check_equal(continuity_begin(root, own), 0);
    return since;
}

static unsigned second_run(struct stack *stack, int64_t since)
{
    AUTO_FD root = dir_open(AT_FDCWD, stack->path);
    AUTO_FD undo = dir_open(root, UNDO_DIR);
    unsigned verdicts = standing_check(root) == 1 ? LOSES_VOTE : 0;

    start(stack);
    AUTO_FD own = own_dir_open(root, "feature");
    if (undo >= 0 && undo_home_check(undo, &(struct undo_home){ 0 }) == -EXDEV)
        verdicts |= UNDO_IS_COPY;
    if (continuity_check(root, own) == CONTINUITY_BROKEN)
        verdicts |= NO_CONTINUITY;
    if (continuity_foreign_stay(root, own))
        verdicts |= FOREIGN_STAY;
    if (journal_since(stack) != since)
        verdicts |= JOURNAL_RESTARTS;
    if (env_fgetxattr(root, GEO_VOID_XATTR, NULL, 0) > 0)
        verdicts |= GEO_COMPARES;
    if (STACK_CALL(stack, ipc, .op = GLUSTERFS_WRITERS_HOLD) == -EBUSY)
        verdicts |= GLUSTERFS_WRITERS;
    stop(stack);
    return verdicts;
}

static unsigned verdicts_after(const struct event *event)
{
    struct stack stack = { 0 };
    char dir[120];

    snprintf(dir, sizeof(dir), "%.96s/mortar-XXXXXX", getenv("MORTAR_TEST_DIR") ?: "/var/tmp");
    check(mkdtemp(dir) != NULL);
    snprintf(stack.path, sizeof(stack.path), "%s/b", dir);
    check_equal(mkdir(stack.path, 0755), 0);
    const int64_t since = first_run(&stack);
    env_sleep(20 * NS_PER_MS); /* file times advance in ticks */
    run_in(dir, "cp -a b copy");
    run_in(dir, event->command);
    AUTO_FD root = dir_open(AT_FDCWD, stack.path);
    if (strstr(event->name, "moved"))
        check_equal(journal_dir_rehome(root), 0);
    const unsigned verdicts = second_run(&stack, since);
    run_in(dir, "rm -rf b copy old");
    check_equal(rmdir(dir), 0);
    return verdicts;
}

static void each_feature_notices_what_concerns_it(void)
{
    unsigned wrong = 0;

    for (size_t i = 0; i < ARRAY_SIZE(events); i++) {
        const unsigned verdicts = verdicts_after(&events[i]);
        if (verdicts == events[i].verdicts)
            continue;
        fprintf(stderr, "%s: verdicts %#x, expected %#x\n", events[i].name, verdicts,
                events[i].verdicts);
        wrong++;
    }
    check_equal(wrong, 0);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(each_feature_notices_what_concerns_it, PLAIN_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
