/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "rpc/admission.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* "/dir(a|b)": whether dir is the one asked for; *ret_items then holds "a|b". */
static bool subdir_form(char *word, const struct admission_caller *caller, char **ret_items)
{
    char *open = strchr(word, '(');
    if (open) {
        char *close = strchr(open, ')');
        if (close)
            *close = '\0';
        *open = '\0';
        *ret_items = open + 1;
    } else {
        *ret_items = NULL; /* "/dir" alone: any address */
    }
    return !caller->subdir || strcmp(word, caller->subdir) == 0 ||
           (caller->takes_root_for_all && strcmp(word, "/") == 0);
}

/* Looks at either the host names or the other items. Returns as address_match. */
static int items_match(const char *list, const struct admission_caller *caller,
                       const char *peer_text, bool takes_names)
{
    AUTO_FREE char *copy = strdup(list);
    bool negate = false; /* stays set for the rest of the list, as the genuine one does */
    char *rest = copy;
    int ret = copy ? 0 : -EAGAIN;

    for (char *word; copy && (word = strsep(&rest, ",")) != NULL;) {
        char *items = word, *item;
        if (*word == '\0')
            continue;
        if (*word == '/') {
            if (!subdir_form(word, caller, &items))
                continue;
            if (!items)
                return 1;
        }
        while ((item = strsep(&items, "|")) != NULL) {
            if (*item == '!') {
                negate = true;
                item++;
            }
            if (address_is_host_name(item) != takes_names)
                continue;
            const int match = address_match(item, caller->peer, peer_text);
            if (match < 0)
                ret = match;
            else if (match != negate)
                return 1;
        }
    }
    return ret;
}

/* Names come last, and are looked up side by side. */
int admission_list_match(const char *list, const struct admission_caller *caller)
{
    char peer_text[INET6_ADDRSTRLEN];

    address_host(caller->peer, peer_text);
    const int ret = list ? items_match(list, caller, peer_text, false) : 0;
    if (ret != 0 || !list)
        return ret;
    address_list_refresh(list);
    return items_match(list, caller, peer_text, true);
}

static int host_match(const struct admission_rules *rules, const struct admission_caller *caller,
                      bool is_root)
{
    const int listed = caller->is_host_known ? 1 : admission_list_match(rules->allow, caller);

    if (listed > 0 || !is_root)
        return listed;
    return admission_list_match(rules->servers, caller) ?: listed;
}

enum admission admission_decide(const struct admission_rules *rules,
                                const struct admission_caller *caller)
{
    const bool is_root = caller->is_user_known || !address_is_unprivileged(caller->peer);
    const int rejected = admission_list_match(rules->reject, caller);

    if (rejected > 0)
        return ADMISSION_REJECTED;
    const int user = is_root || rules->admits_any_user
                         ? 1
                         : admission_list_match(rules->any_user, caller);
    if (user == 0)
        return REFUSED_USER;
    const int host = host_match(rules, caller, is_root);
    if (host == 0)
        return REFUSED_HOST;
    return rejected < 0 || user < 0 || host < 0 ? ADMISSION_UNRESOLVED : ADMITTED;
}
