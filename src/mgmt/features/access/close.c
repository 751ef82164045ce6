/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume-close: admits those who use a volume now, and nobody else whom no list names.
 * Promises: no connected program and no NFS mount loses its access, and nobody gains any. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/config/records/secure.h"
#include "mgmt/features/access/access.h"
#include "mgmt/volgen/nfs_service.h"
#include "rpc/json_fields.h"

struct closing {
    struct change change;
    json_t *users;
};

static bool is_nfs(const json_t *user)
{
    return field_is(user, "kind", "nfs");
}

/* --- the new rules ---------------------------------------------------------------------------- */

static int list_extend(struct change *change, const char *key, const char *host)
{
    AUTO_FREE char *list = strdup(volume_option(change->volume, key));

    return list ? host_list_add(&list, host) ?: access_list_put(change, key, list) : -ENOMEM;
}

/* Keeps the items that name hosts or networks. */
static int list_narrow(struct change *change, const char *key, const char *first)
{
    json_auto_t *items = json_pack("{s:o}", "all",
                                   host_list_items(volume_option(change->volume, key)));
    AUTO_FREE char *list = strdup(first);
    int ret = items && list ? 0 : -ENOMEM;

    for_each_in(item, items, "all") {
        const char *text = json_string_value(item);
        if (ret == 0 && (*text == '!' || (*text == '/' && host_list_is_open(text))))
            ret = refuse(change,
                         "%s has the item %s, which admits hosts that it does not name. Replace it "
                         "with 'gluster volume set %s %s'",
                         key, text, change->name, key);
        if (ret == 0 && !host_list_is_open(text))
            ret = host_list_add(&list, text);
    }
    return ret ?: volume_set_option(change->volume, key, list);
}

/* A name that does not resolve now must not cut its host off, so that gets its address listed. */
static int program_admit(struct change *change, const json_t *user, const char *servers,
                         bool adds_hosts)
{
    const char *address = field_text(user, "address");
    struct admission_rules rules = access_rules(change->volume, servers);

    if (command_truth(user, "key") && secure_state(change->next) >= POOL_PERMISSIVE)
        return 0;
    rules.reject = NULL;
    rules.admits_any_user = true;
    int ret = 0;
    if (adds_hosts && access_user_admission(user, &rules) != ADMITTED)
        ret = list_extend(change, ALLOW_OPTION, address);
    rules = (struct admission_rules){ .allow = "*",
                                      .any_user = volume_option(change->volume, ANY_USER_OPTION) };
    if (ret == 0 && access_user_admission(user, &rules) != ADMITTED)
        ret = list_extend(change, ANY_USER_OPTION, address);
    return ret;
}

/* NFS gets a list of its own only if its hosts could not mount the volume otherwise. */
static int nfs_close(struct change *change, const json_t *users, bool was_open)
{
    struct volume *volume = change->volume;
    const bool follows = was_open && secure_state(change->next) != POOL_ENFORCED;
    const char *key = follows ? ALLOW_OPTION : NFS_ALLOW_OPTION;
    int ret = list_narrow(change, NFS_ALLOW_OPTION, OWN_HOST);

    if (ret == 0 && follows && strcmp(volume_option(volume, NFS_ALLOW_OPTION), OWN_HOST) == 0)
        volume_drop_option(volume, NFS_ALLOW_OPTION);
    else
        key = NFS_ALLOW_OPTION;
    for_each_in(user, users, "users")
        if (ret == 0 && is_nfs(user))
            ret = list_extend(change, key, field_text(user, "address"));
    return ret;
}

static int rules_close(struct change *change, const json_t *users)
{
    struct volume *volume = change->volume;
    AUTO_FREE char *servers = access_servers(change->next, volume);
    AUTO_FREE char *nfs = access_nfs_clients(change->next, volume);
    AUTO_FREE char *any_user = strdup(volume_option(volume, ANY_USER_OPTION) ?: NO_HOST);
    const bool was_open = host_list_is_open(volume_option(volume, ALLOW_OPTION));

    if (!servers || !nfs || !any_user)
        return -ENOMEM;
    int ret = access_close_to_users(volume) ?: volume_set_option(volume, ANY_USER_OPTION, any_user)
                  ?: list_narrow(change, ANY_USER_OPTION, NO_HOST);
    if (ret == 0 && was_open)
        ret = list_narrow(change, ALLOW_OPTION, OWN_HOST);
    for_each_in(user, users, "users")
        if (ret == 0 && !is_nfs(user))
            ret = program_admit(change, user, servers, was_open);
    if (ret < 0 || !host_list_is_open(nfs))
        return ret;
    if (nfs_service_is_enabled(volume))
        return nfs_close(change, users, was_open);
    volume_drop_option(volume, NFS_ALLOW_OPTION);
    return 0;
}

/* --- the command ------------------------------------------------------------------------------ */

static const char *user_text(const json_t *user, char *text, size_t size)
{
    if (field_number(user, "uid") > 0)
        snprintf(text, size, "user %lld", field_number(user, "uid"));
    else if (is_nfs(user))
        return "as NFS allows";
    else if (command_truth(user, "high-port") && !command_truth(user, "login") &&
             !command_truth(user, "key"))
        return "any user (port above 1023)";
    else
        return "root";
    return text;
}

static json_t *users_describe(const struct volume *volume, const json_t *users)
{
    AUTO_FREE char *text = NULL;
    size_t bytes;
    FILE *out = open_memstream(&text, &bytes);
    char who[32];

    if (!out)
        return NULL;
    if (field_count(users, "users") == 0)
        fprintf(out, "Nobody uses volume %s now%s.\n", volume->name,
                volume->status == VOLUME_STARTED ? "" : ", because it is not started");
    else
        fprintf(out, "These use volume %s now, and stay admitted:\n", volume->name);
    for_each_in(user, users, "users")
        fprintf(out, "  %-15s  %-24s  %s%s%s\n", field_text(user, "address"),
                field_text(user, "kind"), user_text(user, who, sizeof(who)),
                field_is(user, "version", "glusterfs") ? ", GlusterFS's client" : "",
                command_truth(user, "key") ? ", with a key" : "");
    fprintf(out, "A host that is switched off needs: gluster volume allow %s HOST", volume->name);
    return fclose(out) == 0 ? json_string(text) : NULL;
}

static int close_prepare(struct change *change)
{
    struct closing *closing = container_of(change, struct closing, change);

    if (!change->volume)
        return refuse_unknown_volume(change);
    json_decref(TAKE(closing->users)); /* of an attempt before */
    int ret = access_users(change, change->volume, &closing->users)
                  ?: rules_close(change, closing->users);
    if (ret == 0 && command_truth(change->request, "can-ask"))
        return -ECANCELED;
    if (ret == 0 && strcmp(volume_option(change->volume, ANY_USER_OPTION), NO_HOST) != 0)
        change_note(change,
                    "Note: every user of the hosts with 'any user' can act as root on the volume. "
                    "Where only mounts run, mount again, and run: gluster volume disallow %s HOST "
                    "any-user",
                    change->name);
    return ret;
}

json_t *volume_close(const json_t *request, void *arg)
{
    struct closing closing = { .change = change_of(arg, request, NULL) };
    json_t *reply = access_change_run(&closing.change, close_prepare);

    if (command_truth(request, "can-ask") && closing.users && !closing.change.message)
        field_put(reply, "question", users_describe(closing.change.volume, closing.users));
    json_object_update(reply, closing.users);
    json_decref(closing.users);
    change_fini(&closing.change);
    return reply;
}
