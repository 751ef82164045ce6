/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The options of cluster/disperse. */
#include "job/pacer.h"
#include "xlators/cluster/disperse/operations.h"

/* Self-heal reads these from the option set. */
#define HEAL_OPTION(type_, name_, ...)                                                             \
    {                                                                                              \
        .name = (name_), .type = (type_), .flags = OPTION_BY_HOOK, __VA_ARGS__                     \
    }

#define ONE_LOCK "eager-lock and eager-lock-timeout apply to every inode."
#define DAEMON_HEALS "Clients finish only what was interrupted; the heal daemon does the rest."

const struct option disperse_options[] = {
    OPTION_INT(struct disperse, redundancy, "redundancy", .min = 1, .max = CLUSTER_BRICKS_MAX / 2.0,
               .flags = OPTION_REQUIRED, .help = "How many subvolumes may fail."),
    OPTION_INT(struct disperse, quorum_count, "quorum-count", .fallback = "0", .min = 0,
               .max = INT32_MAX, .flags = OPTION_LIVE | OPTION_CLAMPED,
               .help = "The number of bricks that a change needs, if more than its data needs."),
    OPTION_TIME(struct disperse, cluster.quorum_wait_ns, "quorum-wait", .fallback = "5", .min = 0,
                .max = 3600 * (double)NS_PER_S, .flags = OPTION_LIVE,
                .help = "How long after the loss of quorum operations wait before they fail."),
    OPTION_TIME(struct disperse, cluster.slow_brick_ns, "slow-brick-timeout", .fallback = "4",
                .min = 0, .max = 3600 * (double)NS_PER_S, .flags = OPTION_LIVE,
                .help = "A brick that lags this far behind a quorum is disconnected; 0: never."),
    OPTION_BOOL(struct disperse, cluster.eager_lock, "eager-lock", .fallback = "on",
                .flags = OPTION_LIVE, .help = "Keep the lock from one operation to the next."),
    OPTION_INT(struct disperse, cluster.post_op_delay_s, "eager-lock-timeout", .fallback = "1",
               .min = 1, .max = 60, .flags = OPTION_LIVE,
               .help = "How many seconds an idle lock is kept."),
    OPTION_BOOL(struct disperse, ignores_direct, "remote-dio", .fallback = "off",
                .flags = OPTION_LIVE, .help = "Requests with O_DIRECT need no alignment."),

    OPTION_BOOL(struct disperse, is_daemon, "iam-self-heal-daemon", .fallback = "off",
                .help = "This process is the heal daemon."),
    HEAL_OPTION(OPT_BOOL, "self-heal-daemon", .fallback = "on",
                .help = "The heal daemon works on this volume."),
    HEAL_OPTION(OPT_STR, "node-uuid", .help = "The server of the heal daemon."),
    HEAL_OPTION(OPT_ANY, "own-bricks", .help = "Set by glusterd: the subvolumes on that server."),
    HEAL_OPTION(OPT_INT, "heal-timeout", .fallback = "600", .min = 5, .max = INT32_MAX,
                .help = "The longest time between two crawls of the index, in seconds."),
    HEAL_OPTION(OPT_BOOL, "repair-bitrot", .fallback = "off",
                .help = "The heal daemon rebuilds the blocks that bricks have found bad."),
    HEAL_OPTION(OPT_SIZE, PACER_RATE_MIN_OPTION, .fallback = PACER_RATE_MIN_DEFAULT,
                .help = "Bytes a second below which self-heal does not yield to applications."),
    HEAL_OPTION(OPT_SIZE, PACER_RATE_MAX_OPTION, .fallback = "0",
                .help = "Limit on the bytes a second of self-heal; 0: none."),
    HEAL_OPTION(OPT_INT, "shd-max-threads", .min = 1, .max = 64,
                .help = "Large files that are healed in parallel; at least 2."),

    OPTION_NONE(OPT_BOOL, "other-eager-lock", .help = ONE_LOCK),
    OPTION_NONE(OPT_INT, "other-eager-lock-timeout", .help = ONE_LOCK),
    OPTION_NONE(OPT_INT, "background-heals", .help = DAEMON_HEALS),
    OPTION_NONE(OPT_INT, "heal-wait-qlength", .help = DAEMON_HEALS),
    OPTION_NONE(OPT_INT, "shd-wait-qlength", .help = "The index is the queue."),
    OPTION_NONE(OPT_INT, "self-heal-window-size", .help = "Self-heal copies 1 MiB at a time."),
    OPTION_NONE(OPT_STR, "read-policy",
                .help = "A file is read from the bricks that its gfid picks."),
    OPTION_NONE(OPT_STR, "cpu-extensions", .help = "The fastest instructions are always used."),
    OPTION_NONE(OPT_BOOL, "optimistic-change-log", .help = "Every change is marked."),
    OPTION_NONE(OPT_BOOL, "parallel-writes", .help = "Writes to different stripes always overlap."),
    OPTION_NONE(OPT_INT, "stripe-cache",
                .help = "The last stripe that was written in part is kept."),
    OPTION_END,
};
