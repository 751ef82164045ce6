/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Commands of features that this version does not have: a wrong line is told as ever, and glusterd
 * says what is needed (spec/cli.md 8.4, 10, 12 to 15). */
#include <string.h>

#include "cli/names.h"
#include "cli/parse.h"
#include "cli/show.h"

/* The argument at index, "" behind the last. */
static const char *arg(const struct order *order, unsigned index)
{
    return index < order->count ? order->args[index] : "";
}

/* --- rebalance -------------------------------------------------------------------------------- */

enum order_next volume_rebalance_parse(struct order *order)
{
    const char *verb = arg(order, 1), *more = arg(order, 2);
    bool is_start = strcmp(verb, "start") == 0 && (!*more || strcmp(more, "force") == 0);
    bool is_layout = strcmp(verb, "fix-layout") == 0 && strcmp(more, "start") == 0;
    bool is_other = (strcmp(verb, "stop") == 0 || strcmp(verb, "status") == 0) && !*more;

    if (order->count > 3 || !(is_start || is_layout || is_other) || !volume_take(order))
        return ORDER_USAGE;
    words_take(order);
    return ORDER_SEND;
}

/* --- ganesha ---------------------------------------------------------------------------------- */

enum order_next nfs_ganesha_parse(struct order *order)
{
    if (order->count != 1 ||
        (strcmp(order->args[0], "enable") != 0 && strcmp(order->args[0], "disable") != 0))
        return ORDER_USAGE;
    return order_absent(order,
                        "nfs-ganesha: failed: this command is not supported in this version: add "
                        "the export to NFS-Ganesha's own configuration");
}
