/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A snapshot must show what a read could have returned while its command ran. If it shows a write,
 * it must also show everything that was stable before that write began. A new mount must find the
 * same. */
#include "snapshots.h"

#include <stdlib.h>
#include <unistd.h>

#include "disks.h"
#include "files.h"
#include "life_cycle.h"
#include "mgmt/config/records/served.h"
#include "mgmt/features/snapshots/tree.h"
#include "servers.h"

#define PORT "49153"

enum {
    ATTEMPTS = 3,
    VARIABLES = NAMES + CELLS + 1, /* of an object */
    UNREAD = VALUES_MAX,
};

struct taken {
    char name[SNAPSHOT_NAME_MAX + 1];
    uint64_t begun;
    bool was_checked[VALUES_MAX];
    value_set allowed[VALUES_MAX][VARIABLES]; /* empty: not checked */
    unsigned found[VALUES_MAX][VARIABLES];
};

static struct taken *taken[ATTEMPTS];
static unsigned taken_count;
static bool is_taking, must_stop;

static struct variable *variable_of(unsigned object, unsigned index)
{
    return index < NAMES ? &objects[object].names[index] : &objects[object].cells[index - NAMES];
}

/* --- taking ----------------------------------------------------------------------------------- */

static bool is_checked(unsigned object)
{
    return object == ROOT || (object_is_established(object) && object_must_exist(object));
}

struct taken *taken_begin(const char *name)
{
    struct taken *one = calloc(1, sizeof(*one));

    assert(one);
    for (unsigned object = ROOT; object < object_count; object++)
        one->was_checked[object] = is_checked(object);
    snprintf(one->name, sizeof(one->name), "%s", name);
    one->begun = history_now();
    return one;
}

void taken_end(struct taken *one)
{
    for (unsigned object = ROOT; object < object_count; object++)
        for (unsigned i = 0; one->was_checked[object] && is_checked(object) && i < VARIABLES; i++)
            if ((i < NAMES) == objects[object].is_dir)
                one->allowed[object][i] = variable_allowed(variable_of(object, i), one->begun);
}

static void take(void)
{
    struct taken *one = taken_begin((char[]){ 's', (char)('0' + taken_count), '\0' });
    json_auto_t *reply = pool_command(json_pack("{s:s, s:s, s:s, s:b, s:b}", "command", "snapshot",
                                                "verb", "create", "name", one->name, "no-timestamp",
                                                true, "force", true));
    tell("SNAPSHOT %s: %s", one->name, command_text(reply, "message", "taken"));
    /* A power loss can leave a new fragment without its gfid, until it is looked up or healed. */
    if (strstr(field(reply, "message"), "not made through the volume") &&
        !(pool_volume()->type == VOLUME_DISPERSE && history_has_power_loss()))
        wrong("unavailable: %s", field(reply, "message"));
    if (command_number(reply, "ret", -1) < 0)
        return;
    taken_end(one);
    taken[taken_count++] = one;
}

static void taker_main(void *unused)
{
    (void)unused;
    while (object_count <= ROOT + 2 && !must_stop)
        sleep_ms(20);
    for (unsigned i = 0; i < ATTEMPTS && !must_stop; i++) {
        sleep_ms(chance(2) ? chance(100) : chance(3000));
        take();
    }
    is_taking = false;
}

static void taker_stop(void)
{
    must_stop = true;
    while (is_taking)
        sleep_ms(100);
}

bool snapshots_plugin_take(void)
{
    taker_stop();
    const unsigned before = taken_count;
    if (before < ATTEMPTS)
        take();
    return taken_count > before;
}

void snapshots_plugin_begin(void)
{
    AUTO_FREE char *path = strdup(disk_path(FIRST_SERVER));

    *strrchr(path, '/') = '\0';
    AUTO_FD parent = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    must(tree_remove(parent, SNAPSHOT_STORE, UINT64_MAX), "remove the copies of another seed");
    is_taking = true;
    run_later(0, taker_main, NULL);
}

/* --- reading ---------------------------------------------------------------------------------- */

static unsigned name_read(struct app *app, unsigned dir, unsigned name)
{
    const struct lookup_args args = { .parent = app_inode(app, dir), .name = name_texts[name] };
    union fop_reply reply;
    int ret = app_call(app, FOP_LOOKUP, &args, &reply);
    const unsigned object = ret < 0 ? 0 : object_find(&reply.lookup.stat.gfid);

    fop_reply_fini(FOP_LOOKUP, &reply);
    if (ret < 0 && ret != -ENOENT)
        wrong("a snapshot is unreadable: #%u/%s: %s", dir, name_texts[name], strerror(-ret));
    return object;
}

static unsigned cell_read(struct app *app, unsigned object, unsigned cell)
{
    struct inode *inode = app_inode(app, object);
    struct fd *fd = fd_anonymous(inode);
    const struct readv_args read = { .fd = fd, .offset = cell * cell_distance, .size = 8 };
    const struct stat_args stat = { .inode = inode };
    const enum fop op = cell == OWNER ? FOP_STAT : FOP_READV;
    uint32_t found[2] = { 0 };
    union fop_reply reply;
    int ret = app_call(app, op, cell == OWNER ? (const void *)&stat : &read, &reply);

    if (ret < 0)
        wrong("a snapshot is unreadable: cell %u of #%u: %s", cell, object, strerror(-ret));
    if (cell == OWNER)
        found[0] = reply.stat.stat.uid;
    else if (ret > 0)
        payload_copy_out(&reply.readv.payload, found);
    fop_reply_fini(op, &reply);
    app_release(app, fd, app->client->mount);
    return MIN(found[0], (uint32_t)UNREAD);
}

static void read_all(struct config *const *config, const struct taken *one, const char *volume,
                     unsigned found[VALUES_MAX][VARIABLES])
{
    static unsigned mounts = 1 << 20;
    struct client_host *client = &clients[1];
    const unsigned host = FIRST_CLIENT + 1;

    host_crash(host, false);
    *client = (struct client_host){ .program = { .host = host, .config = config },
                                    .mount = ++mounts };
    snprintf(client->program.volfile_id, PROGRAM_ID_SIZE, volume ? "%s" : "/snaps/%.200s/" VOLUME,
             volume ?: one->name);
    if (!servers_run_features)
        program_override(&client->program, "*-client-*", "remote-port", PORT);
    host_boot(host);
    program_start(&client->program);
    program_await(&client->program);
    sleep_ms(1000);
    struct app app = app_new(client);
    for (unsigned object = ROOT; object < object_count; object++)
        for (unsigned i = 0; i < VARIABLES; i++)
            if (one->allowed[object][i])
                found[object][i] = i < NAMES ? name_read(&app, object, i)
                                             : cell_read(&app, object, i - NAMES);
}

static void bricks_start(struct config *const *config, const struct volume *volume)
{
    for (unsigned i = 0; i < volume->brick_count; i++) {
        const struct brick *brick = &volume->bricks[i];
        struct program *program = calloc(1, sizeof(*program)); /* runs until its host crashes */
        assert(program);
        *program = (struct program){ .host = server_of_brick(brick),
                                     .kind = "brick",
                                     .config = config };
        program_brick_id(volume, i, program->volfile_id);
        program_override(program, "*-server", "listen-port", PORT);
        host_crash(program->host, false);
        host_boot(program->host);
        if (!brick->is_out)
            program_start(program);
        if (!brick->is_out && !program_await(program))
            wrong("a snapshot is unreadable: its brick %u does not start", i);
    }
}

/* Mounts may not decide what was under way in a dispersed snapshot, and wait for this daemon. */
static void healer_start(struct config *const *config, const struct volume *volume)
{
    static struct program program;

    program = (struct program){ .host = HEALER, .kind = "glustershd", .config = config };
    snprintf(program.volfile_id, sizeof(program.volfile_id), "shd/%.32s", volume->name);
    program_override(&program, "*-client-*", "remote-port", PORT);
    host_crash(HEALER, false);
    host_boot(HEALER);
    program_start(&program);
}

/* When the latest write began that it shows. */
static uint64_t instant_of(const struct taken *one)
{
    uint64_t instant = one->begun;

    for (unsigned object = ROOT; object < object_count; object++)
        for (unsigned i = NAMES; i < VARIABLES; i++) {
            const unsigned value = one->found[object][i];
            uint64_t first = NEVER;
            for (const struct update *update = variable_of(object, i)->updates;
                 update && value > 0 && value < UNREAD; update = update->next)
                if (update->values & VALUE(value))
                    first = MIN(first, update->begun);
            instant = first == NEVER ? instant : MAX(instant, first);
        }
    return instant;
}

static void check(const struct taken *one, unsigned again[VALUES_MAX][VARIABLES])
{
    const uint64_t instant = instant_of(one);

    for (unsigned object = ROOT; object < object_count; object++)
        for (unsigned i = 0; i < VARIABLES; i++) {
            const unsigned value = one->found[object][i];
            const value_set allowed = one->allowed[object][i] &
                                      variable_allowed(variable_of(object, i), instant);
            if (value != again[object][i])
                wrong("snapshot %s has changed: variable %u of #%u", one->name, i, object);
            if (!one->allowed[object][i] || (value < UNREAD && (allowed & VALUE(value))))
                continue;
            variable_tell(variable_of(object, i));
            wrong("snapshot %s is wrong: variable %u of #%u is %u, but can only be %#llx",
                  one->name, i, object, value, (unsigned long long)allowed);
        }
}

void taken_verify(struct taken *one, struct config *const *config, const char *volume)
{
    read_all(config, one, volume, one->found);
    taken_verify_again(one, config, volume);
}

void taken_verify_again(const struct taken *one, struct config *const *config, const char *volume)
{
    static unsigned again[VALUES_MAX][VARIABLES];

    memset(again, 0, sizeof(again));
    read_all(config, one, volume, again);
    check(one, again);
}

/* A simulated server runs one brick, so each snapshot's bricks take the place of the others. */
void snapshots_plugin_verify(struct app *app)
{
    static struct config *configs[ATTEMPTS];

    (void)app;
    taker_stop();
    for (unsigned i = 0; i < taken_count; i++) {
        AUTO(snapshot) record = snapshot_named(pool_config, taken[i]->name);
        configs[i] = config_copy(pool_config);
        record->active = ANSWER_YES;
        for_each_entry(entry, record) /* as `activate` does for a server that was away */
            if (access(entry->copy, F_OK) == 0)
                entry->is_lost = false;
        must(snapshot_put(configs[i], record), "activate a snapshot");
        AUTO(volume) volume = snapshot_volume(configs[i], record);
        bricks_start(&configs[i], volume);
        if (volume->type == VOLUME_DISPERSE)
            healer_start(&configs[i], volume);
        taken_verify(taken[i], &configs[i], NULL);
    }
}
