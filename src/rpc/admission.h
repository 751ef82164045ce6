/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Decides by its address and port whether a caller may use a volume. glusterd and the bricks call
 * the same function, so that glusterd can explain what a brick would refuse.
 *
 *     if (admission_decide(&rules, &(struct admission_caller){ .peer = peer }) != ADMITTED)
 *         refuse();
 */
#pragma once

#include "core/address.h"

/* Options of protocol/server that only glusterd's bricks have. */
#define ADMISSION_VOLUME_OPTION "admission.volume"
#define ADMISSION_SERVERS_OPTION "admission.servers"
#define ADMISSION_ANY_USER_OPTION "admission.any-user"
#define ADMISSION_KEYS_OPTION "admission.keys-suffice"

/* Lists have the format of auth.allow. NULL is an empty one. */
struct admission_rules {
    const char *allow, *reject;
    const char *servers;  /* root is admitted there, although `allow` lacks them */
    const char *any_user; /* hosts that may connect from any port */
    bool admits_any_user; /* all of them may */
};

struct admission_caller {
    const struct env_address *peer;
    const char *subdir; /* that it mounts: "/" or "/a/b". NULL: any */
    /* A login, key or certificate takes the place of a listed address, or of a port below 1024. */
    bool is_host_known, is_user_known;
    bool takes_root_for_all; /* "/(HOST)" lets it mount any directory, as a plain HOST does */
};

enum admission {
    ADMITTED,
    REFUSED_HOST,
    REFUSED_USER,        /* whether or not its host is listed */
    ADMISSION_REJECTED,  /* by the list of that name */
    ADMISSION_UNRESOLVED /* it depends on a name for which the name service has never answered */
};

/* These two wait for the name service. The second returns as address_match. */
enum admission admission_decide(const struct admission_rules *rules,
                                const struct admission_caller *caller);
must_check int admission_list_match(const char *list, const struct admission_caller *caller);
