/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include <fcntl.h>

#include "clients.h"

#define XATTR "user.version"

struct file {
    bool exists;
    uint32_t mode;
    char text[TEXT_BYTES], xattr[TEXT_BYTES];
};

static const char *const names[NAMES] = { "a", "b", "c", "d", "e" };
static struct file files[NAMES];
static unsigned version;

static int find(const char *name, struct inode **ret_inode, struct iatt *ret_stat)
{
    int ret = mount_lookup(client_self(), name, ret_stat);

    if (ret >= 0)
        *ret_inode = inode_get(client_self()->graph->inodes, &ret_stat->gfid);
    return ret;
}

static void run(enum fop op, const void *args)
{
    union fop_reply out = { 0 };

    must(fop_call(client_self()->graph->top, &client_self()->call, op, args, &out),
         fop_info[op].title);
    fop_reply_fini(op, &out);
}

static void change_inode(unsigned index)
{
    struct file *file = &files[index];
    AUTO(inode) inode = NULL;
    AUTO(dict) dict = dict_new();
    struct iatt stat;

    must(find(names[index], &inode, &stat), "find a file to change");
    switch (chance(3)) {
    case 0:
        file->mode = 0600 | chance(0100);
        run(FOP_SETATTR,
            &(struct setattr_args){ .inode = inode, .stat.mode = file->mode, .valid = VALID_MODE });
        break;
    case 1:
        file->text[strlen(file->text) / 2] = '\0';
        run(FOP_TRUNCATE, &(struct truncate_args){ .inode = inode, .offset = strlen(file->text) });
        break;
    default:
        snprintf(file->xattr, sizeof(file->xattr), "%u", ++version);
        must(dict_set_str(dict, XATTR, file->xattr), "build a request");
        run(FOP_SETXATTR, &(struct setxattr_args){ .inode = inode, .dict = dict });
    }
}

void model_change(void *unused)
{
    unsigned index = chance(NAMES), other = (index + 1 + chance(NAMES - 1)) % NAMES;
    struct file *file = &files[index];
    unsigned kind = file->exists ? chance(6) : 0;

    (void)unused;
    tell("change %u of %s", kind, names[index]);
    if (kind == 0) {
        if (!file->exists)
            *file = (struct file){ .exists = true, .mode = 0644 };
        snprintf(file->text, sizeof(file->text), "version %u", ++version);
        must(client_write(names[index], file->text), "write");
    } else if (kind == 1) {
        must(mount_unlink(client_self(), names[index]), "unlink");
        file->exists = false;
    } else if (kind == 2) {
        must(mount_rename(client_self(), names[index], names[other], 0), "rename");
        files[other] = *file;
        file->exists = false;
    } else {
        change_inode(index);
    }
}

static void check_stat(unsigned index, const struct iatt *stat, const char *how)
{
    const struct file *file = &files[index];

    if (file->exists != (stat != NULL))
        wrong("%s shows that %s %s", how, names[index], stat ? "exists" : "is missing");
    if (stat && (stat->size != strlen(file->text) || (stat->mode & 0777) != file->mode))
        wrong("%s shows old attributes of %s", how, names[index]);
}

static int read_xattr(unsigned index, struct inode *inode, bool is_checked)
{
    struct getxattr_reply out = { 0 };
    int ret = fop_getxattr(client_self()->graph->top, &client_self()->call,
                           &(struct getxattr_args){ .inode = inode, .name = XATTR }, &out);
    const char *value = ret == -ENODATA ? "" : dict_get_str(out.dict, XATTR);

    if (is_checked && value && strcmp(value, files[index].xattr) != 0)
        wrong("%s has the old xattr '%s'", names[index], value);
    getxattr_reply_fini(&out);
    return value ? 0 : ret;
}

static int read_file(unsigned index, bool is_checked)
{
    AUTO(inode) inode = NULL;
    char text[TEXT_BYTES];
    struct iatt stat;
    int ret = find(names[index], &inode, &stat);

    if (is_checked && (ret >= 0 || ret == -ENOENT))
        check_stat(index, ret >= 0 ? &stat : NULL, "a lookup");
    if (ret < 0)
        return ret == -ENOENT ? 0 : ret;
    ret = client_read(names[index], text);
    if (is_checked && ret >= 0 && strcmp(text, files[index].text) != 0)
        wrong("%s has the old data '%s'", names[index], text);
    return ret < 0 ? ret : read_xattr(index, inode, is_checked);
}

static int read_listing(bool is_checked)
{
    struct mount *mount = client_self();
    AUTO(inode) root = inode_get(mount->graph->inodes, &gfid_root);
    AUTO(fd) fd = fd_new(root, O_RDONLY | O_DIRECTORY, mount->call.pid);
    struct readdirp_args in = { .fd = fd, .size = 300 + chance(2000) };
    struct opendir_reply opened = { 0 };
    struct iatt seen[NAMES] = { 0 };

    fd->is_dir = true;
    int ret = fop_opendir(mount->graph->top, &mount->call,
                          &(struct opendir_args){ .inode = root, .fd = fd }, &opened);
    opendir_reply_fini(&opened);
    for (bool has_more = ret >= 0; has_more;) {
        struct readdirp_reply out = { 0 };
        ret = fop_readdirp(mount->graph->top, &mount->call, &in, &out);
        for (const struct dirent_entry *entry = out.entries.first; entry; entry = entry->next) {
            if (entry->name[0] != '.')
                seen[entry->name[0] - 'a'] = *entry->stat;
            in.offset = entry->off;
        }
        has_more = ret > 0;
        readdirp_reply_fini(&out);
    }
    for (unsigned i = 0; i < NAMES && is_checked && ret == 0; i++)
        check_stat(i, seen[i].mode ? &seen[i] : NULL, "a listing");
    return ret;
}

unsigned model_read(bool is_checked)
{
    unsigned first = chance(NAMES + 1), failures = 0;

    for (unsigned i = 0; i <= NAMES; i++) {
        unsigned index = (first + i) % (NAMES + 1);
        int ret = index == NAMES ? read_listing(is_checked) : read_file(index, is_checked);
        if (is_checked && ret < 0 && ret != -ENOTCONN)
            wrong("read %u fails: %s", index, strerror(-ret));
        failures += ret < 0;
    }
    return failures;
}
