/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "trash.h"

#include <fcntl.h>
#include <stdlib.h>

#include "capacity.h"
#include "rpc/command.h"
#include "scenarios/bulk.h"

enum {
    FILE_BYTES = 64 << 10,
    BURST_FILES_MAX = 16,
    VERIFIED_FILES = 40,
    RUSH_S = 6,
    RUSH_APPS = 4,
};

static unsigned file_count, rushers;

void trash_run_begin(void)
{
    clients_trash = true;
    capacity_taken_percent = 86 + chance(6);
}

void trash_run_prepare(void)
{
    set_option("features.trash", "on");
    sleep_ms(2000);
}

static int junk_write(struct app *app, const char *name)
{
    struct inode *root = app_inode(app, ROOT);
    AUTO(dict) xdata = gfid_request();
    const struct mknod_args make = {
        .parent = root, .name = name, .mode = S_IFREG | 0644, .xdata = xdata
    };
    const unsigned mount = app->client->mount;
    gfid_t gfid;
    int ret = root ? app_run(app, FOP_MKNOD, &make) : -ENOTCONN;

    if (ret < 0 || app_inode(app, ROOT) != root)
        return ret < 0 ? ret : -ENOTCONN;
    must(dict_get_gfid(xdata, "gfid-req", &gfid), "find the gfid");
    struct inode *inode = inode_get(root->table, &gfid); /* kept, as by the kernel */
    inode->type = S_IFREG;
    struct writev_args in = { .fd = fd_anonymous(inode) };
    struct buf *buf = buf_get(FILE_BYTES);
    memset(buf->data, 'j', FILE_BYTES);
    payload_add(&in.payload, buf, 0, FILE_BYTES);
    ret = app_run(app, FOP_WRITEV, &in);
    if (ret >= 0 && app->client->mount == mount)
        ret = app_run(app, FOP_FSYNC, &(struct fsync_args){ .fd = in.fd });
    payload_fini(&in.payload);
    app_release(app, in.fd, mount);
    return ret;
}

static int junk_remove(struct app *app, const char *name)
{
    const struct unlink_args in = { .parent = app_inode(app, ROOT), .name = name };

    return app_tell(app, in.parent ? app_run(app, FOP_UNLINK, &in) : -ENOTCONN, "remove %s", name);
}

static const char *junk_name(unsigned number)
{
    static char name[32];

    snprintf(name, sizeof(name), JUNK_PREFIX "%u", number);
    return name;
}

int trash_discard(struct app *app)
{
    const unsigned number = ++file_count;
    AUTO_FREE char *name = strdup(junk_name(number));
    const int written = app_tell(app, junk_write(app, name), "write %s", name);
    const int removed = junk_remove(app, name);

    return written < 0 ? written : removed < 0 ? removed : (int)number;
}

void trash_run_churn(void (*before_file)(void))
{
    struct app app = app_new(&clients[chance(client_count)]);

    for (unsigned left = chance(BURST_FILES_MAX); left > 0; left--) {
        if (chance(4) == 0)
            before_file();
        if (trash_discard(&app) < 0)
            return;
    }
}

/* A simulated disk holds a descriptor for each change that is not synced. */
static void disks_sync(void)
{
    for (unsigned i = 0; i < pool_volume()->brick_count; i++)
        sim_disk_sync(admin_server(i));
}

void trash_run_verify(void)
{
    struct app app = app_new(&clients[0]);

    for (unsigned number = 1; number <= file_count; number++)
        junk_remove(&app, junk_name(number)); /* what faults have left */
    for (unsigned i = 0; i < VERIFIED_FILES; i++, disks_sync())
        must(trash_discard(&app), "write and delete a file beside a full trash");
    sleep_ms(15000);
    json_auto_t *reply = pool_command(json_pack("{s:s, s:s, s:s+}", "command", "volume-trash",
                                                "verb", "restore", "path", "/",
                                                junk_name(file_count)));
    if (command_number(reply, "bytes", 0) != FILE_BYTES)
        wrong("the newest deletion is not restored: %s", json_dumps(reply, 0));
    must(junk_remove(&app, junk_name(file_count)), "delete the restored file");
}

/* --- a rush ----------------------------------------------------------------------------------- */

static void removal_check(const struct call *call, enum fop op, const void *args)
{
    const struct unlink_args *in = args;

    (void)call;
    if (op == FOP_UNLINK && gfid_is_root(&in->parent->gfid) && strstr(in->name, JUNK_PREFIX))
        wrong("%s is deleted for good, although older entries could give way", in->name);
}

static void rusher_main(void *client)
{
    const uint64_t until_ns = env_now_ns() + RUSH_S * NS_PER_S;
    struct app app = app_new(client);

    for (const unsigned pause_ms = 100 + chance(400); env_now_ns() < until_ns; disks_sync()) {
        must(trash_discard(&app), "write and delete a file");
        sleep_ms(chance(pause_ms));
    }
    rushers--;
}

void trash_rush_run(void)
{
    const unsigned latency_ms = chance(60);

    clients_trash = true;
    client_count = CLIENTS;
    capacity_taken_percent = 88 + chance(3);
    run_begin(chance(2) ? one_brick : replica_3, false);
    trash_run_prepare();
    world_note("host %u is %u ms away", FIRST_CLIENT, latency_ms);
    for (unsigned host = FIRST_SERVER; host < MANAGER; host++)
        sim_slow(FIRST_CLIENT, host, latency_ms * NS_PER_MS, 0);
    before_serving = removal_check;
    for (; rushers < RUSH_APPS; rushers++)
        run_later(0, rusher_main, &clients[rushers % CLIENTS]);
    while (rushers > 0)
        sleep_ms(200);
}
