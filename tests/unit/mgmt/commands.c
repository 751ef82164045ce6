/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* glusterd's commands alone: what they refuse and in which words, what they do to bricks'
 * directories, and that a command that fails leaves nothing behind. */
#include "../core/backends.h"

#include <errno.h>
#include <ftw.h>
#include <sys/xattr.h>

#include "commands_doubles.h"
#include "mgmt/process/brick_process.h"

#define LABEL "trusted.glusterfs.volume-id"

static char base[64];

/* --- the stage -------------------------------------------------------------------------------- */

static const char *place(const char *name)
{
    static char path[4][512];
    static unsigned next;
    char *text = path[next++ % 4];

    snprintf(text, sizeof(path[0]), "%s/%s", base, name);
    return text;
}

static void stage_begin(void)
{
    strcpy(base, "/dev/shm/mortar-commands-XXXXXX"); /* not the root's file system; takes labels */
    check(mkdtemp(base) != NULL);
    check_equal(mkdir(place("work"), 0700), 0);
    check_equal(mkdir(place("work/mortar"), 0700), 0);
    doubles_begin(base, place("work"));
}

static int entry_remove(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    (void)st, (void)type, (void)ftw;
    return remove(path);
}

/* What a command leaves to a fiber of its own ends after its answer (a look at a disk, scripts).
 * The end of the lanes would abandon it with all that it holds. */
static void stage_end(void)
{
    while (fiber_count() > 1)
        env_sleep(NS_PER_MS);
    doubles_end();
    check_equal(nftw(base, entry_remove, 16, FTW_DEPTH | FTW_PHYS), 0);
}

static bool is_there(const char *name)
{
    return access(place(name), F_OK) == 0;
}

static bool is_labelled(const char *name)
{
    return getxattr(place(name), LABEL, NULL, 0) == 16;
}

/* Runs it; compares the message of its refusal, where %s stands for the stage. NULL: success. */
static void expect(const char *name, json_t *request, const char *message)
{
    char wanted[2048];
    json_t *reply = command(name, request);
    const char *found = command_text(reply, "message", "");
    bool is_refused = command_number(reply, "ret", -99) != 0;

    if (message) {
        snprintf(wanted, sizeof(wanted), message, base, base, base, base);
        if (!is_refused || strcmp(found, wanted) != 0) {
            fprintf(stderr, "%s says: %s\nwanted: %s\n", name, found, wanted);
            abort();
        }
    } else if (is_refused) {
        fprintf(stderr, "%s fails: %s\n", name, found);
        abort();
    }
    json_decref(reply);
}

static json_t *of_volume(const char *volume)
{
    return json_pack("{s:s}", "volume", volume);
}

static json_t *forced(const char *volume)
{
    return json_pack("{s:s, s:b}", "volume", volume, "force", true);
}

static json_t *create_request(const char *volume, const char *brick, bool is_forced)
{
    return json_pack("{s:s, s:[o], s:b}", "volume", volume, "bricks",
                     json_sprintf("h1:%s/%s", base, brick), "force", is_forced);
}

static const struct volume *volume_now(const char *name)
{
    return config_volume(doubles.now, name);
}

/* --- create ----------------------------------------------------------------------------------- */

enum { ACCESS_OPTIONS = 4 };

static bool is_closed(const struct volume *volume)
{
    return strcmp(volume_option(volume, "auth.allow") ?: "", "localhost") == 0 &&
           strcmp(volume_option(volume, "auth.any-user") ?: "", "none") == 0 &&
           strcmp(volume_option(volume, "server.allow-insecure") ?: "", "off") == 0 &&
           strcmp(volume_option(volume, "client.bind-insecure") ?: "", "off") == 0;
}

static void create_makes_and_labels_the_brick(void)
{
    gfid_t label;

    stage_begin();
    expect("volume-create", create_request("test", "/b1/", false), NULL);
    const struct volume *volume = volume_now("test");
    check(volume && volume->brick_count == 1 && volume->status == VOLUME_CREATED);
    check_equal(getxattr(place("b1"), LABEL, &label, sizeof(label)), 16);
    check(gfid_equal(&label, &volume->id));
    check(is_there("b1/.glusterfs") && !is_there("work/mortar/new-bricks"));
    check(strcmp(volume->bricks[0].path, place("b1")) == 0);
    check(strcmp(volume->bricks[0].id, "test-client-0") == 0);
    check(strcmp(volume->bricks[0].mount_dir, place("b1") + strlen("/dev/shm")) == 0);
    check(gfid_equal(&volume->bricks[0].node, &doubles.now->node));
    check(volume->username && volume->password && strcmp(volume->username, volume->password) != 0);
    check_equal(volume->options.count, 4 + ACCESS_OPTIONS);
    check(is_closed(volume));
    check(strcmp(volume->options.pairs[0].key, "storage.fips-mode-rchecksum") == 0);
    check(strcmp(volume_option(volume, "storage.max-hardlinks"), "0") == 0);
    check(strcmp(volume->options.pairs[2].key, "nfs.disable") == 0);
    stage_end();
}

static void create_refuses_names_and_types(void)
{
    static const struct {
        const char *json, *message;
    } rows[] = {
        { "{\"volume\": \"all\"}", "\"all\" cannot be the name of a volume." },
        { "{\"volume\": 7}", "\"\" cannot be the name of a volume." },
        { "{\"volume\": \"a.b\"}", "Volume name should not contain \".\" character." },
        { "{\"volume\": \"../x\"}", "Volume name should not contain \".\" character." },
        { "{\"volume\": \"v\"}", "No bricks specified" },
        { "{\"volume\": \"v\", \"bricks\": [7]}", "No bricks specified" },
        { "{\"volume\": \"v\", \"bricks\": [\"h1:x\"]}",
          "Wrong brick type: h1:x, use <HOSTNAME>:<export-dir-abs-path>" },
        { "{\"volume\": \"v\", \"bricks\": [\"h1:/x\\nstatus=1\"]}",
          "Wrong brick type: h1:/x\nstatus=1, use <HOSTNAME>:<export-dir-abs-path>" },
        { "{\"volume\": \"v\", \"bricks\": [\"h2:/x\"]}",
          "Host h2 is not in 'Peer in Cluster' state" },
        { "{\"volume\": \"v\", \"transport\": \"rdma\", \"bricks\": [\"h1:/x\"]}",
          "cannot use transport rdma: this host has no usable RDMA device" },
        { "{\"volume\": \"v\", \"transport\": \"sctp\", \"bricks\": [\"h1:/x\"]}",
          "transport sctp is not known: use tcp, rdma or tcp,rdma" },
        { "{\"volume\": \"v\", \"replica\": 3, \"bricks\": [\"h1:/x\"]}",
          "number of bricks is not a multiple of replica count" },
        { "{\"volume\": \"v\", \"disperse\": 3, \"bricks\": [\"h1:/x\"]}",
          "redundancy must be at least 1 and below half of the disperse count" },
        { "{\"volume\": \"v\", \"replica\": 99, \"bricks\": [\"h1:/x\"]}",
          "The replica count must be between 1 and 8" },
    };

    stage_begin();
    for (unsigned i = 0; i < ARRAY_SIZE(rows); i++)
        expect("volume-create", json_loads(rows[i].json, 0, NULL), rows[i].message);
    check_equal(doubles.commits, 0);
    stage_end();
}

static void create_refuses_places_and_leaves_them_as_they_were(void)
{
    stage_begin();
    expect("volume-create", create_request("test", "b1", false), NULL);
    expect("volume-create", create_request("test", "b2", false), "Volume test already exists");
    expect("volume-create", create_request("two", "b1", true),
           "Brick: h1:%s/b1 not available. Brick may be containing or be contained by an existing "
           "brick.");
    expect("volume-create", create_request("two", "b1/inner", true),
           "Brick: h1:%s/b1/inner not available. Brick may be containing or be contained by an "
           "existing brick.");
    expect("volume-create", create_request("two", "no/such", false),
           "Failed to create brick directory for brick h1:%s/no/such. Reason : No such file or "
           "directory ");
    check_equal(close(creat(place("file"), 0600)), 0);
    expect("volume-create", create_request("two", "file", false),
           "The provided path %s/file which is already present, is not a directory");
    check(is_there("file") && !is_there("work/mortar/new-bricks") && !is_there("b2"));
    stage_end();
}

static void create_stays_out_of_the_working_directory(void)
{
    stage_begin();
    expect("volume-create", create_request("v", "work/b", true),
           "Brick isn't allowed to be created inside glusterd's working directory.");
    check(!is_there("work/b"));
    stage_end();
}

static void create_refuses_the_roots_file_system_unless_forced(void)
{
    char dir[] = "/var/tmp/mortar-commands-XXXXXX", brick[64], message[512];
    struct stat root, own;

    stage_begin();
    check(mkdtemp(dir) != NULL);
    snprintf(brick, sizeof(brick), "h1:%s/b", dir);
    snprintf(
        message, sizeof(message),
        "The brick %s is being created in the root partition. It is recommended that you don't "
        "use the system's root partition for storage backend. Or use 'force' at the end of the "
        "command if you want to override this behavior.",
        brick);
    if (stat("/", &root) == 0 && stat(dir, &own) == 0 && root.st_dev == own.st_dev) {
        expect("volume-create", json_pack("{s:s, s:[s]}", "volume", "v", "bricks", brick), message);
        check_equal(rmdir(strchr(brick, '/')), -1);
    }
    check_equal(rmdir(dir), 0);
    stage_end();
}

static void create_names_the_cure_of_a_used_brick(void)
{
    stage_begin();
    check_equal(mkdir(place("b"), 0755), 0);
    check_equal(setxattr(place("b"), "trusted.gfid", "0123456789abcdef", 16, 0), 0);
    expect("volume-create", create_request("v", "b", false),
           "%s/b is already part of a volume\n"
           "%s/b or a prefix of it is already part of a volume\n"
           "If no volume needs it any more, free it:\n"
           "setfattr -x trusted.glusterfs.volume-id %s/b\n"
           "setfattr -x trusted.gfid %s/b");
    check(!is_labelled("b") && !is_there("b/.glusterfs"));
    check_equal(removexattr(place("b"), "trusted.gfid"), 0);
    expect("volume-create", create_request("v", "b", false), NULL);
    stage_end();
}

static void create_that_cannot_be_committed_leaves_no_trace(void)
{
    gfid_t label;

    stage_begin();
    doubles.commit_ret = -ENOSPC;
    expect("volume-create", create_request("v", "b", false),
           "The configuration in %s/work cannot be changed: No space left on device");
    check(!is_there("b") && !is_there("work/mortar/new-bricks") && !volume_now("v"));

    check_equal(mkdir(place("old"), 0750), 0);
    check_equal(setxattr(place("old"), LABEL, "0123456789abcdef", 16, 0), 0);
    doubles.commit_ret = -EIO;
    expect("volume-create", create_request("v", "old", true),
           "The configuration in %s/work cannot be changed: Input/output error");
    check_equal(getxattr(place("old"), LABEL, &label, sizeof(label)), 16);
    check(memcmp(&label, "0123456789abcdef", 16) == 0 && !is_there("old/.glusterfs"));
    stage_end();
}

static void create_begins_anew_when_somebody_was_first(void)
{
    stage_begin();
    doubles.commit_ret = -ESTALE;
    expect("volume-create", create_request("v", "b", false), NULL);
    check(doubles.commits == 1 && is_labelled("b") && !is_there("work/mortar/new-bricks"));
    stage_end();
}

static void journal_keep_a_copy(void)
{
    check_equal(link(place("work/mortar/new-bricks"), place("work/copy")), 0);
}

/* As after a kill between the first change of the disk and the commit. */
static void create_after_a_kill_frees_what_was_begun(void)
{
    stage_begin();
    doubles.at_commit = journal_keep_a_copy;
    expect("volume-create", create_request("lost", "b", false), NULL);
    doubles.at_commit = NULL;
    check_equal(rename(place("work/copy"), place("work/mortar/new-bricks")), 0);
    config_drop_volume(doubles.now, "lost");
    expect("volume-create", create_request("v", "c", false), NULL);
    check(!is_there("b") && is_labelled("c") && !is_there("work/mortar/new-bricks"));

    doubles.at_commit = journal_keep_a_copy;
    expect("volume-create", create_request("kept", "d", false), NULL);
    doubles.at_commit = NULL;
    check_equal(rename(place("work/copy"), place("work/mortar/new-bricks")), 0);
    expect("volume-create", create_request("w", "e", false), NULL);
    check(is_labelled("d"));
    stage_end();
}

/* --- start, stop, delete ---------------------------------------------------------------------- */

static void start_checks_the_bricks(void)
{
    stage_begin();
    expect("volume-start", of_volume("v"), "Volume v does not exist");
    expect("volume-create", create_request("v", "b", false), NULL);
    check_equal(removexattr(place("b"), LABEL), 0);
    expect(
        "volume-start", of_volume("v"),
        "Failed to get extended attribute trusted.glusterfs.volume-id for brick dir %s/b. Reason "
        ": No data available");
    expect("volume-start", forced("v"), NULL);
    check(is_labelled("b") && volume_now("v")->status == VOLUME_STARTED &&
          !is_there("work/mortar/new-bricks"));
    expect("volume-start", of_volume("v"), "Volume v already started");
    expect("volume-start", forced("v"), NULL);
    check_equal(doubles.kicked, 1);
    expect("volume-stop", of_volume("v"), NULL);
    expect("volume-stop", of_volume("v"), "Volume v is not in the started state");
    expect("volume-stop", forced("v"), NULL);
    check_equal(rmdir(place("b/.glusterfs")), 0);
    check_equal(rmdir(place("b")), 0);
    expect("volume-start", of_volume("v"),
           "Failed to find brick directory %s/b for volume v. Reason : No such file or directory");
    stage_end();
}

static void other_command_notes(void)
{
    check(!is_there("work/mortar/new-bricks"));
    check_equal(close(creat(place("work/mortar/new-bricks"), 0600)), 0);
}

/* Bricks take their time to answer; other commands go on. */
static void start_leaves_what_others_note_meanwhile(void)
{
    stage_begin();
    expect("volume-create", create_request("v", "b", false), NULL);
    doubles.at_wait = other_command_notes;
    doubles.wait_ret = -EADDRINUSE;
    check_equal(removexattr(place("b"), LABEL), 0);
    expect("volume-start", forced("v"), "Address already in use");
    check(!is_labelled("b"));
    check_equal(unlink(place("work/mortar/new-bricks")), 0);

    doubles.wait_ret = 0;
    expect("volume-start", forced("v"), NULL);
    check(is_labelled("b"));
    check_equal(unlink(place("work/mortar/new-bricks")), 0);
    stage_end();
}

static void start_refuses_the_brick_of_another_volume(void)
{
    char message[512], id[UUID_TEXT_SIZE];

    stage_begin();
    expect("volume-create", create_request("v", "b", false), NULL);
    check_equal(setxattr(place("b"), LABEL, "0123456789abcdef", 16, 0), 0);
    snprintf(message, sizeof(message),
             "Volume id mismatch for brick h1:%s/b. Expected volume id %s, volume id "
             "30313233-3435-3637-3839-616263646566 found",
             base, gfid_format(&volume_now("v")->id, id));
    expect("volume-start", of_volume("v"), message);
    expect("volume-start", forced("v"), message);
    stage_end();
}

static void start_succeeds_only_when_every_brick_answers(void)
{
    stage_begin();
    expect("volume-create", create_request("v", "b", false), NULL);
    check_equal(removexattr(place("b"), LABEL), 0);
    doubles.wait_ret = -ETIMEDOUT;
    doubles.wait_error = "brick h1:/b does not answer";
    expect("volume-start", forced("v"), "brick h1:/b does not answer");
    check(volume_now("v")->status == VOLUME_CREATED && !is_labelled("b"));
    doubles.wait_ret = 0;
    expect("volume-start", forced("v"), NULL);
    doubles.wait_ret = -EADDRINUSE;
    doubles.wait_error = NULL;
    expect("volume-start", forced("v"), "Address already in use");
    check(volume_now("v")->status == VOLUME_STARTED); /* it was started before */
    stage_end();
}

static void delete_wants_a_stopped_volume(void)
{
    struct brick_files files;

    stage_begin();
    expect("volume-delete", of_volume("v"), "Volume v does not exist");
    expect("volume-create", create_request("v", "b", false), NULL);
    expect("volume-start", of_volume("v"), NULL);
    expect("volume-delete", of_volume("v"),
           "Volume v has been started.Volume needs to be stopped before deletion.");
    expect("volume-stop", of_volume("v"), NULL);
    check_equal(brick_files_make(&doubles.glusterd.paths, volume_now("v"), 0, &files), 0);
    check_equal(close(creat(files.pid_file, 0644)), 0); /* as of a brick that was killed */
    brick_files_fini(&files);
    expect("volume-delete", of_volume("v"), NULL);
    check(!volume_now("v") && is_labelled("b") && is_there("vols") && !is_there("vols/v"));
    stage_end();
}

/* --- options ---------------------------------------------------------------------------------- */

static json_t *set_request(const char *volume, const char *key, const char *value)
{
    return json_pack("{s:s, s:[[ss]]}", "volume", volume, "pairs", key, value);
}

static void set_takes_all_pairs_or_none(void)
{
    stage_begin();
    expect("volume-set", set_request("v", "cache-size", "1MB"), "Volume v does not exist");
    expect("volume-create", create_request("v", "b", false), NULL);
    expect("volume-set", of_volume("v"), "No option was given");
    expect("volume-set",
           json_pack("{s:s, s:[[ss][ss]]}", "volume", "v", "pairs", "cache-size", "1MB", "nfs.port",
                     "bad"),
           "'bad' is bad");
    check(!volume_option(volume_now("v"), "performance.cache-size"));
    expect("volume-set",
           json_pack("{s:s, s:[[ss][ss]]}", "volume", "v", "pairs", "cache-size", "1MB", "user.a",
                     "b c"),
           NULL);
    check(strcmp(volume_now("v")->options.pairs[0].key, "user.a") == 0);
    check(strcmp(volume_now("v")->options.pairs[1].key, "performance.cache-size") == 0);
    expect("volume-set", set_request("v", "user.a", "x\nstatus=1"),
           "option user.a: line breaks, and blanks in the name, are not allowed");
    expect(
        "volume-set", set_request("v", "user.breaks-files", "1"),
        "The resulting volume files would be invalid: line 1: the file ends before the volume's "
        "name");
    stage_end();
}

static json_t *profile_request(const char *last)
{
    return json_pack("{s:s, s:s, s:[[ss][ss][ss][ss]]}", "volume", "v", "group", "virt", "pairs",
                     "nfs.port", "useless", "cache-size", "1MB", "latency-measurement", "useless",
                     "user.a", last);
}

static void a_profile_goes_on_without_what_nobody_here_can_use(void)
{
    stage_begin();
    expect("volume-create", create_request("v", "b", false), NULL);
    expect("volume-set", set_request("v", "nfs.port", "useless"),
           "nfs.port is not in this version");
    expect("volume-set", profile_request("bad"), "'bad' is bad");
    check(!volume_option(volume_now("v"), "performance.cache-size"));
    json_t *reply = command("volume-set", profile_request("b"));
    check_equal(command_number(reply, "ret", -1), 0);
    check(strcmp(command_text(reply, "message", ""),
                 "Left out: nfs.port is not in this version\n"
                 "Left out: latency-measurement is not in this version") == 0);
    json_decref(reply);
    check(strcmp(volume_option(volume_now("v"), "performance.cache-size"), "1MB") == 0);
    check(!volume_option(volume_now("v"), "nfs.port"));
    stage_end();
}

static void set_reaches_the_pool_and_every_volume(void)
{
    stage_begin();
    expect("volume-create", create_request("v", "b", false), NULL);
    expect("volume-create", create_request("w", "c", false), NULL);
    expect("volume-set", set_request("v", "nfs.port", "38467"), NULL);
    check(strcmp(volume_option(volume_now("w"), "nfs.port"), "38467") == 0);
    expect("volume-reset", json_pack("{s:s, s:s}", "volume", "v", "key", "nfs.port"), NULL);
    check(!volume_option(volume_now("v"), "nfs.port") &&
          volume_option(volume_now("w"), "nfs.port"));
    expect("volume-set", set_request("all", "cache-size", "1MB"),
           "Not a valid option for all volumes");
    expect("volume-set", set_request("all", "server-quorum-ratio", "60"), NULL);
    expect("volume-set", set_request("all", "cluster.op-version", "40000"), NULL);
    check_equal(doubles.now->op_version, 40000);
    check(strcmp(option_set_get(&doubles.now->options, "cluster.server-quorum-ratio"), "60") == 0);
    json_t *reply = command("volume-info", of_volume("w"));
    json_t *options = json_object_get(json_array_get(json_object_get(reply, "volumes"), 0),
                                      "options");
    check(strcmp(json_string_value(
                     json_array_get(json_array_get(options, json_array_size(options) - 1), 0)),
                 "cluster.server-quorum-ratio") == 0);
    json_decref(reply);
    expect("volume-reset", of_volume("all"), NULL);
    check_equal(doubles.now->options.count, 0);
    stage_end();
}

static void reset_keeps_what_is_protected(void)
{
    json_t *reply;

    stage_begin();
    expect("volume-create", create_request("v", "b", false), NULL);
    expect("volume-set", set_request("v", "geo-replication.indexing", "on"), NULL);
    expect("volume-set", set_request("v", "nfs.disable", "off"), NULL);
    expect("volume-reset", json_pack("{s:s, s:s}", "volume", "v", "key", "nosuch"),
           "Option nosuch does not exist\nDid you mean cache-size?");
    expect("volume-reset",
           json_pack("{s:s, s:s}", "volume", "v", "key", "geo-replication.indexing"),
           "'geo-replication.indexing' is protected. To reset use 'force'.");
    expect("volume-reset", json_pack("{s:s, s:s}", "volume", "v", "key", "server-quorum-ratio"),
           "Not a valid option for single volume");
    reply = command("volume-reset", of_volume("v"));
    check(strncmp(command_text(reply, "message", ""), "All unprotected fields were reset.", 34) ==
          0);
    json_decref(reply);
    check(strcmp(volume_option(volume_now("v"), "nfs.disable"), "on") == 0);
    check_equal(volume_now("v")->options.count, 4 + ACCESS_OPTIONS);
    reply = command("volume-reset", forced("v"));
    check(strcmp(command_text(reply, "message", ""), "reset volume successful") == 0);
    json_decref(reply);
    check_equal(volume_now("v")->options.count, 3 + ACCESS_OPTIONS);
    check(is_closed(volume_now("v")));
    stage_end();
}

static void reset_takes_the_port_rules_by_name_and_in_order(void)
{
    static const char client[] = "client.bind-insecure", server[] = "server.allow-insecure";

    stage_begin();
    expect("volume-create", create_request("v", "b", false), NULL);
    expect("volume-reset", json_pack("{s:s, s:s}", "volume", "v", "key", client),
           "bricks take only low ports");
    expect("volume-reset", json_pack("{s:s, s:s}", "volume", "v", "key", server), NULL);
    expect("volume-reset", json_pack("{s:s, s:s}", "volume", "v", "key", client), NULL);
    check(!volume_option(volume_now("v"), client) && !volume_option(volume_now("v"), server));
    stage_end();
}

static void reset_says_how_quota_ends(void)
{
    static const char how[] = "features.quota is not reset: use 'gluster volume set v "
                              "features.quota off'";
    json_t *reply;

    stage_begin();
    expect("volume-create", create_request("v", "b", false), NULL);
    expect("volume-set", set_request("v", "features.quota", "on"), NULL);
    expect("volume-reset", json_pack("{s:s, s:s}", "volume", "v", "key", "features.quota"), how);
    expect("volume-reset",
           json_pack("{s:s, s:s, s:b}", "volume", "v", "key", "features.quota", "force", 1), how);
    reply = command("volume-reset", forced("v"));
    check(strstr(command_text(reply, "message", ""), how));
    json_decref(reply);
    check(strcmp(volume_option(volume_now("v"), "features.quota"), "on") == 0);
    expect("volume-set", set_request("v", "features.quota", "off"), NULL);
    expect("volume-reset", forced("v"), NULL);
    check_equal(volume_now("v")->options.count, 3 + ACCESS_OPTIONS);
    stage_end();
}

static void reset_leaves_a_running_volume_its_address_family(void)
{
    static const char key[] = "transport.address-family";

    stage_begin();
    expect("volume-create", create_request("v", "b", false), NULL);
    expect("volume-set", set_request("v", key, "inet6"), NULL);
    expect("volume-start", of_volume("v"), NULL);
    expect("volume-reset", json_pack("{s:s, s:s}", "volume", "v", "key", key), "it is started");
    expect("volume-reset", of_volume("v"), NULL);
    check(strcmp(volume_option(volume_now("v"), key), "inet6") == 0);
    expect("volume-stop", of_volume("v"), NULL);
    expect("volume-reset", of_volume("v"), NULL);
    check(strcmp(volume_option(volume_now("v"), key), "inet") == 0);
    stage_end();
}

static void expect_option(const char *volume, const char *key, const char *value, bool is_default)
{
    json_t *reply = command("volume-get", json_pack("{s:s, s:s}", "volume", volume, "key", key));
    const json_t *row = json_array_get(json_object_get(reply, "options"), 0);

    check_equal(json_array_size(json_object_get(reply, "options")), 1);
    check(strcmp(json_string_value(json_array_get(row, 1)), value) == 0);
    check_equal(json_is_true(json_array_get(row, 2)), is_default);
    json_decref(reply);
}

static void get_shows_what_is_in_force(void)
{
    json_t *reply;

    stage_begin();
    expect("volume-create", create_request("v", "b", false), NULL);
    expect_option("v", "cache-size", "32MB", true);
    expect("volume-set", set_request("v", "cache-size", "1MB"), NULL);
    expect_option("v", "cache-size", "1MB", false);
    expect_option("all", "cluster.op-version", "100000", false);
    expect("volume-get", json_pack("{s:s, s:s}", "volume", "v", "key", "nosuch"),
           "Did you mean cache-size?");
    expect("volume-get", json_pack("{s:s, s:s}", "volume", "all", "key", "cache-size"),
           "Not a valid option for all volumes");
    expect("volume-get", of_volume("w"), "Volume w does not exist");
    reply = command("volume-get", json_pack("{s:s, s:s}", "volume", "v", "key", "user.none"));
    check(command_number(reply, "ret", 0) == -2 && !command_text(reply, "message", "")[0]);
    json_decref(reply);
    reply = command("volume-get", of_volume("all"));
    check_equal(json_array_size(json_object_get(reply, "options")), 3);
    json_decref(reply);
    stage_end();
}

/* --- reads and questions ---------------------------------------------------------------------- */

static const json_t *node_of(const json_t *reply)
{
    const json_t *volume = json_array_get(json_object_get(reply, "volumes"), 0);
    return json_array_get(json_object_get(volume, "nodes"), 0);
}

static void status_needs_no_brick_and_no_lock(void)
{
    json_t *reply;

    stage_begin();
    expect("volume-status", of_volume("v"), "Volume v does not exist");
    expect("volume-create", create_request("v", "b", false), NULL);
    expect("volume-status", of_volume("v"), "Volume v is not started");
    expect("volume-start", of_volume("v"), NULL);
    expect("volume-status", json_pack("{s:s, s:s}", "volume", "v", "brick", "h1:/x"),
           "No brick h1:/x in volume v");
    expect("volume-status", json_pack("{s:s, s:s}", "volume", "v", "daemon", "shd"),
           "Volume v is not Self-heal compatible");
    fmutex_lock(&doubles.glusterd.changing); /* another command is at work */
    reply = command("volume-status", json_object());
    fmutex_unlock(&doubles.glusterd.changing);
    check_equal(doubles.asked, 0);
    check_equal(command_number(node_of(reply), "port", 0), 50000);
    json_decref(reply);

    doubles.is_down = true;
    reply = command("volume-status", json_pack("{s:s, s:s}", "volume", "v", "view", "detail"));
    check(!command_truth(node_of(reply), "online") &&
          command_number(node_of(reply), "pid", 0) == -1);
    const json_t *detail = json_object_get(node_of(reply), "detail");
    check(strcmp(command_text(detail, "file-system", ""), "tmpfs") == 0);
    check(command_number(detail, "size-total", 0) > 0);
    check_equal(doubles.asked, 0); /* a brick that hangs is no reason to know nothing */
    json_decref(reply);
    stage_end();
}

static void bricks_are_asked_together(void)
{
    json_t *reply;

    stage_begin();
    expect("volume-create", create_request("v", "b", false), NULL);
    expect("volume-log-rotate", of_volume("v"), "Volume v needs to be started before log rotate.");
    expect("volume-statedump", of_volume("v"), "Volume v is not in the started state");
    expect("volume-barrier", of_volume("v"), "Volume v is not started");
    expect("volume-top", of_volume("v"), "Volume v is not started.");
    expect("volume-start", of_volume("v"), NULL);
    expect("volume-log-rotate", json_pack("{s:s, s:s}", "volume", "v", "brick", "h1:/x"),
           "Incorrect brick h1:/x for volume v");
    expect("volume-log-rotate", of_volume("v"), NULL);
    expect("volume-clear-locks", of_volume("v"), NULL);
    doubles.answer = "{\"ret\": 0, \"granted\": 2, \"blocked\": 1}";
    reply = command("volume-clear-locks", json_pack("{s:s, s:s}", "volume", "v", "type", "inode"));
    check(strcmp(command_text(reply, "summary", ""),
                 "v-locks: inode blocked locks=1 granted locks=2") == 0);
    json_decref(reply);
    doubles.answer = "{\"ret\": -1, \"message\": \"no\"}";
    doubles.asked = 0;
    expect("volume-barrier", json_pack("{s:s, s:b}", "volume", "v", "enable", true),
           "Failed to reconfigure barrier.");
    check_equal(doubles.asked, 2); /* recall and enable; it was shut before: not opened now */
    expect("volume-statedump", of_volume("v"), "no");
    doubles.is_down = true;
    expect("volume-statedump", of_volume("v"), NULL); /* who is down has nothing to dump */
    expect("volume-top", of_volume("v"), "All bricks of volume v are down.");
    stage_end();
}

static json_t *profile(const char *verb)
{
    return json_pack("{s:s, s:s}", "volume", "v", "verb", verb);
}

static void profile_is_switched_by_two_options(void)
{
    stage_begin();
    expect("volume-create", create_request("v", "b", false), NULL);
    expect("volume-profile", profile("info"), "Profile on Volume v is not started");
    expect("volume-profile", profile("stop"), "Profile on Volume v is not started");
    expect("volume-profile", profile("start"), NULL);
    expect("volume-profile", profile("start"), "Profile on Volume v is already started");
    check(strcmp(volume_now("v")->options.pairs[0].key, "diagnostics.latency-measurement") == 0);
    expect("volume-profile", profile("info"), "Volume v is not started.");
    expect("volume-start", of_volume("v"), NULL);
    doubles.answer = "{\"ret\": 0, \"intervals\": []}";
    json_t *reply = command("volume-profile", profile("info"));
    const json_t *brick = json_array_get(json_object_get(reply, "bricks"), 0);
    check(strncmp(command_text(brick, "name", ""), "h1:/", 4) == 0);
    check(json_is_array(json_object_get(brick, "intervals")));
    json_decref(reply);
    expect("volume-profile", profile("stop"), NULL);
    check_equal(volume_now("v")->options.count, 4 + ACCESS_OPTIONS);
    stage_end();
}

static void several_bricks_are_refused_with_the_reason(void)
{
    char brick[128];

    stage_begin();
    expect("volume-add-brick", of_volume("v"), "Unable to get volinfo for volume name v");
    expect("volume-create", create_request("v", "b", false), NULL);
    snprintf(brick, sizeof(brick), "h1:%s/b", base);
    expect("volume-add-brick", of_volume("v"),
           "Incorrect number of bricks supplied 0 with count 1");
    expect("volume-remove-brick", json_pack("{s:s, s:[s]}", "volume", "v", "bricks", "h1:/x"),
           "Incorrect brick h1:/x for volume v");
    expect("volume-remove-brick", json_pack("{s:s, s:[s]}", "volume", "v", "bricks", brick),
           "Deleting all the bricks of the volume is not allowed");
    expect("volume-replace-brick", of_volume("v"), "volume: v is not started");
    expect("volume-start", of_volume("v"), NULL);
    expect("volume-replace-brick", json_pack("{s:s, s:s}", "volume", "v", "brick", brick),
           "replace-brick is not permitted on distribute only volumes. Please use add-brick and "
           "remove-brick operations instead.");
    stage_end();
}

static void snapshots_that_were_left_are_not_denied(void)
{
    json_t *list = json_pack("{s:s}", "verb", "list");

    stage_begin();
    check_equal(mkdir(place("work/snaps"), 0700), 0);
    expect("snapshot", json_incref(list), NULL);
    check_equal(mkdir(place("work/snaps/old"), 0700), 0);
    json_auto_t *message = json_sprintf("GlusterFS's snapshot in %s cannot be taken over: No such "
                                        "file or directory",
                                        place("work/snaps/old"));
    expect("snapshot", list, json_string_value(message));
    stage_end();
}

static json_t *reset_request(const char *verb, const char *host, const char *path, bool is_forced)
{
    return json_pack("{s:s, s:o, s:s, s:o, s:b}", "volume", "v", "brick",
                     json_sprintf("h1:%s/b", base), "verb", verb, "new-brick",
                     json_sprintf("%s:%s/%s", host, base, path), "force", is_forced);
}

/* The words, and that a commit without force fails, are GlusterFS's. */
static void a_brick_is_taken_out_and_put_in_again(void)
{
    stage_begin();
    expect("volume-create", create_request("v", "b", false), NULL);
    expect("volume-reset-brick", reset_request("start", "h1", "b", false),
           "volume: v is not started");
    expect("volume-start", of_volume("v"), NULL);
    expect("volume-reset-brick", reset_request("commit", "h1", "b", true),
           "Source brick must be stopped. Please use gluster volume reset-brick <volname> "
           "<dst-brick> start.");
    expect("volume-reset-brick", reset_request("start", "h1", "b", false), NULL);
    check(!brick_is_wanted(volume_now("v"), 0) && volume_now("v")->status == VOLUME_STARTED);
    expect("volume-reset-brick", reset_request("commit", "h1", "other", true),
           "When destination brick is new, please use gluster volume replace-brick <volname> "
           "<src-brick> <dst-brick> commit force");
    expect("volume-reset-brick", reset_request("commit", "h1", "b", false),
           "Brick not available.It may be containing or be contained by an existing brick.Use "
           "'force' option to override this.");
    doubles.wait_ret = -EIO;
    doubles.wait_error = "its disk is broken";
    expect("volume-reset-brick", reset_request("commit", "localhost", "b", true),
           doubles.wait_error);
    check(volume_now("v")->bricks[0].is_out && strcmp(volume_now("v")->bricks[0].host, "h1") == 0);
    doubles.wait_ret = 0;
    expect("volume-reset-brick", reset_request("commit", "localhost", "b", true), NULL);
    check(brick_is_wanted(volume_now("v"), 0));
    check(strcmp(volume_now("v")->bricks[0].host, "localhost") == 0);
    stage_end();
}

static void a_start_by_force_puts_bricks_in_again(void)
{
    stage_begin();
    expect("volume-create", create_request("v", "b", false), NULL);
    expect("volume-start", of_volume("v"), NULL);
    expect("volume-reset-brick", reset_request("start", "h1", "b", false), NULL);
    doubles.wait_ret = -EIO;
    doubles.wait_error = "its disk is away";
    expect("volume-start", forced("v"), doubles.wait_error);
    check(!brick_is_wanted(volume_now("v"), 0) && volume_now("v")->status == VOLUME_STARTED);
    doubles.wait_ret = 0;
    expect("volume-start", forced("v"), NULL);
    check(brick_is_wanted(volume_now("v"), 0));
    stage_end();
}

static void peers_are_this_server_or_refused(void)
{
    json_t *reply;

    stage_begin();
    reply = command("peer-probe", json_pack("{s:s}", "host", "h1"));
    check(strcmp(command_text(reply, "note", ""), "Probe on localhost not needed") == 0);
    json_decref(reply);
    expect("peer-detach", json_pack("{s:s}", "host", "h1"), "h1 is localhost");
    expect("peer-detach", json_pack("{s:s}", "host", "h7"), "h7 is not part of cluster");
    expect("volume-sync", json_pack("{s:s}", "host", "h1"), "sync from localhost not allowed");
    expect("uuid-reset", json_object(), NULL);
    expect("volume-create", create_request("v", "b", false), NULL);
    expect("uuid-reset", json_object(),
           "volumes are already present in the cluster. Resetting uuid is not allowed");
    expect("getspec", json_pack("{s:s}", "key", "nosuch"), "");
    expect("getspec", json_pack("{s:s}", "key", "v"), NULL);
    expect("portmap", json_pack("{s:s}", "brick", "/known"), NULL);
    stage_end();
}

/* --- who is told ------------------------------------------------------------------------------ */

static void file_read(const char *name, char *text, size_t size)
{
    FILE *file = fopen(place(name), "r");

    check(file != NULL);
    text[fread(text, 1, size - 1, file)] = '\0';
    fclose(file);
}

static void script_write(const char *phase)
{
    char path[256], text[256];

    check_equal(mkdir(place("work/hooks"), 0755) < 0 && errno != EEXIST, 0);
    check_equal(mkdir(place("work/hooks/1"), 0755) < 0 && errno != EEXIST, 0);
    check_equal(mkdir(place("work/hooks/1/start"), 0755) < 0 && errno != EEXIST, 0);
    snprintf(path, sizeof(path), "work/hooks/1/start/%s", phase);
    check_equal(mkdir(place(path), 0755), 0);
    snprintf(path, sizeof(path), "%s/work/hooks/1/start/%s/S10test.sh", base, phase);
    FILE *file = fopen(path, "w");
    snprintf(text, sizeof(text),
             "#!/bin/sh\necho \"$@\" > %s/told.new\nmv %s/told.new %s/%s\nexit 3\n", base, base,
             base, phase);
    fputs(text, file);
    fclose(file);
    check_equal(chmod(path, 0755), 0);
}

static void scripts_hear_of_a_start(void)
{
    char told[256], wanted[256];

    stage_begin();
    script_write("pre");
    script_write("post");
    expect("volume-create", create_request("v", "b", false), NULL);
    expect("volume-start", of_volume("w"), "Volume w does not exist");
    check(!is_there("pre"));
    expect("volume-start", of_volume("v"), NULL);
    file_read("pre", told, sizeof(told));
    snprintf(wanted, sizeof(wanted),
             "--volname=v --first=yes --version=1 --volume-op=start --gd-workdir=%s/work\n", base);
    check(strcmp(told, wanted) == 0);
    for (unsigned i = 0; !is_there("post") && i < 6000; i++)
        env_sleep(10 * NS_PER_MS);
    file_read("post", told, sizeof(told));
    check(strcmp(told, wanted) == 0);
    stage_end();
}

static void the_history_has_a_line_for_each_command(void)
{
    char text[1024];

    stage_begin();
    expect("volume-start", json_pack("{s:s, s:s}", "volume", "v", "line", "volume start\nv"),
           "Volume v does not exist");
    expect("peer-probe", json_pack("{s:s, s:s}", "host", "h1", "line", "peer probe h1"), NULL);
    expect("volume-list", json_pack("{s:s}", "line", "volume list"), NULL);
    file_read("cmd_history.log", text, sizeof(text));
    check(text[0] == '[' && strstr(text, " +0000]  : volume start v : FAILED : Volume v does not "
                                         "exist\n["));
    check(strstr(text, " +0000]  : peer probe h1 : SUCCESS : Probe on localhost not needed\n"));
    check(!strstr(text, "list"));
    stage_end();
}

static const struct fiber_case cases[] = {
    FIBER_CASE(create_makes_and_labels_the_brick, REAL),
    FIBER_CASE(create_refuses_names_and_types, REAL),
    FIBER_CASE(create_refuses_places_and_leaves_them_as_they_were, REAL),
    FIBER_CASE(create_stays_out_of_the_working_directory, REAL),
    FIBER_CASE(create_refuses_the_roots_file_system_unless_forced, REAL),
    FIBER_CASE(create_names_the_cure_of_a_used_brick, REAL),
    FIBER_CASE(create_that_cannot_be_committed_leaves_no_trace, REAL),
    FIBER_CASE(create_begins_anew_when_somebody_was_first, REAL),
    FIBER_CASE(create_after_a_kill_frees_what_was_begun, REAL),
    FIBER_CASE(start_checks_the_bricks, REAL),
    FIBER_CASE(start_leaves_what_others_note_meanwhile, REAL),
    FIBER_CASE(start_refuses_the_brick_of_another_volume, REAL),
    FIBER_CASE(start_succeeds_only_when_every_brick_answers, REAL),
    FIBER_CASE(delete_wants_a_stopped_volume, REAL),
    FIBER_CASE(set_takes_all_pairs_or_none, REAL),
    FIBER_CASE(a_profile_goes_on_without_what_nobody_here_can_use, REAL),
    FIBER_CASE(set_reaches_the_pool_and_every_volume, REAL),
    FIBER_CASE(reset_keeps_what_is_protected, REAL),
    FIBER_CASE(reset_takes_the_port_rules_by_name_and_in_order, REAL),
    FIBER_CASE(reset_says_how_quota_ends, REAL),
    FIBER_CASE(reset_leaves_a_running_volume_its_address_family, REAL),
    FIBER_CASE(get_shows_what_is_in_force, REAL),
    FIBER_CASE(status_needs_no_brick_and_no_lock, REAL),
    FIBER_CASE(bricks_are_asked_together, REAL),
    FIBER_CASE(profile_is_switched_by_two_options, REAL),
    FIBER_CASE(several_bricks_are_refused_with_the_reason, REAL),
    FIBER_CASE(snapshots_that_were_left_are_not_denied, REAL),
    FIBER_CASE(a_brick_is_taken_out_and_put_in_again, REAL),
    FIBER_CASE(a_start_by_force_puts_bricks_in_again, REAL),
    FIBER_CASE(peers_are_this_server_or_refused, REAL),
    FIBER_CASE(scripts_hear_of_a_start, REAL),
    FIBER_CASE(the_history_has_a_line_for_each_command, REAL),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
