/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Each option `snapshot.NAME` has the value ID:VOLFILE, with the volfile in base64. That lacks the
 * login, which is taken from the volume's own first connection. */
#include "xlators/features/snapshots/view.h"

#include <errno.h>
#include <openssl/evp.h>
#include <stdlib.h>

#include "core/env.h"
#include "graph/gate.h"

enum {
    CONNECT_LIMIT_S = 20,
    RECONNECT_LIMIT_S = 2,
    CONNECT_POLL_MS = 5,
    FIRST_GRAPH_ID = 1 << 16, /* above those of the process's other graphs */
};

/* --- the list --------------------------------------------------------------------------------- */

void views_init(struct views *views)
{
    pthread_mutex_init(&views->mutex, NULL);
}

struct view *view_ref(struct view *view)
{
    view->refs++;
    return view;
}

void view_unref(struct view *view)
{
    if (!view || --view->refs > 0)
        return;
    if (view->graph) {
        graph_ending(view->graph);
        graph_stop(view->graph);
        graph_free(view->graph);
    }
    fmutex_fini(&view->opening);
    free(view->name);
    free(view);
}

struct view *view_at(struct views *views, unsigned index)
{
    HOLD(&views->mutex);
    return index < views->count ? view_ref(views->list[index]) : NULL;
}

struct view *view_named(struct views *views, const char *name)
{
    HOLD(&views->mutex);

    for (unsigned i = 0; i < views->count; i++)
        if (strcmp(views->list[i]->name, name) == 0)
            return view_ref(views->list[i]);
    return NULL;
}

struct view *view_with_id(struct views *views, const gfid_t *id)
{
    HOLD(&views->mutex);

    for (unsigned i = 0; i < views->count; i++)
        if (gfid_equal(&views->list[i]->id, id))
            return view_ref(views->list[i]);
    return NULL;
}

static int id_parse(const char *value, gfid_t *ret_id)
{
    char text[UUID_TEXT_SIZE];

    if (strcspn(value, ":") != UUID_TEXT_SIZE - 1 || !value[UUID_TEXT_SIZE - 1])
        return -EINVAL;
    snprintf(text, sizeof(text), "%.36s", value);
    return gfid_parse(text, ret_id);
}

static int view_of_option(struct views *views, struct xlator *xl, const char *name,
                          const char *value, struct view **ret_view)
{
    gfid_t id;

    if (!name[0] || name[0] == '.' || strchr(name, '/') || id_parse(value, &id) < 0) {
        log_error(xl, 0, "option " VIEW_OPTION_PREFIX "%s does not describe a snapshot", name);
        return -EINVAL;
    }
    AUTO(view) view = view_named(views, name);
    if (view && gfid_equal(&view->id, &id)) {
        *ret_view = TAKE(view);
        return 0;
    }
    struct view *fresh = calloc(1, sizeof(*fresh));
    if (!fresh)
        return -ENOMEM;
    *fresh = (struct view){ .refs = 1, .xl = xl, .name = strdup(name), .id = id };
    fmutex_init(&fresh->opening);
    *ret_view = fresh;
    return fresh->name ? 0 : -ENOMEM;
}

static void lists_swap(struct views *views, struct view ***list, unsigned *count)
{
    const struct timespec now = env_wallclock();
    struct view **old = views->list;
    const unsigned old_count = views->count;
    HOLD(&views->mutex);

    for (unsigned i = 0; i < old_count; i++) {
        bool stays = false;
        for (unsigned j = 0; j < *count; j++)
            stays |= (*list)[j] == old[i];
        old[i]->is_gone = !stays;
    }
    views->list = *list;
    views->count = *count;
    views->version++;
    views->changed = (struct iatt_time){ now.tv_sec, (uint32_t)now.tv_nsec };
    *list = old;
    *count = old_count;
}

int views_update(struct views *views, struct xlator *xl, const struct option_set *set)
{
    const size_t prefix = strlen(VIEW_OPTION_PREFIX);
    struct view **list = calloc((set ? set->count : 0) + 1, sizeof(struct view *));
    unsigned count = 0;
    int ret = list || !set ? 0 : -ENOMEM;

    for (unsigned i = 0; set && i < set->count && ret == 0; i++)
        if (strncmp(set->pairs[i].key, VIEW_OPTION_PREFIX, prefix) == 0)
            ret = view_of_option(views, xl, set->pairs[i].key + prefix, set->pairs[i].value,
                                 &list[count++]);
    if (ret == 0)
        lists_swap(views, &list, &count);
    for (unsigned i = 0; i < count; i++)
        view_unref(list[i]);
    free(list);
    return ret;
}

/* --- a view's graph --------------------------------------------------------------------------- */

static int volfile_decode(const char *value, struct volfile **ret_volfile)
{
    const char *encoded = value + UUID_TEXT_SIZE;
    AUTO_FREE char *text = calloc(1, strlen(encoded) + 1);
    char error[VOLFILE_ERROR_SIZE];

    if (!text)
        return -ENOMEM;
    if (EVP_DecodeBlock((uint8_t *)text, (const uint8_t *)encoded, (int)strlen(encoded)) < 0)
        return -EINVAL;
    return volfile_parse(text, strlen(text), error, ret_volfile);
}

static int connection_options_copy(const struct xlator *xl, struct volfile *volfile)
{
    static const char *const keys[] = { "username", "password", "subdir-mount",
                                        "transport.socket.ssl-authority",
                                        "transport.socket.ssl-enabled" };
    int ret = 0;

    while (xl->child_count > 0)
        xl = first_child(xl);
    for (unsigned i = 0; i < volfile->count; i++)
        for (size_t j = 0; j < ARRAY_SIZE(keys) && ret == 0; j++) {
            const char *value = option_set_get(&xl->options, keys[j]);
            if (value && volfile->volumes[i].child_count == 0)
                ret = option_set_put(&volfile->volumes[i].options, keys[j], value);
        }
    return ret;
}

/* The caller is inside the gate of the volume's graph, so the options stand still. */
static int volfile_of(const struct view *view, struct volfile **ret_volfile)
{
    AUTO_FREE char *key = NULL;
    gfid_t id;

    if (asprintf(&key, VIEW_OPTION_PREFIX "%s", view->name) < 0)
        return -ENOMEM;
    HOLD(&view->xl->graph->shown);
    const char *value = option_set_get(&view->xl->options, key);
    if (!value || id_parse(value, &id) < 0 || !gfid_equal(&id, &view->id))
        return -ESTALE;
    return volfile_decode(value, ret_volfile) ?: connection_options_copy(view->xl, *ret_volfile);
}

static void graph_event(struct graph *graph, enum xlator_event event, void *data)
{
    struct view *view = graph->on_event_arg;

    if (event == EVENT_CHILD_UP || (event == EVENT_AUTH_FAILED && data) ||
        (event == EVENT_CHILD_DOWN && view->state != EVENT_AUTH_FAILED))
        view->state = event;
}

static int graph_begin(struct view *view, struct volfile *volfile)
{
    static _Atomic int next_id = FIRST_GRAPH_ID;
    const struct graph *outer = view->xl->graph;
    const struct graph_config config = { .id = next_id++, .uuid = outer->uuid };
    struct graph *graph = NULL;
    int ret = graph_new(volfile, &config, &graph);

    if (ret < 0)
        return ret;
    graph->on_event = graph_event;
    graph->on_event_arg = view;
    graph->client_kind = outer->client_kind;
    ret = graph_init(graph) ?: graph_start(graph);
    if (ret < 0) {
        graph_stop(graph);
        graph_free(graph);
        return ret;
    }
    view->graph = graph;
    const uint64_t until_ns = env_now_ns() + CONNECT_LIMIT_S * NS_PER_S;
    while (!view->state && env_now_ns() < until_ns)
        env_sleep(CONNECT_POLL_MS * NS_PER_MS);
    return 0;
}

static bool is_connected(struct xlator *xl)
{
    for (unsigned i = 0; i < xl->child_count; i++)
        if (!is_connected(xl->children[i]))
            return false;
    return xl->told == EVENT_CHILD_UP;
}

/* A repair may have moved every copy since the view was last used. */
static int graph_follow(struct view *view, struct volfile *volfile)
{
    const int ret = graph_edit(view->graph, volfile, &(struct graph_config){ 0 });
    const uint64_t until_ns = env_now_ns() + RECONNECT_LIMIT_S * NS_PER_S;

    while (ret >= 0 && !is_connected(view->graph->top) && env_now_ns() < until_ns)
        env_sleep(CONNECT_POLL_MS * NS_PER_MS);
    return ret;
}

static int graph_update(struct views *views, struct view *view)
{
    FLOCK(&view->opening);
    const uint64_t version = views->version;
    AUTO(volfile) volfile = NULL;

    if (view->version == version)
        return 0;
    int ret = volfile_of(view, &volfile);
    if (ret == 0 && !view->graph)
        ret = graph_begin(view, volfile);
    else if (ret == 0 && graph_follow(view, volfile) < 0)
        return 0; /* it runs on as it was, and the next use tries again */
    if (ret == 0)
        view->version = version;
    return ret;
}

int view_open(struct views *views, struct view *view)
{
    if (view->is_gone)
        return -ESTALE;
    int ret = view->version == views->version ? 0 : graph_update(views, view);
    return ret ?: view->state == EVENT_AUTH_FAILED ? -ENOENT : 0;
}

int view_call(struct view *view, const struct call *call, enum fop op, const void *args,
              void *reply)
{
    struct call inner = *call;

    inner.cover = NULL; /* its leases are on other inodes */
    inner.later = NULL;
    return graph_call(view->graph, &view->graph->top, &inner, op, args, reply);
}
