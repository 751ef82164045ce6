/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A heal job's requests to the bricks: calls, locks, listings and paths. */
#include "cluster/heal/heal_job.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/heal/heal_daemon.h"
#include "fop/cluster_keys.h"
#include "fop/lock_keys.h"
#include "fop/migration.h"
#include "fop/path_xattrs.h"
#include "graph/gate.h"
#include "graph/subdir.h"

enum {
    PAGE_BYTES = 16 * 1024,
    DOMAIN_SIZE = 384
};
enum lock_step {
    STEP_TRY,
    STEP_WAIT,
    STEP_UNLOCK
};

void heal_free(struct heal *heal)
{
    if (!heal)
        return;
    fanout_free(heal->fan);
    fanout_free(heal->lookups);
    fd_unref(heal->fd);
    fd_unref(heal->nameless);
    inode_unref(heal->inode);
    heal->healer->running_jobs--;
    free(heal);
}

static struct heal *heal_allocate(struct healer *healer, const gfid_t *gfid)
{
    AUTO(heal) heal = calloc(1, healer->ops->job_bytes);
    if (!heal)
        return NULL;

    heal->healer = healer;
    healer->running_jobs++;
    heal->xl = healer->xl;
    heal->cluster = healer->cluster;
    heal->call = (struct call){ .pid = PID_SELF_HEAL, .fail_fast = true };
    heal->call.owner.bytes = (uint32_t)snprintf((char *)heal->call.owner.data, LKOWNER_BYTES_MAX,
                                                "heal-%llx", ++healer->jobs);
    heal->inode = inode_get(heal->xl->graph->inodes, gfid);
    heal->fd = heal->inode ? fd_anonymous(heal->inode) : NULL;
    heal->fan = fanout_new(&heal->call, heal->xl->child_count);
    heal->lookups = fanout_new(&heal->call, heal->xl->child_count);
    return heal->fd && heal->fan && heal->lookups ? TAKE(heal) : NULL;
}

int heal_new_in_view(const struct cluster_view *view, const gfid_t *gfid, struct heal **ret_heal)
{
    struct heal *heal = heal_allocate(view->cluster->heal, gfid);
    if (!heal)
        return -ENOMEM;

    heal_settings_read(view->cluster, &heal->settings);
    if (heal->healer->ops->job_init)
        heal->healer->ops->job_init(heal, NULL);
    heal->up = view->members;
    for_each_brick(i, view->members) {
        heal->connection[i] = view->link[i].connection;
        heal->local |= view->link[i].is_local ? BRICK_BIT(i) : 0;
        heal->mortar |= view->link[i].is_mortar ? BRICK_BIT(i) : 0;
    }
    *ret_heal = heal;
    return 0;
}

int heal_new(struct healer *healer, const gfid_t *gfid, struct heal **ret_heal)
{
    cluster_update_standings(healer->cluster);
    struct cluster_view view = view_internal(healer->cluster, PID_SELF_HEAL);

    return heal_new_in_view(&view, gfid, ret_heal);
}

int heal_fork(const struct heal *parent, const gfid_t *gfid, struct heal **ret_heal)
{
    struct heal *heal = heal_allocate(parent->healer, gfid);
    if (!heal)
        return -ENOMEM;

    heal->settings = parent->settings;
    if (heal->healer->ops->job_init)
        heal->healer->ops->job_init(heal, parent);
    memcpy(heal->connection, parent->connection, sizeof(heal->connection));
    heal->up = parent->up;
    heal->local = parent->local;
    heal->mortar = parent->mortar;
    heal->origin = parent->origin;
    *ret_heal = heal;
    return 0;
}

void heal_start(struct heal *heal, struct fanout *fan, unsigned brick, enum fop op,
                const void *args)
{
    assert(brick < fan->count);
    fan->leg[brick].call = heal->call;
    fan->leg[brick].call.connection = heal->connection[brick];
    if (heal->connection[brick]) /* otherwise the leg keeps its -ENOTCONN */
        fanout_start(fan, brick, heal->xl->children[brick], op, args);
}

static int legs_wait(struct fanout *fan, brick_set set)
{
    fanout_wait(fan);
    for_each_brick(i, set) {
        int ret = fan->leg[i].ret;
        if (ret < 0)
            return ret == -EIO ? -EREMOTEIO : ret; /* to our callers, -EIO means split-brain */
    }
    return 0;
}

int heal_wait(struct heal *heal, brick_set set)
{
    return legs_wait(heal->fan, set);
}

int heal_call_with(struct heal *heal, struct fanout *fan, brick_set set, enum fop op,
                   const void *args)
{
    for_each_brick(i, set)
        heal_start(heal, fan, i, op, args);
    return legs_wait(fan, set);
}

int heal_call(struct heal *heal, brick_set set, enum fop op, const void *args)
{
    return heal_call_with(heal, heal->fan, set, op, args);
}

/* --- locks ------------------------------------------------------------------------------------ */

static void lock_release(struct heal_lock *lock);

/* A hung disk keeps the lock of a client that has long gone on without it. The other bricks must
 * not stay locked meanwhile. */
static int lock_call(struct heal_lock *lock, brick_set set, enum lock_step step, enum fop op,
                     const void *args)
{
    struct heal *heal = lock->heal;

    for_each_brick(i, set)
        heal_start(heal, heal->fan, i, op, args);
    if (step == STEP_WAIT && lock->held &&
        fanout_wait_until(heal->fan, env_now_ns() + NS_PER_S) < 0)
        lock_release(lock);
    return heal_wait(heal, set);
}

#define lock_send(lock, set, step, op, name, ...)                                                  \
    lock_call(lock, set, step, op, &(struct name##_args){ __VA_ARGS__ })

static int lock_request(struct heal_lock *lock, brick_set set, enum lock_step step)
{
    static const char *const suffixes[] = { "", ":self-heal", ":placement" };
    static const uint32_t name_commands[] = { ENTRY_CMD_TRY, ENTRY_CMD_WAIT, ENTRY_CMD_UNLOCK };
    struct heal *heal = lock->heal;
    char domain[DOMAIN_SIZE], gfid[UUID_TEXT_SIZE];

    snprintf(domain, sizeof(domain), "%s%s", heal->xl->name, suffixes[lock->domain]);
    if (lock->domain == DOMAIN_PLACEMENT) /* on the root, as the inode itself may be missing */
        return lock_send(lock, set, step, FOP_ENTRYLK, entrylk, .inode = heal->healer->root,
                         .cmd = name_commands[step], .type = RANGE_WRITE,
                         .name = gfid_format(&heal->inode->gfid, gfid), .domain = domain);
    if (lock->is_entry)
        return lock_send(lock, set, step, FOP_ENTRYLK, entrylk, .inode = heal->inode,
                         .cmd = name_commands[step], .type = RANGE_WRITE,
                         .name = lock->name ? lock->name : "", .domain = domain);
    const struct lock range = {
        .type = step == STEP_UNLOCK ? RANGE_UNLOCK : RANGE_WRITE,
        .start = lock->start,
        .len = lock->length,
        .owner = heal->call.owner,
    };
    return lock_send(lock, set, step, FOP_INODELK, inodelk, .inode = heal->inode,
                     .cmd = step == STEP_WAIT ? LOCK_CMD_WAIT : LOCK_CMD_TRY, .type = range.type,
                     .lock = range, .domain = domain);
}

static int lock_take(struct heal_lock *lock, brick_set set, enum lock_step step)
{
    int ret = lock_request(lock, set, step);

    for_each_brick(i, set)
        lock->held |= lock->heal->fan->leg[i].ret >= 0 ? BRICK_BIT(i) : 0;
    return ret;
}

static void lock_release(struct heal_lock *lock)
{
    if (lock->held) /* a brick that is out of reach releases the lock itself */
        (void)lock_request(lock, lock->held, STEP_UNLOCK);
    lock->held = 0;
}

/* In the order that clients use, to avoid deadlock. 1: it has given up the earlier ones. */
static int locks_await(struct heal_lock *lock, brick_set set)
{
    lock_release(lock);
    for_each_brick(i, set) {
        const brick_set earlier = lock->held;
        const int ret = lock_take(lock, BRICK_BIT(i), STEP_WAIT);
        if (ret < 0 || !bricks_within(earlier, lock->held))
            return ret < 0 ? ret : 1;
    }
    return 0;
}

/* Every healer, GlusterFS's too, begins with the first brick that it reaches, so that one of them
 * wins. Healers that reach different bricks meet on a majority. */
static int healer_lock_take(struct heal_lock *lock)
{
    const struct heal *heal = lock->heal;
    const brick_set first = BRICK_BIT(bricks_first(heal->up));
    brick_set others = 0;

    for_each_brick(i, heal->healer->ops->heals_partially ? heal->up & ~first : 0)
        if (heal->settings.count > 2 && 2 * bricks_count(first | others) <= heal->settings.count)
            others |= BRICK_BIT(i);
    const int ret = lock_take(lock, first, STEP_TRY);
    return ret < 0 || !others ? ret : lock_take(lock, others, STEP_TRY);
}

static int lock_acquire(struct heal_lock *lock)
{
    brick_set set = lock->heal->up;

    assert(lock->held == 0);
    if (set == 0)
        return -ENOTCONN;
    if (lock->domain == DOMAIN_HEALER)
        return healer_lock_take(lock);
    int ret = lock_take(lock, set, STEP_TRY);
    if (ret != -EAGAIN)
        return ret;
    do
        ret = locks_await(lock, set);
    while (ret > 0);
    return ret;
}

int heal_lock(struct heal_lock *lock)
{
    int ret = 0;

    for (; lock && ret == 0; lock = lock->with)
        ret = lock_acquire(lock);
    return ret;
}

int heal_try_lock(struct heal_lock *lock, brick_set set)
{
    assert(lock->held == 0 && !lock->with);
    return lock_take(lock, set, STEP_TRY);
}

void heal_unlock(struct heal_lock *lock)
{
    for (; lock; lock = lock->with)
        lock_release(lock);
}

/* --- listings and paths ----------------------------------------------------------------------- */

int heal_list(struct heal *heal, unsigned brick, uint64_t *offset, struct dirents *page)
{
    dirents_fini(page);
    *page = (struct dirents){ 0 };
    if (heal_must_yield(heal))
        return -ECANCELED;
    int ret = heal_send(heal, BRICK_BIT(brick), FOP_READDIR, readdir, .fd = heal->fd,
                        .offset = *offset, .size = PAGE_BYTES);
    if (ret < 0)
        return ret;

    const struct dirents *listed = &heal_reply(heal, brick)->readdir.entries;
    for (const struct dirent_entry *entry = listed->first; entry && ret == 0; entry = entry->next) {
        *offset = entry->off;
        if (strcmp(entry->name, ".") != 0 && strcmp(entry->name, "..") != 0 &&
            !heal_name_is_private(heal, entry->name))
            ret = dirents_add(page, entry->name, entry->ino, entry->off, entry->type, NULL, NULL);
    }
    return ret < 0 ? ret : listed->count > 0;
}

int heal_open_index(struct heal *heal, unsigned brick, const char *key, struct heal **ret_index)
{
    AUTO(heal) index = NULL;
    gfid_t gfid;
    int ret = heal_send(heal, BRICK_BIT(brick), FOP_GETXATTR, getxattr, .inode = heal->healer->root,
                        .name = key);

    if (ret == 0)
        ret = dict_get_gfid(heal_reply(heal, brick)->getxattr.dict, key, &gfid);
    if (ret == 0)
        ret = heal_fork(heal, &gfid, &index);
    if (ret == 0 && !(heal->mortar & BRICK_BIT(brick))) /* GlusterFS must have seen a lookup */
        ret = heal_send(index, BRICK_BIT(brick), FOP_LOOKUP, lookup, .inode = index->inode,
                        .name = "");
    if (ret == 0)
        *ret_index = TAKE(index);
    return ret;
}

char *heal_path(struct heal *heal, unsigned brick)
{
    /* GlusterFS answers the first key from memory only, and the second with all hard links. */
    static const char *const keys[] = { GFID_PATH_XATTR, "glusterfs.gfidtopath" };

    if (gfid_is_root(&heal->inode->gfid))
        return strdup("/");
    for (unsigned i = 0; i < ARRAY_SIZE(keys); i++) {
        if (heal_send(heal, BRICK_BIT(brick), FOP_GETXATTR, getxattr, .inode = heal->inode,
                      .name = keys[i]) < 0)
            continue;
        const struct dict_value *value = dict_get(heal_reply(heal, brick)->getxattr.dict, keys[i]);
        const char *path = value ? value->data : NULL;
        if (!path || path[0] != '/')
            continue;
        const char *next = i > 0 ? strstr(path, ":/") : NULL;
        size_t bytes = next ? (size_t)(next - path) : strlen(path);
        return strndup(path, bytes - (bytes > 1 && path[bytes - 1] == '/'));
    }
    return NULL;
}

int heal_find(struct heal *heal, unsigned brick, const gfid_t *parent, const char *name,
              gfid_t *ret_gfid)
{
    AUTO(inode) dir = inode_get(heal->xl->graph->inodes, parent);
    if (!dir)
        return -ENOMEM;

    int ret = heal_send(heal, BRICK_BIT(brick), FOP_LOOKUP, lookup, .parent = dir, .name = name);
    if (ret == 0)
        *ret_gfid = heal_reply(heal, brick)->lookup.stat.gfid;
    return ret;
}

int heal_walk(struct heal *heal, unsigned brick, const char *path, size_t bytes, gfid_t *ret_gfid)
{
    AUTO_FREE char *copy = strndup(path, bytes);
    char *rest = subdir_walk_begin(heal->xl, copy, ret_gfid);
    int ret = rest ? 0 : copy ? -EXDEV : -ENOMEM;

    while (ret == 0 && rest) {
        const char *name = strsep(&rest, "/");
        if (*name)
            ret = heal_find(heal, brick, ret_gfid, name, ret_gfid);
    }
    return ret;
}

/* --- inspection ------------------------------------------------------------------------------- */

static struct dict *lookup_request(const struct heal *heal, bool is_named)
{
    static const char *const keys[] = { "list-xattr", "glusterfs.inodelk-count",
                                        "glusterfs.entrylk-count", RETENTION_LEFT_KEY };
    AUTO(dict) xdata = is_named ? gfid_request() : dict_new();
    int ret = xdata ? 0 : -ENOMEM;

    for (unsigned i = 0; i < ARRAY_SIZE(keys) && ret == 0 && !is_named; i++)
        ret = dict_set_uint(xdata, keys[i], 1);
    /* Other translators' locks may be held for ever, and explain no mark. */
    if (ret == 0 && !is_named)
        ret = dict_set_str(xdata, COUNTED_DOMAINS_KEY, heal->xl->name);
    if (ret == 0 && heal->nameless)
        ret = dict_set_int(xdata, UNLINKED_KEY, 1);
    if (ret == 0 && is_named)
        ret = dict_set_uint(xdata, LINKTO_XATTR, MIGRATION_NAME_SIZE);
    return ret < 0 ? NULL : heal->healer->ops->request_marks(heal, xdata);
}

int heal_inspect(struct heal *heal, const char *name)
{
    AUTO(dict) xdata = lookup_request(heal, name != NULL);
    const struct lookup_args args = {
        .inode = name ? NULL : heal->inode,
        .parent = name ? heal->inode : NULL,
        .name = name ? name : "",
        .xdata = xdata,
    };
    int ret = 0;

    if (!xdata)
        return -ENOMEM;
    for_each_brick(i, heal->up)
        heal_start(heal, heal->lookups, i, FOP_LOOKUP, &args);
    fanout_wait(heal->lookups);
    heal->present = 0;
    for_each_brick(i, heal->up) {
        int result = heal->lookups->leg[i].ret;
        if (result >= 0) {
            heal->present |= BRICK_BIT(i);
        } else if (result != -ENOENT && (name || result != -ESTALE)) {
            ret = result == -EIO ? -EREMOTEIO : result;
        }
    }
    heal->healer->ops->read_marks(heal);
    return ret;
}

int heal_inspect_nameless(struct heal *heal)
{
    AUTO(dict) xdata = dict_new();

    assert(!heal->present && !heal->nameless);
    if (!heal->up || (heal->up & ~heal->mortar))
        return 0;
    if (!xdata || dict_set_int(xdata, OPEN_AGAIN_KEY, 1) < 0 ||
        !(heal->nameless = fd_new(heal->inode, O_RDONLY, PID_SELF_HEAL)))
        return -ENOMEM;
    int ret = heal_send(heal, heal->up, FOP_OPEN, open, .inode = heal->inode, .flags = O_RDONLY,
                        .fd = heal->nameless, .xdata = xdata);
    if (ret == 0)
        return heal_inspect(heal, NULL);
    /* Bricks also keep deleted symlinks and special files for a while, which nobody has open. */
    if (error_is_absent(ret) || ret == -ELOOP || ret == -ENXIO)
        ret = heal_inspect(heal, NULL);
    if (ret == 0 && heal->present)
        ret = heal->healer->ops->abandon_nameless(heal);
    fd_unref(TAKE(heal->nameless));
    if (ret < 0)
        return ret;
    return heal->present ? heal_inspect(heal, NULL) : 0;
}

int heal_inspect_all(struct heal *heal)
{
    int ret = heal_inspect(heal, NULL);

    if (ret == 0 && heal->up != heal->settings.all && !heal->is_partial)
        return -ENOTCONN;
    return ret == 0 && heal->present != heal->up ? -ENOENT : ret;
}

int64_t heal_lock_count(const struct heal *heal, unsigned brick)
{
    static const char *const keys[] = { "glusterfs.inodelk-count", "glusterfs.entrylk-count" };
    int64_t total = 0, locks;

    for (unsigned k = 0; k < ARRAY_SIZE(keys); k++)
        if (dict_get_int(heal_xattrs(heal, brick), keys[k], &locks) == 0 && locks > 0)
            total += MIN(locks, INT32_MAX);
    return total;
}

brick_set heal_locked_bricks(const struct heal *heal)
{
    brick_set locked = 0;

    for_each_brick(i, heal->present)
        locked |= heal_lock_count(heal, i) > 0 ? BRICK_BIT(i) : 0;
    return locked;
}

bool heal_must_yield(const struct heal *heal)
{
    const struct graph *graph = heal->xl->graph;

    return heal->healer->is_stopping || graph->is_ending || gate_is_shut(graph);
}
