/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Warns of grants that allow more than their command suggests, or that cannot be used. */
#include <errno.h>

#include "mgmt/base/fs_detail.h"
#include "mgmt/command/servers.h"
#include "mgmt/features/secure/records.h"
#include "rpc/json_fields.h"

enum {
    FIND_LIMIT_S = 2
};

/* --- whether a directory exists --------------------------------------------------------------- */

static json_t *directory_look(const json_t *path)
{
    struct stat st;
    const int ret = env_fstatat(AT_FDCWD, json_string_value(path), &st, AT_SYMLINK_NOFOLLOW);

    if (ret < 0 && ret != -ENOENT && ret != -ENOTDIR)
        return NULL;
    return json_pack("{s:b}", ret == 0 && S_ISDIR(st.st_mode) ? "found" : "missing", true);
}

json_t *directory_find_here(const json_t *request, void *arg)
{
    AUTO(config) config = pool_get(((struct glusterd *)arg)->pool);
    const struct volume *volume = config_volume(config, field_text(request, "volume"));
    const uint64_t until_ns = env_now_ns() + FIND_LIMIT_S * NS_PER_S;
    json_t *reply = command_ok();

    for (unsigned i = 0; volume && i < volume->brick_count; i++) {
        json_auto_t *path = json_sprintf("%s%s", volume->bricks[i].path,
                                         field_text(request, "directory"));
        if (!path || !gfid_equal(&volume->bricks[i].node, &config->node))
            continue;
        json_auto_t *seen = fs_look(json_string_value(path), directory_look, json_copy(path),
                                    until_ns);
        json_object_update(reply, seen);
    }
    return reply;
}

static bool directory_is_missing(const struct change *change, const char *directory)
{
    json_auto_t *replies = servers_call(change->glusterd, change->volume,
                                        json_pack("{s:s, s:s, s:s}", "command", "directory-find",
                                                  "volume", change->name, "directory", directory),
                                        env_now_ns() + FIND_LIMIT_S * NS_PER_S);
    bool is_missing = false;

    for (size_t i = 0; i < json_array_size(replies); i++) {
        if (command_truth(json_array_get(replies, i), "found"))
            return false;
        is_missing |= command_truth(json_array_get(replies, i), "missing");
    }
    return is_missing;
}

/* --- the warnings ----------------------------------------------------------------------------- */

static void kept_warn(struct change *change, const char *name, const struct grant *kept)
{
    json_auto_t *access = json_sprintf("%s:%s", change->name, kept->directory);
    AUTO_FREE char *word = access ? shell_word(json_string_value(access)) : NULL;

    change_note(
        change,
        "Warning: %s still has %s of volume %s. To end that, run 'gluster client remove %s %s'.",
        name, strcmp(kept->directory, "/") == 0 ? "all" : kept->directory, change->name, name,
        word ?: "");
}

static void lifted_warn(struct change *change, const char *name, const char *directory,
                        const char *restriction)
{
    change_note(
        change,
        "Warning: %s no longer limits %s in %s:%s. To keep it, repeat the command with '%s'.",
        restriction, name, change->name, directory, restriction);
}

void grant_added_warn(struct change *change, const char *name, const struct grant *added)
{
    const char *list = client_grants(change->before, name, change->volume);
    struct grant closest = { 0 };

    (void)grant_choose(list, added->directory, &closest); /* a first grant has none */
    for (struct grant old; grant_next(&list, &old);) {
        const bool is_above = grant_contains(&old, added->directory);
        const bool is_below = grant_contains(added, old.directory);
        const bool is_overridden = is_below || strcmp(old.directory, closest.directory) == 0;
        const char *both = is_below ? old.directory : added->directory;
        if (is_overridden && old.is_read_only && !added->is_read_only)
            lifted_warn(change, name, both, "read-only");
        if (is_overridden && old.squashes_root && !added->squashes_root)
            lifted_warn(change, name, both, "root-squash");
        if (is_above != is_below && (is_above || grant_exceeds(&old, added)))
            kept_warn(change, name, &old);
    }
    if (strcmp(added->directory, "/") != 0 && directory_is_missing(change, added->directory))
        change_note(change,
                    "Warning: volume %s has no directory %s. Create it before %s mounts it.",
                    change->name, added->directory, name);
}

void grant_removed_warn(struct change *change, const char *name, const char *directory)
{
    const char *list = client_grants(change->next, name, change->volume);

    for (struct grant kept; grant_next(&list, &kept);)
        if (grant_contains(&kept, directory))
            kept_warn(change, name, &kept);
}
