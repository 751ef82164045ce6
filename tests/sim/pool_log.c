/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The pool's log on two to five simulated servers, under kills, power loss, failing disks, changes
 * of the voters, and messages that are lost, repeated and reordered.
 *
 *     sim-pool-log FIRST-SEED COUNT
 *
 * Checks that all servers pass through the same states, that none forgets a state it has shown,
 * and that the log makes progress once the faults end. */
#include <errno.h>
#include <sys/wait.h>

#include "../unit/mgmt/folder.h"
#include "core/env_sim.h"
#include "core/log.h"
#include "mgmt/pool/log.h"
#include "rpc/command.h"

enum {
    SERVERS_MAX = 5,
    CHANGES_MAX = 1 << 16,
    FAULTS = 16,
    POLL_MS = 20,
    RECOVERY_S = 120
};

struct state {
    unsigned changes, hash, epoch, voters;
};

struct server {
    unsigned number;
    struct state state;
    unsigned shown; /* the most changes that it has ever had */
    json_t *inbox;  /* [sender, message] */
    bool is_cut[SERVERS_MAX + 1];
    char dir[PATH_MAX];
};

static struct {
    struct server servers[SERVERS_MAX + 1];
    unsigned count, changes, hashes[CHANGES_MAX];
    unsigned loss_percent, epoch_percent;
    size_t append_bytes_max;
} world;

static unsigned pick(unsigned count)
{
    unsigned value;

    env_random(&value, sizeof(value));
    return value % count;
}

/* --- the machine ------------------------------------------------------------------------------ */

static struct state state_parse(const char *text)
{
    struct state state;

    check(sscanf(text, "%u %u %u %u", &state.changes, &state.hash, &state.epoch, &state.voters) ==
          4);
    return state;
}

static char *state_format(const struct state *state)
{
    char *text;

    check(asprintf(&text, "%u %u %u %u", state->changes, state->hash, state->epoch, state->voters) >
          0);
    return text;
}

static int on_restore(const char *text, void *arg)
{
    struct server *server = arg;
    const struct state state = server->state = state_parse(text);

    check(state.changes < CHANGES_MAX);
    if (state.changes > world.changes)
        world.hashes[++world.changes] = state.hash;
    check_equal(state.hash, world.hashes[state.changes]);
    server->shown = MAX(server->shown, state.changes);
    return 0;
}

static int on_apply(const char *text, void *arg)
{
    const struct server *server = arg;

    return state_parse(text).changes == server->state.changes + 1 ? on_restore(text, arg) : -ESTALE;
}

static char *on_snapshot(void *arg)
{
    return state_format(&((struct server *)arg)->state);
}

static char *on_import(const char *text, void *arg)
{
    (void)arg;
    return strdup(text);
}

static void on_group(struct log_group *ret_group, void *arg)
{
    const struct server *server = arg;

    *ret_group = (struct log_group){ .count = world.count, .self = server->number };
    memcpy(&ret_group->epoch, &server->state.epoch, sizeof(server->state.epoch));
    for (unsigned i = 1; i <= world.count; i++)
        ret_group->is_voter[i] = server->state.voters >> i & 1;
}

static bool on_is_connected(unsigned to, void *arg)
{
    return sim_is_alive(to) && !((struct server *)arg)->is_cut[to];
}

static void on_send(unsigned to, json_t *message, void *arg)
{
    if (on_is_connected(to, arg) && pick(100) >= world.loss_percent)
        json_array_append_new(world.servers[to].inbox,
                              json_pack("[i, O]", ((struct server *)arg)->number, message));
}

/* --- a server --------------------------------------------------------------------------------- */

struct offer {
    const struct server *server;
    const char *snapshot;
};

static int offer_take(const json_t *pending, char **ret_snapshot, void *arg)
{
    const struct offer *offer = arg;

    (void)pending;
    *ret_snapshot = strdup(offer->snapshot);
    return state_parse(offer->snapshot).epoch > offer->server->state.epoch ? 0 : -ESTALE;
}

static void receive_one(struct server *server, struct pool_log *log)
{
    const bool is_reordered = pick(100) < world.loss_percent;
    const unsigned index = is_reordered ? pick((unsigned)json_array_size(server->inbox)) : 0;
    json_auto_t *mail = json_incref(json_array_get(server->inbox, index));
    const json_t *message = json_array_get(mail, 1);

    if (pick(100) >= world.loss_percent)
        json_array_remove(server->inbox, index);
    if (json_object_get(message, "epoch"))
        pool_log_receive(log, (unsigned)json_integer_value(json_array_get(mail, 0)), message);
    else /* it is offered again */
        (void)pool_log_replace(log, message, false, offer_take,
                               &(struct offer){ server, command_text(message, "snapshot", "") });
}

static void propose(struct server *server, struct pool_log *log)
{
    struct state next = server->state;
    struct log_group group;

    next.changes++;
    next.hash = pick(UINT_MAX);
    if (pick(100) < world.epoch_percent) {
        next.epoch++;
        next.voters = (pick(2) ? UINT_MAX : pick(UINT_MAX)) | 1u << server->number;
    }
    AUTO_FREE char *state = state_format(&next);
    AUTO_FREE char *text = NULL;
    check(asprintf(&text, "%s", state) > 0);
    on_group(&group, server);
    pool_log_propose(log, &group.epoch, text);
}

static void server_run(void *arg)
{
    struct server *server = arg;
    const struct pool_machine machine = {
        on_apply,        on_snapshot,   on_restore,
        on_import,       on_group,      on_send,
        on_is_connected, .arg = server, .append_bytes_max = world.append_bytes_max,
    };
    char error[POOL_LOG_ERROR_SIZE];
    struct pool_log *log;
    int ret;

    server->state = (struct state){ .voters = UINT_MAX };
    while ((ret = pool_log_open(server->dir, &machine, &log, error)) < 0) {
        check(ret == -EIO || ret == -ENOSPC);
        env_sleep(NS_PER_S);
    }
    for (;; env_sleep(pick(2 * POLL_MS) * NS_PER_MS)) {
        const unsigned other = 1 + pick(world.count);
        check_equal(server->state.changes, server->shown);
        while (json_array_size(server->inbox) > 0)
            receive_one(server, log);
        if (pick(2 * world.count) == 0)
            propose(server, log);
        if (world.servers[other].state.epoch < server->state.epoch && pick(10) == 0) {
            json_auto_t *exported = pool_log_export(log);
            on_send(other, exported, server);
        }
    }
}

/* --- the scenario ----------------------------------------------------------------------------- */

static void repair(struct server *server)
{
    for (unsigned i = 1; i <= world.count; i++)
        server->is_cut[i] = world.servers[i].is_cut[server->number] = false;
    sim_fail_at(server->number, SIM_FAIL_FILES, 0, false);
    sim_die_at(server->number, 0, false);
    if (!sim_is_alive(server->number))
        check_equal(sim_start(server->number, "server", server_run, server), 0);
}

static void isolate(unsigned number)
{
    for (unsigned i = 1; i <= world.count; i++)
        world.servers[number].is_cut[i] = world.servers[i].is_cut[number] = true;
}

static void fault_inject(struct server *server)
{
    switch (pick(5)) {
    case 0:
        isolate(server->number);
        break;
    case 1:
        server->is_cut[1 + pick(world.count)] = true;
        break;
    case 2:
        sim_fail_at(server->number, SIM_FAIL_FILES, 1 + pick(20), pick(2));
        break;
    default:
        sim_die_at(server->number, 1 + pick(20), pick(3) > 0);
    }
}

static void server_create(unsigned number)
{
    struct server *server = &world.servers[number];
    char disk[128], attic[128];

    *server = (struct server){ .number = number, .inbox = json_array() };
    snprintf(disk, sizeof(disk), "%s/disk%u", folder, number);
    snprintf(attic, sizeof(attic), "%s/attic%u", folder, number);
    snprintf(server->dir, sizeof(server->dir), "%s/log", disk);
    check(mkdir(disk, 0700) == 0 && mkdir(attic, 0700) == 0);
    check_equal(sim_disk_open(number, disk, attic), 0);
}

static void scenario(void *arg)
{
    (void)arg;
    world.count = 2 + pick(SERVERS_MAX - 1);
    world.loss_percent = pick(2) * 10;
    world.epoch_percent = pick(2) * 3;
    world.append_bytes_max = pick(2) ? POOL_LOG_APPEND_BYTES : 1 + pick(100);
    for (unsigned i = 1; i <= world.count; i++)
        server_create(i);
    for (unsigned round = 0; round <= FAULTS; round++) {
        for (unsigned i = 1; i <= world.count; i++)
            if (round == FAULTS || pick(2))
                repair(&world.servers[i]);
        if (round == FAULTS)
            break;
        fault_inject(&world.servers[1 + pick(world.count)]);
        env_sleep(pick(6000) * NS_PER_MS);
    }
    const unsigned goal = world.changes + 3;
    const uint64_t until_ns = env_now_ns() + RECOVERY_S * NS_PER_S;
    for (unsigned i = 1; i <= world.count; i++)
        for (; world.servers[i].state.changes < goal; env_sleep(POLL_MS * NS_PER_MS))
            check(env_now_ns() < until_ns);
    _exit(0); /* killed hosts leak their memory */
}

static bool seed_passes(unsigned seed)
{
    int status;

    folder_begin_in("/dev/shm");
    if (fork() == 0) {
        log_set_level(LOG_NONE);
        check_equal(env_init("sim", seed), 0);
        check_equal(lanes_run(scenario, NULL), 0);
        abort();
    }
    check(wait(&status) > 0);
    folder_end();
    if (status != 0)
        fprintf(stderr, "seed %u failed\n", seed);
    return status == 0;
}

int main(int argc, char **argv)
{
    check(argc == 3);
    const unsigned first = (unsigned)atoi(argv[1]), count = (unsigned)atoi(argv[2]);
    unsigned passed = 0;

    for (unsigned i = 0; i < count; i++)
        passed += seed_passes(first + i);
    printf("%u passed, %u failed\n", passed, count - passed);
    return passed != count;
}
