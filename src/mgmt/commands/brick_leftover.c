/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Searches a brick that is about to be removed for a file that has not been migrated. A search
 * that has an id pauses after a few seconds, and the next request with that id continues it. */
#include <errno.h>
#include <fts.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/xattr.h>

#include "fop/migration.h"
#include "mgmt/commands/rebalance.h"
#include "rpc/json_name.h"

#define HANDLES "/.glusterfs/"
#define PART_NS (2 * NS_PER_S)
#define ABANDONED_NS (600 * NS_PER_S)

struct search {
    LIST_ENTRY(search) link;
    gfid_t id;
    char *brick, *found;
    FTS *tree; /* it has no open descriptor, so it does not keep the disk busy */
    uint64_t until_ns;
    json_int_t passed;
    bool is_unfinished;
    int error;
};

static pthread_mutex_t paused_mutex = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, search) paused;

static void search_free(struct search *search)
{
    if (!search)
        return;
    if (search->tree)
        fts_close(search->tree);
    free(search->brick);
    free(search->found);
    free(search);
}
AUTO_DEFINE(search, search_free)

/* NULL: there is none with that id. Also frees those that nobody has continued. */
static struct search *paused_take(const gfid_t *id)
{
    struct search *taken = NULL, *next;
    HOLD(&paused_mutex);

    for (struct search *search = LIST_FIRST(&paused); search; search = next) {
        const bool is_wanted = !taken && gfid_equal(&search->id, id);
        next = LIST_NEXT(search, link);
        if (!is_wanted && env_now_ns() < search->until_ns + ABANDONED_NS)
            continue;
        LIST_REMOVE(search, link);
        if (is_wanted)
            taken = search;
        else
            search_free(search);
    }
    return taken;
}

static void paused_add(struct search *search)
{
    HOLD(&paused_mutex);

    LIST_INSERT_HEAD(&paused, search, link);
}

/* Handles are searched too: unlike names, they cannot be renamed out of the search's way. */
static bool holds_data(const struct search *search, const FTSENT *entry)
{
    const char *path = entry->fts_path + strlen(search->brick);
    const struct stat *st = entry->fts_statp;

    if (strncmp(path, HANDLES, strlen(HANDLES)) == 0) {
        path += strlen(HANDLES);
        bool is_handle = entry->fts_level == 4 && strcspn(path, "/") == 2 && st->st_nlink > 1;
        bool is_open = strncmp(path, "unlink/", 7) == 0 &&
                       entry->fts_namelen == UUID_TEXT_SIZE - 1 && S_ISREG(st->st_mode) &&
                       st->st_mode != LINKTO_MODE;
        if (!is_handle)
            return is_open;
    }
    return st->st_mode != LINKTO_MODE || lgetxattr(entry->fts_path, LINKTO_XATTR, NULL, 0) < 0 ||
           lgetxattr(entry->fts_path, MIGRATION_XATTR, NULL, 0) > 0;
}

/* Dot names last, so that a file is reported by its name rather than its handle. */
static int compare(const FTSENT **a, const FTSENT **b)
{
    return ((*a)->fts_name[0] == '.') - ((*b)->fts_name[0] == '.');
}

static void search_run(void *arg)
{
    struct search *search = arg;
    char *roots[] = { search->brick, NULL };

    /* An empty mount point proves nothing. */
    if (getxattr(search->brick, "trusted.glusterfs.volume-id", NULL, 0) < 0) {
        search->error = errno;
        return;
    }
    search->tree = search->tree
                       ?: fts_open(roots, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, compare);
    search->error = search->tree ? 0 : errno;
    search->is_unfinished = false;
    while (!search->found && !search->error && !search->is_unfinished) {
        errno = 0;
        FTSENT *entry = fts_read(search->tree);
        if (!entry) {
            search->error = errno;
            break;
        }
        search->passed++;
        if (entry->fts_info == FTS_DNR || entry->fts_info == FTS_ERR || entry->fts_info == FTS_NS) {
            search->error = entry->fts_errno == ENOENT ? 0 : entry->fts_errno;
        } else if (!S_ISDIR(entry->fts_statp->st_mode) && holds_data(search, entry)) {
            search->found = strdup(entry->fts_path);
            search->error = search->found ? 0 : ENOMEM;
        }
        search->is_unfinished = env_now_ns() >= search->until_ns;
    }
}

json_t *brick_leftover_here(const json_t *request, void *arg)
{
    gfid_t id = gfid_null;
    const bool has_id = gfid_parse(command_text(request, "search", ""), &id) == 0;
    AUTO(search) search = paused_take(&id);

    (void)arg;
    if (!search && command_truth(request, "continues"))
        return command_error(-1, ESTALE, "its glusterd has restarted during the search");
    if (!search && (search = calloc(1, sizeof(*search))))
        *search = (struct search){ .id = id, .brick = strdup(command_text(request, "path", "")) };
    if (!search || !search->brick)
        return NULL;
    search->until_ns = has_id ? env_now_ns() + PART_NS : UINT64_MAX;
    hop(pool_default(), search_run, search);
    if (search->error)
        return command_error(-1, search->error, "%s", strerror(search->error));
    if (search->found)
        return json_pack("{s:i, s:o}", "ret", 0, "file", name_to_json(search->found));
    json_t *reply = json_pack("{s:i, s:I, s:b}", "ret", 0, "passed", search->passed, "unfinished",
                              search->is_unfinished);
    if (search->is_unfinished)
        paused_add(TAKE(search));
    return reply;
}
