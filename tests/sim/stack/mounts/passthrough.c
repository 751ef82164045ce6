/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "passthrough.h"

#include <stdarg.h>
#include <stdlib.h>
#include <sys/ioctl.h>

#include "graph/leases/held_lease.h"
#include "machine.h"
#include "xlators/mount/fuse/crash/fence.h"
#include "xlators/mount/fuse/host/mount.h"
#include "xlators/protocol/client/cache/leased_io.h"
#include "xlators/protocol/server/session.h"

#define ORIGINAL(name) typeof(name) __real_##name, __wrap_##name

extern ORIGINAL(client_lease_ops);
ORIGINAL(fence_announce);
ORIGINAL(held_lease_abandon);
ORIGINAL(held_lease_unref);
ORIGINAL(ioctl);
REPLACE(mount_stat_node);

enum {
    REAP_MS = 100,
    STATS = 32, /* as mount_stat_node makes */
};

struct loan {
    struct lease_entry entry;
    gfid_t gfid;
    int fd; /* for the mount; negative: refused */
    bool is_inherited;
    LIST_ENTRY(loan) link;
};

bool passthrough_is_enabled;
static LIST_HEAD(, loan) loans;
static const char channel; /* the holder of all leases of the living process */
static struct fiber *announcer;

/* --- the brick -------------------------------------------------------------------------------- */

static bool is_settled(struct loan *loan)
{
    if (lease_table_has_holder(&loan->entry))
        return false;
    if (loan->entry.rights == RIGHTS_LOCK_FILE)
        return !lease_table_lock_file_matters(&loan->entry);
    return lease_table_is_unused(&loan->entry) || !linux_has_passthrough_writer(machines[0].kernel);
}

static void reaper_main(void *unused)
{
    (void)unused;
    for (;; sleep_ms(REAP_MS))
        for (struct loan *loan = LIST_FIRST(&loans), *next; loan; loan = next) {
            next = LIST_NEXT(loan, link);
            lease_table_note_stored(&loan->entry, lease_table_bar_of(&loan->entry));
            if (!is_settled(loan))
                continue;
            lease_table_remove(&loan->entry);
            LIST_REMOVE(loan, link);
            inode_unref(loan->entry.inode);
        }
}

static struct session *session_find(const struct graph *graph, const gfid_t *id)
{
    struct server *server = graph->top->state;
    struct session *session;
    gfid_t found;

    TAILQ_FOREACH(session, &server->kept.list, link)
    if (session->conn && gfid_parse(session->client->session, &found) == 0 &&
        gfid_equal(&found, id))
        return session;
    return NULL;
}

static void lend_main(void *arg)
{
    static uint64_t last_id;
    struct loan *loan = arg;
    const struct graph *graph = program_graph(server_brick(sim_self()));
    struct session *session = session_find(graph, &loan->entry.session);
    char path[PATH_MAX], gfid[UUID_TEXT_SIZE];

    if (!session || !host_life(machines[0].host))
        return;
    if (last_id == 0)
        must(fiber_start("loans", reaper_main, NULL), "start a fiber");
    gfid_format(&loan->gfid, gfid);
    snprintf(path, sizeof(path), "%s/.glusterfs/%.2s/%.2s/%s", server_brick_path(sim_self()), gfid,
             gfid + 2, gfid);
    loan->fd = open(path, O_RDWR | O_CLOEXEC);
    assert(loan->fd >= 0);
    session->is_local = true;
    session->local_pid = loan->entry.holder_pid;
    loan->entry.id = ++last_id;
    loan->entry.inode = inode_get(graph->inodes, &loan->gfid);
    lease_table_add(&loan->entry);
    LIST_INSERT_HEAD(&loans, loan, link);
    if (loan->is_inherited)
        lease_table_note_inherited(&loan->entry.session, loan->entry.token, &loan->gfid);
}

/* --- the mount -------------------------------------------------------------------------------- */

static bool is_local(void)
{
    return passthrough_is_enabled && sim_self() == machines[0].host;
}

static const gfid_t *session_of(const struct xlator *xl)
{
    return &((const struct remote *)xl->state)->session;
}

/* A loan is never freed: either side may still look at it. */
static struct held_lease *local_pin(struct xlator *xl, struct fd *fd, unsigned rights,
                                    uint32_t token)
{
    if (!is_local())
        return __real_client_lease_ops.pin(xl, fd, rights, token);
    struct loan *loan = malloc(sizeof(*loan));
    assert(loan);
    *loan = (struct loan){ .entry = { .rights = rights & RIGHTS_KNOWN,
                                      .holder_pid = (int32_t)host_life(sim_self()),
                                      .opener_pid = fd->pid,
                                      .session = *session_of(xl),
                                      .token = token,
                                      .holder = &channel },
                           .gfid = *fd_gfid(fd),
                           .fd = -1,
                           .is_inherited = rights == RIGHTS_INHERITED_LOCK_FILE };
    host_call(admin_server(0), lend_main, loan);
    if (loan->fd < 0)
        return NULL;
    struct held_lease *lease = malloc(sizeof(*lease));
    assert(lease);
    *lease = (struct held_lease){ .fd = loan->fd,
                                  .rights = loan->entry.rights,
                                  .id = loan->entry.id };
    return lease;
}

static struct held_lease *local_find(struct xlator *xl, struct fd *fd, struct lease_query *query)
{
    return __real_client_lease_ops.find(xl, fd, query);
}

static int local_note_unlocked(struct xlator *xl, const gfid_t *gfid, uint32_t token)
{
    if (!is_local())
        return __real_client_lease_ops.note_unlocked(xl, gfid, token);
    lease_table_note_unlocked(session_of(xl), token, gfid);
    return 0;
}

const struct lease_ops __wrap_client_lease_ops = { .find = local_find,
                                                   .pin = local_pin,
                                                   .note_unlocked = local_note_unlocked };

void __wrap_held_lease_abandon(struct held_lease *lease)
{
    if (!lease || !is_local()) {
        __real_held_lease_abandon(lease);
        return;
    }
    close(lease->fd);
    free(lease);
}

void __wrap_held_lease_unref(struct held_lease *lease)
{
    if (!lease || !is_local()) {
        __real_held_lease_unref(lease);
        return;
    }
    lease_table_return(&channel, lease->id);
    __wrap_held_lease_abandon(lease);
}

void passthrough_note_death(void)
{
    lease_table_abandon(&channel);
    announcer = NULL;
}

/* --- the kernel ------------------------------------------------------------------------------- */

int __wrap_ioctl(int fd, unsigned long request, ...)
{
    va_list args;

    va_start(args, request);
    int32_t *arg = va_arg(args, int32_t *);
    va_end(args);
    if (!is_local() || fd != machines[0].device)
        return __real_ioctl(fd, request, arg);
    return _IOC_NR(request) == 1 ? linux_backing_open(machines[0].kernel, *arg) : 0;
}

void __wrap_fence_announce(struct fuse *fuse, struct inode *inode)
{
    announcer = fiber_self();
    __real_fence_announce(fuse, inode);
    announcer = NULL;
}

bool passthrough_is_announcing(void)
{
    return announcer && announcer == fiber_self();
}

static void stats_main(void *arg)
{
    AUTO_FREE uint64_t *nodeid = arg;
    struct linux_thread *thread = linux_thread_new(machines[0].kernel);

    for (unsigned i = 0; i < STATS; i++)
        linux_stat_node(thread, *nodeid);
}

int __wrap_mount_stat_node(const struct own_mount *own, uint64_t nodeid, uint32_t generation)
{
    uint64_t *copy = malloc(sizeof(*copy));

    (void)own, (void)generation;
    assert(copy);
    *copy = nodeid;
    host_call(SIM_WORLD, stats_main, copy);
    return 0;
}
