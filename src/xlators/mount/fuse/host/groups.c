/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/host/groups.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "core/env_proc.h"

/* --- /proc/PID/status ------------------------------------------------------------------------ */
static uint32_t numbers_parse(const char *text, uint32_t *numbers, uint32_t max)
{
    uint32_t count = 0;

    while (count < max) {
        char *end;
        text += strspn(text, " \t");
        if (*text < '0' || *text > '9')
            break;
        numbers[count++] = (uint32_t)strtoul(text, &end, 10);
        text = end;
    }
    return count;
}

static struct group_list *groups_read(int32_t pid)
{
    AUTO_FREE char *status = NULL;
    if (env_status_read(pid, &status) < 0)
        return NULL;
    const char *field = env_status_field(status, "Groups");
    if (!field)
        return NULL;

    uint32_t room = (uint32_t)MIN(strcspn(field, "\n") / 2 + 1, (size_t)GROUPS_MAX);
    struct group_list *list = malloc(sizeof(*list) + room * sizeof(list->gids[0]));
    if (!list)
        return NULL;
    list->refs = 1;
    list->count = numbers_parse(field, list->gids, room);
    return list;
}

/* The last of a field's `count` numbers. */
static bool status_number(const char *status, const char *key, uint32_t count, uint32_t *ret_number)
{
    const char *field = env_status_field(status, key);
    uint32_t numbers[4];

    assert(count > 0 && count <= ARRAY_SIZE(numbers));
    if (!field || numbers_parse(field, numbers, count) != count)
        return false;
    *ret_number = numbers[count - 1];
    return true;
}

bool process_ids_read(int32_t pid, uint32_t *ret_uid, uint32_t *ret_gid, uint32_t *ret_parent)
{
    AUTO_FREE char *status = NULL;

    return env_status_read(pid, &status) == 0 && status_number(status, "Uid", 4, ret_uid) &&
           status_number(status, "Gid", 4, ret_gid) && status_number(status, "PPid", 1, ret_parent);
}

uint64_t process_capabilities(int32_t pid)
{
    AUTO_FREE char *status = NULL;

    return env_status_read(pid, &status) < 0 ? 0 : env_status_number(status, "CapEff", 16);
}

/* 1 or 0, and whose thread it is. Once it exits and closes its files, only the whole process has
 * the signal, its thread has not. */
static int kill_read(int32_t pid, int32_t *ret_process)
{
    AUTO_FREE char *status = NULL;
    int ret = env_status_read(pid, &status);

    if (ret < 0)
        return ret;
    *ret_process = (int32_t)env_status_number(status, "Tgid", 10) ?: pid;
    return env_status_has_kill(status, "SigPnd") || env_status_has_kill(status, "ShdPnd");
}

bool process_is_dying(int32_t pid)
{
    int32_t process;
    int ret = kill_read(pid, &process);

    return ret > 0 || ret == -ENOENT || ret == -ESRCH;
}

bool process_is_killed(int32_t pid, int32_t *process)
{
    int ret = kill_read(pid, process);
    bool is_gone = ret == -ENOENT || ret == -ESRCH;

    return ret > 0 || (is_gone && *process && process_is_dying(*process));
}

/* --- memory ----------------------------------------------------------------------------------- */
void group_list_unref(struct group_list *list)
{
    if (list && --list->refs == 0)
        free(list);
}

void group_cache_init(struct group_cache *cache, uint64_t lifetime_ns)
{
    *cache = (struct group_cache){ .lifetime_ns = lifetime_ns };
    pthread_mutex_init(&cache->mutex, NULL);
}

void group_cache_fini(struct group_cache *cache)
{
    for (int i = 0; i < GROUPS_CACHED; i++)
        group_list_unref(cache->entries[i].list);
    pthread_mutex_destroy(&cache->mutex);
}

static struct group_list *cache_find(struct group_cache *cache, int32_t pid, uint32_t uid,
                                     uint32_t gid)
{
    HOLD(&cache->mutex);
    struct group_entry *entry = &cache->entries[(uint32_t)pid % GROUPS_CACHED];
    if (!entry->list || entry->pid != pid || entry->uid != uid || entry->gid != gid ||
        env_now_ns() >= entry->until_ns)
        return NULL;
    entry->list->refs++;
    return entry->list;
}

static void cache_store(struct group_cache *cache, int32_t pid, uint32_t uid, uint32_t gid,
                        struct group_list *list)
{
    HOLD(&cache->mutex);
    struct group_entry *entry = &cache->entries[(uint32_t)pid % GROUPS_CACHED];
    list->refs++;
    group_list_unref(entry->list);
    *entry = (struct group_entry){ .pid = pid,
                                   .uid = uid,
                                   .gid = gid,
                                   .list = list,
                                   .until_ns = env_now_ns() + cache->lifetime_ns };
}

void groups_get(struct group_cache *cache, int32_t pid, uint32_t uid, uint32_t gid, bool fresh,
                struct group_list **ret_list, bool *ret_remembered)
{
    struct group_list *list = fresh ? NULL : cache_find(cache, pid, uid, gid);

    *ret_remembered = list != NULL;
    if (!list) {
        list = groups_read(pid);
        if (list && cache->lifetime_ns)
            cache_store(cache, pid, uid, gid, list);
    }
    *ret_list = list;
}
