/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* storage/posix: maps file operations onto a local directory, the brick (spec/disk.md 1).
 *
 * Promises  A brick of ours is a brick of genuine 10.3 and the reverse, at any crash point.
 *           Nobody meets an entry that is being made (create.c). Nothing outside the brick is
 *           reached: names are single components, symlinks are never followed, handles are checked
 *           (handle.c). Permission is checked where an entry is made, by the kernel, as the caller;
 *           all else is the daemon's to do, for front doors and access-control have checked before.
 *           A brick crash loses at most the last second of times, never data (mdata.c); no file
 *           that somebody has open (unlinked.c); and does no append twice (appends.c).
 * Keeps     Per inode (node.h): descriptor of a directory, of anonymous I/O, times, the stats that
 *           the latest write left; NODES_KEPT_MAX inodes stay referenced for that. Per open file
 *           (fdstate.h): its descriptor. Per brick: descriptors of .glusterfs/00 ... ff.
 * Waits     One hop an operation, inside which all system calls run in place. What is answered from
 *           the kernel's caches (look-up, stat) runs on the lane, and so do READ and WRITE.
 * Locks     On workers only, in this order: make_room (unlinked.c) - name stripes (parent, name) -
 *           inode stripes (gfid) - dir_rename. A name's lock is held by whoever makes, moves or
 *           removes it; an inode's by whoever changes its links, its handle or (xattrop) its
 *           attributes. posix->mutex and node->mutex are for a few lines and are the innermost.
 *           Before all of these, on fibers only: node->content, by whoever changes a file's bytes.
 *
 *   posix.c    options, life            lookup.c  LOOKUP, repair         attr.c     stats
 *   brick.c    start checks             create.c  new entries            xattr.c    xattrs by name
 *   handle.c   gfid -> object           entry.c   link, unlink, rename   virtual.c  ... on no disk
 *   object.c   one object, any access   dir.c     listings               xattrop.c  ... counted
 *   node.c     inodes in memory         data.c    bytes                  mdata.c    clients' times
 *   fdstate.c  open files               unlinked.c without a name        appends.c  ... done once
 *   health.c   disk, reserve, landfill  holders.c  who may lock again
 *   owner.c    one process a brick      simple.c   the rest
 *   quarantine/    what self-heal discards                  snapshot/   snapshots
 *   ranges/        what self-heal has to compare */
#include "xlators/storage/posix/posix.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <sys/utsname.h>

#include "brick/changed_paths.h"
#include "fop/space_limits.h"
#include "graph/footprint.h"
#include "xlators/storage/posix/brick.h"
#include "xlators/storage/posix/du/du.h"
#include "xlators/storage/posix/fdstate.h"
#include "xlators/storage/posix/handle.h"
#include "xlators/storage/posix/health.h"
#include "xlators/storage/posix/leases/lend.h"
#include "xlators/storage/posix/mdata.h"
#include "xlators/storage/posix/migration/arrivals.h"
#include "xlators/storage/posix/quarantine/quarantine.h"
#include "xlators/storage/posix/ranges/regions.h"
#include "xlators/storage/posix/snapshot/capture.h"
#include "xlators/storage/posix/snapshot/sharing.h"
#include "xlators/storage/posix/unlinked.h"

enum { STOP_WAIT_S = 15 };
#define QUARANTINE_SIZE "10%"

/* --- shared small things ---------------------------------------------------------------------- */
bool posix_is_internal(const struct dict *xdata)
{
    return xdata && dict_get(xdata, "glusterfs-internal-fop");
}

int posix_room(struct posix *posix, const struct call *call, const struct dict *xdata)
{
    if (!posix->is_full || call->pid < 0 || posix_is_internal(xdata))
        return 0;
    reserve_check(posix); /* something may have been deleted since the latest look */
    if (posix->is_full && quarantine_make_room(posix, 0))
        reserve_check(posix);
    if (posix->is_full && unlinked_make_room(posix))
        reserve_check(posix);
    return posix->is_full ? -ENOSPC : 0;
}

int posix_check_name(const struct inode *parent, const char *name)
{
    if (!name || !name[0] || !parent)
        return -EINVAL;
    if (strchr(name, '/'))
        return -EPERM;
    if (strlen(name) > NAME_BYTES_MAX)
        return -ENAMETOOLONG;
    if (gfid_is_root(&parent->gfid) && strcmp(name, HANDLE_DIR) == 0)
        return -EPERM;
    return 0;
}

static unsigned stripe_of(const gfid_t *gfid, const char *name)
{
    uint64_t hash;
    memcpy(&hash, gfid->bytes + 8, sizeof(hash));
    for (; name && *name; name++)
        hash = (hash ^ (uint8_t)*name) * 0x100000001b3ull;
    return (unsigned)((hash ^ (hash >> 32)) % STRIPES);
}

static struct stripes lock_both(pthread_mutex_t *table, unsigned one, unsigned two)
{
    struct stripes held = { .mutex = { &table[MIN(one, two)] } };
    if (one != two)
        held.mutex[1] = &table[MAX(one, two)];
    for (int i = 0; i < 2; i++)
        if (held.mutex[i])
            pthread_mutex_lock(held.mutex[i]);
    return held;
}

struct stripes names_lock(struct posix *posix, const gfid_t *parent, const char *name)
{
    unsigned stripe = stripe_of(parent, name);
    struct stripes held = lock_both(posix->name_lock, stripe, stripe);
    changed_name_note(posix, parent, name);
    return held;
}

struct stripes names_lock_for(struct posix *posix, const gfid_t *parent, const char *name,
                              const gfid_t *gfid)
{
    struct stripes held = lock_both(posix->name_lock, stripe_of(parent, name),
                                    stripe_of(gfid, NULL));
    changed_name_note(posix, parent, name);
    return held;
}

struct stripes names_lock2(struct posix *posix, const gfid_t *parent1, const char *name1,
                           const gfid_t *parent2, const char *name2)
{
    struct stripes held = lock_both(posix->name_lock, stripe_of(parent1, name1),
                                    stripe_of(parent2, name2));
    changed_name_note(posix, parent1, name1);
    changed_name_note(posix, parent2, name2);
    return held;
}

struct stripes inodes_lock(struct posix *posix, const gfid_t *one, const gfid_t *two)
{
    struct stripes held = lock_both(posix->inode_lock, stripe_of(one, NULL),
                                    stripe_of(two ? two : one, NULL));
    changed_inode_note(posix, one, 0, 0);
    if (two)
        changed_inode_note(posix, two, 0, 0);
    return held;
}

struct stripes inode_lock_to_read(struct posix *posix, const gfid_t *gfid)
{
    return lock_both(posix->inode_lock, stripe_of(gfid, NULL), stripe_of(gfid, NULL));
}

void stripes_unlock(struct stripes *stripes)
{
    for (int i = 1; i >= 0; i--)
        if (stripes->mutex[i])
            pthread_mutex_unlock(stripes->mutex[i]);
}

/* --- fibers that wake now and then ------------------------------------------------------------ */
bool posix_pause(struct posix *posix, uint64_t ns, const char *why)
{
    uint64_t until_ns = env_now_ns() + ns;

    HOLD(&posix->mutex);
    while (!posix->stopping && fcond_wait_until(&posix->wake, &posix->mutex, why, until_ns) == 0)
        ;
    return !posix->stopping;
}

void posix_fiber_ends(struct posix *posix)
{
    HOLD(&posix->mutex);
    posix->fibers--;
    fcond_wake_all(&posix->wake);
}

int posix_fiber_start(struct posix *posix, const char *name, fiber_fn *fn, void *arg)
{
    {
        HOLD(&posix->mutex);
        posix->fibers++;
    }
    int ret = fiber_start(name, fn, arg);
    if (ret < 0)
        posix_fiber_ends(posix);
    return ret;
}

/* --- life ------------------------------------------------------------------------------------- */
static char *without_trailing_slashes(const char *path)
{
    size_t bytes = strlen(path);
    while (bytes > 1 && path[bytes - 1] == '/')
        bytes--;
    return strndup(path, bytes);
}

static void set_separator(struct posix *posix, const char *text)
{
    HOLD(&posix->mutex);
    snprintf(posix->separator, sizeof(posix->separator), "%s", text && *text ? text : ":");
}

static void prepare(struct posix *posix, struct xlator *xl)
{
    struct utsname names;

    posix->xl = xl;
    posix->root_fd = posix->handle_fd = posix->unlink_fd = posix->landfill_fd = -1;
    posix->mortar_fd = posix->shared_fd = -1;
    for (int i = 0; i < STRIPES; i++) {
        pthread_mutex_init(&posix->name_lock[i], NULL);
        pthread_mutex_init(&posix->inode_lock[i], NULL);
    }
    pthread_mutex_init(&posix->make_room, NULL);
    fmutex_init(&posix->sync_all.running);
    fmutex_init(&posix->glusterfs_writers.mutex);
    pthread_mutex_init(&posix->dir_rename, NULL);
    pthread_mutex_init(&posix->space_mutex, NULL);
    pthread_mutex_init(&posix->mutex, NULL);
    TAILQ_INIT(&posix->kept);
    /* descriptors are left for open files where few are granted */
    posix->kept_max = MIN(env_files_max() / 8, (uint32_t)NODES_KEPT_MAX);
    TAILQ_INIT(&posix->dirty);
    fcond_init(&posix->wake);
    capture_init(posix);
    pthread_mutex_init(&posix->changed_paths.mutex, NULL);
    set_separator(posix, posix->separator_option);
    if (posix->hostname)
        snprintf(posix->host, sizeof(posix->host), "%s", posix->hostname);
    else if (uname(&names) == 0)
        snprintf(posix->host, sizeof(posix->host), "%s", names.nodename);
}

struct open_brick {
    struct posix *posix;
    int ret;
};

static void open_brick_hop(void *arg)
{
    struct open_brick *open = arg;
    open->ret = brick_attach(open->posix);
    if (open->ret == 0)
        open->ret = arrivals_load(open->posix) ?: capture_load(open->posix);
    if (open->ret == 0 && !(open->posix->quarantine = quarantine_new()))
        open->ret = -ENOMEM;
    if (open->ret == 0)
        reserve_check(open->posix);
}

static int posix_init(struct xlator *xl)
{
    struct posix *posix = xl->state;

    prepare(posix, xl);
    if (env_kind() != ENV_SIM)
        buf_use_huge_pages();
    posix->root_path = without_trailing_slashes(posix->directory);
    if (!posix->root_path)
        return -ENOMEM;
    posix->started = env_wallclock();
    struct open_brick open = { .posix = posix };
    hop(pool_default(), open_brick_hop, &open);
    if (open.ret < 0) { /* nobody calls fini, and a running graph may try it again and again */
        capture_fini(posix);
        brick_detach(posix);
        free(TAKE(posix->root_path));
    }
    return open.ret;
}

static int posix_start(struct xlator *xl)
{
    int ret = health_start(xl->state);
    if (ret == 0)
        ret = unlinked_start(xl->state);
    if (ret == 0)
        ret = lend_start(xl->state) ?: capture_start(xl->state);
    if (ret == 0)
        xlator_notify(xl, EVENT_CHILD_UP, NULL);
    return ret;
}

static void close_brick_hop(void *arg)
{
    mdata_store_all(arg);
    unlinked_stop(arg);
    ageing_stop(arg);
}

static void save_ranges_hop(void *posix)
{
    ranges_save(posix);
}

/* Whoever still watches the disk gets a few seconds: a dead disk must not keep the process. */
static bool fibers_ended(struct posix *posix)
{
    uint64_t until_ns = env_now_ns() + STOP_WAIT_S * NS_PER_S;
    int ret = 0;

    HOLD(&posix->mutex);
    posix->stopping = true;
    fcond_wake_all(&posix->wake);
    while (posix->fibers > 0 && ret == 0)
        ret = fcond_wait_until(&posix->wake, &posix->mutex, "end of the brick's fibers", until_ns);
    return posix->fibers == 0;
}

/* However long the disk takes: they need this translator. */
static void files_closed(struct posix *posix)
{
    HOLD(&posix->mutex);
    while (posix->closing > 0)
        fcond_wait(&posix->wake, &posix->mutex, "files that are being closed");
}

/* Its successor may be another translator on the same directory. */
static int posix_detach(struct xlator *xl)
{
    hop(pool_default(), close_brick_hop, xl->state);
    return 0;
}

static void posix_stop(struct xlator *xl)
{
    struct posix *posix = xl->state;

    if (!fibers_ended(posix))
        log_warn(xl, 0,
                 "the disk under %s is not responding: stopping without it", posix->directory);
    else
        lend_stop(posix);
    files_closed(posix);
    hop(pool_default(), close_brick_hop, posix);
    hop(pool_default(), save_ranges_hop, posix);
    capture_stop(posix);
    nodes_drop(posix);
    changed_paths_stop(posix);
}

static void posix_fini(struct xlator *xl)
{
    struct posix *posix = xl->state;

    if (!posix->xl)
        return; /* never initialised */
    posix->stopping = true;
    capture_fini(posix);
    nodes_drop(posix);
    quarantine_free(TAKE(posix->quarantine));
    brick_detach(posix);
    free(posix->root_path);
}

static int posix_reconfigure(struct xlator *xl, const struct option_set *set)
{
    struct posix *posix = xl->state;
    const char *reserve = option_set_get(set, "reserve");
    struct option_amount amount = { .percent = 1, .is_percent = true };

    set_separator(posix, option_set_get(set, "gfid2path-separator"));
    if (reserve) {
        int ret = option_parse_amount(reserve, &amount);
        if (ret < 0)
            return ret;
    }
    const char *size = option_set_get(set, "quarantine-size");
    struct option_amount quarantine_size;
    if (option_parse_amount(size ? size : QUARANTINE_SIZE, &quarantine_size) < 0)
        return -EINVAL;
    {
        HOLD(&posix->mutex);
        posix->reserve = amount;
        posix->quarantine_size = quarantine_size;
    }
    brick_apply_owner(posix);
    xl->graph->cache_epoch++;
    reserve_check(posix);
    return 0;
}

static void posix_forget(struct xlator *xl, struct inode *inode, void *state)
{
    (void)xl;
    (void)inode;
    node_free(state);
}

static void posix_release(struct xlator *xl, struct fd *fd, void *state)
{
    open_file_release(xl->state, fd, state);
}

static void posix_dump(struct xlator *xl, struct dump *dump)
{
    struct posix *posix = xl->state;

    dump_section(dump, "xlator.storage.posix.%s.priv", xl->name);
    dump_value(dump, "base_path", "%s", posix->root_path);
    dump_value(dump, "open_fds", "%llu", (unsigned long long)posix->fds_open);
    dump_value(dump, "kept_inodes", "%u", posix->kept_count);
    dump_value(dump, "healed_entries", "%llu", (unsigned long long)posix->heals);
    dump_value(dump, "purged_entries", "%llu", (unsigned long long)posix->purges);
    dump_value(dump, "parallel_sparse_writes", "%llu",
               (unsigned long long)posix->parallel_sparse_writes);
    dump_value(dump, "prefetched_bytes", "%llu", (unsigned long long)posix->prefetched_bytes);
    dump_value(dump, "region_syncs", "%llu", (unsigned long long)posix->region_syncs);
    dump_value(dump, "joined_writes", "%llu", (unsigned long long)posix->joined_writes);
    dump_value(dump, "shared_write_stats", "%llu", (unsigned long long)posix->shared_write_stats);
    dump_value(dump, "carried_marks", "%llu", (unsigned long long)posix->carried_marks);
    dump_value(dump, "carried_write_steps", "%llu", (unsigned long long)posix->carried_write_steps);
    dump_value(dump, "disk_space_full", "%d", posix->is_full);
    dump_value(dump, "room_looks", "%llu", (unsigned long long)posix->room.looks);
    dump_value(dump, "is_down", "%d", posix->is_down);
}

/* --- the table -------------------------------------------------------------------------------- */
#define DIRECT_HELP "Reads and writes follow the flags of each open file."
#define AT_START "It is checked when the brick starts."
#define OF_THE_HOST "A brick does not change hosts while it runs."
#define AIO_HELP "The I/O engine is chosen automatically (io_uring if it is available)."

static const struct option posix_options[] = {
    OPTION_PATH(struct posix, directory, "directory", .flags = OPTION_REQUIRED,
                .help = "The directory that this brick serves.",
               .fixed_because = "A running brick cannot change its directory."),
    OPTION_ANY(struct posix, hostname, "hostname",
               .help = "Host name in trusted.glusterfs.pathinfo; the system's own by default.",
               .fixed_because = OF_THE_HOST),
    OPTION_ANY(struct posix, volume_id, "volume-id",
               .help = "The volume id that the directory must have.",
               .fixed_because = AT_START),
    OPTION_STR(struct posix, glusterd_uuid, "glusterd-uuid",
               .help = "The value of trusted.glusterfs.node-uuid.",
               .fixed_because = OF_THE_HOST),
    OPTION_BOOL(struct posix, mandate_attribute, "mandate-attribute", .fallback = "on",
                .help = "Refuse a file system without extended attributes.",
               .fixed_because = AT_START),
    OPTION_BOOL(struct posix, export_statfs, "export-statfs-size", .fallback = "on",
               .flags = OPTION_LIVE, .help = "Off: STATFS shows zeros."),
    OPTION_BOOL(struct posix, ctime, "ctime", .fallback = "on", .flags = OPTION_LIVE,
                .help = "Store the clients' timestamps in an extended attribute."),
    OPTION_BOOL(struct posix, gfid2path, "gfid2path", .fallback = "on", .flags = OPTION_LIVE,
                .help = "Record a file's names in extended attributes, so that a gfid can be "
                        "resolved to a path."),
    OPTION_STR(struct posix, separator_option, "gfid2path-separator", .fallback = ":",
               .flags = OPTION_LIVE,
               .help = "Separator between the paths in glusterfs.gfidtopath."),
    OPTION_BOOL(struct posix, update_link_count_parent, "update-link-count-parent",
                .fallback = "off", .flags = OPTION_LIVE,
                .help = "Record each file's link count in each parent directory (for quota)."),
    OPTION_BOOL(struct posix, node_uuid_pathinfo, "node-uuid-pathinfo", .fallback = "off",
                .flags = OPTION_LIVE,
                .help = "Show the server's UUID instead of its host name in pathinfo."),
    OPTION_BOOL(struct posix, fips_rchecksum, "fips-mode-rchecksum", .fallback = "off",
                .flags = OPTION_LIVE, .help = "Strong checksums are SHA-256, not MD5."),
    OPTION_BOOL(struct posix, disable_landfill_purge, "disable-landfill-purge", .fallback = "off",
                .flags = OPTION_LIVE, .help = "Keep removed trees in .glusterfs/landfill."),
    OPTION_INT(struct posix, janitor_s, "janitor-sleep-duration", .fallback = "10", .min = 1,
               .flags = OPTION_LIVE, .help = "Seconds between purges of the landfill directory."),
    OPTION_INT(struct posix, brick_uid, "brick-uid", .fallback = "-1", .min = -1,
               .flags = OPTION_LIVE, .help = "Owner of the brick's directory; -1: unchanged."),
    OPTION_INT(struct posix, brick_gid, "brick-gid", .fallback = "-1", .min = -1,
               .flags = OPTION_LIVE, .help = "Group of the brick's directory; -1: unchanged."),
    OPTION_INT(struct posix, health_interval_s, "health-check-interval", .fallback = "30",
               .min = 0, .flags = OPTION_LIVE | OPTION_MIN_ONLY,
               .help = "Seconds between disk health checks; 0: never."),
    OPTION_INT(struct posix, health_timeout_s, "health-check-timeout", .fallback = "20", .min = 0,
               .flags = OPTION_LIVE | OPTION_MIN_ONLY,
               .help = "Timeout of a health check in seconds; 0: none."),
    OPTION_AMOUNT(struct posix, reserve, "reserve", .fallback = "1",
               .flags = OPTION_BY_HOOK,
               .help = "Space that clients may not use: percent of the disk, or a size."),
    OPTION_BOOL(struct posix, keeps_quarantine, "quarantine", .fallback = "on",
                .flags = OPTION_LIVE, .help = "Keep the files that self-heal discards."),
    OPTION_AMOUNT(struct posix, quarantine_size, "quarantine-size", .fallback = QUARANTINE_SIZE,
                  .flags = OPTION_BY_HOOK,
                  .help = "Space that they may use: percent of the disk, or a size."),
    OPTION_INT(struct posix, quarantine_s, "quarantine-time", .fallback = "604800", .min = 1,
               .max = 315360000, .flags = OPTION_LIVE, .help = "Seconds for which they are kept."),
    OPTION_INT(struct posix, shared_brick_count, "shared-brick-count", .fallback = "1",
               .flags = OPTION_LIVE,
               .help = "Bricks of the volume on this file system; STATFS is divided by it."),
    OPTION_INT(struct posix, share_ppm, "share-ppm", .fallback = "0", .min = 0, .max = 1000000,
               .flags = OPTION_LIVE,
               .help = "Millionths of the file system that STATFS reports; 0: an even part."),
    OPTION_PATH(struct posix, share_with, "share-with", .flags = OPTION_BY_HOOK,
                .help = "A brick on this file system whose equal blocks writes share. "
                        "It is read at the start."),
    OPTION_INT(struct posix, force_create_mode, "force-create-mode", .fallback = "0000", .min = 0,
               .max = 0777, .flags = OPTION_LIVE, .help = "Mode bits that new files always get."),
    OPTION_INT(struct posix, force_directory_mode, "force-directory-mode", .fallback = "0000",
               .min = 0, .max = 0777, .flags = OPTION_LIVE,
               .help = "Mode bits that new directories always get."),
    OPTION_INT(struct posix, create_mask, "create-mask", .fallback = "0777", .min = 0, .max = 0777,
               .flags = OPTION_LIVE, .help = "Mode bits that new files may have."),
    OPTION_INT(struct posix, create_directory_mask, "create-directory-mask", .fallback = "0777",
               .min = 0, .max = 0777, .flags = OPTION_LIVE,
               .help = "Mode bits that new directories may have."),
    OPTION_INT(struct posix, max_hardlinks, "max-hardlinks", .fallback = "100", .min = 0,
               .flags = OPTION_LIVE | OPTION_MIN_ONLY,
               .help = "Maximum number of hard links to a file; 0: no limit."),
    OPTION_NONE(OPT_BOOL, "o-direct", .help = DIRECT_HELP),
    OPTION_NONE(OPT_BOOL, "background-unlink", .help = "Large files are freed outside locks."),
    OPTION_NONE(OPT_BOOL, "linux-aio", .fallback = "off", .help = AIO_HELP),
    OPTION_NONE(OPT_BOOL, "linux-io_uring", .fallback = "off", .help = AIO_HELP),
    OPTION_NONE(OPT_STR, "batch-fsync-mode", .fallback = "reverse-fsync",
                .help = "The kernel batches syncs itself."),
    OPTION_NONE(OPT_INT, "batch-fsync-delay-usec", .fallback = "0",
                .help = "The kernel batches syncs itself."),
    OPTION_NONE(OPT_ANY, "span-devices", .help = "Obsolete since release 3.1."),
    OPTION_NONE(OPT_SIZE, "reserve-size", .fallback = "0",
                .help = "An option of release 7; use reserve."),
    OPTION_BOOL(struct posix, skip_permissions, "skip-permissions", .fallback = "off",
                .flags = OPTION_LIVE,
                .help = "Create entries and answer ACCESS without checking the caller's rights."),
    OPTION_END,
};

static json_t *traits_report(const struct fs_traits *traits)
{
    return json_pack("{s:b, s:b, s:b, s:b, s:b}", "lacks-acls", traits->lacks_acls, "lacks-holes",
                     traits->lacks_holes, "lacks-direct-io", traits->lacks_direct_io,
                     "ignores-case", traits->ignores_case, "lacks-journal", traits->lacks_journal);
}

static int posix_ask(struct xlator *xl, const char *what, const struct json_t *request,
                     struct json_t *answer)
{
    struct posix *posix = xl->state;

    if (strcmp(what, "disk-state") == 0) {
        sync_watch_report(&posix->sync_watch, json_is_true(json_object_get(request, "test")),
                          answer);
        disk_watch_report(&posix->disk_watch, (uint64_t)posix->health_timeout_s, answer);
        json_object_set_new(answer, "traits", traits_report(&posix->traits));
        if (posix->is_down)
            json_object_set_new(answer, "failed", json_true());
        return 0;
    }
    if (strcmp(what, "refused-allocation") == 0) { /* each is reported once */
        const uint64_t bytes = atomic_exchange(&posix->refused_bytes, 0);
        json_object_set_new(answer, "bytes", json_integer((json_int_t)bytes));
        json_object_set_new(answer, "age-s",
                            json_integer((env_now_ns() - posix->refused_ns) / NS_PER_S));
        return 0;
    }
    if (strcmp(what, ROOM_REQUEST) == 0)
        return room_ask(posix, request, answer);
    if (strcmp(what, DU_REQUEST) == 0)
        return du_ask(posix, request, answer);
    if (strcmp(what, "snapshot") == 0)
        return capture_ask(xl->state, request, answer);
    if (strcmp(what, CHANGED_PATHS_REQUEST) == 0) {
        changed_paths_ask(posix, request);
        return 0;
    }
    if (strcmp(what, "watch-arrivals") == 0) {
        arrivals_watch(xl->state);
        return 0;
    }
    return quarantine_ask(xl, what, request, answer);
}

static bool may_change(enum fop op, const void *args)
{
    struct footprint unused;

    if (op == FOP_OPEN || op == FOP_IPC)
        return footprint_of(op, args, &unused);
    return fop_info[op].modifies != MODIFIES_NOTHING;
}

#define POSIX_CAPTURED(op, OP)                                                                     \
    static int captured_##op(struct xlator *xl, struct call *call, const struct op##_args *in,     \
                             struct op##_reply *out)                                               \
    {                                                                                              \
        if (!may_change(FOP_##OP, in))                                                             \
            return brick_##op(xl, call, in, out);                                                  \
        ranges_note(xl->state, FOP_##OP, in);                                                      \
        int ret = capture_enter(xl->state, call, FOP_##OP, in);                                    \
        ret = ret ?: regions_note(xl->state, FOP_##OP, in);                                        \
        ret = ret ?: arrivals_note(xl->state, FOP_##OP, in) ?: brick_##op(xl, call, in, out);      \
        ret = arrivals_note(xl->state, FOP_##OP, in) ?: ret;                                       \
        capture_note(xl->state, call, FOP_##OP, in, ret);                                          \
        changed_operation_note(xl->state, FOP_##OP, in);                                           \
        if (FOP_##OP == FOP_WRITEV && ret >= 0 && ((struct posix *)xl->state)->share_with)         \
            sharing_follow_write(xl->state, (const void *)in);                                     \
        capture_leave(xl->state);                                                                  \
        return ret;                                                                                \
    }
POSIX_CHANGING_FOPS(POSIX_CAPTURED)

#define POSIX_ROW(op) .op = brick_##op,
#define POSIX_CAPTURED_ROW(op, OP) .op = captured_##op,

const struct xlator_type xlator_storage_posix = {
    .name = "storage/posix",
    .state_size = sizeof(struct posix),
    .options = posix_options,
    .init = posix_init,
    .start = posix_start,
    .stop = posix_stop,
    .fini = posix_fini,
    .reconfigure = posix_reconfigure,
    .detach = posix_detach,
    .forget = posix_forget,
    .release = posix_release,
    .dump = posix_dump,
    .ask = posix_ask,
    .bypass = posix_bypass,
    .lease_ops = &posix_lease_ops,
    .fops = { POSIX_READING_FOPS(POSIX_ROW) POSIX_CHANGING_FOPS(POSIX_CAPTURED_ROW) },
};
