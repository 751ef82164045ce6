/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* performance/md-cache: configures the caches below it (graph/cache_policy.h), and fills them ahead
 * of a program that walks a tree: with listings, small files, links and xattrs.
 * Promises: every operation passes unchanged, so the caches' leases and checks decide what a
 *           program sees. A guess runs with the program's credentials, and its result is dropped.
 * Keeps:    the latest listings (walks.h).
 * Locks:    one mutex. */
#include <stdlib.h>
#include <sys/stat.h>

#include "core/env.h"
#include "core/sync.h"
#include "fop/fop_codec.h"
#include "graph/bypass.h"
#include "graph/fop_call.h"
#include "xlators/performance/md-cache/walks.h"

#define GUESS_WAIT_NS (250 * NS_PER_MS) /* then the program sends a request of its own */

enum {
    FETCHES_MAX = 48,
    LISTING_BYTES = 64 << 10,
};

struct md_cache {
    struct cache_options options;
    struct xlator *xl;
    pthread_mutex_t mutex; /* what follows */
    struct walks walks;
    struct fcond fetched;
    unsigned fetches;
    bool is_paused;
};

struct fetch {
    struct md_cache *cache;
    struct walk_guess guess;
    struct call call;
};

static fiber_fn fetch_run;

/* --- guesses ---------------------------------------------------------------------------------- */

static void fetches_start_locked(struct md_cache *cache)
{
    struct walk_guess guess;

    while (!cache->is_paused && cache->fetches < FETCHES_MAX && walks_next(&cache->walks, &guess)) {
        struct fetch *fetch = malloc(sizeof(*fetch));
        if (fetch)
            *fetch = (struct fetch){ .cache = cache, .guess = guess };
        if (!fetch || fiber_start("read ahead", fetch_run, fetch) < 0) {
            free(fetch);
            walks_note_done(&cache->walks, &guess, false);
            return;
        }
        cache->fetches++;
    }
}

static void note_name(struct md_cache *cache, const struct lookup_args *in, const struct iatt *stat)
{
    HOLD(&cache->mutex);
    walks_note_name(&cache->walks, &in->parent->gfid, in->name, &stat->gfid);
}

static void guess_look_up(struct fetch *fetch)
{
    struct xlator *xl = fetch->cache->xl;
    AUTO(inode) dir = inode_get(xl->graph->inodes, &fetch->guess.dir);
    const struct lookup_args in = { .parent = dir, .name = fetch->guess.name };
    struct lookup_reply out = { 0 };

    if (dir && fop_lookup(first_child(xl), &fetch->call, &in, &out) >= 0 &&
        S_ISDIR(out.stat.mode)) {
        fetch->guess.gfid = out.stat.gfid;
        note_name(fetch->cache, &in, &out.stat);
    }
    lookup_reply_fini(&out);
}

static int guess_list(struct fetch *fetch, struct fd *fd, struct readdirp_reply *out)
{
    const struct readdirp_args in = { .fd = fd, .size = LISTING_BYTES };

    fd->is_dir = true;
    const int ret = fop_readdirp(first_child(fetch->cache->xl), &fetch->call, &in, out);
    HOLD(&fetch->cache->mutex);
    if (ret >= 0)
        walks_note_listing(&fetch->cache->walks, &fetch->guess.gfid, &fetch->guess.dir,
                           fetch->call.uid, &out->entries);
    return ret;
}

static int guess_fetch(struct fetch *fetch, struct inode *inode)
{
    static const enum fop ops[CACHE_FETCH_KINDS] = {
        [CACHE_FETCH_LISTING] = FOP_READDIRP,
        [CACHE_FETCH_DATA] = FOP_READV,
        [CACHE_FETCH_LINK] = FOP_READLINK,
        [CACHE_FETCH_XATTRS] = FOP_GETXATTR,
    };
    const enum fop op = ops[fetch->guess.kind];
    AUTO(fd) fd = fd_anonymous(inode);
    union fop_args in;
    union fop_reply out;

    if (!fd)
        return -ENOMEM;
    if (op == FOP_READV)
        in.readv = (struct readv_args){ .fd = fd, .size = fetch->guess.size };
    else if (op == FOP_READLINK)
        in.readlink = (struct readlink_args){ .inode = inode, .size = PATH_MAX };
    else
        in.getxattr = (struct getxattr_args){ .inode = inode };
    memset(&out, 0, sizeof(out));
    const int ret = op == FOP_READDIRP
                        ? guess_list(fetch, fd, &out.readdirp)
                        : fop_call(first_child(fetch->cache->xl), &fetch->call, op, &in, &out);
    fop_reply_fini(op, &out);
    return ret;
}

static bool guess_run(struct fetch *fetch)
{
    const struct walk_guess *guess = &fetch->guess;

    if (gfid_is_null(&guess->gfid))
        guess_look_up(fetch);
    AUTO(inode)
    inode = gfid_is_null(&guess->gfid) ? NULL
                                       : inode_get(fetch->cache->xl->graph->inodes, &guess->gfid);
    const uint32_t before = cache_fetches(guess->kind);
    if (!inode)
        return false;
    inode->type = guess->mode & S_IFMT;
    return guess_fetch(fetch, inode) >= 0 && cache_fetches(guess->kind) != before;
}

static void fetch_run(void *arg)
{
    AUTO_FREE struct fetch *fetch = arg;
    struct md_cache *cache = fetch->cache;
    const struct walk_caller *caller = &fetch->guess.caller;

    fetch->call = (struct call){ .uid = caller->uid,
                                 .gid = caller->gid,
                                 .groups = caller->groups,
                                 .group_count = caller->group_count };
    const bool was_fetched = guess_run(fetch);
    HOLD(&cache->mutex);
    walks_note_done(&cache->walks, &fetch->guess, was_fetched);
    cache->fetches--;
    fetches_start_locked(cache);
    fcond_wake_all(&cache->fetched);
}

/* --- operations ------------------------------------------------------------------------------- */

static bool is_of_program(const struct md_cache *cache, const struct call *call)
{
    return call->pid >= 0 && !call->client && !cache->options.pass_through;
}

/* Returns whether the use was listed, but not guessed. */
static bool use_begin(struct md_cache *cache, const struct walk_use *use)
{
    HOLD(&cache->mutex);
    const bool is_unguessed = walks_note_use(&cache->walks, use);
    fetches_start_locked(cache);
    while (walks_is_fetching(&cache->walks, use->kind, use->gfid) &&
           fcond_wait_until(&cache->fetched, &cache->mutex, "read-ahead",
                            use->began_ns + GUESS_WAIT_NS) == 0)
        continue;
    return is_unguessed;
}

static void note_miss(struct md_cache *cache, const struct walk_use *use)
{
    const struct xlator *connection = cache->xl;
    struct cache_policy policy;

    while (connection->child_count > 0)
        connection = first_child(connection);
    cache_policy_of(connection, &policy);
    HOLD(&cache->mutex);
    cache->walks.file_bytes_max = policy.small_file_bytes;
    if (policy.spares_access_times)
        walks_note_miss(&cache->walks, use);
    fetches_start_locked(cache);
}

static int use_run(struct xlator *xl, struct call *call, enum cache_fetch kind, enum fop op,
                   const void *args, void *reply)
{
    const struct walk_use use = { kind, &fop_subject(op, args)->gfid, call, env_now_ns() };
    const bool is_unguessed = is_of_program(xl->state, call) && use_begin(xl->state, &use);
    const uint32_t before = cache_fetches(kind);
    const int ret = fop_call(first_child(xl), call, op, args, reply);

    if (is_unguessed && ret >= 0 && cache_fetches(kind) != before)
        note_miss(xl->state, &use);
    return ret;
}

static int md_readdirp(struct xlator *xl, struct call *call, const struct readdirp_args *in,
                       struct readdirp_reply *out)
{
    struct md_cache *cache = xl->state;
    const int ret = in->offset == 0 ? use_run(xl, call, CACHE_FETCH_LISTING, FOP_READDIRP, in, out)
                                    : fop_readdirp(first_child(xl), call, in, out);

    if (ret <= 0 || !is_of_program(cache, call))
        return ret;
    HOLD(&cache->mutex);
    walks_note_listing(&cache->walks, fd_gfid(in->fd), NULL, call->uid, &out->entries);
    fetches_start_locked(cache);
    return ret;
}

static int md_lookup(struct xlator *xl, struct call *call, const struct lookup_args *in,
                     struct lookup_reply *out)
{
    struct md_cache *cache = xl->state;
    const int ret = fop_lookup(first_child(xl), call, in, out);

    if (ret >= 0 && cache->walks.nameless && S_ISDIR(out->stat.mode) && in->parent && in->name &&
        in->name[0])
        note_name(cache, in, &out->stat);
    return ret;
}

static int md_readv(struct xlator *xl, struct call *call, const struct readv_args *in,
                    struct readv_reply *out)
{
    return in->offset == 0 && !((in->flags | in->fd->flags) & O_DIRECT)
               ? use_run(xl, call, CACHE_FETCH_DATA, FOP_READV, in, out)
               : fop_readv(first_child(xl), call, in, out);
}

static int md_readlink(struct xlator *xl, struct call *call, const struct readlink_args *in,
                       struct readlink_reply *out)
{
    return use_run(xl, call, CACHE_FETCH_LINK, FOP_READLINK, in, out);
}

static int md_getxattr(struct xlator *xl, struct call *call, const struct getxattr_args *in,
                       struct getxattr_reply *out)
{
    return in->name && in->name[0] ? fop_getxattr(first_child(xl), call, in, out)
                                   : use_run(xl, call, CACHE_FETCH_XATTRS, FOP_GETXATTR, in, out);
}

/* --- life ------------------------------------------------------------------------------------- */

static int md_init(struct xlator *xl)
{
    struct md_cache *cache = xl->state;

    cache->xl = xl;
    pthread_mutex_init(&cache->mutex, NULL);
    fcond_init(&cache->fetched);
    walks_init(&cache->walks);
    return 0;
}

static void md_quiesce(struct xlator *xl)
{
    struct md_cache *cache = xl->state;

    HOLD(&cache->mutex);
    cache->is_paused = true;
    while (cache->fetches > 0)
        fcond_wait(&cache->fetched, &cache->mutex, "read-ahead");
    walks_clear(&cache->walks);
    cache->is_paused = false;
}

static void md_fini(struct xlator *xl)
{
    struct md_cache *cache = xl->state;

    assert(cache->fetches == 0);
    walks_clear(&cache->walks);
    pthread_mutex_destroy(&cache->mutex);
}

static void md_dump(struct xlator *xl, struct dump *dump)
{
    struct md_cache *cache = xl->state;

    HOLD(&cache->mutex);
    dump_value(dump, "guesses", "%llu", (unsigned long long)cache->walks.guesses);
    dump_value(dump, "guesses_used", "%llu", (unsigned long long)cache->walks.hits);
}

const struct xlator_type xlator_performance_md_cache = {
    .name = "performance/md-cache",
    .aliases = { "performance/stat-prefetch" },
    .state_size = sizeof(struct md_cache),
    .options = md_cache_options,
    .children_min = 1,
    .children_max = 1,
    .init = md_init,
    .quiesce = md_quiesce,
    .stop = md_quiesce,
    .fini = md_fini,
    .dump = md_dump,
    .bypass = bypass_always,
    .fops = { .lookup = md_lookup,
              .readdirp = md_readdirp,
              .readv = md_readv,
              .readlink = md_readlink,
              .getxattr = md_getxattr },
};
