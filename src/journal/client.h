/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A program's own client of a volume of this server's pool. It follows changes of the volfile. */
#pragma once

#include <jansson.h>

#include "graph/graph.h"
#include "volume/follow.h"

#define GLUSTERD_SOCKET "/var/run/glusterd.socket"

enum {
    CLIENT_ERROR_SIZE = VOLFILE_ERROR_SIZE
};

struct volume_client {
    const char *volume, *kind, *socket; /* given; they outlive it */
    const char *server;                 /* given: HOST:PORT in place of the socket, or NULL */
    bool copies_volume;                 /* given; see struct graph */
    struct graph *graph;
    struct manager *manager;
    struct follow follow;
    char *volfile, volfile_id[300];
};

/* Waits a few seconds for the bricks, of which some may stay down. On failure, error says why. */
must_check int volume_client_open(struct volume_client *client, char error[CLIENT_ERROR_SIZE]);
/* Also after a failure. No operation may be running. */
void volume_client_close(struct volume_client *client);

/* Sends a request (taken) to the glusterd at that socket. Returns its reply, or an error reply. */
json_t *glusterd_ask(const char *socket, json_t *request);
/* The same for a command whose time depends on the size of a volume. */
json_t *glusterd_await(const char *socket, json_t *request);
/* Prints a line on stderr, and returns 1 as the program's exit status. */
int fail_with(const char *format, ...) printf_like(1, 2);
