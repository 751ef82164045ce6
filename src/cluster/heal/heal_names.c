/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/heal/heal_names.h"

#include <xxhash.h>

#include "core/env.h"
#include "fop/fragments.h"

enum {
    LISTING_BYTES = 128 * 1024,
    FILTER_BUCKETS = 1 << 16,
};

void name_set_fini(struct map *names)
{
    map_clear(names, NULL);
}

/* --- a table of what the bricks have under each name ------------------------------------------ */

struct seen_name {
    gfid_t gfid;
    brick_set bricks; /* have that gfid under the name */
};

/* A brick's later word on a name replaces its earlier one. */
static int table_add(void *table, unsigned brick, const char *name, const gfid_t *gfid)
{
    struct seen_name *seen = map_put(table, name, strlen(name));
    if (!seen)
        return -ENOMEM;

    seen->bricks &= ~BRICK_BIT(brick);
    if (!seen->bricks)
        seen->gfid = *gfid;
    if (gfid_equal(&seen->gfid, gfid) && !gfid_is_null(gfid))
        seen->bricks |= BRICK_BIT(brick);
    return 0;
}

struct map names_equal_empty(void)
{
    return map_of(sizeof(struct seen_name));
}

void names_note_equal(struct map *equal, const char *name, const gfid_t *gfid, brick_set bricks)
{
    struct seen_name *seen = map_put(equal, name, strlen(name));

    if (seen) /* otherwise it is only visited again */
        *seen = (struct seen_name){ *gfid, bricks };
}

static int table_drain(const struct heal *dir, struct map *table, brick_set bricks,
                       struct map *names)
{
    for (struct seen_name *seen; (seen = map_next(table, NULL)); map_remove(table, seen)) {
        const char *name = map_key(table, seen);
        if (seen->bricks != bricks && !heal_name_is_private(dir, name) &&
            !map_put(names, name, strlen(name)))
            return -ENOMEM;
    }
    return 0;
}

/* --- records ---------------------------------------------------------------------------------- */

struct reading {
    struct names_search *search;
    struct dict *requests[CLUSTER_BRICKS_MAX];
    struct writer logs[CLUSTER_BRICKS_MAX];
    brick_set unread;
    bool is_complete, has_version;
    uint64_t version;
};

static void reading_fini(struct reading *reading)
{
    for_each_brick(i, reading->search->asked) {
        dict_unref(reading->requests[i]);
        writer_fini(&reading->logs[i]);
    }
}

/* A brick that fails, or does not know the query, has no record. */
static struct names_page page_of(const struct heal *dir, unsigned brick)
{
    const struct dict_value *value = dir->fan->leg[brick].ret < 0
                                         ? NULL
                                         : dict_get(heal_reply(dir, brick)->xattrop.xdata,
                                                    NAMES_QUERY_KEY);
    struct names_page page;

    if (!value || !value->data)
        return (struct names_page){ 0 };
    struct reader r = reader_of((void *)(uintptr_t)value->data, value->bytes);
    return names_page_read(&r, &page) < 0 ? (struct names_page){ 0 } : page;
}

static void page_take(struct reading *reading, unsigned brick, enum names_since since,
                      const struct names_page *page)
{
    struct writer *log = &reading->logs[brick];

    if (since != NAMES_SINCE_POSITION && page->is_complete) {
        reading->search->versions_differ |= reading->has_version &&
                                            reading->version != page->version;
        reading->version = page->version;
        reading->has_version = true;
    }
    writer_raw(log, page->log.pos, reader_left(&page->log));
    reading->search->at[brick] = page->next;
    reading->is_complete &= page->is_complete && writer_ok(log) && log->used <= NAMES_LOG_BYTES_MAX;
    if (!page->has_more || !writer_ok(log) || log->used > NAMES_LOG_BYTES_MAX)
        reading->unread &= ~BRICK_BIT(brick);
}

static int pages_read(struct heal *dir, struct reading *reading, enum names_since since)
{
    const struct names_search *search = reading->search;
    const brick_set bricks = reading->unread;
    struct xattrop_args in[CLUSTER_BRICKS_MAX];

    for_each_brick(i, bricks) {
        const struct names_query query = { since, search->at[i] };
        dict_unref(TAKE(reading->requests[i]));
        if (words_put(&reading->requests[i], NAMES_QUERY_KEY, &query, sizeof(query)) < 0)
            return -ENOMEM;
        in[i] = (struct xattrop_args){ dir->inode, search->type, search->zeros,
                                       reading->requests[i] };
    }
    for_each_brick(i, bricks)
        heal_start(dir, dir->fan, i, FOP_XATTROP, &in[i]);
    fanout_wait(dir->fan);
    for_each_brick(i, bricks) {
        const struct names_page page = page_of(dir, i);
        page_take(reading, i, since, &page);
    }
    return 0;
}

static int log_tabulate(const struct writer *log, unsigned brick, struct map *table)
{
    struct reader r = log->used ? reader_of(log->data, log->used) : (struct reader){ 0 };
    struct name_change change;
    int ret;

    while ((ret = name_change_read(&r, &change)) > 0)
        if (table_add(table, brick, change.name, &change.gfid) < 0)
            return -ENOMEM;
    return ret;
}

static void table_clear(struct map **table)
{
    map_clear(*table, NULL);
}

/* A name whose last change had the same result on every brick needs no visit. */
int names_recorded(struct heal *dir, struct names_search *search, struct map *names)
{
    __attribute__((cleanup(reading_fini))) struct reading reading = { .search = search,
                                                                      .unread = search->asked,
                                                                      .is_complete = true };
    struct map own = names_equal_empty();
    __attribute__((cleanup(table_clear))) struct map *table = search->equal ?: &own;
    int ret = 0;

    assert(bricks_within(search->asked, search->compared));
    search->versions_differ = false;
    for (enum names_since since = search->since; ret == 0 && reading.unread;
         since = NAMES_SINCE_POSITION)
        ret = pages_read(dir, &reading, since);
    if (ret < 0 || !reading.is_complete || search->versions_differ)
        return ret;
    for_each_brick(i, search->asked)
        ret = ret < 0 ? ret : log_tabulate(&reading.logs[i], i, table);
    if (ret < 0)
        return ret == -EBADMSG ? 0 : ret;
    return table_drain(dir, table, search->compared, names) ?: 1;
}

/* --- listings --------------------------------------------------------------------------------- */

typedef int entry_fn(void *arg, unsigned brick, const char *name, const gfid_t *gfid);

static int entries_visit(const struct heal *dir, unsigned brick, entry_fn *visit, void *arg,
                         uint64_t *offset)
{
    int ret = 0;

    for (const struct dirent_entry *entry = heal_reply(dir, brick)->readdirp.entries.first;
         entry && ret == 0; entry = entry->next) {
        *offset = entry->off;
        if (name_is_entry(entry->name) && !heal_name_is_private(dir, entry->name))
            ret = visit(arg, brick, entry->name, &entry->stat->gfid);
    }
    return ret;
}

/* Lists the bricks side by side. */
static int bricks_list(struct heal *dir, brick_set bricks, entry_fn *visit, void *arg)
{
    struct readdirp_args in[CLUSTER_BRICKS_MAX];
    int ret = 0;

    for_each_brick(i, bricks)
        in[i] = (struct readdirp_args){ .fd = dir->fd, .size = LISTING_BYTES };
    for (brick_set asked; ret == 0 && (asked = bricks);) {
        for_each_brick(i, asked)
            heal_start(dir, dir->fan, i, FOP_READDIRP, &in[i]);
        ret = heal_wait(dir, asked);
        for_each_brick(i, ret == 0 ? asked : 0) {
            bricks &= heal_reply(dir, i)->readdirp.entries.count ? bricks : ~BRICK_BIT(i);
            ret = ret < 0 ? ret : entries_visit(dir, i, visit, arg, &in[i].offset);
        }
    }
    return ret;
}

int names_compare(struct heal *dir, brick_set bricks, struct map *names)
{
    NAME_SET table = map_of(sizeof(struct seen_name));

    return bricks_list(dir, bricks, table_add, &table) ?: table_drain(dir, &table, bricks, names);
}

/* Each entry adds a random number, given by its name and gfid, times its brick's weight. The
 * weights add up to 0, so an entry that every brick has leaves no trace. */
struct name_filter {
    const struct heal *dir;
    uint64_t seed, weights[CLUSTER_BRICKS_MAX];
    uint64_t sums[FILTER_BUCKETS];
};

static uint64_t name_hash_of(const struct name_filter *filter, const char *name)
{
    return XXH3_64bits_withSeed(name, strlen(name), filter->seed);
}

/* An entry without a gfid differs from every other. */
static int filter_add(void *arg, unsigned brick, const char *name, const gfid_t *gfid)
{
    struct name_filter *filter = arg;
    const uint64_t hash = name_hash_of(filter, name), salt = gfid_is_null(gfid) ? brick : 0;

    filter->sums[hash % FILTER_BUCKETS] += filter->weights[brick] *
                                           XXH3_64bits_withSeed(gfid, sizeof(*gfid), hash + salt);
    return heal_must_yield(filter->dir) ? -ECANCELED : 0;
}

int name_filter_new(struct heal *dir, brick_set bricks, struct name_filter **ret_filter)
{
    AUTO_FREE struct name_filter *filter = calloc(1, sizeof(*filter));
    const unsigned first = bricks_first(bricks);

    if (!filter)
        return -ENOMEM;
    filter->dir = dir;
    env_random(&filter->seed, sizeof(filter->seed));
    for_each_brick(i, bricks & ~BRICK_BIT(first)) {
        env_random(&filter->weights[i], sizeof(filter->weights[i]));
        filter->weights[first] -= filter->weights[i];
    }
    const int ret = bricks_list(dir, bricks, filter_add, filter);
    if (ret == 0)
        *ret_filter = TAKE(filter);
    return ret;
}

bool name_filter_passes(const struct name_filter *filter, const char *name)
{
    return filter->sums[name_hash_of(filter, name) % FILTER_BUCKETS] != 0;
}
