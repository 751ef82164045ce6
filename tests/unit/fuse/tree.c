/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* .meta of a mount: what there is, that no child hears of it, and what it lets through. */
#include "kernel.h"

#include <fcntl.h>

#include "graph/latency.h"
#include "xlators/mount/fuse/ops/tree.h"

enum { TEXT_BYTES = 4096 };

static int succeeds(struct kernel *kernel, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    (void)kernel;
    (void)call;
    (void)op;
    (void)args;
    (void)reply;
    return 0;
}

/* The node of a path below the root, or -errno; every look-up on the way counts. */
static int find(struct kernel *kernel, const char *path, struct fuse_entry_out *ret_entry)
{
    int ret = 0;

    ret_entry->nodeid = FUSE_ROOT_ID;
    while (*path && ret >= 0) {
        char name[256];
        size_t bytes = strcspn(path, "/");
        snprintf(name, sizeof(name), "%.*s", (int)bytes, path);
        ret = kernel_ask(kernel, FUSE_LOOKUP, ret_entry->nodeid, name, bytes + 1, ret_entry,
                         sizeof(*ret_entry));
        path += bytes + (path[bytes] == '/');
    }
    return ret;
}

/* *ret_fh: to be released. */
static int open_path(struct kernel *kernel, const char *path, uint32_t flags, uint64_t *ret_nodeid,
                     uint64_t *ret_fh)
{
    struct fuse_open_in in = { .flags = flags };
    struct fuse_open_out out;
    struct fuse_entry_out entry;
    int ret = find(kernel, path, &entry);

    if (ret >= 0)
        ret = kernel_ask(kernel, FUSE_OPEN, entry.nodeid, &in, sizeof(in), &out, sizeof(out));
    *ret_nodeid = entry.nodeid;
    *ret_fh = ret < 0 ? 0 : out.fh;
    return ret;
}

static void release(struct kernel *kernel, uint64_t nodeid, uint64_t fh)
{
    struct fuse_release_in in = { .fh = fh };
    char out[8];

    check_equal(kernel_ask(kernel, FUSE_RELEASE, nodeid, &in, sizeof(in), out, 8), 0);
}

static int read_path(struct kernel *kernel, const char *path, char text[TEXT_BYTES])
{
    struct fuse_read_in in = { .size = TEXT_BYTES - 1 };
    uint64_t nodeid;
    int ret = open_path(kernel, path, O_RDONLY, &nodeid, &in.fh);

    text[0] = '\0';
    if (ret < 0)
        return ret;
    ret = kernel_ask(kernel, FUSE_READ, nodeid, &in, sizeof(in), text, TEXT_BYTES);
    check(ret >= 0);
    text[ret] = '\0';
    release(kernel, nodeid, in.fh);
    return ret;
}

static int write_path(struct kernel *kernel, const char *path, const char *text)
{
    struct {
        struct fuse_write_in in;
        char text[16];
    } packet = { .in = { .size = (uint32_t)strlen(text) } };
    struct fuse_write_out out;
    uint64_t nodeid;
    int ret = open_path(kernel, path, O_WRONLY, &nodeid, &packet.in.fh);

    if (ret < 0)
        return ret;
    memcpy(packet.text, text, packet.in.size);
    ret = kernel_ask(kernel, FUSE_WRITE, nodeid, &packet, sizeof(packet.in) + packet.in.size, &out,
                     sizeof(out));
    release(kernel, nodeid, packet.in.fh);
    return ret;
}

static void texts_are_there_without_the_child(void)
{
    static const struct {
        const char *path, *begins;
    } rows[] = {
        { ".meta/version", "{ \n  \"Package Version\": \"10.3\"\n}" },
        { ".meta/cmdline", "{ \n  \"Cmdlinestr\": \"a \\\"b\\\"\"\n}" },
        { ".meta/mallinfo", "[mallinfo]\nmallinfo_arena = " },
        { ".meta/frames", "{ \n\t\"Stack\": [\n\t   {\n\t\t\"Number\": 1," },
        { ".meta/measure_latency", "0\n" },
        { ".meta/graphs/host-1/fake/name", "fake\n" },
        { ".meta/graphs/host-1/fake/history", "" },
        { ".meta/graphs/host-1/fake/profile", "[fake.latency]\n" },
        { ".meta/root/type", "mount/fuse\n" },
        { ".meta/root/options/negative-timeout", "7\n" },
        { ".meta/root/private", "[xlator.mount.fuse.priv]\nmount_point = /nowhere\n" },
    };
    struct kernel *kernel = kernel_new((const char *[]){ "negative-timeout=7", NULL });
    char text[TEXT_BYTES];

    kernel->graph.uuid = (char *)(uintptr_t)"host/1";
    kernel->graph.command_line = "a \"b\"";
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        check(read_path(kernel, rows[i].path, text) >= 0);
        check(strncmp(text, rows[i].begins, strlen(rows[i].begins)) == 0);
    }
    check_equal(read_path(kernel, ".meta/none", text), -ENOENT);
    check_equal(read_path(kernel, ".meta/version/none", text), -ENOENT);
    check_equal(kernel->calls, 0);
    kernel_free(kernel);
}

static void links_lead_on(void)
{
    struct kernel *kernel = kernel_new(NULL);
    struct fuse_entry_out entry;
    char target[64] = "";

    kernel->graph.uuid = (char *)(uintptr_t)"host-1";
    check(find(kernel, ".meta/graphs/active", &entry) > 0);
    check(S_ISLNK(entry.attr.mode));
    check_equal(kernel_ask(kernel, FUSE_READLINK, entry.nodeid, "", 0, target, 64), 6);
    check(strcmp(target, "host-1") == 0);
    check(find(kernel, ".meta/graphs/host-1/top", &entry) > 0);
    check_equal(kernel_ask(kernel, FUSE_READLINK, entry.nodeid, "", 0, target, 64), 4);
    check(strncmp(target, "fake", 4) == 0);
    kernel_free(kernel);
}

static void a_listing_has_what_can_be_found(void)
{
    struct kernel *kernel = kernel_new(NULL);
    struct fuse_open_in in = { 0 };
    struct fuse_open_out opened;
    struct fuse_entry_out entry;
    struct fuse_read_in reading = { .size = 120 }; /* a few entries at a time */
    uint8_t list[120];
    unsigned count = 0;
    int bytes;

    check(find(kernel, ".meta", &entry) > 0);
    check(kernel_ask(kernel, FUSE_OPENDIR, entry.nodeid, &in, sizeof(in), &opened,
                     sizeof(opened)) > 0);
    reading.fh = opened.fh;
    while ((bytes = kernel_ask(kernel, FUSE_READDIR, entry.nodeid, &reading, sizeof(reading), list,
                               sizeof(list))) > 0)
        for (int at = 0; at < bytes; count++) {
            const struct fuse_dirent *dirent = (const void *)(list + at);
            reading.offset = dirent->off;
            at += (int)FUSE_DIRENT_SIZE(dirent);
        }
    check_equal(bytes, 0);
    check_equal(count, 2 + 9); /* . and .. */
    release(kernel, entry.nodeid, opened.fh);
    kernel_free(kernel);
}

/* Whatever is tried with the name or in the tree. */
static void no_child_hears_of_it(void)
{
    struct kernel *kernel = kernel_new(NULL);
    struct {
        struct fuse_rename_in in;
        char names[16];
    } renaming = { .in = { .newdir = FUSE_ROOT_ID }, .names = "a\0.meta" };
    struct {
        struct fuse_mkdir_in in;
        char name[8];
    } making = { .name = ".meta" };
    struct {
        struct fuse_link_in in;
        char name[8];
    } linking = { .name = "b" };
    struct fuse_entry_out entry;
    char out[8];

    kernel->answer = succeeds;
    check(find(kernel, ".meta/version", &entry) > 0);
    linking.in.oldnodeid = entry.nodeid;
    check_equal(kernel_ask(kernel, FUSE_RMDIR, 1, ".meta", 6, out, 8), -EPERM);
    check_equal(kernel_ask(kernel, FUSE_UNLINK, 1, ".meta", 6, out, 8), -EPERM);
    check_equal(kernel_ask(kernel, FUSE_MKDIR, 1, &making, sizeof(making.in) + 6, out, 8), -EPERM);
    check_equal(kernel_ask(kernel, FUSE_RENAME, 1, &renaming, sizeof(renaming.in) + 8, out, 8),
                -EPERM);
    memcpy(renaming.names, "a\0b", 4);
    renaming.in.newdir = entry.nodeid;
    check_equal(kernel_ask(kernel, FUSE_RENAME, 1, &renaming, sizeof(renaming.in) + 4, out, 8),
                -EPERM);
    check_equal(kernel_ask(kernel, FUSE_LINK, 1, &linking, sizeof(linking.in) + 2, out, 8), -EXDEV);
    check_equal(kernel_ask(kernel, FUSE_UNLINK, entry.nodeid, "a", 2, out, 8), -EPERM);
    check_equal(kernel_ask(kernel, FUSE_MKDIR, entry.nodeid, &making, sizeof(making.in) + 6, out,
                           8), -EPERM);
    check_equal(kernel->calls, 0);
    check_equal(kernel_ask(kernel, FUSE_UNLINK, 1, ".metal", 7, out, 8), 0); /* another name */
    check_equal(kernel->calls, 1);
    kernel_free(kernel);
}

static void times_are_taken_when_asked(void)
{
    struct kernel *kernel = kernel_new(NULL);
    char text[TEXT_BYTES], out[8];

    kernel->graph.uuid = (char *)(uintptr_t)"g";
    kernel->answer = succeeds;
    check_equal(write_path(kernel, ".meta/measure_latency", "2"), -EINVAL);
    check_equal(write_path(kernel, ".meta/version", "2"), -EACCES);
    check(write_path(kernel, ".meta/measure_latency", "1\n") > 0);
    check_equal(kernel_ask(kernel, FUSE_UNLINK, 1, "f", 2, out, 8), 0);
    check(read_path(kernel, ".meta/graphs/g/fake/profile", text) > 0);
    check(strstr(text, "\nfake.latency.UNLINK = AVG:") != NULL);
    check(strstr(text, " CNT:1 TOTAL:") != NULL);
    check(write_path(kernel, ".meta/measure_latency", "0\n") > 0);
    latency_free(&kernel->child);
    kernel_free(kernel);
}

static void passwords_are_roots(void)
{
    static const char volfile[] = "volume a\n    option password secret\n    option x password\n";
    struct kernel *kernel = kernel_new(NULL);
    char text[TEXT_BYTES];

    kernel->graph.uuid = (char *)(uintptr_t)"g";
    kernel->graph.volfile = (char *)(uintptr_t)volfile;
    check_equal(option_set_put(&kernel->child.options, "password", "secret"), 0);
    check(read_path(kernel, ".meta/graphs/g/volfile", text) > 0);
    check(strcmp(text, volfile) == 0);
    check(read_path(kernel, ".meta/graphs/g/fake/options/password", text) > 0);
    check(strcmp(text, "secret\n") == 0);
    kernel->uid = 1000;
    check(read_path(kernel, ".meta/graphs/g/volfile", text) > 0);
    check(strcmp(text, "volume a\n    option password *\n    option x password\n") == 0);
    check(read_path(kernel, ".meta/graphs/g/fake/options/password", text) > 0);
    check(strcmp(text, "*\n") == 0);
    check_equal(write_path(kernel, ".meta/logging/loglevel", "0"), -EACCES);
    option_set_fini(&kernel->child.options);
    kernel_free(kernel);
}

static void what_is_forgotten_is_found_anew(void)
{
    struct kernel *kernel = kernel_new(NULL);
    struct fuse_entry_out entry, again;
    struct fuse_forget_in forget = { .nlookup = 2 };

    kernel_init(kernel);
    check(find(kernel, ".meta", &entry) > 0);
    check(find(kernel, ".meta", &again) > 0);
    check_equal(again.nodeid, entry.nodeid);
    (void)kernel_send(kernel, FUSE_FORGET, entry.nodeid, &forget, sizeof(forget));
    check(find(kernel, ".meta/root", &again) > 0);
    kernel_free(kernel);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(texts_are_there_without_the_child, REAL),
    FIBER_CASE(links_lead_on, REAL),
    FIBER_CASE(a_listing_has_what_can_be_found, REAL),
    FIBER_CASE(no_child_hears_of_it, REAL),
    FIBER_CASE(times_are_taken_when_asked, REAL),
    FIBER_CASE(passwords_are_roots, REAL),
    FIBER_CASE(what_is_forgotten_is_found_anew, REAL),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
