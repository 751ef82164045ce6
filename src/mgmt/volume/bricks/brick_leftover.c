/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Searches a brick that is about to be removed for a file that has not been migrated. It walks in
 * sorted order, so a path says how far it has got. The position is kept on the brick, which removes
 * it when a file arrives. If the brick cannot do so, the position lasts only for one command. */
#include <errno.h>
#include <fts.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>

#include "brick/contents.h"
#include "brick/layout.h"
#include "brick/mount_id.h"
#include "brick/own_files.h"
#include "core/escape.h"
#include "fop/migration.h"
#include "job/job.h"
#include "job/pacer.h"
#include "mgmt/command/ask.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/config/volume.h"
#include "mgmt/volume/bricks/rebalance.h"
#include "rpc/json_name.h"

#define HANDLES "/.glusterfs/"
#define POSITION_PATH BRICK_UNLINK_DIR "/" SEARCH_POSITION_FILE
#define PART_NS (2 * NS_PER_S)
#define SLICE_NS (50 * NS_PER_MS) /* between two calls of the pacer */
#define SAMPLE_LIMIT_NS (250 * NS_PER_MS)

enum {
    CLAIM_POLL_MS = 50,
    POSITION_BYTES_MAX = 4096, /* one page, so that a kill cannot tear it */
};

struct search {
    struct job job; /* one part of it */
    struct glusterd *glusterd;
    const char *volume, *brick, *task;
    int root, file;   /* no file: the position travels with the requests */
    json_t *basis;    /* for which a position in the file holds */
    json_t *position; /* "after": the last path below the brick; "passed", "total", "is-done" */
    json_int_t passed;
    const char *path;  /* that the walk has just checked */
    FTS *tree;         /* NULL: this part's walk is over */
    char *after;       /* where this part began */
    uint64_t until_ns; /* when it ends; 0: it is still on its way there */
    char *found;
    int error;
};

static void search_fini(struct search *search)
{
    close_auto(&search->root);
    close_auto(&search->file);
    json_decref(search->basis);
    json_decref(search->position);
    free(search->after);
    free(search->found);
    job_end(&search->job);
}

/* --- the position ----------------------------------------------------------------------------- */

/* A disk that has lost power may have files again whose removal was not synced. */
static json_t *basis_make(const struct search *search)
{
    AUTO_FD own = brick_folder_open(search->root, BRICK_OWN_DIR);
    gfid_t boot;

    if (own < 0 || boot_id_get(&boot) < 0)
        return NULL;
    return json_pack("[s, o, I]", search->task, uuid_to_json(&boot),
                     (json_int_t)brick_superblock_id(own));
}

/* Without a valid position it leaves a new, empty file. */
static void position_load(void *arg)
{
    struct search *search = arg;
    char text[POSITION_BYTES_MAX + 1] = "";
    json_auto_t *stored = NULL;

    search->root = env_openat(AT_FDCWD, search->brick, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    if (search->root < 0 || !(search->basis = basis_make(search)))
        return;
    search->file = env_openat(search->root, POSITION_PATH, O_RDWR | O_CLOEXEC, 0);
    if (search->file >= 0 && file_read_at(search->file, text, POSITION_BYTES_MAX, 0) > 0 &&
        command_parse(text, strlen(text), &stored) == 0 &&
        json_equal(json_object_get(stored, "basis"), search->basis)) {
        search->position = TAKE(stored);
        return;
    }
    close_auto(&search->file);
    (void)env_unlinkat(search->root, POSITION_PATH, 0); /* the open tells */
    search->file = env_openat(search->root, POSITION_PATH, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC,
                              0600);
    search->position = json_pack("{s:O, s:I}", "basis", search->basis, "total",
                                 (json_int_t)brick_estimate_names(search->root));
}

static void file_give_up(struct search *search)
{
    close_auto(&search->file);
    search->file = -1;
}

static void position_save(struct search *search, const char *key, json_t *value)
{
    if (json_object_set_new(search->position, key, value) < 0 ||
        json_object_set_new(search->position, "passed", json_integer(search->passed)) < 0)
        search->error = ENOMEM;
    AUTO_FREE char *text = json_dumps(search->position, JSON_COMPACT);
    if (search->file >= 0 && (!text || strlen(text) >= POSITION_BYTES_MAX ||
                              file_write_at(search->file, text, strlen(text) + 1, 0) < 0))
        file_give_up(search);
}

static void path_save(struct job *job)
{
    struct search *search = container_of(job, struct search, job);

    position_save(search, "after", json_string(search->path));
}

static const struct job_type search_job = { "remove-brick-commit", "names", .save = path_save,
                                            .save_steps = 64 };

/* Two commands take turns, and each goes on from the other's position. */
static int search_claim(struct search *search)
{
    const struct job_target target = { search->glusterd, search->volume, search->brick };
    const uint64_t until_ns = search->task ? env_now_ns() + PART_NS : UINT64_MAX;
    int ret;

    while ((ret = job_claim(&search->job, &search_job, &target)) < 0 && env_now_ns() < until_ns)
        env_sleep(CLAIM_POLL_MS * NS_PER_MS);
    return ret;
}

/* Owned. NULL: no reply, or a refusal. */
static json_t *brick_ask(const struct search *search, const char *what, uint64_t limit_ns)
{
    AUTO(config) config = pool_get(search->glusterd->pool);
    const struct volume *volume = config_volume(config, search->volume);
    const int index = brick_at(volume, &config->node, search->brick);
    json_auto_t *ask = json_pack("{s:s, s:s}", "command", "ask", "what", what), *reply = NULL;

    if (index < 0 || !ask ||
        bricks_ask(search->glusterd->bricks, volume, (unsigned)index, ask, env_now_ns() + limit_ns,
                   &reply) < 0)
        return NULL;
    return command_number(reply, "ret", -1) == 0 ? TAKE(reply) : NULL;
}

static bool brick_watches(const struct search *search)
{
    json_auto_t *reply = brick_ask(search, "watch-arrivals", ASK_LIMIT_S * NS_PER_S);

    return reply != NULL;
}

static int64_t brick_busy_ns(void *search)
{
    json_auto_t *reply = brick_ask(search, BUSY_TIME_REQUEST, SAMPLE_LIMIT_NS);

    return command_number(reply, BUSY_TIME_REQUEST, -1);
}

/* --- the walk --------------------------------------------------------------------------------- */

/* Handles are searched too: unlike names, they cannot be renamed out of the search's way. */
static bool holds_data(const struct search *search, const FTSENT *entry, const struct stat *st)
{
    const char *path = entry->fts_path + strlen(search->brick);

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

/* Dot names last, so that a file is reported by its name rather than its handle. unlink/ follows
 * the handles, from which files move there. Each name ends at a slash. */
static int names_compare(const char *a, const char *b)
{
    const size_t a_bytes = strcspn(a, "/"), b_bytes = strcspn(b, "/");

    return (a[0] == '.') - (b[0] == '.') ?: memcmp(a, b, MIN(a_bytes, b_bytes))
                                                ?: (a_bytes > b_bytes) - (a_bytes < b_bytes);
}

static int entries_compare(const FTSENT **a, const FTSENT **b)
{
    return names_compare((*a)->fts_name, (*b)->fts_name);
}

/* Both are empty or begin with a slash. 0: `path` is `after`, or leads to it. */
static int paths_compare(const char *path, const char *after)
{
    int order = 0;

    for (; order == 0 && *path && *after; after = strchrnul(after + 1, '/')) {
        order = names_compare(path + 1, after + 1);
        path = strchrnul(path + 1, '/');
    }
    return order ?: *path != '\0';
}

static void entry_check(struct search *search, FTS *tree, FTSENT *entry)
{
    struct stat st;

    if (entry->fts_info == FTS_D)
        return;
    if (entry->fts_info == FTS_DNR || entry->fts_info == FTS_ERR || entry->fts_info == FTS_NS) {
        search->error = entry->fts_errno == ENOENT ? 0 : entry->fts_errno;
    } else if (lstat(entry->fts_path, &st) < 0) {
        search->error = errno == ENOENT ? 0 : errno;
    } else if (S_ISDIR(st.st_mode)) {
        fts_set(tree, entry, entry->fts_info == FTS_NSOK ? FTS_AGAIN : FTS_SKIP);
    } else if (holds_data(search, entry, &st)) {
        search->found = strdup(entry->fts_path);
        search->error = search->found ? 0 : ENOMEM;
    }
}

/* A part's time begins at the position, so that it gets on however long the way there is.
 * Returns whether the part has another slice. */
static bool tree_walk(struct search *search, FTS *tree)
{
    const uint64_t total = (uint64_t)command_number(search->position, "total", 0);
    const uint64_t slice_until_ns = env_now_ns() + SLICE_NS;

    for (FTSENT *entry; errno = 0, (entry = fts_read(tree));) {
        const char *path = entry->fts_path + strlen(search->brick);
        const int order = paths_compare(path, search->after);
        if (order < 0 && entry->fts_info == FTS_D)
            fts_set(tree, entry, FTS_SKIP);
        if (order < 0 || entry->fts_info == FTS_DP)
            continue;
        entry_check(search, tree, entry);
        if (search->found || search->error)
            return false;
        search->passed += order > 0;
        job_progress(&search->job, (uint64_t)search->passed, total);
        if (order == 0 || !search->task || !name_is_utf8(path))
            continue;
        search->until_ns = search->until_ns ?: env_now_ns() + PART_NS;
        const bool must_pause = env_now_ns() >= search->until_ns;
        search->path = path;
        if (must_pause)
            job_save(&search->job);
        else
            job_step(&search->job);
        if (must_pause || search->error)
            return false;
        if (env_now_ns() >= slice_until_ns)
            return true;
    }
    search->error = errno;
    if (!search->error)
        position_save(search, "is-done", json_true());
    return false;
}

static void walk_begin(void *arg)
{
    struct search *search = arg;
    AUTO_FREE char *brick = strdup(search->brick);

    search->after = strdup(field(search->position, "after"));
    /* An empty mount point proves nothing. */
    if (!brick || !search->after || getxattr(brick, "trusted.glusterfs.volume-id", NULL, 0) < 0) {
        search->error = errno;
        return;
    }
    search->passed = command_number(search->position, "passed", 0);
    if (command_truth(search->position, "is-done"))
        return;
    search->tree = fts_open((char *[]){ brick, NULL },
                            FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR | FTS_NOSTAT,
                            entries_compare);
    if (!search->tree)
        search->error = errno;
}

static void slice_run(void *arg)
{
    struct search *search = arg;
    struct stat st;

    if (tree_walk(search, search->tree))
        return;
    fts_close(TAKE(search->tree));
    if (search->file >= 0 && (env_fstat(search->file, &st) < 0 || st.st_nlink == 0))
        json_object_clear(search->position); /* a file has arrived */
}

/* It is urgent, because a command waits for it. */
static void search_run(struct search *search)
{
    struct pace pace = {
        .is_urgent = true, .arg = search, .job = &search->job, .busy_ns = brick_busy_ns
    };
    struct pacer pacer;

    pacer_init(&pacer);
    hop(pool_default(), walk_begin, search);
    while (search->tree) {
        const json_int_t before = search->passed;
        hop(pool_default(), slice_run, search);
        pace.bytes = (uint64_t)(search->passed - before) * PACER_ENTRY_BYTES;
        if (search->tree)
            pacer_pause(&pacer, &pace);
    }
    pacer_fini(&pacer);
}

/* Without a task, it searches the whole brick at once. */
json_t *brick_leftover_here(const json_t *request, void *arg)
{
    __attribute__((cleanup(search_fini))) struct search search = {
        .glusterd = arg,
        .volume = field(request, "volume"),
        .brick = field(request, "path"),
        .task = command_text(request, "task", NULL),
        .root = -1,
        .file = -1,
        .position = json_deep_copy(json_object_get(request, "position")),
    };

    if (search_claim(&search) < 0)
        return json_pack("{s:i, s:i, s:b, s:b}", "ret", 0, "passed", 0, "has-begun", false,
                         "unfinished", true);
    if (search.task && !search.position)
        hop(pool_default(), position_load, &search);
    const bool has_begun = !field_is_known(search.position, "passed");
    if (has_begun && search.file >= 0 && !brick_watches(&search))
        file_give_up(&search);
    search.position = search.position ?: json_object();
    search_run(&search);
    if (search.error)
        return command_error(-1, search.error, "%s", strerror(search.error));
    if (search.found)
        return json_pack("{s:i, s:o}", "ret", 0, "file", name_to_json(search.found));
    return json_pack("{s:i, s:I, s:O*, s:b, s:b, s:O*}", "ret", 0, "passed", search.passed, "total",
                     json_object_get(search.position, "total"), "has-begun", has_begun,
                     "unfinished", !command_truth(search.position, "is-done"), "position",
                     search.file < 0 ? search.position : NULL);
}
