/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What can be said against `volume set`. Types and ranges are those of options.def; the rules of
 * single keys are in check_rule. Texts are those that scripts know. */
#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <regex.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysinfo.h>

#include "core/address.h"
#include "core/env.h"
#include "fop/uid_list.h"
#include "mgmt/config/records/sideline.h"
#include "mgmt/store/store.h"
#include "mgmt/config/volume_option.h"

enum {
    KEY_BYTES_MAX = 256,
    VALUE_BYTES_MAX = 16 << 10,
    HINT_BYTES_MAX = 128,
    SEPARATOR_BYTES_MAX = 15,
    RESOLVED_MAX = 16
};

struct check {
    const struct config *config;
    const struct volume *volume; /* NULL: the pool */
    const struct volume_option *option;
    const char *key, *value; /* as typed */
    char *error;
};

static int refuse(const struct check *check, const char *format, ...) printf_like(2, 3);
/* For a value that others may have a use for: profiles go on without it. */
#define refuse_useless(...) (refuse(__VA_ARGS__), -EOPNOTSUPP)
static int refuse(const struct check *check, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(check->error, VOLUME_OPTION_ERROR_SIZE, format, args);
    va_end(args);
    return -EINVAL;
}

static bool is_on(const char *value)
{
    bool truth = false;
    return value && option_parse_bool(value, &truth) == 0 && truth;
}

static bool is_default(const struct check *check)
{
    const char *fallback = check->option->fallback;
    bool truth, usual;

    if (!fallback)
        return false;
    if (check->option->type->type == OPT_BOOL && option_parse_bool(check->value, &truth) == 0 &&
        option_parse_bool(fallback, &usual) == 0)
        return truth == usual;
    return strcmp(check->value, fallback) == 0;
}

/* --- texts that files can hold ---------------------------------------------------------------- */

/* Files of the store have one line an option, and volume files are read with back-quotes run by a
 * shell where others read them. */
static int check_texts(const struct check *check)
{
    size_t key = strlen(check->key), value = strlen(check->value);

    if (key > KEY_BYTES_MAX)
        return refuse(check,
                      "option : %.64s.. is too long: its name has %zu bytes, and the limit is %d",
                      check->key, key, KEY_BYTES_MAX);
    if (value > VALUE_BYTES_MAX)
        return refuse(check,
                      "option : the value of %s is too long: it has %zu bytes, and the limit is %d",
                      check->key, value, VALUE_BYTES_MAX);
    if (value == 0)
        return refuse(check, "option : %s needs a value", check->key);
    for (const char *at = check->key; *at; at++)
        if (!isgraph((unsigned char)*at) || strchr("=\"\\`", *at))
            return refuse(check, "option : its name has an invalid character");
    for (const char *at = check->value; *at; at++)
        if (iscntrl((unsigned char)*at) || *at == '`')
            return refuse(check, "option : the value of %s has an invalid character",
                          check->key);
    return 0;
}

/* --- keys with a command of their own --------------------------------------------------------- */

static bool is_switched_elsewhere(const char *key)
{
    return strcmp(key, "features.bitrot") == 0 || strcmp(key, "features.quota") == 0 ||
           strcmp(key, "features.inode-quota") == 0;
}

static int check_command(const struct check *check)
{
    static const struct {
        const char *key, *value, *verdict, *command;
    } rows[] = {
        { "features.bitrot", "", "is invalid command", "bitrot <VOLNAME> {enable|disable}" },
        { "features.scrub", "", "is invalid command", "bitrot <VOLNAME> scrub {pause|resume}" },
        { "features.scrub-freq", "", "is invalid command",
          "bitrot <VOLNAME> scrub-frequency {hourly|daily|weekly|biweekly|monthly}" },
        { "features.scrub-throttle", "", "is invalid command",
          "bitrot <VOLNAME> scrub-throttle {lazy|normal|aggressive}" },
        { "features.quota", " on", "is deprecated", "quota <VOLNAME> enable" },
        { "features.inode-quota", " on", "is deprecated", "inode-quota <VOLNAME> enable" },
        { "cluster.granular-entry-heal", " {enable, disable}", "is not supported",
          "heal <VOLNAME> granular-entry-heal {enable, disable}" },
    };

    if (strcmp(check->option->key, "cluster.granular-entry-heal") == 0 &&
        check->volume->status != VOLUME_STARTED)
        return 0; /* nothing can be waiting for a heal that knows the other way */
    if (is_switched_elsewhere(check->option->key) && is_default(check))
        return 0; /* a genuine server left it on, and its command is not here to end it */
    for (unsigned i = 0; i < ARRAY_SIZE(rows); i++)
        if (strcmp(rows[i].key, check->option->key) == 0)
            return refuse(check,
                          " 'gluster volume set <VOLNAME> %s%s' %s. Use 'gluster volume %s' "
                          "instead.",
                          check->key, rows[i].value, rows[i].verdict, rows[i].command);
    return 0;
}

/* --- whose it is ------------------------------------------------------------------------------ */

static int check_scope(const struct check *check)
{
    const struct volume_option *option = check->option;

    if (strcmp(option->key, "cluster.max-op-version") == 0)
        return refuse(check, "Not a valid option to set");
    if (!check->volume && !option->is_of_pool)
        return refuse(check, "Not a valid option for all volumes");
    if (check->volume && strcmp(option->key, "cluster.op-version") == 0)
        return refuse(check, "Option \"%s\" is not valid for a single volume", option->key);
    if (check->volume && option->is_of_pool)
        return refuse(check, "Not a valid option for single volume");
    if (option->op_version > check->config->op_version)
        return refuse(check, "option: %s op-version mismatch", option->key);
    return 0;
}

/* --- lists of clients ------------------------------------------------------------------------- */

bool volume_option_lists_clients(const char *key)
{
    return option_list_has("auth.allow,auth.any-user,auth.reject,nfs.rpc-auth-allow,"
                           "nfs.rpc-auth-reject,nfs.export-dir",
                           key);
}

/* Stricter than the option's type, which must still take what earlier releases have stored. */
static int check_clients(const struct check *check)
{
    AUTO_FREE char *copy = strdup(check->value);
    char *rest = copy;

    for (char *items; (items = strsep(&rest, ","));) {
        if (*items == '/') { /* "/directory(a|b)" */
            strsep(&items, "(");
            items = strsep(&items, ")");
        }
        for (const char *item; (item = strsep(&items, "|"));)
            if (*item && !address_item_is_possible(item + (*item == '!')))
                return refuse(check,
                              "%s: no client can match '%.100s'. List addresses, networks such as "
                              "192.0.2.0/29, patterns such as 192.0.2.*, or host names",
                              check->option->key, item);
    }
    return copy ? 0 : -ENOMEM;
}

/* --- auth.reject ------------------------------------------------------------------------------ */
/* A server that is shut out could not heal or rebalance its own volume: it cannot be listed. */

static unsigned address_bytes(const char *text, uint8_t bytes[16])
{
    if (inet_pton(AF_INET, text, bytes) == 1)
        return 4;
    return inet_pton(AF_INET6, text, bytes) == 1 ? 16 : 0;
}

static bool prefix_has(const char *prefix, const char *address)
{
    char net[INET6_ADDRSTRLEN];
    uint8_t a[16], b[16];
    const char *slash = strchr(prefix, '/');
    unsigned bits = (unsigned)atoi(slash + 1);

    snprintf(net, sizeof(net), "%.*s", (int)(slash - prefix), prefix);
    unsigned bytes = address_bytes(net, a);
    if (bytes == 0 || bytes != address_bytes(address, b) || bits > bytes * 8)
        return false;
    for (unsigned i = 0; i < bits; i++)
        if ((a[i / 8] ^ b[i / 8]) & (0x80 >> (i % 8)))
            return false;
    return true;
}

static bool list_has(const char *list, const char *address)
{
    AUTO_FREE char *copy = strdup(list);
    char *rest = copy;

    for (char *item; copy && (item = strsep(&rest, ",")) != NULL;) {
        bool matches = item[0] != '/' && strchr(item, '/') ? prefix_has(item, address)
                                                           : fnmatch(item, address, 0) == 0;
        if (matches || strcasecmp(item, "all") == 0)
            return true;
    }
    return false;
}

static bool list_has_host(const char *list, const char *host)
{
    struct env_address found[RESOLVED_MAX];
    uint8_t bytes[16];

    if (list_has(list, host))
        return true;
    if (address_bytes(host, bytes) > 0)
        return false;
    int count = env_resolve(host, 0, AF_UNSPEC, found, RESOLVED_MAX);
    for (int i = 0; i < count; i++) {
        const struct sockaddr_storage *address = &found[i].sockaddr;
        const void *number = address->ss_family == AF_INET
                                 ? (const void *)&((const struct sockaddr_in *)address)->sin_addr
                                 : &((const struct sockaddr_in6 *)address)->sin6_addr;
        char text[INET6_ADDRSTRLEN];
        if (inet_ntop(address->ss_family, number, text, sizeof(text)) && list_has(list, text))
            return true;
    }
    return false;
}

static int check_reject(const struct check *check)
{
    const struct volume *volume = check->volume;

    for (unsigned i = 0; i < volume->brick_count; i++)
        if (list_has_host(check->value, volume->bricks[i].host))
            return refuse(check,
                          "auth.reject %s would shut out %s, a server of this volume: list only "
                          "clients, or use auth.allow",
                          check->value, volume->bricks[i].host);
    return 0;
}

/* --- rules of single keys --------------------------------------------------------------------- */

static bool is_replicated(const struct volume *volume)
{
    return volume->type == VOLUME_REPLICATE;
}

static int check_replicated(const struct check *check)
{
    if (is_replicated(check->volume))
        return 0;
    return refuse_useless(check, "Cannot set %s for a non-replicate volume.", check->option->key);
}

static int check_dispersed(const struct check *check)
{
    if (check->volume->type == VOLUME_DISPERSE)
        return 0;
    return refuse_useless(check, "Cannot set %s for a non-disperse volume.", check->option->key);
}

static int check_fragment_quorum(const struct check *check)
{
    const struct volume *volume = check->volume;
    const unsigned least = volume->disperse - volume->redundancy;
    int64_t count = 0;

    const int ret = check_dispersed(check);
    if (ret < 0 || option_parse_int(check->value, &count) < 0 || count == 0 ||
        (count >= least && count <= volume->disperse))
        return ret;
    return refuse(check, "%s must be 0, or between %u and %u on this volume", check->option->key,
                  least, volume->disperse);
}

static int check_healed(const struct check *check)
{
    if (check->volume->type != VOLUME_DISTRIBUTE)
        return 0;
    return refuse_useless(check, "Volume %s is not of replicate type", check->volume->name);
}

static int check_quorum_count(const struct check *check)
{
    int64_t count = 0;
    int ret = check_replicated(check);

    if (ret < 0)
        return ret;
    if (option_parse_int(check->value, &count) == 0 && count >= 1 &&
        count <= check->volume->replica)
        return 0;
    return refuse(check, "%s in %s %s is out of range [1 - %u]", check->value, check->option->key,
                  check->value, check->volume->replica);
}

static int check_spread(const struct check *check)
{
    const struct volume *volume = check->volume;
    unsigned subvolumes = volume->brick_count / MAX(volume_set_size(volume), 1u);
    int64_t spread = 0;

    if (option_parse_int(check->value, &spread) == 0 && spread <= subvolumes)
        return 0;
    return refuse(check, "subvols-per-directory(%s) is greater than the number of subvolumes(%u).",
                  check->value, subvolumes);
}

static int check_throttle(const struct check *check)
{
    static const char *const words[] = { "lazy", "normal", "aggressive" };
    int processors = MAX(get_nprocs(), 1);
    int64_t threads = 0;

    for (unsigned i = 0; i < ARRAY_SIZE(words); i++)
        if (strcmp(check->value, words[i]) == 0)
            return 0;
    if (option_parse_int(check->value, &threads) == 0 && threads >= 1 && threads <= processors)
        return 0;
    return refuse(check,
                  "%s should be {lazy|normal|aggressive} or a number up to number of cores "
                  "available (cores available - %d)",
                  check->option->key, processors);
}

/* Of two keys that exclude each other, the other one is on. */
static int check_rival(const struct check *check, const char *rival, const char *names)
{
    if (!is_on(check->value) || !is_on(volume_option(check->volume, rival)))
        return 0;
    return refuse(check, "%s cannot be set together", names);
}

static int check_nufa(const struct check *check)
{
    return check_rival(check, "cluster.switch", "nufa and switch");
}

static int check_switch(const struct check *check)
{
    return check_rival(check, "cluster.nufa", "nufa and switch");
}

/* Who reads such a volume without shards finds the first block of each large file, and no more. */
static int check_shard(const struct check *check)
{
    const char *now = check->volume ? volume_option(check->volume, "features.shard") : NULL;

    if (!is_on(now) || is_on(check->value))
        return 0;
    return refuse(check, "features.shard cannot be switched off: large files of volume %s are "
                         "stored in blocks, and all but the first would be missing",
                  check->volume->name);
}

/* Bricks listen to one family, and clients look for them in the one that their volume file names:
 * connected mounts would leave a running brick, and not find it again. */
static int check_family(const struct check *check)
{
    const struct volume *volume = check->volume;
    const char *now = volume_option(volume, check->option->key);
    bool is_six = strcmp(check->value, "inet6") == 0;
    struct env_address found;

    if (strcmp(check->value, now ? now : check->option->fallback) == 0)
        return 0;
    if (volume->status == VOLUME_STARTED)
        return refuse(check,
                      "%s cannot be set to %s while volume %s is started: its mounts would be "
                      "disconnected. Stop the volume first.",
                      check->option->key, check->value, volume->name);
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (env_resolve(volume->bricks[i].host, 0, is_six ? AF_INET6 : AF_INET, &found, 1) <= 0)
            return refuse(check, "%s cannot be %s: %s, the host of a brick, has no IPv%d address",
                          check->option->key, check->value, volume->bricks[i].host,
                          is_six ? 6 : 4);
    return 0;
}

static bool is_off(const struct volume *volume, const char *key)
{
    const char *value = volume_option(volume, key);
    return value && !is_on(value);
}

/* Clients call from high ports until they are told otherwise. A brick that takes only low ones
 * would refuse them all, those on its own host too: the clients come first, and leave last. */
static int check_high_ports_taken(const struct check *check)
{
    if (is_on(check->value) || is_off(check->volume, "client.bind-insecure"))
        return 0;
    return refuse(check,
                  "server.allow-insecure off would shut out all clients of volume %s: they connect "
                  "from ports above 1023. Set client.bind-insecure off first.",
                  check->volume->name);
}

static int check_high_ports_used(const struct check *check)
{
    if (!is_on(check->value) || !is_off(check->volume, "server.allow-insecure"))
        return 0;
    return refuse(check,
                  "client.bind-insecure on would shut out all clients of volume %s: its bricks "
                  "accept only ports below 1024. Set server.allow-insecure on first.",
                  check->volume->name);
}

static int check_owner(const struct check *check)
{
    int64_t id = 0;

    if (option_parse_int(check->value, &id) < 0 || id < UINT32_MAX)
        return 0;
    return refuse(check, "'%s' in 'option %s %s' is greater than maximum value '%u'", check->value,
                  check->option->option, check->value, UINT32_MAX - 1);
}

static int check_shared_process(const struct check *check)
{
    int64_t count = 0;

    if (option_parse_int(check->value, &count) == 0 && count != 1)
        return 0;
    return refuse(check, "%s cannot be 1: use cluster.brick-multiplex off", check->option->key);
}

/* The lowest with which all that is set goes on to act. */
static unsigned op_version_needed(const struct config *config)
{
    unsigned needed = 1;

    for (unsigned i = 0; i < config->volume_count; i++)
        needed = MAX(needed, store_op_version(config->volumes[i]));
    for (unsigned i = 0; i < config->options.count; i++) {
        const struct volume_option *option = volume_option_find(config->options.pairs[i].key);
        needed = option ? MAX(needed, option->op_version) : needed;
    }
    return needed;
}

static int check_op_version(const struct check *check)
{
    int64_t wanted = 0, needed = op_version_needed(check->config);

    if (option_parse_int(check->value, &wanted) < 0)
        return refuse(check, "invalid number format \"%s\" in option \"op-version\"", check->value);
    if (wanted > OP_VERSION_MAX && wanted != check->config->op_version)
        return refuse(check,
                      "Required op_version (%lld) is not supported. Max supported op version is %d",
                      (long long)wanted, OP_VERSION_MAX);
    if (wanted == check->config->op_version)
        return refuse(check,
                      "Required op-version (%lld) should not be equal or lower than current "
                      "cluster op-version (%u).",
                      (long long)wanted, check->config->op_version);
    if (wanted < needed) /* raising it can be taken back, up to here */
        return refuse(check,
                      "Required op-version (%lld) is too low: options that are set need %lld",
                      (long long)wanted, (long long)needed);
    return 0;
}

/* Of this server; others have a directory of their own. */
static int check_directory(const struct check *check)
{
    struct stat found;

    if (env_fstatat(AT_FDCWD, check->value, &found, 0) == 0 && S_ISDIR(found.st_mode))
        return 0;
    return refuse(check, "Failed: %s is not a directory", check->value);
}

static int check_shared_storage(const struct check *check)
{
    if (strcmp(check->value, "enable") == 0 || strcmp(check->value, "disable") == 0)
        return 0;
    return refuse(check, "Invalid option(%s). Valid options are 'enable' and 'disable'",
                  check->value);
}

static bool matches(const char *pattern, const char *text)
{
    regex_t regex;

    if (regcomp(&regex, pattern, REG_EXTENDED | REG_NOSUB) != 0)
        return false;
    bool is_match = regexec(&regex, text, 0, NULL, 0) == 0;
    regfree(&regex);
    return is_match;
}

static int check_nfs_clients(const struct check *check)
{
    if (!matches("@|(^|,)/", check->value) &&
        (is_on(volume_option(check->volume, "nfs.addr-namelookup")) ||
         !matches("[*?][^,]*[g-zG-Z]|[g-zG-Z][^,]*[*?]", check->value)))
        return 0;
    return refuse(check, "%s takes addresses, networks and host names. Wildcards in names need "
                  "nfs.addr-namelookup, and netgroups the exports file", check->option->key);
}

static int check_nfs_directories(const struct check *check)
{
    if (matches("^(/[^,()]*([(][^,()@]+[)])?(,|$))+$", check->value) &&
        !matches("/[.][.]([/,(]|$)", check->value))
        return 0;
    return refuse(check, "nfs.export-dir takes absolute paths without '..', each optionally with "
                  "its clients: /a(10.0.0.0/8|host),/b");
}

/* The values of debug.trace and its like name the translator above which they are inserted. */
static int check_debug_place(const struct check *check)
{
    if (matches("^(off|client|posix|arbiter|trash|changelog|bitrot-stub|access-control|locks|worm|"
                "read-only|leases|upcall|io-threads|selinux|marker|barrier|index|quota|cdc|"
                "namespace|sdfs|io-stats)$", check->value))
        return 0;
    return refuse(check, "%s takes a place in the graph: client, a brick's translator such as "
                  "posix, locks or io-stats, or off", check->option->key);
}

static int check_pattern(const struct check *check)
{
    regex_t regex;

    if (regcomp(&regex, check->value, REG_EXTENDED) != 0)
        return refuse(check, "%s takes an extended regular expression", check->option->key);
    regfree(&regex);
    return 0;
}

static int check_read_brick(const struct check *check)
{
    const struct volume *volume = check->volume;

    if (!is_replicated(volume))
        return 0; /* the reply says that it has no effect */
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (!volume->bricks[i].id || strcmp(volume->bricks[i].id, check->value) == 0)
            return 0;
    return refuse(check, "%s takes a brick's name in the volume file, such as %s",
                  check->option->key, volume->bricks[0].id);
}

static int check_read_index(const struct check *check)
{
    int64_t index = 0;

    if (!is_replicated(check->volume) || option_parse_int(check->value, &index) < 0 ||
        (index >= -1 && index < check->volume->replica))
        return 0;
    return refuse(check, "%s must be from -1 to %u on this volume", check->option->key,
                  check->volume->replica - 1);
}

static int check_port(const struct check *check)
{
    int64_t port = 0;

    if (option_parse_int(check->value, &port) == 0 && port >= 0 && port <= UINT16_MAX)
        return 0;
    return refuse(check, "%s takes a port from 1 to %d", check->option->key, UINT16_MAX);
}

static int check_separator(const struct check *check)
{
    if (strlen(check->value) <= SEPARATOR_BYTES_MAX)
        return 0;
    return refuse(check, "%s can have at most %d bytes", check->option->key, SEPARATOR_BYTES_MAX);
}

/* A file's blocks would lack its state, and without features.ctime a read can change its date. */
static int check_retention(const struct check *check)
{
    static const char *const keys[] = { "features.worm-file-level", "features.shard",
                                        "features.ctime" };
    const char *values[ARRAY_SIZE(keys)];

    for (unsigned i = 0; i < ARRAY_SIZE(keys); i++)
        values[i] = strcmp(check->option->key, keys[i]) ? volume_option(check->volume, keys[i])
                                                        : check->value;
    if (!is_on(values[0]) || (!is_on(values[1]) && is_on(values[2] ?: "on")))
        return 0;
    return refuse(check, "features.worm-file-level needs features.shard off and features.ctime on");
}

static int check_sharding(const struct check *check)
{
    return check_shard(check) ?: check_retention(check);
}

static int check_trash_name(const struct check *check)
{
    if (strlen(check->value) <= 200 &&
        !matches("/|^[.]([.]?|shard|snaps|meta|gfid|glusterfs.*)$", check->value))
        return 0;
    return refuse(check, "%s takes an unreserved name of up to 200 bytes, without a slash",
                  check->option->key);
}

static int check_sideline(const struct check *check)
{
    const char *fault = sideline_option_check(check->volume, check->value);

    return fault ? refuse(check, SIDELINE_OPTION " %s", fault) : 0;
}

static int check_user_ids(const struct check *check)
{
    struct uid_list users;

    if (uid_list_parse(check->value, &users) == 0)
        return 0;
    return refuse(check, "%s takes at most %d user IDs other than 0, separated by commas",
                  check->option->key, UID_LIST_MAX);
}

static int check_rule(const struct check *check)
{
    static const struct {
        const char *key;
        int (*check)(const struct check *check);
    } rows[] = {
        { "features.read-only-users", check_user_ids },
        { "cluster.self-heal-daemon", check_healed },
        { "cluster.disperse-self-heal-daemon", check_dispersed },
        { "cluster.metadata-self-heal", check_replicated },
        { "cluster.data-self-heal", check_replicated },
        { "cluster.entry-self-heal", check_replicated },
        { "cluster.shd-max-threads", check_replicated },
        { "disperse.shd-max-threads", check_dispersed },
        { "disperse.quorum-count", check_fragment_quorum },
        { "cluster.quorum-count", check_quorum_count },
        { SIDELINE_OPTION, check_sideline },
        { "cluster.subvols-per-directory", check_spread },
        { "cluster.rebal-throttle", check_throttle },
        { "cluster.rsync-hash-regex", check_pattern },
        { "cluster.extra-hash-regex", check_pattern },
        { "cluster.read-subvolume", check_read_brick },
        { "cluster.read-subvolume-index", check_read_index },
        { "client.ta-brick-port", check_port },
        { "storage.gfid2path-separator", check_separator },
        { "cluster.nufa", check_nufa },
        { "cluster.switch", check_switch },
        { "features.shard", check_sharding },
        { "features.ctime", check_retention },
        { "features.worm-file-level", check_retention },
        { "features.trash-dir", check_trash_name },
        { "debug.trace", check_debug_place },
        { "debug.error-gen", check_debug_place },
        { "debug.delay-gen", check_debug_place },
        { "cluster.max-bricks-per-process", check_shared_process },
        { "cluster.op-version", check_op_version },
        { "cluster.enable-shared-storage", check_shared_storage },
        { "auth.reject", check_reject },
        { "nfs.rpc-auth-allow", check_nfs_clients },
        { "nfs.rpc-auth-reject", check_nfs_clients },
        { "nfs.export-dir", check_nfs_directories },
        { "transport.address-family", check_family },
        { "server.allow-insecure", check_high_ports_taken },
        { "client.bind-insecure", check_high_ports_used },
        { "server.statedump-path", check_directory },
        { "storage.owner-uid", check_owner },
        { "storage.owner-gid", check_owner },
    };

    for (unsigned i = 0; i < ARRAY_SIZE(rows); i++)
        if (strcmp(rows[i].key, check->option->key) == 0)
            return rows[i].check(check);
    return 0;
}

/* --- types ------------------------------------------------------------------------------------ */

/* Texts that differ from those of all other options. */
static int check_type(const struct check *check)
{
    static const struct {
        const char *key, *before, *after; /* the value is between them */
    } rows[] = {
        { "locks.mandatory-locking", "Invalid option value '",
          "': Available options are 'off', 'file', 'forced' or 'optimal'" },
        { "features.uss", "", " is not a valid boolean value. features.uss expects a valid "
                              "boolean value." },
    };
    const struct volume_option *option = check->option;
    int ret = option_validate(option->type, option->type->name, check->value, check->error);

    if (ret == 0 && option->unit_ns && check->value[0] == '-')
        return refuse(check, "%s is a duration, and cannot be negative", option->key);
    if (ret < 0 && strcmp(option->option, "!perf") == 0)
        return refuse(check, "Error, Validation Failed");
    for (unsigned i = 0; i < ARRAY_SIZE(rows) && ret < 0; i++)
        if (strcmp(rows[i].key, option->key) == 0)
            return refuse(check, "%s%s%s", rows[i].before, check->value, rows[i].after);
    return ret;
}

/* --- what this version cannot do -------------------------------------------------------------- */

static int check_refused(const struct check *check)
{
    if (!check->option->refused_because || is_default(check))
        return 0;
    return refuse_useless(check, "%s cannot be %s: %s", check->option->key, check->value,
                          check->option->refused_because);
}

static int check_user_key(const struct check *check)
{
    if (strncmp(check->key, "user.xlator.", strlen("user.xlator.")) != 0)
        return 0;
    return refuse(check, "%s cannot be set: third-party translators are not supported", check->key);
}

static int check_unknown(const struct check *check)
{
    char hint[HINT_BYTES_MAX];

    volume_option_hint(check->key, hint, sizeof(hint));
    return refuse(check, "option : %s does not exist\nDid you mean %s?", check->key, hint);
}

int volume_option_check(const struct config *config, const struct volume *volume, const char *key,
                        const char *value, char error[VOLUME_OPTION_ERROR_SIZE])
{
    struct check check = { config, volume, volume_option_find(key), key, value, error };
    int ret = check_texts(&check);

    if (ret < 0)
        return ret;
    if (volume && strncmp(key, "user.", strlen("user.")) == 0)
        return check_user_key(&check);
    if (!check.option)
        return check_unknown(&check);
    ret = check_scope(&check);
    if (ret == 0)
        ret = check_command(&check);
    if (ret == 0)
        ret = check_type(&check);
    if (ret == 0)
        ret = check_rule(&check);
    if (ret == 0 && volume_option_lists_clients(check.option->key))
        ret = check_clients(&check);
    return ret == 0 ? check_refused(&check) : ret;
}
