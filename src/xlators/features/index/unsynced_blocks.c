/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* UNSYNCED_BLOCKS_KEY (fop/keys.def). The sync of the file system covers a sharded file's data. A
 * block with a dirty mark needs the client's fsync too, which makes its copies agree. */
#include <errno.h>
#include <stdlib.h>

#include "brick/dir_reader.h"
#include "core/env.h"
#include "core/env_clone.h"
#include "fop/block_numbers.h"
#include "fop/journal.h"
#include "xlators/features/index/index.h"

enum {
    ENTRIES_MAX = 16384
};

struct search {
    struct xlator *xl;
    gfid_t file;
    struct block_numbers *found;
    gfid_t *marked; /* has room for ENTRIES_MAX */
    size_t count;
    int ret;
};

/* -ENODATA: it may be a block whose name is not recorded. */
static int check_nameless(struct xlator *xl, struct inode *inode)
{
    struct stat_reply out = { 0 };
    int ret = fop_stat(first_child(xl), &(struct call){ .pid = PID_SELF_HEAL },
                       &(struct stat_args){ .inode = inode }, &out);

    if (ret >= 0 && S_ISREG(out.stat.mode) && out.stat.nlink > 0)
        ret = -ENODATA;
    stat_reply_fini(&out);
    return ret;
}

static int names_add(const struct search *search, const struct dict_value *names)
{
    struct reader r = reader_of((void *)names->data, names->bytes);
    const char *name;
    gfid_t parent;
    int ret = 0;

    while (ret == 0 && reader_gfid(&r, &parent) == 0 && reader_name(&r, &name) == 0)
        ret = block_numbers_add(search->found, &search->file, 1, name);
    return ret;
}

static int entry_visit(const struct search *search, const gfid_t *gfid)
{
    AUTO(inode) inode = inode_get(search->xl->graph->inodes, gfid);
    struct getxattr_reply out = { 0 };

    if (!inode)
        return -ENOMEM;
    int ret = fop_getxattr(first_child(search->xl), &(struct call){ .pid = PID_SELF_HEAL },
                           &(struct getxattr_args){ .inode = inode, .name = NAMES_XATTR }, &out);
    const struct dict_value *names = dict_get(out.dict, NAMES_XATTR);
    if (ret >= 0)
        ret = names && names->bytes ? names_add(search, names) : check_nameless(search->xl, inode);
    getxattr_reply_fini(&out);
    return ret == -ENOENT || ret == -ESTALE ? 0 : MIN(ret, 0);
}

static void marks_list(void *arg)
{
    struct search *search = arg;
    struct index *index = search->xl->state;
    struct kind *kind = &index->kinds[index->watch_dirty ? KIND_DIRTY : KIND_PENDING];
    AUTO_FD dir = env_openat(kind->dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    struct dir_reader reader = { .fd = dir };
    const struct dirent64 *entry;

    while (search->count < ENTRIES_MAX && (entry = dir_reader_next(&reader)))
        search->count += gfid_parse(entry->d_name, &search->marked[search->count]) == 0;
    search->ret = search->count == ENTRIES_MAX ? -E2BIG : reader.error;
}

static void sync_unreliably(void *arg)
{
    struct search *search = arg;

    search->ret = env_syncfs(((struct index *)search->xl->state)->base_dir);
}

int unsynced_blocks_get(struct xlator *xl, const struct dict *xdata, struct dict **ret_dict)
{
    BLOCK_NUMBERS found = { 0 };
    AUTO_FREE gfid_t *marked = malloc(ENTRIES_MAX * sizeof(*marked));
    struct search search = { .xl = xl, .found = &found, .marked = marked };
    struct ipc_reply synced = { 0 };

    if (!marked)
        return -ENOMEM;
    if (dict_get_gfid(xdata, UNSYNCED_BLOCKS_KEY, &search.file) < 0)
        return -EINVAL;
    search.ret = fop_ipc(first_child(xl), &(struct call){ .pid = PID_SELF_HEAL },
                         &(struct ipc_args){ .op = SYNC_ALL }, &synced);
    ipc_reply_fini(&synced);
    /* Where changes leave marks, the client's fsync reports the errors that this may hide. */
    if (search.ret == -EOPNOTSUPP && dict_get(xdata, LEAVES_MARKS_KEY))
        hop(pool_data(), sync_unreliably, &search);
    if (search.ret >= 0)
        hop(pool_default(), marks_list, &search);
    for (size_t i = 0; i < search.count && search.ret >= 0; i++)
        search.ret = entry_visit(&search, &marked[i]);
    if (search.ret < 0)
        return search.ret;
    *ret_dict = dict_new();
    return *ret_dict ? block_numbers_put(&found, *ret_dict, UNSYNCED_BLOCKS_KEY) : -ENOMEM;
}
