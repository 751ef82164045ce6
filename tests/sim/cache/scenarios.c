/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What cache leases promise. Even seeds have one brick, odd seeds replica 3.
 *
 *     sim-cache                  all scenarios
 *     sim-cache NAME             one scenario
 *     sim-cache NAME SEED        one run, step by step */
#include <fcntl.h>

#include "clients.h"
#include "fop/cache_lease.h"

enum {
    WRITER,
    HOLDER
};

static unsigned requests;

static void on(unsigned client, fiber_fn *fn, void *arg)
{
    run_on(FIRST_CLIENT + client, fn, arg);
}

static void check_all(void *unused)
{
    (void)unused;
    if (model_read(true) > 0)
        wrong("a connected client cannot read");
}

static void check_what_is_readable(void *unused)
{
    (void)unused;
    model_read(true);
}

static void keep_reading(void *unused)
{
    (void)unused;
    for (;;) {
        model_read(false);
        env_sleep(chance(20) ? chance(3000) * NS_PER_US : chance(1500) * NS_PER_MS);
    }
}

static void fill(void)
{
    for (unsigned i = 0; i < 2 * NAMES; i++)
        on(WRITER, model_change, NULL);
}

/* Unchecked readers on both clients race with every change, grant and recall. */
static void changes_show_once_they_return(void)
{
    for (unsigned i = 0; i < 2 * CLIENTS; i++)
        must(sim_start(FIRST_CLIENT + i % CLIENTS, "reader", keep_reading, NULL), "start a reader");
    for (unsigned i = 0; i < 30; i++) {
        unsigned slow = FIRST_CLIENT + chance(CLIENTS), brick = FIRST_BRICK + chance(brick_count);
        sim_slow(brick, slow, chance(3) * chance(20) * NS_PER_MS, 0);
        sim_slow(slow, brick, chance(3) * chance(20) * NS_PER_MS, 0);
        on(chance(CLIENTS), model_change, NULL);
        for (unsigned first = chance(CLIENTS), j = 0; j < CLIENTS; j++)
            on((first + j) % CLIENTS, check_all, NULL);
    }
}

static void mend_later(void *unused)
{
    (void)unused;
    env_sleep(chance(12000) * NS_PER_MS);
    client_mend(HOLDER);
}

static void cut_off_holder_delays_briefly_and_serves_nothing_stale(void)
{
    fill();
    for (unsigned round = 0; round < 3; round++) {
        on(HOLDER, client_await_bricks, NULL);
        on(HOLDER, check_all, NULL);
        env_sleep(chance(1000) * NS_PER_MS);
        on(HOLDER, check_all, NULL);
        client_cut(HOLDER);
        uint64_t began_ns = env_now_ns();
        for (unsigned i = 0, count = 1 + chance(4); i < count; i++)
            on(WRITER, model_change, NULL);
        if (env_now_ns() - began_ns > 2 * CACHE_TERM_NS)
            wrong("the changes took %.2f s", (double)(env_now_ns() - began_ns) / NS_PER_S);
        must(fiber_start("mend", mend_later, NULL), "start a fiber");
        on(HOLDER, check_what_is_readable, NULL);
        env_sleep(12 * NS_PER_S);
    }
}

static void restarted_brick_waits_for_earlier_leases(void)
{
    unsigned brick = chance(brick_count);

    fill();
    env_sleep(chance(2) * 5 * NS_PER_S); /* for replicate's delayed unlocks */
    on(HOLDER, check_all, NULL);
    link_cut(FIRST_CLIENT + HOLDER, FIRST_BRICK + brick);
    sim_kill(FIRST_BRICK + brick);
    replicas_start_brick(brick);
    env_sleep(chance(300) * NS_PER_MS);
    if (chance(4))
        on(WRITER, client_await_bricks, NULL);
    on(WRITER, model_change, NULL);
    must(fiber_start("mend", mend_later, NULL), "start a fiber");
    on(HOLDER, check_what_is_readable, NULL);
}

static void idle_holder_delays_nobody(void)
{
    fill();
    on(HOLDER, check_all, NULL);
    env_sleep(CACHE_TERM_NS + CACHE_MARGIN_NS);
    client_cut(HOLDER);
    uint64_t began_ns = env_now_ns();
    fill();
    if (env_now_ns() - began_ns > CACHE_TERM_NS / 4)
        wrong("the changes waited for a client without leases in force");
    client_mend(HOLDER);
    on(HOLDER, check_all, NULL);
}

static int count_request(struct call *call, enum fop op, const void *args, void *reply)
{
    /* A listing of a replica set always asks the other bricks whether a heal is pending. */
    requests += brick_count == 1 || op != FOP_LOOKUP || ((const struct lookup_args *)args)->parent;
    return brick_call(call, op, args, reply);
}

static void cached_reads_send_nothing(void)
{
    fill();
    env_sleep(5 * NS_PER_S); /* for replicate's delayed unlocks */
    on(HOLDER, check_all, NULL);
    on(HOLDER, check_all, NULL);
    brick_hook = count_request;
    for (unsigned i = 0; i < 10; i++) {
        on(HOLDER, check_all, NULL);
        env_sleep(300 * NS_PER_MS);
    }
    if (requests > 0)
        wrong("%u requests reached a brick", requests);
}

static void write_file(void *name)
{
    must(client_write(name, name), "write");
}

static int count_stats_of_entries(struct call *call, enum fop op, const void *args, void *reply)
{
    const struct lookup_args *lookup = args;

    requests += op == FOP_STAT ||
                (op == FOP_LOOKUP && (lookup->parent || !gfid_is_root(&lookup->inode->gfid)));
    return brick_call(call, op, args, reply);
}

/* As find does. */
static void list_and_stat(void *ret_count)
{
    struct mount *mount = client_self();
    AUTO(inode) root = inode_get(mount->graph->inodes, &gfid_root);
    AUTO(fd) fd = fd_new(root, O_RDONLY | O_DIRECTORY, mount->call.pid);
    struct readdirp_args in = { .fd = fd, .size = 4096 };
    struct opendir_reply opened = { 0 };
    struct iatt stat;

    fd->is_dir = true;
    must(fop_opendir(mount->graph->top, &mount->call,
                     &(struct opendir_args){ .inode = root, .fd = fd }, &opened),
         "open the root");
    opendir_reply_fini(&opened);
    for (bool has_more = true; has_more;) {
        struct readdirp_reply out = { 0 };
        has_more = must(fop_readdirp(mount->graph->top, &mount->call, &in, &out), "list") > 0;
        for (const struct dirent_entry *entry = out.entries.first; entry; entry = entry->next) {
            in.offset = entry->off;
            if (entry->name[0] == '.')
                continue;
            must(mount_lookup(mount, entry->name, &stat), "look up an entry");
            ++*(unsigned *)ret_count;
        }
        readdirp_reply_fini(&out);
    }
}

static void listing_answers_the_stats_that_follow(void)
{
    const unsigned files = world_seed < 2 ? 1 : 1 + chance(100);
    unsigned listed = 0;
    char name[TEXT_BYTES];

    for (unsigned i = 0; i < files; i++) {
        snprintf(name, sizeof(name), "file%u", i);
        on(WRITER, write_file, name);
    }
    env_sleep(5 * NS_PER_S); /* for replicate's delayed unlocks */
    brick_hook = count_stats_of_entries;
    on(HOLDER, list_and_stat, &listed);
    if (listed != files || requests > 0)
        wrong("%u requests for %u of %u files", requests, listed, files);
}

static uint64_t page_ms;

/* Short pages stand for a large directory. */
static int count_pages(struct call *call, enum fop op, const void *args, void *reply)
{
    if (op != FOP_READDIRP)
        return brick_call(call, op, args, reply);
    struct readdirp_args page = *(const struct readdirp_args *)args;
    page.size = 1024;
    requests++;
    env_sleep(page_ms * NS_PER_MS);
    return brick_call(call, op, &page, reply);
}

static void miss_names(void *gap_ms)
{
    static unsigned number;
    char name[TEXT_BYTES];

    for (unsigned i = 0; i < 28; i++) {
        snprintf(name, sizeof(name), "missing%u", number++);
        if (mount_lookup(client_self(), name, &(struct iatt){ 0 }) != -ENOENT)
            wrong("%s is not missing", name);
        env_sleep(*(const uint64_t *)gap_ms * NS_PER_MS);
    }
}

static void check_pages(const char *what, uint64_t gap_ms, unsigned expected)
{
    env_sleep(30 * NS_PER_S);
    requests = 0;
    on(HOLDER, miss_names, &gap_ms);
    if (requests != expected * brick_count)
        wrong("%s: %u pages from %u bricks", what, requests, brick_count);
}

static void misses_list_a_directory_only_while_that_pays(void)
{
    char name[TEXT_BYTES];

    for (unsigned i = 0; i < 60; i++) {
        snprintf(name, sizeof(name), "file%u", i);
        on(WRITER, write_file, name);
    }
    brick_hook = count_pages;
    check_pages("rare misses", 500, 0);
    page_ms = 1000;
    check_pages("a slow disk", 1, 1);
    page_ms = 1;
    check_pages("frequent misses on a quick disk", 1, 3);
}

static void open_cached(void *ret_fd)
{
    char text[TEXT_BYTES];

    must(client_read("old", text), "read");
    must(client_read("old", text), "read");
    must(mount_open(client_self(), "old", O_RDONLY, ret_fd), "open");
}

static void remove_old(void *unused)
{
    (void)unused;
    must(chance(2) ? mount_unlink(client_self(), "old")
                   : mount_rename(client_self(), "new", "old", 0),
         "remove the file");
}

static void read_open_file(void *fd)
{
    char text[TEXT_BYTES] = "";

    if (mount_read(client_self(), fd, text, sizeof(text), 0) != 3 || strcmp(text, "old") != 0)
        wrong("an open file did not survive its removal");
    fd_unref(fd);
}

static void open_file_survives_its_removal(void)
{
    struct fd *fd = NULL;

    on(WRITER, write_file, "old");
    on(WRITER, write_file, "new");
    env_sleep(5 * NS_PER_S);
    on(HOLDER, open_cached, &fd);
    env_sleep(chance(2) * chance(5000) * NS_PER_MS);
    on(chance(CLIENTS), remove_old, NULL);
    env_sleep(chance(2) * NS_PER_S);
    on(HOLDER, read_open_file, fd);
}

static void remove_and_miss(void *unused)
{
    struct mount *mount = client_self();
    struct iatt stat;

    (void)unused;
    must(mount_lookup(mount, "old", &stat), "look up the file");
    must(world_seed / 2 % 2 ? mount_rename(mount, "old", "new", 0) : mount_unlink(mount, "old"),
         "remove the name");
    brick_hook = count_stats_of_entries;
    if (mount_lookup(mount, "old", &stat) != -ENOENT)
        wrong("the name is still there");
}

static void name_that_the_client_removed_is_missed_without_a_request(void)
{
    on(WRITER, write_file, "old");
    env_sleep(5 * NS_PER_S); /* for replicate's delayed unlocks */
    on(HOLDER, remove_and_miss, NULL);
    if (requests > 0)
        wrong("%u requests reached a brick", requests);
}

#define SCENARIO(fn, seeds)                                                                        \
    {                                                                                              \
#fn, fn, seeds                                                                             \
    }
static const struct scenario {
    const char *name;
    void (*fn)(void);
    unsigned seeds;
} scenarios[] = {
    SCENARIO(changes_show_once_they_return, 12),
    SCENARIO(cut_off_holder_delays_briefly_and_serves_nothing_stale, 20),
    SCENARIO(restarted_brick_waits_for_earlier_leases, 40),
    SCENARIO(idle_holder_delays_nobody, 4),
    SCENARIO(cached_reads_send_nothing, 4),
    SCENARIO(listing_answers_the_stats_that_follow, 6),
    SCENARIO(misses_list_a_directory_only_while_that_pays, 2),
    SCENARIO(open_file_survives_its_removal, 16),
    SCENARIO(name_that_the_client_removed_is_missed_without_a_request, 4),
};
static const struct scenario *current;

static void seed_main(void)
{
    clients_begin(world_seed % 2 ? BRICKS : 1);
    current->fn();
}

int main(int argc, char **argv)
{
    replicas_open();
    for (current = scenarios; current < scenarios + ARRAY_SIZE(scenarios); current++)
        for (unsigned seed = 0; seed < current->seeds * soak_factor(argc, 25); seed++)
            scenario_try(argc, argv, current->name, seed, seed_main);
    return world_report();
}
