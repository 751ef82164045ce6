/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume-access, volume-allow and volume-disallow: show and edit a volume's lists of hosts. */
#include <errno.h>
#include <stdlib.h>

#include "core/env_names.h"
#include "mgmt/command/ask.h"
#include "mgmt/config/records/secure.h"
#include "mgmt/config/volume.h"
#include "mgmt/config/volume_option.h"
#include "mgmt/features/access/access.h"
#include "mgmt/process/services/services.h"
#include "mgmt/volgen/nfs_service.h"
#include "mgmt/volume/options/host_names.h"
#include "rpc/json_fields.h"

enum {
    SERVICES_WAIT_S = 10
};

/* --- showing ---------------------------------------------------------------------------------- */

static json_t *hosts_view(const char *list)
{
    AUTO_FREE char *others = strdup(list ?: "*");

    return others && host_list_drop(&others, OWN_HOST) == 0 ? host_list_items(others) : NULL;
}

static json_t *rules_view(const struct config *config, const struct volume *volume)
{
    const char *allow = volume_option(volume, ALLOW_OPTION);
    AUTO_FREE char *nfs = access_nfs_clients(config, volume);
    const bool has_nfs_list = !access_nfs_follows(config, volume) && nfs_service_is_enabled(volume);

    return json_pack("{s:s, s:o, s:o, s:o, s:s, s:o*}", "volume", volume->name, "hosts",
                     hosts_view(allow), "any-user",
                     access_admits_any_user(volume)
                         ? host_list_items(allow ?: "*")
                         : host_list_items(volume_option(volume, ANY_USER_OPTION)),
                     "rejected", host_list_items(volume_option(volume, REJECT_OPTION)), "keys",
                     secure_state(config) == POOL_ENFORCED ? "needed"
                     : secure_state(config) == POOL_PERMISSIVE && access_keys_suffice(volume)
                         ? "sufficient"
                         : "",
                     "nfs", has_nfs_list ? host_list_items(nfs) : NULL);
}

json_t *volume_access(const json_t *request, void *arg)
{
    const struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, field_text(request, "volume"));

    if (!volume)
        return command_error(-1, ERROR_NO_VOLUME, "Volume %s does not exist",
                             field_text(request, "volume"));
    json_t *reply = command_ok();
    json_object_update_new(reply, rules_view(config, volume));
    return reply;
}

/* --- what all three changes share ------------------------------------------------------------- */

int access_list_put(struct change *change, const char *key, const char *list)
{
    AUTO_FREE char *error = calloc(1, VOLUME_OPTION_ERROR_SIZE);
    const int ret = error ? volume_option_check(change->next, change->volume, key, list, error)
                          : -ENOMEM;

    if (ret < 0)
        return error && *error ? refuse(change, "%s", error) : ret;
    return volume_set_option(change->volume, key, list);
}

json_t *access_change_run(struct change *change, change_fn *prepare)
{
    const int ret = change_run(change, prepare);

    if (ret < 0)
        return change_answer(change, ret);
    json_auto_t *replies = bricks_survey(change->glusterd, change->volume,
                                         json_pack("{s:s}", "command", "refresh"));
    const char *why = replies_refusal(replies, "no reason");
    if (why)
        change_note(change, "Warning: a brick may still have the old access rules: %s", why);
    change_await_nfs(change);
    services_wait(change->glusterd->services, change->volume,
                  env_now_ns() + SERVICES_WAIT_S * NS_PER_S);
    json_t *reply = change_answer(change, 0);
    json_object_update_new(reply, rules_view(change->next, change->volume));
    change_note_unreached(change, SERVICES_KEEP "the old access rules", reply);
    return reply;
}

/* --- the two commands ------------------------------------------------------------------------- */

struct lists {
    char *allow, *any_user, *reject;
};

static void lists_fini(struct lists *lists)
{
    free(lists->allow);
    free(lists->any_user);
    free(lists->reject);
}

typedef int edit_fn(struct change *change, struct lists *lists, const char *host);

static int list_save(struct change *change, const char *key, const char *list, const char *unset)
{
    return strcmp(list, volume_option(change->volume, key) ?: unset) == 0
               ? 0
               : access_list_put(change, key, list);
}

static int lists_edit(struct change *change, edit_fn *edit)
{
    const struct volume *volume = change->volume;
    __attribute__((cleanup(lists_fini))) struct lists lists = {
        strdup(volume_option(volume, ALLOW_OPTION) ?: "*"),
        strdup(volume_option(volume, ANY_USER_OPTION) ?: NO_HOST),
        strdup(volume_option(volume, REJECT_OPTION) ?: NO_HOST),
    };
    int ret = lists.allow && lists.any_user && lists.reject ? 0 : -ENOMEM;

    if (field_count(change->request, "hosts") == 0)
        return refuse(change, "No host was given");
    for_each_in(item, change->request, "hosts") {
        const char *host = json_string_value(item) ?: "";
        if (ret == 0)
            ret = edit(change, &lists, strcasecmp(host, "all") == 0 ? "*" : host);
    }
    ret = ret ?: list_save(change, ALLOW_OPTION, lists.allow, "*")
              ?: list_save(change, ANY_USER_OPTION, lists.any_user, NO_HOST);
    if (ret == 0 && strcasecmp(lists.reject, NO_HOST) == 0)
        volume_drop_option(change->volume, REJECT_OPTION);
    else if (ret == 0)
        ret = volume_set_option(change->volume, REJECT_OPTION, lists.reject);
    return ret;
}

/* The item of the list that covers an address or a name, or NULL. Owned. */
static json_t *covering_item(const char *list, const char *host)
{
    json_auto_t *items = json_pack("{s:o}", "all", host_list_items(list));
    struct env_address address;

    if (strpbrk(host, "/*?[") || env_resolve_listed(host, &address, 1) < 1)
        return NULL;
    for_each_in(item, items, "all")
        if (admission_list_match(json_string_value(item),
                                 &(struct admission_caller){ .peer = &address }) > 0)
            return json_incref(item);
    return NULL;
}

/* In a list of directories, "/(HOST)" stands for the whole volume. Owned. */
static char *item_in(const char *list, const char *host)
{
    char *item = NULL;

    if (*list != '/' || *host == '/')
        return strdup(host);
    return asprintf(&item, "/(%s)", host) < 0 ? NULL : item;
}

static int host_allow(struct change *change, struct lists *lists, const char *host)
{
    if (!address_item_is_possible(host) || strcasecmp(host, NO_HOST) == 0)
        return refuse(change,
                      "No client can match '%.100s'. Name addresses, networks such as "
                      "192.0.2.0/24, patterns such as 192.0.2.*, host names, or all",
                      host);
    int ret = host_list_drop(&lists->reject, host);
    json_auto_t *rejected = covering_item(lists->reject, host);
    if (ret == 0 && rejected)
        return refuse(change,
                      "%s is among %s, which " REJECT_OPTION " lists. To lift that for all of "
                      "them, run: gluster volume allow %s '%s'",
                      host, json_string_value(rejected), change->name, json_string_value(rejected));
    if (ret == 0 && command_truth(change->request, "any-user"))
        ret = host_list_add(&lists->any_user, host);
    AUTO_FREE char *item = item_in(lists->allow, host);
    return ret ?: item ? host_list_add(&lists->allow, item) : -ENOMEM;
}

static bool names_everybody(const json_t *request)
{
    for_each_in(host, request, "hosts")
        if (option_list_has("all,*", json_string_value(host) ?: ""))
            return true;
    return false;
}

/* Its NFS clients stay, whatever list a decided volume would get. */
static int leave_open(struct change *change)
{
    struct volume *volume = change->volume;
    int ret = volume_option(volume, ALLOW_OPTION) ? 0
                                                  : volume_set_option(volume, ALLOW_OPTION, "*");

    if (ret < 0 || access_is_decided(volume))
        return ret;
    if (nfs_service_is_enabled(volume) && !volume_option(volume, NFS_ALLOW_OPTION))
        ret = volume_set_option(volume, NFS_ALLOW_OPTION, "*");
    return ret ?: volume_set_option(volume, ANY_USER_OPTION, NO_HOST);
}

static void effects_note(struct change *change)
{
    const struct volume *volume = change->volume;

    if (secure_state(change->next) == POOL_ENFORCED)
        change_note(change, "Note: keys are enforced, so a client also needs 'gluster client add'");
    if (command_truth(change->request, "any-user"))
        change_note(change, "Note: every user there can now act as root on volume %s",
                    volume->name);
}

static int allow_prepare(struct change *change)
{
    if (!change->volume)
        return refuse_unknown_volume(change);
    int ret = 0;
    if (names_everybody(change->request))
        ret = leave_open(change);
    else if (volume_is_open_by_default(change->next, change->volume) &&
             (host_list_is_open(volume_option(change->volume, ALLOW_OPTION)) ||
              command_truth(change->request, "any-user")))
        return refuse(change,
                      "Volume %s admits them already, and others too. First run: gluster volume "
                      "close %s",
                      change->name, change->name);
    effects_note(change);
    return ret ?: lists_edit(change, host_allow);
}

json_t *volume_allow(const json_t *request, void *arg)
{
    CHANGE change = change_of(arg, request, NULL);
    json_t *reply = access_change_run(&change, allow_prepare);

    for_each_in(host, request, "hosts")
        if (field_number(reply, "ret") == 0)
            unknown_names_note(reply, json_string_value(host));
    return reply;
}

static int host_disallow(struct change *change, struct lists *lists, const char *host)
{
    const bool is_of_users = command_truth(change->request, "any-user");
    char **list = is_of_users ? &lists->any_user : &lists->allow;

    if (strcmp(host, "*") == 0 && !host_list_has(*list, host))
        host = "all";
    if (is_of_users && access_admits_any_user(change->volume))
        return refuse(change,
                      INSECURE_OPTION " admits any user of every host. First run: gluster volume "
                                      "close %s",
                      change->name);
    if (!is_of_users && strcasecmp(host, OWN_HOST) == 0)
        return refuse(change, "Root on the pool's servers can always mount a volume");
    AUTO_FREE char *item = item_in(*list, host);
    if (!item)
        return -ENOMEM;
    if (!host_list_has(*list, item))
        return refuse(change, "%.100s is not in the list that 'gluster volume allow %s' shows",
                      host, change->name);
    const int ret = host_list_drop(list, item) ?: host_list_drop(&lists->any_user, host);
    json_auto_t *covering = covering_item(*list, host);
    if (covering)
        change_note(change, "Warning: %s is still admitted, as one of %s", host,
                    json_string_value(covering));
    return ret;
}

static int disallow_prepare(struct change *change)
{
    return change->volume ? lists_edit(change, host_disallow) : refuse_unknown_volume(change);
}

json_t *volume_disallow(const json_t *request, void *arg)
{
    CHANGE change = change_of(arg, request, NULL);

    return access_change_run(&change, disallow_prepare);
}
