/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "volume.h"

#include <stdlib.h>
#include <sys/xattr.h>

#include "graph/registry.h"

unsigned replicas = 1;
unsigned sets;
bool is_sharded, is_cached;
void (*before_request)(unsigned host, enum fop op);
unsigned allocations_left;
static bool is_serving[SIM_HOSTS_MAX];

unsigned brick_count(void)
{
    return sets ? sets * replicas : replicas == 1 ? 3 : BRICKS_MAX;
}

int must(int ret, const char *what)
{
    if (ret < 0)
        wrong("cannot %s: %s", what, strerror(-ret));
    return ret;
}

static struct graph *graph_run(const char *text)
{
    char error[VOLFILE_ERROR_SIZE];
    AUTO(volfile) volfile = NULL;
    struct graph *graph = NULL;

    if (volfile_parse(text, strlen(text), error, &volfile) < 0)
        wrong("volfile: %s", error);
    must(graph_new(volfile, &(struct graph_config){ .id = (int)sim_self() }, &graph),
         "build a graph");
    must(graph_init(graph), "initialize a graph");
    must(graph_start(graph), "start a graph");
    return graph;
}

static void brick_main(void *unused)
{
    const char *directory = world_brick_directory(sim_self() - FIRST_BRICK);
    char text[2048];

    (void)unused;
    snprintf(text, sizeof(text),
             "volume posix\n type storage/posix\n option directory %s\n"
             " option glusterd-uuid 11111111-2222-4333-8444-555555555555\n"
             " option health-check-interval 0\nend-volume\n"
             "volume locks\n type features/locks\n subvolumes posix\nend-volume\n"
             "volume brick\n type features/index\n option index-base %s/.glusterfs/indices\n"
             " option xattrop-dirty-watchlist trusted.afr.dirty\n"
             " option xattrop-pending-watchlist trusted.afr.v-\n subvolumes locks\nend-volume\n"
             "volume server\n type protocol/server\n option transport-type tcp\n"
             " option transport.socket.listen-port 49152\n option auth.addr.brick.allow *\n"
             " subvolumes brick\nend-volume\n",
             directory, directory);
    graph_run(text);
    is_serving[sim_self() - FIRST_BRICK] = true;
}

void volume_start_bricks(void)
{
    for (unsigned i = 0; i < brick_count(); i++) {
        if (sim_is_alive(FIRST_BRICK + i))
            continue;
        is_serving[i] = false;
        must(sim_start(FIRST_BRICK + i, "brick", brick_main, NULL), "start a brick");
        while (!is_serving[i])
            env_sleep(NS_PER_MS);
    }
}

void volume_begin(void)
{
    for (unsigned i = 0; i < brick_count(); i++) {
        char own[PATH_MAX];
        snprintf(own, sizeof(own), "%s/.glusterfs/mortar", world_brick_directory(i));
        (void)removexattr(own, "trusted.mortar.older-writer"); /* of the previous run */
        /* The previous run's layout would leave the task nothing to move. */
        (void)removexattr(world_brick_directory(i), LAYOUT_XATTR);
        (void)removexattr(world_brick_directory(i), COMMIT_HASH_XATTR);
        world_open_disk(i, FIRST_BRICK + i);
    }
    volume_start_bricks();
}

static int probe_any(struct xlator *xl, struct call *call, enum fop op, const void *args,
                     void *reply)
{
    const struct inode *inode = fop_subject(op, args);
    const char *name = fop_subject_name(op, args);
    unsigned brick = (unsigned)strtoul(strrchr(xl->name, '-') + 1, NULL, 10);
    char gfid[UUID_TEXT_SIZE];

    if (sim_self() == MIGRATOR)
        before_request(FIRST_BRICK + brick, op);
    if (op == FOP_FALLOCATE && allocations_left > 0 && --allocations_left == 0)
        return -ENOSPC;
    int ret = fop_call(first_child(xl), call, op, args, reply);
    if (op == FOP_IPC)
        tell("  brick %u: command %d: %d", brick, ((const struct ipc_args *)args)->op & 0xff, ret);
    else if (world_is_loud)
        tell("  brick %u: %s %.4s %s: %d", brick, fop_info[op].title,
             inode ? gfid_format(&inode->gfid, gfid) : "-", name ? name : "", ret);
    return ret;
}

void volume_open(void)
{
    static const struct xlator_type probe = {
        .name = "debug/probe", .children_min = 1, .children_max = 1, .any = probe_any
    };

    registry_add(&probe);
    world_open();
    world_prepare_bricks(brick_count(), volume_begin);
}

void volume_mount(struct mount *mount, const char *options)
{
    char text[8192], address[SIM_ADDRESS_SIZE];
    FILE *stream = fmemopen(text, sizeof(text), "w");

    for (unsigned i = 0; i < brick_count(); i++)
        fprintf(stream,
                "volume wire-%u\n type protocol/client\n option remote-host %s\n"
                " option remote-port 49152\n option remote-subvolume brick\nend-volume\n"
                "volume v-client-%u\n type debug/probe\n subvolumes wire-%u\nend-volume\n",
                i, sim_address(FIRST_BRICK + i, address), i, i);
    for (unsigned i = 0; replicas > 1 && i < brick_count(); i += replicas)
        fprintf(stream,
                "volume v-replicate-%u\n type cluster/replicate\n"
                " subvolumes v-client-%u v-client-%u v-client-%u\nend-volume\n",
                i / replicas, i, i + 1, i + 2);
    /* Weights and free space would make the seed depend on the real disk. */
    fprintf(stream,
            "volume v-dht\n type cluster/distribute\n option min-free-disk 0%%\n"
            " option min-free-inodes 0%%\n option weighted-rebalance off\n%s subvolumes",
            options);
    for (unsigned i = 0; i < brick_count() / replicas; i++)
        fprintf(stream, " v-%s-%u", replicas > 1 ? "replicate" : "client", i);
    fputs("\nend-volume\nvolume utime\n type features/utime\n subvolumes v-dht\nend-volume\n",
          stream);
    if (is_cached)
        fputs("volume stat\n type performance/md-cache\n option md-cache-timeout 600\n"
              " subvolumes utime\nend-volume\n",
              stream);
    if (is_sharded)
        fputs("volume shard\n type features/shard\n option shard-block-size 4MB\n"
              " subvolumes utime\nend-volume\n",
              stream);
    fclose(stream);
    *mount = (struct mount){ .call = { .pid = (int32_t)sim_self(), .owner.bytes = 8 } };
    env_random(mount->call.owner.data, 8);
    mount->graph = graph_run(text);
    for (uint32_t i = 0; i < mount->graph->count; i++)
        while (mount->graph->xlators[i]->told != EVENT_CHILD_UP)
            env_sleep(NS_PER_MS);
}

struct dht *dht_of(const struct mount *mount)
{
    return first_child(mount->graph->top)->state;
}
