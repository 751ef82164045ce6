/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/volgen/nfs_service.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/log.h"
#include "mgmt/config/records/access.h"
#include "mgmt/config/records/trash.h"
#include "mgmt/config/volume_login.h"
#include "mgmt/config/volume_option.h"
#include "mgmt/volgen/volgen.h"
#include "mgmt/volgen/volgen_graph.h"

enum {
    DEFAULT_PORT = 2049
};

static bool is_on(const struct volume *volume, const char *key, bool fallback)
{
    const char *text = volume_option(volume, key);
    bool value;

    return text && option_parse_bool(text, &value) == 0 ? value : fallback;
}

bool nfs_service_is_enabled(const struct volume *volume)
{
    return !is_on(volume, "nfs.disable", true);
}

static bool is_exported(const struct volume *volume)
{
    return volume->status != VOLUME_CREATED && nfs_service_is_enabled(volume);
}

bool nfs_service_is_wanted(const struct config *config, const struct volume *volume)
{
    (void)config;
    return volume->status == VOLUME_STARTED && is_exported(volume);
}

/* GlusterFS stores nfs.* options unchecked, and one bad value would stop the whole server. */
static bool is_valid(const struct volume_option *option, const char *value)
{
    char error[OPTION_ERROR_SIZE];
    return option_validate(option->type, option->key, value, error) == 0;
}

/* An option of the whole server comes from the first exported volume that sets it. */
static const char *server_value(const struct config *config, const struct volume_option *option)
{
    for (unsigned i = 0; i < config->volume_count; i++) {
        const char *value = volume_option(config->volumes[i], option->key);
        if (value && is_exported(config->volumes[i]) && is_valid(option, value))
            return value;
    }
    return NULL;
}

uint16_t nfs_service_port(const struct config *config, const struct volume *volume)
{
    const char *text = server_value(config, volume_option_find("nfs.port"));
    int64_t port;

    (void)volume;
    return text && option_parse_int(text, &port) == 0 ? (uint16_t)port : DEFAULT_PORT;
}

/* --- the volfile ------------------------------------------------------------------------------ */

/* The volume's name replaces the pattern's '*'. A NULL value is left out. */
static void put_for_volume(struct volgen *gen, const char *pattern, const char *value)
{
    int star = (int)strcspn(pattern, "*");
    AUTO_FREE char *key = volgen_format(gen, "%.*s%s%s", star, pattern, gen->volume->name,
                                        pattern + star + 1);

    if (key && value)
        volgen_put(gen, key, "%s", value);
}

static bool is_served(const struct volume_option *option)
{
    return strcmp(option->xlator, "nfs/server") == 0 && !option->refused_because &&
           !option->ignored_because;
}

/* To ignore an access rule would open the volume to clients that it should keep out. */
static void withhold(struct volgen *gen, const char *key)
{
    log_error("management", 0, "volume %s is not served over NFS: its value of %s is not supported",
              gen->volume->name, key);
    put_for_volume(gen, "nfs.*.disable", "on");
}

static void put_volume_options(struct volgen *gen)
{
    const struct volume *volume = gen->volume;
    const struct volume_option *option;
    char id[UUID_TEXT_SIZE];

    put_for_volume(gen, "nfs3.*.volume-id", gfid_format(&volume->id, id));
    put_for_volume(gen, "nfs3.*.handle-key", volume_handle_key(volume));
    put_for_volume(gen, "nfs3.*.root-squash", volume_option(volume, "server.root-squash"));
    put_for_volume(gen, "nfs3.*.all-squash", volume_option(volume, "server.all-squash"));
    put_for_volume(gen, "nfs3.*.anonuid", volume_option(volume, "server.anonuid"));
    put_for_volume(gen, "nfs3.*.anongid", volume_option(volume, "server.anongid"));
    put_for_volume(gen, "nfs.*.disable", volume->status == VOLUME_STARTED ? NULL : "on");
    AUTO_FREE char *clients = access_nfs_clients(gen->config, volume);
    if (!clients)
        gen->error = gen->error ?: -ENOMEM;
    if (!volume_option(volume, NFS_ALLOW_OPTION) && access_is_decided(volume)) {
        put_for_volume(gen, "rpc-auth.addr.*.allow", clients);
        put_for_volume(gen, "rpc-auth.addr.*.also-reject", volume_option(volume, REJECT_OPTION));
    }
    if (strcmp(volgen_value(gen, "transport.address-family"), "inet6") == 0)
        volgen_put(gen, "transport.address-family", "inet6");
    for (unsigned i = 0; (option = volume_option_at(i)); i++) {
        const char *value = volume_option(volume, option->key);
        if (!value || !is_served(option) || !strchr(option->option, '*'))
            continue;
        if (is_valid(option, value))
            put_for_volume(gen, option->option + 1, value);
        else
            withhold(gen, option->key);
    }
}

static void put_server_options(struct volgen *gen)
{
    const struct volume_option *option;

    for (unsigned i = 0; (option = volume_option_at(i)); i++) {
        if (!is_served(option) || option->option[0] == '!')
            continue;
        const char *value = server_value(gen->config, option);
        if (value)
            volgen_put(gen, option->option, "%s", value);
    }
    for (unsigned i = 0; i < gen->config->volume_count; i++) { /* no other volume overrides them */
        if (is_on(gen->config->volumes[i], "nfs.exports-auth-enable", false))
            volgen_put(gen, "nfs.exports-auth-enable", "on");
        if (is_on(gen->config->volumes[i], EXPORTS_SQUASH_OPTION, false))
            volgen_put(gen, EXPORTS_SQUASH_OPTION, "on");
    }
}

/* Appends the volume's client graph. Its top is named "/VOLUME", because "VOLUME" may be the name
 * of another volume's translator. */
static int add_client_graph(struct volgen *gen, const struct volume *volume)
{
    char error[VOLFILE_ERROR_SIZE];
    unsigned base = volgen_count(gen);
    AUTO_FREE char *text = NULL;
    AUTO(volfile) client = NULL;
    int ret = volgen_client_over(gen->config, volume, true, VOLGEN_DEFAULT, VOLGEN_OWN_CLIENT,
                                 &text);

    if (ret == 0)
        ret = volfile_parse(text, strlen(text), error, &client);
    for (unsigned i = 0; ret == 0 && i < client->count; i++) {
        const struct volfile_volume *from = &client->volumes[i];
        volgen_layer_over(gen, 0, from->child_count, from->type, "%s%s",
                          i + 1 == client->count ? "/" : "", from->name);
        if (gen->error)
            return gen->error;
        struct volfile_volume *to = &gen->file->volumes[base + i];
        for (unsigned j = 0; j < from->child_count; j++)
            to->children[j] = base + from->children[j];
        ret = option_set_add(&to->options, &from->options);
    }
    return ret;
}

int nfs_service_volfile(const struct config *config, char **ret_text)
{
    AUTO_FREE unsigned *tops = calloc(config->volume_count + 1, sizeof(*tops));
    struct volgen gen;
    unsigned count = 0;

    if (!tops)
        return -ENOMEM;
    volgen_init(&gen, config, NULL);
    for (unsigned i = 0; i < config->volume_count && !gen.error; i++) {
        if (!is_exported(config->volumes[i]))
            continue;
        gen.error = add_client_graph(&gen, config->volumes[i]);
        tops[count++] = volgen_count(&gen) - 1;
    }
    volgen_layer_over(&gen, 0, count, "nfs/server", "nfs-server");
    if (!gen.error)
        memcpy(gen.file->volumes[volgen_count(&gen) - 1].children, tops, count * sizeof(*tops));
    put_server_options(&gen);
    for (unsigned i = 0; i < config->volume_count; i++) {
        gen.volume = config->volumes[i];
        if (is_exported(gen.volume))
            put_volume_options(&gen);
    }
    return volgen_text(&gen, ret_text);
}
