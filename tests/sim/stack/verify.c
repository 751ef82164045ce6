/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "verify.h"

#include "cluster/burst.h"
#include "compare.h"
#include "disks.h"
#include "faults.h"
#include "files.h"
#include "names.h"
#include "plugins.h"

enum {
    WARM_S = 65,
    SETTLE_S = 150
};

void run_begin(struct shape shape, bool per_server_healers)
{
    world_note("%u sets of %u bricks, with %u arbiters", shape.sets, shape.replica, shape.arbiter);
    log_fix_level(log_get_level()); /* whatever the volfiles say */
    objects[ROOT].gfid = gfid_root;
    disks_begin();
    servers_begin(per_server_healers);
    admin_create(shape, plugins_begin());
    pool_changed = clients_notify;
    for (unsigned i = 0; i < client_count; i++)
        client_mount(&clients[i]);
    for (unsigned i = 0; i < client_count; i++)
        client_await_bricks(&clients[i]);
}

void run_settle(void)
{
    sleep_ms(1500); /* `heal info` leaves out what a client still has marked */
    while (client_lost_power_ns && env_now_ns() < client_lost_power_ns + DETECTION_NS)
        sleep_ms(500); /* also a dead one, until the bricks notice */
    if (!admin_await_task(SETTLE_S))
        wrong("unavailable: the rebalance does not end");
    if (admin_await_heal(SETTLE_S))
        return;
    replicas_compare(); /* for a more precise message */
    wrong("unavailable: heal does not end");
}

static void verify_file(struct app *app, unsigned object)
{
    struct file *file = file_open(app, object);

    for (unsigned cell = 0; cell <= OWNER; cell++)
        if (!file || file_read(file, cell) < 0)
            wrong("a name is lost: #%u is found but cannot be read", object);
    file_close(file);
}

/* An interrupted rename must not become a link. The copies cannot prove that one was interrupted
 * if the file has had links. Fragments cannot always tell the newer name after a power cut. */
static void verify_name_count(unsigned object, unsigned count)
{
    if (count > 1 && objects[object].links == 0 &&
        !(pool_volume()->disperse && history_has_power_loss()))
        wrong("a name is wrong: #%u has %u names without a link", object, count);
}

static void verify_directory(struct app *app, unsigned dir, unsigned reached[VALUES_MAX])
{
    int listed = must(directory_list(app, dir), "list a directory");

    for (unsigned name = 0; name < NAMES; name++) {
        bool is_listed = listed >> name & 1;
        if (!is_listed && !objects[dir].names[name].updates)
            continue;
        int object = name_lookup(app, dir, name);
        /* A directory whose rename was interrupted has both names until a lookup decides. */
        if (is_listed && object < 0 && name >= FILE_NAMES)
            is_listed = must(directory_list(app, dir), "list a directory") >> name & 1;
        if (is_listed != (object >= 0))
            wrong("a name is wrong: #%u/%s is %s", dir, name_texts[name],
                  is_listed ? "listed but not found" : "found but not listed");
        if (object < 0 || reached[object]++)
            continue;
        if (objects[object].is_dir)
            verify_directory(app, (unsigned)object, reached);
        else
            verify_file(app, (unsigned)object);
    }
}

static void verify_may_be_gone(unsigned object)
{
    if (object_must_exist(object))
        wrong("a name is lost: #%u was never removed, but has no name", object);
    for (unsigned name = 0; object_is_established(object) && name < NAMES; name++)
        if (!(variable_allowed(&objects[object].names[name], history_now()) & VALUE(0)))
            wrong("a name is lost: directory #%u is gone with its %s", object, name_texts[name]);
}

void run_verify_tree(struct client_host *client)
{
    struct app app = app_new(client);
    unsigned reached[VALUES_MAX] = { [ROOT] = 1 };

    must_succeed = true;
    verify_directory(&app, ROOT, reached);
    for (unsigned object = ROOT; object < object_count; object++)
        if (!reached[object] && !objects[object].is_rescued)
            verify_may_be_gone(object);
        else if (!objects[object].is_dir)
            verify_name_count(object, reached[object] + objects[object].is_rescued);
    must_succeed = false;
}

static bool has_warm_burst(const struct graph *graph)
{
    const struct burst *burst;

    for (uint32_t i = 0; graph && i < graph->count; i++) {
        if (graph->xlators[i]->type->children_hold != CHILDREN_HOLD_COPIES)
            continue;
        const struct cluster *cluster = graph->xlators[i]->state;
        for (burst = TAILQ_FIRST(&cluster->bursts); burst; burst = TAILQ_NEXT(burst, link))
            if (burst->is_warm)
                return true;
    }
    return false;
}

void run_await_cold(void)
{
    for (unsigned client = 0, waited_s = 0; client < client_count; client++)
        while (has_warm_burst(program_graph(&clients[client].program))) {
            if (++waited_s > WARM_S)
                wrong("marks remain: an idle block stays warm");
            sleep_ms(1000);
        }
}

void run_verify(void)
{
    run_settle();
    run_await_cold();
    replicas_compare();
    host_crash(clients[0].program.host, false);
    client_mount(&clients[0]);
    client_await_bricks(&clients[0]);
    run_verify_tree(&clients[0]);
    struct app app = app_new(&clients[0]);
    must_succeed = true;
    plugins_verify(&app);
    must_succeed = false;
}
