/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/index: remembers on disk which files have pending changes, so that heal need not search
 * (spec/disk.md 3.5).
 * Promises: before an xattrop makes a watched value non-zero, the file's gfid is linked in the
 *           index; after all watched values became zero, it is not. A crash between leaves an entry
 *           too many, never one too few. The index can be listed and cleaned through virtual
 *           directories.
 * Keeps:    indices/xattrop, indices/dirty, indices/entry-changes below index-base. In memory, whom
 *           the pending entries blame (blames.h), and the changed names of each directory
 *           that has marks (names/records.h).
 *           Also the marks of covered names (covers.h).
 * Locks:    an inode's fmutex (in its slot) around each xattrop, so that marks are seen in the
 *           order in which they were stored. */
#include "xlators/features/index/index.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "core/env_fs.h"
#include "fop/keys.h"

/* --- what others ask ------------------------------------------------------------------------- */
struct counting {
    struct kind *kind;
    int64_t count;
};

static void count_links(void *arg)
{
    struct counting *counting = arg;
    counting->count = kind_count(counting->kind);
}

/* backlog_of NULL: files in use count too. */
static int64_t count_get(struct kind *kind, struct xlator *backlog_of)
{
    struct counting counting = { .kind = kind };
    if (!kind_may_have_links(kind))
        return 0;
    if (backlog_of)
        return backlog_count(backlog_of);
    hop(pool_default(), count_links, &counting);
    return counting.count;
}

static int put_count(struct kind *kind, struct xlator *backlog_of, const char *key,
                     struct dict *dict)
{
    const int64_t count = count_get(kind, backlog_of);
    return count < 0 ? (int)count : dict_set_int(dict, key, count);
}

static int index_ask(struct xlator *xl, const char *what, const json_t *request, json_t *answer)
{
    struct index *index = xl->state;

    if (strcmp(what, "pending-count") != 0)
        return leaving_ask(xl, what, request, answer);
    const int64_t count = count_get(&index->kinds[KIND_PENDING], xl);
    if (count < 0)
        return (int)count;
    return json_object_set_new(answer, "count", json_integer(count)) < 0 ? -ENOMEM : 0;
}

static struct kind *kind_of_key(struct index *index, const char *key, bool *ret_is_count)
{
    for (int i = 0; key && i < KINDS; i++) {
        struct kind *kind = &index->kinds[i];
        *ret_is_count = kind->count_key && strcmp(key, kind->count_key) == 0;
        if (*ret_is_count || strcmp(key, kind->gfid_key) == 0)
            return kind;
    }
    return NULL;
}

static int pending_except(struct index *index, const struct dict *xdata, struct dict **ret_dict)
{
    if (index->kinds[KIND_PENDING].is_searching || index->kinds[KIND_DIRTY].is_searching)
        return -EINPROGRESS;
    AUTO(dict) dict = dict_new();
    const int ret = dict ? blames_list(&index->blames,
                                       dict_get_str(xdata, PENDING_EXCEPT_KEY) ?: "", dict)
                         : -ENOMEM;

    if (ret == 0)
        *ret_dict = TAKE(dict);
    return ret;
}

static int index_getxattr(struct xlator *xl, struct call *call, const struct getxattr_args *in,
                          struct getxattr_reply *out)
{
    struct index *index = xl->state;
    bool is_count;
    struct kind *kind = kind_of_key(index, in->name, &is_count);

    if (in->name && strcmp(in->name, INDEXES_NEW_KEY) == 0)
        return (out->dict = dict_new()) ? 0 : -ENOMEM;
    if (in->name && strcmp(in->name, PENDING_EXCEPT_KEY) == 0)
        return pending_except(index, in->xdata, &out->dict);
    if (in->name && strcmp(in->name, UNSYNCED_BLOCKS_KEY) == 0)
        return unsynced_blocks_get(xl, in->xdata, &out->dict);
    if (!kind)
        return fop_getxattr(first_child(xl), call, in, out);
    out->dict = dict_new();
    if (!out->dict)
        return -ENOMEM;
    if (is_count)
        return put_count(kind, kind == &index->kinds[KIND_PENDING] ? xl : NULL, in->name,
                         out->dict);
    int ret = dict_set_bytes(out->dict, in->name, &kind->gfid, sizeof(kind->gfid));
    return ret < 0 ? ret : (int)sizeof(kind->gfid);
}

/* Also beside an ENOENT; without it heal merely looks once more. */
static void reply_link_count(struct xlator *xl, const struct dict *request, struct dict **xdata)
{
    bool is_count;
    struct kind *kind = kind_of_key(xl->state, dict_get_str(request, "link-count"), &is_count);

    if (kind && is_count && (*xdata || (*xdata = dict_new())))
        (void)put_count(kind, NULL, "link-count", *xdata);
}

static int index_lookup(struct xlator *xl, struct call *call, const struct lookup_args *in,
                        struct lookup_reply *out)
{
    const struct view view = view_of(xl, in->name && in->name[0] ? in->parent : in->inode);

    if (view.kind)
        return view_lookup(xl, &view, in, out);
    int ret = fop_lookup(first_child(xl), call, in, out);
    reply_link_count(xl, in->xdata, &out->xdata);
    return ret;
}

static int index_fstat(struct xlator *xl, struct call *call, const struct fstat_args *in,
                       struct fstat_reply *out)
{
    int ret = fop_fstat(first_child(xl), call, in, out);

    reply_link_count(xl, in->xdata, &out->xdata);
    return ret;
}

/* --- life ------------------------------------------------------------------------------------ */
static int open_base(struct xlator *xl)
{
    struct index *index = xl->state;
    int ret = env_mkdirat(AT_FDCWD, index->base_path, 0600);

    if (ret < 0 && ret != -EEXIST) {
        log_error(xl, ret, "cannot create index-base %s", index->base_path);
        return ret;
    }
    index->base_dir = env_openat(AT_FDCWD, index->base_path,
                                 O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
    if (index->base_dir < 0)
        log_error(xl, index->base_dir, "cannot open index-base %s", index->base_path);
    return MIN(index->base_dir, 0);
}

static const struct kind kinds[KINDS] = {
    [KIND_PENDING] = { .folder = "xattrop",
                       .gfid_key = "glusterfs.xattrop_index_gfid",
                       .count_key = "glusterfs.xattrop_index_count" },
    [KIND_DIRTY] = { .folder = "dirty",
                     .gfid_key = "glusterfs.xattrop_dirty_gfid",
                     .count_key = "glusterfs.xattrop_dirty_count" },
    [KIND_CHANGES] = { .folder = "entry-changes",
                       .gfid_key = "glusterfs.xattrop_entry_changes_gfid" },
};

static int index_init(struct xlator *xl)
{
    struct index *index = xl->state;

    memcpy(index->kinds, kinds, sizeof(kinds));
    pthread_mutex_init(&index->post_ops.mutex, NULL);
    pthread_mutex_init(&index->leaving_mutex, NULL);
    pthread_mutex_init(&index->keeper.mutex, NULL);
    fcond_init(&index->keeper.changed);
    blames_init(&index->blames);
    records_init(&index->names);
    covers_init(&index->covers);
    index->base_dir = index->covered.dir = -1;
    for (int i = 0; i < KINDS; i++)
        index->kinds[i].dir = -1;
    return 0;
}

static bool shares_journal(const struct index *index)
{
    struct stat own, brick;

    return strstr(index->base_path, "/.glusterfs/indices") &&
           env_commits_in_order(index->base_dir) && env_fstat(index->base_dir, &own) == 0 &&
           env_fstatat(index->base_dir, "../..", &brick, 0) == 0 && own.st_dev == brick.st_dev;
}

struct opening {
    struct xlator *xl;
    int ret;
};

static void open_kinds(void *arg)
{
    struct opening *opening = arg;
    struct index *index = opening->xl->state;

    opening->ret = open_base(opening->xl);
    for (int i = 0; i < KINDS && opening->ret == 0; i++)
        opening->ret = kind_open(opening->xl, index->base_dir, &index->kinds[i]);
    if (opening->ret == 0)
        opening->ret = index_load_names(opening->xl);
    if (opening->ret < 0)
        return;
    index->shares_journal = shares_journal(index);
    covers_recover(opening->xl);
    index_note_reboot(opening->xl);
}

/* Not in init: storage/posix makes .glusterfs, in which index-base lies, in its own init and may
 * not have done so yet. */
static int index_start(struct xlator *xl)
{
    struct opening opening = { .xl = xl };
    hop(pool_default(), open_kinds, &opening);
    return opening.ret < 0 ? opening.ret : keeper_start(xl);
}

static void index_stop(struct xlator *xl)
{
    keeper_stop(xl);
    covers_stop(xl);
}

static void index_fini(struct xlator *xl)
{
    struct index *index = xl->state;

    covers_fini(xl);
    index_save_names(xl);
    records_fini(&index->names);
    for (int i = 0; i < KINDS; i++) {
        if (index->kinds[i].dir < 0)
            continue;
        env_close(index->kinds[i].dir);
        pthread_mutex_destroy(&index->kinds[i].mutex);
    }
    if (index->base_dir >= 0)
        env_close(index->base_dir);
    pthread_mutex_destroy(&index->post_ops.mutex);
    pthread_mutex_destroy(&index->keeper.mutex);
    blames_fini(&index->blames);
    leaving_fini(index);
}

static const struct option index_options[] = {
    OPTION_PATH(struct index, base_path, "index-base", .flags = OPTION_REQUIRED,
                .help = "Where the index directories are: <brick>/.glusterfs/indices."),
    OPTION_STR(struct index, watch64, "xattrop64-watchlist",
               .help = "Prefixes of keys of 64-bit counters."),
    OPTION_STR(struct index, watch_dirty, "xattrop-dirty-watchlist",
               .help = "Prefixes of keys that mark a change in progress."),
    OPTION_STR(struct index, watch_pending, "xattrop-pending-watchlist",
               .help = "Prefixes of keys that blame another brick."),
    OPTION_END,
};

const struct xlator_type xlator_features_index = {
    .name = "features/index",
    .state_size = sizeof(struct index),
    .options = index_options,
    .children_min = 1,
    .children_max = 1,
    .init = index_init,
    .start = index_start,
    .stop = index_stop,
    .fini = index_fini,
    .ask = index_ask,
    .dump = covers_dump,
    .forget = index_forget,
    .fops = {
        .xattrop = index_xattrop,
        .fxattrop = index_fxattrop,
        .create = index_create,
        .mkdir = index_mkdir,
        .mknod = index_mknod,
        .symlink = index_symlink,
        .link = index_link,
        .rename = index_rename,
        .setattr = index_setattr,
        .fsetattr = index_fsetattr,
        .getxattr = index_getxattr,
        .lookup = index_lookup,
        .opendir = index_opendir,
        .readdir = index_readdir,
        .unlink = index_unlink,
        .rmdir = index_rmdir,
        .fstat = index_fstat,
        .lk = leaving_lk,
        .ipc = index_ipc,
    },
};
