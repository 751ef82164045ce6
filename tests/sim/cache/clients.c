/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "clients.h"

#include <fcntl.h>

struct mount clients[CLIENTS];
unsigned brick_count;

struct mount *client_self(void)
{
    return &clients[sim_self() - FIRST_CLIENT];
}

static void write_volfile(FILE *stream)
{
    char address[SIM_ADDRESS_SIZE];

    for (unsigned i = 0; i < brick_count; i++)
        fprintf(stream,
                "volume v-client-%u\n type protocol/client\n option remote-host %s\n"
                " option remote-port 49152\n option remote-subvolume brick\nend-volume\n",
                i, sim_address(FIRST_BRICK + i, address));
    if (brick_count > 1)
        fputs("volume v-replicate-0\n type cluster/replicate\n"
              " subvolumes v-client-0 v-client-1 v-client-2\nend-volume\n",
              stream);
    fprintf(stream,
            "volume utime\n type features/utime\n subvolumes %s\nend-volume\n"
            "volume open\n type performance/open-behind\n subvolumes utime\nend-volume\n"
            "volume read\n type performance/quick-read\n subvolumes open\nend-volume\n"
            "volume missing\n type performance/nl-cache\n subvolumes read\nend-volume\n"
            "volume stat\n type performance/md-cache\n subvolumes missing\nend-volume\n",
            brick_count > 1 ? "v-replicate-0" : "v-client-0");
}

void client_await_bricks(void *unused)
{
    const struct graph *graph = client_self()->graph;

    (void)unused;
    for (unsigned i = 0; i < brick_count; i++)
        while (!xlator_link(graph->xlators[i]).connection)
            env_sleep(10 * NS_PER_MS);
}

static void client_main(void *unused)
{
    struct mount *mount = client_self();
    char text[2048], error[VOLFILE_ERROR_SIZE];
    FILE *stream = fmemopen(text, sizeof(text), "w");
    struct volfile *volfile = NULL;

    write_volfile(stream);
    fclose(stream);
    *mount = (struct mount){ .call = { .pid = (int32_t)sim_self(), .owner.bytes = 8 } };
    env_random(mount->call.owner.data, 8);
    must(volfile_parse(text, strlen(text), error, &volfile), "parse the volfile");
    must(graph_new(volfile, &(struct graph_config){ .id = (int)sim_self() }, &mount->graph),
         "build a graph");
    volfile_free(volfile);
    must(graph_init(mount->graph), "initialize a client");
    must(graph_start(mount->graph), "start a client");
    client_await_bricks(unused);
}

void clients_begin(unsigned bricks)
{
    brick_count = bricks;
    replicas_begin(REPLICA_3);
    for (unsigned i = 0; i < CLIENTS; i++)
        run_on(FIRST_CLIENT + i, client_main, NULL);
}

void client_cut(unsigned client)
{
    unsigned direction = chance(3);

    for (unsigned i = 0; i < brick_count; i++) {
        if (direction != 0)
            sim_cut(FIRST_CLIENT + client, FIRST_BRICK + i);
        if (direction != 1)
            sim_cut(FIRST_BRICK + i, FIRST_CLIENT + client);
    }
}

void client_mend(unsigned client)
{
    for (unsigned i = 0; i < brick_count; i++)
        link_mend(FIRST_CLIENT + client, FIRST_BRICK + i);
}

int client_read(const char *name, char text[TEXT_BYTES])
{
    AUTO(fd) fd = NULL;
    int ret = mount_open(client_self(), name, O_RDONLY, &fd);

    if (ret >= 0)
        ret = mount_read(client_self(), fd, text, TEXT_BYTES - 1, 0);
    text[MAX(ret, 0)] = '\0';
    return ret;
}

int client_write(const char *name, const char *text)
{
    AUTO(fd) fd = NULL;
    int ret = mount_open(client_self(), name, O_WRONLY | O_TRUNC, &fd);

    if (ret == -ENOENT)
        ret = mount_create(client_self(), name, O_WRONLY, &fd);
    return ret < 0 ? ret : mount_write(client_self(), fd, text, (uint32_t)strlen(text), 0);
}
