/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A running graph becomes what a new volfile says (DESIGN section 5).
 *
 *     draw     the new volfile as a graph of its own, not running: types, shape and options are
 *              checked as for any other. What is there already, by name and type, is its twin.
 *     begin    what has no twin is initialised and started, and its bricks are waited for.
 *     change   the gate is shut, the lanes stand still: twins get the drawn ones' places.
 *     end      the gate is open. New options are taken over; what lost its place is given up by
 *              inodes, open files and clients, stopped and freed.
 *
 * Until "change" nothing has happened to the graph that runs, so any failure leaves it whole. */
#include "graph/graph.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "graph/gate.h"
#include "graph/halt.h"
#include "graph/parts.h"
#include "graph/subdir.h"

enum {
    BRICKS_WAIT_S = 10, /* for new ones to answer */
    OUTDATED_WAIT_S = 2, /* the same when the bricks refuse the graph that runs */
    SLOTS_WAIT_S = 60,  /* for the last open file to let go of what has left */
    LOOK_MS = 2,
};

struct edit {
    struct graph *graph, *drawn;
    struct xlator **list; /* what runs afterwards; then what ran before */
    uint32_t count;       /* of list */
};

static bool is_new(const struct xlator *drawn)
{
    return !drawn->twin;
}

/* What will stand at a drawn one's place. */
static struct xlator *actor_of(struct xlator *drawn)
{
    return drawn->twin ? drawn->twin : drawn;
}

/* --- draw ------------------------------------------------------------------------------------- */

/* What the daemon stacked on top is in no volfile, and stays. */
static int layers_draw(struct edit *edit)
{
    struct graph *graph = edit->graph;
    int ret = 0;

    for (uint32_t i = graph->count - graph->layers; i < graph->count && ret == 0; i++) {
        const struct xlator *xl = graph->xlators[i];
        ret = graph_push(edit->drawn, xl->type, xl->name, &xl->options);
    }
    return ret;
}

static bool same_text(const char *a, const char *b)
{
    return a == b || (a && b && strcmp(a, b) == 0);
}

/* An option that is read by init only, and has no reason to stay as it is: then a translator that
 * was initialised with the new value takes the place of the old one. */
static bool is_outdated(const struct xlator *xl, const struct xlator *drawn)
{
    enum { CHANGES = OPTION_LIVE | OPTION_BY_HOOK | OPTION_NO_EFFECT | OPTION_PATTERN };

    for (const struct option *row = xl->type->options; row && row->type != OPT_END_; row++)
        if (!(row->flags & CHANGES) && !row->fixed_because &&
            !option_is_same(row, option_set_get(&xl->options, row->name),
                            option_set_get(&drawn->options, row->name)))
            return true;
    return false;
}

/* Among the volumes of the file that runs. */
static struct xlator *twin_find(const struct graph *graph, const struct xlator *drawn)
{
    for (uint32_t i = 0; i < graph->count - graph->layers; i++) {
        struct xlator *xl = graph->xlators[i];
        if (xl->type == drawn->type && !xl->twin && strcmp(xl->name, drawn->name) == 0)
            return is_outdated(xl, drawn) ? NULL : xl;
    }
    return NULL;
}

static void actors_name(struct xlator **list, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        list[i] = actor_of(list[i]);
}

static void twins_match(const struct edit *edit)
{
    const struct graph *graph = edit->graph, *drawn = edit->drawn;
    uint32_t volumes = drawn->count - drawn->layers;

    for (uint32_t i = 0; i < drawn->count; i++) {
        struct xlator *xl = drawn->xlators[i];
        xl->twin = i < volumes ? twin_find(graph, xl)
                               : graph->xlators[graph->count - graph->layers + i - volumes];
        if (xl->twin)
            xl->twin->twin = xl;
    }
}

/* A reused address can lead to the glusterd of another pool that has a volume of the same name. */
static int identity_check(const struct xlator *drawn)
{
    for (const struct option *row = drawn->type->options; row && row->type != OPT_END_; row++) {
        if (!(row->flags & OPTION_IDENTITY) || !drawn->twin)
            continue;
        const char *now = option_set_get(&drawn->twin->options, row->name);
        const char *next = option_set_get(&drawn->options, row->name);
        if (now && next && strcmp(now, next) != 0) {
            log_error(drawn->twin, 0,
                      "the new volume file is another volume's. This one's %s is %s: if it was "
                      "deleted and created again, unmount it and mount again", row->name, now);
            return -EXDEV;
        }
    }
    return 0;
}

static void actors_cast(const struct edit *edit)
{
    const struct graph *drawn = edit->drawn;

    for (uint32_t i = 0; i < drawn->count; i++) {
        struct xlator *xl = drawn->xlators[i];
        actors_name(xl->children, xl->child_count);
        actors_name(xl->parents, xl->parent_count);
        edit->list[i] = actor_of(xl);
        if (is_new(xl)) {
            xl->graph = edit->graph;
            xl->is_apart = true;
        }
    }
}

/* One that does nothing has nothing to do in init but to refuse what it cannot pretend: asked
 * before anything is changed. */
static int empties_ask(const struct edit *edit)
{
    int ret = 0;

    for (uint32_t i = 0; i < edit->count && ret == 0; i++) {
        struct xlator *xl = edit->drawn->xlators[i];
        if (xl->type->empty_because && !is_new(xl))
            ret = xlator_init(xl);
    }
    return ret;
}

/* What lies below the top; from there downwards, parents being behind their children. */
static void used_mark(struct graph *drawn)
{
    drawn->top->is_used = true;
    for (uint32_t i = drawn->count; i > 0; i--) {
        struct xlator *xl = drawn->xlators[i - 1];
        for (uint32_t j = 0; j < xl->parent_count; j++)
            xl->is_used |= xl->parents[j]->is_used;
    }
}

static int draw(struct edit *edit, struct volfile *volfile, const struct graph_config *config)
{
    struct graph_config own = *config;

    own.id = edit->graph->id;
    int ret = graph_new(volfile, &own, &edit->drawn);
    if (ret == 0)
        ret = layers_draw(edit);
    if (ret < 0)
        return ret;
    edit->count = edit->drawn->count;
    edit->list = calloc(edit->count, sizeof(struct xlator *));
    if (!edit->list)
        return -ENOMEM;
    used_mark(edit->drawn);
    twins_match(edit);
    actors_cast(edit);
    return empties_ask(edit);
}

static bool is_same_list(struct xlator *const *a, uint32_t a_count, struct xlator *const *b,
                         uint32_t b_count)
{
    return a_count == b_count && (a_count == 0 || memcmp(a, b, a_count * sizeof(*a)) == 0);
}

static bool is_same_shape(const struct edit *edit)
{
    const struct graph *graph = edit->graph, *drawn = edit->drawn;

    if (!is_same_list(edit->list, edit->count, graph->xlators, graph->count) ||
        actor_of(drawn->top) != graph->top)
        return false;
    for (uint32_t i = 0; i < edit->count; i++) {
        const struct xlator *xl = drawn->xlators[i];
        if (!is_same_list(xl->children, xl->child_count, xl->twin->children, xl->twin->child_count))
            return false;
    }
    return true;
}

/* --- begin ------------------------------------------------------------------------------------ */

/* A brick that nobody asks for anything may be down. */
static bool bricks_are_up(const struct edit *edit)
{
    for (uint32_t i = 0; i < edit->count; i++) {
        const struct xlator *xl = edit->list[i];
        if (xl->is_apart && xl->child_count == 0 && xl->is_used && xl->told != EVENT_CHILD_UP)
            return false;
    }
    return true;
}

/* New bricks admit a subdirectory mount once another client has created its directory (subdir.h),
 * and that client waits for this one to switch. So the switch comes first, and operations wait. */
static bool joins_after_switch(struct graph *graph)
{
    if (!topology_is_outdated(graph) || !subdir_is_mounted(graph->top))
        return false;
    graph->topology.is_joining = true;
    graph->topology.held_until_ns = env_now_ns() + BRICKS_WAIT_S * NS_PER_S;
    return true;
}

/* A set with a quorum is enough. */
static bool subvolumes_are_up(const struct graph *graph)
{
    const struct xlator *xl = graph->top;

    while (xl->child_count == 1)
        xl = xl->children[0];
    for (uint32_t i = 0; i < xl->child_count; i++)
        if (xl->children[i]->told != EVENT_CHILD_UP)
            return false;
    return true;
}

static void join_end(struct graph *graph, bool has_switched)
{
    while (has_switched && !subvolumes_are_up(graph) && !graph->is_ending &&
           env_now_ns() < graph->topology.held_until_ns)
        env_sleep(LOOK_MS * NS_PER_MS);
    graph->topology.is_joining = false;
    graph->topology.held_until_ns = 0;
}

static int bricks_wait(const struct edit *edit)
{
    uint64_t until_ns = env_now_ns() + BRICKS_WAIT_S * NS_PER_S;
    uint64_t outdated_until_ns = env_now_ns() + OUTDATED_WAIT_S * NS_PER_S;

    while (!bricks_are_up(edit)) {
        if (edit->graph->is_ending)
            return -ECANCELED;
        if (joins_after_switch(edit->graph))
            return 0;
        if (topology_is_outdated(edit->graph) && env_now_ns() >= outdated_until_ns)
            return 0;
        if (env_now_ns() >= until_ns)
            return -EHOSTUNREACH;
        env_sleep(LOOK_MS * NS_PER_MS);
    }
    return 0;
}

/* In the orders of graph_init and graph_start. */
static int begin(const struct edit *edit)
{
    int ret = 0;

    for (uint32_t i = 0; i < edit->count; i++)
        if (edit->list[i]->is_apart)
            xlator_resolve(edit->list[i]);
    for (uint32_t i = edit->count; i > 0 && ret == 0; i--)
        if (edit->list[i - 1]->is_apart)
            ret = xlator_init(edit->list[i - 1]);
    for (uint32_t i = 0; i < edit->count && ret == 0; i++)
        if (edit->list[i]->is_apart)
            ret = xlator_start(edit->list[i]);
    return ret < 0 ? ret : bricks_wait(edit);
}

/* Its last slots may be with an inode or a file that is just ending, and does it itself. */
static bool slots_end(struct graph *graph, struct xlator *xl)
{
    uint64_t until_ns = env_now_ns() + SLOTS_WAIT_S * NS_PER_S;

    while (xl->slots > 0) {
        fds_detach(graph->inodes, xl);
        inodes_detach(graph->inodes, xl);
        clients_detach(xl);
        if (xl->slots == 0)
            break;
        if (graph->is_ending || env_now_ns() >= until_ns)
            return false;
        env_sleep(LOOK_MS * NS_PER_MS);
    }
    return true;
}

/* What a new translator does in the background may have left slots on open files. */
static void begin_undo(const struct edit *edit)
{
    for (uint32_t i = edit->count; i > 0; i--)
        if (edit->list[i - 1]->is_apart)
            xlator_stop(edit->list[i - 1]);
    for (uint32_t i = edit->count; i > 0; i--) {
        struct xlator *xl = edit->list[i - 1];
        if (xl->is_apart && !slots_end(edit->graph, xl))
            xl->is_apart = false; /* it stays in memory */
        if (xl->is_apart)
            xlator_fini(xl);
    }
}

/* --- change ----------------------------------------------------------------------------------- */

static int leavers_detach(const struct graph *graph)
{
    /* Operations that wait for this edit will be repeated at the top volume. */
    int ret = graph->topology.waiting && !topology_top(graph)->twin ? -EBUSY : 0;

    for (uint32_t i = graph->count; i > 0 && ret == 0; i--) {
        struct xlator *xl = graph->xlators[i - 1];
        if (!xl->twin && xl->type->detach)
            ret = xl->type->detach(xl);
    }
    return ret;
}

#define SWAP(a, b)                                                                                 \
    do {                                                                                           \
        __typeof__(a) kept_ = (a);                                                                 \
        (a) = (b);                                                                                 \
        (b) = kept_;                                                                               \
    } while (0)

/* The drawn one keeps the place that its twin had. */
static void places_swap(struct xlator *a, struct xlator *b)
{
    SWAP(a->children, b->children);
    SWAP(a->child_count, b->child_count);
    SWAP(a->parents, b->parents);
    SWAP(a->parent_count, b->parent_count);
}

static void change_halted(void *arg)
{
    struct edit *edit = arg;
    struct graph *graph = edit->graph;

    for (uint32_t i = 0; i < edit->count; i++)
        if (edit->list[i]->twin)
            places_swap(edit->list[i], edit->list[i]->twin);
    SWAP(graph->xlators, edit->list);
    SWAP(graph->count, edit->count);
    graph->top = actor_of(edit->drawn->top);
    for (uint32_t i = 0; i < graph->count; i++) {
        graph->xlators[i]->is_apart = false;
        xlator_resolve(graph->xlators[i]);
    }
    for (uint32_t i = 0; i < edit->count; i++)
        if (!edit->list[i]->twin)
            edit->list[i]->parent_count = 0; /* what it still tells is nobody's business */
    for (uint32_t i = 0; i < graph->count; i++)
        if (graph->xlators[i]->type->resume)
            graph->xlators[i]->type->resume(graph->xlators[i]);
}

static int change(struct edit *edit)
{
    struct gate *gate = edit->graph->gate;
    int ret = gate_shut(gate);

    if (ret < 0)
        return ret;
    gate_quiesce(edit->graph);
    ret = leavers_detach(edit->graph);
    if (ret == 0)
        ret = lanes_halted(change_halted, edit);
    gate_open(gate);
    return ret;
}

/* --- end: edit->list is now what ran before --------------------------------------------------- */

static bool had_child(const struct xlator *xl, const struct xlator *child)
{
    const struct xlator *before = xl->twin;

    for (uint32_t i = 0; before && i < before->child_count; i++)
        if (before->children[i] == child)
            return true;
    return false;
}

static void states_tell(const struct graph *graph)
{
    for (uint32_t i = 0; i < graph->count; i++) {
        struct xlator *xl = graph->xlators[i];
        for (uint32_t j = 0; j < xl->child_count; j++)
            if (!had_child(xl, xl->children[j]))
                xlator_catch_up(xl, xl->children[j]);
    }
}

/* An open file whose brick goes is opened at the new one while the old one still has it: a file
 * without a name would be gone in between. */
static void fd_open_anew(struct fd *fd, void *arg)
{
    struct graph *graph = arg;
    struct call call = { .pid = 0 };
    struct fstat_reply reply = { 0 };

    graph_enter(graph);
    /* a file that cannot be had there says so to who uses it */
    (void)fop_fstat(graph->top, &call, &(struct fstat_args){ .fd = fd }, &reply);
    graph_leave(graph);
    fstat_reply_fini(&reply);
}

static void leaver_end(struct graph *graph, struct xlator *xl)
{
    if (xl->child_count == 0 && graph->top->child_count == 1)
        fds_each_with(graph->inodes, xl, fd_open_anew, graph);
    if (xl->slots > 0)
        fds_detach(graph->inodes, xl);
    xlator_stop(xl);
    if (!slots_end(graph, xl)) {
        log_warn(xl, 0, "removed from the graph, but open files still use it: it stays in memory");
        return;
    }
    xlator_fini(xl);
    xlator_free(xl);
}

static uint32_t leavers_end(struct edit *edit)
{
    uint32_t left = 0;

    for (uint32_t i = edit->count; i > 0; i--) {
        struct xlator *xl = edit->list[i - 1];
        if (xl->twin)
            continue;
        leaver_end(edit->graph, xl);
        left++;
    }
    return left;
}

/* --- options ---------------------------------------------------------------------------------- */

static void tell_changes(const struct xlator *xl, const struct option_set *set)
{
    for (const struct option *row = xl->type->options; row && row->type != OPT_END_; row++) {
        const char *value = option_set_get(set, row->name);
        if (same_text(option_set_get(&xl->options, row->name), value))
            continue;
        log_info(xl, 0, "option %s becomes %s%s%s", row->name, value ? value : "(default)",
                 row->fixed_because ? " at the next start: " : "",
                 row->fixed_because ? row->fixed_because : "");
    }
}

/* Whoever shows the graph reads either the old ones or the new ones. */
static int options_replace(struct xlator *xl, struct option_set *set)
{
    HOLD(&xl->graph->shown);

    SWAP(xl->options, *set);
    xlator_level_apply(xl);
    return options_apply(xl->type->options, &xl->options, xl->state, true);
}

static int options_take(struct xlator *xl, struct option_set *set)
{
    tell_changes(xl, set);
    int ret = options_replace(xl, set);
    if (ret == 0 && xl->type->reconfigure)
        ret = xl->type->reconfigure(xl, &xl->options);
    if (ret < 0)
        log_error(xl, ret, "cannot apply the new options");
    return ret;
}

static bool same_options(const struct option_set *a, const struct option_set *b)
{
    bool is_same = a->count == b->count;

    for (unsigned i = 0; i < a->count && is_same; i++)
        is_same = strcmp(a->pairs[i].key, b->pairs[i].key) == 0 &&
                  strcmp(a->pairs[i].value, b->pairs[i].value) == 0;
    return is_same;
}

static bool has_new_options(const struct xlator *drawn)
{
    return !is_new(drawn) && !same_options(&drawn->twin->options, &drawn->options);
}

static void options_announce(const struct graph *drawn)
{
    for (uint32_t i = 0; i < drawn->count - drawn->layers; i++) {
        const struct xlator *xl = drawn->xlators[i];
        if (xl->type->before_options && has_new_options(xl))
            xl->type->before_options(xl->twin, &xl->options);
    }
}

/* Children first; one's failure stops nobody. Who has no new ones hears nothing. */
static int all_options_take(const struct edit *edit)
{
    struct graph *drawn = edit->drawn;
    int ret = 0;

    for (uint32_t i = 0; i < drawn->count - drawn->layers; i++) {
        struct xlator *xl = drawn->xlators[i];
        int one = has_new_options(xl) ? options_take(xl->twin, &xl->options) : 0;
        ret = ret < 0 ? ret : one;
    }
    return ret;
}

/* --- all of it -------------------------------------------------------------------------------- */

static int shape_change(struct edit *edit)
{
    uint32_t came = 0;
    int ret = begin(edit);

    if (ret == 0)
        ret = change(edit);
    if (ret < 0) {
        begin_undo(edit);
        return ret;
    }
    states_tell(edit->graph);
    for (uint32_t i = 0; i < edit->drawn->count; i++)
        came += is_new(edit->drawn->xlators[i]);
    uint32_t left = leavers_end(edit);
    log_info("graph", 0, "the graph was edited: %u translators added, %u removed, %u kept",
             came, left, edit->graph->count - came);
    return 0;
}

static void volfile_replace(struct edit *edit)
{
    HOLD(&edit->graph->shown);

    SWAP(edit->graph->volfile, edit->drawn->volfile);
}

/* Frees what was drawn, but for what runs now. */
static void edit_fini(struct edit *edit)
{
    struct graph *graph = edit->graph, *drawn = edit->drawn;
    uint32_t kept = 0;

    for (uint32_t i = 0; drawn && i < drawn->count; i++) {
        struct xlator *xl = drawn->xlators[i];
        if (xl->twin || xl->is_apart || xl->graph == drawn)
            drawn->xlators[kept++] = xl;
    }
    if (drawn)
        drawn->count = kept;
    for (uint32_t i = 0; i < graph->count; i++)
        graph->xlators[i]->twin = NULL;
    graph_free(drawn);
    free(edit->list);
}

int graph_edit(struct graph *graph, struct volfile *volfile, const struct graph_config *config)
{
    struct edit edit = { .graph = graph };
    int ret = draw(&edit, volfile, config);

    graph->topology.editor = fiber_self();
    if (ret == 0)
        options_announce(edit.drawn);
    for (uint32_t i = 0; ret == 0 && i < edit.count; i++)
        ret = identity_check(edit.drawn->xlators[i]);
    if (ret == 0 && !is_same_shape(&edit))
        ret = shape_change(&edit);
    if (ret == 0) {
        volfile_replace(&edit);
        ret = all_options_take(&edit);
    }
    if (graph->topology.is_joining)
        join_end(graph, ret == 0);
    graph->topology.editor = NULL;
    edit_fini(&edit);
    return ret;
}

void graph_ending(struct graph *graph)
{
    graph->is_ending = true;
}
