/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume read-only: edits features.read-only-users, which the bricks enforce. */
#include <errno.h>
#include <stdio.h>

#include "fop/uid_list.h"
#include "mgmt/command/recall.h"
#include "mgmt/features/access/access.h"
#include "rpc/json_fields.h"

static struct uid_list users_of(const struct volume *volume)
{
    struct uid_list users = { 0 };

    if (volume) /* it was checked before it was stored */
        (void)uid_list_parse(volume_option(volume, READ_ONLY_USERS_OPTION), &users);
    return users;
}

int read_only_users_check(struct change *change)
{
    struct uid_list users;

    if (uid_list_parse(volume_option(change->volume, READ_ONLY_USERS_OPTION), &users) < 0)
        return refuse(change, "%s takes at most %d user IDs other than 0, separated by commas",
                      READ_ONLY_USERS_OPTION, UID_LIST_MAX);
    return 0;
}

static int read_only_prepare(struct change *change)
{
    const struct uid_list users = users_of(change->volume);
    const long long uid = field_number(change->request, "uid");
    char text[(UID_LIST_MAX + 1) * sizeof("4294967295,")] = "", *end = text;

    if (!change->volume)
        return refuse_unknown_volume(change);
    if (uid <= 0 || uid >= UINT32_MAX)
        return refuse(change, "Root cannot be singled out. To stop everybody, set "
                              "features.read-only");
    for (unsigned i = 0; i < users.count; i++)
        if (users.uids[i] != uid)
            end += snprintf(end, (size_t)(text + sizeof(text) - end), ",%u", users.uids[i]);
    if (command_truth(change->request, "on"))
        snprintf(end, (size_t)(text + sizeof(text) - end), ",%lld", uid);
    change->last_step = leases_recall_for_options;
    if (*text)
        return volume_set_option(change->volume, READ_ONLY_USERS_OPTION, text + 1);
    volume_drop_option(change->volume, READ_ONLY_USERS_OPTION);
    return 0;
}

static json_t *users_add(json_t *reply, const struct volume *volume)
{
    const struct uid_list users = users_of(volume);

    field_put(reply, "users", json_array());
    for (unsigned i = 0; i < users.count; i++)
        field_append(reply, "users", json_pack("{s:I}", "uid", (json_int_t)users.uids[i]));
    return reply;
}

json_t *volume_read_only(const json_t *request, void *arg)
{
    CHANGE change = change_of(arg, request, NULL);
    json_t *reply = access_change_run(&change, read_only_prepare);

    return command_number(reply, "ret", -1) < 0 ? reply : users_add(reply, change.volume);
}

json_t *volume_read_only_users(const json_t *request, void *arg)
{
    const struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, field_text(request, "volume"));

    return volume ? users_add(command_ok(), volume)
                  : command_error(-1, ERROR_NO_VOLUME, "Volume %s does not exist",
                                  field_text(request, "volume"));
}
