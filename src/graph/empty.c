/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Translators that volfiles name and that do nothing here: by design, or not yet. Each says why in
 * one line (the log repeats it at load); none has operations, so nothing ever enters one. Their
 * options are checked as ever, so that a mistake in a volfile shows. What an option would switch on
 * and cannot is refused, never silently left out. */
#include "graph/registry.h"

#include <errno.h>
#include <math.h>
#include <string.h>

#include "graph/volfile.h"
#include "graph/xlator.h"

#define ROW(type, name, ...)                                                                       \
    OPTION_NONE(type, name, .help = "Validated and stored, but not used.", __VA_ARGS__)

/* --- what may not be switched on -------------------------------------------------------------- */

static const struct {
    const char *type, *option;
    bool off; /* the value that is fine */
    const char *refusal;
} switches[] = {
    { "features/trash", "trash", false,
      "the trash directory is not supported on a brick: use features/trash-client" },
    { "features/simple-quota", "pass-through", true, "use `gluster volume quota` instead" },
};

static int switches_check(struct xlator *xl)
{
    for (unsigned i = 0; i < ARRAY_SIZE(switches); i++) {
        const char *value = strcmp(xl->type->name, switches[i].type) == 0
                                ? option_set_get(&xl->options, switches[i].option)
                                : NULL;
        bool is_on;
        if (value && option_parse_bool(value, &is_on) == 0 && is_on != switches[i].off) {
            log_error(xl, 0, "option %s %s: %s", switches[i].option, value, switches[i].refusal);
            return -EOPNOTSUPP;
        }
    }
    return 0;
}

static int empty_init(struct xlator *xl)
{
    int ret = switches_check(xl);

    if (ret == 0)
        log_info(xl, 0, "%s does nothing: %s", xl->type->name, xl->type->empty_because);
    return ret;
}

static int empty_reconfigure(struct xlator *xl, const struct option_set *set)
{
    (void)set; /* xl->options has it already */
    return switches_check(xl);
}

/* --- features/trash --------------------------------------------------------------------------- */

static const struct option trash_options[] = {
    ROW(OPT_BOOL, "trash", .fallback = "off"),
    ROW(OPT_STR, "trash-dir", .fallback = ".trashcan"),
    ROW(OPT_STR, "trash-eliminate-path"),
    ROW(OPT_SIZE, "trash-max-filesize", .fallback = "5MB"),
    ROW(OPT_BOOL, "trash-internal-op", .fallback = "off"),
    ROW(OPT_PATH, "brick-path"),
    OPTION_END,
};

static const struct xlator_type trash = {
    .name = "features/trash",
    .options = trash_options,
    .empty_because = "clients keep deleted files, with features/trash-client",
    .children_min = 1,
    .children_max = 1,
    .init = empty_init,
    .reconfigure = empty_reconfigure,
};

/* --- features/selinux ------------------------------------------------------------------------- */

static const struct option selinux_options[] = {
    ROW(OPT_BOOL, "selinux", .fallback = "on"),
    OPTION_END,
};

static const struct xlator_type selinux = {
    .name = "features/selinux",
    .options = selinux_options,
    .empty_because = "labels are always stored as trusted.glusterfs.selinux",
    .children_min = 1,
    .children_max = 1,
    .init = empty_init,
    .reconfigure = empty_reconfigure,
};

/* --- features/marker -------------------------------------------------------------------------- */

static const struct option marker_options[] = {
    ROW(OPT_ANY, "volume-uuid"),
    ROW(OPT_ANY, "timestamp-file"),
    ROW(OPT_ANY, "quota"),
    ROW(OPT_ANY, "inode-quota"),
    ROW(OPT_ANY, "xtime"),
    ROW(OPT_ANY, "gsync-force-xtime"),
    ROW(OPT_ANY, "quota-version"),
    OPTION_END,
};

static const struct xlator_type marker = {
    .name = "features/marker",
    .options = marker_options,
    .empty_because = "features/quota counts usage, and indexing is off",
    .children_min = 1,
    .children_max = 1,
    .init = empty_init,
    .reconfigure = empty_reconfigure,
};

/* --- features/simple-quota -------------------------------------------------------------------- */

static const struct option simple_quota_options[] = {
    ROW(OPT_BOOL, "pass-through", .fallback = "true"),
    ROW(OPT_BOOL, "use-backend", .fallback = "false"),
    ROW(OPT_BOOL, "cmd-from-all-client", .fallback = "false"),
    ROW(OPT_BOOL, "no-distribute", .fallback = "false"),
    OPTION_END,
};

static const struct xlator_type simple_quota = {
    .name = "features/simple-quota",
    .options = simple_quota_options,
    .empty_because = "no limit is enforced: all operations pass through",
    .children_min = 1,
    .children_max = 1,
    .init = empty_init,
    .reconfigure = empty_reconfigure,
};

/* --- features/snapview-client ----------------------------------------------------------------- */

static const struct option snapview_options[] = {
    ROW(OPT_STR, "snapshot-directory", .fallback = ".snaps"),
    ROW(OPT_STR, "snapdir-entry-path"),
    ROW(OPT_BOOL, "show-snapshot-directory", .fallback = "off"),
    OPTION_END,
};

static const struct xlator_type snapview_client = {
    .name = "features/snapview-client",
    .options = snapview_options,
    .empty_because = "snapshots can be browsed only while the volfile's server runs Mortar",
    .children_min = 1,
    .children_max = 1,
    .init = empty_init,
    .reconfigure = empty_reconfigure,
};

void registry_drop_snapd(struct volfile *volfile)
{
    for (unsigned i = 0; i < volfile->count; i++) {
        struct volfile_volume *volume = &volfile->volumes[i];
        if (volume->child_count != 2 || strcmp(volume->type, snapview_client.name) != 0)
            continue;
        volume->child_count = 1;
        if (volfile_remove_unused(volfile, volume->children[1]))
            i--; /* a child comes before its parent */
    }
}

/* --- features/namespace ----------------------------------------------------------------------- */

static const struct option namespace_options[] = {
    ROW(OPT_BOOL, "tag-namespaces", .fallback = "off"),
    OPTION_END,
};

static const struct xlator_type namespace = {
    .name = "features/namespace",
    .options = namespace_options,
    .empty_because = "no translator uses namespace tags",
    .children_min = 1,
    .children_max = 1,
    .init = empty_init,
    .reconfigure = empty_reconfigure,
};

/* --- features/sdfs ---------------------------------------------------------------------------- */

static const struct option sdfs_options[] = {
    ROW(OPT_BOOL, "pass-through", .fallback = "true"),
    OPTION_END,
};

static const struct xlator_type sdfs = {
    .name = "features/sdfs",
    .options = sdfs_options,
    .empty_because = "the brick creates entries atomically, so they need no serialization",
    .children_min = 1,
    .children_max = 1,
    .init = empty_init,
    .reconfigure = empty_reconfigure,
};

/* --- performance/symlink-cache ---------------------------------------------------------------- */

static const struct xlator_type symlink_cache = {
    .name = "performance/symlink-cache",
    .empty_because = "the kernel caches symbolic links; GlusterFS 6 removed this translator",
    .children_min = 1,
    .children_max = 1,
    .init = empty_init,
    .reconfigure = empty_reconfigure,
};

/* --- performance/decompounder ----------------------------------------------------------------- */

static const struct xlator_type decompounder = {
    .name = "performance/decompounder",
    .empty_because = "GlusterFS's compound operations no longer exist",
    .children_min = 1,
    .children_max = 1,
    .init = empty_init,
    .reconfigure = empty_reconfigure,
};

/* --- features/quiesce ------------------------------------------------------------------------- */

static const struct option quiesce_options[] = {
    ROW(OPT_TIME, "timeout", .fallback = "45"),
    ROW(OPT_ADDRESS_LIST, "failover-hosts"),
    OPTION_END,
};

static const struct xlator_type quiesce = {
    .name = "features/quiesce",
    .options = quiesce_options,
    .empty_because = "operations are not queued while the subvolume is disconnected",
    .children_min = 1,
    .children_max = 1,
    .init = empty_init,
    .reconfigure = empty_reconfigure,
};

/* --- features/mac-compat ---------------------------------------------------------------------- */

static const struct xlator_type mac_compat = {
    .name = "features/mac-compat",
    .empty_because = "it emulated the extended attributes of macOS, which is not supported",
    .children_min = 1,
    .children_max = 1,
    .init = empty_init,
    .reconfigure = empty_reconfigure,
};

/* --- features/changetimerecorder -------------------------------------------------------------- */

static const struct option ctr_options[] = {
    ROW(OPT_BOOL, "ctr-enabled", .fallback = "off"),
    OPTION_END,
};

static const struct xlator_type ctr = {
    .name = "features/changetimerecorder",
    .options = ctr_options,
    .empty_because = "tiering no longer exists, so accesses are not recorded",
    .children_min = 1,
    .children_max = 1,
    .init = empty_init,
    .reconfigure = empty_reconfigure,
};

/* --- features/ganesha ------------------------------------------------------------------------- */

static const struct option ganesha_options[] = {
    ROW(OPT_BOOL, "ganesha.enable", .fallback = "off"),
    OPTION_END,
};

static const struct xlator_type ganesha = {
    .name = "features/ganesha",
    .options = ganesha_options,
    .empty_because = "it only marked an export",
    .children_min = 1,
    .children_max = 1,
    .init = empty_init,
    .reconfigure = empty_reconfigure,
};

/* --- meta ------------------------------------------------------------------------------------- */

static const struct option meta_options[] = {
    ROW(OPT_STR, "meta-dir-name", .fallback = ".meta"),
    OPTION_END,
};

static const struct xlator_type meta = {
    .name = "meta",
    .options = meta_options,
    .empty_because = "mounts provide .meta without it",
    .children_min = 1,
    .children_max = 1,
    .init = empty_init,
    .reconfigure = empty_reconfigure,
};

/* --- playground/template ---------------------------------------------------------------------- */

static const struct option template_options[] = {
    ROW(OPT_INT, "dummy", .fallback = "1", .min = 1, .max = 1024),
    OPTION_END,
};

static const struct xlator_type template = {
    .name = "playground/template",
    .options = template_options,
    .empty_because = "it is example code",
    .children_min = 1,
    .children_max = 1,
    .init = empty_init,
    .reconfigure = empty_reconfigure,
};

const struct xlator_type *const registry_empty[] = {
    &trash,
    &selinux,
    &marker,
    &simple_quota,
    &snapview_client,
    &namespace,
    &sdfs,
    &symlink_cache,
    &decompounder,
    &quiesce,
    &mac_compat,
    &ctr,
    &ganesha,
    &meta,
    &template,
    NULL,
};
