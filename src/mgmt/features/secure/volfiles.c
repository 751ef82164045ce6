/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a secured pool adds to the volfiles that it serves. */
#include <errno.h>
#include <stdio.h>

#include "graph/volfile.h"
#include "mgmt/config/records/served.h"
#include "mgmt/features/secure/records.h"
#include "mgmt/volgen/browse.h"
#include "mgmt/volgen/volgen.h"

struct edit {
    const struct config *config;
    const struct volume *volume; /* or NULL */
    const char *own_key;
    enum pool_state state;
    bool is_over_tls;
};

static const struct volume *volume_named(const struct config *config, const char *id)
{
    AUTO_FREE char *name = strndup(id, strcspn(id, "."));

    return name ? config_volume(config, name) : NULL;
}

const struct volume *secure_volume_of(const struct config *config, const char *volfile_id)
{
    const char *start = volfile_id + (volfile_id[0] == '/');
    AUTO_FREE char *id = strndup(start, strcspn(start, (char[]){ MORTAR_SUFFIX[0], '\0' }));
    const struct volume *volume = id ? volume_named(config, id) : NULL;
    AUTO_FREE char *served_id = NULL;

    if (volume || !id)
        return volume;
    AUTO(config) served = served_config_for(config, id, &served_id);
    volume = served ? volume_named(served, served_id) : NULL;
    return volume ? config_volume(config, volume_origin_name(volume)) : NULL;
}

static int key_put(struct option_set *options, const char *key, const char *grants)
{
    char name[sizeof(POOL_KEY_PREFIX) + TLS_FINGERPRINT_SIZE];

    snprintf(name, sizeof(name), POOL_KEY_PREFIX "%s", key);
    return *key && grants ? option_set_put(options, name, grants) : 0;
}

static int server_edit(const struct edit *edit, struct option_set *options)
{
    const struct config *config = edit->config;
    int ret = option_set_put(options, POOL_STATE_OPTION, pool_state_name(edit->state));

    if (edit->state == POOL_OFF)
        return ret;
    for_each_client(client, config)
        if (ret == 0 && edit->volume && !client_is_suspended(config, client.key, edit->volume))
            ret = key_put(options, client.key, client_grants(config, client.name, edit->volume));
    for (unsigned i = 0; i < config->members.count && ret == 0; i++)
        ret = key_put(options, config->members.list[i].key, POOL_KEY_SERVER);
    return ret ?: key_put(options, edit->own_key, POOL_KEY_SERVER);
}

/* A brick keeps a client in its directory by the recorded names of files. */
static int storage_edit(const struct edit *edit, struct option_set *options)
{
    if (!edit->volume || !option_set_get(options, "gfid2path"))
        return 0;
    for_each_client(client, edit->config) {
        const char *list = client_grants(edit->config, client.name, edit->volume);
        for (struct grant grant; grant_next(&list, &grant);)
            if (strcmp(grant.directory, "/") != 0)
                return option_set_put(options, "gfid2path", "on");
    }
    return 0;
}

/* It runs outside the pool, and has no key. */
static bool is_thin_arbiter(const struct volfile_volume *layer)
{
    const char *dash = strrchr(layer->name, '-');

    return dash && dash - layer->name > 3 && strncmp(dash - 3, "-ta", 3) == 0;
}

static int client_edit(const struct edit *edit, struct option_set *options)
{
    const bool is_rdma = strcmp(option_set_get(options, "transport-type") ?: "", "rdma") == 0;

    return option_set_put(options, AUTHORITY_OPTION, authority_id(edit->config) ?: "none")
               ?: option_set_put(options, TLS_ENABLED_OPTION,
                                 edit->is_over_tls && !is_rdma ? "on" : "off");
}

/* The graphs of snapshots take the connection's options again when this number changes. */
static int snapshots_edit(const struct edit *edit, struct option_set *options)
{
    char version[32];

    snprintf(version, sizeof(version), "%llu",
             strtoull(option_set_get(options, "version") ?: "0", NULL, 10) +
                 (edit->state == POOL_OFF ? 0 : 1ULL << 30));
    return option_set_put(options, "version", version);
}

static int text_edit(const struct edit *edit, const char *text, char **ret_text)
{
    AUTO(volfile) volfile = NULL;
    char error[VOLFILE_ERROR_SIZE];
    int ret = volfile_parse(text, strlen(text), error, &volfile);

    for (unsigned i = 0; ret == 0 && i < volfile->count; i++) {
        struct volfile_volume *layer = &volfile->volumes[i];
        if (strcmp(layer->type, "protocol/server") == 0)
            ret = server_edit(edit, &layer->options);
        else if (strcmp(layer->type, "storage/posix") == 0)
            ret = storage_edit(edit, &layer->options);
        else if (strcmp(layer->type, "features/snapshots") == 0)
            ret = snapshots_edit(edit, &layer->options);
        else if (strcmp(layer->type, "protocol/client") == 0 && edit->state != POOL_OFF &&
                 !is_thin_arbiter(layer))
            ret = client_edit(edit, &layer->options);
    }
    return ret ?: (*ret_text = volfile_format(volfile)) ? 0 : -ENOMEM;
}

/* The trash of a client depends on whether its root is squashed. */
static struct config *config_for(const struct edit *edit, const char *grants)
{
    for (struct grant grant; edit->state != POOL_OFF && grant_next(&grants, &grant);) {
        if (!grant.squashes_root)
            continue;
        AUTO(config) config = config_copy(edit->config);
        struct volume *volume = config ? volume_copy(edit->volume) : NULL;
        if (!volume || config_put_volume(config, volume) < 0 ||
            volume_set_option(volume, "server.root-squash", "on") < 0)
            return NULL;
        return TAKE(config);
    }
    return config_ref(edit->config);
}

int secure_volgen(struct glusterd *glusterd, const struct config *config, const char *volfile_id,
                  bool is_trusted, const char *key, char **ret_text)
{
    AUTO_FREE char *text = NULL;
    struct client_record client;

    if (secure_state(config) == POOL_OPEN)
        return volgen_by_id(config, volfile_id, is_trusted, ret_text);
    const struct volume *volume = secure_volume_of(config, volfile_id);
    const bool is_client = key && volume && !is_trusted && client_by_key(config, key, &client);
    const char *grants = is_client ? client_grants(config, client.name, volume) : NULL;
    const struct edit edit = { config, volume, pool_key(glusterd->pool), secure_state(config),
                               .is_over_tls = key && (!is_client || grants) };
    AUTO(config) own = config_for(&edit, grants);
    const int ret = own ? volgen_by_id(own, volfile_id, is_trusted, &text) : -ENOMEM;
    return ret < 0 ? ret : text_edit(&edit, text, ret_text);
}
