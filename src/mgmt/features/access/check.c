/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What every change of the configuration must keep true about access. */
#include <errno.h>
#include <stdlib.h>

#include "mgmt/config/records/secure.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/access/access.h"
#include "mgmt/volgen/nfs_service.h"
#include "rpc/json_fields.h"

#define EXPORTS_OPTION "nfs.exports-auth-enable"

/* An exports file names its clients, as a list does. */
bool nfs_is_open(const struct config *config, const struct volume *volume)
{
    AUTO_FREE char *clients = access_nfs_clients(config, volume);

    return nfs_service_is_enabled(volume) && host_list_is_open(clients) &&
           !volume_has(volume, EXPORTS_OPTION);
}

bool volume_is_open_by_default(const struct config *config, const struct volume *volume)
{
    const bool needs_secret = secure_state(config) == POOL_ENFORCED ||
                              volume_has(volume, "server.ssl");

    if (access_is_decided(volume)) /* a reset of the list is no decision */
        return !needs_secret && !volume_option(volume, ALLOW_OPTION);
    return volume_is_open(config, volume) || (!needs_secret && access_admits_any_user(volume)) ||
           nfs_is_open(config, volume);
}

/* --- of the volume that the command names ----------------------------------------------------- */

/* Whether auth.any-user is set says whether health warns, and whom NFS admits. */
static int decision_keep(struct change *change, const struct volume *before)
{
    if (access_is_decided(before) && !access_is_decided(change->volume))
        return volume_set_option(change->volume, ANY_USER_OPTION, NO_HOST);
    if (!access_is_decided(before) && access_is_decided(change->volume) &&
        volume_is_open_by_default(change->before, before) &&
        field_is(change->request, "command", "volume-set"))
        return refuse(change, "Volume %s is still open. First run: gluster volume close %s",
                      change->name, change->name);
    return 0;
}

/* A volume that was exported before keeps its clients. One that is exported now gets the list that
 * a decided volume would have. */
static int export_limit(struct change *change, const struct volume *before)
{
    struct volume *volume = change->volume;

    if (!nfs_service_is_enabled(volume) || nfs_service_is_enabled(before) ||
        access_is_decided(volume) || volume_option(volume, NFS_ALLOW_OPTION))
        return 0;
    AUTO(volume) decided = volume_copy(volume);
    if (!decided || volume_set_option(decided, ANY_USER_OPTION, NO_HOST) < 0)
        return -ENOMEM;
    AUTO_FREE char *clients = access_nfs_clients(change->next, decided);
    if (!clients || strcmp(clients, "*") == 0)
        return clients ? 0 : -ENOMEM;
    change_note(change, "Note: " NFS_ALLOW_OPTION " is now %s", clients);
    return volume_set_option(volume, NFS_ALLOW_OPTION, clients);
}

/* A file that is in use keeps its meaning. */
static int exports_file_squash(struct change *change)
{
    if (!change_turns_on(change, EXPORTS_OPTION) ||
        volume_option(change->volume, EXPORTS_SQUASH_OPTION))
        return 0;
    for (unsigned i = 0; i < change->before->volume_count; i++)
        if (volume_has(change->before->volumes[i], EXPORTS_OPTION))
            return 0;
    int ret = volume_set_option(change->volume, EXPORTS_SQUASH_OPTION, "on");
    for (unsigned i = 0; i < change->next->volume_count && ret == 0; i++) {
        if (change->next->volumes[i] == change->volume)
            continue;
        struct volume *other = config_edit_volume(change->next, change->next->volumes[i]->name);
        ret = other ? volume_set_option(other, EXPORTS_SQUASH_OPTION, "on") : -ENOMEM;
    }
    return ret;
}

static void who_may_mount_note(struct change *change, const struct volume *volume)
{
    const char *allow = volume_option(volume, ALLOW_OPTION) ?: "*";

    if (secure_state(change->next) == POOL_ENFORCED)
        change_note(change,
                    "Who may mount: root on the servers, and clients with a key. To add one, run: "
                    "gluster client add NAME %s",
                    volume->name);
    else if (host_list_is_open(allow))
        change_note(change, "Who may mount: any host. To limit that, run: gluster volume close %s",
                    volume->name);
    else
        change_note(change,
                    "Who may mount: root on the servers%s%.200s. To add a host, run: gluster "
                    "volume allow %s HOST",
                    strcmp(allow, OWN_HOST) == 0 ? "" : ", and ",
                    allow +
                        (access_keys_suffice(volume) ? MIN(strlen(allow), sizeof(OWN_HOST)) : 0),
                    volume->name);
}

/* --- of the pool ------------------------------------------------------------------------------ */

static int key_holders_check(struct change *change, const struct volume *volume)
{
    AUTO_FREE char *servers = access_servers(change->next, volume);
    const struct admission_rules rules = access_rules(volume, servers);

    if (host_list_is_open(rules.allow) && rules.admits_any_user)
        return 0;
    json_auto_t *users = access_programs(change->glusterd, volume);
    for_each_in(user, users, "users") {
        const enum admission admission = command_truth(user, "key")
                                             ? access_user_admission(user, &rules)
                                             : ADMITTED;
        if (admission != ADMITTED)
            return refuse(change,
                          "Without its key, %s would lose volume %s. Unmount it there, or run: "
                          "gluster volume allow %s %s%s",
                          field_text(user, "address"), volume->name, volume->name,
                          field_text(user, "address"),
                          admission == REFUSED_USER ? " any-user" : "");
    }
    return users ? 0 : -ENOMEM;
}

static int keys_end_check(struct change *change)
{
    int ret = 0;

    if (secure_state(change->before) < POOL_PERMISSIVE ||
        secure_state(change->next) >= POOL_PERMISSIVE)
        return 0;
    for (unsigned i = 0; i < change->next->volume_count && ret == 0; i++)
        ret = key_holders_check(change, change->next->volumes[i]);
    return ret;
}

/* NFS has no keys, so it no longer follows auth.allow once they are enforced. */
static int nfs_hosts_check(struct change *change, const struct volume *volume)
{
    AUTO_FREE char *servers = access_servers(change->before, volume);
    AUTO_FREE char *clients = access_nfs_clients(change->before, volume);
    AUTO_FREE char *word = clients ? shell_word(clients) : NULL;
    json_auto_t *users = json_pack("{s:[]}", "users");
    const int ret = servers && word && users ? access_nfs_hosts_add(change, volume, users)
                                             : -ENOMEM;

    for_each_in(user, users, "users")
        if (ret == 0 && access_user_admission(user, &(struct admission_rules){
                                                        .servers = servers }) != ADMITTED)
            return refuse(change,
                          "%s has mounted volume %s over NFS, which has no keys, and would be shut "
                          "out. Add 'force', or to keep its NFS clients, run: gluster volume set "
                          "%s " NFS_ALLOW_OPTION " %s",
                          field_text(user, "address"), volume->name, volume->name, word);
    return ret;
}

static int keys_enforcement_check(struct change *change)
{
    int ret = 0;

    if (secure_state(change->next) != POOL_ENFORCED || command_truth(change->request, "force"))
        return 0;
    for (unsigned i = 0; i < change->before->volume_count && ret == 0; i++) {
        const struct volume *volume = change->before->volumes[i];
        if (nfs_service_is_wanted(change->before, volume) &&
            access_nfs_follows(change->before, volume))
            ret = nfs_hosts_check(change, volume);
    }
    return ret;
}

int access_check(struct change *change)
{
    const struct volume *before = change_original(change);
    const struct volume *after = config_volume(change->next, change->name);

    if (after && (field_is(change->request, "command", "volume-create") ||
                  (before && before->status != VOLUME_STARTED && after->status == VOLUME_STARTED)))
        who_may_mount_note(change, after);
    if (!before)
        return keys_end_check(change) ?: keys_enforcement_check(change);
    return decision_keep(change, before) ?: export_limit(change, before)
                                         ?: exports_file_squash(change)
                                         ?: read_only_users_check(change);
}
