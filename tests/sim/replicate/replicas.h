/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A replica set in the simulator: three bricks, two clients and a healer, each on its own host. */
#pragma once

#include "../world.h"

enum {
    BRICKS = 3,
    CLIENTS = 2,
    FIRST_BRICK = 1, /* hosts */
    FIRST_CLIENT = FIRST_BRICK + BRICKS,
    HEALER = FIRST_CLIENT + CLIENTS,
};

enum layout {
    REPLICA_3,
    ARBITER,
    THIN_ARBITER,
    REPLICA_2
};

extern enum layout layout;
extern const char *replicate_option_lines; /* for every client's volfile */

/* Replaces an operation on every brick. It may call brick_call for the real one. */
typedef int brick_hook_fn(struct call *call, enum fop op, const void *args, void *reply);
extern brick_hook_fn *brick_hook;
int brick_call(struct call *call, enum fop op, const void *args, void *reply);
/* If set before the bricks start, replaces FSYNC below features/locks. */
extern fop_fsync_fn *disk_fsync;
/* If set before replicas_open, writes the volfile of a brick's translators below its server. The
 * last must have the name of the directory. */
extern void (*brick_layers)(FILE *stream, const char *directory);

/* Once for each process, instead of world_open. */
void replicas_open(void);
/* First in each seed: starts the bricks. */
void replicas_begin(enum layout chosen);
/* Starts a brick unless it is running, and waits until it serves or has died again. */
void replicas_start_brick(unsigned brick);
/* Starts a client graph on the calling host without waiting for bricks. */
void replicas_mount(struct mount *mount);
/* The same with a cache, which takes leases. */
void replicas_mount_cached(struct mount *mount);
void replicas_await_bricks(const struct mount *mount);
struct xlator *replicas_translator(const struct mount *mount);
/* Runs fn on a host and waits for its end. */
void run_on(unsigned host, fiber_fn *fn, void *arg);
void link_cut(unsigned a, unsigned b);
void link_mend(unsigned a, unsigned b);
/* Returns ret, and fails the seed if it is an error. */
int must(int ret, const char *what);

/* Creates a file or directory in the root, exclusively. */
int mount_make(struct mount *mount, const char *name, bool is_dir, const gfid_t *gfid);
int mount_rmdir(struct mount *mount, const char *name);

/* Starts the heal daemon on its host unless it is running. */
void replicas_start_healer(void);
/* Heals until nothing is pending. Fails the seed if that does not happen, as in split-brain. */
void replicas_heal(void);
/* Fails the seed if a file has no marks on any brick, and its copies differ. */
void replicas_compare_if_clean(const gfid_t *gfid);
/* Fails the seed unless the bricks' directories are identical and carry no marks. */
void replicas_compare(void);
