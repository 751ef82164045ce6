/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* New bricks: volume create, volume add-brick. What a user wants is checked here as far as it can
 * be without the servers (spec/cli.md 2). */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/names.h"
#include "cli/parse.h"
#include "cli/placement/placement.h"

/* A complaint before the usage. */
struct layout {
    uint64_t replica, arbiter, thin_arbiter;
    uint64_t disperse, data, redundancy; /* 0: not given */
    bool is_disperse;
    const char *transport;
    unsigned at; /* of the arguments, the next */
};

enum option_word {
    REPLICA,
    ARBITER,
    THIN_ARBITER,
    TRANSPORT,
    DISPERSE,
    DISPERSE_DATA,
    REDUNDANCY
};
static const char *const option_words[] = { "replica",    "arbiter",  "thin-arbiter",
                                            "transport",  "disperse", "disperse-data",
                                            "redundancy", NULL };
static const char *const transports[] = { "tcp", "rdma", "tcp,rdma", "rdma,tcp", NULL };

/* --- options before the bricks ---------------------------------------------------------------- */

/* The next argument as a number; 0: it is none. */
static uint64_t number_take(const struct order *order, struct layout *layout)
{
    uint64_t number = 0;
    const char *word = order->args[layout->at];

    if (word)
        layout->at++;
    return word && number_parse(word, &number) == 0 ? number : 0;
}

static enum order_next arbiter_take(const struct order *order, struct layout *layout)
{
    layout->at++;
    layout->arbiter = number_take(order, layout);
    if (layout->arbiter != 1 || layout->replica < 2 || layout->replica > 3)
        return WRONG("For arbiter configuration, replica count must be 2 and arbiter count must be "
                     "1. The 3rd brick of the replica will be the arbiter");
    layout->replica = 3; /* "replica 2 arbiter 1" are three bricks as well */
    return ORDER_SEND;
}

static enum order_next thin_arbiter_take(const struct order *order, struct layout *layout)
{
    layout->at++;
    layout->thin_arbiter = number_take(order, layout);
    if (layout->thin_arbiter != 1 || layout->replica != 2)
        return WRONG(
            "For thin-arbiter configuration, replica count must be 2 and thin-arbiter "
            "count must be 1. The 3rd brick of the replica will be the thin-arbiter brick");
    return ORDER_SEND;
}

static enum order_next replica_take(const struct order *order, struct layout *layout)
{
    if (layout->replica)
        return WRONG("replica option given twice");
    if (layout->is_disperse)
        return WRONG("replicated-dispersed volume is not supported");
    if (!order->args[layout->at])
        return ORDER_USAGE;
    layout->replica = number_take(order, layout);
    if (layout->replica < 2)
        return WRONG("replica count should be greater than 1");
    const char *next = order->args[layout->at];
    int word = next ? word_choose(next, option_words) : -ENOENT;
    if (word == ARBITER)
        return arbiter_take(order, layout);
    return word == THIN_ARBITER ? thin_arbiter_take(order, layout) : ORDER_SEND;
}

static enum order_next transport_take(const struct order *order, struct layout *layout)
{
    const char *word = order->args[layout->at];

    if (layout->transport)
        return WRONG("'transport' option given more than one time");
    int index = word ? word_choose(word, transports) : -ENOENT;
    if (index < 0)
        return ORDER_USAGE;
    layout->at++;
    layout->transport = transports[MIN(index, 2)];
    return ORDER_SEND;
}

static enum order_next disperse_take(const struct order *order, struct layout *layout,
                                     enum option_word word)
{
    uint64_t number;

    if (layout->replica)
        return WRONG("replicated-dispersed volume is not supported");
    layout->is_disperse = true;
    if (word == DISPERSE) {
        const char *next = order->args[layout->at];
        if (!next || number_parse(next, &number) < 0) /* all bricks are one set */
            return ORDER_SEND;
        if (layout->disperse)
            return WRONG("disperse option given twice");
        layout->disperse = number_take(order, layout);
        return layout->disperse > 2 ? ORDER_SEND : WRONG("disperse count must be greater than 2");
    }
    uint64_t *field = word == REDUNDANCY ? &layout->redundancy : &layout->data;
    if (*field)
        return WRONG("%s option given twice", option_words[word]);
    *field = number_take(order, layout);
    if (word == REDUNDANCY)
        return *field ? ORDER_SEND : WRONG("redundancy must be greater than 0");
    return *field > 1 ? ORDER_SEND : WRONG("disperse-data must be greater than 1");
}

static enum order_next option_take(const struct order *order, struct layout *layout,
                                   enum option_word word)
{
    layout->at++;
    switch (word) {
    case REPLICA:
        return replica_take(order, layout);
    case ARBITER:
        return WRONG("arbiter option must be preceded by replica option.");
    case THIN_ARBITER:
        return WRONG("thin-arbiter option must be preceded by replica option.");
    case TRANSPORT:
        return transport_take(order, layout);
    default:
        return disperse_take(order, layout, word);
    }
}

/* --- what the bricks make of it --------------------------------------------------------------- */

static bool is_power_of_two(uint64_t number)
{
    return number && (number & (number - 1)) == 0;
}

/* The smallest redundancy that leaves a power of two for data: stripes then fit blocks. 0: none. */
static uint64_t redundancy_best(uint64_t bricks)
{
    for (uint64_t redundancy = 1; 2 * redundancy < bricks; redundancy++)
        if (is_power_of_two(bricks - redundancy))
            return redundancy;
    return 0;
}

static enum order_next redundancy_choose(const struct order *order, struct layout *layout)
{
    uint64_t best = redundancy_best(layout->disperse);

    layout->redundancy = best ? best : 1;
    if (best == 1)
        return ORDER_SEND;
    bool is_wanted = best
                         ? ask(order->cli,
                               "The optimal redundancy for this configuration is %llu. Do you want "
                               "to create the volume with this value ?",
                               (unsigned long long)best)
                         : ask(order->cli,
                               "There isn't an optimal redundancy value for this configuration. Do "
                               "you want to create the volume with redundancy 1 ?");
    return is_wanted ? ORDER_SEND : ORDER_USAGE;
}

/* Only disperse-data was given. */
static enum order_next redundancy_infer(const struct order *order, struct layout *layout)
{
    if (layout->disperse <= layout->data || layout->disperse - layout->data >= layout->data)
        return WRONG("Please provide redundancy count along with disperse-data count");
    layout->redundancy = layout->disperse - layout->data;
    return ask(order->cli,
               "Redundancy for this configuration is %llu. Do you want to create the "
               "volume with this value ?",
               (unsigned long long)layout->redundancy)
               ? ORDER_SEND
               : ORDER_USAGE;
}

static enum order_next redundancy_check(const struct order *order, struct layout *layout)
{
    unsigned long long disperse = layout->disperse, redundancy = layout->redundancy;

    if (layout->data && disperse != layout->data + redundancy)
        return WRONG("Disperse count(%llu) should be equal to sum of disperse-data count(%llu) and "
                     "redundancy count(%llu)",
                     disperse, (unsigned long long)layout->data, redundancy);
    if (2 * redundancy >= disperse)
        return WRONG("redundancy must be greater than or equal to 1 and less than %llu for a "
                     "disperse %llu volume",
                     (disperse + 1) / 2, disperse);
    if (is_power_of_two(disperse - redundancy))
        return ORDER_SEND;
    return ask(order->cli, "This configuration is not optimal on most workloads. Do you want to "
                           "use it ?")
               ? ORDER_SEND
               : ORDER_USAGE;
}

static enum order_next disperse_check(const struct order *order, struct layout *layout,
                                      uint64_t bricks)
{
    enum order_next next;

    if (!layout->disperse)
        layout->disperse = layout->data && layout->redundancy ? layout->data + layout->redundancy
                                                              : bricks;
    if (layout->disperse < 3)
        return WRONG("number of bricks must be greater than 2");
    if (layout->redundancy)
        next = redundancy_check(order, layout);
    else if (layout->data)
        next = redundancy_infer(order, layout);
    else
        next = redundancy_choose(order, layout);
    if (next != ORDER_SEND)
        return next;
    return bricks % layout->disperse == 0
               ? ORDER_SEND
               : WRONG("number of bricks is not a multiple of disperse count");
}

static enum order_next layout_check(const struct order *order, struct layout *layout,
                                    uint64_t bricks)
{
    if (layout->is_disperse)
        return disperse_check(order, layout, bricks);
    if (layout->thin_arbiter) /* the last one is not of a set */
        bricks = bricks ? bricks - 1 : 0;
    if (layout->replica && (bricks == 0 || bricks % layout->replica != 0))
        return WRONG("number of bricks is not a multiple of replica count");
    return ORDER_SEND;
}

static void layout_set(struct order *order, const struct layout *layout)
{
    const struct {
        const char *key;
        uint64_t number;
    } rows[] = {
        { "replica", layout->replica },           { "arbiter", layout->arbiter },
        { "thin-arbiter", layout->thin_arbiter }, { "disperse", layout->disperse },
        { "redundancy", layout->redundancy },
    };

    for (unsigned i = 0; i < ARRAY_SIZE(rows); i++)
        if (rows[i].number)
            order_set(order, rows[i].key, json_integer((json_int_t)rows[i].number));
    if (layout->transport)
        order_set(order, "transport", json_string(layout->transport));
}

/* --- the commands ----------------------------------------------------------------------------- */

bool replica_two_ask(const struct order *order)
{
    return ask(
        order->cli,
        "Replica 2 volumes are prone to split-brain. Use Arbiter or Replica 3 to avoid this. "
        "See: http://docs.gluster.org/en/latest/Administrator-Guide/Split-brain-and-ways-to-"
        "deal-with-it/.\nDo you still want to continue?\n");
}

/* `auto` stands in place of the bricks, so the width of a set cannot be taken from them. */
static enum order_next auto_parse(struct order *order, struct layout *layout, unsigned end)
{
    const uint64_t width = layout->disperse ?: layout->data + layout->redundancy;

    if (!placement_words_take(order, layout->at + 1, end))
        return ORDER_USAGE;
    if (layout->is_disperse && !layout->disperse && !(layout->data && layout->redundancy))
        return WRONG("auto needs the disperse count");
    enum order_next next = layout->is_disperse ? disperse_check(order, layout, width) : ORDER_SEND;
    layout_set(order, layout);
    order_set(order, "auto", json_true());
    return next;
}

/* What follows the name: options, bricks, force. last_option: of those that the command knows. */
static enum order_next bricks_parse(struct order *order, enum option_word last_option)
{
    struct layout layout = { .at = 1 };
    enum order_next next = ORDER_SEND;
    unsigned end = order->count;
    bool is_forced = end > layout.at && strcmp(order->args[end - 1], "force") == 0;

    while (next == ORDER_SEND && layout.at < end) {
        int word = word_choose(order->args[layout.at], option_words);
        if (word < 0 || word > (int)last_option)
            break;
        next = option_take(order, &layout, (enum option_word)word);
    }
    if (next != ORDER_SEND)
        return next;
    end -= is_forced;
    if (layout.at >= end)
        return is_forced ? WRONG("No bricks specified") : ORDER_USAGE;
    if (layout.replica == 2 && !layout.thin_arbiter && !is_forced && !replica_two_ask(order))
        return ORDER_USAGE;
    if (last_option == REDUNDANCY && strcmp(order->args[layout.at], "auto") == 0)
        return auto_parse(order, &layout, end);
    next = bricks_take(order, layout.at, end, true, "Found duplicate exports");
    if (next == ORDER_SEND && last_option == REDUNDANCY)
        next = layout_check(order, &layout, end - layout.at);
    layout_set(order, &layout);
    order_set(order, "force", json_boolean(is_forced || order->cli->ignores_bricks));
    return next;
}

enum order_next volume_create_parse(struct order *order)
{
    char why[NAME_WHY_BYTES];

    if (order->count < 2)
        return ORDER_USAGE;
    if (volume_name_check(order->args[0], why) < 0)
        return why[0] ? WRONG("%s", why) : ORDER_USAGE;
    return volume_take(order) ? bricks_parse(order, REDUNDANCY) : ORDER_USAGE;
}

enum order_next volume_add_brick_parse(struct order *order)
{
    if (order->count < 2 || !volume_take(order))
        return ORDER_USAGE;
    return bricks_parse(order, THIN_ARBITER);
}
