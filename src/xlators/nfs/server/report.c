/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/nfs/server/report.h"

#include "graph/gate.h"
#include "rpc/json_fields.h"
#include "xlators/nfs/server/access/exports_file.h"
#include "xlators/nfs/server/exports.h"
#include "xlators/nfs/server/rpcbind.h"

/* It must not wait at the gate: that would hold up the volfile that ends a pause. */
static json_t *unreachable_list(struct graph *graph)
{
    json_t *names = json_object();

    if (gate_is_shut(graph))
        return names;
    for (uint32_t i = 0; i < graph->count; i++)
        if (graph->xlators[i]->child_count == 0 && graph->xlators[i]->told == EVENT_CHILD_DOWN)
            field_put(names, graph->xlators[i]->name, json_true());
    return names;
}

struct mounts_search {
    const char *volume;
    json_t *answer;
};

/* The line is "HOST:/VOLUME/directory". */
static void mount_add(const char *line, void *arg)
{
    const struct mounts_search *search = arg;
    const char *colon = strstr(line, ":/");
    const size_t length = strlen(search->volume);

    if (colon && strcspn(colon + 2, "/") == length &&
        memcmp(colon + 2, search->volume, length) == 0)
        field_append(search->answer, "hosts", json_stringn(line, (size_t)(colon - line)));
}

int nfs_report_ask(struct xlator *xl, const char *what, const json_t *request, json_t *answer)
{
    struct nfs_server *server = xl->state;
    struct nfs_export *export;

    if (strcmp(what, "nfs-mounts") == 0) {
        field_put(answer, "hosts", json_array());
        line_file_each(&server->mounts, mount_add,
                       &(struct mounts_search){ field_text(request, "volume"), answer });
        return 0;
    }
    if (strcmp(what, "nfs-state") != 0)
        return nfs_exports_file_ask(xl, what, request, answer);
    json_t *unreachable = json_object();
    for (unsigned i = 0; (export = nfs_export_at(server, i)); i++) {
        field_put(unreachable, export->name, unreachable_list(export->graph));
        nfs_export_unref(export);
    }
    field_put(answer, "unreachable", unreachable);
    refusals_report(&server->refusals, answer);
    field_put(answer, "unregistered", json_boolean(nfs_rpcbind_has_failed(server)));
    return 0;
}
