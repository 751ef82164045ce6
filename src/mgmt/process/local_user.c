/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/process/local_user.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    ENTRY_BYTES = 1 << 20,
    GROUPS_MAX = 65536
};

#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._@"

struct account {
    uid_t uid;
    char name[REFUSAL_USER_SIZE]; /* "": it has none, or one that is not plain */
    bool is_member;
};

static bool is_in_group(const struct passwd *user, gid_t wanted)
{
    AUTO_FREE gid_t *groups = calloc(GROUPS_MAX, sizeof(*groups));
    int count = GROUPS_MAX;

    if (!groups || getgrouplist(user->pw_name, user->pw_gid, groups, &count) < 0)
        return false;
    while (count > 0 && groups[count - 1] != wanted)
        count--;
    return count > 0;
}

static void account_read(void *arg)
{
    struct account *account = arg;
    AUTO_FREE char *user_bytes = malloc(ENTRY_BYTES), *group_bytes = malloc(ENTRY_BYTES);
    struct passwd user_entry, *user = NULL;
    struct group group_entry, *group = NULL;

    if (!user_bytes || !group_bytes ||
        getpwuid_r(account->uid, &user_entry, user_bytes, ENTRY_BYTES, &user) != 0 || !user)
        return;
    const size_t length = strlen(user->pw_name);
    if (length < sizeof(account->name) && strspn(user->pw_name, PLAIN) == length)
        memcpy(account->name, user->pw_name, length + 1);
    if (getgrnam_r(LOGIN_GROUP, &group_entry, group_bytes, ENTRY_BYTES, &group) == 0 && group)
        account->is_member = is_in_group(user, group->gr_gid);
}

/* -EOPNOTSUPP: it is local, but the kernel does not tell whose it is. */
static int owner_of(const struct glusterd *glusterd, struct rpc_conn *conn, uid_t *ret_uid)
{
    return address_is_local(&glusterd->paths, rpc_conn_address(conn))
               ? rpc_conn_owner(conn, ret_uid)
               : -ENOENT;
}

static struct account account_of(const struct glusterd *glusterd, struct rpc_conn *conn)
{
    struct account account = { 0 };

    if (owner_of(glusterd, conn, &account.uid) == 0)
        hop(pool_default(), account_read, &account);
    return account;
}

/* Where the kernel does not tell who it is, a low port does. */
bool local_user_is_root(const struct glusterd *glusterd, struct rpc_conn *conn)
{
    uid_t owner;
    const int ret = owner_of(glusterd, conn, &owner);

    if (ret == -EOPNOTSUPP)
        return !address_is_unprivileged(rpc_conn_address(conn));
    return ret == 0 && (owner == 0 || owner == geteuid());
}

bool local_user_has_login(const struct glusterd *glusterd, struct rpc_conn *conn)
{
    return local_user_is_root(glusterd, conn) ||
           (!rpc_conn_key(conn) && account_of(glusterd, conn).is_member);
}

int local_user_name(const struct glusterd *glusterd, struct rpc_conn *conn, char *name, size_t size)
{
    const struct account account = account_of(glusterd, conn);

    snprintf(name, size, "%s", account.name);
    return *name ? 0 : -ENOENT;
}
