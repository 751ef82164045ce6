/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The options of cluster/replicate, and what is derived from them. */
#include <stdlib.h>

#include "job/pacer.h"
#include "xlators/cluster/replicate/operations.h"

void replicate_read_live_options(struct replicate *rep, const struct option_set *set)
{
    const char *quorum = option_set_get(set, "quorum-type");
    const char *preferred = option_set_get(set, "read-subvolume");
    brick_set preference = 0;

    if (rep->thin_arbiter_brick || rep->arbiter_count)
        quorum = "auto"; /* an arbiter exists only to make a majority */
    else if (!quorum)
        quorum = rep->cluster.count > 2 ? "auto" : "none";
    if (strcasecmp(quorum, "fixed") == 0)
        rep->quorum_type = QUORUM_FIXED;
    else
        rep->quorum_type = strcasecmp(quorum, "auto") == 0 ? QUORUM_AUTO : QUORUM_NONE;

    rep->cluster.enforces_quorum = rep->quorum_type != QUORUM_NONE;

    for_each_brick(i, rep->cluster.all)
        if (rep->read_index == i || (rep->read_index < 0 && preferred &&
                                     strcmp(rep->cluster.xl->children[i]->name, preferred) == 0))
            preference = BRICK_BIT(i);
    rep->read_preference = preference;
    rep->cluster.sideline.wanted = rep->sidelined < 0
                                       ? 0
                                       : BRICK_BIT(rep->sidelined) & rep->cluster.all;
    rep->relay.mode = bulk_mode_of(option_set_get(set, "relay-writes"));
    rep->spread.mode = bulk_mode_of(option_set_get(set, "spread-reads"));
}

static int read_pending_keys(struct replicate *rep)
{
    const struct xlator *xl = rep->cluster.xl;
    const char *list = rep->pending_names;

    for (unsigned i = 0; i < xl->child_count; i++) {
        const char *name = list ? list : xl->children[i]->name;
        size_t length = strcspn(name, ",");
        char *key;
        if (length == 0) {
            log_error(xl, 0, "afr-pending-xattr needs a name for each of the %u subvolumes",
                      xl->child_count);
            return -EINVAL;
        }
        if (asprintf(&key, "trusted.afr.%.*s", (int)length, name) < 0)
            return -ENOMEM;
        free(rep->pending_key[i]);
        rep->pending_key[i] = key;
        if (list)
            list += length + (list[length] == ',');
    }
    return 0;
}

int replicate_read_layout(struct replicate *rep)
{
    struct xlator *xl = rep->cluster.xl;
    bool is_thin = rep->thin_arbiter_brick != NULL;

    if ((is_thin && rep->arbiter_count) ||
        ((is_thin || rep->arbiter_count) && xl->child_count != 3)) {
        log_error(xl, 0, "arbiter-count and thin-arbiter need 3 subvolumes and exclude each other");
        return -EINVAL;
    }
    rep->cluster.count = xl->child_count - is_thin;
    rep->cluster.all = BRICK_BIT(rep->cluster.count) - 1;
    rep->cluster.data_bricks = rep->cluster.all >> rep->arbiter_count;
    replicate_read_live_options(rep, &xl->options);
    return read_pending_keys(rep);
}

static const char *const quorum_types[] = { "none", "auto", "fixed", NULL };
static const char *const algorithms[] = { "diff", "full", NULL };
static const char *const policies[] = { "none", "size", "ctime", "mtime", "majority", NULL };

/* Self-heal reads these from the option set. */
#define HEAL_OPTION(type_, name_, ...)                                                             \
    {                                                                                              \
        .name = (name_), .type = (type_), .flags = OPTION_BY_HOOK, __VA_ARGS__                     \
    }

#define ALWAYS_MARKED "Every change is marked."
#define DAEMON_HEALS "Clients repair only the names that they use; the heal daemon does the rest."
#define NO_HALO "Replication is always synchronous, to every brick."
#define OBSOLETE "GlusterFS ignores it too."
#define USE_TRACE "debug/trace shows lock operations."
#define WHOLE_LOCKS "Clients always lock a whole file or directory."

const struct option replicate_options[] = {
    OPTION_STR(struct replicate, pending_names, "afr-pending-xattr",
               .help = "The bricks' names in the changelog xattrs; by default the subvolumes'."),
    OPTION_STR(struct replicate, dirty_key, "afr-dirty-xattr", .fallback = "trusted.afr.dirty",
               .help = "The xattr that counts unfinished transactions."),
    OPTION_STR(struct replicate, volume_id, "volume-id", .help = "The volume's UUID."),
    OPTION_INT(struct replicate, arbiter_count, "arbiter-count", .fallback = "0", .min = 0,
               .max = 1, .help = "1: the third subvolume stores no file data."),
    OPTION_STR(struct replicate, thin_arbiter_brick, "thin-arbiter",
               .help = "HOST:PATH of the thin arbiter, which is the third subvolume."),

    OPTION_STR(struct replicate, quorum_name, "quorum-type", .values = quorum_types,
               .flags = OPTION_BY_HOOK,
               .help = "auto: a majority; fixed: quorum-count. By default auto above two bricks."),
    OPTION_INT(struct replicate, quorum_count, "quorum-count", .fallback = "1", .min = 1,
               .max = INT32_MAX, .flags = OPTION_LIVE | OPTION_CLAMPED,
               .help = "The number of bricks that quorum-type fixed requires."),
    OPTION_TIME(struct replicate, cluster.quorum_wait_ns, "quorum-wait", .fallback = "5", .min = 0,
                .max = 3600 * (double)NS_PER_S, .flags = OPTION_LIVE,
                .help = "How long after the loss of quorum operations wait before they fail."),
    OPTION_STR(struct replicate, relay.mode_name, "relay-writes", .fallback = "auto",
               .values = bulk_modes, .flags = OPTION_BY_HOOK,
               .help = "Bricks pass pushed payloads on. auto: while that is faster."),
    OPTION_STR(struct replicate, spread.mode_name, "spread-reads", .fallback = "auto",
               .values = bulk_modes, .flags = OPTION_BY_HOOK,
               .help = "Large reads use all current copies. auto: while a link is full."),
    OPTION_TIME(struct replicate, cluster.slow_brick_ns, "slow-brick-timeout", .fallback = "4",
                .min = 0, .max = 3600 * (double)NS_PER_S, .flags = OPTION_LIVE,
                .help = "A brick that lags this far behind a quorum is disconnected; 0: never."),
    OPTION_INT(struct replicate, sidelined, "sidelined-brick", .fallback = "-1", .min = -1,
               .max = REPLICAS_MAX - 1, .flags = OPTION_LIVE,
               .help = "The position of a slow brick that is used only while another is missing."),

    OPTION_(struct replicate, read_subvolume, OPT_XLATOR, "read-subvolume", .flags = OPTION_BY_HOOK,
            .help = "Read from this subvolume while it is up to date."),
    OPTION_INT(struct replicate, read_index, "read-subvolume-index", .fallback = "-1",
               .flags = OPTION_LIVE, .help = "The same by position; overrides read-subvolume."),
    OPTION_BOOL(struct replicate, choose_local, "choose-local", .fallback = "true",
                .flags = OPTION_LIVE, .help = "Prefer a brick on this host for reads."),
    OPTION_INT(struct replicate, read_hash_mode, "read-hash-mode", .fallback = "1", .min = 0,
               .max = 5, .flags = OPTION_LIVE,
               .help = "0: read from the first brick. Otherwise files are spread by gfid."),

    OPTION_BOOL(struct replicate, cluster.eager_lock, "eager-lock", .fallback = "on",
                .flags = OPTION_LIVE,
                .help = "Keep the lock and the dirty mark from one change to the next."),
    OPTION_INT(struct replicate, cluster.post_op_delay_s, "post-op-delay-secs", .fallback = "1",
               .min = 0, .max = INT32_MAX, .flags = OPTION_LIVE,
               .help = "How long an idle lock is kept."),
    OPTION_INT(struct replicate, cluster.shared_sync_threshold, "shared-sync-threshold",
               .fallback = "32", .min = 0, .max = 1000, .flags = OPTION_LIVE,
               .help = "Unsynced bursts from which bricks sync their whole file system; 0: never."),
    OPTION_BOOL(struct replicate, ensure_durability, "ensure-durability", .fallback = "on",
                .flags = OPTION_LIVE,
                .help = "Sync the dirty mark before changes, and changes before clearing it."),
    OPTION_BOOL(struct replicate, granular_entry_heal, "granular-entry-heal", .fallback = "no",
                .flags = OPTION_LIVE, .help = "Heal only recorded names where the marks allow it."),

    HEAL_OPTION(OPT_BOOL, "iam-self-heal-daemon", .fallback = "off",
                .help = "This process is the heal daemon."),
    HEAL_OPTION(OPT_BOOL, "repair-bitrot", .fallback = "off",
                .help = "The heal daemon asks its bricks for bad blocks, and repairs them."),
    HEAL_OPTION(OPT_BOOL, "self-heal-daemon", .fallback = "on",
                .help = "The heal daemon works on this volume."),
    HEAL_OPTION(OPT_STR, "node-uuid", .help = "The server of the heal daemon."),
    HEAL_OPTION(OPT_ANY, "own-bricks", .help = "Set by glusterd: the subvolumes on that server."),
    HEAL_OPTION(OPT_INT, "heal-timeout", .fallback = "600", .min = 5, .max = INT32_MAX,
                .help = "The longest time between two crawls of the index, in seconds."),
    HEAL_OPTION(OPT_SIZE, PACER_RATE_MIN_OPTION, .fallback = PACER_RATE_MIN_DEFAULT,
                .help = "Bytes a second below which self-heal does not yield to applications."),
    HEAL_OPTION(OPT_SIZE, PACER_RATE_MAX_OPTION, .fallback = "0",
                .help = "Limit on the bytes a second of self-heal; 0: none."),
    HEAL_OPTION(OPT_INT, "shd-max-threads", .min = 1, .max = 64,
                .help = "Large files that are healed in parallel; at least 2."),
    HEAL_OPTION(OPT_STR, "data-self-heal-algorithm", .values = algorithms,
                .help = "full: copy whole files when a GlusterFS brick takes part."),
    HEAL_OPTION(OPT_STR, "favorite-child-policy", .fallback = "none", .values = policies,
                .help = "How split-brain is resolved without an administrator."),

    OPTION_NONE(OPT_INT, "data-self-heal-window-size", .help = "Self-heal locks 4 MiB at a time."),
    OPTION_NONE(OPT_BOOL, "metadata-splitbrain-forced-heal", .help = "Use favorite-child-policy."),
    OPTION_NONE(OPT_BOOL, "use-anonymous-inode", .help = "Renamed entries are always set aside."),
    OPTION_NONE(OPT_STR, "data-self-heal", .help = DAEMON_HEALS),
    OPTION_NONE(OPT_BOOL, "metadata-self-heal", .help = DAEMON_HEALS),
    OPTION_NONE(OPT_BOOL, "entry-self-heal", .help = DAEMON_HEALS),
    OPTION_NONE(OPT_INT, "background-self-heal-count", .help = DAEMON_HEALS),
    OPTION_NONE(OPT_INT, "heal-wait-queue-length", .help = DAEMON_HEALS),
    OPTION_NONE(OPT_INT, "shd-wait-qlength", .help = "The index is the queue."),
    OPTION_NONE(OPT_SIZE, "self-heal-readdir-size", .help = "Self-heal reads large batches."),
    OPTION_NONE(OPT_BOOL, "data-change-log", .help = ALWAYS_MARKED),
    OPTION_NONE(OPT_BOOL, "metadata-change-log", .help = ALWAYS_MARKED),
    OPTION_NONE(OPT_BOOL, "entry-change-log", .help = ALWAYS_MARKED),
    OPTION_NONE(OPT_BOOL, "optimistic-change-log", .help = ALWAYS_MARKED),
    OPTION_NONE(OPT_BOOL, "pre-op-compat", .help = "The pre-op is always a request of its own."),
    OPTION_NONE(OPT_BOOL, "full-lock", .help = WHOLE_LOCKS),
    OPTION_NONE(OPT_STR, "locking-scheme", .help = WHOLE_LOCKS),
    OPTION_NONE(OPT_BOOL, "quorum-reads", .help = "Reads always need quorum."),
    OPTION_NONE(OPT_BOOL, "consistent-io", .help = "Use quorum-type fixed to require all bricks."),
    OPTION_NONE(OPT_BOOL, "consistent-metadata", .help = "Attributes come from the read brick."),
    OPTION_NONE(OPT_BOOL, "iam-nfs-daemon", .help = "The NFS server is an ordinary client."),
    OPTION_NONE(OPT_BOOL, "inodelk-trace", .help = USE_TRACE),
    OPTION_NONE(OPT_BOOL, "entrylk-trace", .help = USE_TRACE),
    OPTION_NONE(OPT_BOOL, "strict-readdir", .help = OBSOLETE),
    OPTION_NONE(OPT_BOOL, "readdir-failover", .help = OBSOLETE),
    OPTION_NONE(OPT_BOOL, "use-compound-fops", .help = OBSOLETE),
    OPTION_NONE(OPT_BOOL, "halo-enabled", .help = NO_HALO),
    OPTION_NONE(OPT_INT, "halo-max-latency", .help = NO_HALO),
    OPTION_NONE(OPT_INT, "halo-shd-max-latency", .help = NO_HALO),
    OPTION_NONE(OPT_INT, "halo-nfsd-max-latency", .help = NO_HALO),
    OPTION_NONE(OPT_INT, "halo-max-replicas", .help = NO_HALO),
    OPTION_NONE(OPT_INT, "halo-min-replicas", .help = NO_HALO),
    OPTION_END,
};
