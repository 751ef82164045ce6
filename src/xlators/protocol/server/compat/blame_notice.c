/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/compat/blame_notice.h"

#include <endian.h>
#include <string.h>

#include "fop/fop_codec.h"
#include "graph/upcall.h"
#include "xlators/protocol/server/session.h"

#define MARK_PREFIX "trusted.afr."
#define DIRTY_MARK MARK_PREFIX "dirty"

enum {
    CALLBACK_INVALIDATION = 5,
    COUNTERS = 3,
};

struct notice {
    const struct xlator *export_;
    struct writer body;
};

static bool is_blame(const char *key, const struct dict_value *value)
{
    uint32_t delta[COUNTERS];

    if (strncmp(key, MARK_PREFIX, strlen(MARK_PREFIX)) != 0 || strcmp(key, DIRTY_MARK) == 0 ||
        !value->data || value->bytes != sizeof(delta))
        return false;
    memcpy(delta, value->data, sizeof(delta));
    for (unsigned i = 0; i < COUNTERS; i++)
        if ((int32_t)be32toh(delta[i]) > 0)
            return true;
    return false;
}

static bool has_blame(const struct dict *marks)
{
    const struct dict_value *value;
    const char *key;

    for (uint32_t i = 0; (key = dict_at(marks, i, &value)); i++)
        if (is_blame(key, value))
            return true;
    return false;
}

static void client_notify(struct rpc_conn *conn, void *arg)
{
    const struct notice *notice = arg;
    const struct session *session = rpc_conn_user(conn);

    if (session && client_is_glusterfs(session->client) && session->export_ == notice->export_)
        client_tell(conn, CALLBACK_INVALIDATION, notice->body.data, (uint32_t)notice->body.used);
}

static void clients_notify(const struct session *session, const struct inode *inode,
                           const struct dict *marks)
{
    const struct server *server = session->server->state;
    const struct upcall upcall = { .gfid = inode->gfid, .flags = UPCALL_XATTR };
    struct notice notice = { session->export_, writer_into(NULL, 0) };

    tidings_write_xattrs(&notice.body, &upcall, marks);
    if (!writer_ok(&notice.body) || rpc_server_visit(server->rpc, client_notify, &notice) < 0)
        log_warn(session->server, -ENOMEM, "GlusterFS's clients were not told of a stale copy");
    writer_fini(&notice.body);
}

int blame_notice_stage(struct session *session, struct call *call, enum fop op, const void *args,
                       void *reply)
{
    const struct server *server = session->server->state;
    const union fop_args *in = args;
    const struct dict *delta = op == FOP_XATTROP ? in->xattrop.dict : in->fxattrop.dict;
    const int ret = stage_next(STAGE_BLAME_NOTICE, session, call, op, args, reply);

    if (ret >= 0 && server->glusterfs_sessions > 0 && has_blame(delta))
        clients_notify(session, fop_subject(op, args),
                       op == FOP_XATTROP ? ((const union fop_reply *)reply)->xattrop.dict
                                         : ((const union fop_reply *)reply)->fxattrop.dict);
    return ret;
}
