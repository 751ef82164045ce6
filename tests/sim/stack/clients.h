/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Mounts, and the applications that call them. An application is a fiber of SIM_WORLD; each of its
 * operations runs on the client's host. */
#pragma once

#include "history.h"
#include "program.h"

struct client_host {
    struct program program;
    unsigned mount; /* differs for each mount of each client */
    struct inode *inodes[VALUES_MAX];
};

struct app {
    struct client_host *client;
    struct call call;
    void (*between_pages)(unsigned page); /* optional: runs after each page of a listing */
    bool has_lost_only_brick; /* the last operation saw a reconnection, and had no replicas */
};

extern struct client_host clients[CLIENTS];
extern struct lineage client_lineages[CLIENTS]; /* with which each is mounted next */
extern unsigned client_count;                   /* in use */
extern const char *clients_volume;              /* that new mounts get; at first VOLUME */
extern bool clients_trash; /* they get features/trash-client if the volume has it */
/* Set when nothing is allowed to fail any more. */
extern bool must_succeed;
/* Set while operations may be refused, but must find enough bricks. */
extern bool must_have_quorum;

/* Starts the client unless it is running. Does not wait for bricks. */
void client_mount(struct client_host *client);
void client_await_bricks(const struct client_host *client);
/* Tells all clients that the volfile may have changed. */
void clients_notify(void);
/* Cuts it off from glusterd, or ends one such cut. */
void client_lose_glusterd(struct client_host *client);
void client_regain_glusterd(void *client);

struct app app_new(struct client_host *client);
/* The mount's inode for an object, which it keeps as the kernel would. NULL: the client is down. */
struct inode *app_inode(struct app *app, unsigned object);
/* Runs one operation. The reply needs fop_reply_fini. -ENOTCONN also if the client crashes. */
int app_call(struct app *app, enum fop op, const void *args, union fop_reply *reply);
/* The same for callers that need no reply. */
int app_run(struct app *app, enum fop op, const void *args);
/* Drops a reference to an open file of the given mount. */
void app_release(struct app *app, struct fd *fd, unsigned mount);
/* Logs the result and returns it. */
int app_tell(const struct app *app, int ret, const char *format, ...) printf_like(3, 4);
/* Only a loss of quorum or connection leaves the outcome of a failed operation open. */
enum outcome outcome_of(int ret);
