/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* From the configuration to the texts of spec/disk.md 7: the order of lines is a genuine one's, and
 * lines that came from such a file and mean nothing to us go back to where they were. */
#include "mgmt/store/store_text.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/volgen/volgen.h"
#include "mgmt/config/volume_option.h"

enum {
    CHECKSUM_BLOCK = 1024,
    OP_VERSION_EXACT_CHECKSUM = 50400, /* before it whole blocks were summed */
    OP_VERSION_NO_STRIPE = 100000,
    OP_VERSION_OPEN_BEHIND = 2,
    OP_VERSION_DISPERSE = 30600,
};

/* --- lines ------------------------------------------------------------------------------------ */

void text_begin(struct text *text)
{
    *text = (struct text){ 0 };
    text->out = open_memstream(&text->bytes, &text->count);
    if (!text->out)
        text->error = -ENOMEM;
}

void text_line(struct text *text, const char *key, const char *format, ...)
{
    AUTO_FREE char *value = NULL;
    va_list args;

    if (text->error < 0)
        return;
    va_start(args, format);
    int bytes = vasprintf(&value, format, args);
    va_end(args);
    if (bytes < 0)
        text->error = -ENOMEM;
    else if (bytes == 0 || strchr(value, '\n') || !*key || strpbrk(key, "=\n"))
        text->error = -EINVAL;
    else if (fprintf(text->out, "%s=%s\n", key, value) < 0)
        text->error = -ENOMEM;
}

int text_end(struct text *text, char **ret_text)
{
    if (text->out && fclose(text->out) != 0 && text->error == 0)
        text->error = -ENOMEM;
    if (text->error == 0)
        *ret_text = TAKE(text->bytes);
    free(text->bytes);
    return text->error;
}

static void line_of_uuid(struct text *text, const char *key, const gfid_t *uuid)
{
    char id[UUID_TEXT_SIZE];
    text_line(text, key, "%s", gfid_format(uuid, id));
}

/* A line that is there only when it says something. */
static void line_if_any(struct text *text, const char *key, unsigned value)
{
    if (value > 0)
        text_line(text, key, "%u", value);
}

/* A line that only a genuine one reads: as it was, or as it is in a new volume. */
static void line_kept(struct text *text, const struct config *config, const struct volume *volume,
                      unsigned which)
{
    const struct store_kept *kept = &store_kept[which];
    const char *value = option_set_get(&volume->others, kept->key);
    if (value || config->op_version >= kept->since)
        text_line(text, kept->key, "%s", value ? value : kept->usual);
}

/* --- what a volume asks of its servers and clients -------------------------------------------- */

struct needs {
    unsigned server, client;
};

static void need(struct needs *needs, unsigned op_version, bool of_clients)
{
    needs->server = MAX(needs->server, op_version);
    if (of_clients)
        needs->client = MAX(needs->client, op_version);
}

static bool is_off(const char *value)
{
    bool is_on;
    return value && option_parse_bool(value, &is_on) == 0 && !is_on;
}

static struct needs volume_needs(const struct volume *volume)
{
    struct needs needs = { 1, 1 };

    if (!is_off(volume_option(volume, "performance.open-behind")))
        need(&needs, OP_VERSION_OPEN_BEHIND, true);
    if (volume->type == VOLUME_DISPERSE)
        need(&needs, OP_VERSION_DISPERSE, true);
    for (unsigned i = 0; i < volume->options.count; i++) {
        const struct option_pair *pair = &volume->options.pairs[i];
        const struct volume_option *option = volume_option_find(pair->key);
        bool is_unused = option && option->type && option->type->type == OPT_BOOL &&
                         is_off(pair->value);
        if (option && !is_unused)
            need(&needs, option->op_version, option->is_of_clients);
    }
    return needs;
}

unsigned store_client_op_version(const struct volume *volume)
{
    return volume_needs(volume).client;
}

unsigned store_op_version(const struct volume *volume)
{
    return volume_needs(volume).server;
}

/* --- info ------------------------------------------------------------------------------------- */

static void format_shape(struct text *text, const struct config *config,
                         const struct volume *volume)
{
    unsigned set = volume_set_size(volume);

    text_line(text, "type", "%u", volume->type);
    text_line(text, "count", "%u", volume->brick_count);
    text_line(text, "status", "%u", volume->status);
    text_line(text, "sub_count", "%u", volume->type == VOLUME_DISTRIBUTE ? 0 : set);
    text_line(text, "replica_count", "%u", volume->replica);
    if (config->op_version < OP_VERSION_NO_STRIPE ||
        option_set_get(&volume->others, store_kept[KEPT_STRIPE_COUNT].key))
        line_kept(text, config, volume, KEPT_STRIPE_COUNT);
    line_if_any(text, "arbiter_count", volume->arbiter);
    text_line(text, "disperse_count", "%u", volume->disperse);
    text_line(text, "redundancy_count", "%u", volume->redundancy);
}

static void format_identity(struct text *text, const struct volume *volume)
{
    struct needs needs = volume_needs(volume);

    text_line(text, "version", "%" PRIu64, volume->version);
    text_line(text, "transport-type", "%u", volume->transport);
    line_of_uuid(text, "volume-id", &volume->id);
    if (volume->username)
        text_line(text, "username", "%s", volume->username);
    if (volume->password)
        text_line(text, "password", "%s", volume->password);
    text_line(text, "op-version", "%u", needs.server);
    text_line(text, "client-op-version", "%u", needs.client);
}

static void format_features(struct text *text, const struct config *config,
                            const struct volume *volume)
{
    line_kept(text, config, volume, KEPT_QUOTA_VERSION);
    line_kept(text, config, volume, KEPT_TIER_ENABLED);
    line_if_any(text, "thin_arbiter_count", volume->thin_arbiter);
    line_kept(text, config, volume, KEPT_PARENT);
    line_kept(text, config, volume, KEPT_RESTORED_FROM);
    line_kept(text, config, volume, KEPT_SNAPSHOTS_MAX);
}

/* Lines without a place of their own, such as secondary1; a name with a slash is a brick's line. */
static void format_others(struct text *text, const struct volume *volume)
{
    for (unsigned i = 0; i < volume->others.count; i++) {
        const struct option_pair *pair = &volume->others.pairs[i];
        bool is_placed = strchr(pair->key, '/') || strcmp(pair->key, STORE_THIN_ARBITER) == 0;
        for (unsigned j = 0; j < KEPT_COUNT; j++)
            is_placed |= strcmp(pair->key, store_kept[j].key) == 0;
        if (!is_placed)
            text_line(text, pair->key, "%s", pair->value);
    }
}

static int format_info(const struct config *config, const struct volume *volume, char **ret_text)
{
    char key[32], name[STORE_NAME_MAX + 1];
    struct text text;

    text_begin(&text);
    format_shape(&text, config, volume);
    format_identity(&text, volume);
    format_features(&text, config, volume);
    for (unsigned i = 0; i < volume->options.count; i++)
        text_line(&text, volume->options.pairs[i].key, "%s", volume->options.pairs[i].value);
    format_others(&text, volume);
    for (unsigned i = 0; i < volume->brick_count && text.error == 0; i++) {
        snprintf(key, sizeof(key), "brick-%u", i);
        text.error = store_brick_name(volume, i, name);
        text_line(&text, key, "%s", name);
    }
    const char *thin_arbiter = option_set_get(&volume->others, STORE_THIN_ARBITER);
    if (thin_arbiter)
        text_line(&text, STORE_THIN_ARBITER, "%s", thin_arbiter);
    return text_end(&text, ret_text);
}

/* --- bricks ----------------------------------------------------------------------------------- */

int store_brick_name(const struct volume *volume, unsigned index, char name[STORE_NAME_MAX + 1])
{
    const struct brick *brick = &volume->bricks[index];
    int bytes = snprintf(name, STORE_NAME_MAX + 1, "%s:%s", brick->host, brick->path);

    if (bytes > STORE_NAME_MAX)
        return -ENAMETOOLONG;
    if (name[0] == '.' || strchr(brick->host, '/'))
        return -EINVAL;
    for (char *at = name; *at; at++)
        if (*at == '/')
            *at = '-';
    return 0;
}

static void brick_line_kept(struct text *text, const struct volume *volume, const char *id,
                            const char *key, const char *fallback)
{
    char name[STORE_KEY_SIZE];

    snprintf(name, sizeof(name), "%s/%s", id, key);
    const char *value = option_set_get(&volume->others, name);
    if (value || fallback)
        text_line(text, key, "%s", value ? value : fallback);
}

/* Lines of the brick that have no place of their own. */
static void brick_others(struct text *text, const struct volume *volume, const char *id)
{
    size_t bytes = strlen(id);

    for (unsigned i = 0; i < volume->others.count; i++) {
        const struct option_pair *pair = &volume->others.pairs[i];
        const char *key = pair->key + bytes + 1;
        if (strncmp(pair->key, id, bytes) != 0 || pair->key[bytes] != '/')
            continue;
        bool is_placed = strcmp(key, "real_path") == 0 || strcmp(key, "snap-status") == 0;
        for (unsigned j = 0; j < ARRAY_SIZE(store_brick_extras); j++)
            is_placed |= strcmp(key, store_brick_extras[j]) == 0;
        if (!is_placed)
            text_line(text, key, "%s", pair->value);
    }
}

static int format_brick(const struct volume *volume, unsigned index, char **ret_text)
{
    const struct brick *brick = &volume->bricks[index];
    char made[STORE_KEY_SIZE];
    struct text text;

    snprintf(made, sizeof(made), "%s-client-%u", volume->name, index);
    const char *id = brick->id ? brick->id : made;
    text_begin(&text);
    line_of_uuid(&text, "uuid", &brick->node);
    text_line(&text, "hostname", "%s", brick->host);
    text_line(&text, "path", "%s", brick->path);
    brick_line_kept(&text, volume, id, "real_path", brick->path);
    text_line(&text, "listen-port", "0");
    text_line(&text, "rdma.listen-port", "0");
    text_line(&text, "decommissioned", "%d", brick->is_decommissioned);
    text_line(&text, "brick-id", "%s", id);
    for (unsigned i = 0; i < ARRAY_SIZE(store_brick_extras); i++)
        brick_line_kept(&text, volume, id, store_brick_extras[i], NULL);
    if (brick->mount_dir)
        text_line(&text, "mount_dir", "%s", brick->mount_dir);
    brick_line_kept(&text, volume, id, "snap-status", "0");
    text_line(&text, "brick-fsid", "%" PRIu64, brick->fsid);
    brick_others(&text, volume, id);
    return text_end(&text, ret_text);
}

/* The whole of it is kept: nothing here knows of thin arbiters. */
static int format_thin_arbiter(const struct volume *volume, char **ret_text)
{
    static const char prefix[] = STORE_THIN_ARBITER "/";
    struct text text;

    text_begin(&text);
    for (unsigned i = 0; i < volume->others.count; i++) {
        const struct option_pair *pair = &volume->others.pairs[i];
        if (strncmp(pair->key, prefix, strlen(prefix)) == 0)
            text_line(&text, pair->key + strlen(prefix), "%s", pair->value);
    }
    return text_end(&text, ret_text);
}

/* --- a volume's files ------------------------------------------------------------------------- */

static int name_compare(const void *one, const void *other)
{
    return strcmp(*(char *const *)one, *(char *const *)other);
}

/* "/a/b" and "/a-b" want the same file. */
static int check_names(const struct volume *volume)
{
    char *thin_arbiter = (char *)(uintptr_t)option_set_get(&volume->others, STORE_THIN_ARBITER);
    unsigned count = volume->brick_count;
    AUTO_FREE char *all = calloc(count + 1, STORE_NAME_MAX + 1);
    AUTO_FREE char **names = calloc(count + 1, sizeof(*names));

    if (!all || !names)
        return -ENOMEM;
    for (unsigned i = 0; i < count; i++) {
        names[i] = all + (size_t)i * (STORE_NAME_MAX + 1);
        int ret = store_brick_name(volume, i, names[i]);
        if (ret < 0)
            return ret;
    }
    if (thin_arbiter)
        names[count++] = thin_arbiter;
    qsort(names, count, sizeof(*names), name_compare);
    for (unsigned i = 1; i < count; i++)
        if (strcmp(names[i - 1], names[i]) == 0)
            return -EEXIST;
    return 0;
}

static int put_text(int ret, const char *name, char *text, store_put_fn *put, void *arg)
{
    if (ret == 0)
        ret = put(name, text, arg);
    free(text);
    return ret;
}

int store_format_volume(const struct config *config, const struct volume *volume, store_put_fn *put,
                        void *arg)
{
    char name[sizeof("bricks/") + STORE_NAME_MAX] = "bricks/";
    char *const brick_name = name + strlen(name);
    const char *thin_arbiter = option_set_get(&volume->others, STORE_THIN_ARBITER);
    char *text = NULL;
    int ret = check_names(volume);

    for (unsigned i = 0; i < volume->brick_count && ret == 0; i++) {
        ret = store_brick_name(volume, i, brick_name);
        if (ret == 0)
            ret = format_brick(volume, i, &text);
        ret = put_text(ret, name, TAKE(text), put, arg);
    }
    if (ret == 0 && thin_arbiter) {
        snprintf(brick_name, STORE_NAME_MAX + 1, "%s", thin_arbiter);
        ret = format_thin_arbiter(volume, &text);
        ret = put_text(ret, name, TAKE(text), put, arg);
    }
    if (ret == 0) {
        ret = format_info(config, volume, &text);
        ret = put_text(ret, "info", TAKE(text), put, arg);
    }
    return ret;
}

static int check_name(const char *name, const char *text, void *arg)
{
    const char *slash = strrchr(name, '/');

    (void)text;
    (void)arg;
    return strlen(slash ? slash + 1 : name) > STORE_NAME_MAX ? -ENAMETOOLONG : 0;
}

int store_check(const struct config *config, const struct volume *volume,
                char error[STORE_ERROR_SIZE])
{
    int ret = store_format_volume(config, volume, check_name, NULL);

    if (ret == 0)
        ret = volgen_files(config, volume, check_name, NULL);
    if (ret == -EINVAL)
        snprintf(error, STORE_ERROR_SIZE, "A value is empty, or has more than one line");
    else if (ret == -EEXIST)
        snprintf(error, STORE_ERROR_SIZE, "Two bricks differ only in dashes and slashes");
    else if (ret == -ENAMETOOLONG)
        snprintf(error, STORE_ERROR_SIZE, "A brick's host and path are too long together");
    else if (ret < 0)
        snprintf(error, STORE_ERROR_SIZE, "%s", strerror(-ret));
    return ret;
}

/* --- the server's own files ------------------------------------------------------------------- */

int store_format_node(const struct config *config, char **ret_text)
{
    struct text text;

    text_begin(&text);
    line_of_uuid(&text, "UUID", &config->node);
    text_line(&text, "operating-version", "%u", config->op_version);
    return text_end(&text, ret_text);
}

int store_format_options(const struct config *config, char **ret_text)
{
    struct text text;

    text_begin(&text);
    for (unsigned i = 0; i < config->options.count; i++)
        text_line(&text, config->options.pairs[i].key, "%s", config->options.pairs[i].value);
    text_line(&text, "global-option-version", "%" PRIu64, config->options_version);
    return text_end(&text, ret_text);
}

/* --- checksum (spec/disk.md 7.4) -------------------------------------------------------------- */

static void sum_block(uint8_t sum[4], const uint8_t *block, size_t bytes)
{
    static const uint8_t first[4] = { 0xba, 0xbe, 0xb0, 0x0b };
    /* With a rest of less than 4 bytes a genuine one reads in front of its block: the end of a
     * pointer is there. */
    static const uint8_t in_front[3] = { 0x7f, 0, 0 };
    size_t at = 0;

    if (memcmp(sum, "\0\0\0\0", 4) == 0)
        memcpy(sum, first, sizeof(first));
    for (; at + 4 < bytes; at += 4)
        for (unsigned i = 0; i < 4; i++)
            sum[i] ^= (uint8_t)(block[at + i] << i);
    for (size_t i = 0; i <= bytes % 4; i++)
        sum[i] ^= (uint8_t)((bytes + i < 4 ? in_front[bytes + i - 1] : block[bytes + i - 4]) << i);
}

int store_checksum(const char *info, unsigned op_version, uint32_t *ret_sum)
{
    bool is_exact = op_version >= OP_VERSION_EXACT_CHECKSUM;
    uint8_t sum[4] = { 0 }, block[CHECKSUM_BLOCK] = { 0 };
    AUTO_FREE char *sorted = NULL;
    int ret = store_text_sort(info, &sorted);

    if (ret < 0)
        return ret;
    for (size_t at = 0, all = strlen(sorted); at < all; at += CHECKSUM_BLOCK) {
        size_t bytes = MIN(all - at, (size_t)CHECKSUM_BLOCK);
        memcpy(block, sorted + at, bytes); /* behind it is left what the block before had there */
        sum_block(sum, block, is_exact ? bytes : CHECKSUM_BLOCK);
    }
    *ret_sum = sum[0] | (uint32_t)sum[1] << 8 | (uint32_t)sum[2] << 16 | (uint32_t)sum[3] << 24;
    return 0;
}
