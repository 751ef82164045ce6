/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The quarantine, retained files and scrubs of a brick whose clock is wrong. */
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>

#include "fop/fop_codec.h"
#include "fop/quarantine.h"
#include "stack.h"

#define DAY_S 86400LL
#define VOLFILE                                                                                    \
    "volume posix\n type storage/posix\n option directory %s\n option quarantine-time 1000\n"      \
    " option reserve 0\n option health-check-interval 0\nend-volume\n"                             \
    "volume bitrot\n type features/bitrot-stub\n option bitrot %s\n option export %s\n"            \
    " option scrub-period 1000\n subvolumes posix\nend-volume\n"                                   \
    "volume worm\n type features/worm\n option worm-file-level on\n"                               \
    " option retention-mode enterprise\n option default-retention-period 1000\n"                   \
    " option auto-commit-period 100\n subvolumes bitrot\nend-volume\n"

static int64_t error_s;
static uint8_t boots;
static bool scrubs;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
struct timespec __real_env_wallclock(void);
struct timespec __wrap_env_wallclock(void);
int __wrap_boot_id_get(gfid_t *ret_boot);
int __wrap_env_syncfs(int fd);

struct timespec __wrap_env_wallclock(void)
{
    struct timespec now = __real_env_wallclock();

    now.tv_sec += error_s;
    return now;
}

int __wrap_boot_id_get(gfid_t *ret_boot)
{
    *ret_boot = (gfid_t){ .bytes = { 1, boots } };
    return 0;
}

/* The simulator has no disk here. */
int __wrap_env_syncfs(int fd)
{
    (void)fd;
    return 0;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static void start(struct stack *stack)
{
    char text[1024], error[VOLFILE_ERROR_SIZE];
    AUTO(volfile) volfile = NULL;

    snprintf(text, sizeof(text), VOLFILE, stack->path, scrubs ? "on" : "off", stack->path);
    check_equal(volfile_parse(text, strlen(text), error, &volfile), 0);
    check_equal(graph_new(volfile, &(struct graph_config){ .uuid = "test" }, &stack->graph), 0);
    check_equal(graph_init(stack->graph), 0);
    check_equal(graph_start(stack->graph), 0);
    stack->root = inode_get(stack->graph->inodes, &gfid_root);
}

static void reboot(struct stack *stack, int64_t new_error_s)
{
    inode_unref(stack->root);
    graph_stop(stack->graph);
    graph_free(stack->graph);
    boots++;
    error_s = new_error_s;
    start(stack);
}

static void pass(int seconds)
{
    env_sleep((uint64_t)seconds * NS_PER_S);
}

static void begin(struct stack *stack)
{
    *stack = (struct stack){ .call.client = client_new("client", "address") };
    snprintf(stack->path, sizeof(stack->path), "%.96s/mortar-XXXXXX",
             getenv("MORTAR_TEST_DIR") ?: "/var/tmp");
    check(mkdtemp(stack->path) != NULL);
    error_s = 0;
    start(stack);
}

/* Returns its inode. The request has the time of the client's clock. */
static struct inode *file_make(struct stack *stack, const char *name, int64_t client_error_s)
{
    AUTO(fd) fd = fd_new(NULL, O_RDWR, 1);

    stack->call.ctime_sec = (uint64_t)(env_wallclock().tv_sec + client_error_s);
    stack->call.times = TIMES_CTIME | TIMES_MTIME;
    check_equal(STACK_CALL(stack, create, .parent = stack->root, .name = name, .fd = fd,
                           .flags = O_RDWR, .mode = 0644, .xdata = stack_new_gfid(stack)),
                0);
    stack->fd = fd;
    check_equal(stack_write(stack, "data", 0, 0, NULL), 4);
    stack->fd = NULL;
    stack->call.ctime_sec = stack->call.times = 0;
    return inode_ref(fd->inode);
}

static int removal(struct stack *stack, const char *name)
{
    return STACK_CALL(stack, unlink, .parent = stack->root, .name = name);
}

/* --- the quarantine --------------------------------------------------------------------------- */

static void heal_discards(struct stack *stack)
{
    inode_unref(file_make(stack, "f", 0));
    pass(1);
    struct client *client = TAKE(stack->call.client);
    stack->call.pid = PID_SELF_HEAL;
    check_equal(removal(stack, "f"), 0);
    stack->call = (struct call){ .client = client };
}

static size_t kept(const struct stack *stack)
{
    return stack_count(stack, QUARANTINE_DIR "/*.removed");
}

static void the_quarantine_keeps_each_entry_for_its_time(void)
{
    for (int64_t wrong_s = -30 * DAY_S; wrong_s <= 30 * DAY_S; wrong_s += 60 * DAY_S) {
        struct stack stack;
        begin(&stack);
        heal_discards(&stack);
        pass(250);
        reboot(&stack, wrong_s);
        heal_discards(&stack);
        pass(250);
        reboot(&stack, 0);
        heal_discards(&stack);
        pass(450);
        check_equal(kept(&stack), 3);
        for (size_t left = 3; left-- > 0;) {
            pass(left == 2 ? 200 : 250);
            check_equal(kept(&stack), left);
        }
        stack_close(&stack);
    }
}

/* --- retention -------------------------------------------------------------------------------- */

static int seal(struct stack *stack, struct inode *inode)
{
    return STACK_CALL(stack, setattr, .inode = inode, .stat.mode = 0444, .valid = VALID_MODE);
}

static void sealed_make(struct stack *stack, const char *name)
{
    AUTO(inode) inode = file_make(stack, name, 0);

    check_equal(seal(stack, inode), 0);
}

static void no_clock_releases_a_file_early(void)
{
    struct stack stack;

    begin(&stack);
    sealed_make(&stack, "sealed");
    inode_unref(file_make(&stack, "idle", 0));
    pass(250);
    reboot(&stack, -30 * DAY_S);
    check_equal(removal(&stack, "idle"), -EROFS);
    sealed_make(&stack, "backdated");
    pass(250);
    reboot(&stack, 30 * DAY_S);
    pass(450);
    for (const char *const *name = (const char *[]){ "sealed", "idle", "backdated", NULL }; *name;
         name++)
        check_equal(removal(&stack, *name), -EROFS);
    pass(200);
    check_equal(removal(&stack, "sealed"), 0);
    check_equal(removal(&stack, "idle"), 0);
    check_equal(removal(&stack, "backdated"), -EROFS);
    pass(200);
    check_equal(removal(&stack, "backdated"), 0);
    stack_close(&stack);
}

static void a_new_date_under_a_wrong_clock_shortens_nothing(void)
{
    struct stack stack;

    begin(&stack);
    stack.file = file_make(&stack, "f", 0);
    check_equal(seal(&stack, stack.file), 0);
    const int64_t until_s = env_wallclock().tv_sec + 1000;
    pass(100);
    error_s = 30 * DAY_S;
    check_equal(STACK_CALL(&stack, setattr, .inode = stack.file, .stat.atime.sec = until_s + 100,
                           .valid = VALID_ATIME),
                0);
    pass(950);
    check_equal(removal(&stack, "f"), -EROFS);
    pass(100);
    check_equal(removal(&stack, "f"), 0);
    stack_close(&stack);
}

static void a_client_in_the_future_does_not_put_off_the_commit(void)
{
    struct stack stack;

    begin(&stack);
    stack.file = file_make(&stack, "f", 30 * DAY_S);
    check_equal(STACK_CALL(&stack, stat, .inode = stack.file), 0);
    check(stack.reply.stat.stat.mtime.sec > env_wallclock().tv_sec + DAY_S);
    pass(150);
    check_equal(removal(&stack, "f"), -EROFS);
    stack_close(&stack);
}

/* --- scrubs ----------------------------------------------------------------------------------- */

static int64_t scrub_age_s(const struct stack *stack)
{
    struct xlator *xl = graph_find(stack->graph, "bitrot");
    json_auto_t *request = json_object(), *answer = json_object();

    check_equal(xl->type->ask(xl, "bitrot-status", request, answer), 0);
    const json_t *ended = json_object_get(json_object_get(answer, "bitrot"), "ended");
    return env_wallclock().tv_sec - json_integer_value(ended);
}

static void a_scrub_in_the_future_puts_off_no_other(void)
{
    struct stack stack;

    scrubs = true;
    begin(&stack);
    for (int64_t wrong_s = 30 * DAY_S; wrong_s >= 0; wrong_s -= 30 * DAY_S) {
        reboot(&stack, wrong_s);
        pass(300);
        check(scrub_age_s(&stack) >= 0 && scrub_age_s(&stack) <= 300);
    }
    stack_close(&stack);
    scrubs = false;
}

static const struct fiber_case cases[] = {
    FIBER_CASE(the_quarantine_keeps_each_entry_for_its_time, SIM_ONLY),
    FIBER_CASE(no_clock_releases_a_file_early, SIM_ONLY),
    FIBER_CASE(a_new_date_under_a_wrong_clock_shortens_nothing, SIM_ONLY),
    FIBER_CASE(a_client_in_the_future_does_not_put_off_the_commit, SIM_ONLY),
    FIBER_CASE(a_scrub_in_the_future_puts_off_no_other, SIM_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
