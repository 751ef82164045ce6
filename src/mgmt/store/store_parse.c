/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Reads the texts of the store. They are taken for hostile: a text is cut into lines first, then
 * each line is asked for by its key, and what nobody asked for is an option or kept as it is. A
 * line that is not whole, there twice or out of range is an error that names it. */
#include "mgmt/store/store_text.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

enum {
    LINES_MAX = 16384,
    OPTIONS_MAX = 4096, /* as many as the log takes */
};

const struct store_kept store_kept[KEPT_COUNT] = {
    [KEPT_STRIPE_COUNT] = { "stripe_count", "1", 1 },
    [KEPT_QUOTA_VERSION] = { "quota-version", "0", 30700 },
    [KEPT_TIER_ENABLED] = { "tier-enabled", "0", 31000 },
    [KEPT_PARENT] = { "parent_volname", "N/A", 30600 },
    [KEPT_RESTORED_FROM] = { "restored_from_snap", "00000000-0000-0000-0000-000000000000", 30600 },
    [KEPT_SNAPSHOTS_MAX] = { "snap-max-hard-limit", "256", 30600 },
};
const char *const store_brick_extras[4] = { "device_path", "fs-type", "mnt-opts", "vg" };
const char *const store_ports[2] = { "listen-port", "rdma.listen-port" };

/* --- lines ------------------------------------------------------------------------------------ */

struct line {
    char *key, *value;
    unsigned number;
    bool is_taken;
};

struct lines {
    const char *name; /* of the file, for errors */
    char *error;
    struct line *all;
    struct line **by_key;
    unsigned count;
};

static void lines_fini(struct lines *lines)
{
    free(lines->all);
    free(lines->by_key);
}
#define AUTO_LINES __attribute__((cleanup(lines_fini))) struct lines

printf_like(3, 4) static int lines_refuse(const struct lines *lines, unsigned number,
                                          const char *format, ...)
{
    va_list args;
    int bytes = snprintf(lines->error, STORE_ERROR_SIZE, number ? "%s:%u: " : "%s: ", lines->name,
                         number);

    if (bytes < STORE_ERROR_SIZE) {
        va_start(args, format);
        vsnprintf(lines->error + bytes, (size_t)(STORE_ERROR_SIZE - bytes), format, args);
        va_end(args);
    }
    return -EBADMSG;
}

static int line_compare(const void *one, const void *other)
{
    return strcmp((*(struct line *const *)one)->key, (*(struct line *const *)other)->key);
}

/* Cuts one line out of *text, which goes on behind it. */
static int line_cut(const struct lines *lines, char **text, struct line *line)
{
    char *end = strchr(*text, '\n'), *equals = strchr(*text, '=');

    if (!end)
        return lines_refuse(lines, line->number, "the last line is incomplete");
    if (!equals || equals > end || equals == *text || equals + 1 == end)
        return lines_refuse(lines, line->number, "expected key=value");
    *equals = *end = '\0';
    line->key = *text;
    line->value = equals + 1;
    *text = end + 1;
    return 0;
}

static int lines_index(struct lines *lines)
{
    lines->by_key = calloc(lines->count + 1, sizeof(struct line *));
    if (!lines->by_key)
        return -ENOMEM;
    for (unsigned i = 0; i < lines->count; i++)
        lines->by_key[i] = &lines->all[i];
    qsort(lines->by_key, lines->count, sizeof(struct line *), line_compare);
    for (unsigned i = 1; i < lines->count; i++)
        if (strcmp(lines->by_key[i - 1]->key, lines->by_key[i]->key) == 0)
            return lines_refuse(lines, lines->by_key[i]->number, "duplicate key %.100s",
                                lines->by_key[i]->key);
    return 0;
}

/* text is cut to pieces, and has to outlive the lines. */
static int lines_parse(struct lines *lines, char *text)
{
    unsigned number = 1, most = 0;

    for (const char *at = text; *at; at++)
        most += *at == '\n';
    if (most > LINES_MAX)
        return lines_refuse(lines, 0, "more than %d lines", LINES_MAX);
    lines->all = calloc(most + 1, sizeof(struct line));
    if (!lines->all)
        return -ENOMEM;
    for (; *text; number++) {
        struct line *line = &lines->all[lines->count];
        if (*text == '\n') {
            text++;
            continue;
        }
        line->number = number;
        int ret = line_cut(lines, &text, line);
        if (ret < 0)
            return ret;
        lines->count++;
    }
    return lines_index(lines);
}

/* NULL: there is none. */
static struct line *lines_take(const struct lines *lines, const char *key)
{
    struct line wanted = { .key = (char *)(uintptr_t)key }, *pointer = &wanted;
    struct line **found = bsearch(&pointer, lines->by_key, lines->count, sizeof(struct line *),
                                  line_compare);
    if (!found)
        return NULL;
    (*found)->is_taken = true;
    return *found;
}

static int lines_need(const struct lines *lines, const char *key, struct line **ret_line)
{
    *ret_line = lines_take(lines, key);
    return *ret_line ? 0 : lines_refuse(lines, 0, "missing line %s=", key);
}

/* --- values ----------------------------------------------------------------------------------- */

static bool parse_number(const char *text, uint64_t max, uint64_t *ret_value)
{
    char *end;

    if (*text < '0' || *text > '9')
        return false;
    errno = 0;
    *ret_value = strtoull(text, &end, 10);
    return errno == 0 && *end == '\0' && *ret_value <= max;
}

/* Without such a line the value stays as it is. */
static int take_number(const struct lines *lines, const char *key, uint64_t max, uint64_t *value)
{
    const struct line *line = lines_take(lines, key);

    if (line && !parse_number(line->value, max, value))
        return lines_refuse(lines, line->number, "%s must be a number up to %" PRIu64, key, max);
    return 0;
}

static int need_uuid(const struct lines *lines, const char *key, gfid_t *ret_uuid)
{
    struct line *line;
    int ret = lines_need(lines, key, &line);

    if (ret == 0 && gfid_parse(line->value, ret_uuid) < 0)
        ret = lines_refuse(lines, line->number, "%s is not a UUID", key);
    return ret;
}

static int take_text(const struct lines *lines, const char *key, char **ret_text)
{
    const struct line *line = lines_take(lines, key);

    if (line)
        *ret_text = strdup(line->value);
    return line && !*ret_text ? -ENOMEM : 0;
}

static bool is_file_name(const char *text)
{
    return *text != '.' && !strchr(text, '/') && strlen(text) <= STORE_NAME_MAX;
}

/* --- bricks ----------------------------------------------------------------------------------- */

/* What struct brick has no room for, unless it is as in every brick. */
static int keep_brick_lines(const struct lines *lines, struct volume *volume,
                            const struct brick *brick)
{
    char key[STORE_KEY_SIZE];
    int ret = 0;

    for (unsigned i = 0; i < lines->count && ret == 0; i++) {
        const struct line *line = &lines->all[i];
        bool is_usual = (strcmp(line->key, "real_path") == 0 &&
                         strcmp(line->value, brick->path) == 0) ||
                        (strcmp(line->key, "snap-status") == 0 && strcmp(line->value, "0") == 0);
        if (line->is_taken || is_usual)
            continue;
        if (strchr(line->key, '/') ||
            snprintf(key, sizeof(key), "%s/%s", brick->id, line->key) >= (int)sizeof(key))
            return lines_refuse(lines, line->number, "%.100s is not a valid brick key", line->key);
        ret = option_set_put(&volume->others, key, line->value);
    }
    return ret;
}

static int fill_brick(const struct lines *lines, struct volume *volume, struct brick *brick)
{
    uint64_t port = 0, is_decommissioned = 0;
    int ret = need_uuid(lines, "uuid", &brick->node);

    if (ret == 0)
        ret = take_number(lines, "listen-port", UINT16_MAX, &port);
    if (ret == 0)
        ret = take_number(lines, "rdma.listen-port", UINT16_MAX, &port);
    if (ret == 0)
        ret = take_number(lines, "decommissioned", 1, &is_decommissioned);
    if (ret == 0)
        ret = take_number(lines, "brick-fsid", UINT64_MAX, &brick->fsid);
    if (ret == 0)
        ret = take_text(lines, "mount_dir", &brick->mount_dir);
    if (ret == 0)
        ret = take_text(lines, "brick-id", &brick->id);
    if (ret == 0 && !brick->id && /* a file from before there were ids */
        asprintf(&brick->id, "%s-client-%u", volume->name, volume->brick_count - 1) < 0)
        ret = -ENOMEM;
    if (ret < 0)
        return ret;
    brick->is_decommissioned = is_decommissioned;
    if (strchr(brick->id, '/') || strcmp(brick->id, STORE_THIN_ARBITER) == 0)
        return lines_refuse(lines, 0, "%.100s is not a valid brick id", brick->id);
    for (unsigned i = 0; i + 1 < volume->brick_count; i++)
        if (strcmp(volume->bricks[i].id, brick->id) == 0)
            return lines_refuse(lines, 0, "duplicate brick id %.100s", brick->id);
    return keep_brick_lines(lines, volume, brick);
}

static int parse_brick(const char *name, char *text, struct volume *volume, char *error)
{
    AUTO_LINES lines = { .name = name, .error = error };
    struct line *host = NULL, *path = NULL;
    int ret = lines_parse(&lines, text);

    if (ret == 0)
        ret = lines_need(&lines, "hostname", &host);
    if (ret == 0)
        ret = lines_need(&lines, "path", &path);
    if (ret < 0)
        return ret;
    if (!is_file_name(host->value))
        return lines_refuse(&lines, host->number, "%.100s is not a valid host", host->value);
    if (path->value[0] != '/')
        return lines_refuse(&lines, path->number, "the path does not begin with a slash");
    struct brick *brick = volume_add_brick(volume, host->value, path->value);
    return brick ? fill_brick(&lines, volume, brick) : -ENOMEM;
}

static int keep_thin_arbiter(const char *name, char *text, struct volume *volume, char *error)
{
    AUTO_LINES lines = { .name = name, .error = error };
    char key[STORE_KEY_SIZE];
    int ret = lines_parse(&lines, text);

    for (unsigned i = 0; i < lines.count && ret == 0; i++) {
        const struct line *line = &lines.all[i];
        if (snprintf(key, sizeof(key), STORE_THIN_ARBITER "/%s", line->key) >= (int)sizeof(key))
            return lines_refuse(&lines, line->number, "the key is too long");
        ret = option_set_put(&volume->others, key, line->value);
    }
    return ret;
}

/* --- info ------------------------------------------------------------------------------------- */

struct source {
    store_get_fn *get;
    void *arg;
};

typedef int brick_fn(const char *name, char *text, struct volume *volume, char *error);

/* The file of a brick that a line of `info` names. */
static int read_brick(const struct lines *info, const struct line *line,
                      const struct source *source, brick_fn *parse, struct volume *volume)
{
    char name[sizeof("bricks/") + STORE_NAME_MAX], shown[VOLUME_NAME_MAX + sizeof(name) + 8];
    AUTO_FREE char *text = NULL;

    if (!is_file_name(line->value))
        return lines_refuse(info, line->number, "%s is not a valid file name", line->key);
    snprintf(name, sizeof(name), "bricks/%s", line->value);
    snprintf(shown, sizeof(shown), "vols/%s/%s", volume->name, name);
    int ret = source->get(name, &text, source->arg);
    if (ret < 0)
        return lines_refuse(info, line->number, "cannot read %s: %s", shown, strerror(-ret));
    return parse(shown, text, volume, info->error);
}

static int parse_bricks(const struct lines *info, const struct source *source,
                        struct volume *volume)
{
    char key[32];
    uint64_t count = 0;
    struct line *line;
    int ret = lines_need(info, "count", &line);

    if (ret == 0)
        ret = take_number(info, "count", BRICKS_MAX, &count);
    for (unsigned i = 0; i < count && ret == 0; i++) {
        snprintf(key, sizeof(key), "brick-%u", i);
        ret = lines_need(info, key, &line);
        if (ret == 0)
            ret = read_brick(info, line, source, parse_brick, volume);
    }
    line = ret == 0 ? lines_take(info, STORE_THIN_ARBITER) : NULL;
    if (line)
        ret = option_set_put(&volume->others, STORE_THIN_ARBITER, line->value);
    if (line && ret == 0)
        ret = read_brick(info, line, source, keep_thin_arbiter, volume);
    return ret;
}

static int parse_numbers(const struct lines *info, struct volume *volume)
{
    const struct {
        const char *key;
        unsigned *field, max;
    } rows[] = {
        { "type", &volume->type, VOLUME_DISPERSE },
        { "status", &volume->status, VOLUME_STOPPED },
        { "replica_count", &volume->replica, BRICKS_MAX },
        { "arbiter_count", &volume->arbiter, 1 },
        { "disperse_count", &volume->disperse, BRICKS_MAX },
        { "redundancy_count", &volume->redundancy, BRICKS_MAX },
        { "transport-type", &volume->transport, TRANSPORT_TCP_RDMA },
        { "thin_arbiter_count", &volume->thin_arbiter, 1 },
    };
    int ret = take_number(info, "version", INT64_MAX, &volume->version);

    for (unsigned i = 0; i < ARRAY_SIZE(rows) && ret == 0; i++) {
        uint64_t value = *rows[i].field;
        ret = take_number(info, rows[i].key, rows[i].max, &value);
        *rows[i].field = (unsigned)value;
    }
    return ret;
}

static int check_shape(const struct lines *info, const struct volume *volume)
{
    const struct line *type = lines_take(info, "type");
    unsigned set = volume_set_size(volume);

    if (volume->type % 2 != 0)
        return lines_refuse(info, type->number, "striped volumes are not supported");
    if (volume->brick_count == 0 || set == 0 || volume->brick_count % set != 0)
        return lines_refuse(info, 0,
                            "brick count %u is not a multiple of %u", volume->brick_count, set);
    if (volume->type == VOLUME_DISPERSE && volume->redundancy * 2 >= volume->disperse)
        return lines_refuse(info, 0, "redundancy %u is too high for %u bricks", volume->redundancy,
                            volume->disperse);
    return 0;
}

/* Follow from the rest, and are made anew. */
static const char *const derived[] = { "sub_count", "op-version", "client-op-version" };
/* As every volume has it: not worth keeping. */
static bool is_usual(const struct line *line)
{
    for (unsigned i = 0; i < KEPT_COUNT; i++)
        if (strcmp(line->key, store_kept[i].key) == 0)
            return strcmp(line->value, store_kept[i].usual) == 0;
    return false;
}

/* What is left: options have a domain ("nfs.disable"), other lines have none. */
static int parse_options(const struct lines *info, struct volume *volume)
{
    int ret = 0;

    for (unsigned i = 0; i < ARRAY_SIZE(derived); i++)
        (void)lines_take(info, derived[i]); /* marks it as known */
    for (unsigned i = 0; i < info->count && ret == 0; i++) {
        const struct line *line = &info->all[i];
        bool is_option = strchr(line->key, '.');
        if (line->is_taken || is_usual(line))
            continue;
        if (strncmp(line->key, "brick-", 6) == 0)
            return lines_refuse(info, line->number, "too many bricks");
        if ((!is_option && strchr(line->key, '/')) || volume->options.count >= OPTIONS_MAX)
            return lines_refuse(info, line->number, "%.100s is not a valid option", line->key);
        ret = option_set_put(is_option ? &volume->options : &volume->others, line->key,
                             line->value);
    }
    return ret;
}

static int parse_info(const struct lines *info, const struct source *source, struct volume *volume)
{
    struct line *line;
    int ret = lines_need(info, "type", &line);

    if (ret == 0)
        ret = need_uuid(info, "volume-id", &volume->id);
    if (ret == 0)
        ret = parse_numbers(info, volume);
    if (ret == 0)
        ret = take_text(info, "username", &volume->username);
    if (ret == 0)
        ret = take_text(info, "password", &volume->password);
    if (ret == 0)
        ret = parse_bricks(info, source, volume);
    if (ret == 0)
        ret = check_shape(info, volume);
    return ret == 0 ? parse_options(info, volume) : ret;
}

int store_parse_volume(const char *name, store_get_fn *get, void *arg, struct volume **ret_volume,
                       char error[STORE_ERROR_SIZE])
{
    char shown[VOLUME_NAME_MAX + 16];
    AUTO_FREE char *text = NULL;
    AUTO(volume) volume = NULL;

    snprintf(shown, sizeof(shown), "vols/%s/info", name);
    AUTO_LINES info = { .name = shown, .error = error };
    if (!*name || !is_file_name(name) || strlen(name) > VOLUME_NAME_MAX)
        return lines_refuse(&info, 0, "invalid volume name");
    volume = volume_new(name);
    int ret = volume ? get("info", &text, arg) : -ENOMEM;
    if (ret < 0) {
        lines_refuse(&info, 0, "%s", strerror(-ret));
        return ret;
    }
    ret = lines_parse(&info, text);
    if (ret == 0)
        ret = parse_info(&info, &(struct source){ get, arg }, volume);
    if (ret == 0)
        *ret_volume = TAKE(volume);
    return ret;
}

/* --- the server's own files ------------------------------------------------------------------- */

int store_parse_node(char *text, struct config *config, char error[STORE_ERROR_SIZE])
{
    AUTO_LINES lines = { .name = "glusterd.info", .error = error };
    uint64_t op_version = 1; /* of a file from before there were versions */
    int ret = lines_parse(&lines, text);

    if (ret == 0)
        ret = need_uuid(&lines, "UUID", &config->node);
    if (ret == 0)
        ret = take_number(&lines, "operating-version", OP_VERSION_READ_MAX, &op_version);
    config->op_version = (unsigned)op_version;
    return ret;
}

int store_parse_options(char *text, struct config *config, char error[STORE_ERROR_SIZE])
{
    AUTO_LINES lines = { .name = "options", .error = error };
    int ret = lines_parse(&lines, text);

    if (ret == 0)
        ret = take_number(&lines, "global-option-version", INT64_MAX, &config->options_version);
    for (unsigned i = 0; i < lines.count && ret == 0; i++) {
        if (config->options.count >= OPTIONS_MAX)
            return lines_refuse(&lines, lines.all[i].number, "more than %d options", OPTIONS_MAX);
        if (!lines.all[i].is_taken)
            ret = option_set_put(&config->options, lines.all[i].key, lines.all[i].value);
    }
    return ret;
}

/* --- texts as sets of lines ------------------------------------------------------------------- */

struct span {
    const char *at;
    size_t bytes;
};

static int span_compare(const void *one, const void *other)
{
    const struct span *a = one, *b = other;
    int order = memcmp(a->at, b->at, MIN(a->bytes, b->bytes));
    return order ? order : (a->bytes > b->bytes) - (a->bytes < b->bytes);
}

int store_text_sort(const char *text, char **ret_text)
{
    size_t most = 1, count = 0;
    char *sorted = malloc(strlen(text) + 1), *to = sorted;

    for (const char *at = text; *at; at++)
        most += *at == '\n';
    AUTO_FREE struct span *lines = calloc(most, sizeof(*lines));

    if (!lines || !sorted) {
        free(sorted);
        return -ENOMEM;
    }
    for (const char *at = text; *at; at += lines[count++].bytes) {
        const char *end = strchr(at, '\n');
        lines[count] = (struct span){ at, end ? (size_t)(end + 1 - at) : strlen(at) };
    }
    qsort(lines, count, sizeof(*lines), span_compare);
    for (size_t i = 0; i < count; i++)
        to = mempcpy(to, lines[i].at, lines[i].bytes);
    *to = '\0';
    *ret_text = sorted;
    return 0;
}

/* Where the line KEY= begins, or NULL. */
static char *find_line(const char *text, const char *key)
{
    size_t bytes = strlen(key);

    for (const char *at = text; at && *at; at = strchr(at, '\n'), at += at ? 1 : 0)
        if (strncmp(at, key, bytes) == 0 && at[bytes] == '=')
            return (char *)(uintptr_t)at;
    return NULL;
}

static void drop_line(char *text, const char *key)
{
    char *line = find_line(text, key), *end = line ? strchr(line, '\n') : NULL;

    if (end)
        memmove(line, end + 1, strlen(end + 1) + 1);
}

bool store_text_equals(const char *one, const char *other)
{
    AUTO_FREE char *a = NULL, *b = NULL;

    if (store_text_sort(one, &a) < 0 || store_text_sort(other, &b) < 0)
        return false;
    for (unsigned i = 0; i < ARRAY_SIZE(store_ports); i++) {
        drop_line(a, store_ports[i]);
        drop_line(b, store_ports[i]);
    }
    return strcmp(a, b) == 0;
}

int store_text_set(const char *text, const char *key, uint64_t value, char **ret_text)
{
    const char *line = find_line(text, key), *end = line ? strchr(line, '\n') : NULL;

    if (!end)
        return -ENOENT;
    return asprintf(ret_text, "%.*s%s=%" PRIu64 "%s", (int)(line - text), text, key, value, end) < 0
               ? -ENOMEM
               : 0;
}

uint64_t store_text_number(const char *text, const char *key)
{
    const char *line = find_line(text, key);

    return line ? strtoull(line + strlen(key) + 1, NULL, 10) : 0;
}
