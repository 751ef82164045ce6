/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "world.h"

#include <dirent.h>
#include <glob.h>
#include <malloc.h>
#include <sched.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/personality.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <time.h>

#include "core/buf.h"
#include "core/log.h"
#include "fop/rename_flags.h"

enum {
    PATH_BYTES = 128,
    MOUNT_WAIT_S = 600,
    EXIT_NO_FAULT = 9, /* the story was told without one */
    PATIENCE_S = 4000, /* more than any call takes that is given up in the end */
    WELL_S = 120,      /* by when everything must work again */
    BRICK_WAIT_MS = 1,
    EXIT_WRONG = 3,
    LEFT_OVER_S = 60,
    NOTES_MAX = 40,
    NOTE_BYTES = 200,
};
#define SCRATCH "/dev/shm/mortar-sim-"

uint64_t world_seed;
bool world_is_loud;
void (*brick_prepare)(struct graph *graph);
struct graph *brick_graph;
const char *mount_options = "";

static char scratch[PATH_BYTES], directory[PATH_BYTES + 8], attic[PATH_BYTES + 8];
static char numbered[SIM_HOSTS_MAX][PATH_BYTES + 24];
static unsigned numbered_count;

static const char brick_text[] =
    "volume posix\n type storage/posix\n option directory %s\n option health-check-interval 0\n"
    "end-volume\n"
    "volume brick\n type features/locks\n subvolumes posix\nend-volume\n"
    "volume server\n type protocol/server\n option transport-type tcp\n"
    " option transport.socket.listen-port 49152\n option auth.addr.brick.allow *\n"
    " subvolumes brick\nend-volume\n";

static const char client_text[] =
    "volume client\n type protocol/client\n option transport-type tcp\n option remote-host %s\n"
    " option remote-port 49152\n option remote-subvolume brick\n"
    "%s"
    "end-volume\n";

/* --- telling ---------------------------------------------------------------------------------- */

void tell(const char *format, ...)
{
    va_list args;
    if (!world_is_loud)
        return;
    va_start(args, format);
    fprintf(stderr, "%12.6f host %u: ", (double)env_now_ns() / (double)NS_PER_S, sim_self());
    vfprintf(stderr, format, args);
    fputc('\n', stderr);
    va_end(args);
}

static struct notes {
    unsigned count;
    char lines[NOTES_MAX][NOTE_BYTES];
} *notes; /* shared with the seeds' processes */

void world_note(const char *format, ...)
{
    char *line = notes->lines[notes->count++ % NOTES_MAX];
    const int at = snprintf(line, NOTE_BYTES, "%8.3f  ", (double)env_now_ns() / (double)NS_PER_S);
    va_list args;
    va_start(args, format);
    vsnprintf(line + at, NOTE_BYTES - (size_t)at, format, args);
    va_end(args);
    tell("%s", line + at);
}

void world_print_notes(void)
{
    const unsigned first = notes->count - MIN(notes->count, (unsigned)NOTES_MAX);
    if (first > 0)
        printf("    (%u earlier events)\n", first);
    for (unsigned i = first; i < notes->count; i++)
        printf("    %s\n", notes->lines[i % NOTES_MAX]);
}

_Noreturn void wrong(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    printf("seed %llu, at %.6f s: ", (unsigned long long)world_seed,
           (double)env_now_ns() / (double)NS_PER_S);
    vprintf(format, args);
    putchar('\n');
    va_end(args);
    fflush(stdout);
    _exit(EXIT_WRONG);
}

uint32_t chance(uint32_t below)
{
    uint32_t random;
    env_random(&random, sizeof(random));
    return random % below;
}

/* --- seeds ------------------------------------------------------------------------------------ */

static void (*current_story)(void);

static bool is_prepared;
static uint64_t *digest; /* shared with the seeds' processes */
static uint64_t *used_bricks; /* shared too: a bit for each disk that the seed opened */

uint64_t seed_digest(void)
{
    return *digest;
}

static void story_main(void *arg)
{
    (void)arg;
    current_story();
    env_random(digest, sizeof(*digest)); /* whoever did something else, drew something else */
    *digest ^= env_now_ns();
    fflush(stdout);
    _exit(0); /* the memory of the killed goes with the process */
}

/* The first touch of a page is dear, above all on a virtual machine, and a seed touches hundreds of
 * its heap. So the heap goes on where the next 2 MiB begin, which come as one page: that costs what
 * ten small ones do. */
static void take_large_pages(void)
{
    enum { LARGE_BYTES = 2 << 20, HEAP_BYTES = 32 << 20 };
    size_t skipped = 2 * LARGE_BYTES - (uintptr_t)sbrk(0) % LARGE_BYTES;
    mallopt(M_MMAP_THRESHOLD, HEAP_BYTES);
    mallopt(M_TOP_PAD, HEAP_BYTES); /* what it grows by, beside what is skipped */
    char *end = (char *)malloc(skipped) + skipped;
    end += -(uintptr_t)end % LARGE_BYTES;
    (void)madvise(end, HEAP_BYTES - LARGE_BYTES, MADV_HUGEPAGE); /* or it stays slow */
}

static void run_here(uint64_t seed)
{
    take_large_pages();
    world_seed = seed;
    if ((!is_prepared && mkdir(directory, 0755) < 0) || mkdir(attic, 0700) < 0 ||
        env_init("sim", seed) < 0)
        wrong("cannot begin: %s", strerror(errno));
    log_set_level(world_is_loud ? LOG_INFO : LOG_NONE);
    int ret = lanes_run(story_main, NULL);
    wrong("the simulation did not run: %s", strerror(-ret));
}

typedef void entry_fn(int dir, const struct dirent64 *entry);

/* Calls fn on each entry of a directory but one. It may remove them. */
static void each_entry(int at, const char *path, const char *but, entry_fn *fn)
{
    union {
        struct dirent64 alignment;
        char bytes[8192];
    } buffer;
    ssize_t bytes;
    AUTO_FD dir = openat(at, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    while (dir >= 0 && (bytes = getdents64(dir, buffer.bytes, sizeof(buffer.bytes))) > 0)
        for (ssize_t next = 0; next < bytes;) {
            struct dirent64 *entry = (struct dirent64 *)(void *)(buffer.bytes + next);
            next += entry->d_reclen;
            if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
                strcmp(entry->d_name, but) != 0)
                fn(dir, entry);
        }
}

static void remove_one(int dir, const struct dirent64 *entry)
{
    bool is_dir = entry->d_type == DT_DIR;
    if (is_dir)
        each_entry(dir, entry->d_name, "", remove_one);
    (void)unlinkat(dir, entry->d_name, is_dir ? AT_REMOVEDIR : 0); /* a test's scratch */
}

static void clear(const char *path)
{
    each_entry(AT_FDCWD, path, "", remove_one);
    (void)rmdir(path);
}

/* One of the directories of .glusterfs: most have no directory below, and are left alone. The
 * root's handle is in 00/00. */
static void clear_handles(int dir, const struct dirent64 *entry)
{
    struct stat stat;
    const char *name = entry->d_name;
    if (strlen(name) == 2 && fstatat(dir, name, &stat, 0) == 0 && stat.st_nlink == 2)
        return;
    each_entry(dir, name, strcmp(name, "00") == 0 ? "00" : "", remove_one);
}

/* Leaves what an empty brick has: the handle of its root, and directories for others. */
static void clear_brick(const char *brick)
{
    char path[2 * PATH_BYTES];
    each_entry(AT_FDCWD, brick, ".glusterfs", remove_one);
    snprintf(path, sizeof(path), "%s/.glusterfs", brick);
    each_entry(AT_FDCWD, path, "", clear_handles);
    snprintf(path, sizeof(path), "%s/.glusterfs/00/00", brick);
    each_entry(AT_FDCWD, path, "00000000-0000-0000-0000-000000000001", remove_one);
    (void)removexattr(brick, "trusted.glusterfs.mdata"); /* may have none */
}

static void clear_numbered_bricks(void)
{
    char names[4096];
    for (unsigned i = 0; i < numbered_count; i++) {
        if (!(*used_bricks >> i & 1))
            continue;
        ssize_t bytes = listxattr(numbered[i], names, sizeof(names));
        for (const char *name = names; name < names + bytes; name += strlen(name) + 1)
            if (strncmp(name, "trusted.afr.", 12) == 0)
                (void)removexattr(numbered[i], name);
        clear_brick(numbered[i]);
    }
}

int seed_run(uint64_t seed, void (*story)(void))
{
    int status = 0;
    current_story = story;
    *digest = *used_bricks = 0;
    notes->count = 0;
    fflush(stdout);
    pid_t pid = fork();
    if (pid == 0)
        run_here(seed);
    if (pid < 0 || waitpid(pid, &status, 0) != pid)
        return EXIT_WRONG;
    clear_numbered_bricks();
    if (is_prepared)
        clear_brick(directory);
    else
        clear(directory);
    clear(attic);
    if (!WIFSIGNALED(status))
        return WEXITSTATUS(status);
    printf("seed %llu: ended by signal %d\n", (unsigned long long)seed, WTERMSIG(status));
    return 128 + WTERMSIG(status);
}

static unsigned runs_passed, runs_failed;

static bool seed_passes(uint64_t seed, void (*story)(void))
{
    bool passes = seed_run(seed, story) == 0;

    ++*(passes ? &runs_passed : &runs_failed);
    return passes;
}

void seeds_run(int argc, char **argv, void (*story)(void))
{
    uint64_t first = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    uint64_t count = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;

    world_is_loud = argc == 2;
    for (uint64_t seed = first; seed < first + count; seed++)
        seed_passes(seed, story);
}

unsigned soak_factor(int argc, unsigned factor)
{
    const char *rounds = getenv("MORTAR_ROUNDS");

    return argc > 2 || (rounds && strcmp(rounds, "soak") == 0) ? factor : 1;
}

void scenario_try(int argc, char **argv, const char *name, unsigned seed, void (*story)(void))
{
    if ((argc > 1 && strcmp(argv[1], name) != 0) ||
        (argc > 2 && strtoul(argv[2], NULL, 10) != seed))
        return;
    world_is_loud = argc > 2;
    if (!seed_passes(seed, story))
        printf("FAIL %s %u\n", name, seed);
}

int world_report(void)
{
    world_close();
    printf("%u passed, %u failed, 0 skipped\n", runs_passed, runs_failed);
    return runs_failed > 0;
}

/* The order of things may depend on addresses: they are the same each time. */
static void fix_addresses(void)
{
    extern char **environ;
    char path[4096], text[65536], *args[64] = { NULL };
    int persona = personality(0xffffffff);
    if (persona < 0 || persona & ADDR_NO_RANDOMIZE)
        return;
    FILE *file = fopen("/proc/self/cmdline", "r");
    size_t bytes = file ? fread(text, 1, sizeof(text) - 1, file) : 0, count = 0;
    if (file)
        fclose(file);
    text[bytes] = '\0';
    for (size_t at = 0; at < bytes && count < ARRAY_SIZE(args) - 1; at += strlen(text + at) + 1)
        args[count++] = text + at;
    ssize_t length = readlink("/proc/self/exe", path, sizeof(path) - 1);
    if (length > 0 && personality((unsigned)persona | ADDR_NO_RANDOMIZE) >= 0) {
        path[length] = '\0';
        setenv("LD_BIND_NOW", "1", 1); /* once here, not again in each seed's process */
        execve(path, args, environ);
    }
}

/* What killed runs left behind: nobody holds the lock of such a directory any more. */
static void clear_left_overs(void)
{
    glob_t found;
    struct stat stat;
    if (glob(SCRATCH "??????", 0, NULL, &found) != 0)
        return;
    for (size_t i = 0; i < found.gl_pathc; i++) {
        AUTO_FD fd = open(found.gl_pathv[i], O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (fd >= 0 && fstat(fd, &stat) == 0 && stat.st_mtime < time(NULL) - LEFT_OVER_S &&
            flock(fd, LOCK_EX | LOCK_NB) == 0)
            clear(found.gl_pathv[i]);
    }
    globfree(&found);
}

/* Bricks act on the free space of their disk, so other programs must not share it. Needs root. */
static void take_own_disk(void)
{
    if (unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) == 0)
        (void)mount("simulator", "/dev/shm", "tmpfs", 0, "size=8g");
}

void world_open(void)
{
    struct rlimit files;
    fix_addresses();
    take_own_disk();
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        setrlimit(RLIMIT_NOFILE, &files);
    }
    digest = mmap(NULL, 2 * sizeof(*digest), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1,
                  0);
    used_bricks = digest + 1;
    notes = mmap(NULL, sizeof(*notes), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    clear_left_overs();
    snprintf(scratch, sizeof(scratch), SCRATCH "XXXXXX");
    if (digest == MAP_FAILED || notes == MAP_FAILED || !mkdtemp(scratch) ||
        flock(open(scratch, O_RDONLY | O_DIRECTORY), LOCK_EX) < 0) { /* held until we end */
        perror(scratch);
        exit(2);
    }
    snprintf(directory, sizeof(directory), "%s/brick", scratch);
    snprintf(attic, sizeof(attic), "%s/attic", scratch);
}

void world_close(void)
{
    clear(scratch);
}

/* --- a sweep ---------------------------------------------------------------------------------- */

static struct {
    unsigned host;
    uint64_t nth;
    bool ever_after;
} plan;

void fault_begin(void)
{
    sim_fail_at(plan.host, SIM_FAIL_ALL, plan.nth, plan.ever_after);
}

bool fault_end(void)
{
    bool was_met = sim_faults() > 0;
    sim_fail_at(plan.host, 0, 0, false);
    return was_met;
}

_Noreturn void story_end(bool was_met)
{
    fflush(stdout);
    _exit(was_met ? 0 : EXIT_NO_FAULT);
}

bool is_honest_error(int ret)
{
    return ret == -EIO || ret == -ENOSPC || ret == -ENOMEM || ret == -ENOTCONN;
}

void check_honest(const char *what, int ret)
{
    tell("%s: %s", what, ret < 0 ? strerror(-ret) : "done");
    if (ret < 0 && !is_honest_error(ret))
        wrong("cannot %s: %s", what, strerror(-ret));
}

struct part {
    void (*fn)(void *arg);
    void *arg;
    bool is_over;
};

static void part_main(void *arg)
{
    struct part *part = arg;
    part->fn(part->arg);
    part->is_over = true;
}

void application_run(void (*fn)(void *arg), void *arg)
{
    struct part part = { .fn = fn, .arg = arg };
    if (sim_start(CLIENT, "application", part_main, &part) < 0)
        wrong("no fiber");
    for (uint64_t until_ns = env_now_ns() + PATIENCE_S * NS_PER_S; !part.is_over;) {
        env_sleep(NS_PER_MS);
        if (env_now_ns() > until_ns)
            wrong("the application hangs");
    }
}

/* false: the run failed. */
static bool tell_swept(const char *program, const struct swept *story, bool *ret_is_last)
{
    int ret = seed_run(plan.nth, story->tell);
    *ret_is_last = ret == EXIT_NO_FAULT;
    if (ret == 0 || ret == EXIT_NO_FAULT)
        return true;
    printf("... again: %s 1 %s %s%llu\n", program, story->name, plan.ever_after ? "-" : "",
           (unsigned long long)plan.nth);
    return false;
}

int sweep(const char *program, const struct swept *stories, size_t count, int argc, char **argv)
{
    uint64_t step = argc > 0 ? strtoull(argv[0], NULL, 10) : 1, runs = 0, failed = 0;
    long long only = argc > 2 ? strtoll(argv[2], NULL, 10) : 0;
    world_is_loud = only != 0;
    world_open();
    for (size_t i = 0; i < count; i++) {
        if (argc > 1 && strcmp(argv[1], stories[i].name) != 0)
            continue;
        plan.host = stories[i].host;
        for (unsigned ever_after = only < 0; ever_after < (only > 0 ? 1 : 2); ever_after++) {
            plan.ever_after = ever_after;
            plan.nth = only ? (uint64_t)llabs(only) : 1;
            for (bool is_last = false; !is_last; plan.nth += step, runs++) {
                failed += !tell_swept(program, &stories[i], &is_last);
                is_last |= only != 0;
            }
        }
    }
    world_close();
    printf("%llu passed, %llu failed\n", (unsigned long long)(runs - failed),
           (unsigned long long)failed);
    return failed ? 1 : 0;
}

/* --- graphs ----------------------------------------------------------------------------------- */

static struct graph *graph_of(const char *format, const char *value, const char *options,
                              const char *uuid)
{
    char text[2048], error[VOLFILE_ERROR_SIZE];
    struct volfile *volfile = NULL;
    struct graph *graph = NULL;
    const struct graph_config config = { .uuid = uuid };

    snprintf(text, sizeof(text), format, value, options);
    if (volfile_parse(text, strlen(text), error, &volfile) < 0)
        wrong("volfile: %s", error);
    if (graph_new(volfile, &config, &graph) < 0)
        wrong("no graph of %s", uuid);
    volfile_free(volfile);
    return graph;
}

static int brick_ret; /* 1: it is starting */

static void brick_main(void *arg)
{
    (void)arg;
    struct graph *graph = graph_of(brick_text, directory, "", "brick");
    int ret = graph_init(graph);
    if (ret == 0 && brick_prepare)
        brick_prepare(graph);
    if (ret == 0)
        ret = graph_start(graph);
    if (ret < 0)
        graph_free(graph);
    else
        brick_graph = graph;
    tell("the brick %s", ret < 0 ? "does not start" : "serves");
    brick_ret = ret;
}

const char *brick_directory(void)
{
    return directory;
}

int brick_start(void)
{
    static bool has_disk;
    brick_graph = NULL;
    brick_ret = 1;
    if (!has_disk && sim_disk_open(BRICK, directory, attic) < 0)
        wrong("no simulated disk: %s", strerror(errno));
    if (sim_start(BRICK, "brick", brick_main, NULL) < 0)
        wrong("no fiber for the brick");
    while (brick_ret > 0 && sim_is_alive(BRICK))
        env_sleep(BRICK_WAIT_MS * NS_PER_MS);
    if (!has_disk)
        sim_disk_sync(BRICK); /* an empty brick is where all begins */
    has_disk = true;
    return brick_ret > 0 ? -ESHUTDOWN : brick_ret;
}

static void prepare(void)
{
    if (brick_start() < 0)
        wrong("an empty directory does not become a brick");
}

void world_prepare(void)
{
    is_prepared = mkdir(directory, 0755) == 0;
    if (!is_prepared || seed_run(0, prepare) != 0)
        exit(2);
}

void world_prepare_bricks(unsigned count, void (*start_all)(void))
{
    for (numbered_count = 0; numbered_count < count; numbered_count++) {
        snprintf(numbered[numbered_count], sizeof(numbered[0]), "%s%u", directory, numbered_count);
        if (mkdir(numbered[numbered_count], 0755) < 0)
            exit(2);
    }
    if (seed_run(0, start_all) != 0)
        exit(2);
}

const char *world_brick_directory(unsigned index)
{
    return numbered[index];
}

void world_open_disk(unsigned index, unsigned host)
{
    char own_attic[2 * PATH_BYTES];
    *used_bricks |= 1u << index;
    snprintf(own_attic, sizeof(own_attic), "%s/%u", attic, index);
    if (mkdir(own_attic, 0700) < 0 || sim_disk_open(host, numbered[index], own_attic) < 0)
        wrong("no simulated disk: %s", strerror(errno));
}

static void on_event(struct graph *graph, enum xlator_event event, void *data)
{
    struct mount *mount = graph->on_event_arg;
    (void)data;
    if (event == EVENT_CHILD_UP || event == EVENT_CHILD_DOWN)
        mount->is_up = event == EVENT_CHILD_UP;
}

void mount_begin(struct mount *mount, int32_t pid)
{
    char address[SIM_ADDRESS_SIZE];
    *mount = (struct mount){ .call = { .pid = pid, .owner.bytes = 8 } };
    env_random(mount->call.owner.data, 8);
    mount->graph = graph_of(client_text, sim_address(BRICK, address), mount_options, "client");
    mount->graph->on_event = on_event;
    mount->graph->on_event_arg = mount;
    int ret = graph_init(mount->graph);
    if (ret == 0)
        ret = graph_start(mount->graph);
    if (ret < 0)
        wrong("the client does not start: %s", strerror(-ret));
    uint64_t until_ns = env_now_ns() + MOUNT_WAIT_S * NS_PER_S;
    while (!mount->is_up) {
        if (env_now_ns() > until_ns)
            wrong("no connection to the brick for %d s", MOUNT_WAIT_S);
        env_sleep(NS_PER_MS);
    }
}

void mount_recover(void *arg)
{
    uint64_t until_ns = env_now_ns() + WELL_S * NS_PER_S;
    struct iatt stat;
    int ret;
    while ((ret = mount_lookup(arg, "a", &stat)) < 0 && ret != -ENOENT) {
        if (env_now_ns() > until_ns)
            wrong("the mount does not recover: %s", strerror(-ret));
        env_sleep(100 * NS_PER_MS);
    }
}

/* --- operations ------------------------------------------------------------------------------- */

static struct inode *root_of(struct mount *mount)
{
    struct inode *root = inode_get(mount->graph->inodes, &gfid_root);
    if (!root)
        wrong("no memory");
    return root;
}

int mount_lookup(struct mount *mount, const char *name, struct iatt *ret_stat)
{
    AUTO(inode) root = root_of(mount);
    struct lookup_reply out = { 0 };
    int ret = fop_lookup(mount->graph->top, &mount->call,
                         &(struct lookup_args){ .parent = root, .name = name }, &out);
    if (ret >= 0)
        *ret_stat = out.stat;
    lookup_reply_fini(&out);
    return ret;
}

int mount_open(struct mount *mount, const char *name, uint32_t flags, struct fd **ret_fd)
{
    struct open_reply out = { 0 };
    struct iatt stat;
    int ret = mount_lookup(mount, name, &stat);
    if (ret < 0)
        return ret;
    AUTO(inode) inode = inode_get(mount->graph->inodes, &stat.gfid);
    AUTO(fd) fd = fd_new(inode, flags, mount->call.pid);
    ret = fop_open(mount->graph->top, &mount->call,
                   &(struct open_args){ .inode = inode, .fd = fd, .flags = flags }, &out);
    open_reply_fini(&out);
    if (ret >= 0)
        *ret_fd = TAKE(fd);
    return ret;
}

int mount_create(struct mount *mount, const char *name, uint32_t flags, struct fd **ret_fd)
{
    AUTO(inode) root = root_of(mount);
    AUTO(dict) xdata = dict_new();
    AUTO(fd) fd = fd_new(NULL, flags | O_CREAT, mount->call.pid);
    struct create_reply out = { 0 };
    gfid_t gfid;
    gfid_generate(&gfid);
    if (dict_set_gfid(xdata, "gfid-req", &gfid) < 0)
        wrong("no memory");
    int ret = fop_create(mount->graph->top, &mount->call,
                         &(struct create_args){ .parent = root,
                                                .name = name,
                                                .fd = fd,
                                                .flags = flags | O_CREAT,
                                                .mode = S_IFREG | 0644,
                                                .xdata = xdata },
                         &out);
    if (ret >= 0 && !gfid_equal(&out.stat.gfid, &gfid))
        wrong("%s was created with another gfid than asked for", name);
    create_reply_fini(&out);
    if (ret >= 0)
        *ret_fd = TAKE(fd);
    return ret;
}

int mount_write(struct mount *mount, struct fd *fd, const void *bytes, uint32_t count,
                uint64_t offset)
{
    struct writev_args in = { .fd = fd, .offset = offset };
    struct writev_reply out = { 0 };
    payload_add_borrowed(&in.payload, (void *)(uintptr_t)bytes, count);
    int ret = fop_writev(mount->graph->top, &mount->call, &in, &out);
    writev_reply_fini(&out);
    return ret;
}

int mount_read(struct mount *mount, struct fd *fd, void *bytes, uint32_t count, uint64_t offset)
{
    struct readv_reply out = { 0 };
    int ret = fop_readv(mount->graph->top, &mount->call,
                        &(struct readv_args){ .fd = fd, .offset = offset, .size = count }, &out);
    if (ret > 0)
        payload_copy_out(&out.payload, bytes);
    readv_reply_fini(&out);
    return ret;
}

int mount_fsync(struct mount *mount, struct fd *fd)
{
    struct fsync_reply out = { 0 };
    int ret = fop_fsync(mount->graph->top, &mount->call, &(struct fsync_args){ .fd = fd }, &out);
    fsync_reply_fini(&out);
    return ret;
}

int mount_sync_root(struct mount *mount)
{
    AUTO(inode) root = root_of(mount);
    AUTO(fd) fd = fd_new(root, O_RDONLY | O_DIRECTORY, mount->call.pid);
    struct opendir_reply opened = { 0 };
    struct fsyncdir_reply out = { 0 };
    fd->is_dir = true;
    int ret = fop_opendir(mount->graph->top, &mount->call,
                          &(struct opendir_args){ .inode = root, .fd = fd }, &opened);
    opendir_reply_fini(&opened);
    if (ret < 0)
        return ret;
    ret = fop_fsyncdir(mount->graph->top, &mount->call, &(struct fsyncdir_args){ .fd = fd }, &out);
    fsyncdir_reply_fini(&out);
    return ret;
}

int mount_rename(struct mount *mount, const char *from, const char *to, uint32_t flags)
{
    AUTO(inode) root = root_of(mount);
    AUTO(dict) xdata = dict_new();
    const struct rename_args in = {
        .oldparent = root, .newparent = root, .oldname = from, .newname = to, .xdata = xdata
    };
    if (flags && dict_set_int(xdata, RENAME_FLAGS_KEY, flags) < 0)
        wrong("no memory");
    struct rename_reply out = { 0 };
    int ret = fop_rename(mount->graph->top, &mount->call, &in, &out);
    rename_reply_fini(&out);
    return ret;
}

int mount_unlink(struct mount *mount, const char *name)
{
    AUTO(inode) root = root_of(mount);
    struct unlink_reply out = { 0 };
    int ret = fop_unlink(mount->graph->top, &mount->call,
                         &(struct unlink_args){ .parent = root, .name = name }, &out);
    unlink_reply_fini(&out);
    return ret;
}

int mount_lock(struct mount *mount, struct fd *fd, uint32_t how, bool is_unlock)
{
    return mount_lock_range(mount, fd, how, is_unlock, 0, 0);
}

int mount_lock_range(struct mount *mount, struct fd *fd, uint32_t how, bool is_unlock,
                     uint64_t start, uint64_t bytes)
{
    uint32_t type = is_unlock ? RANGE_UNLOCK : RANGE_WRITE;
    const struct lk_args in = {
        .fd = fd,
        .cmd = how,
        .type = type,
        .lock = { .type = type, .start = start, .len = bytes, .pid = (uint32_t)mount->call.pid,
                  .owner = mount->call.owner },
    };
    struct lk_reply out = { 0 };
    int ret = fop_lk(mount->graph->top, &mount->call, &in, &out);
    lk_reply_fini(&out);
    return ret;
}
