/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/records/access.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fop/uid_list.h"
#include "mgmt/config/records/secure.h"
#include "mgmt/config/safe_options.h"
#include "mgmt/config/volume.h"

/* --- lists ------------------------------------------------------------------------------------ */

static bool item_is(const char *start, size_t length, const char *item)
{
    return length == strlen(item) && strncasecmp(start, item, length) == 0;
}

bool host_list_is_open(const char *list)
{
    static const char separators[] = ", ()|";

    for (size_t length; list && *(list += strspn(list, separators)); list += length) {
        length = strcspn(list, separators);
        if (strspn(list, "*.:") == length && memchr(list, '*', length))
            return true;
        if (*list == '!' || item_is(list, length, "all") ||
            (length > 2 && strncmp(list + length - 2, "/0", 2) == 0))
            return true;
    }
    return !list;
}

/* Moves to the next item, and returns its length. 0: the list has ended. */
static size_t item_next(const char **list)
{
    if (!*list)
        return 0;
    *list += strspn(*list, ",");
    return strcspn(*list, ",");
}

bool host_list_has(const char *list, const char *item)
{
    for (size_t length; (length = item_next(&list)); list += length)
        if (item_is(list, length, item))
            return true;
    return false;
}

static int item_append(char **list, const char *start, size_t length)
{
    const bool is_empty = !*list || !**list || strcasecmp(*list, NO_HOST) == 0;
    char *longer = NULL;

    if (asprintf(&longer, "%s%s%.*s", is_empty ? "" : *list, is_empty ? "" : ",", (int)length,
                 start) < 0)
        return -ENOMEM;
    free(*list);
    *list = longer;
    return 0;
}

int host_list_add(char **list, const char *item)
{
    return host_list_has(*list, item) ? 0 : item_append(list, item, strlen(item));
}

int host_list_drop(char **list, const char *item)
{
    AUTO_FREE char *shorter = strdup(NO_HOST);
    const char *at = *list;
    int ret = shorter ? 0 : -ENOMEM;

    for (size_t length; ret == 0 && (length = item_next(&at)); at += length)
        if (!item_is(at, length, item))
            ret = item_append(&shorter, at, length);
    if (ret < 0)
        return ret;
    free(*list);
    *list = TAKE(shorter);
    return 0;
}

json_t *host_list_items(const char *list)
{
    json_t *items = json_array();

    for (size_t length; (length = item_next(&list)); list += length)
        if (!item_is(list, length, NO_HOST))
            json_array_append_new(items, json_stringn(list, length));
    return items;
}

/* --- a volume's rules ------------------------------------------------------------------------- */

int access_close_to_users(struct volume *volume)
{
    return volume_set_option(volume, "client.bind-insecure", "off")
               ?: volume_set_option(volume, INSECURE_OPTION, "off")
               ?: volume_set_option(volume, ANY_USER_OPTION, NO_HOST);
}

int access_close(struct volume *volume)
{
    return access_close_to_users(volume) ?: volume_set_option(volume, ALLOW_OPTION, OWN_HOST);
}

bool access_is_decided(const struct volume *volume)
{
    return volume_option(volume, ANY_USER_OPTION);
}

bool access_admits_any_user(const struct volume *volume)
{
    return !volume_option(volume, INSECURE_OPTION) || volume_has(volume, INSECURE_OPTION);
}

bool access_keys_suffice(const struct volume *volume)
{
    const char *list = volume_option(volume, ALLOW_OPTION) ?: "";

    return access_is_decided(volume) && item_is(list, strcspn(list, ","), OWN_HOST);
}

/* A server without peers is no member, but its bricks name it. */
char *access_servers(const struct config *config, const struct volume *volume)
{
    AUTO_FREE char *list = NULL;
    int ret = host_list_add(&list, OWN_HOST);

    for (unsigned i = 0; i < config->members.count; i++)
        for (unsigned j = 0; j < config->members.list[i].name_count && ret == 0; j++)
            ret = host_list_add(&list, config->members.list[i].names[j]);
    for (unsigned i = 0; i < volume->brick_count && ret == 0; i++)
        ret = host_list_add(&list, volume->bricks[i].host);
    return ret < 0 ? NULL : TAKE(list);
}

bool access_nfs_follows(const struct config *config, const struct volume *volume)
{
    return !volume_option(volume, NFS_ALLOW_OPTION) && access_is_decided(volume) &&
           secure_state(config) != POOL_ENFORCED;
}

/* A host that may mount only a directory must not get the whole volume. */
static int whole_volume_hosts_add(char **list, const char *allow)
{
    int ret = 0;

    for (size_t length; ret == 0 && (length = item_next(&allow)); allow += length)
        if (*allow != '/' && !item_is(allow, length, OWN_HOST))
            ret = item_append(list, allow, length);
    return ret;
}

char *access_nfs_clients(const struct config *config, const struct volume *volume)
{
    const char *own = volume_option(volume, NFS_ALLOW_OPTION);
    const char *allow = volume_option(volume, ALLOW_OPTION) ?: "*";

    if (own || !access_is_decided(volume))
        return strdup(own ?: "*");
    if (access_nfs_follows(config, volume) && host_list_has(allow, "*"))
        return strdup("*");
    AUTO_FREE char *list = access_servers(config, volume);
    if (!list || (access_nfs_follows(config, volume) && whole_volume_hosts_add(&list, allow) < 0))
        return NULL;
    return TAKE(list);
}

struct admission_rules access_rules(const struct volume *volume, const char *servers)
{
    return (struct admission_rules){
        .allow = volume_option(volume, ALLOW_OPTION) ?: "*",
        .reject = volume_option(volume, REJECT_OPTION),
        .servers = servers,
        .any_user = volume_option(volume, ANY_USER_OPTION),
        .admits_any_user = access_admits_any_user(volume),
    };
}

/* --- protections ------------------------------------------------------------------------------ */

static const struct protection {
    const char *key;
    const char *strictest; /* NULL: no value is */
} protections[] = {
    { ALLOW_OPTION, NULL },
    { REJECT_OPTION, NULL },
    { ANY_USER_OPTION, NO_HOST },
    { "auth.ssl-allow", NULL },
    { GLUSTERFS_CLIENTS_OPTION, "auto" },
    { INSECURE_OPTION, "off" },
    { "client.bind-insecure", "off" },
    { "server.ssl", "on" },
    { "client.ssl", "on" },
    { "server.root-squash", "on" },
    { "server.all-squash", "on" },
    { READ_ONLY_USERS_OPTION, NULL },
    { "server.manage-gids", "on" },
    { "server.dynamic-auth", "on" },
    { NFS_ALLOW_OPTION, NULL },
    { "nfs.rpc-auth-reject", NULL },
    { "nfs.rpc-auth-null", "off" },
    { "nfs.ports-insecure", "off" },
    { "nfs.volume-access", "read-only" },
    { "nfs.export-dir", NULL },
    { "nfs.export-dirs", "off" },
    { "nfs.export-volumes", "off" },
    { "nfs.exports-auth-enable", "on" },
    { EXPORTS_SQUASH_OPTION, "on" },
};

static const struct protection *protection_named(const char *key)
{
    for (size_t i = 0; i < ARRAY_SIZE(protections); i++)
        if (strcmp(protections[i].key, key) == 0)
            return &protections[i];
    return NULL;
}

bool access_is_protection(const char *key)
{
    return protection_named(key);
}

static bool means_same(const char *a, const char *b)
{
    bool is_a, is_b;

    if (!a || !b)
        return false;
    return strcmp(a, b) == 0 ||
           (option_parse_bool(a, &is_a) == 0 && option_parse_bool(b, &is_b) == 0 && is_a == is_b);
}

bool access_only_tightens(const struct volume *volume, const char *key, const char *value)
{
    const struct protection *protection = protection_named(key);

    return !protection || means_same(value, protection->strictest) ||
           means_same(value, volume_option(volume, key));
}
