/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Each use that had to wait earns its cost as credit, a guess spends its own, and a used guess
 * earns twice that. So the window doubles with each round trip while the guesses are right. */
#include "xlators/performance/md-cache/walks.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "core/env.h"

#define DIR_LIFE_NS (10 * NS_PER_S)
#define STREAM_LIFE_NS (2 * NS_PER_S)
#define GUESS_LIFE_NS NS_PER_S /* later, an unused one no longer fills the window */

enum {
    ENTRIES_MAX = 16384,
    DIRS_MAX = 1024,
    DIRS_SEARCHED = 64,
    REQUEST_COST = 4096, /* in bytes */
    CREDIT_MAX = 4 << 20,
    CREDIT_RESERVE = 96 << 10, /* for the files of the directory that the caller enters next */
    UNUSED_RUN_MAX = 8,
    WAIT_SHARE = 8, /* the caller waits for at least one part in so many */
    JUMP_ENTRIES = 64,
};

/* Guesses that are not yet used: in the caller's directory, and half of those in all. */
static const unsigned windows[CACHE_FETCH_KINDS] = {
    [CACHE_FETCH_LISTING] = 16,
    [CACHE_FETCH_DATA] = 48,
    [CACHE_FETCH_LINK] = 48,
    [CACHE_FETCH_XATTRS] = 48,
};

enum {
    IS_TAKEN = 1, /* guessed or used */
    IS_FETCHING = 2,
    IS_UNUSED = 4,  /* a guess that can still earn */
    IS_COUNTED = 8, /* in its directory's `unused` */
};

struct walk_entry {
    struct walk_dir *dir;
    struct walk_entry **slot, **gfid_slot; /* in walks.entries; the second if it was nameless */
    gfid_t gfid;
    uint32_t mode, size;
    uint32_t listed, position;
    uint8_t flags[CACHE_FETCH_KINDS];
    char name[];
};

struct walk_cursor {
    uint32_t next, passed; /* positions: of the next guess, and of the caller */
    unsigned unused;
    const struct walk_entry *previous, *latest; /* uses */
};

struct walk_dir {
    TAILQ_ENTRY(walk_dir) link;
    gfid_t gfid, parent;
    uint32_t uid, count, capacity;
    struct walk_entry **entries;
    enum walk_order order;
    uint64_t listed_ns, touched_ns;
    struct walk_cursor cursor[CACHE_FETCH_KINDS];
};

/* --- directories and entries ------------------------------------------------------------------ */

struct name_key {
    gfid_t dir;
    char name[NAME_MAX];
};

static size_t name_key_fill(struct name_key *key, const gfid_t *dir, const char *name)
{
    const size_t bytes = strnlen(name, sizeof(key->name));

    key->dir = *dir;
    memcpy(key->name, name, bytes);
    return sizeof(key->dir) + bytes;
}

static struct walk_entry *entry_find(const struct walks *walks, const void *key, size_t key_bytes)
{
    struct walk_entry **slot = map_get(&walks->entries, key, key_bytes);

    return slot ? *slot : NULL;
}

static void dir_forget(struct walks *walks, struct walk_dir *dir)
{
    for (uint32_t i = 0; i < dir->count; i++) {
        walks->nameless -= gfid_is_null(&dir->entries[i]->gfid);
        map_remove(&walks->entries, dir->entries[i]->slot);
        if (dir->entries[i]->gfid_slot)
            map_remove(&walks->entries, dir->entries[i]->gfid_slot);
        free(dir->entries[i]);
    }
    free(dir->entries);
    TAILQ_REMOVE(&walks->nearest, dir, link);
    map_remove(&walks->dirs, dir);
}

void walks_init(struct walks *walks)
{
    *walks = (struct walks){ .entries = map_of(sizeof(struct walk_entry *)),
                             .dirs = map_of(sizeof(struct walk_dir)) };
    TAILQ_INIT(&walks->nearest);
}

void walks_clear(struct walks *walks)
{
    while (!TAILQ_EMPTY(&walks->nearest))
        dir_forget(walks, TAILQ_FIRST(&walks->nearest));
    assert(walks->entries.count == 0 && walks->nameless == 0);
    map_clear(&walks->entries, NULL);
    map_clear(&walks->dirs, NULL);
}

static void dirs_trim(struct walks *walks, const struct walk_dir *spared, uint32_t wanted)
{
    struct walk_dir *last;

    while ((last = TAILQ_LAST(&walks->nearest, walk_dirs)) != spared &&
           (walks->dirs.count > DIRS_MAX || walks->entries.count + wanted > ENTRIES_MAX ||
            last->touched_ns + DIR_LIFE_NS < spared->touched_ns))
        dir_forget(walks, last);
}

static void dir_enter(struct walks *walks, struct walk_dir *dir, uint64_t now_ns)
{
    TAILQ_REMOVE(&walks->nearest, dir, link);
    TAILQ_INSERT_HEAD(&walks->nearest, dir, link);
    dir->touched_ns = now_ns;
}

/* A guessed directory is needed after its parent and its earlier siblings. */
static struct walk_dir *dir_add(struct walks *walks, const gfid_t *gfid, const gfid_t *parent)
{
    struct walk_dir *before = parent ? map_get(&walks->dirs, parent, sizeof(*parent)) : NULL;
    struct walk_dir *dir = map_put(&walks->dirs, gfid, sizeof(*gfid));

    if (!dir)
        return NULL;
    dir->gfid = *gfid;
    dir->parent = parent ? *parent : gfid_null;
    for (struct walk_dir *next; before && (next = TAILQ_NEXT(before, link)); before = next)
        if (!gfid_equal(&next->parent, parent))
            break;
    if (before)
        TAILQ_INSERT_AFTER(&walks->nearest, before, dir, link);
    else
        TAILQ_INSERT_TAIL(&walks->nearest, dir, link);
    return dir;
}

static bool dir_make_room(struct walk_dir *dir, uint32_t count)
{
    if (dir->count + count <= dir->capacity)
        return true;
    const uint32_t capacity = MAX(2 * dir->capacity, dir->count + count);
    struct walk_entry **entries = reallocarray(dir->entries, capacity, sizeof(struct walk_entry *));
    if (entries) {
        dir->entries = entries;
        dir->capacity = capacity;
    }
    return entries != NULL;
}

static void entry_add(struct walks *walks, struct walk_dir *dir, const struct dirent_entry *from)
{
    const struct iatt *stat = from->stat;
    const bool is_nameless = gfid_is_null(&stat->gfid);
    struct name_key name;
    const void *key = is_nameless ? (const void *)&name : &stat->gfid;
    const size_t key_bytes = is_nameless ? name_key_fill(&name, &dir->gfid, from->name)
                                         : sizeof(gfid_t);
    const size_t name_bytes = strlen(from->name) + 1;

    if ((is_nameless && from->type != iatt_dtype(S_IFDIR)) || name_bytes > NAME_MAX + 1 ||
        strcmp(from->name, ".") == 0 || strcmp(from->name, "..") == 0 || !from->name[0] ||
        entry_find(walks, key, key_bytes))
        return;
    AUTO_FREE struct walk_entry *entry = calloc(1, sizeof(*entry) + name_bytes);
    if (!entry || !(entry->slot = map_put(&walks->entries, key, key_bytes)))
        return;
    entry->dir = dir;
    entry->gfid = stat->gfid;
    entry->mode = is_nameless ? S_IFDIR : stat->mode;
    entry->size = (uint32_t)MIN(stat->size, (uint64_t)UINT32_MAX);
    entry->listed = entry->position = dir->count;
    memcpy(entry->name, from->name, name_bytes);
    walks->nameless += is_nameless;
    if (dir->order != ORDER_LISTED)
        dir->order = WALK_ORDERS;
    *entry->slot = entry;
    dir->entries[dir->count++] = TAKE(entry);
}

void walks_note_listing(struct walks *walks, const gfid_t *gfid, const gfid_t *parent, uint32_t uid,
                        const struct dirents *entries)
{
    const uint64_t now_ns = env_now_ns();
    struct walk_dir *dir = map_get(&walks->dirs, gfid, sizeof(*gfid));

    if (dir && (dir->touched_ns + DIR_LIFE_NS < now_ns || dir->uid != uid))
        dir_forget(walks, TAKE(dir));
    if (!dir && !(dir = dir_add(walks, gfid, parent)))
        return;
    dir->uid = uid;
    dir->listed_ns = dir->touched_ns = now_ns;
    if (!parent)
        dir_enter(walks, dir, now_ns);
    dirs_trim(walks, dir, entries->count);
    if (walks->entries.count + entries->count > ENTRIES_MAX || !dir_make_room(dir, entries->count))
        return;
    for (const struct dirent_entry *entry = entries->first; entry; entry = entry->next)
        entry_add(walks, dir, entry);
}

/* The entry keeps its place under the name too, so that another listing does not add it again. */
void walks_note_name(struct walks *walks, const gfid_t *dir, const char *name, const gfid_t *gfid)
{
    struct name_key key;
    struct walk_entry *entry = entry_find(walks, &key, name_key_fill(&key, dir, name));

    if (!entry || !gfid_is_null(&entry->gfid) || gfid_is_null(gfid) ||
        entry_find(walks, gfid, sizeof(*gfid)))
        return;
    entry->gfid_slot = map_put(&walks->entries, gfid, sizeof(*gfid));
    if (!entry->gfid_slot)
        return;
    *entry->gfid_slot = entry;
    entry->gfid = *gfid;
    walks->nameless--;
}

/* --- orders ----------------------------------------------------------------------------------- */

static int compare_in(enum walk_order order, const struct walk_entry *a, const struct walk_entry *b)
{
    const uint64_t left = order == ORDER_INODE ? gfid_ino(&a->gfid) : a->listed;
    const uint64_t right = order == ORDER_INODE ? gfid_ino(&b->gfid) : b->listed;

    return order == ORDER_NAME ? strcmp(a->name, b->name) : (left > right) - (left < right);
}

static int compare_entries(const void *a, const void *b, void *order)
{
    return compare_in(*(enum walk_order *)order, *(struct walk_entry *const *)a,
                      *(struct walk_entry *const *)b);
}

static void dir_sort(struct walk_dir *dir, enum walk_order order)
{
    if (dir->order == order || dir->count == 0)
        return;
    dir->order = order;
    qsort_r(dir->entries, dir->count, sizeof(struct walk_entry *), compare_entries, &order);
    for (uint32_t i = 0; i < dir->count; i++)
        dir->entries[i]->position = i;
    for (unsigned kind = 0; kind < CACHE_FETCH_KINDS; kind++) {
        struct walk_cursor *cursor = &dir->cursor[kind];
        const uint32_t position = cursor->latest ? cursor->latest->position : 0;
        cursor->next = position < JUMP_ENTRIES ? 0 : position;
        cursor->passed = 0;
    }
}

static bool is_of_kind(const struct walks *walks, const struct walk_entry *entry,
                       enum cache_fetch kind)
{
    switch (kind) {
    case CACHE_FETCH_LISTING:
        return S_ISDIR(entry->mode);
    case CACHE_FETCH_DATA:
        return S_ISREG(entry->mode) && entry->size > 0 && entry->size <= walks->file_bytes_max;
    case CACHE_FETCH_LINK:
        return S_ISLNK(entry->mode);
    default:
        return true;
    }
}

/* Whether the latest two uses in the directory are neighbours in that order. */
static bool is_in_order(const struct walks *walks, const struct walk_dir *dir,
                        enum cache_fetch kind, enum walk_order order)
{
    const struct walk_entry *before = dir->cursor[kind].previous, *after = dir->cursor[kind].latest;

    if (!before || compare_in(order, before, after) >= 0)
        return false;
    for (uint32_t i = 0; i < dir->count; i++) {
        const struct walk_entry *other = dir->entries[i];
        if (is_of_kind(walks, other, kind) && compare_in(order, before, other) < 0 &&
            compare_in(order, other, after) < 0)
            return false;
    }
    return true;
}

/* Returns whether the caller follows one. */
static bool order_learn(struct walks *walks, const struct walk_dir *dir, enum cache_fetch kind)
{
    for (unsigned i = 0; i < WALK_ORDERS; i++) {
        const enum walk_order order = (walks->order + i) % WALK_ORDERS;
        if (is_in_order(walks, dir, kind, order)) {
            walks->order = order;
            return true;
        }
    }
    return false;
}

/* --- uses ------------------------------------------------------------------------------------- */

static uint64_t cost_of(const struct walk_entry *entry, enum cache_fetch kind)
{
    return REQUEST_COST + (kind == CACHE_FETCH_DATA ? entry->size : 0);
}

static void earn(struct walk_stream *stream, uint64_t cost)
{
    stream->credit = MIN(stream->credit + cost, (uint64_t)CREDIT_MAX);
}

static void uncount(struct walk_entry *entry, enum cache_fetch kind)
{
    entry->dir->cursor[kind].unused -= (entry->flags[kind] & IS_COUNTED) != 0;
    entry->flags[kind] &= ~IS_COUNTED;
}

/* The guesses that the caller has passed leave the window. */
static void cursor_follow(struct walk_entry *entry, enum cache_fetch kind)
{
    struct walk_cursor *cursor = &entry->dir->cursor[kind];

    cursor->previous = cursor->latest;
    cursor->latest = entry;
    uncount(entry, kind);
    for (; cursor->passed < entry->position; cursor->passed++)
        uncount(entry->dir->entries[cursor->passed], kind);
    if (entry->position >= cursor->next + JUMP_ENTRIES)
        cursor->next = entry->position;
}

static void stream_follow(struct walk_stream *stream, const struct walk_use *use)
{
    const struct call *call = use->call;

    if (stream->caller.uid != call->uid || stream->used_ns + STREAM_LIFE_NS < use->began_ns)
        *stream = (struct walk_stream){ 0 };
    stream->caller.uid = call->uid;
    stream->caller.gid = call->gid;
    stream->caller.group_count = MIN(call->group_count, (uint32_t)WALK_GROUPS_MAX);
    for (uint32_t i = 0; i < stream->caller.group_count; i++)
        stream->caller.groups[i] = call->groups[i];
}

bool walks_note_use(struct walks *walks, const struct walk_use *use)
{
    struct walk_entry *entry = entry_find(walks, use->gfid, sizeof(gfid_t));
    struct walk_stream *stream = &walks->stream[use->kind];

    if (!entry || entry->dir->uid != use->call->uid ||
        entry->dir->touched_ns + DIR_LIFE_NS < use->began_ns ||
        entry->dir->cursor[use->kind].latest == entry)
        return false;
    const uint8_t flags = entry->flags[use->kind];
    stream_follow(stream, use);
    dir_enter(walks, entry->dir, use->began_ns);
    cursor_follow(entry, use->kind);
    entry->flags[use->kind] = (flags & IS_FETCHING) | IS_TAKEN;
    if (!(flags & IS_UNUSED))
        return true;
    earn(stream, 2 * cost_of(entry, use->kind));
    stream->unused_run = 0;
    stream->used_ns = use->began_ns;
    walks->hits++;
    return false;
}

void walks_note_miss(struct walks *walks, const struct walk_use *use)
{
    struct walk_entry *entry = entry_find(walks, use->gfid, sizeof(gfid_t));
    struct walk_stream *stream = &walks->stream[use->kind];
    const uint64_t now_ns = env_now_ns();

    if (!entry || !is_of_kind(walks, entry, use->kind))
        return;
    if (order_learn(walks, entry->dir, use->kind) || stream->unused_run < UNUSED_RUN_MAX)
        earn(stream, cost_of(entry, use->kind));
    /* A walk has begun with the listing of the parent. */
    const uint64_t since_ns = stream->used_ns
                                  ?: use->kind == CACHE_FETCH_LISTING ? entry->dir->listed_ns
                                                                      : 0;
    stream->is_waiting = since_ns && (now_ns - use->began_ns) * WAIT_SHARE >= now_ns - since_ns;
    stream->used_ns = now_ns;
}

bool walks_is_fetching(const struct walks *walks, enum cache_fetch kind, const gfid_t *gfid)
{
    const struct walk_entry *entry = entry_find(walks, gfid, sizeof(*gfid));

    return entry && (entry->flags[kind] & IS_FETCHING);
}

/* --- guesses ---------------------------------------------------------------------------------- */

static struct walk_entry *dir_next(const struct walks *walks, struct walk_dir *dir,
                                   enum cache_fetch kind)
{
    struct walk_cursor *cursor = &dir->cursor[kind];

    dir_sort(dir, walks->order);
    for (; cursor->next < dir->count; cursor->next++) {
        struct walk_entry *entry = dir->entries[cursor->next];
        if (!entry->flags[kind] && is_of_kind(walks, entry, kind))
            return entry;
    }
    return NULL;
}

static struct walk_entry *stream_next(struct walks *walks, enum cache_fetch kind, uint64_t now_ns)
{
    const struct walk_stream *stream = &walks->stream[kind];
    struct walk_dir *dir = TAILQ_FIRST(&walks->nearest);
    unsigned unused = 0;

    if (!stream->is_waiting || stream->credit < REQUEST_COST ||
        stream->used_ns + STREAM_LIFE_NS < now_ns)
        return NULL;
    for (unsigned i = 0; dir && i < DIRS_SEARCHED; i++, dir = TAILQ_NEXT(dir, link)) {
        if (dir->uid != stream->caller.uid || dir->touched_ns + DIR_LIFE_NS < now_ns)
            continue;
        unused += dir->touched_ns + GUESS_LIFE_NS < now_ns ? 0 : dir->cursor[kind].unused;
        if (unused >= 2 * windows[kind])
            return NULL;
        struct walk_entry *entry = dir->cursor[kind].unused < windows[kind]
                                       ? dir_next(walks, dir, kind)
                                       : NULL;
        const uint64_t reserve = i > 0 && kind != CACHE_FETCH_LISTING ? CREDIT_RESERVE : 0;
        if (entry)
            return cost_of(entry, kind) + reserve <= stream->credit ? entry : NULL;
    }
    return NULL;
}

bool walks_next(struct walks *walks, struct walk_guess *ret_guess)
{
    const uint64_t now_ns = env_now_ns();

    for (enum cache_fetch kind = 0; kind < CACHE_FETCH_KINDS; kind++) {
        struct walk_stream *stream = &walks->stream[kind];
        struct walk_entry *entry = stream_next(walks, kind, now_ns);
        if (!entry)
            continue;
        stream->credit -= cost_of(entry, kind);
        stream->unused_run++;
        entry->flags[kind] = IS_TAKEN | IS_FETCHING | IS_UNUSED | IS_COUNTED;
        entry->dir->cursor[kind].unused++;
        walks->guesses++;
        *ret_guess = (struct walk_guess){
            kind, stream->caller, entry->gfid, entry->dir->gfid, entry->mode, entry->size, ""
        };
        snprintf(ret_guess->name, sizeof(ret_guess->name), "%s", entry->name);
        return true;
    }
    return false;
}

/* A guess that was cached already earns nothing, so a walk of a cached tree ends the guessing. */
void walks_note_done(struct walks *walks, const struct walk_guess *guess, bool was_fetched)
{
    struct name_key key;
    struct walk_entry *entry = entry_find(walks, &key,
                                          name_key_fill(&key, &guess->dir, guess->name))
                                   ?: entry_find(walks, &guess->gfid, sizeof(gfid_t));

    if (!entry)
        return;
    entry->flags[guess->kind] &= ~IS_FETCHING;
    if (was_fetched)
        return;
    entry->flags[guess->kind] &= ~IS_UNUSED;
    uncount(entry, guess->kind);
}
