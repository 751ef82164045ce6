/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "replicas.h"

#include <fcntl.h>
#include <stdlib.h>

#include "graph/bypass.h"
#include "graph/registry.h"
#include "xlators/cluster/replicate/heal/heal.h"

enum {
    VOLFILE_BYTES = 4096,
    SWEEPS_MAX = 40,
    HANG_S = 600
};

enum layout layout;
const char *replicate_option_lines = "";
brick_hook_fn *brick_hook;
fop_fsync_fn *disk_fsync;
void (*brick_layers)(FILE *stream, const char *directory);

static struct graph *brick_graphs[BRICKS];
static struct mount healer;

int must(int ret, const char *what)
{
    if (ret < 0)
        wrong("cannot %s: %s", what, strerror(-ret));
    return ret;
}

void link_cut(unsigned a, unsigned b)
{
    sim_cut(a, b);
    sim_cut(b, a);
}

void link_mend(unsigned a, unsigned b)
{
    sim_mend(a, b);
    sim_mend(b, a);
}

struct task {
    fiber_fn *fn;
    void *arg;
    struct fiber *waiter;
};

static void task_main(void *arg)
{
    const struct task *task = arg;

    task->fn(task->arg);
    fiber_wake(task->waiter);
}

void run_on(unsigned host, fiber_fn *fn, void *arg)
{
    struct task task = { fn, arg, fiber_self() };

    must(sim_start(host, "task", task_main, &task), "start a fiber");
    if (fiber_park_until("a task", env_now_ns() + HANG_S * NS_PER_S) < 0)
        wrong("host %u hangs", host);
}

static struct graph *graph_parse(const char *text)
{
    char error[VOLFILE_ERROR_SIZE];
    struct volfile *volfile = NULL;
    struct graph *graph = NULL;

    if (volfile_parse(text, strlen(text), error, &volfile) < 0)
        wrong("volfile: %s", error);
    must(graph_new(volfile, &(struct graph_config){ .id = (int)sim_self() }, &graph),
         "build a graph");
    volfile_free(volfile);
    return graph;
}

/* --- bricks ----------------------------------------------------------------------------------- */

int brick_call(struct call *call, enum fop op, const void *args, void *reply)
{
    return fop_call(graph_find(brick_graphs[sim_self() - FIRST_BRICK], "index"), call, op, args,
                    reply);
}

static void trace(const struct call *call, enum fop op, const void *args, int ret)
{
    const struct inode *inode = fop_subject(op, args);
    const char *name = fop_subject_name(op, args);
    char gfid[UUID_TEXT_SIZE];

    tell("  %s of %.4s %s by %s: %d", fop_info[op].title,
         inode ? gfid_format(&inode->gfid, gfid) : "-", name ? name : "",
         call->client ? call->client->address : "-", ret);
}

static int hook_any(struct xlator *xl, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    if (strcmp(xl->name, "role") == 0)
        return op == FOP_FSYNC ? disk_fsync(xl, call, args, reply)
                               : fop_call(first_child(xl), call, op, args, reply);
    int ret = brick_hook ? brick_hook(call, op, args, reply)
                         : fop_call(first_child(xl), call, op, args, reply);

    if (world_is_loud && ret != -FOP_LATER)
        trace(call, op, args, ret);
    return ret;
}

static const struct xlator_type hook_type = {
    .name = "debug/hook",
    .children_min = 1,
    .children_max = 1,
    .bypass = bypass_always,
    .any = hook_any,
};

static void write_few_layers(FILE *stream, const char *directory)
{
    const char *role = disk_fsync ? hook_type.name : "performance/write-behind";

    if (sim_self() - FIRST_BRICK == 2 && layout != REPLICA_3)
        role = layout == ARBITER ? "features/arbiter" : "features/thin-arbiter";
    fprintf(stream,
            "volume posix\n type storage/posix\n option directory %s\n"
            " option health-check-interval 0\nend-volume\n"
            "volume role\n type %s\n subvolumes posix\nend-volume\n"
            "volume locks\n type features/locks\n subvolumes role\nend-volume\n"
            "volume index\n type features/index\n option index-base %s/.glusterfs/indices\n"
            " option xattrop-dirty-watchlist trusted.afr.dirty\n"
            " option xattrop-pending-watchlist trusted.afr.v-\n subvolumes locks\nend-volume\n",
            directory, role, directory);
}

static void brick_main(void *arg)
{
    unsigned brick = sim_self() - FIRST_BRICK;
    const char *directory = world_brick_directory(brick);
    char text[2 * VOLFILE_BYTES];
    FILE *stream = fmemopen(text, sizeof(text), "w");

    (void)arg;
    (brick_layers ?: write_few_layers)(stream, directory);
    fprintf(stream,
            "volume brick\n type debug/hook\n subvolumes %s\nend-volume\n"
            "volume server\n type protocol/server\n option transport-type tcp\n"
            " option transport.socket.listen-port 49152\n option auth.addr.brick.allow *\n"
            " subvolumes brick\nend-volume\n",
            brick_layers ? directory : "index");
    fclose(stream);
    struct graph *graph = graph_parse(text);
    if (graph_init(graph) < 0 || graph_start(graph) < 0)
        sim_kill(sim_self());
    brick_graphs[brick] = graph;
    tell("the brick serves");
}

void replicas_start_brick(unsigned brick)
{
    if (!sim_is_alive(FIRST_BRICK + brick)) {
        brick_graphs[brick] = NULL;
        must(sim_start(FIRST_BRICK + brick, "brick", brick_main, NULL), "start a brick");
    }
    while (!brick_graphs[brick] && sim_is_alive(FIRST_BRICK + brick))
        env_sleep(NS_PER_MS);
}

void replicas_begin(enum layout chosen)
{
    layout = chosen;
    for (unsigned i = 0; i < BRICKS; i++) {
        world_open_disk(i, FIRST_BRICK + i);
        replicas_start_brick(i);
        if (!brick_graphs[i])
            wrong("brick %u does not start", i);
        sim_disk_sync(FIRST_BRICK + i);
    }
}

static void start_all(void)
{
    replicas_begin(REPLICA_3);
}

void replicas_open(void)
{
    registry_add(&hook_type);
    world_open();
    world_prepare_bricks(BRICKS, start_all);
}

/* --- clients ---------------------------------------------------------------------------------- */

static void write_client_volfile(FILE *stream)
{
    static const char *const of_layout[] = {
        [REPLICA_3] = "",
        [ARBITER] = " option arbiter-count 1\n",
        [THIN_ARBITER] = " option thin-arbiter host:/path\n",
        [REPLICA_2] = "",
    };
    char address[SIM_ADDRESS_SIZE];

    for (unsigned i = 0; i < (layout == REPLICA_2 ? 2 : BRICKS); i++)
        fprintf(stream,
                "volume v-client-%u\n type protocol/client\n option remote-host %s\n"
                " option remote-port 49152\n option remote-subvolume brick\nend-volume\n",
                i, sim_address(FIRST_BRICK + i, address));
    fprintf(stream,
            "volume v-replicate-0\n type cluster/replicate\n option granular-entry-heal on\n"
            " option volume-id 11111111-2222-4333-8444-555555555555\n"
            "%s%s subvolumes v-client-0 v-client-1 %s\nend-volume\n"
            "volume utime\n type features/utime\n subvolumes v-replicate-0\nend-volume\n",
            of_layout[layout], replicate_option_lines, layout == REPLICA_2 ? "" : "v-client-2");
}

static void mount_with(struct mount *mount, const char *top_lines)
{
    char text[VOLFILE_BYTES];
    FILE *stream = fmemopen(text, sizeof(text), "w");

    write_client_volfile(stream);
    fputs(top_lines, stream);
    fclose(stream);
    *mount = (struct mount){ .call = { .pid = (int32_t)sim_self(), .owner.bytes = 8 } };
    env_random(mount->call.owner.data, 8);
    mount->graph = graph_parse(text);
    must(graph_init(mount->graph), "initialize a client");
    must(graph_start(mount->graph), "start a client");
}

void replicas_mount(struct mount *mount)
{
    mount_with(mount, "");
}

void replicas_mount_cached(struct mount *mount)
{
    mount_with(mount, "volume stat\n type performance/md-cache\n subvolumes utime\nend-volume\n");
}

struct xlator *replicas_translator(const struct mount *mount)
{
    struct xlator *xl = mount->graph->top;

    while (xl->child_count == 1)
        xl = first_child(xl);
    return xl;
}

void replicas_await_bricks(const struct mount *mount)
{
    const struct xlator *xl = replicas_translator(mount);
    uint64_t pause_ns = NS_PER_MS;

    for (unsigned i = 0; i < xl->child_count; i++) {
        while (xl->children[i]->told != EVENT_CHILD_UP) {
            env_sleep(pause_ns);
            pause_ns = MIN(2 * pause_ns, 100 * NS_PER_MS);
        }
    }
}

int mount_make(struct mount *mount, const char *name, bool is_dir, const gfid_t *gfid)
{
    AUTO(inode) root = inode_get(mount->graph->inodes, &gfid_root);
    AUTO(dict) xdata = dict_new();
    AUTO(fd) fd = fd_new(NULL, O_RDWR, mount->call.pid);
    const struct mkdir_args dir = { .parent = root, .name = name, .mode = 0755, .xdata = xdata };
    const struct create_args file = {
        .parent = root,
        .name = name,
        .fd = fd,
        .flags = O_RDWR | O_CREAT | O_EXCL,
        .mode = S_IFREG | 0644,
        .xdata = xdata,
    };
    enum fop op = is_dir ? FOP_MKDIR : FOP_CREATE;
    union fop_reply out;

    memset(&out, 0, sizeof(out));
    must(dict_set_gfid(xdata, "gfid-req", gfid), "request a gfid");
    int ret = fop_call(mount->graph->top, &mount->call, op, is_dir ? (const void *)&dir : &file,
                       &out);
    fop_reply_fini(op, &out);
    return ret;
}

int mount_rmdir(struct mount *mount, const char *name)
{
    AUTO(inode) root = inode_get(mount->graph->inodes, &gfid_root);
    struct rmdir_reply out = { 0 };
    int ret = fop_rmdir(mount->graph->top, &mount->call,
                        &(struct rmdir_args){ .parent = root, .name = name }, &out);

    rmdir_reply_fini(&out);
    return ret;
}

/* --- healing ---------------------------------------------------------------------------------- */

static int heal_once(void)
{
    const struct replicate *rep = replicas_translator(&healer)->state;

    replicas_await_bricks(&healer);
    int found = heal_sweep(rep->cluster.heal);
    tell("a sweep of the indices finds %d", found);
    return found;
}

static void heal_in_background(void *arg)
{
    (void)arg;
    replicas_mount(&healer);
    for (;;) {
        heal_once();
        env_sleep((500 + chance(8000)) * NS_PER_MS);
    }
}

void replicas_start_healer(void)
{
    if (!sim_is_alive(HEALER))
        must(sim_start(HEALER, "healer", heal_in_background, NULL), "start the healer");
}

static void heal_fully(void *arg)
{
    (void)arg;
    replicas_mount(&healer);
    for (unsigned sweeps = 0; heal_once() != 0; sweeps++) {
        if (sweeps == SWEEPS_MAX) {
            replicas_compare(); /* for a more precise message */
            wrong("the indices do not empty");
        }
        env_sleep(100 * NS_PER_MS * sweeps);
    }
}

void replicas_heal(void)
{
    sim_kill(HEALER);
    env_sleep(NS_PER_S / 2); /* a sweep skips what the dead healer's locks still cover */
    run_on(HEALER, heal_fully, NULL);
}
