/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "contents.h"

#include <stdlib.h>

enum {
    VERSIONS_MAX = 2000,
    SETTLE_MS = 3500,
};

struct version {
    uint8_t *data;
    uint64_t size;
    uint32_t mode;
    const struct machine *shortener;
    const struct machine *overlapper; /* its write began inside the file, and extended it */
    unsigned first_with_data;         /* the version that has made the latest change of data */
    uint64_t mtime_ns;                /* as a stat has shown it; or 0 */
};

bool contents_tolerate_zeros = true;
static struct version versions[VERSIONS_MAX] = { { .mode = 0644 } };
static unsigned latest, due[CLIENTS], published;
static unsigned mtimes_from; /* earlier ones say nothing about later mtimes */

static bool has_succeeded(const struct user *user, int ret, const char *what)
{
    if (ret < 0 && !user->machine->may_fail)
        wrong("mount %u cannot %s: %s", user->machine->index, what, strerror(-ret));
    return ret >= 0;
}

/* --- changes ---------------------------------------------------------------------------------- */

uint64_t contents_size(void)
{
    return versions[latest].size;
}

static struct version *version_begin(const struct user *user, uint64_t size)
{
    const struct version *old = &versions[latest];
    struct version *new = &versions[++latest];

    assert(latest < VERSIONS_MAX && size <= LINUX_FILE_BYTES);
    *new = (struct version){ calloc(1, size + 1), size, old->mode,
                             size < old->size ? user->machine : NULL, .first_with_data = latest };
    assert(new->data);
    if (old->size > 0)
        memcpy(new->data, old->data, MIN(old->size, size));
    return new;
}

static void version_end(const struct user *user, int ret, const char *what)
{
    must(ret, what);
    due[user->machine->index] = latest;
    tell("version %u has returned", latest);
}

struct user user_open(struct machine *machine, int flags)
{
    struct user user = { machine, linux_thread_new(machine->kernel), .flags = flags };

    if (flags & O_TRUNC) {
        version_begin(&user, 0);
        world_note("version %u: mount %u opens with O_TRUNC", latest, machine->index);
    }
    const int ret = linux_open(user.thread, SHARED_NAME, flags, &user.file);
    if (has_succeeded(&user, ret, "open") && (flags & O_TRUNC))
        version_end(&user, ret, "open");
    return user;
}

void user_close(struct user *user)
{
    if (user->file)
        has_succeeded(user, linux_close(user->thread, TAKE(user->file)), "close");
}

void contents_write(struct user *user, uint64_t offset, uint32_t bytes)
{
    offset = user->flags & O_APPEND ? contents_size() : offset;
    struct version *version = version_begin(user, MAX(contents_size(), offset + bytes));

    if (offset < version[-1].size && version->size > version[-1].size)
        version->overlapper = user->machine;
    world_note("version %u: mount %u writes %u at %lu with flags %#o", latest, user->machine->index,
               bytes, offset, user->flags);
    memset(version->data + offset, 1 + (int)(latest % UINT8_MAX), bytes);
    version_end(user, linux_pwrite(user->thread, user->file, version->data + offset, bytes, offset),
                "write");
}

void contents_truncate(struct user *user, uint64_t size)
{
    version_begin(user, size);
    world_note("version %u: mount %u truncates to %lu", latest, user->machine->index, size);
    version_end(user, linux_ftruncate(user->thread, user->file, size), "truncate");
}

void contents_chmod(struct user *user, uint32_t mode)
{
    struct version *version = version_begin(user, contents_size());

    version->mode = mode;
    version->first_with_data = version[-1].first_with_data;
    world_note("version %u: mount %u changes the mode", latest, user->machine->index);
    version_end(user, linux_fchmod(user->thread, user->file, mode), "change the mode");
}

void contents_publish(struct user *user)
{
    must(linux_flush(user->thread, user->file), "flush");
    tell("version %u is published", latest);
    published = latest;
    for (unsigned i = 0; i < CLIENTS; i++)
        due[i] = latest;
}

void contents_settle(void)
{
    sleep_ms(SETTLE_MS);
}

void contents_rewrite_quietly(struct user *user, uint64_t offset, uint32_t bytes)
{
    struct fuse_attr attr;

    must(linux_fstat(user->thread, user->file, &attr), "stat");
    mtimes_from = latest + 2;
    contents_write(user, offset, bytes);
    must(linux_set_mtime(user->thread, user->file, attr.mtime, attr.mtimensec), "set the mtime");
    must(linux_flush(user->thread, user->file), "flush");
    contents_settle();
}

/* --- checks ----------------------------------------------------------------------------------- */

static bool has_byte(unsigned first, uint64_t offset, uint8_t byte)
{
    for (const struct version *at = &versions[first]; at <= &versions[latest]; at++)
        if (offset < at->size && at->data[offset] == byte)
            return true;
    return false;
}

static bool may_have_zeros(const struct user *user, unsigned first, uint64_t offset)
{
    for (const struct version *at = &versions[first + 1]; at <= &versions[latest]; at++)
        if (at->shortener && at->shortener != user->machine && offset >= at->size)
            return contents_tolerate_zeros;
    return false;
}

/* Write-behind holds a write back behind one that it overlaps, and later ones may pass it. */
static bool may_be_gap(const struct user *user, unsigned first, uint64_t offset)
{
    for (const struct version *at = &versions[first + 1]; at <= &versions[latest]; at++)
        if (at->overlapper && at->overlapper != user->machine && offset >= at[-1].size &&
            offset < at->size)
            return true;
    return false;
}

static void check_data(const struct user *user, unsigned first, const uint8_t *data,
                       uint64_t offset, uint32_t wanted, uint32_t bytes)
{
    uint64_t least = offset + wanted;

    tell("thread %u of mount %u has read %u at %lu", user->thread->pid, user->machine->index, bytes,
         offset);
    for (unsigned i = first; i <= latest; i++)
        least = MIN(least, versions[i].size);
    if (offset + bytes < least)
        wrong("a read ends early: at %lu on mount %u, in versions %u to %u", offset + bytes,
              user->machine->index, first, latest);
    for (uint64_t at = offset; at < offset + bytes; at++) {
        const uint8_t byte = data[at - offset];
        if (!has_byte(first, at, byte) &&
            (byte || !(may_have_zeros(user, first, at) || may_be_gap(user, first, at))))
            wrong("a read has %s: %u at %lu of %lu on mount %u, in versions %u to %u",
                  byte ? "old data" : "zeros", byte, at, offset + bytes, user->machine->index,
                  first, latest);
    }
}

static void read_and_check(struct user *user, typeof(linux_pread) *read, uint64_t offset,
                           uint32_t bytes)
{
    const unsigned first = due[user->machine->index];
    AUTO_FREE uint8_t *data = malloc(bytes);

    tell("thread %u of mount %u reads", user->thread->pid, user->machine->index);
    const int ret = read(user->thread, user->file, data, bytes, offset);
    if (has_succeeded(user, ret, "read") && (first == latest || !user->machine->may_fail))
        check_data(user, first, data, offset, bytes, (uint32_t)ret);
}

void contents_check_read(struct user *user, uint64_t offset, uint32_t bytes)
{
    read_and_check(user, linux_pread, offset, bytes);
}

void contents_check_splice(struct user *user)
{
    read_and_check(user, linux_splice, 0, LINUX_FILE_BYTES);
}

static void check_mtime(const struct user *user, uint64_t mtime_ns)
{
    for (unsigned i = mtimes_from; i < versions[latest].first_with_data; i++)
        if (versions[i].mtime_ns >= mtime_ns && versions[i].size != versions[latest].size)
            wrong("stat shows an old mtime: that of version %u on mount %u, in version %u", i,
                  user->machine->index, latest);
    versions[latest].mtime_ns = mtime_ns;
}

void contents_check_stat(struct user *user, bool is_by_name)
{
    const unsigned first = due[user->machine->index];
    const bool was_published = published == first;
    struct fuse_attr attr;
    uint8_t byte;
    const int ret = is_by_name ? linux_stat(user->thread, SHARED_NAME, &attr)
                               : linux_fstat(user->thread, user->file, &attr);

    if (!has_succeeded(user, ret, "stat") || first != latest)
        return;
    if (attr.size != contents_size() || (attr.mode & ACCESSPERMS) != versions[latest].mode)
        wrong("stat shows old attributes: size %lu on mount %u, in version %u", attr.size,
              user->machine->index, latest);
    if (was_published)
        check_mtime(user, attr.mtime * NS_PER_S + attr.mtimensec);
    if (attr.size > 0 && linux_splice(user->thread, user->file, &byte, 1, attr.size - 1) == 0 &&
        first == latest)
        wrong("a mapping ends below the size that stat has shown: mount %u, in version %u",
              user->machine->index, latest);
}
