/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/features/index/index.h"

#include <errno.h>
#include <string.h>

#include "core/env.h"

enum { BASE_NAME_BYTES = 64, DENTS_BYTES = 4096, SEARCH_READS = 32 };

static void base_name(const struct kind *kind, const gfid_t *base, char name[BASE_NAME_BYTES])
{
    char text[UUID_TEXT_SIZE];
    snprintf(name, BASE_NAME_BYTES, "%s-%s", kind->folder, gfid_format(base, text));
}

static void base_add_locked(struct kind *kind, const gfid_t *base)
{
    for (uint32_t i = 0; i < kind->base_count; i++)
        if (gfid_equal(&kind->bases[i], base))
            return;
    if (kind->base_count < BASES_MAX)
        kind->bases[kind->base_count++] = *base;
}

/* The base file that links go to; `full` says that this one takes no more. */
static gfid_t base_of(struct kind *kind, const gfid_t *full)
{
    HOLD(&kind->mutex);
    if (gfid_is_null(&kind->base) || (full && gfid_equal(&kind->base, full))) {
        gfid_generate(&kind->base);
        base_add_locked(kind, &kind->base);
    }
    return kind->base;
}

static int make_base(struct kind *kind, const char *name)
{
    int fd = env_openat(kind->dir, name, O_CREAT | O_EXCL | O_RDONLY | O_CLOEXEC, 0);
    if (fd < 0)
        return fd == -EEXIST ? 0 : fd;
    env_close(fd);
    return 0;
}

int kind_link_at(struct xlator *xl, struct kind *kind, int dir, const char *text)
{
    char name[BASE_NAME_BYTES];
    gfid_t base = base_of(kind, NULL);
    int ret = -ENOENT;

    for (int tries = 0; tries < 4; tries++) {
        base_name(kind, &base, name);
        ret = env_linkat(kind->dir, name, dir, text, 0);
        if (ret == 0 || ret == -EEXIST)
            return 0;
        if (ret == -EMLINK) {
            base = base_of(kind, &base);
            continue;
        }
        if (ret == -ENOENT && (ret = make_base(kind, name)) == 0)
            ret = -ENOENT; /* still not linked */
        else
            break;
    }
    log_error(xl, ret, "cannot index %s in %s: only a full heal will find it", text,
              kind->folder);
    return ret;
}

int kind_link(struct xlator *xl, struct kind *kind, const gfid_t *gfid)
{
    char text[UUID_TEXT_SIZE];

    return kind_link_at(xl, kind, kind->dir, gfid_format(gfid, text));
}

int kind_unlink(struct xlator *xl, struct kind *kind, const gfid_t *gfid)
{
    char text[UUID_TEXT_SIZE];
    int ret = env_unlinkat(kind->dir, gfid_format(gfid, text), 0);

    if (ret == 0 || ret == -ENOENT)
        return 0;
    log_warn(xl, ret, "cannot remove gfid %s from the index %s", text, kind->folder);
    return ret;
}

static bool base_at(struct kind *kind, uint32_t i, gfid_t *ret_base)
{
    HOLD(&kind->mutex);
    if (i >= kind->base_count)
        return false;
    *ret_base = kind->bases[i];
    return true;
}

static int64_t base_links(const struct kind *kind, const gfid_t *base)
{
    char name[BASE_NAME_BYTES];
    struct stat st;
    base_name(kind, base, name);
    int ret = env_fstatat(kind->dir, name, &st, AT_SYMLINK_NOFOLLOW);
    if (ret < 0)
        return ret == -ENOENT ? 0 : ret; /* it is made with the first link */
    return (int64_t)st.st_nlink - 1;
}

int64_t kind_count(struct kind *kind)
{
    const int64_t found = kind->is_searching ? kind->found : 0;
    int64_t links = 0;
    gfid_t base;

    for (uint32_t i = 0; base_at(kind, i, &base); i++) {
        int64_t more = base_links(kind, &base);
        if (more < 0)
            return more;
        links += more;
    }
    return MAX(links, found);
}

bool kind_may_have_links(const struct kind *kind)
{
    return kind->is_searching || kind->base_count > 0;
}

/* --- opening ---------------------------------------------------------------------------------- */

static void find_base(struct kind *kind, const char *name)
{
    size_t prefix = strlen(kind->folder);
    gfid_t base;
    if (strncmp(name, kind->folder, prefix) != 0 || name[prefix] != '-' ||
        gfid_parse(name + prefix + 1, &base) < 0 || base_links(kind, &base) <= 0)
        return;
    HOLD(&kind->mutex);
    base_add_locked(kind, &base);
}

/* Those of former processes, among perhaps millions of links: once. */
int kind_search(struct kind *kind)
{
    _Alignas(struct dirent64) char dents[DENTS_BYTES];
    AUTO_FD dir = env_openat(kind->dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    int64_t bytes = dir < 0 ? dir : env_lseek(dir, kind->search_offset, SEEK_SET);
    gfid_t gfid;

    for (unsigned reads = 0; bytes >= 0 && (bytes = env_getdents(dir, dents, sizeof(dents))) > 0;) {
        for (ssize_t at = 0; at < bytes;) {
            struct dirent64 *entry = (struct dirent64 *)(void *)(dents + at);
            at += entry->d_reclen;
            kind->search_offset = entry->d_off;
            kind->found += gfid_parse(entry->d_name, &gfid) == 0;
            find_base(kind, entry->d_name);
        }
        if (++reads >= SEARCH_READS && kind->found > 0) {
            kind->is_searching = true;
            return 0;
        }
    }
    kind->is_searching = false;
    return (int)bytes;
}

int kind_open(struct xlator *xl, int base_dir, struct kind *kind)
{
    int ret = env_mkdirat(base_dir, kind->folder, 0600);
    if (ret < 0 && ret != -EEXIST) {
        log_error(xl, ret, "cannot create the index directory %s", kind->folder);
        return ret;
    }
    kind->dir = env_openat(base_dir, kind->folder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC,
                           0);
    if (kind->dir < 0) {
        ret = kind->dir;
        log_error(xl, ret, "cannot open the index directory %s", kind->folder);
        return ret;
    }
    pthread_mutex_init(&kind->mutex, NULL);
    gfid_generate(&kind->gfid);
    ret = kind_search(kind);
    if (ret < 0)
        log_error(xl, ret, "cannot list the index directory %s", kind->folder);
    return ret;
}
