/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include <errno.h>
#include <string.h>

#include "cli/names.h"
#include "cli/parse.h"
#include "core/quantity.h"

#define SHARED_STORAGE "gluster_shared_storage"

bool volume_take(struct order *order)
{
    if (order->count == 0 || !order->args[0][0])
        return false;
    order_set(order, "volume", json_string(order->args[0]));
    return true;
}

void words_take(struct order *order)
{
    json_t *words = json_array();

    order_set(order, "words", words);
    for (unsigned i = 0; i < order->count; i++)
        if (json_array_append_new(words, json_string(order->args[i])) < 0)
            return; /* no memory: glusterd misses a word, and says so */
}

bool shared_storage_ask(const struct order *order, const char *doing)
{
    return strcmp(order_text(order, "volume"), SHARED_STORAGE) != 0 ||
           ask(order->cli,
               "%s shared storage volume(" SHARED_STORAGE "), will affect features like snapshot "
               "scheduler, geo-replication and NFS-Ganesha. Do you still want to continue?",
               doing);
}

/* --- start, stop, delete, info ---------------------------------------------------------------- */

/* VOLUME [force] */
static bool name_and_force(struct order *order)
{
    bool is_forced = order->count == 2 && strcmp(order->args[1], "force") == 0;

    if (order->count > 2 || (order->count == 2 && !is_forced) || !volume_take(order))
        return false;
    order_set(order, "force", json_boolean(is_forced));
    return true;
}

enum order_next volume_start_parse(struct order *order)
{
    return name_and_force(order) ? ORDER_SEND : ORDER_USAGE;
}

enum order_next volume_stop_parse(struct order *order)
{
    if (!name_and_force(order))
        return ORDER_USAGE;
    return shared_storage_ask(order, "Stopping the") &&
                   ask(order->cli,
                       "Stopping volume will make its data inaccessible. Do you want to "
                       "continue?")
               ? ORDER_SEND
               : ORDER_OVER;
}

enum order_next volume_delete_parse(struct order *order)
{
    if (order->count != 1 || !volume_take(order))
        return ORDER_USAGE;
    return shared_storage_ask(order, "Deleting the") &&
                   ask(order->cli,
                       "Deleting volume will erase all information about the volume. Do "
                       "you want to continue?")
               ? ORDER_SEND
               : ORDER_OVER;
}

enum order_next volume_info_parse(struct order *order)
{
    if (order->count > 1)
        return ORDER_USAGE;
    if (order->count == 1 && strcmp(order->args[0], "all") != 0 && !volume_take(order))
        return ORDER_USAGE;
    return ORDER_SEND;
}

/* --- status ----------------------------------------------------------------------------------- */

enum view {
    DETAIL,
    CLIENTS,
    MEM,
    INODE,
    FD,
    CALLPOOL,
    TASKS,
    CLIENT_LIST
};
static const char *const views[] = { "detail",   "clients", "mem",         "inode", "fd",
                                     "callpool", "tasks",   "client-list", NULL };
static const char *const daemons[] = { "nfs", "shd", "quotad", "snapd", "bitd", "scrub", NULL };

/* What a daemon beside the bricks cannot tell. NULL: it can. */
static const char *view_refusal(const char *daemon, enum view view)
{
    static const struct {
        const char *daemon;
        unsigned views;
        const char *why;
    } rows[] = {
        { "nfs", 1 << DETAIL | 1 << FD | 1 << TASKS,
          "Detail/FD/Tasks status not available for NFS Servers" },
        { "shd", 1 << DETAIL | 1 << FD | 1 << CLIENTS | 1 << TASKS,
          "Detail/FD/Clients/Tasks status not available for Self-heal Daemons" },
        { "quotad", 1 << DETAIL | 1 << FD | 1 << CLIENTS | 1 << INODE,
          "Detail/FD/Clients/Inode status not available for Quota Daemon" },
        { "snapd", 1 << DETAIL | 1 << FD | 1 << CLIENTS | 1 << INODE,
          "Detail/FD/Clients/Inode status not available for snap daemon" },
        { "", 1 << TASKS, "Tasks status not available for bricks" },
    };

    for (unsigned i = 0; i < ARRAY_SIZE(rows); i++)
        if (strcmp(rows[i].daemon, daemon) == 0 && rows[i].views & 1u << view)
            return rows[i].why;
    return NULL;
}

/* The word between the volume and the view: a daemon, or else a brick, which glusterd knows. */
static enum order_next status_node_take(struct order *order, const char *word, int view)
{
    int daemon = word_choose(word, daemons);

    if (strcmp(order->args[0], "all") == 0)
        return view < 0 ? WRONG("%s is not a valid status option", word)
                        : WRONG("Cannot specify brick/nfs for \"all\"");
    const char *why = view < 0 ? NULL
                               : view_refusal(daemon < 0 ? "" : daemons[daemon], (enum view)view);
    if (why)
        return WRONG("%s", why);
    order_set(order, daemon < 0 ? "brick" : "daemon",
              json_string(daemon < 0 ? word : daemons[daemon]));
    return ORDER_SEND;
}

enum order_next volume_status_parse(struct order *order)
{
    enum order_next next = ORDER_SEND;
    unsigned count = order->count;

    if (count > 3)
        return ORDER_USAGE;
    int view = count > 1 ? word_choose(order->args[count - 1], views) : -ENOENT;
    if (view >= 0)
        count--;
    if (count > 2)
        return WRONG("%s is not a valid status option", order->args[2]);
    if (count == 2)
        next = status_node_take(order, order->args[1], view);
    if (count > 0 && strcmp(order->args[0], "all") != 0 && !volume_take(order))
        return ORDER_USAGE;
    order_set(order, "view", json_string(view < 0 ? "" : views[view]));
    return next;
}

/* --- profile and top -------------------------------------------------------------------------- */

enum order_next volume_profile_parse(struct order *order)
{
    static const char *const verbs[] = { "start", "stop", "info", NULL };
    static const char *const whats[] = { "incremental", "cumulative", "clear", "peek", NULL };
    int verb = order->count > 1 ? word_choose(order->args[1], verbs) : -ENOENT;
    bool is_peek = false;

    if (verb < 0 || order->count > 5 || !volume_take(order))
        return ORDER_USAGE;
    order_set(order, "verb", json_string(verbs[verb]));
    for (unsigned i = 2; i < order->count; i++) {
        int what = word_choose(order->args[i], whats);
        if (what == 3)
            is_peek = true;
        else if (what >= 0)
            order_set(order, "what", json_string(whats[what]));
    }
    order_set(order, "peek", json_boolean(is_peek));
    return ORDER_SEND;
}

enum {
    TOP_FILES_MAX = 100
};
#define TOP_BYTES_MAX (10ull << 30)

struct top_sizes {
    uint64_t block_size, blocks;
};

/* One of the pairs behind the verb. */
static enum order_next top_pair_take(struct order *order, const char *key, const char *value,
                                     struct top_sizes *sizes)
{
    uint64_t number = 0;

    if (strcmp(key, "brick") == 0)
        return brick_take(order, value, false, "brick");
    int ret = number_parse(value, &number);
    if (strcmp(key, "list-cnt") == 0) {
        if (ret < 0 || number > TOP_FILES_MAX)
            return WRONG("list-cnt should be between 0 to 100");
        order_set(order, "count", json_integer((json_int_t)number));
        return ORDER_SEND;
    }
    bool is_size = strcmp(key, "bs") == 0;
    if (!is_size && strcmp(key, "count") != 0)
        return ORDER_USAGE;
    if (is_size && (ret = quantity_size(value, &number)) < 0)
        return WRONG("block size should be " SIZE_FORMS);
    if (ret < 0 || number == 0)
        return WRONG("%s should be an integer greater than zero", is_size ? "block size" : "count");
    if (is_size)
        order_repeat_size(order, key, number);
    *(is_size ? &sizes->block_size : &sizes->blocks) = number;
    return ORDER_SEND;
}

static enum order_next top_sizes_check(struct order *order, const struct top_sizes *sizes)
{
    uint64_t bytes;

    if (!sizes->block_size && !sizes->blocks)
        return ORDER_SEND;
    if (!sizes->block_size || !sizes->blocks)
        return WRONG("Need to give both 'bs' and 'count'");
    if (ckd_mul(&bytes, sizes->block_size, sizes->blocks))
        bytes = UINT64_MAX;
    if (bytes > TOP_BYTES_MAX)
        return WRONG("'bs * count' value %llu is greater than maximum allowed value of 10GB",
                     (unsigned long long)bytes);
    order_set(order, "block-size", json_integer((json_int_t)sizes->block_size));
    order_set(order, "blocks", json_integer((json_int_t)sizes->blocks));
    return ORDER_SEND;
}

enum order_next volume_top_parse(struct order *order)
{
    static const char *const verbs[] = { "open",      "read",       "write", "opendir", "readdir",
                                         "read-perf", "write-perf", "clear", NULL };
    int verb = order->count > 1 ? word_choose(order->args[1], verbs) : -ENOENT;
    struct top_sizes sizes = {};
    unsigned at = 2;

    if (verb < 0 || !volume_take(order))
        return ORDER_USAGE;
    order_set(order, "verb", json_string(verbs[verb]));
    order_set(order, "count", json_integer(TOP_FILES_MAX)); /* unless list-cnt follows */
    if (order->count > at && strcmp(order->args[at], "nfs") == 0)
        at++; /* as where that server is not installed: bricks are shown */
    for (; at < order->count; at += 2) {
        if (!order->args[at + 1])
            return ORDER_USAGE;
        enum order_next next = top_pair_take(order, order->args[at], order->args[at + 1], &sizes);
        if (next != ORDER_SEND)
            return next;
    }
    if ((sizes.block_size || sizes.blocks) && !strstr(verbs[verb], "-perf"))
        return ORDER_USAGE;
    return top_sizes_check(order, &sizes);
}

/* --- statedump, clear-locks, barrier, sync ---------------------------------------------------- */

static enum order_next options_refuse(void)
{
    say("Error parsing options");
    return ORDER_USAGE;
}

enum order_next volume_statedump_parse(struct order *order)
{
    static const char *const whats[] = { "all",   "mem",     "iobuf", "callpool", "priv", "fd",
                                         "inode", "history", "nfs",   "quotad",   NULL };
    json_t *what = json_array();

    order_set(order, "what", what);
    if (!volume_take(order))
        return ORDER_USAGE;
    if (order->count > 1 && strcmp(order->args[1], "client") == 0) {
        if (order->count != 3 || !strchr(order->args[2], ':'))
            return options_refuse();
        order_set(order, "client", json_string(order->args[2]));
        return ORDER_SEND;
    }
    for (unsigned i = 1; i < order->count; i++) {
        int index = word_choose(order->args[i], whats);
        if (index < 0)
            return options_refuse();
        if (json_array_append_new(what, json_string(whats[index])) < 0)
            return ORDER_FAILED;
    }
    return ORDER_SEND;
}

enum order_next volume_clear_locks_parse(struct order *order)
{
    static const char *const kinds[] = { "blocked", "granted", "all", NULL };
    static const char *const types[] = { "inode", "entry", "posix", NULL };
    char **args = order->args;

    if (order->count < 5 || order->count > 6 || !volume_take(order))
        return ORDER_USAGE;
    int kind = word_choose(args[3], kinds), type = word_choose(args[4], types);
    if (strcmp(args[2], "kind") != 0 || kind < 0 || type < 0 || args[1][0] != '/')
        return options_refuse();
    order_set(order, "path", json_string(args[1]));
    order_set(order, "kind", json_string(kinds[kind]));
    order_set(order, "type", json_string(types[type]));
    if (order->count == 6)
        order_set(order, "range", json_string(args[5]));
    return ORDER_SEND;
}

enum order_next volume_barrier_parse(struct order *order)
{
    bool is_on = order->count == 2 && strcmp(order->args[1], "enable") == 0;
    bool is_off = order->count == 2 && strcmp(order->args[1], "disable") == 0;

    if (order->count != 2 || !volume_take(order))
        return ORDER_USAGE;
    if (!is_on && !is_off) {
        complain("volume barrier: command unsuccessful : Failed to reconfigure barrier.");
        return ORDER_FAILED;
    }
    order_set(order, "enable", json_boolean(is_on));
    return ORDER_SEND;
}

enum order_next volume_sync_parse(struct order *order)
{
    if (order->count < 1 || order->count > 2)
        return ORDER_USAGE;
    order_set(order, "host", json_string(order->args[0]));
    if (order->count == 2 && strcmp(order->args[1], "all") != 0)
        order_set(order, "volume", json_string(order->args[1]));
    return ask(order->cli, "Sync volume may make data inaccessible while the sync is in progress. "
                           "Do you want to continue?")
               ? ORDER_SEND
               : ORDER_OVER;
}
