/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/nfs/server/exports.h"

#include <errno.h>
#include <openssl/evp.h>

#include "xlators/nfs/server/files.h"
#include "xlators/nfs/server/locks.h"
#include "xlators/nfs/server/server.h"
#include "xlators/nfs/server/subgraph.h"

enum {
    CONNECT_WAIT_S = 10
};

/* --- use -------------------------------------------------------------------------------------- */

struct nfs_export *nfs_export_find(struct nfs_server *server, const gfid_t *id, const char *name,
                                   struct nfs_rules **ret_rules)
{
    struct nfs_export *export;
    HOLD(&server->mutex);

    TAILQ_FOREACH(export, &server->exports, link)
    {
        if (id ? !gfid_equal(&export->id, id) : strcmp(export->name, name) != 0)
            continue;
        export->users++;
        export->rules->refs++;
        *ret_rules = export->rules;
        break;
    }
    return export;
}

struct nfs_export *nfs_export_at(struct nfs_server *server, unsigned index)
{
    HOLD(&server->mutex);
    struct nfs_export *export = TAILQ_FIRST(&server->exports);

    for (; export && index > 0; index--)
        export = TAILQ_NEXT(export, link);
    if (export)
        export->users++;
    return export;
}

struct nfs_export *nfs_export_ref(struct nfs_export *export)
{
    HOLD(&export->server->mutex);
    export->users++;
    return export;
}

void nfs_export_unref(struct nfs_export *export)
{
    if (!export)
        return;
    HOLD(&export->server->mutex);
    assert(export->users > 0);
    if (--export->users == 0 && export->is_removed)
        fcond_wake_all(&export->server->changed);
}

void nfs_export_await(struct nfs_export *export)
{
    struct nfs_server *server = export->server;

    if (!export->connect_until_ns)
        return;
    HOLD(&server->mutex);
    while (export->connect_until_ns)
        if (fcond_wait_until(&server->changed, &server->mutex, "bricks", export->connect_until_ns) <
            0)
            export->connect_until_ns = 0;
}

uint64_t nfs_export_verifier(const struct nfs_export *export)
{
    return export->verifier_base + export->graph->brick_sessions;
}

/* --- start and end ---------------------------------------------------------------------------- */

static void export_event(struct graph *graph, enum xlator_event event, void *data)
{
    struct nfs_export *export = graph->on_event_arg;

    (void)data;
    if (event == EVENT_CHILD_UP || event == EVENT_CHILD_DOWN)
        export->is_up = event == EVENT_CHILD_UP;
    if (event != EVENT_CHILD_UP)
        return;
    HOLD(&export->server->mutex);
    export->connect_until_ns = 0;
    fcond_wake_all(&export->server->changed);
}

static void export_free(struct nfs_export *export)
{
    nfs_locks_free(export->locks);
    nfs_files_free(export->files);
    if (export->graph)
        graph_stop(export->graph);
    graph_free(export->graph);
    nfs_rules_unref(export->rules);
    EVP_MAC_CTX_free(export->key);
    free(export->name);
    free(export);
}

static int graph_run(struct nfs_export *export, struct volfile *volfile, struct graph_config config)
{
    config.id = ++export->server->graph_count;
    config.uuid = export->server->xl->graph->uuid;
    int ret = graph_new(volfile, &config, &export->graph);
    if (ret < 0)
        return ret;
    export->graph->on_event = export_event;
    export->graph->on_event_arg = export;
    export->graph->topology.refresh = export->server->xl->graph->topology.refresh;
    export->graph->topology.refresh_arg = export->server->xl->graph->topology.refresh_arg;
    export->graph->client_kind = "nfs";
    ret = graph_init(export->graph);
    return ret < 0 ? ret : graph_start(export->graph);
}

static struct nfs_export *export_new(struct nfs_server *server, const char *name, const gfid_t *id)
{
    const char *secret = nfs_volume_option(&server->xl->options, "nfs3.*.handle-key", name, name);
    struct nfs_export *export = malloc(sizeof(*export));
    uint64_t verifier;

    if (!export)
        return NULL;
    env_random(&verifier, sizeof(verifier));
    *export = (struct nfs_export){
        .server = server,
        .name = strdup(name),
        .id = *id,
        .key = nfs_handle_key(secret),
        .files = nfs_files_new(),
        .locks = nfs_locks_new(),
        .verifier_base = verifier,
        .connect_until_ns = env_now_ns() + CONNECT_WAIT_S * NS_PER_S,
    };
    if (export->name && export->key && export->files && export->locks)
        return export;
    export_free(export);
    return NULL;
}

static void export_end(void *arg)
{
    struct nfs_export *export = arg;
    struct nfs_server *server = export->server;

    nfs_locks_shut_down(export->locks);
    {
        HOLD(&server->mutex);
        while (export->users > 0)
            fcond_wait(&server->changed, &server->mutex, "requests to end");
    }
    export_free(export);
    nfs_monitor_forget_notices(server->monitor);
}

/* In the background, because its requests may be waiting for a brick. */
static void export_remove(struct nfs_export *export)
{
    struct nfs_server *server = export->server;

    log_info(server->xl, 0, "volume %s is no longer exported", export->name);
    {
        HOLD(&server->mutex);
        TAILQ_REMOVE(&server->exports, export, link);
        export->is_removed = true;
    }
    if (fgroup_start(&server->fibers, "nfs-unexport", export_end, export) < 0)
        export_end(export);
}

void nfs_exports_remove_all(struct nfs_server *server)
{
    while (!TAILQ_EMPTY(&server->exports))
        export_remove(TAILQ_FIRST(&server->exports));
}

/* --- following the volfile: one fiber at a time, which alone changes the list ----------------- */

/* glusterd names the subvolume "/NAME", which cannot clash with another volume's translators. */
static const char *name_at(const struct volfile *volfile, unsigned index)
{
    const char *name = volfile->volumes[index].name;
    return name + (name[0] == '/');
}

static int volume_id(const struct nfs_server *server, const char *name, gfid_t *ret_id)
{
    return gfid_parse(nfs_volume_option(&server->xl->options, "nfs3.*.volume-id", name, ""),
                      ret_id);
}

static bool is_wanted(const struct nfs_export *export, const struct volfile *volfile)
{
    const struct volfile_volume *top = &volfile->volumes[volfile->count - 1];
    gfid_t id;

    for (unsigned i = 0; i < top->child_count; i++)
        if (strcmp(name_at(volfile, top->children[i]), export->name) == 0)
            return volume_id(export->server, export->name, &id) == 0 &&
                   gfid_equal(&id, &export->id);
    return false;
}

static int export_add(struct nfs_server *server, const char *name, struct volfile *volfile,
                      const struct graph_config *config)
{
    gfid_t id;
    int ret = volume_id(server, name, &id);
    if (ret < 0)
        return ret;
    struct nfs_export *export = export_new(server, name, &id);
    if (!export)
        return -ENOMEM;
    ret = nfs_rules_new(&server->xl->options, name, &export->rules);
    if (ret == 0)
        ret = graph_run(export, volfile, *config);
    if (ret < 0) {
        export_free(export);
        return ret;
    }
    log_info(server->xl, 0, "exporting volume %s", name);
    HOLD(&server->mutex);
    TAILQ_INSERT_TAIL(&server->exports, export, link);
    return 0;
}

static int export_edit(struct nfs_export *export, struct volfile *volfile,
                       const struct graph_config *config)
{
    struct nfs_rules *rules;
    int ret = nfs_rules_new(&export->server->xl->options, export->name, &rules);
    if (ret < 0)
        return ret;
    {
        HOLD(&export->server->mutex);
        nfs_rules_unref(export->rules);
        export->rules = rules;
    }
    nfs_files_recheck(export->files);
    return graph_edit(export->graph, volfile, config);
}

static int export_update(struct nfs_server *server, const struct volfile *volfile, unsigned index,
                         const struct graph_config *config)
{
    const char *name = name_at(volfile, index);
    AUTO(volfile) part = NULL;
    struct nfs_export *export;
    int ret = nfs_subgraph(volfile, index, &part);
    if (ret < 0)
        return ret;

    TAILQ_FOREACH(export, &server->exports, link)
    if (strcmp(export->name, name) == 0)
        return export_edit(export, part, config);
    return export_add(server, name, part, config);
}

int nfs_server_export(struct xlator *xl, const struct volfile *volfile,
                      const struct graph_config *config)
{
    const struct volfile_volume *top = &volfile->volumes[volfile->count - 1];
    struct nfs_server *server = xl->state;
    int delayed = 0;

    for (struct nfs_export *export = TAILQ_FIRST(&server->exports), *next; export; export = next) {
        next = TAILQ_NEXT(export, link);
        if (!is_wanted(export, volfile))
            export_remove(export);
    }
    for (unsigned i = 0; i < top->child_count; i++) {
        int ret = export_update(server, volfile, top->children[i], config);
        if (ret == -ETIMEDOUT || ret == -EBUSY || ret == -EHOSTUNREACH)
            delayed = ret;
        else if (ret < 0)
            log_error(xl, ret, "cannot export volume %s as configured: check its options",
                      name_at(volfile, top->children[i]));
    }
    return delayed;
}
