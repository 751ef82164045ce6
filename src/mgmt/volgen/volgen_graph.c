/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/volgen/volgen_graph.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "fop/topology_wire.h"
#include "mgmt/config/topology.h"
#include "mgmt/config/volume_login.h"
#include "mgmt/config/volume_option.h"

enum {
    KEY_BYTES_MAX = 64
};

/* --- begin and end ---------------------------------------------------------------------------- */

void volgen_init(struct volgen *gen, const struct config *config, const struct volume *volume)
{
    *gen = (struct volgen){
        .config = config,
        .volume = volume,
        .file = calloc(1, sizeof(*gen->file)),
    };
    if (!gen->file)
        gen->error = -ENOMEM;
}

static void reverse(struct option_set *set)
{
    for (unsigned i = 0; i < set->count / 2; i++) {
        struct option_pair pair = set->pairs[i];
        set->pairs[i] = set->pairs[set->count - 1 - i];
        set->pairs[set->count - 1 - i] = pair;
    }
}

int volgen_text(struct volgen *gen, char **ret_text)
{
    char *text = NULL;

    for (unsigned i = 0; i < volgen_count(gen); i++)
        reverse(&gen->file->volumes[i].options); /* files have the latest first */
    if (!gen->error)
        text = volfile_format(gen->file);
    volfile_free(gen->file);
    gen->file = NULL;
    if (!text)
        return gen->error ? gen->error : -ENOMEM;
    *ret_text = text;
    return 0;
}

/* --- layers ----------------------------------------------------------------------------------- */

unsigned volgen_count(const struct volgen *gen)
{
    return gen->file ? gen->file->count : 0;
}

static struct volfile_volume *latest(struct volgen *gen)
{
    return &gen->file->volumes[gen->file->count - 1];
}

static char *format_text(struct volgen *gen, const char *format, va_list args)
{
    char *text = NULL;

    if (!gen->error && vasprintf(&text, format, args) < 0) {
        text = NULL;
        gen->error = -ENOMEM;
    }
    return text;
}

char *volgen_format(struct volgen *gen, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    char *text = format_text(gen, format, args);
    va_end(args);
    return text;
}

static bool make_room(struct volfile *file)
{
    if (file->count & (file->count - 1)) /* the array grows at powers of two */
        return true;
    size_t room = file->count ? (size_t)file->count * 2 : 1;
    struct volfile_volume *volumes = realloc(file->volumes, room * sizeof(volumes[0]));
    if (!volumes)
        return false;
    file->volumes = volumes;
    return true;
}

/* Takes name. */
static void add_layer(struct volgen *gen, unsigned first, unsigned children, const char *type,
                      char *name)
{
    if (gen->error || !make_room(gen->file)) {
        gen->error = gen->error ? gen->error : -ENOMEM;
        free(name);
        return;
    }
    struct volfile_volume *layer = &gen->file->volumes[gen->file->count++];
    *layer = (struct volfile_volume){
        .name = name,
        .type = strdup(type),
        .children = calloc(children + 1, sizeof(layer->children[0])),
    };
    if (!layer->type || !layer->children) {
        gen->error = -ENOMEM;
        return;
    }
    for (layer->child_count = 0; layer->child_count < children; layer->child_count++)
        layer->children[layer->child_count] = first + layer->child_count;
}

void volgen_layer_over(struct volgen *gen, unsigned first, unsigned count, const char *type,
                       const char *format, ...)
{
    va_list args;

    va_start(args, format);
    add_layer(gen, first, count, type, format_text(gen, format, args));
    va_end(args);
}

void volgen_leaf(struct volgen *gen, const char *type, const char *suffix)
{
    volgen_layer_over(gen, 0, 0, type, "%s-%s", gen->volume->name, suffix);
}

void volgen_layer(struct volgen *gen, const char *type, const char *suffix)
{
    volgen_layer_over(gen, volgen_count(gen) - 1, 1, type, "%s-%s", gen->volume->name, suffix);
}

/* --- options ---------------------------------------------------------------------------------- */

static void put(struct volgen *gen, struct volfile_volume *layer, const char *key,
                const char *value)
{
    if (!gen->error)
        gen->error = option_set_put(&layer->options, key, value);
}

void volgen_put(struct volgen *gen, const char *key, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    AUTO_FREE char *value = format_text(gen, format, args);
    va_end(args);
    if (value)
        put(gen, latest(gen), key, value);
}

void volgen_put_each(struct volgen *gen, const char *type, const char *key, const char *value)
{
    for (unsigned i = 0; i < volgen_count(gen); i++)
        if (strcmp(gen->file->volumes[i].type, type) == 0)
            put(gen, &gen->file->volumes[i], key, value);
}

const char *volgen_value(const struct volgen *gen, const char *key)
{
    const char *value = volume_option(gen->volume, key);
    const struct volume_option *option = value ? NULL : volume_option_find(key);

    if (option)
        value = option->fallback;
    return value ? value : "";
}

bool volgen_is_on(const struct volgen *gen, const char *key)
{
    const char *value = volgen_value(gen, key);
    bool is_on = false;

    return option_parse_bool(value, &is_on) == 0 && is_on;
}

/* Thin arbiters have a port that nobody can ask for. */
static void put_arbiter_port(struct volgen *gen, const char *port)
{
    AUTO_FREE char *prefix = volgen_format(gen, "%s-ta-", gen->volume->name);

    for (unsigned i = 0; i < volgen_count(gen) && prefix; i++)
        if (strncmp(gen->file->volumes[i].name, prefix, strlen(prefix)) == 0)
            put(gen, &gen->file->volumes[i], "remote-port", port);
}

/* Rows that mean more than they say, and have their place among the others. */
static void apply_special(struct volgen *gen, const struct volume_option *option, const char *value)
{
    if (strcmp(option->key, "client.ta-brick-port") == 0 && value)
        put_arbiter_port(gen, value);
    if (strcmp(option->key, "client.send-gids") == 0 && gen->is_mount)
        volgen_put_each(gen, option->xlator, "send-gids",
                        volgen_is_on(gen, "server.manage-gids") ? "false" : "true");
    if (strcmp(option->key, "cluster.heal-timeout") == 0 && gen->is_healer && value)
        volgen_put_each(gen, option->xlator, "heal-timeout", value);
    if (strcmp(option->key, "cluster.self-heal-daemon") == 0 && gen->is_healer)
        volgen_put_each(gen, option->xlator, "self-heal-daemon", value ? value : "enable");
}

/* What the heal daemon is told instead of value. */
static const char *healer_value(const char *key, const char *value)
{
    static const struct {
        const char *key, *value;
    } rows[] = {
        { "cluster.background-self-heal-count", "0" },
        { "cluster.metadata-self-heal", "on" },
        { "cluster.data-self-heal", "on" },
        { "cluster.entry-self-heal", "on" },
    };

    for (unsigned i = 0; i < ARRAY_SIZE(rows); i++)
        if (strcmp(rows[i].key, key) == 0)
            return rows[i].value;
    if (!value && strcmp(key, "cluster.disperse-self-heal-daemon") == 0)
        return "enable";
    return value;
}

void volgen_apply_table(struct volgen *gen)
{
    const struct volume_option *option;

    for (unsigned row = 0; (option = volume_option_at(row)) != NULL; row++) {
        const char *value = volume_option(gen->volume, option->key);
        if (option->is_testable && !env_variable("MORTAR_TEST_OPTIONS"))
            continue;
        if (!value && option->is_written)
            value = option->fallback;
        if (gen->is_healer)
            value = healer_value(option->key, value);
        if (option->option[0] == '!')
            apply_special(gen, option, value);
        else if (value)
            volgen_put_each(gen, option->xlator, option->option, value);
    }
}

void volgen_put_logging(struct volgen *gen, const char *prefix)
{
    static const struct {
        const char *domain, *option;
    } rows[] = {
        { "diagnostics", "log-level" },    { "diagnostics", "sys-log-level" },
        { "diagnostics", "logger" },       { "diagnostics", "log-format" },
        { "diagnostics", "log-buf-size" }, { "diagnostics", "log-flush-timeout" },
        { "config", "threads" },
    };

    for (unsigned i = 0; i < ARRAY_SIZE(rows); i++) {
        char key[KEY_BYTES_MAX];
        snprintf(key, sizeof(key), "%s.%s-%s", rows[i].domain, prefix, rows[i].option);
        const struct volume_option *option = volume_option_find(key);
        const char *value = volume_option(gen->volume, key);
        if (!value && option && option->is_written)
            value = option->fallback;
        if (value)
            volgen_put(gen, rows[i].option, "%s", value);
    }
}

/* Only a client that asks for RDMA by name depends on it. All others, GlusterFS's included, can use
 * a volume of any transport over TCP. */
void volgen_put_transport(struct volgen *gen)
{
    volgen_put(gen, "transport-type", gen->route == VOLGEN_RDMA ? "rdma" : "tcp");
}

void volgen_put_epoch(struct volgen *gen)
{
    int64_t epoch = volume_topology_epoch(gen->volume);

    if (epoch > 0)
        volgen_put(gen, TOPOLOGY_OPTION, "%lld", (long long)epoch);
}

void volgen_put_tls(struct volgen *gen)
{
    static const struct {
        const char *key, *option;
    } rows[] = {
        { "ssl.own-cert", "transport.socket.ssl-own-cert" },
        { "ssl.private-key", "transport.socket.ssl-private-key" },
        { "ssl.ca-list", "transport.socket.ssl-ca-list" },
        { "ssl.crl-path", "transport.socket.ssl-crl-path" },
        { "ssl.certificate-depth", "transport.socket.ssl-cert-depth" },
        { "ssl.cipher-list", "transport.socket.ssl-cipher-list" },
        { "ssl.dh-param", "transport.socket.ssl-dh-param" },
        { "ssl.ec-curve", "transport.socket.ssl-ec-curve" },
    };

    for (unsigned i = 0; i < ARRAY_SIZE(rows); i++) {
        const char *value = volume_option(gen->volume, rows[i].key);
        if (value)
            volgen_put(gen, rows[i].option, "%s", value);
    }
}

static void put_spare_login(struct volgen *gen, const char *allow)
{
    struct volume_login spare;

    if (!volume_login_spare(gen->volume, &spare))
        return;
    AUTO_FREE char *secret = volgen_format(gen, "auth.login.%s.password", spare.user);
    volgen_put(gen, allow, "%s,%s", gen->volume->username, spare.user);
    if (secret)
        volgen_put(gen, secret, "%s", spare.password);
}

void volgen_put_login(struct volgen *gen, const char *exported)
{
    const char *user = gen->volume->username, *password = gen->volume->password;

    if (user && password && exported) {
        AUTO_FREE char *allow = volgen_format(gen, "auth.login.%s.allow", exported);
        AUTO_FREE char *secret = volgen_format(gen, "auth.login.%s.password", user);
        if (allow && secret) {
            volgen_put(gen, allow, "%s", user);
            volgen_put(gen, secret, "%s", password);
            put_spare_login(gen, allow);
        }
    }
    if (exported)
        volgen_put(gen, "auth-path", "%s", exported);
}

/* --- layers that look inside ------------------------------------------------------------------ */

static const char *const debug_types[] = { "trace", "error-gen", "delay-gen" };

static const char *debug_place(const struct volgen *gen, const char *type)
{
    char key[KEY_BYTES_MAX];

    snprintf(key, sizeof(key), "debug.%s", type);
    return volgen_value(gen, key);
}

/* Wanted at one place, all that are switched on come there, and once: nobody can load a file with
 * two layers of one name. */
void volgen_debug(struct volgen *gen, const char *place)
{
    bool is_wanted = false;

    for (unsigned i = 0; i < ARRAY_SIZE(debug_types); i++)
        is_wanted |= strcmp(debug_place(gen, debug_types[i]), place) == 0;
    if (!is_wanted || gen->is_debugged)
        return;
    gen->is_debugged = true;
    for (unsigned i = 0; i < ARRAY_SIZE(debug_types); i++) {
        char type[KEY_BYTES_MAX];
        snprintf(type, sizeof(type), "debug/%s", debug_types[i]);
        if (strcmp(debug_place(gen, debug_types[i]), "off") != 0)
            volgen_layer(gen, type, debug_types[i]);
    }
}
