/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "writers.h"

#include <fcntl.h>
#include <stdlib.h>

#include "lockers.h"

enum {
    NAMES = 5,
    FILE_BYTES = 12000,
    WRITE_BYTES = 300
};

struct file {
    gfid_t gfid;
    uint32_t mode, size, links;
    char data[FILE_BYTES + WRITE_BYTES];
};

static struct model {
    struct name {
        char text[16];
        struct file *file;
    } names[NAMES];
    struct fd *fd; /* stays open on mounts[0], also after the file is deleted */
    struct file *open;
    struct lock_model locks; /* of that descriptor */
} writers[WRITERS];

struct mount mounts[MOUNTS];

static void run(struct mount *mount, enum fop op, const void *args)
{
    must(dht_run(mount->graph->top, &mount->call, op, args), fop_info[op].name);
}

static struct inode *inode_of(const struct mount *mount, const gfid_t *gfid)
{
    return inode_get(mount->graph->inodes, gfid);
}

static void bind_name(struct name *name, struct file *file)
{
    if (name->file)
        name->file->links--;
    name->file = file;
    if (file)
        file->links++;
}

static void write_some(struct mount *mount, struct fd *fd, struct file *file)
{
    uint32_t offset = fd->flags & O_APPEND ? file->size : chance(FILE_BYTES / 2),
             bytes = 1 + chance(WRITE_BYTES);

    if (offset > FILE_BYTES)
        return;
    env_random(file->data + offset, bytes);
    must(mount_write(mount, fd, file->data + offset, bytes, offset), "write");
    file->size = MAX(file->size, offset + bytes);
}

static void verify_data(struct mount *mount, struct fd *fd, const struct file *file)
{
    AUTO_FREE char *data = malloc(sizeof(file->data));
    int bytes = must(mount_read(mount, fd, data, sizeof(file->data), 0), "read");

    if ((uint32_t)bytes != file->size || memcmp(data, file->data, file->size) != 0)
        wrong("wrong contents: %d bytes, expected %u", bytes, file->size);
}

static void verify_name(struct mount *mount, const struct name *name)
{
    const struct file *file = name->file;
    AUTO(fd) fd = NULL;
    struct iatt stat;

    int ret = mount_lookup(mount, name->text, &stat);
    if (ret != (file ? 0 : -ENOENT))
        wrong("lookup of %s: %s", name->text, strerror(-ret));
    if (!file)
        return;
    if (!gfid_equal(&stat.gfid, &file->gfid) || stat.mode != file->mode ||
        stat.nlink != file->links)
        wrong("%s: mode %o and %u links, expected %o and %u, or another file", name->text,
              stat.mode, stat.nlink, file->mode, file->links);
    if (S_ISREG(file->mode)) {
        must(mount_open(mount, name->text, O_RDONLY, &fd), "open");
        verify_data(mount, fd, file);
    }
}

static void verify_listing(struct mount *mount, const struct model *writer)
{
    AUTO(inode) root = inode_of(mount, &gfid_root);
    AUTO(fd) fd = fd_new(root, O_RDONLY, 1);
    struct readdirp_args args = { .fd = fd, .size = 600 };
    unsigned seen[NAMES] = { 0 };

    fd->is_dir = true;
    run(mount, FOP_OPENDIR, &(struct opendir_args){ .inode = root, .fd = fd });
    for (int count = 1; count > 0;) {
        DHT_REPLY(readdirp) reply = { 0 };
        count = must(fop_readdirp(mount->graph->top, &mount->call, &args, &reply), "list");
        for (const struct dirent_entry *entry = reply.entries.first; entry; entry = entry->next) {
            args.offset = entry->off;
            for (unsigned i = 0; i < NAMES; i++)
                seen[i] += strcmp(entry->name, writer->names[i].text) == 0;
        }
    }
    for (unsigned i = 0; i < NAMES; i++)
        if (seen[i] != (writer->names[i].file != NULL))
            wrong("%s is listed %u times", writer->names[i].text, seen[i]);
}

static void create(struct mount *mount, struct name *name)
{
    struct file *file = calloc(1, sizeof(*file));
    AUTO(inode) root = inode_of(mount, &gfid_root);
    AUTO(dict) xdata = gfid_request();
    AUTO(fd) fd = NULL;

    bind_name(name, file);
    if (chance(6) == 0) {
        file->mode = S_IFLNK | 0777;
        must(dict_get_gfid(xdata, DHT_GFID_KEY, &file->gfid), "make a gfid");
        run(mount, FOP_SYMLINK,
            &(struct symlink_args){
                .parent = root, .name = name->text, .target = "x", .xdata = xdata });
        return;
    }
    must(mount_create(mount, name->text, O_RDWR | O_EXCL, &fd), "create");
    file->gfid = *fd_gfid(fd);
    file->mode = S_IFREG | 0644;
    write_some(mount, fd, file);
}

static void change_names(struct mount *mount, struct name *from, struct name *to)
{
    AUTO(inode) root = inode_of(mount, &gfid_root);
    AUTO(inode) inode = inode_of(mount, &from->file->gfid);

    if (from->file == to->file) {
        tell("unlink %s", from->text);
        must(mount_unlink(mount, from->text), "unlink");
        bind_name(from, NULL);
    } else if (!to->file && S_ISREG(from->file->mode) && chance(2)) {
        tell("link %s %s", from->text, to->text);
        run(mount, FOP_LINK,
            &(struct link_args){ .inode = inode, .newparent = root, .newname = to->text });
        bind_name(to, from->file);
    } else {
        tell("rename %s %s", from->text, to->text);
        must(mount_rename(mount, from->text, to->text, 0), "rename");
        bind_name(to, from->file);
        bind_name(from, NULL);
    }
}

static void change_file(struct mount *mount, const struct name *name)
{
    struct file *file = name->file;
    AUTO(inode) inode = inode_of(mount, &file->gfid);
    AUTO(fd) fd = NULL;

    switch (chance(4)) {
    case 0:
        file->mode = S_IFREG | chance(01000);
        run(mount, FOP_SETATTR,
            &(struct setattr_args){ .inode = inode, .stat.mode = file->mode, .valid = VALID_MODE });
        break;
    case 1:
        file->size = chance(FILE_BYTES);
        memset(file->data + file->size, 0, sizeof(file->data) - file->size);
        run(mount, FOP_TRUNCATE, &(struct truncate_args){ .inode = inode, .offset = file->size });
        break;
    case 2:
        fd = fd_anonymous(inode);
        write_some(mount, fd, file);
        break;
    default:
        must(mount_open(mount, name->text, O_WRONLY | O_APPEND, &fd), "open");
        write_some(mount, fd, file);
    }
}

static void use_open_file(struct model *writer, const struct name *name)
{
    struct mount mount = mounts[0];

    if (!writer->fd || chance(16) == 0) {
        lockers_close(&writer->locks, writer->fd);
        fd_unref(TAKE(writer->fd));
        must(mount_open(&mount, name->text, O_RDWR | (chance(2) ? O_APPEND : 0), &writer->fd),
             "open");
        writer->open = name->file;
        lockers_open(&writer->locks, writer->fd, name->text);
    }
    lockers_step(&writer->locks, writer->fd);
    write_some(&mount, writer->fd, writer->open);
    verify_data(&mount, writer->fd, writer->open);
}

void writer_step(unsigned number)
{
    struct model *writer = &writers[number];
    struct name *name = &writer->names[chance(NAMES)];
    struct mount mount = mounts[chance(MOUNTS)];
    uint32_t choice = chance(10);

    if (choice == 0)
        verify_listing(&mount, writer);
    else if (choice == 1)
        verify_name(&mount, name);
    else if (!name->file)
        create(&mount, name);
    else if (choice < 4 || S_ISLNK(name->file->mode))
        change_names(&mount, name, &writer->names[chance(NAMES)]);
    else if (choice < 8)
        change_file(&mount, name);
    else
        use_open_file(writer, name);
}

void writers_populate(void)
{
    for (unsigned w = 0; w < WRITERS; w++) {
        for (unsigned i = 0; i < NAMES; i++) {
            struct name *name = &writers[w].names[i];
            snprintf(name->text, sizeof(name->text), "w%u-%u-%u", w, i, chance(100) % 100);
            if (i > 0)
                create(&mounts[0], name);
        }
        change_names(&mounts[1], &writers[w].names[1], &writers[w].names[0]);
        if (!S_ISREG(writers[w].names[2].file->mode))
            continue;
        use_open_file(&writers[w], &writers[w].names[2]);
        must(mount_fsync(&mounts[0], writers[w].fd), "sync");
    }
}

void writers_verify(void)
{
    for (unsigned w = 0; w < WRITERS; w++) {
        verify_listing(&mounts[chance(MOUNTS)], &writers[w]);
        for (unsigned i = 0; i < NAMES; i++)
            verify_name(&mounts[chance(MOUNTS)], &writers[w].names[i]);
    }
}

void writers_close(void)
{
    for (unsigned w = 0; w < WRITERS; w++) {
        if (writers[w].fd)
            verify_data(&mounts[0], writers[w].fd, writers[w].open);
        lockers_close(&writers[w].locks, writers[w].fd);
        fd_unref(TAKE(writers[w].fd));
    }
}

unsigned writers_names(void)
{
    unsigned count = 0;

    for (unsigned w = 0; w < WRITERS; w++)
        for (unsigned i = 0; i < NAMES; i++)
            count += writers[w].names[i].file != NULL;
    return count;
}
