/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `pool add-disk` and `pool remove-disk`. */
#include <errno.h>
#include <stdlib.h>

#include "mgmt/base/store_dir.h"
#include "mgmt/command/brick_name.h"
#include "mgmt/command/servers.h"
#include "mgmt/features/placement/arguments.h"
#include "mgmt/features/placement/placement.h"
#include "rpc/json_fields.h"

enum {
    CLAIM_LIMIT_S = 30,
    DIRECTORY_MODE = 0755
};

/* --- on the disk's server --------------------------------------------------------------------- */

struct claim {
    struct disk_list *disks;
    struct pool_disk disk; /* its id is that of the directory afterwards */
    const char *problem;
};

/* Sets *ret_is_known if the pool has this file system under this path. */
static const char *identity_check(struct claim *claim, dev_t device, bool *ret_is_known)
{
    char directory[DISK_DIRECTORY_SIZE];
    struct stat st;

    for_each_disk(other, claim->disks) {
        if (!gfid_equal(&other->node, &claim->disk.node) ||
            env_fstatat(AT_FDCWD, pool_disk_directory(other, directory), &st, 0) < 0 ||
            st.st_dev != device)
            continue;
        if (strcmp(other->path, claim->disk.path) != 0)
            return "the pool already has this file system under another path";
        memcpy(claim->disk.id, other->id, DISK_ID_SIZE);
        *ret_is_known = true;
    }
    return NULL;
}

static bool belongs_elsewhere(const struct claim *claim, int fd)
{
    char directory[DISK_DIRECTORY_SIZE];
    struct stat st;

    for_each_disk(other, claim->disks)
        if (env_fstatat(fd, strrchr(pool_disk_directory(other, directory), '/') + 1, &st, 0) == 0)
            return true;
    return false;
}

static const char *disk_claim(struct claim *claim)
{
    AUTO_FD fd = env_openat(AT_FDCWD, claim->disk.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    char directory[DISK_DIRECTORY_SIZE];
    struct stat own, parent, root;
    bool is_known = false;

    if (fd < 0)
        return strerror(-fd);
    int ret = env_fstat(fd, &own) ?: env_fstatat(fd, "..", &parent, 0);
    ret = ret ?: env_fstatat(AT_FDCWD, "/", &root, 0);
    if (ret < 0)
        return strerror(-ret);
    if (own.st_dev == parent.st_dev || own.st_dev == root.st_dev)
        return "it is not the mount point of a separate file system";
    if (env_fgetxattr(fd, "trusted.glusterfs.pathinfo", NULL, 0) > 0)
        return "it is the mount of a volume";
    const ssize_t label = env_fgetxattr(fd, BRICK_LABEL, NULL, 0);
    if (label != -ENODATA)
        return label >= 0 ? "the mount point itself is a brick"
                          : "its extended attributes cannot be read";
    const char *problem = identity_check(claim, own.st_dev, &is_known);
    if (problem || is_known)
        return problem;
    if (belongs_elsewhere(claim, fd))
        return "it is another disk of the pool. Mount it where 'gluster pool disks' expects it";
    /* Through the descriptor, so that an unmount cannot redirect it. */
    const char *name = strrchr(pool_disk_directory(&claim->disk, directory), '/') + 1;
    ret = env_mkdirat(fd, name, DIRECTORY_MODE);
    ret = ret == 0 || ret == -EEXIST ? dir_sync(fd) : ret;
    return ret < 0 ? strerror(-ret) : NULL;
}

static void claim_job(void *arg)
{
    struct claim *claim = arg;

    claim->problem = disk_claim(claim);
}

json_t *disk_claim_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    AUTO_FREE struct disk_list *disks = disk_list_load(config);
    struct claim claim = { .disks = disks, .disk.node = config->node };

    if (!disks || sscanf(field_text(request, "id"), "%8[0-9a-f]", claim.disk.id) != 1)
        return NULL;
    if (glusterd->is_witness)
        return command_error(-1, EINVAL, "its server is a witness, which holds no bricks");
    snprintf(claim.disk.path, DISK_PATH_SIZE, "%s", field_text(request, "path"));
    hop(pool_default(), claim_job, &claim);
    return claim.problem ? command_error(-1, EINVAL, "%s", claim.problem)
                         : json_pack("{s:i, s:s}", "ret", 0, "id", claim.disk.id);
}

/* --- add-disk --------------------------------------------------------------------------------- */

struct addition {
    struct change change;
    char id[DISK_ID_SIZE]; /* the same for every attempt */
};

static int name_take(struct change *change, struct pool_disk *disk)
{
    AUTO_FREE char *host = NULL, *path = NULL;
    const char *name = field_text(change->request, "disk");

    if (brick_name_parse(change, name, &host, &path) < 0 || strpbrk(name, " \"") ||
        strstr(path, "/."))
        return refuse(change, "A disk is named HOST:/MOUNT-POINT, without spaces, quotes, or "
                              "names that begin with a dot");
    if (strlen(path) >= sizeof(disk->path) || strlen(host) >= sizeof(disk->host))
        return refuse(change, "A disk's path has at most %d bytes", DISK_PATH_SIZE - 1);
    if (server_of_host(change->glusterd, host, &disk->node) < 0)
        return refuse(change, "%s is not a server of the pool. Add it with 'gluster peer probe'",
                      host);
    strcpy(disk->host, host);
    strcpy(disk->path, path);
    return 0;
}

static int labels_take(struct change *change, struct disk_list *disks, struct pool_disk *disk)
{
    bool is_new = true;

    for_each_disk(other, disks) {
        if (!gfid_equal(&other->node, &disk->node))
            continue;
        strcpy(disk->zone, other->zone);
        if (strcmp(other->path, disk->path) == 0) {
            strcpy(disk->class, other->class);
            is_new = false;
        }
    }
    if (is_new && disks->count == DISKS_MAX)
        return refuse(change, "A pool can have at most %d disks", DISKS_MAX);
    return argument_label(change, "zone", disk->zone)
               ?: argument_label(change, "class", disk->class);
}

static int directory_make(struct change *change, struct pool_disk *disk)
{
    json_t *request = json_pack("{s:s, s:s, s:s}", "command", "disk-claim", "path", disk->path,
                                "id", container_of(change, struct addition, change)->id);
    json_auto_t *reply = server_call(change->glusterd, &disk->node, request,
                                     env_now_ns() + CLAIM_LIMIT_S * NS_PER_S);

    if (sscanf(field_text(reply, "id"), "%8[0-9a-f]", disk->id) != 1)
        return refuse(change, "Cannot use %s:%s: %s", disk->host, disk->path,
                      field_text(reply, "message"));
    return 0;
}

/* A new file system at a known path takes the old one's place. A zone is the whole server's. */
static int add_prepare(struct change *change)
{
    AUTO_FREE struct disk_list *disks = disk_list_load(change->next);
    struct pool_disk disk = { .zone = NO_LABEL, .class = NO_LABEL };

    if (!disks)
        return -ENOMEM;
    int ret = name_take(change, &disk) ?: labels_take(change, disks, &disk);
    ret = ret ?: directory_make(change, &disk);
    for_each_disk(other, disks) {
        if (ret < 0 || !gfid_equal(&other->node, &disk.node))
            continue;
        strcpy(other->zone, disk.zone);
        if (strcmp(other->path, disk.path) == 0)
            pool_disk_drop(change->next, other);
        else
            ret = pool_disk_put(change->next, other);
    }
    return ret ?: pool_disk_put(change->next, &disk);
}

json_t *pool_add_disk(const json_t *request, void *arg)
{
    struct addition addition = { .change = change_of(arg, request, NULL) };

    placement_id_generate(addition.id);
    json_t *reply = change_answer(&addition.change, change_run(&addition.change, add_prepare));
    change_fini(&addition.change);
    return reply;
}

/* --- remove-disk ------------------------------------------------------------------------------ */

static int remove_prepare(struct change *change)
{
    AUTO_FREE struct disk_list *disks = disk_list_load(change->next);
    bool is_named[DISKS_MAX];
    const int ret = disks ? argument_disks(change, disks, is_named) : -ENOMEM;

    for (unsigned i = 0; ret == 0 && i < disks->count; i++) {
        const struct pool_disk *disk = &disks->all[i];
        const struct volume *user = disk_list_user(disks, i, change->next);
        if (!is_named[i])
            continue;
        if (user)
            return refuse(change,
                          "Disk %s:%s has bricks of volume %s. Drain it first. If it has failed, "
                          "start the volume and use 'gluster pool repair'",
                          disk->host, disk->path, user->name);
        if (disk_list_has_snapshots(disks, i, change->next))
            return refuse(change, "Disk %s:%s has copies of snapshots. Delete or repair them first",
                          disk->host, disk->path);
        pool_disk_drop(change->next, disk);
    }
    return ret;
}

json_t *pool_remove_disk(const json_t *request, void *arg)
{
    CHANGE change = change_of(arg, request, NULL);

    return change_answer(&change, change_run(&change, remove_prepare));
}
