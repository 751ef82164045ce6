/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/cache_policy.h"

#include <math.h>
#include <stdatomic.h>
#include <string.h>

#include "core/env.h"

#define DEFAULT_AGE_NS (30 * NS_PER_S)
#define LONG_AGE_NS (600 * NS_PER_S)
#define LISTING_BYTES (64 << 10)
#define DEFAULT_BYTES (32 << 20)
#define SHARE_BYTES_MIN (256 << 10)

enum {
    UNREAD_PART = 4
};

static _Atomic uint32_t fetches[CACHE_FETCH_KINDS];

void cache_fetches_add(enum cache_fetch kind)
{
    atomic_fetch_add_explicit(&fetches[kind], 1, memory_order_relaxed);
}

uint32_t cache_fetches(enum cache_fetch kind)
{
    return atomic_load_explicit(&fetches[kind], memory_order_relaxed);
}

/* --- the policy ------------------------------------------------------------------------------- */

/* GlusterFS's default of one second limits staleness, which leases rule out. So only a timeout that
 * is given counts. */
static uint64_t age_of(const struct xlator *xl, const char *name, const char *alias)
{
    const struct cache_options *options = xl->state;
    bool is_given = option_set_get(&xl->options, name) || option_set_get(&xl->options, alias);

    if (is_given)
        return (uint64_t)MAX(options->timeout_s, 0) * NS_PER_S;
    return options->trusts_recalls ? LONG_AGE_NS : DEFAULT_AGE_NS;
}

static void add_xattrs(struct cache_policy *policy, bool is_wanted, const char *names)
{
    size_t used = strlen(policy->xattrs);

    if (is_wanted && names && used + strlen(names) + 2 <= sizeof(policy->xattrs))
        snprintf(policy->xattrs + used, sizeof(policy->xattrs) - used, "%s,", names);
}

static void apply_md_cache(const struct xlator *xl, struct cache_policy *policy)
{
    const struct cache_options *options = xl->state;

    policy->metadata_age_ns = age_of(xl, "md-cache-timeout", "timeout");
    add_xattrs(policy, options->selinux, "security.selinux");
    add_xattrs(policy, options->capability, "security.capability");
    add_xattrs(policy, options->ima, "security.ima");
    add_xattrs(policy, options->swift, "user.swift.metadata");
    add_xattrs(policy, options->samba, "user.DOSATTRIB,security.NTACL");
    add_xattrs(policy, options->posix_acl, "system.posix_acl_access,system.posix_acl_default");
    add_xattrs(policy, true, option_set_get(&xl->options, "xattr-cache-list"));
}

static void apply_data_cache(const struct xlator *xl, struct cache_policy *policy)
{
    const struct cache_options *options = xl->state;
    uint64_t age_ns = age_of(xl, "cache-timeout", "force-revalidate-timeout");

    if (age_ns == 0 || options->bytes == 0)
        return;
    policy->data_age_ns = MAX(policy->data_age_ns, age_ns);
    policy->bytes_max = MAX(policy->bytes_max, options->bytes);
    if (xl->type == &xlator_performance_quick_read) {
        policy->small_file_bytes = options->file_bytes_max;
    } else {
        policy->file_bytes_min = options->file_bytes_min;
        policy->file_bytes_max = options->file_bytes_max ? options->file_bytes_max : UINT64_MAX;
    }
}

static void apply_open_behind(const struct xlator *xl, struct cache_policy *policy)
{
    const struct cache_options *options = xl->state;

    policy->defers_opens = options->is_lazy && !options->pass_through;
    policy->opens_before_read = options->reads_after_open &&
                                option_set_get(&xl->options, "read-after-open");
}

static bool spares_access_times(const struct xlator *xl)
{
    bool noatime = true;

    return strcmp(xl->type->name, "features/utime") == 0 &&
           option_parse_bool(option_set_get(&xl->options, "noatime") ?: "on", &noatime) == 0 &&
           noatime;
}

static unsigned count_connections(const struct graph *graph)
{
    unsigned count = 0;

    for (uint32_t i = 0; i < graph->count; i++)
        count += graph->xlators[i]->type->link != NULL;
    return MAX(count, 1U);
}

void cache_policy_of(const struct xlator *connection, struct cache_policy *ret_policy)
{
    const char *kind = connection->graph->client_kind;
    const bool is_library = kind && strncmp(kind, "gfapi.", strlen("gfapi.")) == 0;
    const struct cache_options *missing = NULL;
    bool has_fragments = false;

    /* The NFS server's volfile has no md-cache by default, and every reply needs attributes. */
    *ret_policy = (struct cache_policy){
        .metadata_age_ns = kind && strcmp(kind, "nfs") == 0 ? DEFAULT_AGE_NS : 0,
        .listing_bytes = LISTING_BYTES,
    };
    HOLD(&connection->graph->shown);
    for (const struct xlator *xl = connection; xl->parent_count > 0;) {
        xl = xl->parents[0];
        const struct cache_options *options = xl->state;
        if (xl->type->children_hold == CHILDREN_HOLD_COPIES)
            ret_policy->reads_replicas = is_library;
        ret_policy->spares_access_times |= spares_access_times(xl);
        has_fragments |= xl->type->children_hold == CHILDREN_HOLD_FRAGMENTS;
        if (xl->type->options == md_cache_options && !options->pass_through)
            apply_md_cache(xl, ret_policy);
        else if (xl->type == &xlator_performance_nl_cache && !options->pass_through)
            missing = options;
        else if (xl->type == &xlator_performance_open_behind)
            apply_open_behind(xl, ret_policy);
        else if (xl->type == &xlator_performance_readdir_ahead && !options->pass_through)
            ret_policy->listing_bytes = (uint32_t)options->bytes;
        else if (xl->type == &xlator_performance_quick_read ||
                 (xl->type == &xlator_performance_io_cache && !options->pass_through))
            apply_data_cache(xl, ret_policy);
    }
    if (has_fragments) /* their data is read under a lock */
        ret_policy->small_file_bytes = ret_policy->file_bytes_max = 0;
    ret_policy->missing_age_ns = missing ? missing->timeout_ns : ret_policy->metadata_age_ns;
    uint64_t bytes = (ret_policy->bytes_max ? ret_policy->bytes_max : DEFAULT_BYTES) +
                     (missing ? missing->bytes : 0);
    ret_policy->bytes_max = MAX(bytes / count_connections(connection->graph), SHARE_BYTES_MIN);
    ret_policy->unread_bytes_max = ret_policy->bytes_max / UNREAD_PART;
}

/* --- the translators -------------------------------------------------------------------------- */

#define LIVE(kind, field, name, ...)                                                               \
    OPTION_##kind(struct cache_options, field, name, .flags = OPTION_LIVE | OPTION_CLAMPED,        \
                  __VA_ARGS__)
#define PASS_THROUGH                                                                               \
    LIVE(BOOL, pass_through, "pass-through", .fallback = "false",                                  \
         .help = "Act as if this translator were absent.")
#define PREFETCH(field, name, default_)                                                            \
    LIVE(BOOL, field, name, .fallback = (default_),                                                \
         .help = "Fetch these extended attributes together with a file's attributes.")
#define SWITCH(name, ...)                                                                          \
    OPTION_NONE(OPT_BOOL, name, .fallback = "off",                                                 \
                .help = "The translator's presence in the volfile decides.")
#define ALWAYS_RECALLED "bricks always recall what another client changes"
#define TRUSTS_RECALLS "Unless a timeout is given, it is 600 seconds instead of 30."
#define NO_WATERMARKS "listings are fetched on demand, into the one cache"
#define BY_RECENCY "the least recently used data leaves the cache first"
#define CACHE_TYPE(name_, options_, ...)                                                           \
    {                                                                                              \
        .name = (name_), .state_size = sizeof(struct cache_options), .options = (options_),        \
        .children_min = 1, .children_max = 1, __VA_ARGS__                                          \
    }

const struct option md_cache_options[] = {
    SWITCH("md-cache"),
    PREFETCH(selinux, "cache-selinux", "false"),
    PREFETCH(capability, "cache-capability-xattrs", "true"),
    PREFETCH(ima, "cache-ima-xattrs", "true"),
    PREFETCH(swift, "cache-swift-metadata", "false"),
    PREFETCH(samba, "cache-samba-metadata", "false"),
    PREFETCH(posix_acl, "cache-posix-acl", "false"),
    OPTION_NONE(OPT_BOOL, "cache-glusterfs-acl", .fallback = "false",
                .help = "the text form of an ACL is not cached"),
    LIVE(INT, timeout_s, "md-cache-timeout", .aliases = { "timeout" }, .fallback = "1", .max = 600,
         .help = "Seconds for which names and attributes are cached; 30 unless it is given."),
    OPTION_NONE(OPT_BOOL, "force-readdirp", .fallback = "true",
                .help = "a mount's use-readdirp decides"),
    LIVE(BOOL, trusts_recalls, "cache-invalidation", .fallback = "false", .help = TRUSTS_RECALLS),
    OPTION_NONE(OPT_BOOL, "global-cache-invalidation", .fallback = "true", .help = ALWAYS_RECALLED),
    OPTION_NONE(OPT_BOOL, "md-cache-statfs", .fallback = "off",
                .help = "no lease covers free space, so it is not cached"),
    OPTION_STR(struct cache_options, xattr_list, "xattr-cache-list", .flags = OPTION_BY_HOOK,
               .help = "Further extended attributes to fetch with a file's attributes."),
    PASS_THROUGH,
    OPTION_END,
};

static const struct option nl_cache_options[] = {
    SWITCH("nl-cache"),
    OPTION_NONE(OPT_BOOL, "nl-cache-positive-entry", .fallback = "false",
                .help = "performance.stat-prefetch caches the names that exist"),
    LIVE(SIZE, bytes, "nl-cache-limit", .fallback = "131072", .help = "Added to the cache's size."),
    LIVE(TIME, timeout_ns, "nl-cache-timeout", .fallback = "60",
         .help = "How long missing names are cached."),
    PASS_THROUGH,
    OPTION_END,
};

static const struct option quick_read_options[] = {
    SWITCH("quick-read"),
    OPTION_NONE(OPT_ANY, "priority", .help = BY_RECENCY),
    LIVE(SIZE, bytes, "cache-size", .fallback = "128MB", .max = INFINITY,
         .help = "The size of the cache, unless io-cache's is larger."),
    LIVE(INT, timeout_s, "cache-timeout", .fallback = "1",
         .help = "Seconds for which data is cached; 30 unless it is given."),
    LIVE(SIZE, file_bytes_max, "max-file-size", .fallback = "64KB", .max = 1024000,
         .help = "Files up to this size are cached whole."),
    LIVE(BOOL, trusts_recalls, "quick-read-cache-invalidation", .aliases = { "cache-invalidation" },
         .fallback = "false", .help = TRUSTS_RECALLS),
    OPTION_NONE(OPT_BOOL, "ctime-invalidation", .fallback = "false", .help = ALWAYS_RECALLED),
    OPTION_END,
};

static const struct option io_cache_options[] = {
    SWITCH("io-cache"),
    OPTION_NONE(OPT_PRIORITY_LIST, "priority", .help = BY_RECENCY),
    LIVE(INT, timeout_s, "cache-timeout", .aliases = { "force-revalidate-timeout" },
         .fallback = "1", .max = 60,
         .help = "Seconds for which data is cached; 30 unless it is given."),
    LIVE(SIZE, bytes, "cache-size", .fallback = "32MB", .min = 4194304, .max = INFINITY,
         .help = "The size of the cache, unless quick-read's is larger."),
    LIVE(SIZE, file_bytes_min, "min-file-size", .fallback = "0",
         .help = "Smaller files are not cached."),
    LIVE(SIZE, file_bytes_max, "max-file-size", .fallback = "0",
         .help = "Larger files are not cached; 0: no limit."),
    PASS_THROUGH,
    OPTION_END,
};

static const struct option open_behind_options[] = {
    SWITCH("open-behind"),
    OPTION_NONE(OPT_BOOL, "use-anonymous-fd", .fallback = "no",
                .help = "a deferred open always reads through an anonymous descriptor"),
    LIVE(BOOL, is_lazy, "lazy-open", .fallback = "yes",
         .help = "Answer read-only opens of cached files without the brick."),
    LIVE(BOOL, reads_after_open, "read-after-open", .fallback = "yes",
         .help = "If it is given: send a deferred open before a read that is not cached."),
    PASS_THROUGH,
    OPTION_END,
};

static const struct option readdir_ahead_options[] = {
    OPTION_NONE(OPT_BOOL, "readdir-ahead", .aliases = { "performance.readdir-ahead" },
                .fallback = "off", .help = "The translator's presence in the volfile decides."),
    LIVE(SIZE, bytes, "rda-request-size", .fallback = "131072", .min = 4096, .max = 131072,
         .help = "Bytes of a listing that are fetched at once."),
    OPTION_NONE(OPT_SIZE, "rda-low-wmark", .fallback = "4096", .max = 10485760,
                .help = NO_WATERMARKS),
    OPTION_NONE(OPT_SIZE, "rda-high-wmark", .fallback = "128KB", .max = 104857600,
                .help = NO_WATERMARKS),
    OPTION_NONE(OPT_SIZE, "rda-cache-limit", .fallback = "10MB", .max = INFINITY,
                .help = NO_WATERMARKS),
    OPTION_NONE(OPT_BOOL, "parallel-readdir", .fallback = "off", .help = NO_WATERMARKS),
    PASS_THROUGH,
    OPTION_END,
};

const struct xlator_type xlator_performance_readdir_ahead = CACHE_TYPE("performance/readdir-ahead",
                                                                       readdir_ahead_options);
const struct xlator_type xlator_performance_nl_cache = CACHE_TYPE("performance/nl-cache",
                                                                  nl_cache_options);
const struct xlator_type xlator_performance_quick_read = CACHE_TYPE("performance/quick-read",
                                                                    quick_read_options);
const struct xlator_type xlator_performance_io_cache = CACHE_TYPE("performance/io-cache",
                                                                  io_cache_options);
const struct xlator_type xlator_performance_open_behind = CACHE_TYPE("performance/open-behind",
                                                                     open_behind_options);
