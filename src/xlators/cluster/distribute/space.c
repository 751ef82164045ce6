/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Free space: STATFS, and keeping new files off full subvolumes. */
#include "xlators/cluster/distribute/distribute.h"

#define SPACE_MAX_AGE_NS NS_PER_S

static void space_store(struct dht *dht, struct subvol *subvol, const struct fsstat *space)
{
    HOLD(&dht->mutex);
    subvol->space = *space;
    if (!space->frsize)
        subvol->space.frsize = space->bsize;
    subvol->space_ns = MAX(env_now_ns(), 1u);
}

static bool is_outdated(const struct subvol *subvol, uint64_t max_age_ns)
{
    uint64_t read_ns = subvol->space_ns;

    return subvol_is_up(subvol) && (!read_ns || env_now_ns() - read_ns >= max_age_ns);
}

/* After a failure the previous figures stay in use. */
static void refresh(struct dht *dht, struct subvol *const *subvols, uint32_t count,
                    uint64_t max_age_ns)
{
    bool is_needed = false;

    for (uint32_t i = 0; i < count; i++)
        is_needed |= is_outdated(subvols[i], max_age_ns);
    if (!is_needed)
        return;
    struct call admin = dht_admin();
    AUTO(inode) root = inode_get(dht->xl->graph->inodes, &gfid_root);
    AUTO(fanout) fan = fanout_new(&admin, count);
    const struct statfs_args args = { .inode = root };
    if (!root || !fan)
        return;
    for (uint32_t i = 0; i < count; i++)
        if (is_outdated(subvols[i], max_age_ns))
            fop_statfs_start(fan, i, subvols[i]->xl, &args);
    fanout_wait(fan);
    for (uint32_t i = 0; i < count; i++)
        if (fan->leg[i].ret >= 0)
            space_store(dht, subvols[i], &fan->leg[i].reply.statfs.statfs);
}

void dht_spaces_refresh(struct dht *dht, uint64_t max_age_ns)
{
    refresh(dht, dht->subvol, dht->count, max_age_ns);
}

struct fsstat dht_space(struct dht *dht, struct subvol *subvol)
{
    HOLD(&dht->mutex);
    return subvol->space;
}

bool dht_has_space(struct dht *dht, struct subvol *subvol, uint64_t bytes)
{
    refresh(dht, &subvol, 1, SPACE_MAX_AGE_NS);
    HOLD(&dht->mutex);
    const struct fsstat *space = &subvol->space;
    uint64_t reserve = dht->min_free_disk.bytes;

    if (space->blocks == 0)
        return true; /* the size is not known */
    if (dht->min_free_disk.is_percent)
        reserve = (uint64_t)((double)(space->blocks * space->frsize) * dht->min_free_disk.percent /
                             100);
    return space->bavail * space->frsize >= reserve + bytes &&
           (double)space->ffree * 100 >= (double)space->files * dht->min_free_inodes;
}

double dht_min_free_share(struct dht *dht, struct subvol *subvol)
{
    HOLD(&dht->mutex);
    const uint64_t size = subvol->space.blocks * subvol->space.frsize;

    if (dht->min_free_disk.is_percent)
        return dht->min_free_disk.percent / 100;
    return size ? (double)dht->min_free_disk.bytes / (double)size : 0;
}

static bool takes_files(const struct subvol *subvol, const struct layout *layout)
{
    return !subvol->is_leaving && subvol_is_up(subvol) &&
           layout->range[subvol->index].state == RANGE_SET;
}

static uint64_t free_bytes(struct dht *dht, struct subvol *subvol)
{
    struct fsstat space = dht_space(dht, subvol);

    return space.files && !space.ffree ? 0 : space.bavail * space.frsize;
}

struct subvol *dht_place(struct dht *dht, const struct layout *layout, struct subvol *hashed,
                         uint64_t bytes)
{
    struct subvol *best = hashed;
    bool best_has_space = false;

    if (!hashed->is_leaving && dht_has_space(dht, hashed, bytes))
        return hashed;
    dht_spaces_refresh(dht, SPACE_MAX_AGE_NS);
    /* Among full subvolumes a linkto file pays only for clearly more space. */
    uint64_t most = hashed->is_leaving ? 0 : 2 * free_bytes(dht, hashed);
    for (uint32_t i = 0; i < dht->count; i++) {
        struct subvol *subvol = dht->subvol[i];
        if (!takes_files(subvol, layout))
            continue;
        bool has_space = dht_has_space(dht, subvol, bytes);
        if (has_space == best_has_space ? free_bytes(dht, subvol) > most : has_space) {
            best = subvol;
            best_has_space = has_space;
            most = free_bytes(dht, subvol);
        }
    }
    return best;
}

struct subvol *dht_roomiest(struct dht *dht, const struct layout *layout, const bool *is_left_out,
                            uint64_t bytes)
{
    struct subvol *best = NULL;

    dht_spaces_refresh(dht, SPACE_MAX_AGE_NS);
    for (uint32_t i = 0; i < dht->count; i++) {
        struct subvol *subvol = dht->subvol[i];
        if (is_left_out[i] || !takes_files(subvol, layout) || free_bytes(dht, subvol) < bytes)
            continue;
        best = subvol;
        bytes = free_bytes(dht, subvol);
    }
    return best;
}

static void space_add(struct fsstat *sum, const struct fsstat *one)
{
    uint64_t unit = MAX(sum->frsize, 1u);

    sum->blocks += one->blocks * one->frsize / unit;
    sum->bfree += one->bfree * one->frsize / unit;
    sum->bavail += one->bavail * one->frsize / unit;
    sum->files += one->files;
    sum->ffree += one->ffree;
    sum->favail += one->favail;
    sum->namemax = MIN(sum->namemax, one->namemax);
}

/* Bricks that share a file system each report their share of it. */
int dht_statfs(struct xlator *xl, struct call *call, const struct statfs_args *in,
               struct statfs_reply *out)
{
    struct dht *dht = xl->state;
    AUTO(inode) root = inode_get(xl->graph->inodes, &gfid_root);
    const struct statfs_args args = { .inode = root, .xdata = in->xdata };
    AUTO(fanout) fan = root ? dht_broadcast(dht, call, FOP_STATFS, &args) : NULL;
    uint32_t replies = 0;

    if (!fan)
        return -ENOMEM;
    for (uint32_t i = 0; i < dht->count; i++) {
        if (fan->leg[i].ret < 0)
            continue;
        space_store(dht, dht->subvol[i], &fan->leg[i].reply.statfs.statfs);
        struct fsstat space = dht_space(dht, dht->subvol[i]);
        if (replies++ == 0)
            out->statfs = space;
        else
            space_add(&out->statfs, &space);
    }
    return replies ? 0 : fan->leg[0].ret;
}
