/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/parse.h"
#include "core/bom.h"

#define BLANKS " \t\r\n"

enum {
    GROUP_PAIRS_MAX = 1000
};

/* --- volume set ------------------------------------------------------------------------------- */

/* In place. Blanks in a value are a slip of whoever typed it. */
static void blanks_drop(char *value)
{
    char *to = value;

    for (const char *from = value; *from; from++)
        if (!strchr(BLANKS, *from))
            *to++ = *from;
    *to = '\0';
}

/* Whether dropping the blanks joins two words, as in "Big Server" but not in "a, b". */
static bool has_two_words(const char *value)
{
    for (const char *at = value; *at; at++) {
        size_t blanks = strspn(at + 1, BLANKS);
        if (blanks > 0 && !strchr(BLANKS ",|", *at) && !strchr(",|", at[1 + blanks]))
            return true;
    }
    return false;
}

/* A key may be typed without its prefix. */
static bool lists_clients(const char *key)
{
    static const char *const names[] = { "allow", "reject", "rpc-auth-allow", "rpc-auth-reject",
                                         "export-dir" };
    const char *dot = strrchr(key, '.');

    for (unsigned i = 0; i < ARRAY_SIZE(names); i++)
        if (strcmp(dot ? dot + 1 : key, names[i]) == 0)
            return true;
    return false;
}

/* In place. A blank or line end between two items becomes the separator: "/a(b|c),/d". */
static void items_separate(char *list)
{
    bool is_enclosed = false;

    for (char *at = list; *at; at++) {
        const size_t blanks = strspn(at + 1, BLANKS);
        is_enclosed = *at == '(' || (is_enclosed && *at != ')');
        if (blanks > 0 && !strchr(BLANKS ",|(!", *at) && !strchr(",|()", at[1 + blanks]))
            at[1] = is_enclosed ? '|' : ',';
    }
}

/* Writes the blanks inside each path as a pattern. No value has any, since GlusterFS would put
 * them into its volfiles as they are. NULL: no memory. */
static char *paths_encode(const char *list)
{
    static const char blank[] = "[[:blank:]]";
    char *encoded = malloc(strlen(list) * sizeof(blank) + 1), *to = encoded;

    while (encoded && *(list += strspn(list, BLANKS ","))) {
        size_t bytes = strcspn(list, ",");
        while (strchr(BLANKS, list[bytes - 1]))
            bytes--;
        if (to > encoded)
            *to++ = ',';
        if (strcspn(list, "/*?[") >= bytes) /* or it would become a pattern for names */
            *to++ = '/';
        for (; bytes > 0; bytes--, list++)
            to = strchr(BLANKS, *list) ? stpcpy(to, blank) : mempcpy(to, list, 1);
    }
    if (encoded)
        *to = '\0';
    return encoded;
}

/* false: there is no value. */
static bool pair_add(json_t *pairs, const char *key, char *value)
{
    const char *dot = strrchr(key, '.');
    const bool has_paths = strcmp(dot ? dot + 1 : key, "trash-eliminate-path") == 0;
    AUTO_FREE char *encoded = NULL;

    if (has_paths && has_two_words(value) && !(value = encoded = paths_encode(value)))
        return false;
    if (strncmp(key, "user.", 5) != 0) { /* what users keep for themselves stays as it is */
        if (lists_clients(key))
            items_separate(value);
        bool joins_words = has_two_words(value);
        blanks_drop(value);
        if (joins_words)
            complain("Note: blanks are removed from the value of %s: it is '%s'", key, value);
    }
    if (!*key || !*value)
        return false;
    json_t *pair = json_pack("[ss]", key, value);
    return pair && json_array_append_new(pairs, pair) == 0;
}

static bool pair_ask(const struct order *order, const char *key, const char *value)
{
    if (strcmp(key, "nfs.disable") == 0 && strcmp(value, "off") == 0)
        return ask(order->cli, "Gluster NFS is being deprecated in favor of NFS-Ganesha Enter "
                               "\"yes\" to continue using Gluster NFS");
    if (strcmp(key, "cluster.enable-shared-storage") == 0 && strcmp(value, "disable") == 0)
        return ask(order->cli,
                   "Disabling cluster.enable-shared-storage will delete the shared storage "
                   "volume(gluster_shared_storage), which is used by snapshot scheduler, "
                   "geo-replication and NFS-Ganesha. Do you still want to continue?");
    return true;
}

/* A line of a group's file: KEY=VALUE, a comment, or nothing. */
static bool group_line_add(json_t *pairs, char *line)
{
    line += bom_bytes(line, strlen(line));
    line += strspn(line, " \t");
    line[strcspn(line, "\r\n")] = '\0';
    char *equals = strchr(line, '=');
    if (!*line || *line == '#')
        return true;
    if (!equals || json_array_size(pairs) >= GROUP_PAIRS_MAX)
        return false;
    *equals = '\0';
    blanks_drop(line);
    return pair_add(pairs, line, equals + 1);
}

static enum order_next group_read(struct order *order, const char *name, json_t *pairs)
{
    AUTO_FREE char *path = NULL, *line = NULL;
    size_t size = 0;
    unsigned number = 0;
    bool is_good = true;

    order_set(order, "group", json_string(name));
    if (asprintf(&path, GLUSTERD_DIR "/groups/%s", name) < 0)
        return ORDER_FAILED;
    FILE *file = strchr(name, '/') ? (errno = EINVAL, NULL) : fopen(path, "re");
    if (!file) {
        complain("Unable to open file '%s'. Error: %s", path, strerror(errno));
        return ORDER_FAILED;
    }
    for (; is_good && getline(&line, &size, file) >= 0; number++)
        is_good = group_line_add(pairs, line);
    if (fclose(file) == 0 && is_good && json_array_size(pairs) > 0)
        return ORDER_SEND;
    complain("%s must consist of KEY=VALUE lines: see line %u", path, MAX(number, 1u));
    return ORDER_FAILED;
}

enum order_next volume_set_parse(struct order *order)
{
    char **args = order->args;
    json_t *pairs = json_array();

    order_set(order, "pairs", pairs);
    if (order->count < 3 || order->count % 2 == 0 || !volume_take(order))
        return ORDER_USAGE;
    if (order->count == 3 && strcmp(args[1], "group") == 0)
        return group_read(order, args[2], pairs);
    for (unsigned i = 1; i < order->count; i += 2) {
        if (!pair_add(pairs, args[i], args[i + 1]))
            return ORDER_USAGE;
        if (!pair_ask(order, args[i], args[i + 1])) {
            complain("Aborted by user.");
            return ORDER_FAILED;
        }
    }
    return ORDER_SEND;
}

/* --- volume reset, volume get ----------------------------------------------------------------- */

enum order_next volume_reset_parse(struct order *order)
{
    unsigned count = order->count;

    if (count < 1 || count > 3 || !volume_take(order))
        return ORDER_USAGE;
    bool is_forced = count > 1 && strcmp(order->args[count - 1], "force") == 0;
    count -= is_forced;
    if (count > 2)
        return ORDER_USAGE;
    if (count == 2 && strcmp(order->args[1], "all") != 0)
        order_set(order, "key", json_string(order->args[1]));
    order_set(order, "force", json_boolean(is_forced));
    return ORDER_SEND;
}

enum order_next volume_get_parse(struct order *order)
{
    if (order->count != 2 || !volume_take(order))
        return ORDER_USAGE;
    order_set(order, "key", json_string(order->args[1]));
    return ORDER_SEND;
}
