/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a brick of a dispersed volume checks before it serves.
 *
 * A copy of a running brick can have a fragment with one version's data and another's number, which
 * would decode to wrong bytes. So a copy starts only after an administrator has accepted it, and
 * self-heal then compares the versions of all its files. */
#include <dirent.h>
#include <errno.h>
#include <xxhash.h>

#include "brick/mount_id.h"
#include "brick/undo_dir.h"
#include "core/env.h"
#include "core/guards.h"
#include "fop/cluster_keys.h"
#include "xlators/features/undo/undo.h"

enum {
    DENTS_BYTES = 4096
};

struct opening {
    struct undo *undo;
    bool is_new; /* the directory */
    alignas(struct dirent64) char dents[DENTS_BYTES];
    ssize_t ret;
};

static void open_work(void *arg)
{
    struct opening *opening = arg;
    struct undo *undo = opening->undo;

    const int ret = env_mkdirat(AT_FDCWD, undo->path, 0700);
    opening->is_new = ret == 0;
    if (ret == 0 || ret == -EEXIST)
        undo->dir = env_openat(AT_FDCWD, undo->path,
                               O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
    opening->ret = ret == 0 || ret == -EEXIST ? undo->dir : ret;
}

/* Fails like undo_home_check. */
static void check_home_work(void *arg)
{
    struct opening *opening = arg;
    struct undo *undo = opening->undo;
    struct {
        gfid_t boot;
        struct undo_home home;
    } now = { 0 };

    opening->ret = undo_home_check(undo->dir, &now.home);
    if (boot_id_get(&now.boot) < 0)
        gfid_generate(&now.boot); /* every start then counts as a reboot */
    undo->boots[0] = XXH3_64bits_withSeed(&now, sizeof(now), brick_mount_id(undo->dir));
    if (opening->ret == 0)
        opening->ret = snapshot_read_boots(undo);
}

static void store_home_work(void *arg)
{
    struct opening *opening = arg;

    opening->ret = undo_home_store(opening->undo->dir);
    if (opening->ret == 0)
        check_home_work(opening);
}

static int request_deep_heal(struct xlator *xl)
{
    const uint64_t deep[2] = { DIRTY_DEEP, 0 };
    AUTO(inode) root = inode_get(xl->graph->inodes, &gfid_root);
    AUTO(dict) dict = NULL;
    AUTO(dict) xdata = dict_new();

    if (!root || !xdata || dict_set_int(xdata, DURABLE_KEY, 1) < 0 ||
        words_put(&dict, FRAGMENT_DIRTY_XATTR, deep, sizeof(deep)) < 0)
        return -ENOMEM;
    return fragment_run(&(struct fragment){ .xl = xl }, FOP_XATTROP,
                        &(struct xattrop_args){ root, XATTROP_ADD_64, dict, xdata });
}

static int check_home(struct xlator *xl, struct opening *opening)
{
    hop(pool_default(), check_home_work, opening);
    if (opening->ret == -EXDEV) {
        guards_count(GUARD_BRICK_OUTDATED);
        log_error(xl, 0,
                  "this brick is a copy: if the original was stopped while it was copied, run "
                  "'gluster volume heal VOLUME accept-brick BRICK'; otherwise empty the brick, and "
                  "self-heal rebuilds it");
    }
    if (opening->ret != -ENODATA)
        return (int)opening->ret;
    const int ret = opening->is_new ? 0 : request_deep_heal(xl);
    if (ret >= 0)
        hop(pool_default(), store_home_work, opening);
    return ret < 0 ? ret : (int)opening->ret;
}

/* A file may be deleted after its writer has died. */
static void drop_if_orphaned(struct xlator *xl, const char *name)
{
    const struct undo_request query = { .step = UNDO_QUERY };
    struct undo_report report;
    gfid_t gfid;

    AUTO(inode) inode = gfid_parse(name, &gfid) == 0 ? inode_get(xl->graph->inodes, &gfid) : NULL;
    if (inode)
        (void)checkpoint_step(xl, inode, &query, false,
                              &report); /* a log that stays does no harm */
}

static void list_work(void *arg)
{
    struct opening *opening = arg;

    opening->ret = env_getdents(opening->undo->dir, opening->dents, sizeof(opening->dents));
}

int undo_start(struct xlator *xl)
{
    struct opening opening = { .undo = xl->state };

    hop(pool_default(), open_work, &opening);
    const int ret = opening.ret < 0 ? (int)opening.ret : check_home(xl, &opening);
    if (ret < 0) {
        if (ret != -EXDEV)
            log_error(xl, ret, "cannot use the undo directory %s", opening.undo->path);
        return ret;
    }
    do {
        hop(pool_default(), list_work, &opening);
        for (ssize_t at = 0; at < opening.ret;) {
            const struct dirent64 *entry = (const void *)(opening.dents + at);
            at += entry->d_reclen;
            drop_if_orphaned(xl, entry->d_name);
        }
    } while (opening.ret > 0);
    return 0;
}
