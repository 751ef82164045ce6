/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A server that cannot store a change of the pool, as with a full disk, still refuses the keys that
 * have lost rights by it.
 * Keeps: a table of them, and a copy in a file whose space is reserved. A slot never moves and lies
 *        in one sector, so an interrupted write loses no other.
 * Locks: `storing`, then `mutex`. */
#include <endian.h>
#include <errno.h>
#include <pthread.h>
#include <stdio.h>

#include "brick/own_files.h"
#include "mgmt/base/store_dir.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/servers.h"
#include "mgmt/features/secure/records.h"
#include "rpc/json_fields.h"

#define FILE_NAME "suspensions"

enum {
    TELL_LIMIT_S = 5,
    FETCH_LIMIT_S = 2,
    SLOTS = 1024,
};

/* As it is stored. Any bytes are valid. */
struct suspension {
    uint64_t index; /* little-endian; it counts until the configuration has that index */
    gfid_t volume;  /* null: all */
    char key[104];
};
static_assert(sizeof(struct suspension) == 128, "the file's format");

static struct {
    struct suspension slots[SLOTS];
    unsigned used; /* the later slots are empty */
    bool has_file, is_stored;
    struct fmutex storing;
} table;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

/* --- the file --------------------------------------------------------------------------------- */

static int directory_open(const struct glusterd *glusterd)
{
    AUTO_FD work = dir_open(AT_FDCWD, glusterd->paths.work_dir, 0);

    return work < 0 ? work : dir_open(work, "mortar", 0);
}

static void load_job(void *glusterd)
{
    AUTO_FD dir = directory_open(glusterd);
    AUTO_FD fd = dir < 0 ? dir : env_openat(dir, FILE_NAME, O_RDONLY | O_CLOEXEC, 0);

    table.has_file = fd >= 0;
    table.is_stored = fd >= 0 &&
                      file_read_at(fd, table.slots, sizeof(table.slots), 0) == sizeof(table.slots);
    for (unsigned i = 0; table.has_file && i < SLOTS; i++)
        table.used = table.slots[i].index ? i + 1 : table.used;
}

static void store_job(void *glusterd)
{
    AUTO_FD dir = directory_open(glusterd);
    AUTO_FD fd = dir < 0 ? dir : env_openat(dir, FILE_NAME, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    table.has_file |= fd >= 0;
    table.is_stored = fd >= 0 && file_write_at(fd, table.slots, sizeof(table.slots), 0) == 0 &&
                      env_fsync(fd, true) == 0 && dir_sync(dir) == 0;
}

void suspensions_load(struct glusterd *glusterd)
{
    fmutex_init(&table.storing);
    hop(pool_default(), load_job, glusterd);
}

/* --- the table -------------------------------------------------------------------------------- */

static bool has_key(const struct suspension *slot, const char *key)
{
    return strncmp(slot->key, key, sizeof(slot->key)) == 0;
}

bool client_is_suspended(const struct config *config, const char *key, const struct volume *volume)
{
    HOLD(&mutex);

    for (const struct suspension *slot = table.slots; slot < table.slots + table.used; slot++)
        if (le64toh(slot->index) > config->index && has_key(slot, key) &&
            (gfid_is_null(&slot->volume) || gfid_equal(&slot->volume, &volume->id)))
            return true;
    return false;
}

/* A key that loses a second volume loses all, so one slot for each client suffices. */
static int suspension_add(const char *key, const gfid_t *volume, uint64_t index)
{
    HOLD(&mutex);
    struct suspension *slot = NULL;

    for (struct suspension *at = table.slots; at < table.slots + SLOTS; at++)
        if (at->index ? has_key(at, key) : !slot)
            slot = at;
    if (!slot)
        return -ENOSPC;
    slot->volume = !slot->index || gfid_equal(&slot->volume, volume) ? *volume : gfid_null;
    slot->index = htole64(MAX(index, le64toh(slot->index)));
    snprintf(slot->key, sizeof(slot->key), "%s", key);
    table.used = MAX(table.used, (unsigned)(slot - table.slots) + 1);
    table.is_stored = false;
    return 0;
}

static void suspensions_expire(uint64_t index)
{
    HOLD(&mutex);

    for (struct suspension *slot = table.slots; slot < table.slots + table.used; slot++)
        if (slot->index && le64toh(slot->index) <= index) {
            *slot = (struct suspension){ 0 };
            table.is_stored = false;
        }
}

void suspensions_follow(struct glusterd *glusterd, const struct config *now)
{
    const bool is_open = secure_state(now) == POOL_OPEN;
    FLOCK(&table.storing);

    suspensions_expire(is_open ? UINT64_MAX : now->index);
    if (!table.is_stored && (table.has_file || !is_open))
        hop(pool_default(), store_job, glusterd);
}

/* --- from the server that makes the change ---------------------------------------------------- */

json_t *client_suspend_here(const json_t *request, void *arg)
{
    AUTO(config) config = pool_get(((struct glusterd *)arg)->pool);
    const struct volume *volume = config_volume(config, field_text(request, "volume"));
    const uint64_t index = (uint64_t)field_number(request, "index");
    FLOCK(&table.storing);

    if (index <= config->index || (!volume && field_is_known(request, "volume")))
        return json_pack("{s:i, s:b}", "ret", 0, "stored", true);
    if (suspension_add(field_text(request, "key"), volume ? &volume->id : &gfid_null, index) < 0)
        return command_error(-1, ENOSPC, "It refuses too many keys already");
    hop(pool_default(), store_job, arg);
    return json_pack("{s:i, s:b}", "ret", 0, "stored", table.is_stored);
}

void client_suspend(const struct change *change, const char *key, json_t *answer)
{
    AUTO(config) config = pool_get(change->glusterd->pool);

    for (size_t i = 0; i < json_array_size(change->settled); i++) {
        json_t *settled = json_array_get(change->settled, i);
        const gfid_t node = uuid_field(settled, "node");
        if (!command_truth(settled, "unreachable"))
            continue;
        json_t *request = json_pack("{s:s, s:s, s:I, s:s*}", "command", "client-suspend", "key",
                                    key, "index", (json_int_t)config->index, "volume",
                                    change->volume ? change->volume->name : NULL);
        json_auto_t *reply = server_call(change->glusterd, &node, request,
                                         env_now_ns() + TELL_LIMIT_S * NS_PER_S);
        if (command_number(reply, "ret", -1) != 0 || !answer)
            continue;
        json_object_del(settled, "unreachable");
        const char *notes = field_text(answer, "notes");
        const char *advice = command_truth(reply, "stored")
                                 ? "other changes. Follow"
                                 : "that. Do not restart it before you have followed";
        field_put(answer, "notes",
                  json_sprintf(
                      "%s%sWarning: %s refuses the client, but cannot store %s 'gluster health'.",
                      notes, *notes ? "\n" : "", field_text(settled, "host"), advice));
    }
}

/* --- for a server that was down meanwhile ----------------------------------------------------- */

/* {VOLUME: list}. */
static json_t *grants_by_volume(const struct config *config, const char *name)
{
    json_t *lists = json_object();

    for (unsigned i = 0; lists && i < config->volume_count; i++) {
        const char *list = client_grants(config, name, config->volumes[i]);
        if (list && json_object_set_new(lists, config->volumes[i]->name, json_string(list)) < 0)
            json_decref(TAKE(lists));
    }
    return lists;
}

json_t *client_grants_here(const json_t *request, void *arg)
{
    AUTO(config) config = pool_get(((struct glusterd *)arg)->pool);
    json_auto_t *keys = json_object();

    if (config->index <= (uint64_t)field_number(request, "index") ||
        secure_state(config) < POOL_PERMISSIVE)
        return command_ok();
    for_each_client(client, config) {
        if (json_object_set_new(keys, client.key, grants_by_volume(config, client.name)) < 0)
            return NULL;
        fiber_yield();
    }
    return json_pack("{s:i, s:I, s:O}", "ret", 0, "index", (json_int_t)config->index, "keys", keys);
}

/* Returns whether any key has fewer rights in the peer's reply. */
static bool losses_suspend(const struct config *config, const json_t *reply)
{
    FLOCK(&table.storing);
    bool has_any = false;

    for_each_client(client, config) {
        const json_t *lists = json_object_get(json_object_get(reply, "keys"), client.key);
        for (unsigned i = 0; client.key[0] && i < config->volume_count; i++) {
            const struct volume *volume = config->volumes[i];
            if (grants_exceed(client_grants(config, client.name, volume),
                              field_text(lists, volume->name)))
                has_any |= suspension_add(client.key, &volume->id,
                                          (uint64_t)field_number(reply, "index")) == 0;
        }
        fiber_yield();
    }
    return has_any;
}

void suspensions_fetch(struct glusterd *glusterd)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const json_t *latest = NULL;

    if (secure_state(config) < POOL_PERMISSIVE || config_is_alone(config))
        return;
    json_auto_t *replies = servers_call(glusterd, NULL,
                                        json_pack("{s:s, s:I}", "command", "client-grants", "index",
                                                  (json_int_t)config->index),
                                        env_now_ns() + FETCH_LIMIT_S * NS_PER_S);
    for (size_t i = 0; i < json_array_size(replies); i++)
        if (field_number(json_array_get(replies, i), "index") > field_number(latest, "index"))
            latest = json_array_get(replies, i);
    if (!field_is_known(latest, "keys") || !losses_suspend(config, latest))
        return;
    suspensions_follow(glusterd, config);
    json_decref(bricks_survey(glusterd, NULL, json_pack("{s:s}", "command", "refresh")));
}
