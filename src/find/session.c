/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "find/session.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/file.h>
#include <time.h>

#include "brick/own_files.h"
#include "core/small_file.h"
#include "rpc/command.h"

#define SESSIONS_DIR "/var/lib/glusterd/glusterfind"
#define DIR_FLAGS (O_RDONLY | O_DIRECTORY | O_CLOEXEC)

enum {
    FILE_NAME_SIZE = 32,
    RULE_WIDTH = 75,
};

int session_open(const char *session, const char *volume, bool creates)
{
    const char *const steps[] = { SESSIONS_DIR, session, volume };
    AUTO_FD dir = -1;

    for (size_t i = 0; i < ARRAY_SIZE(steps); i++) {
        AUTO_FD parent = TAKE_FD(dir);
        int ret = creates ? env_mkdirat(parent, steps[i], 0755) : 0;
        dir = ret < 0 && ret != -EEXIST ? ret : env_openat(parent, steps[i], DIR_FLAGS, 0);
        if (dir < 0)
            return dir;
    }
    return env_flock(dir, LOCK_EX | LOCK_NB) ?: TAKE_FD(dir);
}

bool session_has(int dir, const char *file)
{
    return env_faccessat(dir, file, F_OK, 0) == 0;
}

static int file_remove(const char *name, void *dir)
{
    return env_unlinkat(*(int *)dir, name, 0);
}

int session_remove(int dir, const char *session, const char *volume)
{
    AUTO_FD all = env_openat(AT_FDCWD, SESSIONS_DIR, DIR_FLAGS, 0);
    AUTO_FD own = env_openat(all, session, DIR_FLAGS, 0);
    int ret = dir_names_each(dir, file_remove, &dir) ?: env_unlinkat(own, volume, AT_REMOVEDIR);

    if (ret == 0)
        (void)env_unlinkat(all, session, AT_REMOVEDIR); /* it may have other volumes */
    return ret;
}

static int text_store(int dir, const char *file, const char *suffix, const char *text)
{
    char name[FILE_NAME_SIZE];

    snprintf(name, sizeof(name), "%s%s", file, suffix);
    return small_file_replace(&(struct small_file){ dir, name, text, strlen(text), .mode = 0644 });
}

static char *text_load(int dir, const char *name)
{
    AUTO_FD fd = env_openat(dir, name, O_RDONLY | O_CLOEXEC, 0);
    uint8_t *data;
    size_t bytes;

    if (fd < 0 || file_read_all(fd, &data, &bytes) < 0)
        return NULL;
    data[bytes] = '\0';
    return (char *)data;
}

int session_store(int dir, const char *suffix, int64_t time_s, const json_t *position)
{
    AUTO_FREE char *text = position ? json_dumps(position, JSON_INDENT(1)) : NULL;
    char number[FILE_NAME_SIZE];

    snprintf(number, sizeof(number), "%lld", (long long)time_s);
    int ret = env_unlinkat(dir, "status.pre", 0);
    if (!text || (ret < 0 && ret != -ENOENT))
        return text ? ret : -ENOMEM;
    return text_store(dir, "position", suffix, text) ?: text_store(dir, "status", suffix, number);
}

int session_amend(int dir, const json_t *position)
{
    AUTO_FREE char *text = json_dumps(position, JSON_INDENT(1));

    return text ? text_store(dir, "position", ".pre", text) : -ENOMEM;
}

json_t *session_position(int dir, const char *suffix)
{
    char name[FILE_NAME_SIZE];

    snprintf(name, sizeof(name), "position%s", suffix);
    AUTO_FREE char *text = text_load(dir, name);
    json_t *position = NULL;

    return text && command_parse(text, strlen(text), &position) == 0 ? position : NULL;
}

/* GlusterFS's `pre` left no position, and neither does an interrupted `post`. */
int session_advance(int dir)
{
    int ret = session_has(dir, "status.pre") ? 0 : -ENOENT;

    if (ret == 0 && session_has(dir, "position.pre"))
        ret = env_renameat2(dir, "position.pre", dir, "position", 0);
    return ret ?: env_renameat2(dir, "status.pre", dir, "status", 0) ?: env_fsync(dir, false);
}

struct listing {
    const char *session, *volume, *current;
    int all;
    unsigned rows;
};

static int row_print(const char *volume, void *arg)
{
    struct listing *listing = arg;
    char path[PATH_MAX], when[FILE_NAME_SIZE] = "Session Corrupted";
    struct tm fields;

    snprintf(path, sizeof(path), "%s/%s/status", listing->current, volume);
    AUTO_FREE char *text = text_load(listing->all, path);
    if (!text || (listing->volume && strcmp(listing->volume, volume) != 0))
        return 0;
    const time_t time_s = strtoll(text, NULL, 10);
    if (time_s > 0 && localtime_r(&time_s, &fields))
        strftime(when, sizeof(when), "%Y-%m-%d %H:%M:%S", &fields);
    if (listing->rows++ == 0) {
        printf("%-25s %-25s %-25s\n", "SESSION", "VOLUME", "SESSION TIME");
        for (unsigned i = 0; i <= RULE_WIDTH; i++)
            putchar(i < RULE_WIDTH ? '-' : '\n');
    }
    printf("%-25s %-25s %-25s\n", listing->current, volume, when);
    return 0;
}

static int rows_print(const char *session, void *arg)
{
    struct listing *listing = arg;
    AUTO_FD dir = env_openat(listing->all, session, DIR_FLAGS, 0);

    listing->current = session;
    if (dir < 0 || *session == '.' || (listing->session && strcmp(listing->session, session) != 0))
        return 0;
    return dir_names_each(dir, row_print, listing);
}

int sessions_print(const char *session, const char *volume)
{
    AUTO_FD all = env_openat(AT_FDCWD, SESSIONS_DIR, DIR_FLAGS, 0);
    struct listing listing = { .session = session, .volume = volume, .all = all };
    int ret = all == -ENOENT ? 0 : all < 0 ? all : dir_names_each(all, rows_print, &listing);

    if (ret < 0 || listing.rows > 0)
        return ret;
    if (session)
        return -ENOENT;
    puts("No sessions found.");
    return 0;
}
