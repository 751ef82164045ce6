/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Findings about the present state of volumes, sets and bricks. */
#include <stdlib.h>

#include "core/version.h"
#include "mgmt/config/lost_blocks.h"
#include "mgmt/config/records/georep.h"
#include "mgmt/config/records/move.h"
#include "mgmt/config/records/placement.h"
#include "mgmt/config/safe_options.h"
#include "mgmt/config/volume_defaults.h"
#include "mgmt/config/volume_option.h"
#include "mgmt/health/findings.h"
#include "mgmt/health/redundancy.h"
#include "mgmt/process/services/heal_service.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

/* --- sets ------------------------------------------------------------------------------------- */

static unsigned count_in_state(const json_t *set, const char *state)
{
    unsigned count = 0;

    for_each_in(brick, set, "bricks")
        count += field_is(brick, "state", state);
    return count;
}

static void start_advise(struct finding *f)
{
    for_each_in(brick, f->set, "bricks")
        if (field_is(brick, "state", "unknown"))
            finding_fix(f, field_text(brick, "server"), "systemctl start glusterd");
    if (count_in_state(f->set, "down") > 0)
        finding_fix(f, NULL, "gluster volume start %s force", f->name);
}

static bool has_no_source(const json_t *set)
{
    for_each_in(brick, set, "bricks")
        if (!field_is(json_object_get(brick, "fill"), "state", "filling"))
            return false;
    return true;
}

static void set_unavailable(struct finding *f)
{
    const bool is_certain = set_redundancy(f->configured, f->set, ASSUME_UNKNOWN_UP, NULL) < 0;
    const char *verb = is_certain ? "" : " from here";
    const json_t *first = json_array_get(json_object_get(f->set, "bricks"), 0);
    const size_t size = field_count(f->set, "bricks");
    const unsigned up = count_in_state(f->set, "up");

    if (!json_is_false(json_object_get(f->set, "available")))
        return;
    if (size == 1)
        finding_text(f, "The files of volume %s on %s are unavailable%s.", f->name,
                     field_text(first, "name"), verb);
    else
        finding_text(f, "Set %u of volume %s has no quorum%s: %u of %zu bricks %s up%s.",
                     f->set_index + 1, f->name, verb, up, size, up == 1 ? "is" : "are",
                     up == size ? ", but too few are filled" : "");
    start_advise(f);
    if (f->configured->type == VOLUME_DISPERSE)
        finding_advice(f,
                       "A change needs %u of them, and a read %u. Mount the disks and start them.",
                       set_bricks_needed(f->configured),
                       f->configured->disperse - f->configured->redundancy);
    else if (has_no_source(f->set))
        finding_advice(f,
                       "None of its bricks has the data. Mount the old disks. If they are lost for "
                       "good, 'gluster volume heal %s accept-brick BRICK' continues without it.",
                       f->name);
    else if (size > 1)
        finding_advice(f,
                       "If the other bricks are lost for good, 'gluster volume heal %s "
                       "accept-brick BRICK' continues with the one that is left, and drops the "
                       "changes that only the others have.",
                       f->name);
}

static void only_copy_down(struct finding *f)
{
    if (!set_lacks_source(f->set))
        return;
    for_each_in(brick, f->set, "bricks") {
        if (field_is(brick, "state", "up") || !field_is(brick, "role", "data"))
            continue;
        finding_text(f, "Files of volume %s are unavailable: %s %s.", f->name,
                     f->configured->type == VOLUME_DISPERSE
                         ? "too few fragments are current without"
                         : "their only current copy is on",
                     field_text(brick, "name"));
        start_advise(f);
        return;
    }
}

static void thin_arbiter_down(struct finding *f)
{
    const json_t *thin_arbiter = json_object_get(f->set, "thin-arbiter");

    if (f->set_index > 0 || !json_is_false(json_object_get(thin_arbiter, "connected")))
        return;
    finding_text(f, "The thin arbiter of volume %s on %s is unreachable.", f->name,
                 field_text(thin_arbiter, "host"));
}

/* --- bricks ----------------------------------------------------------------------------------- */

static void brick_down(struct finding *f)
{
    const char *error = field_text(f->brick, "error");

    if (!field_is(f->brick, "state", "down"))
        return;
    const int index = volume_find_brick(f->configured, f->name);
    if (index >= 0 && move_is_closing(f->configured, f->configured->bricks[index].id,
                                      field_text(f->brick, "path"))) {
        finding_text(f, "Brick %s is offline for the last pass of its move.", f->name);
        finding_advice(f, "It returns by itself, or at once with 'gluster pool balance stop'.");
        return;
    }
    finding_text(f, "Brick %s is down%s%s.", f->name, *error ? ": " : "", error);
    AUTO_FREE char *disk = finding_failed_disk(f);
    if (disk && volume_is_managed(f->configured) && command_truth(f->set, "available") &&
        !set_lacks_source(f->set) && !brick_is_quorum_alone(f->configured, 0)) {
        finding_fix(f, NULL, "gluster pool repair %s", disk);
        return;
    }
    finding_fix(f, NULL, "gluster volume start %s force", f->configured->name);
    if (*error && f->configured->type == VOLUME_DISTRIBUTE)
        finding_advice(f, "Remove the cause first. No other brick has its files.");
    else if (*error && !set_lacks_source(f->set))
        finding_advice(f, "Remove the cause first. For a lost disk, see '%s'.",
                       volume_is_managed(f->configured) ? "pool repair" : "volume reset-brick");
}

static void brick_unresponsive(struct finding *f)
{
    if (!field_is(f->brick, "state", "unresponsive") || field_is_known(f->brick, "disk-hung-ms"))
        return;
    finding_text(f, "Brick %s is running but does not respond.", f->name);
    finding_fix(f, field_text(f->brick, "server"), "kill -KILL %lld",
                field_number(f->brick, "pid"));
}

static void brick_undecided(struct finding *f)
{
    AUTO_FREE char *brick = shell_word(f->name);

    if (!command_truth(json_object_get(f->brick, "fill"), "has-changes"))
        return;
    finding_text(f, "Brick %s was copied or restored, and may have changes that the others lack.",
                 f->name);
    finding_fix(f, NULL, "gluster volume heal %s accept-brick <BRICK>", f->configured->name);
    finding_advice(f,
                   "Name the brick to keep: %s, or another of its set. Changes that only the "
                   "others have are lost.",
                   brick);
}

static void heal_advise(struct finding *f)
{
    finding_fix(f, NULL, "gluster volume heal %s%s", f->configured->name,
                heal_service_is_enabled(f->config, f->configured) ? "" : " enable");
}

static void brick_unfilled(struct finding *f)
{
    const json_t *fill = json_object_get(f->brick, "fill");

    if (!json_is_object(fill) || command_truth(fill, "has-changes") ||
        !field_is(f->brick, "state", "up") || has_no_source(f->set))
        return;
    if (field_number(fill, "missing") > 0)
        finding_text(f, "Brick %s has no vote until it is filled; at least %s to go.", f->name,
                     human_count(field_number(fill, "missing"), "entry", "entries").text);
    else
        finding_text(f, "Brick %s has no vote until it is filled.", f->name);
    heal_advise(f);
    for_each_in(brick, f->set, "bricks")
        if (field_is_known(brick, "heal-error"))
            finding_advice(f,
                           "Self-heal has failed for some entries (%s). Keep the other bricks of "
                           "its set running.",
                           field_text(brick, "heal-error"));
}

static void blocks_lost(struct finding *f)
{
    if (!lost_blocks_are_declared(f->configured))
        return;
    finding_text(f, "Volume %s has lost blocks of sharded files. Their holes give I/O errors.",
                 f->name);
    finding_fix(f, NULL, "gluster volume reset %s " LOST_BLOCKS_OPTION " force", f->name);
}

/* --- space ------------------------------------------------------------------------------------ */

/* An option that is a percentage of total, or an amount. */
static long long threshold(const struct finding *f, const char *key, long long total)
{
    bool is_default;
    const char *text = volume_option_value(f->config, f->configured, volume_option_find(key),
                                           &is_default);
    struct option_amount amount;

    if (!text || option_parse_amount(text, &amount) < 0)
        return 0;
    return amount.is_percent ? (long long)((double)total * amount.percent / 100)
                             : (long long)amount.bytes;
}

static void growth_advise(struct finding *f)
{
    const unsigned count = volume_set_size(f->configured);

    if (volume_is_managed(f->configured))
        finding_fix(f, NULL, POOL_GROWTH_FIX);
    else
        finding_fix(f, NULL,
                    "gluster volume add-brick %s <%s> && gluster volume rebalance %s start",
                    f->configured->name, count > 1 ? "NEW-SET-OF-BRICKS" : "NEW-BRICK",
                    f->configured->name);
    if (geo_primary_of(f->configured))
        finding_advice(f,
                       "Or enlarge the file system, or keep fewer recovery points: "
                       "'gluster volume geo-replication %s points keep <DURATION>'.",
                       f->configured->name);
}

static bool is_out_of_inodes(const struct finding *f)
{
    return field_number(f->brick, "inodes") > 0 && field_number(f->brick, "inodes-free") == 0;
}

static bool is_out_of_space(const struct finding *f)
{
    const long long size = field_number(f->brick, "size");

    return size > 0 && field_number(f->brick, "free") <= threshold(f, "storage.reserve", size);
}

/* To delete files frees nothing that a snapshot holds. */
static void space_advise(struct finding *f)
{
    const json_t *space = json_object_get(f->brick, "space");
    const long long withheld = field_number(space, "withheld");
    const long long frees = field_number(space, "largest-frees");
    json_auto_t *reserved = json_sprintf(" %s are reserved for other volumes.",
                                         human_bytes(withheld).text);
    json_auto_t *largest = json_sprintf(" Deleting snapshot %s would free %s.",
                                        field_text(space, "largest-snapshot"),
                                        human_bytes(frees).text);

    if (space && reserved && largest && !geo_primary_of(f->configured))
        finding_advice(f,
                       "Or free some of its disk: files take %s, snapshots %s, the trash %s and "
                       "other data %s.%s%s",
                       human_bytes(field_number(space, "files")).text,
                       human_bytes(field_number(space, "snapshots")).text,
                       human_bytes(field_number(space, "trash")).text,
                       human_bytes(field_number(space, "other")).text,
                       withheld ? json_string_value(reserved) : "",
                       frees ? json_string_value(largest) : "");
}

static void brick_full(struct finding *f)
{
    if (is_out_of_space(f))
        finding_text(f, "Brick %s is full and refuses new data: %s of %s are free.", f->name,
                     human_bytes(field_number(f->brick, "free")).text,
                     human_bytes(field_number(f->brick, "size")).text);
    else if (is_out_of_inodes(f))
        finding_text(f, "Brick %s has no free inodes and refuses new files.", f->name);
    else
        return;
    growth_advise(f);
    if (is_out_of_space(f))
        space_advise(f);
}

static void space_low(struct finding *f)
{
    const long long size = field_number(f->brick, "size"), left = field_number(f->brick, "free");

    if (size <= 0 || left >= threshold(f, "cluster.min-free-disk", size) || is_out_of_space(f))
        return;
    finding_text(f, "Brick %s is %.0f%% full: %s of %s are free.", f->name,
                 100.0 * (double)(size - left) / (double)size, human_bytes(left).text,
                 human_bytes(size).text);
    growth_advise(f);
    space_advise(f);
}

static void inodes_low(struct finding *f)
{
    const long long all = field_number(f->brick, "inodes");
    const long long left = field_number(f->brick, "inodes-free");

    if (left <= 0 || left >= threshold(f, "cluster.min-free-inodes", all))
        return;
    finding_text(f, "Brick %s has %s left of %s.", f->name,
                 human_count(left, "inode", "inodes").text, human_count(all, "", "").text);
    growth_advise(f);
}

/* --- heal and rebalance ----------------------------------------------------------------------- */

static void split_brain(struct finding *f)
{
    const long long count = field_number(json_object_get(f->volume, "heal"), "split-brain");

    if (count <= 0)
        return;
    finding_text(f, "Volume %s has %s in split-brain.", f->name,
                 human_count(count, "entry", "entries").text);
    if (f->configured->type == VOLUME_DISPERSE) {
        finding_advice(f,
                       "Restored bricks have an old state of them, and too few have the new one. "
                       "Put the original disks back, or return to the old state with 'gluster "
                       "volume heal %s split-brain source-brick RESTORED-BRICK'.",
                       f->name);
        return;
    }
    finding_fix(f, NULL, "gluster volume heal %s split-brain latest-mtime <FILE>", f->name);
    finding_advice(f,
                   "'gluster volume heal %s info split-brain' lists them. The copy that loses "
                   "goes to the quarantine.",
                   f->name);
}

/* A set that lacks a brick cannot heal, and that brick has a finding already. */
static void heal_pending(struct finding *f)
{
    const json_t *heal = json_object_get(f->volume, "heal");
    long long count = -field_number(heal, "split-brain");
    const char *error = NULL;

    for_each_in(set, f->volume, "sets") {
        if (count_in_state(set, "up") < field_count(set, "bricks"))
            continue;
        count += set_pending(set);
        for_each_in(brick, set, "bricks")
            error = command_text(brick, "heal-error", error);
    }
    if (count <= 0)
        return;
    if (field_is_known(heal, "seconds-left"))
        finding_text(f, "Volume %s has %s to heal, about %s left.", f->name,
                     human_count(count, "entry", "entries").text,
                     human_seconds(field_number(heal, "seconds-left")).text);
    else
        finding_text(f, "Volume %s has %s to heal.", f->name,
                     human_count(count, "entry", "entries").text);
    heal_advise(f);
    if (error)
        finding_advice(f,
                       "The latest attempt failed for some (%s). See 'gluster volume heal %s "
                       "progress'.",
                       error, f->name);
}

static void heal_disabled(struct finding *f)
{
    if (!heal_service_is_wanted(f->config, f->configured) ||
        heal_service_is_enabled(f->config, f->configured))
        return;
    finding_text(f, "Self-heal is disabled for volume %s.", f->name);
    heal_advise(f);
}

/* Each after a blank. NULL: there are none. */
static json_t *leaving_bricks(const struct finding *f)
{
    const struct brick *configured = f->configured->bricks;
    json_t *words = NULL;

    for_each_in(set, f->volume, "sets")
        for_each_in(brick, set, "bricks") {
            if (!configured++->is_decommissioned)
                continue;
            AUTO_FREE char *word = shell_word(field_text(brick, "name"));
            json_auto_t *earlier = words;
            words = json_sprintf("%s %s", json_string_value(earlier) ?: "", word ?: "");
        }
    return words;
}

static void defaults_unsafe(struct finding *f)
{
    const struct safe_option *row = safe_options;

    while (row->key && !safe_option_is_missing(row, f->configured))
        row++;
    if (!row->key)
        return;
    finding_text(f, "Volume %s can lose data: %s.", f->name, row->risk);
    if (finding_pool_is_mixed(f))
        return finding_advice(f, "Decide on it when the last server runs this release.");
    finding_fix(f, NULL, "gluster volume set %s %s %s", f->name, row->key, row->value);
    finding_advice(f, "Then %s. To accept the risk instead, set it to '%s'.", row->gain,
                   row->declined);
}

static void defaults_missing(struct finding *f)
{
    struct volume_gap gaps[VOLUME_GAPS_MAX];
    const unsigned count = volume_gaps(f->configured, gaps);

    for (unsigned i = 0; i < count && !finding_pool_is_mixed(f); i++) {
        if (!gaps[i].is_reported)
            continue;
        finding_text(f, "Volume %s lacks settings that new volumes get. With %s %s, %s.", f->name,
                     gaps[i].key, gaps[i].value, gaps[i].gain);
        finding_fix(f, NULL, "gluster volume modernize %s apply", f->name);
        return;
    }
}

static void remote_reads(struct finding *f)
{
    if (!volume_has_gap(f->configured, "cluster.choose-local"))
        return;
    finding_text(f, "Servers of volume %s read over the network although they have a replica.",
                 f->name);
    finding_fix(f, NULL, "gluster volume reset %s cluster.choose-local", f->name);
}

static void client_threads(struct finding *f)
{
    if (!volume_has_gap(f->configured, "client.event-threads"))
        return;
    finding_text(f,
                 "Clients of volume %s pass even lone small writes between threads, which adds "
                 "latency. By default they use further threads only where that is faster.",
                 f->name);
    finding_fix(f, NULL, "gluster volume reset %s client.event-threads", f->name);
}

static void rebalance_failed(struct finding *f)
{
    const json_t *task = json_object_get(f->volume, "rebalance");
    const char *error = field_text(task, "error");

    if (!field_is(task, "state", "failed"))
        return;
    finding_text(f, "The %s of volume %s has failed%s%s.", field_text(task, "kind"), f->name,
                 *error ? ": " : "", error);
    json_auto_t *bricks = leaving_bricks(f);
    if (field_is(task, "kind", "remove-brick"))
        finding_fix(f, NULL, "gluster volume remove-brick %s%s start", f->name,
                    json_string_value(bricks) ?: " <BRICKS>");
    else
        finding_fix(f, NULL, "gluster volume rebalance %s %sstart", f->name,
                    field_is(task, "kind", "fix-layout") ? "fix-layout " : "");
}

static void quarantine_used(struct finding *f)
{
    long long entries = 0, bytes = 0;

    for_each_in(set, f->volume, "sets")
        for_each_in(brick, set, "bricks") {
            entries += field_number(json_object_get(brick, "quarantine"), "entries");
            bytes += field_number(json_object_get(brick, "quarantine"), "bytes");
        }
    if (entries <= 0)
        return;
    finding_text(f, "The quarantine of volume %s holds %s (%s) that self-heal discarded.", f->name,
                 human_count(entries, "file", "files").text, human_bytes(bytes).text);
    finding_fix(f, NULL, "gluster volume heal %s quarantine purge /", f->name);
    finding_advice(f,
                   "They expire by themselves. 'gluster volume heal %s quarantine list' shows "
                   "them.",
                   f->name);
}

/* --- clients ---------------------------------------------------------------------------------- */

/* The counts also differ while a client mounts or leaves, but that leaves nothing to heal. */
static void client_lacks_brick(struct finding *f)
{
    long long absent = 0;

    if (!field_is_known(f->brick, "clients") || !brick_is_established(f->brick) ||
        clients_may_idle(f->configured))
        return;
    for_each_in(other, f->set, "bricks")
        if (field_number(other, "pending") > field_number(f->brick, "pending"))
            absent = MAX(absent,
                         field_number(other, "clients") - field_number(f->brick, "clients"));
    if (absent == 0)
        return;
    finding_text(f, "%s not connected to brick %s, so changes have one copy fewer.",
                 human_count(absent, "client is", "clients are").text, f->name);
    finding_advice(f,
                   "Clients must resolve that server's name, and reach its ports 24007 and %lld. "
                   "'gluster volume status %s clients' lists each brick's clients.",
                   field_number(f->brick, "port"), f->configured->name);
}

static void brick_cut_off(struct finding *f)
{
    if (!field_is_known(f->brick, "cut-off-server") || !field_is(f->brick, "state", "up") ||
        !brick_is_established(f->brick))
        return;
    finding_text(f, "Brick %s is running, but %s cannot reach it.", f->name,
                 field_text(f->brick, "cut-off-server"));
    finding_advice(f,
                   "Servers and clients must resolve its server's name, and reach its ports 24007 "
                   "and %lld. Check the firewalls.",
                   field_number(f->brick, "port"));
}

static void sharded_glusterfs_client(struct finding *f)
{
    char names[200] = "";
    const json_t *first = NULL;
    long long count = 0;

    for_each_in(client, f->volume, "clients") {
        if (!field_is(client, "version", "glusterfs"))
            continue;
        first = first ? first : client;
        if (++count <= 3)
            snprintf(names + strlen(names), sizeof(names) - strlen(names), "%spid %lld on %s",
                     count > 1 ? ", " : "", field_number(client, "pid"),
                     field_text(client, "address"));
    }
    if (count == 0 || !volume_has(f->configured, "features.shard"))
        return;
    finding_text(f, "Sharded volume %s has %s, which can damage files: %s%s.", f->name,
                 human_count(count, "GlusterFS client", "GlusterFS clients").text, names,
                 count > 3 ? " and others" : "");
    finding_fix(f, field_text(first, "address"), "umount <DIRECTORY> && mount <DIRECTORY>");
}

static void client_outdated(struct finding *f)
{
    const json_t *first = NULL;
    long long count = 0;

    for_each_in(client, f->volume, "clients") {
        if (!field_is_known(client, "version") ||
            (!field_is(client, "version", "glusterfs") &&
             strverscmp(field_text(client, "version"), MORTAR_VERSION) >= 0))
            continue;
        first = first ? first : client;
        count++;
    }
    if (count == 0)
        return;
    finding_text(f, "Volume %s has %s; %spid %lld on %s runs %s.", f->name,
                 human_count(count, "outdated client", "outdated clients").text,
                 count > 1 ? "for example, " : "", field_number(first, "pid"),
                 field_text(first, "address"),
                 field_is(first, "version", "glusterfs") ? "GlusterFS" : "an earlier Mortar");
    if (!field_is(first, "version", "glusterfs"))
        finding_fix(f, field_text(first, "address"), "glusterfs --hand-over --all");
    else
        finding_fix(f, field_text(first, "address"), "umount <DIRECTORY> && mount <DIRECTORY>");
}

static void address_mistaken(struct finding *f)
{
    const json_t *client = json_object_get(f->brick, "mistaken-client");

    if (!json_is_object(client))
        return;
    finding_text(f, "The client at %s looks for server %s, but that address leads to brick %s.",
                 field_text(client, "address"), field_text(client, "wanted"), f->name);
}

static void mount_recovered(struct finding *f)
{
    const json_t *first = NULL;
    long long count = 0;

    for_each_in(client, f->volume, "clients") {
        if (field_is_known(client, "recoveries") && count++ == 0)
            first = client;
    }
    if (count == 0)
        return;
    finding_text(f,
                 "Volume %s has %s whose process has crashed and was replaced in the last day; "
                 "%spid %lld on %s has had %s.",
                 f->name, human_count(count, "mount", "mounts").text,
                 count > 1 ? "for example, " : "", field_number(first, "pid"),
                 field_text(first, "address"),
                 human_count(field_number(first, "recoveries"), "crash", "crashes").text);
}

static void sync_not_passed(struct finding *f)
{
    const json_t *first = NULL;
    long long count = 0;

    for_each_in(client, f->volume, "clients") {
        if (field_is_known(client, "timed-sync") && count++ == 0)
            first = client;
    }
    if (count == 0)
        return;
    finding_text(f, "Volume %s has %s for which sync does not wait: %spid %lld on %s.", f->name,
                 human_count(count, "mount", "mounts").text, count > 1 ? "for example, " : "",
                 field_number(first, "pid"), field_text(first, "address"));
}

const struct finding_kind volume_findings[] = {
    { "SET_UNAVAILABLE", SEVERITY_CRITICAL, SCOPE_SET, set_unavailable, NULL },
    { "ONLY_COPY_DOWN", SEVERITY_CRITICAL, SCOPE_SET, only_copy_down,
      "Bring that brick back with its data. If you reset or replace it, those changes are lost." },
    { "SPLIT_BRAIN", SEVERITY_CRITICAL, SCOPE_VOLUME, split_brain, NULL },
    { "BRICK_UNDECIDED", SEVERITY_CRITICAL, SCOPE_BRICK, brick_undecided, NULL },
    { "BLOCKS_LOST", SEVERITY_CRITICAL, SCOPE_VOLUME, blocks_lost,
      "First delete the damaged files: afterwards their lost blocks would read as zeros." },
    { "BRICK_FULL", SEVERITY_CRITICAL, SCOPE_BRICK, brick_full,
      "Or delete files, or enlarge the file system." },
    { "BRICK_DOWN", SEVERITY_WARNING, SCOPE_BRICK, brick_down, NULL },
    { "BRICK_UNRESPONSIVE", SEVERITY_WARNING, SCOPE_BRICK, brick_unresponsive,
      "glusterd then starts it again. Check its disk in the kernel's log." },
    { "BRICK_UNFILLED", SEVERITY_WARNING, SCOPE_BRICK, brick_unfilled,
      "Self-heal fills it. Keep the other bricks of its set running until then." },
    { "THIN_ARBITER_DOWN", SEVERITY_WARNING, SCOPE_SET, thin_arbiter_down,
      "Start its process. Until then, the volume stops if one of its bricks fails." },
    { "BRICK_CUT_OFF", SEVERITY_WARNING, SCOPE_BRICK, brick_cut_off, NULL },
    { "CLIENT_LACKS_BRICK", SEVERITY_WARNING, SCOPE_BRICK, client_lacks_brick, NULL },
    { "ADDRESS_MISTAKEN", SEVERITY_WARNING, SCOPE_BRICK, address_mistaken,
      "The brick refuses it. Correct the name's address, or run gluster pool rename." },
    { "HEAL_DISABLED", SEVERITY_WARNING, SCOPE_VOLUME, heal_disabled, NULL },
    { "HEAL_PENDING", SEVERITY_WARNING, SCOPE_VOLUME, heal_pending,
      "While self-heal is enabled, it does this by itself." },
    { "SPACE_LOW", SEVERITY_WARNING, SCOPE_BRICK, space_low,
      "Or delete files. The threshold is cluster.min-free-disk." },
    { "INODES_LOW", SEVERITY_WARNING, SCOPE_BRICK, inodes_low,
      "Or delete files. The threshold is cluster.min-free-inodes." },
    { "REBALANCE_FAILED", SEVERITY_WARNING, SCOPE_VOLUME, rebalance_failed,
      "Remove the cause first. Files that were not moved stay where they are." },
    { "QUARANTINE_USED", SEVERITY_NOTICE, SCOPE_VOLUME, quarantine_used, NULL },
    { "DEFAULTS_UNSAFE", SEVERITY_WARNING, SCOPE_VOLUME, defaults_unsafe, NULL },
    { "DEFAULTS_MISSING", SEVERITY_NOTICE, SCOPE_VOLUME, defaults_missing,
      "Without 'apply', the command only lists them. A value that you have set stays." },
    { "READS_NOT_LOCAL", SEVERITY_NOTICE, SCOPE_VOLUME, remote_reads,
      "This matters for virtual machines that run on the servers." },
    { "CLIENT_THREADS_SLOW", SEVERITY_NOTICE, SCOPE_VOLUME, client_threads,
      "It takes effect when a client next mounts the volume or opens an image." },
    { "SHARD_CLIENT_UNSAFE", SEVERITY_NOTICE, SCOPE_VOLUME, sharded_glusterfs_client,
      "Install Mortar's client there first. The guide's clients.md lists the faults." },
    { "MOUNT_RECOVERED", SEVERITY_NOTICE, SCOPE_VOLUME, mount_recovered,
      "The mount's log names the processes whose open files fail. Restart them." },
    { "SYNC_NOT_PASSED", SEVERITY_NOTICE, SCOPE_VOLUME, sync_not_passed,
      "Such a mount syncs its changes twice a second instead. Its log has the cause." },
    { "CLIENT_OUTDATED", SEVERITY_NOTICE, SCOPE_VOLUME, client_outdated,
      "Install the current packages first. Restart programs that use libgfapi." },
    { 0 },
};
