/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "commands_doubles.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/env_rdma.h"
#include "mgmt/command/dispatch.h"
#include "mgmt/volgen/volgen.h"

struct doubles doubles;

int env_rdma_check(void)
{
    return -ENODEV;
}

struct glusterd *doubles_begin(const char *base, const char *work_dir)
{
    struct glusterd *glusterd = &doubles.glusterd;

    memset(&doubles, 0, sizeof(doubles));
    doubles.now = config_new();
    gfid_generate(&doubles.now->node);
    glusterd->paths.work_dir = strdup(work_dir);
    glusterd->paths.log_dir = strdup(base);
    glusterd->paths.run_dir = strdup(base);
    glusterd->paths.base_port = 49152;
    fmutex_init(&glusterd->changing);
    fmutex_init(&glusterd->hooking);
    return glusterd;
}

void doubles_end(void)
{
    config_unref(doubles.now);
    free(doubles.glusterd.paths.work_dir);
    free(doubles.glusterd.paths.log_dir);
    free(doubles.glusterd.paths.run_dir);
    fmutex_fini(&doubles.glusterd.changing);
    fmutex_lock(&doubles.glusterd.hooking); /* the last script has ended */
    fmutex_unlock(&doubles.glusterd.hooking);
    fmutex_fini(&doubles.glusterd.hooking);
}

json_t *command(const char *name, json_t *request)
{
    const struct command *row = glusterd_commands();

    while (row->name && strcmp(row->name, name) != 0)
        row++;
    assert(row->name);
    json_object_set_new(request, "command", json_string(name));
    json_t *reply = row->run(request, &doubles.glusterd);
    json_decref(request);
    return reply;
}

/* --- the pool --------------------------------------------------------------------------------- */

struct config *pool_get(struct pool *pool)
{
    (void)pool;
    return config_ref(doubles.now);
}

int pool_commit(struct pool *pool, struct config *next)
{
    int ret = doubles.commit_ret;

    (void)pool;
    doubles.commit_ret = 0;
    if (doubles.at_commit)
        doubles.at_commit();
    if (ret < 0)
        return ret;
    struct config *now = config_copy(next);
    config_unref(doubles.now);
    doubles.now = now;
    doubles.now->index++;
    doubles.commits++;
    return 0;
}

/* Nobody changes the files here: tests/mgmt/commands.py does. */
bool pool_files_hold(struct pool *pool)
{
    (void)pool;
    return true;
}

int pool_files_read(struct pool *pool, struct config **ret_config, char error[POOL_ERROR_SIZE])
{
    *ret_config = pool_get(pool);
    error[0] = '\0';
    return 0;
}

int pool_files_write(struct pool *pool)
{
    (void)pool;
    return 0;
}

struct config *pool_replaced(struct pool *pool)
{
    (void)pool;
    return NULL;
}

bool host_is_local(const struct paths *paths, const char *host)
{
    (void)paths;
    return !doubles.is_alone && (strcmp(host, "h1") == 0 || strcmp(host, "localhost") == 0);
}

/* --- bricks ----------------------------------------------------------------------------------- */

int bricks_wait(struct bricks *bricks, const struct volume *volume, uint64_t until_ns,
                char error[BRICKS_ERROR_SIZE])
{
    (void)bricks, (void)until_ns;
    if (volume->status != VOLUME_STARTED)
        return 0;
    if (doubles.at_wait)
        doubles.at_wait();
    if (doubles.wait_ret == 0)
        return 0;
    snprintf(error, BRICKS_ERROR_SIZE, "%s", doubles.wait_error ? doubles.wait_error : "");
    return doubles.wait_ret;
}

void bricks_kick(struct bricks *bricks, const struct volume *volume)
{
    (void)bricks, (void)volume;
    doubles.kicked++;
}

void bricks_restart(struct bricks *bricks, const struct volume *volume)
{
    (void)bricks, (void)volume;
}

void bricks_state(struct bricks *bricks, const struct volume *volume, unsigned index,
                  struct brick_state *ret_state)
{
    (void)bricks, (void)volume;
    *ret_state = (struct brick_state){ .is_local = true,
                                       .is_online = !doubles.is_down,
                                       .port = doubles.is_down ? 0 : (uint16_t)(50000 + index),
                                       .pid = doubles.is_down ? -1 : 4711 };
}

int bricks_ask(struct bricks *bricks, const struct volume *volume, unsigned index,
               const json_t *request, uint64_t until_ns, json_t **ret_reply)
{
    (void)bricks, (void)volume, (void)index, (void)until_ns;
    assert(json_is_object(request) && !json_object_get(request, "line"));
    doubles.asked++;
    if (doubles.is_down)
        return -ENOTCONN;
    *ret_reply = doubles.answer ? json_loads(doubles.answer, 0, NULL) : command_ok();
    return 0;
}

int bricks_port(struct bricks *bricks, const char *path, uint16_t *ret_port)
{
    (void)bricks;
    *ret_port = 50000;
    return strcmp(path, "/known") == 0 ? 0 : -ENOENT;
}

/* --- volume files ----------------------------------------------------------------------------- */

static int text_make(const struct volume *volume, char **ret_text)
{
    char *text = strdup("volume x\n    type debug/sink\n    option a b\nend-volume\n");

    if (volume_option(volume, "user.breaks-files") && text)
        strcpy(text, "volume");
    *ret_text = text;
    return text ? 0 : -ENOMEM;
}

int volgen_client(const struct config *config, const struct volume *volume, bool trusted,
                  char **ret_text)
{
    (void)config, (void)trusted;
    return text_make(volume, ret_text);
}

int volgen_brick(const struct config *config, const struct volume *volume, unsigned brick,
                 char **ret_text)
{
    (void)config, (void)brick;
    return text_make(volume, ret_text);
}

int volgen_files(const struct config *config, const struct volume *volume,
                 int (*put)(const char *name, const char *text, void *arg), void *arg)
{
    (void)config, (void)volume, (void)put, (void)arg;
    return 0;
}

int volgen_by_id(const struct config *config, const char *id, bool trusted, char **ret_text)
{
    const struct volume *volume = config_volume(config, id);

    assert(!trusted);
    return volume ? text_make(volume, ret_text) : -ENOENT;
}

/* --- options ---------------------------------------------------------------------------------- */

static const struct option any = { .type = OPT_ANY };
static const struct volume_option options[] = {
    { .key = "performance.cache-size", .type = &any,
      .fallback = "32MB",
      .is_listed = true,
      .is_documented = true },
    { .key = "nfs.disable", .type = &any, .fallback = "on" },
    { .key = "nfs.port", .type = &any, .is_everywhere = true },
    { .key = "transport.address-family", .type = &any },
    { .key = "storage.fips-mode-rchecksum", .type = &any },
    { .key = "storage.max-hardlinks", .type = &any, .fallback = "100" },
    { .key = "diagnostics.latency-measurement", .type = &any },
    { .key = "diagnostics.count-fop-hits", .type = &any },
    { .key = "geo-replication.indexing", .type = &any, .is_kept = true },
    { .key = "features.quota", .type = &any, .is_kept = true },
    { .key = "server.allow-insecure", .type = &any },
    { .key = "client.bind-insecure", .type = &any },
    { .key = "auth.allow", .type = &any },
    { .key = "auth.any-user", .type = &any },
    { .key = "cluster.op-version", .type = &any, .is_of_pool = true },
    { .key = "cluster.max-op-version", .type = &any, .is_of_pool = true },
    { .key = "cluster.server-quorum-ratio", .type = &any, .fallback = "51", .is_of_pool = true },
};

const struct volume_option *volume_option_at(unsigned index)
{
    return index < ARRAY_SIZE(options) ? &options[index] : NULL;
}

const struct volume_option *volume_option_find(const char *key)
{
    for (unsigned i = 0; i < ARRAY_SIZE(options); i++)
        if (strcmp(options[i].key, key) == 0 || strcmp(strchr(options[i].key, '.') + 1, key) == 0)
            return &options[i];
    return NULL;
}

int volume_option_check(const struct config *config, const struct volume *volume, const char *key,
                        const char *value, char error[VOLUME_OPTION_ERROR_SIZE])
{
    const struct volume_option *option = volume_option_find(key);

    (void)config;
    error[0] = '\0';
    if (!option && (!volume || strncmp(key, "user.", 5) != 0))
        snprintf(error, VOLUME_OPTION_ERROR_SIZE, "option : %.100s does not exist", key);
    else if (option && option->is_of_pool != !volume)
        snprintf(error, VOLUME_OPTION_ERROR_SIZE, "Not a valid option for %s",
                 volume ? "single volume" : "all volumes");
    else if (strcmp(value, "bad") == 0)
        snprintf(error, VOLUME_OPTION_ERROR_SIZE, "'bad' is bad");
    else if (strcmp(key, "transport.address-family") == 0 && volume->status == VOLUME_STARTED &&
             strcmp(value, volume_option(volume, key)) != 0)
        snprintf(error, VOLUME_OPTION_ERROR_SIZE, "it is started");
    else if (strcmp(key, "client.bind-insecure") == 0 && strcmp(value, "on") == 0 &&
             volume_option(volume, "server.allow-insecure"))
        snprintf(error, VOLUME_OPTION_ERROR_SIZE, "bricks take only low ports");
    if (!error[0] && strcmp(value, "useless") == 0) {
        snprintf(error, VOLUME_OPTION_ERROR_SIZE, "%s is not in this version", key);
        return -EOPNOTSUPP;
    }
    return error[0] ? -EINVAL : 0;
}

const char *volume_option_no_effect(const struct config *config, const struct volume *volume,
                                    const char *key, char text[VOLUME_OPTION_REASON_SIZE])
{
    (void)config, (void)volume, (void)key, (void)text;
    return NULL;
}

void volume_option_hint(const char *key, char *text, size_t size)
{
    (void)key;
    snprintf(text, size, "cache-size");
}

const char *volume_option_value(const struct config *config, const struct volume *volume,
                                const struct volume_option *option, bool *ret_is_default)
{
    const char *value = option_set_get(&config->options, option->key);

    if (!value && volume)
        value = volume_option(volume, option->key);
    *ret_is_default = !value;
    return value ? value : option->fallback;
}
