/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/top/samples.h"

#include <errno.h>
#include <stdlib.h>

#include "rpc/json_fields.h"

#define STEADY                                                                                     \
    0.5 /* of the window: a process or directory that is in use for less is short-lived */
#define LARGE 0.33 /* of a process's load: a directory with so much is named even then */
#define LEAST 1e-9 /* the weight of a sample without load */
#define COUNT_MAX 1e15

enum {
    SHORT_LIVED_MIN = 3, /* fewer processes of a user keep their pids */
    FRAGMENTS_MAX = 255,
    COPIED_COUNTERS = TOP_SINGLE_OPERATIONS,
    ESCAPED_PATH_MAX = 4 * TOP_PATH_SIZE,
};

/* --- objects ---------------------------------------------------------------------------------- */

static void *put(struct samples *samples, struct map *map, const void *key, size_t bytes)
{
    void *value = map_put(map, key, bytes);

    samples->lacks_memory |= !value;
    return value;
}

static const char *text_of(struct samples *samples, const char *text, size_t bytes)
{
    const void *value = put(samples, &samples->texts, text, bytes);

    return value ? map_key(&samples->texts, value) : "";
}

static const char *word_of(struct samples *samples, const char *text)
{
    return text_of(samples, text, strlen(text));
}

static const char *label_part(const json_t *row, size_t index)
{
    return json_string_value(json_array_get(json_object_get(row, "client"), index)) ?: "";
}

struct name {
    const char *address; /* the first that has this host name */
    bool is_ambiguous;
};

void samples_note_name(struct samples *samples, const json_t *row)
{
    const char *host = label_part(row, 0), *address = word_of(samples, label_part(row, 1));
    struct name *name = *address ? put(samples, &samples->names, host, strlen(host)) : NULL;

    if (!name)
        return;
    name->address = name->address ?: address;
    name->is_ambiguous |= name->address != address;
}

bool host_is_ambiguous(const struct samples *samples, const struct host *host)
{
    const struct name *name = map_get(&samples->names, host->name, strlen(host->name));

    return name && name->is_ambiguous;
}

/* A brick sees no address of a client on its own server, but the other bricks do. */
static const struct host *host_of(struct samples *samples, const char *name, const char *address)
{
    const struct name *known = *name ? map_get(&samples->names, name, strlen(name)) : NULL;
    const struct host key = { word_of(samples, name),
                              !*address && known ? known->address : word_of(samples, address) };
    struct host *host = put(samples, &samples->hosts, &key, sizeof(key));

    if (host)
        *host = key;
    return host;
}

static const char *job_of(const char *kind)
{
    static const char *const jobs[][2] = {
        { "glustershd", "self-heal" },
        { "rebalance", "rebalance" },
        { "gsyncd", "geo-replication" },
        { "glusterfind", "glusterfind" },
        { "trash", "trash" },
    };

    for (size_t i = 0; i < ARRAY_SIZE(jobs); i++)
        if (strcmp(kind, jobs[i][0]) == 0)
            return jobs[i][1];
    return NULL;
}

struct actor samples_actor(struct samples *samples, const char *volume, const json_t *row)
{
    const long long uid = field_number(row, "uid"), pid = field_number(row, "pid");
    const char *kind = word_of(samples, label_part(row, 2)), *job = job_of(kind);
    const bool has_pid = !job && strcmp(kind, "nfs") != 0 && pid >= TOP_SEVERAL && pid <= INT32_MAX;

    struct actor actor = {
        .volume = word_of(samples, volume),
        .kind = kind,
        .job = job ? word_of(samples, job) : NULL,
        .host = host_of(samples, label_part(row, 0), label_part(row, 1)),
        .uid = job || uid < TOP_SEVERAL || uid >= UINT32_MAX ? USER_UNKNOWN : uid,
        .pid = has_pid ? pid : 0,
    };
    const int64_t *owner = map_get(&samples->owners, &actor, sizeof(actor));
    if (owner)
        actor.uid = *owner;
    return actor;
}

/* A mount makes some of a thread's requests as root. A program with libgfapi may serve many users
 * under one pid, so its requests stay as they are. */
static void owner_note(struct samples *samples, const json_t *source, const json_t *row)
{
    struct actor actor = samples_actor(samples, field_text(source, "volume"), row);
    const int64_t uid = actor.uid;

    if (uid <= 0 || actor.pid <= 0 || strcmp(actor.kind, "fuse") != 0)
        return;
    actor.uid = 0;
    int64_t *owner = put(samples, &samples->owners, &actor, sizeof(actor));
    if (owner)
        *owner = uid;
}

static struct process *process_of(struct samples *samples, const struct actor *actor)
{
    struct process *process = put(samples, &samples->processes, actor, sizeof(*actor));

    if (process && !process->actor.volume)
        *process = (struct process){ .actor = *actor, .span = { 1, 0 } };
    return process;
}

static const struct directory *directory_of(struct samples *samples, const char *volume,
                                            const char *path)
{
    const struct directory *parent = NULL;

    if (path[0] != '/' || strlen(path) > ESCAPED_PATH_MAX)
        return NULL;
    for (size_t bytes = 1, depth = 0; depth <= TOP_DEPTH_MAX; depth++) {
        const char *const key[] = { volume, text_of(samples, path, bytes) };
        struct directory *directory = put(samples, &samples->directories, key, sizeof(key));
        if (!directory)
            return NULL;
        *directory = (struct directory){ volume, key[1], parent, (unsigned)depth };
        parent = directory;
        if (!path[bytes])
            break;
        bytes += 1 + strcspn(path + bytes + 1, "/");
    }
    return parent;
}

/* --- rates, with the copies in a set counted once --------------------------------------------- */

static double number_at(const json_t *row, const char *key, size_t index)
{
    const double number = json_number_value(json_array_get(json_object_get(row, key), index));

    return MIN(MAX(number, 0), COUNT_MAX);
}

static double window_ms(const json_t *source)
{
    return (double)MAX(field_number(source, "ms"), 1);
}

static double rate_of(const json_t *source, const json_t *row, enum top_counter counter)
{
    return number_at(row, "counters", counter) * 1000 / window_ms(source);
}

/* For one client and set, each copied counter is taken from the brick where it is highest. That
 * passes over an arbiter, or a brick that the client cannot reach, and finds the slowest one. */
struct copies {
    const json_t *source; /* that is being added up */
    double sums[COPIED_COUNTERS], highest[COPIED_COUNTERS];
    const json_t *chosen[COPIED_COUNTERS];
};

static struct copies *copies_of(struct samples *samples, struct map *all, const json_t *source,
                                const struct actor *actor)
{
    const struct actor key = { actor->volume, actor->kind, .host = actor->host,
                               .pid = field_number(source, "set") };

    return put(samples, all, &key, sizeof(key));
}

static void copies_note(struct samples *samples, struct map *all, const json_t *source,
                        const json_t *row)
{
    const struct actor actor = samples_actor(samples, field_text(source, "volume"), row);
    struct copies *copies = copies_of(samples, all, source, &actor);

    for (unsigned i = 0; copies && i < COPIED_COUNTERS; i++) {
        copies->sums[i] = (copies->source == source ? copies->sums[i] : 0) +
                          rate_of(source, row, i);
        if (copies->sums[i] > copies->highest[i]) {
            copies->highest[i] = copies->sums[i];
            copies->chosen[i] = source;
        }
    }
    if (copies)
        copies->source = source;
}

static struct span span_of(const json_t *source, const json_t *row, size_t index)
{
    return (struct span){ number_at(row, "spans", index) / window_ms(source),
                          number_at(row, "spans", index + 1) / window_ms(source) };
}

static void span_add(struct span *to, struct span more)
{
    *to = (struct span){ MIN(to->first, more.first), MAX(to->last, more.last) };
}

/* A dispersed set reads from `fragments` bricks, and each brick writes that part of the data. */
static void sample_add(struct samples *samples, struct map *all, const json_t *source,
                       const json_t *row)
{
    const struct actor actor = samples_actor(samples, field_text(source, "volume"), row);
    const struct copies *copies = copies_of(samples, all, source, &actor);
    const double fragments = (double)MIN(MAX(field_number(source, "fragments"), 1), FRAGMENTS_MAX);
    struct sample sample = { process_of(samples, &actor),
                             directory_of(samples, actor.volume, field_text(row, "directory")),
                             .span = span_of(source, row, 2) };
    double rates[TOP_COUNTERS], *figures = sample.figures;

    if (!copies || !sample.process)
        return;
    for (unsigned i = 0; i < TOP_COUNTERS; i++)
        rates[i] = i >= COPIED_COUNTERS || copies->chosen[i] == source ? rate_of(source, row, i)
                                                                       : 0;
    figures[FIGURE_OPERATIONS] = rates[TOP_COPIED_OPERATIONS] +
                                 rates[TOP_SINGLE_OPERATIONS] / fragments;
    figures[FIGURE_READ] = rates[TOP_READ_BYTES];
    figures[FIGURE_WRITTEN] = rates[TOP_WRITTEN_BYTES] * (actor.job ? 1 : fragments);
    figures[FIGURE_WAITING] = (rates[TOP_COPIED_WAIT_US] + rates[TOP_SINGLE_WAIT_US] / fragments) /
                              1000;
    figures[FIGURE_LOAD] = figures[FIGURE_OPERATIONS] +
                           (figures[FIGURE_READ] + figures[FIGURE_WRITTEN]) /
                               TOP_BYTES_PER_OPERATION;
    sample.weight = figures[FIGURE_LOAD] + LEAST;
    span_add(&sample.process->span, span_of(source, row, 0));
    sample.process->is_folded |= actor.pid == TOP_SEVERAL;
    if (figures[FIGURE_LOAD] > 0 || figures[FIGURE_WAITING] > 0)
        samples->list[samples->count++] = sample;
}

/* One that runs inside a brick or glusterd sends no requests, so its row has no figures. */
static void job_add(struct samples *samples, const json_t *source, const json_t *job)
{
    if (!field_is(job, "state", "running"))
        return;
    const struct actor actor = {
        .volume = word_of(samples, command_text(source, "volume", field_text(job, "volume"))),
        .kind = word_of(samples, ""),
        .job = word_of(samples, field_text(job, "kind")),
        .host = host_of(samples, field_text(source, "server"), ""),
        .uid = USER_UNKNOWN,
    };
    struct process *process = process_of(samples, &actor);
    if (process)
        samples->list[samples->count++] = (struct sample){ process, .weight = LEAST };
}

/* --- short-lived processes and directories ---------------------------------------------------- */

static bool is_steady(struct span span)
{
    return span.last - span.first >= STEADY;
}

/* The process that stands for all short-lived ones of its user, if this is one. */
static struct process *crowd_of(struct samples *samples, const struct process *process)
{
    struct actor actor = process->actor;

    if (actor.pid <= 0 || is_steady(process->span))
        return NULL;
    actor.pid = TOP_SEVERAL;
    return process_of(samples, &actor);
}

static void processes_join(struct samples *samples)
{
    struct process *process, *crowd;

    map_each(&samples->processes, process)
        if ((crowd = crowd_of(samples, process)))
            crowd->short_lived++;
    for (size_t i = 0; i < samples->count; i++) {
        crowd = crowd_of(samples, samples->list[i].process);
        if (crowd && (crowd->is_folded || crowd->short_lived >= SHORT_LIVED_MIN))
            samples->list[i].process = crowd;
    }
}

struct subtree { /* what one process does in a directory and below it */
    double weight;
    struct span span;
};

static struct subtree *subtree_of(struct samples *samples, struct map *subtrees,
                                  const struct process *process, const struct directory *directory)
{
    const void *const key[] = { process, directory };
    struct subtree *subtree = put(samples, subtrees, key, sizeof(key));

    if (subtree && subtree->weight == 0)
        subtree->span = (struct span){ 1, 0 };
    return subtree;
}

static void subtrees_add(struct samples *samples, struct map *subtrees, const struct sample *sample)
{
    struct process *process = sample->process;
    struct subtree *subtree;

    for (const struct directory *directory = sample->directory;
         directory && (subtree = subtree_of(samples, subtrees, process, directory));
         directory = directory->parent) {
        subtree->weight += sample->weight;
        span_add(&subtree->span, sample->span);
        if (is_majority(subtree->weight, process->weight) &&
            (!process->directory || directory->depth > process->directory->depth))
            process->directory = directory;
    }
}

/* Work in ever new directories counts for the one in which they are made. A file that has been
 * removed counts for the directory in which its process does most. */
static void directory_settle(struct samples *samples, struct map *subtrees, struct sample *sample)
{
    const struct process *process = sample->process;
    const struct subtree *subtree;

    if (!sample->directory && process->actor.pid != TOP_SEVERAL) {
        sample->directory = process->directory;
        return;
    }
    while (sample->directory && sample->directory->parent &&
           (subtree = subtree_of(samples, subtrees, process, sample->directory)) &&
           !is_steady(subtree->span) && subtree->weight < LARGE * process->weight)
        sample->directory = sample->directory->parent;
}

static void directories_settle(struct samples *samples)
{
    struct map subtrees = map_of(sizeof(struct subtree));
    struct sample *const end = samples->list + samples->count;

    for (struct sample *sample = samples->list; sample < end; sample++)
        sample->process->weight += sample->directory ? sample->weight : 0;
    for (struct sample *sample = samples->list; sample < end; sample++)
        subtrees_add(samples, &subtrees, sample);
    for (struct sample *sample = samples->list; sample < end; sample++)
        directory_settle(samples, &subtrees, sample);
    map_clear(&subtrees, NULL);
}

/* --- life ------------------------------------------------------------------------------------- */

int samples_init(struct samples *samples, const json_t *sources)
{
    struct map copies = map_of(sizeof(struct copies));
    json_auto_t *all = json_pack("{s:O?}", "sources", sources);
    size_t room = 1;

    *samples = (struct samples){ .texts = map_of(1),
                                 .names = map_of(sizeof(struct name)),
                                 .hosts = map_of(sizeof(struct host)),
                                 .owners = map_of(sizeof(int64_t)),
                                 .directories = map_of(sizeof(struct directory)),
                                 .processes = map_of(sizeof(struct process)) };
    for_each_in(source, all, "sources") {
        room += field_count(source, "rows") + field_count(source, "jobs");
        for_each_in(row, source, "rows")
            samples_note_name(samples, row);
        for_each_in(lock, source, "locks") {
            samples_note_name(samples, json_object_get(lock, "waiter"));
            samples_note_name(samples, json_object_get(lock, "holder"));
        }
    }
    if (!all || !(samples->list = calloc(room, sizeof(*samples->list))))
        return -ENOMEM;
    for_each_in(source, all, "sources") {
        for_each_in(row, source, "rows") {
            owner_note(samples, source, row);
            copies_note(samples, &copies, source, row);
        }
    }
    for_each_in(source, all, "sources") {
        for_each_in(row, source, "rows")
            sample_add(samples, &copies, source, row);
        for_each_in(job, source, "jobs")
            job_add(samples, source, job);
    }
    map_clear(&copies, NULL);
    processes_join(samples);
    directories_settle(samples);
    return samples->lacks_memory ? -ENOMEM : 0;
}

void samples_fini(struct samples *samples)
{
    free(samples->list);
    map_clear(&samples->texts, NULL);
    map_clear(&samples->names, NULL);
    map_clear(&samples->hosts, NULL);
    map_clear(&samples->owners, NULL);
    map_clear(&samples->directories, NULL);
    map_clear(&samples->processes, NULL);
}
