/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include <stdio.h>
#include <string.h>

#include "cli/names.h"
#include "cli/parse.h"
#include "cli/table.h"

enum order_next nothing_parse(struct order *order)
{
    return order->count == 0 ? ORDER_SEND : ORDER_USAGE;
}

/* --- help ------------------------------------------------------------------------------------- */

enum order_next help_parse(struct order *order)
{
    if (order->count > 0) {
        help_print_all();
        return ORDER_OVER;
    }
    help_general();
    say("%s", "");
    return ORDER_OVER;
}

enum order_next help_list_parse(struct order *order)
{
    help_print(order->kind->list);
    return ORDER_OVER;
}

enum order_next pool_help_parse(struct order *order)
{
    (void)order;
    say("\ngluster pool commands\n=====================\n\n"
        "pool add-address <IP>/<PREFIX> - add an address that follows a working NFS server\n"
        "pool add-disk <HOSTNAME>:<PATH> [zone <NAME>] [class <NAME>] - add a disk, for 'volume "
        "create ... auto'\n"
        "pool adopt [files|log] - show or resolve changes that were made in " GLUSTERD_DIR "\n"
        "pool balance [plan|status|stop] - spread the managed volumes over the disks\n"
        "pool can-stop [<HOSTNAME>...] - say whether these servers, or this one, may stop now\n"
        "pool check-network [<VOLNAME>] - measure the links between the servers\n"
        "pool clean - delete the former bricks that are not needed\n"
        "pool disks - show the disks and the managed volumes\n"
        "pool drain <HOSTNAME>[:<PATH>] [plan] - move all files off a server or disk\n"
        "pool help - show these commands\n"
        "pool hold {<DURATION>|off} - suspend automatic repair\n"
        "pool list - show all servers of the pool\n"
        "pool manage <VOLNAME> {[size <SIZE>] [class <NAME>] [repair-after <DURATION>|off] | off} "
        "- let Mortar place and repair a volume's bricks\n"
        "pool remove-address <IP> - give up such an address\n"
        "pool remove-disk <HOSTNAME>[:<PATH>] - forget disks that have no bricks\n"
        "pool rename <OLD-HOSTNAME>=<NEW-HOSTNAME>... - record new names or addresses of servers\n"
        "pool repair <HOSTNAME>[:<PATH>] - rebuild the dead bricks of a server or disk now\n"
        "pool restart [status|cancel] - restart all bricks and daemons, one server at a time\n"
        "pool secure [status|enforce [force]|relax|off|reset] - admit only clients with a key; see "
        "client help\n"
        "pool survive without <HOSTNAME>... [force] - continue without a majority\n");
    return ORDER_OVER;
}

enum order_next options_help_parse(struct order *order)
{
    if (order->count == 1 && strcmp(order->args[0], "all") == 0)
        order_set(order, "all", json_true());
    return ORDER_SEND;
}

/* --- peers ------------------------------------------------------------------------------------ */

enum order_next peer_probe_parse(struct order *order)
{
    if (order->count != 1)
        return ORDER_USAGE;
    if (!host_is_standard(order->args[0], strlen(order->args[0]))) {
        say("%s is an invalid address", order->args[0]);
        return ORDER_USAGE;
    }
    order_set(order, "host", json_string(order->args[0]));
    return ORDER_SEND;
}

enum order_next peer_detach_parse(struct order *order)
{
    bool is_forced = order->count == 2 && strcmp(order->args[1], "force") == 0;

    if (order->count < 1 || order->count > 2 || (order->count == 2 && !is_forced))
        return ORDER_USAGE;
    if (!host_is_standard(order->args[0], strlen(order->args[0]))) {
        say("%s is an invalid address", order->args[0]);
        return ORDER_USAGE;
    }
    order_set(order, "host", json_string(order->args[0]));
    order_set(order, "force", json_boolean(is_forced));
    return ask(order->cli,
               "All clients mounted through the peer which is getting detached need to be "
               "remounted using one of the other active peers in the trusted storage pool to "
               "ensure client gets notification on any changes done on the gluster configuration "
               "and if the same has been done do you want to proceed?")
               ? ORDER_SEND
               : ORDER_OVER;
}

enum order_next pool_survive_parse(struct order *order)
{
    bool is_forced = order->count > 0 && strcmp(order->args[order->count - 1], "force") == 0;
    json_t *hosts = json_array();

    order_set(order, "hosts", hosts);
    order_set(order, "force", json_boolean(is_forced));
    for (unsigned i = 0; i < order->count - is_forced; i++) {
        if (!host_is_standard(order->args[i], strlen(order->args[i]))) {
            say("%s is an invalid address", order->args[i]);
            return ORDER_USAGE;
        }
        json_array_append_new(hosts, json_string(order->args[i]));
    }
    if (json_array_size(hosts) == 0)
        return ORDER_USAGE;
    return ask(order->cli, "The pool will continue without configuration changes that only those "
                           "servers have. Do you want to continue?")
               ? ORDER_SEND
               : ORDER_OVER;
}

enum order_next pool_rename_parse(struct order *order)
{
    json_t *names = json_array();

    order_set(order, "names", names);
    for (unsigned i = 0; i < order->count; i++) {
        const char *old = order->args[i], *sign = strchr(old, '=');
        if (!sign || sign == old)
            return WRONG("%s is not of the form OLD=NEW", old);
        const char *new = sign + 1;
        if (!host_is_standard(new, strlen(new)) || host_is_loopback(new, strlen(new)))
            return WRONG("'%s' is not a name or address at which clients can reach a server", new);
        json_array_append_new(names, json_pack("{s:s%, s:s}", "old", old, (size_t)(sign - old),
                                               "new", new));
    }
    return order->count > 0 ? ORDER_SEND : ORDER_USAGE;
}

/* Without a word nothing changes: it tells what differs. */
enum order_next pool_adopt_parse(struct order *order)
{
    const char *side = order->count == 1 ? order->args[0] : "";

    if (order->count > 1 || (order->count == 1 && strcmp(side, "files") != 0 &&
                             strcmp(side, "log") != 0))
        return ORDER_USAGE;
    order_set(order, "side", json_string(side));
    if (!side[0])
        return ORDER_SEND;
    return ask(order->cli,
               "The other configuration will be discarded, including volumes that exist only "
               "there. Do you want to continue?")
               ? ORDER_SEND
               : ORDER_OVER;
}

/* --- system:: --------------------------------------------------------------------------------- */

enum order_next getspec_parse(struct order *order)
{
    if (order->count != 1)
        return ORDER_USAGE;
    order_set(order, "key", json_string(order->args[0]));
    return ORDER_SEND;
}

enum order_next portmap_parse(struct order *order)
{
    if (order->count != 1)
        return ORDER_USAGE;
    order_set(order, "brick", json_string(order->args[0]));
    return ORDER_SEND;
}

enum order_next uuid_reset_parse(struct order *order)
{
    if (order->count != 0)
        return ORDER_USAGE;
    return ask(order->cli, "Resetting uuid changes the uuid of local glusterd. Do you want to "
                           "continue?")
               ? ORDER_SEND
               : ORDER_OVER;
}

enum order_next absent_parse(struct order *order)
{
    char message[128];

    snprintf(message, sizeof(message),
             "%.*s: this command is not supported in this version",
             (int)strcspn(order->kind->pattern, "<["), order->kind->pattern);
    return order_absent(order, message);
}

/* --- get-state -------------------------------------------------------------------------------- */

enum order_next get_state_parse(struct order *order)
{
    static const char *const views[] = { "detail", "volumeoptions", NULL };
    unsigned at = 0;

    if (at < order->count && strcmp(order->args[at], "odir") != 0 &&
        strcmp(order->args[at], "file") != 0 && word_choose(order->args[at], views) < 0) {
        if (strcmp(order->args[at], "glusterd") != 0) {
            complain("glusterd is the only supported daemon.");
            return ORDER_USAGE;
        }
        at++;
    }
    for (; at < order->count; at++) {
        const char *word = order->args[at];
        bool has_value = strcmp(word, "odir") == 0 || strcmp(word, "file") == 0;
        if (has_value && order->args[at + 1])
            order_set(order, word, json_string(order->args[++at]));
        else if (has_value || at + 1 != order->count || word_choose(word, views) < 0)
            return ORDER_USAGE;
        else
            order_set(order, "view", json_string(views[word_choose(word, views)]));
    }
    return ORDER_SEND;
}
