/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A node is a path that the kernel knows, a file what somebody has open: its text, made when it was
 * opened; of a directory its entries, each a byte of the type and a name. */
#include "xlators/mount/fuse/ops/tree.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <xxhash.h>

#include "core/env.h"
#include "graph/handover/codec.h"
#include "graph/meta.h"
#include "xlators/mount/fuse/callers/capabilities.h"
#include "xlators/mount/fuse/ops/attr.h"
#include "xlators/mount/fuse/ops/dir.h"
#include "xlators/mount/fuse/sync/syncfs.h"

enum { SETTING_BYTES_MAX = 64 };

struct tree_node {
    LIST_ENTRY(tree_node) link;
    uint64_t id, lookups;
    char path[];
};

struct tree_file {
    LIST_ENTRY(tree_file) link;
    char *text;
    size_t bytes;
};

/* --- what is shown of the mount --------------------------------------------------------------- */
static void frame_show(const struct request *req, bool is_first, FILE *out)
{
    const struct lkowner *owner = &req->call.owner;

    fprintf(out,
            "%s\t   {\n\t\t\"Number\": 1,\n\t\t\"Frame\": [\n\t\t   {\n\t\t\t\"Number\": 1,\n"
            "\t\t\t\"Xlator\": \"fuse\",\n\t\t\t\"Complete\": 0\n\t\t   }\n\t\t],\n"
            "\t\t\"Unique\": %llu,\n\t\t\"Type\": \"%s\",\n\t\t\"UID\": %u,\n\t\t\"GID\": %u,\n"
            "\t\t\"LK_owner\": \"",
            is_first ? "" : ",\n", (unsigned long long)req->in.unique, req->operation->name,
            req->in.uid, req->in.gid);
    for (uint32_t i = 0; i < owner->bytes; i++)
        fprintf(out, "%02x", owner->data[i]);
    fputs("\"\n\t   }", out);
}

static unsigned frames(void *door, FILE *out)
{
    struct fuse *fuse = door;
    unsigned count = 0;

    for (int i = 0; i < FUSE_PENDING_BUCKETS; i++) {
        const struct request *req;
        HOLD(&fuse->pending[i].mutex);
        LIST_FOREACH(req, &fuse->pending[i].requests, link)
            frame_show(req, count++ == 0, out);
    }
    return count;
}

static struct meta meta_for(const struct request *req)
{
    const bool is_access = req->in.opcode == FUSE_OPEN || req->in.opcode == FUSE_WRITE;

    return (struct meta){ .graph = req->fuse->xl->graph,
                          .frames = frames,
                          .door = req->fuse,
                          .is_root = is_access && caller_is_root_with(req, CAP_SYS_ADMIN) };
}

/* --- nodes ------------------------------------------------------------------------------------ */
static struct tree_node *node_of(uint64_t nodeid)
{
    return id_object(nodeid & ~TREE_NODE);
}

static uint64_t node_number(const struct tree_node *node)
{
    return node->id | TREE_NODE;
}

/* Counts a look-up of it. NULL: no memory. */
static struct tree_node *node_get(struct tree *tree, const char *path, bool must_be_new)
{
    size_t bytes = strlen(path) + 1;
    struct tree_node *node;

    HOLD(&tree->mutex);
    LIST_FOREACH(node, &tree->nodes, link)
        if (!must_be_new && strcmp(node->path, path) == 0) {
            node->lookups++;
            return node;
        }
    node = malloc(sizeof(*node) + bytes);
    if (!node)
        return NULL;
    node->id = id_new(node);
    node->lookups = 1;
    memcpy(node->path, path, bytes);
    LIST_INSERT_HEAD(&tree->nodes, node, link);
    return node;
}

void tree_forget(struct fuse *fuse, uint64_t nodeid, uint64_t count)
{
    struct tree_node *node = node_of(nodeid);

    HOLD(&fuse->tree.mutex);
    node->lookups -= MIN(node->lookups, count);
    if (node->lookups > 0)
        return;
    LIST_REMOVE(node, link);
    free(node);
}

static uint64_t path_ino(const char *path)
{
    return XXH3_64bits(path, strlen(path)) | 1;
}

static int stat_get(const struct request *req, struct iatt *ret_stat)
{
    const char *path = node_of(req->in.nodeid)->path;
    struct meta meta = meta_for(req);
    mode_t mode;
    int ret = meta_stat(&meta, path, &mode);

    if (ret == 0)
        *ret_stat = iatt_virtual(path_ino(path), mode);
    return ret == -ENOENT ? -ESTALE : ret;
}

/* --- LOOKUP, GETATTR, STATX, SETATTR ---------------------------------------------------------- */
static int node_reply(struct request *req, const char *path, mode_t mode)
{
    struct iatt stat = iatt_virtual(path_ino(path), mode);
    struct fuse_entry_out out;
    /* The kernel keeps a link's target, which changes with the graph. */
    struct tree_node *node = node_get(&req->fuse->tree, path, S_ISLNK(mode));
    if (!node)
        return -ENOMEM;

    entry_out_fill(req, NULL, node_number(node), &stat, &out);
    int ret = request_reply(req, &out, sizeof(out));
    if (ret < 0)
        tree_forget(req->fuse, out.nodeid, 1); /* the kernel did not take it */
    return ret;
}

static int root_lookup_run(struct request *req)
{
    return node_reply(req, "", S_IFDIR | 0555);
}

static int lookup_below_run(struct request *req)
{
    const char *parent = node_of(req->in.nodeid)->path, *name;
    struct meta meta = meta_for(req);
    char path[META_PATH_SIZE];
    size_t offset = 0;
    mode_t mode;
    int ret = request_name(req, &offset, &name);

    if (ret == 0)
        ret = meta_join(path, parent, name);
    if (ret == 0)
        ret = meta_stat(&meta, path, &mode);
    return ret < 0 ? ret : node_reply(req, path, mode);
}

static int getattr_below_run(struct request *req)
{
    struct iatt stat;
    int ret = stat_get(req, &stat);

    return ret < 0 ? ret : attr_reply(req, &stat);
}

/* `echo 1 > measure_latency` empties it first. */
static int setattr_below_run(struct request *req)
{
    const struct fuse_setattr_in *in = request_in(req);
    uint32_t harmless = FATTR_SIZE | FATTR_FH | FATTR_LOCKOWNER | FATTR_KILL_SUIDGID |
                        FATTR_MTIME | FATTR_MTIME_NOW | FATTR_CTIME;

    return in->valid & ~harmless ? -EPERM : getattr_below_run(req);
}

/* --- files ------------------------------------------------------------------------------------ */
static struct tree_file *file_of(uint64_t fh)
{
    return (struct tree_file *)(uintptr_t)fh;
}

static void file_free(struct tree *tree, struct tree_file *file)
{
    {
        HOLD(&tree->mutex);
        LIST_REMOVE(file, link);
    }
    free(file->text);
    free(file);
}

/* Answers with a file of that text, which it takes over. */
static int open_reply(struct request *req, char *text, size_t bytes, uint32_t open_flags)
{
    struct tree *tree = &req->fuse->tree;
    struct tree_file *file = calloc(1, sizeof(*file));
    if (!file) {
        free(text);
        return -ENOMEM;
    }
    *file = (struct tree_file){ .text = text, .bytes = bytes };
    {
        HOLD(&tree->mutex);
        LIST_INSERT_HEAD(&tree->files, file, link);
    }
    struct fuse_open_out out = { .fh = (uintptr_t)file, .open_flags = open_flags };
    int ret = request_reply(req, &out, sizeof(out));
    if (ret < 0)
        file_free(tree, file); /* nobody will release it */
    return ret;
}

/* Root passes the kernel's look at the permissions. */
static int open_below_run(struct request *req)
{
    const struct fuse_open_in *in = request_in(req);
    struct meta meta = meta_for(req);
    struct iatt stat;
    char *text = NULL;
    size_t bytes = 0;
    int ret = stat_get(req, &stat);

    if (ret == 0 && (in->flags & O_ACCMODE) != O_RDONLY && !(stat.mode & 0200))
        ret = -EACCES;
    if (ret == 0 && (in->flags & O_ACCMODE) != O_WRONLY)
        ret = meta_read(&meta, node_of(req->in.nodeid)->path, &text, &bytes);
    return ret < 0 ? ret : open_reply(req, text, bytes, FOPEN_DIRECT_IO);
}

static int read_below_run(struct request *req)
{
    const struct fuse_read_in *in = request_in(req);
    const struct tree_file *file = file_of(in->fh);
    size_t at = MIN(in->offset, (uint64_t)file->bytes);

    return request_reply(req, file->text + at, MIN((size_t)in->size, file->bytes - at));
}

static int write_below_run(struct request *req)
{
    const struct fuse_write_in *in = request_in(req);
    const void *data = req->landed ? req->landed->data : req->landed_data;
    struct fuse_write_out out = { .size = in->size };
    struct meta meta = meta_for(req);
    char text[SETTING_BYTES_MAX + 1] = "";

    if (!data || in->size != req->landed_bytes || in->size > SETTING_BYTES_MAX)
        return -EINVAL;
    if (!meta.is_root)
        return -EACCES;
    memcpy(text, data, in->size);
    int ret = meta_write(&meta, node_of(req->in.nodeid)->path, text);
    return ret < 0 ? ret : request_reply(req, &out, sizeof(out));
}

static int readlink_below_run(struct request *req)
{
    struct meta meta = meta_for(req);
    AUTO_FREE char *text = NULL;
    size_t bytes;
    int ret = meta_read(&meta, node_of(req->in.nodeid)->path, &text, &bytes);

    return ret < 0 ? ret : request_reply(req, text, bytes);
}

static int release_below_run(struct request *req)
{
    const struct fuse_release_in *in = request_in(req);

    file_free(&req->fuse->tree, file_of(in->fh));
    return request_reply(req, NULL, 0);
}

/* --- directories ------------------------------------------------------------------------------ */
static int entry_add(void *arg, const char *name, mode_t mode)
{
    FILE *out = arg;

    fputc(IFTODT(mode), out);
    fputs(name, out);
    fputc('\0', out);
    return 0;
}

static int opendir_below_run(struct request *req)
{
    struct meta meta = meta_for(req);
    char *text = NULL;
    size_t bytes = 0;
    FILE *out = open_memstream(&text, &bytes);
    if (!out)
        return -ENOMEM;

    (void)entry_add(out, ".", S_IFDIR);
    (void)entry_add(out, "..", S_IFDIR);
    int ret = meta_list(&meta, node_of(req->in.nodeid)->path, entry_add, out);
    if (fclose(out) != 0 && ret == 0)
        ret = -ENOMEM;
    if (ret < 0) {
        free(text);
        return ret == -ENOENT ? -ESTALE : ret;
    }
    return open_reply(req, text, bytes, 0);
}

/* Adds the entry that begins there; *at moves behind it, which is its offset. */
static bool entry_list(struct listing *list, const char *parent, const struct tree_file *file,
                       size_t *at)
{
    _Alignas(struct dirent_entry) char room[sizeof(struct dirent_entry) + META_NAME_SIZE] = "";
    struct dirent_entry *entry = (void *)room;
    char path[META_PATH_SIZE];

    entry->type = (uint32_t)file->text[*at];
    snprintf(entry->name, META_NAME_SIZE, "%s", file->text + *at + 1);
    *at += strlen(file->text + *at) + 1;
    entry->off = *at;
    if (meta_join(path, parent, entry->name) == 0)
        entry->ino = path_ino(path);
    return listing_add(list, entry);
}

static int readdir_below_run(struct request *req)
{
    const bool plus = req->in.opcode == FUSE_READDIRPLUS;
    const struct fuse_read_in *in = request_in(req);
    const struct tree_file *file = file_of(in->fh);
    const char *parent = node_of(req->in.nodeid)->path;
    uint32_t room = MIN(in->size, (uint32_t)FUSE_REQUEST_BYTES_MAX);
    AUTO(buf) buf = buf_get(room ? room : 1);
    struct listing list = { .req = req, .plus = plus, .data = buf->data, .room = room };
    size_t at = in->offset;

    while (at < file->bytes && entry_list(&list, parent, file, &at)) {
    }
    return request_reply(req, list.data, list.bytes);
}

/* --- the rest --------------------------------------------------------------------------------- */
static int statfs_below_run(struct request *req)
{
    struct fuse_statfs_out out = { .st = { .bsize = 4096, .frsize = 4096, .namelen = 255 } };

    return request_reply(req, &out, sizeof(out));
}

static int listxattr_below_run(struct request *req)
{
    const struct fuse_getxattr_in *in = request_in(req);
    struct fuse_getxattr_out out = { .size = 0 };

    return request_reply(req, &out, in->size ? 0 : sizeof(out));
}

/* By opcode; what is not here changes something, and is refused. */
static const struct operation operations[] = {
    [FUSE_LOOKUP] = { "LOOKUP", lookup_below_run, 2, .flags = OP_EARLY },
    [FUSE_GETATTR] = { "GETATTR", getattr_below_run, IN(getattr_in), .flags = OP_EARLY },
    [WIRE_STATX] = { "STATX", getattr_below_run, sizeof(struct wire_statx_in), .flags = OP_EARLY },
    [FUSE_SETATTR] = { "SETATTR", setattr_below_run, IN(setattr_in), .flags = OP_EARLY },
    [FUSE_READLINK] = { "READLINK", readlink_below_run, 0, .flags = OP_EARLY },
    [FUSE_OPEN] = { "OPEN", open_below_run, IN(open_in), .flags = OP_EARLY },
    [FUSE_READ] = { "READ", read_below_run, IN(read_in), .flags = OP_EARLY },
    [FUSE_WRITE] = { "WRITE", write_below_run, IN(write_in), .flags = OP_EARLY },
    [FUSE_FLUSH] = { "FLUSH", .flags = OP_EARLY },
    [FUSE_FSYNC] = { "FSYNC", .flags = OP_EARLY },
    [FUSE_FSYNCDIR] = { "FSYNCDIR", syncfs_run, 0, .flags = OP_ANY_NODEID },
    [FUSE_ACCESS] = { "ACCESS", .flags = OP_EARLY },
    [FUSE_RELEASE] = { "RELEASE", release_below_run, IN(release_in), .flags = OP_EARLY },
    [FUSE_OPENDIR] = { "OPENDIR", opendir_below_run, IN(open_in), .flags = OP_EARLY },
    [FUSE_READDIR] = { "READDIR", readdir_below_run, IN(read_in), .flags = OP_EARLY },
    [FUSE_READDIRPLUS] = { "READDIRPLUS", readdir_below_run, IN(read_in), .flags = OP_EARLY },
    [FUSE_RELEASEDIR] = { "RELEASEDIR", release_below_run, IN(release_in), .flags = OP_EARLY },
    [FUSE_STATFS] = { "STATFS", statfs_below_run, 0, .flags = OP_EARLY },
    [FUSE_GETXATTR] = { "GETXATTR", .flags = OP_EARLY, .result = -ENODATA },
    [FUSE_LISTXATTR] = { "LISTXATTR", listxattr_below_run, IN(getxattr_in), .flags = OP_EARLY },
};

static const struct operation *operation_below(const struct operation *common, uint32_t opcode)
{
    static const struct operation refused = { "refused", .flags = OP_EARLY, .result = -EPERM };

    if (common->flags & (OP_INLINE | OP_EARLY))
        return common; /* it is about no file */
    if (opcode < ARRAY_SIZE(operations) && operations[opcode].name)
        return &operations[opcode];
    return &refused;
}

const struct operation *tree_operation(const struct request *req)
{
    static const struct operation root_lookup = { "LOOKUP", root_lookup_run, 2, .flags = OP_EARLY };

    if (nodeid_is_tree(req->in.nodeid))
        return operation_below(req->kind, req->in.opcode);
    if (req->in.opcode == FUSE_LOOKUP && req->in.nodeid == FUSE_ROOT_ID &&
        req->body_bytes == sizeof(TREE_NAME) && name_is_tree(FUSE_ROOT_ID, (const char *)req->body))
        return &root_lookup;
    return NULL;
}

static void nodes_save(struct handover *state, struct tree *tree)
{
    struct tree_node *node;

    HOLD(&tree->mutex);
    if (!LIST_EMPTY(&tree->files))
        handover_fail(state, -EAGAIN, "a file below " TREE_NAME " is open");
    LIST_FOREACH(node, &tree->nodes, link) {
        handover_number(state, node->lookups);
        handover_text(state, &(char *){ node->path });
        id_transfer(state, &node->id, node);
    }
}

void tree_transfer(struct handover *state, struct tree *tree)
{
    if (!state->is_loading)
        nodes_save(state, tree);
    for (uint64_t lookups; (lookups = handover_number(state, 0));) {
        AUTO_FREE char *path = NULL;
        handover_text(state, &path);
        struct tree_node *node = path ? node_get(tree, path, true) : NULL;
        if (!handover_has(state, node))
            return;
        node->lookups = lookups;
        id_transfer(state, &node->id, node);
    }
}

void tree_init(struct tree *tree)
{
    pthread_mutex_init(&tree->mutex, NULL);
    LIST_INIT(&tree->nodes);
    LIST_INIT(&tree->files);
}

void tree_fini(struct tree *tree)
{
    struct tree_node *node;
    struct tree_file *file;

    while ((node = LIST_FIRST(&tree->nodes))) {
        LIST_REMOVE(node, link);
        free(node);
    }
    while ((file = LIST_FIRST(&tree->files)))
        file_free(tree, file);
}
