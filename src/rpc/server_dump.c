/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The dump program of every server: NULL, DUMP and PING. */
#include "rpc/path/echo.h"
#include "rpc/server_parts.h"

static void dump_null(struct rpc_request *req)
{
    uint32_t magic = 0, bytes = 0;
    const bool is_echo = reader_u32(&req->body, &magic) == 0 && magic == ECHO_MAGIC &&
                         reader_u32(&req->body, &bytes) == 0;

    if (is_echo && (bytes > ECHO_LARGE_BYTES || bytes > reader_left(&req->body)))
        return rpc_reply_error(req, RPC_GARBAGE_ARGS);
    struct writer *w = rpc_reply_begin(req);
    if (is_echo)
        writer_raw(w, req->body.pos, bytes);
    rpc_reply_send(req, NULL);
}

static void dump_dump(struct rpc_request *req)
{
    const struct rpc_server *server = req->conn->server;
    uint64_t id;
    if (reader_u64(&req->body, &id) < 0)
        return rpc_reply_error(req, RPC_GARBAGE_ARGS);

    struct writer *w = rpc_reply_begin(req);
    writer_u64(w, 0);
    writer_u32(w, 0);
    writer_u32(w, 0);
    for (unsigned i = 0; i < server->program_count; i++) {
        writer_u32(w, 1);
        writer_str(w, server->programs[i]->name);
        writer_u64(w, server->programs[i]->number);
        writer_u64(w, server->programs[i]->version);
    }
    writer_u32(w, 0);
    rpc_reply_send(req, NULL);
}

static void dump_ping(struct rpc_request *req)
{
    struct writer *w = rpc_reply_begin(req);
    writer_u32(w, 0);
    writer_u32(w, 0);
    writer_u32(w, 0);
    rpc_reply_send(req, NULL);
}

static const struct rpc_procedure dump_procedures[] = {
    [RPC_DUMP_NULL] = { "NULL", dump_null, .flags = RPC_INLINE },
    [RPC_DUMP_DUMP] = { "DUMP", dump_dump, .flags = RPC_INLINE },
    [RPC_DUMP_PING] = { "PING", dump_ping, .flags = RPC_INLINE },
};
const struct rpc_program rpc_dump_program = { RPC_DUMP_PROGRAM, RPC_DUMP_VERSION, "GF-DUMP",
                                              dump_procedures, ARRAY_SIZE(dump_procedures) };
