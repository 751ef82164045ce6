/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Findings about disks, heals and rebalances that run, but get nowhere. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/health/findings.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

static void disk_hung(struct finding *f)
{
    AUTO_FREE char *path = shell_word(field_text(f->brick, "path"));

    if (!field_is_known(f->brick, "disk-hung-ms"))
        return;
    finding_text(f, "The disk of brick %s has not completed a write for %s.", f->name,
                 human_seconds(field_number(f->brick, "disk-hung-ms") / 1000).text);
    finding_fix(f, field_text(f->brick, "server"), "fsfreeze --unfreeze \"$(stat -c %%m %s)\"",
                path);
}

/* The handle is never a file's only link here, and a lookup of any real name makes it again. */
static void nameless_advise(struct finding *f, const json_t *brick, const char *gfid)
{
    AUTO_FREE char *path = shell_word(field_text(brick, "path"));

    finding_fix(f, field_text(brick, "server"),
                "find %s/.glusterfs/%.2s/%.2s/%s -links +1 -delete; gluster volume heal %s full",
                path, gfid, gfid + 2, gfid, f->name);
    finding_advice(f, "The file has no known name, and a link outside the volume may keep it. The "
                      "command removes its handle, and no data.");
}

static void stall_advise(struct finding *f, const json_t *brick, const json_t *stall)
{
    const json_t *first = json_array_get(json_object_get(stall, "files"), 0);
    const long long error = field_number(stall, "errno");
    const bool is_absent = error == ENOENT || error == ESTALE;
    gfid_t gfid;

    finding_fix(f, NULL, "gluster volume heal %s%s", f->name, is_absent ? " full" : "");
    if (is_absent && *field_text(first, "path") == '<' &&
        gfid_parse(field_text(first, "gfid"), &gfid) == 0) {
        nameless_advise(f, brick, field_text(first, "gfid"));
    } else if (error == ENOTRECOVERABLE) {
        finding_fix(f, NULL, "rm <FILE-ON-A-MOUNT>");
        finding_advice(f, "If an old disk of the set still exists, put it back instead.");
    } else if (error == ENOTUNIQ) {
        finding_fix(f, NULL, "gluster volume heal %s split-brain source-brick <BRICK> <FILE>",
                    f->name);
        finding_advice(f, "First compare the file's copies in the bricks' directories, and check "
                          "the disk that has the wrong one.");
    } else if (error == EBADE) {
        finding_fix(f, NULL, "rm <FILE-ON-A-MOUNT>");
        finding_advice(f, "Reads of the file may return wrong bytes. Check the disks of that set.");
    } else if (error == ENOSPC || error == EDQUOT) {
        finding_advice(f, "First delete files through a mount, or enlarge the full file system.");
    } else if (!is_absent) {
        finding_advice(f, "First remove the cause on the bricks of that set; see their logs and "
                          "dmesg. Replace a disk that fails.");
    }
}

static void heal_stalled(struct finding *f)
{
    const json_t *brick = NULL;
    json_auto_t *names = NULL;

    for_each_in(one, f->set, "bricks") {
        if (!field_is(one, "state", "up"))
            return;
        if (!brick && field_is_known(one, "heal-stalled") &&
            (field_number(one, "pending") > 0 || !command_truth(one, "filled")))
            brick = one;
    }
    if (!brick)
        return;
    const json_t *stall = json_object_get(brick, "heal-stalled");
    for_each_in(file, stall, "files") {
        json_auto_t *earlier = names;
        names = json_sprintf("%s%s%s", json_string_value(earlier) ?: "", earlier ? ", " : "",
                             field_text(file, "path"));
    }
    finding_text(f, "Self-heal of volume %s makes no progress with %s: %s.", f->name,
                 json_string_value(names) ?: "", field_text(stall, "reason"));
    stall_advise(f, brick, stall);
}

static bool has_sidelined_brick(const json_t *volume)
{
    for_each_in(set, volume, "sets")
        for_each_in(brick, set, "bricks")
            if (field_is(brick, "state", "sidelined"))
                return true;
    return false;
}

static void rebalance_waiting(struct finding *f)
{
    const json_t *task = json_object_get(f->volume, "rebalance");
    const char *note = field_text(task, "error");

    if (!field_is(task, "state", "running") ||
        (!strstr(note, "was not migrated") && !strstr(note, "waiting for")))
        return;
    finding_text(f, "The %s of volume %s is held up: %s.", field_text(task, "kind"), f->name, note);
    if (has_sidelined_brick(f->volume)) {
        finding_fix(f, NULL, "gluster volume set %s cluster.sideline off", f->name);
    } else if (strstr(note, "hard links")) {
        finding_fix(f, NULL, "find <DISK> -xdev -samefile <FILE-ON-THE-BRICK>");
        finding_advice(f,
                       "If this lasts, run that on the leaving bricks' servers. Remove the links "
                       "outside the brick, and those in .glusterfs that are not named by the "
                       "file's gfid.");
    } else if (strstr(note, "short of space")) {
        finding_advice(f, "Delete files, or stop it and add bricks.");
    } else if (strstr(note, "a brick of")) {
        finding_fix(f, NULL, "gluster volume start %s force", f->name);
    } else {
        finding_fix(f, NULL, "gluster volume status %s clients", f->name);
        finding_advice(f, "If this lasts, pause the program that uses it on one of these clients.");
    }
}

const struct finding_kind progress_findings[] = {
    { "DISK_HUNG", SEVERITY_WARNING, SCOPE_BRICK, disk_hung,
      "If nobody has frozen it, look for the disk in dmesg, and replace it." },
    { "HEAL_STALLED", SEVERITY_WARNING, SCOPE_SET, heal_stalled, NULL },
    { "REBALANCE_WAITING", SEVERITY_NOTICE, SCOPE_VOLUME, rebalance_waiting, NULL },
    { 0 },
};
