/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* protocol/client against a brick that does what we need it to do: lose connections, refuse, lie.
 * */
#include "../core/backends.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>

#include "core/sync.h"
#include "fop/fop_codec.h"
#include "graph/fop_call.h"
#include "graph/graph.h"
#include "graph/upcall.h"
#include "rpc/dict_wire.h"
#include "rpc/server.h"

enum { FOP_PROGRAM = 1298437, PROCEDURES = 57, RELEASE = 41, RELEASEDIR = 42 };

/* --- the brick -------------------------------------------------------------------------------- */

static struct {
    struct rpc_server *server;
    struct env_address address;
    int calls[PROCEDURES];        /* by procedure */
    int64_t next_fd, released;
    uint32_t flags;               /* of the latest OPEN, CREATE, WRITE or READ */
    struct rpc_cred cred;         /* of the latest operation */
    _Atomic int lose_every, seen; /* each time that so many were seen, one is lost */
    int lose;                     /* so many operations end the connection instead of an answer */
    int setvolume_errno;          /* refuse SETVOLUME with it */
    char identities[4][400];
    int handshakes;
    enum { HONEST, SHORT_READ, NO_GFID, BAD_FD, BAD_ERRNO, GARBAGE, HUGE_FD } lie;
    struct fiber *held;
    int unlocks, locks, reclaims, done_reclaiming;
    bool is_slow;                 /* any LK waits for the test */
    struct lock latest;           /* of LK */
    int lock_errno;               /* refuse reclaims with it */
    bool knows_us, has_us;        /* it answers mortar.session; "resumed" */
    enum { CURRENT, PREVIOUS, TOO_OLD } release; /* 0.10, 0.9 or 0.8 */
    unsigned boot;                /* of its host, counted */
    int64_t bad_below;            /* files with lower numbers lost a lock */
    int lose_done;                /* so many operations are done, and end the connection */
    bool lose_reclaimed;          /* likewise the next SET_LK_VER */
    int64_t life, files;          /* of the latest SETVOLUME; files: the first byte, -1: none */
    struct { char text[16]; gfid_t gfid; } names[8];
    gfid_t subject;               /* of the latest operation */
    bool others_follow;           /* what we remove is there again when the answer is lost */
    bool others_rename;           /* what we make has another name then */
    uint8_t append[32];
    int seen_append;
    int attributes;               /* of the file; a removal that takes one is not answered */
} brick;

static const gfid_t file_gfid = { { [15] = 42 } }, others_gfid = { { [15] = 43 } };

static void brick_setvolume(struct rpc_request *req)
{
    uint8_t *bytes = NULL;
    uint32_t count = 0;
    AUTO(dict) dict = NULL;
    AUTO(dict) answer = dict_new();
    check_equal(reader_opaque(&req->body, 1 << 16, &bytes, &count), 0);
    check_equal(dict_decode_legacy(bytes, count, &dict), 0);
    check(strcmp(dict_get_str(dict, "remote-subvolume"), "brick") == 0);
    check(strcmp(dict_get_str(dict, "fops-version"), "1298437") == 0);
    check(strcmp(dict_get_str(dict, "ping-timeout"), "7") == 0); /* options go verbatim */
    check_equal(req->cred.flavor, RPC_AUTH_V3);
    snprintf(brick.identities[brick.handshakes++ % 4], 400, "%s",
             dict_get_str(dict, "process-uuid"));
    check_equal(dict_set_str(answer, "ERROR", brick.setvolume_errno ? "go away" : "Success"), 0);
    check_equal(dict_set_str(answer, "child_up", "1"), 0);
    if (brick.knows_us) {
        const struct dict_value *files = dict_get(dict, "mortar.files");
        brick.files = files ? *(const uint8_t *)files->data : -1;
        brick.life = 0;
        (void)dict_get_int(dict, "mortar.life", &brick.life);
        check(strlen(dict_get_str(dict, "mortar.session")) == 36);
        check_equal(dict_set_str(answer, "mortar.session", brick.has_us ? "resumed" : "new"), 0);
        char boot[UUID_TEXT_SIZE];
        snprintf(boot, sizeof(boot), "00000000-0000-4000-8000-%012x", brick.boot);
        check_equal(dict_set_str(answer, "mortar.boot", boot), 0);
        if (brick.release != TOO_OLD) /* which names none */
            check_equal(dict_set_str(answer, "mortar.version",
                                     brick.release == CURRENT ? "0.10" : "0.9"), 0);
    }
    rpc_conn_set_user(req->conn, &brick);
    struct writer *w = rpc_reply_begin(req);
    writer_u32(w, brick.setvolume_errno ? (uint32_t)-1 : 0);
    writer_u32(w, (uint32_t)brick.setvolume_errno);
    dict_encode_legacy(w, answer);
    rpc_reply_send(req, NULL);
}

static int work_open(int64_t *ret_fd)
{
    *ret_fd = brick.lie == BAD_FD ? -1 : brick.lie == HUGE_FD ? INT64_MAX : brick.next_fd++;
    return 0;
}

/* The place of a name in the one directory there is; "": a free one. */
static int name_at(const char *name)
{
    int at = 0;
    while (at < 7 && strcmp(brick.names[at].text, name) != 0)
        at++;
    return strcmp(brick.names[at].text, name) == 0 ? at : -ENOENT;
}

static int gfid_at(const gfid_t *gfid)
{
    for (int at = 0; at < 8; at++)
        if (brick.names[at].text[0] && gfid_equal(&brick.names[at].gfid, gfid))
            return at;
    return -ENOENT;
}

static int name_add(const char *name, const gfid_t *gfid)
{
    if (name_at(name) >= 0 || (brick.others_rename && gfid_at(gfid) >= 0))
        return -EEXIST;
    int at = name_at("");
    check(at >= 0);
    snprintf(brick.names[at].text, sizeof(brick.names[at].text), "%s", name);
    brick.names[at].gfid = *gfid;
    return 0;
}

static int name_remove(const char *name)
{
    int at = name_at(name);
    if (at >= 0)
        brick.names[at].text[0] = '\0';
    return MIN(at, 0);
}

static int name_move(const char *from, const char *to)
{
    int at = name_at(from);
    if (at < 0 || strcmp(from, to) == 0)
        return MIN(at, 0);
    gfid_t gfid = brick.names[at].gfid;
    (void)name_remove(to);
    check_equal(name_remove(from), 0);
    return name_add(to, &gfid);
}

static void stat_of(const gfid_t *gfid, struct iatt *stat)
{
    stat->gfid = *gfid;
    stat->mode = S_IFREG | 0644;
}

static int work_lookup(const struct lookup_args *in, struct lookup_reply *out)
{
    int at = in->name[0] ? name_at(in->name) : gfid_at(&brick.subject);
    if (at >= 0)
        stat_of(&brick.names[at].gfid, &out->stat);
    return MIN(at, 0);
}

static int work_birth(const char *name, const struct dict *xdata, struct iatt *stat)
{
    gfid_t gfid;
    check_equal(dict_get_gfid(xdata, "gfid-req", &gfid), 0);
    stat_of(&gfid, stat);
    return name_add(name, &gfid);
}

static int work_create(const struct create_args *in, struct create_reply *out)
{
    brick.flags = in->flags;
    if (in->xdata) {
        int ret = work_birth(in->name, in->xdata, &out->stat);
        return ret < 0 ? ret : work_open(&out->fd);
    }
    out->stat.gfid = brick.lie == NO_GFID ? gfid_null : file_gfid;
    out->stat.mode = S_IFREG | 0644;
    return work_open(&out->fd);
}

static int work_read(const struct readv_args *in, struct readv_reply *out)
{
    brick.flags = in->flags;
    check_equal(payload_alloc(&out->payload, in->size), 0);
    for (uint32_t i = 0; i < out->payload.segs; i++)
        memset(out->payload.iov[i].iov_base, 'r', out->payload.iov[i].iov_len);
    return (int)in->size - (brick.lie == SHORT_READ);
}

static int work_lk(const struct lk_args *in)
{
    brick.unlocks += in->lock.type == RANGE_UNLOCK;
    brick.locks += in->lock.type != RANGE_UNLOCK;
    brick.latest = in->lock;
    if (dict_get(in->xdata, "mortar.reclaim")) {
        brick.reclaims++;
        return brick.lock_errno;
    }
    if (in->cmd == 2 || brick.is_slow) { /* waits until the test grants it */
        brick.held = fiber_self();
        fiber_park("test");
    }
    return 0;
}

/* The id of an append: the second time it is the same. */
static void keep_append(const struct dict *xdata)
{
    const struct dict_value *id = dict_get(xdata, "mortar.append");
    if (!id)
        return;
    check_equal(id->bytes, sizeof(brick.append));
    if (brick.seen_append)
        check(memcmp(brick.append, id->data, sizeof(brick.append)) == 0);
    memcpy(brick.append, id->data, sizeof(brick.append));
    brick.seen_append++;
}

static int brick_work(enum fop op, const union fop_args *args, union fop_reply *reply)
{
    if (brick.lie == BAD_ERRNO)
        return -70000;
    switch (op) {
    case FOP_OPEN:
        brick.flags = args->open.flags;
        return work_open(&reply->open.fd);
    case FOP_CREATE:
        return work_create(&args->create, &reply->create);
    case FOP_READV:
        return work_read(&args->readv, &reply->readv);
    case FOP_LOOKUP:
        return work_lookup(&args->lookup, &reply->lookup);
    case FOP_MKDIR:
        return work_birth(args->mkdir.name, args->mkdir.xdata, &reply->mkdir.stat);
    case FOP_MKNOD:
        return work_birth(args->mknod.name, args->mknod.xdata, &reply->mknod.stat);
    case FOP_SYMLINK:
        return work_birth(args->symlink.name, args->symlink.xdata, &reply->symlink.stat);
    case FOP_LINK:
        return name_add(args->link.newname, &brick.subject);
    case FOP_UNLINK:
        return name_remove(args->unlink.name);
    case FOP_RMDIR:
        return name_remove(args->rmdir.name);
    case FOP_RENAME:
        return name_move(args->rename.oldname, args->rename.newname);
    case FOP_WRITEV:
        keep_append(args->writev.xdata);
        brick.flags = args->writev.flags;
        return (int)args->writev.payload.bytes;
    case FOP_LK:
        return work_lk(&args->lk);
    case FOP_GETXATTR:
        return brick.attributes ? 0 : -ENODATA;
    case FOP_REMOVEXATTR:
        if (brick.attributes == 0)
            return -ENODATA;
        brick.attributes--;
        brick.lose_done = 1;
        return 0;
    default:
        return 0;
    }
}

static bool brick_loses(struct rpc_request *req)
{
    const int every = brick.lose_every;
    bool is_due = every && ++brick.seen % every == 0;
    if (brick.lose == 0 && !is_due)
        return false;
    brick.lose -= brick.lose > 0;
    rpc_conn_close(req->conn);
    rpc_no_reply(req);
    return true;
}

static void brick_fop(struct rpc_request *req)
{
    enum fop op = fop_of_procedure(req->procedure);
    union fop_args args;
    union fop_reply reply;
    struct fop_refs refs;
    check(op != FOP_COUNT);
    brick.calls[req->procedure]++;
    brick.cred = req->cred;
    check_equal(fop_decode_args(op, &req->body, &req->payload, &args, &refs), 0);
    brick.subject = refs.gfids ? refs.gfid[0] : gfid_null;
    memset(&reply, 0, sizeof(reply));
    if (!brick_loses(req)) {
        bool is_bad = refs.fds && refs.fd[0] >= 0 && refs.fd[0] < brick.bad_below;
        int ret = is_bad ? -EBADFD : brick_work(op, &args, &reply);
        fop_encode_reply(op, ret, &reply, rpc_reply_begin(req));
        if (brick.lie == GARBAGE) {
            rpc_reply_error(req, RPC_GARBAGE_ARGS);
        } else if (brick.lose_done && brick.lose_done--) {
            if (brick.others_rename && name_at("moved") < 0)
                (void)name_move("new", "moved");
            if (brick.others_follow)
                check_equal(name_add(fop_subject_name(op, &args), &others_gfid), 0);
            rpc_conn_close(req->conn);
            rpc_reply_send(req, NULL); /* dropped */
        } else {
            rpc_reply_send(req, fop_reply_payload(op, &reply));
        }
    }
    fop_args_fini(op, &args);
    fop_reply_fini(op, &reply);
}

static void brick_release(struct rpc_request *req)
{
    gfid_t gfid;
    brick.calls[req->procedure]++;
    check_equal(reader_gfid(&req->body, &gfid), 0);
    check_equal(reader_i64(&req->body, &brick.released), 0);
    check_equal(reader_left(&req->body), 12); /* no dict */
    struct writer *w = rpc_reply_begin(req);
    writer_u64(w, 0);
    dict_encode(w, NULL);
    rpc_reply_send(req, NULL);
}

static void brick_set_lk_ver(struct rpc_request *req)
{
    brick.done_reclaiming++;
    if (brick.lose_reclaimed) {
        brick.lose_reclaimed = false;
        brick.has_us = true; /* it has all that we asked for */
        rpc_conn_close(req->conn);
        return rpc_no_reply(req);
    }
    struct writer *w = rpc_reply_begin(req);
    writer_u64(w, 0);
    writer_u32(w, 1);
    rpc_reply_send(req, NULL);
}

static struct rpc_procedure fop_procedures[PROCEDURES];
static struct rpc_program fop_program = { FOP_PROGRAM, 400, "GlusterFS 4.x v1", fop_procedures,
                                          PROCEDURES };
static const struct rpc_procedure handshake_procedures[] = {
    [1] = { "SETVOLUME", brick_setvolume },
    [4] = { "SET_LK_VER", brick_set_lk_ver },
};
static const struct rpc_program handshake_program = { 14398633, 2, "GlusterFS Handshake",
                                                      handshake_procedures, 5 };

static void brick_start(uint16_t port)
{
    struct sockaddr_in in = { .sin_family = AF_INET, .sin_port = htons(port),
                              .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    const struct rpc_server_config config = { .name = "brick" };
    for (int i = 0; i < PROCEDURES; i++)
        fop_procedures[i] = (struct rpc_procedure){ .name = "FOP", .handler = brick_fop };
    fop_procedures[RELEASE].handler = fop_procedures[RELEASEDIR].handler = brick_release;
    fop_procedures[13].payload_fixed = 52;
    fop_procedures[13].payload_size_at = 40;
    brick.address = (struct env_address){ .bytes = sizeof(in) };
    memcpy(&brick.address.sockaddr, &in, sizeof(in));
    check_equal(rpc_server_new(&config, &brick.server), 0);
    check_equal(rpc_server_register(brick.server, &fop_program), 0);
    check_equal(rpc_server_register(brick.server, &handshake_program), 0);
    check_equal(rpc_server_listen(brick.server, &brick.address), 0);
    check_equal(rpc_server_address(brick.server, &brick.address), 0);
}

static void brick_stop(void)
{
    rpc_server_stop(brick.server);
    rpc_server_free(brick.server);
}

static uint16_t brick_port(void)
{
    return ntohs(((const struct sockaddr_in *)(const void *)&brick.address.sockaddr)->sin_port);
}

/* --- the client ------------------------------------------------------------------------------- */

static struct graph *graph;
static struct xlator *top;
static int ups, downs, refusals, upcalls;
static struct upcall upcall; /* the latest */
static struct call user = { .pid = 77, .uid = 10, .gid = 20, .owner = { 4, "me.." } };

static void on_event(struct graph *g, enum xlator_event event, void *data)
{
    (void)g;
    ups += event == EVENT_CHILD_UP;
    downs += event == EVENT_CHILD_DOWN;
    if (event == EVENT_UPCALL) {
        upcall = *(struct upcall *)data;
        upcalls++;
    }
    if (event == EVENT_AUTH_FAILED) {
        check(strcmp(data, "go away") == 0);
        refusals++;
    }
}

static void client_start(const char *options)
{
    char text[1024], error[VOLFILE_ERROR_SIZE];
    AUTO(volfile) volfile = NULL;
    const struct graph_config config = { .id = 3, .uuid = "test" };
    snprintf(text, sizeof(text),
             "volume c\n type protocol/client\n option remote-host 127.0.0.1\n"
             " option remote-port %u\n option remote-subvolume brick\n option ping-timeout 7\n"
             "%send-volume\n", brick_port(), options);
    ups = downs = refusals = 0;
    check_equal(volfile_parse(text, strlen(text), error, &volfile), 0);
    check_equal(graph_new(volfile, &config, &graph), 0);
    graph->on_event = on_event;
    top = graph->top;
    check_equal(graph_init(graph), 0);
    check_equal(graph_start(graph), 0);
}

static void wait_for(const int *count, int expected)
{
    uint64_t until_ns = env_now_ns() + 20 * NS_PER_S;
    while (*count < expected) {
        check(env_now_ns() < until_ns);
        env_sleep(NS_PER_MS);
    }
}

static void begin(const char *options)
{
    memset(&brick, 0, sizeof(brick));
    fop_program.version = 400;
    brick_start(0);
    client_start(options);
    wait_for(&ups, 1);
}

static void end(void)
{
    graph_stop(graph);
    graph_free(graph);
    brick_stop();
}

static struct fd *open_file(uint32_t flags, int expected)
{
    AUTO(inode) inode = inode_get(graph->inodes, &file_gfid);
    struct fd *fd = fd_new(inode, flags, 1);
    struct open_reply out = { 0 };
    const struct open_args in = { .inode = inode, .fd = fd, .flags = flags };
    check_equal(fop_open(top, &user, &in, &out), expected);
    open_reply_fini(&out);
    return fd;
}

static int read_file(struct fd *fd)
{
    struct readv_reply out = { 0 };
    const struct readv_args in = { .fd = fd, .size = 5000, .flags = fd->flags };
    int ret = fop_readv(top, &user, &in, &out);
    if (ret >= 0)
        check_equal(((uint8_t *)out.payload.iov[0].iov_base)[ret - 1], 'r');
    readv_reply_fini(&out);
    return ret;
}

static int write_file(struct fd *fd)
{
    struct writev_reply out = { 0 };
    struct writev_args in = { .fd = fd, .flags = fd->flags };
    check_equal(payload_alloc(&in.payload, 3000), 0);
    int ret = fop_writev(top, &user, &in, &out);
    payload_fini(&in.payload);
    writev_reply_fini(&out);
    return ret;
}

static int create_file(void)
{
    AUTO(inode) parent = inode_get(graph->inodes, &gfid_root);
    AUTO(fd) fd = fd_new(NULL, O_RDWR, 1);
    struct create_reply out = { 0 };
    const struct create_args in = { .parent = parent, .name = "f", .fd = fd,
                                    .flags = O_CREAT | O_RDWR | O_DIRECT, .mode = S_IFREG | 0644 };
    int ret = fop_create(top, &user, &in, &out);
    check(ret < 0 || gfid_equal(fd_gfid(fd), &file_gfid));
    create_reply_fini(&out);
    return ret;
}

static int lock_as(struct fd *fd, uint32_t cmd, uint32_t type, struct dict *xdata)
{
    struct lk_reply out = { 0 };
    const struct lk_args in = { .fd = fd, .cmd = cmd, .type = type, .xdata = xdata,
                                .lock = { .type = type, .len = 10 } };
    int ret = fop_lk(top, &user, &in, &out);
    lk_reply_fini(&out);
    return ret;
}

static int lock_file(struct fd *fd, uint32_t cmd, uint32_t type)
{
    return lock_as(fd, cmd, type, NULL);
}

static int flock_file(struct fd *fd)
{
    AUTO(dict) xdata = dict_new();
    check_equal(dict_set_int(xdata, "mortar.flock", 1), 0);
    return lock_as(fd, 1, RANGE_WRITE, xdata);
}

/* --- numbers of files ------------------------------------------------------------------------- */

static void the_last_close_releases_the_number(void)
{
    begin("");
    struct fd *first = open_file(O_RDWR, 0), *second = open_file(O_RDWR, 0);
    check_equal(read_file(second), 5000);
    fd_unref(second);
    wait_for(&brick.calls[RELEASE], 1);
    check_equal(brick.released, 1);
    fd_unref(first);
    wait_for(&brick.calls[RELEASE], 2);
    check_equal(brick.released, 0);
    check_equal(create_file(), 0); /* closes what it made */
    wait_for(&brick.calls[RELEASE], 3);
    check_equal(brick.released, 2);
    end();
}

static void credentials_and_flags_are_the_callers(void)
{
    static const uint32_t groups[] = { 5, 6, 7 };
    begin("");
    user.groups = groups;
    user.group_count = 3;
    user.times = TIMES_MTIME;
    user.ctime_sec = 99;
    check_equal(create_file(), 0);
    check_equal(brick.cred.pid, 77);
    check_equal(brick.cred.uid, 10);
    check_equal(brick.cred.gid, 20);
    check_equal(brick.cred.group_count, 3);
    check_equal(brick.cred.groups[2], 7);
    check_equal(brick.cred.flags, TIMES_MTIME);
    check_equal(brick.cred.ctime_sec, 99);
    check_equal(brick.cred.lk_owner_bytes, 4);
    check(brick.flags & O_DIRECT);
    end();
    begin(" option send-gids off\n option filter-O_DIRECT on\n");
    check_equal(create_file(), 0);
    check_equal(brick.cred.group_count, 1);
    check_equal(brick.cred.groups[0], 20);
    check(!(brick.flags & O_DIRECT));
    user.group_count = 0;
    end();
}

/* --- lost connections ------------------------------------------------------------------------- */

static void what_does_no_harm_twice_is_sent_again(void)
{
    begin("");
    struct fd *fd = open_file(O_RDWR, 0);
    brick.lose = 1;
    check_equal(read_file(fd), 5000);
    check_equal(brick.calls[12], 2);
    check_equal(brick.calls[11], 2); /* opened anew first */
    wait_for(&ups, 2);
    check_equal(downs, 1);
    brick.lose = 1;
    check_equal(write_file(fd), 3000);
    wait_for(&ups, 3);
    brick.lose = 1;
    check_equal(create_file(), -ENOTCONN);
    check_equal(brick.calls[23], 1);
    wait_for(&ups, 4);
    check(strcmp(brick.identities[0], brick.identities[1]) != 0);
    fd_unref(fd);
    end();
}

static int remove_attribute(struct inode *inode)
{
    const struct removexattr_args in = { .inode = inode, .name = "user.a" };
    struct removexattr_reply out = { 0 };
    int ret = fop_removexattr(top, &user, &in, &out);
    removexattr_reply_fini(&out);
    return ret;
}

static void a_removal_that_was_done_succeeds_and_one_of_nothing_does_not(void)
{
    begin("");
    struct fd *fd = open_file(O_RDWR, 0);
    brick.attributes = 1;
    check_equal(remove_attribute(fd->inode), 0);
    check_equal(brick.calls[fop_info[FOP_REMOVEXATTR].procedure], 2);
    brick.lose_done = 1;
    check_equal(remove_attribute(fd->inode), -ENODATA);
    fd_unref(fd);
    end();
}

static void an_append_is_not_sent_again(void)
{
    begin("");
    struct fd *fd = open_file(O_WRONLY | O_APPEND, 0);
    brick.lose = 1;
    check_equal(write_file(fd), -ENOTCONN);
    check_equal(brick.calls[13], 1);
    wait_for(&ups, 2);
    check_equal(write_file(fd), 3000);
    fd_unref(fd);
    end();
}

static void calls_fail_while_there_is_no_brick(void)
{
    begin("");
    struct fd *fd = open_file(O_RDWR, 0);
    uint16_t port = brick_port();
    brick_stop();
    uint64_t begin_ns = env_now_ns();
    check_equal(read_file(fd), -ENOTCONN);
    check(env_now_ns() - begin_ns >= 19 * NS_PER_S); /* it might have been back */
    check_timed(env_now_ns() - begin_ns < 21 * NS_PER_S);
    begin_ns = env_now_ns();
    check_equal(read_file(fd), -ENOTCONN);
    check_timed(env_now_ns() - begin_ns < 5 * NS_PER_S); /* no more patience */
    check_equal(brick.calls[11], 1);
    brick_start(port);
    wait_for(&ups, 2);
    check_equal(brick.calls[11], 2); /* opened anew before the parents heard of it */
    check_equal(read_file(fd), 5000);
    fd_unref(fd);
    end();
}

static void lost_locks_are_not_forgotten_when_that_is_wanted(void)
{
    begin(" option strict-locks on\n");
    struct fd *locked = open_file(O_RDWR, 0), *other = open_file(O_RDWR, 0);
    check_equal(lock_file(locked, 1, RANGE_WRITE), 0);
    brick.lose = 1;
    check_equal(read_file(other), -EBADFD); /* whoever had the lock may use that one, too */
    wait_for(&ups, 2);
    check_equal(read_file(locked), -EBADFD);
    fd_unref(other);
    other = open_file(O_RDWR, 0);
    check_equal(read_file(other), 5000);
    fd_unref(locked);
    fd_unref(other);
    end();
}

static void lose_connection(void)
{
    struct statfs_reply out = { 0 };
    AUTO(inode) root = inode_get(graph->inodes, &gfid_root);
    int before = ups;
    brick.lose = 1;
    check_equal(fop_statfs(top, &user, &(struct statfs_args){ .inode = root }, &out), 0);
    wait_for(&ups, before + 1);
}

static int waited = 1;

static void waits_for_a_lock(void *arg)
{
    waited = lock_file(arg, 2, RANGE_WRITE);
}

static void await_held(void)
{
    while (!brick.held)
        env_sleep(NS_PER_MS);
}

static void begin_to_wait(struct fd *fd, struct call_cancel *cancel)
{
    call_cancel_init(cancel);
    user.cancel = cancel;
    waited = 1;
    check_equal(fiber_start("waiter", waits_for_a_lock, fd), 0);
    await_held();
}

static void interrupt(struct call_cancel *cancel)
{
    call_cancel_fire(cancel);
    while (waited == 1) /* this brick does not withdraw the wait */
        env_sleep(NS_PER_MS);
    check_equal(waited, -EINTR);
    check_equal(brick.unlocks, 0);
    user.cancel = NULL;
    call_cancel_fini(cancel);
}

static void ask_for_a_lock_and_leave(struct fd *fd)
{
    struct call_cancel cancel;
    begin_to_wait(fd, &cancel);
    interrupt(&cancel);
}

static void ask_for_it_again(struct fd *fd)
{
    waited = 1;
    check_equal(fiber_start("waiter", waits_for_a_lock, fd), 0);
    env_sleep(20 * NS_PER_MS);
    check_equal(waited, 1);
    check_equal(brick.locks, 1); /* it is in the brick's queue */
}

static void has_the_lock(void)
{
    while (waited == 1)
        env_sleep(NS_PER_MS);
    env_sleep(20 * NS_PER_MS);
    check_equal(waited, 0);
    check_equal(brick.unlocks, 0);
}

static void a_lock_granted_too_late_is_given_back(void)
{
    begin("");
    struct fd *fd = open_file(O_RDWR, 0);
    ask_for_a_lock_and_leave(fd);
    fiber_wake(brick.held);
    wait_for(&brick.unlocks, 1);
    fd_unref(fd);
    end();
}

static void who_asks_for_a_lock_again_gets_the_first_grant(void)
{
    begin("");
    struct fd *fd = open_file(O_RDWR, 0);
    ask_for_a_lock_and_leave(fd);
    ask_for_it_again(fd);
    fiber_wake(brick.held);
    has_the_lock();
    fd_unref(fd);
    end();
}

/* The holder has it for hours, and connections come and go. */
static void a_wait_for_a_lock_is_as_long_as_its_holder_wants(void)
{
    enum { CONNECTIONS = 12 };
    struct fiber *held[CONNECTIONS];
    begin("");
    struct fd *fd = open_file(O_RDWR, 0);
    waited = 1;
    check_equal(fiber_start("waiter", waits_for_a_lock, fd), 0);
    for (int i = 0; i < CONNECTIONS; i++) {
        while (!brick.held)
            env_sleep(NS_PER_MS);
        held[i] = TAKE(brick.held);
        env_sleep((i ? 1 : 7200) * NS_PER_S);
        check_equal(waited, 1);
        check_equal(brick.locks, i + 1);
        if (i + 1 < CONNECTIONS)
            lose_connection();
    }
    for (int i = 0; i < CONNECTIONS; i++)
        fiber_wake(held[i]);
    has_the_lock();
    fd_unref(fd);
    end();
}

static void a_lock_granted_after_hours_is_given_back(void)
{
    begin("");
    struct fd *fd = open_file(O_RDWR, 0);
    ask_for_a_lock_and_leave(fd);
    env_sleep(7200 * NS_PER_S);
    fiber_wake(brick.held);
    wait_for(&brick.unlocks, 1);
    fd_unref(fd);
    end();
}

static void tries_a_lock(void *arg)
{
    waited = lock_file(arg, 1, RANGE_READ);
}

/* The brick grants both; the first one, which nobody waits for, is given back before we hear of the
 * second. */
static void who_asks_otherwise_has_what_he_is_told(void)
{
    begin("");
    struct fd *fd = open_file(O_RDWR, 0);
    ask_for_a_lock_and_leave(fd);
    struct fiber *first = TAKE(brick.held);
    waited = 1;
    brick.is_slow = true;
    check_equal(fiber_start("asks", tries_a_lock, fd), 0);
    while (!brick.held)
        env_sleep(NS_PER_MS);
    brick.is_slow = false;
    fiber_wake(first);
    wait_for(&brick.unlocks, 1);
    fiber_wake(brick.held);
    while (waited == 1)
        env_sleep(NS_PER_MS);
    check_equal(waited, 0);
    check_equal(brick.latest.type, RANGE_READ);
    fd_unref(fd);
    end();
}

static int lock_range(struct fd *fd, uint32_t type, uint64_t start, uint64_t len)
{
    struct lk_reply out = { 0 };
    const struct lk_args in = { .fd = fd, .cmd = 1, .type = type,
                                .lock = { .type = type, .start = start, .len = len } };
    int ret = fop_lk(top, &user, &in, &out);
    lk_reply_fini(&out);
    return ret;
}

/* He reads bytes 2 to 4, waits for all ten to write, and is interrupted: he reads on. */
static void wait_for_what_he_had(void)
{
    wait_for(&brick.locks, 3);
    wait_for(&brick.unlocks, 2);
    check_equal(brick.unlocks, 2);
    check_equal(brick.latest.type, RANGE_UNLOCK);
    check_equal(brick.latest.start, 5);
    check_equal(brick.latest.len, 5);
}

static void who_gave_up_a_better_lock_keeps_what_he_had(void)
{
    begin("");
    struct fd *fd = open_file(O_RDWR, 0);
    check_equal(lock_range(fd, RANGE_READ, 2, 3), 0);
    ask_for_a_lock_and_leave(fd);
    fiber_wake(brick.held);
    wait_for_what_he_had();
    fd_unref(fd);
    end();
}

/* --- names when the answer is lost ------------------------------------------------------------ */

static struct dict *birth(void)
{
    gfid_t gfid;
    struct dict *xdata = dict_new();
    gfid_generate(&gfid);
    check_equal(dict_set_gfid(xdata, "gfid-req", &gfid), 0);
    return xdata;
}

#define NAMED(op_, ...) (union fop_args){ .op_ = { __VA_ARGS__ } }

/* One operation on "new" in the root, or from "old" to it. */
static int call_named(enum fop op, struct fd *fd)
{
    AUTO(inode) root = inode_get(graph->inodes, &gfid_root);
    AUTO(inode) file = inode_get(graph->inodes, &file_gfid);
    AUTO(dict) xdata = birth();
    union fop_reply reply = { 0 };
    union fop_args args;
    switch (op) {
    case FOP_CREATE:
        args = NAMED(create, .parent = root, .name = "new", .fd = fd, .xdata = xdata);
        break;
    case FOP_MKDIR:
        args = NAMED(mkdir, .parent = root, .name = "new", .xdata = xdata);
        break;
    case FOP_MKNOD:
        args = NAMED(mknod, .parent = root, .name = "new", .xdata = xdata);
        break;
    case FOP_SYMLINK:
        args = NAMED(symlink, .parent = root, .name = "new", .target = "t", .xdata = xdata);
        break;
    case FOP_LINK:
        args = NAMED(link, .inode = file, .newparent = root, .newname = "new");
        break;
    case FOP_UNLINK:
        args = NAMED(unlink, .parent = root, .name = "new");
        break;
    case FOP_RMDIR:
        args = NAMED(rmdir, .parent = root, .name = "new");
        break;
    default:
        args = NAMED(rename, .oldparent = root, .newparent = root, .oldname = "old",
                     .newname = "new");
        break;
    }
    int ret = fop_call(top, &user, op, &args, &reply);
    fop_reply_fini(op, &reply);
    return ret;
}

static int call_lossy(enum fop op, bool is_done)
{
    AUTO(fd) fd = fd_new(NULL, O_RDWR, 1);
    int before = ups;
    *(is_done ? &brick.lose_done : &brick.lose) = 1;
    int ret = call_named(op, fd);
    wait_for(&ups, before + 1);
    if (op == FOP_CREATE && ret == 0)
        check_equal(read_file(fd), 5000);
    return ret;
}

static void look_at(const char *name)
{
    AUTO(inode) root = inode_get(graph->inodes, &gfid_root);
    struct lookup_reply out = { 0 };
    check_equal(fop_lookup(top, &user, &(struct lookup_args){ .parent = root, .name = name }, &out),
                0);
    lookup_reply_fini(&out);
}

/* Whether the brick was lost before or after it did it: it is done, once. */
static void operations_on_names_are_done_once(void)
{
    static const enum fop births[] = { FOP_CREATE, FOP_MKDIR, FOP_MKNOD, FOP_SYMLINK, FOP_LINK };
    for (int is_done = 0; is_done < 2; is_done++) {
        begin("");
        for (unsigned i = 0; i < ARRAY_SIZE(births); i++) {
            check_equal(call_lossy(births[i], is_done), 0);
            check(name_at("new") >= 0);
            check_equal(call_lossy(i % 2 ? FOP_UNLINK : FOP_RMDIR, is_done), 0);
            check_equal(name_at("new"), -ENOENT);
        }
        check_equal(name_add("old", &file_gfid), 0);
        look_at("old");
        check_equal(call_lossy(FOP_RENAME, is_done), 0);
        check_equal(name_at("old"), -ENOENT);
        check(gfid_equal(&brick.names[name_at("new")].gfid, &file_gfid));
        end();
    }
}

static void what_is_anothers_stays_anothers(void)
{
    begin("");
    check_equal(name_add("new", &others_gfid), 0);
    check_equal(call_lossy(FOP_CREATE, false), -EEXIST);
    check_equal(call_lossy(FOP_LINK, true), -EEXIST);
    check_equal(name_remove("new"), 0);
    check_equal(call_lossy(FOP_MKDIR, false), 0);
    brick.others_follow = true; /* our name is gone when the answer is lost, and taken again */
    check_equal(call_lossy(FOP_RMDIR, true), 0);
    check(gfid_equal(&brick.names[name_at("new")].gfid, &others_gfid));
    end();
}

static void what_others_renamed_at_once_was_made(void)
{
    static const enum fop births[] = { FOP_CREATE, FOP_MKDIR, FOP_MKNOD, FOP_SYMLINK };
    begin("");
    brick.others_rename = true;
    for (unsigned i = 0; i < ARRAY_SIZE(births); i++) {
        check_equal(call_lossy(births[i], true), 0);
        check_equal(name_at("new"), -ENOENT);
        check_equal(name_remove("moved"), 0);
    }
    end();
}

/* --- a brick that knows us -------------------------------------------------------------------- */

static void begin_known(const char *options)
{
    memset(&brick, 0, sizeof(brick));
    brick.knows_us = true;
    brick_start(0);
    client_start(options);
    wait_for(&ups, 1);
}

static void a_brick_that_has_us_is_asked_for_nothing(void)
{
    begin_known("");
    struct fd *closed = open_file(O_RDWR, 0), *fd = open_file(O_RDWR, 0);
    check_equal(lock_file(fd, 1, RANGE_WRITE), 0);
    fd_unref(closed);
    brick.has_us = true;
    lose_connection();
    check_equal(brick.files, 2);
    check_equal(brick.life, 1);
    check_equal(read_file(fd), 5000);
    check_equal(brick.calls[11], 2);
    check_equal(brick.reclaims, 0);
    check_equal(brick.done_reclaiming, 1); /* of the first time */
    fd_unref(fd);
    end();
}

static void a_number_that_fits_no_handshake_is_not_offered(void)
{
    begin_known("");
    brick.lie = HUGE_FD;
    struct fd *fd = open_file(O_RDWR, 0);
    brick.lie = HONEST;
    lose_connection();
    check_equal(brick.files, -1);
    check_equal(brick.calls[11], 2);
    check_equal(read_file(fd), 5000);
    fd_unref(fd);
    end();
}

static void a_brick_that_forgot_us_is_asked_for_files_and_locks(void)
{
    begin_known("");
    struct fd *fd = open_file(O_RDWR, 0), *plain = open_file(O_RDWR, 0);
    check_equal(lock_file(fd, 1, RANGE_WRITE), 0);
    lose_connection();
    check_equal(brick.calls[11], 4);
    check_equal(brick.reclaims, 1);
    check_equal(brick.done_reclaiming, 2);
    check_equal(read_file(fd), 5000);

    brick.lock_errno = -EAGAIN; /* somebody else has it */
    lose_connection();
    check_equal(brick.reclaims, 2);
    check_equal(read_file(fd), -EBADFD);
    check_equal(lock_file(fd, 1, RANGE_WRITE), -EBADFD);
    check_equal(lock_file(fd, 1, RANGE_UNLOCK), 0);
    check_equal(read_file(plain), -EBADFD);
    lose_connection();
    check_equal(brick.reclaims, 2); /* it is lost once */
    fd_unref(fd);
    fd_unref(plain);
    end();
}

/* It has our locks, and would not let us ask for them a second time. */
static void a_brick_that_may_have_heard_that_we_are_through_hears_no_more_than_that(void)
{
    begin_known("");
    struct fd *fd = open_file(O_RDWR, 0);
    check_equal(lock_file(fd, 1, RANGE_WRITE), 0);
    brick.lose_reclaimed = true;
    lose_connection();
    check_equal(brick.reclaims, 1);
    check_equal(brick.life, 2);
    check_equal(brick.done_reclaiming, 3);
    check_equal(read_file(fd), 5000);
    fd_unref(fd);
    end();
}

static void a_lost_lock_of_flock_ends_one_descriptor(void)
{
    begin_known("");
    struct fd *fd = open_file(O_RDWR, 0), *plain = open_file(O_RDWR, 0);
    check_equal(flock_file(fd), 0);
    brick.lock_errno = -EAGAIN;
    lose_connection();
    check_equal(read_file(fd), -EBADFD);
    check_equal(read_file(plain), 5000);
    fd_unref(fd);
    fd_unref(plain);
    end();
}

/* The brick does not serve what a lost lock of fcntl may have protected; whoever had it hears of
 * that, until he gives it back. */
static void a_lock_that_the_brick_took_away_is_missed_by_all_descriptors(void)
{
    begin_known("");
    struct fd *fd = open_file(O_RDWR, 0), *locked = open_file(O_RDWR, 0);
    check_equal(lock_file(locked, 1, RANGE_WRITE), 0);
    brick.bad_below = 2;
    check_equal(read_file(locked), -EBADFD);
    check_equal(read_file(fd), -EBADFD);
    fd_unref(locked);
    check_equal(read_file(fd), 5000);
    fd_unref(fd);
    end();
}

/* The brick granted a lock, but its answer got lost; others have had it since. */
static void a_lock_that_was_never_told_of_is_not_missed(void)
{
    begin_known("");
    struct fd *fd = open_file(O_RDWR, 0), *locked = open_file(O_RDWR, 0);
    check_equal(flock_file(locked), 0);
    brick.has_us = true;
    lose_connection();
    brick.bad_below = 2;
    check_equal(read_file(locked), -EBADFD);
    check_equal(lock_file(fd, 1, RANGE_WRITE), 0);
    check_equal(read_file(fd), 5000);
    check_equal(brick.released, 0);
    brick.bad_below = 100;
    lose_connection();
    check_equal(read_file(fd), -EBADFD); /* now it has one */
    fd_unref(fd);
    fd_unref(locked);
    end();
}

static void what_was_unlocked_is_not_asked_for_again(void)
{
    begin_known("");
    struct fd *fd = open_file(O_RDWR, 0);
    struct flush_reply out = { 0 };
    check_equal(lock_file(fd, 1, RANGE_WRITE), 0);
    check_equal(lock_file(fd, 1, RANGE_UNLOCK), 0);
    lose_connection();
    check_equal(brick.reclaims, 0);
    check_equal(lock_file(fd, 1, RANGE_WRITE), 0);
    check_equal(fop_flush(top, &user, &(struct flush_args){ .fd = fd }, &out), 0);
    lose_connection();
    check_equal(brick.reclaims, 0);
    check_equal(lock_file(fd, 1, RANGE_READ), 0);
    check_equal(lock_file(fd, 1, RANGE_WRITE), 0); /* one lock, of another type now */
    lose_connection();
    check_equal(brick.reclaims, 1);
    fd_unref(fd);
    lose_connection();
    check_equal(brick.reclaims, 1);
    end();
}

static void a_lost_append_is_sent_again_with_its_number(void)
{
    begin_known("");
    struct fd *fd = open_file(O_WRONLY | O_APPEND, 0);
    brick.lose_done = 1;
    check_equal(write_file(fd), 3000);
    check_equal(brick.calls[13], 2);
    check_equal(brick.seen_append, 2);
    brick.seen_append = 0; /* the next has another */
    check_equal(write_file(fd), 3000);
    check_equal(brick.append[23], 2);
    check_equal(brick.append[31], 2);
    fd_unref(fd);
    end();
}

static int sync_file(struct fd *fd)
{
    struct fsync_reply out = { 0 };
    int ret = fop_fsync(top, &user, &(struct fsync_args){ .fd = fd }, &out);
    fsync_reply_fini(&out);
    return ret;
}

static int flush_file(struct fd *fd)
{
    struct flush_reply out = { 0 };
    int ret = fop_flush(top, &user, &(struct flush_args){ .fd = fd }, &out);
    flush_reply_fini(&out);
    return ret;
}

static void what_was_not_synced_is_missed_once_when_the_host_begins_anew(void)
{
    begin_known("");
    struct fd *fd = open_file(O_RDWR, 0), *other = open_file(O_RDWR, 0);
    struct fd *direct = open_file(O_RDWR | O_DSYNC, 0);
    check_equal(write_file(direct), 3000);
    check_equal(write_file(fd), 3000);
    lose_connection(); /* the brick was killed, at most */
    check_equal(flush_file(fd), 0);
    check_equal(sync_file(other), 0); /* also what fd wrote */
    brick.boot++;
    lose_connection();
    check_equal(flush_file(fd), 0);
    check_equal(sync_file(fd), 0);
    check_equal(write_file(fd), 3000);
    brick.boot++;
    lose_connection();
    check_equal(write_file(fd), 3000);
    check_equal(flush_file(fd), -EIO);
    check_equal(flush_file(direct), 0); /* not its own */
    check_equal(sync_file(fd), -EIO);
    check_equal(sync_file(fd), 0);
    check_equal(flush_file(fd), 0);
    check_equal(sync_file(other), -EIO);
    check_equal(sync_file(other), 0);
    fd_unref(fd);
    fd_unref(other);
    fd_unref(direct);
    end();
}

/* As cp and sync do it, with what the kernel knows of the inode between them. */
static void what_was_closed_is_missed_by_the_next_who_syncs(void)
{
    begin_known("");
    AUTO(inode) inode = inode_get(graph->inodes, &file_gfid);
    struct fd *fd = open_file(O_RDWR, 0);
    check_equal(write_file(fd), 3000);
    fd_unref(fd);
    brick.boot++;
    lose_connection();
    fd = open_file(O_RDONLY, 0);
    check_equal(flush_file(fd), 0); /* not its own */
    check_equal(sync_file(fd), -EIO);
    check_equal(sync_file(fd), 0);
    fd_unref(fd);
    inode_unref(TAKE(inode));
    end();
}

static void a_lost_append_is_not_sent_again_when_the_host_begins_anew(void)
{
    begin_known("");
    struct fd *fd = open_file(O_WRONLY | O_APPEND, 0);
    brick.boot++; /* seen by the next connection */
    brick.lose_done = 1;
    check_equal(write_file(fd), -EIO);
    check_equal(brick.calls[13], 1);
    brick.seen_append = 0;
    check_equal(write_file(fd), 3000);
    fd_unref(fd);
    end();
}

/* Its caller left while it waited, and the connection ended before the grant came. */
static void a_lock_that_nobody_waits_for_is_given_back_later(void)
{
    begin_known("");
    struct fd *fd = open_file(O_RDWR, 0);
    ask_for_a_lock_and_leave(fd);
    brick.has_us = true;
    lose_connection();
    wait_for(&brick.unlocks, 1);
    fiber_wake(brick.held);
    fd_unref(fd);
    end();
}

/* The brick keeps all that we had, for longer than calls wait for it. */
static void what_was_given_up_in_an_outage_is_given_back_after_it(void)
{
    begin_known("");
    struct fd *fd = open_file(O_RDWR, 0), *other = open_file(O_RDWR, 0);
    uint16_t port = brick_port();
    check_equal(lock_range(fd, RANGE_WRITE, 0, 10), 0);
    check_equal(lock_range(fd, RANGE_WRITE, 20, 10), 0);
    brick_stop();
    check_equal(lock_range(other, RANGE_UNLOCK, 20, 10), -ENOTCONN);
    check_equal(lock_range(other, RANGE_READ, 40, 10), -ENOTCONN); /* as if its answer was lost */
    fd_unref(other);
    brick.has_us = true;
    brick_start(port);
    wait_for(&ups, 2);
    wait_for(&brick.unlocks, 2);
    check_equal(brick.locks, 3); /* what he has is asked for once more */
    check_equal(brick.reclaims, 0);
    check_equal(brick.latest.start, 0); /* flock's, of which he has none */
    check_equal(brick.latest.len, 0);
    check_equal(lock_range(fd, RANGE_WRITE, 0, 10), 0);
    fd_unref(fd);
    end();
}

static void who_gave_up_a_better_lock_keeps_what_he_had_on_the_next_connection(void)
{
    begin_known("");
    struct fd *fd = open_file(O_RDWR, 0);
    check_equal(lock_range(fd, RANGE_READ, 2, 3), 0);
    ask_for_a_lock_and_leave(fd);
    brick.has_us = true;
    lose_connection();
    wait_for_what_he_had();
    fiber_wake(brick.held);
    fd_unref(fd);
    end();
}

static void who_asked_again_keeps_the_lock_on_the_next_connection(void)
{
    begin_known("");
    struct fd *fd = open_file(O_RDWR, 0);
    ask_for_a_lock_and_leave(fd);
    ask_for_it_again(fd);
    struct fiber *former = TAKE(brick.held);
    brick.has_us = true;
    lose_connection();
    while (!brick.held)
        env_sleep(NS_PER_MS);
    fiber_wake(former);
    fiber_wake(brick.held);
    has_the_lock();
    fd_unref(fd);
    end();
}

/* He waits on the second connection when a signal comes, and asks again at once. */
static void who_is_interrupted_on_the_next_connection_keeps_his_place(void)
{
    struct call_cancel cancel;
    begin_known("");
    struct fd *fd = open_file(O_RDWR, 0);
    begin_to_wait(fd, &cancel);
    struct fiber *former = TAKE(brick.held);
    brick.has_us = true;
    lose_connection();
    await_held();
    interrupt(&cancel);
    waited = 1;
    check_equal(fiber_start("waiter", waits_for_a_lock, fd), 0);
    env_sleep(20 * NS_PER_MS);
    check_equal(brick.locks, 2);
    fiber_wake(former);
    fiber_wake(brick.held);
    has_the_lock();
    fd_unref(fd);
    end();
}

/* --- a storm ---------------------------------------------------------------------------------- */

enum { STORM_FIBERS = 24, STORM_ROUNDS = 60, STORM_LOSS_EVERY = 997 };

struct storm {
    pthread_mutex_t mutex;
    struct fcond cond;
    int running, answered, lost;
};

static bool storm_one(struct fd *fd, int round)
{
    int ret = round % 3 == 0 ? write_file(fd) : read_file(fd);
    check(ret == 5000 || ret == 3000 || ret == -ENOTCONN);
    if (ret < 0)
        env_sleep(100 * NS_PER_MS);
    return ret > 0;
}

static void storm_fiber(void *arg)
{
    struct storm *storm = arg;
    int answered = 0, lost = 0;
    for (int i = 0; i < STORM_ROUNDS; i++) {
        AUTO(inode) inode = inode_get(graph->inodes, &file_gfid);
        AUTO(fd) fd = fd_new(inode, O_RDWR, 1); /* opened when first used */
        *(storm_one(fd, i) ? &answered : &lost) += 1;
        *(storm_one(fd, i + 1) ? &answered : &lost) += 1;
    }
    HOLD(&storm->mutex);
    storm->answered += answered;
    storm->lost += lost;
    storm->running--;
    fcond_wake_all(&storm->cond);
}

/* Many fibers, on two lanes where there are such, while every so many operations end the
 * connection: everybody gets an answer or -ENOTCONN, the brick gets all its numbers back. */
static void everybody_is_answered_in_a_storm_of_losses(void)
{
    struct storm storm = { .mutex = PTHREAD_MUTEX_INITIALIZER, .running = STORM_FIBERS };
    fcond_init(&storm.cond);
    begin("");
    brick.lose_every = STORM_LOSS_EVERY;
    unsigned lanes = env_kind() == ENV_SIM ? 1 : lanes_grow(2);
    for (unsigned i = 0; i < STORM_FIBERS; i++)
        check_equal(fiber_start_on(lane_get(i % lanes), "storm", storm_fiber, &storm), 0);
    {
        HOLD(&storm.mutex);
        while (storm.running)
            fcond_wait(&storm.cond, &storm.mutex, "storm");
    }
    check_equal(storm.answered + storm.lost, STORM_FIBERS * STORM_ROUNDS * 2);
    check(storm.answered > storm.lost);
    check(brick.handshakes > 3);
    brick.lose_every = 0;
    wait_for(&ups, downs + 1);
    AUTO(inode) inode = inode_get(graph->inodes, &file_gfid);
    fd_unref(open_file(O_RDWR, 0));
    inode_unref(TAKE(inode));
    end();
}

/* --- refusals and lies ------------------------------------------------------------------------ */

static void a_refusal_is_told_upwards(void)
{
    memset(&brick, 0, sizeof(brick));
    fop_program.version = 400;
    brick_start(0);
    brick.setvolume_errno = EACCES;
    client_start("");
    wait_for(&refusals, 1);
    check_equal(ups, 0);
    brick.setvolume_errno = EAGAIN; /* "not yet": nobody has to know */
    int before = refusals, tries = brick.handshakes;
    wait_for(&brick.handshakes, tries + 1);
    check_equal(refusals, before);
    brick.setvolume_errno = 0;
    wait_for(&ups, 1);
    end();
}

static void a_brick_before_the_previous_release_is_not_used(void)
{
    memset(&brick, 0, sizeof(brick));
    fop_program.version = 400;
    brick_start(0);
    brick.knows_us = true;
    brick.release = TOO_OLD;
    client_start("");
    wait_for(&brick.handshakes, 3);
    check_equal(ups, 0);
    check_equal(brick.seen, 0);
    check_equal(refusals, 0); /* the mount goes on with the other bricks */
    brick.release = PREVIOUS;
    wait_for(&ups, 1);
    end();
}

static void a_peer_of_another_version_is_not_used(void)
{
    memset(&brick, 0, sizeof(brick));
    fop_program.version = 330;
    brick_start(0);
    client_start("");
    wait_for(&downs, 1);
    check_equal(brick.handshakes, 0);
    check_equal(ups, 0);
    struct statfs_reply out = { 0 };
    struct inode *of = inode_get(graph->inodes, &gfid_root);
    check_equal(fop_statfs(top, &user, &(struct statfs_args){ .inode = of }, &out), -ENOTCONN);
    inode_unref(of);
    end();
    fop_program.version = 400;
}

static void lies_are_not_believed(void)
{
    begin("");
    struct fd *fd = open_file(O_RDWR, 0);
    brick.lie = BAD_ERRNO;
    check_equal(write_file(fd), -EIO);
    check_equal(ups, 1); /* no reason to end the connection */
    brick.lie = NO_GFID;
    check_equal(create_file(), -EINVAL);
    brick.lie = GARBAGE;
    check_equal(write_file(fd), -ENOTCONN);
    brick.lie = SHORT_READ;
    check_equal(read_file(fd), -EIO);
    brick.lie = HONEST;
    wait_for(&ups, 2);
    brick.lie = BAD_FD;
    fd_unref(open_file(O_RDWR, -EIO));
    brick.lie = HONEST;
    wait_for(&ups, 3);
    check_equal(read_file(fd), 5000);
    fd_unref(fd);
    end();
}

static void tell_child(struct rpc_conn *conn, void *arg)
{
    check_equal(rpc_callback(conn, RPC_CALLBACK_PROGRAM, RPC_CALLBACK_VERSION, *(uint32_t *)arg,
                             NULL, 0), 0);
}

static void the_bricks_own_state_is_passed_on(void)
{
    uint32_t child_down = 7, child_up = 6;
    begin("");
    rpc_server_each(brick.server, tell_child, &child_down);
    wait_for(&downs, 1);
    rpc_server_each(brick.server, tell_child, &child_up);
    wait_for(&ups, 2);
    check_equal(brick.handshakes, 1);
    end();
}

struct telling {
    uint32_t procedure;
    struct writer body;
};

static void tell(struct rpc_conn *conn, void *arg)
{
    const struct telling *telling = arg;

    check_equal(rpc_callback(conn, RPC_CALLBACK_PROGRAM, RPC_CALLBACK_VERSION, telling->procedure,
                             telling->body.data, (uint32_t)telling->body.used), 0);
}

/* Three attributes of 100 bytes; those of the file have a size and a time. */
static struct telling a_change(void)
{
    struct telling telling = { 5, writer_into(NULL, 0) };
    struct writer *body = &telling.body;

    writer_str(body, "00000000-0000-0000-0000-000000000007");
    writer_u32(body, 1);
    writer_u32(body, 0x18);
    writer_u32(body, 60);
    for (unsigned word = 0; word < 75; word++)
        writer_u32(body, word == 15 ? 4711 : word == 21 ? 1234 : 0);
    writer_u32(body, 0); /* no extended attributes */
    return telling;
}

static void others_changes_are_passed_on(void)
{
    struct telling change = a_change(), recall = { 8, writer_into(NULL, 0) };

    begin("");
    upcalls = 0;
    rpc_server_each(brick.server, tell, &change);
    wait_for(&upcalls, 1);
    check_equal(upcall.gfid.bytes[15], 7);
    check_equal(upcall.flags, 0x18);
    check_equal(upcall.stat.size, 4711);
    check_equal(upcall.stat.mtime.sec, 1234);
    change.body.used -= 8; /* an end that is missing ends nothing */
    rpc_server_each(brick.server, tell, &change);
    writer_gfid(&recall.body, &upcall.gfid);
    writer_u32(&recall.body, 1);
    writer_raw(&recall.body, "under this lease", LEASE_ID_BYTES);
    writer_u32(&recall.body, 0); /* no extra data */
    rpc_server_each(brick.server, tell, &recall);
    wait_for(&upcalls, 2);
    check(upcall.is_recall && upcall.lease_type == 1);
    check(memcmp(upcall.lease_id, "under this lease", LEASE_ID_BYTES) == 0);
    check_equal(brick.handshakes, 1);
    writer_fini(&change.body);
    writer_fini(&recall.body);
    end();
}

static int read_result;

static void reads(void *arg)
{
    read_result = read_file(arg);
}

/* The brick says that its disk failed, and would serve on. */
static void a_brick_without_its_disk_is_waited_for(void)
{
    uint32_t child_down = 7, child_up = 6;
    begin("");
    struct fd *fd = open_file(O_RDWR, 0);
    rpc_server_each(brick.server, tell_child, &child_down);
    wait_for(&downs, 1);
    read_result = 1;
    check_equal(fiber_start("reader", reads, fd), 0);
    env_sleep(200 * NS_PER_MS);
    check_equal(brick.calls[12], 0);
    check_equal(read_result, 1);
    rpc_server_each(brick.server, tell_child, &child_up);
    wait_for(&read_result, 5000);
    check_equal(brick.handshakes, 1);
    fd_unref(fd);
    end();
}

static void calls_fail_while_the_brick_has_no_disk(void)
{
    uint32_t child_down = 7;
    begin("");
    struct fd *fd = open_file(O_RDWR, 0);
    waited = 1;
    check_equal(fiber_start("waiter", waits_for_a_lock, fd), 0); /* in flight, without an answer */
    while (!brick.held)
        env_sleep(NS_PER_MS);
    brick.setvolume_errno = EAGAIN;
    rpc_server_each(brick.server, tell_child, &child_down);
    wait_for(&downs, 1);
    uint64_t begin_ns = env_now_ns();
    check_equal(read_file(fd), -ENOTCONN);
    check(env_now_ns() - begin_ns >= 19 * NS_PER_S);
    env_sleep(NS_PER_S);
    check_equal(waited, -ENOTCONN);
    begin_ns = env_now_ns();
    check_equal(read_file(fd), -ENOTCONN);
    check_timed(env_now_ns() - begin_ns < 5 * NS_PER_S);
    check_equal(brick.calls[12], 0);
    fiber_wake(brick.held);
    brick.setvolume_errno = 0;
    wait_for(&ups, 2);
    check_equal(read_file(fd), 5000);
    fd_unref(fd);
    end();
}

static const struct fiber_case cases[] = {
    FIBER_CASE(the_last_close_releases_the_number, ALL),
    FIBER_CASE(credentials_and_flags_are_the_callers, ALL),
    FIBER_CASE(what_does_no_harm_twice_is_sent_again, ALL),
    FIBER_CASE(a_removal_that_was_done_succeeds_and_one_of_nothing_does_not, ALL),
    FIBER_CASE(an_append_is_not_sent_again, ALL),
    FIBER_CASE(calls_fail_while_there_is_no_brick, SIM_ONLY),
    FIBER_CASE(lost_locks_are_not_forgotten_when_that_is_wanted, ALL),
    FIBER_CASE(a_lock_granted_too_late_is_given_back, ALL),
    FIBER_CASE(a_wait_for_a_lock_is_as_long_as_its_holder_wants, SIM_ONLY),
    FIBER_CASE(a_lock_granted_after_hours_is_given_back, SIM_ONLY),
    FIBER_CASE(who_asks_for_a_lock_again_gets_the_first_grant, ALL),
    FIBER_CASE(who_asks_otherwise_has_what_he_is_told, ALL),
    FIBER_CASE(who_gave_up_a_better_lock_keeps_what_he_had, ALL),
    FIBER_CASE(operations_on_names_are_done_once, ALL),
    FIBER_CASE(what_is_anothers_stays_anothers, ALL),
    FIBER_CASE(what_others_renamed_at_once_was_made, ALL),
    FIBER_CASE(a_brick_that_has_us_is_asked_for_nothing, ALL),
    FIBER_CASE(a_number_that_fits_no_handshake_is_not_offered, ALL),
    FIBER_CASE(a_brick_that_forgot_us_is_asked_for_files_and_locks, ALL),
    FIBER_CASE(a_brick_that_may_have_heard_that_we_are_through_hears_no_more_than_that, ALL),
    FIBER_CASE(a_lost_lock_of_flock_ends_one_descriptor, ALL),
    FIBER_CASE(a_lock_that_the_brick_took_away_is_missed_by_all_descriptors, ALL),
    FIBER_CASE(a_lock_that_was_never_told_of_is_not_missed, ALL),
    FIBER_CASE(what_was_unlocked_is_not_asked_for_again, ALL),
    FIBER_CASE(a_lost_append_is_sent_again_with_its_number, ALL),
    FIBER_CASE(what_was_not_synced_is_missed_once_when_the_host_begins_anew, ALL),
    FIBER_CASE(what_was_closed_is_missed_by_the_next_who_syncs, ALL),
    FIBER_CASE(a_lost_append_is_not_sent_again_when_the_host_begins_anew, ALL),
    FIBER_CASE(a_lock_that_nobody_waits_for_is_given_back_later, ALL),
    FIBER_CASE(what_was_given_up_in_an_outage_is_given_back_after_it, SIM_ONLY),
    FIBER_CASE(who_gave_up_a_better_lock_keeps_what_he_had_on_the_next_connection, ALL),
    FIBER_CASE(who_asked_again_keeps_the_lock_on_the_next_connection, ALL),
    FIBER_CASE(who_is_interrupted_on_the_next_connection_keeps_his_place, ALL),
    FIBER_CASE(everybody_is_answered_in_a_storm_of_losses, ALL),
    FIBER_CASE(a_refusal_is_told_upwards, ALL),
    FIBER_CASE(a_brick_before_the_previous_release_is_not_used, ALL),
    FIBER_CASE(a_peer_of_another_version_is_not_used, ALL),
    FIBER_CASE(lies_are_not_believed, ALL),
    FIBER_CASE(the_bricks_own_state_is_passed_on, ALL),
    FIBER_CASE(others_changes_are_passed_on, ALL),
    FIBER_CASE(a_brick_without_its_disk_is_waited_for, ALL),
    FIBER_CASE(calls_fail_while_the_brick_has_no_disk, SIM_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
