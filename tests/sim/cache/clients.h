/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Two caching clients of one brick or of a replica set, and a model of what they must see. */
#pragma once

#include "../replicate/replicas.h"

enum {
    NAMES = 5,
    TEXT_BYTES = 32
};

/* clients.c. Client i runs on host FIRST_CLIENT + i. */
extern struct mount clients[CLIENTS];
extern unsigned brick_count; /* 1 or BRICKS */
void clients_begin(unsigned bricks);
struct mount *client_self(void);
void client_cut(unsigned client);
void client_mend(unsigned client);
/* Waits until the calling client is connected to every brick. */
void client_await_bricks(void *unused);
/* Reads a whole file of the root as text. */
int client_read(const char *name, char text[TEXT_BYTES]);
/* Creates or truncates it. */
int client_write(const char *name, const char *text);

/* model.c; both run on a client's host. */
/* Makes one random change, which must succeed, and records it. */
void model_change(void *unused);
/* Reads every name in every way. With is_checked, what is read without an error must be what the
 * model has. Returns the number of reads that failed for lack of a connection. */
unsigned model_read(bool is_checked);
