/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Self-heal visits only the names that the bricks have recorded as changed, and compares the whole
 * directory whenever a record may lack one (docs/spec/mortar-changed-names.md). */
#include <endian.h>
#include <sys/wait.h>
#include <sys/xattr.h>

#include "../compare.h"
#include "changed_names_steps.h"
#include "fop/changed_names.h"
#include "fop/fop_codec.h"

enum {
    FEW = 6,
    SMALL = 40,
    LARGE = 10 * SMALL,
    SLOW_PAGE_MS = 2000,
};

static struct folder *dir;

static void begin_with_names(unsigned links)
{
    folders_begin();
    dir = folder_make("dir", links);
}

/* The sink misses a new name and a removal. */
static void miss_changes(void)
{
    outage_begin();
    folder_add(dir, "new");
    folder_remove(dir, "old-0");
    folders_rest();
}

static bool runs_on(unsigned brick)
{
    return sim_self() == admin_server(brick);
}

static bool is_change(const struct call *call, enum fop op)
{
    return call->pid >= 0 && (op == FOP_MKNOD || op == FOP_UNLINK);
}

/* --- the record is enough --------------------------------------------------------------------- */

static void one_missed_name(void)
{
    begin_with_names(SMALL);
    struct folder *large = folder_make("large", LARGE);
    const unsigned bricks = pool_volume()->brick_count;

    outage_begin();
    folder_add(dir, "new");
    folder_add(large, "new");
    folders_heal();
    tell("requests: %u and %u; lookups: %u and %u", dir->requests, large->requests, dir->lookups,
         large->lookups);
    expect_partial_heal(dir);
    expect_partial_heal(large);
    if (MAX(dir->lookups, large->lookups) > 3 * bricks ||
        MAX(dir->requests, large->requests) > 30 * bricks)
        wrong("one name among %u takes %u requests, and among %u %u", SMALL, dir->requests, LARGE,
              large->requests);
    if (heals_counted(NULL) < 2 || heals_counted("no-record"))
        wrong("the partial heals are not counted");
}

static void every_kind_of_change(void)
{
    begin_with_names(FEW);
    struct folder *other = folder_make("other", FEW);

    folder_add(dir, "moved");
    folder_add(dir, "replacing");
    folder_add(dir, "recreated");
    must(folder_try_add(&second, dir, "moved-directory", true), "make a directory");
    must(folder_try_add(&second, dir, "removed-directory", true), "make a directory");
    outage_begin();
    folder_move(dir, "moved", other, "arrived");
    folder_move(dir, "moved-directory", other, "arrived-directory");
    folder_move(dir, "replacing", other, "old-1");
    folder_move(other, "old-2", other, "renamed-link");
    folder_link(other, "new-link");
    folder_remove(dir, "old-3");
    folder_remove(dir, "recreated");
    folder_add(dir, "recreated");
    folder_add(dir, "temporary");
    folder_remove(dir, "temporary");
    must(folder_try_add(&first, dir, "new-directory", true), "make a directory");
    must(folder_try_remove(&first, dir, "removed-directory", true), "remove a directory");
    folders_heal();
    expect_partial_heal(dir);
    expect_partial_heal(other);
}

static void missed_shard(void)
{
    plugins_enable("shard");
    folders_begin();
    const struct folder *shards = folder_watch(".shard", "be318638-e8a0-4c6d-977d-7a937aa84806");
    make_file(ROOT, NAME_A, 2);
    struct file *file = open_file(&first, make_file(ROOT, NAME_B, 0));

    outage_begin();
    must(file_write(file, 2), "write");
    must(file_sync(file), "sync");
    folders_heal();
    expect_partial_heal(shards);
}

static void clean_restarts(void)
{
    begin_with_names(FEW);
    miss_changes();
    for (unsigned brick = 0; brick < pool_volume()->brick_count; brick++)
        if (brick != SINK)
            server_shut_down(admin_server(brick));
    folders_heal();
    expect_partial_heal(dir);
}

/* The names that it had before it stopped need no lookup. */
static void sink_stops_in_a_burst(void)
{
    begin_with_names(SMALL);
    server_shut_down(admin_server(SINK));
    folder_add(dir, "new");
    folders_heal();
    expect_partial_heal(dir);
    if (dir->lookups >= SMALL)
        wrong("%u lookups for one name", dir->lookups);
}

static unsigned healed_names;
static fiber_fn *interruption;

static int interrupt_heal(struct xlator *xl, struct call *call, enum fop op, const void *args,
                          void *reply)
{
    if (call->pid == PID_SELF_HEAL && op == FOP_LINK && ++healed_names == FEW)
        run_later(0, interruption, NULL);
    return request_serve(xl, call, op, args, reply);
}

static void change_names(void *unused)
{
    (void)unused;
    folder_remove(dir, "missed-0");
    folder_remove(dir, "missed-99");
    folder_add(dir, "meanwhile");
}

static void change_names_without_sink(void *unused)
{
    fault_crash(admin_server(SINK), chance(2));
    change_names(unused);
    boot_brick(SINK);
}

/* There are names for more than one batch. */
static void heal_interrupted_by(fiber_fn *fn)
{
    char name[32];

    begin_with_names(FEW);
    outage_begin();
    for (unsigned i = 0; i < 100; i++) {
        snprintf(name, sizeof(name), "missed-%u", i);
        folder_link(dir, name);
    }
    interruption = fn;
    folder_hook = interrupt_heal;
    folders_heal();
    if (!map_get(&dir->names, "meanwhile", strlen("meanwhile")))
        wrong("the heal was not interrupted");
}

static void changes_during_heal(void)
{
    heal_interrupted_by(change_names);
    expect_partial_heal(dir);
}

static void outage_during_heal(void)
{
    heal_interrupted_by(change_names_without_sink);
}

/* --- changes that reach only some bricks ------------------------------------------------------ */

static void kill_first_client(void *unused)
{
    (void)unused;
    fault_crash(clients[0].program.host, false);
}

static int change_only_sink(struct xlator *xl, struct call *call, enum fop op, const void *args,
                            void *reply)
{
    if (!is_change(call, op))
        return request_serve(xl, call, op, args, reply);
    const int ret = runs_on(SINK) ? request_serve(xl, call, op, args, reply) : -ENOTCONN;
    if (ret == -FOP_DECLINED) /* the server calls again after it has recalled a lease */
        return ret;
    if (runs_on(SINK))
        run_later(0, kill_first_client, NULL);
    sleep_ms(100);
    return ret;
}

/* The client dies before the others get the change. */
static void reach_only_sink(request_fn *hook)
{
    folder_add(dir, "single"); /* a dispersed brick refuses the first try to remove a hard link */
    folders_rest();
    folder_hook = hook;
    const bool removes = chance(2);
    const int ret = removes ? folder_try_remove(&first, dir, "single", false)
                            : folder_try_add(&first, dir, "stray", false);
    sleep_ms(200);
    folder_hook = NULL;
    if (ret == 0 ||
        (access(folder_disk_path(dir, SINK, removes ? "single" : "stray"), F_OK) < 0) != removes)
        wrong("the change has not reached the sink alone");
}

static void only_the_sink_has_a_change(void)
{
    begin_with_names(FEW);
    reach_only_sink(change_only_sink);
    server_shut_down(admin_server(SINK));
    folder_add(dir, "new");
    folders_heal();
    expect_partial_heal(dir);
}

static void only_a_killed_sink_has_a_change(void)
{
    begin_with_names(FEW);
    reach_only_sink(change_only_sink);
    crash_brick(SINK);
    folder_add(dir, "new");
    folders_heal();
    expect_full_heal(dir);
}

/* The sink may lose its mark together with the changes, and is then as it was before them. */
static void sink_loses_unsynced_changes(void)
{
    begin_with_names(FEW);
    folders_rest();
    folder_add(dir, "unsynced");
    folder_remove(dir, "old-1");
    fault_crash(admin_server(SINK), true);
    folder_add(dir, "new");
    folders_heal();
}

static int refuse_marks_on_sink(struct xlator *xl, struct call *call, enum fop op, const void *args,
                                void *reply)
{
    const struct dict_value *dirty = op == FOP_XATTROP && runs_on(SINK)
                                         ? dict_get(((const struct xattrop_args *)args)->dict,
                                                    "trusted.afr.dirty")
                                         : NULL;

    if (dirty && ((const uint8_t *)dirty->data)[dirty->bytes - 1] == 1)
        return -ENOSPC;
    return change_only_sink(xl, call, op, args, reply);
}

/* A dispersed set leaves such a brick out. */
static void no_room_for_a_mark(void)
{
    begin_with_names(FEW);
    if (is_dispersed)
        return;
    reach_only_sink(refuse_marks_on_sink);
    folders_heal();
    expect_full_heal(dir);
}

/* --- the record is lost, or cannot be trusted ------------------------------------------------- */

static void source_crashes(bool is_power_loss)
{
    begin_with_names(SMALL);
    miss_changes();
    sim_disk_sync(admin_server(SOURCE)); /* or its last dirty mark may come back */
    fault_crash(admin_server(SOURCE), is_power_loss);
    boot_brick(SOURCE);
    folder_add(dir, "after");
    folders_heal();
    expect_full_heal(dir);
    /* A power cut can bring back the dirty mark of the last burst. */
    const bool is_counted = heals_counted("no-record") ||
                            (is_power_loss && heals_counted("unfinished"));
    if (dir->lookups >= SMALL * pool_volume()->brick_count / 2 || !is_counted)
        wrong("the full heal takes %u lookups, or is not counted", dir->lookups);
}

static void source_is_killed(void)
{
    source_crashes(false);
}

static void source_loses_power(void)
{
    source_crashes(true);
}

static void sink_is_restored(void)
{
    begin_with_names(FEW);
    folders_rest();
    disk_back_up(admin_server(SINK));
    folder_add(dir, "after-backup");
    folder_remove(dir, "old-1");
    folders_heal(); /* the daemon notes that the bricks have changed */
    sleep_ms(5000);
    fault_crash(HEALER, false);
    miss_changes();
    disk_restore(admin_server(SINK));
    folders_heal();
    expect_full_heal(dir);
}

static void sink_is_replaced(void)
{
    begin_with_names(FEW);
    miss_changes();
    server_boot(HEALER);
    sleep_ms(5000);
    demand(admin_replace_brick(SINK), "replace-brick");
    folders_heal();
    expect_full_heal(dir);
}

/* The sources blame the sink already when self-heal makes the directory again. */
static void directory_is_deleted_on_sink(void)
{
    char handle[64], text[UUID_TEXT_SIZE];

    begin_with_names(FEW);
    miss_changes();
    gfid_format(&dir->gfid, text);
    snprintf(handle, sizeof(handle), "/.glusterfs/%.2s/%.2s/%s", text, text + 2, text);
    disk_remove(admin_server(SINK), dir->path);
    disk_remove(admin_server(SINK), handle);
    folders_heal();
    expect_full_heal(dir);
}

/* As an administrator asks for a heal after a repair of the file system. */
static void marked_by_hand(void)
{
    const uint32_t blame[] = { htobe32(5), 0, htobe32(5) };

    begin_with_names(FEW);
    if (is_dispersed)
        return;
    miss_changes();
    assert(unlink(folder_disk_path(dir, SINK, "old-1")) == 0);
    assert(setxattr(folder_disk_path(dir, SOURCE, ""), "trusted.afr.v-client-2", blame,
                    sizeof(blame), 0) == 0);
    folders_heal();
    expect_full_heal(dir);
}

/* GlusterFS and earlier releases empty .glusterfs/unlink at their start, and record nothing. */
static void another_server_in_between(void)
{
    begin_with_names(FEW);
    miss_changes();
    server_shut_down(admin_server(SOURCE));
    disk_remove(admin_server(SOURCE), "/.glusterfs/unlink/" HANDOVER_PREFIX "names");
    folders_heal();
    expect_full_heal(dir);
}

/* What a clean stop has left must not come back after a later crash. */
static void crash_after_a_clean_restart(void)
{
    begin_with_names(FEW);
    miss_changes();
    server_shut_down(admin_server(SOURCE));
    boot_brick(SOURCE);
    fault_crash(admin_server(SOURCE), true);
    folders_heal();
    expect_full_heal(dir);
}

static int as_earlier_release(struct xlator *xl, struct call *call, enum fop op, const void *args,
                              void *reply)
{
    if (*fop_args_xdata(op, args))
        dict_remove(*fop_args_xdata(op, args), NAMES_MARK_KEY);
    return request_serve(xl, call, op, args, reply);
}

/* On a dispersed set, its bursts are like today's. */
static void client_of_an_earlier_release(void)
{
    begin_with_names(FEW);
    miss_changes();
    folder_hook = as_earlier_release;
    folder_add(dir, "earlier");
    folders_rest();
    folder_hook = NULL;
    folders_heal();
    (is_dispersed ? expect_partial_heal : expect_full_heal)(dir);
}

static int as_glusterfs(struct xlator *xl, struct call *call, enum fop op, const void *args,
                        void *reply)
{
    if (!is_change(call, op))
        return request_serve(xl, call, op, args, reply);
    const char *session = TAKE(call->client->session);
    const int ret = request_serve(xl, call, op, args, reply);
    call->client->session = session;
    return ret;
}

/* It syncs nothing, so a brick can lose its change after the marks are clean again. */
static void client_of_glusterfs(void)
{
    begin_with_names(FEW);
    folder_hook = as_glusterfs;
    folder_add(dir, "unsynced");
    folder_hook = NULL;
    miss_changes();
    assert(unlink(folder_disk_path(dir, SINK, "unsynced")) == 0);
    folders_heal();
    expect_full_heal(dir);
}

/* --- nobody waits for a comparison ------------------------------------------------------------ */

static int list_slowly(struct xlator *xl, struct call *call, enum fop op, const void *args,
                       void *reply)
{
    if ((op == FOP_READDIR || op == FOP_READDIRP) && request_is_in(dir, op, args))
        sleep_ms(SLOW_PAGE_MS);
    return request_serve(xl, call, op, args, reply);
}

static void add_promptly(const char *name)
{
    const uint64_t start_ns = env_now_ns();

    folder_add(dir, name);
    if (env_now_ns() - start_ns >= SLOW_PAGE_MS * NS_PER_MS)
        wrong("a create waits for %llu ms",
              (unsigned long long)((env_now_ns() - start_ns) / NS_PER_MS));
}

static void creates_during_a_full_heal(void)
{
    char name[32];

    begin_with_names(FEW);
    miss_changes();
    crash_brick(SOURCE);
    boot_brick(SOURCE);
    boot_brick(SINK);
    folder_hook = list_slowly;
    server_boot(HEALER);
    for (unsigned i = 0; i < 30; i++, sleep_ms(500)) {
        snprintf(name, sizeof(name), "during-%u", i);
        add_promptly(name);
    }
    expect_full_heal(dir);
    folders_heal();
}

/* With every brick, or while one is away and a source has lost its record. */
static void create_after_a_client_crash(void)
{
    const bool is_degraded = world_seed / 2 % 2;
    char name[32];

    begin_with_names(SMALL);
    folders_rest();
    if (is_degraded) {
        miss_changes();
        crash_brick(SOURCE);
        boot_brick(SOURCE);
    }
    for (unsigned i = 0; i < SMALL; i++) {
        snprintf(name, sizeof(name), "before-%u", i);
        must(folder_try_add(&first, dir, name, false), "create a file");
    }
    kill_first_client(NULL);
    sleep_ms(2000);
    add_promptly("after");
    if (dir->listings || dir->lookups >= SMALL)
        wrong("a create takes %u listings and %u lookups", dir->listings, dir->lookups);
    folders_heal();
    if (!is_degraded && dir->listings)
        wrong("the directory is listed after a client's crash");
}

/* --- a planted bug ---------------------------------------------------------------------------- */

static int drop_first_change(struct xlator *xl, struct call *call, enum fop op, const void *args,
                             void *reply)
{
    const int ret = request_serve(xl, call, op, args, reply);
    struct dict *xdata = op == FOP_XATTROP ? ((struct xattrop_reply *)reply)->xdata : NULL;
    const struct dict_value *value = dict_get(xdata, NAMES_QUERY_KEY);
    struct name_change change;
    struct names_page page;
    struct writer w = { 0 };

    if (!value)
        return ret;
    struct reader r = reader_of((void *)(uintptr_t)value->data, value->bytes);
    must(names_page_read(&r, &page), "read a page");
    must(name_change_read(&page.log, &change), "read a change");
    names_page_write(&w, &page);
    must(dict_set_bytes(xdata, NAMES_QUERY_KEY, w.data, (uint32_t)w.used), "replace a page");
    writer_fini(&w);
    return ret;
}

static void dropped_name_is_noticed(void)
{
    int status;

    begin_with_names(FEW);
    outage_begin();
    folder_remove(dir, "old-0");
    folder_hook = drop_first_change;
    folders_heal_unchecked();
    if (access(folder_disk_path(dir, SINK, "old-0"), F_OK) < 0)
        wrong("the planted bug has no effect");
    const pid_t child = fork();
    if (child == 0) {
        close(STDOUT_FILENO);
        close(STDERR_FILENO);
        replicas_compare();
        _exit(0);
    }
    if (waitpid(child, &status, 0) != child || status == 0)
        wrong("the comparison misses a name that self-heal has dropped");
}

const struct scenario changed_name_scenarios[] = {
    { "one-missed-name", one_missed_name },
    { "every-kind-of-change", every_kind_of_change },
    { "missed-shard", missed_shard },
    { "clean-restarts", clean_restarts },
    { "sink-stops-in-a-burst", sink_stops_in_a_burst },
    { "changes-during-heal", changes_during_heal },
    { "outage-during-heal", outage_during_heal },
    { "only-the-sink-has-a-change", only_the_sink_has_a_change },
    { "only-a-killed-sink-has-a-change", only_a_killed_sink_has_a_change },
    { "sink-loses-unsynced-changes", sink_loses_unsynced_changes },
    { "no-room-for-a-mark", no_room_for_a_mark },
    { "source-is-killed", source_is_killed },
    { "source-loses-power", source_loses_power },
    { "sink-is-restored", sink_is_restored },
    { "sink-is-replaced", sink_is_replaced },
    { "directory-is-deleted-on-sink", directory_is_deleted_on_sink },
    { "marked-by-hand", marked_by_hand },
    { "another-server-in-between", another_server_in_between },
    { "crash-after-a-clean-restart", crash_after_a_clean_restart },
    { "client-of-an-earlier-release", client_of_an_earlier_release },
    { "client-of-glusterfs", client_of_glusterfs },
    { "creates-during-a-full-heal", creates_during_a_full_heal },
    { "create-after-a-client-crash", create_after_a_client_crash },
    { "dropped-name-is-noticed", dropped_name_is_noticed },
    { 0 },
};
