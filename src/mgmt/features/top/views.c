/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Adds the samples up by process, client, user and directory. Each further column of a row names
 * what has a majority of its load. */
#include <stdlib.h>

#include "mgmt/features/top/samples.h"
#include "mgmt/features/top/top.h"
#include "rpc/json_fields.h"

#define PROGRAM_PREFIX "gfapi." /* of a client's kind */

enum facet {
    FACET_PROCESS,
    FACET_CLIENT,
    FACET_USER,
    FACET_DIRECTORY,
    FACET_VOLUME, /* it has no view */
    FACETS
};

struct key { /* it has no padding */
    const void *object, *detail;
    int64_t number;
};

struct row {
    double figures[FIGURES], weight, placed_weight; /* the last: of samples with a directory */
    size_t number;
    bool is_remainder, is_shown;
    const struct actor *majority[FACETS];
    const struct directory *directory;
};

/* --- names ------------------------------------------------------------------------------------ */

static json_t *text_or_null(const char *text)
{
    return text && *text ? json_string(text) : NULL;
}

static json_t *client_text(const struct samples *samples, const struct host *host)
{
    if (!*host->name)
        return json_string(*host->address ? host->address : "(others)");
    return host_is_ambiguous(samples, host) ? json_sprintf("%s (%s)", host->name, host->address)
                                            : json_string(host->name);
}

static json_t *user_text(const struct actor *actor)
{
    if (actor->uid == TOP_SEVERAL)
        return json_string("(others)");
    return actor->uid < 0 ? NULL : json_sprintf("%lld", (long long)actor->uid);
}

static json_t *process_text(const struct actor *actor)
{
    const size_t bytes = strlen(PROGRAM_PREFIX);
    const char *program = strncmp(actor->kind, PROGRAM_PREFIX, bytes) ? "" : actor->kind + bytes;
    const char *blank = *program ? " " : "";

    if (actor->job)
        return json_string(actor->job);
    if (actor->pid > 0)
        return json_sprintf("%lld%s%s", (long long)actor->pid, blank, program);
    if (actor->pid == TOP_SEVERAL)
        return json_sprintf("(several)%s%s", blank, program);
    return text_or_null(strcmp(actor->kind, "nfs") == 0 ? "NFS" : program);
}

json_t *party_json(const struct samples *samples, const struct host *host, const struct actor *user,
                   const struct actor *process)
{
    const char *job = process ? process->job : user ? user->job : NULL;

    return json_pack("{s:o?, s:o?, s:o?, s:o?, s:o?, s:o?, s:s?}", "client",
                     host ? client_text(samples, host) : NULL, "address",
                     text_or_null(host ? host->address : NULL), "user",
                     user ? user_text(user) : NULL, "uid",
                     user && user->uid >= 0 ? json_integer(user->uid) : NULL, "process",
                     process ? process_text(process) : text_or_null(job), "pid",
                     process && process->pid > 0 ? json_integer(process->pid) : NULL, "job", job);
}

static json_t *rounded(double value)
{
    return json_integer((json_int_t)MIN(value + 0.5, 1e18));
}

static void figures_put(json_t *object, const double figures[FIGURES])
{
    /* Whoever does anything at all must not look idle. */
    field_put(object, "operations",
              rounded(figures[FIGURE_OPERATIONS] > 0 ? MAX(figures[FIGURE_OPERATIONS], 1) : 0));
    field_put(object, "read", rounded(figures[FIGURE_READ]));
    field_put(object, "written", rounded(figures[FIGURE_WRITTEN]));
    field_put(object, "waiting", rounded(figures[FIGURE_WAITING]));
    field_put(object, "load", rounded(figures[FIGURE_LOAD] > 0 ? MAX(figures[FIGURE_LOAD], 1) : 0));
}

static json_t *row_json(const struct samples *samples, const struct row *row)
{
    const struct actor *const *majority = row->majority;
    json_t *object = party_json(samples,
                                majority[FACET_CLIENT] ? majority[FACET_CLIENT]->host : NULL,
                                majority[FACET_USER], majority[FACET_PROCESS]);
    const char *volume = majority[FACET_VOLUME] ? majority[FACET_VOLUME]->volume : NULL;

    field_put(object, "volume", text_or_null(row->directory ? row->directory->volume : volume));
    field_put(object, "directory", text_or_null(row->directory ? row->directory->path : NULL));
    field_put(object, "remainder", json_boolean(row->is_remainder));
    figures_put(object, row->figures);
    return object;
}

/* --- rows ------------------------------------------------------------------------------------- */

static struct key key_of(const struct sample *sample, enum facet facet)
{
    const struct actor *actor = &sample->process->actor;

    switch (facet) {
    case FACET_PROCESS:
        return (struct key){ .object = sample->process };
    case FACET_CLIENT:
        return (struct key){ .object = actor->host };
    case FACET_USER:
        return (struct key){ .object = actor->job, .number = actor->uid };
    case FACET_DIRECTORY:
        return (struct key){ .object = actor->volume, .detail = sample->directory };
    default:
        return (struct key){ .object = actor->volume };
    }
}

/* A user's short-lived processes get a row for each directory, as they may be of several loops. */
static struct row *row_of(struct map *rows, const struct sample *sample, enum facet view)
{
    const struct actor *actor = &sample->process->actor;
    struct key key = key_of(sample, view);

    if (view == FACET_PROCESS && actor->pid == TOP_SEVERAL && actor->uid != TOP_SEVERAL)
        key.detail = sample->directory;
    struct row *row = map_put(rows, &key, sizeof(key));
    if (!row || row->number)
        return row;
    row->number = rows->count;
    if (view == FACET_CLIENT)
        row->is_remainder = !*actor->host->name && !*actor->host->address;
    else
        row->is_remainder = view != FACET_DIRECTORY && actor->uid == TOP_SEVERAL;
    return row;
}

static int by_figure(const void *a, const void *b, void *arg)
{
    const struct row *x = *(struct row *const *)a, *y = *(struct row *const *)b;
    const enum figure figure = *(const enum figure *)arg;

    if (x->is_remainder != y->is_remainder)
        return x->is_remainder - y->is_remainder;
    if (x->figures[figure] != y->figures[figure])
        return x->figures[figure] < y->figures[figure] ? 1 : -1;
    return (x->number > y->number) - (x->number < y->number);
}

/* Leaves them sorted by load. */
static void leaders_choose(struct row **rows, size_t count)
{
    for (enum figure figure = FIGURES; figure-- > 0;) {
        qsort_r(rows, count, sizeof(*rows), by_figure, &figure);
        for (size_t i = 0; i < MIN(count, TOP_LIST_MAX); i++)
            rows[i]->is_shown |= figure == FIGURE_LOAD || rows[i]->figures[figure] > 0;
    }
    /* The first of the remainders, which have nobody to name. */
    for (size_t i = 0, shown = 0; i < count && shown < TOP_LIST_MAX / 10; i++) {
        shown += rows[i]->is_remainder;
        rows[i]->is_shown |= rows[i]->is_remainder;
    }
}

/* Returns the weight that the key has in the row by now. */
static double vote(struct samples *samples, struct map *votes, const struct row *row,
                   enum facet facet, struct key key, double weight)
{
    const struct key ballot[] = { { .object = row, .number = facet }, key };
    double *sum = map_put(votes, ballot, sizeof(ballot));

    samples->lacks_memory |= !sum;
    return sum ? *sum += weight : 0;
}

static void majorities_add(struct samples *samples, struct map *votes, struct row *row,
                           const struct sample *sample)
{
    for (enum facet facet = 0; facet < FACETS; facet++)
        if (facet != FACET_DIRECTORY &&
            is_majority(vote(samples, votes, row, facet, key_of(sample, facet), sample->weight),
                        row->weight))
            row->majority[facet] = &sample->process->actor;
    for (const struct directory *directory = sample->directory; directory;
         directory = directory->parent)
        if (is_majority(vote(samples, votes, row, FACET_DIRECTORY,
                             (struct key){ .object = directory }, sample->weight),
                        row->placed_weight) &&
            (!row->directory || directory->depth > row->directory->depth))
            row->directory = directory;
}

static json_t *view_make(struct samples *samples, enum facet view)
{
    struct map rows = map_of(sizeof(struct row)), votes = map_of(sizeof(double));
    AUTO_FREE struct row **sorted = calloc(samples->count + 1, sizeof(*sorted));
    const struct sample *const end = samples->list + samples->count;
    struct row *row;
    size_t count = 0;

    if (!sorted)
        return NULL;
    for (const struct sample *sample = samples->list; sample < end; sample++) {
        samples->lacks_memory |= !(row = row_of(&rows, sample, view));
        if (!row)
            continue;
        for (unsigned i = 0; i < FIGURES; i++)
            row->figures[i] += sample->figures[i];
        row->weight += sample->weight;
        row->placed_weight += sample->directory ? sample->weight : 0;
    }
    map_each(&rows, row)
        sorted[count++] = row;
    leaders_choose(sorted, count);
    for (const struct sample *sample = samples->list; sample < end; sample++)
        if ((row = row_of(&rows, sample, view)) && row->is_shown)
            majorities_add(samples, &votes, row, sample);
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++)
        if (sorted[i]->is_shown && json_array_append_new(list, row_json(samples, sorted[i])) < 0)
            samples->lacks_memory = true;
    map_clear(&rows, NULL);
    map_clear(&votes, NULL);
    return list;
}

json_t *views_make(struct samples *samples)
{
    double sums[FIGURES] = { 0 };
    json_t *total = json_object();

    for (size_t i = 0; i < samples->count; i++)
        for (unsigned j = 0; j < FIGURES; j++)
            sums[j] += samples->list[i].figures[j];
    figures_put(total, sums);
    json_auto_t *views = json_pack("{s:o, s:o, s:o, s:o, s:o}", "total", total, "processes",
                                   view_make(samples, FACET_PROCESS), "clients",
                                   view_make(samples, FACET_CLIENT), "users",
                                   view_make(samples, FACET_USER), "directories",
                                   view_make(samples, FACET_DIRECTORY));
    return samples->lacks_memory ? NULL : TAKE(views);
}
