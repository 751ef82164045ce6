/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/subdir.h"

#include <errno.h>
#include <string.h>

#include "core/env.h"
#include "fop/shard_names.h"
#include "fop/trash.h"

#define MAJORITY_WAIT_NS NS_PER_S
#define POLL_NS (2 * NS_PER_MS)

/* Without a leading slash; empty for the whole volume. */
static const char *subdir_of(const struct xlator *xl)
{
    while (xl->child_count > 0)
        xl = xl->children[0];
    const char *subdir = option_set_get(&xl->options, "subdir-mount");
    return subdir ? subdir + strspn(subdir, "/") : "";
}

bool subdir_is_mounted(const struct xlator *xl)
{
    return *subdir_of(xl);
}

static char *path_below(char *path, const char *directory)
{
    for (;;) {
        path += strspn(path, "/");
        directory += strspn(directory, "/");
        const size_t bytes = strcspn(directory, "/");
        if (bytes == 0)
            return path;
        if (strcspn(path, "/") != bytes || memcmp(path, directory, bytes) != 0)
            return NULL;
        path += bytes;
        directory += bytes;
    }
}

char *subdir_walk_begin(const struct xlator *xl, char *path, gfid_t *ret_start)
{
    char *rest = path ? path_below(path, subdir_of(xl)) : NULL;

    *ret_start = gfid_root;
    if (rest || !path)
        return rest;
    for (const struct xlator *above = xl; above->parent_count > 0;) {
        above = above->parents[0];
        const char *trash = option_set_get(&above->options, "trash-dir");
        if (trash && (rest = path_below(path, trash))) {
            *ret_start = trash_top;
            return rest;
        }
    }
    rest = path_below(path, SHARD_DIR_NAME);
    return rest && gfid_parse(SHARD_DIR_GFID, ret_start) == 0 ? rest : NULL;
}

const gfid_t *subdir_bound(const struct graph *graph)
{
    return graph->subdir.is_decided ? &graph->subdir.gfid : NULL;
}

static unsigned bricks_count(const struct graph *graph)
{
    unsigned count = 0;

    for (uint32_t i = 0; i < graph->count; i++)
        count += graph->xlators[i]->child_count == 0;
    return count;
}

static void vote(struct graph *graph, const gfid_t *gfid)
{
    struct subdir_binding *binding = &graph->subdir;
    HOLD(&graph->shown);

    if (binding->is_decided)
        return;
    if (gfid_equal(gfid, &binding->gfid)) {
        binding->votes++;
    } else {
        const unsigned votes = gfid_equal(gfid, &binding->other) ? binding->other_votes + 1 : 1;
        const bool leads = votes > binding->votes;
        binding->other = leads ? binding->gfid : *gfid;
        binding->other_votes = leads ? binding->votes : votes;
        binding->gfid = leads ? *gfid : binding->gfid;
        binding->votes = MAX(binding->votes, votes);
    }
    binding->is_decided = binding->votes > bricks_count(graph) / 2;
}

bool subdir_bind(struct graph *graph, const gfid_t *gfid)
{
    const uint64_t until_ns = env_now_ns() + MAJORITY_WAIT_NS;

    vote(graph, gfid);
    while (!graph->subdir.is_decided && env_now_ns() < until_ns)
        env_sleep(POLL_NS);
    HOLD(&graph->shown);
    graph->subdir.is_decided = true;
    return gfid_equal(gfid, &graph->subdir.gfid);
}

static subdir_fetch_fn *fetcher;

void subdir_set_fetcher(subdir_fetch_fn *fetch)
{
    fetcher = fetch;
}

int subdir_fetch(const char *path)
{
    return fetcher ? fetcher(path) : -ENOENT;
}
