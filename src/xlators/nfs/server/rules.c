/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/nfs/server/rules.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "rpc/admission.h"
#include "xlators/nfs/server/access/peer.h"

enum {
    KEY_BYTES_MAX = 512,
    ITEM_BYTES_MAX = 320,
    NOBODY = 65534
};

const char *nfs_volume_option(const struct option_set *options, const char *pattern,
                              const char *volume, const char *fallback)
{
    char key[KEY_BYTES_MAX];
    int star = (int)strcspn(pattern, "*");

    snprintf(key, sizeof(key), "%.*s%s%s", star, pattern, volume, pattern + star + 1);
    const char *value = option_set_get(options, key);
    return value ? value : fallback;
}

static bool flag_of(const struct option_set *options, const char *pattern, const char *volume,
                    const char *fallback)
{
    bool value;
    return option_parse_bool(nfs_volume_option(options, pattern, volume, fallback), &value) == 0 &&
           value;
}

static uint32_t id_of(const struct option_set *options, const char *pattern, const char *volume)
{
    const char *text = nfs_volume_option(options, pattern, volume, NULL);
    int64_t id;
    return text && option_parse_int(text, &id) == 0 ? (uint32_t)id : NOBODY;
}

int nfs_path_normalize(char *path)
{
    char *to = path;

    assert(path[0] == '/');
    for (const char *from = path; *from;) {
        size_t bytes = strcspn(++from, "/");
        if (bytes == 2 && from[0] == '.' && from[1] == '.')
            return -EACCES;
        if (bytes > 1 || (bytes == 1 && from[0] != '.')) {
            memmove(to, from - 1, bytes + 1);
            to += bytes + 1;
        }
        from += bytes;
    }
    *to = '\0';
    return 0;
}

uint32_t nfs_scope_of(const char *path, size_t bytes)
{
    return htonl(XXH32(path, bytes, 0) | 1);
}

/* entry: "/path" or "/path(host|host)". */
static int directory_add(struct nfs_rules *rules, char *entry)
{
    char *path = strsep(&entry, "(");
    const char *hosts = entry ? strsep(&entry, ")") : NULL;

    if (path[0] != '/' || (hosts && (!entry || *entry)) || nfs_path_normalize(path) < 0)
        return -EINVAL;
    struct nfs_directory *grown = reallocarray(rules->directories, rules->directory_count + 1,
                                               sizeof(*grown));
    if (!grown)
        return -ENOMEM;
    rules->directories = grown;
    grown[rules->directory_count++] = (struct nfs_directory){
        .path = path,
        .hosts = hosts ? hosts : "*",
        .scope = nfs_scope_of(path, strlen(path)),
    };
    return 0;
}

int nfs_rules_new(const struct option_set *options, const char *volume,
                  struct nfs_rules **ret_rules)
{
    const char *access = nfs_volume_option(options, "nfs3.*.volume-access", volume, "");
    const char *allow = nfs_volume_option(options, "rpc-auth.addr.*.allow", volume, "*");
    const char *reject = nfs_volume_option(options, "rpc-auth.addr.*.reject", volume, "");
    AUTO(nfs_rules) rules = malloc(sizeof(*rules));
    if (!rules)
        return -ENOMEM;

    *rules = (struct nfs_rules){
        .refs = 1,
        .is_suspended = flag_of(options, "nfs.*.disable", volume, "off"),
        .is_read_only = strcmp(access, "read-only") == 0,
        .allows_any_port = flag_of(options, "rpc-auth.ports.*.insecure", volume, "off"),
        .allows_auth_unix = flag_of(options, "rpc-auth.auth-unix.*", volume, "on"),
        .allows_auth_null = flag_of(options, "rpc-auth.auth-null.*", volume, "on"),
        .squashes_root = flag_of(options, "nfs3.*.root-squash", volume, "off"),
        .squashes_all = flag_of(options, "nfs3.*.all-squash", volume, "off"),
        .syncs_metadata = flag_of(options, "nfs3.*.sync-metadata", volume, "on"),
        .anonymous_uid = id_of(options, "nfs3.*.anonuid", volume),
        .anonymous_gid = id_of(options, "nfs3.*.anongid", volume),
        .allow = strdup(allow),
        .reject = strdup(reject),
        .also_reject = strdup(
            nfs_volume_option(options, "rpc-auth.addr.*.also-reject", volume, "")),
        .directory_text = strdup(nfs_volume_option(options, "nfs3.*.export-dir", volume, "")),
        .mutex = PTHREAD_MUTEX_INITIALIZER,
    };
    if (!rules->allow || !rules->reject || !rules->also_reject || !rules->directory_text)
        return -ENOMEM;
    const char *lookup = option_set_get(options, "rpc-auth.addr.namelookup") ?: "off";
    int ret = strchr(reject, '@') ? -EINVAL : option_parse_bool(lookup, &rules->looks_up_names);
    for (char *rest = rules->directory_text; ret == 0 && rest && *rest;)
        ret = directory_add(rules, strsep(&rest, ","));
    if (ret == 0)
        *ret_rules = TAKE(rules);
    return ret;
}

void nfs_rules_unref(struct nfs_rules *rules)
{
    if (!rules || --rules->refs > 0)
        return;
    free(rules->allow);
    free(rules->reject);
    free(rules->also_reject);
    free(rules->directory_text);
    free(rules->directories);
    free(rules);
}

const struct nfs_directory *nfs_rules_directory(const struct nfs_rules *rules, const char *path)
{
    const struct nfs_directory *best = NULL;

    for (unsigned i = 0; i < rules->directory_count; i++) {
        const struct nfs_directory *entry = &rules->directories[i];
        size_t bytes = strlen(entry->path);
        if (strncmp(path, entry->path, bytes) == 0 && (!path[bytes] || path[bytes] == '/') &&
            (!best || bytes > strlen(best->path)))
            best = entry;
    }
    return best;
}

static bool item_matches(const char *item, struct nfs_peer *peer, bool by_name)
{
    if (!*item || strcmp(item, "none") == 0)
        return false;
    if (*item == '!')
        return !nfs_peer_matches(peer, item + 1) && !peer->is_uncertain;
    return by_name ? nfs_peer_matches(peer, item) : nfs_peer_has_address(peer, item);
}

static bool list_matches(const char *list, struct nfs_peer *peer, bool by_name)
{
    address_list_refresh(list);
    while (*list) {
        char item[ITEM_BYTES_MAX];
        size_t bytes = strcspn(list, ",|");

        snprintf(item, sizeof(item), "%.*s", (int)bytes, list);
        if (item_matches(item, peer, by_name))
            return true;
        list += bytes + (list[bytes] != '\0');
    }
    return false;
}

/* Patterns reject also without nfs.addr-namelookup, so that resetting it admits nobody. */
static bool decide(const struct nfs_rules *rules, struct nfs_peer *peer, uint32_t scope)
{
    const int rejected = admission_list_match(rules->also_reject,
                                              &(struct admission_caller){ .peer = peer->address });

    peer->is_uncertain |= rejected < 0;
    if (rejected > 0 || list_matches(rules->reject, peer, true) || peer->is_uncertain ||
        !list_matches(rules->allow, peer, rules->looks_up_names))
        return false;
    for (unsigned i = 0; i < rules->directory_count; i++)
        if (rules->directories[i].scope == scope &&
            list_matches(rules->directories[i].hosts, peer, rules->looks_up_names))
            return true;
    return scope == 0;
}

bool nfs_rules_allow_host(struct nfs_rules *rules, const struct env_address *peer, uint32_t scope,
                          uint64_t cache_ns)
{
    if (scope == 0 && !rules->reject[0] && !rules->also_reject[0] && strcmp(rules->allow, "*") == 0)
        return true;

    struct nfs_decision now = { .scope = scope, .made_ns = env_now_ns() };
    address_host(peer, now.host);
    struct nfs_decision
        *cached = &rules->decisions[XXH32(now.host, strlen(now.host), scope) % NFS_DECISIONS];
    {
        HOLD(&rules->mutex);
        if (cached->scope == scope && strcmp(cached->host, now.host) == 0 &&
            now.made_ns - cached->made_ns < cache_ns)
            return cached->is_allowed;
    }
    struct nfs_peer client;
    nfs_peer_init(&client, peer);
    now.is_allowed = decide(rules, &client, scope);
    if (!now.is_allowed && client.is_uncertain)
        return false;
    HOLD(&rules->mutex);
    *cached = now;
    return now.is_allowed;
}

bool nfs_rules_allow(struct nfs_rules *rules, const struct env_address *peer, uint32_t scope,
                     uint64_t cache_ns)
{
    return (rules->allows_any_port || !address_is_unprivileged(peer)) &&
           nfs_rules_allow_host(rules, peer, scope, cache_ns);
}
