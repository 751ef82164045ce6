/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Resolves a split-brain on an administrator's request: by `volume heal`, or through a mount. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/env.h"
#include "fop/quarantine.h"
#include "xlators/cluster/replicate/heal/heal_job.h"
#include "xlators/cluster/replicate/heal/heal_witnesses.h"

enum {
    BUSY_WAIT_S = 10,
    POLL_MS = 50
};

int heal_run_patiently(struct heal *heal)
{
    uint64_t until_ns = env_now_ns() + BUSY_WAIT_S * NS_PER_S;
    int ret;

    while ((ret = heal_run(heal)) == -EAGAIN && env_now_ns() < until_ns)
        env_sleep(POLL_MS * NS_PER_MS);
    return ret;
}

int heal_keep_losers(struct heal *heal, unsigned winner)
{
    if (!S_ISREG(heal_stat(heal, winner)->mode))
        return 0;
    AUTO(dict) xdata = dict_new();
    int ret = xdata ? dict_set_int(xdata, QUARANTINE_KEY, 1) : -ENOMEM;
    brick_set losers = heal->present & heal->mortar & ~replica_job(heal)->arbiter &
                       ~BRICK_BIT(winner);

    if (ret < 0)
        return ret;
    return heal_send(heal, losers, FOP_FSYNC, fsync, .fd = heal->fd, .xdata = xdata);
}

/* Returns 1 if a disk has changed a current copy, and the chosen one is now the only source. */
static int dispute_resolve(struct heal *heal)
{
    const unsigned winner = replica_job(heal)->favorite;
    HEAL_LOCK whole = { .heal = heal };

    if (replica_job(heal)->policy != POLICY_BRICK || !S_ISREG(heal_first_stat(heal)->mode))
        return 0;
    const int ret = heal_witnesses_contradict(heal, winner, &whole);
    if (ret <= 0)
        return ret;
    return heal_keep_losers(heal, winner) ?: heal_prefer(heal, MARK_DATA, winner) ?: 1;
}

static int inode_resolve(const struct heal *root, const gfid_t *gfid, bool was_name_split)
{
    AUTO(heal) heal = NULL;
    int ret = heal_fork(root, gfid, &heal);

    if (ret == 0)
        ret = heal_inspect_all(heal);
    if (ret < 0)
        return ret == -ENOENT && heal->present ? -EALREADY : ret;
    ret = was_name_split || heal_is_split(heal) ? 1 : dispute_resolve(heal);
    if (ret < 0)
        return ret;
    if (ret == 0) {
        replica_job(heal)->policy = POLICY_NONE;
        return heal_check_names(heal, 0, NULL, 0) < 0 ? -EISDIR : -EALREADY;
    }
    replica_job(heal)
        ->skips_names = true; /* the choice is for this inode, not for what it contains */
    ret = heal_run_patiently(heal);
    return MIN(ret, 0);
}

/* Returns 1 if the name meant different files on different bricks. */
static int name_resolve(const struct heal *root, const gfid_t *parent, const char *name)
{
    AUTO(heal) dir = NULL;
    int ret = heal_fork(root, parent, &dir);

    if (ret == 0)
        ret = heal_inspect_all(dir);
    if (ret < 0)
        return ret;
    replica_job(dir)->policy = POLICY_NONE;
    if (heal_check_name(dir, name, heal_name_sources(dir)) != -EIO)
        return 0;
    replica_job(dir)->policy = replica_job(root)->policy;
    return heal_one_name(dir, name);
}

int heal_resolve_file(struct heal *root, const char *file)
{
    static const char prefix[] = "gfid:";
    const char *slash = strrchr(file, '/'), *name = slash ? slash + 1 : file;
    gfid_t gfid;

    if (root->up != root->settings.all)
        return -ENOTCONN;
    if (strncmp(file, prefix, strlen(prefix)) == 0)
        return gfid_parse(file + strlen(prefix), &gfid) < 0 ? -ENOENT
                                                            : inode_resolve(root, &gfid, false);
    int ret = heal_walk(root, 0, file, (size_t)(name - file), &gfid);
    int was_split = ret < 0 || !*name ? ret : name_resolve(root, &gfid, name);
    if (was_split < 0)
        return was_split;
    if (*name)
        ret = heal_find(root, 0, &gfid, name, &gfid);
    if (was_split)
        healer_wake(root->healer); /* for the directory's changelog */
    return ret < 0 ? ret : inode_resolve(root, &gfid, was_split);
}

/* --- virtual xattrs --------------------------------------------------------------------------- */

static void status_print(const struct heal *heal, FILE *out)
{
    if (!heal_is_split(heal)) {
        fputs(NO_SPLIT_BRAIN_TEXT, out);
        return;
    }
    bool of_data = S_ISREG(heal_stat(heal, 0)->mode) && !heal_sources(heal, MARK_DATA);
    fprintf(out,
            "data-split-brain:%s    metadata-split-brain:%s    Choices:", of_data ? "yes" : "no",
            heal_sources(heal, MARK_METADATA) ? "no" : "yes");
    for_each_brick(i, heal->present)
        fprintf(out, "%s%s", i ? "," : "", heal->xl->children[i]->name);
}

int heal_get_status(struct healer *healer, struct inode *inode, struct dict **ret_dict)
{
    AUTO(heal) heal = NULL;
    AUTO_FREE char *text = NULL;
    size_t bytes = 0;
    int ret = heal_new(healer, &inode->gfid, &heal);

    if (ret == 0)
        ret = heal_inspect(heal, NULL);
    if (ret < 0)
        return ret;
    FILE *out = open_memstream(&text, &bytes);
    if (!out)
        return -ENOMEM;
    status_print(heal, out);
    *ret_dict = fclose(out) == 0 ? dict_new() : NULL;
    ret = *ret_dict ? dict_set_bytes(*ret_dict, HEAL_STATUS_KEY, text, (uint32_t)bytes) : -ENOMEM;
    return ret < 0 ? ret : (int)bytes;
}

int heal_check_split(struct healer *healer, struct inode *inode)
{
    AUTO(heal) heal = NULL;
    int ret = heal_new(healer, &inode->gfid, &heal);

    if (ret == 0)
        ret = heal_inspect(heal, NULL);
    return ret < 0 ? ret : heal_is_split(heal) ? 0 : -EINVAL;
}

int heal_finalize(struct healer *healer, const struct call *call, struct inode *inode,
                  const char *child)
{
    AUTO(heal) root = NULL;
    int ret = call->uid == 0 ? heal_new(healer, &gfid_root, &root) : -EPERM;
    if (ret < 0)
        return ret;

    for_each_brick(i, root->settings.all) {
        if (!child || strcmp(child, root->xl->children[i]->name) != 0)
            continue;
        replica_job(root)->policy = POLICY_BRICK;
        replica_job(root)->favorite = i;
        ret = inode_resolve(root, &inode->gfid, false);
        return ret == -EALREADY ? -EINVAL : ret;
    }
    return -EINVAL;
}
