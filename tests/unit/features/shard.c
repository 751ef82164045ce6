/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/shard: what an fsync reports when its blocks fail in different ways. */
#include "fixture.h"

#include <endian.h>
#include <fcntl.h>

#include "fop/fop_codec.h"
#include "fop/shard_names.h"

extern const struct xlator_type xlator_features_shard;

enum {
    BLOCK_BYTES = 4 << 20,
    BLOCKS = 3,
    BASE = 100, /* its gfid; those of its blocks follow */
};

static int sync_errors[BLOCKS]; /* each is reported once */

static void layout_put(struct dict **xdata)
{
    const uint64_t block = htobe64(BLOCK_BYTES), size[4] = { htobe64(BLOCKS * BLOCK_BYTES) };

    *xdata = dict_new();
    check_equal(dict_set_bytes(*xdata, SHARD_BLOCK_SIZE_KEY, &block, sizeof(block)), 0);
    check_equal(dict_set_bytes(*xdata, SHARD_FILE_SIZE_KEY, size, sizeof(size)), 0);
}

static int look_up(const struct lookup_args *in, struct lookup_reply *out)
{
    const char *number = in->name ? strrchr(in->name, '.') : NULL;
    const gfid_t base = gfid_of(BASE);

    out->stat = (struct iatt){ .gfid = base, .mode = S_IFREG | 0644, .nlink = 1 };
    if (number && number != in->name)
        out->stat.gfid = gfid_of(BASE + (uint32_t)(number[1] - '0'));
    else if (number || !gfid_equal(&in->inode->gfid, &base))
        return -ENOENT;
    return 0;
}

static int answer(struct fixture *fx, struct call *call, enum fop op, const void *args, void *reply)
{
    const union fop_args *in = args;
    union fop_reply *out = reply;
    gfid_t blocks_dir;

    (void)fx, (void)call;
    check_equal(gfid_parse(SHARD_DIR_GFID, &blocks_dir), 0);
    if (op == FOP_LOOKUP &&
        ((in->lookup.name && strcmp(in->lookup.name, ".shard") == 0) ||
         (in->lookup.inode && gfid_equal(&in->lookup.inode->gfid, &blocks_dir)))) {
        out->lookup.stat = (struct iatt){ .gfid = blocks_dir, .mode = S_IFDIR | 0755, .nlink = 2 };
        return 0;
    }
    if (op == FOP_LOOKUP || op == FOP_STAT || op == FOP_FSTAT)
        layout_put(fop_reply_xdata(op, reply));
    if (op == FOP_LOOKUP)
        return look_up(&in->lookup, &out->lookup);
    if (op == FOP_XATTROP)
        layout_put(&out->xattrop.dict);
    if (op == FOP_WRITEV)
        return (int)in->writev.payload.bytes;
    for (uint32_t i = 0; op == FOP_FSYNC && i < BLOCKS; i++) {
        const gfid_t block = gfid_of(BASE + i);
        const int error = sync_errors[i];
        if (gfid_equal(fd_gfid(in->fsync.fd), &block)) {
            sync_errors[i] = 0;
            return error;
        }
    }
    return 0;
}

static void block_write(struct fixture *fx, struct fd *fd, uint64_t index)
{
    struct writev_args in = { .fd = fd, .offset = index * BLOCK_BYTES };
    struct writev_reply out = { 0 };
    char byte = 'x';

    payload_add_borrowed(&in.payload, &byte, 1);
    check_equal(fop_writev(fx->top, &(struct call){ 0 }, &in, &out), 1);
    writev_reply_fini(&out);
}

static int file_sync(struct fixture *fx, struct fd *fd)
{
    struct fsync_reply out = { 0 };
    const int ret = fop_fsync(fx->top, &(struct call){ 0 }, &(struct fsync_args){ .fd = fd }, &out);

    fsync_reply_fini(&out);
    return ret;
}

static void check_loss_is_reported(struct fixture *fx, unsigned refused, unsigned lost)
{
    AUTO(inode) inode = fixture_inode(fx, BASE);
    AUTO(fd) fd = fd_new(inode, O_RDWR, 1);
    struct lookup_reply found = { 0 };

    inode->type = S_IFREG;
    check_equal(fop_lookup(fx->top, &(struct call){ 0 },
                           &(struct lookup_args){ .inode = inode, .name = "" }, &found),
                0);
    lookup_reply_fini(&found);
    block_write(fx, fd, 1);
    block_write(fx, fd, 2);
    sync_errors[refused] = -FOP_OUTDATED;
    sync_errors[lost] = -EIO;
    const int ret = file_sync(fx, fd);
    check_equal(ret == -FOP_OUTDATED ? file_sync(fx, fd) : ret, -EIO);
    check_equal(file_sync(fx, fd), 0);
}

static void a_refused_block_hides_no_loss_of_another(void)
{
    struct fixture *fx = fixture_new(&xlator_features_shard, NULL);

    fx->answer = answer;
    check_loss_is_reported(fx, 1, 2);
    check_loss_is_reported(fx, 2, 1);
    fixture_free(fx);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(a_refused_block_hides_no_loss_of_another, ALL),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
