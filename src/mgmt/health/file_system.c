/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The brick finds out at its start what the file system can do (brick/fs_traits.h). Settings are
 * read for each report, so that a finding ends with its cause. */
#include "mgmt/health/file_system.h"

#include <errno.h>
#include <stdlib.h>

#include "core/sync.h"
#include "mgmt/base/fs_detail.h"
#include "mgmt/command/change.h"
#include "mgmt/process/script.h"
#include "rpc/json_fields.h"

#define UNCHECKED "unchecked"
#define UNSYNCED_OPTION "cluster.allow-unsynced-xattrs"

/* Settings of ZFS with which fsync leaves xattrs out. */
static const struct xattr_flaw {
    const char *word, *reason, *fix;
    const char *delimiters; /* as for device_fix; NULL: the fix takes no device */
    const char *advice;
} xattr_flaws[] = {
    { "no-zilsaxattr", "its ZFS pool lacks the feature zilsaxattr",
      "zpool set feature@zilsaxattr=enabled", "/",
      "That needs ZFS 2.2, and a pool whose 'compatibility' allows it. Older releases may then be "
      "unable to write to the pool." },
    { "zil-saxattr-off", "ZFS runs with zfs_zil_saxattr=0",
      "echo 1 >/sys/module/zfs/parameters/zfs_zil_saxattr", NULL,
      "Remove the option from /etc/modprobe.d too." },
    { "xattr-dir", "its dataset stores xattrs in directories", "zfs set xattr=sa", "", NULL },
};

/* --- the survey ------------------------------------------------------------------------------- */

static struct {
    pthread_mutex_t mutex;
    json_t *by_dataset;
} latest = { .mutex = PTHREAD_MUTEX_INITIALIZER };

/* On a busy pool it outlasts the survey, which then uses the previous result. */
static json_t *dataset_check(const json_t *input)
{
    AUTO_FREE char *work_dir = strdup(field_text(input, "work-dir"));
    AUTO_FREE char *sbin_dir = strdup(field_text(input, "sbin-dir"));
    const struct paths paths = { .work_dir = work_dir, .sbin_dir = sbin_dir };
    char output[SCRIPT_OUTPUT_SIZE], *rest = output;

    if (!work_dir || !sbin_dir)
        return NULL;
    const int ret = script_run(&paths, METHOD_ZFS, "check", field_text(input, "dataset"), NULL,
                               output);
    if (ret == -ETIMEDOUT)
        return NULL;
    if (ret < 0) /* a site's own script may lack the verb */
        rest = NULL;
    json_t *words = json_object();
    for (const char *word; (word = strsep(&rest, "\n")) != NULL;)
        if (*word && !strchr(word, ' ')) /* else it is a warning from ZFS */
            json_object_set_new(words, word, json_true());
    HOLD(&latest.mutex);
    latest.by_dataset = latest.by_dataset ?: json_object();
    json_object_set_new(latest.by_dataset, field_text(input, "dataset"), words);
    return NULL;
}

json_t *file_system_check(const struct paths *paths, const json_t *disk, uint64_t until_ns)
{
    const char *dataset = field_text(disk, "device");

    if (!field_is(disk, "file-system", "zfs") || env_kind() == ENV_SIM)
        return NULL;
    json_t *input = json_pack("{s:s, s:s, s:s}", "dataset", dataset, "work-dir", paths->work_dir,
                              "sbin-dir", paths->sbin_dir);
    json_decref(fs_look(dataset, dataset_check, input, until_ns));
    HOLD(&latest.mutex);
    return json_deep_copy(json_object_get(latest.by_dataset, dataset))
               ?: json_pack("{s:b}", UNCHECKED, true);
}

static void flaws_add(json_t *row, json_t *flags)
{
    for (void *at = json_object_iter(flags); at; at = json_object_iter_next(flags, at))
        if (json_is_true(json_object_iter_value(at)))
            field_append(row, "flaws", json_string(json_object_iter_key(at)));
}

json_t *file_system_row(const json_t *surveyed)
{
    const json_t *disk = json_object_get(surveyed, "disk");
    json_t *row = json_pack("{s:s, s:s, s:s, s:[]}", "type", field_text(disk, "file-system"),
                            "device", field_text(disk, "device"), "options",
                            field_text(disk, "mount-options"), "flaws");

    flaws_add(row, json_object_get(json_object_get(surveyed, "watch"), "traits"));
    flaws_add(row, json_object_get(surveyed, "settings"));
    return row;
}

/* --- new bricks ------------------------------------------------------------------------------- */

static int flaw_refuse(struct change *change, const struct brick *brick, const char *dataset,
                       const struct xattr_flaw *flaw)
{
    AUTO_FREE char *name = strndup(dataset, strcspn(dataset, flaw->delimiters ?: ""));
    AUTO_FREE char *word = name ? shell_word(name) : NULL;

    if (!word)
        return -ENOMEM;
    return refuse(change,
                  "A power cut could lose the IDs of synced files on brick %s:%s: %s. On that "
                  "server, run '%s%s%s'. %s%sTo accept the risk instead, run: gluster volume set "
                  "all " UNSYNCED_OPTION " on",
                  brick->host, brick->path, flaw->reason, flaw->fix, flaw->delimiters ? " " : "",
                  flaw->delimiters ? word : "", flaw->advice ?: "", flaw->advice ? " " : "");
}

/* A check that fails refuses nothing: health repeats it. */
int file_system_check_brick(struct change *change, const struct brick *brick, const char *real)
{
    json_auto_t *disk = json_object();
    char output[SCRIPT_OUTPUT_SIZE];
    bool is_allowed = false;

    (void)option_parse_bool(option_set_get(&change->next->options, UNSYNCED_OPTION) ?: "off",
                            &is_allowed);
    if (is_allowed || env_kind() == ENV_SIM)
        return 0;
    fs_mount_find(real, disk);
    const char *dataset = field_text(disk, "device");
    if (!field_is(disk, "file-system", "zfs") ||
        script_run(&change->glusterd->paths, METHOD_ZFS, "check", dataset, NULL, output) < 0)
        return 0;
    for (size_t i = 0; i < ARRAY_SIZE(xattr_flaws); i++)
        if (strstr(output, xattr_flaws[i].word))
            return flaw_refuse(change, brick, dataset, &xattr_flaws[i]);
    return 0;
}

/* --- findings --------------------------------------------------------------------------------- */

static const json_t *row_of(const struct finding *f)
{
    return json_object_get(f->brick, "file-system");
}

static bool row_has(const json_t *row, const char *flaw)
{
    for_each_in(word, row, "flaws")
        if (strcmp(json_string_value(word) ?: "", flaw) == 0)
            return true;
    return false;
}

static bool has(const struct finding *f, const char *flaw)
{
    return row_has(row_of(f), flaw);
}

bool file_system_is_unchecked(const json_t *brick)
{
    return row_has(json_object_get(brick, "file-system"), UNCHECKED);
}

static bool has_option(const struct finding *f, const char *option)
{
    AUTO_FREE char *options = strdup(field_text(row_of(f), "options"));
    char *rest = options;

    for (const char *word; (word = strsep(&rest, ",")) != NULL;)
        if (strcmp(word, option) == 0)
            return true;
    return false;
}

/* The command gets the device's name, up to the first of `delimiters`. */
static void device_fix(struct finding *f, const char *command, const char *delimiters)
{
    const char *device = field_text(row_of(f), "device");
    AUTO_FREE char *name = strndup(device, strcspn(device, delimiters));
    AUTO_FREE char *word = name ? shell_word(name) : NULL;

    if (word)
        finding_fix(f, field_text(f->brick, "server"), "%s %s", command, word);
}

static void sync_ignored(struct finding *f)
{
    const bool is_zfs = has(f, "sync-disabled");

    if (!is_zfs && !has_option(f, "nobarrier"))
        return;
    finding_text(f, "A power cut can lose synced data on brick %s: its file system has %s.",
                 f->name, is_zfs ? "sync=disabled" : "the option nobarrier");
    device_fix(f, is_zfs ? "zfs set sync=standard" : "mount -o remount,barrier", "");
    if (!is_zfs)
        finding_advice(f, "Remove the option from /etc/fstab too.");
}

static void checksums_disabled(struct finding *f)
{
    if (!has(f, "checksum-off"))
        return;
    finding_text(f, "Damage to data on brick %s goes unnoticed: its dataset has checksum=off.",
                 f->name);
    device_fix(f, "zfs set checksum=on", "");
    finding_advice(f, "That protects only what is written afterwards.");
}

static void xattrs_not_synced(struct finding *f)
{
    for (size_t i = 0; i < ARRAY_SIZE(xattr_flaws); i++) {
        const struct xattr_flaw *flaw = &xattr_flaws[i];
        if (!has(f, flaw->word))
            continue;
        finding_text(f,
                     "A power cut can lose the IDs and heal marks of synced files on brick %s: %s.",
                     f->name, flaw->reason);
        if (flaw->delimiters)
            device_fix(f, flaw->fix, flaw->delimiters);
        else
            finding_fix(f, field_text(f->brick, "server"), "%s", flaw->fix);
        if (flaw->advice)
            finding_advice(f, "%s", flaw->advice);
        return;
    }
}

static void ext4_without_journal(struct finding *f)
{
    if (!has(f, "lacks-journal"))
        return;
    finding_text(f,
                 "The ext4 of brick %s has no journal: a power cut can damage it, and syncs "
                 "take longer.",
                 f->name);
    finding_advice(f, "Stop the brick, unmount its disk, and add a journal with 'tune2fs -j'.");
}

static void move_advise(struct finding *f)
{
    AUTO_FREE char *brick = shell_word(f->name);

    if (f->configured->type == VOLUME_DISTRIBUTE)
        finding_advice(f, "Move its files to another file system, with add-brick and then "
                          "'remove-brick ... start'.");
    else if (brick)
        finding_fix(f, NULL, "gluster volume replace-brick %s %s <NEW-BRICK> commit force",
                    f->configured->name, brick);
}

static void case_ignored(struct finding *f)
{
    if (!has(f, "ignores-case"))
        return;
    finding_text(f, "Names that differ only in case are one file on brick %s.", f->name);
    move_advise(f);
}

static void file_system_limited(struct finding *f)
{
    const bool is_zfs = field_is(row_of(f), "type", "zfs");
    const bool lacks_acls = is_zfs ? has_option(f, "noacl") : has(f, "lacks-acls");
    char list[64];

    snprintf(list, sizeof(list), "%s%s%s", lacks_acls ? ", POSIX ACLs" : "",
             has(f, "lacks-holes") ? ", hole punching" : "",
             has(f, "lacks-direct-io") ? ", O_DIRECT" : "");
    if (!*list)
        return;
    finding_text(f, "The file system of brick %s lacks%s.", f->name, list + 1);
    if (is_zfs && lacks_acls)
        device_fix(f, "zfs set acltype=posix", "");
    else if (has_option(f, "noacl"))
        finding_advice(f, "Mount it without the option noacl, and restart the brick.");
    else
        move_advise(f);
}

const struct finding_kind file_system_findings[] = {
    { "SYNC_IGNORED", SEVERITY_WARNING, SCOPE_BRICK, sync_ignored, NULL },
    { "CHECKSUMS_DISABLED", SEVERITY_WARNING, SCOPE_BRICK, checksums_disabled, NULL },
    { "XATTRS_NOT_SYNCED", SEVERITY_WARNING, SCOPE_BRICK, xattrs_not_synced, NULL },
    { "CASE_IGNORED", SEVERITY_WARNING, SCOPE_BRICK, case_ignored, NULL },
    { "FILE_SYSTEM_LIMITED", SEVERITY_NOTICE, SCOPE_BRICK, file_system_limited, NULL },
    { "EXT4_WITHOUT_JOURNAL", SEVERITY_NOTICE, SCOPE_BRICK, ext4_without_journal, NULL },
    { 0 },
};
