/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whatever state a mount is given: it is refused with a reason, or it can be saved again. An
 * input that begins with `L` is the ledger of a crashed process. */
#include "xlators/mount/fuse/handover/handover.h"
#include "xlators/mount/fuse/fuse.h"

#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "graph/graph.h"
#include "xlators/mount/fuse/recovery/recovery.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define CLIENT(name)                                                                               \
    "volume " name "\ntype protocol/client\noption remote-host localhost\n"                        \
    "option remote-subvolume brick\nend-volume\n"

static const char text[] = CLIENT("a") CLIENT("b")
    CLIENT("c") "volume set\ntype cluster/replicate\nsubvolumes a b\nend-volume\n"
                "volume top\ntype cluster/distribute\nsubvolumes set c\nend-volume\n";

/* An input lacks the end of the ledger's `connection`, which is nearly always unused. */
static int ledger_load(struct fuse *fuse, struct handover *state)
{
    enum {
        HEAD_BYTES = 192
    };
    AUTO_FREE uint8_t *input = TAKE(state->data);
    const size_t size = state->size - 1, head = MIN(size, (size_t)HEAD_BYTES);
    const size_t bytes = head < HEAD_BYTES ? size : sizeof(struct ledger) + size - head;
    AUTO_FREE uint8_t *ledger = calloc(1, bytes ?: 1);

    if (!ledger)
        abort();
    memcpy(ledger, input + 1, head);
    memcpy(ledger + bytes - (size - head), input + 1 + head, size - head);
    state->size = 0;
    return fuse_recovery_load(fuse, state, (const struct ledger *)ledger, bytes);
}

/* The graph is never started, so it connects to nothing. */
static void load(void *arg)
{
    struct handover *state = arg, again = { 0 };
    char error[VOLFILE_ERROR_SIZE];
    AUTO(volfile) volfile = NULL;
    struct graph *graph = NULL;

    if (volfile_parse(text, strlen(text), error, &volfile) < 0 ||
        graph_new(volfile, &(struct graph_config){ .uuid = "fuzz" }, &graph) < 0 ||
        graph_push(graph, &xlator_mount_fuse, "fuse", &(struct option_set){ 0 }) < 0 ||
        graph_init(graph) < 0)
        abort();
    for (int i = 0; i < 2; i++)
        handover_add_descriptor(state, env_openat(AT_FDCWD, "/dev/null", O_RDONLY, 0));
    const bool is_ledger = state->size > 0 && state->data[0] == 'L';
    if ((is_ledger ? ledger_load : fuse_handover_transfer)(graph->top->state, state) < 0)
        assert(state->why[0]);
    else if (fuse_handover_transfer(graph->top->state, &again) == -EBADMSG)
        abort();
    handover_fini(&again);
    handover_fini(state);
    fuse_unmount(graph->top->state);
    graph_stop(graph);
    graph_free(graph);
    lanes_stop();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct handover state = { .is_loading = true, .data = malloc(size ?: 1), .size = size };

    log_fix_level(LOG_NONE);
    if (!state.data || env_init("plain", 1) < 0)
        abort();
    memcpy(state.data, data, size);
    if (lanes_run(load, &state) < 0)
        abort();
    return 0;
}
