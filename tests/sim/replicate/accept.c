/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `heal accept-brick` finishes although another daemon overtakes one of its updates. The seed
 * chooses the update. */
#include "cluster/standings.h"
#include "replicas.h"
#include "xlators/cluster/replicate/heal/heal_fill.h"

enum {
    UPDATES = 3 /* the announcement, the brick's state, and its record of the others */
};

static struct mount mount;
static unsigned updates;

static int overtake(struct call *call, enum fop op, const void *args, void *reply)
{
    const struct ipc_args *in = args;

    if (op == FOP_IPC && in->op == STANDING_SET && updates++ == world_seed)
        return -ESTALE;
    return brick_call(call, op, args, reply);
}

static void restore_one_and_replace_the_others(struct replicate *rep)
{
    struct standings standings;

    standings_read(rep, &standings);
    for (unsigned i = 0; i < BRICKS; i++) {
        struct standing next = standings.of[i];
        next.stamp++;
        next.state = i == 0 ? STANDING_SUSPECT : STANDING_FILLING;
        must(standing_update(&standings.view, i, &standings.of[i], next), "store a standing");
    }
}

static void client_main(void *arg)
{
    struct standings after;

    (void)arg;
    replicas_mount(&mount);
    replicas_await_bricks(&mount);
    struct replicate *rep = replicas_translator(&mount)->state;
    restore_one_and_replace_the_others(rep);
    brick_hook = overtake;
    must(standings_accept(rep, 0, false), "accept the brick");
    if (updates <= world_seed)
        wrong("no update was overtaken");
    standings_read(rep, &after);
    if (standings_filled(&after) != BRICK_BIT(0))
        wrong("the accepted brick is not the only filled one");
    for (unsigned i = 1; i < BRICKS; i++)
        if (!standing_peer_of(rep, &after.of[0], i).is_excluded)
            wrong("brick %u is still needed for a quorum", i);
}

static void seed_main(void)
{
    replicas_begin(REPLICA_3);
    run_on(FIRST_CLIENT, client_main, NULL);
}

int main(void)
{
    unsigned failed = 0;

    replicas_open();
    for (unsigned seed = 0; seed < UPDATES; seed++)
        failed += seed_run(seed, seed_main) != 0;
    world_close();
    printf("%u passed, %u failed\n", UPDATES - failed, failed);
    return failed > 0;
}
