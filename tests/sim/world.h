/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick and its clients, each on a host of the simulator, for scenarios with a seed.
 *
 *     world_open();
 *     failed = seed_run(seed, story) != 0;            // in a process of its own
 *     world_close();
 *
 *     static void story(void)                         // a fiber of SIM_WORLD
 *     {
 *         assert(brick_start() == 0);                 // again after sim_kill(BRICK)
 *         assert(sim_start(CLIENT, "client", client_main, NULL) == 0);
 *         ...                                         // client_main: mount_begin(&mount), ...
 *     }
 *
 * What a scenario finds wrong it says with `wrong`: the seed fails with that line. */
#pragma once

#include <errno.h>
#include <stdio.h>

#include "core/env.h"
#include "core/env_sim.h"
#include "graph/fop_call.h"
#include "graph/graph.h"

enum {
    BRICK = 1,
    CLIENT = 2, /* the first */
};

/* --- seeds ------------------------------------------------------------------------------------ */
extern uint64_t world_seed;
extern bool world_is_loud; /* logs, and tells what happens */
void world_open(void); /* first of all: it may start the program anew, with addresses that stay */
void world_close(void);
/* Begins each seed with a brick's empty directory, not with nothing: makes seeds a third faster. */
void world_prepare(void);
/* The same for several bricks, which start_all must start once. A seed opens each one's disk. */
void world_prepare_bricks(unsigned count, void (*start_all)(void));
const char *world_brick_directory(unsigned index);
void world_open_disk(unsigned index, unsigned host);
/* 0: the story came to its end; else what it gave to _exit, or a signal's number + 128. */
must_check int seed_run(uint64_t seed, void (*story)(void));
uint64_t seed_digest(void); /* of all that the last one did: the same when it is run again */
_Noreturn void wrong(const char *format, ...) printf_like(1, 2);
void tell(const char *format, ...) printf_like(1, 2); /* when loud */
/* Tells it, and keeps it for world_print_notes. For what a person needs to understand a failure. */
void world_note(const char *format, ...) printf_like(1, 2);
void world_print_notes(void); /* the latest ones of the last seed, also if that has crashed */
uint32_t chance(uint32_t below);                      /* by the seed */
/* Runs the seeds of main's arguments, FIRST COUNT. With one number it traces that seed. */
void seeds_run(int argc, char **argv, void (*story)(void));
/* How many times its usual seeds a scenario has: so many in the soak or a replay, else 1. */
unsigned soak_factor(int argc, unsigned factor);
/* Runs one seed of a scenario, if main's arguments, [NAME [SEED]], select it. SEED traces it. */
void scenario_try(int argc, char **argv, const char *name, unsigned seed, void (*story)(void));
/* Closes the world, prints the totals of the two, and gives main's status. */
int world_report(void);

/* --- a sweep ---------------------------------------------------------------------------------- */
/* A story that is told again and again; each time another call of a host fails, once or from there
 * on.
 *
 *     static void story(void)
 *     {
 *         assert(brick_start() == 0);
 *         fault_begin();
 *         application_run(day, NULL);                 // what it does goes to check_honest
 *         bool was_met = fault_end();                 // the host is well again
 *         application_run(evening, NULL);             // what was promised holds
 *         story_end(was_met);
 *     }
 *
 *     return sweep("sim-mine", stories, ARRAY_SIZE(stories), argc - 1, argv + 1); */
struct swept {
    const char *name;
    unsigned host; /* whose calls fail */
    void (*tell)(void);
};
/* argv: every how many calls; a story's name; the call to fail, negative: and all that follow.
 * Gives main's status. */
int sweep(const char *program, const struct swept *stories, size_t count, int argc, char **argv);
void fault_begin(void);
must_check bool fault_end(void); /* whether there was one */
_Noreturn void story_end(bool was_met);
void application_run(void (*fn)(void *arg), void *arg); /* on the client's host, to its end */
bool is_honest_error(int ret); /* what a call may say when another has failed below it */
void check_honest(const char *what, int ret);

/* --- the brick -------------------------------------------------------------------------------- */
/* Something that is done to the brick's graph before it serves: where bugs are planted. */
extern void (*brick_prepare)(struct graph *graph);
extern struct graph *brick_graph; /* of the present life; NULL until it serves */
must_check int brick_start(void); /* until it serves, or why not; -ESHUTDOWN: it died meanwhile */
/* Reads what the brick's directory has, behind everybody's back. */
const char *brick_directory(void);

/* --- a mount: one client's graph, and what applications do with it ---------------------------- */
extern const char *mount_options; /* lines for protocol/client; "" */
struct mount {
    struct graph *graph;
    struct call call;
    bool is_up;
};
void mount_begin(struct mount *mount, int32_t pid); /* waits until the brick answered */
void mount_recover(void *mount);                    /* waits until it answers again, as it must */
/* They return what the file operation does; files are in the root. *ret_fd is the caller's. */
must_check int mount_open(struct mount *mount, const char *name, uint32_t flags,
                          struct fd **ret_fd);
must_check int mount_create(struct mount *mount, const char *name, uint32_t flags,
                            struct fd **ret_fd);
must_check int mount_lookup(struct mount *mount, const char *name, struct iatt *ret_stat);
must_check int mount_write(struct mount *mount, struct fd *fd, const void *bytes, uint32_t count,
                           uint64_t offset);
must_check int mount_read(struct mount *mount, struct fd *fd, void *bytes, uint32_t count,
                          uint64_t offset);
must_check int mount_fsync(struct mount *mount, struct fd *fd);
must_check int mount_sync_root(struct mount *mount);
must_check int mount_rename(struct mount *mount, const char *from, const char *to,
                            uint32_t flags); /* of renameat2(2) */
must_check int mount_unlink(struct mount *mount, const char *name);
enum {
    LOCK_TRY = 1,
    LOCK_WAIT = 2
}; /* F_SETLK, F_SETLKW of the wire */
must_check int mount_lock(struct mount *mount, struct fd *fd, uint32_t how, bool is_unlock);
/* bytes 0: to the end. */
must_check int mount_lock_range(struct mount *mount, struct fd *fd, uint32_t how, bool is_unlock,
                                uint64_t start, uint64_t bytes);
