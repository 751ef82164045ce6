/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The configuration of a pool of servers: volumes with their bricks and options, options of the
 * pool. What is published is never changed; a change makes a copy, which takes its place (pool.h).
 *
 *     AUTO(config) config = pool_get(pool);               // a reference, free to read
 *     const struct volume *volume = config_volume(config, "test");
 *
 *     AUTO(volume) next = volume_copy(volume);
 *     ret = volume_set_option(next, "performance.write-behind", "off");
 *     AUTO(config) changed = config_copy(config);
 *     ret = config_put_volume(changed, TAKE(next));
 *     ret = pool_commit(pool, changed);                   // -ESTALE: somebody was first
 */
#pragma once

#include <jansson.h>
#include <stdatomic.h>

#include "core/option.h"
#include "core/uuid.h"
#include "mgmt/config/members.h"

enum volume_type { VOLUME_DISTRIBUTE = 0, VOLUME_REPLICATE = 2, VOLUME_DISPERSE = 4 };
enum volume_status { VOLUME_CREATED, VOLUME_STARTED, VOLUME_STOPPED };
enum volume_transport { TRANSPORT_TCP, TRANSPORT_RDMA, TRANSPORT_TCP_RDMA };

enum {
    OP_VERSION_MAX = 100000,
    OP_VERSION_READ_MAX = 110000, /* GlusterFS 11's: its pools are taken over, and keep it */
    VOLUME_NAME_MAX = 256,
    VOLUMES_MAX = 4096,
    BRICKS_MAX = 4096, /* of a volume */
    STORE_KEY_SIZE = 1024, /* of a line */
};

struct brick {
    char *host, *path;    /* as given at create */
    gfid_t node;          /* the server that has it */
    char *id;             /* "test-client-0": baked into what is on disk, never given twice */
    char *mount_dir;      /* below the mount point of its file system; NULL: unknown */
    uint64_t fsid;        /* 0: unknown */
    bool is_decommissioned;
    bool is_out;          /* reset-brick: its process ends, though its volume is started */
};

struct volume {
    _Atomic unsigned refs;
    /* Of the latest change, counted by the pool; what store files call version. A copy keeps it:
     * it says on what the change is based. 0: the volume is new. */
    uint64_t version;
    char *name;
    gfid_t id;
    enum volume_type type;
    enum volume_status status;
    enum volume_transport transport;
    char *username, *password;             /* of the pool's own clients */
    unsigned replica, arbiter, thin_arbiter; /* replica 1 where there is none */
    unsigned disperse, redundancy;         /* 0 where there is none */
    struct option_set options;             /* set latest first, as `volume info` lists them */
    struct brick *bricks;
    unsigned brick_count;
    struct option_set others;              /* lines of a store file that this version only keeps */
};

struct config {
    _Atomic unsigned refs;
    uint64_t index;             /* of the change that made it */
    gfid_t node;                /* this server */
    unsigned op_version;
    struct option_set options;  /* of the pool (`volume set all`) */
    uint64_t options_version;
    struct volume **volumes;    /* by name, in byte order; references */
    unsigned volume_count;
    struct members members;
};

/* --- volumes ---------------------------------------------------------------------------------- */
struct volume *volume_new(const char *name) nowait; /* NULL: no memory */
struct volume *volume_copy(const struct volume *volume) nowait;
struct volume *volume_ref(const struct volume *volume) nowait;
void volume_unref(struct volume *volume) nowait; /* NULL is fine */
AUTO_DEFINE(volume, volume_unref)
/* Bricks in a set whose members hold the same data, or parts of it; 1 without sets. */
unsigned volume_set_size(const struct volume *volume) nowait;
/* Whether that server has a brick of the set. */
bool volume_set_is_on(const struct volume *volume, unsigned set, const gfid_t *node) nowait;
const char *volume_option(const struct volume *volume, const char *key) nowait; /* NULL: unset */
/* A new key comes first, one that is there keeps its place. -ENOMEM. */
must_check int volume_set_option(struct volume *volume, const char *key, const char *value) nowait;
void volume_drop_option(struct volume *volume, const char *key) nowait;
/* At the end; host and path are copied, the rest is to be filled in. NULL: no memory. */
struct brick *volume_add_brick(struct volume *volume, const char *host, const char *path) nowait;
/* Also drops what `others` keeps of it. Later bricks move up. */
void volume_drop_brick(struct volume *volume, unsigned index) nowait;
/* The index of HOST:/path, or -ENOENT. */
int volume_find_brick(const struct volume *volume, const char *name) nowait;
/* Whether its process has to run. */
static inline bool brick_is_wanted(const struct volume *volume, unsigned index)
{
    return volume->status == VOLUME_STARTED && !volume->bricks[index].is_out;
}
/* Path without its first slash, others as dashes: names of files, logs, volfiles. */
void brick_dashes(const struct brick *brick, char *text, size_t size) nowait;

/* All of it. volume_of_json: hostile input; -EBADMSG, -ENOMEM. */
json_t *volume_to_json(const struct volume *volume) nowait;
must_check int volume_of_json(const json_t *json, struct volume **ret_volume) nowait;

/* --- the whole -------------------------------------------------------------------------------- */
struct config *config_new(void) nowait;
struct config *config_copy(const struct config *config) nowait; /* shares the volumes */
struct config *config_ref(const struct config *config) nowait;
void config_unref(struct config *config) nowait;
AUTO_DEFINE(config, config_unref)
static inline bool config_is_alone(const struct config *config)
{
    return config->members.count == 0 ||
           (config->members.count == 1 && gfid_equal(&config->members.list[0].node, &config->node));
}
const struct volume *config_volume(const struct config *config, const char *name) nowait;
/* On a copy: takes volume's reference in place of the one of its name. -ENOMEM: and drops it. */
must_check int config_put_volume(struct config *config, struct volume *volume) nowait;
void config_drop_volume(struct config *config, const char *name) nowait;
json_t *config_to_json(const struct config *config) nowait; /* without node */
must_check int config_of_json(const json_t *json, struct config **ret_config) nowait;
