/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/tidings.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/guards.h"
#include "fop/codec_parts.h"
#include "graph/upcall.h"
#include "rpc/dict_wire.h"
#include "xlators/protocol/server/session.h"

enum { CALLBACK_INVALIDATION = 5, CALLBACK_RECALL = 8, TIDINGS_MAX = 10000 };

struct tiding {
    TAILQ_ENTRY(tiding) link;
    struct upcall upcall;
    const struct client *clients[]; /* compared, never followed; then the upcall's texts */
};

void tidings_init(struct tidings *tidings)
{
    pthread_mutex_init(&tidings->mutex, NULL);
    fcond_init(&tidings->ended);
    TAILQ_INIT(&tidings->list);
}

/* --- on the wire (spec/wire.md 7) ------------------------------------------------------------- */

static void time_write(struct writer *body, const struct iatt_time *time)
{
    writer_u32(body, (uint32_t)time->sec);
    writer_u32(body, time->nsec);
}

/* As before version 4 of the protocol. */
static void old_iatt_write(struct writer *body, const struct iatt *stat)
{
    writer_gfid(body, &stat->gfid);
    writer_u64(body, stat->ino);
    writer_u64(body, stat->dev);
    writer_u32(body, stat->mode);
    writer_u32(body, stat->nlink);
    writer_u32(body, stat->uid);
    writer_u32(body, stat->gid);
    writer_u64(body, stat->rdev);
    writer_u64(body, stat->size);
    writer_u32(body, stat->blksize);
    writer_u64(body, stat->blocks);
    time_write(body, &stat->atime);
    time_write(body, &stat->mtime);
    time_write(body, &stat->ctime);
}

static void recall_write(struct writer *body, const struct upcall *upcall)
{
    writer_gfid(body, &upcall->gfid);
    writer_u32(body, upcall->lease_type);
    writer_raw(body, upcall->lease_id, sizeof(upcall->lease_id));
    writer_u32(body, 0); /* no extra data */
}

static void change_write(struct writer *body, const struct upcall *upcall)
{
    char text[UUID_TEXT_SIZE];

    gfid_format(&upcall->gfid, text);
    writer_str(body, text);
    writer_u32(body, 1); /* the only kind */
    writer_u32(body, upcall->flags);
    writer_u32(body, upcall->expire_s);
    old_iatt_write(body, &upcall->stat);
    old_iatt_write(body, &upcall->parent);
    old_iatt_write(body, &upcall->old_parent);
}

void tidings_write_change(struct writer *body, const struct upcall *upcall)
{
    change_write(body, upcall);
    writer_u32(body, 0); /* no extended attributes */
}

void tidings_write_xattrs(struct writer *body, const struct upcall *upcall,
                          const struct dict *xattrs)
{
    change_write(body, upcall);
    dict_encode_legacy(body, xattrs);
}

static void contention_write(struct writer *body, const struct upcall *upcall)
{
    bool is_entry = upcall->contention == CONTENTION_ENTRYLK;

    writer_gfid(body, &upcall->gfid);
    if (is_entry)
        writer_u32(body, upcall->lock_type);
    else
        encode_lock(body, &(struct lock){ .type = upcall->lock_type });
    writer_u32(body, (uint32_t)upcall->lock_pid);
    if (is_entry)
        writer_str(body, upcall->name);
    writer_str(body, upcall->domain);
    writer_u32(body, 0); /* no extra data */
}

/* Returns the callback's procedure. */
static uint32_t upcall_write(struct writer *body, const struct upcall *upcall)
{
    if (upcall->contention) {
        contention_write(body, upcall);
        return upcall->contention;
    }
    (upcall->is_recall ? recall_write : tidings_write_change)(body, upcall);
    return upcall->is_recall ? CALLBACK_RECALL : CALLBACK_INVALIDATION;
}

/* --- telling ---------------------------------------------------------------------------------- */

struct telling {
    const struct tiding *tiding;
    uint32_t procedure;
    struct writer body;
};

void client_tell(struct rpc_conn *conn, uint32_t procedure, const void *body, uint32_t bytes)
{
    const struct xlator *xl = rpc_server_arg(rpc_conn_server(conn));
    int ret = rpc_callback(conn, RPC_CALLBACK_PROGRAM, RPC_CALLBACK_VERSION, procedure, body,
                           bytes);

    if (ret == 0 || !rpc_conn_is_open(conn))
        return;
    if (procedure == CONTENTION_INODELK || procedure == CONTENTION_ENTRYLK)
        return; /* only a hint */
    bool can_miss = procedure == CALLBACK_INVALIDATION; /* it may have old data for a while */
    guards_count(GUARD_CLIENT_UNRESPONSIVE);
    log_warn(xl, ret, "client %s is not reading its change notifications%s", rpc_conn_peer(conn),
             can_miss ? ": its caches may be stale" : ": closing its connection");
    if (!can_miss)
        rpc_conn_close(conn);
}

static void tell(struct rpc_conn *conn, void *arg)
{
    const struct telling *telling = arg;
    const struct session *session = rpc_conn_user(conn);

    for (unsigned i = 0; session && i < telling->tiding->upcall.client_count; i++)
        if (telling->tiding->clients[i] == session->client)
            client_tell(conn, telling->procedure, telling->body.data,
                        (uint32_t)telling->body.used);
}

static struct tiding *next_take(struct tidings *tidings)
{
    HOLD(&tidings->mutex);
    struct tiding *tiding = TAILQ_FIRST(&tidings->list);

    if (tiding) {
        TAILQ_REMOVE(&tidings->list, tiding, link);
        tidings->count--;
    } else {
        tidings->runs = false;
        fcond_wake_all(&tidings->ended);
    }
    return tiding;
}

static void tidings_run(void *arg)
{
    struct xlator *xl = arg;
    struct server *server = xl->state;
    struct tiding *tiding;

    while ((tiding = next_take(&server->tidings))) {
        struct telling telling = { .tiding = tiding, .body = writer_into(NULL, 0) };
        telling.procedure = upcall_write(&telling.body, &tiding->upcall);
        if (!writer_ok(&telling.body) || rpc_server_visit(server->rpc, tell, &telling) < 0)
            log_warn(xl, -ENOMEM, "some clients were not notified of a change");
        writer_fini(&telling.body);
        free(tiding);
    }
}

/* Writes that follow each other are one change. */
static bool is_repeated(const struct tiding *last, const struct upcall *upcall)
{
    return last && !last->upcall.is_recall && !upcall->is_recall &&
           !last->upcall.contention && !upcall->contention &&
           memcmp(&last->upcall.gfid, &upcall->gfid, sizeof(upcall->gfid)) == 0 &&
           last->upcall.flags == upcall->flags && !(upcall->flags & UPCALL_RENAMED) &&
           last->upcall.client_count == upcall->client_count &&
           memcmp(last->clients, upcall->clients,
                  upcall->client_count * sizeof(last->clients[0])) == 0;
}

static struct tiding *tiding_new(const struct upcall *upcall)
{
    size_t bytes = upcall->client_count * sizeof(upcall->clients[0]);
    size_t domain_bytes = upcall->contention ? strlen(upcall->domain) + 1 : 0;
    size_t name_bytes = upcall->contention ? strlen(upcall->name) + 1 : 0;
    struct tiding *tiding = malloc(sizeof(*tiding) + bytes + domain_bytes + name_bytes);

    if (!tiding)
        return NULL;
    tiding->upcall = *upcall;
    char *text = mempcpy(tiding->clients, upcall->clients, bytes);
    if (upcall->contention) {
        tiding->upcall.domain = memcpy(text, upcall->domain, domain_bytes);
        tiding->upcall.name = memcpy(text + domain_bytes, upcall->name, name_bytes);
    }
    return tiding;
}

void tidings_add(struct xlator *xl, const struct upcall *upcall)
{
    struct tidings *tidings = &((struct server *)xl->state)->tidings;

    HOLD(&tidings->mutex);
    struct tiding *last = TAILQ_LAST(&tidings->list, tiding_list);
    if (is_repeated(last, upcall)) {
        last->upcall = *upcall;
        return;
    }
    struct tiding *tiding = tidings->count < TIDINGS_MAX ? tiding_new(upcall) : NULL;
    if (!tiding) {
        log_warn(xl, -ENOBUFS,
                 "clients were not notified of a change: too many notifications are queued");
        return;
    }
    TAILQ_INSERT_TAIL(&tidings->list, tiding, link);
    tidings->count++;
    if (!tidings->runs)
        tidings->runs = fiber_start("tidings", tidings_run, xl) == 0;
}

void tidings_stop(struct tidings *tidings)
{
    HOLD(&tidings->mutex);
    while (!TAILQ_EMPTY(&tidings->list)) {
        struct tiding *tiding = TAILQ_FIRST(&tidings->list);
        TAILQ_REMOVE(&tidings->list, tiding, link);
        tidings->count--;
        free(tiding);
    }
    while (tidings->runs)
        fcond_wait(&tidings->ended, &tidings->mutex, "clients that are told of changes");
}
