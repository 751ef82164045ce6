/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Hosts are allowed and disallowed, and options are reset, while servers crash or are cut off.
 * Every caller has the volfile and sends its requests to each brick directly, so that neither a
 * cache nor a quorum hides a brick that serves it.
 * Invariants: a caller that was never admitted is never served; a withdrawn one is not served once
 * a command has succeeded without a warning; an admitted one is served when the faults are over. */
#include <stdlib.h>

#include "rpc/json_fields.h"
#include "steps.h"

enum {
    COMMANDS = 12,
    PAUSE_MS = 4000,
    RECONNECT_S = 60,
    GUEST_HOST = FIRST_CLIENT + 2,
};

enum role {
    STRANGER,
    SERVER_USER,
    CLIENT_USER, /* on a host whose root is admitted */
    SERVER_ROOT,
    GUEST_ROOT, /* these two come and go */
    GUEST_USER,
    ROLES
};

static struct caller {
    const char *name;
    unsigned host;
    bool is_root;
    bool is_admitted;   /* by the commands so far */
    bool may_be_served; /* also by rules that a server may still have */
    struct program *program;
} callers[ROLES] = {
    [STRANGER] = { "a stranger", REBALANCER, true },
    [SERVER_USER] = { "a server's user", MANAGER, false },
    [CLIENT_USER] = { "a client's user", FIRST_CLIENT, false },
    [SERVER_ROOT] = { "a server's root", MANAGER, true, true, true },
    [GUEST_ROOT] = { "the guest's root", GUEST_HOST, true, true, true },
    [GUEST_USER] = { "the guest's user", GUEST_HOST, false },
};

static unsigned secret; /* the file that all of them want */
static bool is_over;

/* --- callers ---------------------------------------------------------------------------------- */

/* The former program stays, if its host does. Nobody tells either about a new volfile. */
static void caller_mount(struct caller *caller)
{
    struct program *program = malloc(sizeof(*program));

    assert(program);
    *program = (struct program){ .host = caller->host,
                                 .volfile_id = VOLUME,
                                 .config = &pool_config };
    program_find_bricks(program);
    program_override(program, "*-client-*", "client-bind-insecure", caller->is_root ? "off" : "on");
    program_start(program);
    caller->program = program;
    sleep_ms(100);
}

struct attempt {
    struct graph *graph;
    bool may_change;
    unsigned bricks, served;
};

static bool brick_serves(struct xlator *brick, enum fop op, const void *args)
{
    struct call call = { .pid = 1 };
    union fop_reply reply = { 0 };
    const int ret = fop_call(brick, &call, op, args, &reply);

    fop_reply_fini(op, &reply);
    return ret >= 0;
}

static void attempt_run(void *arg)
{
    struct attempt *attempt = arg;
    AUTO(inode) inode = inode_get(attempt->graph->inodes, &objects[secret].gfid);

    inode->type = S_IFREG;
    AUTO(fd) fd = fd_anonymous(inode);
    for (uint32_t i = 0; i < attempt->graph->count; i++) {
        struct xlator *xl = attempt->graph->xlators[i];
        if (xl->child_count > 0)
            continue;
        attempt->bricks++;
        attempt->served += brick_serves(xl, FOP_READV,
                                        &(struct readv_args){ .fd = fd, .size = 512 }) ||
                           (attempt->may_change &&
                            brick_serves(xl, FOP_TRUNCATE,
                                         &(struct truncate_args){ .inode = inode }));
    }
}

/* Returns whether every brick has served it. Only a caller that must be refused tries a change. */
static bool caller_try(struct caller *caller)
{
    if (host_life(caller->host) && !program_exists(caller->program))
        caller_mount(caller);
    struct attempt attempt = { program_await(caller->program),
                               .may_change = !caller->may_be_served };

    if (attempt.graph)
        host_call(caller->host, attempt_run, &attempt);
    tell("%s is served by %u of %u bricks", caller->name, attempt.served, attempt.bricks);
    if (attempt.served > 0 && !caller->may_be_served)
        wrong("access: %u bricks serve %s", attempt.served, caller->name);
    return attempt.served > 0 && attempt.served == pool_volume()->brick_count;
}

static void caller_await_service(struct caller *caller)
{
    const uint64_t until_ns = env_now_ns() + RECONNECT_S * NS_PER_S;

    for (; !caller_try(caller); sleep_ms(1000))
        if (env_now_ns() > until_ns)
            wrong("unavailable: %s is admitted, but not served", caller->name);
}

static void outsider_run(void *caller)
{
    for (; !is_over; sleep_ms(chance(PAUSE_MS)))
        caller_try(caller);
}

/* --- commands --------------------------------------------------------------------------------- */

/* Takes the request. The guest's two callers are admitted afterwards as the arguments say. */
static void command_expect(json_t *request, const char *what, bool admits_root, bool admits_user)
{
    json_auto_t *reply = pool_command(request);
    const bool has_warning = strstr(field_text(reply, "notes"), "Warning");

    world_note("ADMIN: %s%s", what, has_warning ? ", with a warning" : "");
    if (command_number(reply, "ret", -1) != 0)
        wrong("unavailable: %s fails: %s", what, field_text(reply, "message"));
    callers[GUEST_ROOT].is_admitted = admits_root;
    callers[GUEST_USER].is_admitted = admits_user;
    for (struct caller *caller = callers; caller < callers + ROLES; caller++)
        caller->may_be_served = caller->is_admitted || (has_warning && caller->may_be_served);
}

static json_t *guest_request(const char *command, bool is_any_user)
{
    char address[SIM_ADDRESS_SIZE];

    return json_pack("{s:s, s:[s], s:b}", "command", command, "hosts",
                     sim_address(GUEST_HOST, address), "any-user", is_any_user);
}

static void command_any(void)
{
    const bool has_root = callers[GUEST_ROOT].is_admitted;
    const bool has_user = callers[GUEST_USER].is_admitted;

    if (chance(4) == 0)
        command_expect(json_pack("{s:s, s:b}", "command", "volume-reset", "force", chance(2)),
                       "reset", has_root, has_user);
    else if (has_user && chance(2))
        command_expect(guest_request("volume-disallow", true), "disallow any-user", true, false);
    else if (has_root && chance(4))
        command_expect(guest_request("volume-disallow", false), "disallow", false, false);
    else if (chance(2))
        command_expect(guest_request("volume-allow", true), "allow any-user", true, true);
    else
        command_expect(guest_request("volume-allow", false), "allow", true, has_user);
}

/* --- the scenario ----------------------------------------------------------------------------- */

/* Its brick keeps the old rules, and the callers still reach it. */
static void server_is_cut_from_the_pool(void)
{
    const unsigned host = admin_server(chance(pool_volume()->brick_count));

    world_note("FAULT: host %u is cut from the pool", host);
    network_cut(MANAGER, host);
    sleep_ms(chance(4) ? chance(10000) : chance(10));
    world_note("host %u reaches the pool again", host);
    network_mend(MANAGER, host);
    servers_catch_up();
}

static void strike_at_times(const json_t *step)
{
    (void)step;
    if (faults_are_over() && chance(40) == 0)
        fault_start(0);
}

static void guests_try(void)
{
    for (enum role role = GUEST_ROOT; role < ROLES; role++)
        caller_try(&callers[role]);
}

static void admitted_await_service(void)
{
    while (!faults_are_over())
        sleep_ms(250);
    for (struct caller *caller = callers; caller < callers + ROLES; caller++)
        if (caller->is_admitted)
            caller_await_service(caller);
}

static void only_admitted_callers_are_served(void)
{
    static const struct shape shapes[] = { { 1, 3, 0, 0 }, { 1, 1, 0, 0 }, { 1, 3, 0, 1 } };

    faults_choose();
    faults_include(server_is_cut_from_the_pool);
    faults_include(server_is_cut_from_the_pool);
    begin(shapes[chance(ARRAY_SIZE(shapes))]);
    secret = make_file(ROOT, NAME_A, 0);
    host_boot(GUEST_HOST);
    for (enum role role = 0; role < ROLES; role++)
        caller_mount(&callers[role]);
    for (enum role role = 0; role < SERVER_ROOT; role++)
        run_later(0, outsider_run, &callers[role]);
    admitted_await_service();
    pool_stepping = strike_at_times;
    for (unsigned i = 0; i < COMMANDS; i++) {
        if (faults_are_over() && chance(2))
            fault_start(0);
        sleep_ms(chance(20));
        command_any();
        guests_try(); /* on the connections that they had */
        if (chance(4) == 0)
            caller_mount(&callers[GUEST_ROOT + chance(2)]);
        sleep_ms(chance(PAUSE_MS));
        guests_try();
        if (chance(2))
            admitted_await_service();
    }
    pool_stepping = NULL;
    admitted_await_service();
    is_over = true;
    run_verify();
}

const struct scenario access_scenarios[] = {
    { "allowed-and-withdrawn", only_admitted_callers_are_served },
    { 0 },
};
